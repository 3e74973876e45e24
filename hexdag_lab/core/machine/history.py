"""The history of a node, and the three-way merge of the owner's code with the run.

A live notebook merges the run into its cells' nodes, and `pull` merges it into a file. Both read `revisions_of`, and
both decide by `three_way`.
"""

from __future__ import annotations

from collections.abc import Callable, Container, Iterator, Mapping
from typing import Any, Literal, NamedTuple

from hexdag_lab.core.dag.code.source.pieces import same_call, same_function
from hexdag_lab.core.dag.code.source.text_nodes import is_text, own_params
from hexdag_lab.core.dag.code_change import same_node
from hexdag_lab.core.dag.dag import Dag
from hexdag_lab.core.dag.node import NodeSpec
from hexdag_lab.core.dag.options import SHARED

from .state import RunState, Version

ABSENT = object()  #: stands for a value that does not exist


RevisionOrigin = Literal["start", "cells", "reload", "proposal"]
"""Who made a revision: the start of the run, a notebook's cells, its owner with new code, or another proposal."""


class Revision(NamedTuple):
    """A node in a version that has changed it. `spec` is None if the version has removed it."""

    version: Version
    spec: NodeSpec | None
    origin: RevisionOrigin


def revisions_of(state: RunState, name: str, detail: Callable[[Dag], object] = lambda dag: None) -> Iterator[Revision]:
    """Yield the revisions of a node, first to last. A change of `detail`, such as its edges, also makes one."""
    before: tuple[NodeSpec, object] | None = None
    known_code: set[bytes] = set()
    for version in state.versions:
        entry = version.dag.entries.get(name)
        now = None if entry is None else (entry.spec, detail(version.dag))
        if now == before:
            continue
        before = now
        code = set() if entry is None else {entry.spec.code.digest}
        is_reload = version.by == state.versions[0].by and not code <= known_code
        known_code |= code
        yield Revision(version, entry and entry.spec, _origin(version, is_reload=is_reload))


def _origin(version: Version, *, is_reload: bool) -> RevisionOrigin:
    if version.number == 1:
        return "start"
    if version.from_cells:
        return "cells"
    return "reload" if is_reload else "proposal"


def wired_by_cells(state: RunState, up: str, down: str) -> bool:
    """Whether the notebook's cells have added an edge of the graph."""
    return _version_of_edge(state, up, down).from_cells


def wired_by_vote(state: RunState, up: str, down: str) -> bool:
    """Whether a proposal that did not come from the cells has added an edge of the graph."""
    added = _version_of_edge(state, up, down)
    return added.number > 1 and not added.from_cells


def _version_of_edge(state: RunState, up: str, down: str) -> Version:
    added = state.versions[-1]
    for version in reversed(state.versions):
        if down not in version.dag or up not in version.dag.dependencies(down):
            break
        added = version
    return added


# -- the merge


def three_way(
    mine: object, theirs: object, *, base: object, earlier: Container[object] = ()
) -> Literal["same", "theirs", "mine", "conflict"]:
    """Return whose value counts.

    Args:
        mine: The value in the owner's file or cell.
        theirs: The value in the run.
        base: The value that the owner last gave the run, or `ABSENT`.
        earlier: Other values that the run has had. The owner may have pulled one, which is no edit.
    """
    if mine == theirs:
        return "same"
    if mine == base or mine in earlier:
        return "theirs"
    return "mine" if theirs == base else "conflict"


def merged_values(*, base: Mapping[str, Any], theirs: Mapping[str, Any], mine: Mapping[str, Any]) -> dict[str, Any]:
    """Merge parameters or options name by name. In a conflict the owner's value wins, since it has just been run."""
    merged = {}
    for name in {**theirs, **mine}:
        winner = three_way(mine.get(name, ABSENT), theirs.get(name, ABSENT), base=base.get(name, ABSENT))
        side = theirs if winner in ("same", "theirs") else mine
        if name in side:
            merged[name] = side[name]
    return merged


# -- the base of a notebook's merge


