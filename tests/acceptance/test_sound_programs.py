"""Ordinary programs that a stricter default could easily break, or make ask a needless question."""

import base64
import json
import random
import runpy
import threading
import time
from contextlib import suppress
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path

import pytest

import hexdag_lab as hx
from hexdag_lab.testing.endpoint import ToolCall
from tests.agents.conftest import NEEDS_MODELS
from tests.agents.llm.computing.kit import COMPUTES, add_analyst, python, sales_of
from tests.runtime.kit import until

pytestmark = [pytest.mark.slow, pytest.mark.filterwarnings("ignore::UserWarning")]
PATIENCE = 60
NO = "the parcel was delivered"


@pytest.fixture(autouse=True)
def folder(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)


def computes(test):
    for mark in COMPUTES:
        test = mark(test)
    return test


def book(line):
    with Path("book.txt").open("a") as file:
        print(line, file=file)
    return "done"


def booked():
    return Path("book.txt").read_text().split()


def stored_bytes():
    return b"\n".join(path.read_bytes() for path in Path(".hexdag").rglob("*") if path.is_file())


# -- actions


@NEEDS_MODELS
def test_code_and_agents_that_read_a_rejection_go_on(lab, serve):
    @hx.tool(approve=True)
    def refund(order: str) -> str:
        return "paid"

    def ask(url, messages, **options):
        from openai import OpenAI

        completions = OpenAI(base_url=url, api_key="none").chat.completions
        return completions.create(model="scripted", messages=messages, **options).choices[0].message

    def plain_code():
        return "declined" if isinstance(refund("A-1"), hx.Rejected) else "paid"

    def text_agent(text_url):
        messages = [{"role": "user", "content": "Settle B-2."}]
        while (order := ask(text_url, messages).content) != "declined":
            messages.append({"role": "user", "content": f"Observation: {refund(order)}"})
        return order

    def agent_with_another_name(tools_url):
        messages = [{"role": "user", "content": "Settle C-3."}]
        tools = [{"type": "function", "function": {"name": "settle", "parameters": {"type": "object"}}}]
        while (message := ask(tools_url, messages, tools=tools)).tool_calls:
            (call,) = message.tool_calls
            result = refund(**json.loads(call.function.arguments))
            messages += [message, {"role": "tool", "tool_call_id": call.id, "content": result}]
        return message.content

    text = serve(lambda prompt: "declined" if NO in prompt else "B-2")
    tools = serve(lambda prompt: "declined" if NO in prompt else ToolCall("settle", {"order": "C-3"}))
    dag = hx.Dag.of(plain_code, text_agent, agent_with_another_name)
    run = lab.start(dag, inputs={"text_url": text.url, "tools_url": tools.url})
    while calls := run.wait_for_inbox(PATIENCE):
        for call in calls:
            call.vote("dana", "reject", reason=NO)
    assert (list(run.wait(PATIENCE).values()), len(run.actions)) == (["declined"] * 3, 0)


def test_a_longer_timeout_replays_the_finished_actions_unasked(lab):
    script = Path("job.py")
    source = """
import hexdag_lab as hx
TIMEOUT = {}
@hx.tool
def refund(order: str) -> str:
    if order == "C-3" and TIMEOUT < 30:
        raise ValueError("this bank wants a timeout of at least 30 s")
    with open("book.txt", "a") as file:
        print(order, file=file)
    return "paid"
def settle():
    return [refund(order) for order in ("A-1", "B-2", "C-3")]
"""
    script.write_text(source.format(5))
    settle = runpy.run_path(str(script))["settle"]
    run = lab.start(hx.Dag.of(settle))
    with pytest.raises(hx.RunFailed, match="timeout"):
        run.wait(PATIENCE)
    settle.__globals__["TIMEOUT"] = 30
    run.reload(settle).wait(PATIENCE)
    assert run.wait_for_inbox(PATIENCE) == []
    assert booked() == ["A-1", "B-2", "C-3"]


def test_a_nightly_job_handles_new_tickets_unasked_after_a_failed_night():
    @hx.tool
    def refund(order: str) -> str:
        return book(order)

    def tickets(shop):
        return json.loads(Path(f"{shop}.json").read_text())

    @hx.node(each="tickets", concurrency=1)
    def solve(order):
        if not order:
            raise ValueError("a ticket without an order")
        return refund(order)

    def night(open_tickets):
        Path("berlin.json").write_text(json.dumps(open_tickets))
        with hx.Lab(pool="inline") as lab:
            run = lab.start(hx.Dag.of(tickets, solve), inputs={"shop": "berlin"})
            return run.wait_for_inbox(PATIENCE), run.status

    assert night({"T1": "A-1", "T2": ""}) == ([], "FAILED")
    assert night({"T3": "C-3", "T4": "D-4"}) == ([], "SUCCEEDED")
    assert booked() == ["A-1", "C-3", "D-4"]


