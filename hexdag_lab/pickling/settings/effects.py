"""`CodeEffects`: what the text of a cell, a module or a function may assign and call. It looks at no value."""

from __future__ import annotations

import ast
import inspect
import re
from collections.abc import Iterable, Iterator
from functools import lru_cache
from itertools import filterfalse
from types import CodeType
from typing import NamedTuple

from hexdag_lab.core.dag.code.identity.clients.history import top_level_of
from hexdag_lab.core.dag.code.syntax import Function, body_of, name_nodes, run_at_once
from hexdag_lab.core.runs.settings import PathStep, SettingPlace

from .call_state import SETTER

CALLED = "()"  #: the step of a call without arguments, as in `get_settings().dry_run`
COMPUTED = "setattr"  #: the step of an attribute whose name the text does not tell
MODULE = "module "  #: begins the root of a chain that starts at a module, and not at a variable
_REPORTS = ("print", "debug", "info", "warning")
_MUTATING = re.compile(r"add|append|clear|discard|extend|insert|pop|remove|setdefault|update")


class VariablePath(NamedTuple):
    """A variable and a path from it. `in_place`: the container at its end is changed.

    `keywords` are those of a call that has no other arguments. `arguments` are by position or keyword."""

    root: str
    path: tuple[PathStep, ...] = ()
    in_place: bool = False
    keywords: tuple[str | None, ...] = ()
    arguments: tuple[tuple[int | str | None, VariablePath], ...] = ()
    is_given: bool = False  #: whether a function assigns one of its arguments to this global


def _chain(node: ast.AST, *, with_arguments: bool = False) -> VariablePath | None:
    """An expression such as `a.b["c"]` as a variable and a path, or None if it is not of that form."""
    step: PathStep | None
    match node:
        case ast.Name(name):
            return VariablePath(name)
        case ast.Attribute(owner, attribute):
            step = attribute
        case ast.Subscript(owner, ast.Constant(str() | int() as key)):
            step = (key,)
        case ast.Subscript(owner):
            step = None
        case ast.Call(called, [ast.Constant(str(module))]) if _last_name(called) == "import_module":
            return VariablePath(MODULE + module)
        case ast.Call(owner, positional, keywords) if with_arguments or not (positional or keywords):
            step = CALLED
        case _:
            return None
    chain = _chain(owner, with_arguments=with_arguments)
    if chain is None or chain.in_place:
        return chain
    if step is None:  # a computed key may be any
        return chain._replace(in_place=True)
    return chain._replace(path=(*chain.path, step))


