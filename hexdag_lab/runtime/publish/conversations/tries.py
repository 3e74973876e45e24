"""The tries of an agent that computes, as turns of its conversation."""

from __future__ import annotations

from base64 import b64encode
from dataclasses import replace
from typing import Any

from hexdag_lab.core.runs.computation import TryOutput

from .conversation import ConversationTurn
from .transcript import REPLAY_ENDS, REPLAYED


def as_try(turn: ConversationTurn, number: int, record: Any) -> ConversationTurn:
    """Return a try's turn with its output. `record` is the step's result; None while it runs, or if it is hidden."""
    turn = replace(turn, try_number=number)
    if record is None:
        return turn
    output: TryOutput = record["output"]
    plots = tuple(f"data:image/png;base64,{b64encode(plot.png).decode()}" for plot in record["pictures"])
    result = "\n".join(filter(None, [output["printed"], output["value"]]))
    return replace(turn, output=output, result=result or None, told="", error=output["error"], images=plots)


def without_replay_marks(turn: ConversationTurn) -> ConversationTurn:
    """Each answer that is sent back replays the turns before it. For a reader, they are simply what has happened."""
    notes = [note for note in turn.notes if note != REPLAYED]
    return replace(turn, notes=notes, warning="" if turn.warning == REPLAY_ENDS else turn.warning)
