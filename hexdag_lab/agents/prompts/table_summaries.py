"""Reads the tables of pandas and Polars through one protocol, and sums up a column or an array in a line.

No library is imported here that a value has not loaded already.
"""

from __future__ import annotations

import csv
import re
import sys
from collections import Counter
from collections.abc import Iterable, Sequence
from datetime import datetime
from io import StringIO
from itertools import filterfalse
from numbers import Number
from random import Random
from typing import Any, NamedTuple, Protocol

from hexdag_lab.core.base.secrets import masked_text, snake_case
from hexdag_lab.core.base.wording import counted, shortened
from hexdag_lab.serialization.masks import MAX_SECRET

MAX_SAMPLE = 10_000  #: rows that stand for a column where it need not or cannot be counted whole
MAX_READ = 200_000  #: distinct values of a column that are looked at one by one
MAX_FREQUENT = 5  #: values that are named of a column
MIN_NUMBER_SHARE = 0.9  #: of the cells in a column of text, for it to be described as numbers
MIN_KEY_SHARE = 0.8  #: of distinct values in a column, for it to look like a key whatever its name
MIN_THINNED_SHARE = 0.999  #: of distinct values in a sample. With fewer, most rows of a long column have a twin
MAX_CELL = 60  #: characters of a cell in a description
MAX_SHOWN_CELL = 400  #: and in a result
MAX_NAME = 120  #: characters of a column's name

_KEY_NAME = re.compile(r"(^|_)(id|uuid|key|code|no|nr|number|sku)$|^id_")
_NUMBER = re.compile(r"\s*[-+]?(\d+\.?\d*|\.\d+)([eE][-+]?\d+)?\s*")
#: Without quotes, such a text would read as a gap, as two values, or as another text.
_UNCLEAR_TEXT = re.compile(r"^(|None|nan|NaN|NaT|<NA>)$|^[\s'\"]|\s$|[|\x00-\x1f\xa0]")


class ValueCounts(NamedTuple):
    """How often a column has each value, apart from gaps."""

    frequent: Sequence[tuple[Any, int]]  #: the most frequent values with their counts, at most `MAX_READ`
    cells: int
    distinct: int
    repeated: int  #: values that are in more than one cell
    is_sample: bool = False  #: all of this is only about some of the rows


class ColumnFacts(NamedTuple):
    """What is known of one column. Numbers and times have a `span`, and `counts` only if they may be a key."""

    label: str
    dtype: str
    gaps: int
    span: tuple[Any, Any] | None = None  #: the least and the greatest value
    counts: ValueCounts | None = None
    is_mixed: bool = False  #: its cells have several types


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
        present = values.dropna() if values.hasnans else values
        column = ColumnFacts(label, str(values.dtype), len(values) - len(present))
        if not len(present):
            return column
        if values.dtype.kind in "iufmM":
            sample = present.take(_sample_rows(len(present))).tolist()
            is_key = _may_be_key(label, sample, is_float=values.dtype.kind == "f")
            counts = self._counts(present, 0) if is_key else None
            return column._replace(span=(present.min(), present.max()), counts=counts)
        if column.dtype == "category":
            kinds = dict.fromkeys(type(category).__name__ for category in values.dtype.categories[:MAX_READ])
            column = column._replace(dtype=f"category of {'|'.join(kinds)}", is_mixed=len(kinds) > 1)
        elif column.dtype == "object":
            types = Counter(map(type, present.to_numpy()))
            column = column._replace(dtype=f"object of {_type_names(types)}", is_mixed=len(types) > 1)
            if not _can_be_counted(types):
                return column._replace(counts=_sample_counts(present.to_numpy()))
        return column._replace(counts=self._counts(present, MAX_READ))

    def _counts(self, values: Any, most: int) -> ValueCounts:
        try:
            thinned = self._thin_out(values) if _is_worth_thinning(values.array) else values
            counts = thinned.value_counts(sort=False)
        except TypeError, NotImplementedError:  # such as the lists of Arrow
            return _sample_counts(values.array)
        numbers = counts.to_numpy("int64")
        distinct = int((numbers > 0).sum())  # a category may be unused
        places = (-numbers).argsort(kind="stable")[: min(most, distinct)] if most else []
        frequent = list(zip(counts.index.take(places).tolist(), numbers[places].tolist(), strict=True))
        return ValueCounts(frequent, len(values), distinct + len(values) - len(thinned), int((numbers > 1).sum()))

    def _thin_out(self, values: Any) -> Any:
        numpy = sys.modules["numpy"]
        pandas = sys.modules["pandas"]
        if values.dtype.kind == "O":
            hashes = numpy.fromiter(map(hash, values.to_numpy(object)), "int64", len(values))
        else:
            hashes = pandas.util.hash_pandas_object(values, index=False).to_numpy()
        ordered = numpy.sort(hashes)
        is_counted = pandas.Index(hashes).isin(ordered[1:][ordered[1:] == ordered[:-1]])
        is_counted[:MAX_READ] = True
        return values[is_counted]

    def header(self, most: int) -> list[Any]:
        labels = ["" if name is None else name for name in self._frame.index.names] if self._has_labels else []
        return [*labels, *self.names[:most]]

    def rows(self, start: int, stop: int, most: int) -> list[Sequence[Any]]:
        part = self._frame.iloc[start:stop, :most]
        levels = range(part.index.nlevels if self._has_labels else 0)
        columns = [*map(part.index.get_level_values, levels), *(values for _, values in part.items())]
        return list(zip(*(list(column.array) for column in columns), strict=True))


