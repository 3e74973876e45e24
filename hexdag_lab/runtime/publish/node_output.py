"""`Log`: the last lines that the nodes of a run have logged or printed.

It is not part of the journal. It is bounded: the oldest lines of a node are dropped and counted, then the oldest lines
of the nodes that have been silent for the longest time. The leader keeps it under one key of the store, so that other
processes can read it.
"""

from __future__ import annotations

import asyncio
import json
import logging
import threading
import zlib
from collections import deque
from collections.abc import Callable, Iterable, Mapping, Sequence
from dataclasses import replace
from typing import Any, NamedTuple

from hexdag_lab.core.base.errors import HexdagError
from hexdag_lab.core.base.safe_text import safe
from hexdag_lab.core.base.wording import shortened
from hexdag_lab.ports import CommitRefused, Lease, Store, log_level_of
from hexdag_lab.runtime.journal import store_schema

PER_NODE, PER_RUN = 200, 4000  #: lines
LONGEST = 1100  #: characters of a line
PACKED = 60_000  #: bytes in the store, at most
KEEP_EVERY = 0.5  #: seconds between two commits of the output
ANSWER = "answer "  #: with the id of a call, the stream of a line that has the end of a streamed answer
MAX_ANSWERS = 16  #: of those in a run
MOST_KEYS = 8  #: in one of them
_log = logging.getLogger(__name__)


class Line(NamedTuple):
    """A line of a node. `seq` counts the lines of a run as they came; `left_out` is how many lines of this node before
    this one are not here any more, or never were. `stream` is "stdout", "stderr", or empty for `ctx.log`. `fraction` is
    what `ctx.progress` was given; the text begins with it. `metric` is the name, value and step of a metric."""

    seq: int
    at: float
    node: str
    attempt: int
    text: str
    stream: str = ""
    left_out: int = 0
    passing: bool = False
    fraction: float | None = None
    metric: list[Any] | None = None

    def __str__(self) -> str:
        return safe(f"{self.node} | {self.text}")


