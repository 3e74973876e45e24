"""The lines of a service's log. None is about one case, and errors have only their type: a message may quote a case."""

from __future__ import annotations

from collections.abc import Callable, Iterator, Sequence
from contextlib import suppress

from hexdag_lab.core.base.safe_text import safe_line
from hexdag_lab.core.base.wording import counted, duration
from hexdag_lab.core.machine import events as ev
from hexdag_lab.core.machine.explain.story import sentence
from hexdag_lab.core.machine.queues.state import QueueState
from hexdag_lab.core.machine.queues.troubles import blockages
from hexdag_lab.core.machine.state import RunState
from hexdag_lab.core.runs.worker import WorkerState

#: Their sentences quote nobody.
PLAIN_EVENTS = (ev.RunPaused, ev.RunResumed, ev.RunFinished, ev.RulesChanged, ev.ChangeWentWrong, ev.OutcomeRecorded)


class ServiceLog:
    """Passes what is worth reading in each commit to `say`."""

    def __init__(self, say: Callable[[str], None]) -> None:
        self._say = say
        self._last_worker_change: tuple[str, WorkerState] | None = None

    def write(self, before: RunState, state: RunState, events: Sequence[ev.AnyEvent]) -> None:
        lines = [*self._worker_lines(events)]
        if state.study is None:
            name = f"{'run' if state.queue is None else 'queue'} {state.run}"
            lines += [f"{name}: {line}" for line in _run_lines(before, state, events)]
        with suppress(OSError):  # a closed pipe or a full disk must not stop the controller
            for line in lines:
                self._say(safe_line(line))

    def _worker_lines(self, events: Sequence[ev.AnyEvent]) -> Iterator[str]:
        for event in events:
            # Each live run journals the same change.
            if isinstance(event, ev.WorkerChanged) and (event.worker, event.state) != self._last_worker_change:
                self._last_worker_change = event.worker, event.state
                yield sentence(event)


def _run_lines(before: RunState, state: RunState, events: Sequence[ev.AnyEvent]) -> Iterator[str]:
    for event in events:
        if isinstance(event, ev.VersionCommitted):
            yield f"v{event.version} runs from now on, by {event.proposal} of {event.by}"
        elif isinstance(event, PLAIN_EVENTS) or (isinstance(event, ev.WalkerChanged) and event.change == "lost"):
            yield sentence(event)
    if before.queue is not None and state.queue is not None:
        known = {blockage.subject for blockage in blockages(before)}
        yield from (blockage.text for blockage in blockages(state) if blockage.subject not in known)
        yield from _recoveries(before.queue, state.queue, state.at)


def _recoveries(before: QueueState, queue: QueueState, now: float) -> Iterator[str]:
    if before.outage is not None and queue.outage is None:
        failed = counted(queue.count("failed"), "failed case")
        yield f"the outage is over after {duration(now - before.outage.since)}; the queue has {failed}"
    if before.polls.failure is not None and queue.polls.failure is None:
        yield f"{queue.terms.source} can be read again, after {counted(before.polls.failures, 'failed poll')}"
