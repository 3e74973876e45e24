"""Hashes the content of a function: the same digest on every Python and in every process.

This is the first scheme. Stored results are compared under it, so it must not change; `full_digest` extends it.

The digest covers the function with everything it refers to: its syntax tree (see `definition_source`), its defaults,
its closure values and globals, and in turn the functions, classes and instances among those. Python's own modules and
installed packages count by name and release, except for the package of the function itself. Bytecode and pickles would
not do as an identity, because they change between releases of Python.

To "describe" an object is to list its content as bytes, beginning with a tag such as b"class". To "refer" to one of its
parts is to write plain data out, and to queue anything else and write its index in the queue. Each object is described
once, in the order of discovery, so recursion needs no special case. "Own" code is the user's, and not a library's.
A "definition" is a function or class. Its "source" is its parsed text, with the outer names and the imports it uses.
"""

from __future__ import annotations

import sys
from annotationlib import Format, ForwardRef
from collections import ChainMap
from collections.abc import Iterable, Iterator, Mapping
from enum import Enum
from functools import lru_cache
from pickle import PickleBuffer
from types import CodeType, FunctionType, MethodType, ModuleType
from typing import Any, TypeAliasType

from hexdag_lab.core.base.canon import canonical, digest
from hexdag_lab.core.base.stored_names import name_in_digests
from hexdag_lab.core.dag.code.lookups import absolute
from hexdag_lab.core.dag.code.own_code import FILE_NODES, THIS, is_own, package_of
from hexdag_lab.core.dag.code.references import (
    annotations_of,
    cells_of,
    complete_model,
    globals_of,
    module_of,
    plain_function,
    resolved,
    value_of_alias,
)

from .class_values import beyond, is_inside
from .clients.finding import Unbuildable, recipe_of
from .clients.recipe import ClientRecipe, summary_of
from .definition_source import DefinitionSource, functions_in, parts_of, source_of
from .reading import Plain, Reading, is_plain

SCHEME = b"hexdag/code/1"  #: part of every code hash; a new scheme only costs re-runs
LIMIT = 20_000  #: objects that one digest describes; beyond that `known` is False
OWN_RELEASE = "0.1.0"  #: stands for every release of hexdag_lab, so that an upgrade repeats no work
#: Stored digests have the `__version__` of these standard modules. Python has deprecated that attribute.
_STANDARD_RELEASES = {
    "_csv": "1.0", "_ctypes": "1.1.0", "_decimal": "1.70", "argparse": "1.1", "csv": "1.0", "ctypes": "1.1.0",
    "decimal": "1.70", "imaplib": "2.58", "ipaddress": "1.0", "json": "2.0.9", "logging": "0.5.1.2",
    "optparse": "1.5.3", "platform": "1.0.8", "re": "2.2.1", "socketserver": "0.4", "zlib": "1.0",
}  # fmt: skip
_DEMO_NODES = f"{THIS}.demo."
_NONE = b"=" + canonical(None)


