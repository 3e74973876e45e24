"""What has changed between two results, as far as screens show them: all of it, or the most telling change."""

from __future__ import annotations

import re
from collections import Counter
from collections.abc import Iterable, Iterator, Sequence
from itertools import takewhile
from typing import NamedTuple

from hexdag_lab.core.base.wording import counted
from hexdag_lab.serialization.preview_tables import shortened

from .finding_data import ResultPart, ResultTable
from .table_cells import is_label_name, is_same_number

ColumnPair = tuple[int, int]  #: of a column, in the later table and in the earlier one

_PERIOD = re.compile(r"(^|[ _])(quarter|month|week|weekday|day|hour)$", re.IGNORECASE)
_NUMBER = re.compile(r"-?\d+(?:\.\d+)?(?:e[-+]?\d+)?")

MAX_SINGLED = 4  #: changed values, of which one can stand for the rest
MAX_QUOTED = 40  #: characters of a value or a label in a line
NEARLY = 0.9  #: of the largest change. A count and its share move alike, and rounding must not pick between them


class ResultChanges(NamedTuple):
    parts: list[ResultPart]  #: those of the later result, with their changes marked
    summary: str  #: "The chart is new, and 12 of 16 values have changed."


class TellingChange(NamedTuple):
    """One changed value that stands for all. Without `now` and `then`, the label says how much has changed."""

    label: str
    now: str = ""
    then: str = ""
    rest: str = ""  #: how much differs in the whole result, if the value is only its headline

    @property
    def text(self) -> str:
        return "; ".join(filter(None, (self._value_text, self.rest)))

    @property
    def _value_text(self) -> str:
        if self.now != self.then:
            return ": ".join(filter(None, (self.label, f"{self.now or 'nothing'} → {self.then or 'nothing'}")))
        if self.now:
            return f"{self.label} stays {self.now}"
        return self.label


def compare_results(later: Sequence[ResultPart], earlier: Sequence[ResultPart]) -> ResultChanges:
    """Pair the parts by kind and name, and the cells of tables by the labels of their row and their column."""
    parts, counts = _marked_parts(later, earlier)
    return ResultChanges(parts, _summary(counts))


def most_telling_change(later: Sequence[ResultPart], earlier: Sequence[ResultPart]) -> TellingChange | None:
    """Return "lost: 174 → 121" if few values differ, or else "6 of 9 values"; None if nothing that is shown differs."""
    _, counts = _marked_parts(later, earlier)
    pairs = [(part, old) for part, old in _paired(later, earlier) if part is not None and old is not None]
    for part, old in pairs:  # the first rows of long tables say little about the rest
        if "table" in part and part["text"] != old["text"] and (part["table"]["is_cut"] or old["table"]["is_cut"]):
            return TellingChange(part["name"], old["text"], part["text"])
    if len(later) == len(earlier) == 1 and not pairs and all(map(_is_quotable, (*later, *earlier))):
        return TellingChange("", earlier[0]["text"], later[0]["text"])  # such as a number that becomes None
    changes = [change for part, old in pairs for change in _changed_values(part, old)]
    shapes = [
        f"{counted(counts[f'{how} {noun}s'], noun)} {how}"
        for noun in ("row", "column", "part")
        for how in ("new", "gone")
        if counts[f"{how} {noun}s"]
    ]
    if 0 < len(changes) <= MAX_SINGLED and not shapes and not counts["cut"]:
        return _largest(changes)
    changed_count = counts["changed values"]
    values = f"{changed_count:,} of {counted(counts['values'], 'shown value' if counts['cut'] else 'value')}"
    if (headline := _headline(pairs)) is not None:
        verb = "differs" if changed_count == 1 else "differ"
        clauses = [f"{values} {verb}"] if changed_count else []
        rest = ", ".join([*clauses, *shapes])
        if rest or headline.now != headline.then:
            return headline._replace(rest=rest)
    if changes and changed_count == counts["values"]:  # the count alone would be the same for each option
        values += f" ({_largest(changes).text})"
    clauses = [values] if changed_count else []
    clauses += [*shapes, *(f"another {noun}" for noun in ("chart", "text") if counts[f"{noun}s"])]
    label = ", ".join(clauses)
    return TellingChange(label) if label else None


