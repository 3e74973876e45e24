"""Lets the probes of a change ask an edit. It runs again only for a probe that could find something."""

from __future__ import annotations

import json
from collections.abc import Callable, Iterator
from contextlib import suppress
from functools import cached_property, partial
from typing import NamedTuple

from hexdag_lab.core.base.codec import encode
from hexdag_lab.core.base.errors import Refused
from hexdag_lab.core.evidence.finding import Finding, findings_in, not_run
from hexdag_lab.judge.plain_files.facts.recorded_run import RecordedRun
from hexdag_lab.judge.plain_files.facts.variant import Variant
from hexdag_lab.judge.plain_files.judging.reruns import Reruns
from hexdag_lab.judge.plain_files.judging.version_runs.disturbed_runs import DisturbedRuns, ScorePlaces
from hexdag_lab.judge.plain_files.judging.version_runs.process import DEPENDS_ON_LABELS, VersionJob, disturbed_runs
from hexdag_lab.judge.plain_files.judging.version_runs.scored_run import ScoredRun
from hexdag_lab.judge.plain_files.probes import run_probes
from hexdag_lab.judge.plain_files.probes.probed_change import (
    Disturbance,
    DisturbedPredictions,
    agree,
    gain_of,
    is_stable_under,
)
from hexdag_lab.judge.plain_files.probes.saved_model import ModelSave, why_not_saved
from hexdag_lab.judge.plain_files.rows.labels import Array, are_equal
from hexdag_lab.judge.plain_files.rows.scorers import Scorer
from hexdag_lab.judge.plain_files.running.confinement.child import Sender
from hexdag_lab.judge.plain_files.running.confinement.isolation import Isolation
from hexdag_lab.judge.plain_files.running.replay.replay import prepare_process
from hexdag_lab.judge.plain_files.source.bases.base_code import BaseCode

from .version_results import named_files

#: By the check of a finding, the disturbance that has exposed a version's score as untrue.
EXPOSED_BY: dict[str, Disturbance] = {"future_rows": "later_rows", "row_order": "row_order"}


def is_of_probe(finding: Finding) -> bool:
    """Return whether only a further run of a version shows a finding, so that it has to stay with that version."""
    return finding == DEPENDS_ON_LABELS or finding.check in EXPOSED_BY


class MeasuredEdit(NamedTuple):
    """A file and its base, which have scored the same rows.

    Attributes:
        before: What the base predicts, in the order and for the labels of the file.
        places: Those of the file's first run; None if no study could follow its split.
        is_first_score: Whether the compared score is the one that these `places` lead to.
        has_same_rows: Whether the scores of the two are of exactly the compared rows.
    """

    old: ScoredRun
    new: ScoredRun
    before: Array
    scorer: Scorer
    job: VersionJob
    places: ScorePlaces | None
    is_first_score: bool
    has_same_rows: bool = True

    @property
    def gain(self) -> float:
        """How much the score has improved."""
        change = (self.new.metric.value or 0.0) - (self.old.metric.value or 0.0)
        return change if self.scorer.best == "max" else -change

    @property
    def exposure_of_base(self) -> Finding | None:
        """What a probe has found in the base when that was checked. Then the question is whether it is still there."""
        return next((finding for finding in self.old.failed if finding.check in EXPOSED_BY), None)

    @property
    def disturbances(self) -> tuple[Disturbance, ...]:
        """Those that could show something. Each version has had its false labels, which decide if its score is true."""
        if self.exposure_of_base is not None:
            return (EXPOSED_BY[self.exposure_of_base.check],)
        if self.places is None or not self._has_new_computation():
            return ()
        if self.places.futures:
            return ("later_rows",)
        if self.places.order is not None and self._may_gain():
            return ("row_order",)
        return ()

    @property
    def may_gain_by_order(self) -> bool:
        """Whether its rows should change places, even if they cannot, as in a cross-validation."""
        if self.disturbances:
            return "row_order" in self.disturbances
        return not self.new.is_ordered and self._has_new_computation() and self._may_gain()

    def _may_gain(self) -> bool:
        return self.gain > 0 or not self.has_same_rows

    def _has_new_computation(self) -> bool:
        """Whether the edit may compute a new input column. Only such a column can bring in other rows.

        A library's model predicts each row by itself.
        """
        inputs = self.new.code.computed_inputs
        return inputs is None or not set(inputs).issubset(self.old.code.computed_inputs or ())


def probe_edit(edit: MeasuredEdit, base: BaseCode, reruns: Reruns) -> Finding | None:
    """Return the first failed finding of the probes, or else what they could not check.

    Raises `Refused` if they cannot run."""
    if not edit.disturbances:
        return _first_failure(_ProbedEdit(edit, lambda: None, lambda: None))
    of_base = Variant(base.cells, base.modules, settings=base.settings)
    with reruns.start(_send_failure, Variant(), of_base, edit, files=list(named_files(reruns, base))) as process:
        answer = process.receive(is_plain=True)
    try:
        return next(iter(findings_in(answer.decode())), None)
    except Exception as error:  # code in the sandbox can write to the pipe
        raise Refused(f"its answer cannot be read ({type(error).__name__})", rule="cell-fails") from None


def _send_failure(
    send: Sender, isolation: Isolation, recorded: RecordedRun, file: Variant, base: Variant, edit: MeasuredEdit
) -> None:
    """Run the probes on an edit in this process, and send the resulting finding, if any, as JSON."""

    def of_file() -> DisturbedRuns | None:
        if edit.places is None or not edit.is_first_score:
            return disturbed_runs(isolation, recorded, file, edit.job)
        return DisturbedRuns(isolation, recorded, prepare_process((), recorded.request.directory), {}, edit.places)

    failure = _first_failure(_ProbedEdit(edit, of_file, partial(disturbed_runs, isolation, recorded, base, edit.job)))
    send(json.dumps(encode([] if failure is None else [failure])).encode())


