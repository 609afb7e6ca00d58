"""A private network for a test, with its accounts and clients."""

import json
import weakref
from collections.abc import Sequence
from contextlib import ExitStack
from pathlib import Path
from typing import Any, Self

from ..blocking import Client
from ..client import AsyncClient
from ..keys import SecretKey
from ..parsing import to_bytes
from ..proofs.verifier import Verifier
from .command import Argument, NetworkError, find_binary, isolated_environment, run
from .loop_bound import LoopBound
from .supervisor import Supervisor

DEFAULT_TIMEOUT_S = 120


class TemporaryNetwork:
    """A running network at the newest protocol version, with funded accounts, on free ports and in its own directory.

    `stop` or the end of a `with` block removes it, and so does the end of this process, even by SIGKILL.

    `nodes`, `shards`, `engine` and `permissioned` are those options of `witan testnet up`, and `args` holds any
    others. The default `binary` is `WITAN_BINARY`, or else `witan` on the PATH or in this Python environment.
    `timeout` limits the start and each command, in seconds.
    """

    def __init__(
        self,
        *,
        nodes: int | None = None,
        shards: int | None = None,
        engine: str | None = None,
        permissioned: bool = False,
        args: Sequence[Argument] = (),
        binary: Argument | None = None,
        timeout: float = DEFAULT_TIMEOUT_S,
    ) -> None:
        if isinstance(args, str):
            raise TypeError("args must be a list of arguments")
        named = {"nodes": nodes, "shards": shards, "engine": engine}
        options = [f"--{name}={value}" for name, value in named.items() if value is not None]
        if permissioned:
            options.append("--permissioned")
        self._binary, self._timeout = find_binary(binary), timeout
        supervisor = Supervisor(self._binary, [*options, *args], timeout)
        self._clients: list[AsyncClient] = []
        self._cleanup = ExitStack()
        self._cleanup.callback(supervisor.stop)
        self._stop = weakref.finalize(self, self._cleanup.close)

        self.description: dict[str, Any] = supervisor.description
        self.directory = Path(self.description["dir"])
        self.urls: list[str] = [node["rpc"] for node in self.description["nodes"]]
        self.keys = [SecretKey(account["secret"]) for account in self.description["accounts"]]
        genesis = self.directory / self.description["name"] / "genesis.json"
        self.genesis: dict[str, Any] = json.loads(genesis.read_bytes())

    def client(self, account: int = 0, **options: Any) -> Client:
        """Connects `keys[account]` to all nodes, with a verifier and these options of `Client`. `stop` closes it."""
        client = self._cleanup.enter_context(Client(self.urls, **self._client_options(account) | options))
        self._clients.append(client._inner)
        return client

    def async_client(self, account: int = 0, **options: Any) -> AsyncClient:
        """Like `client`, for the running event loop. `stop` or the end of that loop closes it."""
        client = AsyncClient(self.urls, **self._client_options(account) | options)
        self._cleanup.callback(LoopBound(client).close)
        self._clients.append(client)
        return client

    def cli(self, *args: Argument, stdin: str | bytes = b"") -> str:
        """Runs `witan` with these arguments on this network, and returns its output. Raises `NetworkError`."""
        self._require_running()
        target = {"WITAN_DIR": str(self.directory), "WITAN_NAME": self.description["name"]}
        return run([self._binary, *args], isolated_environment() | target, self._timeout, to_bytes(stdin))

    def save(self, label: str) -> None:
        """Saves the state, replacing any of this label. The nodes restart at the same URLs."""
        self.cli("testnet", "save", "--force", "--", label)

    def revert(self, label: str) -> None:
        """Returns to a saved state. The nodes restart at the same URLs.

        The clients of `client` and `async_client` stay usable, but their earlier work cannot reach the new state: calls
        in progress, scans and subscriptions fail, leases are lost, and their guards fail.
        """
        for client in self._clients:
            client._forget_work()
        self.cli("testnet", "revert", "--", label)

    def stop(self) -> None:
        """Closes the clients, and returns once the nodes and their files are gone. Further calls do nothing."""
        self._stop()

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.stop()

    def _client_options(self, account: int) -> dict[str, Any]:
        self._require_running()
        if not 0 <= account < len(self.keys):
            raise ValueError(f"there is no account {account}: the network has {len(self.keys)}")
        return {"key": self.keys[account], "verifier": Verifier(self.genesis)}

    def _require_running(self) -> None:
        if not self._stop.alive:
            raise NetworkError("the network is stopped")
