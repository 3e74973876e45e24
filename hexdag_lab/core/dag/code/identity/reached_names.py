"""Short digests of a function alone, and of each thing that it reaches by name. They tell a user what has changed.

A short digest covers one thing without the named things below it. So a changed constant changes its own short digest,
and not those of the helpers that use it.
"""

from __future__ import annotations

import sys
from collections.abc import Iterable, Iterator, Mapping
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
    """Return the digest of the syntax tree, the defaults and the text of the decorators of a walk's function."""
    root, written = whole.root, as_written(whole.root)
    source = source_of(written) if isinstance(written, FunctionType) else None
    given: list[Any] = [root.args, root.keywords] if isinstance(root, partial) else []
    if source is None:
        given.append(_Alone(written, whole, "").digest())
    elif written.__defaults__ or written.__kwdefaults__:
        given += [written.__defaults__, written.__kwdefaults__]
    text = (source.tree, source.decorators) if source else ()
    return digest(*text, _Alone(given, whole, "").digest() if given else b"")[:OWN_SIZE]


def decorators_of(fn: Any) -> bytes:
    """Return the syntax trees of the decorators that made a callable, without `@node`."""
    return _decorators(as_written(fn))


def reached_digests(whole: FullDigest) -> tuple[tuple[str, str], ...]:
    """Return the names that a walk's function reaches with their hexadecimal digests, sorted."""
    if len(whole.met) == 1 and not whole.extended:  # it uses plain data at most, like the many nodes of a loop
        used = sorted(whole.latest.items())[:MOST_NAMES]
        return tuple((name, _short({whole.reading.digest([whole.refer(value)])})) for name, value in used)
    root, written = whole.root, as_written(whole.root)
    module = module_of(written)
    todo = [("", written)]
    if root is not written:  # the code of its decorators
        todo.append((root.__code__.co_qualname.partition(".")[0] if isinstance(root, FunctionType) else "", root))
    seen: set[tuple[str, int]] = set()
    digests: dict[str, set[bytes]] = {}
    for name, value in todo:  # grows during the loop
        # Skip what was hashed before, a recursive call of the function itself, and new names beyond the limit.
        if (
            (name, id(value)) in seen
            or (seen and value is written)
            or (len(digests) >= MOST_NAMES and name not in digests)
        ):
            continue
        seen.add((name, id(value)))
        walk = _Alone(value, whole, module)
        own = walk.digest()
        if name:
            digests.setdefault(name, set()).add(own)
        todo += walk.names_met
    return tuple((name, _short(digests[name])) for name in sorted(digests))


def _short(digests: set[bytes]) -> str:
    return digest(*sorted(digests))[:NAMED_SIZE].hex()


class _Alone(FullDigest):
    """Walks over one value, and stops at whatever has a name. `names_met` collects those names with their values."""

    def __init__(self, value: Any, whole: FullDigest, module: str) -> None:
        super().__init__(whole.root, whole.reading, whole.given)
        self.start, self.module = value, module
        self.names_met: list[tuple[str, Any]] = []

    def digest(self) -> bytes:
        return self.reading.digest([self.refer_named(self.start), *self.described()])

    def label(self, name: str, module: str) -> str:
        return name if module in (self.module, "__main__") else f"{module}.{name}"

    def refer_reached(self, reached: Mapping[str, Any], module: str) -> Iterable[bytes]:
        for name in sorted(reached):
            value = plain_function(reached[name])
            if name.startswith(IMPORT):
                self.names_met.append((name.split()[1], value))
            elif self.is_wrapped(value):  # the user does not know the name that a decorator has for it
                self.names_met.append((self.label(value.__code__.co_qualname, module_of(value)), value))
            else:
                self.names_met.append((name if "." in name else self.label(name, module), value))
        return ()

    def is_wrapped(self, value: Any) -> bool:
        return isinstance(value, FunctionType) and bool(_decorators(value)) and self.is_own(value)

    def release(self, module: str) -> bytes:
        package = module.partition(".")[0]
        if package not in sys.stdlib_module_names and not self.is_own_module(sys.modules.get(module)):
            self.names_met.append((package, super().release(package)))
        return module.encode()

    def shell_release(self) -> bytes:
        return SHELL.encode()

    def describe(self, value: Any) -> list[bytes]:
        if value is not self.start and isinstance(value, FunctionType | type) and self.is_own(value):
            name = value.__qualname__ if isinstance(value, type) else value.__code__.co_qualname
            if "<" not in name:
                self.names_met.append((self.label(name, module_of(value)), value))
                return [b"named", name.encode()]
        return super().describe(value)


def as_written(fn: Any) -> Any:
    """Return the function that the user wrote, under its decorators."""
    if type(fn) is FunctionType and not fn.__closure__ and not fn.__dict__:
        return fn
    for _ in range(_MOST_WRAPPERS):
        inner = next(_wrapped(fn), None)
        if inner is None:
            break
        fn = plain_function(inner)
    return fn


def _wrapped(fn: Any) -> Iterator[Any]:
    if isinstance(fn, partial):
        yield fn.func
    elif hasattr(fn, "__wrapped__"):
        yield fn.__wrapped__
    elif isinstance(fn, FunctionType) and fn.__closure__ and not _decorators(fn):  # a wrapper without `functools.wraps`
        yield from filter(_decorators, cells_of(fn).values())


def _decorators(fn: Any) -> bytes:
    source = source_of(fn) if isinstance(fn, FunctionType) else None
    return source.decorators if source else b""
