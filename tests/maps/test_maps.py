"""A node with `each=`: its items, their retries, and what it keeps of them."""

from __future__ import annotations

import asyncio
import os
import threading
import time
from collections import Counter
from dataclasses import dataclass
from pathlib import Path

import pytest
from pydantic import BaseModel

import hexdag_lab as hx
from hexdag_lab.core.base.errors import SchemaError, TypeMismatch, UnboundParameter
from tests.lab import gates
from tests.lab.conftest import until


@dataclass
class Calls:
    """Counts calls in a file, so that it works on any pool. An item fails while a file has its name."""

    folder: Path

    def note(self, item):
        with (self.folder / "calls").open("a") as file:
            file.write(f"{item}\n")
        if (self.folder / f"broken-{item}").exists():
            raise ValueError(f"cannot read {item}")

    def break_(self, *items):
        for item in items:
            (self.folder / f"broken-{item}").touch()

    def repair(self):
        for path in self.folder.glob("broken-*"):
            path.unlink()

    def since(self):
        """The items that were called since the last look, sorted."""
        path = self.folder / "calls"
        lines = path.read_text().split() if path.exists() else []
        path.unlink(missing_ok=True)
        return sorted(lines)


@pytest.fixture
def calls(tmp_path):
    return Calls(tmp_path)


class Note(BaseModel):
    pages: int


@hx.node
def papers(letters: str = "abc"):
    return list(letters)


def read(paper, calls, suffix: str = "!"):
    calls.note(paper)
    return paper.upper() + suffix


async def read_async(paper, calls, suffix: str = "!"):
    await asyncio.sleep(0)
    return read(paper, calls, suffix)


def start(lab, calls, fn=read, letters="abc", budget=None, **options):
    dag = hx.Dag.of(papers.as_node("papers", letters=letters), hx.node(name="read", each="papers", **options)(fn))
    return lab.start(dag, inputs={"calls": calls}, budget=budget)


def mapped(lab, fn, items, **options):
    """The run of a map over an input."""
    return lab.start(hx.Dag.of(hx.node(name="read", each="papers", **options)(fn)), inputs={"papers": items})


def failure_of(run):
    with pytest.raises(hx.RunFailed):
        run.wait(30)
    return run.nodes["read"].failure


both_kinds = pytest.mark.parametrize("fn", [read, read_async])


# -- items and results


@both_kinds
def test_a_map_is_one_node_that_needs_no_vote(pool, calls, fn):
    with hx.Lab(pool=pool, store="memory://") as lab:
        run = start(lab, calls, fn)
        assert run.wait(60)["read"] == ["A!", "B!", "C!"]
        assert run.nodes["read"].items == (3, 3, {})
        assert run.nodes["papers"].items is None
        assert not run.proposals


@pytest.mark.parametrize(
    ("items", "result"),
    [
        ([], []),
        ({}, {}),
        ((1, 2), [[1], [2]]),
        (range(2), [[0], [1]]),
        ({"x": 1, (2, 3): 2}, {"x": [1], (2, 3): [2]}),
        ([1, 1.0, True, 1], [[1], [1.0], [True], [1]]),
    ],
)
def test_the_result_has_the_shape_of_the_items(lab, items, result):
    assert repr(mapped(lab, lambda paper: [paper], items).wait(30)["read"]) == repr(result)


@pytest.mark.slow
def test_a_table_gives_its_rows_as_dicts_and_an_array_its_elements(lab):
    import numpy as np
    import pandas as pd
    import polars as pl
    import pyarrow as pa

    columns = {"id": [1, 2], "price": [0.5, 1.5]}
    for table in (pd.DataFrame(columns, index=[7, 9]), pl.DataFrame(columns), pa.table(columns)):
        rows = mapped(lab, lambda row: row, table).wait(30)["read"]
        assert repr(rows) == "[{'id': 1, 'price': 0.5}, {'id': 2, 'price': 1.5}]"
    for array in (np.array([1, 2]), pd.Series([1, 2], index=[7, 9]), pl.Series([1, 2])):
        assert mapped(lab, lambda value: int(value) + 1, array).wait(30)["read"] == [2, 3]
    assert "two columns named 'a'" in failure_of(mapped(lab, lambda row: row, pd.DataFrame([[1, 2]], columns=[*"aa"])))


@pytest.mark.parametrize(("items", "words"), [("abc", "is a string"), ({1}, "sorted"), (None, "is None"), (3, "int")])
def test_what_has_no_items_in_an_order_is_refused(lab, items, words):
    assert words in failure_of(mapped(lab, lambda paper: paper, items, retries=2))


