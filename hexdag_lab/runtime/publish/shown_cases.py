"""The values of a case as the table shows them.

A pickle is shown by its stored fields. Only if those are missing or cut, it is loaded, provided the lab has signed it.
An export and a rating ask for the `exact` value, because a program reads them.
"""

from __future__ import annotations

from contextlib import suppress
from typing import Any

from hexdag_lab.core.machine.queues.table import waiting_steps
from hexdag_lab.core.runs.value import DATA_CODECS, ValueRef
from hexdag_lab.serialization.shown_fields import read_fields

from .cases import MAX_SHOWN, Case
from .item_cells import ABSENT, shown_text
from .run_view import case_view, step_reader
from .step_list import RecordedStep


def shown_value(case: Case, max_bytes: float = MAX_SHOWN, *, exact: bool = False) -> Any:
    """Return what a case was added with; `ABSENT` if that is private."""
    return _load(case, case.row.value, case.value_text, max_bytes, exact=exact)


def shown_results(case: Case, max_bytes: float = MAX_SHOWN, *, exact: bool = False) -> dict[str, Any]:
    """Return its results by stage, without the private ones."""
    ends = case.row.results
    texts = case.result_texts
    return {stage: _load(case, ends[stage].value, text, max_bytes, exact=exact) for stage, text in texts.items()}


def shown_actions(case: Case) -> list[RecordedStep]:
    """Return its calls that wait for a decision, and then the actions that have run."""
    reader = step_reader(case_view(case))
    waiting = [entry for entry in waiting_steps(case.run_state, case.row) if entry.intent.kind != "question"]
    return [*map(reader._tool, waiting), *reader.actions(case.row.steps)]


def shows_text(case: Case, search: str) -> bool:
    """Whether the table has this casefolded text for a case."""
    if case._matches(search) or _has_tool(case, search):
        return True
    stored = (case.row.value, *(end.value for end in case.row.results.values()))
    if all(kept is None or _is_searched_whole(kept) for kept in stored):
        return False
    return any(search in shown_text(value).casefold() for value in (shown_value(case), *shown_results(case).values()))


def _is_searched_whole(ref: ValueRef) -> bool:
    fields = read_fields(ref)
    return ref.codec in DATA_CODECS or (fields is not None and fields.is_whole)


def _has_tool(case: Case, search: str) -> bool:
    """Whether the case has called a tool whose name has `search`. Steps are slow to read, so names come first."""
    steps = case._run.steps
    tools = {name for stage in case.stages for name in steps.of_node(stage).marked if search in name.casefold()}
    return bool(tools) and any(case.run_state.steps.entries[id_].intent.name in tools for id_ in case.row.steps)


def _load(case: Case, ref: ValueRef | None, text: str, max_bytes: float, *, exact: bool) -> Any:
    """`text` stands in for a value that has no fields and cannot be loaded. A private value has none."""
    if ref is None or not text:
        return ABSENT
    fields = read_fields(ref)
    if fields is not None and fields.is_whole and not exact:
        return fields.data
    if ref.size <= max_bytes:
        with suppress(Exception):  # loading runs the code of any class, which this process may lack
            return case._read(ref)
    return text if fields is None else fields.data
