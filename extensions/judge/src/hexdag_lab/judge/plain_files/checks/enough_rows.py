"""Are there enough test rows for a gain to show?"""

from __future__ import annotations

from collections.abc import Iterator

from hexdag_lab.core.evidence.digits import rounded, rounded_as_printed
from hexdag_lab.core.evidence.finding import Finding, caution, doubt, not_run, passed, remark
from hexdag_lab.judge.plain_files.facts.checked_run import CheckedRun
from hexdag_lab.judge.plain_files.facts.main_score import MeasuredScore, measure_main
from hexdag_lab.judge.plain_files.facts.uncertainty import count_rows
from hexdag_lab.judge.plain_files.rows.labels import codes_of
from hexdag_lab.scores.score import FEWEST_OF_A_CLASS

from .beats_guessing import score_guesses

CHECK = "enough_rows"
TOO_FEW_ROWS = 20  #: a verdict is then nearly always unclear
FEW_ROWS = 110  #: an accuracy must then rise by more than five points
LARGE_GAIN = 0.1  #: of a score of classes that is perfect at 1, as when few rows have the class that counts
NEAR_TO_PERFECT = 0.1  #: the share of a guess's distance from the perfect score that may be left
MORE_ROWS = "test on more rows, or score all of them by cross-validation"


def check(checked: CheckedRun) -> Iterator[Finding]:
    """Warn of a perfect score, and of rows on which only a large gain could show."""
    measured = measure_main(checked)
    if measured is None:
        yield not_run(CHECK, "The test rows were not counted, because no score was found")
        return
    if checked.chosen is not None:
        splitter = checked.chosen.splitter
        deciding = len(splitter.holdout.scored)
        if deciding < TOO_FEW_ROWS and not splitter.cv_strategy.is_ordered and not measured.is_perfect:
            text = f"Only {deciding} test rows decide, so expect an unclear verdict"
            if measured.uncertainty is not None:
                text += f": a gain below about {_spell_gain(measured)} cannot show"
            yield doubt(CHECK, text, "use more rows").at(checked.locate(measured.evaluation.score.moment.site))
            return
    finding = _judge(measured)
    yield finding.at(checked.locate(measured.evaluation.score.moment.site)) if finding.is_problem else finding


def _judge(measured: MeasuredScore) -> Finding:
    """Return a finding that says how large a gain the scored rows could show, and warns if they are too few."""
    count = count_rows(measured.evaluation)
    rows = f"{count:,} scored rows"
    if measured.is_perfect:
        text = f"The score is perfect, {rounded_as_printed(measured.value)} on {rows}, so no change can be better there"
        return caution(CHECK, text, "make sure that no feature gives the label away, and test on more or harder rows")
    uncertainty = measured.uncertainty
    if uncertainty is None:
        return _without_interval(measured, count)
    gain = _spell_gain(measured)
    are_few = count <= FEW_ROWS or _is_large(measured, uncertainty.visible_gain)
    if measured.perfect is not None and abs(measured.perfect - measured.value) < uncertainty.visible_gain:
        cause = "near to perfect" if _is_near_to_perfect(measured) else "uncertain"
        text = f"The score is so {cause} that {rows} can hardly show a gain: it would take about {gain}"
        return _too_few(text) if are_few else remark(CHECK, text, MORE_ROWS).changing_evaluation()
    if are_few:
        return _too_few(f"On {rows}, only a gain of about {gain} or more could show")
    text = f"The {rows} can show a gain of about {gain}"
    if uncertainty.sampled_rows:
        text += f". This and the interval are estimated from a sample of {uncertainty.sampled_rows:,}"
        return remark(CHECK, text)
    return passed(CHECK, text)


def _too_few(text: str) -> Finding:
    return caution(CHECK, text, MORE_ROWS).changing_evaluation()


def _is_near_to_perfect(measured: MeasuredScore) -> bool:
    """Whether the score is close to perfect compared with a guess, and does not just have a wide interval.

    A few large errors can also make the interval reach the perfect score.
    """
    if measured.scoring is None or measured.perfect is None:
        return False
    guessed = score_guesses(measured.evaluation, measured.scoring)
    if guessed is None:
        return False
    return abs(measured.perfect - measured.value) <= NEAR_TO_PERFECT * abs(measured.perfect - guessed)


def _without_interval(measured: MeasuredScore, count: int) -> Finding:
    """Judge a score that has no interval by its number of rows, and by that of its rarer class."""
    if count <= FEW_ROWS:
        return _too_few(f"On {count:,} scored rows, only a large gain could show")
    if measured.scoring is not None and measured.scoring.has_classes:
        codes = codes_of(measured.scoring.labels)
        rarer = min(int((codes != 0).sum()), int((codes == 0).sum()))
        if codes.max() <= 1 and rarer < FEWEST_OF_A_CLASS:
            text = f"Only {rarer} of the {count:,} scored rows have the rarer label, so only a large gain could show"
            return _too_few(text)
    return passed(CHECK, f"The score is of {count:,} rows. It has no interval, which would tell how large a gain shows")


def _is_large(measured: MeasuredScore, gain: float) -> bool:
    if measured.scoring is None or not measured.scoring.has_classes or measured.scoring.best == "min":
        return False
    return measured.perfect is not None and 0 < LARGE_GAIN * measured.perfect <= gain


def _spell_gain(measured: MeasuredScore) -> str:
    assert measured.uncertainty is not None
    gain = measured.uncertainty.visible_gain
    return rounded(gain, gain / 10)
