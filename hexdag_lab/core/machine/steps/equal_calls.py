"""Chooses among the records of equal calls by their injected data.

Two customers ask for `balance()`, and only `ctx.deps` tells them apart. Their order may differ from pass to pass.
"""

from __future__ import annotations

from dataclasses import replace
from itertools import count

from ...runs.steps import StepIntent, step_key
from .passes import ScopePass
from .record import StepEntry


def match_by_injected(current: ScopePass, intent: StepIntent) -> StepIntent | None:
    """Return an intent with the key of its own record, or with a free one; None if it is too early to tell."""
    entries, free_key = _equal_calls(current, intent)
    taken = []
    untaken = []
    for entry in entries:
        if current.owns(entry) and (entry.intent.number, entry.intent.subject) == (intent.number, intent.subject):
            return replace(intent, key=entry.key)  # it is announced once more
        if current.owns(entry) or entry.key in current.scope.progress.seen:
            taken.append(entry)
        elif _may_match(entry, intent):
            untaken.append(entry)
    best = max(untaken, key=lambda entry: _likeness(entry.intent, intent), default=None)
    if best is None:
        needs_vote = intent.needs_vote or any(_has_taken_record_of(current, entry, intent) for entry in taken)
        return replace(intent, key=free_key, needs_vote=needs_vote)
    if best.intent.subject not in ("", intent.subject) and not intent.is_quiet:
        return None  # another task may still come for that record
    return replace(intent, key=best.key)


def _equal_calls(current: ScopePass, intent: StepIntent) -> tuple[list[StepEntry], str]:
    """Return the latest step under each key of this call, and the first key without one."""
    entries = []
    free_key = ""
    for number in count():
        key = step_key(intent.identity, number)
        if (entry := current.request(key) or current.tool(key)) is not None:
            entries.append(entry)
            continue
        free_key = free_key or key
        if number >= intent.number and key not in current.scope.requests:
            break
    return entries, free_key


def _may_match(entry: StepEntry, intent: StepIntent) -> bool:
    if not entry.intent.subject:  # as from release 0.7, which went by the order
        return entry.key == intent.key
    return intent.is_keyed or entry.intent.subject == intent.subject


def _likeness(recorded: StepIntent, intent: StepIntent) -> tuple[bool, int]:
    return recorded.subject == intent.subject, len(set(recorded.injected_ids) & set(intent.injected_ids))


def _has_taken_record_of(current: ScopePass, entry: StepEntry, intent: StepIntent) -> bool:
    """In a keyed item, a call with other data may have come first. This one must not act again unasked."""
    origin = current.state.steps.entries.get(entry.origin, entry)
    return origin.intent.subject == intent.subject != entry.intent.subject
