"""What the modules of the plain codec share: places in a value, the refusal, and checks of parts that were read."""

from __future__ import annotations

from functools import cache
from itertools import groupby
from typing import Any, NamedTuple
from zoneinfo import available_timezones

import numpy as np

from hexdag_lab.core.base.errors import SchemaError
from hexdag_lab.core.base.field_types import brief

Steps = tuple[str | tuple[Any], ...]
"""The steps to a part of a value: the name of a `NamedPart`, or a key in a tuple of its own."""

zones = cache(available_timezones)


class NotPlain(SchemaError):
    """A value that is not plain data.

    Return numbers, text, dates, arrays or frames without other objects, or lists and dicts of them."""


class NamedPart(NamedTuple):
    """A part of a value, with the name that a refusal gives it, such as "the column 'x'"."""

    name: str
    value: Any


def label(key: Any) -> str:
    """Return a key or the label of a column as a refusal shows it."""
    return repr(key[:200]) if isinstance(key, str) else brief(key)


def refusal(place: Steps, fault: str) -> NotPlain:
    """Return the error for a part of a value, as in "the column 'x' of ['data']['train'] holds ..."."""
    names: list[Any] = []
    for named, run in groupby(place, lambda step: isinstance(step, str)):
        steps = list(run)
        names += steps if named else ["".join(f"[{label(step[0])}]" for step in steps)]
    return NotPlain(f"{' of '.join(reversed(names)) or 'it'} {fault}")


def checked(part: Any, *kinds: type) -> Any:
    """Return a part that was read, if it has one of these types. Constructors would convert others, at any cost."""
    if not isinstance(part, kinds):
        raise TypeError(f"expected {kinds[0].__name__}, not {type(part).__name__}")
    return part


def checked_vector(array: Any, kinds: str) -> Any:
    """Return an array that was read, if it has one dimension and a dtype of one of these kinds."""
    if checked(array, np.ndarray).dtype.kind not in kinds or array.ndim != 1:
        raise ValueError("an array has the wrong dtype or shape")
    return array


def checked_texts(texts: Any) -> Any:
    """Return a list that was read, if it holds only text and None."""
    if not {str, np.str_, type(None)}.issuperset(map(type, checked(texts, list))):
        raise ValueError("a column of text holds other values")
    return texts


def checked_zone(name: Any) -> str:
    """Return the name of a time zone, if it is known. Libraries would look for a file or a module of that name."""
    if name not in zones():
        raise ValueError("a time zone is unknown")
    return str(name)
