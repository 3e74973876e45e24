"""The text of a live function or class as the user wrote it, and the values of the names that this text uses."""

from __future__ import annotations

import ast
import re
import sys
from collections import ChainMap
from collections.abc import Mapping, Sequence
from contextlib import suppress
from functools import lru_cache
from importlib.util import decode_source
from types import FunctionType
from typing import Any
from weakref import WeakKeyDictionary

from ....base.safe_text import python_lines
from ..identity.content_digest import scope_of_class
from ..identity.definition_source import DefinitionSource, class_in, function_in, source_of
from ..references import cells_of
from ..secrets import masked_code
from ..syntax import Function, first_line, is_node, lines_of_node_decorators, name_nodes, tree_bytes

_TEXTS: WeakKeyDictionary[ast.AST, tuple[str, bool]] = WeakKeyDictionary()
_TIMED: WeakKeyDictionary[FunctionType, DefinitionSource | None] = WeakKeyDictionary()
_TIMING = re.compile(r"get_ipython\(\)\.run_cell_magic(\('(?:time|prun)', .*\))")
_WITHOUT_FILE = ("<timed exec>", "<timed eval>", "<string>")


def definition_of(value: FunctionType | type) -> DefinitionSource | None:
    """Return the source of a function or class; None if it has none."""
    found = source_of(value)
    if found is not None:
        return found
    if not isinstance(value, type):
        return _timed_function(value)
    names = vars(sys.modules[value.__module__]) if value.__module__ in sys.modules else {}
    cells = names.get("In") if names.get(value.__name__) is value else None
    if not isinstance(cells, list):
        return None
    # A class without methods does not tell where it was defined, but a notebook keeps its cells.
    texts = (_timed_body(cell, names) or cell for cell in reversed(cells) if f"class {value.__name__}" in str(cell))
    return next(filter(None, (class_in(text, value.__name__) for text in texts)), None)


def _timed_function(fn: FunctionType) -> DefinitionSource | None:
    """Find a function of a `%%time` cell among the notebook's inputs. IPython compiles such a cell without a file."""
    code, cells = fn.__code__, fn.__globals__.get("In")
    if code.co_filename not in _WITHOUT_FILE or not isinstance(cells, list):
        return None
    if fn not in _TIMED:  # remembered, since a later cell may differ from this one only in its defaults
        bodies = (_timed_body(cell, fn.__globals__) for cell in reversed(cells) if code.co_name.strip("<>") in cell)
        _TIMED[fn] = next(filter(None, (function_in(body, code) for body in bodies)), None)
    return _TIMED[fn]


def _timed_body(cell: str, names: Mapping[str, Any]) -> str:
    """Return the Python that a `%%time` or `%%prun` cell has run; "" for any other input."""
    call = _TIMING.fullmatch(cell.strip())
    if call is None or "get_ipython" not in names:
        return ""
    *_, body = ast.literal_eval(call[1])
    return str(names["get_ipython"]().transform_cell(body))


def text_of(source: DefinitionSource) -> tuple[str, bool]:
    """Return the text of a definition at the left margin, without `@node`, and whether a secret is masked in it."""
    node = source.node
    assert node is not None
    if node not in _TEXTS:
        text = _lambda_text(node, source.lines) if isinstance(node, ast.Lambda) else _statement_text(node, source.lines)
        safe = masked_code(text)
        _TEXTS[node] = safe, safe != text
    return _TEXTS[node]


def without_decorators(text: str) -> str:
    """Return the text of a function from its `def` on."""
    return "\n".join(text.split("\n")[ast.parse(text).body[0].lineno - 1 :])


def _lambda_text(node: ast.Lambda, lines: Sequence[str]) -> str:
    if node.lineno != node.end_lineno:
        return ast.unparse(node)
    return lines[node.lineno - 1].encode()[node.col_offset : node.end_col_offset].decode()


def _statement_text(node: Any, lines: Sequence[str]) -> str:
    """Return a `def` or a `class` at the left margin, without `@node`."""
    left_out = lines_of_node_decorators(node)
    own = [lines[number - 1] for number in range(first_line(node), node.end_lineno + 1) if number not in left_out]
    margin = lines[node.lineno - 1][: node.col_offset]
    text = "\n".join(line.removeprefix(margin) for line in own)
    if not margin:
        return text
    bare = ast.parse(ast.unparse(node)).body[0]
    assert isinstance(bare, Function | ast.ClassDef)
    bare.decorator_list = [part for part in bare.decorator_list if not is_node(part)]
    with suppress(SyntaxError):
        if tree_bytes(ast.parse(text).body[0]) == tree_bytes(bare):  # otherwise the margin is part of a string
            return text
    return ast.unparse(bare)


def scope_of(value: FunctionType | type) -> Mapping[str, Any]:
    """Return the names that the body of a function or class can use."""
    return ChainMap(cells_of(value), value.__globals__) if isinstance(value, FunctionType) else scope_of_class(value)


def header_values(fn: FunctionType, source: DefinitionSource) -> dict[str, Any]:
    """Return the names in a function's decorators, defaults and annotations, with their values."""
    node, scope = source.node, scope_of(fn)
    assert isinstance(node, Function | ast.Lambda)
    parts = [node.args, getattr(node, "returns", None), *getattr(node, "decorator_list", ())]
    names = (name for part in parts if part and not _is_option(part) for name in _names(part))
    found = {name: scope[name] for name in names if name in scope}
    written = [*node.args.defaults, *filter(None, node.args.kw_defaults)]
    values = [*(fn.__defaults__ or ()), *(fn.__kwdefaults__ or {}).values()]
    for default, value in zip(written, values, strict=False):
        if isinstance(default, ast.Name):  # as in `lambda i=i: …`, the name may have another value by now
            found[default.id] = value
    return found


def _is_option(part: ast.AST) -> bool:
    return isinstance(part, ast.expr) and is_node(part)


@lru_cache(maxsize=2048)  # each start of a run looks at all functions of the owner
def _names(tree: ast.AST) -> tuple[str, ...]:
    return tuple(name.id for name in name_nodes(tree))


def module_file(data: bytes) -> tuple[str, bool]:
    """Return the text of a module's file, and whether a secret is masked in it. Raises `ValueError`, `SyntaxError`."""
    text = "\n".join(python_lines(decode_source(data))).rstrip()
    safe = masked_code(text)
    return safe, safe != text
