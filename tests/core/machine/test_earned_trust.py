"""How agents earn and lose the right to decide calls of a tool."""

from __future__ import annotations

from dataclasses import replace
from fractions import Fraction
from typing import Any

import pytest
from hypothesis import given
from hypothesis import strategies as st

import hexdag_lab as hx
from hexdag_lab.core.machine import decide
from hexdag_lab.core.machine import effects as ef
from hexdag_lab.core.machine import messages as ms
from hexdag_lab.core.machine.proposals.tool_ledger import CreditAccount
from hexdag_lab.core.machine.proposals.tool_voters import visible_to
from hexdag_lab.core.runs.value import ValueRef
from hexdag_lab.core.votes.agent import Seat
from hexdag_lab.core.votes.ballot import Choice
from hexdag_lab.core.votes.credit import ToolCredit, latest_credits, with_reviews
from hexdag_lab.core.votes.policies.presets import policy_of
from tests.benchmarks.earned_trust import series
from tests.core.machine.tool_diary import REVIEWER, ToolDiary

QUICK = hx.EarnedTrust(risk=0.7, spot_checks=0)  # three confirmed approvals are enough
CONFIRM = "reviewer:approve dana:approve"
NEW = ToolCredit("refund", ("reviewer",), Fraction(1, 20))


def trusted(spot_checks: float = 0) -> ToolDiary:
    lab = ToolDiary(hx.EarnedTrust(QUICK.risk, spot_checks), REVIEWER)
    for _ in range(3):
        lab.decides(CONFIRM)
    return lab


def credit(lab: ToolDiary) -> ToolCredit:
    (account,) = lab.state.tools.accounts.values()
    return account.current


def test_73_confirmed_approvals_earn_the_trust_and_one_mistake_ends_it() -> None:
    assert str(with_reviews(NEW, "+" * 61)) == "reviewer: 61 of 73 approvals confirmed"
    assert not with_reviews(NEW, "+" * 72).is_trusted
    assert with_reviews(NEW, "+" * 73).is_trusted
    assert not with_reviews(NEW, "+" * 5000 + "-").is_trusted


@given(st.permutations(range(8)), st.lists(st.sampled_from(["+", "-", ""]), min_size=8, max_size=8))
def test_reviews_count_in_the_order_of_opening(order: list[int], reviews: list[str]) -> None:
    start = replace(NEW, risk=QUICK.risk)
    account = CreditAccount(start)
    for number in range(8):
        account = account.with_call(str(number))
    for number in order:
        account = account.with_review(str(number), reviews[number], 0)
    assert account.current.credit == with_reviews(start, "".join(reviews)).credit


@pytest.mark.parametrize("choice", ["reject", "request_changes", "abstain", "absent"])
def test_only_the_yes_of_trusted_agents_decides(choice: str) -> None:
    lab = trusted()
    assert lab.decides(f"reviewer:{choice}") == "OPEN"
    assert lab.decides("reviewer:approve") == "APPLIED"
    assert lab.decides(f"reviewer:{choice} dana:approve") == "APPLIED"
    assert (credit(lab).confirmed, credit(lab).overruled, credit(lab).saved) == (3, 0, 1)


def test_the_agents_speak_by_a_majority_of_their_trust() -> None:
    lab = ToolDiary(QUICK, replace(REVIEWER, weight=Fraction(2)), Seat("junior", votes="here"))
    for _ in range(3):
        lab.decides(f"junior:reject {CONFIRM}")
    assert lab.decides("reviewer:absent junior:approve") == "OPEN"
    assert lab.decides("junior:reject reviewer:approve") == "APPLIED"


def test_easy_calls_earn_nothing_before_an_earlier_one_is_decided() -> None:
    lab = ToolDiary(QUICK, REVIEWER)
    hard = lab.calls()
    for _ in range(3):
        lab.decides(CONFIRM)
    early = lab.calls()
    assert credit(lab).confirmed == 0
    lab.decides(CONFIRM, hard)
    assert lab.decides("reviewer:approve", early) == "OPEN"
    assert lab.decides("reviewer:approve") == "APPLIED"


