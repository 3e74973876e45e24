"""Nodes whose code is text that somebody has proposed. The text is a parameter, so that a vote is for exactly that."""

from __future__ import annotations

import ast
from collections.abc import Iterator
from difflib import unified_diff
from hashlib import sha256
from typing import Any

from .code.source_text import is_node
from .node import NodeSpec

SOURCE, DIGEST, REPLACED = "source", "digest", "replaced"  #: the text, its SHA-256, and the text in whose place it came
TEXT_PARAMS = frozenset({SOURCE, DIGEST, REPLACED})
_MODULE = "hexdag_lab.worker.source"  #: has the functions that run such text


def is_text(spec: NodeSpec) -> bool:
    """Whether the code of a node is text that was proposed."""
    return spec.code.module == _MODULE


def own_params(spec: NodeSpec) -> dict[str, Any]:
    """The parameters of a node's function, without those that have its text."""
    return {name: value for name, value in spec.params.items() if not (is_text(spec) and name in TEXT_PARAMS)}


def source_diff(new: NodeSpec, old: NodeSpec | None) -> Iterator[str]:
    """The diffs of all parameters that have several lines of text, or code, each after the SHA-256 of the new text."""
    for key, value in new.params.items():
        code = is_text(new) and key == SOURCE
        if not isinstance(value, str) or ("\n" not in value and not code) or (is_text(new) and key == REPLACED):
            continue
        before = (old.params.get(key) if old is not None else None) or (new.params.get(REPLACED, "") if code else "")
        if value != before:
            yield f"{new.name}.{key}, SHA-256 {sha256(value.encode()).hexdigest()}:"
            was = before.splitlines() if isinstance(before, str) else []
            yield from list(unified_diff(was, value.splitlines(), lineterm="", n=3))[2:]


def undecorated(source: str) -> str:
    """The text of a function without `@node`, whose options belong to the node; as it is where it cannot be read."""
    try:
        found = [part for part in ast.parse(source).body if isinstance(part, ast.FunctionDef | ast.AsyncFunctionDef)]
    except (SyntaxError, ValueError, RecursionError, MemoryError):
        return source
    out = {
        line for function in found for decorator in function.decorator_list if is_node(decorator)
        for line in range(decorator.lineno, (decorator.end_lineno or decorator.lineno) + 1)
    }  # fmt: skip
    return "".join(line for number, line in enumerate(source.splitlines(keepends=True), 1) if number not in out)
