"""Reads what the function of an answer has warned of and drawn, as far as screens and models may see it."""

from __future__ import annotations

from collections.abc import Callable
from typing import Any

from hexdag_lab.core.base.errors import HexdagError
from hexdag_lab.core.base.secrets import masked_words
from hexdag_lab.core.machine.explain.answers import answer_of_node, proposed_answer
from hexdag_lab.core.machine.state import RunState
from hexdag_lab.core.proposals.proposal import Proposal
from hexdag_lab.core.runs.run import NodeRecord, NodeState, Tried
from hexdag_lab.core.runs.value import ValueRef
from hexdag_lab.serialization.answer_output import AnswerOutput

ReadResultOf = Callable[[str, int, ValueRef], Any]


def output_of_node(state: RunState, node: str, read: ReadResultOf) -> AnswerOutput:
    """Return the output that has come with a node's present result; an empty one if the node has no answer."""
    if state.nodes[node].output is None or (answer := answer_of_node(state, node)) is None:
        return AnswerOutput()
    return output_in(state.nodes[node], node, read, is_hidden=answer.is_hidden)


def proposed_output(state: RunState, proposal: Proposal, read: ReadResultOf) -> AnswerOutput:
    """Return the output that has come with the result of a proposed answer."""
    answer = proposed_answer(state, proposal)
    trial = state.trials.get(proposal.id)
    if answer is None or trial is None or answer.node not in trial.nodes:
        return AnswerOutput()
    return output_in(trial.nodes[answer.node], answer.node, read, is_hidden=answer.is_hidden)


def output_in(record: NodeRecord | Tried, node: str, read: ReadResultOf, *, is_hidden: bool) -> AnswerOutput:
    if record.state is not NodeState.SUCCEEDED or record.output is None or record.output.codec != "json":
        return AnswerOutput()
    try:
        output = AnswerOutput.from_items(read(node, record.fence, record.output))
    except (HexdagError, OSError) as error:
        return AnswerOutput((f"{type(error).__name__}: its warnings and figures cannot be read: {error}",))
    if is_hidden:  # `preview=False` may have come after the result
        return output.without_data()
    return output._replace(warnings=tuple(map(masked_words, output.warnings)))
