"""The header says only what it knows, and says it once."""

from __future__ import annotations

import pytest

import hexdag_lab as hx
from hexdag_lab.core.machine.explain.needed import Needed
from hexdag_lab.core.runs.estimate import seconds_left
from hexdag_lab.core.runs.run import NodeRecord, NodeState
from hexdag_lab.views.model.run_panel import header
from tests.runtime.kit import until

DONE = NodeRecord(state=NodeState.SUCCEEDED, started=1, seconds=10.0)


def load():
    return 1


def fit():
    return 2


@hx.tool(approve=True)
def publish(language: str) -> str:
    return "published"


def edition(language):
    return publish(language)


def ask_for_date():
    return hx.context().question("Which day?", options=["Monday", "Friday"])


@pytest.fixture
def lab_options():
    return {"owner": "dana"}


@pytest.mark.parametrize(
    ("finished", "remaining", "expected"),
    [
        (hx.NodeSpec("first", fit), hx.NodeSpec("second", fit), 10),
        (hx.NodeSpec("first", load), hx.NodeSpec("second", fit), None),
        (hx.NodeSpec("first", load), hx.task("writer", "Write.", name="second"), None),
        (hx.task("writer", "Write.", name="first"), hx.task("writer", "Write more.", name="second"), 10),
        (hx.task("linguist", "Look up.", name="first"), hx.task("writer", "Write.", name="second"), None),
    ],
    ids=["one function", "another function", "a function before a task", "one agent", "another agent"],
)
def test_a_time_left_rests_on_finished_work_of_the_same_kind(finished, remaining, expected):
    records = {"first": DONE, "second": NodeRecord(state=NodeState.READY)}
    left = seconds_left(hx.Dag.of(finished, remaining), records, slots=1, at=0, told={})
    assert (left and round(left)) == expected


def test_there_is_no_time_left_while_a_node_waits_for_a_person():
    dag = hx.Dag.of(hx.NodeSpec("first", fit), hx.NodeSpec("second", fit))
    records = {"first": DONE, "second": NodeRecord(state=NodeState.SUSPENDED)}
    assert seconds_left(dag, records, slots=1, at=0, told={}) is None


@pytest.mark.slow
def test_a_node_that_waits_for_the_viewer_is_counted_once(lab):
    editions = [hx.NodeSpec(language, edition, params={"language": language}) for language in ("dutch", "polish")]
    run = lab.start(hx.Dag.of(*editions, ask_for_date))
    until(lambda: all(record.state is NodeState.SUSPENDED for record in run.state.nodes.values()))
    for_dana, for_guest = header(run.state, {}, "dana"), header(run.state, {}, "")
    assert (for_dana["word"], for_dana["chips"]) == ("3 decisions wait for you", [])
    assert [chip["text"] for chip in for_guest["chips"]] == ["3 suspended"]
    run.cancel()


def test_voters_of_whom_many_groups_would_be_enough_are_counted():
    weights = {"dana": 2, "marie": 2, "referee": 1, "legal": 1, "planner": 1, "treasurer": 1}
    needed = Needed(tuple(weights), lambda voters: sum(weights[name] for name in voters) > 4)
    assert needed.words("dana") == "at least 3 of 6 voters (you, marie, referee and 3 others)"
    assert Needed(tuple(weights)).words("dana") == "some of 6 voters (you, marie, referee and 3 others)"
