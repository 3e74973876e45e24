"""`execute`: runs one attempt of a node, from a `Task` to an `AttemptOutcome`. It never raises.

An exception would make the pool fail all tasks that depend on this one. So an error is sent in a report, and the
outcome is empty. If an upstream has no value, the attempt ends at once without a report: the controller cancels it.
"""

from __future__ import annotations

import inspect
import time
from collections.abc import Callable, Iterator, Mapping
from contextlib import contextmanager, suppress
from contextvars import copy_context
from dataclasses import replace
from functools import partial
from hashlib import sha256
from numbers import Integral
from typing import Any, NamedTuple

from hexdag_lab.core.base.errors import HexdagError, SchemaError
from hexdag_lab.core.dag.node import DIGEST, SOURCE, TEXT_PARAMS
from hexdag_lab.core.dag.wiring import MANY
from hexdag_lab.core.machine import messages as ms
from hexdag_lab.core.machine.queues.listing import INT_LISTING, LISTING, listing_of
from hexdag_lab.core.runs.attempt import Input, Task
from hexdag_lab.core.runs.cases import NewCase
from hexdag_lab.core.runs.run import Bookmark
from hexdag_lab.core.runs.value import ValueRef
from hexdag_lab.pickling.pickler import Classes, made_of
from hexdag_lab.pickling.ship import LoadedCode, load, parameters_of, traits_of
from hexdag_lab.scores.metrics import Metrics
from hexdag_lab.serialization import stored, values
from hexdag_lab.serialization.case_offers import polled_cases
from hexdag_lab.serialization.content_ids import ContentIds
from hexdag_lab.serialization.original import Original, UncopiedValue
from hexdag_lab.serialization.poll_copies import pack_copy

from .agent_node import Given
from .calls import (
    call_callback,
    call_condition_of_map,
    named_arguments,
    sample_of,
    skip_reason,
    validated_input,
    validated_output,
    with_positional,
)
from .cell.capture import Cell, NoCell
from .context import UNCHANGED, AttemptSuspended, CodeBlob, Note, RunContext, SendMessage, Skip
from .failures import ExplainedFailure, failure_of
from .files.watch import Watch
from .maps.attempt import MapAttempt, earlier_outcomes
from .maps.listening_items import PlainInputs
from .maps.outcomes import ItemOutcome
from .maps.own_agents import with_own_agents
from .maps.plan import has_plan
from .maps.shard import ShardAttempt
from .node_calls import calls_of, recording_loading, recording_steps
from .process.awaiting import Awaiting
from .process.import_clock import ImportClock, clock
from .process.shared_loop import off_the_loop
from .process.slots import SlotClaim, function_of
from .process.stdout_capture import Output, printing
from .process.timeout import RunningCall, call_with_timeout
from .reporter.attempt_calls import AttemptCalls
from .safepoint import AttemptMoved, SafePoints, driven
from .services import WorkerServices as WorkerServices
from .showing import SMALL_PREVIEW, Showing
from .source import SourceText
from .steps.dry_guards import guarding
from .steps.scope import AttemptSteps, InputIds, StepScope, WouldListen, current_scope
from .unnamed_code import offer_helpers


class AttemptOutcome(NamedTuple):
    """The result of an attempt in the pool: a value, or nothing."""

    ok: bool
    original: Original | UncopiedValue | None = None

    def read(self) -> Any:
        """A copy of the value."""
        return None if self.original is None else self.original.copy()

    def result_of(self, node: str) -> Any:
        """A copy of the value. Raises a `SchemaError` that names the node if the value cannot be read."""
        return _named_errors(f"the result of {node}", self.read)


NOTHING = AttemptOutcome(False)


