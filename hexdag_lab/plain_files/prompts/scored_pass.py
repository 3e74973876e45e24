"""`ScoredPass`: what is known of one pass of a version over its rows, as plain data."""

from __future__ import annotations

from collections.abc import Sequence
from hashlib import sha256
from statistics import fmean
from typing import Literal, NamedTuple

from ...core.dag.cells import Place
from ...core.evidence.finding import Finding
from ...core.runs.metrics import Direction
from ..rows.scorers import LibraryScorer
from .calls import RecordedCall
from .grader import Grader
from .values import Scalar
from .words import words_of

RowFailure = Literal["", "transient", "final"]
"""Why a row has no answer: a call has failed by chance, as with a 429, or by the fault of its request."""


class AnsweredRow(NamedTuple):
    """A row that the file has asked about.

    Attributes:
        label: None if the file has none.
        prediction: What the code has made of the answer, or else the answer.
        mark: Its term of the score. Of a metric such as F1, whether it is right. None if the score leaves it out.
        calls: The numbers of its calls in the pass, with those of a judge.
    """

    input: str
    label: Scalar
    prediction: Scalar
    answer: str
    mark: float | None
    calls: tuple[int, ...] = ()
    failure: RowFailure = ""


class ScoreName(NamedTuple):
    """What tells a score from the others of its file, and lets another version find it.

    Attributes:
        number: Its cell, or its line in a script.
        rival: Which of several prompts or models it is of; else "".
        code: The text of the expression that computes it.
    """

    metric: str = ""
    number: int | None = None
    rival: str = ""
    code: str = ""

    @property
    def option(self) -> str:
        """What `score=` takes."""
        return ":".join(str(part) for part in (self.number, self.metric, self.rival) if part)


class ScoredPass(NamedTuple):
    """The score of a file that calls a model.

    Attributes:
        value: As the file computes it.
        scale: 100 if that is in percent.
        scorer: Its metric; None if it is the mean of the marks.
        label_name: The column with the labels; may be empty.
        has_predictions: Whether the rows have what the code has made of their answers.
        calls: All that the file has made.
        judge_calls: The numbers of those that are part of the grader.
        is_probed: Whether it has run with false labels. If not, its grader is all that the answers reach.
        obstacle: Why no edit of it can have a verdict; else "".
        row_files: The names of the files that have its rows.
    """

    name: ScoreName
    place: Place
    value: float
    best: Direction
    scale: int
    scorer: LibraryScorer | None
    rows: tuple[AnsweredRow, ...]
    label_name: str
    has_predictions: bool
    calls: tuple[RecordedCall, ...]
    judge_calls: frozenset[int]
    grader: Grader
    is_probed: bool
    obstacle: str = ""
    findings: tuple[Finding, ...] = ()
    row_files: frozenset[str] = frozenset()

    @property
    def scored_rows(self) -> list[AnsweredRow]:
        """Those that the file's score has."""
        return [row for row in self.rows if row.mark is not None]

    @property
    def worst_mark(self) -> float:
        """That of a wrong answer."""
        marks = [row.mark for row in self.rows if row.mark is not None]
        return min(0.0, *marks) if self.best == "max" else max(1.0, *marks)

    def classes(self) -> set[str]:
        """Return the words of each label; none if nearly each row has a label of its own."""
        labels = {words_of(row.label) for row in self.rows} - {""}
        return labels if len(labels) <= len(self.rows) / 2 else set()

    def own_calls(self) -> list[RecordedCall]:
        """Return the calls of its rows. The file may make others, as for another prompt."""
        return [self.calls[number] for number in sorted({number for row in self.rows for number in row.calls})]

    def mean_of(self, marks: Sequence[float]) -> float:
        """Return the mean of some marks in the file's units."""
        return self.scale * fmean(marks)

    def rows_key(self) -> str:
        """Return what the history knows its rows by."""
        return _digest(sorted((row.input, str(row.label)) for row in self.rows))

    def predictions_key(self) -> str:
        """Return what the history knows its predictions by."""
        return _digest(sorted((row.input, str(row.prediction), str(row.mark)) for row in self.rows))


def _digest(value: object) -> str:
    return sha256(repr(value).encode(errors="replace")).hexdigest()
