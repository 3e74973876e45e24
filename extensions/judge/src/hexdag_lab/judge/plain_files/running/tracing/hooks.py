"""What the instrumented code calls. Without a listener, as in another thread or process, each hook changes nothing."""

from __future__ import annotations

import operator
import sys
import threading
from collections.abc import Callable, Iterable, Iterator
from contextlib import contextmanager
from numbers import Integral
from types import FrameType
from typing import Any, NamedTuple

from hexdag_lab.judge.plain_files.running.execution.waiting import EndlessWait

from .loaders import Sampling

MAX_ITEM_PARTS = 10
NAME = "__hexdag__"  #: of this module among the user's globals
AnyFunction = Callable[..., Any]
RawSite = tuple[str, str, str, int, tuple[int, int], bool]


class CallSite(NamedTuple):
    """A call, a subscript or a formula in the user's code.

    Attributes:
        text: Its code.
        outline: Its code without the models and the values that are made in its arguments, which may change.
        file: What tracebacks call its cell, script or module.
        line: Its first line.
        end: The line and column at which it ends.
        is_statement: Whether its value is unused.
    """

    text: str
    outline: str
    file: str
    line: int
    end: tuple[int, int]
    is_statement: bool


class RowSlice(NamedTuple):
    """A subscript such as `X[i : i + 64]`."""

    site: RawSite
    start: int
    stop: int


class ListedLoop:
    """The key of a loop whose items are written out, as in `for X in (X_val, X_test)`. These are no batches."""


class CodeListener:
    """Gets what the user's code does. This one only keeps the items of its loops, and the last slice with both bounds.

    Attributes:
        uncounted: The places whose comparisons or divisions it no longer gets, so that an inner loop stays fast.
    """

    def __init__(self) -> None:
        self.loop_items: dict[object, tuple[int, Any]] = {}
        self.last_slice: RowSlice | None = None
        self.uncounted: set[RawSite] = set()

    def wrap(self, site: RawSite, function: AnyFunction) -> AnyFunction:
        """Return what is called in place of a function."""
        return function

    def select(self, site: RawSite, source: Any, key: Any) -> Any:
        """Return the value of a subscript."""
        return source[key]

    def on_comparison(self, left: Any, right: Any) -> None:
        """Get the sides of `<`, `<=`, `>` or `>=`."""

    def on_formula(self, site: RawSite, metric: str, left: Any, right: Any, result: Any) -> None:
        """Get the operands of a formula that spells out a metric, and their difference or comparison."""

    def on_terms(self, site: RawSite, metric: str, left: Any, right: Any, terms: Any) -> None:
        """Get the operands of a comparison or a difference that may be counted, and its result."""

    def on_quotient(self, site: RawSite, total: Any, rows: Any) -> None:
        """Get the operands of a division."""

    def on_mean(self, site: RawSite, values: Any) -> None:
        """Get the values whose mean is taken."""

    def on_loop_end(self, loop: object) -> None:
        """Get the key that a loop had in `loop_items`, when it has run to its end."""

    def on_batch(self, sampling: Sampling) -> None:
        """Get the loader that has just drawn a batch."""

    def on_root(self, value: Any) -> None:
        """Get a value whose square root is taken."""

    def on_function(self, file: str, name: str) -> None:
        """Get each user-defined function that starts."""

    def on_assignment(self, site: RawSite, names: tuple[str, ...], frame: FrameType) -> None:
        """Get the variables that a statement has just set or changed."""


class _Current(threading.local):
    listener = CodeListener()


_current = _Current()


@contextmanager
def listening(listener: CodeListener) -> Iterator[None]:
    """Tell a listener what the user's code does in this thread."""
    outer = _current.listener
    _current.listener = listener
    try:
        yield
    finally:
        _current.listener = outer


def batch_drawn(sampling: Sampling) -> None:
    """Report that one of torch's loaders has drawn a batch."""
    _current.listener.on_batch(sampling)


def parts_of(item: Any) -> Iterator[Any]:
    """Yield the values into which a loop may unpack its item."""
    if isinstance(item, tuple | list) and len(item) <= MAX_ITEM_PARTS:
        for part in item:
            yield from parts_of(part)
    else:
        yield item


