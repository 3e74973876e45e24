"""Keeps a change that a vote has approved, until the owner edits that function itself.

This is a three-way merge of the node as the notebook last gave it, as it was approved, and as the notebook has it now.
"""

from __future__ import annotations

import inspect
import linecache
from collections.abc import Callable, Iterable, Iterator
from typing import Any, NamedTuple

from ...core.dag.code.identity.function_code import code_of
from ...core.dag.code.source.capture import definitions_of
from ...core.dag.code.source.text_nodes import is_text, own_params, undecorated
from ...core.dag.code.syntax import bindings, names_in
from ...core.dag.code_change import changed_names, same_code, same_node
from ...core.dag.formats.spec_data import PLAIN_FIELDS
from ...core.dag.node import NodeSpec
from ...core.machine.state import RunState, Version
from ...pickling.ship import function_text
from ...runtime.artifacts.shipping import Shipping
from ..source_change import rescoped, source_of

_OPTIONS = (*(name for name in PLAIN_FIELDS if name not in ("blob", "version")), "requires", "cost")


class History(NamedTuple):
    """Where a node of a run comes from.

    Attributes:
        given: The node as the notebook last defined it; None if it never did.
        decided: Whether another proposal has changed or removed it since.
        approved: The node after that proposal; None if it was removed.
        since: The nodes that such proposals have made since `given`, first to last.
    """

    given: NodeSpec | None = None
    decided: bool = False
    approved: NodeSpec | None = None
    since: tuple[NodeSpec, ...] = ()


def history(state: RunState, name: str) -> History:
    """Return the history of a node."""
    return next((found for _, found in reversed(list(_histories(state, name)))), History())


def own_code(state: RunState, name: str, owner: str) -> set[str]:
    """Return the digests of the code that the cells of `owner` have given to a node, in hexadecimal."""
    given = (found.given for version, found in _histories(state, name) if version.by == owner and not found.decided)
    return {spec.code.digest.hex() for spec in given if spec is not None and not is_text(spec)}


def _histories(state: RunState, name: str) -> Iterator[tuple[Version, History]]:
    """Yield each version that has changed a node, with the node's history until then."""
    found, before = History(), None
    base: NodeSpec | None = None
    for version in state.versions:
        entry = version.dag.entries.get(name)
        spec = entry and entry.spec
        if spec == before:
            continue
        before = spec
        if not _is_notebooks(version):
            found = History(base, True, spec, found.since if spec is None else (*found.since, spec))
        elif not _is_merged(found, spec):
            found, base = History(spec), spec
        elif base is not None and spec is not None and spec.code.own == base.code.own:
            base = base.but(code=spec.code, blob=spec.blob)  # the next approval builds on these helpers
        yield version, found


def wired_by_cells(state: RunState, up: str, down: str) -> bool:
    """Whether the notebook's cells have added an edge of the graph."""
    added = state.versions[-1]
    for version in reversed(state.versions):
        if down not in version.dag or up not in version.dag.dependencies(down):
            break
        added = version
    return added.from_cells


def _is_notebooks(version: Version) -> bool:
    return version.number == 1 or version.from_cells


def _is_merged(past: History, spec: NodeSpec | None) -> bool:
    """Whether a notebook's change is one that `merged` has made."""
    if spec is None or past.given is None or past.approved is None:
        return False
    if is_text(spec) or spec.digest == past.approved.digest:
        return True
    given, approved = past.given, past.approved
    undone = any(spec.params.get(key) == given.params.get(key) != value for key, value in approved.params.items())
    return spec.code.own == given.code.own == approved.code.own and not undone


