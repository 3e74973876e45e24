"""What a top-level statement does to the global names: which it binds, changes and reads."""

from __future__ import annotations

import ast
import builtins
from collections.abc import Callable, Iterable, Sequence
from contextlib import suppress
from functools import lru_cache
from typing import NamedTuple

from ..source.pieces import identity_of
from ..syntax import (
    ImportStatement,
    bound_by,
    global_names,
    has_no_effect,
    is_node,
    name_nodes,
    names_in,
    parsed,
    root_of,
    run_at_once,
)

_OF_SHELLS = frozenset({"copyright", "credits", "display", "exit", "get_ipython", "help", "license", "quit"})
BUILTINS = frozenset(name for name in vars(builtins) if not name.startswith("_")) - _OF_SHELLS
CHANGING_METHODS = frozenset(
    {
        "add",
        "append",
        "clear",
        "discard",
        "extend",
        "insert",
        "pop",
        "popitem",
        "remove",
        "reverse",
        "setdefault",
        "sort",
        "update",
    }
)


class Statement(NamedTuple):
    """A top-level statement.

    Attributes:
        text: Its text, without comments and in one layout.
        binds: The names that it assigns, imports or deletes, also in a loop or a branch.
        changes: The names of the containers and objects that it changes in place.
        reads: The names that it reads, also later, when its functions are called.
        needs: The names that it reads at once.
        calls: The names that it calls at once, also as decorators and base classes.
        stars: The modules from which it imports `*`.
    """

    text: str
    node: ast.stmt
    binds: frozenset[str]
    changes: frozenset[str]
    reads: frozenset[str]
    needs: frozenset[str]
    calls: frozenset[str]
    stars: frozenset[str]

    @property
    def is_import(self) -> bool:
        return isinstance(self.node, ImportStatement)

    @property
    def is_definition(self) -> bool:
        """Whether it is a plain `def`, `class`, import or assignment, which is of no use unless a name of it is."""
        return bool(bound_by(self.node)) and not self.changes and not self.stars

    @property
    def acts(self) -> bool:
        """Whether it may have an effect even if nothing uses its names, as a call or a decorator may."""
        is_node_function = any(map(is_node, getattr(self.node, "decorator_list", ())))
        return not self.is_definition or (bool(self.calls) and not is_node_function)

    @property
    def headline(self) -> str:
        """Its first line, for messages."""
        return self.text.partition("\n")[0][:80]

    def writes(self, name: str) -> bool:
        return name in self.binds or name in self.changes

    def meaning(self, name: str) -> bytes:
        """Return something that is equal for statements which do the same to a name."""
        if name in bound_by(self.node):
            return identity_of(self.node, name)
        return f"import {name}".encode() if self.is_import else self.text.encode()  # `import a.b` binds a


def statements_in(source: str) -> list[Statement]:
    """Return the statements of a valid proposed text that have an effect."""
    return [statement_at(node, source) for node in parsed(source).body if not has_no_effect(node)]


def statement_at(node: ast.stmt, source: str) -> Statement:
    """Read a top-level statement of a text."""
    try:
        return statement_of(ast.unparse(node))
    except (RecursionError, ValueError, SyntaxError):  # Python cannot write all that it can read, such as a long sum
        return statement_of(ast.get_source_segment(source, node) or "pass")


@lru_cache(maxsize=4096)
def statement_of(text: str) -> Statement:
    """Read one valid statement."""
    [node] = parsed(text).body
    parts = list(run_at_once(node))
    reads = global_names(text) | {root_of(part.target) for part in parts if isinstance(part, ast.AugAssign)}
    called = [part.func for part in parts if isinstance(part, ast.Call)]
    called += [one for part in parts for one in getattr(part, "decorator_list", ()) if not is_node(one)]
    called += [base for part in parts if isinstance(part, ast.ClassDef) for base in part.bases]
    stars = (part for part in parts if isinstance(part, ast.ImportFrom) and part.names[0].name == "*")
    return Statement(
        text,
        node,
        binds=_bound(text, node),
        changes=reads.intersection(map(_changed, parts)),
        reads=reads,
        needs=reads.intersection(part.id for part in parts if isinstance(part, ast.Name)),
        calls=reads.intersection(map(root_of, called)),
        stars=frozenset("." * part.level + (part.module or "") for part in stars),
    )


def reached(names: Iterable[str], writers: Callable[[str], Iterable[Statement]]) -> list[str]:
    """Return some names, and all that the statements which write them read in turn."""
    found = sorted(names)
    for name in found:  # grows during the loop
        found += sorted({read for statement in writers(name) for read in statement.reads}.difference(found))
    return found


def names_used(statements: Sequence[Statement], entry: str) -> list[str]:
    """Return the global names that the function of a text reaches, or one of its statements with an effect."""
    effects = (statement.reads for statement in statements if statement.acts)
    return reached({entry}.union(*effects), lambda name: (one for one in statements if one.writes(name)))


def names_pulled(statements: Sequence[Statement], entry: str) -> list[str]:
    """Return the `names_used`, and those that a file gets because their definitions have an effect."""
    acting = (statement.binds for statement in statements if statement.is_definition and statement.acts)
    return sorted(set(names_used(statements, entry)).union(*acting))


def _bound(text: str, node: ast.stmt) -> frozenset[str]:
    """Return all global names that a statement binds, also in a loop or a branch."""
    if isinstance(node, ast.AnnAssign) and node.value is None:
        return frozenset()
    # From Python 3.12 on, the symbol table also has the variables of comprehensions.
    targets = (part.target for part in run_at_once(node) if isinstance(part, ast.comprehension))
    in_comprehensions = {name.id for name in name_nodes(*targets)}.difference(bound_by(node))
    with suppress(SyntaxError):
        return names_in(text).bound - in_comprehensions
    return frozenset(bound_by(node))  # it parses, but does not compile


def _changed(part: ast.AST) -> str:
    """Return "a" for `a.b = …`, `del a[0]` and `a.append(…)`; "" if a part changes no object."""
    match part:
        case ast.Attribute(ctx=ast.Store() | ast.Del()) | ast.Subscript(ctx=ast.Store() | ast.Del()):
            return root_of(part)
        case ast.Expr(ast.Call(ast.Attribute(value=owner, attr=method))) if method in CHANGING_METHODS:
            return root_of(owner)
    return ""
