"""The second scheme of digests: all of the first (see `content_digest`), and what that misses.

It adds the order in dicts, imports inside functions (see `imported_modules`), own modules that are used as a whole,
globals that are named in strings (see `lookups`), views of dicts, docstrings that are read, the types in the signature
of a function that is passed on, what a definition holds of earlier ones (see `held_values`), and the releases of
packages that have no `__version__`. It leaves out Python's caches, and the release of IPython behind a notebook's
`open`. Where there is none of this, both schemes give the same digest. A method that finds any of it sets
`exceeds_first_scheme`, which tells the caller that the digest under the first scheme has to be computed separately.

To "describe" an object is to list its content as bytes. To "refer" to one of its parts is to write plain data out, and
to queue anything else and write its index in the queue. "Own" code is the user's, and not a library's.
A "definition" is a function or class, and `scope` has its globals and closure variables. Its `source` is its parsed
text, and `source.lookups` lists the imports, the attribute chains and the names in strings that are in that text.
"""

from __future__ import annotations

import re
import sys
from collections.abc import Iterable, Iterator, Mapping
from enum import Flag
from functools import singledispatch
from itertools import islice
from types import FunctionType, MappingProxyType, ModuleType
from typing import Any, TypeAliasType, cast, get_args

from hexdag_lab.core.base.canon import canonical
from hexdag_lab.core.dag.code.lookups import ANY_NAME, WORD, Lookups, absolute, lookups_in
from hexdag_lab.core.dag.code.own_code import THIS, is_own, package_of
from hexdag_lab.core.dag.code.packages import installed_release
from hexdag_lab.core.dag.code.references import module_of, plain_function, resolved
from hexdag_lab.core.dag.code.syntax import QUERIED, parsed

from .clients.recipe import ClientRecipe
from .content_digest import ContentDigest, scope_of
from .definition_source import DefinitionSource, source_of
from .held_values import fields_of, outdated_annotations, outdated_parts
from .imported_modules import ImportWalk, Module
from .reading import Plain, Reading, is_plain
from .wrappers import as_written

IMPORT = "import "  #: the start of the name of something that a function imports itself
SHELL, _SHELL_OPEN = "IPython.core.interactiveshell", "_modified_open"  #: what `open` is in a notebook
_SHELL_RELEASE = "9.18.1"  #: never change it: stored digests contain it
_MOST_TEXTS, _LONGEST_TEXT = 1000, 10_000  #: values that are searched for names; larger ones are data


def is_notebook_open(value: Any) -> bool:
    """Return whether a value is IPython's stand-in for the built-in `open`."""
    return isinstance(value, FunctionType) and (module_of(value), value.__code__.co_qualname) == (SHELL, _SHELL_OPEN)


