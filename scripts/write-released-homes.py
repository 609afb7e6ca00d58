#!/usr/bin/env python3
"""Writes the stored-data fixture of a release: node homes, and the answers that its binary gives from them.

    scripts/write-released-homes.py path/to/witan compat/data/RELEASE

The layout is described in compat/data/README.md. An existing fixture is never overwritten.
"""

import argparse
import hashlib
import io
import json
import os
import shutil
import signal
import subprocess
import sys
import tarfile
import tempfile
import time
import urllib.request
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Any

Json = Any

ENGINES = ("hotstuff", "pbft", "raft")
USER_GROUPS = (1, 2, 3)
GROUPS = (0, *USER_GROUPS)
# The node whose answers are recorded. Alone it has no quorum, so its state cannot change.
WITNESS = "n0"
# Replaces the temporary directory in testnet.json.
PLACEHOLDER_DIR = "/srv/witan"
PASSWORD = "password of a test fixture"
CHECKSUMS = "SHA256SUMS"
DEADLINE_S = 60
# Link delay that opens a window between executing a block and sealing it.
LINK_DELAY_MS = 200
# The most records in one import transaction.
IMPORT_BATCH = 64
IMPORT_BATCHES = 4
KEY_NAMES = ("text", "list", "counter", "deleted", "recreated", "deleted-list", "never-written")
# Loopback requests must not go through a proxy from the environment.
HTTP = urllib.request.build_opener(urllib.request.ProxyHandler({}))


class FixtureError(Exception):
    """The network did not reach the state that the fixture must hold."""


def require(condition: object, what: str) -> None:
    if not condition:
        raise FixtureError(what)


def until(what: str, condition: Callable[[], object]) -> None:
    deadline = time.monotonic() + DEADLINE_S
    while not condition():
        require(time.monotonic() < deadline, f"not within {DEADLINE_S} s: {what}")
        time.sleep(0.005)


class Network:
    """A local network in `folder`, run by the binary of the release."""

    def __init__(self, binary: Path, folder: Path) -> None:
        self.binary = binary
        self.folder = folder
        self.environment = {name: value for name, value in os.environ.items() if not name.startswith("WITAN_")}
        self.environment["WITAN_DIR"] = str(folder)
        if (folder / "password.txt").exists():
            self.environment["WITAN_KEY_PASSWORD_FILE"] = str(folder / "password.txt")

    def run(self, *arguments: str, stdin: str = "", exit_code: int = 0) -> Json:
        command = [str(self.binary), "--json", *arguments]
        done = subprocess.run(
            command, input=stdin, cwd=self.folder, env=self.environment, capture_output=True, text=True, check=False
        )
        require(done.returncode == exit_code, f"witan {' '.join(arguments)}: {done.stdout}{done.stderr}")
        return json.loads(done.stdout)

    def description(self) -> Json:
        return json.loads((self.folder / "local/testnet.json").read_text())

    def call(self, method: str, node: str = WITNESS, **params: Json) -> Json:
        url = next(entry["rpc"] for entry in self.description()["nodes"] if entry["name"] == node)
        body = json.dumps({"jsonrpc": "2.0", "id": 1, "method": method, "params": params}).encode()
        request = urllib.request.Request(url, body, {"Content-Type": "application/json"})
        with HTTP.open(request, timeout=DEADLINE_S) as response:
            answer = json.load(response)
        require("result" in answer, f"{method} {params}: {answer}")
        return answer["result"]

    def call_all(self, method: str, **params: Json) -> list[Json]:
        return [self.call(method, entry["name"], **params) for entry in self.description()["nodes"]]

    def send(self, *ops: Json, checks: Json = (), wait: str = "applied", exit_code: int = 0) -> str:
        body = json.dumps({"ops": ops, "checks": checks})
        return str(self.run("tx", "send", "--file", "-", "--wait", wait, stdin=body, exit_code=exit_code)["txId"])

    def tag(self, group: int) -> str:
        """A key prefix whose hash tag belongs to `group`."""
        tags = (f"{{t{number}}}/" for number in range(1000))
        return next(tag for tag in tags if self.call("shard_forKey", key=tag, encoding="utf8")["group"] == group)

    def is_locked(self, group: int, tx_id: str) -> bool:
        """Whether the transaction holds a lock in `group` on every node."""
        pages = self.call_all("shard_locks", group=group)
        return all(any(lock["txId"] == tx_id for lock in page["items"]) for page in pages)

    def is_sealed(self) -> bool:
        statuses = self.call_all("node_status")
        tips = [[(group["height"], group["sealedHeight"]) for group in status["groups"]] for status in statuses]
        return all(tip == tips[0] for tip in tips) and all(height == sealed for height, sealed in tips[0])


@contextmanager
def network_in(binary: Path, folder: Path) -> Iterator[Network]:
    network = Network(binary, folder)
    try:
        yield network
    finally:
        if (folder / "local/testnet.json").exists():
            network.run("testnet", "down")


