"""The diff of two versions. Cells are paired by their text, so that an inserted one does not change those below."""

from __future__ import annotations

import difflib
import re
from collections import Counter
from collections.abc import Hashable, Iterator, Mapping, Sequence

from hexdag_lab.core.base.safe_text import python_lines
from hexdag_lab.core.dag.cells import is_notebook
from hexdag_lab.core.dag.code.syntax import lines_of

from .code import FileCode, keys_by_cell, settings_texts
from .own_calls import sort_cells

CellPair = tuple[int | None, int | None]
"""The position of a cell in the old and in the new version; None where there is no such cell."""

MIN_SIMILARITY = 0.4  #: the share of their words that a cell and its edited form have in common
_WORD = re.compile(r"\w+")
_WordCounts = Mapping[int, Counter[str]]


def unified_diff(old: FileCode | None, new: FileCode) -> str:
    """Return the diff of a file, its modules and its settings, without secrets. With no old version, all is new."""
    new = new.masked()
    settings = settings_texts(old and old.masked(), new)
    old = new._replace(cells={}, modules={}) if old is None else old.masked()
    new = head_like(new, old) if old.is_partial else new
    name = new.path.name
    parts: list[str] = []
    if is_notebook(name):
        before = user_cells_of(old.cells)
        after = user_cells_of(new.cells)
        for was, now in pair_cells(before, after):
            labels = (f"{name}, cell {was or now}", f"{name}, cell {now or was}")
            parts += _diff(before.get(was or 0, ""), after.get(now or 0, ""), *labels)
    else:
        parts += _diff(old.cells.get(1, ""), new.cells.get(1, ""), name, name)
    for module, text in new.modules.items():
        if module in old.modules or not old.is_partial:  # a study has kept only those that it could change
            parts += _diff(old.modules.get(module, ""), text, module, module)
    for file, texts in settings.items():
        parts += _diff(*texts, file, file)
    return "".join(parts)


def _diff(old: str, new: str, old_label: str, new_label: str) -> Iterator[str]:
    return difflib.unified_diff(_lines(old), _lines(new), old_label, new_label)


def _lines(text: str) -> list[str]:
    return [f"{line}\n" for line in python_lines(text.rstrip())] if text.strip() else []


def head_like(code: FileCode, partial: FileCode) -> FileCode:
    """Return some code down to where partial code ends. What follows there is not known, and so no change."""
    if is_notebook(code.path.name):
        pairs = pair_cells(user_cells_of(partial.cells), user_cells_of(code.cells))
        last = max((now for was, now in pairs if was and now), default=max(code.cells, default=0))
        return code._replace(cells={number: text for number, text in code.cells.items() if number <= last})
    known = lines_of(partial.cells[1])
    lines = lines_of(code.cells[1])
    old = [line.strip() for line in known]
    new = [line.strip() for line in lines]
    blocks = difflib.SequenceMatcher(None, old, new, autojunk=False).get_matching_blocks()
    # A blank line matches any other, also far below the end.
    ends = [(a + size, b + size) for a, b, size in blocks if "".join(known[a : a + size]).strip()]
    known_end, end = max(ends, default=(0, 0))
    # Known lines below the last match were edited, so as many present lines stand for them.
    edited_count = len(lines_of("".join(known[known_end:]).rstrip()))
    return code._replace(cells={1: "".join(lines[: end + edited_count])})


def user_cells_of(cells: Mapping[int, str]) -> dict[int, str]:
    """Return the cells that are not blank, and do not only call us."""
    sorted_cells = sort_cells(cells)
    ours = {number for number, cell in sorted_cells.items() if cell.our_lines and not cell.user_statements}
    return {number: text for number, text in cells.items() if text.strip() and number not in ours}


def pair_cells(old: Mapping[int, str], new: Mapping[int, str]) -> list[CellPair]:
    """Pair the cells with the same code, and between those the similar ones. The pairs keep the order of both."""
    was = list(old)
    now = list(new)
    before = _identities(old)
    after = _identities(new)
    unedited = set(before) & set(after)  # such a cell may have moved, but is no edited form of another
    old_words = _words_of_edited(old, before, unedited)
    new_words = _words_of_edited(new, after, unedited)
    pairs: list[CellPair] = []
    for tag, a, b, c, d in difflib.SequenceMatcher(None, before, after, autojunk=False).get_opcodes():
        if tag == "equal":
            pairs += zip(was[a:b], now[c:d], strict=True)
        else:
            pairs += _pair_edited(was[a:b], now[c:d], old_words, new_words)
    return pairs


def _identities(cells: Mapping[int, str]) -> list[Hashable]:
    """Return what identifies each cell in a diff: its statements, or its text if it has only comments."""
    return [keys or cells[number].strip() for number, keys in keys_by_cell(cells).items()]


def _words_of_edited(cells: Mapping[int, str], identities: list[Hashable], known: set[Hashable]) -> _WordCounts:
    numbers = (number for number, identity in zip(cells, identities, strict=True) if identity not in known)
    return {number: Counter(_WORD.findall(cells[number])) for number in numbers}


def _pair_edited(was: Sequence[int], now: Sequence[int], old: _WordCounts, new: _WordCounts) -> list[CellPair]:
    """Pair the most similar two, and then those above and below them."""
    choices = [(_similarity(old[a], new[b]), a, b) for a in was for b in now if a in old and b in new]
    similarity, a, b = max(choices, default=(0.0, 0, 0))
    if similarity < MIN_SIMILARITY and len(choices) != 1:  # a cell that replaces one other is its edit
        return [*((number, None) for number in was), *((None, number) for number in now)]
    above = _pair_edited([n for n in was if n < a], [n for n in now if n < b], old, new)
    below = _pair_edited([n for n in was if n > a], [n for n in now if n > b], old, new)
    return [*above, (a, b), *below]


def _similarity(words: Counter[str], other: Counter[str]) -> float:
    return 2 * (words & other).total() / max(1, words.total() + other.total())
