"""`Database`, and how the connections among a person's inputs become one."""

from __future__ import annotations

import sqlite3
import sys
from collections.abc import Callable, Iterable
from contextlib import closing
from dataclasses import replace
from pathlib import Path
from typing import TYPE_CHECKING, Any

from hexdag_lab.serialization.data_sources import DataSource
from hexdag_lab.serialization.data_values import leaves_of

from .duckdb_file import DuckDbLocation, locate_duckdb, query_duckdb
from .location import Location, Params, refusal
from .server import ServerLocation, querying
from .server_query import GivenEngine, GivenServer
from .sqlite import SqliteLocation, locate_sqlite
lazy from .description import describe_schema
lazy from .engine_socket import open_socket
lazy from .engines import check_engine, check_for_agents, engine_from_environment
lazy from .given_engines import given_engines
lazy from .parameters import plain_params
lazy from .routed_server import RoutedServer

if TYPE_CHECKING:
    import pandas as pd

MAX_DEPTH = 4  #: levels of lists and dicts that are searched for connections, since a list may contain itself
_NEAR_MISSES = (
    "Session", "scoped_session", "AsyncEngine", "AsyncConnection", "AsyncSession", "async_scoped_session",
)  # fmt: skip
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
        _refuse_near_misses(connection)
        if read_only_account and isinstance(connection, ServerLocation) and connection.variable:
            connection = replace(connection, is_vouched_for=True)
        if not isinstance(connection, Location) and not is_connection(connection):
            kinds = "a connection of sqlite3 or DuckDB, or an engine of SQLAlchemy"
            raise TypeError(f"hx.Database takes {kinds}, not {type(connection).__name__}")
        self._connection: Any = connection  # a `Location` once it has been given or stored
        self._read_only_account: bool = read_only_account
        if _is_server(connection):  # a node may be waiting for this engine
            given_engines.offer(check_engine(connection, read_only_account=read_only_account))
            open_socket()

    @classmethod
    def from_environment(cls, variable: str, *, read_only_account: bool = False) -> Database:
        """Return a server to which each worker connects by itself, also when your program has ended.

        Args:
            variable: The name of an environment variable with SQLAlchemy's URL. No sandbox gets it.
            read_only_account: As for `Database`.

        Example:
            >>> lab.start(goal="Who spent most?", inputs={"shop": hx.Database.from_environment("SHOP_URL")})
        """
        if not variable.isidentifier():  # it may be the URL itself, which no message may show
            raise ValueError('from_environment takes the name of a variable, such as "SHOP_URL"')
        return cls(engine_from_environment(variable, read_only_account=read_only_account).server)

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
            return query_duckdb(self._connection, sql, params)
        return reachable(self._locate(checks_again=True)).query(sql, params)

    def paths(self) -> tuple[str, ...]:
        return self._locate().paths()

    def describe(self, room: int) -> str:
        return _USAGE + describe_schema(reachable(self._locate()).schema(), room - len(_USAGE))

    def identity(self) -> str:
        return self._locate().address

    def _locate(self, *, checks_again: bool = False) -> Location:
        return _locate(self._connection, read_only_account=self._read_only_account, checks_again=checks_again)

    def __reduce__(self) -> tuple[Any, ...]:
        return Database, (_stored_form(self._locate()),)

    def __repr__(self) -> str:
        if not isinstance(self._connection, Location):
            return f"<hx.Database of a {type(self._connection).__name__}>"
        return f"<hx.Database {self._connection.name!r}>"


def reachable(location: Location) -> Location:
    """Return a location that this process can query. A stored server cannot connect by itself."""
    if isinstance(location, ServerLocation) and querying.in_sandbox is None:
        return RoutedServer(location)
    return location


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


def _is_near_miss(value: Any) -> bool:
    """Whether a value is a session of SQLAlchemy's ORM, or async."""
    if _is_of_sqlalchemy(value):
        return bool(value.dialect.is_async)
    bases = {base.__name__ for base in type(value).__mro__ if base.__module__.startswith("sqlalchemy.")}
    return not bases.isdisjoint(_NEAR_MISSES)


def _refuse_near_misses(value: Any) -> None:
    if not _is_near_miss(value):
        return
    if hasattr(value, "get_bind") and "async" not in type(value).__name__.lower():
        raise refusal("a Session belongs to your own work, and is no database", "give its engine, session.get_bind()")
    raise refusal("a query cannot run on an async engine", "give a plain one, as from sqlalchemy.create_engine(url)")


def _stored_form(location: Location) -> Location:
    return location.given.server if isinstance(location, GivenServer) else location


