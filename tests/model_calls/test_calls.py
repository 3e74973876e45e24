"""What a run shows of its calls, what it stores, and who may read it."""

from __future__ import annotations

import pickle
from concurrent.futures import ThreadPoolExecutor
from fractions import Fraction

import pytest

import hexdag_lab as hx
from hexdag_lab.blobs import FileBlobs
from hexdag_lab.cli.main import main
from hexdag_lab.core.runs.agent_calls import Call
from hexdag_lab.testing.endpoint import Misbehaviour
from tests.model_calls.billing import MODELS, PRICE, ask


@hx.node
def plan(url: str, topic: str = "bees"):
    return ask(url, f"Plan {topic}")


@hx.node(each="papers")
def read(paper: str, url: str):
    return ask(url, f"Read {paper}")


def finish(lab, model, *nodes, inputs=(), **options):
    run = lab.start(hx.Dag.of(*nodes), inputs={"url": model.url, **dict(inputs)}, **options)
    run.wait(60)
    return run


def test_a_call_has_its_prompt_its_answer_and_its_price(lab, model):
    run = finish(lab, model, plan)
    (call,) = run.calls
    assert (call.node, call.item, call.model) == ("plan", None, "metered")
    assert call.messages == [{"role": "user", "content": "Plan bees"}]
    assert call.answer.strip() == run.result("plan")
    assert (call.input_tokens, call.output_tokens, call.cost) == (2, 10, 0.01)
    assert (call.replayed, call.error, run.spent) == (False, None, PRICE)
    assert [event.kind for event in run.events() if "Called" in event.kind] == ["ModelCalled"]
    assert run.calls.table().loc[0, ["node", "cost", "answer"]].tolist() == ["plan", 0.01, call.answer]
    assert list(run.calls.table())[12:] == ["is_cut", "error", "messages", "answer", "tool_calls", "speaker"]


def test_the_calls_of_a_map_name_their_items(lab, model):
    run = finish(lab, model, plan, read, inputs={"papers": {"a": "ants", "b": "bees"}})
    calls = run.nodes["read"].calls
    assert {call.item: call.messages[0]["content"] for call in calls} == {"a": "Read ants", "b": "Read bees"}
    assert (len(run.calls), str(calls.totals)) == (3, "2 calls · $0.02")
    assert pickle.loads(pickle.dumps(run.nodes["read"])).calls.totals == calls.totals


_shared_pool = ThreadPoolExecutor(2)


def test_calls_in_a_shared_pool_belong_to_the_node_that_has_submitted_them(inline_lab, model):
    @hx.node
    def fan(url: str, number: int = 0):
        from tests.model_calls.test_calls import _shared_pool

        return list(_shared_pool.map(ask, [url] * 3, [hx.context().node] * 3))

    run = finish(inline_lab, model, *fan.sweep(number=range(4)))
    assert len(run.calls) == 12
    assert all(call.messages[0]["content"] == call.node for call in run.calls)
    _shared_pool.submit(ask, model.url, "outside of any node").result()
    assert len(run.calls) == 12


@pytest.mark.parametrize(("cost", "spent"), [(0.001, PRICE), (0.5, Fraction(1, 2))])
def test_a_node_is_charged_its_calls_or_its_cost_if_that_is_more(inline_lab, model, cost, spent):
    @hx.node(cost=cost)
    def priced(url: str):
        return ask(url, "hello")

    assert finish(inline_lab, model, priced, budget=0.5).spent == spent


def test_a_call_that_a_node_reports_itself_is_charged_once(inline_lab, model):
    @hx.node
    def reporting(url: str):
        ask(url, "hello")
        hx.context().called(Call("run", "metered", "", cost=PRICE))

    run = finish(inline_lab, model, reporting)
    assert (run.spent, len(run.calls)) == (PRICE, 1)


def test_an_unknown_price_shows_with_the_line_that_sets_it(model):
    with hx.Lab(pool="inline", store="memory://") as lab:
        run = finish(lab, model, plan, budget=1)
        assert (run.calls[0].cost, run.spent, run.calls.totals.money) == (None, 0, "price unknown")
        assert "hx.Lab(models=hx.Models(prices={'metered': (0.1, 0.4)}))" in repr(run.calls)


