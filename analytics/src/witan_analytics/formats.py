"""Writes the result of a query as CSV or as JSON lines."""

import csv
import io
import itertools
import json
import math
import re
from collections.abc import Iterable, Sequence
from typing import TextIO

from .terminal import escape

Rows = Iterable[Sequence[object]]

# How a formula can start, according to OWASP's "CSV Injection". Some spreadsheets trim spaces first.
FORMULA = re.compile(r"[\t\r\n]|\s*[=+\-@\uff1d\uff0b\uff0d\uff20]")
# Counters and balances are text in an export.
NUMBER = re.compile(r"[+-]?[0-9]+(\.[0-9]+)?([eE][+-]?[0-9]+)?")


def write_csv(columns: Sequence[str], rows: Rows, out: TextIO, *, raw: bool = False) -> None:
    """Unless `raw`, text is kept from becoming a spreadsheet's formula or a terminal's command."""
    line = io.StringIO()
    # Some versions of Python quote a line break only if the terminator has it.
    writer = csv.writer(line, lineterminator="\r\n")
    escapes = not raw and out.isatty()
    for row in itertools.chain([columns], rows):
        writer.writerow(map(_cell, row if raw else map(_without_formula, row)))
        text = line.getvalue().removesuffix("\r\n") + "\n"
        out.write(escape(text) if escapes else text)
        line.seek(0)
        line.truncate()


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


def _without_formula(value: object) -> object:
    is_formula = isinstance(value, str) and FORMULA.match(value) and not NUMBER.fullmatch(value)
    return f"'{value}" if is_formula else value


def _cell(value: object) -> str:
    if isinstance(value, list | tuple | dict):
        return json.dumps(_plain(value))
    return "" if value is None else _text(value)
