"""Without `rows=True` an assistant sees types, sizes and metrics, but no data, in any container and by any tool."""

from __future__ import annotations

import json
import re
from collections import OrderedDict, deque
from dataclasses import dataclass
from types import SimpleNamespace
from typing import NamedTuple, get_args

import pytest

import hexdag_lab as hx
from hexdag_lab import mcp
from hexdag_lab.agents.assistants.tools.node_text import NodePart
from hexdag_lab.agents.assistants.tools.toolbox import Toolbox
from hexdag_lab.lab.agents.invitation import Guest
from hexdag_lab.lab.lab import connection_of
from hexdag_lab.runtime.publish.run_view import RunView
from hexdag_lab.serialization.preview import Preview
from tests.runtime.kit import until

NAME, PAY = "Roe", 98765
PAYS = r"\b9876[5-7]\b"


@dataclass
class Patient:
    name: str
    pay: int


class Visit(NamedTuple):
    name: str
    pay: int


class Unprintable:
    def __init__(self, name):
        self.name = name

    def __repr__(self):
        raise ValueError(self.name)


def held(container, more=0):
    import numpy as np
    import pandas as pd

    name, pay = "roe".title() + "x" * more, int("56789"[::-1]) + more  # code is shown, so it has neither
    row = {"patient": name, "pay": pay}
    return {
        "records": lambda: [row, row], "record": lambda: row, "one_record": lambda: [row],
        "many_records": lambda: [row] * 10_000, "columns": lambda: {"patient": [name], "pay": [pay]},
        "by_name": lambda: {name: pay}, "records_by_name": lambda: {name: row}, "by_id": lambda: {pay: name},
        "pairs": lambda: [{name: pay}, {"x" + name: pay}], "tuples": lambda: ((name, pay),), "set": lambda: {name},
        "numbers": lambda: [pay, pay], "text": lambda: f"patient,pay\n{name},{pay}", "bytes": name.encode,
        "dataclass": lambda: Patient(name, pay), "dataclasses": lambda: [Patient(name, pay)],
        "named_tuple": lambda: Visit(name, pay), "object": lambda: SimpleNamespace(**row),
        "deque": lambda: deque([row]), "ordered": lambda: OrderedDict(row), "unprintable": lambda: Unprintable(name),
        "nested": lambda: {"a": [{"b": ([row],)}]}, "frame": lambda: pd.DataFrame([row]),
        "frames": lambda: (pd.DataFrame([row]), pd.Series([pay])), "series": lambda: pd.Series({name: pay}),
        "index": lambda: pd.Index([name]), "categorical": lambda: pd.Categorical([name]),
        "array": lambda: np.array([pay]), "text_array": lambda: np.array([[name]]),
        "arrays": lambda: {"x": np.array([pay])}, "grouped": lambda: pd.DataFrame([row]).groupby("patient").count(),
        "frames_by_name": lambda: {name: pd.DataFrame({"visits": [1]})},
        "labelled_parts": lambda: {"visits": pd.Series({name: 1}), "pay": pay},
        "row": lambda: pd.DataFrame([row]).set_index("patient").iloc[0],
        "xarray": lambda: pd.Series({name: 1}).to_xarray(),
    }[container]()  # fmt: skip


CONTAINERS = (
    "records", "record", "one_record", "many_records", "columns", "by_name", "records_by_name", "by_id", "pairs",
    "tuples", "set", "numbers", "text", "bytes", "dataclass", "dataclasses", "named_tuple", "object", "deque",
    "ordered", "unprintable", "nested", "frame", "frames", "series", "index", "categorical", "array", "text_array",
    "arrays", "grouped", "frames_by_name", "labelled_parts", "row", "xarray",
)  # fmt: skip


@pytest.fixture
def lab_agents():
    return [hx.Agent("claude", role="executor")]


def started(lab, *nodes, run_id="r"):
    run = lab.start(hx.Dag.of(*nodes), run_id=run_id)
    run.wait(30)
    return run


def all_it_reads(tools, run):
    """The answers of all tools that read, and of the resource, as text."""
    nodes, proposals = list(run.nodes), list(run.proposals)
    calls = {
        "runs": [()], "get_dag": [("r",), *(("r", node) for node in nodes)], "why": [(node, "r") for node in nodes],
        "node": [(node, parts, "r") for node in nodes for parts in (None, list(get_args(NodePart)))],
        "metrics": [("r",)], "versions": [("r",)], "diff": [(1, 2, "r")], "inbox": [()], "catalogue": [()],
        "compare": [(1, 2, "r"), (2, 3, "r"), ("data", "one", "r"), ("one", "data", "r"), ("other", "", "r")],
        "source": [("", "r"), ("NAME", "r"), ("PAY", "r"), *((node, "r") for node in nodes)],
        "bad_cases": [("r",)],
        "proposal": [(id_,) for id_ in proposals], "outcome": [(id_, 0) for id_ in proposals],
    }  # fmt: skip
    in_a_study = {"study", "experiments", "inspect"}  # its opening allows rows; without one they are refused
    assert calls.keys() == set(mcp.READS) - in_a_study, "a new tool may show results, so it has to be tried here"
    return {tool: json.dumps([getattr(tools, tool)(*each) for each in calls[tool]]) for tool in calls}


