"""SQL on DuckDB."""

import glob
from concurrent.futures import ThreadPoolExecutor

import duckdb

from . import cpus
from .export import PARQUET_TABLES, Export, File


def connect(export: Export) -> duckdb.DuckDBPyConnection:
    """Checks the export's file hashes, and opens a database in memory with a view for each table that it has."""
    threads = cpus.available()
    with ThreadPoolExecutor(threads) as pool:
        list(pool.map(File.check, export.files))
    connection = duckdb.connect(config={"threads": threads})
    for table in PARQUET_TABLES:
        if files := export.files_of(table):
            # DuckDB expands patterns in paths, and reads `name=value` folders as columns.
            paths = [glob.escape(str(file.path)) for file in files]
            connection.read_parquet(paths, hive_partitioning=False).create_view(table)
    return connection
