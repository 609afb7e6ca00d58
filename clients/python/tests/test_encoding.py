import unittest
from dataclasses import replace

import witan
from vectors import document, lines, secret, vector
from witan import MalformedError, Put, SignedTransaction, Transaction, Verifier
from witan.codec import Reader, codec_of, decode, encode, sha256
from witan.entry import VALUE
from witan.governance import ACTION, CHANGE
from witan.proofs import merkle, wire
from witan.proofs.genesis import GENESIS

KEY = secret(11)
SAMPLE = Transaction(
    vector("chain-id"),
    KEY.address,
    salt=7,
    expires_at_ms=1_700_000_060_000,
    checks=(
        witan.Absent("color"),
        witan.Exists("shape"),
        witan.ValueIs("shape", "round"),
        witan.VersionIs("shape", 1 << 96 | 9 << 32 | 2),
        witan.BalanceAtLeast(KEY.address, 500),
    ),
    ops=(
        Put("color", "blue"),
        witan.Append("log", "painted"),
        witan.Add("count", -3),
        witan.Transfer(secret(12).address, 250),
        witan.Get("count"),
        witan.Delete("color"),
    ),
)


class EncodingTest(unittest.TestCase):
    def test_a_transaction_matches_the_vectors(self):
        signed = SAMPLE.sign(KEY)
        self.assertEqual(KEY.address.encode(), vector("account"))
        self.assertEqual(SAMPLE.signing_bytes(), vector("transaction-signing-bytes"))
        self.assertEqual(bytes(signed), vector("signed-transaction"))
        self.assertEqual(signed.tx_id, "0x" + vector("transaction-id").hex())
        self.assertEqual(SignedTransaction.from_bytes(bytes(signed)).transaction, SAMPLE)

    def test_vectors_round_trip_and_no_other_length_decodes(self):
        kinds = {
            "approval": Transaction,
            "change": witan.Approve,
            "change-operators": witan.Approve,
            "sealed-header": wire.SealedHeader,
        }
        for name, kind in kinds.items():
            data = vector(name)
            self.assertEqual(encode(decode(kind, data)), data)
            for wrong in (data + b"\0", *(data[:length] for length in range(len(data)))):
                self.assertRaises(MalformedError, decode, kind, wrong)

    def test_hashes_match_the_vectors(self):
        self.assertEqual(GENESIS.write(GENESIS.read(Reader(vector("genesis")))), vector("genesis"))
        self.assertEqual(decode(wire.Header, vector("header")).block_id(), vector("block-id"))
        self.assertEqual(decode(wire.BlockOutcome, vector("outcome")).signing_bytes(), vector("outcome-signing-bytes"))
        path = decode(wire.ListPath, vector("list-proof"))
        self.assertEqual(merkle.list_root(path, sha256(b"c")), vector("list-root"))
        for change in ({"index": 5}, {"siblings": path.siblings[1:]}, {"siblings": path.siblings * 2}):
            self.assertIsNone(merkle.list_root(replace(path, **change), sha256(b"c")))

    def test_every_value_failure_and_action_of_the_ledger_round_trips(self):
        codecs, decoded = {"value": VALUE, "failure": wire.FAILURE, "action": ACTION}, {}
        for name, text in map(str.split, lines("ledger/vectors.txt")):
            kind, _, variant = name.partition("-")
            # One action's vector includes the tag of the enclosing change.
            if codec := CHANGE if name == "action-upgrade" else codecs.get(kind):
                decoded[name] = codec.read(Reader(bytes.fromhex(text)))
                self.assertEqual(codec.write(decoded[name]).hex(), text, name)
            if kind == "failure":
                self.assertEqual(decoded[name], variant.upper().replace("-", "_"))
        self.assertEqual(decoded["value-counter"], ("counter", -7))
        self.assertEqual(decoded["action-set-paxos"], ("setEngine", {"group": 4, "engine": "paxos"}))

    def test_the_variants_of_protocol_5_match_the_vectors(self):
        vectors = dict(map(str.split, lines("ledger/vectors.txt")))
        check, op = codec_of(witan.Check), codec_of(witan.Op)
        grant = {"prefix": b"app/", "account": witan.address_of(b"\1" * 32), "allowed": True}
        for name, codec, value in [
            ("check-at-least", check, witan.AtLeast("key", -7)),
            ("check-at-most", check, witan.AtMost("key", 7)),
            ("check-three-phase", check, witan.ThreePhase()),
            ("op-put-expiring", op, witan.PutExpiring("key", "a", ttl_ms=5000)),
            ("op-renew", op, witan.Renew("key", ttl_ms=5000)),
            ("op-add-bounded", op, witan.AddBounded("key", -1, min=0, max=9)),
            ("value-expiring", VALUE, ("expiring", {"bytes": b"a", "expires_at_ms": 8})),
            ("outcome-check-failed", wire.RESULT, ("checkFailed", {"check": 3, "aborted": True})),
            ("action-allow-writer", ACTION, ("allowWriter", grant)),
            ("action-set-open-budget", ACTION, ("setOpenBudget", {"bytesPerMinute": 1 << 20})),
            (
                "action-repair-channels",
                ACTION,
                ("repairChannels", {"group": 1, "other": 2, "outgoing": 3, "incoming": 4, "commits": (b"\x07" * 32,)}),
            ),
            ("action-open-prefix", ACTION, ("openPrefix", {"prefix": b"app/"})),
        ]:
            self.assertEqual(codec.write(value).hex(), vectors[name], name)
            self.assertEqual(codec.read(Reader(bytes.fromhex(vectors[name]))), value, name)

    def test_forced_writes_match_the_vectors(self):
        vectors, op = dict(map(str.split, lines("ledger/vectors.txt"))), codec_of(witan.Op)
        admin, contract = witan.address_of(b"\1" * 32), witan.address_of(b"\2" * 32)
        for name, value in [
            ("op-force-bytes", witan.Force("k", ("bytes", b"a"))),
            ("op-force-list", witan.Force("k", ("list", (b"a",)))),
            ("op-force-counter", witan.Force("k", ("counter", -7))),
            ("op-force-expiring", witan.Force("k", ("expiring", {"bytes": b"a", "ttl_ms": 9}))),
            ("op-force-contract", witan.ForceContract(contract, b"code", admin=admin)),
        ]:
            self.assertEqual(op.write(value).hex(), vectors[name], name)
            self.assertEqual(op.read(Reader(bytes.fromhex(vectors[name]))), value, name)

    def test_an_invalid_transaction_is_not_signed(self):
        upgrade = witan.Approve(2, ("action", ("upgrade", {"protocol": 2})))
        for ops, message in [
            ([], "at least one"),
            ([Put("k", "")] * 129, "limit of 128"),
            ([Put("", "")], "empty"),
            ([Put("\0k", "")], "zero byte"),
            ([Put("k" * 257, "")], "limit of 256"),
            ([Put("k", bytes(65537))], "limit of 65536"),
            ([Put("k", bytes(65536))] * 2, "limit of 131072"),
            ([Put(f"@{secret(12).address}/k", "")], "only its account"),
            ([Put(f"@{KEY.address}/balance", "")], "only transfers"),
            ([witan.PutExpiring("k", "", 0)], "ttl_ms must be"),
            ([witan.Renew("k", 3650 * 86_400_000 + 1)], "ttl_ms must be"),
            ([witan.Renew(f"@{secret(12).address}/k", 1)], "only its account"),
            ([witan.AddBounded("k", 1, min=1, max=0)], "min above its max"),
            ([witan.AddBounded("k", 1, max=2**127)], "max: out of range"),
            ([witan.Add("k", 1.5)], "delta: expected int"),
            ([witan.Transfer(KEY.address, -1)], "amount: out of range"),
            ([witan.Transfer(KEY.address[:-6] + "qqqqqq", 1)], "invalid account"),
            ([witan.Absent("k")], "expected one of Put"),
            ([{"op": "delete", "key": "k"}], "expected one of Put"),
            ([upgrade, upgrade], "only operation"),
            ([witan.Force("k", ("counter", 1)), Put("k", "")], "no other kind"),
            ([witan.Approve(2, ("action", ("upgrade", {"protocol": 2, "force": True})))], "unknown field 'force'"),
        ]:
            with self.subTest(message), self.assertRaisesRegex((TypeError, ValueError), message):
                replace(SAMPLE, checks=(), ops=ops).sign(KEY)
        self.assertRaisesRegex(ValueError, "does not belong", SAMPLE.sign, secret(12))

    def test_an_invalid_genesis_is_rejected(self):
        genesis = document("genesis")
        root, shard = genesis["groups"]
        for change, message in [
            ({"devnett": True}, "unknown field"),
            ({"parameters": {"blockTime": 1}}, "unknown field"),
            ({"groups": [root, {**shard, "member": [0]}]}, "unknown field"),
            ({"groups": [root, {**shard, "members": [9]}]}, "indices"),
            ({"groups": [shard, root]}, "numbered"),
            ({"validators": [1]}, "invalid genesis"),
        ]:
            self.assertRaisesRegex(MalformedError, message, Verifier, genesis | change)
