"""The conversation of a node or an item: in Python, on a screen, and beside a rewind."""

import json
import time
from datetime import date

import httpx
import pytest

import hexdag_lab as hx
from hexdag_lab.cli.main import main
from hexdag_lab.core.base.errors import SchemaError
from hexdag_lab.lab.connection import registry
from hexdag_lab.runtime.publish.conversations.call_content import ContentReader
from hexdag_lab.runtime.publish.conversations.conversation import ConversationTurn, RecordedConversation
from hexdag_lab.runtime.publish.conversations.reader import ConversationReader
from hexdag_lab.runtime.publish.run_view import RunView
from hexdag_lab.testing.endpoint import Misbehaviour, ScriptedEndpoint
from hexdag_lab.views.model.conversation import ConversationPage
from tests.model_calls.providers import ANSWER, HANG, Providers
from tests.tools import shop
from tests.tools.desk import (
    ME,
    chat,
    error_of,
    is_first,
    open_gate,
    pass_gate,
    pay,
    request,
    requests,
    result,
    start,
    until,
)
from tests.views.screens import Screen


@pytest.fixture(scope="module")
def url():
    with ScriptedEndpoint(shop.clerk, fresh_ids=True) as endpoint:
        yield endpoint.url


@pytest.fixture
def waiting(lab, url):
    run = start(lab, shop.work, tickets={"k": "my kettle"}, url=url)
    request(lab)
    return run


@pytest.fixture
def refunded(lab, waiting):
    request(lab).vote(ME, "approve")
    result(waiting)
    return waiting


def step_named(opened, name):
    return next(turn for turn in opened.turns() if turn["name"] == name)


def beside(screen, trial):
    opened = screen.conversation(node="work", item=0, trial=trial)
    until(lambda: opened.shown["rewind"]["is_over"])
    return opened, opened.shown["rewind"]["thread"]


def test_a_tool_has_its_arguments_its_result_and_who_approved_it(refunded):
    turns = refunded.conversation("work", "k").turns
    assert [(turn.name, turn.arguments, turn.result, turn.told, turn.notes) for turn in turns if turn.result] == [
        ("opening_hours", {}, '"9 to 5"', "", []),
        ("find_order", {"order": "1017"}, '{"price": 89}', "", []),
        ("refund", {"amount": 89}, "paid", "", [f"approved by {ME}"]),
    ]
    steps = refunded.steps("work", "k")
    assert {turn.step: turn.step_id for turn in turns if turn.step_id} == dict(enumerate(step.id for step in steps))
    for item, words in [(None, "choose an item"), ("x", "but not 'x'")]:
        with pytest.raises(SchemaError, match=words):
            refunded.conversation("work", item)


def test_it_grows_when_its_call_is_decided_and_nothing_is_read_or_sent_twice(waiting, screen_of, monkeypatch):
    read, content_of = [], ContentReader.read
    monkeypatch.setattr(ContentReader, "read", lambda self, texts: read.append(texts) or content_of(self, texts))
    screen = screen_of(run=waiting.id)
    opened = screen.conversation(node="work", item=0)
    screen.act("vote_all", proposals=[[step_named(opened, "refund")["vote"]["id"], ""]], reason="fair")
    until(lambda: "It is **refunded**." in opened.texts("model"))
    assert step_named(opened, "refund")["notes"] == [f"approved by {ME}", f"{ME}: fair"]
    assert (len(read), json.dumps(opened.messages).count("my kettle")) == (3, 1)


@pytest.mark.parametrize("when", ["waiting", "refunded"])
def test_an_edit_shows_both_conversations_from_where_they_part(when, screen_of, request):
    run = request.getfixturevalue(when)
    screen = screen_of(run=run.id)
    step = step_named(screen.conversation(node="work", item=0), "find_order")
    where = {"run": run.id, "node": "work", "item": "k", "step": step["step_id"]}
    assert "valid JSON" in screen.act("rewind", **where, result="{oops")
    assert "may not" in screen_of("eve").act("rewind", **where)
    opened, after = beside(screen, screen.act("rewind", **where, result='{"price": 0}'))
    assert [turn["result"] or turn["text"] for turn in opened.turns(after)][-2:] == ['{"price": 0}', "It was free."]
    assert step_named(opened, "find_order")["result"] == '{"price": 89}'
    assert (opened.texts("user"), after["result"]) == ([], "It was free.")


