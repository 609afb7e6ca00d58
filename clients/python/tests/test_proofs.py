import unittest
from dataclasses import replace

from vectors import document, light, secret
from witan import Entry, MalformedError, ProofError, Verifier
from witan.codec import decode, encode, sha256
from witan.entry import StoredEntry
from witan.parsing import from_hex, to_hex
from witan.proofs import merkle, wire


def reason(verify, *arguments):
    try:
        verify(*arguments)
    except ProofError as error:
        return error.reason
    except MalformedError:
        return "MALFORMED"
    return None


def seven_validators(engine):
    keys = [to_hex(secret(index).public_key) for index in range(7)]
    validators = [{"name": "n", "key": key, "node": key} for key in keys]
    groups = [{"id": 0, "engine": "pbft"}, {"id": 1, "engine": engine}]
    return Verifier(document("genesis") | {"permissioned": True, "validators": validators, "groups": groups})


def sealed_by(verifier, count, root=bytes(32)):
    header = wire.Header(verifier.chain, 1, 1, 5, 0, root, 0, 9, root)
    outcome = wire.BlockOutcome(verifier.chain, 1, 1, 5, header.block_id(), root, root, root, None)
    signatures = tuple(secret(index).sign(outcome.signing_bytes()) for index in range(count))
    return wire.SealedHeader(header, wire.Seal(outcome, 2**count - 1, signatures))