class ContentDigest:
    """Walks over everything that a function refers to. `known` turns False if some content cannot be seen."""

    def __init__(self, root: Any, reading: Reading) -> None:
        self.root, self.reading = root, reading
        self.home = _home(root)
        self.known = True
        self.index_by_id: dict[int, int] = {}  # where each object is in `queue`
        self.clients: list[Any] = []  # the model clients that were met
        self.queue: list[Any] = []  # the objects to describe; keeps them alive, so that no id is used twice

    def digest(self) -> bytes:
        """Return the digest of the root and of everything that it refers to."""
        self.refer(self.root)
        return digest(SCHEME, *self.described())

    def described(self) -> Iterator[bytes]:
        """Yield the digests of the objects that were referred to, and of those that these refer to."""
        for index, value in enumerate(self.queue):  # grows during the loop
            if index >= LIMIT:
                self.known = False
                break
            if isinstance(value, PickleBuffer):
                yield self.reading.digest_of_buffer(value)
            else:
                yield self.reading.digest(self.describe(value))

    def refer(self, value: Any) -> bytes:
        """Return the bytes of plain data. Queue any other object to be described, and return its index, as b"#3"."""
        if value is None:  # a shortcut for the defaults of most functions
            return _NONE
        value = plain_function(value)  # a `@node` counts as the function under it
        if plain := self.reading.plain(value):  # numbers, strings, and builtin containers of these
            return self.by_value(plain)
        index = self.index_by_id.setdefault(id(value), len(self.queue))
        if index == len(self.queue):  # met for the first time
            self.queue.append(value)
        return b"#%d" % index

    def by_value(self, plain: Plain) -> bytes:
        """Return the bytes that stand for plain data. In this scheme the order of dicts does not count."""
        return plain.unordered

    def refer_all(self, values: Mapping[str, Any]) -> list[bytes]:
        """Return each name, followed by the reference to its value, sorted by name."""
        return [part for name in sorted(values) for part in (name.encode(), self.refer(values[name]))]

    def refer_reached(self, reached: Mapping[str, Any], module: str) -> Iterable[bytes]:
        """Return references to what a definition in a module uses by name."""
        return self.refer_all(reached)

    def release(self, module: str) -> bytes:
        """Return the name of a module with the release of its package."""
        return _release(module)

    def name_with_release(self, name: str, module: str) -> bytes:
        """Return how a library's object counts in a digest, as in b"DataFrame@pandas==2.2.0"."""
        return name.encode() + b"@" + self.release(name_in_digests(module))

    def describe(self, value: Any) -> list[bytes]:
        """Return the content of an object: a tag for its kind, followed by references to its parts."""
        match value:
            case FunctionType():
                return self.describe_function(value)
            case type():
                return self.describe_class(value)
            case ModuleType():
                return [b"module", self.release(value.__name__)]
            case MethodType():
                return [b"method", self.refer(value.__func__), self.refer(value.__self__)]
            case Enum():
                return [b"member", self.refer(type(value)), self.refer(value.value)]
            case property() | staticmethod() | classmethod():
                return [type(value).__name__.encode(), *map(self.refer, parts_of(value))]
            case CodeType():
                return self.describe_bytecode(value)
            case TypeAliasType() if self.is_own(value):
                return [b"alias", value.__name__.encode(), self.refer(value_of_alias(value))]
            case ForwardRef():  # it also holds all globals of its module
                return [b"forward", value.evaluate(format=Format.STRING).encode()]
            case ClientRecipe():
                return self.describe_recipe(value)
        if _is_shared_generator(value):  # behind an imported `choice`. It is not copied, and any draw changes it
            return [b"shared generator"]
        if type(value) in (list, tuple):
            return [type(value).__name__.encode(), *map(self.refer, value)]
        if type(value) is dict:
            return self.describe_dict(value)
        if type(value) in (set, frozenset):
            return [b"set", *map(self.refer, sorted(value, key=_sort_key))]
        return self.describe_instance(value)

    def describe_dict(self, value: dict[Any, Any]) -> list[bytes]:
        """Describe a dict by its keys and values, sorted if all keys are strings."""
        items = list(value.items())  # at once, because other threads may change it
        if all(type(key) is str for key, _ in items):  # other keys may not be comparable
            items.sort()
        return [b"dict", *(self.refer(part) for pair in items for part in pair)]

    def describe_function(self, fn: FunctionType) -> list[bytes]:
        """Describe an own function by its syntax tree, its defaults and the outer values that it uses.

        A library's function is described by its name, its release and its closure variables."""
        name, closure = fn.__code__.co_qualname, cells_of(fn)
        has_unique_name = "<" not in name  # unlike "<lambda>" and "f.<locals>.g"
        if not self.is_own(fn) and has_unique_name:
            return [b"named", self.name_with_release(name, module_of(fn)), *self.refer_all(closure)]
        keyword_defaults = dict(sorted(fn.__kwdefaults__.items())) if fn.__kwdefaults__ else fn.__kwdefaults__
        defaults = (fn.__defaults__, keyword_defaults)
        default_references = list(map(self.refer, defaults))
        source = source_of(fn)
        if source is None:
            self.known = False  # only the bytecode is left to hash, which may miss a change
            used = globals_of(fn) | closure
            return [b"bytecode", self.refer(fn.__code__), *default_references, *self.refer_reached(used, module_of(fn))]
        scope = ChainMap(closure, fn.__globals__) if closure else fn.__globals__
        used = self.reached(source, scope, defaults)
        return [b"function", source.tree, *default_references, *self.refer_reached(used, module_of(fn))]

    def describe_class(self, cls: type) -> list[bytes]:
        """Describe an own class by its syntax tree, the outer values that it uses, and attributes that were set later.

        A library's class is described by its name and release."""
        if not self.is_own(cls):
            return [b"named", self.name_with_release(cls.__qualname__, module_of(cls))]
        complete_model(cls)
        source = source_of(cls)
        if source is None:
            return self.describe_class_without_source(cls)
        set_later = dict(self.attributes_set_later(cls, source))
        used = self.reached(source, scope_of_class(cls))
        parts = [b"class", source.tree, *self.refer_reached(used, cls.__module__)]
        if set_later:
            parts += [b"beyond", *self.refer_all(set_later)]
        return parts

    def attributes_set_later(self, cls: type, source: DefinitionSource) -> Iterator[tuple[str, Any]]:
        """Yield (name, value) of the attributes of a class that do not follow from its source, and can be hashed.

        Those are own code, plain data, and objects that can be pickled if the class's body has their name."""
        for name, member in beyond(cls, source.written, scope_of_class(cls)):
            is_own_code = isinstance(member, FunctionType | type) and self.is_own(member)
            is_in_body = name.partition(".")[0] in source.written  # the name is "Inner.x" in a nested class
            if is_own_code or is_plain(member) or (is_in_body and self.reading.reduced(member) is not None):
                yield name, member

    def describe_class_without_source(self, cls: type) -> list[bytes]:
        """Describe a class without source, such as one in a notebook without methods, by bases and attributes."""
        types = {f"type of {name}": kind for name, kind in annotations_of(cls).items()}
        bases = [self.refer(base) for base in (type(cls), *cls.__bases__)]
        return [b"members", cls.__qualname__.encode(), *bases, *self.refer_all(types | self.class_attributes(cls))]

    def class_attributes(self, cls: type) -> dict[str, Any]:
        """Return the attributes of a class by name, without what Python and libraries add.

        The default of a dataclass field `x` is included under the key "field x"."""
        attributes = {name: member for name, member in vars(cls).items() if not _is_bookkeeping(cls, name, member)}
        for field in vars(cls).get("__dataclass_fields__", {}).values():
            attributes[f"field {field.name}"] = (field.default, field.default_factory)
        return attributes

    def describe_instance(self, value: Any) -> list[bytes]:
        """Describe any other object by its `__reduce_ex__`, or by its name if it pickles as a global."""
        recipe = recipe_of(value, self.reading)
        if recipe is not None:
            self.clients.append(value)
        if isinstance(recipe, ClientRecipe):
            return [b"client", self.refer(recipe)]
        kind = type(value)
        reduced = None if isinstance(recipe, Unbuildable) else self.reading.reduced(value)
        if reduced is None:  # it cannot be pickled, so its content is not visible
            self.known = False
            return [b"opaque", self.name_with_release(kind.__qualname__, module_of(kind))]
        if isinstance(reduced, str):  # a name, as for a function under `lru_cache`
            return [
                b"global",
                self.name_with_release(reduced, module_of(value)),
                self.refer(getattr(value, "__wrapped__", None)),
            ]
        return [b"instance", *map(self.refer, reduced)]

    def describe_recipe(self, recipe: ClientRecipe) -> list[bytes]:
        """Describe a model client by the statements that make it and the values that they read, without its keys."""
        self.clients.append(recipe.client)
        summaries = [summary_of(text) for text in recipe.statements]
        summaries.sort(key=lambda summary: summary.defines)  # cells that only define something may run in any order
        variables = [(name, value) for name, value in recipe.variables if name not in recipe.key_variables]
        parts = [b"recipe", recipe.result.encode(), *(summary.content for summary in summaries)]
        return parts + [part for name, value in variables for part in (name.encode(), self.refer(value))]

    def describe_bytecode(self, code: CodeType) -> list[bytes]:
        """Describe a code object by its instructions, names and constants, and the version of Python."""
        head = (sys.version_info[:2], code.co_code, code.co_names, code.co_varnames, code.co_flags)
        return [b"code", canonical(head), *map(self.refer, code.co_consts)]

    def reached(self, source: DefinitionSource, scope: Mapping[str, Any], defaults: Any = None) -> dict[str, Any]:
        """Return the values that count for a definition, by name. `FullDigest` adds more, and needs `defaults`."""
        return self.used_directly(source, scope)

    def used_directly(self, source: DefinitionSource, scope: Mapping[str, Any]) -> dict[str, Any]:
        """Return the outer values that a definition uses, by name: {"LIMIT": 3, "helpers.clean": <function>}.

        `scope` has its globals and closure variables. What it imports in its body from own modules is included."""
        used = {name: resolved(scope[name]) for name in source.names if name in scope}
        for module, name in self.reading.left_out:
            if module == scope.get("__name__"):
                used.pop(name, None)
        imported = dict(self.imported(source, package=str(scope.get("__package__") or "")))
        # An imported module does not count itself. Only its members that are used do, below.
        used |= {name: value for name, value in imported.items() if not isinstance(value, ModuleType)}
        variables = used | imported
        for variable, *attributes in source.paths:  # ("helpers", "clean") for `helpers.clean`
            dotted_name, value = self.follow_attributes(variable, variables.get(variable), attributes)
            if dotted_name != variable:
                used[dotted_name] = value
        return used

    def follow_attributes(self, name: str, value: Any, attributes: list[str]) -> tuple[str, Any]:
        """Follow `name.a.b` from the value of `name`. Return the dotted name and the value at which that stops.

        It goes through own modules, and then to at most one attribute that was set on a function."""
        for attribute in attributes:
            if isinstance(value, FunctionType) and attribute in vars(value):
                return f"{name}.{attribute}", vars(value)[attribute]
            if not self.is_own_module(value) or not hasattr(value, attribute):
                break
            name, value = f"{name}.{attribute}", getattr(value, attribute)
        return name, value

    def imported(self, source: DefinitionSource, package: str) -> Iterator[tuple[str, Any]]:
        """Yield (name, value) for what a definition imports in its body from own modules that are loaded already."""
        for name, target in source.imports:
            module = sys.modules.get(absolute(target, package))
            if self.is_own_module(module):  # `path` is ("x",) for `from module import x`, and empty for `import module`
                yield name, getattr(module, target.path[0], None) if target.path else module

    def is_own_module(self, value: Any) -> bool:
        return isinstance(value, ModuleType) and is_own(value.__name__, self.home)

    def is_own(self, value: Any) -> bool:
        """Return whether a value is hashed by its content, and not by name and release."""
        module = module_of(value)
        return is_own(module, self.home) or (value is self.root and package_of(module) == THIS)