def test_an_overruled_yes_brings_the_people_back_at_once() -> None:
    lab = trusted()
    earlier = lab.calls()
    lab.decides("dana:reject reviewer:approve")
    assert lab.decides("reviewer:approve", earlier) == "OPEN"
    assert credit(lab).overruled_calls == ("r/t5",)


def test_a_person_can_overrule_a_call_that_has_run() -> None:
    lab = trusted()
    lab.decides("reviewer:approve")
    for reason in ("too much", "far too much"):
        lab.send(ms.Judge(lab.now, "r/t4", "dana", False, reason))
    assert (credit(lab).is_trusted, credit(lab).overruled) == (False, 1)


def test_an_agent_votes_blind_after_a_quicker_person_and_a_crash() -> None:
    lab = ToolDiary(QUICK, REVIEWER)
    id_ = lab.calls()
    before = lab.state.proposals[id_]
    assert lab.decides("dana:approve", id_) == "APPLIED"
    assert ef.AskVote(id_, "reviewer") in lab.crash()
    assert visible_to(lab.state, lab.state.proposals[id_], "reviewer") == before
    lab.decides("reviewer:approve", id_)
    assert (credit(lab).confirmed, decide.unasked(lab.state)) == (1, [])


def test_approving_many_at_once_earns_nothing() -> None:
    lab = ToolDiary(QUICK, REVIEWER)
    assert lab.decides("reviewer:approve dana:bulk") == "APPLIED"
    assert credit(lab).credit == 0


def test_a_spot_check_depends_on_the_key_of_the_lab() -> None:
    lab = trusted(spot_checks=0.25)
    ballot = ms.CastBallot(lab.now, lab.calls(), "reviewer", Choice.APPROVE)

    def is_checked(key: int) -> bool:
        def sign(value: ValueRef) -> ValueRef:
            return value._replace(mac=str(key))

        return bool(decide.apply(lab.state, ballot, sign=sign)[0].open)

    assert 30 < sum(map(is_checked, range(200))) < 70


def test_an_agent_cannot_take_back_a_yes_that_is_being_checked() -> None:
    lab = trusted(spot_checks=1)
    assert lab.decides("reviewer:approve") == "OPEN"
    assert lab.vote("r/t4", "reviewer", False).rule == "voted"


@pytest.mark.parametrize("change", [{"code": "new"}, {"name": "close_account"}])
def test_credit_is_for_one_tool_with_one_code(change: dict[str, str]) -> None:
    lab = trusted()
    assert lab.decides("reviewer:approve", lab.calls(**change)) == "OPEN"


def test_a_reviewer_that_is_replaced_during_a_vote_has_no_credit() -> None:
    lab = trusted()
    id_ = lab.calls()
    lab.send(ms.Join(lab.now, replace(REVIEWER, votes_by="another model")))
    assert lab.decides("reviewer:approve", id_) == "OPEN"


def test_a_busy_run_does_not_hide_the_mistake_in_another() -> None:
    overruled = replace(NEW, overruled_at=5.0, at=5.0)
    assert latest_credits([("key", overruled), ("key", replace(NEW, at=9.0))]) == {"key": overruled}


@pytest.mark.parametrize(
    ("name", "value"), [("risk", 0), ("risk", 1), ("risk", "5%"), ("risk", float("nan")), ("spot_checks", 10)]
)
def test_a_bad_share_is_named(name: str, value: Any) -> None:
    with pytest.raises(ValueError, match=f"{name} must be a share"):
        hx.EarnedTrust(**{name: value})


def test_it_is_no_policy_for_the_graph() -> None:
    with pytest.raises(ValueError, match="tool_policy="):
        policy_of(hx.EarnedTrust() & hx.Deadline(60))


@pytest.mark.slow
def test_people_see_under_a_third_of_the_calls_of_a_good_reviewer() -> None:
    seen, _ = series("misses 2 %", seed=0)
    assert seen <= 0.3


@pytest.mark.slow
@pytest.mark.parametrize("reviewer", ["misses 30 %", "turns bad half way"])
def test_fewer_bad_calls_run_than_the_risk(reviewer: str) -> None:
    _, harmful = series(reviewer, seed=0)
    assert harmful < 0.05
