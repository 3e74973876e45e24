"""The verdict on an edit of a file that calls a model. It rests on one pass of each version, and on the one rule."""

from __future__ import annotations

from collections.abc import Sequence
from contextlib import suppress
from dataclasses import replace
from typing import NamedTuple

from hexdag_lab.core.base.errors import Refused, SchemaError
from hexdag_lab.core.base.safe_text import safe_line
from hexdag_lab.core.dag.forms.seeds import dump_with_seeds, dump_without_seeds
from hexdag_lab.core.evidence.evidence import Evidence
from hexdag_lab.core.evidence.file_check import BaseComparison
from hexdag_lab.core.evidence.row_changes import RowChanges
from hexdag_lab.core.evidence.verdict_rule import FIRST_USES, SAME_PREDICTIONS
from hexdag_lab.core.runs.sandbox import MIN_DIFFERENCES
from hexdag_lab.core.studies.plan_parts import HoldoutUses
from hexdag_lab.judge.plain_files.judging.first_stage import CheckedFile, Reporter
from hexdag_lab.judge.plain_files.judging.version_runs.scored_run import MetricFacts
from hexdag_lab.judge.plain_files.prompts.asking import CallAllowance
from hexdag_lab.judge.plain_files.prompts.calls import cost_of
from hexdag_lab.judge.plain_files.prompts.figures import PairedRows, describe_changes, group_rows, pair_rows, values_of
from hexdag_lab.judge.plain_files.prompts.reading import ADD_SCORE
from hexdag_lab.judge.plain_files.prompts.rewording import is_only_reworded
from hexdag_lab.judge.plain_files.prompts.scored_pass import NAME_ROWS, ScoredPass
from hexdag_lab.judge.plain_files.source.bases.base_code import BaseCode

from .base import NO_SERIES, Compared, EarlierChecks, Series, SeriesStart
from .evaluation import OtherEvaluation
from .mistakes import explain_loss, explain_mistake, fails_newly
from .verdict import EditVerdict, PairedScores, judge

MAX_LEFT_OUT = 0.05  #: of the rows
MAX_TRIED_BASES = 3
#: If none of n rows differs, up to 3 in n of further rows may.
RULE_OF_THREE = 3
SAME_MARKS = "The answers differ, but each row scores the same."
CHECK_BOTH = "Check the file with that line before the edit, and after it: the recorded answers are used again."
SETTLE_GUESS = f"To settle it, {NAME_ROWS}. {CHECK_BOTH}"
CHOSEN_ON_THESE_ROWS = "These rows have chosen the kept edits, so they cannot also prove them."


class _JudgedPrompt(NamedTuple):
    comparison: BaseComparison
    has_same_evaluation: bool | None


def find_uses(scored: ScoredPass, earlier: EarlierChecks) -> HoldoutUses:
    """Return the uses of a file's rows. A model answers otherwise each time, so a fresh pass of old code is one too."""
    uses = earlier.uses_of(scored.rows_key(), scored.predictions_key())
    return replace(uses, count=max(uses.count, len(uses.predictions)))


def compare_prompts(
    checked: CheckedFile,
    base: BaseCode | None,
    earlier: EarlierChecks,
    *,
    series: Series = NO_SERIES,
    cost: float | None,
    report: Reporter | None,
) -> Compared:
    """Compare a file that calls a model with a base. `cost` limits the calls that this may make."""
    scored = checked.scored_pass
    uses = find_uses(scored, earlier) if isinstance(scored, ScoredPass) else HoldoutUses()
    if base is None:
        return Compared(None, uses, {})
    if not isinstance(scored, ScoredPass):
        why = f"Your file cannot be compared: {_as_sentence(scored)}"
        if scored is not None and scored.fix == ADD_SCORE:
            why += f" {CHECK_BOTH}"
        return Compared(BaseComparison(base.name, _evidence(None, None, why, FIRST_USES), base.version), uses, {})
    edit = PromptEdit(checked, scored, max(FIRST_USES, uses.count), cost, report or (lambda step: None))
    comparison, has_same_evaluation = edit.compare_with_fitting(series.accepted, base)
    if comparison.evidence.verdict != "unchecked":
        comparison = replace(comparison, total=edit.total(series.starts_for(comparison.version)))
    return Compared(replace(comparison, returns_to=series.returns_to), uses, {}, has_same_evaluation)


