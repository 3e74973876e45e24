"""Comparisons of versions, nodes and runs, and the receipts of decisions."""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from typing import Any, NamedTuple

from ...core.base.errors import SchemaError
from ...core.base.safe_text import safe
from ...core.dag.diff import Diff, diff
from ...core.runs.metrics import best, leading
from ...core.runs.run import SETTLED
from ...worker.results.preview import NONE, Preview
from .run_view import RunView


class Change(NamedTuple):
    """A parameter or metric that differs.

    Attributes:
        node: The node that has it.
        name: Its name.
        before: The old value; None if there is none.
        after: The new value; None if there is none.
    """

    node: str
    name: str
    before: Any
    after: Any


class Comparison(NamedTuple):
    """The differences between two versions, runs or moments.

    Attributes:
        names: The names of the two sides.
        graph: The differences of the graphs, to print or to show in a cell.
        params: The parameters that differ.
        metrics: The metrics that differ.
        previews: Both previews of each node where their text differs.
    """

    names: tuple[str, str]
    graph: Diff
    params: tuple[Change, ...]
    metrics: tuple[Change, ...]
    previews: Mapping[str, tuple[Preview, Preview]]

    def as_data(self) -> dict[str, Any]:
        """Return the comparison as plain data."""
        return {
            "names": list(self.names), "graph": str(self.graph).splitlines(),
            "params": [change._asdict() for change in self.params],
            "metrics": [change._asdict() for change in self.metrics],
            "previews": {name: [shown.text for shown in both] for name, both in self.previews.items()},
        }  # fmt: skip

    def __str__(self) -> str:
        lines = [f"{self.names[0]} -> {self.names[1]}"]
        lines += [f"  {change.node}.{change.name}: {_text(change)}" for change in (*self.metrics, *self.params)]
        told = {change.node for change in self.metrics}
        lines += [f"  {n}: {a.text} -> {b.text}" for n, (a, b) in self.previews.items() if n not in told]
        graph = str(self.graph)
        return safe("\n".join([*lines, *(f"  {line}" for line in graph.splitlines())]))

    def __repr__(self) -> str:
        return str(self)


def _text(change: Change) -> str:
    if isinstance(change.before, int | float) and isinstance(change.after, int | float):
        return f"{change.before:g} -> {change.after:g} ({change.after - change.before:+g})"
    shown = ["-" if value is None else repr(value) for value in (change.before, change.after)]
    return " -> ".join(shown)


def comparison(old: RunView, new: RunView, names: tuple[str, str]) -> Comparison:
    """The differences between two moments of a run, or between two runs."""
    nodes = sorted({*old.state.nodes, *new.state.nodes})
    params, numbers, previews = [], [], {}
    before, after = old.metrics, new.metrics
    for name in nodes:
        one, two = (dict(v.dag.nodes[name].params) if name in v.dag else {} for v in (old, new))
        params += _changes(name, one, two)
        numbers += _changes(name, before.get(name, {}), after.get(name, {}))
        both = tuple(v.result_preview(name) if name in v.state.nodes else NONE for v in (old, new))
        if both[0].text != both[1].text:
            previews[name] = (both[0], both[1])
    return Comparison(names, diff(old.dag, new.dag), tuple(params), tuple(numbers), previews)


def _changes(node: str, old: Mapping[str, Any], new: Mapping[str, Any]) -> list[Change]:
    names = sorted({*old, *new})
    return [Change(node, n, old.get(n), new.get(n)) for n in names if repr(old.get(n)) != repr(new.get(n))]


def nodes_compared(view: RunView, one: str, two: str) -> Comparison:
    """The differences between two nodes of a run."""
    specs = [view.dag.nodes[name] for name in (one, two)]
    found = view.metrics
    both = (view.result_preview(one), view.result_preview(two))
    previews = {one: both} if both[0].text != both[1].text else {}
    params = _changes(two, dict(specs[0].params), dict(specs[1].params))
    numbers = _changes(two, found.get(one, {}), found.get(two, {}))
    return Comparison((one, two), diff(view.dag, view.dag), tuple(params), tuple(numbers), previews)


class Receipt(NamedTuple):
    """The outcome of an applied proposal.

    Attributes:
        done: Whether all nodes that it started have ended.
        cost: The cost of these nodes.
        seconds: The time that they took.
        metric: The name of the run's best metric.
        before: Its value before the change.
        after: Its value after the change.
    """

    done: bool
    cost: float
    seconds: float
    metric: str
    before: float | None
    after: float | None

    def __str__(self) -> str:
        best = f"; best {self.metric} {_best_text(self.before)} -> {_best_text(self.after)}" if self.metric else ""
        return f"{self.seconds:.1f} s of work, cost {self.cost:g}{best}" + ("" if self.done else " so far")


def _best_text(value: float | None) -> str:
    return "-" if value is None else f"{value:g}"


def receipt(view: RunView, number: int, nodes: Iterable[str], before: RunView) -> Receipt:
    """The receipt of the proposal that became version `number` and made these `nodes` run."""
    state = view.state
    ran = [(state.dag.nodes[name], state.nodes[name]) for name in nodes if name in state.nodes]
    found = view.metrics
    name, way = leading(state.dag, found)
    return Receipt(
        all(rec.state in SETTLED for _, rec in ran), float(sum(spec.cost for spec, _ in ran)),
        sum(rec.seconds for _, rec in ran), name, best(before.metrics, name, way), best(found, name, way),
    )  # fmt: skip


def refused(what: Any) -> SchemaError:
    """The error for something that cannot be compared."""
    return SchemaError(f"compare takes two versions, two runs or two nodes, not {what!r}")
