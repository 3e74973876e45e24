"""`work`: the loop in which an `LLMAgent` with `does=` or `tools=` runs a node.

pydantic-ai checks the model's calls and runs its tools. Each request keeps to the agent's limits, may go to its
fallback, and is a step of the node, as each call of a tool is. So after a crash, the loop repeats itself from the
journal, and pays only for what it had not reached.
"""

from __future__ import annotations

from collections.abc import Sequence
from contextlib import AsyncExitStack
from typing import Any, Protocol

from pydantic_ai import (
    Agent,
    AgentRun,
    CallToolsNode,
    ModelRequestNode,
    NativeOutput,
    ToolOutput,
    UnexpectedModelBehavior,
    UsageLimits,
)
from pydantic_ai.messages import ModelMessage, ModelRequest, UserPromptPart

from hexdag_lab.agents.models.after_results import Reminder
from hexdag_lab.agents.models.config import Mind, ModelQuestion, NoAnswer
from hexdag_lab.core.runs.agent_calls import CallOutcome

from .answer_calls import AnswerCalls
from .call_allowance import CallsLeft
from .note_reader import NoteReader, notes_text
from .task_model import TaskModel
from .task_tools import TaskTools, actions_among, toolset_of

ANSWER_AGAIN = "Now answer again, with the whole result."


class Supervisor(Protocol):
    """Decides when a conversation is over. If it adds tools, the model can use none in its last allowed call."""

    lab_tools: frozenset[str]  #: the tools that the lab has added. Whatever they raise is a fault of the machine

    @property
    def is_finished(self) -> bool:
        """Whether a call of one of those tools has ended the conversation, so that it needs no reply."""

    async def review(self, reply: str, calls: AnswerCalls, allowance: CallsLeft) -> str:
        """Return what the model is told next; empty if its reply is the result."""

    def last_call_text(self) -> str:
        """Return what the model is told with its last allowed call."""


async def work(
    mind: Mind,
    question: ModelQuestion,
    name: str,
    tools: Sequence[Any],
    calls: int,
    reader: NoteReader,
    *,
    supervisor: Supervisor | None = None,
) -> Any:
    """Let the model of the agent `name` call tools until it answers, and return that answer.

    Raises:
        NoAnswer: If a limit is reached, no endpoint answers, or the model does not correct an invalid answer.
        NotRecorded: If a rehearsal has no answer.
    """
    answers = AnswerCalls(mind, reader, actions_among(tools), supervisor.lab_tools if supervisor else frozenset())
    allowance = CallsLeft(calls, reader, ends_in_words=supervisor is not None and bool(supervisor.lab_tools))
    async with AsyncExitStack() as connections:
        agent: Agent[None, Any] = Agent(
            TaskModel(mind, question, name, allowance, connections),
            name=name,
            output_type=output_type(mind, question.form, has_tools=bool(tools)),
            instructions=question.instructions,
            retries=mind.retries,
            toolsets=[TaskTools(toolset_of(tools), answers)] if tools else [],
        )
        try:
            output = await _converse(agent, question.prompt, reader, answers, allowance, supervisor)
        except UnexpectedModelBehavior as error:
            cause = error.message.partition(". Consider raising")[0]  # that advice names options of pydantic-ai
            text = f"{name} gave no valid answer: {cause}; raise retries, or use a stronger model"
            raise NoAnswer(CallOutcome.MALFORMED, text) from error
    answers.check_evidence()
    return output


async def _converse(
    agent: Agent[None, Any],
    prompt: str,
    reader: NoteReader,
    answers: AnswerCalls,
    allowance: CallsLeft,
    supervisor: Supervisor | None,
) -> Any:
    """Look at the notes before each request and after each answer, and go on until an answer has followed them all."""
    history: list[ModelMessage] = []
    while True:
        async with agent.iter(prompt, message_history=history, usage_limits=UsageLimits(request_limit=None)) as run:
            node = run.next_node
            while not agent.is_end_node(node):
                if agent.is_model_request_node(node):
                    parts = list(node.request.parts)
                    if notes := reader.look():
                        parts.append(UserPromptPart(notes_text(notes)))
                    if supervisor is not None and supervisor.is_finished:
                        return ""
                    if supervisor is not None and allowance.must_reply:
                        parts.append(Reminder(supervisor.last_call_text()))
                    node.request.parts = parts
                if agent.is_call_tools_node(node):
                    node = await _call_tools(run, node, answers)
                else:
                    node = await run.next(node)
        assert run.result is not None
        history = run.result.all_messages()
        if notes := reader.look():
            prompt = f"{notes_text(notes)}\n\n{ANSWER_AGAIN}"
        elif supervisor is None or not (prompt := await supervisor.review(run.result.output, answers, allowance)):
            return run.result.output


async def _call_tools(run: AgentRun[None, Any], node: CallToolsNode[None, Any], answers: AnswerCalls) -> Any:
    """Make the calls of an answer, and return the next node. pydantic-ai does not get those of former tools."""
    response = node.model_response
    answers.expect(response)
    if not (replayed := await answers.replay_outdated()):
        return await run.next(node)
    following: Any = ModelRequestNode(ModelRequest([]))
    if other_calls := [call for call in response.tool_calls if call.tool_call_id not in replayed]:
        whole = response.parts
        response.parts = other_calls  # not in a copy, since pydantic-ai looks for this very object in its history
        try:
            following = await run.next(node)
        finally:
            response.parts = whole
    if isinstance(following, ModelRequestNode):
        places = {call.tool_call_id: place for place, call in enumerate(response.tool_calls)}
        parts = [*replayed.values(), *following.request.parts]
        parts.sort(key=lambda part: places.get(getattr(part, "tool_call_id", ""), len(places)))
        following.request.parts = parts
    return following


def output_type(mind: Mind, form: Any, *, has_tools: bool) -> Any:
    """All endpoints share one conversation. Many servers let a model call no tool once they enforce a schema."""
    if form is str:
        return str
    is_native = all(each.output == "native" if has_tools else each.native for each in mind.endpoints)
    return NativeOutput(form) if is_native else ToolOutput(form)
