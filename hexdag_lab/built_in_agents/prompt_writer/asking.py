"""Asks a model from the sandbox, so that the broker holds the key and the study's limit covers the call."""

from __future__ import annotations

import json
import os
import re
from collections.abc import Iterator, Sequence
from dataclasses import replace

from ...agents.model_config import Endpoint
from ...core.base.codec import encode
from ...core.base.errors import HexdagError
from ...core.dag.code.source.text_nodes import full_source
from ...core.runs.model_calls import ModelRoute
from ...lab.study.study import Study
from ...model_calls.broker.server import WITHHELD_KEY
from ...model_calls.question import ANTHROPIC_VERSION, answer_in, post_for, writes_text
from ...model_calls.routes import digest_at

#: By provider: the variable with another address, the usual one, the path, the key's header and its variable.
PROVIDERS = {
    "openai": ("OPENAI_BASE_URL", "https://api.openai.com/v1", "/chat/completions", "authorization", "OPENAI_API_KEY"),
    "anthropic": ("ANTHROPIC_BASE_URL", "https://api.anthropic.com", "/v1/messages", "x-api-key", "ANTHROPIC_API_KEY"),
}
_LOOK = """def look():
    import httpx2

    print(httpx2.post(**{post!r}).raise_for_status().text)
"""


def route_to(model: str | Endpoint | None, routes: Sequence[ModelRoute]) -> ModelRoute | None:
    """Return the way to a model. A plain name is served where the user's own is. None if nothing writes text."""
    if isinstance(model, Endpoint):
        return _route_of_endpoint(model)
    own = next((route for route in routes if writes_text(route.address)), None)
    if own is None:
        return None
    address = own.address.replace(":streamGenerateContent", ":generateContent")
    if model is not None:  # Gemini and Azure have the name in the path
        address = re.sub(rf"(?<=/){re.escape(own.model)}(?=[:/])", lambda _: model, address)
    return _with_version(replace(own, address=address, model=model or own.model))


def _route_of_endpoint(endpoint: Endpoint) -> ModelRoute:
    if endpoint.url is not None:
        address = f"{endpoint.url.rstrip('/')}/chat/completions"
        return ModelRoute(address, endpoint.name, "authorization" if endpoint.key else "", endpoint.key or "")
    variable, usual, path, header, key = PROVIDERS[endpoint.host]
    address = (os.environ.get(variable) or usual).rstrip("/") + path
    return _with_version(ModelRoute(address, endpoint.name, header, endpoint.key or key))


def _with_version(route: ModelRoute) -> ModelRoute:
    """The broker forwards only the headers that a route has."""
    version = digest_at(route.address, "anthropic-version:", ANTHROPIC_VERSION)
    return replace(route, options=(*route.options, version)) if route.address.endswith("/messages") else route


def ask(study: Study, route: ModelRoute, question: str, max_tokens: int) -> str:
    """Return a model's answer. Raises `HexdagError` with the reason if there is none."""
    if study.plan is not None:
        source = json.dumps({"route": encode(route), "text": question, "max_tokens": max_tokens})
    else:
        keys = {route.key_place: _key_in_graph(study, route)} if route.key_place else {}
        source = _LOOK.format(post=post_for(route.address, route.model, keys, question, max_tokens))
    look = study.look(source, base="baseline").wait()
    if look.error is not None:
        raise HexdagError(look.error)
    return answer_in(route.address, look.output)


def _key_in_graph(study: Study, route: ModelRoute) -> str:
    """The broker puts in the key of a variable. That of a local server, such as "none", stands in the user's code."""
    words = () if route.key_variable else _quoted_words(study)
    return next((word for word in words if digest_at(route.address, "key", word) == route.key_digest), WITHHELD_KEY)


def _quoted_words(study: Study) -> Iterator[str]:
    for source in filter(None, map(full_source, study.baseline.dag.nodes.values())):
        for part in source.definitions:
            yield from re.findall(r"""["']([\w.-]+)["']""", part.text)
