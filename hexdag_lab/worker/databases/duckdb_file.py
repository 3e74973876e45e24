"""DuckDB. Its SQL can read and write any file, so an agent's queries run only inside the sandbox."""

from __future__ import annotations

import glob
import os
import shutil
import subprocess
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from dataclasses import dataclass, field
from itertools import count
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import TYPE_CHECKING, Any, NamedTuple

lazy import duckdb  # the user's own package

from hexdag_lab.core.base.errors import Refused
from hexdag_lab.core.runs.sandbox import GB
from hexdag_lab.worker.files.stamps import fixed_part

from .location import FileLocation, Params, refusal
lazy from . import duckdb_session, duckdb_views
lazy from .duckdb_rows import read_duckdb
lazy from .duckdb_schema import read_duckdb_schema
lazy from .schema import DatabaseSchema, quoted

if TYPE_CHECKING:
    import pandas as pd

MAX_COPY = 2 * GB  #: bytes
_LOG = ".wal"
_MEMORY = "memory"  #: the name of the database of `duckdb.connect()`
_MARKERS = ("_SUCCESS", "_metadata", "_common_metadata")  #: which Spark and Dask write beside their files
_DATABASES = """
select database_name, path, type = 'duckdb' and not encrypted, readonly, database_name in (
    select database_name from duckdb_tables() union select database_name from duckdb_schemas() where not internal)
from duckdb_databases() where not internal order by database_name
"""


class DuckDbSession(NamedTuple):
    """What a connection has, and a new one to its file lacks."""

    attached: tuple[tuple[str, str], ...] = ()  #: the name and path of each file; empty if there is only the main one
    memory_views: tuple[str, ...] = ()  #: the statements that make those of a database in memory
    settings: tuple[tuple[str, str], ...] = ()
    statements: tuple[str, ...] = ()  #: those that make variables and temporary views
    #: The absolute patterns that views read, and what has matched them. With that, a new file makes it another input.
    view_files: tuple[str, ...] = ()


@dataclass(frozen=True)
class DuckDbLocation(FileLocation):
    path: str  #: of the main file; empty if there are only views in memory
    session: DuckDbSession = field(default=DuckDbSession(), repr=False)

    dialect = "duckdb"

    @property
    def address(self) -> str:
        return f"duckdb:///{self.path or ':memory:'}"

    def paths(self) -> tuple[str, ...]:
        attached = (path for _, path in self.session.attached)
        folders = [folder for pattern in self.session.view_files if (folder := _own_folder(pattern))]
        files = [file for file in _matches(self.session.view_files) if not file.startswith(tuple(folders))]
        return tuple(dict.fromkeys(filter(None, [self.path, *attached, *folders, *files])))

    def query(self, sql: str, params: Params | None = None) -> pd.DataFrame:
        with self._connect() as connection:
            return read_duckdb(connection, sql, params)

    def schema(self) -> DatabaseSchema:
        with self._connect() as connection:
            return read_duckdb_schema(connection)

    @contextmanager
    def _connect(self) -> Iterator[Any]:
        session = self.session
        with ExitStack() as copies, self._open(copies) as connection:
            duckdb_session.run_in_any_order(connection, session.memory_views)
            duckdb_session.repeat(connection, dict(session.settings), session.statements)
            yield connection

    def _open(self, copies: ExitStack) -> Any:
        if self.path and not self.session.attached:
            return _open_file(self.path, copies)
        connection = duckdb.connect()  # an `attach` on the main file could change the user's own connection
        if _MEMORY in dict(self.session.attached):  # a file has taken that name
            connection.execute(f"attach ':memory:' as unused; use unused; detach {_MEMORY}")
        for name, path in self.session.attached:
            try:
                _attach(connection, name, path)
            except duckdb.Error as error:
                _attach(connection, name, _copy_if_held(path, error, copies))
        return connection


def _matches(patterns: tuple[str, ...]) -> list[str]:
    paths = {path for pattern in patterns for path in glob.iglob(pattern, recursive=True)}  # noqa: PTH207 (absolute)
    return sorted(filter(os.path.isfile, paths))


