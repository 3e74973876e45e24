"""The data of a conflict for display: who wants what, and which edits can resolve it."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any, NamedTuple

from hexdag_lab.core.base.errors import DagError
from hexdag_lab.core.dag.node import NodeSpec

from .clock import Dot
from .draft import frozen
from .replica import Replica, Write
from .view import Held, edge_of, named


class DraftIntent(NamedTuple):
    """One side of a conflict; `at` in unix milliseconds. `shown`: the draft currently shows this side."""

    by: str
    at: int
    text: str
    shown: bool


class Resolution(NamedTuple):
    """A way to resolve a conflict: new values for keys. `saw`: the writes that it is based on. It becomes invalid if
    someone else writes to these keys."""

    label: str
    values: Mapping[str, Any]
    saw: Mapping[str, tuple[Dot, ...]]


def intents(replica: Replica, held: Held) -> tuple[DraftIntent, ...]:
    """The sides of a conflict, by the order of their writes."""
    found = [(w, slot) for key in _keys(held) if (slot := replica.slots.get(key)) is not None for w in slot.writes]
    sides = sorted(found, key=lambda side: side[0].order)
    return tuple(
        DraftIntent(author(w), w.at, said(w) + _details(w.value), w is slot.shown and (held.shown or w.key != held.key))
        for w, slot in sides
    )


def choices(replica: Replica, held: Held) -> tuple[Resolution, ...]:
    """The edits that resolve a conflict: keep one of the sides, or remove an edge.

    Edits that would change a node that has started are left out."""
    saw = {key: slot.dots for key in _keys(held) if (slot := replica.slots.get(key)) is not None}
    if held.shown:
        found = [Resolution(f"Keep {author(w)}'s", {held.key: w.value}, saw) for w in replica.slots[held.key].writes]
    else:
        edges = [key for key in _keys(held) if edge_of(key)]
        found = [Resolution(f"Remove {named(key)}", {key: None}, saw) for key in edges]
    return tuple(choice for choice in found if frozen(replica, choice.values) is None)


def _keys(held: Held) -> tuple[str, ...]:
    return (held.key,) if held.shown else (held.key, *held.rivals)


def chosen(replica: Replica, choice: Resolution) -> Mapping[str, Any]:
    """The values that a choice writes. Raises `DagError` if someone has written other values since."""
    for key, dots in choice.saw.items():
        slot = replica.slots.get(key)
        since = [w for w in slot.writes if w.dot not in dots] if slot is not None else []
        if any(key not in choice.values or w.value != choice.values[key] for w in since):
            raise DagError(f"{named(key)} has changed since this choice was offered; look at the draft again")
    return choice.values


def author(w: Write) -> str:
    """Who made a write."""
    return w.by or w.dot.replica


def said(w: Write) -> str:
    """A write in words."""
    edge = edge_of(w.key)
    what = f"the edge {named(w.key)}" if edge else w.key
    if w.value is None:
        return f"removes {what}"
    return f"has started {what}" if w.pinned and edge is None else f"writes {what}"


def _details(value: Any) -> str:
    if not isinstance(value, NodeSpec):
        return ""
    params = ", ".join(f"{key}={item!r}" for key, item in sorted(value.params.items()))
    return f" ({value.code.name}{': ' if params else ''}{params})"
