"""Chooses the names of the nodes that a model adds, so that they never clash, and equal work gets one name.

Two models that read the same graph both call their node `pull_logs_1`. If the nodes differ, the later one becomes
`pull_logs_2`. If they do the same work on the same upstreams, they are *twins*: they share one name, and so run once.
"""

from __future__ import annotations

from collections.abc import Iterator
from itertools import count

from hexdag_lab.core.dag.renaming import added_entries, renamed_entry, work_key
from hexdag_lab.core.dag.structure.entry import Entry
from hexdag_lab.core.dag.tasks import task_name
from hexdag_lab.core.dag.tasks import task_of as task_of_node
from hexdag_lab.core.machine.state import RunState
from hexdag_lab.core.proposals.proposal import Proposal
from hexdag_lab.core.proposals.turn import AgentTurn
from hexdag_lab.core.runs.run import NodeState

from .lineage import first_of, task_of

_WITHOUT_RESULT = (NodeState.FAILED, NodeState.CANCELLED)


def free_names(state: RunState, proposal: Proposal, turn: AgentTurn | None = None) -> dict[str, str]:
    """Return old name -> new name, for the generated node names of a proposal that have to change.

    A name changes if another change has taken it meanwhile, or if the node has a twin under another name. `turn` is the
    request to the agent that a new proposal answers, if any.
    """
    if not proposal.changeset.intent.generated:
        return {}
    names = _Namer(state, proposal, turn).choose_names()
    return {old_name: new_name for old_name, new_name in names.items() if old_name != new_name}


class _Namer:
    """Names the nodes of one proposal, upstream ones first."""

    def __init__(self, state: RunState, proposal: Proposal, turn: AgentTurn | None) -> None:
        change = proposal.changeset
        self._state = state
        self._proposal = proposal
        self._proposed = [added_entries(other.changeset) for other in _companions(state, proposal, turn)]
        self._added = added_entries(change)
        generated = set(change.intent.generated.values())  # with twins that were in the graph when it was proposed
        self._generated = generated.intersection(self._added)
        self._names: dict[str, str] = {}
        # Two nodes of one change stay two, and so does a new node beside an old one that the change refers to.
        self._own_names = {*generated, *change.touches, *(up for up, _ in change.edges)} - self._generated

    def choose_names(self) -> dict[str, str]:
        for name in filter(self._generated.__contains__, self._added):
            self._names[name] = self._choose(name)
            self._own_names.add(self._names[name])
        return self._names

    def _entry(self, name: str) -> Entry:
        return renamed_entry(self._added[name], self._names)

    def _choose(self, name: str) -> str:
        entry = self._entry(name)
        if self._nodes_named(name) and self._fits(entry, name):
            return name
        for twin in self._twins(entry):
            is_paired = twin in self._added and twin not in self._names and _is_twin(entry, self._entry(twin))
            if not is_paired and self._fits(entry, twin):
                return twin
        if self._fits(entry, name) and name not in self._state.inputs:
            return name
        stem, first = name.rpartition("_")[0] or name, 1
        if (task := task_of_node(entry.spec)) is not None:
            stem, first = task_name(task.title), 2
        numbered = (f"{stem}_{number}" for number in count(first))
        return next(filter(self._is_free, numbered))

    def _fits(self, entry: Entry, name: str) -> bool:
        return name not in self._own_names and all(_is_twin(entry, other) for other in self._nodes_named(name))

    def _nodes_named(self, name: str) -> list[Entry]:
        """The nodes of that name in the graph and in other open proposals."""
        entries = [self._state.dag.entries.get(name), *(nodes.get(name) for nodes in self._proposed)]
        return [entry for entry in entries if entry is not None]

    def _is_free(self, name: str) -> bool:
        is_taken = name in self._own_names or name in self._generated or name in self._state.inputs
        return not is_taken and not self._nodes_named(name)

    def _twins(self, entry: Entry) -> Iterator[str]:
        dag = self._state.dag
        if not entry.wires:
            siblings = list(dag.waves[0]) if len(dag) else []
        elif entry.wires[0].up in dag:
            siblings = sorted(dag.dependents(entry.wires[0].up))
        else:
            siblings = []
        for name in siblings:
            if _is_twin(entry, dag.entries[name]) and self._may_share(name):
                yield name
        for nodes in self._proposed:
            yield from (name for name, other in nodes.items() if _is_twin(entry, other))

    def _may_share(self, node: str) -> bool:
        """Whether a node of the graph may stand in for an equal one that the proposal adds."""
        state = self._state
        proposal = self._proposal
        if proposal.changeset.intent.is_requested or state.nodes[node].state in _WITHOUT_RESULT:
            return False
        if node not in state.versions[proposal.base - 1].dag:
            return True
        if state.dag.nodes[node].effects:  # the model has seen this action, and asks for it once more
            return False
        # An agent that repeats a given node, or one of its own, wants another sample.
        return _author_of(state, node) not in (None, proposal.by)


def _companions(state: RunState, proposal: Proposal, turn: AgentTurn | None) -> Iterator[Proposal]:
    """Yield the open changes that may be applied as well as a proposal: not its other revisions, nor its rivals."""
    first = first_of(state, proposal).id
    task = task_of(state, proposal, turn)
    for id_ in state.open:
        other = state.proposals[id_]
        if not other.changeset.nodes or first_of(state, other).id == first:
            continue
        if task is None or task_of(state, other) != task:
            yield other


def _is_twin(entry: Entry, other: Entry) -> bool:
    if entry.wires != other.wires or entry.spec.data != other.spec.data:  # quick, and true of nearly all pairs
        return False
    return work_key(entry) == work_key(other)


def _author_of(state: RunState, node: str) -> str | None:
    """Return the proposer who added a node; None for a node of the first version."""
    for version, before in zip(reversed(state.versions), reversed(state.versions[:-1]), strict=False):
        if node not in before.dag:
            return version.by
    return None