class Log:
    """The last lines of a run. `seq` is that of the latest; `kept` is that of the latest in the store."""

    def __init__(self, lines: Iterable[Line] = ()) -> None:
        self.kept = 0
        self._nodes: dict[str, deque[Line]] = {}  # the node with the latest line is last
        self._answers: dict[str, Line] = {}  # apart from the others, which agents and reports get too
        self._lock = threading.Lock()
        self._count = self.seq = 0
        for line in lines:
            self._take(line)

    def add_all(self, notes: Sequence[Any]) -> None:
        """Add lines of one running node, in order. If there are too many, only the last ones are processed."""
        many = len(notes) - PER_NODE
        if many > 0:
            missing = sum(1 + note.left_out for note in notes[:many])
            notes = [replace(notes[many], left_out=notes[many].left_out + missing), *notes[many + 1 :]]
        for note in notes:
            self.add(note)

    def add(self, note: Any) -> None:
        """Add a line of a running node."""
        text, left_out, passing = note.text, note.left_out, note.passing
        if note.fraction is not None:
            text, passing = f"{note.fraction:.0%} {text}".strip(), True
        parts = text.rsplit("\n", PER_NODE)
        if "\n" in parts[0]:
            left_out += parts.pop(0).count("\n") + 1
        with self._lock:
            for part in parts:
                shown = shortened(part, LONGEST)
                said = (
                    self.seq + 1, note.at, note.node, note.attempt, shown, note.stream, left_out, passing,
                    note.fraction, list(note.metric) or None,
                )  # fmt: skip
                self._take(Line(*said))
                left_out = 0

    def _take(self, line: Line) -> None:
        """Adds a line to its node's log, and drops the oldest line if the node or the run has too many."""
        self.seq = max(self.seq, line.seq)
        if line.stream.startswith(ANSWER):
            self._take_answer(line)
            return
        lines = self._nodes.pop(line.node, None) or deque()
        self._nodes[line.node] = lines
        for old in reversed(lines):
            if (old.stream, old.attempt) == (line.stream, line.attempt):
                if old.passing:  # it is written over
                    lines.remove(old)
                    self._count -= 1
                    line = line._replace(left_out=line.left_out + old.left_out)
                break
        lines.append(line)
        self._count += 1
        if len(lines) > PER_NODE:
            self._forget(line.node)
        if self._count > PER_RUN:
            self._forget(next(iter(self._nodes)))

    def add_answer(self, note: Any) -> None:
        """Keep the end of an answer that is being streamed. An empty one has ended."""
        with self._lock:
            self._take(Line(self.seq + 1, note.at, note.node, note.attempt, note.text[-LONGEST:], ANSWER + note.call))

    def _take_answer(self, line: Line) -> None:
        self._answers[line.stream] = line  # also an empty one, which tells other processes of the change
        if len(self._answers) > MAX_ANSWERS:
            others = [each for each in self._answers.values() if each is not line]
            del self._answers[min(others, key=lambda each: (bool(each.text), each.seq)).stream]

    def answers(self, node: str) -> list[Line]:
        """The ends of the answers that a node is getting."""
        with self._lock:
            return [line for line in self._answers.values() if line.node == node and line.text]

    def _forget(self, node: str) -> None:
        """Drop the oldest line of a node, and count it in the next one."""
        lines = self._nodes[node]
        gone = lines.popleft()
        self._count -= 1
        if lines:
            lines[0] = lines[0]._replace(left_out=lines[0].left_out + gone.left_out + 1)
        else:
            del self._nodes[node]

    def lines(self, node: str | None = None) -> tuple[Line, ...]:
        """The lines of a node, or of all, in the order they came."""
        with self._lock:
            if node is not None:
                return tuple(self._nodes.get(node, ()))
            return tuple(sorted(line for lines in self._nodes.values() for line in lines))

    def since(self, before: Log) -> list[Line]:
        """The lines that are newer than an earlier read of the same log, in order.

        `left_out` counts the lines that came and were dropped between the two reads."""
        news = list[Line]()
        with self._lock:
            for node, lines in self._nodes.items():
                number, told = 0, before.count(node)
                for line in lines:
                    number += line.left_out + 1  # which line of its node this is: 1, 2, ...
                    if line.seq > before.seq:
                        news.append(line._replace(left_out=max(0, number - told - 1)))
                        told = number
        return sorted(news)

    def count(self, node: str) -> int:
        """The number of lines of a node, including dropped ones."""
        return sum(line.left_out + 1 for line in self.lines(node))

    def write(self, key: str, puts: dict[str, bytes | None]) -> None:
        """Add the log to a commit, if it has changed since the last one."""
        if self.kept < self.seq:
            self.kept = self.seq
            try:
                puts[key] = self.pack()
            except (TypeError, ValueError, RecursionError) as error:  # the rest of the commit must not depend on it
                _log.warning("%s cannot be saved for other processes: %s", key, error)

    def pack(self) -> bytes:
        """The latest lines, as many as a store takes under one key."""
        with self._lock:
            answers = list(self._answers.values())
        lines = sorted([*self.lines(), *answers])
        while len(data := zlib.compress(json.dumps(lines).encode(), 1)) > PACKED:
            lines = lines[len(lines) // 2 + 1 :]
        return data

    @classmethod
    def unpack(cls, data: bytes) -> Log:
        """Restore the output of `pack`."""
        log = cls(Line(*fields) for fields in json.loads(zlib.decompress(data)))
        log.kept = log.seq
        return log


async def keep_logs(store: Store, logs: Callable[[], Mapping[str, Log]], lease: Callable[[], Lease | None]) -> None:
    """Write the logs of the runs that are led here to the store, endlessly."""
    while True:
        await asyncio.sleep(KEEP_EVERY)
        puts: dict[str, bytes | None] = {}
        found = logs()
        for run, log in found.items():
            if len(puts) < MOST_KEYS:
                log.write(store_schema.log(run), puts)
        try:
            done = not puts or not isinstance(await store.commit(puts=puts, fence=lease()), CommitRefused)
        except HexdagError as error:
            _log.log(log_level_of(error), "node output cannot be shown to other processes right now: %s", error)
            done = False
        if not done:
            for log in found.values():
                log.kept = 0


async def kept_log(store: Store, run: str) -> Log:
    """The log of a run as it is in the store."""
    value = await store.get(store_schema.log(run))
    try:
        return Log() if value is None else Log.unpack(value.data)
    except ValueError, TypeError, zlib.error:  # nothing depends on it
        return Log()
