"""Signs transactions for one network, with a local key or an external signer."""

import asyncio
import inspect
import secrets
import time
from collections.abc import Iterable
from dataclasses import replace

from .address import address_of
from .errors import SigningError
from .keys import SecretKey, Signer, has_small_order, verify_signature
from .ops import Check, Op
from .proofs.genesis import Genesis
from .threads import in_new_thread
from .transaction import SignedTransaction, Transaction

DEFAULT_LIFETIME_MS = 60_000


class CheckedSigner:
    """A caller's signer. Its `sign` cannot block the event loop, has `timeout` seconds, and is verified."""

    def __init__(self, signer: Signer, timeout: float) -> None:
        public_key = getattr(signer, "public_key", None)
        if not (isinstance(public_key, bytes) and callable(getattr(signer, "sign", None))):
            raise TypeError("key must be a SecretKey, or a signer with the bytes `public_key` and the method `sign`")
        if len(public_key) != 32 or has_small_order(public_key):
            raise ValueError("a signer's public_key must be the 32 bytes of an Ed25519 key, without a DER header")
        self.address = address_of(public_key)
        self._signer, self._public_key, self._timeout = signer, public_key, timeout

    async def sign(self, message: bytes) -> bytes:
        if type(self._signer) is SecretKey:
            return self._signer.sign(message)
        try:
            async with asyncio.timeout(self._timeout):
                signature = await self._ask(message)
        except Exception as error:
            # The error's text may hold a service's credentials.
            raise SigningError(f"the signer failed with {type(error).__name__}") from error
        if not isinstance(signature, bytes | bytearray | memoryview):
            raise SigningError(f"the signer returned {type(signature).__name__} instead of bytes")
        if not verify_signature(self._public_key, message, bytes(signature)):
            raise SigningError("the signer did not return the 64-byte Ed25519 signature of the message under its key")
        return bytes(signature)

    async def _ask(self, message: bytes) -> object:
        sign = self._signer.sign
        result = sign(message) if inspect.iscoroutinefunction(sign) else await in_new_thread(lambda: sign(message))
        return await result if inspect.isawaitable(result) else result


class TransactionSigner:
    def __init__(self, key: CheckedSigner, genesis: Genesis) -> None:
        self._key, self._chain = key, genesis.chain
        self.max_lifetime_ms = genesis.max_tx_lifetime_ms
        # The base timeout bounds the block time, so one above a second lengthens the wait for a decision.
        usual_ms = max(DEFAULT_LIFETIME_MS, DEFAULT_LIFETIME_MS * genesis.base_timeout_ms // 1_000)
        # Half the limit leaves room for clock skew in both directions.
        self.lifetime_ms = min(usual_ms, self.max_lifetime_ms // 2)

    def draft(self, checks: Iterable[Check], ops: Iterable[Op]) -> Transaction:
        """Returns a valid transaction with the usual lifetime, or raises `TypeError` or `ValueError`."""
        salt, expiry = secrets.randbits(64), int(time.time() * 1000 + self.lifetime_ms)
        return Transaction(self._chain, self._key.address, salt, expiry, tuple(checks), tuple(ops))._validated()

    async def sign(self, draft: Transaction, expires_at_ms: float | None = None) -> SignedTransaction:
        """By default, the usual lifetime starts with this call."""
        expiry = time.time() * 1000 + self.lifetime_ms if expires_at_ms is None else expires_at_ms
        transaction = replace(draft, expires_at_ms=int(expiry))
        return SignedTransaction(transaction, await self._key.sign(transaction.signing_bytes()))
