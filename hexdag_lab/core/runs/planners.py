"""`Planners`: what the nodes of a study saw and proposed in its run."""

from __future__ import annotations

from typing import NamedTuple

from hexdag_lab.core.base.codec import record
from hexdag_lab.core.base.frozen import FrozenDict
from hexdag_lab.core.dag.dag import Dag


@record
class PlannerNode:
    """The version that a node saw in the run, and the decisions on its changes, by their digests (hexadecimal)."""

    version: int
    decisions: FrozenDict[str]


class PlannerPast(NamedTuple):
    """The same for one attempt, with the graph itself."""

    graph: Dag
    decisions: FrozenDict[str]


@record
class Planners:
    """The planners by node, and each graph that one of them saw, without its code."""

    nodes: FrozenDict[PlannerNode]
    graphs: tuple[Dag, ...]

    def past_of(self, node: str) -> PlannerPast | None:
        """Return what an attempt of a node needs; None if it is no planner."""
        planner = self.nodes.get(node)
        if planner is None:
            return None
        graph = next(graph for graph in self.graphs if graph.version == planner.version)
        return PlannerPast(graph, planner.decisions)
