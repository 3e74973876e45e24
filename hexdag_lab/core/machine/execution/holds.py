"""Which nodes wait for an agent with `holds=` or for an approved change, and how holds change the state.

A hold begins with an event about a node, and keeps the nodes below it from being submitted. Such a node is dropped when
it comes out of the frontier, so it is queued again after each event that may free it.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator, Mapping
from dataclasses import fields
from fnmatch import fnmatchcase
from functools import cached_property
from typing import Any, get_args

from hexdag_lab.core.base.speedups import last_answer
from hexdag_lab.core.dag.dag import Dag
from hexdag_lab.core.dag.node import NodeSpec
from hexdag_lab.core.dag.tasks import taker_of
from hexdag_lab.core.machine import events as ev
from hexdag_lab.core.machine.state import AgentHold, RunState
from hexdag_lab.core.proposals.proposal import Proposal, ProposalState
from hexdag_lab.core.runs.run import NodeState
from hexdag_lab.core.votes.agent import Seat

from .concurrency import enqueue

_HoldEvent = ev.HoldAnswered | ev.HoldFailed | ev.HoldRenewed | ev.HoldEnded
#: the events that agents see, and that are about a node
NODE_EVENTS = frozenset(
    kind.__name__
    for kind in get_args(ev.AnyEvent)
    if kind not in (*ev.UNHOOKED, ev.HoldRenewed) and any(field.name == "node" for field in fields(kind))
)
#: after these, a hold may cover fewer nodes
_FREEING = frozenset({ev.HoldAnswered, ev.ProposalApproved, ev.VersionCommitted})
#: after these, an approved change may hold fewer nodes
_FREEING_FROM_CHANGE = frozenset(
    {
        ev.NodeSuspended,
        ev.ProposalApplied,
        ev.ProposalApproved,
        ev.ProposalConflicted,
        ev.ProposalExpired,
        ev.ProposalRejected,
        ev.ProposalSuperseded,
        ev.ProposalWithdrawn,
        ev.VersionCommitted,
    }
)


@last_answer
def _holding(seats: Mapping[str, Seat]) -> tuple[Seat, ...]:
    return tuple(seat for _, seat in sorted(seats.items()) if seat.holds)


def holders(state: RunState) -> list[Seat]:
    """The agents that hold nodes after events. One that is suspended or away counts too: the owner stands in for it."""
    return [seat for seat in _holding(state.seats) if seat.hooks is not None]


def holds_after(seat: Seat, kind: str, node: NodeSpec) -> bool:
    """Whether an event about a node makes the nodes below it wait for an agent."""
    return kind in NODE_EVENTS and any(fnmatchcase(kind, kinds) for kinds in _held_kinds(seat, node))


def may_hold_below(seat: Seat, node: NodeSpec) -> bool:
    """Whether any event about a node would."""
    return bool(_held_kinds(seat, node))


def _held_kinds(seat: Seat, node: NodeSpec) -> list[str]:
    """The patterns for the kinds of events about a node that an agent holds. An agent's name stands for its tasks."""
    patterns = (pattern.partition(":") for pattern in seat.holds)
    return [kinds for kinds, _, names in patterns if fnmatchcase(node.name, names) or names == taker_of(node)]


def is_about_nodes(pattern: str) -> bool:
    """Whether a pattern such as "NodeSucceeded:fit_*" can match an event about a node."""
    kinds = pattern.partition(":")[0]
    return any(fnmatchcase(kind, kinds) for kind in NODE_EVENTS)


class HeldNodes:
    """The nodes that agents or approved changes hold in one state, or that wait for a person before they spend."""

    def __init__(self, state: RunState) -> None:
        self._state = state

    def __contains__(self, node: str) -> bool:
        return node in self._state.ledger.holds or (
            bool(self._state.holds or self._state.unapplied) and node in self._nodes
        )

    def __iter__(self) -> Iterator[str]:
        return iter(self._nodes)

    @cached_property
    def _nodes(self) -> frozenset[str]:
        return held_by(self._state, self._state.holds).union(held_for_changes(self._state))


def held_by(state: RunState, holds: Iterable[AgentHold]) -> frozenset[str]:
    """The nodes that some holds cover, whatever their states."""
    plain = set[str]()
    waiting = set[str]()
    for hold in holds:
        if hold.node in state.dag or not hold.node:
            has_waits = any(_waits(proposal) for proposal in state.undecided(hold))
            (waiting if has_waits else plain).add(hold.node)
    held = _below(state.dag, plain)
    if waiting:
        held |= _below(state.dag, waiting) - _awaited(state)
    return held


def _below(dag: Dag, nodes: set[str]) -> frozenset[str]:
    """The nodes that holds after these cover. The hold for a first plan has no node, and covers all."""
    return frozenset(dag.entries) if "" in nodes else dag.below(*(node for node in nodes if node in dag))


def held_for_changes(state: RunState) -> dict[str, str]:
    """The nodes that wait for an approved change that touches them, each with the id of its proposal."""
    proposals = _holding_changes(state)
    held: dict[str, str] = {}
    for proposal in reversed(proposals):
        needed = _needed_by(state, proposal, proposals)
        held |= {node: proposal.id for node in proposal.holds if node not in needed}
    return held


