"""A result with large buffers is stored as several blobs, and results share the equal ones."""

from __future__ import annotations

import hashlib
import pickle
from typing import Any

import numpy as np
import pandas as pd
import pytest

from hexdag_lab.blobs import FileBlobs
from hexdag_lab.core.base.errors import NotAllowed, SchemaError
from hexdag_lab.core.base.serial import dumps, loads
from hexdag_lab.core.runs.inputs import differing
from hexdag_lab.runtime.journal.hmac_key import HmacKey
from hexdag_lab.serialization import parts, stored, values
from hexdag_lab.serialization.original import original
from tests.worker.attempts import Blobs

ROWS = 20_000
COLUMN = 8 * ROWS


def numbers(count: int) -> dict[str, Any]:
    return {f"c{seed}": np.random.default_rng(seed).random(ROWS) for seed in range(count)}


def mixed(count: int) -> dict[str, Any]:
    times, texts = np.arange(ROWS).astype("M8[ms]"), [f"row {number:05}" for number in range(ROWS)]
    return {"time": times, "text": texts, **numbers(count)}


def polars(columns: dict[str, Any]) -> Any:
    import polars as pl

    return pl.DataFrame(columns)


def arrow(columns: dict[str, Any]) -> Any:
    import pyarrow as pa

    return pa.table(columns)


def matrix(count: int) -> Any:
    return np.column_stack(list(numbers(count).values()))


TABLES = {
    "pandas": lambda n: pd.DataFrame(mixed(n)),
    "pandas, a block for each column": lambda n: pd.DataFrame(mixed(n), copy=False),
    "pandas, by rows": lambda n: pd.DataFrame(matrix(n), copy=False),
    "pandas, objects": lambda n: pd.DataFrame(mixed(n)).astype({"text": object}).assign(o=lambda f: f.text).copy(),
    "pandas, time zone": lambda n: pd.DataFrame(mixed(n)).assign(time=lambda f: f.time.dt.tz_localize("UTC")),
    "polars": lambda n: polars(mixed(n)),
    "arrow": lambda n: arrow(mixed(n)),
    "numpy, by rows": matrix,
    "numpy, by columns": lambda n: np.asfortranarray(matrix(n)),
    "numpy, with gaps": lambda n: matrix(n + 1)[:, 1:],
}


def size(blobs: Blobs) -> int:
    return sum(map(len, blobs.kept.values()))


def same(one: Any, other: Any) -> bool:
    if isinstance(one, np.ndarray):
        return one.dtype == other.dtype and np.array_equal(one, other)
    return type(one) is type(other) and one.equals(other)


@pytest.mark.parametrize("kind", TABLES)
def test_a_table_with_one_more_column_costs_about_that_column(kind):
    blobs, tables = Blobs(), [TABLES[kind](6), TABLES[kind](7)]
    first = stored.keep(tables[0], blobs.put)
    before = size(blobs)
    second = stored.keep(tables[1], blobs.put)
    assert COLUMN <= size(blobs) - before < 1.1 * COLUMN
    assert same(stored.read(first, blobs.get), tables[0])
    assert same(stored.read(second, blobs.get), tables[1])


def test_equal_columns_are_stored_once_however_they_lie_in_memory():
    blobs, frame = Blobs(), pd.DataFrame(numbers(6))
    for value in (frame, frame.iloc[:, ::2], frame.copy(), matrix(6), numbers(6), polars(numbers(6)), frame.c3):
        stored.keep(value, blobs.put)
    assert size(blobs) < 6.1 * COLUMN


@pytest.mark.parametrize(
    "make",
    [
        lambda: matrix(3),
        lambda: np.asfortranarray(matrix(3)),
        lambda: matrix(8)[::2, ::2],
        lambda: np.arange(6.0 * ROWS).reshape(2, 3, -1).transpose(1, 0, 2),
        lambda: np.arange(3 * ROWS).astype(">m8[s]").reshape(-1, 3),
        lambda: np.asfortranarray(np.arange(3 * ROWS).astype("M8[D]").reshape(-1, 3)),
        lambda: matrix(3).astype("c16"),
        lambda: matrix(3).astype("U3"),
        lambda: np.tile(matrix(3) > 0.5, (4, 1)),
        lambda: np.ones(ROWS, dtype=[("a", "i4"), ("b", "f8")]),
        lambda: np.broadcast_to(np.arange(3.0), (ROWS, 3)),
        lambda: np.frombuffer(bytes(COLUMN)),
        lambda: np.array([[f"text {i}" for i in range(ROWS)], [None] * ROWS], dtype=object),
        lambda: np.datetime64("2020-01-01").astype(object) + np.arange(ROWS).astype("m8[D]").astype(object),
    ],
)
def test_an_array_comes_back_as_from_one_pickle_and_has_its_hash(make):
    """So the cache still finds what an earlier release has stored below it."""
    blobs, whole = Blobs(), values.encode(make())
    kept = stored.keep(make(), blobs.put)
    back, expected = stored.read(kept, blobs.get), values.decode(whole, whole.inline)
    assert same(back, expected)
    assert (back.strides, back.flags.writeable) == (expected.strides, expected.flags.writeable)
    earlier = values.encode(expected)
    assert (kept.size, kept.sha256) in ((whole.size, whole.sha256), (earlier.size, earlier.sha256))


