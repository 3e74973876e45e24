"""Which statements lead to another: what each reads, binds and may change in place, and the backward slice."""

from __future__ import annotations

import ast
import re
from collections.abc import Collection, Iterable, Sequence, Set
from typing import NamedTuple

from .syntax import Function, ImportStatement, names_in, root_of, run_at_once

_MUTATING_METHOD = re.compile(
    r"(partial_)?fit.*|set_params|load_.*|add|append|backward|clear|compile|extend|fill|insert|optimize|pop|remove"
    r"|resize|reverse|setdefault|sort|step|train|update"
)


class NameFlow(NamedTuple):
    """What a statement does with global names.

    Attributes:
        reads: Those that it needs.
        binds: Those that it surely gives a new value.
        changes: Those that it may bind, or change in place.
    """

    reads: Set[str]
    binds: Set[str]
    changes: Set[str]


def leading_to(statements: Sequence[ast.stmt], index: int) -> set[int]:
    """Return the indexes of a statement and of those whose results reach it."""
    return backward_slice(flows_of(statements), [index])


def backward_slice(flows: Sequence[NameFlow], targets: Collection[int]) -> set[int]:
    """Return the indexes of the `targets` and of the statements whose results reach them."""
    kept: set[int] = set()
    needed: set[str] = set()
    for index in reversed(range(len(flows))):
        flow = flows[index]
        if index in targets or not needed.isdisjoint(flow.binds | flow.changes):
            kept.add(index)
            needed.difference_update(flow.binds)
            needed.update(flow.reads)
    return kept


def flows_of(statements: Sequence[ast.stmt]) -> list[NameFlow]:
    """Return the flow of each statement. A function reads its globals where it is used, not where it is defined."""
    flows = []
    definitions: dict[str, set[str]] = {}
    for node in statements:
        reads = _through_definitions(read_by([node]), definitions)
        if isinstance(node, Function | ast.ClassDef):
            definitions[node.name] = reads
        if isinstance(node, ast.Assign | Function | ast.ClassDef | ImportStatement):
            flows.append(NameFlow(reads, bound_by(node), changed_by(node)))
        else:
            flows.append(NameFlow(reads, set(), changed_by(node) | bound_by(node)))
    return flows


def _through_definitions(names: set[str], definitions: dict[str, set[str]]) -> set[str]:
    while True:
        more = names.union(*(definitions.get(name, ()) for name in names))
        if more == names:
            return names
        names = more


def changed_by(node: ast.stmt) -> set[str]:
    """Return the names whose values a statement visibly changes in place."""
    names = set()
    for part in run_at_once(node):
        match part:
            case ast.Attribute(ctx=ast.Store() | ast.Del()) | ast.Subscript(ctx=ast.Store() | ast.Del()):
                names.add(root_of(part))
            case ast.AugAssign(target=target):
                names.add(root_of(target))
            case ast.Call(func=ast.Attribute(attr="shuffle"), args=[shuffled]):
                names.add(root_of(shuffled))
            case ast.Call(func=ast.Attribute(value=receiver, attr=method), keywords=keywords):
                if _MUTATING_METHOD.fullmatch(method) or any(keyword.arg == "inplace" for keyword in keywords):
                    names.add(root_of(receiver))
    for loop in run_at_once(node):
        if isinstance(loop, ast.For) and names & bound_by(loop.target):  # as in `for frame in [train, test]`
            names |= _names_read(loop.iter)
    return names - {""}


def bound_by(node: ast.AST) -> frozenset[str]:
    """Return the global names that a statement or an assignment's target binds."""
    if isinstance(node, ast.expr):
        return frozenset(part.id for part in ast.walk(node) if isinstance(part, ast.Name))
    try:
        return names_in(ast.unparse(node)).bound
    except SyntaxError:
        return frozenset()


def read_by(nodes: Iterable[ast.stmt]) -> set[str]:
    """Return the global names that some statements read before they bind them."""
    read = set[str]()
    bound = set[str]()
    for node in nodes:
        read |= _read_by_one(node) - bound
        if not isinstance(node, ast.If | ast.Try):
            bound |= bound_by(node)
    return read


def _read_by_one(node: ast.stmt) -> set[str]:
    """The variables that one statement reads, including those of its nested blocks."""
    match node:
        case ast.For(target=target, iter=items, body=body, orelse=orelse):
            return _names_read(items) | (read_by([*body, *orelse]) - bound_by(target))
        case ast.While(test=test, body=body, orelse=orelse) | ast.If(test=test, body=body, orelse=orelse):
            return _names_read(test) | read_by(body) | read_by(orelse)
        case ast.With(items=managers, body=body):
            return read_by(body).union(*(_names_read(manager.context_expr) for manager in managers))
        case ast.AugAssign(target=ast.Name(id=name)):
            return _names_read(node) | {name}
        case ast.Delete(targets=targets):
            return _names_read(node).union(*map(bound_by, targets))
    return _names_read(node)


def _names_read(node: ast.AST) -> set[str]:
    try:
        names = names_in(ast.unparse(node))
    except SyntaxError:  # such as `await` outside a function; it fails when it is run
        return set()
    return {*names.loaded, *names.mentioned, *names.assigned}
