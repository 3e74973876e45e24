"""Submits and ends the walkers of a queue. A walker's reports count only while it is in the table."""

from __future__ import annotations

from hexdag_lab.core.base.frozen import FrozenDict
from hexdag_lab.core.base.persistent.overlay import LayeredMap
from hexdag_lab.core.dag.stages import source_parameters
from hexdag_lab.core.machine import effects as ef
from hexdag_lab.core.machine import events as ev
from hexdag_lab.core.machine import messages as ms
from hexdag_lab.core.machine.execution.attempts import task_of
from hexdag_lab.core.machine.execution.readiness import lacks
from hexdag_lab.core.machine.state import RunState
from hexdag_lab.core.machine.step import Step
from hexdag_lab.core.machine.steps.record import StepRecord
from hexdag_lab.core.machine.steps.waits import end_step
from hexdag_lab.core.runs.attempt import Input, StageTask, Task
from hexdag_lab.core.runs.attempt_kind import WALKER
from hexdag_lab.core.runs.cases import KILLS_WORKERS
from hexdag_lab.core.runs.items import MapInstructions
from hexdag_lab.core.runs.run import Failure, NodeRecord
from hexdag_lab.core.runs.shards import MAX_LOSSES, ShardRole
from hexdag_lab.core.runs.steps import EarlierSteps, StepOutcome, Wake
from hexdag_lab.core.runs.worker import WorkerState

from . import leases
from .commands import end_case
from .events import WalkerChange
from .state import Walker
from .table import graph_of, queue_of, records_of
from .wakes import wake_walker


def note_change(
    step: Step, walker: Walker, change: WalkerChange, *, at_once: int = 0, failure: Failure | None = None
) -> None:
    about = {"fence": walker.fence, "version": walker.version, "worker": walker.worker}
    step.emit(ev.WalkerChanged, **about, change=change, at_once=at_once, failure=failure)


def _end(step: Step, walker: Walker, change: WalkerChange, failure: Failure | None = None) -> None:
    step.act(ef.Recall(((WALKER, walker.fence),)))
    note_change(step, walker, change, failure=failure)


# -- starts


def dispatch(step: Step) -> None:
    """Give each version with waiting cases its walkers, one after the other, and tell these of new work."""
    versions = leases.waiting_versions(step.state)
    for walker in queue_of(step.state).walkers.values():
        if not walker.worker and walker.version not in versions:
            _end(step, walker, "ended")
        elif leases.cases_for(step.state, walker, step.at):
            wake_walker(step, walker, Wake(has_resumed=True))
    for version in sorted(versions):
        _grow(step, version)


def _grow(step: Step, version: int) -> None:
    """Submits one more walker for `version`, if cases wait for one and the pool has room on another worker."""
    state = step.state
    queue = queue_of(step.state)
    peers = leases.walkers_of(state, version)
    # One that closes, but has a case that waits inside an action, may stay for days and take no other.
    useful = [peer for peer in peers if not (peer.is_closing and peer.cases and not peer.running)]
    if len(useful) >= leases.max_walkers(state) or queue.ready <= sum(not peer.running for peer in useful):
        return
    if not peers and not any(leases.next_cases(state, version)):
        return
    avoids = frozenset(peer.worker for peer in peers)
    if (failed := queue.unloadable.get(str(version))) is not None:
        avoids |= failed.workers
    # A walker without a worker has yet to start, or has failed before it could.
    if "" in avoids or (avoids and leases.is_pool_full(state, step.at)):
        return
    walker = Walker(queue.last_fence + 1, version, step.at)
    note_change(step, walker, "submitted")
    step.act(ef.Submit((walker_task(state, walker)._replace(avoids=avoids),)))


def walker_task(state: RunState, walker: Walker) -> Task:
    """Builds the task that a worker runs as a walker. It carries all stages of the walker's version."""
    version = state.versions[walker.version - 1]
    graph = graph_of(state, walker.version)
    records = dict(records_of(state, walker.version).items())
    records |= dict.fromkeys((graph.source, *graph.stages), NodeRecord(fence=walker.fence))
    then = state._replace(
        versions=state.versions[: walker.version],
        dag=version.dag,
        inputs=version.inputs.without({graph.source}),
        nodes=LayeredMap(records),
        steps=StepRecord(),  # a map is told of all its earlier items, which here grow without end
    )
    stages = tuple(_stage_of(then, name) for name in graph.stages)
    first = stages[0].task
    return Task(
        run=state.run,
        node=WALKER,
        fence=walker.fence,
        attempt=1,
        version=walker.version,
        sees=walker.version,
        code=first.code,
        params=FrozenDict(),
        inputs=(),
        requires=leases.requirements_of(state, walker.version),
        label="cases",
        first_fence=state.fence,
        calls=first.calls,
        stages=stages,
    )


