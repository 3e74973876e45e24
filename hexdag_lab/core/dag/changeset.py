"""`Changeset`: the net effect of a change to a graph, and how to rebase it on another version.

For each node and edge a changeset holds the old and the new value. So it can be applied, inverted, composed and
compared without the graph it was made on. `rebase` compares and sets each of them, then validates the result as a
whole, because two changes that are valid alone can close a cycle together. A conflict is a value with both intents.

A *spec* is a node's code, parameters and options. A *wire* is an edge as its downstream node keeps it: the upstream's
name, and the parameter that the upstream fills.

Two edits of the same graph both apply, with the same result in either order, except for these:

    the same node added by both                        equal, with equal edges: nothing left to do; else both-added
    the same node replaced by both                     equal: nothing left to do; else both-changed
    a node removed by one and replaced by the other    remove-vs-change
    a node removed, and an edge added to or from it    dangling
    two edges that together close a cycle              cycle
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import astuple, dataclass, field, fields, replace
from functools import partial
from typing import Any, Literal

from hexdag_lab.core.base.canon import digest, hash_of
from hexdag_lab.core.base.codec import decode, encode, record, register
from hexdag_lab.core.base.errors import CycleError, DagError, SchemaError, TypeMismatch, UnboundParameter
from hexdag_lab.core.base.field_types import checked_as
from hexdag_lab.core.base.frozen import FrozenDict
from hexdag_lab.core.base.titles import as_title
from hexdag_lab.core.base.wording import counted, first_few

from .code.source.definitions import NodeSource, SourceTable, sources_in
from .code.source.text_nodes import source_diff
from .conflict import Conflict
from .dag import Dag
from .formats.spec_data import spec_from_data, spec_to_data
from .intent import NO_INTENT, Intent, checked_intent
from .node import NodeSpec, current, name_of
from .notes import NoteChange, checked_notes
from .reloads import Reload, renewed_operations
from .structure.entry import Edge, Entry
from .subgraphs import Subgraphs, checked_subgraphs, remaining, with_subgraph
from .wiring import Wire

MAX_NAMED = 10  #: items in a summary

Running = Literal["refuse", "finish_old", "restart"]
Finished = Literal["refuse", "keep", "stale", "rerun"]


@record
class RerunItem:
    """An item of a map that runs again: its `key` as people saw it, and the ids of its outcome and of its steps."""

    key: str
    content: str
    scope: str


@record
class Handling:
    """What a change does to a node that is running or has finished. The default refuses the change.

    A rerun may be of some `items` only, and may repeat finished `actions`."""

    running: str = "refuse"
    finished: str = "refuse"
    items: tuple[RerunItem, ...] = ()
    actions: bool = False

    def __post_init__(self) -> None:
        is_listed = type(self.items) is tuple and all(type(item) is RerunItem for item in self.items)
        if not is_listed or not all(type(text) is str for item in self.items for text in astuple(item)):
            raise SchemaError("the items of a rerun are not valid; call rerun with their positions or keys as items=")

    def describe(self, node: str) -> str:
        """Say what runs again: "solve[3, 7] with its actions"."""
        if self.items:
            node = f"{node}[{first_few([item.key for item in self.items], MAX_NAMED)}]"
        return f"{node} with its actions" if self.actions else node


FROM_SCRATCH = Handling("restart", "rerun")  #: of a rerun: it repeats finished items and calls of models too


@dataclass(frozen=True, slots=True)
class NodeChange:
    """A node's content hash before (None: absent) and its spec after (None: removed)."""

    old: bytes | None
    new: NodeSpec | None

    @property
    def after(self) -> bytes | None:
        """The node's content hash after the change."""
        return None if self.new is None else self.new.digest


@record
class EdgeChange:
    """An edge's wire before and after; None where the edge is absent."""

    old: Wire | None
    new: Wire | None


