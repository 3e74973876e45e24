"""Asks a model from the sandbox, so that the broker holds the key and the study's limit covers the call."""

from __future__ import annotations

import json
import os
import re
from collections.abc import Iterator, Sequence
from dataclasses import replace
from fractions import Fraction
from urllib.parse import urlsplit

from hexdag_lab.agents.models.config import Endpoint
from hexdag_lab.core.base.codec import encode
from hexdag_lab.core.base.errors import HexdagError
from hexdag_lab.core.dag.code.source.text_nodes import full_source
from hexdag_lab.core.machine.model_calls.amounts import amount_of
from hexdag_lab.core.machine.model_calls.grants import limit_of
from hexdag_lab.core.machine.studies.evolve_studies import study_of
from hexdag_lab.core.machine.studies.money import share_of_search
from hexdag_lab.core.runs.model_calls import FREE, CallIntent, ModelRoute
from hexdag_lab.lab.study.study import Study
from hexdag_lab.model_calls.broker.server import WITHHELD_KEY
from hexdag_lab.model_calls.formats import format_of
from hexdag_lab.model_calls.formats.format import TokenUsage
from hexdag_lab.model_calls.prices import price_of
from hexdag_lab.model_calls.question import ANSWER_LIMITS, ANTHROPIC_VERSION
from hexdag_lab.model_calls.receipts import digest_at, is_key_of
from hexdag_lab.model_calls.request import is_stand_in

#: By provider: the variable with another address, the usual one, the path, the key's header and its variable.
PROVIDERS = {
    "openai": ("OPENAI_BASE_URL", "https://api.openai.com/v1", "/chat/completions", "authorization", "OPENAI_API_KEY"),
    "anthropic": ("ANTHROPIC_BASE_URL", "https://api.anthropic.com", "/v1/messages", "x-api-key", "ANTHROPIC_API_KEY"),
}
BODY_BYTES = 200  #: of a request, besides its question
_LOOK = """def look():
    from hexdag_lab.core.runs.model_calls import ModelRoute
    from hexdag_lab.model_calls.question import ask_model

    route = ModelRoute({route.address!r}, {route.model!r}, api_version={route.api_version!r})
    print(ask_model(route, dict({keys!r}), {question!r}, {max_tokens}))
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
    """Add the API version to a route's options, since the broker forwards only what a route has."""
    options = list(route.options)
    if route.address.endswith("/messages"):
        options.append(digest_at(route.address, "anthropic-version:", ANTHROPIC_VERSION))
    if route.api_version:
        options.append(digest_at(route.address, "?api-version", route.api_version))
    return replace(route, options=tuple(options))


def ask(study: Study, route: ModelRoute, question: str) -> str:
    """Return a model's answer. Raises `HexdagError` with the reason if there is none."""
    max_tokens = _affordable_tokens(study, route, question)
    if study.plan is not None:
        source = json.dumps({"route": encode(route), "text": question, "max_tokens": max_tokens})
    else:
        keys = [(route.key_place, _key_in_graph(study, route))] if route.key_place else []
        source = _LOOK.format(route=route, keys=keys, question=question, max_tokens=max_tokens)
    look = study.look(source, base="baseline").wait()
    if look.error is not None:
        raise HexdagError(look.error)
    return look.output.removesuffix("\n")


def _affordable_tokens(study: Study, route: ModelRoute, question: str) -> int:
    """Return the longest answer that the money allows. A call that is refused would end the search."""
    state = study.feed.state
    left = _money_left(study)
    prompt_tokens = len(json.dumps(question)) + BODY_BYTES
    for limit in ANSWER_LIMITS:
        price = price_of(state.ledger.models, route.address, route.model, TokenUsage(prompt_tokens, limit))
        intent = CallIntent("", route.model, urlsplit(route.address).netloc, price, most_tokens=(prompt_tokens, limit))
        if (amount_of(state, intent) or FREE) <= left:
            return limit
    return ANSWER_LIMITS[-1]


def _money_left(study: Study) -> Fraction:
    state = study.feed.state
    of_run = study.run.state
    limit = study.terms.calls.limit
    if (budget := limit_of(of_run)) is not None:
        limit = min(limit, budget.amount - of_run.paid + state.paid)
    return share_of_search(study_of(state), limit) - state.paid - state.ledger.held


def _key_in_graph(study: Study, route: ModelRoute) -> str:
    """Return a local server's key, such as "none", from the user's code, or else one that the broker replaces."""
    words = () if route.key_variable else _harmless_words(study)
    routes = study.terms.calls.routes
    return next((word for word in words if is_key_of(route, word, routes)), WITHHELD_KEY)


def _harmless_words(study: Study) -> Iterator[str]:
    """Yield the words of the user's code that may be journaled with a look."""
    specs = study.baseline.dag.nodes.values()
    for source in filter(None, map(full_source, specs)):
        for part in source.definitions:
            yield from re.findall(r"""["']([\w.-]+)["']""", part.text)
    # A source hides the key of a shared client, even a stand-in.
    for reference in {spec.blob for spec in specs if spec.blob}:
        words = set(re.findall(rb"[\w.-]+", study.shipping.code(reference)))
        yield from filter(is_stand_in, map(bytes.decode, words))


def writes_text(address: str) -> bool:
    """Return whether an address takes a question."""
    api_format = format_of(urlsplit(address).path)
    if api_format is None or api_format.provider == "aws.bedrock":  # its requests are usually signed
        return False
    return api_format.operation != "embeddings" and not address.endswith("/compact")