class _PolarsTable:
    def __init__(self, kind: str, frame: Any) -> None:
        self.kind, self.height, self._frame = kind, frame.height, frame
        self.names: Sequence[Any] = frame.columns

    def index_columns(self) -> list[ColumnFacts]:
        return []

    def columns(self, most: int) -> list[ColumnFacts]:
        return [self._column(values) for values in self._frame.get_columns()[:most]]

    def _column(self, values: Any) -> ColumnFacts:
        dtype = values.dtype
        present = values.drop_nulls().drop_nans() if dtype.is_float() else values.drop_nulls()
        column = ColumnFacts(_label(values.name), str(dtype), len(values) - len(present))
        if not len(present):
            return column
        if dtype.is_numeric() or dtype.is_temporal():
            sample = present.gather(_sample_rows(len(present))).to_physical().to_list()
            is_key = _may_be_key(column.label, sample, is_float=dtype.is_float())
            first = sys.modules["polars"].first()
            least, greatest = present.to_frame().select(least=first.min(), greatest=first.max()).get_columns()
            span = (*_polars_cells(least), *_polars_cells(greatest))
            return column._replace(span=span, counts=self._counts(present, 0) if is_key else None)
        if column.dtype == "Object":
            types = Counter(map(type, present.to_list()))
            column = column._replace(dtype=f"Object of {_type_names(types)}", is_mixed=len(types) > 1)
        elif not dtype.is_nested():
            return column._replace(counts=self._counts(present, MAX_READ))
        return column._replace(counts=_sample_counts(present))

    def _counts(self, values: Any, most: int) -> ValueCounts:
        thinned = self._thin_out(values) if _is_worth_thinning(values) else values
        counts = thinned.to_frame("value").group_by("value", maintain_order=True).len()
        frequent = counts.sort("len", descending=True, maintain_order=True).head(most).rows() if most else []
        distinct = counts.height + len(values) - len(thinned)
        return ValueCounts(frequent, len(values), distinct, (counts["len"] > 1).sum())

    def _thin_out(self, values: Any) -> Any:
        hashes = values.hash()
        ordered = hashes.sort()
        is_counted = hashes.is_in(ordered.filter(ordered == ordered.shift()).unique().to_list())
        return values.filter(is_counted.scatter(range(MAX_READ), True))

    def header(self, most: int) -> list[Any]:
        return list(self.names[:most])

    def rows(self, start: int, stop: int, most: int) -> list[Sequence[Any]]:
        return list(zip(*map(_polars_cells, self._frame[start:stop, :most].get_columns()), strict=True))


def _polars_cells(values: Any) -> list[Any]:
    """Python's times have no nanoseconds, and its floats would give a short float digits that it does not have."""
    if getattr(values.dtype, "time_unit", "") == "ns" and (values.to_physical() % 1000 != 0).any():
        values = values.dt.to_string()
    elif str(values.dtype) == "Float32":
        values = values.cast(str).cast(float)
    return list(values.to_list())


def _sample_rows(height: int) -> list[int]:
    """Every tenth row would miss the values that come in turn, such as the shops of each day."""
    if height <= MAX_SAMPLE:
        return list(range(height))
    random = Random(0).random  # only this method gives the same numbers in every release of Python
    return sorted({int(random() * height) for _ in range(MAX_SAMPLE)})


