"""`execute`: runs one attempt of a node, from a `Task` to an `AttemptOutcome`. It never raises.

An exception would make the pool fail all tasks that depend on this one. So an error is sent in a report, and the
outcome is empty. If an upstream has no value, the attempt ends at once, and the node is not called.

A `Task` describes the attempt. Its `fence` rises with each submission of the node, so the lab can tell old reports.
`task.each` is set for a map. A *chained* attempt was submitted before its upstreams ended, and gets their outcomes from
the pool. A *poll* is an attempt of a queue's source node, whose value has the queue's cases.
"""

from __future__ import annotations

import inspect
import os
import time
from collections.abc import Callable, Iterator, Mapping
from contextlib import closing, contextmanager, suppress
from contextvars import copy_context
from dataclasses import replace
from functools import partial
from hashlib import sha256
from numbers import Integral
from pathlib import Path
from typing import Any, NamedTuple

from hexdag_lab.core.base.errors import HexdagError, NoRetry, Refused, SchemaError
from hexdag_lab.core.dag.answer import steer_call
from hexdag_lab.core.dag.node import DIGEST, SOURCE, TEXT_PARAMS
from hexdag_lab.core.dag.wiring import MANY
from hexdag_lab.core.machine import messages as ms
from hexdag_lab.core.machine.queues.listing import INT_LISTING, LISTING, listing_of
from hexdag_lab.core.runs.attempt import Input, Task
from hexdag_lab.core.runs.cases import NewCase
from hexdag_lab.core.runs.files import Files, LabLocation
from hexdag_lab.core.runs.run import Bookmark
from hexdag_lab.core.runs.value import ValueRef
from hexdag_lab.pickling import older_python
from hexdag_lab.pickling.pickler import Classes, made_of
from hexdag_lab.pickling.ship import LoadedCode, load, parameters_of, traits_of
from hexdag_lab.scores.metrics import Metrics
from hexdag_lab.serialization import case_offers, stored, values
from hexdag_lab.serialization.content_ids import ContentIds
from hexdag_lab.serialization.original import Original, UncopiedValue, plain_original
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
from .failures import ExplainedFailure, drop_library_frames, failure_of
from .files.stamps import working_directory
from .files.watch import Watch
from .maps import attempt as map_attempt
from .maps import listening_items
from .maps import outcomes as map_outcomes
from .maps import plan as map_plan
from .maps import shard as map_shard
from .maps.own_agents import with_own_agents
from .node_calls import calls_of, recording_loading, recording_steps
from .process.awaiting import Awaiting
from .process.import_clock import ImportClock, clock
from .process.shared_loop import off_the_loop
from .process.slots import SlotClaim, function_of
from .process.stdout_capture import Output, Printed, printing
from .process.timeout import RunningCall, call_with_timeout
from .reporter.attempt_calls import AttemptCalls
from .safepoint import AttemptMoved, SafePoints, driven
from .services import WorkerServices as WorkerServices
from .services import current_services, known_engine_sockets
from .showing import SMALL_PREVIEW, Showing
from .source import SourceText
from .steps.dry_guards import guarding
from .steps.scope import AttemptSteps, InputIds, StepScope, WouldListen, current_scope
from .unnamed_code import offer_helpers
lazy from .databases.database import servers_in
lazy from .databases.routing import check_server, with_routes
lazy from .databases.server import ServerLocation


class AttemptOutcome(NamedTuple):
    """The result of an attempt in the pool: a value, or nothing."""

    ok: bool
    original: Original | UncopiedValue | None = None

    def read(self) -> Any:
        """A copy of the value."""
        return None if self.original is None else self.original.copy()

    def result_of(self, node: str) -> Any:
        """A copy of the value. Raises a `SchemaError` that names the node if the value cannot be read."""
        return _read_with_label(f"the result of {node}", self.read)


NOTHING = AttemptOutcome(False)


def execute(
    task: Task, code: bytes, upstream: Mapping[str, AttemptOutcome], send: SendMessage, services: WorkerServices
) -> AttemptOutcome:
    """Run one attempt, report on it through `send`, and return its outcome for the attempts chained below it.

    `upstream` has the outcomes of the upstream attempts in this pool. If one has no value, the node is not called.
    The controller cancels an attempt that is chained to that upstream, and needs a report of the loss for any other.
    """
    if missing_upstreams := {name for name, outcome in upstream.items() if not outcome.ok}:
        _report_lost_inputs(task, missing_upstreams, send)
        return NOTHING
    if task.effects and task.dry_run is not None:
        send(ms.Started(time.time(), task.node, task.fence, services.worker))
        send(ms.Skipped(time.time(), task.node, task.fence, 0.0, "it has effects=True, and this is a dry run"))
        return NOTHING
    with guarding(task):  # in a dry run, this installs the guards against side effects
        return _run_attempt(task, code, upstream, send, services)


