"""One search for features, in the sandbox: where lines can go, which would help, and whether they reach the model."""

from __future__ import annotations

import ast
import io
import re
import time
import warnings
from collections.abc import Iterable, Iterator, Mapping, Sequence
from contextlib import redirect_stderr, redirect_stdout, suppress

import numpy as np
import pandas as pd
from sklearn.tree import DecisionTreeRegressor
from threadpoolctl import threadpool_limits

from hexdag_lab.core.base.wording import listed, shortened
from hexdag_lab.judge.built_in_agents.tuner.reading import called_name

from .candidates import ID_NAME, is_id, make_candidates, other_clocks
from .categories import MAX_CATEGORIES, has_texts, is_free_text
from .choosing import FeatureChoice, as_step
from .fitted_steps import fixes_label, steps_for, what_it_tells
from .pipeline import FitInput, OwnerPipeline
from .reading import assigned_columns, predictions_of_new_rows
from .recipe import Feature, FeatureRecipe
from .screening import Matrix, TrainingSample, as_matrix, as_targets, association
from .sites import MIN_ROWS, SeenSite, SiteWatcher
from .step_routes import StepRouter
from .wiring import Wiring, take_rows
from .writing import write_recipe

MAX_ROWS = 5_000
MAX_COLUMNS = 60  #: of the model's input, and of the columns that features are made from
MAX_SPARSE_COLUMNS = 500
MAX_CORRELATION = 0.9995  #: with the label, beyond which a feature is the label's own formula
MAX_SEPARATION = 0.9  #: the same for classes: the share of their variance that a few thresholds explain
MAX_STEP_COLUMNS = 12  #: that are screened for fitted steps
WIRING_SECONDS = 30.0
NO_ROUTE = "a new column does not reach the model. Choose the columns by name, in code that may change"
NO_STEP_ROUTE = "the words and categories of {} would help, but a fitted step cannot get them, or would break your code"


def find_features(pipeline: OwnerPipeline, roles: Mapping[str, str], limit: int) -> FeatureRecipe:
    """Return at most `limit` features. `roles` has those of the table's columns, as the plan names them."""
    with (
        redirect_stdout(io.StringIO()),
        redirect_stderr(io.StringIO()),
        warnings.catch_warnings(action="ignore"),
        threadpool_limits(1),  # the other cores run experiments
    ):
        unchanged = pipeline.run_to_fit(pipeline.regions)
        if unchanged is None or len(unchanged.labels) < MIN_ROWS:
            return FeatureRecipe()
        return _Search(pipeline, roles, unchanged).run(limit)


def _plain_name(name: object) -> str:
    """Return a column's name in lower case and without separators, since the user may have tidied the names."""
    return re.sub(r"[\W_]", "", str(name)).lower()


def _own_features(unchanged: FitInput, roles: Mapping[str, str]) -> Iterator[str]:
    """Yield the names of the model's columns, except indicators such as "city_Oslo", which quote the data.

    No new line of code may repeat a value of the data.
    """
    features = unchanged.features
    prefixes = tuple(f"{name}_" for name in roles)
    for name in getattr(features, "columns", ()):
        is_indicator = str(name).startswith(prefixes) and np.isin(features[name], (0, 1)).all()
        if not is_indicator:
            yield name


