"""Holding a lock. A lease is an expiring key, and that key's version is its fencing token."""

import asyncio
from contextlib import suppress
from time import monotonic
from typing import Self

from .errors import WitanError
from .lock_key import NODE_TIMEOUT_S, LockKey, Term, is_check_failure
from .ops import VersionIs

RENEW_AFTER = 1 / 3
# The last tenth of the TTL is for clock skew, and for the holder to stop.
_MARGIN = 0.1
_RETRY_DELAY_S = 0.05
# No key reaches this version.
_NO_VERSION = 2**128 - 1


class AsyncLease:
    """A held lock, which a background task renews. As a context manager, it tries for one TTL to release it on exit.

    A paused holder can lose it without noticing. Pass `guard`, a check that passes only while the lease lasts, with
    every write. Give other systems `token`: each later holder of this lock gets a higher one.
    It has up to 128 bits. `token_text` pads it to 39 digits, which sort as text.
    """

    def __init__(self, key: LockKey, term: Term) -> None:
        self.token, self.guard = term.token, VersionIs(key.name, term.token)
        self.token_text = f"{term.token:039d}"
        self._key, self._term, self._ttl = key, term, term.ttl
        self._lost = self._closed = False
        self._renewal = asyncio.create_task(self._keep_alive())

    @property
    def lost(self) -> bool:
        """True once a renewal found the key gone or replaced, or only a tenth of the TTL is known to remain.

        It is also true after `release` and once the client is closed, and it never becomes false again.
        """
        # The clock counts too, because a blocked event loop delays the task.
        if self._renewal.done() or self._key.is_reverted or monotonic() >= self._deadline():
            self._lost = True
        return self._lost

    async def wait_lost(self, timeout: float | None = None) -> bool:
        """Waits until the lease is lost or `timeout` seconds have passed, and returns `lost`."""
        await asyncio.wait([self._renewal], timeout=timeout)
        return self.lost

    async def release(self) -> bool:
        """Frees the lock, and returns whether this lease still held it. After an error, the lock expires by itself."""
        await self._close()
        return await self._key.delete(self.token)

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

    def _void(self) -> None:
        """Ends the lease for a revert, from any thread. Versions repeat after one, so the guard could pass again."""
        # The guard changes in place, because callers may have kept it.
        object.__setattr__(self.guard, "version", _NO_VERSION)
        with suppress(RuntimeError):  # The event loop may be closed.
            self._renewal.get_loop().call_soon_threadsafe(self._renewal.cancel)

    def _deadline(self) -> float:
        return self._term.end - self._ttl * _MARGIN

    async def _keep_alive(self) -> None:
        while True:
            await asyncio.sleep(min(self._term.sent + self._term.length * RENEW_AFTER, self._deadline()) - monotonic())
            if monotonic() >= self._deadline():
                return
            try:
                async with asyncio.timeout(self._deadline() - monotonic()):
                    # One silent node must not use up the TTL.
                    term = await self._key.renew(self._term, min(NODE_TIMEOUT_S, self._ttl / 4))
            except (WitanError, TimeoutError) as error:
                if is_check_failure(error):
                    return
                await asyncio.sleep(_RETRY_DELAY_S)
            else:
                # After a pause, the response may be handled before the timeout.
                if self.lost:
                    return
                self._term = term
