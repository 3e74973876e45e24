"""What several stores need: size limits, the clock for leases, and wake-ups for watchers in the same process."""

from __future__ import annotations

import asyncio
import sys
import time
from collections.abc import Iterable, Iterator, Mapping, Sequence
from contextlib import contextmanager, suppress
from itertools import accumulate
from pathlib import Path
from threading import Lock
from urllib.parse import quote

from hexdag_lab.core.base.errors import SchemaError
from hexdag_lab.core.base.limits import MOST_CHANGE
from hexdag_lab.ports import Limits, Row

LARGEST = MOST_CHANGE  #: bytes of a value or row, where the store itself has no lower limit


def check_sizes(
    limits: Limits, guards: Mapping[str, int], puts: Mapping[str, bytes | None], append: Mapping[str, Sequence[bytes]]
) -> None:
    """Raises `SchemaError` if a value, a row or the whole commit is too large."""
    sizes = {f"the value of {key!r}": len(data) for key, data in puts.items() if data is not None}
    for stream, rows in append.items():
        sizes[f"a row for stream {stream!r}"] = max(map(len, rows), default=0)
    most = min(limits.value, LARGEST)
    for what, size in sizes.items():
        if size > most:
            raise _too_large(what, size, most)
    if limits.commit is not None:
        size = sum(len(data or b"") for data in puts.values()) + sum(sum(map(len, rows)) for rows in append.values())
        if size > limits.commit:
            raise _too_large("a commit", size, limits.commit)
    keys = len(guards.keys() | puts.keys()) + 2 * len(append)
    if limits.keys is not None and keys > limits.keys:
        raise SchemaError(
            f"a commit has {keys} keys (streams count twice), and this store takes at most {limits.keys};"
            " split it into several commits"
        )


def _too_large(what: str, size: int, most: int) -> SchemaError:
    return SchemaError(
        f"{what} has {size:,} bytes, and this store takes at most {most:,}; "
        "make the change smaller, or load large values inside a node"
    )


if sys.platform == "linux":

    def host_clock() -> float:
        """Seconds since the host has booted, including the time it was asleep; the same in all processes."""
        return time.clock_gettime(time.CLOCK_BOOTTIME)

else:
    host_clock = time.monotonic


def boot_id() -> str:
    """Identifies the current boot of the host, because `host_clock` restarts with each. "" on other systems than
    Linux."""
    try:
        return Path("/proc/sys/kernel/random/boot_id").read_text().strip()
    except OSError:
        return ""


class Wakeups:
    """Wakes the watchers of a stream in this process, each in its own event loop."""

    def __init__(self) -> None:
        self._lock = Lock()
        self._waiting: dict[str, list[tuple[asyncio.AbstractEventLoop, asyncio.Event]]] = {}

    @contextmanager
    def of(self, stream: str) -> Iterator[asyncio.Event]:
        """An event that is set when the stream grows. Enter this before the first read, so that no row is missed."""
        watcher = (asyncio.get_running_loop(), asyncio.Event())
        with self._lock:
            self._waiting.setdefault(stream, []).append(watcher)
        try:
            yield watcher[1]
        finally:
            with self._lock:
                self._waiting[stream].remove(watcher)
                if not self._waiting[stream]:
                    del self._waiting[stream]

    @property
    def watched(self) -> tuple[str, ...]:
        """The streams that have watchers."""
        with self._lock:
            return tuple(self._waiting)

    def wake(self, streams: Iterable[str]) -> None:
        """Wake the watchers of streams that have grown. Called from any thread."""
        if not self._waiting:
            return
        with self._lock:
            watchers = [watcher for stream in streams for watcher in self._waiting.get(stream, ())]
        for loop, event in watchers:
            with suppress(RuntimeError):  # the watcher's loop is closed
                loop.call_soon_threadsafe(event.set)


async def woken(event: asyncio.Event, timeout: float) -> None:
    """Wait for a wake-up, or for `timeout` seconds. Read the stream after this returns, not before."""
    timer = asyncio.get_running_loop().call_later(timeout, event.set)
    try:
        await event.wait()
    finally:
        timer.cancel()
    event.clear()


# -- The format of a log in a key-value store. All rows that one commit appends to a stream form a segment, stored as
# one value.
# So a commit of a thousand rows needs only one key, and fits into a transaction. The key of a segment contains its last
# seq: the first segment whose key is at or after `seq` has the row `seq`. Each stream also has a head with its last
# seq. Every append updates the head under a guard, so rows are numbered without gaps.


DIGITS = 16  #: width of a seq in a key, so that keys sort like numbers


def packed(rows: Sequence[bytes]) -> bytes:
    """Rows as one value: their lengths in a line of text, then their bytes."""
    return length_line(map(len, rows)) + b"".join(rows)


def length_line(lengths: Iterable[int]) -> bytes:
    """The beginning of `packed` for rows of these lengths."""
    return b" ".join(b"%d" % length for length in lengths) + b"\n"


def unpacked(last: int, data: bytes) -> list[Row]:
    """The rows of the segment whose last seq is `last`."""
    lengths, _, body = data.partition(b"\n")
    ends = list(accumulate(map(int, lengths.split())))
    starts = [0, *ends[:-1]]
    first = last - len(ends) + 1
    return [Row(first + i, body[start:end]) for i, (start, end) in enumerate(zip(starts, ends, strict=True))]


def folder(stream: str) -> str:
    """The prefix of a stream's segments."""
    return f"log/{quote(stream, safe='')}/"


def numbered(seq: int) -> str:
    """A seq as part of a key."""
    return f"{seq:0{DIGITS}d}"
