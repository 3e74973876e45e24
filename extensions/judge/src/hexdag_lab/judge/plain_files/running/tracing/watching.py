"""Watches what the cells ask of scikit-learn: splits, metrics and packaged data sets."""

from __future__ import annotations

import inspect
import linecache
import sys
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from functools import cache, wraps
from itertools import islice
from threading import get_ident
from types import FrameType, ModuleType
from typing import Any, Literal, NamedTuple

import numpy as np

from hexdag_lab.core.base.speedups import in_bulk
from hexdag_lab.core.dag.code.own_code import FILE_NODES, is_library_file
from hexdag_lab.judge.plain_files.rows.labels import Array, RowNumbers, as_array, length, take
from hexdag_lab.judge.plain_files.rows.scorers import DIRECTIONS, OwnCall
from hexdag_lab.judge.plain_files.rows.units import Units, units_of
from hexdag_lab.support.import_hooks import on_import

from .hooks import batch_drawn
from .instrument import MAX_CALL_LENGTH
from .loaders import watch_loaders

Pair = tuple[RowNumbers, RowNumbers]
"""The training rows and the test rows of a split."""
MetricSource = Literal["call", "formula", "report", "search", "evaluate", "loss"]
SplitHandler = Callable[[list[Any], dict[str, Any], Callable[[], Pair]], Pair]
#: The methods that stand between the user's call and the library's function.
_RELAYS = ("_handle", "_call_score", "as_written", "on_prediction", "run")


class NearValue(NamedTuple):
    """A number that is nearly a score, and what it is: "the mean of its batches"."""

    value: float
    reason: str


class MetricCall(NamedTuple):
    """A call of a metric: its first two arguments, its other ones unless they are the defaults, and its text.

    `own` is the call of a custom function. A negated metric is that of a scorer for which lower is better.
    `has_weights`: the value may be of weighted rows, although the keywords have no weights.
    `near_value`: what the file may print in place of the score."""

    metric: str
    arguments: tuple[Array, Array]
    keywords: dict[str, Any]
    value: float
    text: str
    units: Units = Units()
    own: OwnCall | None = None
    source: MetricSource = "call"
    is_negated: bool = False
    has_weights: bool = False
    near_value: NearValue | None = None

    @property
    def is_implied(self) -> bool:
        """Whether the code computes it without calling the metric."""
        return self.source not in ("call", "search")

    @property
    def keywords_text(self) -> str:
        """Its keywords as they are written."""
        return ", ".join(f"{name}={value!r}" for name, value in sorted(self.keywords.items()))

    @property
    def identity(self) -> tuple[str, str, bool]:
        """What calls of the same metric have in common."""
        return self.metric, self.keywords_text, self.is_implied

    @property
    def label(self) -> str:
        """The name of the score that the file makes of it."""
        return self.units.label(self.metric, self.keywords)

    @property
    def score(self) -> float:
        """Its value, as the file reports it."""
        return self.units.convert(self.value)


class CallWatcher:
    """The calls of this process.

    Attributes:
        data_sets: The names of the packaged data sets that were loaded.
    """

    def __init__(self) -> None:
        self._on_metric: Callable[[MetricCall], None] = lambda call: None
        self._on_split: SplitHandler | None = None
        self._thread = 0
        self.data_sets: set[str] = set()

    @contextmanager
    def reporting(
        self, on_metric: Callable[[MetricCall], None], on_split: SplitHandler | None = None
    ) -> Iterator[None]:
        """Report the metrics and the splits of the user's code in this block and thread."""
        outer = self._on_metric, self._on_split, self._thread
        self._on_metric = on_metric
        self._on_split = on_split
        self._thread = get_ident()
        try:
            yield
        finally:
            self._on_metric, self._on_split, self._thread = outer

    def splitting(self, function: Callable[..., Any]) -> Callable[..., Any]:
        """Wrap `train_test_split`."""

        def split(*arrays: Any, **options: Any) -> Any:
            is_user_call = self._thread == get_ident() and _caller(sys._getframe(1)) is not None
            if self._on_split is None or not is_user_call or not arrays:
                return function(*arrays, **options)
            tables = list(sys.modules["sklearn.utils"].indexable(*arrays))
            numbers = np.arange(length(tables[0]) or len(tables[0]))
            pair = self._on_split(tables, options, lambda: tuple(function(numbers, **options)))
            return [take(table, rows) for table in tables for rows in pair]

        return split

    def scoring(self, function: Callable[..., Any]) -> Callable[..., Any]:
        """Wrap a metric."""
        signature = inspect.signature(function)

        def metric(*args: Any, **keywords: Any) -> Any:
            value = function(*args, **keywords)
            caller = _caller(sys._getframe(1))
            if caller is not None and self._thread == get_ident() and isinstance(value, int | float | np.number):
                (_, first), (_, second), *rest = signature.bind(*args, **keywords).arguments.items()
                given = {name: item for name, item in rest if repr(item) != repr(signature.parameters[name].default)}
                arguments = as_array(first), as_array(second)
                name = function.__name__
                units = _call_units(caller, name)
                sign = "-" if _is_negated(sys._getframe(1)) else ""
                text = units.wrap(sign + _call_text(caller))
                self._on_metric(MetricCall(name, arguments, given, float(value), text, units))
            return value

        return metric

    def noting(self, function: Callable[..., Any]) -> Callable[..., Any]:
        """Wrap the loader of a packaged data set."""

        def noted(*args: Any, **keywords: Any) -> Any:
            self.data_sets.add(function.__name__)
            return function(*args, **keywords)

        return noted


