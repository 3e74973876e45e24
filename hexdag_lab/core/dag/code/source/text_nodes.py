"""Nodes whose code is text that somebody has proposed. The text is a parameter, so that a vote is for exactly that."""

from __future__ import annotations

from collections.abc import Iterator
from difflib import unified_diff
from hashlib import sha256
from typing import Any

from ....base.safe_text import python_lines
from ...node import REPLACED, SOURCE, TEXT_MODULE, TEXT_PARAMS, NodeSpec
from ..syntax import Function, body_of, lines_of, lines_of_node_decorators
from .definitions import Definition, NodeSource


def is_text(spec: NodeSpec) -> bool:
    """Return whether the code of a node is text that was proposed."""
    return spec.code.module == TEXT_MODULE


def own_params(spec: NodeSpec) -> dict[str, Any]:
    """Return the parameters of a node's function, without those that have its text."""
    return {name: value for name, value in spec.params.items() if not (is_text(spec) and name in TEXT_PARAMS)}


def own_data(spec: NodeSpec) -> dict[str, Any]:
    """Return `own_params` as plain data, which is equal in every process."""
    return {name: spec.data[name] for name in own_params(spec)}


def full_source(spec: NodeSpec) -> NodeSource | None:
    """Return the source of a node, with its proposed text as the last definition; None if it was stored without one."""
    if not is_text(spec):
        return spec.source
    entry = spec.code.name if REPLACED in spec.code.names() else "run"  # `python_source` has no other
    source = (spec.source or NodeSource("__main__", ""))._replace(call=entry)
    used = tuple(part.place for part in source.definitions)
    proposed = Definition(source.module, entry, "proposed", str(spec.params.get(SOURCE, "")).rstrip(), used)
    return source._replace(definitions=(*source.definitions, proposed))


def changed_definitions(old: NodeSpec, new: NodeSpec) -> tuple[str, ...]:
    """Return the helpers and constants that differ between two nodes with the same text, sorted."""
    if old.source is None or new.source is None or old.params.get(SOURCE) != new.params.get(SOURCE):
        return ()
    before = {part.place: part.text for part in old.source.definitions}
    return tuple(sorted(part.name for part in new.source.definitions if before.get(part.place, part.text) != part.text))


def source_diff(new: NodeSpec, old: NodeSpec | None) -> Iterator[str]:
    """Yield the diff of each parameter that is code or has several lines, after the SHA-256 of the new text."""
    for key, value in new.params.items():
        code = is_text(new) and key == SOURCE
        if not isinstance(value, str) or ("\n" not in value and not code) or (is_text(new) and key == REPLACED):
            continue
        before = (old.params.get(key) if old is not None else None) or (_replaced_text(new, old) if code else "")
        if value != before:
            yield f"{new.name}.{key}, SHA-256 {sha256(value.encode()).hexdigest()}:"
            was = python_lines(before.rstrip()) if isinstance(before, str) and before else []
            yield from list(unified_diff(was, python_lines(value.rstrip()), lineterm="", n=3))[2:]


def _replaced_text(new: NodeSpec, old: NodeSpec | None) -> str:
    source = None if old is None else old.source
    parts = [part.text for part in source.definitions if part.place == (source.module, source.call)] if source else []
    return parts[0] if parts else str(new.params.get(REPLACED, ""))


def undecorated(source: str) -> str:
    """Return the text of a function without `@node`, whose options belong to the node. Invalid text stays as it is."""
    functions = [part for part in body_of(source) if isinstance(part, Function)]
    left_out = {number for function in functions for number in lines_of_node_decorators(function)}
    return "".join(line for number, line in enumerate(lines_of(source), 1) if number not in left_out)
