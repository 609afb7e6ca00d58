"""Read-modify-write with optimistic concurrency control."""

import inspect
from collections.abc import Awaitable, Callable, Sequence
from typing import TYPE_CHECKING

from .entry import Entry
from .errors import ConflictError, TransactionFailedError
from .failover import back_off
from .ops import Op, VersionIs
from .outcome import CONFLICTS, Outcome
from .submission import Submission, Wait

if TYPE_CHECKING:
    from .client import AsyncClient

DEFAULT_ATTEMPTS = 16

Modify = Callable[[list[Entry]], Sequence[Op] | Awaitable[Sequence[Op]]]


async def update(
    client: "AsyncClient", keys: Sequence[str | bytes], modify: Modify, attempts: int, wait: Wait
) -> Outcome | None:
    if not keys or attempts < 1 or wait == "accepted":
        raise ValueError("an update needs at least one key and one attempt, and must wait for more than `accepted`")
    # The first read is a cheap plain one, which may be stale or torn across shards. Only a commit validates it, so any
    # other result is decided again on a strict read.
    strict, failures, cluster = False, 0, client._cluster
    while True:
        cluster.require_current()
        entries = await client.get_many(keys, strict=strict)
        checks = [VersionIs(entry.key, entry.version) for entry in entries]
        try:
            ops = await _ops_for(entries, modify)
            sign = await client._prepare(ops, checks) if ops else None
        except Exception:
            if strict:
                raise
            sign = None
        if sign:
            try:
                return await Submission(cluster, sign, wait).run()
            except TransactionFailedError as error:
                # This is the only error after which signing again cannot apply the update twice.
                failures += 1
                is_conflict = error.outcome.reason in CONFLICTS
                if is_conflict and failures >= attempts:
                    raise ConflictError(error.outcome, checks) from None
                if not is_conflict and (strict or failures >= attempts or error.outcome.status == "expired"):
                    raise
            await back_off(failures - 1)
        elif strict:
            return None
        strict = True


async def _ops_for(entries: list[Entry], modify: Modify) -> Sequence[Op]:
    result = modify(entries)
    ops = await result if inspect.isawaitable(result) else result
    if not isinstance(ops, Sequence):
        raise TypeError("modify must return a list of operations, which may be empty")
    return ops
