"""The blocking client: `AsyncClient` on a background event loop."""

import threading
import weakref
from collections.abc import Awaitable, Callable, Iterable, Mapping, Sequence
from contextlib import suppress
from functools import partial, update_wrapper
from ssl import SSLContext
from typing import Any, Concatenate, Generic, ParamSpec, Self, TypeVar, cast

from .client import DEFAULT_RETRY_S, DEFAULT_TIMEOUT_S, AsyncClient
from .contracts import ContractEvent
from .entry import Entry
from .keys import Signer
from .lease import AsyncLease
from .locks import DEFAULT_TTL_S
from .loop_thread import Caller, LoopThread
from .ops import Op
from .optimistic import DEFAULT_ATTEMPTS
from .outcome import Outcome
from .positions import Position
from .proofs.verifier import Verifier
from .scan import AsyncScan
from .submission import Wait
from .subscription import AsyncSubscription, Change

P = ParamSpec("P")
T = TypeVar("T")


def _blocking(method: Callable[Concatenate[AsyncClient, P], Awaitable[T]]) -> Callable[Concatenate["Client", P], T]:
    def call(self: "Client", /, *args: P.args, **kwargs: P.kwargs) -> T:
        return self._loop.run(lambda: method(self._inner, *args, **kwargs))

    update_wrapper(call, method)
    return call


class Client:
    """The blocking form of `AsyncClient`, which documents the options and methods. Threads may share one."""

    def __init__(
        self,
        nodes: str | Iterable[str],
        *,
        key: Signer | None = None,
        verifier: Verifier | None = None,
        token: str | Mapping[str, str] | None = None,
        tls: SSLContext | None = None,
        timeout: float = DEFAULT_TIMEOUT_S,
        retry_for: float = DEFAULT_RETRY_S,
    ) -> None:
        self._inner = AsyncClient(
            nodes, key=key, verifier=verifier, token=token, tls=tls, timeout=timeout, retry_for=retry_for
        )
        self._loop = LoopThread(self._inner.close)
        weakref.finalize(self, self._loop.stop)

    call = _blocking(AsyncClient.call)
    get = _blocking(AsyncClient.get)
    get_many = _blocking(AsyncClient.get_many)
    balance = _blocking(AsyncClient.balance)
    write_rules = _blocking(AsyncClient.write_rules)
    holder = _blocking(AsyncClient.holder)
    put = _blocking(AsyncClient.put)
    renew = _blocking(AsyncClient.renew)
    delete = _blocking(AsyncClient.delete)
    delete_prefix = _blocking(AsyncClient.delete_prefix)
    transact = _blocking(AsyncClient.transact)
    sign = _blocking(AsyncClient.sign)
    submit = _blocking(AsyncClient.submit)
    status = _blocking(AsyncClient.status)
    deploy_contract = _blocking(AsyncClient.deploy_contract)
    upgrade_contract = _blocking(AsyncClient.upgrade_contract)
    call_contract = _blocking(AsyncClient.call_contract)
    query_contract = _blocking(AsyncClient.query_contract)
    get_contract = _blocking(AsyncClient.get_contract)
    prove = _blocking(AsyncClient.prove)
    prove_slot = _blocking(AsyncClient.prove_slot)
    prove_outcome = _blocking(AsyncClient.prove_outcome)

    def scan(
        self, prefix: str | bytes = b"", *, page_size: int = 100, reverse: bool = False, consistent: bool = False
    ) -> "Scan":
        """See `AsyncClient.scan`."""
        return Scan(self, self._inner.scan(prefix, page_size=page_size, reverse=reverse, consistent=consistent))

    def update(
        self,
        keys: Sequence[str | bytes],
        modify: Callable[[list[Entry]], Sequence[Op]],
        *,
        attempts: int = DEFAULT_ATTEMPTS,
        wait: Wait = "applied",
    ) -> Outcome | None:
        """See `AsyncClient.update`. `modify` runs in the calling thread."""
        caller = Caller()

        async def in_caller(entries: list[Entry]) -> Sequence[Op]:
            return await caller.call(partial(modify, entries))

        return self._loop.run(lambda: self._inner.update(keys, in_caller, attempts=attempts, wait=wait), caller)

    def try_lock(self, name: str | bytes, value: str | bytes = b"", *, ttl: float = DEFAULT_TTL_S) -> "Lease | None":
        """See `AsyncClient.try_lock`."""
        return self._take(lambda: self._inner.try_lock(name, value, ttl=ttl))

    def lock(
        self, name: str | bytes, value: str | bytes = b"", *, ttl: float = DEFAULT_TTL_S, timeout: float | None = None
    ) -> "Lease":
        """See `AsyncClient.lock`."""
        return cast(Lease, self._take(lambda: self._inner.lock(name, value, ttl=ttl, timeout=timeout)))

    def _take(self, start: Callable[[], Awaitable[AsyncLease | None]]) -> "Lease | None":
        taken: AsyncLease | None = None

        async def take() -> Lease | None:
            nonlocal taken
            taken = await start()
            return Lease(self, taken) if taken else None

        async def undo() -> None:
            if taken:
                await taken.__aexit__()

        try:
            return self._loop.run(take)
        except BaseException:
            # An interrupt just after the acquisition would leave a lease that renews itself forever.
            with suppress(RuntimeError):
                self._loop.run(undo)
            raise

    def watch(
        self,
        prefix: str | bytes = b"",
        *,
        group: int | None = None,
        since: Iterable[Position] = (),
        previous: bool = False,
    ) -> "Subscription[Change]":
        """See `AsyncClient.watch`."""
        return Subscription(
            self, self._loop.run(lambda: self._inner.watch(prefix, group=group, since=since, previous=previous))
        )

    def watch_events(
        self, contract: str, *, group: int | None = None, since: Iterable[Position] = ()
    ) -> "Subscription[ContractEvent]":
        """See `AsyncClient.watch_events`."""
        return Subscription(self, self._loop.run(lambda: self._inner.watch_events(contract, group=group, since=since)))

    def subscribe(
        self, method: str, params: Mapping[str, Any] | None = None, *, since: Iterable[Position] = ()
    ) -> "Subscription[dict[str, Any]]":
        """See `AsyncClient.subscribe`."""
        return Subscription(self, self._loop.run(lambda: self._inner.subscribe(method, params, since=since)))

    def close(self) -> None:
        """Closes all connections and ends the background thread. Unreleased leases are lost, and expire."""
        self._loop.stop()
        self._loop.join()

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()


