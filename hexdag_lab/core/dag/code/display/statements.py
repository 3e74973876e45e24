"""Chooses between the two sources of a node with a framework's agents: by value, or `by_statements`."""

from __future__ import annotations

from collections.abc import Iterable

from hexdag_lab.core.dag.code.source.definitions import Definition, NodeSource, needed

from .exported_clients import is_client

NOT_COMPARED = "# The earlier version was stored without this text, so all of it is shown."


def readable(source: NodeSource) -> NodeSource:
    """Return a source in the form that people read."""
    return source.by_statements or source


def comparable(old: NodeSource | None, new: NodeSource | None) -> tuple[NodeSource | None, NodeSource | None]:
    """Return the two sides of a diff in the form that people read, unless only one of them has it for an object."""
    if old and new and (_has_only_values(old, new) or _has_only_values(new, old)):
        return old, new
    return old and readable(old), new and readable(new)


def parts_not_compared(old: NodeSource, new: NodeSource, changed: Iterable[str]) -> list[Definition]:
    """Return the text of the new side's changed objects, if the old side has them only by value, as 0.9 stored them.

    `changed` are the names whose digests differ, some with their module in front."""
    if not _has_only_values(old, new):
        return []
    names = {name.rpartition(".")[2] for name in changed}
    by_place = {part.place: part for part in readable(new).definitions}
    parts = needed([part.place for part in by_place.values() if part.name in names], by_place)
    return [part for part in parts if part.kind != "import" and part not in new.definitions]


def _has_only_values(source: NodeSource, other: NodeSource) -> bool:
    """Return whether a source has an object only by value, of which the other one also has the statements."""
    if source.by_statements is not None or other.by_statements is None:
        return False
    rewritten = {part.name for part in other.by_statements.definitions if part not in other.definitions}
    values = (part for part in source.definitions if part.kind in ("constant", "data", "unknown"))
    return any(part.name in rewritten and not is_client(part) for part in values)