def _run_attempt(
    task: Task, code: bytes, upstream: Mapping[str, AttemptOutcome], send: SendMessage, services: WorkerServices
) -> AttemptOutcome:
    """Report the attempt's start, run it, and turn any error into a report."""
    cell = Cell(task, send) if task.in_notebook else NoCell()  # records the output to show at the node's cell
    if services.threads is not None:
        services.threads.find_libraries()  # before the stopwatch starts, because this is not the node's work
    send(ms.Started(time.time(), task.node, task.fence, services.worker))
    stopwatch = _Stopwatch(services)
    try:
        return _Attempt(task, upstream, send, services, cell, stopwatch).run(code)
    except BaseException as error:  # the user's code may raise anything
        if _is_withdrawn(error, services):
            send(ms.Lost(time.time(), task.node, task.fence, "it was withdrawn"))
        elif not isinstance(error, AttemptMoved):  # a moved node runs on another worker now, which reports its end
            failure = replace(failure_of(error), output=cell.kept(services.keep))
            send(ms.Failed(time.time(), task.node, task.fence, stopwatch.seconds(), failure, services.worker))
        drop_library_frames(error)
        return NOTHING


class _Stopwatch:
    """Measures a node's work. Imports of libraries do not count, if they happen inside `with stopwatch.imports`."""

    def __init__(self, services: WorkerServices) -> None:
        self.restart()
        # A newly imported library, such as OpenMP, gets the worker's limit of threads too.
        self.imports = ImportClock(services.threads.apply_to_new if services.threads else lambda: None)

    def restart(self) -> None:
        self._start_time = time.perf_counter()

    def seconds(self) -> float:
        return max(0.0, time.perf_counter() - self._start_time - self.imports.seconds())


class _Success(NamedTuple):
    """What remains of a successful call of a node, for its report. It has no reference to the node's inputs."""

    result: Original | UncopiedValue
    showing: Showing  #: makes the result's preview
    steps: AttemptSteps
    seconds: float
    is_sampled: bool
    files: Files | None  #: those that the node has read
    poll: _Poll


class _Poll(NamedTuple):
    """What a poll reports in place of its value. Other attempts report the defaults."""

    cases: tuple[tuple[NewCase, ...], ...] = ()
    listing: ValueRef | None = None


