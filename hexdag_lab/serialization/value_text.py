"""The beginning of any value as text, for lists of items and of steps."""

from __future__ import annotations

from reprlib import Repr
from typing import Any

from hexdag_lab.core.base.field_types import brief, encodable
from hexdag_lab.core.base.wording import shortened

from .masks import MaskedRepr, masked_start

MAX_PART = 300  #: characters of a text or an object inside a value

_SHORT = Repr()
_MASKED = MaskedRepr()
for _each in (_SHORT, _MASKED):
    _each.maxstring = _each.maxother = MAX_PART
    _each.maxlevel = 3


def value_text(value: Any, most: int) -> str:
    """Return the beginning of a value, without secrets."""
    if type(value) is str:
        value = masked_start(value, most)
    return _beginning(value, most, _MASKED)


def unmasked_text(value: Any, most: int) -> str:
    """Return the beginning of a value that names something. Masks would give two things one name."""
    return _beginning(value, most, _SHORT)


def _beginning(value: Any, most: int, short: Repr) -> str:
    try:
        text = value if type(value) is str else short.repr(value)
        return encodable(shortened(text, most))
    except Exception:  # an int with too many digits
        return brief(value)
