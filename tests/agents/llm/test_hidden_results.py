"""A person has to approve that an agent's change gives a model a result with `preview=False`."""

import pytest

import hexdag_lab as hx
from hexdag_lab.core.base.codec import decode, encode
from hexdag_lab.testing.endpoint import ScriptedEndpoint
from tests.tools.desk import ME, PATIENCE, Kernel


@hx.node(preview=False)
def salaries():
    return {"ann": 123_457}


def head_count(salaries):
    return len(salaries)


def forward(**results):
    return results


def pause():
    return None


def task(*upstreams, agent="writer"):
    return hx.task(agent, "Sum it up.", title="Sum up").after(*upstreams)


@pytest.fixture
def model():
    with ScriptedEndpoint("A summary") as endpoint:
        yield endpoint


@pytest.fixture
def lab_options():
    return {"owner": ME, "policy": hx.Majority()}


@pytest.fixture
def lab_agents(model):
    return [
        hx.Agent("planner"),
        hx.Agent("critic"),
        hx.Agent("clerk", does="Files reports", run=lambda inputs: "filed"),
        hx.LLMAgent("writer", model="scripted", url=model.url, does="Writes reports", votes=False),
    ]


def paused_run(lab, *nodes):
    """An agent that would wake a resting run needs a person anyway."""
    run = lab.start(hx.Dag.of(*nodes, hx.question("wait", "Go on?")))
    run.wait_for_inbox(PATIENCE)
    return run


def approved_by_agents(run, *nodes, by="planner"):
    dag = run.dag
    for spec in nodes:
        dag = dag.add_node(spec)
    proposal = run.propose(dag, by=by)
    proposal.vote("critic", "approve")
    if by == ME:
        proposal.vote("planner", "approve")
    return proposal


@pytest.mark.parametrize(
    ("nodes", "state"),
    [
        pytest.param([task("salaries")], "OPEN", id="directly"),
        pytest.param([hx.NodeSpec("forward", forward).after("salaries"), task("forward")], "OPEN", id="by a new node"),
        pytest.param([task("head_count")], "APPLIED", id="by a node of the owner"),
        pytest.param([task("salaries", agent="clerk")], "APPLIED", id="to an agent that is no model"),
        pytest.param([hx.NodeSpec("pause", pause).after("salaries"), task("pause")], "APPLIED", id="only in order"),
    ],
)
def test_a_person_decides_if_a_hidden_result_would_reach_a_model(lab, nodes, state):
    assert approved_by_agents(paused_run(lab, salaries, head_count), *nodes).state == state


def test_the_card_names_the_result_and_the_model_gets_it_after_a_persons_yes(lab, model):
    run = paused_run(lab, salaries)
    proposal = approved_by_agents(run, task("salaries"))
    assert "would get the result of salaries" in proposal.to_markdown()
    assert not model.asked
    proposal.vote(ME, "approve")
    run.wait_for_inbox(PATIENCE)
    assert "123457" in model.asked[0].prompt


def test_a_persons_own_change_needs_no_second_person(lab):
    assert approved_by_agents(paused_run(lab, salaries), task("salaries"), by=ME).state == "APPLIED"


def test_a_new_edge_counts_and_an_edit_of_a_task_that_has_the_edge_does_not(lab):
    run = paused_run(lab, salaries, task("wait"))
    new_edge = run.propose(run.dag.add_edge("salaries", "sum_up"), by="planner")
    new_edge.vote("critic", "approve")
    assert new_edge.state == "OPEN"
    new_edge.vote(ME, "approve")
    edit = run.set_params("sum_up", {"task": "Be brief."}, by="planner")
    edit.vote("critic", "approve")
    assert edit.state == "APPLIED"


def test_a_person_is_asked_if_a_model_takes_an_agents_place_during_the_vote(lab, model):
    run = paused_run(lab, salaries)
    proposal = run.propose(run.dag.add_node(task("salaries", agent="clerk")), by="planner")
    lab.add_agent(hx.LLMAgent("clerk", model="scripted", url=model.url, does="Files reports", votes=False))
    proposal.vote("critic", "approve")
    assert proposal.state == "OPEN"
    proposal.vote(ME, "approve")
    assert proposal.state == "APPLIED"


@pytest.mark.parametrize("is_restarted", [False, True])
@pytest.mark.parametrize(("upstream", "state"), [("salaries", "OPEN"), ("head_count", "APPLIED")])
def test_only_a_nodes_own_option_counts_also_after_a_restart(tmp_path, lab_agents, is_restarted, upstream, state):
    kernel = Kernel(tmp_path, policy=hx.Majority(), previews=False)
    try:
        for agent in lab_agents:
            kernel.lab.add_agent(agent)
        run = paused_run(kernel.lab, salaries, head_count)
        if is_restarted:
            run = kernel.restart(run)
        assert approved_by_agents(run, task(upstream)).state == state
    finally:
        kernel.lab.close()


def test_the_option_is_journaled_and_changes_no_digest():
    plain_spec = hx.NodeSpec("count", head_count)
    hidden_spec = decode(encode(plain_spec.but(preview=False)))
    assert (hidden_spec.preview, hidden_spec.digest) == (False, plain_spec.digest)


@hx.tool(approve=lambda amount: amount > 50)
def refund(amount: int) -> str:
    """Pay money back."""
    return "done"


@hx.tool(approve=True)
def mail(text: str) -> str:
    """Send a mail."""
    return "sent"


@pytest.mark.parametrize(("tool", "is_told"), [(refund, True), (mail, False)])
def test_the_card_of_a_plan_says_if_a_function_decides_which_calls_need_a_vote(lab, model, tool, is_told):
    lab.add_agent(hx.LLMAgent("teller", model="scripted", url=model.url, does="Pays", tools=[tool], votes=False))
    run = paused_run(lab)
    proposal = run.propose(run.dag.add_node(task(agent="teller")), by="planner")
    assert ("teller can act without a vote" in proposal.to_markdown()) == is_told
    proposal.vote("critic", "approve")
    assert proposal.state == "APPLIED"
