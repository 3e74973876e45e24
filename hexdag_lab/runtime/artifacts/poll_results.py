"""Reads the copy of a source's result, and deletes the one before. See `core.machine.queues.listing`."""

from __future__ import annotations

import asyncio
import logging
from collections.abc import Callable, Iterable
from contextlib import suppress
from typing import Any, Protocol

from hexdag_lab.core.base.errors import NotFinished, StoreUnavailable
from hexdag_lab.core.machine.queues.listing import copy_of, is_listing
from hexdag_lab.core.machine.state import RunState
from hexdag_lab.core.runs.value import DATA_CODECS, ValueRef
from hexdag_lab.ports import Blobs, ListedBlobs
from hexdag_lab.serialization import values
from hexdag_lab.serialization.poll_copies import unpack_copy

from .shipping import Shipping

_log = logging.getLogger(__name__)

FOLLOWER_LAG = 2.0  #: seconds; a store shows each commit to other processes within one


class StateFeed(Protocol):
    """What is needed here of a `runtime.publish.feed.Feed`."""

    @property
    def state(self) -> RunState: ...

    def wait(self, met: Callable[[RunState], bool], timeout: float) -> RunState: ...


def latest_listing(state: RunState) -> ValueRef | None:
    """Return the result of a queue's last poll that has succeeded, also while the next one is under way."""
    if state.queue is None:
        return None
    source = state.nodes.get(state.queue.terms.source)
    if source is not None and is_listing(source.result):
        return source.result
    return state.queue.polls.previous


def read_poll(listing: ValueRef, shipping: Shipping, feed: StateFeed, *, lag: float = 0.0) -> Any:
    """Return what a source has returned. Raises `NotFinished` if there is no copy, so that its cases stand in.

    A poll may replace the latest copy just as it is read, and the caller then gets the new one. `lag` is the seconds by
    which `feed` may be behind the leader."""
    name = copy_of(listing)
    if not name:
        raise NotFinished("the result of this poll is not stored, because its cases are; read cases[key].value")
    is_latest = name == copy_of(latest_listing(feed.state))
    while (blob := _fetch(shipping.blobs, listing)) is None:
        newer = _wait_for_next(listing, feed, lag) if is_latest else None
        if newer is None or not copy_of(newer):
            raise NotFinished("the result of this poll is no longer stored; the next poll stores it again")
        listing = newer
    codec, data = unpack_copy(blob)
    if codec not in DATA_CODECS:
        shipping.key.check_value(listing, "the result of this poll")
    return values.deserialize(codec, data)


def _fetch(blobs: Blobs, listing: ValueRef) -> bytes | None:
    with suppress(StoreUnavailable):
        return blobs.get(copy_of(listing))
    return None


def _wait_for_next(listing: ValueRef, feed: StateFeed, seconds: float) -> ValueRef | None:
    def is_replaced(state: RunState) -> bool:
        return copy_of(latest_listing(state)) != copy_of(listing)

    with suppress(TimeoutError):
        return latest_listing(feed.wait(is_replaced, seconds))
    return None


class ReplacedCopies:
    """Finds the copies that a leader's queues no longer need."""

    def __init__(self) -> None:
        self._latest: dict[str, str] = {}

    def follow(self, run: str, state: RunState) -> set[str]:
        """Return the copies that have been replaced since the last call."""
        copy = copy_of(latest_listing(state))
        known = self._latest.get(run, "")
        if state.queue is None or copy == known:
            return set()
        self._latest[run] = copy
        # An earlier leader may have been killed before it deleted the previous one.
        return {known, copy_of(state.queue.polls.previous)} - {copy, ""}

    def forget(self, run: str) -> None:
        self._latest.pop(run, None)


async def delete_copies(blobs: Blobs, names: Iterable[str]) -> None:
    if not isinstance(blobs, ListedBlobs):
        return
    for name in names:
        try:
            await asyncio.to_thread(blobs.remove, name)
        except Exception as error:  # a custom blob store may raise anything
            _log.warning("an old result of a source stays until `hexdag-lab gc` deletes it: %s", error)
