"""`TrialReader`: the items and steps of a trial, read as if they were those of a run."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import suppress
from dataclasses import replace
from functools import cached_property, partial
from typing import Any

from hexdag_lab.core.base.errors import HexdagError, SchemaError
from hexdag_lab.core.base.field_types import brief
from hexdag_lab.core.base.wording import first_few
from hexdag_lab.core.dag.conflict import Conflict
from hexdag_lab.core.machine.explain.work import version_at_end
from hexdag_lab.core.machine.state import RunState
from hexdag_lab.core.machine.trials.rewind import RewoundPass
from hexdag_lab.core.runs.items import NO_ITEMS
from hexdag_lab.core.runs.model_calls import NO_CALLS
from hexdag_lab.core.runs.run import NodeRecord
from hexdag_lab.serialization.item_keys import key_text

from .item_changes import ItemChanges
from .item_values import MapValues, has_outcomes, state_in
from .latest_passes import entries_in
from .run_view import Read, RunView, shows_results, why_no_text
from .step_list import RecordedStep
from .step_reader import StepReader

MAX_NAMED = 10  #: items in a line


class TrialReader:
    """Reads a trial as far as it has come."""

    def __init__(self, view: RunView, id_: str, read: Read) -> None:
        self._view, self._read = view, read
        self._trial, self._record = view.state.trials[id_], view.state.trial_records[id_]

    @cached_property
    def state(self) -> RunState:
        """The run with the trial's graph, nodes and steps."""
        record = self._record
        state = state_in(self._view.state, record.version)
        change = record.changeset.rebase(state.dag)
        dag = state.dag if isinstance(change, Conflict) else state.dag.apply(change)
        nodes = {
            name: NodeRecord(
                state=one.state,
                fence=one.fence,
                result=one.result,
                preview=one.preview,
                items=record.items.get(name, NO_ITEMS),
            )
            for name, one in self._trial.nodes.items()
        }
        if (rewind := record.plan.rewind) is not None and rewind.answer:
            question = RewoundPass(state, rewind, []).grant_for(state.steps.entries[rewind.steps[-1]]).question
            assert question is not None
            state = state._replace(questions=state.questions.set(question.id, question))
        return state._replace(dag=dag, nodes=state.nodes.update(nodes), steps=record.steps)

    @property
    def maps(self) -> list[str]:
        specs = self.state.dag.nodes
        return [name for name in self._trial.nodes if name in specs and specs[name].each is not None]

    def values(self, node: str) -> MapValues:
        chosen = {name: tried.items for name, tried in self._trial.nodes.items() if tried.items is not None}
        return MapValues(self.state, node, self._read, chosen=chosen)

    def changes(self, node: str) -> ItemChanges:
        """Compare a map with the latest version before the trial in which any of the tried items had ended."""
        new = self.values(node)
        for before in self._earlier_states(node):
            changes = self._compare(node, before, new)
            if before.nodes[node].result is not None:
                return changes
            try:
                changes.check_size()
                if changes.earlier_outcomes:
                    return changes
            except HexdagError, OSError:  # it is raised again where the changes are read
                return changes
        return self._compare(node, self.state._replace(nodes=self.state.nodes.set(node, NodeRecord())), new)

    def _earlier_states(self, node: str) -> Iterator[RunState]:
        """Yield those in which any item of a map had ended, the latest first."""
        run, record = self._view.state, self._record
        for version in reversed(run.versions[: record.version]):
            if node not in version.dag or version.dag.nodes[node].each is None:
                return
            last = version_at_end(run, version.number, node)
            then = state_in(run, last)
            if last >= record.version and node in record.before:
                then = then._replace(nodes=then.nodes.set(node, record.before[node]))
            if has_outcomes(then.nodes[node]):
                yield then

    def _compare(self, node: str, before: RunState, new: MapValues) -> ItemChanges:
        old = MapValues(before, node, self._read)

        def shows_values() -> bool:  # a worker reports no previews under a `preview` option
            may_show_old = not old.has_started or shows_results(self._view.in_state(before), node)
            return may_show_old and any(row.item or row.result for row in new.rows)

        listed = partial(self._view.in_state(self.state).items, node)
        return ItemChanges(old, new, shows_values=shows_values, is_trial=True, listed=listed)

    def steps(self, node: str, item: Any = None, *, previews: bool = False) -> list[RecordedStep]:
        """Return the steps of an item; without one, those of the node or of all its items."""
        read = partial(self._read, "a step", 0)
        reader = StepReader(self.state, read, partial(why_no_text, self._view), previews=previews)
        scopes = self.values(node).scopes if node in self.maps else {None: ""}
        if item is not None:
            tried = first_few([key_text(key) for key in scopes if key is not None], MAX_NAMED) or "none"
            scopes = {key: scope for key, scope in scopes.items() if key_text(key) == key_text(item)}
            if not scopes:
                raise SchemaError(f"this trial has not run item {brief(item)} of {node}; its items: {tried}")
        passes = {key: entries_in(self.state, self.state.steps.scope(node, scope)) for key, scope in scopes.items()}
        return [replace(step, item=key) for key, entries in passes.items() for step in reader.of_pass(entries)]

    def receipt(self, node: str) -> str:
        """Say which items of a map were tried, and at what price: "tried #11, #40 · 2 calls · $0.02"."""
        parts = []
        with suppress(HexdagError, OSError):
            if keys := self.values(node).keys:
                parts.append(f"tried {first_few([f'#{key_text(key)}' for key in keys], MAX_NAMED)}")
        totals = NO_CALLS
        for call in self._view.state.ledger.entries.values():
            if call.source.fence == self._trial.nodes[node].fence:
                totals = totals.plus(call.receipt)
        if totals.calls:
            parts.append(str(totals))
        return " · ".join(parts)

    def lines(self, node: str) -> list[str]:
        """Say in a few lines what has become of a map's items, for a screen."""
        tried = self._trial.nodes[node]
        if tried.result is None and not self.state.nodes[node].items.failed:
            lines = [f"{node} is {tried.state} in the trial: {tried.why}"]
        else:
            lines = list(self.changes(node).lines(node, with_texts=True))
        return list(filter(None, [*lines, self.receipt(node)]))
