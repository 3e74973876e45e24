"""Finds the estimators that some code constructs, and what the code does with them. The code is only read."""

from __future__ import annotations

import ast
from collections.abc import Iterable, Iterator, Mapping, Sequence
from functools import lru_cache
from typing import NamedTuple

from ..core.dag.cells import statements_of
from ..core.dag.code.syntax import Function, ImportStatement, attribute_chain, name_nodes, root_of
from .families import ATTRIBUTES, BY_CLASS, Family, ModelTask

TextKey = int | str
"""The number of a cell, or the name of a node."""

_PACKAGES = ("sklearn", "lightgbm", "xgboost")
_TAKES_A_TREE = ("plot_tree", "export_graphviz", "export_text")


class EstimatorCall(NamedTuple):
    """A call that constructs a known estimator.

    Attributes:
        arguments: Its keywords, with those of a `**dict` that is written out in the same text.
        is_opaque: It also gets arguments whose names are not known.
        is_step: It is an argument of `make_pipeline`.
    """

    place: TextKey
    node: ast.Call
    family: Family
    task: ModelTask
    arguments: Mapping[str, ast.expr]
    is_opaque: bool
    is_step: bool


@lru_cache(maxsize=1024)
def statements_in(text: str) -> tuple[ast.stmt, ...]:
    """Return the statements of a cell or a function's text; none if it is not Python."""
    try:
        return tuple(statements_of(text))
    except (SyntaxError, ValueError):
        return ()


@lru_cache(maxsize=256)
def nodes_in(text: str) -> tuple[ast.AST, ...]:
    """Return all syntax nodes of a text."""
    return tuple(node for statement in statements_in(text) for node in ast.walk(statement))


def imported_names(statements: Iterable[ast.AST]) -> dict[str, str]:
    """Return the dotted path of each name that some statements import."""
    paths: dict[str, str] = {}
    for statement in statements:
        if isinstance(statement, ImportStatement):
            prefix = f"{statement.module}." if isinstance(statement, ast.ImportFrom) else ""
            paths |= {alias.asname or alias.name: prefix + alias.name for alias in statement.names}
    return paths


def estimator_calls(texts: Mapping[TextKey, str], imports: Mapping[str, str]) -> list[EstimatorCall]:
    """Return the estimators that texts construct, in order. `imports` are those of the code around them."""
    calls: list[EstimatorCall] = []
    for place, text in texts.items():
        imports = {**imports, **imported_names(nodes_in(text))}
        for statement in statements_in(text):
            calls += _calls_below(statement, place, text, imports, is_step=False)
    return calls


def _calls_below(
    node: ast.AST, place: TextKey, text: str, imports: Mapping[str, str], *, is_step: bool
) -> Iterator[EstimatorCall]:
    name = _class_name(node.func, imports) if isinstance(node, ast.Call) else ""
    if isinstance(node, ast.Call) and name in BY_CLASS:
        arguments, is_opaque = _arguments(node, text)
        yield EstimatorCall(place, node, *BY_CLASS[name], arguments, is_opaque, is_step)
        return
    for child in ast.iter_child_nodes(node):
        yield from _calls_below(child, place, text, imports, is_step=name == "make_pipeline")


def _class_name(function: ast.expr, imports: Mapping[str, str]) -> str:
    chain = attribute_chain(function)
    if not chain:
        return ""
    if chain[0] not in imports:  # as after `import *`
        return chain[-1] if len(chain) == 1 or chain[0] in _PACKAGES else ""
    path = [*imports[chain[0]].split("."), *chain[1:]]
    return path[-1] if path[0] in _PACKAGES else ""


def _arguments(call: ast.Call, text: str) -> tuple[dict[str, ast.expr], bool]:
    arguments, is_opaque = {}, bool(call.args)
    for keyword in call.keywords:
        if keyword.arg is not None:
            arguments[keyword.arg] = keyword.value
        elif (items := _written_dict(keyword.value, text)) is not None:
            arguments |= items
        else:
            is_opaque = True
    return arguments, is_opaque


