"""Hooks aiohttp."""

from __future__ import annotations

from contextlib import suppress
from functools import wraps
from typing import Any

from hexdag_lab.model_calls.outgoing import Outgoing, Watcher, as_bytes, sending, when_watched

from .uncounted import note_if_paid


def hook_aiohttp(client: Any) -> None:
    """Notice paid calls that go through aiohttp, which the lab cannot record."""
    real_send = client.ClientSession._request

    @wraps(real_send)
    async def send(session: Any, method: str, str_or_url: Any, **kwargs: Any) -> Any:
        base = getattr(session, "_base_url", None)
        note_if_paid(method, str(str_or_url), getattr(base, "host", ""))
        return await real_send(session, method, str_or_url, **kwargs)

    client.ClientSession._request = send


def watch_aiohttp(client: Any) -> None:
    """Show each request of aiohttp to the current watcher, which may refuse it."""

    @when_watched(client.ClientSession, "_request")
    async def send(watcher: Watcher, real: Any, session: Any, method: str, str_or_url: Any, **options: Any) -> Any:
        url = str_or_url
        with suppress(ValueError):  # aiohttp has its own error for that
            url = session._build_url(str_or_url)
        headers = session._prepare_headers(options.get("headers"))
        request = Outgoing.of("aiohttp", method, url, headers, options.get("data"))
        if request.needs_body and options.get("json") is not None:
            request.body = as_bytes(session.json_serialize(options["json"]))
        with sending(watcher, request):
            response = await real(session, method, str_or_url, **options)
        request.status = response.status
        return response
