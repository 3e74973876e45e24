"""The pictures of a run, of a graph, of a proposal and of the difference between two graphs."""

from __future__ import annotations

from collections.abc import Collection, Iterable

from hexdag_lab.core.base.speedups import in_bulk
from hexdag_lab.core.dag.cells import has_regions
from hexdag_lab.core.dag.changeset import Changeset
from hexdag_lab.core.dag.dag import Dag
from hexdag_lab.core.dag.diff import diff
from hexdag_lab.core.machine.explain.diffs import notes_between
from hexdag_lab.core.machine.state import RunState
from hexdag_lab.core.proposals.proposal import Proposal
from hexdag_lab.views.model.letters import number_of

from .data import CODES, NO_STATE, ChangeMark, GraphPicture
from .drawing import Drawing
from .grouping import picture_of
from .origins import Origin, first_sources, proposal_origin, sources_in, sources_of

MAX_WHOLE = 12  #: nodes of a graph that a change is drawn in without leaving any out
MAX_NEIGHBOURS = 8  #: unchanged nodes beside a change in a larger graph


@in_bulk
def run_picture(state: RunState, selected: str = "") -> GraphPicture:
    """Return the latest version with all open proposals. The `selected` one is drawn even if it clashes."""
    drawing = Drawing(state.dag, sources_in(state, state.version))
    proposals = (proposal for proposal in state.open_proposals() if proposal.changes_graph)
    for proposal in sorted(proposals, key=lambda each: (each.id != selected, number_of(state, each.id))):
        _propose(drawing, state, proposal, state.dag)
    return with_states(picture_of(drawing), state)


def dag_picture(dag: Dag) -> GraphPicture:
    """Return a graph that has no run."""
    return picture_of(Drawing(dag, first_sources(dag)))


def first_waves_picture(state: RunState | None, dag: Dag, max_nodes: int) -> GraphPicture:
    """Return the first nodes of a graph that is too large for a static picture, and count the others."""
    sources = first_sources(dag) if state is None else sources_in(state, state.version)
    names = [name for wave in dag.waves for name in wave]
    picture = picture_of(Drawing(dag, sources), set(names[:max_nodes]))
    return picture if state is None else with_states(picture, state)


def proposal_picture(state: RunState, proposal: Proposal, rivals: Iterable[Proposal] = ()) -> GraphPicture | None:
    """Return what a proposal does, beside its open rivals. None if there is nothing worth drawing."""
    changeset = proposal.changeset
    if not proposal.changes_graph:
        return None
    if state.queue is not None and not changeset.edges:  # the picture would push the diff away from the test
        return None
    if any(has_regions(node.new) for node in changeset.nodes.values()):  # the graph of a plain file is made by the lab
        return None
    if proposal.version is not None and proposal.version > 1:
        picture = versions_picture(state, proposal.version - 1, proposal.version, reruns=changeset.results)
        # The present states say nothing about a version that has been replaced.
        return with_states(picture, state) if picture and proposal.version == state.version else picture
    version = state.version
    if proposal.terminal or _target(proposal, state.dag) is None:
        version = proposal.checked or proposal.base
    dag = state.versions[version - 1].dag
    drawing = Drawing(dag, sources_in(state, version))
    _propose(drawing, state, proposal, dag)
    if not _marked(drawing):
        return None
    for rival in rivals:
        _propose(drawing, state, rival, dag)
    return picture_of(drawing, _around_changes(drawing))


def versions_picture(state: RunState, old: int, new: int, *, reruns: Collection[str] = ()) -> GraphPicture | None:
    """Return what differs between two versions of a run, in the boxes that brought it. None if nothing does."""
    before, after = state.versions[old - 1].dag, state.versions[new - 1].dag
    drawing = Drawing(before, sources_in(state, old))
    drawing.overlay(diff(before, after), sources_in(state, new), reruns={*reruns, *notes_between(state, old, new)})
    return picture_of(drawing, _around_changes(drawing)) if _marked(drawing) else None


def diff_picture(old: Dag, new: Dag, *, reruns: Collection[str] = ()) -> GraphPicture | None:
    """Return what differs between two graphs. None if nothing does."""
    change = diff(old, new)
    drawing = Drawing(old, first_sources(old))
    drawing.overlay(change, sources_of(new, change.added, Origin("added", 1)), reruns=reruns)
    return picture_of(drawing, _around_changes(drawing)) if _marked(drawing) else None


def with_states(picture: GraphPicture, state: RunState) -> GraphPicture:
    """Return a picture with the states that its nodes have in a run."""
    records = dict(state.nodes.items())
    codes = [
        CODES[records[name].state] if name in records and mark != ChangeMark.WOULD_ADD else NO_STATE
        for name, mark in zip(picture["names"], picture["marks"], strict=True)
    ]
    return {**picture, "codes": codes}


def _propose(drawing: Drawing, state: RunState, proposal: Proposal, dag: Dag) -> None:
    target = _target(proposal, dag)
    if target is None:
        return
    origin = proposal_origin(state, proposal)
    assert origin.head is not None
    change = diff(dag, target)
    sources = sources_of(target, change.added, origin)
    letter = origin.head["letter"]
    if not drawing.overlay(change, sources, letter=letter, reruns=proposal.changeset.results):
        drawing.clashes.append(origin.head)
        return
    for name in proposal.changeset.notes.keys() & dag.entries.keys():
        drawing.mark(name, ChangeMark.WOULD_CHANGE, letter)


def _target(proposal: Proposal, dag: Dag) -> Dag | None:
    change = proposal.changeset.rebase(dag)
    return change.target if isinstance(change, Changeset) else None


def _marked(drawing: Drawing) -> set[str]:
    return {id_ for id_, node in drawing.nodes.items() if node.mark}


def _around_changes(drawing: Drawing) -> set[str] | None:
    """Return the nodes that a picture of a change shows: the changed ones, and their neighbours if these are few."""
    marked = _marked(drawing)
    if len(drawing.nodes) - len(marked) <= MAX_WHOLE:
        return None
    ends = {end for edge, mark in drawing.edges.items() if mark for end in edge}
    neighbours = {end for edge in drawing.edges if not marked.isdisjoint(edge) for end in edge} - marked
    return marked | (neighbours if len(neighbours) <= MAX_NEIGHBOURS else ends)
