"""`run.steps`, `run.actions`, and the items that ask."""

import json
from datetime import date

import httpx
import pytest

import hexdag_lab as hx
from hexdag_lab.cli.main import main
from hexdag_lab.model_calls.texts import CallTexts
from hexdag_lab.testing.endpoint import ScriptedEndpoint, ToolCall, in_turn
from hexdag_lab.views.model.questions import asked
from tests.tools.desk import ME, chat, is_first, look_up, pay, refund, request, requests, result, start, suspended


def outline(steps, *fields):
    return [tuple(getattr(step, field) for field in fields) for step in steps]


def test_steps_are_those_of_the_latest_pass_and_actions_those_that_ran(any_lab, book, model):
    @hx.node(retries=1, backoff=0)
    def work(book, url):
        chat(url, "plan")
        look_up(book, "a")
        hx.context().question("Go on?", options=["yes", "no"])
        refund(book, 60)
        if is_first(book):
            raise OSError
        return pay(book, 1)

    run = start(any_lab, work, book=book, url=model.url)
    request(any_lab).answer(ME, "yes")
    vote = request(any_lab)
    assert (run.steps(work)[-1].state, run.actions) == ("waiting", [])
    vote.vote(ME, "approve")
    result(run)
    assert outline(run.steps(work), "kind", "name", "result", "replayed") == [
        ("model", "gpt-4o", "draft 1", True),
        ("tool", "look_up", 1, True),
        ("question", "Go on?", "yes", True),
        ("tool", "refund", "receipt 1", True),
        ("tool", "pay", "receipt 2", False),
    ]
    assert run.steps(work)[0].call == run.calls[-1]
    assert outline(run.actions, "arguments", "approved_by", "replayed") == [
        ({"book": book, "amount": 60}, (ME,), False),
        ({"book": book, "amount": 1}, (), False),
    ]


def test_an_unmarked_tool_is_listed_from_the_messages(lab, book):
    def work(book, url):
        messages = [{"role": "user", "content": "help"}]
        tools = {"pay": lambda amount: pay(book, amount), "weather": lambda city: f"rain in {city}"}
        while True:
            body = {"model": "gpt-4o", "messages": messages}
            said = httpx.post(f"{url}/chat/completions", json=body, verify=False).json()["choices"][0]["message"]
            if not said.get("tool_calls"):
                return said["content"]
            messages.append(said)
            for call in reversed(said["tool_calls"]):
                value = tools[call["function"]["name"]](**json.loads(call["function"]["arguments"]))
                messages.append({"role": "tool", "tool_call_id": call["id"], "content": value})

    calls = [ToolCall("weather", {"city": "Oslo"}), ToolCall("pay", {"amount": 5})]
    with ScriptedEndpoint(in_turn(calls, "done"), fresh_ids=True) as model:
        result(run := start(lab, work, book=book, url=model.url))
    assert outline(run.steps(work)[1:], "name", "result", "recorded") == [
        ("weather", "rain in Oslo", False),
        ("pay", "receipt 1", True),
        ("gpt-4o", "done", True),
    ]


@pytest.mark.parametrize(
    ("path", "answer", "prompt"),
    [
        (
            "/v1/messages",
            {"content": [{"type": "tool_use", "id": "t1", "name": "weather", "input": {}}]},
            {"messages": [{"content": [{"type": "tool_result", "tool_use_id": "t1", "content": "rain"}]}]},
        ),
        (
            "/v1/responses",
            {"output": [{"type": "function_call", "call_id": "t1", "name": "weather", "arguments": "{}"}]},
            {"input": [{"type": "function_call_output", "call_id": "t1", "output": "rain"}]},
        ),
        (
            "/v1/models/gemini:generateContent",
            {"candidates": [{"content": {"parts": [{"functionCall": {"name": "weather"}}]}}]},
            {"contents": [{"parts": [{"functionResponse": {"response": "rain"}}]}]},
        ),
        (
            "/api/chat",
            {"message": {"tool_calls": [{"function": {"name": "weather"}}]}},
            {"messages": [{"role": "tool", "content": "rain"}]},
        ),
    ],
)
def test_the_result_of_a_tool_is_found_in_each_format(path, answer, prompt):
    earlier = CallTexts(path, "{}", 200, "application/json", json.dumps(answer))
    assert CallTexts(path, json.dumps(prompt)).results_for(earlier) == ["rain"]


