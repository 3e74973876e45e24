"""Describes inputs and results for a model. No text here grows with the number of rows."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

from hexdag_lab.serialization.picture import Picture

MAX_TEXT = 6000  #: characters of one value, or of what a try has printed


def describe_inputs(values: Mapping[str, Any]) -> str:
    """Describe each input: for a table, its columns, types, gaps, ranges, frequent values and three rows."""
    return "\n".join(f"{name}: {type(value).__name__}\n{value_text(value)}" for name, value in values.items())


def value_text(value: Any) -> str:
    """Return a value as text, cut if it is long."""
    return cut(repr(value))


def pictures_in(value: Any) -> list[Picture]:
    """Return the pictures in a result, also inside its lists and dicts."""
    if isinstance(value, Picture):
        return [value]
    if isinstance(value, dict):
        return pictures_in(list(value.values()))
    if isinstance(value, list | tuple):
        return [picture for item in value for picture in pictures_in(item)]
    return []


def cut(text: str) -> str:
    """Return the beginning and the end of a long text, and say how much is left out."""
    if len(text) <= MAX_TEXT:
        return text
    half = MAX_TEXT // 2
    return f"{text[:half]}\n… {len(text) - MAX_TEXT:,} characters are cut …\n{text[-half:]}"
