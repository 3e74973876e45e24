"""Asks once whether the actions of a failed run count, when its program is started again with the same inputs.

Only an equal call leads to that question, so a nightly job that has new cases goes on unasked.
"""

from __future__ import annotations

import json

from hexdag_lab.core.machine.state import RunState
from hexdag_lab.core.runs.question import RUN_AGAIN, WAS_DONE, Ask, Question
from hexdag_lab.core.runs.steps import StepGrant, StepIntent, call_text

from .announced import AnnouncedStep
from .moved_actions import are_both_keyed
from .record import FailedRunAction, StepEntry
from .same_cases import adopt

CAUSE = "failed run"  #: by which all nodes of a run find that one question


def ask_about_failed_run(announced: AnnouncedStep) -> StepGrant | None:
    """Return the grant for a new action that waits for that question, or that was done; None if it is to begin."""
    intent = announced.intent
    action = _equal_action(announced)
    if action is None:
        return None
    question = _find_question(announced.step.state)
    if question is None:
        ask = _ask_about(announced, action.run)
        return announced.hold_back(is_in_doubt=False) or announced.wait_for(announced.open_question(ask))
    if not question.by:
        return announced.hold_back(is_in_doubt=False, keeps=question.id) or announced.wait_for(question.id)
    if question.value == json.dumps(RUN_AGAIN):
        return None
    # A tool that can see more than its arguments may have acted for another item.
    is_same_case = _has_same_place(announced, action.entry) or not intent.params
    return adopt(announced, action.entry, intent.key, is_same_case=is_same_case)


def _equal_action(announced: AnnouncedStep) -> FailedRunAction | None:
    """Return the action of a failed run that equals a call, if no other call has got its result."""
    intent = announced.intent
    actions = announced.step.state.steps.failed_run_actions.get(intent.identity)
    if not actions or announced.current.tool(intent.key) is not None:
        return None
    candidates = (action for action in actions if _may_be_same_case(action.entry.intent, intent))
    return max(candidates, key=lambda action: _has_same_place(announced, action.entry), default=None)


def _may_be_same_case(old: StepIntent, new: StepIntent) -> bool:
    if old.changed_globals(new):
        return False
    if are_both_keyed(old, new):
        return old.place.root == new.place.root
    return new.has_subject_of(old)


def _has_same_place(announced: AnnouncedStep, entry: StepEntry) -> bool:
    return (entry.node, entry.intent.place.root) == (announced.node, announced.intent.place.root)


def _find_question(state: RunState) -> Question | None:
    questions = (each for each in state.questions.values() if each.ask.cause == CAUSE)
    return next((each for each in questions if each.by or each.id in state.steps.awaited), None)


def _ask_about(announced: AnnouncedStep, run: str) -> Ask:
    call = call_text(announced.intent.name, "")
    text = (
        f"{run} had the same inputs and did not finish, but it has already called {call} with the same arguments. "
        f'Do its actions count? "{WAS_DONE}": each call that equals one of them gets its result, and does not act. '
        f'"{RUN_AGAIN}": all of them act again.'
    )
    return Ask(text, (WAS_DONE, RUN_AGAIN), needs_person=True, cause=CAUSE)
