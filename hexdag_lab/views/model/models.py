"""A run as rows and marks: plain data computed from one state, without colours, widgets or a clock."""

from __future__ import annotations

import math
from collections import Counter
from collections.abc import Iterable, Iterator
from typing import NamedTuple

from hexdag_lab.core.machine.explain.why import why
from hexdag_lab.core.machine.state import RunState
from hexdag_lab.core.runs import estimate
from hexdag_lab.core.runs.model_calls import CallTotals
from hexdag_lab.core.runs.run import SETTLED, STARTED, NodeRecord, NodeState
from hexdag_lab.runtime.publish.node_output import Line

from .calls import short_count, short_money, totals_by_node
from .items import progress_line
from .queue_panel import stage_counts, with_stage_states

#: states by shape: readable without colour
MARKS: dict[NodeState, str] = {
    NodeState.WAITING: "○",
    NodeState.READY: "◌",
    NodeState.RUNNING: "▶",
    NodeState.SUSPENDED: "‖",
    NodeState.SUCCEEDED: "✓",
    NodeState.FAILED: "✕",
    NodeState.CANCELLED: "–",
    NodeState.SKIPPED: "»",
    NodeState.BLOCKED: "■",
}


class NodeRow(NamedTuple):
    """A node in its wave. `new`: the latest version has added it. `progress`: that of a map, and its calls."""

    name: str
    state: NodeState
    mark: str
    note: str
    new: bool
    progress: str = ""


class Header(NamedTuple):
    """The line above a run."""

    run: str
    status: str
    version: int
    done: int
    nodes: int
    running: int
    open: int


def header(state: RunState) -> Header:
    records = list(state.nodes.values())
    done = sum(rec.state in SETTLED for rec in records)
    running = sum(rec.state is NodeState.RUNNING for rec in records)
    return Header(state.run, state.status.value, state.version, done, len(records), running, len(state.open))


def wave(state: RunState) -> tuple[int, int]:
    """The number of the current wave, counted from 1, and the number of waves."""
    dag = state.dag
    open_ = [dag.level(name) for name, rec in state.nodes.items() if rec.state not in SETTLED]
    last = len(dag.waves)
    return (min(open_) + 1 if open_ else last), last


def seconds_left(state: RunState, lines: Iterable[Line] = ()) -> float | None:
    """The estimated time until the run ends; None unless it rests on finished work of the same kind.

    A running node that reports its progress in `lines` counts by that."""
    if state.resting or state.queue is not None or all(rec.state in SETTLED for rec in state.nodes.values()):
        return None
    running = {name: rec.began for name, rec in state.nodes.items() if rec.state is NodeState.RUNNING}
    told = {
        line.node: (line.at - running[line.node]) * (1 - line.fraction) / line.fraction
        for line in lines
        if line.fraction and line.at >= running.get(line.node, math.inf)
    }
    return estimate.seconds_left(state.dag, state.nodes, state.slots, state.at, told)


def waves(state: RunState) -> tuple[tuple[NodeRow, ...], ...]:
    """The nodes by wave, each wave sorted."""
    head = state.version
    before = state.versions[-2].dag if head > 1 else None
    calls = totals_by_node(state)
    cases = stage_counts(state)
    found = []
    for names in state.dag.waves:
        rows = []
        for name in names:
            rec = with_stage_states(state).nodes[name]
            note = " · ".join(part for part in (why(state, name) or _took(rec), *_remarks(state, name)) if part)
            is_new = before is not None and name not in before
            progress = ", ".join(cases.get(name, ())) or progress_with_calls(rec, calls.get(name))
            rows.append(NodeRow(name, rec.state, MARKS[rec.state], note, is_new, progress))
        found.append(tuple(rows))
    return tuple(found)


def progress_with_calls(rec: NodeRecord, calls: CallTotals | None) -> str:
    """Return "▰▰▰▰▱ 42 of 50 · $0.38" for a map, and "3 calls · $0.02" for another node."""
    progress = progress_line(rec)
    if calls is None:
        return progress
    return f"{progress or short_count(calls)} · {short_money(calls)}"


def _took(rec: NodeRecord) -> str:
    return f"{rec.seconds:.1f} s" if rec.state is NodeState.SUCCEEDED else ""


def _remarks(state: RunState, name: str) -> Iterator[str]:
    """Remarks on a node: its result would be lost with its worker, it ran older code, or it is being moved."""
    rec, spec = state.nodes[name], state.dag.entries[name].spec
    if rec.in_pool:
        yield "not kept" if spec.durable is False else "not yet kept"
    now = spec.code.digest.hex()
    if rec.code and rec.code != now and rec.state in STARTED:
        yield f"code {rec.code[:8]}, now {now[:8]}"
    if name in state.moves:
        yield f"moves to {state.moves[name].to or 'another worker'}"


class WorkerRow(NamedTuple):
    """A worker as a run's journal knows it: the nodes that it runs now, and how many it has finished."""

    worker: str
    running: tuple[str, ...]
    done: int


def workers(state: RunState) -> tuple[WorkerRow, ...]:
    """The workers of all latest attempts, sorted by name."""
    running: dict[str, list[str]] = {}
    done: Counter[str] = Counter()
    for name, rec in sorted(state.nodes.items()):
        if rec.worker:
            running.setdefault(rec.worker, []).extend([name] * (rec.state is NodeState.RUNNING))
            done[rec.worker] += rec.state in SETTLED
    return tuple(WorkerRow(worker, tuple(names), done[worker]) for worker, names in sorted(running.items()))