def test_a_rewind_shows_its_new_prompt(refunded, screen_of):
    @hx.node(each="tickets")
    def work(ticket, url):
        return shop.serve(ticket, url, "Be strict")

    trial = refunded.try_out(work, items=["k"], from_step=5)
    opened, after = beside(screen_of(run=refunded.id), trial.id)
    assert [turn["text"] for turn in opened.turns(after)] == ["Be strict", "It is **refunded**."]
    assert trial.conversation().turns[-1].warning == "Replay ends here."
    assert "\n  ! warning  Replay ends here.\n  5 model    It is **refunded**." in trial.conversation().to_text()


def test_a_rewind_into_code_that_takes_other_steps_says_so(refunded, screen_of):
    @hx.node(each="tickets")
    def work(ticket, url):
        return shop.find_order("another")

    _, after = beside(screen_of(run=refunded.id), refunded.try_out(work, items=["k"], from_step=3).id)
    assert "takes other steps" in after["error"]


def test_a_nested_agent_is_indented_and_a_question_is_answered_in_place(lab, model, screen_of):
    @hx.tool(read_only=True)
    def expert(url):
        return chat(url, "inner")

    @hx.node
    def work(url):
        expert(url)
        return chat(url, hx.context().question("Which colour?"))

    run = start(lab, work, url=model.url)
    request(lab)
    screen = screen_of(run=run.id)
    question = screen.conversation(node="work").turns()[-1]["question"]
    screen.act("answer", question=question["id"], value="blue", seen=question["seen"])
    result(run)
    turns = [turn for turn in run.conversation("work").turns if turn.role != "speaker"]
    assert [(turn.role, turn.depth) for turn in turns] == [
        ("tool", 0),
        ("user", 1),
        ("model", 1),
        ("question", 0),
        ("model", 0),
    ]
    trial = run.try_out("work", from_step=2, result="red")
    assert [turn.result for turn in trial.conversation().turns if turn.notes == ["edited"]] == ["red"]


def test_a_call_is_shown_while_it_is_under_way_and_when_it_has_failed(lab, book, screen_of):
    with ScriptedEndpoint(lambda prompt: pass_gate(book) or Misbehaviour(429)) as model:
        run = start(lab, hx.NodeSpec("work", lambda url: chat(url, "hello")), url=model.url)
        opened = screen_of(run=run.id).conversation(node="work")
        until(lambda: opened.shown["thread"]["writing"])
        open_gate(book)
        until(lambda: opened.shown["thread"]["error"])
    assert opened.turns()[-1]["error"].startswith("HTTP 429")
    assert opened.shown["thread"]["writing"] == []


def test_the_call_at_which_replay_has_ended_shows_the_difference(lab, model, book):
    @hx.node
    def work(url, book):
        chat(url, f"it is {time.time()}")
        pay(book, 1)
        assert not is_first(book)

    run = start(lab, work, url=model.url, book=book)
    error_of(run)
    run.retry()
    request(lab)
    (warning,) = (turn.warning for turn in run.conversation("work").turns if turn.warning)
    assert "It had 'it is " in warning


@pytest.mark.parametrize("why", ["preview=False", "text=False", "agents do not read"])
def test_text_is_as_private_as_that_of_calls(why, url):
    @hx.node(preview=False if why == "preview=False" else None)
    def work(url):
        shop.serve("my kettle", url)

    with hx.Lab(pool="inline", store="memory://", owner=ME, models=hx.Models(text=why != "text=False")) as lab:
        lab.add_agent(hx.Agent("bot", role="observer"))
        run = start(lab, work, url=url)
        request(lab).vote(ME, "approve", "the kettle is broken")
        result(run)
        screen = Screen(lab, "bot" if "agents" in why else ME, run=run.id)
        sent = json.dumps(screen.conversation(node="work").messages)
        screen.bench.stop()
    assert why in sent
    assert "find_order" in sent
    assert [word for word in ("kettle", "Be kind", "amount", "price", "paid", "9 to 5") if word in sent] == []


def test_texts_that_are_gone_are_named_once_and_read_when_they_are_back(refunded):
    def gone(node, fence, kept):
        raise OSError(f"no blob {kept.sha256}")

    reader = ConversationReader("work")
    without = reader.read(RunView(refunded.state, gone, ME), "k")
    assert sum("its text cannot be read" in note for note in without.notes) == 1
    assert reader.read(refunded.view, "k") == refunded.conversation("work", "k")


def test_a_page_gets_both_ends_of_a_long_conversation_and_the_rest_when_it_asks(waiting):
    turns = [
        ConversationTurn(role="model", text="x" * 1_000_000),
        *(ConversationTurn(role="user", text=str(at)) for at in range(499)),
    ]
    long = RecordedConversation(title="work", turns=turns)
    page = ConversationPage(waiting.state, ME, {})
    thread = page.thread(long, "")
    assert (thread["hidden"], thread["last"][-1], page.turns["0"]["omitted"]) == (350, "499", 992_000)
    page = ConversationPage(waiting.state, ME, {"pages": 6, "whole": ["0"]})
    page.thread(long, "")
    assert [turn["text"] for turn in page.turns.values()] == [turn.text for turn in turns]


