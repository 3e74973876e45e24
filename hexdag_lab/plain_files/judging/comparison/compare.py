"""Compares her file with a base. Each step may end the comparison, so the cheap ones come first."""

from __future__ import annotations

from collections.abc import Mapping
from contextlib import ExitStack, suppress
from dataclasses import replace

from ....core.base.errors import Refused
from ....core.base.safe_text import safe_line
from ....core.evidence.evidence import Evidence
from ....core.evidence.figures import HoldoutVerdict
from ....core.evidence.file_check import BaseComparison
from ....core.evidence.finding import Finding, not_run
from ....core.evidence.verdict_rule import FIRST_USES, SAME_PREDICTIONS
from ....core.runs.metrics import Direction
from ...facts.variant import Variant
from ...rows.labels import are_equal
from ...rows.scorers import OwnScorer, Scorer
from ...source.bases.base_code import BaseCode
from ..first_stage import CheckedFile, PlannedFile, Reporter
from ..version_runs.disturbed_runs import ScorePlaces
from ..version_runs.process import DEPENDS_ON_LABELS, FirstScore, VersionJob, rows_of_folds
from ..version_runs.scored_run import PredictedRows, ScoredRun, Stage
from .base import Compared, EarlierChecks
from .changed_line import Aspect, find_changed_line
from .evaluation import OtherEvaluation, differ_only_in_seeds, is_same_metric, pair_evaluations
from .intervals import PairedPredictions, judge_with_library, send_judgement
from .kept_results import KeptResults
from .pairing import pair_folds, pair_test_rows
from .probed_edit import EXPOSED_BY, MeasuredEdit, probe_edit
from .verdict import EditVerdict
from .version_results import VersionResults


def compare(
    checked: CheckedFile,
    base: BaseCode | None,
    earlier: EarlierChecks,
    *,
    modules: Mapping[str, str] | None = None,
    report: Reporter | None = None,
) -> Compared:
    """Compare a file that has just run with a base. Whatever keeps it from a verdict makes that "unchecked".

    Args:
        checked: Her file. It must not be closed yet, and with a base, `check_file` must know that it `will_rerun`.
        base: None if there is none. Then this only identifies the test rows, and leaves their predictions.
        earlier: The history of the file.
        modules: Her modules, as the history has them; by default those that the run has imported.
        report: Gets the progress.
    """
    first = checked.first_score
    assert first is not None
    file = checked.request.file
    code = BaseCode(file.name, file.texts, {**(modules or {}), **checked.result.inputs.modules}, file.prompts)
    kept = KeptResults(checked, earlier)
    is_table_probed = _is_table_probed(checked) and not first.reads_twice
    scored = first.scored._replace(failed=checked.failed, is_table_probed=is_table_probed)
    if scored.is_table_probed and first.is_settled:  # as in most files, so it need not run again
        scored = scored._replace(stage=Stage.REPEATED)
    known = kept.get(code, scored.metric.name)
    if known is not None and known.stage >= scored.stage and known.has_same_predictions(scored):
        # She has gone back to an earlier version, or only edited a comment.
        probe_findings = [finding for finding in known.failed if _is_of_probe(finding)]
        scored = known._replace(failed=(*scored.failed, *probe_findings), code=scored.code)
    kept.keep(code, scored.metric.name, scored)
    uses = earlier.uses_of(first.use.test_rows, first.use.baseline)
    if base is None:
        return Compared(None, uses, kept.new)
    versions = max(FIRST_USES, uses.count)
    with ExitStack() as stack:
        comparison = _EditComparison(checked, first._replace(scored=scored), code, base, kept, stack, report)
        return Compared(comparison.run(versions), uses, kept.new)


def _is_of_probe(finding: Finding) -> bool:
    return finding == DEPENDS_ON_LABELS or finding.check in EXPOSED_BY


def _is_table_probed(checked: CheckedFile) -> bool:
    """Whether the plan of its study has hidden the test labels in all that the file reads."""
    if not isinstance(checked.study, PlannedFile):
        return False
    plan = checked.study.plan
    return bool(plan.table) and not any(finding.state == "failed" for finding in plan.findings)


class _Unchecked(Exception):
    """Ends a comparison with its reason."""


