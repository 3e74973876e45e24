"""A database on a server. Only its address is stored as an input.

The *login* that goes with an address stays in `services.known_logins`. It reaches the lab's own workers
with the run's other secrets, and never a sandbox.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator, Sequence
from contextlib import closing, contextmanager, suppress
from dataclasses import dataclass, field
from functools import lru_cache, partial
from math import inf
from threading import Thread
from typing import TYPE_CHECKING, Any

from hexdag_lab.core.base.errors import HexdagError
from hexdag_lab.core.runs.sandbox import GB, MB
from hexdag_lab.pickling.stored_pickles import load_stored
from hexdag_lab.worker.services import known_logins

from . import postgresql
from .location import Location, Params, QueryFailed
lazy from .parameters import bind, bind_for_postgresql

if TYPE_CHECKING:
    import pandas as pd

MAX_ROWS = 1_000_000  #: of one result
MAX_BYTES = 2 * GB  #: of one result, as text. The rows arrive outside the sandbox, where its limit does not hold
FIRST_BATCH, MAX_BATCH_BYTES = 20, 16 * MB  #: rows that show how large a row is; bytes of each later batch
CONNECT_SECONDS = 15
_LESS = "filter or aggregate the rows in SQL"


class ServerUnavailable(HexdagError):
    """A server cannot be reached, or has dropped the connection. No other query would mend that."""


@dataclass(frozen=True)
class Login:
    """All that is needed to connect like the user's engine."""

    url: str = field(repr=False)
    arguments: dict[str, Any] = field(repr=False)  #: `connect_args`, which are not in the URL
    settings: dict[str, str]  #: those that the engine's listeners make in each session
    is_limited: bool  #: a query cannot write with it, or the owner has said so


@dataclass(frozen=True)
class ServerLocation(Location):
    dialect: str
    host: str
    port: str
    database: str
    user: str
    search_path: str = ""  #: two engines for one address may mean different tables by one name

    @property
    def address(self) -> str:
        port = f":{self.port}" if self.port else ""
        return f"{self.dialect}://{self.user}@{self.host}{port}/{self.database}"

    def query(self, sql: str, params: Params | None = None) -> pd.DataFrame:
        return route.query(self, sql, params)

    @property
    def login(self) -> Login:
        if self.address not in known_logins:
            fix = "give its engine as an input of the run"
            raise ServerUnavailable(f"this process has no connection to {self.address}; {fix}")
        login: Login = load_stored(known_logins[self.address])
        return login


