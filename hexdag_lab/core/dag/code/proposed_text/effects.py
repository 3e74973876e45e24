"""What the top-level statements of a text do to objects and packages, also through aliases and their own functions."""

from __future__ import annotations

import ast
import re
from collections.abc import Container, Iterator, Mapping, Sequence
from typing import NamedTuple

from ..syntax import Function, assigned, root_of, run_at_once
from .statements import CHANGING_METHODS, Statement, reached

#: Functions that configure their package. The second kind has harmless namesakes, whose results are used.
_SETTING = re.compile(
    r"(manual_|set_)?seed|seed_everything|set_(config|option|printoptions|default_\w+|num_\w+)|use_deterministic_\w+"
    r"|seterr|setrecursionlimit|setlocale|setcontext|chdir|putenv|unsetenv|umask"
)
_SETTING_IF_BARE = re.compile(r"seed|^set_")
_COPIERS = frozenset({"copy", "dict", "list", "sorted", "tuple"})


class _Share(NamedTuple):
    """A value is the object of a name, or a part of it. `depth`: it is a copy, whose items at that depth are."""

    name: str
    depth: int


class Effects:
    """The effects of a text's statements. `hers` are the owner's, whose functions it may use as decorators."""

    def __init__(self, text: Sequence[Statement], hers: Sequence[Statement] = ()) -> None:
        self._text, self._hers = text, hers
        self._aliases: dict[str, list[_Share]] = {}
        for part in (part for statement in text for part in run_at_once(statement.node)):
            for name, value in _assignments(part):
                self._aliases[name] = [*self._aliases.get(name, ()), *_shares(value, self._aliases)]

    def changed(self, statement: Statement) -> list[str]:
        """Return the global names whose objects a statement changes in place."""
        names = set[str]()
        for part, global_names in self._parts(statement):
            if (target := _target(part)) is not None and root_of(target) in global_names:
                names |= {share.name for share in _shares(target, self._aliases) if share.depth <= 0}
        return sorted(names)

    def touched(self, statement: Statement) -> set[str]:
        """Return the `changed` names, and the objects of the text that it may advance, as `rng.random()` does."""
        objects = {name for one in self._text if isinstance(assigned(one.node), ast.Call) for name in one.binds}
        called = (part.func for part, _ in self._parts(statement) if isinstance(part, ast.Call))
        receivers = {root_of(function) for function in called if isinstance(function, ast.Attribute)}
        return {*self.changed(statement), *(objects & receivers)}

    def setting(self, statement: Statement, imported: Container[str]) -> str:
        """Return the part of a statement that seeds or configures a package, or changes a member of it; else ""."""
        for part, global_names in self._parts(statement):
            call = part.value if isinstance(part, ast.Expr) else part
            if isinstance(call, ast.Call) and root_of(call.func) in global_names:
                path = ast.unparse(call.func)
                if root_of(call.func) in imported and _configures(call, is_bare=call is not part):
                    return f"{path}(…)"
            if (target := _target(part)) is None or _is_function_of_package(part, imported):
                continue
            owner = target.func if isinstance(target, ast.Call) else target  # as in `getcontext().prec = 5`
            names = [share.name for share in _shares(owner, self._aliases) if share.depth <= 0]
            if root_of(owner) in global_names and any(name in imported for name in names):
                return f"{ast.unparse(call.func)}(…)" if isinstance(call, ast.Call) else f"setting {ast.unparse(part)}"
        return ""

    def _parts(self, statement: Statement) -> Iterator[tuple[ast.AST, frozenset[str]]]:
        """Yield the parts that run with a statement, each with the names that are global there."""
        yield from ((part, statement.reads | statement.binds) for part in run_at_once(statement.node))
        decorators = {root_of(getattr(one, "func", one)) for one in getattr(statement.node, "decorator_list", ())}
        known = [*self._text, *(one for one in self._hers if one.binds & decorators)]

        def functions(name: str) -> list[Statement]:
            return [one for one in known if name in one.binds and isinstance(one.node, Function)][:1]

        for function in (one for name in reached(statement.calls, functions) for one in functions(name)):
            yield from ((part, function.reads) for part in ast.walk(function.node))


