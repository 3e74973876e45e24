"""How safe points, moves, leases of critical sections and late previews change the state: a part of `evolve`.

A claim of a lease lasts from its event to the end of its attempt. The runtime takes the leases that the state claims,
and releases the others.
"""

from __future__ import annotations

from dataclasses import replace

from hexdag_lab.core.base.frozen import FrozenDict
from hexdag_lab.core.base.persistent.overlay import LayeredMap
from hexdag_lab.core.machine import events as ev
from hexdag_lab.core.machine import messages as ms
from hexdag_lab.core.machine.state import Moving, RunState
from hexdag_lab.core.runs.run import SETTLED, Bookmark, Claim, NodeRecord, NodeState, RunStatus
from hexdag_lab.core.runs.shards import ShardTable
from hexdag_lab.core.runs.value import ValueRef

from .concurrency import enqueue
from .readiness import recount_upstreams, with_downs


def node_checkpointed(state: RunState, e: ev.NodeCheckpointed) -> RunState:
    rec = state.nodes[e.node]
    rec = rec._replace(movable=True, checkpoints=e.number)
    if e.saved is not None:
        rec = rec._replace(saved=e.saved, bookmark=e.bookmark or _after_all_answers(state, rec))
    return state._replace(nodes=state.nodes.set(e.node, rec))


def items_reported(state: RunState, e: ev.ItemsReported) -> RunState:
    """Records a map's progress, and charges the run for the items that may start."""
    if e.report.total is not None and (e.report.replaced or state.steps.of_node(e.node).replaced):
        state = state._replace(steps=state.steps.with_node(e.node, replaced=frozenset(e.report.replaced)))
    rec = state.nodes[e.node]
    items = rec.items.after(e.report, e.allowed)
    if items.scope != rec.items.scope:
        items = items._replace(since=e.fence)
    rec = rec._replace(movable=True, checkpoints=e.number, items=items)
    if e.shard is not None and rec.spread is not None:
        rec = rec._replace(spread=rec.spread.after_progress(e.shard, e.number, e.allowed))
    if e.report.outcomes is not None:  # a map that makes progress is not what kills its workers
        rec = rec._replace(lost=0)
    paid = state.paid + state.dag.entries[e.node].spec.cost * e.allowed
    return state._replace(nodes=state.nodes.set(e.node, rec), paid=paid)


def shard_changed(state: RunState, e: ev.ShardChanged) -> RunState:
    """Updates a map's table of shards, and with it the node's unstarted items and the worker shown for it."""
    rec = state.nodes[e.node]
    spread = (rec.spread or ShardTable(e.version, e.fence)).after_change(e.fence, e.change, e.worker, e.at)
    rec = rec._replace(spread=spread)
    if spread.plan is not None:
        rec = rec._replace(items=rec.items._replace(unstarted=spread.unleased))
    if spread.shards and rec.worker not in spread.shards:
        rec = rec._replace(worker=min(spread.shards))
    if e.fence == rec.fence:  # the last task counts its own safe points
        rec = rec._replace(checkpoints=-1)
    return state._replace(nodes=state.nodes.set(e.node, rec))


def _after_all_answers(state: RunState, rec: NodeRecord) -> Bookmark:
    """Earlier releases journaled no bookmarks. Assume that the node had read all its answers."""
    return Bookmark(max((state.questions[id_].number for id_ in rec.decisions if id_ in state.questions), default=0))


def node_moving(state: RunState, e: ev.NodeMoving) -> RunState:
    rec = _sent_away(state.nodes[e.node], e.to)  # also where its attempt ends in another way before that
    moves = FrozenDict({**state.moves, e.node: Moving(e.to, e.due)})
    return state._replace(nodes=state.nodes.set(e.node, rec), moves=moves)


def node_moved(state: RunState, e: ev.NodeMoved) -> RunState:
    old = state.nodes[e.node]
    rec = _sent_away(old, e.to)._replace(submitted=False, saved=None if e.afresh else old.saved)
    if e.afresh:
        rec = rec._replace(items=rec.items.forgotten())
    if old.submitted:
        rec = rec._replace(state=NodeState.WAITING, why=f"moves to {e.to or 'another worker'}")
    state = state._replace(nodes=state.nodes.set(e.node, rec), outstanding=state.outstanding - old.submitted)
    return recount_upstreams(state, with_downs(state.dag, [e.node]))


