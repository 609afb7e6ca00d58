"""Lists, for each word, the keys whose text values contain it."""

from collections.abc import Iterator
from typing import Any

from witan_analytics.jobs import wordcount


def map(record: dict[str, Any]) -> Iterator[tuple[str, str]]:
    key = record["key_text"] or f"0x{record['key'].hex()}"
    for word in dict(wordcount.map(record)):
        yield word, key


def reduce(word: str, keys: list[str]) -> list[str]:
    return sorted(keys)
