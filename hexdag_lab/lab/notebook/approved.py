"""Keeps a change that a vote has approved, until the owner edits that function itself.

Nodes that others have added have no cell, but they may use the notebook's helpers, and follow their edits, too.
`core/machine/history.py` finds what to merge. This module makes the merged node of live functions and stored code.
"""

from __future__ import annotations

import inspect
import linecache
from collections.abc import Callable, Container, Iterable, Mapping
from functools import cache, partial
from types import FunctionType
from typing import Any, NamedTuple

from hexdag_lab.core.dag.code.identity.function_code import Code, code_of
from hexdag_lab.core.dag.code.source.capture import definitions_of
from hexdag_lab.core.dag.code.source.text_nodes import is_text, own_params, undecorated
from hexdag_lab.core.dag.code.syntax import bindings, names_in
from hexdag_lab.core.dag.code_change import changed_names, same_code, same_node
from hexdag_lab.core.dag.formats.spec_data import PLAIN_FIELDS
from hexdag_lab.core.dag.node import CALLBACKS, MODELS, NodeSpec
from hexdag_lab.core.machine.history import Divergence, merged_values
from hexdag_lab.core.machine.state import RunState
from hexdag_lab.lab.source_change import rescoped, source_of
from hexdag_lab.pickling.ship import function_text
from hexdag_lab.runtime.artifacts.shipping import Shipping

_OPTIONS = (*(name for name in PLAIN_FIELDS if name not in ("blob", "version")), "requires", "cost")


def merged(past: Divergence, cell: NodeSpec, shipping: Shipping) -> NodeSpec | None:
    """Return the node that the graph should have, given its cell; None if it stays removed."""
    given, approved = past.given, past.approved
    if given is None or not past.decided or _is_edited(given, cell, shipping):
        return cell
    if approved is None:
        return None
    namespace = getattr(inspect.unwrap(cell.fn), "__globals__", {})
    # A text that was approved after an earlier merge has the helpers of that merge, not those of `given`.
    # So has the notebook's earlier function, if its cell has taken some values as defaults since.
    is_earlier = given is cell and approved.code.module == "__main__"
    outdated = edited_for(approved, namespace) if is_text(approved) or is_earlier else ()
    if same_node(given, cell) and not outdated:
        return approved
    params = merged_values(base=given.params, theirs=own_params(approved), mine=cell.params)
    options = merged_values(base=_options(given), theirs=_options(approved), mine=_options(cell))
    edited = {*changed_names(given.code, cell.code), *outdated}
    same_function = approved.code.own == cell.code.own and edited.issuperset(changed_names(approved.code, cell.code))
    if same_function or approved.code.digest == given.code.digest:
        return cell.but(params=params, **options)
    source = undecorated(source_of(approved, shipping))
    names = [] if same_code(given.code, cell.code) and not outdated else _affected(source, namespace, edited)
    if names:
        return rescoped(approved, source, shipping, params, _scope(names, namespace)).but(**options)
    return approved.but(params={**approved.params, **params}, **options)


def _options(spec: NodeSpec) -> dict[str, Any]:
    return {name: getattr(spec, name) for name in _OPTIONS}


def _is_edited(given: NodeSpec, cell: NodeSpec, shipping: Shipping) -> bool:
    """Whether the function itself differs, and not only something that it uses."""
    if given.code.own:
        return given.code.own != cell.code.own
    return not same_code(given.code, cell.code) and source_of(given, shipping) != function_text(cell.fn)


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


class BorrowedCode(NamedTuple):
    """What edits of the notebook mean for such nodes.

    Attributes:
        renewed: The nodes whose function the notebook has, now with its current helpers.
        behind: The other nodes that use something edited, with the reason for each.
        reloadable: Of these, the nodes that a reload would update, with the code that their function has now.
    """

    renewed: dict[str, NodeSpec]
    behind: dict[str, str]
    reloadable: dict[str, Code]


def borrowed(
    state: RunState,
    nodes: Mapping[str, NodeSpec],
    cells: Container[str],
    namespace: dict[str, Any],
    owner: str,
    shipping: Shipping,
) -> BorrowedCode:
    """Compare those of `nodes` that others have added with the notebook's names."""

    @cache
    def function(name: str) -> tuple[FunctionType, Code] | None:
        fn = inspect.getattr_static(namespace.get(name), "__hexdag_fn__", namespace.get(name))
        return (fn, code_of(fn)) if isinstance(fn, FunctionType) else None

    edited = cache(partial(edited_since, namespace=namespace))
    current = cache(partial(reached_now, namespace=namespace))
    found = BorrowedCode({}, {}, {})
    for name, spec in nodes.items():
        code = spec.code
        if name not in cells and is_text(spec) and spec.source and edited_for(spec, namespace):
            found.renewed[name] = with_current_names(spec, namespace, shipping)
        if name in cells or code.module != "__main__" or not code.own or spec.version is not None:
            continue
        fn, now = function(code.name) or (None, code)
        shipped = {} if code.known else _shipped_with(state, name, state.version)
        if shipped and (fn is None or code.name in shipped):
            used = current(tuple(dict(code.reached)) if fn is None else (code.name,))
            names = tuple(key for key, digest in used.items() if shipped.get(key, digest) != digest)
            differs, same_function = bool(names), fn is None or code.name not in names
        else:
            names = edited(code.reached) if fn is None else changed_names(code, now)
            differs, same_function = now.digest != code.digest or bool(names), now.own == code.own
        if not differs or _added_by(state, name) == owner:
            continue
        if fn is not None and same_function and not any(getattr(spec, key) for key in (*CALLBACKS, *MODELS)):
            found.renewed[name] = spec.but(fn=fn)
        else:
            what = ", ".join(names if same_function else [code.name])
            fix = "define it in a cell, or rewrite it" if fn is None else f"run.reload({code.name}) updates it"
            found.behind[name] = f"{what} changed since it was added; {fix}"
            if fn is not None:
                found.reloadable[name] = now
    return found


def _added_by(state: RunState, name: str) -> str:
    return next(version.by for version in state.versions if name in version.dag)


def _shipped_with(state: RunState, name: str, version: int) -> dict[str, str]:
    """Return the short digests of what the node reached that has proposed a node's code; empty if no node did.

    A worker has no source of the cells, so its own digests cannot be compared with those of the notebook."""
    earlier = [one for one in state.versions if one.number <= version and name in one.dag]
    code = earlier[-1].dag.nodes[name].code
    proposal = state.proposals.get(next(one for one in earlier if one.dag.nodes[name].code == code).proposal or "")
    if proposal is None:
        return {}
    base = next((one.dag.nodes for one in state.versions if one.number == proposal.base), {})
    proposer = proposal.node
    if proposer is None:  # an earlier release has recorded it only in the id
        proposer = max((node for node in base if proposal.id.startswith(f"{state.run}/{node}-")), key=len, default="")
    if proposer not in base:
        return {}
    code = base[proposer].code
    return ({} if code.known else _shipped_with(state, proposer, proposal.base)) or dict(code.reached)
