"""Decisions about the shards of a spread map, which `core.runs.shards` describes.

A shard's reports count only while its fence is in its attempt's table. When it leaves that, its items go to the others.
Shards are submitted one after the other, each for any worker that has none, so the pool decides where they run.
"""

from __future__ import annotations

from dataclasses import replace

from hexdag_lab.core.machine import effects as ef
from hexdag_lab.core.machine import events as ev
from hexdag_lab.core.machine import messages as ms
from hexdag_lab.core.machine.queues import wakes
from hexdag_lab.core.machine.state import RunState
from hexdag_lab.core.machine.step import Step
from hexdag_lab.core.runs.model_calls import MapReport
from hexdag_lab.core.runs.run import lacks_setup
from hexdag_lab.core.runs.shards import ItemLease, ShardChange, ShardProgress, ShardReport, ShardTable
from hexdag_lab.core.runs.steps import Wake
from hexdag_lab.core.runs.worker import WorkerState

from . import attempt_failures, attempts, maps
from . import leases as item_leases

_End = ms.Failed | ms.Lost | ms.Skipped | ms.Suspended | ms.Unbegun
_OfTask = ms.Started | ms.Checkpointed | ms.SlotKept | _End


def _spread(state: RunState, node: str) -> ShardTable | None:
    """Return the shards of a node, until the task that gathers their results has started."""
    rec = state.nodes.get(node)
    return None if rec is None or state.resting else rec.live_spread


def _leases(step: Step, node: str) -> item_leases.ItemLeases:
    spread = step.state.nodes[node].spread
    assert spread is not None
    return item_leases.ItemLeases(step.state, node, spread, step.at)


def _change(step: Step, node: str, fence: int, change: ShardChange, worker: str = "", why: str = "") -> None:
    about = {"node": node, "version": step.state.version, "fence": fence}
    step.emit(ev.ShardChanged, **about, change=change, worker=worker, why=why)


def _end(step: Step, node: str, fence: int, change: ShardChange, why: str = "") -> None:
    """Recalls the shard with this `fence`, and wakes the other shards if it leaves items behind."""
    worker = _leases(step, node).spread.worker_of(fence)
    step.act(ef.Recall(((node, fence),)))
    _change(step, node, fence, change, worker or "", why)
    spread = _leases(step, node).spread
    if worker is None:
        return
    if spread.is_joining:  # it may use that worker now
        _end(step, node, spread.last_fence, "no_room" if change == "no_room" else "ended")
    if spread.returned and spread.shards:
        wake(step, node, Wake(has_resumed=True))


def wake(step: Step, node: str, content: Wake) -> None:
    """Tell the attempt of a node, on all its workers, that something which waits may go on."""
    if step.state.queue is not None:
        wakes.wake_cases(step, content)
    steps = step.state.steps
    if node in steps.parked or node in steps.given_up:  # at once, so that nobody takes the run for stuck
        step.emit(ev.NodeUnparked, node=node, version=step.state.version)
    rec = step.record(node)
    if rec is not None and rec.is_under_way:
        for worker, fence in rec.fences_by_worker.items():
            step.act(ef.Answer(worker, node, fence, number=0, content=content))


# -- starts and ends


def route(step: Step, m: ms.Message) -> ms.Message | None:
    """Decide what a message means for a shard. Return what it means for the node or the run, if anything."""
    if not isinstance(m, _OfTask):
        return m
    spread = _spread(step.state, m.node)
    if spread is None or m.fence not in spread.fences:
        return m
    own_fence = step.state.nodes[m.node].fence
    if isinstance(m, ms.Started):
        _started(step, m, spread)
    elif m.fence == own_fence:
        return m
    elif isinstance(m, ms.Checkpointed):
        step.act(ef.Answer(m.worker, m.node, m.fence, m.number, True))
    elif isinstance(m, ms.SlotKept):
        return None if spread.shards else replace(m, fence=own_fence)
    elif not _goes_on_after(step, m, spread):
        return replace(m, fence=own_fence)
    return None


