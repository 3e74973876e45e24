"""`MapValues`: the whole items and results of a map, also of one that has not ended. Reading them may load pickles."""

from __future__ import annotations

import warnings
from collections.abc import Callable, Hashable, Mapping, Sequence
from contextlib import suppress
from functools import cached_property, partial
from typing import Any

from hexdag_lab.core.base.errors import HexdagError, NotFinished
from hexdag_lab.core.base.safe_text import safe
from hexdag_lab.core.machine.state import RunState
from hexdag_lab.core.runs.items import ItemChoice, ItemIds, ItemRow
from hexdag_lab.core.runs.run import NodeRecord, NodeState
from hexdag_lab.core.runs.value import ValueRef
from hexdag_lab.serialization.content_ids import UNSTABLE, ContentIds
from hexdag_lab.serialization.item_source import ItemSource, source_of
from hexdag_lab.worker.maps.outcomes import ItemOutcome, decode_batch

from .item_frames import field_columns, frame_of
from .item_list import ItemList, ItemReader
from .step_list import RecordedStep
from .step_reader import StepReader

WITH_RESULT = ("done", "rescued")


def state_in(state: RunState, number: int) -> RunState:
    """Return a state with the graph of a version, and the outcomes of its nodes when the next one replaced it."""
    version = state.versions[number - 1]
    return state._replace(dag=version.dag, nodes=version.nodes or state.nodes, inputs=version.inputs)


def has_outcomes(rec: NodeRecord) -> bool:
    """Whether any item of a map has ended."""
    return bool(rec.result is not None or rec.items.done or rec.items.failed)


def earlier_versions(state: RunState, node: str) -> list[int]:
    """Return those that have other outcomes of a map than the next, the latest first."""
    found = []
    later = state.nodes[node]
    for version in reversed(state.versions[:-1]):
        rec = version.nodes.get(node)
        if rec is None or node not in version.dag or version.dag.nodes[node].each is None:
            continue
        is_other = rec.fence != later.fence or (rec.result is not None and rec.version != later.version)
        if has_outcomes(rec) and is_other:
            found.append(version.number)
            later = rec
    return found


def upstream_of(state: RunState, node: str) -> str | None:
    """Return the node whose result a map goes over; None if its list is an input or a parameter."""
    entry = state.dag.entries[node]
    return next((wire.up for wire in entry.wires if wire.param == entry.spec.each), None)


def read_source(state: RunState, node: str, read: Callable[[str, int, ValueRef], Any]) -> ItemSource:
    """Return the items that a map gets in a state. Raises `HexdagError` if they cannot be read."""
    spec = state.dag.nodes[node]
    name = str(spec.each)
    if (up := upstream_of(state, node)) is not None:
        rec = state.nodes[up]
        if rec.result is None:
            raise NotFinished(f"{up} has no result: it is {rec.state}")
        return source_of(read(up, rec.fence, rec.result), up)
    kept = state.inputs.get(f"{node}.{name}")
    if kept is None and name not in spec.params:
        kept = state.inputs.get(spec.input_for(name))
    return source_of(spec.params.get(name) if kept is None else read(name, 0, kept), name)


