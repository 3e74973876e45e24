"""Why an action in the record cannot simply be replayed, and the question that people get about it."""

from __future__ import annotations

from collections.abc import Iterable
from dataclasses import replace
from typing import NamedTuple

from hexdag_lab.core.runs.injected_fields import list_fields
from hexdag_lab.core.runs.question import (
    DO_AGAIN,
    HAS_FAILED,
    KEEP_IT,
    KEEP_OR_REPEAT,
    RUN_AGAIN,
    WAS_DONE,
    Ask,
    Question,
)
from hexdag_lab.core.runs.steps import StepIntent, call_text

from .passes import ScopePass, short_digest
from .record import StepEntry

KEY_SECONDS = 3600.0  #: for which a server is trusted to remember an `Idempotency-Key`


class Doubt(NamedTuple):
    """A reason to ask whether an action was done.

    Attributes:
        may_be_another: Whether the call may be new work that only looks like the recorded one.
        covers_all: Whether the answer is the same for all calls of the node. An unknown outcome has its own.
    """

    text: str
    may_be_another: bool = False
    covers_all: bool = False


def doubt_about(current: ScopePass, recorded: StepEntry, intent: StepIntent) -> Doubt | None:
    """Return why an announced action cannot get the result of an equal one; None if it can."""
    no_result = _why_no_result(recorded, intent)
    covers_all = not no_result and not recorded.is_superseded
    if not intent.has_inputs_of(recorded.intent):
        names = intent.changed_globals(recorded.intent)
        change = f"its tool now reads another {list_fields(names)}" if names else "the inputs have changed since"
    elif recorded.is_superseded:
        change = "other actions have followed in its place"
    elif recorded.stamp.cleanups != current.scope.stamp.cleanups:
        change = "a clean-up has run since"
    elif current.taken_by(recorded) not in ("", recorded.key):
        change, covers_all = "only once, and a call in other words has just got its result", False
    elif current.has_skipped(recorded):
        change, covers_all = "the code has not repeated the steps that led to it", False
    else:
        return Doubt(no_result) if no_result else None
    return Doubt(f"An equal call has run before, but {change}", may_be_another=True, covers_all=covers_all)


def _why_no_result(recorded: StepEntry, intent: StepIntent) -> str:
    """Tells people why a recorded action has no result to replay; empty if it has one."""
    outcome = recorded.outcome
    if outcome is None:
        return "It has started in an earlier attempt, which has not reported its end"
    if outcome.doubt:
        return f"It raised {outcome.fault} and is about to be repeated, but it may have acted: {outcome.doubt}"
    if recorded.state == "unknown":
        return f"It has started, and its outcome is unknown: {outcome.fault}"
    if outcome.value is None:
        return f"It has run, but its result was not stored: {outcome.error}"
    return "It has run, but its result cannot be read" if intent.is_unreadable else ""


def is_harmless_to_repeat(current: ScopePass, recorded: StepEntry, now: float) -> bool:
    """Whether a try in doubt may be repeated unasked. The worker still compares the keys before it sends them."""
    outcome = recorded.outcome
    if outcome is None or not (outcome.doubt and outcome.is_repeatable):
        return False
    if not outcome.request_keys:
        return True
    entries = current.state.steps.entries
    first = entries.get(recorded.origin)
    while first is not None and first.repeats:  # a server's memory of a key begins with its first use
        repeated = entries.get(first.repeats)
        first = repeated and entries.get(repeated.origin)
    return first is not None and now - first.at <= KEY_SECONDS


def ask_about(current: ScopePass, recorded: StepEntry, intent: StepIntent, doubt: Doubt) -> Ask:
    """Build the question whether an action was done. If the record says so, it is only whether to repeat it."""
    call = call_text(intent.name, "")
    is_done = recorded.state == "done"
    text = f"Was {call} done? {doubt.text}."
    options: tuple[str, ...] = (WAS_DONE, RUN_AGAIN, HAS_FAILED)
    if is_done:
        text = f"{call} is already done. {KEEP_OR_REPEAT} {doubt.text}."
        options = (KEEP_IT, DO_AGAIN)
    if doubt.covers_all:
        text = f"{text} Your answer holds for all such calls of {current.node}."
    return Ask(
        text,
        options,
        item=intent.place.item,
        needs_person=True,
        takes_result=True,
        step=intent.id,
        sent=recorded.id if recorded.arguments and not doubt.may_be_another else "",
        doubt=doubt.text,
        cause=_cause_of(current, doubt),
        covers_all=doubt.covers_all,
        is_about_done=is_done,
    )


def _cause_of(current: ScopePass, doubt: Doubt) -> str:
    if not doubt.covers_all:
        return short_digest(doubt.text)
    stamp = replace(current.scope.stamp, failures=(0, 0))  # the answer outlasts a crash, but not the next change
    return short_digest(doubt.text, repr(stamp))


def shared_question(current: ScopePass, doubt: Doubt) -> Question | None:
    """Return the open or answered question that covers a doubt, if another call has had it first."""
    if not doubt.covers_all:
        return None
    state = current.state
    cause = _cause_of(current, doubt)
    same = (each for each in state.questions.values() if (each.node, each.ask.cause) == (current.node, cause))
    return next((each for each in same if each.by or each.id in state.steps.awaited), None)


def with_same_cause(question: Question, questions: Iterable[Question]) -> list[Question]:
    """Return the other questions that share a card with one."""
    if not question.ask.cause:
        return []
    others = (each for each in questions if each.node == question.node and each.id != question.id)
    return [each for each in others if (each.ask.cause, each.ask.options) == (question.ask.cause, question.ask.options)]
