"""What a reviewer must know about a proposal besides its diff: new code, values set by hand, and the objective."""

from __future__ import annotations

import re
from collections.abc import Collection
from typing import NamedTuple

from ...base.last_answer import last_answer
from ...dag.catalog import LOW, operation_of
from ...dag.changeset import Changeset
from ...dag.code_text import SOURCE, is_text
from ...dag.conflict import Conflict
from ...dag.dag import Dag
from ...dag.node import NodeSpec
from ...runs.inputs import readers
from ...runs.metrics import Ranking, directed_objective, objective_of
from ...votes.proposal import Proposal
from ..state import RunState
from .objective import objective_in

_MODEL = re.compile(
    r"model|predict|classif|regress|estimator|forecast|(?<![a-z])(fit|fitted|trained|pred|preds)(?![a-z])"
)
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
    return all(not is_text(spec) and operation_of(safe, spec) is not None for spec in _new_specs(change))


def new_code(state: RunState, proposal: Proposal) -> tuple[str, ...]:
    """The nodes that get code which neither the graph nor the catalog has."""
    specs = _new_specs(proposal.changeset)
    known = _code_in(_graph_before(state, proposal)) if specs else frozenset()
    return tuple(
        spec.name
        for spec in specs
        if _code_of(spec) not in known and (is_text(spec) or operation_of(state.operations, spec) is None)
    )


def set_by_hand(change: Changeset) -> tuple[str, ...]:
    """The nodes that get a value which no code has returned."""
    return tuple(sorted(name for name, outcome in change.results.items() if outcome and not outcome.version))


def objective_note(state: RunState, proposal: Proposal) -> ObjectiveNote | None:
    """Say how a proposal touches the objective or the nodes that it is computed on; None if it does not."""
    dag, change = _graph_before(state, proposal), proposal.changeset
    objective = objective_in(state, dag, proposal.base + 1)
    if objective is None:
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
    data, models = _inputs_of(dag, objective)
    if changed := data & touched:
        text = f"Changes the data that the objective ({metric}) is computed on: {_names(changed)}. {incomparable}"
        return ObjectiveNote(text, warns=True)
    if changed := models & touched:
        text = f"The objective ({metric}) scores this change of {_names(changed)}. Its own code and data stay the same."
        return ObjectiveNote(text, warns=False)
    return None


def _other_objective(state: RunState, dag: Dag, change: Changeset, old: Ranking) -> str:
    """The sentence for a change that names another objective, or leaves the run without one."""
    if not any(spec.metric for spec in _new_specs(change)) and old.nodes.isdisjoint(change.nodes):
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


def _inputs_of(dag: Dag, objective: Ranking) -> tuple[set[str], set[str]]:
    """Split the upstreams of an objective into its data and the models that it scores.

    In `evaluate(model, split)` the data is `split` with its upstreams, and the nodes that reach `evaluate` only through
    `model` make the model. Where the graph does not tell which input is the model, it counts as data."""
    direct, other = set[str](), set[str]()
    for judge in objective.nodes:
        inputs = dag.dependencies(judge)
        scored = _scored(dag, inputs)
        direct |= inputs - scored
        if inputs == scored:  # the data can only be further up
            other |= {name for name in dag.above(*inputs) if not _MODEL.search(name.lower())}
    data = direct | dag.above(*direct) | other
    return data, set(dag.above(*objective.nodes)) - data


def _scored(dag: Dag, inputs: frozenset[str]) -> set[str]:
    """The inputs of a node that are models: by their names, or else the one that is computed from all others."""
    named = {name for name in inputs if _MODEL.search(name.lower())}
    if named or len(inputs) < 2:
        return named
    last = max(inputs, key=dag.level)
    return {last} if inputs - {last} <= dag.above(last) else set()


def _graph_before(state: RunState, proposal: Proposal) -> Dag:
    """The graph that a proposal would change, or has changed, or was refused for."""
    if proposal.version is not None:
        return state.versions[proposal.version - 2].dag
    return state.versions[(proposal.checked or proposal.base) - 1].dag if proposal.terminal else state.dag


def _new_specs(change: Changeset) -> list[NodeSpec]:
    return [node.new for _, node in sorted(change.nodes.items()) if node.new is not None]


@last_answer
def _code_in(dag: Dag) -> frozenset[tuple[bytes, str]]:
    return frozenset(_code_of(entry.spec) for entry in dag.entries.values())


def _code_of(spec: NodeSpec) -> tuple[bytes, str]:
    return spec.code.digest, str(spec.params.get(SOURCE)) if is_text(spec) else ""


def _names(names: Collection[str]) -> str:
    first = sorted(names)[:MOST_NAMES]
    return ", ".join(first) + (f" and {len(names) - MOST_NAMES} more" if len(names) > MOST_NAMES else "")
