"""How a queue's `Polls` follow its source node: a part of `evolve`."""

from __future__ import annotations

from hexdag_lab.core.base.persistent.packed import PackedMap
from hexdag_lab.core.machine import events as ev
from hexdag_lab.core.machine.execution.readiness import recount_upstreams, with_downs
from hexdag_lab.core.machine.proposals.evolve_versions import untried
from hexdag_lab.core.machine.state import RunState
from hexdag_lab.core.machine.steps.evolve_restarts import count_poll
from hexdag_lab.core.runs.run import SETTLED, Failure, NodeState, backoff

from .listing import is_listing
from .state import Polls
from .table import queue_of

FIRST_RETRY, MAX_RETRY = 2.0, 300.0  #: seconds after a failed poll


def _with_polls(state: RunState, polls: Polls) -> RunState:
    return state._replace(queue=queue_of(state)._replace(polls=polls))


def poll_requested(state: RunState, e: ev.PollRequested) -> RunState:
    return _with_polls(state, queue_of(state).polls._replace(is_requested=True))


def poll_started(state: RunState, e: ev.PollStarted) -> RunState:
    """Open the source again, with any failed node that blocks it, such as a login."""
    if is_listing(result := state.nodes[e.node].result):
        state = _with_polls(state, queue_of(state).polls._replace(previous=result))
    names = [*_failed_above(state, e.node), e.node]
    for name in names:
        state = _without_lookups(count_poll(state, name), name)
        rec = untried(state.nodes[name])._replace(state=NodeState.WAITING, why="", result=None, failure=None)
        rec = rec._replace(saved=None, waits_for="", decision=None, items=rec.items.forgotten())
        state = state._replace(nodes=state.nodes.set(name, rec), left=state.left + 1)
    state = recount_upstreams(state, with_downs(state.dag, names))
    return _with_polls(state, queue_of(state).polls._replace(is_under_way=True, is_requested=False, began_at=e.at))


def _without_lookups(state: RunState, node: str) -> RunState:
    """Drops a source's finished read-only calls. No later poll replays them, and they would fill the memory."""
    steps = state.steps
    own = state.steps.of_node(node)
    if not own.marked or own.has_asked or node in steps.actors:
        return state
    # A call that hangs may still report its end.
    ended = [entry.id for entry in steps.entries.values() if entry.node == node and entry.state in ("done", "raised")]
    steps = steps._replace(entries=steps.entries.update(dict.fromkeys(ended)))
    return state._replace(steps=steps.with_node(node, scopes=PackedMap()))


def _failed_above(state: RunState, source: str) -> list[str]:
    unmet = (name for name in state.dag.above(source) if not state.nodes[name].passed)
    return sorted(name for name in unmet if state.nodes[name].state is NodeState.FAILED)


def follow_source(state: RunState, now: float) -> RunState:
    """Updates the polls from the source node's state. Each run of it counts, also after a change or a `rerun`."""
    queue = queue_of(state)
    polls = queue.polls
    rec = state.nodes.get(queue.terms.source)
    if rec is None:
        polls = Polls()
    elif rec.state not in SETTLED:
        polls = polls._replace(is_under_way=True, due=None, began_at=polls.began_at if polls.is_under_way else now)
    else:
        if polls.is_under_way:
            polls = _after_poll(polls, _failure_of(state, queue.terms.source), now)
        polls = polls._replace(due=_next_due(polls, queue.terms.every))
    return state if polls == queue.polls else _with_polls(state, polls)


def _failure_of(state: RunState, source: str) -> Failure | None:
    rec = state.nodes[source]
    if rec.state is NodeState.BLOCKED:
        causes = (state.nodes[name].failure for name in _failed_above(state, source))
        return next(causes, Failure("Blocked", rec.why))
    return rec.failure if rec.state is NodeState.FAILED else None


def _after_poll(polls: Polls, failure: Failure | None, now: float) -> Polls:
    polls = polls._replace(is_under_way=False, ended=polls.ended + 1, ended_at=now, failure=failure)
    if failure is None:
        return polls._replace(read_at=now, read_from=polls.began_at, failures=0)
    return polls._replace(failures=polls.failures + 1)


def _next_due(polls: Polls, every: float | None) -> float | None:
    """Count from the end of the last poll, so that a slow source or a jump of the clock leaves no backlog."""
    if polls.is_requested:
        return polls.ended_at
    if polls.failure is not None:
        delay = min(backoff(FIRST_RETRY, polls.failures), every or MAX_RETRY, MAX_RETRY)
        return polls.ended_at + max(delay, min(polls.failure.retry_after or 0.0, MAX_RETRY))
    return None if every is None else polls.ended_at + every
