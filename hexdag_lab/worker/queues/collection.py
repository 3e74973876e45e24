"""`CaseGarbage`: frees what ended cases leave in a worker's memory.

The objects of a case refer to each other, so only the garbage collector frees them. Those that were in use during one
of its small passes have to wait for a full one, which Python may put off for tens of thousands of cases.
"""

from __future__ import annotations

import gc
import time

CASES = 200  #: between two collections, at least
MAX_SHARE = 0.02  #: of the time, because a collection also looks through all data that the user's code has loaded


class CaseGarbage:
    """One for each process."""

    def __init__(self) -> None:
        self._cases = 0
        self._not_before = 0.0

    def note_end(self) -> None:
        """Count a case, and collect if it is time."""
        self._cases += 1
        if self._cases < CASES or time.monotonic() < self._not_before:
            return
        began = time.thread_time()
        gc.collect()
        self._cases = 0
        self._not_before = time.monotonic() + (time.thread_time() - began) / MAX_SHARE


case_garbage = CaseGarbage()
