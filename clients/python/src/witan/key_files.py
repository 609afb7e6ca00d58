"""Reads a seed from a Witan key file (node/src/keys.rs), from PKCS #8 in PEM (RFC 8410), or from hex.

No error quotes the input, or is chained to an error that holds it.
"""

import codecs
import json
import os
import re
from collections.abc import Iterator
from contextlib import contextmanager, suppress

from nacl.bindings import crypto_aead_xchacha20poly1305_ietf_decrypt
from nacl.exceptions import CryptoError
from nacl.signing import SigningKey

from .errors import MalformedError
from .parsing import optional, required, to_bytes

MAX_BYTES = 16 * 1024
# The limits of the node.
_MAX_COST = {"memory_kib": 1024 * 1024, "passes": 16, "lanes": 16}
_HEX_SEED = re.compile("(?:0[xX])?([0-9a-fA-F]{64})")


def read_file(path: str | os.PathLike[str]) -> bytes:
    name = os.fspath(path)
    try:
        with open(name, "rb") as file:
            return file.read(MAX_BYTES + 1)
    except OSError:
        # The error names the path, which may be a key that was passed by mistake.
        if not (_HEX_SEED.search(str(name)) or "-----BEGIN" in str(name)):
            raise
    raise ValueError("cannot read the key file. If the argument is the key itself, pass it to SecretKey.parse")


def seed_in(content: str | bytes, password: str | bytes | None) -> bytes:
    text = _decode(content)
    if text.startswith("{"):
        return _from_key_file(text, password)
    if "-----BEGIN" in text:
        return _from_pem(text)
    if match := _HEX_SEED.fullmatch(text):
        return bytes.fromhex(match[1])
    raise MalformedError("expected a Witan key file, an Ed25519 private key in PEM format, or 64 hex digits")


def _decode(content: str | bytes) -> str:
    if not isinstance(content, str | bytes):
        raise TypeError(f"expected a key as str or bytes, got {type(content).__name__}")
    if len(content) > MAX_BYTES:
        raise MalformedError(f"a key has at most {MAX_BYTES} bytes")
    if isinstance(content, bytes):
        # PowerShell redirects output as UTF-16.
        is_utf16 = content.startswith((codecs.BOM_UTF16_LE, codecs.BOM_UTF16_BE))
        content = content.decode("utf-16" if is_utf16 else "utf-8", errors="replace")
    # Copying from a terminal or a page pads the lines.
    return "\n".join(filter(None, map(str.strip, content.replace("\ufeff", "").splitlines())))


@contextmanager
def _needs_extra(purpose: str) -> Iterator[None]:
    try:
        yield
    except ImportError as error:
        raise ImportError(f"{purpose} needs `cryptography` 44 or newer: install witan-client's extra `keys`") from error


def _from_pem(text: str) -> bytes:
    with _needs_extra("a PEM key"):
        from cryptography.exceptions import UnsupportedAlgorithm
        from cryptography.hazmat.primitives.asymmetric.ed25519 import Ed25519PrivateKey
        from cryptography.hazmat.primitives.serialization import load_pem_private_key

    if "ENCRYPTED" in text:
        raise MalformedError("the PEM key is encrypted: decrypt it with `openssl pkey`")
    with suppress(ValueError, UnsupportedAlgorithm):
        if isinstance(key := load_pem_private_key(text.encode(), None), Ed25519PrivateKey):
            return key.private_bytes_raw()
    raise MalformedError("the PEM text is not an Ed25519 private key in PKCS #8 format")


def _from_key_file(text: str, password: str | bytes | None) -> bytes:
    file = None
    with suppress(ValueError, RecursionError):
        file = json.loads(text)
    if file is None:
        raise MalformedError("the key file is not valid JSON")
    if optional(file, "scheme", str) != "ed25519":
        raise MalformedError("a key file's scheme must be ed25519")
    public, encrypted = _bytes(file, "public", 32), optional(file, "encrypted", dict)
    if (encrypted is None) == (file.get("seed") is None):
        raise MalformedError("a key file must contain exactly one of `seed` and `encrypted`")
    seed = _bytes(file, "seed", 32) if encrypted is None else _decrypt(encrypted, file["public"], password)
    if bytes(SigningKey(seed).verify_key) != public:
        raise MalformedError("the key file's seed does not belong to its public key")
    return seed


def _decrypt(file: object, public: str, password: str | bytes | None) -> bytes:
    if (required(file, "kdf", str), required(file, "cipher", str)) != ("argon2id", "xchacha20poly1305"):
        raise MalformedError("a key file's kdf must be argon2id, and its cipher xchacha20poly1305")
    salt, nonce, ciphertext = _bytes(file, "salt", 16), _bytes(file, "nonce", 24), _bytes(file, "ciphertext", 48)
    cost = {name: required(required(file, "params", dict), name, int) for name in _MAX_COST}
    if not all(1 <= cost[name] <= most for name, most in _MAX_COST.items()) or cost["memory_kib"] < 8 * cost["lanes"]:
        raise MalformedError(f"the key file's kdf parameters are invalid, or exceed the limit of {_MAX_COST}")
    if password is None:
        raise ValueError("the key file is encrypted: pass its password")
    # libsodium's Argon2id has only one lane.
    with _needs_extra("an encrypted key file"):
        from cryptography.hazmat.primitives.kdf.argon2 import Argon2id

    kdf = Argon2id(salt=salt, length=32, iterations=cost["passes"], lanes=cost["lanes"], memory_cost=cost["memory_kib"])
    with suppress(CryptoError, UnicodeError):
        key = kdf.derive(to_bytes(password))
        return crypto_aead_xchacha20poly1305_ietf_decrypt(ciphertext, public.encode(), nonce, key)
    raise ValueError("the password is wrong, or the key file was modified")


def _bytes(parent: object, name: str, length: int) -> bytes:
    if not re.fullmatch(f"0x[0-9a-fA-F]{{{2 * length}}}", text := required(parent, name, str)):
        raise MalformedError(f"the key file's {name} is not 0x and {2 * length} hex digits")
    return bytes.fromhex(text[2:])
