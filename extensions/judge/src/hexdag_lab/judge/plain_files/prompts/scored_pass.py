"""`ScoredPass`: what is known of one pass of a version over its rows, as plain data."""

from __future__ import annotations

from collections.abc import Sequence
from hashlib import sha256
from statistics import fmean
from typing import Literal, NamedTuple

from hexdag_lab.core.dag.cells import Place
from hexdag_lab.core.evidence.finding import Finding
from hexdag_lab.core.runs.metrics import Direction
from hexdag_lab.judge.plain_files.rows.scorers import LibraryScorer

from .calls import RecordedCall
from .grader import Grader
from .values import Scalar
from .words import words_of

NAME_ROWS = "add `hx.score(marks, row=texts)` below the loop, with each row's mark and the text that it asks about"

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
        has_named_rows: Whether `hx.score` has got their inputs. If not, these are guessed.
        has_named_labels: Whether a metric has got them.
        label_keys: What the code calls the labels; None unless the marks bear out that they are the labels.
        doubt: What suggests that the guessed rows are the wrong ones; else "".
        has_rivals: Whether the file also scores other prompts or models.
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
    doubt: str = ""
    findings: tuple[Finding, ...] = ()
    row_files: frozenset[str] = frozenset()
    # Studies store it as a pickle, by position, so new fields go last.
    has_named_rows: bool = False
    has_named_labels: bool = False
    label_keys: frozenset[str] | None = None
    has_rivals: bool = False

    @property
    def scored_rows(self) -> list[AnsweredRow]:
        """Those that the file's score has."""
        return [row for row in self.rows if row.mark is not None]

    @property
    def worst_mark(self) -> float:
        """The mark of a wrong answer."""
        marks = [row.mark for row in self.rows if row.mark is not None]
        return min(0.0, *marks) if self.best == "max" else max(1.0, *marks)

    def classes(self) -> set[str]:
        """Return the words of each label; none if nearly each row has a label of its own."""
        labels = {words_of(row.label) for row in self.rows} - {""}
        return labels if len(labels) <= len(self.rows) / 2 else set()

    def own_calls(self) -> list[RecordedCall]:
        """Return the calls of its rows. The file may make others, as for another prompt."""
        return [self.calls[number] for number in sorted({number for row in self.rows for number in row.calls})]

    def paid_calls(self) -> list[RecordedCall]:
        """Return what one pass pays for. Without rivals, that includes the questions that belong to no row."""
        if self.has_rivals:
            return self.own_calls()
        own = {number for row in self.rows for number in row.calls}
        return [call for number, call in enumerate(self.calls) if call.is_chat or number in own]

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
