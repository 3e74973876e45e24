"""A planner's `python_source` is connected and checked before the vote, and can be mended in place."""

import runpy

import pytest

import hexdag_lab as hx
from tests.agents.conftest import NEEDS_MODELS, load
from tests.agents.task_plans import add_planner, plan

pytestmark = NEEDS_MODELS
PATIENCE = 60
NUMBERS = "def run():\n    return [1, 2]"


@pytest.fixture
def lab_options():
    return {"catalog": hx.Catalog(hx.python_source)}


def code(label, source, after=()):
    return {"do": "add python_source", "name": label, "params": {"source": source}, "after": list(after)}


def mend(node, source):
    return {"do": "set_param", "name": node, "param": "source", "value": source}


def approve_all(run):
    """Return how many proposals the owner had to approve."""
    approved = 0
    while inbox := run.wait_for_inbox(PATIENCE):
        inbox[0].vote("dana", "approve")
        approved += 1
    return approved


@pytest.mark.parametrize(
    ("signature", "after"),
    [
        ("new2", ["new2"]),
        ("new2", []),
        ("python_source_2", ["new2"]),
        ("numbers", ["new2"]),
        ("given", ["given"]),
        ("given", []),
    ],
)
def test_a_parameter_gets_the_node_or_the_input_that_it_names(lab, serve, signature, after):
    total = code("new1", f"def run({signature}):\n    return sum({signature})", after)
    add_planner(lab, serve, plan(total, code("new2", NUMBERS)))
    run = lab.start(goal="Add", inputs={"given": [0, 3]})
    assert approve_all(run) == 1
    assert run.wait(PATIENCE)["python_source_1"] == 3


@pytest.mark.parametrize(
    ("source", "objection"),
    [
        ("def run(new1, rows):\n    return 1", "nothing fills the parameter 'rows'"),
        ("def run():\n    return 1", "would get 'new1', but has no such parameter"),
    ],
)
def test_code_that_cannot_be_called_goes_back_to_the_model_before_anybody_votes(lab, serve, source, objection):
    planner = add_planner(lab, serve, plan(code("new1", NUMBERS), code("new2", source, ["new1"])))
    assert approve_all(lab.start(goal="Add")) == 0
    assert objection in planner.asked[1].prompt


@pytest.mark.parametrize(
    ("source", "holds"),
    [
        ("def run(load, factor=2): ...", True),
        ("def run(**results): ...", True),
        ("import functools\n@functools.cache\ndef run(load): ...", True),
        ("def run(data): ...", False),
        ("def run(load, /): ...", False),
    ],
)
def test_the_check_of_parameters_is_true_for_any_proposer(lab, source, holds):
    run = lab.start(hx.Dag.of(load))
    proposal = run.propose(run.dag.add_node(hx.python_source.node("code", {"source": source}, ["load"])))
    assert proposal.wait(PATIENCE) == ("APPLIED" if holds else "REJECTED")


@pytest.mark.parametrize(
    ("source", "result", "edges"),
    [("def run(new1):\n    return sum(new1)", 3, 1), ("def run(given):\n    return given", 5, 0)],
)
def test_a_planner_mends_code_in_place_and_a_person_approves_the_new_text(lab, serve, source, result, edges):
    first = plan(code("new1", NUMBERS), code("new2", "def run(new1):\n    return 1 / 0", ["new1"]))
    add_planner(lab, serve, first, plan(mend("python_source_2", source)))
    run = lab.start(goal="Add", inputs={"given": 5})
    assert approve_all(run) == 2
    assert run.wait(PATIENCE) == {"python_source_1": [1, 2], "python_source_2": result}
    assert len(run.dag.edges) == edges


def test_a_planner_points_a_parameter_of_its_code_at_another_node(lab, serve):
    first = plan(code("new1", "def run():\n    return 0"), code("new2", "def run(new1):\n    return sum(new1)"))
    point = {"do": "set_input", "name": "python_source_2", "param": "new1", "source": "new3"}
    add_planner(lab, serve, first, plan(code("new3", NUMBERS), point))
    run = lab.start(goal="Add")
    assert approve_all(run) == 2
    assert run.wait(PATIENCE)["python_source_2"] == 3


def test_code_that_takes_a_node_and_an_input_by_their_names_can_be_pulled(lab, serve, tmp_path):
    path = tmp_path / "graph.py"
    path.write_text("import hexdag_lab as hx\n\n\ndef load():\n    return 1\n\n\ndag = hx.Dag.of(load)\n")
    add_planner(lab, serve, plan(code("new1", "def run(load, given):\n    return load + given")))
    run = lab.start(runpy.run_path(str(path))["dag"], {"given": 2}, goal="Add")
    approve_all(run)
    run.pull(path)
    assert lab.start(runpy.run_path(str(path))["dag"], {"given": 5}).wait(PATIENCE)["python_source_1"] == 6
