"""Were settings, a threshold or a stopping round picked by the test score? The best of many is partly luck."""

from __future__ import annotations

import ast
from collections.abc import Iterable, Iterator
from contextlib import suppress
from typing import Any, Literal

import numpy as np

from hexdag_lab.core.dag.code.slicing import bound_by, changed_by, read_by
from hexdag_lab.core.evidence.finding import Finding, caution, not_run, passed
from hexdag_lab.judge.plain_files.facts.checked_run import CheckedRun, SeenEvaluation
from hexdag_lab.judge.plain_files.facts.model_outputs import ModelOutputs, are_same
from hexdag_lab.judge.plain_files.facts.run_rows import rows_of
from hexdag_lab.judge.plain_files.facts.scoring import Scoring
from hexdag_lab.judge.plain_files.rows.labels import Array, are_alike, as_array, codes_of, columns_like, length
from hexdag_lab.judge.plain_files.rows.tables import column_names
from hexdag_lab.judge.plain_files.running.tracing.data_flow import SeenFit
from hexdag_lab.judge.plain_files.running.tracing.models import predictor_of
from hexdag_lab.judge.plain_files.running.tracing.trace import SeenScore

from .label_leak import has_test_labels

TriedSetting = Literal["settings", "models", "sets of features", "thresholds", "rounds"]

CHECK = "chosen_on_test"
MIN_SETTINGS = 4  #: of one kind of model; fewer are a few models side by side
MANY_SETTINGS = 6
MIN_MODELS = 16  #: of any kinds
MIN_SPLITS = 10
ON_VALIDATION_ROWS = "on validation rows that you split off the training rows, and score the test rows once"
_PICKS = frozenset({"argmax", "argmin", "argsort", "idxmax", "idxmin", "max", "min"})
_SORTS = frozenset({"nlargest", "nsmallest", "sort", "sort_values", "sorted"})
_VALIDATION_KEYWORDS = ("eval_set", "validation_data", "y_val", "eval_y", "evals", "valid_sets")


def check(checked: CheckedRun) -> Iterator[Finding]:
    """Warn of each choice that was made on the rows of the main score, unless other rows are scored after it."""
    main = checked.main
    if main is None:
        yield not_run(CHECK, "Choices by the test score were not looked for, because no score was found")
        return
    findings = []
    is_of_folds = main.candidate is not None and main.candidate.splitter.is_cross_validation
    if main.score.validation is None and not is_of_folds and not _is_of_training_rows(main):
        findings = [*_check_loops(checked, main), *_check_curve(checked, main), *_check_stopping(checked, main)]
    findings = findings or [*_check_other_loops(checked, main), *_check_searches(checked)][:1]
    yield from findings or [passed(CHECK, "No choice of a setting or a threshold by the test score was found")]


def _is_of_training_rows(evaluation: SeenEvaluation) -> bool:
    fit = evaluation.fit
    return fit is not None and fit.labels is not None and are_alike(as_array(fit.labels), evaluation.labels)


def _have_same_rows(one: SeenEvaluation, other: SeenEvaluation) -> bool:
    """Whether two scores have the same labels, also in other units, such as their logarithm."""
    return are_same(one.labels, other.labels) or are_alike(one.labels, other.labels)


def _is_tested_later(checked: CheckedRun, main: SeenEvaluation, clock: int) -> bool:
    """Whether other held-out rows are scored after a choice, so that the rows of the choice were for validation."""
    later = (
        other for other in checked.evaluations if other.score.moment.clock > clock and other.score.validation is None
    )
    others = (other for other in later if other.candidate is not None and not are_alike(other.labels, main.labels))
    return any(not _is_of_training_rows(other) for other in others)


# -- loops and searches


def _find_loops(checked: CheckedRun) -> list[list[SeenEvaluation]]:
    """The turns of each call that scores as many rows again and again."""
    loops: dict[object, list[SeenEvaluation]] = {}
    for evaluation in checked.evaluations:
        score = evaluation.score
        if score.validation is None:
            key = score.moment.statement, score.sites, score.call.identity, len(evaluation.labels)
            loops.setdefault(key, []).append(evaluation)
    return [turns for turns in loops.values() if len(turns) >= MIN_SETTINGS]