class FullDigest(ContentDigest):
    """Walks over everything that a function can reach.

    Args:
        root: The function.
        reading: Shares work with other walks.
        param_values: The values of the node's parameters. Their strings may name globals.

    Attributes:
        exceeds_first_scheme: Whether anything was found that the first scheme misses.
        looks_up: Whether the digest can depend on `param_values`.
        has_keys: Whether a model client has a key that travels with the code, but is not in the digest.
        last_reached: What the definition that was described last uses by name.
    """

    def __init__(self, root: Any, reading: Reading, param_values: Any = None) -> None:
        super().__init__(root, reading)
        self.param_values = param_values
        self.exceeds_first_scheme = self.looks_up = self.has_keys = False
        self.last_reached: Mapping[str, Any] = {}
        self._members: dict[str, dict[str, Any]] = {}

    def refer(self, value: Any) -> bytes:
        """Return a reference to a value. An own module is replaced by the dict of all its members."""
        if isinstance(value, ModuleType) and self.is_own_module(value):  # held as a value, so any member may be used
            self.exceeds_first_scheme = True
            value = self.members_of(value)
        reference = self.refer_without_members(value)
        return reference + self.refer_signature(value) if type(value) is FunctionType else reference

    def refer_signature(self, value: Any) -> bytes:
        """Return references to the user's types in the annotations of a function; nothing for any other value.

        These types can change a result: an agent, for example, builds a tool's schema from its annotations."""
        is_helper = type(value) is FunctionType and value is not self.root and self.is_users(module_of(value))
        source = source_of(value) if is_helper else None
        if source is None or self.is_under_root(value):
            return b""
        types = self.annotated_types(source, value.__globals__)
        if not types:
            return b""
        self.exceeds_first_scheme = True
        # Python evaluates annotations once, so they keep a class whose cell has run again since.
        held = map(self.refer, outdated_annotations(value, self.reading))
        return b"".join([*self.refer_reached(types, module_of(value)), *held])

    def annotated_types(self, source: DefinitionSource, scope: Mapping[str, Any]) -> dict[str, Any]:
        """Return the user's types among `source.types`, by name, if they can be hashed whole."""
        named = (self.follow_attributes(name, resolved(scope.get(name)), rest) for name, *rest in source.types)
        return {name: kind for name, kind in named if self.is_users_type(kind) and self.shows_all_content(kind)}

    def is_under_root(self, fn: FunctionType) -> bool:
        """Return whether the root is this function with a decorator, preset arguments or a bound object."""
        written = as_written(self.root)
        return fn is getattr(written, "__func__", written)

    def is_users_type(self, value: Any) -> bool:
        """Return whether a value is one of the user's classes or aliases, or a constant as in `Field(le=LIMIT)`."""
        if isinstance(value, type | TypeAliasType):
            return self.is_users(module_of(value))
        is_constant = value is not None and is_plain(value)
        return is_constant or bool(get_args(value))  # an assigned `Literal[…]` has no module

    def refer_without_members(self, value: Any) -> bytes:
        """Return a reference as the first scheme does, so that an own module counts by its name only.

        This is for the values of names: the members that code uses of such a module have names of their own."""
        return ContentDigest.refer(self, value)

    def refer_reached(self, reached: Mapping[str, Any], module: str) -> Iterable[bytes]:
        """Return each name that a definition uses, followed by the reference to its value, sorted by name."""
        self.last_reached = reached
        return [part for name in sorted(reached) for part in (name.encode(), self.refer_without_members(reached[name]))]

    def by_value(self, plain: Plain) -> bytes:
        """Return the bytes that stand for plain data, with the order of its dicts."""
        self.exceeds_first_scheme |= plain.ordered is not plain.unordered  # they are one object if all dicts are sorted
        return plain.ordered

    def describe(self, value: Any) -> list[bytes]:
        """Return the content of an object. This adds `singledispatch` functions, views of dicts and the key order."""
        if is_dispatcher(value):
            self.exceeds_first_scheme = True
            return self.describe_dispatcher(value)
        if copy_type := _VIEWS.get(type(value)):  # a view such as `d.keys()` cannot be pickled, so a copy is hashed
            self.exceeds_first_scheme = True
            return [type(value).__name__.encode(), self.refer(copy_type(value))]
        parts = super().describe(value)
        if isinstance(value, FunctionType | type) and parts[0] in (b"function", b"class"):
            parts += self.signatures_passed_by(value)
        if type(value) is dict:
            keys = list(value)
            if all(type(key) is str for key in keys) and keys != sorted(keys):  # `parts` has them sorted
                self.exceeds_first_scheme = True
                parts.append(canonical(keys))
        return parts

    def describe_class(self, cls: type) -> list[bytes]:
        """Describe a class, with the types that its fields name in quotes, and with what it holds that is outdated."""
        parts = super().describe_class(cls)
        source = source_of(cls) if parts[0] == b"class" else None
        if source is None:
            return parts
        quoted = self.annotated_types(source, scope_of(cls)) if source.types and fields_of(cls) else {}
        held = outdated_parts(cls, source, self.reading)
        if not (quoted or held):
            return parts
        self.exceeds_first_scheme = True
        parts += self.refer_reached({**self.last_reached, **quoted}, cls.__module__)
        return [*parts, b"holds", *map(self.refer_without_members, held)]

    def signatures_passed_by(self, definition: FunctionType | type) -> list[bytes]:
        """Return references to the types of the functions that the definition which was described last passes on."""
        reached = self.last_reached
        source = source_of(definition)
        names = sorted(source.passed & reached.keys()) if source else ()
        return [types for name in names if (types := self.refer_signature(reached[name]))]

    def describe_dispatcher(self, dispatcher: Any) -> list[bytes]:
        """Describe a `singledispatch` function without its cache, which changes with each call.

        The user's own counts by all registered implementations, and a library's by the function that it decorates."""
        if self.is_own(dispatcher.__wrapped__):
            return [b"dispatcher", self.refer(dict(dispatcher.registry))]
        return [b"dispatcher", self.refer(dispatcher.__wrapped__)]

    def describe_function(self, fn: FunctionType) -> list[bytes]:
        """Describe a function as the first scheme does, but a notebook's `open` without IPython's real release."""
        if not is_notebook_open(fn):
            return super().describe_function(fn)
        return [b"named", _SHELL_OPEN.encode() + b"@" + self.shell_release()]

    def describe_recipe(self, recipe: ClientRecipe) -> list[bytes]:
        """Describe a model client as the first scheme does, and add what its statements import."""
        self.exceeds_first_scheme = True
        self.has_keys |= bool(recipe.literal_keys())
        lookups = lookups_in(parsed("\n".join(recipe.statements)))
        imported = self.reached_by_imports(lookups, recipe.package)
        return [*super().describe_recipe(recipe), *self.refer_all(imported)]

    def shell_release(self) -> bytes:
        """Return IPython's module with a fixed release, so that upgrading IPython changes no digest."""
        pinned = f"{SHELL}=={_SHELL_RELEASE}".encode()
        self.exceeds_first_scheme |= super().release(SHELL) != pinned
        return pinned

    def class_attributes(self, cls: type) -> dict[str, Any]:
        """Return the attributes of a class, with the metadata of its dataclass fields, and without Python's caches."""
        attributes = super().class_attributes(cls)
        caches = {"__slotnames__"}  # filled when an instance is pickled
        if issubclass(cls, Flag):
            caches.add("_value2member_map_")  # filled when flags are combined
        without_caches = {name: member for name, member in attributes.items() if name not in caches}
        fields = vars(cls).get("__dataclass_fields__", {})
        metadata = {f"metadata of {name}": field.metadata for name, field in fields.items() if field.metadata}
        if metadata or len(without_caches) < len(attributes):
            self.exceeds_first_scheme = True
        return without_caches | metadata

    def release(self, module: str) -> bytes:
        """Return b"module==release". If the first scheme finds no release of an installed package, search further."""
        label, package = super().release(module), package_of(module)
        if not label.endswith(b"==") or package in sys.stdlib_module_names or is_own(module, self.home):
            return label  # it has its release already, or needs none
        release = installed_release(package)
        self.exceeds_first_scheme |= bool(release)
        return label + release.encode()

    def is_users(self, module: str) -> bool:
        """Return whether the module of this name is the user's own. Those of hexdag_lab never are."""
        return package_of(module) != THIS and is_own(module, self.home)

    def find_module(self, name: str) -> Module | None:
        """Return the module that an import would find; None if it has no file or is Python's or hexdag_lab's."""
        return None if package_of(name) == THIS else self.reading.module(name, self.home)

    def imported(self, source: DefinitionSource, package: str) -> Iterator[tuple[str, Any]]:
        """Yield (name, value) for what a definition imports in its body from own modules that exist only in memory.

        Modules with a file are left to `reached_by_imports`. Relative imports start from `package`."""
        without_file = [
            (name, target) for name, target in source.imports if self.find_module(absolute(target, package)) is None
        ]
        skips_some = len(without_file) < len(source.imports)
        if skips_some and any(super().imported(source, package)):  # the first scheme hashes all that are loaded
            self.exceeds_first_scheme = True
        return super().imported(source._replace(imports=tuple(without_file)), package)

    def reached(self, source: DefinitionSource, scope: Mapping[str, Any], defaults: Any = None) -> dict[str, Any]:
        """Return the values that a definition uses, by name: directly, or by strings, `getattr` and imports.

        `defaults` are the default values of a function's parameters, in which strings may name globals too."""
        direct = self.used_directly(source, scope)
        for name, *attributes in source.lookups.chains:
            if attributes[:1] == ["__doc__"] and name in direct:  # a docstring only counts if the code reads it
                direct[f"{name}.__doc__"] = direct[name].__doc__
                self.exceeds_first_scheme = True
        may_use_more = source.lookups.any or any(map(_is_module_or_query, direct.values()))
        is_worth_searching = may_use_more and self.is_users(scope.get("__name__", ""))
        if not is_worth_searching:
            return direct
        indirect = self.used_indirectly(source, scope, defaults, direct)
        if any(name not in direct for name in indirect):
            self.exceeds_first_scheme = True
        return indirect | direct

    def used_indirectly(
        self, source: DefinitionSource, scope: Mapping[str, Any], defaults: Any, direct: dict[str, Any]
    ) -> dict[str, Any]:
        """Return, by name, the values that a definition uses through strings, members of own modules and imports.

        `direct` has the values of the variables that it uses, and `defaults` those of its parameters."""
        package = str(scope.get("__package__") or "")
        in_strings = self.named_in_strings(source.lookups, scope, values=[defaults, *direct.values()])
        variables = direct | dict(self.imported(source, package))
        members = dict(self.used_members(source.lookups.chains, variables))
        # If a string names a module, any member of that module may be used.
        members.update(self.used_members([(name,) for name in in_strings], in_strings))
        return in_strings | members | self.reached_by_imports(source.lookups, package)

    def reached_by_imports(self, lookups: Lookups, package: str) -> dict[str, Any]:
        """Return what the imports in a definition's body lead to. Relative imports start from `package`.

        {"import helpers.clean": the digest of its text,
         "import helpers.LIMIT as loaded": its live value, if that is not what the file says}"""
        imports = ImportWalk(self.find_module)
        imports.follow(lookups.imports, package)
        text_digests = {IMPORT + name: digest for name, digest in imports.digests.items()}
        live_values = {f"{IMPORT}{name} as loaded": value for name, value in imports.objects.items()}
        return text_digests | live_values

    def used_members(
        self, chains: Iterable[tuple[str, ...]], variables: Mapping[str, Any]
    ) -> Iterator[tuple[str, Any]]:
        """Yield (dotted name, value) for the members of own modules that some chains use.

        A chain is ("helpers", "clean") for `helpers.clean`. `variables` has the value of `helpers`."""
        for variable, *attributes in chains:
            value = variables.get(variable)
            if self.is_own_module(value):
                yield from self.members_along(variable, value, attributes)

    def members_along(self, name: str, value: Any, attributes: list[str]) -> Iterator[tuple[str, Any]]:
        """Yield (dotted name, value) for what the expression `name.a.b` uses, where `value` is the own module `name`.

        That is the first thing on the way that is no own module. If it ends at a module, that is all its members."""
        remaining = list(attributes)
        while remaining and self.is_own_module(value) and remaining[0] in vars(value):
            attribute = remaining.pop(0)
            name = f"{name}.{attribute}"
            value = resolved(vars(value)[attribute])
        if not remaining and self.is_own_module(value):  # passed on as a whole, so any member may be used
            for member_name, member in self.members_of(value).items():
                yield f"{name}.{member_name}", member
            return
        if remaining and isinstance(value, FunctionType) and remaining[0] in vars(value):
            return  # an attribute that was set on a function, which `used_directly` has found already
        if len(remaining) < len(attributes):  # else the module lacks the first attribute
            yield name, value

    def members_of(self, module: ModuleType) -> dict[str, Any]:
        """Return the members of a module that can be hashed whole, without `__names__` and imported modules."""
        if module.__name__ not in self._members:
            members = {name: resolved(value) for name, value in sorted(vars(module).items())}
            self._members[module.__name__] = {
                name: value
                for name, value in members.items()
                if not name.startswith("__") and not isinstance(value, ModuleType) and self.shows_all_content(value)
            }
        return self._members[module.__name__]

    def shows_all_content(self, value: Any) -> bool:
        """Return whether a value can be hashed whole: it holds no lock, say, and no function without source."""
        searched = self.reading.is_whole
        if id(value) not in searched:
            searched[id(value)] = value, _shows_all_content(value, self.reading)
        _, is_whole = searched[id(value)]
        return is_whole

    def named_in_strings(self, lookups: Lookups, scope: Mapping[str, Any], values: list[Any]) -> dict[str, Any]:
        """Return the globals that strings name, as "age > @LIMIT" does, with their values from `scope`.

        The strings are in the code (`lookups`), among the `values` that it uses, or in the node's parameters."""
        texts = self.strings_to_search(lookups, values)
        if not (texts or lookups.names or lookups.guesses or lookups.patterns):
            return {}
        guessed = self.guessed_globals(lookups, scope, texts)
        # A value that cannot be hashed stops the reuse of results. A mere guess must not do that.
        hashable = {name: value for name, value in guessed.items() if self.shows_all_content(value)}
        certain = {name: scope[name] for name in lookups.names if name in scope}  # as in `globals()["LIMIT"]`
        return hashable | certain

    def strings_to_search(self, lookups: Lookups, values: list[Any]) -> list[str]:
        """Return the strings that may name globals, among the `values` that some code uses.

        If the code runs computed strings, as `eval(text)` and `frame.query(text)` do, any string that it gets may be
        one. Then containers and the node's parameters are searched too."""
        if lookups.evaluates or lookups.queries:
            self.looks_up = True  # tells the caller that the digest depends on the node's parameters
            return list(islice(_texts_in([self.param_values, *values]), _MOST_TEXTS))
        # The code may still pass a query on to a helper.
        return [value for value in values if type(value) is str and len(value) <= _LONGEST_TEXT]

    def guessed_globals(self, lookups: Lookups, scope: Mapping[str, Any], texts: list[str]) -> dict[str, Any]:
        """Return the globals that may be meant by a word in `texts` or in the code's strings, or by a computed name."""
        names = set(lookups.guesses)  # words in the code's own strings
        word_pattern = WORD if lookups.evaluates else QUERIED  # any word for `eval`, else only "@word"
        for text in texts:
            names.update(word_pattern.findall(text))
        for pattern in lookups.patterns:  # "model_.*" for `globals()["model_" + kind]`
            names.update(name for name in list(scope) if self.may_be_named(pattern, name, scope[name]))
        names -= _IPYTHON_GLOBALS
        return {name: scope[name] for name in names if name in scope and not name.startswith("__")}

    def may_be_named(self, pattern: str, name: str, value: Any) -> bool:
        """Return whether `globals()[key]` may mean the global `name`, if the computed key matches `pattern`."""
        if not name.isidentifier() or not re.fullmatch(pattern, name):
            return False
        if pattern != ANY_NAME:  # a part of the key is written out, and the name has it
            return True
        # Nothing is known about the key. To not depend on every global, count only constants and the user's helpers.
        is_constant = name.isupper() and is_plain(value)
        return is_constant or self.is_own_helper(value)

    def is_own_helper(self, value: Any) -> bool:
        """Return whether a value is one of the user's functions or classes, decorated or not, but no `@node`."""
        if not callable(value):
            return False
        is_node = plain_function(value) is not value
        if is_node:
            return False
        undecorated = getattr(value, "__wrapped__", value)
        return isinstance(undecorated, FunctionType | type) and self.is_own(undecorated)


