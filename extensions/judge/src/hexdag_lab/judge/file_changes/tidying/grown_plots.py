"""Finds the plots that draw every column of a list or a table to which a change adds some."""

from __future__ import annotations

import ast
from collections.abc import Iterator, Sequence
from typing import NamedTuple

from hexdag_lab.core.dag.regions import RegionKey

from .code import ParsedCode, called_name

#: They draw something for each column, or for each pair.
_PLOTS = ("pairplot", "scatter_matrix", "PairGrid", "heatmap", "clustermap", "hist", "boxplot", "violinplot", "plot")
#: With these, a plot draws only the columns that the code names.
_CHOOSING = ("x", "y", "vars", "x_vars", "y_vars", "column")
#: Their result still has the new columns.
_KEEPING = (
    "copy", "corr", "abs", "drop", "dropna", "fillna", "sample", "head", "select_dtypes", "isna", "isnull", "tolist",
    "list", "enumerate", "sorted", "train_test_split",
)  # fmt: skip


class GrownPlot(NamedTuple):
    """A plot that now has more columns. `variable` is the list or table that the change has added them to."""

    key: RegionKey
    line: int
    variable: str


def grown_plots(before: Sequence[ParsedCode], after: Sequence[ParsedCode]) -> Iterator[GrownPlot]:
    """Yield each of the user's statements that draws more than it did."""
    old = [statement for text in before for statement in text.statements]
    known = set(map(ast.dump, old))
    grown: dict[str, str] = {}
    for text in after:
        for statement in text.statements:
            is_original = ast.dump(statement) in known
            if is_original and (variable := _drawn_by(statement, grown)):
                yield GrownPlot(text.key, statement.lineno, variable)
            _follow(statement, grown)
            if not is_original:
                grown |= {name: name for name in _extended_by(statement, old)}


def _extended_by(statement: ast.stmt, old: Sequence[ast.stmt]) -> Iterator[str]:
    """Yield the names of the frames or lists to which a new statement adds columns."""
    match statement:
        case ast.Assign(targets=[ast.Subscript(value=ast.Name(frame)) as column]):
            targets = (target for other in old if isinstance(other, ast.Assign) for target in other.targets)
            if ast.dump(column) not in map(ast.dump, targets):
                yield frame
        case ast.Assign(targets=[ast.Name(name)], value=value):
            earlier = (other.value for other in old if isinstance(other, ast.Assign) and _assigns(other, name))
            if any(_has_longer_list(value, other) for other in earlier):
                yield name
        case ast.For(iter=ast.Tuple(elts=frames), body=[ast.Assign(targets=[ast.Subscript()]), *_]):
            yield from (frame.id for frame in frames if isinstance(frame, ast.Name))


def _assigns(statement: ast.Assign, name: str) -> bool:
    return any(isinstance(target, ast.Name) and target.id == name for target in statement.targets)


def _has_longer_list(new: ast.expr, old: ast.expr) -> bool:
    new_items, old_items = (
        {ast.dump(item) for node in ast.walk(value) if isinstance(node, ast.List) for item in node.elts}
        for value in (new, old)
    )
    return bool(old_items) and new_items > old_items


def _follow(statement: ast.stmt, grown: dict[str, str]) -> None:
    """Update `grown` for an assignment: a copy, some rows or the correlations of a grown table have grown too."""
    if not isinstance(statement, ast.Assign):
        return
    sources: dict[str, str] = {}
    for target in statement.targets:
        parts = target.elts if isinstance(target, ast.Tuple) else [target]
        for position, part in enumerate(parts):
            if isinstance(part, ast.Name):
                sources[part.id] = _source_of(_origin_of(statement.value, position), grown)
    for name, source in sources.items():
        grown.pop(name, None)
        if source:
            grown[name] = source


def _origin_of(value: ast.expr, position: int) -> ast.expr:
    """Return the expression from which an unpacked value comes. In a split, `y_test` comes from `y`, not `X`."""
    if isinstance(value, ast.Call) and called_name(value) == "train_test_split" and position // 2 < len(value.args):
        return value.args[position // 2]
    return value


def _source_of(node: ast.expr, grown: dict[str, str]) -> str:
    """Return the variable whose new columns an expression has; "" if it has none."""
    match node:
        case ast.Name(name):
            return grown.get(name, "")
        case ast.Attribute(value=table, attr="columns" | "T"):
            return _source_of(table, grown)
        case ast.BinOp(left=left, op=ast.Add(), right=right):
            return _source_of(left, grown) or _source_of(right, grown)
        case ast.Subscript(value=table, slice=ast.Compare() | ast.Slice()):  # some of the rows
            return _source_of(table, grown)
        case ast.Subscript(slice=columns):
            return _source_of(columns, grown)
        case ast.Call(func=ast.Attribute(value=table)) if called_name(node) in _KEEPING:
            return _source_of(table, grown)
        case ast.Call(args=[first, *_]) if called_name(node) in _KEEPING:
            return _source_of(first, grown)
    return ""


def _drawn_by(statement: ast.stmt, grown: dict[str, str]) -> str:
    """Return the extended list or table whose columns a statement plots, or "" if there is none."""
    calls = [node for node in ast.walk(statement) if isinstance(node, ast.Call)]
    if isinstance(statement, ast.For):
        draws = any(called_name(call).endswith(("plot", "hist", "scatter")) for call in calls)
        return _source_of(statement.iter, grown) if draws else ""
    for call in calls:
        if called_name(call) in _PLOTS and (source := next(filter(None, _sources_of_plot(call, grown)), "")):
            return source
    return ""


def _sources_of_plot(call: ast.Call, grown: dict[str, str]) -> Iterator[str]:
    """Yield, for the columns or data that a plot draws, the extended list or table from which they come."""
    chosen = [keyword.value for keyword in call.keywords if keyword.arg in _CHOOSING]
    match call.args:
        case [ast.Constant(str()) | ast.List() as columns, *_]:  # as in `df.hist("age")`
            chosen.append(columns)
    data = [*call.args[:1], *(keyword.value for keyword in call.keywords if keyword.arg == "data")]
    if isinstance(call.func, ast.Attribute):
        data.append(call.func.value)
    for node in chosen or data:
        yield _source_of(node, grown)
