"""`ItemCaller`: calls a map's function, or its `on_error`, for one item. Whatever they raise becomes an outcome."""

from __future__ import annotations

import asyncio
import inspect
from collections.abc import Awaitable, Callable, Iterator, Mapping
from contextlib import contextmanager
from contextvars import copy_context
from dataclasses import replace
from functools import partial
from typing import Any

from hexdag_lab.core.base.errors import NoRetry, UnboundParameter
from hexdag_lab.core.base.wording import listed
from hexdag_lab.core.dag.wiring import no_item_parameter
from hexdag_lab.core.runs.budget import OVER_BUDGET
from hexdag_lab.core.runs.items import MapInstructions
from hexdag_lab.core.runs.run import Failure, is_final
from hexdag_lab.pickling.ship import LoadedCode, is_async
from hexdag_lab.serialization.content_ids import UNSTABLE
from hexdag_lab.serialization.item_keys import key_text
from hexdag_lab.support.step_handles import StepTracker
from hexdag_lab.worker.agent_node import Given
from hexdag_lab.worker.calls import call_callback, named_arguments, validated_input, validated_output, with_positional
from hexdag_lab.worker.context import RunContext
from hexdag_lab.worker.failures import failure_of
from hexdag_lab.worker.files.audit_hook import Accesses
from hexdag_lab.worker.process.timeout import RunningCall, call_with_timeout
from hexdag_lab.worker.services import WorkerServices
from hexdag_lab.worker.steps.own_timeouts import is_own_timeout, needs_unpaced_pass, warn_of_questions
from hexdag_lab.worker.steps.scope import StepScope

from .outcomes import LISTENING, ItemOutcome, MapItem
from .shared_objects import SharedObjects
from .threads import Threads
from .whole_dicts import advice_on_whole_dicts

WaitClock = Callable[[], float]
"""Returns the seconds for which an item has waited for people or money."""


def item_parameter(loaded: LoadedCode, node: str, source: str, others: Mapping[str, Any]) -> str:
    """Return the parameter that gets the item. `others` are the remaining arguments. Raises `UnboundParameter`."""
    named = [
        param for param in loaded.parameters.values() if param.kind not in (param.VAR_KEYWORD, param.VAR_POSITIONAL)
    ]
    if any(param.name == source for param in named):
        return source
    free = [param.name for param in named if param.default is param.empty and param.name not in others]
    if not free:
        raise no_item_parameter(node, source)
    if len(free) > 1:
        text = f"{node}: {listed(free)} have no value, and only one can get the item"
        raise UnboundParameter(f"{text}; name that one {source!r}, and fill the others")
    return free[0]


def runs_on_loop(fn: Callable[..., Any]) -> bool:
    """Return whether calling a function only makes a coroutine, also if an agent runs the node."""
    return is_async(fn.run if isinstance(fn, Given) else fn)