class PromptEdit:
    """The comparisons of one file with its earlier versions."""

    def __init__(
        self, checked: CheckedFile, scored: ScoredPass, uses: int, cost: float | None, report: Reporter
    ) -> None:
        assert checked.prompt_runs is not None
        self._checked = checked
        self._runs = checked.prompt_runs
        self._allowance = self._runs.allow(cost)
        self._uses = uses
        self._report = report
        self._new = self._with_failed_calls_asked_again(scored)

    def _with_failed_calls_asked_again(self, scored: ScoredPass) -> ScoredPass:
        failed = sum(row.failure == "transient" for row in scored.rows)
        if not 0 < failed <= len(scored.rows) / 2:  # with more, the server is down
            return scored
        self._report("Repeating the calls that have failed")
        with suppress(Refused):  # their rows are left out
            return self._runs.ask_again(scored, self._allowance)
        return scored

    def compare_with_fitting(self, accepted: Sequence[BaseCode], fallback: BaseCode) -> _JudgedPrompt:
        """Compare with the first accepted version that has the same rows and grader. Only the latest may cost money."""
        judged: dict[int | None, _JudgedPrompt] = {}
        for base in accepted[:MAX_TRIED_BASES]:
            is_latest = not judged
            judged[base.version] = self._compare(base, self._allowance if is_latest else None)
            has_same_evaluation = judged[base.version].has_same_evaluation
            if has_same_evaluation or (is_latest and has_same_evaluation is None):
                return judged[base.version]
        return judged.get(fallback.version) or self._compare(fallback, self._allowance)

    def total(self, starts: Sequence[SeriesStart]) -> BaseComparison | None:
        """Return both scores of the series, if the answers of its first version are still recorded."""
        for start in starts[:MAX_TRIED_BASES]:
            total = self._compare(start.code, None).comparison
            if total.evidence.verdict != "unchecked":
                evidence = replace(total.evidence, verdict="unclear", why=CHOSEN_ON_THESE_ROWS, row_changes=None)
                return BaseComparison(total.base, evidence, total.version)
        return None

    def _compare(self, base: BaseCode, allowance: CallAllowance | None) -> _JudgedPrompt:
        """Run the base on its recorded answers, and judge the edit, or say why it stays unchecked."""
        new = self._new

        def unchecked(old: ScoredPass | None, why: str) -> BaseComparison:
            evidence = replace(_evidence(old, new, why, self._uses), row_changes=self._costs(old))
            return BaseComparison(base.name, evidence, base.version)

        if why := _explain_left_out(sum(row.failure == "transient" for row in new.rows), len(new.rows)):
            return self._until_next_check(unchecked(None, why))
        self._report(f"Running {base.name} on its recorded answers")
        try:
            old = self._runs.read_base(base, new, allowance)
        except Refused as refused:
            if refused.rule in ("cost", "sandbox"):
                return self._until_next_check(unchecked(None, _as_sentence(refused)))
            advice = "Go on from this version" if refused.rule == "no-rows" else "Choose another base"
            why = f"{base.name} cannot be compared: {refused.message}. {advice}."
            return _JudgedPrompt(unchecked(None, why), False)
        of_base, of_file = ([finding for finding in side.findings if finding.spoils_score] for side in (old, new))
        paired = pair_rows(old, new)
        other = _other_evaluation(old, new, paired, base.name)
        if of_file:
            comparison = unchecked(old, str(of_file[0]))
            if fails_newly(of_base, of_file):
                return _JudgedPrompt(replace(comparison, keep_reason="failed_check"), True)
            return _JudgedPrompt(comparison, not other)
        if of_base:
            of_old = MetricFacts()._replace(value=old.value)
            of_new = MetricFacts()._replace(name=new.name.metric, value=new.value, best=new.best)
            score = self._checked.result.score
            loss = explain_loss(base.name, of_base, of_new, score, has_same_rows=paired is not None)
            comparison = unchecked(old, f"{explain_mistake(base.name, of_old, of_base)} {loss}".strip())
            return _JudgedPrompt(replace(comparison, removed=() if loss else tuple(of_base)), True)
        if other or paired is None:
            return _JudgedPrompt(unchecked(old, other), False)
        if base.uncompared:
            return _JudgedPrompt(unchecked(old, base.uncompared), True)
        if why := _explain_left_out(paired.left_out, len(paired.numbers) + paired.left_out):
            return self._until_next_check(unchecked(old, why))
        try:
            return _JudgedPrompt(self._judge(base, old, paired), True)
        except SchemaError as error:  # the metric does not take what one side predicts
            return _JudgedPrompt(unchecked(old, f"The difference has no interval: {error}."), True)

    def _until_next_check(self, comparison: BaseComparison) -> _JudgedPrompt:
        """Return a result that is not reused, since the server or the limit may be another at the next check."""
        self._checked.sources = None
        return _JudgedPrompt(comparison, None)

    def _costs(self, old: ScoredPass | None) -> RowChanges:
        models = self._runs.table.models
        before = None if old is None else cost_of(old.paid_calls(), models)
        return RowChanges(before=before, after=cost_of(self._new.paid_calls(), models))

    def _judge(self, base: BaseCode, old: ScoredPass, paired: PairedRows) -> BaseComparison:
        """Apply the verdict rule to the paired rows of both versions, and return the evidence."""
        new = self._new
        groups = group_rows([paired.before, paired.after])
        judgement = judge_passes(old, new, paired, uses=self._uses, only_seeds=self._differs_only_in_seeds(base))
        evidence = replace(
            _evidence(old, new, judgement.why, self._uses),
            verdict=judgement.verdict,
            before=judgement.test.before,
            after=judgement.test.after,
            holdout_before=judgement.test.before,
            holdout_after=judgement.test.after,
            interval=None if judgement.verdict == "unchecked" else judgement.test.interval,
            confidence=judgement.confidence,
            rows=len(groups),
            groups=len(set(groups)) if len(set(groups)) < len(groups) else None,
            row_changes=describe_changes(old, new, paired, self._runs.table.models),
        )
        return BaseComparison(base.name, evidence, base.version, keep_reason=judgement.keep_reason)

    def _differs_only_in_seeds(self, base: BaseCode) -> bool:
        if base.settings and not base.has_only_other_seeds:
            return False
        modules = self._checked.result.inputs.modules
        old = [*(base.modules.get(path, text) for path, text in modules.items()), *base.cells.values()]
        new = [*modules.values(), *self._checked.request.file.texts.values()]
        if not dump_without_seeds(old) or dump_without_seeds(old) != dump_without_seeds(new):
            return False
        return base.has_only_other_seeds or dump_with_seeds(old) != dump_with_seeds(new)