def _check_other_loops(checked: CheckedRun, main: SeenEvaluation) -> Iterator[Finding]:
    """Find a loop that keeps its best split, and one on test rows in a file whose main score is of folds."""
    for turns in _find_loops(checked):
        last = turns[-1]
        if _is_of_training_rows(last) or _is_tested_later(checked, last, last.score.moment.clock):
            continue
        splits = len({turn.labels.tobytes() for turn in turns})
        loop = checked.run.statements[last.score.moment.statement].node
        finding = None
        if splits == 1 and main.score.validation is not None:
            finding = _judge_loop(checked, last, turns) if _takes_the_best(checked, last.score) else None
        elif splits >= max(MIN_SPLITS, 0.9 * len(turns)) and _is_one_loop(turns):
            finding = _best_split(turns) if any(map(_keeps_best, ast.walk(loop))) else None
        if finding is not None:
            yield finding.at(checked.locate(last.score.moment.site))


def _is_one_loop(turns: list[SeenEvaluation]) -> bool:
    """Whether the turns are those of one loop. Two nested ones may compare means over random splits."""
    return len({(turn.score.route.numbers[:-1], turn.score.route.names) for turn in turns}) == 1


def _check_searches(checked: CheckedRun) -> Iterator[Finding]:
    """Find a search whose folds have the test rows, and whose best settings then go to a model that is tested."""
    searches = [fit for fit in checked.trace.flow.fits if hasattr(fit.estimator, "best_params_")]
    searches = [fit for fit in searches if len(getattr(fit.estimator, "cv_results_", {}).get("params", ())) > 1]
    for sides in rows_of(checked).held_out if searches else ():
        for fit in searches:
            if sides.fit is None or fit.clock >= sides.fit.clock or not _has_best_settings(sides.estimator, fit):
                continue
            if has_test_labels(fit, sides):
                text = "The search has used the test rows to pick the settings, so their score may be too good"
                yield caution(CHECK, text, "fit the search on the training rows only").at(checked.locate(fit.site))


def _has_best_settings(estimator: Any, search: SeenFit) -> bool:
    model = predictor_of(estimator)
    if type(model) is not type(predictor_of(search.estimator)):
        return False
    settings = model.get_params()
    best = {name.rpartition("__")[2]: value for name, value in search.estimator.best_params_.items()}
    shared = best.keys() & settings.keys()
    return bool(shared) and all(str(best[name]) == str(settings[name]) for name in shared)


def _check_loops(checked: CheckedRun, main: SeenEvaluation) -> Iterator[Finding]:
    """Yield a warning for each loop that picks its best turn by the test score."""
    named = set()
    for turns in _find_loops(checked):
        last = turns[-1].score
        if len(turns[-1].labels) != len(main.labels) or last.moment.statement in named:
            continue
        finding = _judge_loop(checked, main, turns)
        if finding is not None and not _is_tested_later(checked, main, last.moment.clock):
            named.add(last.moment.statement)
            yield finding.at(checked.locate(last.moment.site))


def _judge_loop(checked: CheckedRun, main: SeenEvaluation, turns: list[SeenEvaluation]) -> Finding | None:
    """Return a warning if a loop picks the best of many settings or splits by the test score."""
    on_test = [turn for turn in turns if _have_same_rows(turn, main)]
    if len(on_test) < MIN_SETTINGS:
        return _judge_splits(main, turns) if on_test else None
    count, tried = _count_tries(on_test)
    if not tried or not _is_picked(checked, main, on_test, tried):
        return None
    text = f"The best of {count:,} {tried} was picked by the test score, which may therefore be too good"
    last = on_test[-1].score
    if not (last.framework or _takes_the_best(checked, last)):  # only the user knows what was done with the scores
        text = f"The test rows have scored {count:,} {tried}. If you take the best of them, its score may be too good"
    if tried in ("thresholds", "rounds"):
        return caution(CHECK, text, f"pick it {ON_VALIDATION_ROWS}")
    return caution(CHECK, text, "pick it by cross-validation on the training rows, and score the test rows once")


