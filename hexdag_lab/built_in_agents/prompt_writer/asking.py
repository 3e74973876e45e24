"""Asks a model from the sandbox, so that the broker holds the key and the study's limit covers the call."""

from __future__ import annotations

import json
import os
import re
from collections.abc import Iterator, Sequence
from contextlib import suppress
from dataclasses import replace
from urllib.parse import urlsplit

from ...agents.model_config import Endpoint
from ...core.base.codec import encode
from ...core.base.errors import HexdagError
from ...core.dag.code.source.text_nodes import full_source
from ...core.runs.model_calls import ModelRoute
from ...lab.study.study import Study
from ...model_calls.formats import format_of
from ...model_calls.question import ANTHROPIC_VERSION
from ...model_calls.routes import digest_at

#: By provider: the variable with another address, the usual one, the path, the key's header and its variable.
PROVIDERS = {
    "openai": ("OPENAI_BASE_URL", "https://api.openai.com/v1", "/chat/completions", "authorization", "OPENAI_API_KEY"),
    "anthropic": ("ANTHROPIC_BASE_URL", "https://api.anthropic.com", "/v1/messages", "x-api-key", "ANTHROPIC_API_KEY"),
}
_LOOK = """def look():
    import json
    import os

    from hexdag_lab.model_calls.question import ask_model

    print(json.dumps(ask_model({address!r}, {model!r}, {keys}, {question!r}, {max_tokens})))
"""


def route_to(model: str | Endpoint | None, routes: Sequence[ModelRoute]) -> ModelRoute | None:
    """Return the way to a model. A plain name is served where the user's own is. None if nothing writes text."""
    if isinstance(model, Endpoint):
        return _route_of_endpoint(model)
    own = next(filter(_writes_text, routes), None)
    if own is None:
        return None
    address = own.address.replace(":streamGenerateContent", ":generateContent")
    if model is not None:  # Gemini and Azure have the name in the path
        address = re.sub(rf"(?<=/){re.escape(own.model)}(?=[:/])", lambda _: model, address)
    return _with_version(replace(own, address=address, model=model or own.model))


def _writes_text(route: ModelRoute) -> bool:
    api_format = format_of(urlsplit(route.address).path)
    return api_format is not None and api_format.operation != "embeddings"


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
        keys = _keys_in_code(study, route)
        source = _LOOK.format(
            address=route.address, model=route.model, keys=keys, question=question, max_tokens=max_tokens
        )
    look = study.look(source, base="baseline").wait()
    if look.error is not None:
        raise HexdagError(look.error)
    with suppress(ValueError, IndexError):  # it is so long that its middle was cut out
        return str(json.loads(look.output.strip().splitlines()[-1]))
    return ""


def _keys_in_code(study: Study, route: ModelRoute) -> str:
    """Return an expression for the keys. A local server's, such as "none", stands in the user's code."""
    if route.key_variable:
        return f"{{{route.key_place!r}: os.environ[{route.key_variable!r}]}}"
    fitting = (word for word in _quoted_words(study) if digest_at(route.address, "key", word) == route.key_digest)
    return repr({route.key_place: next(fitting, "none")} if route.key_place else {})


def _quoted_words(study: Study) -> Iterator[str]:
    for source in filter(None, map(full_source, study.baseline.dag.nodes.values())):
        for part in source.definitions:
            yield from re.findall(r"""["']([\w.-]+)["']""", part.text)
