"""`diff(a, b)`: the differences of two graphs as sorted names."""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import dataclass, field, replace
from typing import Any

from ..base.screens import bundle
from .changeset import Changeset
from .code.display.text_diff import Differ
from .dag import Dag
from .structure.entry import Edge


@dataclass(frozen=True, slots=True, repr=False)
class Diff:
    """The differences between two graphs. Names and edges are sorted.

    Attributes:
        added: The new nodes.
        removed: The nodes that are gone.
        changed: The nodes whose spec has changed, and those whose upstreams now fill different parameters.
        edges_added: The new edges, as (upstream, downstream).
        edges_removed: The edges that are gone.
        graphs: The old and the new graph, for drawing.
    """

    added: tuple[str, ...] = ()
    removed: tuple[str, ...] = ()
    changed: tuple[str, ...] = ()
    edges_added: tuple[Edge, ...] = ()
    edges_removed: tuple[Edge, ...] = ()
    graphs: tuple[Dag, Dag] | None = field(default=None, compare=False)
    _text: Callable[[], str] | None = field(default=None, compare=False)

    @property
    def text(self) -> str:
        """The unified diff of code, parameters, options, and values that were set by hand."""
        if self._text is not None:
            return self._text()
        if self.graphs is None:
            return ""
        differ = Differ(("a", "b"), lambda name, value: True)
        differ.graph(self.graphs[0], Changeset.between(*self.graphs))
        return differ.result().text

    def __bool__(self) -> bool:
        return any((self.added, self.removed, self.changed, self.edges_added, self.edges_removed))

    def __str__(self) -> str:
        lines = [f"+ {n}" for n in self.added] + [f"- {n}" for n in self.removed] + [f"~ {n}" for n in self.changed]
        lines += [f"+ {u} -> {d}" for u, d in self.edges_added] + [f"- {u} -> {d}" for u, d in self.edges_removed]
        return "\n".join(lines) or "(no difference)"

    __repr__ = __str__

    def _repr_mimebundle_(self, **_: Any) -> dict[str, str]:
        return bundle(self, str(self))


def diff(old: Dag, new: Dag) -> Diff:
    """Compare two graphs, in O(changes x log n).

    Args:
        old: The graph before.
        new: The graph after.

    Returns:
        The differences, to print or to show in a cell.

    Example:
        >>> hx.diff(dag, dag.add_node(report)).added
        ('report',)
    """
    return replace(diff_of(Changeset.between(old, new)), graphs=(old, new))


def diff_of(changeset: Changeset) -> Diff:
    """A changeset's net effect as a `Diff`."""
    rewired = {down for (_, down), edge in changeset.edges.items() if edge.old is not None and edge.new is not None}
    changed = tuple(sorted(rewired | set(changeset.changed)))
    return Diff(changeset.added, changeset.removed, changed, changeset.edges_added, changeset.edges_removed)
