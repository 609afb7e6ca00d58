"""Keeps users' text from commanding a terminal."""

import re
import reprlib

MAX_ERROR_CHARACTERS = 4000
# Control characters but tab and line feed, Unicode's line breaks, and the marks that reorder text.
UNSAFE = re.compile(r"[\x00-\x08\x0b-\x1f\x7f-\x9f\u2028-\u202e\u2066-\u2069]")


def escape(text: str) -> str:
    return UNSAFE.sub(lambda match: ascii(match[0])[1:-1], text)


def clip(message: str) -> str:
    """Drops the middle of a long error, which may quote a value."""
    half = MAX_ERROR_CHARACTERS // 2
    return message if len(message) <= MAX_ERROR_CHARACTERS else f"{message[:half]}...{message[-half:]}"


def quote(value: object) -> str:
    """Like `repr` for a JSON value, but clips before it escapes, which would multiply the size of a long one."""
    short = reprlib.Repr()
    short.maxstring, short.maxlevel = 200, 1
    return short.repr(value)