def _count_tries(turns: list[SeenEvaluation]) -> tuple[int, TriedSetting | None]:
    """Return the number of tries and what they vary; None for a few kinds of model, and for a learning curve."""
    models = [turn.score.model for turn in turns if turn.score.model is not None]
    by_class: dict[type, set[object]] = {}
    for model in models:
        by_class.setdefault(type(predictor_of(model.state.model.estimator)), set()).add(model.state.settings)
    counts = list(map(len, by_class.values()))
    if turns[-1].score.framework:
        return len(turns), "settings"
    if max(counts, default=0) >= MIN_SETTINGS:
        return sum(counts), "settings"
    if sum(counts) >= MIN_MODELS:
        return sum(counts), "models"
    fits = [turn.fit for turn in turns if turn.fit is not None]
    if len({length(fit.features) for fit in fits if fit.method != "partial_fit"}) > 1:
        return 0, None
    if len(by_class) == 1 and len({tuple(column_names(fit.features)) for fit in fits}) >= MIN_SETTINGS:
        return len(turns), "sets of features"
    if len({turn.score.route.numbers for turn in turns}) < MIN_SETTINGS:
        return 0, None
    if not any(model.is_direct for model in models) and _are_nested([turn.predictions for turn in turns]):
        return len(turns), "thresholds"
    return len(turns), "rounds" if len(by_class) <= 1 else None


def _are_nested(predictions: list[Array]) -> bool:
    """Whether each turn has two classes, and only moves rows in one direction, as a rising threshold does."""
    codes = codes_of(np.concatenate(predictions)).reshape(len(predictions), -1)
    steps = np.diff(codes, axis=0)
    return bool(codes.max() == 1 and (steps.min() >= 0 or steps.max() <= 0))


def _is_picked(checked: CheckedRun, main: SeenEvaluation, turns: list[SeenEvaluation], tried: TriedSetting) -> bool:
    """Whether the file picks a loop's best turn, and does not just watch the training or draw a curve."""
    last = turns[-1].score
    if last.framework or _takes_the_best(checked, last):
        return True
    if tried in ("rounds", "sets of features"):
        return False
    if tried != "thresholds" and len(turns) >= MANY_SETTINGS and any(turn.score is main.score for turn in turns):
        return True  # the file's only scores, of which a reader takes the best
    # The user may have read the best value off a plot, and typed it in.
    later = [other for other in checked.evaluations if other.score.moment.clock > last.moment.clock]
    start = turns[0].score.moment.clock
    earlier = [other.score.model for other in checked.evaluations if other.score.moment.clock < start]
    best = _best_of(turns)
    for evaluation in later:
        model = evaluation.score.model
        if model is None or not _have_same_rows(evaluation, main):
            continue
        if not model.is_direct:
            if best is not None and are_same(evaluation.predictions, best.predictions):
                return True
        elif (
            not evaluation.score.route.numbers
            and _is_among(evaluation, turns)
            and not any(other and other.state.is_like(model.state) for other in earlier)
        ):
            return not _is_searched(checked, evaluation)
    return False


def _is_among(evaluation: SeenEvaluation, turns: list[SeenEvaluation]) -> bool:
    model = evaluation.score.model
    tried = (turn.score.model for turn in turns)
    return model is not None and any(other and other.is_direct and other.state.is_like(model.state) for other in tried)


def _is_searched(checked: CheckedRun, evaluation: SeenEvaluation) -> bool:
    """Whether a cross-validation has scored the same settings, and so may be what the user went by."""
    model = evaluation.score.model
    validated = (score.model for score in checked.trace.scores if score.validation is not None)
    return model is not None and any(other and other.state.is_like(model.state) for other in validated)


def _best_of(turns: list[SeenEvaluation]) -> SeenEvaluation | None:
    scoring = Scoring.of(turns[-1])
    if scoring is None:
        return None
    return max(turns, key=lambda turn: scoring.gain(0, turn.score.call.score))


def _takes_the_best(checked: CheckedRun, score: SeenScore) -> bool:
    """Whether the code of a loop keeps its best turn, or a later statement takes the best of what it has collected."""
    index = score.moment.statement
    functions = {name for _, name in score.moment.functions}
    nodes = [statement.node for statement in checked.run.statements]
    own = [nodes[index], *(node for node in nodes if isinstance(node, ast.FunctionDef) and node.name in functions)]
    if any(_keeps_best(part) for node in own for part in ast.walk(node)):
        return True
    collected = changed_by(nodes[index]) - bound_by(nodes[index])
    if isinstance(nodes[index], ast.Assign):
        collected = set(bound_by(nodes[index]))
    variables = checked.run.variables
    collected = {name for name in collected if not hasattr(type(variables.get(name)), "predict")}
    for node in [*own, *nodes[index + 1 :]]:
        for part in ast.walk(node):
            if isinstance(part, ast.Call) and _is_pick(part) and read_by([ast.Expr(part)]) & collected:
                return True
        if isinstance(node, ast.Assign) and read_by([node]) & collected:
            collected = collected | bound_by(node)
    return False


