"""Reads the tables of pandas and Polars through one protocol, and sums up a column or an array in a line.

No library is imported here that a value has not loaded already.
"""

from __future__ import annotations

import csv
import sys
from collections import Counter
from collections.abc import Iterable, Sequence
from io import StringIO
from random import Random
from typing import Any, NamedTuple, Protocol

from hexdag_lab.core.base.wording import shortened

MAX_SAMPLE = 10_000  #: rows in which frequent values are counted
MAX_FREQUENT = 5  #: values that are named of a column
MIN_NUMBER_SHARE = 0.9  #: of the cells in a column of text, for it to be described as numbers
MAX_CELL = 40  #: characters of a cell in a description
MAX_SHOWN_CELL = 400  #: and in a result
MAX_NAME = 120  #: characters of a column's name


class ColumnFacts(NamedTuple):
    """What is known of one column. It has either a `span` or a `sample`."""

    label: str
    dtype: str
    gaps: int
    span: tuple[Any, Any] | None  #: the least and the greatest value, of numbers and times
    sample: Sequence[Any]  #: values that are not missing


class Table(Protocol):
    """A DataFrame or a Series. `most` is how many of its first columns are wanted."""

    kind: str
    height: int
    names: Sequence[Any]

    def index_columns(self) -> list[ColumnFacts]: ...
    def columns(self, most: int) -> list[ColumnFacts]: ...
    def header(self, most: int) -> list[Any]: ...
    def rows(self, start: int, stop: int, most: int) -> list[Sequence[Any]]: ...


def table_of(value: Any) -> Table | None:
    """Return a DataFrame or a Series of pandas or Polars as a `Table`; None for any other value."""
    for library, reader in (("pandas", _PandasTable), ("polars", _PolarsTable)):
        module = sys.modules.get(library)
        kinds: Any = (getattr(module, "DataFrame", ()), getattr(module, "Series", ()))
        if isinstance(value, kinds):
            frame = value.to_frame() if len(value.shape) == 1 else value
            return reader(f"{library} {type(value).__name__}", frame)
    return None


class _PandasTable:
    def __init__(self, kind: str, frame: Any) -> None:
        self.kind, self.height, self._frame = kind, len(frame), frame
        self.names: Sequence[Any] = frame.columns.tolist()
        index = frame.index
        self._has_labels = index.names != [None] or not index.equals(sys.modules["pandas"].RangeIndex(len(frame)))

    def index_columns(self) -> list[ColumnFacts]:
        if not self._has_labels:
            return []
        levels = map(self._frame.index.get_level_values, range(self._frame.index.nlevels))
        return [self._column(f"(index) {_label(level.name)}", level) for level in levels]

    def columns(self, most: int) -> list[ColumnFacts]:
        # By position, since two columns may have one name.
        return [self._column(_label(name), self._frame.iloc[:, place]) for place, name in enumerate(self.names[:most])]

    def _column(self, label: str, values: Any) -> ColumnFacts:
        gaps = int(values.isna().sum())
        if values.dtype.kind in "iufmM" and gaps < len(values):
            return ColumnFacts(label, str(values.dtype), gaps, (values.min(), values.max()), ())
        sample = values.take(_sample_rows(len(values))).dropna().tolist()
        return ColumnFacts(label, str(values.dtype), gaps, None, sample)

    def header(self, most: int) -> list[Any]:
        labels = [name or "" for name in self._frame.index.names] if self._has_labels else []
        return [*labels, *self.names[:most]]

    def rows(self, start: int, stop: int, most: int) -> list[Sequence[Any]]:
        part = self._frame.iloc[start:stop, :most]
        levels = range(part.index.nlevels if self._has_labels else 0)
        columns = [*map(part.index.get_level_values, levels), *(values for _, values in part.items())]
        return list(zip(*(column.tolist() for column in columns), strict=True))


class _PolarsTable:
    def __init__(self, kind: str, frame: Any) -> None:
        self.kind, self.height, self._frame = kind, frame.height, frame
        self.names: Sequence[Any] = frame.columns

    def index_columns(self) -> list[ColumnFacts]:
        return []

    def columns(self, most: int) -> list[ColumnFacts]:
        return [self._column(values) for values in self._frame.get_columns()[:most]]

    def _column(self, values: Any) -> ColumnFacts:
        label, dtype, gaps = _label(values.name), values.dtype, values.null_count()
        if dtype.is_float():
            gaps += values.is_nan().sum()
        if (dtype.is_numeric() or dtype.is_temporal()) and gaps < len(values):
            return ColumnFacts(label, str(dtype), gaps, (values.min(), values.max()), ())
        sample = values.gather(_sample_rows(len(values))).drop_nulls().to_list() if len(values) else []
        return ColumnFacts(label, str(dtype), gaps, None, sample)

    def header(self, most: int) -> list[Any]:
        return list(self.names[:most])

    def rows(self, start: int, stop: int, most: int) -> list[Sequence[Any]]:
        return list(self._frame[start:stop, :most].rows())


