"""The values of a case as the table shows them. Like that of a map, it loads pickles that the lab has signed."""

from __future__ import annotations

from contextlib import suppress
from typing import Any

from hexdag_lab.core.machine.queues.table import waiting_steps
from hexdag_lab.core.runs.value import DATA_CODECS, ValueRef

from .cases import MAX_SHOWN, Case
from .item_cells import ABSENT, shown_text
from .run_view import case_view, step_reader
from .step_list import RecordedStep


def shown_value(case: Case, max_bytes: float = MAX_SHOWN) -> Any:
    """Return what a case was added with; `ABSENT` if that is private."""
    return _load(case, case.row.value, case.value_text, max_bytes)


def shown_results(case: Case, max_bytes: float = MAX_SHOWN) -> dict[str, Any]:
    """Return its results by stage, without the private ones."""
    ends = case.row.results
    return {stage: _load(case, ends[stage].value, text, max_bytes) for stage, text in case.result_texts.items()}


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
    if all(kept is None or kept.codec in DATA_CODECS for kept in stored):
        return False
    return any(search in shown_text(value).casefold() for value in (shown_value(case), *shown_results(case).values()))


def _has_tool(case: Case, search: str) -> bool:
    """The steps of an archived case are slow to read, so only for a text that is in the name of some tool."""
    steps = case._run.steps
    tools = {name for stage in case.stages for name in steps.of_node(stage).marked if search in name.casefold()}
    return bool(tools) and any(case.run_state.steps.entries[id_].intent.name in tools for id_ in case.row.steps)


def _load(case: Case, ref: ValueRef | None, text: str, max_bytes: float) -> Any:
    """`text` stands in for a value that cannot be loaded. A private value has none."""
    if ref is None or not text:
        return ABSENT
    if ref.size <= max_bytes:
        with suppress(Exception):  # loading runs the code of any class, which this process may lack
            return case._read(ref)
    return text
