"""Hooks `http.client`. urllib, httplib2, urllib3, requests and botocore all send through it."""

from __future__ import annotations

from functools import wraps
from typing import Any

from hexdag_lab.model_calls.outgoing import Outgoing, Watcher, awaiting_answer, when_watched

from .uncounted import note_if_paid

_HTTPS_PORT = 443
# Attributes of a connection, since a request takes several of its methods:
_HEAD = "_hexdag_lab_head"  #: the method, the target and the headers so far
_BODY = "_hexdag_lab_body"  #: what urllib3 will send after the headers
_SENT = "_hexdag_lab_request"  #: the request that waits for its answer


def hook_http_client(client: Any) -> None:
    real_begin = client.HTTPConnection.putrequest

    @wraps(real_begin)
    def begin(connection: Any, method: str, url: str, *args: Any, **kwargs: Any) -> Any:
        note_if_paid(method, url, getattr(connection, "_tunnel_host", None) or connection.host)
        return real_begin(connection, method, url, *args, **kwargs)

    client.HTTPConnection.putrequest = begin


def watch_http_client(client: Any) -> None:
    """Collect each request of `http.client`, and show it to the current watcher before anything is sent."""

    @when_watched(client.HTTPConnection, "putrequest")
    def begin(watcher: Watcher, real: Any, connection: Any, method: str, url: str, *args: Any, **kwargs: Any) -> Any:
        vars(connection)[_HEAD] = method, url, {}
        return real(connection, method, url, *args, **kwargs)

    @when_watched(client.HTTPConnection, "putheader")
    def add_header(watcher: Watcher, real: Any, connection: Any, header: Any, *values: Any) -> Any:
        if values and _HEAD in vars(connection):
            _, _, headers = vars(connection)[_HEAD]
            headers[header] = values[0]
        return real(connection, header, *values)

    @when_watched(client.HTTPConnection, "endheaders")
    def send(watcher: Watcher, real: Any, connection: Any, message_body: Any = None, **kwargs: Any) -> Any:
        if _HEAD in vars(connection):
            _admit(watcher, connection, message_body)
        return real(connection, message_body, **kwargs)

    @when_watched(client.HTTPConnection, "getresponse")
    def receive(watcher: Watcher, real: Any, connection: Any) -> Any:
        request = vars(connection).pop(_SENT, None)
        if request is None:
            return real(connection)
        with awaiting_answer(request):
            response = real(connection)
        request.status = response.status
        return response


def watch_urllib3(module: Any) -> None:
    """It sends the headers first, and it is too late to refuse a request after them."""

    @when_watched(module.HTTPConnection, "request")
    def send(
        watcher: Watcher, real: Any, connection: Any, method: str, url: str, body: Any = None, *args: Any, **kwargs: Any
    ) -> Any:
        vars(connection)[_BODY] = body
        try:
            return real(connection, method, url, body, *args, **kwargs)
        finally:
            vars(connection).pop(_BODY, None)


def _admit(watcher: Watcher, connection: Any, body: Any) -> None:
    method, target, headers = vars(connection).pop(_HEAD)
    url = _url_of(connection, target)
    request = Outgoing.of("http.client", method, url, headers, vars(connection).get(_BODY, body))
    try:
        watcher.admit(request)
    except BaseException:
        # The next caller of this connection, who may be a real case, must not send these headers.
        connection._buffer.clear()
        connection.close()
        raise
    watcher.note(request)
    vars(connection)[_SENT] = request


def _url_of(connection: Any, target: str) -> str:
    if target.startswith(("http://", "https://")):  # for a proxy
        return target
    host, port = connection.host, connection.port
    if getattr(connection, "_tunnel_host", None):
        host, port = connection._tunnel_host, connection._tunnel_port
    scheme = "https" if connection.default_port == _HTTPS_PORT else "http"
    if port == connection.default_port:
        port = None
    return f"{scheme}://{authority_of(host, port)}/{target.removeprefix('/')}"


def authority_of(host: str, port: int | None) -> str:
    if ":" in host and not host.startswith("["):  # IPv6
        host = f"[{host}]"
    return f"{host}:{port}" if port else host
