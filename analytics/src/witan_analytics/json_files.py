"""Reads the JSON files of an export within the limits of `witan verify`."""

import json
import re
from typing import Any, BinaryIO

MAX_BYTES = 256 * 1024 * 1024
MAX_TOKENS = 45_000_000
# The tokens that a file may have beyond one for each of its bytes.
SPARE_TOKENS = 1 << 16
# Containers count for more, because they take more memory.
TOKENS = {b"{": 16, b"[": 4, b",": 1, b":": 1}


def read_json(file: BinaryIO, max_bytes: int = MAX_BYTES) -> Any:
    """Raises ValueError for a file that is invalid or too large."""
    contents = file.read(max_bytes + 1)
    if len(contents) > max_bytes:
        raise ValueError(f"it is larger than {max_bytes} bytes")
    left = min(MAX_TOKENS, len(contents) + SPARE_TOKENS)
    for token in re.finditer(rb'"(?:[^"\\]++|\\.)*+"?|[{\[,:]', contents, re.DOTALL):
        left -= TOKENS.get(token[0], 0)
        if left < 0:
            raise ValueError("it has too many JSON values")
    return json.loads(contents.decode("utf-8-sig"))
