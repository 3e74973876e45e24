"""MySQL and MariaDB. Only the account's rights keep a query from writing there."""

from __future__ import annotations

from collections.abc import Callable, Iterator
from contextlib import contextmanager
from math import ceil, inf
from typing import Any

from .location import Params
from .server_kind import TEMPORARY_TABLES, UNCOMMITTED_WRITES, RowStream, ServerKind, Session

#: The others of the 600 variables change no result, or differ between any two connections.
_VARIABLES = (
    "time_zone", "sql_mode", "collation_connection", "lc_time_names", "div_precision_increment",
    "group_concat_max_len", "default_week_format", "sql_select_limit", "system_versioning_asof",
)  # fmt: skip
_WRITES = ("insert", "insert_select", "update", "update_multi", "delete", "delete_multi", "replace", "load")
_OWN_VARIABLES = "variables"


class MySql(ServerKind):
    settings_advice = 'put that into the engine, as with connect_args={"init_command": "set time_zone = \'+01:00\'"}'

    def session_of(self, connection: Any, like: Session | None = None) -> Session:
        was_open = connection.in_transaction()
        run = connection.exec_driver_sql
        settings = dict(run(f"show session variables where variable_name in {_VARIABLES}").all())
        user, database = run("select current_user(), coalesce(database(), '')").one()
        settings["database"] = database
        if connection.dialect.is_mariadb or connection.dialect.server_version_info >= (8,):
            settings["role"] = run("select current_role()").scalar() or ""
        if connection.dialect.is_mariadb:  # MySQL shows these only to an administrator
            variables = run("select variable_name, variable_value from information_schema.user_variables order by 1")
            settings[_OWN_VARIABLES] = repr([tuple(row) for row in variables if row[1] is not None] or "")
        chosen = list(settings)

        # Neither server lists a session's temporary tables or writes, but both count its statements.
        counts = {name: int(count) for name, count in run("show session status where variable_name rlike '^Com_'")}
        dropped = counts.get("Com_drop_temporary_table", 0) + counts["Com_drop_table"]
        settings[TEMPORARY_TABLES] = str(counts.get("Com_create_temporary_table", 0) > dropped)
        settings[UNCOMMITTED_WRITES] = str(was_open and any(counts.get(f"Com_{kind}") for kind in _WRITES))
        return Session(connection.engine.url.username or user.rpartition("@")[0], database, settings, chosen)

    @contextmanager
    def start(self, connection: Any, sql: str, params: Params | None, seconds: float) -> Iterator[RowStream]:
        if seconds < inf:  # for the case that this process dies, and so cannot end the query
            is_mariadb = connection.dialect.is_mariadb
            name, limit = (
                ("max_statement_time", seconds) if is_mariadb else ("max_execution_time", ceil(1000 * seconds))
            )
            connection.exec_driver_sql(f"set {name} = least({limit}, if(@@{name} > 0, @@{name}, {limit}))")
        connection.exec_driver_sql("set autocommit = 0")  # also the driver's own
        with super().start(connection, sql, params, seconds) as rows:
            yield rows

    def canceller(self, connection: Any, connect: Callable[[], Any]) -> Callable[[], object]:
        number = connection.exec_driver_sql("select connection_id()").scalar()

        def kill() -> None:  # any account may end its own queries
            with connect() as other:
                other.exec_driver_sql(f"kill query {number:d}")

        return kill
