"""Finds the original model's entries where the results of several stand side by side, so that each can get a twin."""

from __future__ import annotations

import ast
from collections.abc import Iterator
from typing import NamedTuple

from hexdag_lab.judge.file_changes.text_edits import TextEdit, margin_at, span

from .block import BlockStatement, CannotJoin, ModelBlock
from .code import ParsedCode, PlacedEdits, called_name
from .comparison import MAX_LINE_LENGTH, fills_fixed_plots
from .replacement import ReplacedModel
from .rivals import ENSEMBLE, has_score


class TableEntry(NamedTuple):
    """An item, a key with its value, an argument with its label, or a branch. `container` has it."""

    text: ParsedCode
    container: ast.AST
    start: int
    end: int
    needs_label: bool = False

    def twin(self, new: str) -> TextEdit:
        """Return the edit that puts another entry right after it, where the repeated block also stands."""
        text = self.text.text
        margin = margin_at(text, self.start)
        line_start = text.rfind("\n", 0, self.start) + 1
        rest = text[self.end :].partition("\n")[0]
        line_end = self.end + len(rest)
        if isinstance(self.container, ast.If):
            return TextEdit(line_end, line_end, f"\n{margin}elif {new.partition('if')[2].lstrip()}")
        if text[line_start : self.start].strip():
            if line_end - line_start + len(new) < MAX_LINE_LENGTH + 20:
                return TextEdit(self.end, self.end, f", {new}")
            first = (getattr(self.container, "elts", None) or getattr(self.container, "args", None) or [None])[0]
            opening = span(text, first)[0] - line_start if first else 0
            below = " " * opening if 0 < opening < MAX_LINE_LENGTH // 2 else margin + "    " * (opening > 0)
            return TextEdit(self.end, self.end, f",\n{below}{new}")
        if rest.partition("#")[0].strip() == ",":  # the user's comment stays on its line
            return TextEdit(line_end, line_end, f"\n{margin}{new},")
        return TextEdit(self.end, self.end, f",\n{margin}{new}")


def entries_of(model: ReplacedModel, block: ModelBlock, labels: PlacedEdits) -> list[TableEntry]:
    """Return the entries of the original model. `labels` are the edits that would give them the new one's name.

    Raises:
        CannotJoin: If the user uses the results in another way, or the code has no room for a further one.
    """
    entries: list[TableEntry] = []
    for statement in block.statements:
        if statement.role == "shared":
            entries += _entries_in(model, block, statement, statement.node)
        elif statement.role == "rival" and _chooses(model, statement.node):
            raise CannotJoin  # the new model would get the last branch, which is another one's
    lengths = {len(entry.container.elts) for entry in entries if isinstance(entry.container, ast.List | ast.Tuple)}
    appends = any(".append(" in statement.code for run in block.runs for statement in run.statements)
    if lengths or appends:
        entries += _lists_of_names(model, block, labels, None if appends else lengths)
        _check_room(model, entries)
    # In a loop, the study finds the score by its label. A position would still mean the original model.
    has_label = any(
        owner is entry.text and entry.start <= edit.start < entry.end for entry in entries for owner, edit in labels
    )
    if any(not has_label or "enumerate(" in ast.unparse(loop.iter) for loop in block.scoring_loops):
        raise CannotJoin
    return entries


def _chooses(model: ReplacedModel, node: ast.stmt) -> bool:
    return isinstance(node, ast.If) and bool(node.orelse) and model.new.call in model.flow.models_of(node.test)


