"""Which failed findings keep two versions from a verdict, and whether an edit has removed them."""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from dataclasses import replace

from hexdag_lab.core.evidence.digits import rounded_as_printed
from hexdag_lab.core.evidence.file_check import MainScore
from hexdag_lab.core.evidence.finding import Finding, first_mistake
from hexdag_lab.judge.plain_files.judging.version_runs.scored_run import MetricFacts

MAX_LOSS_WITHOUT_INTERVAL = 0.1  #: of the score


def find_mistakes(failed: Iterable[Finding], *, are_copies_left_out: bool) -> tuple[Finding, ...]:
    """Return those of a version's failed findings that concern the compared score."""
    of_score = (finding for finding in failed if finding.spoils_score)
    return tuple(finding for finding in of_score if not (are_copies_left_out and finding.check == "overlap"))


def fails_newly(old: Sequence[Finding], new: Iterable[Finding]) -> bool:
    """Return whether a check fails that the base passes. A slip in another score does not excuse one in this."""
    known = {finding.check for finding in old}
    of_score = {finding.check for finding in old if finding.spoils_score}
    return any(finding.check not in (of_score if finding.spoils_score else known) for finding in new)


def explain_mistake(base: str, metric: MetricFacts, mistakes: Sequence[Finding]) -> str:
    """Return why the score of a base cannot be compared."""
    finding = str(replace(mistakes[0], advice="", honest_value=None)).removesuffix(".")
    if first_mistake(mistakes, metric.value):
        return f"The score of {base} was untrue. {finding}."
    return f"The score of {base} had a mistake, which does not show in its digits. {finding}."


def explain_loss(
    base: str, mistakes: Sequence[Finding], metric: MetricFacts, score: MainScore | None, *, has_same_rows: bool
) -> str:
    """Return how the file scores clearly worse than the base would without its mistakes; "" if it does not."""
    honest_values = [finding.honest_value for finding in mistakes if finding.honest_value is not None]
    # What an unmeasured mistake is worth may be any amount.
    if len(honest_values) < len(mistakes) or metric.best is None or metric.value is None:
        return ""
    sign = 1 if metric.best == "max" else -1
    honest = min(honest_values, key=lambda value: sign * value)
    margin = MAX_LOSS_WITHOUT_INTERVAL * abs(honest)
    if score is not None and score.metric == metric.name and score.interval is not None:
        low, high = score.interval
        margin = (high - low) / 2
    if not has_same_rows:  # both scores have their own chance
        margin *= 2**0.5
    if not sign * (honest - metric.value) > margin:
        return ""
    return (
        f"That mistake is gone, but your file scores {rounded_as_printed(metric.value)}, where {base} without it "
        f"scores {rounded_as_printed(honest)}. Go back to {base}, and make the fix in an edit of its own."
    )
