"""The nodes and records that studies of 0.3 hold by name. They run the model's cells on frozen variables.

New studies use `graph`, and no other module imports this one.
"""

from __future__ import annotations

import ast
from collections.abc import Mapping
from contextlib import nullcontext, suppress
from functools import partial
from pathlib import Path
from typing import Any, NamedTuple

import numpy as np

from hexdag_lab.core.base.errors import SchemaError
from hexdag_lab.core.dag.cells import numbered, place, statements_of
from hexdag_lab.judge.file_changes.experiments.fixed_code import after_fixed
from hexdag_lab.judge.file_changes.experiments.looks import FOLD_IS_HIDDEN, split_look
from hexdag_lab.worker import context
from hexdag_lab.worker.sandbox.confine import obstacle

from .probes.false_labels import USES_LABELS
from .probes.probed_change import agree
from .rows.labels import Array, are_equal
from .rows.scorers import LibraryScorer
from .running.confinement.child import Sender, cell_process
from .running.confinement.isolation import Isolation, isolate
from .running.confinement.private_files import private_files
from .running.execution.generators import seed_unseeded
from .running.execution.namespace import FrozenNames
from .running.execution.running import Names, evaluate, execute
from .running.replay.inputs import LabelsInput
from .running.replay.leak_checks import source_leak
from .running.replay.replay import prepare_process
from .running.replay.whole_run import SideFailure, run_cells
from .running.tracing.own_modules import OwnModule, module_finder
from .running.tracing.watching import MetricCall, watcher
from .source.cells import CellStatement, PlainFile, cell_statements, remember_lines
from .study.attempts import enter_attempt, seed_of
from .study.change_checks import MAX_FAILURES
from .study.experiment import Result, silence
from .study.graph import scores_of


class CellProgram(NamedTuple):
    """What does not change from one experiment to the next.

    Attributes:
        file: The code above, for tracebacks.
        fixed: The code at the start of the first cell that has already run.
        tail: The statements between the changeable cells and the end of the score's cell.
        excused: The plots and displays among the statements that fail anyway, as `ast.dump` writes them.
        position: Which argument of the metric has the labels.
        packages: The installed modules that the cells need.
        modules: The text of the owner's modules, by relative path.
    """

    file: PlainFile
    fixed: str
    tail: list[CellStatement]
    excused: frozenset[str]
    metric: str
    keywords: str
    position: int
    packages: tuple[str, ...]
    modules: dict[str, str]

    def statements(self, texts: Mapping[int, str]) -> list[CellStatement]:
        """Return what runs in an experiment with these cells."""
        for number, text in self.file.texts.items():
            remember_lines(self.file.name, number, text)
        first, *others = (cell_statements(self.file.name, number, text) for number, text in texts.items())
        free = after_fixed([statement.node for statement in first], statements_of(self.fixed))
        first = [statement for statement in first if statement.node in free]
        return [*first, *(statement for cell in others for statement in cell), *self.tail]

    def is_score(self, call: MetricCall) -> bool:
        """Return whether a call is one of the study's metric."""
        return (call.metric, call.keywords_text) == (self.metric, self.keywords)


class CellInput(NamedTuple):
    """What the changeable cells get for one fit.

    Attributes:
        labels: The labels that their metric must get, as the namespace has them.
        later: The statements below the score that are to run too.
        files: The content of the files that these read, by relative path.
    """

    names: FrozenNames
    labels: Array
    later: tuple[CellStatement, ...] = ()
    files: Mapping[str, bytes] = {}


def cells(file: str, texts: dict[str, str], look: str) -> Result:
    """The text of the cells that may change."""
    return {"texts": texts, "look": look}


def predictions(cells: Result, folds: Result) -> Any:
    """What the cells predict for each fold of the training rows."""
    return _fitted(cells, folds)["predictions"]


def score(predictions: Any, fold_labels: Any, metrics: list[Result]) -> Result:
    """The score on the folds."""
    return _scores(predictions, fold_labels, metrics)


def test_predictions(cells: Result, test_rows: Result) -> Any:
    """What the cells predict for the test rows, whose labels they get shuffled."""
    return _fitted(cells, test_rows)["predictions"]


def test_labels(true_labels: Any) -> Any:
    """The labels of the test rows."""
    return true_labels


def test_score(test_predictions: Any, test_labels: Any, metrics: list[Result]) -> Result:
    """The score on the test rows."""
    return _scores(test_predictions, test_labels, metrics)


def reshuffled(cells: Result, reshuffled_rows: Result) -> Result:
    """What the cells predict for the test rows with another shuffle of the labels."""
    return _fitted(cells, reshuffled_rows)


def whole_file(cells: Result, true_rows: Result) -> Result:
    """What the cells predict with the true labels, and which of the cells below them break."""
    return _fitted(cells, true_rows)