class _Search:
    def __init__(self, pipeline: OwnerPipeline, roles: Mapping[str, str], unchanged: FitInput) -> None:
        self._pipeline = pipeline
        self._unchanged = unchanged
        self._roles = {_plain_name(name): role for name, role in roles.items()}
        self._roles |= dict.fromkeys(_own_features(unchanged, roles), "used")
        self._roles |= roles
        self._watcher = SiteWatcher(pipeline)
        self._sites: list[SeenSite] = []
        self._has_new_rows = False
        self._code = "".join(map(ast.unparse, pipeline.statements)) + "".join(pipeline.regions.values())
        has_words = "TfidfVectorizer(" in self._code and "column_transformer(" in self._code
        self._has_fitted_steps = has_words or "TargetEncoder(" in self._code

    def _columns(self, seen: SeenSite, *roles: str) -> list[str]:
        names = (name for name in seen.frames[0].columns if isinstance(name, str))
        return [name for name in names if self._roles.get(name, self._roles.get(_plain_name(name))) in roles]

    def run(self, limit: int) -> FeatureRecipe:
        """Try each place for new columns, best first, and return the first recipe found, or what prevents one."""
        self._sites = self._watcher.sites()
        if not self._table_sites():
            return self._search_beside_matrix(self._watcher.column_sites(), limit) or FeatureRecipe()
        for call, functions in predictions_of_new_rows(self._pipeline.later):
            self._has_new_rows = True
            self._sites = [seen for seen in self._sites if seen.callers & functions]
            if not self._table_sites():
                fix = "Prepare those rows and the table with one function"
                text = f"`{shortened(call, 60)}` below the score would lack the new columns"
                return FeatureRecipe(obstacle=f"{text}. {fix}")
        deadline = time.monotonic() + WIRING_SECONDS
        sites = sorted(self._table_sites(), key=self._merit)[::-1]
        for seen in sites:
            wiring = Wiring(self._pipeline, seen, self._unchanged)
            positions = wiring.trace()
            if positions is not None and (recipe := self._search_at(seen, wiring, positions, limit)):
                return recipe
            if time.monotonic() > deadline:
                return FeatureRecipe(
                    obstacle=f"{WIRING_SECONDS:.0f} seconds were too few to get a new column to the model"
                )
        if recipe := self._search_beside_matrix([*self._watcher.column_sites(), *self._sites], limit):
            return recipe
        has_only_words = hasattr(self._unchanged.given, "tocsr")  # the advice about the user's lists would not apply
        return FeatureRecipe(obstacle="" if has_only_words else NO_ROUTE)

    def _table_sites(self) -> list[SeenSite]:
        return [seen for seen in self._sites if self._columns(seen, "used", "unused")]

    def _search_at(self, seen: SeenSite, wiring: Wiring | None, positions: Matrix, limit: int) -> FeatureRecipe | None:
        """Return the features that help at a site; None if they miss the model. Without `wiring`, try only steps."""
        # In the table's order, and each row once, although the file may have oversampled.
        _, taken = np.unique(positions, return_index=True)
        taken = taken[np.sort(np.random.default_rng(0).permutation(len(taken))[:MAX_ROWS])]
        rows = seen.frames[0].iloc[positions[taken]]
        sample = self._sample(taken)
        source = self._source_of_steps(seen)
        source_rows = rows if source is seen else source.frames[0].reindex(rows.index)
        steps = self._evaluate_steps(source, source_rows, sample)

        offered = [] if wiring is None else self._features(seen, rows, sample.targets)
        candidates = {**steps, **self._evaluate(offered, seen, rows, sample.targets)}
        choice = FeatureChoice(seen, wiring, rows, sample, candidates, other_clocks(offered, rows.columns))
        features = choice.choose(limit, with_steps=True)
        index = seen.frames[0].index[positions]
        if source is seen and self._saves_model() and (within := self._within_model(seen, features, index)):
            return within
        chosen = [feature for feature in features if feature.step]
        lines = FeatureRecipe(seen.site, tuple(feature for feature in features if not feature.step))
        if chosen:
            stacks = [] if self._has_new_rows else self._watcher.stack_sites(source.callers)
            routed = StepRouter(self._pipeline, source, self._sites, stacks, self._unchanged, index).find(chosen, lines)
            names = [step.sources[0] for step in chosen if routed is None or step not in routed.features]
            obstacle = NO_STEP_ROUTE.format(listed(list(dict.fromkeys(names)))) if names else ""
            if routed is not None:
                in_order = tuple(feature for feature in features if feature in routed.features)
                return routed._replace(features=in_order, obstacle=obstacle)
            lines = FeatureRecipe(seen.site, choice.choose(limit, with_steps=False), obstacle)
        if wiring is None or not lines.features:
            return lines
        if moved := self._beside_user_features(seen, lines):
            return moved
        return lines if wiring.delivers(lines.features) and self._serves_test_rows(seen, lines) else None

    def _saves_model(self) -> bool:
        statements = (*self._pipeline.statements, *self._pipeline.later)
        calls = (node for statement in statements for node in ast.walk(statement) if isinstance(node, ast.Call))
        return any(called_name(call) in ("dump", "log_model") for call in calls)

    def _within_model(self, seen: SeenSite, features: Sequence[Feature], index: pd.Index) -> FeatureRecipe | None:
        """Return a recipe that one-hot encodes inside the model, so that the encoder is saved with it, or None."""
        features = tuple(map(as_step, features))
        if not any(feature.step == "indicators" for feature in features):
            return None
        lines = FeatureRecipe(seen.site, tuple(feature for feature in features if not feature.step))
        router = StepRouter(self._pipeline, seen, self._sites, [], self._unchanged, index)
        routed = router.find([feature for feature in features if feature.step], lines)
        return routed._replace(features=features) if routed and len(routed.features) == len(features) else None

    def _beside_user_features(self, seen: SeenSite, recipe: FeatureRecipe) -> FeatureRecipe | None:
        """Move features of the index's date to a frame where they need not join a list such as `WEATHER`.

        A part of that date can be computed in any frame.
        """
        frame = seen.frames[0]
        if not all(feature.lists and frame.columns.intersection(feature.sources).empty for feature in recipe.features):
            return None
        features = tuple(feature._replace(lists=()) for feature in recipe.features)
        for other in self._sites:
            has_same_rows = other.callers == seen.callers and other.frames[0].index.equals(frame.index)
            if has_same_rows and Wiring(self._pipeline, other, self._unchanged).delivers(features):
                moved = recipe._replace(site=other.site, features=features)
                return moved if self._serves_test_rows(other, moved) else None
        return None

    def _search_beside_matrix(self, sites: Sequence[SeenSite], limit: int) -> FeatureRecipe | None:
        """Search for fitted steps for a model that gets only a matrix, whose rows the labels' index tells."""
        seen = max(reversed(sites), key=self._merit, default=None)
        if seen is None or any(predictions_of_new_rows(self._pipeline.later)):
            return None
        frame = seen.frames[0]
        index = self._unchanged.index
        if index is None or not frame.index.is_unique or not index.isin(frame.index).all():
            return None
        recipe = self._search_at(seen, None, frame.index.get_indexer(index), limit)
        return recipe if recipe and (recipe.features or recipe.obstacle) else None

    def _source_of_steps(self, seen: SeenSite) -> SeenSite:
        """Return the site with the same rows that has most text columns, since the file may encode them later."""

        def count_texts(site: SeenSite) -> int:
            frame = site.frames[0]
            return sum(frame[name].dtype.kind not in "biufmM" for name in self._columns(site, "used", "unused"))

        index = seen.frames[0].index
        above = [site for site in self._table_sites() if site.callers == seen.callers]
        with_same_rows = [site for site in above if index.is_unique and site.frames[0].index.equals(index)]
        sources: list[SeenSite] = [seen, *reversed(with_same_rows)]
        return max(sources, key=count_texts)

    def _evaluate_steps(self, source: SeenSite, rows: pd.DataFrame, sample: TrainingSample) -> dict[Feature, Matrix]:
        """Propose fitted steps, such as target encoding, for the columns, and return the values that each gives."""
        if self._unchanged.labels.ndim > 1 and self._unchanged.labels.shape[1] > 1:
            return {}
        unused = self._columns(source, "unused")
        steps: list[Feature] = []
        for name in (*unused, *self._columns(source, "used")):
            if len({step.sources for step in steps}) < MAX_STEP_COLUMNS and not self._is_encoded(rows[name], unused):
                steps += steps_for(
                    rows[name],
                    is_unused=name in unused,
                    can_add_indicators=bool(source.dialect.fitted),
                    was_text=name in self._watcher.text_columns,
                )
        candidates = {}
        for step in steps:
            values = rows[step.sources[0]]
            if step.step == "means" and values.name in unused and fixes_label(values, sample):
                continue
            with suppress(ValueError):  # no word is in two texts
                candidates[step] = what_it_tells(step, values, sample)
        return candidates

    def _is_encoded(self, values: pd.Series, unused: Sequence[str]) -> bool:
        """Whether a fitted step may have the column already: one of the user's, or of an earlier search."""
        if self._has_fitted_steps:
            return True
        return values.name not in unused and "Vectorizer(" in self._code and has_texts(values) and is_free_text(values)

    def _merit(self, seen: SeenSite) -> tuple[int, ...]:
        """Return a site's sort key. At the best, the table still has the unused columns, and is not yet split."""
        frame = seen.frames[0]
        unused = sum(not ID_NAME.search(name) for name in self._columns(seen, "unused"))
        only_shows = isinstance(seen.statement, ast.Expr) and "inplace" not in ast.unparse(seen.statement)
        has_label = bool(self._columns(seen, "label"))
        is_largest = len(frame) == max(map(len, seen.frames))
        return unused, len(frame) >= self._pipeline.rows, has_label, is_largest, not only_shows

    def _serves_test_rows(self, seen: SeenSite, recipe: FeatureRecipe) -> bool:
        """Whether the test rows get the new columns too. This takes a fit, unless they are still in the frame."""
        if len(seen.frames[0]) >= self._pipeline.rows:
            return True
        return self._pipeline.reaches_score(write_recipe(self._pipeline.regions, recipe) or {})

    def _sample(self, taken: Matrix) -> TrainingSample:
        """Return the model's input and labels in the `taken` rows, with only its most informative columns."""
        fit = self._unchanged
        kind = type(fit.estimator)
        targets = as_targets(fit.labels[taken], are_classes=fit.has_classes)
        features = fit.features
        if hasattr(features, "tocsc"):
            features = features.tocsc()
            features = features[:, np.diff(features.indptr).argsort()[-MAX_SPARSE_COLUMNS:]]
        columns = [as_matrix(values) for _, values in take_rows(features, taken).items()]
        columns.sort(key=lambda values: -association(values, targets))
        is_linear = "linear" in f"{kind.__module__}.{kind.__name__}".lower()
        return TrainingSample(
            np.hstack(columns[:MAX_COLUMNS]), targets, fit.groups[taken], self._pipeline.is_ordered, is_linear
        )

    def _features(self, seen: SeenSite, rows: pd.DataFrame, targets: Matrix) -> list[Feature]:
        """Return candidate features made of the columns at this site, without ids."""
        names = [name for name in self._columns(seen, "used", "unused") if rows[name].notna().any()]
        names.sort(key=lambda name: (rows[name].dtype.kind in "biuf", -association(as_matrix(rows[name]), targets)))
        sources = [name for name in names[:MAX_COLUMNS] if not is_id(rows[name])]
        features = list(make_candidates(rows[sources], self._columns(seen, "unused"), seen.dialect))
        if not self._has_fitted_steps:
            return features
        # An earlier search has dealt with the large categories, and indicators would encode them twice.
        large = {name for name in sources if rows[name].nunique() > MAX_CATEGORIES and has_texts(rows[name])}
        return [feature for feature in features if feature.name not in large]

    def _evaluate(
        self, features: Iterable[Feature], seen: SeenSite, rows: pd.DataFrame, targets: Matrix
    ) -> dict[Feature, Matrix]:
        """Compute the values of each feature. Drop those that fail, reuse a name or give the label away."""
        unused = self._columns(seen, "unused")
        taken = {*rows.columns, *self._roles, *assigned_columns(self._pipeline.regions)}
        columns = {}
        candidates = {}
        for feature in features:
            if not feature.expression or feature.name not in taken:
                taken.add(feature.name)
                # Such as dates in mixed time zones, or an operation that Arrow lacks.
                with suppress(TypeError, ValueError, AttributeError, SyntaxError, NotImplementedError):
                    columns[feature] = pd.Series(seen.dialect.evaluate(feature, rows))
                    candidates[feature] = as_matrix(columns[feature])
        telling = _sources_of_label(columns, rows, unused, targets)
        return {feature: values for feature, values in candidates.items() if telling.isdisjoint(feature.sources)}


