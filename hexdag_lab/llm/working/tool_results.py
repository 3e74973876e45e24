"""What a model reads of the result of a tool."""

from __future__ import annotations

from typing import Any

from hexdag_lab.agents.model_config import Mind
from hexdag_lab.agents.whole_inputs import WholeInputs


def result_for_model(tool: str, result: Any, mind: Mind) -> str:
    """Return a result that is marked as data, because a page that a search finds may give orders."""
    return WholeInputs({tool: result}, reader=mind).text
