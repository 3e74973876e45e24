"""Merges a prompt that stands in the statements which make a global agent, as in `Agent(instructions="…")`."""

from __future__ import annotations

import ast
from collections.abc import Callable, Iterator
from itertools import pairwise

from hexdag_lab.core.dag.code.display.exported_clients import runnable_text
from hexdag_lab.core.dag.code.source.definitions import Definition
from hexdag_lab.core.dag.code.source.pieces import Piece
from hexdag_lab.core.dag.code.syntax import parsed
from hexdag_lab.core.studies.node_prompts import replace_strings, strings_in

from .history import NodeHistory, NodeRevision
from .project import MergeConflict
from .workspace import Workspace


def merge_agent_prompts(space: Workspace, history: NodeHistory, file_of: Callable[[Piece], str]) -> set[Piece]:
    """Write the new prompts of a node's agents, and return these agents."""
    merged = set()
    for piece in history.last.code.pieces:
        for wanted, earlier in replaced_strings(history, piece.name):
            merged.add(piece)
            file = file_of(piece)
            places = [place for place, _ in space.project.statements(file)]
            if any(wanted in strings_in(place.text) for place in places):
                continue
            matches = [place for place in places if earlier.intersection(strings_in(place.text))]
            matches = [place for place in matches if piece.name in place.text] or matches
            if matches:
                text = replace_strings(matches[-1].text, dict.fromkeys(earlier, wanted))
                space.project = space.project.replaced(matches[-1], text)
                space.taken |= {history.last.version.number}
            elif history.last.spec.code.has_new_prompt:
                text = f"the prompt of {piece.name} is different in {file} and in the run"
                raise MergeConflict(f"{text} (v{history.last.version.number}); copy the run's text into the file")
    return merged


def replaced_strings(history: NodeHistory, agent: str) -> Iterator[tuple[str, set[str]]]:
    """Yield each string of an agent that a proposal or its revert has changed, with its earlier values."""
    versions = [_strings_of(history.last, agent)]
    for after, before in pairwise(reversed(history.states)):
        strings = _strings_of(before, agent)
        is_about_prompt = after.spec.code.has_new_prompt or before.spec.code.has_new_prompt
        if not is_about_prompt or len(strings) != len(versions[0]):
            break
        versions.append(strings)
    for wanted, *others in zip(*versions, strict=True):
        if earlier := set(others) - {wanted}:
            yield wanted, earlier


def _is_object(part: Definition) -> bool:
    """Whether a definition is an object that was stored by value."""
    # It would be written with all its defaults, in place of the user's own call.
    if part.kind == "constant":
        return any(isinstance(node, ast.Call) for node in ast.walk(parsed(part.text)))
    return part.kind == "data"


def _strings_of(revision: NodeRevision, agent: str) -> list[str]:
    parts = revision.spec.source.definitions if revision.spec.source else ()
    return [
        text for part in parts if part.name == agent and _is_object(part) for text in strings_in(runnable_text(part))
    ]
