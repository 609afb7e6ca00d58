"""Checks that balances add up to genesis, that each account matches its payments, and that no ID was executed twice.

Payments are transfers, and the deposits and withdrawals of contract calls.
Its output is the total, and one line for each violation.
"""

from collections.abc import Iterator
from typing import Any

TABLES = ["genesis", "state", "transactions"]

Key = tuple[str, ...]
# What the state holds, and what it should hold. For an ID: its executions, and 0.
Amounts = tuple[int, int]


def map(record: dict[str, Any]) -> Iterator[tuple[Key, Amounts]]:
    if record["table"] == "genesis":
        yield ("total",), (0, int(record["balance"]))
        yield ("account", record["account"]), (0, int(record["balance"]))
    elif record["table"] == "transactions":
        yield ("id", record["id"]), (1, 0)
        for op in record["ops"] if record["status"] == "committed" else ():
            # A call's amount is its deposit minus its withdrawal, so it can be negative.
            if op["kind"] in ("transfer", "call"):
                yield ("account", record["signer"]), (0, -int(op["amount"]))
                yield ("account", op["account"]), (0, int(op["amount"]))
    elif record["type"] == "balance":
        yield ("total",), (int(record["value_text"]), 0)
        yield ("account", record["key_text"].removeprefix("@").removesuffix("/balance")), (int(record["value_text"]), 0)


def combine(key: Key, amounts: list[Amounts]) -> Amounts:
    return sum(found for found, _ in amounts), sum(expected for _, expected in amounts)


def reduce(key: Key, amounts: list[Amounts]) -> dict[str, object] | None:
    found, expected = combine(key, amounts)
    if key[0] == "id":
        return {"ok": False, "executions": found} if found > 1 else None
    if found == expected and key[0] == "account":
        return None
    return {"ok": found == expected, "balance": str(found), "expected": str(expected)}
