"""`BaseSplitRun`: the file on the split of a base from which it differs in rows, and whether that allows a verdict."""

from __future__ import annotations

from collections.abc import Callable
from functools import cached_property

from hexdag_lab.core.base.errors import Refused
from hexdag_lab.core.base.wording import counted
from hexdag_lab.judge.plain_files.judging.version_runs.process import BaseSplit, FirstScore, VersionJob
from hexdag_lab.judge.plain_files.judging.version_runs.scored_run import GIVEN, PredictedRows, ScoredRun, Stage
from hexdag_lab.judge.plain_files.rows.labels import RowNumbers, are_equal

from .copies import RowPair, find_copies, without
from .other_rows import MAX_LOST_SHARE, RowMatch, with_lost_rows
from .version_results import VersionResults

_FILTER_BELOW = "For a verdict, drop only training rows, below the split."


class BaseSplitRun:
    """Runs only when it is asked for its `results`.

    Args:
        match: The rows of the base among those of the file.
        base: The results of the base.
        first: The file's own run.
        job: That of the file on its own split, with the number of folds that are wanted.
        start: Makes the file's results for a job.
    """

    def __init__(
        self,
        match: RowMatch,
        base: VersionResults,
        first: FirstScore,
        job: VersionJob,
        start: Callable[[VersionJob], VersionResults],
    ) -> None:
        assert base.known is not None
        self._match = match
        self._base = base
        self._test = base.known.test
        self._first = first
        self._job = job
        self._start = start
        self.lost = match.count_lost(self._test)

    def describe_change(self) -> str:
        """Return what the file does to the rows of the base, such as "drops 2 rows"."""
        counts = {"drops": (self._match.places < 0).sum(), "adds": self._match.is_new.sum()}
        return " and ".join(f"{verb} {counted(int(count), 'row')}" for verb, count in counts.items() if count)

    @cached_property
    def results(self) -> VersionResults | None:
        """Those of the file on the base's split; None if it does not run on it, or then has other labels."""
        job = self._make_job()
        if job is None:
            return None
        results = self._start(job)
        try:
            scored = results.until(Stage.RUN)
        except Refused:
            return None
        if not scored.metric.name or len(scored.split.labels) != len(self._match.new.labels):
            return None
        found = self._match.align(self._test, scored.test)
        if found is None or not are_equal(self._test.labels[found], scored.test.labels):
            return None
        return results

    def _make_job(self) -> VersionJob | None:
        """Return the job that runs the file on the split of its base, or None if that split cannot be imposed."""
        match = self._match
        job = self._job._replace(known=None, folds=0)
        if match.rule != GIVEN:
            folds = match.deal()
            if folds is None:
                return None
            job = job._replace(draws=self._first.split_places.deal(job.draws, match.new, folds))
        split = BaseSplit(self._test.labels, is_given=match.rule == GIVEN)
        if self._obstacle_in_rows():  # only its score is asked for
            return job._replace(base_split=split)
        if match.has_same_positions:
            split = split._replace(watched=match.sides_to_watch(self._test))
        if (of_base := self._folds_of_base()) is not None:
            job = job._replace(folds=self._job.folds)
            split = split._replace(folds=match.folds_like(of_base))
        return job._replace(base_split=split)

    def _folds_of_base(self) -> PredictedRows | None:
        if not self._job.folds or self._match.rule == GIVEN:
            return None
        try:
            folds = self._base.until(Stage.FOLDED).folds
        except Refused:
            return None
        return folds if len(folds.labels) else None

    # -- whether there is a verdict

    @property
    def is_fair(self) -> bool:
        """Whether a verdict may rest on it."""
        return not self._obstacle_in_rows() and self.results is not None and not self.obstacle

    @property
    def obstacle(self) -> str:
        """Why there is no verdict although it has `results`, as a clause and an advice; empty if there is one."""
        return self._obstacle_in_rows() or self._obstacle_in_labels()

    def _obstacle_in_rows(self) -> str:
        total = len(self._test.labels)
        most = MAX_LOST_SHARE * total
        if self.lost > most:
            return f"it loses {self.lost:,} of the {total:,} test rows, and at most 2 % may be lost. {_FILTER_BELOW}"
        added = int(self._match.find_added_copies(self._test).sum())
        if added > most:
            return f"it adds copies of {added:,} of the {total:,} test rows to the training rows. Leave them out."
        return ""

    def _obstacle_in_labels(self) -> str:
        assert self.results is not None
        assert self.results.known is not None
        keeps_rows = self.results.known.keeps_rows
        if keeps_rows and not keeps_rows[0]:
            return f"the labels decide which test rows it loses. {_FILTER_BELOW}"
        if not keeps_rows and self.lost:
            return f"the labels may decide on the {counted(self.lost, 'test row')} that it loses. {_FILTER_BELOW}"
        return ""

    # -- pairing

    def _align(self, old: ScoredRun, new: ScoredRun) -> RowNumbers:
        found = self._match.align(old.test, new.test)
        assert found is not None
        return found

    def rows_of_base(self, old: ScoredRun, new: ScoredRun) -> PredictedRows:
        """Return the test rows of the base that the file has kept, in the order of the file's."""
        return old.test.take(self._align(old, new))

    def pair_test_rows(self, old: ScoredRun, new: ScoredRun) -> RowPair | None:
        """Return the predictions of both for the base's test rows, without copies; None if they differ in kind."""
        pair = with_lost_rows(old.test, new.test, self._align(old, new))
        if pair is None:
            return None
        return without(pair, find_copies(pair) | self._match.find_copies(old.test))

    def pair_folds(self, old: ScoredRun, new: ScoredRun) -> RowPair | None:
        """Return the predictions of both for the base's folds; None if these could flatter the file."""
        loses_rows = len(old.folds.labels) and (self._match.places[old.folds.numbers] < 0).any()
        if loses_rows and not (new.keeps_rows and new.keeps_rows[1]):
            return None
        return self._match.pair_folds(old.folds, new.folds)
