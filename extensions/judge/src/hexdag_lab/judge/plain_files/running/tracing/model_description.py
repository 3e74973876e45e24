"""The arguments and the inputs of a scored model as plain data, to compare a changed model with the original."""

from __future__ import annotations

import inspect
import zlib
from collections.abc import Iterator, Sequence
from contextlib import suppress
from dataclasses import dataclass
from math import isclose
from typing import Any, NamedTuple

import numpy as np
import pandas as pd

from hexdag_lab.core.base.wording import counted, listed, shortened
from hexdag_lab.core.dag.code.own_code import is_own
from hexdag_lab.judge.built_in_agents.model_arguments import ON_COLUMNS, ModelArguments, requirements_in

SAMPLE_ROWS = 50
MAX_DEPTH = 6
MAX_ITEMS = 5000  #: of an argument's value
MAX_NAMED = 6  #: columns in a sentence
MAX_NAME_LENGTH = 40
TOLERANCE = 1e-5  #: a sum in single precision depends on the number of threads


class InputDescription(NamedTuple):
    """What a model gets.

    Attributes:
        names: Those of its columns; empty for an array.
        width: Their number.
        checksums: Of the first rows, for each column; empty if they say nothing of the code.
    """

    names: tuple[str, ...]
    width: int
    checksums: tuple[float, ...]


class ModelDescription(NamedTuple):
    """For each predictor in a model, the arguments that are not its defaults; and the model's inputs, if known."""

    arguments: tuple[ModelArguments, ...]
    inputs: InputDescription | None

    @property
    def constraints(self) -> tuple[str, ...]:
        """The arguments that hold only for its present columns."""
        stated = (item for arguments in self.arguments for item in requirements_in(arguments).items())
        return tuple(dict.fromkeys(name for name, requirement in stated if requirement.kind in ON_COLUMNS))


@dataclass(frozen=True, eq=False)
class InputSample:
    """A copy of the first rows that a model gets, since the user's code may go on to change them."""

    rows: Any

    @staticmethod
    def of(features: Any) -> InputSample | None:
        """Return the sample; None for a kind of input that has no rows."""
        with suppress(Exception):  # the user's model may take anything
            rows = features.iloc[:SAMPLE_ROWS] if hasattr(features, "iloc") else features[:SAMPLE_ROWS]
            return InputSample(rows.copy() if hasattr(rows, "copy") else rows)
        return None

    def describe(self, *, with_values: bool) -> InputDescription | None:
        """Return its columns; None if it is no table."""
        with suppress(Exception):  # the user's model may take anything
            rows = self.rows
            if hasattr(rows, "toarray"):
                total = float(rows.sum())
                return InputDescription((), rows.shape[1], (total,) if with_values else ())
            names = tuple(map(str, getattr(rows, "columns", ())))
            table = rows if isinstance(rows, pd.DataFrame) else pd.DataFrame(np.asarray(rows).reshape(len(rows), -1))
            checksums = tuple(_checksum(column) for _, column in table.items()) if with_values else ()
            return InputDescription(names, table.shape[1], checksums)
        return None


def _checksum(column: pd.Series[Any]) -> float:
    if not pd.api.types.is_numeric_dtype(column):
        return float(zlib.crc32(repr(column.tolist()).encode(errors="replace")))
    # Gaps get values that data seldom has, and each row a weight of its own, so that the order counts.
    values = np.nan_to_num(column.to_numpy(dtype=float, na_value=np.nan), nan=-np.pi, posinf=np.e, neginf=-np.e)
    return float(values @ np.sqrt(np.arange(1, len(values) + 1)))


