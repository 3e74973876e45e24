"""`Dag`: an immutable, acyclic graph of nodes, as a value.

A `Dag` is always valid: names are unique, edges lead to nodes, and there is no cycle. Each edit returns a new one, with
version + 1, which shares nearly all of its structure with the old one. It consists of two maps. `entries` (name -> spec
and wires) is the content, which the digest covers. Places (level and downstreams) are derived from it. A `Dag` knows
nothing of runs, votes or results.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Collection, Iterable, Iterator, Mapping
from typing import TYPE_CHECKING, Any, Protocol

from hexdag_lab.core.base.codec import register
from hexdag_lab.core.base.encoding import composed
from hexdag_lab.core.base.errors import DuplicateNode
from hexdag_lab.core.base.persistent.merkle import MerkleMap
from hexdag_lab.core.base.persistent.overlay import LayeredMap
from hexdag_lab.core.base.screens import bundle
from hexdag_lab.core.base.speedups import in_bulk
from hexdag_lab.core.base.wording import and_more, counted

from . import kept_answers
from .code.source.text_nodes import is_text, own_params
from .conflict import Conflict
from .formats import dag_text
from .node import Node, NodeSpec, name_of, part_of, spec_of, variant, with_parts
from .structure.edit import GraphEdit
from .structure.entry import Edge, Entry, NodePlace, Specs, downs_of, unbound_params, unknown_node
from .structure.levels import levels_and_downs, reached
from .structure.waves import NodeWaves, WaveMoves, moved, waves_of
from .subgraphs import check_unused, prefixed, subgraph_name
from .tasks import is_task, run_inputs_of, with_run_inputs
from .wiring import Wire, check_models, check_wires, rewire, shared, wire

if TYPE_CHECKING:
    import graphviz

__all__ = ["Change", "Dag", "Edge", "Entry", "unbound_params"]

Ancestry = tuple[bytes, Any]
"""The digest of the graph that an edit was made on, and that graph's own ancestry."""
Maps = tuple[MerkleMap[Entry], LayeredMap[NodePlace]]
"""Entries and places of a graph."""


class Change(Protocol):
    """What `Dag.apply` takes: a net effect per node and edge, which can be rebased on another graph."""

    @property
    def base(self) -> bytes: ...
    @property
    def nodes(self) -> Mapping[str, Any]: ...
    @property
    def edges(self) -> Mapping[Edge, Any]: ...
    def rebase(self, onto: Dag, /) -> Any: ...
    def result_on(self, dag: Dag, /) -> Dag | None: ...