def _own_folder(pattern: str) -> str:
    """Return the folder of a pattern, with a final slash, if that has no other data. New files then count too."""
    folder = fixed_part(pattern).rstrip("/") + "/"
    if not Path(folder).is_dir():
        return ""
    matches = set(_matches((pattern,)))
    files = (entry for entry in Path(folder).rglob("[!.]*") if entry.is_file() and entry.name not in _MARKERS)
    return folder if matches and all(str(file) in matches for file in files) else ""


def _attach(connection: Any, name: str, path: str) -> None:
    connection.execute(f"attach {duckdb_session.text_constant(path)} as {quoted(name)} (read_only)")


def _open_file(path: str, copies: ExitStack) -> Any:
    try:
        try:
            return duckdb.connect(path, read_only=True)
        except duckdb.ConnectionException:  # this very process holds it for writing, or with a `config`
            return duckdb.connect(path)
    except duckdb.Error as error:
        return duckdb.connect(_copy_if_held(path, error, copies), read_only=True)


def _copy_if_held(path: str, error: Exception, copies: ExitStack) -> str:
    """While one connection holds a file for writing, no other can open it. Its log has the latest rows."""
    is_held_here = isinstance(error, duckdb.ConnectionException) or "file handle conflict" in str(error)
    if not is_held_here and "lock" not in str(error).replace("block", ""):
        raise error
    _check_size(path)
    folder = copies.enter_context(TemporaryDirectory())
    for file in filter(os.path.exists, (path, path + _LOG)):
        if is_held_here:  # a process that closes a file loses its lock on it
            subprocess.run(["cp", file, folder], check=True)
        else:
            shutil.copy(file, folder)
    return str(Path(folder, Path(path).name))


def _check_size(path: str) -> None:
    if Path(path).stat().st_size > MAX_COPY:
        problem = f"{path} is open for writing, so it would have to be copied, and it has over 2 GB"
        raise refusal(problem, f"close the connection, and give duckdb.connect({path!r}, read_only=True)")


# -- the user's connection


class _Database(NamedTuple):
    name: str
    path: str | None
    is_plain: bool  #: it is DuckDB's own, and needs no key
    is_read_only: bool
    has_tables: bool

    @property
    def is_file(self) -> bool:
        return Path(self.path or "").is_file()


def query_duckdb(connection: Any, sql: str, params: Params | None) -> pd.DataFrame:
    """Run a query beside the user's connection, whose databases may be in memory."""
    with _refusing_errors():
        _check_committed(connection, _databases_of(connection))
        setup = duckdb_session.read_setup(connection)
    with connection.duplicate() as cursor:
        duckdb_session.repeat(cursor, setup.settings, setup.statements)
        return read_duckdb(cursor, sql, params)


def locate_duckdb(connection: Any) -> DuckDbLocation:
    """Raises `Refused` if a query on the location could give other rows than on the connection."""
    with _refusing_errors():
        databases = _databases_of(connection)
        _check_committed(connection, databases)
        current = duckdb_session.value_of(connection, "current_database()")
        setup = duckdb_session.read_setup(connection)
        files = _files_of(databases, current, setup.views)
        with connection.duplicate() as cursor:
            view_paths = duckdb_views.paths_in_views(cursor, setup.views)
            duckdb_views.check_python_variables(cursor, setup.broken_views)
        duckdb_session.check_views(connection, setup)

    path = files.get(current) or next(iter(files.values()), "")
    is_main_file_alone = len(databases) == 1 and current == Path(path).name.partition(".")[0]
    settings = dict(setup.settings)
    if not is_main_file_alone:
        settings.setdefault("search_path", f"{quoted(current)}.main")
    folders = settings.get("file_search_path", "").split(",")
    patterns = tuple(_absolute(view_path, folders) for view_path in view_paths)
    session = DuckDbSession(
        attached=() if is_main_file_alone else tuple(files.items()),
        memory_views=tuple(view.sql for view in setup.views if view.database == _MEMORY and _MEMORY not in files),
        settings=tuple(settings.items()),
        statements=tuple(setup.statements),
        view_files=tuple(dict.fromkeys([*patterns, *map(glob.escape, _matches(patterns))])),
    )
    return DuckDbLocation(path, session)


