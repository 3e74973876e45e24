"""The plain codec: a value comes back exactly or is refused by name, and no bytes can harm the reader."""

import datetime as dt
import json
import pickle
import struct
import sys
import tracemalloc
from collections import OrderedDict, namedtuple
from contextlib import suppress
from decimal import Decimal
from zoneinfo import ZoneInfo

import numpy as np
import pandas as pd
import polars as pl
import pytest
from hypothesis import given, settings
from hypothesis import strategies as st
from scipy import sparse

from hexdag_lab.core.base.errors import SchemaError
from hexdag_lab.runtime.journal.hmac_key import HmacKey
from hexdag_lab.serialization import values
from hexdag_lab.serialization.original import Original
from hexdag_lab.serialization.plain import NotPlain, dumps, loads

BERLIN = ZoneInfo("Europe/Berlin")
DAYS = pd.date_range("2026-10-24", periods=3, tz="Europe/Berlin", name="day")


class Foo:
    pass


def column(items, dtype=None):
    return pd.DataFrame({"n": [1.5, 2, 3], "x": pd.Series(items, dtype=dtype)})


def with_attrs(**attrs):
    frame = column([1, 2, 3]).set_flags(allows_duplicate_labels=False)
    frame.attrs = attrs
    return frame


def wide_indices(matrix):
    matrix.indices, matrix.indptr = matrix.indices.astype(np.int64), matrix.indptr.astype(np.int64)
    return matrix


def cycle():
    items = []
    items.append(items)
    return items