class MapValues:
    """Reads each value when it is first needed. All lists are in the order of the map's source.

    Args:
        chosen: In a trial, the items that each map has taken from its list.
    """

    def __init__(
        self,
        state: RunState,
        node: str,
        read: Callable[[str, int, ValueRef], Any],
        *,
        chosen: Mapping[str, ItemChoice] | None = None,
    ) -> None:
        self._chosen = chosen or {}
        self._state, self._node, self._read = state, node, read
        self._rec = state.nodes[node]
        self._read_batch = partial(read, node, self._rec.fence)
        self._why_no_items = ""

    @property
    def record(self) -> NodeRecord:
        return self._rec

    @property
    def has_started(self) -> bool:
        return self._rec.items.total is not None or self._rec.result is not None

    @property
    def digest(self) -> str:
        """The SHA-256 of the node's result; empty if it has none."""
        return "" if self._rec.result is None else self._rec.result.sha256

    @property
    def stored_bytes(self) -> int:
        """Those of its results."""
        if self._rec.result is not None:
            return self._rec.result.size
        return sum(batch.size for batch in self._rec.items.saved)

    @cached_property
    def _reader(self) -> ItemReader:
        reader = ItemReader()
        reader.update(self._rec, self._read_batch)
        return reader

    @cached_property
    def rows(self) -> list[ItemRow]:
        listed = self._reader.items(self._node, self._rec, self._read_batch, shows_items=True)
        if listed.unreadable and self._whole is None:
            raise NotFinished(listed.unreadable)
        count = len(listed) if self._whole is None else len(self._whole.values)
        return [listed.at(position) for position in range(count)]

    @cached_property
    def _whole(self) -> ItemSource | None:
        """The node's result. If that was pruned or lost, the outcomes of its items are still there."""
        if self._rec.state is not NodeState.SUCCEEDED or self._rec.result is None:
            return None
        try:
            return source_of(self._read_batch(self._rec.result), f"the result of {self._node}")
        except HexdagError, OSError:
            if self._rec.items.total is None:
                raise
            return None

    @cached_property
    def _state_at_start(self) -> RunState:
        """A stale result may be that of another list than the present one."""
        return state_in(self._state, self._rec.version) if self._rec.stale else self._state

    @cached_property
    def _source(self) -> ItemSource | None:
        """The items that the map went over; None if they cannot be read, with the reason in `_why_no_items`."""
        if not self.rows:
            return ItemSource([])
        try:
            source = read_source(self._state_at_start, self._node, self._read)
            if self._node in self._chosen:
                source = source.at(source.positions_of(self._chosen[self._node]))
        except (HexdagError, OSError) as error:
            self._why_no_items = str(error)
            return None
        if len(source.values) != len(self.rows):
            self._why_no_items = "its result was not made from the list that the run has"
            return None
        return source

    @cached_property
    def _dict_keys(self) -> list[Any] | None:
        if self._reader.ids and not self._reader.has_keys:
            return None
        if (shaped := self._whole or self._source) is not None:
            return shaped.keys
        return [row.key for row in self.rows] if self._reader.has_keys else None

    @cached_property
    def keys(self) -> Sequence[Any]:
        """The key of each item in its dict, or else its position."""
        if self._dict_keys is not None:
            return self._dict_keys
        if (choice := self._chosen.get(self._node)) is not None:
            return sorted(map(int, choice.keys)) if choice.keys and self.rows else range(len(self.rows))
        if self._chosen and self._above is not None and len(self._above.rows) == len(self.rows):
            return self._above.keys
        return range(len(self.rows))

    @property
    def ids(self) -> dict[int, ItemIds]:
        """Those of the items that have started, by position."""
        return self._reader.ids

    @cached_property
    def scopes(self) -> dict[Any, str]:
        """Those of the items that have started, by key."""
        return {self.keys[position]: ids.scope for position, ids in sorted(self._reader.ids.items())}

    @cached_property
    def _above(self) -> MapValues | None:
        """The map whose results are its items."""
        state = self._state_at_start
        up = upstream_of(state, self._node)
        if up is None or state.dag.nodes[up].each is None or state.nodes[up].set_by:
            return None
        return MapValues(state, up, self._read, chosen=self._chosen)

    def items(self) -> list[Any]:
        """Return the items. If they cannot be read, each is None, and a warning says why."""
        if self._source is not None:
            return self._source.values
        warnings.warn(safe(f"the items of {self._node} are left empty: {self._why_no_items}"), stacklevel=4)
        return [None] * len(self.rows)

    @cached_property
    def _content_ids(self) -> dict[int, str]:
        """A result that was reused, or made by release 0.6, has no reported ids. Nor has an item before it starts."""
        reported = {position: ids.content for position, ids in self._reader.ids.items()}
        if len(reported) == len(self.rows) or self._source is None:
            return reported
        return dict(enumerate(ContentIds().of_items(self._source.values))) | reported

    @cached_property
    def identities(self) -> Sequence[Hashable]:
        """What finds each item in another version: its key, the item that a map above made it from, or its content."""
        if self._dict_keys is not None:
            return self._dict_keys
        if self._above is not None:
            above = self._above.identities
            if self._node in self._chosen:
                above = [above[position] for position in self.keys]
            if len(above) == len(self.rows):
                return above
        ids = [self._content_ids.get(row.position, UNSTABLE) for row in self.rows]
        if len(self._reader.ids) < len(self.rows) and self._source is not None and self._source.is_table:
            ids = ContentIds().of_items(self._source.comparable_values())
        return [position if id_.startswith(UNSTABLE) else id_ for position, id_ in enumerate(ids)]

    @cached_property
    def _outcomes(self) -> dict[int, ItemOutcome]:
        if self._rec.items.total is None:
            return {}
        by_id: dict[str, ItemOutcome] = {}
        for batch in self._rec.items.saved:
            by_id |= decode_batch(self._read_batch(batch))
        ended = (row.position for row in self.rows if row.state in (*WITH_RESULT, "failed"))
        ids = {position: self._content_ids.get(position, "") for position in ended}
        return {position: by_id[id_] for position, id_ in ids.items() if id_ in by_id}

    @cached_property
    def results_by_position(self) -> dict[int, Any]:
        if self._whole is not None:
            return dict(enumerate(self._whole.values))
        done = [row.position for row in self.rows if row.state in WITH_RESULT]
        if any(position not in self._outcomes for position in done):
            raise NotFinished(f"the results of {self._node} cannot be matched with its items; retry it to make them")
        return {position: self._outcomes[position].value for position in done}

    def _point_to_earlier_results(self) -> None:
        if not has_outcomes(self._rec) and (versions := earlier_versions(self._state, self._node)):
            call = f"run.items({self._node!r}, version={versions[0]})"
            text = f"{self._node} has no results in v{self._state.version} yet; {call} has the earlier ones"
            warnings.warn(text, stacklevel=4)

    def results(self) -> dict[Any, Any]:
        self._point_to_earlier_results()
        return {self.keys[position]: result for position, result in self.results_by_position.items()}

    def to_pandas(self, listed: ItemList) -> Any:
        """A DataFrame with a row for each item: its state, value, result, error, calls, actions, cost and seconds."""
        self._point_to_earlier_results()
        positions = range(len(self.rows))
        items = self.items()
        results = list(map(self.results_by_position.get, positions))
        steps = self._steps()
        seconds = {}
        with suppress(HexdagError, OSError):
            seconds = {position: outcome.seconds for position, outcome in self._outcomes.items()}
        columns = {
            "state": [listed.at(position).state for position in positions],
            "item": items,
            "result": results,
            "error": [row.error or None for row in self.rows],
            "calls": [sum(step.kind == "model" for step in own) for own in steps],
            "actions": [sum(step.is_action and step.state == "done" for step in own) for own in steps],
            "cost": list(map(cost_of, steps)),
            "seconds": list(map(seconds.get, positions)),
        }
        if any(estimates := [any(step.is_estimate for step in own) for own in steps]):
            columns["is_estimate"] = estimates
        if self._state.dry_run:  # a column, so that `.to_csv()` says so too
            columns["dry_run"] = [True] * len(positions)
            columns["refused"] = [", ".join(step.name for step in own if step.is_refused) or None for own in steps]
        return frame_of(self.keys, columns | field_columns("item", items) | field_columns("result", results))

    def _steps(self) -> list[list[RecordedStep]]:
        reader = StepReader(self._state, self._read_batch, lambda _: "only its figures are read")
        passes = reader.passes(self._node)
        return [list(reader.of_pass(passes.entries(row.key))) for row in self.rows]


def cost_of(steps: Sequence[RecordedStep]) -> float:
    """The dollars that the model calls among `steps` have cost; NaN if a price is unknown."""
    costs = (step.cost for step in steps if step.kind == "model")
    return sum((float("nan") if cost is None else cost for cost in costs), 0.0)
