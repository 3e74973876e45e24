"""The models of a run: where each was made, what it was fitted on, what it has predicted, and where it was saved."""

from __future__ import annotations

import io
import re
from collections import deque
from collections.abc import Callable, Collection, Iterator
from contextlib import suppress
from dataclasses import dataclass, field
from itertools import count, islice
from pathlib import PurePath
from types import SimpleNamespace
from typing import Any, NamedTuple

import numpy as np
import pandas as pd

from hexdag_lab.core.dag.code.own_code import is_own
from hexdag_lab.core.studies.plan_parts import ModelInput
from hexdag_lab.judge.plain_files.rows.labels import Array, are_equal, as_array, length

from .following import OwnerCall, user_variables
from .hooks import CallSite, is_in_loop
from .model_description import InputSample, ModelDescription, arguments_of
from .model_settings import Settings, describe_difference, settings_by_rounds, settings_of
from .readers import path_of

MAX_RECENT_PREDICTIONS = 50
MAX_BUNDLE_DEPTH = 4
MAX_BUNDLE_MEMBERS = 100
MIN_ROWS_OF_COPY = 0.5  #: as a share of the scored model's, which may have been oversampled
SAVES = ("dump", "dumps", "log_model", "save", "save_model", "to_pickle")
_UNSUPERVISED = frozenset({"ClusterMixin", "DensityMixin", "OutlierMixin"})


@dataclass(eq=False)
class SeenModel:
    """An object with a `predict` method.

    Attributes:
        fit: Counts the run's calls of `fit`, up to the last that has fitted it; None if none was seen.
        settings: Those at that call.
        columns: The number of columns that it got there; None if that depends on the rows, as with words.
        fit_keywords: What else it got there, such as `sample_weight`.
        rows: The number of rows that it got there; 0 if that is not known.
    """

    estimator: Any
    site: CallSite | None = None
    fitted_on: ModelInput = field(default_factory=ModelInput)
    fit: int | None = None
    settings: frozenset[Settings] = frozenset()
    columns: int | None = None
    fit_keywords: tuple[str, ...] = ()
    rows: int = 0


class ModelState(NamedTuple):
    """A model at one moment. A loop may go on to fit the same object with other settings.

    Attributes:
        variable: What the user's code calls it, such as `final` or `models["tree"]`; "" if it has no name.
        fit: That of its last step.
        sample: The first rows that it predicts or is validated on at that moment.
    """

    model: SeenModel
    variable: str
    fit: int | None
    settings: frozenset[Settings]
    columns: int | None
    sample: InputSample | None = None
    rows: int = 0

    @property
    def name(self) -> str:
        """Its variable, or else its class."""
        return self.variable or type(predictor_of(self.model.estimator)).__name__

    def is_like(self, other: ModelState) -> bool:
        """Return whether two models have the same steps, settings and inputs, whatever rows they were fitted on."""
        has_same_inputs = None in (self.columns, other.columns) or self.columns == other.columns
        return has_same_inputs and not self.settings.isdisjoint(other.settings)

    def is_copy_of(self, scored: ModelState) -> bool:
        """Return whether the score of another model holds for it. A fit on a sample, or on the test rows, is worse."""
        return self.is_like(scored) and not 0 < self.rows < MIN_ROWS_OF_COPY * scored.rows

    def has_same_fit(self, other: ModelState) -> bool:
        """Return whether two models end in the same fitted predictor."""
        return self.fit is not None and self.fit == other.fit

    def is_itself(self, other: ModelState) -> bool:
        """Return whether two are the same model, and neither is a copy."""
        return self.has_same_fit(other) or (self.model is other.model and self.is_like(other))

    def difference_from(self, other: ModelState) -> str:
        """Return what it has in place of what another model has."""
        if self.settings.isdisjoint(other.settings):
            return describe_difference(self.settings, other.settings)
        if self.is_like(other):
            return f"{self.rows:,} training rows instead of {other.rows:,}"
        return f"{self.columns} columns instead of {other.columns}"


class SeenPrediction(NamedTuple):
    """A call by which a model has predicted or scored some rows."""

    state: ModelState
    method: str
    rows: int
    site: CallSite
    statement: int


class SeenSave(NamedTuple):
    """A model that is saved or logged. `target` is the path of its file; "" if that is not known."""

    state: ModelState
    target: str
    site: CallSite
    statement: int

    @property
    def file_name(self) -> str:
        """The target without its folder, which differs between runs."""
        return PurePath(self.target).name


class ScoredModel(NamedTuple):
    """The model behind a score. `is_direct`: whether the metric has got its predictions as they are."""

    state: ModelState
    is_direct: bool

    def describe(self) -> ModelDescription:
        """Return its arguments and its inputs as plain data."""
        model, sample = self.state.model, self.state.sample
        # A forecast that is fed its own predictions gets other values from each model.
        inputs = None if sample is None else sample.describe(with_values=self.is_direct)
        return ModelDescription(arguments_of(model.estimator, model.fit_keywords), inputs)


