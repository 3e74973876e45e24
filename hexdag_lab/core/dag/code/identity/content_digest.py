"""Hashes the content of a function: the same digest on every Python and in every process.

This is the first scheme. Stored results are compared under it, so it must not change; `full_digest` extends it.

The digest covers the function with everything it refers to: its syntax tree (see `source_text`), its defaults, its
closure values and globals, and in turn the functions, classes and instances among those. Python's own modules and
installed packages count by name and release, except for the package of the function itself. Each object is described
once, in the order of discovery, so recursion needs no special case. Bytecode and pickles would not do as an identity,
because they change between releases of Python.
"""

from __future__ import annotations

import sys
from collections import ChainMap
from collections.abc import Iterable, Iterator, Mapping
from enum import Enum
from functools import lru_cache
from pickle import PickleBuffer
from types import CodeType, FunctionType, MethodType, ModuleType
from typing import Any

from ....base.canon import canonical, digest
from ....base.moved_modules import released_name
from ..lookups import absolute
from ..own_code import THIS, is_own, package_of
from ..references import annotations_of, cells_of, globals_of, module_of, plain_function
from .class_values import beyond
from .definition_source import DefinitionSource, functions_in, parts_of, source_of
from .reading import Plain, Reading, is_plain

SCHEME = b"hexdag/code/1"  #: part of every code hash; a new scheme only costs re-runs
LIMIT = 20_000  #: objects that one digest describes; beyond that `known` is False
OWN_RELEASE = "0.1.0"  #: stands for every release of hexdag_lab, so that an upgrade repeats no work
_NONE = b"=" + canonical(None)


