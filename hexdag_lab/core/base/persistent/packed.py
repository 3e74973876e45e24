"""`PackedMap`: a persistent map that compresses its older values, for records that are many and seldom read again.

As objects, the records of one model call take several kilobytes. A map with few keys never packs anything.
"""

from __future__ import annotations

import pickle
import zlib
from collections.abc import Iterable, Iterator, Mapping
from functools import lru_cache
from typing import Any, TypeVar, overload

from .overlay import LayeredMap

V = TypeVar("V")
T = TypeVar("T")

GENERATION = 512  #: keys; the latest two generations are not packed
PAGE = 64  #: values that are packed, and read, together
_EMPTY = LayeredMap[Any]({})


class _Page[V]:
    """Some packed values. It unpickles only what it has pickled itself."""

    __slots__ = ("_data", "_values")

    def __init__(self, data: bytes) -> None:
        self._data = data
        self._values: dict[str, V] | None = None

    def read(self, *, keep: bool = False) -> dict[str, V]:
        values = self._values or _unpack(self._data)
        if keep:
            self._values = values
        return values

    def __reduce__(self) -> tuple[Any, ...]:
        return _Page, (self._data,)


@lru_cache(maxsize=16)
def _unpack(data: bytes) -> dict[str, Any]:
    values: dict[str, Any] = pickle.loads(zlib.decompress(data))
    return values


class PackedMap(Mapping[str, V]):
    """An immutable mapping from text to immutable values, which come back equal but not identical.

    After `items` or `values`, all stay unpacked: a screen that lists them does so several times a second."""

    __slots__ = ("_count", "_old", "_pages", "_young")

    def __init__(
        self,
        young: LayeredMap[V] = _EMPTY,
        count: int = 0,
        old: LayeredMap[V] = _EMPTY,
        pages: LayeredMap[_Page[V]] = _EMPTY,
    ) -> None:
        self._young, self._count, self._old, self._pages = young, count, old, pages

    @overload
    def get(self, key: str, /) -> V | None: ...
    @overload
    def get(self, key: str, /, default: V | T) -> V | T: ...
    def get(self, key: str, /, default: Any = None) -> Any:
        if (value := self._young.get(key)) is not None or (value := self._old.get(key)) is not None:
            return value
        page = self._pages.get(key)
        return default if page is None else page.read()[key]

    def __getitem__(self, key: str) -> V:
        if (value := self.get(key)) is None:
            raise KeyError(key)
        return value

    def set(self, key: str, value: V) -> PackedMap[V]:
        """Return a map in which `key` has `value`."""
        count = self._count + (self._young.get(key) is None)
        if count <= GENERATION:
            return PackedMap(self._young.set(key, value), count, self._old, self._pages)
        unchanged = [item for item in self._old.items() if item[0] not in self._young]
        pages: dict[str, _Page[V]] = {}
        for start in range(0, len(unchanged), PAGE):
            values = dict(unchanged[start : start + PAGE])
            pages |= dict.fromkeys(values, _Page(zlib.compress(pickle.dumps(values))))
        return PackedMap(LayeredMap({key: value}), 1, LayeredMap(dict(self._young.items())), self._pages.update(pages))

    def delete(self, *keys: str) -> PackedMap[V]:
        """Return a map without some keys."""
        gone: dict[str, None] = dict.fromkeys(keys)
        count = self._count - sum(key in self._young for key in gone)
        return PackedMap(self._young.update(gone), count, self._old.update(gone), self._pages.update(gone))

    def items(self) -> Iterator[tuple[str, V]]:  # type: ignore[override]  # an iterator, as in `LayeredMap`
        values = {key: page.read(keep=True)[key] for key, page in self._pages.items()}
        values.update(self._old.items())
        values.update(self._young.items())
        return iter(values.items())

    def values(self) -> Iterator[V]:  # type: ignore[override]  # as above
        return (value for _, value in self.items())

    def __iter__(self) -> Iterator[str]:
        return iter(dict.fromkeys((*self._pages, *self._old, *self._young)))

    def __len__(self) -> int:
        return sum(1 for _ in self)

    def __bool__(self) -> bool:
        return self._count > 0 or len(self) > 0


class PartlyPacked(LayeredMap[V]):
    """A `LayeredMap` in which chosen values are packed. After `items` or `values`, they stay unpacked until `pack`."""

    __slots__ = ("_stored", "_unpacked")

    def __init__(self, stored: LayeredMap[Any], unpacked: dict[_Page[V], dict[str, V]] | None = None) -> None:
        self._stored = stored  # it has a page in place of each packed value
        self._layers = stored._layers
        self._unpacked = {} if unpacked is None else unpacked

    def get(self, key: str, /, default: Any = None) -> Any:
        value = self._stored.get(key, default)
        if isinstance(value, _Page):
            return (self._unpacked.get(value) or value.read())[key]
        return value

    def __getitem__(self, key: str) -> V:
        value: V | None = self.get(key)
        if value is None:
            raise KeyError(key)
        return value

    def update(self, changes: Mapping[str, V | None]) -> LayeredMap[V]:
        return PartlyPacked(self._stored.update(changes), self._unpacked)

    def items(self) -> Iterator[tuple[str, V]]:  # type: ignore[override]  # an iterator, as in `LayeredMap`
        for key, value in self._stored.items():
            if not isinstance(value, _Page):
                yield key, value
                continue
            if value not in self._unpacked:
                self._unpacked[value] = value.read()
            yield key, self._unpacked[value][key]

    def __reduce__(self) -> tuple[Any, ...]:
        return PartlyPacked, (self._stored,)


def pack[V](values: LayeredMap[V], keys: Iterable[str]) -> LayeredMap[V]:
    """Return an equal map in which the values of some keys are packed together. Unknown keys are skipped."""
    chosen = {key: values[key] for key in keys if key in values}
    if not chosen:
        return values
    stored: LayeredMap[Any] = values._stored if isinstance(values, PartlyPacked) else values
    return PartlyPacked(stored.update(dict.fromkeys(chosen, _Page(zlib.compress(pickle.dumps(chosen))))))
