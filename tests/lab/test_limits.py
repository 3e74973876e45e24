"""Beyond what a lab takes comes a quick refusal that says what to do."""

import re
import subprocess
import sys
from pathlib import Path

import pytest

import hexdag_lab as hx
from hexdag_lab.core.base import limits
from hexdag_lab.lab.lab import lab_of

MANUAL = Path(__file__).parents[2] / "docs" / "guarantees.md"


def load(text: str = "") -> int:
    return len(text)


@pytest.fixture
def run():
    with hx.Lab(pool="inline", store="memory://", owner="dana") as lab:
        lab.add_agent(hx.Agent("scout", role="executor"))
        run = lab.start(hx.Dag.of(load))
        run.wait(10)
        yield run


def more(run, name="more", **params):
    return hx.Changeset.on(run.dag).add_node(hx.NodeSpec(name, load, params=params))


def test_a_long_reason(run):
    with pytest.raises(hx.Refused, match=r"has 2,000,001 characters; the limit is 2,000,000"):
        run.propose(more(run), reason="x" * (limits.MOST_REASON + 1))
    p = run.propose(more(run), by="scout")
    with pytest.raises(hx.Refused, match="shorten it"):
        p.vote("dana", "reject", reason="x" * (limits.MOST_REASON + 1))
    p.vote("dana", "reject", reason="x" * limits.MOST_REASON)


def test_a_large_parameter(run):
    with pytest.raises(hx.DagError, match=r"more: the parameter text has .* load them inside the node"):
        run.propose(more(run, text="x" * (limits.MOST_PARAM + 1)))


def test_a_large_graph_and_many_open_proposals(run, monkeypatch):
    monkeypatch.setattr(limits, "MOST_NODES", 2)
    change = more(run).add_node(hx.NodeSpec("third", load))
    with pytest.raises(hx.Refused, match="the graph would have 3 nodes, and a run takes at most 2"):
        run.propose(change)
    with pytest.raises(hx.Refused, match="use several runs"):
        lab_of(run).start(change.target)
    monkeypatch.setattr(limits, "MOST_OPEN", 1)
    run.propose(more(run), by="scout")
    with pytest.raises(hx.Refused, match="decide or withdraw some"):
        run.propose(more(run, "other"), by="scout")


def test_the_items_of_inner_lists_count(monkeypatch):
    monkeypatch.setattr(limits, "MOST_PARAM", 7)
    hx.NodeSpec("load", load, params={"text": {"rows": [[1, 2], [3, 4]]}})
    with pytest.raises(hx.DagError, match="a length of at least 8; the limit is 7"):
        hx.NodeSpec("load", load, params={"text": {"rows": [[1, 2], [3, 4, 5]]}})


@pytest.mark.parametrize("value", [["12345678"], [("1234",), {b"5678"}], {"a": {"b": "123456"}}, {"12345678": 1}])
def test_the_texts_inside_a_parameter_count(value, monkeypatch):
    monkeypatch.setattr(limits, "MOST_PARAM", 7)
    with pytest.raises(hx.DagError, match="a length of at least 8; the limit is 7"):
        hx.NodeSpec("load", load, params={"text": value})


def test_a_run_that_was_stored_before_there_was_a_limit_opens(url, monkeypatch):
    with hx.Lab(pool="inline", store=url) as lab:
        lab.start(hx.Dag.of(hx.NodeSpec("load", load, params={"text": "x" * 8})), run_id="old").wait(10)
    monkeypatch.setattr(limits, "MOST_PARAM", 7)
    with hx.Lab(pool="inline", store=url) as lab:
        run = lab.attach("old")
        assert (run.dag.nodes["load"].params, run.wait(10)) == ({"text": "x" * 8}, {"load": 8})


def test_a_rate_is_that_of_the_last_minute_and_refused_calls_do_not_count():
    rate = limits.RateLimit(2)
    assert [rate.admit(now) for now in (0, 10, 20, 59.9, 60, 61, 70)] == [0, 0, 40, 1, 0, 9, 0]


@pytest.mark.slow
@pytest.mark.process
@pytest.mark.skipif(sys.platform != "linux", reason="only Linux caps the memory of a process")
def test_refusals_fit_under_a_cap_of_memory_and_time(tmp_path):
    subprocess.run([sys.executable, Path(__file__).with_name("beyond_limits.py")], cwd=tmp_path, check=True)


def test_the_manual_has_the_limits():
    table = MANUAL.read_text("utf-8").partition("## Limits\n")[2].partition("\n## ")[0]
    said = {int(number.replace(",", "")) for number in re.findall(r"\| ([\d,]+) \|", table)}
    assert said == {value for name, value in vars(limits).items() if name.startswith("MOST_")}


def test_the_tests_that_the_guarantees_name_exist():
    named = re.findall(r"`(tests/[\w/.]+)`", MANUAL.read_text("utf-8"))
    assert named
    assert [path for path in named if not (MANUAL.parents[1] / path).exists()] == []
