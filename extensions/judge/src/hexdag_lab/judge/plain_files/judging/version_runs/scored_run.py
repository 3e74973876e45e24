"""`ScoredRun`: what a comparison knows of one version. It is plain data, since a sandbox sends it."""

from __future__ import annotations

import io
import json
from collections.abc import Sequence
from enum import IntEnum
from typing import Any, NamedTuple

import numpy as np

from hexdag_lab.core.base.codec import compact, decode, encode
from hexdag_lab.core.evidence.finding import Finding
from hexdag_lab.core.evidence.saved_inputs import SavedInputs
from hexdag_lab.core.runs.metrics import Direction
from hexdag_lab.judge.plain_files.rows.cv_strategy import Fold
from hexdag_lab.judge.plain_files.rows.labels import THREAD_TOLERANCE, Array, RowNumbers, are_equal

UNKNOWN: Array = np.zeros(0)
GIVEN = "given"  #: the rule of a split whose sides are read from files
SUBSCRIPTS = "subscripts"  #: how the rule of a split by subscripts begins


class Stage(IntEnum):
    """How much is known of a version. Each stage includes the earlier ones."""

    RUN = 1  #: it has run once, and was checked
    PROBED = 2  #: it has also run with false test labels
    REPEATED = 3  #: and with other seeds, if it draws random numbers
    FOLDED = 4  #: and on folds of the training rows, if it fits a study


class PredictedRows(NamedTuple):
    """Scored rows. What is not known, or does not apply, is an empty array.

    Attributes:
        fits: The predictions of each fit.
        hashes: Of each row as it was read.
        positions: Of each row in the table that was read, or else in the one that is split.
        folds: The fold that scores each row.
        weights: Those that the metric gets.
        groups: The group, or the block of time, of each row.
        numbers: Of each row among those that are divided.
        is_copy: Whether the training rows have a copy of each row.
    """

    labels: Array = UNKNOWN
    fits: Array = UNKNOWN
    hashes: Array = UNKNOWN
    positions: Array = UNKNOWN
    folds: Array = UNKNOWN
    weights: Array = UNKNOWN
    groups: Array = UNKNOWN
    numbers: Array = UNKNOWN
    is_copy: Array = UNKNOWN

    def take(self, rows: RowNumbers) -> PredictedRows:
        """Return some of the rows."""
        columns = (column[rows] if len(column) else column for column in self._replace(fits=UNKNOWN))
        return PredictedRows(*columns)._replace(fits=self.fits[:, rows] if len(self.fits) else UNKNOWN)


class SplitRecord(NamedTuple):
    """All rows that a run divides, and their sides. What is not known, or does not apply, is an empty array.

    Attributes:
        labels: A number for each label.
        hashes: Of each row as it was read; 0 if the code has made it.
        positions: Of each row in the table that was read; -1 likewise.
        contents: A hash that a row shares only with its copies.
        times: The rank of each row in the order of time.
        groups: Those that the split keeps together.
        members: The training, scored and validation rows of each fold, one after the other. A split has one fold.
        sizes: For each fold, how many of these it has.
    """

    labels: Array = UNKNOWN
    hashes: Array = UNKNOWN
    positions: Array = UNKNOWN
    contents: Array = UNKNOWN
    times: Array = UNKNOWN
    groups: Array = UNKNOWN
    members: Array = UNKNOWN
    sizes: Array = UNKNOWN

    def with_folds(self, folds: Sequence[Fold]) -> SplitRecord:
        """Return it with the sides of some folds."""
        members = np.concatenate([rows for fold in folds for rows in fold]).astype(np.int32)
        return self._replace(members=members, sizes=np.array([list(map(len, fold)) for fold in folds]))

    def folds(self) -> list[Fold]:
        """Return the sides of each fold."""
        sides = iter(np.split(self.members.astype(np.intp), self.sizes.cumsum()))
        return [Fold(next(sides), next(sides), next(sides)) for _ in self.sizes]


class MetricFacts(NamedTuple):
    """The file's metric.

    Attributes:
        best: None if it cannot be called again.
        samples: Its values for some made-up predictions; None where it takes none of that kind.
        others: The names of the file's other metrics of the same model.
        is_mean_of_folds: Whether the score is the mean of a cross-validation.
    """

    name: str = ""
    value: float | None = None
    best: Direction | None = None
    samples: tuple[float | None, ...] = ()
    others: tuple[str, ...] = ()
    is_mean_of_folds: bool = False