def _is_shared_generator(value: Any) -> bool:
    homes = (("random", "_inst"), ("numpy.random.mtrand", "_rand"))
    return value is not None and any(value is getattr(sys.modules.get(module), name, None) for module, name in homes)


def _home(root: Any) -> str:
    """Return the package of a node's function if it counts as the user's own; else "".

    An installed package counts if the function's module uses hexdag_lab: it is the user's pipeline, not a library."""
    module = module_of(root)
    if module.startswith((FILE_NODES, _DEMO_NODES)):  # they reach most of this package, which takes minutes to hash
        return ""
    counts_as_own = is_own(module) or _uses_hexdag_lab(getattr(root, "__globals__", {}))
    return package_of(module) if counts_as_own else ""


# The id of an installed module's names -> the names, their number, and whether hexdag_lab is used there. Without this
# cache, each function of a large module would search all names again. A module that is still loading gets more names,
# and is searched again. After that, an installed module counts as fixed, as in `_release`.
_SEARCHED: dict[int, tuple[Any, int, bool]] = {}
_MAX_SEARCHED = 100


def _uses_hexdag_lab(module_globals: dict[str, Any]) -> bool:
    """Return whether a module's globals hold a module, function or class of hexdag_lab. The answer is cached."""
    if entry := _SEARCHED.get(id(module_globals)):
        _, size_when_searched, is_used = entry
        if size_when_searched == len(module_globals):  # a module that was still loading has more names by now
            return is_used
    code = (value for value in list(module_globals.values()) if isinstance(value, ModuleType | FunctionType | type))
    is_used = any(package_of(module_of(value)) == THIS for value in code)
    if len(_SEARCHED) >= _MAX_SEARCHED:
        _SEARCHED.clear()
    # The entry keeps the dict alive, so that its id is not used twice.
    _SEARCHED[id(module_globals)] = (module_globals, len(module_globals), is_used)
    return is_used


