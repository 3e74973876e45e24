"""Masks secrets in values and in source text. A text is one if its name says so, or if it looks like a key."""

from __future__ import annotations

import ast
import re
from collections.abc import Iterator
from typing import Any

from ...base.safe_text import python_lines
from .syntax import tree_or_none, with_replaced, written_defaults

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
    """Return the value called `name` with "<hidden>" for each secret in it; the same object if it has none.

    {"user": "ada", "token": "x"} gives {"user": "ada", "token": "<hidden>"}. `depth` counts the containers around."""
    if depth < _MAX_DEPTH:
        if isinstance(value, dict):
            return _masked_dict(name, value, depth)
        if type(value) in (list, tuple, set, frozenset):
            return _masked_collection(name, value, depth)
    return HIDDEN if is_secret(name, value) else value


def _masked_dict(name: str, original: dict[Any, Any], depth: int) -> dict[Any, Any]:
    """Mask each item under the name of its key, or under the dict's `name` if that is a secret's, as "credentials"."""
    is_all_secret = _SECRET_NAME.search(name)
    safe = {key: masked(name if is_all_secret else str(key), item, depth + 1) for key, item in original.items()}
    is_unchanged = all(item is original[key] for key, item in safe.items())
    return original if is_unchanged else safe


def _masked_collection(name: str, original: Any, depth: int) -> Any:
    """Mask each item of a list, tuple or set under the `name` of the whole."""
    safe_items = [masked(name, item, depth + 1) for item in original]
    is_unchanged = all(new is old for new, old in zip(safe_items, original, strict=True))
    return original if is_unchanged else type(original)(safe_items)


def masked_code(text: str, *, keep_lines: bool = False) -> str:
    """Return Python source with "<hidden>" for each secret: `token = "x"` gives `token = "<hidden>"`.

    With `keep_lines`, the lines below a secret of several lines keep their numbers."""
    may_have_secret = _SECRET_WORD.search(text) or _SECRET_VALUE.search(text)
    if not may_have_secret:  # saves parsing most texts
        return text
    for head in ("", "if True:\n"):  # a block of a script may be indented
        if (tree := tree_or_none(head + text)) is not None:
            masks: dict[ast.expr, str] = {literal: _mask_for(literal, keep_lines) for literal in _secret_literals(tree)}
            text = with_replaced("\n".join(python_lines(head + text)), masks).removeprefix(head)
            break
    # In comments, f-strings and invalid code, a secret can only be found by its look.
    return _SECRET_VALUE.sub(HIDDEN, text)


def _mask_for(literal: ast.Constant, keep_lines: bool) -> str:
    breaks = (literal.end_lineno or literal.lineno) - literal.lineno if keep_lines else 0
    return f'"{HIDDEN}"' + "\n" * breaks


def _secret_literals(tree: ast.AST) -> set[ast.Constant]:
    """Return the string literals that are secrets by their name or their look, except for those in f-strings."""
    in_f_strings = {part for node in ast.walk(tree) if isinstance(node, ast.JoinedStr) for part in ast.walk(node)}
    return {
        node
        for name, node in _named_values(tree)
        if isinstance(node, ast.Constant) and node not in in_f_strings and is_secret(name, node.value)
    }


def _named_values(tree: ast.AST) -> Iterator[tuple[str, ast.AST | None]]:
    """Yield (name, expression) wherever code names a value: assignments, keywords, dict items and defaults.

    Each constant is also yielded with the name "", because its value alone may look like a secret."""
    for node in ast.walk(tree):
        match node:
            case ast.Assign(targets=[target, *_], value=value) | ast.AnnAssign(target=target, value=value):
                key = target.slice if isinstance(target, ast.Subscript) else target  # "token" in `env["token"] = …`
                yield ast.unparse(key).strip("'"), value
            case ast.keyword(arg=str(name), value=value):  # `connect(token=…)`
                yield name, value
            case ast.Dict(keys=keys, values=values):
                for dict_key, item in zip(keys, values, strict=True):
                    yield str(getattr(dict_key, "value", "")), item  # "token" in `{"token": …}`
            case ast.arguments():  # `def connect(token=…)`
                yield from written_defaults(node).items()
            case ast.Call(func=ast.Attribute(attr="get" | "getenv"), args=[ast.Constant(value=str(name)), value]):
                yield name, value  # the fallback in `os.getenv("TOKEN", …)`
            case ast.Constant():
                yield "", node
