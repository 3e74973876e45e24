"""`ToldSeries`: what one address has heard of each series of notices. The store keeps it for the next process."""

from __future__ import annotations

import json
from collections.abc import Callable, Coroutine
from contextlib import suppress
from functools import partial
from math import inf
from typing import Any, NamedTuple

from hexdag_lab.core.base.errors import HexdagError
from hexdag_lab.ports import CommitRefused, Store
from hexdag_lab.runtime.journal import store_schema

from .notices import Notice

QUIET_SECONDS = 3600.0  #: between two notices of a series


class LastTold(NamedTuple):
    """The `Notice.news_at` of the latest notice of a series, and when that was sent."""

    news_at: float = -inf
    sent_at: float = -inf

    def allows(self, notice: Notice, now: float) -> bool:
        return notice.news_at > self.news_at and now >= self.sent_at + QUIET_SECONDS


#: Runs a request to the store from the notifier's thread, and returns its result.
InStore = Callable[[Callable[[Store], Coroutine[Any, Any, LastTold]]], LastTold]


class ToldSeries:
    """Without `in_store`, or while the store is away, only this process remembers. `address` has no secret."""

    def __init__(self, in_store: InStore | None = None, address: str = "") -> None:
        self._in_store = in_store
        self._address = address
        self._last: dict[str, LastTold] = {}

    def is_due(self, notice: Notice, now: float) -> bool:
        """Whether a notice has news, and the quiet hour after the last one of its series is over."""
        if self._last.get(notice.series, LastTold()).allows(notice, now):
            self._merge_with_store(notice)  # another process may have led in the meantime
        return self._last.get(notice.series, LastTold()).allows(notice, now)

    def record(self, notice: Notice, now: float) -> None:
        self._last[notice.series] = LastTold(notice.news_at, now)
        self._merge_with_store(notice)

    def _merge_with_store(self, notice: Notice) -> None:
        if self._in_store is None:
            return
        known = self._last.get(notice.series, LastTold())
        work = partial(_keep_latest, run=notice.body["run"], name=f"{self._address} {notice.series}", known=known)
        with suppress(HexdagError):
            self._last[notice.series] = self._in_store(work)


async def _keep_latest(store: Store, *, run: str, name: str, known: LastTold) -> LastTold:
    """Return the later of the stored entry and the known one, and store the known one if it is that."""
    key = store_schema.told(run)
    while True:
        value = await store.get(key)
        entries = {} if value is None else json.loads(value.data)
        stored = LastTold(*entries.get(name, ()))
        if stored >= known:
            return stored
        guards = {key: 0 if value is None else value.rev}  # other addresses write to the same key
        written = await store.commit(guards, {key: json.dumps({**entries, name: known}).encode()})
        if not isinstance(written, CommitRefused):
            return known
