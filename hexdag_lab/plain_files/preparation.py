"""Freezes what the changeable cells get, in a process that has neither the owner's files nor the network.

The statements from the split down to those cells run again: on each fold, and on the test rows with shuffled labels.
"""

from __future__ import annotations

import ast
import itertools
import os
import re
import time
from collections.abc import Callable, Mapping
from dataclasses import replace
from pathlib import Path
from types import ModuleType
from typing import Any, NamedTuple

import numpy as np

from ..core.base.errors import Refused
from ..core.base.wording import listed
from ..core.runs.sandbox import Denial, explain_denials
from ..core.votes.caveat import caveats_of
from ..core.votes.file_plan import FilePlan
from ..worker.failures import message_of
from ..worker.files.watch import FileRead
from .child import CellProgress, Sender
from .choosing import CellRange, LabelSource
from .fitting import CellInput, CellProgram, installed_modules, prepare_process, run_cells
from .generators import generator_states
from .isolation import Isolation
from .labels import THREADS, Array, RowNumbers, TrueLabels, are_equal, determines, shuffled, take
from .namespace import FrozenNames, described, frozen, is_helper, reached, without_data
from .plain_run import error_text
from .private_copy import PrivateCopy
from .private_files import private_files
from .running import Leniency, Names, attempt
from .source import CellStatement, read_by
from .watching import TRAIN, MetricCall, SplitCall, watcher

_ABOUT_FILES = re.compile(r"permission denied|no such (file|table)|database", re.IGNORECASE)


class ScoredSplit(NamedTuple):
    """The statement from which the later runs start.

    Attributes:
        statement: Its index.
        first_call: The number of the file's splits before it.
        before: The namespace before it.
        folded: The split whose training rows are dealt to the folds.
        scored: Where the scored labels are.
        folds: The training rows that each fold is scored on.
        results: The variables that the split of the scored labels binds.
        read_above: The variables that the statements down to the split read.
    """

    statement: int
    first_call: int
    before: FrozenNames
    folded: LabelSource
    scored: LabelSource
    folds: list[RowNumbers]
    results: frozenset[str]
    read_above: frozenset[str]


class LaterCells(NamedTuple):
    """The statements below the score that work, and the content of the files that they read."""

    statements: tuple[CellStatement, ...]
    files: dict[str, bytes]


class FirstRun(NamedTuple):
    """What remains of a file's first run. Her own objects are only in the pickle of `split.before`.

    Attributes:
        call: The call of the study's metric.
        metrics: That metric, and the others of the same predictions.
        sources: The data sets and the names of the files that can have the test labels.
        reads: The data files and modules that have led to the score.
        writing: The indexes of the statements that have written or removed a file.
        made_above: By statement, a file that it reads and that the code above the changeable cells has written.
        replayed_files: The content of the files that the statements from the split to the changeable cells read.
    """

    plan: FilePlan
    copy: PrivateCopy
    statements: list[CellStatement]
    cells: CellRange
    program: CellProgram
    split: ScoredSplit
    call: MetricCall
    true_labels: TrueLabels
    metrics: list[dict[str, Any]]
    sources: list[str]
    reads: list[FileRead]
    writing: frozenset[int]
    made_above: dict[int, str]
    replayed_files: dict[str, bytes]
    later: LaterCells


class PreparedFile(NamedTuple):
    """A plan, the text of the changeable cells, and the inputs of the run that `nodes` makes."""

    plan: FilePlan
    texts: dict[int, str]
    inputs: dict[str, Any]


class _Failure(NamedTuple):
    """A statement that has failed in a later run, and what the sandbox had denied it."""

    statement: CellStatement
    error: BaseException
    denials: tuple[Denial, ...]


class _Replay(NamedTuple):
    """The namespace above the changeable cells, and the scored labels as the split gave them."""

    names: Names
    order: RowNumbers
    labels: Array
    failures: list[_Failure]


class _Fitted(NamedTuple):
    """An input, its true labels, and what the unchanged cells have predicted in how many seconds."""

    given: CellInput
    truth: Array
    predictions: Array
    seconds: float


