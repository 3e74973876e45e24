"""Rewrites the user's syntax trees to call `hooks`. Lines and columns stay, so tracebacks show the original code."""

from __future__ import annotations

import ast
import copy
import re
from functools import lru_cache
from typing import Any

from hexdag_lab.core.dag.code.slicing import bound_by, changed_by
from hexdag_lab.core.dag.code.syntax import attribute_chain, copy_tree
from hexdag_lab.judge.plain_files.rows.units import is_half
from hexdag_lab.judge.plain_files.source.cells import CellStatement

from . import hooks
from .spellings import (
    MEANS,
    callee_name,
    counted_comparison,
    errors_within_sum,
    is_written_out,
    may_be_rows,
    may_count,
    operand_of,
    operand_of_mean,
    spelled_metric,
    summed_errors,
    written_fractions,
)

MAX_CALL_LENGTH = 90
MAX_CACHED_STATEMENTS = 2_000

_COMPILING_DECORATOR = re.compile(r"\b(n?jit|(gu)?vectorize|jitclass|cfunc|script|compile|tf\.function)\b")
_PLAIN_BUILTINS = {"abs", "float", "int", "isinstance", "len", "max", "min", "print", "range", "str", "super"}
_ORDERINGS = {ast.Lt: "lt", ast.LtE: "le", ast.Gt: "gt", ast.GtE: "ge"}
_DIVISIONS = {ast.Div: "truediv", ast.FloorDiv: "floordiv"}


@lru_cache(MAX_CACHED_STATEMENTS)  # each fold runs the same ones
def instrument_statement(statement: CellStatement, *, traces_assignments: bool = False) -> CellStatement:
    """Return a statement that calls the hooks."""
    node = instrument(copy_tree(statement.node), statement.filename, traces_assignments=traces_assignments)
    return statement._replace(node=node)


def instrument[Tree: ast.AST](tree: Tree, file: str, *, traces_assignments: bool = False) -> Tree:
    """Let a tree call the hooks. It is changed in place."""
    rewritten: Tree = _Instrumenter(file, traces_assignments).visit(tree)
    return ast.fix_missing_locations(rewritten)


def site_text(node: ast.expr | ast.stmt) -> str:
    """Return some code as a `CallSite` has it."""
    text = ast.unparse(node)
    if len(text) <= MAX_CALL_LENGTH:
        return text
    start = text[: MAX_CALL_LENGTH - 4]
    start = start[: start.rfind(", ") + 2] if ", " in start else start
    return f"{start}…{')' * (start.count('(') - start.count(')'))}"


