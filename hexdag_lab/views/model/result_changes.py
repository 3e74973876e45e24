"""What has changed between two results, as far as screens show them."""

from __future__ import annotations

import re
from collections import Counter
from collections.abc import Iterable, Sequence
from typing import NamedTuple, TypeVar

from hexdag_lab.core.base.wording import counted

from .finding_data import ResultPart, ResultTable
from .table_cells import is_label_name, is_same_number

Key = TypeVar("Key")
ColumnPair = tuple[int, int]  #: of a column, in the later table and in the earlier one

_PERIOD = re.compile(r"(^|[ _])(quarter|month|week|weekday|day|hour)$", re.IGNORECASE)


class ResultChanges(NamedTuple):
    parts: list[ResultPart]  #: those of the later result, with their changes marked
    summary: str  #: "The chart is new, and 12 of 16 values have changed."


def compare_results(later: Sequence[ResultPart], earlier: Sequence[ResultPart]) -> ResultChanges:
    """Pair the parts by kind and name, and the cells of tables by the labels of their row and their column."""
    unpaired = dict(zip(_numbered((part["kind"], part["name"]) for part in earlier), earlier, strict=True))
    parts: list[ResultPart] = []
    counts: Counter[str] = Counter()
    for key, part in zip(_numbered((part["kind"], part["name"]) for part in later), later, strict=True):
        parts.append(_marked(part, unpaired.pop(key, None), counts))
    for part in unpaired.values():
        if part["kind"] != "remark":
            counts["gone parts"] += 1
            parts.append({"kind": "remark", "name": part["name"], "text": f"The earlier {_noun(part)} is gone."})
    return ResultChanges(parts, _summary(counts))


def _numbered(keys: Iterable[Key]) -> list[tuple[Key, int]]:
    """Tell equal keys apart by their count."""
    seen: Counter[Key] = Counter()
    numbered = []
    for key in keys:
        seen[key] += 1
        numbered.append((key, seen[key]))
    return numbered


def _noun(part: ResultPart) -> str:
    return {"markdown": "text", "picture": "chart"}.get(part["kind"], part["kind"])


def _marked(part: ResultPart, earlier: ResultPart | None, counts: Counter[str]) -> ResultPart:
    """Return a part with its change, and add that to `counts`."""
    if part["kind"] == "remark":
        return part
    counts[f"all {_noun(part)}s"] += 1
    if earlier is None:
        counts["new parts"] += 1
        return {**part, "change": "is new"}
    if "table" in part:
        table, table_counts = _marked_table(part["table"], earlier["table"])
        table_counts["resized"] = part["text"] != earlier["text"] and not table_counts.keys() & _SHAPE_CHANGES
        table_counts["cut"] = part["table"]["is_cut"] or earlier["table"]["is_cut"]
        counts.update(table_counts)
        return {**part, "table": table, "change": _joined(_table_clauses(table_counts))}
    counts["values"] += part["kind"] == "number"
    if all(part.get(field) == earlier.get(field) for field in ("text", "picture", "chart")):
        return part
    counts["changed values" if part["kind"] == "number" else f"{_noun(part)}s"] += 1
    return {**part, "change": "has changed", "earlier": earlier.get("picture", earlier["text"])}


_SHAPE_CHANGES = {"new rows", "gone rows", "new columns", "gone columns"}


def _marked_table(table: ResultTable, earlier: ResultTable) -> tuple[ResultTable, Counter[str]]:
    places = {key: place for place, key in _heads(earlier)}
    columns = [(place, places.pop(key, None)) for place, key in _heads(table)]
    shared = [(place, old_place) for place, old_place in columns if old_place is not None]
    labels = _label_columns(table, earlier, shared)
    keys = _row_keys(table, [place for place, _ in labels])
    earlier_rows = dict(zip(_row_keys(earlier, [place for _, place in labels]), earlier["rows"], strict=True))
    was, new_rows, values = [], [], 0
    for number, (key, row) in enumerate(zip(keys, table["rows"], strict=True)):
        old_row = earlier_rows.pop(key, None)
        if old_row is None:
            new_rows.append(number)
            continue
        cells = [(place, old_row[old_place]) for place, old_place in shared if (place, old_place) not in labels]
        values += len(cells)
        was += [(number, place, text) for place, text in cells if not _is_same(table, place, text, row[place])]
    counts = Counter({"values": values, "changed values": len(was), "new rows": len(new_rows)})
    counts.update({"gone rows": len(earlier_rows), "new columns": len(columns) - len(shared)})
    counts["gone columns"] = len(places)
    return {**table, "was": was, "new_rows": new_rows}, +counts


