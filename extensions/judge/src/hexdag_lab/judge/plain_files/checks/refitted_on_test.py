"""Is a scaler, an encoder or a vectorizer fitted anew on the test rows?

The check also fails if each side is scaled or encoded separately by hand, or only one of them.
"""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import replace
from typing import NamedTuple

from hexdag_lab.core.evidence.finding import Finding, failed, not_run, passed, remark
from hexdag_lab.judge.plain_files.facts.checked_run import CheckedRun, SeenEvaluation
from hexdag_lab.judge.plain_files.facts.merging import distinct
from hexdag_lab.judge.plain_files.facts.other_units import find_other_units
from hexdag_lab.judge.plain_files.facts.result import FixHint
from hexdag_lab.judge.plain_files.facts.run_rows import rows_of
from hexdag_lab.judge.plain_files.facts.transformer_flow import (
    Transform,
    TransformerFlow,
    fitted_afresh,
    input_columns,
    is_stateless,
)
from hexdag_lab.judge.plain_files.rows.labels import as_array, length
from hexdag_lab.judge.plain_files.running.tracing.data_flow import SeenFit

CHECK = "refitted_on_test"
ADVICE = "use transform on the test rows, with the object that was fitted on the training rows"
MAX_NAMED_COLUMNS = 3  #: a scaler of all the features is not about columns


class Refit(NamedTuple):
    """A fit on test rows, the fits on other rows that it may repeat, and the calls that transform the test rows."""

    fit: SeenFit
    firsts: list[SeenFit]
    transforms: list[Transform]


def check(checked: CheckedRun) -> Iterator[Finding | FixHint]:
    """Fail if a model gets its test rows from another fit of a transformer than its training rows."""
    if checked.main is None and not rows_of(checked).sides:
        yield rows_of(checked).missing(CHECK, "whether a transformer is fitted on test rows")
        return
    flow = TransformerFlow(checked.trace.flow)
    # A refit takes two fits of the same kind of transformer.
    has_twins = len({type(fit.estimator) for fit in flow.fits}) < len(flow.fits)
    # The turns of a loop run the same lines, so its last one is enough.
    followed = {
        evaluation.score.sites: evaluation
        for evaluation in checked.evaluations
        if evaluation.use is not None and evaluation.fit is not None
    }
    if has_twins and not followed and not any(evaluation.score.validation for evaluation in checked.evaluations):
        yield not_run(CHECK, "Not checked whether a transformer is fitted on test rows, because those were not found")
        return
    refits: dict[int, Refit] = {}
    if has_twins:
        refits = {refit.fit.clock: refit for evaluation in followed.values() for refit in _refits(flow, evaluation)}
    changes = {clock: [_changes_values(flow, refit, one) for one in refit.firsts] for clock, refit in refits.items()}
    harmful = [refit for clock, refit in refits.items() if all(changes[clock])]
    by_site: dict[object, list[Refit]] = {}
    for refit in harmful:
        by_site.setdefault(refit.fit.site, []).append(refit)
    for at_site in by_site.values():
        yield _failure(checked, flow, at_site)
    if harmful:
        return
    if others := distinct(list(find_other_units(checked))):
        yield from others
        return
    if learning := [refit.fit for refit in refits.values() if not is_stateless(refit.fit)]:
        name = type(learning[0].estimator).__name__
        place = checked.locate(learning[0].site)
        if False in changes[learning[0].clock]:
            text = f"{name} is fitted again on the test rows. That changes nothing here, but it may with other rows"
            yield remark(CHECK, text, ADVICE).at(place)
        else:
            text = f"{name} is fitted again on the test rows, and what that changes could not be measured"
            yield not_run(CHECK, text, ADVICE).at(place)
    else:
        yield passed(CHECK, "No transformer was found that is fitted again on the test rows")