def merged(past: History, cell: NodeSpec, shipping: Shipping) -> NodeSpec | None:
    """Return the node that the graph should have, given its cell; None if it stays removed."""
    given, approved = past.given, past.approved
    if given is None or not past.decided or _is_edited(given, cell, shipping):
        return cell
    if approved is None:
        return None
    namespace = getattr(inspect.unwrap(cell.fn), "__globals__", {})
    # A text that was approved after an earlier merge has the helpers of that merge, not those of `given`.
    outdated = edited_for(approved, namespace) if is_text(approved) else ()
    if same_node(given, cell) and not outdated:
        return approved
    params = _merge(dict(given.params), own_params(approved), dict(cell.params))
    options = _merge(*({name: getattr(spec, name) for name in _OPTIONS} for spec in (given, approved, cell)))
    edited = {*changed_names(given.code, cell.code), *outdated}
    same_function = approved.code.own == cell.code.own and edited.issuperset(changed_names(approved.code, cell.code))
    if same_function or approved.code.digest == given.code.digest:
        return cell.but(params=params, **options)
    source = undecorated(source_of(approved, shipping))
    names = [] if same_code(given.code, cell.code) and not outdated else _affected(source, namespace, edited)
    if names:
        return rescoped(approved, source, shipping, params, _scope(names, namespace)).but(**options)
    return approved.but(params={**approved.params, **params}, **options)


def _is_edited(given: NodeSpec, cell: NodeSpec, shipping: Shipping) -> bool:
    """Whether the function itself differs, and not only something that it uses."""
    if given.code.own:
        return given.code.own != cell.code.own
    return not same_code(given.code, cell.code) and source_of(given, shipping) != function_text(cell.fn)


def _merge(base: dict[str, Any], theirs: dict[str, Any], mine: dict[str, Any]) -> dict[str, Any]:
    """Return their values, except where mine differ from the base."""
    kept = {key: value for key, value in theirs.items() if key in mine or key not in base}
    return kept | {key: value for key, value in mine.items() if key not in base or base[key] != value}


def _affected(source: str, namespace: dict[str, Any], edited: set[str]) -> list[str]:
    """Return the notebook's names that a text uses and that reach something edited. If that is unknown, all do."""
    found = names_in(source)
    used = (found.used | found.mentioned) & namespace.keys()
    names = sorted(name for name in used if not hasattr(namespace[name], "__hexdag_fn__"))
    return [name for name in names if not edited or edited & dict(code_of(_scope([name], namespace)).reached).keys()]


def edited_for(spec: NodeSpec, namespace: dict[str, Any]) -> tuple[str, ...]:
    """Return the notebook's names that a node's text reaches, and that differ in the notebook now."""
    parts = spec.source.definitions if spec.source and spec.source.module == "__main__" else ()
    then = {part.place: part.text for part in parts if not part.lacks}
    names = [name for module, name in then if module == "__main__" and name in namespace]
    now = definitions_of("__main__", {name: namespace[name] for name in names})
    differing = [part.name for part in now if bindings(then.get(part.place, part.text)) != bindings(part.text)]
    return tuple(sorted({*differing, *edited_since(spec.code.reached, namespace)}))


def with_current_names(spec: NodeSpec, namespace: dict[str, Any], shipping: Shipping) -> NodeSpec:
    """Return a node whose code is text, with the helpers and constants that the notebook has now."""
    source = source_of(spec, shipping)
    return rescoped(spec, source, shipping, own_params(spec), _scope(_affected(source, namespace, set()), namespace))


def edited_since(reached: tuple[tuple[str, str], ...], namespace: dict[str, Any]) -> tuple[str, ...]:
    """Return those of the helpers and constants that some code has reached which differ in the notebook now."""
    now = reached_now(dict(reached), namespace)
    return tuple(name for name, digest in reached if now.get(name, digest) != digest)


def reached_now(names: Iterable[str], namespace: dict[str, Any]) -> dict[str, str]:
    """Return the short digests of some of the notebook's names, and of all that these reach."""
    roots = sorted({name.partition(".")[0] for name in names} & namespace.keys())
    return dict(code_of(_scope(roots, namespace)).reached) if roots else {}


def _scope(names: Iterable[str], namespace: dict[str, Any]) -> Callable[[], Any]:
    """Return a function that uses just these names. Digests and pickles then see their values as for any node."""
    source = f"def scope():\n    return [{', '.join(names)}]\n"
    file, made = f"<{source.split('return ')[1].strip()}>.scope", dict[str, Callable[[], Any]]()
    linecache.cache.setdefault(file, (len(source), None, source.splitlines(keepends=True), file))
    exec(compile(source, file, "exec"), namespace, made)
    return made["scope"]
