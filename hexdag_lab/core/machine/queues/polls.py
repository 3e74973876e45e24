"""Decides when the source node of a queue runs again, and takes the cases that it returns."""

from __future__ import annotations

from dataclasses import replace

from hexdag_lab.core.base.errors import Refused
from hexdag_lab.core.machine import events as ev
from hexdag_lab.core.machine import messages as ms
from hexdag_lab.core.machine.step import Step
from hexdag_lab.core.runs.cases import NO_VALUE, NOT_READ, NewCase
from hexdag_lab.core.runs.run import RunStatus

from .commands import add_cases, refusal_for
from .listing import copy_of, is_listing, listing_of
from .state import QueueState
from .table import is_source, queue_of


def request(step: Step, m: ms.Poll) -> None:
    if (refused := refusal_for(step.state, m.by)) is not None:
        return step.reply(refused)
    queue = queue_of(step.state)
    source = queue.terms.source
    if source not in step.state.dag:
        text = f"queue {step.state.run} has nothing to poll, because {source!r} is an input"
        return step.reply(Refused(text, rule="queue", fix="give it cases with add"))
    if not queue.polls.is_under_way:
        step.emit(ev.PollStarted, node=source, version=step.state.version)
    elif step.state.nodes[source].submitted and not queue.polls.is_requested:  # it may have read the source already
        step.emit(ev.PollRequested, by=m.by)
    return step.reply(True)


def start_if_due(step: Step) -> None:
    queue = queue_of(step.state)
    due = queue.polls.due
    if due is not None and due <= step.at and step.state.status is RunStatus.RUNNING:
        step.emit(ev.PollStarted, node=queue.terms.source, version=step.state.version)


def take_cases(step: Step, m: ms.Succeeded) -> ms.Succeeded:
    """Adds the cases that a poll has returned, in the commit of its result, so that it never ends without them.

    Returns the report, whose result now lists them."""
    if not is_source(step.state, m.node) or step.current(m) is None:
        return m
    for batch in m.cases:
        queue = queue_of(step.state)
        cases = [replace(case, value=step.sign(case.value)) for case in batch if _is_news(queue, case)]
        add_cases(step, cases, by=m.node)
    if not is_listing(m.result):
        return m
    queue = queue_of(step.state)
    numbers = [queue.row(case.key).number for batch in m.cases for case in batch if case.digest != NO_VALUE]
    return replace(m, result=step.sign(listing_of(numbers, codec=m.result.codec, copy=copy_of(m.result))))


def _is_news(queue: QueueState, case: NewCase) -> bool:
    if case.digest == NOT_READ:
        return False
    known = queue.case(case.key)
    if known is None:
        return True
    latest = known.edit or known  # an edit may have been taken back
    return case.digest not in (latest.digest, known.corrected or latest.digest)
