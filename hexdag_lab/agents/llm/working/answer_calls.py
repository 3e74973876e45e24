"""`AnswerCalls`: runs the calls of each answer of a model in their order, and decides what becomes of their errors.

The model reads the error of a read-only call, and goes on. Any other error fails the node, but only after the running
calls have ended, and after a last look at the notes. If that look gets a note, the model reads the error with it. So
a task that fails and then gets a note goes on from its error, and knows all that it has done. A reply does not count
if no tool has given a result, and the source of one could not be asked.
"""

from __future__ import annotations

import asyncio
from collections import deque
from collections.abc import Awaitable, Callable, Mapping
from functools import partial
from typing import Any

from pydantic_ai import ApprovalRequired, CallDeferred, ModelRetry, RunContext, ToolReturn
from pydantic_ai.messages import ModelResponse, ToolCallPart, ToolReturnPart
from pydantic_ai.toolsets import ToolsetTool

from hexdag_lab.agents.llm.whole_inputs import WholeInputs
from hexdag_lab.agents.models.config import Mind
from hexdag_lab.agents.models.requests import CUT_RESULTS
from hexdag_lab.core.base.errors import CallRejected, HexdagError
from hexdag_lab.core.base.secrets import HIDDEN
from hexdag_lab.core.machine.answers import cut_text
from hexdag_lab.core.runs.run import is_final
from hexdag_lab.core.runs.steps import StepIntent
from hexdag_lab.model_calls.exchange import wait_async
from hexdag_lab.worker.failures import failure_of
from hexdag_lab.worker.files.audit_hook import current_accesses
from hexdag_lab.worker.steps.call_order import CallNotRun, CallOrder, CallTurn
from hexdag_lab.worker.steps.outcomes import error_line
from hexdag_lab.worker.steps.scope import StepScope, current_scope

from .note_reader import NoteReader
from .settled_calls import match_steps, replay_without_tool
from .tool_results import result_for_model


class AnswerCalls:
    """The calls of one task. `actions` names the tools that may act. No model reads an error of `lab_tools`."""

    def __init__(self, mind: Mind, reader: NoteReader, actions: frozenset[str], lab_tools: frozenset[str]) -> None:
        self._mind, self._reader = mind, reader
        self._actions, self._lab_tools = actions, lab_tools
        self._turns: list[tuple[ToolCallPart, CallTurn]] = []  # of all answers, in their order
        self._scope = current_scope()  # None if the agent is called by hand
        self._order: CallOrder | None = None
        self._expected = deque[ToolCallPart]()
        self._settled: dict[str, StepIntent] = {}  # by the id of a call
        self.tools: Mapping[str, ToolsetTool[None]] = {}  # as of the latest request
        self._errors: dict[str, str] = {}  # the latest of each read-only tool
        self._unavailable: dict[str, str] = {}  # the latest that shows that its source could not be asked
        self._succeeded = set[str]()
        self._cut_results = set[str]()

    def expect(self, response: ModelResponse) -> None:
        """The model has answered, with or without calls."""
        calls = response.tool_calls
        self._cut_results.update((response.metadata or {}).get(CUT_RESULTS, ()))
        if self._order is not None:
            self._order.close()
        self._order = None if self._scope is None else CallOrder(self._scope, self._reader.looks)
        self._expected = deque(calls)
        recorder = None if self._scope is None else self._scope.calls
        self._settled = {} if recorder is None else match_steps(calls, recorder.settled_calls)

    async def replay_outdated(self) -> dict[str, ToolReturnPart]:
        """Replay the settled calls that the agent's present tools would refuse. Return their results by their ids."""
        results = {}
        outdated = [call for call in self._expected if call.tool_call_id in self._settled and not self._fits(call)]
        for call in outdated:
            assert self._order is not None
            self._expected.remove(call)
            turn = self._order.add()
            turn.settled_as = step = self._settled[call.tool_call_id]
            result = await self._run_in_turn(call.tool_name, partial(replay_without_tool, step), turn, None)
            content, facts = (result, None) if isinstance(result, str) else (result.return_value, result.metadata)
            results[call.tool_call_id] = ToolReturnPart(call.tool_name, content, call.tool_call_id, metadata=facts)
        return results

    def _fits(self, call: ToolCallPart) -> bool:
        if call.tool_name not in self.tools:
            return False
        try:
            self.tools[call.tool_name].args_validator.validate_json(call.args_as_json_str())
        except ValueError:
            return False
        return True

    async def run(self, name: str, call: Callable[[], Awaitable[Any]], ctx: RunContext[None]) -> ToolReturn | str:
        """Make one of those calls, and return what the model reads of it. Raises what is to fail the node."""
        if self._order is None:
            return result_for_model(name, await call(), self._mind)
        turn = self._turn_for(self._order, ctx.tool_call_id)
        turn.settled_as = self._settled.get(ctx.tool_call_id or "")
        return await self._run_in_turn(name, call, turn, ctx)

    async def _run_in_turn(
        self, name: str, call: Callable[[], Awaitable[Any]], turn: CallTurn, ctx: RunContext[None] | None
    ) -> ToolReturn | str:
        with turn.taken():
            try:
                result = await call()
                self._succeeded.add(name)
                return result_for_model(name, result, self._mind, is_read_only=turn.is_action is False)
            except CallNotRun as skip:
                turn.is_skipped = True
                return str(skip)
            except CallRejected as rejection:  # the model's tool has called a marked one
                return str(rejection)
            except Exception as error:
                if name in self._lab_tools:
                    await self._end_answer(turn)
                    raise
                line = _error_line(error, turn)
                if turn.is_action is False:
                    self._errors[name] = line
                    if turn.outcome is not None and turn.outcome.is_unavailable:
                        self._unavailable[name] = line
                if ctx is not None and _is_for_framework(error, ctx):
                    if isinstance(error, ModelRetry) and HIDDEN in line:  # the error itself has the key
                        raise ModelRetry(line) from None
                    raise
                if _fails_node(error, turn) and not await self._gets_note(turn):
                    raise
                return _error_text(name, line, turn)

    @property
    def used_tools(self) -> list[str]:
        """The names of the agent's own tools from which the model has got a result."""
        return sorted(self._succeeded - self._lab_tools)

    @property
    def cut_results(self) -> tuple[str, ...]:
        """The names of the agent's own tools of whose results the model has got only a part."""
        return tuple(sorted(self._cut_results - self._lab_tools))

    @property
    def actions_taken(self) -> list[ToolCallPart]:
        """The calls that have acted, or may have."""
        return [call for call, turn in self._turns if turn.is_action and _may_have_acted(turn)]

    def check_evidence(self, *, has_inputs: bool = True) -> None:
        """Call this before a reply counts. A model that could not look something up may have made it up.

        Without inputs, a try of the model's own code is no evidence: it returns what the model has written.

        Raises:
            HexdagError: If no tool has given a result, and the source of one was down or closed to it.
        """
        if self._scope is None:
            return
        has_evidence = bool(self._succeeded if has_inputs else self.used_tools)
        if self._unavailable and not has_evidence:
            name, line = min(self._unavailable.items())
            problem = f"no tool has given a result, so the model's reply rests on nothing: {name} has raised"
            # An agent keeps the tools that it was added with, and the globals that they had then.
            fix = "Fix that, and retry the task. If you change the tool or a global, first add its agent again"
            raise HexdagError(f"{problem} {_shown_error(line, self._scope)}. {fix}")
        if self.cut_results and (accesses := current_accesses()) is not None:
            accesses.cut_results.update(self.cut_results)
            self._scope.attempt.log(cut_text(self._scope.label, self.cut_results))  # it names an item or a case
        for name in sorted(self._errors.keys() - self._succeeded):
            error = _shown_error(self._errors[name], self._scope)
            problem = f"{self._scope.label} has a result, but each of its calls of {name} has raised"
            fix = "Check that result, or raise hx.NoRetry in the tool to fail the task"
            self._scope.warn(f"{problem}, the last with {error}. {fix}", topic=f"failed at {name}")

    def _turn_for(self, order: CallOrder, call_id: str | None) -> CallTurn:
        """pydantic-ai starts the calls in their order, and leaves out those whose arguments are invalid."""
        while self._expected:
            call = self._expected.popleft()
            if call.tool_call_id == call_id:
                turn = order.add()
                self._turns.append((call, turn))
                return turn
            if call.tool_name in self._actions:
                order.add_invalid_action()
        return order.add()

    async def _gets_note(self, failed: CallTurn) -> bool:
        await self._end_answer(failed)
        return bool(self._reader.look_ahead())

    async def _end_answer(self, failed: CallTurn) -> None:
        """Wait for the calls that run, and begin no other. To cancel an action would leave its outcome unknown."""
        order = failed.order
        order.halt()
        failed.end()
        await asyncio.sleep(0)  # an error may come before the later calls have started
        for turn in order.turns:
            await wait_async(turn.ended)


