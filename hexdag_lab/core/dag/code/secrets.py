"""Masks secrets in values and in source text. A text is one if its name says so, or if it looks like a key."""

from __future__ import annotations

import ast
import re
from collections.abc import Iterator
from typing import Any

from ...base.safe_text import python_lines
from .syntax import tree_or_none, written_defaults

HIDDEN = "<hidden>"
_NAMED = re.compile(
    r"(?:^|[_.-])(?:(?:access|api|private|secret)[_-]?key|auth(?:orization)?|credentials?|passw(?:or)?d|pwd|secret|token)$"
    r"|^(?:password|secret)[_.-](?!file|path|name|col)",
    re.IGNORECASE,
)
_LOOKS = re.compile(
    r"://[^/\s{}]*:[^/\s{}]+@|-----BEGIN [A-Z ]*PRIVATE KEY"
    r"|\b(?:sk-|gh[pousr]_|github_pat_|hf_|xox[abps]-|AIza)[\w-]{20,}|\bAKIA[A-Z0-9]{16}\b"
)
_MAY_HAVE = re.compile(r"key|auth|credential|passw|pwd|secret|token", re.IGNORECASE)


def is_secret(name: str, value: Any) -> bool:
    """Return whether a value is a text named like a secret, a URL with a password, or a well-known kind of key."""
    return isinstance(value, str | bytes) and bool(value) and bool(_NAMED.search(name) or _LOOKS.search(str(value)))


def masked(name: str, value: Any, depth: int = 0) -> Any:
    """Return a value with "<hidden>" for each secret in it; the same object if it has none."""
    if depth < 70 and isinstance(value, dict):
        items = {key: masked(name if _NAMED.search(name) else str(key), item, depth + 1) for key, item in value.items()}
        return value if all(item is value[key] for key, item in items.items()) else items
    if depth < 70 and type(value) in (list, tuple, set, frozenset):
        parts = [masked(name, item, depth + 1) for item in value]
        return value if all(new is old for new, old in zip(parts, value, strict=True)) else type(value)(parts)
    return HIDDEN if is_secret(name, value) else value


def masked_code(text: str) -> str:
    """Return Python source with "<hidden>" for each string literal that is a secret."""
    if not (_MAY_HAVE.search(text) or _LOOKS.search(text)):
        return text
    if (tree := tree_or_none(text)) is None:
        return _LOOKS.sub(HIDDEN, text)
    inside = {id(part) for node in ast.walk(tree) if isinstance(node, ast.JoinedStr) for part in ast.walk(node)}
    spans = {
        (node.lineno - 1, node.col_offset, (node.end_lineno or 1) - 1, node.end_col_offset)
        for name, node in _named_values(tree)
        if isinstance(node, ast.Constant) and id(node) not in inside and is_secret(name, node.value)
    }
    lines = [line.encode("utf-8", "surrogatepass") for line in python_lines(text)]  # columns count bytes
    for first, start, last, end in sorted(spans, reverse=True):
        lines[first : last + 1] = [lines[first][:start] + f'"{HIDDEN}"'.encode() + lines[last][end:]]
    return _LOOKS.sub(HIDDEN, b"\n".join(lines).decode("utf-8", "surrogatepass"))  # in comments and f-strings


def _named_values(tree: ast.AST) -> Iterator[tuple[str, ast.AST | None]]:
    """Each expression, with the name that it is given to."""
    for node in ast.walk(tree):
        match node:
            case ast.Assign(targets=[target, *_], value=value) | ast.AnnAssign(target=target, value=value):
                key = target.slice if isinstance(target, ast.Subscript) else target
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
