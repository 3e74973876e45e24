"""A node's code as single statements, which can be compared with those of a file whatever their layout.

By them, `same_source` recognises approved code once it is in the owner's file, where it has another digest.
"""

from __future__ import annotations

import ast
import operator
import sys
from collections.abc import Callable, Iterator, Mapping
from functools import lru_cache
from typing import Any, Literal, NamedTuple

from ....base.errors import DagError
from ...node import NodeSpec
from ..own_code import package_of
from ..syntax import (
    Function,
    ImportStatement,
    assigned,
    bound_by,
    first_line,
    global_names,
    has_no_effect,
    is_node,
    last_line,
    lines_of,
    parsed,
    single_imports,
    tree_bytes,
)
from .capture import source_of_node
from .definitions import Definition, NodeSource
from .literals import literal
from .text_nodes import full_source, is_text, own_params

Constants = Callable[[str], ast.expr | None]
"""Returns the expression that a global name is assigned, if that is certain."""

_OPERATORS: Mapping[type, Callable[[Any, Any], Any]] = {
    ast.Add: operator.add,
    ast.Sub: operator.sub,
    ast.Mult: operator.mul,
    ast.Div: operator.truediv,
    ast.FloorDiv: operator.floordiv,
    ast.Pow: operator.pow,
}


class Piece(NamedTuple):
    """A statement of a node's code.

    Attributes:
        module: Its module; "" for that of the node's function.
        name: The name that it binds; "" if it binds none. It is dotted for `import a.b`.
        identity: Equal for statements that mean the same: see `identity_of`.
        proposed: Whether it is part of a proposed text.
        by_value: Whether it was written from a value, so that its file may spell it differently.
        lacks: What its text leaves out.
        origin: For an import from one of the user's own modules, that module.
    """

    module: str
    name: str
    kind: Literal["import", "constant", "function", "class", "statement", "module"]
    text: str
    identity: bytes
    proposed: bool = False
    by_value: bool = False
    lacks: str = ""
    origin: str = ""


class NodeCode(NamedTuple):
    """A node's function, and all other pieces of its code, each after what it needs.

    A function that no `def` makes is a "constant" without a name, whose text is its expression."""

    function: Piece
    pieces: tuple[Piece, ...]


@lru_cache(maxsize=1000)
def code_in(source: NodeSource) -> NodeCode:
    """Split a source into pieces, without those that nothing uses."""
    pieces: dict[tuple[str, str | int], Piece] = {}
    for definition in source.definitions:
        for piece in _pieces(definition, "" if definition.module == source.module else definition.module):
            key = (piece.module, piece.name or len(pieces))
            pieces.pop(key, None)  # a later definition of a name also takes the later place
            pieces[key] = piece
    if ("", source.call) in pieces and pieces["", source.call].kind == "function":
        function = pieces.pop(("", source.call))
    else:
        function = Piece("", "", "constant", source.call, tree_bytes(parsed(source.call)))

    used = {name for _, name in source.uses}.union(*map(global_names, (function.text, *dict(source.options).values())))
    needed = set()
    for piece in [*reversed(pieces.values())] * 2:  # twice, for helpers that call each other
        if piece.module or piece.proposed or package_of(piece.name) in used:
            used |= global_names(piece.text)
            needed.add(piece)
    return NodeCode(function, tuple(piece for piece in pieces.values() if piece in needed))


def _pieces(definition: Definition, module: str) -> Iterator[Piece]:
    """Yield a piece for each statement of a definition, and for each name of an import."""
    if definition.kind == "module" or not definition.name:
        yield Piece(definition.module, "", "module", definition.text, definition.text.encode(), lacks=definition.lacks)
        return
    proposed = definition.kind == "proposed"
    by_value = definition.kind not in ("proposed", "function", "class")
    origin = definition.origin[0] if definition.origin else ""
    body = [statement for statement in parsed(definition.text).body if not has_no_effect(statement)]
    constants = {name: value for statement in body for name in bound_by(statement) if (value := assigned(statement))}
    bound: set[str] = set()
    for statement in body:
        if isinstance(statement, ImportStatement):
            for name, text in single_imports(statement).items():
                identity = identity_of(statement, name)
                yield Piece(module, name, "import", text, identity, proposed, by_value=not proposed, origin=origin)
            continue
        kind = _kind_of(statement, bound)
        bound.update(bound_by(statement))
        text = _text_of(statement, definition.text)
        name = "" if kind == "statement" else bound_by(statement)[0]
        identity = identity_of(statement, name, constants.get) if name else tree_bytes(statement)
        if by_value and definition.kind != "constant":  # only its comment describes data
            identity += text.encode()
        yield Piece(module, name, kind, text, identity, proposed, by_value, definition.lacks)


