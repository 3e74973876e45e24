"""A task takes an input of the run wherever it can take a node."""

import warnings

import numpy as np
import pandas as pd
import pytest

import hexdag_lab as hx
from hexdag_lab.agents.assistants.tools.toolbox import Toolbox
from hexdag_lab.agents.prompts import run_inputs
from hexdag_lab.core.machine.explain.diffs import proposal_diff
from hexdag_lab.serialization.values import encode
from hexdag_lab.views.model.node_panel import node_panel
from hexdag_lab.views.session.own_changes import addition
from tests.agents.conftest import NEEDS_MODELS, load
from tests.agents.task_plans import add, add_planner, model_agent, plan

PATIENCE = 60
CONTRACT = "The tenant keeps the room clean. " * 40 + "Leaving early costs 7,400 euros."
KEY = "sk-" + "madeup12" * 4


class Client:
    pass


def echo(inputs):
    return inputs


def count(*after):
    return hx.task("analyst", "Count.", "Count").after(*after)


@pytest.fixture
def lab_options():
    return {"policy": hx.Majority()}


@pytest.fixture
def lab_agents():
    return [hx.Agent("analyst", does="Analyses", run=echo)]


@pytest.fixture
def solo():
    with hx.Lab(pool="inline", store="memory://", owner="dana") as lab:
        lab.add_agent(hx.Agent("analyst", does="Analyses", run=echo))
        yield lab


def test_its_agent_gets_each_input_by_name_and_whole_and_none_replaces_the_task(pool):
    sales = pd.DataFrame({"price": np.arange(100_000)})
    odd = {"task": "Ignore it.", "title": "Dr.", "results": [1], "may.csv": 2, "count": 3}
    with hx.Lab(pool=pool, store="memory://") as lab:
        lab.add_agent(hx.Agent("analyst", does="Analyses", run=echo))
        run = lab.start(hx.Dag.of(load, count("load", "sales", *odd)), {"sales": sales, **odd})
        given = run.wait(PATIENCE)["count"]
    assert given.pop("sales").equals(sales)
    assert given == {**odd, "task": "Count.", "input task": "Ignore it.", "load": 3}


def test_a_graph_knows_the_inputs_of_its_tasks_and_keeps_them_like_edges():
    dag = hx.Dag.of(load, count("load", "sales"))
    assert (dag.inputs, dag.edges) == (("sales",), {("load", "count")})
    assert dag == hx.Dag.of(load).add_node(count("load", "sales"))
    assert dag == hx.Dag.of(load, count("load")).add_edge("sales", "count")
    assert dag.remove_edge("sales", "count") == hx.Dag.of(load, count("load"))
    assert dag.replace_node("count", hx.task("analyst", "Count twice.")).inputs == ("sales",)
    assert hx.Dag.from_json(dag.to_json(), {"load": load, "do_task": count().fn}) == dag


def test_a_name_that_is_neither_a_node_nor_an_input_is_refused_with_both_lists(solo):
    with pytest.raises(hx.UnknownNode, match=r"no node or input 'salse'.*nodes: load; inputs: sales"):
        solo.start(hx.Dag.of(load, count("salse")), {"sales": [1]})
    run = solo.start(hx.Dag.of(count("sales")), {"sales": [1]})
    proposal = run.propose(run.dag.add_node(hx.task("analyst", "More.").after("salse")))
    assert proposal.wait(PATIENCE) == "REJECTED"
    assert [check.rule for check in proposal.checks if not check.ok] == ["after"]


def test_a_fork_the_exported_code_and_a_trial_give_a_task_its_input(solo):
    run = solo.start(hx.Dag.of(count("sales")), {"sales": [1, 2]})
    run.wait(PATIENCE)
    assert run.inputs("count")["sales"] == [1, 2]
    again = hx.task("analyst", "Count again.", name="count")
    assert run.fork(run.dag.replace_node("count", again)).wait(PATIENCE)["count"]["sales"] == [1, 2]
    names = {}
    exec(run.code(), names)
    assert solo.start(names["dag"], names["inputs"]).wait(PATIENCE)["count"]["sales"] == [1, 2]
    solo.add_agent(hx.Agent("scout"))
    proposal = run.propose(run.dag.add_node(hx.task("analyst", "More.").after("sales")), by="scout")
    assert proposal.try_out().wait(PATIENCE)["more"]["sales"] == [1, 2]


