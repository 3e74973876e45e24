"""Asks once whether new keys of a dict are gone items under other names.

It asks before they start, and in the first map that has them. After a fresh answer of a model, neither their values
in the next map nor their actions would be recognised.
"""

from __future__ import annotations

import json
from dataclasses import replace

from hexdag_lab.core.base.wording import counted
from hexdag_lab.core.machine import events as ev
from hexdag_lab.core.runs.question import Ask
from hexdag_lab.core.runs.steps import StepGrant, is_keyed_scope

from .announced import PARK, AnnouncedStep, drop, is_decided
from .earlier import later_stages
from .other_scopes import SAME_CASES, answer_to, ask_whether_new, item_names


class AnnouncedKey(AnnouncedStep):
    """An item with a new key and the value of a gone one, which waits for the word to start."""

    def decide(self) -> StepGrant:
        """Asks whether new keys are renamed items, then renames their records or lets them run as new."""
        state = self.step.state
        gone = self.intent.gone_items
        nodes = [self.node, *later_stages(state, self.node)]
        ask = self._ask(nodes)
        self.intent = replace(self.intent, ask=ask)
        if not state.steps.of_node(self.node).released.issuperset(gone):
            question = answer_to(self, ask)
            if isinstance(question, StepGrant):
                return question
            if question.value == json.dumps(SAME_CASES):
                self._rename(nodes, question.by)
                return PARK  # until its map starts again, with the old names
            for node in nodes:
                self.step.emit(ev.ActionsReleased, node=node, version=state.version, released=gone, by=question.by)
        if (request := state.steps.waits.get(self.intent.id)) is not None:
            return self.record("done", request=request)
        return StepGrant("run")

    def _ask(self, nodes: list[str]) -> Ask:
        gone = self.intent.gone_items
        lost = f"{self.node} has lost {counted(len(gone), 'item')} that had acted"
        fact = f"{lost}{item_names(self.step.state, nodes, gone)}, and has new keys with the same values"
        return ask_whether_new(fact, "the new items", "they were only renamed, and keep their results and actions")

    def _rename(self, nodes: list[str], by: str) -> None:
        """Gives each new key the recorded steps of the old key that it replaces, in all of `nodes`."""
        if any(isinstance(event, ev.KeysRenamed) for event in self.step.events):  # for another item of this report
            return
        state = self.step.state
        keys = {scope: key for key, scope in state.steps.of_node(self.node).renamed.items()}
        for node in nodes:
            scopes = []
            for new, old in self.intent.renames:
                if node == self.node or is_keyed_scope(old):
                    # They swap, so that the old key has a record of its own if it comes back beside the new one.
                    scopes += [(keys.get(new, new), old), (keys.get(old, old), new)]
            if scopes:
                self.step.emit(ev.KeysRenamed, node=node, version=state.version, scopes=tuple(scopes), by=by)
                self._drop_old_requests(node)

    def _drop_old_requests(self, node: str) -> None:
        """Drops the undecided requests of renamed items, which name the old keys. Those items will ask again."""
        state = self.step.state
        renamed = {old for _, old in self.intent.renames}
        waiting = (entry for entry in state.steps.waiting_in(node) if entry.intent.place.root in renamed)
        undecided = (entry for entry in waiting if not is_decided(state, entry.request))
        unapproved = [entry for entry in undecided if entry.request not in state.approved]
        drop(self.step, node, unapproved, "its item was renamed, and asks again")
