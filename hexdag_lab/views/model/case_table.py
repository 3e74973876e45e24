"""The cases of a queue in the table of items: one row for a case, through all its stages.

Selecting a stage adds its results to the table. The header counts the cases since midnight UTC, and warns of flagged
keys for a day.
"""

from __future__ import annotations

import re
from collections.abc import Mapping, Sequence
from datetime import UTC, datetime
from itertools import islice
from math import inf
from textwrap import dedent
from typing import Any

from hexdag_lab.core.base.safe_text import safe, safe_line
from hexdag_lab.core.base.wording import short_cost, shortened, spell_cost
from hexdag_lab.core.machine.proposals.proposals import refusal_to_steer
from hexdag_lab.core.machine.queues.ratings import may_rate
from hexdag_lab.core.machine.queues.retries import refusal_to_retry
from hexdag_lab.core.machine.queues.table import queue_of
from hexdag_lab.core.runs.ratings import CaseCheck
from hexdag_lab.lab.tracebacks import with_cell_names
from hexdag_lab.runtime.publish.cases import MAX_SHOWN as MAX_LOADED
from hexdag_lab.runtime.publish.cases import Case, CaseList
from hexdag_lab.runtime.publish.item_cells import ABSENT, leaves
from hexdag_lab.runtime.publish.run_view import case_view
from hexdag_lab.runtime.publish.shown_cases import shown_actions, shown_results, shown_value
from hexdag_lab.runtime.publish.step_list import RecordedStep

from .case_rating import rating_data
from .group_thread import group_thread
from .item_data import CaseCheckLine, CaseStage, ItemColumn, ItemFailure, ItemQuery, ItemTableRow, OpenedItem
from .item_fields import MAX_CELL, cell_text, opened_fields
from .item_table import column_id, csv_cell, exported_cell, masked_cell
from .items import MAX_SAVED

MAX_COLUMNS = 20  #: for the fields of one value
MAX_SHOWN = 3  #: of them, until the user chooses others
MAX_ERROR = 6000  #: characters
SIGNS = {
    "done": "●",
    "rescued": "●",
    "skipped": "–",
    "running": "◑",
    "asking": "◔",
    "listening": "◌",
    "failed": "✕",
    "cancelled": "⊘",
}
#: The arguments that the card of tool calls adds up, in static/review/tool_calls.tsx.
_AMOUNT_NAME = re.compile(r"(^|_)(amount|total|price|cost|fee|fine|cents|dollars|usd|eur|quantity)$", re.IGNORECASE)
_NUMBER = re.compile(r"-?\d+(\.\d+)?")


def case_row(case: Case) -> ItemTableRow:
    cells = {
        "stage": _progress(case),
        "group": cell_text(case.group or ""),
        "error": cell_text(case.error or ""),
        "actions": _actions(case),
        "cost": short_cost(case.cost, is_estimate=case.is_estimate) if case.cost else "",
        "version": f"v{case.version}" if case.version else "",
        "rating": "bad?" if case.offered_rating else "",
    }
    cells |= _review_cells(case)
    cells |= {id_: cell_text(cell, id_) for id_, cell in _fields(case, MAX_COLUMNS).items()}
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


def _review_cells(case: Case) -> dict[str, str]:
    cells = {f"test.{name}": _check_text(check) for name, check in case.checks.items()}
    if rating := case.rating:
        cells["rating"] = "✓ good" if rating.value == "good" else "✕ bad"
        cells["note"] = cell_text(case.review_cells().get("note", ""))
    return cells


def _check_text(check: CaseCheck) -> str:
    sign = {True: "✓ ", False: "✕ ", None: ""}[check.passed]
    why = f": {check.why}" if check.why else ""
    return safe_line(f"{sign}{check}{why}")


def _check_lines(case: Case) -> list[CaseCheckLine]:
    labels = case_view(case).cases.test_labels
    return [
        {"text": f"{safe_line(labels[name])} {_check_text(check)}", "passed": check.passed}
        for name, check in case.checks.items()
    ]


def _progress(case: Case) -> str:
    signs = "".join(SIGNS.get(_state_in(case, stage), "○") for stage in case.stages)
    if case.received_by:
        signs = "↳"
    flag = ", flagged" if case.is_flagged else ""
    return safe_line(f"{signs} {case.status}{flag}")