def _is_same(table: ResultTable, place: int, one: str, other: str) -> bool:
    return one == other or (table["numeric"][place] and is_same_number(one, other))


def _heads(table: ResultTable) -> Iterable[tuple[int, tuple[str, int]]]:
    """Return the place and the key of each column. The numbers of the rows are no column."""
    start = int(_has_row_numbers(table))
    return enumerate(_numbered(table["heads"][start:]), start)


def _has_row_numbers(table: ResultTable) -> bool:
    """Whether the index may be the rows' earlier places, which sorting and filtering leave behind."""
    is_unnamed = table["labels"] == 1 and not table["heads"][0] and any(table["heads"])
    return is_unnamed and all(row[0].isdecimal() for row in table["rows"])


def _label_columns(table: ResultTable, earlier: ResultTable, shared: list[ColumnPair]) -> list[ColumnPair]:
    """Return the columns that name a row: the index, or else the first labels that tell all rows apart.

    Without any, rows are paired by their place."""
    is_resized = len(table["rows"]) != len(earlier["rows"])
    has_index = table["labels"] and not _has_row_numbers(table)
    if has_index and table["labels"] == earlier["labels"]:
        return [(place, place) for place in range(table["labels"])]
    candidates = [(place, old) for place, old in shared if _has_labels(table, place) and _has_labels(earlier, old)]
    most = len(shared) if is_resized else len(shared) - 1  # if all cells were labels, no value could change
    for count in range(1, min(most, len(candidates)) + 1):
        places, old_places = zip(*candidates[:count], strict=True)
        if _are_distinct(table, places) and _are_distinct(earlier, old_places):
            return candidates[:count]
    if candidates and is_resized:
        return candidates
    return [(0, 0)] if _has_row_numbers(table) and _has_row_numbers(earlier) else []


def _has_labels(table: ResultTable, place: int) -> bool:
    """Whether a column has texts, dates, or numbers that nobody adds up, such as years."""
    if not table["numeric"][place] or is_label_name(table["heads"][place]):
        return True
    return _PERIOD.search(table["heads"][place]) is not None and all(row[place].isdecimal() for row in table["rows"])


def _are_distinct(table: ResultTable, places: Sequence[int]) -> bool:
    return all(count == 1 for _, count in _row_keys(table, places))


def _row_keys(table: ResultTable, places: Sequence[int]) -> list[tuple[tuple[str, ...], int]]:
    return _numbered(tuple(row[place] for place in places) for row in table["rows"])


def _table_clauses(counts: Counter[str]) -> list[str]:
    clauses = []
    if changed := counts["changed values"]:
        values = f"{counts['values']:,} shown" if counts["cut"] else f"{counts['values']:,}"
        verb = "has" if changed == 1 else "have"
        clauses.append("the value has changed" if values == "1" else f"{changed:,} of {values} values {verb} changed")
    for noun in ("row", "column", "part"):
        for how in ("new", "gone"):
            if count := counts[f"{how} {noun}s"]:
                among = " among those shown" if counts["cut"] and noun != "part" else ""
                clauses.append(f"{counted(count, noun)} {'is' if count == 1 else 'are'} {how}{among}")
    if counts["resized"]:
        clauses.append("the table has another size")
    return clauses


def _summary(counts: Counter[str]) -> str:
    clauses = []
    if count := counts["charts"]:
        subject = "the chart" if counts["all charts"] == 1 else counted(count, "chart")
        clauses.append(f"{subject} {'is' if count == 1 else 'are'} new")
    if count := counts["texts"]:  # "the text is new" would seem to be about the answer's words
        clauses.append(f"{counted(count, 'text')} in the result {'has' if count == 1 else 'have'} changed")
    text = _joined([*clauses, *_table_clauses(counts)]) or "what is shown of the result has not changed"
    return f"{text[0].upper()}{text[1:]}."


def _joined(clauses: list[str]) -> str:
    return ", and ".join(filter(None, (", ".join(clauses[:-1]), *clauses[-1:])))
