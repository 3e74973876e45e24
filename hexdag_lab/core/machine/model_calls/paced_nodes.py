"""Journals that a map is paced, so that every reader can say so. The leader itself hands out the slots."""

from __future__ import annotations

from dataclasses import replace

from hexdag_lab.core.machine import events as ev
from hexdag_lab.core.machine import messages as ms
from hexdag_lab.core.machine.queues.table import is_stage
from hexdag_lab.core.machine.step import Step
from hexdag_lab.core.runs.pacing import NodePace, PaceReply, SendSlots, SlotRequest

from .cost_guard import why_held
from .evolve_calls import reservation_of


def decide_pace(step: Step, m: ms.CallsReported, reply: PaceReply) -> PaceReply:
    """Return the part of a reply that is about the pace."""
    reply = _decide_for_node(step, m, reply)
    request, slots = m.report.pace, reply.slots
    if request is None or slots is None:
        return reply
    _note_queued(step, request, slots)
    released = tuple(id_ for id_ in request.queued if id_ and reservation_of(step.state, id_) is None)
    return replace(reply, slots=replace(slots, released=released))


def _note_queued(step: Step, request: SlotRequest, slots: SendSlots) -> None:
    """Journal which calls cannot be under way, so that they cost nothing if their worker dies."""
    count = len(slots.delays)
    is_unpaced = slots.rate is None and not slots.why_held
    if is_unpaced or (count and slots.is_probe):  # the attempt chooses its probe
        count = len(request.queued)
    calls = step.state.ledger.open
    dequeued = tuple(id_ for id_ in request.queued[:count] if id_ in calls)
    waiting = (calls[id_] for id_ in request.queued[count:] if id_ in calls)
    # A late copy of a request says nothing about a call that has got its slot since.
    queued = tuple(call.id for call in waiting if not call.is_queued and call.slot_request < request.number)
    dequeued = tuple(id_ for id_ in dequeued if calls[id_].slot_request <= request.number)
    if queued or dequeued:
        step.emit(ev.CallsReserved, queued=queued, dequeued=dequeued, slot_request=request.number)


def _decide_for_node(step: Step, m: ms.CallsReported, reply: PaceReply) -> PaceReply:
    """Journals when a node's calls begin or cease to be paced. Returns `reply`, without slots if the node is held."""
    rec = step.record(m.node) if is_stage(step.state, m.node) else step.current(m)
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
