"""`witan verify` and the audit agree on missing blocks. The stored network retired shard 1, and added 2 and 3."""

import json
import shutil

from support import WithFolder, unpack

from witan_analytics import AnalyticsError, Export


def edit(export, change):
    manifest = json.loads((export / "manifest.json").read_text())
    (export / "manifest.json").write_text(json.dumps(manifest | change(manifest)))


def remove_blocks(export, group, firsts):
    for first in firsts:
        for path in export.glob(f"*/group-{group:03}-{first:012}-*"):
            path.unlink()
    edit(
        export,
        lambda manifest: {
            "blocks": [it for it in manifest["blocks"] if it["group"] != group or it["first"] not in firsts],
            "files": [it for it in manifest["files"] if (export / it["path"]).exists()],
        },
    )


class Coverage(WithFolder):
    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        unpack("protocol-3", cls.folder)
        unpack("export-1", cls.folder)
        # Each group gets files that start at 1, 4 and 7. The last run appends nothing.
        for out, heights in [("short", "..3"), *(("ledger", it) for it in ("..3", "..6", "..", ".."))]:
            cls.witan("export", "--home", "local/n0", "--out", out, "--blocks", heights)

    def verify(self, export, *flags, code=0):
        return self.witan("verify", export, "--genesis", "local/genesis.json", *flags, code=code)

    def assert_lacks(self, export, groups, gap):
        self.assertFalse(Export.open(export).has_all_blocks)
        report = self.verify(export)
        self.assertIn(gap, report["statement"])
        self.assertFalse(report["complete"])
        self.assertEqual([it["group"] for it in report["coverage"] if not it["complete"]], groups)
        self.assertIn(gap, self.verify(export, "--complete", code=1)["error"])
        self.assertEqual(Export.open(export).coverage.incomplete, tuple(groups))

    def test_a_whole_export_of_either_release_is_complete(self):
        for name, assumed in [("ledger", ()), ("export", (1,))]:
            report, export = self.verify(name, "--complete"), Export.open(self.folder / name)
            found = [(it["group"], it["retired"], it["first"], it["last"]) for it in report["coverage"]]
            self.assertEqual(found, [(0, False, 1, 29), (1, True, 1, 21), (2, False, 1, 13), (3, False, 1, 11)])
            self.assertTrue(report["complete"] and export.has_all_blocks)
            self.assertEqual(export.coverage.assumed, assumed)

    def test_a_missing_start_end_or_chain_is_named(self):
        for group, firsts, gap in [
            (3, [1, 4, 7], "group 3 has no blocks"),
            (2, [1], "group 2 has blocks 4..13 of 13"),
            (0, [7], "group 0 has blocks 1..6 of 29"),
            (1, [1, 4, 7], "retired shard 1 has no blocks"),
            (1, [1], "retired shard 1 has blocks 4..21 of 21"),
            (1, [7], "retired shard 1 has blocks 1..6, without a proven end"),
        ]:
            export = self.copy("ledger")
            remove_blocks(export, group, firsts)
            self.assert_lacks(export, [group], gap)
            shutil.rmtree(export)

    def test_an_export_of_some_blocks_or_none_is_incomplete(self):
        self.assert_lacks(self.folder / "short", [0, 1, 2, 3], "group 0 has blocks 1..3 of 29; retired shard 1")
        self.witan("export", "--home", "local/n0", "--out", "state")
        self.assert_lacks(self.folder / "state", [0, 1, 2, 3], "no group has blocks")

    def test_the_audit_does_not_judge_accounts_without_the_end_of_a_retired_shard(self):
        export = self.copy("ledger")
        remove_blocks(export, 1, [4, 7])
        self.assertRegex(self.analytics("run", "audit", export).stderr, r"not fully checked.*lack blocks: 1\)")

    def test_a_gap_is_refused(self):
        export = self.copy("ledger")
        remove_blocks(export, 2, [4])
        self.assertIn("does not follow", self.verify(export, code=1)["error"])
        self.assertFalse(Export.open(export).has_all_blocks)

    def test_a_false_end_of_a_retired_shard_is_refused(self):
        export = self.copy("ledger")
        for removed, end in [([], 99), ([7], 6)]:
            remove_blocks(export, 1, removed)
            (export / "retired.json").write_text(json.dumps({1: end}))
            self.assertIn("retired.json: it differs from the sealed data", self.verify(export, code=1)["error"])
        for text in ('{"1": 0}', "[6]", "[" * 10_000):
            (export / "retired.json").write_text(text)
            self.assertIn("does not map shards", self.verify(export, code=1)["error"])
            self.assertRaisesRegex(AnalyticsError, "does not map shards", Export.open, export)
        (export / "retired.json").write_text("[" * 100_000)
        self.assertIn("too many values", self.verify(export, code=1)["error"])
        self.assertRaises(AnalyticsError, Export.open, export)

    def test_an_export_that_an_older_release_has_extended_verifies(self):
        export = self.copy("ledger")
        for text, has_all_blocks in [("{}", True), ('{"1": null}', False)]:
            (export / "retired.json").write_text(text)
            self.verify(export, "--complete")
            self.assertEqual(Export.open(export).has_all_blocks, has_all_blocks)

    def test_a_manifest_cannot_omit_a_group(self):
        for group, field in [(3, "groups"), (1, "retired")]:
            export = self.copy("ledger")
            remove_blocks(export, group, [1, 4, 7])
            edit(export, lambda manifest, field=field: {field: manifest[field][:-1]})
            self.assertFalse(Export.open(export).has_all_blocks)
            self.assertIn("differ from the sealed data", self.verify(export, code=1)["error"])
            shutil.rmtree(export)

    def test_a_manifest_cannot_list_a_file_twice_or_rename_a_range(self):
        export = self.copy("ledger")
        edit(export, lambda manifest: {"blocks": [{**it, "last": 99} for it in manifest["blocks"]]})
        self.assertRaisesRegex(AnalyticsError, "each range of blocks", Export.open, export)
        edit(export, lambda manifest: {"files": manifest["files"] * 2})
        self.assertRaisesRegex(AnalyticsError, "a file twice", Export.open, export)

    def test_only_an_export_can_be_complete(self):
        self.assertIn("folder of an export", self.verify("local/proof.json", "--complete", code=2)["error"])
