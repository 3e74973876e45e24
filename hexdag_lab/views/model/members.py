"""What each member of a run is doing, or waiting for."""

from __future__ import annotations

from collections import Counter, defaultdict

from hexdag_lab.core.base.wording import counted, listed
from hexdag_lab.core.machine.explain.turns import activity
from hexdag_lab.core.machine.proposals.apply_proposal import missing_votes
from hexdag_lab.core.machine.state import RunState
from hexdag_lab.core.proposals.proposal import ProposalState
from hexdag_lab.core.runs.inputs import LOGIN
from hexdag_lab.core.runs.run import NodeState
from hexdag_lab.core.votes.agent import EXECUTOR, Role, Seat

from . import wording
from .due_votes import awaited
from .letters import letter_of
from .page_data import MemberData

MAX_NAMED = 2  #: nodes or proposals in the words on one member


def members(state: RunState, viewer: str) -> list[MemberData]:
    """Return the agents, and then the people other than the viewer."""
    work = _work(state)
    waits = _waits(state, viewer)
    seats = sorted(state.seats.values(), key=lambda seat: seat.human)
    found: list[MemberData] = []
    for seat in seats:
        if not _is_listed(state, seat, viewer):
            continue
        text, since = work.get(seat.id, (waits.get(seat.id, ""), None))
        member: MemberData = {
            "name": wording.clean(seat.id, 40),
            "is_person": seat.human,
            "state": "working" if seat.id in work else "waiting" if text else "idle",
            "text": wording.clean(text or _why_idle(state, seat), 120),
            "since": since,
        }
        found.append(member)
    return found


def _is_listed(state: RunState, seat: Seat, viewer: str) -> bool:
    is_the_lab = seat.id == EXECUTOR and seat.is_built_in
    return not is_the_lab and seat.id != viewer and seat.role is not Role.OBSERVER


def _work(state: RunState) -> dict[str, tuple[str, float | None]]:
    """Return what the busy agents do, and since when. If one does several things, the last here is named."""
    work: dict[str, tuple[str, float | None]] = {}
    reviews = defaultdict(list)
    for proposal in state.open_proposals():
        for ask in missing_votes(proposal):
            reviews[ask.agent].append(letter_of(state, proposal.id) if proposal.call is None else "a call")
    for agent, letters in reviews.items():
        work[agent] = f"is reviewing {_few(letters)}", None
    for hold in state.holds:
        if hold.node and state.is_reading(hold):
            work[hold.agent] = f"is reading {hold.node}", hold.since
    for agent, nodes in _nodes_by_agent(state, NodeState.RUNNING).items():
        work[agent] = f"is running {_few(nodes)}", min(state.nodes[name].began for name in nodes)
    for turn in state.discussion.current:
        work[turn.agent] = activity(turn), turn.at
    return work


def _nodes_by_agent(state: RunState, wanted: NodeState) -> dict[str, list[str]]:
    nodes = defaultdict(list)
    if any(seat.runs for seat in state.seats.values()):  # spares a large run without such agents the search
        for name, record in state.nodes.items():
            if record.state is wanted and (agent := state.dag.nodes[name].agent):
                nodes[agent].append(name)
    return nodes


def _waits(state: RunState, viewer: str) -> dict[str, str]:
    """Return what members wait for, or what waits for them."""
    waits = {}
    for agent, nodes in _nodes_by_agent(state, NodeState.WAITING).items():
        waits[agent] = f"waits to run {_few(nodes)}"
    for agent, nodes in _nodes_by_agent(state, NodeState.SUSPENDED).items():
        needs_servers = all(state.nodes[name].waits_for.startswith(LOGIN) for name in nodes)
        need = "a database connection" if needs_servers else "a decision"
        waits[agent] = f"waits for {need} in {_few(nodes)}"
    own = defaultdict(list)
    votes_due = Counter[str]()
    for proposal in state.open_proposals():
        if proposal.state is ProposalState.OPEN:
            votes_due.update(awaited(state, proposal, viewer).names)
            if proposal.call is None:
                own[proposal.by].append(letter_of(state, proposal.id))
    for name, count in votes_due.items():
        waits[name] = f"{counted(count, 'vote')} due"
    for name, letters in own.items():
        due = f", {waits[name]}" if name in votes_due else ""
        waits[name] = f"waits for the vote on {_few(letters)}{due}"
    return waits


def _why_idle(state: RunState, seat: Seat) -> str:
    if failure := state.discussion.failures.get(seat.id):
        return f"failed to {failure.task}"
    if any(seat.id in proposal.cast() for proposal in state.open_proposals()):
        return "has voted"
    return "nothing due" if seat.human else "idle"


def _few(names: list[str]) -> str:
    return listed(list(dict.fromkeys(names)), most=MAX_NAMED)
