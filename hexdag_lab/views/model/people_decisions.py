"""All that people have decided in a run: their votes, their own changes and notes, and their answers to questions."""

from __future__ import annotations

import json
from collections.abc import Iterator, Sequence

from hexdag_lab.core.base.secrets import masked_words
from hexdag_lab.core.base.wording import listed
from hexdag_lab.core.dag.answer import NEW_WORDS
from hexdag_lab.core.machine import events as ev
from hexdag_lab.core.machine.discussion.events import TurnBegan
from hexdag_lab.core.machine.hiding import is_private
from hexdag_lab.core.machine.state import RunState
from hexdag_lab.core.proposals.proposal import Proposal, ProposalState
from hexdag_lab.core.runs.question import Ask, Question

from .findings import MAX_REASON, MAX_TITLE, PersonDecision, decisions_of_people, node_title
from .plan_title import shown_title
from .tool_calls import is_person
from .wording import clean

MAX_NAMED = 5  #: nodes or inputs of a change
MAX_SUBJECT = 400  #: characters, with the text of a question


def all_decisions(state: RunState, events: Sequence[ev.AnyEvent], viewer: str) -> list[PersonDecision]:
    """Return them oldest first, without the arguments of calls, and without what may quote hidden data."""
    decisions = [*decisions_of_people(state, viewer), *_answers_and_messages(state, events)]
    for proposal in state.proposals.values():
        if proposal.call is None and _is_human(state, proposal.by):
            decisions += _own_changes(state, proposal)
    return sorted(decisions, key=lambda decision: decision["at"])


def answers_of_people(state: RunState) -> Iterator[PersonDecision]:
    """Yield the answers that count now. Only the journal also has those that a later attempt has replaced."""
    for question in state.questions.values():
        if question.value is not None and _is_human(state, question.by):
            yield _answer(state, question, question.ask, question.answered_at or question.at)


def _is_human(state: RunState, name: str) -> bool:
    return name == state.owner or is_person(state, name)


def _own_changes(state: RunState, proposal: Proposal) -> Iterator[PersonDecision]:
    outcome = "" if proposal.state is ProposalState.APPLIED else f" ({proposal.state.lower()})"
    change = proposal.changeset
    for name in change.noted:
        text = " ".join(note.text for note in change.notes[name].added)
        if text != NEW_WORDS:  # nobody has written that note, and it decides nothing
            yield _decision(proposal.at, proposal.by, "sent a note to", node_title(state.dag, name) + outcome, text)
    for name in change.unnoted:
        text = " ".join(note.text for note in change.notes[name].dropped)
        yield _decision(proposal.at, proposal.by, "removed a note from", node_title(state.dag, name) + outcome, text)
    if proposal.follows and not outcome:  # running a cell is no decision; the versions list it
        return
    is_rerun = not (change.nodes or change.edges or change.notes or change.operations or any(change.results.values()))
    if is_rerun:
        titles = listed([node_title(state.dag, name) for name in sorted(change.results)], most=MAX_NAMED)
        verb = "gave new data for" if change.inputs else "asked for a new run of"
        subject = listed(sorted(change.inputs), most=MAX_NAMED) if change.inputs else titles
        yield _decision(proposal.at, proposal.by, verb, subject + outcome, proposal.reason)
    elif change.nodes or not (change.noted or change.unnoted):
        verb = "proposed a change:" if outcome else "made a change:"
        yield _decision(proposal.at, proposal.by, verb, shown_title(state, proposal) + outcome, proposal.reason)


def _answers_and_messages(state: RunState, events: Sequence[ev.AnyEvent]) -> Iterator[PersonDecision]:
    asks: dict[str, Ask] = {}
    for event in events:
        if isinstance(event, ev.QuestionAsked):
            asks[event.question] = event.ask
        elif isinstance(event, ev.QuestionAnswered) and event.value is not None and _is_human(state, event.by):
            yield _answer(state, event, asks[event.question], event.at)
        elif isinstance(event, TurnBegan) and event.occasion == "message" and _is_human(state, event.by):
            yield _decision(event.at, event.by, "told", event.agent, event.text)


def _answer(state: RunState, answer: ev.QuestionAnswered | Question, ask: Ask, at: float) -> PersonDecision:
    title = node_title(state.dag, answer.node)
    value = json.loads(answer.value or "null")
    if ask.takes_result:  # its text and the given result are as private as the call's arguments
        option = value if isinstance(value, str) else ask.result_option
        subject = f"whether an action of {title} {'is done again' if ask.is_about_done else 'was done'}"
        return _decision(at, answer.by, "answered", subject, option)
    if is_private(state, answer.node):
        return _decision(at, answer.by, "answered", f"a question of {title}", "")
    text = value if isinstance(value, str) else json.dumps(value, ensure_ascii=False)
    return _decision(at, answer.by, "answered", f"“{ask.text}” in {title}", text)


def _decision(at: float, by: str, verb: str, subject: str, reason: str) -> PersonDecision:
    return {
        "proposal": "",
        "at": at,
        "by": clean(by, MAX_TITLE),
        "verb": verb,
        "is_no": False,
        "tool": "",
        "subject": clean(masked_words(subject), MAX_SUBJECT),
        "reason": clean(masked_words(reason), MAX_REASON),
    }
