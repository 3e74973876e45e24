"""Who speaks, who hands over, and which agent works inside which tool."""

import asyncio
import json
import re
import threading
from concurrent.futures import ThreadPoolExecutor
from dataclasses import replace
from fractions import Fraction

import httpx
import pytest
from opentelemetry.sdk.trace import TracerProvider
from opentelemetry.sdk.trace.export import SimpleSpanProcessor
from opentelemetry.sdk.trace.export.in_memory_span_exporter import InMemorySpanExporter

import hexdag_lab as hx
from hexdag_lab.core.base.errors import SchemaError
from hexdag_lab.core.machine.proposals.signatures import voted_on
from hexdag_lab.core.proposals.tool_call import caller_in
from hexdag_lab.core.runs.model_calls import CallReceipt
from hexdag_lab.model_calls.formats.format import ModelAnswer, PromptPart, ToolUse
from hexdag_lab.runtime.notices.notices import as_message, notices
from hexdag_lab.runtime.publish.conversations.call_content import CallContent
from hexdag_lab.runtime.publish.conversations.conversation import in_reading_order
from hexdag_lab.runtime.publish.conversations.transcript import Transcript
from hexdag_lab.runtime.publish.step_list import RecordedStep
from hexdag_lab.testing.endpoint import ScriptedEndpoint, ToolCall, in_turn
from hexdag_lab.views.model.conversation import ConversationPage
from hexdag_lab.views.model.tool_calls import calls_data, heading_of
from hexdag_lab.views.render.proposal import card_pictures
from tests.tools.desk import ME, request, requests, result, start

OPENING = "You are part of a system of many agents. Hand over when you must.\n\n"


def user(text):
    return PromptPart("user", text)


def call(system, *parts, says="", asks=(), name=""):
    answer = ModelAnswer(tools=dict(enumerate(asks)))
    answer.pieces.append(says)
    return name, CallContent(answer, system, parts)


def tool(name, id_="", **arguments):
    return ToolUse(name=name, arguments=json.dumps(arguments), id=id_ or name)


def told(use, text):
    return PromptPart.of_call(use), PromptPart("tool_result", text, id=use.id)


def turns_of(*calls):
    """Return the turns of calls whose tools are all unmarked."""
    transcript = Transcript()
    for index, (name, content) in enumerate(calls):
        step = RecordedStep(node="n", item=None, kind="model", name="m", arguments={}, speaker=name)
        transcript.add_call(index, step, CallReceipt("", "m"), content)
        for use in content.answer.tools.values():
            unmarked = replace(step, kind="tool", name=use.name, arguments=json.loads(use.arguments), recorded=False)
            transcript.add_tool(index, unmarked, None)
    return transcript.turns


def names_in(turns):
    return [turn.name for turn in turns if turn.role == "speaker"]


@pytest.mark.parametrize(
    ("prompts", "names"),
    [
        ([f"{OPENING}You sort mail. Be brief.", f"{OPENING}You pay."], ["You sort mail.", "You pay."]),
        (["Write.", f"{OPENING}Pay.", f"{OPENING}Sort."], ["Write.", "Pay.", "Sort."]),
        ([f"You are a helpful assistant for {job}" for job in ("sales", "spares")], ["…sales", "…spares"]),
        (["Be kind.", "Be kind. Pay."], ["Be kind.", "Pay."]),
        (["", "Pay."], ["m", "Pay."]),
    ],
)
def test_an_agent_without_a_name_is_known_by_where_its_instructions_differ(prompts, names):
    assert names_in(turns_of(*(call(prompt, user(prompt + "?"), says="a") for prompt in prompts))) == names


def test_fifty_agents_have_fifty_names():
    turns = turns_of(*(call(f"{OPENING}You are clerk {k}.", user("q"), says=f"a{k}") for k in range(50)))
    assert names_in(turns) == [f"You are clerk {k}." for k in range(50)]


def test_a_later_request_names_the_author_of_an_answer():
    quoted = user("a")._replace(author="writer")
    turns = turns_of(call("Write.", user("q"), says="a"), call("Judge.", user("q"), quoted, says="b"))
    assert names_in(turns) == ["writer", "Judge."]


def test_two_agents_with_one_name_keep_their_instructions():
    turns = turns_of(call("Write.", user("q"), says="a", name="bot"), call("Judge.", user("a"), says="b", name="bot"))
    assert [(turn.name, turn.text) for turn in turns if turn.role == "speaker"] == [
        ("bot", "Write."),
        ("bot", "Judge."),
    ]


def test_a_handoff_may_go_in_a_circle():
    calls, history = [], [user("q")]
    for number, (system, taker) in enumerate([("A.", "bo"), ("B.", "ann")] * 3):
        use = tool(f"transfer_to_{taker}", str(number))
        calls.append(call(system, *history, asks=[use]))
        history += told(use, "ok")
    handoffs = [(turn.speaker, turn.hands_to, turn.depth) for turn in turns_of(*calls) if turn.role == "tool"]
    assert handoffs == [*[("ann", "bo", 0), ("bo", "ann", 0)] * 2, ("ann", "bo", 0), ("bo", "", 0)]


