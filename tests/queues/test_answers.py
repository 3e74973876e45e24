"""What a test function may return: a no never counts as a pass, and its reason is shown."""

from __future__ import annotations

import re
from types import SimpleNamespace
from typing import NamedTuple

import numpy as np
import pytest

import hexdag_lab as hx
from hexdag_lab.core.base.errors import SchemaError
from hexdag_lab.worker.queues.answers import read_answer
from tests.queues.walking import ME, PATIENCE

KEY = "sk-proj-Zx81mQ4vT7pLw2Nc9RbY5kHd3FgJ6sAe"


class Grade(NamedTuple):
    reason: str
    passed: bool


@pytest.mark.parametrize(
    ("answer", "why"),
    [
        (False, ""),
        ((False, "late"), "late"),
        ([False, "late"], "late"),
        ((np.False_, "late"), "late"),
        ((0, "late"), "late"),
        ((False, None), ""),
        (("FAIL", "late"), "late"),
        ({"pass": False, "score": 0.2, "reason": "late"}, "late"),
        ({"passed": False}, ""),
        ({"pass": "false", "comment": "late"}, "late"),
        (SimpleNamespace(passed=False, reason="late"), "late"),
        (SimpleNamespace(pass_=False), ""),
        (Grade("late", passed=False), "late"),
        ("FAIL", ""),
        (" failed.\n", ""),
        ("**FAIL**: late", "late"),
        ("FAIL because it is late", "because it is late"),
        ("No, late", "late"),
        ("False", ""),
        ("", ""),
        ({}, ""),
    ],
)
def test_a_no_is_read_with_its_reason(answer, why):
    check = read_answer(answer)
    assert (check.passed, check.why) == (False, why)


@pytest.mark.parametrize(
    "answer",
    [True, (True, "fine"), {"pass": True}, Grade("", passed=True), "PASS", "No late refund", "fail-safe", [0, 0], 0.1],
)
def test_a_yes_passes_and_so_does_any_other_true_value(answer):
    assert read_answer(answer).passed is True


@pytest.mark.parametrize(
    "answer", [None, (None, "why"), {"pass": None}, SimpleNamespace(passed=Grade("", True)._asdict)]
)
def test_an_answer_without_a_verdict_is_an_error(answer):
    with pytest.raises(SchemaError, match="no truth value"):
        read_answer(answer)


@hx.node(each="tickets")
def solve(days: int, max_days: int = 30) -> bool:
    return days <= max_days


def in_time(tickets, solve):
    return tickets <= 30 or not solve, f"<b>{tickets} days</b> with {KEY}"


def unsure(tickets):
    return None, "no receipt"


@pytest.mark.slow
def test_the_card_and_the_case_show_a_reason_without_its_secret():
    with hx.Lab(pool="inline", store="memory://", owner=ME) as lab:
        desk = lab.queue("desk", hx.Dag.of(solve), tests=[in_time])
        desk.add({"new": 5, "old": 200})
        desk.wait(PATIENCE)
        change = desk.set_params("solve", {"max_days": 365})
        test = change.test()
        assert test.broken == ["old"]
        assert "in_time: <b>200 days</b>" in test.why("old")
        assert "in_time: &lt;b&gt;200 days" in change.to_markdown()
        assert KEY not in change.to_markdown() + test.why("old")

        change.vote(ME, "approve")
        desk.add({"late": 90})
        desk.wait(PATIENCE)
        check = desk.cases["late"].checks["in_time"]
        assert check.passed is False
        assert check.why.startswith("<b>90 days</b>")
        assert KEY not in check.why


def test_a_reason_without_a_verdict_leaves_the_case_unchecked():
    with hx.Lab(pool="inline", store="memory://", owner=ME) as lab:
        desk = lab.queue("desk", hx.Dag.of(solve), tests=[unsure])
        desk.add({"new": 5})
        desk.wait(PATIENCE)
        assert desk.cases["new"].tests == {"unsure": None}
        test = desk.set_params("solve", {"max_days": 365}).test()
        assert test.not_checked == ["new"]
        assert "no receipt" in test.why("new")


def test_a_private_stage_keeps_the_reason_to_itself():
    @hx.node(each="tickets", preview=False)
    def solve(days: int) -> bool:
        return True

    with hx.Lab(pool="inline", store="memory://", owner=ME) as lab:
        desk = lab.queue("desk", hx.Dag.of(solve), tests=[in_time])
        desk.add({"late": 90})
        desk.wait(PATIENCE)
        check = desk.cases["late"].checks["in_time"]
        assert (check.passed, check.why) == (False, "")


@pytest.mark.parametrize(
    ("answer", "lacks_verdict"),
    [
        ({"verdict": "fail"}, True),
        (SimpleNamespace(ok=False), True),
        ({"passed": True}, False),
        (Grade("", passed=True), False),
        (re.match("a", "a"), False),
        (np.True_, False),
        (["a refund"], False),
        ("PASS", False),
    ],
)
def test_fields_without_a_verdict_are_no_answer(answer, lacks_verdict):
    if lacks_verdict:
        with pytest.raises(hx.SchemaError, match="without `pass` or `passed`"):
            read_answer(answer)
    else:
        assert read_answer(answer).passed is True


def not_ok(tickets):
    return {"ok": False}


@pytest.mark.slow
def test_a_record_without_a_verdict_leaves_the_case_not_checked():
    with hx.Lab(pool="inline", store="memory://", owner=ME) as lab:
        desk = lab.queue("desk", hx.Dag.of(solve), tests=[not_ok, in_time])
        desk.add({"new": 5, "old": 200})
        desk.wait(PATIENCE)
        assert desk.cases["new"].tests == {"not_ok": None, "in_time": True}
        assert "let it return (ok, reason)" in desk.cases["new"].checks["not_ok"].why
