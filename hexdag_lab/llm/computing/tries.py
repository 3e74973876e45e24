"""`Tries`: the tool `python`. Each call runs in a clean sandbox, and is a step that replays."""

from __future__ import annotations

from dataclasses import dataclass
from hashlib import sha256
from typing import Any, NamedTuple

from pydantic_ai import RunContext as ToolContext
from pydantic_ai.messages import ModelResponse
from pydantic_ai.toolsets import FunctionToolset, ToolsetTool, WrapperToolset

from hexdag_lab.agents.data_text import cut, pictures_in, value_text
from hexdag_lab.core.base.codec import decode, encode
from hexdag_lab.core.dag.code.proposed_text.answer_function import function_in, parameters_in
from hexdag_lab.core.runs.run import NodeState, Tried
from hexdag_lab.serialization import stored, values
from hexdag_lab.serialization.original import plain_original
from hexdag_lab.serialization.preview import preview_of
from hexdag_lab.worker.context import CodeBlob, RunContext
from hexdag_lab.worker.sandbox.answers import call_answer
from hexdag_lab.worker.sandbox.scratch import Scratch
from hexdag_lab.worker.services import WorkerServices
from hexdag_lab.worker.steps.tool import tool

from . import prompts

MAX_PLOTS = 3  #: of one try


class Definition(NamedTuple):
    """A function that a try has defined, and what the lab's call of it has given."""

    source: str
    text: str  #: its value or its error, for the model
    tried: Tried | None  #: None if it has failed


class Tries:
    """The tries of one attempt."""

    def __init__(self, ctx: RunContext, services: WorkerServices, inputs: dict[str, Any]) -> None:
        self._ctx, self._services, self._names = ctx, services, list(inputs)
        self._scratch = Scratch(ctx.task, services, inputs)
        # The calls of one answer run side by side, so these are kept by their place in the conversation.
        self._definitions: dict[tuple[int, int], Definition] = {}

        def python(code: str) -> dict[str, Any]:
            """Run Python. You see what it prints, draws or raises, and the value of its last line."""
            return self._run(code)

        def present_code(source: str) -> dict[str, Any]:
            return self._call(source)

        self.toolset = _RecordingToolset(FunctionToolset([tool(python, read_only=True)]), self)
        self._present_code = tool(present_code, read_only=True)

    @property
    def definitions(self) -> list[Definition]:
        """Those of all tries so far, the latest last."""
        return [self._definitions[place] for place in sorted(self._definitions)]

    def call_present_code(self, source: str) -> Definition:
        """Run the code that the node has already. This is a step too."""
        return _definition_of(self._present_code(source))

    def record(self, step: dict[str, Any], place: tuple[int, int]) -> Any:
        """Note the outcome of a try, also of one that replays. Return what the model sees of it."""
        texts = [step["text"]]
        if "source" in step:
            self._definitions[place] = _definition_of(step)
            texts.append(step["called"])
        text = "\n".join(filter(None, texts)) or "It has printed nothing."
        return [text, *step["pictures"]] if step["pictures"] else text

    # A step's result is stored, so it is a dict of plain data.

    def _run(self, code: str) -> dict[str, Any]:
        outcome = self._scratch.run_cell(code)
        step: dict[str, Any] = {"text": cut(outcome.printed) + cut(outcome.error), "pictures": list(outcome.plots)}
        source = function_in(code, self._ctx.node)
        if source is not None and outcome.error:
            step |= {"source": source, "called": "", "tried": None}
        elif source is not None:
            call = self._call(source)
            step |= call | {"pictures": list(dict.fromkeys([*call["pictures"], *outcome.plots]))}
        return step | {"pictures": step["pictures"][:MAX_PLOTS]}

    def _call(self, source: str) -> dict[str, Any]:
        name = self._ctx.node
        outcome = call_answer(self._ctx, self._scratch, source)
        if outcome.error:
            text = f"The lab has called {name} alone, with the inputs only as its parameters, and it has failed:"
            return {"source": source, "called": f"{text}\n{cut(outcome.error)}", "tried": None, "pictures": []}
        lines = [f"The lab has called {name}. Its value:", value_text(outcome.value)]
        if self._names and not parameters_in(source, name):
            lines.append(prompts.READS_NO_INPUT)
        tried = encode(self._stored(outcome.value, outcome.seconds))
        return {"source": source, "called": "\n".join(lines), "tried": tried, "pictures": pictures_in(outcome.value)}

    def _stored(self, value: Any, seconds: float) -> Tried:
        """Store a result as its node would, so that a yes can keep it."""
        original = plain_original(value)
        result = original.kept() if original.size <= values.INLINE else stored.write(original, self._keep)
        preview = stored.keep(preview_of(value)._asdict(), self._keep)
        return Tried(NodeState.SUCCEEDED, 0, seconds=seconds, result=result, preview=preview)

    def _keep(self, data: bytes) -> str:
        if self._services.keep is not None:
            return self._services.keep(data)
        digest = sha256(data).hexdigest()
        self._ctx._send(CodeBlob(digest, data))  # the lab stores it before it reads the next report
        return digest


def _definition_of(step: dict[str, Any]) -> Definition:
    tried = None if step["tried"] is None else decode(step["tried"])
    return Definition(step["source"], step["called"], tried)


@dataclass
class _RecordingToolset(WrapperToolset[None]):
    """Stands outside of the step, so that it also sees the tries that replay."""

    tries: Tries

    async def call_tool(
        self, name: str, tool_args: dict[str, Any], ctx: ToolContext[None], tool: ToolsetTool[None]
    ) -> Any:
        responses = [message for message in ctx.messages if isinstance(message, ModelResponse)]
        call_ids = [call.tool_call_id for call in responses[-1].tool_calls]
        place = (len(responses), call_ids.index(ctx.tool_call_id or ""))
        step = await super().call_tool(name, tool_args, ctx, tool)
        return self.tries.record(step, place)
