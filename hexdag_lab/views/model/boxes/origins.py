"""Which change brought each node, and so which box it belongs to."""

from __future__ import annotations

import re
from collections.abc import Collection
from itertools import groupby
from statistics import fmean
from typing import NamedTuple

from hexdag_lab.core.base.persistent.overlay import LayeredMap
from hexdag_lab.core.base.speedups import last_answer
from hexdag_lab.core.base.wording import listed, natural
from hexdag_lab.core.dag.dag import Dag, Entry
from hexdag_lab.core.dag.node import NodeSpec
from hexdag_lab.core.dag.tasks import taker_of
from hexdag_lab.core.machine.explain.title import first_sentence
from hexdag_lab.core.machine.state import RunState, Version
from hexdag_lab.core.proposals.proposal import Proposal
from hexdag_lab.views.model import wording
from hexdag_lab.views.model.letters import letter_of, number_of
from hexdag_lab.views.model.plan_title import shown_title

from .data import BoxHead

MAX_TITLE = 60  #: characters
_NUMBERED = re.compile(r"[_.-]?\d.*")


class Origin(NamedTuple):
    """A change that has added nodes, or would."""

    key: str = ""
    #: Its proposal's number, and not its version's, so that a box keeps its place when it is applied.
    order: int = 0
    head: BoxHead | None = None  #: None for the first version
    is_subgraph: bool = False
    is_quiet: bool = False  #: whether a node without a box leaves its author out


class NodeOrigin(NamedTuple):
    """Where a node comes from, and its rank among the nodes that came with it."""

    origin: Origin
    rank: int
    changes: tuple[tuple[int, str], ...] = ()  #: version and author of each later change, if others have made any


class _Stage(NamedTuple):
    """The sources of one version, and the `order` of the latest proposal until then."""

    dag: Dag
    sources: LayeredMap[NodeOrigin]
    order: int


_stages: tuple[
    _Stage, ...
] = ()  # of the run that was drawn last, since screens and reports ask for version after version


def sources_in(state: RunState, version: int) -> dict[str, NodeOrigin]:
    """Return the source of each node of a version. Versions alone are enough, so old journals get boxes too."""
    sources = dict(_stage_of(state, version).sources.items())
    for name, nodes in state.versions[version - 1].subgraphs.items():
        origin = _subgraph_origin(name, sources[nodes[0]].origin)
        sources |= {node: sources[node]._replace(origin=origin) for node in nodes}
    return sources


def _stage_of(state: RunState, version: int) -> _Stage:
    global _stages
    stages = list(_stages[:version])
    if not stages or stages[-1].dag is not state.versions[len(stages) - 1].dag:
        first = state.versions[0].dag
        stages = [_Stage(first, LayeredMap(first_sources(first)), 0)]
    elif len(stages) == version:
        return stages[-1]
    for after in state.versions[len(stages) : version]:
        stages.append(_next_stage(state, stages[-1], after))
    _stages = tuple(stages)
    return stages[-1]


def _next_stage(state: RunState, before: _Stage, after: Version) -> _Stage:
    order = number_of(state, after.proposal) if after.proposal else before.order
    entries = list(after.dag.entries.diff(before.dag.entries))
    sources = {}
    if added := [name for name, entry, old in entries if entry and not old]:
        sources = sources_of(after.dag, added, _version_origin(state, after, order))
    for name, entry, old in entries:
        if entry and old and _does_otherwise(entry, old):
            sources[name] = _with_change(state, before.sources[name], after)
    return _Stage(after.dag, before.sources.update(sources), order)


def _does_otherwise(entry: Entry, old: Entry) -> bool:
    """Whether a node has other values or other code. A further input shows as a line, and has its own author."""
    return entry.spec.data != old.spec.data or entry.spec.code.digest != old.spec.code.digest


def _with_change(state: RunState, source: NodeOrigin, version: Version) -> NodeOrigin:
    author = source.origin.head["by"] if source.origin.head else state.versions[0].by
    proposal = state.proposals.get(version.proposal or "")
    editor = version.by if proposal is None else _authors(state, proposal)
    if editor == author and not source.changes:
        return source
    return source._replace(changes=(*source.changes, (version.number, editor)))


def _authors(state: RunState, proposal: Proposal) -> str:
    """Return its proposer. A person's edit is also the work of whoever made the original: "planner and dana"."""
    names = [proposal.proposer]
    while proposal.edits in state.proposals:
        proposal = state.proposals[proposal.edits]
        names.insert(0, proposal.proposer)
    return listed(list(dict.fromkeys(names)))


@last_answer
def first_sources(dag: Dag) -> dict[str, NodeOrigin]:
    """Return the sources of a graph that has no history."""
    return sources_of(dag, dag.entries, Origin())


def sources_of(dag: Dag, names: Collection[str], origin: Origin) -> dict[str, NodeOrigin]:
    """Rank nodes that came together: wave by wave, like nodes side by side, and each near its upstreams."""
    rows: dict[str, int] = {}
    for _, wave in groupby(sorted(names, key=dag.level), key=dag.level):
        kinds: dict[str, list[str]] = {}
        for name in sorted(wave, key=natural):
            kinds.setdefault(kind_of(dag.entries[name].spec), []).append(name)
        ordered = sorted(kinds.values(), key=lambda nodes: _mean_row_above(dag, nodes, rows))
        rows |= {name: row for row, name in enumerate(name for nodes in ordered for name in nodes)}
    return {name: NodeOrigin(origin, rank) for rank, name in enumerate(rows)}


def _mean_row_above(dag: Dag, nodes: list[str], rows: dict[str, int]) -> float:
    above = [rows[wire.up] for name in nodes for wire in dag.entries[name].wires if wire.up in rows]
    return fmean(above) if above else 0.0


def kind_of(spec: NodeSpec) -> str:
    """Return what like nodes have in common: their function, or else their name up to its first number."""
    if (agent := taker_of(spec)) is not None:
        return f"task for {agent}"
    function = spec.code.name
    return function if function.isidentifier() else _NUMBERED.sub("", spec.name) or spec.name


def proposal_origin(state: RunState, proposal: Proposal) -> Origin:
    """Return the origin of the nodes that a proposal would add."""
    title = _title(state, proposal)
    letter = letter_of(state, proposal.id)
    head = BoxHead(title=title, by=_authors(state, proposal), version=0, letter=letter, proposal=proposal.id)
    return Origin(proposal.id, number_of(state, proposal.id), head)


def _version_origin(state: RunState, version: Version, order: int) -> Origin:
    proposal = state.proposals.get(version.proposal or "")
    if proposal is None:
        head = BoxHead(title=_start_of(version.reason), by=version.by, version=version.number)
        return Origin(f"v{version.number}", order, head)
    head = BoxHead(title=_title(state, proposal), by=_authors(state, proposal), version=version.number)
    return Origin(proposal.id, order, head, is_quiet=version.from_cells)


def _subgraph_origin(name: str, origin: Origin) -> Origin:
    head = origin.head or BoxHead(title="", by="", version=1)
    return Origin(f"subgraph {name}", origin.order, {**head, "title": name}, is_subgraph=True)


def _title(state: RunState, proposal: Proposal) -> str:
    if proposal.title or not proposal.reason or proposal.follows:
        return wording.clean(shown_title(state, proposal), MAX_TITLE)
    return _start_of(proposal.reason)


def _start_of(reason: str) -> str:
    return wording.clean(first_sentence(reason), MAX_TITLE)
