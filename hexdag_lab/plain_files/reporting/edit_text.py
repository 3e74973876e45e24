"""The words of the verdict on an edit, from which a report's text, its Markdown and its screens are made."""

from __future__ import annotations

from typing import NamedTuple

from ...core.base.safe_text import safe_line
from ...core.evidence.digits import rounded_as_printed, rounded_change, rounded_interval
from ...core.evidence.figures import HoldoutVerdict
from ...core.evidence.file_check import BaseComparison, MainScore
from ...core.evidence.finding import Finding, worst_first

_ANSWERS: dict[HoldoutVerdict, str] = {
    "better": "{} is {verdict}",
    "worse": "{} is {verdict}",
    "unclear": "{} has an unclear effect",
    "unchecked": "{} is unchecked",
}
_FIRST_LOOK = 2  #: versions that the test rows have scored at the first comparison


class EditText(NamedTuple):
    """What a report says about the comparison with its base.

    Attributes:
        version: The number of her file's present version; None if it has no history.
        subject: What the verdict is about, such as "Your edit".
        diff: The code against the base, as a unified diff.
        metric: What a screen calls the metric of the comparison; "" for its name in her code.
    """

    comparison: BaseComparison
    version: int | None = None
    subject: str = "Your edit"
    diff: str = ""
    metric: str = ""

    @property
    def verdict(self) -> HoldoutVerdict:
        """The verdict, in one word."""
        return self.comparison.evidence.verdict

    def headline(self, score: MainScore) -> str:
        """Return the answer, with both scores and the interval of their difference."""
        evidence = self.comparison.evidence
        if self.comparison.removed:
            answer = f"{self.subject} removes a mistake, so the old score was untrue"
        else:
            answer = _ANSWERS[self.verdict].format(self.subject, verdict=evidence.verdict_text)
        before, after = evidence.holdout_before, evidence.holdout_after
        if before is None or after is None:
            return safe_line(f"{answer}: {score.metric} {rounded_as_printed(score.value)} now")
        # The comparison keeps the metric of the base, even if she has put another one first.
        metric = self.metric or evidence.objective or score.metric
        text = f"{answer}: {metric} {rounded_change(before, after)}"
        if self.verdict == "unchecked":  # the two may be of other rows, and no difference is claimed
            return safe_line(text)
        text += f" on {score.rows:,} test rows"
        if evidence.repeats > 1:
            text += f", as means of {evidence.repeats} fits"
        return safe_line(text + _spell_interval(evidence.interval))

    @property
    def change(self) -> str:
        """Both test scores, with the interval of their difference; empty if one is missing."""
        evidence = self.comparison.evidence
        if evidence.holdout_before is None or evidence.holdout_after is None:
            return ""
        return rounded_change(evidence.holdout_before, evidence.holdout_after) + _spell_interval(evidence.interval)

    @property
    def against(self) -> str:
        """The two versions: "v3, against v2"."""
        if self.version is None:
            return safe_line(f"against {self.comparison.base}")
        return safe_line(f"v{self.version}, against {self.comparison.base}")

    @property
    def why(self) -> str:
        """Why the verdict is "unclear" or "unchecked"; else empty."""
        return safe_line(self.comparison.evidence.why)

    @property
    def findings(self) -> list[Finding]:
        """What else the comparison has to say, the worst first."""
        evidence = self.comparison.evidence
        told = (finding for finding in evidence.found if not finding.is_routine)
        return [finding for finding in worst_first(told) if evidence.why not in (str(finding), finding.text)]

    @property
    def figures(self) -> list[str]:
        """The difference on the folds, and how often the test rows have been used."""
        lines = []
        if self.comparison.folds is not None:
            change = rounded_change(*self.comparison.folds) + _spell_interval(self.comparison.folds_interval)
            lines.append(f"On folds of the training rows: {change}.")
        uses = self.comparison.evidence.holdout_uses
        if uses >= _FIRST_LOOK and self.verdict != "unchecked":
            lines.append(f"These test rows have scored {uses:,} versions.")
        return lines


def _spell_interval(interval: tuple[float, float] | None) -> str:
    if interval is None or interval[0] == interval[1]:
        return ""
    low, high = rounded_interval(*interval)
    return f" ({low} to {high})"
