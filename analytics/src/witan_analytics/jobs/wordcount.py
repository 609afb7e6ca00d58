"""Counts the words in all text values. A word is a run of letters, digits and underscores, in lower case."""

import re
from collections.abc import Iterator
from typing import Any

WORD = re.compile(r"\w+")


def map(record: dict[str, Any]) -> Iterator[tuple[str, int]]:
    if record["type"] == "bytes" and record["value_text"]:
        for word in WORD.findall(record["value_text"].lower()):
            yield word, 1


def reduce(word: str, counts: list[int]) -> int:
    return sum(counts)


combine = reduce
