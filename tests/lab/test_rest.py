"""A run lives until somebody finishes it: what a person does in a notebook who reads, thinks, and goes on."""

import signal
import subprocess
import sys

import pytest

import hexdag_lab as hx
from hexdag_lab.core.base.errors import AlreadyDecided, Refused, RunFailed, SchemaError
from hexdag_lab.lab.lab import connection_of
from hexdag_lab.views.notebook.reload_offers import offers, reloadable
from tests.lab.conftest import two_labs

WAIT = 30


def load():
    return [3, 1, 2]


def clean(load):
    return sorted(load)[7]


def report(clean):
    return f"report of {clean}"


def total(load):
    return sum(load)


def cell(what):
    """The function `clean` as a later cell defines it."""

    def clean(load):
        return what(load)

    return clean


def make_big():
    return bytes(200_000)


@pytest.fixture
def lab_options(pool, tmp_path):
    return {"pool": pool, "store": f"sqlite:///{tmp_path}/lab.db"}


def attempts(run):
    return {name: run.feed.state.nodes[name].started for name in run.nodes}


def test_a_slip_is_mended_and_the_long_step_does_not_run_again(lab):
    run = lab.start(hx.Dag.of(load, clean, report))
    with pytest.raises(RunFailed, match="clean: IndexError"):
        run.wait(WAIT)
    assert run.resting

    run.reload(cell(sorted))
    assert run.wait(WAIT)["report"] == "report of [1, 2, 3]"
    assert attempts(run) == {"load": 1, "clean": 2, "report": 1}


def test_second_thoughts(lab):
    run = lab.start(hx.Dag.of(load), run_id="r")
    assert run.wait(WAIT) == {"load": [3, 1, 2]}
    run.propose(run.dag.add_node(hx.NodeSpec("most", max).after("load")))
    assert run.wait(WAIT)["most"] == 3
    run.set_result("load", [10, 20], reason="the file of last year")
    assert run.result("load") == [10, 20]
    assert run.wait(WAIT)["most"] == 20
    run.revert(to=2)
    assert run.results() == {"load": [3, 1, 2], "most": 3}
    run.rerun("load")
    run.wait(WAIT)
    assert run.stale == {}
    assert attempts(run) == {"load": 2, "most": 3}


def test_a_fork_takes_a_change_before_anything_starts(lab):
    run = lab.start(hx.Dag.of(load, clean, report))
    with pytest.raises(RunFailed):
        run.wait(WAIT)

    fixed = cell(len)
    changed = run.dag.replace_node("clean", fixed)
    for fork in (run.fork(fixed), run.fork(change=changed), run.fork(version=1, change=fixed)):
        assert fork.wait(WAIT)["report"] == "report of 3"
        assert attempts(fork) == {"load": 0, "clean": 1, "report": 1}


def test_only_finish_is_for_good(lab):
    run = lab.start(hx.Dag.of(load))
    run.wait(WAIT)
    run.finish()
    with pytest.raises(AlreadyDecided, match="is finished"):
        run.rerun("load")
    assert run.fork(run.dag.add_node(hx.NodeSpec("most", max).after("load"))).wait(WAIT)["most"] == 3


def test_bad_input_is_told_what_to_do(lab):
    run = lab.start(hx.Dag.of(load))
    run.wait(WAIT)
    for call, told in (
        (lambda: run.retry(), "no node of run .* has failed; run.rerun"),
        (lambda: run.retry("load"), "load has not failed"),
        (lambda: run.rerun("laod"), "there is no node 'laod'"),
        (lambda: run.revert(to=9), "cannot go back to v9: it has only one version"),
        (lambda: run.run_stale(), "nothing in run .* is stale"),
        (lambda: run.set_result("load", (n for n in [1])), "cannot store a"),
    ):
        with pytest.raises((Refused, SchemaError, hx.UnknownNode), match=told):
            call()


