"""What a change of a prompt has done to each row, and what a pass over the rows costs."""

from __future__ import annotations

from typing import Any

from hexdag_lab.core.base.codec import record

MAX_KEPT_ROWS = 2_000  #: the others are only counted
MAX_TEXT_LENGTH = 2_000  #: characters of an input, a label or an answer


@record
class CostOfPass:
    """One pass of a version over its rows, as if no call were replayed.

    Attributes:
        dollars: None if the price of a model is unknown.
        seconds: The time that the model has taken for all calls.
        models: The names of those that it asks.
        elapsed: As `seconds`, but calls that ran at the same time count once; None if that is not known.
        is_estimate: Whether `dollars` is an upper bound, because an answer had no usage.
    """

    calls: int
    dollars: float | None
    seconds: float
    models: tuple[str, ...] = ()
    elapsed: float | None = None
    is_estimate: bool = False

    @property
    def duration(self) -> float:
        """The seconds that a report shows."""
        return self.seconds if self.elapsed is None else self.elapsed

    def to_dict(self) -> dict[str, Any]:
        """Return it as plain data, for JSON."""
        data = {"calls": self.calls, "dollars": self.dollars, "seconds": self.seconds, "models": list(self.models)}
        return {**data, "is_estimate": True} if self.is_estimate else data


@record
class ChangedRow:
    """A row that scores otherwise after a change. Its texts are empty if they are not known, or may not be kept.

    Attributes:
        number: Its position among the scored rows, from 0.
        gain: Above 0 if the change has mended it, and below 0 if it has broken it.
        row: Its input.
        before: The answer before the change, as the user's code has parsed it.
    """

    number: int
    gain: float
    row: str = ""
    label: str = ""
    before: str = ""
    after: str = ""


@record
class RowChanges:
    """The comparison of two versions that call a model, row by row.

    Attributes:
        rows: The mended and the broken rows, in the order of the file.
        mended: The number of the former. Like `broken`, it also counts those that are not in `rows`.
        compared: The number of rows that the verdict rests on.
        left_out: The number of rows that both scores leave out, because a call has failed on one side.
        before: What a pass of the base costs; None if that is not known.
    """

    rows: tuple[ChangedRow, ...] = ()
    mended: int = 0
    broken: int = 0
    compared: int = 0
    left_out: int = 0
    before: CostOfPass | None = None
    after: CostOfPass | None = None

    def to_dict(self) -> dict[str, Any]:
        """Return it as plain data, for JSON. Agents and pull requests read that, so it has no text of a row."""
        return {
            "mended": [row.number for row in self.rows if row.gain > 0],
            "broken": [row.number for row in self.rows if row.gain < 0],
            "compared": self.compared,
            "left_out": self.left_out,
            "cost_before": None if self.before is None else self.before.to_dict(),
            "cost_after": None if self.after is None else self.after.to_dict(),
        }

    def to_frame(self) -> Any:
        """Return a DataFrame of the rows, whose index has their numbers."""
        import pandas as pd  # slow to load

        values = [(row.row, row.label, row.before, row.after, row.gain) for row in self.rows]
        numbers = [row.number for row in self.rows]
        return pd.DataFrame(values, numbers, ["row", "label", "before", "after", "gain"])


def row_changes(
    changed: list[ChangedRow],
    compared: int,
    *,
    left_out: int = 0,
    before: CostOfPass | None = None,
    after: CostOfPass | None = None,
) -> RowChanges:
    """Count all rows that have changed, and keep as many as a report can hold."""
    mended = sum(row.gain > 0 for row in changed)
    kept = tuple(map(_shortened, changed[:MAX_KEPT_ROWS]))
    return RowChanges(kept, mended, len(changed) - mended, compared, left_out, before, after)


def _shortened(row: ChangedRow) -> ChangedRow:
    texts = (text[:MAX_TEXT_LENGTH] for text in (row.row, row.label, row.before, row.after))
    return ChangedRow(row.number, row.gain, *texts)
