"""`VersionActions`: the actions behind the outcome that a node, or each of its items, has in one version.

The latest pass of an item is not always the one. A map keeps unchanged items, an undone edit brings results back, and a
pass without steps leaves no record. So an outcome is first traced to the attempts that have made it.
"""

from __future__ import annotations

import json
from collections import defaultdict
from collections.abc import Hashable, Iterator
from functools import cached_property
from typing import Any, NamedTuple

from hexdag_lab.core.base.errors import NotFinished
from hexdag_lab.core.machine.explain.outdated import outdated
from hexdag_lab.core.machine.explain.work import records_in, version_at_end
from hexdag_lab.core.machine.steps.record import StepEntry
from hexdag_lab.core.runs.action_diff import ActionCall
from hexdag_lab.core.runs.items import ItemIds
from hexdag_lab.core.runs.run import NodeRecord, NodeState
from hexdag_lab.worker.maps.outcomes import decode_batch

from .item_values import MapValues, state_in
from .run_view import RunView, reader_of, step_reader

ACTION_KINDS = ("action", "planned")
FAILED, UNFINISHED = "failed", "not finished"
WHY_UNKNOWN = {"done": "", "would listen": "", "failed": FAILED, "rescued": FAILED}  #: by the state of an item


class ItemActions(NamedTuple):
    """Those of an item, or of a plain node.

    Attributes:
        why_unknown: Why they may be incomplete; empty if they are not.
        refused: The requests that a dry run has not sent.
        is_latest: Whether they are of the pass that its conversation shows.
        is_partly_known: Whether `steps` has the first ones, in spite of `why_unknown`.
    """

    position: int | None = None
    key: Any = None
    steps: tuple[StepEntry, ...] = ()
    why_unknown: str = ""
    refused: tuple[str, ...] = ()
    is_latest: bool = True
    is_partly_known: bool = False

    @property
    def calls(self) -> list[ActionCall]:
        calls = []
        for step in self.steps:
            intent = step.intent
            is_whole = bool(intent.arguments) and not intent.is_cut
            calls.append(ActionCall(intent.name, json.loads(intent.arguments or "{}"), intent.digest, is_whole))
        return calls


