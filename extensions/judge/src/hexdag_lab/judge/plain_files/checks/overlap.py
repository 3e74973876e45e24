"""Are test rows among the training rows too?

Duplicates in the data fail only if they change the score, and up to 0.5 % of the test rows are tolerated. The finding's
`honest_value` is the score without them.
"""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import suppress
from dataclasses import replace
from math import isfinite

import numpy as np

from hexdag_lab.core.dag.code.secrets import masked_code
from hexdag_lab.core.evidence.digits import rounded_as_printed
from hexdag_lab.core.evidence.finding import Finding, caution, doubt, failed, not_run, passed
from hexdag_lab.judge.plain_files.facts.checked_run import CheckedRun, leads_to
from hexdag_lab.judge.plain_files.facts.copies import Copies, RowComparison
from hexdag_lab.judge.plain_files.facts.result import FixHint
from hexdag_lab.judge.plain_files.facts.run_rows import rows_of, split_moment
from hexdag_lab.judge.plain_files.facts.sides import Sides
from hexdag_lab.judge.plain_files.rows.labels import Array, RowNumbers, are_equal, columns_like, length
from hexdag_lab.judge.plain_files.rows.tables import column_names
from hexdag_lab.judge.plain_files.running.first_run.choosing import ScoreCandidate
from hexdag_lab.judge.plain_files.running.first_run.planner import find_duplicates, resampling_above
from hexdag_lab.judge.plain_files.running.tracing.hooks import CallSite
from hexdag_lab.judge.plain_files.running.tracing.trace import Resampling, RunMoment

from .label_leak import FIX_ABOVE_SPLIT

MIN_RESCORED_ROWS = 5
MIN_DRAWN_SHARE = 0.05
DRAWS = 20
MIN_DEVIATIONS = 2.5  #: of the scores of as many random test rows, from which the copies have changed the score


def check(checked: CheckedRun) -> Iterator[Finding | FixHint]:
    """Fail rows that the code puts on both sides, and copies in the data that change the score."""
    rows = rows_of(checked)
    scores = [sides for sides in rows.held_out if sides.is_main or not sides.is_search]
    resampled: dict[CallSite, Finding | FixHint] = {}
    copied: list[Finding] = []
    can_tell = True
    if not any(sides.is_main for sides in scores) and (drawn := _above_study(checked, checked.chosen)):
        resampled[drawn.moment.site] = _report_resampling(checked, drawn)
    for sides in scores:
        comparison = RowComparison(sides, are_recoded=_are_recoded(checked, sides))
        can_tell &= comparison.can_tell
        copies = comparison.copies(rows.sources)
        split = split_moment(checked.trace, sides)
        if split is not None and (drawn := _find_resampling(checked, sides, split, copies)):
            resampled.setdefault(drawn.moment.site, _report_resampled_score(checked, sides, drawn, split, copies))
        elif copies is not None and _is_worth_measuring(sides, copied):
            place = checked.locate(sides.fit_site if split is None else split.site)
            copied.append(sides.weigh(_report_copies(sides, copies).at(place)))
    for call, finding in (*_resampled_test_rows(checked, scores), *_resampled_searches(checked, rows.held_out)):
        resampled.setdefault(call.moment.site, finding.at(checked.locate(call.moment.site)))
    yield from resampled.values()
    if copied:  # the same copies reach each of the file's scores
        worst = next((finding for finding in copied if finding.state == "failed"), copied[0])
        yield replace(worst, effect=copied[0].effect)
    elif not resampled and not can_tell:
        text = "Not checked for rows on both sides, because the test rows are encoded apart from the training rows"
        yield not_run("overlap", text, "transform them with the objects that were fitted on the training rows")
    elif not resampled and scores:
        yield passed("overlap", "Few or no test rows were found to be copies of training rows")
    elif not resampled:
        yield rows.missing("overlap", "for rows on both sides")


def find_copied_rows(checked: CheckedRun) -> Array:
    """Return for each test row of the main score whether the training rows have a copy of it.

    The result is empty if none has, and after a resampling, which also changes the other test rows."""
    rows = rows_of(checked)
    for sides in rows.held_out:
        if not sides.is_main:
            continue
        copies = RowComparison(sides, are_recoded=_are_recoded(checked, sides)).copies(rows.sources)
        if copies is None or any(_resampled_test_rows(checked, [sides])):
            break
        split = split_moment(checked.trace, sides)
        if split is None or _find_resampling(checked, sides, split, copies) is None:
            return copies.is_copy
    return np.zeros(0, bool)


