"""PostgreSQL: what a session is like, and what keeps a query from changing the database, whatever the driver."""

from __future__ import annotations

import re
from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import contextmanager, suppress
from datetime import UTC, date, datetime
from functools import partial
from math import ceil, inf
from time import monotonic
from typing import Any

from .location import Params, QueryFailed
from .server_kind import TEMPORARY_TABLES, UNCOMMITTED_WRITES, RowStream, ServerKind, Session
lazy from .parameters import bind_for_postgresql

# psycopg2 would run "select 1; commit; delete …". PL/pgSQL opens a cursor only for a single statement that has rows.
_OPEN_CURSOR = """
do $$ declare result refcursor := 'hexdag_rows';
begin open result no scroll for execute pg_catalog.current_setting('hexdag.query'); end $$
"""
# Even in a read-only transaction, these roles reach the server's files, end the sessions of others, or drop replication
# slots. A query can become any role of which its user is a member.
# See https://www.postgresql.org/docs/current/predefined-roles.html
_POWERFUL_ROLE = """
select rolname::text, rolsuper from pg_roles
where pg_has_role(session_user, oid, 'member') and (rolsuper or rolreplication or rolname in (
    'pg_read_server_files', 'pg_write_server_files', 'pg_execute_server_program', 'pg_signal_backend'))
order by rolname <> session_user, rolname limit 1
"""
# `pg_settings` lacks a name such as app.tenant. But if that chooses rows, a policy, a function or a view reads it.
# The oids below 16384 are built in, and 2077 and 3294 are those of `current_setting`.
_CUSTOM_NAMES = r"""
select distinct lower((regexp_matches(source, $$current_setting\s*\(\s*'(\w+\.[\w.]+)'$$, 'gi'))[1]) from (
    select pg_get_expr(polqual, polrelid) from pg_policy
    union all select pg_get_functiondef(oid) from pg_proc
    where oid >= 16384 and prokind = 'f' and prorettype <> 'trigger'::regtype
    union all select pg_get_ruledef(oid) from pg_rewrite
    where oid >= 16384 and ev_action::text ~ ':funcid (2077|3294) ') sources (source)
"""
_CHOSEN = ("role", "search_path", "TimeZone")
_SETTINGS = """
select name, coalesce(current_setting(name, true), '') from unnest(string_to_array(%s, ' ')) name
union all select name, setting from pg_settings
where context in ('user', 'superuser') and name !~ '^(default_)?transaction_|^application_name$'
union all select %s, exists(select from pg_class where relnamespace = pg_my_temp_schema())::text
union all select %s, (txid_current_if_assigned() is not null)::text
"""
# A statement holds a lock on each table that it has read, also through a view or a function.
_FILTERED_TABLES = """
select oid::regclass::text from pg_class where relrowsecurity and row_security_active(oid)
and oid in (select relation from pg_locks where pid = pg_backend_pid()) order by 1
"""
# Should the user's process die, the server notices that. Only some systems can.
_WATCH_CLIENT = """
select set_config(name, '1s', true) from pg_settings
where name = 'client_connection_check_interval' and version() ~ 'linux|darwin'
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
where lanname not in ('internal', 'c') and substring(lower(proname) from '[a-z0-9_]+') = any(string_to_array(%s, ' '))
union all select pg_get_viewdef(oid) from pg_class
where relkind = 'v' and substring(lower(relname) from '[a-z0-9_]+') = any(string_to_array(%s, ' '))
"""
#: psycopg2's values for infinite dates, by the oids of date, timestamp and timestamptz
_INFINITIES: dict[int, dict[str, date]] = {
    1082: {"-infinity": date.min, "infinity": date.max},
    1114: {"-infinity": datetime.min, "infinity": datetime.max},  # noqa: DTZ901 (it has no zone)
    1184: {"-infinity": datetime.min.replace(tzinfo=UTC), "infinity": datetime.max.replace(tzinfo=UTC)},
}


