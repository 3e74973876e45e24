"""`ServerQuery`: one query through a given engine. It may run in the user's kernel, so it holds few rows at a time."""

from __future__ import annotations

import re
from collections.abc import Callable, Iterator, Sequence
from concurrent.futures import Future
from contextlib import ExitStack, contextmanager, suppress
from contextvars import Context, copy_context
from functools import partial
from math import inf
from threading import Thread
from typing import TYPE_CHECKING, Any, NamedTuple

from hexdag_lab.core.runs.sandbox import GB, MB

from .location import Location, Params, QueryFailed
from .query_line import Summary, packed, read_table
from .server import ServerLocation, ServerUnavailable
from .server_kind import RowStream, ServerKind, Session
lazy from .parameters import without_literals
lazy from .schema import DatabaseSchema
lazy from .server_schema import read_server_schema

if TYPE_CHECKING:
    import pandas as pd

MAX_ROWS = 1_000_000  #: of one result
MAX_BYTES = 2 * GB  #: of one result, as it is sent
MAX_BATCH_ROWS, MAX_BATCH_BYTES = 10_000, 1 * MB  #: as objects, rows take about ten times their bytes
BATCH_GROWTH = 4  #: the first batch has one row, since nothing tells how large the rows are
CONNECT_SECONDS = 15
MAX_SCALE = 1000  #: decimal places. For a column that declares none, psycopg2 gives a larger number
_ROUNDS = re.compile(r"[/^]|\b(avg|stddev\w*|var\w*|sqrt|exp|ln|log\w*|pow\w*)\s*\(", re.IGNORECASE)
_LESS = "filter or aggregate the rows in SQL"


class GivenEngine(NamedTuple):
    """An engine of SQLAlchemy that has been checked."""

    engine: Any
    kind: ServerKind
    server: ServerLocation
    session: Session | None  #: as it was when the engine was given
    is_limited: bool  #: a query cannot write with it, or the owner has said so
    context: Context  #: a listener may read its tenant from a context variable


@contextmanager
def own_connection(engine: Any) -> Iterator[Any]:
    """Yield a new `Connection` with all listeners of an engine. Nothing of it gets into the user's pool."""
    from sqlalchemy.engine import Connection  # the user's own package

    pool = engine.pool.recreate()
    try:
        with Connection(engine, pool.connect()) as connection:
            yield connection
    finally:
        pool.dispose()


def in_time[T](work: Callable[[], T], *, if_late: Callable[[], object] = lambda: None) -> T:
    """Do some work with a server on another thread, since a driver would wait for minutes. Raises `TimeoutError`."""
    result: Future[T] = Future()

    def run() -> None:
        try:
            result.set_result(work())
        except Exception as error:  # each driver has its own
            result.set_exception(error)

    Thread(target=run, name="hexdag-connect", daemon=True, context=copy_context()).start()
    try:
        result.exception(CONNECT_SECONDS)
    except TimeoutError:
        result.add_done_callback(lambda _: if_late())
        raise TimeoutError(f"it has not answered within {CONNECT_SECONDS} s") from None
    return result.result()