def _is_worth_thinning(values: Any) -> bool:
    """Whether a column is long, and has mostly distinct values. Counting each of those would take seconds.

    It is then *thinned*: beyond its first rows, only those are counted whose hash is not the only one of its kind."""
    if len(values) <= MAX_READ:
        return False
    sample = values[_sample_rows(len(values))]
    return len(sample.unique()) >= MIN_THINNED_SHARE * len(sample)


def _sample_counts(values: Any) -> ValueCounts:
    """Count cells that no library can, such as lists. This is slow, so a long column is sampled."""
    sample = values[_sample_rows(len(values))]
    cells = sample.to_list() if hasattr(sample, "to_list") else list(sample)
    texts = [_cell(cell, is_quoted=True) for cell in cells]
    examples = dict(zip(texts, cells, strict=True))
    frequent = [(examples[text], count) for text, count in Counter(texts).most_common()]
    repeated = sum(count > 1 for _, count in frequent)
    is_sample = len(cells) < len(values) or any("…" in text for text in examples)  # cut cells may differ further on
    return ValueCounts(frequent, len(cells), len(frequent), repeated, is_sample)


def _can_be_counted(types: Iterable[type]) -> bool:
    """A hash takes True for 1, and some cells have none."""
    kinds = list(types)
    return all(kind.__hash__ for kind in kinds) and not (bool in kinds and len(kinds) > 1)


def _type_names(types: Counter[type]) -> str:
    """Return "date", or "980 int and 20 str"."""
    if len(types) == 1:
        return next(iter(types)).__name__
    return " and ".join(f"{count:,} {kind.__name__}" for kind, count in types.most_common())


def _may_be_key(label: str, sample: Sequence[Any], *, is_float: bool) -> bool:
    """Whether the repeats of some numbers or times are worth counting. One gap turns ids into floats."""
    if _has_key_name(label):
        return True
    if is_float and not all(float(number).is_integer() for number in sample):
        return False
    return len(sample) > MAX_FREQUENT and len(set(sample)) >= MIN_KEY_SHARE * len(sample)


def _has_key_name(label: str) -> bool:
    return _KEY_NAME.search(snake_case(label).strip("_")) is not None


def _label(name: Any) -> str:
    """Any name but a plain word is written as in code, so that 2024 differs from "2024"."""
    is_plain = isinstance(name, str) and name.isidentifier()
    return shortened(name if is_plain else repr(name), MAX_NAME)


def column_line(column: ColumnFacts) -> str:
    """Return a line such as `units int64, 3 missing, 1 to 40`."""
    facts = [f"{column.label} {shortened(column.dtype, MAX_NAME)}"]
    if column.gaps:
        facts.append(f"{column.gaps:,} missing")
    if column.counts is not None and _looks_like_key(column, column.counts):
        facts.append(_repeats(column.counts))
    if column.span is not None:
        facts.append(" to ".join(_cell(value, MAX_CELL) for value in column.span))
    elif column.counts is not None:
        facts.append(_frequent_values(column.counts, is_mixed=column.is_mixed))
    return ", ".join(filter(None, facts))


def _looks_like_key(column: ColumnFacts, counts: ValueCounts) -> bool:
    if counts.is_sample:
        return False
    if _has_key_name(column.label) or (column.span is None and counts.distinct > MAX_FREQUENT):
        return True
    return counts.cells >= MAX_FREQUENT and counts.distinct >= MIN_KEY_SHARE * counts.cells


def _repeats(counts: ValueCounts) -> str:
    if not counts.repeated:
        return "no value is repeated"
    verb = "is" if counts.repeated == 1 else "are"
    return f"{counts.repeated:,} of {counted(counts.distinct, 'distinct value')} {verb} repeated"


def _frequent_values(counts: ValueCounts, *, is_mixed: bool) -> str:
    frequent = [(_cell(value, MAX_CELL, is_quoted=is_mixed), count) for value, count in counts.frequent[:MAX_FREQUENT]]
    values = "|".join(text for text, _ in frequent)
    if counts.is_sample:
        return f"such as {values} …"
    if counts.distinct <= MAX_FREQUENT:
        return f"has {values}"
    if not is_mixed and (numbers := _numbers_as_text(counts)):
        return numbers
    repeated = [text for text, count in frequent if count > 1]
    return f"often {'|'.join(repeated)} …" if repeated else ""


