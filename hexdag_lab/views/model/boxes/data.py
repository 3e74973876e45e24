"""A picture of a graph as plain data. A node is its position in `GraphPicture.names`."""

# No `from __future__ import annotations`: TypedDict does not see `NotRequired` in a string.
from enum import IntEnum
from typing import NotRequired, TypedDict

from hexdag_lab.core.runs.run import NodeState

STATES = tuple(NodeState)  #: by their codes; static/graph/states.tsx has the same order
CODES = {state: code for code, state in enumerate(STATES)}
NO_STATE = -1  #: the code of a node that no run has
NO_NODE = -1  #: an empty cell of a table


class ChangeMark(IntEnum):
    """What a version has done to a node or an edge, or what an open proposal would do."""

    NONE = 0
    ADDED = 1
    CHANGED = 2
    REMOVED = 3
    WOULD_ADD = 4
    WOULD_CHANGE = 5
    WOULD_REMOVE = 6


class BoxHead(TypedDict):
    """The first line of a box."""

    title: str
    by: str
    version: int  # 0 while it is only proposed
    letter: NotRequired[str]  # of a proposal that is not applied
    proposal: NotRequired[str]
    changed: NotRequired[str]  # as in `Chip`, for the nodes of its table
    all_changed: NotRequired[str]  # the same for all its nodes, since a folded box hides its chips


class Chip(TypedDict):
    """One node, or a stack of several."""

    nodes: list[int]
    label: NotRequired[str]  # of a stack: "fit × 200"
    byline: NotRequired[str]  # who added it, if no box says so: "sre · v4"
    changed: NotRequired[str]  # who else has changed its values or its code: "changed by dba · v7"


class BoxTable(TypedDict):
    """Branches that differ in one parameter. Its values are the rows, and the operations are the columns."""

    parameter: str
    rows: list[str]
    columns: list[str]
    waves: list[int]  # of each column
    cells: list[list[int]]  # by row and column


class Box(TypedDict):
    """Nodes that stand together. Without a head it has no frame, and is one chip or one table."""

    key: str  # stays when a proposal is applied, and when later versions come
    chips: list[Chip]
    table: NotRequired[BoxTable]
    head: NotRequired[BoxHead]


class GraphPicture(TypedDict):
    """Each node is in exactly one chip or cell. A box stands below the boxes before it, where they share a wave."""

    names: list[str]  # two rival proposals may add the same name
    titles: list[tuple[int, str]]  # of tasks, which are shown in place of their names
    codes: list[int]
    marks: list[int]
    notes: list[str]  # the parameters in a few words
    columns: list[int]  # the wave of each node, from 0; each edge leads to a later one
    waves: list[tuple[int, int]]  # the first and last wave number of each column; 0 if it has only proposed nodes
    boxes: list[Box]
    edges: list[int]  # two nodes for each edge
    links: list[tuple[int, int, int]]  # the edges that are always drawn, with their marks
    letters: list[tuple[int, str]]  # the proposals that would change or remove a node
    clashes: list[BoxHead]  # the proposals that are left out, because their edges would run backwards
