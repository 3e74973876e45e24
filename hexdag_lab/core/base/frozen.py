"""An immutable dict: hashable by content, picklable, with sorted keys."""

from __future__ import annotations

from collections.abc import Collection, Iterable, Mapping
from typing import Any, NoReturn, Self, TypeVar

from .canon import hash_of

V = TypeVar("V")


class FrozenDict(dict[str, V]):
    """An immutable `dict[str, V]`; equal to a dict of the same content."""

    __slots__ = ()

    def __init__(self, items: Mapping[str, V] | Iterable[tuple[str, V]] = ()) -> None:
        found = items if type(items) is dict else dict(items)
        dict.__init__(self, sorted(found.items()) if len(found) > 1 else found)

    def updated(self, changes: Mapping[str, V]) -> Self:
        """A copy with other values for some keys. It is only sorted again if there is a new key."""
        both = {**self, **changes}
        if len(both) > len(self):
            return type(self)(both)
        new = type(self).__new__(type(self))
        dict.update(new, both)
        return new

    def without(self, keys: Collection[str]) -> FrozenDict[V]:
        """The same without some keys, which it need not have."""
        if not self:
            return self
        new: FrozenDict[V] = FrozenDict()
        dict.update(new, self)
        for key in keys if len(keys) < len(self) else [key for key in self if key in keys]:
            dict.pop(new, key, None)
        return new

    def __hash__(self) -> int:  # type: ignore[override]  # a dict has no hash
        return hash(hash_of(self))

    def __reduce__(self) -> tuple[Any, ...]:
        return FrozenDict, (dict(self),)

    def _frozen(self, *_: Any, **__: Any) -> NoReturn:
        raise TypeError("this mapping is immutable; make a new one: {**old, key: value}")

    __setitem__ = __delitem__ = __ior__ = _frozen
    clear = pop = popitem = setdefault = update = _frozen