def judge_passes(
    old: ScoredPass, new: ScoredPass, paired: PairedRows, *, uses: int = FIRST_USES, only_seeds: bool = False
) -> EditVerdict:
    """Return the verdict on two passes with the same rows and grader. Raises `SchemaError` if the metric fails."""
    groups = group_rows([paired.before, paired.after])
    before = values_of(old, paired.before, groups, new.scale)
    after = values_of(new, paired.after, groups)
    judgement = judge(PairedScores([before], [after]), best=new.best, versions=uses, only_seeds=only_seeds)
    judgement = _allow_for_unseen_rows(judgement, old, new, paired)
    if only_seeds and judgement.keep_reason == "same":
        return judgement._replace(keep_reason="only_seed")
    return _doubt_guesses(judgement, old, new, paired)


def _other_evaluation(old: ScoredPass, new: ScoredPass, paired: PairedRows | None, base: str) -> str:
    """Return why the two scores cannot be compared; "" if they can."""
    if paired is None and not _have_sure_rows(old, new):
        return _explain_guess("rows", old, new, base)
    if paired is None:
        counts = [len(side.scored_rows) for side in (old, new)]
        detail = "" if counts[0] == counts[1] else f"from {counts[0]:,} to {counts[1]:,}"
        return OtherEvaluation("rows", "The scored rows have changed", detail).spell("", base)
    labels = [(before.label, after.label) for before, after in zip(paired.before, paired.after, strict=True)]
    if any(str(before) != str(after) for before, after in labels if before is not None and after is not None):
        if not _have_sure_labels(old, new):
            return _explain_guess("labels", old, new, base)
        return OtherEvaluation("labels", "The labels have changed").spell("", base)
    metrics = [(side.best, side.scorer and (side.scorer.name, side.scorer.keywords)) for side in (old, new)]
    if metrics[0] != metrics[1]:
        detail = "" if old.name.metric == new.name.metric else f"from {old.name.metric} to {new.name.metric}"
        return OtherEvaluation("metric", "The metric has changed", detail).spell("", base)
    if (place := new.grader.difference(old.grader)) is None:
        return ""
    grader = "the code and the requests that see a row's label"
    if not (old.is_probed and new.is_probed):
        grader = "all that reads the answers, since the labels could not be followed"
    return OtherEvaluation("metric", f"The grader has changed, which is {grader}").spell(str(place), base)


def _have_sure_rows(old: ScoredPass, new: ScoredPass) -> bool:
    """Whether both passes surely have their rows right. Two guesses without a common row may both be wrong.

    They may be the prompts themselves, or two columns of the same rows.
    """
    if old.has_named_rows and new.has_named_rows:
        return True
    are_borne_out = all(side.is_probed and not side.doubt for side in (old, new))
    return are_borne_out and not {row.input for row in old.rows}.isdisjoint(row.input for row in new.rows)