class PostgreSql(ServerKind):
    is_guarded = True
    has_cursors = True
    default_port = "5432"
    settings_advice = 'put that into the engine, as with connect_args={"options": "-c search_path=eu"}'

    def session_of(self, connection: Any, like: Session | None = None) -> Session:
        if like is None:
            like = _account_of(connection)
        arguments = (" ".join(like.chosen), TEMPORARY_TABLES, UNCOMMITTED_WRITES)
        settings = dict(connection.exec_driver_sql(_SETTINGS, arguments).all())
        return like._replace(settings=settings, zone=settings["TimeZone"])

    @contextmanager
    def start(self, connection: Any, sql: str, params: Params | None, seconds: float) -> Iterator[RowStream]:
        if params is not None:
            sql = bind_for_postgresql(sql, params)
        limit = connection.exec_driver_sql("select setting::int from pg_settings where name = 'statement_timeout'")
        account_seconds = limit.scalar() / 1000 or inf
        driver = connection.connection.driver_connection
        cursor = driver.cursor()
        for listener in connection.dispatch.before_cursor_execute:  # the statement will not pass SQLAlchemy
            sql, _ = listener(connection, cursor, sql, (), limit.context, False)
        if driver.autocommit:
            driver.autocommit = False
        if hasattr(driver, "prepare_threshold"):  # behind a pooler, a prepared statement would outlive the connection
            driver.prepare_threshold = None
        if hasattr(driver, "register_in_adapter"):  # pg8000 would give infinite dates as texts
            for oid, limits in _INFINITIES.items():
                driver.register_in_adapter(oid, partial(_read_date, limits, driver.pg_types[oid]))

        statements = _TimedStatements(cursor, min(seconds, account_seconds))
        cursor.execute("set transaction read only")
        cursor.execute("savepoint hexdag")
        try:
            cursor.execute(_WATCH_CLIENT)
            statements.set_locally("cursor_tuple_fraction", "1")  # a cursor is otherwise planned for its first rows
            statements.set_locally("hexdag.query", sql)
            if statements.rows(_MAY_MOVE_SEQUENCES)[0][0]:
                _refuse_resets(sql, statements.rows)
            statements.execute(_OPEN_CURSOR)
            yield RowStream(
                lambda count: statements.rows(f"fetch {count} from hexdag_rows"),
                lambda: cursor.description,
                lambda: [name for (name,) in statements.rows(_FILTERED_TABLES)],
            )
        finally:  # an advisory lock outlives a rollback, and behind a pooler also the connection
            with suppress(Exception):  # the connection may be lost
                cursor.execute("rollback to savepoint hexdag")
                cursor.execute("select pg_catalog.pg_advisory_unlock_all()")

    def canceller(self, connection: Any, connect: Callable[[], Any]) -> Callable[[], object]:
        driver = connection.connection.driver_connection
        if hasattr(driver, "cancel"):
            return driver.cancel_safe if hasattr(driver, "cancel_safe") else driver.cancel  # type: ignore[no-any-return]
        process = connection.exec_driver_sql("select pg_backend_pid()").scalar()

        def cancel() -> None:  # behind a pooler, the process may work for somebody else by now
            with connect() as other:
                ours = f"pid = {process:d} and query ~ 'hexdag_rows'"
                other.exec_driver_sql(f"select pg_cancel_backend(pid) from pg_stat_activity where {ours}")

        return cancel


def _account_of(connection: Any) -> Session:
    """Return a session without its settings."""
    run = connection.exec_driver_sql
    user, database = run("select session_user::text, current_database()::text").one()
    info = getattr(connection.connection.driver_connection, "info", None)  # only drivers on libpq have it
    host, port, options = ("", "", "") if info is None else (info.host, str(info.port), info.options)
    custom_names = {*run(_CUSTOM_NAMES).scalars(), *re.findall(r"(\w+\.[\w.]+)=", options.lower())}
    role = run(_POWERFUL_ROLE).first()
    power = "" if role is None else _power_of(user, *role)
    return Session(user, database, {}, (*_CHOSEN, *custom_names), host=host, port=port, power=power)


def _power_of(user: str, role: str, is_superuser: bool) -> str:
    if role != user:
        return f"has the powers of {role}, like a superuser"
    return "is a superuser" if is_superuser else "has REPLICATION, like a superuser"


class _TimedStatements:
    """Runs the statements of one query. Together they get `seconds`, although the server's limit is for each."""

    def __init__(self, cursor: Any, seconds: float) -> None:
        self._cursor, self._seconds_left = cursor, seconds

    def set_locally(self, name: str, value: str) -> None:
        self._cursor.execute("select pg_catalog.set_config(%s, %s, true)", (name, value))

    def execute(self, statement: str, *parameters: Any) -> None:
        if self._seconds_left < inf:  # each time, since the query itself may have changed the limit
            self.set_locally("statement_timeout", str(max(1, ceil(1000 * self._seconds_left))))
        started = monotonic()
        self._cursor.execute(statement, *parameters)
        self._seconds_left -= monotonic() - started

    def rows(self, statement: str, *parameters: Any) -> Sequence[Any]:
        self.execute(statement, *parameters)
        try:
            rows: Sequence[Any] = self._cursor.fetchall()
        except Exception as error:
            if "infinity" not in str(error) or not hasattr(self._cursor, "adapters"):
                raise
            _accept_infinity(self._cursor.adapters)
            rows = self._cursor.fetchall()
        return rows


def _read_date(infinities: Mapping[str, date], read_finite: Callable[[str], date], text: str) -> date:
    return infinities.get(text) or read_finite(text)


def _accept_infinity(adapters: Any) -> None:
    """Let psycopg 3 read infinite dates. That is too slow for every query.

    See https://www.psycopg.org/psycopg3/docs/advanced/adapt.html#example-handling-infinity-date"""
    from psycopg.adapt import Loader  # the user's own package
    from psycopg.pq import Format

    usual_loaders = {oid: adapters.get_loader(oid, Format.TEXT) for oid in _INFINITIES}

    class InfinityLoader(Loader):
        def __init__(self, oid: int, context: Any = None) -> None:
            super().__init__(oid, context)
            self._usual = usual_loaders[oid](oid, context)

        def load(self, data: Any) -> Any:
            return _INFINITIES[self.oid].get(str(data, "ascii")) or self._usual.load(data)

    for oid in _INFINITIES:
        adapters.register_loader(oid, InfinityLoader)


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
        sql = "\n".join(definition for (definition,) in rows_of(_DEFINITIONS, (" ".join(names),) * 2))
