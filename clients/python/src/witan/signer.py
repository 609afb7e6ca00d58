"""Signs transactions for one network."""

import secrets
from collections.abc import Iterable

from .keys import SecretKey
from .ops import Check, Op
from .proofs.genesis import Genesis
from .transaction import SignedTransaction, Transaction

DEFAULT_LIFETIME_MS = 60_000


class Signer:
    def __init__(self, key: SecretKey, genesis: Genesis) -> None:
        self._key, self._chain = key, genesis.chain
        self.max_lifetime_ms = genesis.max_tx_lifetime_ms
        # The base timeout bounds the block time, so one above a second lengthens the wait for a decision.
        usual_ms = max(DEFAULT_LIFETIME_MS, DEFAULT_LIFETIME_MS * genesis.base_timeout_ms // 1_000)
        # Half the limit leaves room for clock skew in both directions.
        self.lifetime_ms = min(usual_ms, self.max_lifetime_ms // 2)

    def sign(self, checks: Iterable[Check], ops: Iterable[Op], expires_at_ms: float) -> SignedTransaction:
        salt, expiry = secrets.randbits(64), int(expires_at_ms)
        return Transaction(self._chain, self._key.address, salt, expiry, tuple(checks), tuple(ops)).sign(self._key)