class ServerQuery:
    """Runs on a connection of its own, so that nothing is left of it. Any thread may cancel it."""

    def __init__(self, given: GivenEngine, sql: str, params: Params | None, seconds: float = inf) -> None:
        self._given, self._sql, self._params, self._seconds = given, sql, params, seconds
        self._is_cancelled = False
        self._stop_server: Callable[[], object] | None = None

    def run(self, send_batch: Callable[[bytes], None]) -> Summary:
        return self._given.context.copy().run(self._run, send_batch)

    def cancel(self) -> None:
        """Stop the server's work, without waiting for a server that hangs. `run` then raises."""
        self._is_cancelled = True
        if (stop := self._stop_server) is not None:
            context = self._given.context.copy()
            Thread(target=_attempt, args=(stop,), name="hexdag-cancel", daemon=True, context=context).start()

    def _run(self, send_batch: Callable[[bytes], None]) -> Summary:
        given = self._given
        with self._connected() as connection:
            self._check_session(connection)
            self._stop_server = given.kind.canceller(connection, partial(own_connection, given.engine))
            self._check_cancelled()
            with given.kind.start(connection, self._sql, self._params, self._seconds) as rows:
                try:
                    self._send_rows(rows, send_batch)
                except QueryFailed, OSError:  # a driver that streams would read all further rows before it closes
                    if not given.kind.has_cursors:
                        _attempt(self._stop_server)
                    raise
                zone = given.session.zone if given.session else ""
                names = [column[0] for column in rows.description()]
                rounded = _rounded_columns(without_literals(self._sql, given.server.dialect), rows.description())
                return Summary(names, rounded, zone, rows.filtered_tables())

    def _check_session(self, connection: Any) -> None:
        """A listener may take its tenant from a variable, which a later cell has changed."""
        before = self._given.session
        now = self._given.kind.session_of(connection, before)
        if before is not None and now is not None and (changed := set(before.differences(now)) & set(before.chosen)):
            problem = f"{', '.join(sorted(changed))} of {self._given.server.address} has changed"
            raise ServerUnavailable(f"{problem} since its engine was given; give the engine again")

    def _check_cancelled(self) -> None:
        if self._is_cancelled:  # between two statements, when the server had nothing to cancel
            raise QueryFailed("the query was cancelled")

    def _send_rows(self, rows: RowStream, send_batch: Callable[[bytes], None]) -> None:
        count, total_rows, total_bytes = 1, 0, 0
        while batch := self._fetch(rows, count):
            data = packed(batch)
            total_rows += len(batch)
            total_bytes += len(data)
            if total_rows > MAX_ROWS:
                raise QueryFailed(f"the query has more than {MAX_ROWS:,} rows; {_LESS}")
            if total_bytes > MAX_BYTES:
                raise QueryFailed(f"the rows of the query have more than {MAX_BYTES // GB} GB; {_LESS}")
            send_batch(data)
            fitting_rows = MAX_BATCH_BYTES * len(batch) // len(data) + 1
            count = min(BATCH_GROWTH * count, MAX_BATCH_ROWS, fitting_rows)

    def _fetch(self, rows: RowStream, count: int) -> Sequence[Any]:
        self._check_cancelled()
        return rows.fetch(count)

    @contextmanager
    def _connected(self) -> Iterator[Any]:
        engine, address = self._given.engine, self._given.server.address
        stack = ExitStack()
        try:
            connection = in_time(lambda: stack.enter_context(own_connection(engine)), if_late=stack.close)
        except Exception as error:  # not every driver keeps to its own classes
            raise ServerUnavailable(f"cannot connect to {address}: {first_lines(error)}") from None
        driver = connection.connection.driver_connection
        try:
            yield connection
        except Exception as error:
            cause = getattr(error, "orig", error)
            if not isinstance(cause, engine.dialect.loaded_dbapi.Error):
                raise
            if connection.invalidated or engine.dialect.is_disconnect(cause, driver, None):
                connection.invalidate()
                raise ServerUnavailable(f"{address} has dropped the connection: {first_lines(cause)}") from None
            raise QueryFailed(first_lines(cause)) from None
        finally:
            self._stop_server = None
            _attempt(stack.close)


class GivenServer(Location):
    """A server in the process that has its engine. Only `given.server` is stored of it."""

    def __init__(self, given: GivenEngine) -> None:
        self.given = given
        self.dialect = given.server.dialect

    @property
    def address(self) -> str:
        return self.given.server.address

    def query(self, sql: str, params: Params | None = None) -> pd.DataFrame:
        return read_table(ServerQuery(self.given, sql, params))

    def schema(self) -> DatabaseSchema:
        return read_server_schema(self)


def _rounded_columns(sql: str, description: Sequence[Any]) -> list[int]:
    """No server tells a quotient from a sum. But a quotient has no declared places, and its statement divides."""
    if not _ROUNDS.search(sql):
        return []
    scales = (column[5] for column in description)
    return [position for position, scale in enumerate(scales) if scale is None or scale > MAX_SCALE]


def _attempt(work: Callable[[], object]) -> None:
    with suppress(Exception):  # the connection may have ended meanwhile, and not every driver can cancel
        work()


def first_lines(error: BaseException) -> str:
    """Return a driver's message, without the lines about the statement in which the query was wrapped."""
    return str(getattr(error, "orig", error)).partition("\nQUERY:")[0].partition("\nCONTEXT:")[0].strip()
