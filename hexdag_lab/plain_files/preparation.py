"""Makes the plan of a study from a plain run, and freezes what the changeable cells get.

The statements from the split down to those cells run again: on each fold, and on the test rows with shuffled labels.
"""

from __future__ import annotations

import ast
import os
import sys
import time
from collections.abc import Callable, Iterator
from dataclasses import replace
from functools import cached_property
from pathlib import Path
from types import ModuleType
from typing import Any, NamedTuple

import numpy as np

from ..core.base.errors import Refused
from ..core.base.wording import listed
from ..core.dag.cells import is_notebook
from ..core.dag.code.own_code import is_library_file
from ..core.dag.code.secrets import masked_code
from ..core.dag.code.syntax import ImportStatement
from ..core.votes.file_plan import FilePlan
from ..pickling.module_files import NEVER_OWN
from .cell_names import first_lines
from .child import CellProgress, Sender
from .choosing import candidates_in, chosen_cells, chosen_score, found_score, plain_keyword
from .fitting import CellInput, CellProgram, keywords_text, run_cells
from .generators import generator_states
from .labels import (
    THREADS,
    Array,
    RowNumbers,
    TrueLabels,
    are_equal,
    codes_of,
    determines,
    repeated_rows,
    shuffled,
    take,
)
from .namespace import FrozenNames, described, frozen, is_helper, reached, without_data
from .plain_run import PlainRun, error_text
from .private_files import forbid_writing, private_files
from .running import Leniency, Names, NestedImprove, attempt
from .source import CellStatement, PlainFile, bound_by, read_by
from .watching import TEST, TRAIN, SplitCall, direction_of_metric, is_data_set, watcher

FOLDS = 4
SLOW = 15.0  #: seconds of the changeable cells from which an experiment uses one fold
FEWEST_ROWS = 100  #: training rows of which one fold says something
MOST_FILES = 100 * 2**20  #: bytes of the files that later cells read, which go into the sandbox with them


class FileRequest(NamedTuple):
    """What the owner has asked for. `cell` and `metric` name the score."""

    file: PlainFile
    path: str
    directory: str
    cell: int | None = None
    metric: str = ""
    cells: tuple[int, int] | None = None
    folds: int | None = None
    prompts: tuple[tuple[int, int], ...] = ()


class PreparedFile(NamedTuple):
    """A plan, the text of the changeable cells, and the inputs of the run that `nodes` makes."""

    plan: FilePlan
    texts: dict[int, str]
    inputs: dict[str, Any]


class _Replay(NamedTuple):
    """The namespace above the changeable cells, and the scored labels as the split gave them."""

    names: Names
    order: RowNumbers
    labels: Array
    errors: list[tuple[CellStatement, BaseException]]


class _Fitted(NamedTuple):
    """An input, its true labels, and what the unchanged cells have predicted in how many seconds."""

    given: CellInput
    truth: Array
    predictions: Array
    seconds: float


def prepare(send: Sender, request: FileRequest) -> None:
    """In a process of its own: run a file, send its `FilePlan`, and then the `PreparedFile`."""

    def report(done: int, total: int, now: str) -> None:
        send(CellProgress(done, total, now))

    names: Names = {} if is_notebook(request.path) else {"__file__": request.path}
    sys.argv[:] = [request.path]
    sys.path.insert(0, str(Path(request.path).parent))
    run = PlainRun(request.file, names)
    run.run(report)
    preparation = Preparation(request, run)
    send(preparation.plan)
    send(preparation.prepared(report))


