"""What planners, voters and the agents of later tasks read about a team's work."""

import json
import re
from random import Random

import pytest

import hexdag_lab as hx
from hexdag_lab.core.machine.discussion.briefings import briefing_for
from hexdag_lab.testing.endpoint import ToolCall, in_turn
from tests.agents.conftest import NEEDS_MODELS
from tests.agents.task_plans import add, add_planner, model_agent, plan

pytestmark = NEEDS_MODELS
PATIENCE = 60
FIRST = plan(add("writer", "new1", "Report"))
FOLLOW_UP = plan(add("writer", "new1", "More", "Look into it.", ["report"]))
QUESTION = "And what do they cost in Norway?"


@hx.tool(read_only=True, name="web_search")
def search(query: str) -> str:
    """Search the web."""
    return "nothing"


def cites(report):
    return "[1]" in report, "it cites no source"


@pytest.fixture
def lab_options():
    return {"policy": hx.Majority()}


def add_writer(lab, serve, script, **options):
    endpoint = serve(script)
    lab.add_agent(model_agent("writer", endpoint, does="Writes", **options))
    return endpoint


def test_a_planner_is_told_which_agents_have_tools(lab, serve):
    planner = add_planner(lab, serve, FIRST)
    writer = add_writer(lab, serve, "done")
    lab.add_agent(model_agent("researcher", writer, does="Finds", tools=[search]))
    lab.add_agent(hx.Agent("crew", does="Does anything", run=len))
    lab.start(goal="Compare").wait(PATIENCE)
    takers = "- crew: Does anything\n- researcher: Finds (its tools: web_search)\n- writer: Writes (no tools"
    assert takers in planner.asked[0].prompt


@pytest.mark.parametrize("has_more", [True, False])
def test_a_planner_is_told_only_of_the_turns_that_it_will_get(lab, serve, has_more):
    planner = add_planner(lab, serve, FIRST, watches=["writer"] * has_more)
    add_writer(lab, serve, "done [1]")
    lab.start(goal="Compare", done_when=cites if has_more else None).wait_for_inbox(PATIENCE)
    prompt = planner.asked[0].prompt
    assert "You will be asked again if a node fails" in prompt
    assert ("the goal's check is not met" in prompt, "after each result of writer" in prompt) == (has_more, has_more)


@pytest.mark.slow
def test_only_the_tasks_of_a_follow_up_get_its_question_also_when_they_run_again(pool, serve):
    with hx.Lab(pool=pool, store="memory://", policy=hx.Majority()) as lab:
        add_planner(lab, serve, FIRST, FOLLOW_UP)
        writer = add_writer(lab, serve, "done")
        run = lab.start(goal="Compare")
        run.wait(PATIENCE)
        run.tell("planner", QUESTION)
        run.wait(PATIENCE)
        run.rerun("more").wait(PATIENCE)
        run.wait(PATIENCE)
    told = {("Look into it." in asked.prompt, QUESTION in asked.prompt) for asked in writer.asked}
    assert told == {(False, False), (True, True)}


def test_the_task_that_replaces_a_failed_one_of_a_follow_up_gets_the_question(lab, serve):
    broken = plan(add("broken", "new1", "More"))
    repair = plan(add("writer", "new1", "Again"), {"do": "remove_node", "name": "more"})
    add_planner(lab, serve, FIRST, broken, repair)
    writer = add_writer(lab, serve, "done")
    lab.add_agent(hx.Agent("broken", does="Fails", run=lambda inputs: 1 / 0))
    run = lab.start(goal="Compare")
    run.wait(PATIENCE)
    run.tell("planner", QUESTION)
    assert "again" in run.wait(PATIENCE)
    assert QUESTION in writer.asked[-1].prompt


def test_a_task_that_runs_again_for_an_unmet_goal_reads_the_reason_and_its_draft(pool, serve):
    with hx.Lab(pool=pool, store="memory://", policy=hx.Majority()) as lab:
        add_planner(lab, serve, FIRST, plan({"do": "rerun", "name": "report"}))
        writer = add_writer(lab, serve, in_turn("Aero is cheap.", "Aero is cheap [1]."))
        assert lab.start(goal="Compare", done_when=cites).wait(PATIENCE) == {"report": "Aero is cheap [1]."}
    assert "it cites no source" in writer.asked[1].prompt
    assert "Aero is cheap." in writer.asked[1].prompt


def test_the_follow_up_of_an_earlier_release_keeps_its_words_in_a_store_and_in_a_recording(lab, serve, tmp_path):
    add_planner(lab, serve, FIRST, FOLLOW_UP)
    add_writer(lab, serve, "done", record=tmp_path / "tape.jsonl")
    run = lab.start(goal="Compare")
    run.wait(PATIENCE)
    run.tell("planner", QUESTION)
    run.wait(PATIENCE)
    keys = [json.loads(line)["question"] for line in (tmp_path / "tape.jsonl").read_text().splitlines()]
    assert [QUESTION in key for key in keys] == [False, False]
    state = run.state
    old_turns = tuple(turn._replace(briefs_tasks=False) for turn in state.discussion.turns)
    assert briefing_for(state, "more").question == QUESTION
    assert briefing_for(state._replace(discussion=state.discussion._replace(turns=old_turns)), "more") is None


