"""Reads the manifest and the records of an export. Only `witan verify` checks them against seals."""

import hashlib
import json
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from pyarrow import parquet  # type: ignore[import-untyped]

from .errors import AnalyticsError

Record = dict[str, Any]

FORMAT = "witan-export-1"
PARQUET_TABLES = ("state", "blocks", "transactions")
TABLES = (*PARQUET_TABLES, "genesis")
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

    def check(self) -> None:
        try:
            with self.path.open("rb") as file:
                found = hashlib.file_digest(file, "sha256").hexdigest()
        except OSError as error:
            raise AnalyticsError(f"cannot read {self.path}: {error.strerror}") from None
        if found != self.sha256:
            raise AnalyticsError(f"{self.path} does not match its hash in the manifest: it was changed or replaced")

    def records(self) -> Iterator[Record]:
        """Yields its rows, each with its table's name under "table"."""
        self.check()
        for row in self._rows():
            row["table"] = self.table
            yield row

    def _rows(self) -> Iterator[Record]:
        if self.table == "genesis":
            for entry in json.loads(self.path.read_bytes()).get("balances", []):
                yield {"account": entry["account"], "balance": str(entry["balance"])}
            return
        with parquet.ParquetFile(self.path) as file:
            for batch in file.iter_batches(BATCH_ROWS, use_threads=False):
                yield from batch.to_pylist()


@dataclass(frozen=True)
class Export:
    """A folder that `witan export` has completed."""

    files: tuple[File, ...]
    # Whether it has every block of every group up to its state.
    has_all_blocks: bool

    @staticmethod
    def open(folder: str | Path) -> "Export":
        root = Path(folder).resolve()
        path = root / "manifest.json"
        try:
            manifest = json.loads(path.read_bytes())
            if manifest["format"] != FORMAT:
                raise AnalyticsError(f"{path} has format {manifest['format']!r}, and this version reads {FORMAT!r}")
            files = tuple(
                File(root, it["path"], it["sha256"], int(it["rows"]), int(it["bytes"])) for it in manifest["files"]
            )
            for file in files:
                if file.table not in TABLES or ".." in file.name or file.name.count("/") > 1:
                    raise AnalyticsError(f"{path} lists {file.name!r}, which is no file of an export")
            if sum(file.table == "transactions" for file in files) != len(manifest["blocks"]):
                raise AnalyticsError(f"{path} does not list one file of transactions for each range of blocks")
            return Export(files, _has_all_blocks(manifest))
        except OSError as error:
            raise AnalyticsError(f"{folder} is not a complete export: cannot read {path}: {error.strerror}") from None
        except (ValueError, KeyError, TypeError, AttributeError) as error:
            raise AnalyticsError(f"{path} is not the manifest of an export: {error!r}") from None

    def files_of(self, table: str) -> list[File]:
        return [file for file in self.files if file.table == table]


def _has_all_blocks(manifest: Record) -> bool:
    reached: dict[int, int] = {}
    for blocks in manifest["blocks"]:
        if blocks["first"] == reached.get(blocks["group"], 0) + 1:
            reached[blocks["group"]] = blocks["last"]
    has_live = all(reached.get(state["group"]) == state["height"] for state in manifest["groups"])
    return has_live and all(group in reached for group in manifest["retired"])
