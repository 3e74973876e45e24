"""The figures of one pass, and of two passes over the same rows."""

from __future__ import annotations

from collections import Counter, defaultdict
from collections.abc import Sequence
from contextlib import suppress
from math import sqrt
from typing import NamedTuple

import numpy as np

from hexdag_lab.core.base.errors import SchemaError
from hexdag_lab.core.evidence.file_check import MainScore
from hexdag_lab.core.evidence.row_changes import ChangedRow, RowChanges, row_changes
from hexdag_lab.core.evidence.verdict_rule import CONFIDENCE
from hexdag_lab.core.runs.model_calls import Models
from hexdag_lab.scores.comparison import Values, compared, margin_of_score
from hexdag_lab.scores.score import Score, score

from .calls import cost_of
from .scored_pass import AnsweredRow, ScoredPass
from .values import Scalar
from .words import mentions

MAX_CLASS_NAME = 60  #: characters
Z = 1.959964  #: of a 95 % interval


def main_score_of(scored: ScoredPass, models: Models) -> MainScore:
    """Return the score as a report has it."""
    rows = scored.scored_rows
    cost = cost_of(scored.paid_calls(), models)
    marks = {row.mark for row in rows}
    return MainScore(
        metric=scored.name.metric,
        value=scored.value,
        best=scored.best,
        model=", ".join(cost.models),
        label=scored.label_name,
        rows=len(rows),
        interval=_interval_of(scored, rows),
        is_perfect=marks == {1.0 if scored.best == "max" else 0.0},
        cell=scored.place.cell,
        line=scored.place.line,
        cost=cost,
    )


def _interval_of(scored: ScoredPass, rows: Sequence[AnsweredRow]) -> tuple[float, float] | None:
    """Return the confidence interval of a pass's score, or None if it cannot be computed."""
    groups = group_rows([rows])
    count = len(set(groups))
    with suppress(SchemaError):
        values = values_of(scored, rows, groups)
        if isinstance(values, Score):
            margin = margin_of_score(values, CONFIDENCE) if len(values.parts) else None
            return None if margin is None else (scored.value - margin, scored.value + margin)
        if count == len(rows) and {row.mark for row in rows} <= {0.0, 1.0}:
            low, high = _wilson_interval(scored.value / scored.scale, count)
            return scored.scale * low, scored.scale * high
        if count > 1:
            return _within_limits(compared([np.zeros(count)], [values], CONFIDENCE).interval, scored)
    return None


def _within_limits(interval: tuple[float, float] | None, scored: ScoredPass) -> tuple[float, float] | None:
    """Clip the interval to the range of a share if all marks are between 0 and 1."""
    if interval is None or not all(0 <= (row.mark or 0) <= 1 for row in scored.rows):
        return interval
    return max(0.0, interval[0]), min(float(scored.scale), interval[1])


def _wilson_interval(share: float, count: int) -> tuple[float, float]:
    """Return Wilson's interval for a share. Unlike the t interval, it has a width if all rows are right."""
    centre = (share + Z**2 / (2 * count)) / (1 + Z**2 / count)
    margin = Z * sqrt(share * (1 - share) / count + Z**2 / (4 * count**2)) / (1 + Z**2 / count)
    # Rounding leaves 1e-18 where no row is right.
    return (centre - margin if share > 0 else 0.0), (centre + margin if share < 1 else 1.0)


def group_rows(sides: Sequence[Sequence[AnsweredRow]]) -> list[int]:
    """Return a group for each row. Those that share their input, or a call on any side, count as one."""
    leaders = list(range(len(sides[0])))

    def leader_of(position: int) -> int:
        while leaders[position] != position:
            leaders[position] = leaders[leaders[position]]
            position = leaders[position]
        return position

    first_with: dict[object, int] = {}
    for side, rows in enumerate(sides):
        for position, row in enumerate(rows):
            for shared in (row.input, *((side, number) for number in row.calls)):
                leaders[leader_of(position)] = leader_of(first_with.setdefault(shared, position))
    groups: list[int] = np.unique(list(map(leader_of, range(len(leaders)))), return_inverse=True)[1].tolist()
    return groups


