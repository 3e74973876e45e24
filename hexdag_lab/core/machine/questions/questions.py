"""Decisions about questions: a node asks for a value, and the first answer that fits counts.

A question is open as long as a step waits for it in place, or its node waits for it without an attempt. `steps` decides
whether a scope that starts again gets an earlier answer.
"""

from __future__ import annotations

from itertools import count

from hexdag_lab.core.base.errors import AlreadyDecided, InvalidAnswer, NotAllowed, Refused
from hexdag_lab.core.base.safe_text import safe_line
from hexdag_lab.core.machine import effects as ef
from hexdag_lab.core.machine import events as ev
from hexdag_lab.core.machine import messages as ms
from hexdag_lab.core.machine.proposals import signatures
from hexdag_lab.core.machine.state import RunState
from hexdag_lab.core.machine.step import Step
from hexdag_lab.core.machine.steps.passes import ScopePass
from hexdag_lab.core.runs.inputs import LOGIN
from hexdag_lab.core.runs.question import Ask, Question, misfit, same_question
from hexdag_lab.core.runs.run import NodeState
from hexdag_lab.core.runs.steps import MAX_ARGUMENTS, StepPlace, call_text
from hexdag_lab.core.votes.agent import Role, how_to_join
from hexdag_lab.core.votes.ballot import BY_DEFAULT

ANSWERED = "ANSWERED"  #: the answer to a node that asked a question, in place of a proposal's state
DEADLINE = "the deadline"  #: who has answered, if the default is used


def ask(step: Step, node: str, id_: str, asks: Ask, place: StepPlace | None = None) -> str:
    """Record a node's question and return its id. The event that something waits for it has to follow."""
    if not asks.why:
        taken = set(step.state.nodes[node].decisions)
        if place is not None:
            taken.update(_ids_in_use(ScopePass.at(step.state, node, place, step.at)))
        id_ = _free_id(step.state, id_, asks, taken)
    open_question(step, node, id_, asks)
    return id_


def open_question(step: Step, node: str, id_: str, asks: Ask) -> None:
    """Record a question under this id, and ask the agents that may answer it."""
    step.emit(ev.QuestionAsked, node=node, version=step.state.version, question=id_, ask=asks)
    asked = step.state.questions[id_]
    for seat in step.state.seats.values():
        if _is_asked(step.state, asked, seat.id):
            step.act(ef.AskAnswer(id_, seat.id))


def _ids_in_use(current: ScopePass) -> list[str]:
    """A question whose answer the rules have dropped is asked again under its id."""
    entries = (current.state.steps.entries[id_] for id_ in current.scope.requests.values())
    if current.state.nodes[current.node].failures > current.state.dag.nodes[current.node].retries:
        # Nobody has asked for this retry, so a repeated answer to the old draft must not pass for a new one.
        return [entry.request for entry in entries]
    return [entry.request for entry in entries if entry.state == "dropped" or current.counts(entry)]


def _free_id(state: RunState, wanted: str, asks: Ask, taken: set[str]) -> str:
    """The id that the node wants, or the next free one.

    An id never passes to a different question, because somebody may be about to answer the old one."""
    stem, id_, numbers = wanted if asks.key else wanted.rpartition(".")[0], wanted, count(2)
    while id_ in taken or (id_ in state.questions and not same_question(state.questions[id_].ask, asks)):
        id_ = f"{stem}.{next(numbers)}"
    return id_


def answered(state: RunState, node: str) -> tuple[Question, ...]:
    """The questions of a node that have an answer, oldest first. A node that is run again has none."""
    found = [state.questions[id_] for id_, decision in state.nodes[node].decisions.items() if decision == ANSWERED]
    return tuple(sorted((question for question in found if question.by), key=lambda question: question.number))


def unanswered(state: RunState) -> list[ef.AskAnswer]:
    """The agents to ask for an answer, without those that have declined."""
    return [
        ef.AskAnswer(question.id, name)
        for question in state.open_questions()
        for name in state.seats
        if _is_asked(state, question, name)
    ]


def _is_asked(state: RunState, question: Question, agent: str) -> bool:
    """Whether an agent's function is to answer a question."""
    silent = any(agent == name for name, _ in question.silent)
    return state.seats[agent].answers is not None and not silent and _barred(state, question, agent) is None


def text_for(state: RunState, question: Question, viewer: str) -> str:
    """Return the text of a question. About a tool call, those who may answer also read its arguments."""
    entry = state.steps.entries.get(question.ask.step)
    if entry is None or _barred(state, question, viewer) is not None:
        return question.ask.text
    name = entry.intent.name
    sent = state.steps.entries.get(question.ask.sent, entry)
    whole = call_text(name, sent.arguments, MAX_ARGUMENTS)
    if sent.intent.injected:
        whole = f"{whole} with {safe_line(sent.intent.injected)}"
    text = question.ask.text.replace(call_text(name, ""), whole, 1)
    if sent.arguments == entry.arguments:
        return text
    return f"{text} The repeat would be {call_text(name, entry.arguments, MAX_ARGUMENTS)}."


