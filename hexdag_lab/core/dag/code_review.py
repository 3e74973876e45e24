"""Reads a change of a file for flaws that no score shows. It knows their usual spellings, and proves nothing."""

from __future__ import annotations

import ast
import re
import sys
from collections.abc import Iterable, Iterator
from contextlib import suppress
from textwrap import dedent
from typing import NamedTuple

from hexdag_lab.core.base.wording import shortened

from .cells import CELLS, statements_of
from .changeset import Changeset
from .code.lookups import modules_imported
from .code.secrets import masked_code
from .dag import Dag
from .regions import regions_in

MAX_QUOTE_LENGTH = 60
_ADDS_COLUMNS = frozenset({"assign", "insert", "with_columns", "column_stack", "hstack"})
_LAGS = frozenset({"shift", "diff", "pct_change", "rolling", "expanding", "ewm", "cumsum", "cumcount"})
_CONVERSIONS = frozenset({"values", "to_numpy", "to_series", "tolist", "astype"})
_SETTINGS = re.compile(r"args|opts?|options|flags|cfg|conf|config|params|settings", re.IGNORECASE)


class CodeChange(NamedTuple):
    """The texts of all regions that may change, before and after a change."""

    before: tuple[str, ...] = ()
    after: tuple[str, ...] = ()


def code_change(base: Dag, changeset: Changeset) -> CodeChange:
    """Return what a changeset does to the code of a file; nothing for any other graph."""
    if CELLS not in changeset.nodes:
        return CodeChange()
    before = regions_in(base.nodes.get(CELLS))
    after = regions_in(changeset.nodes[CELLS].new)
    return CodeChange(tuple(before.values()), tuple(after.values()))


def new_uses_of_row_order(change: CodeChange, *, allow_lags: bool) -> list[str]:
    """Return the expressions by which a change makes a column of the row number, or of neighbouring rows."""
    old, new = map(_syntax_nodes, change)
    known = set(_uses_of_row_order(old, allow_lags))
    added = [text for text in _uses_of_row_order(new, allow_lags) if text not in known]
    return [shortened(masked_code(text), MAX_QUOTE_LENGTH) for text in added]


def dead_options(change: CodeChange) -> list[str]:
    """Return the arguments, settings and constants that the code read before a change, and that it now ignores."""
    old, new = map(_syntax_nodes, change)
    constants = _constants(old) & _constants(new)  # one that the change deletes misleads nobody
    before = _options_read(old, constants)
    after = _options_read(new, constants)
    return sorted(before - after)


def libraries_in(texts: Iterable[str]) -> set[str]:
    """Return the top-level modules that some code imports, without those of Python itself."""
    imports = modules_imported(_syntax_nodes(text for text in texts if "import" in text))
    return {use.module.partition(".")[0] for use in imports if not use.level} - sys.stdlib_module_names


def _syntax_nodes(texts: Iterable[str]) -> list[ast.AST]:
    statements: list[ast.stmt] = []
    for text in texts:
        with suppress(SyntaxError, ValueError, RecursionError):
            statements += statements_of(dedent(text))
    return _walk(statements)


def _walk(trees: Iterable[ast.AST]) -> list[ast.AST]:
    return [node for tree in trees for node in ast.walk(tree)]


def _callee_name(node: ast.AST) -> str:
    match node:
        case ast.Call(func=ast.Name(id=name) | ast.Attribute(attr=name)):
            return name
    return ""


def _uses_of_row_order(nodes: list[ast.AST], allow_lags: bool) -> Iterator[str]:
    pending = [value for node in nodes for value in _new_columns(node)]
    while pending:
        node = pending.pop()
        if _is_row_number(node) or (_is_lag(node) and not allow_lags):
            with suppress(RecursionError, ValueError):  # no code of an agent may keep a proposal from opening
                yield ast.unparse(node)
        else:
            pending += _operands(node)


def _new_columns(node: ast.AST) -> list[ast.expr]:
    """Return the values that a statement or a call adds to a table."""
    match node:
        case ast.Assign(targets=[ast.Subscript()]):
            return [node.value]
        case ast.Subscript(value=ast.Attribute(attr="c_")):
            return [node.slice]
        case ast.Call() if _callee_name(node) in _ADDS_COLUMNS:
            return [*node.args, *(keyword.value for keyword in node.keywords)]
    return []


def _operands(node: ast.expr) -> list[ast.expr]:
    """Return the parts that give an expression its values. Those that only select or align rows are left out."""
    match node:
        case ast.Attribute(value=ast.Attribute(attr="index")) if node.attr not in _CONVERSIONS:  # df.index.month
            return []
        case ast.Attribute() | ast.Subscript():
            return [node.value]
        case ast.BinOp():
            return [node.left, node.right]
        case ast.List() | ast.Tuple():
            return node.elts
        case ast.Lambda():
            return [node.body]
        case ast.Call() if _callee_name(node) in ("list", "array", "asarray", "Series", "log1p", "sqrt"):
            return node.args[:1]
        case ast.Call(func=ast.Attribute(attr=method)) if method != "index":  # list.index is no table's
            return [node.func]
    return []


def _is_row_number(node: ast.expr) -> bool:
    if isinstance(node, ast.Attribute):
        return node.attr == "index"
    if _callee_name(node) not in ("range", "arange"):
        return False
    return any(_callee_name(part) == "len" or getattr(part, "attr", "") == "shape" for part in ast.walk(node))


def _is_lag(node: ast.expr) -> bool:
    if not isinstance(node, ast.Call) or _callee_name(node) not in _LAGS:
        return False
    return all(keyword.arg != "axis" for keyword in node.keywords)


def _constants(nodes: list[ast.AST]) -> set[str]:
    names = set()
    for node in nodes:
        match node:
            case ast.Assign(targets=[ast.Name(id=name)], value=ast.Constant() | ast.Dict()):
                names.add(name)
    return names


def _options_read(nodes: list[ast.AST], constants: set[str]) -> set[str]:
    # An option that is only printed has no effect, and a model without randomness needs no seed.
    ignored = set(_walk(node for node in nodes if _callee_name(node) == "print" or _is_seed(node)))
    ignored |= {node.func for node in nodes if isinstance(node, ast.Call)}
    return {_option_name(node, constants) for node in nodes if node not in ignored} - {""}


def _is_seed(node: ast.AST) -> bool:
    return isinstance(node, ast.keyword) and node.arg in ("random_state", "seed")


def _option_name(node: ast.AST, constants: set[str]) -> str:
    match node:
        case ast.Name(id=name, ctx=ast.Load()) if name in constants:
            return name
        case ast.Attribute(value=ast.Name(id=name), ctx=ast.Load()) if _SETTINGS.fullmatch(name):
            return f"{name}.{node.attr}"
        case ast.Subscript(value=ast.Name(id=name), slice=ast.Constant(value=str(key))) if _SETTINGS.fullmatch(name):
            return f"{name}[{key!r}]"
    return ""
