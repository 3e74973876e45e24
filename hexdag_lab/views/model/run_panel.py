"""A run as plain data for the workbench: its header, the table of its results, and its history."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterable, Mapping, Sequence
from typing import Any

from ...core.machine.events import AnyEvent
from ...core.machine.explain.outdated import outdated
from ...core.machine.explain.story import seen_by, sentence
from ...core.machine.state import RunState
from ...core.runs.metrics import NodeMetrics, best, leading
from ...core.runs.run import SETTLED, NodeState, RunStatus
from ...runtime.publish.node_output import Line
from . import outcomes, wording
from .decision import heading

MOST_ROWS, MOST_EVENTS, MOST_LINES = 500, 300, 500  #: rows of a table, events of the history, lines of the log
WORDS = {
    RunStatus.RUNNING: "Running", RunStatus.PAUSED: "Paused", RunStatus.SUCCEEDED: "Succeeded",
    RunStatus.FAILED: "Failed", RunStatus.CANCELLED: "Cancelled",
}  # fmt: skip
#: states that need attention, with the words for a chip
ATTENTION = {NodeState.FAILED: "failed", NodeState.BLOCKED: "blocked", NodeState.SUSPENDED: "suspended"}


def header(state: RunState, found: NodeMetrics, viewer: str = "", left: float | None = None) -> dict[str, Any]:
    """The line above a run. `chips`: what needs attention, each with the search that finds it; `left`: the
    estimated remaining seconds."""
    count = Counter(rec.state for rec in state.nodes.values())
    done = sum(count[each] for each in SETTLED if each not in (NodeState.FAILED, NodeState.BLOCKED))
    chips = [
        {"text": f"{count[each]} {word}", "search": f"state:{each.value.lower()}", "tone": each.value.lower()}
        for each, word in ATTENTION.items()
        if count[each]
    ]
    old = outdated(state)
    chips += [{"text": f"{len(old)} stale", "search": "state:stale", "tone": "stale"}] if old else []
    used, limits = state.used(state.at), state.budget
    metric, way = leading(state.dag, found)
    value = best(found, metric, way)
    return {
        "run": state.run, "status": state.status.value, "word": _word(state, viewer), "version": state.version,
        "done": done, "nodes": count.total(), "running": count[NodeState.RUNNING], "open": len(state.open),
        "chips": chips, "best": None if value is None else {"metric": metric, "text": wording.number(value)},
        "spent": "" if limits is None else _spent(used, limits), "left": None if left is None else round(left),
        "starting": not state.slots and not state.resting and state.started, "resting": state.resting,
        "finished": state.finished, "paused": state.status is RunStatus.PAUSED, "stale": len(old),
        "failed": count[NodeState.FAILED] + count[NodeState.CANCELLED],
        "failures": failures(state) if count[NodeState.FAILED] else [],
        "versions": [{"number": v.number, "at": v.at} for v in state.versions],
    }  # fmt: skip


def failures(state: RunState) -> list[dict[str, str]]:
    """The failed nodes with their errors, a few of them."""
    failed = sorted(name for name, rec in state.nodes.items() if rec.state is NodeState.FAILED)[:5]
    found = [(name, state.nodes[name].failure) for name in failed]
    return [{"node": name, "error": str(why or ""), "trace": why.trace if why else ""} for name, why in found]


def _word(state: RunState, viewer: str) -> str:
    needed = (state.proposals[id_].tally(state.policy, state.at).needs for id_ in state.open)
    if viewer and any(viewer in names for names in needed):
        return "Waits for you"
    return "Finished" if state.finished else WORDS[state.status]


def _spent(used: Any, limits: Any) -> str:
    parts = [f"{float(used.cost or 0):g} of {float(limits.cost):g} spent"] if limits.cost is not None else []
    parts += [f"{used.nodes} of {limits.nodes} nodes started"] if limits.nodes is not None else []
    if limits.seconds is not None:
        parts.append(f"{wording.duration(used.seconds)} of {wording.duration(limits.seconds)} used")
    return " · ".join(parts)


def receipt(found: Any) -> str:
    """The outcome of a decision: "12 s of work, cost 5, best score 0.96 → 0.983"."""
    parts = [f"{wording.duration(found.seconds)} of work"] + [f"cost {found.cost:g}"] * bool(found.cost)
    if found.after is not None:
        before = "" if found.before is None else f"{wording.number(found.before)} → "
        value = "unchanged" if found.before == found.after else f"{before}{wording.number(found.after)}"
        parts.append(f"best {found.metric} {value}")
    return ", ".join(parts) + ("" if found.done else " so far")


def results(state: RunState, found: NodeMetrics, search: str) -> dict[str, Any]:
    """A table with a row for each node: its state, seconds, parameters and metrics, the best first."""
    metric, way = leading(state.dag, found)
    names = [name for name in state.nodes if search.lower() in name.lower()]
    worst = float("-inf") if way == "max" else float("inf")
    sign = -1 if way == "max" else 1
    names.sort(key=lambda name: (sign * found.get(name, {}).get(metric, worst), name))
    shown = names[:MOST_ROWS]
    params = sorted({key for name in shown for key in state.dag.nodes[name].params})
    own = {key for name in shown for key in found.get(name, {}) if key not in state.dag.nodes[name].params}
    metrics = sorted(own, key=lambda key: (key != metric, key))
    rows = []
    for name in shown:
        rec, given, numbers = state.nodes[name], state.dag.nodes[name].params, found.get(name, {})
        texts = [short(given[key]) if key in given else "" for key in params]
        rows.append([name, rec.state.value, round(rec.seconds, 3), *texts, *(numbers.get(key) for key in metrics)])
    heads = ["node", "state", "seconds", *params, *metrics]
    return {"heads": heads, "metrics": len(metrics), "rows": rows, "more": len(names) - len(shown)}


def short(value: Any) -> str:
    """A parameter in a few characters."""
    text = wording.number(value) if isinstance(value, float) else value if isinstance(value, str) else repr(value)
    return wording.clean(text, 40)


def history(state: RunState, events: Sequence[AnyEvent], search: str, viewer: str = "") -> dict[str, Any]:
    """The versions with their reasons and votes, the proposals that were not applied, and the latest events."""
    at = {version.number: version.at for version in state.versions}
    made = {version.number: state.proposals.get(version.proposal or "") for version in state.versions}
    versions = [{**row._asdict(), "at": at[row.number], "change": heading(p) if (p := made[row.number]) else row.change}
                for row in reversed(outcomes.versions(state))]  # fmt: skip
    refused = [{**row._asdict(), "at": p.at, "change": heading(p), "state": p.state.value.capitalize()}
               for row in reversed(outcomes.unapplied(state)) if (p := state.proposals[row.id]).terminal]  # fmt: skip
    told: list[dict[str, Any]] = []
    for event in reversed(events):
        text = sentence(seen_by(event, viewer, state))
        if text and search.lower() in text.lower():
            told.append({"seq": event.seq, "at": event.at, "text": wording.clean(text, 300)})
            if len(told) == MOST_EVENTS:
                break
    return {"versions": versions, "refused": refused, "events": told}


def log(lines: Iterable[Line], search: str, longest: int = 400) -> list[list[Any]]:
    """The latest lines that nodes have printed: node, text, stream, and how many lines before were left out."""
    wanted = search.lower()
    found = [
        [line.node, wording.printed(line.text, longest), line.stream, line.left_out]
        for line in lines
        if wanted in line.node.lower() or wanted in line.text.lower()
    ]
    return found[-MOST_LINES:]


def labels(state: RunState, found: NodeMetrics) -> Mapping[str, str]:
    """The label of each node in the graph: its leading metric, or the kind of its failure."""
    metric, _ = leading(state.dag, found)
    texts = {name: wording.number(numbers[metric]) for name, numbers in found.items() if metric in numbers}
    for name, rec in state.nodes.items():
        if rec.state is NodeState.FAILED and rec.failure is not None:
            texts[name] = rec.failure.kind
    return texts
