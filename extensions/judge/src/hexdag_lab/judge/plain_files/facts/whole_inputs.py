"""Mistakes in new rows that show without following single columns."""

from __future__ import annotations

from contextlib import suppress

from hexdag_lab.core.base.wording import listed
from hexdag_lab.judge.plain_files.rows.labels import length, take
from hexdag_lab.judge.plain_files.running.tracing.data_flow import SeenFit

from .input_mistake import (
    WrongInput,
    fitted_again,
)
from .new_rows import NewRows
from .plausible_values import (
    TYPED_DISTANCE,
    suits,
    typical_row,
)
from .training_table import (
    NumberTable,
    is_narrow,
    width_of,
)
from .transformer_flow import TransformerFlow


def find_skipped_pipeline(new: NewRows) -> WrongInput | None:
    """Return a mistake if raw rows go straight to the last step of a pipeline, without passing the others."""
    if not is_narrow(new.fit.features) or not is_narrow(new.use.features):
        return None
    raw = new.tables.of(new.fit)
    given = NumberTable(new.use.features)
    prepared = None
    with suppress(Exception):  # the user's steps; a sampler cannot transform
        prepared = new.fit.estimator[:-1].transform(take(raw.table, raw.rows))
    if not is_narrow(prepared) or not raw.width == given.width == width_of(prepared):
        return None
    typical = typical_row(given.values)
    suits_raw = all(suits(value, column) for value, column in zip(typical, raw.values.T, strict=True))
    if not suits_raw or NumberTable(prepared).distance(typical).max() < TYPED_DISTANCE:
        return None
    steps = listed([type(step).__name__ for _, step in new.fit.estimator.steps[:-1]])
    return WrongInput(f"skip the {steps}, because they go to the last step of a pipeline", "pass them to the pipeline")


def find_refit_of_wide_rows(new: NewRows) -> WrongInput | None:
    """Return a mistake if a transformer with a wide output, such as a vectorizer, is fitted again on new rows.

    Words and pixels have too many columns to follow, but the model gets the transformer's whole output.
    """
    values = TransformerFlow(new.tables.checked.trace.flow)
    for call in new.tables.transforms_before(new.use.clock):
        refit = new.tables.fit_of(call)
        if refit is None or not values.have_same_values(call.output, new.use.features):
            continue
        if not values.have_same_values(refit.features, call.features):
            return None
        for first in reversed(values.fits):
            if first.clock > new.fit.clock or type(first.estimator) is not type(refit.estimator) or first is refit:
                continue
            outputs = (other.output for other in values.transforms_after(first))
            is_of_training = values.feeds(first, new.fit.features) or (
                _is_split_after(new, first) and any(width_of(one) == width_of(new.fit.features) for one in outputs)
            )
            if is_of_training and not values.have_same_values(first.features, refit.features):
                return fitted_again(first, is_on_new_rows=True)
        return None
    return None


def _is_split_after(new: NewRows, fit: SeenFit) -> bool:
    divisions = new.tables.checked.trace.divisions
    return any(fit.clock < one.moment.clock < new.fit.clock and one.rows == length(fit.features) for one in divisions)