def not_seen_gone(finding: Finding) -> Finding:
    """Return that the probe which has found a leak in the base cannot tell whether the file still has it."""
    return not_run(finding.check, "Whether your file still has that leak could not be checked")


def _first_failure(change: _ProbedEdit) -> Finding | None:
    """Return the first probe that fails, else one that could not run. If the base leaks, test only that leak."""
    if (exposure := change.exposure_of_base) is not None:
        is_stable = is_stable_under(change, EXPOSED_BY[exposure.check])
        if is_stable is None:
            return not_seen_gone(exposure)
        return None if is_stable else exposure
    skipped = None
    for finding in run_probes(change):
        if finding.state == "failed":
            return finding
        if finding.state == "not_run":
            skipped = finding
    return skipped


class _ProbedEdit:
    """The `ProbedChange` of an edit. Its base runs only if the file has not stood a disturbance."""

    def __init__(
        self,
        edit: MeasuredEdit,
        of_file: Callable[[], DisturbedRuns | None],
        of_base: Callable[[], DisturbedRuns | None],
    ) -> None:
        self._edit = edit
        self._of_file = of_file
        self._of_base = of_base
        self._labels = edit.new.test.labels
        self.is_forecast = edit.new.is_ordered
        self.may_gain_by_order = edit.may_gain_by_order
        self.exposure_of_base = edit.exposure_of_base

    @cached_property
    def gain(self) -> float:
        return self.gain_between(self._edit.before, self._edit.new.test.fits[0])

    @property
    def why_not_saved(self) -> str | None:
        old, new = self._edit.old.code, self._edit.new.code
        of_base = (ModelSave(*save) for save in old.saves or ())
        expected = [save for save in of_base if save.difference is None]
        if not expected:
            return None
        saves = None if new.saves is None else [ModelSave(*save) for save in new.saves]
        return why_not_saved(expected, saves, is_indirect=old.is_direct and not new.is_direct)

    def gain_between(self, before: Array, after: Array) -> float:
        return gain_of(self._edit.scorer, self._labels, before, after)

    def predict(self, disturbance: Disturbance) -> Iterator[DisturbedPredictions]:
        """Yield the file's predictions with its test rows reordered, or with its later rows changed."""
        if disturbance not in self._edit.disturbances or (runs := self._of_file()) is None:
            return
        if disturbance == "row_order":
            yield from self._reordered(runs)
            return
        for number in range(len(runs.places.futures)):
            # A statistic of the test rows shows at any cut, so one run disturbs them below the split as well.
            below_split = number == 0 and runs.can_disturb_below_split(number)
            run = self._with_other_future(runs, number, in_reads=True, below_split=below_split)
            if run is None and below_split:  # the base may stand one of the two
                run = self._with_other_future(runs, number, in_reads=True, below_split=False)
                if run is None or run.is_stable:
                    run = self._with_other_future(runs, number, in_reads=False, below_split=True) or run
            if run is not None:
                yield run

    @cached_property
    def _base(self) -> DisturbedRuns | None:
        with suppress(Refused):
            return self._of_base()
        return None

    def _is_repeatable(self, runs: DisturbedRuns) -> bool:
        """Whether an undisturbed run predicts as before. If not, a difference proves nothing."""
        again = runs.undisturbed()
        return again is not None and agree(self._edit.new.test.fits[0], [again.predictions])

    def _reordered(self, runs: DisturbedRuns) -> Iterator[DisturbedPredictions]:
        scored = runs.reordered()
        if scored is None or not are_equal(scored.labels, self._labels):  # the file sorts its rows
            return
        run = DisturbedPredictions(self._edit.new.test.fits[0], scored.predictions)
        if run.is_stable:
            yield run
        elif self._is_repeatable(runs):
            yield run._replace(of_base=self._reordered_base())

    def _reordered_base(self) -> Array | None:
        """Return the base's predictions with reordered test rows, in a form comparable with the file's, or None.

        The base may depend on the order of the rows too.
        """
        scored = None if self._base is None else self._base.reordered()
        if scored is None:
            return None
        if agree(self._edit.old.test.fits[0], [scored.predictions]):
            return self._edit.before
        return scored.predictions if are_equal(scored.labels, self._labels) else None

    def _with_other_future(
        self, runs: DisturbedRuns, number: int, *, in_reads: bool, below_split: bool
    ) -> DisturbedPredictions | None:
        """Return None unless the disturbance says something of the edit."""

        def disturb(side: DisturbedRuns, known: ScoredRun) -> DisturbedPredictions | None:
            if number >= len(side.places.futures):
                return None
            scored = side.with_other_future(number, in_reads=in_reads, below_split=below_split)
            earlier = side.earlier_rows(number)
            if scored is None or (below_split and not are_equal(scored.labels, known.test.labels[earlier])):
                return None
            return DisturbedPredictions(known.test.fits[0][earlier], scored.predictions)

        run = disturb(runs, self._edit.new)
        if run is None or run.is_stable:
            return run
        if not self._is_repeatable(runs):
            return None
        if self.exposure_of_base is not None:
            return run
        if self._base is None:
            return None
        # As in a study, only what the base stands counts: it may make its dates from the disturbed columns.
        of_base = disturb(self._base, self._edit.old)
        return run if of_base is not None and of_base.is_stable else None
