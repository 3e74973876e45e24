"""`ActionChanges`: how the actions of a node differ between two versions or two runs."""

from __future__ import annotations

import warnings
from collections import Counter, defaultdict
from collections.abc import Collection, Hashable, Iterator, Mapping, Sequence
from functools import cached_property
from typing import Any, NamedTuple

from hexdag_lab.core.base.errors import HexdagError
from hexdag_lab.core.base.safe_text import safe_line
from hexdag_lab.core.base.wording import counted, dots_more, first_few, shortened
from hexdag_lab.core.machine.state import RunState
from hexdag_lab.core.runs.action_diff import ActionChange, diff_actions
from hexdag_lab.core.runs.run import SETTLED, NodeRecord, NodeState
from hexdag_lab.serialization.item_keys import key_text

from .item_changes import MAX_LISTED, difference_text
from .item_frames import frame_of
from .run_view import RunView
from .version_actions import ACTION_KINDS, ItemActions, VersionActions

MAX_ARGUMENT = 30  #: characters of an unchanged one in a line
MAX_NAMED = 3  #: items that are not compared, in a sentence


class ComparedItem(NamedTuple):
    """An item, or a plain node. `position` is that on the later side; None if it is not there."""

    position: int | None
    key: Any
    changes: tuple[ActionChange, ...] = ()
    why_not_compared: str = ""
    is_new: bool = False

    @property
    def acts_differently(self) -> bool:
        return any(change.change != "text" for change in self.changes)

    @property
    def differs_only_in_text(self) -> bool:
        return bool(self.changes) and not self.acts_differently and not self.why_not_compared


