"""The time limit of a study for which nobody has chosen one, and when its owner's own work adds to it."""

from __future__ import annotations

from math import ceil

from hexdag_lab.core.machine.studies.state import StudyState
from hexdag_lab.core.studies.file_plan import SHORT_SEARCH

MIN_FITS = 5  #: how often the unchanged cells could run in a short search
MIN_PROMPT_SEARCH = 1800.0  #: seconds; an experiment that is cut off has been paid for in vain
MIN_PASSES = 30  #: of the present prompt; a better one is often much longer, and so slower
MIN_SECONDS_LEFT = 30.0  #: for an experiment of the owner


def short_search_seconds(baseline_seconds: float, *, is_of_prompt: bool = False) -> float:
    """Return the time of a short search: whole minutes, and more of them for a slow model."""
    if is_of_prompt:  # it usually ends earlier, with its money or its ideas
        return max(MIN_PROMPT_SEARCH, 60.0 * ceil(MIN_PASSES * baseline_seconds / 60))
    return max(SHORT_SEARCH, 60.0 * ceil(MIN_FITS * baseline_seconds / 60))


def seconds_to_add(study: StudyState, now: float) -> float:
    """Return the time that a short search lacks for an experiment of its owner; 0 for any other study."""
    plan = study.terms.plan
    if plan is None or not plan.request.is_short_search or study.full:
        return 0.0
    needed = max(MIN_SECONDS_LEFT, MIN_FITS * plan.seconds)
    if study.ended_at is None:
        is_short_of_time = study.seconds_left(now) < needed
    elif study.is_automatic and not study.ended_by:  # built-in agents give up once nothing fits into the time
        is_short_of_time = study.deadline - study.ended_at < needed
    else:
        is_short_of_time = study.ended_at >= study.deadline  # else somebody has ended it
    return short_search_seconds(plan.seconds, is_of_prompt=plan.prompt is not None) if is_short_of_time else 0.0
