"""Sentences about turns, a missing plan, and agents that have failed."""

from __future__ import annotations

from collections.abc import Iterator

from hexdag_lab.core.base.safe_text import safe_line
from hexdag_lab.core.base.secrets import masked_words
from hexdag_lab.core.base.wording import shortened
from hexdag_lab.core.machine.discussion.events import TurnBegan, TurnEnded
from hexdag_lab.core.machine.proposals import apply_proposal, tool_votes
from hexdag_lab.core.machine.proposals import conflicts as proposal_conflicts
from hexdag_lab.core.machine.proposals.lineage import why_settled
from hexdag_lab.core.machine.proposals.lost_work import lost_proposals
from hexdag_lab.core.machine.state import RunState
from hexdag_lab.core.proposals.proposal import Proposal, ProposalState
from hexdag_lab.core.proposals.turn import AgentFailure, AgentTurn

from .lost_notes import lost_notes_in_header

MAX_QUOTED = 400  #: characters of an agent's words or error in a sentence
MAX_NAMED = 6  #: agents in a sentence


def about_turn(event: TurnBegan | TurnEnded) -> str:
    if isinstance(event, TurnEnded):
        if event.why:
            return f"{event.agent} gives no answer: {_quoted(event.why)}"
        return f"{event.agent} answers: {event.proposed or _quoted(event.answer) or 'no change'}"
    if event.occasion == "message":
        return f"{event.by} tells {event.agent}: {_quoted(event.text)}"
    if event.occasion == "unmet":
        return f"{event.agent} is asked for a repair, because the goal is not met"
    subject = event.failed or event.replaces
    return f"{event.agent} is asked for a {event.occasion}" + (f" of {subject}" if subject else "")


def activity(turn: AgentTurn) -> str:
    """What the agent of an open turn is doing."""
    return {
        "plan": "is planning",
        "repair": f"is looking for a way round {turn.node}",
        "unmet": "is looking for a way to meet the goal",
        "revision": "is revising its proposal",
        "message": f"is answering {turn.by}",
    }[turn.occasion]


def thinking_agents(state: RunState) -> list[str]:
    """A sentence for each agent whose proposal, answer or review the run waits for."""
    doing = {hold.agent: f"is looking at {hold.node}" for hold in state.holds if state.is_reading(hold)}
    for proposal in state.open_proposals():
        if proposal.changes_graph:
            doing |= {
                ask.agent: "is reviewing" for ask in apply_proposal.missing_votes(proposal) if ask.agent in state.seats
            }
    doing |= {turn.agent: activity(turn) for turn in state.discussion.current}
    return [safe_line(f"{agent} {text}") for agent, text in sorted(doing.items())]


def troubles(state: RunState) -> list[str]:
    """What a run's header says of lost work and notes, failed agents, and a missing plan."""
    failures = failed_agents(state)
    if not (state.resting and state.lacks_plan):
        return [*lost_work(state), *lost_notes_in_header(state), *failures.values()]
    named = {turn.agent for turn in state.discussion.turns if turn.state == "failed"}
    why = why_no_plan(state)
    return [why[0].upper() + why[1:], *(text for agent, text in failures.items() if agent not in named)]


def failed_agents(state: RunState) -> dict[str, str]:
    """A sentence for each agent whose latest vote or proposal has failed."""
    failures = sorted(state.discussion.failures.without(set(_needless_revisers(state))).items())
    return {name: f"{name} failed to {failure.task}: {_quoted(failure.why)}" for name, failure in failures}


def lost_work(state: RunState) -> list[str]:
    """A sentence for each change that was approved, and has never come."""
    sentences = []
    for proposal in lost_proposals(state):
        why, check = apply_proposal.why_and_check(proposal)
        if proposal.conflict is not None:
            why = proposal_conflicts.cause_of(proposal, proposal.conflict, state.proposals.get(proposal.other))
        fix = "propose it again" if proposal.conflict is None else "make that change on the graph as it is now"
        if check is not None and check.rule not in ("finished", "frozen-input"):  # `propose_again` reruns such nodes
            fix = f"{check.fix}, and then {fix}"
        subject = f"{proposal.id} by {proposal.proposer} ({proposal.action})"
        sentences.append(safe_line(f"{subject} was approved, but never applied: {_quoted(why)}. If you need it, {fix}"))
    return sentences


def _needless_revisers(state: RunState) -> Iterator[str]:
    """Yield the agents that have failed to revise a proposal which no longer needs a revision."""
    latest = {turn.agent: turn for turn in state.discussion.turns}
    for agent, turn in latest.items():
        proposal = state.proposals.get(turn.proposal)
        is_settled = proposal is not None and bool(why_settled(proposal))
        if is_settled and state.discussion.failures.get(agent) == AgentFailure("propose", turn.why):
            yield agent


def why_no_plan(state: RunState) -> str:
    """Why a run with a goal has no graph, and what to do; empty if it has one."""
    if not state.lacks_plan:
        return ""
    latest = {turn.agent: turn for turn in state.discussion.turns}
    if not latest:
        return "there is no plan, because no agent plans; add one with plans=True"
    outcomes = "; ".join(turn_outcome(state, turn).rstrip(".") for turn in latest.values())
    return f"there is no plan: {outcomes}. To go on, tell {next(iter(latest))} what to do"


def turn_outcome(state: RunState, turn: AgentTurn) -> str:
    """Says what an agent is doing in its turn, or how that turn has ended."""
    if turn.is_open:
        return f"{turn.agent} {activity(turn)}"
    if turn.proposed:
        proposal = state.proposals[turn.proposed]
        return f"the proposal of {turn.agent} is {proposal.state.lower()} ({_quoted(_cause_of_end(state, proposal))})"
    if turn.state == "failed":
        return f"{turn.agent} has failed ({_quoted(turn.why)})"
    if turn.why:
        return f"{turn.agent} has stopped, because {turn.why}"
    return f'{turn.agent} says "{_quoted(turn.answer)}"' if turn.answer else f"{turn.agent} proposes nothing"


def _cause_of_end(state: RunState, proposal: Proposal) -> str:
    """Return who has rejected a proposal and why. Its own `why` only has the shares of the vote."""
    is_voted_down = proposal.state is ProposalState.REJECTED and proposal.broken is None
    if is_voted_down and not proposal.sealed_to("", state.policy_for(proposal)):
        return tool_votes.describe_objections(proposal) or proposal.why
    return proposal.why


def _quoted(text: str) -> str:
    return safe_line(shortened(" ".join(masked_words(text).split()), MAX_QUOTED))
