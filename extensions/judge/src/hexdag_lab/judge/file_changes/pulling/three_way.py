"""Merges a change of some code with the owner's edits of it. Only edits of the same line conflict.

Lines are compared by their syntax trees, so a formatter edits none. What the change does not touch keeps its layout.
"""

from __future__ import annotations

import ast
import warnings
from collections.abc import Callable, Iterator, Sequence
from contextlib import suppress
from itertools import count, groupby, takewhile, zip_longest

from hexdag_lab.core.dag.code.syntax import lines_of
from hexdag_lab.core.dag.magics import translate_cell

from .alignment import (
    Pairs,
    distance,
    edited_lines,
    equal_lines,
    equal_lines_from_below,
    gaps,
    is_import,
    moved_lines,
    resemblance,
)
from .logical_lines import LogicalLine, logical_lines, one_statement_a_line, physical_lines, text_of, with_newlines

Align = Callable[[Sequence[LogicalLine], Sequence[LogicalLine]], Pairs]
_CLAUSES = ("else:", "elif ", "except", "finally:")


class SameLine(Exception):
    """The change and the owner have both edited a line, which is the argument."""


def merge_text(versions: Sequence[str], mine: str, *, is_excerpt: bool = False) -> str:
    """Return the last of some versions with the edits that `mine` has made to an earlier one.

    The result has line feeds. If `mine` has the change already, it is returned as it is.
    `is_excerpt`: the versions end before the file does, so what follows may have twins of their lines.

    Raises:
        SameLine: If both have edited a line, or if the merged code would not compile.
    """
    *earlier, new = map(with_newlines, versions)
    own = with_newlines(mine)
    bases = [text for text in reversed(earlier) if text != new]
    if own == new or not bases:
        return mine
    if own in bases:
        return new
    base = min(bases, key=lambda text: distance(logical_lines(text), logical_lines(own)))
    try:
        merged = _merge_both_ways(base, new, own, is_excerpt)
    except SameLine:
        merged = _merge_both_ways(one_statement_a_line(base), one_statement_a_line(new), own, is_excerpt)
    if merged == own:
        return mine
    if (line := _invalid_line(merged)) and not _invalid_line(own):
        raise SameLine(line)
    return merged


def _merge_both_ways(base: str, new: str, own: str, is_excerpt: bool) -> str:
    """Merge with lines aligned from above and from below, and raise `SameLine` if the two results differ."""
    # Equal lines then leave open which of them the change means, and neither is guessed.
    sides = [logical_lines(text) for text in (base, new, own)]
    merges = [_TextMerge(*sides, align=align) for align in (equal_lines, equal_lines_from_below)]
    first, second = (merge.result(is_excerpt=is_excerpt) for merge in merges)
    code = [[line.key for line in lines if not line.is_comment] for lines in (first, second)]
    for from_above, from_below in zip_longest(*code):
        if from_above != from_below:
            raise SameLine(from_above or from_below)
    blanks_at_end = own.removeprefix(text_of(sides[2]))
    return text_of(first) + blanks_at_end


def _invalid_line(text: str) -> str:
    """Return the line at which code does not compile, as with an argument that both have added; else ""."""
    try:
        with warnings.catch_warnings(action="ignore"):
            compile(translate_cell(text)[1], "", "exec", ast.PyCF_ALLOW_TOP_LEVEL_AWAIT, dont_inherit=True)
    except SyntaxError as error:
        return "".join(lines_of(text)[: error.lineno][-1:]).strip() or error.msg
    return ""


