"""`Analysis`: one attempt in which a model explores a node's inputs, and answers with a function and a few words.

The words come last, so they are written after the result is known. The answer is then proposed, and the attempt ends
to wait for the vote. After a yes, the node has its code and its result. If the answer is sent back, the next attempt
replays the conversation from the journal, and goes on with the voters' reasons.
"""

from __future__ import annotations

import asyncio
import inspect
import json
from contextlib import suppress
from typing import Any

from pydantic import PydanticUserError, TypeAdapter, ValidationError
from pydantic_ai import Tool

from hexdag_lab.agents.llm.asking import goal_text
from hexdag_lab.agents.llm.whole_inputs import WholeInputs
from hexdag_lab.agents.llm.working.answer_calls import AnswerCalls
from hexdag_lab.agents.llm.working.briefing_text import briefing_text, cuts_text
from hexdag_lab.agents.llm.working.call_allowance import CallsLeft
from hexdag_lab.agents.llm.working.note_reader import NoteReader
from hexdag_lab.agents.llm.working.runs import Works
from hexdag_lab.agents.llm.working.tool_loop import ANSWER_AGAIN
from hexdag_lab.agents.models.answer_turns import AnswerTurn
from hexdag_lab.agents.models.config import ModelQuestion
from hexdag_lab.agents.models.recordings import Tape
from hexdag_lab.agents.prompts.context import framed_whole
from hexdag_lab.agents.prompts.data_text import describe_inputs, shown_pictures_in
from hexdag_lab.core.base.errors import NoRetry, SchemaError
from hexdag_lab.core.base.frozen import FrozenDict
from hexdag_lab.core.base.secrets import masked_text, masked_words
from hexdag_lab.core.base.wording import shortened
from hexdag_lab.core.base.written_numbers import unfound_numbers
from hexdag_lab.core.dag.answer import MAX_ANSWERS, CodeAnswer, notes_digest, steer_call, text_digest
from hexdag_lab.core.dag.assumptions import assumptions_in
from hexdag_lab.core.dag.code.proposed_text.answer_function import python_name
from hexdag_lab.core.dag.deciding import following
from hexdag_lab.core.dag.tasks import TEXT, TITLE, do_task
from hexdag_lab.core.runs.attempt import Spending
from hexdag_lab.core.runs.computation import KEEP_TOOL, OLD_TRY_TOOL, TRY_TOOL, rows_digest
from hexdag_lab.core.runs.inputs import names_no_input
from hexdag_lab.core.runs.run import Tried
from hexdag_lab.core.runs.sandbox import arguments_of
from hexdag_lab.worker.code_inputs import Secret
from hexdag_lab.worker.context import context
from hexdag_lab.worker.files.watch import note_sandbox_files
from hexdag_lab.worker.reporter.agent_link import AgentLink
from hexdag_lab.worker.sandbox.answer_inputs import inputs_for_code
from hexdag_lab.worker.sandbox.answers import return_type
from hexdag_lab.worker.sandbox.source_texts import source_texts
from hexdag_lab.worker.services import current_services
from hexdag_lab.worker.surroundings.notices import warn_user

from . import prompts
from .assumption_checks import dropped_assumptions
from .prompts import DOES
from .tries import TriedFunction, Tries

MAX_ACTION = 400  #: characters of the line about one action
MAX_QUOTED = 80  #: characters of a reply in an error
MAX_CLOSED = 10  #: files that the log names as closed
CALLS_TO_DEFINE = 2  #: one for the try, and one for the words
NO_CODE = TriedFunction(source="", outcome="", pictures=(), tried=None)