def test_a_run_is_taken_up_again_by_another_process_later(tmp_path):
    store = f"sqlite:///{tmp_path}/lab.db"
    with hx.Lab(pool="inline", store=store, owner="dana") as lab, pytest.raises(RunFailed):
        lab.start(hx.Dag.of(load, clean, report), run_id="r").wait(WAIT)
    with hx.Lab(pool="inline", store=store, owner="dana") as lab:
        run = lab.attach("r")
        assert run.status == "FAILED"
        seen = run.seq

        assert run.seq == seen  # to attach it starts nothing
        run.reload(cell(sorted))
        assert run.wait(WAIT)["report"] == "report of [1, 2, 3]"
        assert attempts(run)["load"] == 1


def test_a_result_that_went_with_its_workers_is_made_again_for_who_waits_for_it(tmp_path):
    store = f"sqlite:///{tmp_path}/lab.db"
    with hx.Lab(pool="inline", store=store, owner="dana") as lab:
        lab.start(hx.Dag.of(hx.NodeSpec("big", make_big, durable=False)), run_id="r").wait(WAIT)
    with hx.Lab(pool="inline", store=store, owner="dana") as lab:
        run = lab.attach("r")
        assert attempts(run) == {"big": 1}
        assert len(run.wait(WAIT)["big"]) == 200_000
        assert attempts(run) == {"big": 2}


def test_an_agent_that_comes_late_can_hear_what_has_happened(tmp_path):
    heard = []

    def listen(event, context):
        heard.append((event.kind, context.past))

    with hx.Lab(pool="inline", store="memory://", owner="dana") as lab:
        run = lab.start(hx.Dag.of(load))
        run.wait(WAIT)
        lab.add_agent(hx.Agent("new", on_event=lambda event, context: heard.append("new")))
        lab.add_agent(hx.Agent("late", on_event=listen), past=True)
        run.rerun("load")
        run.wait(WAIT)
        assert "new" in heard, "it has joined when the run went on"
        late = [item for item in heard if item != "new"]
        assert late[:3] == [("RunStarted", True), ("NodeStarted", True), ("NodeSucceeded", True)]
        assert [past for kind, past in late if kind == "NodeSucceeded"] == [True, False]


def test_a_value_that_the_model_refuses_is_not_set(lab):
    pydantic = pytest.importorskip("pydantic")
    model = pydantic.create_model("Size", rows=(int, ...))
    run = lab.start(hx.Dag.of(hx.NodeSpec("size", lambda: {"rows": 3}, out_model=model)))
    run.wait(WAIT)
    with pytest.raises(SchemaError, match="size: the value to be set does not fit Size: rows"):
        run.set_result("size", {"rows": "many"})
    run.set_result("size", {"rows": 4})
    assert run.result("size").rows == 4


def test_an_agent_that_comes_while_a_run_rests_takes_part_when_it_goes_on(tmp_path):
    def look(event, context):
        if event.kind == "NodeSucceeded" and event.node == "most":
            return context.change().add_node(hx.NodeSpec("least", min).after("load")).because("and the least")
        return None

    with hx.Lab(pool="inline", store="memory://", owner="dana") as lab:
        run = lab.start(hx.Dag.of(load))
        run.wait(WAIT)
        scout = lab.add_agent(hx.Agent("scout", role="executor", on_event=look))
        asked = scout.propose_node_addition(hx.NodeSpec("length", len).after("load"), "how many")
        asked.vote("dana", "approve")
        run.wait(WAIT)
        run.propose(run.dag.add_node(hx.NodeSpec("most", max).after("load")))
        run.feed.until(lambda state: len(state.open) == 1).result(WAIT)
        lab.inbox()[0].vote("dana", "approve")
        assert run.wait(WAIT) == {"load": [3, 1, 2], "length": 3, "most": 3, "least": 1}


def test_a_cell_with_new_code_for_a_run_that_rests_is_told_how_to_reload_it():
    with hx.Lab(pool="inline", store="memory://", owner="dana") as lab:
        run = lab.start(hx.Dag.of(load, clean), run_id="r")
        with pytest.raises(RunFailed):
            run.wait(WAIT)
        again = "def clean(load):\n    return load\n"
        offered = list(offers(again, {"clean": cell(sorted)}, reloadable()))
        assert offered == [
            "r: the code of clean has changed; run.reload(clean) proposes it, and running nodes finish first"
        ]
        run.finish()
        assert list(offers(again, {"clean": cell(sorted)}, reloadable())) == []


