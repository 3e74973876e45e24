"""`CellGraph`: a notebook's cells as nodes, the variables between them as edges, and the resulting waves."""

from __future__ import annotations

from hexdag_lab.core.base.codec import record


@record
class CellNode:
    """A cell of a notebook, or a block of a script.

    Attributes:
        position: Its place in the notebook, or its first line.
        last: The last line of a block; the position again for a cell.
        label: The number that the user sees: "[9]", "cell 9" if it has not run, or "line 40".
        title: Its heading, its comment, or its first telling line.
        word: A word or two for it, where the title is too long.
        wave: Counts from 0. It is one more than the latest wave from which it reads a variable.
        leads_to_score: Whether the score depends on it. All cells do if there is no score.
        source: Its code, without secrets.
    """

    position: int
    last: int
    label: str
    title: str
    word: str
    wave: int
    leads_to_score: bool = True
    has_score: bool = False
    only_imports: bool = False
    source: str = ""


@record
class CellEdge:
    """What one cell leaves for another. `source` and `target` are positions.

    Attributes:
        variables: The variables and functions, and the files that the one writes and the other reads.
        imports: The names that it has only imported.
    """

    source: int
    target: int
    variables: tuple[str, ...]
    imports: tuple[str, ...] = ()


@record
class CellGraph:
    """A notebook or script as a graph. Its nodes are in the order in which they run."""

    nodes: tuple[CellNode, ...] = ()
    edges: tuple[CellEdge, ...] = ()

    @property
    def waves(self) -> list[list[int]]:
        """The positions of its nodes, wave by wave."""
        count = 1 + max((node.wave for node in self.nodes), default=-1)
        return [[node.position for node in self.nodes if node.wave == wave] for wave in range(count)]

    def node_at(self, number: int | None) -> CellNode | None:
        """Return the node of a cell's position, or of any line of a script; None if there is none."""
        if number is None:
            return None
        return next((node for node in self.nodes if node.position <= number <= node.last), None)
