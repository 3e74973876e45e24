"""What a model reads of the result of a tool."""

from __future__ import annotations

from dataclasses import dataclass
from typing import Any

from pydantic_ai import ToolReturn

from hexdag_lab.agents.llm.whole_inputs import WholeInputs
from hexdag_lab.agents.models.config import ContextFull, Mind
from hexdag_lab.agents.prompts.shown_pictures import ShownPicture


@dataclass(frozen=True)
class ResultFacts:
    """What `SentCopy` needs to know of a result. It is the `metadata` of its message, which no provider gets."""

    pictures: tuple[ShownPicture, ...] = ()
    is_read_only: bool = False


@dataclass(frozen=True)
class LabResult:
    """The result of a tool that the lab has added. Its text has the lab's own words, and marks the rest as data."""

    text: str
    pictures: tuple[ShownPicture, ...]


def result_for_model(tool: str, result: Any, mind: Mind, *, is_read_only: bool = False) -> ToolReturn:
    """Return a result that is marked as data, because a page that a search finds may give orders.

    Args:
        is_read_only: Whether the call has changed nothing. Only then may the model's copy be cut, as it can ask again.

    Raises:
        ContextFull: If the result is too large for the model.
    """
    if isinstance(result, LabResult):
        return ToolReturn(result.text, metadata=ResultFacts(result.pictures, is_read_only))
    try:
        whole = WholeInputs({tool: result}, reader=mind)
    except ContextFull as error:
        raise ContextFull(error.outcome, f"let the tool {tool} return less: {error}") from None
    return ToolReturn(whole.text, metadata=ResultFacts(whole.pictures, is_read_only))
