"""Parses proposed text, and refuses what is too long, invalid, or looks different from how it runs."""

from __future__ import annotations

import ast
import re

from ....base.errors import SchemaError
from ....base.limits import MOST_SOURCE
from ....base.safe_text import python_lines
from ..syntax import Function, first_line

#: What editors and screens take as a line end while Python does not, and marks that change the order of letters.
_MISLEADING = re.compile(r"[\x0b\x0c\x1c-\x1e\x85\u2028\u2029\u202a-\u202e\u2066-\u2069]")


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


def without(source: str, functions: set[str]) -> str:
    """Return a text without some of its functions."""
    gone = [part for part in ast.parse(source).body if isinstance(part, Function) and part.name in functions]
    numbers = {number for part in gone for number in range(first_line(part), (part.end_lineno or 0) + 1)}
    kept = (line for number, line in enumerate(python_lines(source), 1) if number not in numbers)
    return "\n".join(kept).strip("\n") + "\n" if gone else source
