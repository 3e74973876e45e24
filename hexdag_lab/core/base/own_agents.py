"""The one hook by which a study reaches the built-in agents.

These agents import the lab, so the lab cannot import them. The package registers their list here, and it is loaded
when it is first needed. So a process that has only opened a stored study has them too.
"""

from __future__ import annotations

from collections.abc import Callable, Sequence
from typing import Any

_load: Callable[[], Sequence[type[Any]]] = tuple


def register(load: Callable[[], Sequence[type[Any]]]) -> None:
    """Register the function that returns the classes of the built-in agents."""
    global _load
    _load = load


def kinds() -> Sequence[type[Any]]:
    """Return the classes of the built-in agents."""
    return _load()
