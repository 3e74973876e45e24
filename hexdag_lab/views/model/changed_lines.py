"""The first lines that an edit has changed, for a card that has its whole diff behind a fold."""

from __future__ import annotations

from collections.abc import Sequence

from hexdag_lab.core.base.word_diff import MarkedLine, excerpt, marked_lines, text_of

from .review_data import ChangedLine, ChangedLines

MAX_LINES = 4
MAX_LINES_BESIDE_ROWS = 2  #: on a low screen, the changed rows of a prompt need the room more
MAX_LINE_LENGTH = 200  #: characters; a longer line keeps its differences, and some words around them
_TABLES = (".csv", ".tsv")


def changed_lines(diff: Sequence[str], file: str, most: int = MAX_LINES) -> ChangedLines:
    """Return the first added and removed lines of a unified diff. Only the first of each cell or module has a place."""
    lines = [line for line in marked_lines(tuple(diff)) if line.text.strip()]
    # A joined table is part of a version, but its rows would crowd out the code.
    lines = [line for line in lines if not line.section.endswith(_TABLES)] or lines
    shown = []
    place_above = ""
    for line in lines if len(lines) <= most else _most_telling(lines)[:most]:
        place = line.section.partition("/")[2].removeprefix(f"{file}, ")
        shown.append(_shown(line, "" if place == place_above else place))
        place_above = place
    return {"lines": shown, "more": len(lines) - len(shown)}


def _most_telling(lines: list[MarkedLine]) -> list[MarkedLine]:
    """The lines that best show a change."""
    # The new code says more than the old. A line that has only lost words, or was broken anew, says nothing.
    telling = [line for line in lines if line.has_changed_words or not line.has_other_side] or lines
    added = [line for line in telling if line.is_added]
    return added or telling


def _shown(line: MarkedLine, place: str) -> ChangedLine:
    words = excerpt(line.stretches, MAX_LINE_LENGTH)
    return {
        "is_added": line.is_added,
        "text": text_of(words),
        "words": [{"text": text, "is_changed": is_changed} for text, is_changed in words],
        "place": place,
    }
