"""Records as JSON text and back, fast: each event is written once, and read whenever a run is attached.

This is not in `codec`, because graphs work without any installed package and this needs pydantic. What is signed or
hashed is written by `codec.signable`, with the standard library's `json`: pydantic writes some numbers and letters
differently.
"""

from __future__ import annotations

import json
from typing import Any

from pydantic_core import from_json, to_json

from .codec import compact, decode, encode
from .errors import HexdagError, SchemaError


def dumps(value: Any) -> bytes:
    """`encode` as compact JSON: UTF-8, keys in the order of the fields."""
    data = encode(value)
    try:
        return to_json(data)
    except ValueError:  # half of a surrogate pair, as in some file names, or very deep nesting
        return compact(data)


def loads(text: bytes | str) -> Any:
    """`decode` of JSON text; raises `SchemaError` if it is not JSON."""
    try:
        return decode(_parsed(text))
    except HexdagError:
        raise
    except (ValueError, RecursionError) as error:
        raise SchemaError(f"invalid JSON: {error}") from error


def _parsed(text: bytes | str) -> Any:
    # `json` alone would make each event about a quarter slower to read, and pydantic alone refuses some stored rows.
    try:
        return from_json(text)
    except ValueError:  # text that `dumps` left to Python's own module, or no JSON at all
        return json.loads(text)
