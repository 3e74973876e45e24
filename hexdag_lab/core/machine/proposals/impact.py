"""The effect of a change on a run in its current state: the work that starts, the work that is lost, and an estimate.

When a proposal is applied, only the part that the approval is bound to is measured again (`effect_now`). It uses the
general averages of the time of the vote, so that only new measurements of the same code can change it.

`rebased` is a change that has been fitted to the latest version, and `rebased.target` is the graph after it. A `Plan`
lists the nodes that the change starts, restarts, cancels or runs again. A *spec* is a node's definition.
"""

from __future__ import annotations

from collections.abc import Iterable
from dataclasses import replace
from fractions import Fraction

from hexdag_lab.core.dag.changeset import Changeset
from hexdag_lab.core.dag.dag import Dag
from hexdag_lab.core.dag.node import NodeSpec
from hexdag_lab.core.machine.budget.item_costs import expected_cost
from hexdag_lab.core.machine.state import RunState
from hexdag_lab.core.proposals.proposal import Effect, Estimate, Proposal
from hexdag_lab.core.runs.estimate import Draws, Pace, Usual, draws_for, load, makespans, spread
from hexdag_lab.core.runs.plan import Plan, is_blocked
from hexdag_lab.core.runs.run import SETTLED, NodeRecord, NodeState

from .lasting_actions import actions_not_undone


def effect_of(state: RunState, rebased: Changeset, change_plan: Plan, seed: str, at: float) -> Effect:
    """Return the effect of a change as the voters see it: the nodes that start or lose work, the cost and the time."""
    assert rebased.target is not None
    estimate = _simulate(state, rebased, change_plan, seed, at)
    # The running and finished nodes keep their work, unless the plan discards it.
    count_with_work = sum(map(_has_work, state.nodes.values()))
    discarded_nodes = {*change_plan.rerun, *change_plan.restart, *change_plan.cancel}
    count_losing_work = sum(_has_work(state.nodes[name]) for name in discarded_nodes)
    return Effect(
        keep=count_with_work - count_losing_work,
        start=change_plan.start,
        restart=change_plan.restart,
        cancel=change_plan.cancel,
        rerun=change_plan.rerun,
        losses=change_plan.losses,
        cost=_added_cost(state, rebased, change_plan),
        seconds=estimate.work[0],  # the median
        lost=lost(state, change_plan, at),
        waves=(len(state.dag.waves), len(rebased.target.waves)),
        estimate=estimate,
        not_undone=actions_not_undone(state, rebased),
        reopened=change_plan.reopened,
    )


def effect_now(state: RunState, rebased: Changeset, change_plan: Plan, proposal: Proposal, at: float) -> Effect:
    """Return the effect that was voted on, with its nodes, lost work, cost and estimate brought up to date.

    The caller compares the two effects, to see whether the approval still covers the change.
    """
    voted_effect = proposal.effect
    assert voted_effect is not None
    assert proposal.electorate is not None
    replanned_effect = replace(
        voted_effect,
        start=change_plan.start,
        restart=change_plan.restart,
        cancel=change_plan.cancel,
        rerun=change_plan.rerun,
        losses=change_plan.losses,
    )
    # The estimate stays, unless the plan differs now, or a duration or failure was measured during the vote.
    has_new_measurements = state.measured >= proposal.electorate.opened_at  # `measured` is the time of the latest one
    estimate = voted_effect.estimate
    if estimate is not None and (replanned_effect != voted_effect or has_new_measurements):
        added_specs, _ = added_and_spared_specs(state, rebased, change_plan)
        # Estimate only the nodes that the voted effect lists (the keys of `verbs`). Another node may have begun during
        # the vote, and now has to restart. That looks like added work, but `lost` already counts it.
        shown_nodes = voted_effect.verbs().keys()
        shown_specs = [spec for spec in added_specs if spec.name in shown_nodes]
        estimate = _reestimate(state, rebased, shown_specs, proposal.id, estimate)
    return replace(
        replanned_effect,
        lost=lost(state, change_plan, at),
        cost=_added_cost(state, rebased, change_plan),
        not_undone=actions_not_undone(state, rebased),
        reopened=change_plan.reopened,
        estimate=estimate,
    )


def _reestimate(state: RunState, rebased: Changeset, specs: list[NodeSpec], seed: str, voted: Estimate) -> Estimate:
    """The estimate with the work and cost of the starting nodes by the latest measurements."""
    assert rebased.target is not None
    pace = Pace(state.dag, state.nodes.items(), None if voted.usual is None else Usual(*voted.usual))
    seconds, spend = load(specs, Draws(pace, seed, draws_for(len(rebased.target))))
    return replace(voted, work=spread(seconds), spend=spread(spend))


def discards_unforeseen_work(state: RunState, proposal: Proposal, losses: Iterable[tuple[str, int]]) -> bool:
    """Return whether a proposal now discards the work of a node that the voters could not know to be affected.

    Say the proposal changes `load`, and during its vote another change puts `plot` below `load`. Then `plot` loses its
    work too. `losses` has the attempts that are lost now, as (node, attempt number).
    """
    assert proposal.effect is not None
    # The voters saw the effect on the version on which the proposal was last checked. Versions count from 1.
    shown_version = state.versions[(proposal.checked or proposal.base) - 1]
    if shown_version.number == state.version:  # no other change has been applied since
        return False
    # They could foresee a loss in the nodes that the change or its effect names, and in all nodes below those.
    shown_nodes = {*proposal.changeset.touches, *proposal.effect.verbs()}
    nodes_below = shown_version.dag.below(*(name for name in shown_nodes if name in shown_version.dag))
    return any(name not in shown_nodes and name not in nodes_below for name, _ in losses)


