"""The demo's model client. It needs no SDK for a server at a URL, so that a plain installation runs the demo."""

from __future__ import annotations

import asyncio
from collections.abc import Callable, Iterable
from functools import cache
from typing import Any

import httpx2
from pydantic import TypeAdapter

from hexdag_lab.agents.models.config import Endpoint

ANSWER_SECONDS = 180.0  #: a small local model is slow
MAX_REASON_LENGTH = 200
_ssl_context = cache(httpx2.create_ssl_context)  # loading the certificates takes longer than a replayed call


async def ask(model: Endpoint, prompt: str) -> str:
    """Return a model's answer to one prompt."""
    if model.url is None:
        return await _ask_provider(model, prompt)
    message = await complete(model, [{"role": "user", "content": prompt}])
    answer: str = message["content"] or ""
    return answer.strip()


def check_model(model: Endpoint) -> None:
    """Ask one question, so that a wrong name, key or address fails once, and not for each row."""
    try:
        asyncio.run(ask(model, "Say OK."))
    except (OSError, RuntimeError) as error:  # pydantic-ai raises the second kind
        raise ValueError(f"{model.model} cannot be asked; check its name, its key and its server. {error}") from None


async def _ask_provider(model: Endpoint, prompt: str) -> str:
    from pydantic_ai import Agent

    async with Agent(model.model) as agent:
        result = await agent.run(prompt)
    return result.output.strip()


async def complete(
    model: Endpoint, messages: list[dict[str, Any]], tools: Iterable[Callable[..., Any]] = ()
) -> dict[str, Any]:
    """Return the next message of a conversation, from a server with OpenAI's format."""
    address = f"{str(model.url).rstrip('/')}/chat/completions"
    body = {"model": model.name, "messages": messages, "temperature": 0}
    if schemas := [_schema_of(tool) for tool in tools]:
        body["tools"] = schemas
    key = model.secret() or "no-key"
    headers = {"Authorization": f"Bearer {key}"}
    is_local = model.host.startswith(("127.0.0.1:", "localhost:"))  # a proxy could not reach it
    try:
        async with httpx2.AsyncClient(timeout=ANSWER_SECONDS, trust_env=not is_local, verify=_ssl_context()) as client:
            response = await client.post(address, json=body, headers=headers)
    except httpx2.TransportError as error:
        raise ConnectionError(f"{model.host} does not answer ({error})") from None
    if response.is_error:
        reason = response.text.replace(key, "…")[:MAX_REASON_LENGTH]  # some servers repeat the key
        raise ConnectionError(f"{model.host} has answered with HTTP {response.status_code}: {reason}")
    message: dict[str, Any] = response.json()["choices"][0]["message"]
    return message


def _schema_of(tool: Any) -> dict[str, Any]:
    function = {"name": tool.__name__, "description": tool.__doc__, "parameters": TypeAdapter(tool).json_schema()}
    return {"type": "function", "function": function}
