"""The answer of an agent that computes, in words: what its card and its node's panel have to say."""

from __future__ import annotations

from collections.abc import Mapping
from typing import NamedTuple

from hexdag_lab.core.base.safe_text import safe, safe_line
from hexdag_lab.core.base.secrets import masked_words
from hexdag_lab.core.base.wording import listed
from hexdag_lab.core.dag.answer import CodeAnswer
from hexdag_lab.core.dag.code.display.exported_answers import IsTaken, as_function, question_of
from hexdag_lab.core.dag.code.secrets import masked_code
from hexdag_lab.core.dag.dag import Dag, Entry
from hexdag_lab.core.dag.node import NodeSpec
from hexdag_lab.core.dag.tasks import question_digest
from hexdag_lab.core.machine.answers import computes, why_words_are_stale
from hexdag_lab.core.machine.proposals.answer_reviews import answer_in, approvers_of, failed_reviewers, review_of
from hexdag_lab.core.machine.state import RunState
from hexdag_lab.core.proposals.proposal import Proposal
from hexdag_lab.core.runs.inputs import names_no_input, shared_inputs, taken_by_parameter
from hexdag_lab.core.runs.run import NodeState
from hexdag_lab.core.votes.policies.for_answers import WHY_OWNER

from .alert import Alert

MAX_NAMED = 4  #: nodes in a sentence
HIDDEN_WORDS = "Its words and its result are not shown, because of preview=False."
NOT_COMPUTED = "Not computed: the agent has answered in words alone."
NOT_REVIEWED = "Not reviewed: it has passed without anybody's yes."


class ShownAnswer(NamedTuple):
    """An answer as any reader may see it: without keys and control characters. Only the remarks are the lab's own.

    Attributes:
        words: Empty if `is_hidden`, since they quote the result.
        stale: What the words were written for, such as "earlier data"; empty if they fit the result.
        remarks: What a reader should know before trusting it, a sentence each.
    """

    node: str
    question: str
    words: str = ""
    code: str = ""
    is_hidden: bool = False
    stale: str = ""
    remarks: tuple[str, ...] = ()


def proposed_answer(state: RunState, proposal: Proposal) -> ShownAnswer | None:
    """Return the answer that a proposal is; None for any other proposal. Its doubts are in `answer_alert`."""
    spec = proposal.changeset.new_specs.get(proposal.node or "") if proposal.is_answer else None
    if spec is None or spec.answer is None:
        return None
    return _shown(state.versions[proposal.base - 1].dag, spec, spec.answer)


def answer_of_node(state: RunState, name: str) -> ShownAnswer | None:
    """Return the answer of a node whose agent computes; None until it has one, and for any other node."""
    spec, rec = state.dag.nodes.get(name), state.nodes.get(name)
    if spec is None or rec is None or not computes(state, spec):
        return None
    if spec.answer is None:  # up to release 0.11, words without code became the result at once
        is_words_alone = rec.state is NodeState.SUCCEEDED and not rec.set_by
        return ShownAnswer(name, safe(question_of(spec)), remarks=(NOT_COMPUTED,)) if is_words_alone else None
    shown = _shown(state.dag, spec, spec.answer)
    remarks = [*shown.remarks, *_doubts(spec.answer)]
    if spec.answer.copied_from:
        remarks.append(f"Its code and notes were copied from {safe_line(spec.answer.copied_from)}.")
    if approvers_of(state, name) == ():
        remarks.append(NOT_REVIEWED)
    if rec.state is not NodeState.SUCCEEDED:  # words without their result would mislead, and nothing can be explained
        return shown._replace(words="", remarks=tuple(remarks))
    if not spec.answer_code:  # its words are its result, which is shown anyway
        return shown._replace(words="", remarks=tuple(remarks))
    return shown._replace(stale=why_words_are_stale(state, name), remarks=tuple(remarks))