@lru_cache(maxsize=1000)
def _release(module: str) -> bytes:
    """Return a module with the release of its package, as in b"numpy.linalg==2.1.0"; nothing after "==" if unknown."""
    package = package_of(module)
    if package in sys.stdlib_module_names:
        return f"{module}=={_STANDARD_RELEASES.get(package, '')}".encode()
    version = OWN_RELEASE if package == THIS else getattr(sys.modules.get(package), "__version__", None)
    if not isinstance(version, str):
        from importlib import metadata  # slow to load, and most packages have `__version__`

        try:
            version = metadata.version(package)
        except metadata.PackageNotFoundError, metadata.MetadataNotFound, ValueError:
            version = ""
    return f"{module}=={version}".encode()


def _sort_key(value: Any) -> bytes:
    """Return a sort key for an item of a set, the same in every process: its bytes if it is plain, else its name."""
    if is_plain(value):
        return canonical(value)
    name: str = getattr(value, "__qualname__", type(value).__qualname__)
    return name.encode() + b"@" + _release(name_in_digests(module_of(value)))


def scope_of_class(cls: type) -> dict[str, Any]:
    """Return the names that a class can use: those of its module, and the closure variables of its methods."""
    methods = list(functions_in(cls))
    module = sys.modules.get(cls.__module__, ModuleType("none"))  # an empty module if it is not loaded
    scope = dict(methods[0].__globals__ if methods else vars(module))
    for method in methods:
        scope |= cells_of(method)
    return scope


