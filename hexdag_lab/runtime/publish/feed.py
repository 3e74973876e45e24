"""`Feed`: the latest state of a run and its events, for all readers in this process.

Readers take a reference to an immutable state and need no lock. Observers are called in their own threads, in order, so
a slow or failing one delays nothing.
"""

from __future__ import annotations

import logging
import threading
from collections import deque
from collections.abc import Callable, Iterable, Sequence
from concurrent.futures import Future
from contextlib import suppress
from dataclasses import replace
from typing import Any
from weakref import ref

from hexdag_lab.core.base.errors import Refused
from hexdag_lab.core.machine.events import AnyEvent, FilesMarked
from hexdag_lab.core.machine.evolve import evolve
from hexdag_lab.core.machine.execution import changed_files
from hexdag_lab.core.machine.messages import MarkFiles
from hexdag_lab.core.machine.queues.table import is_stage
from hexdag_lab.core.machine.state import RunState
from hexdag_lab.core.machine.studies import state as study_state
from hexdag_lab.core.runs.files import FileMarks
from hexdag_lab.runtime.journal.journal import Damaged, EventHistory
from hexdag_lab.scores.metrics import Metrics
from hexdag_lab.worker.context import Note, Notes

from .node_output import Line, Log

Waiting = tuple[Callable[[RunState], bool], Future[RunState]]


class Pin:
    """Keeps a run in memory while somebody has it."""


