"""What keeps a query from changing a PostgreSQL database. The server enforces it all, so it holds for any driver."""

from __future__ import annotations

import time
from collections.abc import Callable, Mapping, Sequence
from math import ceil, inf
from typing import Any, NamedTuple

DIALECT = "postgresql"

# psycopg2 would run "select 1; commit; delete …". PL/pgSQL opens a cursor only for a single statement that has rows.
_OPEN_CURSOR = """
do $$ declare result refcursor := 'hexdag_rows';
begin open result no scroll for execute pg_catalog.current_setting('hexdag.query'); end $$
"""
# Even in a read-only transaction, these roles reach the server's files, or end the sessions of others. A query can
# become any role of which its user is a member. See https://www.postgresql.org/docs/current/predefined-roles.html
_SESSION = """
select session_user, current_database(), current_setting('search_path'), current_setting('role'), array(
    select rolname::text from pg_roles
    where pg_has_role(session_user, oid, 'member') and (rolsuper or rolname in (
        'pg_read_server_files', 'pg_write_server_files', 'pg_execute_server_program', 'pg_signal_backend'))
    order by rolname <> session_user, rolname)
"""
_SETTINGS = """
select name, current_setting(name) from pg_settings
where source = 'session' and name not like '%transaction%' and name <> 'statement_timeout'
"""


class Session(NamedTuple):
    """What a new connection of the user's engine is like."""

    user: str
    database: str
    search_path: str
    settings: dict[str, str]
    powerful_roles: list[str]


def session_of(cursor: Any) -> Session:
    cursor.execute(_SESSION)
    user, database, search_path, role, powerful_roles = cursor.fetchone()
    cursor.execute(_SETTINGS)
    return Session(user, database, search_path, {**dict(cursor.fetchall()), "role": role}, powerful_roles)


def open_cursor(cursor: Any, sql: str, settings: Mapping[str, str], deadline: float) -> Callable[[int], Sequence[Any]]:
    """Begin one statement in a read-only transaction. Return a function that fetches so many of its rows."""

    def set_locally(name: str, value: str) -> None:
        cursor.execute("select pg_catalog.set_config(%s, %s, true)", (name, value))

    def execute_in_time(statement: str) -> None:
        if deadline < inf:  # the timeout starts again with each statement, and the query itself may have changed it
            milliseconds = ceil(1000 * (deadline - time.monotonic()))
            set_locally("statement_timeout", str(max(1, milliseconds)))
        cursor.execute(statement)

    def fetch(count: int) -> Sequence[Any]:
        execute_in_time(f"fetch {count} from hexdag_rows")
        rows: Sequence[Any] = cursor.fetchall()
        return rows

    cursor.execute("set transaction read only")
    # A cursor is otherwise planned for its first rows.
    for name, value in {**settings, "cursor_tuple_fraction": "1", "hexdag.query": sql}.items():
        set_locally(name, value)
    execute_in_time(_OPEN_CURSOR)
    return fetch
