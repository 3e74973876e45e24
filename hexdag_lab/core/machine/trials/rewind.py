"""`RewoundPass`: gives the first steps of a trial the results of recorded ones.

Model calls are matched by their order, because the prompt may be new. Tools and questions have to be equal.
"""

from __future__ import annotations

from dataclasses import replace
from typing import NamedTuple

from hexdag_lab.core.machine.state import RunState
from hexdag_lab.core.machine.steps.record import StepEntry
from hexdag_lab.core.runs.model_calls import FREE, CallIntent, CallReservation
from hexdag_lab.core.runs.question import same_question
from hexdag_lab.core.runs.steps import StepGrant, StepIntent, StepPlace

from .evolve_record import trial_of
from .record import Rewind


class RewoundPass(NamedTuple):
    """`left` are the ids of the recorded steps that it has yet to repeat."""

    state: RunState
    rewind: Rewind
    left: list[str]

    @classmethod
    def of(cls, state: RunState, node: str, fence: int, asking: str = "") -> RewoundPass | None:
        """Return None unless the attempt is a rewind. The step `asking` may have been announced before."""
        id_ = trial_of(state, node, fence)
        if id_ is None or (rewind := state.trial_records[id_].plan.rewind) is None:
            return None
        under_way = {call.id: call.replays for call in state.ledger.open.values() if call.source.fence == fence}
        taken = {old for new, old in {**state.trial_records[id_].rewound, **under_way}.items() if new != asking}
        return cls(state, rewind, [step for step in rewind.steps if step not in taken])

    @property
    def calls_left(self) -> list[str]:
        return [id_ for id_ in self.left if id_ in self.state.ledger.entries]

    def why_diverged(self, instead: str) -> str:
        entry = self.state.steps.entries.get(self.left[0])
        expected = "a model call"
        if entry is not None:
            expected = "a question" if entry.intent.kind == "question" else f"a call of {entry.intent.name}"
        text = f"the code takes other steps than the recorded ones: it {instead} before it has repeated {expected}"
        return f"{text}; rewind with a lower from_step"

    def why_no_call(self, intent: CallIntent) -> str:
        """Say why a model call does not fit the record; empty if it does."""
        if not self.left or not is_outermost(intent.place):
            return ""
        if intent.is_fresh:
            return "a recorded answer cannot be read; rewind with a lower from_step"
        return "" if self.calls_left else self.why_diverged("calls a model")

    def reservation_for(self, call: CallReservation) -> CallReservation:
        """Makes the call replay the next recorded answer, if any. It loses its key, so the run never reuses it."""
        # The answer may be that to another prompt, or a second one.
        ledger, left = self.state.ledger, self.calls_left
        if not left or not is_outermost(call.place):
            return replace(call, key="") if call.key in ledger.answers else call
        equal = (id_ for id_ in left if ledger.entries[id_].key == call.key)  # calls side by side end in any order
        return replace(call, key="", amount=FREE, replays=next(equal, left[0]))

    def recorded(self, intent: StepIntent) -> StepEntry | None:
        """Return the step that a tool call or a question repeats."""
        entries = filter(None, map(self.state.steps.entries.get, self.left))
        return next((entry for entry in entries if _is_repeated(entry.intent, intent)), None)

    def grant_for(self, entry: StepEntry) -> StepGrant:
        is_last = entry.id == self.rewind.steps[-1]
        if entry.intent.kind != "question":
            return StepGrant("replay", self.rewind.outcome if is_last and self.rewind.outcome else entry.outcome)
        question = self.state.questions[entry.request]
        if is_last and self.rewind.answer:
            question = replace(question, value=self.rewind.answer, by=self.state.owner)
        return StepGrant("replay", question=question)


def is_outermost(place: StepPlace | None) -> bool:
    """Whether a step is one of the node or item itself, and not inside a tool."""
    return place is not None and place.scope == place.root


def _is_repeated(old: StepIntent, new: StepIntent) -> bool:
    if not is_outermost(new.place):
        return False
    if old.ask is not None and new.ask is not None:
        return same_question(old.ask, new.ask, any_text=bool(new.ask.key) and old.ask.key == new.ask.key)
    return old.key == new.key