@pytest.mark.slow
def test_what_has_expired_or_was_rejected_can_be_proposed_again(lab):
    lab.add_agent(hx.Agent("ada"))
    run = lab.start(hx.Dag.of(load), policy=hx.HumanApproval() & hx.Deadline(1))
    proposal = run.propose(run.dag.add_node(hx.NodeSpec("total", total).after("load")), by="ada")
    with pytest.raises(Refused, match="not decided yet"):
        proposal.propose_again()
    assert proposal.wait(WAIT) == "EXPIRED"
    run.wait(WAIT)
    again = proposal.propose_again("ada", reason="after lunch")
    assert not run.resting
    assert again.by == "ada"
    again.vote("dana", "approve")
    assert run.wait(WAIT)["total"] == 6
    with pytest.raises(Refused, match="was applied"):
        again.propose_again()


def test_a_wake_that_lacks_a_capability_says_so_and_loses_nothing(lab):
    run = lab.start(hx.Dag.of(load))
    run.wait(WAIT)
    proposal = run.propose(run.dag.add_node(hx.NodeSpec("total", total, requires={"gpu"}).after("load")))
    proposal.wait(WAIT)
    (check,) = [check for check in proposal.checks if not check.ok]
    assert "gpu" in check.message
    assert check.fix
    assert run.wait(WAIT) == {"load": [3, 1, 2]}


def test_a_run_without_its_failed_node_has_succeeded(lab):
    run = lab.start(hx.Dag.of(hx.NodeSpec("whole", lambda: 1), hx.NodeSpec("broken", lambda: 1 / 0)))
    with pytest.raises(hx.RunFailed):
        run.wait(WAIT)
    run.set_result("broken", 2)
    assert (run.wait(WAIT), run.status) == ({"whole": 1, "broken": 2}, "SUCCEEDED")
    run.revert(to=1)
    assert run.status == "FAILED"
    run.propose(hx.Changeset.on(run.dag).remove_node("broken"))
    assert (run.wait(WAIT), run.status) == ({"whole": 1}, "SUCCEEDED")


WAKES = """
import os, signal, sys
import hexdag_lab as hx
from hexdag_lab.runtime.stores.sqlite import SqliteStore

commit = SqliteStore.commit

async def last_commit(self, *given, **more):
    done = await commit(self, *given, **more)
    if "RunWoken" in repr((given, more)):
        os.kill(os.getpid(), signal.SIGKILL)
    return done

SqliteStore.commit = last_commit
with hx.Lab(pool="inline", store=sys.argv[1], owner="dana") as lab:
    run = lab.attach("r")
    run.propose(run.dag.add_node(hx.NodeSpec("most", max).after("load")))
"""


@pytest.mark.slow
def test_a_process_that_is_killed_while_it_wakes_a_run_loses_nothing(url):
    with hx.Lab(pool="inline", store=url, owner="dana") as lab:
        lab.start(hx.Dag.of(load), run_id="r").wait(WAIT)
    killed = subprocess.run([sys.executable, "-c", WAKES, url], check=False, timeout=60)
    assert killed.returncode == -signal.SIGKILL
    with hx.Lab(pool="inline", store=url, owner="dana") as lab:
        run = lab.attach("r")
        assert run.wait(WAIT) == {"load": [3, 1, 2], "most": 3}
        assert attempts(run) == {"load": 1, "most": 1}


def test_another_process_changes_a_run_that_its_leader_has_not_opened_since_it_was_restarted(url):
    with hx.Lab(pool="inline", store=url, owner="dana") as lab:
        lab.start(hx.Dag.of(load, total), run_id="r").wait(WAIT)
    with two_labs(url) as (leader, other):
        run = other.attach("r")
        assert not connection_of(leader).client.has("r")
        run.rerun("load", by="dana")
        assert run.wait(WAIT)["total"] == 6
        run.set_result("load", [5], by="dana")
        assert run.wait(WAIT)["total"] == 5
        run.revert(to=1, by="dana")
        assert run.wait(WAIT) == {"load": [3, 1, 2], "total": 6}
        assert attempts(run) == {"load": 2, "total": 3}


