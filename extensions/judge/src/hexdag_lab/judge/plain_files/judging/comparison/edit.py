"""The verdict on an edit, and whether to keep it. Each step may end the comparison, so the cheap ones come first."""

from __future__ import annotations

from dataclasses import replace

from hexdag_lab.core.base.errors import Refused
from hexdag_lab.core.evidence.file_check import BaseComparison
from hexdag_lab.core.evidence.finding import Finding
from hexdag_lab.core.evidence.keep_rule import KeepReason
from hexdag_lab.core.evidence.verdict_rule import SAME_PREDICTIONS
from hexdag_lab.judge.plain_files.judging.first_stage import PlannedFile
from hexdag_lab.judge.plain_files.judging.version_runs.disturbed_runs import ScorePlaces
from hexdag_lab.judge.plain_files.judging.version_runs.process import DEPENDS_ON_LABELS, rows_of_folds
from hexdag_lab.judge.plain_files.judging.version_runs.scored_run import PredictedRows, ScoredRun, Stage
from hexdag_lab.judge.plain_files.rows.scorers import Scorer

from .evaluation import ENDS_WITH_3, has_edited_only_seeds, is_same_metric, is_same_random_model
from .mistakes import explain_loss, explain_mistake, fails_newly
from .pairing import pair_test_rows
from .probed_edit import EXPOSED_BY, MeasuredEdit, not_seen_gone, probe_edit
from .verdict import EditVerdict
from .version_pair import PairedVersions, Unchecked


