"""Submits the same bytes until a node reports their outcome."""

import time
from math import inf
from typing import Literal, get_args

from .errors import Code, OutcomeUnknownError, RpcError, TransactionFailedError, TransportError, WitanError
from .failover import Cluster, Retry
from .outcome import Outcome
from .parsing import to_hex
from .transaction import SignedTransaction
from .transport import Node

Wait = Literal["accepted", "committed", "sealed", "applied"]

NODE_WAIT_MS = 10_000
MAX_EXPIRY_WAIT_S = 120.0
# Any other error can follow admission: a stopping node reports SYNCING for transactions that it has taken, and a
# forwarding node reports MEMPOOL_FULL before all members have answered.
_NOT_ADMITTED = (Code.REJECTED, Code.BAD_PARAMETER, Code.REQUEST_TOO_LARGE, Code.RATE_LIMITED, Code.UNAUTHORIZED)


class Submission:
    """With `node_timeout`, it is urgent: it skips the queue of calls, and gives each node only that many seconds."""

    def __init__(
        self, cluster: Cluster, signed: SignedTransaction, wait: Wait, node_timeout: float | None = None
    ) -> None:
        if wait not in get_args(Wait):
            raise ValueError(f"wait must be one of {', '.join(get_args(Wait))}")
        self._cluster, self._signed, self._wait = cluster, signed, wait
        self._tx_id, self._node_timeout = signed.tx_id, node_timeout
        self._params = {"tx": to_hex(bytes(signed)), "wait": wait, "timeoutMs": NODE_WAIT_MS}
        self._retry = Retry(cluster.retry_for)
        self._in_doubt, self._first_timeout = False, inf

    async def run(self, first_timeout: float = inf) -> Outcome:
        """`first_timeout` is a further limit for the first request of an urgent submission."""
        self._first_timeout = first_timeout
        try:
            outcome = await self._cluster.run(self._attempt, self._retry)
        except WitanError as error:
            # One node's rejection does not undo another's admission.
            if self._in_doubt:
                raise OutcomeUnknownError(self._signed) from error
            raise
        if outcome.is_final and outcome.status != "committed":
            raise TransactionFailedError(outcome, self._signed.transaction.checks)
        return outcome

    async def _attempt(self, node: Node) -> Outcome:
        try:
            outcome = Outcome.from_json(await self._send(node), self._tx_id)
        except WitanError as error:
            # A node says so only with evidence that the transaction never ran, so this covers earlier attempts too.
            if isinstance(error, RpcError) and (error.code, error.reason) == (Code.REJECTED, "EXPIRED"):
                return Outcome(self._tx_id, "expired")
            if _may_be_admitted(error):
                self._doubt()
            raise
        if outcome.is_final or (self._wait == "accepted" and outcome.status != "unknown"):
            return outcome
        self._doubt()
        raise TransportError(f"{node.url}: the transaction is still {outcome.status}")

    async def _send(self, node: Node) -> object:
        if self._node_timeout is None:
            return await node.call("tx_submit", self._params, NODE_WAIT_MS / 1000)
        limit, self._first_timeout = min(self._node_timeout, self._first_timeout), inf
        return await node.call_within("tx_submit", self._params, limit)

    def _doubt(self) -> None:
        """Extends the retries past the expiry, when any working node can tell the outcome."""
        if not self._in_doubt:
            self._in_doubt = self._retry.wait_for_unreachable = True
            remaining = self._signed.transaction.expires_at_ms / 1000 - time.time()
            self._retry.deadline = (
                time.monotonic() + min(max(remaining, 0), MAX_EXPIRY_WAIT_S) + self._cluster.retry_for
            )


def _may_be_admitted(error: WitanError) -> bool:
    if isinstance(error, RpcError):
        return error.code not in _NOT_ADMITTED or error.data.get("mayStillCommit") is True
    return error.sent if isinstance(error, TransportError) else True
