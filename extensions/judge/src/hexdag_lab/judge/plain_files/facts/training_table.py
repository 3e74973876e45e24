"""`TrainingTable`: the rows that a model or a transformer has learned from, and how each of their columns was made."""

from __future__ import annotations

from collections.abc import Callable, Iterator
from functools import cached_property
from typing import Any, NamedTuple

import numpy as np
import pandas as pd

from hexdag_lab.judge.plain_files.rows.labels import Array, length, take
from hexdag_lab.judge.plain_files.rows.rows import frame_of, spread_rows
from hexdag_lab.judge.plain_files.rows.tables import tables_in
from hexdag_lab.judge.plain_files.running.tracing.data_flow import SeenFit

from .checked_run import CheckedRun
from .transformer_flow import Transform

MAX_ROWS = 5_000
MAX_COLUMNS = 200
MAX_CALLS = 100  #: of transformers, the latest
MAX_CATEGORIES = 50
MIN_ROWS_OF_CATEGORY = 5  #: on average; with fewer, any column seems to follow from the text
MIN_VALUES = 5  #: two values lie on every curve
TOLERANCE = 1e-5  #: of single precision
SCALING = "the scaling"
_FORMULAS: dict[str, tuple[Callable[[Array], Array], ...]] = {
    SCALING: (np.asarray,),
    "the logarithm": (np.log1p, np.log),
    "the square root": (np.sqrt,),
}


class NumberTable:
    """Evenly spread rows of any kind of table.

    Attributes:
        values: The `frame` as floats, with NaN for a text.
        names: Those of its columns; empty unless the table has them.
    """

    def __init__(self, table: Any) -> None:
        self.table = table
        self.rows = spread_rows(length(table), MAX_ROWS)
        self.frame = frame_of(table, self.rows)
        self.values = as_numbers(self.frame)
        self.width: int = self.values.shape[1]
        has_names = all(isinstance(name, str) for name in self.frame.columns)
        self.names: list[str] = list(self.frame.columns) if has_names else []

    @cached_property
    def spread(self) -> Array:
        """The standard deviation of each column; 0 for a text."""
        return np.asarray(pd.DataFrame(self.values).std().fillna(0))

    @cached_property
    def _range(self) -> tuple[Array, Array]:
        frame = pd.DataFrame(self.values)
        return frame.min().to_numpy(), frame.max().to_numpy()

    def distance(self, values: Array) -> Array:
        """Return how far outside each column's range a row is, in standard deviations."""
        low, high = self._range
        outside = np.maximum(np.maximum(low - values, values - high), 0)
        deviations = outside / np.where(self.spread > 0, self.spread, np.inf)
        return np.asarray(np.where(np.isnan(deviations), 0, deviations))


class TrainingStep(NamedTuple):
    """A call of a transformer that has made columns of a table.

    Attributes:
        columns: For each such column's position in the table, its position in the call's output.
        source: What the call has got.
    """

    fit: SeenFit
    call: Transform
    columns: dict[int, int]
    source: TrainingTable

    @property
    def name(self) -> str:
        """The class of the transformer."""
        return type(self.fit.estimator).__name__

    @property
    def keeps_width(self) -> bool:
        """Whether it returns as many columns as it gets."""
        return width_of(self.call.output) == self.source.width


class EarlierValues(NamedTuple):
    """A column as it was before some steps, which are named in the order in which they ran."""

    steps: tuple[str, ...]
    values: Array
    name: str = ""  #: of the column that was read


class CategoryCodes(NamedTuple):
    """The number that stands for each text of a column of the user's data."""

    column: str
    numbers: dict[str, float]