def _headline(pairs: Sequence[tuple[ResultPart, ResultPart]]) -> TellingChange | None:
    """Return the value beside the tables that was probably asked for, such as a total or a winner.

    Values before the first table count even if they stay, because a later one is often a side figure."""
    leading_pairs = list(takewhile(lambda pair: all(map(_is_quotable, pair)), pairs))
    candidates = leading_pairs or [(part, old) for part, old in pairs if "table" not in part]
    if changes := [change for part, old in candidates for change in _changed_values(part, old)]:
        return _largest(changes)
    if not leading_pairs:
        return None
    first_part, _ = leading_pairs[0]
    return TellingChange(first_part["name"] or "the first value", first_part["text"], first_part["text"])


def _is_quotable(part: ResultPart) -> bool:
    return part["kind"] in ("number", "text") and len(part["text"]) <= MAX_QUOTED and "\n" not in part["text"]


def _changed_values(part: ResultPart, earlier: ResultPart) -> Iterator[TellingChange]:
    if "table" not in part:
        if part["text"] != earlier["text"] and _is_quotable(part) and _is_quotable(earlier):
            yield TellingChange(part["name"], earlier["text"], part["text"])
        return
    table, _, labels = _marked_table(part["table"], earlier["table"])
    has_one_column = len(table["heads"]) - len(labels) == 1
    for number, place, text in table["was"]:
        row, head = table["rows"][number], table["heads"][place]
        names = [part["name"], *(row[label] for label in labels), "" if has_one_column and head == "value" else head]
        texts = (", ".join(filter(None, names)), text, row[place])
        yield TellingChange(*(shortened(text, MAX_QUOTED) for text in texts))


def _largest(changes: Sequence[TellingChange]) -> TellingChange:
    size = max(map(_size_of, changes))
    return next(change for change in changes if _size_of(change) >= NEARLY * size)


def _size_of(change: TellingChange) -> float:
    """Return the share by which a number has moved. A text, such as the name of a winner, has changed wholly."""
    texts = change.now, change.then
    old, new = (_NUMBER.search(text.replace(",", "").replace("\N{MINUS SIGN}", "-")) for text in texts)
    if old is None or new is None:
        return 1.0
    now, then = float(old[0]), float(new[0])
    share = abs(then - now) / max(abs(now), abs(then)) if now != then else 0.0
    return share if share < 1.0 else 1.0  # also for a number that no float can hold


def _paired(
    later: Sequence[ResultPart], earlier: Sequence[ResultPart]
) -> Iterator[tuple[ResultPart | None, ResultPart | None]]:
    unpaired = dict(zip(_numbered((part["kind"], part["name"]) for part in earlier), earlier, strict=True))
    for key, part in zip(_numbered((part["kind"], part["name"]) for part in later), later, strict=True):
        yield part, unpaired.pop(key, None)
    yield from ((None, part) for part in unpaired.values())


def _marked_parts(later: Sequence[ResultPart], earlier: Sequence[ResultPart]) -> tuple[list[ResultPart], Counter[str]]:
    parts: list[ResultPart] = []
    counts: Counter[str] = Counter()
    for part, old in _paired(later, earlier):
        if part is not None:
            parts.append(_marked(part, old, counts))
        elif old is not None and old["kind"] != "remark":
            counts["gone parts"] += 1
            parts.append({"kind": "remark", "name": old["name"], "text": f"The earlier {_noun(old)} is gone."})
    return parts, counts


def _numbered[Key](keys: Iterable[Key]) -> list[tuple[Key, int]]:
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
        table, table_counts, _ = _marked_table(part["table"], earlier["table"])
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


def _marked_table(table: ResultTable, earlier: ResultTable) -> tuple[ResultTable, Counter[str], list[int]]:
    """Return a table with its changes, their counts, and the places of the columns that name its rows."""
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
    return {**table, "was": was, "new_rows": new_rows}, +counts, [place for place, _ in labels]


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
