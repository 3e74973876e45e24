"""`FileRequest`: what the owner of a notebook or script has asked for."""

from __future__ import annotations

from typing import NamedTuple

from .source import PlainFile


class FileRequest(NamedTuple):
    """What the owner has asked for. `cell` and `metric` name the score.

    Attributes:
        args: A script's arguments.
        may_change: The files that may change, as in `FilePlan.files`. The file's own name stands for its cells.
            None if she has named none.
        allow_columns: The columns that are not hidden although they tell the label.
    """

    file: PlainFile
    path: str
    directory: str
    cell: int | None = None
    metric: str = ""
    cells: tuple[int, int] | None = None
    folds: int | None = None
    prompts: tuple[tuple[int, int], ...] = ()
    args: tuple[str, ...] = ()
    may_change: tuple[str, ...] | None = None
    allow_columns: tuple[str, ...] = ()
