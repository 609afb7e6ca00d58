"""SQL on DuckDB."""

import glob

import duckdb

from .export import PARQUET_TABLES, Export


def connect(export: Export) -> duckdb.DuckDBPyConnection:
    """Opens a database in memory, with a view for each table that the export has."""
    connection = duckdb.connect()
    for table in PARQUET_TABLES:
        if files := export.files_of(table):
            # DuckDB expands patterns in paths, and reads `name=value` folders as columns.
            paths = [glob.escape(str(file.path)) for file in files]
            connection.read_parquet(paths, hive_partitioning=False).create_view(table)
    return connection
