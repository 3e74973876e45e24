"""Reads what a connection of DuckDB has set up, so that another connection can repeat it.

A `cursor()` would not do: it has the same databases, but no schema, zone, variable or temporary object.
"""

from __future__ import annotations

import re
from collections.abc import Sequence
from functools import cache
from typing import Any, NamedTuple

import duckdb  # the user's own package

from hexdag_lab.core.base.data_secrets import is_secret_field

from .location import refusal
from .schema import quoted

#: Those that change the result of a query. See https://duckdb.org/docs/stable/configuration/overview
_SETTINGS = (
    "search_path",
    "TimeZone",
    "Calendar",
    "default_collation",
    "default_null_order",
    "default_order",
    "integer_division",
    "binary_as_string",
    "ieee_floating_point_ops",
    "scalar_subquery_error_on_multiple_rows",
    "preserve_identifier_case",
    "file_search_path",
)
_UTC = ("UTC", "Etc/UTC")
_REGISTERED_FRAME = re.compile(r"\b(pandas|arrow)_scan\(|__duckdb_source_")
_VIEWS = "select database_name, schema_name, view_name, sql from duckdb_views() where not internal order by view_oid"
_TABLES = "select database_name, table_name from duckdb_tables() where not internal"
_HIDING_MACROS = """select function_name from duckdb_functions()
group by all having bool_or(database_name = 'temp') and bool_or(database_name <> 'temp') order by all"""
_NEW_CONNECTION = "or give a new connection to the same database"


class DuckDbView(NamedTuple):
    database: str
    schema: str
    name: str
    sql: str  #: the statement that makes it

    @property
    def select(self) -> str:
        return f"from {quoted(self.database)}.{quoted(self.schema)}.{quoted(self.name)}"


class Setup(NamedTuple):
    """What a connection has, and a new one to the same databases lacks."""

    settings: dict[str, str]
    statements: list[str]  #: those that make its variables and its temporary views
    views: list[DuckDbView]  #: all that work on it, also the stored ones
    broken_views: list[DuckDbView]


def read_setup(connection: Any) -> Setup:
    """Raises `Refused` if what cannot be repeated hides a table. The connection is left as it is."""
    settings = _changed_settings(connection)
    if has_rows_left(connection):
        with connection.duplicate() as cursor:
            views = [DuckDbView(*row) for row in cursor.sql(_VIEWS).fetchall()]
            _check_unlisted(connection, views, cursor.sql(_TABLES).fetchall())
        statements = []
    else:
        views = [DuckDbView(*row) for row in connection.sql(_VIEWS).fetchall()]
        frames = [view for view in views if view.database == "temp" and _REGISTERED_FRAME.search(view.sql)]
        views = [view for view in views if view not in frames]
        _check_nothing_hidden(connection, views, frames)
        statements = _variables(connection, views)
    broken_views = [view for view in views if not _works(connection, view)]
    views = [view for view in views if view not in broken_views]
    statements += [view.sql for view in views if view.database == "temp"]
    return Setup(settings, statements, views, broken_views)


def repeat(connection: Any, settings: dict[str, str], statements: Sequence[str]) -> None:
    """Set a new connection up. It may share its databases with the user's, so only its session is changed."""
    for name, value in settings.items():
        connection.execute(f"set session {name} = {text_constant(value)}")
    run_in_any_order(connection, statements)


def run_in_any_order(connection: Any, statements: Sequence[str]) -> None:
    """After `create or replace`, a view may be older than one that it reads."""
    while statements:
        errors = {}
        for statement in statements:
            try:
                connection.execute(statement)
            except duckdb.CatalogException as error:
                errors[statement] = error
        if len(errors) == len(statements):
            raise errors[statements[0]]
        statements = list(errors)


def check_views(connection: Any, setup: Setup) -> None:
    """Refuse a connection with a view that needs one of its temporary tables, frames, macros or types."""
    with connection.duplicate() as cursor:
        try:
            repeat(cursor, setup.settings, setup.statements)
            for view in setup.views:
                cursor.sql(view.select)
        except duckdb.Error as error:
            reason = str(error).partition("\n")[0]
            problem = f"a view needs something that exists only in this DuckDB connection ({reason})"
            raise refusal(problem, "drop that view, and give its rows as a table, or store what it needs") from None


