"""`sql` on the stored export."""

import contextlib
import io
import json
import re
import shutil

from support import REPOSITORY, WithFolder, doctor, unpack

from witan_analytics import AnalyticsError
from witan_analytics.cli import _parser


class Sql(WithFolder):
    def setUp(self):
        unpack("export-1", self.folder)
        self.export = self.folder / "export"

    def sql(self, query, style="json", out=None):
        arguments = _parser().parse_args(["sql", str(self.export), query, "--format", style])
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

    def test_a_replaced_file_is_refused(self):
        shutil.copy(*self.export.glob("state/*"))
        self.assertRaisesRegex(AnalyticsError, "does not match its hash", self.sql, "SELECT count(*) FROM state")

    def test_a_new_export_during_a_query_is_reported(self):
        out = io.StringIO()
        out.write = lambda _: doctor(self.export, "state", lambda rows: rows[1:])
        self.assertRaisesRegex(AnalyticsError, "exported again", self.sql, "SELECT count(*) FROM state", out=out)
