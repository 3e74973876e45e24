"""`PairedVersions`: the user's file and one earlier version, run on today's data and paired row by row."""

from __future__ import annotations

from collections.abc import Callable
from contextlib import ExitStack, suppress
from dataclasses import replace
from functools import partial
from typing import NamedTuple

from hexdag_lab.core.base.errors import Refused
from hexdag_lab.core.base.safe_text import safe_line
from hexdag_lab.core.base.wording import counted
from hexdag_lab.core.evidence.digits import rounded_as_printed, rounded_change
from hexdag_lab.core.evidence.evidence import Evidence
from hexdag_lab.core.evidence.figures import HoldoutVerdict
from hexdag_lab.core.evidence.file_check import BaseComparison
from hexdag_lab.core.evidence.finding import Finding, not_run, remark
from hexdag_lab.core.evidence.verdict_rule import SAME_PREDICTIONS
from hexdag_lab.core.studies.plan_parts import HoldoutUses
from hexdag_lab.judge.plain_files.facts.variant import Variant
from hexdag_lab.judge.plain_files.judging.first_stage import CheckedFile, PlannedFile, Reporter
from hexdag_lab.judge.plain_files.judging.reruns import Reruns
from hexdag_lab.judge.plain_files.judging.version_runs.holdout_keys import first_use
from hexdag_lab.judge.plain_files.judging.version_runs.process import FirstScore, VersionJob
from hexdag_lab.judge.plain_files.judging.version_runs.scored_run import PredictedRows, ScoredRun, Stage
from hexdag_lab.judge.plain_files.rows.labels import are_equal
from hexdag_lab.judge.plain_files.rows.scorers import OwnScorer
from hexdag_lab.judge.plain_files.source.bases.base_code import BaseCode

from .base_split import BaseSplitRun
from .changed_line import Aspect, find_changed_line
from .copies import RowPair, find_copies, folds_without_copies, share_copies, without
from .evaluation import (
    ENDS_WITH_3,
    OtherEvaluation,
    compare_metrics,
    differ_only_in_seeds,
    is_same_metric,
    pair_evaluations,
)
from .intervals import PairedPredictions, judge_with_library, send_judgement
from .kept_results import KeptResults
from .mistakes import find_mistakes
from .other_rows import match_rows
from .pairing import pair_folds, pair_test_rows
from .probed_edit import is_of_probe
from .verdict import EditVerdict
from .version_results import VersionResults


class Unchecked(Exception):
    """Ends a comparison with its reason."""


class UnfitBase(Unchecked):
    """The base does not run on today's data, or has no score."""


class PresentVersion(NamedTuple):
    """The user's file, which all its comparisons share.

    Attributes:
        first: The score of its first run.
        results: What is known of it so far.
        uses: Of its test rows, with that by the base.
        uses_of: Returns the uses of other test rows, for their key and the digest of its predictions.
        is_return: Whether an earlier version had this code.
    """

    checked: CheckedFile
    first: FirstScore
    results: VersionResults
    reruns: Reruns
    kept: KeptResults
    uses: int
    uses_of: Callable[[str, str], HoldoutUses]
    is_return: bool
    report: Reporter

    @property
    def plan_with_folds(self) -> PlannedFile | None:
        """The study's plan; None if the file fits none, or all its rows are test rows and none is left for folds."""
        study = self.checked.study
        if not isinstance(study, PlannedFile) or study.plan.is_cross_validated:
            return None
        return study

    def findings_of_plan(self, check: str) -> list[Finding]:
        """Return what one check of its study's plan has found."""
        study = self.checked.study
        findings = study.plan.findings if isinstance(study, PlannedFile) else ()
        return [finding for finding in findings if finding.check == check]