@pytest.mark.parametrize("change", ["set_result", "rerun"])
def test_a_large_result_that_is_replaced_at_once_can_be_gone_back_to(lab, change):
    run = lab.start(hx.Dag.of(hx.NodeSpec("big", make_big)))
    run.wait(WAIT)
    run.set_result("big", b"mine") if change == "set_result" else run.rerun("big")
    run.wait(WAIT)
    seen = attempts(run)
    run.revert(to=1)
    assert len(run.wait(WAIT)["big"]) == 200_000
    assert attempts(run) == seen, "nothing that has run runs again"


def test_an_agent_with_a_model_hears_the_past_as_one_list():
    heard = []

    def listen(event, context):
        heard.append([each.kind for each in event] if context.past else event.kind)

    listen.takes_past = True
    with hx.Lab(pool="inline", store="memory://", owner="dana") as lab:
        run = lab.start(hx.Dag.of(load))
        run.wait(WAIT)
        lab.add_agent(hx.Agent("late", on_event=listen), past=True)
        run.rerun("load")
        run.wait(WAIT)
    assert heard[0][:3] == ["RunStarted", "NodeStarted", "NodeSucceeded"]
    assert "NodeStarted" in heard[1:]


def test_in_a_notebook_an_agent_that_comes_late_says_so_once(monkeypatch, capsys):
    monkeypatch.setattr("hexdag_lab.lab.lab.in_kernel", lambda: True)
    with hx.Lab(pool="inline", store="memory://", owner="dana") as lab:
        lab.add_agent(hx.Agent("early", on_event=lambda event, context: None))
        run = lab.start(hx.Dag.of(load))
        run.wait(WAIT)
        assert capsys.readouterr().out == ""
        for _ in range(2):  # its cell is run again
            lab.add_agent(hx.Agent("late", on_event=lambda event, context: None))
        told = "late receives events from now on; lab.add_agent(agent, past=True) starts with the earlier ones\n"
        assert capsys.readouterr().out == told


def scored(load):
    hx.context().metric("accuracy", 0.9)
    return object.__name__


def test_a_fork_knows_of_results_what_its_run_knew():
    with hx.Lab(pool="inline", store="memory://", owner="dana") as lab:
        run = lab.start(hx.Dag.of(load, scored, total))
        run.wait(WAIT)
        run.set_result("total", 100, reason="counted by hand")
        run.reload(hx.NodeSpec("load", lambda: [1]))
        fork = run.fork()
        assert (fork.stale, fork.metrics["scored"]) == ({"load": "it was changed in v3"}, {"accuracy": 0.9})
        assert (fork.nodes["total"].set_by, fork.why("total")) == ("dana", "set by dana: counted by hand")
        assert fork.nodes["scored"].seconds == run.nodes["scored"].seconds > 0

        changed = run.fork(hx.NodeSpec("load", lambda: [2]))
        assert changed.wait(WAIT)["total"] == 100, "only its own node drops what a person has set"
        assert changed.stale == {"total": "its input load ran again"}


def test_a_result_that_one_person_has_set_can_be_proposed_again_by_another():
    with hx.Lab(pool="inline", store="memory://", owner="dana", policy=hx.Unanimous()) as lab:
        for name in ("marie", "arun"):
            lab.add_agent(hx.HumanAgent(name))
        run = lab.start(hx.Dag.of(load))
        run.wait(WAIT)
        refused = run.set_result("load", [5], reason="as in May", by="marie")
        refused.vote("arun", "reject")
        again = refused.propose_again("arun")
        again.vote("marie", "approve")
        assert (again.wait(WAIT), run.result("load"), run.why("load")) == ("APPLIED", [5], "set by arun: as in May")
