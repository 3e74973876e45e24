"""One question to a model, in the format of its address, and without a provider's package."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any
from urllib.parse import urlencode, urlsplit

from .formats import format_of
from .formats.format import ApiFormat, Json
from .response import read_response

TIMEOUT = 600.0  #: seconds, as in the SDKs
ANTHROPIC_VERSION = "2023-06-01"


def writes_text(address: str) -> bool:
    """Return whether an address takes a question."""
    api_format = format_of(urlsplit(address).path)
    return api_format is not None and api_format.operation != "embeddings"


def post_for(address: str, model: str, keys: Mapping[str, str], question: str, max_tokens: int) -> dict[str, Any]:
    """Return the arguments of `httpx2.post`. `keys` are by their header, or by "?NAME" in the query."""
    api_format = _format_at(address)
    headers = {place: key for place, key in keys.items() if not place.startswith("?")}
    if "authorization" in headers:
        headers["authorization"] = f"Bearer {headers['authorization']}"
    if api_format.provider == "anthropic":
        headers["anthropic-version"] = ANTHROPIC_VERSION
    query = urlencode({place[1:]: key for place, key in keys.items() if place.startswith("?")})
    body = _body_for(api_format, address, model, question, max_tokens)
    return {"url": f"{address}?{query}".removesuffix("?"), "headers": headers, "json": body, "timeout": TIMEOUT}


def answer_in(address: str, response: str) -> str:
    """Return the text of the answer in the body of a response; "" if it has none."""
    return read_response(_format_at(address), 200, "application/json", response.encode()).answer.text


def _format_at(address: str) -> ApiFormat:
    api_format = format_of(urlsplit(address).path)
    assert api_format is not None
    return api_format


def _body_for(api_format: ApiFormat, address: str, model: str, question: str, max_tokens: int) -> Json:
    if api_format.operation == "generate_content":
        contents = [{"role": "user", "parts": [{"text": question}]}]
        return {"contents": contents, "generationConfig": {"maxOutputTokens": max_tokens}}
    if address.endswith("/responses"):
        return {"model": model, "input": question, "max_output_tokens": max_tokens}
    body: Json = {"model": model, "messages": [{"role": "user", "content": question}]}
    if api_format.operation == "text_completion":
        body = {"model": model, "prompt": question}
    if api_format.provider == "ollama":
        return {**body, "options": {"num_predict": max_tokens}}
    if "openai." in urlsplit(address).netloc and "messages" in body:  # its newer models reject `max_tokens`
        return {**body, "max_completion_tokens": max_tokens}
    return {**body, "max_tokens": max_tokens}
