"""The card of an answer has all that a yes covers, and says truthfully how the vote has ended."""

import json

import pytest

import hexdag_lab as hx
from hexdag_lab.views.model.answer_card import OUTVOTED
from hexdag_lab.views.session.review_pages import ReviewPages
from hexdag_lab.views.session.user_session import Identity, UserSession
from hexdag_lab.views.web.api import card_of
from tests.runtime.kit import until

from .kit import APPROVE, COMPUTES, TOTAL, add_analyst, add_reviewer, python, sales_of

pytestmark = [*COMPUTES, pytest.mark.slow]
LONG = "def answer(sales):\n" + "".join(f"    step_{number} = {number}\n" for number in range(30))
SUM, MAX = (f"{LONG}    return int(sales['units'].{name}())\n" for name in ("sum", "max"))
REASON = "Take the largest. " + "It matters. " * 60 + "The end."
SEND_BACK = {"reason": REASON, "decision": "request_changes"}


def start(lab, policy="solo", **options):
    task = hx.task("analyst", "How many units?", name="answer", **options)
    return lab.start(hx.Dag.of(task), inputs={"sales": sales_of(600, 21)}, policy=policy)


def answers_of(run, count):
    def find():
        answers = [proposal.id for proposal in run.state.proposals.values() if proposal.is_answer]
        return len(answers) >= count and answers

    until(find, f"answer {count}", 120)
    return find()


def review_of(lab, proposal, viewer="dana"):
    return ReviewPages(UserSession(lab, Identity(viewer, "notebook")), print).review(proposal)


def card(lab, proposal, viewer="dana"):
    return review_of(lab, proposal, viewer)["card"]


def test_a_later_answer_has_its_whole_code_and_marks_what_has_changed(lab, serve):
    add_analyst(lab, serve, python(SUM), "All of them.", python(MAX), "The most.")
    add_reviewer(lab, serve, SEND_BACK, APPROVE)
    first, second = answers_of(start(lab, "pair"), 2)

    answer, finding = (card(lab, second)[part] for part in ("answer", "finding"))

    assert (answer["place"], answer["since"]) == ("Answer 2 of at most 3", "answer 1")
    assert answer["code"][1:] == [
        *(f" {line}" for line in LONG.splitlines()),
        f"-{SUM.splitlines()[-1]}",
        f"+{MAX.splitlines()[-1]}",
    ]
    assert (answer["words"], answer["earlier_words"]) == ("The most.", "All of them.")
    assert [(part["text"], part["earlier"]) for part in finding["result"]] == [("600", "621")]
    assert finding["reviews"][0]["reason"] == REASON
    assert "units" in answer["inputs"]
    assert (review_of(lab, first)["next"], card(lab, first)["answer"]["outcome"]) == (second, "↩ Sent back by reviewer")
    assert card_of(lab.proposal(second), "dana", {})["finding"]["result"] == finding["result"]


def test_an_answer_after_a_note_is_compared_with_the_approved_code(lab, serve):
    add_analyst(lab, serve, python(SUM), "All of them.", python(MAX), "The most.")
    run = start(lab)
    run.wait(120)
    run.steer("answer", "Give the most")
    run.wait(120)

    first, second = (card(lab, proposal)["answer"] for proposal in answers_of(run, 2))

    assert (first["since"], {line[0] for line in first["code"][1:]}) == ("", {" "})
    assert (second["since"], [line[0] for line in second["code"][-3:]]) == ("v3", [" ", "-", "+"])
    assert first["outcome"] == "Passed, but not reviewed"


def test_code_hides_no_character_from_a_voter(lab, serve):
    add_analyst(lab, serve, python(TOTAL.replace("sum())", "sum())  # \u202eevil")), "Many.")
    [proposal] = answers_of(start(lab, "pair"), 1)

    assert card(lab, proposal)["answer"]["code"][-1].endswith("# ⟨U+202E⟩evil")


@pytest.mark.parametrize(
    ("choice", "outcome", "state"),
    [("approve", "✓ Approved by dana", "SUCCEEDED"), ("reject", "✕ Rejected by dana, which ended the task", "FAILED")],
)
def test_the_owner_is_told_why_she_decides_and_what_has_come_of_it(lab, serve, choice, outcome, state):
    add_analyst(lab, serve, python(TOTAL), "Many.")
    add_reviewer(lab, serve, {"reason": "", "decision": "reject"})
    run = start(lab)
    [proposal] = run.wait_for_inbox(120)
    before = card(lab, proposal.id)["answer"]

    lab.vote(proposal.id, lab.owner, choice)
    until(lambda: run.state.nodes["answer"].state.value == state, state, 120)

    assert before["why_asked"] == "You decide, because it was voted down without a reason."
    assert (before["caveat"], before["outcome"]) == ("", "")
    assert card(lab, proposal.id)["answer"]["outcome"] == outcome


def test_a_person_can_ask_for_a_fourth_answer(lab, serve):
    add_analyst(lab, serve, python(TOTAL), "Many.")
    add_reviewer(lab, serve, SEND_BACK)
    run = start(lab)
    [third] = run.wait_for_inbox(120)

    lab.vote(third.id, lab.owner, "request_changes", reason="Once more")

    places = [card(lab, proposal)["answer"]["place"] for proposal in answers_of(run, 4)]
    assert places[2:] == ["Answer 3 of at most 3", "Answer 4"]


def test_a_voter_is_told_if_her_rejection_can_be_outvoted(lab, serve):
    add_analyst(lab, serve, python(TOTAL), "Many.")
    for name in ("lena", "marie", "omar"):
        lab.add_agent(hx.HumanAgent(name))
    [proposal] = answers_of(start(lab, hx.Majority()), 1)
    until(lambda: card(lab, proposal)["state"] == "OPEN", "the vote", 120)

    assert card(lab, proposal, "lena")["answer"]["caveat"] == OUTVOTED


def test_a_hidden_answer_says_where_its_words_and_its_result_can_be_read(lab, serve):
    add_analyst(lab, serve, python(TOTAL), "South is last.", "South is still last.")
    add_reviewer(lab, serve)
    run = start(lab, preview=False)
    [first] = run.wait_for_inbox(120)
    lab.vote(first.id, lab.owner, "request_changes", reason="Once more")
    second = answers_of(run, 2)[-1]

    shown = card(lab, second)
    saved = lab.proposal(second)._repr_mimebundle_()["text/html"]

    for text in (json.dumps([shown["answer"], shown["finding"]["result"], shown["finding"]["words"]]), saved):
        assert "sum()" in text
        assert not any(word in text.replace(second, "") for word in ("South", "621", "north"))
    answer = eval(shown["answer"]["read_it"], {"lab": lab})
    assert (answer.words, answer.result) == ("South is still last.", 621)