def _stage_of(state: RunState, name: str) -> StageTask:
    """Builds what a walker needs to run the stage `name`, with the inputs of a case apart from the shared ones."""
    graph = graph_of(state)
    entry = state.dag.entries[name]
    task = task_of(state, name)
    spec = entry.spec
    own = [wanted for wanted in task.inputs if wanted.up == graph.source or wanted.up in graph.stages]
    shared = tuple(wanted for wanted in task.inputs if wanted not in own)
    if graph.source not in state.dag:
        own += [Input(param, graph.source, 0) for param in source_parameters(entry, graph.source)]
    each = MapInstructions(
        source=spec.each or "",
        code="",
        retries=spec.retries,
        backoff=spec.backoff,
        retry_on=spec.retry_on,
        timeout=spec.timeout,
        is_costly=bool(spec.cost or spec.effects),
        shard=ShardRole(None, 0, gathers=False),
    )
    return StageTask(
        task._replace(inputs=shared, each=each, timeout=None, steps=EarlierSteps(), in_notebook=False),
        source=graph.source,
        own=tuple(wanted for wanted in own if wanted.param is not None),
        required=frozenset(param.name for param in spec.required()),
        may_fail=spec.may_fail,
        is_skipped=bool(lacks(entry, state.nodes)),
    )


def reloads_due(step: Step) -> None:
    for version, failed in queue_of(step.state).unloadable.items():
        if failed.due is not None and failed.due <= step.at:
            step.emit(ev.LoadDue, version=int(version))


def probe_due(step: Step) -> None:
    outage = queue_of(step.state).outage
    if outage is not None and outage.due is not None and outage.due <= step.at:
        step.emit(ev.ProbeDue)


# -- what the pool reports


def on_message(step: Step, m: ms.Message) -> None:
    """Decide the start or the end of a walker's task."""
    walker = queue_of(step.state).walkers.get(str(getattr(m, "fence", 0)))
    if walker is None:
        return
    match m:
        case ms.Started() if not walker.worker:
            start(step, walker, m.worker)
        case ms.Started() if m.repeat or m.worker != walker.worker:  # the pool repeats it, without its leases
            _lose(step, walker)
        case ms.Failed():
            _lose(step, walker, m.failure)
        case ms.Lost():
            _lose(step, walker, Failure("AttemptLost", m.why))
        case ms.Unbegun() if not walker.worker:
            _end(step, walker, "no_room")
        case ms.Unbegun():
            _lose(step, walker)
        case ms.Suspended():
            note_change(step, walker, "ended")


def start(step: Step, walker: Walker, worker: str) -> None:
    if any(peer.worker == worker for peer in leases.walkers_of(step.state, walker.version)):
        _end(step, walker, "no_room")
    else:
        note_change(step, walker._replace(worker=worker), "started")


def _lose(step: Step, walker: Walker, failure: Failure | None = None) -> None:
    failure = failure or Failure("AttemptLost", f"its worker {walker.worker} is gone")
    _end(step, walker, "lost" if walker.at_once else "unfit", failure)
    for case in map(queue_of(step.state).cases.__getitem__, sorted(walker.cases)):
        for id_ in case.steps:
            if id_ in step.state.steps.running:
                end_step(step, step.state.steps.entries[id_], StepOutcome("unknown", error=failure.message))
        if case.losses >= MAX_LOSSES:
            end_case(step, case, "failed", failure=KILLS_WORKERS)


def follow_pool(step: Step, m: ms.WorkerSeen | ms.PoolChanged) -> None:
    is_gone = isinstance(m, ms.WorkerSeen) and m.state in (WorkerState.FAILED, WorkerState.GONE)
    queue = queue_of(step.state)
    for walker in queue.walkers.values():
        if is_gone and isinstance(m, ms.WorkerSeen) and walker.worker == m.worker:
            _lose(step, walker)
        elif not walker.worker and (is_gone or len(queue.walkers) > 1):  # it may be bound to the workers of its time
            _end(step, walker, "ended")
