"""What the release answers from the stored network."""

import json
from collections.abc import Iterator

from .history import PRUNED, RESTORED, SNAPSHOT
from .network import USER_GROUPS, WITNESS, Json, Network, require

SAMPLED_HEIGHTS = 8


def sample(tip: int) -> list[int]:
    """Heights from 0 to `tip`. The tip's block id covers those in between."""
    return sorted({tip * step // SAMPLED_HEIGHTS for step in range(SAMPLED_HEIGHTS + 1)})


def collect_proofs(network: Network, tags: dict[int, str], ids: list[str]) -> list[Json]:
    """One document of each kind that `witan verify` reads, with the release's verdict."""
    commands = [["state", "get", tags[1] + name, "--prove"] for name in ("text", "list", "counter", "deleted", "lease")]
    commands += [["state", "slot", tags[2], "--prove"], ["chain", "light"], ["chain", "epoch", "--prove"]]
    statuses = [network.call("tx_get", txId=tx_id) for tx_id in ids]
    kinds = {(status["status"], "phases" in status): status["txId"] for status in statuses}
    commands += [["tx", "status", tx_id, "--prove"] for tx_id in kinds.values()]
    proofs = []
    for command in commands:
        failed = any(status["txId"] in command and status["status"] != "committed" for status in statuses)
        document = network.run(*command, exit_code=int(failed))
        verdict = network.run("verify", "-", stdin=json.dumps(document))
        require(verdict["verified"], f"the proof of {command} does not verify")
        # The statement is prose for people, which a release may reword.
        del verdict["statement"]
        proofs.append({"command": " ".join(command), "document": document, "verdict": verdict})
    return proofs


def pinned_queries(network: Network, keys: list[str], accounts: list[str], ids: list[str]) -> Iterator[Json]:
    """Queries about sealed history, which every node must answer alike for ever."""
    sealed = {group["group"]: group["sealedHeight"] for group in network.call("node_status")["groups"]}
    yield "chain_getGenesis", {}
    for group, tip in sealed.items():
        for height in sample(tip):
            yield "chain_getBlock", {"group": group, "at": height, "txs": "full"}
    for key in keys:
        history = network.call("state_history", key=key, encoding="utf8")
        tip = sealed[history["group"]]
        changes = {item["height"] - before for item in history["items"] for before in (0, 1)}
        for height in sorted(height for height in changes | {tip} if height <= tip):
            yield "state_get", {"key": key, "at": height, "encoding": "utf8"}
    for account in accounts:
        for height in sample(sealed[network.call("state_account", account=account)["group"]]):
            yield "state_account", {"account": account, "at": height}
    for tx_id in ids:
        yield "tx_get", {"txId": tx_id}


def latest_queries(network: Network, keys: list[str], accounts: list[str], ids: list[str]) -> Iterator[Json]:
    """Queries whose answers hold only for the witness, until the network continues."""
    yield "chain_getConfiguration", {}
    yield "shard_list", {}
    yield "shard_listMoves", {}
    yield "chain_listSigners", {}
    yield "chain_listWriteRules", {}
    yield "state_scan", {"prefix": "", "encoding": "utf8"}
    for status in network.call("node_status")["groups"]:
        group = status["group"]
        yield "chain_getBlock", {"group": group, "at": "latest", "txs": "full"}
        yield "chain_getLightBlock", {"group": group, "at": "sealed"}
        yield "chain_getEpoch", {"group": group, "epoch": 1}
        yield "chain_getEpoch", {"group": group}
        yield "chain_getSeal", {"group": group, "height": 1}
        yield "tx_list", {"group": group}
    for group in USER_GROUPS:
        yield "shard_locks", {"group": group, "encoding": "utf8"}
    for key in keys:
        yield "state_get", {"key": key, "encoding": "utf8"}
        yield "state_history", {"key": key, "encoding": "utf8"}
    for key in keys[:4]:
        yield "state_get", {"key": key, "prove": True, "encoding": "utf8"}
    yield "state_getSlot", {"key": keys[0], "encoding": "utf8"}
    for account in accounts:
        yield "state_account", {"account": account}
        yield "tx_list", {"account": account}
    for tx_id in ids:
        yield "tx_get", {"txId": tx_id}


def record(network: Network, queries: Iterator[Json], node: str = WITNESS) -> list[Json]:
    recorded = []
    for method, params in queries:
        result = network.call(method, node, **params)
        # Cursors are opaque, so a release may change their form.
        result.pop("nextCursor", None)
        # It describes the lone witness, and not its data.
        result.pop("outOfTouch", None)
        recorded.append({"method": method, "params": params, "result": result})
    return recorded


def without_participant_heights(recorded: list[Json]) -> list[Json]:
    """A participant reduces a finished transaction to its id in time, and then reports its phase without a height."""
    for answer in recorded:
        for phase in answer["result"].get("phases", [])[1:]:
            del phase["height"]
    return recorded


def truncated_answers(network: Network, keys: list[str]) -> dict[str, list[Json]]:
    """The answers of the pruned and the restored node about the oldest history that they keep."""

    def queries(node: str) -> Iterator[Json]:
        oldest = {group["group"]: group.get("oldestHeight", 0) for group in network.call("node_status", node)["groups"]}
        require(max(oldest.values()) > 1, f"{node} has its whole history")
        for group, height in oldest.items():
            yield "chain_getBlock", {"group": group, "at": height + 1, "txs": "full"}
        for key in keys:
            group = network.call("shard_forKey", key=key, encoding="utf8")["group"]
            yield "state_get", {"key": key, "at": oldest[group], "encoding": "utf8"}

    return {node: record(network, queries(node), node) for node in (PRUNED, RESTORED)}


def offline_answers(network: Network) -> list[Json]:
    """Verifies every stopped home, the snapshot and the export, and restores and exports the snapshot."""
    genesis = "local/genesis.json"
    lines = [f"db verify --home local/{node['name']}" for node in network.description()["nodes"]]
    lines += [
        f"verify export --genesis {genesis}",
        f"snapshot verify {SNAPSHOT} --genesis {genesis}",
        f"export --snapshot {SNAPSHOT} --genesis {genesis} --out second-export",
        f"snapshot restore {SNAPSHOT} --home local/n1",
        "db verify --home local/n1",
    ]
    # Paths depend on the folder, prose may be reworded, and a new export may have a newer format.
    unstable = ("path", "previousLedger", "statement", "format", "files")
    return [
        {"command": line, "result": {name: value for name, value in network.do(line).items() if name not in unstable}}
        for line in lines
    ]
