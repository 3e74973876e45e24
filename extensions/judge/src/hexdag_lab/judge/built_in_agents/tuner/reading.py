"""Finds the estimators that some code constructs. The code is only read."""

from __future__ import annotations

import ast
import re
from collections.abc import Iterable, Iterator, Mapping
from functools import lru_cache
from typing import NamedTuple

from hexdag_lab.core.dag.cells import statements_of
from hexdag_lab.core.dag.code.syntax import ImportStatement, attribute_chain, lines_of, root_of

from .families import BY_CLASS, Family, ModelTask

TextKey = int | str
"""The number of a cell, the path of a module, or the name of a node."""

_PACKAGES = ("sklearn", "lightgbm", "xgboost", "catboost")
#: A line within a magic, or after a pasted prompt, has other columns than its syntax tree.
_INSIDE_MAGIC = re.compile(r"get_ipython\(|^\s*(%%?(timeit|prun)|>>>|\.\.\.|In \[\d+\]:)")


class EstimatorCall(NamedTuple):
    """A call that constructs a known estimator.

    Attributes:
        label: The functions, variables and keys under which it stands, as ("main", "models", "'forest'").
        arguments: Its keywords by their usual names, with those of a `**dict` that is written out in the same text.
        unpacked: What else it gets with `**`.
        is_step: It is an argument of `make_pipeline`.
    """

    place: TextKey
    node: ast.Call
    family: Family
    task: ModelTask
    arguments: Mapping[str, ast.expr]
    unpacked: ast.expr | None
    label: tuple[str, ...]
    is_step: bool

    @property
    def name(self) -> str:
        """The name of its class."""
        return self.family.class_for(self.task)

    @property
    def is_opaque(self) -> bool:
        """Whether it gets arguments that can be neither read nor overridden."""
        return bool(self.node.args) or sum(keyword.arg is None for keyword in self.node.keywords) > 1


@lru_cache(maxsize=1024)
def statements_in(text: str) -> tuple[ast.stmt, ...]:
    """Return the statements of a cell or a function's text; none if it is not Python."""
    try:
        return tuple(statements_of(text))
    except SyntaxError, ValueError:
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
            for node, label, is_step in _constructors(statement, imports, (), is_step=False):
                if is_inside_magic(node, text):
                    continue
                family, task = BY_CLASS[_class_name(node.func, imports)]
                written, unpacked = _arguments(node, text, texts.values())
                arguments = _by_usual_name(written, family)
                calls.append(EstimatorCall(place, node, family, task, arguments, unpacked, label, is_step))
    return calls


def is_inside_magic(call: ast.Call, text: str) -> bool:
    """Return whether a call follows a magic or a pasted prompt, where an edit would miss its place."""
    return bool(_INSIDE_MAGIC.search(lines_of(text)[call.lineno - 1]))


def _constructors(
    node: ast.AST, imports: Mapping[str, str], label: tuple[str, ...], *, is_step: bool
) -> Iterator[tuple[ast.Call, tuple[str, ...], bool]]:
    """Yield each call that constructs a known estimator, with its label and whether it is a pipeline's step."""
    name = _class_name(node.func, imports) if isinstance(node, ast.Call) else ""
    if isinstance(node, ast.Call) and name in BY_CLASS:
        yield node, label, is_step
        return
    for child in ast.iter_child_nodes(node):
        yield from _constructors(child, imports, label + _label_of(child, node), is_step=name == "make_pipeline")


def _label_of(child: ast.AST, parent: ast.AST) -> tuple[str, ...]:
    """Return the name under which `parent` keeps a node: its function, class, variable or key."""
    match parent:
        case ast.FunctionDef(name=name) | ast.ClassDef(name=name):
            return (name,)
        case ast.Assign([target, *_]) | ast.AnnAssign(target) | ast.Tuple([ast.Constant() as target, *_]):
            return (ast.unparse(target),)
        case ast.Dict(keys, values):
            return tuple(ast.unparse(key) for key, value in zip(keys, values, strict=True) if key and value is child)
    return ()


def called_name(call: ast.Call) -> str:
    """Return the last name of what is called: "fit" for `model.fit(…)`."""
    match call.func:
        case ast.Name(id=name) | ast.Attribute(attr=name):
            return name
    return ""


def _class_name(function: ast.expr, imports: Mapping[str, str]) -> str:
    chain = attribute_chain(function)
    if not chain:
        return ""
    if chain[0] not in imports:  # as after `import *`
        return chain[-1] if len(chain) == 1 or chain[0] in _PACKAGES else ""
    path = [*imports[chain[0]].split("."), *chain[1:]]
    return path[-1] if path[0] in _PACKAGES else ""


def _arguments(call: ast.Call, text: str, texts: Iterable[str]) -> tuple[dict[str, ast.expr], ast.expr | None]:
    """Return a call's keyword arguments by name, and the `**` expression that could not be read, if any."""
    arguments = {}
    unpacked = None
    for keyword in call.keywords:
        value = keyword.value
        if keyword.arg is not None:
            arguments[keyword.arg] = value
        elif (items := _written_dict(value, text)) is not None and not _is_shared(value, texts):
            arguments |= items
        else:
            unpacked = value
            arguments |= _last_items(value)
    return arguments, unpacked


def _by_usual_name(arguments: Mapping[str, ast.expr], family: Family) -> dict[str, ast.expr]:
    """Of two names for one argument, the one that the library obeys is kept."""
    names = sorted(arguments, key=lambda name: -family.spellings(name).index(name))
    return {family.usual_name(name): arguments[name] for name in names}


def _last_items(value: ast.expr) -> dict[str, ast.expr]:
    """The items that surely hold in `{**params, "depth": 3}`."""
    items: dict[str, ast.expr] = {}
    if isinstance(value, ast.Dict):
        for key, item in zip(value.keys, value.values, strict=True):
            if isinstance(name := literal(key), str):
                items[name] = item
            else:
                items.clear()
    return items


def _is_shared(variable: ast.expr, texts: Iterable[str]) -> bool:
    """Whether a dict of arguments also goes to another model, or may have other items by the time of the call."""
    name = ast.unparse(variable)
    for node in (node for text in texts for node in nodes_in(text)):
        match node:
            case ast.keyword(None, ast.Name(other) as value) if other == name and value is not variable:
                return True
            case ast.Attribute(ast.Name(other), "update") | ast.AugAssign(ast.Name(other)) if other == name:
                return True
    return False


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
            case ast.Call(func=ast.Name(id="dict") | ast.Attribute(attr="set_params"), keywords=keywords):
                words += [keyword.arg for keyword in keywords]
            case ast.Subscript(slice=ast.Constant(value=key), ctx=ast.Store()):
                words.append(key)
    return {word.rpartition("__")[2] for word in words if isinstance(word, str)}


def literal(expression: ast.expr | None) -> object:
    """Return the value that an expression spells out; `...` if it is computed."""
    try:
        return ... if expression is None else ast.literal_eval(expression)
    except ValueError, TypeError:
        return ...