def _locate(connection: Any, *, read_only_account: bool, checks_again: bool) -> Location:
    if isinstance(connection, Location):
        return connection
    if _is_server(connection):
        return GivenServer(check_engine(connection, read_only_account=read_only_account, checks_again=checks_again))
    if not _is_of_sqlalchemy(connection):
        return _locate_file(connection, is_of_sqlalchemy=False)
    if connection is not connection.engine and not connection.closed:  # its transaction is the one that counts
        return _locate_file(connection.connection.driver_connection, is_of_sqlalchemy=True)
    pool = connection.engine.pool
    if isinstance(pool, sys.modules["sqlalchemy.pool"].StaticPool):  # giving it back would roll the user's work back
        return _locate_file(pool.connection.driver_connection, is_of_sqlalchemy=True)
    with closing(connection.engine.raw_connection()) as pooled:
        return _locate_file(pooled.driver_connection, is_of_sqlalchemy=True)


def _locate_file(connection: Any, *, is_of_sqlalchemy: bool) -> Location:
    if isinstance(connection, sqlite3.Connection):
        return locate_sqlite(connection, is_of_sqlalchemy=is_of_sqlalchemy)
    return locate_duckdb(connection)


def with_databases(value: Any, depth: int = MAX_DEPTH, *, checks_again: bool = True) -> Any:
    """Return an input with a checked `Database` in place of each connection, also in lists and dicts.

    Raises `Refused` if one is closed, cannot be reached, or could be harmed by a query. Without `checks_again`, no
    server is asked about an engine that was checked before."""
    _refuse_near_misses(value)
    if isinstance(value, Database):
        return _for_agents(value._locate(checks_again=checks_again))
    if is_connection(value):
        return _for_agents(_locate(value, read_only_account=False, checks_again=checks_again))
    if hasattr(type(value), "cursor") and hasattr(type(value), "rollback"):  # PEP 249
        problem = f"a connection of {type(value).__module__.partition('.')[0]} cannot be repeated on a worker"
        raise refusal(problem, "give an engine, as from sqlalchemy.create_engine(url)")
    if not depth or type(value) not in (dict, list, tuple) or not any(map(_may_connect, leaves_of(value))):
        return value
    if type(value) is dict:
        return {key: with_databases(item, depth - 1, checks_again=checks_again) for key, item in value.items()}
    return type(value)(with_databases(item, depth - 1, checks_again=checks_again) for item in value)


def _for_agents(location: Location) -> Database:
    if isinstance(location, GivenServer):
        check_for_agents(location.given)
        open_socket()
    elif isinstance(location, ServerLocation) and location.variable:
        vouched = location.is_vouched_for
        check_for_agents(engine_from_environment(location.variable, read_only_account=vouched, checks_again=False))
    return Database(location)


def _may_connect(value: Any) -> bool:
    return isinstance(value, Database) or is_connection(value) or hasattr(type(value), "cursor") or _is_near_miss(value)


def replace_databases(value: Any, change: Callable[[Location, str], Location], place: str = "") -> Any:
    """Return a result of `with_databases` with other locations. `change` also gets the place of each, such as "[1]"."""
    if isinstance(value, Database):
        return Database(change(value._locate(), place))
    if place.count("[") >= MAX_DEPTH or type(value) not in (dict, list, tuple) or not servers_in(value):
        return value
    if type(value) is dict:  # by position, since a key may be a secret
        items = enumerate(value.items())
        return {key: replace_databases(item, change, f"{place}[{index}]") for index, (key, item) in items}
    return type(value)(replace_databases(item, change, f"{place}[{index}]") for index, item in enumerate(value))


def engines_in(value: Any) -> dict[str, GivenEngine]:
    """Return the engines in an input that has just been checked, by their places."""
    engines = {}

    def note(location: Location, place: str) -> Location:
        if isinstance(location, GivenServer):
            engines[place] = location.given
        return location

    replace_databases(with_databases(value, checks_again=False), note)
    return engines


def servers_in(value: Any) -> list[ServerLocation]:
    return servers_among(leaves_of(value))


def servers_among(values: Iterable[Any]) -> list[ServerLocation]:
    """Return the servers of those values that are databases, and have been given or stored."""
    locations = (_stored_form(value._connection) for value in values if isinstance(value, Database))
    return [location for location in locations if isinstance(location, ServerLocation)]


def describe_database_file(path: str | Path, room: int) -> str | None:
    location = locate_database_file(path)
    return None if location is None else describe_schema(location.schema(), room)


def locate_database_file(path: str | Path) -> Location | None:
    """Locate a file of SQLite or DuckDB; None for any other. This ends the locks that its process has on it."""
    with Path(path).open("rb") as file:
        header = file.read(16)
    if header == b"SQLite format 3\0":
        return SqliteLocation(str(path))
    if header[8:12] == b"DUCK":
        return DuckDbLocation(str(path))
    return None