def may_answer(state: RunState, question: Question) -> tuple[str, ...]:
    """The people and agents who may answer a question."""
    return tuple(name for name in state.seats if _barred(state, question, name) is None)


def _barred(state: RunState, question: Question, who: str) -> NotAllowed | None:
    """Why an agent may not answer a question; None if it may."""
    seat, to = state.seats.get(who), question.ask.to
    if to and who not in to:
        return NotAllowed(
            f"{question.id} is a question to {', '.join(to)}, not to {who}", rule="not-asked", fix="ask them"
        )
    if seat is None:
        return NotAllowed(
            f"{who!r} is not a member of this run, so may not answer",
            rule="stranger",
            fix=how_to_join(state.owner, who),
        )
    if question.ask.needs_person and not seat.human:
        return NotAllowed(f"only a person may answer {question.id}, not {who}", rule="person", fix=f"ask {state.owner}")
    if seat.role is Role.ORCHESTRATOR or to:
        return None
    return NotAllowed(f"{who} is an {seat.role}, so may not answer", rule=seat.role.value, fix="ask an orchestrator")


def answer(step: Step, m: ms.AnswerQuestion) -> None:
    """Records the answer of an agent or a person to a question, if it is valid and in time."""
    _due(step, m.question, m.at)  # an answer in time counts, even if nobody led the lab at the deadline
    found = step.state.questions.get(m.question)
    if found is None:
        text = f"there is no question {m.question!r} in this run"
        return step.reply(Refused(text, rule="unknown-question", fix="see lab.inbox()"))
    if found.by == m.by and found.value == m.value:
        return step.reply(True)  # a repeated message
    refused = _barred(step.state, found, m.by) or _closed(step.state, found, m.seen)
    if refused is None and (why := misfit(found.ask, m.value)):
        refused = InvalidAnswer(
            f"not a valid answer to {found.id}: {why}", rule="invalid-answer", fix="answer it again"
        )
    refused = refused or signatures.why_invalid(step.state, m, step.at)
    if refused is not None:
        return step.reply(refused)
    _settle(step, found, m.value, m.by, m.via, m)
    return step.reply(True)


def _closed(state: RunState, question: Question, seen: int) -> Refused | None:
    """Why a question takes no answer any more; None if it does."""
    if question.by:
        text = f"{question.id} is answered: {question.by} said {question.value or question.ask.default}"
        return AlreadyDecided(text, rule="answered", fix=f"run.rerun({question.node!r}) asks again")
    if question.id not in {found.id for found in state.open_questions()}:
        text = f"{question.node} is no longer waiting for an answer to {question.id}"
        return AlreadyDecided(text, rule="answered", fix=f"see run.why({question.node!r})")
    if seen and seen != question.number:
        return Refused(
            f"{question.id} was asked again since: {question.ask.why}", rule="moved-on", fix="look at it again"
        )
    return None


def _settle(
    step: Step, question: Question, value: str | None, by: str, via: str, m: ms.AnswerQuestion | None = None
) -> None:
    step.emit(
        ev.QuestionAnswered, node=question.node, version=step.state.version, question=question.id, value=value, by=by,
        via=via, proof=None if m is None else m.proof,
    )  # fmt: skip
    resume(step, question.id, ANSWERED)


def _due(step: Step, id_: str, at: float) -> None:
    """Use the default of a question if its deadline had passed at that time."""
    for question in step.state.open_questions():
        if question.id == id_ and question.due is not None and question.due <= at:
            _settle(step, question, None, DEADLINE, BY_DEFAULT)


def deadlines(step: Step) -> None:
    """Use the defaults of all questions whose deadline has passed."""
    for question in step.state.open_questions():
        if question.due is not None and question.due <= step.at:
            _due(step, question.id, step.at)


def missing(step: Step, m: ms.AnswererAbsent) -> None:
    """Records, once, that an agent has no answer to an open question."""
    found = next((question for question in step.state.open_questions() if question.id == m.question), None)
    if found is not None and m.agent in step.state.seats and all(name != m.agent for name, _ in found.silent):
        about = {"node": found.node, "version": step.state.version, "question": found.id}
        step.emit(ev.AnswerMissing, **about, agent=m.agent, why=m.why)


# -- Nodes that wait for people or agents: see `resume`.


def awaited_servers(state: RunState) -> dict[str, str]:
    """Return the addresses of the database servers for whose login a node waits, each with one such node."""
    waits = ((id_, name) for id_, names in state.waiters.items() if id_.startswith(LOGIN) for name in names)
    records = ((id_, name, state.nodes[name]) for id_, name in waits if name in state.nodes)
    return {
        id_.removeprefix(LOGIN): name
        for id_, name, record in records
        if record.state is NodeState.SUSPENDED and record.waits_for == id_
    }


def resume(step: Step, id_: str, decision: str) -> None:
    """Resume the nodes that wait for a proposal or an answer."""
    for name in sorted(set(step.state.waiters.get(id_, ()))):
        rec = step.record(name)
        if rec is not None and rec.state is NodeState.SUSPENDED and rec.waits_for == id_:
            step.emit(ev.NodeResumed, node=name, version=step.state.version, decision=str(decision))