class ContentDigest:
    """Walks over everything that a function refers to. `known` turns False if some content cannot be seen."""

    def __init__(self, root: Any, reading: Reading) -> None:
        self.root, self.reading = root, reading
        self.home = _home(root)
        self.known = True
        self.places: dict[int, int] = {}
        self.met: list[Any] = []  # also keeps the objects alive, so that no id is used twice

    def digest(self) -> bytes:
        self.refer(self.root)
        return digest(SCHEME, *self.described())

    def described(self) -> Iterator[bytes]:
        """Yield the digests of the objects that were referred to, and of those that these refer to."""
        for place, value in enumerate(self.met):  # grows during the loop
            if place >= LIMIT:
                self.known = False
                break
            if isinstance(value, PickleBuffer):
                yield self.reading.digest_of_buffer(value)
            else:
                yield self.reading.digest(self.describe(value))

    def refer(self, value: Any) -> bytes:
        """Return plain data by value, anything else by its index in the walk."""
        if value is None:  # the defaults of most functions
            return _NONE
        value = plain_function(value)
        if plain := self.reading.plain(value):
            return self.by_value(plain)
        place = self.places.setdefault(id(value), len(self.met))
        if place == len(self.met):
            self.met.append(value)
        return b"#%d" % place

    def by_value(self, plain: Plain) -> bytes:
        return plain.unordered

    def refer_all(self, named: Mapping[str, Any]) -> Iterator[bytes]:
        for name in sorted(named):
            yield name.encode()
            yield self.refer(named[name])

    def refer_reached(self, reached: Mapping[str, Any], module: str) -> Iterable[bytes]:
        """Return references to what a definition in a module uses by name."""
        return self.refer_all(reached)

    def release(self, module: str) -> bytes:
        """Return the name of a module with the release of its package."""
        return _release(module)

    def named(self, name: str, module: str) -> bytes:
        return name.encode() + b"@" + self.release(released_name(module))

    def describe(self, value: Any) -> list[bytes]:
        """Return the content of an object, with references to its parts."""
        match value:
            case FunctionType():
                return self.function(value)
            case type():
                return self.class_(value)
            case ModuleType():
                return [b"module", self.release(value.__name__)]
            case MethodType():
                return [b"method", self.refer(value.__func__), self.refer(value.__self__)]
            case Enum():
                return [b"member", self.refer(type(value)), self.refer(value.value)]
            case property() | staticmethod() | classmethod():
                return [type(value).__name__.encode(), *map(self.refer, parts_of(value))]
            case CodeType():
                return self.bytecode(value)
        if type(value) in (list, tuple):
            return [type(value).__name__.encode(), *map(self.refer, value)]
        if type(value) is dict:
            items = list(value.items())  # at once, because other threads may change it
            pairs = sorted(items) if all(type(key) is str for key, _ in items) else items
            return [b"dict", *(self.refer(part) for pair in pairs for part in pair)]
        if type(value) in (set, frozenset):
            return [b"set", *map(self.refer, sorted(value, key=_label))]
        return self.instance(value)

    def function(self, fn: FunctionType) -> list[bytes]:
        """Describe an own function by its tree, defaults and names, and a library's by its name and release."""
        name, cells = fn.__code__.co_qualname, cells_of(fn)
        if not self.is_own(fn) and "<" not in name:  # lambdas and nested functions have no unique name
            return [b"named", self.named(name, module_of(fn)), *self.refer_all(cells)]
        given = (fn.__defaults__, fn.__kwdefaults__ and dict(sorted(fn.__kwdefaults__.items())))
        defaults = list(map(self.refer, given))
        source = source_of(fn)
        if source is not None:
            reached = self.reached(source, ChainMap(cells, fn.__globals__) if cells else fn.__globals__, given)
            return [b"function", source.tree, *defaults, *self.refer_reached(reached, module_of(fn))]
        self.known = False
        reached = globals_of(fn) | cells
        return [b"bytecode", self.refer(fn.__code__), *defaults, *self.refer_reached(reached, module_of(fn))]

    def class_(self, cls: type) -> list[bytes]:
        if not self.is_own(cls):
            return [b"named", self.named(cls.__qualname__, cls.__module__)]
        source = source_of(cls)
        if source is None:
            return self.members(cls)
        set_later = dict(self.beyond(cls, source))
        parts: list[bytes] = [b"class", source.tree]
        parts += self.refer_reached(self.reached(source, scope_of_class(cls)), cls.__module__)
        return [*parts, b"beyond", *self.refer_all(set_later)] if set_later else parts

    def beyond(self, cls: type, source: DefinitionSource) -> Iterator[tuple[str, Any]]:
        """Yield the attributes of a class that do not follow from its source, as far as they show their content."""
        for name, member in beyond(cls, source.written, scope_of_class(cls)):
            own = isinstance(member, FunctionType | type) and self.is_own(member)
            is_in_body = name.partition(".")[0] in source.written
            if own or is_plain(member) or (is_in_body and self.reading.reduced(member) is not None):
                yield name, member

    def members(self, cls: type) -> list[bytes]:
        """Describe a class without source, such as one in a notebook without methods, by bases and attributes."""
        types = {f"type of {name}": kind for name, kind in annotations_of(cls).items()}
        bases = [self.refer(base) for base in (type(cls), *cls.__bases__)]
        return [b"members", cls.__qualname__.encode(), *bases, *self.refer_all(types | self.held_by(cls))]

    def held_by(self, cls: type) -> dict[str, Any]:
        """Return the attributes of a class, and the defaults of its fields."""
        held = {
            name: member
            for name, member in vars(cls).items()
            if name not in _NO_CONTENT
            and (not name.startswith("__pydantic_") or name in _PYDANTIC)
            and not _is_generated(cls, name, member)
        }
        for item in vars(cls).get("__dataclass_fields__", {}).values():
            held[f"field {item.name}"] = (item.default, item.default_factory)
        return held

    def instance(self, value: Any) -> list[bytes]:
        """Describe any other object by its `__reduce_ex__`, or by its name if it pickles as a global."""
        kind, reduced = type(value), self.reading.reduced(value)
        if reduced is None:
            self.known = False
            return [b"opaque", self.named(kind.__qualname__, kind.__module__)]
        if isinstance(reduced, str):
            inner = getattr(value, "__wrapped__", None)
            return [b"global", self.named(reduced, module_of(value)), self.refer(inner)]
        return [b"instance", *map(self.refer, reduced)]

    def bytecode(self, code: CodeType) -> list[bytes]:
        head = (sys.version_info[:2], code.co_code, code.co_names, code.co_varnames, code.co_flags)
        return [b"code", canonical(head), *map(self.refer, code.co_consts)]

    def reached(self, source: DefinitionSource, scope: Mapping[str, Any], defaults: Any = None) -> dict[str, Any]:
        """Return what a definition uses: names, attributes of own modules and functions, and what it imports."""
        values = {name: scope[name] for name in source.names if name in scope}
        imported = dict(self.imported(source, str(scope.get("__package__") or "")))
        values |= {name: value for name, value in imported.items() if not isinstance(value, ModuleType)}
        roots = values | imported
        for name, *attributes in source.paths:
            value = roots.get(name)
            while attributes and self.is_own_module(value) and hasattr(value, attributes[0]):
                value, name = getattr(value, attributes[0]), f"{name}.{attributes.pop(0)}"
            if attributes and isinstance(value, FunctionType) and attributes[0] in vars(value):
                value, name = vars(value)[attributes[0]], f"{name}.{attributes[0]}"
            if "." in name:
                values[name] = value
        return values

    def imported(self, source: DefinitionSource, package: str) -> Iterator[tuple[str, Any]]:
        """Yield what a definition imports from the user's own modules when it runs, if those are loaded already."""
        for name, target in source.imports:
            module = sys.modules.get(absolute(target, package))
            if self.is_own_module(module):
                yield name, getattr(module, target.path[0], None) if target.path else module

    def is_own_module(self, value: Any) -> bool:
        return isinstance(value, ModuleType) and is_own(value.__name__, self.home)

    def is_own(self, value: Any) -> bool:
        """Return whether a value is hashed by its content, and not by name and release."""
        module = module_of(value)
        return is_own(module, self.home) or (value is self.root and package_of(module) == THIS)


