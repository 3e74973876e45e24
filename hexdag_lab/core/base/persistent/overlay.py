"""A persistent map for derived data that needs no digest: a stack of dicts, the newest and smallest on top.

Versions share the dicts, which never change once they are in a map. An edit adds its changes as a new top layer, or
merges them into a small top layer. A layer that has grown to half the size of the one below is merged with it. So there
are at most log2(n) layers, each change is copied O(log n) times, and a read costs little more than in a dict
(the logarithmic method: Bentley and Saxe, Decomposable Searching Problems, J. Algorithms 1, 1980).
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from typing import Any, TypeVar, overload

from hexdag_lab.core.base.codec import decode, encode, register

V = TypeVar("V")
T = TypeVar("T")
Layers = tuple[Mapping[str, V | None], ...]

SMALL_LAYER = (
    8  #: below this size, a layer is copied into the new top one, which is faster than one more layer to search
)


class LayeredMap(Mapping[str, V]):
    """An immutable mapping from text to values; `update` returns a new one. `len` is O(n)."""

    __slots__ = ("_layers",)

    def __init__(self, items: dict[str, V]) -> None:
        """Keeps the dict itself, not a copy: do not change it afterwards."""
        self._layers: Layers[V] = (items,)  # the newest first; None for a deleted key

    @overload
    def get(self, key: str, /) -> V | None: ...
    @overload
    def get(self, key: str, /, default: V | T) -> V | T: ...
    def get(self, key: str, /, default: Any = None) -> Any:
        for layer in self._layers:
            if key in layer:
                found = layer[key]
                return default if found is None else found
        return default

    def __getitem__(self, key: str) -> V:
        for layer in self._layers:
            if key in layer:
                if (found := layer[key]) is not None:
                    return found
                break
        raise KeyError(key)

    def set(self, key: str, value: V) -> LayeredMap[V]:
        """A map in which `key` has `value`."""
        return self.update({key: value})

    def delete(self, key: str) -> LayeredMap[V]:
        """A map without `key`."""
        return self.update({key: None})

    def update(self, changes: Mapping[str, V | None]) -> LayeredMap[V]:
        """A map with these changes; None deletes a key. Keeps the dict itself: do not change it afterwards."""
        if not changes:
            return self
        layers = self._layers
        if len(layers) > 1 and len(layers[0]) < SMALL_LAYER:
            changes, layers = {**layers[0], **changes}, layers[1:]
        else:  # merged in this map too, so that several edits of it merge only once
            self._layers = layers = _settled(layers)
        new: LayeredMap[V] = LayeredMap.__new__(LayeredMap)
        new._layers = (changes, *layers)
        return new

    def diff(self, other: LayeredMap[V]) -> Iterator[tuple[str, V | None, V | None]]:
        """(key, value here, value there) for each key whose values are not the same object; None where it is missing.

        Takes O(edits) if one map was made from the other by a few edits, else O(n)."""
        mine, theirs = list(self._layers), list(other._layers)
        while mine and theirs and mine[-1] is theirs[-1]:
            del mine[-1], theirs[-1]
        for key in dict.fromkeys(key for layer in (*mine, *theirs) for key in layer):
            here, there = self.get(key), other.get(key)
            if here is not there:
                yield key, here, there

    def __iter__(self) -> Iterator[str]:
        return (key for key, _ in self.items())

    def __eq__(self, other: object) -> bool:
        return isinstance(other, LayeredMap) and (self is other or dict(self.items()) == dict(other.items()))

    __hash__ = None  # type: ignore[assignment]  # tests compare it, but nothing uses it as a key

    def values(self) -> Iterator[V]:  # type: ignore[override]  # an iterator, not a view
        return (value for _, value in self.items())

    def __contains__(self, key: object) -> bool:
        return isinstance(key, str) and self.get(key) is not None

    def __len__(self) -> int:
        return len(_merged(self._layers)[0])

    def __reduce__(self) -> tuple[Any, ...]:
        return LayeredMap, (dict(self.items()),)

    def items(self) -> Iterator[tuple[str, V]]:  # type: ignore[override]  # an iterator, not a view
        """All keys and values, in no particular order."""
        return iter(_merged(self._layers)[0].items())  # type: ignore[arg-type]  # merged, it has no marks of deleted keys


def _settled[V](layers: Layers[V]) -> Layers[V]:
    """The same map with each layer at least twice as large as the one above it."""
    end, above = 1, len(layers[0])
    while end < len(layers) and above * 2 > len(layers[end]):
        above += len(layers[end])
        end += 1
    if end == 1:
        return layers
    return (*_merged(layers[:end], last=end == len(layers)), *layers[end:])


def _merged[V](layers: Layers[V], last: bool = True) -> Layers[V]:
    """The layers merged into one. If there are none below (`last`), the marks of deleted keys are dropped."""
    if len(layers) == 1:
        return layers
    merged: dict[str, V | None] = {}
    for layer in reversed(layers):
        merged |= layer
    if last:
        for key in [key for key, value in merged.items() if value is None]:
            del merged[key]
    return (merged,)


register(LayeredMap, "Overlay", lambda v: {"v": encode(dict(v.items()))}, lambda d: LayeredMap(dict(decode(d["v"]))))
