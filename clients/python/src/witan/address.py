"""Account addresses: a public key in bech32m (BIP 350) with the prefix `witan`."""

import base64
import re
from typing import Annotated, Any

from .codec import Codec, Fixed, Reader
from .errors import MalformedError

_ALPHABET = "qpzry9x8gf2tvdw0s3jn54khce6mua7l"
_BASE32 = "ABCDEFGHIJKLMNOPQRSTUVWXYZ234567"
_GENERATOR = (0x3B6A57B2, 0x26508E6D, 0x1EA119FA, 0x3D4233DD, 0x2A1462B3)
_BECH32M = 0x2BC830A3
_EXPANDED_PREFIX = [*(byte >> 5 for byte in b"witan"), 0, *(byte & 31 for byte in b"witan")]


def _checksum(words: list[int]) -> list[int]:
    state = 1
    for word in _EXPANDED_PREFIX + words + [0] * 6:
        top, state = state >> 25, (state & 0x1FFFFFF) << 5 ^ word
        for bit, term in enumerate(_GENERATOR):
            if top >> bit & 1:
                state ^= term
    return [(state ^ _BECH32M) >> shift & 31 for shift in range(25, -1, -5)]


def address_of(public_key: bytes) -> str:
    """Returns the address of a 32-byte public key."""
    words = [_BASE32.index(letter) for letter in base64.b32encode(Fixed(32).write(public_key)).decode().rstrip("=")]
    return "witan1" + "".join(_ALPHABET[word] for word in words + _checksum(words))


def public_key_of(address: str) -> bytes:
    """Returns the public key of an address, or raises `ValueError`."""
    if re.fullmatch(f"witan1[{_ALPHABET}]{{58}}", address):
        key = base64.b32decode(address[6:-6].translate(str.maketrans(_ALPHABET, _BASE32)) + "====")
        # Encoding it again checks both the checksum and the padding bits.
        if address_of(key) == address:
            return key
    raise MalformedError("invalid account address: expected witan1 followed by 32 bytes in bech32m")


class _AccountCodec(Codec):
    def write(self, value: Any) -> bytes:
        return public_key_of(value)

    def read(self, reader: Reader) -> str:
        return address_of(reader.take(32))


Account = Annotated[str, _AccountCodec()]
