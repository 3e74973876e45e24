"""An answer whose reviewer is missing waits: for its owner after a failure, and for money after a lack of it."""

import threading

import pytest

import hexdag_lab as hx
from hexdag_lab.cli.main import main
from hexdag_lab.lab.waiting import _would_block
from hexdag_lab.testing.endpoint import Misbehaviour
from hexdag_lab.views.model.decision import decision
from hexdag_lab.views.model.finding import finding_of
from hexdag_lab.views.model.question_cell import question_cell
from tests.agents.llm.computing.kit import APPROVE, COMPUTES, add_analyst, add_reviewer, sales_of
from tests.agents.llm.computing.voters import PATIENCE, answers_of, ask, results_of, total_times, voter, waiting_for
from tests.runtime.kit import until

pytestmark = [*COMPUTES, pytest.mark.filterwarnings("ignore:.*(failed to vote|suspended)")]
REFUSED = Misbehaviour(status=401)
DEAR = {"price": (50_000, 50_000), "answer_tokens": 100}


def card_of(run, proposal, viewer="dana"):
    return decision(run.state, run.state.proposals[proposal.id], run.state.at, viewer)


def byline(run):
    return "".join(finding_of(run.view, "answer")["byline"])


def budget_request(run):
    request = run.wait_for_inbox(PATIENCE)[0]
    assert (request.kind, run.status) == ("budget", "PAUSED")
    return request


# -- failures


@pytest.mark.parametrize("failure", [REFUSED, "Lovely weather.", {"reason": "", "decision": "perhaps"}])
def test_the_owner_decides_if_the_reviewer_fails(lab, serve, failure):
    add_analyst(lab, serve, *total_times(1))
    add_reviewer(lab, serve, failure)
    run = ask(lab)
    proposal = waiting_for(run, "dana")
    answer = card_of(run, proposal)["answer"]
    assert (answer["why_asked"], answer["may_ask_again"]) == ("You decide, because its review has failed.", True)
    assert byline(run) == "Proposed by analyst · not approved yet"
    proposal.vote("dana", "approve")
    assert results_of(run)["answer"] == 6
    assert byline(run).startswith("By analyst · approved by dana ·")
    with pytest.raises(hx.AlreadyDecided):
        proposal.ask_again()


@pytest.mark.parametrize("lab_options", [{}, {"policy": "committee"}])
def test_asking_again_gets_the_review_without_a_new_answer(lab, serve):
    analyst = add_analyst(lab, serve, *total_times(1))
    reviewer = add_reviewer(lab, serve, REFUSED, APPROVE)
    run = ask(lab)
    waiting_for(run, "dana").ask_again()
    assert results_of(run)["answer"] == 6
    assert (len(analyst.asked), len(reviewer.asked)) == (2, 2)
    assert byline(run).startswith("By analyst · read by reviewer ·")
    assert finding_of(run.view, "answer")["remarks"] == []


def test_an_approved_answer_shows_what_it_has_cost(lab, serve):
    add_analyst(lab, serve, *total_times(1), price=(500, 500))
    add_reviewer(lab, serve, REFUSED)
    run = ask(lab)
    proposal = waiting_for(run, "dana")
    cost = finding_of(run.view, "answer")["cost"]
    proposal.vote("dana", "approve")
    results_of(run)
    assert cost
    assert finding_of(run.view, "answer")["cost"] == cost


@pytest.mark.parametrize(("lab_options", "seconds"), [({}, 3), ({"policy": hx.Majority() & hx.Deadline(3)}, 60)])
def test_a_slow_reviewer_has_all_its_time_again(lab, serve, seconds):
    is_mended, has_ended = threading.Event(), threading.Event()
    add_analyst(lab, serve, *total_times(1))
    lab.add_agent(hx.Agent("reviewer", vote=lambda _: is_mended.is_set() or has_ended.wait(60), seconds=seconds))
    run = ask(lab)
    proposal = waiting_for(run, "dana")
    is_mended.set()
    proposal.ask_again()
    assert results_of(run)["answer"] == 6
    assert proposal.proposed_answer.review.approvers == ("reviewer",)
    has_ended.set()


def test_asking_again_calls_a_suspended_reviewer_and_no_other(lab, serve):
    add_analyst(lab, serve, *total_times(1))
    reviewer = add_reviewer(lab, serve, REFUSED, REFUSED, REFUSED, APPROVE)
    other = add_reviewer(lab, serve, {"reason": "I cannot tell", "decision": "abstain"}, name="other")
    run = ask(lab)
    for _ in range(2):
        waiting_for(run, "dana").ask_again()
    proposal = waiting_for(run, "dana")
    assert "reviewer" in run.state.suspended
    assert card_of(run, proposal)["answer"]["why_asked"].endswith("reviewer failed again, on try 3.")
    assert f"reviewer failed to review the answer to answer, and lab.proposal('{proposal.id}').ask_again()" in str(
        _would_block(run.state, "dana")
    )
    proposal.ask_again()
    assert results_of(run)["answer"] == 6
    assert (len(reviewer.asked), len(other.asked), dict(run.state.suspended)) == (4, 1, {})