def _kind_of(statement: ast.stmt, bound: set[str]) -> Literal["constant", "function", "class", "statement"]:
    """Return the kind of a piece. Assigning a name that is `bound` already makes no new constant."""
    if isinstance(statement, Function | ast.ClassDef):
        return "class" if isinstance(statement, ast.ClassDef) else "function"
    names = bound_by(statement)
    return "constant" if names and bound.isdisjoint(names) else "statement"


def _text_of(statement: ast.stmt, text: str) -> str:
    """Return a statement of a text with the comments above it, unless it shares its line with another."""
    lines = lines_of(text)
    rest_of_line = lines[(statement.end_lineno or 0) - 1].encode()[statement.end_col_offset :]
    if statement.col_offset or rest_of_line.lstrip().startswith(b";"):
        return ast.get_source_segment(text, statement) or ast.unparse(statement)
    start = first_line(statement) - 1
    while start and lines[start - 1].startswith("#") and not lines[start - 1].rstrip().endswith(('"""', "'''")):
        start -= 1
    return "".join(lines[start : last_line(statement, lines)]).rstrip()


def identity_of(statement: ast.stmt, name: str, constants: Constants = lambda name: None) -> bytes:
    """Return what a statement binds a name to: an import, a plain value, or a syntax tree.

    A function's own name and its `@node` are left out."""
    if isinstance(statement, ImportStatement):
        alias = statement.names[bound_by(statement).index(name)]
        parent = f"{'.' * statement.level}{statement.module or ''}." if isinstance(statement, ast.ImportFrom) else ""
        return f"import {parent}{alias.name}".encode()
    if isinstance(statement, Function):
        decorators = [tree_bytes(part) for part in statement.decorator_list if not is_node(part)]
        nameless = type(statement)(**{**dict(ast.iter_fields(statement)), "name": ""})
        recursive_call = tree_bytes(ast.Name(statement.name, ast.Load()))
        return b"".join([*decorators, tree_bytes(nameless).replace(recursive_call, b"itself")])
    value = assigned(statement)
    return tree_bytes(statement) if value is None else value_identity(value, constants)


def value_identity(expression: ast.expr, constants: Constants = lambda name: None) -> bytes:
    """Return the value of an expression if it is plain, else its syntax tree."""
    try:
        return b"=" + literal(value_of(expression, constants)).encode("utf-8", "surrogatepass")
    except ValueError:
        return tree_bytes(expression)


def is_plain_value(identity: bytes) -> bool:
    """Return whether an identity is that of a value, and not of an expression that would have to be run."""
    return identity.startswith(b"=")


def value_of(expression: ast.expr, constants: Constants) -> Any:
    """Return the value of literals, constants and arithmetic on numbers. Raises `ValueError` for anything else."""

    def value(node: ast.expr | None) -> Any:
        match node:
            case ast.Name(id=name):
                return value(constants(name))
            case ast.List(elts=items) | ast.Tuple(elts=items) | ast.Set(elts=items):
                return {ast.List: list, ast.Tuple: tuple, ast.Set: set}[type(node)](map(value, items))
            case ast.Dict(keys=keys, values=values):
                return dict(zip(map(value, keys), map(value, values), strict=True))
            case ast.Call(func=ast.Name(id="dict"), args=[], keywords=given) if all(item.arg for item in given):
                return {item.arg: value(item.value) for item in given}
            case ast.Call(func=ast.Name(id="range"), args=args, keywords=[]):
                return range(*map(value, args))
            case ast.BinOp(left=left, op=op, right=right) if type(op) in _OPERATORS:
                first, second = value(left), value(right)
                small = not isinstance(op, ast.Pow) or (abs(second) <= 64 and abs(first) < 2**64)
                if small and isinstance(first, int | float) and isinstance(second, int | float):
                    return _OPERATORS[type(op)](first, second)
            case ast.Constant() | ast.UnaryOp():
                return ast.literal_eval(node)
        raise ValueError("not a plain value")

    try:
        return value(expression)
    except (TypeError, ArithmeticError, RecursionError) as error:
        raise ValueError("not a plain value") from error


