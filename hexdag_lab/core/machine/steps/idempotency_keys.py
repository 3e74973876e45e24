"""The idempotency key of an action. That of a queue's case is derived, so a restored backup sends the same again.

A provider may answer a known key with its saved error. So a call gets a new key if it is retried after an HTTP 402, or
if its case has received a message since it raised. It keeps the old key if any try may have acted, or had a write
accepted.
"""

from __future__ import annotations

import json
from collections.abc import Iterator
from hashlib import sha256
from itertools import count

from hexdag_lab.core.machine.proposals.signatures import origin
from hexdag_lab.core.machine.queues.table import queue_of
from hexdag_lab.core.machine.state import RunState
from hexdag_lab.core.runs.steps import StepIntent

from .decisions import Lapse, first_of, has_received_since, rejections_of, why_lapsed
from .passes import ScopePass
from .record import ScopeRecord, StepEntry

KEY_LENGTH = 32  #: like the random ones of other runs


def idempotency_key(current: ScopePass, intent: StepIntent) -> str:
    """Return the key for an action that starts. A further try of a call is the same call, so it keeps its key."""
    tried = last_try(current, intent)
    if tried is not None and _keeps_key(current, tried, intent):
        return tried.call
    return new_idempotency_key(current.state, intent)


def last_try(current: ScopePass, intent: StepIntent) -> StepEntry | None:
    """Return the latest try of a call, in this pass or an earlier one."""
    tries = [current.failed_try(intent), current.tool(intent.key)]
    # A caller that asks again after a no makes a further call, but a try before that no may have acted.
    before_no = (current.tool(rejected.key) for rejected in rejections_of(current, intent))
    tries += [entry for entry in before_no if entry is not None and entry.state == "unknown"]
    return max(filter(None, tries), key=lambda entry: first_of(current.state, entry).seq, default=None)


def _keeps_key(current: ScopePass, tried: StepEntry, intent: StepIntent) -> bool:
    """Whether `intent` is a further try of the same call, which the other side has to recognize."""
    if tried.stamp.action_reruns != current.scope.stamp.action_reruns:
        return False
    if tried.state not in ("raised", "unknown"):  # "run it again" keeps its key, also if a message calls for a vote
        return not tried.has_result and why_lapsed(current, tried, intent) is Lapse.MESSAGE
    # For another case it is another call. But the steps inside it are on record under the old key.
    has_steps = f"{intent.place.scope}/{tried.call}" in current.state.steps.of_node(current.node).scopes
    if first_of(current.state, tried).state == "done":  # "it failed" must not reuse the key of a call that was done
        return False
    if not (intent.has_inputs_of(tried.intent) or has_steps):
        return False
    # An API refuses a known key with other values. If the last try may have acted, it is right to.
    if _correction_fields(tried.intent) != _correction_fields(intent) and not (tried.may_have_acted or has_steps):
        return False
    return not _is_new_attempt(current, first_of(current.state, tried))


def _correction_fields(intent: StepIntent) -> dict[str, object]:
    return {} if intent.correction is None else intent.correction.values


def _is_new_attempt(current: ScopePass, tried: StepEntry) -> bool:
    """Whether the cause of a refusal may be gone. Under the old key, a provider would only repeat its saved answer.

    See https://docs.stripe.com/error-low-level#content-errors."""
    then = tried.stamp
    now = current.scope.stamp
    is_retried = (then.retries, then.reruns) != (now.retries, now.reruns)
    is_declined = tried.outcome is not None and tried.outcome.is_declined
    if not ((is_declined and is_retried) or has_received_since(current.state, tried)):
        return False
    inside = current.state.steps.scope(current.node, f"{tried.intent.place.scope}/{tried.call}")
    if any(entry.intent.kind == "action" for entry in _calls_in(current.state, inside)):  # their keys follow from it
        return False
    tries = (entry for entry in _calls_in(current.state, current.scope) if entry.call == tried.call)
    return all(entry.outcome is not None and entry.outcome.wrote_nothing for entry in tries)


def _calls_in(state: RunState, scope: ScopeRecord) -> Iterator[StepEntry]:
    """Yield the tool calls of a scope in all its passes."""
    for id_ in scope.tools.values():
        entry = state.steps.entries.get(id_)
        while entry is not None:
            yield entry
            entry = state.steps.entries.get(entry.previous)


def new_idempotency_key(state: RunState, intent: StepIntent) -> str:
    """Return a key that no other call has had. It leaves out the arguments, since a model rewords those."""
    place = intent.place
    if not place.stage:
        return intent.id
    steps = map(state.steps.entries.__getitem__, queue_of(state).cases[place.item].steps)
    calls = [entry for entry in steps if _is_same_tool(entry.intent, intent)]
    outer_calls = place.scope.removeprefix(place.root)
    parts = origin(state), place.item, place.stage, outer_calls, intent.name, _position_of(intent, calls)
    used = {entry.call for entry in calls}  # a call that a person runs again needs another key
    keys = (sha256(json.dumps((*parts, repeats)).encode()).hexdigest()[:KEY_LENGTH] for repeats in count())
    return next(key for key in keys if key not in used)


def _is_same_tool(one: StepIntent, other: StepIntent) -> bool:
    return (one.name, one.place.stage, one.place.scope) == (other.name, other.place.stage, other.place.scope)


def _position_of(intent: StepIntent, calls: list[StepEntry]) -> int:
    """Count the calls that were made before this one. The order of votes does not matter, and a retry is no call."""
    first_tries: dict[str, str] = {}
    for entry in calls:
        first_tries.setdefault(entry.call or entry.key, entry.key)
    in_order = dict.fromkeys((*first_tries.values(), intent.key))
    return list(in_order).index(intent.key)
