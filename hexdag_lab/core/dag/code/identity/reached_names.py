"""Short digests of a function alone, and of each thing that it reaches by name. They tell a user what has changed.

A short digest covers one thing without the named things below it. So a changed constant changes its own short digest,
and not those of the helpers that use it. `whole` is always the finished walk that hashed the function with all it uses.
"""

from __future__ import annotations

import sys
from collections.abc import Iterable, Mapping
from functools import partial
from types import FunctionType
from typing import Any

from ....base.canon import digest
from ..references import cells_of, module_of, plain_function
from .definition_source import source_of
from .full_digest import IMPORT, SHELL, FullDigest

OWN_SIZE, NAMED_SIZE = 8, 4  #: bytes of the short digests
MOST_NAMES = 100  #: names that are kept for one function, the nearest first
_MOST_WRAPPERS = 20


def own_digest(whole: FullDigest) -> bytes:
    """Return the short digest of a function alone: of its syntax tree, its decorators and its preset arguments."""
    root, function = whole.root, as_written(whole.root)
    source = source_of(function) if isinstance(function, FunctionType) else None
    values: list[Any] = [root.args, root.keywords] if isinstance(root, partial) else []
    if source is None:  # the object itself has to stand in for its text
        values.append(_Alone(function, whole).digest())
    elif function.__defaults__ or function.__kwdefaults__:
        values += [function.__defaults__, function.__kwdefaults__]
    syntax = (source.tree, source.decorators) if source else ()
    values_digest = _Alone(values, whole).digest() if values else b""
    return digest(*syntax, values_digest)[:OWN_SIZE]


def reached_digests(whole: FullDigest) -> tuple[tuple[str, str], ...]:
    """Return (name, hexadecimal digest) for each thing that a function reaches, sorted by name."""
    if len(whole.met) == 1 and not whole.extended:  # a shortcut: the walk met only the function and plain data
        constants = sorted(whole.last_reached.items())[:MOST_NAMES]
        return tuple((name, _short({whole.reading.digest([whole.refer(value)])})) for name, value in constants)
    root, function = whole.root, as_written(whole.root)
    module = module_of(function)
    todo = [("", function)]  # a value without a name is searched, but not listed in the result
    if root is not function:  # `root` is a wrapper, and is listed under the name of the decorator that made it
        decorator = root.__code__.co_qualname.partition(".")[0] if isinstance(root, FunctionType) else ""
        todo.append((decorator, root))
    seen: set[tuple[str, int]] = set()
    digests: dict[str, set[bytes]] = {}  # one name may stand for several values
    for name, value in todo:  # grows during the loop
        is_recursive_call = value is function and bool(seen)
        is_over_limit = len(digests) >= MOST_NAMES and name not in digests
        if (name, id(value)) in seen or is_recursive_call or is_over_limit:
            continue
        seen.add((name, id(value)))
        walk = _Alone(value, whole, module)
        value_digest = walk.digest()
        if name:
            digests.setdefault(name, set()).add(value_digest)
        todo += walk.names_met
    return tuple((name, _short(digests[name])) for name in sorted(digests))


def _short(digests: set[bytes]) -> str:
    """Return one short hexadecimal digest for the digests of all values that share a name."""
    return digest(*sorted(digests))[:NAMED_SIZE].hex()


class _Alone(FullDigest):
    """Walks over one value, and stops at whatever has a name. `names_met` collects those names with their values."""

    def __init__(self, value: Any, whole: FullDigest, module: str = "") -> None:
        super().__init__(whole.root, whole.reading, whole.given)
        self.start, self.module = value, module  # the module is that of the node's function
        self.names_met: list[tuple[str, Any]] = []

    def digest(self) -> bytes:
        """Return the digest of the value alone, and fill `names_met`."""
        return self.reading.digest([self.refer_named(self.start), *self.described()])

    def label(self, name: str, module: str) -> str:
        """Return a name as the user sees it: with its module in front, unless that is the node's or the main one."""
        return name if module in (self.module, "__main__") else f"{module}.{name}"

    def refer_reached(self, reached: Mapping[str, Any], module: str) -> Iterable[bytes]:
        """Add what a definition uses by name to `names_met`. Return nothing, so that it stays out of the digest."""
        for name in sorted(reached):
            value = plain_function(reached[name])
            if name.startswith(IMPORT):
                label = name.split()[1]  # "helpers.clean" for "import helpers.clean as loaded"
            elif self.is_decorated(value):  # `name` is a decorator's variable, which the user does not know
                label = self.label(value.__code__.co_qualname, module_of(value))
            else:
                label = name if "." in name else self.label(name, module)
            self.names_met.append((label, value))
        return ()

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


def as_written(fn: Any) -> Any:
    """Return the function that the user wrote, under its decorators."""
    if type(fn) is FunctionType and not fn.__closure__ and not fn.__dict__:  # it holds nothing, so it wraps nothing
        return fn
    for _ in range(_MOST_WRAPPERS):
        if (inner := _wrapped_by(fn)) is None:
            break
        fn = plain_function(inner)
    return fn


def _wrapped_by(fn: Any) -> Any:
    """Return the callable directly inside a `partial` or a decorator's wrapper; None if `fn` is neither."""
    if isinstance(fn, partial):
        return fn.func
    if hasattr(fn, "__wrapped__"):
        return fn.__wrapped__
    if isinstance(fn, FunctionType) and fn.__closure__ and not decorators_of(fn):
        # A wrapper without `functools.wraps` has the decorated function in its closure.
        return next((value for value in cells_of(fn).values() if decorators_of(value)), None)
    return None


def decorators_of(fn: Any) -> bytes:
    """Return the syntax trees of the decorators above a function's `def`; empty if it has none, or no source."""
    source = source_of(fn) if isinstance(fn, FunctionType) else None
    return source.decorators if source else b""