class ProofsTest(unittest.TestCase):
    def check_cases(self, name, verify):
        vectors = light(name)
        self.assertGreater(len(vectors["cases"]), 20)
        for case in vectors["cases"]:
            with self.subTest(case["name"]):
                self.assertEqual(reason(verify, Verifier(vectors["genesis"]), case), case["refused"])

    def test_slot_vectors_get_the_verdicts_of_the_rust_verifier(self):
        self.check_cases("slots", lambda verifier, case: verifier.verify_slot(case["proof"], case["slot"]))

    def test_outcome_vectors_get_the_verdicts_of_the_rust_verifier(self):
        self.check_cases("outcomes", lambda verifier, case: verifier.verify_outcome(case["proof"], case["txId"]))

    def test_epoch_vectors_get_the_verdicts_of_the_rust_verifier(self):
        vectors = light("epochs")

        def verify(verifier, case):
            if case["start"] == "checkpoint":
                verifier = Verifier.from_checkpoint(vectors["checkpoint"])
            for proof in vectors["learned"] if case["start"] == "learned" else []:
                verifier.learn_epoch(proof)
            (verifier.verify_header if case["is"] == "header" else verifier.learn_epoch)(case["proof"])

        self.check_cases("epochs", verify)

    def test_a_checkpoint_rejects_the_same_retired_epochs_as_in_rust(self):
        vectors = light("retired")

        def verify(_, case):
            verifier = Verifier.from_checkpoint(vectors["checkpoint"] | case["fields"])
            self.assertEqual(verifier.lacks_retired_list, "retiredEpochs" not in case["fields"])
            for name in case["learn"]:
                verifier.learn_epoch(vectors[name])
            subject = [case["subject"]] if "subject" in case else []
            getattr(verifier, f"verify_{case['is']}")(case["proof"], *subject)

        self.check_cases("retired", verify)

    def test_a_malformed_list_of_retired_epochs_is_an_error(self):
        item = {"group": 1, "through": 1}
        for retired in ({}, [None], [{"group": 1}], [item | {"group": "1"}], [item | {"through": -1}], [item] * 257):
            checkpoint = document("checkpoint") | {"retiredEpochs": retired}
            self.assertEqual(reason(Verifier.from_checkpoint, checkpoint), "MALFORMED")

    def test_results_come_from_the_proof_and_not_from_its_document(self):
        verifier = Verifier(document("genesis"))
        for name, parse in {
            "bytes": str.encode,
            "list": lambda texts: tuple(map(str.encode, texts)),
            "counter": int,
            "absent": lambda _: None,
        }.items():
            shown = document(name)
            proved = verifier.verify_state(shown | {"value": "forged"}, shown["key"])
            self.assertEqual((proved.entry.value, proved.entry.version), (parse(shown["value"]), int(shown["version"])))
            self.assertEqual(proved.block.block_id, shown["blockId"])
        shown = document("outcome-aborted")
        proved = Verifier(document("genesis-of-groups")).verify_outcome(shown, shown["txId"])
        self.assertEqual((proved.status, proved.reason), ("aborted", "CHECK_FAILED"))

    def test_the_reads_of_a_proved_cross_shard_write_are_provisional(self):
        shown = document("outcome")
        proved = Verifier(document("genesis-of-groups")).verify_outcome(shown, shown["txId"])
        self.assertEqual([read.provisional for read in proved.reads], [True])

    def test_a_proof_of_something_else_is_rejected(self):
        verifier = Verifier(document("genesis-of-groups"))
        self.assertEqual(reason(verifier.verify_state, document("bytes"), "other"), "ANOTHER_SUBJECT")
        self.assertEqual(reason(verifier.verify_slot, document("slot"), 0), "ANOTHER_SUBJECT")
        self.assertEqual(reason(verifier.verify_outcome, document("outcome"), to_hex(bytes(32))), "ANOTHER_SUBJECT")
        self.assertEqual(reason(verifier.verify_slot, document("bytes"), 0), "FORMAT")
        self.assertEqual(reason(verifier.verify_state, document("list"), "list"), "WRONG_CHAIN")
        self.assertEqual(
            reason(Verifier.from_checkpoint, document("checkpoint") | {"hash": to_hex(bytes(32))}), "NOT_THE_CHECKPOINT"
        )

    def test_a_state_proof_with_any_byte_changed_is_rejected(self):
        verifier = Verifier(document("genesis"))
        for shown in map(document, ("bytes", "absent")):
            data = from_hex(shown["proof"]["bytes"])
            for index, byte in enumerate(data):
                forged = data[:index] + bytes([byte ^ 1 << index % 8]) + data[index + 1 :]
                self.assertIsNotNone(reason(verifier.verify_state, forged, shown["key"]), index)

    def test_a_keys_own_leaf_does_not_prove_its_absence(self):
        proof = decode(wire.StateProof, from_hex(document("bytes")["proof"]["bytes"]))
        digest = sha256(proof.key)
        path = replace(proof.path, other=wire.Leaf(digest[2:] + digest[:2], proof.entry.digest()))
        forged = encode(replace(proof, entry=None, path=path))
        self.assertEqual(reason(Verifier(document("genesis")).verify_state, forged, proof.key), "WRONG_PATH")

    def test_only_a_serving_slot_proves_a_key(self):
        verifier = seven_validators("pbft")
        for state, expected in (("serving", None), ("frozen", "SLOT_FROZEN")):
            path = wire.StatePath(wire.Marker(0, state), (bytes(32),) * 13, (), None)
            proof = wire.StateProof(sealed_by(verifier, 7, merkle.state_root(path, b"k", None)), b"k", None, path)
            self.assertEqual(reason(verifier.verify_state, encode(proof), "k"), expected)

    def test_a_proved_entry_is_absent_from_its_expiry_on(self):
        verifier, marker, siblings = seven_validators("pbft"), wire.Marker(0, "serving"), (bytes(32),) * 13
        path, slot = wire.StatePath(marker, siblings, (), None), merkle.slot_of("k")
        # The block's time is 9.
        for expiry, expected in ((10, Entry(b"k", "bytes", b"v", 7, 10)), (9, Entry(b"k", None, None, 0))):
            stored = StoredEntry(("expiring", {"bytes": b"v", "expires_at_ms": expiry}), 7)
            sealed = sealed_by(verifier, 7, merkle.state_root(path, b"k", stored))
            state = wire.StateProof(sealed, b"k", stored, path)
            self.assertEqual(verifier.verify_state(encode(state), "k").entry, expected)
            whole = wire.SlotProof(sealed, slot, (wire.SlotItem(b"k", stored),), marker, siblings)
            self.assertEqual(verifier.verify_slot(encode(whole), slot).entries, (expected,) if expected.value else ())

    def test_each_engine_needs_exactly_its_quorum(self):
        for engine, quorum, trust in [
            ("hotstuff", 5, "quorum"),
            ("pbft", 5, "quorum"),
            ("raft", 4, "members"),
            ("paxos", 4, "members"),
            ("primary-backup", 1, "members"),
        ]:
            verifier = seven_validators(engine)
            block = verifier.verify_header(encode(sealed_by(verifier, quorum)))
            self.assertEqual((block.engine, block.trust), (engine, trust))
            for count in (quorum - 1, 8):
                self.assertEqual(reason(verifier.verify_header, encode(sealed_by(verifier, count))), "SEAL")
