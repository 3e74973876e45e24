"""The defaults of a function's parameters as text for the journal, so that tables of stored runs can show them."""

from __future__ import annotations

import inspect
import json
from collections.abc import Callable, Mapping, Sized
from contextlib import suppress
from dataclasses import fields, is_dataclass
from enum import Enum
from functools import lru_cache
from types import FunctionType
from typing import Any

from ....base.canon import plain
from ....base.codec import decode_data, encode_data
from ....base.typed import Typed, kind_of
from ..secrets import masked

LONGEST = 500  #: characters of one default; a longer one is data, not a setting


def defaults_text(fn: Callable[..., Any], signature_of: Callable[[Any], inspect.Signature]) -> str:
    """Return a function's defaults as JSON, with secrets masked, and without those that are large or not plain data."""
    if type(fn) is FunctionType and not (fn.__dict__ or fn.__defaults__ or fn.__kwdefaults__):
        return ""
    try:
        parameters = signature_of(fn).parameters.values()
    except (ValueError, TypeError):  # some builtins have no signature
        return ""
    found = {}
    for p in parameters:
        with suppress(Exception):  # a default can be any object
            large = isinstance(p.default, Sized) and len(p.default) > LONGEST
            if p.default is p.empty or large:
                continue
            data = encode_data(masked(p.name, plain(p.default, _as_plain)))
            if len(json.dumps(data)) <= LONGEST:
                found[p.name] = data
    return json.dumps(found, separators=(",", ":")) if found else ""


def _as_plain(value: Any, copy: Callable[[Any], Any]) -> Any:
    if (kind := kind_of(type(value))) is not None:
        return Typed(kind.name, copy(kind.write(value)))
    if isinstance(value, Enum):
        return value.name
    if is_dataclass(value):
        return copy({field.name: getattr(value, field.name) for field in fields(value)})
    return plain(value)


@lru_cache(maxsize=1000)
def defaults_in(text: str) -> Mapping[str, Any]:
    """Return the defaults in a text of `defaults_text`, in the form of `NodeSpec.data`."""
    return {name: decode_data(data) for name, data in json.loads(text or "{}").items()}
