"""The worker's side: finds the engine for each server among an attempt's inputs."""

from __future__ import annotations

from dataclasses import replace
from typing import Any

from hexdag_lab.core.base.errors import NoRetry, Refused, SchemaError
from hexdag_lab.core.runs.attempt import Input, Task
from hexdag_lab.worker.services import WorkerServices
from hexdag_lab.worker.steps.scope import AttemptSuspended

from .database import replace_databases
from .engine_socket import serving_socket
from .engines import engine_from_environment
from .location import Location
from .routed_server import checked_sockets
from .server import ServerLocation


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
    checked_sockets[server.scope, server.input] = found


def is_served(server: ServerLocation, services: WorkerServices) -> bool:
    """Whether a server that has been checked can still be queried. The process with its engine may have ended."""
    return bool(server.variable) or serving_socket(services.engine_sockets or (), server.route) is not None


def _check_variable(server: ServerLocation, worker: str) -> None:
    try:
        engine_from_environment(server.variable, read_only_account=server.is_vouched_for)
    except Refused as refused:
        raise SchemaError(f"on worker {worker}, {refused}") from None
