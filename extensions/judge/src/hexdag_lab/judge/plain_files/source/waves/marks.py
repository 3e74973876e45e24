"""`MarkedCells`: the graph of a file with what a check has found in each cell, and all that as one line of text."""

from __future__ import annotations

from collections.abc import Collection, Mapping, Sequence
from itertools import groupby
from pathlib import Path
from typing import NamedTuple

from hexdag_lab.core.base.safe_text import safe_line
from hexdag_lab.core.dag.cell_graph import CellGraph, CellNode
from hexdag_lab.core.dag.cells import Prompts
from hexdag_lab.core.evidence.file_check import FileCheck
from hexdag_lab.core.evidence.finding import MARKS, Finding, worst_first
from hexdag_lab.judge.plain_files.source.cells import PlainFile

from .graph import cell_graph
from .titles import headings_of

MAX_LINE_LENGTH = 110


class MarkedCells(NamedTuple):
    """What the picture of a file shows.

    Attributes:
        file: Its name. Findings in its modules mark no cell.
        changed: The cells that differ from the base, by position; in a script, any of their lines.
        metric: The name of the score; may be empty.
    """

    file: str
    graph: CellGraph
    findings: Sequence[Finding] = ()
    changed: Collection[int] = ()
    metric: str = ""

    def problems_in(self, node: CellNode) -> tuple[Finding, ...]:
        """Return the failed and warned findings of a node, the worst first."""
        problems = (finding for finding in self.findings if finding.is_problem and finding.file in ("", self.file))
        return worst_first(problem for problem in problems if self.graph.node_at(problem.cell or problem.line) is node)

    def is_changed(self, node: CellNode) -> bool:
        """Return whether a node differs from the base."""
        return any(node.position <= number <= node.last for number in self.changed)

    def line(self, width: int = MAX_LINE_LENGTH) -> str:
        """Return the way to the score, as in "[2] load ─ [4] ratios* ─ [9] scale ✕ ─ [12] AUC"; "" for one cell.

        Cells of one wave are joined by commas. To fit `width`, "…" replaces cells that have no mark."""
        nodes = [node for node in self.graph.nodes if self._is_on_line(node)]
        nodes.sort(key=lambda node: node.wave)
        if len(nodes) < 2:
            return ""
        hidden: list[CellNode] = []
        # The middle goes first, since the two ends say what the line is. Marked cells go last.
        middle = sorted(nodes[1:-1], key=lambda node: abs(nodes.index(node) - len(nodes) / 2))
        for node in sorted(middle, key=self._stands_out):
            if len(self._join(nodes, hidden)) <= width:
                break
            hidden.append(node)
        return self._join(nodes, hidden)

    def _stands_out(self, node: CellNode) -> bool:
        return node.has_score or self.is_changed(node) or bool(self.problems_in(node))

    def _is_on_line(self, node: CellNode) -> bool:
        has_variables = any(edge.variables for edge in self.graph.edges if edge.source == node.position)
        return self._stands_out(node) or (node.leads_to_score and has_variables)

    def _join(self, nodes: Sequence[CellNode], hidden: Sequence[CellNode]) -> str:
        waves = []
        for _, wave in groupby(nodes, key=lambda node: node.wave):
            waves.append(", ".join(self._spell(node) for node in wave if node not in hidden) or "…")
        return " ─ ".join(text for text, _ in groupby(waves))

    def _spell(self, node: CellNode) -> str:
        word = safe_line(self.metric) if node.has_score and self.metric else node.word
        star = "*" if self.is_changed(node) else ""
        marks = [MARKS[finding.state] for finding in self.problems_in(node)[:1]]
        return " ".join([node.label, word + star, *marks])


def mark_cells(
    path: Path,
    cells: Mapping[int, str],
    prompts: Prompts = (),
    check: FileCheck | None = None,
    changed: Collection[int] = (),
) -> MarkedCells:
    """Return the picture of a version of a file. The headings are read from the notebook, if it is still there."""
    score = None if check is None else check.score
    graph = cell_graph(PlainFile(path.name, cells, prompts), score, headings_of(path, cells))
    findings = () if check is None else check.findings
    return MarkedCells(path.name, graph, findings, changed, "" if score is None else score.metric)
