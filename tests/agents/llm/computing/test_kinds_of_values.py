"""A column of any type goes into the sandbox and comes back with the same values, in each supported release."""

import os
import subprocess
import sys
from pathlib import Path

import pytest

from hexdag_lab.core.base.errors import SchemaError

NAMES = """
import collections, datetime as dt, enum, ipaddress, pathlib, types, uuid
from decimal import Decimal
from fractions import Fraction
import numpy as np, pandas as pd, polars as pl, pyarrow as pa, pydantic
BIG = 2**60 + 1
ID = uuid.UUID(int=7)
MOMENT = pd.Timestamp("2026-03-29 01:30:00.123456789")
DAY, CLOCK, SPAN = dt.date(1, 2, 3), dt.time(1, 2, 3, 4), dt.timedelta(1, 2, 3)
INSTANT = dt.datetime(2026, 10, 25, 0, 30, 0, 7)
class Table(pd.DataFrame):
    _constructor = property(lambda self: Table)
"""
WHOLE = [f"{sign}Int{bits}" for sign in ("", "U") for bits in (8, 16, 32, 64)]
OBJECTS = [
    "ID",
    "BIG * BIG",
    "Decimal('0E-10')",
    "Fraction(1, 3)",
    "ipaddress.ip_address('::1')",
    "ipaddress.ip_interface('192.0.2.1/24')",
    "ipaddress.ip_network('192.0.2.0/24')",
    "bytearray(b'a')",
    "DAY",
    "CLOCK",
    "SPAN",
    "{'ids': [ID, BIG]}",
    "pd.Period('2026-05') - pd.Period('2026-02')",
    "pd.DateOffset(months=1, days=2)",
    "MOMENT.tz_localize('Asia/Kolkata')",
]
PANDAS = [
    *(f"pd.Series([{value}, None], dtype=object)" for value in OBJECTS),
    *(f"pd.Series([np.iinfo('{kind.lower()}').max, 0], dtype='{kind.lower()}')" for kind in WHOLE),
    *(
        f"pd.Series(np.array([np.iinfo('{kind.lower()}').max, 0], '{kind.lower()}'), dtype='{kind}').shift()"
        for kind in WHOLE
    ),
    *(f"pd.Series([0.1, None], dtype='{kind}')" for kind in ("float16", "float32", "Float32", "Float64", "complex64")),
    *(
        f"pd.Series(['ä', '', None], dtype={kind!r})"
        for kind in (None, "string[python]", "string[pyarrow]", "category")
    ),
    *(f"pd.Series([MOMENT, None]).dt.as_unit('{unit}')" for unit in ("s", "ms", "us", "ns")),
    *(f"pd.Series([MOMENT, None]).dt.tz_localize('{zone}')" for zone in ("UTC", "+05:30", "America/New_York")),
    "pd.Series([True, None], dtype='boolean')",
    "pd.Series([ID, None], dtype='category')",
    "pd.Series(pd.Categorical.from_codes([0, -1], [BIG]))",
    "pd.Series([SPAN, None])",
    "pd.Series([MOMENT, None]).dt.to_period('Q')",
    "pd.Series(pd.interval_range(MOMENT.tz_localize('UTC'), periods=2))",
    "pd.Series([1, 2], pd.Index([ID, None]), name=ID)",
    "pd.Series([1, 2], pd.MultiIndex.from_tuples([(ID, 'a'), (ID, None)]))",
]
ARROW = [
    "[BIG, None], pa.int64()",
    "[2**64 - 1, None], pa.uint64()",
    "[True, None]",
    "[0.1, None], pa.float32()",
    "np.array([0.1], 'float16')",
    "[None], pa.null()",
    "['a', None], pa.large_string()",
    "['a', None], pa.string_view()",
    "[b'ab', None], pa.binary(2)",
    "[Decimal(0), Decimal('1.5'), None], pa.decimal128(38, 10)",
    "[Decimal(10**60), None], pa.decimal256(76, 0)",
    "[DAY, None], pa.date32()",
    "[DAY, None], pa.date64()",
    "[CLOCK, None], pa.time64('ns')",
    "[SPAN, None]",
    "[MOMENT, None], pa.timestamp('ns', '+01:00')",
    "[dt.datetime(9999, 12, 31), None]",
    "[BIG, None], pa.dictionary(pa.int8(), pa.int64())",
    "[ID.bytes, None], pa.uuid()",
    "[[BIG, None], [], None]",
    "[[BIG, None], None], pa.large_list(pa.int64())",
    "[[BIG, None]], pa.list_(pa.int64(), 2)",
    "[[BIG, None], None], pa.list_view(pa.int64())",
    "[{'id': BIG}, {'id': None}, None]",
    "[[{'ids': [BIG, None], 'is': None}, {'ids': None, 'is': True}]]",
    "[[('a', BIG), ('b', None)], None], pa.map_(pa.string(), pa.int64())",
    "[{'at': MOMENT}, {'at': None}], pa.struct({'at': pa.timestamp('ns', 'Europe/Berlin')})",
]
POLARS = [
    *(f"[1, None], pl.{kind}" for kind in WHOLE),
    "[-(2**127), 2**127 - 1, None], pl.Int128",
    "[2**128 - 1, None], pl.UInt128",
    *(f"[0.1, float('inf'), None], pl.Float{bits}" for bits in (16, 32, 64)),
    "[True, None]",
    "[None], pl.Null",
    "['ä', '', None]",
    "[b'a', None]",
    "['b', 'a', None], pl.Categorical",
    "['b', 'a', None], pl.Categorical(pl.Categories('kinds', 'shop', pl.UInt8))",
    "['b', None], pl.Enum(['b', 'a'])",
    "[Decimal(0), Decimal('1E-10'), Decimal(-5), None], pl.Decimal(38, 10)",
    "[Decimal(10**37), None], pl.Decimal(38, 0)",
    "[DAY, None]",
    "[CLOCK, None]",
    "[SPAN, None], pl.Duration('ns')",
    "[INSTANT, None], pl.Datetime('ms')",
    "[INSTANT.replace(tzinfo=dt.UTC), None], pl.Datetime('ns', 'Europe/Berlin')",
    "[{'a': BIG, 'b': None}, {}, None], pl.Map(pl.String, pl.Int64)",
    "[[BIG, None], [], None]",
    "[[1.5] * 600, None, None], pl.Array(pl.Float32, 600)",
    "[[[1, 2], [3, 4]]], pl.Array(pl.Int8, (2, 2))",
]