def _resampled_test_rows(checked: CheckedRun, scores: list[Sides]) -> Iterator[tuple[Resampling, Finding]]:
    """Find a sampler that balances the test rows too. A bootstrap of them keeps the shares of the classes."""
    for sides in scores:
        if sides.fit is None or sides.test.division is not None or len(sides.test) == len(sides.train):
            continue
        for drawn in checked.trace.resamplings:
            is_of_test = drawn.method == "fit_resample" and drawn.rows == len(sides.test)
            if is_of_test and leads_to(checked, drawn.moment.clock, sides.clock):
                text = f"`{masked_code(drawn.moment.site.text)}` resamples the test rows, so they are not like new ones"
                yield drawn, sides.weigh(failed("overlap", text, "resample only the training rows"))


def _resampled_searches(checked: CheckedRun, held_out: list[Sides]) -> Iterator[tuple[Resampling, Finding]]:
    """Find a search on resampled rows whose best score the file reads. The test score is sound all the same."""
    for sides in held_out if "best_score_" in checked.run.file.text() else ():
        division = sides.test.division
        if sides.is_main or not sides.is_search or division is None:
            continue
        if drawn := resampling_above(checked.run, division.moment, division.rows, has_copies=False):
            code = masked_code(drawn.moment.site.text)
            text = f"`{code}` resamples above the folds of the search, so its best_score_ is not that of new rows"
            yield drawn, caution("overlap", text, "go by the test score, or resample within the search's pipeline")


def _are_recoded(checked: CheckedRun, sides: Sides) -> bool:
    """Whether a transformer is fitted on the test rows, or the model has made a matrix of its own by a formula."""
    if sides.fit is None:
        return False
    names = [column_names(side.features) for side in (sides.train, sides.test)]
    if all(hasattr(side.features, "columns") for side in (sides.train, sides.test)) and names[0] != names[1]:
        return True
    if len(sides.train) == len(sides.test):
        return False
    steps = (fit for fit in checked.trace.flow.fits if fit.clock < sides.clock and hasattr(fit.estimator, "transform"))
    of_test_rows = (fit for fit in steps if length(fit.features) == len(sides.test))
    # An encoder of the labels leaves the features as they are.
    of_features = (fit for fit in of_test_rows if not columns_like(fit.features, sides.test.labels))
    return any(leads_to(checked, fit.clock, sides.clock) for fit in of_features)


def _is_worth_measuring(sides: Sides, copied: list[Finding]) -> bool:
    """Whether to look for duplicates here. Once some are known, only a fitted model can show that they matter."""
    return not copied or (sides.fit is not None and all(finding.state != "failed" for finding in copied))


def _above_study(checked: CheckedRun, candidate: ScoreCandidate | None) -> Resampling | None:
    """Return the resampling above a score's split, if any, because of which a study would try no table."""
    if candidate is None or not checked.trace.resamplings:
        return None
    splitter = candidate.splitter
    has_copies = bool(find_duplicates(checked.trace, splitter))
    return resampling_above(checked.run, splitter.moment, len(splitter.labels), has_copies=has_copies)


def _report_resampled_score(
    checked: CheckedRun, sides: Sides, drawn: Resampling, split: RunMoment, copies: Copies | None
) -> Finding | FixHint:
    """Return the finding for rows that are resampled above the split, with a fix where one can be written."""
    is_copy = RowComparison(sides).is_equal if copies is None else copies.is_copy
    # Interpolated rows are no copies, so leaving copies out would not make that score true.
    honest_value = _score_without(sides, is_copy) if is_copy.mean() > MIN_DRAWN_SHARE else None
    finding = sides.weigh(replace(_report_resampling(checked, drawn), honest_value=honest_value))
    if drawn.method == "fit_resample" and sides.fit is not None:
        return FixHint(finding, "resample_below_split", (drawn.moment.site, split.site))
    return finding


def _find_resampling(checked: CheckedRun, sides: Sides, split: RunMoment, copies: Copies | None) -> Resampling | None:
    if drawn := _above_study(checked, sides.candidate):
        return drawn
    division = sides.test.division
    count = len(sides.train) + len(sides.test) if division is None else division.rows
    return resampling_above(checked.run, split, count, has_copies=copies is not None)


