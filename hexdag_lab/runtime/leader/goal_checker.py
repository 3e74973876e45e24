"""The leader calls a run's `done_when` in a thread, as it calls a queue's tests."""

from __future__ import annotations

import asyncio
import logging
import time
from collections.abc import Callable
from dataclasses import replace
from functools import partial
from typing import Any

from hexdag_lab.core.base.errors import HexdagError
from hexdag_lab.core.base.secrets import masked_text
from hexdag_lab.core.base.wording import shortened
from hexdag_lab.core.machine import messages as ms
from hexdag_lab.core.machine.discussion.goal_checks import answer_for, nodes_by_parameter
from hexdag_lab.core.machine.execution.attempts import awaits_goal_check
from hexdag_lab.core.machine.state import RunState
from hexdag_lab.core.proposals.goal_check import MAX_GOAL_REASON, RESULTS, DoneWhen, GoalCheck
from hexdag_lab.core.runs.failure import Failure
from hexdag_lab.core.runs.result_metrics import is_hidden
from hexdag_lab.runtime.artifacts.results import Results
from hexdag_lab.runtime.artifacts.shipping import Shipping
from hexdag_lab.runtime.thread import on_thread
from hexdag_lab.worker.queues import goal_answers, grading

from .case_checks import LiveStates, SendCommand, grading_context

RETRY_SECONDS = 1.0  #: until an answer is sent again that the store has not taken
_log = logging.getLogger(__name__)


class GoalChecker:
    """Checks the goals of a leader's runs, one check at a time for each run."""

    def __init__(self, shipping: Shipping, results: Results, states: LiveStates, send: SendCommand) -> None:
        self._shipping = shipping
        self._results = results
        self._states = states
        self._send = send
        self._busy_runs: set[str] = set()

    def follow(self, state: RunState, start_task: Callable[[Any], object]) -> None:
        """Begin the check that a new state waits for, if there is one."""
        if state.run not in self._busy_runs and awaits_goal_check(state):
            self._busy_runs.add(state.run)
            start_task(self._keep_checking(state.run))

    async def _keep_checking(self, run: str) -> None:
        """The results may change during a check, and then need another."""
        try:
            while (state := self._states().get(run)) is not None and awaits_goal_check(state):
                done_when = state.discussion.done_when
                assert done_when is not None
                check = await on_thread(partial(self._check, state, done_when), "hexdag-goal")
                await self._record(run, check, done_when)
        finally:
            self._busy_runs.discard(run)

    async def _record(self, run: str, check: GoalCheck, done_when: DoneWhen) -> None:
        """Keep sending the same answer, because another check may cost money."""
        while True:
            try:
                message = ms.RecordGoalCheck(time.time(), check, done_when)
                if await asyncio.wrap_future(self._send(run, message)) is True:
                    return
            except HexdagError as error:
                _log.warning("run %s: the check of its goal could not be stored, retrying: %s", run, error)
            if run not in self._states():
                return
            await asyncio.sleep(RETRY_SECONDS)

    def _check(self, state: RunState, done_when: DoneWhen) -> GoalCheck:
        nodes = nodes_by_parameter(state)
        try:
            function = self._shipping.load_function(done_when.code)
            arguments = self._arguments(state, nodes)
        except BaseException as error:  # loading runs the user's code; another leader may have what is missing
            reason = masked_text(f"{done_when.name} or a result cannot be loaded: {error!r}")
            return answer_for(state, None, shortened(reason, MAX_GOAL_REASON), is_postponed=True)
        context = grading_context(state, self._shipping, self._send)
        call = goal_answers.GoalCall(function)
        context = context._replace(max_reason=MAX_GOAL_REASON, ask=call.ask)
        is_private = any(is_hidden(state.nodes[name]) for names in nodes.values() for name in names)
        answer = grading.call_test(done_when.name, partial(function, **arguments), context, is_private=is_private)
        if answer.passed is not None:
            return answer_for(state, answer.passed, answer.why)
        failure = call.failure
        if failure is not None and is_private:  # its message and attributes may quote the result
            failure = Failure(failure.kind, "", types=failure.types)
        reason = f"{done_when.name} has no answer: {answer.why}"
        check = answer_for(state, None, reason, is_postponed=answer.is_postponed)
        return replace(check, is_score=call.is_score, failure=failure)

    def _arguments(self, state: RunState, nodes: dict[str, list[str]]) -> dict[str, Any]:
        read = self._results.reader(state.run)

        def result_of(name: str) -> Any:
            rec = state.nodes[name]
            return None if rec.result is None else read(name, rec.fence, rec.result)

        arguments: dict[str, Any] = {}
        for parameter, names in nodes.items():
            if parameter == RESULTS:
                arguments[parameter] = {name: result_of(name) for name in names}
            elif names:
                arguments[parameter] = result_of(names[0])
        return arguments
