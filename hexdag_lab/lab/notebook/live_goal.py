"""What `lab.live(goal=…)` does with its goal."""

from __future__ import annotations

from contextlib import AbstractContextManager, nullcontext

from hexdag_lab.core.dag.dag import Dag
from hexdag_lab.lab.connection.connection import Connection
from hexdag_lab.lab.inputs import graph_for_goal
from hexdag_lab.lab.kernel import in_cell
from hexdag_lab.runtime.agents.first_plans import deferring_plan, hasten_plan

from .definitions import definitions_in
from .live_graph import live_graph_of, shell_here


def first_graph(connection: Connection, goal: str | None) -> Dag:
    """Return the graph that a live run starts with. Only in a notebook without nodes can the goal become a task."""
    if goal is None or definitions_in(shell_here()).scan():
        return Dag.of()
    return graph_for_goal(goal, connection.agents.values())


def planning_after_cell(connection: Connection, run_id: str, goal: str | None) -> AbstractContextManager[None]:
    """Return a context in which to start a live run, so that its planners see the nodes of the whole cell."""
    if goal is None or not in_cell():
        return nullcontext()
    events = shell_here().events

    def ask_planners(_result: object) -> None:
        events.unregister("post_run_cell", ask_planners)
        if (graph := live_graph_of(connection, run_id)) is not None:
            graph.update()
        hasten_plan(run_id)

    events.register("post_run_cell", ask_planners)
    return deferring_plan(run_id)
