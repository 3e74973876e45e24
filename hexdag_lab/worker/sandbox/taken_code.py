"""`plain_result`: gives an agent's function, outside the sandbox, the result and the charts that it had inside."""

from __future__ import annotations

import inspect
import sys
from collections.abc import Callable
from contextlib import suppress
from contextvars import ContextVar
from functools import cache, wraps
from importlib import import_module
from types import ModuleType
from typing import Any

from hexdag_lab.serialization import plain
from hexdag_lab.serialization.data_values import leaves_of
from hexdag_lab.serialization.picture import Picture
from hexdag_lab.support.import_hooks import on_import
from hexdag_lab.support.open_figures import close
from hexdag_lab.worker.cell import recording

from .scratch_results import to_plain


def plain_result[**P](function: Callable[P, Any]) -> Callable[P, Any]:
    """Make a function return plain data, as an agent's answer does. In a notebook, also show the charts that it draws.

    A named tuple, a dataclass or a result of SciPy becomes a dict, a lazy table is collected, and a figure becomes an
    `hx.Picture`. *Take the code*, `run.code()` and `run.pull` write this decorator. It needs no lab.

    Example:
        >>> @hx.plain_result
        ... def trend(sales):
        ...     return scipy.stats.pearsonr(sales["day"], sales["units"])
        >>> trend(sales)["pvalue"]
    """

    @wraps(function)
    def wrapper(*args: P.args, **kwargs: P.kwargs) -> Any:  # it is sent to workers with all that it names
        return _call(function, *args, **kwargs)

    # A graph would check the nodes below against a type that the result no longer has.
    wrapper.__annotations__ = {name: kind for name, kind in wrapper.__annotations__.items() if name != "return"}
    vars(wrapper)["__signature__"] = inspect.signature(function).replace(return_annotation=inspect.Signature.empty)
    return wrapper


def _call(function: Callable[..., Any], /, *args: Any, **kwargs: Any) -> Any:
    if not _is_in_cell():
        return _plain_copy(function(*args, **kwargs), {})
    _follow_figures()
    charts = _Charts()
    token = _charts.set(charts)
    try:
        value = function(*args, **kwargs)
    finally:
        _charts.reset(token)
    result = _plain_copy(value, charts.returned)
    charts.show(result)
    return result


def _is_in_cell() -> bool:
    """Whether a notebook's cell is the caller. A node has a recording, which takes its figures."""
    ipython = sys.modules.get("IPython")
    return ipython is not None and ipython.get_ipython() is not None and recording.current.get() is None


def _plain_copy(value: Any, pictures: dict[Any, Picture]) -> Any:
    """Build a value as the lab has built the answer's, so that a follow-up takes it for the same data."""
    converted = to_plain(value, pictures)
    with suppress(plain.NotPlain):  # the code is the user's now, and may return anything
        return plain.loads(plain.dumps(converted))
    return converted


class _Charts:
    """The figures of one call, also those that it closes or clears, and those that pyplot does not know."""

    def __init__(self) -> None:
        self.returned: dict[Any, Picture] = {}  # by figure
        self._figures: list[Any] = []
        self._cleared: list[Picture] = []

    def before_clearing(self, figure: Any) -> None:
        if figure not in self._figures:  # a new figure begins by clearing itself
            self._figures.append(figure)
        elif _has_content(figure):
            self._cleared.append(Picture.from_figure(figure))

    def close_all(self) -> None:
        if "matplotlib.pyplot" in sys.modules:
            for figure in self._figures:
                close(figure)

    def show(self, result: Any) -> None:
        """Display each chart once. A result that is itself a picture is left to the cell's last line."""
        self.close_all()  # or Jupyter would draw the open ones again
        figures = filter(_has_content, self._figures)
        drawn = [self.returned.get(figure) or Picture.from_figure(figure) for figure in figures]
        in_result = [leaf for leaf in leaves_of(result) if isinstance(leaf, Picture)]
        for picture in dict.fromkeys([*self._cleared, *drawn, *in_result]):
            if not isinstance(result, Picture) or picture != result:
                import_module("IPython.display").display(picture)


_charts: ContextVar[_Charts | None] = ContextVar("hexdag_lab_charts", default=None)


def _has_content(figure: Any) -> bool:
    return bool(figure.get_children()[1:])  # the first child is the background


@cache
def _follow_figures() -> None:
    on_import("matplotlib.figure", _patch_clear)
    on_import("matplotlib.pyplot", _patch_show)


def _patch_clear(module: ModuleType) -> None:
    plain_clear = module.Figure.clear

    @wraps(plain_clear)
    def clear(figure: Any, *args: Any, **kwargs: Any) -> None:
        if (charts := _charts.get()) is not None:
            charts.before_clearing(figure)
        plain_clear(figure, *args, **kwargs)

    module.Figure.clear = clear


def _patch_show(pyplot: Any) -> None:
    plain_show = pyplot.show

    @wraps(plain_show)
    def show(*args: Any, **kwargs: Any) -> Any:
        if (charts := _charts.get()) is None:
            return plain_show(*args, **kwargs)
        return charts.close_all()  # they are shown after the call, and the next plot begins a new figure

    pyplot.show = show
