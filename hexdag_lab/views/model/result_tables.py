"""Frames, arrays, records and their previews as one kind of table, for a screen and for a file."""

from __future__ import annotations

import io
import re
from collections.abc import Iterable, Iterator, Sequence
from contextlib import suppress
from datetime import datetime
from importlib import import_module
from itertools import chain, islice, repeat, takewhile
from typing import Any, NamedTuple

from hexdag_lab.core.base.spreadsheet import write_csv
from hexdag_lab.core.base.wording import counted
from hexdag_lab.serialization.picture import Picture

from . import table_cells
from .finding_data import ResultPart, ResultTable

MAX_ROWS, MAX_COLUMNS, MAX_CELLS = 200, 50, 3000  #: on a screen
MAX_SENT_FILE = 50_000  #: characters of a file that comes with its table
SHORT_TEXT = 80  #: characters of a text that fits a cell

_MIDNIGHT = re.compile(r"\d{4}-\d\d-\d\d 00:00:00")


class GridColumn(NamedTuple):
    head: str
    cells: Iterable[Any]


class Grid(NamedTuple):
    """A table whose columns are read only when they are needed, and only once."""

    labels: list[GridColumn]  #: its index
    columns: Iterable[GridColumn]
    length: int
    width: int
    is_pairs: bool = False  #: the keys and values of a dict, which have no unit in common


def grid_of(value: Any) -> Grid | None:
    """Return a value as a table; None if it is none."""
    library, kind = _library(value), type(value).__name__
    if library == "pandas" and hasattr(value, "to_frame"):
        return _of_pandas(value.to_frame(index=False) if "Index" in kind else value.to_frame(value.name or "value"))
    if library == "pandas" and isinstance(value, import_module("pandas").api.extensions.ExtensionArray):
        return grid_of(import_module("pandas").Series(value))
    if library == "pandas" and kind == "DataFrame":
        return _of_pandas(value)
    if library == "polars" and kind in ("DataFrame", "Series"):
        frame = value.to_frame() if kind == "Series" else value
        return Grid(
            [], (GridColumn(column.name, _polars_cells(column)) for column in frame.iter_columns()), *frame.shape
        )
    if library == "numpy" and kind == "ndarray" and value.ndim in (1, 2):
        matrix = value[:, None] if value.ndim == 1 else value
        return Grid([], (GridColumn("", column) for column in matrix.T), *matrix.shape)
    if isinstance(value, dict) and value:
        return _of_dict(value)
    if isinstance(value, list | tuple) and value:
        return _of_rows(value, [])
    return None


def _polars_cells(column: Any) -> Iterator[Any]:
    """In a column of lists, each cell would be a Series."""
    return (cell.to_list() if _library(cell) == "polars" else cell for cell in column)


def _library(value: Any) -> str:
    return type(value).__module__.partition(".")[0]


def _head(name: Any) -> str:
    levels = name if isinstance(name, tuple) else (name,)
    return " / ".join(str(level) for level in levels if level is not None and str(level))


def _of_pandas(frame: Any) -> Grid:
    index, labels = frame.index, []
    only_counts = index.dtype.kind in "iu" and index.name is None and index.equals(frame.reset_index(drop=True).index)
    if not only_counts:
        labels = [GridColumn(_head(name), index.get_level_values(level)) for level, name in enumerate(index.names)]
    columns = (GridColumn(_head(name), column.array) for name, column in frame.items())
    return Grid(labels, columns, *frame.shape)


def is_scalar(value: Any) -> bool:
    """Whether a value is a number, a date or the like, or a short text."""
    if isinstance(value, str):
        return len(value) <= SHORT_TEXT and "\n" not in value
    return _is_cell(value, depth=0)


def _is_cell(value: Any, depth: int = 2) -> bool:
    """Whether a value has no table and no picture."""
    if isinstance(value, dict | list | tuple | set | frozenset):
        items = value.values() if isinstance(value, dict) else value
        return depth > 0 and all(_is_cell(item, depth - 1) for item in islice(items, MAX_ROWS))
    return not isinstance(value, Picture | bytes) and not getattr(value, "shape", ())


def _is_list_of_scalars(value: Any) -> bool:
    return isinstance(value, list | tuple) and all(map(is_scalar, value))


def _of_dict(value: dict[Any, Any]) -> Grid | None:
    items, keys = list(value.values()), [GridColumn("", list(map(_head, value)))]
    if all(map(is_scalar, items)):
        return Grid(keys, [GridColumn("", items)], len(items), 1, is_pairs=True)
    if all(map(_is_list_of_scalars, items)) and len(set(map(len, items))) == 1 and items[0]:
        return Grid([], [GridColumn(_head(key), cells) for key, cells in value.items()], len(items[0]), len(items))
    is_alike = len(items) > 1 and all(isinstance(item, dict) and item.keys() & items[0].keys() for item in items)
    return _of_rows(items, keys) if is_alike else None