def _have_sure_labels(old: ScoredPass, new: ScoredPass) -> bool:
    """Whether both passes surely have their labels from the same column. Other answers can mislead our guess."""
    if all(side.has_named_rows and side.has_named_labels for side in (old, new)):
        return True
    return old.label_keys is not None and old.label_keys == new.label_keys


def _explain_guess(subject: str, old: ScoredPass, new: ScoredPass, base: str) -> str:
    reason = f"The {subject} of {base} were only guessed, and could not be matched with those of your file."
    if not new.has_named_rows:
        return f"{reason} {SETTLE_GUESS}"
    if not old.has_named_rows:
        return f"{reason} Your file now names its rows, so go on from here."
    return f"{reason} To name them, call `hx.score(accuracy_score, labels, predictions, row=texts)` in both versions."


def _explain_left_out(left_out: int, count: int) -> str:
    if left_out <= MAX_LEFT_OUT * count:
        return ""
    return (
        f"The calls for {left_out:,} of {count:,} rows have failed, and a verdict may leave out only "
        f"{100 * MAX_LEFT_OUT:.0f} %. Check again when the server answers: only the failed calls are sent."
    )


def _allow_for_unseen_rows(judgement: EditVerdict, old: ScoredPass, new: ScoredPass, paired: PairedRows) -> EditVerdict:
    """Widen the interval if few rows differ, since another model may do worse than these can show."""
    requests = [{call.digest for call in side.own_calls()} for side in (old, new)]
    pairs = list(zip(paired.before, paired.after, strict=True))
    differing = sum(before.mark != after.mark for before, after in pairs)
    if requests[0] == requests[1] or judgement.test.interval is None or differing >= MIN_DIFFERENCES:
        return judgement
    marks = [row.mark or 0.0 for row in (*paired.before, *paired.after)]
    margin = new.scale * max(1.0, max(marks) - min(marks)) * min(1.0, RULE_OF_THREE / len(pairs))
    change = judgement.test.after - judgement.test.before
    low, high = judgement.test.interval
    test = judgement.test._replace(interval=(min(low, change - margin), max(high, change + margin)))
    has_other_answers = any(before.prediction != after.prediction for before, after in pairs)
    why = SAME_MARKS if judgement.why == SAME_PREDICTIONS and has_other_answers else judgement.why
    return judgement._replace(test=test, why=why)


def _doubt_guesses(judgement: EditVerdict, old: ScoredPass, new: ScoredPass, paired: PairedRows) -> EditVerdict:
    """Withhold a verdict that a wrong guess may have caused."""
    has_other_answers = [row.answer for row in old.rows] != [row.answer for row in new.rows]
    if new.doubt and judgement.verdict == "unclear" and has_other_answers:
        return _unchecked(judgement, f"{new.doubt}. {SETTLE_GUESS}")
    # A judge needs no labels. Without one, they exist, and may have reached the prompt.
    if new.is_probed or new.judge_calls or judgement.keep_reason not in ("better", "gain"):
        return judgement
    if not (new.has_named_rows or new.has_named_labels):
        return _unchecked(judgement, f"The check could not tell which values are the labels. {SETTLE_GUESS}")
    if is_only_reworded(old, new, paired):
        return judgement
    why = (
        "The labels could not be followed, so only an edit that rewords all requests alike gets a verdict. For any "
        "other, keep each row's text and its label in one record, and compare the answer with that label."
    )
    return _unchecked(judgement, why)


def _unchecked(judgement: EditVerdict, why: str) -> EditVerdict:
    return judgement._replace(verdict="unchecked", why=why, keep_reason=None)


def _as_sentence(refused: Refused | None) -> str:
    assert refused is not None
    return f"{refused.message}. For a verdict, {refused.fix}." if refused.fix else f"{refused.message}."


def _evidence(old: ScoredPass | None, new: ScoredPass | None, why: str, uses: int) -> Evidence:
    """Return an "unchecked" one, with the scores as the two versions print them."""
    before = None if old is None else old.value
    after = None if new is None else new.value
    return Evidence(
        study="",
        experiment="",
        objective="" if new is None else new.name.metric,
        best="max" if new is None else new.best,
        before=before or 0.0,
        after=after or 0.0,
        tried=0,
        holdout="on the test rows",
        holdout_before=before,
        holdout_after=after,
        holdout_uses=uses,
        why=safe_line(why),
        holdout_best=None if new is None else new.best,
        rows=0 if new is None else len(new.scored_rows),
        subject="file",
        row_changes=RowChanges(),
    )
