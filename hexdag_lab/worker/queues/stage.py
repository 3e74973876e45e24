"""`LoadedStage`: runs one stage for any case, as if the dict of cases had only that key."""

from __future__ import annotations

import asyncio
import inspect
import time
from collections.abc import Callable, Mapping
from contextvars import ContextVar
from copy import copy
from dataclasses import replace
from functools import cached_property, partial
from typing import Any, NamedTuple

from hexdag_lab.core.base.errors import SchemaError
from hexdag_lab.core.base.safe_text import safe
from hexdag_lab.core.dag.node import TEXT_PARAMS
from hexdag_lab.core.dag.wiring import MANY
from hexdag_lab.core.runs.attempt import StageTask
from hexdag_lab.core.runs.cases import StageResult
from hexdag_lab.core.runs.run import Failure, is_final, retry_delay
from hexdag_lab.core.runs.surroundings import RunNotice
from hexdag_lab.core.runs.value import ValueRef
from hexdag_lab.pickling.pickler import made_of
from hexdag_lab.serialization import stored, values
from hexdag_lab.serialization.content_ids import ContentIds
from hexdag_lab.serialization.shown_fields import with_fields
from hexdag_lab.worker.agent_node import Given
from hexdag_lab.worker.calls import call_condition_of_map, named_arguments
from hexdag_lab.worker.context import Note, RunContext, SendMessage, Skip
from hexdag_lab.worker.execute import load_code, prepare_code, read_arguments
from hexdag_lab.worker.failures import failure_of
from hexdag_lab.worker.files.audit_hook import Accesses
from hexdag_lab.worker.maps.calling import ItemCaller, WaitClock, item_parameter, runs_on_loop
from hexdag_lab.worker.maps.outcomes import ItemOutcome, MapItem
from hexdag_lab.worker.maps.threads import Threads
from hexdag_lab.worker.process.stdout_capture import Output, printing
from hexdag_lab.worker.reporter.attempt_calls import AttemptCalls
from hexdag_lab.worker.services import WorkerServices
from hexdag_lab.worker.steps.scope import InputIds, StepScope

from .case import CaseSteps, HeldCase

HAS_EFFECTS = Failure("NotAllowed", "it has effects=True, so no test runs it; mark its actions with @hx.tool instead")


class _Visit(NamedTuple):
    """A case in a stage."""

    steps: CaseSteps
    arguments: dict[str, Any]
    skips: list[Skip]


_visit = ContextVar[_Visit]("visit")


class _StageCaller(ItemCaller):
    def _scope_of(self, item: MapItem, failures: int) -> StepScope:
        scope = super()._scope_of(item, failures)
        steps = _visit.get().steps
        assert scope.calls is not None
        assert scope.calls.place is not None
        scope.calls.place = replace(scope.calls.place, stage=steps.task.node, lease=steps.held.case.leases)
        scope.attempt, steps.held.tracker = steps, scope.calls
        return scope

    async def _result(self, call: Callable[[], Any], on_loop: bool, waited: WaitClock) -> Any:
        try:
            return await super()._result(call, on_loop, waited)
        except Skip as skip:
            _visit.get().skips.append(skip)
            raise