def _absolute(pattern: str, folders: list[str]) -> str:
    """DuckDB looks in the working directory first, and then in the folders of its `file_search_path`."""
    if Path(pattern).expanduser().is_absolute() and glob.has_magic(pattern):
        _check_listable(str(Path(pattern).expanduser()))
    starts = (glob.escape(str(Path(folder).absolute())) for folder in ["", *folders])
    candidates = [os.path.normpath(Path(start, Path(pattern).expanduser())) for start in starts]
    return next((candidate for candidate in candidates if _matches((candidate,))), candidates[0])


def _check_listable(pattern: str) -> None:
    """A relative pattern finds its files in the sandbox's own folder. An absolute one needs the real folder."""
    if not _own_folder(os.path.normpath(pattern)):
        problem = f"a view reads {pattern}, and an agent may not list that folder, which has other files too"
        raise refusal(problem, "write the pattern relative to the working directory, or give its files a folder")


@contextmanager
def _refusing_errors() -> Iterator[None]:
    try:
        yield
    except duckdb.Error as error:
        fix = "call its rollback()" if isinstance(error, duckdb.TransactionException) else "connect again"
        raise refusal(f"the DuckDB connection cannot be used ({error})", fix) from None


def _databases_of(connection: Any) -> list[_Database]:
    with connection.duplicate() as cursor:
        return [_Database(*row) for row in cursor.execute(_DATABASES).fetchall()]


def _check_committed(connection: Any, databases: list[_Database]) -> None:
    if duckdb_session.has_rows_left(connection):  # these keep a transaction of their own open
        return
    first, second = (duckdb_session.value_of(connection, "txid_current()") for _ in range(2))
    if first == second and not all(database.is_read_only for database in databases):
        problem = "the DuckDB connection has an open transaction, whose changes no query would see"
        raise refusal(problem, "call its commit() or rollback() first")


def _files_of(databases: list[_Database], current: str, views: list[duckdb_session.DuckDbView]) -> dict[str, str]:
    """Return the path of each database. Of one in memory, only views can be repeated, and only for the usual one."""
    files = {}
    for database in databases:
        is_used = database.name == current or any(view.database == database.name for view in views)
        if not database.is_plain:
            problem = f"the attached database {database.name} is no plain file of DuckDB, so no query can reach it"
            raise refusal(problem, f"detach {database.name}, and give a connection to it, or its tables, as an input")
        if database.is_file:
            files[database.name] = str(Path(str(database.path)).resolve())
            if not database.is_read_only:
                _check_size(files[database.name])
        elif database.has_tables or (is_used and database.name != _MEMORY):
            raise _refusal_of_memory(database.name, current, databases)
    if not files and not views:
        raise refusal("this DuckDB database is in memory, and has no stored table", "give the tables themselves")
    return files


def _refusal_of_memory(name: str, current: str, databases: list[_Database]) -> Refused:
    stems = (f"data{number or ''}" for number in count())
    file = next(f"{stem}.duckdb" for stem in stems if not Path(f"{stem}.duckdb").exists())
    problem = f"the DuckDB database {name} is in memory, where no other process can read it"
    save = f"attach '{file}' as saved; copy from database {name} to saved"
    other = next((database.name for database in databases if database.name != name), None)
    if other is None:
        fix = f'con.execute("{save}; detach saved"), and give duckdb.connect("{file}")'
    else:  # it keeps its name and the other databases, which views may need
        swap = f"use {other}; detach saved; detach {name}; attach '{file}' as {name}"
        fix = f'con.execute("{save}; {swap}; use {current}"), and give con'
    return refusal(problem, f"save it to a file with {fix}")
