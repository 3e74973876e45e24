"""A result is what its function returned: whatever readers, or the function itself, do with theirs afterwards.

The same on pools is in `tests/runtime/test_pools.py`.
"""

from __future__ import annotations

import asyncio
import pickle
import sys
from collections import deque
from dataclasses import dataclass

import numpy as np
import pandas as pd
import pytest
import scipy.sparse

from hexdag_lab.core.base.errors import SchemaError
from hexdag_lab.core.machine import messages as ms
from hexdag_lab.serialization import stored, values
from hexdag_lab.serialization.original import _copied, original
from tests.worker.attempts import attempt


@dataclass
class Fit:
    weights: np.ndarray
    notes: list


def zero(array):
    array[...] = np.zeros((), array.dtype)


def zero_column(frame):
    frame["a"] = 0
    frame.loc[0, "b"] = frame.loc[1, "b"]


#: how a value of so many numbers is made, and how somebody spoils it
KINDS = {
    "list": (lambda n: [float(i) for i in range(n)], list.clear),
    "list of lists": (lambda n: [[i] for i in range(n)], lambda v: v[0].append(1)),
    "dict": (lambda n: {str(i): i for i in range(n)}, dict.clear),
    "set": (lambda n: set(range(n)), set.clear),
    "deque": (lambda n: deque(range(n)), deque.clear),
    "bytearray": (lambda n: bytearray(8 * n), bytearray.clear),
    "array": (lambda n: np.arange(float(n)), zero),
    "array by columns": (lambda n: np.asfortranarray(np.arange(float(n // 2 * 2)).reshape(2, -1)), zero),
    "part of an array": (lambda n: np.arange(2.0 * n)[n:], zero),
    "every other number": (lambda n: np.arange(2.0 * n)[::2], zero),
    "times": (lambda n: np.arange(n).astype("M8[s]"), zero),
    "records": (lambda n: np.ones(n, dtype=[("a", "i4"), ("b", "f4")]), zero),
    "objects": (lambda n: np.array([[i] for i in range(n)] + [None], dtype=object), lambda v: v[0].append(1)),
    "masked": (lambda n: np.ma.masked_less(np.arange(float(n)), 3), lambda v: v.mask.fill(True)),
    "frame": (lambda n: pd.DataFrame({"a": np.arange(float(n)), "b": range(n)}), zero_column),
    "frame of text": (lambda n: pd.DataFrame({"a": range(n), "b": [f"row {i}" for i in range(n)]}), zero_column),
    "frame of lists": (lambda n: pd.DataFrame({"a": [[i] for i in range(n)]}), lambda v: v["a"][0].append(1)),
    "series": (lambda n: pd.Series(np.arange(float(n))), lambda v: v.__setitem__(0, 9.0)),
    "sparse": (lambda n: scipy.sparse.eye(n, format="csr"), lambda v: zero(v.data)),
    "arrays in a dict": (lambda n: {"x": np.arange(float(n)), "y": (np.ones(n),)}, lambda v: zero(v["y"][0])),
    "arrays in an object": (lambda n: Fit(np.arange(float(n)), [1]), lambda v: zero(v.weights)),
}
#: how many numbers of 8 bytes each: far below 64 KiB, just below, just above, far above; and how they are kept
CASES = ((8, None), (8170, True), (8192, None), (20_000, False))


def plain(value):
    """A value as lists, to be compared."""
    if isinstance(value, dict | Fit):
        return {name: plain(item) for name, item in (value if isinstance(value, dict) else vars(value)).items()}
    if isinstance(value, pd.DataFrame):
        return value.to_dict("list")
    if scipy.sparse.issparse(value):
        return value.shape, value.data.tolist(), value.indices.tolist()
    if isinstance(value, tuple):
        return [plain(item) for item in value]
    return value.tolist() if hasattr(value, "tolist") else value


@pytest.mark.parametrize("kind", KINDS)
def test_readers_and_the_store_get_what_was_returned_whatever_others_do_with_theirs(kind):
    make, spoil = KINDS[kind]
    for count, durable in CASES:
        made, returned = attempt(make, params={"n": count}, durable=durable), plain(make(count))
        theirs = made.value
        spoil(theirs)
        assert plain(theirs) != returned
        assert (type(made.value), plain(made.value)) == (type(theirs), returned)
        for write in made.later:
            write()
        kept = [message.result for message in made.of(ms.ResultKept)][-1] if made.later else made.result
        assert (kept.where == "pool") == (durable is False and kept.size > values.INLINE)
        if kept.where != "pool":
            assert plain(stored.read(kept, made.blobs.get)) == returned


def keeps(count, wrap):
    """Goes on having what it returns."""
    sys.kept = np.arange(float(count))
    return wrap(sys.kept)


@pytest.mark.parametrize("wrap", [lambda a: a, lambda a: a[:], lambda a: {"x": (a.reshape(2, -1),)}, lambda a: a[1:]])
def test_code_that_goes_on_writing_to_what_it_has_returned_changes_no_result(wrap, monkeypatch):
    monkeypatch.setattr(sys, "kept", None, raising=False)
    for count, _ in CASES:
        made = attempt(keeps, params={"count": count}, ups={"wrap": wrap})
        sys.kept += 1
        assert plain(made.value) == plain(wrap(np.arange(float(count))))


def new():
    return {"x": np.arange(20_000.0), "y": np.asfortranarray(np.ones((200, 200)))}


async def awaited():
    return np.arange(20_000.0)


def yielded():
    yield np.arange(20_000.0)


def changed(a):
    a += 1
    return a


@pytest.mark.parametrize("fn", [new, awaited, yielded, changed])
@pytest.mark.parametrize("timeout", [None, 30])
def test_an_array_that_nobody_else_has_is_copied_for_its_readers_only(fn, timeout, monkeypatch):
    copied = []
    monkeypatch.setattr("hexdag_lab.serialization.original._copied", lambda buffer: copied.append(1) or _copied(buffer))
    ups = {"a": attempt(awaited).outcome} if fn is changed else {}
    outcome = attempt(fn, timeout=timeout, pool=ups).outcome
    assert len(copied) == len(ups)
    outcome.read()
    assert len(copied) == len(ups) + len(outcome.original.buffers)


def test_an_awaited_array_is_not_copied_though_its_task_is_still_held(monkeypatch):
    async def leaves_its_task():
        sys.kept = asyncio.current_task()
        return np.arange(20_000.0)

    copied = []
    monkeypatch.setattr(sys, "kept", None, raising=False)
    monkeypatch.setattr("hexdag_lab.serialization.original._copied", copied.append)
    assert attempt(leaves_its_task).outcome.ok
    assert copied == []


def test_what_cannot_be_copied_is_shared_by_the_readers_of_a_process():
    class DataSet:  # as of an open HDF5 file
        dtype, nbytes = np.dtype("f8"), 10**6

        def __reduce__(self):
            raise TypeError("it belongs to a file")

    value = DataSet()
    assert original(value).apart().copy() is value
    with pytest.raises(SchemaError, match="it belongs to a file"):
        original(value).kept()


@pytest.mark.parametrize("protocol", [4, 5])  # as Dask has it by way of the scheduler, and between workers
def test_a_result_travels_from_worker_to_worker_to_worker(protocol):
    there = original({"x": np.arange(20_000.0), "y": 1})
    for _ in range(3):
        buffers = []
        data = pickle.dumps(there, protocol, buffer_callback=buffers.append if protocol == 5 else None)
        there = pickle.loads(data, buffers=[bytes(buffer) for buffer in buffers])
    back = there.copy()
    back["x"] += 1
    assert there.copy()["x"][0] == 0