def _entries_in(
    model: ReplacedModel, block: ModelBlock, statement: BlockStatement, node: ast.AST
) -> Iterator[TableEntry]:
    """Yield the original model's entries in a node that also has other models, or raise `CannotJoin`."""
    text = statement.text
    if isinstance(node, ast.Call) and ENSEMBLE.search(called_name(node)):
        raise CannotJoin
    if isinstance(node, ast.JoinedStr) and statement.is_print:  # the user's sentence stays true
        return
    if isinstance(node, ast.If) and _is_branch_of_original(block, node):
        yield TableEntry(text, node, span(text.text, node)[0], span(text.text, node.body[-1])[1])
        return
    for part in ast.iter_child_nodes(node):
        if not block.is_own(part):
            continue
        if block.has_rival(part) or (isinstance(node, ast.If) and isinstance(part, ast.If)):
            yield from _entries_in(model, block, statement, part)
            continue
        if not isinstance(part, ast.expr) or (has_score(model.flow, part) and not block.is_later(statement)):
            raise CannotJoin  # it may be the user's score, which would still be that of the original model
        yield _entry(text, node, part)


def _is_branch_of_original(block: ModelBlock, node: ast.If) -> bool:
    """Whether an `if` is the branch for the original model alone, as in `elif lowest == mae_lasso:`."""
    match node.test:
        case ast.Compare(ops=[ast.Eq()]) if block.is_own(node.test):
            return not any(map(block.has_rival, (node.test, *node.body))) and not any(map(block.is_own, node.orelse))
    return False


def _entry(text: ParsedCode, container: ast.AST, item: ast.expr) -> TableEntry:
    """Return an item as an entry of its container, with its key or label. Raise `CannotJoin` if none can be added."""
    first = item
    match container, text.parents.get(container):
        case ast.Tuple(), ast.Return() | ast.BinOp() | ast.Assign([ast.Tuple()]):  # something counts on its length
            raise CannotJoin
        case ast.List() | ast.Tuple() | ast.Set(), _:
            pass
        case ast.Dict(keys, values), _ if item in values:
            first = keys[values.index(item)] or item
        case ast.Call(ast.Name("min" | "max"), args), _ if item in args:
            pass
        case ast.Call(ast.Name("print"), args), _ if item in args[1:]:
            before = args[args.index(item) - 1]
            first = before if isinstance(before, ast.Constant) else item
        case _:
            raise CannotJoin
    return TableEntry(text, container, span(text.text, first)[0], span(text.text, item)[1], first is not item)


def _lists_of_names(
    model: ReplacedModel, block: ModelBlock, labels: PlacedEdits, lengths: set[int] | None
) -> Iterator[TableEntry]:
    """Yield the original model's name in the lists that go with a list of results. None stands for any length."""
    for statement in block.statements:
        text = statement.text
        for node in ast.walk(statement.node) if statement.role != "own" else ():
            if not isinstance(node, ast.List | ast.Tuple) or len(node.elts) < 2:
                continue
            is_text = all(isinstance(item, ast.Constant) and isinstance(item.value, str) for item in node.elts)
            if not is_text or (lengths is not None and len(node.elts) not in lengths):
                continue
            for item in node.elts:
                start, end = span(text.text, item)
                if any(owner is text and start <= edit.start < end for owner, edit in labels):
                    yield TableEntry(text, node, start, end, needs_label=True)
                elif any(mention.is_clear_in_prose for mention in model.renaming.mentions(text.source(item))):
                    raise CannotJoin


def _check_room(model: ReplacedModel, entries: list[TableEntry]) -> None:
    """Raise `CannotJoin` if a further entry would break the code, as with a fixed grid of plots."""
    longer = {entry.container for entry in entries}
    for entry in entries:
        table = entry.text.parents.get(entry.container)
        columns = table.values if isinstance(table, ast.Dict) else []
        if any(isinstance(column, ast.List) and column not in longer for column in columns):
            raise CannotJoin
    for text in model.code:
        for node in text.nodes:
            match node:
                case ast.For(iter=items) if _has_several(model, items) and fills_fixed_plots(node):
                    raise CannotJoin
                case ast.Subscript(ast.Name() as items, ast.Constant(int()) | ast.UnaryOp() | ast.Slice()):
                    values = model.flow.variable_of[items].values
                    if _has_several(model, items) and any(isinstance(value, ast.List) for value in values):
                        raise CannotJoin


def _has_several(model: ReplacedModel, code: ast.AST) -> bool:
    return model.flow.models_of(code) > {model.new.call}