class Feed:
    """The published states of one run. If this feed replaces `former`, the pins on `former` keep it in memory."""

    def __init__(self, state: RunState | None = None, former: Feed | None = None) -> None:
        self.state = state or RunState()
        self.events = EventHistory()
        self.notes: dict[str, Any] = {}
        self.displayed: dict[str, Note] = {}  #: by running node, the latest note with its `output`
        self.log = Log()
        self.file_marks: FileMarks = ()  #: what this process has last found on the disk, and `state` lacked
        self._metrics: dict[str, tuple[int, Metrics]] = {}  # of running nodes, with their attempt
        self.broken: Exception | None = None  #: why no states arrive now
        self.ended = False  #: whether none will arrive any more
        self._waiting: list[Waiting] = []
        self._observers: list[Observer] = []
        self._readers: list[Callable[[], None]] = []
        self._pin: ref[Pin] = ref(Pin()) if former is None else former._pin
        self._lock = threading.Lock()

    def pin(self) -> Pin:
        """Keep this run in memory for as long as you have the returned object."""
        with self._lock:
            if (pin := self._pin()) is None:
                pin = Pin()
                self._pin = ref(pin)
            return pin

    @property
    def deleted(self) -> bool:
        """Whether this is a placeholder for a deleted run. If so, `broken` says who deleted it."""
        return self.ended and not self.state.started and isinstance(self.broken, Refused)

    @property
    def damage(self) -> Damaged | None:
        """What is wrong with the run's journal, if `state` only has the part before that."""
        return self.broken if isinstance(self.broken, Damaged) else None

    @property
    def needed(self) -> bool:
        """Whether somebody has a pin, observes the run or waits for it."""
        waits = any(not future.cancelled() for _, future in self._waiting)
        return waits or bool(self._pin() or self._observers or self._readers)

    def begin(self, state: RunState, past: EventHistory) -> None:
        """Starts the feed with a run's present state and its past events."""
        self.events = past
        if not self.ended:
            self.broken = None
        self.publish(state, ())
        self._tell_readers()

    def publish(self, state: RunState, events: Sequence[AnyEvent]) -> None:
        """Sets the run's new state after a commit, passes its events to observers, and wakes those who wait."""
        with self._lock:
            self.state = state
            self.events.extend(events)
            # `displayed` has the latest output of each running node. Drop it when the node is no longer `submitted`,
            # which means that its attempt has ended or was withdrawn.
            if self.displayed:
                running_nodes = (name for name in self.displayed if name in state.nodes and state.nodes[name].submitted)
                self.displayed = {name: self.displayed[name] for name in running_nodes}
            for observer in self._observers:
                observer.tell(events)
            finished_waits, self._waiting = _partition_waits(self._waiting, state)
        for future in finished_waits:
            if future.set_running_or_notify_cancel():  # False if the waiter has given up
                future.set_result(state)

    def catch_up(self, other: Feed) -> None:
        """Publish what another feed of the same run has in addition, so that this one can take its place."""
        if other.state.seq > self.state.seq > 0:
            self.publish(other.state, other.events[self.state.seq :])
        self.show_log(other.log)
        self.begin(other.state, other.events)

    def note(self, said: Note | Notes) -> None:
        """Progress of a running node, or its log and output."""
        if (study := self.state.study) is not None:
            self._note_of_experiment(study, said)
            return
        rec = self.state.nodes.get(said.node)
        if rec is None or not (rec.is_latest(said.fence) or is_stage(self.state, said.node)):
            return  # it is from an attempt that is not wanted any more
        notes = [said] if isinstance(said, Note) else list(said.each())
        for note in notes:
            if note.call:
                self.log.add_answer(note)
            elif note.output:
                self.displayed[said.node] = note
        notes = [note for note in notes if not note.output and not note.call]
        if not notes:
            self._tell_readers()
            return
        self.notes[said.node] = notes[-1]
        self.log.add_all(notes)
        self._measure(notes)
        with self._lock:
            for observer in self._observers:
                if observer.notes:
                    observer.note(notes)
        self._tell_readers()

    def _note_of_experiment(self, study: study_state.StudyState, said: Note | Notes) -> None:
        """Log output as that of "EXPERIMENT/NODE". Only running experiments count, so nothing shows the holdout."""
        experiment = study.payers.get(study.running.get(str(said.fence), ""))
        if experiment in study.queue:
            notes = [said] if isinstance(said, Note) else said.each()
            self.log.add_all([replace(note, node=f"{experiment}/{note.node}") for note in notes])
            self._tell_readers()

    def show_log(self, log: Log) -> None:
        """Sets the output of the run's nodes, as read from the store, and passes the new lines to observers."""
        before, self.log = self.log, log
        news = log.since(before)
        self._measure(news)
        with self._lock:
            told = [observer for observer in self._observers if observer.notes]
            notes = [self._note_of(line) for line in news] if told else []
            for observer in told:
                observer.note(notes)
        self._tell_readers()

    @property
    def marked_state(self) -> RunState:
        """The state with `file_marks`. Screens show this one, since a run without a leader journals no mark."""
        return with_marks(self.state, self.file_marks)

    def show_file_marks(self, marks: FileMarks) -> None:
        """Sets `file_marks`, and tells the readers if they differ."""
        before, self.file_marks = self.file_marks, marks
        if marks != before:
            self._tell_readers()

    def _measure(self, said: Sequence[Note | Line]) -> None:
        for note in said:
            if note.metric:
                attempt, known = self._metrics.get(note.node, (0, None))
                if known is None or attempt != note.attempt:
                    known = self._continued(note.node, known)
                    self._metrics[note.node] = (note.attempt, known)
                known.add(*note.metric)

    def _continued(self, node: str, earlier: Metrics | None) -> Metrics:
        """The metrics of a new attempt: those of the earlier one, if it has saved them with a checkpoint."""
        rec = self.state.nodes.get(node)
        saved = rec is not None and rec.saved is not None and rec.bookmark.metrics is not None
        metrics = Metrics(earlier.snapshot() if saved and earlier is not None else None)
        metrics.resume()
        return metrics

    def measured(self, node: str) -> Metrics | None:
        """The metrics that a running node has reported so far."""
        rec, (attempt, found) = self.state.nodes.get(node), self._metrics.get(node, (0, None))
        runs = rec is not None and rec.is_under_way and rec.started == attempt
        return found if runs else None

    def _note_of(self, line: Line) -> Note:
        """A note of a node, restored from its line in the log."""
        rec = self.state.nodes.get(line.node)
        text = line.text if line.fraction is None else line.text.removeprefix(f"{line.fraction:.0%}").lstrip()
        fence = 0 if rec is None else rec.fence
        return Note(
            line.at,
            line.node,
            fence,
            text,
            line.fraction,
            line.attempt,
            line.stream,
            line.left_out,
            line.passing,
            tuple(line.metric or ()),
        )

    def _tell_readers(self) -> None:
        for reader in list(self._readers):
            reader()

    def on_log(self, reader: Callable[[], None]) -> Callable[[], None]:
        """Call `reader()`, which returns at once, when there is more in the log, or states do not arrive or arrive
        again; the returned function ends that."""
        self._readers.append(reader)

        def stop() -> None:
            with suppress(ValueError):
                self._readers.remove(reader)

        return stop

    def until(self, condition: Callable[[RunState], bool]) -> Future[RunState]:
        """Return a future that gets the first state for which `condition` holds, or the error that ends the feed.

        Cancel the future when you stop waiting, because it keeps the run in memory.
        """
        future: Future[RunState] = Future()
        with self._lock:
            if condition(self.state):
                future.set_result(self.state)
            elif self.ended and self.broken is not None:  # no state will come, and `broken` says why
                future.set_exception(self.broken)
            else:
                self._waiting.append((condition, future))
        return future

    def wait(self, condition: Callable[[RunState], bool], timeout: float) -> RunState:
        """The first state for which `condition` holds. Raises `TimeoutError` after so many seconds."""
        future = self.until(condition)
        try:
            return future.result(timeout)
        finally:
            future.cancel()

    def interrupt(self, why: Exception) -> None:
        """Raises `why` in everybody who waits, during an outage. Observers get the missed events later."""
        with self._lock:
            if not self.ended:
                self.broken = why
            waiting, self._waiting = self._waiting, []
        self._tell_readers()
        for _, future in waiting:
            if future.set_running_or_notify_cancel():
                future.set_exception(why)

    def end(self, why: Exception) -> None:
        """Ends the feed for good, and raises `why` in everybody who waits."""
        with self._lock:
            if not self.ended:
                self.broken, self.ended = why, True
            observers, self._observers = self._observers, []
        for observer in observers:
            observer.end()
        self.interrupt(why)

    def end_at(self, state: RunState, past: EventHistory, why: Exception) -> None:
        """Show the readable part of a damaged run, and end. Nobody sees that state without the error."""
        with self._lock:
            self.broken, self.events, self.state = why, past, state
        self.end(why)

    def observe(self, fn: Observe, notes: bool = False) -> Callable[[], None]:
        """Call `fn(event)` for each event from now on, and for each note if asked to; the returned function ends
        that."""
        with self._lock:
            if self.ended:
                return lambda: None
            observer = Observer(fn, notes)
            self._observers.append(observer)

        def stop() -> None:
            with self._lock:
                if observer in self._observers:
                    self._observers.remove(observer)
            observer.end(now=True)

        return stop


