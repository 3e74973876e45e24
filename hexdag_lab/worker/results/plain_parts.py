"""What `plain` and `plain_tables` share: the refusal, named parts of a value, and the check of a part's type."""

from __future__ import annotations

from typing import Any, NamedTuple

from ...core.base.errors import SchemaError


class NotPlain(SchemaError):
    """A value that is not plain data.

    Return numbers, text, dates, arrays or frames without other objects, or lists and dicts of them."""


class Part(NamedTuple):
    """A part of a value, with the name that a refusal gives it, such as "the column 'x'"."""

    name: str
    value: Any


def refusal(place: str, fault: str) -> NotPlain:
    """Return the error for a part of a value. The place of the whole value is ""."""
    return NotPlain(f"{place or 'it'} {fault}")


def checked(part: Any, *kinds: type) -> Any:
    """Return a part that was read, if it has one of these types. Constructors would convert others, at any cost."""
    if not isinstance(part, kinds):
        raise TypeError(f"expected {kinds[0].__name__}, not {type(part).__name__}")
    return part
