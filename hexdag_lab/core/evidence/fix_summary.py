"""`FixSummary`: what a proposal that fixes mistakes in a file has in place of a verdict."""

from __future__ import annotations

from hexdag_lab.core.base.codec import record
from hexdag_lab.core.base.safe_text import safe_line
from hexdag_lab.core.dag.cells import Prompts

from .digits import rounded_as_printed
from .finding import MARKS, Finding, Reader

NO_VERDICT = "A fix has no verdict: it removes mistakes, and may worsen the score."


@record
class FixSummary:
    """What the automatic fix of a file does. It may change the split or the metric, so the scores are not compared.

    Attributes:
        title: What it changes, in one line.
        findings: Those that it removes.
        metric: The name of the score.
        before: The score of the file; None if it has none.
        after: The score of the fixed file; None likewise.
        prompts: The numbers that the user saw beside the cells.
        remaining: The failed findings that it does not remove.
    """

    title: str
    findings: tuple[Finding, ...]
    metric: str = ""
    before: float | None = None
    after: float | None = None
    prompts: Prompts = ()
    remaining: tuple[Finding, ...] = ()

    @property
    def score_line(self) -> str:
        """Both scores: "f1_score 0.912 now, 0.846 with the fix". Empty if one is missing."""
        if self.before is None or self.after is None:
            return ""
        before = rounded_as_printed(self.before)
        after = rounded_as_printed(self.after)
        return safe_line(f"{self.metric} {before} now, {after} with the fix")

    def finding_lines(self, reader: Reader) -> list[str]:
        """Return a line for each finding that it removes, and for each failed one that it leaves."""
        removed = [_spell("Removes", finding, reader) for finding in self.findings]
        return removed + [_spell("Does not fix", finding, reader) for finding in self.remaining]

    def lines(self, reader: Reader) -> list[str]:
        """Return all that stands beside its diff."""
        return [line for line in (self.score_line, *self.finding_lines(reader), NO_VERDICT) if line]


def _spell(verb: str, finding: Finding, reader: Reader) -> str:
    line = f"{verb} {MARKS[finding.state]} {finding.text.removesuffix('.')}"
    place = finding.spell_place(reader)
    return safe_line(f"{line} ({place})" if place else line)