def _fields(case: Case, max_fields: int | None, *, exact: bool = False) -> dict[str, Any]:
    """Return the fields of its value and its results, by column."""
    max_bytes = inf if exact else MAX_LOADED
    values = {"value": shown_value(case, max_bytes, exact=exact)}
    values |= {f"result.{stage}": result for stage, result in shown_results(case, max_bytes, exact=exact).items()}
    fields = {}
    for part, value in values.items():
        for path, cell in islice(leaves(value), max_fields):
            fields[column_id(part, path)] = cell
    return fields


def _amount(action: RecordedStep) -> str:
    """The amount among an action's arguments, or "". It is known by its name, since other numbers are mostly ids."""
    for name, value in action.arguments.items():
        if _AMOUNT_NAME.search(name) and _NUMBER.fullmatch(text := cell_text(value)):
            return text
    return ""


def _action_text(action: RecordedStep) -> str:
    ending = {"done": "", "waiting": "?"}.get(action.state, f" ({action.state})")
    return f"{action.name} {_amount(action)}".rstrip() + ending


def _ranked_actions(case: Case) -> list[RecordedStep]:
    """The case's actions, sorted: first those that may need a person, and then those with an amount."""
    return sorted(shown_actions(case), key=lambda action: (action.state == "done", not _amount(action)))


def _actions(case: Case) -> str:
    """Return "refund 900?, +2" for a refund that waits for a decision, and two other actions."""
    actions = _ranked_actions(case)
    texts = [_action_text(action) for action in actions[:1]]
    if len(actions) > 1:
        texts.append(f"+{len(actions) - 1}")
    return cell_text(", ".join(texts))


def sort_value(case: Case, column: str) -> Any:
    """Return what a case is sorted by. A secret is masked first, or the order would give it away."""
    if column in ("key", "cost", "version", "error"):
        return getattr(case, column)
    if column == "group":
        return cell_text(case.group) if case.group else None
    if column.startswith(("rating", "note", "test.")):
        return _review_cells(case).get(column)
    if column == "age":
        return -case.added_at
    if column == "stage":
        return f"{case.state} {case.stage}"
    if column == "actions":
        return next((float(_amount(action) or 0) for action in _ranked_actions(case)), None)
    cell = masked_cell(_fields(case, MAX_COLUMNS).get(column), column)
    return cell[:MAX_CELL] if isinstance(cell, str) else cell


def case_csv_rows(cases: CaseList, keys: Sequence[str], max_size: int, *, is_masked: bool = True) -> list[list[Any]]:
    """Return the heads, and the whole values of each case; nothing if they have over `max_size` characters."""
    wanted = set(keys)
    records = {}
    size = 0
    for key in cases:  # in any other order, each case would load a page of the archive
        if key in wanted:
            records[key] = _csv_record(cases[key], is_masked=is_masked)
            size += sum(len(str(cell)) for cell in records[key].values())
        if size > max_size:
            return []
    ids = dict.fromkeys(id_ for record in records.values() for id_ in record)
    fields = [id_ for part in ("value", "result") for id_ in ids if id_.partition(".")[0] == part]
    heads = ["key", "state", "stage", *fields, "error", "actions", "cost", "version", "flagged", "added_at"]
    if "group" in ids:
        heads.insert(1, "group")
    heads += [id_ for id_ in ids if id_ not in heads]  # the rating and the tests
    if records and not any(record["is_estimate"] for record in records.values()):
        heads.remove("is_estimate")
    rows = [[csv_cell(records[key].get(head)) for head in heads] for key in keys]
    return [heads, *rows]


def _csv_record(case: Case, *, is_masked: bool) -> dict[str, Any]:
    group = {}
    if queue_of(case._run).terms.group:
        group = {"group": exported_cell(case.group, "group", is_masked=is_masked), "received_by": case.received_by}
    return {
        "key": case.key,
        **group,
        "state": case.state,
        "stage": case.stage,
        **{id_: exported_cell(cell, id_, is_masked=is_masked) for id_, cell in _fields(case, None, exact=True).items()},
        "error": exported_cell(case.error, "error", is_masked=is_masked),
        "actions": ", ".join(map(_action_text, shown_actions(case))),
        "cost": round(case.cost, 10),
        "is_estimate": case.is_estimate,
        "version": case.version,
        "flagged": case.is_flagged,
        "added_at": datetime.fromtimestamp(case.added_at, UTC).isoformat(timespec="seconds"),
        **case.review_cells(),
    }


