"""Expiring keys and bounded adds in an export."""

from pyarrow import parquet
from support import WithNetwork


class ExpiryAndBounds(WithNetwork):
    def test_they_are_exported_and_their_amounts_do_not_affect_the_audit(self):
        self.witan("chain", "upgrade")
        # The keys share a shard, so the later blocks come after the first key's expiry.
        for line, code in [
            ("put {t}gone a --ttl 1ms", 0),
            ("put {t}kept b --ttl 3600s", 0),
            ("renew {t}kept --ttl 7200s", 0),
            ("add {t}stock 3 --min -1 --max 5", 0),
            ("add {t}stock 4 --min -1 --max 5", 1),
            ("add {t}stock 1 --check {t}stock=atLeast:3 --check {t}stock=atMost:2", 1),
        ]:
            self.witan("tx", *line.split(), "--wait", "sealed", code=code)
        self.export("--blocks", "..")

        state, transactions = (parquet.read_table(self.folder / "ledger" / name) for name in ("state", "transactions"))
        self.assertCountEqual(
            [(row["key"], row["type"], row["value_text"]) for row in state.to_pylist() if row["type"] != "balance"],
            [(b"{t}kept", "bytes", "b"), (b"{t}stock", "counter", "3")],
        )
        steps = [
            (step["kind"], step["amount"], step["value_text"], row["status"], row["reason"])
            for row in transactions.to_pylist()
            for step in row["checks"] + row["ops"]
            if step["kind"] != "approve"
        ]
        expected = [
            ("put", "1", "a", "committed", None),
            ("put", "3600000", "b", "committed", None),
            ("renew", "7200000", None, "committed", None),
            ("add", "3", "-1..5", "committed", None),
            ("add", "4", "-1..5", "failed", "OUT_OF_BOUNDS"),
            ("atLeast", "3", None, "failed", "CHECK_FAILED"),
            ("atMost", "2", None, "failed", "CHECK_FAILED"),
            ("add", "1", None, "failed", "CHECK_FAILED"),
        ]
        self.assertEqual(steps, expected)
        self.assertTrue(self.witan("verify", "ledger")["verified"])
        self.assertEqual([(key, value["ok"]) for key, value in self.results("audit", "ledger")], [(["total"], True)])
