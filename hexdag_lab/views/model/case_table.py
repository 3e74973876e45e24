"""The cases of a queue in the table of items: one row for a case, through all its stages."""

from __future__ import annotations

from collections import Counter
from collections.abc import Sequence
from itertools import islice
from textwrap import dedent
from typing import Any

from ...core.base.safe_text import safe, safe_line
from ...core.base.wording import dollars, shortened
from ...core.machine.queues.table import waiting_steps
from ...runtime.publish.cases import Case
from ...runtime.publish.item_cells import ABSENT, leaves
from ...runtime.publish.shown_cases import shown_results, shown_value
from .item_data import CaseStage, ItemColumn, ItemFailure, ItemTableRow, OpenedItem
from .item_fields import cell_text, field_name, opened_fields
from .queue_panel import FLAG_ADVICE

MAX_COLUMNS = 20  #: for the fields of one value
MAX_SHOWN = 3  #: of them, until the user chooses others
MAX_ERROR = 6000  #: characters
SIGNS = {"done": "●", "rescued": "●", "skipped": "–", "running": "◑", "asking": "◔", "failed": "✕", "cancelled": "⊘"}


def case_row(case: Case) -> ItemTableRow:
    signs = "".join(SIGNS.get(_state_in(case, stage), "○") for stage in case.stages)
    where = f" in {case.stage}" if case.stage else ""
    flag = ", flagged" if case.is_flagged else ""
    cells = {
        "stage": f"{signs} {case.state}{where}{flag}",
        "error": cell_text(case.error or ""),
        "actions": _actions(case),
        "cost": dollars(case.cost) if case.cost else "",
        "version": f"v{case.version}" if case.version else "",
        **_cells("value", shown_value(case)),
    }
    for stage, result in shown_results(case).items():
        cells |= _cells(f"result.{stage}", result)
    return {
        "position": case.row.number,
        "key": safe_line(case.key),
        "state": case.state,
        "error": cells["error"],
        "cells": cells,
        "before": {},
        "old_version": None,
        "added_at": case.added_at,
    }


def _cells(prefix: str, value: Any) -> dict[str, str]:
    cells = {}
    for path, cell in islice(leaves(value), MAX_COLUMNS):
        name = field_name(path)
        cells[f"{prefix}.{name}" if path else prefix] = cell_text(cell, name)
    return cells


def _actions(case: Case) -> str:
    """Return "refund?, add_note × 2", where the refund waits for a decision."""
    waiting = [entry.intent for entry in waiting_steps(case.view.state, case.row)]
    names = Counter(f"{intent.name}?" for intent in waiting if intent.kind != "question")
    names.update(step.name if step.state == "done" else f"{step.name} ({step.state})" for step in case.actions)
    return cell_text(", ".join(name if count == 1 else f"{name} × {count}" for name, count in names.items()))


def case_columns(rows: Sequence[ItemTableRow], stage: str) -> list[ItemColumn]:
    """Return the columns of a page. Of the results, only those of `stage` are shown at first."""
    filled = dict.fromkeys(id_ for row in rows for id_, text in row["cells"].items() if text)

    def below(prefix: str) -> list[str]:
        return [id_ for id_ in filled if f"{id_}.".startswith(f"{prefix}.")]

    other_than_key = [id_ for id_ in below("value") if any(row["cells"].get(id_) != row["key"] for row in rows)]
    shown = other_than_key[:MAX_SHOWN] + below(f"result.{stage}")[:MAX_SHOWN]
    columns = [ItemColumn(id="stage", head="stage", part="change", is_number=False, is_shown=True)]
    for id_ in below("value") + below("result"):
        head = id_.partition(".")[2] or id_
        columns.append(ItemColumn(id=id_, head=head, part="item", is_number=False, is_shown=id_ in shown))
    for id_ in ("actions", "error", "cost", "version", "age"):
        if id_ in filled or id_ == "age":  # the page computes the age, which changes without an event
            is_number = id_ not in ("actions", "error")
            columns.append(ItemColumn(id=id_, head=id_, part="steps", is_number=is_number, is_shown=True))
    return columns


def opened_case(case: Case) -> OpenedItem:
    state, row = case.view.state, case.row
    with_steps = {state.steps.entries[id_].node for id_ in row.steps}
    with_steps |= {state.ledger.entries[id_].source.node for id_ in row.calls if id_ in state.ledger.entries}
    flag = f"This key came again with another value, which was not handled. {FLAG_ADVICE}"
    return {
        "position": row.number,
        "key": safe_line(case.key),
        "state": case.state,
        "item": opened_fields(shown_value(case), {}),
        "result": [],
        "failure": _failure(case),
        "has_steps": bool(with_steps),
        "old": None,
        "actions": [],
        "warnings": [flag] if case.is_flagged else [],
        "case": {"key": case.key, "stages": [_stage(case, name, name in with_steps) for name in case.stages]},
    }


def _stage(case: Case, name: str, has_steps: bool) -> CaseStage:
    end = case.row.results.get(name)
    return {
        "name": name,
        "state": _state_in(case, name),
        "result": opened_fields(shown_results(case).get(name, ABSENT), {}),
        "warning": cell_text(str(end.failure)) if end and end.failure else "",
        "has_steps": has_steps,
    }


def _state_in(case: Case, stage: str) -> str:
    end = case.row.results.get(stage)
    if end is None:
        return case.state if stage == case.stage else "waiting"
    if end.kind in ("skipped", "absent"):
        return "skipped"
    return "done" if end.failure is None else "rescued"


def _failure(case: Case) -> ItemFailure | None:
    if case.error is None:
        return None
    return {"error": safe(shortened(case.error, MAX_ERROR)), "trace": safe(dedent(case.trace)[-MAX_ERROR:])}
