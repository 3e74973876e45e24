"""Which words of a changed line differ. A prompt has long lines, in which an edit is otherwise hard to find."""

from __future__ import annotations

import re
from collections.abc import Callable, Iterator, Sequence
from difflib import SequenceMatcher
from functools import lru_cache
from typing import NamedTuple

LONG_LINE = 80  #: characters; in a shorter one, the eye finds the difference
MAX_COMPARED = 5_000  #: words; of more, all between the first and the last difference count as changed
CONTEXTS = (40, 24, 12, 4)  #: characters that an excerpt keeps beside a difference, as far as there is room
_HUNK = re.compile(r"@@ -\d+(?:,(\d+))? \+\d+(?:,(\d+))? @@")
#: An escape such as \n is no part of the next word, and each Chinese or Japanese character is a word of its own.
_WORD = re.compile(r"\\.|\d+\.\d+|[^\W\u2e80-\u9fff]{1,30}|\S")
#: These add up to the whole text. An amount, an id or an address is one word.
_WORD_WITH_BLANKS = re.compile(r"\s*(?:(?:[^\W\u2e80-\u9fff]|[-.,:/@'](?=\w))+|\S)|\s+")
_SMALL_GAP = re.compile(r"[^\w\n]{0,3}")

WordSpan = tuple[int, int]


class LineSegment(NamedTuple):
    """A piece of a line. A changed one without text is the place at which the other side has further words."""

    text: str
    is_changed: bool


class MarkedLine(NamedTuple):
    """An added or removed line of a unified diff, without its sign.

    Attributes:
        position: Its index among the lines of the diff.
        section: The name of its side and its file, as in "v2/train.py".
        stretches: Its text.
        has_other_side: Whether it replaces lines, or is replaced. Else none of its words is marked.
    """

    position: int
    is_added: bool
    section: str
    stretches: tuple[LineSegment, ...]
    has_other_side: bool

    @property
    def text(self) -> str:
        """The whole line."""
        return text_of(self.stretches)

    @property
    def has_changed_words(self) -> bool:
        """Whether some of its words are marked."""
        return any(stretch.is_changed and stretch.text for stretch in self.stretches)


def text_of(stretches: Sequence[LineSegment]) -> str:
    """Return the text without its marks."""
    return "".join(stretch.text for stretch in stretches)


@lru_cache(maxsize=32)  # screens show the same diff at each update
def marked_lines(diff: tuple[str, ...]) -> tuple[MarkedLine, ...]:
    """Return the changed lines of a unified diff. Neighbours are compared together, so a line break marks nothing."""
    return tuple(line for section, block in _blocks(diff) for line in _mark_block(diff, section, block))


def _blocks(diff: Sequence[str]) -> Iterator[tuple[str, list[int]]]:
    """Yield the positions of each run of changed lines, with its section."""
    section = ""
    block: list[int] = []
    left = 0  # lines of the hunk, on both sides; a changed line of code may look like a header
    for position, line in enumerate(diff):
        if left > 0 and line.startswith(("+", "-")):
            left -= 1
            block.append(position)
            continue
        if block:
            yield section, block
            block = []
        if left > 0:
            left -= 2
        elif hunk := _HUNK.match(line):
            left = sum(int(count or 1) for count in hunk.groups())
        elif line.startswith(("--- ", "+++ ")) and line[4:] != "/dev/null":
            section = line[4:]
    if block:
        yield section, block


def _mark_block(diff: Sequence[str], section: str, block: list[int]) -> Iterator[MarkedLine]:
    """Yields the removed and added lines at the positions `block` of a diff, with their changed words marked."""
    removed = [position for position in block if diff[position].startswith("-")]
    added = [position for position in block if diff[position].startswith("+")]
    old = "\n".join(diff[position][1:] for position in removed)
    new = "\n".join(diff[position][1:] for position in added)
    has_two_sides = bool(removed and added)
    spans = _changed_spans(old, new) if has_two_sides else ([], [])
    for is_added, positions, of_side in zip((False, True), (removed, added), spans, strict=True):
        start = 0
        for position in positions:
            text = diff[position][1:]
            yield MarkedLine(position, is_added, section, _cut_at(text, of_side, start), has_two_sides)
            start += len(text) + 1


def compare_words(old: str, new: str) -> tuple[tuple[LineSegment, ...], tuple[LineSegment, ...]]:
    """Return two texts, each with the words marked that the other lacks."""
    before, after = _changed_spans(old, new)
    return _cut_at(old, before, 0), _cut_at(new, after, 0)


def inline_changes(old: str, new: str) -> list[tuple[str, str, str]]:
    """Return two whole texts as one: a list of what both have, what is removed after that, and what is added."""
    was = _WORD_WITH_BLANKS.findall(old)
    now = _WORD_WITH_BLANKS.findall(new)
    pieces = []
    done = 0
    for a, b, c, d in _differences(was, now):
        pieces.append(("".join(was[done:a]), "".join(was[a:b]), "".join(now[c:d])))
        done = b
    return [*pieces, ("".join(was[done:]), "", "")]