def values_of(
    scored: ScoredPass, rows: Sequence[AnsweredRow], groups: Sequence[int], scale: int | None = None
) -> Values:
    """Return what the rule compares: a value for each group, whose mean is the score. Raises `SchemaError`."""
    scale = scale or scored.scale
    if scored.scorer is None:
        totals = np.bincount(groups, [row.mark or 0.0 for row in rows])
        return scale * totals * len(totals) / len(rows)
    scorer = scored.scorer._replace(units=scored.scorer.units._replace(is_percent=scale == 100))
    labels = [row.label for row in rows]
    shared = None if len(set(groups)) == len(rows) else groups
    return score(scorer.load(), labels, [row.prediction for row in rows], groups=shared, best=scored.best)


class PairedRows(NamedTuple):
    """The rows that a verdict rests on, in the order of the file.

    Attributes:
        numbers: The position of each among the file's rows.
        left_out: The number of further rows, for which a call has failed by chance.
    """

    before: list[AnsweredRow]
    after: list[AnsweredRow]
    numbers: list[int]
    left_out: int


def pair_rows(old: ScoredPass, new: ScoredPass) -> PairedRows | None:
    """Pair the rows by their input. Return None if the two score other rows."""
    before = _by_input(old.rows)
    after = _by_input(new.rows)
    paired = PairedRows([], [], [], 0)
    if any(_counts(row) for key, row in before.items() if key not in after):
        return None
    for number, (key, row) in enumerate(after.items()):
        other = before.get(key)
        if other is not None and "transient" in (row.failure, other.failure):
            paired = paired._replace(left_out=paired.left_out + 1)
        elif other is not None and _counts(row) and _counts(other):
            paired.before.append(_as_counted(other, old))
            paired.after.append(_as_counted(row, new))
            paired.numbers.append(number)
        elif _counts(row) or (other is not None and _counts(other)):
            return None
    return paired


def _counts(row: AnsweredRow) -> bool:
    return row.mark is not None or bool(row.failure)


def _by_input(rows: Sequence[AnsweredRow]) -> dict[tuple[str, int], AnsweredRow]:
    """Key the rows by input and a number that follows their labels, so that the order of threads does not matter.

    Two rows may have the same input and different labels.
    """
    counts = Counter[tuple[str, str]]()
    labels: dict[str, list[str]] = {}
    for row in rows:
        labels.setdefault(row.input, []).append(str(row.label))
    keyed = {}
    for row in rows:
        keyed[row.input, sorted(labels[row.input]).index(str(row.label)) + counts[row.input, str(row.label)]] = row
        counts[row.input, str(row.label)] += 1
    return keyed


def _as_counted(row: AnsweredRow, scored: ScoredPass) -> AnsweredRow:
    """Return a row as a wrong answer if its request has failed, whatever the code makes of the error."""
    if not row.failure or row.mark == scored.worst_mark:
        return row
    wrong: Scalar = None
    if scored.scorer is not None:  # it may take only the labels
        wrong = next((other.label for other in scored.rows if other.label != row.label), None)
    return row._replace(mark=scored.worst_mark, prediction=wrong)


def describe_changes(old: ScoredPass, new: ScoredPass, paired: PairedRows, models: Models) -> RowChanges:
    """Return the mended and the broken rows, and what each version costs."""
    sign = 1 if new.best == "max" else -1
    names = _name_classes([*old.rows, *new.rows])
    changed = []
    for number, before, after in zip(paired.numbers, paired.before, paired.after, strict=True):
        if gain := sign * ((after.mark or 0.0) - (before.mark or 0.0)):
            values = (_spell(after.label), _shown_answer(before), _shown_answer(after))
            texts = (after.input, *(names.get(value, value) for value in values))
            changed.append(ChangedRow(number, gain, *(texts if models.text else ())))
    costs = [cost_of(scored.paid_calls(), models) for scored in (old, new)]
    return row_changes(changed, len(paired.numbers), left_out=paired.left_out, before=costs[0], after=costs[1])


def _name_classes(rows: Sequence[AnsweredRow]) -> dict[str, str]:
    """Return "3 (refund)" for "3", if the code makes that number of this answer, and mostly of no other."""
    answers: dict[int, Counter[str]] = defaultdict(Counter)
    for row in rows:
        if type(row.prediction) is int:
            answers[row.prediction][row.answer.strip()] += 1
    names = {}
    for number, counts in answers.items():
        ((answer, count),) = counts.most_common(1)
        if 2 * count > counts.total() and 0 < len(answer) <= MAX_CLASS_NAME and not mentions(answer, number):
            names[str(number)] = f"{number} ({answer})"
    return names


def _spell(value: Scalar) -> str:
    return "" if value is None else str(value)


def _shown_answer(row: AnsweredRow) -> str:
    return row.answer if row.prediction is None else _spell(row.prediction)