class Preparation:
    """Prepares the study of a file that has just run. Raises `Refused` if the file does not fit."""

    def __init__(self, request: FileRequest, run: PlainRun) -> None:
        self._request, self._run, self._file = request, run, run.file
        self._candidates = candidates_in(run)
        self._score = chosen_score(run, self._candidates, request.cell, request.metric)
        self._range = chosen_cells(run, self._score, request.cells)
        self._folded, self._scored = self._score.folded, self._score.lineage[0]
        self._split = run.splits[self._folded.split]
        self._read = read_by(statement.node for statement in run.statements[self._range.start : self._range.end])
        self._excused = {ast.dump(run.statements[index].node) for index in run.failures(excused=True)}
        self._entropy = np.random.Generator(np.random.PCG64())  # a known shuffle could be undone

    # -- the plan

    @cached_property
    def plan(self) -> FilePlan:
        """The plan, as far as the plain run tells it."""
        run, cells, call = self._run, self._range, self._score.seen.call
        first, last = min(cells.texts), max(cells.texts)
        scoring, train_rows = run.statements[self._score.seen.statement], len(self._split.call.rows[TRAIN])
        score_cell, line = scoring.cell, 0
        if not is_notebook(self._file.name):
            line = scoring.first
            last = run.statements[cells.changeable_end - 1].last
            score_cell = first if self._score.seen.statement < cells.changeable_end else score_cell
        return FilePlan(
            file=self._file.name,
            path=self._request.path,
            directory=self._split.directory,
            metric=call.label,
            value=call.score,
            cell=score_cell,
            call=masked_code(call.text),
            best=direction_of_metric(call.metric),
            may_change=(first, last),
            train_rows=train_rows,
            test_rows=len(call.arguments[0]),
            folds=self._request.folds or (1 if self._seconds() > SLOW and train_rows >= FEWEST_ROWS else FOLDS),
            others=tuple(found_score(run, other) for other in self._candidates if other is not self._score),
            notes=tuple(self._notes()),
            doubts=tuple(self._duplicates()),
            above=self._above.text(),
            fixed=cells.fixed,
            line=line,
            prompts=self._request.prompts,
            first_lines=first_lines(self._file),
        )

    def _seconds(self) -> float:
        """How long the changeable cells have run, without their imports."""
        run, indexes = self._run, range(self._range.start, self._range.end)
        return sum(run.facts[i].seconds for i in indexes if not isinstance(run.statements[i].node, ImportStatement))

    @cached_property
    def _above(self) -> PlainFile:
        return self._file.above(min(self._range.texts))

    def _notes(self) -> Iterator[str]:
        run = self._run
        if not all(run.splits[source.split].is_seeded for source in self._score.lineage):
            yield "the split has no random_state, so your own runs will have other test rows and other scores"
        call = self._score.seen.call
        if call.metric in ("recall_score", "precision_score") and "average" not in call.keywords:
            yield f"{call.metric} can rise just by predicting a class more or less often; f1_score weighs both errors"
        excused = run.failures(self._range.end, excused=True)
        if excused := [index for index in excused if not isinstance(run.facts[index].error, NestedImprove)]:
            places = dict.fromkeys(self._file.place(run.statements[index]) for index in excused)
            yield f"code that the score does not need, such as a plot, fails in {listed(list(places))}"
        for index in run.failures()[:1]:
            yield f"{run.refusal(index).message}; that is below the score"
        if data_sets := sorted(filter(is_data_set, run.used)):
            yield f"the data comes from {listed(data_sets)}; changed code that calls it too is unchecked"

    def _duplicates(self) -> Iterator[str]:
        call = self._split.call
        if count := repeated_rows(*call.sides):
            yield (
                f"The training rows have duplicates of {count:,} of the {len(call.rows[TEST]):,} test rows, so a model "
                "that memorises rows looks better than it is. If they are copies, drop them before the split."
            )

    # -- the inputs

    def prepared(self, report: Callable[[int, int, str], None]) -> PreparedFile:
        """Return all that the study needs. From here on, this process cannot change the owner's files."""
        forbid_writing()
        plan, steps = self.plan, self.plan.folds + 2
        report(0, steps, "the test rows")
        test = self._fitted(self._replay(), "the test labels shuffled")
        self._check_faithful(test)
        names = test.given.names.thawed()
        exposure = self._exposure(names)
        packages = self._packages(names)
        report(1, steps, "the test rows")
        reshuffled = self._replay()
        reshuffled_input = CellInput(self._given(reshuffled.names), test.truth[reshuffled.order])
        whole = self._with_later_cells(self._replay(shuffle=False).names, test.truth)
        folds = []
        for number, rows in enumerate(self._folds()[: plan.folds], 1):
            report(number + 1, steps, f"fold {number}")
            folds.append(self._fitted(self._replay(rows), "a fold of the training rows"))

        names = folds[0].given.names.thawed()
        data = sorted(reached(self._read, names) | names.keys() - without_data(names) - {"__builtins__"})
        gets = tuple((name, described(names[name])) for name in data if not _is_code(names[name]))
        program = self._program._replace(excused=frozenset(self._excused), packages=packages, modules=_own_modules())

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
            "metrics": self._metrics(),
            "leaks": {"exposure": exposure, "sources": self._sources(), "unchanged": unchanged},
        }
        doubts = (*plan.doubts, *filter(None, [exposure]))
        plan = replace(plan, gets=gets, packages=packages, doubts=doubts, seconds=sum(fold.seconds for fold in folds))
        return PreparedFile(plan, self._range.texts, inputs)

    @cached_property
    def _program(self) -> CellProgram:
        call, cells = self._score.seen.call, self._range
        tail = self._run.statements[cells.changeable_end : cells.end]
        metric = call.metric, keywords_text(call), self._score.position
        return CellProgram(self._above, cells.fixed, tail, frozenset(), *metric, (), {})

    def _metrics(self) -> list[dict[str, Any]]:
        """The study's metric, and then the others that the file computes of the same predictions."""
        chosen, metrics = self._score, dict[str, dict[str, Any]]()
        for candidate in (chosen, *self._candidates):
            call = candidate.seen.call
            if are_equal(candidate.predictions, chosen.predictions) and "sample_weight" not in call.keywords:
                keywords = {name: plain_keyword(value) for name, value in call.keywords.items()}
                metric = {"name": call.metric, "keywords": keywords, "at": candidate.position}
                metrics.setdefault(call.label, metric | call.units._asdict())
        return list(metrics.values())

    def _sources(self) -> list[str]:
        """The packaged data sets, and the names of the files, that can have the test labels."""
        above = self._run.facts[: self._range.start]
        paths = {Path(path) for facts in above for path in (*facts.files, *facts.written)}
        large = (path for path in paths if path.is_file() and path.stat().st_size >= 2 * self.plan.test_rows)
        names = {path.name for path in large if path.suffix != ".py"}
        return [*sorted(filter(is_data_set, self._run.used)), *sorted(names)]

    def _folds(self) -> list[RowNumbers]:
        """Deal the training rows to the folds in the order of their labels, so that each has all classes."""
        order = codes_of(self._folded.labels(self._split.call, TRAIN)).argsort(kind="stable")
        count = max(FOLDS, self.plan.folds)
        return [np.sort(order[number::count]) for number in range(count)]

    def _replay(self, fold: RowNumbers | None = None, *, shuffle: bool = True) -> _Replay:
        """Run from the split down to the changeable cells. With a `fold`, these training rows are the test rows."""
        first = next(index for index, split in enumerate(self._run.splits) if split.statement == self._split.statement)
        numbers, given = iter(range(first, sys.maxsize)), list[tuple[RowNumbers, Array]]()

        def on_split(call: SplitCall) -> SplitCall:
            number = next(numbers)
            if number == self._folded.split and fold is not None:
                call = _folded(call, fold)
            if number == self._scored.split:
                count, parts = len(call.rows[self._scored.side]), call.sides[self._scored.side]
                order = self._entropy.permutation(count) if shuffle else np.arange(count)
                for array, column in self._scored.places:
                    parts[array] = shuffled(parts[array], column, order)
                given.append((order, self._scored.labels(call)))
            return call

        watcher().on_split, watcher().on_metric = on_split, lambda call: None
        private_files().reset({})
        os.chdir(self._split.directory)
        names, errors, leniency = self._split.before.thawed(), [], Leniency()
        for statement in self._run.statements[self._split.statement : self._range.start]:
            if (error := attempt(statement, names)) and not leniency.excuses(statement, error, names):
                errors.append((statement, error))
        watcher().on_split = lambda call: call
        if not given:
            raise self._failure(errors, self._split.before, "a second run of the split")
        return _Replay(names, *given[0], errors)

    def _given(self, names: Names) -> FrozenNames:
        """Freeze what the cells read, and the other results of the split, unless these lead to its labels."""
        of_split = bound_by(self._run.statements[self._run.splits[self._scored.split].statement].node)
        extra = {name for name in (of_split | without_data(names)) & names.keys() if name not in self._read}
        before_split = set[str]().union(*(facts.reads for facts in self._run.facts[: self._split.statement + 1]))
        for name in extra - reached(self._read, names):
            makes_data = name in before_split and is_helper(names[name], names)
            if makes_data or self._true_labels.are_in(names[name]):
                del names[name]
        return frozen(names, self._read | of_split, generator_states())

    def _fitted(self, replay: _Replay, how: str) -> _Fitted:
        """Run the unchanged cells as an experiment will."""
        given, errors, leniency = self._given(replay.names), list(replay.errors), Leniency()
        missing = given._replace(left_out={**self._split.before.left_out, **given.left_out})

        def run(statement: CellStatement, names: Names) -> None:
            if (error := attempt(statement, names)) is None:
                return
            if ast.dump(statement.node) not in self._excused and not leniency.excuses(statement, error, names):
                raise self._failure([*errors, (statement, error)], missing, how)
            errors.append((statement, error))
            self._excused.add(ast.dump(statement.node))

        private_files().reset({})
        position, names, began = self._score.position, given.thawed(), time.perf_counter()
        calls = run_cells(self._program, self._range.texts, names, run)
        seconds = time.perf_counter() - began
        for call in reversed(calls):
            if determines(replay.labels, labels := call.arguments[position]):
                truth = labels[replay.order.argsort()]
                return _Fitted(CellInput(given, labels), truth, call.arguments[1 - position], seconds)
        raise self._failure(errors, missing, how)

    def _failure(self, errors: list[tuple[CellStatement, BaseException]], names: FrozenNames, how: str) -> Refused:
        for statement, error in errors:
            if isinstance(error, NameError) and error.name in names.left_out:
                text = f"{self._file.place(statement)} uses {error.name}, which cannot be pickled"
                fix = f"make {error.name} in that cell, or take from it what the model needs before the split"
                return Refused(f"{text} ({names.left_out[error.name]})", rule="unpicklable", fix=fix)
        if errors:
            statement, error = errors[0]
            text = f"{self._file.place(statement)} fails with {how}: {error_text(error)}"
            return Refused(text, rule="baseline", fix="let the code below the split work with any rows that it gives")
        text = f"with {how}, {self.plan.call} does not get the labels that the split gives"
        fix = "pass them on in variables and not through files, and drop or reorder rows only before the split"
        return Refused(text, rule="baseline", fix=fix)

    def _check_faithful(self, test: _Fitted) -> None:
        labels = self._score.seen.call.arguments[self._score.position]
        if not are_equal(test.truth, labels):
            text = "the split gives other test rows when it runs again, or its labels are changed as a whole"
            raise Refused(text, rule="baseline", fix="give train_test_split a random_state, and call it in a cell")
        if not are_equal(test.predictions, self._score.predictions, THREADS):
            text = (
                f"{self.plan.changeable} of {self._file.name} predicts otherwise when the test labels are "
                "shuffled, so its score is not that of unseen rows, or it is random in a way that no seed fixes"
            )
            fix = (
                "do not use the test labels to fit, stop early or choose a model, as with eval_set=[(X_test, y_test)]; "
                "split validation rows off the training rows for that"
            )
            raise Refused(text, rule="baseline", fix=fix)

    @cached_property
    def _true_labels(self) -> TrueLabels:
        vectors = [self._scored.labels(self._run.splits[self._scored.split].call)]
        vectors += [source.all_labels(self._run.splits[source.split].call) for source in self._score.lineage]
        array, column = self._scored.places[0]
        part = self._run.splits[self._scored.split].call.sides[TEST][array]
        return TrueLabels(
            vectors, part.columns[column or 0] if hasattr(part, "columns") else getattr(part, "name", None)
        )

    def _exposure(self, names: Names) -> str:
        exposed = [name for name in sorted(names) if name[:2] != "__" and self._true_labels.are_in(names[name])]
        if not exposed:
            return ""
        return (
            f"Changed code can read the true test labels in {listed(exposed)}, so the verdict is unchecked. "
            f"Let {self.plan.changeable} use only the results of the split, and take the rest from it in a cell above."
        )

    def _with_later_cells(self, names: Names, labels: Array) -> CellInput:
        run, end = self._run, self._range.end
        hard = {run.statements[index].cell for index in run.failures()}
        later = [(one, facts) for one, facts in zip(run.statements[end:], run.facts[end:], strict=False)]
        later = [(one, facts) for one, facts in later if facts.error is None and one.cell not in hard]
        files, room = {}, MOST_FILES
        for path in dict.fromkeys(Path(path) for _, facts in later for path in facts.files):
            if path.is_relative_to(self._request.directory) and path.is_file() and path.stat().st_size <= room:
                room -= path.stat().st_size
                files[os.path.relpath(path, self._split.directory)] = path.read_bytes()
        wanted = read_by(statement.node for statement in run.statements[self._range.start :])
        of_split = bound_by(run.statements[run.splits[self._scored.split].statement].node)
        given = frozen(names, wanted | of_split, generator_states())
        given = given._replace(left_out={**self._split.before.left_out, **given.left_out})
        return CellInput(given, labels, tuple(statement for statement, _ in later), files)

    def _packages(self, names: Names) -> tuple[str, ...]:
        """The installed modules that the file imports down to the score, and those of the values that it passes on."""
        modules = {"sklearn.metrics", "sklearn.model_selection"}
        for node in (part for one in self._run.statements[: self._range.end] for part in ast.walk(one.node)):
            if isinstance(node, ast.Import):
                modules.update(alias.name for alias in node.names)
            elif isinstance(node, ast.ImportFrom) and node.module:
                modules.update([node.module, *(f"{node.module}.{alias.name}" for alias in node.names)])
        modules.update(type(value).__module__ for value in names.values())
        files = {name: getattr(sys.modules.get(name), "__file__", None) for name in modules}
        installed = sorted(name for name, file in files.items() if file and is_library_file(file))
        return (*installed, f"{__package__}.nodes")


