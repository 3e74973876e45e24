"""Gives the user's search a grid for the new model. The tuner empties the old grid, which fits only the old model."""

from __future__ import annotations

import ast
from collections.abc import Iterator, Sequence

from hexdag_lab.judge.file_changes.text_edits import TextEdit, margin_at, span

from .code import ParsedCode, PlacedEdits, are_allowed, called_name
from .replacement import ReplacedModel

#: By class, what to search. Each list has the default, so the model of the experiment is among the candidates.
_GRIDS = {
    "HistGradientBoosting": {
        "min_samples_leaf": "[10, 20]",
        "l2_regularization": "[0.0, 1.0]",
        "max_depth": "[6, None]",
    },
    "LGBM": {"min_child_samples": "[10, 20]", "reg_lambda": "[0.0, 1.0]", "max_depth": "[6, -1]"},
    "GradientBoosting": {"min_samples_leaf": "[1, 5]", "min_samples_split": "[2, 10]"},
    "RandomForest": {"max_depth": "[20, None]", "min_samples_split": "[2, 5]"},
    "ExtraTrees": {"max_depth": "[20, None]", "min_samples_split": "[2, 5]"},
    "LogisticRegression": {"C": "[0.1, 1, 10]"},
    "Ridge": {"alpha": "[0.1, 1, 10]"},
    "SVC": {"C": "[1, 10]", "gamma": '["scale", "auto"]'},
}


def searches_in(code: Sequence[ParsedCode]) -> Iterator[tuple[ParsedCode, ast.Call]]:
    """Yield the calls of `GridSearchCV` and its like."""
    for text in code:
        calls = (node for node in text.nodes if isinstance(node, ast.Call))
        yield from ((text, call) for call in calls if called_name(call).endswith("SearchCV"))


def fill_grid(model: ReplacedModel, before: Sequence[ParsedCode], *, keeps_user_model: bool) -> PlacedEdits:
    """Return the edits that replace an empty grid; none if there is none, or we know nothing to search."""
    originals = list(searches_in(before))
    searches = list(searches_in(model.code))
    if len(originals) != len(searches):
        return []
    for (old_text, old), (text, search) in zip(originals, searches, strict=True):
        grid = _grid_of(search)
        old_grid = _grid_of(old)
        if grid is None or old_grid is None or ast.unparse(grid) != "{}" or ast.unparse(old_grid) == "{}":
            continue
        if model.flow.models_of(search) != {model.new.call} or not (item := _item(model)):
            continue
        inline = [(text, TextEdit(*span(text.text, grid), _write_grid(item, old_text, old_grid)))]
        unused = (other for other in model.flow.variables if other.name == ast.unparse(old_grid) and not other.is_read)
        variable = None if keeps_user_model else next(unused, None)
        if variable is not None and len(variable.values) == 1 and isinstance(value := variable.values[0], ast.Dict):
            home = variable.uses[0][0]
            edits = [
                (text, TextEdit(*span(text.text, grid), variable.name)),
                (home, TextEdit(*span(home.text, value), _write_grid(item, home, value))),
            ]
            return edits if are_allowed(edits) else inline
        return inline
    return []


def _grid_of(search: ast.Call) -> ast.expr | None:
    named = (keyword.value for keyword in search.keywords if keyword.arg in ("param_grid", "param_distributions"))
    return next(named, search.args[1] if len(search.args) > 1 else None)


def _item(model: ReplacedModel) -> str:
    """Return a key with its values, for an argument that the tuner has left alone; else ""."""
    written = {keyword.arg for keyword in model.new.call.keywords}
    grid = _GRIDS.get(model.new.class_name.removesuffix("Classifier").removesuffix("Regressor"), {})
    name = next((name for name in grid if name not in written), "")
    prefix = _prefix(model)
    return f'"{prefix}{name}": {grid[name]}' if name and prefix is not None else ""


def _prefix(model: ReplacedModel) -> str | None:
    """Return what a key needs to reach the model in the pipeline; None if we cannot tell."""
    text, call = model.new.text, model.new.call
    calls = (node for other in model.code for node in other.nodes if isinstance(node, ast.Call))
    wrappers = [
        node
        for node in calls
        if called_name(node).endswith(("ipeline", "Classifier", "Regressor")) and node is not call
        if call in model.flow.models_of(node)
    ]
    match wrappers, text.parents[call]:
        case [], _:
            return ""
        case [wrapper], parent if wrapper is parent and called_name(wrapper) == "make_pipeline":
            return f"{model.new.class_name.lower()}__"
        case [wrapper], ast.Tuple([ast.Constant(str(step)), _]) if called_name(wrapper) == "Pipeline":
            return f"{step}__"
    return None


def _write_grid(item: str, text: ParsedCode, original: ast.expr) -> str:
    """Return the grid with the quotation marks of the original, and on as many lines."""
    if "'" in text.source(original):
        item = item.replace('"', "'")
    if isinstance(original, ast.Dict) and original.values and original.values[0].lineno > original.lineno:
        inner, outer = (margin_at(text.text, span(text.text, node)[0]) for node in (original.values[0], original))
        return f"{{\n{inner}{item},\n{outer}}}"
    return f"{{{item}}}"
