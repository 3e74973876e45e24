"""Reads the files of modules that a function imports in its body, to find the code that it uses.

The modules are not imported: they may be slow to load, or load only on a worker. A module that is loaded already gives
the same digests, as long as its objects are what its file says. Other objects are hashed in addition.
"""

from __future__ import annotations

import ast
import builtins
import inspect
import sys
from collections.abc import Callable, Iterable, Mapping
from functools import lru_cache
from importlib.machinery import ModuleSpec
from types import FunctionType
from typing import Any, NamedTuple

from ....base.canon import digest
from ..lookups import IMPORTED, Import, Lookups, absolute, aliases_in, lookups_in, modules_imported
from ..own_code import is_installed
from ..packages import file_of, installed_release, place_of, spec_of_module
from ..references import codes_in
from ..syntax import Function, ImportStatement, compiled, tree_bytes, tree_or_none
from .class_values import WrittenAttribute, beyond, expression, follows, written_in
from .definition_source import functions_in, shape_of

_HARMLESS = ("cache", "dataclass", "contextmanager", "jit", "node")  #: decorators that affect nothing but their target
_LONGEST_PATH = 20  #: attributes in a row; imports that refer to each other could make it grow without end


class _Statement(NamedTuple):
    """A statement of a module. One without `names` may have any effect, so it counts for every use of the module."""

    names: tuple[str, ...]
    digest: bytes
    lookups: Lookups


class _Text(NamedTuple):
    """A parsed module. `shapes` are those of its compiled functions, `defaults` their default values by name."""

    statements: tuple[_Statement, ...] = ()
    aliases: tuple[tuple[str, Import], ...] = ()
    imports: tuple[Import, ...] = ()
    written: Mapping[str, WrittenAttribute] = {}
    defaults: Mapping[str, WrittenAttribute] = {}
    shapes: frozenset[str] = frozenset()


class Module(NamedTuple):
    """A module that an import finds. `text` is None if it is installed."""

    spec: ModuleSpec
    text: _Text | None


def find_module(name: str, home: str) -> Module | None:
    """Return a module by name; None if it is missing, belongs to Python, or exists only in memory.

    `home` is a package that counts as the user's own even if it is installed."""
    package = name.partition(".")[0]
    spec = None if package in sys.stdlib_module_names or package == "__main__" else spec_of_module(name)
    if spec is None:
        return None
    if package != home and is_installed(place_of(spec)):
        return Module(spec, None)
    data = file_of(spec)
    if data is None:
        return None if spec.submodule_search_locations is None else Module(spec, _Text())
    return Module(spec, _parsed(data))


class ImportWalk:
    """Follows imports through the user's own modules.

    Attributes:
        digests: The digests of the statements that are reached, and the releases of packages, by dotted name.
        objects: The objects of loaded modules that are not what their files say, by dotted name.
    """

    def __init__(self, find: Callable[[str], Module | None]) -> None:
        self.digests: dict[str, bytes] = {}
        self.objects: dict[str, Any] = {}
        self._find = find
        self._todo: list[tuple[str, tuple[str, ...]]] = []

    def follow(self, imports: Iterable[Import], package: str) -> None:
        self._add(imports, package)
        seen = set()
        while self._todo:
            use = name, path = self._todo.pop()
            if use in seen or len(path) > _LONGEST_PATH:
                continue
            seen.add(use)
            top = name.partition(".")[0]
            if (package_module := self._find(top)) and package_module.text is None:
                self.digests[top] = installed_release(top).encode()
            elif (module := self._find(name)) and module.text is not None:
                self._use(name, module.spec, module.text, path)

    def _add(self, imports: Iterable[Import], package: str) -> None:
        self._todo += [(name, target.path) for target in imports if (name := absolute(target, package))]

    def _use(self, module: str, spec: ModuleSpec, text: _Text, path: tuple[str, ...]) -> None:
        """Follow one use of an own module: its import alone, all of it, or the attributes in `path`."""
        package = spec.parent or ""
        if path == IMPORTED:  # runs the statements that may have any effect, and imports the packages above it
            self._take(module, module, package, [part for part in text.statements if not part.names])
            self._add(text.imports, package)
            self._todo += [(module.rpartition(".")[0], IMPORTED)] if "." in module else []
            return
        self._todo.append((module, IMPORTED))
        if not path:
            self._todo += [(module, (name,)) for name in {*text.written, *dict(text.aliases)}]
        elif path[0] == "*":
            self._add([target for alias, target in text.aliases if alias == "*"], package)
        else:
            self._use_member(module, spec, text, path)

    def _use_member(self, module: str, spec: ModuleSpec, text: _Text, path: tuple[str, ...]) -> None:
        """Follow the first name of a path: the module may define it, import it, or have it as a submodule."""
        package, name, rest = spec.parent or "", path[0], path[1:]
        dotted = f"{module}.{name}"
        self._take(dotted, module, package, [part for part in text.statements if name in part.names])
        imports = [target.then(rest) for alias, target in text.aliases if alias == name]
        imports += [target.then(path) for alias, target in text.aliases if alias == "*"]
        self._add(imports, package)
        loaded = getattr(sys.modules.get(module), "__dict__", {})
        if spec.submodule_search_locations is not None and self._find(dotted):
            self._todo.append((dotted, rest))
        elif name in loaded and not name.startswith("__"):
            follows_from_file = _is_as_written(name, loaded, text) if name in text.written else bool(imports)
            if not follows_from_file:
                self.objects[dotted] = loaded[name]

    def _take(self, label: str, module: str, package: str, statements: list[_Statement]) -> None:
        """Hash some statements of a module under a label, and follow what they use."""
        if statements:
            self.digests[label] = digest(*(part.digest for part in statements))
        for _, _, lookups in statements:
            self._add(lookups.imports, package)
            paths = [*lookups.chains, *((name,) for name in lookups.names | lookups.guesses)]
            self._todo += [(module, path) for path in ([()] if lookups.evaluates else paths)]


