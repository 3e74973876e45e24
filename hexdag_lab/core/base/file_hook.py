"""The one hook by which the run of a notebook or script reaches that file's history, and tidies its code.

Both import the lab, so the lab cannot import them. The package registers them here, and they are loaded when they are
first needed. `lab/file_support.py` has their type.
"""

from __future__ import annotations

from collections.abc import Callable

_load: Callable[[], object]


def register(load: Callable[[], object]) -> None:
    """Register the function that returns the support for files."""
    global _load
    _load = load


def load() -> object:
    """Return the support for files."""
    return _load()
