"""Says why a file has no score that a study can improve.

A random split in place of the file's own may put a group or a period on both sides, where a model that memorises rows
looks better. So no advice leads to one without that condition.

A study also cannot follow these files, some of which only a later stage notices. A model stops early on the test
labels, and needs validation rows instead. A forecast uses earlier test labels below the split, and must make its lags
above it. Predictions vary although the global seeds are pinned, so the model needs a seed. A cross-validation has fewer
than three separate folds, as with `ShuffleSplit`. The only score is a signed bias, or has `sample_weight=`.
"""

from __future__ import annotations

import ast
from math import isnan

from hexdag_lab.core.base.errors import Refused
from hexdag_lab.core.dag.code.secrets import masked_code
from hexdag_lab.core.dag.code.slicing import bound_by, changed_by, leading_to, read_by
from hexdag_lab.judge.plain_files.rows.labels import codes_of
from hexdag_lab.judge.plain_files.running.splitters import Splitter
from hexdag_lab.judge.plain_files.running.tracing.assembling import LostScore
from hexdag_lab.judge.plain_files.running.tracing.trace import SeenScore

from .plain_run import PlainRun

AS_NODES = 'write your code as @hx.node functions, and call run.improve (see "Studies" in the manual)'
_SPLIT = "X_train, X_test, y_train, y_test = train_test_split(X, y, random_state=0)"
#: The reason and the fix, the most telling first.
_LOST_SCORES: dict[LostScore, tuple[str, str]] = {
    "evaluate": (
        "returns no number that a known metric gives for the model's predictions",
        'pass it arrays, without `steps` or weights, and compile the model with metrics=["accuracy"] or ["mae"]',
    ),
    "batch": (
        "scores one batch, and not all test rows",
        "collect the labels and the predictions of all batches, and pass them to a metric of scikit-learn",
    ),
    "loss": (
        "is no loss that a metric of scikit-learn reproduces",
        "collect the labels and the predictions of all test rows, and pass them to a metric of scikit-learn",
    ),
    "count": (
        "may be counted, but its sum for one trained model is never divided by its number of rows",
        "count on the test rows, and divide by their number, as in `correct / len(y_test)`",
    ),
    "training": (
        "is computed only in training mode, and no test rows are scored outside it",
        "call `model.eval()` after the training, and then score the test rows",
    ),
}


def in_objective(score: SeenScore) -> Refused:
    """Return the refusal of a score by which a search chooses its model."""
    text = f"the score is inside an objective of {score.framework.title()}, so the search chooses by these very rows"
    fix = "hold test rows out before the search, let it use only the training rows, and score its best model after it"
    return Refused(text, rule="objective", fix=fix)


def check_stacking(run: PlainRun, splitter: Splitter) -> None:
    """Raise `Refused` if a score's model is fitted on out-of-fold predictions, which have seen its test labels."""
    statement = splitter.moment.statement
    feeding = leading_to([other.node for other in run.statements], statement)
    for division in run.trace.divisions:
        index = division.moment.statement
        is_of_all_rows = division.rows == len(splitter.labels) and len(division.pairs) > 1
        if not is_of_all_rows or index >= statement or index not in feeding or not run.facts[index].makes_data:
            continue
        if "predict" in ast.unparse(run.statements[index].node) and _feeds_features(run, index, statement):
            text = f"{run.where(statement)} scores a stack on out-of-fold predictions, whose models saw its test labels"
            fix = "stack with scikit-learn's StackingClassifier or StackingRegressor, and score that"
            raise Refused(text, rule="stacking", fix=fix)


def _feeds_features(run: PlainRun, source: int, target: int) -> bool:
    """Whether the statement `source` writes data that is read up to `target`, and does not just share a name."""
    written = changed_by(run.statements[source].node) | bound_by(run.statements[source].node)
    return not written.isdisjoint(
        read_by(other.node for other in run.statements[source + 1 : target + 1]) & run.data_names
    )


def why_no_score(run: PlainRun) -> Refused:
    """Return the refusal of a file that has run, and has no metric on held-out labels."""
    return _one_label(run) or _not_followed(run) or why_score_is_lost(run) or _no_metric(run)


def why_score_is_lost(run: PlainRun) -> Refused | None:
    """Return why what looks like the score of a file is none; None if the file has a score, or nothing like one."""
    trace = run.trace
    if trace.scores:
        return None
    for kind, (text, fix) in _LOST_SCORES.items():
        if kind in trace.lost_scores:
            statement, site = trace.lost_scores[kind]
            return Refused(f"in {run.where(statement)}, `{masked_code(site.text)}` {text}", rule="no-score", fix=fix)
    for fit in reversed(trace.flow.fits):
        if fit.keywords.get("validation_data") is not None or fit.keywords.get("validation_split"):
            text = f"the scores of {run.file.name} are only in the history of `fit`, which hides the predictions"
            return Refused(text, rule="no-score", fix="add `model.evaluate(X_test, y_test)`, with your own names")
    return None


