"""Ed25519 keys and signatures."""

import secrets
import struct
from typing import Literal, Self

from nacl.signing import SigningKey

from . import zip215
from .address import address_of
from .codec import Fixed, Tag
from .parsing import from_hex

_ROLE = Tag("transaction", "seal")


class SecretKey:
    """A signing key, from a 32-byte seed or its 0x hex. Its account is `address`."""

    __slots__ = ("_key", "address", "public_key")

    def __init__(self, seed: bytes | str) -> None:
        self._key = SigningKey(Fixed(32).write(from_hex(seed) if isinstance(seed, str) else seed))
        self.public_key = bytes(self._key.verify_key)
        self.address = address_of(self.public_key)

    @classmethod
    def random(cls) -> Self:
        """Creates a temporary key. For a lasting one, store `secrets.token_bytes(32)` as its seed."""
        return cls(secrets.token_bytes(32))

    def sign(self, message: bytes) -> bytes:
        return self._key.sign(message).signature

    def __repr__(self) -> str:
        return f"<SecretKey of {self.address}>"


def verify_signature(public_key: bytes, message: bytes, signature: bytes) -> bool:
    """Returns whether a signature is valid under ZIP-215."""
    return zip215.verify(public_key, message, signature)


def has_small_order(public_key: bytes) -> bool:
    """Whether anyone can sign for a key. ZIP-215 accepts the all-zero signature under exactly these keys."""
    return verify_signature(public_key, b"", bytes(64))


def domain(chain: bytes, group: int, epoch: int, role: Literal["transaction", "seal"]) -> bytes:
    """The prefix of all signed bytes, which makes a signature invalid in any other context."""
    return b"witan\0v1" + chain + struct.pack("<IQ", group, epoch) + _ROLE.write(role)
