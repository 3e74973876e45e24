"""Makes the `CellGraph` of a notebook or script. Nothing runs for it."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterable, Mapping, Sequence
from textwrap import dedent

from hexdag_lab.core.base.errors import Refused
from hexdag_lab.core.dag.cell_graph import CellEdge, CellGraph, CellNode
from hexdag_lab.core.dag.cells import is_notebook, place
from hexdag_lab.core.dag.code.secrets import masked_code
from hexdag_lab.core.evidence.file_check import MainScore
from hexdag_lab.judge.plain_files.source.cells import CellStatement, PlainFile
from hexdag_lab.judge.plain_files.source.waves.dependencies import NameSource, depended_on, sources_of

from .blocks import CodeBlock, blocks_of
from .titles import name_block


def cell_graph(file: PlainFile, score: MainScore | None = None, headings: Mapping[int, str] | None = None) -> CellGraph:
    """Return the graph of some code. It is empty for a script that is not Python."""
    try:
        blocks = blocks_of(file)
        statements = [statement for block in blocks for statement in block.statements]
        sources = sources_of([statement.node for statement in statements])
    except Refused, RecursionError:  # the latter for a sum of a thousand terms
        return CellGraph()
    positions = [block.position for block in blocks for _ in block.statements]
    scoring = [index for index, statement in enumerate(statements) if _computes(statement, score)]
    leading = depended_on(sources, scoring or range(len(statements)))
    edges = _edges(range(len(statements)), sources, positions)
    edges_to_score = _edges(sorted(leading), sources, positions)

    waves: dict[int, int] = {}
    nodes = []
    for block in blocks:
        position = block.position
        waves[position] = 1 + max((waves[edge.source] for edge in edges if edge.target == position), default=-1)
        handed_on = [name for edge in edges_to_score if edge.source == position for name in edge.variables]
        title, word = name_block(block, (headings or {}).get(position, ""), handed_on)
        node = CellNode(
            position=position,
            last=block.last,
            label=_label(file, block),
            title=title,
            word=word,
            wave=waves[position],
            leads_to_score=any(positions[index] == position for index in leading),
            has_score=any(positions[index] == position for index in scoring),
            only_imports=block.only_imports,
            source=masked_code(block.text if is_notebook(file.name) else dedent(block.text)),
        )
        nodes.append(node)
    return CellGraph(tuple(nodes), edges)


def _computes(statement: CellStatement, score: MainScore | None) -> bool:
    if score is None or score.line is None:
        return False
    return score.cell in (None, statement.cell) and statement.first <= score.line <= statement.last


def _edges(
    readers: Iterable[int], sources: Sequence[Sequence[NameSource]], positions: Sequence[int]
) -> tuple[CellEdge, ...]:
    """Join what some statements read from other blocks. `positions` has the block of each statement."""
    between: dict[tuple[int, int], list[NameSource]] = defaultdict(list)
    for index in readers:
        for source in sources[index]:
            if positions[source.statement] != positions[index]:
                between[positions[source.statement], positions[index]].append(source)
    edges = []
    for (source_position, target_position), read in sorted(between.items()):
        variables = dict.fromkeys(source.name for source in read if not source.is_import)
        imports = dict.fromkeys(source.name for source in read if source.is_import)
        edges.append(CellEdge(source_position, target_position, tuple(variables), tuple(imports)))
    return tuple(edges)


def _label(file: PlainFile, block: CodeBlock) -> str:
    prompt = dict(file.prompts).get(block.position)
    return place(file.name, block.position) if prompt is None else f"[{prompt}]"