PLAIN = {
    "json": {"a": [1, 2.0, None, True, "é", ["list"], {}]},
    "odd floats": [float("nan"), float("inf"), -float("inf"), -0.0, 1j, Decimal("1.10")],
    "big ints": [2**64, -(2**200)],
    "surrogates": ["\udc80", chr(0xD83D) + chr(0xDE00)],
    "containers": ((), (1, [2]), {1}, frozenset({"a"}), range(2, 1000, 3), b"", b"\0\xff"),
    "keys": {1: 0, "1": 1, (1, "a"): 2, None: 3, b"k": b"v", dt.date(2026, 1, 1): 5},
    "times": [dt.time(1, 2, 3, 4), dt.timedelta(-1, 2, 3), dt.datetime(2026, 10, 25, 2, 30, fold=1, tzinfo=BERLIN)],
    "offsets": [dt.UTC, dt.timezone(dt.timedelta(hours=2), "here")],
    "numpy scalars": [np.float32(0.1), np.int8(-1), np.bool_(True), np.longlong(1), np.complex64(1j), np.uint64(2**63)],
    "numpy text": [np.str_(""), np.str_("a\0"), np.bytes_(b""), np.bytes_(b"a\0")],
    "numpy times": [np.datetime64("2026-01-01"), np.datetime64("NaT", "s"), np.timedelta64(3, "10ms")],
    "arrays": [np.array(1.5), np.zeros((0, 300)), np.arange(24).reshape(2, 3, 4), np.array(["a", "bé"])],
    "layouts": [
        np.arange(6).reshape(2, 3).T,
        np.arange(9)[::-2],
        np.arange(3, dtype=">i2"),
        np.broadcast_to(1, (2, 2)),
    ],
    "records": np.array([(1, "a", [1, 2])], [("n", "i1"), ("s", "U2"), ("v", "f4", (2,))]),
    "array of strings": np.array([["a", None], ["b", 1]], object),
    "sparse": [make(np.eye(3, 4)) for make in (sparse.csr_matrix, sparse.csc_array, sparse.coo_array)],
    "sparse with wide indices": wide_indices(sparse.csr_matrix(np.eye(2))),
    "pandas scalars": [pd.NA, pd.NaT, DAYS[2], pd.Timedelta(1), pd.Period("2026Q1"), pd.Interval(0, 1.5, "left")],
    "numeric frame": pd.DataFrame(np.arange(12.0).reshape(4, 3)).assign(n=1, b=True),
    "empty frames": [pd.DataFrame(), pd.DataFrame(index=range(500)), column(list("abc"))[:0], pd.Series([])],
    "index": column([1, 2, 3]).set_axis(pd.Index([7, 7, 5], name="id")),
    "MultiIndex": column([1, 2, 3]).set_axis(pd.MultiIndex.from_arrays([["a", None, "a"], DAYS], names=["k", 0])),
    "MultiIndex of columns": column([1, 1, 2]).groupby("x").agg(["mean", "count"]),
    "index of tuples": pd.Index([(1, 2), (3, 4)], tupleize_cols=False),
    "ordered categoricals": column(pd.Categorical(["b", None, "a"], ["c", "b", "a"], ordered=True)),
    "nullable": [column([1, None, 0], dtype) for dtype in ("Int8", "UInt64", "Float32", "boolean")],
    "periods": column(pd.period_range("2026-01", periods=3, freq="M")).set_index("x", drop=False),
    "attrs": with_attrs(unit="m", seen=(1, 2)),
    "freq": [pd.Series(1, DAYS), pd.date_range("2026", periods=2, freq="W-MON"), pd.timedelta_range(0, periods=2)],
    "times in columns": [column(DAYS), column(DAYS.tz_localize(None).as_unit("s")), column(DAYS - DAYS[0])],
    "object strings": column(["a", None, np.nan], object),
    "object times": column([dt.datetime(2026, 1, 1, tzinfo=dt.UTC)] * 3, object).set_index("x", drop=False),
    "strings": [column(["a", None, ""], dtype) for dtype in ("str", "string[python]", "string[pyarrow]")],
    "lists": column([[1], [2, 3], []]),
    "dicts": column([{"a": 1}, {"b": 2}, {}]),
    "mixed objects": column([1, "a", dt.date(2026, 1, 1)]),
    "mixed column labels": pd.DataFrame([[1, 2, "c"]], columns=[0, "0", (1, 2)]),
    "duplicate columns": pd.DataFrame([[1, 2.0, "c"]], columns=["a", "a", "a"]),
    "complex": column([1j, 2, 3]),
    "pd.cut": [column(pd.cut([1, 5, 9], 2)), pd.cut(pd.Series([1, 5]), 2).value_counts(), pd.cut([1, 2], 2)],
    "intervals": [pd.interval_range(0, 3), column(pd.interval_range(DAYS[0], periods=3))],
    "name of a series": pd.Series([1, 2], name=("a", 1), dtype="float16"),
    "polars": pl.DataFrame({"n": [1, None], "f": [np.nan, None], "b": [True, None], "s": ["a", None]}),
    "polars times": [
        pl.Series("t", [item, None])
        for item in (dt.date(2026, 1, 1), dt.time(1), dt.timedelta(1), dt.datetime(2026, 1, 1, tzinfo=BERLIN))
    ],
    "polars categories": [pl.Series(["b", None], dtype=dtype) for dtype in (pl.Categorical, pl.Enum(["c", "b"]))],
    "empty polars": [pl.DataFrame(), pl.DataFrame(schema={"": pl.UInt8})],
}

REFUSED = [
    (object(), "it is an object"),
    ({"fit": [1, Foo()]}, f"['fit'][1] is a {__name__}.Foo"),
    ({"train": column([Foo()] * 3)}, f"the column 'x' of ['train'] holds objects of the class {__name__}.Foo"),
    (np.array([[len]]), "it holds objects of the class builtin_function_or_method"),
    (pd.Series([1], [Foo()]), f"the index holds objects of the class {__name__}.Foo"),
    ([with_attrs(by=Foo())], f"['by'] of the attrs of [0] is a {__name__}.Foo"),
    ({Foo(): 1}, f"[0] of the keys is a {__name__}.Foo"),
    (OrderedDict(), "it is a collections.OrderedDict"),
    (namedtuple("Pair", "a b")(1, 2), f"it is a {__name__}.Pair"),
    (type("Mine", (pd.DataFrame,), {"__module__": "__main__"})(), "it is a Mine"),
    (np.ma.array([1]), "it is a numpy.ma.MaskedArray"),
    (np.zeros(1, [("a", object)]), "it has the dtype [('a', 'O')]"),
    (column([0, 0, 1], "Sparse[int]"), "the column 'x' has the dtype Sparse[int64, 0]"),
    (column([0, 0, 1], "int64[pyarrow]"), "the column 'x' has the dtype int64[pyarrow]"),
    (column(DAYS.tz_convert("dateutil/Europe/Berlin")), "the time zone of the column 'x' is a dateutil"),
    (pd.date_range("2026", periods=2, freq=pd.offsets.CDay(holidays=["2026-01-02"])), "it has the frequency"),
    (pl.DataFrame({"x": [object()]}, {"x": pl.Object}), "the column 'x' holds objects of the class object"),
    (sparse.lil_array((1, 1)), "it is a scipy.sparse"),
    (cycle(), "it contains itself"),
    (pd.RangeIndex(10**12), "it has ranges or empty axes with 1,000,000,000,000 items"),
]


