"""Reads the manifest and the records of an export. Only `witan verify` checks them against seals."""

import hashlib
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any, BinaryIO

from pyarrow import parquet  # type: ignore[import-untyped]

from .coverage import Coverage
from .errors import AnalyticsError
from .json_files import read_json
from .terminal import clip, quote

Record = dict[str, Any]

FORMAT = "witan-export-1"
PARQUET_TABLES = ("state", "blocks", "transactions")
TABLES = (*PARQUET_TABLES, "genesis")
RANGE_FILE = "group-{group:03}-{first:012}-{last:012}.parquet"
# Rows that are Python objects at one time.
BATCH_ROWS = 2048


@dataclass(frozen=True)
class File:
    """A file that the manifest lists."""

    folder: Path
    name: str
    sha256: str
    rows: int
    size: int

    @property
    def table(self) -> str:
        return self.name.split("/")[0].removesuffix(".json")

    @property
    def path(self) -> Path:
        return self.folder / self.name

    @contextmanager
    def _checked(self) -> Iterator[BinaryIO]:
        """Keeps the file open after hashing it, because a new export may replace it."""
        try:
            file = self.path.open("rb")
        except OSError as error:
            raise AnalyticsError(f"cannot read {self.path}: {error.strerror}") from None
        with file:
            if hashlib.file_digest(file, "sha256").hexdigest() != self.sha256:
                raise AnalyticsError(f"{self.path} does not match its hash in the manifest: it was changed or replaced")
            file.seek(0)
            yield file

    def check(self) -> None:
        with self._checked():
            pass

    def records(self) -> Iterator[Record]:
        """Yields its rows, each with its table's name under "table"."""
        with self._checked() as contents:
            for row in self._rows(contents):
                row["table"] = self.table
                yield row

    def _rows(self, contents: BinaryIO) -> Iterator[Record]:
        if self.table == "genesis":
            for entry in read_json(contents).get("balances", []):
                yield {"account": entry["account"], "balance": str(entry["balance"])}
            return
        with parquet.ParquetFile(contents, pre_buffer=False) as file:
            for batch in file.iter_batches(BATCH_ROWS, use_threads=False):
                yield from batch.to_pylist()


@dataclass(frozen=True)
class Export:
    """A folder that `witan export` has completed."""

    files: tuple[File, ...]
    # Whether it has every block of every group up to its state, given `coverage.assumed`.
    has_all_blocks: bool
    coverage: Coverage = field(default_factory=Coverage)

    @staticmethod
    def open(folder: str | Path) -> "Export":
        root = Path(folder).resolve()
        path = root / "manifest.json"
        try:
            with path.open("rb") as contents:
                manifest = read_json(contents)
            if manifest["format"] != FORMAT:
                found = quote(manifest["format"])
                raise AnalyticsError(f"{path} has format {found}, and this version reads {FORMAT!r}")
            files = tuple(
                File(root, it["path"], it["sha256"], int(it["rows"]), int(it["bytes"])) for it in manifest["files"]
            )
            for file in files:
                if file.table not in TABLES or ".." in file.name or file.name.count("/") > 1:
                    raise AnalyticsError(f"{path} lists {quote(file.name)}, which is no file of an export")
            if len({file.name for file in files}) < len(files):
                raise AnalyticsError(f"{path} lists a file twice")
            ranges = sorted(RANGE_FILE.format_map(it) for it in manifest["blocks"])
            for table in ("transactions", "blocks"):
                if sorted(file.path.name for file in files if file.table == table) != ranges:
                    raise AnalyticsError(f"{path} does not list one file of {table} for each range of blocks")
            coverage = Coverage.of(root, manifest)
            return Export(files, not coverage.incomplete, coverage)
        except OSError as error:
            raise AnalyticsError(f"{folder} is not a complete export: cannot read {path}: {error.strerror}") from None
        except (ValueError, KeyError, TypeError, AttributeError, RecursionError) as error:
            # The `repr` of a decoding error has the whole file.
            why = f"{type(error).__name__}: {clip(str(error))}"
            raise AnalyticsError(f"{path} is not the manifest of an export: {why}") from None

    def files_of(self, table: str) -> list[File]:
        return [file for file in self.files if file.table == table]