class Divergence(NamedTuple):
    """How a node of the run has moved away from its cell.

    Attributes:
        given: The node as the notebook last defined it, which is the base of the merge; None if it never did.
        decided: Whether another proposal has changed or removed it since.
        approved: The node after that proposal; None if it was removed.
        since: The nodes that such proposals have made since `given`, first to last.
    """

    given: NodeSpec | None = None
    decided: bool = False
    approved: NodeSpec | None = None
    since: tuple[NodeSpec, ...] = ()


def divergence_of(state: RunState, name: str) -> Divergence:
    """Return how a node of the latest version has moved away from its cell."""
    steps = list(_divergences(state, name))
    return steps[-1][1] if steps else Divergence()


def code_from_cells(state: RunState, name: str, owner: str) -> set[str]:
    """Return the digests of the code that the cells of `owner` have given to a node, in hexadecimal."""
    given = (past.given for version, past in _divergences(state, name) if version.by == owner and not past.decided)
    return {spec.code.digest.hex() for spec in given if spec is not None and not is_text(spec)}


def _divergences(state: RunState, name: str) -> Iterator[tuple[Version, Divergence]]:
    """Yield each version that has changed a node, with the node's divergence after it."""
    past = Divergence()
    base: NodeSpec | None = None
    before: NodeSpec | None = None
    for version, revised, origin in revisions_of(state, name):
        # An answer belongs to the run alone, so it does not move a node away from its cell.
        spec = None if revised is None else revised.with_answer(None)
        if spec == before:
            continue
        before = spec
        if origin in ("reload", "proposal"):
            since = past.since if spec is None else (*past.since, spec)
            past = Divergence(base, decided=True, approved=spec, since=since)
        elif not _is_merged(past, spec):
            past, base = Divergence(spec), spec
        elif base is not None and spec is not None and spec.code.own == base.code.own:
            base = base.but(code=spec.code, blob=spec.blob)  # the next approval builds on these helpers
        yield version, past


def _is_merged(past: Divergence, spec: NodeSpec | None) -> bool:
    """Return whether a node that a notebook has proposed is a merge that keeps the approved change."""
    given, approved = past.given, past.approved
    if spec is None or given is None or approved is None:
        return False
    if is_text(spec) or spec.digest == approved.digest:
        return True
    undone = any(spec.params.get(key) == given.params.get(key) != value for key, value in approved.params.items())
    return spec.code.own == given.code.own == approved.code.own and not undone


def rebased(past: Divergence, cell: NodeSpec) -> Divergence:
    """Return a divergence from the approved change that a cell has taken, as by `pull`. That is no edit."""
    given = past.given
    if not past.since or (given is not None and same_node(given, cell)):
        return past
    if any(same_node(spec, cell) for spec in past.since):
        return past._replace(given=cell)
    tuned = next((spec for spec in reversed(past.since) if _has_as_defaults(spec, cell)), None)
    if tuned is not None:
        return Divergence() if tuned is past.approved else past._replace(given=cell)
    alike = [spec for spec in reversed(past.since) if _has_function(spec, cell)]
    if given is None or not _has_function(given, cell):
        taken = next((spec for spec in alike if _has_settings(spec, cell)), next(iter(alike), None))
    else:
        taken = next((spec for spec in alike if _has_settings(spec, cell) and not _has_settings(given, cell)), None)
    if taken is None:
        return past
    if taken is past.approved:
        return Divergence()  # what still differs is the owner's edit
    if taken.code.own != cell.code.own:
        taken = cell.but(params={key: value for key, value in own_params(taken).items() if cell.code.accepts(key)})
    return past._replace(given=taken)


def _has_function(spec: NodeSpec, cell: NodeSpec) -> bool:
    return spec.code.own == cell.code.own or same_function(spec, cell)


def _has_as_defaults(spec: NodeSpec, cell: NodeSpec) -> bool:
    """Return whether a cell has taken a node's values as the defaults of its function."""
    has_moved = bool(own_params(spec).keys() - cell.params.keys()) and spec.code.own != cell.code.own
    return has_moved and SHARED(spec) == SHARED(cell) and same_call(spec, cell)


def _has_settings(spec: NodeSpec, cell: NodeSpec) -> bool:
    return own_params(spec) == own_params(cell) and SHARED(spec) == SHARED(cell)