def prepare(send: Sender, isolation: Isolation, first: FirstRun) -> None:
    """In a process of its own: send the `PreparedFile`."""
    prepare_process(first.program)
    send(Preparation(first, isolation).prepare(lambda done, total, now: send(CellProgress(done, total, now))))


class Preparation:
    """Prepares the inputs of a study. Raises `Refused` if the file does not fit."""

    def __init__(self, first: FirstRun, isolation: Isolation) -> None:
        self._first = first
        self._isolation = isolation
        self._plan = first.plan
        self._split = first.split
        self._range = first.cells
        self._file = first.program.file
        self._directory = Path.cwd()
        self._read = read_by(statement.node for statement in first.statements[first.cells.start : first.cells.end])
        self._excused = set(first.program.excused)
        self._writing = {ast.dump(first.statements[index].node) for index in first.writing}
        self._entropy = np.random.Generator(np.random.PCG64())  # a known shuffle could be undone

    def prepare(self, report: Callable[[int, int, str], None]) -> PreparedFile:
        """Return all that the study needs."""
        first, plan = self._first, self._plan
        steps = plan.folds + 2
        report(0, steps, "the test rows")
        test = self._fitted(self._replay(), "the test labels shuffled")
        self._check_faithful(test)
        names = test.given.names.thawed()
        exposure = self._exposure(names)
        of_values = installed_modules(type(value).__module__ for value in names.values())
        packages = (*sorted({*first.program.packages, *of_values}), f"{__package__}.nodes")
        report(1, steps, "the test rows")
        reshuffled = self._replay()
        reshuffled_input = CellInput(self._given(reshuffled.names), test.truth[reshuffled.order])
        whole = self._with_later_cells(self._replay(shuffle=False).names, test.truth)
        folds = []
        for number, rows in enumerate(self._split.folds, 1):
            report(number + 1, steps, f"fold {number}")
            folds.append(self._fitted(self._replay(rows), "a fold of the training rows"))

        names = folds[0].given.names.thawed()
        data = sorted(reached(self._read, names) | names.keys() - without_data(names) - {"__builtins__"})
        gets = tuple((name, described(names[name])) for name in data if not _is_code(names[name]))
        program = first.program._replace(excused=frozenset(self._excused), packages=packages)

        def bundle(inputs: list[CellInput], known: list[_Fitted]) -> dict[str, Any]:
            predictions = [fitted.predictions for fitted in known]
            baseline = {"texts": self._range.texts, "predictions": predictions}
            return {"program": program, "inputs": inputs, "directory": plan.directory, **baseline}

        unchanged = "".join(self._range.texts.values())
        inputs = {
            "folds": bundle([fold.given for fold in folds], folds),
            "test_rows": bundle([test.given], [test]),
            "reshuffled_rows": bundle([reshuffled_input], [test]),
            "true_rows": bundle([whole], [test]),
            "fold_labels": np.concatenate([fold.truth for fold in folds]),
            "true_labels": test.truth,
            "metrics": first.metrics,
            "leaks": {"exposure": exposure, "sources": first.sources, "unchanged": unchanged},
        }
        caveats = (*plan.caveats, *caveats_of("doubt", [exposure]))
        plan = replace(plan, gets=gets, packages=packages, caveats=caveats, seconds=sum(fold.seconds for fold in folds))
        return PreparedFile(plan, self._range.texts, inputs)

    def _attempt(self, statement: CellStatement, names: Names) -> _Failure | None:
        self._isolation.forget_requests()
        error = attempt(statement, names)
        if error is None:
            return None
        return _Failure(statement, error, self._isolation.denials(message_of(error)))

    def _by_relative_path(self, files: Mapping[str, bytes]) -> dict[str, bytes]:
        return {os.path.relpath(path, self._plan.directory): data for path, data in files.items()}

    def _replay(self, fold: RowNumbers | None = None, *, shuffle: bool = True) -> _Replay:
        """Run from the split down to the changeable cells. With a `fold`, these training rows are the test rows."""
        scored = self._split.scored
        numbers = itertools.count(self._split.first_call)
        given: list[tuple[RowNumbers, Array]] = []

        def on_split(call: SplitCall) -> SplitCall:
            number = next(numbers)
            if number == self._split.folded.split and fold is not None:
                call = _folded(call, fold)
            if number == scored.split:
                count, parts = len(call.rows[scored.side]), call.sides[scored.side]
                order = self._entropy.permutation(count) if shuffle else np.arange(count)
                for array, column in scored.places:
                    parts[array] = shuffled(parts[array], column, order)
                given.append((order, scored.labels(call)))
            return call

        watcher().on_split, watcher().on_metric = on_split, lambda call: None
        os.chdir(self._directory)
        files = self._first.replayed_files
        private_files().reset(files | self._by_relative_path(files))
        names = self._thaw_split()
        failures, leniency = [], Leniency()
        for statement in self._first.statements[self._split.statement : self._range.start]:
            failure = self._attempt(statement, names)
            if failure and not leniency.excuses(statement, failure.error, names) and not self._only_writes(failure):
                failures.append(failure)
        watcher().on_split = lambda call: call
        if not given:
            raise self._refusal(failures, self._split.before, "a second run of the split")
        return _Replay(names, *given[0], failures)

    def _thaw_split(self) -> Names:
        self._isolation.forget_requests()
        try:
            names = self._split.before.thawed()
        except Exception as error:  # the owner's objects, and the modules that they need
            failure = _Failure(self._first.statements[self._split.statement], error, ())
            failure = failure._replace(denials=self._isolation.denials(message_of(error)))
            raise self._refusal([failure], self._split.before, "its variables in a new process") from None
        names.update({name: self._first.copy.with_original_paths(value) for name, value in names.items()})
        return names

    def _only_writes(self, failure: _Failure) -> bool:
        """Whether a statement that saves or removes files has failed for lack of them. The predictions are checked."""
        if ast.dump(failure.statement.node) not in self._writing or _needs_network(failure):
            return False
        is_about_files = isinstance(failure.error, OSError) or _ABOUT_FILES.search(message_of(failure.error))
        return bool(is_about_files or failure.denials) and not isinstance(failure.statement.node, ast.Assign)

    def _given(self, names: Names) -> FrozenNames:
        """Freeze what the cells read, and the other results of the split, unless these lead to its labels."""
        results = self._split.results
        extra = {name for name in (results | without_data(names)) & names.keys() if name not in self._read}
        for name in extra - reached(self._read, names):
            makes_data = name in self._split.read_above and is_helper(names[name], names)
            if makes_data or self._first.true_labels.are_in(names[name]):
                del names[name]
        return frozen(names, self._read | results, generator_states())

    def _fitted(self, replay: _Replay, how: str) -> _Fitted:
        """Run the unchanged cells as an experiment will."""
        given, failures, leniency = self._given(replay.names), list(replay.failures), Leniency()
        missing = given._replace(left_out={**self._split.before.left_out, **given.left_out})

        def run(statement: CellStatement, names: Names) -> None:
            failure = self._attempt(statement, names)
            if failure is None:
                return
            is_excused = ast.dump(statement.node) in self._excused or self._only_writes(failure)
            if not is_excused and not leniency.excuses(statement, failure.error, names):
                is_own_cause = failure.denials or self._reads_made_file(statement)
                raise self._refusal([failure] if is_own_cause else [*failures, failure], missing, how)
            self._excused.add(ast.dump(statement.node))
            failures.append(failure)

        private_files().reset({})
        position, names, began = self._first.program.position, given.thawed(), time.perf_counter()
        calls = run_cells(self._first.program, self._range.texts, names, run)
        seconds = time.perf_counter() - began
        for call in reversed(calls):
            if determines(replay.labels, labels := call.arguments[position]):
                truth = labels[replay.order.argsort()]
                return _Fitted(CellInput(given, labels), truth, call.arguments[1 - position], seconds)
        raise self._refusal(failures, missing, how)

    def _reads_made_file(self, statement: CellStatement) -> str:
        """The name of a file that a changeable statement reads, and that the code above it writes."""
        made = {ast.dump(self._first.statements[index].node): name for index, name in self._first.made_above.items()}
        return made.get(ast.dump(statement.node), "")

    def _refusal(self, failures: list[_Failure], names: FrozenNames, how: str) -> Refused:
        for statement, error, _ in failures:
            if isinstance(error, NameError) and error.name in names.left_out:
                text = f"{self._file.place(statement)} uses {error.name}, which cannot be pickled"
                fix = f"make {error.name} in that cell, or take from it what the model needs before the split"
                return Refused(f"{text} ({names.left_out[error.name]})", rule="unpicklable", fix=fix)
        if failures:
            return self._refusal_of(failures[0], how)
        text = f"with {how}, {self._plan.call} does not get the labels that the split gives"
        fix = "pass them on in variables and not through files, and drop or reorder rows only before the split"
        return Refused(text, rule="baseline", fix=fix)

    def _refusal_of(self, failure: _Failure, how: str) -> Refused:
        where = f"{self._file.place(failure.statement)} of {self._file.name}"
        if made := self._reads_made_file(failure.statement):
            text = f"{where} reads {made}, which the code above it writes, and experiments get no files from there"
            return Refused(text, rule="baseline", fix="pass its content on in a variable")
        if _needs_network(failure):
            text = (
                f"{where} needs the network, and would run for each fold of each experiment, with scores of no meaning"
            )
            fix = "if it only reports, move it below the cell with the score. Else allow it with --network, or "
            return Refused(text, rule="network", fix=f"{fix}sandbox=hx.Sandbox(network=True)")
        if failure.denials:
            denied, _, fix = explain_denials(failure.denials, self._first.program.sandbox).partition("; ")
            text = f"{where} runs again for each fold, without your files, and {denied}"
            return Refused(text, rule="baseline", fix=fix.replace("the owner can allow", "allow"))
        text = f"{self._file.place(failure.statement)} fails with {how}: {error_text(failure.error)}"
        return Refused(text, rule="baseline", fix="let the code below the split work with any rows that it gives")

    def _check_faithful(self, test: _Fitted) -> None:
        position = self._first.program.position
        labels, predictions = self._first.call.arguments[position], self._first.call.arguments[1 - position]
        if not are_equal(test.truth, labels):
            text = "the split gives other test rows when it runs again, or its labels are changed as a whole"
            raise Refused(text, rule="baseline", fix="give train_test_split a random_state, and call it in a cell")
        if not are_equal(test.predictions, predictions, THREADS):
            text = (
                f"{self._plan.changeable} of {self._file.name} predicts otherwise when the test labels are "
                "shuffled, so its score is not that of unseen rows, or it is random in a way that no seed fixes"
            )
            fix = (
                "do not use the test labels to fit, stop early or choose a model, as with eval_set=[(X_test, y_test)]; "
                "split validation rows off the training rows for that"
            )
            raise Refused(text, rule="baseline", fix=fix)

    def _exposure(self, names: Names) -> str:
        labels = self._first.true_labels
        exposed = [name for name in sorted(names) if name[:2] != "__" and labels.are_in(names[name])]
        if not exposed:
            return ""
        return (
            f"Changed code can read the true test labels in {listed(exposed)}, so the verdict is unchecked. "
            f"Let {self._plan.changeable} use only the results of the split, and take the rest from it in a cell above."
        )

    def _with_later_cells(self, names: Names, labels: Array) -> CellInput:
        later = self._first.later
        wanted = read_by(statement.node for statement in self._first.statements[self._range.start :])
        given = frozen(names, wanted | self._split.results, generator_states())
        given = given._replace(left_out={**self._split.before.left_out, **given.left_out})
        return CellInput(given, labels, later.statements, self._by_relative_path(later.files))


def _needs_network(failure: _Failure) -> bool:
    return any(denial.kind == "network" for denial in failure.denials)


def _folded(call: SplitCall, fold: RowNumbers) -> SplitCall:
    rest = np.setdiff1d(np.arange(len(call.rows[TRAIN])), fold)
    train, test = ([take(part, rows) for part in call.sides[TRAIN]] for rows in (rest, fold))
    return call._replace(rows=(call.rows[TRAIN][rest], call.rows[TRAIN][fold]), sides=(train, test))


def _is_code(value: Any) -> bool:
    return isinstance(value, ModuleType | type) or type(value).__name__.endswith(("function", "function_or_method"))
