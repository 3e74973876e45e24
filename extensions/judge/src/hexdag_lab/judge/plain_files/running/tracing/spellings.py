"""Recognises the ways in which code spells out a metric, or may count one by hand."""

from __future__ import annotations

import ast
import re
from collections.abc import Iterator

MEANS = ("average", "fmean", "mean")
MIN_WRITTEN_ROWS = 10  #: a smaller divisor in the code is no number of rows
_COMPARISONS = {ast.Eq: ("accuracy_score", "eq"), ast.NotEq: ("zero_one_loss", "ne")}
_FRACTION_BAR = re.compile(r" ?/ ?| (out )?of ")


def callee_name(node: ast.Call) -> str:
    """Return the last name of what is called."""
    return str(getattr(node.func, "attr", None) or getattr(node.func, "id", ""))


def operand_of(node: ast.expr, *functions: str) -> ast.expr | None:
    """Return `x` of `f(x)`, `np.f(x)` or `x.f()`."""
    if not isinstance(node, ast.Call) or callee_name(node) not in functions or node.keywords or len(node.args) > 1:
        return None
    operand = node.args[0] if node.args else getattr(node.func, "value", None)
    return None if isinstance(operand, ast.Starred) else operand


def operand_of_mean(node: ast.expr) -> ast.expr | None:
    """Return `x` of `mean(x)` or `sum(x) / len(y)`."""
    match node:
        case ast.BinOp(left=total, op=ast.Div(), right=ast.Call(func=ast.Name(id="len"))):
            return operand_of(total, "sum")
    return operand_of(node, "mean")


def spelled_metric(node: ast.expr) -> tuple[ast.expr, str, str] | None:
    """Return the operation on labels and predictions within what is averaged, the metric, and the operator."""
    difference = operand_of(node, "square")
    metric = "mean_squared_error"
    match operand_of(node, "float") or node:
        case ast.Compare(ops=[ast.Eq()]) as comparison:
            return comparison, "accuracy_score", "eq"
        case ast.Compare(ops=[ast.NotEq()]) as comparison:
            return comparison, "zero_one_loss", "ne"
        case ast.BinOp(left=base, op=ast.Pow(), right=ast.Constant(value=2)):
            difference = base
        case ast.Call(func=ast.Attribute(value=base, attr="pow"), args=[ast.Constant(value=2)]):
            difference = base
        case _ if difference is None:
            difference = operand_of(node, "abs", "absolute")
            metric = "mean_absolute_error"
    if isinstance(difference, ast.BinOp) and isinstance(difference.op, ast.Sub):
        return difference, metric, "sub"
    return None


# -- counts by hand. A hook costs time in each turn of an inner loop, so only what may be counted gets one.


def counted_comparison(node: ast.Compare) -> tuple[str, str] | None:
    """Return the metric and the operator if a comparison may be one of predictions and labels."""
    if len(node.ops) > 1:
        return None
    for side in (node.left, *node.comparators):
        if isinstance(side, ast.Constant) or operand_of(side, "len", "type") is not None:
            return None
    return _COMPARISONS.get(type(node.ops[0]))


def may_count(statement: ast.stmt) -> bool:
    """Return whether a statement in a branch of an `if` may note a hit or a miss."""
    match statement:
        case ast.AugAssign(op=ast.Add()) | ast.Continue():
            return True
        case ast.Assign(value=ast.BinOp(op=ast.Add()) | ast.Constant(value=0 | 1)):
            return True
        case ast.Expr(ast.Call(func=ast.Attribute(attr="append"))):
            return True
    return False


def may_be_rows(divisor: ast.expr) -> bool:
    """Return whether a divisor may be a number of rows."""
    if isinstance(divisor, ast.Constant):
        return isinstance(divisor.value, int | float) and divisor.value >= MIN_WRITTEN_ROWS
    return not isinstance(divisor, ast.JoinedStr)  # a part of a path


def summed_errors(term: ast.expr) -> dict[ast.expr, str]:
    """Return the difference within a term that is a squared or an absolute error, with its metric."""
    if isinstance(term, ast.GeneratorExp | ast.ListComp):
        term = term.elt
    match spelled_metric(term):
        case ast.BinOp() as difference, metric, _:
            return {difference: metric}
    return {}


def errors_within_sum(call: ast.Call) -> dict[ast.expr, str]:
    """Return the same for what a call sums, averages or collects."""
    term = operand_of(call, "append", "sum", *MEANS)
    return {} if term is None else summed_errors(term)


def is_written_out(items: ast.expr) -> bool:
    """Return whether the code lists the items of a loop, also within `zip` or `enumerate`."""
    if isinstance(items, ast.Call) and callee_name(items) in ("enumerate", "zip"):
        return any(map(is_written_out, items.args))
    return isinstance(items, ast.Tuple | ast.List)


def written_fractions(text: ast.JoinedStr) -> Iterator[tuple[ast.Name, ast.FormattedValue]]:
    """Yield both numbers of each `{hits}/{n}` in an f-string, unless it also divides, and so tells its units."""
    if any(isinstance(node, ast.Div) for node in ast.walk(text)):
        return
    for parts in zip(text.values, text.values[1:], text.values[2:], strict=False):
        match parts:
            case ast.FormattedValue(value=ast.Name() as total), ast.Constant(str(bar)), ast.FormattedValue() as rows:
                if _FRACTION_BAR.fullmatch(bar):
                    yield total, rows
