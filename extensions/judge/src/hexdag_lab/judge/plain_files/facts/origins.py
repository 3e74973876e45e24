"""Finds the lines of the user's code that make a column or a table, so that a finding stands at its cause."""

from __future__ import annotations

import ast
import re
import sys
from collections.abc import Collection, Iterator
from contextlib import suppress
from pathlib import Path
from typing import NamedTuple

from hexdag_lab.core.dag.cells import Place
from hexdag_lab.judge.plain_files.running.tracing import hooks
from hexdag_lab.judge.plain_files.running.tracing.hooks import CallSite

from .checked_run import CheckedRun

MAX_STEPS = 8
#: These make each value of the same row's values.
_ROW_WISE = re.compile(
    "abs|add|astype|div(ide)?|mul(tiply)?|sub(tract)?|cast|clip|q?cut|digitize|exp|fillna|log(10|1p|2)?|maximum|minimum|otherwise|round|sqrt|then"
    "|to_numpy|when|where"
)
#: These pass the columns of their first argument on.
_PASSING = re.compile("(as)?array|DataFrame|fit_resample|(fit_)?transform|get_dummies|tensor|train_test_split")


class Assignment(NamedTuple):
    """An expression of the user's code, and the variable or the column that gets its value."""

    target: str
    is_column: bool
    value: ast.expr
    file: str
    line: int


