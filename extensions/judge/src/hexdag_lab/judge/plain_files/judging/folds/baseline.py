"""Runs the unchanged code as an experiment will, learns which failures do not matter, and explains the others."""

from __future__ import annotations

import ast
import re
import time
from collections.abc import Callable
from typing import Any, NamedTuple

import numpy as np

from hexdag_lab.core.base.errors import Refused
from hexdag_lab.core.dag.code.secrets import masked_code
from hexdag_lab.core.runs.sandbox import Denial, describe_denials, fix_for_denials
from hexdag_lab.judge.plain_files.rows.cv_strategy import Fold
from hexdag_lab.judge.plain_files.rows.labels import Array, RowNumbers, determines
from hexdag_lab.judge.plain_files.rows.tables import column_names, tables_in
from hexdag_lab.judge.plain_files.rows.time_order import InTime
from hexdag_lab.judge.plain_files.running.confinement.isolation import Isolation
from hexdag_lab.judge.plain_files.running.execution.running import Leniency
from hexdag_lab.judge.plain_files.running.first_run.first_record import FirstRun
from hexdag_lab.judge.plain_files.running.first_run.plain_run import error_text
from hexdag_lab.judge.plain_files.running.replay.lags import LagPatch
from hexdag_lab.judge.plain_files.running.replay.program import DealtFit, FileProgram, SideStatement, Start
from hexdag_lab.judge.plain_files.running.replay.replay import Predicted, ProgramReplay
from hexdag_lab.judge.plain_files.running.tracing.following import user_variables
from hexdag_lab.judge.plain_files.source.cells import CellStatement
from hexdag_lab.worker.failures import message_of

from .hiding_points import HidingPoint

_ABOUT_FILES = re.compile(r"permission denied|no such (file|table)|database", re.IGNORECASE)
Variables = dict[tuple[str, str], Any]


class BaselineFailure(NamedTuple):
    """A statement that has failed in a later run, and what the sandbox had denied it."""

    statement: CellStatement
    error: BaseException
    denials: tuple[Denial, ...]

    @property
    def needs_network(self) -> bool:
        """Whether it was denied the network."""
        return any(denial.kind == "network" for denial in self.denials)


class BaselineRun(ProgramReplay):
    """A run of the unchanged code. It goes on after a failure above the model, since its predictions are checked.

    Attributes:
        failures: The statements that have failed.
        causes: Those of them that are no plots and save no files.
        variables: What the code has at the score, until the next run begins.
        packages: The modules of their classes.
        column_names: The columns of their tables.
        seconds: How long it took down to the split, and from there on.
    """

    def __init__(self, baseline: Baseline, start: Start, fit: DealtFit) -> None:
        super().__init__(baseline.program, baseline.program.edit({}, {}), start, fit, baseline.root)
        self.failures: list[BaselineFailure] = []
        self.causes: list[BaselineFailure] = []
        self.variables: Variables = {}
        self.packages: set[str] = set()
        self.column_names: set[str] = set()
        self.seconds = (0.0, 0.0)
        self.at_split: Callable[[Variables], None] = lambda variables: None
        self._baseline = baseline
        self._first = baseline.first
        self._isolation = baseline.isolation
        self._leniency = Leniency()

    def run(self) -> None:
        """Run, and raise nothing."""
        self._baseline.release_last_run()
        self._baseline.last_run = self
        began = time.perf_counter()
        try:
            super().run()
        except Exception as error:  # the user's objects, and the modules that they need
            self.causes.append(self._failure(self.code.statements[self.start.statement], error))
        ended = time.perf_counter()
        dealt = self.dealt_at or ended
        self.seconds = (dealt - began, ended - dealt)

    def release(self) -> None:
        """Free the run's memory, including the variables at the score."""
        super().release()
        self.variables = {}

    def execute(self, statement: CellStatement, side: SideStatement | None) -> None:
        """Run a statement."""
        self._isolation.forget_requests()
        super().execute(statement, side)

    def _failure(self, statement: CellStatement, error: BaseException) -> BaselineFailure:
        return BaselineFailure(statement, error, self._isolation.denials(message_of(error)))

    def on_failure(self, statement: CellStatement, error: BaseException, side: SideStatement | None) -> None:
        """Note a failure. One that matters in the model's code ends the run."""
        failure = self._failure(statement, error)
        self.failures.append(failure)
        is_scoring = self.index == self._first.score.statement and self.predicted is None
        if not is_scoring and (self._leniency.excuses(statement, error, self.names) or self._only_writes(failure)):
            return
        self.causes.append(failure)
        if self.index >= self._first.model:
            if failure.denials:
                self.causes = [failure]
            self.predicted = None
            self.end()

    def _only_writes(self, failure: BaselineFailure) -> bool:
        """Whether a statement that saves or removes files has failed for lack of them."""
        if not self._first.facts[self.index].files.written or failure.needs_network:
            return False
        is_about_files = isinstance(failure.error, OSError) or _ABOUT_FILES.search(message_of(failure.error))
        return bool(is_about_files or failure.denials) and not isinstance(failure.statement.node, ast.Assign)

    def hide_at_split(self, arrays: list[Any]) -> None:
        """Let `at_split` see the variables first."""
        self.at_split(user_variables())
        super().hide_at_split(arrays)

    def are_dealt_labels(self, labels: Array) -> bool:
        """Accept the dealt labels in any encoding: this run finds out what the metric gets."""
        is_dealt = determines(self.fit.labels, labels)
        if is_dealt:
            self.variables = user_variables()
            self.packages = {type(value).__module__ for value in self.variables.values()}
            tables = (table for value in self.variables.values() for _, table in tables_in(value))
            self.column_names = {name for table in tables for name in column_names(table)}
        return is_dealt


