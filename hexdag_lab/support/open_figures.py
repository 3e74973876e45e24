"""The figures that pyplot keeps open in this process. Nothing here imports matplotlib before the user does."""

from __future__ import annotations

import sys
from collections.abc import Iterator
from contextlib import contextmanager
from typing import Any


def close(figure: Any) -> None:
    """Remove a figure from pyplot. It can still be drawn."""
    sys.modules["matplotlib._pylab_helpers"].Gcf.destroy_fig(figure)


def pyplot_state() -> tuple[bool, list[Any]]:
    """Return a value that changes when code imports matplotlib, or opens or closes a figure with pyplot."""
    return "matplotlib" in sys.modules, managers()


def managers() -> list[Any]:
    """Return the managers of the open figures, by number."""
    figures = getattr(sys.modules.get("matplotlib._pylab_helpers"), "Gcf", None)
    return [] if figures is None else sorted(figures.get_all_fig_managers(), key=lambda manager: manager.num)


@contextmanager
def figures_closed(pickle: bytes) -> Iterator[None]:
    """In a kernel, close the figures that reading a pickle opens. Jupyter would draw them below the running cell."""
    if "ipykernel.zmqshell" not in sys.modules or b"matplotlib.figure" not in pickle:
        yield
        return
    from matplotlib import pyplot

    pyplot.draw_if_interactive()  # loads the backend, without which Jupyter shows a figure as text
    before = managers()
    try:
        yield
    finally:
        for manager in managers():
            if manager not in before:
                close(manager.canvas.figure)