def _change_to_data(change: NodeChange, sources: SourceTable) -> dict[str, Any]:
    new = None if change.new is None else spec_to_data(change.new, sources=sources)
    return {"!": "NodeChange", "old": encode(change.old), "new": new}


def _change_from_data(data: Mapping[str, Any], sources: Sequence[NodeSource]) -> NodeChange:
    if data["!"] != "NodeChange":
        raise SchemaError(f"expected the change of a node, not a {data['!']}")
    return NodeChange(
        decode(data["old"]), None if data["new"] is None else spec_from_data(data["new"], sources=sources)
    )


register(
    NodeChange,
    "NodeChange",
    lambda change: _change_to_data(change, sources := SourceTable()) | sources.to_data(),
    lambda data: _change_from_data(data, sources_in(data)),
)


@dataclass(frozen=True, slots=True, eq=False)
class Changeset:
    """An atomic change to a graph, or to results of its nodes. Every edit returns a new changeset.

    Attributes:
        base: The digest of the graph that it was made on.
        nodes: The net change of each node, by name.
        edges: The net change of each edge, by (upstream, downstream).
        handling: What happens to each replaced or removed node that is running or finished.
        subgraphs: The nodes of each named subgraph that it adds, by name.
        reason: The reason given for a proposal that is made from it.
        title: The title of such a proposal.
        in_reply_to: The earlier proposal that such a proposal replaces.
        target: The graph after the change; None if the changeset was read from text.
        results: The `Outcome` that a node gets without running, by name. With None, the node runs again.

    Example:
        >>> run.propose(hx.Changeset.on(run.dag).add_node(report).add_edge("load", "report"))
    """

    base: bytes
    nodes: Mapping[str, NodeChange] = field(default_factory=FrozenDict)
    edges: Mapping[Edge, EdgeChange] = field(default_factory=dict)
    handling: Mapping[str, Handling] = field(default_factory=FrozenDict)
    subgraphs: Subgraphs = field(default=FrozenDict(), repr=False, kw_only=True)
    reason: str = field(default="", compare=False)  # the reason of a proposal made from it
    in_reply_to: str = field(default="", compare=False)  # the earlier proposal that such a proposal replaces
    target: Dag | None = field(default=None, repr=False)  # the graph after the change; None if it was read from text
    results: Mapping[str, Any] = field(default_factory=FrozenDict)
    # of the run: name -> `ValueRef`, or None
    inputs: Mapping[str, Any] = field(default_factory=FrozenDict, kw_only=True)
    title: str = field(default="", compare=False, kw_only=True)
    intent: Intent = field(default=NO_INTENT, compare=False, repr=False, kw_only=True)
    # which code replaces which, also in the run's catalog and in nodes that come while it is voted on
    reloads: tuple[Reload, ...] = field(default=(), repr=False, kw_only=True)
    notes: Mapping[str, NoteChange] = field(default=FrozenDict(), repr=False, kw_only=True)  # by node
    _digest: bytes = field(default=b"", init=False, repr=False)  # computed on first use
    _onto: Dag | None = field(default=None, init=False, repr=False)  # the graph object that `rebase` made `target` from

    @classmethod
    def on(cls, dag: Dag) -> Changeset:
        """Start an empty changeset on a graph. Each edit is checked when it is added."""
        return cls(dag.digest, target=dag)

    @classmethod
    def between(cls, old: Dag, new: Dag) -> Changeset:
        """Return the change from the graph `old` to the graph `new`."""
        nodes: dict[str, NodeChange] = {}
        edges: dict[Edge, EdgeChange] = {}
        # An entry has a node's spec and its incoming edges (wires). It is None in the graph that lacks the node.
        for name, old_entry, new_entry in old.entries.diff(new.entries):
            old_digest = old_entry.spec.digest if old_entry else None
            new_spec = new_entry.spec if new_entry else None
            if new_spec is None or new_spec.digest != old_digest:
                nodes[name] = NodeChange(old_digest, new_spec)
            old_wires = {wire.up: wire for wire in old_entry.wires} if old_entry else {}
            new_wires = {wire.up: wire for wire in new_entry.wires} if new_entry else {}
            for up in old_wires.keys() | new_wires.keys():
                if old_wires.get(up) != new_wires.get(up):
                    edges[up, name] = EdgeChange(old_wires.get(up), new_wires.get(up))
        return cls(old.digest, FrozenDict(nodes), dict(sorted(edges.items())), target=new)

    # -- edits, each a new changeset

    def add_node(self, node: Any) -> Changeset:
        """Add a node. The arguments and errors are those of `Dag.add_node`."""
        return self._then(self._target.add_node(node))

    def add_subgraph(self, parent: Any, sub: Dag, *, name: str | None = None) -> Changeset:
        """Add all nodes of another graph, as `Dag.merge_subgraph` does.

        Args:
            parent: The node that becomes the upstream of the other graph's roots.
            sub: The other graph.
            name: A prefix for its nodes: with "asia", `load` becomes `asia_load`. The run keeps them as one subgraph.

        Raises:
            DuplicateNode: If a node's name is taken, or this change already has a subgraph of that name.
        """
        change = self._then(self._target.merge_subgraph(parent, sub, name=name))
        if name is None:
            return change
        return replace(change, subgraphs=with_subgraph(remaining(self.subgraphs, self._target), name, sub))

    def replace_node(
        self, name: Any, node: Any, *, running: Running = "refuse", finished: Finished = "refuse"
    ) -> Changeset:
        """Replace the code or spec of a node, as `Dag.replace_node` does.

        Args:
            name: The node to replace.
            node: A node, spec or function.
            running: If the node is running, "refuse" refuses the change, "finish_old" lets it finish with the old code,
                and "restart" starts it again.
            finished: If the node has a result, "refuse" refuses the change, "keep" keeps the result, "stale" keeps it
                even if the node gets other inputs, and "rerun" runs the node and everything that depends on it again.

        Raises:
            UnknownNode: If the graph has no such node.
            DagError: If `running` or `finished` has any other value.

        Example:
            >>> hx.Changeset.on(run.dag).replace_node("fit", fit_faster, running="restart", finished="rerun")
        """
        # A spec may hold the code from before an edit. One that was made from a run's node keeps its stored code,
        # unless it is that very node: then only new code can be meant.
        if isinstance(node, NodeSpec) and (node.blob is None or node is self._target.nodes.get(name_of(name))):
            node = current(node)
        return self._then(self._target.replace_node(name, node), name_of(name), running, finished)

    def remove_node(self, name: Any, *, running: Running = "refuse", finished: Finished = "refuse") -> Changeset:
        """Remove a node and its edges.

        Args:
            name: The node.
            running: What happens if it is running, as in `replace_node`.
            finished: What happens if it has a result, as in `replace_node`.

        Raises:
            UnknownNode: If the graph has no such node.
        """
        return self._then(self._target.remove_node(name), name_of(name), running, finished)

    def add_edge(self, up: Any, down: Any) -> Changeset:
        """Add an edge, with the checks and errors of `Dag.add_edge`.

        Args:
            up: The upstream node.
            down: The downstream node.
        """
        return self._then(self._target.add_edge(up, down))

    def remove_edge(self, up: Any, down: Any) -> Changeset:
        """Remove an edge.

        Args:
            up: The upstream node.
            down: The downstream node.

        Raises:
            DagError: If there is no such edge.
        """
        return self._then(self._target.remove_edge(up, down))

    @property
    def _target(self) -> Dag:
        if self.target is None:
            raise DagError("a changeset that was read from text cannot be edited; start with Changeset.on(dag)")
        return self.target

    def _then(self, target: Dag, name: str = "", running: str = "refuse", finished: str = "refuse") -> Changeset:
        if (running, finished) not in _HANDLINGS:
            raise DagError(
                f"running must be one of {_RUNNING} and finished one of {_FINISHED}, not {running!r} and {finished!r}"
            )
        nodes, edges = self._joined(Changeset.between(self._target, target))
        handling = {} if (running, finished) == ("refuse", "refuse") else {name: Handling(running, finished)}
        handling = {**self.handling, **handling}
        return replace(self, nodes=nodes, edges=edges, handling=FrozenDict(handling), target=target)

    def _joined(self, then: Changeset) -> tuple[FrozenDict[NodeChange], dict[Edge, EdgeChange]]:
        """The net effect of this change followed by another one."""
        nodes, edges = dict(self.nodes), dict(self.edges)
        for name, node in then.nodes.items():
            made = NodeChange(nodes.pop(name, node).old, node.new)
            if made.old != made.after:
                nodes[name] = made
        for key, edge in then.edges.items():
            joined = EdgeChange(edges.pop(key, edge).old, edge.new)
            if joined.old != joined.new:
                edges[key] = joined
        return FrozenDict(nodes), dict(sorted(edges.items()))

    def with_results(self, results: Mapping[str, Any]) -> Changeset:
        """Replace the results of nodes.

        Args:
            results: An `Outcome` for each node's name, or None to run the node again.
        """
        return replace(self, results=FrozenDict({**self.results, **results}))

    def because(self, reason: str, in_reply_to: str = "", *, title: str = "") -> Changeset:
        """Give the change a reason, for the proposal that is made when an agent's `on_event` returns it.

        Args:
            reason: The reason that voters read.
            in_reply_to: The id of an earlier proposal of the same agent that this one replaces.
            title: The heading of its card, in one line. Without one, the change keeps the title that it has.

        Example:
            >>> context.change().add_node(refine).because("the error is still high")
        """
        return replace(self, reason=reason, in_reply_to=in_reply_to, title=as_title(title) or self.title)

    def with_intent(self, **facts: Any) -> Changeset:
        """Return the same change with some fields of its `intent` set.

        :meta private:"""
        return replace(self, intent=replace(self.intent, **facts))

    def for_node(self, nodes: Mapping[str, NodeChange]) -> Changeset:
        """Return the parts of this change that a running node may propose, with other specs.

        :meta private:"""
        return Changeset(self.base, nodes, self.edges, self.handling, results=self.results, subgraphs=self.subgraphs)

    # -- properties

    @property
    def empty(self) -> bool:
        """Whether it changes nothing."""
        return not (self.nodes or self.edges or self.results or self.inputs or self.operations or self.notes)

    @property
    def operations(self) -> list[str]:
        """The operations of the run's catalog to which it gives other code, sorted.

        :meta private:"""
        return renewed_operations(self.reloads)

    @property
    def added(self) -> tuple[str, ...]:
        """The nodes that it adds, sorted."""
        return tuple(sorted(n for n, c in self.nodes.items() if c.old is None))

    @property
    def removed(self) -> tuple[str, ...]:
        """The nodes that it removes, sorted."""
        return tuple(sorted(n for n, c in self.nodes.items() if c.new is None))

    @property
    def changed(self) -> tuple[str, ...]:
        """The nodes whose spec it changes, sorted."""
        return tuple(sorted(n for n, c in self.nodes.items() if c.old is not None and c.new is not None))

    @property
    def new_specs(self) -> dict[str, NodeSpec]:
        """The specs of the nodes that it adds, and then of those that it changes, by name.

        :meta private:"""
        return {name: spec for name in (*self.added, *self.changed) if (spec := self.nodes[name].new) is not None}

    @property
    def touches(self) -> tuple[str, ...]:
        """The nodes that it adds, removes, changes, rewires, or gives a new result or a note, sorted."""
        return tuple(sorted({*self.nodes, *(down for _, down in self.edges), *self.results, *self.notes}))

    @property
    def noted(self) -> tuple[str, ...]:
        """The nodes to which it sends a new note, sorted. The notes of a node that it adds are part of that node.

        :meta private:"""
        return tuple(sorted(name for name, change in self.notes.items() if change.is_new and name not in self.added))

    @property
    def unnoted(self) -> tuple[str, ...]:
        """The nodes from which a person removes notes, sorted.

        :meta private:"""
        return tuple(sorted(name for name, change in self.notes.items() if change.is_removal))

    @property
    def detailed_reruns(self) -> dict[str, Handling]:
        """The nodes that run again with their actions, or with only some of their items.

        :meta private:"""
        again = sorted(name for name in self.handling if name in self.results and self.results[name] is None)
        return {name: how for name in again if (how := self.handling[name]).items or how.actions}

    @property
    def repeats_actions(self) -> tuple[str, ...]:
        """The nodes whose finished actions it runs again, sorted. That needs a person."""
        return tuple(name for name, how in self.detailed_reruns.items() if how.actions)

    @property
    def edges_added(self) -> tuple[Edge, ...]:
        """The edges that it adds as (upstream, downstream), sorted."""
        return tuple(sorted(e for e, c in self.edges.items() if c.old is None))

    @property
    def edges_removed(self) -> tuple[Edge, ...]:
        """The edges that it removes as (upstream, downstream), sorted."""
        return tuple(sorted(e for e, c in self.edges.items() if c.new is None))

    @property
    def digest(self) -> bytes:
        """Hash of the net effect, without the graph it was made on: 32 bytes."""
        if not self._digest:
            object.__setattr__(self, "_digest", self._compute_digest())
        return self._digest

    def _compute_digest(self) -> bytes:
        """Return the hash of all that the change does. Its base, reason, title and subgraphs do not count."""
        nodes = [(name, change.old, _digest_with_code(change.new)) for name, change in self.nodes.items()]
        edges = [(edge, change.old, change.new) for edge, change in self.edges.items()]
        handling = [(name, rule.running, rule.finished) for name, rule in self.handling.items()]
        parts: list[Any] = [sorted(nodes), sorted(edges), sorted(handling)]
        # An empty optional part adds nothing, so that digests from before that part existed stay valid.
        if self.results:
            parts.append(encode(FrozenDict(self.results)))
        if self.inputs:
            parts += ["inputs", encode(FrozenDict(self.inputs))]
        if self.detailed_reruns:
            parts += ["reruns", encode(FrozenDict(self.detailed_reruns))]
        if self.reloads:
            parts += ["reloads", [reload.identity for reload in self.reloads]]
        if self.notes:
            parts += ["notes", encode(FrozenDict(self.notes))]
        return hash_of(tuple(parts))

    def __eq__(self, other: object) -> bool:
        if not isinstance(other, Changeset):
            return NotImplemented
        return (self.base, self.digest) == (other.base, other.digest)

    def __hash__(self) -> int:
        return hash(self.digest)

    def __reduce__(self) -> tuple[Any, ...]:
        keywords = {one.name: getattr(self, one.name) for one in fields(self) if one.kw_only}
        return partial(Changeset, **keywords), (
            self.base,
            self.nodes,
            self.edges,
            self.handling,
            self.reason,
            self.in_reply_to,
            None,  # the graphs stay here
            self.results,
        )

    def __repr__(self) -> str:
        return f"<Changeset on {self.base.hex()[:8]}: {self.summary}>"

    def __str__(self) -> str:
        lines = [f"+ {n}" for n in self.added] + [f"- {n}" for n in self.removed] + [f"~ {n}" for n in self.changed]
        lines += [f"+ {u} -> {d}" for u, d in self.edges_added] + [f"- {u} -> {d}" for u, d in self.edges_removed]
        lines += [f"{verb} {name}" for verb, names in self._other_results() for name in names]
        lines += [f"~ {name} in the catalog" for name in self.operations]
        return "\n".join(lines) or "(no change)"

    def _other_results(self) -> list[tuple[str, list[str]]]:
        """The nodes that run again or get a result, and the inputs that change, with the verb for each."""
        given = {name: outcome for name, outcome in sorted(self.results.items()) if outcome is not None}
        again = [name for name in sorted(self.results) if name not in given]
        found = [
            ("runs again:", [self.handling.get(name, FROM_SCRATCH).describe(name) for name in again]),
            ("result set by hand:", [name for name, outcome in given.items() if not outcome.version]),
            ("result restored:", [name for name, outcome in given.items() if outcome.version]),
            ("input changed:", sorted(self.inputs)),
            ("a note for", sorted(name for name, change in self.notes.items() if change.added)),
            ("note taken back:", sorted(name for name, change in self.notes.items() if change.dropped)),
        ]
        return [(verb, names) for verb, names in found if names]

    @property
    def summary(self) -> str:
        """One line: "+3 nodes, -1 node, ~2 nodes, +1 edge"."""
        inner = {*self.added, *self.removed}
        edges_added = [e for e in self.edges_added if not inner & set(e)]
        edges_removed = [e for e in self.edges_removed if not inner & set(e)]
        counts = (
            ("+", "node", self.added), ("-", "node", self.removed), ("~", "node", self.changed),
            ("+", "edge", edges_added), ("-", "edge", edges_removed),
        )  # fmt: skip
        parts = [f"{sign}{counted(len(found), noun)}" for sign, noun, found in counts if found]
        parts += [f"{verb} {', '.join(n) if len(n) < 4 else f'{len(n)} nodes'}" for verb, n in self._other_results()]
        if not parts and self.operations:
            return f"new code for {first_few(self.operations, MAX_NAMED)} in the catalog"
        return ", ".join(parts) or "no change"

    def source_diff(self, dag: Dag) -> list[str]:
        """Return the lines of a diff of the code, and other long texts in parameters, that it changes in `dag`."""
        return [line for name, new in self.new_specs.items() for line in source_diff(new, dag.nodes.get(name))]

    # -- algebra

    def rebase(self, onto: Dag) -> Changeset | Conflict:
        """Move the change to another graph. Parts that the graph already has are dropped.

        Args:
            onto: The other graph.

        Returns:
            The same change on that graph, or a `Conflict` if someone else changed the same node or edge.
        """
        if self._onto is onto:  # an earlier `rebase` on this very graph object has returned this change
            return self
        nodes = self._nodes_left_to_change(onto)
        if isinstance(nodes, Conflict):
            return nodes
        edges = self._edges_left_to_change(onto)
        if isinstance(edges, Conflict):
            return edges
        # A node that gets a result or a note must still be in the graph, unless this change adds it.
        for names, intention in ((self.results, "gives it another result"), (self.notes, "gives it a note")):
            missing_nodes = sorted(name for name in names if name not in onto and name not in nodes)
            if missing_nodes:
                return Conflict("remove-vs-change", tuple(missing_nodes), intention, "it was removed")
        rebased = replace(self, base=onto.digest, nodes=FrozenDict(nodes), edges=edges, target=None)
        # Each part fits by itself, but the graph as a whole may still be invalid.
        try:
            target = onto.apply(rebased)
        except CycleError as error:
            return Conflict("cycle", error.path, f"adds {_list_added_edges(self)}", "other edges form a cycle with it")
        except DagError as error:
            kind = _CONFLICT_KINDS.get(type(error), "dangling")  # dangling: an edge leads to or from a missing node
            involved_nodes = tuple(self.nodes) or _nodes_of_edges(self)
            return Conflict(kind, involved_nodes, f"wants {self.summary}", str(error))
        rebased = replace(rebased, target=target)
        object.__setattr__(rebased, "_onto", onto)  # so that `onto.apply` can reuse `target`
        return rebased

    def _nodes_left_to_change(self, onto: Dag) -> dict[str, NodeChange] | Conflict:
        """Return the changes of nodes that `onto` does not have yet, or the first conflict.

        `change.old` and `change.after` are a node's digests before and after the change, or None if it is absent.
        """
        nodes: dict[str, NodeChange] = {}
        for name, change in self.nodes.items():
            entry = onto.entries.get(name)
            current_digest = None if entry is None else entry.spec.digest
            # Ask first whether the node is untouched. A digest leaves out the pickle of the code, so a change of only
            # the pickle has equal digests before and after, and would look as if `onto` had it already.
            if current_digest == change.old:
                nodes[name] = change
                continue
            if current_digest != change.after:  # somebody has changed the node in another way
                return _node_conflict(name, change, entry)
            # `onto` has this change already, so it is dropped. But a node that both have added needs the same edges.
            if change.old is None and onto.wires(name) != self._new_wires(name):
                return Conflict("both-added", (name,), "adds it", "it was added with other inputs")
        return nodes

    def _edges_left_to_change(self, onto: Dag) -> dict[Edge, EdgeChange] | Conflict:
        """Return the changes of edges that `onto` does not have yet, or the first conflict."""
        edges: dict[Edge, EdgeChange] = {}
        for edge, change in self.edges.items():
            wire = _wire_at(onto, edge)
            if wire == change.new:
                continue
            if wire != change.old:
                return _edge_conflict(edge, change, wire)
            edges[edge] = change
        return edges

    def _new_wires(self, name: str) -> tuple[Wire, ...]:
        """The wires of a node that this change adds."""
        edges = (change.new for (_, down), change in self.edges.items() if down == name)
        return tuple(sorted(wire for wire in edges if wire is not None))

    def result_on(self, dag: Dag) -> Dag | None:
        """Return the graph after this change, if `rebase` has already computed it for this graph object."""
        return self.target if self._onto is dag else None

    def invert(self, base: Dag) -> Changeset:
        """Return the change that undoes this one.

        Args:
            base: The graph that this change was made on.
        """
        return Changeset.between(base.apply(self), base)

    def compose(self, then: Changeset, base: Dag) -> Changeset:
        """Combine this change and a later one into one.

        Args:
            then: The later change.
            base: The graph that this change was made on.
        """
        made = Changeset.between(base, base.apply(self).apply(then))
        subgraphs = self.subgraphs.updated(then.subgraphs)
        return replace(made, handling=FrozenDict({**self.handling, **then.handling}), subgraphs=subgraphs)


