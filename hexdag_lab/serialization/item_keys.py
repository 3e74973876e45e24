"""The key of an item as the journal holds it, and as screens show it."""

from __future__ import annotations

from typing import Any

from hexdag_lab.core.base.field_types import builtin, encodable

from .value_text import unmasked_text

MAX_LABEL = 120  #: characters that screens show of an item


def plain_key(key: Any) -> Any:
    """Return a key as the journal can hold it: a date or an object becomes text."""
    if type(key) is tuple:
        return tuple(map(plain_key, key))
    key = builtin(key)
    if key is None or type(key) in (bool, float) or (type(key) is int and key.bit_length() < 64):
        return key
    return encodable(str(key))


def key_text(key: Any) -> str:
    """Return a key as screens show it. They find the calls of an item by this text."""
    return unmasked_text(plain_key(key), MAX_LABEL)
