"""Short digests of a function alone, and of each thing that it reaches by name. They tell a user what has changed.

A short digest covers one thing without the named things below it. So a changed constant changes its own short digest,
and not those of the helpers that use it. `whole` is always the finished walk that hashed the function with all it uses.
Its `root` is that function as the node calls it, which may be a `partial` or a decorator's wrapper. To "describe" an
object is to list its content as bytes, and to "refer" to a value is to return the bytes that stand for it in that list.
"""

from __future__ import annotations

import sys
from collections.abc import Iterable, Mapping
from functools import partial
from types import FunctionType
from typing import Any

from hexdag_lab.core.base.canon import digest
from hexdag_lab.core.dag.code.references import module_of, plain_function

from .content_digest import LIMIT
from .definition_source import source_of
from .full_digest import IMPORT, SHELL, FullDigest
from .wrappers import as_written, decorators_of

OWN_SIZE, NAMED_SIZE = 8, 4  #: bytes of the short digests
MOST_NAMES = 100  #: names that are kept for one function, the nearest first
_MAX_OBJECTS = 3 * LIMIT  #: that are described for all names together, since each may lead to the same huge graph


def own_digest(whole: FullDigest) -> bytes:
    """Return the short digest of a function alone: of its syntax tree, its decorators and its preset arguments."""
    function = as_written(whole.root)  # without decorators and `partial`
    preset_values: list[Any] = []
    if isinstance(whole.root, partial):
        preset_values += [whole.root.args, whole.root.keywords]
    source = source_of(function) if isinstance(function, FunctionType) else None
    if source is None:  # there is no text to hash, so the object itself is hashed
        object_digest = _Alone(function, whole).digest()
        return digest(_Alone([*preset_values, object_digest], whole).digest())[:OWN_SIZE]
    if function.__defaults__ or function.__kwdefaults__:
        preset_values += [function.__defaults__, function.__kwdefaults__]
    presets_digest = _Alone(preset_values, whole).digest() if preset_values else b""
    return digest(source.tree, source.decorators, presets_digest)[:OWN_SIZE]


def reached_digests(whole: FullDigest) -> tuple[tuple[str, str], ...]:
    """Return (name, short digest) for each thing that a function reaches: (("LIMIT", "9f2c01ab"), ("clean", …))."""
    uses_only_plain_data = len(whole.queue) == 1 and not whole.exceeds_first_scheme  # the function is all it queued
    digests = _digests_of_constants(whole) if uses_only_plain_data else _digests_by_name(whole)
    return tuple((name, _short(digests[name])) for name in sorted(digests))


def _digests_of_constants(whole: FullDigest) -> dict[str, set[bytes]]:
    """Return the same as `_digests_by_name`, but faster, for a function that uses nothing but plain data."""
    constants = sorted(whole.last_reached.items())[:MOST_NAMES]
    return {name: {whole.reading.digest([whole.refer(value)])} for name, value in constants}


def _digests_by_name(whole: FullDigest) -> dict[str, set[bytes]]:
    """Hash each named thing that a function reaches, the nearest first. One name may stand for several values."""
    function = as_written(whole.root)  # without decorators and `partial`
    module = module_of(function)
    todo = _named_starting_points(whole, function, module)
    seen: set[tuple[str, int]] = set()
    digests: dict[str, set[bytes]] = {}
    objects_left = _MAX_OBJECTS
    for name, value in todo:  # grows during the loop
        if objects_left <= 0:
            break
        is_recursive_call = value is function
        is_over_limit = len(digests) >= MOST_NAMES and name not in digests
        if (name, id(value)) in seen or is_recursive_call or is_over_limit:
            continue
        seen.add((name, id(value)))
        walk = _Alone(value, whole, module)
        value_digest = walk.digest()
        objects_left -= min(len(walk.queue), LIMIT)
        todo += walk.names_met  # the named things that this value uses in turn
        if name:  # a wrapper such as a `partial` has none, so it is searched but not listed
            digests.setdefault(name, set()).add(value_digest)
    return digests