# -- comparing nodes


def same_source(stored: NodeSpec, live: NodeSpec) -> bool:
    """Return whether a function is a stored node's text, or its function under another name.

    Helpers, constants, parameters and options must be the same, too. In doubt it is not."""
    if is_text(live) or not (is_text(stored) or stored.code.name != live.code.name):
        return False
    try:
        if stored.but(params=own_params(stored), code=live.code).digest != live.digest:
            return False
    except DagError:
        return False
    then, now = _code(stored), _code(live)
    if then is None or now is None or not _same_function(then, now):
        return False
    # Digests also cover a package's release, data and secrets, which have no text.
    old_digests, new_digests = dict(stored.code.reached), dict(live.code.reached)
    hashed = (old_digests.keys() & new_digests.keys()) - {piece.name for piece in then.pieces if piece.proposed}
    return all(old_digests[name] == new_digests[name] for name in hashed) and _same_pieces(then, now, hashed)


def _same_pieces(then: NodeCode, now: NodeCode, known_same: set[str]) -> bool:
    """Return whether each new piece was there before, and each old piece that is in use is still there."""
    old, new = ({(piece.module, piece.name): piece for piece in code.pieces} for code in (then, now))
    for key, piece in new.items():
        if piece.name not in known_same and not _same(old.get(key), piece) and not _is_submodule(piece, old):
            return False
    used = _in_use(then)
    return all(key in new or _is_submodule(piece, new) for key, piece in old.items() if piece in used)


def same_function(stored: NodeSpec, live: NodeSpec) -> bool:
    """Return whether two nodes have the same function, whatever its helpers are."""
    then, now = _code(stored), _code(live)
    return then is not None and now is not None and _same_function(then, now)


def changed_pieces(stored: NodeSpec, live: NodeSpec) -> tuple[str, ...]:
    """Return the helpers and constants that differ between two nodes with the same function and parameters."""
    then, now = _code(stored), _code(live)
    if then is None or now is None or not _same_function(then, now) or own_params(stored) != own_params(live):
        return ()
    old = {(piece.module, piece.name): piece.identity for piece in then.pieces if piece.kind != "import"}
    return tuple(
        sorted(
            piece.name for piece in now.pieces if old.get((piece.module, piece.name), piece.identity) != piece.identity
        )
    )


def _in_use(code: NodeCode) -> set[Piece]:
    """Return the pieces that a function reaches, and the statements that may act on them."""
    used = {part for part in code.pieces if part.kind == "statement"}
    names = list(global_names(code.function.text))
    for name in names:  # grows during the loop
        for piece in code.pieces:
            if piece.name.partition(".")[0] == name and not piece.module and piece not in used:
                used.add(piece)
                names += global_names(piece.text)
    return used


def _same_function(then: NodeCode, now: NodeCode) -> bool:
    return bool(then.function.name) and not now.function.lacks and then.function.identity == now.function.identity


def _code(spec: NodeSpec) -> NodeCode | None:
    """Return the pieces of a stored or a live node; None if it has no valid source."""
    source = full_source(spec) if spec.blob or is_text(spec) or spec.fn is None else source_of_node(spec)
    try:
        return None if source is None else code_in(source)
    except SyntaxError:  # the text of a catalog's `python_source` is not checked before it runs
        return None


def _same(old: Piece | None, new: Piece) -> bool:
    """Return whether two pieces certainly mean the same."""
    if old is None or old.lacks or new.lacks:
        return False
    if old.kind == new.kind == "import" and old.identity != new.identity:  # two paths to one object
        imported = _imported(old)
        return imported is not None and imported is _imported(new)
    return old.identity == new.identity


def _imported(piece: Piece) -> Any:
    """Return the object that an import piece stands for, if its module is loaded."""
    path = piece.identity.decode().removeprefix("import ")
    module, _, name = path.rpartition(".")
    return getattr(sys.modules.get(module), "__dict__", {}).get(name, sys.modules.get(path))


def _is_submodule(piece: Piece, others: dict[tuple[str, str], Piece]) -> bool:
    """Return whether a piece is `import a` or `import a.b`, and the other side binds `a` in one of these ways."""

    def package(candidate: Piece) -> str:
        return candidate.name.partition(".")[0] if candidate.identity == f"import {candidate.name}".encode() else ""

    return bool(package(piece)) and any(package(other) == package(piece) for other in others.values())
