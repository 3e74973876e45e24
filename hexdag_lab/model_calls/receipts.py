"""What the journal has of a call: its intent, its receipt and its route."""

from __future__ import annotations

import json
import os
from collections.abc import Iterable, Iterator
from dataclasses import replace
from fractions import Fraction
from hashlib import sha256

from hexdag_lab.core.base.field_types import encodable
from hexdag_lab.core.base.frozen import FrozenDict
from hexdag_lab.core.base.safe_text import clean, safe
from hexdag_lab.core.base.secrets import masked_known, masked_text
from hexdag_lab.core.base.wording import shortened
from hexdag_lab.core.runs.model_calls import FREE, CallIntent, CallReceipt, ModelRoute, Models
from hexdag_lab.support.environment_secrets import environment_secrets

from .failures import describe_error, has_provider_failed
from .formats.format import ModelAnswer, TokenUsage, tier_in
from .prices import price_of, price_of_answer, rates_shown
from .recorder import CallEnd
from .request import ModelRequest

BYTES_IN_TOKEN = 4  #: in usual text
MAX_NAME = 200  #: characters of a model's name in the journal
MAX_SPEAKER = 60  #: and of an agent's


def name_for_journal(name: str, request: ModelRequest) -> str:
    return encodable(shortened(masked_known(name, request.secrets), MAX_NAME))


def speaker_for_journal(name: str, secrets: Iterable[str] = ()) -> str:
    """Return an agent's name in one short line, without these secrets or those of the environment."""
    if not name:
        return ""
    known = [*secrets, *environment_secrets()]
    return encodable(clean(masked_text(masked_known(safe(name), known)), MAX_SPEAKER))


def reservation_for(request: ModelRequest, models: Models) -> Fraction | None:
    """Return the most that a call is expected to cost; None if its price is unknown."""
    most = request.most_usage()
    standard = price_of(models, request.address, request.model, most)
    if standard is None or not (tier := tier_in(request.body)):
        return standard
    # A provider may serve the standard tier in place of a cheaper one.
    return max(standard, price_of(models, request.address, request.model, most, tier) or FREE)


