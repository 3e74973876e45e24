"""Pruning: a person gives up the large results that only old versions of a run have.

The journal stays as it is. The state marks these results as pruned, and their nodes run again if the run goes back.
"""

from __future__ import annotations

from collections.abc import Container, Iterable, Iterator, Mapping
from dataclasses import replace
from typing import NamedTuple

from hexdag_lab.core.base.errors import NotAllowed
from hexdag_lab.core.base.frozen import FrozenDict
from hexdag_lab.core.base.persistent.overlay import LayeredMap
from hexdag_lab.core.dag.changeset import Changeset
from hexdag_lab.core.dag.dag import Dag
from hexdag_lab.core.machine import events as ev
from hexdag_lab.core.machine.queues.table import queue_of, records_of
from hexdag_lab.core.machine.state import RunState
from hexdag_lab.core.runs.run import NodeRecord, NodeState, Tried
from hexdag_lab.core.runs.value import ValueRef
from hexdag_lab.core.votes.agent import Role

KEEP = 3  #: the latest versions whose results stay, by default
MOST_BLOBS = 1000  #: of one event, so that every store takes it
PRUNED = "pruned"  #: `ValueRef.where` of a result that was given up


class Prunable(NamedTuple):
    """The digests of some results, and the blobs that nothing else in their run needs. `size`: of the results."""

    results: tuple[str, ...]
    blobs: tuple[str, ...]
    size: int


NOTHING_PRUNABLE = Prunable((), (), 0)


def may_drop(state: RunState, by: str, verb: str) -> NotAllowed | None:
    """Why somebody may not prune or delete a run; None if they may."""
    seat = state.seats.get(by)
    if seat is not None and seat.human and seat.role is Role.ORCHESTRATOR:
        return None
    text = f"{by!r} may not {verb} run {state.run}: only a person who can steer it may"
    return NotAllowed(text, rule=verb, fix=f"ask its owner, {state.owner}; if that is you, pass by= or --by")


def is_pruned(rec: NodeRecord | Tried | None) -> bool:
    """Whether a node had a result, and it was pruned."""
    return rec is not None and rec.result is not None and rec.result.where == PRUNED


def prunable(state: RunState, keep: int, most: int | None = None) -> Prunable:
    """Return the results that only versions before the latest `keep` have, the oldest first, up to `most` blobs."""
    used = {kept for kept in _in_use(state, keep) if kept is not None and kept.blobs}
    needed = {kept.sha256 for kept in used}
    needed |= {sha256 for tried in _tried(state, open_=True) for _, _, sha256 in tried.inputs}
    records = (rec for version in state.versions for nodes in (version.nodes, version.remade) for rec in nodes.values())
    results = [rec.result for rec in records] + [tried.result for tried in _tried(state, open_=False)]
    sizes, blobs = dict[str, int](), set[str]()
    for kept in dict.fromkeys(kept for kept in results if kept is not None and kept.blobs):
        if kept.sha256 in sizes or (kept.sha256 not in needed and (most is None or len(blobs) < most)):
            sizes[kept.sha256] = kept.size
            blobs.update(kept.blobs)
        else:
            used.add(kept)
    return Prunable(tuple(sizes), tuple(sorted(blobs - blobs_in(used))), sum(sizes.values()))


def prunable_inputs(state: RunState, limit: int | None = None) -> Prunable:
    """Return the large inputs of a run, up to `limit` blobs."""
    return prunable_among(state, [kept for _, kept in sorted(state.inputs.items())], limit)


def prunable_among(state: RunState, inputs: Iterable[ValueRef], limit: int | None) -> Prunable:
    """Return the large ones among some inputs, up to `limit` blobs."""
    sizes = dict[str, int]()
    blobs = set[str]()
    for kept in dict.fromkeys(inputs):
        if kept.blobs and (kept.sha256 in sizes or limit is None or len(blobs) < limit):
            sizes[kept.sha256] = kept.size
            blobs.update(kept.blobs)
    # Equal columns are stored once, so a result or another input may share a blob with these.
    needed = blobs_in(_in_use(_without_inputs(state, sizes), state.version))
    return Prunable(tuple(sizes), tuple(sorted(blobs - needed)), sum(sizes.values()))


def has_pruned_inputs(state: RunState) -> bool:
    """Whether the data of a file's run or study were pruned."""
    return any(kept.where == PRUNED for kept in state.inputs.values())


def _without_inputs(state: RunState, digests: Container[str]) -> RunState:
    def pruned(inputs: Mapping[str, ValueRef | None]) -> dict[str, ValueRef]:
        return {name: kept._replace(where=PRUNED) for name, kept in inputs.items() if kept and kept.sha256 in digests}

    versions = tuple(each._replace(inputs=each.inputs.updated(pruned(each.inputs))) for each in state.versions)
    proposals = state.proposals
    for proposal in state.proposals.values():
        change = proposal.changeset
        if marks := pruned(change.inputs):
            change = replace(change, inputs=FrozenDict({**change.inputs, **marks}))
            proposals = proposals.set(proposal.id, replace(proposal, changeset=change))
    return state._replace(inputs=state.inputs.updated(pruned(state.inputs)), versions=versions, proposals=proposals)