class SeenModels:
    """The models of one run.

    Attributes:
        last_rows: The number of rows of the last prediction.
        fitted_rows: The numbers of rows that models were fitted on.
        saves: The saved models, without those whose file was written again.
    """

    def __init__(self) -> None:
        self.fitted_rows: set[int] = set()
        self.last_rows = 0
        self.saves: list[SeenSave] = []
        self._models: dict[int, SeenModel] = {}
        self._fits = count()
        self._predictions: dict[object, SeenPrediction] = {}
        self._recent: deque[tuple[SeenPrediction, Any]] = deque(maxlen=MAX_RECENT_PREDICTIONS)
        self._saved_steps: list[Any] = []

    @property
    def predictions(self) -> list[SeenPrediction]:
        """Which model has predicted where. What a loop repeats with the same model is listed once."""
        return list(self._predictions.values())

    def of(self, estimator: Any) -> SeenModel:
        """Return the record of a model."""
        return self._models.setdefault(id(estimator), SeenModel(estimator))

    def state_of(self, estimator: Any, site: CallSite) -> ModelState:
        """Return a model as it is now, at a call that uses it."""
        model = self.of(estimator)
        fit = self.of(_steps_of(estimator)[-1]).fit
        settings = model.settings or settings_of(estimator)
        return ModelState(model, _variable_of(estimator, site), fit, settings, model.columns, rows=model.rows)

    def state_after_validation(self, estimator: Any, features: Any, call: OwnerCall) -> ModelState:
        """Return the model that a cross-validation has just scored. Unless it is a search, only clones were fitted."""
        state = self.state_of(estimator, call.site)._replace(rows=length(features))
        fit = state.fit if estimator is call.receiver else None
        sample = InputSample.of(features)
        return state._replace(fit=fit, settings=settings_of(estimator), columns=_count_columns(features), sample=sample)

    def has_regressor(self) -> bool:
        """Return whether a model is known to predict numbers, and not classes."""
        from sklearn.base import RegressorMixin

        return any(isinstance(model.estimator, RegressorMixin) for model in self._models.values())

    def fitting(self, call: OwnerCall, run: Callable[[], Any]) -> Any:
        """Let `run` make a call of `fit`, note the fit, and return the result."""
        estimator = call.receiver
        settings = settings_of(estimator, is_fitted=False)
        result = run()
        settings |= settings_of(estimator)  # XGBoost changes its own as it fits
        settings |= settings_by_rounds(getattr(estimator, "best_estimator_", estimator), _steps_of(estimator)[-1])
        self.of(_steps_of(estimator)[-1]).fit = next(self._fits)
        for model in map(self.of, (estimator, getattr(estimator, "best_estimator_", estimator))):
            model.settings = settings
            model.columns = _count_columns(call.argument(0, "X"))
            model.rows = length(call.argument(0, "X"))
            model.fit_keywords = _fit_keywords(call)
        return result

    def note_prediction(self, call: OwnerCall, statement: int, rows: int, result: Any = None) -> None:
        """Note that a model predicts. `result` is None while its `score` runs."""
        key = id(call.receiver), self.of(_steps_of(call.receiver)[-1]).fit, call.site, statement, rows
        if key not in self._predictions:
            state = self.state_of(call.receiver, call.site)._replace(sample=InputSample.of(call.argument(0, "X")))
            self._predictions[key] = SeenPrediction(state, call.function.__name__, rows, call.site, statement)
        self.last_rows = rows
        self._recent.append((self._predictions[key], result))

    def note_out_of_fold(self, state: ModelState, call: OwnerCall, statement: int, result: Any) -> None:
        """Note the predictions of `cross_val_predict`."""
        prediction = SeenPrediction(state, call.function.__name__, length(result), call.site, statement)
        self._predictions[len(self._predictions)] = prediction
        self._recent.append((prediction, result))
        self.last_rows = 0

    def note_save(self, call: OwnerCall, statement: int) -> None:
        """Note the models in what a call is about to save."""
        values = [*call.args, *call.keywords.values(), call.receiver]
        target = next(filter(None, map(path_of, values)), "")
        # A tracker keeps each model that it gets, and so does a file that is still open.
        is_appended = any(map(_has_content, values))
        if target and not is_appended and call.function.__name__ != "log_model":
            self.saves = [save for save in self.saves if save.target != target]
        self.note_saved_value(values, target, call.site, statement)

    def calling_user_function(self, call: OwnerCall, statement: int, run: Callable[[], Any]) -> Any:
        """Let `run` call a user's function. One named like a library's may save in a way that is not followed."""
        name = call.function.__name__
        before = self.saves[-1:]
        result = run()
        is_save = name in ("log_model", "save_model") or (name == "save" and _is_predictor(call.receiver))
        if is_save and self.saves[-1:] == before:
            self.note_save(call, statement)
        return result

    def note_saved_value(self, value: Any, target: str, site: CallSite, statement: int) -> None:
        """Note the models in a value that is saved, also within a dict or a custom object."""
        for member in _estimators_in(value, MAX_BUNDLE_DEPTH):
            self._saved_steps += _steps_of(member)
            if _is_predictor(member):
                self.saves.append(SeenSave(self.state_of(self._owner_of(member), site), target, site, statement))

    def _owner_of(self, predictor: Any) -> Any:
        """Return the model that has this booster, through which LightGBM and XGBoost save; else the object itself."""
        owners = (model.estimator for model in self._models.values())
        return next((owner for owner in owners if getattr(owner, "_Booster", None) is predictor), predictor)

    def note_copy(self, original: Any, copy: Any) -> None:
        """Let a copy count as made where its original was, whichever arguments the file then sets."""
        source = self.innermost(self.of(original))
        predictor = predictor_of(copy)
        if type(predictor) is type(source.estimator):  # a search may have replaced that step
            self.of(predictor).site = source.site

    def behind(self, arrays: tuple[Array, Array], sites: tuple[CallSite, ...]) -> ScoredModel | None:
        """Return the model whose predictions a metric gets; if they were transformed, the last that has predicted."""
        recent = [(seen, result) for seen, result in reversed(self._recent) if seen.rows == len(arrays[0])]
        for seen, result in recent:
            if result is None and seen.site in sites:  # within its `score`
                return ScoredModel(seen.state, True)
        for seen, result in recent:
            if result is not None and any(_has_column(result, array) for array in arrays):
                return ScoredModel(seen.state, True)
        if not self._recent:
            return None
        last, _ = recent[0] if recent else self._recent[-1]
        return ScoredModel(last.state, False)

    def saves_of(self, scored: ModelState) -> list[SeenSave]:
        """Return the saves of a model or of a copy. Its fitted steps may also be saved one by one, or joined."""
        saved_steps = set(map(id, self._saved_steps))
        has_all_steps = saved_steps.issuperset(map(id, _steps_of(scored.model.estimator)))
        return [
            save
            for save in self.saves
            if save.state.is_copy_of(scored) or (has_all_steps and save.state.has_same_fit(scored))
        ]

    def has_saved(self, step: Any) -> bool:
        """Return whether a transformer or a model was saved, alone or within another."""
        return any(saved is step for saved in self._saved_steps)

    def shipped_as(self, scored: ModelState, scored_sizes: Collection[int]) -> list[ModelState]:
        """Return a model and its copies as far as they are saved, or else predict rows that are not scored."""
        if saves := self.saves_of(scored):
            return [save.state for save in saves]
        used = (seen.state for seen in self._predictions.values() if seen.rows not in scored_sizes)
        return [state for state in used if state.is_like(scored)]

    def innermost(self, model: SeenModel) -> SeenModel:
        """Return the predictor within a pipeline or a search, as the user's code made it."""
        estimator = model.estimator
        for other in self._models.values():
            if getattr(other.estimator, "best_estimator_", None) is estimator:
                estimator = other.estimator
        estimator = predictor_of(estimator)
        inner_model = self.of(estimator)
        if inner_model.site is not None:
            return inner_model
        settings = settings_of(estimator)
        originals = (other for other in self._models.values() if other.site and settings & settings_of(other.estimator))
        return next(originals, inner_model)


