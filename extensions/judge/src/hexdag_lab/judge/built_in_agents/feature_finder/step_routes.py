"""Finds by trial how raw columns get to a fitted step of the user's model, without breaking the rest of the file."""

from __future__ import annotations

import ast
import time
from collections.abc import Iterator, Sequence
from inspect import signature
from itertools import dropwhile

import numpy as np
import pandas as pd
from sklearn.preprocessing import TargetEncoder

from hexdag_lab.core.dag.code.syntax import name_nodes
from hexdag_lab.judge.built_in_agents.tuner.reading import estimator_calls, imported_names, nodes_in

from .pipeline import FitInput, OwnerPipeline
from .recipe import Feature, FeatureRecipe, FeatureSite, ModelPlace, StepRoute
from .sites import SeenSite, StackSite
from .wiring import Wiring
from .writing import write_recipe

MAX_TARGETS = 2  #: places at which the columns are joined
MAX_KEPT_ROUTES = 3
MAX_UNSCALED = 10  #: with a larger value in another column, logistic regression does not converge on words
MAX_DUMMY_CELLS = 20_000_000  #: rows times columns that the user's `get_dummies` may make of the raw columns
MIN_FRACTIONAL_SHARE = 0.5  #: of the labels, so that no part of the rows has only whole numbers
ROUTING_SECONDS = 20.0
_LIBRARIES = ("sklearn", "lightgbm", "xgboost", "catboost", "scipy")
_NEW_NAMES = ("encoder", "texts", "categories", "vectorizer")


class StepRouter:
    """The ways from one site to the model, the most readable first.

    Args:
        pipeline: The user's program.
        source: The site whose frame has the raw columns.
        sites: All at which a line may go, in the order in which they are passed.
        stacks: Where the matrices can get further columns.
        unchanged: What the model gets today.
        rows: For each of those rows, its label in the index of the source.
    """

    def __init__(
        self,
        pipeline: OwnerPipeline,
        source: SeenSite,
        sites: Sequence[SeenSite],
        stacks: Sequence[StackSite],
        unchanged: FitInput,
        rows: pd.Index,
    ) -> None:
        self._pipeline = pipeline
        self._source = source
        self._frame = source.frames[0]
        self._sites = sites
        self._stacks = stacks
        self._unchanged = unchanged
        self._rows = rows
        self._imports = _imports_above(pipeline)

    def find(self, steps: Sequence[Feature], recipe: FeatureRecipe) -> FeatureRecipe | None:
        """Return a recipe with the steps and their route, or only with the target encoding; else None."""
        deadline = time.monotonic() + ROUTING_SECONDS
        categories = [step for step in steps if not step.has_words]
        choices: list[tuple[Sequence[Feature], bool]] = []
        if len(categories) < len(steps):  # words are tried as a sparse matrix first
            choices += [(steps, False), (steps, True)]
        if categories:
            choices.append((categories, False))
        for some, needs_dense in choices:
            for route in self._routes(some, recipe):
                routed = recipe._replace(
                    features=(*some, *recipe.features), route=route._replace(needs_dense=needs_dense)
                )
                if self._works(routed):
                    return routed
                if time.monotonic() > deadline:
                    return None
        return None

    def _works(self, recipe: FeatureRecipe) -> bool:
        regions = write_recipe(self._pipeline.regions, recipe)
        changed = self._pipeline.run_to_fit(regions) if regions else None
        if regions is None or changed is None or not np.array_equal(changed.labels, self._unchanged.labels):
            return False
        is_wider = _width(changed) > _width(self._unchanged)
        return is_wider and self._pipeline.keeps_working(regions)

    def _routes(self, steps: Sequence[Feature], recipe: FeatureRecipe) -> Iterator[StepRoute]:
        """Yield the ways to get the steps' raw columns to the model: inside its frame, or beside its matrix."""
        columns = list(dict.fromkeys(step.sources[0] for step in steps))
        route = self._plain_route(columns)
        models = list(self._models())
        stacks = self._stacks
        if isinstance(self._unchanged.given, pd.DataFrame):
            for model in models:
                yield from self._carrying_routes(route._replace(model=model), columns, recipe)
        if stacks and self._gives_one_column_each(steps) and (divided := self._first_divided(stacks[0])):
            in_frames = route._replace(encoded=divided, labels=stacks[0].labels)
            yield from self._carrying_routes(in_frames, columns, recipe)
        for stack in (stack for stack in stacks if self._is_aligned(stack.index)):
            yield route._replace(
                model=models[0] if models else None,
                target=stack.site,
                labels=stack.labels,
                is_beside_sparse=hasattr(self._unchanged.given, "tocsr"),
                has_numpy=stack.has_numpy,
            )

    def _gives_one_column_each(self, steps: Sequence[Feature]) -> bool:
        has_many_classes = self._unchanged.has_classes and len(np.unique(self._unchanged.labels)) > 2
        return not has_many_classes and all(step.step == "means" for step in steps)

    def _first_divided(self, stack: StackSite) -> FeatureSite | None:
        """Return the first place that has the training rows and the test rows as frames."""
        sites = (seen for seen in self._sites_below() if len(seen.frames) > 1)
        return next((seen.site for seen in sites if seen.frames[0].index.equals(stack.index)), None)

    def _sites_below(self) -> list[SeenSite]:
        below = dropwhile(lambda seen: seen is not self._source, self._sites)
        return [seen for seen in below if seen.callers == self._source.callers]

    def _carrying_routes(self, route: StepRoute, columns: Sequence[str], recipe: FeatureRecipe) -> Iterator[StepRoute]:
        yield from self._keeping_routes(route, columns, recipe)
        yield from self._joining_routes(route, columns)

    def _plain_route(self, columns: Sequence[str]) -> StepRoute:
        """Return the settings that all routes for these columns share, such as imports and names in use."""
        names = {name.id for name in name_nodes(*self._pipeline.statements, *self._pipeline.later)}
        return StepRoute(
            self._source.site,
            imports=self._imports,
            taken=tuple(sorted(name for name in names if name.endswith(_NEW_NAMES))),
            cleaning=_cleaning(self._frame[list(columns)]),
            target_encoder=_target_encoder(self._unchanged),
            other_steps=tuple(_steps_beside_words(self._unchanged)),
        )

    def _models(self) -> Iterator[ModelPlace]:
        """Yield each place that constructs the model's class, last first, since that is usually the scored one."""
        calls = estimator_calls(self._pipeline.regions, self._imports)
        for call in reversed(calls):
            if call.name == type(self._unchanged.estimator).__name__:
                alike = [other for other in calls if (other.place, other.label) == (call.place, call.label)]
                yield ModelPlace(call.place, call.label, alike.index(call))

    def _keeping_routes(self, route: StepRoute, columns: Sequence[str], recipe: FeatureRecipe) -> Iterator[StepRoute]:
        """Yield routes that keep the columns in the user's frame, unless `get_dummies` would make too many."""
        if recipe.site != self._source.site or not all(set(columns) <= set(frame) for frame in self._source.frames):
            return
        has_dummies = any("get_dummies" in text for text in self._pipeline.regions.values())
        if has_dummies and len(self._frame) * self._frame[list(columns)].nunique().sum() > MAX_DUMMY_CELLS:
            return
        wiring = Wiring(self._pipeline, self._source, self._unchanged)
        for lists in wiring.routes_for_texts(MAX_KEPT_ROUTES):
            yield route._replace(lists=lists)

    def _joining_routes(self, route: StepRoute, columns: Sequence[str]) -> Iterator[StepRoute]:
        """Yield routes that set the columns aside, and join them to the frame that is split, or to its parts."""
        given = self._unchanged.given
        is_frame = isinstance(given, pd.DataFrame)
        if not self._is_aligned(given.index if is_frame else self._unchanged.index):
            return
        targets = [seen for seen in self._sites_below() if not is_frame or set(given) <= set(seen.frames[0])]
        undivided = [seen for seen in targets if len(seen.frames[0]) >= self._pipeline.rows]
        divided = [seen for seen in targets if len(seen.frames[0]) == len(self._rows)]
        nearest_to_split_first = [*undivided[-1:], *divided[:1], *reversed(undivided[:-1])]
        for seen in nearest_to_split_first[:MAX_TARGETS]:
            is_whole = len(seen.frames[0]) >= self._pipeline.rows
            frames = seen.site.frames[:1] if is_whole else seen.site.frames
            suffix = "" if seen.frames[0].columns.intersection(columns).empty else "_raw"
            yield route._replace(target=FeatureSite(seen.site.region, seen.site.statement, frames), suffix=suffix)

    def _is_aligned(self, index: pd.Index | None) -> bool:
        """Whether `index` still names the table's rows. After `reset_index`, a row would get another's text."""
        is_undivided = len(self._frame) >= self._pipeline.rows
        return is_undivided and self._frame.index.is_unique and self._rows.equals(index)


