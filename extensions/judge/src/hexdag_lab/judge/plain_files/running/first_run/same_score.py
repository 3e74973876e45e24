"""Checks that the study's scorer gives the number that the user's code has computed."""

from __future__ import annotations

import warnings
from math import isclose, isfinite, nan
from statistics import mean
from typing import NamedTuple

from hexdag_lab.core.evidence.digits import rounded_pair
from hexdag_lab.core.evidence.finding import Finding, failed, passed
from hexdag_lab.judge.plain_files.rows.scorers import MetricFunction
from hexdag_lab.judge.plain_files.running.execution.generators import generator_states, restore_generators
from hexdag_lab.judge.plain_files.running.tracing.trace import SeenScore
from hexdag_lab.judge.plain_files.running.tracing.watching import Pair

from .choosing import ScoreCandidate

TOLERANCE = 1e-4  #: relative; the code may compute in float32, or on other threads
NEGLIGIBLE = 1e-9
REPRODUCED = passed("your_number", "The score was computed again, and is the same as your code's")


class OtherNumber(NamedTuple):
    """The score, what the study's scorer gives in its place (NaN if it fails), and whether weights may be why."""

    user_score: float
    ours: float
    has_weights: bool

    def finding(self, metric: str) -> Finding:
        """Return what the plan says of it."""
        if isfinite(self.ours):
            user_score, ours = rounded_pair(self.user_score, self.ours, None)
        else:
            user_score, _ = rounded_pair(self.user_score, self.user_score, None)
            ours = "no number"
        text = f"Your code computes {user_score}, but {metric} of the same predictions gives {ours}"
        fix = "add a score that calls a metric on the test labels and the predictions, or name one with scoring="
        if self.has_weights:
            text += ", since a study cannot weight the scored rows"
            fix = "add a score without weights, such as a metric on test rows, and choose that one"
        return failed("your_number", text, fix)


def other_number(score: ScoreCandidate) -> OtherNumber | None:
    """Return None if the study's scorer reproduces the file's score."""
    seen = score.seen
    has_weights = seen.call.has_weights
    try:
        with warnings.catch_warnings():
            warnings.simplefilter("ignore")
            ours = _of_calls(score) if seen.validation is None else _of_folds(seen, score.scorer.load())
    except Exception:  # the user's model or metric
        ours = nan
    return None if ours is None else OtherNumber(score.value, ours, has_weights)


def are_close(user_score: float, ours: float) -> bool:
    """Return whether two scores differ only by rounding."""
    return isclose(user_score, ours, rel_tol=TOLERANCE, abs_tol=NEGLIGIBLE)


def _of_calls(score: ScoreCandidate) -> float | None:
    """Return what the study's scorer gives for the file's predictions; None if that is its number."""
    metric = score.scorer.load()
    arguments = (seen.call.arguments for seen in score.calls)
    ours = mean(metric(arrays[score.position], arrays[1 - score.position]) for arrays in arguments)
    return None if are_close(score.value, ours) else ours


def _of_folds(seen: SeenScore, metric: MetricFunction) -> float | None:
    """Return our score of a cross-validation, or None if fitting its last fold again gives the user's number.

    A cross-validation keeps no predictions, so that fold is fitted again, as an experiment would fit it.
    """
    assert seen.validation is not None
    assert seen.repeat is not None
    repeat = seen.repeat

    def score_fold(pair: Pair) -> float:
        calls = repeat.validation.score_calls(repeat.fit(pair), pair)
        return metric(*next(call for call in calls if call.identity == seen.call.identity).arguments)

    pairs = seen.validation.pairs
    before = generator_states()
    ours = score_fold(pairs[-1])
    if are_close(seen.call.units.convert(repeat.last_value), ours):
        return None
    # A model without a seed scores otherwise each time, so the file's call gets the same random numbers.
    restore_generators(before)
    if are_close(seen.call.units.convert(repeat.user_score(pairs[-1])), ours):
        return None
    return mean([*map(score_fold, pairs[:-1]), ours])