def checks(
    cells: Result, test_predictions: Any, reshuffled: Result, whole_file: Result, leaks: Result, look: Any
) -> Result:
    """Why the test score may be a leak, and what else a reviewer should know.

    It takes `look` so that the study computes every node, and an approval has nothing left to run."""
    remarks = [str(text)[:200] for text in whole_file["broken"][:MAX_FAILURES]]
    fits = [{"predictions": test_predictions, "loaded": []}, reshuffled, whole_file]
    return {"unchecked": leak_in(cells["texts"], fits, leaks), "remarks": remarks}


def look(cells: Result, folds: Result) -> Any:
    """The value of a cell that looks at the first fold."""
    confined = context().task.confined
    if not cells["look"] or confined is None:
        return None
    enter_attempt(None, confined, cells["look"])
    _prepare(folds["program"])
    names = folds["inputs"][0].names.thawed(copy=False)
    print(FOLD_IS_HIDDEN)
    _, text = split_look(cells["look"])
    values = [evaluate(statement, names) for statement in cell_statements("inspect", 1, text)]
    return values[-1] if values else None


def leak_in(texts: Mapping[str, str], fits: list[Result], leaks: Result) -> str:
    """Return why some fits of the same cells under one seed give no verdict; "" if nothing speaks against one."""
    loaded = {name for result in fits for name in result["loaded"]}
    reason = leaks["exposure"] or source_leak(leaks["sources"], loaded, "".join(texts.values()), leaks["unchanged"])
    if reason:
        return str(reason)[:500]
    first, *others = (result["predictions"][0] for result in fits)
    return "" if agree(first, others) else USES_LABELS


def _scores(of_folds: Any, labels: Any, metrics: list[Result]) -> Result:
    scorers = [LibraryScorer(metric["name"], metric["keywords"], metric["at"]) for metric in metrics]
    return scores_of(of_folds, LabelsInput(labels, None, False), scorers)


def _fitted(cells: Result, rows: Result) -> Result:
    texts = numbered(cells["texts"])
    code = "".join(texts.values())
    confined = context().task.confined
    if confined is not None:
        enter_attempt(None, confined, code)
        return _fit(rows["program"], texts, rows["inputs"], seed_of(confined))
    if texts == rows["texts"]:  # the preparation has run them
        return {"predictions": rows["predictions"], "loaded": [], "broken": []}
    enter = partial(isolate, None, rows["directory"], code, not obstacle())
    with cell_process(enter, _fit_apart, rows["program"], texts, rows["inputs"]) as process:
        result: Result = process.receive()
    return result


def _fit_apart(send: Sender, _: Isolation, program: CellProgram, texts: dict[int, str], inputs: list[Any]) -> None:
    send(_fit(program, texts, inputs, None))


def _prepare(program: CellProgram) -> None:
    prepare_process(program.packages)
    modules = {}
    for path, text in program.modules.items():
        name = path.removesuffix(".py").removesuffix("/__init__").replace("/", ".")
        modules[name] = OwnModule(path, text)
    module_finder().provide(modules, str(Path.cwd()))


def _fit(program: CellProgram, texts: Mapping[int, str], inputs: list[CellInput], seed: int | None) -> Result:
    _prepare(program)
    watcher().data_sets.clear()
    files = private_files()
    predictions, broken, loaded = [], [], set[str]()
    for index, given in enumerate(inputs):
        files.reset(given.files)
        names = given.names.thawed(copy=False)
        if seed is not None:
            seed_unseeded(seed + index)
        with silence() if index or given.later else nullcontext():
            predictions.append(_predictions(program, texts, names, given.labels))
            loaded.update(watcher().data_sets, (Path(path).name for path in files.read))
            failures = run_cells(program.file, list(given.later), names, given.names.left_out)
            broken += [_describe_failure(failure, program.file) for failure in failures]
    return {"predictions": predictions, "loaded": sorted(loaded), "broken": broken}


def _predictions(program: CellProgram, texts: Mapping[int, str], names: Names, labels: Array) -> Array:
    calls: list[MetricCall] = []
    score_cell = program.tail[-1].cell if program.tail else max(texts)
    for statement in program.statements(texts):
        excused = (Exception, SystemExit) if ast.dump(statement.node) in program.excused else ()
        with watcher().reporting(calls.append) if statement.cell == score_cell else nullcontext(), suppress(*excused):
            execute(statement, names)
    calls = list(filter(program.is_score, calls))
    for call in reversed(calls):
        if are_equal(call.arguments[program.position], labels):
            return np.asarray(call.arguments[1 - program.position])
    wanted = f"{program.metric}({program.keywords})"
    if calls:
        raise SchemaError(
            f"{wanted} did not get the test labels as they are; keep all rows, and leave the labels alone"
        )
    where = place(program.file.name, score_cell)
    raise SchemaError(f"the code at {where} no longer calls {wanted}; keep that call, or the model's score()")


def _describe_failure(failure: SideFailure, file: PlainFile) -> str:
    where = file.place(failure.statement)
    if failure.is_of_sandbox:
        return f"Not checked: {where} cannot run in the sandbox ({failure.describe_error()}). Run it after the pull."
    return f"With this change, {where} fails: {failure.describe_error()}. Adapt it."