class TrainingTables:
    """Makes the tables of one run, each once."""

    def __init__(self, checked: CheckedRun) -> None:
        self.checked = checked
        self._tables: dict[int, TrainingTable] = {}
        flow = checked.trace.flow
        calls: list[Transform] = [fit for fit in flow.fits if fit.output is not None]
        calls += (use for use in flow.uses if use.method == "transform")
        self._calls = sorted(calls, key=lambda call: -call.clock)

    def of(self, call: Transform) -> TrainingTable:
        """Return the table that a call has got."""
        if call.clock not in self._tables:
            self._tables[call.clock] = TrainingTable(self, call)
        return self._tables[call.clock]

    def transforms_before(self, clock: int) -> list[Transform]:
        """Return the calls that have transformed rows before a moment, the latest first."""
        return [call for call in self._calls if call.clock < clock][:MAX_CALLS]

    def fit_of(self, call: Transform) -> SeenFit | None:
        """Return the fit that a call has used; None if it was not seen, as for a scaler that was loaded."""
        if isinstance(call, SeenFit):
            return call
        return self.checked.trace.flow.fit_before(call.estimator, call.clock)

    @cached_property
    def reads(self) -> list[tuple[int, Any]]:
        """The tables that were read, each with the index of its statement."""
        results = (result for result in self.checked.trace.results if not result.is_own)
        return [(result.moment.statement, table) for result in results for _, table in tables_in(result.value.view())]