_CONFLICT_KINDS: Mapping[type[DagError], str] = {UnboundParameter: "unbound", TypeMismatch: "type"}
_RUNNING, _FINISHED = ("refuse", "finish_old", "restart"), ("refuse", "keep", "stale", "rerun")
_HANDLINGS = {(r, f) for r in _RUNNING for f in _FINISHED}


def _digest_with_code(spec: NodeSpec | None) -> bytes | None:
    """Return a hash of a spec and of its stored code (`blob`), which the spec's own digest leaves out."""
    if spec is None:
        return None
    return digest(spec.digest, (spec.blob or "").encode())


def _wire_at(dag: Dag, edge: Edge) -> Wire | None:
    entry = dag.entries.get(edge[1])
    return next((w for w in entry.wires if w.up == edge[0]), None) if entry else None


def _node_conflict(name: str, change: NodeChange, entry: Entry | None) -> Conflict:
    """Describes the conflict between our `change` of a node and its `entry` in the graph that we rebase on."""
    ours = "removes it" if change.new is None else "adds it" if change.old is None else "changes it"
    if entry is None:
        return Conflict("remove-vs-change", (name,), ours, "it was removed")
    if change.old is None:
        return Conflict("both-added", (name,), ours, "another node has got that name")
    if change.new is None:
        return Conflict("remove-vs-change", (name,), ours, "it was changed")
    return Conflict("both-changed", (name,), ours, "it was changed in another way")


