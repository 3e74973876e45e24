"""What a reviewer must know about a proposal besides its diff: new code, values set by hand, and the objective."""

from __future__ import annotations

from collections.abc import Collection
from typing import NamedTuple

from hexdag_lab.core.base.speedups import last_answer
from hexdag_lab.core.base.wording import first_few
from hexdag_lab.core.dag.catalog import LOW, operation_of
from hexdag_lab.core.dag.changeset import Changeset
from hexdag_lab.core.dag.code.source.text_nodes import is_text
from hexdag_lab.core.dag.conflict import Conflict
from hexdag_lab.core.dag.dag import Dag
from hexdag_lab.core.dag.forms import form_of
from hexdag_lab.core.dag.node import SOURCE, NodeSpec, part_of
from hexdag_lab.core.machine.state import RunState
from hexdag_lab.core.machine.studies.opening import terms_of
from hexdag_lab.core.proposals.proposal import Proposal
from hexdag_lab.core.runs.inputs import readers
from hexdag_lab.core.runs.metrics import Ranking, directed_objective, objective_of

from .work import objective_in, studies_before

MOST_NAMES = 4


class ObjectiveNote(NamedTuple):
    """How a change touches the objective. `warns`: it changes how scores are measured, and not only the model."""

    text: str
    warns: bool


def from_catalog(state: RunState, change: Changeset) -> bool:
    """Whether a change does nothing but add nodes of the catalog's operations of low risk."""
    added = set(change.added)
    if not added or change.results or change.inputs or not added.issuperset(change.touches):
        return False
    safe = {name: listed for name, listed in state.operations.items() if listed.risk == LOW}
    return all(not is_text(spec) and operation_of(safe, spec) is not None for spec in change.new_specs.values())


def new_code(state: RunState, proposal: Proposal) -> tuple[str, ...]:
    """The nodes that get code which neither the graph nor the catalog has."""
    specs = proposal.changeset.new_specs
    known = _code_in(_graph_before(state, proposal)) if specs else frozenset()
    return tuple(
        name
        for name, spec in sorted(specs.items())
        if _code_of(spec) not in known and (is_text(spec) or operation_of(state.operations, spec) is None)
    )


def set_by_hand(change: Changeset) -> tuple[str, ...]:
    """The nodes that get a value which no code has returned."""
    return tuple(sorted(name for name, outcome in change.results.items() if outcome and not outcome.version))


def objective_note(state: RunState, proposal: Proposal) -> ObjectiveNote | None:
    """Say how a proposal touches the objective or the nodes that it is computed on; None if it does not."""
    dag, change = _graph_before(state, proposal), proposal.changeset
    objective = objective_in(state, dag, proposal.base + 1)
    if objective is None or not form_of(dag).may_change_scoring(change):
        return None
    if text := _other_objective(state, dag, change, objective):
        return ObjectiveNote(text, warns=True)
    touched = {*change.nodes, *(down for _, down in change.edges), *set_by_hand(change)}
    touched |= readers(dag, state.inputs, change).keys()
    metric = objective.metric if objective_of(dag) or objective.metric != "value" else _names(objective.nodes)
    if by_hand := objective.nodes.intersection(set_by_hand(change)):
        return ObjectiveNote(f"Sets the objective by hand: the {metric} of {_names(by_hand)} is not measured.", True)
    incomparable = "Scores before and after may not be comparable."
    if judges := objective.nodes & touched:
        return ObjectiveNote(f"Changes the objective: {metric} is computed by {_names(judges)}. {incomparable}", True)
    roles = roles_in(dag, objective.nodes, _changeable(state, proposal, objective))
    if changed := roles.data & touched:
        text = f"Changes the data that the objective ({metric}) is computed on: {_names(changed)}. {incomparable}"
        return ObjectiveNote(text, warns=True)
    if changed := roles.unknown & touched:
        text = f"The objective ({metric}) depends on {_names(changed)}. Check that its labels and rows stay the same."
        return ObjectiveNote(text, warns=False)
    if changed := roles.models & touched:
        text = f"The objective ({metric}) scores this change of {_names(changed)}. Its own code and data stay the same."
        return ObjectiveNote(text, warns=False)
    return None