class CodeFacts(NamedTuple):
    """What tells which line has changed the evaluation. A line is given by its statement, as `ast.dump` hashes.

    Attributes:
        scoring: The statements that lead to the call of the metric.
        cuts: The statements that divide or drop rows, each with a hash of the rows that it gives.
        label_names: The variables and the column that have the labels.
        own_metric: The name of the user's function, if that is the metric.
        printed_as: A hash of each printed line that shows the score, without its numbers.
        other_lines: The same for the lines that show other numbers.
        model: The class of the scored model.
        recipe: A hash of its settings and its rows, without seeds; empty if these do not tell what it predicts.
        saves: The fields of each `ModelSave`; None if no model is behind its score.
        is_direct: Whether the metric gets the predictions of that model as they are.
        computed_inputs: A hash of each column that the model gets for the test rows, unless it was read that way.
            None if more than these columns may decide on the predictions.
        saved_inputs: What the saved model has to be given; None if the scored one is not saved in a file.
    """

    scoring: tuple[str, ...] = ()
    cuts: tuple[tuple[str, str], ...] = ()
    label_names: tuple[str, ...] = ()
    own_metric: str = ""
    printed_as: tuple[str, ...] = ()
    other_lines: tuple[str, ...] = ()
    model: str = ""
    recipe: str = ""
    saves: tuple[tuple[str, str, str | None], ...] | None = None
    is_direct: bool = False
    computed_inputs: tuple[str, ...] | None = None
    saved_inputs: SavedInputs | None = None


class ScoredRun(NamedTuple):
    """The main score of a version. Without one, `metric` has no name.

    Attributes:
        table: A hash of the tables that have the test rows. Rows of the same tables have the same `hashes`.
        is_ordered: Whether the test rows are a later period.
        has_unseeded_rows: Whether its test rows may depend on a generator without a seed.
        failed: Its failed findings, also those that a comment silences.
        unprobed: Why its test labels could not be replaced by false ones; else empty.
        is_table_probed: Whether the plan of its study has shuffled the test labels in all that it reads.
        files: The files that it has opened in the sandbox.
        modules: The paths of the modules that it has imported.
        failing: The statements that have failed, as `statement_hash` has them.
        split_rule: What two splits have in common if only their rows differ; empty if it cannot take other rows.
        is_filtered_by_label: Whether its labels seem to decide which rows reach the split.
        keeps_rows: On the split of a base: whether it has the same test rows, and the same training rows, under false
            labels. Empty if that was not seen.
    """

    stage: int = Stage.RUN
    test: PredictedRows = PredictedRows()
    folds: PredictedRows = PredictedRows()
    split: SplitRecord = SplitRecord()
    metric: MetricFacts = MetricFacts()
    code: CodeFacts = CodeFacts()
    table: str = ""
    is_ordered: bool = False
    has_unseeded_rows: bool = False
    failed: tuple[Finding, ...] = ()
    unprobed: str = ""
    is_table_probed: bool = False
    files: tuple[str, ...] = ()
    modules: tuple[str, ...] = ()
    failing: tuple[str, ...] = ()
    split_rule: str = ""
    is_filtered_by_label: bool = False
    keeps_rows: tuple[bool, ...] = ()

    def has_same_predictions(self, other: ScoredRun) -> bool:
        """Return whether two runs of the same code have given the same."""
        if self.metric.name != other.metric.name or not are_equal(self.test.labels, other.test.labels):
            return False
        if not len(self.test.fits) or not len(other.test.fits):  # a cross-validation that was not fitted again
            return self.metric.value == other.metric.value
        return are_equal(self.test.fits[0], other.test.fits[0], THREAD_TOLERANCE)

    def to_bytes(self, note: Any = None) -> bytes:
        """Return it without any pickle, together with a record or plain data of the caller."""
        stage, test, folds, split, *rest = self
        facts = compact(encode((int(stage), tuple(rest), note)))
        arrays = [np.frombuffer(facts, np.uint8), *test, *folds, *split]
        file = io.BytesIO()
        np.savez(file, *arrays)
        return file.getvalue()


def read_scored_run(data: bytes) -> tuple[ScoredRun, Any]:
    """Return what `to_bytes` has written. Raises `ValueError` for anything else."""
    try:
        with np.load(io.BytesIO(data), allow_pickle=False) as file:
            facts, *arrays = (file[f"arr_{number}"] for number in range(len(file.files)))
        stage, (metric, code, *rest), note = decode(json.loads(facts.tobytes()))
        count = len(PredictedRows._fields)
        test = PredictedRows(*arrays[:count])
        folds = PredictedRows(*arrays[count : 2 * count])
        split = SplitRecord(*arrays[2 * count :])
        return ScoredRun(stage, test, folds, split, MetricFacts(*metric), CodeFacts(*code), *rest), note
    except Exception as error:  # a sandbox may send anything, and a later release may have stored it
        raise ValueError("these are not the predictions of a run") from error
