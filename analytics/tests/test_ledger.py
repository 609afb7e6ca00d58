"""A small ledger with every type of value: its files, the jobs, SQL, and doctored copies."""

import json
import os
import pickle
import re
import shlex
import shutil

import duckdb
from pyarrow import parquet
from support import REPOSITORY, WithNetwork, doctor

from witan_analytics.job import Job

BYTES = {b"\xff\x00\xfe": b"\x00\xc3\x28", b"empty": b"", "größe".encode(): b"One two TWO", b"other": b"two, three"}
COUNTERS = {b"highest": 2**127 - 1, b"lowest": -(2**127)}
ITEMS = [b"", b"\xff", b"text"]


class Ledger(WithNetwork):
    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        for key, value in BYTES.items():
            cls.witan("tx", "put", "--hex", f"0x{key.hex()}", f"0x{value.hex()}")
        for key, count in COUNTERS.items():
            cls.witan("tx", "add", key.decode(), "--", str(count))
        for item in ITEMS:
            cls.witan("tx", "append", "--hex", f"0x{b'list'.hex()}", f"0x{item.hex()}")
        for number, account in enumerate(cls.network["accounts"]):
            cls.witan("tx", "transfer", "--to", account["address"], "--amount", str(number + 1), "--wait", "applied")
        cls.witan(
            "tx", "transfer", "--to", account["address"], "--amount", str(2**128 - 1), "--wait", "applied", code=1
        )
        cls.manifest = cls.export("--blocks", "..")

    def refusal(self, export):
        return self.witan("verify", export, code=1)["error"]

    def test_pyarrow_and_duckdb_read_every_value_exactly(self):
        by_arrow = parquet.read_table(self.folder / "ledger/state").to_pylist()
        query = duckdb.read_parquet(str(self.folder / "ledger/state/*.parquet"))
        by_duckdb = [dict(zip(query.columns, row, strict=True)) for row in query.fetchall()]
        for rows in (by_arrow, by_duckdb):
            state = {row["key"]: row for row in rows}
            self.assertEqual({key: row["value"] for key, row in state.items() if row["type"] == "bytes"}, BYTES)
            self.assertEqual({key: int(state[key]["value_text"]) for key in COUNTERS}, COUNTERS)
            self.assertEqual(state[b"list"]["items"], ITEMS)
            binary = state[b"\xff\x00\xfe"]
            self.assertEqual(
                (binary["key_text"], binary["value_text"], state[b"empty"]["value_text"]), (None, None, "")
            )
            self.assertEqual(state[b"other"]["version"], self.witan("state", "get", "other")["version"])

    def test_sql_finds_a_failed_transfer_with_its_amount(self):
        query = "SELECT reason, ops[1].amount AS amount FROM transactions WHERE status <> 'committed'"
        printed = self.analytics("sql", "ledger", query).stdout
        self.assertEqual(printed, f"reason,amount\nINSUFFICIENT_BALANCE,{2**128 - 1}\n")
        self.assertEqual(json.loads(self.analytics("sql", "ledger", query, "--json").stdout)["amount"], str(2**128 - 1))
        self.assertIn("nothing", self.analytics("sql", "ledger", "SELECT nothing FROM state", code=1).stderr)

    def test_the_queries_and_the_job_of_the_manual_run(self):
        page = (REPOSITORY / "docs/analytics.md").read_text()
        queries = re.findall(r"^witan-analytics (sql ledger (['\"]).*?\2)$", page, re.MULTILINE | re.DOTALL)
        self.assertGreaterEqual(len(queries), 3)
        for command, _ in queries:
            self.assertGreater(len(self.analytics(*shlex.split(command)).stdout.splitlines()), 1, command)
        (self.folder / "paid.py").write_text(re.search(r"```python\n(# paid.py.*?)```", page, re.DOTALL)[1])
        paid = {account["address"]: str(number + 1) for number, account in enumerate(self.network["accounts"])}
        self.assertEqual(self.results("paid.py", "ledger"), sorted(paid.items()))

    def test_the_text_jobs(self):
        self.assertEqual(self.results("wordcount", "ledger"), [("one", 1), ("three", 1), ("two", 3)])
        index = [("one", ["größe"]), ("three", ["other"]), ("two", ["größe", "other"])]
        self.assertEqual(self.results("inverted-index", "ledger"), index)

    def test_a_failing_job_names_its_record_and_leaves_the_output_alone(self):
        source = (
            "def map(record):\n    yield 1, 1 / (record['key'] != b'other')\ndef reduce(key, values):\n    return 0\n"
        )
        (self.folder / "failing.py").write_text(source)
        (self.folder / "out.jsonl").write_text("earlier")
        error = self.analytics("run", "failing.py", "ledger", "--out", "out.jsonl", "--work", ".", code=1).stderr
        self.assertRegex(
            error, r"^error: map failed on key 'other', row \d+ of state/.*ZeroDivisionError.*failing.py:2\)\n$"
        )
        self.assertEqual((self.folder / "out.jsonl").read_text(), "earlier")
        self.assertEqual([name for name in os.listdir(self.folder) if name.startswith(".")], [".witan"])

    def test_invalid_jobs_and_exports_get_one_line(self):
        (self.folder / "half.py").write_text("def map(record): pass\n")
        (self.folder / "broken.py").write_text("def map(:\n")
        for job, export, why in [
            ("half.py", "ledger", "does not define reduce"),
            ("broken.py", "ledger", "SyntaxError"),
            ("word-count", "ledger", "A job is wordcount"),
            ("wordcount", ".", "not a complete export"),
        ]:
            self.assertRegex(self.analytics("run", job, export, code=1).stderr, rf"^error: .*{why}.*\n$")

    def test_a_job_keeps_its_classes_after_another_job_was_loaded(self):
        source = "class Own: pass\ndef map(record): return Own()\ndef reduce(key, values): pass\n"
        first = Job("first.py", source).functions()
        Job("second.py", source).functions()
        self.assertIs(type(pickle.loads(pickle.dumps(first.map({})))), type(first.map({})))

    def test_a_manifest_that_hides_its_blocks_from_the_audit_is_refused(self):
        export = self.copy("ledger")
        (export / "manifest.json").write_text(json.dumps({**self.manifest, "blocks": []}))
        self.assertIn("each range of blocks", self.analytics("run", "audit", export, code=1).stderr)

    def test_the_export_verifies_and_passes_the_audit(self):
        self.assertTrue(self.witan("verify", "ledger")["verified"])
        total = {"ok": True, "balance": str(10**10), "expected": str(10**10)}
        self.assertEqual(self.results("audit", "ledger"), [(["total"], total)])

    def test_a_changed_balance_with_a_matching_hash_fails_audit_and_verify(self):
        def enrich(rows):
            return [{**row, "value_text": "7"} if row["type"] == "balance" else row for row in rows]

        export = self.copy("ledger")
        name = doctor(export, "state", enrich)
        failed = {key[0] for key, value in self.results("audit", export, code=1) if not value["ok"]}
        self.assertEqual(failed, {"total", "account"})
        self.assertIn(f"{name}: it differs from the sealed data", self.refusal(export))

    def test_a_repeated_transaction_fails_audit_and_verify(self):
        export = self.copy("ledger")
        name = doctor(export, "transactions", lambda rows: rows + rows[:1])
        violations = [value for key, value in self.results("audit", export, code=1) if key[0] == "id"]
        self.assertEqual(violations, [{"ok": False, "executions": 2}])
        self.assertIn(name, self.refusal(export))

    def test_an_extra_file_a_missing_one_and_a_changed_manifest_fail_verify(self):
        export = self.copy("ledger")
        first, extra = export / "state/group-001-000000.parquet", export / "state/group-001-000001.parquet"
        shutil.copy(first, extra)
        self.assertIn("does not list this file", self.refusal(export))
        extra.unlink()
        changed = json.loads(json.dumps(self.manifest))
        changed["groups"][1]["height"] += 1
        (export / "manifest.json").write_text(json.dumps(changed))
        self.assertIn("heights, seals", self.refusal(export))
        first.unlink()
        changed = {
            **self.manifest,
            "files": [it for it in self.manifest["files"] if not it["path"].endswith(first.name)],
        }
        (export / "manifest.json").write_text(json.dumps(changed))
        self.assertIn(first.name, self.refusal(export))
