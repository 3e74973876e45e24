"""One question to a model, in the format of its address, and without a provider's package.

The stored code of a study's looks imports `ask_model` from this module, so it cannot move.
"""

from __future__ import annotations

import re
from collections.abc import Mapping
from urllib.parse import urlsplit

from hexdag_lab.core.base.errors import HexdagError
from hexdag_lab.core.base.wording import shortened
from hexdag_lab.core.runs.model_calls import ModelRoute

from .failures import describe_error
from .formats import format_of
from .formats.format import ApiFormat, Json
from .recorder import CallEnd
from .response import ResponseReader, read_response

TIMEOUT = 600.0  #: seconds, as in the SDKs
ANTHROPIC_VERSION = "2023-06-01"
#: Tokens of an answer. Reasoning counts towards them, but a small server or the money may allow only fewer.
ANSWER_LIMITS = (8000, 4000, 2000, 1000)
REJECTED = (400, 413, 422)  #: Groq's free plan answers a high token limit with 413
MAX_SERVER_MESSAGE = 300  #: characters
ABOUT_LENGTH = re.compile(r"token|length|context|too large", re.IGNORECASE)
_ABOUT_FIELD = re.compile(r"unsupported|not supported|unrecognized|unknown|not permitted", re.IGNORECASE)
_OTHER_NAME = {"max_tokens": "max_completion_tokens", "max_completion_tokens": "max_tokens"}


def has_renamed_limit(url: str) -> bool:
    """Whether a server is known to take "max_completion_tokens". Others may ignore it, and write without a limit."""
    return (urlsplit(url).hostname or "").endswith((".openai.com", ".azure.com"))


def other_limit_field(body: Json, refusal: str) -> str:
    """Return the other name of a request's token limit, if a server has refused this one; else ""."""
    refused = (name for name in _OTHER_NAME if name in body and name in refusal and _ABOUT_FIELD.search(refusal))
    return _OTHER_NAME.get(next(refused, ""), "")


def ask_model(route: ModelRoute, keys: Mapping[str, str], question: str, max_tokens: int) -> str:
    """Return a model's answer. `keys` are by their header, or by "?NAME" in the query.

    Raises:
        HexdagError: If there is none.
    """
    api_format = _format_at(route.address)
    limit_field = "max_completion_tokens" if has_renamed_limit(route.address) else "max_tokens"
    for limit in (max_tokens, *(each for each in ANSWER_LIMITS if each < max_tokens)):
        body = _body_for(api_format, route, question, limit, limit_field)
        response = _post(route, keys, body)
        if other := other_limit_field(body, _refusal_in(response)):
            limit_field = other
            response = _post(route, keys, _body_for(api_format, route, question, limit, limit_field))
        if not ABOUT_LENGTH.search(_refusal_in(response)):
            break
    answer = response.answer
    if error := describe_error(CallEnd(response)):
        raise HexdagError(f"{error}: {shortened(answer.error, MAX_SERVER_MESSAGE)}".removesuffix(": "))
    if answer.is_cut and not answer.text.strip():
        fix = "name one that reasons less, with hx.PromptWriter(model=…)"
        if limit == max_tokens < ANSWER_LIMITS[0]:
            fix = "a study with more money allows more"
        raise HexdagError(f"the model has used all {limit:,} tokens for its reasoning; {fix}")
    return answer.text


def _refusal_in(response: ResponseReader) -> str:
    """The whole body of a rejection, because not every server has a field "error"; empty for other responses."""
    return response.content.decode(errors="replace") if response.status in REJECTED else ""


def _post(route: ModelRoute, keys: Mapping[str, str], body: Json) -> ResponseReader:
    import httpx2

    api_format = _format_at(route.address)
    headers = {place: key for place, key in keys.items() if not place.startswith("?")}
    if "authorization" in headers:
        headers["authorization"] = f"Bearer {headers['authorization']}"
    if api_format.provider == "anthropic":
        headers["anthropic-version"] = ANTHROPIC_VERSION
    query = {place[1:]: key for place, key in keys.items() if place.startswith("?")}
    if route.api_version:
        query["api-version"] = route.api_version
    response = httpx2.post(route.address, params=query, headers=headers, json=body, timeout=TIMEOUT)
    return read_response(api_format, response.status_code, "application/json", response.content)


def _format_at(address: str) -> ApiFormat:
    api_format = format_of(urlsplit(address).path)
    assert api_format is not None
    return api_format


def _body_for(api_format: ApiFormat, route: ModelRoute, question: str, max_tokens: int, limit_field: str) -> Json:
    model = route.model
    if api_format.operation == "generate_content":
        contents = [{"role": "user", "parts": [{"text": question}]}]
        return {"contents": contents, "generationConfig": {"maxOutputTokens": max_tokens}}
    if route.address.endswith("/responses"):
        return {"model": model, "input": question, "max_output_tokens": max_tokens}
    body: Json = {"model": model, "messages": [{"role": "user", "content": question}]}
    if api_format.operation == "text_completion":
        body = {"model": model, "prompt": question}
    if api_format.provider == "ollama":
        return {**body, "options": {"num_predict": max_tokens}}
    if api_format.provider == "openai" and "messages" in body:
        return {**body, limit_field: max_tokens}
    return {**body, "max_tokens": max_tokens}