def _edge_conflict(edge: Edge, change: EdgeChange, wire: Wire | None) -> Conflict:
    ours = "removes the edge" if change.new is None else "adds the edge" if change.old is None else "rewires the edge"
    theirs = "the edge was removed" if wire is None else f"the edge fills {wire.param or 'nothing (order only)'}"
    kind = "both-added" if change.old is None else "both-changed"
    return Conflict(kind, (f"{edge[0]} -> {edge[1]}",), ours, theirs)


def _list_added_edges(changeset: Changeset) -> str:
    return ", ".join(f"{up} -> {down}" for up, down in changeset.edges_added)


def _nodes_of_edges(changeset: Changeset) -> tuple[str, ...]:
    return tuple(sorted({name for edge in changeset.edges for name in edge}))


def _to_data(changeset: Changeset) -> dict[str, Any]:
    """Return a changeset as plain data for the journal. Empty optional parts are left out."""
    # The nodes refer to their source texts in one table, so that a text which they share is written once.
    sources = SourceTable()
    data = {
        "base": changeset.base.hex(),
        "nodes": {name: _change_to_data(change, sources) for name, change in changeset.nodes.items()},
        "edges": [[*edge, encode(change.old), encode(change.new)] for edge, change in changeset.edges.items()],
        "handling": encode(FrozenDict(changeset.handling)),
    }
    if changeset.intent != NO_INTENT:
        data["intent"] = encode(changeset.intent)
    if changeset.reloads:
        data["reloads"] = encode(changeset.reloads)
    if changeset.notes:
        data["notes"] = encode(FrozenDict(changeset.notes))
    data |= sources.to_data()  # the table of source texts
    if changeset.results:
        data["results"] = encode(FrozenDict(changeset.results))
    if changeset.inputs:
        data["inputs"] = encode(FrozenDict(changeset.inputs))
    if changeset.subgraphs:
        data["subgraphs"] = encode(FrozenDict(changeset.subgraphs))
    return data


