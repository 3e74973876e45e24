"""The known copies of a draft: their owners, their last edits, and how far behind they are."""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from typing import NamedTuple

from .clock import NOTHING, Clock
from .conflicts import said
from .draft import AUTHORS, is_edit
from .replica import Replica, Write


class CopyStatus(NamedTuple):
    """The last status that a copy has sent: its owner, the writes it has seen, and the time (unix milliseconds)."""

    by: str
    seen: Clock
    at: int


class Copy(NamedTuple):
    """A copy of a draft, as another copy knows it. Times are unix milliseconds.

    id, by   the replica and its owner;  here  it is the copy that this list comes from
    at       the time of its last message or edit; 0 if it is only known from others
    edits    how many writes it has made;  last  the last of them, in words
    behind   how many edits it lacks;  since  when the oldest of these was made, None if unknown
    """

    id: str
    by: str
    here: bool
    at: int
    edits: int
    last: str
    behind: int
    since: int | None


def copies(replica: Replica, told: Mapping[str, CopyStatus]) -> tuple[Copy, ...]:
    """All known copies, the most recently active first, including those that are only known from others."""
    latest: dict[str, Write] = {}
    for w in replica.log.values():
        if w.dot.number > (latest[w.dot.replica].dot.number if w.dot.replica in latest else 0):
            latest[w.dot.replica] = w
    names = {replica.id, *told, *_held_by_people(replica.seen), *_held_by_people(replica.heard)}
    found = (_copy(replica, name, told.get(name), latest.get(name)) for name in names)
    return tuple(sorted(found, key=lambda copy: (-copy.at, copy.id)))


def _copy(replica: Replica, name: str, told: CopyStatus | None, last: Write | None) -> Copy:
    here = name == replica.id
    seen = replica.seen if here else replica.known(name).joined(told.seen if told else NOTHING)
    missing = [dot for dot in replica.seen.since(seen) if is_edit(dot)]
    times = [w.at for dot in missing if (w := replica.log.get(str(dot))) is not None]
    by = told.by if told else last.by if last else name
    at = max(told.at if told else 0, last.at if last else 0)
    words = said(last) if last else ""
    return Copy(name, by, here, at, replica.seen.get(name, 0), words, len(missing), min(times, default=None))


def _held_by_people(names: Iterable[str]) -> list[str]:
    return [name for name in names if not name.startswith(AUTHORS)]
