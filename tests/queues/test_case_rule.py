"""The rule that tells a fixed or broken case from chance, and the summary of a test."""

from __future__ import annotations

from dataclasses import replace
from fractions import Fraction
from math import comb

import pytest

from hexdag_lab.core.base.codec import decode, encode
from hexdag_lab.core.evidence.case_rule import runs_needed, tally_case
from hexdag_lab.core.evidence.case_summary import CasesSummary
from hexdag_lab.core.runs.action_diff import ActionCall
from hexdag_lab.core.runs.case_runs import CaseRun, ComparedCase
from tests.benchmarks.case_verdicts import FLIPS, rates, steady

RUNS = {
    "+": CaseRun(tests={"fair": True}),
    "-": CaseRun(tests={"fair": False}),
    "!": CaseRun(tests={"fair": None}),
    "P": CaseRun(why="buggy: TypeError", tests={"fair": True, "buggy": None}),
    "F": CaseRun(why="buggy: TypeError", tests={"fair": False, "buggy": None}, failures={"fair": "over cap"}),
    "B": CaseRun(tests={"fair": True, "buggy": True}),
    "x": CaseRun("failed", "KeyError"),
    "?": CaseRun("not_checked", "an outage"),
    "R": CaseRun(meets_rating=True, tests={"fair": True}),
    "r": CaseRun(meets_rating=True, tests={"fair": False}),
    "W": CaseRun(meets_rating=False, tests={"fair": True}),
    "w": CaseRun(meets_rating=False, tests={"fair": False}),
}
WIN = "----/++++"
LOSS = "++++/----"


def case(runs, role="drawn", key="a"):
    current, proposed = (tuple(RUNS[sign] for sign in side) for side in runs.split("/"))
    return ComparedCase(key, role, current, proposed)


def summary(runs, role="drawn", **options):
    return CasesSummary(tuple(case(one, role, str(key)) for key, one in enumerate(runs)), **options)


def with_runs(test, side, **fields):
    cases = [replace(one, **{side: tuple(replace(run, **fields) for run in getattr(one, side))}) for one in test.cases]
    return CasesSummary(tuple(cases))


@pytest.mark.parametrize(
    ("role", "runs", "status"),
    [
        ("drawn", "+/+", "same"),
        ("drawn", "-+++/-", "same"),
        ("drawn", "---/+++", "running"),
        ("drawn", WIN, "fixed"),
        ("drawn", LOSS, "broken"),
        ("drawn", "---+/++++", "varies"),
        ("drawn", "++/-+", "varies"),
        ("drawn", "----/xxxx", "broken"),
        ("drawn", "++++/x-x-", "broken"),
        ("drawn", "++/x+", "varies"),
        ("drawn", "x/x", "not_checked"),
        ("drawn", "?/+", "not_checked"),
        ("drawn", "/?", "not_checked"),
        ("drawn", "++/-?", "not_checked"),
        ("drawn", "+/!", "not_checked"),
        ("drawn", "/F", "running"),
        ("drawn", "P/F", "running"),
        ("drawn", "PPPP/FFFF", "broken"),
        ("drawn", "PPPP/xxxx", "broken"),
        ("good", "BBBB/FFFF", "broken"),
        ("drawn", "/P", "not_checked"),
        ("drawn", "P/P", "not_checked"),
        ("drawn", "F/F", "not_checked"),
        ("drawn", "F/P", "not_checked"),
        ("drawn", "PP/FP", "not_checked"),
        ("bad", "wwww/rrrr", "fixed"),
        ("bad", "W/r", "same"),
        ("good", "rrrr/WWWW", "broken"),
        ("good", "RRRR/rrrr", "broken"),
    ],
)
def test_a_case_is_fixed_or_broken_only_if_all_runs_agree(role, runs, status):
    assert tally_case(case(runs, role)).status == status
    assert bool(runs_needed(case(runs, role))) == (status == "running")


def test_a_test_that_raises_hides_no_break_and_tilts_no_verdict():
    test = summary(["PPPP/FFFF"] * 6 + ["F/P"] * 20)
    assert (len(test.broken), test.verdict) == (6, "unchecked")
    assert test.tallies["0"].why == "fair: over cap"


def test_kept_runs_of_the_current_version_are_not_paid_again():
    assert runs_needed(case("----/+")) == ("proposed",)
    assert runs_needed(case("/+")) == ("current",)


def test_a_stop_leaves_only_the_unsettled_cases_unchecked():
    cases = summary(["+/+", "++/--", "/"]).cases
    test = CasesSummary(tuple(replace(one, why_not="no money") for one in cases))
    assert test.not_checked == ["1", "2"]
    assert test.rows[0].keys == ("0", "1", "2")
    assert test.objection


