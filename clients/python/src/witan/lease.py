"""Holding a lock. A lease is an expiring key, and that key's version is its fencing token."""

import asyncio
from collections.abc import Awaitable, Callable
from contextlib import suppress
from time import monotonic
from typing import Self

from .errors import TransactionFailedError, WitanError
from .ops import Check, Delete, Op, Renew, VersionIs, to_ttl_ms
from .outcome import Outcome

# Fractions of the TTL. The last tenth is a margin for clock drift, and for the holder to stop.
RENEW_AFTER = 1 / 3
LOST_AFTER = 0.9
NODE_TIMEOUT_S = 5.0
_RETRY_DELAY_S = 0.05

# Commits operations under a check, with a timeout for each node.
Send = Callable[[Check, list[Op], float], Awaitable[Outcome]]


async def renew(send: Send, guard: VersionIs, ttl: float, deadline: float) -> float | None:
    """Returns when the confirmed renewal was sent, or None if the lease is gone or `deadline` has passed."""
    while (sent := monotonic()) < deadline:
        try:
            async with asyncio.timeout(deadline - sent):
                # One silent node must not use up the TTL.
                await send(guard, [Renew(guard.key, to_ttl_ms(ttl))], min(NODE_TIMEOUT_S, ttl / 4))
            # After a pause, the response may be handled before the timeout.
            return sent if monotonic() < deadline else None
        except (WitanError, TimeoutError) as error:
            if _is_gone(error):
                return None
        await asyncio.sleep(_RETRY_DELAY_S)
    return None


def _is_gone(error: Exception) -> bool:
    return isinstance(error, TransactionFailedError) and error.outcome.reason == "CHECK_FAILED"


class AsyncLease:
    """A held lock, which a background task renews. As a context manager, it tries for one TTL to release it on exit.

    A paused holder can lose it without noticing. Pass `guard`, a check that passes only while the lease lasts, with
    every write. Give other systems `token`: each later holder of this lock gets a higher one.
    """

    def __init__(self, send: Send, guard: VersionIs, ttl: float, confirmed: float) -> None:
        self.token, self.guard = guard.version, guard
        self._send, self._ttl = send, ttl
        # When the last confirmed write was sent, which precedes the block from which its TTL counts.
        self._confirmed = confirmed
        self._lost = self._closed = False
        self._renewal = asyncio.create_task(self._keep_alive())

    @property
    def lost(self) -> bool:
        """True once a renewal found the key gone or replaced, or none was confirmed for nine tenths of the TTL.

        It is also true after `release` and once the client is closed, and it never becomes false again.
        """
        # The clock counts too, because a blocked event loop delays the task.
        if self._renewal.done() or monotonic() >= self._deadline():
            self._lost = True
        return self._lost

    async def wait_lost(self, timeout: float | None = None) -> bool:
        """Waits until the lease is lost or `timeout` seconds have passed, and returns `lost`."""
        await asyncio.wait([self._renewal], timeout=timeout)
        return self.lost

    async def release(self) -> bool:
        """Frees the lock, and returns whether this lease still held it. After an error, the lock expires by itself."""
        await self._close()
        try:
            await self._send(self.guard, [Delete(self.guard.key)], NODE_TIMEOUT_S)
        except TransactionFailedError as error:
            if _is_gone(error):
                return False
            raise
        return True

    async def __aenter__(self) -> Self:
        return self

    async def __aexit__(self, *_: object) -> None:
        if not self._closed:
            # The lock expires anyway, so a failure must not replace the result of the guarded work.
            with suppress(WitanError, TimeoutError):
                async with asyncio.timeout(self._ttl):
                    await self.release()

    async def _close(self) -> None:
        self._lost = self._closed = True
        self._renewal.cancel()
        await self.wait_lost()

    def _deadline(self) -> float:
        return self._confirmed + self._ttl * LOST_AFTER

    async def _keep_alive(self) -> None:
        while not self.lost:
            await asyncio.sleep(self._confirmed + self._ttl * RENEW_AFTER - monotonic())
            confirmed = await renew(self._send, self.guard, self._ttl, self._deadline())
            if confirmed is None:
                return
            self._confirmed = confirmed
