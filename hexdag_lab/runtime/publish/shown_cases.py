"""The values of a case as the table shows them. Like that of a map, it loads pickles that the lab has signed."""

from __future__ import annotations

from contextlib import suppress
from typing import Any

from ...core.runs.value import DATA_CODECS, Kept
from .cases import MAX_SHOWN, Case
from .item_cells import ABSENT, shown_text


def shown_value(case: Case) -> Any:
    """Return what a case was added with; `ABSENT` if that is private."""
    return _load(case, case.row.value, case.value_text)


def shown_results(case: Case) -> dict[str, Any]:
    """Return its results by stage, without the private ones."""
    return {stage: _load(case, case.row.results[stage].value, text) for stage, text in case.result_texts.items()}


def shows_text(case: Case, search: str) -> bool:
    """Whether the table has this casefolded text for a case."""
    if case._matches(search):
        return True
    stored = (case.row.value, *(end.value for end in case.row.results.values()))
    if all(kept is None or kept.codec in DATA_CODECS for kept in stored):
        return False
    return any(search in shown_text(value).casefold() for value in (shown_value(case), *shown_results(case).values()))


def _load(case: Case, kept: Kept | None, text: str) -> Any:
    """`text` stands in for a value that cannot be loaded. A private value has none."""
    if kept is None or not text:
        return ABSENT
    if kept.size <= MAX_SHOWN:
        with suppress(Exception):  # loading runs the code of any class, which this process may lack
            return case._read(kept)
    return text