def _changeable(state: RunState, proposal: Proposal, objective: Ranking) -> tuple[str, ...]:
    """The nodes that a person has named as the model of an objective: in the proposal's study, or in the latest."""
    studies = studies_before(state, proposal.base + 1)
    if proposal.evidence is not None:
        studies.append(terms_of(state, proposal.evidence.study))
    return next((terms.may_change for terms in reversed(studies) if terms.objective in objective.nodes), ())


def _other_objective(state: RunState, dag: Dag, change: Changeset, old: Ranking) -> str:
    """The sentence for a change that names another objective, or leaves the run without one."""
    if not any(spec.metric for spec in change.new_specs.values()) and old.nodes.isdisjoint(change.nodes):
        return ""
    rebased = change.rebase(dag)
    if isinstance(rebased, Conflict) or rebased.target is None:
        return ""
    if objective_of(dag) is None:
        new = objective_in(state, rebased.target)
    else:
        new = directed_objective(rebased.target, state.nodes)
    if new is None:
        return f"Removes the objective: the run is no longer scored by {old.metric}."
    if (new.metric, new.best) != (old.metric, old.best):
        return f"Changes the objective from {old.metric} ({old.best}) to {new.metric} ({new.best})."
    return ""


def _graph_before(state: RunState, proposal: Proposal) -> Dag:
    """The graph that a proposal would change, or has changed, or was refused for."""
    if proposal.version is not None:
        return state.versions[proposal.version - 2].dag
    return state.versions[(proposal.checked or proposal.base) - 1].dag if proposal.terminal else state.dag


@last_answer
def _code_in(dag: Dag) -> frozenset[tuple[bytes, str]]:
    return frozenset(_code_of(entry.spec) for entry in dag.entries.values())


def _code_of(spec: NodeSpec) -> tuple[bytes, str]:
    return spec.code.digest, str(spec.params.get(SOURCE)) if is_text(spec) else ""


def _names(names: Collection[str]) -> str:
    return first_few(sorted(names), MOST_NAMES)


class Roles(NamedTuple):
    """The nodes above an objective. `unknown` are those that are probably models, though the graph does not say so."""

    data: frozenset[str]
    models: frozenset[str]
    unknown: frozenset[str]


def roles_in(dag: Dag, judges: Collection[str], may_change: Collection[str] = ()) -> Roles:
    """Split the upstreams of an objective's nodes. `may_change`: the nodes that a study of it may change.

    In `evaluate(model, split)` the data is `split` with its upstreams, and the nodes that reach `evaluate` only through
    `model` make the model. In `score(model)`, the data is among the inputs of `model`."""
    changeable = [name for name in may_change if name in dag]
    moved = dag.below(*changeable).union(changeable)
    data, unknown = set[str](), set[str]()
    for judge in judges:
        inputs = dag.dependencies(judge)
        if len(inputs) == 1:
            inputs = dag.dependencies(*inputs)
        model = _computed_from_others(dag, inputs) or _changed_by_study(dag, inputs, moved)
        likely = frozenset[str]() if model else _deepest(dag, inputs)
        data |= inputs - model - likely
        unknown |= likely
    data |= dag.above(*data)
    unknown = (unknown | dag.above(*unknown)) - data
    return Roles(frozenset(data), dag.above(*judges) - data - unknown, frozenset(unknown))


def _computed_from_others(dag: Dag, inputs: frozenset[str]) -> frozenset[str]:
    """The input that is computed from all others, or from the nodes whose `outputs` they are."""
    if len(inputs) < 2:
        return frozenset()
    last = max(inputs, key=dag.level)
    others = {part_of(dag.nodes[name]) or name for name in inputs - {last}}
    return frozenset({last} if others <= dag.above(last) and not part_of(dag.nodes[last]) else ())


def _changed_by_study(dag: Dag, inputs: frozenset[str], moved: frozenset[str]) -> frozenset[str]:
    """The inputs that a study changes, if another one is beyond its reach, and so gives the labels."""
    return (inputs & moved) - dag.above(*inputs) if inputs - moved else frozenset()


def _deepest(dag: Dag, inputs: frozenset[str]) -> frozenset[str]:
    """The input that takes more steps to compute than any other; none if there is a tie."""
    deepest = max(map(dag.level, inputs), default=0)
    last = frozenset(name for name in inputs if dag.level(name) == deepest)
    return last if len(last) == 1 < len(inputs) else frozenset()
