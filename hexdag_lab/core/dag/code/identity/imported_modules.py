"""Reads the files of modules that a function imports in its body, to find the code that it uses.

The modules are not imported: they may be slow to load, or load only on a worker. A module that is loaded already gives
the same digests, as long as its objects are what its file says. Other objects are hashed in addition.

A "use" of a module is its name with a path: ("a", "b") for `module.a.b`, `WHOLE` if any member may be used, or
`IMPORTED` for the import alone. "Own" modules are the user's, as opposed to installed ones.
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
from ..lookups import IMPORTED, WHOLE, Import, Lookups, absolute, aliases_in, lookups_in, modules_imported
from ..own_code import is_installed, package_of
from ..packages import file_of, installed_release, place_of, spec_of_module
from ..references import codes_in
from ..syntax import Function, ImportStatement, compiled, tree_bytes, tree_or_none
from .class_values import WrittenAttribute, attribute_from, beyond, has_written_value, written_in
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

    def defines(self, fn: FunctionType) -> bool:
        """Return whether some function of this text compiles to the code of a live function."""
        return repr(shape_of(fn.__code__)) in self.shapes


class Module(NamedTuple):
    """A module that an import finds. `text` is None if it is installed."""

    spec: ModuleSpec
    text: _Text | None


def find_module(name: str, home: str) -> Module | None:
    """Return a module by name; None if it is missing, belongs to Python, or exists only in memory.

    `home` is a package that counts as the user's own even if it is installed."""
    package = package_of(name)
    if package in sys.stdlib_module_names or package == "__main__" or (spec := spec_of_module(name)) is None:
        return None
    if package != home and is_installed(place_of(spec)):
        return Module(spec, text=None)
    if (content := file_of(spec)) is not None:
        return Module(spec, _parsed(content))
    is_folder = spec.submodule_search_locations is not None  # a package without `__init__.py`
    return Module(spec, _Text()) if is_folder else None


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
        """Fill `digests` and `objects` with all that some imports lead to. Relative ones start from `package`."""
        self._queue(imports, package)
        seen = set()
        while self._todo:
            name, path = self._todo.pop()
            if (name, path) in seen or len(path) > _LONGEST_PATH:
                continue
            seen.add((name, path))
            top_name = package_of(name)
            if (top_module := self._find(top_name)) and top_module.text is None:  # installed: only its release counts
                self.digests[top_name] = installed_release(top_name).encode()
            elif (module := self._find(name)) and module.text is not None:
                self._follow_use(name, module.spec, module.text, path)

    def _queue(self, imports: Iterable[Import], package: str) -> None:
        """Queue the uses that some imports in a package stand for, except relative ones that lead nowhere."""
        self._todo += [(module, target.path) for target in imports if (module := absolute(target, package))]

    def _follow_use(self, module: str, spec: ModuleSpec, text: _Text, path: tuple[str, ...]) -> None:
        """Hash what one use of an own module needs of its text, and queue the uses that follow from it."""
        package = spec.parent or ""
        if path == IMPORTED:
            with_side_effects = [statement for statement in text.statements if not statement.names]
            self._hash_statements(module, with_side_effects, module, package)
            self._queue(text.imports, package)
            if parent := module.rpartition(".")[0]:  # importing `a.b` imports `a` first
                self._todo.append((parent, IMPORTED))
            return
        self._todo.append((module, IMPORTED))
        if path == WHOLE:
            self._todo += [(module, (name,)) for name in {*text.written, *dict(text.aliases)}]
        elif path[0] == "*":  # all that the module itself gets by `from … import *`
            self._queue([target for alias, target in text.aliases if alias == "*"], package)
        else:
            self._follow_member(module, spec, text, path)

    def _follow_member(self, module: str, spec: ModuleSpec, text: _Text, path: tuple[str, ...]) -> None:
        """Follow the first name of a path: the module may define it, import it, or have it as a submodule."""
        package, name, rest = spec.parent or "", path[0], path[1:]
        dotted = f"{module}.{name}"
        definitions = [statement for statement in text.statements if name in statement.names]
        self._hash_statements(dotted, definitions, module, package)
        imports = [target.then(rest) for alias, target in text.aliases if alias == name]
        imports += [target.then(path) for alias, target in text.aliases if alias == "*"]
        self._queue(imports, package)
        loaded = getattr(sys.modules.get(module), "__dict__", {})  # empty if the module is not loaded
        if spec.submodule_search_locations is not None and self._find(dotted):  # a submodule
            self._todo.append((dotted, rest))
        elif name in loaded and not name.startswith("__"):
            follows_from_file = _is_as_written(name, loaded, text) if name in text.written else bool(imports)
            if not follows_from_file:  # it was set or changed after the import
                self.objects[dotted] = loaded[name]

    def _hash_statements(self, label: str, statements: list[_Statement], module: str, package: str) -> None:
        """Store the digest of some statements of a module under a label, and queue the imports and globals they use."""
        if statements:
            self.digests[label] = digest(*(statement.digest for statement in statements))
        for lookups in (statement.lookups for statement in statements):
            self._queue(lookups.imports, package)
            if lookups.evaluates:  # a computed string may name any global
                self._todo.append((module, WHOLE))
            else:
                self._todo += [(module, chain) for chain in lookups.chains]
                self._todo += [(module, (name,)) for name in lookups.names | lookups.guesses]