@pytest.mark.filterwarnings("ignore::hexdag_lab.StaleWarning")
def test_a_rerun_takes_one_vote_keeps_a_result_set_by_hand_and_mails_nothing_again(lab):
    load = hx.NodeSpec("load", lambda: [3, 1, 2])
    total = hx.NodeSpec("total", lambda load: sum(load))
    forecast = hx.NodeSpec("forecast", lambda load: max(load))
    announce = hx.NodeSpec("announce", lambda load: book("mail"), effects=True)
    lab.add_agent(hx.HumanAgent("marie"))
    run = lab.start(hx.Dag.of(load, total, forecast, announce), policy="pair")
    run.wait(PATIENCE)
    for propose in (lambda: run.set_result("forecast", 99), lambda: run.rerun("load")):
        proposal = propose()
        proposal.vote("marie", "approve")
        proposal.wait(PATIENCE)
        results = run.wait(PATIENCE)
    assert (results["total"], results["forecast"], booked(), run.inbox()) == (6, 99, ["mail"], [])


def test_a_script_ends_although_nobody_answers_a_suggestion(monkeypatch):
    def total(load):
        while not Path("go").exists():
            time.sleep(0.01)
        return sum(load)

    def suggest(event, context):
        is_loaded = event.kind == "NodeSucceeded" and event.node == "load"
        return context.change().add_node(hx.NodeSpec("most", lambda load: max(load))) if is_loaded else None

    with hx.Lab(pool="inline") as lab:
        lab.add_agent(hx.Agent("scout", role="executor", on_event=suggest))
        run = lab.start(hx.Dag.of(hx.NodeSpec("load", lambda: [3, 1, 2]), total), run_id="night")
        until(run.inbox)
        Path("go").touch()
        assert len(run.wait_for_inbox(PATIENCE)) == 1
    now = time.time
    monkeypatch.setattr(time, "time", lambda: now() + 3600)
    with hx.Lab(pool="inline") as lab:
        assert lab.attach("night").wait(PATIENCE) == {"load": [3, 1, 2], "total": 6}


# -- code and globals


def test_code_without_a_text_of_its_own_runs_and_the_text_around_it_is_not_stored():
    password = "plum-" + "orchard-4417"
    Path("job.py").write_text(f"""
from typing import NamedTuple
def scalers():
    password = "{password}"
    class Pair(NamedTuple):
        half: object
        twice: object
    return Pair(lambda x: x / 2, lambda x: x * 2) if password else None
def use(scalers):
    return scalers.half(8), scalers.twice(8)
exec("def seven():\\n    return 7")
one, two = lambda: 1, lambda: 2
""")
    job = runpy.run_path("job.py")
    names = ("one", "two", "seven", "use", "scalers")
    with hx.Lab(pool="inline") as lab:
        results = lab.start(hx.Dag.of(*(hx.NodeSpec(name, job[name]) for name in names))).wait(PATIENCE)
        assert [results[name] for name in names[:4]] == [1, 2, 7, (4, 16)]
    assert password.encode() not in stored_bytes()


def test_the_items_of_a_map_share_a_login_and_draw_their_own_numbers(pool):
    logins = Path("book.txt").resolve()

    class Shop:
        token = None

        def login(self):
            if self.token is None:
                with logins.open("a") as file:
                    print("login", file=file)
                self.token = "t"

    shop = Shop()

    @hx.node(each="customers", concurrency=4)
    def voucher(customer):
        shop.login()
        return random.random()

    with hx.Lab(pool=pool, store="memory://") as lab:
        runs = [lab.start(hx.Dag.of(voucher), inputs={"customers": list(range(60))}) for _ in range(2)]
        codes = {code for run in runs for code in run.wait(PATIENCE)["voucher"]}
    assert len(codes) == 120
    assert len(booked()) <= 2 * 4


# -- models


@NEEDS_MODELS
def test_a_server_that_knows_no_streams_gets_each_question_once(lab):
    replies = ["Paris", "Rome", "one too many"]

    class Mock(BaseHTTPRequestHandler):
        def do_POST(self):
            self.rfile.read(int(self.headers["Content-Length"]))
            choice = {"index": 0, "finish_reason": "stop", "message": {"role": "assistant", "content": replies.pop(0)}}
            usage = {"prompt_tokens": 100, "completion_tokens": 5, "total_tokens": 105}
            reply = {"id": "1", "object": "chat.completion", "created": 0, "model": "mock"}
            data = json.dumps(reply | {"choices": [choice], "usage": usage}).encode()
            self.send_response(200)
            self.send_header("Content-Type", "application/json")
            self.send_header("Content-Length", str(len(data)))
            self.end_headers()
            self.wfile.write(data)

    france = hx.task("guide", "What is the capital of France?", name="france")
    italy = hx.task("guide", "And of Italy?", name="italy").after("france")
    with ThreadingHTTPServer(("127.0.0.1", 0), Mock) as server:
        threading.Thread(target=server.serve_forever, daemon=True).start()
        url = f"http://127.0.0.1:{server.server_port}/v1"
        lab.add_agent(hx.LLMAgent("guide", model="mock", url=url, does="Knows capitals"))
        run = lab.start(hx.Dag.of(france, italy))
        results = run.wait(PATIENCE)
        server.shutdown()
    assert (results, replies) == ({"france": "Paris", "italy": "Rome"}, ["one too many"])
    assert sum(call.output_tokens for call in run.calls) == 10


