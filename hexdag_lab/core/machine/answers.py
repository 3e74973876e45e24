"""What a run's state says about the nodes whose agents compute. `core.dag.answer` explains such a node."""

from __future__ import annotations

from hashlib import sha256

from hexdag_lab.core.base.canon import canonical
from hexdag_lab.core.base.frozen import FrozenDict
from hexdag_lab.core.dag.answer import Answer, InputMark
from hexdag_lab.core.dag.dag import Entry
from hexdag_lab.core.dag.node import NodeSpec
from hexdag_lab.core.dag.tasks import TITLE, is_task
from hexdag_lab.core.dag.wiring import MANY
from hexdag_lab.core.proposals.proposal import Proposal
from hexdag_lab.core.runs.computation import TRY_SECONDS, AnswerAbove, Computation
from hexdag_lab.core.runs.inputs import names_no_input, taken_by_parameter
from hexdag_lab.core.runs.sandbox import Sandbox
from hexdag_lab.core.votes.ballot import Choice

from .state import RunState

_OBJECTIONS = (Choice.REJECT, Choice.REQUEST_CHANGES)


def computes(state: RunState, spec: NodeSpec) -> bool:
    """Whether a node has an answer, or its agent would give it one."""
    if spec.agent is None:
        return False
    seat = state.seats.get(spec.agent)
    return spec.answer is not None or (seat is not None and seat.computes)


def standing_answer(state: RunState, name: str) -> Answer | None:
    """Return the answer whose code runs for a node; None if its agent has to be asked."""
    entry = state.dag.entries[name]
    answer = entry.spec.answer
    if answer is None or not answer.is_for(question_digest(entry), state.nodes[name].notes.texts):
        return None
    return answer


def question_digest(entry: Entry) -> str:
    """Identify what a node asks: its text, its parameters and the names of its inputs, but not their values."""
    spec = entry.spec
    params = dict(spec.data)
    if is_task(spec):
        params.pop(TITLE, None)  # it is only for people
    upstreams = sorted((wire.param, wire.up) for wire in entry.wires if wire.param is not None)
    question = (spec.code.digest, spec.agent, params, dict(spec.inputs), tuple(upstreams))
    return sha256(canonical(question)).hexdigest()


def takes_all_inputs(state: RunState, entry: Entry) -> bool:
    """Whether a node is a task that computes, and names neither a node nor an input of the run."""
    return names_no_input(entry) and computes(state, entry.spec)


def input_marks(state: RunState, name: str) -> FrozenDict[InputMark]:
    """Identify the present values of a node's inputs, under the names by which its agent gets them."""
    entry = state.dag.entries[name]
    run_inputs = taken_by_parameter(entry, state.inputs)
    if takes_all_inputs(state, entry):
        run_inputs = {key: key for key in state.inputs}
    marks = {param: InputMark(state.inputs[key].sha256) for param, key in run_inputs.items()}
    for wire in entry.wires:
        upstream = state.nodes[wire.up]
        if wire.param is not None and upstream.result is not None:
            marks[wire.up if wire.param == MANY else wire.param] = InputMark(upstream.result.sha256, upstream.fence)
    return FrozenDict(marks)


def why_words_are_stale(state: RunState, name: str) -> str:
    """Return what a node's words were written for, such as "earlier data"; empty if they fit its present result."""
    answer, result = state.dag.nodes[name].answer, state.nodes[name].result
    if answer is None:
        return ""
    if answer.is_edited:
        return "earlier code"
    if not answer.has_inputs(input_marks(state, name)):
        return "earlier data"
    if result is not None and result.sha256 != answer.result_digest:
        return "an earlier result"
    return ""


def computation_of(state: RunState, name: str) -> Computation | None:
    """Return what a worker needs to run a node's answer, or to ask its agent for one; None for any other node."""
    entry = state.dag.entries[name]
    spec = entry.spec
    if not computes(state, spec):
        return None
    decided = (state.proposals.get(id_) for id_ in state.nodes[name].decisions or ())
    answers = (proposal for proposal in decided if proposal is not None and proposal.is_answer)
    return Computation(
        question=question_digest(entry),
        answer=spec.answer,
        is_answered=standing_answer(state, name) is not None,
        sandbox=_sandbox_for(state, name),
        seconds=spec.timeout or TRY_SECONDS,
        inputs=input_marks(state, name),
        objections=FrozenDict({proposal.id: objections_to(state, proposal) for proposal in answers}),
    )


def _sandbox_for(state: RunState, name: str) -> Sandbox | None:
    """An answer keeps the sandbox with which it was approved, whatever its agent is allowed later."""
    if (answer := standing_answer(state, name)) is not None:
        return None if answer.sandbox is None else Sandbox(**answer.sandbox)
    seat = state.seats.get(state.dag.nodes[name].agent or "")
    return seat.sandbox if seat is not None and seat.computes else Sandbox()


def objections_to(state: RunState, proposal: Proposal) -> str:
    """Return the reasons with which an answer was sent back, a line each; empty if its task is to fail instead."""
    ballots = [ballot for ballot in proposal.cast().values() if ballot.choice in _OBJECTIONS]
    people = {name for name, seat in state.seats.items() if seat.human}
    if any(ballot.choice is Choice.REJECT and ballot.voter in people for ballot in ballots):
        return ""
    return "\n".join(f"{ballot.voter}: {ballot.reason}" for ballot in ballots if ballot.reason)


def answers_above(state: RunState, name: str) -> tuple[AnswerAbove, ...]:
    """Return the answers of the nodes whose results a node gets."""
    found = []
    for wire in state.dag.entries[name].wires:
        answer = state.dag.nodes[wire.up].answer
        if wire.param is not None and answer is not None:
            is_stale = bool(why_words_are_stale(state, wire.up))
            found.append(AnswerAbove(wire.up, answer.source, answer.words, is_stale))
    return tuple(found)
