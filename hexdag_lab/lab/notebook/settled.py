"""The questions that an update of the graph can skip, so that cells do not get slower with their number."""

from __future__ import annotations

from collections.abc import Iterable, Mapping, Set

from hexdag_lab.core.dag.asked import own_inputs
from hexdag_lab.core.machine.state import RunState
from hexdag_lab.core.runs.value import ValueRef

from .questions import AskedQuestion


class SettledQuestions:
    """The questions that a run has just as their cells ask them, with all their inputs in place."""

    def __init__(self) -> None:
        self._inputs: dict[str, Mapping[str, ValueRef]] = {}  # by name; each execution of a cell has its own object
        self._state = RunState()

    def names(self, state: RunState, asked: Mapping[str, AskedQuestion]) -> Set[str]:
        """Return those that neither a cell nor the run has changed since they were added."""
        before, self._state = self._state, state
        changed = set[str]()
        if state.dag is not before.dag:
            changed.update(name for name, _, _ in state.dag.entries.diff(before.dag.entries))
        if state.inputs is not before.inputs:
            changed.update(
                key.partition(".")[0] for key, old in before.inputs.items() if state.inputs.get(key) is not old
            )
        self._inputs = {
            name: inputs
            for name, inputs in self._inputs.items()
            if name not in changed and name in asked and asked[name]._inputs is inputs
        }
        return self._inputs.keys()

    def add(self, questions: Iterable[AskedQuestion]) -> None:
        """Add questions whose tasks were in the graph at the last call of `names`, if their inputs were in place."""
        state = self._state
        for question in questions:
            wired = {wire.up for wire in state.dag.wires(question.name)}
            is_wired = wired.union(own_inputs(question.spec).values()).issuperset(question.spec.inputs.values())
            if is_wired and question._inputs.items() <= state.inputs.items():
                self._inputs[question.name] = question._inputs
