"""Ratings and tests on desks with tools inside tools, a single tool, or a long past."""

import pytest

import hexdag_lab as hx
from hexdag_lab.cli import main
from hexdag_lab.core.machine.explain.case_report import case_report
from hexdag_lab.runtime.leader import case_checks
from tests.model_calls.billing import MODELS, Model, ask
from tests.queues.walking import ME, PATIENCE
from tests.runtime.kit import until


@hx.tool
def refund(amount):
    return "paid"


@hx.tool
def settle(amount):
    return refund(amount)


@hx.node(each="tickets")
def solve(amount, most=1000, extra=0, is_nested=False, otherwise=None):
    if amount > most:
        return otherwise
    return settle(amount + extra) if is_nested else refund(amount)


def small(actions):
    return all(action.arguments["amount"] < 100 for action in actions if action.name == "refund")


@pytest.fixture
def lab_options(tmp_path):
    return {"store": f"sqlite:///{tmp_path}/lab.db", "owner": ME, "models": MODELS}


def open_desk(lab, *, is_nested=False, **options):
    desk = lab.queue("desk", hx.Dag.of(solve), inputs={"is_nested": is_nested}, **options)
    desk.add({"bad": 900, "fine": 10})
    desk.wait(PATIENCE)
    desk.rate("bad", "bad", expect={"refund": None})
    return desk


def try_params(desk, cases=30, **params):
    proposal = desk.set_params("solve", params, by=ME)
    proposal.test(cases).wait(PATIENCE)
    return proposal


def report_of(desk, proposal):
    return case_report(desk.state, desk.state.proposals[proposal.id])


def test_ratings_and_tests_see_an_action_inside_another(lab):
    desk = open_desk(lab, is_nested=True, tests=[small])
    assert [case.tests["small"] for case in desk.cases.values()] == [False, True]
    fix = try_params(desk, most=100).last_test
    assert (fix.fixed, fix.broken, fix.not_checked) == (["bad"], [], [])
    unseen = try_params(desk, extra=500).last_test
    assert unseen.not_checked == ["bad", "fine"]
    assert "inside a new call of settle" in unseen.why("bad")


@pytest.mark.parametrize(("most", "cases", "otherwise", "tone"), [(100, 1, None, "ok"), (0, 0, "hello", "warn")])
def test_dropping_the_only_call_passes_only_if_another_case_still_acts(lab, most, cases, otherwise, tone):
    desk = open_desk(lab)
    proposal = try_params(desk, cases, most=most, otherwise=otherwise)
    report = report_of(desk, proposal)
    assert report["tone"] == tone
    assert report["headline"].startswith("Fixes 1" if tone == "ok" else "Never calls refund")


def test_without_a_budget_a_new_judge_reads_only_the_last_cases(lab, monkeypatch):
    def polite(tickets):
        return bool(ask(url, tickets))

    monkeypatch.setattr(case_checks, "MAX_JUDGED", 1)
    desk = open_desk(lab)
    with Model() as model:
        url = model.url
        lab.queue("desk", tests=[polite]).add({"new": 1, "newer": 2})
        desk.wait(PATIENCE)
        assert [case.tests["polite"] for case in desk.cases.values()] == [None, True, True, True]
        assert len(model.asked) == 3


def test_a_terminal_tests_a_proposal(lab, capsys):
    proposal = open_desk(lab).set_params("solve", {"most": 100}, by=ME)
    assert main(["test", proposal.id, "--store", lab.address, "--by", ME]) == 0
    assert "1 fixed: bad" in capsys.readouterr().out


def test_a_terminal_opens_a_tested_case(lab, capsys):
    proposal = try_params(open_desk(lab), 0, most=100, otherwise="too much")
    command = ["test", proposal.id, "--store", lab.address, "--show"]
    assert main([*command, "bad"]) == 0
    current, proposed = capsys.readouterr().out.split("The proposed version:")
    assert "Case bad. Fixed" in current
    assert "refund" in current
    assert "too much" in proposed
    assert main([*command, "fine"]) != 0
    assert "rate that case" in capsys.readouterr().err


