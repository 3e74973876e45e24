"""Would the changed file evaluate otherwise than its study has? Then `check` would give it no verdict either.

Experiments keep the rows and the score of the study's opening, so only a run of the whole file can show this.
"""

from __future__ import annotations

from collections.abc import Callable

from hexdag_lab.judge.plain_files.rows.scorers import Scorer
from hexdag_lab.judge.plain_files.running.replay.whole_run import WholeRun
from hexdag_lab.judge.plain_files.source.printed_lines import PrintedLines, printed_lines

SPLITS_AGAIN = (
    "The changed file splits the rows again without a seed, so it would get other test rows. Split them only once."
)
OTHER_LABELS = "The changed file ends with a score of other test labels. Score only the labels that your file scores."
OTHER_NUMBER = "The printed score is no longer the value of the metric. Print the metric's value as it is."


def find_other_evaluation(changed: WholeRun, run_unchanged: Callable[[], WholeRun | None], scorer: Scorer) -> str:
    """Return how a change alters the evaluation, with the fix; else "". The user's code runs only if it may."""
    printed = _printed_by(changed, scorer)
    lines_in_doubt = set() if printed.with_score else set(printed.others)
    if not (changed.further_random_splits or changed.ends_with_other_labels or lines_in_doubt):
        return ""
    unchanged = run_unchanged()
    if unchanged is None:
        return ""
    if changed.further_random_splits > unchanged.further_random_splits:
        return SPLITS_AGAIN
    if changed.ends_with_other_labels and not unchanged.ends_with_other_labels:
        return OTHER_LABELS
    if not lines_in_doubt.isdisjoint(_printed_by(unchanged, scorer).with_score):
        return OTHER_NUMBER
    return ""


def _printed_by(run: WholeRun, scorer: Scorer) -> PrintedLines:
    deal = run.fit.deal
    is_mean_printed = (
        deal.first_test_rows is not None or deal.backtest is not None
    )  # and the study has only one part of it
    if run.predicted is None or is_mean_printed:
        return PrintedLines((), ())
    score = scorer.load()(run.predicted.labels, run.predicted.predictions)
    return printed_lines(run.printed.getvalue(), score)
