"""The result of a proposal, as text for the agent that made it: the vote, and how the nodes ended that it started."""

from __future__ import annotations

from typing import NamedTuple

from ..agents.prompt_context import framed
from ..core.dag.conflict import Conflict
from ..core.machine.state import RunState
from ..core.runs.metrics import objective_of
from ..core.runs.run import SETTLED, NodeState
from ..core.votes.proposal import Proposal, ProposalState
from ..runtime.publish.receipts import receipt
from ..runtime.publish.run_view import RunView

MOST_NODES = 20


class OutcomeText(NamedTuple):
    """`decided`: the vote is over;  `done`: nothing more comes of it by itself;  `text`: the same in sentences."""

    decided: bool
    done: bool
    text: str


def outcome_of(state: RunState, proposal: Proposal) -> OutcomeText:
    """The result of a proposal so far."""
    if not proposal.terminal:
        needs = ", ".join(proposal.tally(state.policy, state.at).needs) or "nobody in particular"
        text = f"{proposal.id} is {proposal.state}: it waits for {needs}"
        if isinstance(conflict := proposal.changeset.rebase(state.dag), Conflict):
            return OutcomeText(False, True, f"{text}, but does not fit version {state.version} any more: {conflict}")
        return OutcomeText(False, False, text)
    votes = [f"{ballot.voter} said {ballot.choice.value} {framed(ballot.reason, ballot.voter)}"
             for ballot in proposal.ballots if ballot.present]  # fmt: skip
    text = f"{proposal.id} is {proposal.state}: {framed(proposal.why, 'the lab')}"
    text = "; ".join([text, *votes])
    if proposal.state is not ProposalState.APPLIED or proposal.version is None:
        return OutcomeText(True, True, text)
    if state.version < proposal.version:  # a reader of the journal sees this between two events
        return OutcomeText(True, False, text)
    ran = started_by(state, proposal)
    done = all(state.nodes[name].state in SETTLED for name in ran)
    told = [_node(state, name) for name in ran[:MOST_NODES]]
    more = [f"and {len(ran) - MOST_NODES} more"] if len(ran) > MOST_NODES else []
    return OutcomeText(
        True, done, f"{text}. It is version {proposal.version}: {', '.join([*told, *more]) or 'nothing runs'}"
    )


def with_objective(outcome: OutcomeText, view: RunView, proposal: Proposal) -> OutcomeText:
    """The outcome of a proposal whose work has ended, with the run's objective before and after."""
    number = proposal.version
    if not outcome.done or number is None or objective_of(view.version(number).dag) is None:
        return outcome
    change = receipt(view, number).change
    return outcome._replace(text=f"{outcome.text}; {change}") if change else outcome


def started_by(state: RunState, proposal: Proposal) -> list[str]:
    """The nodes that run because of a proposal, and those that depend on them, in the order of the graph."""
    effect = proposal.effect
    first = [] if effect is None else [n for n in (*effect.start, *effect.restart, *effect.rerun) if n in state.dag]
    names = {*first, *state.dag.below(*first)} & state.nodes.keys()
    return sorted(names, key=lambda name: (state.dag.level(name), name))


def _node(state: RunState, name: str) -> str:
    rec = state.nodes[name]
    said = f"{name} {rec.state.value.lower()}"
    return f"{said} {framed(rec.failure, f'error of {name}')}" if rec.state is NodeState.FAILED else said
