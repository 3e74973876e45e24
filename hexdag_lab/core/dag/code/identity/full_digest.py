"""The second scheme of digests: all of the first (see `content_digest`), and what that misses.

It adds the order in dicts, imports inside functions (see `imported_modules`), own modules that are used as a whole,
globals that are named in strings (see `lookups`), views of dicts, docstrings that are read, and the releases of
packages that have no `__version__`. It leaves out Python's caches, and the release of IPython behind a notebook's
`open`. Where there is none of this, both schemes give the same digest. A method that finds any of it sets `extended`.

To "describe" an object is to list its content as bytes. To "refer" to one of its parts is to write plain data out, and
to queue anything else and write its index in the queue. "Own" code is the user's, and not a library's.
"""

from __future__ import annotations

import re
import sys
from collections.abc import Iterable, Iterator, Mapping
from enum import Flag
from functools import singledispatch
from itertools import islice
from types import FunctionType, MappingProxyType, ModuleType
from typing import Any, cast

from ....base.canon import canonical
from ..lookups import ANY_NAME, WORD, Lookups, absolute
from ..own_code import THIS, is_own, package_of
from ..packages import installed_release
from ..references import module_of, plain_function
from ..syntax import QUERIED
from .content_digest import ContentDigest, scope_of
from .definition_source import DefinitionSource, source_of
from .imported_modules import ImportWalk, Module
from .reading import Plain, Reading, is_plain

IMPORT = "import "  #: the start of the name of something that a function imports itself
SHELL, _SHELL_OPEN = "IPython.core.interactiveshell", "_modified_open"  #: what `open` is in a notebook
_SHELL_RELEASE = "9.18.1"  #: never change it: stored digests contain it
_MOST_TEXTS, _LONGEST_TEXT = 1000, 10_000  #: values that are searched for names; larger ones are data


