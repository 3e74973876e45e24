"""`ProgramReplay`: one run of the user's program on dealt rows, until its metric hands over the predictions."""

from __future__ import annotations

import ast
import os
import sys
from collections.abc import Iterable
from contextlib import suppress
from functools import partial
from importlib import import_module
from pathlib import Path
from typing import Any, NamedTuple

import numpy as np

from hexdag_lab.core.base.errors import SchemaError
from hexdag_lab.core.base.speedups import in_bulk
from hexdag_lab.core.dag.cells import is_notebook, place
from hexdag_lab.core.dag.code.own_code import is_library_file
from hexdag_lab.judge.plain_files.rows.labels import Array, are_equal, length, take
from hexdag_lab.judge.plain_files.running.confinement.private_files import private_files
from hexdag_lab.judge.plain_files.running.execution.generators import (
    pin_generators,
    restore_some_generators,
    watch_seeding,
)
from hexdag_lab.judge.plain_files.running.execution.running import Names, attempt, close_figures, enter
from hexdag_lab.judge.plain_files.running.tracing import hooks
from hexdag_lab.judge.plain_files.running.tracing.cross_validation import CrossValidation
from hexdag_lab.judge.plain_files.running.tracing.following import OwnerCall
from hexdag_lab.judge.plain_files.running.tracing.instrument import instrument_statement
from hexdag_lab.judge.plain_files.running.tracing.loads import SlowLoad, loads_within
from hexdag_lab.judge.plain_files.running.tracing.models import is_search
from hexdag_lab.judge.plain_files.running.tracing.own_modules import module_finder
from hexdag_lab.judge.plain_files.running.tracing.watching import MetricCall, watcher
from hexdag_lab.judge.plain_files.source.cells import CellStatement

from .dealing import Dealer
from .program import NAMES, DealtFit, EditedProgram, FileProgram, SideStatement, Start, statement_keys
from .scheduling import indexes_from, needed_statements


class RunEnded(BaseException):
    """Ends a run from within the user's code, which `except Exception` does not stop."""


class Predicted(NamedTuple):
    """What the metric has got, and which of the run's calls of `fit` made the model; None if that was not seen.

    `own_value` is what a custom metric has returned."""

    labels: Array
    predictions: Array
    fit_number: int | None
    own_value: float | None


@in_bulk
def prepare_process(packages: Iterable[str], directory: str = "") -> str:
    """Make this process ready for the user's code. Return the folder below which it has the twin of the `directory`."""
    watcher()
    watch_seeding()
    private_files()
    for name in packages:
        with suppress(ImportError):  # the cell that needs it fails
            import_module(name)
    here = str(Path.cwd())
    return here.removesuffix(directory) if here.endswith(directory) else ""


def installed_modules(names: Iterable[str]) -> tuple[str, ...]:
    """Return those of some names that are imported modules of installed packages."""
    files = {name: getattr(sys.modules.get(name), "__file__", None) for name in names}
    return tuple(sorted(name for name, file in files.items() if file and is_library_file(file)))


