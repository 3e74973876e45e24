"""Measures how the score of the same rows has changed, also if that change has no interval."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import replace
from statistics import fmean
from typing import NamedTuple

import numpy as np

from hexdag_lab.core.base.errors import SchemaError
from hexdag_lab.core.base.field_types import Direction
from hexdag_lab.core.runs.sandbox import Measure

from .comparison import Values, compared
from .measure import Numbers, measured
from .score import Score


class PairedMeasure(NamedTuple):
    """The mean scores of both sides. `baseline` counts the rows, and `why` says why `change` has no interval."""

    before: float
    after: float
    baseline: Measure
    change: Measure
    why: str = ""


def measure_pair(
    before: Sequence[Values], after: Sequence[Values], confidence: float, best: Direction
) -> PairedMeasure:
    """Return the change from some fits to others."""
    old = _mean(before)
    new = _mean(after)
    means = PairedMeasure(old, new, Measure(old), Measure(new - old))
    fits = [*before, *after]
    reasons = [fit.why for fit in fits if isinstance(fit, Score) and fit.why]
    try:
        baseline, *_ = (measured(Numbers(fit)) for fit in fits)  # all are measured, since any may raise
        if baseline.units < 2:
            reasons.append("it is a single number; score more rows")
        if reasons:
            return means._replace(baseline=baseline, why=reasons[0])
        change = compared(before, after, confidence, best=best)
    except SchemaError as error:  # a model that has diverged
        return means._replace(why=str(error))
    # The mean of a jackknife's parts is only near the score.
    return means._replace(baseline=baseline, change=replace(change, mean=new - old))


def _mean(fits: Sequence[Values]) -> float:
    return fmean(float(np.mean(fit)) for fit in fits)
