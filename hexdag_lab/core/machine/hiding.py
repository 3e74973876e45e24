"""Hides results that a run has shown so far, and says whose texts may quote hidden data.

`preview=False` enters no digest, so it makes no version and nothing runs again. It only takes something away from
screens and prompts, so it needs no vote either. Each reader finds a result hidden by the preview in its record.
"""

from __future__ import annotations

from collections.abc import Collection, Iterable
from dataclasses import replace
from hashlib import sha256

from hexdag_lab.core.base.frozen import FrozenDict
from hexdag_lab.core.base.persistent.overlay import LayeredMap
from hexdag_lab.core.dag.changeset import Changeset
from hexdag_lab.core.dag.dag import Dag
from hexdag_lab.core.dag.node import NodeSpec
from hexdag_lab.core.proposals.proposal import Proposal
from hexdag_lab.core.runs.result_metrics import is_hidden
from hexdag_lab.core.runs.run import NodeRecord, Trial
from hexdag_lab.core.runs.value import ValueRef

from . import events as ev
from .state import RunState

NOT_SHOWN = "not shown, because of preview=False"
_NOTHING = b'{"kind":"none"}'
NO_PREVIEW = ValueRef("json", len(_NOTHING), sha256(_NOTHING).hexdigest(), _NOTHING)


def may_quote_hidden(dag: Dag, name: str) -> bool:
    """Whether a node, or one above it, has `preview=False`, so that its calls and errors may quote hidden data."""
    specs = [dag.nodes[each] for each in (name, *dag.above(name))] if name in dag else []
    return any(spec.hides_result or (spec.answer is not None and spec.answer.is_private) for spec in specs)


def is_private(state: RunState, name: str) -> bool:
    """Whether a node's texts must stay out of all that leaves the lab. They may be about any version."""
    return any(may_quote_hidden(version.dag, name) for version in state.versions)


def nodes_of(proposal: Proposal) -> set[str]:
    """The nodes whose data a proposal's reason and notes may quote."""
    change = proposal.changeset
    return {*change.touches, *change.notes, *change.results, proposal.node or ""} - {""}


def specs_hidden_by(state: RunState, change: Changeset, by: str) -> list[NodeSpec]:
    """Return the nodes to which a person's change adds `preview=False`. An agent may not hide work from reviewers."""
    base, seat = state.version_of(change.base), state.seats.get(by)
    if base is None or change.target is None or seat is None or not seat.human:
        return []
    # No digest has this option, so a diff of the graphs would miss it.
    hidden = (spec for spec in change.target.nodes.values() if spec.hides_result and spec.name in base.dag)
    return [spec for spec in hidden if not base.dag.nodes[spec.name].hides_result]


def results_hidden(state: RunState, event: ev.ResultsHidden) -> RunState:
    """Hide the results in all versions, since history shows those, and a revert brings them back."""
    names = event.nodes
    versions = tuple(
        version._replace(
            dag=_with_hidden_specs(version.dag, event),
            nodes=_without_previews(version.nodes, names),
            remade=_without_previews(version.remade, names),
        )
        for version in state.versions
    )
    return state._replace(
        hidden=state.hidden.union(names),
        hidings=state.hidings if event in state.hidings else (*state.hidings, event),
        versions=versions,
        dag=versions[-1].dag,
        nodes=_without_previews(state.nodes, names),
        gone=_without_previews(state.gone, names),
        trials=FrozenDict({id_: _hidden_trial(trial, names) for id_, trial in state.trials.items()}),
    )


def with_later_hidings(state: RunState, hidings: Iterable[ev.ResultsHidden]) -> RunState:
    """Return a past state without the previews that were hidden afterwards, so that no way leads back to them."""
    for event in hidings:
        if event.seq > state.seq and state.started:
            state = results_hidden(state, event)
    return state


def follow_results(old_state: RunState, state: RunState) -> RunState:
    """Hide the new results of hidden nodes that no worker has hidden, such as cached ones, or those set by hand."""
    if state.dag is not old_state.dag:  # new code brings its own option
        edited_nodes = {name for name in state.hidden if _code_of(state, name) != _code_of(old_state, name)}
        state = state._replace(hidden=state.hidden - edited_nodes)
    names = [name for name, _, _ in state.nodes.diff(old_state.nodes) if state.hides_result(name)]
    return state._replace(nodes=_without_previews(state.nodes, names))


def _code_of(state: RunState, name: str) -> bytes | None:
    return state.dag.nodes[name].code.digest if name in state.dag else None


def _with_hidden_specs(dag: Dag, event: ev.ResultsHidden) -> Dag:
    specs = (dag.nodes[name] for name in event.nodes if name in dag)
    return dag.with_equal_specs(_hidden_spec(spec, is_by_lab=event.is_by_lab) for spec in specs)


def _hidden_spec(spec: NodeSpec, *, is_by_lab: bool) -> NodeSpec:
    # Not `but`, which would drop the stored code.
    if not is_by_lab:
        return spec._copied(preview=False, preview_set_by="node")
    return spec if spec.answer is None else spec._copied(answer=replace(spec.answer, is_private=True))


def _without_previews(records: LayeredMap[NodeRecord], names: Iterable[str]) -> LayeredMap[NodeRecord]:
    """The output of a node's cell goes too, because it displays the result."""
    for name in names:
        rec = records.get(name)
        if rec is not None and rec.result is not None and not is_hidden(rec):
            records = records.set(name, rec._replace(preview=NO_PREVIEW, output=None))
    return records


def _hidden_trial(trial: Trial, names: Collection[str]) -> Trial:
    nodes = {name: replace(trial.nodes[name], preview=NO_PREVIEW, output=None) for name in names if name in trial.nodes}
    return replace(trial, nodes=trial.nodes.updated(nodes))
