"""`Memo`: one attempt in which a model that does not compute writes a text below an answer; see `core.machine.memos`.

The model is told once of numbers that no result above has. If the team has a reviewer, the text is then proposed as an
answer without code, and the attempt ends to wait for the vote.
"""

from __future__ import annotations

import asyncio
from typing import TYPE_CHECKING, Any

from hexdag_lab.agents.models.answer_turns import AnswerTurn
from hexdag_lab.agents.models.config import Mind
from hexdag_lab.agents.models.recordings import Tape
from hexdag_lab.agents.prompts.context import framed_whole
from hexdag_lab.agents.prompts.number_sources import readable_results, texts_as_seen
from hexdag_lab.core.base.errors import NoRetry, SchemaError
from hexdag_lab.core.base.frozen import FrozenDict
from hexdag_lab.core.base.secrets import masked_words
from hexdag_lab.core.base.written_numbers import unfound_numbers
from hexdag_lab.core.dag.answer import MAX_ANSWERS, CodeAnswer, notes_digest, text_digest
from hexdag_lab.core.dag.tasks import TITLE
from hexdag_lab.core.runs.attempt_kind import AttemptKind
from hexdag_lab.core.runs.computation import Computation, SentBack
from hexdag_lab.core.runs.files import NO_FILES
from hexdag_lab.core.runs.run import NodeState, Tried
from hexdag_lab.core.runs.sandbox import Sandbox, arguments_of
from hexdag_lab.serialization import stored, values
from hexdag_lab.serialization.original import plain_original
from hexdag_lab.serialization.preview import preview_of
from hexdag_lab.worker.context import RunContext
from hexdag_lab.worker.files.watch import with_declared_files
from hexdag_lab.worker.sandbox.answers import keep_blob
from hexdag_lab.worker.services import current_services

from .note_reader import NoteReader

if TYPE_CHECKING:
    from .answer_calls import AnswerCalls
    from .call_allowance import CallsLeft

MAX_NAMED = 40  #: numbers that the model is told of
UNFOUND_NUMBERS = """These numbers of your text are in no result above it: {numbers}
Take each from a result, or leave it out. Otherwise the reader sees it marked.
Now answer again, with the whole text. Repeat no action that you have taken."""
SENT_BACK = """Your text was sent back, for these reasons:
{objections}
Now answer again, with the whole text."""
PRESENT_TEXT = "Your earlier text for this step, which your answer replaces: {text}"


def memo_for(
    ctx: RunContext, mind: Mind, reader: NoteReader, prompt: str, inputs: dict[str, Any], *, acts: bool
) -> Memo | None:
    """Return None for a recording of 0.11 or earlier, which has neither the extra turn nor a vote."""
    if mind.rehearse is not None and Tape(mind.rehearse).predates(AnswerTurn("run", "", (), ())):
        return None
    return Memo(ctx, mind, reader, prompt, inputs, acts=acts)


