"""`roc_auc_score(y_test, model.predict(X_test))` gets `model.predict_proba(X_test)[:, 1]`."""

from __future__ import annotations

import ast
import re
from collections.abc import Iterator, Sequence

from .code import CannotFix, SpanEdit, UserCode, WrittenCall


def write_for_two_classes(code: UserCode, calls: Sequence[WrittenCall]) -> Iterator[SpanEdit]:
    """Fix the calls of the metric and of `predict`. Metrics take the greater of two classes for the positive one."""
    return _write(code, calls[0], calls[1], "[:, 1]")


def write_for_all_classes(code: UserCode, calls: Sequence[WrittenCall]) -> Iterator[SpanEdit]:
    """Fix the same calls, with a column for each class."""
    return _write(code, calls[0], calls[1], "")


def _write(code: UserCode, metric: WrittenCall, predict: WrittenCall, column: str) -> Iterator[SpanEdit]:
    """Yield the edits that give the metric probabilities, in a new variable if the classes are still needed."""
    text = predict.text
    in_place = [text.rename_method(predict.method, "predict_proba"), text.insert(text.end(predict.node), column)]
    arguments = metric.values(2)
    if predict.node in arguments:
        yield from in_place
        return
    match predict.statement:
        case ast.Assign(targets=[ast.Name(id=classes) as target], value=predict.node):
            pass
        case _:
            raise CannotFix
    argument = next((node for node in arguments if isinstance(node, ast.Name) and node.id == classes), None)
    if argument is None or metric.scope != predict.scope:
        raise CannotFix
    if set(code.mentions(classes, text)) == {target, argument}:
        yield from in_place
        return
    # The user's other metrics still need the classes.
    name = code.new_name(_name_like(classes), predict.node)
    start = text.start(predict.node)
    method_end = text.end(predict.method)
    call = f"{text.text[start:method_end]}_proba{text.text[method_end : text.end(predict.node)]}"
    yield text.add_below(predict.statement, f"{name} = {call}{column}")
    yield metric.text.replace(argument, name)


def _name_like(classes: str) -> str:
    """Return a name for the probabilities, after that of the classes: `y_pred_rf` gives `y_proba_rf`."""
    name = re.sub(r"(?<![a-z])pred(s|ict|icted|ictions?)?(?![a-z])", "proba", classes, count=1)
    return f"{classes}_proba" if name == classes else name