def execute(
    task: Task, code: bytes, upstream: Mapping[str, AttemptOutcome], send: SendMessage, world: WorkerServices
) -> AttemptOutcome:
    """Run one attempt. `upstream` has the outcomes of the inputs that were made in the pool."""
    if missing := {name for name, outcome in upstream.items() if not outcome.ok}:
        _report_lost_inputs(task, missing, send)
        return NOTHING
    if task.effects and task.dry_run is not None:
        send(ms.Started(time.time(), task.node, task.fence, world.worker))
        send(ms.Skipped(time.time(), task.node, task.fence, 0.0, "it has effects=True, and this is a dry run"))
        return NOTHING
    with guarding(task):
        return _run_attempt(task, code, upstream, send, world)


def _run_attempt(
    task: Task, code: bytes, upstream: Mapping[str, AttemptOutcome], send: SendMessage, world: WorkerServices
) -> AttemptOutcome:
    """Reports the start, loads the code and the inputs, calls the node, and reports how it has ended."""
    cell = Cell(task, send) if task.in_notebook else NoCell()
    if world.threads is not None:
        world.threads.find_libraries()  # not the node's work
    send(ms.Started(time.time(), task.node, task.fence, world.worker))
    began, imports = time.perf_counter(), ImportClock(world.threads.apply_to_new if world.threads else lambda: None)

    def seconds() -> float:
        return max(0.0, time.perf_counter() - began - imports.seconds())

    def tell(output: Output) -> None:
        text, stream, left_out, passing = output
        send(Note(time.time(), task.node, task.fence, text, None, task.attempt, stream, left_out, passing))

    try:
        # Only the loaded code tells whether its calls may be shown.
        calls = None if world.answers is None else calls_of(task, send, world, is_private=True)
        points = SafePoints(task, world.worker, send, world.answers)
        try:
            with recording_loading(calls, world):
                loaded = load_code(task, code, send, world)
            began = time.perf_counter()  # the imports of a new worker are not the node's work
            sampled = task.sample and loaded.sample is not None
            with printing(tell, cell.copy) as printed, cell.recording(printed):
                with (
                    imports,
                    Watch(task, send, own_process=world.threads is not None) as watch,
                    recording_loading(calls, world),
                ):
                    loaded, params, classes = prepare_code(loaded, task, world)
                with imports, made_of(classes):
                    arguments = read_arguments(task, params, upstream, world)
                    restored = _restored(task, world)
                    earlier = {} if task.each is None else earlier_outcomes(task.each, world.fetch)
                metrics = _earlier_metrics(task, world)
                if sampled:
                    arguments = sample_of(loaded, task, arguments)
                if loaded.has_safe_points:
                    points.reach(None)

                @off_the_loop()
                def save(state: Any, bookmark: Bookmark | None) -> None:
                    printed.flush()
                    if state is UNCHANGED:
                        points.reach(None, bookmark)
                    else:
                        points.reach(_saved(state, world), _with_metrics(bookmark, metrics, world))

                asked = loaded.fn.fn if isinstance(loaded.fn, Given) else None
                scope = _node_scope(task, send, world, loaded, classes, upstream, calls)
                ctx = RunContext(
                    task,
                    world.worker,
                    arguments,
                    restored,
                    printed.before(send),
                    partial(world.dag, task),
                    save,
                    scope,
                    asked=asked,
                    returns=loaded.out_model,
                    metrics=metrics,
                )
                with imports, watch, recording_steps(scope, world):
                    if task.each is None:
                        with _explaining_stand_ins(scope, arguments):
                            value = _called_without_listeners(loaded, task, arguments, ctx, world, watch)
                    else:
                        value = _mapped(loaded, arguments, earlier, ctx, points, world, watch, send)
                took = max(0.0, seconds() - scope.waited())
                files = watch.files()
                cases: tuple[tuple[NewCase, ...], ...] = ()
                preview = loaded.preview
                listing = None
                if task.is_poll:
                    cases = polled_cases(value, world.keep, task.group, flagged=task.flagged)
                    listing = _empty_listing(value, _store_copy(value, scope, world, send))
                    value = None  # as an ordinary result, it would stay on disk for every poll
                    preview = None if preview is None else False
                made = _original(value, world)
                showing = Showing(cell, world.keep)
                showing.begin(value, made, preview, ctx.metrics)
        except (Skip, WouldListen) as skip:
            send(ms.Skipped(time.time(), task.node, task.fence, seconds(), str(skip)))
            return NOTHING
        except AttemptSuspended as suspend:
            suspended = ms.Suspended(time.time(), task.node, task.fence, seconds(), suspend.proposal, points.saved)
            send(
                replace(
                    suspended,
                    asks=suspend.asks,
                    lacks_money=suspend.lacks_money,
                    step=suspend.step,
                    gave_up=suspend.gave_up,
                )
            )
            return NOTHING
        del value, params, arguments, earlier, ctx  # a node may return an input, and `apart` counts references to it
        succeeded = partial(
            ms.Succeeded,
            seconds=took,
            preview=showing.preview,
            sampled=sampled,
            files=files,
            output=showing.output(),
            used_dry_run=scope.attempt.has_used_dry_run,
            cases=cases,
        )
        outcome = _finished(task, made.apart(), succeeded, send, world, listing=listing)
        showing.follow(task.node, send)
        return outcome
    except BaseException as error:  # the user's code may raise anything
        if _is_withdrawn(error, world):
            send(ms.Lost(time.time(), task.node, task.fence, "it was withdrawn"))
            return NOTHING
        # the node runs on another worker now, so reports of this attempt do not count
        if isinstance(error, AttemptMoved):
            return NOTHING
        failure = replace(failure_of(error), output=cell.kept(world.keep))
        send(ms.Failed(time.time(), task.node, task.fence, seconds(), failure, world.worker))
        return NOTHING