class Memo:
    """Checks the replies of one attempt. It is the `Supervisor` of a conversation that is replayed.

    Args:
        ctx: The attempt.
        mind: Its models.
        reader: Its notes.
        prompt: The task, with the results that the node gets.
        inputs: Those results alone.
        acts: Whether the agent has tools that act. A no could not undo those actions, so there is no vote.
    """

    lab_tools: frozenset[str] = frozenset()
    is_finished = False

    def __init__(
        self, ctx: RunContext, mind: Mind, reader: NoteReader, prompt: str, inputs: dict[str, Any], *, acts: bool
    ) -> None:
        assert ctx.task.memo is not None
        self._ctx, self._mind, self._reader = ctx, mind, reader
        self._sources, self._services = ctx.task.memo, current_services.get()
        self._results = list(texts_as_seen(self._sources, readable_results(self._sources, self._read), inputs))
        self._conversation = text_digest(prompt)
        self._computation = computation = ctx.task.computation if ctx.task.kind is AttemptKind.NODE else None
        if acts and computation is not None and computation.answer is None:
            self._computation = None
        self._told_numbers: set[str] = set()
        self._is_told = False
        self._answers = 0
        self._cut_results: tuple[str, ...] = ()

    def _read(self, node: str) -> Any:
        result = self._sources.results[node]
        return None if result.where == "pool" else stored.read(result, self._services.fetch)

    def earlier_texts(self, *, is_replayed: bool) -> list[str]:
        """Return what the first prompt says of the texts that have had a vote. A replay meets its own ones again."""
        if (computation := self._computation) is None:
            return []
        paragraphs = []
        if (answer := computation.answer) is not None and answer.notes != notes_digest(self._ctx.task.notes.texts):
            paragraphs.append(PRESENT_TEXT.format(text=framed_whole(answer.words, "you")))
        own_texts = [text for text in computation.sent_back if text.conversation == self._conversation]
        other_texts = [text for text in computation.sent_back if text not in own_texts]
        if is_replayed:
            return [*paragraphs, *map(_sent_back_text, other_texts[-MAX_ANSWERS:])]
        self._answers = len(own_texts)
        for text in own_texts:
            self._told_numbers.update(self._unfound(text.source))
        return [*paragraphs, *map(_sent_back_text, computation.sent_back[-MAX_ANSWERS:])]

    async def review(self, reply: str, calls: AnswerCalls, allowance: CallsLeft) -> str:
        """Return what the model is told after a reply; empty if that is the result."""
        if allowance.left and (reminder := await self._reminder(reply)):
            return reminder
        if self._computation is not None:
            calls.check_evidence()
        self._cut_results = calls.cut_results
        objections = await self._propose(reply)
        allowance.renew()
        return objections

    async def objection_to(self, reply: str) -> str:
        """Like `review`, for a model that gets a single prompt, and so has to be shown its reply."""
        objection = await self._reminder(reply) or await self._propose(reply)
        return objection and f"{PRESENT_TEXT.format(text=framed_whole(reply, 'you'))}\n{objection}"

    def last_call_text(self) -> str:
        return ""

    async def _reminder(self, reply: str) -> str:
        """Name the numbers that were not found: each only once, and once for each text that goes to a vote."""
        numbers = await asyncio.to_thread(self._unfound, reply)
        if self._is_told or self._told_numbers.issuperset(numbers):
            return ""
        self._is_told = True
        self._told_numbers.update(numbers)
        return UNFOUND_NUMBERS.format(numbers="; ".join(numbers[:MAX_NAMED]))

    async def _propose(self, reply: str) -> str:
        """Propose a text that needs a vote, and end this attempt. After a send-back, return the voters' reasons."""
        ctx, computation = self._ctx, self._computation
        if computation is None or self._has_passed(computation, reply):
            return ""
        self._answers += 1
        self._is_told = False
        answer, tried = await asyncio.to_thread(self._answer, computation, reply)
        proposal = ctx.propose_answer(answer, tried, ctx.task.params.get(TITLE, ctx.node))
        decision = ctx.wait_for(proposal)
        if objections := computation.objections.get(proposal.id):
            return SENT_BACK.format(objections=framed_whole(objections, "voters"))
        if self._reader.look_ahead():  # a note has overtaken the vote, and comes with the next request
            return "Now answer again, with the whole text."
        raise NoRetry(SchemaError(f"its text was not accepted: {proposal.id} is {decision}"))

    def _unfound(self, text: str) -> tuple[str, ...]:
        asked = [*self._sources.asked, *self._reader.notes]
        return unfound_numbers(text, results=self._results, asked=asked, inputs=self._sources.inputs_text)

    def _has_passed(self, computation: Computation, reply: str) -> bool:
        """Whether the node has this very text as its answer already, so that a proposal would change nothing."""
        answer = computation.answer
        if answer is None or answer.words != reply:
            return False
        return answer.is_for(computation.question, self._reader.notes) and answer.has_inputs(computation.inputs)

    def _answer(self, computation: Computation, reply: str) -> tuple[CodeAnswer, Tried]:
        def keep(data: bytes) -> str:
            return keep_blob(self._ctx, self._services, data)

        original = plain_original(reply)
        result = original.kept() if original.size <= values.INLINE else stored.write(original, keep)
        preview = stored.keep(preview_of(reply)._asdict(), keep)
        files = with_declared_files(self._ctx.task, NO_FILES)
        answer = CodeAnswer(
            source="",
            words=reply,
            question=computation.question,
            notes=notes_digest(self._reader.notes),
            sandbox=arguments_of(Sandbox()),  # for code that somebody may add by an edit
            source_digest=text_digest(""),
            result_digest=result.sha256,
            inputs=FrozenDict({name: (mark.sha256, mark.fence) for name, mark in computation.inputs.items()}),
            number=self._answers,
            model=self._mind.endpoints[0].name,
            note_texts=tuple(map(masked_words, self._reader.notes)),
            conversation=self._conversation,
            unsupported=self._unfound(reply),
            is_memo=True,
            cut_results=self._cut_results,
        )
        return answer, Tried(NodeState.SUCCEEDED, 0, result=result, preview=preview, files=files)


def _sent_back_text(text: SentBack) -> str:
    objections = SENT_BACK.format(objections=framed_whole(text.objections, "voters"))
    return f"{PRESENT_TEXT.format(text=framed_whole(text.source, 'you'))}\n{objections}"
