"""Calls of language models on screens, in a terminal and as spans: what was asked, what came back, what it cost."""

from __future__ import annotations

import csv
import datetime
import io
import json
from collections.abc import Iterator
from fractions import Fraction
from pathlib import Path
from typing import Any

import httpx
import pytest

import hexdag_lab as hx
from hexdag_lab.cli.main import main
from hexdag_lab.core.machine.explain.story import sentence
from hexdag_lab.core.machine.model_calls.ledger import CallEntry
from hexdag_lab.core.runs.model_calls import CallReceipt, CallSource, CallText
from hexdag_lab.core.runs.value import ValueRef
from hexdag_lab.runtime.publish.call_list import CallList
from hexdag_lab.testing.endpoint import Misbehaviour, ScriptedEndpoint, ToolCall
from hexdag_lab.views.model import calls as model
from hexdag_lab.views.model.calls import CallsAsked, call_page, call_text, excerpt_of
from hexdag_lab.views.model.decision import decision
from hexdag_lab.views.render import terminal
from hexdag_lab.views.render.svg import run_svg
from hexdag_lab.views.session.run_parts import CallsPart
from hexdag_lab.views.session.run_screen import RunScreen
from hexdag_lab.worker.context import Note
from tests.runtime.kit import open_gate, pass_gate, until

PRICES = hx.Models(prices={"small": (0, 10_000), "large": (0, 30_000)})  #: a cent for a token, and three
ANSWER = "<b>said</b> "  #: three tokens

# -- a list, from receipts


def listed(*receipts: dict[str, Any], messages: Any = (), reads: list[ValueRef] | None = None) -> CallList:
    response = json.dumps({"choices": [{"message": {"content": ANSWER}}]})
    batch = [["/chat/completions", json.dumps({"messages": list(messages)}), 200, "application/json", response]]

    def read(kept: ValueRef) -> Any:
        if reads is not None:
            reads.append(kept)
        return batch

    def entry(number: int, fields: dict[str, Any]) -> CallEntry:
        receipt = CallReceipt(f"c{number}", "small", text=CallText(ValueRef("json", 1, f"{number:064}")), **fields)
        return CallEntry(number, 0.0, 1, CallSource("read", item=number), receipt)

    return CallList(lambda: [entry(*each) for each in enumerate(receipts)], read)


def test_a_page_of_many_calls_reads_only_its_own_texts():
    reads: list[ValueRef] = []
    calls = listed(*[{}] * 9_999, {"error": "HTTP 429"}, reads=reads)
    page = call_page("run", calls, CallsAsked(10**9), excerpt_of)
    assert (page["first"], page["total"], len(page["rows"]), len(reads)) == (9_980, 10_000, 20, 20)
    failed = call_page("run", calls, CallsAsked(only_failed=True), excerpt_of)
    assert [(row["caller"], row["fault"]) for row in failed["rows"]] == [("read[9999]", "HTTP 429")]


def test_replayed_calls_upper_bounds_and_unknown_prices_are_marked():
    cent = Fraction(1, 100)
    calls = listed({"price": cent}, {"price": cent, "replayed": True}, {"price": cent, "is_estimate": True}, {})
    page = call_page("run", calls, CallsAsked(), excerpt_of)
    assert [row["money"] for row in page["rows"]] == ["$0.01", "replayed", "at most $0.01", "price unknown"]
    assert page["summary"].startswith("3 calls (+1 replayed) · at most $0.02 + unknown")
    assert "hx.Models(prices={'small': " in page["advice"]


@pytest.mark.parametrize("lengths", [[5_000_000], [10, 5_000_000, 10], [10_000] * 500])
def test_a_huge_prompt_is_sent_with_its_beginning_and_its_end(lengths):
    messages = [{"role": "user", "content": f"<{'x' * length}>"} for length in lengths]
    text = call_text(listed({}, messages=messages)[0])
    assert model.MAX_PROMPT * 0.9 < len(json.dumps(text)) < model.MAX_PROMPT * 1.1
    assert (text["messages"][0]["text"][:2], text["messages"][-1]["text"][-2:]) == ("<x", "x>")
    assert "omitted" in json.dumps(text)


# -- a run


def ask(url: str, prompt: str, name: str = "small") -> Any:
    body = {"model": name, "max_tokens": 5, "messages": [{"role": "user", "content": prompt}]}
    with httpx.Client(verify=False) as client:  # to load the certificates takes longer than the test
        return client.post(f"{url}/chat/completions", json=body).json()["choices"][0]["message"]["content"]


