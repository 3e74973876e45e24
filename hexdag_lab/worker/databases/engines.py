"""Checks an engine or a `Connection` of SQLAlchemy: a new connection must be like the user's, and safe for agents."""

from __future__ import annotations

import os
from collections.abc import Iterator
from contextlib import ExitStack, closing, suppress
from contextvars import copy_context
from dataclasses import replace
from functools import lru_cache
from typing import Any
from weakref import WeakKeyDictionary

from hexdag_lab.core.base.errors import Refused
from hexdag_lab.core.base.secrets import is_secret_name
from hexdag_lab.core.base.wording import listed

from .location import refusal
from .mysql import MySql
from .postgresql import PostgreSql
from .server import ServerLocation, short_digest
from .server_kind import TEMPORARY_TABLES, UNCOMMITTED_WRITES, ServerKind, Session
from .server_query import GivenEngine, first_lines, in_time, own_connection

_KINDS: dict[str, ServerKind] = {"postgresql": PostgreSql(), "mysql": MySql(), "mariadb": MySql()}
_SHARED_POOLS = ("StaticPool", "SingletonThreadPool", "AssertionPool")
_POSTGRESQL_ACCOUNT = (
    "create role reader login password '…'; grant usage on schema public to reader; "
    "grant select on all tables in schema public to reader"
)

_sessions: WeakKeyDictionary[Any, Session | None] = WeakKeyDictionary()  # by engine, as it was last given


def check_engine(connectable: Any, *, read_only_account: bool, checks_again: bool = True) -> GivenEngine:
    """Return an engine or a `Connection` as queries need it, or raise `Refused`.

    Without `checks_again`, the server is only asked about an engine that is new."""
    engine = connectable.engine
    kind = _KINDS.get(engine.dialect.name, ServerKind())
    if checks_again or engine not in _sessions:
        _sessions[engine] = _checked_session(connectable, kind)
    session = _sessions[engine]
    is_limited = read_only_account or (kind.is_guarded and session is not None and not session.power)
    return GivenEngine(engine, kind, _server_of(engine, kind, session), session, is_limited, copy_context())


def check_for_agents(given: GivenEngine) -> None:
    """Raise `Refused` if a query could do harm, and the owner has not vouched for the account."""
    if given.is_limited:
        return
    server = given.server
    call = f"hx.Database.from_environment({server.variable!r}" if server.variable else "hx.Database(engine"
    vouch = f"If you are sure that this account cannot write, give {call}, read_only_account=True)"
    if given.session is None or not given.kind.is_guarded:
        problem = f"only on PostgreSQL can the lab keep a query from writing, and this server is {server.dialect}"
        fix = "connect with an account that may only read, as after `grant select on shop.* to reader`"
        raise refusal(problem, f"{fix}. {vouch}")
    problem = f"{server.user} {given.session.power}, so its queries could do harm even in a read-only transaction"
    raise refusal(problem, f"make a reading account with `{_POSTGRESQL_ACCOUNT}`, and connect with that. {vouch}")


def engine_from_environment(variable: str, *, read_only_account: bool, checks_again: bool = True) -> GivenEngine:
    """Return this process's engine for the URL in a variable, or raise `Refused`."""
    if not os.environ.get(variable):
        fix = "set it to the database's URL, as in postgresql+psycopg://reader:…@host/shop"
        raise refusal(f"the environment variable {variable} is not set", fix)
    engine = _engine_for(variable, os.environ[variable])
    given = check_engine(engine, read_only_account=read_only_account, checks_again=checks_again)
    return given._replace(server=replace(given.server, variable=variable, is_vouched_for=read_only_account))


@lru_cache(maxsize=16)
def _engine_for(variable: str, url: str) -> Any:
    try:
        import sqlalchemy  # the user's own package

        engine = sqlalchemy.create_engine(url, poolclass=sqlalchemy.NullPool)
    except ImportError as error:
        raise refusal(f"{variable} needs the package {error.name}", "install it where the workers run") from None
    except Exception:  # its message may quote the password
        fix = "write it like postgresql+psycopg://reader:…@host/shop"
        raise refusal(f"{variable} has no URL that SQLAlchemy can use", fix) from None
    if engine.dialect.name in ("sqlite", "duckdb"):
        raise refusal(f"{variable} names a file, and no server", "give a connection to that file itself")
    return engine