@NEEDS_MODELS
def test_a_note_during_a_call_is_billed_as_it_was_used_and_its_recording_plays(serve):
    note = "In euros, please"
    thinking, noted = threading.Event(), threading.Event()

    def buyer(prompt):
        if note in prompt:
            return "8,000 euros"
        thinking.set()
        noted.wait(PATIENCE)
        return "$9,000"

    url = serve(buyer).url

    def start(lab, **tape):
        lab.add_agent(hx.LLMAgent("buyer", model="gpt-4o", url=url, does="Finds prices", **tape))
        return lab.start(hx.Dag.of(hx.task("buyer", "Find the Aero's price.", name="price")))

    with hx.Lab(pool="inline", store="memory://") as lab:
        run = start(lab, record="tape.jsonl")
        assert thinking.wait(PATIENCE)
        run.steer("price", note).wait(PATIENCE)
        noted.set()
        assert run.wait(PATIENCE)["price"] == "8,000 euros"
        assert sum(call.output_tokens for call in run.calls) <= 100
    with hx.Lab(pool="inline", store="memory://") as lab:
        run = start(lab, rehearse="tape.jsonl")
        run.wait(PATIENCE)  # the rehearsal is quicker than the note
        run.steer("price", note).wait(PATIENCE)
        assert run.wait(PATIENCE)["price"] == "8,000 euros"


@computes
def test_a_plan_that_only_quotes_a_small_input_takes_one_call_and_new_data_none(lab, serve):
    task = {"title": "Count", "task": "How many units has the north sold?"}
    step = {"do": "add analyst", "name": "new1", "params": task, "after": ["sales"]}
    planner = serve({"reason": "one sum", "steps": [step]})
    lab.add_agent(hx.LLMAgent("planner", model="scripted", url=planner.url, plans=True, votes=False))
    code = "def count(sales):\n    return int(sales[sales.region == 'north'].units.sum())"
    analyst = add_analyst(lab, serve, python(code), "That is it.", votes=False)
    run = lab.start(goal="Count this region's units", inputs={"sales": sales_of(6, 1), "region": "north"})
    (plan,) = run.wait_for_inbox(PATIENCE)
    plan.vote("dana", "approve")
    assert run.wait(PATIENCE)["count"] == 6
    assert run.fork(inputs={"sales": sales_of(9, 1)}).wait(PATIENCE)["count"] == 9
    assert (len(planner.asked), len(analyst.asked)) == (1, 2)


@computes
def test_a_column_of_a_few_repeated_passwords_reaches_no_model(lab, serve):
    import pandas as pd

    routers = pd.DataFrame({"site": range(200), "password": ["sunflower", "marmalade"] * 100})
    analyst = add_analyst(lab, serve, "I cannot tell.")
    with suppress(hx.HexdagError):  # a refusal is right too
        lab.start(goal="How many routers are there?", inputs={"routers": routers}).wait(PATIENCE)
    sent = str([request.body for request in analyst.asked])
    assert ("sunflower" in sent, "marmalade" in sent) == (False, False)


@computes
def test_the_scratch_files_of_an_answer_reach_neither_the_store_nor_a_report(serve):
    person = b"Zebulon Quaintance"
    rows = [f"person {number},100" for number in range(2500)]
    rows[1250] = f"{person.decode()},100"
    Path("payroll.csv").write_text("\n".join(["name,salary", *rows]))
    code = """
def answer(payroll):
    chunks = list(pd.read_csv(payroll, chunksize=100))
    for number, chunk in enumerate(chunks):
        chunk.to_csv(f"part_{number}.csv", index=False)
    return int(sum(pd.read_csv(f"part_{number}.csv")["salary"].sum() for number in range(len(chunks))))
"""
    with hx.Lab(pool="inline") as lab:
        add_analyst(lab, serve, python(code), "That is the sum.")
        run = lab.start(goal="What do we pay?", inputs={"payroll": Path("payroll.csv")})
        assert run.wait(PATIENCE)["answer"] == 250_000
        report = run.report("report.html").read_bytes()
    data = report + stored_bytes()
    forms = [person, *(base64.b64encode(person[skip:][:15]) for skip in range(3))]
    assert [form for form in forms if form in data] == []