class _Attempt:
    """An attempt that has reported its start. Use no method as a callback: that would keep the inputs in memory."""

    def __init__(
        self, task: Task, upstream: Mapping[str, AttemptOutcome], send: SendMessage, services: WorkerServices,
        cell: Cell | NoCell, stopwatch: _Stopwatch,
    ) -> None:  # fmt: skip
        self._task, self._upstream, self._send, self._services = task, upstream, send, services
        self._cell, self._stopwatch = cell, stopwatch
        # In a sandbox there are no `answers` from the lab, and `services.broker` takes the model calls instead.
        # Model calls count as private until the code is loaded, since only the code tells if it has `preview=False`.
        self._calls = None if services.answers is None else calls_of(task, send, services, is_private=True)
        # A safe point is a checkpoint or a `yield`, at which the lab may move the attempt to another worker.
        self._safe_points = SafePoints(task, services.worker, send, services.answers)

    def run(self, code: bytes) -> AttemptOutcome:
        """Call the node, and report that it has succeeded, was skipped or is suspended. Errors are raised."""
        task, send = self._task, self._send
        try:
            checked_servers(task, self._services)
            success = self._load_and_call(code)
        except (Skip, WouldListen) as skip:  # `WouldListen`: it would wait for a message where none can come
            send(ms.Skipped(time.time(), task.node, task.fence, self._stopwatch.seconds(), str(skip)))
            drop_library_frames(skip)
            return NOTHING
        except AttemptSuspended as suspension:
            self._report_suspension(suspension)
            drop_library_frames(suspension)
            return NOTHING
        return self._report_success(success)

    def _load_and_call(self, code: bytes) -> _Success:
        """Load the node's code and inputs, call the node, and start the preview of its result.

        Inside `with imports`, time spent on importing libraries does not count as the node's work. Inside
        `with file_watch`, the files that the code reads are recorded.
        """
        task, send, services, cell = self._task, self._send, self._services, self._cell
        imports = self._stopwatch.imports
        # 1. Load the code.
        with recording_loading(self._calls, services):
            loaded = load_code(task, code, send, services)
        self._stopwatch.restart()  # the imports of a new worker are not the node's work
        is_sampled = task.sample and loaded.sample is not None  # a trial may run on a sample of the inputs
        with printing(partial(_send_output, task, send), cell.copy) as printed, cell.recording(printed):
            # `prepare_code` executes code that was proposed as text, which may already read files and call models.
            with (
                imports,
                services.watch or _usual_watch(task, send, services) as file_watch,
                recording_loading(self._calls, services),
            ):
                loaded, params, classes = prepare_code(loaded, task, services)
            # An agent's code may hand on any row of a hidden input.
            if task.is_hidden or (task.computation is not None and task.computation.is_hidden):
                loaded = loaded._replace(preview=False)
            if task.check is not None:  # what a voter's code prints is no result of the node
                loaded = loaded._replace(preview=False, out_model=None, when=None)

            # 2. Read the inputs, and what earlier attempts have saved.
            with imports, made_of(classes):  # objects in the inputs become instances of the node's own classes
                arguments = read_arguments(task, params, self._upstream, services)
                checkpoint = _read_checkpoint(task, services)
                earlier_items = {} if task.each is None else map_attempt.earlier_outcomes(task.each, services.fetch)
            _check_given_paths(task, arguments, services)
            metrics = _earlier_metrics(task, services)
            if is_sampled:
                arguments = sample_of(loaded, task, arguments)
            if loaded.has_safe_points:
                self._safe_points.reach(None)  # the start is the first safe point
            elif task.effects and task.is_in_run and task.each is None:  # a map asks before each item
                self._safe_points.wait_for_recorded_start()

            # 3. Call the node: once, or for each item of a map.
            scope = _node_scope(task, send, services, loaded, classes, self._upstream, self._calls)
            ctx = self._node_context(loaded, arguments, checkpoint, metrics, scope, printed)
            with imports, file_watch, recording_steps(scope, services):
                if task.each is None:
                    with _explaining_stand_ins(scope, arguments):
                        value = _call_without_listening_items(loaded, task, arguments, ctx, services, file_watch)
                else:
                    value = _call_map(
                        loaded, arguments, earlier_items, ctx, self._safe_points, services, file_watch, send
                    )
            seconds = max(0.0, self._stopwatch.seconds() - scope.waited())  # without the time spent waiting for people
            files = file_watch.files()

            # 4. Keep the result, and start its preview.
            poll, preview = _Poll(), loaded.preview
            if task.is_poll:
                poll = _read_poll(value, scope, services, send)
                value = None  # as an ordinary result, it would stay on disk for every poll
                # Keep the default (None), but turn the node's own preview function off: it would only get that None.
                preview = None if preview is None else False
            result = _hold_result(value, services) if task.computation is None else plain_original(value)
            showing = Showing(cell if ctx._output is None else NoCell(ctx._output), services.keep)
            showing.begin(value, result, preview, ctx.metrics)
        # The result's buffers are copied later if anything still refers to them. So drop the value, and the inputs,
        # which the node may have returned. Returning is not enough: the node may have kept a traceback with this frame.
        del value, params, arguments, earlier_items, ctx
        return _Success(result, showing, scope.attempt, seconds, is_sampled, files, poll)

    def _node_context(
        self, loaded: LoadedCode, arguments: dict[str, Any], checkpoint: Any, metrics: Metrics, scope: StepScope,
        printed: Printed,
    ) -> RunContext:  # fmt: skip
        """Build the object that `hx.context()` returns inside the node."""
        task, services, safe_points = self._task, self._services, self._safe_points

        @off_the_loop()  # to save may block, which must not stop the event loop that async nodes share
        def save(state: Any, bookmark: Bookmark | None) -> None:
            """Store the node's state as a checkpoint. Here the lab may move the attempt to another worker.

            `bookmark` counts the node's questions and proposals so far, so that a resumed attempt goes on after them.
            """
            printed.flush()
            if state is UNCHANGED:  # there is no new state to store
                safe_points.reach(None, bookmark)
            else:
                stored_state = _store_checkpoint(state, services)
                safe_points.reach(stored_state, _with_metrics(bookmark, metrics, services))

        # If an agent runs the node, `Given` wraps the node's own function, which then describes the agent's task.
        own_function = loaded.fn.fn if isinstance(loaded.fn, Given) else None
        send_in_order = printed.before(self._send)  # a message must not overtake what the node has printed
        read_dag = partial(services.dag, task)
        return RunContext(
            task, services.worker, arguments, checkpoint, send_in_order, read_dag, save, scope,
            asked=own_function, returns=loaded.out_model, metrics=metrics,
        )  # fmt: skip

    def _report_suspension(self, suspension: AttemptSuspended) -> None:
        task, seconds = self._task, self._stopwatch.seconds()
        report = ms.Suspended(
            time.time(), task.node, task.fence, seconds, suspension.proposal, self._safe_points.saved,
            asks=suspension.asks, lacks_money=suspension.lacks_money, step=suspension.step, gave_up=suspension.gave_up,
            lacks_login=suspension.lacks_login, keeps_answer=suspension.keeps_answer,
        )  # fmt: skip
        self._send(report)

    def _report_success(self, success: _Success) -> AttemptOutcome:
        """Report the result, and return it as the outcome. A slow preview follows in a report of its own."""
        make_report = partial(
            ms.Succeeded,
            seconds=success.seconds,
            preview=success.showing.preview,
            sampled=success.is_sampled,
            files=success.files,
            output=success.showing.output(),
            used_dry_run=success.steps.has_used_dry_run,
            cases=success.poll.cases,
        )
        # `apart` copies the result's buffers if anything else still refers to them. So it is called only here, after
        # `_load_and_call` has dropped the node's value and inputs.
        result = success.result.apart()
        _deliver_result(self._task, result, make_report, self._send, self._services, listing=success.poll.listing)
        success.showing.follow(self._task.node, self._send)
        return AttemptOutcome(True, result)