def _server_of(engine: Any, kind: ServerKind, session: Session | None) -> ServerLocation:
    url = engine.url
    host = url.host or str(url.query.get("host", ""))
    port = str(url.port or url.query.get("port", ""))
    if session is None:  # as on Snowflake, the URL may still name a role
        options = sorted(item for item in url.query.items() if not is_secret_name(item[0]))
        server = ServerLocation(engine.dialect.name, host, port, url.database or "", url.username or "")
        return replace(server, settings=short_digest(options))
    host, port = host or session.host, port or session.port or kind.default_port
    server = ServerLocation(engine.dialect.name, host, port, session.database, session.user)
    return replace(server, settings=short_digest(session.chosen_settings()))


def _checked_session(connectable: Any, kind: ServerKind) -> Session | None:
    """Return what a new connection is like. Raise `Refused` if the user's own differs from that."""
    engine = connectable.engine
    if type(engine.pool).__name__ in _SHARED_POOLS:
        problem = "this engine's pool shares one connection, and a query needs one of its own"
        raise refusal(problem, "make the engine without poolclass=")
    try:
        session = in_time(lambda: _new_session(engine, kind))
    except Refused:
        raise
    except Exception as error:  # each driver has its own
        if connectable is engine and engine in _sessions:  # the run may start, and use the server once it is back
            return _sessions[engine]
        where = engine.url.set(query={}).render_as_string(hide_password=True).replace(":***@", "@")
        fix = "check the server and the engine's URL"
        raise refusal(f"cannot connect to {where}: {first_lines(error)}", fix) from None

    is_connection = connectable is not engine and not connectable.closed
    if session is None:
        if is_connection:
            raise refusal("the lab cannot see what was set on this Connection", "give its engine")
        return None
    own_sessions = (
        [_session_of(connectable, kind, session)] if is_connection else _pooled_sessions(engine, kind, session)
    )
    if differences := {name: None for own in own_sessions for name in own.differences(session)}:
        raise _unlike_new(list(differences), kind, is_connection=is_connection)
    return session


def _new_session(engine: Any, kind: ServerKind) -> Session | None:
    if engine not in _sessions:
        _check_creator(engine.pool)
    with own_connection(engine) as connection:
        return kind.session_of(connection)


def _check_creator(pool: Any) -> None:
    """Refuse a `creator=` that always returns the user's own connection, before a pool has reset or closed that."""
    if getattr(pool._creator, "__module__", "") == "sqlalchemy.engine.create":
        return
    first, second = pool._invoke_creator(None), pool._invoke_creator(None)
    if first is second:
        problem = "this engine's creator= shares one connection, and a query needs one of its own"
        raise refusal(problem, "let it open a new connection at each call")
    with closing(first), closing(second):
        pass


def _session_of(connection: Any, kind: ServerKind, new: Session) -> Session:
    """Return the session of the user's own `Connection`, and leave its transaction as it is."""
    was_open = connection.in_transaction()
    try:
        return kind.session_of(connection, new) or new
    except Exception as error:  # each driver has its own
        problem = f"this Connection cannot be used: {first_lines(error)}"
        raise refusal(problem, "call its rollback(), or give its engine") from None
    finally:
        if not was_open:
            connection.rollback()


def _pooled_sessions(engine: Any, kind: ServerKind, new: Session) -> Iterator[Session]:
    """Yield the sessions that the user's next queries could get. On this thread, since a listener may read its data."""
    idle_count = engine.pool.checkedin() if hasattr(engine.pool, "checkedin") else 0
    with ExitStack() as stack:
        connections = [stack.enter_context(engine.connect()) for _ in range(idle_count)]
        for connection in connections or [stack.enter_context(own_connection(engine))]:
            with suppress(Refused):  # the server has closed it, and the pool now replaces it
                yield _session_of(connection, kind, new)


def _unlike_new(names: list[str], kind: ServerKind, *, is_connection: bool) -> Refused:
    owner = "this Connection" if is_connection else "a connection of this engine"
    problem = f"{owner} has its own {listed(names)}, which a query on a new connection would not see"
    fixes = {
        UNCOMMITTED_WRITES: "call commit() or rollback()",
        TEMPORARY_TABLES: "drop the temporary tables, and give their rows as a DataFrame",
    }
    advice = [fixes[name] for name in names if name in fixes]
    if set(names) - fixes.keys():
        undo = "give that engine" if is_connection else "call engine.dispose() to undo a SET"
        advice.append(f"{kind.settings_advice}, {'and' if is_connection else 'or'} {undo}")
    return refusal(problem, "; ".join(advice))
