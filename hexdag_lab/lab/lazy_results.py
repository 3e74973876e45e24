"""`LazyResults`: the dict of a run's results, which loads a large one when it is first used."""

from __future__ import annotations

import threading
from collections.abc import Callable, Iterator, Mapping
from contextlib import suppress
from typing import Any, NoReturn, SupportsIndex
from weakref import WeakKeyDictionary

from hexdag_lab.core.base.errors import HexdagError


class Unread:
    """Stands for a result until it is loaded. All threads then get the same object."""

    def __init__(self, read: Callable[[], Any]) -> None:
        self._read: Callable[[], Any] | None = read
        self._value: Any = None
        self._lock = threading.Lock()

    def value(self) -> Any:
        """Return the result. If it cannot be read, the next call tries again."""
        with self._lock:
            if self._read is not None:
                self._value, self._read = self._read(), None
            return self._value

    def __repr__(self) -> str:
        return "<a large result that is not loaded yet; dict(results) loads all>"


class UnreadResults:
    """The results that a lab has handed out, and that somebody may still use."""

    def __init__(self) -> None:
        self._promised = WeakKeyDictionary[Unread, tuple[str, int]]()
        self._lock = threading.Lock()

    def promise(self, read: Callable[[], Any], run: str, version: int) -> Unread:
        """Return a placeholder for the value of `read()`, a result in a version of a run."""
        unread = Unread(read)
        with self._lock:
            self._promised[unread] = run, version
        return unread

    def load(self, which: Callable[[str, int], bool] = lambda run, version: True) -> None:
        """Load them, because their blobs or workers may go away. Errors are raised where the result is used."""
        with self._lock:
            promised = [unread for unread, origin in self._promised.items() if which(*origin)]
        for unread in promised:
            with suppress(HexdagError, OSError):
                unread.value()


def _value(item: Any) -> Any:
    return item.value() if type(item) is Unread else item


class LazyResults(dict[str, Any]):
    """Results by node. Its copies and pickles are plain dicts."""

    absent: Mapping[str, str] = {}  #: why each of a notebook's nodes that the graph lacks is not in it

    def __missing__(self, name: str) -> NoReturn:
        if name in self.absent:
            raise KeyError(f"{name} has not run: {self.absent[name]}")
        raise KeyError(name)

    def __getitem__(self, name: str) -> Any:
        return _value(super().__getitem__(name))

    def __iter__(self) -> Iterator[str]:
        """With an iterator of its own, Python copies and merges it through `__getitem__`."""
        return super().__iter__()

    def get(self, name: str, default: Any = None, /) -> Any:
        return _value(super().get(name, default))

    def setdefault(self, name: str, default: Any = None, /) -> Any:
        return _value(super().setdefault(name, default))

    def pop(self, name: str, /, *default: Any) -> Any:
        return _value(super().pop(name, *default))

    def popitem(self) -> tuple[str, Any]:
        name, item = super().popitem()
        return name, _value(item)

    def items(self) -> Any:
        self._load()
        return super().items()

    def values(self) -> Any:
        self._load()
        return super().values()

    def _load(self) -> None:
        self.update(dict(self))

    def __eq__(self, other: object) -> bool:
        return dict(self) == (dict(other) if isinstance(other, LazyResults) else other)

    def __ne__(self, other: object) -> bool:
        return not self == other

    __hash__ = None

    def __repr__(self) -> str:
        return repr(dict(self))

    def _repr_pretty_(self, printer: Any, cycle: bool) -> None:
        printer.pretty(dict(self))

    def __reduce_ex__(self, protocol: SupportsIndex) -> tuple[Any, ...]:
        return dict, (), None, None, iter(self.items())
