"""Chooses among the records of equal calls by their injected data.

Two customers ask for `balance()`, and only `ctx.deps` tells them apart. Their order may differ from pass to pass.
"""

from __future__ import annotations

from dataclasses import replace
from itertools import chain, count

from hexdag_lab.core.proposals.proposal import ProposalState
from hexdag_lab.core.runs.injected_fields import differing_fields, names_case
from hexdag_lab.core.runs.steps import StepIntent, step_key

from .passes import ScopePass
from .record import StepEntry
from .replay_rules import UNCHANGED


def match_by_injected(current: ScopePass, intent: StepIntent) -> StepIntent | None:
    """Return an intent with the key of its own record, or with a free one; None if it is too early to tell."""
    entries, free_key = _equal_calls(current, intent)
    taken = []
    untaken = []
    others = []
    for entry in entries:
        if current.owns(entry) and (entry.intent.number, entry.intent.subject) == (intent.number, intent.subject):
            return replace(intent, key=entry.key, has_drifted=entry.intent.has_drifted)  # it is announced once more
        if current.owns(entry) or entry.key in current.scope.progress.seen:
            taken.append(entry)
        elif _may_match(entry, intent):
            untaken.append(entry)
        else:
            others.append(entry)
    best = max(untaken, key=lambda entry: _likeness(entry.intent, intent), default=None)
    if best is None:
        if any(_has_taken_record_of(current, entry, intent) for entry in taken):
            return replace(intent, key=free_key, needs_vote=True)
        drifted = _find_drifted(current, others, intent)
        if drifted is None:
            return replace(intent, key=free_key)
        return replace(intent, key=drifted.key, has_drifted=True) if intent.is_quiet else None
    if best.intent.subject and not intent.has_subject_of(best.intent) and not intent.is_quiet:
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
    return intent.is_keyed or intent.has_subject_of(entry.intent)


def _find_drifted(current: ScopePass, entries: list[StepEntry], intent: StepIntent) -> StepEntry | None:
    """Return the first record that is about the same case, although it has other data.

    Without it, people would be asked about this call as a new one."""
    retried = (entry for entry in entries if _is_retried(current, entry, intent))
    requested = (entry for entry in entries if _is_requested_again(current, entry, intent))
    return next(chain(retried, requested), None)


def _is_retried(current: ScopePass, entry: StepEntry, intent: StepIntent) -> bool:
    """Whether unchanged code repeats a step with another balance, say, which its own action has changed."""
    if not intent.steady_subject or intent.steady_subject != entry.intent.steady_subject:
        return False
    if current.restart_since(entry) not in UNCHANGED:
        return False
    is_request = entry.state in ("waiting", "rejected")
    return is_request or entry.may_have_acted or entry.origin in current.scope.pinned


def _is_requested_again(current: ScopePass, entry: StepEntry, intent: StepIntent) -> bool:
    """Whether a call takes the place of a request that has not run. `shown_data` says whether that request stands."""
    proposal = current.state.proposals.get(entry.request)
    if entry.state != "waiting" or proposal is None or current.tool(entry.key) is not None:
        return False
    if proposal.terminal and proposal.state is not ProposalState.APPLIED:  # a no is about the data that it has seen
        return False
    differing = differing_fields(entry.intent, intent)
    return bool(differing) and not any(map(names_case, differing))


def _likeness(recorded: StepIntent, intent: StepIntent) -> tuple[bool, bool, int]:
    shared_fields = set(recorded.injected_ids) & set(intent.injected_ids)
    return intent.has_exact_subject_of(recorded), intent.has_subject_of(recorded), len(shared_fields)


def _has_taken_record_of(current: ScopePass, entry: StepEntry, intent: StepIntent) -> bool:
    """Whether a call with other data came first and took this call's record. It must not then act again unasked."""
    origin = current.state.steps.entries.get(entry.origin, entry)
    if not intent.has_subject_of(origin.intent) or intent.has_exact_subject_of(entry.intent):
        return False
    if intent.has_exact_subject_of(origin.intent) or not intent.has_subject_of(entry.intent):
        return True
    # Only random ids tell the three apart. Unchanged code goes on where it had stopped, unless its tasks have swapped.
    if intent.is_keyed or current.owns(origin):
        return False
    is_swapped = _likeness(origin.intent, intent) > _likeness(origin.intent, entry.intent)
    return is_swapped or current.restart_since(origin) not in UNCHANGED