def test_only_a_failure_can_be_asked_again_and_only_by_who_may_steer(lab, serve):
    add_analyst(lab, serve, *total_times(1))
    lab.add_agent(voter("mute", False))
    lab.add_agent(hx.HumanAgent("guest", "observer"))
    run = ask(lab)
    proposal = waiting_for(run, "dana")
    assert not card_of(run, proposal)["answer"]["may_ask_again"]
    with pytest.raises(hx.Refused, match="no failed reviewer"):
        proposal.ask_again()
    with pytest.raises(hx.NotAllowed):
        proposal.ask_again("guest")


def test_a_reviewer_that_a_restart_has_lost_can_be_added_and_asked_again(serve, tmp_path):
    has_ended = threading.Event()  # it cannot be shipped, so its function ends with the first lab
    options = {"pool": "inline", "store": f"sqlite:///{tmp_path}/lab.db", "owner": "dana"}
    with hx.Lab(**options) as first:
        add_analyst(first, serve, *total_times(1))
        first.add_agent(hx.Agent("reviewer", vote=lambda _: has_ended.wait(60)))
        run = ask(first)
        waiting_for(run, "reviewer")
    has_ended.set()
    with hx.Lab(**options) as second:
        run = second.attach(run.id)
        proposal = waiting_for(run, "dana")
        second.add_agent(voter("reviewer", True))
        proposal.ask_again()
        assert results_of(run)["answer"] == 6
        assert proposal.proposed_answer.review.approvers == ("reviewer",)


def test_the_command_asks_again_after_the_runs_process_has_ended(serve, tmp_path, capsys):
    store = f"sqlite:///{tmp_path}/lab.db"
    with hx.Lab(pool="inline", store=store, owner="dana") as lab:
        add_analyst(lab, serve, *total_times(1))
        add_reviewer(lab, serve, REFUSED, REFUSED, APPROVE)
        id_ = waiting_for(ask(lab), "dana").id
    command = ["--store", store, "ask-again", id_, "--by", "dana", "--pool", "inline"]
    assert main(command) == 1
    assert "reviewer could not review it" in capsys.readouterr().out
    assert main(command) == 0
    assert "is SUCCEEDED" in capsys.readouterr().out
    assert main(["--store", store, "audit", "run-1"]) == 0


def test_a_reviewer_in_another_process_is_asked_again_there(serve, tmp_path):
    options = {"pool": "inline", "store": f"sqlite:///{tmp_path}/lab.db", "owner": "dana"}
    with hx.Lab(**options) as leader, hx.Lab(**options) as other:
        analyst = add_analyst(leader, serve, *total_times(1))
        run = leader.start(hx.Dag.of(hx.NodeSpec("sales", lambda: sales_of(1, 2, 3))))
        run.wait(PATIENCE)
        other.attach(run.id)
        add_reviewer(other, serve, REFUSED, APPROVE)
        until(lambda: "reviewer" in run.state.seats, "the reviewer to join", PATIENCE)
        run.propose(hx.Changeset.on(run.dag).add_node(hx.task("analyst", "How many?", name="answer").after("sales")))
        waiting_for(run, "dana").ask_again()
        assert (results_of(run)["answer"], len(analyst.asked)) == (6, 2)


# -- money


@pytest.mark.parametrize("lab_options", [{}, {"policy": hx.Majority() & hx.Deadline(600)}])
def test_too_little_money_pauses_the_run_until_the_review_fits(lab, serve):
    add_analyst(lab, serve, *total_times(1), price=(1, 1), answer_tokens=100)
    reviewer = add_reviewer(lab, serve, **DEAR)
    run = ask(lab, budget=hx.Budget(cost=1))
    until(lambda: run.status == "PAUSED", "the pause", PATIENCE)
    (answer,) = answers_of(run)
    assert (answer.tally.needs, reviewer.asked, dict(run.state.failing)) == (("reviewer",), [], {})
    assert "budget" in question_cell(run.view, "answer", "dana")["waits"]
    with pytest.raises(hx.Refused, match="raise_budget"):
        answer.ask_again()


def test_the_amount_that_the_lab_asks_for_is_enough_for_the_review(lab, serve):
    add_analyst(lab, serve, *total_times(1), price=(1, 1), answer_tokens=100)
    reviewer = add_reviewer(lab, serve, **DEAR)
    run = ask(lab, budget=hx.Budget(cost=1))
    for _ in range(3):  # too little each time, which must not suspend the reviewer
        budget_request(run)
        run.raise_budget(cost=1).wait(PATIENCE)
    budget_request(run).vote("dana", "approve")
    assert results_of(run)["answer"] == 6
    assert (len(reviewer.asked), answers_of(run)[0].proposed_answer.review.approvers) == (1, ("reviewer",))


def test_the_owners_yes_ends_the_pause_for_a_review(lab, serve):
    add_analyst(lab, serve, *total_times(1), price=(1, 1), answer_tokens=100)
    reviewer = add_reviewer(lab, serve, **DEAR)
    run = ask(lab, budget=hx.Budget(cost=1))
    budget_request(run)
    answers_of(run)[0].vote("dana", "approve")
    assert (results_of(run)["answer"], reviewer.asked, run.inbox()) == (6, [], [])


def test_a_reviewers_own_limit_is_a_failure_since_no_budget_lifts_it(lab, serve):
    add_analyst(lab, serve, *total_times(1), price=(1, 1), answer_tokens=100)
    add_reviewer(lab, serve, cost=0.5, **DEAR)
    run = ask(lab, budget=hx.Budget(cost=1))
    assert waiting_for(run, "dana").proposed_answer.review.why_owner == "no_review"
    assert run.status == "RUNNING"
