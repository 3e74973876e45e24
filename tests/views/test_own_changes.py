"""A person adds a step or removes a node on a screen, and sees what the team waits for."""

import pytest

import hexdag_lab as hx
from tests.runtime.kit import until

from .plans import add_members, new_lab, plan, start
from .screens import Screen


@pytest.fixture
def shown():
    """A run, and the cell in which its owner sees it."""
    with new_lab() as lab:
        add_members(lab)
        lab.add_agent(hx.Agent("writer", does="Writes reports", run=lambda inputs: inputs))
        run = start(lab)
        screen = Screen(lab, only=run)
        until(lambda: "run" in screen.parts)
        yield run, screen
        screen.bench.stop()


def test_a_task_is_named_after_its_title_and_gets_the_results_above_it(shown):
    run, screen = shown
    screen.go(adds_step=True)
    assert until(lambda: screen.parts.get("step_choices"))["takers"] == {"writer": "Writes reports"}
    params = {"task": "Tell the customers.", "title": "Alert"}
    assert screen.act("add_step", agent="writer", params=params, after=["alert"]) == ""
    assert run.wait(30)["alert_2"] == {"task": "Tell the customers.", "alert": "timeouts"}
    assert run.dag.nodes["alert_2"].params == params


def test_a_typed_number_stays_text_for_a_parameter_that_takes_texts(shown):
    run, screen = shown
    assert screen.act("add_step", operation="pull_logs", params={"service": "7", "minutes": "7"}) == ""
    assert until(lambda: run.dag.nodes.get("pull_logs_1")).params == {"service": "7", "minutes": 7}


@pytest.mark.parametrize(
    ("typed", "result"), [("from root_cause", ""), ('"root_cause"', "root_cause"), ("from Leeds", "from Leeds")]
)
def test_a_parameter_takes_the_result_of_a_node_or_its_name_as_a_text(shown, typed, result):
    run, screen = shown
    assert screen.act("add_step", operation="pull_logs", params={"service": typed}) == ""
    until(lambda: "pull_logs_1" in run.dag)
    assert run.wait(30)["pull_logs_1"] == result


@pytest.mark.parametrize(
    ("form", "error"),
    [
        ({"agent": "writer", "params": {"task": " "}}, "must say in words what to do"),
        ({"agent": "sre", "params": {"task": "Look."}}, "sre takes no tasks in this run; choose writer"),
        ({"operation": "restart"}, "restart"),
        ({"operation": "pull_logs", "after": ["alarm"]}, "the run has no node 'alarm'"),
        ({"operation": "pull_logs", "after": ["root_cause"], "before": ["alert"]}, "cycle"),
        ({"operation": "pull_logs", "params": {"service": "alert "}}, "For its result, type: from alert"),
        ({"operation": "diagnose"}, "nothing fills its parameter 'logs'"),
    ],
)
def test_a_mistake_in_the_form_is_named_and_changes_nothing(shown, form, error):
    run, screen = shown
    assert error in screen.act("add_step", **form)
    assert (run.dag.version, list(run.inbox())) == (1, [])


def test_a_node_whose_result_is_needed_stays(shown):
    run, screen = shown
    assert "root_cause cannot run without alert" in screen.act("remove", node="alert")
    assert not run.proposals
    assert screen.act("remove", node="root_cause") == ""
    until(lambda: list(run.dag) == ["alert"])


def test_a_node_is_removed_together_with_those_that_cannot_run_without_it(shown):
    run, screen = shown
    run.propose(plan(run, ["cart"]), by="sre").vote("dana", "approve")
    until(lambda: screen.parts["run"]["done"] == 4)
    screen.go(node="cart_logs")
    others = until(lambda: screen.parts.get("node"))["needed_by"]
    assert others == ["cart_check"]  # root_cause takes any number of findings
    assert screen.act("remove", node="cart_logs", others=others) == ""
    until(lambda: sorted(run.dag) == ["alert", "root_cause"])


def test_a_node_is_removed_together_with_its_outputs(shown):
    run, screen = shown
    run.propose(run.dag.add_node(hx.NodeSpec("split", lambda: (1, 2), outputs=("train", "test")))).wait(30)
    run.wait(30)
    assert screen.act("remove", node="split", others=["train", "test"]) == ""
    until(lambda: sorted(run.dag) == ["alert", "root_cause"])


def test_the_team_says_who_waits_for_which_vote(shown):
    run, screen = shown
    run.propose(plan(run, ["cart"]), by="sre")
    expected = {"dba": "idle", "sre": "waits for the vote on A", "writer": "idle"}
    until(lambda: {member["name"]: member["text"] for member in screen.parts.get("members", ())} == expected)
