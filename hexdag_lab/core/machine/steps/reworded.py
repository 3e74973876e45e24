"""Finds the earlier action that a new call may repeat in other words, as after a new prompt."""

from __future__ import annotations

import json
import re
from typing import Any

from hexdag_lab.core.proposals.tool_call import EarlierCall
from hexdag_lab.core.runs.action_diff import MIN_WORDS, is_same_but_for_prose
from hexdag_lab.core.runs.steps import StepIntent

from .passes import ScopePass
from .record import StepEntry

MAX_COMPARED = 200  #: earlier actions of one tool; a loop may have thousands, and repeats them in their order

_NUMBER = re.compile(r"\d+")


def match_earlier(current: ScopePass, intent: StepIntent, left_out: list[StepEntry]) -> EarlierCall | None:
    """Return the action that is most like a new call; None if the call cannot be a repeat."""
    candidates = [entry for entry in left_out if entry.intent.name == intent.name][:MAX_COMPARED]
    passed = _passed_over(current, intent.name)[:MAX_COMPARED]
    candidates += [entry for entry in passed if may_repeat(intent, entry)]
    if not candidates:
        return None
    offered = _offered_to_others(current, intent)

    def likeness(entry: StepEntry) -> tuple[int, ...]:
        old = _values(entry.arguments)
        new = _values(intent.arguments)
        alike = [name for name in new if name in old and is_same_but_for_prose(old[name], new[name])]
        is_free = not current.owns(entry) and entry.id not in offered
        shared_words = set(entry.arguments.split()) & set(intent.arguments.split())
        is_same_case = intent.has_subject_of(entry.intent)
        return is_same_case, len(alike), is_free, entry.has_result, not entry.is_superseded, len(shared_words)

    best = max(candidates, key=likeness)
    return EarlierCall(best.id, best.arguments, _is_reworded(current, best, intent) and best.id not in offered)


def _passed_over(current: ScopePass, tool: str) -> list[StepEntry]:
    """Return the actions that a pass need not repeat, but that a new call may repeat all the same.

    A yes to one reworded call says nothing about the next. And an action may have been given to the wrong call."""
    entries = filter(None, map(current.action, current.scope.passed_over))
    own = [entry for entry in entries if entry.intent.name == tool]
    superseded = current.unreached([entry for entry in own if entry.is_superseded])
    return [*superseded, *(entry for entry in own if current.owns(entry) and entry.is_taken_as_done)]


def _offered_to_others(current: ScopePass, intent: StepIntent) -> set[str]:
    """The earlier actions that other waiting calls are matched with. Parallel calls each repeat their own."""
    waiting = (entry for entry in current.requests() if entry.state == "waiting" and entry.key != intent.key)
    proposals = (current.state.proposals.get(entry.request) for entry in waiting if current.owns(entry))
    return {each.call.earlier.step for each in proposals if each and each.call and each.call.earlier}


def _values(arguments: str) -> dict[str, Any]:
    return dict(json.loads(arguments or "{}"))


def _wordings(entry: StepEntry) -> set[str]:
    """An action's arguments as run and as requested: after a correction, the model will ask for its own again."""
    return {entry.arguments, entry.intent.arguments}


def _is_reworded(current: ScopePass, entry: StepEntry, intent: StepIntent) -> bool:
    """Whether a call can get an action's result without being read."""
    if current.owns(entry) or not entry.has_result or entry.stamp.cleanups != current.scope.stamp.cleanups:
        return False
    # In a keyed item, injected data makes no call new: it may be the reworded conversation.
    if entry.intent.is_cut or not (intent.is_keyed or intent.has_subject_of(entry.intent)):
        return False
    if entry.intent.arguments == intent.arguments:  # they differ behind a mask
        return False
    return any(old and is_same_but_for_prose(_values(old), _values(intent.arguments)) for old in _wordings(entry))


def may_repeat(intent: StepIntent, entry: StepEntry) -> bool:
    """Whether a call may be an action of its tool in other words."""
    if not (intent.arguments and entry.arguments):
        return not entry.is_taken_as_done or entry.is_superseded
    return any(_may_mean_the_same(_values(old), _values(intent.arguments)) for old in _wordings(entry))


def _may_mean_the_same(old: Any, new: Any) -> bool:
    """Whether two arguments may be rewordings. It only decides whether to ask, so it errs towards yes."""
    if isinstance(old, dict) and isinstance(new, dict):
        return all(_may_mean_the_same(old[name], new[name]) for name in old.keys() & new.keys())
    if isinstance(old, list) and isinstance(new, list):
        return all(map(_may_mean_the_same, old, new, strict=False))
    if is_same_but_for_prose(old, new):
        return True
    if not (isinstance(old, str) and isinstance(new, str)):
        return old is None or new is None  # an optional argument
    words = max(len(old.split()), len(new.split()))
    if words < 2:  # a name or an id
        return old.lower() == new.lower()
    return words >= MIN_WORDS or _NUMBER.findall(old) == _NUMBER.findall(new)
