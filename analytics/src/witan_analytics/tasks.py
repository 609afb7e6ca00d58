"""The map and reduce tasks, which run on workers.

They exchange files in a shared folder, so memory does not grow with the input. Every attempt writes a file of
its own, and returns its name only when it is complete. A task can therefore die or run twice.
"""

import json
import os
import pickle
import tempfile
from collections import defaultdict
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path
from typing import Any, BinaryIO

from . import keys
from .export import File, Record
from .job import Job

# The number of pairs after which a map task combines and writes what it holds.
SPILL_PAIRS = 500_000
# The size at which a batch of results is written. The merge holds one batch of every partition.
RESULT_BATCH_BYTES = 16_384

Groups = dict[Any, list[Any]]


@dataclass(frozen=True)
class Mapped:
    path: str
    # For each partition, the offsets of its pickled groups.
    offsets: list[list[int]]


def map_file(job: Job, file: File, partitions: int, work: Path) -> Mapped:
    descriptor, path = tempfile.mkstemp(prefix="map-", dir=work)
    mapped = Mapped(path, [[] for _ in range(partitions)])
    with os.fdopen(descriptor, "wb") as out:
        for groups in _mapped_groups(job, file):
            for offsets, part in zip(mapped.offsets, _split(job, groups, partitions), strict=True):
                if part:
                    offsets.append(out.tell())
                    _dump(job, part, out)
    return mapped


def _dump(job: Job, groups: Groups, out: BinaryIO) -> None:
    try:
        pickle.dump(groups, out, pickle.HIGHEST_PROTOCOL)
    except (pickle.PicklingError, AttributeError, TypeError) as error:
        raise job.failure("a key or value cannot be pickled", error) from None


def _mapped_groups(job: Job, file: File) -> Iterator[Groups]:
    map_record, pairs = job.functions().map, 0
    groups: Groups = defaultdict(list)
    for row, record in enumerate(file.records()):
        try:
            for key, value in map_record(record) or ():
                if type(key) is not str:
                    keys.order(key)
                groups[key].append(value)
                pairs += 1
        except (Exception, SystemExit) as error:
            raise job.failure(f"map failed on {_name(record)}, row {row} of {file.name}", error) from None
        if pairs >= SPILL_PAIRS:
            yield groups
            groups, pairs = defaultdict(list), 0
    yield groups


def _name(record: Record) -> str:
    for field in ("key_text", "key", "id", "account"):
        if record.get(field) is not None:
            return f"{field.removesuffix('_text')} {record[field]!r}"
    return "a record"


def _split(job: Job, groups: Groups, partitions: int) -> list[Groups]:
    combine = job.functions().combine
    parts: list[Groups] = [{} for _ in range(partitions)]
    while groups:
        key, values = groups.popitem()
        try:
            parts[keys.partition(key, partitions)][key] = [combine(key, values)] if combine else values
        except (Exception, SystemExit) as error:
            raise job.failure(f"combine failed on key {key!r}", error) from None
    return parts


def reduce_partition(job: Job, partition: int, inputs: list[Mapped], work: Path) -> str:
    """Writes the partition's lines in key order, and returns the file. Values keep the order of their records."""
    # This loads the job, whose classes unpickling needs. The worker may have run no map task.
    reduce = job.functions().reduce
    groups: Groups = defaultdict(list)
    for mapped in inputs:
        with open(mapped.path, "rb") as file:
            for offset in mapped.offsets[partition]:
                file.seek(offset)
                for key, values in pickle.load(file).items():
                    groups[key].extend(values)
    ordered = sorted(groups, key=keys.order)
    descriptor, path = tempfile.mkstemp(prefix="reduce-", dir=work)
    with os.fdopen(descriptor, "wb") as out:
        batch, size = [], 0
        for key in ordered:
            try:
                if (value := reduce(key, groups.pop(key))) is not None:
                    line = _ENCODER.encode({"key": key, "value": value})
                    batch.append((keys.order(key), line))
                    size += len(line)
            except (Exception, SystemExit) as error:
                raise job.failure(f"reduce failed on key {key!r}", error) from None
            if size >= RESULT_BATCH_BYTES:
                pickle.dump(batch, out, pickle.HIGHEST_PROTOCOL)
                batch, size = [], 0
        pickle.dump(batch, out, pickle.HIGHEST_PROTOCOL)
    return path


def read_results(path: str) -> Iterator[tuple[Any, str]]:
    """Yields a reduce task's sort keys and lines. It keeps no file open, since thousands may be merged."""
    offset, size = 0, os.path.getsize(path)
    while offset < size:
        with open(path, "rb") as file:
            file.seek(offset)
            batch, offset = pickle.load(file), file.tell()
        yield from batch


def _as_json(value: object) -> object:
    if isinstance(value, bytes):
        return f"0x{value.hex()}"
    if isinstance(value, set | frozenset):
        return sorted(value, key=keys.order)
    raise TypeError(f"a result of type {type(value).__name__} cannot be written as JSON")


_ENCODER = json.JSONEncoder(default=_as_json, allow_nan=False, sort_keys=True)