def test_a_voter_reads_each_task_once_with_its_agent_and_inputs_and_no_python(lab, serve):
    planner = serve(plan(add("writer", "new1", "Report", "Compare the pumps.", ["prices"])))
    voter = serve({"reason": "fine", "decision": "approve"})
    lab.add_agent(model_agent("planner", planner, plans=True))
    lab.add_agent(model_agent("critic", voter, votes=True))
    add_writer(lab, serve, "done")
    lab.start(goal="Help", inputs={"prices": [1]}).wait(PATIENCE)
    prompt = voter.asked[0].prompt
    assert prompt.count("Compare the pumps.") == 1
    assert "+ report: a task for writer, with the run's prices" in prompt
    assert "do_task" not in prompt


def test_a_team_works_with_names_in_hindi(tmp_path, serve):
    with hx.Lab(pool="inline", store=tmp_path / "lab.db", policy=hx.Majority()) as lab:
        steps = add("writer", "new1", "कीमतें खोजें"), add("writer", "new2", "रिपोर्ट", after=["new1"])
        add_planner(lab, serve, plan(*steps))
        add_writer(lab, serve, "done")
        run = lab.start(goal="तुलना")
        assert list(run.wait(PATIENCE)) == ["कीमतें_खोजें", "रिपोर्ट"]
        names = {}
        exec(run.code(), names)
        assert names["dag"].edges == {("कीमतें_खोजें", "रिपोर्ट")}


@hx.tool
def send(text: str) -> str:
    """Send an email."""
    return "sent"


def test_a_planner_is_told_which_tools_act_and_how_long_a_text_is(lab, serve):
    planner = add_planner(lab, serve, FIRST)
    add_writer(lab, serve, "done", tools=[search, send, hx.tool(cites, approve=True, name="publish")])
    lab.start(goal="Compare", inputs={"contract": "A clause. " * 500, "city": "Oslo"}).wait_for_inbox(timeout=PATIENCE)
    prompt = planner.asked[0].prompt
    assert "web_search, send [acts], publish [acts and needs approval]" in prompt
    assert re.findall(r"([\d,]+) characters", prompt) == ["5,000"]


@pytest.mark.parametrize(
    ("done_when", "told"),
    [(lambda result: True, "must end in exactly one node"), (cites, "a node called report, which is missing")],
)
def test_a_planner_is_told_what_the_check_reads(lab, serve, done_when, told):
    planner = add_planner(lab, serve, FIRST)
    add_writer(lab, serve, "done [1]")
    lab.start(goal="Compare", done_when=done_when).wait_for_inbox(PATIENCE)
    assert told in planner.asked[0].prompt


def test_a_task_is_not_told_that_the_graph_has_the_wrong_shape(lab, serve):
    two_ends = plan(add("writer", "new1", "Report"), add("writer", "new2", "Aside"))
    planner = add_planner(lab, serve, two_ends, plan({"do": "add_edge", "up": "aside", "down": "report"}))
    writer = add_writer(lab, serve, "done")
    run = lab.start(goal="Compare", done_when=lambda result: True)
    run.wait(PATIENCE)
    assert run.goal_check.met
    assert "A task takes any node" in planner.asked[1].prompt
    assert "aside: " in writer.asked[-1].prompt
    assert "one node" not in writer.asked[-1].prompt


def test_the_error_for_several_last_nodes_says_how_to_name_one(lab):
    dag = hx.Dag.of(hx.NodeSpec("report", lambda: "[1]"), hx.NodeSpec("side", lambda: 1))
    with pytest.raises(hx.GoalNotMet, match="can name one node, such as `report`"):
        lab.start(dag, done_when=lambda result: True).wait(PATIENCE)
    run = lab.start(dag, done_when=lambda report: True)
    run.wait(PATIENCE)
    assert run.goal_check.met


@pytest.mark.filterwarnings("ignore:.*may act a second time")
def test_a_repair_is_planned_and_judged_knowing_the_reason_the_agent_and_its_actions(lab, serve):
    edit = {"do": "set_param", "name": "report", "param": "task", "value": "Cite a source."}
    planner = serve(in_turn(FIRST, plan(edit)))
    voter = serve({"reason": "fine", "decision": "approve"})
    lab.add_agent(model_agent("planner", planner, plans=True))
    lab.add_agent(model_agent("critic", voter, votes=True))
    add_writer(lab, serve, in_turn(ToolCall("send", {"text": "Hello"}), "done", "done [1]"), tools=[send])
    run = lab.start(goal="Compare", done_when=cites)
    for _ in range(2):  # a task that may act unasked needs a person's yes
        (proposal,) = run.wait_for_inbox(timeout=PATIENCE)
        proposal.vote(lab.owner.id, "approve")
    run.wait(PATIENCE)
    first_vote, second_vote = (asked.prompt for asked in voter.asked)
    assert "- writer: Writes (its tools: send [acts])" in first_vote
    assert "it cites no source" in second_vote
    assert "~ report: a task for writer is edited\n" in second_vote
    has_acted = ["- report has called send" in asked.prompt for asked in (*planner.asked, *voter.asked)]
    assert has_acted == [False, True, False, True]


def test_the_warning_of_an_unread_input_does_not_advise_what_a_planner_cannot_do(lab, serve):
    add_planner(lab, serve, FIRST)
    add_writer(lab, serve, "done")
    with pytest.warns(UserWarning, match="cannot give it to a task, because it holds an object of the type Random"):
        lab.start(goal="Compare", inputs={"dice": Random(1)}).wait(PATIENCE)
