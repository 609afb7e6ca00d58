"""Fills in the fuel and the withdrawals that contract operations leave unset, from a node's `contract_estimate`."""

from collections.abc import Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass, replace
from typing import Any, assert_never

from .errors import MalformedError, WitanError
from .failover import Cluster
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
    Force,
    ForceContract,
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
from .transport import Node

# The wait for each further node's estimate.
_FURTHER_NODE_TIMEOUT_S = 2.0


@dataclass(frozen=True)
class _Estimate:
    fuel: int
    fuel_used: int | None
    withdraw: int
    failed: bool


def with_zeros(ops: Sequence[Op]) -> tuple[Op, ...]:
    """Makes the operations encodable, so that they can be validated and estimated."""
    return tuple(_filled(op, 0, 0) if isinstance(op, ContractOp) else op for op in ops)


async def with_estimates(cluster: Cluster, ops: Sequence[Op], draft: Transaction) -> tuple[Op, ...]:
    """Ignores a predicted failure: the node's state may be stale, so the receipt decides."""
    contract_ops = {index: op for index, op in enumerate(ops) if isinstance(op, ContractOp)}
    estimates = await _gather(cluster, _request_for(draft), list(contract_ops))
    unset = {index: estimates[index] for index, op in contract_ops.items() if op.fuel is None}
    fuel = _allocate(unset, MAX_FUEL - sum(op.fuel or 0 for op in contract_ops.values()))
    filled = list(ops)
    for index, op in contract_ops.items():
        filled[index] = _filled(op, fuel.get(index, 0), estimates[index].withdraw)
    return tuple(filled)


async def _gather(cluster: Cluster, params: Mapping[str, Any], indexes: list[int]) -> dict[int, _Estimate]:
    """A node measures only the contracts that it hosts, so the other nodes complete its estimate."""

    def parse(view: object) -> dict[int, _Estimate]:
        found = items(view, "items", MAX_CONTRACT_OPS)
        if [required(item, "op", int) for item in found] != indexes:
            raise MalformedError("the estimate is for other operations")
        return dict(zip(indexes, map(_parse, found), strict=True))

    async def ask(node: Node) -> tuple[Node, dict[int, _Estimate]]:
        return node, parse(await node.call("contract_estimate", params))

    first, estimates = await cluster.run(ask)
    for node in cluster.nodes:
        if node is first or _is_complete(estimates):
            continue
        limit = min(node.timeout, _FURTHER_NODE_TIMEOUT_S)
        with suppress(WitanError):
            _merge(estimates, parse(await node.call_within("contract_estimate", params, limit)))
    return estimates


def _parse(item: object) -> _Estimate:
    fuel, fuel_used = required(item, "fuel", int), optional(item, "fuelUsed", int)
    withdraw = from_decimal(optional(item, "withdraw", str) or "0")
    if fuel < 0 or (fuel_used or 0) < 0 or not 0 <= withdraw < 2**128:
        raise MalformedError("the estimate is out of range")
    return _Estimate(fuel, fuel_used, withdraw, failed=optional(item, "failedCall", dict) is not None)


def _is_complete(estimates: Mapping[int, _Estimate]) -> bool:
    """Whether every operation is measured, up to the first predicted failure."""
    return next((estimate.failed for estimate in estimates.values() if estimate.fuel_used is None), True)


def _merge(estimates: dict[int, _Estimate], others: Mapping[int, _Estimate]) -> None:
    for index, other in others.items():
        if estimates[index].fuel_used is None and (other.fuel_used is not None or other.failed):
            estimates[index] = other


def _allocate(estimates: Mapping[int, _Estimate], left: int) -> dict[int, int]:
    """Divides at most `left` fuel. Measured fuel comes first, and the margins shrink in proportion to fit."""
    fuel: dict[int, int] = {}
    for index, estimate in estimates.items():
        fuel[index] = min(estimate.fuel_used or 0, left)
        left -= fuel[index]
    margins = {index: max(min(estimate.fuel, MAX_FUEL) - fuel[index], 0) for index, estimate in estimates.items()}
    wanted = sum(margins.values())
    for index, margin in margins.items():
        fuel[index] += margin * left // wanted if wanted > left else margin
    return fuel


def _request_for(draft: Transaction) -> dict[str, Any]:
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
        case Approve() | Force() | ForceContract():
            raise ValueError(f"a transaction with {type(op).__name__} has no contract operations to estimate")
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
