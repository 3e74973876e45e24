"""Tasks, notes and the check of a goal together, and with the features that they meet."""

import pytest

import hexdag_lab as hx
from hexdag_lab.agents.assistants.tools.toolbox import Toolbox
from hexdag_lab.core.machine.explain.outline import CardOutline
from hexdag_lab.core.machine.invariants import violations
from hexdag_lab.testing.endpoint import ToolCall
from tests.agents.conftest import NEEDS_MODELS
from tests.runtime.kit import until

pytestmark = NEEDS_MODELS

PATIENCE = 60
FIND = hx.task("researcher", "Find the prices", "Find prices")
WRITE = hx.task("writer", "Write it", "Write report").after("find_prices")


@hx.tool(read_only=True)
def search(query: str) -> str:
    """Search the web."""
    return "found a pump"


@hx.tool
def mail(text: str) -> str:
    """Send a mail."""
    return "it was sent"


def write(inputs):
    return f"Report: {inputs['find_prices']}" + (" [1]" if "sources" in inputs["task"] else "")


def add(agent, label, title, after=()):
    return {"do": f"add {agent}", "name": label, "params": {"title": title, "task": "Do it."}, "after": list(after)}


PLAN = [add("researcher", "new1", "Find prices"), add("writer", "new2", "Write report", ["new1"])]


def script(prompt):
    if "You vote on a proposal" in prompt:
        return {"reason": "fine", "decision": "approve"}
    if "You are researcher" in prompt:
        if "found a pump" not in prompt:
            return ToolCall("search", {"query": "pump"})
        return "900 euros" if "in euros" in prompt else "1000 dollars"
    if "You are mailer" in prompt:
        text = "euros" if "900 euros" in prompt else "dollars"
        return "Done." if "it was sent" in prompt else ToolCall("mail", {"text": text})
    if "The goal is not met" in prompt:
        step = {"do": "set_param", "name": "write_report", "param": "task", "value": "Write it, with sources"}
        return {"reason": "it lacks sources", "steps": [step]}
    return {"reason": "a plan", "steps": PLAN}


@pytest.fixture
def endpoint(serve):
    return serve(script)


@pytest.fixture
def model(endpoint):
    return lambda name, **options: hx.LLMAgent(name, model="scripted", url=endpoint.url, **options)


@pytest.fixture
def lab_agents(model):
    return [
        model("researcher", does="Finds facts", tools=[search]),
        hx.Agent("writer", does="Writes reports", run=write),
    ]


def finished(lab, *nodes, **options):
    run = lab.start(hx.Dag.of(*nodes), **options)
    run.wait(PATIENCE)
    return run


def approved(run):
    """Say yes to all that waits for the owner, and return the results."""

    def rests():
        for proposal in run.inbox():
            if proposal.tally.needs == ("dana",):
                proposal.vote("dana", "approve")
        return run.resting

    until(rests, seconds=PATIENCE)
    return run.wait(PATIENCE)


@pytest.mark.parametrize("policy", ["solo", "pair", "owners", "committee", "autopilot"])
def test_a_plan_a_repair_and_a_note_pass_under_each_named_policy(lab, model, endpoint, policy):
    lab.add_agent(model("planner", plans=True))
    run = lab.start(goal="Compare pumps", done_when=lambda result: "[1]" in result, policy=policy)
    approved(run)
    run.steer("find_prices", "in euros")
    assert approved(run)["write_report"] == "Report: 900 euros [1]"
    assert (run.goal_check.met, run.goal_check.version) == (True, 4)
    assert sum("You are researcher" in request.prompt for request in endpoint.asked) == 3
    assert not list(violations(run.state))


def test_a_note_that_would_change_an_action_below_asks_a_person_first(lab, model):
    lab.add_agent(model("mailer", does="Sends mail", tools=[mail]))
    run = finished(lab, FIND, hx.task("mailer", "Mail it").after("find_prices"))
    run.steer("find_prices", "be brief")
    run.wait(PATIENCE)
    run.steer("find_prices", "in euros")
    (request,) = run.wait_for_inbox(PATIENCE)
    assert request.step.arguments == {"text": "euros"}


def test_a_task_needs_a_person_if_its_taker_gets_an_action_during_the_vote(lab, model):
    lab.add_agent(model("planner", plans=True))
    lab.add_agent(hx.Agent("critic", trust=5))
    run = lab.start(goal="Compare pumps", policy=hx.Majority())
    (plan,) = until(lambda: list(run.proposals.values()))
    lab.add_agent(model("researcher", does="Finds facts", tools=[search, mail]))
    plan.vote("critic", "approve")
    assert (plan.state, list(run.dag)) == ("OPEN", [])
    assert "find_prices: a task for an agent that can act without a vote" in str(plan.tally)
    plan.vote("dana", "approve")
    assert run.wait(PATIENCE)["write_report"] == "Report: 1000 dollars"


def test_the_callbacks_of_a_task_take_upstream_results_by_name(lab):
    lab.add_agent(hx.Agent("clumsy", does="Fails", run=lambda inputs: 1 / 0))
    convert = hx.task("writer", "Convert", when=lambda find_prices: "euros" in find_prices)
    check = hx.task("clumsy", "Check", on_error=lambda error, find_prices, task: f"{task}: {find_prices}")
    run = finished(lab, FIND, convert.after("find_prices"), check.after("find_prices"))
    assert (run.nodes["convert"].state, run.result("check")) == ("SKIPPED", "Check: 1000 dollars")
    run.steer("find_prices", "in euros")
    assert run.wait(PATIENCE)["convert"] == "Report: 900 euros"


