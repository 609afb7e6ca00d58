"""The package keeps the exports, the command line and the built-in jobs of every release in compat/surface."""

import argparse
import sys
import unittest
from importlib.metadata import distribution
from pathlib import Path

import witan_analytics
from witan_analytics.cli import _parser
from witan_analytics.job import BUILT_IN

sys.path.append(str(Path(__file__).resolve().parents[2] / "compat"))
from python_surface.command_line import of_parser
from python_surface.exports import of_package
from python_surface.facts import breaks, check_or_record, collect


def surface_of(command="sql", flag="--format", **options):
    parser = argparse.ArgumentParser()
    parser.add_subparsers().add_parser(command).add_argument(flag, **{"choices": ["csv", "json"]} | options)
    return collect(of_parser("w", parser))


class ReleasedSurface(unittest.TestCase):
    def test_the_package_keeps_every_released_export_command_and_job(self):
        facts = [*of_package(witan_analytics, returned={"Export"}), *of_parser("witan-analytics", _parser())]
        facts += [(entry.name, f"in {entry.group}") for entry in distribution("witan-analytics").entry_points]
        facts += [(f"job {name}", "built in") for name in BUILT_IN]
        check_or_record("analytics.json", facts)

    def test_a_command_line_may_only_grow(self):
        for change, expected in [
            ({"choices": ["csv", "json", "table"], "help": "reworded", "dest": "style"}, []),
            ({"flag": "--style"}, ["w sql --format: removed"]),
            ({"choices": ["csv"]}, ["w sql --format: lost `accepts json`"]),
            ({"default": "csv"}, ["w sql --format: lost `default None`"]),
            ({"required": True}, ["w sql: now requires --format"]),
        ]:
            self.assertEqual(list(breaks(surface_of(), surface_of(**change))), expected)
        self.assertIn("w sql: removed", list(breaks(surface_of(), surface_of(command="query"))))
