"""`ModelErrors`: where a model is wrong, as plain data that screens draw and agents read."""

from __future__ import annotations

from collections.abc import Collection
from dataclasses import replace

from hexdag_lab.core.base.codec import record
from hexdag_lab.core.base.safe_text import safe_line

MAX_NAMED_CONFUSIONS = 3


@record
class ConfusionMatrix:
    """`counts[i][j]` rows are of the class `classes[i]`, and were predicted as `classes[j]`.

    Of many classes, only some are named. A further row and column then counts all the others."""

    classes: tuple[str, ...]
    counts: tuple[tuple[int, ...], ...]

    def describe(self) -> str:
        """Name the commonest confusions."""
        confusions = [
            (count, f"{actual} as {predicted} ({count:,} of {sum(row):,} rows)")
            for actual, row in zip(self.classes, self.counts, strict=False)
            for predicted, count in zip(self.classes, row, strict=False)
            if count and predicted != actual
        ]
        confusions.sort(key=lambda confusion: -confusion[0])
        if not confusions:
            return ""
        return f"It predicts {', '.join(text for _, text in confusions[:MAX_NAMED_CONFUSIONS])}."


@record
class ResidualBin:
    """Rows with similar predictions. A residual is the label minus the prediction.

    Attributes:
        prediction: Their mean prediction.
        mean: Their mean residual.
        low: A tenth of their residuals is below this.
        high: A tenth is above this.
    """

    prediction: float
    mean: float
    low: float
    high: float


@record
class ErrorGroup:
    """Rows whose error is larger than that of the others, by more than chance.

    Attributes:
        condition: What they have in that column, such as "is north" or "is above 60".
        error: Their share of wrong classes, or their mean absolute error.
        other_error: The same of all other rows.
    """

    column: str
    condition: str
    rows: int
    error: float
    other_error: float


@record
class ModelErrors:
    """Where a model is wrong. It has either a `confusion` or `residuals`.

    Attributes:
        is_of_training_rows: Whether a copy of the model has predicted a fold of the training rows. Otherwise these
            are the errors on the scored rows, which no agent may see.
        rows: The number of predicted rows.
        error: Their share of wrong classes, or their mean absolute error.
        residuals: From the lowest predictions to the highest.
        groups: The clearest first.
    """

    is_of_training_rows: bool
    rows: int
    error: float
    confusion: ConfusionMatrix | None = None
    residuals: tuple[ResidualBin, ...] = ()
    groups: tuple[ErrorGroup, ...] = ()

    def without_columns(self, columns: Collection[str]) -> ModelErrors:
        """Return it without the groups of some columns."""
        return replace(self, groups=tuple(group for group in self.groups if group.column not in columns))

    def spell_error(self, error: float) -> str:
        """Return "12 %" for classes, and "4.31" for amounts."""
        if self.confusion is None:
            return spell_amount(error)
        return f"{100 * error:.2g} %" if error < 0.1 else f"{100 * error:.0f} %"

    @property
    def headline(self) -> str:
        """Which rows were predicted, and how well."""
        rows = f"a fold of {self.rows:,} training rows" if self.is_of_training_rows else f"{self.rows:,} scored rows"
        if self.confusion:
            return f"On {rows}, {self.spell_error(self.error)} of the predictions are wrong."
        return f"On {rows}, the mean absolute error is {self.spell_error(self.error)}."

    def lines(self) -> list[str]:
        """Return all of it in a few sentences, without control characters."""
        lines = [self.headline, self.confusion.describe() if self.confusion else self._describe_residuals()]
        for group in self.groups:
            errors = f"{self.spell_error(group.error)}, against {self.spell_error(group.other_error)} elsewhere"
            lines.append(f"Where {group.column} {group.condition} ({group.rows:,} rows), the error is {errors}.")
        return [safe_line(line) for line in lines if line]

    def _describe_residuals(self) -> str:
        if len(self.residuals) < 2:
            return ""
        means = ", ".join(spell_amount(part.mean) for part in self.residuals)
        return f"Label minus prediction, from the lowest predictions to the highest: {means}."

    def __str__(self) -> str:
        return "\n".join(self.lines())


def spell_amount(value: float) -> str:
    """Return a value of the user's data with three digits: "0.0312", "4.31", "49,098"."""
    if 100 <= abs(value) < 10_000:  # it may be a year
        return f"{value:.0f}"
    return f"{value:,.0f}" if 10_000 <= abs(value) < 1e15 else f"{value:.3g}"
