"""Hashes what a database holds, wherever it keeps that. Closing a connection moves the log's rows into the main file.

This file also runs as a script, since a process that closes a database's file loses its locks on it.
"""

from __future__ import annotations

import shutil
import sqlite3
import subprocess
import sys
from contextlib import closing
from functools import lru_cache
from hashlib import sha256
from pathlib import Path
from tempfile import TemporaryDirectory

_DUCKDB_DEFINITIONS = """
select sql from duckdb_tables() union all select sql from duckdb_views() where not internal
union all select (function_name, parameters, macro_definition)::varchar from duckdb_functions() where not internal
order by all
"""
_DUCKDB_TABLES = """
select printf('"%s"."%s"', replace(schema_name, '"', '""'), replace(table_name, '"', '""'))
from duckdb_tables() order by all
"""


@lru_cache(maxsize=256)
def hash_of_rows(path: str, _signature: str) -> str:
    """Return the hash for a file of SQLite or DuckDB with its log. It is empty for a file that cannot be read so."""
    child = subprocess.run([sys.executable, "-P", __file__, path], capture_output=True, text=True, check=False)
    return "" if child.returncode else child.stdout.strip()


def _content_of(path: Path) -> bytes:
    with TemporaryDirectory() as folder:
        copy = Path(folder, "copy.db")
        for ending in ("", "-wal", ".wal"):
            if Path(f"{path}{ending}").exists():
                shutil.copyfile(f"{path}{ending}", f"{copy}{ending}")
        with copy.open("rb") as file:
            is_sqlite = file.read(6) == b"SQLite"
        if not is_sqlite:
            return _content_of_duckdb(copy)
        with closing(sqlite3.connect(copy)) as connection:
            return connection.serialize()


def _content_of_duckdb(path: Path) -> bytes:
    import duckdb  # the user's own package

    with duckdb.connect(path, read_only=True, config={"enable_external_access": False}) as connection:
        parts = connection.execute(_DUCKDB_DEFINITIONS).fetchall()
        for (table,) in connection.execute(_DUCKDB_TABLES).fetchall():
            parts += connection.execute(f"select sum(hash(row(*columns(*)))) from {table}").fetchall()
    return repr(parts).encode()


if __name__ == "__main__":
    sys.stdout.write(sha256(_content_of(Path(sys.argv[1]).resolve())).hexdigest())
