"""Signatures get the same verdicts as in types/tests/laws/zip215.rs."""

import unittest
from itertools import product

from vectors import document, lines, secret
from witan import ProofError, SecretKey, Verifier, verify_signature
from witan.keys import has_small_order

PRIME = 2**255 - 19
ORDER = 2**252 + 27742317777372353535851937790883648493
ORDER_EIGHT = 0x05FC536D880238B13933C6D305ACDFD5F098EFF289F4C345B027B2C28F95E826
SMALL_ORDER = [
    (y | sign << 255).to_bytes(32, "little")
    for y in (0, 1, ORDER_EIGHT, PRIME - ORDER_EIGHT, PRIME - 1, PRIME, PRIME + 1)
    for sign in (0, 1)
]


def add_to_scalar(signature, amount):
    return signature[:32] + (int.from_bytes(signature[32:], "little") + amount).to_bytes(32, "little")


class KeysTest(unittest.TestCase):
    def test_all_196_small_order_cases_are_accepted(self):
        verdicts = [verify_signature(key, b"Zcash", r + bytes(32)) for key, r in product(SMALL_ORDER, repeat=2)]
        self.assertEqual(verdicts, [True] * 196)

    def test_verification_multiplies_by_the_cofactor(self):
        for line in lines("clients/python/tests/cofactor_signatures.txt"):
            key, signature = map(bytes.fromhex, line.split())
            self.assertTrue(verify_signature(key, b"torsion", signature))
            self.assertFalse(verify_signature(key, b"torsion", add_to_scalar(signature, 1)))
            self.assertFalse(has_small_order(key))

    def test_unreduced_scalars_invalid_points_and_other_messages_are_rejected(self):
        key, signature, no_point = secret(9).public_key, secret(9).sign(b"a"), (2).to_bytes(32, "little")
        self.assertTrue(verify_signature(key, b"a", signature))
        for wrong in (add_to_scalar(signature, ORDER), no_point + signature[32:], signature[1:], secret(9).sign(b"b")):
            self.assertFalse(verify_signature(key, b"a", wrong))
        self.assertFalse(verify_signature(no_point, b"a", signature))

    def test_a_small_order_key_cannot_be_a_validator(self):
        genesis = document("genesis")
        for key in SMALL_ORDER:
            genesis["validators"][0]["key"] = "0x" + key.hex()
            self.assertRaisesRegex(ProofError, "small-order", Verifier, genesis)

    def test_a_seed_is_never_shown(self):
        self.assertEqual(repr(secret(9)), f"<SecretKey of {secret(9).address}>")
        for mistyped in ("ab" * 32, "0x" + "ab" * 31, b"ab" * 32):
            with self.assertRaises(ValueError) as caught:
                SecretKey(mistyped)
            self.assertNotRegex(repr(caught.exception), "abab|xab")