class ActionChanges:
    """Nothing is read until it is asked for. An item that only one side has adds or drops its actions.

    If the later side `is_sample`, the items that it lacks are left out."""

    def __init__(self, before: VersionActions, after: VersionActions, *, is_sample: bool = False) -> None:
        self.before, self.after, self.node = before, after, after.node
        self.is_map = before.is_map or after.is_map
        self._is_sample = is_sample and after.is_map

    @cached_property
    def why_not_compared(self) -> str:
        """Why nothing is known of the whole node; empty if its items can be compared."""
        old, new = self.before.record, self.after.record
        if old and new and not is_other_outcome(old, new) and self.after.is_outdated:
            return f"it is outdated in {self.after.name}, and has not run again"
        try:
            _ = self.before.items, self.after.items
        except (HexdagError, OSError) as error:
            return str(error)
        return ""

    @cached_property
    def _pairs(self) -> list[tuple[ItemActions, ItemActions]]:
        if self.why_not_compared:
            return []
        pairs = _pair_items(self.before.items, self.after.items)
        return [(old, new) for old, new in pairs if new.position is not None or not self._is_sample]

    @cached_property
    def items(self) -> list[ComparedItem]:
        return [self._compare(old, new)._replace(is_new=old.position is None) for old, new in self._pairs]

    def _compare(self, old: ItemActions, new: ItemActions) -> ComparedItem:
        """Compares the actions of one item on both sides, or says why they cannot be compared."""
        for item, side in ((new, self.after), (old, self.before)):
            if item.why_unknown and not item.is_partly_known:
                return ComparedItem(new.position, new.key, why_not_compared=f"{item.why_unknown} in {side.name}")
        changes = diff_actions(old.calls, new.calls)
        if not (self.before.shows_arguments and self.after.shows_arguments):
            changes = [change._replace(before=change.before and {}, after=change.after and {}) for change in changes]
        if new.is_partly_known:
            known = tuple(change for change in changes if change.change != "dropped")
            return ComparedItem(new.position, new.key, known, f"{new.why_unknown} in {self.after.name}")
        return ComparedItem(new.position, new.key, tuple(changes))

    @property
    def rows(self) -> list[tuple[Any, ActionChange]]:
        """Each change with the key of its item, those of text last."""
        rows = [(item.key, change) for item in self.items for change in item.changes]
        return sorted(rows, key=lambda row: row[1].change == "text")

    @property
    def not_compared(self) -> dict[Any, str]:
        """The reasons by key. None stands for the whole node."""
        if self.why_not_compared:
            return {None: self.why_not_compared}
        return {item.key: item.why_not_compared for item in self.items if item.why_not_compared}

    # -- in words

    @property
    def headline(self) -> str:
        """The answer: "4 of 30 act differently". It counts the compared items, and new or removed ones apart."""
        compared = [item for item in self.items if item.acts_differently or not item.why_not_compared]
        if self.not_compared and not compared:
            return "actions not compared"
        if self.is_map:
            return _count_items(compared)
        if any(item.acts_differently for item in compared):
            return "acts differently"
        return "its actions differ only in text" if self.rows else "acts as before"

    @property
    def details(self) -> list[str]:
        """Lines that count the changes by tool and kind, the merely reworded items, and the votes needed."""
        kinds = Counter(f"{change.tool} {change.change}" for _, change in self.rows if change.change != "text")
        details = [f"{kind}: {count:,}" for kind, count in kinds.most_common()]
        if self.is_map and (reworded := sum(item.differs_only_in_text for item in self.items)):
            details.append(f"only the text differs in {counted(reworded, 'item')}")
        compared = [(old, new) for old, new in self._pairs if not (old.why_unknown or new.why_unknown)]
        before = sum(step.intent.needs_vote for old, _ in compared for step in old.steps)
        after = sum(step.intent.needs_vote for _, new in compared for step in new.steps)
        if before != after:
            details.append(f"{counted(after, 'vote')} needed instead of {before:,}")
        return list(map(safe_line, details))

    @property
    def gaps(self) -> list[str]:
        """What was not compared, and why."""
        if self.why_not_compared or not self.is_map:
            return list(map(safe_line, self.not_compared.values()))
        by_reason = defaultdict(list)
        for key, why in self.not_compared.items():
            by_reason[why].append(key_text(key))
        return [
            safe_line(f"{len(keys):,} not compared: {why} ({first_few(keys, MAX_NAMED)})")
            for why, keys in by_reason.items()
        ]

    @property
    def summary(self) -> str:
        return " · ".join([self.headline, *self.details, *self.gaps])

    def lines(self, *, with_texts: bool) -> Iterator[str]:
        """Yield the counts. `with_texts` adds the first changes, and the keys of items, which may be data too."""
        yield f"{self.node}: {self.headline}"
        yield from (f"  {line}" for line in self.details)
        if not with_texts:
            if self.not_compared and self.items:
                yield f"  {len(self.not_compared):,} not compared"
            return
        yield from (f"  {line}" for line in self.gaps)
        rows = self.rows
        # One change of text is enough as an example. More would push the others off the screen.
        most = min(MAX_LISTED, 1 + sum(change.change != "text" for _, change in rows))
        for key, change in rows[:most]:
            item = f"{key_text(key)}: " if self.is_map else ""
            yield safe_line(f"  {item}{change.change} {change.tool}({', '.join(_argument_texts(change))})")
        if len(rows) > most:
            yield f"  {dots_more(len(rows) - most)}; .changed_actions() or --json has all"

    def as_data(self) -> dict[str, Any]:
        def named(key: Any) -> str | None:
            return None if key is None else key_text(key)

        return {
            "summary": self.summary,
            "changes": [{"item": named(key), **change._asdict()} for key, change in self.rows],
            "not_compared": [{"item": named(key), "why": why} for key, why in self.not_compared.items()],
        }


def _count_items(items: list[ComparedItem]) -> str:
    """Sums up compared items, as in "2 of 10 act differently, 1 new item"."""
    shared = [item for item in items if not item.is_new and item.position is not None]
    parts = []
    if shared or not items:
        parts.append(f"{sum(item.acts_differently for item in shared):,} of {len(shared):,} act differently")
    if new := sum(item.is_new and item.position is not None for item in items):
        parts.append(counted(new, "new item"))
    if removed := sum(item.position is None for item in items):
        parts.append(counted(removed, "removed item"))
    return ", ".join(parts)


