"""Reads the files of modules that a function imports in its body, to find the code that it uses.

The modules are not imported: they may be slow to load, or load only on a worker. A module that is loaded already gives
the same digests, as long as its objects are what its file says. Other objects are hashed in addition.

A "use" of a module is its name with a path: ("a", "b") for `module.a.b`, `WHOLE` if any member may be used, or
`IMPORTED` for the import alone. "Own" modules are the user's, as opposed to installed ones.
The "text" of an own module is its parsed file, a `_Text`. `ImportWalk` keeps a queue of uses: for each it hashes the
statements that the use depends on, and queues the uses that those statements make in turn.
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

from hexdag_lab.core.base.canon import digest
from hexdag_lab.core.dag.code.lookups import (
    IMPORTED,
    WHOLE,
    Import,
    Lookups,
    absolute,
    aliases_in,
    lookups_in,
    modules_imported,
)
from hexdag_lab.core.dag.code.own_code import is_installed, package_of
from hexdag_lab.core.dag.code.packages import file_of, installed_release, place_of, spec_of_module
from hexdag_lab.core.dag.code.references import codes_in
from hexdag_lab.core.dag.code.syntax import Function, ImportStatement, compiled, tree_bytes, tree_or_none

from .class_values import WrittenAttribute, attribute_from, beyond, has_written_value, written_in
from .definition_source import functions_in, shape_of

_HARMLESS = ("cache", "dataclass", "contextmanager", "jit", "node")  #: decorators that affect nothing but their target
_LONGEST_PATH = 20  #: attributes in a row; imports that refer to each other could make it grow without end


class _Statement(NamedTuple):
    """A statement of a module. One without `names` may have any effect, so it counts for every use of the module."""

    names: tuple[str, ...]
    digest: bytes
    lookups: Lookups

    @property
    def may_have_side_effects(self) -> bool:
        """Whether it may do more than define some names."""
        return not self.names


class _Text(NamedTuple):
    """A parsed module. `shapes` are those of its compiled functions, `defaults` their default values by name."""

    statements: tuple[_Statement, ...] = ()
    aliases: tuple[tuple[str, Import], ...] = ()
    imports: tuple[Import, ...] = ()
    written: Mapping[str, WrittenAttribute] = {}
    defaults: Mapping[str, WrittenAttribute] = {}
    shapes: frozenset[str] = frozenset()

    def imported_as(self, name: str) -> list[Import]:
        """Return the imports that bind a name in this module; for "*", those of the form `from … import *`."""
        return [target for alias, target in self.aliases if alias == name]

    def defines(self, fn: FunctionType) -> bool:
        """Return whether some function of this text compiles to the code of a live function."""
        return repr(shape_of(fn.__code__)) in self.shapes


class Module(NamedTuple):
    """A module that an import finds. `text` is None if it is installed."""

    spec: ModuleSpec
    text: _Text | None


class _OwnModule(NamedTuple):
    """An own module with its parsed file. Its relative imports start from `package`."""

    name: str
    package: str
    is_package: bool
    text: _Text


def find_module(name: str, home: str) -> Module | None:
    """Return a module by name; None if it is missing, belongs to Python, or exists only in memory.

    `home` is a package that counts as the user's own even if it is installed."""
    package = package_of(name)
    if package in sys.stdlib_module_names or package == "__main__":
        return None
    spec = spec_of_module(name)  # finds it without importing it
    if spec is None:
        return None
    if package != home and is_installed(place_of(spec)):
        return Module(spec, text=None)  # the file of an installed module is not read
    file_content = file_of(spec)
    if file_content is not None:
        return Module(spec, text=_parsed(file_content))
    is_folder = spec.submodule_search_locations is not None  # a package without `__init__.py`
    return Module(spec, text=_Text()) if is_folder else None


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
        self._queue_imports(imports, package)
        seen = set()
        while self._todo:
            module_name, path = self._todo.pop()
            is_endless = len(path) > _LONGEST_PATH  # modules that import from each other can lengthen it for ever
            if (module_name, path) not in seen and not is_endless:
                seen.add((module_name, path))
                self._follow_use(module_name, path)

    def _queue_imports(self, imports: Iterable[Import], package: str) -> None:
        """Queue the uses that some imports in a package stand for, except relative ones that lead nowhere."""
        self._todo += [(module, target.path) for target in imports if (module := absolute(target, package))]

    def _follow_use(self, module_name: str, path: tuple[str, ...]) -> None:
        """Follow one use of a module. Of an installed package, only the release is stored in `digests`."""
        top_name = package_of(module_name)  # "numpy" for "numpy.linalg"
        top_module = self._find(top_name)
        if top_module is not None and top_module.text is None:  # only an installed module has no text
            self.digests[top_name] = installed_release(top_name).encode()
            return
        module = self._find(module_name)
        if module is None or module.text is None:
            return
        is_package = module.spec.submodule_search_locations is not None
        own_module = _OwnModule(module_name, package=module.spec.parent or "", is_package=is_package, text=module.text)
        self._follow_own_use(own_module, path)

    def _follow_own_use(self, module: _OwnModule, path: tuple[str, ...]) -> None:
        """Hash the statements that one use of an own module depends on, and queue the uses that follow from it."""
        if path == IMPORTED:
            self._follow_import_alone(module)
            return
        self._todo.append((module.name, IMPORTED))  # any other use imports the module too
        if path == WHOLE:
            defined_and_imported = {*module.text.written, *dict(module.text.aliases)}
            self._todo += [(module.name, (name,)) for name in defined_and_imported]
        elif path[0] == "*":  # all that the module itself gets by `from … import *`
            self._queue_imports(module.text.imported_as("*"), module.package)
        else:
            self._follow_member(module, path)

    def _follow_import_alone(self, module: _OwnModule) -> None:
        """Hash the statements of a module that may have side effects, and queue the modules that importing it loads."""
        with_side_effects = [statement for statement in module.text.statements if statement.may_have_side_effects]
        self._hash_statements(module, with_side_effects, key=module.name)
        self._queue_imports(module.text.imports, module.package)
        if parent := module.name.rpartition(".")[0]:  # importing `a.b` imports `a` first
            self._todo.append((parent, IMPORTED))

    def _follow_member(self, module: _OwnModule, path: tuple[str, ...]) -> None:
        """Follow the use `module.name.rest`. The module may define `name`, import it, or have it as a submodule."""
        name, rest = path[0], path[1:]
        dotted_name = f"{module.name}.{name}"
        definitions = [statement for statement in module.text.statements if name in statement.names]
        self._hash_statements(module, definitions, key=dotted_name)

        # If the module imports the name, the use goes on in the module that it comes from.
        imports = [target.then(rest) for target in module.text.imported_as(name)]
        imports += [target.then(path) for target in module.text.imported_as("*")]
        self._queue_imports(imports, module.package)

        if module.is_package and self._find(dotted_name):  # it is a submodule
            self._todo.append((dotted_name, rest))
        else:
            self._note_if_changed(module, name, may_be_imported=bool(imports))

    def _note_if_changed(self, module: _OwnModule, name: str, *, may_be_imported: bool) -> None:
        """Add a global of a loaded module to `objects`, if its value is not what the module's file says."""
        module_globals = getattr(sys.modules.get(module.name), "__dict__", {})  # empty if the module is not loaded
        if name not in module_globals or name.startswith("__"):  # Python sets names such as `__file__`
            return
        if name in module.text.written:  # the file assigns or defines it
            follows_from_file = _is_as_written(name, module_globals, module.text)
        else:  # unless the file imports it, it was set from outside
            follows_from_file = may_be_imported
        if not follows_from_file:
            self.objects[f"{module.name}.{name}"] = module_globals[name]

    def _hash_statements(self, module: _OwnModule, statements: list[_Statement], *, key: str) -> None:
        """Store one digest of some statements as `digests[key]`, and queue the imports and globals that they use."""
        if not statements:
            return
        self.digests[key] = digest(*(statement.digest for statement in statements))
        for statement in statements:
            lookups = statement.lookups
            self._queue_imports(lookups.imports, module.package)
            if lookups.evaluates:  # it runs a computed string, which may name any global
                self._todo.append((module.name, WHOLE))
                continue
            self._todo += [(module.name, chain) for chain in lookups.chains]  # ("a", "b") for `a.b`
            names_in_strings = lookups.names | lookups.guesses
            self._todo += [(module.name, (name,)) for name in names_in_strings]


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
    code_objects = codes_in(module_code) if module_code else ()
    return _Text(
        statements=tuple(map(_summarized, body)),
        aliases=tuple(aliases_in(outside_definitions)),  # the names that its imports bind
        imports=tuple(modules_imported(outside_definitions)),  # the modules that they load
        written=written_in(body),  # how it assigns or defines each global
        defaults={node.name: _defaults(node.args) for node in body if isinstance(node, ast.FunctionDef)},
        shapes=frozenset(repr(shape_of(code)) for code in code_objects),  # to compare live functions with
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
    """Return a statement's digest, the names that it defines, and what it uses (`lookups`).

    One that may have side effects gets no names, which makes it count for every use of its module."""
    as_module = ast.Module([statement], type_ignores=[])  # so that the decorators of a function are not left out
    statement_digest = digest(tree_bytes(as_module))
    if isinstance(statement, ImportStatement):
        names = tuple(name for name, _ in aliases_in([statement]))
        if "*" in names:  # it may define any name
            names = ()
        return _Statement(names=names, digest=statement_digest, lookups=Lookups())
    definitions = written_in([statement])
    names = tuple(definitions) if _only_defines_names(statement, definitions) else ()
    return _Statement(names=names, digest=statement_digest, lookups=lookups_in(as_module))


def _only_defines_names(statement: ast.stmt, definitions: Mapping[str, WrittenAttribute]) -> bool:
    """Return whether a statement has no side effects. `definitions` says how it defines each of its names."""
    if isinstance(statement, Function | ast.ClassDef):  # an unknown decorator may register it somewhere
        decorator_names = (ast.unparse(decorator).partition("(")[0] for decorator in statement.decorator_list)
        return all(name.endswith(_HARMLESS) for name in decorator_names)
    if not isinstance(statement, ast.Assign | ast.AnnAssign):
        return False
    # Each value must be a lambda, or an expression that calls nothing.
    return all(value.is_definition or (value.code is not None and not value.calls) for value in definitions.values())


def _defaults(arguments: ast.arguments) -> WrittenAttribute:
    """Return the defaults of a function as one tuple expression, which can be evaluated again to check them."""
    defaults = [default for default in (*arguments.defaults, *arguments.kw_defaults) if default is not None]
    return attribute_from(ast.fix_missing_locations(ast.Tuple(defaults, ast.Load())))


def _is_as_written(name: str, module_globals: Mapping[str, Any], text: _Text) -> bool:
    """Return whether the global `name` of a loaded module is what the module's file defines now."""
    written, value = text.written[name], module_globals[name]
    namespace = {**vars(builtins), **module_globals}  # in which the file's expressions are evaluated again
    if not written.is_definition:  # an assignment, and no `def` or `class`
        return has_written_value(written, value, namespace)
    if isinstance(value, type):
        return _has_written_attributes(value, written.inner, namespace) and all(map(text.defines, functions_in(value)))
    undecorated = inspect.unwrap(value) if callable(value) else value
    if not isinstance(undecorated, FunctionType) or not text.defines(undecorated):
        return False
    if name not in text.defaults:  # only the defaults of a `def` at the top level are recorded
        return True
    return has_written_value(text.defaults[name], _default_values(undecorated), namespace)


def _has_written_attributes(cls: type, body: Mapping[str, WrittenAttribute], namespace: Mapping[str, Any]) -> bool:
    """Return whether all attributes that the body of a class defines still have the values that it gives them."""
    changed = {dotted.partition(".")[0] for dotted, _ in beyond(cls, body, namespace)}  # "Inner" for "Inner.x"
    return changed.isdisjoint(body)


def _default_values(fn: FunctionType) -> tuple[Any, ...]:
    """Return the defaults of a live function: of its positional parameters, then of its keyword-only ones."""
    return (*(fn.__defaults__ or ()), *(fn.__kwdefaults__ or {}).values())