def _usual_watch(task: Task, send: SendMessage, services: WorkerServices) -> Watch:
    environment: Mapping[str, str] | None = None
    if services.surroundings is not None:
        environment = services.surroundings.environment
    elif services.worker == "inline":
        environment = os.environ
    return Watch(task, send, own_process=services.threads is not None, environment=environment)


def _send_output(task: Task, send: SendMessage, output: Output) -> None:
    text, stream, left_out, passing = output
    send(Note(time.time(), task.node, task.fence, text, None, task.attempt, stream, left_out, passing))


def _report_lost_inputs(task: Task, missing: set[str], send: SendMessage) -> None:
    """Reports the attempt as lost if a stored input is missing, since the lab takes back only chained attempts."""
    # An attempt that was submitted with an earlier result of the failed node is not taken back.
    if any(given.up in missing and given.kept is not None for given in task.inputs):
        send(ms.Lost(time.time(), task.node, task.fence, "an input was lost, and the pool could not make it again"))


def _is_withdrawn(error: BaseException, services: WorkerServices) -> bool:
    """Whether an error is only the way in which the pool has stopped the attempt."""
    if services.withdrawal is None or not services.withdrawal.is_requested:
        return False
    return services.withdrawal.has_interrupted or isinstance(error, AttemptMoved)


# -- inputs


def load_code(task: Task, code: bytes, send: SendMessage, services: WorkerServices) -> LoadedCode:
    """Return the loaded code of an attempt, after its `setup=` has run under the node's timeout."""

    def run_setup(setup: Callable[[], None]) -> None:
        # The `setup=` of a map may take as long as one of its items.
        timed_task = task if task.each is None else task._replace(timeout=task.each.timeout)
        with ImportClock(lambda: None):  # so that imports do not count towards the timeout
            call_in_time(timed_task, lambda _: setup(), services)

    # A global that cannot be pickled is rebuilt here from the statement that made it. Say so in the node's log.
    traits = traits_of(code)
    for statement in () if traits is None else traits.rebuilt:
        send(Note(time.time(), task.node, task.fence, f"built again on the worker: {statement}", attempt=task.attempt))
    digest = task.code.partition(".")[0]  # `task.code` is "DIGEST.SIGNATURE"
    loaded = load(code, digest, run_setup)
    # If a map uses a global agent, its items must not share that agent's conversation.
    return with_own_agents(loaded, code, task, send)


def prepare_code(
    loaded: LoadedCode, task: Task, services: WorkerServices
) -> tuple[LoadedCode, dict[str, Any], Classes]:
    """Return the code to call, a copy of its parameters, and the classes with which its inputs are to be read.

    Most code is a pickle, and ready to call. Code that was proposed as text has that text among its parameters. The
    text is executed here, to define the function and its classes.
    """
    pickled_classes = loaded.brought
    source_text = loaded.fn
    if not isinstance(source_text, SourceText):
        return loaded, loaded.values(task.params), pickled_classes
    if task.failure is None:
        source, digest = task.params[SOURCE], task.params[DIGEST]
        fn, classes = call_in_time(task, lambda _: source_text.defined(source, digest, pickled_classes), services)
        loaded = loaded._replace(fn=fn, parameters=parameters_of(fn))
    else:  # this attempt only calls `on_error`. The text is not executed, because it may be what has failed
        classes = {**source_text.stored_classes(), **pickled_classes}
    own_params = {name: value for name, value in task.params.items() if name not in TEXT_PARAMS}
    return loaded, loaded.values(own_params, classes), classes


