"""`ItemReporter`: has the lab journal a map's finished items, and asks it before the next ones start.

One report is under way at a time, and the next has all that has come up since. An item starts when a report that holds
all earlier results is answered. So a kill costs only the items that were running.
"""

from __future__ import annotations

import asyncio
from collections.abc import Awaitable, Callable, Iterator
from contextlib import suppress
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


SendItems = Callable[[Pending], Awaitable[int]]
"""Sends a report. Returns how many items may start, and 0 if the map has to stop."""


class ItemReporter:
    """Reports for one attempt, on its event loop. Keep `run` running until `close`.

    Args:
        send: Sends a report.
        count: How many items the attempt has to run.
        is_costly: Whether every item has to ask before it starts.
        on_saved: Called after each report.
    """

    def __init__(
        self, send: SendItems, count: int, *, is_costly: bool, on_saved: Callable[[], None] = lambda: None
    ) -> None:
        self._send = send
        self._unstarted = self._unfinished = count
        self._max_ahead = 0 if is_costly else count // AHEAD_SHARE
        self._ahead = 0  # how many more items may start without asking
        self._ended: EndedItems = {}
        self._has_slow_item = False  # among those in `_ended`
        self._asking: list[tuple[int, asyncio.Future[bool]]] = []
        self._has_news = asyncio.Event()
        self._stopping = asyncio.Event()
        self._is_closed = self._needs_no_answer = self._is_sending = False
        self._resumes = 0
        self._on_saved = on_saved

    def allow_all(self) -> None:
        """Let items start without asking, because no lab listens."""
        self._needs_no_answer = True

    @property
    def is_stopping(self) -> bool:
        """Whether the lab has said that no more items may start."""
        return self._stopping.is_set()

    async def may_start(self, position: int) -> bool:
        """Wait until an item may start. Return False if it may not."""
        if self.is_stopping:
            return False
        if self._ahead or self._needs_no_answer:
            self._ahead = max(0, self._ahead - 1)
            self._unstarted -= 1
            return True
        answer: asyncio.Future[bool] = asyncio.get_running_loop().create_future()
        self._asking.append((position, answer))
        self._has_news.set()
        return await answer

    def end(self, position: int, outcome: ItemOutcome, seconds: float) -> None:
        """Add the outcome of an item to the next report."""
        self._ended[position] = outcome._replace(seconds=round(seconds, 4))
        self._unfinished -= 1
        if seconds >= QUICK:
            self._has_slow_item, self._ahead = True, 0
        self._has_news.set()

    def stop(self) -> None:
        """An item was refused the money for a call. It runs again in the next attempt, and no other starts."""
        self._unstarted += 1
        self._stopping.set()

    async def back_off(self, seconds: float) -> None:
        """Wait before the retry of an item, but not if the map stops."""
        self._unstarted += 1
        with suppress(TimeoutError):
            await asyncio.wait_for(self._stopping.wait(), seconds)

    def resume(self) -> None:
        """Let items ask to start again, because those that wait in place keep the attempt from ending."""
        self._resumes += 1
        self._stopping.clear()

    @property
    def has_unsaved_items(self) -> bool:
        return bool(self._ended) or self._is_sending

    def close(self) -> None:
        """Call this when no item runs any more. `run` then ends with a last report."""
        self._is_closed = True
        self._has_news.set()

    async def run(self) -> None:
        """Send the reports."""
        while not self._is_closed:
            await self._has_news.wait()
            await asyncio.sleep(GATHER)
            if not self._is_closed:
                await self._report()
        await self._send(Pending(self._ended, [], self._unstarted, stops=self._unfinished > 0))

    async def _report(self) -> None:
        self._is_sending = True
        resumes = self._resumes
        ended = self._ended
        asking = self._asking
        were_quick = not self._has_slow_item
        self._ended = {}
        self._asking = []
        self._has_slow_item = False
        self._has_news.clear()
        starting = [] if self.is_stopping else [position for position, _ in asking]
        allowed = await self._send(Pending(ended, starting, self._unstarted))
        self._is_sending = False
        self._on_saved()
        if allowed < max(1, len(starting)) and resumes == self._resumes:
            self._stopping.set()
        allowed = min(allowed, len(starting))
        self._unstarted -= allowed
        if ended and were_quick and not self._has_slow_item:
            self._ahead = max(0, self._max_ahead - len(self._ended))
        _answer_in_turn(iter([(answer, place < allowed) for place, (_, answer) in enumerate(asking)]))


def _answer_in_turn(answers: Iterator[tuple[asyncio.Future[bool], bool]]) -> None:
    """Give one answer in each turn of the loop.

    Items that start together take their steps side by side. So all would send their requests at the same moment, and
    the loop would be idle until the first reply."""
    for answer, may_start in islice(answers, 1):
        if not answer.cancelled():
            answer.set_result(may_start)
        answer.get_loop().call_soon(_answer_in_turn, answers)