class _EditComparison:
    """One comparison of her file (`_new`) with its base (`_old`). Their processes end with the `stack`."""

    def __init__(
        self,
        checked: CheckedFile,
        first: FirstScore,
        code: BaseCode,
        base: BaseCode,
        kept: KeptResults,
        stack: ExitStack,
        report: Reporter | None,
    ) -> None:
        assert checked.reruns is not None
        self._checked = checked
        self._reruns = checked.reruns
        self._first = first
        self._kept = kept
        self._stack = stack
        self._report = report or (lambda step: None)
        self._planned = checked.study if isinstance(checked.study, PlannedFile) else None
        if self._planned is not None and self._planned.plan.is_cross_validated:
            self._planned = None  # all her rows are test rows, so none is left for further folds
        metric = first.scored.metric.name
        job = VersionJob(metric, first.call if checked.request.cell else "", first.draws)
        folds = 0 if self._planned is None else self._planned.plan.folds
        self._new = self._make_side(code, job._replace(known=first.scored))
        self._old = self._make_side(base, job._replace(known=kept.get(base, metric), folds=folds))

    def _make_side(self, code: BaseCode, job: VersionJob) -> VersionResults:
        return VersionResults(code, job, self._reruns, self._stack)

    def run(self, versions: int) -> BaseComparison:
        """Return the comparison, and keep what has been computed for it."""
        try:
            comparison = self._compare(versions)
        except _Unchecked as unchecked:
            comparison = self._result("unchecked", str(unchecked), versions)
        for side in (self._old, self._new):
            if side.known is not None:
                self._kept.keep(side.code, side.job.metric, side.known)
        return comparison

    def _until(self, side: VersionResults, stage: Stage) -> ScoredRun:
        try:
            return side.until(stage)
        except Refused as refused:
            raise self._explain(side, refused) from None

    def _start(self, side: VersionResults, stage: Stage) -> None:
        with suppress(Refused):  # `_until` says so, if it comes to that
            side.start(stage)

    def _explain(self, side: VersionResults, refused: Refused) -> _Unchecked:
        if refused.rule == "sandbox":
            cause = f"Both versions would have to run again, and there is no sandbox: {self._reruns.obstacle}"
            return _Unchecked(f"{cause}. To compare them, {refused.fix}.")
        if side is self._new:
            return _Unchecked(f"Your file has to run again for a verdict, but {refused.message}.")
        return _Unchecked(f"{side.code.name} does not run on today's data: {refused.message}. Choose another base.")

    # -- the steps

    def _compare(self, versions: int) -> BaseComparison:
        old, new = self._run_both()
        name = self._old.code.name
        self._report(f"Comparing with {name}")
        if not new.failed and old.failed:  # before the edit is said to have removed the mistake
            self._until(self._new, Stage.PROBED)
            self._look_for_exposure_of_base()
        self._require_no_failed_finding()
        self._require_no_new_error()
        self._pair_test_rows()  # another evaluation ends it here, before the further runs

        self._report("Running with false test labels")
        self._start(self._new, Stage.REPEATED)
        is_same = self._predict_alike()
        if not is_same:
            self._start(self._old, Stage.REPEATED if self._planned is None else Stage.FOLDED)
        self._until(self._new, Stage.PROBED)
        if not is_same:
            self._until(self._old, Stage.PROBED)
        self._require_no_failed_finding()
        if is_same or self._predict_alike():
            if scorer := self._first.scorers.get(new.metric.name):  # it may still save another model
                self._require_passed_probes(scorer, self._pair_test_rows(), places=None)
            return self._result("unclear", SAME_PREDICTIONS, versions, interval=(0.0, 0.0))

        self._until(self._new, Stage.REPEATED)
        self._until(self._old, Stage.REPEATED)
        return self._judge(versions)

    def _run_both(self) -> tuple[ScoredRun, ScoredRun]:
        new = self._until(self._new, Stage.RUN)
        name = self._old.code.name
        if not new.metric.name:
            cause = new.unprobed or "no predictions of it reach a metric"
            raise _Unchecked(f"Your file cannot be compared, because {cause}. Score them, as with accuracy_score.")
        self._report(f"Running {name}")
        if self._old.known is None and not new.failed:
            self._start(self._new, Stage.REPEATED)
        old = self._until(self._old, Stage.RUN)
        has_other_rows = not isinstance(pair_test_rows(old, new), PredictedRows)
        if has_other_rows and old.has_unseeded_rows and not self._old.has_run:  # it may yet be dealt hers
            self._old = self._make_side(self._old.code, self._old.job._replace(known=None))
            old = self._until(self._old, Stage.RUN)
        if not old.metric.name:
            raise _Unchecked(f"No score was found in {name}, so there is nothing to compare yours with.")
        if not is_same_metric(old.metric, new.metric) and old.metric.name in new.metric.others:
            new = self._take_metric(old.metric.name)
        return old, new

    def _take_metric(self, metric: str) -> ScoredRun:
        """Score her file by the metric of the base, which she has kept although she has put a new one first."""
        folds = self._old.job.folds
        job = self._new.job._replace(metric=metric, known=None, folds=folds)
        self._new = self._make_side(self._new.code, job)
        scored = self._until(self._new, Stage.RUN)
        if self._first.scored.failed:
            self._new.known = scored = scored._replace(failed=self._first.scored.failed)
        return scored

    def _sides(self) -> tuple[ScoredRun, ScoredRun]:
        assert self._old.known is not None
        assert self._new.known is not None
        return self._old.known, self._new.known

    def _find_changed_line(self, aspect: Aspect) -> str:
        old, new = self._sides()
        file = self._checked.request.file.name
        return find_changed_line(aspect, file, (self._old.code, old.code), (self._new.code, new.code))

    def _require_no_failed_finding(self) -> None:
        old, new = self._sides()
        if new.failed:
            finding = new.failed[0]
            if finding == DEPENDS_ON_LABELS and (place := self._find_changed_line("leak")) and not old.failed:
                finding = replace(finding, text=f"{finding.text} ({place})")
            raise _Unchecked(str(finding))
        if old.failed:
            finding = replace(old.failed[0], advice="", honest_value=None)
            raise _Unchecked(f"The score of {self._old.code.name} was untrue. {str(finding).removesuffix('.')}.")

    def _require_no_new_error(self) -> None:
        """An edit that breaks the code below the score must not be kept for its score."""
        old, _ = self._sides()
        for statement, error in self._first.late_errors.items():
            if statement not in old.failing:
                raise _Unchecked(f"Below the score, {error}. Fix that for a verdict.")

    def _pair_test_rows(self) -> PredictedRows:
        old, new = self._sides()
        before = pair_evaluations(old, new)
        if isinstance(before, OtherEvaluation):
            raise _Unchecked(before.spell(self._find_changed_line(before.aspect), self._old.code.name))
        return before

    def _predict_alike(self) -> bool:
        _, new = self._sides()
        before = self._pair_test_rows().fits
        after = new.test.fits
        return len(before) > 0 and len(after) > 0 and are_equal(before[0], after[0], tolerance=1e-9)

    def _pair_folds(self) -> tuple[PredictedRows, PredictedRows] | None:
        if self._planned is None:
            return None
        self._report("Scoring both on folds of the training rows")
        try:
            new = self._new.until(Stage.FOLDED) if self._new.job.folds else self._with_folds_of_study(self._planned)
            self._new.known = new
            return pair_folds(self._old.until(Stage.FOLDED), new)
        except Refused:  # the rule then asks more of the test rows
            return None

    def _with_folds_of_study(self, planned: PlannedFile) -> ScoredRun:
        """Take her file's folds from the first stage, which predicts them anyway."""
        _, new = self._sides()
        if new.stage >= Stage.FOLDED:
            return new
        rows = rows_of_folds(self._first.split_rows, planned.predicted_folds(lambda step: None))
        return new._replace(stage=Stage.FOLDED, folds=rows)

    def _judge(self, versions: int) -> BaseComparison:
        old, new = self._sides()
        scorer = self._first.scorers.get(new.metric.name)
        if scorer is None:
            raise _Unchecked(
                f"{new.metric.name} cannot be called on some of the rows, or has no direction, so the difference has "
                "no interval. Let it use only the labels and the predictions, or add a metric of scikit-learn."
            )
        self._require_passed_probes(scorer, self._pair_test_rows(), self._first.places)
        self._require_saved_score()
        paired = PairedPredictions(
            scorer=scorer,
            test=(self._pair_test_rows(), new.test),
            folds=None,
            is_ordered=new.is_ordered if len(new.test.groups) else old.is_ordered,
            is_mean_of_folds=new.metric.is_mean_of_folds,
            versions=versions,
            only_seeds=differ_only_in_seeds((self._old.code, old), (self._new.code, new)),
            too_short=self._why_too_short(),
        )
        judgement = self._judge_with_folds(paired)
        verdict = judgement.verdict
        why = judgement.why
        # A leak only makes a score look better, so it cannot be why its version loses.
        if verdict == "better" and new.unprobed:
            verdict = "unchecked"
            why = f"A leak cannot be ruled out in your file, because {new.unprobed}."
        if verdict == "worse" and old.unprobed:
            verdict = "unchecked"
            why = f"A leak cannot be ruled out in {self._old.code.name}, because {old.unprobed}."
        comparison = self._result(verdict, why, versions, interval=judgement.test.interval)
        return _with_figures(comparison, judgement, paired)

    def _look_for_exposure_of_base(self) -> None:
        old, new = self._sides()
        scorer = self._first.scorers.get(new.metric.name)
        is_exposed = any(finding.check in EXPOSED_BY for finding in old.failed)
        if is_exposed and scorer is not None and not new.failed:
            self._require_passed_probes(scorer, new.test, self._first.places)  # the rows need not be those of the base

    def _require_passed_probes(self, scorer: Scorer, before: PredictedRows, places: ScorePlaces | None) -> None:
        """`before` has the predictions of the base. Without `places`, only a disturbance that exposed it is tried."""
        old, new = self._sides()
        is_first_score = new.metric.name == self._first.scored.metric.name
        job = self._new.job._replace(known=None)
        edit = MeasuredEdit(old, new, before.fits[0], scorer, job, places, is_first_score)
        try:
            failure = probe_edit(edit, self._old.code, self._reruns)
        except Refused as refused:
            raise self._explain(self._new, refused) from None
        if failure is None:
            return
        if failure.check in EXPOSED_BY:  # the next edit must not be compared with this score
            self._new.known = new._replace(failed=(*new.failed, failure))
        raise _Unchecked(str(failure))

    def _require_saved_score(self) -> None:
        """If the base saves another model too, the probe has nothing to compare, but the plan knows."""
        for finding in self._findings_of_plan("saved_model"):
            if finding.effect == "leak":
                raise _Unchecked(str(finding))

    def _findings_of_plan(self, check: str) -> list[Finding]:
        study = self._checked.study
        findings = study.plan.findings if isinstance(study, PlannedFile) else ()
        return [finding for finding in findings if finding.check == check]

    def _why_too_short(self) -> str:
        return next((finding.text for finding in self._findings_of_plan("test_period")), "")

    def _judge_with_folds(self, paired: PairedPredictions) -> EditVerdict:
        """A clear loss is "worse" whatever the folds say, so it does not wait for them."""
        if self._planned is not None and self._has_lost(paired.scorer.best):
            judgement = self._apply_rule(paired._replace(awaits_folds=True))
            if judgement.verdict == "worse":
                return judgement
        return self._apply_rule(paired._replace(folds=self._pair_folds()))

    def _has_lost(self, best: Direction) -> bool:
        before, after = (scored.metric.value or 0.0 for scored in self._sides())
        return after < before if best == "max" else after > before

    def _apply_rule(self, paired: PairedPredictions) -> EditVerdict:
        try:
            if not isinstance(paired.scorer, OwnScorer):
                return judge_with_library(paired)
            with self._reruns.start(send_judgement, Variant(), paired) as process:
                judgement: EditVerdict = process.receive()
        except Refused as refused:
            raise _Unchecked(f"The difference has no interval: {refused.message}.") from None
        return judgement

    # -- the result

    def _result(
        self, verdict: HoldoutVerdict, why: str, versions: int, interval: tuple[float, float] | None = None
    ) -> BaseComparison:
        old = self._old.known or ScoredRun()
        new = self._new.known or self._first.scored
        before, after = old.metric.value, new.metric.value
        if why == SAME_PREDICTIONS:  # also if one of the two is in percent
            before = after
        findings: list[Finding] = []
        if new.unprobed and new.metric.name and new.unprobed not in why:
            findings.append(not_run("label_leak", f"Not checked with false test labels, because {new.unprobed}"))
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
            holdout_uses=versions,
            interval=None if verdict == "unchecked" else interval,
            verdict=verdict,
            why=safe_line(why),
            confined=self._reruns.is_confined,
            holdout_best=new.metric.best,
            rows=self._checked.result.score.rows if self._checked.result.score else 0,
            is_ordered=new.is_ordered,
            subject="file",
            found=tuple(findings),
        )
        base = self._old.code
        is_cleared = bool(new.metric.name) and not new.failed and new.stage >= Stage.PROBED
        return BaseComparison(base.name, evidence, base.version, removed=old.failed if is_cleared else ())


def _with_figures(comparison: BaseComparison, judgement: EditVerdict, paired: PairedPredictions) -> BaseComparison:
    test, folds = judgement.test, judgement.folds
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
    )
    if folds is None:
        return replace(comparison, evidence=evidence)
    return replace(comparison, evidence=evidence, folds=(folds.before, folds.after), folds_interval=folds.interval)
