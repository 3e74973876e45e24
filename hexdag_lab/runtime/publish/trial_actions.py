"""Compares the actions that a trial would have taken with those of its run."""

from __future__ import annotations

from collections.abc import Hashable, Iterator
from functools import cached_property

from hexdag_lab.core.base.errors import NotFinished
from hexdag_lab.core.base.safe_text import safe_line
from hexdag_lab.core.runs.run import NodeState

from .action_changes import ActionChanges, acting_nodes
from .run_view import RunView, reader_of
from .trial_reader import TrialReader
from .version_actions import ACTION_KINDS, UNFINISHED, WHY_UNKNOWN, ItemActions, VersionActions


def ended_trial(view: RunView, trial: str) -> TrialReader | None:
    if trial in view.state.trial_records and view.state.trials[trial].over:
        return TrialReader(view, trial, reader_of(view))
    return None


def trial_change_lines(view: RunView, trial: str) -> Iterator[str]:
    """Yield the changed actions and items of an open proposal whose trial has ended."""
    if trial in view.state.open and (reader := ended_trial(view, trial)) is not None:
        for changes in trial_action_changes(view, trial):
            yield from changes.lines(with_texts=True)
        for name in reader.maps:
            yield from map(safe_line, reader.lines(name))


def trial_action_changes(view: RunView, trial: str) -> list[ActionChanges]:
    """Return the changes of each tried node that acts on either side."""
    reader = TrialReader(view, trial, reader_of(view))
    acting = acting_nodes(view.state) | acting_nodes(reader.state)
    version = view.state.trial_records[trial].version
    return [
        ActionChanges(
            VersionActions(view, version, node),
            _TrialActions(view, version, node, reader),
            is_sample=tried.sampled or tried.items is not None,
        )
        for node, tried in view.state.trials[trial].nodes.items()
        if node in acting
    ]


class _TrialActions(VersionActions):
    """A trial has its own record of steps, so nothing has to be traced."""

    def __init__(self, view: RunView, version: int, node: str, reader: TrialReader) -> None:
        super().__init__(view, version, node, "the trial")
        self._reader = reader
        self._view = view.in_state(reader.state)
        self._state = reader.state
        self.record = reader.state.nodes[node]

    @cached_property
    def items(self) -> dict[Hashable, ItemActions]:
        """The actions that each item has asked for in the trial. A node that is no map has the one key None."""
        rec = self._state.nodes[self.node]
        if not self.is_map and (stopped := self._until_stopped("")) and rec.state is not NodeState.SUCCEEDED:
            return {None: stopped}
        if rec.state is not NodeState.SUCCEEDED and rec.items.total is None:
            raise NotFinished(f"{self._why_unknown(rec)} in the trial")
        if not self.is_map:
            return {None: self._asked_in("")}
        values = self._reader.values(self.node)
        scopes = values.scopes
        items = {}
        for row, identity, key in zip(values.rows, values.identities, values.keys, strict=True):
            item = ItemActions(why_unknown=WHY_UNKNOWN.get(row.state, UNFINISHED))
            if not item.why_unknown:
                item = self._asked_in(scopes[key])
            elif key in scopes:
                item = self._until_stopped(scopes[key]) or item
            items[identity] = item._replace(position=row.position, key=key)
        return items

    def _until_stopped(self, scope: str) -> ItemActions | None:
        """A new action without a stand-in fails its item. That action is known, but not what would follow it."""
        asked = self._asked_in(scope)
        if any(step.state == "dropped" for step in asked.steps):
            return asked._replace(why_unknown="what follows a new action is unknown", is_partly_known=True)
        return None

    def _asked_in(self, scope: str) -> ItemActions:
        """A trial records a new action as dropped, because only its stand-in has run."""
        steps = self._steps_by_scope.get(scope, ())
        latest = max((step.pass_id for step in steps), default=None)
        actions = (step for step in steps if step.pass_id == latest and step.intent.kind in ACTION_KINDS)
        return ItemActions(steps=tuple(actions))
