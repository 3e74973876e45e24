"""Recognizes a stored node whose digest differs only because its cells have run in another order, or twice.

A client's digest has its statements in the order in which they ran, and stored digests never change. So the sources
are compared instead. Where a text may leave something out, the answer is no.
"""

from __future__ import annotations

import ast
import re
from collections.abc import Iterable
from typing import NamedTuple

from hexdag_lab.core.base.safe_text import python_lines
from hexdag_lab.core.base.secrets import HIDDEN
from hexdag_lab.core.dag.code.identity.clients.unordered import unordered_digest
from hexdag_lab.core.dag.code.identity.reached_names import MOST_NAMES
from hexdag_lab.core.dag.code.syntax import ImportStatement, assigned, body_of
from hexdag_lab.core.dag.node import NodeSpec

from .capture import MODEL_CLIENT
from .definitions import Definition, NodeSource, needed
from .pieces import same_apart_from_code, source_of_spec, value_of
from .text_nodes import is_text

_SAVER = re.compile(r"langgraph\.\w*MemorySaver")  #: how a source describes one
_MASK = re.compile(rf"(?<!api_key='){re.escape(HIDDEN)}")  #: a key is in no digest, but a password is


class _ClientText(NamedTuple):
    statements: bytes  #: their digest
    values: frozenset[str]  #: the imports, constants and classes that they read


def same_but_for_order(stored: NodeSpec, live: NodeSpec, *, ignores_savers: bool = False) -> bool:
    """Return whether two nodes differ only in the order of the statements that make their clients.

    With `ignores_savers`, a graph's `InMemorySaver` may also have other threads."""
    old, new = stored.code, live.code
    if is_text(stored) or is_text(live) or not old.own or old.own != new.own or stored.source is None:
        return False
    before, after = dict(old.reached), dict(new.reached)
    changed = {name for name in before.keys() & after.keys() if before[name] != after[name]}
    clients = {part.name for part in _clients_in(stored.source)}
    if not changed or not changed <= clients or max(len(before), len(after)) >= MOST_NAMES:
        return False
    if stored.params.keys() != live.params.keys() or not same_apart_from_code(stored, live):
        return False
    source = source_of_spec(live)
    return source is not None and changed <= reordered_clients(stored.source, source, ignores_savers=ignores_savers)


def reordered_clients(before: NodeSource, after: NodeSource, *, ignores_savers: bool = False) -> set[str]:
    """Return the names of the clients that are made in the same way, although their digests have reason to differ."""
    old_clients = {part.place: part for part in _clients_in(before)}
    names = set()
    for new in _clients_in(after):
        old = old_clients.get(new.place)
        if old is None:
            continue
        old_parts, new_parts = _used_by(old, before), _used_by(new, after)
        has_saver = any(map(_is_saver, new_parts))
        if (has_saver and not ignores_savers) or (old.text == new.text and not has_saver):
            continue
        if all(map(_shows_all, old_parts + new_parts)) and _text_of(old, old_parts) == _text_of(new, new_parts):
            names.add(new.name)
    return names


def _clients_in(source: NodeSource) -> list[Definition]:
    return [part for part in source.definitions if part.lacks.startswith(MODEL_CLIENT)]


def _used_by(client: Definition, source: NodeSource) -> list[Definition]:
    """Return a client and all that it uses."""
    return needed([client.place], {part.place: part for part in source.definitions})


def _is_saver(part: Definition) -> bool:
    return _SAVER.fullmatch(part.lacks) is not None


def _statements_of(client: Definition) -> list[ast.stmt]:
    _placeholder, *comment = python_lines(client.text)
    return body_of("\n".join(line.removeprefix("# ") for line in comment))


def _shows_all(part: Definition) -> bool:
    """Return whether equal texts of a definition prove equal values."""
    if part.lacks.startswith(MODEL_CLIENT):
        return bool(_statements_of(part)) and not _MASK.search(part.text)
    if part.kind == "constant" and not part.lacks:
        return all(map(_is_literal_assignment, body_of(part.text)))  # an object's text lacks its private attributes
    is_own_module = part.origin is not None and not part.origin[1]  # the digest has all its variables
    return _is_saver(part) or not (part.lacks or is_own_module)


def _is_literal_assignment(statement: ast.stmt) -> bool:
    try:
        value_of(assigned(statement) or ast.Name(""), lambda name: None)
    except ValueError:
        return False
    return True


def _text_of(client: Definition, parts: Iterable[Definition]) -> _ClientText:
    """An import that has run twice is a statement of the client, and otherwise a definition of its own."""
    statements = _statements_of(client)
    imports = {ast.unparse(statement) for statement in statements if isinstance(statement, ImportStatement)}
    others = [ast.unparse(statement) for statement in statements if not isinstance(statement, ImportStatement)]
    values = {part.text for part in parts if not part.lacks.startswith(MODEL_CLIENT)}
    return _ClientText(unordered_digest(others), frozenset(imports | values))