@lru_cache(maxsize=100)
def _parsed(content: bytes) -> _Text:
    """Return what a module's file defines and imports. A file that is not Python counts as one opaque statement."""
    if (tree := tree_or_none(content)) is None:  # a compiled extension, or a syntax error
        return _Text(statements=(_Statement(names=(), digest=digest(content), lookups=Lookups()),))
    body = [statement for statement in tree.body if not _is_idle(statement)]
    outside_definitions = [
        node for statement in body if not isinstance(statement, Function | ast.ClassDef) for node in ast.walk(statement)
    ]
    module_code = compiled(tree)
    return _Text(
        statements=tuple(map(_summarized, body)),
        aliases=tuple(aliases_in(outside_definitions)),
        imports=tuple(modules_imported(outside_definitions)),
        written=written_in(body),
        defaults={node.name: _defaults(node.args) for node in body if isinstance(node, ast.FunctionDef)},
        shapes=frozenset(repr(shape_of(code)) for code in codes_in(module_code)) if module_code else frozenset(),
    )


def _is_idle(statement: ast.stmt) -> bool:
    """Return whether a statement does nothing in an import: a docstring, or `if __name__ == "__main__":`."""
    match statement:
        case (
            ast.Expr(value=ast.Constant())
            | ast.If(test=ast.Compare(left=ast.Name(id="__name__"), ops=[ast.Eq()]), orelse=[])
        ):
            return True
    return False


def _summarized(statement: ast.stmt) -> _Statement:
    """Return the digest and the lookups of a statement, with the names it defines unless it may have side effects."""
    as_module = ast.Module([statement], [])  # so that the decorators of a function are not left out
    statement_digest = digest(tree_bytes(as_module))
    if isinstance(statement, ImportStatement):
        names = tuple(name for name, _ in aliases_in([statement]))
        return _Statement(() if "*" in names else names, statement_digest, Lookups())
    written = written_in([statement])
    if isinstance(statement, Function | ast.ClassDef):  # a decorator may register it somewhere
        decorator_names = (ast.unparse(decorator).partition("(")[0] for decorator in statement.decorator_list)
        only_defines = all(name.endswith(_HARMLESS) for name in decorator_names)
    else:  # an assignment has no side effects if its value is a lambda, or calls nothing
        only_defines = isinstance(statement, ast.Assign | ast.AnnAssign) and all(
            value.is_definition or (value.code and not value.calls) for value in written.values()
        )
    return _Statement(tuple(written) if only_defines else (), statement_digest, lookups_in(as_module))


def _defaults(arguments: ast.arguments) -> WrittenAttribute:
    """Return the defaults of a function as one tuple expression, which can be evaluated again to check them."""
    defaults = [default for default in (*arguments.defaults, *arguments.kw_defaults) if default is not None]
    return attribute_from(ast.fix_missing_locations(ast.Tuple(defaults, ast.Load())))


def _is_as_written(name: str, module_globals: Mapping[str, Any], text: _Text) -> bool:
    """Return whether the global `name` of a loaded module is what the module's file defines now."""
    written, value = text.written[name], module_globals[name]
    namespace = {**vars(builtins), **module_globals}
    if not written.is_definition:
        return has_written_value(written, value, namespace)
    if isinstance(value, type):  # a class must have the attributes and the methods of its body
        differing = {dotted.partition(".")[0] for dotted, _ in beyond(value, written.inner, namespace)}
        return differing.isdisjoint(written.inner) and all(map(text.defines, functions_in(value)))
    fn = inspect.unwrap(value) if callable(value) else value
    if not isinstance(fn, FunctionType) or not text.defines(fn):
        return False
    defaults = (*(fn.__defaults__ or ()), *(fn.__kwdefaults__ or {}).values())
    return name not in text.defaults or has_written_value(text.defaults[name], defaults, namespace)