def _named_starting_points(whole: FullDigest, function: Any, module: str) -> list[tuple[str, Any]]:
    """Return (name, value) for the wrapper around `function`, if it has one, and for the things that it names itself.

    A wrapper is named after the decorator that made it. Its name is "" if it is no function, as for a `partial`."""
    walk = _Alone(function, whole, module)
    walk.digest()  # only to fill `names_met`
    wrapper = whole.root
    if wrapper is function:
        return walk.names_met
    decorator_name = ""
    if isinstance(wrapper, FunctionType):
        decorator_name = wrapper.__code__.co_qualname.partition(".")[0]  # "timed" for "timed.<locals>.wrapper"
    return [(decorator_name, wrapper), *walk.names_met]


def _short(digests: set[bytes]) -> str:
    """Return one short hexadecimal digest for the digests of all values that share a name."""
    return digest(*sorted(digests))[:NAMED_SIZE].hex()


class _Alone(FullDigest):
    """Walks over one value, and stops at whatever has a name. `names_met` collects those names with their values."""

    def __init__(self, value: Any, whole: FullDigest, module: str = "") -> None:
        super().__init__(whole.root, whole.reading, whole.param_values)
        self.start, self.module = value, module  # the module is that of the node's function
        self.names_met: list[tuple[str, Any]] = []

    def digest(self) -> bytes:
        """Return the digest of the value alone, and fill `names_met`."""
        return self.reading.digest([self.refer_without_members(self.start), *self.described()])

    def label(self, name: str, module: str) -> str:
        """Return a name as the user sees it: with its module in front, unless that is the node's or the main one."""
        return name if module in (self.module, "__main__") else f"{module}.{name}"

    def refer_reached(self, reached: Mapping[str, Any], module: str) -> Iterable[bytes]:
        """Add what a definition uses by name to `names_met`. Return nothing, so that it stays out of the digest."""
        self.last_reached = reached
        for name in sorted(reached):
            value = plain_function(reached[name])  # the function under a `@node`
            self.names_met.append((self.label_of_used(name, value, module), value))
        return ()

    def label_of_used(self, name: str, value: Any, module: str) -> str:
        """Return the name to show to the user for a value that code in `module` uses under `name`."""
        if name.startswith(IMPORT):
            return name.split()[1]  # "helpers.clean" for "import helpers.clean as loaded"
        if self.is_decorated(value):  # `name` is a variable inside the decorator, such as `fn`, which says nothing
            return self.label(value.__code__.co_qualname, module_of(value))
        if "." in name:  # it has its module in front already
            return name
        return self.label(name, module)

    def is_decorated(self, value: Any) -> bool:
        """Return whether a value is one of the user's functions that is written with a decorator."""
        return isinstance(value, FunctionType) and bool(decorators_of(value)) and self.is_own(value)

    def release(self, module: str) -> bytes:
        """Return only the module's name. The release of an installed package goes to `names_met` instead."""
        package = module.partition(".")[0]
        if package not in sys.stdlib_module_names and not self.is_own_module(sys.modules.get(module)):
            self.names_met.append((package, super().release(package)))
        return module.encode()

    def shell_release(self) -> bytes:
        """Return the name of IPython's module without a release, so that an upgrade shows as no change."""
        return SHELL.encode()

    def describe(self, value: Any) -> list[bytes]:
        """Return the content of a value. The user's other functions and classes give their name, and are noted."""
        if value is not self.start and isinstance(value, FunctionType | type) and self.is_own(value):
            name = value.__qualname__ if isinstance(value, type) else value.__code__.co_qualname
            if "<" not in name:  # "<lambda>" and "f.<locals>.g" are no unique names
                self.names_met.append((self.label(name, module_of(value)), value))
                return [b"named", name.encode()]
        return super().describe(value)
