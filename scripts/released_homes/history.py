"""The transactions and changes that the stored network goes through."""

import shutil
import time

from .network import WITNESS, Json, Network, op, require, until

KEY_NAMES = ("text", "list", "counter", "deleted", "recreated", "deleted-list", "never-written")
# Stored once, and referred to by the receipts that read it.
LARGE_VALUE = "0123456789" * 60
PRUNED, RESTORED = "n2", "n3"
SNAPSHOT = "backup.snapshot"
# More than the blocks that a pruning node always keeps.
PADDING_BLOCKS = 45
# The default of `maxTxLifetimeMs`, with a margin.
TX_LIFETIME_S = 130


def write_first_half(network: Network, tags: dict[int, str], account: str) -> list[str]:
    """Creates a value of every type in every group, and changes a parameter. Returns the transaction ids."""
    ids = []
    for tag in tags.values():
        puts = [op("put", tag + name, "first") for name in ("text", "deleted", "recreated")]
        appends = [op("append", tag + name, "one") for name in ("list", "deleted-list")]
        ids.append(network.send(*puts, *appends, op("add", tag + "counter", "40")))
        ids.append(network.send(op("append", tag + "list", "two"), op("delete", tag + "recreated")))
    ids.append(network.send({"op": "transfer", "to": account, "amount": "1000"}))
    for operator in ("0", "1"):
        ids.append(network.run("tx", "approve", "--from", operator, "--set", "prepareTimeoutMs=45000")["txId"])
    version = network.call("chain_getConfiguration")["version"]
    until(
        "every group has the new parameter",
        lambda: all(shard["parametersVersion"] == version for shard in network.call("shard_list")["items"]),
    )
    return ids


def write_second_half(network: Network, tags: dict[int, str], account: str) -> list[str]:
    """Overwrites, deletes, reads and fails, within groups and across them. Returns the transaction ids."""
    ids = []
    for tag in tags.values():
        deletes = [op("delete", tag + name) for name in ("deleted", "deleted-list")]
        puts = [op("put", tag + name, "second") for name in ("text", "recreated")]
        ids.append(network.send(*deletes, *puts, op("add", tag + "counter", "-42")))
    first, second = tags[1], tags[2]
    version = network.call("state_get", key=first + "text", encoding="utf8")["version"]
    checks = [
        {"check": "absent", "key": first + "deleted"},
        {"check": "exists", "key": second + "list"},
        {"check": "value", "key": second + "text", "value": "second"},
        {"check": "version", "key": first + "text", "version": version},
        {"check": "balance", "account": account, "atLeast": "1000"},
    ]
    ids.append(network.send(*(op("append", tag + "list", "across") for tag in tags.values()), checks=checks))
    ids.append(network.send(*(op("get", first + name) for name in KEY_NAMES)))
    ids.append(network.send(op("get", first + "list"), op("get", second + "counter")))
    # Three failure reasons, and an abort by a participant.
    unwritten = op("put", first + "never-written", "no")
    ids.append(network.send(unwritten, checks=[{"check": "absent", "key": first + "text"}], exit_code=1))
    ids.append(network.send(op("add", first + "text", "1"), exit_code=1))
    ids.append(network.send({"op": "transfer", "to": account, "amount": str(10**20)}, exit_code=1))
    ids.append(network.send(unwritten, op("add", second + "text", "1"), exit_code=1))
    ids.append(network.run("tx", "transfer", "--from", "account.key", "--to", account, "--amount", "1")["txId"])
    # One approval of two stays on record.
    ids.append(network.run("tx", "approve", "--from", "2", "--set", "readTimeoutMs=2000")["txId"])
    return ids


def reconfigure(network: Network) -> dict[str, Json]:
    """Changes epochs and permissions, and moves a slot. Returns the keys on which a test can observe that."""
    network.do("chain upgrade")
    network.do("validator rotate-key n1")
    network.do("chain signers quota 2 1000")
    network.do("chain acl grant app/ 1")
    network.do("tx put app/owned first --from 1")
    network.do("tx put brief swept --ttl 1ms")
    tag = network.tag(1, "moved")
    network.do(f"tx add {tag}stock 2 --min 0 --max 5")
    network.do(f"tx put {tag}lease held --ttl 1h")
    slot = network.do(f"shard for-key {tag}")["slot"]
    network.do(f"shard move --slots {slot}..{slot} --to 2")
    require(network.do(f"shard for-key {tag}")["group"] == 2, "the slot has not moved")
    return {"expiring": [tag + "lease"], "protected": "app/owned", "moved": tag + "stock"}


def write_leases_and_large_values(network: Network, tags: dict[int, str]) -> list[str]:
    """Also fails a bound and a named check. Returns the transaction ids."""
    first = tags[1]
    lines = [f"tx put {tag}lease held --ttl 30m" for tag in tags.values()]
    lines += [f"tx renew {first}lease --ttl 1h", f"tx put {first}large {LARGE_VALUE}", f"tx get {first}large"]
    lines += [f"tx put {first}large {LARGE_VALUE[::-1]}"]
    failing = [f"tx add {first}counter 1 --max 0"]
    failing += [f"tx delete {first}text --check {first}text=exists --check {first}counter=atMost:0"]
    return [network.do(line, exit_code=int(line in failing))["txId"] for line in lines + failing]


def truncate_ledgers(network: Network, tags: dict[int, str], written: float) -> None:
    """Prunes one node up to the monotonic time `written`, and restores another from a snapshot."""
    # A node keeps the blocks of one transaction lifetime.
    time.sleep(max(0, written + TX_LIFETIME_S - time.monotonic()))
    for _ in range(PADDING_BLOCKS):
        network.send(op("add", tags[3] + "padding", "1"))
    until("all blocks are sealed", network.is_sealed)
    network.do("testnet down")
    pruned = network.do(f"db prune --keep-blocks 1 --home local/{PRUNED}")
    require(any(group["prunedBlocks"] for group in pruned["groups"]), f"nothing was pruned: {pruned}")
    network.do(f"snapshot create --home local/{WITNESS} --out {SNAPSHOT}")
    network.do(f"snapshot restore {SNAPSHOT} --home local/{RESTORED}")
    shutil.rmtree(network.folder / "local" / RESTORED / "data/ledger/replaced")
    # RocksDB turns its write-ahead log into table files on opening, so the homes hold both.
    network.do("testnet up -d")