def _one_label(run: PlainRun) -> Refused | None:
    """Return a refusal if the test labels are all the same, or a cross-validation's score is not defined.

    Labels that are all the same cannot be recognised among the parts of a split.
    """
    sizes = {len(test) for division in run.trace.divisions for _, test in division.pairs}
    sizes |= {len(selection.rows) for selection in run.trace.selections}
    for score in run.trace.scores:
        labels = score.call.arguments[0]
        where = run.where(score.moment.statement)
        if len(labels) in sizes and not codes_of(labels).any():
            rows = "only one test row" if len(labels) == 1 else f"{len(labels):,} test rows with the same label"
            fix = "check that the data is complete, and give the split a larger test_size or stratify=y"
            return Refused(f"{where} scores {rows}, which cannot tell models apart", rule="no-score", fix=fix)
        if score.validation is not None and isnan(score.call.value):
            text = f"the score in {where} is not defined on each fold, as when a fold has only one class"
            return Refused(text, rule="no-score", fix="use fewer folds, or stratified ones")
    return None


def _not_followed(run: PlainRun) -> Refused | None:
    """Return a refusal if the file scores or splits in a way that cannot be traced, such as with `query`."""
    for moment, name in reversed(run.trace.evaluators):
        where = run.where(moment.statement)
        call = masked_code(moment.site.text)
        if name == "score":
            text = f"{where} scores with `{call}`, which is not followed in a plain file"
            return Refused(text, rule="no-score", fix=f"also call the metric itself, as in `{_example_metric(run)}`")
        if name != "query":
            text = f"{where} scores with a framework's own evaluation (`{call}`), which hides its predictions"
            fix = f"keep your split, predict its test rows, and add a line such as `{_example_metric(run)}`"
            return Refused(text, rule="no-score", fix=fix)
        if run.trace.scores:
            text = f"{where} takes its rows with query (`{call}`), where a study cannot deal other rows"
            fix = 'keep that split, and write its conditions as subscripts, as in df[df["year"] < 2020]'
            return Refused(text, rule="no-score", fix=fix)
    for division in run.trace.divisions:
        if division.kind == "validation" and "scoring=" in division.moment.site.text and not run.trace.scores:
            text = (
                f"{run.where(division.moment.statement)} has a scorer that takes the model, which hides its predictions"
            )
            return Refused(
                text, rule="no-score", fix="pass scoring=make_scorer(f), where f takes labels and predictions"
            )
    return None


def _example_metric(run: PlainRun) -> str:
    metric = "r2_score" if run.trace.models.has_regressor() else "accuracy_score"
    return f"{metric}(y_test, model.predict(X_test))"


def _no_metric(run: PlainRun) -> Refused:
    """Return the refusal for a file without a score of held-out rows, with advice that fits what it does have."""
    name = run.file.name
    trace = run.trace
    metric = _example_metric(run)
    seen = ""
    for score in trace.scores[-1:]:
        seen = f" (only this: {run.file.place(run.statements[score.moment.statement])} calls {score.call.text})"
    is_held_out = any(len(score.call.arguments[0]) not in trace.models.fitted_rows for score in trace.scores)
    if is_held_out and trace.models.fitted_rows:
        text = f"{name} scores rows that are no whole side of a split that a study can follow"
        fix = (
            "keep the kind of your split, and make it in one step: with train_test_split if you draw rows at random, "
            "as `sample` does, and otherwise with one subscript or reader for each side. "
            "Drop, sort and merge rows before that"
        )
        if len(trace.turns) > 1:
            fix += ". In a backtest, score each row once, in windows that do not overlap, as TimeSeriesSplit gives them"
    elif trace.divisions:
        where = run.file.place(run.statements[trace.divisions[-1].moment.statement])
        text = f"{name} splits its rows in {where}, but no score of the test labels was found"
        fix = f"add a line such as `{metric}`, with your own names, "
        fix += "or put your formula into a function of labels and predictions"
    else:
        text = f"in {name}, no score of held-out rows was found"
        fix = (
            f"score your test rows, as in `{metric}`. If you have none, test on the latest rows or on whole groups. "
            f"Only if no two rows share a customer, a patient or the like and time plays no part, add `{_SPLIT}`"
        )
    return Refused(text + seen, rule="no-score", fix=fix)