def _configures(call: ast.Call, *, is_bare: bool) -> bool:
    name = ast.unparse(call.func).rpartition(".")[2]
    if name in ("filterwarnings", "simplefilter"):  # other actions than "error" change no result
        actions = [*call.args[:1], *(one.value for one in call.keywords if one.arg == "action")]
        return not all(isinstance(action, ast.Constant) and action.value != "error" for action in actions)
    return bool(_SETTING.fullmatch(name) or (is_bare and _SETTING_IF_BARE.search(name)))


def _is_function_of_package(part: ast.AST, imported: Container[str]) -> bool:
    """Return whether a call only looks like that of a changing method, as `np.append(…)` and `np.char.add(…)` do."""
    if not isinstance(part, ast.Call) or not isinstance(part.func, ast.Attribute):
        return False
    path = ast.unparse(part.func).split(".")
    return path[0] in imported and not {"environ", "path", "modules", "rcParams"}.intersection(path)


def _target(part: ast.AST) -> ast.expr | None:
    """Return the expression whose object a part of a statement changes."""
    match part:
        case ast.Attribute(ctx=ast.Store() | ast.Del()) | ast.Subscript(ctx=ast.Store() | ast.Del()):
            return part.value
        case ast.AugAssign(target=ast.Name() as target):
            return target
        case ast.Call(func=ast.Attribute(value=target, attr=method)) if method in CHANGING_METHODS:
            return target
        case ast.Expr(ast.Call(func=ast.Attribute(value=target, attr=method))) if method in CHANGING_METHODS:
            return target
        case ast.Call(
            func=ast.Name("setattr" | "delattr" | "shuffle") | ast.Attribute(attr="shuffle"), args=[first, *_]
        ):
            return first
    return None


def _assignments(part: ast.AST) -> Iterator[tuple[str, ast.expr]]:
    """Yield the names that a part of a statement assigns, each with an expression for its value."""
    match part:
        case ast.Assign(targets=targets, value=value):
            for target in targets:
                yield from _unpacked(target, value)
        case ast.AnnAssign(target=target, value=ast.expr() as value) | ast.NamedExpr(target=target, value=value):
            yield from _unpacked(target, value)
        case ast.For(target=target, iter=value):
            yield from _unpacked(target, ast.Subscript(value, ast.Constant(0)))


def _unpacked(target: ast.expr, value: ast.expr) -> Iterator[tuple[str, ast.expr]]:
    if isinstance(target, ast.Name):
        yield target.id, value
    elif isinstance(target, ast.Tuple | ast.List):
        items = value.elts if isinstance(value, ast.Tuple | ast.List) else []
        if len(items) != len(target.elts):
            items = [ast.Subscript(value, ast.Constant(0))] * len(target.elts)
        for name, item in zip(target.elts, items, strict=True):
            yield from _unpacked(name, item)


def _shares(value: ast.expr, aliases: Mapping[str, list[_Share]]) -> set[_Share]:
    """Return the names with whose objects a value has something in common."""

    def of(parts: Sequence[ast.expr], deeper: int = 0) -> set[_Share]:
        return {_Share(name, max(depth + deeper, 0)) for part in parts for name, depth in _shares(part, aliases)}

    def copies(parts: Sequence[ast.expr]) -> set[_Share]:
        return {_Share(name, max(depth, 1)) for name, depth in of(parts)}

    match value:
        case ast.Name(id=name):
            return {_Share(name, 0), *aliases.get(name, ())}
        case ast.Subscript(value=whole, slice=ast.Slice()) | ast.Call(ast.Attribute(whole, "copy"), []):
            return copies([whole])
        case ast.Subscript(value=whole) | ast.Call(ast.Attribute(whole, "get")):
            return of([whole], -1)
        case ast.Attribute(value=whole):
            return of([whole])
        case ast.IfExp() | ast.BoolOp():
            return of([value.body, value.orelse] if isinstance(value, ast.IfExp) else value.values)
        case ast.List(elts=items) | ast.Tuple(elts=items) | ast.Dict(values=items):
            return of(items, 1)
        case ast.Call(ast.Name(id=function) | ast.Attribute(attr=function), arguments) if function in _COPIERS:
            return copies(arguments)
    return set()