def test_steps_inside_a_tool_follow_it_also_when_it_is_replayed(lab, book, model):
    @hx.tool
    def settle(book, url):
        return chat(url, "how much?"), pay(book, 3)

    def work(book, url):
        return settle(book, url), pay(book, 4)

    result(run := start(lab, work, book=book, url=model.url))
    listed = [("settle", 0), ("gpt-4o", 1), ("pay", 1), ("pay", 0)]
    assert outline(run.steps(work), "name", "depth") == listed
    run.rerun(work)
    result(run)
    assert outline(run.steps(work), "name", "depth") == listed
    assert set(outline(run.steps(work), "replayed", "cost")) == {(True, 0)}
    assert len(run.actions) == 3


def test_a_call_that_people_have_confirmed_is_listed_once(lab):
    @hx.tool
    def wire(amount):
        raise TimeoutError

    def work():
        return wire(5)

    run = start(lab, work)
    question = request(lab)
    assert outline(run.actions, "state") == [("unknown",)]
    question.answer(ME, {"it was done": "ok"})
    result(run)
    assert outline(run.steps(work), "state", "result") == outline(run.actions, "state", "result") == [("done", "ok")]


def amounts(values=(1, 2)):
    return list(values)


def test_kept_items_have_their_steps_at_their_new_positions(lab, book):
    @hx.node(each="amounts")
    def work(amount, book):
        return amount and pay(book, amount)

    result(run := start(lab, amounts, work, book=book))
    run.set_params(amounts, {"values": [0, 1, 2]})
    result(run)
    assert run.steps(work, item=0) == []
    assert run.steps(work, item=2)[0].arguments["amount"] == 2
    for steps in (run.steps(work), run.actions):
        assert {step.item: step.arguments["amount"] for step in steps} == {1: 1, 2: 2}
    with pytest.raises(hx.SchemaError, match=r"has 3 items .* but not 3"):
        run.steps(work, item=3)
    with pytest.raises(hx.SchemaError, match="no each="):
        run.steps(amounts, item=0)


@pytest.mark.parametrize("each", [None, "amounts"])
def test_new_code_without_steps_has_none(lab, book, each):
    @hx.node(each=each)
    def work(amounts, book, pays=True):
        return pays and pay(book, amounts)

    result(run := start(lab, amounts, work, book=book))
    run.set_params(work, {"pays": False})
    result(run)
    assert run.actions
    assert run.steps(work) == []


def test_the_calls_of_an_agent_are_steps_of_its_items(lab):
    @hx.node(each="amounts", agent="clerk")
    def work(amount) -> str:
        """Spell the amount."""

    with ScriptedEndpoint({"result": "some"}) as model:
        lab.add_agent(hx.LLMAgent("clerk", model="gpt-4o", url=model.url, role="executor"))
        result(run := start(lab, amounts, work))
        (step,) = run.steps(work, item=0)
        run.set_params(amounts, {"values": [0, 1, 2]})
        result(run)
    assert step.call.agent == "clerk"
    assert outline(run.steps(work, item=1), "id", "item") == [(step.id, 1)]


@pytest.mark.parametrize(("cases", "key"), [([1, 60, 0], 2), ({"a": 1, "b": 60, "c": 0}, "c")])
def test_an_item_that_waits_for_people_is_asking(lab, book, cases, key):
    @hx.node(each="cases")
    def work(case, book):
        return refund(book, case) if case else hx.context().question("Why?")

    run = start(lab, work, book=book, cases=cases)
    question, vote = sorted(requests(lab, 2), key=lambda each: each.kind)
    suspended(run)
    assert outline(run.items(work), "position", "state") == [(1, "asking"), (2, "asking"), (0, "done")]
    assert question.item == key
    assert asked(run.state, ME)[0]["item"] == str(key)
    question.answer(ME, "so")
    vote.vote(ME, "reject", "too much")
    result(run)
    assert {row.state for row in run.items(work)} == {"done"}
    assert run.steps(work, item=key)[0].result == "so"
    assert "too much" in run.steps(work)[1].error


def test_the_command_lists_steps_without_reading_a_pickle(restartable, tmp_path, capsys):
    @hx.tool
    def book_day(day):
        return date(2030, 1, day)

    @hx.node(each="amounts")
    def work(day):
        book_day(day)

    result(run := start(restartable.lab, amounts, work))
    assert run.steps(work, item=1)[0].result == date(2030, 1, 2)
    command = ["steps", run.id, "work", "--item", "1", "--store", f"sqlite:///{tmp_path}/lab.db"]
    main(command)
    assert capsys.readouterr().out == "work[1]\n  0  tool book_day(day=2)\n       -> datetime.date(2030, 1, 2)\n"
    main([*command, "--actions", "--json"])
    (action,) = json.loads(capsys.readouterr().out)
    assert (action["name"], action["item"], "arguments" in action) == ("book_day", 1, False)
