"""A person who corrects or rejects a call has already said what should have happened."""

from __future__ import annotations

import json
from collections.abc import Sequence
from typing import Any

from hexdag_lab.core.machine.state import RunState
from hexdag_lab.core.runs.action_diff import is_prose
from hexdag_lab.core.runs.ratings import Rating
from hexdag_lab.core.votes.ballot import Choice

from .step_list import RecordedStep


def offer_rating(state: RunState, steps: Sequence[RecordedStep]) -> Rating | None:
    """Return the bad rating that the votes on the actions of a case amount to; None if all ran as asked."""
    notes: list[str] = []
    expect: dict[str, Any] = {}
    for step in steps:
        vote = state.proposals.get(step.request)
        ballots = () if vote is None else vote.cast().values()
        objections = [ballot for ballot in ballots if ballot.arguments or ballot.choice is Choice.REJECT]
        if not objections or not (step.corrected_by or step.state == "rejected"):
            continue
        fact = f"{step.name} was {'corrected' if step.corrected_by else 'rejected'}"
        notes += [ballot.reason for ballot in objections if ballot.reason and not step.why_no_text] or [fact]
        ran = [_arguments(each) for each in steps if each.name == step.name and each.state in ("running", "done")]
        if all(ran):  # otherwise the wrong call would meet it too
            expect[step.name] = ran[0] if len(ran) == 1 else ran or None
    return Rating("bad", "; ".join(dict.fromkeys(notes)), json.dumps(expect)) if notes else None


def _arguments(step: RecordedStep) -> dict[str, Any]:
    """Of a corrected call, only the corrections. No model would repeat prose word for word."""
    proposed = step.proposed_arguments or {}
    return {
        name: value for name, value in step.arguments.items() if value != proposed.get(name) and not is_prose(value)
    }
