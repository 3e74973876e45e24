"""Finds what some code does with its model, which a model in its place must allow too."""

from __future__ import annotations

import ast
import re
from collections.abc import Iterable, Iterator, Sequence
from typing import NamedTuple

from hexdag_lab.core.dag.code.syntax import Function, name_nodes, root_of
from hexdag_lab.core.studies.plan_parts import ProjectFacts

from .families import ATTRIBUTES, BY_CLASS
from .reading import EstimatorCall, called_name

#: Functions that take only some models, with an attribute that just those have.
_NEEDS_OF_FUNCTIONS = {
    **dict.fromkeys(("plot_tree", "export_graphviz", "export_text", "dtreeviz"), "tree_"),
    **dict.fromkeys(("TreeExplainer", "SelectFromModel", "RFE", "RFECV"), "feature_importances_"),
    **dict.fromkeys(("plot_importance", "plot_metric", "to_graphviz", "create_tree_digraph"), "its library's plots"),
    **dict.fromkeys(("convert_sklearn", "to_onnx", "convert_xgboost", "convert_lightgbm"), "its ONNX converter"),
    "LinearExplainer": "coef_",
}
STRAIGHT_LINE = "predictions on a straight line"
_SORTS = re.compile(r"linspace|arange|sort")
_OF_EVERY_MODEL = re.compile(r"fit|predict.*|score|[gs]et_params|classes_|n_features_in_|feature_names_in_|__\w+__")
_STEP_NAMES = frozenset(map(str.lower, BY_CLASS))  #: as `make_pipeline` gives them
_SETS_ARGUMENTS = re.compile(r".*SearchCV|set_params|validation_curve")
_COMMON_TO_FIT = re.compile(r"X|y|.*sample_weight")
_SEARCH_RESULT = re.compile(r"best_\w+_|n_splits_|refit_time_|scorer_|score")  # `score` uses its scoring
_NEEDS_GRID = re.compile(r"cv_results_|best_params_[\[.]|(=|\*\*|return) ?[\w.]+\.best_params_")


class OwnSearch(NamedTuple):
    """A grid search for the model alone. `is_read` says whether the code asks it for more than predictions."""

    call: ast.Call
    estimator: ast.expr
    grid: ast.expr
    is_read: bool


class ModelUsage(NamedTuple):
    """What the code asks of its model.

    Attributes:
        needs: The attributes and keywords that not every estimator has.
        is_searched: Whether the code sets the model's arguments by name, as a grid search does.
        has_weights: Whether it passes weights to `fit`.
        search: That search, if the code would also work without its grid.
    """

    needs: frozenset[str] = frozenset()
    is_searched: bool = False
    has_weights: bool = False
    search: OwnSearch | None = None


def usage_of(model: EstimatorCall, statements: Sequence[ast.stmt]) -> ModelUsage:
    """Return what some statements ask of the estimator that one of them constructs."""
    nodes = [node for statement in statements for node in ast.walk(statement)]
    uses = list(_uses(model.node, statements))
    calls = [node for node in uses if isinstance(node, ast.Call)]
    called = set(map(called_name, calls))
    fit_keywords = {word.arg for call in calls if called_name(call) == "fit" for word in call.keywords if word.arg}

    needs = {node.attr for node in uses if isinstance(node, ast.Attribute)} & ATTRIBUTES
    needs = set(filter(model.family.has, needs))  # the others belong to an object around the user's model
    needs |= _own_attributes(model, uses, nodes)
    if not any(_transforms_with(model, call) for call in calls):  # each scaler near the model has that method too
        needs.discard("transform")
    checks = (call for call in calls if called_name(call) == "hasattr")
    needs -= {_word(argument) for call in checks for argument in call.args[1:]}
    needs |= {keyword for keyword in fit_keywords if not _COMMON_TO_FIT.fullmatch(keyword)}
    needs |= model.arguments.keys() & {"cat_features", "text_features"}
    for function in called & _NEEDS_OF_FUNCTIONS.keys():
        need = _NEEDS_OF_FUNCTIONS[function]
        is_linear = need == "feature_importances_" and model.family.has("coef_")  # a selector takes either
        needs.add("coef_" if is_linear else need)
    if model.family.has("coef_") and _draws_a_line(nodes):
        needs.add(STRAIGHT_LINE)
    needs |= {f"{name}, which your loop varies" for name in _varied_arguments(model, nodes)}
    words = set(map(_word, nodes))
    if model.task == "classifier" and words & {"predict_proba", "neg_log_loss", "neg_brier_score", "soft"}:
        needs.add("predict_proba")  # a helper or a scorer may ask for probabilities under any name
    step = model.name.lower()
    if model.is_step and any(word.partition("__")[0] == step for word in words):
        needs.add(f"the step name {step}")
    return ModelUsage(
        frozenset(needs),
        is_searched=any(map(_SETS_ARGUMENTS.fullmatch, called)),
        has_weights=any(keyword.endswith("sample_weight") for keyword in fit_keywords),
        search=_own_search(model, calls, statements),
    )


