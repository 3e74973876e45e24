"""The messages that keep a live graph up to date. `boxes` has the picture itself.

`Stream` is a protocol without I/O, sockets, widgets or threads. A view says hello and gets a snapshot. After that, each
new state becomes a small numbered message with the changes. If a view sees a gap in the numbers, it says hello again.
"""

from __future__ import annotations

from collections.abc import Iterable
from typing import Any

from hexdag_lab.core.base.persistent.overlay import LayeredMap
from hexdag_lab.core.dag.changeset import Changeset
from hexdag_lab.core.machine.execution.holds import held_for_changes
from hexdag_lab.core.machine.state import RunState
from hexdag_lab.core.runs.items import ItemRecord
from hexdag_lab.core.runs.run import NodeRecord, NodeState

from .boxes.data import CODES, ChangeMark, GraphPicture
from .boxes.pictures import run_picture, with_states
from .letters import letter_of, number_of
from .queue_panel import stage_counts, with_stage_states


class Stream:
    """Messages for one view of one run."""

    def __init__(self) -> None:
        self._seq = 0
        self._selected = ""  # the proposal that is drawn even if it clashes
        self._picture: GraphPicture | None = None
        self._drawn_from: tuple[object, ...] = ()
        self._number: dict[str, int] = {}
        self._maps: dict[int, str] = {}
        self._nodes: LayeredMap[NodeRecord] = LayeredMap({})  # the records that are shown
        self._header: dict[str, Any] = {}

    def hello(self, state: RunState, selected: str = "") -> list[dict[str, Any]]:
        """The whole graph, for a view that is new, has missed a message, or has selected a proposal."""
        self._selected = selected
        return [self._snapshot(with_stage_states(state))]

    def update(self, state: RunState) -> list[dict[str, Any]]:
        """The messages that bring a view from the last state to `state`; none if nothing visible has changed."""
        state = with_stage_states(state)
        if self._structure(state) != self._drawn_from:
            return [self._snapshot(state)]
        changed = self._changed(state) if state.nodes is not self._nodes else []
        head = _head(state)
        if not changed and head == self._header:
            return []
        self._header = head
        self._seq += 1
        progress = self._progress(state, [number for number, *_ in changed])
        return [{"t": "delta", "seq": self._seq, "nodes": changed, "head": head, **progress}]

    def _structure(self, state: RunState) -> tuple[object, ...]:
        """All that the boxes depend on."""
        return state.run, state.version, _open(state), self._selected

    def _progress(self, state: RunState, numbers: Iterable[int]) -> dict[str, Any]:
        """The field `items` of a message, for those of these nodes that are maps."""
        maps = self._maps
        found = [[number, *_counts(state.nodes[maps[number]].items)] for number in numbers if number in maps]
        return {"items": found} if found else {}

    def _changed(self, state: RunState) -> list[list[Any]]:
        """The changed nodes as [number, code, seconds]. Unchanged nodes are skipped, so a large graph
        can be compared sixty times a second."""
        records = [(name, record) for name, record, _ in state.nodes.diff(self._nodes) if record is not None]
        self._nodes = state.nodes
        return [[self._number[name], CODES[record.state], round(record.seconds, 3)] for name, record in records]

    def _snapshot(self, state: RunState) -> dict[str, Any]:
        """The message with the whole graph."""
        if self._picture is None or self._structure(state) != self._drawn_from:
            picture = self._picture = run_picture(state, self._selected)
            self._drawn_from = self._structure(state)
            nodes = enumerate(zip(picture["names"], picture["marks"], strict=True))
            self._number = {name: number for number, (name, mark) in nodes if mark != ChangeMark.WOULD_ADD}
            self._maps = {self._number[name]: name for name, entry in state.dag.entries.items() if entry.spec.each}
        else:
            picture = with_states(self._picture, state)
        seconds = [0.0] * len(picture["names"])
        for name, record in state.nodes.items():
            seconds[self._number[name]] = round(record.seconds, 3)
        self._nodes, self._header = state.nodes, _head(state)
        self._seq += 1
        progress = self._progress(state, self._maps)
        return {"t": "graph", "seq": self._seq, "head": self._header, **picture, "seconds": seconds, **progress}


def _head(state: RunState) -> dict[str, Any]:
    head: dict[str, Any] = {"run": state.run, "version": state.version}
    if state.queue is not None:
        head["stages"] = stage_counts(state)
    if held := held_nodes(state):
        head["held"] = held
    return head


def held_nodes(state: RunState) -> dict[str, str]:
    """Return what the first nodes of each hold wait for: "A, B" for proposals, or the name of an agent."""
    causes = {name: {id_} for name, id_ in held_for_changes(state).items()}
    agents: dict[str, str] = {}
    for hold in state.holds:
        if hold.node in state.dag:
            proposals = {proposal.id for proposal in state.undecided(hold)}
            for name in state.dag.dependents(hold.node):
                causes.setdefault(name, set()).update(proposals)
                agents.setdefault(name, hold.agent)
    waiting = (name for name in causes if state.nodes[name].state in (NodeState.WAITING, NodeState.READY))
    return {name: _letters(state, causes[name]) or agents[name] for name in waiting}


def _letters(state: RunState, proposals: set[str]) -> str:
    ordered = sorted(proposals, key=lambda proposal: number_of(state, proposal))
    return ", ".join(letter_of(state, proposal) for proposal in ordered)


def _open(state: RunState) -> tuple[tuple[str, Changeset], ...]:
    return tuple((p.id, p.changeset) for p in state.open_proposals() if p.changes_graph)


def _counts(items: ItemRecord) -> tuple[int, int, int | None]:
    return items.done, len(items.failed), items.total
