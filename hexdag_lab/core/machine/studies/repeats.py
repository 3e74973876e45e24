"""Tells whether two experiments differ only in comments, layout or seeds."""

from __future__ import annotations

from collections.abc import Iterable

from hexdag_lab.core.dag.changeset import Changeset, NodeChange
from hexdag_lab.core.dag.dag import Dag
from hexdag_lab.core.dag.forms import form_of


def code_key(dag: Dag, changeable: Iterable[str]) -> str:
    """Return the digest that a graph would have without the comments and the layout of some nodes."""
    form = form_of(dag)
    changes = {}
    for name in changeable:
        spec = dag.nodes.get(name)
        if spec is not None and (bare := form.normalize(spec)).digest != spec.digest:
            changes[name] = NodeChange(spec.digest, bare)
    return dag.apply(Changeset(dag.digest, changes)).digest.hex()


def only_seeds(dag: Dag, change: Changeset) -> bool:
    """Whether a change leaves code and parameters the same, apart from values that are named or used like seeds."""
    if change.empty or change.added or change.removed or change.edges:
        return False
    form = form_of(dag)
    return all(form.is_same_but_for_seeds(dag.nodes[name], spec) for name, spec in change.new_specs.items())