def _of_rows(rows: Sequence[Any], index: list[GridColumn]) -> Grid | None:
    if not all(_is_cell(row, depth=3) for row in rows):
        return None
    if all(map(_is_list_of_scalars, rows)) and len(set(map(len, rows))) == 1 and rows[0]:
        return Grid(index, (GridColumn("", cells) for cells in zip(*rows, strict=True)), len(rows), len(rows[0]))
    if not any(isinstance(row, dict) and row for row in rows):
        has_documents = any(isinstance(row, str) and len(row) > table_cells.MAX_CELL for row in rows)
        return None if has_documents else Grid(index, [GridColumn("", rows)], len(rows), 1)
    records = [row if isinstance(row, dict) else {"(not a record)": row} for row in rows]
    names = dict.fromkeys(chain.from_iterable(records))
    columns = (GridColumn(_head(name), [record.get(name, "") for record in records]) for name in names)
    return Grid(index, columns, len(rows), len(names))


def grid_of_preview(data: dict[str, Any]) -> Grid:
    """Return what a worker's preview has of a table. There, dates and numbers that are not finite are texts."""
    rows, described = data["rows"], data["columns"]
    shape = data.get("shape") or [len(rows), len(described)]
    if described and described[0]["name"] == "array" and len(described) == 1:
        rows = [[cell] for cell in rows[0]] if len(shape) == 1 else rows
        described = [{**described[0], "name": ""}] * len(rows[0] if rows else ())
    columns = [
        GridColumn(column["name"], [_restored(row[place], column["type"]) for row in rows])
        for place, column in enumerate(described)
    ]
    index = data.get("index", {"names": [], "rows": []})
    labels = [
        GridColumn(name or "", [_restored(row[level], "date") for row in index["rows"]])
        for level, name in enumerate(index["names"])
    ]
    return Grid(labels, columns, shape[0], shape[1] if len(shape) > 1 else 1)


def _restored(cell: Any, dtype: str) -> Any:
    if cell in ("nan", "inf", "-inf", "<NA>") and dtype.lower().startswith(("float", "int", "double")):
        return None if cell == "<NA>" else float(cell)
    if isinstance(cell, str) and dtype.lower().startswith(("date", "timestamp")) and _MIDNIGHT.fullmatch(cell):
        with suppress(ValueError):
            return datetime.fromisoformat(cell)
    return cell


def table_part(grid: Grid, name: str) -> ResultPart:
    """Return the beginning of a table. One that is shown whole brings its file along."""
    most_rows = min(MAX_ROWS, MAX_CELLS // max(1, min(grid.width, MAX_COLUMNS)))
    read = [GridColumn(head, list(islice(cells, most_rows))) for head, cells in _first_columns(grid)]
    labels = len(grid.labels)
    cells = [list(column.cells) for column in read]
    if grid.is_pairs:
        keys = table_cells.format_column(cells[0], "")
        texts = [keys, list(map(table_cells.format_single, cells[1], cells[0], strict=False))]
    else:
        texts = [
            table_cells.format_column(cells[place], column.head or name, is_index=place < labels)
            for place, column in enumerate(read)
        ]
    rows = [list(row) for row in zip(*texts, strict=True)]
    table: ResultTable = {
        "heads": [table_cells.format_text(column.head) for column in read],
        "labels": labels,
        "numeric": [place >= labels and table_cells.is_numeric(column) for place, column in enumerate(cells)],
        "rows": rows,
        "is_cut": bool(read) and (len(rows) < grid.length or len(read) - labels < grid.width),
    }
    if not table["is_cut"] and (text := csv_of(grid._replace(labels=read[:labels], columns=read[labels:]))):
        table["csv"] = text
    size = _describe_size(grid, len(rows) if read else grid.length, len(read) - labels)
    return {"kind": "table", "name": name, "text": size, "table": table}


def _first_columns(grid: Grid) -> Iterator[GridColumn]:
    return chain(grid.labels, islice(grid.columns, MAX_COLUMNS))


def _describe_size(grid: Grid, rows: int, columns: int) -> str:
    """Return "4 rows × 3 columns", or "first 200 of 5,000 rows × 3 columns"."""
    sides = [(rows, grid.length, "row")]
    if grid.width != 1:
        sides.append((columns, grid.width, "column"))
    texts = [(f"first {shown:,} of " if shown < total else "") + counted(total, noun) for shown, total, noun in sides]
    return " \N{MULTIPLICATION SIGN} ".join(texts)


def csv_of(grid: Grid, most: int = MAX_SENT_FILE) -> str:
    """Return a whole table as a file; empty if that would have more than `most` characters."""
    columns = [*grid.labels, *grid.columns]
    exported = []
    for place, (head, cells) in enumerate(columns):
        names = columns[0].cells if grid.is_pairs and place else repeat(head)  # a key may name a secret
        exported.append(map(table_cells.export_cell, cells, names, strict=False))
    heads = [table_cells.export_cell(column.head, "") for column in columns]
    file = io.StringIO(newline="")
    rows = chain([heads] if any(heads) else [], zip(*exported, strict=True))
    write_csv(file, takewhile(lambda _: file.tell() <= most, rows))
    return file.getvalue() if file.tell() <= most else ""
