"""The data of the graph view: the nodes' positions, flat arrays, and the messages that keep a view up to date.

`Stream` is a protocol without I/O, sockets, widgets or threads. A view says hello and gets a snapshot. After that, each
new state becomes a small numbered message with the changes. If a view sees a gap in the numbers, it says hello again.
"""

from __future__ import annotations

import re
from collections import Counter
from collections.abc import Collection, Iterable, Mapping, Sequence
from itertools import count
from typing import Any

from hexdag_lab.core.base.frozen import FrozenDict
from hexdag_lab.core.base.persistent.overlay import LayeredMap
from hexdag_lab.core.base.speedups import in_bulk, last_answer
from hexdag_lab.core.dag.changeset import Changeset
from hexdag_lab.core.dag.code.source.text_nodes import own_params
from hexdag_lab.core.dag.conflict import Conflict
from hexdag_lab.core.dag.dag import Dag
from hexdag_lab.core.dag.node import NodeSpec
from hexdag_lab.core.machine.state import RunState
from hexdag_lab.core.proposals.proposal import Proposal
from hexdag_lab.core.runs.items import ItemRecord
from hexdag_lab.core.runs.run import STARTED, NodeRecord, NodeState

from . import wording
from .queue_panel import stage_counts, with_stage_states

#: the order of states in messages; static/graph/theme.js lists shapes and colours in the same order
STATES = tuple(NodeState)
_CODE = {state: number for number, state in enumerate(STATES)}
_PROPOSED = NodeRecord()  # for proposed nodes, which the run does not have yet
ADDED, CHANGED, PROPOSED, REMOVED, EDITED = 1, 2, 3, 4, 5  #: marks of nodes; 0 is none


class Stream:
    """Messages for one view of one run."""

    def __init__(self) -> None:
        self._seq = 0
        self._version = 0
        self._shown: tuple[tuple[str, Changeset], ...] = ()
        self._number: dict[str, int] = {}
        self._codes: list[int] = []
        self._nodes: LayeredMap[NodeRecord] = LayeredMap({})  # the records that are shown
        self._header: dict[str, Any] = {}
        self._drawn: Drawn | None = None
        self._run = ""

    def hello(self, state: RunState) -> list[dict[str, Any]]:
        """The whole graph, for a view that is new or has missed a message."""
        return [self._snapshot(with_stage_states(state))]

    def update(self, state: RunState) -> list[dict[str, Any]]:
        """The messages that bring a view from the last state to `state`; none if nothing visible has changed."""
        state = with_stage_states(state)
        if state.run != self._run or state.version != self._version or _open(state) != self._shown:
            return [self._snapshot(state)]
        changed = self._changed(state) if state.nodes is not self._nodes else []
        head = self._head(state)
        if not changed and head == self._header:
            return []
        self._header = head
        self._seq += 1
        progress = self._progress(state, [number for number, *_ in changed])
        return [{"t": "delta", "seq": self._seq, "nodes": changed, "head": head, **progress}]

    def _progress(self, state: RunState, numbers: Iterable[int]) -> dict[str, Any]:
        """The field `items` of a message, for those of these nodes that are maps."""
        maps = self._drawn.maps if self._drawn is not None else {}
        found = [[number, *_counts(state.nodes[maps[number]].items)] for number in numbers if number in maps]
        return {"items": found} if found else {}

    def _changed(self, state: RunState) -> list[list[Any]]:
        """The changed nodes as [number, code, began, seconds]. Unchanged nodes are skipped, so a large graph
        can be compared sixty times a second."""
        found = []
        for name, rec, _ in state.nodes.diff(self._nodes):
            if rec is None:
                continue
            number = self._number[name]
            code = self._codes[number] = _CODE[rec.state]
            found.append([number, code, *_times(rec)])
        self._nodes = state.nodes
        return found

    def _snapshot(self, state: RunState) -> dict[str, Any]:
        """The message with the whole graph. Nodes that were drawn before keep their places."""
        drawn, same = self._drawn, state.run == self._run
        if drawn is None or not same or state.version != self._version or _open(state) != self._shown:
            drawn = self._drawn = Drawn(state, drawn.places if drawn is not None and same else None)
            self._run, self._version, self._shown = state.run, state.version, _open(state)
            self._number = {name: number for number, name in enumerate(drawn.names)}
        else:
            drawn.look(state)
        self._nodes, self._codes = state.nodes, drawn.codes
        self._header = self._head(state)
        self._seq += 1
        progress = self._progress(state, drawn.maps)
        return {"t": "graph", "seq": self._seq, "head": self._header, **drawn.arrays(), **progress}

    def _head(self, state: RunState) -> dict[str, Any]:
        head = {"run": state.run, "status": state.status.value, "version": state.version, "open": len(state.open)}
        return head if state.queue is None else {**head, "stages": stage_counts(state)}


