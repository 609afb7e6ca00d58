"""The work that `kill -9` interrupts."""

import json
import os
import signal
import subprocess

from .network import GROUPS, Json, Network, op, require, until
from .version6 import THREE_PHASE, deploy, increment

# The most records in one import transaction.
IMPORT_BATCH = 64
IMPORT_BATCHES = 4


def leave_pending(network: Network, tags: dict[int, str]) -> list[Json]:
    """Blocks channels so that one transaction commits at its coordinator only, and two stay prepared."""

    def prepare(name: str, participant: int, *more: Json, checks: Json = ()) -> Json:
        network.call_all("fault_set", kind="channel", fromGroup=participant, toGroup=1)
        keys = [tags[1] + name, tags[participant] + name]
        tx_id = network.send(*(op("append", key, name) for key in keys), *more, checks=checks, wait="accepted")
        until(f"{name} is prepared", lambda: network.is_locked(1, tx_id) and network.is_locked(participant, tx_id))
        return {"txId": tx_id, "decided": name == "decided", "keys": keys, "item": name, "participant": participant}

    call = increment(deploy(network, 2)["contract"])
    decided = prepare("decided", 2)
    network.call_all("fault_set", kind="channel", fromGroup=1, toGroup=2)
    for entry in network.description()["nodes"]:
        oldest = network.call("fault_list", entry["name"])["items"][0]
        network.call("fault_clear", entry["name"], id=oldest["id"])
    until("the coordinator commits", lambda: network.call("tx_get", txId=decided["txId"])["status"] == "committed")
    return [decided, prepare("undecided", 3), prepare("with-call", 4, call, checks=THREE_PHASE)]


def interrupt_import(network: Network, tag: str) -> Json:
    """Kills an import whose journal has finished batches, one in flight, and others that were never sent."""
    records = []
    for batch in range(IMPORT_BATCHES):
        records += [{"key": f"{tag}import/{batch}-{n}", "value": f"v{n}"} for n in range(1, IMPORT_BATCH)]
        # A key that all batches share makes each one wait for the one before.
        records.append({"key": f"{tag}import/batch", "value": str(batch)})
    (network.folder / "import.jsonl").write_text("".join(json.dumps(record) + "\n" for record in records))
    journal = network.folder / "import.jsonl.witan-import"
    command = [str(network.binary), "import", "import.jsonl"]
    with subprocess.Popen(command, cwd=network.folder, env=network.environment, stdout=subprocess.DEVNULL) as process:
        try:
            until("a second batch is sent", lambda: journal.exists() and journal.read_text().count('"sent"') >= 2)
        finally:
            process.kill()
    notes = [json.loads(line) for line in journal.read_text().splitlines()]
    done = [note["done"] for note in notes if "done" in note and "basis" not in note["done"]]
    sent = sum("sent" in note for note in notes)
    require(0 < len(done) < sent < IMPORT_BATCHES, f"the import was not interrupted midway: {notes}")
    return {"records": len(records), "done": sum(span["last"] - span["first"] + 1 for span in done)}


def kill_before_seal(network: Network, tag: str) -> str:
    """Sends SIGKILL to all nodes once the witness has executed a transaction. Returns its id."""
    pids = [entry["pid"] for entry in network.description()["nodes"]]
    tx_id = network.send(op("put", tag + "text", "unsealed"), wait="accepted")
    until("the last transaction is executed", lambda: network.call("tx_get", txId=tx_id)["status"] == "committed")
    for pid in pids:
        os.kill(pid, signal.SIGKILL)
    return tx_id


def has_opened(network: Network) -> bool:
    return len(network.call("node_status")["groups"]) == len(GROUPS)


def check_crash_state(network: Network, pending: list[Json], last_id: str) -> Json:
    """Verifies on the restarted witness that the kill left what it should. Returns the unsealed block."""
    last = network.call("tx_get", txId=last_id)
    require(last["status"] == "committed" and not last["sealed"], f"the kill missed the window; run again: {last}")
    for entry in pending:
        status = network.call("tx_get", txId=entry["txId"])
        locks = network.call("shard_locks", group=entry["participant"])["items"]
        require(any(lock["txId"] == entry["txId"] for lock in locks), f"no lock is held: {status}")
        require(not status["applied"] and (status["status"] == "committed") == entry["decided"], f"over: {status}")
    block = network.call("chain_getBlock", group=last["group"], at=last["height"])
    return {name: block[name] for name in ("group", "height", "blockId", "stateRoot")}
