"""DuckDB. Its SQL can read and write any file, so an agent's queries run only inside the sandbox."""

from __future__ import annotations

import shutil
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager, suppress
from dataclasses import dataclass
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import TYPE_CHECKING, Any

from hexdag_lab.core.runs.sandbox import GB

from .location import FileLocation, Params, refusal
lazy from .duckdb_rows import read_duckdb
lazy from .duckdb_schema import read_duckdb_schema
lazy from .schema import Schema

if TYPE_CHECKING:
    import pandas as pd

MAX_COPY = 2 * GB  #: bytes
_LOG = ".wal"
_HOW_TO_SAVE = (
    "save it to a file with con.execute(\"attach 'data.duckdb' as saved; copy from database memory to saved; "
    'detach saved"), and give duckdb.connect("data.duckdb")'
)


@dataclass(frozen=True)
class DuckDbLocation(FileLocation):
    path: str

    dialect = "duckdb"

    @property
    def address(self) -> str:
        return f"duckdb:///{self.path}"

    def paths(self) -> tuple[str, ...]:
        return (self.path,)

    def query(self, sql: str, params: Params | None = None) -> pd.DataFrame:
        with self._connect() as connection:
            return read_duckdb(connection, sql, params)

    def schema(self) -> Schema:
        with self._connect() as connection:
            return read_duckdb_schema(connection)

    @contextmanager
    def _connect(self) -> Iterator[Any]:
        import duckdb  # the user's own package

        with ExitStack() as stack:
            try:
                connection = duckdb.connect(self.path, read_only=True)
            except duckdb.ConnectionException:  # this very process holds it for writing
                connection = duckdb.connect(self.path)
            except duckdb.IOException as error:
                if "lock" not in str(error).replace("block", ""):
                    raise
                folder = stack.enter_context(TemporaryDirectory())
                connection = duckdb.connect(self._copy_to(folder), read_only=True)
            yield stack.enter_context(connection)

    def _copy_to(self, folder: str) -> str:
        """While one process holds the file for writing, no other can open it. Its log has the latest rows."""
        self.check_size()
        copy = shutil.copy(self.path, folder)
        with suppress(FileNotFoundError):
            shutil.copy(self.path + _LOG, folder)
        return str(copy)

    def check_size(self) -> None:
        if Path(self.path).stat().st_size > MAX_COPY:
            problem = f"{self.path} is open for writing, so it would have to be copied, and it has over 2 GB"
            raise refusal(problem, f"close the connection, and give duckdb.connect({self.path!r}, read_only=True)")


def locate_duckdb(connection: Any) -> DuckDbLocation:
    import duckdb

    try:
        path, is_read_only, is_in_transaction = _state_of(connection)
    except duckdb.Error as error:
        fix = "fetch the rest of its rows, or connect again"
        raise refusal(f"the DuckDB connection cannot be used ({error})", fix) from None
    if not path or not Path(path).is_file():
        raise refusal("this DuckDB database is in memory, where no other process can read it", _HOW_TO_SAVE)
    location = DuckDbLocation(str(Path(path).resolve()))
    if not is_read_only:
        location.check_size()
        if is_in_transaction:
            problem = "the DuckDB connection has an open transaction, whose changes no query would see"
            raise refusal(problem, "call its commit() or rollback() first")
    return location


def _state_of(connection: Any) -> tuple[str | None, bool, bool]:
    """Return the file of a connection's database, whether that is read-only, and whether a transaction is open."""
    import duckdb

    databases = "select path, readonly from duckdb_databases() where not internal"
    try:
        path, is_read_only = connection.sql(f"{databases} and database_name = current_database()").fetchall()[0]
        first, second = (connection.sql("select txid_current()").fetchall() for _ in range(2))
    except duckdb.Error:
        # After `fetchone`, DuckDB 2 takes no other query. A new cursor does, but it knows nothing of a `use`.
        with connection.cursor() as cursor:
            rows = cursor.sql(databases).fetchall()
        if len(rows) > 1:
            raise
        path, is_read_only = rows[0]
        return path, is_read_only, False
    return path, is_read_only, first == second
