"""SQLite, in a file or in memory."""

from __future__ import annotations

import sqlite3
from contextlib import closing
from dataclasses import dataclass, field
from hashlib import sha256
from os import fsdecode
from pathlib import Path
from typing import TYPE_CHECKING

from .location import Location, refusal

if TYPE_CHECKING:
    import pandas as pd


@dataclass(frozen=True)
class SqliteLocation(Location):
    path: str

    dialect = "sqlite"

    @property
    def address(self) -> str:
        return f"sqlite:///{self.path}"

    def paths(self) -> tuple[str, ...]:
        return (self.path,)

    def query(self, sql: str) -> pd.DataFrame:
        with closing(sqlite3.connect(f"{Path(self.path).absolute().as_uri()}?mode=ro", uri=True)) as connection:
            return _read(connection, sql)


@dataclass(frozen=True)
class SqliteCopy(Location):
    """A database in memory, as it was when it was given. Like a table, it is known by its columns."""

    content: bytes = field(repr=False)
    schema_digest: str

    dialect = "sqlite"

    @property
    def address(self) -> str:
        return f"sqlite:///:memory:#{self.schema_digest}"

    def query(self, sql: str) -> pd.DataFrame:
        with closing(sqlite3.connect(":memory:")) as connection:
            if self.content:
                connection.deserialize(self.content)
            return _read(connection, sql)


def locate_sqlite(connection: sqlite3.Connection) -> Location:
    try:
        cursor = connection.cursor()
        cursor.row_factory = None  # the user's may make dicts
        _, _, file = cursor.execute("pragma database_list").fetchall()[0]
        schema = cursor.execute("select sql from sqlite_master order by name").fetchall()
    except sqlite3.Error as error:
        raise refusal(f"the SQLite connection cannot be used ({error})", "connect again") from None
    if not file:
        return _copy_of(connection, schema)
    if connection.in_transaction:
        problem = "the SQLite connection has changes that are not committed, which no query would see"
        raise refusal(problem, "call its commit() or rollback() first")
    return SqliteLocation(str(Path(fsdecode(file)).resolve()))


def _copy_of(connection: sqlite3.Connection, schema: list[tuple[str]]) -> SqliteCopy:
    content = connection.serialize() if schema else b""  # SQLite cannot serialize an empty database
    return SqliteCopy(content, sha256(repr(schema).encode()).hexdigest()[:12])


def _read(connection: sqlite3.Connection, sql: str) -> pd.DataFrame:
    from .tables import table_of  # loads pandas, which is slow

    connection.execute("pragma query_only = on")
    connection.setlimit(sqlite3.SQLITE_LIMIT_ATTACHED, 0)  # `attach` and `vacuum into` would make files
    cursor = connection.execute(sql)
    return table_of(cursor.fetchall(), [column[0] for column in cursor.description or ()])
