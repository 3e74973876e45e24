"""`ItemChanges`: the items of a map whose results differ between two versions, two runs, or a run and a trial."""

from __future__ import annotations

from collections.abc import Callable, Iterator
from functools import cached_property
from typing import Any, NamedTuple

from hexdag_lab.core.base.errors import HexdagError, NotFinished
from hexdag_lab.core.base.safe_text import safe_line
from hexdag_lab.core.base.wording import counted, dots_more, first_few, shortened
from hexdag_lab.core.runs.run import NodeRecord
from hexdag_lab.serialization.content_ids import ContentIds
from hexdag_lab.serialization.item_keys import key_text
from hexdag_lab.serialization.shown_fields import fields_of
from hexdag_lab.serialization.value_text import value_text

from .item_cells import shown_text
from .item_frames import frame_of
from .item_list import ItemList
from .item_values import MapValues

MAX_BYTES = 200_000_000  #: of the items, or of the results, that a screen or a text loads
TOO_LARGE = f"they have over {MAX_BYTES // 10**6} MB"
MAX_LISTED = 10  #: items in a text
MAX_VALUE = 100  #: characters of a result there
CONTEXT = 30  #: characters before the first difference of two texts


class ItemError(str):
    """Stands for the result of an item that has failed."""

    __slots__ = ()


class ChangedItem(NamedTuple):
    """`position` and `key` are those on the later side."""

    position: int
    key: Any
    before: Any
    after: Any


class ItemChanges:
    """Compares the items that both sides have, wherever they stand in their lists.

    Args:
        shows_values: Tells whether its text may have results, and not only keys.
        is_trial: Whether the later side has only some items. One that has no earlier outcome then counts as changed.
        listed: Returns the later side's items as screens may show them.
    """

    def __init__(
        self,
        before: MapValues,
        after: MapValues,
        *,
        shows_values: Callable[[], bool],
        is_trial: bool = False,
        listed: Callable[[], ItemList] | None = None,
    ) -> None:
        self._is_trial, self._listed = is_trial, listed
        self._before, self._after, self.shows_values = before, after, shows_values

    @property
    def records(self) -> tuple[NodeRecord, NodeRecord]:
        return self._before.record, self._after.record

    @property
    def may_differ(self) -> bool:
        """Whether the two results may differ, judged without reading a value. Always True for a trial."""
        if self._is_trial:
            return True
        is_same_result = self._before.digest and self._before.digest == self._after.digest
        return not is_same_result and self._before.record is not self._after.record

    def check_size(self) -> None:
        """Raise `NotFinished` if a mere look at a comparison would load too much."""
        if max(self._before.stored_bytes, self._after.stored_bytes) > MAX_BYTES:
            raise NotFinished(f"{TOO_LARGE}; in Python, .changed_items() loads them")

    def labels(self, changed: list[ChangedItem]) -> list[str]:
        """Return the beginnings of some items, where screens may show them."""
        if self._listed is None:
            return [""] * len(changed)
        listed = self._listed()
        return [listed.at(item.position).item for item in changed]

    @cached_property
    def _earlier(self) -> dict[int, int]:
        """The earlier position of each item that both have, by its later one."""
        old = {identity: position for position, identity in enumerate(self._before.identities)}
        return {position: old[identity] for position, identity in enumerate(self._after.identities) if identity in old}

    @property
    def earlier_outcomes(self) -> dict[int, tuple[int, Any]]:
        """The earlier position and outcome of each item that had one, by its later position."""
        old = _outcomes(self._before)
        return {now: (then, old[then]) for now, then in self._earlier.items() if then in old}

    @cached_property
    def _compared(self) -> list[ChangedItem]:
        old, new = _outcomes(self._before), _outcomes(self._after)
        before = {now: old[then] for now, then in self._earlier.items() if then in old}
        ended = (now for now in sorted(new) if now in before or self._is_trial)
        return [ChangedItem(now, self._after.keys[now], before.get(now), new[now]) for now in ended]

    @cached_property
    def untried(self) -> set[int]:
        """The positions of a trial's items that had no outcome before."""
        old = _outcomes(self._before)
        return {item.position for item in self._compared if self._earlier.get(item.position) not in old}

    @cached_property
    def changed(self) -> list[ChangedItem]:
        return [item for item in self._compared if not is_same(item.before, item.after)]

    @property
    def added(self) -> list[Any]:
        if not self._before.has_started:
            return []
        return [key for position, key in enumerate(self._after.keys) if position not in self._earlier]

    @property
    def dropped(self) -> list[Any]:
        if self._is_trial or not self._after.has_started:
            return []
        kept = set(self._earlier.values())
        return [key for position, key in enumerate(self._before.keys) if position not in kept]

    def to_pandas(self) -> Any:
        changed = self.changed
        items = self._after.items() if changed else []
        columns = {
            "item": [items[item.position] for item in changed],
            "before": [item.before for item in changed],
            "after": [item.after for item in changed],
        }
        frame = frame_of([item.key for item in changed], columns)
        frame.attrs.update(added=self.added, dropped=self.dropped)
        return frame

    @property
    def summary(self) -> str:
        """The counts in words: "2 of 200 items changed, 1 added (200)"."""
        if self._is_trial and not self._compared:
            return "no item has ended"
        if self._is_trial and len(self.untried) == len(self._compared):
            return f"{counted(len(self._compared), 'item')} tried, with no earlier result to compare"
        if not (self._before.has_started and self._after.has_started):
            return "its items are not compared, because one side has not started"
        parts = [f"{len(self.changed):,} of {counted(len(self._compared), 'item')} changed"]
        for verb, keys in (("added", self.added), ("dropped", self.dropped)):
            if keys:
                parts.append(f"{len(keys):,} {verb} ({first_few(list(map(key_text, keys)), MAX_LISTED)})")
        if (unfinished := len(self._earlier) - len(self._compared)) > 0:
            parts.append(f"{unfinished:,} not finished on both sides")
        return ", ".join(parts)

    def lines(self, node: str, *, with_texts: bool, most: int = MAX_LISTED) -> Iterator[str]:
        """Yield the counts, and a line for each of the first changed items."""
        if not self.may_differ:
            return
        try:
            self.check_size()
            yield safe_line(f"{node}: {self.summary}")
        except (HexdagError, OSError) as error:
            yield safe_line(f"{node}: its items cannot be compared: {error}")
            return
        with_texts = with_texts and self.shows_values()
        for item in self.changed[:most]:
            line = f"  item {key_text(item.key)}"
            if with_texts and item.position in self.untried:
                line += f": {value_text(item.after, 2 * MAX_VALUE)}"
            elif with_texts:
                line += f": {difference_text(item.before, item.after)}"
            yield safe_line(line)
        if 0 < most < len(self.changed):
            yield f"  {dots_more(len(self.changed) - most)}; .changed_items({node!r}) has all"


