"""Watches what the cells ask of scikit-learn: splits, metrics and packaged data sets."""

from __future__ import annotations

import inspect
import linecache
import sys
from collections.abc import Callable
from functools import cache, wraps
from itertools import islice
from types import FrameType, ModuleType
from typing import Any, NamedTuple

import numpy as np

from ..core.dag.code.own_code import is_library_file
from ..core.runs.metrics import Direction
from ..worker.process.import_hooks import on_import
from .labels import Array, RowNumbers, as_array, length
from .units import Units, units_of

TRAIN, TEST = 0, 1  #: the sides of a split
_DIRECTIONS: dict[str, Direction] = {
    "score": "max",
    "corrcoef": "max",
    "loss": "min",
    "error": "min",
    "deviance": "min",
}
_REPORTS = ("classification_report", "confusion_matrix", "precision_recall_fscore_support", "roc_curve")
_CROSS_VALIDATION = ("cross_val_score", "cross_validate", "cross_val_predict")
GROUP_SPLITTERS = ("GroupKFold", "GroupShuffleSplit", "LeaveOneGroupOut", "LeavePGroupsOut", "StratifiedGroupKFold")
TIME_SPLITTERS = ("TimeSeriesSplit",)
LONGEST_CALL = 90  #: characters


class SplitCall(NamedTuple):
    """A call of `train_test_split`: for each side the numbers of its rows, and its part of each array."""

    rows: tuple[RowNumbers, RowNumbers]
    sides: tuple[list[Any], list[Any]]
    options: dict[str, Any]


class MetricCall(NamedTuple):
    """A call of a metric: its first two arguments, its other ones unless they are the defaults, and its text."""

    metric: str
    arguments: tuple[Array, Array]
    keywords: dict[str, Any]
    value: float
    text: str
    units: Units = Units()

    @property
    def label(self) -> str:
        """The name of the score that the file makes of it."""
        return self.units.label(self.metric)

    @property
    def score(self) -> float:
        """Its value, as the file reports it."""
        return self.units.convert(self.value)


class CallWatcher:
    """The calls of this process.

    Attributes:
        on_split: Gets each split that the cells make, and returns the one that they get.
        on_metric: Gets each call of a metric.
        seen: The names of the reports, cross-validations and packaged data sets that were used.
        splitters: Gets the names of the splitters by groups or by time that are used.
    """

    def __init__(self) -> None:
        self.on_split: Callable[[SplitCall], SplitCall] = lambda split: split
        self.on_metric: Callable[[MetricCall], None] = lambda call: None
        self.seen: set[str] = set()
        self.splitters: set[str] = set()

    def splitting(self, function: Callable[..., Any]) -> Callable[..., Any]:
        """Wrap `train_test_split`."""

        def split(*arrays: Any, **options: Any) -> Any:
            if not arrays or not length(arrays[0]) or _caller(sys._getframe(1)) is None:
                return function(*arrays, **options)
            *parts, train, test = function(*arrays, np.arange(length(arrays[0])), **options)
            sides = self.on_split(SplitCall((train, test), (parts[::2], parts[1::2]), options)).sides
            return [part for pair in zip(*sides, strict=True) for part in pair]

        return split

    def scoring(self, function: Callable[..., Any]) -> Callable[..., Any]:
        """Wrap a metric."""
        signature = inspect.signature(function)

        def metric(*args: Any, **keywords: Any) -> Any:
            value = function(*args, **keywords)
            caller = _caller(sys._getframe(1))
            if caller is not None and isinstance(value, int | float | np.number):
                (_, first), (_, second), *rest = signature.bind(*args, **keywords).arguments.items()
                given = {name: item for name, item in rest if repr(item) != repr(signature.parameters[name].default)}
                arguments = as_array(first), as_array(second)
                name, units = function.__name__, _call_units(caller, function.__name__)
                sign = "-" if _is_negated(sys._getframe(1)) else ""
                text = units.wrap(sign + _call_text(caller))
                self.on_metric(MetricCall(name, arguments, given, float(value), text, units))
            return value

        return metric

    def noting(self, function: Callable[..., Any]) -> Callable[..., Any]:
        """Wrap a function of which only the use matters."""

        def noted(*args: Any, **keywords: Any) -> Any:
            if is_data_set(function.__name__) or _caller(sys._getframe(1)) is not None:  # metrics call reports too
                self.seen.add(function.__name__)
            return function(*args, **keywords)

        return noted

    def note_splitter(self, splitter: Any) -> None:
        """Wrap the `split` of a splitter's class."""
        split = splitter.split

        @wraps(split)
        def noted(*args: Any, **keywords: Any) -> Any:
            self.splitters.add(splitter.__name__)
            return split(*args, **keywords)

        splitter.split = noted


@cache
def watcher() -> CallWatcher:
    """Watch this process from now on. Call it before the cells import anything."""
    import sklearn.metrics
    import sklearn.model_selection

    calls = CallWatcher()
    _wrap(sklearn.model_selection, ["train_test_split"], calls.splitting)
    _wrap(sklearn.model_selection, list(_CROSS_VALIDATION), calls.noting)
    _wrap(sklearn.metrics, [name for name in sklearn.metrics.__all__ if _is_metric(name)], calls.scoring)
    _wrap(sklearn.metrics, list(_REPORTS), calls.noting)
    for name in (*GROUP_SPLITTERS, *TIME_SPLITTERS):
        calls.note_splitter(getattr(sklearn.model_selection, name))
    # A search scores with these, which have taken their metrics before we wrapped them.
    for scorer in sklearn.metrics._scorer._SCORERS.values():
        scorer._score_func = getattr(sklearn.metrics, scorer._score_func.__name__, scorer._score_func)
    on_import("sklearn.datasets", lambda module: _wrap(module, list(filter(is_data_set, dir(module))), calls.noting))
    return calls


def direction_of_metric(name: str) -> Direction:
    """Return which way one of scikit-learn's metrics is better."""
    return _DIRECTIONS[name.rpartition("_")[2]]


def is_data_set(name: str) -> bool:
    """Return whether a function of scikit-learn gives everybody the same rows."""
    return name.startswith(("load_", "fetch_", "make_")) and name not in ("load_files", "load_svmlight_file")


def _is_metric(name: str) -> bool:
    if name.rpartition("_")[2] not in _DIRECTIONS:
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
        if frame.f_code.co_name != "score" and not _is_scorer(frame):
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
    return units_of(metric, "".join(linecache.getlines(frame.f_code.co_filename)), (last or 0, end or 0))


def _call_text(frame: FrameType) -> str:
    first, last, start, end = next(islice(frame.f_code.co_positions(), frame.f_lasti // 2, None))
    lines = [line.encode() for line in linecache.getlines(frame.f_code.co_filename)[(first or 1) - 1 : last]]
    if lines and not lines[0].lstrip().startswith(b"%"):
        lines[-1] = lines[-1][:end]
        lines[0] = lines[0][start:]
    text = " ".join(b" ".join(lines).decode(errors="replace").split())
    return text if len(text) <= LONGEST_CALL else f"{text[: LONGEST_CALL - 1]}…"
