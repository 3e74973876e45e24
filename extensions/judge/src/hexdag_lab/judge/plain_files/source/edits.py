"""Tells which cells of a file an edit has changed."""

from __future__ import annotations

from difflib import SequenceMatcher

from hexdag_lab.core.base.errors import Refused
from hexdag_lab.core.dag.cells import is_notebook
from hexdag_lab.judge.file_changes.history.code import FileCode, keys_by_cell, statement_key
from hexdag_lab.judge.file_changes.history.own_calls import sort_cells

from .cells import PlainFile


def changed_cells(old: FileCode, new: FileCode) -> tuple[int, ...]:
    """Return the positions in `new` of the cells with other code; in a script, the first lines of such blocks."""
    before = _statements(old)
    after = _statements(new)
    matcher = SequenceMatcher(None, [key for _, key in before], [key for _, key in after], autojunk=False)
    # The new index of each statement that has stayed, by its old one.
    kept = {block.a + step: block.b + step for block in matcher.get_matching_blocks() for step in range(block.size)}
    unchanged = set(kept.values())
    changed = {cell for index, (cell, _) in enumerate(after) if index not in unchanged}
    # A cell that has only lost a statement is found by those that it still has.
    shortened = {cell for index, (cell, _) in enumerate(before) if index not in kept}
    changed |= {after[new_index][0] for old_index, new_index in kept.items() if before[old_index][0] in shortened}
    return tuple(sorted(changed))


def _statements(code: FileCode) -> list[tuple[int, bytes]]:
    """Return the cell and the key of each of the user's statements."""
    if is_notebook(code.path.name):
        return [(cell, key) for cell, keys in keys_by_cell(code.cells).items() for key in keys]
    try:
        statements = PlainFile(code.path.name, code.cells).statements()
    except Refused:
        return []
    ours = sort_cells(code.cells)[1].our_lines
    user_statements = (statement for statement in statements if statement.first not in ours)
    return [(statement.cell, statement_key(statement.node)) for statement in user_statements]
