"""The steps and settings of a model as plain data, by which a copy of it is recognised."""

from __future__ import annotations

import inspect
from collections.abc import Iterator
from contextlib import suppress
from itertools import product
from typing import Any

import numpy as np

from hexdag_lab.core.base.wording import shortened
from hexdag_lab.core.dag.code.own_code import is_own
from hexdag_lab.judge.plain_files.rows.tables import digest_tables, is_table

MAX_DEPTH = 12
MAX_VALUE_LENGTH = 40  #: in a sentence
#: A verdict holds whatever these are.
_IRRELEVANT = frozenset({"memory", "n_jobs", "nthread", "random_seed", "random_state", "seed", "verbose", "verbosity"})
_ROUNDS = frozenset({"iterations", "max_iter", "n_estimators"})
_STOPPING = frozenset(
    {"callbacks", "early_stopping", "early_stopping_round", "early_stopping_rounds", "eval_metric", "n_iter_no_change"}
    | {"od_type", "od_wait", "scoring", "use_best_model", "validation_fraction"}
)

Settings = tuple[tuple[tuple[str, ...], str], ...]
"""Each class and value with the path to it, as in `((), "Ridge"), (("alpha",), "1.0")`."""


def settings_of(estimator: Any, *, is_fitted: bool = True) -> frozenset[Settings]:
    """Return the settings that a model stands for. A fitted search also stands for those that it has chosen."""
    if not is_fitted:
        return frozenset([tuple(_flatten(estimator, ()))])
    estimators = [estimator]
    with suppress(Exception):  # it is no search, or has not run
        from sklearn.base import clone

        estimators.append(clone(estimator.estimator).set_params(**clone(estimator.best_params_, safe=False)))
    if hasattr(estimator, "best_estimator_"):
        estimators.append(estimator.best_estimator_)
    return frozenset(tuple(_flatten(model, ())) for model in estimators)


def settings_by_rounds(estimator: Any, predictor: Any) -> frozenset[Settings]:
    """Return the settings of a fitted model with the rounds that its last step has kept, and without early stopping.

    A refit with that number of rounds has the same ones."""
    if _ROUNDS.isdisjoint(_members(predictor)):
        return frozenset()
    settings = {path: value for path, value in _flatten(estimator, ()) if _STOPPING.isdisjoint(path)}
    limits = [path for path in settings if not _ROUNDS.isdisjoint(path[-1:])]
    best = _stopping_round(predictor)
    if not (best and limits):
        return frozenset([tuple(settings.items())])
    # Some libraries count their rounds from 0.
    return frozenset(tuple((settings | {limits[-1]: repr(rounds)}).items()) for rounds in (best, best + 1))


def _stopping_round(predictor: Any) -> int:
    """Return the round at which a model has stopped early, or 0 if it has not."""
    names = ["best_iteration_", "best_iteration"]
    if getattr(predictor, "n_iter_no_change", None):
        names.append("n_estimators_")
    if getattr(predictor, "do_early_stopping_", getattr(predictor, "early_stopping", False)):
        names.append("n_iter_")
    for name in names:
        with suppress(Exception):  # a property of a model that has not stopped
            return max(0, int(getattr(predictor, name)))
    return 0


def describe_difference(ours: frozenset[Settings], theirs: frozenset[Settings]) -> str:
    """Return the first difference between two models: "max_depth=3 instead of 5"."""
    # Each model stands for several settings, so the two that are most alike are compared.
    pairs = product(sorted(ours), sorted(theirs))
    our_settings, their_settings = min(pairs, key=lambda pair: len(set(pair[0]) ^ set(pair[1])))
    others = dict(their_settings)
    for path, value in our_settings:
        if others.get(path, value) != value:
            name = f"{path[-1]}=" if path and path[-1].isidentifier() else ""
            return f"{name}{shortened(value, MAX_VALUE_LENGTH)} instead of {shortened(others[path], MAX_VALUE_LENGTH)}"
    return "other steps"


def _flatten(value: Any, path: tuple[str, ...]) -> Iterator[tuple[tuple[str, ...], str]]:
    """Yield the path and text of each setting in a value, also of nested ones."""
    if isinstance(value, np.generic):
        value = value.item()
    if isinstance(value, float) and value.is_integer() and value not in (0, 1):  # max_features=1 is not 1.0
        value = int(value)
    if value is None or isinstance(value, str | int | float | slice):
        yield path, repr(value)
    elif isinstance(value, type) or inspect.isroutine(value) or isinstance(value, np.ufunc):
        yield path, getattr(value, "__name__", "")
    elif len(path) < MAX_DEPTH:
        if not isinstance(value, dict | list | tuple):
            yield path, type(value).__name__
        for key, member in _members(value).items():
            if key not in _IRRELEVANT:
                yield from _flatten(member, (*path, key))


def _is_setting(value: Any) -> bool:
    """Whether an attribute is a setting. Others are data, or lead to the whole graph of a network."""
    if isinstance(value, dict | list | tuple):
        return not is_table(value)
    return isinstance(value, str | int | float | np.generic) or hasattr(value, "get_params")


def _members(value: Any) -> dict[str, Any]:
    """Return the parts of a value that may be settings, by name: its items, parameters or attributes."""
    if isinstance(value, dict):
        return dict(sorted(((str(key), member) for key, member in value.items()), key=lambda item: item[0]))
    if isinstance(value, tuple) and len(value) > 1 and isinstance(value[0], str) and hasattr(value[1], "get_params"):
        value = value[1:]  # the name of a step makes no difference
    if isinstance(value, list | tuple):
        return {str(number): member for number, member in enumerate(value)}
    if is_table(value):
        return {"values": digest_tables(value)}
    if hasattr(type(value), "tolist"):  # an index of columns
        return {"values": repr(value.tolist())}
    with suppress(Exception):  # the user's objects
        if hasattr(value, "get_params"):
            return _members(value.get_params(deep=False))
        # A library keeps what its constructor takes under the same name; a user-defined class may keep it under any.
        names = vars(value) if is_own(type(value).__module__) else inspect.signature(type(value)).parameters
        return {name: member for name in names if _is_setting(member := vars(value).get(name))}
    return {}
