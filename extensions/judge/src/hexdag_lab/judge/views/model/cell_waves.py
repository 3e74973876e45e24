"""The user's cells in waves, as static/waves/cell_waves.tsx draws them."""

from __future__ import annotations

from hexdag_lab.core.base.safe_text import python_lines, safe_line, visible
from hexdag_lab.core.dag.cell_graph import CellNode
from hexdag_lab.judge.plain_files.source.waves.marks import MarkedCells
from hexdag_lab.views.model.cell_waves_data import CellEdgeData, CellNodeData, CellWavesData, NodeProgress
from hexdag_lab.views.model.evidence import metric_name

MAX_SOURCE_LINES = 200


def cell_waves_data(cells: MarkedCells, running: int | None = None) -> CellWavesData:
    """Return the picture of a file.

    Args:
        cells: Its graph and its marks.
        running: While it runs, the position of the cell that does, or a script's line; 0 before the first.
    """
    graph = cells.graph
    with_progress = zip(graph.nodes, _progress(cells, running), strict=True)
    nodes = [_node_data(cells, node, progress) for node, progress in with_progress]
    edges: list[CellEdgeData] = [
        {"source": edge.source, "target": edge.target, "variables": list(map(safe_line, edge.variables))}
        for edge in graph.edges
        if edge.variables  # nearly every cell needs the imports
    ]
    return {"nodes": nodes, "edges": edges, "metric": safe_line(metric_name(cells.metric))}


def _progress(cells: MarkedCells, running: int | None) -> list[NodeProgress]:
    """Whether each node is done, running or waiting, while the cell at `running` is executed."""
    nodes = cells.graph.nodes
    if running is None:
        return ["done"] * len(nodes)
    current = cells.graph.node_at(running)
    if current is None:  # before the first, or in a call of ours
        return ["done" if node.last < running else "waiting" for node in nodes]
    index = nodes.index(current)
    done: list[NodeProgress] = ["done"] * index
    waiting: list[NodeProgress] = ["waiting"] * (len(nodes) - index - 1)
    return [*done, "running", *waiting]


def _node_data(cells: MarkedCells, node: CellNode, progress: NodeProgress) -> CellNodeData:
    problems = cells.problems_in(node)
    data: CellNodeData = {
        "position": node.position,
        "label": node.label,
        "title": node.title,
        "wave": node.wave,
        "progress": progress,
        "leads_to_score": node.leads_to_score,
        "has_score": node.has_score,
        "only_imports": node.only_imports,
        "is_changed": cells.is_changed(node),
        "problems": [safe_line(finding.text) for finding in problems],
        "source": "\n".join(map(visible, python_lines(node.source)[:MAX_SOURCE_LINES])),
    }
    if problems:
        data["mark"] = "failed" if problems[0].state == "failed" else "warned"
    return data
