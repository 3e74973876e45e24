"""The one hook by which graphs, runs and labs reach their screens.

The views import these classes, so the classes cannot import the views. The package registers the views here, and they
are loaded when something is first shown.
"""

from __future__ import annotations

from collections.abc import Callable
from typing import Any, Literal

Screen = Literal["output", "outputs", "dashboard", "report", "cells", "cell", "panel"]
"""How to show a value: as one output of a cell or as several, as the lab's pages, as an HTML file, below the
notebook's cells, at once below the running cell, or as a Panel component."""

_render: Callable[[object, Screen], Any] | None = None


def register(render: Callable[[object, Screen], Any] | None) -> None:
    """Register the function that makes screens; None removes it."""
    global _render
    _render = render


def show(value: object, screen: Screen) -> Any:
    """Return a value's screen: a MIME bundle, a widget or HTML. Raises `ImportError` if the views are not installed."""
    if _render is None:
        raise ImportError("no views are registered; import hexdag_lab first")
    return _render(value, screen)


def bundle(value: object, text: str) -> dict[str, Any]:
    """Return the result of `_repr_mimebundle_` for a value. Without the views, it has the text only."""
    try:
        return {"text/plain": text, **show(value, "output")}
    except ImportError:
        return {"text/plain": text}
