"""When a person has to approve that an agent's further input makes a finished node run again."""

from __future__ import annotations

from dataclasses import replace

from hexdag_lab.core.dag.catalog import HIGH, operation_of
from hexdag_lab.core.machine.state import RunState
from hexdag_lab.core.proposals.proposal import Effect, Proposal
from hexdag_lab.core.runs.run import is_set_by_hand
from hexdag_lab.core.votes.policy import Electorate

MAX_LATE_INPUTS = 3  #: by one agent to one node, since a person's message. A watcher of that node could go on for ever


def with_rerun_risks(state: RunState, proposal: Proposal, effect: Effect, electorate: Electorate) -> Electorate:
    """Return the facts of a vote (`electorate`), with the nodes that an agent may only rerun if a person approves.

    When an agent adds an edge into a finished node, that node runs again, and so do the nodes below it. `repeated`
    lists those of them that have side effects, or whose result was set by hand. `often_rerun` lists the targets of such
    edges that this agent has already made run again `MAX_LATE_INPUTS` times.
    """
    proposer = state.seats.get(proposal.by)
    is_person = proposer is not None and proposer.human
    # `effect.reopened` has the nodes that run again although the change does not ask for it. A change without such
    # nodes is left to the policy, even if it asks for reruns. With one, all of its reruns are examined.
    if is_person or not effect.reopened:
        return replace(electorate, repeated=(), often_rerun=())
    rerun_nodes = sorted({*effect.rerun, *effect.restart})  # these include the nodes below the reopened ones
    unrepeatable_nodes = tuple(name for name in rerun_nodes if _is_unrepeatable(state, name))
    looping_nodes = tuple(name for name in effect.reopened if _count_reruns(state, proposal, name) >= MAX_LATE_INPUTS)
    return replace(electorate, repeated=unrepeatable_nodes, often_rerun=looping_nodes)


def has_side_effects(state: RunState, node: str) -> bool:
    """Whether a node is declared to act on the world, has called an action, or is an operation of high risk."""
    spec = state.dag.nodes[node]
    if spec.effects or node in state.steps.actors:
        return True
    risky = {name: listed for name, listed in state.operations.items() if listed.risk == HIGH}
    return operation_of(risky, spec) is not None


def _is_unrepeatable(state: RunState, node: str) -> bool:
    record = state.nodes[node]
    has_begun = bool(record.started) or record.result is not None
    return is_set_by_hand(record) or (has_begun and has_side_effects(state, node))


def _count_reruns(state: RunState, proposal: Proposal, node: str) -> int:
    """How often the proposer has made a node run again in this way, since a person's last message."""
    last_message = max((turn.id for turn in state.discussion.turns if turn.occasion == "message"), default=0)
    applied = (state.proposals[version.proposal] for version in state.versions if version.proposal)
    own = (other for other in applied if other.proposer == proposal.proposer and other.approved > last_message)
    return sum(other.effect is not None and node in other.effect.reopened for other in own)