def _varied_arguments(model: EstimatorCall, nodes: Sequence[ast.AST]) -> set[str]:
    """Return the arguments that a loop varies, as `n_neighbors` in `for k in ks: Model(n_neighbors=k)`.

    Another model would ignore them, and be the same in each turn.
    """
    loops = (node for node in nodes if isinstance(node, ast.For) and model.node in ast.walk(node))
    counters = {name.id for loop in loops for name in name_nodes(loop.target)}
    varied = {name for name, value in model.arguments.items() if counters & {used.id for used in name_nodes(value)}}
    return varied - {"random_state", "seed", "random_seed"}


def _draws_a_line(nodes: Sequence[ast.AST]) -> bool:
    """Whether a plot joins predictions for unsorted rows, as `plot(X_test, y_pred)` does. A curve would zigzag."""
    values = {ast.unparse(node.targets[0]): node.value for node in nodes if isinstance(node, ast.Assign)}
    for node in nodes:
        if not (isinstance(node, ast.Call) and called_name(node) == "plot" and len(node.args) >= 2):
            continue
        x, y = node.args[:2]
        calls = (call for call in ast.walk(values.get(ast.unparse(y), y)) if isinstance(call, ast.Call))
        rows = {name.id for call in calls if called_name(call) == "predict" for name in name_nodes(*call.args)}
        is_sorted = _SORTS.search(ast.unparse(values.get(root_of(x), x)))
        if root_of(x) in rows and not is_sorted:
            return True
    return False


def _own_attributes(model: EstimatorCall, uses: Sequence[ast.AST], nodes: Sequence[ast.AST]) -> set[str]:
    """What is read of the model's own variable, such as `n_iter_` or `max_depth`, which no list of ours has."""
    assignments = [node for node in nodes if isinstance(node, ast.Assign)]
    targets = [ast.unparse(node.targets[0]) for node in assignments]
    variables = set()
    for node, target in zip(assignments, targets, strict=True):
        match node.value:
            case ast.Call(ast.Attribute(value, "fit")) | value if value is model.node and targets.count(target) == 1:
                variables.add(target)
    read = {node.attr for node in uses if isinstance(node, ast.Attribute) and ast.unparse(node.value) in variables}
    return {name for name in read - ATTRIBUTES if not _OF_EVERY_MODEL.fullmatch(name)}


def needs_in(nodes: Iterable[ast.AST]) -> set[str]:
    """Return what some code may ask of a model that it loads, as far as not every model has it."""
    needs = set()
    for word in map(_word, nodes):
        if word in _NEEDS_OF_FUNCTIONS:
            needs.add(_NEEDS_OF_FUNCTIONS[word])
        elif word in ATTRIBUTES - {"transform"} or word in _STEP_NAMES:
            needs.add(word)
    return needs


def with_loaders(usage: ModelUsage, model: EstimatorCall, project: ProjectFacts) -> ModelUsage:
    """Add what the code that loads the saved model needs of it."""
    if not project.loaders:
        return usage
    # The other attributes and steps belong to other objects.
    needs = {need for need in project.loader_needs if model.family.has(need) or not need.isidentifier()}
    if model.name.lower() in project.loader_needs:
        needs.add(f"the step name {model.name.lower()}")
    if model.task == "classifier" and model.family.has("predict_proba"):  # a loader may pass the model on
        needs.add("predict_proba")
    return usage._replace(needs=usage.needs | needs)


def _is_model(code: ast.AST, model: EstimatorCall) -> bool:
    return code is model.node or ast.unparse(code) in model.label