def _shown(dag: Dag, spec: NodeSpec, answer: CodeAnswer) -> ShownAnswer:
    shown = ShownAnswer(spec.name, safe(question_of(spec)), code=safe(masked_code(answer.source)))
    above = dag.above(spec.name) if spec.name in dag else ()
    if answer.is_private or spec.hides_result or any(dag.nodes[name].hides_result for name in above):
        return shown._replace(is_hidden=True, remarks=(HIDDEN_WORDS,))
    return shown._replace(words=safe(masked_words(answer.words)))


def _doubts(answer: CodeAnswer) -> list[str]:
    if not answer.source:
        return [] if answer.is_memo else [NOT_COMPUTED]
    doubts = []
    if answer.sandbox is None:
        doubts.append("Its code runs without a sandbox, because its agent has sandbox=False.")
    if answer.reads_no_input:
        doubts.append("Its function reads none of its inputs, so new data will not change its result.")
    if answer.other_tools:
        tools = safe_line(listed(answer.other_tools))
        doubts.append(f"Its agent has also used {tools}, which new data will not call again.")
    return doubts


def answer_alert(state: RunState, proposal: Proposal) -> Alert | None:
    spec = proposal.changeset.new_specs.get(proposal.node or "") if proposal.is_answer else None
    doubts = [] if spec is None or spec.answer is None else _doubts(spec.answer)
    if not doubts:
        return None
    return Alert(kind="answer", tone="warn", headline=doubts[0], details=doubts[1:])


def describe_effect(proposal: Proposal) -> str:
    """Say what a yes to an answer does. Its effect lists the node as restarted, but no model is asked again."""
    below = [name for name in proposal.effect.rerun if name != proposal.node] if proposal.effect else []
    text = f"{proposal.node} gets this code, which runs on new data without a model"
    if not answer_in(proposal).source:
        text = f"{proposal.node} gets these words as its result, and new data needs a new answer"
    return f"{text}; {listed(below, most=MAX_NAMED)} will run again" if below else text


def why_owner_decides(state: RunState, proposal: Proposal, viewer: str) -> str:
    """Return why an open answer waits for the owner, and no longer for a majority; empty if it does not."""
    if not proposal.is_answer or proposal.terminal or proposal.sealed_to(viewer, state.policy_for(proposal)):
        return ""
    why = review_of(state, proposal).why_owner
    return WHY_OWNER[why] if why else ""


def answer_notes(state: RunState, proposal: Proposal, viewer: str) -> list[str]:
    """Say who decides on an open answer, and what a person's no does."""
    if not proposal.is_answer or proposal.terminal:
        return []
    why = why_owner_decides(state, proposal, viewer)
    notes = [f"the owner decides, because {why}"] if why else []
    if agents := failed_reviewers(state, proposal):
        notes.append(f"to ask {safe_line(listed(agents))} again: hexdag-lab ask-again {proposal.id}, or p.ask_again()")
    answer, seat = proposed_answer(state, proposal), state.seats.get(viewer)
    if answer is not None and answer.is_hidden and seat is not None and seat.human:
        notes.append(f"read its .words and .result first, in run.proposal({proposal.id!r}).proposed_answer")
    return [*notes, "a person's rejection fails the task; a request for changes sends the answer back"]


def describe_stale(answer: ShownAnswer) -> str:
    return f"These words were written for {answer.stale}."


def exported_answer(
    dag: Dag,
    inputs: Mapping[str, object],
    name: str,
    *,
    is_taken: IsTaken,
    module: str = "__main__",
    for_cell: bool = False,
) -> Entry | None:
    """Return an answered node as an ordinary function; None if it has no answer to its present question.

    The last of its `spec.source.definitions` is the text for a file or a cell. The keywords are those of
    `as_function`, and `inputs` are the run's. With `for_cell`, any other cell may read its value."""
    entry = dag.entries[name]
    answer = entry.spec.answer
    if answer is None or not answer.source or answer.question != question_digest(entry):
        return None
    shared = {key: key for key in shared_inputs(dag, inputs)}
    run_inputs = shared if names_no_input(entry) else taken_by_parameter(entry, inputs)
    keeps_figures = not for_cell and not dag.below(name)
    return as_function(
        entry, run_inputs, graph_names={*dag, *inputs}, is_taken=is_taken, module=module, keeps_figures=keeps_figures
    )
