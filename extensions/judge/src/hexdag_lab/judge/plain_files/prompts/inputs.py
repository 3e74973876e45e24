"""Finds the inputs of a file's rows: the column whose texts tell its requests apart. A row is known by its input."""

from __future__ import annotations

from collections import Counter, defaultdict
from collections.abc import Collection, Iterator, Sequence
from statistics import fmean, median
from typing import NamedTuple

from .tracer import ValueTracer
from .values import MIN_ROWS, Record, Scalar, TableColumns, count_rows, is_scalar, read_columns
from .words import PromptIndex, is_part, words_of

NEARLY_ALL = 0.9
SAMPLED_ROWS = 20
MAX_COMPARED_PROMPTS = 20
MAX_PROMPTS_FOR_ROW = 4


class RowSource(NamedTuple):
    """A table, or the records that one expression or loop has had one after the other.

    Attributes:
        clocks: When each row was seen.
        is_read: Whether it stands in the code, or has just been read.
    """

    columns: TableColumns
    clocks: Sequence[int]
    is_read: bool = False


def find_sources(tracer: ValueTracer) -> list[RowSource]:
    """Return all that may hold the rows, the earliest first."""
    sources = [*_tables(tracer), *_series_of_records(tracer)]
    return sorted((source for source in sources if len(source.clocks) >= MIN_ROWS), key=lambda one: one.clocks[0])


def _tables(tracer: ValueTracer) -> Iterator[RowSource]:
    known: dict[object, list[TableColumns]] = defaultdict(list)
    for site, point, columns in tracer.tables:
        length = len(next(iter(columns.values())))
        alike = known[tuple(columns), length]
        if columns not in alike:
            alike.append(columns)
            yield RowSource(columns, [point.clock] * length, tracer.code.sites[site].is_read)


def _series_of_records(tracer: ValueTracer) -> Iterator[RowSource]:
    """Yield the values that each loop or expression has taken in turn, as a table of possible rows."""
    series: dict[object, list[tuple[Record, int]]] = defaultdict(list)
    for iteration in tracer.iterations:
        series["subject", iteration.site].append((iteration.subject, iteration.clock))
    for site, records in tracer.records.items():
        series["record", site] = [(record, point.clock) for record, point in records]
    for site, scalars in tracer.scalars.items():
        series["text", site] = [({(): value}, point.clock) for value, point in scalars if isinstance(value, str)]
    for entries in series.values():
        paths = dict.fromkeys(path for record, _ in entries[:SAMPLED_ROWS] for path in record)
        columns = {path: [record.get(path) for record, _ in entries] for path in paths}
        yield RowSource(columns, [clock for _, clock in entries])


class _InputColumn(NamedTuple):
    """`told_apart` counts groups of requests. It `is_in_list` if it is one of several in a field, as an option is."""

    values: list[Scalar]
    asked: dict[str, int]  #: with the clock at which each was first seen
    clock: int
    told_apart: float
    is_in_list: bool


def find_inputs(tracer: ValueTracer, sources: Sequence[RowSource], prompts: PromptIndex) -> Counter[str]:
    """Return the inputs, each with the number of rows that have it; none if no column tells the requests apart."""
    if declared := _declared_inputs(tracer):
        return declared
    first_call = {number: seen.point.clock for number, seen in enumerate(tracer.calls)}
    candidates: list[_InputColumn] = []
    for source in sources:
        for path, values in source.columns.items():
            asked = _asked_texts(values, source.clocks, prompts, first_call)
            if len(asked) >= MIN_ROWS and all(list(asked) != list(other.asked) for other in candidates):
                is_in_list = len(path) > 1 and isinstance(path[-2], str) and isinstance(path[-1], int)
                told_apart = _count_told_apart(asked, prompts)
                candidates.append(_InputColumn(values, asked, source.clocks[0], told_apart, is_in_list))
    if not candidates:
        return Counter()
    # A prompt is such a column too, but it changes with an edit. It has its row's input in it.
    distinct = [one for one in candidates if len(set(one.values)) > len(one.values) / 2]
    plain = [one for one in candidates if not _is_made_of(one, distinct)] or candidates
    most = max(one.told_apart for one in plain)
    full = [one for one in plain if one.told_apart >= NEARLY_ALL * most]
    earliest = [one for one in full if one.clock == full[0].clock]
    chosen = max(earliest, key=lambda one: (not one.is_in_list, one.told_apart, fmean(map(len, one.asked))))
    for other in full:
        if _is_picked_from(other, chosen, prompts) or _has_whole_batches(other, chosen, tracer):
            chosen = other
    texts = [value for value in chosen.values if isinstance(value, str)]
    if all(text in chosen.asked or not text.strip() for text in texts):  # no request shows a blank row
        return Counter(texts)
    return Counter(text for text in texts if text in chosen.asked)


def _is_picked_from(column: _InputColumn, larger: _InputColumn, prompts: PromptIndex) -> bool:
    """Of a larger table, some rows that are never asked are in the requests by chance, as "thanks" may be."""
    if not column.asked.keys() < larger.asked.keys() or len(larger.asked) >= NEARLY_ALL * len(set(larger.values)):
        return False
    requests = {number for text in column.asked for number in prompts.find(text)}
    is_most = 2 * len(column.asked) > len(larger.asked)
    return is_most and all(requests.issuperset(prompts.find(text)) for text in larger.asked)


