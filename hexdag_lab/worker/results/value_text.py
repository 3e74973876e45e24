"""The beginning of any value as text, for lists of items and of steps."""

from __future__ import annotations

import re
from collections.abc import Callable
from reprlib import Repr
from typing import Any

from ...core.base.field_types import brief, encodable
from ...core.base.wording import shortened

MAX_PART = 300  #: characters of a text or an object inside a value

_SHORT = Repr()
_SHORT.maxstring = _SHORT.maxother = MAX_PART
_SHORT.maxlevel = 3
_LEFT_OUT = re.compile(r"(, |[\[{(])\.\.\.[,\]})]|\d{17}\.\.\.\d")  # as reprlib and NumPy mark it


def is_cut(text: str, most: int) -> bool:
    """Whether a `value_text` lacks a part of its value."""
    is_full = len(text) >= most
    return (is_full and (text.endswith("…") or "..." in text)) or _LEFT_OUT.search(text) is not None


def value_text(value: Any, most: int) -> str:
    as_text: Callable[[Any], str] = str if type(value) is str else _SHORT.repr
    try:
        return encodable(shortened(as_text(value), most))
    except Exception:  # an int with too many digits
        return brief(value)
