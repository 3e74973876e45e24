"""The diff of the owner's files between two graphs. `merge` makes both sides, as it does for a pull.

A vote is for all code that will run. So the diff is only used if the files have each change, and code that runs
without reaching the files is added to it.
"""

from __future__ import annotations

import os
from collections.abc import Hashable, Iterator, Mapping, Sequence
from contextlib import suppress
from difflib import unified_diff
from pathlib import Path

from hexdag_lab.core.base.errors import Refused
from hexdag_lab.core.base.safe_text import python_lines, visible
from hexdag_lab.core.base.wording import listed
from hexdag_lab.core.dag.changeset import Changeset
from hexdag_lab.core.dag.code.display.text_diff import TextDiff
from hexdag_lab.core.dag.code.proposed_text.statements import Statement, statements_in
from hexdag_lab.core.dag.code.secrets import masked_code
from hexdag_lab.core.dag.code.source.import_block import module_in
from hexdag_lab.core.dag.code.source.pieces import Piece
from hexdag_lab.core.dag.code.source.text_nodes import is_text
from hexdag_lab.core.dag.code.syntax import ImportStatement, lines_of, tree_bytes
from hexdag_lab.core.dag.dag import Dag
from hexdag_lab.core.dag.followers import FollowingRun
from hexdag_lab.core.dag.node import CALLBACKS, MODELS, SOURCE
from hexdag_lab.core.machine.proposals.signatures import origin
from hexdag_lab.core.machine.state import RunState, Version

from . import files
from .cell_edits import executed_project
from .cells import SourceCell, changed_cells
from .functions import functions_in_file, latest_function
from .history import NodeHistory, NodeRevision, histories
from .merge import Merged, merge
from .project import Project
from .study_cells import without_study_cells
from .workspace import Workspace

MAX_KEPT_MERGES = 8

_first_merges: dict[Hashable, Merged] = {}


def projects_of(file: str, follower: FollowingRun | None) -> Iterator[Project]:
    """Yield the saved files, and then the cells that a kernel has run, which may not be saved yet."""
    with suppress(Refused, OSError):
        if file and Path(file).is_file():
            yield Project(tuple(cell for document in files.read(Path(file)) for cell in document.cells))
    if follower is not None:
        yield executed_project(follower)


def file_diff(project: Project, state: RunState, old: Dag, new: Dag, labels: tuple[str, str]) -> TextDiff | None:
    """Return what a pull changes in a project when a run goes from one graph to another; None if that is not all."""
    in_notebook = any(cell.in_notebook for cell in project.cells)
    at_old = _with_version(state, old)
    old_nodes, new_nodes = (
        histories(side, notebook=in_notebook, earlier=lambda spec: "") for side in (at_old, _with_version(at_old, new))
    )
    try:
        before = _first_merge(without_study_cells(project, new_nodes), at_old, old_nodes)
        after = merge(before.project, new_nodes)
    except Refused:
        return None
    change = Changeset.between(old, new)
    names = sorted({*change.nodes, *(down for _, down in change.edges)} & new_nodes.keys())
    sides = Workspace(before.project, old_nodes), Workspace(after.project, new_nodes)
    if not _is_whole(before, after, names) or not all(_is_shown(name, *sides) for name in names):
        return None
    folder, lines = Path(project.cells[0].file).parent, list[str]()
    for was, now in changed_cells(before.project.cells, after.project.cells):
        texts = _masked(was.text if was else "", now.text if now else "")
        if texts is None:
            return None
        label = _label(now or was, folder, names, executed=project.executed)
        lines += _diff_lines(*texts, label, labels)
    if not lines:
        return None
    for name in names:
        unwritten = [line for text in _unwritten(name, *sides) for line in python_lines(text)]
        label = f"{name}, which also runs this code that a pull leaves out"
        lines += _diff_lines([], unwritten, label, labels)
    unseen = tuple(text for text in after.unapproved if text not in before.unapproved)
    return TextDiff("".join(f"{visible(line)}\n" for line in lines), unseen)


def _diff_lines(old: Sequence[str], new: Sequence[str], name: str, labels: Sequence[str]) -> Iterator[str]:
    old_label, new_label = labels
    return unified_diff(old, new, f"{old_label}/{name}", f"{new_label}/{name}", lineterm="")


def _first_merge(project: Project, state: RunState, nodes: Mapping[str, NodeHistory]) -> Merged:
    """Return a project with a run's last version. All proposals on that version share this slow merge."""
    cells = tuple((cell.file, cell.index, cell.text) for cell in (*project.cells, *project.saved))
    key = origin(state), state.version, state.versions[-1].dag.digest, cells, project.executed, project.unexecuted
    if (merged := _first_merges.get(key)) is None:
        if len(_first_merges) >= MAX_KEPT_MERGES:
            _first_merges.clear()
        merged = _first_merges[key] = merge(project, nodes)
    return merged


def _with_version(state: RunState, dag: Dag) -> RunState:
    """Return a state as if a proposal had made a graph its next version."""
    if dag.digest == state.versions[-1].digest:
        return state
    return state._replace(versions=(*state.versions, Version(state.version + 1, dag, by="", inputs=state.inputs)))


def _is_whole(before: Merged, after: Merged, names: Sequence[str]) -> bool:
    """Return whether the merges have written all that they should, and no edit of the owner's stands in the way."""
    is_left_out = any(name in merged.left_out for merged in (before, after) for name in names)
    return not is_left_out and set(after.kept) <= set(before.kept)


