"""`Database`, and how the connections among a person's inputs become one."""

from __future__ import annotations

import sqlite3
import sys
from collections.abc import Iterable
from contextlib import closing
from pathlib import Path
from typing import TYPE_CHECKING, Any

from hexdag_lab.serialization.data_sources import DataSource
from hexdag_lab.serialization.data_values import leaves_of

from .duckdb_file import DuckDbLocation, locate_duckdb
from .engines import locate_server
from .location import Location, Params, refusal
from .server import ServerLocation
from .sqlite import SqliteLocation, locate_sqlite
lazy from .description import describe_schema
lazy from .duckdb_rows import read_duckdb
lazy from .parameters import plain_params

if TYPE_CHECKING:
    import pandas as pd

MAX_DEPTH = 4  #: levels of lists and dicts that are searched for connections, since a list may contain itself
_USAGE = (
    "Its query(sql, params=None) runs one statement, which may only read, and returns a pandas DataFrame. "
    "Never format the value of an input into the SQL, but bind it: "
    'query("… where city = :city and id in :ids", {"city": city, "ids": ids}).\n'
)


class Database(DataSource):
    """A database as an agent's function gets it. With it, that function also runs without a lab.

    A connection that is given as an input becomes a `Database` by itself.

    Args:
        connection: A connection of sqlite3 or DuckDB, or an engine of SQLAlchemy.
        read_only_account: Vouches that the engine's account cannot write. Agents may then use it even if it is a
            superuser, or if its server is not PostgreSQL.

    Example:
        >>> shop = hx.Database(sqlite3.connect("shop.db"))
        >>> shop.query("select country, sum(total) as revenue from invoices group by country")
    """

    def __init__(self, connection: Any, *, read_only_account: bool = False) -> None:
        if isinstance(connection, Database):
            read_only_account = read_only_account or connection._read_only_account
            connection = connection._connection
        if not isinstance(connection, Location) and not is_connection(connection):
            kinds = "a connection of sqlite3 or DuckDB, or an engine of SQLAlchemy"
            raise TypeError(f"hx.Database takes {kinds}, not {type(connection).__name__}")
        self._connection: Any = connection  # a `Location` once it has been given or stored
        self._read_only_account: bool = read_only_account
        if _is_server(connection):  # from now on this process has the login, for which a node may be waiting
            self._locate()

    def query(self, sql: str, params: Params | None = None) -> pd.DataFrame:
        """Run one statement that reads, and return its rows. From a server, more than 1,000,000 are an error.

        Args:
            sql: The statement. Without `params`, it goes to the database as it is written.
            params: The value for each `:name` in it, in any dialect. A list fits after `in`, as in `id in :ids`.
        """
        if not isinstance(sql, str):
            raise TypeError(f"query takes SQL as text, not {type(sql).__name__}")
        if params is not None:
            params = plain_params(params)
        if _is_duckdb(self._connection):  # it may be in memory, or have settings with which no other can be opened
            with self._connection.cursor() as cursor:
                return read_duckdb(cursor, sql, params)
        return self._locate().query(sql, params)

    def paths(self) -> tuple[str, ...]:
        return self._locate().paths()

    def describe(self, room: int) -> str:
        return _USAGE + describe_schema(self._locate().schema(), room - len(_USAGE))

    def identity(self) -> str:
        return self._locate().address

    def _locate(self, *, for_agents: bool = False) -> Location:
        return _locate(self._connection, read_only_account=self._read_only_account, for_agents=for_agents)

    def __reduce__(self) -> tuple[Any, ...]:
        return Database, (self._locate(),)

    def __repr__(self) -> str:
        if not isinstance(self._connection, Location):
            return f"<hx.Database of a {type(self._connection).__name__}>"
        return f"<hx.Database {self._connection.name!r}>"


def is_connection(value: Any) -> bool:
    """Whether a `Database` can be made of a value."""
    return isinstance(value, sqlite3.Connection) or _is_duckdb(value) or _is_of_sqlalchemy(value)


def _is_duckdb(value: Any) -> bool:
    return isinstance(value, getattr(sys.modules.get("duckdb"), "DuckDBPyConnection", ()))


def _is_of_sqlalchemy(value: Any) -> bool:
    engines = sys.modules.get("sqlalchemy.engine")
    return engines is not None and isinstance(value, engines.Engine | engines.Connection)


def _is_server(value: Any) -> bool:
    return _is_of_sqlalchemy(value) and value.dialect.name not in ("sqlite", "duckdb")


def _locate(connection: Any, *, read_only_account: bool, for_agents: bool) -> Location:
    if isinstance(connection, Location):
        return connection
    if _is_server(connection):
        return locate_server(connection.engine, read_only_account=read_only_account, for_agents=for_agents)
    if not _is_of_sqlalchemy(connection):
        return _locate_file(connection, is_of_sqlalchemy=False)
    if connection is not connection.engine and not connection.closed:  # its transaction is the one that counts
        return _locate_file(connection.connection.driver_connection, is_of_sqlalchemy=True)
    with closing(connection.engine.raw_connection()) as pooled:
        return _locate_file(pooled.driver_connection, is_of_sqlalchemy=True)


def _locate_file(connection: Any, *, is_of_sqlalchemy: bool) -> Location:
    if isinstance(connection, sqlite3.Connection):
        return locate_sqlite(connection, is_of_sqlalchemy=is_of_sqlalchemy)
    return locate_duckdb(connection)


def with_databases(value: Any, depth: int = MAX_DEPTH) -> Any:
    """Return an input with a checked `Database` in place of each connection, also in lists and dicts.

    Raises `Refused` if one is closed, cannot be reached, or could be harmed by a query."""
    if isinstance(value, Database):
        return Database(value._locate(for_agents=True))
    if is_connection(value):
        return Database(_locate(value, read_only_account=False, for_agents=True))
    if hasattr(type(value), "cursor") and hasattr(type(value), "rollback"):  # PEP 249
        problem = f"a connection of {type(value).__module__.partition('.')[0]} cannot be repeated on a worker"
        raise refusal(problem, "give an engine, as from sqlalchemy.create_engine(url)")
    if not depth or type(value) not in (dict, list, tuple) or not any(map(_may_connect, leaves_of(value))):
        return value
    if type(value) is dict:
        return {key: with_databases(item, depth - 1) for key, item in value.items()}
    return type(value)(with_databases(item, depth - 1) for item in value)


def _may_connect(value: Any) -> bool:
    return isinstance(value, Database) or is_connection(value) or hasattr(type(value), "cursor")


def servers_among(values: Iterable[Any]) -> list[ServerLocation]:
    """Return the servers of those values that are databases, and have been given or stored."""
    locations = (value._connection for value in values if isinstance(value, Database))
    return [location for location in locations if isinstance(location, ServerLocation)]


def describe_database_file(path: str | Path, room: int) -> str | None:
    """Describe a file of SQLite or DuckDB; None for any other. This ends the locks that its process has on it."""
    with Path(path).open("rb") as file:
        header = file.read(16)
    if header == b"SQLite format 3\0":
        return describe_schema(SqliteLocation(str(path)).schema(), room)
    if header[8:12] == b"DUCK":
        return describe_schema(DuckDbLocation(str(path)).schema(), room)
    return None
