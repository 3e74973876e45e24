"""A node's code as single statements, which can be compared with those of a file whatever their layout.

Each statement is a `Piece`. A "stored" node comes from the journal, and a "live" one from the owner's present code.
Approved text gets another digest once it is in the owner's file, so `same_source` compares pieces to recognise it.
"""

from __future__ import annotations

import ast
import operator
import sys
from collections.abc import Callable, Iterable, Iterator, Mapping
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
from .definitions import Definition, GlobalName, NodeSource
from .literals import literal
from .text_nodes import full_source, is_text, own_params

Constants = Callable[[str], ast.expr | None]
"""Returns the expression that a global name is assigned, if that is certain."""

_NODE_MODULE = ""  #: the `Piece.module` of all that is in the same module as the node's function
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
    """Split a source into the node's function and its other pieces. Captured pieces that nothing uses are left out."""
    pieces = [piece for definition in source.definitions for piece in _pieces(definition, source.module)]
    # Of several pieces that bind one name, only the last counts.
    last = {(piece.module, piece.name): piece for piece in pieces}
    pieces = [piece for piece in pieces if not piece.name or piece is last[piece.module, piece.name]]

    if (function := last.get((_NODE_MODULE, source.call))) and function.kind == "function":
        pieces.remove(function)
    else:  # an expression, such as a lambda or a `partial`
        function = Piece(_NODE_MODULE, "", "constant", source.call, tree_bytes(parsed(source.call)))

    always_kept = {piece for piece in pieces if piece.proposed or piece.module != _NODE_MODULE}
    texts = [function.text, *dict(source.options).values(), *(piece.text for piece in always_kept)]
    names = [name for text in texts for name in global_names(text)] + [name for _, name in source.uses]
    kept = always_kept | _reached(names, pieces)
    return NodeCode(function, tuple(piece for piece in pieces if piece in kept))


def _reached(names: Iterable[str], pieces: Iterable[Piece]) -> set[Piece]:
    """Return the pieces of the node's module that some names lead to, directly or through other pieces."""
    unvisited: dict[str, list[Piece]] = {}
    for piece in pieces:
        if piece.module == _NODE_MODULE:
            unvisited.setdefault(package_of(piece.name), []).append(piece)  # `import a.b` binds a
    reached, todo = set[Piece](), list(names)
    while todo:
        for piece in unvisited.pop(todo.pop(), ()):
            reached.add(piece)
            todo += global_names(piece.text)
    return reached


def _pieces(definition: Definition, node_module: str) -> Iterator[Piece]:
    """Yield a piece for each statement of a definition, and for each name of an import. A whole file is one piece."""
    if definition.kind == "module" or not definition.name:
        yield Piece(definition.module, "", "module", definition.text, definition.text.encode(), lacks=definition.lacks)
        return
    module = _NODE_MODULE if definition.module == node_module else definition.module
    proposed = definition.kind == "proposed"
    by_value = definition.kind not in ("proposed", "function", "class")
    origin = definition.origin[0] if definition.origin else ""
    body = [statement for statement in parsed(definition.text).body if not has_no_effect(statement)]
    constants = {name: value for statement in body for name in bound_by(statement) if (value := assigned(statement))}
    bound_earlier: set[str] = set()
    for statement in body:
        if isinstance(statement, ImportStatement):
            for name, text in single_imports(statement).items():
                yield Piece(
                    module,
                    name,
                    "import",
                    text,
                    identity_of(statement, name),
                    proposed,
                    by_value=not proposed,
                    origin=origin,
                )
            continue
        kind = _kind_of(statement, bound_earlier)
        bound_earlier.update(bound_by(statement))
        text = _text_of(statement, definition.text)
        name = "" if kind == "statement" else bound_by(statement)[0]
        identity = identity_of(statement, name, constants.get) if name else tree_bytes(statement)
        if by_value and definition.kind != "constant":  # all data reads `name = ...`, so its comment has to count
            identity += text.encode()
        yield Piece(module, name, kind, text, identity, proposed, by_value, definition.lacks)


def _kind_of(statement: ast.stmt, bound_earlier: set[str]) -> Literal["constant", "function", "class", "statement"]:
    """Return the kind of piece that a statement is. Only the first assignment to a name is a "constant"."""
    if isinstance(statement, Function | ast.ClassDef):
        return "class" if isinstance(statement, ast.ClassDef) else "function"
    names = bound_by(statement)
    return "constant" if names and bound_earlier.isdisjoint(names) else "statement"


def _text_of(statement: ast.stmt, text: str) -> str:
    """Return a statement's part of a text. If it has its lines to itself, the comments above it are included."""
    lines = lines_of(text)
    rest_of_line = lines[(statement.end_lineno or 0) - 1].encode()[statement.end_col_offset :]
    if statement.col_offset > 0 or rest_of_line.lstrip().startswith(b";"):  # as in `a = 1; b = 2`
        return ast.get_source_segment(text, statement) or ast.unparse(statement)
    start = first_line(statement) - 1
    # A line that ends in triple quotes is the end of a string, even if it begins like a comment.
    while start > 0 and lines[start - 1].startswith("#") and not lines[start - 1].rstrip().endswith(('"""', "'''")):
        start -= 1
    return "".join(lines[start : last_line(statement, lines)]).rstrip()


