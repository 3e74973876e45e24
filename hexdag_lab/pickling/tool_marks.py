"""Takes the `ToolMark` of each tool that a node reaches, from the live objects, while the node is shipped.

A node's text does not show every rule: one may sit in a closure, or in a framework's object.
"""

from __future__ import annotations

import inspect
from collections.abc import Iterator
from contextlib import suppress
from types import FunctionType
from typing import Any

from hexdag_lab.core.base.canon import digest
from hexdag_lab.core.dag.code.identity.assigned_globals import assigned_globals
from hexdag_lab.core.dag.code.identity.clients.unpicklable import attributes_of
from hexdag_lab.core.dag.code.identity.full_digest import FullDigest
from hexdag_lab.core.dag.code.identity.reading import Reading
from hexdag_lab.core.dag.code.references import cells_of, is_own_code, names_in_code, plain_function
from hexdag_lab.core.dag.code.source.definitions import MARK_SIZE, NodeSource, ToolMark
from hexdag_lab.core.dag.node import NodeSpec

from .comparison import marked_parts
from .global_objects import ObjectPart, tool_options


def with_tools(source: NodeSource | None, spec: NodeSpec) -> NodeSource | None:
    """Return the source of a node whose functions are loaded, with the marks of its tools."""
    if source is not None:
        with suppress(Exception):  # a user's object may raise anything; the node's text is then compared instead
            return source._replace(tools=tuple(sorted(set(_ToolReader(spec).marks()))))
    return source


class _ToolReader:
    def __init__(self, spec: NodeSpec) -> None:
        self._function = plain_function(spec.fn)
        self._setup = None if spec.setup is None else spec.setup.fn
        self._reading = Reading(assigned_globals(self._setup))

    def marks(self) -> Iterator[ToolMark]:
        for part in marked_parts((self._function, self._setup)):
            cells = cells_of(part.value)
            if tool_options(part.value).read_only is True:
                yield ToolMark(str(cells["name"]))
                continue
            rule, reads = self._read_rule(part)
            code, _ = self._read(inspect.unwrap(cells["function"], stop=_is_users_function))
            yield ToolMark(str(cells["name"]), rule, code, tuple(sorted(reads)))

    def _read_rule(self, tool: ObjectPart) -> tuple[str, set[str]]:
        """A digest of all that decides whether the tool's calls need approval, and the names that this reads."""
        options = tool_options(tool.value)
        if not options.approve:
            return "", set()
        parts = [options.approve, options.read_only]  # a call that only reads needs no vote
        _, reads = self._read(parts)
        if isinstance(options.approve, FunctionType) and "self" in options.approve.__code__.co_varnames:
            parts += _attributes_named(tool, reads)
        if any(name in reads for _, name in self._reading.left_out):  # `setup=` gives that global its value
            parts.append(self._setup)
        return self._read(parts)

    def _read(self, value: Any) -> tuple[str, set[str]]:
        """Return the digest of a value with all that it uses, and the names in the user's functions among that."""
        walk = FullDigest(self._function, self._reading)  # the node says which package is the user's own
        content = digest(walk.refer(value), *walk.described())
        functions = filter(_is_users_function, walk.queue)
        return content[:MARK_SIZE].hex(), {name for function in functions for name in names_in_code(function)}


def _is_users_function(value: Any) -> bool:
    return type(value) is FunctionType and is_own_code(value)


def _attributes_named(method: ObjectPart, names: set[str]) -> list[dict[str, Any]]:
    """Return what a rule such as `lambda self, amount: amount > self.limit` reads of the object with the tool."""
    owners = (holder.value for holder in method.holders() if is_own_code(type(holder.value)))
    attributes = ({**vars(type(owner)), **attributes_of(owner)} for owner in owners)
    return [{name: found[name] for name in sorted(names & found.keys())} for found in attributes]