def describe_changed_inputs(old: InputDescription | None, new: InputDescription | None) -> str:
    """Return what follows "The model now", such as "needs `area`"; "" if it takes the same as before."""
    if old is None or new is None:
        return ""
    if old.names and new.names and old.names != new.names:
        changes = []
        if added := [name for name in new.names if name not in old.names]:
            changes.append(f"needs {_named(added)}")
        if removed := [name for name in old.names if name not in new.names]:
            changes.append(f"does not take {_named(removed)}")
        return " and ".join(changes) or "takes its columns in another order"
    if old.width != new.width:
        return f"takes {counted(new.width, 'column')} instead of {old.width:,}"
    if len(old.checksums) != len(new.checksums):
        return ""
    pairs = enumerate(zip(old.checksums, new.checksums, strict=True))
    changed = [index for index, pair in pairs if not isclose(*pair, rel_tol=TOLERANCE, abs_tol=TOLERANCE**2)]
    if not changed:
        return ""
    if not old.names or len(old.checksums) != old.width:
        return "takes values that are prepared in another way"
    return f"takes other values in {_named([old.names[index] for index in changed])}"


def _named(columns: Sequence[str]) -> str:
    return listed([f"`{shortened(name, MAX_NAME_LENGTH)}`" for name in columns], most=MAX_NAMED)


def arguments_of(estimator: Any, fit_keywords: Sequence[str]) -> tuple[ModelArguments, ...]:
    """Return, for each predictor in a model, its arguments that are not the defaults, and those of its `fit`."""
    of_fit = dict.fromkeys(fit_keywords, ...)
    return tuple({**_given_arguments(predictor), **of_fit} for predictor in _predictors(estimator, MAX_DEPTH))


def _predictors(value: Any, depth: int) -> Iterator[Any]:
    """Yield the innermost objects that predict, as in a pipeline, a search, an ensemble or a custom class."""
    if not depth:
        return
    if isinstance(value, list | tuple):
        for member in value[:MAX_ITEMS]:
            yield from _predictors(member, depth - 1)
    elif _predicts_labels(value):
        members = (vars(value) if _is_plain_user_class(value) else _parameters(value)).values()
        inner = [predictor for member in members for predictor in _predictors(member, depth - 1)]
        yield from inner or [value]


def _predicts_labels(value: Any) -> bool:
    """Whether a value is a pipeline or a supervised model. What has `fit_predict` gives clusters."""
    kind = type(value)
    return hasattr(kind, "named_steps") or (hasattr(kind, "predict") and not hasattr(kind, "fit_predict"))


def _is_plain_user_class(value: Any) -> bool:
    """Whether a value is of a user's class that is no estimator, whose attributes would include what it fitted."""
    return is_own(type(value).__module__) and hasattr(value, "__dict__") and not hasattr(value, "get_params")


def _parameters(estimator: Any) -> dict[str, Any]:
    with suppress(Exception):  # the user's objects
        if hasattr(estimator, "get_params"):
            return dict(estimator.get_params(deep=False))
        return dict(estimator.params)  # a booster of LightGBM
    return {}


def _given_arguments(estimator: Any) -> dict[str, object]:
    defaults: dict[str, Any] = {}
    for kind in reversed(type(estimator).__mro__):  # XGBoost passes most on to its base class
        with suppress(TypeError, ValueError):
            parameters = inspect.signature(kind).parameters.values()
            optional = (parameter for parameter in parameters if parameter.default is not parameter.empty)
            defaults |= {parameter.name: parameter.default for parameter in optional}
    given = {name: _plain(value, MAX_DEPTH) for name, value in _parameters(estimator).items() if value is not None}
    return {name: value for name, value in given.items() if repr(value) != repr(_plain(defaults.get(name), MAX_DEPTH))}


def _plain(value: Any, depth: int) -> object:
    """Convert a value to plain data, with floats rounded. Any other object becomes its name, or `...`."""
    if isinstance(value, np.generic | np.ndarray | pd.Series | pd.Index):
        value = value.tolist()
    if isinstance(value, float):
        return float(f"{value:.6g}")
    if value is None or isinstance(value, str | int):
        return value
    if depth and isinstance(value, dict) and len(value) <= MAX_ITEMS:
        return {_plain(key, 0): _plain(member, depth - 1) for key, member in value.items()}
    if depth and isinstance(value, list | tuple) and len(value) <= MAX_ITEMS:
        return [_plain(member, depth - 1) for member in value]
    return getattr(value, "__name__", ...)