def identity_of(statement: ast.stmt, name: str, constants: Constants = lambda name: None) -> bytes:
    """Return bytes that are equal for statements which give `name` the same meaning, whatever their layout.

    They hold the path of an import, the value of a plain constant, or else the syntax tree. A function's own name and
    its `@node` are left out, so that a renamed function is the same."""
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
    """Return bytes to compare expressions by: "=" and the value if `value_of` knows it, else the syntax tree."""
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
            case ast.Call(func=ast.Name(id="dict"), args=[], keywords=keywords) if all(item.arg for item in keywords):
                return {item.arg: value(item.value) for item in keywords}
            case ast.Call(func=ast.Name(id="range"), args=args, keywords=[]):
                return range(*map(value, args))
            case ast.BinOp(left=left, op=op, right=right) if type(op) in _OPERATORS:
                first, second = value(left), value(right)
                is_cheap = not isinstance(op, ast.Pow) or (abs(second) <= 64 and abs(first) < 2**64)
                if is_cheap and isinstance(first, int | float) and isinstance(second, int | float):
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
    """Return whether a live node is a stored one whose text was pulled into a file, or whose function was renamed.

    Helpers, constants, parameters and options must be the same, too. In doubt, the answer is no."""
    is_pulled_or_renamed = is_text(stored) or stored.code.name != live.code.name
    if is_text(live) or not is_pulled_or_renamed:
        return False
    try:
        if stored.but(params=own_params(stored), code=live.code).digest != live.digest:  # more than the code differs
            return False
    except DagError:  # the stored parameters do not fit the live function
        return False
    old, new = _code(stored), _code(live)
    if old is None or new is None or not _same_function(old, new):
        return False
    # Where both sides have a digest for a name, it decides: it also covers data, secrets and a package's release.
    old_digests, new_digests = dict(stored.code.reached), dict(live.code.reached)
    hashed = (old_digests.keys() & new_digests.keys()) - {piece.name for piece in old.pieces if piece.proposed}
    return all(old_digests[name] == new_digests[name] for name in hashed) and _same_pieces(old, new, hashed)


def _same_pieces(old: NodeCode, new: NodeCode, known_same: set[str]) -> bool:
    """Return whether each new piece was there before, and each old piece that is in use is still there.

    New pieces with a name in `known_same` are not compared."""
    old_pieces, new_pieces = _by_place(old), _by_place(new)
    differing = [piece for place, piece in new_pieces.items() if not _same(old_pieces.get(place), piece)]
    if not all(piece.name in known_same or _imports_same_package(piece, old_pieces.values()) for piece in differing):
        return False
    reached = _reached(global_names(old.function.text), old.pieces)
    gone = [piece for place, piece in old_pieces.items() if place not in new_pieces]
    missed = [piece for piece in gone if piece in reached or piece.kind == "statement"]  # it may have had an effect
    return all(_imports_same_package(piece, new_pieces.values()) for piece in missed)


def _by_place(code: NodeCode) -> dict[GlobalName, Piece]:
    return {(piece.module, piece.name): piece for piece in code.pieces}


def same_function(stored: NodeSpec, live: NodeSpec) -> bool:
    """Return whether two nodes have the same function, whatever its helpers are."""
    old, new = _code(stored), _code(live)
    return old is not None and new is not None and _same_function(old, new)


def changed_pieces(stored: NodeSpec, live: NodeSpec) -> tuple[str, ...]:
    """Return the sorted names of the helpers and constants that two nodes both have, but define differently.

    The result is empty if their functions or their parameters differ, too."""
    old, new = _code(stored), _code(live)
    if old is None or new is None or not _same_function(old, new) or own_params(stored) != own_params(live):
        return ()
    old_pieces = {place: piece for place, piece in _by_place(old).items() if piece.kind != "import"}
    pairs = [(old_pieces.get((piece.module, piece.name)), piece) for piece in new.pieces]
    return tuple(sorted(after.name for before, after in pairs if before and before.identity != after.identity))


def _same_function(old: NodeCode, new: NodeCode) -> bool:
    # An expression has no name, and a text that lacks something may hide a difference.
    return bool(old.function.name) and not new.function.lacks and old.function.identity == new.function.identity


def _code(spec: NodeSpec) -> NodeCode | None:
    """Return the pieces of a stored or a live node; None if it has no valid source."""
    is_stored = spec.blob or is_text(spec) or spec.fn is None
    source = full_source(spec) if is_stored else source_of_node(spec)
    try:
        return None if source is None else code_in(source)
    except SyntaxError:  # the text of a catalog's `python_source` is not checked before it runs
        return None


def _same(old: Piece | None, new: Piece) -> bool:
    """Return whether two pieces certainly mean the same."""
    if old is None or old.lacks or new.lacks:
        return False
    if old.kind == new.kind == "import" and old.identity != new.identity:  # two modules may offer the same object
        imported = _imported(old)
        return imported is not None and imported is _imported(new)
    return old.identity == new.identity


def _imported(piece: Piece) -> Any:
    """Return the member or module that a piece imports; None if it is not loaded. Nothing gets imported."""
    path = piece.identity.decode().removeprefix("import ")
    parent, _, name = path.rpartition(".")
    return getattr(sys.modules.get(parent), "__dict__", {}).get(name, sys.modules.get(path))


def _imports_same_package(piece: Piece, others: Iterable[Piece]) -> bool:
    """Return whether a piece is `import a` or `import a.b`, and one of the others binds `a` in such a way, too."""
    packages = {package_of(other.name) for other in others if _is_import_without_alias(other)}
    return _is_import_without_alias(piece) and package_of(piece.name) in packages


def _is_import_without_alias(piece: Piece) -> bool:
    return piece.identity == f"import {piece.name}".encode()