def _report_lost_inputs(task: Task, missing: set[str], send: SendMessage) -> None:
    """Reports the attempt as lost if a stored input is missing, since the lab takes back only chained attempts."""
    # An attempt that was submitted with an earlier result of the failed node is not taken back.
    if any(given.up in missing and given.kept is not None for given in task.inputs):
        send(ms.Lost(time.time(), task.node, task.fence, "an input was lost, and the pool could not make it again"))


def _is_withdrawn(error: BaseException, world: WorkerServices) -> bool:
    """Whether an error is only the way in which the pool has stopped the attempt."""
    if world.withdrawal is None or not world.withdrawal.is_requested:
        return False
    return world.withdrawal.has_interrupted or isinstance(error, AttemptMoved)


# -- inputs


def load_code(task: Task, code: bytes, send: SendMessage, world: WorkerServices) -> LoadedCode:
    """The code of an attempt, after its `setup=`. The log lists the statements that build its globals."""

    def supervise(setup: Callable[[], None]) -> None:
        limited = task if task.each is None else task._replace(timeout=task.each.timeout)
        with ImportClock(lambda: None):  # as for the node, imports do not count
            call_in_time(limited, lambda _: setup(), world)

    traits = traits_of(code)
    for statement in () if traits is None else traits.rebuilt:
        send(Note(time.time(), task.node, task.fence, f"built again on the worker: {statement}", attempt=task.attempt))
    return with_own_agents(load(code, task.code.partition(".")[0], supervise), code, task, send)


def prepare_code(loaded: LoadedCode, task: Task, world: WorkerServices) -> tuple[LoadedCode, dict[str, Any], Classes]:
    """The code to call, a copy of its parameters, and the classes that its inputs get.

    A text is run first, because only then its classes exist."""
    text = loaded.fn
    if not isinstance(text, SourceText):
        return loaded, loaded.values(task.params), loaded.brought
    if task.failure is None:
        source, digest = task.params[SOURCE], task.params[DIGEST]
        fn, classes = call_in_time(task, lambda _: text.defined(source, digest, loaded.brought), world)
        loaded = loaded._replace(fn=fn, parameters=parameters_of(fn))
    else:  # the text itself may be what has failed
        classes = {**text.stored_classes(), **loaded.brought}
    params = {name: value for name, value in task.params.items() if name not in TEXT_PARAMS}
    return loaded, loaded.values(params, classes), classes