def _open(state: RunState) -> tuple[tuple[str, Changeset], ...]:
    return tuple((p.id, p.changeset) for p in state.open_proposals() if p.call is None)


def _counts(items: ItemRecord) -> tuple[int, int, int | None]:
    return items.done, len(items.failed), items.total


def _times(rec: NodeRecord) -> tuple[float, float]:
    """When the latest attempt started (unix seconds; 0: not started), and how long it took."""
    return round(rec.began, 3) if rec.state in STARTED else 0.0, round(rec.seconds, 3)


class Drawn:
    """A run as the graph view draws it: the nodes of the latest version, and those that open proposals would add.

    names, codes, marks   per node: its name, the number of its state, its mark;  places  name -> (column, row)
    notes                 per node: its parameters in a few words
    times                 per node: when its latest attempt started, how long it took
    edges                 pairs of node numbers;  dashed  how many of the last edges are only proposed
    groups                names of groups;  member  per node: the number of its group, -1 for none
    maps                  the names of the nodes with `each=`, by their numbers
    """

    @in_bulk
    def __init__(self, state: RunState, before: dict[str, tuple[int, int]] | None = None) -> None:
        head = state.dag
        self.places = layout(head, before)
        older = state.versions[-2].dag if state.version > 1 else None
        entries = dict(sorted(head.entries.items()))
        self.names = list(entries)
        self.marks = [_mark(name, head, older) for name in self.names]
        self.notes = [_note(entry.spec) for entry in entries.values()]
        self.maps = {number: name for number, (name, entry) in enumerate(entries.items()) if entry.spec.each}
        self._functions = {name: entry.spec.code.name for name, entry in entries.items()}
        edges = [(w.up, name) for name, entry in entries.items() for w in entry.wires]
        solid = len(edges)
        for proposal in state.open_proposals():
            edges += self._propose(proposal, head)
        number = {name: index for index, name in enumerate(self.names)}
        self.edges = [(number[up], number[down]) for up, down in edges]
        self.dashed = len(edges) - solid
        self.groups, self.member = groups_of(self.names, self.places, self._functions)
        self.look(state)

    def look(self, state: RunState) -> None:
        """Read the states of the nodes. Everything else only changes with the version or the open proposals."""
        records = dict(state.nodes.items())
        found = [records.get(name, _PROPOSED) for name in self.names]
        self.codes, self.times = [_CODE[rec.state] for rec in found], [_times(rec) for rec in found]

    def _propose(self, proposal: Proposal, head: Dag) -> list[tuple[str, str]]:
        """Include the nodes that a proposal would add, mark those it would change or remove, and return the
        edges it would add."""
        rebased = proposal.changeset.rebase(head)
        if isinstance(rebased, Conflict) or rebased.target is None:
            return []
        would = layout(rebased.target, self.places, set(self.places.values()))
        for name in rebased.added:
            if name not in self.places:
                self.names.append(name)
                self.marks.append(PROPOSED)
                spec = rebased.target.entries[name].spec
                self.notes.append(_note(spec))
                self._functions[name] = spec.code.name
                self.places[name] = would[name]
        marks = dict.fromkeys(rebased.changed, EDITED) | dict.fromkeys(rebased.removed, REMOVED)
        if marks:
            self.marks = [marks.get(name, mark) for name, mark in zip(self.names, self.marks, strict=True)]
        return [edge for edge in rebased.edges_added if edge[0] in self.places and edge[1] in self.places]

    def arrays(self) -> dict[str, Any]:
        """Flat lists, to keep messages small: five thousand nodes take about 250 KB of JSON."""
        return {
            "names": self.names,
            "codes": list(self.codes),
            "marks": self.marks,
            "notes": self.notes,
            "began": [began for began, _ in self.times],
            "seconds": [seconds for _, seconds in self.times],
            "columns": [self.places[name][0] for name in self.names],
            "rows": [self.places[name][1] for name in self.names],
            "groups": self.groups,
            "member": self.member,
            "edges": [end for edge in self.edges for end in edge],
            "dashed": self.dashed,
        }


def _note(spec: NodeSpec) -> str:
    """The parameters of a node in a few words: "C 0.0312 · gamma 8". A map also names its source."""
    if not spec.params and spec.each is None:
        return ""
    texts = [f"{key} {wording.number(value)}" if isinstance(value, float) else f"{key} {value}"
             for key, value in sorted(own_params(spec).items()) if isinstance(value, str | int | float)]  # fmt: skip
    if spec.each is not None:
        texts.append(f"each of {spec.each}")
    return wording.clean(" · ".join(texts), LONGEST_NOTE)


