"""The evidence for all kept edits together. The folds have chosen these, so only the test rows can prove their sum."""

from __future__ import annotations

from collections.abc import Iterable
from contextlib import suppress
from dataclasses import replace

from hexdag_lab.core.evidence.file_check import BaseComparison
from hexdag_lab.core.evidence.verdict_rule import SAME_PREDICTIONS
from hexdag_lab.judge.plain_files.judging.version_runs.scored_run import Stage

from .base import SeriesStart
from .version_pair import PairedVersions, PresentVersion, Unchecked

CHOSEN_ON_TEST_ROWS = (
    "Your file has no folds of its training rows, so the scored rows have chosen the kept edits. "
    "They cannot also prove them."
)


def compare_with_first(
    present: PresentVersion, starts: Iterable[SeriesStart], edit: BaseComparison
) -> BaseComparison | None:
    """Return the comparison with the earliest of some versions that has the file's evaluation and a true score."""
    for start in starts:
        # An edit that is taken back is one more look at the test rows, but is never counted as kept.
        looks = 1 + (start.kept_since if edit.keep else start.tried_since)
        with PairedVersions(present, start.code, needs_folds=False) as pair, suppress(Unchecked):
            total = _compare(pair, looks)
            if total.evidence.objective == edit.evidence.objective:
                return total
    return None


def _compare(pair: PairedVersions, looks: int) -> BaseComparison:
    """Run both versions, and judge the sum of the edits between them on the test rows alone."""
    pair.run_both()
    if pair.predict_alike():
        return pair.result("unclear", SAME_PREDICTIONS, interval=(0.0, 0.0))
    pair.start(pair.new, Stage.REPEATED)
    pair.until(pair.old, Stage.REPEATED)
    pair.until(pair.new, Stage.REPEATED)
    of_base, of_file = pair.mistakes()
    if of_base or of_file:
        raise Unchecked(str((*of_base, *of_file)[0]))
    paired = pair.paired_predictions()._replace(looks_at_total=looks)
    total = pair.result_of(pair.apply_rule(paired), paired)
    if pair.present.plan_with_folds is not None:
        return total
    return replace(total, evidence=replace(total.evidence, verdict="unclear", why=CHOSEN_ON_TEST_ROWS))
