"""The order and the partition of keys, which must be the same in every process."""

import zlib
from typing import Any


def order(key: object) -> tuple[int, Any]:
    """A sort key under which keys of different types compare. It drops subclasses, so equal keys print alike."""
    match key:
        case None:
            return 0, 0
        case int():
            return 1, int(key)
        case str():
            return 2, str.__str__(key)
        case bytes():
            return 3, bytes(key)
        case tuple():
            return 4, tuple(order(part) for part in key)
    raise TypeError(f"a key is None, an int, a str, bytes or a tuple of those, not a {type(key).__name__}")


def partition(key: object, count: int) -> int:
    return zlib.crc32(ascii(order(key)).encode()) % count
