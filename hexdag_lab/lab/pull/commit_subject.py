"""The first line of a pull's commit message, which says what has changed."""

from __future__ import annotations

from collections.abc import Iterator

from ...core.base.wording import listed
from ...core.dag.cells import CELLS, has_regions
from ...core.dag.changeset import Changeset
from ...core.dag.code.secrets import masked
from ...core.dag.code.source.literals import literal
from ...core.dag.code.source.text_nodes import full_source, own_data
from ...core.dag.dag import Dag
from ...core.dag.node import NodeSpec, part_of
from ...core.machine.explain.title import MAX_TITLE_LENGTH, about_code, about_regions


def subject_of(old: Dag, new: Dag) -> str:
    """Return the most telling sentence about the change between two graphs that fits into a subject."""
    sentences = (text[:1].upper() + text[1:] for text in _sentences(old, new) if text)
    fitting = (text for text in sentences if len(text) <= MAX_TITLE_LENGTH and "\n" not in text)
    return next(fitting, "Change the graph")


def _sentences(old: Dag, new: Dag) -> Iterator[str]:
    if has_regions(new.nodes.get(CELLS)):
        yield from about_regions(old.nodes[CELLS], new.nodes[CELLS])
        return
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


def _about_node(old: NodeSpec, new: NodeSpec) -> Iterator[str]:
    before, after = _texts(old), _texts(new)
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
