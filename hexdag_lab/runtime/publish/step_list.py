"""Steps as people and agents read them."""

from __future__ import annotations

import json
from dataclasses import dataclass
from typing import Any, Literal

from ...core.proposals.tool_call import ProposedCall
from .call_list import ModelCall


@dataclass(frozen=True, kw_only=True)
class RecordedStep:
    """A model call, a tool call or a question of a node or an item.

    Attributes:
        item: In a map, the position of the item, or its key in a dict.
        name: That of the model or the tool.
        arguments: Those of a tool by name, with secrets masked.
        error: What it has raised, or why it was rejected; None if neither.
        replayed: Whether it got a recorded result.
        cost: Dollars; None if the price is unknown.
        call: For a model, the whole call.
        recorded: False for a tool without `hx.tool`, which is only known from the model's messages.
        approved_by: The voters who have said yes to an action.
    """

    node: str
    item: Any
    kind: Literal["model", "tool", "question"]
    name: str
    arguments: dict[str, Any]
    result: Any = None
    error: str | None = None
    replayed: bool = False
    seconds: float = 0.0
    cost: float | None = 0.0
    call: ModelCall | None = None
    recorded: bool = True
    approved_by: tuple[str, ...] = ()


def proposed_step(call: ProposedCall) -> RecordedStep:
    """Return a call as it was put to the vote, so without a result."""
    arguments = json.loads(call.arguments or "{}")
    return RecordedStep(node=call.node, item=call.item, kind="tool", name=call.name, arguments=arguments)