class TrainingTable(NumberTable):
    """What a call has got. Its history is found by values, so it does not matter how the code is written."""

    def __init__(self, tables: TrainingTables, call: Transform) -> None:
        super().__init__(call.features)
        self._tables = tables
        self._clock = call.clock

    @cached_property
    def steps(self) -> list[TrainingStep]:
        """The transformers that were the last to make some of its columns."""
        steps = []
        left = set(range(self.width))
        for call in self._tables.transforms_before(self._clock):
            fit = self._tables.fit_of(call)
            if fit is None or not left or not is_narrow(call.output):
                continue
            columns = {ours: theirs for ours, theirs in self._made_by(call).items() if ours in left}
            if columns:
                steps.append(TrainingStep(fit, call, columns, self._tables.of(call)))
                left -= columns.keys()
        return steps

    def _made_by(self, call: Transform) -> dict[int, int]:
        """Map each of our columns that a transformer's call has made to its position in that call's output."""
        if not is_narrow(call.features):
            return {}
        columns = self._columns_in(call.output) or self._columns_with_values_of(call)
        is_whole = len(columns) == self.width == width_of(call.output)
        if columns and not is_whole:  # a column that a call only hands on may not have come through it
            handed_on = self._columns_in(call.features)
            return {ours: theirs for ours, theirs in columns.items() if ours not in handed_on}
        return columns

    def _columns_in(self, table: Any) -> dict[int, int]:
        """Return where another table has columns of this one."""
        found = (equal_columns(self.values, as_numbers(frame)) for frame in self._same_rows_of(table))
        columns: dict[int, int] = max(found, key=len, default={})
        is_whole = len(columns) == self.width
        return {ours: theirs for ours, theirs in columns.items() if is_whole or self.spread[ours]}

    def _columns_with_values_of(self, call: Transform) -> dict[int, int]:
        """Map our columns to those of a transformer's output by their scaled values, where rows cannot be paired."""
        output = as_numbers(frame_of(call.output)).astype(np.float32)
        names = list(getattr(call.features, "columns", ()))
        pairs = {position: position for position in range(self.width) if output.shape[1] == self.width}
        if self.names and len(names) == output.shape[1]:
            pairs = {self.names.index(name): position for position, name in enumerate(names) if name in self.names}
        columns = {}
        for ours, theirs in pairs.items():
            values = self.values[:, ours]
            if not are_round(values) and np.isin(values.astype(np.float32), output[:, theirs]).mean() > 1 / 3:
                columns[ours] = theirs
        return columns

    def _same_rows_of(self, table: Any) -> Iterator[pd.DataFrame]:
        """Yield the rows of another table that may be the rows of this one."""
        count = length(self.table)
        if length(table) == count:
            yield frame_of(take(table, self.rows))
        for division in self._tables.checked.trace.divisions[-MIN_VALUES:]:
            for train, _ in division.pairs[-1:]:
                if division.rows == length(table) and len(train) == count:
                    yield frame_of(take(table, train[self.rows]))
        has_indexes = all(isinstance(one, pd.DataFrame | pd.Series) for one in (table, self.table))
        if has_indexes and table.index.is_unique:
            positions = table.index.get_indexer(self.table.index[self.rows])
            if (positions >= 0).all():
                yield frame_of(take(table, positions))

    @cached_property
    def _as_read(self) -> list[pd.DataFrame]:
        """These rows in the tables as they were read. Generated rows are taken from the first split."""
        tables = [table for _, table in self._tables.reads]
        tables = tables or [division.arrays[0] for division in self._tables.checked.trace.divisions[:1]]
        tables = list(filter(is_narrow, tables))
        # Code often drops the rows with gaps, and then numbers the others anew.
        with_gaps = [table for table in tables if isinstance(table, pd.DataFrame) and table.isna().any(axis=None)]
        tables += (table.dropna().reset_index(drop=True) for table in with_gaps)
        return [frame for table in tables for frame in self._same_rows_of(table)]

    @cached_property
    def known_names(self) -> list[str]:
        """The user's name of each column, also of an array; "" for one without."""
        if self.names:
            return self.names
        names = [""] * self.width
        for step in self.steps:
            for ours, theirs in step.columns.items():
                if step.keeps_width and _is_column_wise(step, theirs):
                    names[ours] = step.source.known_names[theirs]
        if all(names):
            return names
        variables = (table for table in self._tables.checked.run.tables.values() if isinstance(table, pd.DataFrame))
        frames = [frame for table in variables if is_narrow(table) for frame in self._same_rows_of(table)]
        for frame in (*self._as_read, *frames):
            for ours, theirs in equal_columns(self.values, as_numbers(frame)).items():
                if not names[ours] and self.spread[ours] and isinstance(frame.columns[theirs], str):
                    names[ours] = frame.columns[theirs]
        return names

    def earlier_values(self, position: int) -> list[EarlierValues]:
        """Return a column as it was before each of its steps, the latest first."""
        for step in self.steps:
            if position in step.columns and step.keeps_width:
                theirs = step.columns[position]
                name = f"the {step.name}"
                before = [EarlierValues((), step.source.values[:, theirs]), *step.source.earlier_values(theirs)]
                return [earlier._replace(steps=(*earlier.steps, name)) for earlier in before]
        return self._before_formula(position)

    def _before_formula(self, position: int) -> list[EarlierValues]:
        """Return the raw column from which a known formula, such as a scaling, has made this column, if any."""
        values = self.values[:, position]
        if len(np.unique(values)) < MIN_VALUES or position in self._unchanged:
            return []
        for name, raw in self._numbers_as_read:
            # A trend that rises with the row number is not made of it.
            may_be_scaled = name == self.known_names[position] or _looks_scaled(values)
            for step, functions in _FORMULAS.items():
                if (step != SCALING or may_be_scaled) and any(_follows(values, raw, one) for one in functions):
                    return [EarlierValues((step,), raw, name if isinstance(name, str) else "")]
        return []

    @cached_property
    def _numbers_as_read(self) -> list[tuple[object, Array]]:
        columns = (pair for frame in self._as_read for pair in zip(frame.columns, as_numbers(frame).T, strict=True))
        return [(name, values) for name, values in columns if np.isfinite(values).any()]

    @cached_property
    def _unchanged(self) -> set[int]:
        return {position for frame in self._as_read for position in equal_columns(self.values, as_numbers(frame))}

    def was_filled(self, position: int) -> bool:
        """Return whether a column had gaps in these rows, which the user's code has filled in."""
        values = self.values[:, position]
        if np.isnan(values).any():
            return False
        for step in self.steps:
            if position in step.columns and step.keeps_width:
                theirs = step.columns[position]
                return bool(np.isnan(step.source.values[:, theirs]).any()) or step.source.was_filled(theirs)
        with_gaps = (raw for _, raw in self._numbers_as_read if np.isnan(raw).any())
        return any(_follows(values, raw, np.asarray) for raw in with_gaps)

    @cached_property
    def codes(self) -> dict[int, CategoryCodes]:
        """The columns that stand for a text, as its code or as one of its dummies, by their position."""
        texts = [
            (str(name), column.tolist())
            for frame in self._as_read
            for name, column in frame.items()
            if column.dtype.kind == "O" and column.nunique() <= min(MAX_CATEGORIES, len(column) / MIN_ROWS_OF_CATEGORY)
        ]
        codes = {}
        for position, values in enumerate(self.values.T):
            if not self.spread[position] or not (values == values.round()).all():
                continue
            found = {name: numbers for name, column in texts if (numbers := _numbers_for(column, values))}
            if self.names:  # a town tells its region, but the region's column is not made of it
                found = {name: found[name] for name in found if self.names[position].startswith(name)}
            if len(found) == 1:
                codes[position] = CategoryCodes(*found.popitem())
        return codes