def read_arguments(
    task: Task, params: Mapping[str, Any], upstream: Mapping[str, AttemptOutcome], world: WorkerServices
) -> dict[str, Any]:
    arguments = dict(params)
    many: dict[str, Any] = {}
    for wanted in task.inputs:
        if wanted.param is None:
            continue
        value = _value(wanted, upstream, world)
        if wanted.param == MANY:
            many[wanted.up] = value
        else:
            arguments[wanted.param] = value
    if task.collector:  # empty if all upstreams that it collects were skipped
        arguments.setdefault(task.collector, dict(sorted(many.items())))
    return arguments


def _value(wanted: Input, upstream: Mapping[str, AttemptOutcome], world: WorkerServices) -> Any:
    what = f"the result of {wanted.up}" if wanted.up else f"the input {wanted.param!r}"
    if wanted.up in upstream:
        return _named_errors(what, upstream[wanted.up].read)
    if wanted.kept is None:
        raise SchemaError(f"{what} is missing in the data of this attempt; retry the node")
    kept = wanted.kept
    return _named_errors(what, lambda: _read(kept, world))


def _named_errors(what: str, reading: Callable[[], Any]) -> Any:
    """Read a value. Errors name the value."""
    try:
        return reading()
    except (HexdagError, OSError) as error:
        raise SchemaError(f"cannot read {what}: {error}") from error


def _read(ref: ValueRef, world: WorkerServices) -> Any:
    """A private copy of a stored value."""
    if world.recent is None or ref.inline is not None:
        return stored.read(ref, world.fetch)
    if (known := world.recent.get(ref)) is not None:
        return known.copy()
    found = stored.fetched(ref, world.fetch)
    return found.copy() if world.recent.add(ref, found) else found.itself()


def _restored(task: Task, world: WorkerServices) -> Any:
    saved = task.saved
    return saved and _named_errors("the state of checkpoint()", lambda: stored.read(saved, world.fetch))


def _earlier_metrics(task: Task, world: WorkerServices) -> Metrics:
    """The metrics of an attempt, which can continue those of the last checkpoint."""
    kept = None if task.bookmark is None else task.bookmark.metrics
    if kept is not None and kept.codec == "json":
        with suppress(HexdagError, OSError):  # a lost curve must not fail the node
            return Metrics(stored.read(kept, world.fetch))
    return Metrics()


def _input_ids(
    task: Task, loaded: LoadedCode, classes: Classes, upstream: Mapping[str, AttemptOutcome], world: WorkerServices
) -> InputIds:
    """Identify the inputs by new copies, because the node may have changed its own. Each item adds its value."""
    own = {name: value for name, value in task.params.items() if name not in TEXT_PARAMS}
    with made_of(classes):
        given = read_arguments(task, {}, upstream, world), loaded.values(own, classes)
    source = None if task.each is None else task.each.source
    ids = ContentIds()
    return InputIds(
        *(ids.of([(name, ids.of(each[name])) for name in sorted(each) if name != source]) for each in given)
    )


# -- the call


def _node_scope(
    task: Task,
    send: SendMessage,
    world: WorkerServices,
    loaded: LoadedCode,
    classes: Classes,
    upstream: Mapping[str, AttemptOutcome],
    calls: AttemptCalls | None,
) -> StepScope:
    """Builds the scope in which the node's own model calls, tool calls and questions are recorded."""

    def log(text: str) -> None:
        send(Note(time.time(), task.node, task.fence, text, attempt=task.attempt))

    is_private = loaded.preview is False
    if calls is not None:
        calls.is_private = is_private
    read_ids = partial(_input_ids, task, loaded, classes, upstream, world)
    attempt = AttemptSteps(task, calls, world.withdrawal, classes, read_ids, log, is_private, task.is_exclusive)
    if task.confined is None:
        attempt.notify = send
    return StepScope(attempt, world.broker if calls is None else calls.scope)


@contextmanager
def _explaining_stand_ins(scope: StepScope, arguments: dict[str, Any]) -> Iterator[None]:
    try:
        yield
    except Exception as error:
        if scope.attempt.task.dry_run is None or isinstance(error, Skip):
            raise
        raise ExplainedFailure(scope.stand_ins.explain(failure_of(error), arguments)) from None


