"""The items of a map as people see them: `ItemList`, and `ItemReader`, which makes it from what workers have reported.

A map can have 100,000 items. So the reader reads each batch once, and the list makes only the rows that are asked for.
"""

from __future__ import annotations

from bisect import bisect_right
from collections.abc import Callable, Collection, Iterator, Mapping, Sequence
from itertools import islice
from typing import Any, Protocol, get_args, overload

from hexdag_lab.core.base.errors import HexdagError
from hexdag_lab.core.base.safe_text import safe_line
from hexdag_lab.core.base.wording import dots_more, shortened
from hexdag_lab.core.runs.items import ItemIds, ItemRow, ItemState
from hexdag_lab.core.runs.run import NodeRecord, NodeState
from hexdag_lab.core.runs.steps import StepPlace
from hexdag_lab.core.runs.value import ValueRef

from .item_frames import import_pandas

FIRST = ("failed", "rescued", "asking", "running")  #: items in these states lead the list, in this order
MAX_PRINTED = 10  #: items in a repr
MAX_LINE = 80  #: characters of an item in a repr
MIN_SHOWN = 20  #: characters of its key and of its value that stay, however long its result is
MAX_ITEMS = 2**31  #: a larger total is a faulty report, and might not fit `len`

ReadBatch = Callable[[ValueRef], Any]


class WholeValues(Protocol):
    """Reads the values of which rows have only the beginning."""

    def results(self) -> dict[Any, Any]: ...

    def to_pandas(self, listed: ItemList) -> Any: ...


class ItemList(Sequence[ItemRow]):
    """The items of a map at one moment: failed ones first, then rescued, asking and running ones, then the rest.

    Attributes:
        node: The name of the map.
        unreadable: Why the rows of some items are missing; empty if none is.
    """

    def __init__(
        self,
        node: str,
        rec: NodeRecord,
        rows: Mapping[int, ItemRow],
        leading: Sequence[int],
        *,
        values: WholeValues | None = None,
        shows_items: bool,
        unreadable: str = "",
        asking: Collection[int] = (),
    ) -> None:
        self._asking, self._values = asking, values
        self.node, self.unreadable = node, unreadable
        self._rec, self._rows, self._leading, self._shows_items = rec, rows, leading, shows_items
        # For each leading item, how many others come before it. That finds the n-th of the others by bisection.
        self._others_before = [position - count for count, position in enumerate(sorted(leading))]

    def __len__(self) -> int:
        return _total(self._rec)

    @overload
    def __getitem__(self, index: int) -> ItemRow: ...

    @overload
    def __getitem__(self, index: slice) -> list[ItemRow]: ...

    def __getitem__(self, index: int | slice) -> ItemRow | list[ItemRow]:
        if isinstance(index, slice):
            return [self[place] for place in range(len(self))[index]]
        if not -len(self) <= index < len(self):
            raise IndexError(f"{self.node} has {len(self):,} items, so there is none at {index}")
        place = index % len(self)
        if place < len(self._leading):
            return self.at(self._leading[place])
        others = place - len(self._leading)
        return self.at(others + bisect_right(self._others_before, others))

    def at(self, position: int) -> ItemRow:
        """Return an item by its position in the map's source.

        :meta private:
        """
        row = self._rows.get(position)
        if row is None or not _still_holds(row.state, self._rec):
            key, item = (row.key, row.item) if row else ("", "")
            row = ItemRow(position, key, "done" if self._rec.state is NodeState.SUCCEEDED else "waiting", item)
        if position in self._asking:
            row = ItemRow(position, row.key, "asking", row.item)
        return row if self._shows_items else row._replace(item="")

    def results(self) -> dict[Any, Any]:
        """Return the whole results so far, by the position of each item in its list, or by its key in a dict."""
        assert self._values is not None
        return self._values.results()

    def to_pandas(self) -> Any:
        """Return a pandas DataFrame of the whole values, in the order of the items, indexed by position or key.

        Its columns are state, item, result, error, calls, actions, cost and seconds, and item.x or result.x for each
        field. The figures are those of an item's latest pass, in which a replayed step counts but costs nothing.

        Raises:
            HexdagError: If pandas is not installed.
        """
        assert self._values is not None
        return self._values.to_pandas(self)

    def table(self) -> Any:
        """Return a pandas DataFrame with the previews of each item, indexed by its position.

        Long values are cut; `to_pandas` has them whole.

        Raises:
            HexdagError: If pandas is not installed.
        """
        return import_pandas().DataFrame(list(self), columns=ItemRow._fields).set_index("position")

    def __repr__(self) -> str:
        if self._rec.items.total is None and self._rec.state is NodeState.SUCCEEDED:
            return f"{self.node}: no items, because its result was not made in this run"
        lines = [f"{self.node}: {self._rec.items.summary}", *map(_line, self[:MAX_PRINTED])]
        if len(self) > MAX_PRINTED:
            lines.append(f"  {dots_more(len(self) - MAX_PRINTED)}")
        if self.unreadable:
            lines.append(safe_line(self.unreadable))
        return "\n".join(lines)