def checked_servers(task: Task, services: WorkerServices) -> list[ServerLocation]:
    """Return the databases' servers among a task's inputs. Suspend it if no process of its run has one's engine."""
    known_engine_sockets.update((each.path, each) for each in services.engine_sockets or ())
    inputs = (given for given in task.inputs if given.kept is not None and given.kept.servers)
    servers = [server for given in inputs for server in servers_in(_input_value(given, {}, services))]
    for server in servers:
        check_server(server, task, services)
    return servers


def read_arguments(
    task: Task, params: Mapping[str, Any], upstream: Mapping[str, AttemptOutcome], services: WorkerServices
) -> dict[str, Any]:
    """Return the node's arguments by name: its parameters, and a private copy of each input.

    The results that a node collects from many upstreams become one dict, sorted by the upstreams' names.
    """
    arguments = dict(params)
    collected: dict[str, Any] = {}
    for node_input in task.inputs:
        if node_input.param is None:  # this edge only sets the order
            continue
        with older_python.advising(_fix_for_old_methods(node_input)):
            value = _input_value(node_input, upstream, services)
        if node_input.param == MANY:  # it goes to the collector: the parameter that takes many upstreams' results
            collected[node_input.up] = value
        else:
            arguments[node_input.param] = value
    if task.collector:  # empty if all upstreams that it collects were skipped
        arguments.setdefault(task.collector, dict(sorted(collected.items())))
    return arguments


def _check_given_paths(task: Task, arguments: Mapping[str, Any], services: WorkerServices) -> None:
    """Fail a node whose parameters or inputs of the run have a `Path` that would mean another file on this worker.

    A path that a node above has returned is left alone, since that node has run in the workers' folder too."""
    if task.confined is not None or not _is_in_other_folder(task.site, services):  # a sandbox has a folder of its own
        return
    results = {given.param for given in task.inputs if given.up} | {task.collector}
    for name in sorted(arguments.keys() - results):
        for path in _paths_in(arguments[name]):
            try:
                check_folder(str(path), name, task.site, services)
            except Refused as refusal:
                raise NoRetry(refusal) from None


def check_folder(path: str, variable: str, site: LabLocation | None, services: WorkerServices) -> None:
    """Refuse a relative path on a worker in another folder than the owner's, where it may name other files."""
    if site is None or Path(path).is_absolute() or not _is_in_other_folder(site, services):
        return
    text = f"the input {variable} names {path} in {site.folder}"
    text += f", but worker {services.worker} runs in {working_directory()}"
    raise Refused(text, rule="question-input", fix="give the path's .absolute(), or start the worker in that folder")


def _is_in_other_folder(site: LabLocation | None, services: WorkerServices) -> bool:
    has_followed_owner = services.surroundings is not None  # also if the folder was renamed since
    return site is not None and not has_followed_owner and site.folder not in ("", working_directory())


def _paths_in(value: object) -> list[Path]:
    if isinstance(value, dict):
        value = list(value.values())
    members = value if isinstance(value, list | tuple | set | frozenset) else [value]
    return [member for member in members if isinstance(member, Path)]


def _fix_for_old_methods(node_input: Input) -> str:
    """Defining the class again does not help a node whose code never names it. The value has to be stored again."""
    if node_input.up:
        return f"run.rerun({node_input.up!r}) stores that result again, and runs the nodes below it"
    return f"make the input {node_input.param!r} again, and pass it to run.fork(inputs=…)"


def _input_value(node_input: Input, upstream: Mapping[str, AttemptOutcome], services: WorkerServices) -> Any:
    """Return an input's value: from the upstream's outcome in the pool, or else from where it is stored."""
    upstream_node, stored_ref = node_input.up, node_input.kept  # an input of the whole run has no upstream node
    label = f"the result of {upstream_node}" if upstream_node else f"the input {node_input.param!r}"
    if upstream_node in upstream:
        return _read_with_label(label, upstream[upstream_node].read)
    if stored_ref is None:
        raise SchemaError(f"{label} is missing in the data of this attempt; retry the node")
    value = _read_with_label(label, lambda: _read(stored_ref, services))
    return with_routes(value, node_input, services) if stored_ref.servers else value


def _read_with_label(what: str, reading: Callable[[], Any]) -> Any:
    """Read a value. Errors name the value."""
    try:
        return reading()
    except (HexdagError, OSError) as error:
        raise SchemaError(f"cannot read {what}: {error}") from error