class Dag:
    """An immutable graph of nodes. Create one with `Dag.of`; every edit returns a new one.

    Methods take an existing node by its name or as the node itself.

    Attributes:
        version: 1 for a new graph, increased by one with each edit. It is not part of the graph's identity.

    Example:
        >>> dag = hx.Dag.of(load, fit)
        >>> dag.add_node(report).waves
        (('load',), ('fit',), ('report',))
    """

    __slots__ = ("_ancestry", "_edges", "_places", "_waves", "entries", "version")

    entries: MerkleMap[Entry]
    version: int
    _places: LayeredMap[NodePlace]
    _ancestry: Ancestry | None
    _waves: NodeWaves | WaveMoves | None  # computed; those of an older version with the moves since; not computed
    _edges: frozenset[Edge] | None

    @classmethod
    @in_bulk
    def of(cls, *nodes: Any) -> Dag:
        """Create a graph, wired by the names of the nodes' parameters.

        Args:
            *nodes: Nodes, specs or functions.

        Returns:
            The graph, as version 1.

        Raises:
            CycleError: If the nodes depend on each other in a cycle.
            UnknownNode: If a node is to run after one that is missing. A task then takes the run's input of that name.
            DuplicateNode: If two nodes have the same name.
            InvalidName: If a name cannot be used.
            UnboundParameter: If a parameter or input matches nothing.

        Example:
            >>> hx.Dag.of(load, fit, report)
        """
        listed = (one for node in nodes for one in (node if isinstance(node, list) else (node,)))
        specs = with_parts(map(spec_of, listed))
        names = {spec.name for spec in specs}
        if len(names) < len(specs):
            [(twice, _)] = Counter(spec.name for spec in specs).most_common(1)
            fix = "rename one: node.as_node('other_name')"
            if any(spec.name == twice and is_task(spec) for spec in specs):  # a number would mislead `after`
                fix = "give one of the tasks another title=, or name="
            raise DuplicateNode(f"two nodes are named {twice!r}; {fix}")
        known = names.__contains__
        specs = [with_run_inputs(spec, known) if spec.deps else spec for spec in specs]
        for spec in specs:
            for dep in spec.deps:
                if dep not in names:
                    raise unknown_node(dep, names, f"{spec.name} is set to run after it")
        wired = ((spec, wire(spec, spec.deps, known, new=shared)) for spec in specs)
        return cls._built({spec.name: Entry(spec.placed(), wires) for spec, wires in wired}, 1)

    @classmethod
    @in_bulk
    def from_entries(cls, pairs: Iterable[tuple[NodeSpec, tuple[Wire, ...]]], version: int = 1) -> Dag:
        """Create a graph from specs with their wires, in O(n + edges)."""
        entries = {spec.name: Entry(spec.placed(), wires) for spec, wires in pairs}
        for entry in entries.values():
            check_wires(*entry)
        return cls._built(entries, version)

    @classmethod
    def _built(cls, entries: dict[str, Entry], version: int) -> Dag:
        """A graph from entries whose wires have been checked."""
        levels, below = levels_and_downs((name, [w[0] for w in entry.wires]) for name, entry in entries.items())
        for up, names in below.items():
            if up not in entries:
                raise unknown_node(up, entries, f"{names[0]} is set to run after it")
        for entry in entries.values():
            check_models(*entry, lambda up: entries[up].spec)
        places = {name: (level, downs_of(below.get(name, ()))) for name, level in levels.items()}
        return cls._make((MerkleMap(entries), LayeredMap(places)), version, None, None)

    @classmethod
    def _make(cls, maps: Maps, version: int, ancestry: Ancestry | None, waves: NodeWaves | WaveMoves | None) -> Dag:
        """Return a graph made of these parts, without checking them.

        `ancestry` chains the digests of the graphs that it was edited from. `waves` is the cache of that property.
        """
        entries, places = maps
        dag = cls.__new__(cls)
        set_field = object.__setattr__  # a `Dag` is immutable, so its own `__setattr__` raises
        set_field(dag, "entries", entries)
        set_field(dag, "_places", places)
        set_field(dag, "version", version)
        set_field(dag, "_ancestry", ancestry)
        set_field(dag, "_waves", waves)
        set_field(dag, "_edges", None)  # computed on first use
        return dag

    @property
    def _maps(self) -> Maps:
        return self.entries, self._places

    def __setattr__(self, name: str, value: Any) -> None:
        raise AttributeError(f"cannot set {name}: a Dag is immutable; its edit methods return a new Dag")

    def numbered(self, version: int) -> Dag:
        """Return the same graph with another version number."""
        return self._make(self._maps, version, self._ancestry, self._waves)

    def with_equal_specs(self, specs: Iterable[NodeSpec]) -> Dag:
        """Return the same version of the graph with other specs, which differ only in what no digest covers.

        :meta private:"""
        entries = {spec.name: self.entries[spec.name]._replace(spec=spec) for spec in specs}
        return self._make((self.entries.update(entries), self._places), self.version, self._ancestry, self._waves)

    # -- content

    @property
    def digest(self) -> bytes:
        """The hash of its code, parameters and wires, 32 bytes. Version, cost and layout do not count."""
        return self.entries.digest

    @property
    def nodes(self) -> Mapping[str, NodeSpec]:
        """The specs by name, as a read-only view."""
        return Specs(self.entries)

    @property
    def edges(self) -> frozenset[Edge]:
        """All edges as (upstream, downstream)."""
        if self._edges is None:
            found = frozenset((w.up, name) for name, entry in self.entries.items() for w in entry.wires)
            object.__setattr__(self, "_edges", found)
            return found
        return self._edges

    def dependencies(self, node: Any) -> frozenset[str]:
        """Return the direct upstreams of a node.

        Raises:
            UnknownNode: If the graph has no such node.
        """
        return frozenset(w.up for w in self.wires(node))

    def dependents(self, node: Any) -> frozenset[str]:
        """Return the direct downstreams of a node.

        Raises:
            UnknownNode: If the graph has no such node.
        """
        name = name_of(node)
        place = self._places.get(name)
        if place is None:
            raise unknown_node(name, self.entries)
        _level, downstreams = place
        return frozenset(downstreams)

    def wires(self, node: Any) -> tuple[Wire, ...]:
        """Return how the upstreams of a node fill its parameters, sorted by upstream."""
        name = name_of(node)
        entry = self.entries.get(name)
        if entry is None:
            raise unknown_node(name, self.entries)
        return entry.wires

    def level(self, node: str) -> int:
        """Return the length of the longest path to a node, which is the number of its wave, from 0."""
        return self._places[node][0]

    def below(self, *nodes: str, without: Collection[str] = frozenset()) -> frozenset[str]:
        """Return all direct and indirect downstreams of some nodes, without the nodes themselves.

        Args:
            *nodes: The names to start from.
            without: Nodes to leave out, with everything that is reached only through them.
        """
        if without:
            return reached(nodes, lambda name: self.dependents(name).difference(without))
        return reached(nodes, self.dependents)

    def above(self, *nodes: str) -> frozenset[str]:
        """Return all direct and indirect upstreams of some nodes, without the nodes themselves."""
        return reached(nodes, self.dependencies)

    @property
    def waves(self) -> NodeWaves:
        """The nodes in sorted groups that can run side by side. A node is one wave after its last upstream."""
        cached_waves = self._waves
        if cached_waves is None:
            waves = waves_of((name, level) for name, (level, _) in self._places.items())
        elif isinstance(cached_waves, WaveMoves):
            # An older version's waves, and the nodes whose level has changed since. Updating these is quicker.
            waves = cached_waves.waves()
        else:
            return cached_waves
        object.__setattr__(self, "_waves", waves)  # for the next use
        return waves

    def waves_after(self, finished: Iterable[Any]) -> NodeWaves:
        """Return the waves of the nodes that remain once the nodes in `finished` are done."""
        done = {name_of(node) for node in finished}
        for name in done:
            self.wires(name)
        left = ((name, entry) for name, entry in self.entries.items() if name not in done)
        levels, _ = levels_and_downs((name, [w.up for w in entry.wires if w.up not in done]) for name, entry in left)
        return waves_of(levels.items())

    def unbound(self) -> tuple[Edge, ...]:
        """Return the required parameters without an upstream or a value, as sorted (node, parameter)."""
        found = []
        for name, entry in self.entries.items():
            found += [(name, param) for param in unbound_params(entry)]
        return tuple(sorted(found))

    @property
    def inputs(self) -> tuple[str, ...]:
        """The names of the graph's inputs: required parameters to be given when a run starts, sorted."""
        return tuple(sorted({self.nodes[name].input_for(param) for name, param in self.unbound()}))

    # -- edits

    def add_node(self, node: Any) -> Dag:
        """Return the graph with one more node, wired to the existing ones.

        Args:
            node: A node, spec or function.

        Raises:
            DuplicateNode: If its name is taken.
            InvalidName: If its name cannot be used.
            UnknownNode: If it is to run after a node that is missing.
            UnboundParameter: If a parameter or input matches nothing.
            TypeMismatch: If the types on a new edge do not fit.

        Example:
            >>> dag.add_node(fit.as_node("fit_6", depth=6))
        """
        edit = self._edit()
        for spec in with_parts([with_run_inputs(spec_of(node), edit.has)]):
            edit.add(spec, wire(spec, spec.deps, edit.has))
        return self._edited(edit)

    def replace_node(self, name: Any, node: Any) -> Dag:
        """Return the graph with new code or a new spec for a node.

        Its upstreams stay, wired to the parameters of the new code. If that lacks the parameter of an edge, the edge
        only sets the order.

        Args:
            name: The node to replace.
            node: A function, which keeps the node's options and parameter values; a node, which brings its own options;
                or a spec.

        Raises:
            UnknownNode: If the graph has no such node.
            TypeMismatch: If the types on an edge no longer fit.

        Example:
            >>> dag.replace_node("fit", fit_faster)
        """
        old, edit = self.nodes[name], self._edit()
        if isinstance(node, NodeSpec):
            spec = node.but(name=old.name)
            if is_task(spec):  # it keeps the run's inputs, as it keeps its upstreams
                inputs = {param: old.inputs[param] for param in old.further_inputs if is_task(old)}
                spec = with_run_inputs(spec.but(inputs={**inputs, **spec.inputs}), edit.has)
        elif isinstance(node, Node):
            spec = variant(node.spec, old.name, {**own_params(old), **node.spec.params}).with_inputs_of(old)
        else:
            spec = old.but(fn=node, params=own_params(old)) if is_text(old) else old.but(fn=node)
        spec = kept_answers.with_answer_of(spec, old)
        edit.respec(spec, rewire(spec, self.wires(old.name), edit.has))
        for part in spec.parts():
            if part.name in self and part_of(self.nodes[part.name]) == old.name:
                edit.respec(part.placed())
            else:
                edit.add(part, wire(part, part.deps, edit.has))
        return self._edited(edit)

    def remove_node(self, name: Any) -> Dag:
        """Return the graph without a node, its `outputs` and its edges. A parameter that it filled becomes an input.

        Raises:
            UnknownNode: If the graph has no such node.
        """
        whole, edit = name_of(name), self._edit()
        gone = [whole, *(down for down in self.dependents(whole) if part_of(self.entries[down].spec) == whole)]
        edit.unlink_all([(up, down) for up in gone for down in self.dependents(up)])
        edit.unlink_all([(up, whole) for up in self.dependencies(whole)])
        for node in gone:
            edit.drop(node)
        return self._edited(edit)

    def add_edge(self, up: Any, down: Any) -> Dag:
        """Return the graph with one more edge. It fills a parameter by the rules of wiring, or only sets the order.

        Args:
            up: The upstream node. For a task, it may also be an input of the run.
            down: The downstream node.

        Raises:
            CycleError: If the edge creates a cycle.
            UnknownNode: If a node is missing.
            TypeMismatch: If the types do not fit.
            DagError: If the edge already exists.
        """
        if name_of(up) not in self and is_task(spec := self.nodes[down]):
            return self.replace_node(down, spec.after(up))
        edit = self._edit()
        edit.connect_all([(name_of(up), name_of(down))])
        return self._edited(edit)

    def remove_edge(self, up: Any, down: Any) -> Dag:
        """Return the graph without an edge. A required parameter that it filled becomes an input.

        Args:
            up: The upstream node.
            down: The downstream node.

        Raises:
            DagError: If there is no such edge.
        """
        edit = self._edit()
        source = name_of(up)
        spec = self.nodes[down]
        if source in run_inputs_of(spec):
            inputs = {param: name for param, name in spec.inputs.items() if name != source}
            edit.respec(spec.but(inputs=inputs), tuple(edge for edge in self.wires(down) if edge.up != source))
        else:
            edit.unlink(source, spec.name)
        return self._edited(edit)

    def merge_subgraph(self, parent: Any, sub: Dag, *, name: str | None = None) -> Dag:
        """Return the graph with all nodes of another one.

        Args:
            parent: The node that becomes the upstream of the other graph's roots.
            sub: The other graph.
            name: A prefix for its nodes: with "asia", `load` becomes `asia_load`. They keep their wires, and a `**`
                parameter gets the new names.

        Raises:
            DuplicateNode: If both graphs have a node of the same name.
            InvalidName: If `name` cannot begin the name of a node.
            UnknownNode: If `parent` is missing.
        """
        self.wires(parent)
        if name is not None:
            sub = self._as_subgraph(sub, subgraph_name(name), name_of(parent))
        edit = self._edit()
        for wave in sub.waves:
            for node in wave:
                entry = sub.entries[node]
                edit.add(entry.spec, entry.wires)
        edit.connect_all([(name_of(parent), root) for wave in sub.waves[:1] for root in wave])
        return self._edited(edit)

    def _as_subgraph(self, sub: Dag, name: str, parent: str) -> Dag:
        but_parent = self.nodes.keys() - {parent}  # which may fill a parameter of each root
        entries = (prefixed(entry, name, self if entry.wires else but_parent) for entry in sub.entries.values())
        renamed = Dag.from_entries(entries)
        check_unused(name, renamed, self)
        return renamed

    def apply(self, change: Change) -> Dag:
        """Return the graph after a change.

        Args:
            change: A changeset. If it was made on another graph, it is rebased.

        Raises:
            DagError: If the change conflicts with this graph.
        """
        # `rebase` builds the new graph to check it, and the change keeps that graph.
        if (cached_result := change.result_on(self)) is not None:
            return cached_result
        if change.base != self.digest:
            rebased = change.rebase(self)
            if isinstance(rebased, Conflict):
                raise rebased.error()
            change = rebased
        # Remove old edges first and add new ones last, so that no intermediate graph is invalid.
        edit = self._edit()
        old_edges = [edge for edge, edge_change in change.edges.items() if edge_change.old is not None]
        edit.unlink_all(old_edges)
        for name, node_change in change.nodes.items():
            if node_change.new is None:
                edit.drop(name)
            elif node_change.old is None:
                edit.add(node_change.new, ())
            else:
                edit.respec(node_change.new)  # replaces the spec, and keeps the node's edges
        new_wires = [
            (down, edge_change.new) for (_, down), edge_change in change.edges.items() if edge_change.new is not None
        ]
        edit.link_all(new_wires)
        return self._edited(edit)

    def _edit(self) -> GraphEdit:
        return GraphEdit(*self._maps)

    def _edited(self, edit: GraphEdit) -> Dag:
        edit.check()
        waves = moved(self._waves, edit.moves(), len(self) // 8 + 8)
        ancestry = (self.digest, self._ancestry)
        return self._make(edit.maps(), self.version + 1, ancestry, waves)

    # -- forms

    def descends_from(self, ancestor: bytes) -> bool:
        """Return whether this graph was made by editing the graph with the digest `ancestor`."""
        if self.digest == ancestor:
            return True
        return ancestor in self._ancestors()

    def _ancestors(self) -> Iterator[bytes]:
        step = self._ancestry
        while step is not None:
            yield step[0]
            step = step[1]

    @in_bulk
    def to_json(self) -> str:
        """Write the graph as readable JSON, with a schema version."""
        return dag_text.to_json(self)

    @classmethod
    @in_bulk
    def from_json(cls, source: str | bytes, catalog: Mapping[str, Any] | None = None) -> Dag:
        """Read a graph from JSON.

        Args:
            source: The text, as `to_json` writes it.
            catalog: The functions by name.

        Raises:
            SchemaError: If the text is not a valid graph.
        """
        return cls.from_entries(*dag_text.from_json(source, catalog))

    def to_yaml(self) -> str:
        """Write the graph as YAML, to keep it in git."""
        return dag_text.to_yaml(self)

    @classmethod
    @in_bulk
    def from_yaml(cls, source: str | bytes, catalog: Mapping[str, Any] | None = None) -> Dag:
        """Read a graph from YAML.

        Args:
            source: The text, as `to_yaml` writes it.
            catalog: The functions by name.

        Raises:
            SchemaError: If the text is not a valid graph.

        Example:
            >>> hx.Dag.from_yaml(dag.to_yaml(), hx.Catalog(load, fit))
        """
        return cls.from_entries(*dag_text.from_yaml(source, catalog))

    def to_dot(self) -> str:
        """Write the graph in the DOT language of Graphviz."""
        return str(dag_text.to_graphviz(self).source)

    def to_graphviz(self) -> graphviz.Digraph:
        """Return a `graphviz.Digraph` to style, save or show in a cell. Drawing it needs the program `dot`."""
        return dag_text.to_graphviz(self)

    def __contains__(self, name: object) -> bool:
        return isinstance(name, str) and composed(name) in self.entries

    def __len__(self) -> int:
        return len(self.entries)

    def __iter__(self) -> Iterator[str]:
        return iter(sorted(self.entries))

    def __eq__(self, other: object) -> bool:
        return self.digest == other.digest if isinstance(other, Dag) else NotImplemented

    def __hash__(self) -> int:
        return hash(self.digest)

    def __reduce__(self) -> tuple[Any, ...]:
        pairs = [(entry.spec, entry.wires) for entry in self.entries.values()]
        return _rebuild, (pairs, self.version, list(self._ancestors()))

    def __repr__(self) -> str:
        return f"<Dag v{self.version} {self.digest.hex()[:8]}: {self._size()}>"

    def _repr_mimebundle_(self, **_: Any) -> dict[str, str]:
        return bundle(self, str(self))

    def __str__(self) -> str:
        """The nodes in the order of their waves, each with its upstreams."""
        names = [name for wave in self.waves for name in wave]
        lines = [f"{name} <- {', '.join(w.up for w in self.wires(name))}".removesuffix(" <- ") for name in names[:40]]
        more = [f"... {and_more(len(names) - 40)}"] if len(names) > 40 else []
        return "\n  ".join([f"Dag v{self.version} {self.digest.hex()[:8]}: {self._size()}", *lines, *more])

    def _size(self) -> str:
        return f"{counted(len(self), 'node')} in {counted(len(self.waves), 'wave')}"


def _rebuild(pairs: list[tuple[NodeSpec, tuple[Wire, ...]]], version: int, ancestors: list[bytes]) -> Dag:
    dag = Dag.from_entries(pairs, version)
    ancestry: Ancestry | None = None
    for ancestor in reversed(ancestors):
        ancestry = (ancestor, ancestry)
    return Dag._make(dag._maps, version, ancestry, None)


register(Dag, "Dag", dag_text.dag_to_data, lambda data: Dag.from_entries(*dag_text.dag_from_data(data)))