def assert_same(got, value):
    assert type(got) is type(value)
    if isinstance(value, pd.DataFrame):
        pd.testing.assert_frame_equal(got, value, check_exact=True, check_index_type=True, check_column_type=True)
        assert (got.attrs, repr(got.to_numpy().tolist())) == (value.attrs, repr(value.to_numpy().tolist()))
    elif isinstance(value, pd.Series):
        pd.testing.assert_series_equal(got, value, check_exact=True, check_index_type=True)
    elif isinstance(value, np.ndarray):
        assert (got.dtype, got.shape, repr(got.tolist())) == (value.dtype, value.shape, repr(value.tolist()))
        assert got.flags.writeable
        assert got.flags.aligned
    elif sparse.issparse(value):
        assert_same(got.toarray(), value.toarray())
        assert value.format == "coo" or got.indices.dtype == value.indices.dtype
    elif isinstance(value, list):
        for pair in zip(got, value, strict=True):
            assert_same(*pair)
    else:
        assert repr(got) == repr(value)


def framed(tree, raw=b""):
    text = tree if isinstance(tree, bytes) else json.dumps(tree).encode()
    return struct.pack("<4sQQ", b"hxp1", len(text), 20 + len(text) + len(raw)) + text + raw


def unframed(data):
    end = 20 + struct.unpack_from("<4sQQ", data)[1]
    return json.loads(data[20:end].decode("utf-8", "surrogatepass")), data[end:]


@pytest.mark.parametrize("name", PLAIN)
def test_plain_data_comes_back_with_its_types(name):
    assert_same(loads(dumps(PLAIN[name]) + b"a trailer"), PLAIN[name])


def test_an_int_may_have_more_digits_than_python_prints():
    assert loads(dumps({10**5000: [-(10**5000)]})) == {10**5000: [-(10**5000)]}


@pytest.mark.parametrize("name", ["numeric frame", "ordered categoricals", "object strings", "periods"])
def test_a_frame_that_was_read_can_be_written_to(name):
    frame = loads(dumps(PLAIN[name]))
    for at in range(frame.shape[1]):
        frame.iloc[0, at] = frame.iloc[2, at]
    assert frame.iloc[0].equals(frame.iloc[2])


@pytest.mark.parametrize(("value", "words"), REFUSED, ids=[words for _, words in REFUSED])
def test_other_values_are_refused_with_their_place(value, words):
    with pytest.raises(NotPlain) as refused:
        dumps(value)
    assert str(refused.value).startswith(words)


def test_a_stored_plain_result_is_read_and_copied_without_a_signature():
    made = Original("plain", dumps({"rows": np.arange(3)}))
    made.copy()["rows"][0] = 9
    kept, key = made.kept(), HmacKey(bytes(32))
    key.check_value(kept)
    assert (kept.codec, key.value(kept).mac) == ("plain", "")
    assert values.decode(kept, kept.inline)["rows"].tolist() == [0, 1, 2]