def _is_shown(name: str, old: Workspace, new: Workspace) -> bool:
    """Return whether the files show how a node changes."""
    was, now = _state(old.nodes, name), _state(new.nodes, name)
    if was is None or now is None:
        space = old if now is None else new
        exists = (old.sites.get(name) is not None, new.sites.get(name) is not None)
        return exists == (was is not None, now is not None) and (now is None or _has_code(space, name, None))
    if _hidden_options(was) != _hidden_options(now):
        return False
    if was.code == now.code:
        is_same_code = was.spec.code.digest == now.spec.code.digest
        return is_same_code and (was.settings, was.deps) != (now.settings, now.deps)
    if was.code.function != now.code.function and not _has_function(old, name):
        return False
    by_place = {(piece.module, piece.name): piece.identity for piece in was.code.pieces if piece.name}
    changed = [
        piece for piece in now.code.pieces if by_place.get((piece.module, piece.name), piece.identity) != piece.identity
    ]
    return _has_code(new, name, was) and not any(
        _has_piece(old.project, piece) for piece in changed if piece.kind != "import"
    )


def _state(nodes: Mapping[str, NodeHistory], name: str) -> NodeRevision | None:
    return nodes[name].last if name in nodes and nodes[name].removed is None else None


def _hidden_options(state: NodeRevision) -> list[tuple[str, str]]:
    """Return the options that are code, and that a pull does not write."""
    options = state.spec.source.options if state.spec.source else ()
    return [option for option in options if option[0] not in (*CALLBACKS, *MODELS)]


def _has_code(space: Workspace, name: str, was: NodeRevision | None) -> bool:
    """Return whether the files have a node's function and its new helpers. `_unwritten` has those of a text."""
    now = space.nodes[name].last
    if was is None and _hidden_options(now):
        return False
    known = {piece.identity for piece in was.code.pieces} if was else set()
    pieces = [piece for piece in now.code.pieces if piece.identity not in known and not piece.proposed]
    if is_text(now.spec):  # the owner's constants and imports, which the file may spell in any way
        pieces = [piece for piece in pieces if piece.kind not in ("constant", "import")]
    return all(_has_piece(space.project, piece) for piece in pieces) and _has_function(space, name)


def _has_function(space: Workspace, name: str) -> bool:
    history = space.nodes[name]
    approved = {history.last.code.function.identity, latest_function(history)[1].identity}
    return not approved.isdisjoint(functions_in_file(space, name, space.sites))


def _has_piece(project: Project, piece: Piece) -> bool:
    if piece.kind == "module":
        file = project.file_of(piece.module)
        return file is not None and project.files[file][0].text.strip() == piece.text.strip()
    if piece.kind == "statement":
        return any(tree_bytes(top) == piece.identity for cell in project.cells for top in cell.tree.body)
    places = (place for file in project.files for place in project.bound(file, piece.name)[-1:])
    return not piece.lacks and any(piece.identity in project.identities(place, piece.name) for place in places)


def _unwritten(name: str, old: Workspace, new: Workspace) -> Iterator[str]:
    """Yield the new statements of a node's text that the files lack, such as a helper that nothing calls."""
    was, now = _state(old.nodes, name), _state(new.nodes, name)
    if now is None or not is_text(now.spec):
        return
    file = new.anchor(name).cell.file
    in_file = [statement for _, statement in new.project.statements(file)]
    earlier = statements_in(str(was.spec.params[SOURCE])) if was is not None and is_text(was.spec) else []
    shown = {statement.text for statement in (*in_file, *earlier)}
    modules = {module_in(statement.node) for statement in in_file if isinstance(statement.node, ImportStatement)}
    statements = statements_in(str(now.spec.params[SOURCE]))
    function = [statement for statement in statements if now.code.function.name in statement.binds][-1]
    for statement in statements:
        is_loaded = isinstance(statement.node, ImportStatement) and module_in(statement.node) in modules
        is_shown = statement is function or statement.text in shown or is_loaded
        if not (is_shown or any(_is_alike(statement, other) for other in in_file)):
            yield statement.text


def _is_alike(statement: Statement, other: Statement) -> bool:
    """Return whether two definitions give their names the same meaning, as `2 * 5` and `10` do."""
    names = statement.binds
    return (
        bool(names) and names <= other.binds and all(statement.meaning(name) == other.meaning(name) for name in names)
    )


def _masked(old: str, new: str) -> tuple[list[str], list[str]] | None:
    """Return two texts' lines without the secrets of the old one. A mask in a new line could hide code."""
    lines, safe = ([line.rstrip("\r\n") for line in lines_of(text)] for text in (old, masked_code(old)))
    if len(lines) != len(safe):
        return None
    masks = dict(zip(lines, safe, strict=True))
    new_lines = (line.rstrip("\r\n") for line in lines_of(new))
    return [masks[line] for line in lines], [masks.get(line, line) for line in new_lines]


def _label(cell: SourceCell | None, folder: Path, names: Sequence[str], *, executed: bool) -> str:
    assert cell is not None
    if executed:
        nodes = [function.name for function in cell.decorated]
        changed = [name for name in nodes if name in names] or nodes[:1]
        return f"the cell of {listed(changed)}" if changed else "another cell"
    return cell.label(Path(os.path.relpath(cell.file, folder)).as_posix())