def lost(state: RunState, change_plan: Plan, at: float) -> float:
    """Seconds of work that a change throws away if it is applied at a time."""
    return sum(_spent(state.nodes[name], at) for name, _ in change_plan.losses)


def busy(state: RunState, name: str) -> bool:
    """Whether a node runs or has its result."""
    return _has_work(state.nodes[name])


def _has_work(record: NodeRecord) -> bool:
    return record.state is NodeState.SUCCEEDED or record.is_under_way


def may_run_again(state: RunState, change: Changeset) -> list[str]:
    """The nodes at work that a change sends a note, and those below them. They run again if it comes too late."""
    at_work = [name for name in change.noted if name in state.nodes and _has_begun(state.nodes[name])]
    return [*at_work, *sorted(state.dag.below(*at_work))] if at_work else []


def _has_begun(record: NodeRecord) -> bool:
    return record.state not in SETTLED and (record.submitted or record.started > 0)


def _added_cost(state: RunState, rebased: Changeset, change_plan: Plan) -> Fraction:
    """Return the cost of one attempt of each node that the change adds, or makes run again."""
    assert rebased.target is not None
    entries = rebased.target.entries
    # The change may send a note to a running node. If the node misses the note, it runs again, as do those below it.
    possible_reruns = may_run_again(state, rebased)
    extra_nodes = {*change_plan.rerun, *change_plan.restart, *rebased.added, *possible_reruns}
    costs = {name: expected_cost(state, entries[name].spec) for name in extra_nodes if name in entries}
    # A rerun of a map with `items=[3, 7]` pays only for those two items, and for the items that have never started,
    # provided that the results of the other items are still valid.
    for name, rerun in rebased.detailed_reruns.items():
        if rerun.items and name in costs and _keeps_other_items(state, rebased, name):
            item_count = len(rerun.items) + state.nodes[name].items.unstarted
            costs[name] = entries[name].spec.cost * item_count
    return sum(costs.values(), Fraction(0))


def _keeps_other_items(state: RunState, rebased: Changeset, map_name: str) -> bool:
    """Return whether a map's finished items stay valid: the change does nothing but rerun it, and it is not stale."""
    is_only_change = rebased.touches == (map_name,) and not (rebased.nodes or rebased.edges or rebased.inputs)
    return is_only_change and not state.nodes[map_name].why_stale


def _spent(record: NodeRecord, at: float) -> float:
    """Seconds of work that are lost with an attempt."""
    return max(0.0, at - record.began) if record.state is NodeState.RUNNING else record.seconds


def _simulate(state: RunState, rebased: Changeset, change_plan: Plan, seed: str, at: float) -> Estimate:
    """Estimate how much work a change adds, how much later the run ends, and how much more it costs.

    The rest of the run is simulated many times, with and without the change, on durations drawn from those that the run
    has measured. Both sides get the same draws, so that luck cancels out. `seed` makes the draws repeatable.
    """
    target = rebased.target
    assert target is not None
    measured_pace = Pace(state.dag, state.nodes.items())
    draws = Draws(measured_pace, seed, draws_for(len(target)))
    added_specs, spared_specs = added_and_spared_specs(state, rebased, change_plan)
    nodes_to_run = reopened(state, target, change_plan)  # these run from their beginning after the change
    slots = max(1, state.slots)  # how many nodes can run at once

    # `load` sums the seconds and the costs of some nodes, and `makespans` gives the seconds until the run ends. Each
    # list has one value for each simulation, and `spread` reduces a list to its P50 and P90.
    added_seconds, added_costs = load(added_specs, draws)
    ends_without = makespans(state.dag, state.nodes.get, (), slots, at, draws)
    ends_with = makespans(target, state.nodes.get, nodes_to_run, slots, at, draws)
    _, spared_costs = load(spared_specs, draws)
    return Estimate(
        later=spread(after - before for before, after in zip(ends_without, ends_with, strict=True)),
        cost=spread(added - spared for spared, added in zip(spared_costs, added_costs, strict=True)),
        work=spread(added_seconds),
        spend=spread(added_costs),
        ends=spread(ends_with),
        usual=measured_pace.usual,
        known=all(measured_pace.known(spec) for spec in added_specs),
        untimed=sum(not measured_pace.timed(spec) for spec in added_specs),
    )


def reopened(state: RunState, target: Dag, change_plan: Plan) -> set[str]:
    """Nodes of a run that will run in the next version, though they were settled, or from their beginning."""
    starting_nodes = {name for name in (*change_plan.start, *change_plan.restart, *change_plan.rerun) if name in target}
    unblocked_nodes = [name for name in target.below(*starting_nodes) if is_blocked(state.nodes.get(name))]
    return starting_nodes.union(unblocked_nodes)


def added_and_spared_specs(
    state: RunState, rebased: Changeset, change_plan: Plan
) -> tuple[list[NodeSpec], list[NodeSpec]]:
    """Return the specs that run because of a change, and the old specs that were still to run but now will not.

    An unstarted node that the change edits is in both lists: its new spec runs instead of its old one.
    """
    assert rebased.target is not None
    new_entries, old_entries = rebased.target.entries, state.dag.entries
    starting_nodes = sorted({*change_plan.start, *change_plan.restart, *change_plan.rerun})
    added_specs = [new_entries[name].spec for name in starting_nodes if name in new_entries]
    replaced_nodes = [name for name in sorted({*change_plan.start, *change_plan.cancel}) if name in old_entries]
    unstarted_states = (NodeState.WAITING, NodeState.READY)
    spared_specs = [old_entries[name].spec for name in replaced_nodes if state.nodes[name].state in unstarted_states]
    return added_specs, spared_specs
