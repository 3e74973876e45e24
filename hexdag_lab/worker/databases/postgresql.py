"""What keeps a query from changing a PostgreSQL database. None of it depends on the driver."""

from __future__ import annotations

import re
import time
from collections.abc import Callable, Mapping, Sequence
from math import ceil, inf
from typing import Any, NamedTuple

from .location import QueryFailed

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
# Before PostgreSQL 16, a query can reset the read-only mode, even in a subtransaction. Its writes are still rolled
# back, but a sequence stays moved. That takes a right to a sequence or a table, or a function with its owner's rights.
_MAY_MOVE_SEQUENCES = """
select current_setting('server_version_num')::int < 160000 and (exists(select from pg_proc where prosecdef) or exists(
    select from pg_class c, pg_roles r where pg_has_role(session_user, r.oid, 'member') and case c.relkind
        when 'S' then has_sequence_privilege(r.oid, c.oid, 'usage, update')
        else has_any_column_privilege(r.oid, c.oid, 'insert') end))
"""
_RESETS = re.compile(
    r"""\bset_config"?\s*(?=[(/-])(?!\(\s*'(?!transaction_read_only)[\w.]+'\s*,)  # unless it names another setting
    | \b(re)?set\s+(local\s+|session\s+)?"?transaction_read_only | \A(?=.*\bupdate\b).*?\bpg_settings\b
    | \b(query_to_xml(schema|_and_xmlschema)?|ts_stat|ts_rewrite|crosstab\d?|connectby|xpath_table)\b  # runs a text
    | \bu&"  # a name with escapes""",
    re.IGNORECASE | re.DOTALL | re.VERBOSE,
)
# A name is found by its first word, since one in quotes may have spaces and accents.
_DEFINITIONS = """
select pg_get_functiondef(p.oid) from pg_proc p join pg_language l on l.oid = prolang
where lanname not in ('internal', 'c') and substring(lower(proname) from '[a-z0-9_]+') = any(%(names)s)
union all select pg_get_viewdef(oid) from pg_class
where relkind = 'v' and substring(lower(relname) from '[a-z0-9_]+') = any(%(names)s)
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

    def execute_in_time(statement: str, *parameters: Any) -> None:
        if deadline < inf:  # the timeout starts again with each statement, and the query itself may have changed it
            milliseconds = ceil(1000 * (deadline - time.monotonic()))
            set_locally("statement_timeout", str(max(1, milliseconds)))
        cursor.execute(statement, *parameters)

    def rows_of(statement: str, *parameters: Any) -> Sequence[Any]:
        execute_in_time(statement, *parameters)
        rows: Sequence[Any] = cursor.fetchall()
        return rows

    cursor.execute("set transaction read only")
    # A cursor is otherwise planned for its first rows.
    for name, value in {**settings, "cursor_tuple_fraction": "1", "hexdag.query": sql}.items():
        set_locally(name, value)
    if rows_of(_MAY_MOVE_SEQUENCES)[0][0]:
        _refuse_resets(sql, rows_of)
    execute_in_time(_OPEN_CURSOR)
    return lambda count: rows_of(f"fetch {count} from hexdag_rows")


def _refuse_resets(sql: str, rows_of: Callable[..., Sequence[Any]]) -> None:
    """Search a query, and the functions and views that it names at any depth, for a way out of the read-only mode."""
    seen_names: set[str] = set()
    while sql:
        if reset := _RESETS.search(sql):
            problem = (
                f"the query uses `{reset[0].split()[-1]}`, which could end the read-only mode before PostgreSQL 16"
            )
            raise QueryFailed(f"{problem}; write it without that, or connect with an account that may only read")
        names = set(re.findall("[a-z0-9_]+", sql.lower())) - seen_names
        seen_names |= names
        sql = "\n".join(definition for (definition,) in rows_of(_DEFINITIONS, {"names": list(names)}))