class Analysis:
    """One attempt of a node whose agent computes. It is the `Supervisor` of its conversation."""

    def __init__(self, agent: Works, given: dict[str, Any]) -> None:
        """This reads all inputs, and may take a while."""
        ctx = context()
        assert ctx.task.computation is not None
        self._agent, self._ctx, self._computation = agent, ctx, ctx.task.computation
        self._is_task = ctx.asked is do_task
        self._question = given[TEXT] if self._is_task else inspect.cleandoc(ctx.asked.__doc__ or ctx.node)
        inputs = inputs_for_code(ctx, given)
        self._inputs = inputs.values
        self._tries = Tries(ctx, current_services.get(), inputs)
        self._tell_of_missing_inputs(inputs.withheld)
        self._inputs_text = describe_inputs(self._inputs, source_texts(self._tries.scratch, self._tries.given))
        self._pictures = shown_pictures_in(self._inputs)
        self._reader = NoteReader(ctx)
        self._checks_rules = bool(ctx.task.rules.changes)  # its answer was written before they changed
        self._wants_to_keep = False
        self.lab_tools = frozenset({TRY_TOOL, KEEP_TOOL} if self._checks_rules else {TRY_TOOL})
        self._present: TriedFunction | None = None  # the code that the node has already
        self._is_reminded = False
        self._explained_failure = 0  # how many definitions there were when the model was last told which one stands
        self._replies = 0
        self._has_heard_of_numbers = False
        self._corrected_reply = 0  # see `AnswerTurn`
        self._answers = 0
        self._conversation = ""  # known once the present code has run

    def _tell_of_missing_inputs(self, withheld: dict[str, Secret]) -> None:
        ctx = self._ctx
        for name, secret in withheld.items():
            text = f"{self._agent.agent} does not get {name} for {ctx.node}, because {secret.problem('it')}"
            text += f"; {secret.fix}"
            ctx.log(text)
            # A task that gets all inputs also meets the keys that are meant for other nodes.
            if secret.place is not None or not names_no_input(ctx.dag.entries[ctx.node]):
                warn_user(text)
        closed = [pair for contents in self._tries.given.contents.values() for pair in contents.withheld.items()]
        for path, reason in closed[:MAX_CLOSED]:
            ctx.log(f"{self._agent.agent} cannot read {path}, which {reason}")

    async def run(self) -> Any:
        """Ask the model. Return only if it repeats the words without code that have passed: they are the result."""
        ctx, pictures = self._ctx, self._pictures
        answer = self._computation.answer
        if answer is not None and answer.source:  # new words are written for what the code returns now
            self._present = await asyncio.to_thread(self._tries.call_present_code, answer.source)
            pictures = (*self._present.pictures, *pictures)
        step_text = self._step_text()
        self._conversation = text_digest("\n".join([step_text, *self._tries.matter]))
        spending = ctx.task.spending or Spending()
        question = ModelQuestion(
            "run",
            ctx.node,
            self._instructions(),
            self._prompt(step_text),
            spending=lambda: spending,
            called=ctx.called,
            link=AgentLink.in_node(ctx.task.proposer),
            pictures=pictures,
            answer_turn=self._answer_turn,
            old_tools={OLD_TRY_TOOL: TRY_TOOL},
            rules=ctx.task.rules.text,
        )
        no_inputs = WholeInputs({}, reader=self._agent.mind)
        tools: list[Any] = [self._tries.toolset]
        if self._checks_rules:
            tools.append(Tool(self._keep_answer, name=KEEP_TOOL, description=prompts.KEEP_TOOL))
        words = await self._agent.converse(question, no_inputs, self._reader, lab_tools=tools, supervisor=self)
        if self.is_finished:
            ctx.keep_answer()
        note_sandbox_files(self._tries.read_files)
        return self._as_result(words)

    def _answer_turn(self) -> AnswerTurn:
        answer = self._computation.answer
        notes = tuple(self._reader.notes)
        follows_words = answer is not None and not answer.source
        turn = AnswerTurn("run", self._question, tuple(self._inputs), notes, follows_words=follows_words)
        return turn._replace(checks_rules=self._checks_rules, corrected_reply=self._corrected_reply)

    # -- the prompt

    def _instructions(self) -> str:
        agent = self._agent
        if agent.does == DOES:
            return prompts.INSTRUCTIONS
        return f"{prompts.INSTRUCTIONS}\nYou are {agent.agent}. What you do: {agent.does}"

    def _prompt(self, step_text: str) -> str:
        task, mind = self._ctx.task, self._agent.mind
        goal = "" if task.goal == self._question else task.goal
        parts = [goal_text(mind, goal)] if goal or mind.goal else []
        # This conversation's own send-backs are later messages of it. In its prompt they would stop its replay.
        sent_back = [answer for answer in self._computation.sent_back if answer.conversation != self._conversation]
        parts.append(step_text)
        parts += map(prompts.sent_back_text, sent_back[-MAX_ANSWERS:])
        return "\n\n".join(parts)

    def _step_text(self) -> str:
        """Return the question, its inputs, and how to answer."""
        task = self._ctx.task
        parts = [f"Question: {self._question}"]
        if (briefing := task.briefing) is not None:
            follow_up = "" if briefing.question == self._question else briefing.question
            parts.append(briefing_text(briefing._replace(question=follow_up)).strip())
        if self._inputs:
            parts.append(framed_whole(self._inputs_text, "inputs"))
        parts += map(prompts.answer_above_text, task.answers_above)
        parts.append(cuts_text(task.cuts_above).strip())
        if (answer := self._computation.answer) is not None:
            present = self._present or NO_CODE
            has_lost_note = not set(answer.note_texts) <= set(map(masked_words, task.notes.texts))
            may_stay = present.tried is not None and not has_lost_note and not self._checks_rules
            parts += prompts.present_answer_text(answer, present.outcome, may_stay=may_stay)
            parts.append(prompts.NOTE_IS_REMOVED if has_lost_note else "")
        kind = return_type(self._ctx)
        returns = prompts.ANY_RESULT if kind is Any else _type_text(kind)
        parts.append(prompts.HOW_TO_ANSWER.format(first_line=self._tries.first_line, returns=returns))
        if (name := python_name(self._ctx.node)) in self._inputs:
            parts.append(prompts.HIDES_INPUT.format(name=name))
        text = "\n\n".join(filter(None, parts))
        lines = [text, prompts.ASSUMPTIONS, *prompts.known_assumptions_text(self._computation.assumptions)]
        lines += [prompts.date_text(self._computation.asked_at), prompts.libraries_text()]
        if self._checks_rules:  # last, since it overrides the request to define a function
            lines += ["", prompts.RULES_HAVE_CHANGED.format(changes="\n".join(task.rules.changes))]
        return "\n".join(lines)

    # -- the model's replies

    async def review(self, reply: str, calls: AnswerCalls, allowance: CallsLeft) -> str:
        """Return what the model is told after a reply; empty if those words are the result."""
        self._replies += 1
        if self._repeats_checked_answer(reply):  # a proposal would change nothing
            self._wants_to_keep = True
            return ""
        if (definition := self._standing_definition()) is None:
            if reminder := self._ask_for_function(allowance):
                return reminder
            if self._has_passed(reply):  # a proposal would change nothing
                return ""
            definition = self._tries.without_code(self._as_result(reply))
        if allowance.left and (corrections := self._corrections(definition, reply)):
            return "\n".join([*corrections, prompts.REPLY_AGAIN])
        calls.check_evidence(has_inputs=bool(self._inputs))
        tried = await asyncio.to_thread(self._tries.result_to_propose, definition)
        objections = self._propose(definition, tried, reply, calls)
        allowance.renew()
        return objections

    def last_call_text(self) -> str:
        return "\n".join(filter(None, [self._news_of_failure(), prompts.LAST_CALL]))

    def _definitions(self) -> list[TriedFunction]:
        return [*filter(None, [self._present]), *self._tries.definitions]

    def _standing_definition(self) -> TriedFunction | None:
        """The last one that has worked."""
        return next((each for each in reversed(self._definitions()) if each.tried is not None), None)

    def _news_of_failure(self) -> str:
        """If the latest definition has failed, say once which one stands. The model may believe in the failed one."""
        definitions, standing = self._definitions(), self._standing_definition()
        if standing is None or standing is definitions[-1] or self._explained_failure == len(definitions):
            return ""
        self._explained_failure = len(definitions)
        return prompts.EARLIER_FUNCTION_STANDS.format(source=standing.source.rstrip(), outcome=standing.outcome)

    def _corrections(self, definition: TriedFunction, words: str) -> list[str]:
        """Return what the model is told once of its words. All of it shares one turn."""
        corrections = [news] if (news := self._news_of_failure()) else []
        numbers = () if self._has_heard_of_numbers else self._unfound_numbers(definition, words)
        if numbers and (corrections or self._add_turn()):
            self._has_heard_of_numbers = True
            corrections.append(prompts.UNFOUND_NUMBERS.format(numbers="; ".join(numbers)))
        return corrections

    def _add_turn(self) -> bool:
        """Add a turn for a correction, unless a rehearsal lacks it. That may have other data, or be from 0.11."""
        turn = self._answer_turn()._replace(corrected_reply=self._replies)
        recording = self._agent.mind.rehearse
        if recording is not None and not Tape(recording).has_conversation(turn):
            return False
        self._corrected_reply = self._replies
        return True

    def _unfound_numbers(self, definition: TriedFunction, words: str) -> tuple[str, ...]:
        if not definition.source:  # its words are its result, which screens mark as not computed
            return ()
        task = self._ctx.task
        asked = [task.goal, self._question, *self._reader.notes, task.rules.text, self._agent.mind.instructions]
        # The screen shows these beside the words, which may well name a threshold such as "90 days".
        asked += (each.option for each in assumptions_in(definition.source, task.node).values())
        return unfound_numbers(words.strip(), results=[definition.outcome], asked=asked, inputs=self._inputs_text)

    def _ask_for_function(self, allowance: CallsLeft) -> str:
        may_remind = not self._is_reminded and allowance.left >= CALLS_TO_DEFINE
        self._is_reminded = True
        if self._present is not None and may_remind:
            return prompts.PRESENT_CODE_FAILS
        if self._present is not None:  # words must not take the place of a value that the nodes below compute with
            problem = f"the code of {self._ctx.node} fails on its inputs, and {self._agent.agent} has not repaired it"
            fix = f"say what has changed, with {steer_call(self._ctx.task.run, self._ctx.node)}"
            raise NoRetry(SchemaError(f"{problem}; {fix}"))
        if not may_remind:
            return ""
        form = "" if return_type(self._ctx) in (Any, str) else prompts.AS_JSON
        return prompts.NO_FUNCTION.format(first_line=self._tries.first_line, form=form)

    def _has_passed(self, words: str) -> bool:
        """Whether the node has these very words as its answer, for the same question, notes, inputs and sandbox."""
        computation = self._computation
        answer = computation.answer
        if answer is None or answer.words != words.strip() or answer.sandbox != arguments_of(computation.sandbox):
            return False
        return answer.is_for(computation.question, self._reader.notes) and answer.has_inputs(computation.inputs)

    def _as_result(self, words: str) -> Any:
        """Return the words of a model that has defined no function, as a value of the node's return type."""
        kind = return_type(self._ctx)
        if kind in (Any, object, str):
            return words.strip()
        with suppress(PydanticUserError):  # such as a table, which has no form in words
            adapter = TypeAdapter(kind)
            with suppress(ValidationError):
                return adapter.validate_json(words)
            with suppress(ValidationError):
                return adapter.validate_python(words)
        problem = f"{self._agent.agent} has defined no function, and its reply {shortened(words, MAX_QUOTED)!r}"
        fix = f"ask for code with {steer_call(self._ctx.task.run, self._ctx.node)}, or use a stronger model"
        raise SchemaError(f"{problem} does not fit the return type {inspect.formatannotation(kind)}; {fix}")

    # -- an answer from before the rules changed

    @property
    def is_finished(self) -> bool:
        return self._wants_to_keep and self._can_keep()

    async def _keep_answer(self, reason: str = "") -> str:  # people read the reason in the conversation
        """This is no step, since it has no effect of its own. A replay of the model's call repeats it."""
        self._wants_to_keep = True
        return prompts.IS_KEPT if self._can_keep() else prompts.CANNOT_KEEP

    def _can_keep(self) -> bool:
        answer = self._computation.answer
        has_failed = self._present is not None and self._present.tried is None
        return answer is not None and not has_failed and answer.is_for(self._computation.question, self._reader.notes)

    def _repeats_checked_answer(self, words: str) -> bool:
        answer, definition = self._computation.answer, self._standing_definition() or NO_CODE
        if answer is None or not self._checks_rules or not self._can_keep():
            return False
        return definition.source == answer.source and self._has_passed(words)

    # -- the answer

    def _propose(self, definition: TriedFunction, tried: Tried, words: str, calls: AnswerCalls) -> str:
        """Propose an answer, and end this attempt. In the attempt after a send-back, return the voters' reasons."""
        ctx = self._ctx
        self._answers += 1
        title = ctx.task.params.get(TITLE, ctx.node) if self._is_task else ctx.node
        proposal = ctx.propose_answer(self._answer(definition, words, calls), tried, title)
        decision = ctx.wait_for(proposal)
        if objections := self._computation.objections.get(proposal.id):
            sent_back = prompts.SENT_BACK if definition.source else prompts.WORDS_SENT_BACK
            return sent_back.format(objections=framed_whole(objections, "voters"))
        if self._reader.look_ahead():  # a note has overtaken the vote, and comes with the next request
            return ANSWER_AGAIN
        raise NoRetry(SchemaError(f"its answer was not accepted: {proposal.id} is {decision}"))

    def _answer(self, definition: TriedFunction, words: str, calls: AnswerCalls) -> CodeAnswer:
        assert definition.tried is not None
        assert definition.tried.result is not None
        computation = self._computation
        tools = calls.used_tools
        actions = [_action_text(call.tool_name, call.args_as_json_str()) for call in calls.actions_taken]
        actions[:0] = (masked_text(action.call) for action in self._ctx.task.notes.actions)
        if (earlier := computation.answer) is not None:
            tools = [*earlier.other_tools, *tools]
            actions = [*earlier.actions, *actions]
        answer = CodeAnswer(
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
            other_tools=tuple(dict.fromkeys(tools)),
            actions=tuple(dict.fromkeys(actions)),
            reads_no_input=self._tries.reads_no_input(definition),
            model=self._agent.model,
            figures_digest=definition.figures_digest,
            note_texts=tuple(map(masked_words, self._reader.notes)),
            conversation=self._conversation,
            rows_digest=rows_digest(definition.tried.result, definition.tried.files),
            dropped=dropped_assumptions(definition.source, self._ctx.node, computation.answer),
            unsupported=self._unfound_numbers(definition, words),
            cut_results=calls.cut_results,
        )
        return following(answer, self._ctx.node, computation.assumptions)


def _action_text(tool: str, arguments: str) -> str:
    return shortened(masked_text(f"{tool}({arguments})"), MAX_ACTION)


def _type_text(kind: Any) -> str:
    """Return a return type for a prompt. The sandbox lacks the user's classes, so a model's fields come as a dict."""
    with suppress(PydanticUserError):
        schema = TypeAdapter(kind).json_schema()
        if "properties" in schema or "$defs" in schema:
            return f"plain data with the schema {json.dumps(schema)}"
    return f"a value of the type {inspect.formatannotation(kind)}"
