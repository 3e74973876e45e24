"""The words of the verdict on an edit, from which a report's text, its Markdown and its screens are made."""

from __future__ import annotations

from typing import Literal, NamedTuple

from hexdag_lab.core.base.safe_text import safe_line
from hexdag_lab.core.evidence.cost_text import price_change, trade_off
from hexdag_lab.core.evidence.digits import rounded_change, rounded_interval
from hexdag_lab.core.evidence.figures import HoldoutVerdict, MeasuredInterval
from hexdag_lab.core.evidence.file_check import BaseComparison, MainScore
from hexdag_lab.core.evidence.finding import Finding, Reader, worst_first
from hexdag_lab.core.evidence.keep_rule import KeepReason
from hexdag_lab.core.evidence.row_text import MIN_TELLING_ROWS
from hexdag_lab.core.evidence.text import rows_name, uses_line
from hexdag_lab.core.evidence.verdict_rule import CONFIDENCE
from hexdag_lab.core.runs.metrics import better

EditOutcome = Literal["proven", "kept", "rejected", "open"]
"""What the answer comes to. A "kept" edit has no proven gain, and an "open" one is for the user to decide."""

OUTCOME_MARKS: dict[EditOutcome, str] = {"proven": "✓", "kept": "◐", "rejected": "✕", "open": "?"}
SEED_ADVICE = "A seed makes your score repeatable, but a lucky one is no better model. If you only added one, keep it."
_ANSWERS_OF_VERDICTS: dict[HoldoutVerdict, str] = {
    "better": "{} is {verdict}",
    "worse": "{} is {verdict}",
    "unclear": "{} has an unclear effect",
    "unchecked": "{} is unchecked",
}
_REASONS: dict[KeepReason, str] = {
    "better": "it is {verdict}",
    "gain": "the gain is not proven",
    "same": "it predicts the same",
    "failed_check": "a check fails",
    "only_seed": "only a seed has changed",
    "worse": "it is {verdict}",
    "few_rows": "it changes too few {units}",
    "no_gain": "it gains {amount}{where}",
    "unprobed": "a leak cannot be ruled out",
}
#: `keep` looks only at the score. Where the price has changed too, the answer has to weigh both.
_ANSWERS_IF_CHEAPER: dict[KeepReason, str] = {
    "better": "Keep it: it is better, and cheaper",
    "gain": "Keep it: it is cheaper, though its gain is not proven",
    "same": "Keep it: it scores the same, and is cheaper",
    "worse": "Take it back: it is cheaper, but worse",
    "few_rows": "Take it back, unless the saving is worth it",
    "no_gain": "Take it back, unless the saving is worth it",
}
_ANSWERS_IF_DEARER: dict[KeepReason, str] = {
    "better": "Keep it: it is better, but costs more",
    "gain": "Keep it, if an unproven gain is worth the price",
    "same": "It scores the same, but costs more",
    "worse": "Take it back: it is worse, and costs more",
    "few_rows": "Take it back: it costs more, and too few rows score differently to show a gain",
    "no_gain": "Take it back: it costs more, without a clear gain",
}


