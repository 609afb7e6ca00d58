"""Tells a silent node from a busy one, by probing it while requests wait."""

import asyncio
from collections.abc import AsyncIterator, Callable, Coroutine
from contextlib import asynccontextmanager
from typing import Any

from .errors import TransportError

PROBE_AFTER_S = 0.5
FIRST_PATIENCE_S = 1.0
# Silence is counted in ticks, so that a blocked event loop is not blamed on the node.
_TICK_S = 0.1


class SilenceError(TransportError):
    """A node answered neither a request nor a probe."""


class Liveness:
    """Watches one node. `probe` calls it, and returns false if it cannot connect."""

    def __init__(self, url: str, probe: Callable[[], Coroutine[Any, Any, bool]]) -> None:
        self._url, self._probe = url, probe
        self._patience: dict[asyncio.Timeout, float] = {}
        self._silent_ticks = 0
        self._monitor: asyncio.Task[None] | None = None

    def heard(self) -> None:
        """Records a response of the node, to any call."""
        self._silent_ticks = 0

    @asynccontextmanager
    async def watch(self, patience: float) -> AsyncIterator[None]:
        """Cancels the block and raises `SilenceError` once a probe has been unanswered for `patience` seconds."""
        scope = asyncio.timeout(None)
        try:
            async with scope:
                self._patience[scope] = patience
                if self._monitor is None:
                    self._silent_ticks = 0
                    self._monitor = asyncio.create_task(self._keep_probing())
                yield
        except TimeoutError:
            if not scope.expired():
                raise
            raise SilenceError(f"{self._url}: no response, not even to a probe") from None
        finally:
            self._patience.pop(scope, None)
            if self._monitor and not self._patience:
                self._monitor.cancel()
                self._monitor = None

    async def _keep_probing(self) -> None:
        probe: asyncio.Task[bool] | None = None
        interval = round(PROBE_AFTER_S / _TICK_S)
        try:
            while True:
                await asyncio.sleep(_TICK_S)
                self._silent_ticks += 1
                is_unreachable = probe is not None and probe.done() and not probe.result()
                if probe and (probe.done() or self._silent_ticks < interval):
                    probe.cancel()
                    probe = None
                if probe is None and self._silent_ticks % interval == 0:
                    probe = asyncio.create_task(self._probe())
                self._leave(is_unreachable and self._silent_ticks > interval, (self._silent_ticks - interval) * _TICK_S)
        finally:
            if probe:
                probe.cancel()

    def _leave(self, is_unreachable: bool, unanswered_s: float) -> None:
        """Ends the requests together, so that a queued one does not take the place of one that has left."""
        for scope, patience in list(self._patience.items()):
            if is_unreachable or unanswered_s >= patience:
                del self._patience[scope]
                scope.reschedule(0)
