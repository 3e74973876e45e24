"""How an `LLMAgent` runs a node: with one question (`Runs`), or in a conversation that is replayed (`Works`)."""

from __future__ import annotations

import asyncio
import logging
from collections.abc import Sequence
from dataclasses import dataclass, replace
from functools import partial
from typing import TYPE_CHECKING, Any, get_type_hints

from hexdag_lab.agents.llm.asking import RULES, ask_about, goal_text
from hexdag_lab.agents.llm.whole_inputs import WholeInputs
from hexdag_lab.agents.models.config import (
    Mind,
    ModelQuestion,
)
from hexdag_lab.core.base.errors import HexdagError
from hexdag_lab.core.dag.tasks import TEXT, do_task
from hexdag_lab.core.runs.agent_calls import Call, CallOutcome
from hexdag_lab.core.runs.attempt import Spending
from hexdag_lab.worker.context import context as node_context
from hexdag_lab.worker.reporter.agent_link import AgentLink

from .briefing_text import briefing_text, cuts_text, words_above_text
from .note_reader import NoteReader, notes_text
from .own_tools import conditional_tools, has_action, has_unasked_action, names_of_tools

if TYPE_CHECKING:
    from .memo import Memo
    from .tool_loop import Supervisor

_log = logging.getLogger(__name__)
RUN = f"""{RULES}
You do the work of one step. Answer with its result and nothing else."""


@dataclass(frozen=True)
class Runs:
    """The `run` function of an `LLMAgent`: the node's docstring is the task, its return annotation the schema."""

    mind: Mind

    @property
    def serial(self) -> bool:
        """With a limit, its nodes run one at a time, so that each knows what the others have spent."""
        return self.mind.tokens is not None or self.mind.cost is not None

    async def __call__(self, inputs: dict[str, Any]) -> Any:
        try:
            ctx = node_context()
        except HexdagError:  # called by hand
            ctx = None
        asked = None if ctx is None else ctx.asked
        task = (getattr(asked, "__doc__", None) or getattr(asked, "__name__", "") or "Answer.").strip()
        if asked is do_task:  # it is applied, and so an instruction
            inputs = dict(inputs)
            task = inputs.pop(TEXT)
        given = WholeInputs(inputs, reader=self.mind)
        warn = _log.warning if ctx is None else ctx.log
        for gap in given.gaps():
            warn(gap)
        goal = goal_text(self.mind, "" if ctx is None else ctx.task.goal)
        head = f"{goal}\n\nThe step: {task}\n\n"
        words = words_above_text(() if ctx is None else ctx.task.answers_above)
        prompt = head + briefing_text(None if ctx is None else ctx.task.briefing) + given.text + words
        prompt += cuts_text(() if ctx is None else ctx.task.cuts_above)
        matter = head + given.recording_key + words
        spending = (None if ctx is None else ctx.task.spending) or Spending()
        question = ModelQuestion(
            "run", "" if ctx is None else ctx.node, RUN, prompt, _returns(ctx),
            spending=lambda: spending, called=_ignore if ctx is None else ctx.called, matter=matter,
            link=None if ctx is None else AgentLink.in_node(ctx.task.proposer), pictures=given.pictures,
            rules="" if ctx is None else ctx.task.rules.text,
        )  # fmt: skip
        reader, memo = NoteReader(ctx), None
        if ctx is not None and ctx.task.memo is not None and question.form is str:
            from .memo import memo_for  # most tasks are below no answer

            memo = await asyncio.to_thread(memo_for, ctx, self.mind, reader, prompt, inputs, acts=self.acts)
        return await self._answer(question, given, reader, memo)

    @property
    def acts(self) -> bool:
        return False

    async def _answer(
        self,
        question: ModelQuestion,
        given: WholeInputs,
        reader: NoteReader,
        memo: Memo | None,
    ) -> Any:
        from .one_question import ask_once  # takes seconds to import, and may not be installed

        reader.catch_up()
        paragraphs = [] if memo is None else memo.earlier_texts(is_replayed=False)
        while True:
            notes = [notes_text(reader.notes)] if reader.notes else []
            answer = await ask_about(self.mind, _followed_by(question, [*paragraphs, *notes]), given, ask_once)
            if reader.look():
                continue
            if memo is None or not (objection := await memo.objection_to(answer)):
                return answer
            paragraphs.append(objection)


def _followed_by(question: ModelQuestion, paragraphs: Sequence[str]) -> ModelQuestion:
    if not paragraphs:
        return question
    text = "\n\n".join(paragraphs)
    return replace(question, prompt=f"{question.prompt}\n\n{text}", matter=f"{question.matter}\n\n{text}")


@dataclass(frozen=True)
class Works(Runs):
    """The `run` function of an `LLMAgent` with `does` or `tools`. Its calls are steps of the node."""

    agent: str
    does: str
    tools: tuple[Any, ...]
    calls: int

    @property
    def serial(self) -> bool:
        """Never, since each call reserves its tokens. One task that waits for a person would keep all others back."""
        return False

    @property
    def model(self) -> str:
        """The name of the model that is asked first."""
        return self.mind.endpoints[0].name

    @property
    def acts(self) -> bool:
        return has_action(self.tools)

    @property
    def acts_unasked(self) -> bool:
        return has_unasked_action(self.tools)

    @property
    def conditional_tools(self) -> tuple[str, ...]:
        return conditional_tools(self.tools)

    @property
    def tool_names(self) -> tuple[str, ...]:
        return names_of_tools(self.tools)

    async def _answer(
        self,
        question: ModelQuestion,
        given: WholeInputs,
        reader: NoteReader,
        memo: Memo | None,
    ) -> Any:
        instructions = f"{RUN}\nYou are {self.agent}. What you do: {self.does}" if self.does else RUN
        question = _followed_by(question, [] if memo is None else memo.earlier_texts(is_replayed=True))
        return await self.converse(replace(question, instructions=instructions), given, reader, supervisor=memo)

    async def converse(
        self,
        question: ModelQuestion,
        given: WholeInputs,
        reader: NoteReader,
        *,
        lab_tools: Sequence[Any] = (),
        supervisor: Supervisor | None = None,
    ) -> Any:
        """Let the model call the agent's tools, and `lab_tools`, until it answers."""
        # These take seconds to import, and pydantic-ai may not be installed.
        from .shared_toolsets import usable_here
        from .tool_loop import work

        def called(call: Call) -> None:
            is_step = question.link is not None and (call.requests > 0 or call.outcome is not CallOutcome.OVER_LIMIT)
            if not is_step:
                question.called(call)

        own = replace(question, prompt=reader.with_actions(question.prompt), called=called, link=None)
        async with usable_here(self.tools) as own_tools:
            tools = [*lab_tools, *own_tools]
            converse = partial(
                work, name=self.agent, tools=tools, calls=self.calls, reader=reader, supervisor=supervisor
            )
            return await ask_about(self.mind, own, given, converse)


def _ignore(call: Any) -> None:
    """Records nothing, for calls outside of a run."""


def _returns(ctx: Any) -> Any:
    """The schema of a node's result: its model, else the annotated return type of its function, else text."""
    if ctx is None or ctx.returns is not None or ctx.asked is None:
        return str if ctx is None or ctx.returns is None else ctx.returns
    try:
        kind = get_type_hints(ctx.asked).get("return", str)
    except Exception:  # an annotation may contain names that do not exist here
        return str
    return str if kind in (Any, object, type(None)) else kind