def _holding_changes(state: RunState) -> list[Proposal]:
    approved = (state.proposals[id_] for id_ in state.unapplied)
    return [proposal for proposal in approved if proposal.holds and not proposal.terminal]


def _needed_by(state: RunState, proposal: Proposal, holding: list[Proposal]) -> set[str]:
    """All nodes that must run before a proposal is applied. To hold one of them would be a deadlock."""
    needed = set[str]()
    blockers = [proposal]
    for blocker in blockers:  # the list grows meanwhile
        needed |= _needed_for(state, _waits(blocker))
        awaited_ids = {state.nodes[node].waits_for for node in needed}
        known = {other.id for other in blockers}
        others = (state.proposals[id_] for id_ in state.open if id_ in awaited_ids)
        candidates = [*others, *(other for other in holding if needed.intersection(other.holds))]
        blockers += {other.id: other for other in candidates if other.id not in known}.values()
    return needed


def _waits(proposal: Proposal) -> tuple[str, ...]:
    """The nodes after which a proposal is to be applied, as far as they are known."""
    if proposal.state is ProposalState.APPROVED:
        return proposal.waits
    kind, _, node = proposal.apply_from.partition(":")
    return (node,) if kind == "after" else ()


def _awaited(state: RunState) -> set[str]:
    """All that must run before the open proposals are applied. Those of others count, or two could block each other."""
    return _needed_for(state, (node for id_ in state.open for node in _waits(state.proposals[id_])))


def _needed_for(state: RunState, nodes: Iterable[str]) -> set[str]:
    """Some nodes, and all that must run before them."""
    dag = state.dag
    last = {node for node in nodes if node in dag}
    awaited = last | dag.above(*last)
    if state.schedule == "waves" and last:
        awaited.update(*dag.waves[: max(map(dag.level, last))])
    return awaited


def enqueue_freed_nodes(before: RunState, after: RunState, event: ev.AnyEvent) -> RunState:
    """Queues the nodes again that `event` may have freed from a hold. Those still held are dropped later."""
    freed = set[str]()
    if isinstance(event, ev.HoldEnded):
        freed |= _below(before.dag, {event.node})
    elif type(event) in _FREEING:
        freed |= _below(before.dag, {hold.node for hold in before.holds})
    if type(event) in _FREEING_FROM_CHANGE:
        freed.update(node for proposal in _holding_changes(before) for node in proposal.holds)
    return enqueue(after, sorted(node for node in freed if _is_idle(after, node))) if freed else after


def _is_idle(state: RunState, node: str) -> bool:
    rec = state.nodes.get(node)
    return rec is not None and rec.state in (NodeState.WAITING, NodeState.READY) and not (rec.submitted or rec.unsent)


def with_new_time(state: RunState, at: float, agent: str | None = None) -> RunState:
    """Restarts the timers of the holds of one agent, or of all, at `at`, when it comes to its next event."""
    return _with_holds_of(state, agent, since=at, is_paused=False)


def _with_holds_of(state: RunState, agent: str | None, **changes: Any) -> RunState:
    changed = (hold._replace(**changes) if agent in (None, hold.agent) else hold for hold in state.holds)
    return state._replace(holds=tuple(changed)) if state.holds else state


def _began(state: RunState, e: ev.HoldBegan) -> RunState:
    return state._replace(holds=(*state.holds, AgentHold(e.agent, e.node, e.event, e.at, e.seconds)))


def _answered(state: RunState, e: ev.HoldAnswered) -> RunState:
    # A late proposal makes the question to the owner needless.
    return _with_hold(state, e, lambda hold: hold._replace(proposals=(*hold.proposals, e.proposal), question=""))


def _failed(state: RunState, e: ev.HoldFailed) -> RunState:
    return _with_hold(state, e, lambda hold: hold._replace(question=e.question))


def _renewed(state: RunState, e: ev.HoldRenewed) -> RunState:
    return _with_hold(state, e, lambda hold: AgentHold(e.agent, e.node, e.seq, e.at, hold.seconds))


def _ended(state: RunState, e: ev.HoldEnded) -> RunState:
    return state._replace(holds=tuple(hold for hold in state.holds if not _is_about(e, hold)))


def _with_hold(state: RunState, e: _HoldEvent, change: Callable[[AgentHold], AgentHold]) -> RunState:
    return state._replace(holds=tuple(change(hold) if _is_about(e, hold) else hold for hold in state.holds))


def _is_about(e: _HoldEvent, hold: AgentHold) -> bool:
    return (hold.agent, hold.event) == (e.agent, e.event)


HOLDS: dict[type, Callable[[RunState, Any], RunState]] = {
    ev.HoldBegan: _began,
    ev.HoldAnswered: _answered,
    ev.HoldFailed: _failed,
    ev.HoldRenewed: _renewed,
    ev.HoldEnded: _ended,
    ev.HoldsPaused: lambda state, e: _with_holds_of(state, e.agent, is_paused=True),
    ev.HoldsResumed: lambda state, e: with_new_time(state, e.at, e.agent),
}
