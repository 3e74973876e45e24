"""All attempts of a run, from its events. So lost and retried attempts are there as well, which the graph cannot show,
because each node has only one state there.
"""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from dataclasses import dataclass, field

from hexdag_lab.core.machine import events as ev

NO_WORKER = "a worker"  #: if the event does not name it


@dataclass(slots=True)
class Span:
    """An attempt; times in unix seconds. `ended` is None while it runs. `how` is "running", "done", "failed", "again"
    (lost or retried), "waits" (for a decision), or "dropped" (cancelled)."""

    node: str
    worker: str
    attempt: int
    began: float
    ended: float | None = None
    how: str = "running"


@dataclass(slots=True)
class Spans:
    """Collects all attempts of a run from its events, in the order of their start."""

    all: list[Span] = field(default_factory=list)
    taken: int = 0
    _open: dict[str, Span] = field(default_factory=dict)
    _attempts: dict[str, int] = field(default_factory=dict)

    def take(self, events: Sequence[ev.AnyEvent]) -> None:
        """Read new events. `events` are all events so far; those read before are skipped."""
        for event in events[self.taken :]:
            self._one(event)
        self.taken = len(events)

    def _one(self, event: ev.AnyEvent) -> None:
        """Begin, end or drop the span of an attempt, according to one event."""
        match event:
            case ev.NodeStarted():
                self._close(event.node, event.at, "again")
                self._begin(event.node, event.worker, event.at)
            case ev.NodeSucceeded():
                if event.node not in self._open:  # its start was not reported
                    self._begin(event.node, event.worker, event.at - event.seconds)
                self._close(event.node, event.at, "done")
            case ev.NodeFailed():
                self._close(event.node, event.at, "failed")
            case ev.NodeRetrying():
                self._close(event.node, event.at, "again")
            case ev.NodeSuspended():
                self._close(event.node, event.at, "waits")
            case ev.AttemptsWithdrawn():
                self._drop(event.nodes, event.at)
            case ev.VersionCommitted():
                self._drop((*event.restarted, *event.changeset.removed), event.at)
            case ev.RunFinished() | ev.RunAttached():
                self._drop(tuple(self._open), event.at)

    def _begin(self, node: str, worker: str, at: float) -> None:
        self._attempts[node] = attempt = self._attempts.get(node, 0) + 1
        span = self._open[node] = Span(node, worker or NO_WORKER, attempt, at)
        self.all.append(span)

    def _close(self, node: str, at: float, how: str) -> None:
        span = self._open.pop(node, None)
        if span is not None:
            span.ended, span.how = at, how

    def _drop(self, nodes: Iterable[str], at: float) -> None:
        for node in nodes:
            self._close(node, at, "dropped")


def spans_of(events: Sequence[ev.AnyEvent]) -> list[Span]:
    """All attempts of a run, in the order of their start."""
    found = Spans()
    found.take(events)
    return found.all
