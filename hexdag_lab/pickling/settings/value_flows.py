"""`ValueFlows`: under which other names a text passes a value on. It looks at no value, and ignores scopes.

Names are written as `calls` for a variable, `.calls` for an attribute, and `flat()` for what a function returns.
`tune(…)` stands for the arguments of a function, and `tune(self)` for the owner of a method.
"""

from __future__ import annotations

import ast
from collections import defaultdict
from collections.abc import Iterable, Iterator

from hexdag_lab.core.dag.code.syntax import Function


class ValueFlows:
    """The flows in the nodes of one text.

    Attributes:
        aliases: For each name, the names that may hold its value, or a part of it.
        changed: The names whose values are changed in place by `changes`.
    """

    def __init__(self, nodes: Iterable[ast.AST], changes: set[ast.expr]) -> None:
        self.aliases = defaultdict[str, set[str]](set)
        owners = [change.value for change in changes if isinstance(change, ast.Attribute | ast.Subscript)]
        self.changed = {name.lstrip(".") for owner in owners for name in names_along(owner)}
        for node in nodes:
            for value, alias in _passed_on(node):
                self._note(names_along(value), alias)
            if isinstance(node, Function):
                self._note_function(node, changes)

    def _note(self, names: Iterable[str], alias: str) -> None:
        for name in names:
            self.aliases[name.lstrip(".")].add(alias)

    def _note_function(self, function: Function, changes: set[ast.expr]) -> None:
        """Follow values through a function, so that a change inside it counts for what its callers pass.

        In `def tune(options): options["seed"] = 1`, the parameter stands for `tune(…)`, which is therefore changed."""
        given = {node.arg: f"{function.name}(…)" for node in ast.walk(function.args) if isinstance(node, ast.arg)}
        given["self"] = f"{function.name}(self)"
        for node in ast.walk(function):
            if node in changes:  # it changes an argument in place
                self.changed.update(given[name] for name in names_along(node) if name in given)
            if isinstance(node, ast.Return) and node.value:  # its result may be any value that it names here
                self._note(names_along(node.value), result_of(function))
            for value, alias in _passed_on(node):  # it gives an argument another name
                self._note([given[name] for name in names_along(value) if name in given], alias)


def _passed_on(node: ast.AST) -> Iterator[tuple[ast.expr, str]]:
    """Yield each expression that a node binds or passes, with its new name."""
    match node:
        case ast.Assign(targets, value):
            for target in targets:
                yield from _bindings(target, value)
        case ast.AnnAssign(target, value=ast.expr() as value) | ast.withitem(value, ast.expr() as target):
            yield from _bindings(target, value)
        case ast.NamedExpr(target, value) | ast.For(target, value) | ast.comprehension(target, value):
            yield from _bindings(target, value)
        case ast.Call(called, positional, keywords):
            for value in (*positional, *(keyword.value for keyword in keywords)):
                yield value, f"{holder_of(called)}(…)"
            if isinstance(called, ast.Attribute):
                yield called.value, f"{called.attr}(self)"


def _bindings(target: ast.expr, value: ast.expr) -> Iterator[tuple[ast.expr, str]]:
    for name in _parts_of(target):
        if isinstance(name, ast.Name | ast.Attribute):
            yield from ((part, holder_of(name)) for part in _parts_of(value))


def _parts_of(node: ast.expr) -> list[ast.expr]:
    match node:
        case ast.Tuple(parts) | ast.List(parts) | ast.BoolOp(values=parts):
            return parts
        case ast.IfExp(_, first, second):
            return [first, second]
    return [node]


def result_of(function: Function) -> str:
    is_property = any(holder_of(decorator).endswith("property") for decorator in function.decorator_list)
    return f".{function.name}" if is_property else f"{function.name}()"


def holder_of(node: ast.AST) -> str:
    return next(names_along(node), "")


def names_along(node: ast.AST) -> Iterator[str]:
    """Yield `.c`, `.b()`, `.b` and `a` for `a.b(x)[y].c`."""
    match node:
        case ast.Name(name):
            yield name
        case ast.Attribute(owner, attribute):
            yield from (f".{attribute}", *names_along(owner))
        case ast.Call(called):
            yield f"{holder_of(called)}()"
            yield from names_along(called)
        case ast.Subscript(owner) | ast.Await(owner):
            yield from names_along(owner)