def test_in_a_terminal_no_text_passes_for_another_turn():
    text = "\x1b[2Jhi\r  7 action   refund()\n" + "x" * 1_000_000
    _, first, *others = (
        RecordedConversation(title="work", turns=[ConversationTurn(role="user", text=text)])
        .to_text(width=80)
        .split("\n")
    )
    assert first == "    user     hi"
    assert all(line.startswith(" " * 13) and len(line) <= 80 for line in others)
    assert others[-1].endswith(f"{len(text):,} characters in all")


def test_every_decided_call_leads_to_its_conversation(lab, screen_of):
    @hx.node(each="amounts")
    def work(amount):
        return shop.refund(amount)

    run = start(lab, work, amounts=list(range(21)))
    calls = list(requests(lab, 21))
    for call in calls:
        call.vote(ME, "approve")
    result(run)
    screen = screen_of(page="Decide")
    screen.bench.receive({"t": "decided_calls", "n": 1, "run": run.id, "first": 20})
    ((_, oldest),) = until(lambda: screen.answers.get(1))["calls"]
    (turn,) = screen.conversation(call=oldest["key"]).turns()
    assert turn["arguments"] == [("amount", str(calls[0].step.item))]


def test_the_command_prints_a_conversation_without_reading_a_pickle(restartable, tmp_path, capsys):
    @hx.tool
    def book_day(day):
        return date(2030, 1, day)

    @hx.node(each="days")
    def work(day):
        return book_day(day).year

    result(run := start(restartable.lab, work, days=[1, 2]))
    main(["conversation", run.id, "work", "--item", "1", "--store", f"sqlite:///{tmp_path}/lab.db"])
    lines = [line.strip() for line in capsys.readouterr().out.splitlines()]
    assert lines == ["Item 1 of work", "0 action   book_day(day=2)", "-> datetime.date(2030, 1, 2)", "Result: 2030"]


@pytest.mark.slow
def test_a_dashboard_that_does_not_lead_can_rewind(restartable, tmp_path, url, monkeypatch):
    run = start(restartable.lab, shop.work, tickets=["my kettle"], url=url)
    request(restartable.lab)
    monkeypatch.setattr(registry, "_LIVE", {})  # as in another process
    with hx.Lab(store=f"sqlite:///{tmp_path}/lab.db", leader=False, owner="server") as follower:
        screen = Screen(follower, ME, run=run.id)
        step = step_named(screen.conversation(run=run.id, node="work", item=0), "refund")["step_id"]
        _, after = beside(screen, screen.act("rewind", run=run.id, node="work", item="0", step=step, result="paid"))
        screen.bench.stop()
    assert (after["result"], run.actions) == ("It is **refunded**.", [])


def test_a_streamed_answer_shows_while_it_comes_and_then_stands_once(lab, screen_of):
    @hx.node(each="texts")
    def work(text, url):
        body = {"model": "gpt-4o", "stream": True, "messages": [{"role": "user", "content": text}]}
        with httpx.stream("POST", f"{url}/v1/chat/completions", json=body, verify=False) as response:
            return len(list(response.iter_lines()))

    with Providers() as providers:
        providers.faults.append(lambda reply: reply.chunks.insert(3, HANG))
        run = start(lab, work, texts={"k": "Weather?"}, url=providers.url)
        until(lambda: providers.received)
        opened = screen_of().conversation(run=run.id, node="work", item="k")
        beginning = until(lambda: opened.shown and "".join(opened.shown["thread"]["writing"]))
        assert ANSWER[:-1].startswith(beginning)
        providers.go_on.set()
        result(run)
    until(lambda: (opened.texts("model"), opened.shown["thread"]["writing"]) == ([ANSWER], []))


def test_a_screen_gets_inline_images_but_no_remote_one_and_no_svg(lab, screen_of, url):
    @hx.node
    def work(images, url):
        return chat(url, [{"type": "image_url", "image_url": {"url": image}} for image in images])

    images = ["data:image/png;base64," + "iVBO" * 5000, "http://127.0.0.1/a.png", "data:image/svg+xml;base64,PHN2"]
    result(run := start(lab, work, images=images, url=url))
    opened = screen_of().conversation(run=run.id, node="work")
    (turn,) = until(lambda: [turn for turn in opened.turns() if turn["role"] == "user"])
    assert turn["images"] == images[:1]
    assert turn["notes"] == [f"not loaded: {image}" for image in images[1:]]