def is_in_loop() -> bool:
    """Return whether a loop of the user's code is under way."""
    return bool(_current.listener.loop_items)


def call(site: RawSite, function: AnyFunction) -> AnyFunction:
    """Wrap `f` only if it is followed, so that others keep their caller: `f(x)` becomes `call(site, f)(x)`."""
    return _current.listener.wrap(site, function)


class Selecting:
    """`table[key]` becomes `Selecting(site, table)[key]`."""

    __slots__ = ("_site", "_source")

    def __init__(self, site: RawSite, source: Any) -> None:
        self._site = site
        self._source = source

    def __getitem__(self, key: Any) -> Any:
        if type(key) in (int, str):
            return self._source[key]
        listener = _current.listener
        rows = key[0] if type(key) is tuple and key else key
        if type(rows) is slice and isinstance(rows.start, Integral) and isinstance(rows.stop, Integral):
            listener.last_slice = RowSlice(self._site, int(rows.start), int(rows.stop))
        return listener.select(self._site, self._source, key)


def compare(operation: str, left: Any, right: Any) -> Any:
    """Report a comparison, and return its result: `a < b` becomes `compare("lt", a, b)`."""
    _current.listener.on_comparison(left, right)
    return getattr(operator, operation)(left, right)


def formula(site: RawSite, metric: str, operation: str, left: Any, right: Any) -> Any:
    """Report a hand-written metric: `(y == p).mean()` becomes `formula(site, "accuracy_score", "eq", y, p).mean()`."""
    result = getattr(operator, operation)(left, right)
    # A column against a vector broadcasts to a square, which is another number than the metric.
    if getattr(result, "ndim", 0) and result.shape[1:] in ((), (1,)):
        _current.listener.on_formula(site, metric, left, right, result)
    return result


def terms(site: RawSite, metric: str, operation: str, left: Any, right: Any) -> Any:
    """Report the terms of a count: `hits += p == y` becomes `hits += terms(site, "accuracy_score", "eq", p, y)`."""
    result = getattr(operator, operation)(left, right)
    listener = _current.listener
    if site not in listener.uncounted:
        listener.on_terms(site, metric, left, right, result)
    return result


def quotient(site: RawSite, operation: str, total: Any, rows: Any) -> Any:
    """Report a division that may be a score: `hits / n` becomes `quotient(site, "truediv", hits, n)`."""
    listener = _current.listener
    if site not in listener.uncounted:
        listener.on_quotient(site, total, rows)  # first, since `/=` changes a tensor in place
    return getattr(operator, operation)(total, rows)


def out_of(site: RawSite, total: Any, rows: Any) -> Any:
    """Report a printed fraction as a quotient: `f"{hits}/{n}"` becomes `f"{hits}/{out_of(site, hits, n)}"`."""
    _current.listener.on_quotient(site, total, rows)
    return rows


def averaged(site: RawSite, values: Any) -> Any:
    """Report the values of a mean: `mean(marks)` becomes `mean(averaged(site, marks))`, and `marks.mean()` too."""
    _current.listener.on_mean(site, values)
    return values


def root(value: Any) -> Any:
    """Report the argument of a square root: `sqrt(x)` becomes `sqrt(root(x))`, and `x ** 0.5` likewise."""
    _current.listener.on_root(value)
    return value


def loop(items: Iterable[Any], is_listed: bool = False) -> Iterator[Any]:
    """Track a loop's present item, and report its end: `for item in items` becomes `for item in loop(items)`."""
    listener = _current.listener
    current = listener.loop_items
    token = ListedLoop() if is_listed else object()
    try:
        for numbered in enumerate(items):
            current[token] = numbered
            yield numbered[1]
    finally:
        current.pop(token, None)
    listener.on_loop_end(token)


def function_starts(file: str, name: str) -> None:
    """Report that a function begins. This is inserted as the first statement of each function."""
    _current.listener.on_function(file, name)


def catches_all() -> None:
    """Re-raise `EndlessWait` at the start of a bare `except`, which must not keep a loop of questions going."""
    if isinstance(sys.exception(), EndlessWait):
        raise


def assigned(site: RawSite, names: tuple[str, ...]) -> None:
    """Report the names that a statement has assigned. Code gets this hook only while a leak is being traced."""
    _current.listener.on_assignment(site, names, sys._getframe(1))
