"""After an upgrade has reworded the prompts, a task begins its conversation again, and loses nothing that counts."""

import pytest

import hexdag_lab as hx
from hexdag_lab.agents.llm.computing import prompts
from hexdag_lab.lab.question import QuestionHandle
from hexdag_lab.testing.endpoint import ToolCall
from tests.runtime.kit import executions, ran

from .kit import COMPUTES, TOTAL, add_analyst, python, sales_of

pytestmark = COMPUTES
COUNT = "def answer(sales):\n    return len(sales)\n"


@pytest.fixture
def sent_back(serve, tmp_path, monkeypatch):
    """Return a function that has an analyst mail and answer, rewords the prompts, and sends that answer back."""
    options = {"pool": "inline", "store": f"sqlite:///{tmp_path}/lab.db", "owner": "dana"}
    witness = str(tmp_path / "witness")

    @hx.tool
    def mail(text: str) -> str:
        """Send a mail."""
        ran(witness, text)
        return "sent"

    def send_back(*later_answers):
        with hx.Lab(**options) as lab:
            first_answers = [ToolCall("mail", {"text": "hello"}), python(COUNT), "Three."]
            analyst = add_analyst(lab, serve, *first_answers, *later_answers, tools=[mail])
            run = lab.start(goal="How many?", inputs={"sales": sales_of(1, 2, 3)}, policy=hx.OwnerDecides())
            run.wait_for_inbox(60)
        monkeypatch.setattr(prompts, "HOW_TO_ANSWER", "Define {first_line}")
        with hx.Lab(**options) as lab:
            run = lab.attach(run.id)
            run.wait_for_inbox(60)[0].vote("dana", "request_changes", "add the units up")
            (request,) = run.wait_for_inbox(60)
            if isinstance(request, QuestionHandle):  # the new conversation has other steps before the same action
                assert request.text.startswith("mail(text='hello') is already done.")
                request.answer("dana", "it was done")
                (request,) = run.wait_for_inbox(60)
            return request, analyst.asked, executions(tmp_path / "witness")

    return send_back


def test_the_new_conversation_has_the_objections_and_repeats_no_action(sent_back):
    request, asked, mails = sent_back(ToolCall("mail", {"text": "hello"}), python(TOTAL), "Six.")
    words = request.proposed_answer.words
    assert (words, mails) == ("Six.", {"hello": 1})
    assert "add the units up" in asked[3].body["messages"][-1]["content"]


def test_an_action_in_other_words_waits_for_a_person(sent_back):
    request, _, mails = sent_back(ToolCall("mail", {"text": "good day"}))
    assert (request.proposed_answer, mails) == (None, {"hello": 1})
