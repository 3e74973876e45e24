"""Finds in the user's text the statements above which a line can go, and the lists of columns."""

from __future__ import annotations

import ast
import zlib
from collections import Counter
from collections.abc import Iterable, Iterator, Mapping, Sequence
from typing import NamedTuple

from hexdag_lab.core.dag.code.slicing import leading_to, read_by
from hexdag_lab.core.dag.code.syntax import lines_of, name_nodes
from hexdag_lab.core.dag.regions import RegionKey
from hexdag_lab.judge.built_in_agents.tuner.reading import called_name, nodes_in, statements_in

Regions = Mapping[RegionKey, str]
_PREDICTIONS = ("predict", "predict_proba", "decision_function")


class ColumnList(NamedTuple):
    """A list of texts in the user's code.

    Attributes:
        key: What it is known by in other versions of the code.
        variable: The name that it is assigned to; else "".
        is_dropped: Whether it names what the model does not get.
    """

    key: str
    region: RegionKey
    node: ast.List | ast.Tuple
    names: tuple[str, ...]
    variable: str
    is_dropped: bool


def keyed_statements(text: str) -> dict[str, ast.stmt]:
    """Return the statements that begin a line and use a variable, outside loops. A key survives edits of the others."""
    lines = lines_of(text)
    seen = Counter[str]()
    statements = {}
    for node in _outside_loops(statements_in(text)):
        line = lines[node.lineno - 1]
        begins_line = node.col_offset == len(margin_of(line)) and not line.lstrip().startswith(("%", "!"))
        if begins_line and any(name_nodes(node)):
            statements[_key(ast.unparse(node), seen)] = node
    return statements


def _outside_loops(body: Iterable[ast.stmt]) -> Iterator[ast.stmt]:
    for node in body:
        if isinstance(node, ast.FunctionDef | ast.ClassDef | ast.With | ast.If):
            yield from _outside_loops(node.body)
        else:
            yield node


def _key(text: str, seen: Counter[str]) -> str:
    seen[text] += 1
    return f"{zlib.crc32(text.encode()):x}-{seen[text]}"


def margin_of(line: str) -> str:
    """Return the indentation of a line."""
    return line[: len(line) - len(line.lstrip(" \t"))]


def quotation_mark(regions: Regions) -> str:
    """Return the mark in which the user writes the names of columns."""
    text = "".join(regions.values())
    return "'" if text.count("['") > text.count('["') else '"'


def column_lists(regions: Regions) -> list[ColumnList]:
    """Return the lists that have only texts and the columns of encoders. A tuple must be dropped, or have a name."""
    nodes = [node for text in regions.values() for node in nodes_in(text)]
    dropped = {part for node in nodes for argument in _left_out_by(node) for part in ast.walk(argument)}
    dropped_variables = {node.id for node in dropped if isinstance(node, ast.Name)}
    variables = {node.value: ast.unparse(node.targets[0]) for node in nodes if isinstance(node, ast.Assign)}
    seen = Counter[str]()
    lists = []
    for region, text in regions.items():
        for node in nodes_in(text):
            if not isinstance(node, ast.List | ast.Tuple):
                continue
            names = tuple(filter(None, map(text_in, node.elts)))
            variable = variables.get(node, "")
            is_dropped = node in dropped or variable in dropped_variables
            groups = 0 if is_dropped else sum(isinstance(item, ast.Starred) for item in node.elts)
            if 0 < len(names) == len(node.elts) - groups and (isinstance(node, ast.List) or variable or is_dropped):
                lists.append(ColumnList(_key(repr(names), seen), region, node, names, variable, is_dropped))
    return lists


def assigned_columns(regions: Regions) -> set[str]:
    """Return the columns that the code makes, also below a site, where an earlier search may have put them."""
    subscripts = (node for text in regions.values() for node in nodes_in(text) if isinstance(node, ast.Subscript))
    return {text_in(node.slice) for node in subscripts if isinstance(node.ctx, ast.Store)}


def text_in(node: ast.expr) -> str:
    """Return the text that an expression spells out; else ""."""
    return node.value if isinstance(node, ast.Constant) and isinstance(node.value, str) else ""


def _left_out_by(node: ast.AST) -> list[ast.expr]:
    match node:
        case ast.Call(func=ast.Attribute(attr="drop" | "difference")):
            return dropped_by(node)
        case ast.comprehension(ifs=[ast.Compare(ops=[ast.NotIn()], comparators=others)]):
            return others
    return []


def dropped_by(call: ast.Call) -> list[ast.expr]:
    """Return the argument of a `drop` that has the names."""
    return [*call.args[:1], *(keyword.value for keyword in call.keywords if keyword.arg in ("columns", "labels"))]


def whole_uses(statement: ast.stmt) -> list[str]:
    """Return the variables of which a statement uses more than a column."""
    subscripts = (node for node in ast.walk(statement) if isinstance(node, ast.Subscript))
    of_columns = {node.value for node in subscripts if text_in(node.slice) and not isinstance(node.ctx, ast.Del)}
    names = (node for node in name_nodes(statement) if isinstance(node.ctx, ast.Load) and node not in of_columns)
    return list(dict.fromkeys(node.id for node in names))


def predictions_of_new_rows(later: Sequence[ast.stmt]) -> Iterator[tuple[str, set[str]]]:
    """Yield each prediction below the score for rows that are read or typed there, and the functions that they pass."""
    for index, statement in enumerate(later):
        for call in _calls_in([statement]):
            if called_name(call) not in _PREDICTIONS or not call.args:
                continue
            statements = [*later[:index], *_steps_before(call, statement), ast.Expr(call.args[0])]
            leading = [statements[number] for number in leading_to(statements, len(statements) - 1)]
            if any(_makes_rows(node) for part in leading for node in ast.walk(part)):
                yield ast.unparse(call), read_by(leading) | set(map(called_name, _calls_in(leading)))


def _steps_before(call: ast.Call, block: ast.AST) -> Iterator[ast.stmt]:
    """The statements above a call within its function, loop or branch."""
    for child in ast.iter_child_nodes(block):
        if call in ast.walk(child):
            yield from _steps_before(call, child)
            return
        if isinstance(child, ast.stmt):
            yield child


def _calls_in(statements: Iterable[ast.stmt]) -> Iterator[ast.Call]:
    return (node for statement in statements for node in ast.walk(statement) if isinstance(node, ast.Call))


def _makes_rows(node: ast.AST) -> bool:
    match node:
        case ast.Call():
            return called_name(node).startswith("read_")
        case ast.Dict() | ast.List(elts=[ast.List(), *_]):
            return True
        case ast.List(elts=[_, _, *_] as items) | ast.Tuple(elts=[_, _, *_] as items):
            return all(isinstance(item, ast.Constant) and not text_in(item) for item in items)
    return False
