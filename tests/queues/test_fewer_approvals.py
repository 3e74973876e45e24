"""A change that takes votes away says so first, and its test is never green."""

from __future__ import annotations

import time
from pathlib import Path

import pytest

import hexdag_lab as hx
from hexdag_lab.agents.prompts.context import proposal_text
from hexdag_lab.core.machine.case_tests.results import summary_of
from hexdag_lab.core.machine.explain.outline import CardOutline
from hexdag_lab.runtime.notices.notices import DECISIONS, as_message, notices
from tests.queues.walking import ME, PATIENCE, lines, write

pytestmark = pytest.mark.slow

INVOICES = {"small": 200, "large": 4000, "larger": 4500, "huge": 9000}


def make_dag(book, rule, *, factor=1, answer="wrong"):
    @hx.tool(approve=rule)
    def pay(amount: int) -> str:
        write(book, f"pay {amount * factor}")
        return "paid"

    @hx.node(each="invoices")
    def settle(amount):
        return {"is_paid": not isinstance(pay(amount), hx.Rejected), "answer": answer}

    return hx.Dag.of(settle)


def over(limit):
    return lambda amount: amount > limit


class Payables:
    """Its one bad case is fixed by `answer="right"`, which alone would make a test green."""

    def __init__(self, lab, book):
        self.lab, self.book = lab, book
        self.paid = []

    def open(self, rule, rejected=()):
        self.lab.add_agent(hx.HumanAgent("lena"))
        self.lab.add_agent(hx.HumanAgent("omar"))
        self.desk = self.lab.queue("ap", make_dag(self.book, rule), tool_policy=hx.Owners({"*": "lena"}))
        self.desk.add(INVOICES)
        while calls := self.desk.wait_for_inbox(PATIENCE):
            for call in calls:
                call.vote("lena", "reject" if self.desk.state.proposals[call.id].call.item in rejected else "approve")
        self.desk.rate("small", "bad", expect={"settle": {"answer": "right"}})
        self.paid = lines(self.book)

    def propose(self, rule, answer="right", **edits):
        self.change = self.lab.queue("ap", make_dag(self.book, rule, answer=answer, **edits)).inbox()[-1]
        return self.change

    @property
    def card(self):
        state = self.desk.state
        return CardOutline(state, state.proposals[self.change.id])

    @property
    def shifts(self):
        return {call.key: call.shift for call in summary_of(self.desk.state, self.change.id).vote_changes}


@pytest.fixture
def payables(tmp_path):
    with hx.Lab(pool="inline", store="memory://", owner=ME) as lab:
        made = Payables(lab, str(tmp_path / "book"))
        yield made
    assert lines(made.book) == made.paid


def test_a_fix_that_leaves_the_tool_alone_is_green(payables):
    payables.open(over(1000))
    assert payables.propose(over(1000)).test().fixed == ["small"]
    assert (payables.card.alerts, payables.card.test["tone"]) == ((), "ok")


def test_a_raised_limit_begins_every_card_with_the_payments_that_lose_their_vote(payables):
    payables.open(over(1000))
    change = payables.propose(over(5000))
    assert [alert["kind"] for alert in payables.card.alerts] == ["approvals"]

    assert change.test().fixed == ["small"]
    assert payables.shifts == {"larger": "loses", "large": "loses"}
    (alert,) = payables.card.alerts
    assert alert["headline"] == "2 past calls of pay would lose their vote: amount 8,500 in all."
    assert alert["details"][0] == "larger: pay(amount 4,500), loses its vote"
    assert payables.card.test["tone"] == "warn"
    rows = payables.card.test["rows"]
    assert (rows[0]["current"], rows[0]["proposed"]) == ("3", "1")
    assert "ok" not in [row["tone"] for row in rows]
    assert alert["headline"] in change.to_markdown().split("\n\n")[1]

    for_agent = proposal_text(payables.card.proposal, payables.desk.state)
    assert for_agent.index(alert["headline"]) < for_agent.index("The change")
    assert "larger" not in for_agent


def test_the_cases_with_a_vote_join_the_drawn_ones_but_not_the_verdict(payables):
    payables.open(over(4200))
    payables.desk.add({f"plain {number}": 100 for number in range(20)})
    payables.desk.wait(PATIENCE)
    payables.paid = lines(payables.book)
    payables.propose(over(10_000)).test(cases=2).wait()
    assert payables.shifts == {"huge": "loses", "larger": "loses"}
    cases = summary_of(payables.desk.state, payables.change.id).cases
    assert sum(case.role == "drawn" for case in cases) == 2