class ProgramReplay(Dealer):
    """Runs once. Its subclasses stop elsewhere, or treat failures otherwise."""

    traces_assignments = False

    def __init__(
        self, program: FileProgram, code: EditedProgram, start: Start, fit: DealtFit, root: str, seed: int | None = None
    ) -> None:
        super().__init__(program, start, fit, root, seed)
        self.code = code
        self.names: Names = {}
        self.index = 0
        self.predicted: Predicted | None = None
        self.has_ended = False
        self.fitted: list[Any] = []
        self._predictor: Any = None
        self._occurrences = 0
        self._has_other_labels = False

    def predict(self) -> Predicted:
        """Run, and return what the metric gets. Raises the code's error, or `SchemaError`."""
        self.run()
        self.release()
        if self.predicted is None:
            raise SchemaError(self._what_to_keep())
        return self.predicted

    def run(self) -> None:
        """Run the statements that lead to the score."""
        indexes = indexes_from(self.program, self.start, self.code)
        needed = self.statements_to_run(indexes)
        keys = statement_keys(self.code.statements)
        loads = self._loads_to_replay()
        with self.following(), suppress(RunEnded):
            self._enter()
            for self.index in indexes:
                had_rows = self.dealt_at is not None
                side = self.program.side_statements.get(keys[self.index])
                if self.index in needed and self.index in loads:
                    self.names.update(self.replay_load(loads[self.index]))
                elif self.index in needed and keys[self.index][0] not in self.program.omitted:
                    self.execute(self.code.statements[self.index], side)
                if self.has_ended:  # the user's code has caught `RunEnded`
                    break
                if side is not None and side.generators is not None:
                    # The model gets the same random numbers whether or not that statement has drawn some.
                    is_skipped = self.index not in needed
                    restore_some_generators(side.generators, seeded=is_skipped, unseeded=self._is_pinned())
                if self.dealt_at is not None and not had_rows:
                    for name in self.start.dropped:
                        self.names.pop(name, None)
        self.loaded |= watcher().data_sets | {Path(path).name for path in private_files().read}

    def _loads_to_replay(self) -> dict[int, SlowLoad]:
        if not self.start.skips or self.traces_assignments or self.code.modules != self.program.modules:
            return {}
        # The rows of a given split are dealt by its readers, which a load with values of its own would pass by.
        is_given = bool(self.fit.deal.twins)
        loads = [load for load in self.start.loads if load.read in self.start.reads or (load.values and not is_given)]
        return loads_within([statement.node for statement in self.code.statements], loads, self.code.modules)

    def release(self) -> None:
        """Free the tables and models now. They are part of cycles, so the next run would start beside them."""
        super().release()
        self.names.clear()
        self.fitted.clear()
        if self.backtest is not None:
            self.backtest.release()
        self._predictor = None
        close_figures()  # the run may have ended within a cell, and its attempt would draw them

    def _is_pinned(self) -> bool:
        return self.seed is None or self.dealt_at is None

    def statements_to_run(self, indexes: list[int]) -> set[int]:
        """Return the statements that run."""
        return needed_statements(self.program, self.code, indexes) if self.start.skips else set(indexes)

    def _enter(self) -> None:
        """Set up the process for this run: its folders, files, modules, arguments and variables."""
        program, start = self.program, self.start
        path = self.root + program.path
        files = private_files()
        files.make_folders(tuple(self.root + folder for folder in (start.directory, *program.folders)))
        with suppress(OSError):  # a worker without the user's folders and without a sandbox
            os.chdir(self.root + start.directory)
        files.reset({twin: data for name, data in start.files.items() for twin in (name, self.root + name)})
        files.read.clear()
        watcher().data_sets.clear()
        module_finder().provide(self.code.modules, str(Path(path).parent), traces_assignments=self.traces_assignments)
        sys.argv[:] = [path, *program.args]
        if start.names is None:
            enter(self.names)
            pin_generators()
        else:
            self.names = self.patch(NAMES, start.names.thawed())
            sys.modules["sklearn"].set_config(**start.sklearn_config)
        self.names[hooks.NAME] = hooks
        if not is_notebook(path):
            self.names["__file__"] = path
        if program.package:
            self.names["__package__"] = program.package

    def execute(self, statement: CellStatement, side: SideStatement | None) -> None:
        """Run a statement."""
        error = attempt(instrument_statement(statement, traces_assignments=self.traces_assignments), self.names)
        has_succeeded = isinstance(error, SystemExit) and not error.code
        if error is not None and not has_succeeded and ast.dump(statement.node) not in self.program.excused:
            self.on_failure(statement, error, side)

    def on_failure(self, statement: CellStatement, error: BaseException, side: SideStatement | None) -> None:
        """Raise the error of a statement."""
        if type(error) is NameError and error.name in self.start.lacking:
            given = sorted(name for name, value in self.names.items() if hasattr(type(value), "shape"))
            error.args = (f"{error}; of the data above, the cells get only {', '.join(given)}",)
        raise error

    def end(self) -> None:
        """End the run here."""
        self.has_ended = True
        raise RunEnded

    # -- the model

    def on_fit(self, call: OwnerCall) -> Any:
        """Fit a model, unless it is the search whose best score the file takes."""
        if is_search(call.receiver) and self._is_main_validation(call):
            return self._replace_cross_validation(call)
        return self.fit_model(call)

    def fit_model(self, call: OwnerCall) -> Any:
        """Fit a model."""
        self.fitted.append(call.receiver)
        fit = partial(self.unheard, call.run) if is_search(call.receiver) else call.run
        if self.backtest is not None and self.deals and self.dealt_at is not None:
            return self.backtest.fit_once(call, fit)
        return fit()

    def on_prediction(self, call: OwnerCall) -> Any:
        """Note which model predicts."""
        result = None if call.function.__name__ == "score" else call.run()
        self._predictor = call.receiver
        return call.run() if result is None else result

    def _fit_number(self) -> int | None:
        for number, model in list(enumerate(self.fitted))[::-1]:
            if model is self._predictor or getattr(model, "best_estimator_", model) is self._predictor:
                return number
        return None

    def on_cross_validation(self, call: OwnerCall) -> Any:
        """Fit once on the dealt rows, if this is the cross-validation of the file's score."""
        return self._replace_cross_validation(call) if self._is_main_validation(call) else self.unheard(call.run)

    def _is_main_validation(self, call: OwnerCall) -> bool:
        """Whether this cross-validation is the one that gives the study's score. Counts the calls that match."""
        score = self.program.score
        if not self.fit.deal.is_validation or length(CrossValidation.of(call).X) != self.fit.deal.rows:
            return False
        if call.function.__name__ == "cross_val_predict":
            return True
        if not self._counts() or self.route() != score.route:
            return False
        self._occurrences += 1
        return self._occurrences == score.occurrence

    def _replace_cross_validation(self, call: OwnerCall) -> Any:
        """Fit and predict only the one fold of this run, in place of all of the file's."""
        validation = CrossValidation.of(call)
        splitter = validation.splitter()
        arrays = [validation.X, validation.y]
        self.meet(arrays, splitter)
        if not self.deals:
            pairs: list[Any] = []
            result = self.unheard(validation.run_with, call, splitter, pairs)
            self.note_first_fold(splitter, pairs[0])
            return result
        self.note_first_fold(splitter, None)
        validation = validation._replace(X=arrays[0], y=arrays[1])
        pair = self.fit.deal.train, self.fit.deal.scored
        fit_call = validation.fit_call(call, splitter, pair)
        self.fit_model(fit_call)
        self._predictor = fit_call.receiver
        if call.function.__name__ == "cross_val_predict":
            predictions = getattr(self._predictor, call.keywords.get("method", "predict"))(take(validation.X, pair[1]))
            # The user's code expects a prediction for each row, but only those of this fold are scored.
            of_all_rows = np.repeat(predictions[:1], self.fit.deal.rows, axis=0)
            of_all_rows[pair[1]] = predictions
            return of_all_rows
        for metric in filter(self._is_main_metric, self.unheard(validation.score_calls, self._predictor, pair)):
            self.predicted = self._scored_rows(metric)
        return self.end()

    # -- the score

    def on_metric(self, call: MetricCall) -> None:
        """Take the predictions, if this is the file's score."""
        score = self.program.score
        if self.has_ended or not self._counts() or not self._is_main_metric(call):
            return
        if self.backtest is not None:
            labels, predictions = self._arguments_of(call)
            self.backtest.note_score(self.route().calls, labels, predictions)
        if score.route not in (None, self.route()) or (predicted := self._scored_rows(call)) is None:
            return
        self._occurrences += 1
        if score.route is None or self._occurrences == score.occurrence:
            self.predicted = predicted
            if score.route is not None and self.deals:
                self.end()

    def _counts(self) -> bool:
        """Whether the present call stands where the file's score may be."""
        is_unscored = any((site.file, site.line) in self.program.unscored for site in self.calls)
        return self.index >= self.code.scope and not is_unscored

    def _is_main_metric(self, call: MetricCall) -> bool:
        score = self.program.score
        return call.identity == (score.metric, score.keywords, score.is_implied)

    def _arguments_of(self, call: MetricCall) -> tuple[Array, Array]:
        """Return the labels and the predictions, in whichever order the metric gets them."""
        position = self.program.score.position
        return call.arguments[position], call.arguments[1 - position]

    def _scored_rows(self, call: MetricCall) -> Predicted | None:
        """Return the labels and predictions of this fit's scored rows, or None if the metric got other labels."""
        deal = self.fit.deal
        labels, predictions = self._arguments_of(call)
        if self.backtest is not None:
            of_fold = self.backtest.of_fold(self.route().calls)
            if of_fold is None:
                return None
            labels, predictions = of_fold
        elif deal.first_test_rows is not None and len(labels) == deal.rows:  # out-of-fold predictions
            labels = labels[deal.scored]
            predictions = predictions[deal.scored]
        if self.dealt_at is None or not self.are_dealt_labels(labels):
            self._has_other_labels = True
            return None
        is_this_call = self.backtest is None and not deal.is_validation and len(labels) == len(call.arguments[0])
        has_own_value = call.own is not None and is_this_call
        return Predicted(labels, np.asarray(predictions), self._fit_number(), call.value if has_own_value else None)

    def are_dealt_labels(self, labels: Array) -> bool:
        """Return whether a metric has got the labels of the scored rows, in their order."""
        return are_equal(labels, self.fit.labels)

    def _what_to_keep(self) -> str:
        """Tell the author of a change why the metric was not reached as before, and what to leave unchanged."""
        score = self.program.score
        arguments = ["predictions", *filter(None, [score.keywords])]
        arguments.insert(score.position, "labels")
        wanted = f"{score.metric}({', '.join(arguments)})"
        if self.dealt_at is None and self.other_options is not None:
            options = ", ".join(f"{name}={value!r}" for name, value in self.fit.deal.options.items())
            return f"the split may not change; keep its options: {options or 'none'}"
        rows = f"keep all rows ({self.fit.deal.rows:,} reach the split) in their order"
        if self.backtest is not None and self.backtest.is_changed:
            return f"the backtest may not change; keep the training and test rows of each window, and {rows}"
        if self._has_other_labels:
            return f"{wanted} did not get the test labels as they are; {rows}, and leave the split and the labels alone"
        if score.route is None:
            where = place(self.program.file.name, score.cell)
            return f"the code at {where} no longer calls {wanted}; keep that call, or the model's score()"
        calls = " in ".join(f"`{call}`" for call in reversed(score.route.calls))
        items = ", ".join([*score.route.names, *(f"{number:g}" for number in score.route.numbers)])
        loops = f", for {items}" if items else ""
        return f"the code no longer calls {wanted} as before; keep {calls}{loops}, with these names, and {rows}"
