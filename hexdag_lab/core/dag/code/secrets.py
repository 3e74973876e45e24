"""Masks secrets in values and in source text. A text is one if its name says so, or if it looks like a key."""

from __future__ import annotations

import ast
import re
from collections.abc import Iterator
from typing import Any

from ...base.safe_text import python_lines
from .syntax import tree_or_none, written_defaults

HIDDEN = "<hidden>"
_MAX_DEPTH = 70  #: levels of containers that are searched
_SECRET_NAME = re.compile(
    r"(?:^|[_.-])(?:(?:access|api|private|secret)[_-]?key|auth(?:orization)?|credentials?|passw(?:or)?d|pwd|secret|token)$"
    r"|^(?:password|secret)[_.-](?!file|path|name|col)",
    re.IGNORECASE,
)
_SECRET_VALUE = re.compile(
    r"://[^/\s{}]*:[^/\s{}]+@|-----BEGIN [A-Z ]*PRIVATE KEY"
    r"|\b(?:sk-|gh[pousr]_|github_pat_|hf_|xox[abps]-|AIza)[\w-]{20,}|\bAKIA[A-Z0-9]{16}\b"
)
_SECRET_WORD = re.compile(r"key|auth|credential|passw|pwd|secret|token", re.IGNORECASE)


def is_secret(name: str, value: Any) -> bool:
    """Return whether a value is a text named like a secret, a URL with a password, or a well-known kind of key."""
    if not isinstance(value, str | bytes) or not value:
        return False
    return bool(_SECRET_NAME.search(name) or _SECRET_VALUE.search(str(value)))


def masked(name: str, value: Any, depth: int = 0) -> Any:
    """Return the value called `name` with "<hidden>" for each secret in it; the same object if it has none."""
    if depth < _MAX_DEPTH and isinstance(value, dict):
        # An item goes by its key, unless the whole dict has a secret's name, such as "credentials".
        is_all_secret = _SECRET_NAME.search(name)
        safe_dict = {key: masked(name if is_all_secret else str(key), item, depth + 1) for key, item in value.items()}
        return safe_dict if any(item is not value[key] for key, item in safe_dict.items()) else value
    if depth < _MAX_DEPTH and type(value) in (list, tuple, set, frozenset):
        safe_items = [masked(name, item, depth + 1) for item in value]
        is_unchanged = all(new is old for new, old in zip(safe_items, value, strict=True))
        return value if is_unchanged else type(value)(safe_items)
    return HIDDEN if is_secret(name, value) else value


def masked_code(text: str) -> str:
    """Return Python source with "<hidden>" for each string literal that is a secret."""
    if not (_SECRET_WORD.search(text) or _SECRET_VALUE.search(text)):  # saves parsing most texts
        return text
    if (tree := tree_or_none(text)) is None:
        return _SECRET_VALUE.sub(HIDDEN, text)
    in_f_strings = {part for node in ast.walk(tree) if isinstance(node, ast.JoinedStr) for part in ast.walk(node)}
    spans = {
        (node.lineno - 1, node.col_offset, (node.end_lineno or 1) - 1, node.end_col_offset)
        for name, node in _named_values(tree)
        if isinstance(node, ast.Constant) and node not in in_f_strings and is_secret(name, node.value)
    }
    lines = [line.encode("utf-8", "surrogatepass") for line in python_lines(text)]  # columns count bytes
    for first_line, start_column, last_line, end_column in sorted(spans, reverse=True):  # keeps earlier spans valid
        before, after = lines[first_line][:start_column], lines[last_line][end_column:]
        lines[first_line : last_line + 1] = [before + f'"{HIDDEN}"'.encode() + after]
    # Keys in comments and f-strings are only found by their look.
    return _SECRET_VALUE.sub(HIDDEN, b"\n".join(lines).decode("utf-8", "surrogatepass"))


def _named_values(tree: ast.AST) -> Iterator[tuple[str, ast.AST | None]]:
    """Yield (name, expression) wherever code names a value: assignments, keywords, dict items and defaults.

    Each constant is also yielded with the name "", because its value alone may look like a secret."""
    for node in ast.walk(tree):
        match node:
            case ast.Assign(targets=[target, *_], value=value) | ast.AnnAssign(target=target, value=value):
                key = target.slice if isinstance(target, ast.Subscript) else target  # "token" in `env["token"] = …`
                yield ast.unparse(key).strip("'"), value
            case ast.keyword(arg=str(name), value=value):
                yield name, value
            case ast.Dict(keys=keys, values=values):
                yield from ((str(getattr(key, "value", "")), item) for key, item in zip(keys, values, strict=True))
            case ast.arguments():
                yield from written_defaults(node).items()
            case ast.Call(func=ast.Attribute(attr="get" | "getenv"), args=[ast.Constant(value=str(name)), value]):
                yield name, value  # the fallback for an environment variable
            case ast.Constant():
                yield "", node
