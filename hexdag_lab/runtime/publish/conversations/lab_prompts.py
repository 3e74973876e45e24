"""The prompts that the lab writes for an `LLMAgent`, as a person reads them: without tags, and with who said what."""

from __future__ import annotations

import re
from collections.abc import Container, Iterator
from dataclasses import replace

from hexdag_lab.core.base.secrets import masked_words
from hexdag_lab.core.machine.proposals.answer_reviews import review_of
from hexdag_lab.core.machine.state import RunState

from .conversation import ConversationTurn, PassedOn, unframed
from .transcript import says_the_same

MAX_SOUGHT = 40  #: characters by which a text is found in a prompt, which may have changed its tags further on

_BLANKS = re.compile(r"\s+")


def with_lab_prompts(
    state: RunState, node: str, turns: list[ConversationTurn], recorded: Container[str]
) -> list[ConversationTurn]:
    """Mark the lab's own turns, if an `LLMAgent` runs the node. `recorded` has the steps with a stored result."""
    spec = state.dag.nodes.get(node)
    seat = None if spec is None else state.seats.get(spec.agent or "")
    if seat is None or not (seat.runs and seat.catalogued and "llm" in seat.capabilities):
        return turns
    unplaced = list(_texts_of_others(state, node))
    marked_turns = []
    for turn in turns:
        if turn.depth:  # an agent inside a tool is the user's
            marked_turns.append(turn)
        elif turn.role in ("user", "system", "speaker"):
            marked_turns.append(replace(turn, is_lab_prompt=True, passes_on=_take_quoted(turn.text, unplaced)))
        elif turn.role in ("tool", "action"):
            marked_turns.append(_without_frames(turn, is_recorded=turn.step_id in recorded))
        else:
            marked_turns.append(turn)
    return marked_turns


def _texts_of_others(state: RunState, node: str) -> Iterator[tuple[str, PassedOn]]:
    """Yield the node's notes, and the reasons for which its answers went back. Each comes with its line in a prompt."""
    for note in state.nodes[node].notes.given:
        yield f"- {note.text}", PassedOn("note", note.by, masked_words(note.text))
    for proposal in state.proposals.values():
        if proposal.is_answer and proposal.node == node and (review := review_of(state, proposal)).is_sent_back:
            for ballot in review.objections:
                yield f"{ballot.voter}: {ballot.reason}", PassedOn("review", ballot.voter, masked_words(ballot.reason))


def _take_quoted(prompt: str, unplaced: list[tuple[str, PassedOn]]) -> tuple[PassedOn, ...]:
    """Remove from `unplaced` what a prompt quotes, and return it. Only recorded texts count, so none can be forged."""
    rest = _squeezed(prompt) if unplaced else ""
    quoted = []
    for line, text in list(unplaced):
        if (sought := _squeezed(line)[:MAX_SOUGHT].partition("<")[0]) in rest:
            rest = rest.replace(sought, "", 1)
            unplaced.remove((line, text))
            quoted.append(text)
    return tuple(quoted)


def _squeezed(text: str) -> str:
    return _BLANKS.sub("", masked_words(text))


def _without_frames(turn: ConversationTurn, *, is_recorded: bool) -> ConversationTurn:
    """A recorded result is the tool's own text. Any other is known from a prompt, where the lab has framed it."""
    result = turn.result if is_recorded or turn.result is None else unframed(turn.result)
    told = unframed(turn.told.removeprefix(f"{turn.name}:").lstrip())
    return replace(turn, result=result, told="" if says_the_same(told, (result or "").strip("\n")) else told)
