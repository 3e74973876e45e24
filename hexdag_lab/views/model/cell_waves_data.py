"""The data of the picture of the user's cells. `make bundles` generates its TypeScript types."""

from collections.abc import Sequence
from typing import Literal, NotRequired, TypedDict

NodeProgress = Literal["waiting", "running", "done"]


class CellNodeData(TypedDict):
    """A cell, or a block of a script. `label` is the number on screen, and `mark` the worst of its `problems`."""

    position: int
    label: str
    title: str
    wave: int
    progress: NodeProgress
    leads_to_score: bool
    has_score: bool
    only_imports: bool
    is_changed: bool
    mark: NotRequired[Literal["failed", "warned"]]
    problems: Sequence[str]
    source: str


class CellEdgeData(TypedDict):
    """The variables that the cell at `source` leaves for that at `target`."""

    source: int
    target: int
    variables: Sequence[str]


class CellWavesData(TypedDict):
    """The user's cells in the order in which they run, and the name of the score that one of them has."""

    nodes: Sequence[CellNodeData]
    edges: Sequence[CellEdgeData]
    metric: str
