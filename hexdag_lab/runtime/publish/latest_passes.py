"""`LatestPasses`: finds the steps that belong to a node or to an item, as the run has that now.

A step has the position that its item had then. The list may have changed since, while the item was kept.
"""

from __future__ import annotations

from collections import Counter, defaultdict
from collections.abc import Iterable
from functools import cached_property
from typing import Any

from hexdag_lab.core.base.errors import Refused, SchemaError
from hexdag_lab.core.base.field_types import brief
from hexdag_lab.core.base.wording import counted, first_few
from hexdag_lab.core.dag.changeset import RerunItem
from hexdag_lab.core.machine.model_calls.ledger import CallEntry
from hexdag_lab.core.machine.state import RunState, answer_key
from hexdag_lab.core.machine.steps.record import NEW_SCOPE, ScopeRecord, StepEntry
from hexdag_lab.core.runs.question import Question
from hexdag_lab.core.runs.run import SETTLED, NodeRecord
from hexdag_lab.serialization import item_keys

from . import item_list

MAX_NAMED = 3  #: keys in an error

PassEntry = StepEntry | CallEntry | Question


def entries_in(state: RunState, scope: ScopeRecord, earlier_steps: Iterable[str] = ()) -> list[PassEntry]:
    """Return the steps of a scope's latest pass. Of a call that was announced twice, the last word counts."""
    found: dict[str, PassEntry] = {}
    for id_ in (*earlier_steps, *scope.progress.steps):
        if (entry := state.steps.entries.get(id_)) is not None:
            found[entry.key] = entry
        elif (call := state.ledger.entries.get(id_)) is not None:
            found[id_] = call
    return list(found.values())


