"""A map or a queue takes no task of an agent that computes: not at its start, and not in a proposal."""

import pytest

import hexdag_lab as hx
from tests.agents.conftest import NEEDS_MODELS
from tests.agents.llm.computing.kit import add_analyst
from tests.agents.llm.computing.sandbox_kit import PATIENCE

pytestmark = NEEDS_MODELS


def count(month):
    """How many units?"""


def copy(month):
    return month


def test_a_map_takes_no_such_task(lab, serve):
    add_analyst(lab, serve, "")
    mapped = hx.NodeSpec("count", count, agent="analyst", each="month")

    with pytest.raises(hx.Refused, match="count is for analyst, which has python=True, and a map takes no such task"):
        lab.start(hx.Dag.of(mapped), inputs={"month": [1]})

    run = lab.start(hx.Dag.of(copy), inputs={"month": [1]})
    run.wait(PATIENCE)
    proposal = run.propose(hx.Changeset.on(run.dag).add_node(mapped))
    proposal.wait(PATIENCE)
    assert "count" not in run.dag
    assert [(check.rule, check.node) for check in run.state.proposals[proposal.id].checks if not check.ok] == [
        ("computes", "count")
    ]


def test_a_queue_takes_no_such_task(lab, serve, capsys):
    add_analyst(lab, serve, "")
    stage, task = hx.NodeSpec("copy", copy, each="month"), hx.task("analyst", "Why?", name="why")

    with pytest.raises(hx.Refused, match="why is for analyst, which has python=True, and a queue takes no such task"):
        lab.queue("first", hx.Dag.of(stage, task))

    lab.queue("second", hx.Dag.of(stage))
    lab.queue("second", hx.Dag.of(stage, task))
    assert "is REJECTED, so the graph is unchanged: why is for analyst" in capsys.readouterr().err