def _has_whole_batches(column: _InputColumn, firsts: _InputColumn, tracer: ValueTracer) -> bool:
    """Whether `column` has all rows and `firsts` only each batch's first, as the length of a metric's input shows."""
    counts = {len(seen.call.arguments[0]) for seen in tracer.metrics}
    is_counted = len(column.values) in counts and len(firsts.values) not in counts
    return is_counted and column.asked.keys() > firsts.asked.keys()


def _asked_texts(
    values: list[Scalar], clocks: Sequence[int], prompts: PromptIndex, clock_of_call: dict[int, int]
) -> dict[str, int]:
    """Return the different texts that a later request has. None, if most are in every request, as labels are."""
    texts: dict[str, int] = {}
    for value, clock in zip(values, clocks, strict=True):
        if isinstance(value, str):
            texts.setdefault(value, clock)
    asked = [text for text, clock in texts.items() if any(clock_of_call[one] > clock for one in prompts.find(text))]
    is_specific = sum(len(prompts.find(text)) < len(prompts.prompts) for text in asked) * 2 > len(asked)
    return {text: texts[text] for text in asked} if is_specific else {}


def _count_told_apart(texts: Collection[str], prompts: PromptIndex) -> float:
    """Return the number of groups of requests that have a text of their own, times the share of such texts.

    The four options of a question make one group, as the question does. Retrieved documents are mostly shared."""
    texts_of: dict[int, set[str]] = defaultdict(set)
    for text in texts:
        for number in prompts.find(text):
            texts_of[number].add(text)
    group_of = {number: frozenset(its_texts) for number, its_texts in texts_of.items()}
    groups_with = ({group_of[number] for number in prompts.find(text)} for text in texts)
    own = [min(groups) for groups in groups_with if len(groups) == 1]
    return len(set(own)) * len(own) / len(texts)


def _is_made_of(column: _InputColumn, others: list[_InputColumn]) -> bool:
    """Whether the texts of a column are those of others, with more words around them."""
    others = [other for other in others if not _is_vocabulary(other, column)]
    earlier = [other for other in others if other.clock <= column.clock]
    parts = [set(other.asked) for other in earlier if _may_fill(other, column)]
    # One function may ask about the rows of several tables.
    tables = (other for other in earlier if other.clock < column.clock and not _is_id(other))
    parts.append({text for other in tables for text in other.asked})
    sample = list(column.asked)[:SAMPLED_ROWS]
    if any(_fills_later_texts(other, column) for other in others):
        return True
    if any(_share_made_of(sample, texts) == 1 for texts in parts):
        return True
    # One function may also send other prompts for each row, such as a judge's, which lack its input.
    sources = (other for other in earlier if other.clock < column.clock and not _is_id(other))
    large = (other for other in sources if MAX_PROMPTS_FOR_ROW * len(other.asked) >= len(column.asked))
    return any(MAX_PROMPTS_FOR_ROW * _share_made_of(sample, other.asked) >= 1 for other in large)


def _is_vocabulary(part: _InputColumn, column: _InputColumn) -> bool:
    """Whether `part` is just a few words within the rows: 45 texts with one of three words are 45 rows, not 3."""
    texts_for_each = len(column.asked) / len(part.asked)
    return texts_for_each > max(len(part.asked), 2 * MAX_PROMPTS_FOR_ROW)


def _fills_later_texts(part: _InputColumn, column: _InputColumn) -> bool:
    """Whether the texts of `part` fill those of `column` that come later. Earlier prompts may have written the rows."""
    if part.clock <= column.clock or _is_id(part):
        return False
    later = [(text, clock) for text, clock in column.asked.items() if clock > part.clock][-SAMPLED_ROWS:]
    filled = sum(any(seen < clock and is_part(row, text) for row, seen in part.asked.items()) for text, clock in later)
    return MAX_PROMPTS_FOR_ROW * filled >= len(later) >= MIN_ROWS


def _share_made_of(texts: list[str], parts: Collection[str]) -> float:
    return fmean(text not in parts and any(words_of(part) and is_part(part, text) for part in parts) for text in texts)


def _may_fill(part: _InputColumn, column: _InputColumn) -> bool:
    if part.clock == column.clock:  # a table has one prompt for each input
        return not _is_id(part) and len(part.asked) >= NEARLY_ALL * len(column.asked)
    if _is_id(part) and part.told_apart < MIN_ROWS:  # any text has some of a list of stop words
        return False
    return MAX_COMPARED_PROMPTS * len(part.asked) >= len(column.asked)


def _is_id(column: _InputColumn) -> bool:
    return median(len(words_of(text).split()) for text in column.asked) < 2


def _declared_inputs(tracer: ValueTracer) -> Counter[str]:
    """Count the inputs that the file names with `hx.score(..., row=...)`."""
    inputs = Counter[str]()
    singles = Counter[str]()
    for score in tracer.declared:
        rows = score.keywords.get("row")
        if is_scalar(rows):
            singles.update([rows] if isinstance(rows, str) and len(score.args) == 1 else [])
        elif count_rows(rows):
            inputs |= Counter(value for value in read_columns(rows).get((), ()) if isinstance(value, str))
    return inputs | Counter(singles.keys())