def _width(fit: FitInput) -> int:
    shape: tuple[int, ...] = getattr(fit.features, "shape", ())
    return shape[1] if len(shape) > 1 else 0


def _imports_above(pipeline: OwnerPipeline) -> dict[str, str]:
    """Return the libraries' names that the file imports above the code that may change."""
    changeable = {ast.dump(node) for text in pipeline.regions.values() for node in nodes_in(text)}
    imports = imported_names(statement for statement in pipeline.statements if ast.dump(statement) not in changeable)
    return {name: path for name, path in imports.items() if path.partition(".")[0] in _LIBRARIES}


def _cleaning(columns: pd.DataFrame) -> str:
    """Return the code that turns columns into texts without gaps. A vectorizer refuses a gap, even in new rows."""
    kinds = {pd.api.types.infer_dtype(values) for _, values in columns.items()}
    if kinds == {"string"}:
        return '.fillna("")'
    if all(isinstance(dtype, np.dtype) and dtype.kind in "iuf" for dtype in columns.dtypes):
        return ""
    return '.astype(str).fillna("")'


def _target_encoder(fit: FitInput) -> str:
    """Return the code that constructs a seeded `TargetEncoder` for these labels."""
    # Whole numbers would count as classes.
    is_evident = fit.has_classes or np.mean(np.asarray(fit.labels, float) % 1 != 0) > MIN_FRACTIONAL_SHARE
    arguments = [] if is_evident else ['target_type="continuous"']
    seed = signature(TargetEncoder).parameters.get("random_state")
    if seed is not None and seed.default is None:
        arguments.append("random_state=0")
    else:  # from scikit-learn 1.9
        arguments.append("cv=KFold(shuffle=True, random_state=0)")
    return f"TargetEncoder({', '.join(arguments)})"


def _steps_beside_words(fit: FitInput) -> Iterator[str]:
    """Yield the imputer and scaler that the numeric columns need before they join a sparse matrix of words.

    Few models accept gaps in a sparse matrix, and no scaler can come after it.
    """
    if not isinstance(fit.features, pd.DataFrame):
        return
    numbers = fit.features.select_dtypes("number").to_numpy(float, na_value=np.nan)
    if np.isnan(numbers).any():
        yield "SimpleImputer()"
    if fit.has_classes and (np.abs(numbers) > MAX_UNSCALED).any():
        yield "StandardScaler()"
