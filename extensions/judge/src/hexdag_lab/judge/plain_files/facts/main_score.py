"""Describes the score that a report is about."""

from __future__ import annotations

from contextlib import suppress
from typing import NamedTuple
from weakref import WeakKeyDictionary

from hexdag_lab.core.evidence.file_check import MainScore
from hexdag_lab.judge.plain_files.rows.labels import as_array
from hexdag_lab.judge.plain_files.running.first_run.same_score import NEGLIGIBLE, are_close
from hexdag_lab.judge.plain_files.running.first_run.shipped_model import label_name, model_name, name_labels
from hexdag_lab.judge.plain_files.running.splitters.splitter import all_labels

from .checked_run import CheckedRun, SeenEvaluation
from .scoring import Scoring
from .uncertainty import Uncertainty, count_rows, estimate_uncertainty


class MeasuredScore(NamedTuple):
    """The main score, with what its rows tell of it.

    Attributes:
        scoring: None if its metric cannot be called again.
        perfect: The score of perfect predictions; None if that is not known.
    """

    evaluation: SeenEvaluation
    value: float
    scoring: Scoring | None
    perfect: float | None = None
    uncertainty: Uncertainty | None = None

    @property
    def is_perfect(self) -> bool:
        """Whether no predictions could score better."""
        if self.scoring is None or self.perfect is None:
            return False
        return abs(self.perfect - self.value) <= NEGLIGIBLE * self._scale()

    def _scale(self) -> float:
        """The size against which a score counts as perfect. An error of 1e-10 is not if the labels are as small."""
        labels = self.evaluation.labels
        if self.perfect or labels.dtype.kind != "f":
            return 1.0
        return min(1.0, float(labels.var()))


# Several checks ask, and the interval takes many calls of the user's metric.
_MEASURED = WeakKeyDictionary[CheckedRun, MeasuredScore]()


def measure_main(checked: CheckedRun) -> MeasuredScore | None:
    """Return None if the file scores nothing."""
    if checked.main is None:
        return None
    if checked not in _MEASURED:
        _MEASURED[checked] = _measure(checked.main)
    return _MEASURED[checked]


def _measure(main: SeenEvaluation) -> MeasuredScore:
    value = main.score.call.score if main.candidate is None else main.candidate.value
    scoring = Scoring.of(main)
    if scoring is not None:
        with suppress(Exception):  # the user's values can be anything, and the score is known without this
            uncertainty = estimate_uncertainty(main, scoring, value)
            return MeasuredScore(main, value, scoring, _perfect_value(scoring, value), uncertainty)
    return MeasuredScore(main, value, scoring)


def _perfect_value(scoring: Scoring, value: float) -> float | None:
    """Return the score of the labels themselves, or None if `value` beats it, as for other kinds of predictions."""
    perfect = scoring.perfect_value()
    if perfect is None or (scoring.gain(perfect, value) > 0 and not are_close(value, perfect)):
        return None
    return perfect


def main_score(checked: CheckedRun) -> MainScore | None:
    """Return None if the file scores nothing."""
    measured = measure_main(checked)
    if measured is None:
        return None
    main = measured.evaluation
    model = main.score.model
    uncertainty = measured.uncertainty
    statement = checked.run.statements[main.score.moment.statement]
    place = checked.run.file.locate(statement.cell, statement.first)
    return MainScore(
        metric=main.score.call.label,
        value=measured.value,
        best=None if measured.scoring is None else measured.scoring.best,
        model="" if model is None else model_name(checked.choice, model.state),
        label=_name_label(checked, main),
        rows=count_rows(main),
        interval=None if uncertainty is None else (uncertainty.low, uncertainty.high),
        is_perfect=measured.is_perfect,
        visible_gain=None if uncertainty is None else uncertainty.visible_gain,
        cell=place.cell,
        line=place.line,
    )


def _name_label(checked: CheckedRun, main: SeenEvaluation) -> str:
    """Return the name of the column or variable that has the labels of the main score."""
    variables = checked.run.tables
    if main.candidate is not None:
        return label_name(main.candidate.splitter, variables)
    tables = list(variables.values())
    versions = [main.labels]
    if main.fit is not None and main.fit.labels is not None:
        tables.insert(0, main.fit.labels)
        versions.insert(0, as_array(main.fit.labels))
    # The arrays have no names, but the table from which the file has split them may have.
    for division in checked.trace.divisions_before(main.score.moment, "call")[:1]:
        tables += division.arrays
        wholes = (all_labels(division.arrays, side, main.labels) for pair in division.pairs for side in pair)
        versions += [whole for whole in wholes if whole is not None]
    columns = (name_labels(labels, tables, {}) for labels in versions)
    return next(filter(None, columns), "") or name_labels(main.labels, [], variables)