class VersionActions:
    """Has the calls that the node's own code has made, whether they ran, were replayed, rejected or only planned.

    Args:
        name: What people call this side of a comparison; by default the version.
    """

    def __init__(self, view: RunView, number: int, node: str, name: str = "") -> None:
        self._view = view
        self.node = node
        self.name = name or f"v{number}"
        if node in view.version(number).dag:
            number = version_at_end(view.state, number, node)
        self._number = number
        self._state = state_in(view.state, number)
        self.record = self._state.nodes[node] if node in self._state.dag else None

    @property
    def is_map(self) -> bool:
        return self.record is not None and self._state.dag.nodes[self.node].each is not None

    @property
    def is_outdated(self) -> bool:
        return self.node in outdated(self._state)

    @property
    def is_of_other_run(self) -> bool:
        """Whether its result was taken over, as in a fork."""
        rec = self.record
        return rec is not None and not (self._original(rec).started or rec.reuse.origin)

    @cached_property
    def shows_arguments(self) -> bool:
        steps = (step for item in self.items.values() for step in item.steps)
        # Whether a text is hidden depends only on these, so one step of each sort is enough.
        samples = {(step.version, step.intent.is_private): step for step in steps if step.intent.arguments}
        shown = step_reader(self._view).of_pass(list(samples.values()))
        return not any(step.why_no_text and not step.arguments for step in shown if not step.depth)

    @cached_property
    def items(self) -> dict[Hashable, ItemActions]:
        """By what finds an item in another version. Raises `HexdagError` or `OSError` if none is known."""
        rec = self.record
        if rec is None or rec.declined:
            return {}
        if why := self._why_unknown(rec):
            raise NotFinished(f"{why} in {self.name}")
        if self.is_map:
            return self._items_of_map(rec)
        if rec.reuse.origin:  # a result that has acted is never cached
            return {None: ItemActions()}
        return {None: self._actions_in("", self._fences_of(self._original(rec)))}

    def _why_unknown(self, rec: NodeRecord) -> str:
        """Why the actions behind a node's outcome cannot be listed; empty if they can."""
        if rec.set_by:
            return f"its result was set by {rec.set_by}"
        if self.is_map and rec.items.total is not None:
            return ""
        if rec.state is NodeState.FAILED or rec.rescue is not None:
            return "it has failed"
        if rec.state is NodeState.SKIPPED:
            return "it was skipped"
        if rec.state is not NodeState.SUCCEEDED:
            return "it has not finished"
        if self.is_of_other_run:
            return "it has the result of another run"
        return ""

    def _items_of_map(self, rec: NodeRecord) -> dict[Hashable, ItemActions]:
        """The actions of each item of a map, by the item's identity."""
        values = MapValues(self._state, self.node, reader_of(self._view))
        fences = self._fences_by_item(rec, values.ids)
        items = {}
        for row, identity, key in zip(values.rows, values.identities, values.keys, strict=True):
            item = ItemActions(why_unknown=WHY_UNKNOWN.get(row.state, UNFINISHED))
            if row.position in fences and not item.why_unknown:
                item = self._actions_in(values.ids[row.position].scope, fences[row.position])
            items[identity] = item._replace(position=row.position, key=key)
        return items

    # -- which attempts have made an outcome

    @cached_property
    def _history(self) -> dict[int, NodeRecord]:
        """The node's records by version, up to this one, each as it was when it ended or was replaced."""
        state, node = self._view.state, self.node
        numbers = (version.number for version in state.versions[: self._number] if node in version.dag)
        ends = (number for number in numbers if version_at_end(state, number, node) == number)
        return {number: records_in(state, number)[node] for number in ends}

    def _original(self, rec: NodeRecord) -> NodeRecord:
        """The record of the attempt that made a result. A restored one has its duration, but not its fence."""
        while number := self._restored_from(rec.version):
            old = records_in(self._view.state, number)[self.node]
            if old.seconds != rec.seconds:  # the restored result was lost, and has been made again
                break
            rec = old
        return rec

    def _restored_from(self, number: int) -> int:
        """The version whose outcome the node has got back in version `number`; 0 if it has got none."""
        state = self._view.state
        proposal = state.proposals.get(state.versions[number - 1].proposal or "")
        outcome = proposal and proposal.changeset.results.get(self.node)
        return outcome.version if outcome else 0

    def _lineage(self) -> Iterator[NodeRecord]:
        """Yields `_history` from its end, without the records that a revert has undone."""
        number = self._number
        while number:
            if number in self._history:
                yield self._history[number]
            number = self._restored_from(number) or number - 1

    def _fences_of(self, rec: NodeRecord) -> range:
        earlier = max((old.fence for old in self._history.values() if old.fence < rec.fence), default=0)
        return range(earlier + 1, rec.fence + 1)

    def _fences_by_item(self, rec: NodeRecord, ids: dict[int, ItemIds]) -> dict[int, range]:
        """For each item's position, the fences of the attempts that have produced its outcome."""
        if not rec.items.saved:
            return {}
        # Two attempts may save equal bytes, so a batch is also known by its index and by when its list was begun.
        by_batch = {}
        for old in self._lineage():
            if old.items.since == rec.items.since:
                by_batch.update(dict.fromkeys(enumerate(old.items.saved), self._fences_of(old)))
        first = by_batch[0, rec.items.saved[0]]
        later = {}
        for index, batch in enumerate(rec.items.saved):
            if by_batch[index, batch] != first:  # mostly none is, and so no result is loaded
                outcomes = decode_batch(reader_of(self._view)(self.node, rec.fence, batch))
                later.update(dict.fromkeys(outcomes, by_batch[index, batch]))
        return {position: later.get(own.content, first) for position, own in ids.items()}

    # -- their steps

    @cached_property
    def _steps_by_scope(self) -> dict[str, list[StepEntry]]:
        by_scope = defaultdict(list)
        own = (entry for entry in self._state.steps.entries.values() if entry.node == self.node)
        for entry in sorted(own, key=lambda entry: entry.seq):
            by_scope[entry.intent.place.scope].append(entry)
        return by_scope

    def _actions_in(self, scope: str, fences: range) -> ItemActions:
        """The actions of the last pass of `scope` among the attempts with these `fences`."""
        steps = [step for step in self._steps_by_scope.get(scope, ()) if step.pass_id[0] in fences]
        # A pass that continues from a checkpoint adds to the one before. Any other replaces it.
        start = max((step.pass_id for step in steps if not step.intent.place.is_resumed), default=(0, 0, 0))
        recorded = self._state.steps.scope(self.node, scope)
        is_latest = recorded.pass_id[0] in fences
        if is_latest and not recorded.is_resumed:  # it may only have called a model
            start = recorded.pass_id
        latest = {step.key: step for step in steps if step.pass_id >= start and step.state != "dropped"}
        return ItemActions(
            steps=tuple(step for step in latest.values() if step.intent.kind in ACTION_KINDS),
            refused=tuple(dict.fromkeys(step.intent.name for step in latest.values() if step.intent.kind == "refused")),
            is_latest=is_latest or not recorded.progress.steps,
        )