def _pair_items(
    before: Mapping[Hashable, ItemActions], after: Mapping[Hashable, ItemActions]
) -> Iterator[tuple[ItemActions, ItemActions]]:
    """Pairs old and new items by their identity, or by their position if an upstream edit has changed that."""
    gone = {item.key: item for identity, item in before.items() if identity not in after}
    for identity, item in after.items():
        yield before.get(identity) or gone.pop(item.key, ItemActions()), item
    for item in gone.values():
        yield item, ItemActions(key=item.key)


def _argument_texts(change: ActionChange) -> Iterator[str]:
    old, new = change.before, change.after
    for name, value in {**(old or {}), **(new or {})}.items():
        if old is not None and new is not None and old.get(name) != new.get(name):
            yield f"{name}: {difference_text(old.get(name), new.get(name))}"
        elif change.change != "text":
            yield f"{name}={shortened(repr(value), MAX_ARGUMENT)}"


def acting_nodes(state: RunState) -> set[str]:
    """Return the nodes that have called an action in any version, even if it has not run."""
    return {entry.node for entry in state.steps.entries.values() if entry.intent.kind in ACTION_KINDS}


def action_changes(
    old: RunView, one: int, new: RunView, two: int, names: tuple[str, str] = ("", "")
) -> dict[str, ActionChanges]:
    """Compare version `one` of a run with version `two` of the same run or of another, in the order of the graph."""
    acting = acting_nodes(old.state) | acting_nodes(new.state)
    waves = (*new.version(two).dag.waves, *old.version(one).dag.waves)
    return {
        node: ActionChanges(VersionActions(old, one, node, names[0]), VersionActions(new, two, node, names[1]))
        for node in dict.fromkeys(node for wave in waves for node in wave if node in acting)
    }


def latest_action_changes(view: RunView, node: str, since: int = 0) -> ActionChanges | None:
    """Compare a node with a version, by default that of its previous outcome. None if it has none, or never acts."""
    state = view.state
    if not state.steps.of_node(node).marked:
        return None
    since = since or _previous_version(state, node)
    if not since or node not in acting_nodes(state):
        return None
    return ActionChanges(VersionActions(view, since, node), VersionActions(view, state.version, node))


def is_other_outcome(old: NodeRecord, new: NodeRecord) -> bool:
    """Whether a node was started again since, or has got an earlier result back, which keeps the fence."""
    return old.fence != new.fence or (old.state in SETTLED and old.seconds != new.seconds)


def _previous_version(state: RunState, node: str) -> int:
    """A version that a typo has failed, or that the next edit has cut short, is passed over for a better one."""
    now = state.nodes[node]
    unfinished = 0
    for version in reversed(state.versions[:-1]):
        rec = version.nodes.get(node)
        if rec is None or node not in version.dag:
            continue
        if is_other_outcome(rec, now) and (rec.state is NodeState.SUCCEEDED or rec.items.done):
            if rec.state in SETTLED:
                return version.number
            unfinished = unfinished or version.number
    return unfinished


def change_frame(rows: Sequence[Sequence[Any]]) -> Any:
    heads = ("item", *ActionChange._fields)
    return frame_of(range(len(rows)), {head: [row[at] for row in rows] for at, head in enumerate(heads)})


def actions_frame(nodes: Collection[ActionChanges]) -> Any:
    """Return the DataFrame of `Comparison.changed_actions`, and warn its caller of what is missing from it."""
    frame = change_frame([(key, *change) for changes in nodes for key, change in changes.rows])
    frame.attrs["not_compared"] = {changes.node: changes.not_compared for changes in nodes if changes.not_compared}
    if gaps := [f"{changes.node}: {gap}" for changes in nodes for gap in changes.gaps]:
        warnings.warn(f"some actions are not compared. {'; '.join(gaps)}", stacklevel=3)
    return frame
