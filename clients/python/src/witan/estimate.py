"""Fills in the fuel and the withdrawals that contract operations leave unset, from a node's `contract_estimate`."""

from collections.abc import Sequence
from dataclasses import replace
from typing import Any, assert_never

from .errors import MalformedError
from .limits import MAX_CONTRACT_OPS, MAX_FUEL
from .ops import (
    Add,
    AddBounded,
    Append,
    Approve,
    Call,
    ContractOp,
    Delete,
    Deploy,
    Get,
    Op,
    Put,
    PutExpiring,
    Renew,
    Transfer,
    Upgrade,
)
from .parsing import from_decimal, items, optional, required, to_hex
from .transaction import Transaction


def with_zeros(ops: Sequence[Op]) -> tuple[Op, ...]:
    """Makes the operations encodable, so that they can be validated and estimated."""
    return tuple(_filled(op, 0, 0) if isinstance(op, ContractOp) else op for op in ops)


def with_estimates(ops: Sequence[Op], view: object) -> tuple[Op, ...]:
    """Ignores a predicted failure: the node's state may be stale, so the receipt decides."""
    contract_ops = {index: op for index, op in enumerate(ops) if isinstance(op, ContractOp)}
    estimates = items(view, "items", MAX_CONTRACT_OPS)
    if [required(estimate, "op", int) for estimate in estimates] != list(contract_ops):
        raise MalformedError("the estimate is for other operations")
    filled, spare = list(ops), MAX_FUEL - sum(op.fuel or 0 for op in contract_ops.values())
    for (index, op), estimate in zip(contract_ops.items(), estimates, strict=True):
        fuel, withdraw = required(estimate, "fuel", int), from_decimal(optional(estimate, "withdraw", str) or "0")
        if fuel < 0 or not 0 <= withdraw < 2**128:
            raise MalformedError("the estimate is out of range")
        fuel = min(fuel, spare) if op.fuel is None else 0
        filled[index], spare = _filled(op, fuel, withdraw), spare - fuel
    return tuple(filled)


def request_for(draft: Transaction) -> dict[str, Any]:
    """Omits the checks, which an estimate ignores. Plain operations stay, because a contract can inspect them."""
    header = {"chain": to_hex(draft.chain), "signer": draft.signer, "salt": "0", "expiresAtMs": draft.expires_at_ms}
    return {"unsigned": {**header, "checks": [], "ops": [_to_json(op) for op in draft.ops]}}


def _filled(op: ContractOp, fuel: int, withdraw: int) -> ContractOp:
    if isinstance(op, Call) and op.withdraw is None:
        op = replace(op, withdraw=withdraw)
    return replace(op, fuel=fuel) if op.fuel is None else op


def _to_json(op: Op) -> dict[str, Any]:
    match op:
        case Put(key, value):
            return {"op": "put", "key": to_hex(key), "value": to_hex(value)}
        case PutExpiring(key, value, ttl_ms):
            return {"op": "put", "key": to_hex(key), "value": to_hex(value), "ttlMs": ttl_ms}
        case Append(key, value):
            return {"op": "append", "key": to_hex(key), "value": to_hex(value)}
        case Delete(key):
            return {"op": "delete", "key": to_hex(key)}
        case Get(key):
            return {"op": "get", "key": to_hex(key)}
        case Renew(key, ttl_ms):
            return {"op": "renew", "key": to_hex(key), "ttlMs": ttl_ms}
        case Add(key, delta):
            return {"op": "add", "key": to_hex(key), "delta": str(delta)}
        case AddBounded(key, delta, lowest, highest):
            return {"op": "add", "key": to_hex(key), "delta": str(delta), "min": str(lowest), "max": str(highest)}
        case Transfer(to, amount):
            return {"op": "transfer", "to": to, "amount": str(amount)}
        case Deploy() | Upgrade() | Call():
            return {**_target_of(op), "input": to_hex(op.input), "fuel": op.fuel}
        case Approve():
            raise ValueError("a transaction with Approve has no contract operations to estimate")
        case _:
            assert_never(op)


def _target_of(op: ContractOp) -> dict[str, Any]:
    if isinstance(op, Call):
        amounts = {"deposit": str(op.deposit), "withdraw": str(op.withdraw)}
        return {"op": "call", "contract": op.contract, "method": op.method, **amounts}
    module = {"code": to_hex(op.code), "admin": op.admin}
    if isinstance(op, Deploy):
        return {"op": "deploy", "salt": str(op.salt), **module}
    return {"op": "upgrade", "contract": op.contract, **module}