@pytest.mark.parametrize(
    ("test", "verdict"),
    [
        (summary([WIN] * 6 + ["+/+"] * 24), "better"),
        (summary([WIN] * 5 + ["+/+"] * 25), "unclear"),
        (summary([WIN] * 6, earlier_looks=3), "unclear"),
        (summary([LOSS] * 6, earlier_looks=9), "worse"),
        (summary(["++++/xxxx"] * 6), "worse"),
        (summary([WIN] * 6 + ["+/?"] * 6), "unclear"),
        (summary([WIN] * 20 + ["+/?"]), "better"),
        (summary([WIN] * 20 + ["/"]), "unchecked"),
        (summary([WIN] * 20, "shown"), "unchecked"),
        (summary(["wwww/RRRR"] * 20, "bad"), "unchecked"),
        (with_runs(summary([WIN] * 20), "proposed", judges=("fair",)), "unchecked"),
    ],
)
def test_the_verdict_rests_on_the_tests_of_drawn_cases(test, verdict):
    assert test.verdict == verdict


def test_a_judge_that_raises_is_not_taken_for_a_failed_one():
    (row,) = with_runs(summary(["!/+", "+/+"]), "proposed", judges=("fair",)).rows
    assert "1 not checked" in row.note


def test_a_bad_case_without_an_expectation_is_left_to_a_person():
    test = summary(["-/+", "xxxx/++++"], "bad")
    assert (test.to_read, test.fixed) == (["0", "1"], [])


def test_an_agent_that_does_nothing_does_not_pass():
    test = with_runs(summary([WIN] * 10 + ["+/+"] * 20), "current", actions=(ActionCall("refund", {}, "1"),))
    assert (test.verdict, test.fixed, test.unused_tools) == ("unclear", [], ["refund"])
    assert test.objection


def test_a_run_that_was_cut_short_drops_no_action_and_saves_no_money():
    test = with_runs(summary(["+/?"]), "current", actions=(ActionCall("refund", {}, "1"),), price=Fraction(1))
    assert (test.action_changes, test.proposed_price) == ({}, None)


def test_prose_in_a_list_is_still_prose_after_a_restart():
    test = summary(["+/+"])
    for side in ("current", "proposed"):
        test = with_runs(test, side, actions=(ActionCall("mail", {"lines": [f"this is the {side} text"]}, side),))
    (change,) = CasesSummary(decode(encode(test.cases))).action_changes["0"]
    assert change.change == "text"


def test_edits_without_effect_rarely_look_like_anything():
    found = rates(200)
    assert found["better"] <= 0.05
    assert found["fixes a bad case"] <= 0.05
    assert found["breaks a case"] <= 0.10


def test_without_noise_a_true_fix_is_always_shown():
    assert rates(5, steady, "always")["fixes all five"] == 1


def test_the_exact_risks_of_repeated_tests_add_up_to_less_than_five_percent():
    risk = 0.0
    for looks in range(10):
        for differing in range(31):
            chance = comb(30, differing) * FLIPS**differing * (1 - FLIPS) ** (30 - differing) / 2**differing
            for wins in range(differing, -1, -1):
                runs = ["-+/++"] * wins + ["++/-+"] * (differing - wins)
                if summary(runs, earlier_looks=looks).verdict != "better":
                    break
                risk += chance * comb(differing, wins)
    assert 0.01 < risk < 0.05


def test_the_headline_counts_a_bad_case_that_is_still_wrong():
    test = summary(["WWWW/RRRR", "W/W"], "bad")
    assert test.headline == "Fixes 1 rated case, and breaks none. Still wrong: 1 bad case."
    assert (test.rows[0].label, test.rows[0].proposed) == ("right, of 2 cases rated bad", 1)


@pytest.mark.parametrize(("amounts", "sums"), [([0.3, "0.30"], [(0.6, 1.2)]), ([0.1, 0.2], []), ([None], [(0.6, 0)])])
def test_amounts_are_summed_where_they_differ_and_ids_are_not(amounts, sums):
    def payments(amounts):
        return tuple(ActionCall("pay", {"order": 7, "amount": amount}, str(amount)) for amount in amounts)

    test = with_runs(summary(["+/+", "+/+"]), "current", actions=payments([0.3]))
    test = with_runs(test, "proposed", actions=payments(amounts))
    assert [(row.current, row.proposed) for row in test.rows if row.kind == "sum"] == sums