def papers() -> Any:
    return {"first": "secret 1", datetime.date(2026, 1, 2): "secret 2", "k" * 500: "secret 3"}


@hx.node(each="papers", concurrency=1)
def read(paper: str, url: str, name: str = "small") -> str:
    return ask(url, f"Read {paper}", name)


def summary(read: Any, url: str) -> str:
    return ask(url, "Look it up")


def reply(prompt: str) -> Any:
    if "refuse" in prompt:
        return Misbehaviour(400, b'{"error": {"message": "secret complaint"}}')
    if "Keep it sound" in prompt:
        return {"reason": "fine", "decision": "approve"}
    return ToolCall("search", {"q": "abc"}) if "Look it up" in prompt else ANSWER


@pytest.fixture(scope="module")
def url() -> Iterator[str]:
    with ScriptedEndpoint(reply) as endpoint:
        yield endpoint.url


@pytest.fixture
def lab_options() -> dict[str, object]:
    return {"models": PRICES}


def finished(lab: hx.Lab, url: str, *nodes: Any, **options: Any) -> hx.Run:
    run = lab.start(hx.Dag.of(*(nodes or (papers, read, summary))), inputs={"url": url}, **options)
    run.wait(60)
    return run


def screen_of(run: hx.Run, node: str = "", viewer: str = "dana", sent: list[Any] | None = None) -> RunScreen:
    screen = RunScreen(run, viewer, [].append if sent is None else sent.append)
    screen.node = node
    return screen


def opened(screen: RunScreen, kind: str, index: int = 0) -> Any:
    page = screen.parts()["calls"][kind]
    screen.calls.ask([page["name"], 0, page["rows"][index]["id"], False])
    return screen.parts()["call_texts"][page["rows"][index]["id"]]


def test_the_header_and_the_boxes_have_calls_and_dollars(lab, url):
    run, sent = finished(lab, url, budget=2), []
    assert screen_of(run, sent=sent).parts()["run"]["spent"] == "4 calls · $0.12 of $2.00"
    assert sent[-1]["calls"] == {"read": ("3 calls", "$0.09"), "summary": ("1 call", "$0.03")}
    assert "3 of 3 · $0.09" in run_svg(run.state)
    console = terminal.SafeConsole(out := io.StringIO())
    console.print(terminal.run(run.state, width=80))
    assert "4 calls · $0.12 of $2.00" in out.getvalue()
    assert "1 call · $0.03" in out.getvalue()


def test_a_budget_stays_a_plain_number_if_a_node_declares_a_cost(lab, url):
    run = finished(lab, url, hx.node(cost=1)(papers), read, budget=2)
    assert screen_of(run).parts()["run"]["spent"] == "3 calls · $0.09 · 1.09 of 2 spent"


def test_a_second_click_shows_the_prompt_the_answer_and_the_tool_calls(lab, url):
    run = finished(lab, url)
    text = opened(screen_of(run, "read"), "node", 1)
    assert (text["messages"], text["answer"]) == ([{"role": "user", "text": "Read secret 2"}], ANSWER)
    (tool,) = opened(screen_of(run, "summary"), "node")["tools"]
    assert (tool["role"], json.loads(tool["text"])) == ("search", {"q": "abc"})


def test_the_widget_lists_the_calls_of_a_node_or_of_the_whole_run(lab, url):
    shown: dict[str, Any] = {}
    part = CallsPart(lab, finished(lab, url), lambda message: shown.update(message.get("parts", {})))
    part.receive({"t": "hello"})
    part.receive({"t": "go", "node": "read", "calls": ("run", 0, "", False)})
    until(lambda: "node" in shown.get("calls", {}))
    assert {kind: page["total"] for kind, page in shown["calls"].items()} == {"run": 4, "node": 3}
    part.receive({"t": "go", "node": "raed"})
    until(lambda: "has no node 'raed'" in shown["notice"])
    part.stop()


def test_a_node_below_one_without_previews_shows_only_figures(lab, url):
    screen = screen_of(finished(lab, url, hx.node(preview=False)(papers), read), "read")
    assert opened(screen, "node")["why_none"] == "papers has preview=False"
    assert [row["excerpt"] for row in screen.parts()["calls"]["node"]["rows"]] == [""] * 3