class EditComparison:
    """The steps from a file and its base to the verdict.

    Attributes:
        is_behind_mistake: Whether only a mistake of the base keeps the file from a verdict, and the edit does not count
            as its removal. Then no later edit could get one against that base either.
    """

    def __init__(self, pair: PairedVersions) -> None:
        self._pair = pair
        self._first = pair.present.first
        self._planned = pair.present.plan_with_folds
        self._report = pair.present.report
        self._failed_probes: list[Finding] = []
        self._removed: tuple[Finding, ...] = ()
        self._unseen: Finding | None = None
        self.is_behind_mistake = False

    def run(self) -> BaseComparison:
        """Return the comparison. Whatever keeps it from a verdict makes that "unchecked"."""
        try:
            comparison = self._compare()
        except Unchecked as unchecked:
            comparison = self._pair.result("unchecked", str(unchecked))
        if self._fails_newly():
            return replace(comparison, keep_reason="failed_check")
        return replace(comparison, removed=self._removed)

    def _fails_newly(self) -> bool:
        old = self._pair.old.known
        new = self._pair.new.known
        if old is None or new is None or not old.metric.name:  # nothing shows that the mistake is new
            return False
        return fails_newly(old.failed, [*self._pair.failed_of_file(), *self._failed_probes])

    def _compare(self) -> BaseComparison:
        """Run both versions, rule out mistakes and leaks, and judge the edit, or raise `Unchecked`."""
        pair = self._pair
        pair.run_both()
        self._report(f"Comparing with {pair.old.code.name}")
        of_base, of_file = pair.mistakes()
        if of_base and not of_file:  # before the edit is said to have removed the mistake
            pair.until(pair.new, Stage.PROBED)
            self._look_for_exposure_of_base()
        self._require_no_mistake()
        self._require_no_new_error()
        if pair.old.code.uncompared:
            raise Unchecked(pair.old.code.uncompared)
        pair.require_same_evaluation()  # another evaluation ends it here, before the further runs

        self._report("Running with false test labels")
        pair.start(pair.new, Stage.REPEATED)
        is_same = pair.predict_alike()
        if not is_same:
            pair.start(pair.old, Stage.REPEATED if self._planned is None else Stage.FOLDED)
        has_leak = DEPENDS_ON_LABELS in pair.until(pair.new, Stage.PROBED).failed
        if has_leak or not is_same:
            pair.until(pair.old, Stage.PROBED)
        self._require_no_mistake()
        if is_same or pair.predict_alike():
            return self._judge_same_predictions()

        pair.until(pair.new, Stage.REPEATED)
        pair.until(pair.old, Stage.REPEATED)
        return self._judge()

    def _judge_same_predictions(self) -> BaseComparison:
        pair = self._pair
        old, new = pair.sides()
        if scorer := self._first.scorers.get(new.metric.name):  # it may still save another model
            self._require_passed_probes(scorer, pair.pair_test_rows(), places=None)
        comparison = pair.result("unclear", SAME_PREDICTIONS, interval=(0.0, 0.0))
        if has_edited_only_seeds((pair.old.code, old), (pair.new.code, new)):
            return replace(comparison, keep_reason="only_seed")
        return replace(comparison, keep_reason="same")

    def _judge(self) -> BaseComparison:
        """Require that the probes pass, then apply the verdict rule and add the reason to keep the edit or not."""
        paired = self._pair.paired_predictions()
        self._require_passed_probes(paired.scorer, self._pair.pair_test_rows(), self._first.places)
        self._require_saved_score()
        judgement = self._pair.apply_rule(paired._replace(folds=self._pair_folds()))
        comparison = self._pair.result_of(judgement, paired)
        if comparison.evidence.verdict == "unchecked":
            return comparison
        comparison = replace(comparison, keep_reason=self._keep_reason(judgement))
        if self._unseen is None or comparison.keep_reason not in ("better", "gain"):
            return comparison
        evidence = comparison.evidence
        return replace(comparison, evidence=replace(evidence, found=(*evidence.found, self._unseen)))

    def _keep_reason(self, judgement: EditVerdict) -> KeepReason | None:
        pair = self._pair
        old, new = pair.sides()
        if judgement.keep_reason == "gain" and new.unprobed:
            return "unprobed"
        # Fits without a seed differ by themselves, as after an edit of a plot's title.
        if judgement.keep_reason == "only_seed" and is_same_random_model((pair.old.code, old), (pair.new.code, new)):
            return "same"
        return judgement.keep_reason

    # -- what must hold

    def _require_no_mistake(self) -> None:
        """Raise `Unchecked` if the file or its base has a mistake that spoils its score."""
        pair = self._pair
        of_base, of_file = pair.mistakes()
        if of_file:
            finding = of_file[0]
            if finding == DEPENDS_ON_LABELS and (place := pair.find_changed_line("leak")) and not of_base:
                finding = replace(finding, text=f"{finding.text} ({place})")
            raise Unchecked(str(finding))
        if not of_base:
            return
        old, _ = pair.sides()
        reason = explain_mistake(pair.old.code.name, old.metric, of_base)
        if doubt := self._doubt_removal(of_base):
            self.is_behind_mistake = True
            raise Unchecked(f"{reason} {doubt}")
        self._removed = of_base
        raise Unchecked(reason)

    def _doubt_removal(self, mistakes: tuple[Finding, ...]) -> str:
        """Return why an edit without the mistakes of its base does not count as their removal; "" if it does."""
        pair = self._pair
        old, new = pair.sides()
        if DEPENDS_ON_LABELS in mistakes and new.unprobed:
            return f"{not_seen_gone(DEPENDS_ON_LABELS).text}, because {new.unprobed}."
        if self._unseen is not None:
            return f"{self._unseen.text}. If it is gone, keep this version anyway."
        before = pair_test_rows(old, new)
        if old.metric.name != new.metric.name and not is_same_metric(old.metric, new.metric):
            return f"Your file no longer computes {old.metric.name}. {ENDS_WITH_3}"
        if before == "labels":  # the base's honest score may be in other units
            return ""
        score = pair.present.checked.result.score
        return explain_loss(pair.old.code.name, mistakes, new.metric, score, has_same_rows=before != "rows")

    def _require_no_new_error(self) -> None:
        """Raise `Unchecked` if the edit breaks code below the score, so that it is not kept for its score."""
        old, _ = self._pair.sides()
        for statement, error in self._first.late_errors.items():
            if statement not in old.failing:
                raise Unchecked(f"Below the score, {error}. Fix that for a verdict.")

    def _look_for_exposure_of_base(self) -> None:
        """If a probe has found a leak in the base, probe the file too, to see whether the edit has removed it."""
        _, new = self._pair.sides()
        of_base, of_file = self._pair.mistakes()
        exposure = next((finding for finding in of_base if finding.check in EXPOSED_BY), None)
        if exposure is None or of_file:
            return
        scorer = self._first.scorers.get(new.metric.name)
        if scorer is None:
            self._unseen = not_seen_gone(exposure)
            return
        self._require_passed_probes(scorer, new.test, self._first.places)  # the rows need not be those of the base

    def _require_passed_probes(self, scorer: Scorer, before: PredictedRows, places: ScorePlaces | None) -> None:
        """Probe the edit against the base's predictions `before`, and raise `Unchecked` if a probe fails.

        Without `places`, only a disturbance that has exposed the base is tried.
        """
        pair = self._pair
        old, new = pair.sides()
        has_same_rows = pair.on_base_split is None
        is_first_score = has_same_rows and new.metric.name == self._first.scored.metric.name
        job = pair.new.job._replace(known=None)
        edit = MeasuredEdit(old, new, before.fits[0], scorer, job, places, is_first_score, has_same_rows)
        try:
            failure = probe_edit(edit, pair.old.code, pair.present.reruns)
        except Refused as refused:
            raise pair.explain(pair.new, refused) from None
        if failure is None:
            return
        if failure.state == "not_run":
            self._unseen = failure
            return
        self._failed_probes.append(failure)
        if failure.check in EXPOSED_BY:  # the next edit must not be compared with this score
            pair.new.known = new._replace(failed=(*new.failed, failure))
        raise Unchecked(str(failure))

    def _require_saved_score(self) -> None:
        """Raise `Unchecked` if the file saves another model than it scores. No probe sees it if the base does too."""
        for finding in self._pair.present.findings_of_plan("saved_model"):
            if finding.effect == "leak":
                raise Unchecked(str(finding))

    # -- the folds

    def _pair_folds(self) -> tuple[PredictedRows, PredictedRows] | None:
        """Return both versions' predictions on the same folds of the training rows, or None if there are none."""
        if self._planned is None or not self._pair.may_pair_folds:
            return None
        self._report("Scoring both on folds of the training rows")
        side = self._pair.new
        try:
            side.known = side.until(Stage.FOLDED) if side.job.folds else self._with_folds_of_study(self._planned)
            self._pair.old.until(Stage.FOLDED)
        except Refused:  # the rule then asks more of the test rows
            return None
        return self._pair.pair_folds()

    def _with_folds_of_study(self, planned: PlannedFile) -> ScoredRun:
        """Take the file's folds from the first stage, which predicts them anyway."""
        _, new = self._pair.sides()
        if new.stage >= Stage.FOLDED:
            return new
        rows = rows_of_folds(self._first.split_rows, planned.predicted_folds(lambda step: None))
        return new._replace(stage=Stage.FOLDED, folds=rows)
