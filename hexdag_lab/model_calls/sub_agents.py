"""`SubAgents`: tells which tools are agents. A model is called while such a tool runs, and its result is the answer."""

from __future__ import annotations

import json
from typing import NamedTuple

from .formats.format import ModelAnswer
from .request import ModelRequest

MAX_OPEN = 100  #: tool calls; some frameworks never send a result


class _OpenCall(NamedTuple):
    """A call of a tool whose result no model has got yet, and the answers of models since."""

    tool: str
    answers: list[str]


class SubAgents:
    """Follows the model calls of one pass."""

    def __init__(self) -> None:
        self._open: dict[str, _OpenCall] = {}

    def note_call(self, request: ModelRequest, answer: ModelAnswer) -> list[str]:
        """Return the tools whose results in this request are answers of other agents."""
        tools = []
        for result in request.format.tool_results(request.body) if self._open else ():
            call = self._open.pop(result.id, None)
            if call is not None and _is_among(result.text.strip(), call.answers):
                tools.append(call.tool)
        said = " ".join([answer.text, *(use.arguments for use in answer.tools.values())])
        for call in self._open.values():
            call.answers.append(said)
        if len(self._open) < MAX_OPEN:
            self._open |= {use.id: _OpenCall(use.name, []) for use in answer.tools.values() if use.id}
        return tools


def _is_among(result: str, answers: list[str]) -> bool:
    """Whether a result is one of some answers, or a field of a structured one."""
    as_field = json.dumps(result, ensure_ascii=False)
    return bool(result) and any(result == answer.strip() or as_field in answer for answer in answers)
