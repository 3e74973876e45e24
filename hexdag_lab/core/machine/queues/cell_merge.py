"""What `lab.queue` proposes when it is called again: a three-way merge of its graph and inputs with the queue's.

A *part* is a node with its wires, or an input. Its base is the last version in which cell and queue had it alike.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from dataclasses import dataclass, field, replace
from typing import NamedTuple

from hexdag_lab.core.base.frozen import FrozenDict
from hexdag_lab.core.dag.changeset import Changeset, Handling
from hexdag_lab.core.dag.code_change import same_node
from hexdag_lab.core.dag.conflict import Conflict
from hexdag_lab.core.dag.dag import Dag
from hexdag_lab.core.machine.state import RunState, Version
from hexdag_lab.core.proposals.proposal import Proposal
from hexdag_lab.core.runs.inputs import differing, inputs_after
from hexdag_lab.core.runs.value import ValueRef

CELL = "lab.queue"  #: what its proposals follow, in place of a notebook's name
INPUT = "the input "  #: begins the name of such a part


class QueueContent(NamedTuple):
    """What a version, a proposal or the cell gives to a queue."""

    dag: Dag
    inputs: Mapping[str, ValueRef]


@dataclass
class CellMerge:
    """The parts, by what becomes of them.

    Attributes:
        same: The cell and the queue have them alike.
        edited: Only the cell has changed them.
        behind: Only the queue has.
        conflicts: Both have.
        rejected: The cell has them as a proposal had that was turned down, whose id this gives.
        reverted: The cell has them as a version had that was taken back, whose number this gives.
    """

    same: list[str] = field(default_factory=list)
    edited: list[str] = field(default_factory=list)
    behind: list[str] = field(default_factory=list)
    conflicts: list[str] = field(default_factory=list)
    rejected: dict[str, str] = field(default_factory=dict)
    reverted: dict[str, int] = field(default_factory=dict)


def merge_cell(
    state: RunState,
    cell: QueueContent,
    agreed: Mapping[str, int],
    pulled: Mapping[str, int],
    turned_down: Iterable[Proposal],
    *,
    user: str,
) -> CellMerge:
    """Sort the parts. `agreed` has the last version in which an earlier call of `user` found each of them alike.

    `pulled` has the last that was written into a file. That is a base only for new edits, since a kernel may still
    have the old code, which must not undo the change."""
    merge = CellMerge()
    head = state.versions[-1]
    refusals = [(proposal, content_after(state, proposal)) for proposal in turned_down]
    for part in _parts(cell, *state.versions):
        base = max(agreed.get(part, 1), _last_given(state, part, user))
        seen = max(base, pulled.get(part, 1))
        if _is_same(part, head, cell):
            merge.same.append(part)
        elif number := _reverted_version(state, part, cell):
            merge.reverted[part] = number
        elif any(_is_same(part, version, cell) for version in state.versions[base - 1 :]):
            merge.behind.append(part)
        elif ids := [proposal.id for proposal, after in refusals if _asked_for(state, proposal, after, part, cell)]:
            merge.rejected[part] = ids[-1]
        elif any(_is_same(part, head, version) for version in state.versions[:seen]):  # also after a revert
            merge.edited.append(part)
        else:
            merge.conflicts.append(part)
    return merge


def change_of(state: RunState, cell: QueueContent, parts: list[str]) -> Changeset:
    """Return the change that takes some parts from the cell. Raises `DagError` if they make no graph with the rest."""
    entries = [entry for name, entry in state.dag.entries.items() if name not in parts]
    entries += [entry for name, entry in cell.dag.entries.items() if name in parts]
    target = Dag.from_entries([(entry.spec, entry.wires) for entry in entries], state.dag.version)
    change = Changeset.between(state.dag, target)
    inputs = {name: kept for name, kept in differing(state.inputs, cell.inputs).items() if INPUT + name in parts}
    handling = {name: Handling("restart", "rerun") for name in change.touches if name in state.dag}
    return replace(change, inputs=FrozenDict(inputs), handling=FrozenDict(handling))


def content_after(state: RunState, proposal: Proposal) -> QueueContent:
    """Return what a proposal makes of the version that it was made on."""
    base = state.versions[proposal.base - 1]
    change = proposal.changeset.rebase(base.dag)
    if isinstance(change, Conflict):
        return QueueContent(base.dag, base.inputs)
    return QueueContent(base.dag.apply(change), inputs_after(base.inputs, proposal.changeset))


def undone_versions(state: RunState, proposal: Proposal) -> dict[int, list[str]]:
    """Return the parts that a proposal takes back, by the number of the version whose change of them it undoes."""
    head = state.versions[-1]
    change = proposal.changeset.rebase(head.dag)
    if isinstance(change, Conflict):
        return {}
    proposed = QueueContent(head.dag.apply(change), inputs_after(head.inputs, change))
    undone: dict[int, list[str]] = {}
    for part in _parts(head, proposed):
        if _is_same(part, head, proposed):
            continue
        changes = reversed(_changes(state, part))
        undoes = (after for before, after in changes if _goes_back(part, before, after, head, proposed))
        if (version := next(undoes, None)) is not None:
            undone.setdefault(version.number, []).append(part)
    return undone


def all_parts(state: RunState) -> list[str]:
    """Return the parts of all versions."""
    return _parts(*state.versions)


def _parts(*contents: QueueContent | Version) -> list[str]:
    nodes = {name for content in contents for name in content.dag}
    inputs = {INPUT + name for content in contents for name in content.inputs}
    return sorted(nodes | inputs)


def _is_same(part: str, stored: QueueContent | Version, other: QueueContent | Version) -> bool:
    if part.startswith(INPUT):
        return part.removeprefix(INPUT) not in differing(stored.inputs, other.inputs)
    old = stored.dag.entries.get(part)
    new = other.dag.entries.get(part)
    if old is None or new is None:
        return old is new
    return set(old.wires) == set(new.wires) and same_node(old.spec, new.spec)


def _changes(state: RunState, part: str) -> list[tuple[Version, Version]]:
    """Return the versions before and after each change of a part."""
    pairs = zip(state.versions, state.versions[1:], strict=False)
    return [(before, after) for before, after in pairs if not _is_same(part, before, after)]


def _last_given(state: RunState, part: str, user: str) -> int:
    """A colleague's version says nothing of what this user's cell has had."""
    return max((after.number for _, after in _changes(state, part) if after.from_cells and after.by == user), default=1)


def _goes_back(part: str, before: Version, after: Version, head: Version, proposed: QueueContent) -> bool:
    """Whether a part returns to what it was before a version: as a whole, or in one piece beside other edits."""
    if _is_same(part, before, proposed):
        return True
    old, new, present, wanted = (_pieces(part, content) for content in (before, after, head, proposed))
    return any(wanted.get(name) == digest != present.get(name) == new.get(name) for name, digest in old.items())


def _pieces(part: str, content: QueueContent | Version) -> dict[str, str]:
    """Return the digests of a node's own function, and of the helpers and constants that it reaches."""
    if part not in content.dag:
        return {}
    code = content.dag.nodes[part].code
    return {"": code.own.hex(), **dict(code.reached)}


def _reverted_version(state: RunState, part: str, cell: QueueContent) -> int:
    """Return the last version with the cell's part, if the queue has gone back from it to an older one; else 0."""
    changes = _changes(state, part)
    last = max((before.number for before, _ in changes if _is_same(part, before, cell)), default=0)
    first = next((version.number for version in state.versions if _is_same(part, version, cell)), 1)
    later = [after for _, after in changes if after.number > last and not after.from_cells]
    older = state.versions[: first - 1]
    return last if any(_is_same(part, old, new) for old in older for new in later) else 0


def _asked_for(state: RunState, proposal: Proposal, after: QueueContent, part: str, cell: QueueContent) -> bool:
    return _is_same(part, after, cell) and not _is_same(part, state.versions[proposal.base - 1], after)
