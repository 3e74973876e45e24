"""How a task keeps its conversation when its `LLMAgent` is added again with other tools, words or models.

The key of a request has all that decides its answer, so the new agent finds nothing under it. Each answer is therefore
also filed under its *turn*, which has only the conversation so far. The tool calls of such an answer go by their old
keys too, since a tool may be gone, or have a further argument. An edit of the node ends all this, as a rerun does.
"""

from __future__ import annotations

from dataclasses import replace

from hexdag_lab.core.machine.state import RunState
from hexdag_lab.core.runs.model_calls import CallIntent, CallReservation
from hexdag_lab.core.runs.steps import StepIntent

from .passes import ScopePass, short_digest, stamp_of
from .record import StepEntry


def with_turn(state: RunState, call: CallReservation, intent: CallIntent) -> CallReservation:
    """Return the reservation of a task's request with the key of its turn, and any other as it is."""
    place, node = call.place, call.source.node
    if place is None or not call.source.kind.is_real or node not in state.nodes:
        return call
    if not place.stage and node not in state.dag:
        return call
    stamp = stamp_of(state, node, place)
    return replace(call, turn=short_digest(intent.turn, stamp.code, stamp.edits, stamp.reruns, stamp.action_reruns))


def as_first_asked(state: RunState, call: CallReservation) -> CallReservation | None:
    """Return a request with the keys under which its turn was answered; None if it was not."""
    if not call.turn or call.place is None:
        return None
    keys = state.steps.scope(call.source.node, call.place.scope).turns.get(call.turn)
    if keys is None:
        return None
    key, step = keys
    return replace(call, key=key, step=step)


def latest_answer(current: ScopePass) -> str:
    """Return the origin of the answer that a pass has last got from a model; empty if that is not recorded."""
    ledger = current.state.ledger
    calls = filter(None, map(ledger.entries.get, reversed(current.scope.progress.steps)))
    call = next(calls, None)
    answer = None if call is None else ledger.answers.get(call.key)
    return "" if answer is None else answer.origin


def settled_calls(state: RunState, call: CallReservation, now: float) -> tuple[StepIntent, ...]:
    """Return the tool calls that a replayed answer has asked for, and whose outcomes stand. The oldest is first."""
    assert call.place is not None
    current = ScopePass.at(state, call.source.node, call.place, now)
    origin = state.ledger.answers[call.key].origin
    entries = [*filter(None, map(current.tool, current.scope.tools)), *current.requests()]
    asked = sorted((entry for entry in entries if entry.answer == origin), key=lambda entry: entry.seq)
    latest = {entry.key: entry for entry in asked}
    return tuple(entry.intent for entry in latest.values() if _has_outcome(entry) and current.counts(entry))


def _has_outcome(entry: StepEntry) -> bool:
    if entry.state == "rejected":
        return True
    return entry.state in ("done", "raised") and entry.outcome is not None and entry.outcome.value is not None