class ItemCaller:
    """Calls the code of one attempt. Each call must be made in a task of the item's own.

    Args:
        arguments: Returns the arguments of the function for an item.
        on_pass: Called when an item begins a pass.
        accesses: Those of the attempt, which get the files of each item.
    """

    def __init__(
        self,
        loaded: LoadedCode,
        each: MapInstructions,
        ctx: RunContext,
        *,
        arguments: Callable[[MapItem], dict[str, Any]],
        node_scope: StepScope,
        on_pass: Callable[[MapItem, StepTracker], None],
        threads: Threads,
        accesses: Accesses,
        world: WorkerServices,
    ) -> None:
        self._loaded, self._timeout, self._ctx, self._task = loaded, each.timeout, ctx, ctx.task
        self._arguments, self._threads, self._accesses = arguments, threads, accesses
        self._world, self._node_scope, self._on_pass = world, node_scope, on_pass
        self._each = each
        self._runs_on_loop = runs_on_loop(loaded.fn)
        self._shared = SharedObjects(loaded.fn, ctx.task.node, node_scope.attempt.notify)

    async def call(self, item: MapItem, failures: int) -> ItemOutcome | None:
        """Call the function for an item that has failed this many times. Return None if it has to wait for money."""

        def call_function(arguments: dict[str, Any]) -> Any:
            arguments = validated_input(self._loaded, self._task, arguments)
            positional, named = with_positional(self._loaded.fn, self._task.positional, arguments)
            return self._loaded.fn(*positional, **named)

        return await self._outcome(item, failures, call_function, self._runs_on_loop)

    async def rescue(self, item: MapItem, failures: int, failed: ItemOutcome) -> ItemOutcome | None:
        """Return what `on_error` makes of an item's last failure; without one, that failure."""
        on_error, failure = self._loaded.on_error, failed.failure
        if on_error is None or failure is None or failure is self._shared.failure:
            return failed

        def call_on_error(arguments: dict[str, Any]) -> Any:
            arguments = named_arguments(self._loaded, self._task, arguments)
            return call_callback(on_error, self._loaded.fn, arguments, failure)

        outcome = await self._outcome(item, failures, call_on_error, is_async(on_error), is_rescue=True)
        if outcome is None or outcome is LISTENING:
            return outcome
        if outcome.failure is None:
            return outcome._replace(state="rescued", failure=failure)
        message = f"{outcome.failure.message} (in on_error, after {failure})"
        return outcome._replace(failure=replace(outcome.failure, message=message))

    async def _outcome(
        self,
        item: MapItem,
        failures: int,
        call: Callable[[dict[str, Any]], Any],
        on_loop: bool,
        *,
        is_rescue: bool = False,
        skips_pace: bool = False,
    ) -> ItemOutcome | None:
        """Runs `call` for an item in a scope of its own, and returns the outcome; None if the item was interrupted."""
        scope = self._scope_of(item, failures + is_rescue)
        scope.path = (key_text(item.key), failures + is_rescue)
        if scope.calls is not None:
            scope.calls.skips_pace = skips_pace
        arguments = self._arguments(item)
        self._ctx.of_item(item.key, arguments, failures, scope)
        with scope.entered(), self._shared.running(item.value):
            if (known_failure := self._shared.failure) is not None:
                return ItemOutcome("failed", failure=known_failure)
            outcome, has_timed_out = await self._call_item(item, call, arguments, on_loop, scope.waited)
            if has_timed_out:
                warn_of_questions(scope, has_timed_out=True)
        if self._shared.failure is not None:  # its value may be another item's
            return ItemOutcome("failed", failure=self._shared.failure)
        if needs_unpaced_pass(scope, has_timed_out=has_timed_out):
            unpaced = await self._outcome(item, failures, call, on_loop, is_rescue=is_rescue, skips_pace=True)
            if not self._loses_retries(unpaced, failures):
                return unpaced
        if scope.calls is not None and scope.calls.is_over_budget:
            return ItemOutcome("failed", failure=Failure(OVER_BUDGET, scope.calls.refusal, final=True))
        if scope.attempt.signal is not None or (scope.recorder is not None and scope.recorder.refusal):
            return None
        if scope.error is not None:
            return ItemOutcome("failed", failure=failure_of(NoRetry(scope.error)))
        if scope.would_listen:
            return LISTENING
        if outcome.failure is not None and scope.attempt.task.dry_run is not None:
            outcome = outcome._replace(failure=scope.stand_ins.explain(outcome.failure, arguments))
        if outcome.failure is not None and self._loaded.on_error is None and (calls := scope.calls) is not None:
            return outcome._replace(is_denied=calls.is_denied and not calls.attempt.has_answers)
        return outcome

    def _loses_retries(self, outcome: ItemOutcome | None, failures: int) -> bool:
        """Whether an item fails with retries left, as when `retry_on` names a timeout and it got a refusal."""
        if outcome is None or outcome.failure is None or outcome.failure.final:
            return False
        return failures < self._each.retries and is_final(outcome.failure, self._each.retry_on)

    def _scope_of(self, item: MapItem, failures: int) -> StepScope:
        node = self._node_scope
        label = item.key if type(item.key) in (int, str) else key_text(item.key)
        content = "" if item.id.startswith(UNSTABLE) else item.id.partition(".")[0]
        is_keyed = item.scope != item.id
        if node.calls is None:  # a sandbox
            recorder = node.recorder and node.recorder.of_item(label, str(item.position), failures)
            return StepScope(node.attempt, recorder, item_content=content, name=item.scope, is_keyed=is_keyed)
        calls = node.calls.of_item(label, item.id, failures, scope=item.scope)
        self._on_pass(item, calls)
        if item.scope.startswith(UNSTABLE):
            return StepScope(node.attempt, calls, item_content=None)
        return StepScope(node.attempt, calls, item_content=content, is_keyed=is_keyed)

    async def _call_item(
        self,
        item: MapItem,
        call: Callable[[dict[str, Any]], Any],
        arguments: dict[str, Any],
        on_loop: bool,
        waited: WaitClock,
    ) -> tuple[ItemOutcome, bool]:
        """Calls the function for one item. Returns its outcome, and whether its own code has timed out."""
        accesses = Accesses(own_process=False)
        try:
            with accesses:
                value = await self._result(partial(call, arguments), on_loop, waited)
            value = validated_output(self._loaded, self._task, value)
        except BaseException as error:  # the user's code may raise anything
            if _is_cancelled():
                raise
            failure = failure_of(error)
            if advice := advice_on_whole_dicts(error, self._loaded.fn, arguments, item, is_map=bool(self._each.source)):
                failure = replace(failure, message=f"{failure.message}; {advice}")
            return ItemOutcome("failed", failure=failure), is_own_timeout(error)
        finally:
            self._accesses.add(accesses)
        return ItemOutcome("done", value, files=accesses.files_read(), cut_results=sorted(accesses.cut_results)), False

    async def _result(self, call: Callable[[], Any], on_loop: bool, waited: WaitClock) -> Any:
        """Calls an item's function, on the event loop or on a thread, and returns its value within the timeout."""
        if on_loop:
            return await self._in_time(call(), waited)
        running = RunningCall()
        try:
            value = await self._threads.call(partial(self._on_thread, call, running, waited))
        except asyncio.CancelledError:
            running.withdraw()
            raise
        if inspect.isawaitable(value):
            return await self._in_time(value, waited)
        return value

    def _on_thread(self, call: Callable[[], Any], running: RunningCall, waited: WaitClock) -> Any:
        in_context = copy_context().run

        def call_with_limits(running: RunningCall) -> Any:
            if self._world.threads is not None:
                self._world.threads.apply()
            return in_context(running.run, lambda _: call())

        if self._timeout is None:
            return call_with_limits(running)
        return call_with_timeout(self._timeout, call_with_limits, self._world.stray, running=running, waited=waited)

    async def _in_time(self, awaitable: Awaitable[Any], waited: WaitClock) -> Any:
        if self._timeout is None:
            return await awaitable
        try:
            async with asyncio.timeout(None) as limit:
                with _expiring(limit, self._timeout, waited):
                    value = await awaitable
        except TimeoutError:
            if not limit.expired():  # the user's own
                raise
        if limit.expired():  # also if the item has swallowed its cancellation
            raise TimeoutError(f"no result after {self._timeout:g} s; it was stopped")
        return value


@contextmanager
def _expiring(limit: asyncio.Timeout, seconds: float, waited: WaitClock) -> Iterator[None]:
    """Let a limit expire after some seconds, without those of waits."""
    loop = asyncio.get_running_loop()
    end = loop.time() + seconds - waited()
    timer: asyncio.TimerHandle

    def look() -> None:
        nonlocal timer
        left = end + waited() - loop.time()
        if left > 0:
            timer = loop.call_later(left, look)
        else:
            limit.reschedule(loop.time())

    timer = loop.call_later(seconds, look)
    try:
        yield
    finally:
        timer.cancel()


def _is_cancelled() -> bool:
    """Whether the attempt is being stopped. An item's own `CancelledError` is only its failure."""
    task = asyncio.current_task()
    return task is not None and task.cancelling() > 0
