"""The first line of a pull's commit message, which says what has changed."""

from __future__ import annotations

import ast
from collections.abc import Iterator
from contextlib import suppress

from ...core.base.wording import listed
from ...core.dag.cells import CELLS, cells_in, place, statements_of
from ...core.dag.changeset import Changeset
from ...core.dag.code.secrets import masked
from ...core.dag.code.source.literals import literal
from ...core.dag.code.source.text_nodes import full_source, own_data
from ...core.dag.dag import Dag
from ...core.dag.node import NodeSpec, part_of

SUBJECT = 72  #: columns of the first line


def subject_of(old: Dag, new: Dag) -> str:
    """Return the most telling sentence about the change between two graphs that fits into a subject."""
    sentences = (text[:1].upper() + text[1:] for text in _sentences(old, new) if text)
    return next((text for text in sentences if len(text) <= SUBJECT and "\n" not in text), "Change the graph")


def _sentences(old: Dag, new: Dag) -> Iterator[str]:
    if cells := cells_in(new.nodes.get(CELLS)):
        before, file = cells_in(old.nodes[CELLS]), new.nodes[CELLS].params["file"]
        changed = [number for number in cells if cells[number] != before.get(number)] or [*cells]
        yield from _about_code([*before.values()], [*cells.values()], file)
        yield f"change {place(file, changed[0], changed[-1])} of {file}"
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
        yield from _about_code(before, after, new.name)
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


def _about_code(old: list[str], new: list[str], where: str) -> Iterator[str]:
    """Yield sentences about the classes that some code constructs, such as its model."""
    before, after = _constructed(old), _constructed(new)
    gone, added = [name for name in before if name not in after], [name for name in after if name not in before]
    if added:
        yield f"replace {listed(gone)} with {listed(added)} in {where}" if gone else ""
        yield f"use {listed(added)} in {where}"
        models = [name for name in added if name.endswith(("Classifier", "Regressor", "Regression"))]
        yield f"use {listed(models)} in {where}" if models else ""
    elif tuned := [name for name in after if before[name] != after[name]]:
        yield f"tune {listed(tuned)} in {where}"


def _constructed(texts: list[str]) -> dict[str, list[str]]:
    """Return the calls of each class that some texts do not define themselves."""
    parts: list[ast.AST] = []
    for text in texts:
        with suppress(SyntaxError):
            parts += [part for statement in statements_of(text) for part in ast.walk(statement)]
    own = {part.name for part in parts if isinstance(part, ast.ClassDef)}
    calls: dict[str, list[str]] = {}
    for call in (part for part in parts if isinstance(part, ast.Call)):
        name = getattr(call.func, "id", getattr(call.func, "attr", ""))
        if name[:1].isupper() and name not in own and not name.endswith("Error"):
            calls.setdefault(name, []).append(ast.dump(call))
    return calls
