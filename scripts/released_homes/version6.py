"""The features of protocol version 6, and the storage formats that came with it."""

from pathlib import Path

from .network import Json, Network, op

COUNTER = Path(__file__).resolve().parents[2] / "contracts/examples/wasm/counter.wasm"
# The node that gets a remote signer, and so a consensus log of format 2.
SIGNED = "n1"
THREE_PHASE = [{"check": "threePhase"}]


def move_key_to_signer(network: Network) -> None:
    home = f"local/{SIGNED}"
    network.do(f"signer init --home {home}-signer --chain local/genesis.json --key {home}/keys/validator.key")
    network.do(f"testnet stop {SIGNED}")
    network.do(f"config set --home {home} signer.address=../{SIGNED}-signer/data/signer.sock")
    (network.folder / home / "keys/validator.key").unlink()
    network.do(f"testnet start {SIGNED}")


def deploy(network: Network, salt: int) -> Json:
    return network.run("contract", "deploy", str(COUNTER), "--salt", str(salt), "--wait", "applied")


def increment(contract: str, fuel: int = 100_000) -> Json:
    call = {"op": "call", "contract": contract, "method": "increment", "input": "", "fuel": fuel}
    return call | {"deposit": "0", "withdraw": "0"}


def write_features(network: Network, tags: dict[int, str]) -> tuple[str, list[str]]:
    """Returns a counter contract that stands at 2, and the transaction ids."""
    network.do("chain signers budget 256MiB")
    network.do("chain spares --group 5 --none")
    deployed = deploy(network, 1)
    contract, across = deployed["contract"], [op("put", tag + "three-phase", "kept") for tag in tags.values()]
    unwritten = op("put", tags[1] + "never-written", "no")
    return contract, [
        deployed["txId"],
        network.send(increment(contract)),
        network.send(increment(contract, fuel=1), exit_code=1),
        network.run("contract", "upgrade", contract, str(COUNTER), "--wait", "applied")["txId"],
        network.do(f"tx force --contract {contract} --admin 1 --wait applied")["txId"],
        network.send(increment(contract), *across, checks=THREE_PHASE),
        network.send(unwritten, op("add", tags[2] + "three-phase", "1"), checks=THREE_PHASE, exit_code=1),
    ]