def with_marks(state: RunState, marks: FileMarks) -> RunState:
    """Return a state as it would be with these marks in its journal."""
    missing_marks = changed_files.new_marks(state, MarkFiles(state.at, marks)) if marks else None
    return evolve(state, FilesMarked(state.seq, state.at, missing_marks)) if missing_marks else state


def _partition_waits(waiting: Sequence[Waiting], state: RunState) -> tuple[list[Future[RunState]], list[Waiting]]:
    """Return the futures that are cancelled or whose condition holds in `state`, and the waits that go on."""
    finished_waits, open_waits = [], []
    for condition, future in waiting:
        if future.cancelled() or condition(state):
            finished_waits.append(future)
        else:
            open_waits.append((condition, future))
    return finished_waits, open_waits


# -- Observers: plain functions that get the events of a run, each in its own thread and at its own pace.
# A slow or failing observer delays nothing. All events are kept for it. Notes of nodes are numerous and only for
# display, so if it falls behind, the latest ones are dropped, and the next note has their number.


Observe = Callable[[Any], None]
MOST_NOTES = 50_000  #: that wait for one observer
_log = logging.getLogger(__name__)


class Observer:
    """One function and its queue. `notes`: whether it also gets notes."""

    def __init__(self, fn: Observe, notes: bool = False) -> None:
        self._fn, self.notes = fn, notes
        self._pending: deque[Any] = deque()
        self._waiting = self._left_out = 0  # of notes
        self._last: Any = None
        self._there = threading.Condition()
        self._ended = False
        threading.Thread(target=self._main, name="hexdag-observer", daemon=True).start()

    def tell(self, events: Sequence[AnyEvent]) -> None:
        """Queues events for this observer's thread."""
        with self._there:
            self._pending += events
            self._there.notify()

    def note(self, notes: Iterable[Any]) -> None:
        """Queue a note of a node. If there is no room, it is dropped and counted."""
        with self._there:
            for note in notes:
                if self._waiting >= MOST_NOTES:
                    self._left_out, self._last = self._left_out + 1 + note.left_out, note
                    continue
                if self._left_out:
                    note, self._left_out = replace(note, left_out=note.left_out + self._left_out), 0
                self._pending.append(note)
                self._waiting += 1
            self._there.notify()

    def end(self, now: bool = False) -> None:
        """Ends the observer after its queued events, or with `now`, without them."""
        with self._there:
            self._ended = True
            if now:
                self._pending.clear()
                self._left_out = 0
            self._there.notify()

    def _main(self) -> None:
        while taken := self._taken():
            for item in taken:
                try:
                    self._fn(item)
                except Exception:  # an observer is a guest: its errors are its own
                    _log.exception("an observer failed on %s", item)

    def _taken(self) -> list[Any]:
        """The queue, in order; empty at the end."""
        with self._there:
            while not self._pending and not self._ended:
                if self._left_out:  # the last notes were dropped, and no later note has their number
                    last, self._left_out, missing = self._last, 0, self._left_out
                    return [replace(last, text="", left_out=missing)]
                self._there.wait()
            taken = list(self._pending)
            self._pending.clear()
            self._waiting = 0
            return taken
