"""Merges a prompt that stands in the statements which make a global agent, as in `Agent(instructions="…")`."""

from __future__ import annotations

import ast
from collections.abc import Callable, Iterator
from itertools import pairwise

from hexdag_lab.core.base.wording import shortened
from hexdag_lab.core.dag.code.display.exported_clients import is_client, runnable_text
from hexdag_lab.core.dag.code.source.definitions import Definition
from hexdag_lab.core.dag.code.source.pieces import Piece
from hexdag_lab.core.dag.code.syntax import bound_by, parsed
from hexdag_lab.core.studies.node_prompts import replace_strings, sentences_of, strings_in

from .cells import Position
from .history import NodeHistory, NodeRevision
from .project import MergeConflict
from .workspace import Workspace

PROMPT_FIELDS = frozenset({"instructions", "system_prompt", "system_message", "backstory"})  #: these make it an agent
MAX_QUOTED = 60  #: characters of a string in a note


def merge_agent_prompts(space: Workspace, history: NodeHistory, file_of: Callable[[Piece], str]) -> set[Piece]:
    """Write the new prompts of a node's agents, and return these agents."""
    merged = set()
    for piece in history.last.code.pieces:
        for wanted, earlier in replaced_strings(history, piece.name):
            merged.add(piece)
            file = file_of(piece)
            if not _is_coached(history, wanted):
                _merge_edited_string(space, history, piece.name, file, wanted, earlier)
                continue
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


def _merge_edited_string(
    space: Workspace, history: NodeHistory, agent: str, file: str, wanted: str, earlier: set[str]
) -> None:
    """Write a person's edit if it can mean only one statement. A model's name may stand in several agents."""
    statements = [(place, strings_in(place.text)) for place, _ in space.project.statements(file)]
    is_still_used = not earlier.isdisjoint(_strings_of(history.last, agent))
    outdated = [place for place, strings in statements if not earlier.isdisjoint(strings)]
    if space.project.executed:  # a kernel's cells include all that it has run, so only the last definition counts
        outdated = [place for place in outdated if _is_last_definition(space, file, place)]
    if len(outdated) == 1 and not is_still_used:
        text = replace_strings(outdated[0].text, dict.fromkeys(earlier, wanted))
        space.project = space.project.replaced(outdated[0], text)
        space.taken.add(history.last.version.number)
        return
    is_missing = not any(wanted in strings for _, strings in statements)
    was_there = any(wanted in _strings_of(state, agent) for state in history.given)  # so it proves no edit by hand
    if is_missing or (outdated and was_there and history.last.by_colleague):
        edit = f"{shortened(min(earlier), MAX_QUOTED)!r} has become {shortened(wanted, MAX_QUOTED)!r}"
        text = f"{agent} stays as it is in {file}, but in v{history.last.version.number} {edit}"
        space.leave_unwritten(history.name, f"{text}. Make that edit by hand; run.code() shows where")


def _is_last_definition(space: Workspace, file: str, place: Position) -> bool:
    return all(space.project.defined(file, name)[-1:] == [place] for name in bound_by(place.node))


def _is_coached(history: NodeHistory, text: str) -> bool:
    has_coach = any(state.spec.code.has_new_prompt for state in history.states)
    return has_coach and text in sentences_of(history.last.spec).values()


def replaced_strings(history: NodeHistory, agent: str) -> Iterator[tuple[str, set[str]]]:
    """Yield each string of an agent that a proposal or its revert has changed, with its earlier values."""
    versions = [_strings_of(history.last, agent)]
    for after, before in pairwise(reversed(history.states)):
        strings = _strings_of(before, agent)
        is_about_prompt = after.spec.code.has_new_prompt or before.spec.code.has_new_prompt
        if not (is_about_prompt or _has_same_shape(before, after, agent)) or len(strings) != len(versions[0]):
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


def _has_same_shape(before: NodeRevision, after: NodeRevision, agent: str) -> bool:
    """Whether two revisions have an agent by value, and differ at most in its strings."""
    parts = [part for revision in (before, after) for part in _objects_of(revision, agent)]
    if len(parts) != 2 or any(map(is_client, parts)) or not _is_agent(parts[0]):
        return False
    old, new = (replace_strings(part.text, dict.fromkeys(strings_in(part.text), "")) for part in parts)
    return ast.dump(parsed(old)) == ast.dump(parsed(new))


def _is_agent(part: Definition) -> bool:
    keywords = (node.arg for node in ast.walk(parsed(part.text)) if isinstance(node, ast.keyword))
    return not PROMPT_FIELDS.isdisjoint(keywords)


def _objects_of(revision: NodeRevision, agent: str) -> list[Definition]:
    parts = revision.spec.source.definitions if revision.spec.source else ()
    return [part for part in parts if part.name == agent and _is_object(part)]


def _strings_of(revision: NodeRevision, agent: str) -> list[str]:
    return [text for part in _objects_of(revision, agent) for text in strings_in(runnable_text(part))]
