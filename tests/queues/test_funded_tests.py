"""A test that the queue's budget cannot pay for says so first, finishes whole cases, and can be funded."""

# ruff: noqa: F811
from __future__ import annotations

import re

import pytest

import hexdag_lab as hx
from hexdag_lab.core.base.wording import dollars
from hexdag_lab.views.model.calls import money_line, paid_money
from hexdag_lab.views.session.card_trials import offers_for
from tests.model_calls.billing import PRICE
from tests.model_calls.budgets import next_day  # noqa: F401
from tests.queues.past_cases import book, hold, model, open_desk, propose, run_test, solver, summary  # noqa: F401
from tests.queues.past_cases import lab_options as lab_options
from tests.queues.scarce_budget import FOR_TESTS, SCARCE, poor_desk
from tests.queues.walking import ME, PATIENCE

pytestmark = pytest.mark.usefixtures("next_day")


def test_scarce_money_finishes_rated_cases_first_and_the_advised_budget_funds_the_rest(lab, model, book):
    desk = poor_desk(lab, model, book)
    proposal = propose(desk, solver("strict"))
    (button,) = offers_for(desk.state, proposal.id, ME)
    assert "can spend only $0.22" in button["warning"]
    with pytest.warns(UserWarning, match="may leave cases unchecked"):
        result = run_test(desk, proposal)
    assert (result.fixed, len(result.not_checked)) == (["k"], 9)
    assert "--budget" in result.tallies[result.not_checked[0]].why

    budget = int(re.search(r"--budget (\d+)", proposal.estimate_test().text)[1])
    assert not proposal.estimate_test(budget=budget).warning
    assert not run_test(desk, proposal, budget=budget).not_checked
    assert (desk.state.budget.cost, desk.spent) == (SCARCE, 24 * PRICE)


@pytest.mark.filterwarnings("ignore:This test can spend")
def test_a_running_test_can_be_funded(lab, model, book):
    desk = poor_desk(lab, model, book)
    proposal = propose(desk, solver("strict"))
    reached, go = hold(model, "strict")
    proposal.test()
    assert reached.wait(PATIENCE)
    proposal.test(budget=5)
    go.set()
    assert not summary(desk, proposal).not_checked


def test_a_person_who_needs_a_vote_to_raise_the_budget_cannot_fund_a_test(lab, model, book):
    lab.add_agent(hx.HumanAgent("lee"))
    desk = poor_desk(lab, model, book, policy=hx.HumanApproval())
    proposal = propose(desk, solver("strict"))
    with pytest.warns(UserWarning, match=r"raise_budget\(cost=4\)"):
        assert run_test(desk, proposal, budget=5).not_checked
    assert 0 < desk.state.paid_of_budget - desk.spent <= FOR_TESTS
    desk.raise_budget(cost=4).vote("lee", "approve")
    desk.feed.wait(lambda state: state.budget.cost > SCARCE, PATIENCE)
    assert not run_test(desk, proposal).not_checked


def test_the_cost_of_tests_stands_beside_the_total_and_is_no_part_of_it(lab, model, book):
    desk = poor_desk(lab, model, book)
    spent = desk.spent
    run_test(desk, propose(desk, solver("strict")), budget=5)
    paid = desk.state.case_tests.total
    assert paid > 0
    assert desk.spent == spent
    assert f"{dollars(paid)} for tests" in money_line(desk.state)
    assert f"{dollars(paid)} for tests" in paid_money(desk.state)
