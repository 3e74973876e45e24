"""`ValueTracer`: notes each value of a replay, with the iteration in which it was computed."""

from __future__ import annotations

import ast
import builtins
import inspect
import sys
from collections import Counter, defaultdict
from collections.abc import AsyncIterable, AsyncIterator, Callable, Iterable, Iterator, Sequence
from concurrent.futures import Future, ThreadPoolExecutor
from contextlib import contextmanager, suppress
from contextvars import ContextVar, copy_context
from dataclasses import dataclass, field
from functools import partial
from itertools import count, islice, repeat
from types import FrameType, FunctionType, ModuleType
from typing import Any, NamedTuple

from hexdag_lab.judge.plain_files.running.tracing import hooks
from hexdag_lab.judge.plain_files.running.tracing.following import is_user_function, user_frames
from hexdag_lab.judge.plain_files.running.tracing.trace import SeenScore
from hexdag_lab.judge.plain_files.running.tracing.watching import MetricCall
from hexdag_lab.scores.score_rows import as_column

from .calls import RecordedCall
from .sites import TRACER, CodePosition, CodeSites
from .values import (
    MIN_ROWS,
    PLAIN_TYPES,
    Record,
    Scalar,
    TableColumns,
    as_scalar,
    count_rows,
    describe_collection,
    is_scalar,
    read_columns,
    read_record,
)

MAX_VALUES_AT_SITE = 200_000
MAX_TABLES_AT_SITE = 30  #: a list that grows in a loop is not copied in each turn
MAX_TABLES_AT_BASE = 3
Falsifier = Callable[[Any, bool], Any]
"""Gets a value, and whether it has just been read. Returns it with false labels."""


@dataclass(eq=False, slots=True)
class Iteration:
    """One turn of a loop, or one call of a function of the user's.

    Attributes:
        loop: The same for all turns of one run of a loop; None for a function.
        subject: The item of the loop, or the arguments.
        statement: The index of the top-level statement.
        jobs: Those that it has taken a result from, in a pool of threads.
    """

    site: int
    loop: list[Iteration] | None
    parent: Iteration | None
    subject: Record
    statement: int
    clock: int
    end: int = sys.maxsize
    jobs: list[Iteration] = field(default_factory=list)

    def chain(self) -> Iterator[Iteration]:
        """Yield it and the iterations around it, the innermost first."""
        iteration: Iteration | None = self
        while iteration is not None:
            yield iteration
            iteration = iteration.parent


class RunPoint(NamedTuple):
    """When something has happened."""

    clock: int
    statement: int
    iteration: Iteration | None


class SeenTable(NamedTuple):
    """A copy of a table or a column."""

    site: int
    point: RunPoint
    columns: TableColumns


class SeenCall(NamedTuple):
    """A call of a model, with the expressions of the user's code that were waiting for it."""

    call: RecordedCall
    point: RunPoint
    stack: tuple[CodePosition, ...]


class SeenMetric(NamedTuple):
    """A metric of scikit-learn."""

    site: int
    point: RunPoint
    call: MetricCall


class DeclaredScore(NamedTuple):
    """A call of `hx.score`."""

    site: int
    point: RunPoint
    args: tuple[Any, ...]
    keywords: dict[str, Any]


_current = ContextVar[Iteration | None]("hexdag_lab_iteration", default=None)