def _refits(flow: TransformerFlow, evaluation: SeenEvaluation) -> Iterator[Refit]:
    """Yield each transformer that is fitted again on the test rows, with its fits on the training rows."""
    use, model = evaluation.use, evaluation.fit
    assert use is not None
    assert model is not None
    before_model = flow.latest_fits(model.clock)
    for fit in flow.latest_fits(evaluation.score.moment.clock):
        if fit is model or length(fit.features) != length(use.features):
            continue
        firsts = [first for first in before_model if _is_repeated_by(flow, first, fit)]
        own = [call for call in flow.transforms_after(fit) if flow.have_same_values(call.features, fit.features)]
        for test, train in ((use.features, model.features), (evaluation.labels, model.labels)) if firsts else ():
            scored = [call for call in own if flow.reaches(call, test)]
            # If the model was trained on what this fit gives, it is no second fit.
            if scored and not flow.feeds(fit, train):
                yield Refit(fit, [first for first in firsts if flow.feeds(first, train)] or firsts, scored)


def _is_repeated_by(flow: TransformerFlow, first: SeenFit, refit: SeenFit) -> bool:
    """Whether two fits are of the same kind and columns, on other rows. One encoder often serves several columns."""
    if type(first.estimator) is not type(refit.estimator):
        return False
    names = input_columns(first), input_columns(refit)
    if all(names) and names[0] != names[1]:
        return False
    widths = {getattr(fit.features, "shape", (0,))[1:] for fit in (first, refit)}
    return len(widths) == 1 and not flow.have_same_values(first.features, refit.features)


def _changes_values(flow: TransformerFlow, refit: Refit, first: SeenFit) -> bool | None:
    """Whether the first fit would have given the test rows other values; None if that cannot be told."""
    output = refit.transforms[0].output
    try:
        honest = fitted_afresh(first, first.features, first.labels).transform(refit.fit.features)
    except Exception:  # the test rows have a new category, or it is a user-defined class that cannot be cloned
        return _gives_other_codes(refit.transforms[0], first)
    return not flow.have_same_values(honest, output)


def _gives_other_codes(test: Transform, first: SeenFit) -> bool | None:
    if first.output is None or hasattr(first.output, "tocsr") or hasattr(test.output, "tocsr"):
        return None
    codes = dict(_pairs(first))
    differences = [codes[value] != code for value, code in _pairs(test) if value in codes]
    return any(differences) if differences else None


def _pairs(call: Transform) -> Iterator[tuple[str, str]]:
    return zip(map(str, as_array(call.features)), map(str, as_array(call.output)), strict=True)


def _failure(checked: CheckedRun, flow: TransformerFlow, refits: list[Refit]) -> Finding | FixHint:
    """Return the finding for a transformer refitted on the test rows, with a fix if the first fit is in reach."""
    refit = refits[0]
    name = type(refit.fit.estimator).__name__
    text = (
        f"{name} is fitted again on the test rows, so the model gets them in other units or codes than it has learned"
    )
    finding = failed(CHECK, text, ADVICE).at(checked.locate(refit.fit.site))
    finding = replace(finding, is_of_other_score=_spares_main_score(checked, flow, refits))
    if len(input_columns(refit.fit)) <= MAX_NAMED_COLUMNS:
        finding = finding.about(*dict.fromkeys(column for other in refits for column in input_columns(other.fit)))
    if not all(_first_is_at_hand(flow, other) for other in refits):
        return finding
    uses = (call.site for call in refit.transforms if call is not refit.fit)
    return FixHint(finding, "transform", (refit.fit.site, refit.firsts[-1].site, *dict.fromkeys(uses)))


def _spares_main_score(checked: CheckedRun, flow: TransformerFlow, refits: list[Refit]) -> bool:
    main = checked.main
    if main is None or main.use is None or main.fit is None:
        return False
    sites = {refit.fit.site for refit in _refits(flow, main)}
    return not any(refit.fit.site in sites for refit in refits)


def _first_is_at_hand(flow: TransformerFlow, refit: Refit) -> bool:
    """Whether the first object would still have its fit there. If not, `transform` would use that of another column."""
    first = refit.firsts[-1]
    if first.site == refit.fit.site or first.clock > refit.fit.clock:
        return False
    if any(not flow.has_columns_of(other.features, first.features) for other in refit.firsts):
        return False
    between = [fit for fit in flow.fits if first.clock < fit.clock < refit.fit.clock]
    return not any(fit.estimator is first.estimator or fit.site == first.site for fit in between)
