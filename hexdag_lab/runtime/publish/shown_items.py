"""`ShownItems`: the whole values and figures of a map's items, as far as screens may show them.

It follows a running map, and reads each stored value once. What it cannot read is replaced by the workers' previews.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Sequence
from contextlib import suppress
from typing import Any, NamedTuple

from hexdag_lab.core.base.errors import HexdagError, NotFinished, StoreUnavailable
from hexdag_lab.core.dag.code_change import same_node
from hexdag_lab.core.machine.explain.dry_runs import dry_run_note
from hexdag_lab.core.machine.explain.work import version_at_end
from hexdag_lab.core.machine.state import RunState
from hexdag_lab.core.machine.steps.record import StepEntry
from hexdag_lab.core.runs.items import ItemRow
from hexdag_lab.core.runs.run import SETTLED, NodeRecord, NodeState
from hexdag_lab.core.runs.value import ValueRef
from hexdag_lab.serialization.item_keys import key_text
from hexdag_lab.serialization.item_source import ItemSource, source_of
from hexdag_lab.worker.maps.outcomes import ItemOutcome, decode_batch

from .action_changes import ActionChanges, latest_action_changes
from .item_cells import ABSENT
from .item_changes import MAX_BYTES, TOO_LARGE, ItemChanges
from .item_list import FIRST, ItemList, ItemReader
from .item_values import (
    WITH_RESULT,
    MapValues,
    cost_of,
    earlier_versions,
    has_outcomes,
    read_source,
    state_in,
    upstream_of,
)
from .run_view import RunView, hides_result, items_in, reader_of, shows_results
from .step_reader import StepReader
from .version_actions import ItemActions, VersionActions

SAMPLED_BATCHES = 3  #: of reports, which mostly tell whether values may be shown
_RANKS = {state: rank for rank, state in enumerate(FIRST)}


class ItemFigures(NamedTuple):
    """The latest pass of an item. `actions` counts those that were done by name, and `tools` all other tools."""

    calls: int
    cost: float
    actions: Counter[str]
    tools: Counter[str]
    is_replayed: bool = False
    refused: tuple[str, ...] = ()  # the requests that a dry run has not sent
    is_estimate: bool = False  # whether `cost` is an upper bound
    sent: tuple[str, ...] = ()  # the writes that it has sent all the same


NO_FIGURES = ItemFigures(0, 0.0, Counter(), Counter())


class OldOutcome(NamedTuple):
    """An item in an earlier version. `value` is its result, or an `ItemError`."""

    version: int
    position: int
    value: Any


def has_steps(state: RunState, node: str) -> bool:
    """Whether a node has called a model or a tool. The record of steps lacks the calls of agents and of release 0.6."""
    if state.steps.of_node(node).scopes:
        return True
    return any(call.source.node == node for call in state.ledger.entries.values())


class ShownItems:
    """Call `update` with each new view. All lists are in the order of the map's source.

    Attributes:
        items: `ABSENT` where nothing may or can be shown. So are `results`.
        order: The positions, with those first that need attention.
        notes: Why values are missing or cut.
        revision: Rises whenever anything may have changed.
    """

    def __init__(self, view: RunView, node: str) -> None:
        self.run, self.node = view.id, node
        self.revision = 0
        self._made_of: tuple[Any, ...] = ()
        self._attempt: tuple[Any, ...] = ()
        self._has_fault = False
        self._rec = NodeRecord()
        self.update(view)

    def update(self, view: RunView) -> None:
        """Reads the map's items and results again, if the parts of the state that they depend on have changed."""
        state = view.state
        rec = state.nodes[self.node]
        up = upstream_of(state, self.node)
        source = None if up is None else state.nodes[up]
        made_of = (rec, source, state.dag, state.steps, state.ledger, state.proposals, state.questions)
        if not self._has_fault and list(map(id, made_of)) == list(map(id, self._made_of)):
            return
        attempt = (rec.fence, rec.items.total, rec.version, state.version, source and source.fence)
        known = self._rec.items
        is_earlier = len(rec.items.rows) < len(known.rows) or len(rec.items.saved) < len(known.saved)
        if attempt != self._attempt or is_earlier:
            self._forget()
        if rec is not self._rec:
            self._changes.clear()
            self._actions.clear()
            if state.dry_run and rec.state in SETTLED:  # see `of_other_pass`
                self._figures.clear()
        self._view, self._rec, self._made_of, self._attempt = view, rec, made_of, attempt
        self.revision += 1
        self.notes: list[str] = []
        self._has_fault = False
        self._steps: StepReader | None = None
        self._listed: ItemList | None = None
        self._of_other_passes: dict[int | None, ItemActions] | None = None
        self._read_results()
        self._read_items(up)

    def _forget(self) -> None:
        """Clears all that was read and cached, as for a new attempt."""
        self._reader = ItemReader()
        self._values: dict[ValueRef, Any] = {}
        self._source: ItemSource | None = None
        self._outcomes: dict[str, ItemOutcome] = {}
        self._batches_read = 0
        self._figures: dict[int, ItemFigures] = {}  # of the items that have ended
        self._earlier: dict[int, tuple[MapValues, bool]] = {}
        self._changes: dict[int, ItemChanges] = {}
        self._actions: dict[int, ActionChanges | None] = {}
        self._old: dict[int, OldOutcome] | None = None
        self._is_public = False

    def _read(self, node: str, fence: int, ref: ValueRef) -> Any:
        if ref.size > MAX_BYTES:
            raise NotFinished(TOO_LARGE)
        if not ref.sha256:  # a value in the pool has no name yet
            return reader_of(self._view)(node, fence, ref)
        if ref not in self._values:
            self._values[ref] = reader_of(self._view)(node, fence, ref)
        return self._values[ref]

    def _read_own(self, ref: ValueRef) -> Any:
        return self._read(self.node, self._rec.fence, ref)

    def _note_fault(self, what: str, error: Exception) -> None:
        self.notes.append(f"Only the beginnings of the {what} are shown: {error}")
        self._has_fault |= isinstance(error, OSError | StoreUnavailable)  # the store may be back next time

    # -- values

    @property
    def _list(self) -> ItemList:
        """The workers' reports. A long map has thousands, so one that has succeeded does without them."""
        if self._listed is None:
            self._listed = items_in(self._view, self.node, self._reader)
            if self._listed.unreadable:
                self.notes.append(self._listed.unreadable)
                self._has_fault = True
        return self._listed

    def _shows_values(self) -> bool:
        """Under a `preview` option, a worker reports no previews. A spec from the journal lacks that option."""
        rec = self._rec
        if self._view.dag.nodes[self.node].preview not in (None, True):
            return False
        if rec.items.total is None:
            return not hides_result(self._view, self.node)
        for batch in sorted(rec.items.rows, key=lambda batch: batch.size)[:SAMPLED_BATCHES]:
            sample = ItemReader()
            sample.update(rec._replace(items=rec.items._replace(rows=(batch,))), self._read_own)
            if any(row.item or row.result for row in sample.rows.values()):
                return True
        return any(row.result for row in self._list)

    def _read_results(self) -> None:
        """Sets the items' results, states, errors and order: from the map's whole result, or else from its reports."""
        rec = self._rec
        self._is_public = self._is_public or self._shows_values()
        self._whole: ItemSource | None = None
        are_all_done = rec.state is NodeState.SUCCEEDED and not (rec.items.rescued or rec.items.listening)
        if self._is_public and are_all_done and rec.result is not None:
            with suppress(HexdagError, OSError):  # if it was pruned, the outcomes of its items are still there
                self._whole = source_of(self._read_own(rec.result), self.node)
        if self._whole is not None:
            self.results = self._whole.values
            self.states: list[str] = ["done"] * len(self.results)
            self.errors = [""] * len(self.results)
            self.order: Sequence[int] = range(len(self.results))
            return
        rows = list(map(self._list.at, range(len(self._list))))
        self.states = [row.state for row in rows]
        self.errors = [row.error for row in rows]
        ranks = [_RANKS.get(state, len(_RANKS)) for state in self.states]
        self.order = sorted(range(len(rows)), key=ranks.__getitem__)
        if self._is_public:
            self._read_outcomes()
        elif self._reader.rows:
            self.notes.append(f"Values are not shown, because {self.node} has a preview= option.")
        self.results = list(map(self._result_of, rows))

    def _read_outcomes(self) -> None:
        """Reads the new batches of item outcomes. If that fails, drops them all and notes why."""
        saved = self._rec.items.saved
        try:
            if sum(batch.size for batch in saved) > MAX_BYTES:
                raise NotFinished(TOO_LARGE)
            if self._reader.rows and not self._reader.ids:
                raise NotFinished("an earlier release has run this map")
            for batch in saved[self._batches_read :]:
                self._outcomes |= decode_batch(self._read_own(batch))
                self._batches_read += 1
        except (HexdagError, OSError) as error:
            self._outcomes, self._batches_read = {}, 0  # a later batch may have replaced any of them
            self._note_fault("results", error)

    def _result_of(self, row: ItemRow) -> Any:
        if row.state not in WITH_RESULT or not self._is_public:
            return ABSENT
        ids = self._reader.ids.get(row.position)
        if ids is not None and ids.content in self._outcomes:
            return self._outcomes[ids.content].value
        return row.result or ABSENT

    def _read_items(self, up: str | None) -> None:
        """Sets `items` to the values that the map goes over, or notes why they are not shown."""
        self.items = [ABSENT] * len(self)
        if not self._is_public or not self.items:
            return
        state = self._view.state
        if self._rec.stale:  # its result may be that of another list than the present one
            state = state_in(state, self._rec.version)
            up = upstream_of(state, self.node)
        if up is not None and hides_result(self._view.in_state(state), up):
            self.notes.append(f"The items are not shown, because {up} shows no preview of them.")
            return
        try:
            self._source = self._source or read_source(state, self.node, self._read)
            if len(self._source.values) != len(self):
                self._source = None
                raise NotFinished("the results were not made from the list that the run has")
            self.items = self._source.values
        except (HexdagError, OSError) as error:
            self._note_fault("items", error)
            self.items = [self._list.at(position).item or ABSENT for position in range(len(self))]

    def __len__(self) -> int:
        return len(self.states)

    @property
    def keys(self) -> Sequence[Any]:
        """The key of each item in its dict, or else its position."""
        if (shaped := self._whole or self._source) is not None:
            return shaped.keys or range(len(self))
        return list(map(self.key, range(len(self)))) if self._reader.has_keys else range(len(self))

    def key(self, position: int) -> str:
        if (shaped := self._whole or self._source) is not None:
            return key_text(shaped.key(position))
        return self._list.at(position).key or str(position)

    def item_of(self, step: StepEntry) -> Any:
        """Return the item that waits at a step, or `ABSENT`."""
        place = step.intent.place
        if step.pass_id[0] == self._rec.fence:
            position = self._reader.position_of(place)
        else:  # the list may have changed since, so its position of then says nothing
            position = self._reader.positions_of_scopes.get(place.root)
        if position is None or position >= len(self):
            return ABSENT
        return self.items[position]

    def failure(self, position: int) -> ItemRow | None:
        return self._list.at(position) if self.errors[position] else None

    # -- figures

    @property
    def dry_run_note(self) -> str:
        return dry_run_note(self._view.state, self.node)

    @property
    def has_steps(self) -> bool:
        return has_steps(self._view.state, self.node)

    def figures(self, positions: Sequence[int]) -> list[ItemFigures]:
        if not self.has_steps:
            return [NO_FIGURES] * len(positions)
        return [self._figures.get(position) or self._count_steps(position) for position in positions]

    def _count_steps(self, position: int) -> ItemFigures:
        """Counts the model calls, cost, actions and other tool calls of one item. Caches that once it has ended."""
        if self._steps is None:
            self._steps = StepReader(self._view.state, self._read_own, lambda _: "only its figures are read")
        steps = list(self._steps.of_pass(self._steps.passes(self.node).entries(self.key(position))))
        tools = [step for step in steps if step.kind == "tool" and not (step.is_refused or step.is_sent)]
        figures = ItemFigures(
            calls=sum(step.kind == "model" for step in steps),
            cost=cost_of(steps),
            is_estimate=any(step.is_estimate for step in steps),
            is_replayed=all(step.replayed for step in steps if step.kind == "model"),
            actions=Counter(step.name for step in steps if step.is_action and step.state == "done"),
            tools=Counter(step.name for step in tools if not step.is_action),
            refused=tuple(dict.fromkeys(step.name for step in steps if step.is_refused)),
            sent=tuple(step.name for step in steps if step.is_sent),
        )
        if (own := self.of_other_pass(position)) is not None:
            figures = figures._replace(actions=Counter(step.intent.name for step in own.steps), refused=own.refused)
        if self.states[position] in (*WITH_RESULT, "failed"):
            self._figures[position] = figures
        return figures

    def of_other_pass(self, position: int) -> ItemActions | None:
        """In a dry run, return an item's actions if its result is not of the pass that was recorded last."""
        state = self._view.state
        if self._of_other_passes is None:
            self._of_other_passes = {}
            if state.dry_run and self._rec.state in SETTLED and self.earlier_versions:
                with suppress(HexdagError, OSError):  # the latest pass is then all that is known
                    items = VersionActions(self._view, state.version, self.node).items.values()
                    self._of_other_passes = {item.position: item for item in items if not item.is_latest}
        return self._of_other_passes.get(position)

    # -- other versions

    @property
    def earlier_versions(self) -> list[int]:
        return earlier_versions(self._view.state, self.node)

    @property
    def has_results_of_an_edit(self) -> bool:
        state = self._view.state
        specs = (state.versions[number - 1].dag.nodes[self.node] for number in self.earlier_versions)
        return has_outcomes(self._rec) and not all(same_node(spec, state.dag.nodes[self.node]) for spec in specs)

    def old_outcomes(self) -> dict[int, OldOutcome]:
        """Return the latest outcomes of the items that have yet to end in this version, by position."""
        if self._rec.state is NodeState.SUCCEEDED or not self._is_public:
            return {}
        if self._old is None:
            self._old = {}
            with suppress(HexdagError, OSError):  # the rows then only say that they have not started
                self._read_old(self._old)
        states = ["waiting", "running"]
        if self.node in self._view.state.ledger.holds:  # else a row has to say that it waits for a decision
            states.append("asking")
        return {position: old for position, old in self._old.items() if self.states[position] in states}

    def _read_old(self, found: dict[int, OldOutcome]) -> None:
        """Fills `found` with the items' earlier outcomes, back to the last version in which the map has a result."""
        for number in self.earlier_versions:
            changes = self.changes_since(number)
            changes.check_size()
            if not changes.shows_values():
                return
            for position, (then, value) in changes.earlier_outcomes.items():
                found.setdefault(position, OldOutcome(number, then, value))
            if changes.records[0].result is not None:
                return

    def has_conversation(self, old: OldOutcome) -> bool:
        """Whether the steps of an old outcome are still the latest of its item."""
        before, _ = self._earlier[old.version]
        name = before.scopes.get(before.keys[old.position])
        if name is None:
            return False
        scope = self._view.state.steps.scope(self.node, name)
        return bool(scope.progress.steps) and scope.pass_id[0] <= before.record.fence

    def actions_since(self, number: int) -> ActionChanges | None:
        """How the actions differ from version `number`, or with 0 from the previous outcome; None if none compare."""
        if number not in self._actions:
            self._actions[number] = latest_action_changes(self._view, self.node, number)
        return self._actions[number]

    def changes_since(self, number: int) -> ItemChanges:
        """Compares the map's results with those of version `number`, and caches the comparison."""
        state = self._view.state
        if number not in self._earlier:
            then = state_in(state, version_at_end(state, number, self.node))
            was_public = shows_results(self._view.in_state(then), self.node)
            self._earlier[number] = MapValues(then, self.node, self._read), was_public
        if number not in self._changes:
            before, was_public = self._earlier[number]
            after = MapValues(state, self.node, self._read)
            self._changes[number] = ItemChanges(before, after, shows_values=lambda: was_public and self._is_public)
        return self._changes[number]
