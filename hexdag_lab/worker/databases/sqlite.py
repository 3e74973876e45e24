"""SQLite, in a file or in memory. Each query gets a new connection, which repeats what the user's own has set up."""

from __future__ import annotations

import math
import re
import sqlite3
from abc import abstractmethod
from collections.abc import Iterator
from contextlib import closing, contextmanager
from dataclasses import dataclass, field
from datetime import date, time
from decimal import Decimal
from functools import cache
from hashlib import sha256
from os import fsdecode
from pathlib import Path
from typing import TYPE_CHECKING, Any, NamedTuple
from uuid import UUID

from .location import FileLocation, Params, refusal
lazy from .parameters import bind
lazy from .schema import DatabaseSchema, quoted
lazy from .sqlite_schema import read_sqlite_schema
lazy from .tables import table_of

if TYPE_CHECKING:
    import pandas as pd

_OF_SQLALCHEMY = frozenset({"floor", "regexp"})  #: the functions that it adds to each connection
_NEW_CONNECTION = "or give a new connection to the same database"


class SqliteSession(NamedTuple):
    """What a connection has, and a new one lacks."""

    attached: tuple[tuple[str, str | bytes], ...] = ()  #: each name with its file, or with its content if in memory
    views: tuple[str, ...] = ()  #: the statements that make the temporary ones
    is_of_sqlalchemy: bool = False


class _Sqlite(FileLocation):
    session: SqliteSession

    dialect = "sqlite"

    @abstractmethod
    def _open(self) -> sqlite3.Connection: ...

    def paths(self) -> tuple[str, ...]:
        return tuple(source for _, source in self.session.attached if isinstance(source, str))

    def query(self, sql: str, params: Params | None = None) -> pd.DataFrame:
        values: list[Any] = []
        if params is not None:
            sql, arguments = bind(sql, params, dialect=self.dialect, paramstyle="qmark")
            values = [_as_stored(value) for value in arguments]
        with self.connect() as connection:
            cursor = connection.execute(sql, values)
            return table_of(cursor.fetchall(), [column[0] for column in cursor.description or ()])

    def schema(self) -> DatabaseSchema:
        with self.connect() as connection:
            return read_sqlite_schema(connection)

    @contextmanager
    def connect(self) -> Iterator[sqlite3.Connection]:
        """Yield a new connection that can only read."""
        with closing(self._open()) as connection:
            for name, source in self.session.attached:
                _attach(connection, name, source)
            for view in self.session.views:
                connection.execute(view)
            if self.session.is_of_sqlalchemy:
                connection.create_function("floor", 1, math.floor, deterministic=True)
                connection.create_function("regexp", 2, _regexp, deterministic=True)
            connection.execute("pragma query_only = on")
            connection.setlimit(sqlite3.SQLITE_LIMIT_ATTACHED, 0)  # `attach` and `vacuum into` would make files
            yield connection


@dataclass(frozen=True)
class SqliteLocation(_Sqlite):
    path: str
    session: SqliteSession = field(default=SqliteSession(), repr=False)

    @property
    def address(self) -> str:
        return f"sqlite:///{self.path}"

    def paths(self) -> tuple[str, ...]:
        return (self.path, *super().paths())

    def _open(self) -> sqlite3.Connection:
        return sqlite3.connect(_read_only_uri(self.path), uri=True)


@dataclass(frozen=True)
class SqliteCopy(_Sqlite):
    """A database in memory, as it was when it was given. Like a table, it is known by its columns."""

    content: bytes = field(repr=False)
    schema_digest: str
    session: SqliteSession = field(default=SqliteSession(), repr=False)

    @property
    def address(self) -> str:
        return f"sqlite:///:memory:#{self.schema_digest}"

    def _open(self) -> sqlite3.Connection:
        connection = sqlite3.connect(":memory:", uri=True)
        _load(connection, "main", self.content)
        return connection


def _read_only_uri(path: str) -> str:
    return f"{Path(path).absolute().as_uri()}?mode=ro"


def _attach(connection: sqlite3.Connection, name: str, source: str | bytes) -> None:
    if isinstance(source, bytes):
        connection.execute("attach ':memory:' as ?", (name,))
        _load(connection, name, source)
        return
    uri = _read_only_uri(source)
    sqlite3.connect(uri, uri=True).close()  # the lab learns from `connect` which files a node reads
    try:
        connection.execute("attach ? as ?", (uri, name))
    except sqlite3.OperationalError as error:
        if error.sqlite_errorcode == sqlite3.SQLITE_BUSY or Path(f"{source}-wal").exists():
            raise
        # A reader in the sandbox cannot make the log of a closed file. Without a log, the file has all its rows.
        connection.execute("attach ? as ?", (f"{uri}&immutable=1", name))


def _load(connection: sqlite3.Connection, name: str, content: bytes) -> None:
    if content:
        # The copy of a file in WAL mode still asks for a log, which memory cannot have.
        # See https://sqlite.org/c3ref/deserialize.html
        connection.deserialize(content[:18] + b"\1\1" + content[20:], name=name)


def _regexp(pattern: str, text: str | None) -> bool | None:
    return None if text is None else re.search(pattern, text) is not None


def _as_stored(value: Any) -> Any:
    """SQLite has no such types. Times are texts, as pandas and SQLite's own functions write them."""
    if isinstance(value, Decimal):
        return int(value) if value == value.to_integral_value() else float(value)
    return str(value) if isinstance(value, date | time | UUID) else value


# -- the user's connection