def _transforms_with(model: EstimatorCall, call: ast.Call) -> bool:
    if not isinstance(call.func, ast.Attribute) or call.func.attr != "transform":
        return False
    match call.func.value:
        case ast.Call(ast.Attribute(receiver, "fit")) | receiver:
            return _is_model(receiver, model)


def _own_search(model: EstimatorCall, calls: Sequence[ast.Call], statements: Sequence[ast.stmt]) -> OwnSearch | None:
    """Return the user's grid or random search over this model, if it is the only search in the code."""
    searches = {call for call in calls if _SETS_ARGUMENTS.fullmatch(called_name(call))}
    if len(searches) != 1 or any(_NEEDS_GRID.search(ast.unparse(statement)) for statement in statements):
        return None
    [call] = searches
    arguments = dict(zip(("estimator", "param_grid"), call.args, strict=False))
    arguments |= {str(keyword.arg): keyword.value for keyword in call.keywords}
    estimator = arguments.get("estimator")
    grid = arguments.get("param_grid") or arguments.get("param_distributions")
    if estimator is None or grid is None or called_name(call) not in ("GridSearchCV", "RandomizedSearchCV"):
        return None
    if not _is_model(estimator, model) and model.node not in ast.walk(estimator):  # it may serve other models too
        return None
    attributes = (node.attr for part in statements for node in ast.walk(part) if isinstance(node, ast.Attribute))
    return OwnSearch(call, estimator, grid, is_read=any(map(_SEARCH_RESULT.fullmatch, attributes)))


def _uses(model: ast.Call, statements: Sequence[ast.stmt]) -> Iterator[ast.AST]:
    """Yield the attributes and calls that may concern a model, also in the functions that it is passed to."""
    functions = {statement.name: statement for statement in statements if isinstance(statement, Function)}
    holders: set[str] = set()
    for statement in statements:
        if _mentions(statement, model, holders):
            holders |= _stored(statement) - _other_estimators(statement, model, holders)
        elif isinstance(statement, ast.Assign):
            holders -= {target.id for target in statement.targets if isinstance(target, ast.Name)}
        for node in ast.walk(statement):
            if isinstance(node, ast.Attribute | ast.Call) and _mentions(node, model, holders):
                yield node
                if isinstance(node, ast.Call) and called_name(node) in functions:
                    yield from ast.walk(functions[called_name(node)])


def _mentions(code: ast.AST, model: ast.Call, holders: set[str]) -> bool:
    """Whether the code has the model's constructor call, or uses one of the names that hold the model."""
    for node in ast.walk(code):
        match node:
            case ast.Name(name, ast.Load()) | ast.arg(name) | ast.Call(ast.Attribute(attr=name)) if name in holders:
                return True
            case _ if node is model:
                return True
    return False


def _other_estimators(statement: ast.stmt, model: ast.Call, holders: set[str]) -> set[str]:
    """The variables of a function or loop that only ever have an estimator that is constructed without the model."""
    stored = [name.id for name in name_nodes(statement) if isinstance(name.ctx, ast.Store)]
    others = set()
    for node in ast.walk(statement):
        match node:
            case ast.Assign(
                [ast.Name(name)], ast.Call(ast.Attribute(ast.Call() as call, "fit")) | (ast.Call() as call)
            ):
                is_only_value = called_name(call) in BY_CLASS and stored.count(name) == 1
                if is_only_value and not _mentions(call, model, {*holders, *stored}):
                    others.add(name)
    return others


def _stored(statement: ast.stmt) -> set[str]:
    """The names under which a statement may keep a value, also as in `models[name] = …` and `models.append(…)`."""
    names = {name.id for name in name_nodes(statement) if isinstance(name.ctx, ast.Store)}
    if isinstance(statement, Function | ast.ClassDef):
        names.add(statement.name)
    for node in ast.walk(statement):
        match node:
            case ast.Attribute(ctx=ast.Store()) | ast.Attribute(attr="append"):
                names.add(root_of(node))
            case ast.Assign([ast.Subscript() as item], value) if ".predict" not in ast.unparse(value):
                names.add(root_of(item))
    return names


def _word(node: ast.AST) -> str:
    match node:
        case ast.Attribute(attr=word) | ast.Call(ast.Name(word)) | ast.Constant(str(word)) | ast.keyword(str(word)):
            return word
    return ""
