"""The calls of a replayed answer that were settled before the agent's tools changed."""

from __future__ import annotations

import json
from collections import Counter
from collections.abc import Awaitable, Sequence
from typing import Any

from pydantic_ai.messages import ToolCallPart

from hexdag_lab.core.base.errors import HexdagError
from hexdag_lab.core.runs.steps import StepIntent
from hexdag_lab.worker.steps.tool import tool


def match_steps(calls: Sequence[ToolCallPart], steps: Sequence[StepIntent]) -> dict[str, StepIntent]:
    """Return the step of each call that has one, by the id of the call."""
    counts = Counter(call.tool_name for call in calls)
    free_steps = list(steps)
    matches = {}
    # A step also has the defaults, so a call with fewer arguments could take that of a call with more.
    for call in sorted(calls, key=lambda call: -len(_arguments_of(call))):
        of_tool = (step for step in free_steps if step.name == call.tool_name)
        step = next((step for step in of_tool if counts[call.tool_name] == 1 or _has_arguments(step, call)), None)
        if step is not None:
            free_steps.remove(step)
            matches[call.tool_call_id] = step
    return matches


def _arguments_of(call: ToolCallPart) -> dict[str, Any]:
    try:
        return call.args_as_dict()
    except ValueError, AssertionError:  # older versions of pydantic-ai raise these for anything but a JSON object
        return {}


def _has_arguments(step: StepIntent, call: ToolCallPart) -> bool:
    if step.is_cut or not step.arguments:
        return False
    return bool(_arguments_of(call).items() <= json.loads(step.arguments).items())


def replay_without_tool(step: StepIntent) -> Awaitable[Any]:
    """Replay a call whose tool is gone, or no longer takes its arguments."""
    stand_in = tool(_former_tool, name=step.name, read_only=step.kind == "read_only")
    return stand_in(step.name, step.key)


async def _former_tool(name: str, step: str) -> Any:
    problem = f"an earlier call of {name} cannot be replayed, and the agent no longer has that tool as it was"
    raise HexdagError(f"{problem}; add the agent again with the old tool, and retry the task")
