"""Splits a node's code into single statements, which can be compared with those of a file whatever their layout.

A `Piece` is one top-level statement: the node's function, a helper, a constant or an import. Its `identity` is bytes
that are equal for statements that mean the same. Its `lacks` says what its text leaves out, such as a secret.

A "stored" node comes from a run's history, and a "live" one from the code that the owner has now. A "text" node runs
code that somebody has proposed as text. The owner may "pull" that text into a file, where it gets another digest, so
`same_source` compares pieces to recognise it.
"""

from __future__ import annotations

import ast
import operator
import sys
from collections.abc import Callable, Iterable, Iterator, Mapping
from contextlib import suppress
from copy import copy
from functools import lru_cache, partial
from typing import Any, Literal, NamedTuple

from hexdag_lab.core.base.errors import DagError
from hexdag_lab.core.dag.code.own_code import package_of
from hexdag_lab.core.dag.code.syntax import (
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
from hexdag_lab.core.dag.node import NodeSpec
from hexdag_lab.core.dag.structure.levels import reached

from .capture import MODEL_CLIENT, source_of_node
from .defaults import defaults_of, is_literal, with_defaults
from .definitions import Definition, GlobalName, NodeSource
from .literals import literal
from .text_nodes import full_source, is_text, own_data, own_params

Constants = Callable[[str], ast.expr | None]
"""Returns the expression that a global name is assigned, if that is certain."""

_StatementKind = Literal["constant", "function", "class", "statement"]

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
    """Split a source into the node's function and the other statements, without those that nothing uses."""
    pieces = [piece for definition in source.definitions for piece in _pieces(definition, source.module)]
    pieces = _without_overwritten(pieces)
    function = _function_piece(source.call, pieces)
    others = [piece for piece in pieces if piece is not function]

    # Proposed text runs as a whole, and the names of other modules cannot be followed from here.
    always_kept = {piece for piece in others if piece.proposed or piece.module != _NODE_MODULE}
    option_texts = [text for _option, text in source.options]
    texts = [function.text, *option_texts, *(piece.text for piece in always_kept)]
    used_names = [name for text in texts for name in global_names(text)]
    used_names += [name for _module, name in source.uses]  # such as the classes of its parameters
    clients = [part for part in source.definitions if part.lacks.startswith(MODEL_CLIENT)]
    of_clients = {name for part in clients for _module, name in part.uses}  # such as an agent's prompt
    defined = [piece.name for piece in others if piece.kind != "import" and not piece.lacks]
    used_names += [name for name in defined if name in of_clients]
    kept = always_kept | _pieces_used_by(used_names, others)
    return NodeCode(function, pieces=tuple(piece for piece in others if piece in kept))


def _without_overwritten(pieces: list[Piece]) -> list[Piece]:
    """Return the pieces without those whose name a later piece binds again."""
    last = {(piece.module, piece.name): piece for piece in pieces}
    return [piece for piece in pieces if not piece.name or piece is last[piece.module, piece.name]]


def _function_piece(call: str, pieces: Iterable[Piece]) -> Piece:
    """Return the `def` that `call` names, or else a new piece for an expression such as a lambda or a `partial`."""
    for piece in pieces:
        if piece.kind == "function" and piece.module == _NODE_MODULE and piece.name == call:
            return piece
    return Piece(module=_NODE_MODULE, name="", kind="constant", text=call, identity=tree_bytes(parsed(call)))


def _pieces_used_by(names: Iterable[str], pieces: Iterable[Piece]) -> set[Piece]:
    """Return the pieces of the node's module that define some names, those that these pieces use, and so on."""
    by_name: dict[str, list[Piece]] = {}
    for piece in pieces:
        if piece.module == _NODE_MODULE:
            bound_name = package_of(piece.name)  # `import a.b` binds "a"
            by_name.setdefault(bound_name, []).append(piece)

    def defining(wanted: Iterable[str]) -> set[Piece]:
        return {piece for name in wanted for piece in by_name.get(name, ())}

    direct = defining(names)
    return direct | reached(direct, lambda piece: defining(global_names(piece.text)))


def _pieces(definition: Definition, node_module: str) -> Iterator[Piece]:
    """Yield a piece for each statement in the text of a definition, and for each name of an import.

    A whole file is one piece. `node_module` is the module of the node's function."""
    text = definition.text
    is_whole_file = definition.kind == "module" or not definition.name
    if is_whole_file:
        yield Piece(
            definition.module, name="", kind="module", text=text, identity=text.encode(), lacks=definition.lacks
        )
        return
    module = _NODE_MODULE if definition.module == node_module else definition.module
    statements = [statement for statement in parsed(text).body if not has_no_effect(statement)]
    constants = _assigned_expressions(statements)
    bound_earlier: set[str] = set()
    for statement in statements:
        if isinstance(statement, ImportStatement):
            yield from _import_pieces(statement, definition, module)
        else:
            yield _statement_piece(statement, definition, module, _kind_of(statement, bound_earlier), constants.get)
            bound_earlier.update(bound_by(statement))


def _assigned_expressions(statements: Iterable[ast.stmt]) -> dict[str, ast.expr]:
    """Return the right side of each `name = …`, by name."""
    return {name: value for statement in statements for name in bound_by(statement) if (value := assigned(statement))}


def _import_pieces(statement: ImportStatement, definition: Definition, module: str) -> Iterator[Piece]:
    """Yield a piece for each name of an import in a definition: `import a` and `import b` for `import a, b`."""
    is_proposed = definition.kind == "proposed"
    imported_from = definition.origin[0] if definition.origin else ""  # only known for the user's own modules
    for name, text in single_imports(statement).items():
        yield Piece(
            module=module,
            name=name,
            kind="import",
            text=text,
            identity=identity_of(statement, name),
            proposed=is_proposed,
            by_value=not is_proposed,  # we wrote the import ourselves, from the imported object
            origin=imported_from,
        )


def _statement_piece(
    statement: ast.stmt, definition: Definition, module: str, kind: _StatementKind, constants: Constants
) -> Piece:
    """Return the piece for one statement of a definition, other than an import."""
    text = _text_of(statement, definition.text)
    if kind == "statement":  # it defines no new name
        name = ""
        identity = tree_bytes(statement)
    else:
        name = bound_by(statement)[0]
        identity = identity_of(statement, name, constants)
    is_as_typed = definition.kind in ("proposed", "function", "class")  # we wrote the other kinds from their values
    if not is_as_typed and definition.kind != "constant":
        # A value that cannot be written reads `name = ...  # its type and size`, so the comment has to count.
        identity += text.encode()
    return Piece(
        module=module,
        name=name,
        kind=kind,
        text=text,
        identity=identity,
        proposed=definition.kind == "proposed",
        by_value=not is_as_typed,
        lacks=definition.lacks,
    )


def _kind_of(statement: ast.stmt, bound_earlier: set[str]) -> _StatementKind:
    """Return the kind of piece that a statement is. Only the first assignment to a name is a "constant"."""
    if isinstance(statement, Function | ast.ClassDef):
        return "class" if isinstance(statement, ast.ClassDef) else "function"
    names = bound_by(statement)
    return "constant" if names and bound_earlier.isdisjoint(names) else "statement"


def _text_of(statement: ast.stmt, text: str) -> str:
    """Return a statement's part of a text. If it has its lines to itself, the comments above it are included."""
    lines = lines_of(text)
    end_line = lines[(statement.end_lineno or 0) - 1]
    after_statement = end_line.encode()[statement.end_col_offset :]  # `ast` counts columns in bytes
    shares_a_line = statement.col_offset > 0 or after_statement.lstrip().startswith(b";")  # as in `a = 1; b = 2`
    if shares_a_line:
        return ast.get_source_segment(text, statement) or ast.unparse(statement)
    start = first_line(statement) - 1
    while start > 0 and _is_comment(lines[start - 1]):
        start -= 1
    return "".join(lines[start : last_line(statement, lines)]).rstrip()


def _is_comment(line: str) -> bool:
    ends_a_string = line.rstrip().endswith(('"""', "'''"))  # then its "#" is part of that string
    return line.startswith("#") and not ends_a_string


def identity_of(statement: ast.stmt, name: str, constants: Constants = lambda name: None) -> bytes:
    """Return bytes that are equal for statements which give `name` the same meaning, whatever their layout.

    `LIMIT = 2 * 5` equals `LIMIT = 10`, for example. `constants` looks up the other names in such an expression."""
    if isinstance(statement, ImportStatement):
        return _import_identity(statement, name)
    if isinstance(statement, Function):
        return _function_identity(statement)
    right_side = assigned(statement)
    if right_side is not None:
        return value_identity(right_side, constants)
    return tree_bytes(statement)


def _import_identity(statement: ImportStatement, name: str) -> bytes:
    """Return the full path of what is imported as `name`: b"import a.b" for `from a import b as name`."""
    position = bound_by(statement).index(name)
    path = statement.names[position].name
    if isinstance(statement, ast.ImportFrom):
        leading_dots = "." * statement.level
        path = f"{leading_dots}{statement.module or ''}.{path}"
    return f"import {path}".encode()


def _function_identity(function: Function) -> bytes:
    """Return a function's syntax tree as bytes, without `@node` and without its name, so that it may be renamed."""
    decorators = [tree_bytes(decorator) for decorator in function.decorator_list if not is_node(decorator)]
    nameless = copy(function)
    nameless.name = ""
    use_of_own_name = tree_bytes(ast.Name(function.name, ast.Load()))  # as in a recursive call
    return b"".join(decorators) + tree_bytes(nameless).replace(use_of_own_name, b"itself")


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
    """Return the value of literals, constants and arithmetic on numbers. Raises `ValueError` for anything else.

    `constants` returns the expression that a name stands for, or None."""
    try:
        return _evaluate(expression, constants)
    except (TypeError, ArithmeticError, RecursionError) as error:
        raise ValueError("not a plain value") from error


def _evaluate(expression: ast.expr | None, constants: Constants) -> Any:
    """Compute an expression from its syntax tree, without running any of the user's code.

    `constants` returns the expression that a name stands for. Raises `ValueError` for a form that is not listed."""
    evaluate = partial(_evaluate, constants=constants)
    match expression:
        case ast.Constant() | ast.UnaryOp():
            return ast.literal_eval(expression)
        case ast.Name(id=name):
            return evaluate(constants(name))
        case ast.List(elts=items):
            return list(map(evaluate, items))
        case ast.Tuple(elts=items):
            return tuple(map(evaluate, items))
        case ast.Set(elts=items):
            return set(map(evaluate, items))
        case ast.Dict(keys=keys, values=values):
            return dict(zip(map(evaluate, keys), map(evaluate, values), strict=True))
        case ast.Call(func=ast.Name(id="dict"), args=[], keywords=keywords) if all(item.arg for item in keywords):
            return {item.arg: evaluate(item.value) for item in keywords}  # `dict(a=1)`, but not `dict(**other)`
        case ast.Call(func=ast.Name(id="range"), args=args, keywords=[]):
            return range(*map(evaluate, args))
        case ast.BinOp(left=left, op=op, right=right) if type(op) in _OPERATORS:
            return _arithmetic(evaluate(left), op, evaluate(right))
    raise ValueError("not a plain value")


def _arithmetic(left: Any, op: ast.operator, right: Any) -> Any:
    """Apply an operator to two numbers. Raises `ValueError` for other values, and for a power that could take long."""
    if isinstance(left, int | float) and isinstance(right, int | float):
        is_cheap = not isinstance(op, ast.Pow) or (abs(right) <= 64 and abs(left) < 2**64)
        if is_cheap:
            return _OPERATORS[type(op)](left, right)
    raise ValueError("not a plain value")


# -- comparing nodes


def same_source(stored: NodeSpec, live: NodeSpec) -> bool:
    """Return whether a live node is a stored one whose text or values were pulled into a file, or that was renamed.

    Helpers, constants, parameters and options must be the same, too. In doubt, the answer is no."""
    has_other_names = own_params(stored).keys() != live.params.keys()
    may_be_pulled_or_renamed = is_text(stored) or stored.code.name != live.code.name or has_other_names
    if is_text(live) or not (may_be_pulled_or_renamed or stored.code.has_new_prompt):
        return False
    if not same_apart_from_code(stored, live):
        return False
    old, new = _code(stored), _code(live)
    if old is None or new is None or not _same_call(stored, old, live, new):
        return False

    # A node has a digest for each global that it uses. That says more than text: it also covers data and secrets.
    old_digests, new_digests = dict(stored.code.reached), dict(live.code.reached)
    defined_by_proposal = {piece.name for piece in old.pieces if piece.proposed}  # these are compared as text
    compared_by_digest = (old_digests.keys() & new_digests.keys()) - defined_by_proposal
    if any(old_digests[name] != new_digests[name] for name in compared_by_digest):
        return False
    known_same = set(compared_by_digest)
    if stored.code.has_new_prompt:  # it has no digest for the agent whose prompt that is
        known_same |= {name for name, _text in _objects(stored) & _objects(live)}
    return _adds_nothing(old, new, known_same) and _loses_nothing(old, new)


def same_apart_from_code(stored: NodeSpec, live: NodeSpec) -> bool:
    """Return whether two nodes have the same name and options, and the same values wherever the live node has one."""
    try:
        params = {name: value for name, value in own_params(stored).items() if name in live.params}
        stored_with_live_code = stored.but(params=params, code=live.code)
        return stored_with_live_code.digest == live.digest
    except DagError:  # the stored parameters do not fit the live function
        return False


def _same_call(stored: NodeSpec, old: NodeCode, live: NodeSpec, new: NodeCode) -> bool:
    """Return whether two nodes have the same function and values, if the live one may have values as its defaults."""
    values, live_values = own_data(stored), own_data(live)
    if any(name not in values or values[name] != value for name, value in live_values.items()):
        return False
    moved = {name: literal(value) for name, value in values.items() if name not in live_values}
    if not moved:
        return _same_function(old, new)
    if not moved.keys() <= defaults_of(old.function.text).keys() - not_for_defaults(stored):
        return False
    if not all(map(is_literal, moved.values())):
        return False
    return _same_function(old, new._replace(function=_with_spelling(new.function, old.function, moved)))


def _with_spelling(function: Piece, other: Piece, values: Mapping[str, str]) -> Piece:
    """Return a function with another one's defaults in place of some values. It has no identity if it lacks one."""
    defaults, others = defaults_of(function.text), defaults_of(other.text)
    for name, value in values.items():
        if name not in defaults or value_identity(defaults[name]) != value_identity(ast.parse(value, mode="eval").body):
            return function._replace(identity=b"")
    return redefaulted(function, {name: ast.unparse(others[name]) for name in values})


def redefaulted(function: Piece, values: Mapping[str, str]) -> Piece:
    """Return a function with other expressions for some of its literal defaults."""
    text = with_defaults(function.text, values)
    if text == function.text:
        return function
    return function._replace(text=text, identity=identity_of(parsed(text).body[0], function.name))


def not_for_defaults(spec: NodeSpec) -> set[str]:
    """Return the parameters of a node whose values other code than its function reads, which a default would miss."""
    if (
        spec.in_model is not None
        or spec.sample is not None
        or "sample" in dict(spec.source.options if spec.source else ())
    ):
        return set(spec.params)
    callbacks = [callback.code for callback in (spec.when, spec.on_error) if callback is not None]
    return {name for name in spec.params if any(code.accepts(name) for code in callbacks)}


def _adds_nothing(old: NodeCode, new: NodeCode, known_same: set[str]) -> bool:
    """Return whether the old code has each piece of the new code. Names in `known_same` are not compared."""
    old_pieces = _by_place(old)
    for place, piece in _by_place(new).items():
        if piece.name in known_same or _same(old_pieces.get(place), piece):
            continue
        if not _imports_same_package(piece, old_pieces.values()):  # `import a.b` may stand in for `import a`
            return False
    return True


def _loses_nothing(old: NodeCode, new: NodeCode) -> bool:
    """Return whether the new code still has each old piece that the function uses, or that may have a side effect."""
    new_pieces = _by_place(new)
    used = _pieces_used_by(global_names(old.function.text), old.pieces)
    for place, piece in _by_place(old).items():
        may_have_side_effect = piece.kind == "statement"  # such as `random.seed(0)`
        if place in new_pieces or not (piece in used or may_have_side_effect):
            continue
        if not _imports_same_package(piece, new_pieces.values()):  # `import a.b` may stand in for `import a`
            return False
    return True


def _by_place(code: NodeCode) -> dict[GlobalName, Piece]:
    return {(piece.module, piece.name): piece for piece in code.pieces}


def same_function(stored: NodeSpec, live: NodeSpec) -> bool:
    """Return whether two nodes have the same function, whatever its helpers are."""
    old, new = _code(stored), _code(live)
    return old is not None and new is not None and _same_function(old, new)


def same_call(stored: NodeSpec, live: NodeSpec) -> bool:
    """Return whether two nodes have the same function and the same values, be they parameters or defaults."""
    old, new = _code(stored), _code(live)
    return old is not None and new is not None and _same_call(stored, old, live, new)


def default_values(spec: NodeSpec) -> dict[str, Any]:
    """Return the defaults of a node's function that are literals, without loading its code."""
    code = _code(spec)
    values = {}
    for name, default in defaults_of(code.function.text if code else "").items():
        with suppress(ValueError, TypeError):
            values[name] = ast.literal_eval(default)
    return values


def edited_defaults(stored: NodeSpec, live: NodeSpec) -> list[str]:
    """Return the parameters that have a literal default in the functions of two nodes, but not the same."""
    old, new = _code(stored), _code(live)
    if old is None or new is None:
        return []
    before, after = defaults_of(old.function.text), defaults_of(new.function.text)
    return [name for name in after if name in before and value_identity(before[name]) != value_identity(after[name])]


def dead_defaults(stored: NodeSpec, live: NodeSpec) -> list[str]:
    """Return a sentence for each default that was edited although the live node's `params=` overrides it."""
    if not live.params or live.name != live.code.name or is_text(live) or stored.code.digest == live.code.digest:
        return []
    names = [name for name in edited_defaults(stored, live) if name in live.params]
    return [overridden(live.name, name) for name in names if stored.data.get(name) == live.data[name]]


def overridden(node: str, parameter: str) -> str:
    """Return the warning about an edit of a default that has no effect."""
    return f"{node}: the new default of {parameter} has no effect, because params= overrides it; remove it from params="


def changed_pieces(stored: NodeSpec, live: NodeSpec) -> tuple[str, ...]:
    """Return the sorted names of the helpers and constants that two nodes both have, but define differently.

    The result is empty unless the two nodes have the same function and the same values."""
    old, new = _code(stored), _code(live)
    if old is None or new is None:  # one of them has no source
        return ()
    if not _same_call(stored, old, live, new):
        return ()
    old_pieces = _by_place(old)
    changed = []
    for piece in new.pieces:
        old_piece = old_pieces.get((piece.module, piece.name))
        if old_piece is not None and old_piece.kind != "import" and old_piece.identity != piece.identity:
            changed.append(piece.name)
    return tuple(sorted(changed))


def _same_function(old: NodeCode, new: NodeCode) -> bool:
    # An expression has no name, and a text that lacks something may hide a difference.
    return bool(old.function.name) and not new.function.lacks and old.function.identity == new.function.identity


def source_of_spec(spec: NodeSpec) -> NodeSource | None:
    """Return the source of a stored or a live node; None if it was stored without one."""
    is_stored = spec.blob or is_text(spec) or spec.fn is None
    return full_source(spec) if is_stored else source_of_node(spec)


def _objects(spec: NodeSpec) -> set[tuple[str, str]]:
    """Return the name and the text of each global that a node's source has only in part, such as an agent."""
    parts = source.definitions if (source := source_of_spec(spec)) else ()
    return {(part.name, part.text) for part in parts if part.kind == "data"}


def _code(spec: NodeSpec) -> NodeCode | None:
    """Return the pieces of a stored or a live node; None if it has no valid source."""
    source = source_of_spec(spec)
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
