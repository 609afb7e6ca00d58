"""Taking locks."""

import asyncio
import random
from time import monotonic, time
from typing import TYPE_CHECKING
from weakref import WeakSet

from .errors import MalformedError, OutcomeUnknownError, TransactionFailedError, WitanError
from .failover import Cluster
from .lease import NODE_TIMEOUT_S, RENEW_AFTER, AsyncLease, renew
from .ops import Absent, Check, Get, Op, PutExpiring, VersionIs, to_ttl_ms
from .outcome import CONFLICTS, Outcome
from .submission import Submission

if TYPE_CHECKING:
    from .client import AsyncClient

DEFAULT_TTL_S = 10.0
# The delay between two reads of a held lock is random, so that contenders take turns.
_POLL_S = (0.05, 0.25)


class Locks:
    """Takes a client's locks, and stops their renewal when it closes."""

    def __init__(self, client: "AsyncClient", cluster: Cluster) -> None:
        self._client, self._cluster = client, cluster
        self._leases: WeakSet[AsyncLease] = WeakSet()

    async def try_lock(self, name: str | bytes, value: str | bytes, ttl: float) -> AsyncLease | None:
        put, sent = PutExpiring(name, value, to_ttl_ms(ttl)), monotonic()
        try:
            reads = (await self._send(Absent(name), [put, Get(name)], NODE_TIMEOUT_S)).reads
        except TransactionFailedError as error:
            if error.outcome.reason in CONFLICTS or error.outcome.status == "expired":
                return None
            raise
        # A guard with version 0 would pass exactly when the lock is free.
        if len(reads) != 1 or reads[0].key != put.key or reads[0].version <= 0:
            raise MalformedError("the outcome lacks the lock's entry")
        guard, now = VersionIs(name, reads[0].version), monotonic()
        # After a slow response, the lease may have expired already.
        is_slow = now - sent > ttl * RENEW_AFTER
        confirmed = await renew(self._send, guard, ttl, now + ttl * (1 - RENEW_AFTER)) if is_slow else sent
        if confirmed is None:
            return None
        lease = AsyncLease(self._send, guard, ttl, confirmed)
        self._leases.add(lease)
        return lease

    async def lock(self, name: str | bytes, value: str | bytes, ttl: float, timeout: float | None) -> AsyncLease:
        is_first = True
        async with asyncio.timeout(timeout):
            while True:
                try:
                    if (is_first or await self._looks_free(name)) and (lease := await self.try_lock(name, value, ttl)):
                        return lease
                except WitanError as error:
                    if not (error.retryable or isinstance(error, OutcomeUnknownError)):
                        raise
                is_first = False
                await asyncio.sleep(random.uniform(*_POLL_S))

    async def close(self) -> None:
        for lease in list(self._leases):
            await lease._close()

    async def _looks_free(self, name: str | bytes) -> bool:
        """A plain read costs no block. A node that is cut off shows a lease forever, so its expiry counts too."""
        entry = await self._client.get(name)
        return entry.value is None or entry.has_expired(time() * 1000)

    async def _send(self, check: Check, ops: list[Op], node_timeout: float) -> Outcome:
        signed = await self._client.sign(ops, checks=[check])
        return await Submission(self._cluster, signed, "committed", node_timeout).run()
