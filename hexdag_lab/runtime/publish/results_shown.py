"""Comparisons of versions, nodes and runs, and the receipts of decisions."""

from __future__ import annotations

from collections.abc import Container, Mapping
from dataclasses import replace
from difflib import get_close_matches
from types import MappingProxyType
from typing import Any, NamedTuple

from hexdag_lab.core.base.errors import SchemaError
from hexdag_lab.core.base.field_types import full_repr
from hexdag_lab.core.base.safe_text import safe
from hexdag_lab.core.base.screens import bundle
from hexdag_lab.core.base.wording import natural
from hexdag_lab.core.dag.code.source.text_nodes import is_text
from hexdag_lab.core.dag.dag import Dag
from hexdag_lab.core.dag.diff import Diff, PassCost, diff
from hexdag_lab.core.dag.node import TEXT_PARAMS, NodeRef, name_of
from hexdag_lab.core.evidence.evidence import Evidence
from hexdag_lab.core.machine.explain.dry_runs import marked
from hexdag_lab.core.machine.explain.pass_cost import GraphPass, pass_cost
from hexdag_lab.core.machine.explain.work import version_at_end
from hexdag_lab.core.runs.run import NodeState
from hexdag_lab.scores.metrics import as_json, as_number
from hexdag_lab.serialization.preview import NONE, Preview

from .action_changes import ActionChanges, action_changes, actions_frame
from .item_changes import MAX_LISTED, ItemChanges
from .item_values import state_in
from .run_view import RunView, settings_of, shows_results, values_in

NAMED_METRICS = 5  #: metrics that are suggested for a mistyped one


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

    def as_data(self) -> dict[str, Any]:
        """Return the change as JSON data. Values that JSON cannot hold become text."""
        return self._replace(before=_data(self.before), after=_data(self.after))._asdict()


def _data(value: Any) -> Any:
    if isinstance(value, float):
        return as_json(value)
    if isinstance(value, list | tuple):
        return [_data(item) for item in value]
    plain = value is None or isinstance(value, str) or (isinstance(value, int) and value.bit_length() < 1000)
    return value if plain else full_repr(value)


