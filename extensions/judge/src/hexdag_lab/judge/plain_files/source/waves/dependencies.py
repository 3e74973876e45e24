"""From which earlier statements each statement has its variables.

A slice may keep too much, since it has to run. These links are drawn, so they follow what notebooks usually do: a loop
runs at least once, and `np.append(…)` does not change `np`.
"""

from __future__ import annotations

import ast
import re
from collections.abc import Iterable, Iterator, Sequence
from typing import NamedTuple

from hexdag_lab.core.dag.code.slicing import bound_by, changed_by, read_by
from hexdag_lab.core.dag.code.syntax import (
    Function,
    ImportStatement,
    attribute_chain,
    global_statements,
    root_of,
    run_at_once,
    string_of,
)

_FILE_NAME = re.compile(r"[\w./\\ -]{1,200}\.[A-Za-z]\w{0,7}")
_WRITES_FILE = re.compile(r"to_\w+|dump|save(?!fig)\w*")


class NameSource(NamedTuple):
    """The statement that has last set or changed a name. A file that the code writes counts as a name, in quotes."""

    name: str
    statement: int
    is_import: bool = False


def sources_of(statements: Sequence[ast.stmt]) -> list[list[NameSource]]:
    """Return, for each statement, where the names that it reads come from."""
    scope = _GlobalScope()
    return [scope.run(index, node) for index, node in enumerate(statements)]


def depended_on(sources: Sequence[Sequence[NameSource]], targets: Iterable[int]) -> set[int]:
    """Return the `targets`, and the statements on which they depend."""
    kept = set(targets)
    for index in reversed(range(len(sources))):
        if index in kept:
            kept.update(source.statement for source in sources[index])
    return kept


class _GlobalScope:
    """What is known of the global names after some statements."""

    def __init__(self) -> None:
        self._sources: dict[str, list[NameSource]] = {}
        self._definitions: dict[str, ast.stmt] = {}
        self._holds: dict[str, set[str]] = {}  # `models = [tree, forest]` holds these two

    def run(self, index: int, node: ast.stmt) -> list[NameSource]:
        """Note what a statement does, and return the sources of what it reads."""
        reads = _read_at_once(node)
        changes = changed_by(node)
        if not _is_definition(node):
            used = self._definitions_behind(reads)
            reads |= read_by(used)
            changes |= {name for definition in used for name in _globals_changed_by(definition)}
            changes |= set(self._changed_arguments(node))
        changes = {name for name in self._with_held(changes) if not self._is_imported(name)}
        written = set(_files_written_by(node))
        reads |= _files_named_in(node) - written
        sources = [source for name in sorted(reads) for source in self._sources.get(name, ())]

        replaced = _surely_bound_by(node) | written
        imported = {name for part in _imports_in(node) for name in bound_by(part)}
        for name in replaced | changes | bound_by(node):
            # What has read the old value stands for it from now on.
            earlier = [] if name in replaced or name in reads else self._sources.get(name, [])
            self._sources[name] = [*earlier, NameSource(name, index, name in imported)]
        self._remember(node, replaced)
        return sources

    def _remember(self, node: ast.stmt, replaced: set[str]) -> None:
        """Updates what each global is known to define or contain, after the statement `node` has bound `replaced`."""
        for name in replaced:
            self._definitions.pop(name, None)
            self._holds.pop(name, None)
        if _is_definition(node):
            self._definitions |= dict.fromkeys(replaced, node)
            return
        match node:
            case ast.Assign(targets=[ast.Name(id=name)], value=ast.Call(func=ast.Name(id=maker))):
                if isinstance(self._definitions.get(maker), ast.ClassDef):  # its methods may read globals
                    self._definitions[name] = self._definitions[maker]
            case ast.Assign(targets=[ast.Name(id=name)], value=value):
                self._holds[name] = set(_names_held_by(value))

    def _is_imported(self, name: str) -> bool:
        return any(source.is_import for source in self._sources.get(name, ()))

    def _definitions_behind(self, names: set[str]) -> list[ast.stmt]:
        """The user's functions and classes that some names stand for, and those that these use."""
        definitions: list[ast.stmt] = []
        waiting = sorted(names)
        while waiting:
            definition = self._definitions.get(waiting.pop())
            if definition is not None and definition not in definitions:
                definitions.append(definition)
                waiting += sorted(read_by([definition]))
        return definitions

    def _changed_arguments(self, node: ast.stmt) -> Iterator[str]:
        """Yield `forest` for `train(forest)`, if that function fits its parameter."""
        for call in run_at_once(node):
            if not (isinstance(call, ast.Call) and isinstance(call.func, ast.Name)):
                continue
            function = self._definitions.get(call.func.id)
            if not isinstance(function, Function):
                continue
            parameters = [parameter.arg for parameter in (*function.args.posonlyargs, *function.args.args)]
            given = dict(zip(parameters, call.args, strict=False))
            given |= {keyword.arg: keyword.value for keyword in call.keywords if keyword.arg}
            changed = _changed_before_bound(function.body)
            yield from filter(None, (root_of(value) for name, value in given.items() if name in changed))

    def _with_held(self, names: set[str]) -> set[str]:
        return names.union(*(self._holds.get(name, ()) for name in names))