def saved_cases(cases: CaseList) -> dict[str, Any]:
    """Return the newest cases for a report, each with its last result. Those that went wrong come first."""
    pages = (cases.page(only=only, size=MAX_SAVED) for only in ("failed", "bad", "fails_test", ""))
    chosen = {case.key: case for page in pages for case in page.cases}
    rows = [
        {
            "key": safe_line(case.key),
            "state": case.state,
            "stage": _progress(case),
            "item": cell_text(shown_value(case)),
            "result": cell_text(next(reversed(shown_results(case).values()), ABSENT)),
            "failure": _failure(case),
            "review": [safe_line(f"{name}: {text}") for name, text in case.review_cells().items() if text],
        }
        for case in chosen.values()
    ]
    return {"total": len(cases), "rows": rows}


def case_columns(
    rows: Sequence[ItemTableRow], query: ItemQuery, tests: Mapping[str, str], *, group: str = ""
) -> list[ItemColumn]:
    """Return the columns of a page. Of the results, only those of the selected stage are shown at first.

    `group` is the field that names the groups, if the queue has any."""
    stage = query["node"]
    sort = query.get("sort", "")
    filled = dict.fromkeys(id_ for row in rows for id_, text in row["cells"].items() if text)
    filled.setdefault(sort)  # its empty cells may fill the page

    def below(prefix: str) -> list[str]:
        return [id_ for id_ in filled if f"{id_}.".startswith(f"{prefix}.")]

    def first_below(prefix: str) -> list[str]:
        return [id_ for id_ in below(prefix) if id_ in other_than_key][:MAX_SHOWN]

    other_than_key = {id_ for row in rows for id_, text in row["cells"].items() if text != row["key"]}
    other_than_key.discard(f"value.{group}")
    shown = first_below("value") + first_below(f"result.{stage}")
    shown += [sort, "actions", "version", "rating"]
    reviews = {"rating": "rating", "note": "note"} | {f"test.{name}": label for name, label in tests.items()}
    if query.get("opened") is None:  # an opened case needs their room, and shows its own
        shown += ["error", "cost", "age", *reviews]
    columns = [ItemColumn(id="stage", head="stage", part="change", is_number=False, is_shown=True)]
    if group:
        columns.append(ItemColumn(id="group", head="group", part="item", is_number=False, is_shown=True))
    for id_ in below("value") + below("result"):
        head = id_.partition(".")[2] or id_
        columns.append(ItemColumn(id=id_, head=head, part="item", is_number=False, is_shown=id_ in shown))
    for id_ in ("actions", "error", "cost", "version", "age"):
        if id_ in filled or id_ == "age":  # the page computes the age, which changes without an event
            is_number = id_ not in ("actions", "error")
            columns.append(ItemColumn(id=id_, head=id_, part="steps", is_number=is_number, is_shown=id_ in shown))
    for id_, head in reviews.items():
        if id_ in filled or id_ != "note":
            columns.append(ItemColumn(id=id_, head=head, part="review", is_number=False, is_shown=id_ in shown))
    return columns


def opened_case(case: Case) -> OpenedItem:
    state, row = case.run_state, case.row
    viewer = case._reader.viewer
    with_steps = {state.steps.entries[id_].node for id_ in row.steps}
    with_steps |= {state.ledger.entries[id_].source.node for id_ in row.calls if id_ in state.ledger.entries}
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
        "warnings": list(map(safe_line, case.warnings)),
        "case": {
            "key": case.key,
            "cost": spell_cost(case.cost, is_estimate=case.is_estimate) if case.cost else "",
            "stages": [] if case.received_by else [_stage(case, name, name in with_steps) for name in case.stages],
            "rating": rating_data(case),
            "checks": _check_lines(case),
            "place": safe_line(case.status) if case.behind or case.received_by else "",
            "is_received": case.received_by is not None,
            # An archived case looks like any other, and a click says why it is too late.
            "may_steer": viewer is None or refusal_to_steer(state, viewer) is None,
            "may_rate": viewer is None or may_rate(state, viewer),
            "can_retry": case.state == "failed" or refusal_to_retry(case._run, row) is None,
            "thread": group_thread(CaseList(case._run, case._reader), case.group) if case.group else None,
        },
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
    trace = dedent(with_cell_names(case.trace))
    return {"error": safe(shortened(case.error, MAX_ERROR)), "trace": safe(trace[-MAX_ERROR:])}