class ValueTracer:
    """What the instrumented code calls. Any thread may do so.

    Args:
        max_rows: Longer tables cannot be the scored rows, and are not copied.

    Attributes:
        scalars: By site. So are the `records`.
        statement: The index of the top-level statement that runs.
        scores: Those that the run's own trace has so far.
    """

    def __init__(self, code: CodeSites, max_rows: int, falsify: Falsifier | None = None) -> None:
        self.code = code
        self.statement = 0
        self.scores: Sequence[SeenScore] = ()
        self.scalars: dict[int, list[tuple[Scalar, RunPoint]]] = defaultdict(list)
        self.records: dict[int, list[tuple[Record, RunPoint]]] = defaultdict(list)
        self.tables: list[SeenTable] = []
        self.iterations: list[Iteration] = []
        self.calls: list[SeenCall] = []
        self.metrics: list[SeenMetric] = []
        self.declared: list[DeclaredScore] = []
        self._max_rows = max_rows
        self._falsify = falsify
        self._clock = count()
        self._copies = Counter[int]()
        self._collections: dict[int, list[str]] = defaultdict(list)
        self._jobs: dict[Future[Any], Iteration] = {}
        self._last_score: SeenScore | None = None

    def _now(self) -> RunPoint:
        return RunPoint(next(self._clock), self.statement, _current.get())

    @contextmanager
    def tracing(self) -> Iterator[None]:
        """Be the tracer of the code that runs in this block."""
        submit = ThreadPoolExecutor.submit

        def submit_traced(pool: ThreadPoolExecutor, function: Any, /, *args: Any, **keywords: Any) -> Future[Any]:
            job = self._begin(-1, None, _current.get(), args)
            context = copy_context()
            context.run(_current.set, job)
            future = submit(pool, context.run, partial(function, *args, **keywords))
            self._jobs[future] = job
            return future

        vars(builtins)[TRACER] = self
        _current.set(None)
        ThreadPoolExecutor.submit = submit_traced  # type: ignore[assignment]
        try:
            yield
        finally:
            ThreadPoolExecutor.submit = submit  # type: ignore[method-assign]

    def note_call(self, call: RecordedCall) -> None:
        """Note a call of a model, in the thread or task that makes it."""
        self.calls.append(SeenCall(call, self._now(), present_stack()))

    def constant_at(self, site: int) -> str | None:
        """Return as text the one value that a variable has had; None if it has had several, or is made of answers."""
        if not isinstance(self.code.sites[site].node, ast.Name | ast.Attribute | ast.Subscript):
            return None
        values = {str(value) for value, _ in self.scalars.get(site, ())}
        collections = self._collections.get(site, ())
        if len(collections) > 1 or any(text.startswith("{") for text in collections):  # not a list of predictions
            values.update(collections)
        return values.pop() if len(values) == 1 else None

    # -- the hooks

    def see(self, site: int, value: Any) -> Any:
        """Record the value of an expression, and return it. In traced code, `x` becomes `see(site, x)`."""
        if self.scores and self.scores[-1] is not self._last_score:
            self._last_score = self.scores[-1]
            self.metrics.append(SeenMetric(site, self._now(), self._last_score.call))
        if type(value) in PLAIN_TYPES or is_scalar(value):
            if len(self.scalars[site]) < MAX_VALUES_AT_SITE:
                self.scalars[site].append((as_scalar(value), self._now()))
        elif not isinstance(value, ModuleType | FunctionType | type):
            with suppress(Exception):  # the user's values can be anything
                value = self._with_false_labels(site, value)
                self._note_object(site, value)
        return value

    def _with_false_labels(self, site: int, value: Any) -> Any:
        return value if self._falsify is None else self._falsify(value, self.code.sites[site].is_read)

    def _note_object(self, site: int, value: Any) -> None:
        """Record a value that is no scalar: as a job if it is a future, else as a record, collection or table."""
        point = self._now()
        if isinstance(value, Future):
            if point.iteration is not None and value in self._jobs:
                point.iteration.jobs.append(self._jobs[value])
            return
        details = self.code.sites[site]
        if not details.is_base and len(self.records[site]) < MAX_VALUES_AT_SITE:
            record = read_record(value)
            if record or details.is_item:
                self.records[site].append((record, point))
        if len(self._collections[site]) < MAX_TABLES_AT_SITE and (text := describe_collection(value)):
            self._collections[site].append(text)
        limit = MAX_TABLES_AT_BASE if details.is_base else MAX_TABLES_AT_SITE
        if self._copies[site] < limit and 0 < count_rows(value) <= self._max_rows:
            self._copies[site] += 1
            if columns := read_columns(value):
                self.tables.append(SeenTable(site, point, columns))

    def show(self, value: Any) -> Any:
        """Print the value that ends a cell, since it may be the score."""
        if value is not None:
            with suppress(Exception):  # the user's values can be anything
                print(value)
        return value

    def call(self, site: int, raw: hooks.RawSite, function: Any) -> Any:
        """Return the function, wrapped if its calls are followed. `f(x)` becomes `call(site, raw, f)(x)`."""
        if is_user_function(function):
            return function
        if inspect.isfunction(function) and (function.__module__, function.__name__) == _OUR_SCORE:
            return partial(self._declare, site, function)
        return hooks.call(raw, function)

    def _declare(self, site: int, function: Any, /, *args: Any, **keywords: Any) -> Any:
        # A generator can be read only once, and the values of a dict are no list.
        args = tuple(map(as_column, args)) if len(args) == 1 else args
        if len(args) == 1 and not is_scalar(args[0]) and "row" in keywords:
            keywords["row"] = as_column(keywords["row"])
        score = function(*args, **keywords)
        self.declared.append(DeclaredScore(site, self._now(), args, keywords))
        return score

    def _begin(self, site: int, loop: list[Iteration] | None, parent: Iteration | None, subject: Any) -> Iteration:
        record: Record = {}
        with suppress(Exception):  # the user's values can be anything
            record = read_record(subject)
        iteration = Iteration(site, loop, parent, record, self.statement, next(self._clock))
        if len(self.iterations) < MAX_VALUES_AT_SITE * MIN_ROWS:
            self.iterations.append(iteration)
        return iteration

    @contextmanager
    def invoke(self, site: int, arguments: tuple[Any, ...]) -> Iterator[None]:
        """The block around the body of each function."""
        outer = _current.get()
        iteration = self._begin(site, None, outer, arguments)
        _current.set(iteration)
        try:
            yield
        finally:
            iteration.end = next(self._clock)
            _current.set(outer)

    def loop(self, site: int, items: Iterable[Any]) -> Iterator[Any]:
        """Yield the items, and record each turn. `for item in items` becomes `for item in loop(site, items)`."""
        outer = _current.get()
        turns: list[Iteration] = []
        is_reader = type(items).__module__ in ("csv", "_csv")
        try:
            for item in items:
                yield self._begin_turn(site, turns, outer, item, is_read=is_reader)
                _current.set(outer)
        finally:
            if turns and _current.get() is turns[-1]:  # a generator may be closed much later
                _current.set(outer)

    async def loop_async(self, site: int, items: AsyncIterable[Any]) -> AsyncIterator[Any]:
        """The same for `async for`."""
        outer = _current.get()
        turns: list[Iteration] = []
        async for item in items:
            yield self._begin_turn(site, turns, outer, item, is_read=False)
            _current.set(outer)

    @contextmanager
    def leaving(self) -> Iterator[None]:
        """The block around an `async for`. After a `break`, its generator is closed later, and by another task."""
        outer = _current.get()
        try:
            yield
        finally:
            _current.set(outer)

    def _begin_turn(
        self, site: int, turns: list[Iteration], outer: Iteration | None, item: Any, *, is_read: bool
    ) -> Any:
        if self._falsify is not None:
            with suppress(Exception):  # the user's values can be anything
                item = self._falsify(item, is_read or self.code.sites[site].is_read)
        turns.append(self._begin(site, turns, outer, item))
        _current.set(turns[-1])
        return item

    def repeat(self, site: int) -> Iterator[None]:
        """The turns of a `while` loop."""
        return self.loop(site, repeat(None))


_OUR_SCORE = ("hexdag_lab.scores.score", "score")


def present_stack() -> tuple[CodePosition, ...]:
    """Return the expressions of the user's code that lead to the present call, the outermost first."""
    return tuple(map(_position_in, user_frames()))


def _position_in(frame: FrameType) -> CodePosition:
    _, line, _, column = next(islice(frame.f_code.co_positions(), frame.f_lasti // 2, None))
    return frame.f_code.co_filename, line, column
