"""What a run's state says about the nodes whose agents compute. `core.dag.answer` explains such a node."""

from __future__ import annotations

from collections.abc import Iterable
from dataclasses import replace
from itertools import chain, takewhile

from hexdag_lab.core.base.frozen import FrozenDict
from hexdag_lab.core.base.wording import listed
from hexdag_lab.core.dag import asked
from hexdag_lab.core.dag.answer import NO_FENCE, CodeAnswer, InputMark
from hexdag_lab.core.dag.code.display import exported_answers
from hexdag_lab.core.dag.dag import Dag, Entry
from hexdag_lab.core.dag.node import NodeSpec
from hexdag_lab.core.dag.tasks import ESCAPED_INPUTS, question_digest
from hexdag_lab.core.dag.wiring import MANY
from hexdag_lab.core.runs.computation import TRY_SECONDS, AnswerAbove, Computation, SentBack, rows_digest
from hexdag_lab.core.runs.files import NO_FILES
from hexdag_lab.core.runs.inputs import names_no_input, servers_of, shared_inputs, taken_by_parameter
from hexdag_lab.core.runs.run import NodeRecord, NodeState
from hexdag_lab.core.runs.sandbox import Sandbox

from . import assumptions, memos, volatile
from .proposals import answer_reviews, vote_checks
from .state import RunState


def computes(state: RunState, spec: NodeSpec) -> bool:
    """Whether a node has an answer, or its agent would give it one."""
    if spec.agent is None:
        return False
    seat = state.seats.get(spec.agent)
    return spec.answer is not None or (seat is not None and seat.computes)


def standing_answer(state: RunState, name: str) -> CodeAnswer | None:
    """Return the answer whose code runs for a node; None if its agent has to be asked, or may have to be."""
    if not state.dag.nodes[name].answer_code or is_untried_copy(state, name):
        return None
    return fitting_answer(state, name)


def fitting_answer(state: RunState, name: str) -> CodeAnswer | None:
    """Return a node's answer, with or without code, if it is for the present question and notes."""
    entry = state.dag.entries[name]
    return entry.spec.answer if has_fitting_answer(entry, state.nodes[name]) else None


def has_fitting_answer(entry: Entry, record: NodeRecord) -> bool:
    answer = entry.spec.answer
    return answer is not None and answer.is_for(question_digest(entry), record.notes.texts)


def has_gained_files(state: RunState, name: str) -> bool:
    """Whether a node was answered in words alone, and its agent may now read files that it could not read then."""
    spec = state.dag.nodes[name]
    answer = spec.answer
    seat = state.seats.get(spec.agent or "")
    if answer is None or answer.source or answer.sandbox is None or seat is None or not seat.computes:
        return False
    return seat.sandbox is None or not set(seat.sandbox.read) <= set(answer.sandbox["read"])


def is_untried_copy(state: RunState, name: str) -> bool:
    """Whether a node has its answer from another notebook, and no result in this run yet. A fork calls no model."""
    answer = state.dag.nodes[name].answer
    if answer is None or not answer.copied_from or name in state.versions[0].dag:
        return False
    records = chain([state.nodes], (version.nodes for version in reversed(state.versions)))
    return not any(name in nodes and nodes[name].state is NodeState.SUCCEEDED for nodes in records)


def takes_all_inputs(state: RunState, entry: Entry) -> bool:
    """Whether a node is a task that computes, and names neither a node nor an input of the run."""
    return names_no_input(entry) and computes(state, entry.spec)


def input_marks(state: RunState, name: str) -> FrozenDict[InputMark]:
    """Identify the present values of a node's inputs, under the names by which its agent gets them."""
    entry = state.dag.entries[name]
    marks = {param: InputMark(state.inputs[key].sha256) for param, key in run_inputs_for(state, name).items()}
    for param, up in upstreams_for(entry).items():
        upstream = state.nodes[up]
        if upstream.result is not None:
            marks[param] = InputMark(result_digest(state, up), upstream.fence)
    return FrozenDict(marks)


def result_digest(state: RunState, name: str) -> str:
    """Identify a node's result. With the same inputs and files, an answer's rows in another order are the same."""
    entry = state.dag.entries[name]
    record = state.nodes[name]
    answer, result = entry.spec.answer, record.result
    assert result is not None
    if answer is None or answer.result_digest == result.sha256 or answer.is_edited or answer.worded_options:
        return result.sha256
    has_same_rows = answer.rows_digest and answer.rows_digest == rows_digest(result, record.files)
    if has_same_rows and _with_digests(state, entry, answer).has_inputs(input_marks(state, name)):
        return answer.result_digest
    return result.sha256


def run_inputs_for(state: RunState, name: str) -> dict[str, str]:
    """Return the run's inputs that a node gets, by the name under which it gets each."""
    entry = state.dag.entries[name]
    if takes_all_inputs(state, entry):
        return {key: key for key in shared_inputs(state.dag, state.inputs)}
    return taken_by_parameter(entry, state.inputs)