class Lease:
    """The blocking form of `AsyncLease`. The client's background thread creates and renews it."""

    def __init__(self, client: Client, inner: AsyncLease) -> None:
        self.token, self.token_text, self.guard = inner.token, inner.token_text, inner.guard
        self._client, self._inner = client, inner
        # Waiting does not use the loop, which another thread may close.
        self._ended = ended = threading.Event()
        inner._renewal.add_done_callback(lambda _: ended.set())

    @property
    def lost(self) -> bool:
        """See `AsyncLease.lost`."""
        return self._inner.lost

    def wait_lost(self, timeout: float | None = None) -> bool:
        """See `AsyncLease.wait_lost`."""
        return self._ended.wait(timeout) or self.lost

    def release(self) -> bool:
        """See `AsyncLease.release`."""
        return self._client._loop.run(self._inner.release)

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        if not self._client._loop.closed:
            self._client._loop.run(self._inner.__aexit__)


class Scan:
    """The blocking form of `AsyncScan`."""

    def __init__(self, client: Client, inner: AsyncScan) -> None:
        self._client, self._inner = client, inner
        self._closed = False

    def positions(self) -> list[Position]:
        """See `AsyncScan.positions`."""
        return self._client._loop.run(self._inner.positions)

    def close(self) -> None:
        """See `AsyncScan.aclose`."""
        self._closed = True

    def __iter__(self) -> Self:
        return self

    def __next__(self) -> Entry:
        if not self._closed and (entry := self._client._loop.run(lambda: anext(self._inner, None))):
            return entry
        self.close()
        raise StopIteration


class Subscription(Generic[T]):
    """The blocking form of `AsyncSubscription`."""

    def __init__(self, client: Client, inner: AsyncSubscription[T]) -> None:
        # Holding the client keeps its loop running.
        self._client, self._inner = client, inner

    def positions(self) -> list[Position]:
        """See `AsyncSubscription.positions`."""
        return self._inner.positions()

    def next(self, timeout: float | None = None) -> T:
        """See `AsyncSubscription.next`."""
        try:
            return self._client._loop.run(lambda: self._inner.next(timeout))
        except StopAsyncIteration:
            raise StopIteration from None

    def close(self) -> None:
        if not self._client._loop.closed:
            self._client._loop.run(self._inner.close)

    def __iter__(self) -> Self:
        return self

    def __next__(self) -> T:
        return self.next()

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()
