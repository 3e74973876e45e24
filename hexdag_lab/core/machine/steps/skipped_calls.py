"""The calls in one answer of an `LLMAgent`: when one is not run, and when a note must not take the answer back.

Once an action of an answer has begun, the model has to learn how it has ended. So a note does not return to the look
before that answer. The calls that have not begun are *skipped* instead, and the note comes with the results.

    pay(900)        done       the model reads "PAID"
    mail("Paid")    waits      a note comes: the request is withdrawn, and the model reads `FOR_A_NOTE`

A skipped call is no step, and leaves its key to the next equal call. A replay tells the two apart by the answer that
has asked for each. `worker.steps.call_order` is the worker's side.
"""

from __future__ import annotations

from hexdag_lab.core.machine import events as ev
from hexdag_lab.core.machine.execution.shards import wake
from hexdag_lab.core.machine.queues.table import version_at
from hexdag_lab.core.machine.state import RunState
from hexdag_lab.core.machine.step import Step
from hexdag_lab.core.proposals.proposal import ProposalState
from hexdag_lab.core.runs.steps import SkipCause, StepGrant, StepIntent, StepPlace, Wake

from .announced import drop
from .decisions import first_of
from .kept_answers import has_begun, tries_of
from .passes import ScopePass
from .record import StepEntry
from .replay_rules import Restart, restart_between

# A model reads these, so a replay depends on their wording.
FOR_A_NOTE = (
    "This call was not run, because a note came before it began. Read the note, and call again if it still fits."
)
AFTER_A_FAILURE = "This call was not run, because an action before it in the same answer was rejected or has failed."

#: A halt fails the node unless a note follows, so the model only ever reads of it together with one.
_FOR_MODEL: dict[SkipCause, str] = {"note": FOR_A_NOTE, "halt": FOR_A_NOTE, "failure": AFTER_A_FAILURE}
_FOR_PEOPLE: dict[SkipCause, str] = {
    "note": "a note came before it began",
    "halt": "another call of the same answer has failed",
    "failure": "an action before it was rejected or has failed",
}


def skip_if_outdated(step: Step, node: str, intent: StepIntent) -> StepGrant | None:
    """Return the grant for a call that is not to begin any more; None if it is decided like any other."""
    if not intent.looks:
        return None
    current = ScopePass.at(step.state, node, intent.place, step.at)
    if (known_cause := current.scope.progress.skipped.get(intent.id)) is not None:  # a copy of a report may come late
        return StepGrant("skip", why=_FOR_MODEL[known_cause])
    if current.is_outdated or not current.scope.progress.asked_by:  # the only call of its answer follows no other
        return None
    cause = _cause_of(current, intent)
    if cause is None or _was_tried(current, intent.key):
        return None
    requests = _requests_for(current, intent)
    if not all(_waits_to_begin(step.state, entry) for entry in requests):
        return None
    drop(step, node, requests, _FOR_PEOPLE[cause], is_skipped=True)
    step.emit(
        ev.CallSkipped,
        node=node,
        version=version_at(step.state, intent.place),
        step=intent.id,
        place=intent.place,
        tool=intent.name,
        key=intent.key,
        cause=cause,
        why=_FOR_PEOPLE[cause],
    )
    return StepGrant("skip", why=_FOR_MODEL[cause])


def skip_waiting_calls(step: Step, node: str) -> None:
    """Withdraw a noted node's requests at once, as no worker may be there. Their calls are skipped when they wake."""
    state = step.state
    current = ScopePass(state, node, StepPlace(), state.steps.scope(node, ""))
    own = (entry for entry in state.steps.waiting_in(node) if entry.intent.looks and current.owns(entry))
    unused = [entry for entry in own if _waits_to_begin(state, entry) and not _was_tried(current, entry.key)]
    if unused:
        drop(step, node, unused, _FOR_PEOPLE["note"], is_skipped=True)
        wake(step, node, Wake(tuple(entry.id for entry in unused)))


def _waits_to_begin(state: RunState, entry: StepEntry) -> bool:
    """A no has to reach the model, and so has the answer to "Was it done?"."""
    vote = state.proposals.get(entry.request)
    if vote is None or entry.state != "waiting":
        return False
    return not vote.terminal or (vote.state is ProposalState.APPLIED and not vote.was_done)


def _cause_of(current: ScopePass, intent: StepIntent) -> SkipCause | None:
    if intent.turn == "after_failure" or _was_skipped_after_failure(current, intent):
        return "failure"
    if intent.turn == "halted":
        return "halt"
    if _has_unread_note(current, intent) and has_begun(current.state, current.scope):
        return "note"
    return None


def _was_skipped_after_failure(current: ScopePass, intent: StepIntent) -> bool:
    """The worker may not say so again, as when the tool needs a vote by now. After a retry, that action may succeed."""
    scope = current.scope
    stamp = scope.unrun.get(scope.name_of_call(intent.key))
    return stamp is not None and restart_between(stamp, scope.stamp) in (Restart.CRASH, Restart.NOTE)


def _has_unread_note(current: ScopePass, intent: StepIntent) -> bool:
    if intent.place.scope or intent.place.stage:  # an item has all notes from its start, and a case has none
        return False
    notes = current.state.nodes[current.node].notes
    return notes.own.count_at(intent.looks - 1) < len(notes.given)


def _was_tried(current: ScopePass, key: str) -> bool:
    """Whether this very call has begun, or an equal action had run before the model asked for it.

    A try whose error is not replayed, as in a retry, does not count: the call would begin anew."""
    state, answer = current.state, current.scope.progress.asked_by
    for entry in tries_of(state, current.tool(key)):
        is_void = entry.state == "raised" and not (entry.may_have_acted or current.counts(entry))
        if answer and entry.asked_by == answer and not is_void:
            return True
    action = current.action(key)
    if action is None:
        return False
    model_call = state.ledger.entries.get(answer)
    return model_call is None or first_of(state, action).seq < model_call.seq


def _requests_for(current: ScopePass, intent: StepIntent) -> list[StepEntry]:
    """Return the request that this call has made, if any. One with its key may belong to a later answer."""
    request = current.request(intent.key)
    if request is None or request.asked_by != current.scope.progress.asked_by:
        return []
    return [request]
