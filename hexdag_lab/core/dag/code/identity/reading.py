"""`Reading`: shares the work on values and modules between the digests of several functions.

"Plain" data is None, numbers, strings and bytes, and builtin containers of these. `canonical` writes it as bytes, with
dicts sorted, and a "=" in front marks such bytes as a value. Any other object is read as `pickle` would read it.
"""

from __future__ import annotations

import copyreg
from collections.abc import Iterator, Sequence
from fractions import Fraction
from pickle import PickleBuffer
from typing import Any, NamedTuple

from ....base.canon import canonical, digest, order_of
from .imported_modules import Module, find_module

TRIES = 10  #: for an object that other threads change while it is read
LARGE = 4096  #: bytes from which a value is hashed once, and not with each object that holds it

_SCALARS = frozenset({type(None), bool, int, float, complex, str, bytes, Fraction})
_SMALL = _SCALARS - {str, bytes}
_SEQUENCES = frozenset({list, tuple, set, frozenset})

# The digests of descriptions with large parts, by the digests of those parts. It outlives a reading.
_WITH_LARGE: dict[bytes, bytes] = {}
_MAX_WITH_LARGE = 10_000


class Plain(NamedTuple):
    """Plain data as bytes: without and with the order of its dicts. The same object twice if all are sorted."""

    unordered: bytes
    ordered: bytes


class Reading:
    """One look at the values of a process. Each value is read once, so use a reading only while none can change.

    Values are kept by `id`, together with the value itself so that no id is used twice."""

    def __init__(self) -> None:
        self._plain: dict[int, tuple[Any, Plain | None]] = {}
        self._reduced: dict[int, tuple[Any, Any]] = {}
        self._hashed: dict[int, tuple[Any, bytes]] = {}
        self._modules: dict[tuple[str, str], Module | None] = {}

    def plain(self, value: Any) -> Plain | None:
        """Return plain data as bytes, both without and with the order of its dicts; None for any other value."""
        kind = type(value)
        if kind in _SMALL:  # None or a number, which is not worth caching
            data = b"=" + canonical(value)
            return Plain(unordered=data, ordered=data)
        if kind not in _SCALARS and kind not in _SEQUENCES and kind is not dict:
            return None
        if id(value) not in self._plain:
            self._plain[id(value)] = value, _plain_bytes(value)  # holds the value, so its id is not reused
        _, plain = self._plain[id(value)]
        return plain

    def reduced(self, value: Any) -> Any:
        """Return what `pickle` would rebuild an object from: a name, or parts; None if it cannot be pickled."""
        if id(value) not in self._reduced:
            self._reduced[id(value)] = value, _reduce(value)
        _, reduced = self._reduced[id(value)]
        return reduced

    def module(self, name: str, home: str) -> Module | None:
        """Return the module of this name as `find_module` does, but search for it only once."""
        if (name, home) not in self._modules:
            self._modules[name, home] = find_module(name, home)
        return self._modules[name, home]

    def digest_of_buffer(self, buffer: PickleBuffer) -> bytes:
        """Return the digest of a buffer, such as the memory of an array, without copying it."""
        return self._cached_digest(buffer, b"buffer", buffer.raw())

    def digest(self, parts: Sequence[bytes]) -> bytes:
        """Return the digest of some parts. If one is large, the result is cached, so that it is not hashed again."""
        if max(map(len, parts)) < LARGE:
            return digest(*parts)
        cache_key = digest(*map(self._shortened, parts))
        if (hashed := _WITH_LARGE.get(cache_key)) is None:
            if len(_WITH_LARGE) >= _MAX_WITH_LARGE:
                _WITH_LARGE.clear()
            hashed = _WITH_LARGE[cache_key] = digest(*parts)
        return hashed

    def _shortened(self, part: bytes) -> bytes:
        """Return a small part itself, and the digest of a large one. The first byte tells the two apart."""
        if len(part) < LARGE:
            return b"=" + part
        return b"#" + self._cached_digest(part, part)

    def _cached_digest(self, value: Any, *parts: bytes | memoryview) -> bytes:
        """Return the digest of `parts`, which are the content of `value`. It is computed once for each value."""
        if id(value) not in self._hashed:
            self._hashed[id(value)] = value, digest(*parts)
        _, hashed = self._hashed[id(value)]
        return hashed


def is_plain(value: Any, depth: int = 0) -> bool:
    """Return whether a value and everything in it is of builtin types."""
    kind = type(value)
    if kind in _SCALARS:
        return True
    if depth > 50:
        return False
    if kind in _SEQUENCES:
        return all(is_plain(item, depth + 1) for item in value)
    return kind is dict and all(is_plain(part, depth + 1) for pair in value.items() for part in pair)


def _plain_bytes(value: Any) -> Plain | None:
    """Return the bytes of plain data, without and with the order of its dicts; None for any other value."""
    if not is_plain(value):
        return None
    unordered, order = b"=" + canonical(value), order_of(value)  # the order is empty if all dicts are sorted
    return Plain(unordered, ordered=unordered + order if order else unordered)


def _reduce(value: Any) -> Any:
    """Return what `pickle` would rebuild an object from: a name, or a list of parts; None if that fails."""
    registered_reducer = copyreg.dispatch_table.get(type(value))
    for _ in range(TRIES):
        try:
            reduced = value.__reduce_ex__(5) if registered_reducer is None else registered_reducer(value)
            return reduced if isinstance(reduced, str) else [_normalized(part) for part in reduced]
        except RuntimeError:  # another thread has changed it meanwhile
            continue
        except Exception:  # the code of the user's class may raise anything
            break
    return None


def _normalized(part: Any) -> Any:
    """Return a part of a reduced object in a repeatable form: attributes sorted by name, an iterator as a list."""
    if type(part) is dict and all(type(key) is str for key in part):
        return dict(sorted(part.items()))
    return list(part) if isinstance(part, Iterator) else part