def test_a_pickle_that_calls_itself_plain_is_not_run(tmp_path):
    class Acts:
        def __reduce__(self):
            return (tmp_path / "ran").touch, ()

    for data in (pickle.dumps(Acts()), framed(pickle.dumps(Acts()))):
        with pytest.raises(SchemaError, match="not valid plain data"):
            values.deserialize("plain", data)
    assert not (tmp_path / "ran").exists()


def array(shape, dtype):
    return ["array", ["tuple", *shape], dtype, False]


def matrix(indices, starts):
    tree = ["sparse", "csr_array", ["tuple", 2, 2], array([1], "<f8"), array([1], "<i4"), array([3], "<i4")]
    return framed(tree, struct.pack("<d4i", 1.0, *indices, *starts))


HOSTILE = {
    "a large array": framed(array([10**9], "<f8"), bytes(8)),
    "negative sizes": framed(array([-1, -1], "<f8"), bytes(8)),
    "a long empty array": framed(array([10**9, 0], "<f8")),
    "items without a size": framed(array([10**9], "|S0")),
    "pointers": framed(array([1], "|O"), b"A" * 8),
    "pointers in a record": framed(array([1], ["list", ["tuple", "a", "|O8", ["tuple"]]]), b"A" * 8),
    "bytes used twice": framed(["list", ["bytes", 8], ["bytes", 8]], bytes(8)),
    "a size for bytes": framed(["numpy-bytes", 10**9]),
    "no code point": framed(array([1], "<U1"), b"\xff" * 4),
    "a long range": framed(["range-index", ["range", 0, 10**9, 1], None]),
    "many ranges": framed(["list", *[["range", 0, 1000, 1]] * 100]),
    "a code without a category": framed(
        ["categorical", array([1], "|i1"), ["range-index", ["range", 0, 2, 1], None], False], b"\x09"
    ),
    "a position outside a matrix": matrix([7], [0, 1, 1]),
    "rows outside a matrix": matrix([0], [0, 99, 0]),
    "a function of scipy": framed(["sparse", "load_npz", ["tuple"], None]),
    "a module as a tag": framed(["this"]),
    "a module as a zone": framed(["zone", "this/x"]),
    "a deep tree": framed(b'["list",' * 5000 + b"0" + b"]" * 5000),
}


@pytest.mark.parametrize("name", HOSTILE)
def test_hostile_bytes_are_refused_without_memory_or_imports(name):
    with suppress(SchemaError):
        loads(framed(["zone", "UTC"]))  # lists the zones once
    modules = set(sys.modules)
    tracemalloc.start()
    try:
        with pytest.raises(SchemaError, match="not valid plain data"):
            loads(HOSTILE[name])
        peak = tracemalloc.get_traced_memory()[1]
    finally:
        tracemalloc.stop()
    assert peak < 2_000_000
    assert set(sys.modules) == modules


def test_the_hostile_matrices_differ_from_a_good_one_only_in_their_positions():
    assert loads(matrix([1], [0, 1, 1])).toarray().tolist() == [[0, 1], [0, 0]]


def lists_in(tree):
    if isinstance(tree, list):
        yield tree
        for part in tree:
            yield from lists_in(part)


@pytest.mark.filterwarnings("ignore")
@settings(max_examples=150, deadline=None)
@given(st.sampled_from(list(PLAIN)), st.data())
def test_cut_bytes_are_refused_and_changed_bytes_give_a_value_or_a_schema_error(name, data):
    whole = dumps(PLAIN[name])
    at = data.draw(st.integers(0, len(whole) - 1))
    with pytest.raises(SchemaError):
        loads(whole[:at])
    tree, raw = unframed(whole)
    nodes = list(lists_in(tree))
    node = data.draw(st.sampled_from(nodes))
    other = data.draw(st.sampled_from([-1, 0, 10**12, None, "x", *nodes]))
    node[data.draw(st.integers(0, len(node) - 1))] = json.loads(json.dumps(other))
    for changed in (whole[:at] + data.draw(st.binary(min_size=1, max_size=1)) + whole[at + 1 :], framed(tree, raw)):
        with suppress(SchemaError):
            loads(changed)
