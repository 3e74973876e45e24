"""`train_test_split(X, y)` becomes `train_test_split(X, y, random_state=42)`, and a model likewise."""

from __future__ import annotations

import ast
import re
from collections.abc import Iterator, Sequence

from hexdag_lab.judge.plain_files.checks.repeatable import user_seed

from .code import CannotFix, SpanEdit, UserCode, WrittenCall


def write(code: UserCode, calls: Sequence[WrittenCall]) -> Iterator[SpanEdit]:
    """Give each call the seed that the file uses elsewhere."""
    seed = user_seed(text.text for text in code.texts.values())
    for call in calls:
        yield _with_seed(call, seed)


def _with_seed(call: WrittenCall, seed: int) -> SpanEdit:
    """Return the edit that gives a call `random_state=seed`, in the layout of its other arguments."""
    text = call.text
    for keyword in call.node.keywords:
        if keyword.arg == "random_state":
            if not isinstance(keyword.value, ast.Constant):  # the None comes from somewhere else
                raise CannotFix
            return text.replace(keyword.value, str(seed))
    closing = text.end(call.node) - 1
    if not call.arguments:
        return text.insert(closing, f"random_state={seed}")
    has_spaces = any(re.match(r"\w+ = ", text.code(keyword)) for keyword in call.node.keywords)
    argument = f"random_state = {seed}" if has_spaces else f"random_state={seed}"
    last = call.arguments[-1]
    end = text.end(last)
    rest = text.text[end:closing]
    if ")" in re.sub("#.*", "", rest):  # that argument stands in brackets
        end += rest.index(")") + 1
    indent = text.text[: text.start(last)].rpartition("\n")[2]
    if indent.strip() or "#" in rest:
        return text.insert(end, f", {argument}")
    newline = "\r\n" if "\r\n" in text.text else "\n"
    return text.insert(end, f",{newline}{indent}{argument}")