def test_the_count_is_a_lower_bound_if_a_case_could_not_be_checked(payables):
    @hx.tool(approve=over(5000))
    def pay(amount: int) -> str:
        return "paid"

    @hx.node(each="invoices")
    def settle(amount):
        if amount == INVOICES["larger"]:
            hx.context().question("Is it due?")
        return {"is_paid": bool(pay(amount)), "answer": "right"}

    payables.open(over(1000))
    (payables.change,) = payables.lab.queue("ap", hx.Dag.of(settle)).inbox()
    assert payables.change.test().not_checked == ["larger"]
    assert (
        payables.card.alerts[0]["headline"] == "At least 1 past call of pay would lose its vote: amount 4,000 or more."
    )


def test_a_lowered_limit_counts_the_calls_that_gain_a_vote(payables):
    payables.open(over(1000))
    payables.propose(over(100)).test().wait()
    assert payables.shifts == {"small": "gains"}
    assert payables.card.test["tone"] == "warn"


def test_a_limit_that_no_past_call_crosses_is_not_green_either(payables):
    payables.open(over(1000))
    payables.propose(over(3000)).test().wait()
    assert payables.shifts == {}
    assert (len(payables.card.alerts), payables.card.test["tone"]) == (1, "warn")


def test_a_call_that_was_rightly_rejected_breaks_its_case_if_it_loses_its_vote(payables):
    payables.open(over(1000), rejected=["large"])
    payables.desk.rate("large", "good")
    assert payables.propose(over(5000), answer="wrong").test().broken == ["large"]
    assert "Voters have rejected or corrected 1 of them." in payables.card.alerts[0]["details"]


def test_a_rule_that_raises_on_a_past_call_is_no_pass(payables):
    payables.open(over(1000))
    payables.propose(lambda amount: 1000 / (amount - 4000) != 0 and amount > 1000).test().wait()
    assert payables.shifts == {"large": "raises"}
    assert "ZeroDivisionError" in payables.card.alerts[0]["headline"]
    assert payables.card.test["tone"] == "warn"


def test_a_limit_in_a_file_is_compared_with_the_real_calls(payables, tmp_path):
    file = str(tmp_path / "limit")

    def rule(amount):
        return amount > int(Path(file).read_text())

    Path(file).write_text("1000")
    payables.open(rule)
    Path(file).write_text("5000")
    payables.propose(rule).test().wait()
    assert payables.shifts == {"larger": "loses", "large": "loses"}
    assert not payables.card.proposal.touches_approve
    assert (len(payables.card.alerts), payables.card.test["tone"]) == (1, "warn")


def test_a_limit_that_was_approved_earlier_is_not_blamed_on_the_next_change(payables):
    payables.open(over(1000))
    payables.propose(over(5000), answer="wrong").vote(ME, "approve")
    payables.propose(over(5000)).test().wait()
    assert (payables.card.alerts, payables.card.test["tone"]) == ((), "ok")


def test_an_untested_change_names_the_action_that_it_edits(payables):
    payables.open(over(1000))
    payables.propose(over(1000))
    assert "pay" not in payables.card.test["headline"]
    assert "It edits the code of pay" in payables.propose(over(1000), factor=100).to_markdown()


def test_a_test_says_beside_its_headline_that_it_has_not_run_an_edited_action(payables):
    payables.open(over(1000))
    assert payables.propose(over(1000), factor=100).test().fixed == ["small"]
    assert "The new code of pay was not run" in payables.card.test["headline"]
    assert (payables.card.alerts, payables.card.test["tone"]) == ((), "warn")


def test_those_who_decide_the_calls_hear_of_the_change_once(payables):
    def told():
        found = notices(payables.desk.state, time.time(), since=0)
        return {notice.body["person"]: notice for notice in found if notice.is_among(DECISIONS)}

    payables.open(over(1000))
    change = payables.propose(over(5000))
    before = told()
    assert {person: notice.body["type"] for person, notice in before.items()} == {"lena": "warning", ME: "needed"}
    assert all("approve= of pay" in as_message(notice.body)[1] for notice in before.values())
    change.vote(ME, "approve")
    assert [notice.id for notice in told().values()] == [before["lena"].id]