class Origins:
    """The assignments of the user's file and modules, without those of functions that never ran."""

    def __init__(self, checked: CheckedRun) -> None:
        self._checked = checked
        self._ran = {name.rpartition(".")[2] for _, name in checked.trace.functions}
        self._functions: dict[str, ast.AST] = {}
        self._nodes = [(file, node) for file, tree in self._trees() for node in self._walk(tree)]
        self._assignments = [assignment for file, node in self._nodes for assignment in _assignments_of(node, file)]
        of_variables = (assignment for assignment in self._assignments if not assignment.is_column)
        self._shifts = [assignment for assignment in of_variables if _has_shift(assignment.value)]

    def _trees(self) -> Iterator[tuple[str, ast.AST]]:
        for module in list(sys.modules.values()):
            names = getattr(module, "__dict__", {})
            if hooks.NAME in names and names.get("__name__") != "__main__":
                with suppress(OSError, SyntaxError, KeyError):
                    yield names["__file__"], ast.parse(Path(names["__file__"]).read_bytes())
        yield from ((statement.filename, statement.node) for statement in self._checked.run.statements)

    def _walk(self, node: ast.AST) -> Iterator[ast.AST]:
        if isinstance(node, ast.FunctionDef):
            if node.name not in self._ran:
                return
            self._functions[node.name] = node
        yield node
        for child in ast.iter_child_nodes(node):
            yield from self._walk(child)

    def locate(self, assignment: Assignment) -> Place:
        """Return where an assignment stands."""
        return self._checked.run.file.locate_code(assignment.file, assignment.line, self._checked.modules)

    def of_column(self, name: str) -> list[Assignment]:
        """Return the assignments to a column, in the order of the code."""
        return [assignment for assignment in self._assignments if assignment.is_column and assignment.target == name]

    def calls_of(self, methods: Collection[str]) -> list[Assignment]:
        """Return the calls of some methods, each as an assignment without a target."""
        calls = ((file, node) for file, node in self._nodes if isinstance(node, ast.Call))
        named = ((file, call) for file, call in calls if getattr(call.func, "attr", "") in methods)
        return [Assignment("", False, call, file, call.lineno) for file, call in named]

    def groupings(self) -> list[list[str]]:
        """Return the lists of names by which the code groups rows."""
        groupings: dict[tuple[str, ...], None] = {}
        for call in (assignment.value for assignment in self.calls_of({"groupby", "group_by", "over"})):
            given = [*getattr(call, "args", ()), *(keyword.value for keyword in getattr(call, "keywords", ()))]
            for keys in given[:1]:
                lists = self._formulas_of(keys.id)[-1:] if isinstance(keys, ast.Name) else [keys]
                names = (_column_name(node) for value in lists for node in ast.walk(value))
                groupings[tuple(dict.fromkeys(filter(None, names)))] = None
        return [list(names) for names in groupings if names]

    def limited_at(self, site: CallSite) -> set[str]:
        """Return the names that a subscript or a call compares with a limit. `> 0` only asks for a valid value."""
        names: set[str] = set()
        for node in filter(None, [self.call_at(site)]):
            variables = [part.id for part in ast.walk(node) if isinstance(part, ast.Name)]
            masks = [mask for variable in variables for mask in self._formulas_of(variable)]
            for part in (part for root in (node, *masks) for part in ast.walk(root)):
                match part:
                    case ast.Compare(comparators=[ast.Constant(value=0)]):
                        continue
                    case ast.Compare(left=limited, ops=[ast.Lt() | ast.LtE() | ast.Gt() | ast.GtE()]):
                        names.update(filter(None, map(_column_name, ast.walk(limited))))
        return names

    def call_at(self, site: CallSite) -> ast.Subscript | ast.Call | None:
        """Return the subscript or the call that ends at a site."""
        at_site = (node for file, node in self._nodes if file == site.file and ends_at(node, site))
        candidates = [node for node in at_site if isinstance(node, ast.Subscript | ast.Call)]
        return candidates[0] if candidates else None

    def value_before(self, node: ast.AST, target: str, *, is_column: bool = False) -> ast.expr | None:
        """Return what a variable or a column was last assigned above a node."""
        for assignment in reversed(self._above(node)):
            is_match = (assignment.target, assignment.is_column) == (target, is_column)
            if is_match and node not in ast.walk(assignment.value):
                return assignment.value
        return None

    def is_own_function(self, name: str) -> bool:
        """Return whether the user's code defines a function of this name, and has called it."""
        return name in self._functions

    def of_argument(self, site: CallSite, position: int, *, after_model: bool = False) -> Assignment | None:
        """Return where the features (0) or the labels (1) of a call were put together, above any split and scaling."""
        at_site = (node for file, node in self._nodes if file == site.file and ends_at(node, site))
        call = next((node for node in at_site if isinstance(node, ast.Call)), None)
        if call is None or len(call.args) <= position + after_model:
            return None
        origin = Assignment("", False, call.args[position + after_model], site.file, site.line)
        for _ in range(MAX_STEPS):
            earlier = self._before(origin, _passed_variable(origin.value, position))
            if earlier is None:
                break
            origin = earlier
        return origin

    def of_list(self, table: Assignment, column: str) -> Assignment:
        """Return the list of names by which a table takes a column; without one, the table's own assignment."""
        variables = (node.id for node in ast.walk(table.value) if isinstance(node, ast.Name))
        for assignment in filter(None, (self._before(table, variable) for variable in variables)):
            if isinstance(assignment.value, ast.List) and column in map(_column_name, assignment.value.elts):
                return assignment
        return table

    def _before(self, later: Assignment, variable: str) -> Assignment | None:
        # `X = scaler.transform(X)` must not find itself.
        same_place = (other for other in self._assignments if (other.file, other.line) == (later.file, later.line))
        last = next(same_place, None)
        above = self._assignments[: self._assignments.index(last)] if last else self._above(later.value)
        return next((other for other in reversed(above) if not other.is_column and other.target == variable), None)

    def _above(self, value: ast.AST) -> list[Assignment]:
        end = next(index for index, (_, node) in enumerate(self._nodes) if node is value)
        earlier = {id(node) for _, node in self._nodes[:end]}
        return [other for other in self._assignments if id(other.value) in earlier]

    def columns_behind(self, value: ast.AST) -> set[str]:
        """Return the names that an expression may read as columns, also through other columns, functions and limits."""
        names: set[str] = set()
        seen: set[int] = set()
        pending = [value]
        while pending:
            node = pending.pop()
            if id(node) in seen:
                continue
            seen.add(id(node))
            if (name := _column_name(node)) is not None:
                names.add(name)
                pending += (assignment.value for assignment in self.of_column(name))
            if isinstance(node, ast.Name):
                pending += [self._functions[node.id]] if node.id in self._functions else self._formulas_of(node.id)
            pending += ast.iter_child_nodes(node)
        return names

    def forms_of(self, column: str) -> set[str]:
        """Return a column, and those that the code makes of its value in the same row and never changes."""
        forms = {column}
        for assignment in self._assignments:
            is_once = assignment.is_column and len(self.of_column(assignment.target)) == 1
            if is_once and any(self.reads_own_row(assignment.value, form) for form in forms):
                forms.add(assignment.target)
        return forms

    def reads_own_row(self, value: ast.AST, column: str) -> bool:
        """Return whether an expression makes each value of the same row's value of a column, as a ratio does."""
        match value:
            case ast.Subscript(slice=ast.Constant()) | ast.Attribute(value=ast.Name()):
                return _column_name(value) == column and not self.is_shifted(value)
            case ast.Call(func=ast.Attribute(attr="col"), args=[ast.Constant(value=name)]):
                return name == column
            case ast.Call(func=ast.Attribute(attr=method, value=receiver), args=args) if _ROW_WISE.fullmatch(method):
                return any(self.reads_own_row(part, column) for part in (receiver, *args))
            case ast.Call(
                func=ast.Attribute(
                    attr="max" | "mean" | "min" | "sum", value=ast.Subscript(slice=ast.List(elts=names))
                ),
                keywords=[ast.keyword(arg="axis", value=ast.Constant(value=1))],
            ):
                return column in map(_column_name, names) and not self.is_shifted(value)
            case ast.BinOp() | ast.UnaryOp() | ast.Compare():
                return any(self.reads_own_row(part, column) for part in ast.iter_child_nodes(value))
        return False

    def maps_column(self, value: ast.AST, column: str) -> bool:
        """Return whether an expression passes a column to `apply` or `map`. Of a group, it may give earlier values."""
        match value:
            case ast.Call(func=ast.Attribute(attr="apply" | "map", value=receiver)):
                return self.reads_own_row(receiver, column)
        return False

    def is_shifted(self, value: ast.AST) -> bool:
        """Return whether an expression reads a shifted table, whose columns are lags under their old names."""
        *_, table = _chain_of(value)
        shifts = [shift for shift in self._shifts if shift.target == getattr(table, "id", None)]
        if shifts and set(shifts).intersection(self._above(value)):
            return True
        return _has_shift(value)

    def operands_of(self, value: ast.AST, steps: int = MAX_STEPS) -> set[str] | None:
        """Return the columns of the data that alone give each value of a formula; None if anything else may count."""
        parts: list[ast.expr]
        match value:
            case ast.Constant():
                return set()
            case ast.Subscript(value=ast.Name(), slice=ast.Constant(value=str(name))):
                assignments = self.of_column(name)
                if not assignments:
                    return {name}
                return self.operands_of(assignments[0].value, steps - 1) if steps and len(assignments) == 1 else None
            case ast.Call(func=ast.Attribute(attr="astype", value=receiver)):
                parts = [receiver]
            case ast.Call(func=ast.Attribute(attr=method, value=receiver), args=args) if _ROW_WISE.fullmatch(method):
                parts = args if isinstance(receiver, ast.Name) and receiver.id in ("np", "pd") else [receiver, *args]
            case ast.BinOp() | ast.UnaryOp() | ast.Compare() | ast.List():
                parts = [part for part in ast.iter_child_nodes(value) if isinstance(part, ast.expr)]
            case _:
                return None
        operands = [self.operands_of(part, steps) for part in parts]
        return None if None in operands else {name for names in operands for name in names or ()}

    def _formulas_of(self, variable: str) -> list[ast.AST]:
        # A frame's variable would lead to all of its columns, so only limits and masks are followed.
        values = (
            assignment.value
            for assignment in self._assignments
            if not assignment.is_column and assignment.target == variable
        )
        return [value for value in values if isinstance(value, ast.BinOp | ast.Compare | ast.List)]


