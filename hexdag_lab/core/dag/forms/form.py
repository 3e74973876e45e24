"""`CodeForm`: the side of a study's subject that reads code."""

from __future__ import annotations

from collections.abc import Iterator
from typing import Any, Protocol

from hexdag_lab.core.dag.cells import Prompts
from hexdag_lab.core.dag.changeset import Changeset
from hexdag_lab.core.dag.dag import Dag
from hexdag_lab.core.dag.node import NodeSpec


class CodeForm(Protocol):
    """Compares and describes the owner's code."""

    defines_nodes: bool  #: whether the user's file defines the run's nodes

    def describe(self, old: Dag, new: Dag) -> Iterator[str]:
        """Yield sentences about the change between two graphs, the most telling first. Some may be empty."""

    def titles(self, base: Dag, change: Changeset, prompts: Prompts = ()) -> Iterator[str]:
        """Yield titles for a change, the most telling first; none if the names of its nodes say enough."""

    def changed_texts(self, old: NodeSpec, new: NodeSpec, prompts: Prompts) -> dict[str, tuple[str, str]] | None:
        """Return the old and new text of each changed place, by its name; None if a diff shows the node itself."""

    def params(self, spec: NodeSpec) -> dict[str, Any]:
        """Return the parameters of a changeable node that the owner knows."""

    def normalize(self, spec: NodeSpec) -> NodeSpec:
        """Return a changeable node without comments and layout."""

    def is_same_but_for_seeds(self, old: NodeSpec, new: NodeSpec) -> bool:
        """Return whether two versions of a changeable node differ in nothing but seeds."""

    def may_change_scoring(self, change: Changeset) -> bool:
        """Return whether a change might alter how the run is scored."""
