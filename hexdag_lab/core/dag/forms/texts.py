"""What all forms read from the text of code."""

from __future__ import annotations

import ast
from collections.abc import Iterator
from contextlib import suppress
from functools import lru_cache

from hexdag_lab.core.base.wording import listed
from hexdag_lab.core.dag.cells import statements_of


@lru_cache(maxsize=256)
def normalize_text(text: str) -> str:
    """Return code without its comments and layout."""
    try:
        return "\n".join(map(ast.unparse, statements_of(text)))
    except SyntaxError, ValueError, RecursionError, MemoryError:  # it then repeats only the very same text
        return text


def about_code(old: list[str], new: list[str], where: str) -> Iterator[str]:
    """Yield sentences about the classes that some code constructs, such as its model."""
    before = _class_calls(old)
    after = _class_calls(new)
    gone = [name for name in before if name not in after]
    added = [name for name in after if name not in before]
    if added:
        yield f"replace {listed(gone)} with {listed(added)} in {where}" if gone else ""
        yield f"use {listed(added)} in {where}"
        models = [name for name in added if name.endswith(("Classifier", "Regressor", "Regression"))]
        yield f"use {listed(models)} in {where}" if models else ""
    elif tuned := [name for name in after if before[name] != after[name]]:
        yield f"tune {listed(tuned)} in {where}"


def _class_calls(texts: list[str]) -> dict[str, list[str]]:
    """Return the calls of each class that some texts do not define themselves."""
    parts: list[ast.AST] = []
    for text in texts:
        with suppress(SyntaxError):
            parts += [part for statement in statements_of(text) for part in ast.walk(statement)]
    own = {part.name for part in parts if isinstance(part, ast.ClassDef)}
    calls: dict[str, list[str]] = {}
    for call in (part for part in parts if isinstance(part, ast.Call)):
        name = getattr(call.func, "id", getattr(call.func, "attr", ""))
        if name[:1].isupper() and name not in own and not name.endswith("Error"):
            calls.setdefault(name, []).append(ast.dump(call))
    return calls