def value_of(connection: Any, expression: str) -> str:
    """Return the text of a constant. It is read as a column's name, since running a query would end a pending one."""
    name = f"""replace(({expression})::varchar, '"', '""')"""
    relation = connection.sql(f"""from query('select 1 as "_' || {name} || '"')""")
    return str(relation.columns[0]).removeprefix("_")


def text_constant(text: str) -> str:
    return "'" + text.replace("'", "''") + "'"


def _settings_of(connection: Any) -> dict[str, str]:
    return {name: value_of(connection, f"current_setting('{name}')") for name in _SETTINGS}


@cache
def _default_settings() -> dict[str, str]:
    with duckdb.connect() as connection:
        return _settings_of(connection)


def _changed_settings(connection: Any) -> dict[str, str]:
    settings = _settings_of(connection)
    changed = {name: value for name, value in settings.items() if value != _default_settings()[name]}
    if settings["TimeZone"] not in _UTC:  # a worker's machine may be in another zone
        changed["TimeZone"] = settings["TimeZone"]
    return changed


def has_rows_left(connection: Any) -> bool:
    """After `fetchone`, DuckDB checks another query, but does not run it."""
    try:
        connection.sql("select 1").fetchall()
    except duckdb.Error:
        return True
    return False


def _binds(connection: Any, sql: str) -> bool:
    try:
        connection.sql(sql)
    except duckdb.Error:
        return False
    return True


def _works(connection: Any, view: DuckDbView) -> bool:
    return "://" in view.sql or _binds(connection, view.select)  # DuckDB would call the host of a URL to find out


def _variables(connection: Any, views: list[DuckDbView]) -> list[str]:
    statements = []
    for name, value, kind in connection.sql("select name, value, type from duckdb_variables() order by 1").fetchall():
        if kind == '"NULL"' or value is None:
            continue
        if not is_secret_field(name, value):
            statements.append(f"set variable {quoted(name)} = {text_constant(value)}::{kind}")
        elif any(text_constant(name) in view.sql for view in views):
            raise refusal(f"a view needs the variable {name}, which holds a secret", "give its rows as a table")
    return statements


def _check_nothing_hidden(connection: Any, views: list[DuckDbView], frames: list[DuckDbView]) -> None:
    tables = connection.sql(_TABLES).fetchall()
    stored_names = {name.lower() for database, name in tables if database != "temp"}
    stored_names |= {view.name.lower() for view in views if view.database != "temp"}
    for database, name in tables:
        if database == "temp" and name.lower() in stored_names:
            problem = f"the temporary table {name} hides the stored one, and no other process can read it"
            raise refusal(problem, f"drop it with `drop table temp.{quoted(name)}`, {_NEW_CONNECTION}")
    for frame in frames:
        if frame.name.lower() in stored_names:
            problem = f"the registered frame {frame.name} hides the stored table, and no other process can read it"
            raise refusal(problem, f"call unregister({frame.name!r}), and give that frame as an input of its own")
    if macros := connection.sql(_HIDING_MACROS).fetchall():
        problem = f"the temporary macro {macros[0][0]} hides a function, and no other process can repeat it"
        raise refusal(problem, f"drop that macro, {_NEW_CONNECTION}")


def _check_unlisted(connection: Any, views: list[DuckDbView], tables: list[tuple[str, str]]) -> None:
    """A connection with rows left cannot list what it has, so each name that would matter is tried."""
    names = {name for _, name in tables} | {view.name for view in views}
    is_hiding = any(_binds(connection, f"from temp.main.{quoted(name)}") for name in names)
    if is_hiding or any("getvariable" in view.sql for view in views):
        problem = "the DuckDB connection has rows left to fetch, so its temporary objects cannot be read"
        raise refusal(problem, "call its fetchall() first")