def _numbers_as_text(counts: ValueCounts) -> str:
    """Name the few stray cells that have kept a column from being read as numbers; empty for any other column."""
    if not isinstance(counts.frequent[0][0], str):
        return ""
    texts = dict(counts.frequent)
    strays = list(filterfalse(_NUMBER.fullmatch, texts))
    if sum(map(texts.__getitem__, strays)) > (1 - MIN_NUMBER_SHARE) * sum(texts.values()):
        return ""
    fact = "numbers as text" if len(texts) == counts.distinct else f"numbers as text in a sample of {len(texts):,}"
    if not strays:
        return fact
    named = "|".join(_cell(text, MAX_CELL, is_quoted=True) for text in strays[:MAX_FREQUENT])
    return f"{fact}, but also {named}{' …' if len(strays) > MAX_FREQUENT else ''}"


def array_summary(array: Any) -> str:
    """Describe an array of NumPy; empty for any other value."""
    numpy = sys.modules.get("numpy")
    if numpy is None or not isinstance(array, numpy.ndarray):
        return ""
    values = array.compressed() if hasattr(array, "compressed") else array
    if array.dtype.kind in "fmM" and (gaps := numpy.isnan(values)).any():
        values = values[~gaps]
    types = Counter(map(type, values.flat) if array.dtype.kind == "O" else ())
    dtype = f"object of {_type_names(types)}" if types else str(array.dtype)
    facts = [f"numpy array of shape {array.shape}", shortened(dtype, MAX_SHOWN_CELL)]
    if values.size < array.size:
        facts.append(f"{array.size - values.size:,} missing")
    if array.dtype.kind in "iufmM" and values.size:
        facts.append(f"{_cell(values.min())} to {_cell(values.max())}")
    first_items = ", ".join(_cell(item, MAX_CELL, is_quoted=True) for item in array.flat[:MAX_FREQUENT])
    more = ", …" if array.size > MAX_FREQUENT else ""
    return f"{', '.join(facts)}, begins with {first_items}{more}" if array.size else ", ".join(facts)


def plain_items(array: Any) -> Any:
    """Return an array as lists. NumPy's own `tolist` turns times into counts of nanoseconds."""
    if not hasattr(array, "flat") or array.dtype.kind not in "mMV":
        return array.tolist()
    return [plain_items(part) for part in array] if array.ndim else array[()]


def as_csv(rows: Sequence[Sequence[Any]], header: Sequence[Any] = (), most: int = MAX_SHOWN_CELL) -> str:
    """Return rows as CSV, which takes few tokens. A cell of more than `most` characters is cut."""
    file = StringIO()
    writer = csv.writer(file, lineterminator="\n")
    if header:
        writer.writerow(name if name == "" else _cell(name, MAX_NAME) for name in header)
    has_numbers = [any(map(_is_number, cells)) for cells in zip(*rows, strict=True)]  # beside 101, "101" needs quotes
    for row in rows:
        writer.writerow(_cell(cell, most, is_quoted=quote) for cell, quote in zip(row, has_numbers, strict=True))
    return file.getvalue().rstrip("\n")


def _is_number(cell: Any) -> bool:
    return isinstance(cell, Number) and str(cell) != "nan"  # which is also the gap in a column of texts


def _cell(value: Any, most: int = MAX_SHOWN_CELL, *, is_quoted: bool = False) -> str:
    """Return a value with all its digits. A text has quotes if it could be misread without."""
    if isinstance(value, str):
        text = _cut_text(str(value), most)
        return repr(text) if is_quoted or _UNCLEAR_TEXT.search(text) else text
    if isinstance(value, datetime):
        return str(value).removesuffix(" 00:00:00")
    if isinstance(value, float) or type(value).__name__ == "float32":  # its own text has only the digits that it has
        return str(float(str(value))).removesuffix(".0")
    if isinstance(value, set | frozenset):  # their order differs between processes
        return shortened(f"{{{', '.join(sorted(map(repr, value)))}}}", most)
    if getattr(value, "ndim", 0) and hasattr(value, "tolist"):  # NumPy would round it
        value = plain_items(value[:most])
    text = str(value[:most] if isinstance(value, bytes | list | tuple) else value)
    return type(value).__name__ if " at 0x" in text else shortened(text, most)


def _cut_text(text: str, most: int) -> str:
    """Keep both ends of a long text, since addresses and paths often differ only at their end."""
    if len(text) <= most:
        return text
    half = most // 2
    start = masked_text(text[: half + MAX_SECRET])
    end = masked_text(text[-half - MAX_SECRET :])
    return f"{start[:half]}…[{len(text) - 2 * half:,} cut]…{end[-half:]}"