def opened_inputs(state: RunState, name: str) -> tuple[str, ...]:
    """Return the inputs whose paths and databases a node's code may open. A result opens nothing.

    An input that the node gets without naming it may be meant for another node, as a holdout is."""
    named = _named_inputs(state, state.dag.entries[name])
    unnamed = {param: key for param, key in run_inputs_for(state, name).items() if param not in named}
    if not unnamed:
        return tuple(named)
    above = state.dag.above(name)
    taken_keys, inherited_keys = set[str](), set[str]()
    for other, entry in state.dag.entries.items():
        keys = _named_inputs(state, entry).values()
        taken_keys.update(keys)
        if other in above and computes(state, entry.spec):  # a follow-up may read what its answer has read
            inherited_keys.update(keys)
    return (*named, *(param for param, key in unnamed.items() if key in inherited_keys or key not in taken_keys))


def _named_inputs(state: RunState, entry: Entry) -> dict[str, str]:
    """Return the run's inputs that a node takes, without those that a follow-up gets from the answer above it."""
    spec, inputs = entry.spec, taken_by_parameter(entry, state.inputs)
    if not spec.input_order:
        return inputs
    named = {ESCAPED_INPUTS.get(given, given) for given in takewhile(asked.DOTS.__ne__, spec.input_order)}
    return {param: key for param, key in inputs.items() if param in named or key == f"{spec.name}.{param}"}


def upstreams_for(entry: Entry) -> dict[str, str]:
    """Return the nodes whose results a node gets, by the name under which it gets each."""
    return {wire.up if wire.param == MANY else wire.param: wire.up for wire in entry.wires if wire.param is not None}


def _with_digests(state: RunState, entry: Entry, answer: CodeAnswer) -> CodeAnswer:
    """Return an answer with the digests of those inputs that were only in the pool then, and have been stored since."""
    marks = dict(answer.inputs)
    for param, up in upstreams_for(entry).items():
        if param in marks and not marks[param][0]:
            fence = marks[param][1]
            marks[param] = _digest_of_attempt(state, up, fence), fence
    return replace(answer, inputs=FrozenDict(marks))


def _digest_of_attempt(state: RunState, node: str, fence: int) -> str:
    """Return the digest of the result of one attempt; empty if that result was never stored."""
    for records in (*(version.nodes for version in state.versions), state.nodes):
        record = records.get(node)
        if record is not None and record.fence == fence and record.result is not None:
            return record.result.sha256  # the first counts: a result that is set or restored later keeps that fence
    return ""


def graph_for_fork(state: RunState, parent: RunState) -> Dag:
    """Return the graph for a fork from `state`. `parent` is the run as it is now, with the records of all versions.

    A fork counts attempts afresh, and does not have their conversations."""
    dag = state.dag
    answered = [name for name, spec in dag.nodes.items() if spec.answer is not None]
    if not answered:
        return dag
    entries = dict(dag.entries)
    for name in answered:
        answer = inherited_answer(state, parent, name)
        entries[name] = Entry(entries[name].spec.with_answer(answer), entries[name].wires)
    return Dag.from_entries(entries.values(), dag.version)


def inherited_answer(state: RunState, parent: RunState, name: str) -> CodeAnswer:
    """Return a node's answer for another run, which lacks its attempts and its vote. See `graph_for_fork`."""
    entry = state.dag.entries[name]
    assert entry.spec.answer is not None
    answer = state.rulebook.checked(name, entry.spec.answer)
    marks = _with_digests(parent, entry, answer).inputs
    inputs = FrozenDict({param: (digest, NO_FENCE) for param, (digest, _) in marks.items()})
    given_in = answer.given_in or (state.run, state.seq)
    return replace(answer, inputs=inputs, given_in=given_in, approved_by=answer_reviews.approvers_of(state, name))


def why_words_are_stale(state: RunState, name: str) -> str:
    """Return what a node's words were written for, such as "earlier data"; empty if they fit its present result."""
    answer, result = state.dag.nodes[name].answer, state.nodes[name].result
    if answer is None:
        return ""
    if answer.is_edited:
        return "earlier code"
    if answer.question != question_digest(state.dag.entries[name]):
        return "an earlier question"
    if answer.worded_options:
        return f"another option of {listed(list(answer.worded_options))}"
    if not _with_digests(state, state.dag.entries[name], answer).has_inputs(input_marks(state, name)):
        return "earlier data"
    if result is not None and result_digest(state, name) != answer.result_digest:
        return "an earlier result"
    if result is not None and has_other_figures(state, name):
        return "an earlier result"
    return ""


def has_other_figures(state: RunState, name: str) -> bool:
    """Whether a node's words were written for figures that its function no longer draws. They are not in its result."""
    answer, output = state.dag.nodes[name].answer, state.nodes[name].output
    if answer is None or not answer.figures_digest:
        return False
    return output is None or output.sha256 != answer.figures_digest