def locate_sqlite(connection: sqlite3.Connection, *, is_of_sqlalchemy: bool = False) -> FileLocation:
    """Raises `Refused` if a query on the location could give other rows than on the connection."""
    try:
        location = _location_of(connection, is_of_sqlalchemy)
        _check_what_is_left_out(connection, location)
    except sqlite3.Error as error:
        raise refusal(f"the SQLite connection cannot be used ({error})", "connect again") from None
    return location


def _rows(connection: sqlite3.Connection, sql: str) -> list[tuple[Any, ...]]:
    with closing(connection.cursor()) as cursor:
        cursor.row_factory = None  # the user's may make dicts, and their `text_factory` bytes
        return [tuple(fsdecode(cell) if type(cell) is bytes else cell for cell in row) for row in cursor.execute(sql)]


def _location_of(connection: sqlite3.Connection, is_of_sqlalchemy: bool) -> _Sqlite:
    """This reads no file through the connection: inside a transaction, that would lock the file until its end."""
    sources: dict[str, str | bytes] = {}
    definitions: list[Any] = []  # of what is in memory
    for _, name, file in _rows(connection, "pragma database_list"):
        if name == "temp":
            continue
        if file and Path(file).is_file():
            _check_committed(connection, name)
            sources[name] = str(Path(file).resolve())
            definitions.append(sources[name])
        else:
            schema = _rows(connection, f"select sql from {quoted(name)}.sqlite_master order by name")
            sources[name] = connection.serialize(name=name) if schema else b""  # an empty one cannot be serialized
            definitions += schema
    main = sources.pop("main")
    views = _rows(connection, "select sql from sqlite_temp_master where type = 'view'")
    statements = tuple(sql.replace("CREATE VIEW", "CREATE TEMP VIEW", 1) for (sql,) in views)
    session = SqliteSession(tuple(sources.items()), statements, is_of_sqlalchemy)
    if isinstance(main, str):
        return SqliteLocation(main, session)
    return SqliteCopy(main, sha256(repr(definitions).encode()).hexdigest()[:12], session)


class _BackupBegun(Exception):
    """Ends a backup after its first page. Its argument is SQLite's status."""


def _check_committed(connection: sqlite3.Connection, name: str) -> None:
    """With `autocommit=False`, a transaction is always open. Only one that has written makes a backup wait."""
    if not connection.in_transaction:
        return

    def stop(status: int, _remaining: int, _total: int) -> None:
        raise _BackupBegun(status)

    with closing(sqlite3.connect(":memory:")) as target:
        try:
            connection.backup(target, pages=1, progress=stop, name=name)
        except _BackupBegun as begun:
            if begun.args[0] == sqlite3.SQLITE_BUSY:
                problem = "the SQLite connection has changes that are not committed, which no query would see"
                raise refusal(problem, "call its commit() or rollback() first") from None


def _check_what_is_left_out(connection: sqlite3.Connection, location: _Sqlite) -> None:
    """Temporary tables, and functions and collations in Python, exist in this connection alone."""
    functions = _functions_of(connection, builtin=False) - _standard_functions(builtin=False)
    if location.session.is_of_sqlalchemy:
        functions -= _OF_SQLALCHEMY
    if replaced := sorted(functions & _standard_functions(builtin=True)):
        problem = f"the SQLite connection has replaced the function {replaced[0]}, which no other process can repeat"
        raise refusal(problem, "give a new connection to the same database")
    listing = "select lower(name) from sqlite_temp_master where type = 'table' and name not like 'sqlite%'"
    tables = {name for (name,) in _rows(connection, listing)}
    collations = {name.lower() for _, name in _rows(connection, "pragma collation_list")}
    collations -= {"binary", "nocase", "rtrim"}
    if not (functions or tables or collations):
        return
    with location.connect() as copy:
        for _, database, _ in _rows(copy, "pragma database_list"):
            listing = f"select name from {quoted(database)}.sqlite_master where type in ('table', 'view')"
            for (name,) in _rows(copy, listing):
                if name.lower() in tables:
                    problem = f"the temporary table {name} hides the stored one, and no other process can read it"
                    raise refusal(problem, f"drop it with `drop table temp.{quoted(name)}`, {_NEW_CONNECTION}")
                _check_readable(connection, copy, database, name)


def _check_readable(connection: sqlite3.Connection, copy: sqlite3.Connection, database: str, name: str) -> None:
    probe = f"explain select distinct * from {quoted(database)}.{quoted(name)}"  # `distinct` needs the collations
    error = _error_of(copy, probe)
    is_of_extension = error.startswith("no such module")  # the description says so, and the other tables work
    if error and not is_of_extension and not _error_of(connection, probe):
        problem = f"{name} needs something that exists only in this SQLite connection ({error})"
        raise refusal(problem, f"read {name} with pd.read_sql and give that table, {_NEW_CONNECTION}")


def _error_of(connection: sqlite3.Connection, sql: str) -> str:
    try:
        _rows(connection, sql)
    except sqlite3.OperationalError as error:
        return str(error)
    return ""


def _functions_of(connection: sqlite3.Connection, *, builtin: bool) -> frozenset[str]:
    rows = _rows(connection, "pragma function_list")
    return frozenset(name for name, is_builtin, *_ in rows if is_builtin == builtin)


@cache
def _standard_functions(*, builtin: bool) -> frozenset[str]:
    with closing(sqlite3.connect(":memory:")) as connection:
        return _functions_of(connection, builtin=builtin)