class EditText(NamedTuple):
    """What a report says about the comparison with its base.

    Attributes:
        version: The number of the file's present version; None if it has no history.
        subject: What the verdict is about, such as "Your edit".
        diff: The code against the base, as a unified diff.
        metric: What a screen calls the metric of the comparison; "" for its name in the user's code.
        is_accepted: Whether the history has accepted the present version.
        on_top_of: The version that was worse, and whose edit the file still has; None if there is none.
    """

    comparison: BaseComparison
    version: int | None = None
    subject: str = "Your edit"
    diff: str = ""
    metric: str = ""
    is_accepted: bool = False
    on_top_of: int | None = None

    @property
    def verdict(self) -> HoldoutVerdict:
        """The verdict, in one word."""
        return self.comparison.evidence.verdict

    # -- the answer

    @property
    def is_against_history(self) -> bool:
        """Whether the base is a version. The history says nothing about a branch or another file."""
        return self.version is not None and self.comparison.version is not None

    @property
    def is_kept_anyway(self) -> bool:
        """Whether the user has overruled a no, by accepting the version or by restoring it."""
        return self.comparison.keep is False and self.is_accepted and self.is_against_history

    @property
    def outcome(self) -> EditOutcome:
        """What the answer comes to."""
        comparison = self.comparison
        if comparison.keep_reason == "better":
            return "proven"
        if comparison.keep or comparison.removed or self.is_kept_anyway:
            return "kept"
        if comparison.keep is None or comparison.keep_reason == "only_seed":
            return "open"
        if self._has_no_proof_either_way and (self._is_cheaper or self._mends_more_of_few_rows):
            return "open"
        return "rejected"

    @property
    def _has_no_proof_either_way(self) -> bool:
        return self.comparison.keep_reason in ("few_rows", "no_gain")

    @property
    def _mends_more_of_few_rows(self) -> bool:
        changes = self.comparison.evidence.row_changes
        if changes is None or changes.mended <= changes.broken:
            return False
        return changes.compared < MIN_TELLING_ROWS or self.comparison.keep_reason == "few_rows"

    @property
    def _is_cheaper(self) -> bool:
        return price_change(self.comparison.evidence.row_changes) == "cheaper"

    def _answer_on_prompt(self, reason: KeepReason) -> str:
        """Return the answer where the score alone does not settle it; else ""."""
        if self._is_cheaper and reason in _ANSWERS_IF_CHEAPER:
            return "Kept anyway: it is cheaper" if self.is_kept_anyway else _ANSWERS_IF_CHEAPER[reason]
        if self.is_kept_anyway:
            return ""
        if self._has_no_proof_either_way and self._mends_more_of_few_rows:
            return "Take it back, unless the changed rows convince you"
        if price_change(self.comparison.evidence.row_changes) == "dearer":
            return _ANSWERS_IF_DEARER.get(reason, "")
        return ""

    @property
    def answer(self) -> str:
        """Whether to keep the edit, and why."""
        comparison = self.comparison
        if comparison.mistake_of_base:
            return "Keep it: it removes a mistake, so the old score was untrue"
        if comparison.removed:
            return "Keep it: it removes a mistake"
        if comparison.keep_reason is None:
            return _ANSWERS_OF_VERDICTS[self.verdict].format(self.subject, verdict=comparison.evidence.verdict_text)
        reason = self.reason
        if self._is_welcome_return:
            if comparison.returns_to == comparison.version:
                return f"You are back at {comparison.base}"
            return f"You are back at v{comparison.returns_to}: {reason}"
        if answer := self._answer_on_prompt(comparison.keep_reason):
            return answer
        if self.is_kept_anyway:
            return f"Kept anyway, although {reason}"
        if comparison.keep_reason == "only_seed":  # the user may have added it on our own advice
            return f"No gain: {reason}"
        if comparison.keep_reason == "gain":
            return f"Keep it; {reason}"
        return f"Keep it: {reason}" if comparison.keep else f"Take it back: {reason}"

    @property
    def _is_welcome_return(self) -> bool:
        """Whether the file has earlier code again, and may stay so. Then that is the answer."""
        comparison = self.comparison
        if comparison.returns_to is None or comparison.removed:
            return False
        return bool(comparison.keep) or self.is_kept_anyway

    @property
    def reason(self) -> str:
        """Why the edit should be kept, or why not, as a clause; empty if that cannot be told."""
        comparison = self.comparison
        if comparison.keep_reason is None:
            return ""
        evidence = comparison.evidence
        before, after = comparison.folds or (evidence.before, evidence.after)
        has_gained = after > before if evidence.best == "max" else after < before
        return _REASONS[comparison.keep_reason].format(
            verdict=evidence.verdict_text,
            amount="too little" if has_gained else "nothing",
            units="predictions" if evidence.row_changes is None else "rows",
            where="" if comparison.folds is None else " on the folds",
        )

    def metric_of(self, score: MainScore) -> str:
        """Return the metric that was compared: that of the base, even if the user has put another one first."""
        return safe_line(self.metric or self.comparison.evidence.objective or score.metric)

    @property
    def scores(self) -> str:
        """Both test scores; empty if one is missing."""
        evidence = self.comparison.evidence
        if evidence.holdout_before is None or evidence.holdout_after is None:
            return ""
        return rounded_change(evidence.holdout_before, evidence.holdout_after)

    @property
    def change(self) -> str:
        """Both test scores, with the interval of their difference; empty if one is missing."""
        return self.scores and self.scores + _in_brackets(self.comparison.evidence.interval)

    @property
    def against(self) -> str:
        """The two versions: "v3, against v2"."""
        if not self.is_against_history:
            return safe_line(f"against {self.comparison.base}")
        return safe_line(f"v{self.version}, against {self.comparison.base}")

    @property
    def versions_and_verdict(self) -> str:
        """The versions and the verdict in a few words: "v3, against v2 · verdict: unclear"."""
        return f"{self.against} · verdict: {self.verdict}"

    @property
    def since(self) -> str:
        """What all kept edits have gained: "Since v1: better, 0.837 → 0.873"; empty if that is not known."""
        if self.comparison.total is None or self.outcome == "rejected":  # its score will not stay
            return ""
        total = EditText(self.comparison.total)
        return safe_line(f"Since {total.comparison.base}: {total.comparison.evidence.verdict_text}, {total.scores}")

    # -- what stands behind it

    @property
    def why(self) -> str:
        """Why the verdict is "unclear" or "unchecked"; else empty."""
        return safe_line(self.comparison.evidence.why)

    @property
    def lead(self) -> str:
        """What must be read before the changed rows: why they prove nothing, or what the edit saves or costs."""
        if self.comparison.evidence.row_changes is None:
            return ""
        return self._why_unchecked or trade_off(self.comparison.evidence)

    @property
    def _why_unchecked(self) -> str:
        return self.why if self.verdict == "unchecked" and not self.comparison.removed else ""

    @property
    def notes(self) -> list[str]:
        """What the answer cannot be understood without."""
        comparison = self.comparison
        notes = [safe_line(finding.text) for finding in comparison.remarks_on_rows]
        if comparison.returns_to is not None and not self._is_welcome_return:
            notes.append(f"This is the code of v{comparison.returns_to} again.")
        if self.on_top_of is not None:
            notes.append(f"It still has the edit of v{self.on_top_of}, which was worse. The new one may help alone.")
        if self._why_unchecked and not self.lead:
            notes.append(self._why_unchecked)
        if comparison.keep_reason == "gain" and comparison.folds and not self._has_gained_on_test_rows:
            notes.append("It gains on folds of the training rows. Its loss on the test rows may be chance.")
        if comparison.keep_reason == "only_seed" and not self.is_kept_anyway:
            notes.append(SEED_ADVICE)
        return notes

    @property
    def _has_gained_on_test_rows(self) -> bool:
        evidence = self.comparison.evidence
        before = evidence.holdout_before or 0.0
        after = evidence.holdout_after or 0.0
        return after >= before if evidence.best == "max" else after <= before

    @property
    def findings(self) -> list[Finding]:
        """What else the comparison has to say, the worst first."""
        evidence = self.comparison.evidence
        told = (finding for finding in evidence.found if not finding.is_routine)
        told = (finding for finding in told if finding not in self.comparison.remarks_on_rows)  # these are notes
        return [finding for finding in worst_first(told) if evidence.why not in (str(finding), finding.text)]

    @property
    def intervals(self) -> list[MeasuredInterval]:
        """The intervals of the folds and of the test rows, as far as they were measured and have a width."""
        comparison, evidence = self.comparison, self.comparison.evidence
        before, after = evidence.holdout_before, evidence.holdout_after
        if self.verdict == "unchecked" or before is None or after is None:
            return []
        found = []
        if comparison.folds is not None and comparison.folds_interval is not None:
            found.append(MeasuredInterval("folds", *comparison.folds, comparison.folds_interval, CONFIDENCE))
        if evidence.interval is not None:
            found.append(MeasuredInterval(rows_name(evidence), before, after, evidence.interval, evidence.confidence))
        return [one for one in found if one.interval[0] != one.interval[1]]

    def figures(self, score: MainScore) -> list[str]:
        """Return the scores on the folds and on the test rows, with the verdict, in words."""
        comparison, evidence = self.comparison, self.comparison.evidence
        if self.verdict == "unchecked" or not self.change:
            return []
        lines = []
        if comparison.folds is not None:
            change = rounded_change(*comparison.folds) + _in_brackets(comparison.folds_interval)
            lines.append(f"On folds of the training rows: {change}.")
        fits = f", as means of {evidence.repeats} fits" if evidence.repeats > 1 else ""
        rows = f"{evidence.rows or score.rows:,} {rows_name(evidence)}"
        lines.append(f"On {rows}{fits}: {self.change}, {evidence.verdict_text}.")
        return lines

    @property
    def doubts(self) -> list[str]:
        """Why the test rows prove no more, and how often they have been used."""
        if self.verdict == "unchecked" or self.comparison.keep_reason in ("same", "only_seed"):
            return []
        return [line for line in (self.why, uses_line(self.comparison.evidence.holdout_uses)) if line]

    @property
    def legend(self) -> str:
        """How to read the figures."""
        evidence = self.comparison.evidence
        best = evidence.holdout_best
        parts = [] if best is None else [f"{better(best).capitalize()} is better."]
        if levels := [f"{100 * one.confidence:.3g} %" for one in self.intervals]:
            level = levels[0] if len(set(levels)) == 1 else " or ".join(levels)
            parts.append(f"Brackets hold the {level} interval of the change: if it includes 0, that may be chance.")
        if self.comparison.folds is not None:
            parts.append("The folds decide whether to keep an edit, and the test rows whether its gain is proven.")
        return " ".join(parts)

    # -- what to do

    @property
    def go_back_to(self) -> int | None:
        """The version to restore; None if the edit should stay, or if its base is not from the history."""
        if not self.is_against_history or self.is_kept_anyway:
            return None
        return self.comparison.go_back_to

    @property
    def to_accept(self) -> int | None:
        """The version that *Keep anyway* accepts; None if there is nothing to overrule."""
        if not self.is_against_history or self.is_accepted or self.outcome in ("proven", "kept"):
            return None
        return self.version

    def commands(self, history: str, reader: Reader) -> list[tuple[str, str]]:
        """Return the purpose and the text of each next step. `history` is the command or the call that opens it."""
        steps = (
            (f"To go back to v{self.go_back_to}", "restore", self.go_back_to),
            ("To keep it anyway", "accept", self.to_accept),
        )
        template = "{} --{} {}" if reader == "terminal" else "{}.{}({})"
        return [
            (purpose, safe_line(template.format(history, verb, number)))
            for purpose, verb, number in steps
            if history and number is not None
        ]


def _in_brackets(interval: tuple[float, float] | None) -> str:
    if interval is None or interval[0] == interval[1]:
        return ""
    low, high = rounded_interval(*interval)
    return f" ({low} to {high})"
