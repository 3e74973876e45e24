"""The one reply to an attempt's report, for its model calls, tool calls, questions and items."""

from __future__ import annotations

from collections.abc import Sequence

from hexdag_lab.core.machine import effects as ef
from hexdag_lab.core.machine import events as ev
from hexdag_lab.core.machine import messages as ms
from hexdag_lab.core.machine.model_calls import paced_nodes
from hexdag_lab.core.machine.step import Step
from hexdag_lab.core.runs.model_calls import CallGrant, Grants
from hexdag_lab.core.runs.shards import ItemLease
from hexdag_lab.core.runs.steps import StepGrant

_OF_STEPS = (ev.StepReached, ev.StepEnded, ev.NotesRead)
_OF_CASES = (ev.CasesAdded, ev.CasesLeased, ev.CasesMoved, ev.StageEnded, ev.CaseEnded)
_OF_LISTENERS = (ev.CaseListens, ev.DeadlinesPassed, ev.ListenerLeft, ev.StepsRepeated)
_OF_MESSAGES = (ev.CaseReceived, ev.MessagesPassedOver, *_OF_LISTENERS)
#: a busy map has many of these, and none of them ends an attempt or a wait
ROUTINE = (ev.CallsReserved, ev.ModelCalled, ev.ItemsReported, *_OF_STEPS, *_OF_CASES, *_OF_MESSAGES)


def may_lose_calls(step: Step, m: ms.Message) -> bool:
    """Whether an attempt may have ended."""
    if isinstance(m, ms.Attach | ms.WorkerSeen):
        return True
    return not all(isinstance(event, ROUTINE) for event in step.events)


def reply_to_report(
    step: Step,
    m: ms.CallsReported,
    grants: list[CallGrant],
    of_steps: Sequence[StepGrant] = (),
    items: int | ItemLease = 1,
    fence: int = 0,
    *,
    repeats: tuple[int | None, ...] = (),
) -> None:
    """Reply to a report. A shard waits for that under its own `fence`."""
    pace = None if m.pace is None else paced_nodes.decide_pace(step, m, m.pace)
    reply = Grants(tuple(grants), tuple(of_steps), items, pace, repeats=repeats)
    step.act(ef.Answer(m.worker, m.node, fence or m.fence, m.number, reply))