class LatestPasses:
    """Those of one node. An item is named by its `key_text`, and the node itself by None."""

    def __init__(self, state: RunState, node: str, rec: NodeRecord, read: item_list.ReadBatch) -> None:
        self._state, self._node, self._rec, self._read = state, node, rec, read
        self._earlier_rows: dict[int, item_list.ItemReader] = {}

    @cached_property
    def rows(self) -> item_list.ItemReader:
        return self._rows_of(self._rec)

    def _rows_of(self, rec: NodeRecord) -> item_list.ItemReader:
        reader = item_list.ItemReader()
        reader.update(rec, self._read)
        return reader

    @cached_property
    def positions(self) -> dict[str, int]:
        """Those of the items that have started, in order."""
        return {row.key: position for position, row in sorted(self.rows.rows.items())}

    def keys(self) -> list[str]:
        """Return the items that may have steps."""
        if self._rec.items.total == len(self.positions):
            return list(self.positions)
        return list({**self.positions, **self._scopes})

    def key_of(self, item: Any) -> str:
        """Raises `SchemaError` if the map is known to have no such item."""
        key, total = item_keys.key_text(item), self._rec.items.total
        if total is None or self._is_of_this_attempt(key) or key in self.positions:
            return key
        is_position = key.isdecimal() and int(key) < total
        if len(self.positions) < total and (is_position or self.rows.has_keys or not self.positions):
            return key
        has = f"{self._node} has {counted(total, 'item')} ({first_few(list(self.positions), MAX_NAMED)})"
        raise SchemaError(f"{has}, but not {brief(item)}; give a position in its list, or a key of its dict")

    def to_rerun(self, items: Any) -> tuple[RerunItem, ...]:
        """Name items by their ids, so that a rerun finds the same ones, even if the list changes before it starts."""
        node = self._node
        if self._state.dag.nodes[node].each is None:
            raise SchemaError(f"{node} has no items, because it has no each=; leave out items=")
        is_list = isinstance(items, Iterable) and not isinstance(items, str | bytes)
        keys = dict.fromkeys(map(self.key_of, items)) if is_list else {}
        if not keys:
            raise SchemaError(f"items must list at least one position or key, as in items=[3], not {brief(items)}")
        counts = Counter(row.key for row in self.rows.rows.values())
        found = []
        for key in keys:
            ids = self.rows.ids.get(self.positions.get(key, -1))
            if ids is None:
                text = f"item {key} of {node} has not run in this run, or has run under an earlier release"
                raise Refused(text, rule="item-not-run", fix=f"run.rerun({node!r}) runs all its items")
            if counts[key] > 1:
                raise SchemaError(f"several items of {node} are shown as {key}; give the map short, distinct keys")
            found.append(RerunItem(key, ids.content, ids.scope))
        return tuple(found)

    def item_of(self, key: str | None, then: Any) -> Any:
        """Return the position or key of an item that had `then` in its pass."""
        is_position = key is not None and type(then) is int and key.isdecimal()
        return int(str(key)) if is_position else then

    def key_of_scope(self, scope: str) -> str | None:
        position = self.rows.positions_of_scopes.get(scope)
        return None if position is None else self.rows.rows[position].key

    def entries(self, key: str | None) -> list[PassEntry]:
        """Return the steps of an item or of the node itself, in order, without those inside tools."""
        scope = self.scope(key)
        calls = [call for call in self._loose_calls_of(key) if call.source.fence >= scope.pass_id[0]]
        loose: list[CallEntry | Question] = [*calls]
        if key is None and scope is NEW_SCOPE:  # releases up to 0.6 have recorded no steps
            loose += filter(None, map(self._state.questions.get, {*self._rec.decisions, self._rec.waits_for}))
        return [*sorted(loose, key=self._first_seq), *entries_in(self._state, scope, self._earlier_steps())]

    def _earlier_steps(self) -> tuple[str, ...]:
        """Return the steps of an answer that still stands after its agent has checked it against changed rules."""
        spec, rulebook = self._state.dag.nodes.get(self._node), self._state.rulebook
        if spec is None or spec.answer is None or self._node in rulebook.checks or not rulebook.earlier_steps:
            return ()
        return rulebook.earlier_steps.get(answer_key(self._node, spec.answer), ())

    # -- scopes

    def scope(self, key: str | None) -> ScopeRecord:
        return self._own_scope() if key is None else self._scope_of(key)

    def _own_scope(self) -> ScopeRecord:
        scope = self._state.steps.scope(self._node, "")
        spec = self._state.dag.nodes.get(self._node)
        if spec is not None and spec.answer is not None:  # its code takes no steps, so its agent's pass stays
            return scope
        decided = filter(None, map(self._state.proposals.get, self._rec.decisions))
        if any(proposal.is_answer for proposal in decided):  # nor does the attempt that fails after a rejection
            return scope
        is_over = self._rec.state in SETTLED and self._rec.begun and scope.saved is None
        return NEW_SCOPE if is_over and scope.pass_id[0] < self._rec.fence else scope

    @cached_property
    def _scopes(self) -> dict[str, ScopeRecord]:
        """The latest pass that was made under each position or key."""
        scopes = self._state.steps.of_node(self._node).scopes.items()
        of_items = (scope for name, scope in scopes if name and "/" not in name)
        return {item_keys.key_text(scope.item): scope for scope in sorted(of_items, key=lambda scope: scope.pass_id)}

    def _is_of_this_attempt(self, key: str) -> bool:
        return key in self._scopes and self._scopes[key].pass_id[0] == self._rec.fence

    def _scope_of(self, key: str) -> ScopeRecord:
        if self._is_of_this_attempt(key) or self._rec.items.total is None:
            return self._scopes.get(key, NEW_SCOPE)
        ids = self.rows.ids.get(self.positions.get(key, -1))
        scope = NEW_SCOPE if ids is None else self._state.steps.scope(self._node, ids.scope)
        return scope if scope.pass_id[0] >= self._rec.items.since else NEW_SCOPE

    # -- calls outside of the record of steps: those of agents, and those of release 0.6

    @cached_property
    def _loose_calls(self) -> dict[int, dict[str | None, list[CallEntry]]]:
        """By version, the latest first, and by item."""
        first_fence = max(1, self._rec.items.since)  # those of trials are below 0
        found = defaultdict[int, dict[str | None, list[CallEntry]]](dict)
        for call in self._state.ledger.entries.values():
            if not call.is_in_pass and call.source.node == self._node and call.source.fence >= first_fence:
                key = None if call.source.item is None else item_keys.key_text(call.source.item)
                found[call.version].setdefault(key, []).append(call)
        return dict(sorted(found.items(), reverse=True))

    def _loose_calls_of(self, key: str | None) -> list[CallEntry]:
        calls = list[CallEntry]()
        for version, by_key in self._loose_calls.items():
            calls += by_key.get(None if key is None else self._key_in(version, key), ())
        latest = max(((call.source.fence, call.source.start) for call in calls), default=None)
        return [call for call in calls if (call.source.fence, call.source.start) == latest]

    def _key_in(self, version: int, key: str) -> str:
        """Return the key that an item had in an earlier version; empty if it was not there."""
        rec = self._state.versions[version - 1].nodes.get(self._node)
        if rec is None or rec.fence == self._rec.fence or key not in self.positions:
            return key
        if version not in self._earlier_rows:
            self._earlier_rows[version] = self._rows_of(rec)
        then, position = self._earlier_rows[version], self.positions[key]
        if then.ids and position in self.rows.ids:
            found = then.positions_of_scopes.get(self.rows.ids[position].scope)
            return "" if found is None else then.rows[found].key
        alike = [row.key for row in then.rows.values() if row.item == self.rows.rows[position].item]
        return key if key in alike else next(iter(alike), "")

    def _first_seq(self, step: CallEntry | Question) -> int:
        """A replay stands where its call was sent, which may be before a question."""
        if isinstance(step, Question):
            return step.number
        answer = self._state.ledger.answers.get(step.key) if step.receipt.replayed else None
        return step.seq if answer is None else self._state.ledger.entries[answer.origin].seq