def test_the_item_goes_to_the_parameter_with_the_name_of_the_list(lab):
    assert mapped(lab, lambda papers, times=2: papers * times, ["a"]).wait(30)["read"] == ["aa"]


def test_other_parameters_are_filled_as_in_any_node(lab):
    @hx.node
    def plan():
        return "plan"

    @hx.node
    def setup():
        return "not an argument"

    @hx.node(each=papers)
    def read(topic, plan: str, paper: str, mark) -> str:
        return f"{topic} {plan} {paper}{mark}"

    @hx.node
    def count(read: list[str]):
        return len(read)

    dag = hx.Dag.of(papers, plan, setup, read.as_node("read", mark="!", after="setup"), count)
    results = lab.start(dag, inputs={"topic": "votes"}).wait(30)
    assert (results["read"][0], results["count"]) == ("votes plan a!", 3)


def test_a_map_that_cannot_work_is_refused_before_it_runs(lab):
    def generate(paper):
        yield paper

    def one_note(read: str):
        return read

    with pytest.raises(SchemaError, match="name of a node or an input"):
        hx.node(each=["a", "b"])(read)
    with pytest.raises(SchemaError, match="use return"):
        hx.node(each="papers")(generate)
    with pytest.raises(UnboundParameter, match="no parameter is left"):
        hx.Dag.of(papers, hx.NodeSpec("read", lambda paper="": paper, each="papers"))
    with pytest.raises(UnboundParameter, match="'papers' is missing"):
        lab.start(hx.Dag.of(hx.NodeSpec("read", lambda paper: paper, each="papers")))
    with pytest.raises(UnboundParameter, match="'topic' is missing"):
        lab.start(hx.Dag.of(papers, hx.NodeSpec("read", lambda topic, paper: paper, each="papers")))
    with pytest.raises(TypeMismatch):
        hx.Dag.of(papers, hx.node(each="papers")(read), one_note)


def test_the_models_of_a_map_are_those_of_an_item(lab):
    run = mapped(lab, lambda paper: {"pages": paper}, ["3", "many"], out_model=Note)
    failure_of(run)
    assert list(run.nodes["read"].items.failed) == [1]
    run.set_result("read", [{"pages": 1}, {"pages": "2"}]).wait(30)
    assert [note.pages for note in run.wait(30)["read"]] == [1, 2]


def test_when_and_outputs_are_for_the_whole_map(lab):
    skipped = mapped(lab, lambda paper: paper, ["a"], when=lambda papers: len(papers) > 1)
    skipped.wait(30)
    assert skipped.nodes["read"].state == "SKIPPED"
    assert mapped(lab, lambda paper: paper * 2, {"x": 1, "y": 2}, outputs=("x", "y")).wait(30)["y"] == 4
    assert "filter the items" in failure_of(mapped(lab, lambda paper: paper, ["a"], when=lambda paper: True))


@pytest.mark.parametrize(
    ("options", "is_async", "most"),
    [({}, True, 16), ({}, False, 4), ({"concurrency": 7}, False, 7), ({"exclusive": "gpu"}, True, 1)],
)
def test_so_many_items_run_at_once(lab, options, is_async, most):
    def work(paper):
        from tests.lab import gates

        gates.pass_through(f"item {paper}")

    async def wait(paper):
        from tests.lab import gates

        done = threading.Event()
        threading.Thread(target=lambda: (gates.pass_through(f"item {paper}"), done.set())).start()
        while not done.is_set():  # noqa: ASYNC110
            await asyncio.sleep(0.002)

    run = mapped(lab, wait if is_async else work, list(range(20)), **options)
    for paper in range(most):
        gates.reached(f"item {paper}")
    assert run.state.nodes["read"].items.started == most
    for paper in range(20):
        gates.open_gate(f"item {paper}")
    run.wait(30)


# -- failures


@both_kinds
def test_a_failed_item_does_not_stop_the_others_and_a_retry_repeats_only_it(pool, calls, fn):
    calls.break_("b", "d")
    with hx.Lab(pool=pool, store="memory://") as lab:
        run = start(lab, calls, fn, "abcde", retries=1, backoff=0)
        with pytest.raises(hx.RunFailed, match="item 1 failed: cannot read b"):
            run.wait(60)
        assert run.nodes["read"].items == (5, 3, {1: "ValueError: cannot read b", 3: "ValueError: cannot read d"})
        assert "calls.note" in run.nodes["read"].trace
        assert calls.since() == [*"abbcdde"]

        calls.repair()
        run.retry().wait(60)
        assert run.wait(60)["read"] == ["A!", "B!", "C!", "D!", "E!"]
        assert run.nodes["read"].items == (5, 5, {})
        assert calls.since() == [*"bd"]


