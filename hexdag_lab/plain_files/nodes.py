"""The graph of a file's run. Only `cells` changes, and only predictions leave the nodes that run its text.

cells ─┬─ predictions ────── score         on the folds
       ├─ test_predictions ─ test_score    the holdout, with test_labels
       ├─ reshuffled ──────┬ checks        once, for the proposal
       ├─ whole_file ──────┘
       └─ look                             for `inspect`
"""

from __future__ import annotations

import tempfile
import zlib
from collections.abc import Mapping
from contextlib import suppress
from functools import partial
from pathlib import Path
from typing import Any

import numpy as np

from ..core.dag.cells import CELLS, numbered
from ..core.dag.dag import Dag
from ..core.dag.node import NodeSpec
from ..core.machine.studies.control import SECOND_RUN
from ..core.runs.sandbox import Confined
from ..worker import context
from ..worker.sandbox.confine import obstacle
from ..worker.scores.score import score as score_with_interval
from .child import Sender, cell_process
from .fitting import CellProgram, fit, inspected
from .isolation import Isolation, isolate, use_stand_in
from .labels import THREADS, are_equal
from .units import Units
from .watching import direction_of_metric

MOST_REMARKS = 5
Result = dict[str, Any]


def graph(file: str, texts: Mapping[int, str]) -> Dag:
    """Return the graph for the changeable cells of a file."""
    params = {"file": file, "texts": {str(number): text for number, text in texts.items()}, "look": ""}
    others = (predictions, score, test_predictions, test_labels, test_score, reshuffled, whole_file, look, checks)
    return Dag.of(NodeSpec(CELLS, cells, params=params), *(NodeSpec(node.__name__, node) for node in others))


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
    remarks = [str(text)[:200] for text in whole_file["broken"][:MOST_REMARKS]]
    fits = [{"predictions": test_predictions, "loaded": []}, reshuffled, whole_file]
    return {"unchecked": leak_in(cells["texts"], fits, leaks), "remarks": remarks}


def look(cells: Result, folds: Result) -> Any:
    """The value of a cell that looks at the first fold."""
    confined = context().task.confined
    if not cells["look"] or confined is None:
        return None
    _enter_attempt(folds["program"], confined, cells["look"])
    return inspected(folds["program"], folds["inputs"][0], cells["look"])


def leak_in(texts: Mapping[str, str], fits: list[Result], leaks: Result) -> str:
    """Return why some fits of the same cells under one seed give no verdict; "" if nothing speaks against one."""
    if leaks["exposure"]:
        return str(leaks["exposure"])[:500]
    text, loaded = "".join(texts.values()), {name for result in fits for name in result["loaded"]}
    for name in leaks["sources"]:
        if name in loaded or text.count(name) > leaks["unchanged"].count(name):
            return f"The changed code uses {name}, which also gives the test rows and their labels. Do without it."
    first, *others = (result["predictions"][0] for result in fits)
    if not all(are_equal(first, other, THREADS) for other in others):
        return (
            "The predictions change with the order of the test labels, so the changed code uses these labels to fit or "
            "to choose, or it is random in a way that no seed fixes. Let it use only the training labels."
        )
    return ""


def _fitted(cells: Result, rows: Result) -> Result:
    texts, confined = numbered(cells["texts"]), context().task.confined
    code = "".join(texts.values())
    if confined is not None:
        _enter_attempt(rows["program"], confined, code)
        return fit(rows["program"], texts, rows["inputs"], _seed(confined.fit))
    if texts == rows["texts"]:  # the preparation has run them
        return {"predictions": rows["predictions"], "loaded": [], "broken": []}
    # A worker's own process is shared, and has the owner's files.
    enter = partial(isolate, rows["program"].sandbox, rows["directory"], code, not obstacle())
    with cell_process(enter, _fit_apart, rows["program"], texts, rows["inputs"]) as process:
        result: Result = process.receive()
    return result


def _enter_attempt(program: CellProgram, confined: Confined, code: str) -> None:
    if confined.sandbox is not None:
        use_stand_in(str(Path.cwd()).removesuffix(confined.directory), confined.sandbox, confined.directory)
    elif program.sandbox is not None:  # she has asked for a sandbox, and this machine has none
        isolate(program.sandbox, confined.directory, code, False, Path(tempfile.mkdtemp()).resolve())


def _fit_apart(send: Sender, _: Isolation, program: CellProgram, texts: dict[int, str], inputs: list[Any]) -> None:
    send(fit(program, texts, inputs, None))


def _seed(fit_name: str) -> int | None:
    """Each fresh fit has other seeds, as each of the owner's runs has.

    The control's second run keeps the pinned ones: two other seeds may agree by chance, which would blame the sandbox.
    """
    return None if fit_name in ("", SECOND_RUN) else zlib.crc32(fit_name.encode()) // 2


def _scores(of_folds: Any, labels: Any, metrics: list[Result]) -> Result:
    import sklearn.metrics

    predicted = np.concatenate(of_folds)

    def function(metric: Result) -> Any:
        plain = getattr(sklearn.metrics, metric["name"])
        units = Units(metric.get("is_root", False), metric.get("is_percent", False))  # the inputs of 0.3 have none
        if metric["at"] == 0 and units == Units():
            return plain

        def as_in_file(labels: Any, predictions: Any, **keywords: Any) -> Any:
            arguments = (labels, predictions) if metric["at"] == 0 else (predictions, labels)
            return units.convert(plain(*arguments, **keywords))

        as_in_file.__name__ = units.label(metric["name"])
        return as_in_file

    first, *others = metrics
    best = direction_of_metric(first["name"])
    main = function(first)
    scores = {main.__name__: score_with_interval(main, labels, predicted, best=best, **first["keywords"])}
    for other in others:
        with suppress(ValueError):  # it does not take this kind of predictions
            compute = function(other)
            scores[compute.__name__] = compute(labels, predicted, **other["keywords"])
    return scores
