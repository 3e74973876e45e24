"""`ServerKind`: what the lab does differently on each kind of server. The base class is for unknown kinds."""

from __future__ import annotations

from collections.abc import Callable, Collection, Iterator, Mapping, Sequence
from contextlib import contextmanager, suppress
from typing import Any, NamedTuple

from .location import Params, QueryFailed
lazy from .parameters import bind

TEMPORARY_TABLES = "temporary tables"
UNCOMMITTED_WRITES = "uncommitted writes"


class Session(NamedTuple):
    """What a connection is like. Values of settings may be secrets, so no message shows them."""

    user: str
    database: str
    settings: Mapping[str, str]  #: all that is compared between two connections
    chosen: Collection[str]  #: the names of those that choose rows, and so tell two engines apart
    zone: str = ""
    host: str = ""  #: as the driver has got it, perhaps from `connect_args` or a `creator`
    port: str = ""
    power: str = ""  #: why the account could do harm even in a read-only transaction

    def chosen_settings(self) -> dict[str, str]:
        return {name: self.settings[name] for name in sorted(self.chosen) if self.settings.get(name)}

    def differences(self, other: Session) -> list[str]:
        return [name for name, value in self.settings.items() if other.settings.get(name, value) != value]


class RowStream(NamedTuple):
    """The result of a statement that has begun."""

    fetch: Callable[[int], Sequence[Any]]  #: returns at most so many further rows
    description: Callable[[], Sequence[Any]]  #: as a cursor has it, after a fetch
    filtered_tables: Callable[[], list[str]] = list  #: those that it has read, and that row security filters


class ServerKind:
    """Each method takes a `Connection` of SQLAlchemy."""

    is_guarded = False  #: whether `start` keeps any query from writing
    has_cursors = False  #: whether the server rests between two fetches
    default_port = ""
    settings_advice = 'set that in a listener for the engine\'s event "connect"'

    def session_of(self, connection: Any, like: Session | None = None) -> Session | None:
        """Return the session; None if this kind cannot tell. With `like`, only its settings and zone are read."""
        return None

    @contextmanager
    def start(self, connection: Any, sql: str, params: Params | None, seconds: float) -> Iterator[RowStream]:
        """Begin one statement, which the server ends after `seconds` if it can. Nothing is committed."""
        if _has_autocommit(connection):
            connection.dialect.set_isolation_level(connection.connection, connection.default_isolation_level)
        options = {"stream_results": True, "no_parameters": True}  # most drivers would otherwise hold all rows
        values = None
        if params is not None:
            sql, values = bind(sql, params, dialect=connection.dialect.name, paramstyle=connection.dialect.paramstyle)
            options["no_parameters"] = False
        result = connection.exec_driver_sql(sql, values or None, execution_options=options)
        if not result.returns_rows:
            raise QueryFailed("the statement has no rows, and a query may only read")
        description = result.cursor.description
        try:
            yield RowStream(result.fetchmany, lambda: description)
        finally:
            with suppress(Exception):  # rows that were left unread end with the error of their cancelled query
                result.cursor.close()  # `result.close` would log that error

    def canceller(self, connection: Any, connect: Callable[[], Any]) -> Callable[[], object]:
        """Return a function with which another thread ends a connection's statement. `connect` opens another one."""
        driver = connection.connection.driver_connection
        return lambda: driver.cancel()


def _has_autocommit(connection: Any) -> bool:
    levels = (connection.get_execution_options().get("isolation_level"), connection.dialect._on_connect_isolation_level)
    return "AUTOCOMMIT" in levels