def test_polars_keeps_its_types_nulls_and_flags():
    import polars as pl
    from polars.testing import assert_frame_equal

    frame = pl.DataFrame(mixed(1)).with_columns(
        sorted=pl.int_range(ROWS).set_sorted(),
        nulls=pl.when(pl.col("c0") > 0.5).then(1),
        kind=pl.col("text").cast(pl.Categorical),
        lists=pl.concat_list("c0", "c0"),
        pairs=pl.struct("c0", "text"),
        money=pl.col("c0").cast(pl.Decimal(10, 3)),
    )
    blobs = Blobs()
    back = stored.read(stored.keep(frame, blobs.put), blobs.get)
    assert_frame_equal(back, frame)
    assert back.flags == frame.flags


def test_objects_that_a_value_has_twice_stay_one():
    column = np.empty(ROWS, dtype=object)
    column.fill(shared := [1])
    blobs, times = Blobs(), np.arange(ROWS).astype("M8[s]")
    back = stored.read(stored.keep((column, shared, times, times), blobs.put), blobs.get)
    assert back[0][5] is back[1]
    assert back[2] is back[3]


def test_a_value_with_very_many_buffers_names_few_blobs(monkeypatch):
    monkeypatch.setattr(parts, "MOST_PARTS", 8)
    blobs, value = Blobs(), [*numbers(21).values(), matrix(5)]
    kept = stored.keep(value, blobs.put)
    assert len(kept.blobs) <= 8
    assert all(map(same, stored.read(kept, blobs.get), value, strict=False))


@pytest.mark.parametrize("place", [0, 1, -1])
@pytest.mark.parametrize("damage", [lambda data: data[:-1] + b"!", lambda data: data[:10]])
def test_a_damaged_part_is_not_loaded_even_if_the_blob_store_does_not_notice(place, damage):
    blobs = Blobs()
    kept = stored.keep(matrix(3), blobs.put)
    blobs.kept[kept.blobs[place]] = damage(blobs.kept[kept.blobs[place]])
    for reference in (kept, stored.carried(kept, blobs.get)):
        with pytest.raises(SchemaError, match="damaged"):
            stored.read(reference, blobs.get)


def test_a_value_can_be_carried_to_a_reader_without_the_blob_store():
    blobs = Blobs()
    carried = stored.carried(stored.keep(matrix(3), blobs.put), blobs.get)
    assert same(stored.read(carried, Blobs().get), matrix(3))


@pytest.mark.parametrize("value", [matrix(3), "text" * ROWS], ids=["parts", "one blob"])
def test_reading_hashes_each_byte_once(value, tmp_path, monkeypatch):
    blobs, hashed, sha256 = FileBlobs(tmp_path), [], hashlib.sha256
    kept = stored.keep(value, blobs.put)
    for place in ("hashlib.sha256", "hexdag_lab.serialization.values.sha256"):
        monkeypatch.setattr(place, lambda data: hashed.append(len(data)) or sha256(data))
    stored.read(kept, blobs.get)
    assert sum(hashed) == sum(blob.size for blob in blobs.listed())


def test_the_signature_covers_the_parts():
    seal = HmacKey(bytes(32))
    kept = seal.value(stored.keep(matrix(3), Blobs().put))
    seal.check_value(loads(dumps(kept)))
    for other in (kept.parts[::-1], kept.parts[:-1], ()):
        with pytest.raises(NotAllowed):
            seal.check_value(kept._replace(parts=other))


def test_an_input_that_an_earlier_release_stored_as_one_blob_has_not_changed():
    old, new = stored.as_blob(values.encode(matrix(3)), Blobs().put), stored.keep(matrix(3), Blobs().put)
    assert not differing({"x": old}, {"x": new})
    assert differing({"x": old}, {"x": stored.keep(matrix(4), Blobs().put)})


@pytest.mark.parametrize("rows", [10, 400_000])
@pytest.mark.parametrize(
    "make",
    [
        lambda rows: pd.Series(range(rows), dtype=float).to_numpy(),
        lambda rows: pd.DataFrame(np.zeros((rows, 2))).values,
        lambda rows: pd.DataFrame(np.zeros((rows, 2))).iloc[::2].values,
        lambda rows: pd.Series(range(rows), dtype="Int64").values,
        lambda rows: pd.Series(range(rows), dtype="M8[s]").values,
        lambda rows: pd.Series([0, 1] * rows, dtype="category").values,
    ],
)
def test_each_reader_may_change_its_copy_of_a_read_only_array(make, rows):
    value, blobs = make(rows), Blobs()
    made, kept = original({"values": value}), stored.keep({"values": value}, blobs.put)
    for read in (made.copy, made.sealed().copy, lambda: stored.read(kept, blobs.get)):
        copy = read()["values"]
        copy[0] = copy[1] if np.any(copy[0] != copy[1]) else 7
        assert np.any(copy[0] != value[0])
        assert np.all(read()["values"][0] == value[0])


def test_a_read_only_array_keeps_the_hash_of_its_plain_pickle():
    """So the cache still finds what an earlier release has stored below it."""
    value = np.frombuffer(bytes(80))
    assert original(value).kept().inline == pickle.dumps(value, protocol=5)
