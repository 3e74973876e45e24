"""Finds the statements from the model's creation down to the score."""

from __future__ import annotations

import ast

from hexdag_lab.core.dag.cells import is_notebook
from hexdag_lab.core.dag.code.slicing import bound_by, leading_to
from hexdag_lab.core.dag.code.syntax import ImportStatement
from hexdag_lab.judge.plain_files.running.splitters import Splitter
from hexdag_lab.judge.plain_files.source.cells import CellStatement

from .plain_run import PlainRun


def model_statements(run: PlainRun, splitter: Splitter, score: int) -> range:
    """Return their indexes. They end with the score's cell."""
    statements = run.statements
    end = score + 1
    while end < len(statements) and statements[end].cell == statements[score].cell:
        end += 1
    earliest = fallback = splitter.last_statement + 1
    if splitter.is_cross_validation or earliest > score:  # the model is made first, and then the rows are divided
        fallback = splitter.moment.statement
        earliest = run.data_is_ready(fallback)
    feeding = sorted(
        index for index in leading_to([statement.node for statement in statements], score) if index >= earliest
    )
    training = [index for index in feeding if len(splitter.holdout.train) in run.facts[index].lengths]
    start = next(iter(_creation(run, feeding) or training[-1:]), fallback)
    if splitter.is_cross_validation:
        start = min(start, fallback)
    while start > earliest and _belongs_to_next(run, start - 1):
        start -= 1
    return range(start, end)


def _creation(run: PlainRun, feeding: list[int]) -> list[int]:
    """Return the statements that make a model, and the definitions that these use."""
    making = [index for index in feeding if run.facts[index].models]
    parts = {name for index in making for name in run.facts[index].reads}
    nodes = {index: run.statements[index].node for index in feeding}
    definitions = [index for index, node in nodes.items() if isinstance(node, ast.ClassDef | ast.FunctionDef)]
    return sorted([*making, *(index for index in definitions if bound_by(nodes[index]) & parts)])


def _belongs_to_next(run: PlainRun, index: int) -> bool:
    """Whether a statement is in the cell of the next one, or is an import or a setting right above it in a script."""
    statement, following = run.statements[index : index + 2]
    if is_notebook(run.file.name) or statement.cell != statement.first:
        return statement.cell == following.cell and (is_notebook(run.file.name) or _are_level(statement, following))
    is_setting = isinstance(statement.node, ast.Assign) and not run.facts[index].reads
    is_used = bool(bound_by(statement.node) & run.facts[index + 1].reads)
    is_preamble = isinstance(statement.node, ImportStatement) or (is_setting and is_used)
    return statement.cell == following.cell or (is_preamble and _are_level(statement, following))


def _are_level(statement: CellStatement, following: CellStatement) -> bool:
    return statement.node.col_offset == following.node.col_offset or statement.last == following.first
