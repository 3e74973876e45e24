"""Settings of the interpreter that are changed only while they are needed."""

from __future__ import annotations

import gc
import threading
from collections.abc import Callable

YOUNG = 10_000  #: objects between two looks for garbage; Python's own is 700, in some releases 2,000


class Borrowed[T]:
    """A setting that is changed while it is needed: `ours` computes the wanted value from the current one."""

    def __init__(self, read: Callable[[], T], write: Callable[[T], None], ours: Callable[[T], T]) -> None:
        self._read, self._write, self._ours = read, write, ours
        self._lock = threading.Lock()
        self._users = 0

    def take(self) -> None:
        """One more needs it."""
        with self._lock:
            self._users += 1
            if self._users == 1:
                self._before = self._read()
                self._write(self._ours(self._before))
                self._set = self._read()

    def give_back(self) -> None:
        """One less needs it."""
        with self._lock:
            self._users -= 1
            if not self._users and self._read() == self._set:
                self._write(self._before)


def _rarer(thresholds: tuple[int, int, int]) -> tuple[int, int, int]:
    young, older, oldest = thresholds
    return max(YOUNG, young) if young else 0, older, oldest  # 0: other code has switched it off


#: the state of a run is many objects that stay and no cycles, through which Python would look again and again
garbage = Borrowed(gc.get_threshold, lambda thresholds: gc.set_threshold(*thresholds), _rarer)