def _written_dict(name: ast.expr, text: str) -> dict[str, ast.expr] | None:
    assignments = (node for node in nodes_in(text) if isinstance(node, ast.Assign))
    values = [node.value for node in assignments if isinstance(name, ast.Name) and root_of(node.targets[0]) == name.id]
    match values:
        case [ast.Dict(keys=keys, values=items)] if all(isinstance(key, ast.Constant) for key in keys):
            return {ast.literal_eval(key): item for key, item in zip(keys, items, strict=True) if key}
        case [ast.Call(func=ast.Name(id="dict"), args=[], keywords=keywords)] if all(key.arg for key in keywords):
            return {str(keyword.arg): keyword.value for keyword in keywords}
    return None


def grid_keys(texts: Iterable[str], above: Iterable[str]) -> set[str]:
    """Return the arguments that a search in some texts may set. Its grid can be written above them."""
    nodes = [node for text in texts for node in nodes_in(text)]
    words = [node.value for node in nodes if isinstance(node, ast.Constant)]
    for node in (*nodes, *(node for text in above for node in nodes_in(text))):
        match node:
            case ast.Dict(keys=keys):
                words += [key.value for key in keys if isinstance(key, ast.Constant)]
            case ast.Call(func=ast.Name(id="dict"), keywords=keywords):
                words += [keyword.arg for keyword in keywords]
            case ast.Subscript(slice=ast.Constant(value=key), ctx=ast.Store()):
                words.append(key)
    return {word.rpartition("__")[2] for word in words if isinstance(word, str)}


def literal(expression: ast.expr | None) -> object:
    """Return the value that an expression spells out; `...` if it is computed."""
    try:
        return ... if expression is None else ast.literal_eval(expression)
    except (ValueError, TypeError):
        return ...


def feeding(statements: Sequence[ast.stmt], score: str) -> list[ast.stmt]:
    """Return the statements whose results reach a metric's call, which is given as text."""
    calls = [statement.value for statement in statements_in(score) if isinstance(statement, ast.Expr)]
    spelled = ast.unparse(calls[0]) if calls else score
    ends = [index for index, statement in enumerate(statements) if spelled in ast.unparse(statement)]
    if not ends:
        return list(statements)
    last = statements[ends[-1]]
    reached, wanted = [last], _loaded(last)
    for statement in reversed(statements[: ends[-1]]):
        if wanted & (_stored(statement) | _receivers(statement)):
            reached.append(statement)
            if isinstance(statement, ast.Assign):
                wanted -= _stored(statement)
            wanted |= _loaded(statement)
    return reached


def attributes_used(call: ast.Call, statements: Iterable[ast.stmt]) -> frozenset[str]:
    """Return what some statements need from the estimator of a call, of all that not every estimator offers."""
    holders, used = set[str](), set[str]()
    for statement in statements:
        nodes = list(ast.walk(statement))
        if call in nodes or holders & (_loaded(statement) | _parameters(statement)):
            holders |= _stored(statement)
        elif isinstance(statement, ast.Assign):
            holders -= _stored(statement)
        for node in nodes:
            if isinstance(node, ast.Attribute):
                is_held = root_of(node.value, through_calls=True) in holders
                if is_held or node.attr == "predict_proba":  # a helper may ask for probabilities under any name
                    used.add(node.attr)
            elif isinstance(node, ast.Call) and holders & _loaded(node):
                used.update(keyword.arg or "" for keyword in node.keywords)
                if ast.unparse(node.func).endswith(_TAKES_A_TREE):
                    used.add("tree_")
    return ATTRIBUTES & used


def _loaded(node: ast.AST) -> set[str]:
    return {name.id for name in name_nodes(node) if isinstance(name.ctx, ast.Load)}


def _stored(statement: ast.stmt) -> set[str]:
    names = {name.id for name in name_nodes(statement) if isinstance(name.ctx, ast.Store)}
    return names | {statement.name} if isinstance(statement, Function | ast.ClassDef) else names


def _parameters(statement: ast.stmt) -> set[str]:
    return {node.arg for node in ast.walk(statement) if isinstance(node, ast.arg)}


def _receivers(statement: ast.stmt) -> set[str]:
    """The names that a statement may change in place, as in `models.append(…)` and `models[name] = …`."""
    names = set()
    for node in ast.walk(statement):
        if isinstance(node, ast.Expr) and isinstance(node.value, ast.Call):
            names.add(root_of(node.value.func))
        elif isinstance(node, ast.Subscript) and isinstance(node.ctx, ast.Store):
            names.add(root_of(node))
    return names
