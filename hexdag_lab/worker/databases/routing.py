"""The worker's side: finds the engine for each server among an attempt's inputs, and sends queries to it."""

from __future__ import annotations

from dataclasses import replace
from math import inf
from typing import TYPE_CHECKING, Any

from hexdag_lab.core.base.errors import NoRetry, Refused, SchemaError
from hexdag_lab.core.runs.attempt import Input, Task
from hexdag_lab.core.runs.surroundings import EngineSocket
from hexdag_lab.worker.services import WorkerServices, known_engine_sockets, own_engine_socket
from hexdag_lab.worker.steps.scope import AttemptSuspended

from .database import replace_databases
from .engine_socket import check_limited, forward, serving_socket
from .engines import engine_from_environment
from .location import Location, Params
from .query_line import Query, read_table
from .server import ServerLocation, ServerUnavailable
from .server_query import ServerQuery

if TYPE_CHECKING:
    import pandas as pd

_serving: dict[tuple[str, str], EngineSocket] = {}  # by scope and input, as the latest attempt has found it


def with_routes(value: Any, given: Input, services: WorkerServices) -> Any:
    """Return an input whose servers know their run and their place."""
    scope = services.engine_sockets[0].scope if services.engine_sockets else ""

    def routed(location: Location, place: str) -> Location:
        if not isinstance(location, ServerLocation) or location.variable:
            return location
        return replace(location, scope=scope, input=given.key + place)

    return replace_databases(value, routed)


def check_server(server: ServerLocation, task: Task, services: WorkerServices) -> None:
    """Suspend an attempt if no process has the engine of a server in its input. Fail it if it can never get one."""
    if task.confined is not None:
        problem = f"it cannot connect to {server.address} from its sandbox"
        raise NoRetry(SchemaError(f"{problem}; read the rows first, and give that table"))
    if server.variable:
        _check_variable(server, services.worker)
        return
    if services.engine_sockets is None:
        problem = f"a cluster of your own cannot reach your engine for {server.address}"
        raise NoRetry(SchemaError(f'{problem}; give hx.Database.from_environment("SHOP_URL") in its place'))
    found = serving_socket(services.engine_sockets, server.route)
    if found is None:
        raise AttemptSuspended("", lacks_login=server.route.name)
    _serving[server.scope, server.input] = found


def is_served(server: ServerLocation, services: WorkerServices) -> bool:
    """Whether a server that has been checked can still be queried. The process with its engine may have ended."""
    return bool(server.variable) or serving_socket(services.engine_sockets or (), server.route) is not None


def _check_variable(server: ServerLocation, worker: str) -> None:
    try:
        engine_from_environment(server.variable, read_only_account=server.is_vouched_for)
    except Refused as refused:
        raise SchemaError(f"on worker {worker}, {refused}") from None


def make_query(
    server: ServerLocation, sql: str, params: Params | None, seconds: float = inf, *, for_agent: bool = False
) -> Query:
    """Return a query that this worker can run."""
    if not server.variable:
        return forward(
            _sockets_for(server), server.route, {"sql": sql, "seconds": seconds, "for_agent": for_agent}, params
        )
    try:
        given = engine_from_environment(server.variable, read_only_account=server.is_vouched_for, checks_again=False)
    except Refused as refused:
        raise ServerUnavailable(str(refused)) from None
    if for_agent:
        check_limited(given)
    return ServerQuery(given, sql, params, seconds)


def _sockets_for(server: ServerLocation) -> list[EngineSocket]:
    """A database that has come as a result or as a constant was not checked, so any known process may have it."""
    checked = _serving.get((server.scope, server.input))
    if checked is not None and serving_socket([checked], server.route):
        return [checked]
    found = serving_socket([*own_engine_socket, *reversed(list(known_engine_sockets.values()))], server.route)
    return [each for each in (found, checked) if each is not None]


def query_on_worker(server: ServerLocation, sql: str, params: Params | None) -> pd.DataFrame:
    return read_table(make_query(server, sql, params))
