"""Transactions are encoded and signed locally, so no node chooses what is signed."""

from dataclasses import dataclass
from typing import Annotated, Self

from .address import Account, public_key_of
from .codec import U64, Hash, Signature, decode, encode, sha256
from .keys import SecretKey, domain, verify_signature
from .limits import MAX_CHECKS, MAX_CONTRACT_OPS, MAX_FUEL, MAX_OPS, MAX_TRANSACTION_BYTES, MAX_TTL_MS
from .ops import (
    AddBounded,
    Approve,
    Call,
    Check,
    ContractOp,
    Force,
    ForcedOp,
    Get,
    Keyed,
    Op,
    PutExpiring,
    Renew,
    check_method,
    is_incomplete,
)
from .parsing import to_bytes, to_hex


@dataclass(frozen=True)
class Transaction:
    """An unsigned transaction. A client's `sign` fills in the first four fields."""

    chain: Hash
    signer: Account
    salt: U64
    expires_at_ms: U64
    checks: Annotated[tuple[Check, ...], MAX_CHECKS]
    ops: Annotated[tuple[Op, ...], MAX_OPS]

    def signing_bytes(self) -> bytes:
        return domain(self.chain, 0, 0, "transaction") + encode(self)

    def sign(self, key: SecretKey) -> "SignedTransaction":
        """Raises `TypeError` or `ValueError` if the transaction breaks a rule of docs/protocol.md."""
        if key.address != self.signer:
            raise ValueError("the key does not belong to the transaction's signer")
        copy = self._validated()
        return SignedTransaction(copy, key.sign(copy.signing_bytes()))

    def _validated(self) -> "Transaction":
        """Returns a copy, so a caller that later changes an argument cannot change what is resubmitted."""
        self._check_form()
        self._check_contract_ops()
        return SignedTransaction.from_bytes(encode(self) + bytes(64)).transaction

    def _check_form(self) -> None:
        steps = (*self.checks, *self.ops)
        if not self.ops:
            raise ValueError("a transaction needs at least one operation")
        if len(steps) > 1 and any(isinstance(op, Approve) for op in self.ops):
            raise ValueError("Approve must be the only operation of a transaction without checks")
        if 0 < sum(isinstance(op, ForcedOp) for op in self.ops) < len(steps):
            raise ValueError("a transaction with a forced write must have no other kind of operation, and no checks")
        if any(isinstance(step, Keyed) and step.key[:1] in (b"", b"\0") for step in steps):
            raise ValueError("a key must not be empty or start with a zero byte")
        if any(isinstance(op, PutExpiring | Renew) and not 1 <= op.ttl_ms <= MAX_TTL_MS for op in self.ops):
            raise ValueError(f"ttl_ms must be 1 to {MAX_TTL_MS}")
        if any(isinstance(op, AddBounded) and op.min > op.max for op in self.ops):
            raise ValueError("a bounded add has a min above its max")
        own = f"@{self.signer}/".encode()
        for key in (to_bytes(op.key) for op in self.ops if isinstance(op, Keyed) and not isinstance(op, Get | Force)):
            if key.startswith(b"@") and (not key.startswith(own) or key == own + b"balance"):
                raise ValueError("only its account may write a key under @<account>/, and only transfers a balance")

    def _check_contract_ops(self) -> None:
        ops = [op for op in self.ops if isinstance(op, ContractOp)]
        if len(ops) > MAX_CONTRACT_OPS:
            raise ValueError(
                f"the transaction has {len(ops)} contract operations, above the limit of {MAX_CONTRACT_OPS}"
            )
        if ops and len(self.ops) + len(ops) > MAX_OPS:
            raise ValueError(f"a contract operation counts twice towards the limit of {MAX_OPS} operations")
        for op in ops:
            if is_incomplete(op):
                raise ValueError("set fuel and withdraw, or sign with a client, which estimates them")
            # The encoding rejects wrong types with the field's name.
            encode(op)
            if isinstance(op, Call):
                check_method(op.method)
        if (fuel := sum(op.fuel or 0 for op in ops)) > MAX_FUEL:
            raise ValueError(f"the transaction declares {fuel} fuel, above the limit of {MAX_FUEL}")


@dataclass(frozen=True)
class SignedTransaction:
    """Executes at most once, however often it is submitted. Store `bytes(signed)` to resubmit it after a crash."""

    transaction: Transaction
    signature: Signature

    @classmethod
    def from_bytes(cls, data: bytes) -> Self:
        if len(data) > MAX_TRANSACTION_BYTES:
            raise ValueError(f"the transaction has {len(data)} bytes, above the limit of {MAX_TRANSACTION_BYTES}")
        return decode(cls, data)

    def __bytes__(self) -> bytes:
        return encode(self)

    @property
    def tx_id(self) -> str:
        return to_hex(sha256(self.transaction.signing_bytes()))

    def has_valid_signature(self) -> bool:
        signer = public_key_of(self.transaction.signer)
        return verify_signature(signer, self.transaction.signing_bytes(), self.signature)