class Comparison(NamedTuple):
    """The differences between two versions, runs or moments.

    Attributes:
        names: The names of the two sides.
        graph: The differences of the graphs, to print or to show in a cell.
        params: The given parameters and inputs that differ; None where a node has its default.
        metrics: The metrics that differ.
        previews: Both previews of each node where their text differs.
        settings: The values of parameters that differ, whether they are given, inputs or defaults.
    """

    names: tuple[str, str]
    graph: Diff
    params: tuple[Change, ...]
    metrics: tuple[Change, ...]
    previews: Mapping[str, tuple[Preview, Preview]]
    settings: tuple[Change, ...] = ()

    @property
    def cost(self) -> PassCost | None:
        """The dollars for one pass, `before` and `after`. None unless models are called, and both sides have run."""
        return self.graph.cost

    def with_cost(self, cost: PassCost | None) -> Comparison:
        """Return it with another `cost`.

        :meta private:"""
        return self._replace(graph=replace(self.graph, cost=cost))

    @property
    def evidence(self) -> Evidence | None:
        """The verdict on two versions, from their stored scores. None unless the objective is an `hx.score`."""
        return None

    @property
    def shown_evidence(self) -> Evidence | None:
        """The `evidence`, unless a node hides its score from screens.

        :meta private:"""
        return None

    def with_evidence(self, evidence: Evidence | None, *, is_private: bool = False) -> Comparison:
        """Return it with `evidence`, which `_replace` does not keep.

        :meta private:"""
        if evidence is None:
            return Comparison(*self)
        judged = _JudgedComparison(*self)
        judged.found = evidence
        judged.is_private = is_private
        return judged

    @property
    def item_changes(self) -> Mapping[str, ItemChanges]:
        """For each map that both sides have.

        :meta private:"""
        return {}

    def with_item_changes(self, changes: Mapping[str, ItemChanges]) -> Comparison:
        """Return it with `item_changes`, which `_replace` and `with_evidence` do not keep.

        :meta private:"""
        return self._with(changes=changes) if changes else self

    def _with(self, **findings: Any) -> Comparison:
        judged = _JudgedComparison(*self)
        vars(judged).update(getattr(self, "__dict__", {}), **findings)
        return judged

    @property
    def action_changes(self) -> Mapping[str, ActionChanges]:
        """For each node that has called an action.

        :meta private:"""
        return {}

    @property
    def dry_runs(self) -> tuple[bool, bool]:
        """Whether each side is of a dry run.

        :meta private:"""
        return False, False

    def with_actions(self, old: RunView, one: int, new: RunView, two: int) -> Comparison:
        """Return it with the `action_changes` between two versions, which `_replace` and `with_evidence` do not keep.

        :meta private:"""
        actions = action_changes(old, one, new, two, self.names)
        are_dry = bool(old.state.dry_run), bool(new.state.dry_run)
        return self._with(actions=actions, are_dry=are_dry) if actions or any(are_dry) else self

    def with_actions_of(self, other: Comparison, *, without: Container[str]) -> Comparison:
        """Return it with the `action_changes` of another, except those of some nodes.

        :meta private:"""
        actions = {node: changes for node, changes in other.action_changes.items() if node not in without}
        return self._with(actions=actions, are_dry=other.dry_runs)

    @property
    def title(self) -> str:
        """Both sides: "desk -> draft (dry run)".

        :meta private:"""
        if all(self.dry_runs):
            return f"dry run: {' -> '.join(self.names)}"
        return " -> ".join(map(marked, self.names, self.dry_runs, strict=False))

    def changed_actions(self, node: NodeRef | None = None) -> Any:
        """Return a pandas DataFrame of the actions that differ between two versions or two runs.

        Its columns are `item`, `tool`, `change`, `before` and `after`. The last two are dicts of arguments, or None.
        `change` is "added", "dropped", "changed" or "text". The last means that only prose differs: texts of four
        words or more, with the same numbers and addresses.

        An item that has failed or has not finished on one side has no row. A warning names it, and
        `attrs["not_compared"]` has the reasons by node and item.

        The order of the calls does not count, nor do calls inside another tool. In an ordinary run, each call counts as
        the code has made it, even if it was replayed, corrected or rejected; `run.actions` lists what really happened.

        Args:
            node: Only the actions of this node, given by its name or function.

        Raises:
            SchemaError: If neither side has that node, or if two nodes are compared.
        """
        graphs = self.graph.graphs or ()
        if (
            not self.action_changes
            and graphs
            and graphs[0] is graphs[1]
            and all(name in graphs[0] for name in self.names)
        ):
            raise SchemaError("actions are compared between versions or runs, not nodes; use run.compare(1, 2)")
        name = None if node is None else name_of(node)
        if name is not None and not any(name in graph for graph in graphs):
            acting = ", ".join(self.action_changes) or "none"
            raise SchemaError(f"neither {' nor '.join(self.names)} has a node {name!r}; the nodes that act: {acting}")
        return actions_frame([changes for changes in self.action_changes.values() if name in (None, changes.node)])

    def changed_items(self, node: NodeRef) -> Any:
        """Return a pandas DataFrame of the items of a map whose results differ, with `item`, `before` and `after`.

        Items are matched by their keys, or in a list by their content. The index has their later positions or keys.
        Items that only one side has are in `attrs["added"]` and `attrs["dropped"]`.

        Args:
            node: The map's name or function.

        Raises:
            SchemaError: If it is not a map on both sides.
        """
        name = name_of(node)
        if name not in self.item_changes:
            maps = ", ".join(self.item_changes) or "none"
            raise SchemaError(f"{name!r} is not a map (each=) in both {' and '.join(self.names)}; their maps: {maps}")
        return self.item_changes[name].to_pandas()

    def as_data(self) -> dict[str, Any]:
        """Return the comparison as plain data. It has a "cost" and "evidence" only if these are known."""
        actions = {node: changes.as_data() for node, changes in self.action_changes.items()}
        return {
            **({"dry_runs": list(self.dry_runs)} if any(self.dry_runs) else {}),
            **({"actions": actions} if actions else {}),
            **({} if self.shown_evidence is None else {"evidence": self.shown_evidence.to_dict()}),
            **({} if self.cost is None else {"cost": self.cost.to_dict()}),
            "names": list(self.names), "graph": str(self.with_cost(None).graph).splitlines(),
            "params": [change.as_data() for change in self.params],
            "settings": [change.as_data() for change in self.settings],
            "metrics": [change.as_data() for change in self.metrics],
            "previews": {name: [shown.text for shown in both] for name, both in self.previews.items()},
        }  # fmt: skip

    def __str__(self) -> str:
        return self.to_text(with_texts=True)

    def to_text(self, *, with_texts: bool = False) -> str:
        """Return it as text. Without `with_texts`, changed rows are only named by their numbers.

        :meta private:"""
        lines = [self.title]
        for actions in self.action_changes.values():
            lines += [f"  {line}" for line in actions.lines(with_texts=with_texts)]
        lines += [f"  {change.node}.{change.name}: {change_text(change)}" for change in (*self.metrics, *self.settings)]
        told = {change.node for change in self.metrics}
        if with_texts:  # the changed items say more than the first few
            told |= {node for node, changes in self.item_changes.items() if changes.shows_values()}
        lines += [f"  {n}: {a.text} -> {b.text}" for n, (a, b) in self.previews.items() if n not in told]
        for node, changes in self.item_changes.items():
            is_told = node in self.action_changes and self.action_changes[node].rows  # its actions say more
            most = 0 if is_told and any(self.dry_runs) else MAX_LISTED
            lines += [f"  {line}" for line in changes.lines(node, with_texts=with_texts, most=most)]
        graph = str(self.graph)
        lines += [f"  {line}" for line in graph.splitlines()]
        if self.shown_evidence is not None:
            lines += self.shown_evidence.lines(with_texts=with_texts)
        return safe("\n".join(lines))

    def __repr__(self) -> str:
        return str(self)

    def _repr_mimebundle_(self, include: Any = None, exclude: Any = None) -> dict[str, Any]:
        return bundle(self, str(self))


