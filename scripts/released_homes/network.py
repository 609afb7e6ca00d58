"""A local network that the binary of a release runs."""

import json
import os
import subprocess
import time
import urllib.request
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Any

Json = Any

ENGINES = ("hotstuff", "pbft", "raft", "paxos", "primary-backup")
USER_GROUPS = tuple(range(1, len(ENGINES) + 1))
GROUPS = (0, *USER_GROUPS)
# The node whose answers are recorded. Alone it has no quorum, so its state cannot change.
WITNESS = "n0"
DEADLINE_S = 60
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

    def do(self, line: str, exit_code: int = 0) -> Json:
        """Runs a command whose arguments have no spaces."""
        return self.run(*line.split(), exit_code=exit_code)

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

    def tag(self, group: int, stem: str = "t") -> str:
        """A key prefix whose hash tag belongs to `group`."""
        tags = (f"{{{stem}{number}}}/" for number in range(1000))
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
