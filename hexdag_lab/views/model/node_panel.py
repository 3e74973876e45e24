"""A selected node, or a group of nodes, as plain data: its result first, then its log, code, inputs and story."""

from __future__ import annotations

from collections.abc import Container, Sequence
from itertools import islice
from textwrap import dedent
from typing import Any

from hexdag_lab.core.base.field_types import full_repr
from hexdag_lab.core.base.secrets import masked_words
from hexdag_lab.core.base.speedups import last_answer_to_all
from hexdag_lab.core.base.wording import natural
from hexdag_lab.core.dag.code.secrets import masked
from hexdag_lab.core.dag.code.source.pieces import default_values
from hexdag_lab.core.dag.dag import Dag
from hexdag_lab.core.dag.node import NodeSpec, part_of
from hexdag_lab.core.dag.shown_tasks import shown_params
from hexdag_lab.core.dag.structure.entry import unbound_params
from hexdag_lab.core.dag.tasks import task_of
from hexdag_lab.core.machine.answers import computes
from hexdag_lab.core.machine.explain.forgotten_actions import risks_of_note
from hexdag_lab.core.machine.explain.notes import is_unread, status_of_note
from hexdag_lab.core.machine.explain.outdated import outdated
from hexdag_lab.core.machine.explain.why import why
from hexdag_lab.core.machine.queues.table import is_stage
from hexdag_lab.core.machine.state import RunState
from hexdag_lab.core.runs.items import ItemRecord
from hexdag_lab.core.runs.metrics import NodeMetrics, rankings
from hexdag_lab.core.runs.plan import why_no_note
from hexdag_lab.core.runs.run import NodeState
from hexdag_lab.lab.tracebacks import with_cell_names
from hexdag_lab.runtime.publish.node_output import Line
from hexdag_lab.runtime.publish.replay_notes import end_of_replay
from hexdag_lab.runtime.publish.run_view import RunView, settings_of
from hexdag_lab.scores.metrics import numbers_to_json
from hexdag_lab.serialization.preview import EXACT

from . import run_panel, wording
from .finding import finding_of
from .queue_panel import with_stage_states
from .readable import readable

MOST_PEERS, MOST_INPUTS, MOST_CELLS, MOST_CURVES = 40, 20, 2000, 50
LONGEST_TRACE, LONGEST_INPUT = 6000, 300  #: characters


def node_panel(view: RunView, name: str, found: NodeMetrics, lines: Sequence[Line]) -> dict[str, Any]:
    """Everything about a node but its code and story, which are asked for."""
    state = view.state
    rec = with_stage_states(state).nodes[name]
    spec = state.dag.nodes[name]
    task = task_of(spec)
    has_finding = state.queue is None and (task is not None or computes(state, spec))
    return {
        "node": name, "state": rec.state.value, "why": _why(view, name),
        "stale": outdated(state).get(name, ""), "set_by": rec.set_by, "seconds": round(rec.seconds, 3),
        "began": rec.began if rec.is_under_way else None, "worker": rec.worker,
        "attempt": max(1, rec.started), "version": rec.version, "reused": rec.reuse.origin,
        "function": spec.code.name, "digest": spec.code.digest.hex()[:12],
        "ran": rec.code[:12] if rec.code and rec.code != spec.code.digest.hex() else "",
        "result": shown_as_data(view.result_preview(name)),
        "peers": _peers(state, name, found), "failure": failure_of(state, name),
        "log": run_panel.log(lines, ""), "params": _params(view, spec),
        "inputs": [
            {"node": up, "state": state.nodes[up].state.value, "text": _short(view, up)}
            for up in sorted(state.dag.dependencies(name))[:MOST_INPUTS]
        ],
        "below": sorted(state.dag.dependents(name))[:MOST_INPUTS],
        "needed_by": needed_by(state.dag, state.inputs, name),
        "task": None if task is None else task._replace(title=task.shown_title, text=masked_words(task.text))._asdict(),
        "finding": finding_of(view, name) if has_finding else None,
        "map": None if spec.each is None or is_stage(state, name) else _map(spec.each, rec.items),
        "notes": _notes(state, name), "note_risks": risks_of_note(state, name) if state.queue is None else [],
        "removable_notes": [] if state.finished else [str(place) for place in range(len(rec.notes.given))],
        "takes_notes": _takes_notes(state, name),
        "follows_cell": state.queue is None and any(version.from_cells for version in state.versions),
    }  # fmt: skip


def _takes_notes(state: RunState, name: str) -> bool:
    rec = state.nodes[name]
    agent = state.dag.nodes[name].agent
    if state.queue is not None or state.finished or why_no_note(name, rec, agent) is not None:
        return False
    is_failed_function = agent is None and rec.state is NodeState.FAILED
    return not is_failed_function or bool(rec.notes.own.reached)


def own_values(state: RunState, name: str) -> dict[str, Any]:
    """Return a node's parameters as screens show them, with the defaults of those that nothing else fills."""
    entry = state.dag.entries[name]
    spec = entry.spec
    filled = {*(wire.param for wire in entry.wires), *spec.inputs, *spec.params, *state.inputs}
    defaults = default_values(spec) if spec.agent is None else {}
    values = {key: masked(key, value) for key, value in defaults.items() if key not in filled}
    return {**shown_params(spec), **values}


