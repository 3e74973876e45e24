"""One case of a proposal's test, with the results, actions and conversations of both sides."""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import replace
from operator import attrgetter
from typing import get_args

from hexdag_lab.core.base.errors import SchemaError
from hexdag_lab.core.base.safe_text import safe, safe_line
from hexdag_lab.core.evidence.case_summary import CasesSummary
from hexdag_lab.core.machine.case_tests.results import summary_of
from hexdag_lab.core.runs.action_diff import diff_actions
from hexdag_lab.core.runs.case_runs import CaseRun, CaseSide
from hexdag_lab.core.runs.ratings import Rating
from hexdag_lab.runtime.publish.cases import Case
from hexdag_lab.runtime.publish.conversations.conversation import RecordedConversation
from hexdag_lab.runtime.publish.conversations.reader import ConversationReader
from hexdag_lab.runtime.publish.item_cells import ABSENT
from hexdag_lab.runtime.publish.item_changes import is_same
from hexdag_lab.runtime.publish.run_view import RunView, case_view
from hexdag_lab.runtime.publish.shown_cases import shown_results, shown_value
from hexdag_lab.runtime.publish.tested_cases import tested_case
from hexdag_lab.views.model.changed_actions import changed_action
from hexdag_lab.views.model.conversation import ConversationPage
from hexdag_lab.views.model.conversation_data import ComparedCaseData, ComparedStage, ConversationData
from hexdag_lab.views.model.item_fields import changed_fields, opened_fields

_content_of = attrgetter("role", "name", "text", "arguments", "result", "error")


def compare_case(view: RunView, page: ConversationPage, proposal: str, key: str, pair: int) -> ComparedCaseData:
    """`pair` counts the runs of each side from 0. Raises `HexdagError` if the case cannot be read."""
    summary = _summary_with(view, proposal, key)
    case = next(case for case in summary.cases if case.key == key)
    pairs = list(zip(case.current, case.proposed, strict=False))
    pair = pair if 0 <= pair < len(pairs) else 0
    old = tested_case(view, proposal, key, "current", pair)
    new = tested_case(view, proposal, key, "proposed", pair)
    sides = [side for side in (new, old) if side is not None]
    value = shown_value(sides[-1]) if sides else ABSENT
    stages = dict.fromkeys(stage for side in sides for stage in side.stages)
    data: ComparedCaseData = {
        "finding": safe_line(_finding(summary, key)),
        "rating": _describe_rating(view.cases[key].rating),
        "value": [] if value is ABSENT else opened_fields(value, {}),
        "pairs": len(pairs),
        "faults": ("", ""),
        "actions": [],
        "stages": [_stage(page, stage, old, new) for stage in stages],
    }
    if not pairs or any(run.outcome == "not_checked" for run in pairs[pair]):  # it would seem to drop actions
        return data
    # Arguments, and the reasons that quote them, are as private as the stages.
    is_shown = len(sides) == 2 and not any(side._is_private(stage) for side in sides for stage in side.stages)
    before, after = pairs[pair]
    data["faults"] = _faults(before, is_shown=is_shown), _faults(after, is_shown=is_shown)
    for change in sorted(diff_actions(before.actions, after.actions), key=lambda call: call.change == "text"):
        data["actions"].append(changed_action(None, change if is_shown else change._replace(before={}, after={})))
    return data


def compared_lines(view: RunView, proposal: str, key: str) -> Iterator[str]:
    """Yield the first run of each side, for a terminal."""
    yield safe_line(f"Case {key}. {_finding(_summary_with(view, proposal, key), key)}")
    if rating := _describe_rating(view.cases[key].rating):
        yield safe_line(rating)
    for side in get_args(CaseSide):
        if (case := tested_case(view, proposal, key, side)) is not None:
            yield f"\nThe {side} version:"
            for stage in filter(None, (*case.finished, case.stage)):
                yield ConversationReader(stage).read(case_view(case), key).to_text(full=True)


def _summary_with(view: RunView, proposal: str, key: str) -> CasesSummary:
    summary = summary_of(view.state, proposal)
    if summary is None or key not in summary.tallies:
        raise SchemaError(f"the latest test of {proposal} has no case {key!r}; rate that case, and start a test")
    return summary


def _finding(summary: CasesSummary, key: str) -> str:
    tally = summary.tallies[key]
    if tally.status == "not_checked":
        return f"Not checked: {tally.why}"
    if tally.status == "running":
        return "It is still being tested."
    case = next(case for case in summary.cases if case.key == key)
    failures = "".join(f" As proposed, {test} says: {why}" for test, why in case.proposed[0].failures.items())
    if tally.status != "same":
        return f"{tally.status.capitalize()}: {tally.text}.{failures}"
    if key in summary.to_read:
        return "Its rating does not say what is right, so only you can judge it."
    return "Neither fixed nor broken." if all(tally.proposed) else f"Wrong on both sides.{failures}"


def _describe_rating(rating: Rating | None) -> str:
    if rating is None:
        return ""
    note = f": “{rating.note}”" if rating.note else "."
    return safe(f"Rated {rating.value} by {rating.by}{note}")


def _faults(run: CaseRun, *, is_shown: bool) -> str:
    failed = [f"fails {name}" for name, has_passed in run.tests.items() if has_passed is False]
    return safe_line("; ".join([run.why, *failed] if run.why and is_shown else failed))


def _stage(page: ConversationPage, name: str, old: Case | None, new: Case | None) -> ComparedStage:
    before, after = (ABSENT if case is None else shown_results(case).get(name, ABSENT) for case in (old, new))
    changed = {} if is_same(before, after) else changed_fields(before, after)
    result = opened_fields(after, changed) if changed or after is not ABSENT else []
    return {"name": name, "result": result, "conversations": _part(page, name, old, new)}


def _part(page: ConversationPage, stage: str, old: Case | None, new: Case | None) -> ConversationData:
    """Return both conversations from their first turn that differs."""
    current = _conversation(old, stage)
    proposed = _conversation(new, stage)
    is_hidden = any(case._is_private(stage) for case in (old, new) if case)  # such turns would only look equal
    shared = 0
    for before, after in zip(current.turns, proposed.turns, strict=False):
        if is_hidden or _content_of(before) != _content_of(after):
            break
        shared += 1
    return {
        "run": "",
        "node": stage,
        "item": None,
        "title": stage,
        "thread": page.thread(current, f"{stage} current ", shared),
        "rewind": {
            "id": "",
            "shared": page.beginning(current, f"{stage} current ", shared),
            "thread": page.thread(proposed, f"{stage} proposed ", shared),
            "is_over": True,
        },
        "rewinds": [],
        "unmarked": "",
    }


def _conversation(case: Case | None, stage: str) -> RecordedConversation:
    if case is None or stage not in (*case.finished, case.stage):
        return RecordedConversation(title=stage, turns=[], notes=("This side has no record of this stage.",))
    return replace(ConversationReader(stage).read(case_view(case), case.key), result="")  # results have their own table
