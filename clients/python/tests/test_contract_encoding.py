import unittest
from dataclasses import replace

import witan
from vectors import lines, secret, vector
from witan import Call, ContractKeys, Deploy, MalformedError, Put, SignedTransaction, Transaction, Upgrade
from witan.calls import CAUSES, StoredResult
from witan.codec import U8, Fields, List, Reader, Text, codec_of
from witan.proofs import wire

KEY = secret(11)
CONTRACT = witan.address_of(b"\1" * 32)
VECTORS = {name: bytes.fromhex(text) for name, text in map(str.split, lines("ledger/vectors.txt"))}
EMPTY = Transaction(vector("chain-id"), KEY.address, 7, 1_700_000_060_000, (), ())


def call(method="m", **options):
    return Call(CONTRACT, method, **{"fuel": 1, "withdraw": 0} | options)


class ContractEncodingTest(unittest.TestCase):
    def test_operations_results_and_failures_match_the_vectors(self):
        account, contract, op = CONTRACT, witan.address_of(b"\2" * 32), codec_of(witan.Op)
        descriptor = witan.ContractDescriptor(1, b"\3" * 32, 4, account)
        failure = {"op": 2, "cause": "REJECTED", "code": 7, "aborted": True}
        for name, codec, value in [
            ("op-deploy", op, Deploy(b"code", "in", salt=5, admin=account, fuel=50_000)),
            ("op-upgrade", op, Upgrade(contract, b"code", "in", admin=None, fuel=50_000)),
            ("op-call", op, Call(contract, "run", "in", fuel=50_000, deposit=3, withdraw=4)),
            ("contract-descriptor", codec_of(witan.ContractDescriptor), descriptor),
            ("call-result", codec_of(StoredResult), StoredResult(9, b"out", first_event=4, events=(b"e",))),
            ("failure-call-failed", wire.FAILURE, "CALL_FAILED"),
            ("outcome-call-failed", wire.RESULT, ("callFailed", failure)),
        ]:
            self.assertEqual(codec.write(value), VECTORS[name], name)
            self.assertEqual(codec.read(Reader(VECTORS[name])), value, name)
        self.assertEqual(witan.contract_address(account, 5), witan.address_of(VECTORS["contract-address"]))

    def test_the_causes_have_the_tags_of_the_vectors(self):
        causes = List(Fields(tag=U8, name=Text(64)), 256).read(Reader(VECTORS["call-causes"]))
        self.assertEqual([(cause["tag"], cause["name"]) for cause in causes], list(enumerate(CAUSES)))

    def test_a_transaction_at_the_limits_round_trips(self):
        ops = (
            Deploy(bytes(120 * 1024), "text", admin=KEY.address, fuel=4_999_993),
            Upgrade(CONTRACT, b"\0asm", admin=None, fuel=1),
            *[call("9" + "_" * 63, deposit=2**128 - 1, withdraw=2**128 - 1)] * 6,
            *[Put("k", "")] * 112,
        )
        transaction = replace(EMPTY, ops=ops)
        self.assertEqual(SignedTransaction.from_bytes(bytes(transaction.sign(KEY))).transaction, transaction)

    def test_an_invalid_contract_transaction_is_not_signed(self):
        for ops, message in [
            ([call()] * 9, "9 contract operations, above the limit of 8"),
            ([call(), *[Put("k", "")] * 127], "counts twice"),
            ([call(fuel=2_500_000), call(fuel=2_500_001)], "5000001 fuel"),
            ([call(fuel=None)], "set fuel and withdraw"),
            ([call(withdraw=None)], "set fuel and withdraw"),
            ([call(fuel="1")], "fuel: expected int"),
            ([call(deposit=-1)], "deposit: out of range"),
            ([call(input=bytes(65537))], "input: .* limit of 65536"),
            ([Deploy(bytes(122881), fuel=1)], "code: .* limit of 122880"),
            ([Deploy(b"", admin="me", fuel=1)], "admin: invalid account"),
            ([call(b"m")], "method: expected str"),
            *(([call(name)], "method") for name in ("", "_init", "a-b", "é", "m\n", "m" * 65)),
        ]:
            with self.subTest(message), self.assertRaisesRegex((TypeError, ValueError), message):
                replace(EMPTY, ops=ops).sign(KEY)

    def test_a_file_name_is_not_taken_for_code(self):
        self.assertRaisesRegex(TypeError, "bytes of a WebAssembly module", Deploy, "token.wasm")

    def test_a_method_that_is_not_text_does_not_decode(self):
        op = codec_of(witan.Op)
        self.assertRaises(MalformedError, op.read, Reader(op.write(call("mm")).replace(b"mm", b"\xff\xff")))

    def test_the_keys_of_a_contract_share_the_slot_of_its_balance(self):
        keys = ContractKeys(CONTRACT)
        self.assertEqual(keys.data(b"\xff"), f"@/data/{{{CONTRACT}}}/".encode() + b"\xff")
        slots = set(map(witan.slot_of, (keys.descriptor, *keys.code, keys.event_count, keys.data("{other}"))))
        self.assertEqual(slots, {witan.slot_of(f"@{CONTRACT}/balance")})
        self.assertRaisesRegex(ValueError, "invalid account", ContractKeys, "token")