def _folded(call: SplitCall, fold: RowNumbers) -> SplitCall:
    rest = np.setdiff1d(np.arange(len(call.rows[TRAIN])), fold)
    train, test = ([take(part, rows) for part in call.sides[TRAIN]] for rows in (rest, fold))
    return call._replace(rows=(call.rows[TRAIN][rest], call.rows[TRAIN][fold]), sides=(train, test))


def _is_code(value: Any) -> bool:
    return isinstance(value, ModuleType | type) or type(value).__name__.endswith(("function", "function_or_method"))


def _installed_elsewhere() -> set[Path]:
    """The files of packages outside site-packages, as by `pip install --target`. Their text alone would not run."""
    folders = (Path(entry).absolute() for entry in sys.path if not is_library_file(f"{entry}/"))
    records = (record for folder in folders for record in folder.glob("*.dist-info/RECORD"))
    return {
        record.parents[1] / line.rsplit(",", 2)[0]
        for record in records
        for line in record.read_text("utf-8", "replace").splitlines()
    }


def _own_modules() -> dict[str, str]:
    """The text of the owner's modules that the file has imported, without her secrets."""
    texts, installed = {}, _installed_elsewhere()
    for name, module in list(sys.modules.items()):
        file = getattr(module, "__dict__", {}).get("__file__") or ""
        is_own = not is_library_file(file) and name.partition(".")[0] not in NEVER_OWN
        if file.endswith(".py") and is_own and Path(file) not in installed:
            path = name.replace(".", "/") + ("/__init__.py" if file.endswith("__init__.py") else ".py")
            texts[path] = masked_code(Path(file).read_text("utf-8", "replace"))
    return texts