def _sources_of_label(
    candidates: Mapping[Feature, pd.Series], rows: pd.DataFrame, unused: Sequence[str], targets: Matrix
) -> set[str]:
    """Return the unused columns that give the label away together with another, as price per area does with area."""
    sources: set[str] = set()
    for feature, values in candidates.items():
        new = set(feature.sources).intersection(unused)
        if len(feature.sources) < 2 or not new or not _is_label(values, targets):
            continue
        # A column that tells it alone is one that the user uses or has allowed.
        if not any(_is_label(rows[name], targets) for name in feature.sources):
            sources |= new
    return sources


def _is_label(values: pd.Series, targets: Matrix) -> bool:
    """Whether a feature has the label's order, or decides the class, as the minutes of delay decide "late"."""
    if values.dtype.kind not in "biuf":
        return False
    ranks = pd.Series(values.to_numpy(float, na_value=np.nan)).rank()
    if len(np.unique(targets[:, 0])) > 2:
        correlation = ranks.corr(pd.Series(targets[:, 0]), method="spearman", min_periods=len(ranks) // 2)
        return bool(abs(correlation) > MAX_CORRELATION)
    # One threshold is not enough: gaps may have a class of their own, and a clock starts again at midnight.
    tree = DecisionTreeRegressor(max_leaf_nodes=8, min_samples_leaf=5, random_state=0)
    column = ranks.fillna(0).to_numpy()[:, None]
    return bool(tree.fit(column, targets).score(column, targets) > MAX_SEPARATION)
