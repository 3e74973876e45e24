"""Nothing is paid twice, and a new sample is really new."""

from __future__ import annotations

import os
import subprocess
import sys
import threading
from pathlib import Path

import pytest

import hexdag_lab as hx
from hexdag_lab.testing.endpoint import Misbehaviour
from tests.lab.conftest import until
from tests.model_calls.billing import MODELS, PRICE, RESERVED, ask, ask_async


@hx.node
def plan(url: str):
    return ask(url, "plan")


@hx.node
def write(plan: str, url: str):
    return ask(url, "write")


def start(lab, model, *nodes, **inputs):
    return lab.start(hx.Dag.of(*nodes), inputs={"url": model.url, **inputs})


def failure_of(run):
    with pytest.raises(hx.RunFailed):
        run.wait(60)


def after(proposal, run):
    proposal.wait(30)
    return run.wait(60)


def reload(run, function):
    return after(run.reload(function, rerun=True), run)


@pytest.mark.slow
def test_an_edit_of_the_parsing_is_free(lab, model):
    run = start(lab, model, plan, write.after("plan"))
    run.wait(60)

    def parsed(url: str):
        return int(ask(url, "plan"))

    assert reload(run, hx.node(name="plan")(parsed)) == {"plan": 0, "write": "1"}
    assert [(call.replayed, call.cost) for call in run.calls] == [(False, 0.01)] * 2 + [(True, 0)] * 2
    assert run.calls[2].answer == run.calls[0].answer
    assert run.spent == model.bill == 2 * PRICE


def test_a_rerun_asks_again_also_below_that_node(inline_lab, model):
    run = start(inline_lab, model, plan, write.after("plan"))
    run.wait(60)
    assert after(run.rerun("plan"), run) == {"plan": "2", "write": "3"}


@pytest.mark.parametrize(("param", "is_warned"), [("round", True), ("unused", True), ("width", False), ("seed", False)])
def test_a_parameter_that_was_to_draw_a_new_sample_is_warned_of(inline_lab, model, recwarn, param, is_warned):
    @hx.node
    def joke(url: str, round: int = 1, unused: int = 1, width: int = 1, seed: int = 1):
        return [round, ask(url, f"joke {seed}").ljust(width)]

    run = start(inline_lab, model, joke)
    run.wait(60)
    replayed = after(run.set_params("joke", {param: 2}), run)["joke"]
    assert any("run.rerun('joke')" in str(one.message) for one in recwarn) is is_warned
    assert after(run.rerun("joke"), run)["joke"] != replayed


def test_equal_requests_each_have_their_own_answer(inline_lab, model):
    @hx.node
    def votes(url: str):
        return [ask(url, "yes or no?") for _ in range(3)]

    def more_votes(url: str):
        return [ask(url, "yes or no?") for _ in range(4)]

    run = start(inline_lab, model, votes)
    assert run.wait(60) == {"votes": ["0", "1", "2"]}
    assert reload(run, hx.node(name="votes")(more_votes)) == {"votes": ["0", "1", "2", "3"]}


def test_a_retry_of_unchanged_code_asks_again_and_mended_code_gets_the_last_answer(inline_lab, model):
    @hx.node(retries=1, backoff=0)
    def picky(url: str):
        raise ValueError(ask(url, "hello"))

    def lenient(url: str):
        return ask(url, "hello")

    run = start(inline_lab, model, picky)
    failure_of(run)
    run.retry().wait(30)
    failure_of(run)
    assert len(model.asked) == 4
    assert reload(run, hx.node(name="picky")(lenient)) == {"picky": "3"}
    assert len(model.asked) == 4


@pytest.mark.slow
def test_a_map_pays_only_for_the_retries_of_its_failed_items(lab, model):
    bad_answers = iter(["bad"] * 3)
    model.script = lambda prompt: next(bad_answers, None) if prompt == "b" else None

    @hx.node(each="papers", retries=1, backoff=0)
    def read(paper: str, url: str):
        return int(ask(url, paper))

    @hx.node(name="read", each="papers")
    def read_as_text(paper: str, url: str):
        return str(int(ask(url, paper)))

    run = start(lab, model, read, papers=["a", "b", "c"])
    failure_of(run)
    numbers = after(run.retry(), run)["read"]
    assert sorted(model.prompts) == ["a", "b", "b", "b", "b", "c"]
    assert reload(run, read_as_text)["read"] == list(map(str, numbers))
    assert len(model.asked) == 6
    assert run.state.nodes["read"].calls.cost == 3 * PRICE