def test_a_failed_item_of_a_dict_is_named_by_its_key(lab):
    run = mapped(lab, lambda paper: 1 / paper, {"good": 1, ("bad", 2): 0})
    assert "item ('bad', 2) failed" in failure_of(run)
    assert list(run.nodes["read"].items.failed) == [("bad", 2)]


def test_an_item_knows_its_key_and_its_attempt(lab):
    def read(paper):
        ctx = hx.context()
        if ctx.attempt < paper:
            raise ConnectionError
        return ctx.item, ctx.attempt

    assert mapped(lab, read, {"x": 1, "y": 3}, retries=2, backoff=0).wait(30)["read"] == {"x": ("x", 1), "y": ("y", 3)}


def test_a_final_error_of_an_item_is_not_retried(lab, calls):
    calls.break_("a")
    failure_of(start(lab, calls, letters="a", retries=3, retry_on=ConnectionError))
    assert calls.since() == ["a"]


def test_on_error_stands_in_for_one_item_and_its_value_is_not_kept(lab, calls):
    calls.break_("b")
    run = start(lab, calls, on_error=lambda failure, paper: f"{paper}: {failure.kind}", cache=True)
    assert run.wait(30)["read"] == ["A!", "b: ValueError", "C!"]
    assert run.why("read") == "on_error stands in for 1 of its items"

    calls.repair()
    calls.since()
    run.set_params("papers", {"letters": "abcd"}).wait(30)
    assert run.wait(30)["read"] == ["A!", "B!", "C!", "D!"]
    assert calls.since() == [*"bd"]


def test_a_retry_repeats_the_items_for_which_on_error_stood_in(lab, calls):
    calls.break_("b")
    run = start(lab, calls, on_error=lambda failure: "?")
    run.wait(30)
    calls.repair()
    calls.since()
    run.retry().wait(30)
    assert (run.wait(30)["read"], calls.since()) == (["A!", "B!", "C!"], ["b"])


def test_a_forgotten_await_is_named(lab):
    async def read(paper):
        call = asyncio.sleep(0)
        call.close()  # or Python would warn of it, in some later test
        return call

    assert "put await before it" in failure_of(mapped(lab, read, ["a"]))


@pytest.mark.slow
def test_a_timeout_is_for_each_item(lab):
    async def wait(paper):
        await asyncio.sleep(paper)

    def spin(paper):
        while paper:
            time.sleep(0.001)

    for fn in (wait, spin):
        run = mapped(lab, fn, [0, 600, 0], timeout=0.5)
        assert failure_of(run).startswith("TimeoutError: item 1 failed: no result after 0.5 s")
        assert run.nodes["read"].items.done == 2


@pytest.mark.parametrize("error", [SystemExit(1), KeyboardInterrupt(), asyncio.CancelledError(), StopIteration()])
def test_no_error_of_an_item_ends_the_map(lab, error):
    def work(paper):
        if paper:
            raise error

    async def wait(paper):
        work(paper)

    for fn in (work, wait):
        run = mapped(lab, fn, [1, 0])
        failure_of(run)
        assert (run.nodes["read"].items.done, list(run.nodes["read"].items.failed)) == (1, [0])


def test_a_result_that_cannot_be_stored_fails_only_its_item(lab):
    run = mapped(lab, lambda paper: threading.Lock() if paper == 2 else paper, [1, 2, 3])
    assert "item 1 failed: cannot store a _thread.lock" in failure_of(run)
    assert run.nodes["read"].items.done == 2


@pytest.mark.parametrize("method", ["checkpoint", "wait_for", "skip"])
def test_an_item_cannot_save_wait_or_skip(lab, method):
    run = mapped(lab, lambda paper: getattr(hx.context(), paper)("x"), [method], retries=3)
    assert f"an item of a map cannot call {method}()" in failure_of(run)


# -- what is kept