def _started(step: Step, m: ms.Started, spread: ShardTable) -> None:
    """Accepts a shard that has started, unless its worker has one already or is unfit. A repeated shard is lost."""
    if (worker := spread.worker_of(m.fence)) is not None:
        if m.worker != worker or m.repeat:  # the pool repeats it, but that knows nothing of its leases
            _lose(step, m.node, m.fence, f"its worker {worker} is gone")
        return
    rec = step.state.nodes[m.node]
    if m.fence != rec.fence and (m.worker in spread.shards or m.worker in spread.unfit):
        _end(step, m.node, m.fence, "no_room")
    else:
        if not rec.is_under_way:
            attempts.started(step, replace(m, fence=rec.fence, repeat=0))
        _change(step, m.node, m.fence, "started", m.worker)
    adjust(step, m.node)


def _lose(step: Step, node: str, fence: int, why: str) -> None:
    if isinstance(lost := route(step, ms.Lost(step.at, node, fence, why)), ms.Lost):
        attempt_failures.lost(step, lost)


def _goes_on_after(step: Step, m: _End, spread: ShardTable) -> bool:
    """End a shard. Return False if its whole attempt ends in that way."""
    worker = spread.worker_of(m.fence)
    has_items = worker is not None and bool(spread.shards[worker].items)
    why = "" if isinstance(m, ms.Failed | ms.Suspended) else m.why
    change: ShardChange = "no_room"
    if isinstance(m, ms.Failed) and worker is not None:
        change = "lost" if has_items and m.failure.kind == "MemoryError" else "unfit"
        why = str(m.failure)
    elif isinstance(m, ms.Lost | ms.Unbegun) and has_items:
        if attempt_failures.could_act_twice(step.state, m.node):  # so no other shard may take its items over
            return False
        change = "lost"
    _end(step, m.node, m.fence, change, why)
    is_last = spread.shards.keys() <= {worker}
    if spread.plan is None and isinstance(m, ms.Failed) and not lacks_setup(m.failure):
        return False
    if is_last and change == "no_room" and not (isinstance(m, ms.Unbegun) and (spread.plan or spread.unfit)):
        return False
    adjust(step, m.node)
    return True


def follow_pool(step: Step, m: ms.WorkerSeen | ms.PoolChanged) -> None:
    """End the shards of a worker that is gone, and let new workers join."""
    for node in sorted(name for name, rec in step.state.nodes.items() if rec.spread is not None):
        if (spread := _spread(step.state, node)) is None:
            continue
        if isinstance(m, ms.WorkerSeen) and (shard := spread.shards.get(m.worker)) is not None:
            if m.state in (WorkerState.FAILED, WorkerState.GONE):
                _lose(step, node, shard.fence, f"its worker {m.worker} is gone")
            elif not m.state.works:
                _change(step, node, shard.fence, "closing", m.worker)
        elif spread.shards:
            if spread.is_joining:  # the pool has chosen among the workers that it had then
                _end(step, node, spread.last_fence, "ended")
            adjust(step, node, has_pool_changed=True)


def adjust(step: Step, node: str, *, has_pool_changed: bool = False) -> None:
    """Submit the next task that a spread map needs, or end its attempt if it may not go on."""
    spread = _spread(step.state, node)
    if spread is None or spread.last_fence == step.state.nodes[node].fence:
        return
    if spread.plan is None and spread.fences:  # only one shard writes the plan
        return
    rec, leases = step.state.nodes[node], _leases(step, node)
    has_work = spread.plan is None or leases.has_work_for_new_shard()
    if spread.is_joining:
        if has_work:
            return
        _end(step, node, spread.last_fence, "ended")
    if not spread.shards and node in step.state.steps.parked:
        step.emit(ev.NodeUnparked, node=node, version=step.state.version)
    if has_work and leases.may_grow(has_pool_changed=has_pool_changed) and spread.last_fence + 1 < rec.fence:
        step.act(ef.Submit((attempts.submit_shard(step, node, spread.last_fence + 1),)))
    elif spread.shards:
        return
    elif has_work or not spread.unleased:  # what no worker could run, it runs like any map, and so shows the error
        step.act(ef.Submit((attempts.submit_shard(step, node, rec.fence),)))
    else:
        maps.stop(step, node, rec)


