"""The Unix socket on which a process answers the queries of workers with its engines, and the workers' side of it."""

from __future__ import annotations

import atexit
import os
import secrets
import shutil
import socket
import tempfile
import time
from collections.abc import Iterable
from contextlib import closing, suppress
from pathlib import Path
from threading import Lock, Thread

from hexdag_lab.core.runs.surroundings import EngineSocket
from hexdag_lab.model_calls.broker.line import BrokerLine
from hexdag_lab.model_calls.formats.format import Json
from hexdag_lab.worker.services import own_engine_socket

from .given_engines import given_engines
from .location import Params
from .query_line import ForwardedQuery, answer, send_ending
from .server import QueryRoute, ServerUnavailable
from .server_query import GivenEngine, ServerQuery

REPLY_SECONDS = 10  #: for whether a process has an engine. A kernel that is in one long call of C takes longer
MAX_FOLDER_BYTES = 60  #: the whole path of a socket has about 100 at most
_opening = Lock()


def open_socket() -> None:
    """Listen from now on, unless this process does so already."""
    with _opening:
        if own_engine_socket:
            return
        parent = None if len(os.fsencode(tempfile.gettempdir())) <= MAX_FOLDER_BYTES else "/tmp"
        folder = tempfile.mkdtemp(prefix="hexdag-engines-", dir=parent)
        own = EngineSocket(f"{folder}/socket", secrets.token_hex(16))
        listener = socket.create_server(own.path, family=socket.AF_UNIX)
        atexit.register(shutil.rmtree, folder, ignore_errors=True)
        os.register_at_fork(after_in_child=listener.close)  # else a child would keep it open, and never answer
        Thread(target=_accept, args=(listener, own.token), name="hexdag-engines", daemon=True).start()
        own_engine_socket.append(own)


def _accept(listener: socket.socket, token: str) -> None:
    while True:
        try:
            line = BrokerLine(listener.accept()[0])
        except OSError:  # the user's code may have used up the file descriptors for a while
            time.sleep(1)
            continue
        Thread(target=_serve, args=(line, token), name="hexdag-query", daemon=True).start()


def _serve(line: BrokerLine, token: str) -> None:
    with closing(line), suppress(OSError):
        request = line.receive_head()
        if not secrets.compare_digest(str(request.get("token")).encode(), token.encode()):
            return
        if "sql" in request:
            send_ending(line, answer(line, request, _requested_query))
        else:
            line.send({"can_serve": given_engines.can_serve(QueryRoute(*request["route"]))})


def _requested_query(request: Json, params: Params | None) -> ServerQuery:
    given = given_engines.engine_for(QueryRoute(*request["route"]))
    if request["for_agent"]:
        check_limited(given)
    return ServerQuery(given, request["sql"], params, request["seconds"])


def check_limited(given: GivenEngine) -> None:
    if not given.is_limited:
        fix = "give its engine itself as an input, which says what to do"
        raise ServerUnavailable(f"nobody has vouched that the account of {given.server.address} can only read; {fix}")


# -- The side of workers and of the leader


def serving_socket(sockets: Iterable[EngineSocket], route: QueryRoute) -> EngineSocket | None:
    """Return the first socket whose process is still there, on this host, and has an engine for a route."""
    for each in sockets:
        with suppress(OSError), closing(_line_to(each, REPLY_SECONDS)) as line:
            line.send({"token": each.token, "route": route})
            if line.receive_head()["can_serve"]:
                return each
    return None


def forward(sockets: Iterable[EngineSocket], route: QueryRoute, request: Json, params: Params | None) -> ForwardedQuery:
    """Return a query that runs in the process with a route's engine. `request` has "sql", "seconds" and "for_agent"."""
    gone = f"the program that gave the engine for {route.server} has ended; call hx.Database(engine) in another"
    for each in sockets:
        with suppress(OSError):
            return ForwardedQuery(_line_to(each), {**request, "token": each.token, "route": route}, params, gone)
    raise ServerUnavailable(gone)


def _line_to(target: EngineSocket, seconds: float | None = None) -> BrokerLine:
    if Path(target.path).stat().st_uid != os.getuid():  # rows come as pickles, and anybody can reuse an old path
        raise PermissionError(target.path)
    connection = socket.socket(socket.AF_UNIX)
    try:
        connection.connect(target.path)
    except OSError:
        connection.close()
        raise
    connection.settimeout(seconds)
    return BrokerLine(connection)