class CodeEffects:
    """The effects of some statements, or of the body of a function.

    Attributes:
        computed: The owners in `setattr(owner, name, …)` with a computed name, each with its whole statement.
        executed: The statements that call `exec`, and those that bind the variables which they read.
        imports: The places of imported names. A relative module begins with its dots.
        aliases: What `name = a.b` has bound.
        methods: The names of the methods that are called on a variable or on a new object.
        local: The variables of the function.
        bound: The variables that are assigned.
        returns: What it returns; None stands for a computed value.
        setters: The calls with a name such as `set_unit`.
        setups: The functions that are passed as `setup=`.
        functions: The effects of the functions that are defined here.
    """

    def __init__(self, statements: Iterable[ast.stmt], arguments: ast.arguments | None = None, name: str = "") -> None:
        self.name = name
        self.changes: list[VariablePath] = []
        self.calls: list[VariablePath] = []
        self.setups: list[VariablePath] = []
        self.computed: list[tuple[VariablePath, ast.stmt]] = []
        self.executed: list[ast.stmt] = []
        self.imports: dict[str, SettingPlace] = {}
        self.aliases: dict[str, VariablePath] = {}
        self.methods: set[str] = set()
        self.functions: list[CodeEffects] = []
        self.bound: set[str] = set()
        self.returns: set[VariablePath | None] = set()
        self._stands_for: dict[str, tuple[ast.Name, list[ast.expr]]] = {}
        self._binders: dict[str, ast.stmt] = {}
        self._global: set[str] = set()
        self._counted: set[str] = set()
        for statement in statements:
            for node in run_at_once(statement):
                self._note_name(node)
                self._note_through_alias(node)
                self._note_change(node)
                self._note_indirect_change(node, statement)
        parameters = _parameters(arguments) if arguments else set[str]()
        given = {name for name, value in self.aliases.items() if value.root in parameters}
        self.changes += [
            VariablePath(name, is_given=name in given) for name in sorted((self._global & self.bound) - self._counted)
        ]
        self.setters = list(filter(_is_setter, self.calls))
        self.local = (self.bound | parameters) - self._global if arguments else set[str]()

    def _note_name(self, node: ast.AST) -> None:
        """Record what a syntax node binds, imports, aliases or returns."""
        match node:
            case ast.Name(name, ast.Store()):
                self.bound.add(name)
            case ast.Global(names):
                self._global.update(names)
            case ast.Import(aliases):
                for alias in aliases:
                    module = alias.name if alias.asname else alias.name.partition(".")[0]
                    self._note_import(alias.asname or module, SettingPlace(module))
            case ast.ImportFrom(source, aliases, level):
                for alias in aliases:
                    place = SettingPlace("." * level + (source or ""), (alias.name,))
                    self._note_import(alias.asname or alias.name, place)
            case ast.Assign([ast.Name(name)], value) if (chain := _chain(value)) and not chain.in_place:
                self.aliases[name] = chain
            case ast.Call(ast.Attribute(ast.Name() | ast.Call(), method)):
                self.methods.add(method)
            case ast.Return(ast.expr() as value):
                self.returns.add(_chain(value, with_arguments=True))
            case ast.keyword("setup", value) if chain := _chain(value):
                self.setups.append(chain)
            case ast.FunctionDef() | ast.AsyncFunctionDef():
                self.functions.append(CodeEffects(node.body, node.args, node.name))

    def _note_import(self, name: str, place: SettingPlace) -> None:
        old = self.imports.get(name, place)
        self.imports[name] = place
        for chains in (self.changes, self.calls) if old != place else ():  # so far, they have meant the older import
            earlier = [chain for chain in chains if chain.root == name]
            chains.extend(chain._replace(root=MODULE + old.module, path=old.path + chain.path) for chain in earlier)

    def _note_through_alias(self, node: ast.AST) -> None:
        """Track aliases, and note the changes made through them, as in `for each in (a, b): each.timeout = 5`."""
        match node:
            case ast.For(ast.Name(name) as target, ast.Tuple(values) | ast.List(values)):
                self._stands_for[name] = target, values
            case ast.Assign([ast.Name(name) as target], value):
                self._stands_for[name] = target, [value]
            case ast.Name(name, ast.Store()) if name in self._stands_for and self._stands_for[name][0] is not node:
                del self._stands_for[name]
            case ast.Attribute(ast.Name(name), attribute, ast.Store()) if name in self._stands_for:
                chains = (_chain(ast.Attribute(owner, attribute, node.ctx)) for owner in self._stands_for[name][1])
                self.changes += [chain for chain in chains if chain and not chain.in_place]
            case ast.Call(ast.Attribute(ast.Name(name), "start")) if name in self._stands_for:
                self.changes += filter(None, map(_patched_by, self._stands_for[name][1]))

    def _note_indirect_change(self, node: ast.AST, statement: ast.stmt) -> None:
        """Record an assignment that is made through `setattr`, `vars`, `mock.patch` or `exec`."""
        match node:
            case ast.Call(ast.Name("setattr") | ast.Attribute(attr="__setattr__"), [owner, ast.Constant(name), _]) if (
                chain := _chain(owner)
            ):
                self.changes.append(chain._replace(path=(*chain.path, str(name))))
            case ast.Call(ast.Name("setattr"), [owner, _, _]) if chain := _chain(owner):
                self.computed.append((chain, statement))
            case ast.Attribute(ast.Call(ast.Name("vars"), [owner]), "update") if chain := _chain(owner):
                self.computed.append((chain, statement))
            case ast.Call(ast.Attribute(patcher, "start")) if chain := _patched_by(patcher):
                self.changes.append(chain)
            case ast.Call(ast.Name("exec")) | ast.Call(ast.Attribute(attr="run_line_magic"), [ast.Constant("time"), _]):
                self.executed.append(statement)
                self.executed += [self._binders[name.id] for name in name_nodes(node) if name.id in self._binders]
            case ast.Name(variable, ast.Store()):
                self._binders[variable] = statement

    def _note_change(self, node: ast.AST) -> None:
        """Record an assignment to an attribute or an item, or a call, which may change its object."""
        match node:
            case ast.Attribute(ctx=ast.Store()) | ast.Subscript(ctx=ast.Store()) if chain := _chain(
                node, with_arguments=True
            ):
                self.changes.append(chain)
            case ast.Subscript(owner, ctx=ast.Del()) if chain := _chain(owner):
                self.changes.append(chain._replace(in_place=True))
            case ast.AugAssign(ast.Name(name)):
                self._counted.add(name)
                self.changes.append(VariablePath(name, in_place=True))
            case ast.FunctionDef() | ast.AsyncFunctionDef() | ast.ClassDef():  # as in `@registry.register`
                self.calls += [chain for chain in map(_chain, node.decorator_list) if chain and chain.path]
            case ast.Call(called, positional, keywords) if chain := _chain(called):
                names = () if positional else tuple(keyword.arg for keyword in keywords)
                self.calls.append(chain._replace(keywords=names, arguments=tuple(_arguments_of(node))))
                if isinstance(called, ast.Attribute) and _MUTATING.fullmatch(called.attr):
                    path = chain.path if chain.in_place else chain.path[:-1]
                    self.changes.append(VariablePath(chain.root, path, in_place=True))


