"""Nodes whose code is text that somebody has proposed.

The text is the node's parameter `SOURCE`, so that a vote is for exactly that text. `REPLACED` has the text that it
replaces, if the journal lacks that.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator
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
    """Return the parameters of a node's function, without those that carry its proposed text."""
    return {name: value for name, value in spec.params.items() if not (is_text(spec) and name in TEXT_PARAMS)}


def own_data(spec: NodeSpec) -> dict[str, Any]:
    """Return `own_params` as plain data, which is equal in every process."""
    return {name: spec.data[name] for name in own_params(spec)}


def full_source(spec: NodeSpec) -> NodeSource | None:
    """Return the source of a node, with its proposed text as the last definition; None if it was stored without one."""
    if not is_text(spec):
        return spec.source
    # A catalog's `python_source` node replaces no text, and its function is always called "run".
    entry = spec.code.name if REPLACED in spec.code.names() else "run"
    source = (spec.source or NodeSource("__main__", ""))._replace(call=entry)
    used = tuple(part.place for part in source.definitions)
    proposed = Definition(source.module, entry, "proposed", str(spec.params.get(SOURCE, "")).rstrip(), used)
    return source._replace(definitions=(*source.definitions, proposed))


def changed_definitions(old: NodeSpec, new: NodeSpec) -> tuple[str, ...]:
    """Return the sorted names that two nodes both define, but differently; none if their proposed texts differ."""
    if old.source is None or new.source is None or old.params.get(SOURCE) != new.params.get(SOURCE):
        return ()
    old_texts = {part.place: part.text for part in old.source.definitions}
    in_both = [part for part in new.source.definitions if part.place in old_texts]
    return tuple(sorted(part.name for part in in_both if part.text != old_texts[part.place]))


def source_diff(new: NodeSpec, old: NodeSpec | None) -> Iterator[str]:
    """Yield the lines of a diff for each changed parameter that is code, or text of several lines.

    Each diff begins with the parameter's name and the SHA-256 of its new text."""
    for name, text in new.params.items():
        if not isinstance(text, str) or (is_text(new) and name == REPLACED):
            continue
        before = old.params.get(name) if old else None
        if is_text(new) and name == SOURCE:
            before = before or _replaced_text(new, old)
        elif "\n" not in text:
            continue
        if text != before:
            yield f"{new.name}.{name}, SHA-256 {sha256(text.encode()).hexdigest()}:"
            old_lines = python_lines(before.rstrip()) if isinstance(before, str) and before else []
            yield from list(unified_diff(old_lines, python_lines(text.rstrip()), lineterm=""))[2:]  # no "---", "+++"


def _replaced_text(new: NodeSpec, old: NodeSpec | None) -> str:
    """Return the text of the old node's function. If that was not stored, the new node may carry a copy."""
    source = None if old is None else old.source
    texts = [part.text for part in source.definitions if part.place == (source.module, source.call)] if source else []
    return texts[0] if texts else str(new.params.get(REPLACED, ""))


def distinct_sources(specs: Iterable[NodeSpec]) -> Iterable[NodeSource]:
    return {id(spec.source): spec.source for spec in specs if spec.source}.values()  # nodes share the same objects


def undecorated(source: str) -> str:
    """Return the text of a function without `@node`, whose options belong to the node. Invalid text stays as it is."""
    functions = [part for part in body_of(source) if isinstance(part, Function)]
    left_out = {number for function in functions for number in lines_of_node_decorators(function)}
    return "".join(line for number, line in enumerate(lines_of(source), 1) if number not in left_out)
