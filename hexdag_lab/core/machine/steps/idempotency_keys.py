"""The idempotency key of a new action. That of a queue's case is derived, so a restored backup sends the same again."""

from __future__ import annotations

import json
from hashlib import sha256
from itertools import count

from hexdag_lab.core.machine.proposals.signatures import origin
from hexdag_lab.core.machine.queues.table import queue_of
from hexdag_lab.core.machine.state import RunState
from hexdag_lab.core.runs.steps import StepIntent

from .record import StepEntry

KEY_LENGTH = 32  #: like the random ones of other runs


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