def test_a_failed_call_is_not_replayed_and_its_retry_takes_its_place(inline_lab, model):
    faults = iter([Misbehaviour(500, b"{}")])
    model.script = lambda prompt: next(faults, None)

    @hx.node
    def patient(url: str):
        try:
            return ask(url, "hello")
        except RuntimeError:
            return ask(url, "hello")

    def impatient(url: str):
        return ask(url, "hello")

    run = start(inline_lab, model, patient)
    run.wait(60)
    assert reload(run, hx.node(name="patient")(impatient)) == {"patient": "1"}
    assert [(call.fault, call.replayed) for call in run.calls] == [("HTTP 500", False), ("", False), ("", True)]


@pytest.mark.parametrize(
    ("effects", "models"),
    [(False, MODELS), (True, MODELS), (False, hx.Models(replay=False)), (False, hx.Models(text=False))],
)
def test_a_wait_for_an_answer_is_free(model, effects, models):
    @hx.node(effects=effects)
    def draft(url: str):
        text = ask(url, "draft")
        return text, hx.context().question("Send it?", ["yes", "no"])

    with hx.Lab(pool="inline", store="memory://", owner="dana", models=models) as lab:
        run = start(lab, model, draft)
        until(lambda: run.questions)
        next(iter(run.questions.values())).answer("dana", "yes")
        run.wait(60)
    assert len(model.asked) == 1


def test_a_node_with_effects_goes_on_after_a_refusal(inline_lab, model):
    @hx.node(effects=True)
    def post(url: str):
        return [ask(url, step) for step in range(3)]

    run = inline_lab.start(hx.Dag.of(post), inputs={"url": model.url}, budget=0.1)
    until(lambda: run.status == "PAUSED" and run.nodes["post"].state == "SUSPENDED")
    run.raise_budget(cost=1)
    assert run.wait(60) == {"post": ["0", "1", "2"]}


def test_an_answer_whose_blob_is_gone_is_asked_again(model, tmp_path):
    def edited(url: str):
        return ask(url, "plan") + "!"

    with hx.Lab(pool="inline", store="memory://", blobs=tmp_path, models=MODELS) as lab:
        run = start(lab, model, plan)
        run.wait(60)
        (blob,) = (path for path in tmp_path.rglob("*") if path.is_file() and b"chat.completion" in path.read_bytes())
        blob.unlink()
        assert reload(run, hx.node(name="plan")(edited)) == {"plan": "1!"}
        assert run.calls[0].why_no_text.startswith("its text cannot be read")
        assert run.spent == 2 * PRICE


# -- kills


@pytest.mark.slow
@pytest.mark.dask
def test_after_a_killed_worker_only_the_calls_in_flight_are_paid_again(model, tmp_path):
    pid_file, is_killed = tmp_path / "pid", threading.Event()

    def kill_in_call_60(prompt):
        if prompt == "60" and not is_killed.is_set():
            is_killed.set()
            os.kill(int(pid_file.read_text()), 9)

    @hx.node
    async def read_all(url: str):
        import asyncio

        pid_file.write_text(str(os.getpid()))
        answers = []
        for first in range(0, 100, 5):
            answers += await asyncio.gather(*(ask_async(url, number) for number in range(first, first + 5)))
        return answers

    model.script = kill_in_call_60
    with hx.Lab(store=f"sqlite:///{tmp_path}/lab.db", workers=2, models=MODELS) as lab:
        run = lab.start(hx.Dag.of(read_all), inputs={"url": model.url}, budget=5)
        assert len(set(run.wait(100)["read_all"])) == 100
        lost = [call for call in run.calls if call.is_estimate]
        assert 1 <= len(lost) <= 5
        assert 101 <= len(model.asked) <= 100 + len(lost)
        assert (run.spent, run.state.ledger.held) == (100 * PRICE + len(lost) * RESERVED, 0)


LEADER = """
import sys, hexdag_lab as hx
from tests.model_calls.billing import MODELS, ask

@hx.node
def steps(url):
    return [ask(url, step) for step in range(3)]

hx.Lab(pool="inline", store=sys.argv[1], models=MODELS).start(hx.Dag.of(steps), {"url": sys.argv[2]}, budget=1).wait()
"""


@pytest.mark.slow
@pytest.mark.process
def test_after_a_killed_leader_the_call_in_flight_is_charged_and_the_others_are_replayed(model, tmp_path):
    model.script = lambda prompt: leader.kill() if prompt == "2" else None
    store = f"sqlite:///{tmp_path}/lab.db"
    leader = subprocess.Popen([sys.executable, "-c", LEADER, store, model.url], cwd=Path(__file__).parents[2])
    leader.wait(100)
    with hx.Lab(pool="inline", store=store) as lab:
        run = lab.attach("run-1")
        assert run.wait(60) == {"steps": ["0", "1", "3"]}
        assert [call.money for call in run.calls] == [
            "$0.01",
            "$0.01",
            "at most $0.10",
            "replayed",
            "replayed",
            "$0.01",
        ]
        assert run.state.ledger.held == 0