def scope_of(value: FunctionType | type) -> Mapping[str, Any]:
    """Return the names that the body of a function or class can use."""
    return ChainMap(cells_of(value), value.__globals__) if isinstance(value, FunctionType) else scope_of_class(value)


def _is_bookkeeping(cls: type, name: str, member: Any) -> bool:
    """Return whether Python, pydantic or `dataclass` added a class attribute that says nothing about its behaviour."""
    if name in _NO_CONTENT:
        return True
    if name.startswith("__pydantic_") and name not in _PYDANTIC_CONTENT:
        return True
    is_dataclass = "__dataclass_params__" in vars(cls)
    is_special_method = name.startswith("__") and isinstance(member, FunctionType)
    return is_dataclass and is_special_method and not is_inside(cls, member)  # generated, as `__init__` is


_NO_CONTENT = frozenset({
    "__module__", "__qualname__", "__doc__", "__dict__", "__weakref__", "__firstlineno__", "__static_attributes__",
    "__annotations__", "__annotate__", "__annotate_func__", "__annotations_cache__", "__abstractmethods__", "_abc_impl",
    "__match_args__", "__dataclass_fields__", "__class_vars__", "__private_attributes__", "__signature__",
})  # fmt: skip
_PYDANTIC_CONTENT = frozenset({"__pydantic_fields__", "__pydantic_decorators__"})