def op(kind: str, key: str, value: str | None = None) -> Json:
    return {"op": kind, "key": key} | ({} if value is None else {"delta" if kind == "add" else "value": value})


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
    until(
        "every group has the new parameter",
        lambda: all(shard["parametersVersion"] == 2 for shard in network.call("shard_list")["items"]),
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


def collect_proofs(network: Network, tags: dict[int, str], ids: list[str]) -> list[Json]:
    """One document of each kind that `witan verify` reads, with the release's verdict."""
    commands = [["state", "get", tags[1] + name, "--prove"] for name in ("text", "list", "counter", "deleted")]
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


def leave_pending(network: Network, tags: dict[int, str]) -> list[Json]:
    """Blocks channels so that one transaction commits at its coordinator only, and one stays prepared."""

    def prepare(name: str, participant: int) -> Json:
        network.call_all("fault_set", kind="channel", fromGroup=participant, toGroup=1)
        keys = [tags[1] + name, tags[participant] + name]
        tx_id = network.send(*(op("append", key, name) for key in keys), wait="accepted")
        until(f"{name} is prepared", lambda: network.is_locked(1, tx_id) and network.is_locked(participant, tx_id))
        return {"txId": tx_id, "decided": name == "decided", "keys": keys, "item": name, "participant": participant}

    decided = prepare("decided", 2)
    network.call_all("fault_set", kind="channel", fromGroup=1, toGroup=2)
    for entry in network.description()["nodes"]:
        oldest = network.call("fault_list", entry["name"])["items"][0]
        network.call("fault_clear", entry["name"], id=oldest["id"])
    until("the coordinator commits", lambda: network.call("tx_get", txId=decided["txId"])["status"] == "committed")
    return [decided, prepare("undecided", 3)]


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
    done = [note["done"] for note in notes if "done" in note]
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


def pinned_queries(network: Network, keys: list[str], accounts: list[str], ids: list[str]) -> Iterator[Json]:
    """Queries about sealed history, which every node must answer alike for ever."""
    sealed = {group["group"]: group["sealedHeight"] for group in network.call("node_status")["groups"]}
    yield "chain_getGenesis", {}
    for group, tip in sealed.items():
        for height in range(tip + 1):
            yield "chain_getBlock", {"group": group, "at": height, "txs": "full"}
    for key in keys:
        history = network.call("state_history", key=key, encoding="utf8")
        tip = sealed[history["group"]]
        changes = {item["height"] - before for item in history["items"] for before in (0, 1)}
        for height in sorted(height for height in changes | {tip} if height <= tip):
            yield "state_get", {"key": key, "at": height, "encoding": "utf8"}
    for account in accounts:
        for height in range(sealed[network.call("state_account", account=account)["group"]] + 1):
            yield "state_account", {"account": account, "at": height}
    for height in range(1, sealed[1] + 1, 4):
        yield "state_scan", {"prefix": "", "at": height, "encoding": "utf8"}
    for tx_id in ids:
        yield "tx_get", {"txId": tx_id}


def latest_queries(network: Network, keys: list[str], accounts: list[str], ids: list[str]) -> Iterator[Json]:
    """Queries whose answers hold only for the witness, until the network continues."""
    yield "chain_getConfiguration", {}
    yield "shard_list", {}
    yield "state_scan", {"prefix": "", "encoding": "utf8"}
    for status in network.call("node_status")["groups"]:
        group = status["group"]
        yield "chain_getBlock", {"group": group, "at": "latest", "txs": "full"}
        yield "chain_getLightBlock", {"group": group, "at": "sealed"}
        yield "chain_getEpoch", {"group": group, "epoch": 1}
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


def answers(network: Network, queries: Iterator[Json]) -> list[Json]:
    recorded = []
    for method, params in queries:
        result = network.call(method, **params)
        # Cursors are opaque, so a release may change their form.
        result.pop("nextCursor", None)
        recorded.append({"method": method, "params": params, "result": result})
    return recorded


def without_participant_heights(recorded: list[Json]) -> list[Json]:
    """A participant reduces a finished transaction to its id in time, and then reports its phase without a height."""
    for answer in recorded:
        for phase in answer["result"].get("phases", [])[1:]:
            del phase["height"]
    return recorded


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


def pack(folder: Path, archive: Path) -> None:
    """Archives the regular files without logs, owners or times."""
    with tarfile.open(archive, "w:gz") as tar:
        for path in sorted(folder.rglob("*")):
            if not path.is_file() or path.name == "node.log" or path.name.startswith("LOG"):
                continue
            content = path.read_bytes()
            if path.name == "testnet.json":
                require(all(node["pid"] is None for node in json.loads(content)["nodes"]), "a process id is left")
                content = content.replace(bytes(folder), PLACEHOLDER_DIR.encode())
            require(bytes(folder.parent) not in content, f"{path} names the temporary directory")
            entry = tarfile.TarInfo(str(path.relative_to(folder)))
            entry.size, entry.mode = len(content), path.stat().st_mode & 0o777
            tar.addfile(entry, io.BytesIO(content))


def write_expected(path: Path, expected: dict[str, Json]) -> None:
    """Writes JSON with one list item per line, which keeps the file small and searchable."""

    def text(value: Json) -> str:
        if isinstance(value, list):
            return "[\n" + ",\n".join(json.dumps(item, separators=(",", ":")) for item in value) + "\n]"
        return json.dumps(value)

    path.write_text("{\n" + ",\n".join(f'"{name}": {text(value)}' for name, value in expected.items()) + "\n}\n")


def write_network(binary: Path, engine: str, scratch: Path, out: Path) -> None:
    folder = scratch / engine
    folder.mkdir()
    (folder / "password.txt").touch(0o600)
    (folder / "password.txt").write_text(PASSWORD + "\n")
    with network_in(binary, folder) as network:
        shape = ["--shards", str(len(USER_GROUPS)), "--accounts", "3", "--port-base", "0"]
        network.run("testnet", "up", "-d", "--engine", engine, *shape, *(["--permissioned"] * (engine == "raft")))
        account = network.run("keys", "new", "--out", "account.key")["account"]
        accounts = [account, network.description()["accounts"][0]["address"]]
        tags = {group: network.tag(group) for group in USER_GROUPS}
        ids = write_first_half(network, tags, account)
        # RocksDB turns its write-ahead log into table files on opening, so the homes hold both.
        network.run("testnet", "down")
        network.run("testnet", "up", "-d")
        ids += write_second_half(network, tags, account)
        until("all blocks are sealed", network.is_sealed)
        proofs = collect_proofs(network, tags, ids)
        pending = leave_pending(network, tags)
        network.call_all("fault_set", kind="line", line={"delayMs": LINK_DELAY_MS})
        imported = interrupt_import(network, tags[2])
        last_id = kill_before_seal(network, tags[3])
    out.mkdir()
    pack(folder, out / "homes.tar.gz")

    keys = [tag + name for tag in tags.values() for name in KEY_NAMES]
    pending_keys = [key for entry in pending for key in entry["keys"]]
    open_ids = [last_id, *(entry["txId"] for entry in pending)]
    with network_in(binary, folder) as network:
        network.run("testnet", "start", WITNESS)
        until("the witness has opened its groups", lambda: has_opened(network))
        expected = {
            "witness": WITNESS,
            "account": account,
            "tags": list(tags.values()),
            "import": imported,
            "unsealed": check_crash_state(network, pending, last_id),
            "pending": pending,
            "proofs": proofs,
            "latest": answers(network, latest_queries(network, keys + pending_keys, accounts, ids + open_ids)),
            "pinned": without_participant_heights(answers(network, pinned_queries(network, keys, accounts, ids))),
        }
    write_expected(out / "expected.json", expected)


def write_genesis_files(binary: Path, scratch: Path, out: Path) -> None:
    """Writes genesis files that rely on defaults, and records the chain ids that the release gives them."""
    full = json.loads((scratch / ENGINES[0] / "local/genesis.json").read_text())
    minimal = {name: full[name] for name in ("name", "timeMs", "validators", "groups", "balances")}
    groups = [{"id": group, "engine": engine} for group, engine in enumerate(ENGINES)]
    groups[-1]["members"] = [0, 1, 2]
    partial = minimal | {"permissioned": True, "groups": groups, "parameters": {"blockTimeMs": 100}}
    out.mkdir()
    chains = {}
    for name, genesis in {"minimal.json": minimal, "partial.json": partial}.items():
        (out / name).write_text(json.dumps(genesis, indent=2) + "\n")
        init = ["init", "--follower", "--plain", "--home", f"home-{name}", "--chain", str(out / name)]
        chains[name] = Network(binary, scratch).run(*init)["chain"]
    write_expected(out / "expected.json", chains)


def write_fixture(binary: Path, out: Path) -> None:
    checksums = out.parent / CHECKSUMS
    is_listed = checksums.exists() and f"  {out.name}/" in checksums.read_text()
    require(not out.exists() and not is_listed, f"the fixture {out.name} exists and is never rewritten: name a new one")
    require(os.access(binary, os.X_OK), f"{binary} is not an executable file")
    with tempfile.TemporaryDirectory(prefix="witan-") as temporary:
        scratch = Path(temporary).resolve()
        staged = scratch / "fixture"
        staged.mkdir()
        for engine in ENGINES:
            print(f"writing the {engine} network", file=sys.stderr)
            write_network(binary, engine, scratch, staged / engine)
        write_genesis_files(binary, scratch, staged / "genesis")
        shutil.copytree(staged, out)
    with checksums.open("a") as listing:
        for path in sorted(path for path in out.rglob("*") if path.is_file()):
            listing.write(f"{hashlib.sha256(path.read_bytes()).hexdigest()}  {path.relative_to(out.parent)}\n")


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("binary", type=Path, help="the witan binary of the release")
    parser.add_argument("out", type=Path, help="the folder to create, such as compat/data/v0.2.0")
    arguments = parser.parse_args()
    try:
        write_fixture(arguments.binary.resolve(), arguments.out.resolve())
    except (FixtureError, OSError) as error:
        sys.exit(f"error: {error}")


if __name__ == "__main__":
    main()