def value_of(expression):
    variables = {"__name__": "__main__"}
    exec(NAMES, variables)
    try:
        return eval(expression, variables)
    except AttributeError as error:
        if not str(error).startswith("module"):
            raise
        pytest.skip(f"this release lacks the type: {error}")


def there_and_back(value):
    """An input as the lab reads it if a function returns it. This is the code of both sides, without a process."""
    from hexdag_lab.serialization import plain
    from hexdag_lab.serialization.original import original
    from hexdag_lab.worker.sandbox.scratch_results import encode_result

    return plain.loads(encode_result(original(value).copy()))


@pytest.mark.filterwarnings("ignore:.*future.infer_string")
@pytest.mark.parametrize("infers_strings", [False, True])
@pytest.mark.parametrize("column", PANDAS)
def test_a_column_of_pandas_comes_back_as_it_was(column, infers_strings):
    import pandas as pd

    from hexdag_lab.lab.notebook.question_values import take_value

    with pd.option_context("future.infer_string", infers_strings):
        series = value_of(column)
        table = series.to_frame("a")

        assert take_value("sales", table).digest == take_value("sales", table.copy()).digest
        pd.testing.assert_series_equal(there_and_back(series), series, check_exact=True)
        pd.testing.assert_frame_equal(there_and_back(table), table, check_exact=True)
        pd.testing.assert_frame_equal(there_and_back(table[:0]), table[:0], check_exact=True)


@pytest.mark.parametrize(
    "holder", ["pa.table({'a': COLUMN})", "pd.DataFrame({'a': pd.arrays.ArrowExtensionArray(COLUMN)})"]
)
@pytest.mark.parametrize("column", ARROW)
def test_a_column_of_arrow_keeps_its_values(column, holder):
    import pandas as pd

    table = there_and_back(value_of(holder.replace("COLUMN", f"pa.array({column})")))

    cells = [None if pd.isna(cell) is True else cell for cell in table["a"].array.astype(object)]
    assert cells == value_of(f"pa.array({column})").to_pylist()


@pytest.mark.parametrize("nesting", ["", ".implode()", ".to_frame().to_struct()", ".clear()"])
@pytest.mark.parametrize("column", POLARS)
def test_a_column_of_polars_comes_back_as_it_was(column, nesting):
    table = value_of(f"pl.Series('a', {column}){nesting}.to_frame()")

    returned = there_and_back(table)

    assert returned.schema == table.schema
    assert returned.rows() == table.rows()


def test_an_extension_type_of_polars_leaves_the_sandbox():
    from hexdag_lab.serialization import plain

    ids = value_of("pl.Series('a', [ID.bytes, None], pl.Extension('arrow.uuid', pl.Binary))")

    returned = plain.loads(plain.dumps(ids))

    assert (returned.dtype, returned.to_list()) == (ids.dtype, ids.to_list())


@pytest.mark.parametrize("rows", [1, 20_000])
def test_a_column_of_objects_in_polars_comes_back_as_it_was(rows):
    table = value_of(f"pl.DataFrame({{'id': [ID, None] * {rows}, 'n': [1, 2] * {rows}}})")

    returned = there_and_back(table)

    assert returned.schema == table.schema
    assert returned.rows() == table.rows()