class Baseline:
    """Makes such runs.

    Attributes:
        program: The user's program, with the failures that `accept` has excused.
        last_run: The only run that still has the variables.
    """

    def __init__(self, first: FirstRun, program: FileProgram, isolation: Isolation, root: str) -> None:
        self.first = first
        self.program = program
        self.isolation = isolation
        self.root = root
        self.splitter = first.splitter
        self.last_run: BaselineRun | None = None
        self.true_label_sources = np.arange(len(first.splitter.labels))
        self._entropy = np.random.Generator(np.random.PCG64())  # a known shuffle could be undone

    def release_last_run(self) -> None:
        """Make room for another run."""
        if self.last_run is not None:
            self.last_run.release()

    def hide(self, fold: Fold, label_sources: RowNumbers | None = None) -> RowNumbers:
        """Return for each row whose label it shows, once those of a fold are hidden too."""
        labels = self.splitter.labels
        hidden = (self.true_label_sources if label_sources is None else label_sources).copy()
        for _ in range(20):  # with few rows, a shuffle may change nothing
            self.splitter.cv_strategy.hide(hidden, fold, self._entropy)
            if not determines(labels[fold.scored], labels[hidden[fold.scored]]):
                break
        return hidden

    def fit(self, fold: Fold, label_sources: RowNumbers, *points: HidingPoint) -> DealtFit:
        """Return a fit whose labels are still those of the split, in whichever encoding the metric gets them."""
        patches = {point.start.statement: point.layout.patches(label_sources) for point in points}
        fit = DealtFit(self.splitter.deal(fold), self.splitter.labels[label_sources[fold.scored]], patches)
        # On the true labels, the lags need no help, and a change of what they use has to show.
        if not points or np.array_equal(label_sources, self.true_label_sources):
            return fit
        return fit._replace(lags=self._lags_in(points[0], fold.scored))

    def _lags_in(self, point: HidingPoint, rows: RowNumbers) -> list[LagPatch]:
        order = self.splitter.cv_strategy
        if not isinstance(order, InTime):
            return []
        return [lag.patch(order.periods_of(rows)) for lag in point.lags]

    def run(
        self, point: HidingPoint, fold: Fold, label_sources: RowNumbers, future: RowNumbers | None = None
    ) -> BaselineRun:
        """Run the user's code on a fold."""
        fit = self.fit(fold, label_sources, point)
        if future is not None:
            fit = fit._replace(future=future, lags=self._lags_in(point, np.setdiff1d(fold.scored, future)))
        run = BaselineRun(self, point.start._replace(rows=point.layout.rows), fit)
        run.run()
        return run

    def accept(self, run: BaselineRun) -> Predicted:
        """Excuse the failures of a run that has given the right predictions, and return these."""
        assert run.predicted is not None
        failed = {ast.dump(failure.statement.node) for failure in run.failures}
        denied = {ast.dump(failure.statement.node) for failure in run.failures if failure.denials}
        scoring = ast.dump(self.first.statements[self.first.score.statement].node)
        program = self.program
        self.program = program._replace(excused=program.excused | failed, omitted=program.omitted | denied - {scoring})
        return run.predicted

    def refusal(self, run: BaselineRun, how: str) -> Refused:
        """Return why a run has given no predictions."""
        file = self.program.file
        left_out = run.start.names.left_out if run.start.names else {}
        for statement, error, _ in run.failures:
            if isinstance(error, NameError) and error.name in left_out:
                text = f"{file.place(statement)} uses {error.name}, which cannot be pickled"
                fix = f"make {error.name} in that cell, or take from it what the model needs before the split"
                return Refused(f"{text} ({left_out[error.name]})", rule="unpicklable", fix=fix)
        if not run.causes:
            text = f"with {how}, {masked_code(self.first.score.site.text)} does not get the labels that the split gives"
            fix = "pass them on in variables, count rows with len(), and drop or reorder rows only before the split"
            return Refused(text, rule="baseline", fix=fix)
        failure = run.causes[0]
        where = f"{file.place(failure.statement)} of {file.name}"
        if failure.needs_network:
            text = (
                f"{where} needs the network, and would run for each fold of each experiment, with scores of no meaning"
            )
            fix = "if it only reports, move it below the cell with the score. Else allow it with --network, or "
            return Refused(text, rule="network", fix=f"{fix}sandbox=hx.Sandbox(network=True)")
        if failure.denials:
            denied = describe_denials(failure.denials)
            text = f"{where} runs again for each fold, without your files, and {denied}"
            return Refused(text, rule="baseline", fix=fix_for_denials(failure.denials, self.program.sandbox))
        text = f"{file.place(failure.statement)} fails with {how}: {error_text(failure.error)}"
        return Refused(text, rule="baseline", fix="let the code below the split work with any rows that it gives")
