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

from .location import Location, refusal

if TYPE_CHECKING:
    import pandas as pd

MAX_COPY = 2 * GB  #: bytes
_LOG = ".wal"
_HOW_TO_SAVE = (
    "save it to a file with con.execute(\"attach 'data.duckdb' as saved; copy from database memory to saved; "
    'detach saved"), and give duckdb.connect("data.duckdb")'
)


@dataclass(frozen=True)
class DuckDbLocation(Location):
    path: str

    dialect = "duckdb"

    @property
    def address(self) -> str:
        return f"duckdb:///{self.path}"

    def paths(self) -> tuple[str, ...]:
        return (self.path,)

    def query(self, sql: str) -> pd.DataFrame:
        with self._connect() as connection:
            return read_duckdb(connection, sql)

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

    sql = "select path, readonly, txid_current() from duckdb_databases() where database_name = current_database()"
    try:
        # `sql` leaves the rows alone that the user has yet to fetch.
        path, is_read_only, transaction = connection.sql(sql).fetchall()[0]
        (next_transaction,) = connection.sql("select txid_current()").fetchall()[0]
    except duckdb.Error as error:
        raise refusal(f"the DuckDB connection cannot be used ({error})", "connect again") from None
    if not path or not Path(path).is_file():
        raise refusal("this DuckDB database is in memory, where no other process can read it", _HOW_TO_SAVE)
    location = DuckDbLocation(str(Path(path).resolve()))
    if not is_read_only:
        location.check_size()
        if transaction == next_transaction:
            problem = "the DuckDB connection has an open transaction, whose changes no query would see"
            raise refusal(problem, "call its commit() or rollback() first")
    return location


def read_duckdb(connection: Any, sql: str) -> pd.DataFrame:
    from .tables import with_plain_values  # loads pandas, which is slow

    connection.execute("begin transaction read only")
    return with_plain_values(connection.execute(sql).df())
