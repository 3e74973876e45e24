"""The split gets the rows as they were, and `fit_resample` gets only the training rows, on the line below it."""

from __future__ import annotations

import ast
import re
import textwrap
from collections.abc import Iterator, Sequence

from hexdag_lab.core.dag.code.slicing import bound_by, changed_by, leading_to
from hexdag_lab.core.dag.code.syntax import name_nodes

from .code import CannotFix, CodeText, SpanEdit, UserCode, WrittenCall, apply_edits

StatementBlock = list[tuple[CodeText, ast.stmt]]


def write(code: UserCode, calls: Sequence[WrittenCall]) -> Iterator[SpanEdit]:
    """Fix the calls of `fit_resample` and of `train_test_split`."""
    resample, split = calls
    block = code.block_of(resample)
    statements = [statement for _, statement in block]
    if split.statement not in statements[statements.index(resample.statement) :]:
        raise CannotFix
    first = statements.index(resample.statement)
    last = statements.index(split.statement)
    results = _targets(resample, 2)
    features, _, labels, _ = _targets(split, 4)
    inputs = [resample.text.code(value) for value in resample.values(2)]
    renamed = {old.id: new for old, new in zip(results, inputs, strict=True) if old.id != new}
    feeding = [block[index] for index in sorted(leading_to(statements, last)) if index > first]
    if renamed and not _can_rename(renamed, resample, statements[first + 1 : last]):
        # The lines between the two go on to work on these variables.
        yield resample.text.replace(resample.node, ", ".join(inputs))
        yield split.text.add_below(split.statement, _resampling(resample, features.id, labels.id))
        return
    replaced = {node: text for text, statement in feeding for node in name_nodes(statement) if node.id in renamed}
    for node, text in replaced.items():
        yield text.replace(node, renamed[node.id])
    mentions = {node for name in renamed for node in code.mentions(name, resample.text)}
    if mentions - replaced.keys() - set(results):
        # The file also uses all resampled rows, as for a plot, so that line stays.
        yield split.text.add_below(split.statement, _resampling(resample, features.id, labels.id))
    else:
        yield from _move(block[: first + 1], resample, split, [features.id, labels.id])


def _targets(call: WrittenCall, number: int) -> list[ast.Name]:
    match call.statement:
        case ast.Assign(targets=[ast.Tuple(elts=targets) | ast.List(elts=targets)], value=call.node):
            names = [target for target in targets if isinstance(target, ast.Name)]
            if len(names) == len(targets) == number:
                return names
    raise CannotFix


def _can_rename(renamed: dict[str, str], resample: WrittenCall, between: list[ast.stmt]) -> bool:
    """Whether the inputs and the results of the resampling are still the same at the split."""
    changed = {name for statement in between for name in bound_by(statement) | changed_by(statement)}
    inputs = {node.id for node in name_nodes(*resample.values(2))}
    results = bound_by(resample.statement)
    return changed.isdisjoint(results | inputs) and len(inputs & results) == len(results) - len(renamed)


def _resampling(resample: WrittenCall, features: str, labels: str) -> str:
    return f"{features}, {labels} = {resample.text.code(resample.method)}({features}, {labels})"


def _is_about_resampling(comment: str) -> bool:
    """Whether a comment is about resampling alone, so that it must not stay to head the split."""
    words = comment.lower()
    return "split" not in words and re.search("adasyn|balanc|sampl|smote", words) is not None


def _move(above: StatementBlock, resample: WrittenCall, split: WrittenCall, names: list[str]) -> Iterator[SpanEdit]:
    """Move the resampling with its comment, and with the line that makes its sampler if that stands right above."""
    text = resample.text
    first = resample.statement
    if len(above) > 1 and above[-2][0] is text:
        previous = above[-2][1]
        makes_sampler = isinstance(previous, ast.Assign) and bound_by(previous) == {text.code(resample.method.value)}
        first = previous if makes_sampler else first
    start, end = text.lines_with_comments(first, resample.statement, _is_about_resampling)
    nodes = [*_targets(resample, 2), *resample.values(2)]
    edits = [text.replace(node, name) for node, name in zip(nodes, 2 * names, strict=True)]
    moved = apply_edits(text.text[:end], edits)[start:]
    lines = textwrap.dedent(moved.replace("\r\n", "\n")).splitlines()
    yield text.remove_lines(start, end)
    yield split.text.add_below(split.statement, *([""] if lines[0].startswith("#") else []), *lines)
