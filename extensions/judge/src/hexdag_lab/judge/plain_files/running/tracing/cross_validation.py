"""A call that cross-validates: `cross_val_score` and its like, or the `fit` of a search."""

from __future__ import annotations

import copy
from collections.abc import Callable, Iterable, Iterator
from contextlib import suppress
from typing import Any, NamedTuple

import numpy as np

from hexdag_lab.judge.plain_files.rows.labels import Array, RowNumbers, as_array, length, take
from hexdag_lab.judge.plain_files.rows.scorers import OwnCall
from hexdag_lab.judge.plain_files.rows.tables import keep
from hexdag_lab.judge.plain_files.running.execution.generators import generator_states, restore_generators

from .following import OwnerCall
from .hooks import CallSite
from .models import is_search
from .own_scores import default_scorer
from .watching import MetricCall, Pair, is_metric


class CrossValidation(NamedTuple):
    """The arguments of such a call, by scikit-learn's names."""

    estimator: Any
    X: Any
    y: Any
    groups: Any
    cv: Any
    scoring: Any
    params: dict[str, Any]

    @classmethod
    def of(cls, call: OwnerCall) -> CrossValidation:
        """Read a call."""
        given = call.by_name()
        params = given.get("params") or given.get("fit_params") or {}
        if is_search(search := call.receiver):
            return cls(search, given["X"], given.get("y"), params.get("groups"), search.cv, None, params)
        validation = cls._make([*(given.get(name) for name in cls._fields[:-1]), params])
        return validation._replace(groups=params.get("groups", validation.groups))  # with metadata routing

    def splitter(self) -> Any:
        """Return the user's splitter."""
        from sklearn.base import is_classifier
        from sklearn.model_selection import check_cv

        return check_cv(self.cv, self.y, classifier=is_classifier(self.estimator))

    def run_with(
        self, call: OwnerCall, splitter: Any, pairs: list[Pair], deal: Callable[[Iterable[Pair]], Iterable[Pair]] = iter
    ) -> Any:
        """Make the call, and add its folds to `pairs`. `deal` may replace them, unless the call needs its splitter."""
        # With metadata routing, the splitter has to be there to take the groups.
        if (is_search(call.receiver) or "groups" in self.params) and not isinstance(self.cv, Iterator):
            before = generator_states()
            pairs += copy.deepcopy(splitter).split(self.X, self.y, self.groups)
            restore_generators(before)  # the user's call draws the same folds again
            return call.run()
        pairs += deal(splitter.split(self.X, self.y, self.groups))
        if is_search(call.receiver):
            call.receiver.cv = pairs
            return call.run()
        return call.function(**call.by_name() | {"cv": pairs})

    def scorers(self) -> dict[str, Any]:
        """Return the file's scorers, each by the name of its results. One that takes the model itself is left out."""
        from sklearn.metrics import get_scorer

        scoring = self.scoring
        if scoring is None and is_search(self.estimator):
            scoring = self.estimator.scoring
            if isinstance(refit := self.estimator.refit, str) and not isinstance(scoring, str):
                scoring = scoring[refit] if isinstance(scoring, dict) else refit
        if scoring is None:
            scoring = default_scorer(self.estimator)
        if isinstance(scoring, list | tuple | set):
            scoring = {name: name for name in scoring}
        named = scoring if isinstance(scoring, dict) else {"score": scoring}
        scorers = {name: get_scorer(scorer) for name, scorer in named.items()}
        return {name: scorer for name, scorer in scorers.items() if hasattr(scorer, "_score_func")}

    def scores(self, call: OwnerCall, result: Any) -> Iterator[tuple[MetricCall, Array, FoldRepeat]]:
        """Yield each mean score in the call's result, with the scores of the folds."""
        has_weights = any(name.endswith("weight") for name in self.params)
        for name, scorer in self.scorers().items():
            if is_search(result):
                signed = [getattr(result, "best_score_", np.nan)]
            else:
                signed = result[f"test_{name}"] if isinstance(result, dict) else result
            values = scorer._sign * np.asarray(signed)
            sign = "-" if scorer._sign < 0 else ""
            ending = ".best_score_" if is_search(result) else ".mean()"
            metric = _metric_call(scorer, self.y, as_array(self.y))._replace(
                source="search" if is_search(result) else "call",
                value=float(values.mean()),
                text=f"{sign}{call.site.text}{ending}",
                is_negated=bool(sign),
                has_weights=has_weights,
            )
            yield metric, values, FoldRepeat.of(self, call, name, scorer._sign, values[-1])

    def fit_call(self, call: OwnerCall, splitter: Any, pair: Pair) -> OwnerCall:
        """Return the call that fits a clone on the training rows of a pair. A search runs whole, within them."""
        from sklearn.base import clone

        train = pair[0]
        model = copy.copy(self.estimator)
        if self.estimator is call.receiver and (isinstance(self.cv, Iterable) or hasattr(self.cv, "test_fold")):
            # The file's folds are numbers of all rows.
            within = ([np.flatnonzero(np.isin(train, rows)) for rows in original] for original in splitter.split())
            model.cv = [sides for sides in within if all(map(len, sides))]
        model = clone(model)
        if is_search(model):
            model.refit = model.refit or True
        return self.fit_rows(call.site, model, train)

    def fit_rows(self, site: CallSite, model: Any, train: RowNumbers) -> OwnerCall:
        """Return the call that fits a model on some rows, with its share of the `params`."""
        rows = length(self.X)
        routed = self._fit_params(model).items()
        params = {name: take(value, train) if length(value) == rows else value for name, value in routed}
        return OwnerCall(site, model.fit, (take(self.X, train), take(self.y, train)), params)

    def _fit_params(self, model: Any) -> dict[str, Any]:
        """Return the arguments for a model's `fit`. With metadata routing, it gets only those that it asks for."""
        from sklearn import get_config
        from sklearn.utils.metadata_routing import MetadataRouter, MethodMapping

        if not get_config()["enable_metadata_routing"]:
            is_chosen = is_search(self.estimator) and not is_search(model)  # the groups were for the search
            return {name: value for name, value in self.params.items() if not (is_chosen and name == "groups")}
        mapping = MethodMapping().add(caller="fit", callee="fit")
        router = MetadataRouter("cross_validate").add(estimator=model, method_mapping=mapping)
        return dict(router.route_params(caller="fit", params=self.params).estimator.fit)

    def score_calls(self, model: Any, pair: Pair) -> list[MetricCall]:
        """Return what each of the scorers gives its metric for the test rows of a pair."""
        calls: list[MetricCall] = []
        for scorer in self.scorers().values():
            recorder = copy.copy(scorer)
            recorder._score_func = _Recording(scorer, calls)
            recorder(model, take(self.X, pair[1]), take(self.y, pair[1]))
        return calls