class _Instrumenter(ast.NodeTransformer):
    def __init__(self, file: str, traces_assignments: bool) -> None:
        self._file = file
        self._traces_assignments = traces_assignments
        self._scopes: list[str] = []
        self._unused: ast.expr | None = None
        self._formulas: dict[ast.expr, tuple[ast.expr, str, str]] = {}
        self._summed: dict[ast.expr, str] = {}
        self._conditions: set[ast.AST] = set()

    def _site(self, node: ast.expr | ast.stmt) -> ast.expr:
        end = (node.end_lineno or 0, node.end_col_offset or 0)
        return _constant((site_text(node), _outline(node), self._file, node.lineno, end, node is self._unused))

    def visit(self, node: ast.AST) -> Any:
        if not (self._traces_assignments and isinstance(node, ast.Assign | ast.AugAssign | ast.AnnAssign | ast.Expr)):
            return super().visit(node)
        names = tuple(sorted(bound_by(node) | changed_by(node)))
        if not names:
            return super().visit(node)
        report = ast.Expr(_hook("assigned", node, self._site(node), _constant(names)))
        return ast.copy_location(ast.If(_constant(True), [super().visit(node), report], []), node)

    def visit_FunctionDef(self, node: ast.FunctionDef | ast.AsyncFunctionDef | ast.ClassDef) -> ast.AST:
        """Instrument the body of a function or class. A function also gets a hook that reports its start."""
        if any(_COMPILING_DECORATOR.search(ast.unparse(decorator)) for decorator in node.decorator_list):
            return node  # Numba and its like cannot compile our hooks
        self._scopes.append(node.name)
        node.body = [self.visit(statement) for statement in node.body]
        if not isinstance(node, ast.ClassDef):
            start = _hook("function_starts", node, _constant(self._file), _constant(".".join(self._scopes)))
            node.body.insert(ast.get_docstring(node) is not None, ast.Expr(start))
        self._scopes.pop()
        return node

    visit_AsyncFunctionDef = visit_ClassDef = visit_FunctionDef

    def visit_AnnAssign(self, node: ast.AnnAssign) -> ast.AST:
        if node.value is not None:  # dataclasses read the annotation's text
            node.value = self.visit(node.value)
        return node

    def visit_Expr(self, node: ast.Expr) -> ast.AST:
        self._unused = node.value
        return self.generic_visit(node)

    def visit_For(self, node: ast.For | ast.comprehension) -> ast.AST:
        is_listed = is_written_out(node.iter)
        self.generic_visit(node)
        if not getattr(node, "is_async", False):
            node.iter = _hook("loop", node.iter, node.iter, _constant(is_listed))
        return node

    visit_comprehension = visit_For

    def visit_If(self, node: ast.If | ast.While | ast.Assert) -> ast.AST:
        if not (isinstance(node, ast.If) and any(map(may_count, [*node.body, *node.orelse]))):
            self._conditions.update(ast.walk(node.test))
        return self.generic_visit(node)

    visit_While = visit_Assert = visit_If

    def visit_AugAssign(self, node: ast.AugAssign) -> ast.AST:
        if isinstance(node.op, ast.Add):
            self._summed.update(summed_errors(node.value))
        if not (isinstance(node.op, ast.Div) and isinstance(node.target, ast.Name) and may_be_rows(node.value)):
            return self.generic_visit(node)
        site = self._site(node)
        total = ast.copy_location(ast.Name(node.target.id, ast.Load()), node.target)
        divided = _hook("quotient", node, site, _constant("itruediv"), total, self.visit(node.value))
        return ast.copy_location(ast.Assign([node.target], divided), node)

    def visit_JoinedStr(self, node: ast.JoinedStr) -> ast.AST:
        fractions = [(self._site(node), total, rows) for total, rows in written_fractions(node)]
        self.generic_visit(node)
        for site, total, rows in fractions:
            rows.value = _hook("out_of", rows.value, site, copy.copy(total), rows.value)
        return node

    def visit_ExceptHandler(self, node: ast.ExceptHandler) -> ast.AST:
        catches_all = node.type is None or "BaseException" in ast.unparse(node.type)
        self.generic_visit(node)
        if catches_all:
            node.body.insert(0, ast.Expr(_hook("catches_all", node)))
        return node

    def visit_Call(self, node: ast.Call) -> ast.AST:
        """Route a call through the `call` hook, and add the hooks for a mean or a square root."""
        site = self._site(node)
        takes_root = callee_name(node) == "sqrt" and len(node.args) == 1
        is_formula = self._find_formula(node)
        self._summed.update(errors_within_sum(node))
        takes_mean = not is_formula and operand_of(node, *MEANS) is not None
        self.generic_visit(node)
        if takes_mean and node.args:
            node.args = [_hook("averaged", node, site, *node.args)]
        elif takes_mean and isinstance(node.func, ast.Attribute):
            node.func.value = _hook("averaged", node, site, node.func.value)
        if takes_root:
            node.args = [_hook("root", node, *node.args)]
        is_builtin = isinstance(node.func, ast.Name) and node.func.id in _PLAIN_BUILTINS
        if not is_builtin and callee_name(node) not in ("Lab", "improve"):  # `attempt` must still see ours
            node.func = _hook("call", node, site, node.func)
        return node

    def visit_Subscript(self, node: ast.Subscript) -> ast.AST:
        if not isinstance(node.ctx, ast.Load) or isinstance(node.slice, ast.Constant):
            return self.generic_visit(node)
        site = self._site(node)
        self.generic_visit(node)
        node.value = _hook("Selecting", node, site, node.value)
        return node

    def visit_Compare(self, node: ast.Compare) -> ast.AST:
        """Replace a comparison by a hook if it is part of a hand-written metric, or orders two values."""
        counted = None if node in self._conditions or node in self._formulas else counted_comparison(node)
        site = self._site(node) if counted else None
        self.generic_visit(node)
        if node in self._formulas:
            return self._formula(node, node.left, node.comparators[0])
        if counted and site:
            return _hook("terms", node, site, *map(_constant, counted), node.left, node.comparators[0])
        if len(node.ops) == 1 and type(node.ops[0]) in _ORDERINGS:
            return _hook("compare", node, _constant(_ORDERINGS[type(node.ops[0])]), node.left, node.comparators[0])
        return node

    def visit_BinOp(self, node: ast.BinOp) -> ast.AST:
        """Add hooks to arithmetic that may be part of a hand-written metric: a difference, quotient or root."""
        divides = not self._find_formula(node) and type(node.op) in _DIVISIONS and may_be_rows(node.right)
        site = self._site(node) if divides or node in self._summed else None
        self.generic_visit(node)
        if node in self._formulas:
            return self._formula(node, node.left, node.right)
        if site and divides:
            return _hook("quotient", node, site, _constant(_DIVISIONS[type(node.op)]), node.left, node.right)
        if site:
            return _hook("terms", node, site, _constant(self._summed[node]), _constant("sub"), node.left, node.right)
        if isinstance(node.op, ast.Pow) and is_half(node.right):
            node.left = _hook("root", node, node.left)
        return node

    def _find_formula(self, node: ast.expr) -> bool:
        averaged = operand_of_mean(node)
        spelled = None if averaged is None else spelled_metric(averaged)
        if spelled is not None:
            operands, metric, operation = spelled
            self._formulas[operands] = (self._site(node), metric, operation)
        return spelled is not None

    def _formula(self, node: ast.expr, left: ast.expr, right: ast.expr) -> ast.expr:
        site, metric, operation = self._formulas[node]
        return _hook("formula", node, site, _constant(metric), _constant(operation), left, right)


def _constant(value: Any) -> ast.expr:
    return ast.Constant(value)


def _hook(name: str, place: ast.AST, *arguments: ast.expr) -> ast.expr:
    function = ast.Attribute(ast.Name(hooks.NAME, ast.Load()), name, ast.Load())
    return ast.copy_location(ast.Call(function, list(arguments), []), place)


def _outline(node: ast.AST) -> str:
    if not isinstance(node, ast.Call):
        return "…"
    function = ".".join(attribute_chain(node.func)) or f"….{callee_name(node)}"
    arguments = [_outline_of_argument(argument) for argument in node.args]
    return f"{function}({', '.join(arguments)})"


def _outline_of_argument(node: ast.expr) -> str:
    return ".".join(attribute_chain(node)) or "…"
