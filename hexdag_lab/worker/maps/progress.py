"""`ItemProgress`: the items of a map that the lab has yet to hear of, and those that wait for its word to start.

The attempt's reporter takes them along with the steps. An item starts when a report that holds all earlier results is
answered. So a kill costs only the items that were running.
"""

from __future__ import annotations

import asyncio
import threading
from collections.abc import Callable, Iterator
from contextlib import suppress
from functools import partial
from itertools import islice
from typing import NamedTuple

from .outcomes import EndedItems, ItemOutcome

QUICK = 0.01  #: seconds; repeating a quicker item costs less than waiting for the journal
AHEAD_SHARE = 1000  #: one in this many items may be unsaved if it was quick, so that a long map is not held up
GATHER = 0.001  #: seconds in which the next item asks to start, so that one report serves both


class Pending(NamedTuple):
    """What one report has to say.

    Attributes:
        ended: The items that have ended since the last report.
        starting: The positions of the items that want to start.
        unstarted: How many items have not started, including those.
        stops: Whether the attempt ends with this report, although items are left.
    """

    ended: EndedItems
    starting: list[int]
    unstarted: int
    stops: bool = False


class _ReportUnderWay(NamedTuple):
    pending: Pending
    answers: list[asyncio.Future[bool]]
    were_quick: bool
    resumes: int
    is_last: bool


class ItemProgress:
    """The progress of one attempt. Create it on the map's event loop.

    Args:
        count: How many items the attempt has to run.
        is_costly: Whether every item has to ask before it starts.
        wake_reporter: Has the reporter `take` the news; None if no lab listens, so that items start without asking.

    Attributes:
        saved: The outcomes that need no further report.
        is_stopping: Whether no more items may start.
    """

    def __init__(self, count: int, *, is_costly: bool, wake_reporter: Callable[[], None] | None) -> None:
        self.saved: EndedItems = {}
        self.is_stopping = False
        self._wake_reporter = wake_reporter
        self._unstarted = self._unfinished = count
        self._max_ahead = 0 if is_costly else count // AHEAD_SHARE
        self._ahead = 0  # how many more items may start without asking
        self._ended: EndedItems = {}
        self._has_slow_item = False  # among those in `_ended`
        self._asking: dict[int, asyncio.Future[bool]] = {}
        self._taken: _ReportUnderWay | None = None
        self._has_news = self._is_closed = False
        self._resumes = 0
        self._error: BaseException | None = None
        self._loop = asyncio.get_running_loop()
        self._stopped, self._finished = asyncio.Event(), asyncio.Event()
        self._lock = threading.Lock()

    @property
    def has_unsaved_items(self) -> bool:
        return bool(self._ended) or self._taken is not None

    @property
    def is_last_report(self) -> bool:
        """Whether no report follows the one that was taken."""
        return self._taken is not None and self._taken.is_last

    def request_report(self) -> None:
        """Have a report sent, also without news."""
        with self._lock:
            self._has_news = True
        if self._wake_reporter is not None:
            self._wake_reporter()

    # -- on the loop

    async def may_start(self, position: int) -> bool:
        """Wait until an item may start. Return False if it may not."""
        with self._lock:
            if self.is_stopping:
                return False
            if self._ahead or self._wake_reporter is None:
                self._ahead = max(0, self._ahead - 1)
                self._unstarted -= 1
                return True
            if not self._asking:
                self._loop.call_soon(self._wake_reporter)  # after the others that ask in this turn
            answer: asyncio.Future[bool] = self._loop.create_future()
            self._asking[position] = answer
            self._has_news = True
        return await answer

    def end(self, position: int, outcome: ItemOutcome, seconds: float) -> None:
        """Add the outcome of an item to the next report."""
        outcome = outcome._replace(seconds=round(seconds, 4))
        if self._wake_reporter is None:
            self.saved[position] = outcome
            return
        with self._lock:
            if not self._ended:
                self._loop.call_later(GATHER, self._wake_reporter)
            self._ended[position] = outcome
            self._unfinished -= 1
            if seconds >= QUICK:
                self._has_slow_item, self._ahead = True, 0
            self._has_news = True

    def stop(self) -> None:
        """Stops the map, because an item was refused the money for a call. That item runs in the next attempt."""
        with self._lock:
            self._unstarted += 1
            self.is_stopping = True
        self._stopped.set()

    async def back_off(self, seconds: float) -> None:
        """Wait before the retry of an item, but not if the map stops."""
        with self._lock:
            self._unstarted += 1
        with suppress(TimeoutError):
            await asyncio.wait_for(self._stopped.wait(), seconds)

    def resume(self) -> None:
        """Let items ask to start again, because those that wait in place keep the attempt from ending."""
        with self._lock:
            self._resumes += 1
            self.is_stopping = False
        self._stopped.clear()

    def close(self) -> None:
        """Call this when no item runs any more. One last report follows."""
        if self._wake_reporter is None:
            self._finished.set()
            return
        with self._lock:
            self._is_closed = self._has_news = True
        self._wake_reporter()

    async def wait_until_saved(self) -> None:
        """Wait for the answer to the last report. If any report fails, raise its error at once."""
        await self._finished.wait()
        if self._error is not None:
            raise self._error

    def _start_items(self, answers: list[asyncio.Future[bool]], allowed: int) -> None:
        if self.is_stopping:
            self._stopped.set()
        _answer_in_turn((answer, place < allowed) for place, answer in enumerate(answers))

    # -- on the reporting thread

    def take(self) -> Pending | None:
        """Return what has come up since the last report, if anything has. `follow` or `fail` has to come next."""
        with self._lock:
            if not self._has_news or self._error is not None:
                return None
            starting = [] if self.is_stopping else list(self._asking)
            pending = Pending(self._ended, starting, self._unstarted, self._is_closed and self._unfinished > 0)
            answers = list(self._asking.values())
            self._taken = _ReportUnderWay(pending, answers, not self._has_slow_item, self._resumes, self._is_closed)
            self._ended, self._asking = {}, {}
            self._has_news = self._has_slow_item = False
            return pending

    def follow(self, allowed: int) -> None:
        """Applies the lab's answer to a report: starts `allowed` items. With 0, the map has to stop."""
        with self._lock:
            taken, self._taken = self._taken, None
            assert taken is not None
            wanted = len(taken.pending.starting)
            self.saved |= taken.pending.ended
            if allowed < max(1, wanted) and taken.resumes == self._resumes:
                self.is_stopping = True
            allowed = min(allowed, wanted)
            self._unstarted -= allowed
            if taken.pending.ended and taken.were_quick and not self._has_slow_item:
                self._ahead = max(0, self._max_ahead - len(self._ended))
        self._call_soon(self._finished.set if taken.is_last else partial(self._start_items, taken.answers, allowed))

    def fail(self, error: BaseException) -> None:
        """Ends the map with `error`, because a report could not be made or has got no answer."""
        # No item may go on without the lab.
        self._error = error
        self._call_soon(self._finished.set)

    def _call_soon(self, function: Callable[[], None]) -> None:
        with suppress(RuntimeError):  # the loop is closed, so the map has ended
            self._loop.call_soon_threadsafe(function)


def _answer_in_turn(answers: Iterator[tuple[asyncio.Future[bool], bool]]) -> None:
    """Give one answer in each turn of the loop.

    Items that start together take their steps side by side. So all would send their requests at the same moment, and
    the loop would be idle until the first reply."""
    for answer, may_start in islice(answers, 1):
        if not answer.cancelled():
            answer.set_result(may_start)
        answer.get_loop().call_soon(_answer_in_turn, answers)