@pytest.mark.slow
def test_what_is_saved_or_sent_elsewhere_has_no_text(lab, url, tmp_path):
    from opentelemetry.sdk.trace import TracerProvider
    from opentelemetry.sdk.trace.export import SimpleSpanProcessor
    from opentelemetry.sdk.trace.export.in_memory_span_exporter import InMemorySpanExporter

    def quiet(url: str) -> None:
        ask(url, "secret")
        with pytest.raises(KeyError):
            ask(url, "refuse")

    run, provider, exporter = finished(lab, url, quiet), TracerProvider(), InMemorySpanExporter()
    provider.add_span_processor(SimpleSpanProcessor(exporter))
    run.trace(provider)
    spans = {span.name: span for span in reversed(exporter.get_finished_spans())}
    answered, failed = (span for span in exporter.get_finished_spans() if span.name == "chat small")
    assert answered.parent.span_id == spans["node quiet"].context.span_id
    assert (answered.attributes["gen_ai.usage.output_tokens"], answered.attributes["hexdag.cost"]) == (3, 0.03)
    assert failed.attributes["error.type"] == "HTTP 400"
    cell = str(run.calls._repr_mimebundle_())
    assert "2 calls · $0.03" in cell
    for saved in (cell, answered.to_json(), failed.to_json()):
        assert "secret" not in saved
        assert "said" not in saved
    assert "secret complaint" not in run.report(tmp_path / "run.html").read_text()


@pytest.mark.parametrize(("viewer", "preview", "shown"), [("dana", None, 1), ("dana", False, 0), ("bot", None, 0)])
def test_a_streamed_answer_shows_to_people_while_it_comes(lab, tmp_path, viewer, preview, shown):
    def slow(papers: Any, url: str) -> str:
        return ask(url, "Take your time")

    with ScriptedEndpoint(lambda prompt: pass_gate(str(tmp_path / "gate")) or ANSWER) as endpoint:
        lab.add_agent(hx.LLMAgent("bot", model="small", url=endpoint.url))
        run = lab.start(hx.Dag.of(hx.node(preview=preview)(papers), slow), inputs={"url": endpoint.url})
        until(lambda: endpoint.asked and run.state.ledger.open)
        run.feed.log.add_answer(Note(0.0, "slow", 1, "so far", call=next(iter(run.state.ledger.open))))
        screen = screen_of(run, "slow", viewer)
        under_way = screen.parts()["calls_under_way"]
        open_gate(tmp_path / "gate")
        assert (under_way["count"], [each["text"] for each in under_way["answers"]]) == (1, ["so far"] * shown)
        run.wait(60)
    assert screen.parts()["calls_under_way"] == {"count": 0, "answers": []}


@pytest.mark.slow
def test_the_call_of_a_voter_is_listed_and_keeps_its_ballot_sealed(url):
    policy = hx.Majority(sealed=True) & hx.Unanimous()
    with hx.Lab(pool="inline", store="memory://", owner="dana", models=PRICES, policy=policy) as lab:
        lab.add_agent(hx.HumanAgent("marie"))
        lab.add_agent(hx.LLMAgent("critic", model="small", url=url, goal="Keep it sound."))
        run = finished(lab, url, papers, read)
        proposal = run.set_params("read", {"name": "large"})
        until(lambda: len(run.calls) == 4)
        screen = screen_of(run, viewer="marie")
        screen.calls.ask(["run", 0, "", False])
        assert screen.parts()["calls"]["run"]["rows"][3]["caller"] == "critic"
        assert "sealed" in opened(screen, "run", 3)["why_none"]
        assert screen.parts()["calls"]["run"]["rows"][3]["excerpt"] == ""
        proposal.vote("marie", "reject")
        assert "approve" in str(opened(screen, "run", 3))


# -- money


def test_a_budget_is_asked_for_in_dollars(lab, url):
    run = lab.start(hx.Dag.of(papers, read), inputs={"url": url}, budget=0.1)
    until(lambda: run.proposals)
    (asked,) = run.proposals.values()
    assert asked.reason.startswith("the budget of $0.10 leaves no room for what is left: raise it by $0.0")
    assert asked.summary.startswith("the budget raised by $0.0")
    until(lambda: "budget of $0.10 lacks $0.0" in str(run.why("read")))
    facts = decision(run.state, run.state.proposals[asked.id], 0.0)["facts"]
    assert "a call of read may cost $0.05" in [fact["text"] for fact in facts]
    asked.vote("dana", "approve")
    run.wait(60)
    told = "\n".join(sentence(event, proposals=run.state.proposals) for event in run.events())
    assert "its budget lacks $0.0" in told
    assert "the budget is $0.1" in told


def test_the_header_says_that_a_limit_does_not_hold_without_a_price(lab, url):
    @hx.node
    def ask(url):
        httpx.post(f"{url}/chat/completions", json={"model": "unheard-of", "messages": []})

    run = finished(lab, url, ask, budget=1)
    assert model.money_line(run.state).endswith("price unknown, so not limited to $1.00")