def _read(ref: ValueRef, services: WorkerServices) -> Any:
    """Return a private copy of a stored value. The worker caches recent values, so as not to fetch them again."""
    if services.recent is None or ref.inline is not None:  # there is no cache, or the bytes are in `ref` itself
        return stored.read(ref, services.fetch)
    if (cached := services.recent.get(ref)) is not None:
        return cached.copy()
    original = stored.fetched(ref, services.fetch)
    is_cached = services.recent.add(ref, original)
    # The node may change its input, so it must not get the object that the cache has kept.
    return original.copy() if is_cached else original.itself()


def _read_checkpoint(task: Task, services: WorkerServices) -> Any:
    saved = task.saved
    return saved and _read_with_label("the state of checkpoint()", lambda: stored.read(saved, services.fetch))


def _earlier_metrics(task: Task, services: WorkerServices) -> Metrics:
    """The metrics of an attempt, which can continue those of the last checkpoint."""
    kept = None if task.bookmark is None else task.bookmark.metrics
    if kept is not None and kept.codec == "json":
        with suppress(HexdagError, OSError):  # a lost curve must not fail the node
            return Metrics(stored.read(kept, services.fetch))
    return Metrics()


def _input_ids(
    task: Task, loaded: LoadedCode, classes: Classes, upstream: Mapping[str, AttemptOutcome], services: WorkerServices
) -> InputIds:
    """Identify the inputs by new copies, because the node may have changed its own. Each item adds its value."""
    params = {name: value for name, value in task.params.items() if name not in TEXT_PARAMS}
    with made_of(classes):
        argument_groups = read_arguments(task, {}, upstream, services), loaded.values(params, classes)
    source = None if task.each is None else task.each.source
    ids = ContentIds()
    return InputIds(
        *(
            ids.of([(name, ids.of(group[name])) for name in sorted(group) if name != source])
            for group in argument_groups
        )
    )


# -- the call


def _node_scope(
    task: Task,
    send: SendMessage,
    services: WorkerServices,
    loaded: LoadedCode,
    classes: Classes,
    upstream: Mapping[str, AttemptOutcome],
    calls: AttemptCalls | None,
) -> StepScope:
    """Build the scope that records the node's steps: its model calls, tool calls and questions.

    `calls` reports model calls to the lab. It is None in a sandbox, where `services.broker` takes those calls.
    """

    def log(text: str) -> None:
        send(Note(time.time(), task.node, task.fence, text, attempt=task.attempt))

    # `preview=False` hides a node's result, so its calls must not be shown either.
    is_private = loaded.preview is False
    if calls is not None:
        calls.is_private = is_private  # they were private while the code was loaded
    read_input_ids = partial(_input_ids, task, loaded, classes, upstream, services)  # only a tool call needs them
    steps = AttemptSteps(task, calls, services.withdrawal, classes, read_input_ids, log, is_private, task.is_exclusive)
    # Show the steps' warnings to the user, unless they come from a study's code, which nobody has approved.
    is_study_code = task.confined is not None
    if not is_study_code:
        steps.notify = send
        steps.seeds = loaded.seeds  # not in a study, which repeats the fits of random code to see how they vary
    model_recorder = services.broker if calls is None else calls.scope
    return StepScope(steps, model_recorder)


@contextmanager
def _explaining_stand_ins(scope: StepScope, arguments: dict[str, Any]) -> Iterator[None]:
    """In a dry run, add advice to a failure of the node that a real run might not have.

    A dry run carries out no action, and returns a placeholder, the *stand-in*, as its result. Code that expects the
    real result, as in `refund(order)["id"]`, may fail on the stand-in.
    """
    try:
        yield
    except Exception as error:
        if scope.attempt.task.dry_run is None or isinstance(error, Skip):
            raise
        raise ExplainedFailure(scope.stand_ins.explain(failure_of(error), arguments)) from None


def _call_without_listening_items(
    loaded: LoadedCode, task: Task, arguments: dict[str, Any], ctx: RunContext, services: WorkerServices, watch: Watch
) -> Any:
    """Return the node's result, after calling it without the listening items in its inputs.

    An item of an upstream map *listens* if it waits in `ctx.receive()`. In a dry run or a trial no message can come,
    so the map has put the mark `WOULD_LISTEN` in place of that item's result. The node must not see the mark as data.
    """
    if not task.gets_no_messages:
        return _call_node(loaded, task, arguments, ctx, services, watch)
    inputs = listening_items.PlainInputs(arguments)
    value = _call_node(loaded, task, inputs.arguments, ctx, services, watch)
    # If the node returns a dict with the keys of the map's items, put the marks back, so that the next map sees them.
    return inputs.completed(value)


