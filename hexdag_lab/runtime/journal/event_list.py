"""`Past` is the list of a run's events. Events from before a snapshot are read from the journal only when they are
needed."""

from __future__ import annotations

import threading
from collections.abc import Callable, Iterable, Iterator, Sequence
from typing import overload

from ...core.machine.events import AnyEvent

ReadEvents = Callable[[], Sequence[AnyEvent]]


class Past(Sequence[AnyEvent]):
    """Events in order, starting with seq 1. `read` returns the first `unread` ones. It is called once, on the thread
    that needs them, and does not block threads that add events."""

    def __init__(self, events: Iterable[AnyEvent] = (), unread: int = 0, read: ReadEvents | None = None) -> None:
        self._events, self.unread, self._read = list(events), unread, read
        self._reading, self._swapping = threading.Lock(), threading.Lock()

    def extend(self, events: Iterable[AnyEvent]) -> None:
        """Add new events."""
        with self._swapping:
            self._events.extend(events)

    def __len__(self) -> int:
        with self._swapping:
            return self.unread + len(self._events)

    @overload
    def __getitem__(self, index: int) -> AnyEvent: ...

    @overload
    def __getitem__(self, index: slice) -> list[AnyEvent]: ...

    def __getitem__(self, index: int | slice) -> AnyEvent | list[AnyEvent]:
        with self._swapping:
            unread, count = self.unread, self.unread + len(self._events)
            if isinstance(index, slice):
                start, stop, step = index.indices(count)
                if step > 0 and start >= unread:
                    return self._events[start - unread : max(stop - unread, 0) : step]
            elif unread <= (place := index + count if index < 0 else index) < count:
                return self._events[place - unread]
        return self._all()[index]

    def __iter__(self) -> Iterator[AnyEvent]:
        return iter(self._all())

    def _all(self) -> list[AnyEvent]:
        with self._reading:
            if self.unread and self._read is not None:
                older = self._read()
                with self._swapping:
                    self._events[:0], self.unread = older, 0
        return self._events