def _called_without_listeners(
    loaded: LoadedCode, task: Task, arguments: dict[str, Any], ctx: RunContext, world: WorkerServices, watch: Watch
) -> Any:
    if not task.gets_no_messages:
        return _called(loaded, task, arguments, ctx, world, watch)
    inputs = PlainInputs(arguments)
    return inputs.completed(_called(loaded, task, inputs.arguments, ctx, world, watch))


def _called(
    loaded: LoadedCode, task: Task, arguments: dict[str, Any], ctx: RunContext, world: WorkerServices, watch: Watch
) -> Any:
    """Calls the node's function, with its `when=`, timeout and validation; or its `on_error`, after a failure."""
    if task.failure is not None:
        return _rescued(loaded, task, arguments, ctx, world)
    watch.expect(loaded.fn, arguments)
    offer_helpers(loaded.fn)
    arguments = validated_input(loaded, task, arguments)
    positional, named = with_positional(loaded.fn, task.positional, arguments)

    def call(running: RunningCall) -> Any:
        if loaded.when is not None and not running.result(call_callback(loaded.when, loaded.fn, arguments)):
            raise Skip(skip_reason(loaded.when))
        return running.result(driven(loaded.fn, loaded.fn(*positional, **named), ctx), of_node=True)

    return validated_output(loaded, task, call_in_time(task, call, world, ctx.log))


def _mapped(
    loaded: LoadedCode,
    arguments: dict[str, Any],
    earlier: Mapping[str, ItemOutcome],
    ctx: RunContext,
    points: SafePoints,
    world: WorkerServices,
    watch: Watch,
    send: SendMessage,
) -> Any:
    """The results of a map's items. `earlier` has the outcomes that other attempts have left."""
    watch.expect(loaded.fn, arguments)
    offer_helpers(loaded.fn)

    def call(running: RunningCall) -> Any:
        if loaded.when is not None and not has_plan(ctx.task.each):
            named = named_arguments(loaded, ctx.task, arguments)
            if not running.result(call_condition_of_map(loaded, ctx.task.node, named)):
                raise Skip(skip_reason(loaded.when))
        kind = ShardAttempt if ctx.task.is_shard else MapAttempt
        attempt = kind(loaded, ctx, arguments, earlier, points=points, accesses=watch, world=world, say=send)
        running.result(attempt.run(), of_map=True)
        return attempt.result()

    return call_in_time(ctx.task, call, world, ctx.log)


def _rescued(loaded: LoadedCode, task: Task, arguments: dict[str, Any], ctx: RunContext, world: WorkerServices) -> Any:
    """The result of `on_error`. The inputs are not validated, because they may be the reason of the failure."""
    on_error = loaded.on_error
    if on_error is None:
        raise SchemaError("the new code of this node has no on_error=, which this attempt was to call")

    def call(running: RunningCall) -> Any:
        return running.result(
            call_callback(on_error, loaded.fn, named_arguments(loaded, task, arguments), task.failure)
        )

    return validated_output(loaded, task, call_in_time(task, call, world, ctx.log))


def call_in_time(
    task: Task, call: Callable[[RunningCall], Any], world: WorkerServices, log: Callable[[str], None] = lambda _: None
) -> Any:
    """Runs `call` under the task's timeout, and so that it can be stopped if the attempt is withdrawn."""
    run, imports = copy_context().run, clock.get()
    running = RunningCall(Awaiting(world.seat or SlotClaim(function_of(task)), task.label or task.node, log))
    if world.withdrawal is not None:
        world.withdrawal.watch(running)
    waited: Callable[[], float] = float
    if (scope := current_scope()) is not None:
        scope.attempt.is_own_code, waited = running.is_here, scope.waited

    def on_its_thread(running: RunningCall) -> Any:
        if world.threads is not None:
            world.threads.apply()  # limits the threads of native libraries, such as OpenMP
        return run(running.run, call)

    if task.timeout is None:
        return on_its_thread(running)
    importing = imports.seconds if imports else float
    return call_with_timeout(
        task.timeout, on_its_thread, world.stray, importing, helper=world.helper, running=running, waited=waited
    )