class _JudgedComparison(Comparison):
    """Has its findings beside the tuple, because a further field would break programs that unpack a comparison."""

    found: Evidence | None = None
    is_private: bool = False
    changes: Mapping[str, ItemChanges] = MappingProxyType({})
    actions: Mapping[str, ActionChanges] = MappingProxyType({})
    are_dry = False, False

    @property
    def action_changes(self) -> Mapping[str, ActionChanges]:
        return self.actions

    @property
    def dry_runs(self) -> tuple[bool, bool]:
        return self.are_dry

    @property
    def item_changes(self) -> Mapping[str, ItemChanges]:
        return self.changes

    @property
    def evidence(self) -> Evidence | None:
        return self.found

    @property
    def shown_evidence(self) -> Evidence | None:
        return None if self.is_private else self.found


def change_text(change: Change) -> str:
    """Return both values, and the difference of numbers: "3 -> 5 (+2)"."""
    before, after = as_number(change.before), as_number(change.after)
    if before is not None and after is not None:
        if type(change.before) is int and type(change.after) is int:
            return f"{change.before} -> {change.after} ({change.after - change.before:+})"
        if before != after:  # otherwise only their types differ
            return f"{' -> '.join(told_apart(before, after))} ({after - before:+g})"
    return " -> ".join("-" if value is None else full_repr(value) for value in (change.before, change.after))


def told_apart(one: float, two: float) -> tuple[str, str]:
    """Return two numbers as text, with six digits, or with as many more as it takes to see that they differ."""
    for digits in range(6, 18):
        texts = f"{one:.{digits}g}", f"{two:.{digits}g}"
        if one == two or texts[0] != texts[1]:
            break
    return texts


def comparison(old: RunView, new: RunView, names: tuple[str, str]) -> Comparison:
    """The differences between two moments of a run, or between two runs."""
    nodes = sorted({*old.state.nodes, *new.state.nodes}, key=natural)
    found = _compared(old, new, [(name, name) for name in nodes], names)
    return found.with_cost(pass_cost(*(GraphPass(view.dag, view.state.nodes) for view in (old, new))))


def item_changes(old: RunView, new: RunView) -> dict[str, ItemChanges]:
    """The changes in the maps of two runs."""
    return {name: _changes_of_map(old, new, name) for name in _shared_maps(old.dag, new.dag)}


def item_changes_between(view: RunView, one: int, two: int) -> dict[str, ItemChanges]:
    """The changes in the maps of two versions."""

    def side(number: int, name: str) -> RunView:
        return view.in_state(state_in(view.state, version_at_end(view.state, number, name)))

    names = _shared_maps(view.version(one).dag, view.version(two).dag)
    return {name: _changes_of_map(side(one, name), side(two, name), name) for name in names}


def _shared_maps(old: Dag, new: Dag) -> list[str]:
    maps = (name for name, spec in new.nodes.items() if spec.each and name in old and old.nodes[name].each)
    return sorted(maps, key=natural)


