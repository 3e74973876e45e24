"""Sends the matplotlib figures of a node to its recording. Nothing here imports matplotlib before the user does."""

from __future__ import annotations

from functools import cache
from io import BytesIO
from types import ModuleType
from typing import Any
from weakref import WeakKeyDictionary

from hexdag_lab.support.import_hooks import on_import
from hexdag_lab.support.open_figures import close, managers

from .recording import Recording, current

_BASES = "matplotlib.backend_bases"
_opened_by: WeakKeyDictionary[Any, Recording] = WeakKeyDictionary()  # by figure manager
_shown_in: WeakKeyDictionary[Any, Recording] = WeakKeyDictionary()  # by figure


def png_of(figure: Any) -> bytes:
    """Draw a figure as Jupyter does."""
    out = BytesIO()
    figure.savefig(out, format="png", bbox_inches="tight", dpi="figure")
    if (recording := current.get()) is not None:
        _shown_in[figure] = recording
    return out.getvalue()


def figure_of(value: Any) -> Any:
    """Return the figure that a value is or belongs to, as axes and seaborn's grids do; otherwise None."""
    if not any(str(kind.__module__).partition(".")[0] in ("matplotlib", "seaborn") for kind in type(value).__mro__):
        return None
    figure = getattr(value, "figure", None)
    return figure if hasattr(figure, "savefig") else None


def was_shown(figure: Any, recording: Recording) -> bool:
    """Whether a figure is in a recording already."""
    return _shown_in.get(figure) is recording


def is_empty(figure: Any) -> bool:
    """Whether nothing is drawn on a figure."""
    return not figure.get_children()[1:]  # the first child is the background


def show(figure: Any, recording: Recording) -> None:
    """Add a figure to a recording, unless it is empty."""
    if not is_empty(figure) and recording.has_room():
        try:
            recording.display({"text/plain": repr(figure), "image/png": png_of(figure)})
        except Exception as error:  # such as a label with bad TeX; the result does not depend on it
            recording.write("stderr", f"a figure cannot be drawn: {type(error).__name__}: {error}\n")


def open_figures(recording: Recording) -> list[Any]:
    """Return the figures that an attempt has opened with pyplot, and not closed."""
    return [manager.canvas.figure for manager in managers() if _opened_by.get(manager) is recording]


@cache
def install() -> None:
    """Let `plt.show()` in a node add its figures to the recording, now or when matplotlib is imported."""
    on_import(_BASES, _patch)


def _patch(module: ModuleType) -> None:
    """Patches matplotlib, so that a figure shown by a node goes to that node's recording."""
    base = module.FigureManagerBase
    plain_init, plain_show = base.__init__, base.show

    def init(manager: Any, *args: Any, **kwargs: Any) -> None:
        plain_init(manager, *args, **kwargs)
        if (recording := current.get()) is not None:
            _opened_by[manager] = recording

    def show_in_cell(manager: Any) -> None:
        recording = current.get()
        if recording is None:
            plain_show(manager)
        elif _opened_by.get(manager, recording) is recording:  # not that of a node on another thread
            show(manager.canvas.figure, recording)
            close(manager.canvas.figure)

    base.__init__, base.show = init, show_in_cell
