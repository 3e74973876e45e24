"""The second scheme of digests: all of the first (see `content_digest`), and what that misses.

It adds the order in dicts, imports inside functions (see `module_text`), own modules that are used as a whole, globals
that are named in strings (see `lookups`), views of dicts, docstrings that are read, and the releases of packages that
have no `__version__`. It leaves out Python's caches, and the release of IPython behind a notebook's `open`. Where there
is none of this, both schemes give the same digest.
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
        latest: What the definition that was described last uses by name.
    """

    def __init__(self, root: Any, reading: Reading, given: Any = None) -> None:
        super().__init__(root, reading)
        self.given = given
        self.extended = self.looks_up = False
        self.latest: Mapping[str, Any] = {}
        self._members: dict[str, dict[str, Any]] = {}

    def refer(self, value: Any) -> bytes:
        if isinstance(value, ModuleType) and self.is_own_module(value):  # held as a value, so any member may be used
            self.extended = True
            value = self.members_of(value)
        return self.refer_named(value)

    def refer_named(self, value: Any) -> bytes:
        """Return a reference to the value of a name. The members of a module that are used have names of their own."""
        return ContentDigest.refer(self, value)

    def refer_reached(self, reached: Mapping[str, Any], module: str) -> Iterable[bytes]:
        self.latest = reached
        return [part for name in sorted(reached) for part in (name.encode(), self.refer_named(reached[name]))]

    def by_value(self, plain: Plain) -> bytes:
        self.extended |= plain.ordered is not plain.unordered
        return plain.ordered

    def describe(self, value: Any) -> list[bytes]:
        if is_dispatcher(value):  # its cache changes with each call
            self.extended = True
            return [
                b"dispatcher",
                self.refer(dict(value.registry) if self.is_own(value.__wrapped__) else value.__wrapped__),
            ]
        if type(value) in _VIEWS:  # only cloudpickle can pickle them
            self.extended = True
            return [type(value).__name__.encode(), self.refer(_VIEWS[type(value)](value))]
        parts = super().describe(value)
        keys = list(value) if type(value) is dict else []
        if keys and all(type(key) is str for key in keys) and keys != sorted(keys):
            self.extended = True
            parts.append(canonical(keys))
        return parts

    def function(self, fn: FunctionType) -> list[bytes]:
        if (module_of(fn), fn.__code__.co_qualname) != (SHELL, _SHELL_OPEN):
            return super().function(fn)
        return [b"named", _SHELL_OPEN.encode() + b"@" + self.shell_release()]

    def shell_release(self) -> bytes:
        """Return the same for every release of IPython, because what `open` returns does not depend on it."""
        pinned = f"{SHELL}=={_SHELL_RELEASE}".encode()
        self.extended |= super().release(SHELL) != pinned
        return pinned

    def held_by(self, cls: type) -> dict[str, Any]:
        held, fields = super().held_by(cls), vars(cls).get("__dataclass_fields__", {})
        caches = {"__slotnames__", *(("_value2member_map_",) if issubclass(cls, Flag) else ())}  # filled by any use
        metadata = {f"metadata of {name}": item.metadata for name, item in fields.items() if item.metadata}
        self.extended |= bool(metadata or caches & held.keys())
        return {name: member for name, member in held.items() if name not in caches} | metadata

    def release(self, module: str) -> bytes:
        """Return a module with its release, from the package's metadata if it has no `__version__`."""
        label, package = super().release(module), package_of(module)
        if not label.endswith(b"==") or package in sys.stdlib_module_names or is_own(module, self.home):
            return label
        release = installed_release(package)
        self.extended |= bool(release)
        return label + release.encode()

    def is_users(self, module: str) -> bool:
        return package_of(module) != THIS and is_own(module, self.home)

    def find_module(self, name: str) -> Module | None:
        return None if package_of(name) == THIS else self.reading.module(name, self.home)

    def imported(self, source: DefinitionSource, package: str) -> Iterator[tuple[str, Any]]:
        """Yield only the imports of modules that exist in memory alone. The others are read from their files."""
        in_memory = [
            (name, target) for name, target in source.imports if not self.find_module(absolute(target, package))
        ]
        self.extended |= len(in_memory) < len(source.imports) and any(super().imported(source, package))
        return super().imported(source._replace(imports=tuple(in_memory)), package)

    def reached(self, source: DefinitionSource, scope: Mapping[str, Any], defaults: Any = None) -> dict[str, Any]:
        """Return what a definition loads by name, and what it reaches by strings, `getattr` and imports."""
        loaded = super().reached(source, scope)
        for name, *path in source.lookups.chains:
            if path[:1] == ["__doc__"] and name in loaded:  # otherwise docstrings do not count
                loaded[f"{name}.__doc__"] = loaded[name].__doc__
                self.extended = True
        may_reach_more = source.lookups.any or any(map(_may_lead_on, loaded.values()))
        if not may_reach_more or not self.is_users(scope.get("__name__", "")):
            return loaded

        package = str(scope.get("__package__") or "")
        in_strings = self.named_in_strings(source.lookups, scope, [defaults, *loaded.values()])
        roots = loaded | dict(self.imported(source, package))
        looked_up = in_strings | dict(self.attributes(source.lookups.chains, roots))
        looked_up |= self.attributes([(name,) for name in in_strings], in_strings)
        walk = ImportWalk(self.find_module)
        walk.follow(source.lookups.imports, package)
        looked_up |= {IMPORT + name: value for name, value in walk.digests.items()}
        looked_up |= {f"{IMPORT}{name} as loaded": value for name, value in walk.objects.items()}
        self.extended |= not looked_up.keys() <= loaded.keys()
        return looked_up | loaded

    def attributes(self, chains: Iterable[tuple[str, ...]], roots: Mapping[str, Any]) -> Iterator[tuple[str, Any]]:
        """Yield what is used of own modules by `getattr`: one member if its name is written out, else all."""
        for chain in chains:
            value, length = roots.get(chain[0]), 1
            if not isinstance(value, ModuleType):
                continue
            while length < len(chain) and self.is_own_module(value) and chain[length] in vars(value):
                value, length = vars(value)[chain[length]], length + 1
            name = ".".join(chain[:length])
            # A chain that ends at a module passes it on as a whole. An attribute of a function is hashed elsewhere.
            if length == len(chain) and isinstance(value, ModuleType) and self.is_own_module(value):
                yield from ((f"{name}.{key}", member) for key, member in self.members_of(value).items())
            elif length > 1 and not (
                isinstance(value, FunctionType) and chain[length:] and chain[length] in vars(value)
            ):
                yield name, value

    def members_of(self, module: ModuleType) -> dict[str, Any]:
        """Return the members of a module that show their content, without the modules that it imports."""
        if module.__name__ not in self._members:
            self._members[module.__name__] = {
                name: value
                for name, value in sorted(vars(module).items())
                if not name.startswith("__") and not isinstance(value, ModuleType) and self.shows_all_content(value)
            }
        return self._members[module.__name__]

    def shows_all_content(self, value: Any) -> bool:
        """Return whether a value can be hashed whole. One that is only guessed must not stop reuse or shipping."""
        walk = ContentDigest(value, self.reading)
        walk.digest()
        return walk.known

    def named_in_strings(self, lookups: Lookups, scope: Mapping[str, Any], values: list[Any]) -> dict[str, Any]:
        """Return the globals that are named in strings: in the code, among `values`, or in the node's parameters."""
        if lookups.evaluates or lookups.queries:  # any string that it gets may be run as code
            self.looks_up = True
            texts = list(islice(_texts_in([self.given, *values]), _MOST_TEXTS))
        else:  # it may pass a query on to a helper
            texts = [value for value in values if type(value) is str and len(value) <= _LONGEST_TEXT]
        if not (texts or lookups.names or lookups.guesses or lookups.patterns):
            return {}
        name_pattern = WORD if lookups.evaluates else QUERIED
        # A guess only counts if its value can be hashed. The names that it certainly looks up always do.
        guesses = {*lookups.guesses, *(word for text in texts for word in name_pattern.findall(text))}
        guesses |= {
            name for form in lookups.patterns for name in list(scope) if self.may_be_named(form, name, scope[name])
        }
        guessed = {name: scope[name] for name in guesses - _OF_THE_SHELL if name in scope and not name.startswith("__")}
        visible = {name: value for name, value in guessed.items() if self.shows_all_content(value)}
        return visible | {name: scope[name] for name in lookups.names if name in scope}

    def may_be_named(self, pattern: str, name: str, value: Any) -> bool:
        """Return whether a computed name may be that of a global. Any name at all stands for helpers and CONSTANTS."""
        if not name.isidentifier() or not re.fullmatch(pattern, name):
            return False
        if pattern != ANY_NAME:
            return True
        if name.isupper() and is_plain(value):
            return True
        inner = getattr(value, "__wrapped__", value) if callable(value) and plain_function(value) is value else None
        return isinstance(inner, FunctionType | type) and self.is_own(inner)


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
    """Return the globals that a function names in strings, which a pickle of it would lack."""
    walk = FullDigest(fn, Reading(), given)
    source = source_of(fn) if walk.is_users(module_of(fn)) else None
    if source is None:
        return {}
    loaded = ContentDigest.reached(walk, source, scope_of(fn))
    return walk.named_in_strings(
        source.lookups, fn.__globals__, [(fn.__defaults__, fn.__kwdefaults__), *loaded.values()]
    )


def _may_lead_on(value: Any) -> bool:
    """Return whether a value is a module, or a string that may name a global."""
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
