"""`Analysis`: one attempt in which a model explores a node's inputs, and answers with a function and a few words.

The words come last, so they are written after the result is known. The answer is then proposed, and the attempt ends
to wait for the vote. After a yes, the node has its code and its result. If the answer is sent back, the next attempt
replays the conversation from the journal, and goes on with the voters' reasons.
"""

from __future__ import annotations

import asyncio
from typing import TYPE_CHECKING, Any

from hexdag_lab.agents.data_text import describe_inputs
from hexdag_lab.agents.model_config import ModelQuestion
from hexdag_lab.agents.prompt_context import framed_whole
from hexdag_lab.core.base.errors import NoRetry, SchemaError
from hexdag_lab.core.base.frozen import FrozenDict
from hexdag_lab.core.dag.answer import Answer, notes_digest, text_digest
from hexdag_lab.core.dag.tasks import TEXT, TITLE, do_task
from hexdag_lab.core.runs.attempt import Spending
from hexdag_lab.core.runs.sandbox import arguments_of
from hexdag_lab.llm.working.note_reader import NoteReader
from hexdag_lab.llm.working.tool_loop import work
from hexdag_lab.worker.context import context
from hexdag_lab.worker.sandbox.answers import inputs_for_code, return_type
from hexdag_lab.worker.services import current_services

from . import prompts
from .tries import Definition, Tries

if TYPE_CHECKING:
    from .computes import Computes


class Analysis:
    """One attempt of a node whose agent computes. It reviews the model's replies for `work`."""

    def __init__(self, agent: Computes, inputs: dict[str, Any]) -> None:
        ctx = context()
        assert ctx.task.computation is not None
        self._agent, self._ctx, self._computation = agent, ctx, ctx.task.computation
        self._question = inputs[TEXT] if ctx.asked is do_task else (ctx.asked.__doc__ or ctx.node).strip()
        self._inputs = inputs_for_code(ctx, inputs)
        self._inputs_text = ""
        self._tries = Tries(ctx, current_services.get(), self._inputs)
        self._reader = NoteReader(ctx)
        self._told: set[str] = set()  # the model is told each thing once
        self._answers = 0

    async def run(self) -> Any:
        """Ask the model. Return only if it has no function: its words are then the node's result."""
        agent = self._agent
        self._inputs_text = await asyncio.to_thread(describe_inputs, self._inputs)
        spending = self._ctx.task.spending or Spending()
        question = ModelQuestion("run", self._ctx.node, prompts.INSTRUCTIONS, self._prompt(), spending=lambda: spending)
        tools = (self._tries.toolset, *agent.tools)
        return await work(agent.mind, question, agent.agent, tools, agent.calls, self._reader, review=self._review)

    def _prompt(self) -> str:
        task = self._ctx.task
        parts = [f"The question: {self._question}"]
        if task.goal and task.goal != self._question:
            parts.insert(0, f"The goal of the team: {task.goal}")
        if self._inputs:
            parts.append(f"The inputs:\n{framed_whole(self._inputs_text, 'inputs')}")
        parts += prompts.answers_above_text(task.answers_above)
        parts += prompts.present_answer_text(self._computation.answer)
        kind = return_type(self._ctx)
        returns = "" if kind is Any else f"it must be of the type {getattr(kind, '__name__', kind)}"
        parts.append(prompts.how_to_answer(self._first_line, returns))
        return "\n\n".join(parts)

    @property
    def _first_line(self) -> str:
        return f"def {self._ctx.node}({', '.join(self._inputs)}):"

    async def _review(self, words: str) -> str:
        """Return what the model is told after a reply; empty if those words are the result."""
        definitions = self._tries.definitions
        working = [definition for definition in definitions if definition.tried is not None]
        if working and working[-1] is not definitions[-1] and self._is_new(f"stands {len(definitions)}"):
            return prompts.EARLIER_FUNCTION_STANDS.format(source=working[-1].source, value=working[-1].text)
        if working:
            return self._propose(working[-1], words)
        if (present := self._computation.answer) is not None:
            return await self._keep_code(present.source, words)
        if self._is_new("no function"):
            return prompts.NO_FUNCTION.format(first_line=self._first_line)
        return ""

    async def _keep_code(self, source: str, words: str) -> str:
        """A reply in words alone changes only the words."""
        definition = await asyncio.to_thread(self._tries.call_present_code, source)
        if definition.tried is not None:
            return self._propose(definition, words)
        if self._is_new("present code fails"):
            return prompts.PRESENT_CODE_FAILS.format(error=definition.text)
        raise NoRetry(SchemaError(f"{self._agent.agent} has not repaired its code. {definition.text}"))

    def _is_new(self, message: str) -> bool:
        is_new = message not in self._told
        self._told.add(message)
        return is_new

    def _propose(self, definition: Definition, words: str) -> str:
        """Propose an answer, and end this attempt. In the attempt after a send-back, return the voters' reasons."""
        assert definition.tried is not None
        ctx = self._ctx
        self._answers += 1
        title = ctx.task.params.get(TITLE, ctx.node) if ctx.asked is do_task else ctx.node
        proposal = ctx.propose_answer(self._answer(definition, words), definition.tried, title)
        decision = ctx.wait_for(proposal)
        objections = self._computation.objections.get(proposal.id)
        if not objections:
            raise NoRetry(SchemaError(f"its answer was not accepted: {proposal.id} is {decision}"))
        return prompts.SENT_BACK.format(objections=framed_whole(objections, "voters"))

    def _answer(self, definition: Definition, words: str) -> Answer:
        assert definition.tried is not None
        assert definition.tried.result is not None
        computation = self._computation
        return Answer(
            source=definition.source,
            words=words.strip(),
            question=computation.question,
            notes=notes_digest(self._reader.notes),
            sandbox=arguments_of(computation.sandbox),
            source_digest=text_digest(definition.source),
            result_digest=definition.tried.result.sha256,
            inputs=FrozenDict({name: (mark.sha256, mark.fence) for name, mark in computation.inputs.items()}),
            inputs_text=self._inputs_text,
            number=self._answers,
        )