class PairedVersions:
    """The file (`new`) and a base (`old`). Leaving its block ends the base's process, and keeps what was computed.

    Its methods raise `Unchecked` for whatever keeps the two from being compared.

    Attributes:
        on_base_split: Set if the file drops or adds rows above the split, and `new` runs on that of the base.
    """

    def __init__(self, present: PresentVersion, base: BaseCode, *, needs_folds: bool = True) -> None:
        self.present = present
        self._stack = ExitStack()
        planned = present.plan_with_folds
        folds = 0 if planned is None or not needs_folds else planned.plan.folds
        job = present.results.job
        self.new = self._own = present.results
        self.on_base_split: BaseSplitRun | None = None
        self._uses = present.uses
        self._other_rows: BaseSplitRun | None = None
        self.old = self._make_side(base, job._replace(known=present.kept.get(base, job.metric), folds=folds))

    def __enter__(self) -> PairedVersions:
        return self

    def __exit__(self, *_: object) -> None:
        with self._stack:
            own, moved = self._own.known, self.new.known
            if self.on_base_split is not None and own is not None and moved is not None:
                failed = dict.fromkeys([*own.failed, *filter(is_of_probe, moved.failed)])
                self._own.known = own._replace(failed=tuple(failed))
            for side in (self.old, self._own):
                if side.known is not None:
                    self.present.kept.keep(side.code, side.job.metric, side.known)

    def _make_side(self, code: BaseCode, job: VersionJob) -> VersionResults:
        return VersionResults(code, job, self.present.reruns, self._stack)

    # -- running

    def until(self, side: VersionResults, stage: Stage) -> ScoredRun:
        """Return what is known of a side at a stage."""
        try:
            return side.until(stage)
        except Refused as refused:
            raise self.explain(side, refused) from None

    def start(self, side: VersionResults, stage: Stage) -> None:
        """Let a side work towards a stage, while the other one is waited for."""
        with suppress(Refused):  # `until` says so, if it comes to that
            side.start(stage)

    def explain(self, side: VersionResults, refused: Refused) -> Unchecked:
        """Return why there is no verdict if a side cannot run."""
        if refused.rule == "sandbox":
            cause = f"Both versions would have to run again, and there is no sandbox: {self.present.reruns.obstacle}"
            return Unchecked(f"{cause}. To compare them, {refused.fix}.")
        if side is self.new:
            return Unchecked(f"Your file has to run again for a verdict, but {refused.message}.")
        return UnfitBase(f"{side.code.name} does not run on today's data: {refused.message}. Choose another base.")

    def run_both(self) -> tuple[ScoredRun, ScoredRun]:
        """Return the scores of the base and of the file. A further call runs nothing."""
        new = self.until(self.new, Stage.RUN)
        name = self.old.code.name
        if not new.metric.name:
            cause = new.unprobed or "no predictions of it reach a metric"
            raise Unchecked(f"Your file cannot be compared, because {cause}. Score them, as with accuracy_score.")
        if self.old.known is None and not self.old.has_run:
            self.present.report(f"Running {name}")
            if not any(finding.spoils_score for finding in new.failed):
                self.start(self.new, Stage.REPEATED)
        old = self.until(self.old, Stage.RUN)
        has_other_rows = not isinstance(pair_test_rows(old, new), PredictedRows)
        if (
            has_other_rows and old.has_unseeded_rows and not self.old.has_run and self._other_rows is None
        ):  # it may yet get the file's rows
            self.old = self._make_side(self.old.code, self.old.job._replace(known=None))
            old = self.until(self.old, Stage.RUN)
        if not old.metric.name:
            raise UnfitBase(f"No score was found in {name}, so there is nothing to compare yours with.")
        if self._other_rows is None:
            self._try_base_split()
        old, new = self.sides()
        # On other rows, the same metric gives other samples.
        is_other_metric = old.metric.name != new.metric.name and not is_same_metric(old.metric, new.metric)
        if is_other_metric and old.metric.name in new.metric.others:
            self._take_metric(old.metric.name)
        return self.sides()

    def _try_base_split(self) -> None:
        """If the edit drops or adds rows, run it on the base's split, and use that run if it is a fair comparison."""
        old, new = self.sides()
        match = None if any(self.mistakes()) else match_rows(old, new)
        if match is None:
            return
        present = self.present
        job = self.new.job._replace(folds=self.old.job.folds)
        run = self._other_rows = BaseSplitRun(
            match, self.old, present.first, job, partial(self._make_side, self.new.code)
        )
        present.report(f"Running on the split of {self.old.code.name}")
        if not run.is_fair:
            return
        assert run.results is not None
        self.on_base_split = run
        self.new = run.results
        # Each such edit has test rows of its own, and that must not make every one a first look at the base's.
        may_rows_move = bool(present.first.draws.pairs)
        of_base, of_file = (first_use(scored, may_rows_move=may_rows_move) for scored in self.sides())
        self._uses = max(self._uses, present.uses_of(of_base.test_rows, of_file.baseline).count)

    def _take_metric(self, metric: str) -> None:
        """Score the file by the metric of the base, which it still computes, although a new one comes first."""
        job = self.new.job._replace(metric=metric, known=None)
        if self.on_base_split is None:
            self.new = self._own = self._make_side(self.new.code, job._replace(folds=self.old.job.folds))
        else:
            self.new = self._make_side(self.new.code, job)
        self.until(self.new, Stage.RUN)

    def sides(self) -> tuple[ScoredRun, ScoredRun]:
        """Return what is known of the base and of the file, after `run_both`."""
        assert self.old.known is not None
        assert self.new.known is not None
        return self.old.known, self.new.known

    def failed_of_file(self) -> tuple[Finding, ...]:
        """Return the failed findings of all runs of the file."""
        _, new = self.sides()
        first = self.present.first.scored
        # Which call of a metric is the compared one, only the run that has taken that metric knows.
        has_other_metric = new.metric.name != first.metric.name
        of_first = (finding for finding in first.failed if not has_other_metric or finding.check != "metric_arguments")
        return tuple(dict.fromkeys([*of_first, *new.failed]))

    def mistakes(self) -> tuple[tuple[Finding, ...], tuple[Finding, ...]]:
        """Return the failed findings of the base and of the file that concern the compared score."""
        old, new = self.sides()
        find = partial(find_mistakes, are_copies_left_out=share_copies(old, new))
        return find(old.failed), find(self.failed_of_file())

    # -- pairing

    def has_same_evaluation(self) -> bool | None:
        """Return whether the base splits and scores as the file does; None if the file cannot be compared at all."""
        try:
            self.run_both()
        except UnfitBase:
            return False
        except Unchecked:
            return None
        before = self._pair_evaluations()
        # Arithmetic on the printed number leaves the split and the metric as they are.
        return not isinstance(before, OtherEvaluation) or before.aspect == "printed"

    def find_changed_line(self, aspect: Aspect) -> str:
        """Return the place of the edited line that has most likely changed an aspect; "" if there is none."""
        old, new = self.sides()
        file = self.present.checked.request.file.name
        return find_changed_line(aspect, file, (self.old.code, old.code), (self.new.code, new.code))

    def pair_test_rows(self) -> PredictedRows:
        """Return the test rows of the base, in the order of the file's."""
        before = self._pair_evaluations()
        if isinstance(before, OtherEvaluation):
            to_follow = "" if self.present.is_return else self.old.code.name  # the user has left that on purpose
            raise Unchecked(before.spell(self.find_changed_line(before.aspect), to_follow))
        return before

    def _pair_evaluations(self) -> PredictedRows | OtherEvaluation:
        old, new = self.sides()
        if self.on_base_split is None:
            return pair_evaluations(old, new)
        before = self.on_base_split.rows_of_base(old, new)
        return compare_metrics(old, new, before) or before

    def require_same_evaluation(self) -> None:
        """Raise `Unchecked` if the versions evaluate differently. For lost rows, give the score on the base's split."""
        before = self._pair_evaluations()
        if self._other_rows is not None and isinstance(before, OtherEvaluation) and before.aspect == "rows":
            with suppress(Refused):  # the plain reason below will do
                self._refuse_other_rows(before, self._other_rows)
        self.pair_test_rows()

    def _refuse_other_rows(self, change: OtherEvaluation, run: BaseSplitRun) -> None:
        """Raise `Unchecked` with both scores on the base's split, if they can be computed."""
        if run.results is None:
            return
        old = self.old.until(Stage.RUN if len(self.sides()[0].test.fits) else Stage.PROBED)
        new = run.results.until(Stage.RUN)
        scorer = self.present.first.scorers.get(new.metric.name)
        rows = run.pair_test_rows(old, new)
        if scorer is None or rows is None or compare_metrics(old, new, run.rows_of_base(old, new)):
            return
        paired = PairedPredictions(scorer, rows, None, False, new.metric.is_mean_of_folds, self._uses, False)
        try:
            test = self.apply_rule(paired).test
        except Unchecked:
            return
        base = self.old.code.name
        scores = f"{new.metric.name} {rounded_change(test.before, test.after)}"
        raise Unchecked(
            f"{change.spell(self.find_changed_line('rows'), '')} On the split of {base}, with its predictions for lost "
            f"rows, your file has {scores}. But {run.obstacle} {ENDS_WITH_3}"
        )

    def _compared_rows(self) -> RowPair:
        """Return the predictions of both for the test rows that the verdict rests on."""
        old, new = self.sides()
        rows = self.pair_test_rows(), new.test
        if self.on_base_split is None:
            return without(rows, find_copies(rows)) if share_copies(old, new) else rows
        of_base = self.on_base_split.pair_test_rows(old, new)
        if of_base is None or not len(of_base[0].labels):
            raise Unchecked("The test rows have changed, and the predictions for them do not pair. Make two edits.")
        return of_base

    @property
    def may_pair_folds(self) -> bool:
        """Whether both versions have the same folds: they have the same rows, or the file runs on the base's folds."""
        return self._other_rows is None or (self.on_base_split is not None and bool(self.new.job.folds))

    def pair_folds(self) -> RowPair | None:
        """Return the predictions of both for the same folds, once both have them."""
        old, new = self.sides()
        folds = pair_folds(old, new) if self.on_base_split is None else self.on_base_split.pair_folds(old, new)
        has_copies = share_copies(old, new) or (self.on_base_split is not None and old.test.is_copy.any())
        return folds_without_copies(folds, old) if folds is not None and has_copies else folds

    def predict_alike(self) -> bool:
        """Return whether the first fits of both predict the same for each test row."""
        _, new = self.sides()
        before = self.pair_test_rows().fits
        after = new.test.fits
        return len(before) > 0 and len(after) > 0 and are_equal(before[0], after[0], tolerance=1e-9)

    # -- judging

    def paired_predictions(self) -> PairedPredictions:
        """Return all that the rule needs, apart from the folds."""
        old, new = self.sides()
        scorer = self.present.first.scorers.get(new.metric.name)
        if scorer is None:
            raise Unchecked(
                f"{new.metric.name} cannot be called on some of the rows, or has no direction, so the difference has "
                "no interval. Let it use only the labels and the predictions, or add a metric of scikit-learn."
            )
        return PairedPredictions(
            scorer=scorer,
            test=self._compared_rows(),
            folds=None,
            is_ordered=new.is_ordered if len(new.test.groups) else old.is_ordered,
            is_mean_of_folds=new.metric.is_mean_of_folds,
            versions=self._uses,
            only_seeds=differ_only_in_seeds((self.old.code, old), (self.new.code, new)),
            too_short=next((finding.text for finding in self.present.findings_of_plan("test_period")), ""),
        )

    def apply_rule(self, paired: PairedPredictions) -> EditVerdict:
        """Return the verdict. The user's own metric runs in the sandbox."""
        try:
            if not isinstance(paired.scorer, OwnScorer):
                return judge_with_library(paired)
            with self.present.reruns.start(send_judgement, Variant(), paired) as process:
                judgement: EditVerdict = process.receive()
        except Refused as refused:
            raise Unchecked(f"The difference has no interval: {refused.message}.") from None
        return judgement

    # -- the result

    def result_of(self, judgement: EditVerdict, paired: PairedPredictions) -> BaseComparison:
        """Return the comparison with all figures of a judgement."""
        verdict, why = self._doubt_unprobed(judgement)
        test = judgement.test
        folds = judgement.folds
        comparison = self.result(verdict, why, test.interval)
        repeats = max(len(rows.fits) for rows in paired.test)
        evidence = replace(
            comparison.evidence,
            before=(folds or test).before,
            after=(folds or test).after,
            holdout_before=test.before,
            holdout_after=test.after,
            confidence=judgement.confidence,
            random=repeats > 1,
            repeats=repeats,
            found=(*comparison.evidence.found, *self._remarks_on_rows(paired.test)),
        )
        if len(paired.test[0].labels) != len(self.present.first.scored.test.labels):
            evidence = replace(evidence, rows=len(paired.test[0].labels))
        comparison = replace(comparison, evidence=evidence)
        if folds is None:
            return comparison
        return replace(comparison, folds=(folds.before, folds.after), folds_interval=folds.interval)

    def _remarks_on_rows(self, compared: RowPair) -> list[Finding]:
        """Say why the compared scores are not those that the two versions print."""
        old, _ = self.sides()
        base = self.old.code.name
        remarks = []
        if self.on_base_split is not None and not self._has_own_test_rows():
            change = self.on_base_split.describe_change()
            text = f"Your file {change}, so it was compared on the split of {base}, not by its printed score"
            printed = self.present.first.scored.metric
            if printed.name == old.metric.name and printed.value is not None:
                text += f" of {rounded_as_printed(printed.value)}"
            if lost := self.on_base_split.lost:
                text += f". It lacks {counted(lost, 'test row')}, which both scores take from {base}"
            remarks.append(remark("other_rows", f"{text}."))
        if copies := len(old.test.labels) - len(compared[0].labels):
            text = (
                f"The compared scores are not the printed ones: they leave out {counted(copies, 'duplicated test row')}"
            )
            remarks.append(remark("other_rows", f"{text}."))
        return remarks

    def _has_own_test_rows(self) -> bool:
        """Whether the edit changes only training rows, and scores on the base's split what it prints."""
        old, new = self.sides()
        return len(old.test.labels) == len(new.test.labels) and new.has_same_predictions(self.present.first.scored)

    def _doubt_unprobed(self, judgement: EditVerdict) -> tuple[HoldoutVerdict, str]:
        """Return the verdict and its reason, but "unchecked" if the winner could not be probed for leaks.

        A leak only makes a score look better, so it cannot be why a version loses.
        """
        old, new = self.sides()
        if judgement.verdict == "better" and new.unprobed:
            return "unchecked", f"A leak cannot be ruled out in your file, because {new.unprobed}."
        if judgement.verdict == "worse" and old.unprobed:
            return "unchecked", f"A leak cannot be ruled out in {self.old.code.name}, because {old.unprobed}."
        return judgement.verdict, judgement.why

    def result(self, verdict: HoldoutVerdict, why: str, interval: tuple[float, float] | None = None) -> BaseComparison:
        """Return a comparison that has the scores as the two versions print them."""
        present = self.present
        old = self.old.known or ScoredRun()
        new = self.new.known or present.first.scored
        before, after = old.metric.value, new.metric.value
        findings: list[Finding] = []
        if why == SAME_PREDICTIONS and self.on_base_split is not None:
            after = before
            findings += self._remarks_on_rows((old.test, old.test))
        elif why == SAME_PREDICTIONS:  # also if one of the two is in percent
            before = after
        elif self.on_base_split is not None and new.metric.name == present.first.scored.metric.name:
            after = present.first.scored.metric.value
        if new.unprobed and new.metric.name and new.unprobed not in why:
            findings.append(not_run("label_leak", f"Not checked with false test labels, because {new.unprobed}"))
        score = present.checked.result.score
        evidence = Evidence(
            study="",
            experiment="",
            objective=new.metric.name,
            best=new.metric.best or "max",
            before=before or 0.0,
            after=after or 0.0,
            tried=0,
            holdout="on the test rows",
            holdout_before=before,
            holdout_after=after,
            holdout_uses=self._uses,
            interval=None if verdict == "unchecked" else interval,
            verdict=verdict,
            why=safe_line(why),
            confined=present.reruns.is_confined,
            holdout_best=new.metric.best,
            rows=score.rows if score else 0,
            is_ordered=new.is_ordered,
            subject="file",
            found=tuple(findings),
        )
        return BaseComparison(self.old.code.name, evidence, self.old.code.version, base_inputs=old.code.saved_inputs)