class _TextMerge:
    """One merge. An index `b` is of the base, `n` of the new text, and `m` of mine.

    Attributes:
        kept, replaced: The new lines that stand for those of the base: the equal ones, and the others.
        same, edited: My lines that stand for those of the base: the equal ones, and the others.
        arrived: For each line of the change that I have already, its place in mine.
    """

    def __init__(
        self, base: list[LogicalLine], new: list[LogicalLine], mine: list[LogicalLine], *, align: Align
    ) -> None:
        self.base, self.new, self.mine = base, new, mine
        self.kept = equal_lines(base, new)
        self.replaced = edited_lines(base, new, self.kept)
        for removed, added in gaps(base, new, self.kept | self.replaced):
            self.replaced.update(zip(reversed(removed), reversed(added), strict=False))
        self.same = align(base, mine)
        self.arrived = self._find_arrived(align(new, mine))
        self.edited = edited_lines(base, mine, self.same, taken=set(self.arrived.values()))
        self.same |= moved_lines(base, mine, self.same | self.edited)
        self.located = self.same | self.edited
        self.my_own = set(range(len(mine))) - {*self.located.values(), *self.arrived.values()}

    def _find_arrived(self, equal: Pairs) -> Pairs:
        """Pair the lines that the change adds with the same lines in the owner's code, if it has them already."""
        pairs = equal | moved_lines(self.new, self.mine, equal)
        with_neighbour = {n: m for n, m in pairs.items() if m - 1 == pairs.get(n - 1) or m + 1 == pairs.get(n + 1)}
        equal = equal | with_neighbour
        imports = {line.key: m for m, line in enumerate(self.mine) if is_import(line) and not line.indent}
        anywhere = {n: imports[line.key] for n, line in enumerate(self.new) if line.key in imports}
        kept = set(self.kept.values())
        same = set(self.same.values())
        old_keys = {line.key for line in self.base}
        sorted_in = {n: m for n, m in anywhere.items() if self.new[n].key not in old_keys}
        return sorted_in | {n: m for n, m in equal.items() if n not in kept and m not in same}

    def result(self, *, is_excerpt: bool = False) -> list[LogicalLine]:
        """Return my lines with the change. Raises `SameLine`."""
        if self._is_pulled():
            return self.mine
        if is_excerpt:
            self._check_twins()
        lines = [[line] for line in self.mine]
        for b in range(len(self.base)):
            merged = self._kept_line(b) if b in self.kept else self._changed_line(b)
            if b in self.located:
                lines[self.located[b]] = merged
        above: list[list[LogicalLine]] = [[] for _ in range(len(lines) + 1)]
        for m, added in self._insertions():
            above[m] += added
        self._keep_my_blanks(lines)
        return [line for added, own in zip(above, [*lines, []], strict=True) for line in (*added, *own)]

    def _keep_my_blanks(self, lines: list[list[LogicalLine]]) -> None:
        """The empty lines that I have put above a line stay if the change removes it."""
        for b, m in self.located.items():
            blanks = self.mine[m].blanks
            if not lines[m] and blanks != self.base[b].blanks:
                below = next(filter(None, lines[m:]), [])
                below[:] = [line._replace(blanks=line.blanks or blanks) for line in below]

    def _is_pulled(self) -> bool:
        """Whether the shortest way from the base to mine leads through the new text."""
        if len(self.kept) == len(self.new):  # it adds no line, and one that I have edited would pass for removed
            return False
        return distance(self.base, self.mine) >= distance(self.base, self.new) + distance(self.new, self.mine)

    def _check_twins(self) -> None:
        """Raise `SameLine` if a line that a pull took away may be mistaken for its twin further down."""
        last = max((self.located[b] for b in self.kept if b in self.located), default=-1)
        for b, m in self.same.items():
            is_gone = b not in self.kept and (b not in self.replaced or self.replaced[b] in self.arrived)
            if is_gone and m > last >= 0 and any(index not in self.same.values() for index in range(last, m)):
                raise SameLine(self.base[b].text)

    def _kept_line(self, b: int) -> list[LogicalLine]:
        """Return my version of the kept base line `b`, with any new layout or indentation from the change."""
        if b not in self.located:
            return []
        m = self.located[b]
        old = self.base[b]
        new = self.new[self.kept[b]]
        own = self.mine[m]
        if old.indent == new.indent:
            line = new.indented(own.indent) if own.text == old.text != new.text else own
            return [line._replace(blanks=self._blanks(b, new))]
        line = (new if own.text == old.text else own).indented(self._indent(new, b))
        following = takewhile(self.my_own.__contains__, count(m + 1))
        code = [self.mine[index] for index in following if not self.mine[index].is_comment]
        if code and line.indent != own.indent == code[0].indent and b + 1 in self.located:
            raise SameLine(code[0].text)  # nobody has said whether my line belongs into that block
        return [line._replace(blanks=self._blanks(b, new))]

    def _changed_line(self, b: int) -> list[LogicalLine]:
        """The merged form of base line `b`, which the change has replaced or deleted: one line, or none."""
        n = self.replaced.get(b)
        if n is None or n in self.arrived:
            if b in self.edited and n is None:
                raise SameLine(self.base[b].text)
            return [self.mine[self.edited[b]]] if b in self.edited else []
        if b not in self.located:
            raise SameLine(self.base[b].text)
        line = self.new[n].indented(self._indent(self.new[n], b))
        if b in self.edited:
            line = _merge_statement(self.base[b], self.new[n], self.mine[self.edited[b]])
        return [line._replace(blanks=self._blanks(b, self.new[n]))]

    def _blanks(self, b: int, new: LogicalLine) -> str:
        own = self.mine[self.located[b]].blanks
        return new.blanks if own == self.base[b].blanks else own

    def _indent(self, line: LogicalLine, near: int) -> str:
        """Return my indentation for a new line: that which I gave the nearest line of its depth."""
        shifted = {b for b, n in self.kept.items() if self.base[b].indent != self.new[n].indent}
        code = [b for b in self.located if b not in shifted and not self.base[b].is_comment]
        outer = [b for b in code if line.indent.startswith(self.base[b].indent)]
        if not outer:
            return line.indent
        b = min(outer, key=lambda b: (-len(self.base[b].indent), abs(b - near)))
        return self.mine[self.located[b]].indent + line.indent.removeprefix(self.base[b].indent)

    def _insertions(self) -> Iterator[tuple[int, list[LogicalLine]]]:
        """Yield each run of lines that the change adds, with the index of my line below it."""
        origins = {n: b for b, n in (self.kept | self.replaced).items()}
        places = {n: self.located[b] for n, b in origins.items() if b in self.located} | self.arrived
        runs = groupby(range(len(self.new)), key=lambda n: n in origins or n in self.arrived)
        for run in (list(indexes) for is_known, indexes in runs if not is_known):
            near = origins.get(run[0] - 1, origins.get(run[-1] + 1, run[0]))
            added = [self.new[n].indented(self._indent(self.new[n], near)) for n in run]
            m = self._place(run, added[0], places)
            self._check_rivals(m, added)
            yield m, added

    def _place(self, run: list[int], first: LogicalLine, places: Pairs) -> int:
        """The index in the owner's lines at which to insert `run`, a block of the change's new lines."""
        above = places.get(run[0] - 1)
        below = places.get(run[-1] + 1)
        # The lines above a replaced one most often prepare it, so they stay with it.
        if below is not None and (above is None or run[-1] + 1 in self.replaced.values()):
            while above is not None and below - 1 in self.my_own and self.mine[below - 1].is_comment:
                below -= 1
            return below
        if above is None:
            raise SameLine(self.new[run[0] - 1 if run[0] else 0].text)
        m = above + 1
        while m in self.my_own and _continues_block(self.mine[m], first.indent):
            m += 1
        return m

    def _check_rivals(self, m: int, added: Sequence[LogicalLine]) -> None:
        """Raise `SameLine` if an added line resembles one of my own at `m`."""
        # A line that I have edited after a pull must not come a second time.
        for indexes in (count(m), count(m - 1, -1)):
            for own in (self.mine[index] for index in takewhile(self.my_own.__contains__, indexes)):
                if not (own.is_comment or is_import(own)) and any(resemblance(own, line) for line in added):
                    raise SameLine(own.text)


def _continues_block(line: LogicalLine, indent: str) -> bool:
    return len(line.indent) > len(indent) or (line.indent == indent and line.text.startswith(_CLAUSES))


def _merge_statement(old: LogicalLine, new: LogicalLine, own: LogicalLine) -> LogicalLine:
    """Merge the edits of a statement that has several lines, such as a call with an argument on each."""
    if "\n" in old.text and "\n" in own.text:
        sides = [physical_lines(line.indent + line.text) for line in (old, new, own)]
        with suppress(SameLine):
            text = text_of(_TextMerge(*sides, align=equal_lines).result())
            return own._replace(text=text.strip())
    raise SameLine(old.text)