@pytest.mark.parametrize(
    ("name", "taker", "hands_to"), [("escalate", "boss", "boss"), ("transfer_to_savings", "clerk", "")]
)
def test_a_tool_hands_over_only_if_another_agent_goes_on(name, taker, hands_to):
    use = tool(name)
    first = call("", user("q"), asks=[use], name="clerk")
    turns = turns_of(first, call("", user("q"), *told(use, "ok"), says="a", name=taker))
    assert [turn.hands_to for turn in turns if turn.role == "tool"] == [hands_to]


def test_agents_that_are_tools_stand_below_their_own_calls_and_above_the_results():
    oslo, rome = tool("search", "1", city="Oslo"), tool("search", "2", city="Rome")
    turns = turns_of(
        call("Plan.", user("q"), asks=[oslo, rome]),
        call("Search.", user("Rome"), says="sun"),
        call("Search.", user("Oslo"), says="rain"),
        call("Plan.", user("q"), *told(oslo, "rain"), *told(rome, "sun"), says="South"),
    )
    read = [(turn.depth, turn.text or turn.result) for _, turn in in_reading_order(turns) if turn.role != "speaker"]
    of_oslo = [(0, None), (1, "Oslo"), (1, "rain"), (0, "rain")]
    assert read == [(0, "q"), (0, None), *of_oslo, (0, None), (1, "Rome"), (1, "sun"), (0, "sun"), (0, "South")]
    assert {turn.speaker for turn in turns if turn.depth} == {"search"}


def test_an_agent_that_remembers_stands_below_each_of_its_calls():
    oslo, rome = tool("search", "1", city="Oslo"), tool("search", "2", city="Rome")
    turns = turns_of(
        call("Plan.", user("q"), asks=[oslo]),
        call("Search.", user("Oslo"), says="rain"),
        call("Plan.", user("q"), *told(oslo, "rain"), asks=[rome]),
        call("Search.", user("Oslo"), PromptPart("assistant", "rain"), user("Rome"), says="sun"),
    )
    assert [(turn.depth, turn.text) for turn in turns[-2:]] == [(1, "Rome"), (1, "sun")]


def test_an_agent_that_works_side_by_side_is_not_inside_the_tool_of_another():
    use = tool("find", order="A")
    turns = turns_of(
        call("Pay.", user("About order A, please"), asks=[use]),
        call("Judge.", user("About order A, please"), says="fine"),
        call("Pay.", user("About order A, please"), *told(use, "a kettle"), says="paid"),
    )
    assert {turn.depth for turn in turns} == {0}


def ask(url, text="q", **system):
    messages = [{"role": "system", "content": "Help.", **system}, {"role": "user", "content": text}]
    body = {"model": "gpt-4o", "messages": messages}
    return httpx.post(f"{url}/chat/completions", json=body, trust_env=False).json()["choices"][0]["message"]["content"]


@pytest.fixture
def endpoint():
    with ScriptedEndpoint("a") as endpoint:
        yield endpoint


@hx.tool(approve=True)
def refund(amount):
    if amount < 0:
        raise ValueError("private words")
    return "paid"


def test_a_block_names_the_calls_of_its_threads_and_tasks(lab, endpoint):
    @hx.node
    def work(url):
        with ThreadPoolExecutor(1) as pool:
            with hx.speaker("job"):
                pool.submit(ask, url).result()
            pool.submit(ask, url).result()
        with hx.speaker("outer"):
            with hx.speaker("thread"):
                (thread := threading.Thread(target=ask, args=(url,))).start()
            thread.join()
            asyncio.run(asyncio.to_thread(ask, url, name="overruled"))
        ask(url, name="requested")

    with hx.speaker("notebook"):
        result(run := start(lab, work, url=endpoint.url))
    assert [call.speaker for call in run.calls] == ["job", None, "thread", "outer", "requested"]


@pytest.mark.parametrize("name", ["", " ", None, 3])
def test_a_name_is_a_text(name):
    with pytest.raises(SchemaError, match="takes a name"), hx.speaker(name):
        pass


@pytest.mark.filterwarnings("ignore:node .work. made the same requests")
def test_a_call_under_another_name_is_replayed(lab, endpoint):
    @hx.node
    def work(url, name="old"):
        with hx.speaker(name):
            return ask(url)

    result(run := start(lab, work, url=endpoint.url))
    run.set_params("work", {"name": "new"}).wait(30)
    result(run)
    assert [(call.speaker, call.replayed) for call in run.calls] == [("old", False), ("new", True)]


def test_a_name_is_one_line_of_text_without_secrets(lab, endpoint, monkeypatch):
    monkeypatch.setenv("SHOP_API_KEY", secret := "c0ffee" * 4)

    @hx.node
    def work(url):
        with hx.speaker(f"<b>x</b>\n\x1b[31m{secret}{'y' * 99}"):
            return ask(url), refund(1)

    run = start(lab, work, url=endpoint.url)
    proposal = request(lab)
    assert proposal.speaker == run.calls[0].speaker == f"<b>x</b> <hidden>{'y' * 42}…"
    state = proposal.run_state
    assert "<b>x" not in card_pictures(state, state.proposals[proposal.id], css_class="")["text/html"]


