"""The `witan-analytics` command."""

import argparse
import json
import os
import signal
import sys
from collections.abc import Iterable, Iterator
from importlib.metadata import version
from pathlib import Path

from .errors import AnalyticsError
from .export import Export
from .formats import write_csv, write_json
from .job import BUILT_IN, Job
from .mapreduce import run
from .terminal import clip, escape

RUN_EXAMPLE = "Example:\n  witan-analytics run wordcount ledger --out words.jsonl"
SQL_EXAMPLE = "Example:\n  witan-analytics sql ledger 'SELECT type, count(*) FROM state GROUP BY type'"


def _parser() -> argparse.ArgumentParser:
    parser = argparse.ArgumentParser(prog="witan-analytics", description="Analyze a folder that `witan export` wrote.")
    parser.add_argument("--version", action="version", version=f"%(prog)s {version('witan-analytics')}")
    commands = parser.add_subparsers(required=True, metavar="COMMAND")

    def command(name: str, about: str, example: str) -> argparse.ArgumentParser:
        verbatim = argparse.RawDescriptionHelpFormatter
        added = commands.add_parser(name, help=about, description=about, epilog=example, formatter_class=verbatim)
        added.add_argument("--json", action="store_true", help="print results and errors as JSON, one object a line")
        return added

    job = command("run", "run a MapReduce job, and print one JSON line for each key", RUN_EXAMPLE)
    job.add_argument("job", metavar="JOB", help=f"{', '.join(BUILT_IN)}, or a Python file with map and reduce")
    job.add_argument("folder", metavar="DIR", help="the export")
    job.add_argument("--out", metavar="FILE", type=Path, help="write to this file, which appears once it is complete")
    job.add_argument("--scheduler", metavar="ADDRESS", help="a Dask scheduler [default: start a local cluster]")
    job.add_argument(
        "--work",
        metavar="DIR",
        help="folder for intermediate files, shared with the workers [default: TMPDIR, or . with --scheduler]",
    )
    job.set_defaults(command=_run)

    sql = command("sql", "query the tables state, blocks and transactions with DuckDB", SQL_EXAMPLE)
    sql.add_argument("folder", metavar="DIR", help="the export")
    sql.add_argument("query", metavar="QUERY")
    sql.add_argument("--format", choices=["table", "csv", "json"], help="[default: table on a terminal, otherwise csv]")
    sql.add_argument("--raw", action="store_true", help="in CSV, keep text that a spreadsheet would take for a formula")
    sql.set_defaults(command=_sql)
    return parser


def _run(arguments: argparse.Namespace) -> int:
    export, job = Export.open(arguments.folder), Job.load(arguments.job)
    lines = run(job, export, scheduler=arguments.scheduler, work=arguments.work, progress=_show_progress)
    if arguments.job != "audit":
        _write(lines, arguments.out)
        return 0
    audit = _Audit(export)
    _write(audit.results(lines), arguments.out)
    print(audit.summary(), file=sys.stderr)
    return 1 if audit.violations else 0


def _show_progress(done: int, total: int) -> None:
    if sys.stderr.isatty():
        print(f"\r{done} of {total} tasks", end="\n" if done == total else "", file=sys.stderr, flush=True)


class _Audit:
    """Counts the violations in the audit's output. Accounts can be checked only against a complete history."""

    def __init__(self, export: Export) -> None:
        self.coverage = export.coverage
        self.violations = 0

    def results(self, lines: Iterable[str]) -> Iterator[str]:
        for line in lines:
            result = json.loads(line)
            if not self.coverage.incomplete or result["key"][0] != "account":
                self.violations += not result["value"]["ok"]
                yield line

    def summary(self) -> str:
        verdict = f"audit failed; violations: {self.violations}." if self.violations else "audit passed."
        if groups := ", ".join(map(str, self.coverage.incomplete)):
            return (
                f"{verdict} Accounts and repeated IDs were not fully checked: that needs an export with --blocks .. "
                f"(groups that lack blocks: {groups})"
            )
        if shards := ", ".join(map(str, self.coverage.assumed)):
            return (
                f"{verdict} This assumes that the blocks of retired shards ({shards}) reach their end, "
                "which `witan verify --complete` checks."
            )
        return verdict


def _write(lines: Iterable[str], out: Path | None) -> None:
    if out is None:
        sys.stdout.writelines(f"{line}\n" for line in lines)
        return
    if out.exists() and not out.is_file():
        raise AnalyticsError(f"--out {out} is not a regular file")
    partial = out.with_name(f".{out.name}.{os.getpid()}.partial")
    try:
        with partial.open("w", encoding="utf-8") as file:
            file.writelines(f"{line}\n" for line in lines)
            file.flush()
            os.fsync(file.fileno())
        partial.replace(out)
    finally:
        partial.unlink(missing_ok=True)


def _sql(arguments: argparse.Namespace) -> int:
    # Imported here, because Dask's workers import this module too.
    import duckdb

    from .sql import connect

    style = "json" if arguments.json else arguments.format or ("table" if sys.stdout.isatty() else "csv")
    export = Export.open(arguments.folder)
    try:
        with connect(export) as connection:
            if (result := connection.sql(arguments.query)) is not None:
                if style == "table":
                    print(escape(str(result)))
                elif style == "csv":
                    write_csv(result.columns, result.iter_rows(), sys.stdout, raw=arguments.raw)
                else:
                    write_json(result.columns, result.iter_rows(), sys.stdout)
    except duckdb.Error as error:
        raise AnalyticsError(str(error)) from None
    # DuckDB opens the files after their hashes were checked.
    if Export.open(arguments.folder) != export:
        raise AnalyticsError(f"{arguments.folder} was exported again during the query: discard the result")
    return 0


def main() -> int:
    arguments = _parser().parse_args()
    # An exception deletes the intermediate files.
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(128 + signal.SIGTERM))
    try:
        code: int = arguments.command(arguments)
        sys.stdout.flush()
        return code
    except BrokenPipeError:
        os.dup2(os.open(os.devnull, os.O_WRONLY), sys.stdout.fileno())
        return 128 + signal.SIGPIPE
    except KeyboardInterrupt:
        return 128 + signal.SIGINT
    except (AnalyticsError, OSError) as error:
        message = clip(str(error))
        if arguments.json:
            print(json.dumps({"error": message}))
        else:
            # The indentation keeps a quoted value from passing for other output.
            print("error:", escape(message).replace("\n", "\n  "), file=sys.stderr)
        return 1