# -- results


def _original(value: Any, world: WorkerServices) -> Original | UncopiedValue:
    if inspect.isgenerator(value) or inspect.isasyncgen(value):
        raise SchemaError("the node returned a generator, which cannot be stored; return a list")
    return world.hold(value)


def _empty_listing(cases: Mapping[Any, Any], copy: str) -> ValueRef:
    """Return what a poll reports as its result. Only the lab knows the numbers of the cases, and fills them in."""
    has_int_keys = all(isinstance(key, Integral) for key in cases)
    return listing_of((), codec=INT_LISTING if has_int_keys else LISTING, copy=copy)


def _store_copy(cases: Mapping[Any, Any], scope: StepScope, world: WorkerServices, send: SendMessage) -> str:
    """Store a poll's own result, and return the name of its blob; empty if that fails."""
    task = scope.attempt.task
    try:
        blob = pack_copy(task.run, cases)
        if world.keep is not None:
            return world.keep(blob)
    except (HexdagError, OSError) as error:  # new cases must arrive all the same
        scope.attempt.warn_once(f"the result of {task.node} cannot be stored, so it is rebuilt from its cases: {error}")
        return ""
    name = sha256(blob).hexdigest()
    send(CodeBlob(name, blob))  # the lab stores it before it reads the next report
    return name


def _finished(
    task: Task,
    made: Original | UncopiedValue,
    succeeded: Callable[..., ms.Succeeded],
    send: SendMessage,
    world: WorkerServices,
    *,
    listing: ValueRef | None,
) -> AttemptOutcome:
    """Reports success. A large result is stored first if it must be durable; otherwise later, or never."""

    def report(result: ValueRef) -> None:
        send(succeeded(time.time(), task.node, task.fence, result=result, worker=world.worker))

    # A node with side effects must not run again if its worker dies, so save its result before reporting success.
    at_once = task.durable or (task.durable is None and task.effects and world.keep is not None)
    if listing is not None:
        report(listing)
    elif made.size <= values.INLINE:
        report(made.kept())
    elif at_once:
        report(_written(made, world))
    else:
        report(values.in_pool(made.size))
        if task.durable is None and world.keep is not None:
            world.later(lambda: _keep_later(task, made, send, world))
    return AttemptOutcome(True, made)


def _keep_later(task: Task, made: Original | UncopiedValue, send: SendMessage, world: WorkerServices) -> None:
    try:
        send(ms.ResultKept(time.time(), task.node, task.fence, _written(made, world)))
    except Exception as error:  # the result stays in the pool, marked as not saved
        send(Note(time.time(), task.node, task.fence, f"could not save its result: {error}"))


def _written(made: Original | UncopiedValue, world: WorkerServices) -> ValueRef:
    """Write a result to the blob store, and return a reference to it."""
    if world.keep is None:
        raise SchemaError(
            "durable=True needs a blob store that all workers can reach, and this worker cannot; pass the lab blobs="
        )
    kept = stored.write(made, world.keep)
    if world.recent is not None and isinstance(made, Original):
        world.recent.add(kept, made)
    return kept


def _with_metrics(bookmark: Bookmark | None, metrics: Metrics, world: WorkerServices) -> Bookmark | None:
    """The bookmark of a checkpoint, with the metrics so far."""
    if not metrics.last:
        return bookmark
    kept = values.encode(metrics.snapshot())
    if kept.size > SMALL_PREVIEW and world.keep is not None:
        kept = stored.as_blob(kept, world.keep)
    return replace(bookmark or Bookmark(), metrics=kept)


def _saved(state: Any, world: WorkerServices) -> ValueRef:
    """The saved state of a node; a large one goes to the blob store."""
    saved = values.encode(state)
    return stored.as_blob(saved, world.keep) if saved.size > values.INLINE and world.keep is not None else saved


Services = WorkerServices  # its name until 0.8
