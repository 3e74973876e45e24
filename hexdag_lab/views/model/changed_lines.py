"""The first lines that an edit has changed, for a card that has its whole diff behind a fold."""

from __future__ import annotations

import re
from collections.abc import Iterator, Sequence

from .review_data import ChangedLine, ChangedLines

MAX_LINES = 4
_TABLES = (".csv", ".tsv")
_HUNK = re.compile(r"@@ -\d+(?:,(\d+))? \+\d+(?:,(\d+))? @@")


def changed_lines(diff: Sequence[str], file: str) -> ChangedLines:
    """Return the first added and removed lines of a unified diff. Only the first of each cell or module has a place."""
    lines = [line for line in _all_changes(diff, file) if line["text"]]
    total = len(lines)
    # A joined table is part of a version, but its rows would crowd out the code.
    lines = [line for line in lines if not line["place"].endswith(_TABLES)] or lines
    added = [line for line in lines if line["is_added"]]
    chosen = added if added and len(lines) > MAX_LINES else lines  # the new code says more than the old
    shown: list[ChangedLine] = []
    place = ""
    for line in chosen[:MAX_LINES]:
        shown.append({**line, "place": "" if line["place"] == place else line["place"]})
        place = line["place"]
    return {"lines": shown, "more": total - len(shown)}


def _all_changes(diff: Sequence[str], file: str) -> Iterator[ChangedLine]:
    place = ""
    left = 0  # lines of the hunk, on both sides; a changed line of code may look like a header
    for line in diff:
        sign = line[:1]
        if left > 0:
            left -= 1 if sign in ("+", "-") else 2
            if sign in ("+", "-"):
                yield {"is_added": sign == "+", "text": line[1:].strip(), "place": place}
        elif hunk := _HUNK.match(line):
            left = sum(int(count or 1) for count in hunk.groups())
        elif line.startswith(("--- ", "+++ ")) and line[4:] != "/dev/null":
            place = line.partition("/")[2].removeprefix(f"{file}, ")