def test_a_longer_list_runs_only_its_new_items_and_equal_items_count(lab, calls):
    run = start(lab, calls, letters="aab")
    run.wait(30)
    assert calls.since() == [*"aab"]
    run.set_params("papers", {"letters": "cbaaa"}).wait(30)
    assert run.wait(30)["read"] == ["C!", "B!", "A!", "A!", "A!"]
    assert run.nodes["read"].items == (5, 5, {})
    assert calls.since() == [*"ac"]


def test_another_argument_or_other_code_repeats_all_items(lab, calls):
    calls.break_("c")
    run = start(lab, calls)
    failure_of(run)
    calls.repair()
    calls.since()
    run.set_params("read", {"suffix": "?"}).wait(30)
    assert run.wait(30)["read"] == ["A?", "B?", "C?"]

    def shout(paper, calls, suffix: str = "!"):
        return read(paper, calls, suffix * 2)

    new = run.dag.nodes["read"].but(fn=shout)
    run.propose(hx.Changeset.on(run.dag).replace_node("read", new, finished="rerun")).wait(30)
    assert run.wait(30)["read"] == ["A??", "B??", "C??"]
    assert calls.since() == [*"aabbcc"]


@pytest.mark.parametrize("broken", ["", "b"])
def test_a_rerun_repeats_all_items(lab, calls, broken):
    calls.break_(*broken)
    run = start(lab, calls)
    until(lambda: run.resting)
    calls.repair()
    calls.since()
    run.rerun("read").wait(30)
    run.wait(30)
    assert calls.since() == [*"abc"]


def test_a_revert_brings_the_items_of_its_version_back(lab, calls):
    run = start(lab, calls)
    run.wait(30)
    run.set_params("papers", {"letters": "abcde"}).wait(30)
    run.wait(30)
    run.revert(to=1).wait(30)
    assert (run.wait(30)["read"], run.nodes["read"].items) == (["A!", "B!", "C!"], (3, 3, {}))


def test_a_result_is_stale_if_a_file_of_a_kept_item_has_changed(lab, tmp_path):
    paths = [tmp_path / name for name in "ab"]
    paths[0].write_text("1")
    paths[1].write_text("no number")
    run = mapped(lab, lambda path: int(Path(path).read_text()), list(map(str, paths)))
    failure_of(run)
    paths[1].write_text("2")
    run.retry().wait(30)
    assert (run.wait(30)["read"], run.stale) == ([1, 2], {})

    paths[0].write_text("100")
    assert "read" in run.stale
    run.run_stale().wait(30)
    assert run.wait(30)["read"] == [100, 2]


def held_at_b(paper, calls):
    from tests.lab import gates

    if paper == "b":
        gates.pass_through("b")
    return read(paper, calls)


def test_a_pause_lets_the_running_items_end_and_keeps_them(lab, calls):
    calls.break_("a")
    run = start(lab, calls, held_at_b, "abcd", concurrency=1)
    gates.reached("b")
    run.pause()
    gates.open_gate("b")
    until(lambda: run.nodes["read"].state == "READY")
    assert (run.nodes["read"].items.done, calls.since()) == (1, [*"ab"])
    run.resume()
    assert "item 0 failed" in failure_of(run)
    assert calls.since() == [*"cd"]


def test_a_cancel_stops_the_running_items_and_a_retry_keeps_the_finished_ones(lab, calls):
    def spins_at_b(paper, calls):
        from tests.lab import gates

        try:
            while paper == "b" and "stopped" not in gates.calls:
                gates.calls.append("spins")
                time.sleep(0.001)
        finally:
            gates.called("stopped" if paper == "b" else "ended")
        return read(paper, calls)

    run = start(lab, calls, spins_at_b, concurrency=1)
    until(lambda: "spins" in gates.calls)
    run.cancel()
    until(lambda: "stopped" in gates.calls)
    assert calls.since() == ["a"]
    run.retry().wait(30)
    assert (run.wait(30)["read"], calls.since()) == (["A!", "B!", "C!"], [*"bc"])


@pytest.mark.slow
def test_finished_items_survive_the_end_of_the_lab(url, calls):
    with hx.Lab(pool="inline", store=url) as lab:
        id_ = start(lab, calls, held_at_b, concurrency=1).id
        gates.reached("b")
    assert calls.since() == ["a"]
    gates.open_gate("b")
    with hx.Lab(pool="inline", store=url) as lab:
        assert lab.attach(id_).wait(30)["read"] == ["A!", "B!", "C!"]
    assert set(calls.since()) == {"b", "c"}


