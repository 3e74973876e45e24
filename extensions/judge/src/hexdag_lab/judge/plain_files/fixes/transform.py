"""`scaler.fit_transform(X_test)` becomes `scaler.transform(X_test)`, with the object that the model knows."""

from __future__ import annotations

import ast
import re
from collections.abc import Iterator, Sequence

from .code import CannotFix, SpanEdit, UserCode, WrittenCall


def write(code: UserCode, calls: Sequence[WrittenCall]) -> Iterator[SpanEdit]:
    """Fix the calls: the fit on the test rows, the one on the training rows, and any `transform` after the first."""
    refit, first, *uses = calls
    fitted = first.method.value
    if isinstance(fitted, ast.Call):  # as in `StandardScaler().fit_transform(X_train)`
        name, edits = _name_first(code, first, fitted)
        yield from edits
    else:
        name = first.text.code(fitted)
    _check_reach(first, refit, name)
    if refit.method.attr == "fit_transform":
        yield refit.text.rename_method(refit.method, "transform")
        yield refit.text.replace(refit.method.value, name)
        yield from _drop_labels(refit)
    elif not any(use.method.value is refit.node for use in uses):
        if getattr(refit.statement, "value", None) is not refit.node or len(code.block_of(refit)) == 1:
            raise CannotFix
        yield refit.text.remove(refit.statement)
    for use in uses:
        _check_reach(first, use, name)
        yield use.text.replace(use.method.value, name)
    # Within one statement, both fits are of the object that is made above it.
    if first.statement is not refit.statement or refit.text.code(refit.method.value) != name:
        yield from _drop_second_object(code, refit, uses, name)


def _name_first(code: UserCode, first: WrittenCall, creation: ast.Call) -> tuple[str, list[SpanEdit]]:
    """Return a name for the first transformer, and the edits that assign it one if it has none."""
    statement = first.statement
    if isinstance(statement, ast.Assign) and statement.value is first.node and first.method.attr == "fit":
        return first.text.code(statement.targets[0]), []
    kind = ast.unparse(creation.func).rpartition(".")[2]
    last_word = re.findall(r"[A-Z]+[a-z]*|[a-z]+", kind)[-1].lower()
    name = code.new_name(last_word, creation)
    definition = first.text.add_above(statement, f"{name} = {first.text.code(creation)}")
    return name, [definition, first.text.replace(creation, name)]


def _check_reach(first: WrittenCall, call: WrittenCall, name: str) -> None:
    """Raise `CannotFix` unless the first transformer's variable is known where `call` stands."""
    is_known = first.scope in (call.scope, "") or call.text.code(call.method.value) == name
    if not is_known:
        raise CannotFix


def _drop_labels(refit: WrittenCall) -> Iterator[SpanEdit]:
    features, *others = refit.arguments
    if others:
        yield SpanEdit(refit.text.key, refit.text.end(features), refit.text.end(others[-1]), "")


def _drop_second_object(
    code: UserCode, refit: WrittenCall, uses: Sequence[WrittenCall], name: str
) -> Iterator[SpanEdit]:
    """Remove the line that makes a second transformer, if nothing needs it now, or if it would replace the first."""
    second = refit.method.value
    if not isinstance(second, ast.Name):
        return
    block = code.block_of(refit)
    above = block[: block.index((refit.text, refit.statement))]
    replaced = {second, *(use.method.value for use in uses)}
    mentions = set(code.mentions(second.id, refit.text)) - replaced
    for text, statement in reversed(above):
        if in_statement := mentions.intersection(ast.walk(statement)):
            is_creation = isinstance(statement, ast.Assign) and in_statement == set(statement.targets)
            is_fitted = any(isinstance(node, ast.Attribute) and node.attr == "fit" for node in ast.walk(statement))
            if is_creation and not is_fitted and (second.id == name or in_statement == mentions):
                yield text.remove(statement)
            return
