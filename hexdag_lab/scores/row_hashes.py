"""Hashes of rows that depend only on their values: not on the container, the dtype, the process or NumPy's version."""

from __future__ import annotations

import sys
from collections.abc import Mapping, Set
from contextlib import suppress
from datetime import date
from decimal import Decimal
from hashlib import blake2b
from numbers import Integral, Real
from typing import Any

import numpy as np
from numpy.typing import NDArray

Hashes = NDArray[np.uint64]

MISSING = np.uint64(0)  #: the hash of NaN, None, NA and NaT, and of each row that holds one
_FRACTION = np.uint64(0xA5A5_A5A5_A5A5_A5A5)  # tells the bits of a float from an integer


def mixed(numbers: NDArray[Any]) -> Hashes:
    """Scramble integers with SplitMix64. Different numbers stay different."""
    bits = numbers.astype(np.uint64) + np.uint64(0x9E37_79B9_7F4A_7C15)
    bits = (bits ^ (bits >> np.uint64(30))) * np.uint64(0xBF58_476D_1CE4_E5B9)
    bits = (bits ^ (bits >> np.uint64(27))) * np.uint64(0x94D0_49BB_1331_11EB)
    scrambled: Hashes = bits ^ (bits >> np.uint64(31))
    return scrambled


def row_hashes(rows: Any, *, with_gaps: bool = False) -> Hashes:
    """Hash each row of a sequence, array or frame that has at least one. `with_gaps` makes NaN a value like others."""
    array = _as_array(rows)
    cells = _cell_hashes(np.asarray(array).ravel())
    if np.ma.isMaskedArray(array):
        cells[np.ma.getmaskarray(array).ravel()] = MISSING
    if with_gaps:
        cells[cells == MISSING] = 1
    return _combined(cells.reshape(len(array), -1))


def _as_array(rows: Any) -> NDArray[Any]:
    if hasattr(rows, "toarray"):  # a sparse matrix
        return np.asarray(rows.toarray())
    if not isinstance(rows, list | tuple):
        given: NDArray[Any] = np.asanyarray(rows)
        return given
    with suppress(ValueError):  # rows of different lengths
        array: NDArray[Any] = np.asarray(rows)
        if array.dtype.kind in "biuf" and not (np.abs(array) >= 2**53).any():  # larger integers may have lost digits
            return array
    return np.fromiter(rows, object, len(rows))  # NumPy would turn NaN among text into "nan"


def _combined(cells: Hashes) -> Hashes:
    """One hash for each row of a matrix. The only cell of a row keeps its hash, so a column equals a vector."""
    factors = mixed(np.arange(cells.shape[1])) | np.uint64(1)
    factors[:1] = 1
    hashes: Hashes = cells @ factors if cells.size else np.ones(len(cells), np.uint64)
    hashes[(cells == MISSING).any(axis=1)] = MISSING
    return hashes


def _cell_hashes(cells: NDArray[Any]) -> Hashes:
    kind = cells.dtype.kind
    if kind in "biu":
        return mixed(cells)
    if kind == "f":
        return _float_hashes(cells.astype(np.float64))
    if kind in "Mm":
        return np.where(np.isnat(cells), MISSING, mixed(cells.astype(f"{kind}8[ns]").view(np.int64)))
    return _object_hashes(cells.tolist())


def _float_hashes(numbers: NDArray[np.float64]) -> Hashes:
    bits = numbers.view(np.uint64) ^ _FRACTION
    whole = (numbers == np.trunc(numbers)) & (np.abs(numbers) < 2.0**63)
    bits[whole] = numbers[whole].astype(np.int64).view(np.uint64)
    return np.where(np.isnan(numbers), MISSING, mixed(bits))


def _object_hashes(cells: list[Any]) -> Hashes:
    hashes = np.zeros(len(cells), np.uint64)
    known: dict[str | date, int] = {}  # classes and groups repeat
    integers: dict[int, int] = {}  # by position, to be hashed together
    floats: dict[int, float] = {}
    for position, cell in enumerate(cells):
        if isinstance(cell, str | date):
            if cell not in known:
                known[cell] = _other_hash(cell)
            hashes[position] = known[cell]
        elif isinstance(cell, float):
            floats[position] = cell
        elif isinstance(cell, int | np.bool_ | Integral):
            integers[position] = int(cell) % 2**64
        elif isinstance(cell, Real | Decimal):
            floats[position] = float(cell)
        else:
            hashes[position] = _other_hash(cell)
    hashes[list(integers)] = mixed(np.array(list(integers.values()), np.uint64))
    hashes[list(floats)] = _float_hashes(np.array(list(floats.values()), np.float64))
    return hashes


def _other_hash(cell: Any) -> int:
    pandas = sys.modules.get("pandas")  # loaded if there is such a value
    if cell is None or (pandas is not None and (cell is pandas.NA or cell is pandas.NaT)):
        return int(MISSING)
    if isinstance(cell, Mapping):
        cell = list(cell.items())
    elif isinstance(cell, Set):  # its order differs between processes
        return text_hash(str(sorted(_object_hashes(list(cell)).tolist())))
    if isinstance(cell, list | tuple):
        inner = _object_hashes(list(cell))
    elif hasattr(cell, "__array__") and not isinstance(cell, str | bytes | np.complexfloating | np.void):
        inner = _cell_hashes(np.asarray(cell).ravel())
    else:
        return text_hash(str(cell))
    return int(_combined(inner.reshape(1, -1))[0])


def text_hash(text: str) -> int:
    """Return the hash that a cell with this text has."""
    return int.from_bytes(blake2b(text.encode("utf-8", "surrogatepass"), digest_size=8).digest())