def _is_pick(call: ast.Call) -> bool:
    """Whether a call sorts or picks the best. Along an axis, `argmax` only turns probabilities into classes."""
    has_axis = any(keyword.arg in ("axis", "dim") for keyword in call.keywords)
    has_axis |= any(ast.unparse(argument) in ("1", "-1") for argument in call.args)
    name = ast.unparse(call.func).rpartition(".")[2]
    return name in _SORTS or (name in _PICKS and not has_axis)


def _keeps_best(node: ast.AST) -> bool:
    """Whether a node picks the best score, as `if score > best: best = score` and `max(grid, key=score)` do."""
    match node:
        case ast.If(test=ast.Compare(ops=[ast.Gt() | ast.GtE() | ast.Lt() | ast.LtE()]) as test, body=body):
            compared = read_by([ast.Expr(test)])
            return any(bound_by(statement) & compared for statement in body)
        case ast.Call(keywords=keywords) if any(keyword.arg == "key" for keyword in keywords):
            return _is_pick(node)
    return False


def _judge_splits(main: SeenEvaluation, turns: list[SeenEvaluation]) -> Finding | None:
    """Return a warning if a loop tries seeds of the split, and the file then scores the best split."""
    best = _best_of(turns)
    if len(turns) < MIN_SPLITS or best is None or main.score.moment.clock <= turns[-1].score.moment.clock:
        return None
    if not are_same(best.labels, main.labels) or best is turns[0] or best is turns[-1]:
        return None  # the user's usual seed, or the variables that the loop has left, may be the best by chance
    return _best_split(turns)


def _best_split(turns: list[SeenEvaluation]) -> Finding:
    text = f"The best of {len(turns):,} splits was picked by its test score, which may therefore be too good"
    return caution(CHECK, text, "report the mean of all splits, as cross_val_score does")


# -- a threshold from a curve


def _check_curve(checked: CheckedRun, main: SeenEvaluation) -> Iterator[Finding]:
    """Yield a warning if the threshold comes from a curve of the test rows: it is then one of their probabilities."""
    numbers = [value for value in checked.run.variables.values() if isinstance(value, float | np.floating)]
    outputs = ModelOutputs(checked.trace.flow)
    for evaluation in checked.evaluations:
        clock = evaluation.score.moment.clock
        if evaluation.score.validation is not None or evaluation.score.route.numbers:
            continue
        if not are_same(evaluation.labels, main.labels):
            continue
        cut = outputs.cut_from(evaluation.predictions, clock)
        if cut is None or _is_tested_later(checked, main, clock):
            continue
        _, probabilities = cut
        is_above = evaluation.predictions == np.unique(evaluation.predictions)[1]
        edges = (probabilities[is_above].min(), probabilities[~is_above].max())
        # A forest's probabilities are round, so the user's threshold may equal one by chance.
        is_round = len(np.unique(probabilities)) < len(probabilities) / 2 or round(float(edges[0]), 3) == edges[0]
        is_in_variable = any(edge in numbers for edge in edges)
        if is_in_variable and (not is_round or _is_best_cut(evaluation.labels, probabilities, edges)):
            if _is_drawn(checked, evaluation):
                text = "The threshold was picked from a curve of the test rows, so their score may be too good"
                place = checked.locate(evaluation.score.moment.site)
                yield caution(CHECK, text, f"pick it {ON_VALIDATION_ROWS}").at(place)
            return


def _is_drawn(checked: CheckedRun, evaluation: SeenEvaluation) -> bool:
    """Whether the code has computed a ROC or precision-recall curve. A mere quantile would need no labels."""
    earlier = checked.run.statements[: evaluation.score.moment.statement + 1]
    calls = (node for statement in earlier for node in ast.walk(statement.node) if isinstance(node, ast.Call))
    return any(ast.unparse(call.func).endswith(("roc_curve", "precision_recall_curve")) for call in calls)