def intent_for(id_: str, request: ModelRequest, models: Models) -> CallIntent:
    """Return the figures of a call that is about to be sent."""
    most = request.most_usage()
    least = None
    if request.format.token_limit(request.body, default=0) < most.output_tokens:
        prompt = TokenUsage(most.input_tokens // BYTES_IN_TOKEN)
        least = price_of(models, request.address, request.model, prompt) or FREE
    model = name_for_journal(request.model, request)
    return CallIntent(id_, model, request.host, reservation_for(request, models), most_tokens=most[:2], least=least)


def receipt_for(id_: str, request: ModelRequest, end: CallEnd, models: Models, seconds: float) -> CallReceipt:
    """Return the figures of a call that was sent."""
    answer = ModelAnswer() if end.response is None else end.response.answer
    error = "" if end.is_plain_answer else describe_error(end)
    usage = answer.usage if answer.is_complete or not error else None  # a broken stream has counted only a part
    price: Fraction | None = FREE
    if may_be_billed(end):
        billed = usage or _most_usage(request, answer, is_lost=bool(error) and not answer.error)
        price = price_of_answer(models, request.address, request.model, answer, billed)
    if usage is not None:
        usage = TokenUsage(*map(sum, zip(usage, *(side for _, side in answer.side_usages), strict=True)))
    return CallReceipt(
        id=id_,
        model=name_for_journal(request.model or answer.model, request),
        host=request.host,
        operation=request.format.operation,
        provider=request.format.provider,
        served_model=name_for_journal(answer.model, request) if answer.model != request.model else "",
        input_tokens=None if usage is None else usage.input_tokens,
        output_tokens=None if usage is None else usage.output_tokens,
        price=price,
        is_estimate=usage is None and bool(price) and price != answer.stated_cost,
        seconds=seconds,
        error=error,
        is_cut=answer.is_cut,
        is_transient=bool(error) and has_provider_failed(end),
        rates=rates_shown(models, request.address, request.model, answer),
        cached_tokens=0 if usage is None else usage.cache_read_tokens,
        reasoning_tokens=answer.reasoning_tokens,
        response=_digest_of_response(answer) if usage is None and may_be_billed(end) else "",
    )


def bill_for(id_: str, retrieval: ModelRequest, end: CallEnd, models: Models) -> CallReceipt | None:
    """Return the figures of an earlier call whose response was fetched; None if that has no usage yet."""
    answer = ModelAnswer() if end.response is None else end.response.answer
    if answer.usage is None or not answer.response_id:
        return None
    receipt = receipt_for(id_, retrieval, end, models, seconds=0.0)
    return replace(receipt, error="", is_transient=False, response=_digest_of_response(answer), is_bill=True)


def _digest_of_response(answer: ModelAnswer) -> str:
    """The digest of the response's id, or "". A gateway's id may be long, and hold anything."""
    return digest_at("", "response", answer.response_id) if answer.response_id else ""


def may_be_billed(end: CallEnd) -> bool:
    """Whether the model may have worked on a request. A stream may have an error as its only event."""
    if end.response is None:
        return end.fault != "unreachable"
    answer = end.response.answer
    has_begun = answer.usage is not None or bool(answer.stated_cost or _written_bytes(answer))
    return end.response.is_ok and (has_begun or not answer.error)


def _most_usage(request: ModelRequest, answer: ModelAnswer, *, is_lost: bool) -> TokenUsage:
    """The most tokens that a call can have used. An answer that the server has ended has no more tokens than bytes."""
    most = request.most_usage()
    written = _written_bytes(answer)
    if is_lost or not (written or answer.error):
        return most
    counted = 0 if answer.usage is None else answer.usage.output_tokens
    return most._replace(output_tokens=max(counted, min(most.output_tokens, written)))


def _written_bytes(answer: ModelAnswer) -> int:
    return len(answer.shown_output.encode(errors="replace")) + answer.unshown_bytes


# -- Where a run's calls go, and with which options, so that the broker can allow its experiments the same.


def route_of(request: ModelRequest) -> ModelRoute:
    """Return the route of a call of the user's own code. The environment tells only where its key has come from."""
    place, key = next(iter(request.keys.items()), ("", ""))
    variables = dict(os.environ)
    addresses = {name: value for name, value in variables.items() if _begins(request.address, value)}
    return ModelRoute(
        address=name_for_journal(request.address, request),
        model=name_for_journal(request.model, request),
        key_place=place,
        key_variable=_variable_with(key, variables, request.format.provider),
        key_digest=digest_of(request, "key", key) if key else "",
        address_variables=FrozenDict(addresses),
        options=tuple(digest for _, digest in options_of(request)),
        api_version=name_for_journal(dict(request.parameters).get("api-version", ""), request),
    )


def is_key_of(route: ModelRoute, key: str, routes: Iterable[ModelRoute]) -> bool:
    """Whether a route has this key. The prompt writer's has the digest of the one among `routes` that it copies."""
    return any(digest_at(each.address, "key", key) == route.key_digest for each in routes)


def options_of(request: ModelRequest) -> Iterator[tuple[str, str]]:
    """Yield a description and a digest of each part of a request that an experiment may not choose freely."""
    for name, value in request.parameters:
        yield f"the parameter {name!r}", digest_of(request, f"?{name}", value)
    for name, value in request.option_headers.items():
        yield f"the header {name!r}", digest_of(request, f"{name}:", value)
    for name, field in _fields_of(request):
        if field is not None and name not in request.format.sampling_fields:
            yield f"the field {name!r}", digest_of(request, name, field)


def digest_of(request: ModelRequest, name: str, value: object) -> str:
    return digest_at(request.address, name, value)


def digest_at(address: str, name: str, value: object) -> str:
    return sha256(json.dumps([address, name, value], sort_keys=True).encode()).hexdigest()[:24]


def _fields_of(request: ModelRequest) -> Iterator[tuple[str, object]]:
    api_format = request.format
    for name, value in request.body.items():
        if name in api_format.option_groups and isinstance(value, dict):
            yield from ((f"{name}.{option}", each) for option, each in value.items())
        elif name not in ("model", "tools", *api_format.prompt_fields):
            yield name, value


def _begins(address: str, value: str) -> bool:
    """Whether a variable has the beginning of an address. OLLAMA_HOST may lack the scheme."""
    base = value.rstrip("/")
    return ("." in base or ":" in base) and any(
        (address + "/").startswith(f"{scheme}{base}/") for scheme in ("", "http://")
    )


def _variable_with(key: str, variables: dict[str, str], provider: str) -> str:
    """The name of the likeliest variable that holds `key`. Several may, as with the keys for a local server."""
    names = sorted(name for name, value in variables.items() if key and value == key)
    vendor = provider.rpartition(".")[2].upper()
    return min(names, key=lambda name: (vendor not in name, "KEY" not in name), default="")