def _from_data(data: Mapping[str, Any]) -> Changeset:
    edges = {(str(up), str(down)): EdgeChange(decode(old), decode(new)) for up, down, old, new in data["edges"]}
    sources = sources_in(data)
    nodes = FrozenDict({name: _change_from_data(change, sources) for name, change in data["nodes"].items()})
    handling = decode(data["handling"])
    _check_read(nodes, edges, handling)
    results: FrozenDict[Any] = decode(data["results"]) if "results" in data else FrozenDict()
    inputs: FrozenDict[Any] = decode(data["inputs"]) if "inputs" in data else FrozenDict()
    change = Changeset(bytes.fromhex(data["base"]), nodes, edges, handling, results=results, inputs=inputs)
    if "reloads" in data:
        change = replace(change, reloads=checked_as(tuple[Reload, ...], decode(data["reloads"]), "the reloads"))
    if "subgraphs" in data:
        change = replace(change, subgraphs=checked_subgraphs(decode(data["subgraphs"])))
    if "notes" in data:
        change = replace(change, notes=checked_notes(decode(data["notes"])))
    if "intent" in data:
        change = replace(change, intent=checked_intent(decode(data["intent"])))
    return change


def _check_read(nodes: Mapping[str, Any], edges: Mapping[Edge, EdgeChange], handling: Mapping[str, Any]) -> None:
    """Raises unless each part of a decoded changeset matches its key. It may come from an agent."""
    for name, node in nodes.items():
        if type(node) is not NodeChange or (node.new is not None and node.new.name != name):
            raise SchemaError(f"the change under node {name!r} is not a change of that node")
        if node.new is not None and node.new.deps:
            raise SchemaError(f"the change of node {name!r} has 'after'; list its edges under 'edges' instead")
    for (up, down), edge in edges.items():
        for wire in (edge.old, edge.new):
            if wire is not None and (type(wire) is not Wire or wire.up != up):
                raise SchemaError(f"the change under edge {up} -> {down} is not a change of that edge")
    if not all(
        isinstance(item, Handling) and (item.running, item.finished) in _HANDLINGS for item in handling.values()
    ):
        raise SchemaError(f"handling must have running, one of {_RUNNING}, and finished, one of {_FINISHED}")


register(Changeset, "Changeset", _to_data, _from_data)