def _steps_of(estimator: Any) -> list[Any]:
    """Return the objects that do a fitted model's work, with the predictor last."""
    estimator = getattr(estimator, "best_estimator_", estimator)
    if not hasattr(type(estimator), "named_steps"):
        return [estimator]
    steps = (step for _, step in estimator.steps if step not in (None, "passthrough"))
    return [part for step in steps for part in _steps_of(step)] or [estimator]


def _is_predictor(value: Any) -> bool:
    """Whether a value predicts labels, unlike a pipeline that only transforms, or a model of clusters or outliers.

    Such a pipeline still has `predict` in its class. Clusters and outliers are features, not labels.
    """
    if not (hasattr(type(value), "predict") and hasattr(value, "predict")):
        return False
    return _UNSUPERVISED.isdisjoint(kind.__name__ for kind in type(predictor_of(value)).__mro__)


def _estimators_in(value: Any, depth: int) -> Iterator[Any]:
    """Yield the estimators in a value."""
    if hasattr(type(value), "predict") or hasattr(type(value), "get_params"):
        yield value
    members: Any = ()
    if isinstance(value, dict):
        members = value.values()
    elif isinstance(value, list | tuple):
        members = value
    elif isinstance(value, SimpleNamespace) or is_own(type(value).__module__):
        members = getattr(value, "__dict__", {}).values()
    for member in islice(members, MAX_BUNDLE_MEMBERS) if depth else ():
        yield from _estimators_in(member, depth - 1)