@pytest.mark.slow
def test_a_diff_has_the_change_in_dollars_once_both_sides_are_known(lab, url):
    run = finished(lab, url)
    run.set_params("read", {"name": "large"})
    run.wait(60)
    assert run.calls[-1].replayed
    assert model.money_line(run.state) == "7 calls (+1 replayed) · $0.39"
    assert run.diff(1, 2).cost == run.compare(1, 2).cost == (0.12, 0.30)
    assert str(run.compare(1, 2)).endswith("one pass costs $0.12 -> $0.30 (+$0.18)")
    run.set_params("read", {"name": "unheard-of"})
    run.wait(60)
    assert run.diff(2, 3).cost is None
    run.set_params("read", {"name": "small", "url": "not an address"})
    with pytest.raises(hx.RunFailed):
        run.wait(60)
    assert run.diff(1, 4).cost is None


def test_a_card_estimates_the_calls_of_its_proposal_and_rejects_nothing(url):
    with hx.Lab(pool="inline", store="memory://", owner="dana", models=PRICES, policy=hx.Unanimous()) as lab:
        lab.add_agent(hx.HumanAgent("marie"))
        run = finished(lab, url, budget=0.2)

        def estimate(proposal: Any) -> tuple[str, str]:
            assert proposal.state == "OPEN"
            facts = decision(run.state, run.state.proposals[proposal.id], 0.0)["facts"]
            return next((fact["text"], fact["tone"]) for fact in facts if fact["label"] == "Calls of models")

        changed = "about $0.12 for 4 calls; unchanged requests are replayed for free; $0.08 is left"
        assert estimate(run.set_params("read", {"name": "large"})) == (changed, "warn")
        twin = run.dag.add_node(run.dag.nodes["summary"].but(name="again"))
        assert estimate(run.propose(twin, reason="once more")) == ("about $0.03 for 1 call; $0.08 is left", "")
        untried = run.dag.add_node(hx.node(name="other")(lambda read: 1))
        assert estimate(run.propose(untried, reason="new"))[0].startswith("not known for 1 node")


def test_a_card_says_in_plain_words_that_a_voter_has_no_money(url):
    with hx.Lab(pool="inline", store="memory://", owner="dana", models=PRICES, policy=hx.Majority()) as lab:
        lab.add_agent(hx.HumanAgent("marie"))
        lab.add_agent(hx.LLMAgent("critic", url=url, model="large", goal="Keep it sound"))
        run = finished(lab, url, budget=0.2)
        proposal = run.set_params("read", {"name": "large"})
        [ballot] = until(lambda: decision(run.state, run.state.proposals[proposal.id], 0.0)["ballots"])
        assert ballot["choice"] == "absent"
        assert ballot["reason"].startswith("the run's budget has 0.08 left")


# -- the terminal


@pytest.mark.slow
def test_a_command_lists_shows_and_exports_calls(url, tmp_path, capsys):
    store = f"sqlite:///{tmp_path}/lab.db"
    with hx.Lab(pool="inline", store=store, models=PRICES) as lab:
        run = finished(lab, url).id

    def calls(*words: Any, code: int = 0) -> str:
        assert main(["calls", run, "--store", store, *map(str, words)]) == code
        return "".join(capsys.readouterr())

    assert "4 calls · $0.12" in calls()
    assert "│ Read secret 2" in calls("--show", 1)
    assert [each["number"] for each in json.loads(calls("--node", "summary", "--json"))] == [3]
    assert "secret" not in calls() + calls("--json") + calls("--show", 1, "--json")
    calls("--item", "first", "--export", tmp_path / "calls.jsonl")
    assert json.loads((tmp_path / "calls.jsonl").read_text())["answer"] == ANSWER
    calls("--export", tmp_path / "calls.csv")
    rows = list(csv.DictReader(Path(tmp_path, "calls.csv").read_text("utf-8").splitlines()))
    assert rows[0]["number"] == "0"
    assert "only for a CSV file" in calls("--export", tmp_path / "excel.jsonl", "--excel", code=2)
    calls("--export", tmp_path / "excel.csv", "--excel")
    assert (tmp_path / "excel.csv").read_bytes().startswith(b"\xef\xbb\xbfnumber,")
    assert json.loads(rows[3]["tool_calls"]) == [{"name": "search", "arguments": {"q": "abc"}}]
    assert "exists already" in calls("--export", tmp_path / "calls.csv", code=2)
    assert "no node 'raed'" in calls("--node", "raed", code=2)
    assert "none with the number 4" in calls("--show", 4, code=2)