def width_of(table: Any) -> int:
    """Return the number of columns of a table, a vector or a list of rows; 0 for anything else."""
    shape = getattr(table, "shape", None)
    if isinstance(table, list | tuple) and table:
        shape = (len(table), *np.asarray(table[0], object).shape)
    if not isinstance(shape, tuple) or len(shape) not in (1, 2) or not length(table):
        return 0
    return int(shape[1]) if len(shape) == 2 else 1


def is_narrow(table: Any) -> bool:
    """Return whether a value is a table whose columns can be compared one by one."""
    return 0 < width_of(table) <= MAX_COLUMNS and not hasattr(table, "tocsr")


def as_numbers(frame: pd.DataFrame) -> Array:
    """Return a frame as floats, with NaN for all that is no number."""
    values = np.full(frame.shape, np.nan)
    numeric = [position for position, dtype in enumerate(frame.dtypes) if dtype.kind in "biuf"]
    numbers = frame if len(numeric) == frame.shape[1] else frame.iloc[:, numeric]
    values[:, numeric] = numbers.to_numpy(float, na_value=np.nan)
    return np.where(np.isinf(values), np.nan, values)


def are_close(one: Array, other: Array) -> bool:
    """Return whether two arrays have the same numbers and the same gaps."""
    return one.shape == other.shape and bool(np.allclose(one, other, TOLERANCE, TOLERANCE**2, equal_nan=True))


def are_round(values: Array) -> bool:
    """Return whether numbers look typed or measured. Those that were scaled have all their digits."""
    return bool(np.allclose(values, np.round(values, 4), rtol=1e-9, atol=0, equal_nan=True))


def equal_columns(ours: Array, theirs: Array) -> dict[int, int]:
    """Return the position of each column that another matrix of the same rows has too."""
    columns = {}
    heads = [matrix[: 2 * MIN_VALUES] for matrix in (ours, theirs)]
    is_close = np.isclose(heads[0][:, :, None], heads[1][:, None, :], TOLERANCE, equal_nan=True)
    may_be_equal = np.asarray(is_close.all(axis=0))
    for position in np.flatnonzero(~np.isnan(ours).all(axis=0)).tolist():
        candidates = np.flatnonzero(may_be_equal[position]).tolist()
        candidates.sort(key=lambda other: other != position)  # of twins, the one in the same place
        equal = (other for other in candidates if are_close(ours[:, position], theirs[:, other]))
        if (other := next(equal, None)) is not None:
            columns[position] = other
    return columns


def _is_column_wise(step: TrainingStep, position: int) -> bool:
    """Whether a column of the output rises with the same column of the input. A `ColumnTransformer` moves them."""
    before = step.source.values[:, position]
    after = NumberTable(step.call.output).values[:, position]
    known = np.isfinite(before) & np.isfinite(after)
    return bool(known.any() and (np.diff(after[known][np.argsort(before[known])]) >= -TOLERANCE).all())


def _looks_scaled(values: Array) -> bool:
    is_standard = abs(values.mean()) < 0.3 and 0.7 < values.std() < 1.3
    return bool(is_standard or (values.min() > -TOLERANCE and 0.7 < values.max() < 1 + TOLERANCE))


def _follows(values: Array, raw: Array, function: Callable[[Array], Array]) -> bool:
    """Whether values are a function of others, in any units, wherever those have no gap."""
    with np.errstate(all="ignore"):
        made = function(raw)
        known = np.isfinite(made) & np.isfinite(values)
        if known.sum() < max(MIN_VALUES, len(raw) / 10):
            return False
        return bool(np.corrcoef(made[known], values[known])[0, 1] > 1 - TOLERANCE**2)


def _numbers_for(texts: list[Any], values: Array) -> dict[str, float]:
    """The number that each text has in all its rows; empty if one has several."""
    numbers: dict[str, float] = {}
    for text, number in zip(texts, values, strict=True):
        if isinstance(text, str) and numbers.setdefault(text, number) != number:
            return {}
    return numbers if len(set(numbers.values())) > 1 else {}