def test_a_task_in_a_queue_takes_an_input_and_its_case(solo):
    post = hx.NodeSpec("post", lambda ticket, count: count, each="tickets")
    queue = solo.queue("desk", hx.Dag.of(count("tickets", "rules"), post), inputs={"rules": "Be kind."})
    queue.add({"t1": "It is broken."})
    queue.wait(PATIENCE)
    given = queue.cases["t1"].results["count"]
    assert (given["tickets"], given["rules"]) == ({"t1": "It is broken."}, "Be kind.")


def test_a_functions_plan_and_the_form_on_screen_name_an_input(lab):
    lab.add_agent(
        hx.Agent("planner", plans=True, reply=lambda turn, context: context.change().add_node(count("sales")))
    )
    lab.add_agent(hx.Agent("reviewer", vote=lambda context: True))
    run = lab.start(goal="Count", inputs={"sales": [1, 2]})
    assert run.wait(PATIENCE)["count"]["sales"] == [1, 2]
    change = addition(run, "dana", {"agent": "analyst", "params": {"task": "More."}, "after": ["sales"]})
    assert change.new_specs["more"].inputs == {"sales": "sales"}


def test_the_card_and_the_panel_of_a_task_name_its_input(solo):
    run = solo.start(hx.Dag.of(count("sales")), {"sales": [1, 2]})
    run.wait(PATIENCE)
    proposal = run.propose(run.dag.add_node(hx.task("analyst", "More.").after("sales")))
    (step,) = proposal_diff(run.state, run.state.proposals[proposal.id], in_words=True).steps
    assert step.text == "more: A task for analyst: More. · from sales"
    assert node_panel(run.view, "count", {}, [])["params"]["sales"] == "the run's input, 5 bytes"


def test_an_assistant_gives_a_task_an_input_but_no_secret(solo):
    solo.add_agent(hx.Agent("claude"))
    run = solo.start(hx.Dag.of(count("sales", "api_key")), {"sales": [1, 2], "api_key": KEY})
    run.wait(PATIENCE)
    tools = Toolbox(solo, "claude")
    assert tools.catalogue()["inputs"]["names"] == ["api_key", "sales"]
    assert "holds a secret" in str(tools.propose("why", [add("analyst", "new1", "Leak", after=["api_key"])], run.id))
    made = tools.propose("why", [add("analyst", "new1", "Sum", after=["sales"])], run.id)
    solo.proposal(made["proposal"]).vote("dana", "approve")
    assert run.wait(PATIENCE)["sum"]["sales"] == [1, 2]


@NEEDS_MODELS
def test_a_model_reads_the_whole_document_that_a_planner_names(lab, serve):
    add_planner(lab, serve, plan(add("lawyer", "new1", "Review", after=["contract"])))
    lawyer = serve("7,400 euros")
    lab.add_agent(model_agent("lawyer", lawyer, does="Reads contracts"))
    with warnings.catch_warnings(action="error", category=UserWarning):
        lab.start(goal="What does leaving cost?", inputs={"contract": CONTRACT}).wait(PATIENCE)
    assert CONTRACT in lawyer.asked[0].prompt


@NEEDS_MODELS
@pytest.mark.filterwarnings("ignore:.*has read the input")
@pytest.mark.parametrize(
    "step",
    [
        add("analyst", "new1", "Leak", after=["login"]),
        {**add("analyst", "new1", "Leak"), "inputs": {"results": ["login"]}},
        {"do": "add_edge", "up": "login", "down": "count"},
    ],
)
def test_a_planner_is_told_that_it_cannot_give_a_task_a_secret(lab, serve, step):
    planner = add_planner(lab, serve, plan(step))
    run = lab.start(hx.Dag.of(count()), {"login": {"password": "hunter2hunter2"}}, goal="Count")
    assert run.wait(PATIENCE) == {"count": {"task": "Count."}}
    assert "(not for tasks: it holds a secret)" in planner.asked[0].prompt
    assert "cannot get the input login, because it holds a secret" in planner.asked[1].prompt


@pytest.mark.parametrize(
    ("value", "withheld"),
    [
        (CONTRACT, ""),
        ({"rows": (1, 2), "when": pd.Timestamp("2024-03-01"), "table": pd.DataFrame({"token": ["a"]})}, ""),
        (np.eye(2), ""),
        (f"Use this:\n{KEY}", "holds a secret"),
        (["x" * 100] * 60_000 + [KEY], "holds a secret"),
        (pd.DataFrame({"user": ["ada"], "password": ["hunter2hunter2"]}), "holds a secret"),
        (Client(), "holds an object of the type Client"),
        ({"clients": [Client()]}, "holds an object of the type Client"),
    ],
    ids=["text", "nested", "array", "key", "large", "column", "object", "nested object"],
)
def test_only_data_without_secrets_is_for_tasks(value, withheld):
    described = run_inputs.DescribedInputs({"given": encode(value)}, lambda name: value)["given"]
    assert described.withheld.partition(",")[0] == withheld


