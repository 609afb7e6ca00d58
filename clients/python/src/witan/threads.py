"""Runs blocking functions outside the event loop."""

import asyncio
import threading
from collections.abc import Callable
from concurrent.futures import Future
from typing import TypeVar

T = TypeVar("T")


async def run_elsewhere(function: Callable[[], T], start: Callable[[Callable[[], None]], None]) -> T:
    """Awaits `function`. `start` hands a job to another thread."""
    finished: Future[None] = Future()
    result: Future[T] = Future()

    def job() -> None:
        if finished.set_running_or_notify_cancel():
            try:
                result.set_result(function())
            except Exception as error:  # noqa: BLE001 - raised again below
                result.set_exception(error)
            finished.set_result(None)

    start(job)
    # The result travels separately because an asyncio future cannot carry a StopIteration.
    await asyncio.wrap_future(finished)
    return result.result()


async def in_new_thread(function: Callable[[], T]) -> T:
    """Replaces `asyncio.to_thread`, whose pool can fill up, and refuses work once the main thread has returned."""
    return await run_elsewhere(function, lambda job: threading.Thread(target=job, name="witan", daemon=True).start())
