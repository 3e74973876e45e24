"""`SlowLoad`: a slow statement that has only fetched a table, which later runs of the same code can do without."""

from __future__ import annotations

import ast
import re
from collections.abc import Collection, Iterator, Mapping, Sequence
from hashlib import sha256
from typing import NamedTuple

from hexdag_lab.core.dag.code.slicing import bound_by, flows_of
from hexdag_lab.core.dag.code.syntax import name_nodes
from hexdag_lab.judge.plain_files.running.execution.namespace import PickledValue

from .readers import ReadKey
from .trace import FunctionName, SeenResult

_CLOSES = re.compile(r"\w+\.(close|dispose)\(\)")


class SlowLoad(NamedTuple):
    """What such a statement has done. Either `read` or `values` is there.

    Attributes:
        name: Its variable, if it has a `read`.
        read: The reader whose result it hands on unchanged. False labels in that result reach the code as ever.
        values: Otherwise its variables, as a dict.
        touches: The variables that may differ if it does not run, such as a connection.
        results: What readers and the user's functions have returned within it.
        functions: The user's functions that it has called.
        is_only_source: Whether the run has no other load, and reads no table outside of it.
        code: The `code_digest` of the statements down to it.
    """

    name: str
    read: ReadKey | None
    values: PickledValue | None
    touches: frozenset[str]
    results: tuple[SeenResult, ...] = ()
    functions: frozenset[FunctionName] = frozenset()
    printed: str = ""
    is_only_source: bool = False
    code: str = ""


def code_digest(nodes: Sequence[ast.stmt], own_modules: Collection[str]) -> str:
    """Return a digest of some statements. Imports that they do not use, as of another model, are left out."""
    used = {name.id for name in name_nodes(*nodes)}
    own_packages = {name.partition(".")[0] for name in own_modules}
    dumps = [ast.dump(node) for node in nodes if not _is_unused_import(node, used, own_packages)]
    return sha256("\n".join(dumps).encode(errors="replace")).hexdigest()


def _is_unused_import(node: ast.stmt, used: set[str], own_packages: set[str]) -> bool:
    match node:
        case ast.ImportFrom(module=str(module), level=0) if node.names[0].name != "*":
            modules = [module]
        case ast.Import(names=aliases):
            modules = [alias.name for alias in aliases]
        case _:
            return False
    is_own = any(module.partition(".")[0] in own_packages for module in modules)
    return not is_own and used.isdisjoint(bound_by(node))


def loads_within(
    nodes: Sequence[ast.stmt], loads: Sequence[SlowLoad], own_modules: Collection[str]
) -> dict[int, SlowLoad]:
    """Return by index the loads that can stand in for some statements, unless later ones need what they touch.

    `own_modules` must be the user's modules of the run that has recorded the loads."""
    if not loads:
        return {}
    found = dict(_with_same_code(nodes, {load.code: load for load in loads}, own_modules))
    needed: set[str] = set()
    for index, flow in reversed(list(enumerate(flows_of(nodes)))):
        if index in found and not needed.isdisjoint(found[index].touches):
            del found[index]
        # To close a connection is no use of it, unless a load has opened it: a replay would then lack it.
        is_closing = _CLOSES.fullmatch(ast.unparse(nodes[index])) and not _is_made_by(found, nodes, flow.reads)
        if index not in found and not is_closing:
            needed |= flow.reads
    return found


def _with_same_code(
    nodes: Sequence[ast.stmt], loads: Mapping[str, SlowLoad], own_modules: Collection[str]
) -> Iterator[tuple[int, SlowLoad]]:
    """Yield each recorded load whose statement and all code above it are unchanged, with its index."""
    left = dict(loads)
    for index in range(len(nodes)):
        if not left:
            return
        if (load := left.pop(code_digest(nodes[: index + 1], own_modules), None)) is not None:
            yield index, load


def _is_made_by(loads: Mapping[int, SlowLoad], nodes: Sequence[ast.stmt], names: Collection[str]) -> bool:
    return any(not bound_by(nodes[index]).isdisjoint(names) for index in loads)