@cache
@in_bulk
def watcher() -> CallWatcher:
    """Watch this process from now on. Call it before the cells import anything."""
    import sklearn.metrics
    import sklearn.model_selection

    calls = CallWatcher()
    watch_loaders(batch_drawn)
    _wrap(sklearn.model_selection, ["train_test_split"], calls.splitting)
    _wrap(sklearn.metrics, list(filter(is_metric, sklearn.metrics.__all__)), calls.scoring)
    # A search scores with these, which have taken their metrics before we wrapped them.
    for scorer in sklearn.metrics._scorer._SCORERS.values():
        scorer._score_func = getattr(sklearn.metrics, scorer._score_func.__name__, scorer._score_func)
    on_import("sklearn.datasets", lambda module: _wrap(module, list(filter(is_data_set, dir(module))), calls.noting))
    return calls


def is_data_set(name: str) -> bool:
    """Return whether a function of scikit-learn gives everybody the same rows."""
    return name.startswith(("load_", "fetch_", "make_")) and name not in ("load_files", "load_svmlight_file")


@cache
def is_metric(name: str) -> bool:
    """Return whether scikit-learn has a metric of labels and predictions with this name."""
    if name.rpartition("_")[2] not in DIRECTIONS or not hasattr(sys.modules["sklearn.metrics"], name):
        return False
    return next(iter(inspect.signature(getattr(sys.modules["sklearn.metrics"], name)).parameters)) in ("y_true", "y1")


def _wrap(module: ModuleType, names: list[str], wrapper: Callable[[Any], Callable[..., Any]]) -> None:
    for name in names:
        function = getattr(module, name)
        wrapped = wraps(function)(wrapper(function))
        for owner in (module, sys.modules[function.__module__]):  # a pickle refers to the second
            setattr(owner, name, wrapped)


def _caller(frame: FrameType | None) -> FrameType | None:
    """Return the frame of the cells that made a call, by themselves or through a model's `score`; else None."""
    while frame is not None and is_library_file(frame.f_code.co_filename):
        is_relay = frame.f_code.co_name in _RELAYS and frame.f_globals["__name__"].startswith(FILE_NODES)
        if frame.f_code.co_name != "score" and not is_relay and not _is_scorer(frame):
            return None
        frame = frame.f_back
    return frame


def _is_scorer(frame: FrameType) -> bool:
    # The second has a decorator of the scorers.
    return frame.f_globals.get("__name__") in ("sklearn.metrics._scorer", "sklearn.utils.validation")


def _is_negated(frame: FrameType) -> bool:
    """Whether a metric was called by a scorer such as "neg_log_loss", so that the file sees its negative."""
    return _is_scorer(frame) and getattr(frame.f_locals.get("self"), "_sign", 1) < 0


def _call_units(frame: FrameType, metric: str) -> Units:
    _, last, _, end = next(islice(frame.f_code.co_positions(), frame.f_lasti // 2, None))
    return units_at(metric, frame.f_code.co_filename, (last or 0, end or 0))


def units_at(metric: str, file: str, end: tuple[int, int], *, of_quotient: bool = False) -> Units:
    """Return the units of the score whose code ends at a line and column of a cell, script or module."""
    return units_of(metric, "".join(linecache.getlines(file)), end, of_quotient=of_quotient)


def _call_text(frame: FrameType) -> str:
    first, last, start, end = next(islice(frame.f_code.co_positions(), frame.f_lasti // 2, None))
    lines = [line.encode() for line in linecache.getlines(frame.f_code.co_filename)[(first or 1) - 1 : last]]
    if lines and not lines[0].lstrip().startswith(b"%"):
        lines[-1] = lines[-1][:end]
        lines[0] = lines[0][start:]
    text = " ".join(b" ".join(lines).decode(errors="replace").split()).replace("( ", "(").replace(" )", ")")
    return text if len(text) <= MAX_CALL_LENGTH else f"{text[: MAX_CALL_LENGTH - 1]}…"