class FullDigest(ContentDigest):
    """Walks over everything that a function can reach.

    Args:
        root: The function.
        reading: Shares work with other walks.
        given: The values of the node's parameters. Their strings may name globals.

    Attributes:
        extended: Whether anything was found that the first scheme misses.
        looks_up: Whether the digest can depend on `given`.
        last_reached: What the definition that was described last uses by name.
    """

    def __init__(self, root: Any, reading: Reading, given: Any = None) -> None:
        super().__init__(root, reading)
        self.given = given
        self.extended = self.looks_up = False
        self.last_reached: Mapping[str, Any] = {}
        self._members: dict[str, dict[str, Any]] = {}

    def refer(self, value: Any) -> bytes:
        """Return a reference to a value. An own module is replaced by the dict of all its members."""
        if isinstance(value, ModuleType) and self.is_own_module(value):  # held as a value, so any member may be used
            self.extended = True
            value = self.members_of(value)
        return self.refer_named(value)

    def refer_named(self, value: Any) -> bytes:
        """Return a reference as the first scheme does, so that an own module counts by its name only.

        This is for the values of names: the members that code uses of such a module have names of their own."""
        return ContentDigest.refer(self, value)

    def refer_reached(self, reached: Mapping[str, Any], module: str) -> Iterable[bytes]:
        """Return each name that a definition uses, followed by the reference to its value, sorted by name."""
        self.last_reached = reached
        return [part for name in sorted(reached) for part in (name.encode(), self.refer_named(reached[name]))]

    def by_value(self, plain: Plain) -> bytes:
        """Return the bytes that stand for plain data, with the order of its dicts."""
        self.extended |= plain.ordered is not plain.unordered  # they are one object if all dicts are sorted
        return plain.ordered

    def describe(self, value: Any) -> list[bytes]:
        """Return the content of an object. This adds `singledispatch` functions, views of dicts and the key order."""
        if is_dispatcher(value):  # leave out its cache, which changes with each call
            self.extended = True
            implementations = dict(value.registry) if self.is_own(value.__wrapped__) else value.__wrapped__
            return [b"dispatcher", self.refer(implementations)]
        if copy_as := _VIEWS.get(type(value)):  # a view cannot be pickled, so it counts as a dict or list
            self.extended = True
            return [type(value).__name__.encode(), self.refer(copy_as(value))]
        parts = super().describe(value)
        keys = list(value) if type(value) is dict else []
        if keys and all(type(key) is str for key in keys) and keys != sorted(keys):  # the first scheme sorted them
            self.extended = True
            parts.append(canonical(keys))
        return parts

    def function(self, fn: FunctionType) -> list[bytes]:
        """Describe a function as the first scheme does, but a notebook's `open` without IPython's real release."""
        if (module_of(fn), fn.__code__.co_qualname) != (SHELL, _SHELL_OPEN):
            return super().function(fn)
        return [b"named", _SHELL_OPEN.encode() + b"@" + self.shell_release()]

    def shell_release(self) -> bytes:
        """Return IPython's module with a fixed release, so that upgrading IPython changes no digest."""
        pinned = f"{SHELL}=={_SHELL_RELEASE}".encode()
        self.extended |= super().release(SHELL) != pinned
        return pinned

    def held_by(self, cls: type) -> dict[str, Any]:
        """Return the attributes of a class, with the metadata of its dataclass fields, and without Python's caches."""
        attributes = super().held_by(cls)
        # Pickling fills `__slotnames__`, and combining flags fills `_value2member_map_`.
        caches = {"__slotnames__", "_value2member_map_"} if issubclass(cls, Flag) else {"__slotnames__"}
        fields = vars(cls).get("__dataclass_fields__", {})
        metadata = {f"metadata of {name}": field.metadata for name, field in fields.items() if field.metadata}
        self.extended |= bool(metadata or caches & attributes.keys())
        return {name: member for name, member in attributes.items() if name not in caches} | metadata

    def release(self, module: str) -> bytes:
        """Return b"module==release". If the first scheme finds no release of an installed package, search further."""
        label, package = super().release(module), package_of(module)
        if not label.endswith(b"==") or package in sys.stdlib_module_names or is_own(module, self.home):
            return label  # it has its release already, or needs none
        release = installed_release(package)
        self.extended |= bool(release)
        return label + release.encode()

    def is_users(self, module: str) -> bool:
        """Return whether the module of this name is the user's own. Those of hexdag_lab never are."""
        return package_of(module) != THIS and is_own(module, self.home)

    def find_module(self, name: str) -> Module | None:
        """Return the module that an import would find; None if it has no file or is Python's or hexdag_lab's."""
        return None if package_of(name) == THIS else self.reading.module(name, self.home)

    def imported(self, source: DefinitionSource, package: str) -> Iterator[tuple[str, Any]]:
        """Yield (name, value) for what a definition imports from own modules that have no file.

        Modules with a file are left to `ImportWalk`, which reads their text."""
        without_file = [
            (name, target) for name, target in source.imports if not self.find_module(absolute(target, package))
        ]
        if len(without_file) < len(source.imports):  # the first scheme would hash the others by value, if loaded
            self.extended |= any(super().imported(source, package))
        return super().imported(source._replace(imports=tuple(without_file)), package)

    def reached(self, source: DefinitionSource, scope: Mapping[str, Any], defaults: Any = None) -> dict[str, Any]:
        """Return the values that a definition uses, by name: directly, or by strings, `getattr` and imports."""
        loaded = super().reached(source, scope)
        for name, *attributes in source.lookups.chains:
            if attributes[:1] == ["__doc__"] and name in loaded:  # a docstring only counts if the code reads it
                loaded[f"{name}.__doc__"] = loaded[name].__doc__
                self.extended = True
        may_reach_more = source.lookups.any or any(map(_is_module_or_query, loaded.values()))
        if not may_reach_more or not self.is_users(scope.get("__name__", "")):
            return loaded

        # Globals that strings name, and members of own modules.
        package = str(scope.get("__package__") or "")
        in_strings = self.named_in_strings(source.lookups, scope, [defaults, *loaded.values()])
        roots = loaded | dict(self.imported(source, package))
        looked_up = in_strings | dict(self.used_members(source.lookups.chains, roots))
        looked_up |= self.used_members([(name,) for name in in_strings], in_strings)

        # What the imports in its body lead to.
        imports = ImportWalk(self.find_module)
        imports.follow(source.lookups.imports, package)
        looked_up |= {IMPORT + name: digest for name, digest in imports.digests.items()}
        looked_up |= {f"{IMPORT}{name} as loaded": value for name, value in imports.objects.items()}
        self.extended |= any(name not in loaded for name in looked_up)
        return looked_up | loaded

    def used_members(self, chains: Iterable[tuple[str, ...]], roots: Mapping[str, Any]) -> Iterator[tuple[str, Any]]:
        """Yield (dotted name, value) for the members of own modules that some chains use.

        A chain is ("helpers", "clean") for `helpers.clean`. `roots` has the values of the first names."""
        for root, *attributes in chains:
            name, value = root, roots.get(root)
            if not isinstance(value, ModuleType):
                continue
            while attributes and self.is_own_module(value) and attributes[0] in vars(value):
                attribute = attributes.pop(0)
                name, value = f"{name}.{attribute}", vars(value)[attribute]
            if not attributes and isinstance(value, ModuleType) and self.is_own_module(value):
                # The module is passed on as a whole, so any member may be used.
                yield from ((f"{name}.{key}", member) for key, member in self.members_of(value).items())
            elif attributes and isinstance(value, FunctionType) and attributes[0] in vars(value):
                continue  # an attribute that was set on a function, which the first scheme covers
            elif name != root:
                yield name, value

    def members_of(self, module: ModuleType) -> dict[str, Any]:
        """Return the members of a module that can be hashed whole, without `__names__` and imported modules."""
        if module.__name__ not in self._members:
            self._members[module.__name__] = {
                name: value
                for name, value in sorted(vars(module).items())
                if not name.startswith("__") and not isinstance(value, ModuleType) and self.shows_all_content(value)
            }
        return self._members[module.__name__]

    def shows_all_content(self, value: Any) -> bool:
        """Return whether a value can be hashed whole: it holds no lock, say, and no function without source."""
        walk = ContentDigest(value, self.reading)
        walk.digest()
        return walk.known

    def named_in_strings(self, lookups: Lookups, scope: Mapping[str, Any], values: list[Any]) -> dict[str, Any]:
        """Return the globals that strings name, as "age > @LIMIT" does, with their values from `scope`.

        The strings are in the code (`lookups`), among the `values` that it uses, or in the node's parameters."""
        if lookups.evaluates or lookups.queries:  # any string that it gets may be run as code
            self.looks_up = True
            texts = list(islice(_texts_in([self.given, *values]), _MOST_TEXTS))
        else:  # it may pass a query on to a helper
            texts = [value for value in values if type(value) is str and len(value) <= _LONGEST_TEXT]
        if not (texts or lookups.names or lookups.guesses or lookups.patterns):
            return {}
        name_pattern = WORD if lookups.evaluates else QUERIED  # any word, or only "@word"
        guesses = set(lookups.guesses) | {word for text in texts for word in name_pattern.findall(text)}
        for pattern in lookups.patterns:
            guesses |= {name for name in list(scope) if self.may_be_named(pattern, name, scope[name])}
        guessed = {name: scope[name] for name in guesses - _OF_THE_SHELL if name in scope and not name.startswith("__")}
        # A mere guess must not stop the reuse of results, so it only counts if its value can be hashed.
        hashable = {name: value for name, value in guessed.items() if self.shows_all_content(value)}
        return hashable | {name: scope[name] for name in lookups.names if name in scope}

    def may_be_named(self, pattern: str, name: str, value: Any) -> bool:
        """Return whether `globals()[key]` may mean the global `name`, if the computed key matches `pattern`.

        If nothing is known about the key, only plain CONSTANTS and own functions and classes count, but no nodes."""
        if not name.isidentifier() or not re.fullmatch(pattern, name):
            return False
        if pattern != ANY_NAME or (name.isupper() and is_plain(value)):
            return True
        if not callable(value) or plain_function(value) is not value:  # data, or a `@node`
            return False
        undecorated = getattr(value, "__wrapped__", value)
        return isinstance(undecorated, FunctionType | type) and self.is_own(undecorated)


