"""`FirstAnswer`: what a check can say as soon as the file has run once, while further runs confirm it."""

from __future__ import annotations

from typing import TYPE_CHECKING, NamedTuple

from hexdag_lab.core.base.safe_text import safe_line
from hexdag_lab.core.base.wording import counted
from hexdag_lab.core.evidence.digits import rounded_as_printed
from hexdag_lab.core.evidence.file_check import MainScore
from hexdag_lab.core.evidence.finding import Finding, Reader, worst_first
from hexdag_lab.judge.plain_files.judging.summary import once_for_each_place
from hexdag_lab.judge.plain_files.judging.versions import BaseScore, VersionJudge

from .report_text import ReportText, spell_advice, spell_problem

if TYPE_CHECKING:
    from hexdag_lab.judge.plain_files.facts.result import CheckOutcome

BEING_CONFIRMED = "First answer, being confirmed"
NOT_CONFIRMED = "First answer, not confirmed"


class FirstAnswer(NamedTuple):
    """The score and the problems of one run. It has no verdict, and counts no check as passed.

    Attributes:
        score: None if the file scores nothing.
        problems: The failed findings, and then the warned ones.
        base: None without a base, or if the history has no score of it by this metric.
    """

    file: str
    score: MainScore | None
    problems: tuple[Finding, ...]
    base: BaseScore | None = None

    @property
    def text(self) -> ReportText:
        """The words of its problems."""
        return ReportText(self.file, self.score, self.problems, (), (), 0)

    def headline(self, state: str = BEING_CONFIRMED, metric: str = "") -> str:
        """Return both scores. `metric` is what a screen calls the metric, if not by its name in the code."""
        score = self.score
        if score is None:
            return safe_line(f"{state}: {self.file} runs, but no score was found")
        text = f"{state}: {metric or score.metric} {rounded_as_printed(score.value)} on {counted(score.rows, 'row')}"
        if self.base is not None:
            text += f"; {self.base.name} had {rounded_as_printed(self.base.value)}"
        return safe_line(text)

    def lines_after_interrupt(self, reader: Reader) -> list[str]:
        """Return all of it, as lines of any length."""
        lines = [self.headline(NOT_CONFIRMED)]
        for finding in self.text.problems:
            lines.append(spell_problem(finding, reader))
            if advice := spell_advice(finding, reader):
                lines.append(f"  {advice}")
        return lines


def first_answer(file: str, outcome: CheckOutcome, judge: VersionJudge) -> FirstAnswer:
    """Return what the run alone shows, beside the score that the history has of the base."""
    problems = worst_first(finding for finding in outcome.findings if finding.is_problem)
    base = None if outcome.score is None else judge.score_of_base(outcome.score.metric)
    return FirstAnswer(file, outcome.score, tuple(once_for_each_place(problems)), base)
