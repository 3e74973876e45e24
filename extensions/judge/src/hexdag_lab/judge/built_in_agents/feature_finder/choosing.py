"""`FeatureChoice`: the candidates that help, as lines that work at one site."""

from __future__ import annotations

from collections.abc import Container, Iterator, Mapping, Sequence

import numpy as np
import pandas as pd

from .candidates import fill_gaps
from .categories import MAX_CATEGORIES, spellings
from .recipe import Feature
from .screening import Matrix, Screening, TrainingSample, association
from .sites import SeenSite
from .wiring import Wiring

MIN_UNSCREENED_ROWS = 3_000  #: from which some features are added without passing the screening
MAX_UNSCREENED = 2  #: further counts of days
MIN_STEP_ASSOCIATION = 4.0  #: standard deviations above chance, for a step that is not screened
MAX_ENCODERS = 2  #: of one search, since each takes three lines
MAX_VECTORIZERS = 3


class FeatureChoice:
    """Screens fitted steps and lines of pandas together. Without a `wiring`, there are no lines.

    `clocks` are the other counts of days for a date that the model has already.
    """

    def __init__(
        self,
        seen: SeenSite,
        wiring: Wiring | None,
        rows: pd.DataFrame,
        sample: TrainingSample,
        candidates: Mapping[Feature, Matrix],
        clocks: Sequence[Feature],
    ) -> None:
        self._seen = seen
        self._wiring = wiring
        self._rows = rows
        self._sample = sample
        self._other_clocks = clocks[:MAX_UNSCREENED]
        self._screening = Screening(sample, candidates)
        self._steps = {feature: values for feature, values in candidates.items() if feature.step}
        averaged = (step.sources[0] for step in candidates if step.step == "means")
        self._large = {name for name in averaged if name in rows and rows[name].nunique() > MAX_CATEGORIES}
        self._finished: dict[Feature, Feature | None] = {}

    def choose(self, limit: int, *, with_steps: bool) -> tuple[Feature, ...]:
        """Return at most `limit` features, the first choice first."""

        def can_write(feature: Feature) -> bool:
            if feature.step:
                return with_steps
            return not (with_steps and _is_weaker_encoding(feature, self._large)) and self._finish(feature) is not None

        chosen = self._screening.select(limit, can_write)
        weights = self._screening.weigh(chosen)
        if further := self._further_steps(chosen):
            counts = [feature for feature in chosen if feature.setup and not feature.group]
            # The last are left out if the lines do not fit, and a count says less than a step does.
            chosen = [*(feature for feature in chosen if feature not in counts), *further, *counts]
        chosen += [clock for clock in self._clocks() if clock not in chosen]
        finished = []
        for feature in chosen[:limit]:
            if writable := self._finish(feature):
                finished.append(writable._replace(weight=weights.get(feature)))
        stepped = {feature.sources for feature in finished if feature.step}
        too_many = [
            *[feature for feature in finished if feature.group][MAX_ENCODERS:],
            *[feature for feature in finished if feature.has_words][MAX_VECTORIZERS:],
            *[feature for feature in finished if feature.name in self._rows and feature.sources in stepped],
        ]
        return tuple(feature for feature in finished if feature not in too_many)

    def _further_steps(self, chosen: Sequence[Feature]) -> list[Feature]:
        """Return more fitted steps to add to chosen ones: they cost a line, and help a real model more than ours."""
        stepped = {feature.sources for feature in chosen if feature.step}
        if not stepped or len(self._rows) < MIN_UNSCREENED_ROWS:
            return []
        has_words = any(feature.has_words for feature in chosen)
        telling = [
            step
            for step, values in self._steps.items()
            if step not in chosen
            and (has_words or not step.has_words)
            and association(values[:, :1], self._sample.targets) > MIN_STEP_ASSOCIATION
        ]
        # The user is asked about each further column, so that has to tell something new.
        of_other_columns = self._screening.promising((step for step in telling if step.sources not in stepped), chosen)
        further = [*(step for step in telling if step.sources in stepped), *of_other_columns]
        return sorted(further, key=lambda step: step.has_words)

    def _clocks(self) -> list[Feature]:
        """Return further features of dates, to try in an experiment. Trees find detail that the quick model misses.

        They are tried only for a date of which the model already has such a feature.
        """
        if len(self._rows) < MIN_UNSCREENED_ROWS or self._sample.is_linear or self._sample.is_ordered:
            return []
        return list(filter(self._screening.is_new, self._other_clocks))

    def _finish(self, feature: Feature) -> Feature | None:
        if feature.step or self._wiring is None:
            return feature
        if feature not in self._finished:
            connected = map(self._wiring.connect, _ways_to_write(feature, self._seen, self._rows))
            self._finished[feature] = next(filter(None, connected), None)
        return self._finished[feature]


def as_step(feature: Feature) -> Feature:
    """Return a small category's encoder as a step of the model; any other feature as it is."""
    if not feature.group or "max_categories" in feature.setup:
        return feature
    return Feature(feature.name, "", feature.sources, weight=feature.weight, step="indicators")


def _is_weaker_encoding(feature: Feature, columns: Container[str]) -> bool:
    """Whether a feature is the plain indicators of one of `columns`, which say less than their target encoding."""
    return feature.sources[0] in columns and not feature.expression


def _ways_to_write(feature: Feature, seen: SeenSite, rows: pd.DataFrame) -> Iterator[Feature]:
    if feature.expression or rows[feature.name].dtype.kind in "biuf":
        yield from filter(None, [_make_safe(feature, seen, rows)])
    elif all(feature.name in frame for frame in seen.frames):
        yield from spellings(rows[feature.name], seen.frames[0][feature.name], seen.dialect)


def _make_safe(feature: Feature, seen: SeenSite, rows: pd.DataFrame) -> Feature | None:
    """Return a feature whose line gives a finite number for every row that it will run on; None if there is none."""
    try:
        values = pd.concat([pd.Series(seen.dialect.evaluate(feature, frame)) for frame in seen.frames])
    except KeyError, TypeError, ValueError, AttributeError:
        return None
    if values.dtype.kind not in "biuf":
        return None if feature.expression else feature
    if np.isinf(values.to_numpy(float, na_value=np.nan)).any():
        return None
    if values.isna().any():
        known = pd.Series(seen.dialect.evaluate(feature, rows))
        return fill_gaps(feature, known, seen.dialect) if known.notna().any() else None
    return feature
