"""Reads a value that a person has typed, on a command line or on a screen."""

from __future__ import annotations

import ast
import json
from contextlib import suppress
from typing import Any


def json_or_text(text: str) -> Any:
    """Return the value of JSON. Anything else stays text, so that words need no quotes."""
    try:
        return json.loads(text)
    except ValueError, RecursionError:
        return text


def parse_value(text: str) -> Any:
    """Return the value of JSON or of a Python literal. Raises `ValueError` for anything else."""
    # Not JSON alone: screens show a tuple or a set as Python, and it must come back from an edit as it was.
    for parse in (json.loads, ast.literal_eval):
        with suppress(ValueError, SyntaxError, TypeError, RecursionError, MemoryError):
            return parse(text.strip())
    raise ValueError("it is neither JSON nor a Python literal")
