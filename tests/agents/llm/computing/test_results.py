"""What an agent's function returns leaves the sandbox as plain data, or its model is told what to return."""

import os
import subprocess
import sys
from collections import Counter
from datetime import UTC, date, datetime
from decimal import Decimal

import pytest

import hexdag_lab as hx
from hexdag_lab.core.base.errors import SchemaError
from tests.agents.llm.computing.kit import COMPUTES
from tests.agents.llm.computing.sandbox_kit import called

IMPORTS = """
import collections, dataclasses, datetime, decimal, enum, fractions
import numpy as np, pandas as pd
Point = collections.namedtuple("Point", "x y")
Fit = dataclasses.make_dataclass("Fit", ["slope", "counts"])
days = pd.date_range("2026-03-01", periods=2, tz="Europe/Berlin")
"""


def value_of(expression):
    variables = {}
    libraries = {"pl.": "import polars as pl", "pa.": "import pyarrow as pa", "stats.": "from scipy import stats"}
    exec("\n".join([IMPORTS, *(line for name, line in libraries.items() if name in expression)]), variables)
    return eval(expression, variables)


def sent(value):
    """A value as the lab reads it. This is the child's own code, without its process."""
    from hexdag_lab.serialization import plain
    from hexdag_lab.worker.sandbox.scratch_results import encode_result

    return plain.loads(encode_result(value))


def assert_same(actual, expected):
    import numpy as np
    import pandas as pd

    assert type(actual) is type(expected)
    if isinstance(expected, pd.DataFrame):
        pd.testing.assert_frame_equal(actual, expected)
    elif isinstance(expected, pd.Series):
        pd.testing.assert_series_equal(actual, expected)
    elif isinstance(expected, np.ndarray):
        np.testing.assert_array_equal(actual, expected, strict=True)
    elif type(expected).__module__.startswith("polars"):
        assert actual.equals(expected)
        assert actual.schema == expected.schema
    else:
        assert actual == expected


@pytest.mark.parametrize(
    "expression",
    [
        "[np.int64(3), np.float32(0.5), np.bool_(True), {1, 'a', (2, 3)}]",
        "[days[0], pd.Period('2026-03'), pd.Timedelta('1D'), decimal.Decimal('1.5')]",
        "np.arange(6).reshape(2, 3).T",
        "pd.DataFrame({'c': pd.Categorical(['b', None], ['b', 'a'], True), 'n': pd.array([1, None]), 't': days})",
        "pd.Series([1, 2], days)",
        "pd.Series([1, 2], pd.period_range('2026-01', periods=2, freq='M'), name=('a', 1))",
        "pd.DataFrame({'a': ['x', 'y'], 'b': [1, 2], 'c': [1.5, 2]}).groupby(['a', 'b']).agg(['sum', 'max'])",
        "pd.Series([1, 5, 9]).groupby(pd.cut([1, 5, 9], 2), observed=False).sum()",
        "pd.DataFrame([[1, 'x', None]], columns=[0, 'a', 'a'])",
        "pd.DataFrame({'texts': pd.Series(['a', None], dtype=object), 'lists': [[1], []]})",
        "pd.DataFrame()",
        "pl.DataFrame({'k': ['a', 'a', 'b'], 'n': [1, None, 3]}).group_by('k', maintain_order=True).agg('n')",
        "pl.DataFrame({'lists': [[['a'], []], None, []], 'none': [None] * 3, 'raw': [b'a', None, b'']})",
        "pl.DataFrame({'lists': [None, []]}, {'lists': pl.List(pl.Date)})",
        "pl.DataFrame({'s': [{'a': 1, 'b': 'x'}, None, {'a': None, 'b': None}]})",
        "pl.DataFrame({'d': [decimal.Decimal('1.50'), None, decimal.Decimal(0)]}, {'d': pl.Decimal(20, 10)})",
        "pl.DataFrame({'pairs': [[1, 2], None]}, {'pairs': pl.Array(pl.Int8, 2)})",
    ],
)
def test_plain_data_comes_back_as_it_was(expression):
    assert_same(sent(value_of(expression)), value_of(expression))


