"""`Reading`: shares the work on values and modules between the digests of several functions."""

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
        """Return the bytes of a value; None unless it and everything in it is of builtin types."""
        kind = type(value)
        if kind in _SMALL:
            data = b"=" + canonical(value)
            return Plain(data, data)
        if kind not in _SCALARS and kind not in _SEQUENCES and kind is not dict:
            return None
        if id(value) not in self._plain:
            self._plain[id(value)] = value, _plain(value)
        return self._plain[id(value)][1]

    def reduced(self, value: Any) -> Any:
        """Return what `pickle` would rebuild an object from: a name, or parts; None if it cannot be pickled."""
        if id(value) not in self._reduced:
            self._reduced[id(value)] = value, _reduced(value)
        return self._reduced[id(value)][1]

    def module(self, name: str, home: str) -> Module | None:
        """See `find_module`."""
        if (name, home) not in self._modules:
            self._modules[name, home] = find_module(name, home)
        return self._modules[name, home]

    def digest_of_buffer(self, buffer: PickleBuffer) -> bytes:
        return self._once(buffer, b"buffer", buffer.raw())  # hashed without a copy

    def digest(self, parts: Sequence[bytes]) -> bytes:
        """Return the same as `canon.digest`, but large parts that were hashed before are not hashed again."""
        if max(map(len, parts)) < LARGE:
            return digest(*parts)
        key = digest(*[b"=" + part if len(part) < LARGE else b"#" + self._once(part, part) for part in parts])
        hashed = _WITH_LARGE.get(key)
        if hashed is None:
            if len(_WITH_LARGE) >= _MAX_WITH_LARGE:
                _WITH_LARGE.clear()
            hashed = _WITH_LARGE[key] = digest(*parts)
        return hashed

    def _once(self, value: Any, *parts: bytes | memoryview) -> bytes:
        if id(value) not in self._hashed:
            self._hashed[id(value)] = value, digest(*parts)
        return self._hashed[id(value)][1]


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


def _plain(value: Any) -> Plain | None:
    if not is_plain(value):
        return None
    data, order = b"=" + canonical(value), order_of(value)
    return Plain(data, data + order if order else data)


def _reduced(value: Any) -> Any:
    reduce = copyreg.dispatch_table.get(type(value))
    for _ in range(TRIES):
        try:
            reduced = value.__reduce_ex__(5) if reduce is None else reduce(value)
            return reduced if isinstance(reduced, str) else [_settled(part) for part in reduced]
        except RuntimeError:  # another thread has changed it meanwhile
            continue
        except Exception:  # runs code of the user's class
            break
    return None


def _settled(part: Any) -> Any:
    """Return a part of a reduced object. The order in which its attributes were set does not count."""
    if type(part) is dict and all(type(key) is str for key in part):
        return dict(sorted(part.items()))
    return list(part) if isinstance(part, Iterator) else part
