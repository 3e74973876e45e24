"""`Reading`: shares the work on values and modules between the digests of several functions.

"Plain" data is None, numbers, strings and bytes, and builtin containers of these. `canonical` writes it as bytes, with
dicts sorted, and a "=" in front marks such bytes as a value. Any other object is read as `pickle` would read it.
"""

from __future__ import annotations

import copyreg
from collections.abc import Iterator, Sequence
from fractions import Fraction
from itertools import chain
from pickle import PickleBuffer
from typing import Any, NamedTuple

from hexdag_lab.core.base.canon import canonical, digest, order_of

from .imported_modules import Module, find_module
from .live_objects import is_live

TRIES = 10  #: for an object that other threads change while it is read
LARGE = 4096  #: bytes from which a value is hashed once, and not with each object that holds it

_MAX_DEPTH = 50  #: levels of containers in plain data
_FEW_ITEMS, _MAX_REPEATS = 1_000_000, 10_000  #: plain data with more items repeats each at most so often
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

    Values are kept by `id`, together with the value itself so that no id is used twice.

    Attributes:
        left_out: The globals that a node's `setup=` assigns, by module and name. They are neither hashed nor sent.
        skips_reruns: Whether recipes leave out each definition that was only run again. Stored digests have some.
        is_whole: For the values that were searched, whether all their content can be hashed.
        picklable: The objects of libraries for language models that are no clients, and their parts.
    """

    def __init__(self, left_out: frozenset[tuple[str, str]] = frozenset(), *, skips_reruns: bool = False) -> None:
        self.left_out = left_out
        self.skips_reruns = skips_reruns
        self.picklable: dict[int, Any] = {}
        self.is_whole: dict[int, tuple[Any, bool]] = {}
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


def is_plain(value: Any) -> bool:
    """Return whether a value and everything in it is of builtin types, so that it can be written out.

    Writing repeats shared parts. So `x = [x, x]`, fifty times over, is not plain, although it has only 100 items."""
    if type(value) in _SCALARS:
        return True
    counter = _ItemCounter()
    written = counter.count(value, depth=0)
    return written is not None and written <= max(_FEW_ITEMS, _MAX_REPEATS * counter.distinct)


class _ItemCounter:
    """Counts the items of plain data as they would be written. `distinct` counts those of a shared part once."""

    def __init__(self) -> None:
        self.distinct = 0
        self._counts: dict[tuple[int, int], int] = {}  # by the id of a container and its depth

    def count(self, container: Any, depth: int) -> int | None:
        """Return the number of items in a container, at any depth; None if it is not plain."""
        kind = type(container)
        if depth > _MAX_DEPTH or (kind is not dict and kind not in _SEQUENCES):
            return None
        if (known := self._counts.get((id(container), depth))) is not None:
            return known
        total = len(container)
        self.distinct += total
        for item in chain(container, container.values()) if kind is dict else container:
            if type(item) not in _SCALARS:
                inner = self.count(item, depth + 1)
                if inner is None:
                    return None
                total += inner
        self._counts[id(container), depth] = total
        return total


def has_more_items(value: Any, most: int) -> bool:
    """Return whether nested containers have over `most` items, with repeats. A cyclic one has. This ends early."""
    items = [value]
    for item in items:  # grows during the loop
        if isinstance(item, frozendict):
            items.append(dict(item))
        elif isinstance(item, dict | list | tuple | set | frozenset):
            if len(items) + len(item) > most + 1:
                return True
            items += dict.values(item) if isinstance(item, dict) else item
    return False


def _plain_bytes(value: Any) -> Plain | None:
    """Return the bytes of plain data, without and with the order of its dicts; None for any other value."""
    if not is_plain(value):
        return None
    unordered, order = b"=" + canonical(value), order_of(value)  # the order is empty if all dicts are sorted
    return Plain(unordered, ordered=unordered + order if order else unordered)


def _reduce(value: Any) -> Any:
    """Return what `pickle` would rebuild an object from: a name, or a list of parts; None if that fails."""
    if is_live(value):
        return None
    value = _as_unused(value)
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


def _as_unused(value: Any) -> Any:
    """Return a semaphore or lock of asyncio as it was before a task waited for it, which ties it to an event loop."""
    kind = type(value)
    if kind.__module__ != "asyncio.locks" or not kind.__name__.endswith(("Lock", "Semaphore")):
        return value
    if "_loop" not in vars(value):
        return value
    return kind() if kind.__name__ == "Lock" else kind(getattr(value, "_bound_value", value._value))


def _normalized(part: Any) -> Any:
    """Return a part of a reduced object in a repeatable form: attributes sorted by name, an iterator as a list."""
    if type(part) is dict and all(type(key) is str for key in part):
        return dict(sorted(part.items()))
    return list(part) if isinstance(part, Iterator) else part
