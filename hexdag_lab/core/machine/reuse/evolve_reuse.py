"""How the events about results that are used again change the state: a part of `evolve`."""

from __future__ import annotations

from hexdag_lab.core.base.persistent.overlay import LayeredMap
from hexdag_lab.core.dag.dag import Dag
from hexdag_lab.core.dag.keys import reusable
from hexdag_lab.core.machine import events as ev
from hexdag_lab.core.machine.execution.concurrency import enqueue
from hexdag_lab.core.machine.execution.readiness import recount_upstreams
from hexdag_lab.core.machine.execution.skipped_inputs import outdate_dependents
from hexdag_lab.core.machine.state import RunState
from hexdag_lab.core.runs.reuse import UNUSED, Reuse
from hexdag_lab.core.runs.run import NodeRecord, NodeState

from .cache_inputs import completed, recipe_of


def with_attempt_recipe(state: RunState, name: str) -> Reuse:
    """Record the recipe of a submitted node, if its result may be reused."""
    known, wanted = state.nodes[name].reuse, reusable(state.dag.entries[name].spec)
    if not wanted and known.recipe is None:
        return known
    return known._replace(recipe=recipe_of(state, name) if wanted else None)


def with_result_recipe(state: RunState, known: Reuse, seq: int) -> Reuse:
    """Record the recipe of a new result."""
    if known.recipe is None:
        return UNUSED._replace(why=known.why) if known.why else UNUSED
    return known._replace(made=completed(state.nodes, known.recipe), asked="", absent="", seq=seq)


def node_kept(state: RunState, e: ev.NodeKept) -> RunState:
    """Records that a result is stored, also in the earlier versions that have it, so that they can be restored."""
    fence = e.fence or state.nodes[e.node].fence
    versions = list(state.versions)
    for place, version in enumerate(versions):
        if _awaits(version.nodes.get(e.node), fence):
            versions[place] = version._replace(nodes=_with_stored(version.dag, version.nodes, e))
    nodes = state.nodes if e.fence else _with_stored(state.dag, state.nodes, e)
    unstored = tuple(item for item in state.unstored if item[:2] != (e.node, fence))
    return state._replace(nodes=nodes, versions=tuple(versions), unstored=unstored)


def _awaits(rec: NodeRecord | None, fence: int) -> bool:
    return rec is not None and rec.fence == fence and rec.in_pool


def _with_stored(dag: Dag, nodes: LayeredMap[NodeRecord], e: ev.NodeKept) -> LayeredMap[NodeRecord]:
    """Sets a node's stored result, and fills its digest into the downstream recipes that lacked it."""
    rec = nodes[e.node]
    reuse = rec.reuse._replace(seq=e.seq) if rec.reuse.made else rec.reuse
    nodes = nodes.set(e.node, rec._replace(result=e.result, reuse=reuse))
    for down in dag.dependents(e.node):
        known = nodes[down].reuse
        if known.made is not None and known.made.unknown:
            nodes = nodes.set(down, nodes[down]._replace(reuse=known._replace(made=completed(nodes, known.made))))
    return nodes


def results_sought(state: RunState, e: ev.ResultsSought) -> RunState:
    nodes = state.nodes
    for name, key in e.nodes:
        nodes = nodes.set(name, nodes[name]._replace(reuse=nodes[name].reuse._replace(asked=key)))
    return state._replace(nodes=nodes)


def results_missed(state: RunState, e: ev.ResultsMissed) -> RunState:
    """Nodes whose lookup found nothing may be submitted; the others are looked up next."""
    nodes, back = state.nodes, []
    for name, why in e.why.items():
        rec, known = nodes[name], nodes[name].reuse
        if why:
            known = known._replace(absent=known.asked, why=why)
        nodes = nodes.set(name, rec._replace(reuse=known._replace(asked="")))
        if known.asked and not rec.submitted and not rec.unsent:
            back.append(name)
    return enqueue(state._replace(nodes=nodes), back)


def node_reused(state: RunState, e: ev.NodeReused) -> RunState:
    done = state.nodes[e.node]._replace(
        state=NodeState.SUCCEEDED, result=e.made.result, seconds=e.made.seconds, why="", failure=None, saved=None,
        waits_for="", version=e.version, worker="", stale=e.stale, set_by="", preview=e.made.preview,
        reuse=Reuse(made=recipe_of(state, e.node), origin=e.why), files=e.files, changed_file="", output=e.output,
        items=state.nodes[e.node].items.uncounted(),
        code="",  # no attempt has made this result
    )  # fmt: skip
    state = state._replace(nodes=state.nodes.set(e.node, done), left=state.left - 1)
    return recount_upstreams(outdate_dependents(state, e.node), state.dag.dependents(e.node))