def _sent_away(rec: NodeRecord, to: str) -> NodeRecord:
    """A node that continues on the given worker, or on any but its current one."""
    return rec._replace(place=to, leaves="" if to else rec.worker)


def without_ended_moves(state: RunState) -> RunState:
    """Drops the pending moves of nodes whose attempt has ended."""
    left = {name: moving for name, moving in state.moves.items() if _runs(state, name)}
    return state if len(left) == len(state.moves) else state._replace(moves=FrozenDict(left))


def _runs(state: RunState, name: str) -> bool:
    return name in state.nodes and state.nodes[name].submitted and state.nodes[name].state is NodeState.RUNNING


def leases_claimed(state: RunState, e: ev.LeasesClaimed) -> RunState:
    made = {node: Claim(name, e.seq) for node, name in e.nodes}
    return state._replace(claims=FrozenDict({**state.claims, **made}))


def lease_held(state: RunState, e: ev.LeaseHeld) -> RunState:
    held = state.claims[e.node]._replace(held=True, holder="")
    return enqueue(state._replace(claims=FrozenDict({**state.claims, e.node: held})), [e.node])


def lease_awaited(state: RunState, e: ev.LeaseAwaited) -> RunState:
    waiting = state.claims[e.node]._replace(holder=e.holder)
    return state._replace(claims=FrozenDict({**state.claims, e.node: waiting}))


def without_ended_claims(before: RunState, after: RunState) -> RunState:
    """Drops the lease claims of ended attempts, and of nodes that are no longer about to run."""
    kept = {node: claim for node, claim in after.claims.items() if _lasts(node, claim, before, after)}
    if len(kept) == len(after.claims):
        return after
    back = [node for node in after.claims if node not in kept and _may_claim_again(node, after)]
    return enqueue(after._replace(claims=FrozenDict(kept)), back)


def _lasts(node: str, claim: Claim, before: RunState, after: RunState) -> bool:
    rec, was = after.nodes.get(node), before.nodes.get(node)
    if rec is None or rec.state in SETTLED or after.resting:
        return False
    if rec.submitted:
        return True
    if (was is not None and was.submitted) or after.dag.entries[node].spec.exclusive != claim.name:
        return False
    return rec.state is NodeState.READY and after.status is RunStatus.RUNNING


def _may_claim_again(node: str, state: RunState) -> bool:
    rec = state.nodes.get(node)
    return rec is not None and rec.state is NodeState.READY and not rec.submitted and rec.due is None


def with_preview(state: RunState, made: ms.PreviewMade | ev.NodePreviewed) -> RunState:
    """Return the state with the preview in place of its placeholder; the same object if it has no such placeholder."""
    node, preview, output = made.node, made.preview, made.output

    def waits(kept: ValueRef | None) -> bool:
        return kept is not None and kept.sha256 == made.replaces

    def filled(records: LayeredMap[NodeRecord]) -> LayeredMap[NodeRecord] | None:
        rec = records.get(node)
        return records.set(node, rec._replace(preview=preview, output=output)) if rec and waits(rec.preview) else None

    if (nodes := filled(state.nodes)) is not None:
        state = state._replace(nodes=nodes)
    if (gone := filled(state.gone)) is not None:
        state = state._replace(gone=gone)
    for place, version in enumerate(state.versions):
        if (nodes := filled(version.nodes)) is not None:
            versions = state.versions
            state = state._replace(versions=(*versions[:place], version._replace(nodes=nodes), *versions[place + 1 :]))
    if (held := state.held.get(node)) is not None and waits(held[4]):
        state = state._replace(held=FrozenDict({**state.held, node: (*held[:4], preview, held[5], output)}))
    for id_, trial in state.trials.items():
        if (tried := trial.nodes.get(node)) is not None and waits(tried.preview):
            tried = replace(tried, preview=preview, output=output)
            done = replace(trial, nodes=FrozenDict({**trial.nodes, node: tried}))
            state = state._replace(trials=FrozenDict({**state.trials, id_: done}))
    return state
