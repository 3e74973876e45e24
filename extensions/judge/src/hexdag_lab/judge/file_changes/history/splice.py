"""Gives a cell, a script or a notebook the code of another version, and leaves all that is not code."""

from __future__ import annotations

import re
from collections.abc import Collection, Iterator, Mapping, Sequence
from difflib import SequenceMatcher
from itertools import groupby
from typing import NamedTuple

from hexdag_lab.core.dag.code.syntax import lines_of

from .code import is_prose, is_same_text, keys_by_cell
from .diffs import CellPair, pair_cells, user_cells_of
from .own_calls import sort_cells

_CELL_MARKER = re.compile(r"\s*#\s*%%")  #: in a script that jupytext or an editor shows as a notebook
_MARKDOWN_MARKER = re.compile(r"\s*#\s*%%.*\[(markdown|md)\]")


class RestoredCell(NamedTuple):
    """A code cell after a restore. `position` is the one that it has now; None for a new cell."""

    position: int | None
    text: str
    is_moved: bool = False


def splice_script(present: str, wanted: str) -> str:
    """Return a script or a module with the wanted code."""
    if is_same_text(present, wanted):
        return present
    ours, old_ours = (sort_cells({1: text})[1].our_lines for text in (present, wanted))
    return _splice(present, wanted, ours, old_ours)


def _splice(present: str, wanted: str, ours: Collection[int], old_ours: Collection[int]) -> str:
    """Give `present` the code of `wanted`. Comments go with their lines; other ones, Markdown and our calls stay."""
    kept = {*ours, *_markdown_lines(present)}
    text = "".join(_merge_lines(present, wanted, kept, {*old_ours, *_markdown_lines(wanted)}, keeps_prose=True))
    exact = "".join(_merge_lines(present, wanted, ours, old_ours, keeps_prose=False))
    # Within a string, a line that looks like a comment is code.
    text = text if is_same_text(text, exact) else exact
    return text if (present or wanted).endswith(("\n", "\r")) else re.sub(r"(\r\n?|\n)\Z", "", text)


def _merge_lines(
    present: str, wanted: str, kept: Collection[int], dropped: Collection[int], *, keeps_prose: bool
) -> Iterator[str]:
    """Yield the wanted lines without the `dropped` ones, and the `kept` present ones in their places."""
    first_break = re.search(r"\r\n?|\n", present) or re.search(r"\r\n?|\n", wanted)
    newline = first_break[0] if first_break else "\n"
    lines = [line if line.endswith(("\n", "\r")) else line + newline for line in lines_of(present)]
    indexes = [index for index in range(len(lines)) if index + 1 not in kept]
    old = [lines[index].rstrip("\r\n") for index in indexes]
    new = [line.rstrip("\r\n") for number, line in enumerate(lines_of(wanted), 1) if number not in dropped]
    done = 0  # the number of present lines that are dealt with
    for tag, a, b, c, d in SequenceMatcher(None, old, new, autojunk=False).get_opcodes():
        end = indexes[b - 1] + 1 if b > a else done
        if tag == "equal" or (keeps_prose and all(map(is_prose, [*old[a:b], *new[c:d]]))):
            yield from lines[done:end]
        else:
            start = indexes[a] if b > a else done
            yield from lines[done:start]
            ending = lines[start].removeprefix(old[a]) if b > a else newline  # a file may have several kinds
            yield from (line + ending for line in new[c:d])
            yield from (lines[index] for index in range(start, end) if index + 1 in kept)
        done = end
    yield from lines[done:]


def _markdown_lines(text: str) -> Iterator[int]:
    is_markdown = False
    for number, line in enumerate(lines_of(text), 1):
        if _CELL_MARKER.match(line) or not is_prose(line):
            is_markdown = _MARKDOWN_MARKER.match(line) is not None
        if is_markdown:
            yield number


def splice_cells(present: Mapping[int, str], wanted: Mapping[int, str]) -> list[RestoredCell]:
    """Return the code cells of a notebook with the wanted code, in their order."""
    splicer = _CellSplicer(present, wanted)
    cells = list(splicer.cells())
    # A cell without user code stays below the cell that is above it now.
    listed = {cell.position for cell in cells}
    for position in sorted(present.keys() - listed - splicer.user_cells.keys()):
        in_place = [(index, cell.position) for index, cell in enumerate(cells) if not cell.is_moved]
        below = (index for index, other in in_place if other is not None and other > position)
        cells.insert(next(below, len(cells)), RestoredCell(position, present[position]))
    return cells


class _CellSplicer:
    """In each pair of cells, `now` is the present position and `then` the wanted one. Either may be None."""

    def __init__(self, present: Mapping[int, str], wanted: Mapping[int, str]) -> None:
        self._keys = keys_by_cell(present)
        self._wanted_keys = keys_by_cell(wanted)
        self._sorted = sort_cells(present)
        self._wanted_sorted = sort_cells(wanted)
        self.user_cells = user_cells_of(present)
        self._wanted = user_cells_of(wanted)
        self._pairs = pair_cells(self.user_cells, self._wanted)
        removed = [now for now, then in self._pairs if now and not then and self._keys[now]]
        self._moved: dict[int, int] = {}  # by wanted position, the present one
        for then in (then for now, then in self._pairs if then and not now):
            if same := [now for now in removed if self._keys[now] == self._wanted_keys[then]]:
                self._moved[then] = same[0]
                removed.remove(same[0])

    def cells(self) -> Iterator[RestoredCell]:
        """Yield the cells that have user code, or had some."""
        for _, group in groupby(self._pairs, key=self._is_unchanged):
            pairs = list(group)
            if self._has_same_code(pairs):  # also if the user has split or joined them
                yield from (RestoredCell(now, self.user_cells[now]) for now, _ in pairs if now)
            else:
                yield from (cell for now, then in pairs if (cell := self._restore(now, then)) is not None)

    def _is_unchanged(self, pair: CellPair) -> bool:
        return all(pair) and self._has_same_code([pair])

    def _has_same_code(self, pairs: Sequence[CellPair]) -> bool:
        present = [key for now, _ in pairs if now for key in self._keys[now]]
        return present == [key for _, then in pairs if then for key in self._wanted_keys[then]]

    def _restore(self, now: int | None, then: int | None) -> RestoredCell | None:
        """Return the restored cell for a present and an old position, or None if no cell belongs there."""
        if then in self._moved:
            return RestoredCell(self._moved[then], self.user_cells[self._moved[then]], is_moved=True)
        if now in self._moved.values():
            return None
        has_code = bool(now and self._keys[now]) or bool(then and self._wanted_keys[then])
        if not has_code:  # only comments
            return None if now is None else RestoredCell(now, self.user_cells[now])
        ours = self._sorted[now].our_lines if now else ()
        old_ours = self._wanted_sorted[then].our_lines if then else ()
        text = _splice(self.user_cells.get(now or 0, ""), self._wanted.get(then or 0, ""), ours, old_ours)
        return RestoredCell(now, text) if then or ours else None
