"""Finds out where an engine of SQLAlchemy leads, and how it logs in. Only the user's own process does this."""

from __future__ import annotations

import pickle
from concurrent.futures import Future
from contextlib import closing
from dataclasses import replace
from threading import Thread
from typing import Any, NamedTuple
from weakref import WeakKeyDictionary

from hexdag_lab.core.base.errors import Refused
from hexdag_lab.worker.services import known_logins

from . import postgresql
from .location import refusal
from .server import CONNECT_SECONDS, Login, ServerLocation, first_lines

#: The driver gets these from SQLAlchemy, or they would change how a query runs, or what its rows are.
_OWN_ARGUMENTS = frozenset({"context", "autocommit", "cursor_factory", "row_factory"})
_VOUCH = "If you are sure that this account cannot write, give hx.Database(engine, read_only_account=True)"
_POSTGRESQL_ACCOUNT = "create role reader login password '…'; grant pg_read_all_data to reader"


class _Account(NamedTuple):
    server: ServerLocation
    login: Login
    powerful_roles: list[str]


_accounts: WeakKeyDictionary[Any, _Account] = WeakKeyDictionary()  # by engine; a live run asks after every cell
_vouched_for: set[str] = set()  # addresses


def locate_server(engine: Any, *, read_only_account: bool, for_agents: bool) -> ServerLocation:
    """Return an engine's server, and keep its login for this process and its runs."""
    dialect = engine.dialect.name
    if for_agents and not read_only_account and dialect != postgresql.DIALECT:
        problem = f"only on PostgreSQL can the lab keep a query from writing, and this server is {dialect}"
        fix = "connect with an account that may only read, as after `grant select on shop.* to reader`"
        raise refusal(problem, f"{fix}. {_VOUCH}")
    server, login, powerful_roles = account = _accounts.get(engine) or _account_of(engine)
    if for_agents and not read_only_account and powerful_roles:
        raise _too_powerful(server, powerful_roles[0])
    _accounts[engine] = account
    if read_only_account:
        _vouched_for.add(server.address)
    is_limited = login.is_limited or server.address in _vouched_for
    known_logins[server.address] = pickle.dumps(replace(login, is_limited=is_limited))
    return server


def _too_powerful(server: ServerLocation, role: str) -> Refused:
    power = "is a superuser" if role == server.user else f"has the powers of {role}, like a superuser"
    problem = f"{server.user} {power}, so its queries could do harm even in a read-only transaction"
    return refusal(problem, f"make a reading account with `{_POSTGRESQL_ACCOUNT}`, and connect with that. {_VOUCH}")


def _account_of(engine: Any) -> _Account:
    url, dialect = engine.url, engine.dialect
    arguments, session = _try_to_connect(engine)
    _, from_url = dialect.create_connect_args(url)
    extra = {name: value for name, value in arguments.items() if from_url.get(name) != value}
    extra = {name: value for name, value in extra.items() if name not in _OWN_ARGUMENTS}
    try:
        pickle.dumps(extra)
    except Exception:  # pickling runs any class's own code
        problem = f"the engine's connect_args ({', '.join(extra)}) cannot be sent to a worker"
        raise refusal(problem, "give them as texts and numbers, such as the path of a certificate") from None

    text = url.render_as_string(hide_password=False)
    host = str(arguments.get("host") or url.host or "")
    port = str(arguments.get("port") or url.port or "")
    if session is None:
        user = str(arguments.get("user") or url.username or "")
        database = str(arguments.get("database") or url.database or "")
        return _Account(ServerLocation(dialect.name, host, port, database, user), Login(text, extra, {}, False), [])
    server = ServerLocation(dialect.name, host, port or "5432", session.database, session.user, session.search_path)
    login = Login(text, extra, session.settings, is_limited=not session.powerful_roles)
    return _Account(server, login, session.powerful_roles)


def _try_to_connect(engine: Any) -> tuple[dict[str, Any], postgresql.Session | None]:
    """Connect once, beside the engine's own pool. Return the arguments that the driver has got, and the session."""
    from sqlalchemy import event  # the user's own package

    calls: list[dict[str, Any]] = []
    session: Future[postgresql.Session | None] = Future()

    def note_arguments(dialect: Any, record: Any, positional: Any, arguments: dict[str, Any]) -> None:
        calls.append(dict(arguments))

    def connect() -> None:
        try:
            session.set_result(_new_session(engine))
        except Exception as error:  # each driver has its own
            session.set_exception(error)

    where = engine.url.set(query={}).render_as_string(hide_password=True).replace(":***@", "@")
    event.listen(engine, "do_connect", note_arguments)
    Thread(target=connect, name="hexdag-connect", daemon=True).start()  # a driver would wait for minutes
    try:
        error = session.exception(CONNECT_SECONDS)
    except TimeoutError:
        raise refusal(f"{where} has not answered within {CONNECT_SECONDS} s", "check the server") from None
    finally:
        event.remove(engine, "do_connect", note_arguments)
    if error is not None:
        raise refusal(f"cannot connect to {where}: {first_lines(error)}", "check the server and the engine's URL")
    if not calls:
        problem = "the engine connects through a function of its own, such as creator=, which a worker cannot repeat"
        raise refusal(problem, "make an engine with a URL, and connect_args= if you need them")
    return calls[-1], session.result()


def _new_session(engine: Any) -> postgresql.Session | None:
    pool = engine.pool.recreate()
    try:
        with closing(pool.connect()) as connection:
            return postgresql.session_of(connection.cursor()) if engine.dialect.name == postgresql.DIALECT else None
    finally:
        pool.dispose()
