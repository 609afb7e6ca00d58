"""Writes the result of a query as CSV or as JSON lines."""

import csv
import itertools
import json
import math
from collections.abc import Iterable, Sequence
from typing import TextIO

Rows = Iterable[Sequence[object]]


def write_csv(columns: Sequence[str], rows: Rows, out: TextIO) -> None:
    writer = csv.writer(out, lineterminator="\n")
    writer.writerow(columns)
    writer.writerows(map(_cell, row) for row in rows)


def write_json(columns: Sequence[str], rows: Rows, out: TextIO) -> None:
    names = _distinct(columns)
    for row in rows:
        print(json.dumps(dict(zip(names, map(_plain, row), strict=True))), file=out)


def _distinct(columns: Sequence[str]) -> list[str]:
    """Gives each repeated name the first suffix that no other column has."""
    names: list[str] = []
    for column in columns:
        numbered = (f"{column}_{number}" for number in itertools.count(1))
        free = (name for name in numbered if name not in columns and name not in names)
        names.append(next(free) if column in names else column)
    return names


def _plain(value: object) -> object:
    """Replaces whatever JSON cannot hold by text, at any depth."""
    match value:
        case None | int() | str():
            return value
        case float():
            return value if math.isfinite(value) else json.dumps(value)
        case list() | tuple():
            return [_plain(item) for item in value]
        case dict():
            return {_plain(key): _plain(item) for key, item in value.items()}
    return _text(value)


def _text(value: object) -> str:
    return f"0x{value.hex()}" if isinstance(value, bytes) else str(value)


def _cell(value: object) -> str:
    if isinstance(value, list | tuple | dict):
        return json.dumps(_plain(value))
    return "" if value is None else _text(value)
