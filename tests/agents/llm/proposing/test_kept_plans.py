"""`run.code()` and `run.pull` keep the goal, and their header says how to give each task the same prompt again."""

import ast
import re
import runpy

import pytest

import hexdag_lab as hx
from tests.agents.conftest import NEEDS_MODELS

pytestmark = [NEEDS_MODELS, pytest.mark.slow, pytest.mark.filterwarnings("ignore:translate is defined in")]
GOAL = 'A """catalogue""" for climbers\\ in Zürich.\nIt\'s "short"'
NOTE = 'Don\'t say """du""" \\ ever'
KEY = "sk-ant-api03-" + "a1B2c3D4" * 5
NODES = "import hexdag_lab as hx\n\n\n@hx.node\ndef load(season):\n    return season\n\n\n"
GRAPH = NODES + "dag = hx.Dag.of(load)\n"
FILES = {
    "no docstring": GRAPH,
    "a docstring": f'#!/usr/bin/env python\n"""Our catalogue."""\n\n{GRAPH}',
    "a raw docstring": f"r'Our \\catalogue.'\n{GRAPH}",
    "comments": f"#!/usr/bin/env python\n# Ours\n{GRAPH}",
    "Windows": GRAPH.replace("\n", "\r\n"),
    "another name": NODES + "pipeline = hx.Dag.of(load)\n",
    "a function": NODES + "def build():\n    return hx.Dag.of(load)\n",
    "no graph": NODES,
    "another goal": GRAPH.replace("return season", "return season * goal") + "goal = 2\n",
}


def is_german(result):
    return "Katalog" in result


def plan(turn, context):
    task = hx.task("writer", "Translate it.", title="Translate").after("load", "audience")
    return context.change().add_node(task)


@pytest.fixture
def prompts():
    return []


@pytest.fixture
def add_writer(serve, prompts):
    server = serve(lambda prompt: prompts.append(prompt) or "Katalog")
    return lambda lab: lab.add_agent(
        hx.LLMAgent("writer", model="scripted", url=server.url, does="Translates", votes=False)
    )


@pytest.fixture
def planned(lab, add_writer, tmp_path):
    def start(text=GRAPH, goal=GOAL):
        path = tmp_path / "pipeline.py"
        path.write_bytes(text.encode())
        add_writer(lab)
        lab.add_agent(hx.Agent("planner", plans=True, reply=plan))
        dag = hx.Dag.of(runpy.run_path(str(path))["load"])
        inputs = {"season": "spring", "audience": "Swiss", "unread": 1}
        run = lab.start(dag, inputs, goal=goal, done_when=is_german, policy="solo")
        run.wait_for_inbox(60)[0].vote(lab.owner, "approve")
        run.wait(60)
        return run, path

    return start


def leave(run, how, path):
    if how == "code":
        path.write_text(run.code(), "utf-8")
    else:
        run.pull(path)
    return ast.get_docstring(ast.parse(path.read_bytes()))


@pytest.mark.parametrize("how", ["code", "pull"])
@pytest.mark.parametrize("text", FILES.values(), ids=FILES)
def test_the_command_of_the_header_gives_a_task_the_same_prompt(planned, add_writer, prompts, how, text):
    run, path = planned(text)
    header = leave(run, how, path)
    assert run.pull(path) == ""

    with hx.Lab(pool="inline", store="memory://") as fresh_lab:
        add_writer(fresh_lab)
        results = eval(re.search(r"lab\.start.*", header)[0], {**runpy.run_path(str(path)), "lab": fresh_lab})

    assert results["translate"] == "Katalog"
    first, second = prompts
    assert GOAL in first
    assert second == first


@pytest.mark.parametrize("ways", [["code"], ["pull"], ["code", "pull"], ["pull", "pull"]], ids=" and ".join)
def test_the_header_names_the_agents_the_check_and_the_notes(lab, planned, ways):
    run, path = planned()
    for how in ways[:-1]:
        leave(run, how, path)
    run.steer("translate", NOTE)
    run.wait(60)

    header = leave(run, ways[-1], path)

    assert re.findall(r"add_agent: (.*)\.", header) == ["writer"]
    assert re.findall(r"is_german.*done_when", header) == ["is_german(result). Pass that function as done_when"]
    assert [eval(call, {"lab": lab}) for call in re.findall(r"run\.steer(.*)", header)] == [("translate", NOTE)]
    assert NOTE not in path.read_text()


def test_the_header_of_an_earlier_version_has_no_later_note(planned):
    run, _ = planned()
    run.steer("translate", NOTE)
    run.wait(60)
    assert ["The note of" in run.code(version) for version in (2, 3)] == [False, True]


@pytest.mark.parametrize("how", ["code", "pull"])
def test_a_key_in_the_goal_or_in_a_note_stays_out_of_the_file(planned, how):
    run, path = planned(goal=f"Translate with {KEY}")
    run.steer("translate", f"Use {KEY}")
    run.wait(60)
    leave(run, how, path)
    assert "Translate with" in path.read_text()
    assert KEY not in path.read_text()
    assert run.pull(path) == ""


def test_a_file_that_passes_the_goal_itself_gets_no_header(planned):
    run, path = planned(GRAPH + "\n\ndef main(lab, goal):\n    lab.start(dag, goal=goal)\n")
    assert leave(run, "pull", path) is None
    assert "climbers" not in path.read_text()