def _variable_of(estimator: Any, site: CallSite) -> str:
    """Of several variables, a caller's before a function's parameter, and then the one that the call names."""
    variables = {key: value for key, value in user_variables().items() if not key[1].startswith("_")}
    words = re.findall(r"\w+", site.text)
    # A reader knows a name by its outermost use, and not as the `obj` of some function that saves.
    outermost: dict[str, Any] = {}
    for (_, name), value in variables.items():
        outermost.setdefault(name, value)
    own = [key for key, value in variables.items() if value is estimator and outermost[key[1]] is estimator]
    scopes = list(dict.fromkeys(scope for scope, _ in variables))
    names = [name for _, name in sorted(own, key=lambda key: (scopes.index(key[0]), key[1] not in words))]
    entries = [
        f"{name}[{key!r}]"
        for (_, name), value in variables.items()
        if isinstance(value, dict)
        for key, member in islice(value.items(), MAX_BUNDLE_MEMBERS)
        if member is estimator
    ]
    # A loop's variable soon stands for the next model.
    choices = entries + names if is_in_loop() else names + entries
    return choices[0] if choices else ""


def _fit_keywords(call: OwnerCall) -> tuple[str, ...]:
    """Return the names of a fit's further arguments, without the name of the step that a pipeline needs."""
    given = call.fit_options()
    names = (name.rpartition("__")[2] for name, value in given.items() if value is not None)
    return tuple(name for name in names if name not in ("X", "x", "y"))


def _has_content(value: Any) -> bool:
    return isinstance(value, io.IOBase) and not value.closed and value.seekable() and value.tell() > 0


def _count_columns(features: Any) -> int | None:
    shape: tuple[int, ...] = getattr(features, "shape", ())
    return int(shape[1]) if len(shape) == 2 and not hasattr(features, "toarray") else None


def is_search(estimator: Any) -> bool:
    """Return whether an estimator searches the arguments of another by cross-validation."""
    return any(kind.__name__ == "BaseSearchCV" for kind in type(estimator).__mro__)


def wrapped_by(estimator: Any) -> Any:
    """Return the estimator of a search, the last step of a pipeline, or a wrapped regressor; else None."""
    if is_search(estimator):
        return estimator.estimator
    if hasattr(type(estimator), "named_steps"):
        return estimator.steps[-1][1]
    return getattr(estimator, "regressor", None)


def predictor_of(estimator: Any) -> Any:
    """Return the model within any searches and pipelines."""
    while (inner := wrapped_by(estimator)) is not None:
        estimator = inner
    return estimator


def describe_input(features: Any, labels: Any, keywords: Collection[str]) -> ModelInput:
    """Return what a model's `fit` gets."""
    kinds = [dtype.kind for dtype in features.dtypes] if isinstance(features, pd.DataFrame) else []
    shape: tuple[int, ...] = getattr(labels, "shape", ())
    values = np.asarray(labels if isinstance(labels, pd.Series | pd.DataFrame | np.ndarray) else None)
    return ModelInput(
        has_gaps=isinstance(features, pd.DataFrame | np.ndarray) and bool(np.asarray(pd.isna(features)).any()),
        is_sparse=hasattr(features, "toarray"),
        has_categories=any(kind not in "biuf" for kind in kinds),
        has_weights=any(name.endswith("sample_weight") for name in keywords),
        targets=int(shape[1]) if len(shape) > 1 else 1,
        has_positive_labels=values.dtype.kind in "iuf" and bool((values > 0).all()),
        suits_lightgbm=_suits_lightgbm(features),
    )


def _suits_lightgbm(features: Any) -> bool:
    if hasattr(features, "toarray"):
        return bool(features.dtype.kind == "f")
    if not isinstance(features, pd.DataFrame):
        return True
    names = [str(name).replace(" ", "_") for name in features.columns]
    has_plain_names = len(set(names)) == len(names) and not re.search(r'[][{}":,]', "".join(names))
    return has_plain_names and not any(isinstance(dtype, pd.ArrowDtype) for dtype in features.dtypes)


def _has_column(result: Any, array: Array) -> bool:
    with suppress(TypeError, ValueError):  # the user's model may return anything
        predicted = as_array(result) if length(result) == len(array) else array[:0]
        return are_equal(predicted[:, -1] if predicted.ndim > array.ndim else predicted, array)
    return False