@pytest.mark.parametrize(
    ("expression", "expected"),
    [
        ("collections.Counter('aab')", "{'a': 2, 'b': 1}"),
        ("collections.defaultdict(list, a=collections.deque([1]))", "{'a': [1]}"),
        ("[{'a': 1}.keys(), {'a': 1}.items()]", "[['a'], [('a', 1)]]"),
        ("Fit(2, collections.Counter('a'))", "{'slope': 2, 'counts': {'a': 1}}"),
        ("{Point(1, 2): Point(3, 4)}", "{(1, 2): {'x': 3, 'y': 4}}"),
        ("[enum.Enum('Kind', {'A': 'a'}).A, fractions.Fraction(1, 2)]", "['a', 0.5]"),
        (
            "pd.DataFrame({'a': [1], 'b': pd.array([1])}).dtypes",
            "pd.Series({'a': 'int64', 'b': 'Int64'}, dtype=object)",
        ),
        ("pd.DataFrame({'a': [1], 'b': [2]}).dtypes.value_counts().to_dict()", "{'int64': 2}"),
        ("pd.DataFrame({'a': [1], 'b': [2]}).dtypes.value_counts().index.to_numpy()", "np.array(['int64'], object)"),
        ("pd.Series([collections.Counter('a')])", "pd.Series([{'a': 1}])"),
        ("pd.Series([0, 1], dtype='Sparse[int64]')", "pd.Series([0, 1])"),
        ("np.ma.masked_equal([1, 2], 2)", "np.array([1, np.nan])"),
        ("pd.Series([1, None], dtype='int64[pyarrow]')", "pd.Series([1, None], dtype='Int64')"),
        ("pd.Series(pd.array(pa.array(days), pd.ArrowDtype(pa.array(days).type)))", "pd.Series(days)"),
        ("pd.Series([1], pd.Index([7], 'int8[pyarrow]', name='n'))", "pd.Series([1], pd.Index([7], 'Int8', name='n'))"),
        ("pa.table({'n': [1, None], 't': days})", "pd.DataFrame({'n': pd.array([1, None]), 't': days})"),
        ("[pa.scalar(days[0].to_pydatetime()), pa.int8()]", "[days[0], 'int8']"),
        ("pd.Series([1, 2], days.tz_convert('dateutil/Europe/Berlin')).index[0]", "days[0]"),
        ("pd.Series(days.tz_convert('dateutil/Europe/Berlin'))", "pd.Series(days)"),
        (
            "pd.Series(1, pd.date_range('2026-03-02', periods=2, freq=pd.DateOffset(months=1, days=1)))",
            "pd.Series(1, pd.to_datetime(['2026-03-02', '2026-04-03']))",
        ),
        ("pl.LazyFrame({'a': [1]})", "pl.DataFrame({'a': [1]})"),
        ("pl.DataFrame({'a': [1]}).schema", "{'a': 'Int64'}"),
    ],
)
def test_a_near_relative_becomes_plain_data(expression, expected):
    assert_same(sent(value_of(expression)), value_of(expected))


@pytest.mark.slow
@pytest.mark.parametrize(
    "test",
    [
        "ttest_ind([1, 2, 4], [2, 5, 9])",
        "linregress([1, 2, 4], [2, 5, 9])",
        "binomtest(3, 9)",
        "pearsonr([1, 2, 4], [2, 5, 9])",
    ],
)
def test_a_result_of_scipy_becomes_a_dict(test):
    result = value_of(f"stats.{test}")

    fields = sent(result)

    assert fields["pvalue"] == result.pvalue
    assert not [name for name in fields if name.startswith("_")]


def test_a_result_that_contains_itself_is_refused():
    loop = []
    loop.append(loop)

    with pytest.raises(SchemaError, match="contains itself"):
        sent(loop)


@pytest.mark.slow
def test_a_set_has_the_same_digest_in_every_process():
    program = (
        "from hexdag_lab.serialization.original import plain_original\n"
        "print(plain_original({*'abcdefgh', ('x', frozenset('ijklm')), 1}).kept().sha256)"
    )
    digests = {
        subprocess.check_output([sys.executable, "-c", program], env={**os.environ, "PYTHONHASHSEED": seed})
        for seed in "12"
    }

    assert len(digests) == 1


@pytest.mark.slow
class TestInTheSandbox:
    pytestmark = COMPUTES

    def test_plain_data_and_its_relatives_leave_it(self):
        body = "import collections, datetime, decimal\nreturn [collections.Counter('aab'), DATES, decimal.Decimal(2)]"
        dates = "datetime.date(2026, 3, 1), datetime.datetime(2026, 3, 1, tzinfo=datetime.UTC)"

        value = called(body.replace("DATES", dates)).value

        assert value == [Counter("aab"), date(2026, 3, 1), datetime(2026, 3, 1, tzinfo=UTC), Decimal(2)]

    @pytest.mark.parametrize(
        "chart",
        [
            "table.plot().figure",
            "table.plot()",
            "table.hist()",
            "__import__('seaborn').relplot(table, x='a', y='b')",
        ],
    )
    def test_a_chart_becomes_the_same_picture_each_time(self, chart):
        body = f"import pandas\ntable = pandas.DataFrame({{'a': [1, 2], 'b': [3, 5]}})\nreturn {{'chart': {chart}}}"

        first, second = called(body), called(body)

        assert isinstance(first.value["chart"], hx.Picture), first.error
        assert first.value == second.value

    @pytest.mark.parametrize(
        ("body", "named", "advice"),
        [
            ("import plotly.graph_objects as go\nreturn {'chart': go.Figure()}", "['chart'] is a plotly", "Matplotlib"),
            ("from sklearn.dummy import DummyRegressor\nreturn DummyRegressor()", "DummyRegressor", "coefficients"),
            ("return [lambda: 1]", "[0] is a function", "lists and dicts"),
        ],
    )
    def test_anything_else_is_refused_with_what_to_return(self, body, named, advice):
        outcome = called(body)

        assert outcome.value is None
        assert named in outcome.error
        assert advice in outcome.error

    def test_a_result_of_2_gb_is_refused(self):
        outcome = called("import numpy\nreturn numpy.zeros(250_000_000)")

        assert "the result has 2 GB, and at most 1 GB can leave the sandbox" in outcome.error
