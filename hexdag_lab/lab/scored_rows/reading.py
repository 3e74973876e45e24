"""Reads a result only to look for rows in it. One that cannot be read has none."""

from __future__ import annotations

from collections.abc import Callable
from typing import Any

from hexdag_lab.core.runs.value import ValueRef

MAX_SIZE = 2**26  #: bytes; a larger result would hold up a screen


def read_or_none(ref: ValueRef | None, read: Callable[[ValueRef], Any]) -> Any:
    """Return a stored value; None if there is none, it is too large, or it cannot be read."""
    if ref is None or ref.size > MAX_SIZE:
        return None
    try:
        return read(ref)
    except Exception:  # it was pruned, it is an experiment's pickle, or the user's classes have raised
        return None
