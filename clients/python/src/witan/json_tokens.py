"""Bounds the memory of a parsed response. A limit in bytes does not: a tiny object takes many times its text."""

import re
from itertools import accumulate

MAX_TOKENS = 1 << 24
# The tokens that a text may have beyond one for each of its characters.
_SPARE_TOKENS = 1 << 16
_WEIGHTS = {"{": 16, "[": 4, ",": 1, ":": 1}
_STRING_OR_MARK = re.compile(r'"(?:[^"\\]++|\\.)*+"?|([{\[,:])', re.DOTALL)


def has_too_many_tokens(text: str) -> bool:
    limit = min(MAX_TOKENS, len(text) + _SPARE_TOKENS)
    # Counting inside strings too is much faster, and usually enough.
    if sum(text.count(mark) * weight for mark, weight in _WEIGHTS.items()) <= limit:
        return False
    counts = accumulate(_WEIGHTS.get(match[1], 0) for match in _STRING_OR_MARK.finditer(text))
    return any(count > limit for count in counts)