def _patched_by(patcher: ast.expr) -> VariablePath | None:
    """Return what a `mock.patch`, `patch.object` or `patch.dict` changes."""
    match patcher:
        case ast.Call(called, [ast.Constant(str(target)), *_]) if _last_name(called) == "patch":
            module, *path = target.split(".")
            return VariablePath(MODULE + module, tuple(path))
        case ast.Call(ast.Attribute(called, "object"), [owner, ast.Constant(str(name)), *_]) if (
            _last_name(called) == "patch"
        ):
            return _chain(ast.Attribute(owner, name, ast.Store()))
        case ast.Call(ast.Attribute(called, "dict"), [owner, *_]) if _last_name(called) == "patch":
            chain = _chain(owner) or _patched_by(ast.Call(called, [owner], []))  # or by its dotted name
            return chain and chain._replace(in_place=True)
    return None


def _is_setter(call: VariablePath) -> bool:
    name = call.path[-1] if call.path else call.root
    return not call.in_place and SETTER.fullmatch(str(name)) is not None


def _arguments_of(call: ast.Call) -> Iterator[tuple[int | str | None, VariablePath]]:
    for position, value in enumerate(call.args):
        if chain := _chain(value):
            yield position, chain
    for keyword in call.keywords:
        if chain := _chain(keyword.value):
            yield keyword.arg, chain


def _parameters(arguments: ast.arguments) -> set[str]:
    return {node.arg for node in ast.walk(arguments) if isinstance(node, ast.arg)}


@lru_cache(maxsize=8192)
def of_text(text: str, is_main: bool) -> CodeEffects:
    """Return the effects of a cell, a script or a module."""
    return CodeEffects(top_level_of(text, is_main=is_main))


@lru_cache(maxsize=4096)
def of_function(code: CodeType) -> CodeEffects:
    """Return the effects of a function; none if it has no text."""
    try:
        text = inspect.getsource(code)
    except Exception:  # the file may have been edited in any way
        text = ""
    if text[:1].isspace():
        text = f"if True:\n{text}"  # `dedent` fails for a string with lines at the margin
    return next(iter(CodeEffects(body_of(text)).functions), CodeEffects(()))


@lru_cache(maxsize=1000)
def lazy_names(text: str) -> frozenset[str]:
    """Return the variables and attributes that a module fills on first use, as in `if not _ready: _connect()`.

    A worker has to do that itself: with the flag alone, it would never connect."""
    functions = [node for tree in body_of(text) for node in ast.walk(tree) if isinstance(node, Function)]
    filled = {function: set(_filled_by(function)) for function in functions}
    by_name = {function.name: names for function, names in filled.items()}
    lazy = set[str]()
    for function in filterfalse(_is_switch, functions):
        lazy.update(_ticked_off_by(function))
        nodes = list(ast.walk(function))
        tested = {_last_name(part) for node in nodes if isinstance(node, ast.If) for part in ast.walk(node.test)}
        called = [by_name.get(_last_name(node.func), set()) for node in nodes if isinstance(node, ast.Call)]
        for names in (filled[function], *called):
            if names & tested:
                lazy |= names
    return frozenset(lazy)


def _is_switch(function: Function) -> bool:
    """Return whether a function only sets flags, as in `if not dry_run: dry_run = True`, so it prepares nothing."""
    for node in ast.walk(function):
        match node:
            case ast.Call(called) if _last_name(called) not in _REPORTS:
                return False
            case ast.Return(ast.expr()) | ast.Yield() | ast.Raise():  # as in `if is_first_use(): connect()`
                return False
            case ast.Assign([ast.Name() | ast.Attribute(ast.Name("self"))], ast.Constant(bool())):
                pass
            case ast.Assign() | ast.AnnAssign() | ast.AugAssign() | ast.Import() | ast.ImportFrom() | ast.Await():
                return False
    return True


def _ticked_off_by(function: Function) -> set[str]:
    """Return the private collections that list finished work, as in `if x not in _done: load(x); _done.add(x)`."""
    tested = set[str]()
    extended = set[str]()
    does_work = False
    for node in ast.walk(function):
        match node:
            case ast.Compare(ops=[ast.In() | ast.NotIn()], comparators=[collection]):
                tested.add(_last_name(collection))
            case ast.Expr(ast.Call(ast.Attribute(collection, "add" | "append"))):
                extended.add(_last_name(collection))
            case ast.Expr(ast.Call(called)):
                does_work |= _last_name(called) not in _REPORTS
    return {name for name in tested & extended if does_work and name.startswith("_")}


def _filled_by(function: Function) -> Iterator[str]:
    """Yield the globals, attributes and keys that a function assigns without using its arguments."""
    if function.name in ("__init__", "__post_init__"):
        return
    given = _parameters(function.args) - {"self", "cls"}
    nodes = list(ast.walk(function))
    declared = {name for node in nodes if isinstance(node, ast.Global) for name in node.names}
    for node in nodes:
        if isinstance(node, ast.Assign) and given.isdisjoint(name.id for name in name_nodes(node.value)):
            targets = [element for target in node.targets for element in getattr(target, "elts", [target])]
            shared = [element for element in targets if not isinstance(element, ast.Name) or element.id in declared]
            yield from filter(None, map(_last_name, shared))


def _last_name(node: ast.AST) -> str:
    match node:
        case ast.Name(name) | ast.Attribute(attr=name) | ast.Subscript(slice=ast.Constant(str(name))):
            return name
    return ""