def _chain_of(value: ast.AST) -> Iterator[ast.AST]:
    """Yield an expression such as `df.groupby("store").shift(1)`, and each shorter one down to `df`."""
    yield value
    match value:
        case ast.Call(func=inner) | ast.Attribute(value=inner) | ast.Subscript(value=inner):
            yield from _chain_of(inner)


def _has_shift(value: ast.AST) -> bool:
    """Whether a chain of calls shifts its table. One in an argument, as in `assign(lag=x.shift())`, does not."""
    calls = (link for link in _chain_of(value) if isinstance(link, ast.Call))
    return any(getattr(call.func, "attr", "") == "shift" for call in calls)


def _column_name(node: ast.AST) -> str | None:
    match node:
        case ast.Subscript(slice=ast.Constant(value=str(name))) | ast.Constant(value=str(name)):
            return name
        case ast.Attribute(attr=name):
            return name
    return None


def ends_at(node: ast.AST, site: CallSite) -> bool:
    """Return whether a node ends where a call does."""
    return (getattr(node, "end_lineno", 0), getattr(node, "end_col_offset", 0)) == site.end


def _passed_variable(value: ast.expr, position: int) -> str:
    """The variable whose columns an expression passes on; else ""."""
    match value:
        case ast.Name(id=name):
            return name
        case ast.Call(func=ast.Name(id=name) | ast.Attribute(attr=name), args=[_, *_]) if _PASSING.fullmatch(name):
            return _passed_variable(value.args[min(position, len(value.args) - 1)], position)
    return ""


def _assignments_of(node: ast.AST, file: str) -> Iterator[Assignment]:
    """Yield the variables and columns that a node assigns, also by `assign`, `with_columns` or `alias`."""
    match node:
        case ast.Assign(targets=targets, value=value):
            for target in targets:
                yield from _targets_of(target, value, file, node.lineno)
        case ast.Call(func=ast.Attribute(attr="assign" | "with_columns"), keywords=[_, *_] as keywords):
            yield from (
                Assignment(keyword.arg or "", True, keyword.value, file, keyword.value.lineno) for keyword in keywords
            )
        case ast.Call(func=ast.Attribute(attr="alias", value=value), args=[ast.Constant(value=str(name))]):
            yield Assignment(name, True, value, file, node.lineno)


def _targets_of(target: ast.expr, value: ast.expr, file: str, line: int) -> Iterator[Assignment]:
    """Yield the variables and columns in an assignment's target, each with its value."""
    match target:
        case ast.Name(id=name):
            yield Assignment(name, False, value, file, line)
        case ast.Subscript(slice=ast.Constant(value=str(name))):
            yield Assignment(name, True, value, file, line)
        case ast.Tuple(elts=parts):
            is_paired = isinstance(value, ast.Tuple) and len(value.elts) == len(parts)
            values = getattr(value, "elts", []) if is_paired else [value] * len(parts)
            for part, its_value in zip(parts, values, strict=True):
                yield from _targets_of(part, its_value, file, line)
