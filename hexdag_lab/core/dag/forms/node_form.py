"""The code of the owner's own graph: a function and its parameters for each node."""

from __future__ import annotations

from collections.abc import Iterator
from typing import Any

from hexdag_lab.core.base.wording import listed
from hexdag_lab.core.dag.cells import Prompts
from hexdag_lab.core.dag.changeset import Changeset
from hexdag_lab.core.dag.code.proposed_text.changes import text_params
from hexdag_lab.core.dag.code.secrets import masked
from hexdag_lab.core.dag.code.source.literals import literal
from hexdag_lab.core.dag.code.source.text_nodes import full_source, is_text, own_data, own_params
from hexdag_lab.core.dag.dag import Dag
from hexdag_lab.core.dag.node import REPLACED, SOURCE, NodeSpec, part_of

from .seeds import is_same_function
from .texts import about_code, normalize_text


class NodeForm:
    """The `CodeForm` of a graph."""

    defines_nodes = True

    def describe(self, old: Dag, new: Dag) -> Iterator[str]:
        """Yields one-line summaries of the change from `old` to `new`, the most detailed first."""
        change = Changeset.between(old, new)
        added = sorted((name for name in change.added if not part_of(new.nodes[name])), key=new.level)
        removed = [name for name in change.removed if not part_of(old.nodes[name])]
        changed_nodes = sorted(
            {*change.changed, *(down for _, down in change.edges if down in old and down in new)}, key=new.level
        )
        others = [f"add {listed(added)}" if added else "", f"remove {listed(removed)}" if removed else ""]
        if changed_nodes:
            *upstream, name = changed_nodes
            details = _about_node(old.nodes[name], new.nodes[name])
            rest = [f"change {listed(upstream)}" if upstream else "", *others]
            yield from ("; ".join(filter(None, [detail, *rest])) for detail in details if detail)
        groups = {"change": changed_nodes, "add": added, "remove": removed}
        for most in (None, 2, 1):
            yield "; ".join(f"{verb} {listed(names, most=most)}" for verb, names in groups.items() if names)

    def titles(self, base: Dag, change: Changeset, prompts: Prompts = ()) -> Iterator[str]:
        return iter(())

    def changed_texts(self, old: NodeSpec, new: NodeSpec, prompts: Prompts) -> None:
        return None

    def params(self, spec: NodeSpec) -> dict[str, Any]:
        return dict(own_params(spec))

    def normalize(self, spec: NodeSpec) -> NodeSpec:
        if not is_text(spec) or REPLACED not in spec.params:
            return spec
        text = normalize_text(str(spec.params[SOURCE]))
        return spec.but(params={**spec.params, **text_params(text, "")})

    def is_same_but_for_seeds(self, old: NodeSpec, new: NodeSpec) -> bool:
        return is_same_function(old, new)

    def may_change_scoring(self, change: Changeset) -> bool:
        return True


def _about_node(old: NodeSpec, new: NodeSpec) -> Iterator[str]:
    """Yields summaries of how the code or the parameters of one node have changed, the most detailed first."""
    before = _texts(old)
    after = _texts(new)
    if before != after:
        yield from about_code(before, after, new.name)
        return
    was = own_data(old)
    values = {name: value for name, value in own_data(new).items() if name not in was or was[name] != value}
    if values:
        assignments = (f"{name}={literal(masked(name, value))}" for name, value in values.items())
        yield f"set {', '.join(assignments)} in {new.name}"
        yield f"tune {listed(list(values))} of {new.name}"


def _texts(spec: NodeSpec) -> list[str]:
    source = full_source(spec)
    return [part.text for part in source.definitions] if source else []