def test_the_advised_line_sets_the_price_in_an_open_lab_and_in_a_later_one(model, tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    with hx.Lab(pool="inline") as lab:
        run = finish(lab, model, plan)
        assert hx.Lab(pool="inline", models=MODELS) is lab
        run.rerun("plan").wait(30)
        run.wait(30)
    with hx.Lab(pool="inline", models=hx.Models(prices={"met": (0, 2000)})) as lab:
        run = lab.attach(run.id)
        run.rerun("plan").wait(30)
        run.wait(30)
        assert [call.cost for call in run.calls] == [None, 0.01, 0.02]


@pytest.mark.parametrize(
    "options",
    [
        {"prices": [("a", 1)]},
        {"prices": {"a": 1}},
        {"prices": {"a": (1, -1)}},
        {"prices": {"a": ("1", 2)}},
        {"text": "no"},
    ],
)
def test_bad_settings_are_refused(options):
    with pytest.raises(hx.SchemaError, match="Models: "):
        hx.Models(**options)


def everything_in(folder):
    return b"".join(path.read_bytes() for path in folder.rglob("*") if path.is_file())


def test_no_key_is_stored_or_exported_even_if_the_server_repeats_it(model, tmp_path, monkeypatch):
    monkeypatch.setenv("SOME_API_KEY", key := "another-made-up-key")
    model.script = lambda prompt: Misbehaviour(401, b'{"error": {"message": "Incorrect key %s"}}' % key.encode())

    @hx.node(optional=True)
    def refused(url: str):
        import os

        return ask(url, "hello", key=os.environ["SOME_API_KEY"])

    store = f"sqlite:///{tmp_path}/lab/lab.db"
    with hx.Lab(pool="inline", store=store, models=MODELS) as lab:
        run = finish(lab, model, refused)
        (call,) = run.calls
        assert (call.cost, call.fault) == (0, "HTTP 401")
        assert call.error.startswith("HTTP 401: Incorrect key ")
        assert key not in call.error
    assert main(["export", run.id, str(tmp_path / "run.zip"), "--store", store]) == 0
    assert main(["import", str(tmp_path / "run.zip"), "--store", f"sqlite:///{tmp_path}/lab/other/lab.db"]) == 0
    stored = everything_in(tmp_path)
    assert b"Incorrect key" in stored
    assert key.encode() not in stored


def test_the_text_is_in_a_blob_that_gc_keeps_and_an_export_has(model, tmp_path):
    store, other = (f"sqlite:///{tmp_path}/{name}/lab.db" for name in ("one", "other"))
    with hx.Lab(pool="inline", store=store, models=MODELS) as lab:
        run = finish(lab, model, plan, inputs={"topic": "x"})
        assert "Plan x" not in repr(run.events())
    assert main(["gc", "--store", store, "--older-than", "0"]) == 0
    assert main(["export", run.id, str(tmp_path / "run.zip"), "--store", store]) == 0
    assert main(["import", str(tmp_path / "run.zip"), "--store", other]) == 0
    with hx.Lab(pool="inline", store=other) as lab:
        assert lab.open_run(run.id).calls[0].messages[0]["content"] == "Plan x"


def test_a_conversation_is_stored_once_and_stays_whole_through_gc_and_an_export(model, tmp_path):
    lines = [f"This is turn {turn}, and {str(turn) * 300}." for turn in range(8)]

    @hx.node
    def converse(url: str):
        return [ask(url, "\n".join(lines[: turn + 1])) for turn in range(len(lines))]

    store, other = (f"sqlite:///{tmp_path}/{name}/lab.db" for name in ("one", "other"))
    with hx.Lab(pool="inline", store=store, models=MODELS) as lab:
        run = finish(lab, model, converse)
    assert everything_in(tmp_path / "one").count(f"n{lines[2]}".encode()) == 1
    assert main(["gc", "--store", store, "--older-than", "0"]) == 0
    assert main(["export", run.id, str(tmp_path / "run.zip"), "--store", store]) == 0
    assert main(["import", str(tmp_path / "run.zip"), "--store", other]) == 0
    with hx.Lab(pool="inline", store=other) as lab:
        assert lab.open_run(run.id).calls[-1].messages[0]["content"] == "\n".join(lines)


def test_without_text_only_figures_are_kept(model, tmp_path):
    models = hx.Models(prices=MODELS.prices, text=False)
    with hx.Lab(pool="inline", store=f"sqlite:///{tmp_path}/lab.db", models=models) as lab:
        (call,) = finish(lab, model, plan).calls
        assert (call.cost, call.messages, call.answer) == (0.01, None, None)
    assert b"Plan bees" not in everything_in(tmp_path)


def test_a_full_disk_costs_only_the_text(inline_lab, model, monkeypatch):
    def fill_disk(prompt):
        monkeypatch.setattr(FileBlobs, "_write", lambda *_: (_ for _ in ()).throw(OSError(28, "No space left")))

    model.script = fill_disk
    run = finish(inline_lab, model, plan)
    assert (run.result("plan"), run.spent, run.calls[0].answer) == ("0", PRICE, None)
    assert "only its figures are kept" in run.log("plan")[0].text


def test_preview_false_hides_the_text_of_that_node_and_of_those_below(model, tmp_path):
    @hx.node(preview=False)
    def patients(url: str):
        return ask(url, "a name")

    @hx.node
    def letter(patients: str, url: str):
        return ask(url, patients)

    def shown(run):
        return {call.node: call.messages is not None for call in run.calls}

    store = f"sqlite:///{tmp_path}/lab.db"
    with hx.Lab(pool="inline", store=store) as lab:
        run = finish(lab, model, patients, letter.after("patients"), plan)
        assert shown(run) == {"patients": False, "letter": False, "plan": True}
        assert run.nodes["letter"].calls[0].why_no_text == "patients has preview=False"
    with hx.Lab(pool="inline", store=store) as lab:
        assert shown(lab.open_run(run.id)) == {"patients": False, "letter": False, "plan": True}


def test_an_agent_sees_only_the_figures_of_a_run(inline_lab, model):
    inline_lab.add_agent(hx.Agent("scout"))
    (call,) = finish(inline_lab, model, plan).seen_by("scout").calls
    assert (call.cost, call.messages, call.answer) == (0.01, None, None)
