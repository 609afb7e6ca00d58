"""Ed25519 verification by ZIP-215, as nodes do it, from libsodium's curve operations.

libsodium's own verification is stricter: it rejects small-order and non-canonical points, and omits the cofactor.
"""

import hashlib

from nacl import bindings as sodium
from nacl.exceptions import BadSignatureError, CryptoError

_ORDER = 2**252 + 27742317777372353535851937790883648493
_COFACTOR = 8
_IDENTITY = (1).to_bytes(32, "little")
_BASE = b"\x58" + b"\x66" * 31


def verify(public_key: bytes, message: bytes, signature: bytes) -> bool:
    if len(public_key) != 32 or len(signature) != 64:
        return False
    commitment, response = signature[:32], int.from_bytes(signature[32:], "little")
    if response >= _ORDER:
        return False
    try:
        # Whatever the stricter and faster rule accepts is valid, and it accepts every honest signature.
        sodium.crypto_sign_open(signature + message, public_key)
    except BadSignatureError:
        return _satisfies_cofactored_equation(public_key, message, commitment, response)
    return True


def _satisfies_cofactored_equation(public_key: bytes, message: bytes, commitment: bytes, response: int) -> bool:
    """Whether [8][S]B = [8]R + [k][8]A, where A is the key, R the commitment and S the response."""
    try:
        key_point, commitment_point = _times_cofactor(public_key), _times_cofactor(commitment)
    except CryptoError:
        # One of them is not on the curve.
        return False
    challenge = int.from_bytes(hashlib.sha512(commitment + public_key + message).digest(), "little")
    expected = sodium.crypto_core_ed25519_add(commitment_point, _multiply(challenge, key_point))
    return _multiply(_COFACTOR * response, _BASE) == expected


def _times_cofactor(point: bytes) -> bytes:
    """Addition accepts every encoding of every point, and the result is a canonical point of the prime-order group."""
    for _ in range(3):
        point = sodium.crypto_core_ed25519_add(point, point)
    return point


def _multiply(scalar: int, point: bytes) -> bytes:
    """Multiplies in the prime-order group. libsodium refuses the identity, both as an argument and as the result."""
    scalar %= _ORDER
    if scalar == 0 or point == _IDENTITY:
        return _IDENTITY
    return sodium.crypto_scalarmult_ed25519_noclamp(scalar.to_bytes(32, "little"), point)
