"""The units in which a file reports a metric: it may take the root of an error, or turn a share into percent."""

from __future__ import annotations

import ast
from collections.abc import Mapping
from functools import lru_cache
from math import sqrt
from typing import NamedTuple

from hexdag_lab.core.dag.cells import statements_of

_FUNCTIONS = (ast.FunctionDef, ast.AsyncFunctionDef, ast.Lambda)
_CONVERSIONS = ("float", "round")


class Units(NamedTuple):
    """What a file does to the value of a metric before it shows it."""

    is_root: bool = False
    is_percent: bool = False

    def convert(self, value: float) -> float:
        """Return the value of a metric as the file shows it."""
        if self.is_root:
            return sqrt(value)
        return 100 * value if self.is_percent else value

    def label(self, metric: str, keywords: Mapping[str, object]) -> str:
        """Return the name of the score: "root_mean_squared_error"."""
        is_root = self.is_root or not keywords.get("squared", True)  # as scikit-learn took it before 1.6
        return f"root_{metric}" if is_root else metric

    def wrap(self, call: str) -> str:
        """Return the text of a metric's call with the conversion."""
        if self.is_root:
            return f"sqrt({call})"
        return f"100 * {call}" if self.is_percent else call


def names_metric(start: str, label: str) -> bool:
    """Return whether a user means a score. A root may be named by the metric that the file calls."""
    start = start.partition(":")[0]  # the rest names a turn of the user's loop
    return label.startswith((start, f"root_{start}"))


@lru_cache(maxsize=64)  # a loop scores again and again
def units_of(metric: str, source: str, end: tuple[int, int], *, of_quotient: bool = False) -> Units:
    """Return the units of the call, or also the division, that ends at a line and column of a cell or module."""
    try:
        tree = ast.Module(statements_of(source), [])
    except SyntaxError:
        return Units()
    parents = {child: node for node in ast.walk(tree) for child in ast.iter_child_nodes(node)}
    ending = (node for node in parents if isinstance(node, ast.expr) and (node.end_lineno, node.end_col_offset) == end)
    calls = (node for node in ending if isinstance(node, ast.Call) or (of_quotient and _is_division(node)))
    call = next(calls, None)
    if call is None:
        return Units()
    uses = [(use, parents[use]) for use in _uses(call, parents)]
    if metric.endswith("_error") and any(_takes_root(*use) for use in uses):
        return Units(is_root=True)
    return Units(is_percent=bool(uses) and all(_takes_percent(*use) for use in uses))


def _is_division(node: ast.AST) -> bool:
    return isinstance(node, ast.BinOp) and isinstance(node.op, ast.Div)


def _uses(call: ast.AST, parents: dict[ast.AST, ast.AST]) -> list[ast.AST]:
    """Return the call itself, or the reads of the variable that it is assigned to until that gets another value."""
    while isinstance(outer := parents[call], ast.Call) and _name(outer.func) in _CONVERSIONS:
        call = outer
    match outer:
        case ast.Assign(targets=[ast.Name(id=variable)]) | ast.AnnAssign(target=ast.Name(id=variable)):
            scope: ast.AST = outer
        case _:
            return [call]
    while scope in parents and not isinstance(scope, _FUNCTIONS):
        scope = parents[scope]
    names = [node for node in ast.walk(scope) if isinstance(node, ast.Name) and node.id == variable]
    later = [name for name in names if name.lineno > (outer.end_lineno or outer.lineno)]
    last_line = min((name.lineno for name in later if isinstance(name.ctx, ast.Store)), default=None)
    reads = (name for name in later if isinstance(name.ctx, ast.Load))
    return [name for name in reads if last_line is None or name.lineno <= last_line]


def _takes_root(value: ast.AST, parent: ast.AST) -> bool:
    match parent:
        case ast.Call(func=function, args=[argument]):
            return argument is value and _name(function) == "sqrt"
        case ast.BinOp(left=base, op=ast.Pow(), right=exponent):
            return base is value and is_half(exponent)
        case ast.Call(func=function, args=[base, exponent]):
            return base is value and _name(function) in ("pow", "power") and is_half(exponent)
    return False


def _takes_percent(value: ast.AST, parent: ast.AST) -> bool:
    if not isinstance(parent, ast.BinOp) or not isinstance(parent.op, ast.Mult):
        return False
    factor = parent.right if parent.left is value else parent.left
    return isinstance(factor, ast.Constant) and factor.value == 100


def is_half(exponent: ast.AST) -> bool:
    """Return whether an exponent takes the square root."""
    return ast.unparse(exponent) in ("0.5", "1 / 2", "1.0 / 2", "1 / 2.0")


def _name(function: ast.AST) -> str:
    return ast.unparse(function).rpartition(".")[2]
