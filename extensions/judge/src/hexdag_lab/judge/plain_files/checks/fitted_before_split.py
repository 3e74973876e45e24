"""Is a scaler, an imputer or a vectorizer fitted on all rows, so that it has seen the test rows?

It warns only if that improves the score by more than a standard error. For a cross-validation, this is not measured.
"""

from __future__ import annotations

import sys
from collections.abc import Iterator
from typing import Any

from hexdag_lab.core.evidence.finding import Finding, caution, not_run, passed, remark
from hexdag_lab.judge.plain_files.facts.checked_run import CheckedRun
from hexdag_lab.judge.plain_files.facts.run_rows import rows_of
from hexdag_lab.judge.plain_files.facts.transformer_flow import Transform, TransformerFlow, fitted_afresh, is_stateless
from hexdag_lab.judge.plain_files.facts.variant import Suspicion, Variant
from hexdag_lab.judge.plain_files.rows.labels import length, take
from hexdag_lab.judge.plain_files.running.splitters import Splitter
from hexdag_lab.judge.plain_files.running.tracing.data_flow import SeenFit

CHECK = "fitted_before_split"
ADVICE = "fit it on the training rows only, for example as a step of a Pipeline"
MAX_REPEATED_SECONDS = 0.5
_PASSED = passed(CHECK, "No scaler, imputer or vectorizer was found that has learned from the test rows")


def check(checked: CheckedRun) -> Iterator[Finding | Suspicion]:
    """Remark on such fits. They rarely matter, so they are a mistake only if a further run scores clearly worse."""
    if checked.main is None and not rows_of(checked).sides:
        yield rows_of(checked).missing(CHECK, "whether a transformer is fitted before the split")
        return
    flow = TransformerFlow(checked.trace.flow)
    latest = flow.latest_fits(sys.maxsize if checked.main is None else checked.main.score.moment.clock)
    fits = [fit for fit in latest if fit.labels is None and not _only_names_categories(fit.estimator)]
    if not fits:
        yield _PASSED
        return
    if checked.chosen is None:
        text = "Not checked whether a transformer is fitted before the split, because no split was followed"
        yield not_run(CHECK, text)
        return
    splitter = checked.chosen.splitter
    early = [
        fit for fit in fits if _has_seen_all_rows(checked, flow, fit) and _learns_from_test_rows(flow, fit, splitter)
    ]
    if not early:
        yield _PASSED
        return
    place = checked.locate(early[0].site)
    text = f"{type(early[0].estimator).__name__} is fitted on all rows, so it has seen the test rows"
    pending = remark(CHECK, f"{text}. That rarely matters", ADVICE).at(place)
    if splitter.is_cross_validation:  # each fold would need a fit of its own
        yield pending
        return
    yield Suspicion(
        pending,
        remark(CHECK, f"{text}. That does not clearly flatter the score").at(place),
        caution(CHECK, f"{text}, and that makes the score look better than it is", ADVICE).at(place),
        Variant(purpose="score", fitted_on={checked.locate(fit.site): splitter.holdout.train for fit in early}),
    )


def _only_names_categories(transformer: Any) -> bool:
    """Whether a transformer learns only which categories exist, which tells nothing about the test rows."""
    members = [member for _, member, _ in getattr(transformer, "transformers", ()) if not isinstance(member, str)]
    if members:
        return all(map(_only_names_categories, members))
    return hasattr(transformer, "categories") or hasattr(transformer, "classes_")


def _has_seen_all_rows(checked: CheckedRun, flow: TransformerFlow, fit: SeenFit) -> bool:
    """Whether a fit has got the rows of the split, in their order, and its output goes on to the model."""
    assert checked.chosen is not None
    assert checked.main is not None
    splitter = checked.chosen.splitter
    if length(fit.features) != len(splitter.labels):
        return False
    calls = flow.transforms_after(fit)
    if any(flow.reaches(call, table) for call in calls for table in splitter.tables[:1]):
        return True
    use = checked.main.use
    return use is not None and any(flow.reaches(_of_test_rows(call, splitter), use.features) for call in calls)


def _of_test_rows(call: Transform, splitter: Splitter) -> Transform:
    if length(call.output) != len(splitter.labels):
        return call
    return call._replace(output=take(_by_rows(call.output), splitter.holdout.scored))


def _by_rows(table: Any) -> Any:
    return table.tocsr() if hasattr(table, "tocsr") else table


def _learns_from_test_rows(flow: TransformerFlow, fit: SeenFit, splitter: Splitter) -> bool:
    """Whether the training rows alone would give other values. A slow fit is not repeated to find out."""
    if is_stateless(fit):
        return False
    if fit.seconds > MAX_REPEATED_SECONDS or fit.output is None:
        return True
    try:
        honest = fitted_afresh(fit, take(_by_rows(fit.features), splitter.holdout.train)).transform(fit.features)
    except Exception:  # it cannot transform new rows, as t-SNE, or cannot be cloned
        return True
    return not flow.have_same_values(honest, fit.output)
