"""What the search needs of the user's program. `plain_files` provides it in the sandbox."""

from __future__ import annotations

import ast
from collections.abc import Sequence
from typing import Any, NamedTuple, Protocol

from .reading import Regions


class FitInput(NamedTuple):
    """What the model would be fitted on, in one fold of the training rows.

    Attributes:
        given: The first argument of `fit`.
        features: What the last step of the pipeline gets.
        estimator: That step.
        groups: For each row, its group or its block of time.
        index: That of the labels or the frame; None if neither has one.
    """

    given: Any
    features: Any
    labels: Any
    estimator: Any
    groups: Any
    index: Any = None

    @property
    def has_classes(self) -> bool:
        """Whether the model is a classifier."""
        kind = type(self.estimator)
        return hasattr(kind, "predict_proba") or hasattr(kind, "decision_function")


class OwnerPipeline(Protocol):
    """The user's program, as one experiment has it.

    Attributes:
        regions: The code that may change.
        statements: Those of the file down to the score.
        later: Those below it.
        rows: The number of training and test rows together.
        is_ordered: Whether the test rows are a later period.
    """

    regions: Regions
    statements: Sequence[ast.stmt]
    later: Sequence[ast.stmt]
    rows: int
    is_ordered: bool

    def run_to_fit(self, regions: Regions) -> FitInput | None:
        """Run other code until the model is fitted; None if it fails, or has no such call."""

    def reaches_score(self, regions: Regions) -> bool:
        """Return whether other code fits and predicts without an error."""

    def keeps_working(self, regions: Regions) -> bool:
        """Return whether every statement of the file that works today also does with other code."""
