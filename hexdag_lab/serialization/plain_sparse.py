"""Takes scipy's sparse matrices apart for `plain`, and builds them again from untrusted parts."""

from __future__ import annotations

from collections.abc import Callable
from typing import Any

import numpy as np

from .plain_parts import Steps, checked, checked_vector

_CLASSES = {f"{form}_{kind}" for form in ("csr", "csc", "coo") for kind in ("array", "matrix")}


def parts(matrix: Any, place: Steps) -> tuple[Any, ...] | None:
    """Return the tag of a value and the parts that its builder takes, or None if its class is not known here."""
    name = type(matrix).__name__
    if name not in _CLASSES or type(matrix) is not _class(name):
        return None
    return "sparse", name, tuple(map(int, matrix.shape)), matrix.data, *_positions(matrix)


def _positions(matrix: Any) -> tuple[Any, ...]:
    if matrix.format != "coo":
        return matrix.indices, matrix.indptr
    return getattr(matrix, "coords", None) or (matrix.row, matrix.col)  # scipy 1.12 has no `coords`


def _class(name: str) -> Any:
    from scipy import sparse  # slow to load

    return getattr(sparse, name)


def _matrix(name: str, shape: Any, data: Any, *positions: Any) -> Any:
    if name not in _CLASSES:
        raise ValueError("a sparse format is unknown")
    data, shape = checked_vector(data, "biufc"), checked(shape, tuple)
    positions = tuple(checked_vector(axis, "i") for axis in positions)
    wide = positions[0].dtype == np.int64  # a constructor may narrow them
    if name.startswith("coo"):
        matrix = _class(name)((data, positions), shape=shape)
        if wide and hasattr(matrix, "coords"):
            matrix.coords = tuple(axis.astype(np.int64, copy=False) for axis in matrix.coords)
        elif wide:
            matrix.row, matrix.col = (axis.astype(np.int64, copy=False) for axis in _positions(matrix))
        return matrix
    matrix = _class(name)((data, *positions), shape=shape)
    matrix.check_format(full_check=True)  # scipy's native code trusts the positions
    if (matrix.indptr[1:] < matrix.indptr[:-1]).any():  # not checked there if the last one is 0
        raise ValueError("the rows of a sparse matrix overlap")
    if wide:
        matrix.indices, matrix.indptr = (axis.astype(np.int64, copy=False) for axis in (matrix.indices, matrix.indptr))
    return matrix


BUILDERS: dict[str, Callable[..., Any]] = {"sparse": _matrix}