@pytest.mark.parametrize(
    ("values", "expected"),
    [
        ("[BIG, 0]", "[BIG, None]"),
        ("[-BIG, 0]", "[-BIG, None]"),
        ("np.array([2**64 - 1, 0], 'uint64')", "[2**64 - 1, None]"),
        ("[True, False]", "[True, None]"),
        ("['a', 'b']", "['a', None]"),
        ("np.array([0.1, 0], 'float32')", "np.array([0.1, np.nan], 'float32')"),
        ("[MOMENT.asm8] * 2", "np.array([MOMENT.asm8, 'NaT'], 'M8[ns]')"),
        ("np.array([5, 5], 'm8[ns]')", "np.array([5, 'NaT'], 'm8[ns]')"),
    ],
)
def test_a_masked_array_keeps_the_values_that_are_not_masked(values, expected):
    import numpy as np

    returned = there_and_back(value_of(f"np.ma.array({values}, mask=[False, True])"))

    assert repr(returned) == repr(np.asarray(value_of(expected)))


@pytest.mark.parametrize(
    ("expression", "expected"),
    [
        ("np.ma.array([BIG])", "np.array([BIG])"),
        ("np.ma.array([1], mask=True).sum()", "np.array(np.nan)"),
        ("pd.DataFrame({'a': [BIG], 'b': [ID]}).to_records(index=False)[0]", "(np.int64(BIG), ID)"),
        ("list(pd.DataFrame({'a': [BIG], 'b': [ID]}).to_records(index=False))", "[(np.int64(BIG), ID)]"),
        ("pd.Series([pathlib.Path('a/b')])", "pd.Series(['a/b'], dtype=object)"),
        ("types.SimpleNamespace(a=ID)", "{'a': ID}"),
        ("pydantic.create_model('Order', id=(uuid.UUID, ID))()", "{'id': ID}"),
        ("Table({'a': [ID]})", "pd.DataFrame({'a': [ID]})"),
        ("type('Name', (str,), {})('a')", "'a'"),
    ],
)
def test_a_near_relative_keeps_its_values(expression, expected):
    returned, wanted = there_and_back(value_of(expression)), value_of(expected)

    assert (type(returned), repr(returned)) == (type(wanted), repr(wanted))


def test_keys_that_would_become_one_are_refused():
    with pytest.raises(SchemaError, match="two keys of a dict"):
        there_and_back(value_of("{pd.CategoricalDtype(['a']): 1, pd.CategoricalDtype(['b']): 2}"))


@pytest.mark.parametrize(
    "parts",
    [
        "'UUID', 7",
        "'bytearray', 10**12",
        "'fraction', 3**10_000, 2**10_000",
        "'fraction', '1e999999999', 1",
        "'polars-cast', pl.Series(['a']), 'read_csv'",
        "'polars-categorical', pl.Series(['a']), 'a', '', 'read_csv'",
        "'polars-map', pl.Series([1])",
        "'polars-objects', 'a', [Decimal('1E+999999999')], 'Decimal', (38, 0)",
        "'polars-lists', 'a', pl.Series([1]), np.array([1, -1]), 10**9, range(5)",
        "'date-offset', 1, False, {'days': 'a'}",
    ],
)
def test_parts_that_no_value_has_are_not_read(parts, monkeypatch):
    from hexdag_lab.serialization import plain

    forged = value_of(parts)
    monkeypatch.setitem(plain._PARTS, slice, lambda _: forged)

    with pytest.raises(SchemaError, match="not valid plain data"):
        plain.loads(plain.dumps(slice(0)))


@pytest.mark.parametrize(
    "table", ["pd.DataFrame({'price': [*map(Decimal, range(30_000)), LAST]})", "pl.Series([ID, LAST], dtype=pl.Object)"]
)
def test_a_question_notices_a_change_in_the_last_row_of_a_column_of_objects(table):
    from hexdag_lab.lab.notebook.question_values import take_value

    def digest_with(last):
        return take_value("sales", value_of(table.replace("LAST", f"Decimal({last})"))).digest

    assert digest_with(1) == digest_with(1) != digest_with(2)


@pytest.mark.slow
@pytest.mark.process
def test_a_library_from_pip_install_target_is_not_read_as_the_users_code(tmp_path):
    (tmp_path / "tables.py").write_text("class Table:\n    def rows(self):\n        return 1\n")
    (tmp_path / "tables-1.dist-info").mkdir()
    (tmp_path / "tables-1.dist-info/RECORD").write_text("tables.py,,\n")
    program = (
        "import tables\n"
        "from hexdag_lab.lab.notebook.question_values import take_value\n"
        "from hexdag_lab.lab.connection.owner_names import OwnerNames\n"
        "names = OwnerNames(None, None)\n"
        "names.share('run', {'__main__': {'tables': tables, 'Table': tables.Table}})\n"
        "print(take_value('sales', tables.Table()).digest, [part.text for part in names.of('run').values()])"
    )
    variables = {**os.environ, "PYTHONPATH": os.pathsep.join([str(tmp_path), str(Path(__file__).parents[4])])}
    before = subprocess.check_output([sys.executable, "-B", "-c", program], env=variables)

    (tmp_path / "tables.py").write_text("class Table:\n    def rows(self):\n        return 22\n")

    assert subprocess.check_output([sys.executable, "-B", "-c", program], env=variables) == before
    assert b"from tables import Table" in before
