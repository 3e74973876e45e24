"""Names the cells of a diff as their owner's screen does. Programs and agents go on counting them from the top."""

from __future__ import annotations

import re

from ...core.dag.code.display.text_diff import TextDiff
from ...core.votes.file_plan import FilePlan

_HEADER = re.compile(r"^--- [^/\n]+/(?P<name>.+)\n\+\+\+ [^/\n]+/(?P=name)(?=\n@@ )", re.MULTILINE)
_CELL = re.compile(r"(?<=, )cell (\d+)$")


def with_screen_names(diff: TextDiff, plan: FilePlan | None) -> TextDiff:
    """Return a file's diff with headers like "before/model.ipynb, cell [5]". That of a graph stays as it is."""
    if plan is None:
        return diff

    def rename(header: re.Match[str]) -> str:
        name = _CELL.sub(lambda cell: plan.on_screen(int(cell[1])), header["name"])
        return f"--- before/{name}\n+++ after/{name}"

    return diff._replace(text=_HEADER.sub(rename, diff.text))
