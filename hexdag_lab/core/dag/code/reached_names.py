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

from ...base.canon import digest
from .content_digest import ContentDigest, cells_of, module_of, plain_function
from .source_text import source_of

OWN_SIZE, NAMED_SIZE = 8, 4  #: bytes of the short digests
MOST_NAMES = 100  #: names that are kept for one function, the nearest first
_MOST_WRAPPERS = 20


class Names:
    """The short digests of one function."""

    def __init__(self, root: Any) -> None:
        self._root, self._written = root, _as_written(root)
        self._module = module_of(self._written)
        self._walk = _Alone(self._written, root, self._module)
        self._own = self._walk.digest()

    def own(self) -> bytes:
        """The digest of the function's syntax tree, its defaults and the text of its decorators."""
        arguments = (self._root.args, self._root.keywords) if isinstance(self._root, partial) else ()
        given = _Alone(arguments, self._root, self._module).digest() if arguments else b""
        return digest(self._own, _decorators(self._written), given)[:OWN_SIZE]

    def reached(self) -> tuple[tuple[str, str], ...]:
        """The names that the function reaches with their hexadecimal digests, sorted."""
        todo = list(self._walk.found)
        if self._root is not self._written:  # the code of its decorators
            name = self._root.__code__.co_qualname if isinstance(self._root, FunctionType) else ""
            todo.append((name.partition(".")[0], self._root))
        seen: set[tuple[str, int]] = set()
        found: dict[str, list[bytes]] = {}
        for name, value in todo:  # grows during the loop
            if (name, id(value)) in seen or value is self._written or (len(found) >= MOST_NAMES and name not in found):
                continue
            seen.add((name, id(value)))
            walk = _Alone(value, self._root, self._module)
            mark = walk.digest()
            if name:
                found.setdefault(name, []).append(mark)
            todo += walk.found
        return tuple((name, digest(*sorted(set(found[name]))).hex()[: 2 * NAMED_SIZE]) for name in sorted(found))


class _Alone(ContentDigest):
    """Walks over one value, and stops at whatever has a name. `found` collects those names with their values."""

    def __init__(self, value: Any, root: Any, module: str) -> None:
        super().__init__(root)
        self.start, self.module = value, module
        self.found: list[tuple[str, Any]] = []

    def digest(self) -> bytes:
        start = self.refer(self.start)
        return digest(start, *self.described())

    def label(self, name: str, module: str) -> str:
        return name if module in (self.module, "__main__") else f"{module}.{name}"

    def refer_reached(self, reached: Mapping[str, Any], module: str) -> Iterable[bytes]:
        for name in sorted(reached):
            value = plain_function(reached[name])
            if self.is_wrapped(value):  # the user does not know the name that a decorator has for it
                self.found.append((self.label(value.__code__.co_qualname, module_of(value)), value))
            else:
                self.found.append((name if "." in name else self.label(name, module), value))
        return ()

    def is_wrapped(self, value: Any) -> bool:
        return isinstance(value, FunctionType) and bool(_decorators(value)) and self.is_own(value)

    def release(self, module: str) -> bytes:
        package = module.partition(".")[0]
        if package not in sys.stdlib_module_names and not self.is_own_module(sys.modules.get(module)):
            self.found.append((package, super().release(package)))
        return module.encode()

    def describe(self, value: Any) -> list[bytes | memoryview]:
        if value is not self.start and isinstance(value, FunctionType | type) and self.is_own(value):
            name = value.__qualname__ if isinstance(value, type) else value.__code__.co_qualname
            if "<" not in name:
                self.found.append((self.label(name, module_of(value)), value))
                return [b"named", name.encode()]
        return super().describe(value)


def _as_written(fn: Any) -> Any:
    """The function that the user wrote, under its decorators."""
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
        yield from (value for value in cells_of(fn).values() if _decorators(value))


def _decorators(fn: Any) -> bytes:
    source = source_of(fn) if isinstance(fn, FunctionType) else None
    return source.decorators if source else b""
