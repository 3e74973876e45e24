"""Recognises approved code once it is in the owner's file, where it has another digest."""

from __future__ import annotations

import sys
from typing import Any

from ....base.errors import DagError
from ...node import NodeSpec
from ..syntax import global_names
from .capture import source_of_node
from .pieces import NodeCode, Piece, code_in
from .text_nodes import full_source, is_text, own_params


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
    """Whether two nodes have the same function, whatever its helpers are."""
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
    used = {one for one in code.pieces if one.kind == "statement"}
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
    """Whether a piece is `import a` or `import a.b`, and the other side binds `a` in one of these ways."""

    def package(candidate: Piece) -> str:
        return candidate.name.partition(".")[0] if candidate.identity == f"import {candidate.name}".encode() else ""

    return bool(package(piece)) and any(package(other) == package(piece) for other in others.values())
