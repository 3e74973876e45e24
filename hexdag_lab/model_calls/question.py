"""Asks a model one question, in the format of its address, without a provider's package."""

from __future__ import annotations

from collections.abc import Mapping
from urllib.parse import urlsplit

from ..core.base.errors import HexdagError
from .formats import format_of
from .formats.format import ApiFormat, Json
from .response import read_response

TIMEOUT = 600.0  #: seconds, as in the SDKs
ANTHROPIC_VERSION = "2023-06-01"


def ask_model(address: str, model: str, keys: Mapping[str, str], question: str, max_tokens: int) -> str:
    """Return the text of the answer. `keys` are by their header, or by "?NAME". Raises `HexdagError`."""
    import httpx2

    api_format = format_of(urlsplit(address).path)
    if api_format is None or api_format.operation == "embeddings":
        raise HexdagError(f"{model} writes no text")
    headers = {place: key for place, key in keys.items() if not place.startswith("?")}
    if "authorization" in headers:
        headers["authorization"] = f"Bearer {headers['authorization']}"
    if api_format.provider == "anthropic":
        headers["anthropic-version"] = ANTHROPIC_VERSION
    parameters = {place[1:]: key for place, key in keys.items() if place.startswith("?")}
    body = _body_for(api_format, address, model, question, max_tokens)
    response = httpx2.post(address, params=parameters or None, headers=headers, json=body, timeout=TIMEOUT)
    if not response.is_success:
        raise HexdagError(f"{model} has answered with the status {response.status_code}")
    content_type = response.headers.get("content-type", "")
    return read_response(api_format, response.status_code, content_type, response.content).answer.text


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
