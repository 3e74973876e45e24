"""The graph of a file's run. Only `cells` changes, and only predictions leave the nodes that run its text.

cells ─┬─ predictions ────── score         on the folds
       ├─ test_predictions ─ test_score    the holdout, with test_labels
       ├─ reshuffled ──────┬ checks        once, for the proposal; it also compares the folds
       ├─ whole_file ──────┘
       └─ look                             for `inspect`

Stores hold these functions by name.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping, Sequence
from contextlib import suppress
from functools import partial
from typing import Any

import numpy as np

from hexdag_lab.core.base.codec import encode
from hexdag_lab.core.dag.cells import CELLS, CHECKS, numbered
from hexdag_lab.core.dag.dag import Dag
from hexdag_lab.core.dag.node import NodeSpec
from hexdag_lab.core.dag.tidying import Tidying
from hexdag_lab.core.evidence.finding import findings_in
from hexdag_lab.core.evidence.verdict_rule import CONFIDENCE
from hexdag_lab.core.runs.sandbox import Measure
from hexdag_lab.judge.plain_files.probes.saved_model import MAX_REASON_LENGTH
from hexdag_lab.judge.plain_files.rows.scorers import Scorer
from hexdag_lab.judge.plain_files.rows.tables import digest_predictions
from hexdag_lab.judge.plain_files.running.confinement.child import Sender, cell_process
from hexdag_lab.judge.plain_files.running.confinement.isolation import Isolation, isolate
from hexdag_lab.judge.plain_files.running.execution.file_imports import file_imports
from hexdag_lab.judge.plain_files.running.replay.inputs import FitsInput, LabelsInput, ProgramInput
from hexdag_lab.scores.paired import measure_pair
from hexdag_lab.scores.score import ordered_score, rough_score
from hexdag_lab.scores.score import score as score_with_interval
from hexdag_lab.worker import context
from hexdag_lab.worker.sandbox.confine import obstacle

from .attempts import enter_attempt, seed_of
from .change_checks import ChangeRuns, check_change, holds_without_duplicates
from .experiment import FileExperiment, Result

MAX_NEW_COLUMNS = 20  #: the result of the checks has to fit into an event
ExperimentMethod = Callable[[FileExperiment, FitsInput], Any]


def graph(file: str, texts: Mapping[int, str], files: Mapping[str, str]) -> Dag:
    """Return the graph for the changeable cells and modules of a file."""
    params = {"file": file, "texts": {str(key): text for key, text in texts.items()}, "files": dict(files), "look": ""}
    others = (predictions, test_predictions, test_labels, test_score, reshuffled, whole_file, look)
    specs = [NodeSpec(node.__name__, node) for node in others]
    specs.append(NodeSpec(CHECKS, checks_with_folds))
    return Dag.of(NodeSpec(CELLS, cells, params=params), NodeSpec("score", search_score), *specs)


def spread_folds(dag: Dag, count: int) -> Dag:
    """Return the same graph with a node for each fold, so that the folds run on several workers."""
    if count == 1:
        return dag
    folds = [NodeSpec(f"fold_{number:02}", fold_predictions, params={"number": number}) for number in range(count)]
    joined = NodeSpec("predictions", join_folds).after(*(fold.name for fold in folds))
    others = [spec for spec in dag.nodes.values() if spec.name != joined.name]
    return Dag.of(*others, *folds, joined)


def cells(file: str, texts: dict[str, str], files: dict[str, str], look: str, tidying: Result | None = None) -> Result:
    """The text of the cells and modules that may change, and how it is tidied for the user."""
    result = {"texts": texts, "files": files, "look": look}
    return {**result, "tidying": tidying} if tidying else result


def predictions(cells: Result, program: Any, folds: Any) -> Any:
    """What the user's program predicts for each fold of the training rows."""
    confined = context().task.confined
    rule = None if confined is None else confined.first_fold
    return _run(partial(FileExperiment.predict, rule=rule), _without_tidying(cells), program, folds)["predictions"]


def fold_predictions(cells: Result, program: Any, folds: Any, number: int) -> Any:
    """What it predicts for one fold."""
    fold = folds._replace(fits=[folds.fits[number]], predictions=[folds.predictions[number]])
    return _run(partial(FileExperiment.predict, first=number), _without_tidying(cells), program, fold)["predictions"][0]


def join_folds(**of_folds: Any) -> Any:
    """The predictions of all folds, in their order."""
    return [of_folds[name] for name in sorted(of_folds)]


def search_score(predictions: Any, fold_labels: Any, metrics: Any) -> Result:
    """The score on the folds."""
    return scores_of(predictions, fold_labels, metrics, is_rough=True)


def score(predictions: Any, fold_labels: Any, metrics: Any) -> Result:
    """The score on the folds, in a study from before store format 11. Its baseline has all parts."""
    return scores_of(predictions, fold_labels, metrics)


def test_predictions(cells: Result, program: Any, test_rows: Any) -> Any:
    """What it predicts for the test rows, whose labels are hidden."""
    return _run(FileExperiment.predict, cells, program, test_rows)["predictions"]


def test_labels(true_labels: Any) -> Any:
    """The labels of the test rows."""
    return tuple(true_labels)


def test_score(test_predictions: Any, test_labels: Any, metrics: Any) -> Result:
    """The score on the test rows."""
    return scores_of(test_predictions, LabelsInput(*test_labels), metrics)


