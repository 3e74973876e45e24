"""The proposal by which a node gives itself an `Answer`. It needs no person, since its code stays in the sandbox."""

from __future__ import annotations

from hexdag_lab.core.machine import messages as ms
from hexdag_lab.core.machine.state import RunState
from hexdag_lab.core.proposals.proposal import Proposal
from hexdag_lab.core.runs.sandbox import arguments_of


def is_answer(state: RunState, message: ms.Propose) -> bool:
    """Whether a node of an agent that computes proposes an answer for itself, and nothing else."""
    change, seat = message.changeset, state.seats[message.by]
    base = state.version_of(change.base)
    if message.tried is None or base is None or not seat.computes or change.nodes.keys() != {message.node}:
        return False
    if change.edges or change.results or change.inputs or change.notes or change.reloads:
        return False
    old, new = base.dag.nodes.get(message.node), change.new_specs.get(message.node)
    if old is None or new is None or new.answer is None or old.agent != seat.id:
        return False
    has_agents_sandbox = new.answer.sandbox == arguments_of(seat.sandbox)
    return has_agents_sandbox and new.but(answer=old.answer) == old


def gets_foreign_answer(state: RunState, proposal: Proposal, name: str) -> bool:
    """Whether a proposal that is no answer gives a node other code, or another sandbox, than its answer has."""
    new, old = proposal.changeset.new_specs[name], state.dag.nodes.get(name)
    if proposal.is_answer or new.answer is None:
        return False
    return old is None or new.answer != old.answer
