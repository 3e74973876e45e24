"""The lab says where replay has ended, and which tools it does not cover."""

import httpx
import pytest

import hexdag_lab as hx
from hexdag_lab.testing.endpoint import ScriptedEndpoint, ToolCall, in_turn
from hexdag_lab.views.model.card_model import standing
from hexdag_lab.views.model.node_panel import node_panel
from tests.tools.desk import ME, chat, is_first, pay, request, result, start


def told(run, words):
    return [line for line in run.story("work") if words in line]


@pytest.mark.parametrize("preview", [None, False])
def test_the_first_difference_is_shown_if_the_text_is(lab, book, model, preview):
    @hx.node(retries=1, backoff=0, preview=preview)
    def work(book, url):
        first = is_first(book)
        chat(url, "hello")
        chat(url, chat(url, "It is 9:00" if first else "It is 9:01"))
        pay(book, 1)
        assert not first

    run = start(lab, work, book=book, url=model.url)
    request(lab).answer(ME, "it was done")
    result(run)
    (line,) = told(run, "replay ends")
    for text in (line, node_panel(run.view, "work", {}, [])["why"]):
        assert "read_only=True" in text
        assert ("It is 9:00" in text) == ("It is 9:01" in text) == (preview is None)


def test_a_clock_in_a_tool_fresh_calls_after_a_failure_and_an_edit_get_no_note(lab, book, model):
    @hx.tool(read_only=True)
    def clock(book):
        return "9:00" if is_first(book, "look") else "9:01"

    @hx.node(retries=1, backoff=0)
    def work(book, url, words="It is"):
        chat(url, f"{words} {clock(book)}")
        pay(book, 1)
        chat(url, chat(url, "sum up"))
        assert not is_first(book)

    result(run := start(lab, work, book=book, url=model.url))
    assert not told(run, "replay ends")
    run.set_params(work, {"words": "At"})
    result(run)
    assert not told(run, "replay ends")


def test_unmarked_tools_are_named_once_in_the_story_and_on_the_card_of_an_edit(lab, book):
    def work(book, url, words="go"):
        for turn in range(5):
            chat(url, words)
            if turn < 2:
                pay(book, turn)

    turns = [ToolCall("pay"), ToolCall("mail")], ToolCall("pay_renamed"), ToolCall("mail"), ToolCall("final_result")
    with ScriptedEndpoint(in_turn(*turns, "done"), fresh_ids=True) as model:
        lab.add_agent(hx.Agent("clerk"))
        result(run := start(lab, work, book=book, url=model.url))
    edit = run.set_params(work, {"words": "run"}, by="clerk")
    assert len(told(run, "has used mail without @hx.tool")) == 1
    assert "has used mail without" in " ".join(standing(run.state, run.state.proposals[edit.id]))


@pytest.mark.parametrize(("tool_result", "unmarked"), [("It is covered.", set()), ("Mail was sent.", {"ask_expert"})])
def test_a_tool_that_returns_another_agents_answer_needs_no_mark(lab, tool_result, unmarked):
    def work(url):
        def send(*messages):
            body = {"model": "gpt-4o", "messages": messages}
            return httpx.post(f"{url}/chat/completions", json=body, verify=False).json()["choices"][0]["message"]

        question = {"role": "user", "content": "Is it covered?"}
        asked = send(question)
        chat(url, "You are the expert.")
        send(question, asked, {"role": "tool", "tool_call_id": asked["tool_calls"][0]["id"], "content": tool_result})

    with ScriptedEndpoint(in_turn(ToolCall("ask_expert"), "It is covered.", "Yes.")) as endpoint:
        run = start(lab, hx.NodeSpec("work", work), url=endpoint.url)
        result(run)
    assert set(run.state.steps.of_node("work").unmarked) == unmarked
