"""Ed25519 keys and signatures."""

import os
import secrets
import struct
from collections.abc import Awaitable
from typing import Literal, Protocol, Self

from nacl.signing import SigningKey

from . import key_files, zip215
from .address import address_of
from .codec import Fixed, Tag
from .parsing import from_hex

_ROLE = Tag("transaction", "seal")


class Signer(Protocol):
    """An Ed25519 key that a client can use as `key`, such as one in a KMS. `SecretKey` is one."""

    @property
    def public_key(self) -> bytes:
        """The 32 bytes of the public key."""

    def sign(self, message: bytes, /) -> bytes | Awaitable[bytes]:
        """Returns the 64-byte signature, within the client's `timeout`. Several calls may be in progress at once.

        A coroutine function runs on the client's event loop, and any other function in a thread of its own.
        """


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

    @classmethod
    def from_file(cls, path: str | os.PathLike[str], password: str | bytes | None = None) -> Self:
        """Reads a file in any format of `parse`. Raises `OSError`, or like `parse`."""
        return cls.parse(key_files.read_file(path), password)

    @classmethod
    def parse(cls, content: str | bytes, password: str | bytes | None = None) -> Self:
        """Parses a Witan key file, an unencrypted PKCS #8 key in PEM format, or 64 hex digits, of at most 16 KiB.

        An encrypted key file needs `password`. Raises `ValueError`, or `ImportError` if an encrypted file or PEM needs
        the package's extra `keys`.
        """
        return cls(key_files.seed_in(content, password))

    def sign(self, message: bytes) -> bytes:
        """Returns the 64-byte signature of a message."""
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
