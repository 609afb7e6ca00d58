"""A tamper-evident log that auditors verify offline. Run it where you ran `witan testnet up -d`.

Events form a hash chain under keys that only their owner can write, so one proof of the head covers them all.
"""

import hashlib
import json
from collections.abc import Sequence
from functools import reduce
from pathlib import Path
from typing import Any

from witan import Client, Entry, Op, Put, SecretKey, Verifier

# A head is the number of events in 8 bytes, followed by their chained hash.
EMPTY = bytes(40)


def length(head: bytes) -> int:
    return int.from_bytes(head[:8])


def extend(head: bytes, event: str) -> bytes:
    return (length(head) + 1).to_bytes(8) + hashlib.sha256(head + event.encode()).digest()


def append(client: Client, owner: str, event: str) -> None:
    def link(entries: list[Entry]) -> list[Op]:
        head = entries[0].as_bytes() or EMPTY
        return [Put(f"@{owner}/audit/event/{length(head):020}", event), Put(entries[0].key, extend(head, event))]

    client.update([f"@{owner}/audit/head"], link, wait="sealed")


def export(client: Client, owner: str) -> dict[str, Any]:
    """Returns the log and its proof as JSON."""
    head = client.prove(f"@{owner}/audit/head")
    events = [entry.as_bytes().decode() for entry in client.scan(f"@{owner}/audit/event/")]
    return {"head": head.document, "events": events[: length(head.entry.as_bytes())]}


def audit(genesis: dict[str, Any], owner: str, log: dict[str, Any], previous: Sequence[str] = ()) -> list[str]:
    """Verifies an export offline. `previous`, the last audit's result, exposes a rollback or a rewrite by the owner."""
    head = Verifier(genesis).verify_state(log["head"], f"@{owner}/audit/head").entry.as_bytes() or EMPTY
    events = list(log["events"])
    if reduce(extend, events, EMPTY) != head:
        raise ValueError("the events do not match the proved head")
    if events[: len(previous)] != list(previous):
        raise ValueError("the log does not extend the previous audit")
    return events


def main() -> None:
    network, genesis = (json.loads(Path(f".witan/local/{name}.json").read_text()) for name in ("testnet", "genesis"))
    key = SecretKey(network["accounts"][0]["secret"])
    with Client([node["rpc"] for node in network["nodes"]], key=key, verifier=Verifier(genesis)) as client:
        append(client, key.address, "ada opened the vault")
        log = export(client, key.address)
    print("verified:", audit(genesis, key.address, log))


if __name__ == "__main__":
    main()