def _is_best_cut(labels: Array, probabilities: Array, edges: tuple[float, float]) -> bool:
    """Whether one of two thresholds gives the highest F1, or the largest distance from the diagonal of the ROC."""
    from sklearn.metrics import precision_recall_curve, roc_curve

    is_positive = labels == np.unique(labels)[-1]
    false_rate, true_rate, of_roc = roc_curve(is_positive, probabilities)
    precision, recall, of_precision = precision_recall_curve(is_positive, probabilities)
    f1 = (precision * recall / np.maximum(precision + recall, np.finfo(float).tiny))[:-1]
    best = {of_roc[np.argmax(true_rate - false_rate)], of_precision[np.argmax(f1)]}
    return not best.isdisjoint(set(edges) - {0.5})  # the usual threshold was not chosen by the user


# -- early stopping


def _check_stopping(checked: CheckedRun, main: SeenEvaluation) -> Iterator[Finding]:
    text = "The round at which the training stops was picked by the test rows, so their score may be too good"
    advice = f"stop early {ON_VALIDATION_ROWS}"
    flow = checked.trace.flow
    watching = (fit for fit in flow.fits if _watches(fit, main.labels))
    # Test rows that are only watched, for a plot of the loss, change nothing.
    sites = [fit.site for fit in watching if _stops_early(fit) or _loads_best_epoch(fit, flow.checkpoint_loads, main)]
    if sites and not _is_tested_later(checked, main, main.score.moment.clock):
        yield from (caution(CHECK, text, advice).at(checked.locate(site)) for site in dict.fromkeys(sites))


def _watches(fit: SeenFit, labels: Array) -> bool:
    """Whether a fit gets these labels as validation data, as in `eval_set`."""
    watched = [value for name, value in fit.keywords.items() if name.endswith(_VALIDATION_KEYWORDS)]
    watched = [value for value in watched if length(value) or hasattr(value, "get_label")]
    if not watched:
        return False
    sets = watched[0] if isinstance(watched[0], list) and not np.isscalar(watched[0][0]) else watched
    if type(predictor_of(fit.estimator)).__module__.startswith(("xgboost", "catboost")):
        sets = sets[-1:]  # they stop by the last one
    return any(_has_labels(data, labels) for data in sets)


def _has_labels(watched: Any, labels: Array) -> bool:
    """Whether some labels, a data set, or a pair such as `(X, y)` or `(data_set, "name")` has these labels."""
    if isinstance(watched, tuple):
        return any(_has_labels(part, labels) for part in watched)
    if hasattr(watched, "get_label"):
        watched = watched.get_label()
    return None in columns_like(watched, labels)


def _validating_callbacks(fit: SeenFit) -> list[Any]:
    """Return a fit's callbacks, except those of Keras that monitor the training rows."""
    callbacks: list[Any] = []
    for name, value in fit.keywords.items():
        if name.endswith("callbacks"):
            callbacks += value if isinstance(value, Iterable) else [value]  # Keras also takes one without a list
    return [callback for callback in callbacks if str(getattr(callback, "monitor", "val")).startswith("val")]


def _loads_best_epoch(fit: SeenFit, loads: list[int], main: SeenEvaluation) -> bool:
    """Whether the best epoch is saved, as by `ModelCheckpoint`, and is loaded again before the score.

    `ModelCheckpoint` by itself leaves the model at its last epoch.
    """
    saves_best = any(getattr(callback, "save_best_only", False) for callback in _validating_callbacks(fit))
    scored = main.score.moment.clock if main.use is None else main.use.clock
    return saves_best and any(fit.clock < clock < scored for clock in loads)


def _stops_early(fit: SeenFit) -> bool:
    model = predictor_of(getattr(fit.estimator, "best_estimator_", fit.estimator))
    if any("earlystop" in type(callback).__name__.lower() for callback in _validating_callbacks(fit)):
        return True
    if type(model).__module__.startswith("catboost"):  # it keeps the best round unless it is told not to
        return bool(fit.keywords.get("use_best_model", model.get_params().get("use_best_model", True)))
    return _has_best_round(model) or bool(getattr(model, "do_early_stopping_", False))


def _has_best_round(model: Any) -> bool:
    """Whether boosting has stopped early. Otherwise XGBoost lacks the attribute, and LightGBM has 0 or -1."""
    with suppress(Exception):  # a property of a model that has not stopped
        best = model.best_iteration_ if hasattr(model, "best_iteration_") else model.best_iteration
        return bool(best > 0)
    return False
