"""Nodes whose code is text that somebody has proposed, instead of a Python function: "text nodes".

The text is the node's parameter `SOURCE`, so that a vote is for exactly that text. The parameter `REPLACED` may have a
copy of the function that the text replaces. A node's `source` has the helpers, constants and imports that its code
uses, as one `Definition` each. The "place" of a definition is its module and its name.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from difflib import unified_diff
from hashlib import sha256
from typing import Any

from hexdag_lab.core.base.safe_text import python_lines
from hexdag_lab.core.dag.code.syntax import Function, body_of, lines_of, lines_of_node_decorators
from hexdag_lab.core.dag.node import REPLACED, SOURCE, TEXT_MODULE, TEXT_PARAMS, NodeSpec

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
    """Return the source of a node; None if it was stored without one. A text node's text is the last definition."""
    if not is_text(spec):
        return spec.source
    # A catalog's `python_source` node has no parameter `REPLACED`, and its function is always called "run".
    function_name = spec.code.name if REPLACED in spec.code.names() else "run"
    helpers = spec.source or NodeSource(module="__main__", call="")
    proposed = Definition(
        module=helpers.module,
        name=function_name,
        kind="proposed",
        text=str(spec.params.get(SOURCE, "")).rstrip(),
        uses=tuple(helper.place for helper in helpers.definitions),
    )
    return helpers._replace(call=function_name, definitions=(*helpers.definitions, proposed), by_statements=None)


def changed_definitions(old: NodeSpec, new: NodeSpec) -> tuple[str, ...]:
    """Return the sorted names that two nodes both define, but differently; none if their proposed texts differ."""
    if old.source is None or new.source is None or old.params.get(SOURCE) != new.params.get(SOURCE):
        return ()
    old_texts = {part.place: part.text for part in old.source.definitions}
    in_both = [part for part in new.source.definitions if part.place in old_texts]
    return tuple(sorted(part.name for part in in_both if part.text != old_texts[part.place]))


def source_diff(new: NodeSpec, old: NodeSpec | None) -> Iterator[str]:
    """Yield the lines of a diff for each changed parameter that is proposed code, or other text of several lines.

    Each diff begins with the parameter's name and the SHA-256 of its new text."""
    for name, new_text in new.params.items():
        is_copy_of_old_code = is_text(new) and name == REPLACED
        if not isinstance(new_text, str) or is_copy_of_old_code:
            continue
        is_proposed_code = is_text(new) and name == SOURCE
        if not is_proposed_code and "\n" not in new_text:
            continue
        old_value = old.params.get(name) if old else None
        if is_proposed_code and not old_value:  # the old node was an ordinary function
            old_value = _replaced_text(new, old)
        if new_text != old_value:
            yield f"{new.name}.{name}, SHA-256 {sha256(new_text.encode()).hexdigest()}:"
            yield from _diff_lines(old_value if isinstance(old_value, str) else "", new_text)


def _diff_lines(old: str, new: str) -> list[str]:
    """Return a unified diff without its first two lines, which would name the files."""
    old_lines = python_lines(old.rstrip()) if old else []
    return list(unified_diff(old_lines, python_lines(new.rstrip()), lineterm=""))[2:]


def _replaced_text(new: NodeSpec, old: NodeSpec | None) -> str:
    """Return the text of the old node's function. If that was not stored, the new node may carry a copy."""
    if old is not None and old.source is not None:
        for definition in old.source.definitions:
            if definition.place == (old.source.module, old.source.call):
                return definition.text
    return str(new.params.get(REPLACED, ""))


def distinct_sources(specs: Iterable[NodeSpec]) -> Iterable[NodeSource]:
    return {id(spec.source): spec.source for spec in specs if spec.source}.values()  # nodes share the same objects


def undecorated(source: str) -> str:
    """Return the text of a function without `@node`, whose options belong to the node. Invalid text stays as it is."""
    functions = [part for part in body_of(source) if isinstance(part, Function)]
    left_out = {number for function in functions for number in lines_of_node_decorators(function)}
    return "".join(line for number, line in enumerate(lines_of(source), 1) if number not in left_out)
