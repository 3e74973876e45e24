"""Keeps `models[0]` and `scores[-1]` true when the scored model becomes a further, last entry of the user's list."""

from __future__ import annotations

import ast
from collections.abc import Collection, Iterator

from hexdag_lab.judge.file_changes.text_edits import TextEdit

from .code import ParsedCode, PlacedEdits, called_name
from .flow import FlowVariable, ModelFlow, ModelSet

_KEEPS_ORDER = ("enumerate", "zip", "items", "values", "keys", "list", "tuple", "array", "tqdm")
_REORDERS = ("sort", "reverse", "insert", "pop", "remove", "extend")


def shift_positions(
    flow: ModelFlow, lists: Collection[ast.AST], compared: ModelSet, position: int, count: int
) -> PlacedEdits | None:
    """Return the edits of the user's indexes; None if we cannot tell what one of them means.

    Args:
        flow: The flow of models through the code.
        lists: The list of models, or what is appended to it, and the lists that have an entry for each model.
        compared: The models in it.
        position: The index of the scored model.
        count: How many entries the original list has.
    """
    aligned = _aligned_with(flow, lists)
    edits: PlacedEdits = []
    for variable in flow.variables:
        is_list = any(isinstance(value, ast.List | ast.Tuple | ast.ListComp) for value in variable.values)
        if not is_list or not (variable in aligned or compared <= variable.models):
            continue
        for text, lookup in _lookups_in(variable):
            if variable not in aligned or isinstance(lookup.slice, ast.Slice):
                return None
            old = ast.literal_eval(lookup.slice)
            new = _shift_index(old, position, count)
            if new != old:
                places = text.find(lookup, rf"(?<={variable.name}\[){old}(?=\])")
                if not places:
                    return None
                edits += [(text, TextEdit(start, end, str(new))) for start, end in places]
    return edits


def _shift_index(index: int, position: int, count: int) -> int:
    """Return an index into the longer list. One that meant the scored model now means the new, last one."""
    if index >= 0:
        return count if index == position else index
    return -1 if index + count == position else index - 1


def _lookups_in(variable: FlowVariable) -> Iterator[tuple[ParsedCode, ast.Subscript]]:
    for text, node in variable.uses:
        match lookup := text.parents.get(node):
            case ast.Subscript(slice=ast.Constant(int()) | ast.UnaryOp(operand=ast.Constant(int())) | ast.Slice()):
                yield text, lookup


def _aligned_with(flow: ModelFlow, lists: Collection[ast.AST]) -> set[FlowVariable]:
    """Return the variables that have one item for each model, in the same order."""
    aligned: set[FlowVariable] = set()
    while True:
        in_order = (variable for variable in flow.variables if not _is_reordered(variable))
        next_round = {variable for variable in in_order if _is_aligned(flow, variable, lists, aligned)}
        if next_round <= aligned:
            return aligned
        aligned |= next_round


def _is_aligned(flow: ModelFlow, variable: FlowVariable, lists: Collection[ast.AST], known: set[FlowVariable]) -> bool:
    """Whether a variable is a list with one item for each compared model, in the models' order."""

    def follows_models(items: ast.AST) -> bool:
        match items:
            case ast.Call(ast.Attribute(owner), []) if called_name(items) in _KEEPS_ORDER:
                return follows_models(owner)
            case ast.Call(args=args) if called_name(items) in _KEEPS_ORDER:
                return any(map(follows_models, args))
            case ast.ListComp(generators=[ast.comprehension(iter=source, ifs=[])]):
                return follows_models(source)
        return items in lists or flow.variable_of.get(items) in known

    match variable.values, variable.contents:
        case [ast.List([])], [_, _, *_]:
            return all(item in lists for item in variable.contents)
        case [ast.List([])], [item]:
            text = next(text for text, _ in variable.uses if item in text.parents)
            loop = text.parents.get(text.statement_of(item))
            return isinstance(loop, ast.For) and follows_models(loop.iter)
        case [value], [] if variable.uses:
            # A loop's variable has the list as its value too, but is one item of it.
            text, target = variable.uses[0]
            return isinstance(text.parents.get(target), ast.Assign) and follows_models(value)
    return False


def _is_reordered(variable: FlowVariable) -> bool:
    parents = (text.parents.get(node) for text, node in variable.uses)
    return any(isinstance(parent, ast.Attribute) and parent.attr in _REORDERS for parent in parents)
