"""`sql` on the stored export."""

import contextlib
import csv
import io
import json
import re
import shutil
from unittest import mock

from support import REPOSITORY, WithFolder, doctor, unpack

from witan_analytics import AnalyticsError
from witan_analytics.cli import _parser, main


class Sql(WithFolder):
    def setUp(self):
        unpack("export-1", self.folder)
        self.export = self.folder / "export"

    def sql(self, query, style="json", out=None, flags=()):
        arguments = _parser().parse_args(["sql", str(self.export), query, "--format", style, *flags])
        with contextlib.redirect_stdout(out or io.StringIO()) as printed:
            arguments.command(arguments)
        return printed.getvalue()

    def row(self, query):
        return json.loads(self.sql(query), parse_constant=self.fail)

    def test_columns_of_equal_name_are_all_kept(self):
        query = "SELECT 1 AS a, 2 AS a, 3 AS a_1, 4 AS a"
        self.assertEqual(self.row(query), {"a": 1, "a_2": 2, "a_1": 3, "a_3": 4})
        self.assertEqual(self.sql(query, "csv"), "a,a,a_1,a\n1,2,3,4\n")

    def test_non_finite_numbers_are_strings_at_any_depth(self):
        row = self.row("SELECT 0/0 a, [{'x': [1/0, 1/2, NULL]}] b, (true, array_value(-1/0)) c, MAP {0/0: 1/0} d")
        expected = ["NaN", [{"x": ["Infinity", 0.5, None]}], [True, ["-Infinity"]], {"NaN": "Infinity"}]
        self.assertEqual(list(row.values()), expected)
        self.assertEqual(self.sql("SELECT array_value(0/0) a", "csv"), 'a\n"[""NaN""]"\n')

    def test_a_map_may_have_bytes_or_dates_as_keys(self):
        row = self.row("SELECT histogram(value) a, MAP {DATE '2020-01-02': 1} b FROM state")
        self.assertEqual(row, {"a": {f"0x{b'kept'.hex()}": 3}, "b": {"2020-01-02": 1}})

    def test_the_cast_of_the_manual_sums_exactly(self):
        (cast,) = set(re.findall(r"value_text::(\w+)", (REPOSITORY / "docs/analytics.md").read_text()))
        for numbers in ([10**18, 1], [2**128 - 1] * 3, [-(2**127), -(2**127), 7]):
            row = self.row(f"SELECT sum(n::{cast}) AS total FROM unnest({list(map(str, numbers))}) t(n)")
            self.assertEqual(int(row["total"]), sum(numbers))

    def csv_cells(self, texts, *flags):
        values = ", ".join(f"decode(unhex('{text.encode().hex()}'))" for text in texts)
        printed = self.sql(f'SELECT unnest([{values}]) AS "=a"', "csv", flags=flags)
        return [cell for (cell,) in csv.reader(io.StringIO(printed, newline=""))]

    def test_text_in_csv_is_one_cell_and_no_formula(self):
        formulas = ["=6*7", "+A1", "-1+A1", "@SUM(1)", " =1", "\t1", "\r=1", "-1\n", "\uff1d1"]
        others = ["a\rb", "a\r\nb", 'a"\n', "", "a=1", "-7", "-1.5e-3", str(-(2**127))]
        self.assertEqual(self.csv_cells(formulas + others), [f"'{it}" for it in ["=a", *formulas]] + others)
        self.assertEqual(self.csv_cells(formulas + others, "--raw"), ["=a", *formulas, *others])
        self.assertEqual(self.sql("SELECT -1 a, -0.5 b, -1/0 c", "csv"), "a,b,c\n-1,-0.5,-inf\n")

    def test_text_cannot_command_a_terminal(self):
        text = "'a' || chr(10) || 'FORGED' || chr(27) || chr(155) || chr(8238)"
        table, terminal, errors = self.sql(f"SELECT {text} a", "table"), io.StringIO(), io.StringIO()
        terminal.isatty = lambda: True
        self.sql(f"SELECT {text} a", "csv", out=terminal)
        words = ["witan-analytics", "sql", str(self.export), f"SELECT error({text} || repeat('x', 100000))"]
        with mock.patch("sys.argv", words), mock.patch("signal.signal"), contextlib.redirect_stderr(errors):
            self.assertEqual(main(), 1)
        for printed in (table, terminal.getvalue(), errors.getvalue()):
            self.assertRegex(printed, r"FORGED\\(e|x1b)\\x9b\\u202e")
        self.assertNotIn("\nFORGED", table + errors.getvalue())
        self.assertLess(len(errors.getvalue()), 5000)

    def test_a_manifest_of_tiny_objects_is_not_parsed(self):
        (self.export / "manifest.json").write_text(json.dumps({"files": [{}] * 20_000}))
        self.assertRaisesRegex(AnalyticsError, "too many JSON values", self.sql, "SELECT 1")

    def test_an_error_quotes_only_the_start_of_a_manifests_value(self):
        long = b"\x7f" * 100_000
        for value in (b'"%s"' % long, b'["%s"]' % long, b'"%s\xff"' % long):
            (self.export / "manifest.json").write_bytes(b'{"format":%s}' % value)
            with self.assertRaises(AnalyticsError) as caught:
                self.sql("SELECT 1")
            self.assertLess(len(str(caught.exception)), 1000)

    def test_a_replaced_file_is_refused(self):
        shutil.copy(*self.export.glob("state/*"))
        self.assertRaisesRegex(AnalyticsError, "does not match its hash", self.sql, "SELECT count(*) FROM state")

    def test_a_new_export_during_a_query_is_reported(self):
        out = io.StringIO()
        out.write = lambda _: doctor(self.export, "state", lambda rows: rows[1:])
        self.assertRaisesRegex(AnalyticsError, "exported again", self.sql, "SELECT count(*) FROM state", out=out)
