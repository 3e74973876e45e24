"""Follows the injected data of a call from its request to its start.

A field that differs from what was shown leads to a new request. If it differs again, it is *changing*, and no longer
counts. Otherwise a call with a random number in its data might never run.
"""

from __future__ import annotations

from dataclasses import replace

from hexdag_lab.core.machine.state import RunState
from hexdag_lab.core.runs.injected_fields import differing_fields, excused_fields, list_fields
from hexdag_lab.core.runs.steps import StepIntent

from .passes import ScopePass


def last_shown(current: ScopePass, intent: StepIntent) -> StepIntent | None:
    """Return a call as voters last saw it; None if they have not, or if it has finished."""
    asked = current.request(intent.key)
    proposal = None if asked is None else current.state.proposals.get(asked.request)
    if asked is not None and proposal is not None and proposal.call is not None:
        return replace(asked.intent, injected=proposal.call.injected)
    action = current.action(intent.key)
    if action is None or action.has_result or not intent.needs_vote:
        return None
    return action.intent


def with_changes(intent: StepIntent, shown: StepIntent) -> StepIntent:
    """Return an intent that says which of its fields have changed once, and which more often."""
    differing = differing_fields(shown, intent)
    again = differing & excused_fields(shown.changed_fields, is_keyed=intent.is_keyed)
    return replace(
        intent,
        changed_fields=tuple(sorted(differing.union(shown.changed_fields, intent.changed_fields))),
        changing_fields=tuple(sorted(again.union(shown.changing_fields))),
    )


def waiting_intent(state: RunState, request: str) -> StepIntent | None:
    """Return the latest call that waits for a request."""
    waiting = [state.steps.entries[id_] for id_ in state.steps.awaited.get(request, ())]
    return max(waiting, key=lambda entry: entry.seq).intent if waiting else None


def notes_on_changes(state: RunState, request: str) -> list[str]:
    """Return what the voters on a call have to know about its injected data."""
    intent = waiting_intent(state, request)
    if intent is None:
        return []
    notes = []
    if once := set(intent.changed_fields).difference(intent.changing_fields):
        notes.append(f"Changed since the last request: {list_fields(once)}")
    if excused := excused_fields(once, is_keyed=intent.is_keyed):
        notes.append(f"If {list_fields(excused)} changes again, a yes still holds")
    if intent.changing_fields:
        notes.append(f"Changing, so the call may run with another value: {list_fields(intent.changing_fields)}")
    return notes