@pytest.mark.parametrize("container", CONTAINERS)
def test_no_tool_shows_the_data_in_a_result(lab, container):
    data, one = hx.NodeSpec("data", held, params={"container": container}), hx.NodeSpec("one", lambda data: 1)
    started(lab, data.but(params={"container": container, "more": 2}), one, run_id="other")
    run = started(lab, data, one)
    run.set_params("data", {"more": 1}).wait(30)
    run.wait(30)
    run.set_result("data", held(container)).wait(30)
    run.propose(run.dag.add_node(hx.question("ok", "Publish {one}, {data}?", ["yes"]).after("data", "one"))).wait(30)
    until(lambda: run.nodes["ok"].state in ("SUSPENDED", "FAILED"))
    if container == "unprintable":  # errors are the code's own words, and are shown
        run.propose(run.dag.remove_node("ok")).wait(30)

    for tool, text in all_it_reads(Toolbox(lab, "claude"), run).items():
        assert NAME not in text, tool
        assert not re.search(PAYS, text), tool
    if container != "bytes":
        with_rows = "".join(all_it_reads(Toolbox(lab, "claude", rows=True), run).values())
        assert NAME in with_rows or re.search(PAYS, with_rows)


@pytest.mark.parametrize(
    ("container", "outline"),
    [
        ("many_records", "list of 10,000 x dict {patient: str, pay: int}"),
        ("columns", "dict {patient: list of 1 x str, pay: list of 1 x int}"),
        ("by_name", "dict {&lt;str&gt;: int}"),
        ("dataclasses", "list of 1 x Patient {name: str, pay: int}"),
        ("frames", "tuple of 2 x DataFrame of 1 x 2 or Series of 1"),
        ("frame", "1 x 2: patient, pay"),
        ("text", "str of 21 characters"),
    ],
)
def test_it_sees_types_sizes_and_column_names(lab, container, outline):
    started(lab, hx.NodeSpec("data", held, params={"container": container}))
    assert f">{outline}</untrusted>" in Toolbox(lab, "claude").node("data")["text"]


def scores():
    return {"val_rmse": 0.25, "lift": 3, NAME: PAY}


def test_it_sees_the_numbers_that_are_known_as_metrics(lab):
    def logged():
        hx.context().metric("epochs run", 7)
        return 0.5

    nodes = {"spelled": lambda: {"gaps": 30}, "usual": lambda: scores(), "logged": logged}
    declared = hx.NodeSpec("declared", lambda: scores(), metric="lift")
    started(lab, declared, *(hx.NodeSpec(name, fn) for name, fn in nodes.items()))
    assert Toolbox(lab, "claude").metrics()["text"].splitlines()[1:-1] == [
        "declared: lift 3, val_rmse 0.25",
        "logged: epochs run 7, value 0.5",
        "spelled: gaps 30",
        "usual: val_rmse 0.25",
    ]


def test_the_metrics_of_a_node_stand_in_a_frame(lab):
    started(lab, hx.NodeSpec("fit", lambda: {"rmse": 0.25, "\udc80": b""}))
    text = Toolbox(lab, "claude").node("fit")["text"]
    assert text.endswith('metrics: <untrusted from="metrics of fit">rmse 0.25</untrusted>')
    assert "dict {rmse: float, &lt;str&gt;: bytes}" in text


def test_it_sees_that_results_differ(lab):
    run = started(lab, hx.NodeSpec("data", held, params={"container": "numbers"}))
    run.set_params("data", {"more": 1}).wait(30)
    run.wait(30)
    assert "data: list of 2 x int -> other values" in Toolbox(lab, "claude").compare(1, 2)["text"]


def test_it_sees_the_answer_to_a_question(lab):
    run = lab.start(hx.Dag.of(hx.question("ok", "Which column?")))
    until(lab.inbox)[0].answer("dana", "price")
    run.wait(30)
    assert ">price</untrusted>" in Toolbox(lab, "claude").node("ok")["text"]


def test_a_preview_of_an_earlier_release_has_no_outline_and_is_hidden(lab, monkeypatch):
    started(lab, hx.NodeSpec("data", lambda: 1))
    monkeypatch.setattr(RunView, "result_preview", lambda *_: Preview("text", f"['{NAME}']"))
    assert "a value that is only shown with rows=True" in Toolbox(lab, "claude").node("data")["text"]


def test_a_new_invitation_without_rows_counts_while_the_assistant_works(tmp_path):
    with hx.Lab(pool="inline", store=f"sqlite:///{tmp_path}/lab.db") as lab:
        lab.invite("claude", None, rows=True)
        started(lab, hx.NodeSpec("data", held, params={"container": "records"}))
        tools = Toolbox(lab, "claude", Guest.of(connection_of(lab), "claude"), rows=True)
        assert NAME in tools.node("data")["text"]
        lab.invite("claude", None)
        assert NAME not in tools.node("data")["text"]