def computation_of(state: RunState, name: str) -> Computation | None:
    """Return what a worker needs to run a node's answer, or to ask its agent for one; None for any other node."""
    entry = state.dag.entries[name]
    spec = entry.spec
    if not (computes(state, spec) or (spec.agent and memos.may_review_memo(state, name))):
        return None
    decided = (state.proposals.get(id_) for id_ in state.nodes[name].decisions or ())
    answers = [proposal for proposal in decided if proposal is not None and proposal.is_answer]
    is_answered = standing_answer(state, name) is not None
    may_ask_agent = not is_answered or name in state.rulebook.checks
    return Computation(
        question=question_digest(entry),
        answer=spec.answer,
        is_answered=is_answered,
        sandbox=_sandbox_for(state, name),
        seconds=spec.timeout or TRY_SECONDS,
        inputs=input_marks(state, name),
        objections=FrozenDict(
            {proposal.id: vote_checks.objections_with_checks(state, proposal) for proposal in answers}
        ),
        refusal=answer_reviews.refusal_among(answers, question_digest(entry), state.nodes[name].notes.texts),
        is_hidden=bool(answer_reviews.hidden_nodes(state, name)),
        sent_back=_sent_back(state, name),
        asked_at=volatile.asked_at(state, name),
        tries_copy=is_untried_copy(state, name) and fitting_answer(state, name) is not None,
        given=opened_inputs(state, name),
        has_server=bool(servers_of(state.dag, name, state.inputs)),
        assumptions=assumptions.known_to_task(state, name) if may_ask_agent else (),
    )


def _sent_back(state: RunState, name: str) -> tuple[SentBack, ...]:
    """Return the answers that voters have sent back since one has passed. A new conversation must not lose them."""
    entry = state.dag.entries[name]
    proposals = [proposal for proposal in state.proposals.values() if proposal.is_answer and proposal.node == name]
    found = []
    for proposal in sorted(proposals, key=lambda proposal: state.arrivals[proposal.id]):
        answer, objections = answer_reviews.answer_in(proposal), vote_checks.objections_with_checks(state, proposal)
        is_unsettled = proposal.changeset.nodes[name].old == entry.spec.digest  # no answer has passed since
        if objections and is_unsettled:
            found.append(SentBack(answer.source or answer.words, objections, answer.conversation))
    return tuple(found)


def _sandbox_for(state: RunState, name: str) -> Sandbox | None:
    """An answer keeps the sandbox with which it was approved, whatever its agent is allowed later."""
    if (answer := standing_answer(state, name)) is not None:
        return None if answer.sandbox is None else Sandbox(**answer.sandbox)
    seat = state.seats.get(state.dag.nodes[name].agent or "")
    return seat.sandbox if seat is not None and seat.computes else Sandbox()


def describe_cuts(state: RunState, name: str) -> tuple[str, ...]:
    """Return a sentence for a node's result, if its model has got only a part of what a tool returned."""
    record = state.nodes[name]
    if record.set_by or record.state is not NodeState.SUCCEEDED:
        return ()
    tools = set((record.files or NO_FILES).cut_results)
    if (answer := state.dag.nodes[name].answer) is not None:
        tools.update(answer.cut_results)
    return (cut_text(name, tools),) if tools else ()


def describe_cuts_above(state: RunState, name: str) -> tuple[str, ...]:
    """Return those sentences for all nodes above one, since its result rests on theirs."""
    return tuple(text for node in sorted(state.dag.above(name)) for text in describe_cuts(state, node))


def describe_proposed_cuts(state: RunState, name: str, answer: CodeAnswer) -> tuple[str, ...]:
    """Return those sentences for an answer that is voted on, and for all nodes above it."""
    own = (cut_text(name, answer.cut_results),) if answer.cut_results else ()
    above = describe_cuts_above(state, name) if name in state.dag else ()
    return (*own, *above)


def cut_text(name: str, tools: Iterable[str]) -> str:
    cause = f"its model has got only a part of what {listed(sorted(tools))} returned"
    return f"{name} rests on a cut result, and may be incomplete: {cause}."


def answers_above(state: RunState, name: str) -> tuple[AnswerAbove, ...]:
    """Return the answers whose results a node gets. If it names only some of its inputs, the rest is mere data."""
    entry = state.dag.entries[name]
    named = set(takewhile(asked.DOTS.__ne__, entry.spec.input_order))
    found = []
    for param, up in upstreams_for(entry).items():
        spec = state.dag.nodes[up]
        if spec.answer is not None and (not named or named & {param, up}):
            is_stale = bool(why_words_are_stale(state, up))
            found.append(
                AnswerAbove(
                    up, spec.answer.source, spec.answer.words, is_stale, exported_answers.unmasked_question_of(spec)
                )
            )
    return tuple(found)