_OF_THE_SHELL = frozenset({"In", "Out", "_", "exit", "quit", "get_ipython"})  #: these change with every cell
_VIEWS: dict[type, type] = {
    MappingProxyType: dict,
    **dict.fromkeys(map(type, ({}.keys(), {}.values(), {}.items())), list),
}
_DISPATCHER = cast(FunctionType, singledispatch(repr)).__code__


def is_dispatcher(value: Any) -> bool:
    """Return whether a value is a function that `functools.singledispatch` has made."""
    return type(value) is FunctionType and value.__code__ is _DISPATCHER


def hidden_globals(fn: FunctionType, given: Any = None) -> dict[str, Any]:
    """Return the globals that a function names in strings, by name. A pickle of the function would lack them.

    `given` are the values of the node's parameters, whose strings are searched too."""
    walk = FullDigest(fn, Reading(), given)
    source = source_of(fn) if walk.is_users(module_of(fn)) else None
    if source is None:
        return {}
    loaded = ContentDigest.reached(walk, source, scope_of(fn))  # what it uses directly
    return walk.named_in_strings(
        source.lookups, fn.__globals__, [(fn.__defaults__, fn.__kwdefaults__), *loaded.values()]
    )


def _is_module_or_query(value: Any) -> bool:
    """Return whether a value may lead to more values: a module, or a string such as "age > @LIMIT"."""
    return isinstance(value, ModuleType) or (type(value) is str and "@" in value)


def _texts_in(values: list[Any]) -> Iterator[str]:
    """Yield the strings in some values and in their small containers."""
    for value in islice(values, 10 * _MOST_TEXTS):  # grows during the loop
        if isinstance(value, str) and len(value) <= _LONGEST_TEXT:
            yield value
        elif type(value) in (list, tuple, set, frozenset) and len(value) <= _MOST_TEXTS:
            values += value
        elif isinstance(value, dict) and len(value) <= _MOST_TEXTS:
            values += [*value, *value.values()]