def _call_node(
    loaded: LoadedCode, task: Task, arguments: dict[str, Any], ctx: RunContext, services: WorkerServices, watch: Watch
) -> Any:
    """Call the node's function, with its `when=`, timeout and validation; or its `on_error`, after a failure."""
    if task.failure is not None:  # the node has failed for good, and this attempt is only for `on_error`
        return _call_on_error(loaded, task, arguments, ctx, services)
    if task.computation is not None and task.computation.refusal:
        fix = f"to get another, say what you want: {steer_call(task.run, task.node)}"
        raise NoRetry(Refused(task.computation.refusal, rule="answer", fix=fix))
    watch.expect(loaded.fn, arguments)  # notes the files that the code and the arguments mention
    offer_helpers(loaded.fn)  # lets the processes that the node starts find its helper functions
    arguments = validated_input(loaded, task, arguments)
    positional, keywords = with_positional(loaded.fn, task.positional, arguments)

    def call(running: RunningCall) -> Any:
        if loaded.when is not None and not running.result(call_callback(loaded.when, loaded.fn, arguments)):
            raise Skip(skip_reason(loaded.when))
        # `driven` runs a generator to its end, and `running.result` awaits a coroutine.
        return running.result(driven(loaded.fn, loaded.fn(*positional, **keywords), ctx), of_node=True)

    value = call_in_time(task, call, services, ctx.log)
    return validated_output(loaded, task, value)


def _call_map(
    loaded: LoadedCode,
    arguments: dict[str, Any],
    earlier: Mapping[str, map_outcomes.ItemOutcome],
    ctx: RunContext,
    points: SafePoints,
    services: WorkerServices,
    watch: Watch,
    send: SendMessage,
) -> Any:
    """The results of a map's items. `earlier` has the outcomes that other attempts have left."""
    watch.expect(loaded.fn, arguments)
    offer_helpers(loaded.fn)

    def call(running: RunningCall) -> Any:
        if loaded.when is not None and not map_plan.has_plan(ctx.task.each):
            named = named_arguments(loaded, ctx.task, arguments)
            if not running.result(call_condition_of_map(loaded, ctx.task.node, named)):
                raise Skip(skip_reason(loaded.when))
        kind = map_shard.ShardAttempt if ctx.task.is_shard else map_attempt.MapAttempt
        attempt = kind(loaded, ctx, arguments, earlier, points=points, accesses=watch, world=services, say=send)
        running.result(attempt.run(), of_map=True)
        return attempt.result()

    return call_in_time(ctx.task, call, services, ctx.log)


def _call_on_error(
    loaded: LoadedCode, task: Task, arguments: dict[str, Any], ctx: RunContext, services: WorkerServices
) -> Any:
    """The result of `on_error`. The inputs are not validated, because they may be the reason of the failure."""
    on_error = loaded.on_error
    if on_error is None:
        raise SchemaError("the new code of this node has no on_error=, which this attempt was to call")

    def call(running: RunningCall) -> Any:
        return running.result(
            call_callback(on_error, loaded.fn, named_arguments(loaded, task, arguments), task.failure)
        )

    return validated_output(loaded, task, call_in_time(task, call, services, ctx.log))


def call_in_time(
    task: Task,
    call: Callable[[RunningCall], Any],
    services: WorkerServices,
    log: Callable[[str], None] = lambda _: None,
) -> Any:
    """Return what `call` returns. The call is stopped at the task's timeout, or if the lab withdraws the attempt.

    Time spent on imports or on waiting for people does not count towards the timeout.
    """
    context = copy_context()  # with a timeout, the call runs on another thread, which needs these context variables
    if task.computation is not None or task.memo is not None:
        context.run(current_services.set, services)
    import_clock = clock.get()
    slot_claim = services.seat or SlotClaim(function_of(task))  # there is no `seat` outside of a pool
    # `running` can stop the call. `Awaiting` tells the shared event loop how to treat the call, if it is async.
    awaiting = Awaiting(slot_claim, task.label or task.node, log)
    running = RunningCall(awaiting)
    if services.withdrawal is not None:
        services.withdrawal.watch(running)
    step_scope = current_scope()  # None while the code is being loaded
    if step_scope is not None:
        # A question may suspend the attempt by raising an exception. That only works if it was asked from the node's
        # own code, and not from a thread or a task that the node has started; `running.is_here` tells which.
        step_scope.attempt.is_own_code = running.is_here

    def make_call(running: RunningCall) -> Any:
        if services.threads is not None:
            services.threads.apply()  # limits the threads of native libraries, such as OpenMP
        return context.run(running.run, call)

    with closing(awaiting):
        if task.timeout is None:
            return make_call(running)
        import_seconds = import_clock.seconds if import_clock else lambda: 0.0
        wait_seconds = step_scope.waited if step_scope is not None else lambda: 0.0
        return call_with_timeout(
            task.timeout,
            make_call,
            services.stray,
            import_seconds,
            helper=services.helper,
            running=running,
            waited=wait_seconds,
        )