def _outcomes(values: MapValues) -> dict[int, Any]:
    errors = {row.position: ItemError(f"failed: {row.error}") for row in values.rows if row.state == "failed"}
    return values.results_by_position | errors


def difference_text(before: Any, after: Any) -> str:
    """Show where two values differ, which may be far from their beginning."""
    old, new = fields_of(before), fields_of(after)
    if old and new:
        same = {name for name in old if name in new and is_same(old[name], new[name])}
        before, after = ({name: value for name, value in side.items() if name not in same} for side in (old, new))
    sides = (before, after)
    texts = [shown_text(side) if isinstance(side, str) else value_text(side, 10 * MAX_VALUE) for side in sides]
    if texts[0] == texts[1]:  # the difference is in a part that they leave out
        texts = [shown_text(before), shown_text(after)]
    start = first_difference(*texts) - CONTEXT
    if start > CONTEXT:
        texts = ["…" + text[start:] for text in texts]
    return " -> ".join(shortened(text, MAX_VALUE) for text in texts)


def first_difference(old: str, new: str) -> int:
    differing = (at for at, (one, two) in enumerate(zip(old, new, strict=False)) if one != two)
    return next(differing, min(len(old), len(new)))


def is_same(one: Any, two: Any) -> bool:
    """Compare by content. NaN equals NaN, and a class that a notebook has defined again is the same class."""
    try:
        return _is_equal(one, two)
    except Exception:  # `==` runs the code of any class, and a value may contain itself
        ids = ContentIds()
        return ids.of(one) == ids.of(two)


def _is_equal(one: Any, two: Any) -> bool:
    """Compares two results by content, also tables, arrays and objects without `__eq__`. NaN equals NaN."""
    old, new = fields_of(one), fields_of(two)
    is_same_class = type(one).__name__ == type(two).__name__
    if old is not None and new is not None:
        return is_same_class and old.keys() == new.keys() and all(_is_equal(old[name], new[name]) for name in old)
    if isinstance(one, list | tuple) and isinstance(two, list | tuple):
        return len(one) == len(two) and all(map(_is_equal, one, two, strict=False))
    if is_same_class and hasattr(one, "equals"):  # tables
        return bool(one.equals(two))
    if hasattr(one, "tolist") or hasattr(two, "tolist"):  # arrays
        return _is_equal(*(value.tolist() if hasattr(value, "tolist") else value for value in (one, two)))
    if isinstance(one, bool) != isinstance(two, bool):
        return False
    if one == two or (one != one and two != two):
        return True
    has_own_equality = any("__eq__" in vars(kind) for kind in type(one).__mro__[:-1])
    if is_same_class and not has_own_equality:
        ids = ContentIds()
        return ids.of(one) == ids.of(two)
    return False
