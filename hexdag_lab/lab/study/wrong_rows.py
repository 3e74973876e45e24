"""The rows of the objective that an experiment gets wrong. Nobody can ask for those of the holdout."""

from __future__ import annotations

from typing import NamedTuple

from hexdag_lab.core.base.errors import NotAllowed, Refused
from hexdag_lab.core.machine.state import RunState
from hexdag_lab.core.machine.studies.evolve_studies import is_built_in, study_of
from hexdag_lab.core.machine.studies.progress import progress
from hexdag_lab.core.runs.experiment import BASELINE, ExperimentRecord
from hexdag_lab.lab.connection.connection import Connection

RULE = "rows"


class WrongRow(NamedTuple):
    """A row without the best mark. A text is empty if the lab has not found it.

    Attributes:
        number: Its position among the scored rows, from 0.
        row: Its input.
    """

    number: int
    row: str
    label: str
    answer: str
    mark: float


class WrongRows(NamedTuple):
    """What an experiment gets wrong.

    Attributes:
        rows: The wrong rows, the worst first.
        labels: The distinct labels of all the objective's rows, sorted.
        inputs: The inputs of all these rows.
    """

    rows: tuple[WrongRow, ...]
    labels: tuple[str, ...]
    inputs: tuple[str, ...]

    @property
    def total(self) -> int:
        """The number of the objective's rows."""
        return len(self.inputs)

    def __repr__(self) -> str:
        return f"<WrongRows: {len(self.rows):,} of {self.total:,}>"


def may_read_rows(state: RunState, agent: str) -> bool:
    """Return whether a member of a study gets its wrong rows."""
    seat = state.seats.get(agent)
    return study_of(state).terms.shares_rows or is_built_in(state, agent) or (seat is not None and seat.human)


def find_wrong_rows(connection: Connection, state: RunState, record: ExperimentRecord) -> WrongRows:
    """Return the wrong rows of an experiment. Raises `Refused` if they are withheld or not known."""
    from hexdag_lab.lab.scored_rows.of_studies import rows_of_fit, why_withheld_in  # NumPy is slow to load
    from hexdag_lab.lab.scored_rows.tracing import wrong_rows_of

    study = study_of(state)
    objective = study.terms.objective
    if why := why_withheld_in(connection, state, objective):
        fix = "remove that option if agents may read them, and open the study again"
        raise NotAllowed(f"the rows of {study.terms.label} are withheld, because {why}", rule=RULE, fix=fix)
    if record.score is None:
        raise Refused(f"{record.id} is {record.state}, so it has no wrong rows", rule=RULE, fix="name one with a score")
    # Inputs and labels come from the unchanged code, so that no experiment can point at other rows.
    baseline = rows_of_fit(connection, state, progress(state, study.experiments[BASELINE], objective))
    if baseline is None:
        fix = "let it return hx.score(marks, row=texts), or pass row= to its hx.score"
        raise Refused(f"{study.terms.label} has no mark for each row", rule=RULE, fix=fix)
    original = study.experiments.get(record.same_as, record)
    rows = baseline if original.id == BASELINE else rows_of_fit(connection, state, progress(state, original, objective))
    if rows is None:
        fix = 'ask for those of "best" or "baseline"'
        raise Refused(f"the results of {record.id} were deleted when the study ended", rule=RULE, fix=fix)

    in_baseline = rows.by_row.positions_in(baseline.by_row).tolist()
    marks = rows.by_row.marks.tolist()
    wrong = [
        WrongRow(number, baseline.inputs[earlier], baseline.labels[earlier], rows.answers[number], marks[number])
        for number, (earlier, is_wrong) in enumerate(zip(in_baseline, wrong_rows_of(rows.score), strict=True))
        if is_wrong
    ]
    wrong.sort(key=lambda row: row.mark, reverse=rows.score.best == "min")
    return WrongRows(tuple(wrong), tuple(sorted(set(baseline.labels) - {""})), tuple(baseline.inputs))