def _is_definition(node: ast.stmt) -> bool:
    is_lambda = isinstance(node, ast.Assign) and isinstance(node.value, ast.Lambda)
    return is_lambda or isinstance(node, Function | ast.ClassDef)


def _read_at_once(node: ast.stmt) -> set[str]:
    """A function reads its globals where it is used, but its defaults and decorators where it is defined."""
    if _is_definition(node):
        return read_by([node]) & {part.id for part in run_at_once(node) if isinstance(part, ast.Name)}
    return read_by([node])


def _globals_changed_by(definition: ast.stmt) -> Iterator[str]:
    outer = read_by([definition])
    for function in ast.walk(definition):
        if isinstance(function, ast.Global):
            yield from function.names
        elif isinstance(function, Function):
            yield from _changed_before_bound(function.body) & outer


def _changed_before_bound(body: Sequence[ast.stmt]) -> set[str]:
    """The variables that `body` mutates before it rebinds them. After `df = df.copy()`, a change stays local."""
    changed = set[str]()
    bound = set[str]()
    for node in body:
        changed |= changed_by(node) - bound
        bound |= _surely_bound_by(node)
    return changed


def _surely_bound_by(node: ast.stmt) -> set[str]:
    """The names that a statement is taken to bind: an `if` must bind them in both branches, a loop in its body."""
    match node:
        case ast.If(body=body, orelse=orelse):
            return _surely_bound_in(body) & _surely_bound_in(orelse)
        case ast.For(target=target, body=body):
            return _surely_bound_in(body) | bound_by(target)
        case ast.With(items=items, body=body):
            return _surely_bound_in(body).union(*(bound_by(item.optional_vars) for item in items if item.optional_vars))
        case ast.While(body=body) | ast.Try(body=body):
            return _surely_bound_in(body)
        case ast.Match():
            return set()
    return set(bound_by(node))


def _surely_bound_in(body: Iterable[ast.stmt]) -> set[str]:
    return {name for node in body for name in _surely_bound_by(node)}


def _imports_in(node: ast.stmt) -> Iterator[ast.stmt]:
    return (part for part in global_statements([node], in_loops=True) if isinstance(part, ImportStatement))


def _names_held_by(value: ast.expr) -> Iterator[str]:
    match value:
        case ast.Name(id=name):
            yield name
        case ast.List(elts=items) | ast.Tuple(elts=items) | ast.Dict(values=items):
            for item in items:
                yield from _names_held_by(item)


def _files_named_in(node: ast.AST) -> set[str]:
    texts = filter(None, map(string_of, run_at_once(node)))
    return {f'"{text}"' for text in texts if _FILE_NAME.fullmatch(text)}


def _files_written_by(node: ast.stmt) -> Iterator[str]:
    for call in run_at_once(node):
        if not isinstance(call, ast.Call):
            continue
        function = call.func.attr if isinstance(call.func, ast.Attribute) else "".join(attribute_chain(call.func))
        is_opened_to_write = function == "open" and any(string_of(mode) in ("w", "wb") for mode in call.args[1:2])
        if is_opened_to_write or _WRITES_FILE.fullmatch(function):
            yield from (name for value in call.args if string_of(value) for name in _files_named_in(value))