def _home(root: Any) -> str:
    """Return the package of a node's function if it is not installed or uses hexdag_lab, and so counts as own."""
    module = module_of(root)
    return package_of(module) if is_own(module, "") or _uses_this(getattr(root, "__globals__", {})) else ""


# The id of an installed module's names -> the names, their number, and whether hexdag_lab is used there. Without this
# cache, each function of a large module would search all names again. A module that is still loading gets more names,
# and is searched again. After that, an installed module counts as fixed, as in `_release`.
_SEARCHED: dict[int, tuple[Any, int, bool]] = {}
_MAX_SEARCHED = 100


def _uses_this(names: dict[str, Any]) -> bool:
    cached = _SEARCHED.get(id(names))
    if cached is not None and cached[0] is names and cached[1] == len(names):
        return cached[2]
    users = (value for value in list(names.values()) if isinstance(value, ModuleType | FunctionType | type))
    uses_this = any(package_of(module_of(value)) == THIS for value in users)
    if len(_SEARCHED) >= _MAX_SEARCHED:
        _SEARCHED.clear()
    _SEARCHED[id(names)] = (names, len(names), uses_this)  # the reference keeps the id from being used twice
    return uses_this


@lru_cache(maxsize=1000)
def _release(module: str) -> bytes:
    package = package_of(module)
    version = OWN_RELEASE if package == THIS else getattr(sys.modules.get(package), "__version__", None)
    if not isinstance(version, str):
        from importlib import metadata  # slow to load, and most packages have `__version__`

        try:
            version = "" if package in sys.stdlib_module_names else metadata.version(package)
        except (metadata.PackageNotFoundError, ValueError):
            version = ""
    return f"{module}=={version}".encode()


def _label(value: Any) -> bytes:
    """Return a sort key for the items of a set."""
    if is_plain(value):
        return canonical(value)
    name: str = getattr(value, "__qualname__", type(value).__qualname__)
    return name.encode() + b"@" + _release(released_name(module_of(value)))


def scope_of_class(cls: type) -> dict[str, Any]:
    """Return the names that a class can use: those of its module, and the closure variables of its methods."""
    methods = list(functions_in(cls))
    scope = dict(methods[0].__globals__ if methods else vars(sys.modules.get(cls.__module__, ModuleType("none"))))
    for fn in methods:
        scope |= cells_of(fn)
    return scope


def scope_of(value: FunctionType | type) -> Mapping[str, Any]:
    """Return the names that the body of a function or class can use."""
    return ChainMap(cells_of(value), value.__globals__) if isinstance(value, FunctionType) else scope_of_class(value)


def _is_generated(cls: type, name: str, member: Any) -> bool:
    """Return whether `dataclass` generated a method. Its fields are hashed anyway."""
    special = "__dataclass_params__" in vars(cls) and name.startswith("__") and isinstance(member, FunctionType)
    return special and not member.__code__.co_qualname.startswith(f"{cls.__qualname__}.")


_NO_CONTENT = frozenset({
    "__module__", "__qualname__", "__doc__", "__dict__", "__weakref__", "__firstlineno__", "__static_attributes__",
    "__annotations__", "__annotate__", "__annotate_func__", "__annotations_cache__", "__abstractmethods__", "_abc_impl",
    "__match_args__", "__dataclass_fields__", "__class_vars__", "__private_attributes__", "__signature__",
})  # fmt: skip
_PYDANTIC = frozenset({"__pydantic_fields__", "__pydantic_decorators__"})