class LoadedStage:
    """Creating it loads the code and the shared inputs, so do that before the event loop is involved."""

    def __init__(
        self,
        stage: StageTask,
        code: bytes,
        calls: AttemptCalls,
        threads: Threads,
        send: SendMessage,
        world: WorkerServices,
    ) -> None:
        task = stage.task
        assert task.each is not None
        self.name, self.each = task.node, task.each
        self._stage, self._task, self._threads, self._send, self._world = stage, task, threads, send, world
        loaded, params, self._classes = prepare_code(load_code(task, code, send, world), task, world)
        self._loaded = loaded
        self._ids = ContentIds()
        self.is_async = runs_on_loop(loaded.fn)
        self.is_private = loaded.preview is False
        with made_of(self._classes):
            self._shared = read_arguments(task, params, {}, world)
        self._steps = CaseSteps(task, calls, world.withdrawal, self._classes, None, self._log, self.is_private)
        self._steps.notify = send
        self._steps.seeds = loaded.seeds
        scope = StepScope(self._steps, calls.scope)
        ctx = RunContext(task, world.worker, {}, None, send, partial(world.dag, task), lambda state, mark: None, scope)
        ctx.asked = loaded.fn.fn if isinstance(loaded.fn, Given) else None
        ctx.returns = loaded.out_model
        self._caller = _StageCaller(
            loaded,
            task.each,
            ctx,
            arguments=lambda item: dict(_visit.get().arguments),
            node_scope=scope,
            on_pass=lambda item, tracker: None,
            threads=threads,
            accesses=Accesses(own_process=False),
            world=world,
        )

    def _log(self, text: str) -> None:
        self._send(Note(time.time(), self.name, self._task.fence, text, attempt=1))

    def _print(self, output: Output) -> None:
        text, stream, left_out, passing = output
        self._send(Note(time.time(), self.name, self._task.fence, text, None, 1, stream, left_out, passing))

    async def run(self, held: HeldCase) -> StageResult | Failure | None:
        """Return None if the case was stopped."""
        began = time.perf_counter()
        held.tracker = held.steps = None
        held.receives = 0
        try:
            with made_of(self._classes), printing(self._print):
                result = await self._run(held)
        except Exception as error:  # a condition is the user's code, and so is pickling
            result = failure_of(error)
        if isinstance(result, Failure) and self._stage.may_fail:
            result = StageResult("skipped", failure=result)
        if not isinstance(result, StageResult):
            return result
        seconds = time.perf_counter() - began - held.waited()
        return replace(result, seconds=round(seconds, 4), is_private=self.is_private, receives=held.receives)

    async def _run(self, held: HeldCase) -> StageResult | Failure | None:
        """Runs this stage for one case. Returns its result or its failure; None if the case was stopped."""
        key, source = held.case.key, self.each.source
        arguments = {**self._shared, **self._own_arguments(held)}
        lacks_input = any(own.param in self._stage.required and own.param not in arguments for own in self._stage.own)
        if self._stage.is_skipped or lacks_input or not await self._is_wanted(arguments):
            return StageResult("skipped")
        value = None
        if source:
            items = arguments.pop(source)
            if not _is_for(key, items):
                text = f"in a queue, {self.name} goes over one case, so {source} has to be a dict with only its key"
                raise SchemaError(f"{text} {key!r}, or an empty one; keep the keys, and loop over parts inside a stage")
            if not items:
                return StageResult("absent")
            others = named_arguments(self._loaded, self._task, arguments)
            value = arguments[item_parameter(self._loaded, self.name, source, others)] = items[key]
        if self._task.effects and self._task.dry_run is not None:
            return HAS_EFFECTS
        if self._task.effects and held.case.cut_off == self.name:
            self._warn_of_repeat(key)
        _visit.set(_Visit(self._steps_for(held), arguments, []))
        item = MapItem(held.case.number, key, f"{self._ids.of(value)}.0", value, self._ids.of(key))
        outcome = None if held.is_stopped else await self._call_with_retries(item)
        if outcome is None:
            return None
        if _visit.get().skips:
            return StageResult("skipped")
        return outcome.failure if outcome.state == "failed" else self._result_of(key, outcome)

    def _warn_of_repeat(self, key: str) -> None:
        problem = f"{self.name}[{key!r}] has effects=True and was cut off, so it runs again and may repeat them"
        text = f"{problem}. Mark each effect with @hx.tool instead, so that a person is asked whether it was done"
        self._log(text)
        self._send(RunNotice(f"{self._task.run} {self.name} was cut off", safe(text)))

    def _own_arguments(self, held: HeldCase) -> dict[str, Any]:
        """Return new copies of the arguments that depend on the case."""
        arguments = {}
        many = {}
        for own in self._stage.own:
            result = StageResult("own", held.case.value) if own.up == self._stage.source else held.results[own.up]
            if result.kind == "skipped":
                continue
            value = {} if result.value is None else stored.read_for_case(result.value, self._world.fetch)
            if result.kind == "own":
                value = {held.case.key: value}
            if own.param == MANY:
                many[own.up] = value
            else:
                arguments[str(own.param)] = value
        if many and (collector := self._task.collector):
            arguments[collector] = dict(sorted({**self._shared[collector], **many}.items()))
        return arguments

    async def _is_wanted(self, arguments: dict[str, Any]) -> bool:
        if self._loaded.when is None:
            return True
        named = named_arguments(self._loaded, self._task, arguments)
        answer = await self._threads.call(partial(call_condition_of_map, self._loaded, self.name, named))
        return bool(await answer if inspect.isawaitable(answer) else answer)

    def _steps_for(self, held: HeldCase) -> CaseSteps:
        steps = held.steps = copy(self._steps)
        steps.held = held
        steps.case_retries = held.case.retries
        steps.has_earlier_cases = bool(held.case.previous)
        read = sum(result.receives for result in held.results.values())
        steps.callers = dict(enumerate(each.caller for each in held.case.receives[read:]))
        steps.waiting_threads = set()
        steps.secrets = self._steps.secrets  # the environment is searched only once
        steps.read_input_ids = partial(self._input_ids, held)
        return steps

    async def _call_with_retries(self, item: MapItem) -> ItemOutcome | None:
        failures = 0
        held = _visit.get().steps.held
        while True:
            outcome = await self._caller.call(item, failures)
            held.receives = held.receives_of_pass
            if outcome is None or outcome.failure is None or _visit.get().skips:
                return outcome
            if failures >= self.each.retries or is_final(outcome.failure, self.each.retry_on):
                rescued = await self._caller.rescue(item, failures, outcome)
                held.receives = max(held.receives, held.receives_of_pass)
                return rescued
            failures += 1
            await asyncio.sleep(retry_delay(outcome.failure, self.each.backoff, failures))

    def _result_of(self, key: str, outcome: ItemOutcome) -> StageResult:
        value = outcome.value
        if self.each.source:
            return StageResult("own", self._keep(value), failure=outcome.failure)
        if type(value) is not dict or not _is_for(key, value):
            return StageResult("whole", self._keep(value), failure=outcome.failure)
        if not value:
            return StageResult("absent", failure=outcome.failure)
        return StageResult("own", self._keep(value[key]), failure=outcome.failure)

    def _keep(self, value: Any) -> ValueRef:
        put = self._world.keep
        ref = values.encode(value) if put is None else stored.keep(value, put)
        return ref if self.is_private else with_fields(ref, value)

    # -- the ids that an ordinary map would give its inputs

    def _ids_of(self, arguments: Mapping[str, Any]) -> dict[str, str]:
        return {name: self._ids.of(value) for name, value in arguments.items() if name != self.each.source}

    @cached_property
    def _shared_ids(self) -> tuple[dict[str, str], str]:
        params = {name: value for name, value in self._task.params.items() if name not in TEXT_PARAMS}
        of_params = self._ids_of(self._loaded.values(params, self._classes))
        return self._ids_of(read_arguments(self._task, {}, {}, self._world)), self._ids.of(sorted(of_params.items()))

    def _input_ids(self, held: HeldCase) -> InputIds:
        with made_of(self._classes):
            of_inputs, of_params = self._shared_ids
            if any(own.param != self.each.source for own in self._stage.own):
                of_inputs = of_inputs | self._ids_of(self._own_arguments(held))
        return InputIds(self._ids.of(sorted(of_inputs.items())), of_params)


def _is_for(key: str, items: object) -> bool:
    return isinstance(items, Mapping) and items.keys() <= {key}