def reshuffled(cells: Result, program: Any, reshuffled_rows: Any) -> Any:
    """What it predicts with other hidden labels, and for the first test rows of a forecast without the later ones."""
    return _run(FileExperiment.predict_again, cells, program, reshuffled_rows)


def whole_file(cells: Result, program: Any, true_rows: Any) -> Any:
    """What it predicts when it runs as the user will run it, and which of its other cells break."""
    return _run(FileExperiment.run_whole, cells, program, true_rows)


def look(cells: Result, program: Any, folds: Any) -> Any:
    """The value of a cell that looks at the first fold."""
    if not cells["look"] or context().task.confined is None:
        return None
    return _run(partial(FileExperiment.inspect, text=cells["look"]), cells, program, folds)


def checks(cells: Result, test_predictions: Any, reshuffled: Any, whole_file: Any, leaks: Any, look: Any) -> Result:
    """What the checks of the change have found.

    It takes `look` so that the study computes every node, and an approval has nothing left to run."""
    runs = ChangeRuns(_text_of(cells), test_predictions[0], reshuffled, whole_file, leaks)
    stale = findings_in(Tidying.from_param(cells.get("tidying")).findings)
    return {
        "findings": encode([*check_change(runs), *stale]),
        "unclear": leaks.too_short,
        "new_columns": [str(name)[:60] for name in reshuffled.get("new", ())[:MAX_NEW_COLUMNS]],
        "changed_inputs": str(whole_file.get("changed_inputs", ""))[:MAX_REASON_LENGTH],
        "holds_without_duplicates": holds_without_duplicates(runs),
        "is_broken_by_tidying": bool(whole_file.get("is_broken_by_tidying")),
    }


def checks_with_folds(
    cells: Result,
    test_predictions: Any,
    reshuffled: Any,
    whole_file: Any,
    leaks: Any,
    look: Any,
    predictions: Any,
    fold_baseline: Any,
    fold_labels: Any,
) -> Result:
    """What the checks of the change have found, and what else the rule asks for. Studies of 0.5 have `checks`."""
    found = checks(cells, test_predictions, reshuffled, whole_file, leaks, look)
    on_folds = _compare_folds(fold_baseline, predictions, fold_labels, leaks.scorer)
    return {**found, "folds": encode(on_folds), "predictions": digest_predictions(np.asarray(test_predictions[0]))}


def _compare_folds(before: Any, after: Any, truth: LabelsInput, scorer: Scorer) -> Measure:
    """The scores of the search are too rough for a verdict."""
    if all(map(np.array_equal, before, after, strict=False)):  # as in the run's own baseline
        return Measure(0.0, interval=(0.0, 0.0))
    old, new = (scores_of(side, truth, [scorer])[scorer.name] for side in (before, after))
    return measure_pair([old], [new], CONFIDENCE, scorer.best).change


def _without_tidying(cells: Result) -> Result:
    """Other names give the same predictions, and the original model need not be fitted again beside the new one."""
    return {**cells, "tidying": None}


def _text_of(cells: Result) -> str:
    return "".join([*cells["texts"].values(), *cells["files"].values()])


def _run(work: ExperimentMethod, cells: Result, given: ProgramInput, rows: FitsInput) -> Any:
    program = given.program
    texts = numbered(cells["texts"])
    tidying = Tidying.from_param(cells.get("tidying"))
    code = program.all_text() + _text_of(cells) + cells["look"]
    confined = context().task.confined
    if confined is not None:
        enter_attempt(program.sandbox, confined, code)
        return work(FileExperiment(given, texts, cells["files"], seed_of(confined), tidying), rows)
    unchanged = {module.path: module.text for module in program.modules.values()}
    if texts == program.blocks and cells["files"].items() <= unchanged.items():  # the preparation has run it
        return {"predictions": list(rows.predictions)}
    # A worker's own process is shared, and has the owner's files.
    enter = partial(isolate, program.sandbox, program.directory, code, not obstacle())
    imports = file_imports(program.file, program.directory, [*texts.values(), *program.module_texts()])
    with cell_process(enter, _run_apart, work, cells, given, rows, imports=imports) as process:
        return process.receive()


def _run_apart(
    send: Sender, _: Isolation, work: ExperimentMethod, cells: Result, given: ProgramInput, rows: FitsInput
) -> None:
    tidying = Tidying.from_param(cells.get("tidying"))
    send(work(FileExperiment(given, numbered(cells["texts"]), cells["files"], None, tidying), rows))


def scores_of(of_folds: Any, truth: LabelsInput, scorers: Sequence[Scorer], *, is_rough: bool = False) -> Result:
    """Return the first scorer's score with its interval, and the values of the others."""
    predicted = np.concatenate(of_folds)
    main, *others = scorers
    if truth.is_ordered and truth.groups is not None:
        value = ordered_score(main.load(), truth.labels, predicted, truth.groups, main.best)
    elif is_rough:
        value = rough_score(main.load(), truth.labels, predicted, truth.groups, main.best)
    else:
        value = score_with_interval(main.load(), truth.labels, predicted, groups=truth.groups, best=main.best)
    scores: Result = {main.name: value}
    for other in others:
        with suppress(ValueError):  # it does not take this kind of predictions
            scores[other.name] = other.load()(truth.labels, predicted)
    return scores
