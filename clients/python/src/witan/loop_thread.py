"""Runs coroutines for blocking callers, including those whose own thread has a running event loop."""

import asyncio
import os
import threading
from collections.abc import Awaitable, Callable
from queue import SimpleQueue
from typing import TypeVar

from .threads import run_elsewhere

T = TypeVar("T")


class Caller:
    """Lets a coroutine run callbacks in the waiting thread, where they may block and use thread-local state."""

    def __init__(self) -> None:
        self.jobs: SimpleQueue[Callable[[], None] | None] = SimpleQueue()

    async def call(self, callback: Callable[[], T]) -> T:
        return await run_elsewhere(callback, self.jobs.put)


class LoopThread:
    """An event loop in a background thread, which awaits `cleanup` before it ends."""

    def __init__(self, cleanup: Callable[[], Awaitable[None]]) -> None:
        self.closed = False
        self._pid = os.getpid()
        self._lock = threading.Lock()
        self._loop = asyncio.new_event_loop()
        self._stop = asyncio.Event()
        self._thread = threading.Thread(target=self._serve, args=[cleanup], name="witan", daemon=True)
        self._thread.start()

    def run(self, start: Callable[[], Awaitable[T]], caller: Caller | None = None) -> T:
        async def task() -> T:
            return await start()

        if os.getpid() != self._pid:
            raise RuntimeError("a client does not survive a fork: create one in each process")
        with self._lock:
            if self.closed:
                raise RuntimeError("the client is closed")
            future = asyncio.run_coroutine_threadsafe(task(), self._loop)
        try:
            if caller:
                future.add_done_callback(lambda _: caller.jobs.put(None))
                while job := caller.jobs.get():
                    job()
            return future.result()
        finally:
            # Stops the task after a KeyboardInterrupt.
            future.cancel()

    def stop(self) -> None:
        with self._lock:
            if not self.closed and os.getpid() == self._pid:
                self.closed = True
                self._loop.call_soon_threadsafe(self._stop.set)

    def join(self) -> None:
        self._thread.join()

    def _serve(self, cleanup: Callable[[], Awaitable[None]]) -> None:
        async def until_stopped() -> None:
            await self._stop.wait()
            await cleanup()

        # On exit, the runner cancels the calls that other threads still wait for.
        with asyncio.Runner(loop_factory=lambda: self._loop) as runner:
            runner.run(until_stopped())
