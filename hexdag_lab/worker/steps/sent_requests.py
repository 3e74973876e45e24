"""Notes the requests that an action sends. Its exception often does not tell what the other side has taken."""

from __future__ import annotations

from collections.abc import Callable, Iterator
from contextlib import contextmanager
from dataclasses import dataclass
from functools import cache, wraps
from typing import Any
from urllib.parse import urlsplit

from hexdag_lab.model_calls.exchange import is_unreachable
from hexdag_lab.model_calls.recorder import current_steps
from hexdag_lab.support.import_hooks import on_import

READING_METHODS = ("GET", "HEAD", "OPTIONS", "CONNECT")
MAIL = "DATA"  #: stands as the method of a mail
_PENDING = "_hexdag_lab_request"  #: the attribute of a connection that has its latest request


@dataclass
class SentRequest:
    """One request. Its `status` is 0 while it has no answer."""

    method: str
    path: str = ""
    status: int = 0
    may_have_arrived: bool = False


def _note(method: str, url: object = "") -> SentRequest:
    requests = getattr(current_steps(), "requests", None)
    if requests is None:
        return SentRequest(method)
    request = SentRequest(method.upper(), urlsplit(str(url)).path)
    requests.append(request)
    return request


@contextmanager
def _sending(request: SentRequest) -> Iterator[SentRequest]:
    request.may_have_arrived = True
    try:
        yield request
    except Exception as error:
        request.may_have_arrived = not is_unreachable(error) and not isinstance(error, ValueError | TypeError)
        status = getattr(error, "status", 0)  # aiohttp can raise for a status at once
        request.status = status if isinstance(status, int) else 0
        raise


@cache
def watch_requests() -> None:
    """Hook the libraries of this process. requests, urllib, boto3 and most SDKs go through `http.client`."""
    on_import("http.client", _hook_http_client)
    on_import("httpx", _hook_httpx)
    on_import("httpx2", _hook_httpx)
    on_import("aiohttp.client", _hook_aiohttp)
    on_import("smtplib", _hook_smtplib)


def _around(owner: type, name: str) -> Callable[[Callable[..., Any]], None]:
    """Let a function take the calls of a method. Some names are private, so a release may lack them."""

    def install(hook: Callable[..., Any]) -> None:
        if (real := getattr(owner, name, None)) is not None:
            setattr(owner, name, wraps(real)(lambda *args, **kwargs: hook(real, *args, **kwargs)))

    return install


def _hook_http_client(client: Any) -> None:
    @_around(client.HTTPConnection, "putrequest")
    def begin(real: Any, connection: Any, method: str, url: str, *args: Any, **kwargs: Any) -> Any:
        vars(connection)[_PENDING] = _note(method, url)
        return real(connection, method, url, *args, **kwargs)

    @_around(client.HTTPConnection, "getresponse")
    def receive(real: Any, connection: Any) -> Any:
        with _sending(vars(connection).pop(_PENDING, None) or SentRequest("")) as sent:
            response = real(connection)
        sent.status = response.status
        return response


def _hook_httpx(httpx: Any) -> None:
    @_around(httpx.Client, "_send_single_request")
    def send(real: Any, client: Any, request: Any) -> Any:
        with _sending(_note(request.method, request.url)) as sent:
            response = real(client, request)
        sent.status = response.status_code
        return response

    @_around(httpx.AsyncClient, "_send_single_request")
    async def send_async(real: Any, client: Any, request: Any) -> Any:
        with _sending(_note(request.method, request.url)) as sent:
            response = await real(client, request)
        sent.status = response.status_code
        return response


def _hook_aiohttp(client: Any) -> None:
    @_around(client.ClientSession, "_request")
    async def send(real: Any, session: Any, method: str, str_or_url: Any, **kwargs: Any) -> Any:
        with _sending(_note(method, str_or_url)) as sent:
            response = await real(session, method, str_or_url, **kwargs)
        sent.status = response.status
        return response


def _hook_smtplib(smtplib: Any) -> None:
    @_around(smtplib.SMTP, "data")
    def send(real: Any, server: Any, msg: Any) -> Any:
        code, text = real(server, msg)
        if code == 250:  # accepted
            with _sending(_note(MAIL)) as sent:
                sent.status = code
        return code, text
