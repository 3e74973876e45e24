"""Notes where a run's calls go, and with which options, so that the broker can allow its experiments the same."""

from __future__ import annotations

import json
import os
from collections.abc import Iterable, Iterator
from hashlib import sha256

from ..core.base.frozen import FrozenDict
from ..core.runs.model_calls import ModelRoute
from .receipts import name_for_journal
from .request import ModelRequest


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
    """Several variables may have one value, as the keys for a local server do."""
    names = sorted(name for name, value in variables.items() if key and value == key)
    vendor = provider.rpartition(".")[2].upper()
    return min(names, key=lambda name: (vendor not in name, "KEY" not in name), default="")
