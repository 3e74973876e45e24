"""The members that take tasks, as operations of a model's form: the step "add writer" makes a task for the writer."""

from __future__ import annotations

from collections.abc import Container, Iterable, Mapping
from functools import lru_cache
from typing import Any

from pydantic import BaseModel, ConfigDict, Field

from hexdag_lab.core.base.wording import first_few
from hexdag_lab.core.dag.catalog import Operation
from hexdag_lab.core.dag.changeset import Changeset
from hexdag_lab.core.dag.node import NodeSpec
from hexdag_lab.core.dag.tasks import TEXT, TITLE, taker_of, task
from hexdag_lab.core.machine.state import RunState
from hexdag_lab.core.votes.agent import Seat

from .context import without_tags

MAX_TOOLS = 20  #: that are named for one agent
HOW_TO_ADD_TASKS = """How to add tasks: write one step for each, and make them differ.
- "do" is "add" and the agent's name. "name" is new1, new2 and so on. "params" has a short "title", and the "task" in
  full sentences.
- The agent gets the goal, its task, and what you name in "after", and nothing else. "after" takes nodes, for their
  results, and inputs of the run, which the agent gets whole. Tasks that do not wait for each other run at once."""
COMPUTES = (
    "It runs Python on whole tables of any size, so leave all numbers to it, and give large tables to no other agent. "
    'Name in "after" each input and node that its task needs. It returns numbers, tables or charts, which later tasks '
    "get with its explanation."
)
# For small models. It is a real plan, because they copy placeholders such as "WHAT TO DO" into their tasks.
EXAMPLE_PLAN = """
An example for another goal, "Plan a trip to Rome", with the agents concierge and guide:
{"reason": "One agent picks hotels, and another plans the days.", "steps": [
{"do": "add concierge", "name": "new1", "after": [], "params": {"title": "Pick hotels", "task": "Pick two in Rome."}},
{"do": "add guide", "name": "new2", "after": ["new1"], "params": {"title": "Plan days", "task": "Plan three days."}}]}\
"""


class TaskParams(BaseModel):
    model_config = ConfigDict(extra="forbid")

    title: str = Field(description="a few words, from which the node gets its name")
    task: str = Field(description="what the agent is to do, in full sentences")


class TaskOperation(Operation):
    """An agent that takes tasks. Unlike the name of an operation, its name may be any text, such as "Dr. Lee"."""

    def __post_init__(self) -> None:
        object.__setattr__(self, "spec", self.fn)

    def node(self, name: str, params: Mapping[str, Any] | None = None, after: Iterable[str] = ()) -> NodeSpec:
        given = super().node(name, params).params
        return task(self.spec.agent, given[TEXT], given[TITLE], name=name).after(tuple(after))


def task_operations(state: RunState, catalog: Container[str]) -> tuple[Operation, ...]:
    """Return an operation for each member that takes tasks. An operation of the catalog keeps its name."""
    operations = []
    for agent, seat in sorted(state.seats.items()):
        if seat.does:
            name = f"{agent} (agent)" if agent in catalog else agent
            operations.append(_operation(agent, name, seat.does))
    return tuple(operations)


@lru_cache(maxsize=256)  # forms are cached by the identity of their operations
def _operation(agent: str, name: str, does: str) -> Operation:
    return TaskOperation(task(agent, does), name, without_tags(does), TaskParams)


def takers_text(operations: Iterable[Operation], seats: Mapping[str, Seat]) -> str:
    """Return the part of a prompt that says who takes tasks."""
    lines = [f"- {taker.name}: {taker.doc}{_tools_text(seats[taker.spec.agent or ''])}" for taker in operations]
    return "\n".join(["Agents that take tasks in words. Each counts as an operation:", *lines])


def takers_of_change_text(change: Changeset, seats: Mapping[str, Seat]) -> list[str]:
    """Return the part of a voter's prompt that says what the agents of a change's tasks can do."""
    agents = {taker_of(spec) for spec in change.new_specs.values()}
    takers = [seat for agent, seat in sorted(seats.items()) if agent in agents and seat.does]
    lines = [f"- {without_tags(f'{seat.id}: {seat.does}')}{_tools_text(seat)}" for seat in takers]
    return ["\n".join(["The agents of the proposal's tasks:", *lines])] if lines else []


def _tools_text(seat: Seat) -> str:
    if seat.computes:
        tools = f" Its other tools: {without_tags(first_few(seat.tools, MAX_TOOLS))}." if seat.tools else ""
        return f" ({COMPUTES}{tools})"
    if seat.tools is None:
        return ""
    if not seat.tools:
        return " (no tools: it cannot look anything up, run code or act)"
    return f" (its tools: {without_tags(first_few(seat.tools, MAX_TOOLS))})"