def _changed_spans(old: str, new: str) -> tuple[list[WordSpan], list[WordSpan]]:
    """The character ranges of the words that differ: first those in `old`, then those in `new`."""
    was = list(_WORD.finditer(old))
    now = list(_WORD.finditer(new))
    before: list[WordSpan] = []
    after: list[WordSpan] = []
    for a, b, c, d in _differences([word[0] for word in was], [word[0] for word in now]):
        _add_span(before, old, was, a, b)
        _add_span(after, new, now, c, d)
    if before or old.strip() == new.strip():
        return before, after
    first = _count_equal(old, new)  # only the blanks differ
    return [(first, first)], [(first, first)]


def _differences(old: list[str], new: list[str]) -> list[tuple[int, int, int, int]]:
    """Return the start and the end of each difference, in the old words and in the new ones."""
    if old == new:
        return []
    head = _count_equal(old, new)
    tail = _count_equal(old[head:][::-1], new[head:][::-1])
    was = old[head : len(old) - tail]
    now = new[head : len(new) - tail]
    if max(len(was), len(now)) > MAX_COMPARED:
        return [(head, head + len(was), head, head + len(now))]
    opcodes = SequenceMatcher(None, was, now).get_opcodes()
    return [(head + a, head + b, head + c, head + d) for tag, a, b, c, d in opcodes if tag != "equal"]


def _count_equal(one: Sequence[str], other: Sequence[str]) -> int:
    unequal = (index for index, (a, b) in enumerate(zip(one, other, strict=False)) if a != b)
    return next(unequal, min(len(one), len(other)))


def _add_span(spans: list[WordSpan], text: str, words: list[re.Match[str]], first: int, last: int) -> None:
    if first < last:
        start = words[first].start()
        end = words[last - 1].end()
    else:
        start = end = words[first - 1].end() if first else 0
    if spans and start < end and _SMALL_GAP.fullmatch(text, spans[-1][1], start):  # a comma does not part a phrase
        start = spans.pop()[0]
    spans.append((start, end))


def _cut_at(line: str, spans: Sequence[WordSpan], offset: int) -> tuple[LineSegment, ...]:
    """Splits a line into changed and unchanged segments. `offset` is its start in the text of the `spans`."""
    stretches = []
    done = 0
    for start, end in spans:
        if end < offset or start > offset + len(line):
            continue
        begin = max(0, start - offset)
        stretches += [LineSegment(line[done:begin], False), LineSegment(line[begin : end - offset], True)]
        done = end - offset
    stretches.append(LineSegment(line[done:], False))
    return tuple(stretch for stretch in stretches if stretch.text or stretch.is_changed)


def excerpt(
    stretches: Sequence[LineSegment], width: int, length: Callable[[str], int] = len
) -> tuple[LineSegment, ...]:
    """Return a line without its indent, in at most `width`. What is unchanged gives way to "…" first."""
    whole = _strip(stretches)
    if length(text_of(whole)) <= width:
        return whole
    if not any(stretch.is_changed for stretch in whole):
        return _cut_end(whole, width, length)
    for context in CONTEXTS:
        short = _with_context(whole, context)
        if length(text_of(short)) <= width:
            return short
    # The differences alone are too long. A few words before the first one still say where it is.
    context = next((size for size in CONTEXTS if 4 * size <= width), CONTEXTS[-1])
    return _cut_end(_with_context(whole, context), width, length)


def _strip(stretches: Sequence[LineSegment]) -> tuple[LineSegment, ...]:
    parts = list(stretches)
    if parts:
        parts[0] = parts[0]._replace(text=parts[0].text.lstrip())
        parts[-1] = parts[-1]._replace(text=parts[-1].text.rstrip())
    return tuple(parts)


def _with_context(stretches: tuple[LineSegment, ...], context: int) -> tuple[LineSegment, ...]:
    """Shortens the unchanged segments of a line to the words next to a change, with "…" for the rest."""
    shown = []
    for index, (text, is_changed) in enumerate(stretches):
        short = text
        if not is_changed:
            head = _first_words(text, context) if index > 0 else ""
            tail = _first_words(text[::-1], context)[::-1] if index < len(stretches) - 1 else ""
            short = f"{head}…{tail}"
        shown.append(LineSegment(min(text, short, key=len), is_changed))
    return tuple(shown)


def _first_words(text: str, most: int) -> str:
    end = text.rfind(" ", 1, most)
    return text[:most] if end < 0 else text[: end + 1]


def _cut_end(stretches: tuple[LineSegment, ...], width: int, length: Callable[[str], int]) -> tuple[LineSegment, ...]:
    """Truncates the segments of a line to `width` columns, with "…" at the cut."""
    shown = []
    room = width - 1
    for stretch in stretches:
        text = stretch.text[: max(0, room)]
        while length(text) > max(0, room):  # a character may take two columns
            text = text[:-1]
        shown.append(stretch._replace(text=text))
        room -= length(text)
        if text != stretch.text:
            return (*shown, LineSegment("…", False))
    return tuple(shown)
