"""Journals that a map is paced, so that every reader can say so. The leader itself hands out the slots."""

from __future__ import annotations

from dataclasses import replace

from ...runs.pacing import NodePace, PaceReply, SendSlots
from .. import events as ev
from .. import messages as ms
from ..step import Step
from .cost_guard import why_held


def decide_pace(step: Step, m: ms.CallsReported, reply: PaceReply) -> PaceReply:
    """Return the part of a reply that is about the pace."""
    rec = step.current(m)
    if rec is None:
        return reply
    request, shown = m.report.pace, rec.items.pace
    if shown is not None and (shown.host, shown.model) not in reply.targets:
        step.emit(ev.NodePaced, node=m.node, version=step.state.version, pace=None)
    if request is None:
        return reply
    if shown is None and (request.host, request.model) in reply.targets:
        step.emit(ev.NodePaced, node=m.node, version=step.state.version, pace=NodePace(request.host, request.model))
    if (hold := step.state.ledger.holds.get(m.node)) is not None:
        return replace(reply, slots=SendSlots(why_held=f"{m.node} {why_held(hold)}"))
    return reply
