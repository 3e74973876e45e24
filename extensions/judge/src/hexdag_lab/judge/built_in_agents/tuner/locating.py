"""Tells the scored model from the other estimators, in any version of the code."""

from __future__ import annotations

import ast
from collections.abc import Mapping, Sequence
from functools import lru_cache
from typing import NamedTuple, Protocol

from hexdag_lab.core.dag.code.slicing import leading_to

from .families import BY_CLASS
from .reading import EstimatorCall, TextKey, called_name, estimator_calls, statements_in


class _PlacedCall(Protocol):
    @property
    def place(self) -> TextKey: ...

    @property
    def node(self) -> ast.Call: ...


class LocatedModel(NamedTuple):
    """The model that a file's first run has scored.

    Attributes:
        name: That of its class.
        texts: The unchanged code.
        place: The text in which it was constructed; None if that may not change.
        line: Where in that text.
    """

    name: str
    texts: tuple[tuple[TextKey, str], ...]
    place: TextKey | None = None
    line: int = 1


def scored_calls(
    texts: Mapping[TextKey, str], imports: Mapping[str, str], score: str, model: LocatedModel | None
) -> list[EstimatorCall]:
    """Return the estimators to tune, with the model last. `score` is the text of the metric's call."""
    calls = estimator_calls(texts, imports)
    if model is None:
        return reaching_score(calls, texts, score)
    if model.name not in BY_CLASS and (members := _members_of(model.name, calls, texts)) is not None:
        return members

    old_calls = estimator_calls(dict(model.texts), imports)
    original = _original_call(old_calls, model)
    successor = _successor(original, old_calls, calls) if original else None
    old_labels = {call.label for call in old_calls}
    if successor is not None and all(call.label in old_labels for call in calls):
        return [successor]
    # Another agent has renamed the model, or has made a new one, which it may score in place of the original.
    reaching = reaching_score(calls, texts, score)
    newcomers = [call for call in reaching if call.label not in old_labels]
    if successor is not None and (successor in reaching or not newcomers):
        return [successor]
    return newcomers[-1:]


@lru_cache(maxsize=4096)
def remembered_calls(
    texts: tuple[tuple[TextKey, str], ...], imports: tuple[tuple[str, str], ...], score: str, model: LocatedModel | None
) -> list[EstimatorCall]:
    """Return `scored_calls`, for the code of the earlier experiments, which each turn reads again."""
    return scored_calls(dict(texts), dict(imports), score, model)


def _original_call(calls: Sequence[EstimatorCall], model: LocatedModel) -> EstimatorCall | None:
    alike = [call for call in calls if (call.place, call.name) == (model.place, model.name)]
    return min(alike, key=lambda call: abs(call.node.lineno - model.line), default=None)


def _successor(
    original: EstimatorCall, old: Sequence[EstimatorCall], new: Sequence[EstimatorCall]
) -> EstimatorCall | None:
    """Find the call that replaces `original` in new code by what it is assigned to, since lines and classes change."""
    before = [call for call in old if (call.place, call.label) == (original.place, original.label)]
    after = [call for call in new if (call.place, call.label) == (original.place, original.label)]
    if not after and len(old) == len(new) == 1 and new[0].label == original.label:  # it has moved to another cell
        return new[0]
    if len(before) == len(after):
        return after[before.index(original)]
    others = {ast.dump(call.node) for call in before if call is not original}
    return next((call for call in reversed(after) if ast.dump(call.node) not in others), None)


def reaching_score[Call: _PlacedCall](calls: Sequence[Call], texts: Mapping[TextKey, str], score: str) -> list[Call]:
    """Return the calls that lead to the score. All count where that is not in sight, and so do those in modules."""
    statements = _statements(texts)
    spelled = "".join(map(ast.unparse, statements_in(score)))
    ends = [index for index, statement in enumerate(statements) if spelled and spelled in ast.unparse(statement)]
    if not ends:
        return list(calls)
    reached = _reached(statements[: ends[-1] + 1])
    return [call for call in calls if call.node in reached or isinstance(call.place, str)]


def _members_of(name: str, calls: Sequence[EstimatorCall], texts: Mapping[TextKey, str]) -> list[EstimatorCall] | None:
    """The estimators of an ensemble, or of a user-defined class; None if the code no longer constructs that."""
    statements = _statements(texts)
    for index, statement in reversed(list(enumerate(statements))):
        for node in ast.walk(statement):
            if isinstance(node, ast.Call) and called_name(node) == name:
                # Without the imports, a name leads to its definition in the user's module.
                above = [other for other in statements[:index] if not isinstance(other, ast.ImportFrom)]
                if isinstance(statement, ast.FunctionDef):
                    above += [other for other in statement.body if other.lineno < node.lineno]
                reached = _reached([*above, ast.Expr(node)])
                return [call for call in calls if call.node in reached]
    return None


def _statements(texts: Mapping[TextKey, str]) -> list[ast.stmt]:
    return [statement for text in texts.values() for statement in statements_in(text)]


def _reached(statements: Sequence[ast.stmt]) -> set[ast.AST]:
    """The syntax nodes that lead to the last of some statements."""
    return {node for index in leading_to(statements, len(statements) - 1) for node in ast.walk(statements[index])}