class ServerQuery:
    """One query, on a connection of its own, so that nothing is left of it. Any thread may cancel it.

    `deadline` is a time of `time.monotonic`."""

    def __init__(self, server: ServerLocation, sql: str, deadline: float = inf, params: Params | None = None) -> None:
        self._params = params
        self._server, self._sql, self._deadline = server, sql, deadline
        self._is_cancelled = False
        self._login = server.login
        self._engine = _engine_for(known_logins[server.address])
        self._connection: Any = None

    def run(self) -> pd.DataFrame:
        from .tables import table_of  # loads pandas, which is slow

        zone = ""
        with self._connected() as cursor:
            if self._server.dialect == postgresql.DIALECT:
                settings = {**self._login.settings, "search_path": self._server.search_path}
                cursor.execute("select current_setting('TimeZone')")
                zone = settings.get("TimeZone", cursor.fetchone()[0])
                sql = self._sql if self._params is None else bind_for_postgresql(self._sql, self._params)
                fetch = postgresql.open_cursor(cursor, sql, settings, self._deadline)
            elif self._params is None:
                cursor.execute(self._sql)
                fetch = cursor.fetchmany
            else:
                paramstyle = self._engine.dialect.paramstyle
                cursor.execute(*bind(self._sql, self._params, dialect=self._server.dialect, paramstyle=paramstyle))
                fetch = cursor.fetchmany
            rows = _all_rows(partial(self._unless_cancelled, fetch))
            names = [column[0] for column in cursor.description]
            scales = [column[5] for column in cursor.description]
        return table_of(rows, names, zone=zone, scales=scales)

    def _unless_cancelled(self, fetch: Callable[[int], Sequence[Any]], count: int) -> Sequence[Any]:
        if self._is_cancelled:  # between two statements, when the server had nothing to cancel
            raise QueryFailed("the query was cancelled")
        return fetch(count)

    def cancel(self) -> None:
        """Stop the server's work, without waiting for a server that hangs. `run` then raises."""
        self._is_cancelled = True
        if (connection := self._connection) is not None:
            Thread(target=_cancel, args=(connection,), name="hexdag-cancel", daemon=True).start()

    @contextmanager
    def _connected(self) -> Iterator[Any]:
        """Yield a cursor. Its transaction is never committed."""
        address, dialect = self._server.address, self._engine.dialect
        try:
            connection = self._engine.raw_connection()
        except Exception as error:  # not every driver keeps to its own classes
            raise ServerUnavailable(f"cannot connect to {address}: {first_lines(error)}") from None
        with closing(connection):
            self._connection = connection.driver_connection
            try:
                yield connection.cursor()
            except dialect.loaded_dbapi.Error as error:
                if dialect.is_disconnect(error, self._connection, None):
                    connection.invalidate()
                    raise ServerUnavailable(f"{address} has dropped the connection: {first_lines(error)}") from None
                raise QueryFailed(first_lines(error)) from None
            finally:
                self._connection = None


def _run_here(server: ServerLocation, sql: str, params: Params | None) -> pd.DataFrame:
    return ServerQuery(server, sql, params=params).run()


class QueryRoute:
    """How this process reaches servers. A sandbox replaces `query`."""

    def __init__(self) -> None:
        self.query: Callable[[ServerLocation, str, Params | None], pd.DataFrame] = _run_here


route = QueryRoute()


@lru_cache(maxsize=16)
def _engine_for(pickled_login: bytes) -> Any:
    """Return an engine without the user's options, such as `AUTOCOMMIT`."""
    import sqlalchemy  # the user's own package

    login: Login = load_stored(pickled_login)
    arguments = login.arguments
    if sqlalchemy.make_url(login.url).get_driver_name().startswith("psycopg") and "connect_timeout" not in login.url:
        arguments = {"connect_timeout": CONNECT_SECONDS, **arguments}
    return sqlalchemy.create_engine(login.url, connect_args=arguments, poolclass=sqlalchemy.NullPool)


def _all_rows(fetch: Callable[[int], Sequence[Any]]) -> list[Any]:
    rows: list[Any] = []
    count, size = FIRST_BATCH, 0
    while batch := fetch(min(count, MAX_ROWS + 1 - len(rows))):
        rows += batch
        sample = batch[:: 1 + len(batch) // FIRST_BATCH]
        row_size = sum(_size_of(value) for row in sample for value in row) // len(sample) + 1
        size += row_size * len(batch)
        if len(rows) > MAX_ROWS:
            raise QueryFailed(f"the query has more than {MAX_ROWS:,} rows; {_LESS}")
        if size > MAX_BYTES:
            raise QueryFailed(f"the rows of the query have more than {MAX_BYTES // GB} GB; {_LESS}")
        count = MAX_BATCH_BYTES // row_size + 1
    return rows


def _size_of(value: Any) -> int:
    return len(value if isinstance(value, bytes | memoryview) else str(value))


def _cancel(connection: Any) -> None:
    with suppress(Exception):  # it may have ended meanwhile, and not every driver can cancel
        connection.cancel()


def first_lines(error: BaseException) -> str:
    """Return a driver's message, without the lines about the statement in which the query was wrapped."""
    return str(error).partition("\nQUERY:")[0].partition("\nCONTEXT:")[0].strip()