def test_a_task_that_should_be_a_map_names_the_way():
    with pytest.raises(hx.SchemaError, match=r"cannot be a map.*agent='writer'"):
        hx.task("writer", "Write it", each="rows")


def test_an_assistant_adds_tasks(lab):
    lab.add_agent(hx.Agent("claude"))
    run = finished(lab, FIND)
    tools = Toolbox(lab, "claude")
    assert [each["do"] for each in tools.catalogue()["operations"]] == ["add researcher", "add writer"]
    tools.propose("a report", [add("writer", "new1", "Write report", ["find_prices"])])
    assert approved(run)["write_report"] == "Report: 1000 dollars"


def test_the_source_of_a_task_is_its_words(lab):
    lab.add_agent(hx.Agent("claude"))
    run = finished(lab, FIND)
    call = "hx.task('researcher', 'Find the prices', title='Find prices')"
    assert run.source("find_prices").strip() == call
    assert call in Toolbox(lab, "claude").source("find_prices")["text"]


def test_tasks_from_json_run_although_no_catalog_lists_them(lab):
    dag = hx.Dag.of(FIND, WRITE)
    loaded = hx.Dag.from_json(dag.to_json(), {})
    assert loaded.digest == dag.digest
    assert lab.start(loaded).wait(PATIENCE)["write_report"] == "Report: 1000 dollars"


def test_a_plan_a_repair_and_a_note_are_rehearsed_without_a_model(model, endpoint, tmp_path):
    for option in ("record", "rehearse"):
        endpoint.asked.clear()
        tape = {option: tmp_path / "tape.jsonl"}
        with hx.Lab(pool="inline", store="memory://", policy=hx.Majority()) as team:
            team.add_agent(model("planner", plans=True, **tape))
            team.add_agent(model("researcher", does="Finds facts", tools=[search], **tape))
            team.add_agent(hx.Agent("writer", does="Writes reports", run=write))
            run = team.start(goal="Compare pumps", done_when=lambda result: "[1]" in result)
            run.wait(PATIENCE)
            run.steer("find_prices", "in euros")
            assert run.wait(PATIENCE)["write_report"] == "Report: 900 euros [1]"
        assert bool(endpoint.asked) is (option == "record")


def test_the_advice_for_an_agent_that_never_looks_works(lab):
    run = finished(lab, FIND, WRITE)
    why = run.steer("write_report", "In German").why
    assert "function of writer" in why
    assert "add that agent again, then run.rerun('write_report')" in why
    lab.add_agent(hx.Agent("writer", does="Writes reports", run=lambda inputs: hx.context().notes()))
    run.rerun("write_report")
    run.wait(PATIENCE)
    run.steer("write_report", "In German")
    assert run.wait(PATIENCE)["write_report"] == ["In German"]


def test_steer_says_why_no_plan_has_come(lab):
    lab.add_agent(hx.Agent("planner", plans=True, reply=lambda turn, context: "Which pumps?"))
    with pytest.raises(hx.UnknownNode, match=r"there is no plan.*Which pumps\?"):
        lab.start(goal="Compare").steer("find_prices", "in euros")


@pytest.mark.parametrize(("is_fork", "says", "calls"), [(False, "its last look", 1), (True, "its start", 2)])
def test_the_card_of_a_note_says_which_calls_are_paid_again(lab, endpoint, is_fork, says, calls):
    lab.add_agent(hx.HumanAgent("sam"))
    run = finished(lab, FIND)
    if is_fork:
        run = run.fork()
        run.wait(PATIENCE)
    note = run.steer("find_prices", "in euros", by="sam")
    (alert,) = CardOutline(run.state, run.state.proposals[note.id]).alerts
    assert says in alert["headline"]
    assert ("are not repeated" in str(alert["details"])) is not is_fork
    with pytest.raises(hx.Refused, match="no code to try"):
        note.try_out()
    assert approved(run)["find_prices"] == "900 euros"
    assert sum("You are researcher" in request.prompt for request in endpoint.asked) == 2 + calls


def test_a_key_in_a_note_reaches_its_node_but_no_report(lab, tmp_path):
    key = "sk-" + "a1B2" * 10
    lab.add_agent(hx.Agent("writer", does="Writes reports", run=lambda inputs: len(str(hx.context().notes()))))
    run = finished(lab, hx.task("writer", "Write"))
    note = run.steer("write", f"use {key}")
    assert run.wait(PATIENCE)["write"] == len(str([f"use {key}"]))
    assert key not in run.report(tmp_path / "report.html").read_text() + note.to_markdown()


def test_no_cached_node_below_keeps_what_a_note_has_made(lab):
    @hx.node(cache=True)
    def shout(find_prices):
        return find_prices.upper()

    run = finished(lab, FIND, shout)
    run.steer("find_prices", "in euros")
    assert run.wait(PATIENCE)["shout"] == "900 EUROS"
    assert finished(lab, FIND, shout).result("shout") == "1000 DOLLARS"


def test_an_agent_with_tools_works_on_the_cases_of_a_queue(lab):
    @hx.node(each="tickets", agent="researcher")
    def solve(tickets) -> str:
        """Find the price."""

    desk = lab.queue("desk", hx.Dag.of(solve))
    desk.add({"a": "Aero", "b": "Terra"})
    assert desk.wait(PATIENCE)["solve"] == {"a": "1000 dollars", "b": "1000 dollars"}
    assert desk.state.calls["researcher"].calls == 4
