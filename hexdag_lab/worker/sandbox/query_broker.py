"""`QueryBroker`: runs a sandbox's queries on a server, in the worker's own process, so that no password goes in.

The sandbox sends a socket through its door for each query, as it does for a call of a model. What it writes there is
JSON, and is not trusted. The table goes back as a pickle.
"""

from __future__ import annotations

import pickle
import socket
import threading
import time
from collections.abc import Iterable
from contextlib import closing, suppress
from functools import partial
from typing import TYPE_CHECKING

from hexdag_lab.model_calls.broker.line import BrokerLine, line_of
from hexdag_lab.pickling.stored_pickles import load_stored
from hexdag_lab.worker.databases.location import Params, QueryFailed
from hexdag_lab.worker.databases.server import ServerLocation, ServerQuery, ServerUnavailable, route
lazy from hexdag_lab.worker.databases.parameters import params_from_text, params_to_text

if TYPE_CHECKING:
    import pandas as pd

MAX_AT_ONCE = 4  #: queries of one try, each with a connection
CHUNK = 2**24  #: bytes of a frame


class QueryBroker:
    """Serves one run of some code until `close`. Should this process die, the server ends each query after `seconds`.

    Attributes:
        door: The socket to hand to the sandbox.
        outage: Why a server could not be used. The task must fail, even if its code swallows the error.
    """

    def __init__(self, servers: Iterable[ServerLocation], seconds: float) -> None:
        self._servers = {_name_of(server): server for server in servers}
        self._seconds = seconds
        if unsafe := [server.address for server in self._servers.values() if not server.login.is_limited]:
            fix = "give its engine itself as an input, which says what to do"
            raise ServerUnavailable(f"nobody has vouched that the account of {unsafe[0]} can only read; {fix}")
        self._ours, self.door = socket.socketpair()
        self._queries: set[ServerQuery] = set()
        self._places = threading.Semaphore(MAX_AT_ONCE)
        self.outage = ""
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
        request = line.receive_head()
        try:
            params = params_from_text(str(request.get("params")))
            data = pickle.dumps(self._run(str(request.get("server")), str(request.get("sql")), params), protocol=5)
        except Exception as error:  # a driver may raise anything, as for a value that it cannot read
            if isinstance(error, ServerUnavailable):
                self.outage = str(error)
            line.send({"error": str(error)})
            return
        line.send({}, *(data[start : start + CHUNK] for start in range(0, len(data), CHUNK)), b"")

    def _run(self, name: str, sql: str, params: Params | None) -> pd.DataFrame:
        if name not in self._servers:
            raise QueryFailed("this task was not given that database")
        query = ServerQuery(self._servers[name], sql, time.monotonic() + self._seconds, params)
        self._queries.add(query)
        try:
            return query.run()
        finally:
            self._queries.discard(query)


def _name_of(server: ServerLocation) -> str:
    return f"{server.address} {server.search_path}"


def send_queries_through(door: socket.socket) -> None:
    """In a sandbox: hand all queries of servers to the broker."""
    route.query = partial(_ask_broker, door)


def _ask_broker(door: socket.socket, server: ServerLocation, sql: str, params: Params | None) -> pd.DataFrame:
    ours, theirs = socket.socketpair()
    with theirs:
        socket.send_fds(door, [b"q"], [theirs.fileno()])
    with closing(BrokerLine(ours)) as line:
        line.send({"server": _name_of(server), "sql": sql, "params": params_to_text(params)})
        if "error" in (reply := line.receive_head()):
            raise QueryFailed(reply["error"])
        return load_stored(b"".join(iter(line.receive, b"")))