def blobs_in(values: Iterable[ValueRef | None]) -> set[str]:
    """Return the blobs that some values need."""
    return {name for kept in values if kept is not None for name in kept.blobs}


def _in_use(state: RunState, keep: int) -> Iterator[ValueRef | None]:
    """All values of a run that are needed, or cannot be made again."""
    for version in state.versions:
        yield from version.inputs.values()
        for nodes in (state.nodes if version.number == state.version else version.nodes, version.remade):
            for name, rec in nodes.items():
                yield from (rec.preview, rec.output, rec.saved, *rec.items.saved, *rec.items.rows)
                if rec.spread is not None and rec.spread.plan is not None:
                    yield rec.spread.plan.listed
                latest, effects = version.number > state.version - keep, version.dag.nodes[name].effects
                if latest or effects or name in state.steps.actors or rec.set_by or rec.decisions:
                    yield rec.result
                if rec.submitted and (now := state.nodes.get(name)) and now.submitted and now.fence == rec.fence:
                    yield from (nodes[up].result for up in version.dag.dependencies(name) if up in nodes)
    yield from (entry.outcome.value for entry in state.steps.entries.values() if entry.outcome is not None)
    for trial in state.trial_records.values():
        yield from (batch for items in trial.items.values() for batch in (*items.saved, *items.rows))
        yield from (entry.outcome.value for entry in trial.steps.entries.values() if entry.outcome is not None)
    if state.queue is not None:
        yield from _used_by_cases(state)
    yield from (held[2] for held in state.held.values())
    yield from (tried.result for tried in _tried(state, open_=True))
    for proposal in state.proposals.values():
        yield from proposal.changeset.inputs.values()
        for outcome in proposal.changeset.results.values():
            if outcome is not None and not (proposal.terminal and outcome.version):
                yield outcome.result
        if not proposal.terminal:
            yield from (made.result for made in proposal.made)


def _used_by_cases(state: RunState) -> Iterator[ValueRef | None]:
    """Equal values share a blob, so that of an old shared result may also be a case's own."""
    cases = queue_of(state).cases
    for case in cases.values():
        yield case.value
        if case.edit is not None:
            yield case.edit.value
        yield from (result.value for result in case.results.values())
    for case in queue_of(state).small_rows():
        yield from case.large_values
        if case.edit is not None:
            yield case.edit.value
    for version in {case.version for case in cases.values() if case.is_open and case.version}:
        yield from (rec.result for rec in records_of(state, version).values())


def _tried(state: RunState, *, open_: bool) -> list[Tried]:
    """The nodes in the trials of the open proposals, or of those that have ended."""
    trials = (trial for id_, trial in state.trials.items() if (id_ in state.open or not trial.over) is open_)
    return [tried for trial in trials for tried in trial.nodes.values()]


def results_pruned(state: RunState, e: ev.ResultsPruned) -> RunState:
    """Mark results as pruned, wherever the state has them."""
    results = frozenset(e.results)
    if e.is_data or e.are_inputs:
        return _without_inputs(state, results)

    def marked(nodes: LayeredMap[NodeRecord]) -> LayeredMap[NodeRecord]:
        found = {name: rec._replace(result=kept) for name, rec in nodes.items() if (kept := _pruned(rec, results))}
        return nodes.update(found) if found else nodes

    def tried(one: Tried) -> Tried:
        return replace(one, result=_pruned(one, results) or one.result)

    versions = tuple(v._replace(nodes=marked(v.nodes), remade=marked(v.remade)) for v in state.versions)
    trials = {
        id_: replace(trial, nodes=FrozenDict({name: tried(one) for name, one in trial.nodes.items()}))
        for id_, trial in state.trials.items()
    }
    nodes, gone = marked(state.nodes), marked(state.gone)
    return state._replace(versions=versions, nodes=nodes, gone=gone, trials=FrozenDict(trials))


def _pruned(rec: NodeRecord | Tried, results: Container[str]) -> ValueRef | None:
    """The result of a record as a pruned one, if it is among these."""
    kept = rec.result
    return kept._replace(where=PRUNED) if kept and kept.where == "blob" and kept.sha256 in results else None


def to_make_again(dag: Dag, nodes: Mapping[str, NodeRecord], gone: Iterable[str]) -> set[str]:
    """Return the nodes whose results are gone, and those whose results were made of them.

    A node may return something else the second time. Values that people have set, and side effects, are not repeated.
    """
    stay = {name for name, rec in nodes.items() if name in dag and (rec.set_by or dag.nodes[name].effects)}
    names = set(gone) - stay
    below = dag.below(*names, without=stay)
    return names | {name for name in below if name in nodes and nodes[name].state is NodeState.SUCCEEDED}


def needs_pruned(state: RunState, change: Changeset) -> str:
    """Why a change cannot bring its results or inputs back any more; empty if it can."""
    for name, kept in change.inputs.items():
        if isinstance(kept, ValueRef) and kept.where == PRUNED:
            return f"its data for {name} were pruned"
    for name, outcome in change.results.items():
        number = 0 if outcome is None else outcome.version
        if 1 <= number <= state.version and is_pruned(state.versions[number - 1].nodes.get(name)):
            return f"the result that {name} had in v{number} was pruned"
    return ""