def test_no_result_mixes_two_codes(lab, calls):
    run = start(lab, calls, held_at_b, concurrency=1)
    gates.reached("b")
    new = run.dag.nodes["read"].but(fn=lambda paper, calls: "new")
    run.propose(hx.Changeset.on(run.dag).replace_node("read", new, running="finish_old")).wait(30)
    run.pause()
    gates.open_gate("b")
    until(lambda: run.nodes["read"].state == "READY")
    run.resume()
    assert run.wait(30)["read"] == ["new"] * 3


@pytest.mark.slow
@pytest.mark.dask
def test_a_worker_that_is_killed_in_item_600_costs_only_the_running_items(tmp_path):
    log, killed = tmp_path / "log", tmp_path / "killed"

    @dataclass(frozen=True)
    class Paper:
        number: int
        tags: frozenset = frozenset({"votes", "trust", "graphs"})

    def read(paper):
        with log.open("a") as file:
            file.write(f"{paper.number}\n")
        if paper.number == 600 and not killed.exists():
            killed.touch()
            os.kill(os.getpid(), 9)
        return Paper(-paper.number)

    with hx.Lab(workers=2, store=f"sqlite:///{tmp_path}/lab.db") as lab:
        run = mapped(lab, read, [Paper(number) for number in range(800)], concurrency=8)
        assert [paper.number for paper in run.wait(100)["read"]] == [-number for number in range(800)]
        assert run.nodes["read"].items == (800, 800, {})
    repeated = [number for number, count in Counter(log.read_text().split()).items() if count > 1]
    assert "600" in repeated
    assert len(repeated) <= 8


@pytest.mark.slow
def test_a_long_map_of_quick_items_is_whole(lab):
    run = mapped(lab, read_quickly, list(range(3000)), concurrency=200)
    assert run.wait(100)["read"] == list(range(1, 3001))
    assert run.nodes["read"].items == (3000, 3000, {})


async def read_quickly(paper):
    return paper + 1


# -- money


@both_kinds
def test_each_item_is_charged_and_the_run_pauses_when_the_money_is_spent(lab, calls, fn):
    run = start(lab, calls, fn, "abcdefghij", budget=0.35, cost=0.1)
    until(lambda: run.status == "PAUSED")
    assert (float(run.spent), run.nodes["read"].items.done, calls.since()) == (0.3, 3, [*"abc"])
    [request] = lab.inbox()
    assert float(request.raises.cost) == 0.65
    request.vote("dana", "approve")
    assert len(run.wait(30)["read"]) == 10
    assert (float(run.spent), calls.since()) == (1.0, [*"defghij"])


def test_a_retry_of_an_item_is_charged_too(lab, calls):
    calls.break_("a")
    run = start(lab, calls, cost=1, retries=2, backoff=0)
    failure_of(run)
    assert run.spent == 5
    assert run.retry().effect.cost == 1


# -- elsewhere


def test_a_graph_in_a_file_can_have_a_map(lab, calls):
    dag = hx.Dag.of(papers, hx.node(each="papers")(read))
    catalog = hx.Catalog(papers, read)
    assert hx.Dag.from_yaml(dag.to_yaml(), catalog) == hx.Dag.from_json(dag.to_json(), catalog) == dag
    assert dag.digest != hx.Dag.of(papers, read).digest


def test_an_operation_of_the_catalog_can_be_a_map(calls):
    catalog = hx.Catalog(hx.Operation(hx.node(each="papers")(read), cost=0.5))
    with hx.Lab(pool="inline", store="memory://", catalog=catalog) as lab:
        run = lab.start(hx.Dag.of(papers, hx.NodeSpec("calls", lambda: calls)))
        run.wait(30)
        proposal = run.propose(
            hx.Changeset.on(run.dag).add_node(catalog.operation("read").node("read", {"suffix": "?"}))
        )
        assert proposal.effect.cost == 1.5
        proposal.wait(30)
        assert run.wait(30)["read"] == ["A?", "B?", "C?"]


@hx.node(each="papers", timeout=20)
async def score(paper: str, weight: float = 1.0):
    return ord(paper) * weight


@hx.node
def total(score):
    return sum(score)


@pytest.mark.slow
def test_a_map_works_in_a_study(lab):
    run = lab.start(hx.Dag.of(papers, score, total))
    run.wait(30)
    study = run.improve("total", may_change=["score"], best="max")
    assert study.submit(params={"score": {"weight": 2.0}}).wait(90).score == 588
    assert study.submit(code={"score": "def score(paper):\n    return 1"}).wait(90).score == 3
    study.stop()