@pytest.mark.parametrize("policy", [hx.Quorum(1), hx.Majority()])
@pytest.mark.parametrize(("abstains", "is_tested"), [(True, True), (False, True), (True, False)])
def test_a_voter_who_needs_the_test_does_not_end_the_proposal(lab, policy, abstains, is_tested):
    def vote(context):
        if abstains and context.test is None:
            return "abstain"
        return list(context.test.changed_actions()["item"]) == ["bad"]

    lab.add_agent(hx.Agent("coach", role="executor"))
    lab.add_agent(hx.Agent("reviewer", role="orchestrator", vote=vote))
    desk = open_desk(lab, policy=policy)
    proposal = desk.set_params("solve", {"most": 100}, by="coach")
    until(lambda: "reviewer" in desk.state.proposals[proposal.id].cast())
    assert (proposal.state, proposal.tally.needs) == ("OPEN", (ME,))
    if is_tested:
        proposal.test()
    else:
        proposal.vote(ME, "approve")
    assert proposal.wait(PATIENCE) == "APPLIED"


def test_a_test_that_trips_over_a_filtered_case_says_so(lab):
    @hx.node(each="tickets")
    def triage(amount):
        return amount

    @hx.node
    def large(triage):
        return {key: amount for key, amount in triage.items() if amount > 100}

    @hx.node(each="large")
    def reply(amount):
        return "sorry"

    def polite(reply):
        return "sorry" in reply

    desk = lab.queue("desk", hx.Dag.of(triage, large, reply), tests=[polite])
    desk.add({"a": 1})
    desk.wait(PATIENCE)
    assert "reply has skipped this case" in desk.cases["a"].checks["polite"].why


def test_reworded_results_are_counted_apart(lab):
    @hx.node(each="tickets")
    def solve(texts, side=0):
        return {"answers": [texts[side]]}

    paid = "We have paid you $40."
    proposed = {
        "same": paid,
        "wording": "Your $40 are on their way.",
        "amount": "We have paid you $90.",
        "currency": "We have paid you €40.",
        "label": "paid $40",
    }
    desk = lab.queue("desk", hx.Dag.of(solve))
    desk.add({key: [paid, text] for key, text in proposed.items()})
    desk.wait(PATIENCE)
    groups = report_of(desk, try_params(desk, side=1))["groups"]
    assert [group["keys"] for group in groups] == [["amount", "currency", "label"], ["wording"]]


def test_a_fix_is_no_longer_green_once_its_rating_has_changed(lab):
    desk = open_desk(lab)
    proposal = try_params(desk, most=100)
    assert report_of(desk, proposal)["tone"] == "ok"
    desk.rate("bad", "good")
    assert report_of(desk, proposal)["tone"] == "warn"
    assert proposal.test().broken == ["bad"]
    assert "test it again" not in report_of(desk, proposal)["headline"]


@pytest.mark.parametrize("budget", [None, hx.Budget(cost=20), hx.Budget(cost=20, per="day")])
def test_the_offer_says_that_a_test_is_paid_on_top_of_a_budget(lab, budget):
    desk = open_desk(lab, budget=budget)
    proposal = desk.set_params("solve", {"most": 100}, by=ME)
    for text in (proposal.estimate_test().text, report_of(desk, proposal)["about"]):
        assert ("half of what is left of the queue's budget" in text) == (budget is not None)


def test_the_offer_for_a_revision_counts_the_cases_that_were_broken(lab):
    def is_paid(solve):
        return solve == "paid"

    desk = open_desk(lab, tests=[is_paid])
    first = try_params(desk, most=0, otherwise="no")
    assert first.last_test.broken == ["fine"]
    revision = desk.set_params("solve", {"most": 100}, by=ME, in_reply_to=first.id)
    assert revision.estimate_test(cases=0).drawn == 1
