"""Gives a pull the answers of agents that compute as ordinary functions, so that the file needs no such agent."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterator, Mapping
from functools import partial

from hexdag_lab.core.dag.answer import GOAL_TASK
from hexdag_lab.core.dag.code.source.pieces import identity_of
from hexdag_lab.core.dag.code.syntax import bindings, parsed
from hexdag_lab.core.dag.tasks import task_of
from hexdag_lab.core.machine.explain.answers import exported_answer

from .history import NodeHistory, NodeRevision, with_entry
from .project import Project


def with_answers_as_functions(nodes: Mapping[str, NodeHistory], project: Project, goal: str) -> dict[str, NodeHistory]:
    """Return the histories with each answer as a function that its agent has proposed."""
    names = _PulledNames(nodes, project)
    return {name: history._replace(states=list(_states(history, names, goal))) for name, history in nodes.items()}


class _PulledNames:
    """The names that the files, the nodes and the answers so far have bound."""

    def __init__(self, nodes: Mapping[str, NodeHistory], project: Project) -> None:
        self._nodes, self._project = nodes, project
        self._of_answers: dict[str, dict[str, set[bytes]]] = defaultdict(dict)  # identities by name, then by node

    def add(self, node: str, text: str) -> None:
        for name, statement in bindings(text).items():
            self._of_answers[name].setdefault(node, set()).add(_identity(name, statement))

    def is_taken(self, node: str, name: str, statement: str) -> bool:
        identity = _identity(name, statement)
        by_node = self._of_answers[name]
        if name in self._nodes or any(found != {identity} for other, found in by_node.items() if other != node):
            return True
        own = {identity, *by_node.get(node, ())}  # an earlier pull may have written one of its earlier answers
        places = (place for file in self._project.files for place in self._project.bound(file, name))
        return any(own.isdisjoint(self._project.identities(place, name)) for place in places)


def _identity(name: str, statement: str) -> bytes:
    return identity_of(parsed(statement).body[0], name)


def _states(history: NodeHistory, names: _PulledNames, goal: str) -> Iterator[NodeRevision]:
    first = history.states[0]
    task = task_of(first.spec)
    if history.name == GOAL_TASK and task is not None and task.text == goal:  # the lab has made it, and not the file
        first = first._replace(in_file=False, own_code=False)
    for state in (first, *history.states[1:]):
        version = state.version
        is_taken = partial(names.is_taken, history.name)
        entry = exported_answer(version.dag, version.inputs, history.name, is_taken=is_taken)
        if entry is None or state.in_file:  # a fork begins with an answer, but its file has only the question
            yield state
        if entry is not None:
            assert entry.spec.source is not None
            names.add(history.name, entry.spec.source.definitions[-1].text)
            yield with_entry(state, entry)._replace(in_file=False, own_code=False)
