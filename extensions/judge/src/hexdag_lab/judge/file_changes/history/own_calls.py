"""Tells the user's statements from ours, such as `report = hx.check()` and `print(report)`, which no run makes."""

from __future__ import annotations

import ast
import re
from collections.abc import Iterable, Mapping
from typing import NamedTuple

from hexdag_lab.core.dag.cells import statements_of
from hexdag_lab.core.dag.code.own_code import THIS, package_of
from hexdag_lab.core.dag.code.slicing import bound_by
from hexdag_lab.core.dag.code.syntax import (
    attribute_chain,
    first_line,
    has_no_effect,
    name_nodes,
    run_at_once,
    string_of,
)

ENTRY_POINTS = frozenset({"Lab", "check", "history", "improve"})  #: calls that are skipped while a file runs
_OUR_MAGIC = re.compile(
    r"get_ipython\(\)\.(run_line_magic\('(re|un)?load_ext', 'hexdag_lab'\)"
    r"|system\('\s*(hexdag-lab|python3? -m hexdag_lab)\b.*"
    r"|\w+\('(pip|uv)(', '| )(pip )?install( -[\w-]+)* [\"']?hexdag[-_]lab\S*( -[\w-]+)*'\))"
)


class SortedCell(NamedTuple):
    """The statements of a cell.

    Attributes:
        user_statements: Without prose, such as docstrings. A cell that is not Python is one text.
        our_lines: The numbers of the lines that have only statements of ours.
    """

    user_statements: list[ast.stmt]
    our_lines: frozenset[int]


def sort_cells(cells: Mapping[int, str]) -> dict[int, SortedCell]:
    """Return the statements of each cell. Which names are ours depends on the cells above."""
    sorter = _Sorter()
    return {number: sorter.sort(text) for number, text in cells.items()}


class _Sorter:
    def __init__(self) -> None:
        self._imported = {"hx", THIS}  # the import may stand in a cell that the user has deleted since
        self._results: set[str] = set()
        self._our_lines: set[int] = set()
        self._user_lines: set[int] = set()

    def sort(self, text: str) -> SortedCell:
        try:
            statements = statements_of(text)
        except SyntaxError, ValueError, RecursionError:
            return SortedCell([ast.Expr(ast.Constant(text.strip()), lineno=1, col_offset=0)], frozenset())
        self._our_lines = set()
        self._user_lines = set()
        user_statements = self._keep_user_statements(statements)
        return SortedCell(user_statements, frozenset(self._our_lines - self._user_lines))

    def _keep_user_statements(self, statements: Iterable[ast.stmt]) -> list[ast.stmt]:
        """Return the statements without bare strings and without ours, and note the lines of ours."""
        user_statements = []
        for node in statements:
            if isinstance(node, ast.Expr) and string_of(node.value) is not None:
                continue
            if self._strip(node):
                self._our_lines.update(_lines(node))
            else:
                user_statements.append(node)
        return user_statements

    def _strip(self, node: ast.stmt) -> bool:
        """Take what is ours out of a statement. Return whether nothing is left."""
        is_main = isinstance(node, ast.FunctionDef) and node.name == "main"
        if isinstance(node, ast.If | ast.FunctionDef) and (is_main or has_no_effect(node)):
            node.body = self._keep_user_statements(node.body)
            return not (node.body or is_main)
        is_ours = self._strip_import(node) if isinstance(node, ast.Import | ast.ImportFrom) else self._is_ours(node)
        if not is_ours:
            self._imported -= bound_by(node)
            self._results -= bound_by(node)
            self._user_lines.update(_lines(node))
        return is_ours

    def _strip_import(self, node: ast.Import | ast.ImportFrom) -> bool:
        module = node.module if isinstance(node, ast.ImportFrom) else None
        ours = [alias for alias in node.names if package_of(module or alias.name) == THIS]
        self._imported |= {alias.asname or package_of(alias.name) for alias in ours}
        node.names = [alias for alias in node.names if alias not in ours]
        return not node.names

    def _is_ours(self, node: ast.stmt) -> bool:
        """Whether a statement calls this library or uses a result of it. Notes the names that it binds."""
        if isinstance(node, ast.FunctionDef | ast.AsyncFunctionDef | ast.ClassDef):
            return False
        chains = [attribute_chain(part.func) for part in run_at_once(node) if isinstance(part, ast.Call)]
        calls_us = any(chain and chain[0] in self._imported and chain[-1] in ENTRY_POINTS for chain in chains)
        read = _global_names(node) & self._results
        if calls_us or read - bound_by(node):  # the user may use the name `report` for something else
            self._results |= bound_by(node)
            return True
        return ("get_ipython",) in chains and _OUR_MAGIC.fullmatch(ast.unparse(node)) is not None


def _global_names(node: ast.stmt) -> set[str]:
    """Return the names that a statement uses at once. In `[lab for lab in labels]`, `lab` is a local one."""
    parts = list(run_at_once(node))
    targets = [part.target for part in parts if isinstance(part, ast.comprehension)]
    local = {name.id for name in name_nodes(*targets)}
    return {part.id for part in parts if isinstance(part, ast.Name)} - local


def _lines(node: ast.stmt) -> range:
    return range(first_line(node), (node.end_lineno or node.lineno) + 1)
