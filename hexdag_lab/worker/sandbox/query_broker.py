"""`QueryBroker`: passes a sandbox's queries on to the engines of its task, so that no password or token goes in.

The sandbox sends a socket through its door for each query, as it does for a call of a model. See `query_line`.
"""

from __future__ import annotations

import socket
import threading
from collections.abc import Iterable
from contextlib import closing, suppress
from functools import partial
from typing import TYPE_CHECKING

from hexdag_lab.model_calls.broker.line import BrokerLine, line_of
from hexdag_lab.model_calls.formats.format import Json
from hexdag_lab.worker.databases.location import Params, QueryFailed
from hexdag_lab.worker.databases.query_line import ForwardedQuery, Query, Summary, answer, read_table, send_ending
from hexdag_lab.worker.databases.server import ServerLocation, ServerUnavailable, querying
lazy from hexdag_lab.worker.databases.routed_server import make_query

if TYPE_CHECKING:
    import pandas as pd

MAX_AT_ONCE = 4  #: queries of one try, each with a connection


class QueryBroker:
    """Serves one run of some code until `close`. A server ends each query after `seconds` at the latest.

    Attributes:
        door: The socket to hand to the sandbox.
        outage: Why a server could not be used. The task must fail, even if its code swallows the error.
        filtered_tables: The tables that the queries have read, and that row security filters.
    """

    def __init__(self, servers: Iterable[ServerLocation], seconds: float) -> None:
        self._servers = {repr(server): server for server in servers}
        self._seconds = seconds
        self._ours, self.door = socket.socketpair()
        self._queries: set[Query] = set()
        self._places = threading.Semaphore(MAX_AT_ONCE)
        self.outage = ""
        self.filtered_tables: set[str] = set()
        threading.Thread(target=self._accept, name="hexdag-queries", daemon=True).start()

    def close(self) -> None:
        with suppress(OSError):
            self._ours.shutdown(socket.SHUT_RDWR)
        self.door.close()
        for query in list(self._queries):
            query.cancel()

    def _accept(self) -> None:
        with self._ours, suppress(OSError):
            while self._places.acquire() and (received := socket.recv_fds(self._ours, 1, 1))[0]:
                threading.Thread(target=self._serve, args=received[1:2], name="hexdag-query", daemon=True).start()

    def _serve(self, descriptors: list[int]) -> None:
        line = line_of(descriptors)
        try:
            if line is not None:
                with closing(line), suppress(OSError):
                    self._answer(line)
        finally:
            self._places.release()

    def _answer(self, line: BrokerLine) -> None:
        ending = answer(line, line.receive_head(), self._query)
        if isinstance(ending, ServerUnavailable):
            self.outage = str(ending)
        if isinstance(ending, Summary):
            self.filtered_tables.update(ending.filtered_tables)
        send_ending(line, ending)

    def _query(self, request: Json, params: Params | None) -> Query:
        server = self._servers.get(str(request.get("server")))
        if server is None:
            raise QueryFailed("this task was not given that database")
        query = make_query(server, str(request.get("sql")), params, self._seconds, for_agent=True)
        self._queries.add(query)
        return query


def send_queries_through(door: socket.socket) -> None:
    """In a sandbox: hand all queries of servers to the broker."""
    querying.in_sandbox = partial(_ask_broker, door)


def _ask_broker(door: socket.socket, server: ServerLocation, sql: str, params: Params | None) -> pd.DataFrame:
    ours, theirs = socket.socketpair()
    with theirs:
        socket.send_fds(door, [b"q"], [theirs.fileno()])
    request = {"server": repr(server), "sql": sql}
    return read_table(ForwardedQuery(BrokerLine(ours), request, params, gone="the try has ended"))