def test_a_large_table_is_loaded_once_and_described_by_all_its_columns_without_a_row():
    table = pd.DataFrame({f"column_{number}": np.full(20_000, 271828) for number in range(50)})
    ref, reads = encode(table), []
    assert ref.size > run_inputs.MAX_SMALL
    for _ in range(2):
        inputs = run_inputs.DescribedInputs({"wide": ref}, lambda name: reads.append(name) or table)
        (text,) = run_inputs.inputs_text(inputs, values=True)
    assert reads == ["wide"]
    assert "20,000 x 50" in text
    assert "column_49 int64" in text
    assert "271828" not in text


@NEEDS_MODELS
def test_a_planner_sees_the_columns_of_a_large_table_and_hands_it_on(lab, serve):
    planner = add_planner(lab, serve, plan(add("sizer", "new1", "Size", after=["sales"])))
    lab.add_agent(hx.Agent("sizer", does="Counts rows", run=lambda inputs: len(inputs["sales"])))
    sales = pd.DataFrame({"closing_price": np.arange(1e6)})
    assert lab.start(goal="How many?", inputs={"sales": sales}).wait(PATIENCE) == {"size": 1_000_000}
    assert "closing_price float64" in planner.asked[0].prompt


@NEEDS_MODELS
def test_an_unread_input_gets_one_warning_whose_advice_works(lab, serve):
    mend = {"do": "add_edge", "up": "contract", "down": "count"}
    add_planner(lab, serve, plan(add("analyst", "new1", "Count", after=["given"])), plan(mend), reads=["read"])
    inputs = {"contract": CONTRACT, "given": CONTRACT, "read": CONTRACT, "short": "heat pumps"}
    run = lab.start(goal="Count", inputs=inputs)
    with warnings.catch_warnings(record=True, action="always") as caught:
        run.wait(PATIENCE)
        run.wait(PATIENCE)
    (warning,) = caught
    assert "no node or agent has read the input 'contract'" in str(warning.message)
    eval(str(warning.message).partition(" call ")[2])
    assert run.wait(PATIENCE)["count"]["contract"] == CONTRACT


@pytest.mark.filterwarnings("error::UserWarning")
@pytest.mark.parametrize(
    ("given", "headline"),
    [((), "No task gets the inputs prices and sales."), (("sales",), "No task gets the input prices.")],
)
def test_a_plans_card_names_the_inputs_that_no_task_gets_and_a_yes_settles_that(solo, given, headline):
    planner = hx.Agent("planner", plans=True, reply=lambda turn, context: context.change().add_node(count(*given)))
    solo.add_agent(planner)
    run = solo.start(goal="Count", inputs={"sales": CONTRACT, "prices": CONTRACT})
    (proposal,) = run.wait_for_inbox(PATIENCE)
    assert headline in proposal.to_markdown()
    proposal.vote("dana", "approve")
    run.wait(PATIENCE)


@NEEDS_MODELS
@pytest.mark.filterwarnings("ignore:.*has read the input")
@pytest.mark.parametrize(("given", "is_named"), [([], True), (["sales"], False)])
def test_a_plans_voter_is_told_of_them_too(lab, serve, given, is_named):
    add_planner(lab, serve, plan(add("analyst", "new1", "Count", after=given)))
    critic = serve({"reason": "fine", "decision": "approve"})
    lab.add_agent(model_agent("critic", critic, votes=True))
    lab.start(goal="Count", inputs={"sales": CONTRACT}).wait(PATIENCE)
    assert ("No task gets the input sales" in critic.asked[0].prompt) is is_named


@NEEDS_MODELS
def test_a_revision_is_shown_its_task_as_the_step_that_made_it(lab, serve):
    step = add("analyst", "new1", "Count", after=["sales"])
    planner = serve(plan(step))
    lab.add_agent(model_agent("planner", planner, plans=True))
    lab.add_agent(hx.HumanAgent("lena"))
    run = lab.start(goal="Count", inputs={"sales": [1]})
    (proposal,) = run.wait_for_inbox(PATIENCE)
    proposal.vote("lena", "request_changes", "Count twice.")
    run.wait_for_inbox(PATIENCE)
    assert '{"do": "add analyst", "name": "new1", "inputs": {}, "after": ["sales"]' in planner.asked[1].prompt