def _params(view: RunView, spec: NodeSpec) -> dict[str, str]:
    """A node's values. The run's inputs are no boxes of the graph, so a task's are listed here."""
    values = {key: full_repr(value) for key, value in own_values(view.state, spec.name).items()}
    for param in spec.further_inputs:
        if (ref := view.state.inputs.get(spec.inputs[param])) is not None:
            values[param] = f"the run's input, {ref.size:,} bytes"
    return values


@last_answer_to_all  # the panel is made again at every update
def needed_by(dag: Dag, inputs: Container[str], node: str) -> list[str]:
    """Return the nodes that could not run without `node`, or without one of those, in the order of their waves."""
    removed = {node: None}
    for name in sorted(dag.below(node), key=lambda name: (dag.level(name), natural(name))):
        entry = dag.entries[name]
        rest = entry._replace(wires=tuple(wire for wire in entry.wires if wire.up not in removed))
        if part_of(entry.spec) in removed or unbound_params(rest, inputs) != unbound_params(entry, inputs):
            removed[name] = None
    return list(removed)[1:]


def _notes(state: RunState, name: str) -> list[dict[str, str]]:
    """The notes that a node has, and then those that are still voted on."""
    rec = state.nodes[name]
    rows = []
    for place, note in enumerate(rec.notes.given):
        tone = "ok" if rec.notes.step_of(note) else "dim"
        if is_unread(rec, note):
            tone = "warn"
        rows.append((str(place), note.by, masked_words(note.text), status_of_note(rec, note), tone))
    for proposal in state.open_proposals():
        if name in proposal.changeset.noted:
            texts = [masked_words(note.text) for note in proposal.changeset.notes[name].added]
            rows += [(proposal.id, proposal.by, text, "waits for the vote", "dim") for text in texts]
    return [dict(zip(("key", "by", "text", "status", "tone"), row, strict=True)) for row in rows]


def _why(view: RunView, name: str) -> str:
    reason = why(view.state, name) or view.state.nodes[name].reuse.why
    end = end_of_replay(view, name)
    return " · ".join(filter(None, [reason, end[1] if end else ""]))


def _map(source: str, items: ItemRecord) -> dict[str, Any]:
    counts = {"total": items.total, "done": items.done, "failed": len(items.failed)}
    return {"each": source, "summary": items.summary, **counts}


def shown_as_data(shown: Any) -> dict[str, Any]:
    """A preview as plain data."""
    shown = readable(shown)
    data = {"kind": shown.kind, "text": shown.text, "data": _exact(shown.data)}
    return data | numbers_to_json(shown.metrics, dict(islice(shown.curves.items(), MOST_CURVES)))


def _exact(data: Any) -> Any:
    """Write as text the integers that a browser would round. A chart needs its numbers as numbers."""
    if isinstance(data, dict):
        return {key: item if key == "specification" else _exact(item) for key, item in data.items()}
    if isinstance(data, list):
        return [_exact(item) for item in data]
    return str(data) if isinstance(data, int) and abs(data) >= EXACT else data


def _short(view: RunView, name: str) -> str:
    return wording.clean(view.result_preview(name).text, LONGEST_INPUT)


def failure_of(state: RunState, name: str) -> dict[str, str] | None:
    """A node's error, and the traceback through the user's code."""
    found = state.nodes[name].failure
    if found is None or state.nodes[name].state is NodeState.SUCCEEDED:
        return None
    trace = dedent(with_cell_names(found.trace)[-LONGEST_TRACE:]).splitlines()
    return {"error": wording.clean(str(found), 1000), "trace": "\n".join(wording.plain(line) for line in trace)}


def _peers(state: RunState, name: str, found: NodeMetrics) -> dict[str, Any] | None:
    """The values of the nodes with the same function, and the rank of this one among them."""
    ranking = rankings(state.dag, found, state.nodes).get(name)
    values = {} if ranking is None else ranking.values(found)
    if ranking is None or name not in values or len(values) < 2:
        return None
    better = sum(ranking.key(value) < ranking.key(values[name]) for value in values.values())
    shown = [(peer, run_panel.cell(values[peer])) for peer in sorted(values, key=natural)[:MOST_PEERS]]
    return {"metric": ranking.metric, "rank": better + 1, "of": len(values), "values": shown}


def group_panel(view: RunView, names: Sequence[str], found: NodeMetrics) -> dict[str, Any]:
    """The nodes of one function as a grid over the two parameters that differ most, and its failed nodes by name."""
    state, ranked = view.state, rankings(view.dag, found)
    shown = sorted((name for name in names if name in state.nodes), key=natural)
    metric = next((ranked[name].metric for name in shown if name in ranked), "")
    given = {name: settings_of(view, name) for name in shown}
    values = {key: {run_panel.short(params.get(key)) for params in given.values()}
              for key in {key for params in given.values() for key in params}}  # fmt: skip
    axes = sorted((key for key in values if len(values[key]) > 1), key=lambda key: (-len(values[key]), key))[:2]
    cells = [
        [name, state.nodes[name].state.value, run_panel.cell(found.get(name, {}).get(metric)),
         *(run_panel.short(given[name].get(key)) for key in axes)]
        for name in shown[:MOST_CELLS]
    ]  # fmt: skip
    failed = [{"node": name, "error": wording.clean(str(state.nodes[name].failure or ""), 200)}
              for name in shown if state.nodes[name].state is NodeState.FAILED]  # fmt: skip
    return {"axes": axes, "cells": cells, "failed": failed[:MOST_INPUTS], "count": len(shown), "metric": metric}