@lru_cache(maxsize=100)
def _parsed(data: bytes) -> _Text:
    if (tree := tree_or_none(data)) is None:  # also a compiled extension
        return _Text((_Statement((), digest(data), Lookups()),))
    body = [statement for statement in tree.body if not _is_idle(statement)]
    outer = [
        part for statement in body if not isinstance(statement, Function | ast.ClassDef) for part in ast.walk(statement)
    ]
    code = compiled(tree)
    return _Text(
        statements=tuple(map(_statement, body)),
        aliases=tuple(aliases_in(outer)),
        imports=tuple(modules_imported(outer)),
        written=written_in(body),
        defaults={part.name: _defaults(part.args) for part in body if isinstance(part, ast.FunctionDef)},
        shapes=frozenset(repr(shape_of(inner)) for inner in (codes_in(code) if code else ())),
    )


def _is_idle(statement: ast.stmt) -> bool:
    """Return whether a statement does nothing in an import: a docstring, or `if __name__ == "__main__":`."""
    match statement:
        case ast.Expr(value=ast.Constant()):
            return True
        case ast.If(test=ast.Compare(left=ast.Name(id="__name__"), ops=[ast.Eq()]), orelse=[]):
            return True
    return False


def _statement(statement: ast.stmt) -> _Statement:
    whole = ast.Module([statement], [])  # with the decorators
    if isinstance(statement, ImportStatement):
        names = tuple(name for name, _ in aliases_in([statement]))
        return _Statement(() if "*" in names else names, digest(tree_bytes(whole)), Lookups())
    written = written_in([statement])
    if isinstance(statement, Function | ast.ClassDef):  # a decorator may register it somewhere
        harmless = all(ast.unparse(part).partition("(")[0].endswith(_HARMLESS) for part in statement.decorator_list)
    else:
        assigns = isinstance(statement, ast.Assign | ast.AnnAssign)
        harmless = assigns and all(
            attribute.bound or (attribute.code and not attribute.calls) for attribute in written.values()
        )
    return _Statement(tuple(written) if harmless else (), digest(tree_bytes(whole)), lookups_in(whole))


def _defaults(arguments: ast.arguments) -> WrittenAttribute:
    given = [*arguments.defaults, *filter(None, arguments.kw_defaults)]
    return expression(ast.fix_missing_locations(ast.Tuple(given, ast.Load())))


def _is_as_written(name: str, loaded: Mapping[str, Any], text: _Text) -> bool:
    """Return whether an object of a loaded module is what the module's file defines now."""
    attribute, value, loaded = text.written[name], loaded[name], {**vars(builtins), **loaded}
    if not attribute.bound:
        return follows(attribute, value, loaded)
    if isinstance(value, type):
        changed = [key for key, _ in beyond(value, attribute.inner, loaded) if key.partition(".")[0] in attribute.inner]
        return not changed and all(repr(shape_of(fn.__code__)) in text.shapes for fn in functions_in(value))
    fn = inspect.unwrap(value) if callable(value) else value
    if not isinstance(fn, FunctionType) or repr(shape_of(fn.__code__)) not in text.shapes:
        return False
    defaults = (*(fn.__defaults__ or ()), *(fn.__kwdefaults__ or {}).values())
    return name not in text.defaults or follows(text.defaults[name], defaults, loaded)
