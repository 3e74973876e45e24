"""`FirstRun`: what the process that prepares a study gets from the file's first run."""

from __future__ import annotations

from typing import Any, NamedTuple

from hexdag_lab.core.dag.cells import Place
from hexdag_lab.judge.plain_files.rows.labels import Array
from hexdag_lab.judge.plain_files.rows.scorers import Scorer
from hexdag_lab.judge.plain_files.running.splitters import Splitter
from hexdag_lab.judge.plain_files.running.tracing.hooks import CallSite
from hexdag_lab.judge.plain_files.running.tracing.loads import SlowLoad
from hexdag_lab.judge.plain_files.running.tracing.trace import FunctionName, RunMoment, SeenResult
from hexdag_lab.judge.plain_files.source.cells import CellStatement
from hexdag_lab.judge.plain_files.source.request import FileRequest

from .plain_run import SplitSnapshot
from .statement_facts import StatementFacts


class FirstRun(NamedTuple):
    """Statements are given by their index.

    Attributes:
        model: The statement at which the model's code begins.
        end: The one after the score's cell.
        arguments: The tables that the split gets.
        duplicates: The positions of the test rows that repeat a training row, if the plan warns of them.
        snapshot: The file's variables at the split; None if they were not frozen.
        results: What readers and the user's functions have returned down to the score.
        functions: The clocks at which each of the file's functions has started.
        clocks: The clock at which each statement has started.
        written_modules: The paths of the modules that the run has written itself.
        module_paths: The path of each of the user's modules from the file's folder, by what tracebacks call it.
        score: The moment of the score.
        scored: The labels and the predictions of the holdout; None for a cross-validation.
        scorers: The study's metric, and then the others that the file computes of the same predictions.
        own_metric: The user's function, if that is the metric.
        model_site: Where the scored estimator is made.
        resampling: A call above the split that has drawn its rows.
        settings: The content of the configuration files that it reads.
        later_files: That of the files which the cells below the score read.
        sources: The packaged data sets, and the names of the files, that can have the test labels.
        loads: The slow loads that only hand on a reader's result. They hold no data.
    """

    request: FileRequest
    statements: list[CellStatement]
    facts: list[StatementFacts]
    model: int
    end: int
    splitter: Splitter
    arguments: list[Any]
    duplicates: list[int]
    snapshot: SplitSnapshot | None
    results: list[SeenResult]
    functions: dict[FunctionName, set[int]]
    clocks: list[int]
    written_modules: set[str]
    module_paths: dict[str, str]
    score: RunMoment
    scored: tuple[Array, Array] | None
    scorers: list[Scorer]
    own_metric: FunctionName | None
    model_site: CallSite | None
    resampling: RunMoment | None
    settings: dict[str, bytes]
    later_files: dict[str, bytes]
    sources: list[str]
    loads: tuple[SlowLoad, ...] = ()

    @property
    def split(self) -> int:
        """The statement that first divides the rows."""
        return self.splitter.moment.statement

    @property
    def is_nested(self) -> bool:
        """Whether one statement, such as a loop or a function call, has both the split and the model."""
        return self.model <= self.splitter.last_statement

    def functions_between(self, start: int, end: int) -> set[tuple[str, str]]:
        """Return the user's functions that have started between two clocks, each with its module's path or ""."""
        started = (name for name, clocks in self.functions.items() if any(start <= clock < end for clock in clocks))
        return {(self.module_paths.get(file, ""), name) for file, name in started}

    def place_of(self, site: CallSite) -> Place:
        """Return where a call stands."""
        return self.request.file.locate_code(site.file, site.line, self.module_paths.values())