# -- results


def _hold_result(value: Any, services: WorkerServices) -> Original | UncopiedValue:
    if inspect.isgenerator(value) or inspect.isasyncgen(value):
        raise SchemaError("the node returned a generator, which cannot be stored; return a list")
    return services.hold(value)


def _read_poll(cases: Any, scope: StepScope, services: WorkerServices, send: SendMessage) -> _Poll:
    """Turn what a queue's source has returned into the cases and the result for its report."""
    task = scope.attempt.task
    new_cases = case_offers.polled_cases(cases, services.keep, task.group, flagged=task.flagged)
    return _Poll(new_cases, _empty_listing(cases, _store_copy(cases, scope, services, send)))


def _empty_listing(cases: Mapping[Any, Any], copy: str) -> ValueRef:
    """Return what a poll reports as its result. Only the lab knows the numbers of the cases, and fills them in."""
    has_int_keys = all(isinstance(key, Integral) for key in cases)
    return listing_of((), codec=INT_LISTING if has_int_keys else LISTING, copy=copy)


def _store_copy(cases: Mapping[Any, Any], scope: StepScope, services: WorkerServices, send: SendMessage) -> str:
    """Store a poll's own result, and return the name of its blob; empty if that fails."""
    task = scope.attempt.task
    try:
        blob = pack_copy(task.run, cases)
        if services.keep is not None:
            return services.keep(blob)
    except (HexdagError, OSError) as error:  # new cases must arrive all the same
        scope.attempt.warn_once(f"the result of {task.node} cannot be stored, so it is rebuilt from its cases: {error}")
        return ""
    name = sha256(blob).hexdigest()
    send(CodeBlob(name, blob))  # the lab stores it before it reads the next report
    return name


def _deliver_result(
    task: Task,
    value: Original | UncopiedValue,
    make_report: Callable[..., ms.Succeeded],
    send: SendMessage,
    services: WorkerServices,
    *,
    listing: ValueRef | None,
) -> None:
    """Send the report of a success, with the result itself if it is small, and else with a reference to it.

    The node's `durable=` says when a large result is stored: True before the report, False never, and None (the
    default) in the background. Until then it is only in the pool's memory.
    """

    def report(result: ValueRef) -> None:
        send(make_report(time.time(), task.node, task.fence, result=result, worker=services.worker))

    is_stored_by_default = task.durable is None and services.keep is not None  # `keep` writes to the blob store
    # A node with side effects must not run again if its worker dies, so its result cannot wait to be stored.
    # Nor can that of an answer: only its digest tells whether the words and the results below still fit.
    is_stored_first = task.durable or (is_stored_by_default and (task.effects or task.computation is not None))
    if listing is not None:  # a poll reports the list of its cases instead of its value
        report(listing)
    elif value.size <= values.INLINE:
        report(value.kept())
    elif is_stored_first:
        report(_store_result(value, services))
    else:
        report(values.in_pool(value.size))
        if is_stored_by_default:
            services.later(lambda: _keep_later(task, value, send, services))


def _keep_later(task: Task, made: Original | UncopiedValue, send: SendMessage, services: WorkerServices) -> None:
    try:
        send(ms.ResultKept(time.time(), task.node, task.fence, _store_result(made, services)))
    except Exception as error:  # the result stays in the pool, marked as not saved
        send(Note(time.time(), task.node, task.fence, f"could not save its result: {error}"))


def _store_result(made: Original | UncopiedValue, services: WorkerServices) -> ValueRef:
    """Write a result to the blob store, and return a reference to it."""
    if services.keep is None:
        raise SchemaError(
            "durable=True needs a blob store that all workers can reach, and this worker cannot; pass the lab blobs="
        )
    kept = stored.write(made, services.keep)
    if services.recent is not None and isinstance(made, Original):
        services.recent.add(kept, made)
    return kept


def _with_metrics(bookmark: Bookmark | None, metrics: Metrics, services: WorkerServices) -> Bookmark | None:
    """The bookmark of a checkpoint, with the metrics so far."""
    if not metrics.last:
        return bookmark
    kept = values.encode(metrics.snapshot())
    if kept.size > SMALL_PREVIEW and services.keep is not None:
        kept = stored.as_blob(kept, services.keep)
    return replace(bookmark or Bookmark(), metrics=kept)


def _store_checkpoint(state: Any, services: WorkerServices) -> ValueRef:
    """The saved state of a node; a large one goes to the blob store."""
    saved = values.encode(state)
    return stored.as_blob(saved, services.keep) if saved.size > values.INLINE and services.keep is not None else saved
