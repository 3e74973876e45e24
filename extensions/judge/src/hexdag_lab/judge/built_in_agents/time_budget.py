"""How much time a built-in agent has for its search, and for one candidate."""

from __future__ import annotations

import time
from typing import NamedTuple

from hexdag_lab.core.machine.studies.evolve_studies import study_of
from hexdag_lab.core.machine.studies.pacing import allowed_seconds
from hexdag_lab.lab.study.study import Study


class TimeBudget(NamedTuple):
    """The seconds that are `left` for the search, and those that a candidate is `allowed` before it is stopped."""

    left: float
    allowed: float


def time_budget(study: Study) -> TimeBudget:
    """Return the time for a candidate that is submitted now. The time for the verdict is already taken off."""
    state = study_of(study.feed.state)
    now = time.time()
    return TimeBudget(state.seconds_left(now), allowed_seconds(state, now))
