"""Makes the fingerprint of a result, so that a study can compare results of the run and of a sandbox.

A hash of the stored bytes would not do: they depend on the codec, the layout in memory and the last digit of each
float, and a fitted model holds times and ids. So a model is compared by what later nodes compute from it.
"""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import suppress
from hashlib import sha256
from math import ceil, log, sqrt
from typing import Any

import numpy as np
from numpy.typing import NDArray

from hexdag_lab.core.runs.experiment import Fingerprint

from .score import Score

MOST_NUMBERS = 50_000  #: of one array; a larger one is sampled
MOST_ITEMS = 200  #: of a container, or columns of a frame
MOST_PIECES = 5_000  #: arrays and other values in all
DEPTH = 6

_Ingredient = bytes | NDArray[np.float64]


def fingerprint_of(value: Any) -> Fingerprint:
    """Return the fingerprint of a result."""
    digest = sha256()
    sketches: list[float] = []
    for _, piece in zip(range(MOST_PIECES), _pieces(value, DEPTH), strict=False):
        if isinstance(piece, bytes):
            digest.update(sha256(piece).digest())
        else:
            sketches.append(_sketch(piece))
    if not sketches:
        return Fingerprint(digest.hexdigest(), 0.0)
    return Fingerprint(digest.hexdigest(), _projection(np.array(sketches)) / sqrt(len(sketches)))


def _pieces(value: Any, depth: int) -> Iterator[_Ingredient]:
    """Yield the floats in a value as arrays, and all else as bytes."""
    if isinstance(value, Score):
        yield from _array_pieces(np.append(value.parts, value), depth)
    elif isinstance(value, float | np.generic):
        yield from _array_pieces(np.asarray(value), depth)
    elif value is None or isinstance(value, int | str | bytes):
        yield _exact(value)
    elif depth:
        with suppress(Exception):  # a result can be any object
            yield from _container_pieces(value, depth - 1)


def _exact(value: int | str | bytes | None) -> bytes:
    if isinstance(value, int):
        return b"%x" % value
    if isinstance(value, str):
        return value.encode(errors="replace")
    return value or b""


def _container_pieces(value: Any, depth: int) -> Iterator[_Ingredient]:
    if isinstance(value, dict):
        keys = sorted((key for key in value if isinstance(key, int | str)), key=str)
        for key in _sample(keys, MOST_ITEMS):
            yield _exact(key)
            yield from _pieces(value[key], depth)
    elif isinstance(value, list | tuple):
        yield from _sequence_pieces(value, depth)
    elif hasattr(value, "tocsr"):
        matrix = value.tocsr().sorted_indices()
        yield from _array_pieces(matrix.indices.astype(np.int64), depth)
        yield from _array_pieces(matrix.data, depth)
    elif hasattr(value, "columns") and hasattr(value, "__array__"):  # by column, as their scales differ
        for name in _sample(list(value.columns), MOST_ITEMS):
            yield _exact(str(name))
            yield from _array_pieces(np.asarray(value[name]), depth)
    elif hasattr(value, "__array__"):
        yield from _array_pieces(np.asarray(value), depth)


def _sequence_pieces(items: list[Any] | tuple[Any, ...], depth: int) -> Iterator[_Ingredient]:
    yield _exact(len(items))
    sample = _sample(items, MOST_NUMBERS)
    if all(isinstance(item, str) for item in sample):
        yield _exact("\0".join(sample))
    elif all(isinstance(item, int | float | np.number | np.bool_) for item in sample):
        yield from _array_pieces(np.array(sample), depth)
    else:
        for item in _sample(items, MOST_ITEMS):
            yield from _pieces(item, depth)


def _array_pieces(array: NDArray[Any], depth: int) -> Iterator[_Ingredient]:
    yield _exact(str(array.shape))
    sample = array.flat[:: _step(array.size, MOST_NUMBERS)]
    if array.dtype.kind == "f":
        finite = np.isfinite(sample)
        yield finite.tobytes()
        yield sample[finite].astype(np.float64)
    elif array.dtype.kind in "biuMm":
        yield sample.astype(np.int64).tobytes()
    elif array.dtype.kind in "OUST" and depth:
        yield from _sequence_pieces(sample.tolist(), depth - 1)


def _step(count: int, most: int) -> int:
    return ceil(count / most) | 1  # odd, so that it does not take only one of two columns


def _sample(items: list[Any] | tuple[Any, ...], most: int) -> list[Any]:
    return list(items[:: _step(len(items), most)])


def _sketch(floats: NDArray[np.float64]) -> float:
    """Return a number that follows the direction and the size of an array."""
    largest = float(np.abs(floats).max(initial=0.0))
    if largest == 0.0:
        return 0.0
    scaled = floats / largest
    norm = sqrt(float(np.square(scaled).sum()))
    return _projection(scaled) / norm + log(largest) + log(norm)


def _projection(floats: NDArray[np.float64]) -> float:
    positions = np.arange(len(floats), dtype=np.float64)
    weights = np.cos(positions * positions)  # they look random, and need no generator
    return float((weights * floats).sum())
