"""`RoutedServer`: sends the queries for a stored server to the engine that serves it."""

from __future__ import annotations

from math import inf
from typing import TYPE_CHECKING

from hexdag_lab.core.base.errors import Refused
from hexdag_lab.core.runs.surroundings import EngineSocket
from hexdag_lab.worker.services import known_engine_sockets, own_engine_socket

from .engine_socket import check_limited, forward, serving_socket
from .engines import engine_from_environment
from .location import Location, Params
from .query_line import Query, read_table
from .schema import DatabaseSchema
from .server import ServerLocation, ServerUnavailable
from .server_query import ServerQuery
from .server_schema import read_server_schema

if TYPE_CHECKING:
    import pandas as pd

checked_sockets: dict[tuple[str, str], EngineSocket] = {}  # by scope and input, as the latest attempt has found it


class RoutedServer(Location):
    """A server as a process outside of the sandbox reaches it."""

    def __init__(self, server: ServerLocation) -> None:
        self._server = server
        self.dialect = server.dialect

    @property
    def address(self) -> str:
        return self._server.address

    def query(self, sql: str, params: Params | None = None) -> pd.DataFrame:
        return read_table(make_query(self._server, sql, params))

    def schema(self) -> DatabaseSchema:
        return read_server_schema(self)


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
    checked = checked_sockets.get((server.scope, server.input))
    if checked is not None and serving_socket([checked], server.route):
        return [checked]
    found = serving_socket([*own_engine_socket, *reversed(list(known_engine_sockets.values()))], server.route)
    return [each for each in (found, checked) if each is not None]
