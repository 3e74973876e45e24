"""Reads code that is proposed as text, without running it: the names that it binds and uses, and its imports."""

from __future__ import annotations

import ast
import builtins
import re
import symtable
from collections.abc import Iterator
from typing import NamedTuple

from ....base.errors import SchemaError
from ....base.limits import MOST_SOURCE
from ....base.safe_text import python_lines
from ..identity.definition_source import first_line
from ..lookups import QUERIED
from ..source.pieces import Function, is_global

#: What editors and screens take as a line end while Python does not, and marks that change the order of letters.
_MISLEADING = re.compile(r"[\x0b\x0c\x1c-\x1e\x85\u2028\u2029\u202a-\u202e\u2066-\u2069]")
_GIVEN = frozenset({*vars(builtins), "__builtins__", "__annotations__", "__class__", "display"}) - {"_"}


class TextNames(NamedTuple):
    """The global names of a text.

    Attributes:
        used: Those that it loads and does not bind, also builtins.
        required: Those of them that somebody else has to define. None are if it has `import *`.
        mentioned: Those in query strings, such as "age > @LIMIT".
        assigned: Those that its functions assign with `global`.
        bound: Those that it binds at its top level.
        loaded: All that it loads.
    """

    used: frozenset[str]
    required: frozenset[str]
    mentioned: frozenset[str]
    assigned: frozenset[str]
    bound: frozenset[str]
    loaded: frozenset[str]


def checked_tree(source: str) -> ast.Module:
    """Return the syntax tree of proposed text. Raises `SchemaError` if it is too long, misleading or invalid."""
    if len(source) > MOST_SOURCE:
        raise SchemaError(f"the text has {len(source)} characters; the limit is {MOST_SOURCE}")
    check_characters(source)
    try:
        compile(source, "<text>", "exec")  # finds errors that the parser accepts, such as a return outside a function
        return ast.parse(source)
    except (SyntaxError, ValueError, RecursionError, MemoryError) as error:
        raise SchemaError(f"invalid Python: {str(error) or type(error).__name__}") from error


def check_characters(source: str) -> None:
    """Raise `SchemaError` for a character which makes code look different from how it runs."""
    if found := _MISLEADING.search(source):
        line, code = len(python_lines(source[: found.start()])), ord(found[0])
        raise SchemaError(
            f"line {line} has the invisible character U+{code:04X}, which makes code look different from how it runs; "
            f"remove it, or write \\u{code:04x} inside a string"
        )


def names_in(source: str) -> TextNames:
    """Return the global names of valid text."""
    tree, top = ast.parse(source), symtable.symtable(source, "<text>", "exec")
    tables = [top]
    for table in tables:  # grows during the loop
        tables += table.get_children()
    inner = [symbol for table in tables[1:] for symbol in table.get_symbols() if is_global(symbol)]
    assigned = {symbol.get_name() for symbol in inner if symbol.is_assigned() or symbol.is_imported()}
    bound = {symbol.get_name() for symbol in top.get_symbols() if symbol.is_assigned() or symbol.is_imported()}
    loaded = {symbol.get_name() for symbol in (*top.get_symbols(), *inner) if symbol.is_referenced()}
    used = loaded - bound
    star = any(isinstance(node, ast.alias) and node.name == "*" for node in ast.walk(tree))
    texts = [node.value for node in ast.walk(tree) if isinstance(node, ast.Constant) and isinstance(node.value, str)]
    mentioned = {word for text in texts for word in QUERIED.findall(text)} - bound
    required = set() if star else used - _GIVEN - assigned
    return TextNames(*map(frozenset, (used, required, mentioned, assigned, bound, loaded)))


def only_in_annotations(source: str) -> set[str]:
    """Return the names that a valid text has in annotations, and nowhere else."""
    parts = list(ast.walk(ast.parse(source)))
    annotations = filter(None, (getattr(part, key, None) for part in parts for key in ("annotation", "returns")))
    inside = {part for annotation in annotations for part in ast.walk(annotation) if isinstance(part, ast.Name)}
    return {part.id for part in inside} - {
        part.id for part in parts if isinstance(part, ast.Name) and part not in inside
    }


def bindings(source: str) -> dict[str, str]:
    """Return the names that a text binds at its top level, each with its statement in a normal form."""
    try:
        return dict(_bindings(ast.parse(source).body))
    except (SyntaxError, ValueError, RecursionError, MemoryError):
        return {}


def _bindings(body: list[ast.stmt]) -> Iterator[tuple[str, str]]:
    for statement in body:
        if isinstance(statement, ast.Import):
            yield from ((one.asname or one.name, ast.unparse(ast.Import([one]))) for one in statement.names)
        elif isinstance(statement, ast.ImportFrom):
            for one in statement.names:
                yield one.asname or one.name, ast.unparse(ast.ImportFrom(statement.module, [one], statement.level))
        else:
            text = ast.unparse(statement)
            symbols = symtable.symtable(text, "<text>", "exec").get_symbols()
            yield from ((one.get_name(), text) for one in symbols if one.is_assigned() or one.is_imported())


def required_imports(tree: ast.AST) -> Iterator[ast.Import | ast.ImportFrom]:
    """Yield the absolute imports of a text, except those inside `try`, which it may do without."""
    stack = [tree]
    while stack:
        node = stack.pop()
        if isinstance(node, ast.Import) or (isinstance(node, ast.ImportFrom) and not node.level):
            yield node
        elif not (isinstance(node, ast.Try) and node.handlers):
            stack += ast.iter_child_nodes(node)


def packages_in(tree: ast.AST) -> set[str]:
    """Return the packages of the `required_imports`."""
    return {
        str(node.module if isinstance(node, ast.ImportFrom) else one.name).partition(".")[0]
        for node in required_imports(tree)
        for one in node.names
    }


def without(source: str, functions: set[str]) -> str:
    """Return a text without some of its functions."""
    gone = [part for part in ast.parse(source).body if isinstance(part, Function) and part.name in functions]
    numbers = {number for part in gone for number in range(first_line(part), (part.end_lineno or 0) + 1)}
    kept = (line for number, line in enumerate(python_lines(source), 1) if number not in numbers)
    return "\n".join(kept).strip("\n") + "\n" if gone else source