# -- reports


def as_of_node(step: Step, m: ms.CallsReported) -> ms.CallsReported:
    """Return the report of a shard that counts with the fence of its attempt, and any other as it is."""
    spread = _spread(step.state, m.node)
    if spread is not None and spread.is_joining and m.fence == spread.last_fence:  # it has overtaken its start
        _started(step, ms.Started(m.at, m.node, m.fence, m.worker), spread)
        spread = _spread(step.state, m.node)
    if spread is None or spread.worker_of(m.fence) != m.worker:
        return m
    return replace(m, fence=step.state.nodes[m.node].fence)


def decide_items(step: Step, m: ms.CallsReported, of_map: MapReport, report: ShardReport) -> int | ItemLease:
    """Journal the items of a shard, and return its lease; 0 if it has to end."""
    spread = _spread(step.state, m.node)
    if spread is None or step.current(m) is None or m.worker not in spread.shards:
        return 0
    if of_map.number > spread.shards[m.worker].number:  # it is repeated until it is answered
        _record(step, m, of_map, report)
    leases = _leases(step, m.node)
    spread, shard = leases.spread, leases.spread.shards[m.worker]
    is_needed = shard.items or (leases.available() and not shard.is_closing)
    if of_map.items.stops or not is_needed:
        _end(step, m.node, shard.fence, "unfit" if report.unfit else "ended", report.unfit)
        adjust(step, m.node)
        return 0
    adjust(step, m.node)
    allowed = shard.allowed if of_map.items.starts else int(not maps.is_halted(step.state, m.node))
    items = tuple((item, spread.losses.get(str(item))) for item in sorted(shard.items))
    return ItemLease(allowed, items, shard.places, spread.first_pass)


def _record(step: Step, m: ms.CallsReported, of_map: MapReport, report: ShardReport) -> None:
    """Journals a shard's progress, and leases it as many new items as are allowed."""
    items, before = of_map.items, _leases(step, m.node).spread
    spread = before.after_report(m.worker, report)
    leases = item_leases.ItemLeases(step.state, m.node, spread, step.at)
    offered = leases.items_for(m.worker, max(0, report.ahead)) if report.takes else ()
    allowed = maps.allowed_items(step.state, m.node, items.starts + len(offered))
    leased = offered[: max(0, allowed - items.starts)]
    progress = ShardProgress(m.worker, report, leased, leases.places_for(m.worker))
    is_same = spread == before and progress.places == before.shards[m.worker].places
    if is_same and not (leased or items.starts or items.rows):  # it has only asked for work
        return
    items = replace(items, unstarted=spread.unleased + items.starts)
    about = {"node": m.node, "version": step.state.version, "fence": m.fence, "number": of_map.number}
    step.emit(ev.ItemsReported, **about, report=items, allowed=allowed, shard=progress)


def note_idle(step: Step, m: ms.CallsReported) -> bool:
    """Journal whether all work of a shard waits. Return whether all work of its node does."""
    is_idle = m.report.steps.is_idle
    spread = _spread(step.state, m.node)
    if spread is None:
        return is_idle
    shard = spread.shards.get(m.worker)
    if shard is not None and shard.is_idle != is_idle:
        _change(step, m.node, shard.fence, "idle" if is_idle else "busy", m.worker)
    leases = _leases(step, m.node)
    shards = leases.spread.shards
    return bool(shards) and all(each.is_idle for each in shards.values()) and not any(map(leases.items_for, shards))
