"""`lab.live(goal=…)` asks its planner once, with the nodes of the whole cell. `lab.start` warns of a repeat."""

import re
import warnings
from contextlib import suppress

import pytest

import hexdag_lab as hx
from hexdag_lab.lab import waiting
from hexdag_lab.runtime.agents import first_plans
from tests.runtime.kit import until

TEAM = """
import asyncio, threading, time

seen, is_asked = [], threading.Event()

def plan(turn, context):
    seen.append(sorted(context.dag))
    is_asked.set()
    return context.change().add_node(hx.task("writer", "Translate it.", title="Translate").after(*context.dag))

def vote(context):
    time.sleep(0.2)  # a planner that did not wait for this vote would see an empty graph
    return "approve"

lab = hx.Lab(pool="inline", owner="dana", policy=POLICY)
lab.add_agent(hx.Agent("planner", plans=True, reply=plan))
lab.add_agent(hx.Agent("critic", trust=1, vote=vote))
lab.add_agent(hx.Agent("writer", does="Translates", run=lambda inputs: "Katalog"));
"""
LIVE = "run = lab.live('r', goal='Translate')\n"
LOAD = "@hx.node\ndef load():\n    return 1\n"
START = "run = lab.start(goal='Translate', inputs={'text': 'Catalogue'})\nrun.wait(30)"
pytestmark = pytest.mark.slow


@pytest.fixture(autouse=True)
def patient_lab(monkeypatch):
    monkeypatch.setattr(first_plans, "MAX_DELAY", 600.0)
    monkeypatch.setattr(waiting, "LOOK_TO_PLAN", 0.05)


def open_team(notebook, policy="hx.Majority()"):
    notebook.cell(TEAM.replace("POLICY", policy))
    return notebook.get("seen")


def next_day(notebook):
    notebook.close()
    notebook.restart()
    return open_team(notebook)


@pytest.mark.parametrize("policy", ["hx.Majority()", "'solo'"])
def test_the_planner_sees_the_nodes_that_the_cell_defines_later(notebook, policy):
    seen = open_team(notebook, policy)
    notebook.cell(f"{LIVE}time.sleep(0.5)\n{LOAD}")
    until(lambda: seen)
    assert seen == [["load"]]


def test_one_look_at_the_run_does_not_ask_the_planner_at_once(notebook, monkeypatch):
    monkeypatch.setattr(waiting, "LOOK_TO_PLAN", 600.0)
    seen = open_team(notebook)
    notebook.cell(f"{LIVE}print(run)\ntime.sleep(0.3)\n{LOAD}")
    until(lambda: seen)
    assert seen == [["load"]]


def test_the_planner_is_asked_after_a_cell_that_fails(notebook):
    seen = open_team(notebook)
    with pytest.raises(ZeroDivisionError):
        notebook.cell(f"{LIVE}1 / 0")
    until(lambda: seen)


@pytest.mark.parametrize(
    "waits",
    [
        "run.wait(30)",
        "await run",
        "run.wait_for_inbox(30)",
        "await asyncio.to_thread(run.wait, 30)",
        "run.steer('translate', 'Be formal')",
        "run.tell('planner', 'Hurry').wait(30)",
        "run.feed.wait(lambda state: state.resting, 30)",
        "while not run.resting: time.sleep(0.01)",
        "while lab.runs()[0].status == 'RUNNING': time.sleep(0.01)",
        "while not seen: lab.inbox(); time.sleep(0.01)",
        "load.result()\nis_asked.wait(30)",
        "run.result('load')\nis_asked.wait(30)",
    ],
)
def test_the_planner_is_asked_when_the_cell_waits(notebook, waits):
    open_team(notebook)
    notebook.cell(f"{LOAD}{LIVE}{waits}\nseen_in_cell = list(seen)")
    assert notebook.get("seen_in_cell")[0] == ["load"]


