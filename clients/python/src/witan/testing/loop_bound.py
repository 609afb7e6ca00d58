"""Closes an asyncio client from outside its event loop, which may end before or after the test's fixtures."""

import asyncio
import threading

from ..client import AsyncClient

_CLOSE_TIMEOUT_S = 30


class LoopBound:
    """Ties a client to the running loop with a task. `asyncio.run` cancels that task when it ends, as does `close`."""

    def __init__(self, client: AsyncClient) -> None:
        self._client, self._loop = client, asyncio.get_running_loop()
        self._task = self._loop.create_task(self._hold())

    def close(self) -> None:
        """Waits unless the loop is running: it may be waiting for the caller."""
        if self._task.done() or self._loop.is_closed():
            return
        self._loop.call_soon_threadsafe(self._task.cancel)
        if not self._loop.is_running():
            # This thread may be running another loop.
            thread = threading.Thread(target=self._loop.run_until_complete, args=[self._closed()])
            thread.start()
            thread.join()

    async def _hold(self) -> None:
        async with self._client:
            await asyncio.Event().wait()

    async def _closed(self) -> None:
        await asyncio.wait([self._task], timeout=_CLOSE_TIMEOUT_S)
