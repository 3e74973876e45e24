"""The lab does not ask whether an action was done if its record says so, and a request to repeat one says that."""

import pytest

import hexdag_lab as hx
from hexdag_lab.views.model.finding import HAS_ACTED, finding_of
from hexdag_lab.views.model.questions import asked
from hexdag_lab.views.model.tool_calls import call_row, grouped
from tests.tools.desk import ME, PATIENCE, lines, pay, refund, request, requests, result, start

REPEAT = "This call has already run, and dana has asked to repeat it"


def currency():
    return "euros" if hx.context().notes() else "dollars"


def work(currency, book):
    return pay(book, 10)


@pytest.mark.parametrize(
    ("answer", "payments"), [("keep it", 1), ("Do it again", 2), ("it was done", 1), ("Run it again", 2)]
)
def test_the_question_is_whether_to_keep_it_and_takes_the_words_for_a_doubt_too(lab, book, answer, payments):
    run = start(lab, currency, work, book=book)
    result(run)
    run.steer("currency", "In euros")
    question = request(lab)
    assert "Keep it, or do it again?" in question.text
    assert question.options == ("keep it", "do it again")
    question.answer(ME, answer)
    assert (result(run), len(lines(book))) == (f"receipt {payments}", payments)


def test_a_kept_action_can_get_another_result_and_a_failed_one_raises(lab, book):
    run = start(lab, currency, work, book=book)
    result(run)
    run.steer("currency", "In euros")
    request(lab).answer(ME, "keep it", result="receipt 7")
    assert result(run) == "receipt 7"
    run.set_result("currency", "pounds")
    request(lab).answer(ME, "it failed")
    with pytest.raises(hx.RunFailed, match="has failed, according to dana"):
        result(run)
    assert lines(book) == ["10"]


def test_the_questions_of_several_nodes_share_a_card(lab, book):
    run = start(lab, currency, work, hx.NodeSpec("other", work), book=book)
    result(run)
    run.steer("currency", "In euros")
    requests(lab, 2)
    cards = {(card["card"], card["is_about_done"], card["result_with"]) for card in asked(run.state, ME)}
    assert [card[1:] for card in cards] == [(True, "keep it")]


def test_the_card_of_a_note_announces_the_question(lab, book):
    lab.add_agent(hx.HumanAgent("marie"))
    run = lab.start(hx.Dag.of(currency, work), inputs={"book": book}, policy="pair")
    result(run)
    assert "will ask whether to keep it" in run.steer("currency", "In euros").to_markdown()


def pay_back(currency, book):
    try:
        return refund(book, 60)
    except hx.HexdagError as rejection:
        return str(rejection)


def pay_back_in_euros(currency, book):
    return currency == "euros" and refund(f"{book}.euros", 70)


@pytest.fixture
def repeating(lab, book):
    """A run in which a person has asked to repeat a refund, while a new one waits too."""
    run = start(lab, currency, pay_back, pay_back_in_euros, book=book)
    first = request(lab)
    assert "already" not in first.to_markdown()
    first.vote(ME, "approve")
    run.wait(PATIENCE)
    run.steer("currency", "In euros")
    (question,) = (each for each in requests(lab, 2) if each.kind == "question")
    question.answer(ME, "do it again")
    calls = {call.step.node: call for call in run.wait_for_inbox(PATIENCE)}
    return run, calls["pay_back"], calls["pay_back_in_euros"]


def test_a_request_to_repeat_says_so_on_a_card_of_its_own_and_in_its_conversation(repeating):
    run, repeat, new = repeating
    state = run.state
    assert REPEAT in repeat.to_markdown()
    assert REPEAT in call_row(state, state.proposals[repeat.id], ME)["why_person"]
    assert not call_row(state, state.proposals[new.id], ME)["why_person"]
    assert len(grouped(state, state.open_proposals())) == 2
    assert REPEAT in " ".join(str(run.conversation("pay_back")).split())


@pytest.mark.filterwarnings("ignore:after the note")
@pytest.mark.parametrize("choice", ["approve", "reject"])
def test_a_node_that_may_not_repeat_its_action_is_marked_as_having_acted(repeating, tmp_path, choice):
    run, repeat, new = repeating
    repeat.vote(ME, choice)
    new.vote(ME, "approve")
    is_rejected = choice == "reject"
    assert ("It has run before" in result(run, "pay_back")) == is_rejected
    finding = finding_of(run.view, "pay_back")
    assert (finding["mark"], bool(finding["cautions"])) == (HAS_ACTED if is_rejected else "", is_rejected)
    assert ("has called refund earlier" in run.report(tmp_path / "report.html").read_text()) == is_rejected


def test_a_rerun_with_actions_says_that_its_request_is_a_repeat(lab, book):
    run = start(lab, currency, pay_back, book=book)
    request(lab).vote(ME, "approve")
    run.wait(PATIENCE)
    run.rerun("pay_back", actions=True)
    assert "has already run, and an approval repeats it" in request(lab).to_markdown()