def test_a_cell_that_waits_unseen_does_not_wait_for_ever(notebook, monkeypatch):
    monkeypatch.setattr(first_plans, "MAX_DELAY", 0.1)
    open_team(notebook)
    notebook.cell(f"{LIVE}assert is_asked.wait(30)")


def test_the_planner_does_not_wait_for_a_persons_vote_on_the_cell(notebook):
    seen = open_team(notebook, "hx.Unanimous()")
    notebook.cell(f"lab.add_agent(hx.HumanAgent('marie'))\n{LIVE}{LOAD}")
    until(lambda: seen)
    assert seen == [[]]


def test_run_all_on_the_next_day_plans_nothing(notebook):
    open_team(notebook)
    notebook.cells(LOAD, LIVE, "run.wait(30)")
    seen = next_day(notebook)
    notebook.cells(LOAD, LIVE, "run.wait(30)")
    assert (seen, notebook.attempts()) == ([], {"load": 1, "translate": 1})


def test_a_plan_that_a_restart_has_cut_off_is_asked_for_again(notebook):
    first_seen = open_team(notebook)
    notebook.cell(f"{LIVE}lab.close()")
    seen = next_day(notebook)
    notebook.cells(LIVE + LOAD, "run.wait(30)")
    assert (first_seen, seen) == ([], [["load"]])


# -- lab.start(goal=…)


def test_a_repeated_goal_in_a_notebook_names_the_call_that_repeats_nothing(notebook):
    open_team(notebook)
    notebook.cell(START)
    seen = next_day(notebook)
    with warnings.catch_warnings(action="error"), pytest.raises(UserWarning, match="run-1 has the same goal") as warned:
        notebook.cell(START)
    call = re.search(r"lab\.live\(.*?\)", str(warned.value))[0]

    notebook.cell("run = " + call.replace("…", "'Translate'"))

    assert notebook.get("dict(run.wait(30))") == {"translate": "Katalog"}
    assert (seen, notebook.get("len(lab.runs())")) == ([], 1)


def warnings_of_start(lab, node=lambda: 1 / 0, **options):
    with warnings.catch_warnings(record=True) as warned, suppress(hx.RunFailed):
        warnings.simplefilter("always")
        lab.start(hx.Dag.of(hx.NodeSpec("one", node)), **{"goal": "Count", "inputs": {"n": 1}, **options}).wait(30)
    return [str(warning.message) for warning in warned if warning.filename == __file__]


@pytest.mark.parametrize(
    ("earlier", "later", "runs_between", "is_warned"),
    [
        ({}, {}, 0, True),
        ({"run_id": "named"}, {}, 0, True),
        ({}, {"goal": " Count\n"}, 0, True),
        ({}, {}, 19, True),
        ({}, {}, 20, False),
        ({}, {"run_id": "again"}, 0, False),
        ({}, {"goal": "Count twice"}, 0, False),
        ({}, {"inputs": {"n": 2}}, 0, False),
        ({"goal": None, "inputs": {}}, {"goal": None, "inputs": {}}, 0, False),
        ({"dry_run": True}, {}, 0, False),
        ({"node": lambda: 1}, {}, 0, False),  # a nightly job
    ],
)
def test_a_script_is_warned_of_an_earlier_labs_unfinished_goal(tmp_path, earlier, later, runs_between, is_warned):
    with hx.Lab(pool="inline", store=tmp_path / "lab.db") as lab:
        assert warnings_of_start(lab, **earlier) == []
        first = lab.runs()[0].id
        for _ in range(runs_between):
            lab.start(hx.Dag.of()).wait(30)
    with hx.Lab(pool="inline", store=tmp_path / "lab.db") as lab:
        lab.attach(first)
        texts = warnings_of_start(lab, **later)
    assert [f"lab.attach({first!r})" in text for text in texts] == [True] * is_warned


def test_a_lab_may_repeat_its_own_goal(lab):
    assert [warnings_of_start(lab), warnings_of_start(lab)] == [[], []]