def _report_resampling(checked: CheckedRun, drawn: Resampling) -> Finding:
    site = drawn.moment.site
    text = f"`{masked_code(site.text)}` resamples above the split, so the test rows are not like new ones"
    return failed("overlap", text, FIX_ABOVE_SPLIT).at(checked.locate(site))


def _report_copies(sides: Sides, copies: Copies) -> Finding:
    """Return the finding for test rows that have duplicates among the training rows."""
    rows = f"{copies.count_rows:,} of the {len(sides.test):,} test rows"
    honest_value = _score_without(sides, copies.is_copy)
    if copies.are_made:
        text = f"The two sides overlap: {rows} are also training rows, as duplicates that your code makes"
        finding = failed("overlap", text, "split the table once, so that each row is on one side only")
    elif _changes_score(sides, copies.is_copy):
        text = f"The training rows have duplicates of {rows}, so the score is partly of rows that the model has seen"
        finding = failed("overlap", text, "drop the copies above the split, as with drop_duplicates()")
    else:
        text = f"The training rows have duplicates of {rows}, which can favour a model that memorises rows"
        finding = doubt("overlap", text, "if they are copies, drop them before the split")
    return replace(finding, honest_value=honest_value)


def _score_without(sides: Sides, is_copy: Array) -> float | None:
    """Return the score without the duplicated rows. None for a cross-validation, where one fold is not the mean."""
    evaluation = sides.evaluation
    if evaluation is None or sides.fit is None or (evaluation.candidate and len(evaluation.candidate.calls) > 1):
        return None
    return _score(sides, (evaluation.labels, evaluation.predictions), np.flatnonzero(~is_copy))


def _score(sides: Sides, scored: tuple[Array, Array], rows: RowNumbers) -> float | None:
    metric = sides.metric()
    if metric is None or len(rows) < MIN_RESCORED_ROWS:
        return None
    with suppress(Exception):  # the user's metric may need both classes
        value = float(metric(scored[0][rows], scored[1][rows]))
        return value if isfinite(value) else None
    return None


def _scored_arrays(sides: Sides) -> tuple[Array, Array] | None:
    """The labels and the predictions of the test rows. A cross-validation has to fit its last fold again."""
    evaluation = sides.evaluation
    if evaluation is None:
        return None
    repeat, division = evaluation.score.repeat, sides.test.division
    if repeat is not None and division is not None:
        pair = division.pairs[-1]
        calls = repeat.validation.score_calls(repeat.fit(pair), pair)
        return next((call.arguments for call in calls if call.metric == evaluation.score.call.metric), None)
    rows = slice(None) if len(evaluation.labels) == len(sides.test) else sides.test.rows
    return evaluation.labels[rows], evaluation.predictions[rows]


def _changes_score(sides: Sides, is_copy: Array) -> bool:
    """Whether leaving out the duplicated test rows worsens the score by more than chance would."""
    others = np.flatnonzero(~is_copy)
    if len(others) < MIN_RESCORED_ROWS:
        return True
    scored = _scored_arrays(sides)
    if scored is None or length(scored[0]) != len(is_copy):
        return False
    if is_copy.mean() > 0.5 and are_equal(scored[0][is_copy], scored[1][is_copy]):  # it has memorised them
        return True
    honest = _score(sides, scored, others)
    entropy = np.random.Generator(np.random.PCG64(0))
    draws = (_score(sides, scored, entropy.choice(len(is_copy), len(others), replace=False)) for _ in range(DRAWS))
    values = [value for value in draws if value is not None]
    if honest is None or len(values) < 2:
        return False
    whole = _score(sides, scored, np.arange(len(is_copy)))
    if whole is not None and rounded_as_printed(whole) == rounded_as_printed(honest):
        return False
    # The other rows may be copies of each other, and then vary as fewer rows would.
    deviation = np.std(values) * np.sqrt(len(others) / len(np.unique(sides.test.hashes[others])))
    candidate = sides.candidate
    change = honest - np.mean(values)
    if candidate and (change > 0) == (candidate.scorer.best == "max"):  # a copy never makes a row harder
        return False
    return bool(abs(change) > MIN_DEVIATIONS * deviation)