_IPYTHON_GLOBALS = frozenset({"In", "Out", "_", "exit", "quit", "get_ipython"})  #: these change with every cell
_VIEWS: dict[type, type] = {
    MappingProxyType: dict,
    **dict.fromkeys(map(type, ({}.keys(), {}.values(), {}.items())), list),
}
_DISPATCHER = cast(FunctionType, singledispatch(repr)).__code__


def is_dispatcher(value: Any) -> bool:
    """Return whether a value is a function that `functools.singledispatch` has made."""
    return type(value) is FunctionType and value.__code__ is _DISPATCHER


def hidden_globals(fn: FunctionType, given: Any = None) -> dict[str, Any]:
    """Return the globals that a function names in strings, such as {"LIMIT": 3} for `frame.query("age > @LIMIT")`.

    A pickle of the function would lack them. `given` are the values of the node's parameters, which are searched too.
    """
    walk = FullDigest(fn, Reading(), param_values=given)
    if not walk.is_users(module_of(fn)):
        return {}
    source = source_of(fn)
    if source is None:
        return {}
    defaults = (fn.__defaults__, fn.__kwdefaults__)
    variables = walk.used_directly(source, scope_of(fn))
    return walk.named_in_strings(source.lookups, fn.__globals__, values=[defaults, *variables.values()])


def _shows_all_content(value: Any, reading: Reading) -> bool:
    """Walk over a value until something cannot be hashed, or is known to hold such a thing."""
    walk = ContentDigest(value, reading)
    walk.refer(value)
    for part, _ in zip(walk.queue, walk.described(), strict=False):
        _, is_whole = reading.is_whole.get(id(part), (part, True))
        if not (is_whole and walk.known):
            return False
    if walk.known:  # so a tool's nested types need one walk, and not one each
        reading.is_whole.update((id(part), (part, True)) for part in walk.queue if isinstance(part, type))
    return walk.known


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
        elif isinstance(value, dict | frozendict) and len(value) <= _MOST_TEXTS:
            values += [*value, *value.values()]
