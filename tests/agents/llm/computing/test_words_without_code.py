"""An answer in words alone is reviewed like any other, and holds only for the data that it was written for."""

from pathlib import Path

import pytest

import hexdag_lab as hx
from hexdag_lab.core.machine.explain.answers import NOT_COMPUTED, NOT_REVIEWED
from hexdag_lab.views.model.answer_card import answer_facts
from hexdag_lab.views.model.finding import finding_line, finding_of
from tests.agents.llm.computing.kit import APPROVE, COMPUTES, TOTAL, add_analyst, add_reviewer, python, sales_of

pytestmark = COMPUTES
GUESS = "About 1,200 units were sold."
OBJECT = {"reason": "The total is a guess.", "decision": "request_changes"}


def ask(lab):
    return lab.start(goal="How many units were sold?", inputs={"sales": sales_of(1, 2, 3)})


def finding(run):
    return finding_of(run.view, "answer")


def test_approved_words_are_the_result_and_are_still_not_computed(lab, serve):
    analyst, reviewer = add_analyst(lab, serve, GUESS), add_reviewer(lab, serve)
    run = ask(lab)
    assert run.wait(60)["answer"] == run.explanation("answer") == GUESS
    assert len(analyst.asked) == 2
    (review,) = reviewer.asked
    assert GUESS in review.prompt
    assert "no code" in review.prompt
    shown = finding(run)
    assert (shown["mark"], shown["remarks"], shown["code"]) == ("not computed", [NOT_COMPUTED], "")
    assert "".join(shown["byline"]) == "By analyst · read by reviewer · v2"
    assert run.source("answer").startswith("hx.task('analyst'")
    assert "hx.task(" in run.code()


def test_words_that_nobody_can_review_say_both(lab, serve):
    add_analyst(lab, serve, GUESS)
    run = ask(lab)
    run.wait(60)
    assert finding(run)["remarks"] == [NOT_COMPUTED, NOT_REVIEWED]
    assert finding_line(run.view, "answer")["mark"] == "not computed"


def test_words_that_are_sent_back_can_become_a_function(lab, serve):
    analyst = add_analyst(lab, serve, GUESS, GUESS, python(TOTAL), "6 units.")
    add_reviewer(lab, serve, OBJECT, APPROVE)
    run = ask(lab)
    assert run.wait(60)["answer"] == 6
    assert OBJECT["reason"] in analyst.asked[2].prompt
    assert (finding(run)["mark"], finding(run)["sent_back"]) == ("", 1)


def test_after_the_third_no_the_owner_decides_on_the_words(lab, serve):
    add_analyst(lab, serve, GUESS)
    reviewer = add_reviewer(lab, serve, OBJECT)
    run = ask(lab)
    (proposal,) = run.wait_for_inbox(60)
    assert len(reviewer.asked) == 3
    assert (proposal.proposed_answer.source, proposal.proposed_answer.result) == ("", GUESS)
    assert (finding(run)["words"], finding(run)["remarks"]) == (GUESS, [NOT_COMPUTED])
    assert answer_facts(run.state, run.state.proposals[proposal.id], lab.owner.id)["code"] == []
    proposal.vote(lab.owner, "reject")
    with pytest.raises(hx.RunFailed, match="rejected its answer"):
        run.wait(60)


def test_new_data_asks_the_agent_and_the_reviewer_again(lab, serve):
    add_analyst(lab, serve, GUESS, GUESS, "Many more.")
    reviewer = add_reviewer(lab, serve)
    run = ask(lab)
    run.wait(60)
    assert run.fork().wait(60)["answer"] == GUESS
    assert run.fork(inputs={"sales": sales_of(500, 9000)}).wait(60)["answer"] == "Many more."
    assert len(reviewer.asked) == 2


def test_a_rerun_has_only_other_words_reviewed(lab, serve):
    add_analyst(lab, serve, GUESS, GUESS, GUESS, GUESS, "Few.", "Few.", GUESS)
    reviewer = add_reviewer(lab, serve)
    run = ask(lab)
    run.wait(60)
    for words, reviews in [(GUESS, 1), ("Few.", 2), (GUESS, 3)]:
        run.rerun("answer").wait(60)
        assert (run.wait(60)["answer"], len(reviewer.asked)) == (words, reviews)


def test_a_note_shows_the_agent_its_words(lab, serve):
    analyst = add_analyst(lab, serve, GUESS, GUESS, "1,200.")
    add_reviewer(lab, serve)
    run = ask(lab)
    run.wait(60)
    run.steer("answer", "Be brief").wait(60)
    assert run.wait(60)["answer"] == "1,200."
    assert len(analyst.asked) == 4
    assert GUESS in analyst.asked[2].prompt


def test_a_person_can_give_the_words_a_function(lab, serve):
    add_analyst(lab, serve, GUESS)
    run = ask(lab)
    run.wait(60)
    run.edit(code={"answer": TOTAL}).wait(60)
    assert run.wait(60)["answer"] == 6
    assert NOT_COMPUTED not in finding(run)["remarks"]


def test_words_are_stale_once_a_file_changes_that_a_try_has_read(lab, serve, tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    Path("data").mkdir()
    Path("data/units.txt").write_text("1")
    turn = [python("print(open('data/units.txt').read())"), "Few.", "Few."]
    add_analyst(lab, serve, *turn, *turn, sandbox=hx.Sandbox(read=["data"]))
    run = ask(lab)
    run.wait(60)
    Path("data/units.txt").write_text("22")
    assert "data/units.txt changed" in run.stale["answer"]

    run.rerun("answer").wait(60)
    assert (run.wait(60)["answer"], dict(run.stale)) == ("Few.", {})
    Path("data/units.txt").write_text("333")
    assert "data/units.txt changed" in run.stale["answer"]


def test_no_model_reviews_words_about_hidden_data(lab, serve):
    add_analyst(lab, serve, GUESS)
    reviewer = add_reviewer(lab, serve)
    sales = hx.NodeSpec("sales", lambda: sales_of(1, 2, 3), preview=False)
    run = lab.start(hx.Dag.of(sales, hx.task("analyst", "How many?", name="answer").after("sales")))
    (proposal,) = run.wait_for_inbox(60)
    assert GUESS not in str(finding(run))
    proposal.vote(lab.owner, "approve")
    assert (run.wait(60)["answer"], reviewer.asked) == (GUESS, [])
    assert GUESS not in str(finding(run))