def _changes_of_map(old: RunView, new: RunView, name: str) -> ItemChanges:
    def shows_values() -> bool:
        return shows_results(old, name) and shows_results(new, name)

    before, after = values_in(old, name), values_in(new, name)
    return ItemChanges(before, after, shows_values=shows_values, listed=lambda: new.items(name))


def nodes_compared(view: RunView, one: str, two: str) -> Comparison:
    """The differences between two nodes of a run."""
    return _compared(view, view, [(one, two)], (one, two))


def _compared(old: RunView, new: RunView, pairs: list[tuple[str, str]], names: tuple[str, str]) -> Comparison:
    """Compares each pair of nodes in two views: their parameters, settings, metrics and previews."""
    params, settings, numbers, previews = [], [], [], {}
    for one, two in pairs:
        sides = ((old, one), (new, two))
        params += _changes(two, *(_values(view, name, defaults=False) for view, name in sides))
        settings += _changes(two, *(_values(view, name, defaults=True) for view, name in sides))
        before, after = (view.result_preview(name) if name in view.state.nodes else NONE for view, name in sides)
        numbers += _changes(two, before.metrics, after.metrics)
        if before.text != after.text:
            previews[one] = (before, after)
    return Comparison(names, diff(old.dag, new.dag), tuple(params), tuple(numbers), previews, tuple(settings))


def _values(view: RunView, name: str, *, defaults: bool) -> dict[str, Any]:
    if name not in view.dag:
        return {}
    spec = view.dag.nodes[name]
    text = TEXT_PARAMS if is_text(spec) and spec.source is None and not defaults else ()  # as earlier releases did
    return settings_of(view, name, defaults=defaults) | {key: spec.params[key] for key in text if key in spec.params}


def _changes(node: str, old: Mapping[str, Any], new: Mapping[str, Any]) -> list[Change]:
    changes = [Change(node, name, old.get(name), new.get(name)) for name in sorted({*old, *new}, key=natural)]
    return [change for change in changes if _differ(change.before, change.after)]


def _differ(one: Any, two: Any) -> bool:
    try:
        return repr(one) != repr(two)  # so NaN equals NaN, and 1 differs from True
    except ValueError:  # an int with too many digits
        return bool(one != two)


class Receipt(NamedTuple):
    """The outcome of an applied proposal. It is fixed once `done` is true, and no other change's work counts.

    Attributes:
        done: Whether all nodes that it started have ended, or were replaced by a later change.
        cost: The cost of these nodes.
        seconds: The time that they took. A result that was reused or taken over took none.
        metric: The run's objective. Without one, the metric that ranks the nodes of the function that it changed, if
            that has several nodes. Otherwise empty.
        before: The best value of that metric before the change.
        after: The best value with the change; None if the change has left no current value.
        label: What these values are: "best rmse" of an objective, or else as in "lowest loss of fit".
    """

    done: bool
    cost: float
    seconds: float
    metric: str
    before: float | None
    after: float | None
    label: str = ""

    @property
    def change(self) -> str:
        """The values as text: "best rmse 20 -> 50"; empty without any."""
        before, after = ("-" if value is None else f"{value:g}" for value in (self.before, self.after))
        if self.before is not None and self.after is not None:
            before, after = told_apart(self.before, self.after)
        return f"{self.label} {before} -> {after}" if (self.before, self.after) != (None, None) else ""

    def __str__(self) -> str:
        text = "; ".join(filter(None, [f"{self.seconds:.1f} s of work, cost {self.cost:g}", self.change]))
        return text if self.done else f"{text} so far"


def missing_metric(view: RunView, name: str) -> str:
    """Return a sentence if a finished node lacks the metric that its `metric=` names; otherwise an empty one."""
    metric, rec = view.dag.nodes[name].metric, view.state.nodes[name]
    if not metric or rec.state is not NodeState.SUCCEEDED or rec.stale or rec.set_by:
        return ""
    shown = view.result_preview(name)
    if metric in shown.metrics or (shown.kind == "none" and not shown.text):  # `preview=False` hides the metrics
        return ""
    closest = get_close_matches(metric, shown.metrics, NAMED_METRICS, cutoff=0)
    more = ", …" if len(shown.metrics) > len(closest) else ""
    fix = f"its metrics are {', '.join(map(repr, closest))}{more}" if closest else f"return {{{metric!r}: number}}"
    return f"metric={metric!r} is not in its result, so it is not ranked; {fix}"


def refused(what: Any) -> SchemaError:
    """The error for something that cannot be compared."""
    return SchemaError(f"compare takes two versions, two runs or two nodes, not {what!r}")