def test_the_heading_of_one_agents_calls_in_several_nodes_names_only_the_agent(lab):
    def work(url):
        with hx.speaker("billing"):
            ask(url)
        return refund(1)

    with ScriptedEndpoint(in_turn(ToolCall("refund", {"amount": 1}))) as model:
        start(lab, hx.NodeSpec("one", work), hx.NodeSpec("two", work), url=model.url)
        calls = list(requests(lab, 2))
        records = [call.run_state.proposals[call.id] for call in calls]
        assert heading_of(records) == "agent billing wants to call refund, 2 times"


def test_a_request_names_the_agent_whose_model_has_asked_and_a_members_name_decides_nothing(lab):
    @hx.node(each="names")
    def work(name, url):
        with hx.speaker(name):
            ask(url)
        return refund(1)

    with ScriptedEndpoint(in_turn(ToolCall("refund", {"amount": 1}))) as model:
        run = start(lab, work, names=[ME, "billing"], url=model.url)
        first, second = sorted(requests(lab, 2), key=lambda each: each.step.item)
        assert (first.speaker, first.step.speaker, second.speaker) == (ME, ME, "billing")
        assert f"by agent {ME} in work" in repr(first)
        state = second.run_state
        records = [state.proposals[each.id] for each in (first, second)]
        assert heading_of(records) == f"agents {ME} and billing in work want to call refund, 2 times"
        assert calls_data(state, records[1:], ME)["caller"] == "agent billing in work"
        (notice,) = notices(state, state.at)
        assert re.match(rf"agent ({ME}|billing) in work proposes: call refund", as_message(notice.body)[1])
        assert voted_on(records[0]) == voted_on(replace(records[0], call=replace(records[0].call, speaker="")))
        for each in (first, second):
            each.vote(ME, "approve")
        assert result(run) == ["paid", "paid"]


@pytest.mark.parametrize("name", ["agent", "Agent"])
def test_an_agent_that_is_named_agent_is_not_called_so_twice(name):
    assert caller_in("solve", [name, name]) == "the agent in solve"


def test_a_screen_gets_the_result_of_a_tool_after_the_turns_inside_it(lab, endpoint):
    @hx.tool(read_only=True)
    def expert(url):
        return ask(url)

    @hx.node
    def work(url):
        return expert(url)

    result(run := start(lab, work, url=endpoint.url))
    page = ConversationPage(run.view.state, ME, {})
    turns = [page.turns[id_] for id_ in page.thread(run.conversation("work"), "t")["first"]]
    assert [(turn["role"], turn["result"]) for turn in turns if not turn["depth"]] == [("tool", None), ("result", "a")]
    assert turns[-1]["role"] == "result"


def test_spans_have_the_agents_name_and_no_text(lab, endpoint):
    @hx.node
    def work(url):
        with hx.speaker("billing"):
            ask(url)
            with pytest.raises(ValueError, match="private"):
                refund(-1)

    run = start(lab, work, url=endpoint.url)
    request(lab).vote(ME, "approve")
    result(run)
    kept, provider = InMemorySpanExporter(), TracerProvider()
    provider.add_span_processor(SimpleSpanProcessor(kept))
    run.trace(provider)()
    spans = {span.name: span for span in kept.get_finished_spans() if "gen_ai.agent.name" in span.attributes}
    names = {name: span.attributes["gen_ai.agent.name"] for name, span in spans.items()}
    assert names == {"chat gpt-4o": "billing", "execute_tool refund": "billing"}
    assert spans["execute_tool refund"].attributes["error.type"] == "ValueError"
    assert "private" not in spans["execute_tool refund"].to_json()


@pytest.mark.parametrize(("argument", "names"), [("who", ["Look up.", "Pay."]), ("member_id", ["orders", "billing"])])
def test_no_agent_is_named_after_a_tool_that_several_share(argument, names):
    first = tool("delegate", "1", task="Find order A", **{argument: "orders"})
    second = tool("delegate", "2", task="Refund order A", **{argument: "billing"})
    turns = turns_of(
        call("Lead.", user("q"), asks=[first, second]),
        call("Look up.", user("Find order A"), says="found"),
        call("Pay.", user("Refund order A"), says="paid"),
    )
    assert list(dict.fromkeys(turn.speaker for turn in turns if turn.depth)) == names


def test_a_replayed_call_shows_what_it_first_cost_and_is_not_billed():
    receipt = CallReceipt("", "m", price=Fraction(15, 100), replayed=True)
    transcript = Transcript()
    for index, name in enumerate(("researcher", "billing")):
        step = RecordedStep(node="n", item=None, kind="model", name="m", arguments={}, speaker=name, replayed=True)
        transcript.add_call(index, step, receipt, call(name, user(name), says="Done.")[1])
    assert transcript.turns[0].notes[-1] == "1 replayed call · $0.15"
    assert [turn.cost for turn in transcript.turns if turn.role == "model"] == [0.15, 0.15]
    assert (transcript.totals.cost, receipt.cost) == (Fraction(30, 100), 0)
