"""A screen says "read by" only beside the result that the voter has seen."""

import pytest

import hexdag_lab as hx
from hexdag_lab.views.model.finding import finding_of
from tests.agents.llm.computing.kit import APPROVE, COMPUTES, TOTAL, add_analyst, add_reviewer, python, sales_of
from tests.agents.llm.computing.voters import PATIENCE

pytestmark = COMPUTES
ABSTAIN = {"reason": "I cannot tell", "decision": "abstain"}


def sales():
    return sales_of(1, 2, 3)


def start(lab):
    run = lab.start(hx.Dag.of(sales, hx.task("analyst", "Who sold most?", name="answer").after("sales")))
    run.wait(PATIENCE)
    return run


def claim_in(run):
    """Return the result, and whether the byline, the tick or a review says that it is approved."""
    result = run.wait(PATIENCE)["answer"]
    finding = finding_of(run.view, "answer")
    verdicts = [review["verdict"] for review in finding["reviews"]]
    claims = {"read by reviewer" in "".join(finding["byline"]), finding["is_checked"]}
    assert len(claims) == 1
    return result, any(claims) or "approved the answer" in verdicts


@pytest.mark.parametrize("ballots", [(ABSTAIN, APPROVE), (APPROVE, ABSTAIN)])
def test_after_a_revert_the_same_code_and_words_have_their_own_vote(lab, serve, ballots):
    add_analyst(lab, serve, python(TOTAL), "The south.")
    add_reviewer(lab, serve, *ballots)
    first, second = (6, ballots[0] is APPROVE), (55, ballots[1] is APPROVE)
    run = start(lab)
    version = run.state.version
    run.set_result("sales", sales_of(5, 50)).wait(PATIENCE)
    run.steer("answer", "Explain the present result").wait(PATIENCE)
    assert claim_in(run) == claim_in(run.fork()) == second

    run.revert(to=version).wait(PATIENCE)
    assert claim_in(run) == claim_in(run.fork()) == first


def edit(run):
    run.edit(code={"answer": "def answer(sales):\n    return 7\n"}).wait(PATIENCE)


def set_by_hand(run):
    run.set_result("answer", 7).wait(PATIENCE)


def new_data(run):
    run.set_result("sales", sales_of(3, 4)).wait(PATIENCE)
    run.rerun("answer").wait(PATIENCE)


@pytest.mark.parametrize("change", [edit, set_by_hand, new_data])
def test_another_result_has_no_approval_until_a_revert_brings_the_first_back(lab, serve, change):
    add_analyst(lab, serve, python(TOTAL), "The south.")
    add_reviewer(lab, serve)
    run = start(lab)
    approved = run.state.version
    change(run)
    assert claim_in(run) == claim_in(run.fork()) == (7, False)
    changed = run.state.version

    run.revert(to=approved).wait(PATIENCE)
    assert claim_in(run) == claim_in(run.fork()) == (6, True)
    run.revert(to=changed).wait(PATIENCE)
    assert claim_in(run) == (7, False)


def test_words_without_code_keep_their_own_vote_too(lab, serve):
    add_analyst(lab, serve, "Few.", "Few.", "Many.")
    add_reviewer(lab, serve, ABSTAIN, APPROVE)
    run = start(lab)
    version = run.state.version
    new_data(run)
    assert claim_in(run) == ("Many.", True)
    run.revert(to=version).wait(PATIENCE)
    assert claim_in(run) == ("Few.", False)
    run.set_result("answer", "Some.").wait(PATIENCE)
    assert claim_in(run) == claim_in(run.fork()) == ("Some.", False)