def _line(row: ItemRow) -> str:
    start = f"  {shortened(safe_line(row.key), MIN_SHOWN) or row.position} {row.state:7} "
    outcome = safe_line(row.result if row.state == "done" else row.error)
    room = MAX_LINE - len(f"{start} -> {outcome}")
    item = shortened(safe_line(row.item), max(MIN_SHOWN, room))
    # An error may take a second line, because its end often says the most.
    most = 2 * MAX_LINE if row.error else MAX_LINE
    return shortened(start + " -> ".join(filter(None, (item, outcome))), most).rstrip()


def _total(rec: NodeRecord) -> int:
    return min(max(0, rec.items.total or 0), MAX_ITEMS)


def _still_holds(state: str, rec: NodeRecord) -> bool:
    """Whether reported items are still in this state. Their rows outlive an attempt, and a retry."""
    if state == "running":
        return rec.state is NodeState.RUNNING
    if state == "failed":
        return bool(rec.items.failed)
    if state == "rescued":
        return bool(rec.items.rescued)
    return True


class ItemReader:
    """Follows the items of one map. A list that it returns is valid until the next one is asked for.

    Attributes:
        rows: Those of the items that have started, by position. So are their `ids`.
        positions_of_scopes: Where each of these items stands now.
    """

    def __init__(self) -> None:
        self._forget()

    def _forget(self) -> None:
        self._batches: tuple[ValueRef, ...] = ()
        self._unread: list[ValueRef] = []
        self.rows: dict[int, ItemRow] = {}
        self.ids: dict[int, ItemIds] = {}
        self.positions_of_scopes: dict[str, int] = {}
        self._positions: dict[str, set[int]] = {state: set() for state in FIRST}

    def update(self, rec: NodeRecord, read: ReadBatch) -> str:
        """Read the new batches, and those that could not be read before. Return why some still cannot, if so."""
        batches = rec.items.rows
        if batches[: len(self._batches)] != self._batches:  # another attempt, or an earlier moment
            self._forget()
        todo = [*self._unread, *batches[len(self._batches) :]]
        self._batches = batches
        self._unread = []
        unreadable = ""
        for batch in todo:
            try:
                self._take(batch, read)
            except (HexdagError, OSError) as error:
                self._unread.append(batch)
                unreadable = f"Some items cannot be shown: {error}"
        return unreadable

    def items(
        self,
        node: str,
        rec: NodeRecord,
        read: ReadBatch,
        *,
        values: WholeValues | None = None,
        shows_items: bool,
        asking: Collection[StepPlace] = (),
    ) -> ItemList:
        """Return the items of a node. `asking` are the passes that wait for people."""
        unreadable = self.update(rec, read)
        held = {position for position in map(self.position_of, asking) if position is not None}
        positions = {state: self._positions[state] - held for state in FIRST} | {"asking": held}
        states = [state for state in FIRST if _still_holds(state, rec)]
        total = _total(rec)
        leading = [position for state in states for position in sorted(positions[state]) if position < total]
        return ItemList(
            node, rec, self.rows, leading, values=values, shows_items=shows_items, unreadable=unreadable, asking=held
        )

    @property
    def has_keys(self) -> bool:
        """Whether the items are known to be those of a dict."""
        return any(ids.key for ids in islice(self.ids.values(), 1))

    def position_of(self, place: StepPlace) -> int | None:
        if place.root in self.positions_of_scopes:
            return self.positions_of_scopes[place.root]
        # An item that follows quick ones starts before it is reported.
        is_position = type(place.item) is int and place.item >= 0 and not self.has_keys
        return place.item if is_position and place.item not in self.rows else None

    def _take(self, batch: ValueRef, read: ReadBatch) -> None:
        """Merges one reported batch of item rows into `rows` and its indexes."""
        if batch.codec not in ("json", "json+zlib") or batch.where == "pool":  # a pickle would run code
            return
        for row, ids in _rows_in(read(batch)):
            if ids is not None:
                self.ids[row.position] = ids
                self.positions_of_scopes[ids.scope] = row.position
            known = self.rows.get(row.position)
            if known is not None and row.state == "running":  # it may be of a batch that is read late
                continue
            if known is not None and known.state in FIRST:
                self._positions[known.state].remove(row.position)
            if row.state in FIRST:
                self._positions[row.state].add(row.position)
            self.rows[row.position] = row


_TYPES = [int, *[str] * (len(ItemRow._fields) - 1)]
_TYPES_WITH_IDS = [*_TYPES, str, str]
_STATES = get_args(ItemState)


def _rows_in(data: Any) -> Iterator[tuple[ItemRow, ItemIds | None]]:
    """Yield the rows of a batch that are well-formed. A worker can report anything."""
    for fields in data if isinstance(data, list) else ():
        if isinstance(fields, list) and list(map(type, fields)) in (_TYPES_WITH_IDS, _TYPES):
            row, ids = ItemRow(*fields[: len(_TYPES)]), fields[len(_TYPES) :]
            if row.position >= 0 and row.state in _STATES:
                yield row, ItemIds(*ids) if ids else None
