"""`ProbedChange`: what a probe asks of a change, whether `check` or a study runs it."""

from __future__ import annotations

from collections.abc import Iterable
from typing import Literal, NamedTuple, Protocol

from hexdag_lab.judge.plain_files.rows.labels import THREAD_TOLERANCE, Array, are_equal
from hexdag_lab.judge.plain_files.rows.scorers import Scorer

Disturbance = Literal["false_labels", "later_rows", "row_order"]


class DisturbedPredictions(NamedTuple):
    """What the changed code predicts for the same test rows, with and without a disturbance.

    Attributes:
        of_base: What the base predicts for them with that disturbance, if the probe needs it.
    """

    undisturbed: Array
    disturbed: Array
    of_base: Array | None = None

    @property
    def is_stable(self) -> bool:
        """Whether the disturbance has changed nothing."""
        return agree(self.undisturbed, [self.disturbed])


class ProbedChange(Protocol):
    """Changed code, beside its base."""

    @property
    def is_forecast(self) -> bool:
        """Whether the test rows are a later period."""

    @property
    def gain(self) -> float:
        """How much better it scores on the test rows than its base."""

    @property
    def may_gain_by_order(self) -> bool:
        """Whether it may owe a gain to the places of the rows, for all that is known without `predict`."""

    @property
    def why_not_saved(self) -> str | None:
        """What `saved_model.why_not_saved` says of it; None if the base does not save its scored model."""

    def gain_between(self, before: Array, after: Array) -> float:
        """Return how much better some predictions for the test rows score than others."""

    def predict(self, disturbance: Disturbance) -> Iterable[DisturbedPredictions]:
        """Return the runs with a disturbance; none if it does not apply, or could show nothing of the change."""


def gain_of(scorer: Scorer, labels: Array, before: Array, after: Array) -> float:
    """Return how much better some predictions score than others."""
    metric = scorer.load()
    change = metric(labels, after) - metric(labels, before)
    return change if scorer.best == "max" else -change


def agree(predictions: Array, others: Iterable[Array]) -> bool:
    """Return whether fits of the same code under one seed have predicted the same."""
    return all(are_equal(predictions, other, THREAD_TOLERANCE) for other in others)


def is_stable_under(change: ProbedChange, disturbance: Disturbance) -> bool | None:
    """Return whether no run with a disturbance predicts otherwise; None if there is no such run."""
    is_stable = None
    for run in change.predict(disturbance):
        if not run.is_stable:
            return False
        is_stable = True
    return is_stable
