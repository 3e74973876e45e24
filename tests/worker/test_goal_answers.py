"""A goal is met only by an answer that says yes, whatever Python calls true."""

from __future__ import annotations

import re
from decimal import Decimal
from math import nan

import numpy as np
import pytest

import hexdag_lab as hx
from hexdag_lab.worker.queues.goal_answers import read_goal_answer

FOUND = re.search("a", "a")


@pytest.mark.parametrize(
    "answer",
    [
        True,
        3,
        1.0,
        "fine",
        FOUND,
        [True, True, True],
        (True, "has prices", "has sources"),
        (True, None),
        [(True, "has prices"), {"pass": True}],
        [FOUND, FOUND],
        ["Aero", "no", "Terra"],
        [0, 4, 9],
        [{"price": 900}],
    ],
)
def test_a_yes_a_count_and_a_list_of_findings_meet_the_goal(answer):
    assert read_goal_answer(answer).passed is True


@pytest.mark.parametrize(
    ("answer", "reason"),
    [
        ([], ""),
        (0.0, ""),
        ([False, False, False], "it says no to 3 of 3 points"),
        ([True, False], "it says no to 1 of 2 points"),
        ([np.True_, np.False_, np.True_], "it says no to 1 of 3 points"),
        ({False}, "it says no to 1 of 1 points"),
        ({"Aero": False}.values(), "it says no to 1 of 1 points"),
        ([FOUND, None, FOUND], "it says no to 1 of 3 points"),
        ([0, 0, 0], "it says no to 3 of 3 points"),
        (["no", "no"], "it says no to 2 of 2 points"),
        ([[], []], "it says no to 2 of 2 points"),
        ((False, "no price", "no source"), "no price; no source"),
        ([(True, "fine"), (False, "no price"), {"pass": False, "reason": "no source"}], "no price; no source"),
        (([False, False], "two are missing"), "two are missing"),
        ({"passed": [False]}, "it says no to 1 of 1 points"),
    ],
)
def test_one_no_among_several_answers_leaves_the_goal_unmet(answer, reason):
    check = read_goal_answer(answer)

    assert (check.passed, check.why) == (False, reason)


@pytest.mark.parametrize(
    "answer", [0.1, -1, nan, np.float32(0.5), Decimal("0.2"), (0.1, "weak"), {"pass": 0.1}, [0.1, 1.0], iter([False])]
)
def test_a_score_or_an_iterator_is_no_answer(answer):
    with pytest.raises(hx.SchemaError, match="let it"):
        read_goal_answer(answer)


@pytest.mark.parametrize(("answer", "is_met"), [([False, False, False], False), (0.1, None)])
def test_a_run_reads_its_check_like_this(lab, answer, is_met):
    run = lab.start(hx.Dag.of(hx.NodeSpec("report", lambda: "Sorry")), done_when=lambda result: answer)

    with pytest.warns(UserWarning, match="goal") if is_met is None else pytest.raises(hx.GoalNotMet):
        run.wait(60)

    assert run.goal_check.met is is_met