def _sample_rows(height: int) -> list[int]:
    """Every tenth row would miss the values that come in turn, such as the shops of each day."""
    if height <= MAX_SAMPLE:
        return list(range(height))
    random = Random(0).random  # only this method gives the same numbers in every release of Python
    return [int(random() * height) for _ in range(MAX_SAMPLE)]


def _label(name: Any) -> str:
    """Any name but a plain word is written as in code, so that 2024 differs from "2024"."""
    is_plain = isinstance(name, str) and name.isidentifier()
    return shortened(name if is_plain else repr(name), MAX_NAME)


def column_line(column: ColumnFacts) -> str:
    """Return a line such as `units int64, 3 missing, 1 to 40`."""
    facts = [f"{column.label} {shortened(column.dtype, MAX_NAME)}"]
    if column.gaps:
        facts.append(f"{column.gaps:,} missing")
    if column.span is not None:
        facts.append(" to ".join(map(_brief, column.span)))
    elif column.sample:
        facts.append(_frequent_values(column.sample))
    return ", ".join(facts)


def _frequent_values(sample: Sequence[Any]) -> str:
    counts = Counter(map(_brief, sample))  # as texts, since a cell may hold a list
    frequent = counts.most_common(MAX_FREQUENT)
    if len(counts) <= MAX_FREQUENT:
        return f"has {'|'.join(text for text, _ in frequent)}"
    if _are_numbers_as_text(sample):  # a few stray cells have kept the column from being read as numbers
        strays = [repr(text) for text, _ in counts.most_common() if not _is_number(text)]
        return f"numbers as text, but also {'|'.join(strays[:MAX_FREQUENT])}" if strays else "numbers as text"
    repeated = [text for text, count in frequent if count > 1]
    return f"often {'|'.join(repeated)} …" if repeated else "hardly any value twice"


def _are_numbers_as_text(sample: Sequence[Any]) -> bool:
    numbers = sum(isinstance(value, str) and _is_number(value) for value in sample)
    return numbers >= MIN_NUMBER_SHARE * len(sample)


def _is_number(text: str) -> bool:
    try:
        float(text)
    except ValueError:
        return False
    return True


def array_summary(array: Any) -> str:
    """Describe an array of NumPy; empty for any other value."""
    numpy = sys.modules.get("numpy")
    if numpy is None or not isinstance(array, numpy.ndarray):
        return ""
    facts = [f"numpy array of shape {array.shape}", shortened(str(array.dtype), MAX_SHOWN_CELL)]
    values = array
    if array.dtype.kind == "f" and (gaps := numpy.isnan(array)).any():
        facts.append(f"{int(gaps.sum()):,} missing")
        values = array[~gaps]
    if array.dtype.kind in "iufmM" and values.size:
        facts.append(f"{_brief(values.min())} to {_brief(values.max())}")
    first_items = ", ".join(_brief(item) for item in array.flat[:MAX_FREQUENT])
    more = ", …" if array.size > MAX_FREQUENT else ""
    return f"{', '.join(facts)}, begins with {first_items}{more}" if array.size else ", ".join(facts)


def as_csv(rows: Iterable[Sequence[Any]], *, is_brief: bool = False) -> str:
    """Return rows as CSV, which takes few tokens. Long cells are cut, and `is_brief` rounds numbers too."""
    file = StringIO()
    cell_text = _brief if is_brief else _cell
    csv.writer(file, lineterminator="\n").writerows(map(cell_text, row) for row in rows)
    return file.getvalue().rstrip("\n")


def _cell(value: Any, most: int = MAX_SHOWN_CELL) -> str:
    if isinstance(value, str | bytes | list | tuple):
        value = value[: most + 1]
    elif isinstance(value, set | frozenset):  # their order differs between processes
        value = sorted(map(str, value))
    text = str(value)
    if " at 0x" in text and not isinstance(value, str):
        return type(value).__name__
    return shortened(text.removesuffix(" 00:00:00"), most)


def _brief(value: Any) -> str:
    if isinstance(value, float):
        return f"{value:.6g}"
    return _cell(value, MAX_CELL).replace("\n", "\\n")