def groups_of(
    names: Sequence[str], places: Places, functions: Mapping[str, str] = FrozenDict()
) -> tuple[list[str], list[int]]:
    """The names of all groups, and for each node the number of its group, or -1. A group is at least `FEWEST` nodes of
    one wave with the same function, or whose names differ only by their numbers ("fit_01", "fit_02", ...)."""
    stems = [_stem(name, functions.get(name, "")) for name in names]
    found: dict[tuple[str, int], list[int]] = {}
    for number, (name, stem) in enumerate(zip(names, stems, strict=True)):
        if stem:
            found.setdefault((stem, places[name][0]), []).append(number)
    large = {key: numbers for key, numbers in sorted(found.items()) if len(numbers) >= FEWEST}
    member = [-1] * len(names)
    for group, numbers in enumerate(large.values()):
        for number in numbers:
            member[number] = group
    waves = Counter(stem for stem, _ in large)
    return [stem if waves[stem] == 1 else f"{stem} of wave {column + 1}" for stem, column in large], member


def _stem(name: str, function: str) -> str:
    if function.isidentifier() and function != name:
        return function
    return _NUMBERED.sub("", name) if name[-1:].isdigit() else ""


_NUMBERED = re.compile(r"[_.-]?\d+$")
LONGEST_NOTE = 40  #: characters
FEWEST = 3  #: nodes of a group


def _mark(name: str, head: Any, older: Any) -> int:
    if older is None:
        return 0
    if name not in older:
        return ADDED
    return CHANGED if older.entries[name].digest != head.entries[name].digest else 0


# -- Positions of nodes: the column is the wave, the row stays the same across versions.
#
# A layered layout (Sugiyama, Tagawa, Toda 1981) with the waves as layers. In the first version, barycentre sweeps order
# the rows. In a later version, a node that is still in the same wave keeps its row, and a new node takes the free row
# nearest to its upstreams, so readers find known nodes where they were.
#
# Positions are computed here once, for the live graph and for pictures alike. Waves are known already, so this takes a
# fraction of the time of a general layout engine.

Places = Mapping[str, tuple[int, int]]
"""Name -> (column, row), both counted from 0."""

SWEEPS = 4


def layout(
    dag: Dag, before: Places | None = None, taken: Collection[tuple[int, int]] = ()
) -> dict[str, tuple[int, int]]:
    """The places of all nodes; `before` has those of an earlier version. New nodes get no place that is `taken`."""
    if not before:
        return dict(_fresh(dag))
    places: dict[str, tuple[int, int]] = {}
    taken_rows: dict[int, list[int]] = {}
    for column, row in taken:
        taken_rows.setdefault(column, []).append(row)
    for column, wave in enumerate(dag.waves):
        kept = {name: before[name][1] for name in wave if name in before and before[name][0] == column}
        used = {*kept.values(), *taken_rows.get(column, ())}
        places |= {name: (column, row) for name, row in kept.items()}
        searched: dict[int, int] = {}  # how far around a row all is used, so that a sweep is not searched anew
        for name in sorted(set(wave) - set(kept), key=lambda n: (_wanted(dag, n, places), n)):
            wanted = max(0, round(_wanted(dag, name, places)))
            row = _nearest_free(wanted, used, searched.get(wanted, 0))
            searched[wanted] = abs(row - wanted)
            used.add(row)
            places[name] = (column, row)
    return places


@last_answer
def _fresh(dag: Dag) -> Places:
    """Lay out a graph: a column for each wave, with each node near the mean row of its neighbours."""
    waves = dag.waves
    rows = {name: float(row) for wave in waves for row, name in enumerate(wave)}
    order = [list(wave) for wave in waves]
    ups = {name: {wire.up for wire in entry.wires} for name, entry in dag.entries.items()}
    downs: dict[str, list[str]] = {name: [] for name in ups}
    for name, above in ups.items():
        for up in above:
            downs[up].append(name)
    for sweep in range(SWEEPS):
        down = sweep % 2 == 0
        for wave in order if down else reversed(order):
            near = ups if down else downs
            wanted = {name: _mean([rows[n] for n in near[name]], rows[name]) for name in wave}
            wave.sort(key=lambda name: (wanted[name], name))
            rows.update({name: float(row) for row, name in enumerate(wave)})
    highest = max(map(len, order), default=0)
    middle = [(highest - len(wave)) // 2 for wave in order]  # short waves stand beside the middle of the longest one
    return {name: (column, row + middle[column]) for column, wave in enumerate(order) for row, name in enumerate(wave)}


def _mean(values: list[float], otherwise: float) -> float:
    return sum(values) / len(values) if values else otherwise


def _wanted(dag: Dag, name: str, places: Places) -> float:
    return _mean([float(places[up][1]) for up in dag.dependencies(name) if up in places], 0.0)


def _nearest_free(wanted: int, taken: set[int], min_distance: int) -> int:
    rows = (row for distance in count(min_distance) for row in (wanted + distance, wanted - distance))
    return next(row for row in rows if row >= 0 and row not in taken)