class FoldRepeat(NamedTuple):
    """Fits and scores one fold of a cross-validation again. Of a search, only the settings that it has chosen.

    Attributes:
        validation: The user's call, with a clone of the estimator as it was then.
        best_params: What the search has chosen; None if the call is no search.
        name: That of the scorer's results.
        sign: -1 if the scorer negates its metric.
        last_value: The metric on the last fold.
    """

    validation: CrossValidation
    site: CallSite
    best_params: dict[str, Any] | None
    name: str
    sign: int
    last_value: float

    @classmethod
    def of(cls, validation: CrossValidation, call: OwnerCall, name: str, sign: int, last_value: float) -> FoldRepeat:
        """Read a call that has just returned."""
        from sklearn.base import clone

        search = call.receiver
        validation = validation._replace(X=keep(validation.X), y=keep(validation.y))
        if not is_search(search):
            return cls(
                validation._replace(estimator=clone(validation.estimator)), call.site, None, name, sign, last_value
            )
        column = f"split{search.n_splits_ - 1}_test_{search.refit if search.multimetric_ else 'score'}"
        with suppress(AttributeError, KeyError):  # it has chosen nothing
            last_value = sign * search.cv_results_[column][search.best_index_]
        validation = validation._replace(estimator=copy.copy(search))
        return cls(validation, call.site, getattr(search, "best_params_", {}), name, sign, last_value)

    def fit(self, pair: Pair) -> Any:
        """Return a model that is fitted on the training rows of a pair."""
        from sklearn.base import clone

        model = self.validation.estimator
        if self.best_params is not None:
            model = clone(model.estimator).set_params(**clone(self.best_params, safe=False))
        model = clone(model)
        self.validation.fit_rows(self.site, model, pair[0]).run()
        return model

    def user_score(self, pair: Pair) -> float:
        """Return the metric that scikit-learn itself computes on a pair, with the user's scoring and `params`."""
        from sklearn.model_selection import GridSearchCV, cross_validate

        estimator, X, y, _, _, scoring, params = self.validation
        if not is_search(estimator) or self.best_params is not None:  # only a splitter takes them
            params = {name: value for name, value in params.items() if name != "groups"}
        if self.best_params is None:
            results = cross_validate(estimator, X, y, cv=[pair], scoring=scoring, params=params)
            return float(self.sign * results[f"test_{self.name}"][0])
        grid = {name: [value] for name, value in self.best_params.items()}
        search = GridSearchCV(estimator.estimator, grid, scoring=estimator.scoring, cv=[pair], refit=False)
        results = search.fit(X, y, **params).cv_results_
        return float(self.sign * results[f"mean_test_{estimator.refit if estimator.multimetric_ else 'score'}"][0])


class _Recording:
    """Stands in for a scorer's metric. scikit-learn reads its signature, which `__wrapped__` gives."""

    def __init__(self, scorer: Any, calls: list[MetricCall]) -> None:
        self._scorer = scorer
        self._calls = calls
        self.__wrapped__ = scorer._score_func

    def __call__(self, labels: Any, predictions: Any, **_: Any) -> float:
        self._calls.append(_metric_call(self._scorer, labels, predictions))
        return 0.0


def _metric_call(scorer: Any, labels: Any, predictions: Any) -> MetricCall:
    function = scorer._score_func
    name = getattr(function, "__name__", "<lambda>").replace("<lambda>", "own_metric")
    arrays = as_array(labels), as_array(predictions)
    if is_metric(name) and function.__module__.startswith("sklearn."):
        return MetricCall(name, arrays, dict(scorer._kwargs), 0.0, "")
    own = OwnCall(function, {0: labels, 1: predictions, **scorer._kwargs}, (0, 1))
    return MetricCall(name, arrays, own.settings(), 0.0, "", own=own)
