"""Finds the trials that have rewound a node or an item, and where such a conversation leaves the run's."""

from __future__ import annotations

from collections.abc import Collection
from typing import NamedTuple

from hexdag_lab.core.machine.state import RunState
from hexdag_lab.core.machine.trials.record import TrialPlan, TrialRecord

from .conversation import RecordedConversation


class Parting(NamedTuple):
    """How many of the first turns of each conversation are shared.

    `new_prompts` are the places among them where the trial has sent other words."""

    in_run: int
    in_trial: int
    new_prompts: tuple[int, ...] = ()


def rewound_in(plan: TrialPlan) -> tuple[str, str | None] | None:
    """Return the node that a trial rewinds, with the key of its item; None for another trial."""
    if plan.rewind is None:
        return None
    return plan.nodes[0], None if plan.items is None else plan.items.keys[0]


def rewinds_of(state: RunState, node: str, key: str | None) -> list[str]:
    """Return the ids of the trials, the oldest first."""
    found = (id_ for id_, record in state.trial_records.items() if rewound_in(record.plan) == (node, key))
    return sorted(found, key=lambda id_: state.trials[id_].at)


def edited_step(record: TrialRecord) -> str:
    """Return the id of the trial's step whose result was replaced; empty if there is none."""
    rewind = record.plan.rewind
    if rewind is None or not (rewind.outcome or rewind.answer):
        return ""
    return next((new for new, old in record.rewound.items() if old == rewind.steps[-1]), "")


def parting_of(record: TrialRecord, in_run: RecordedConversation, in_trial: RecordedConversation) -> Parting | None:
    """Return None if the run has taken its steps anew since."""
    edited = edited_step(record)
    shared = {new: old for new, old in record.rewound.items() if new != edited}
    if not set(record.rewound.values()) <= {turn.step_id for turn in in_run.turns}:
        return None
    end_in_run, end_in_trial = _end_of(in_run, set(shared.values())), _end_of(in_trial, shared)
    said = {turn.text for turn in in_run.turns[:end_in_run]}
    new_prompts = (at for at, turn in enumerate(in_trial.turns[:end_in_trial]) if turn.text and turn.text not in said)
    return Parting(end_in_run, end_in_trial, tuple(new_prompts))


def _end_of(conversation: RecordedConversation, steps: Collection[str]) -> int:
    end = 0
    for at, turn in enumerate(conversation.turns):
        if turn.step_id in steps or (turn.depth and at == end):
            end = at + 1
        elif turn.state == "done":
            break
    return end
