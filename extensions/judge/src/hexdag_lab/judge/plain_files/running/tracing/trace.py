"""`Trace`: what a file has read, divided and scored in its first run. The splitters find its evaluation in it."""

from __future__ import annotations

from dataclasses import dataclass, field
from typing import Any, Literal, NamedTuple

from hexdag_lab.judge.plain_files.rows.labels import Array, RowNumbers
from hexdag_lab.judge.plain_files.running.execution.generators import GeneratorStates
from hexdag_lab.judge.plain_files.running.execution.namespace import PickledValue
from hexdag_lab.judge.plain_files.running.execution.waiting import WaitKind

from .assembling import LostScore
from .cross_validation import FoldRepeat
from .data_flow import DataFlow
from .following import CallRoute
from .hooks import CallSite
from .models import ScoredModel, SeenModels
from .readers import ReadKey
from .turns import Turn
from .watching import MetricCall, Pair

FunctionName = tuple[str, str]
"""What tracebacks call the cell, script or module of a function, and its qualified name."""


class RunMoment(NamedTuple):
    """A point of the run.

    Attributes:
        clock: Counts the run's events.
        statement: The index of the top-level statement.
        site: The innermost call or subscript.
        functions: The user's functions that are running, each with its present line.
        generators: The states of the random generators just before.
    """

    clock: int
    statement: int
    site: CallSite
    functions: dict[FunctionName, int]
    generators: GeneratorStates


class Division(NamedTuple):
    """A call that divides rows: `train_test_split`, a splitter's `split`, or a cross-validation.

    Attributes:
        name: That of the function, or of the splitter's class.
        rows: The number of rows that it gets.
        arrays: Its tables.
        pairs: The pairs of rows that it has given.
        options: Its plain options.
        nearby: The other tables of that length.
    """

    kind: Literal["call", "splitter", "validation"]
    name: str
    moment: RunMoment
    rows: int
    arrays: list[Any]
    pairs: list[Pair]
    options: dict[str, Any]
    groups: Any
    nearby: list[Any]


class RowSelection(NamedTuple):
    """A subscript that has taken some rows of a table."""

    moment: RunMoment
    table: Any
    rows: RowNumbers
    nearby: list[Any]


class Resampling(NamedTuple):
    """A call that has drawn rows: how many it gave, and the name of its function."""

    moment: RunMoment
    rows: int
    method: str


class RowKey(NamedTuple):
    """A column that the file has compared with a limit (`is_time`), or looked up with `isin`."""

    name: str
    values: Array
    is_time: bool


class SeenResult(NamedTuple):
    """What a reader or a user-defined function has returned.

    Attributes:
        moment: The end of the call.
        began: The clock at its start.
        source: The path that a reader was given, or that of its open file.
        written_by: The statement of this run that has written that file; None if it was there before.
    """

    key: ReadKey
    moment: RunMoment
    began: int
    value: PickledValue
    is_own: bool
    source: str = ""
    is_opened: bool = False
    written_by: int | None = None


@dataclass(eq=False)
class SeenScore:
    """A call of a metric.

    Attributes:
        sites: The calls that have led to it.
        predicted_rows: The number of rows that a model has predicted last.
        framework: The package of the search whose objective computes it; else "".
        validation: The cross-validation that has computed it.
        fold_values: Its values on the folds of that.
        repeat: What fits and scores one of those folds again.
    """

    call: MetricCall
    moment: RunMoment
    sites: tuple[CallSite, ...]
    route: CallRoute
    model: ScoredModel | None
    predicted_rows: int
    framework: str
    validation: Division | None = None
    fold_values: Array | None = None
    repeat: FoldRepeat | None = None


@dataclass
class Trace:
    """The events of a run, each kind in its order.

    Attributes:
        functions: The clocks at which each of the user's functions has started.
        clocks: The clock at which each statement has started.
        resamplings: The calls that have drawn rows.
        samples: Those that have drawn each row at most once.
        evaluators: The calls that divide or score in a way that we cannot follow, such as `query`.
        lost_scores: The last place of each kind that gives no score, with the index of its statement.
        waits: What statements have waited for after the first score, by their index.
        scoring_loops: The statements that have scored within a `for` loop.
        reading_seconds: How long the readers have taken, with the copies of their results.
    """

    divisions: list[Division] = field(default_factory=list)
    selections: list[RowSelection] = field(default_factory=list)
    turns: list[Turn] = field(default_factory=list)
    keys: list[RowKey] = field(default_factory=list)
    results: list[SeenResult] = field(default_factory=list)
    scores: list[SeenScore] = field(default_factory=list)
    models: SeenModels = field(default_factory=SeenModels)
    flow: DataFlow = field(default_factory=DataFlow)
    functions: dict[FunctionName, set[int]] = field(default_factory=dict)
    clocks: list[int] = field(default_factory=list)
    resamplings: list[Resampling] = field(default_factory=list)
    samples: list[Resampling] = field(default_factory=list)
    evaluators: list[tuple[RunMoment, str]] = field(default_factory=list)
    lost_scores: dict[LostScore, tuple[int, CallSite]] = field(default_factory=dict)
    waits: dict[int, WaitKind] = field(default_factory=dict)
    scoring_loops: set[int] = field(default_factory=set)
    reading_seconds: float = 0.0

    def divisions_before(self, moment: RunMoment, kind: str) -> list[Division]:
        """Return the divisions of a kind before a moment, the latest first."""
        return [
            division
            for division in reversed(self.divisions)
            if division.kind == kind and division.moment.clock < moment.clock
        ]
