"""`hexdag-lab tell` and `steer`, after the process that started the run has ended."""

from __future__ import annotations

import hexdag_lab as hx

from .conftest import Shell


def count() -> int:
    return 3


def reply(turn, context):
    if turn.text != "count":
        return "What shall I do?"
    return context.change().add_node(context.catalog.operation("count").node("count", {}, []))


def test_it_leads_the_run_itself_with_the_stored_agent_and_catalog(shell: Shell) -> None:
    store = f"sqlite:///{shell.home}/.hexdag/lab.db"
    with hx.Lab(pool="inline", store=store, catalog=hx.Catalog(count), policy="autopilot") as lab:
        lab.add_agent(hx.Agent("planner", plans=True, reply=reply))
        lab.start(goal="Count", run_id="r").feed.wait(lambda state: state.resting, 20)
    assert "choose one of planner" in shell.run("tell", "r", "planer", "hello").stderr
    assert "What shall I do?" in shell("tell", "r", "planner", "hello", "--pool", "inline")
    assert "run r is SUCCEEDED" in shell("tell", "r", "planner", "count", "--pool", "inline")
    shell("audit", "r")


def write() -> list[str]:
    return hx.context().notes()


def test_steer_runs_a_finished_node_again_and_the_story_says_where_the_note_was_read(shell: Shell) -> None:
    store = f"sqlite:///{shell.home}/.hexdag/lab.db"
    with hx.Lab(pool="inline", store=store) as lab:
        lab.start(hx.Dag.of(hx.NodeSpec("write", write)), run_id="r").wait(20)
    assert "write" in shell.run("steer", "r", "wirte", "In German", "--pool", "inline").stderr
    assert "run r is SUCCEEDED" in shell("steer", "r", "write", "In German", "--pool", "inline")
    assert "read at step 1" in shell("story", "r", "write")
    shell("audit", "r")


def test_remove_notes_takes_back_one_note_or_all(shell: Shell) -> None:
    with hx.Lab(pool="inline", store=f"sqlite:///{shell.home}/.hexdag/lab.db") as lab:
        run = lab.start(hx.Dag.of(hx.NodeSpec("write", write)), run_id="r")
        for text in ("In German", "Be brief"):
            run.steer("write", text).wait(20)
        run.wait(20)
    assert "SUCCEEDED" in shell("remove-notes", "r", "write", "--text", "In German", "--pool", "inline")
    assert "['Be brief']" in shell("result", "r", "write")
    assert "SUCCEEDED" in shell("remove-notes", "r", "write", "--pool", "inline")
    assert "write has no notes" in shell.run("remove-notes", "r", "write", "--pool", "inline").stderr
    shell("audit", "r")


def approve(context):
    return True


def test_steer_stays_until_the_agents_have_voted(shell: Shell) -> None:
    with hx.Lab(pool="inline", store=f"sqlite:///{shell.home}/.hexdag/lab.db", policy=hx.Majority()) as lab:
        lab.add_agent(hx.Agent("critic", vote=approve))
        lab.start(hx.Dag.of(hx.NodeSpec("write", write)), run_id="r").wait(20)
    assert "run r is SUCCEEDED" in shell("steer", "r", "write", "In German", "--pool", "inline")
    assert "read at step 1" in shell("story", "r", "write")


def test_steer_says_whose_vote_is_missing(shell: Shell) -> None:
    with hx.Lab(pool="inline", store=f"sqlite:///{shell.home}/.hexdag/lab.db", policy=hx.Majority()) as lab:
        lab.add_agent(hx.HumanAgent("marie"))
        lab.start(hx.Dag.of(hx.NodeSpec("write", write)), run_id="r").wait(20)
    said = shell("steer", "r", "write", "In German", "--pool", "inline")
    assert "r/p1: OPEN, a note for write; waits for marie" in said