def _shown_error(line: str, scope: StepScope) -> str:
    if scope.attempt.is_private:  # the message may quote the data, and models read the log
        return line.partition(":")[0]
    return line.rstrip(".")


def _may_have_acted(turn: CallTurn) -> bool:
    outcome = turn.outcome
    return outcome is not None and (outcome.state in ("done", "unknown") or bool(outcome.doubt))


def _is_for_framework(error: Exception, ctx: RunContext[None]) -> bool:
    """Whether pydantic-ai goes on after an error. MCP servers' errors come as `ModelRetry`, of which it allows few."""
    if isinstance(error, ModelRetry):
        return not ctx.last_attempt
    # `ToolFailed` is known by its name, since our oldest pydantic-ai may lack it.
    return isinstance(error, ApprovalRequired | CallDeferred) or type(error).__name__ == "ToolFailed"


def _fails_node(error: Exception, turn: CallTurn) -> bool:
    if turn.is_action is not False or turn.has_result or isinstance(error, HexdagError):
        return True
    # A retry would not mend a replayed error, and the conversation has to go on as it did.
    return not turn.is_replay and _would_be_retried(error, turn.order.scope)


def _would_be_retried(error: Exception, scope: StepScope) -> bool:
    task = scope.attempt.task
    retries_left, retry_on = task.retries_left, task.retry_on
    if task.each is not None:
        failures = 0 if scope.calls is None else scope.calls.failures
        retries_left = task.each.retries - failures
        retry_on = task.each.retry_on
    return retries_left > 0 and not is_final(failure_of(error), retry_on)


def _error_line(error: Exception, turn: CallTurn) -> str:
    """The journal's line, if it has one. A replayed exception has stars for its keys, and would read otherwise."""
    outcome = turn.outcome
    if outcome is not None and outcome.state == "raised" and outcome.value is not None:
        return outcome.error
    return error_line(error)


def _error_text(name: str, line: str, turn: CallTurn) -> str:
    """Return what the model reads of an error. It is marked as data, because it may quote a stranger's page."""
    heading = "This call has failed."
    if turn.has_result:
        heading = "This call has run, but its result cannot be shown."
    elif turn.outcome is not None and turn.outcome.doubt:
        heading = "This call has failed, but it may have acted all the same."
    return f"{heading}\n{WholeInputs({name: line}).text}"
