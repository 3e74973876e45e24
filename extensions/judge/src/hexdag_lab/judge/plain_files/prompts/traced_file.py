"""`TracedFile`: a replay whose values have been traced."""

from __future__ import annotations

from collections.abc import Callable
from typing import NamedTuple

from hexdag_lab.core.dag.cells import Place

from .probe import FileReplay
from .sites import CodeStatement
from .tracer import ValueTracer


class TracedFile(NamedTuple):
    """A replay that has ended.

    Attributes:
        replay: Runs the file again.
        locate: Returns the place of a statement.
        place_of: Returns that of a top-level statement, by its index.
        seeded: The global generators that the file has seeded.
    """

    name: str
    tracer: ValueTracer
    output: str
    max_rows: int
    replay: FileReplay
    locate: Callable[[CodeStatement], Place]
    place_of: Callable[[int], Place]
    seeded: frozenset[str] = frozenset()
