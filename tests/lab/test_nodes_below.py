"""`rerun` and `set_result` run the nodes below again, and a run that has outdated results says so to each reader."""

from pathlib import Path

import pytest

import hexdag_lab as hx

load = hx.NodeSpec("load", lambda: [3, 1, 2])
total = hx.NodeSpec("total", lambda load: sum(load))
double = hx.NodeSpec("double", lambda total: 2 * total)
forecast = hx.NodeSpec("forecast", lambda load: max(load))
announce = hx.NodeSpec("announce", lambda load: "sent", effects=True)
receipt = hx.NodeSpec("receipt", lambda announce: announce)
CHANGES = {
    "rerun": lambda run: run.rerun("load"),
    "set_result": lambda run: run.set_result("load", [10]),
    "a changeset": lambda run: run.propose(hx.Changeset.on(run.dag).with_results({"load": None})),
}


@pytest.mark.parametrize("change", CHANGES.values(), ids=CHANGES)
def test_the_nodes_below_follow_except_values_set_by_hand_and_effects(lab, change):
    run = lab.start(hx.Dag.of(load, total, double, forecast, announce, receipt))
    run.wait(20)
    run.set_result("forecast", 99).wait(20)
    assert set(change(run).effect.rerun) - {"load"} == {"total", "double"}
    with pytest.warns(hx.StaleWarning, match="announce, forecast, receipt are outdated"):
        results = run.wait(20)
    assert (results["double"], results["forecast"]) == (2 * sum(results["load"]), 99)
    assert (set(run.stale), run.state.nodes["announce"].started) == ({"announce", "forecast"}, 1)


def test_run_stale_has_nothing_to_add_to_them(lab):
    run = lab.start(hx.Dag.of(load, total))
    run.wait(20)
    proposal = run.set_result("load", [10])
    assert (run.run_stale().id, run.wait(20)["total"]) == (proposal.id, 10)


def test_a_value_that_is_set_during_the_vote_stays(lab):
    lab.add_agent(hx.Agent("scout"))
    run = lab.start(hx.Dag.of(load, total))
    run.wait(20)
    proposal = run.rerun("load", by="scout")
    run.set_result("total", 99).wait(20)
    proposal.vote(lab.owner.id, "approve")
    with pytest.warns(hx.StaleWarning):
        assert run.wait(20)["total"] == 99


def rows(path):
    return len(Path(path).read_text())


@pytest.mark.parametrize("read", ["wait()", "result('twice')", "results()", "metrics", "result_preview('twice')"])
def test_each_reader_warns_of_a_changed_file_and_runs_nothing(lab, tmp_path, read):
    file = tmp_path / "rows.txt"
    file.write_text("a")
    run = lab.start(hx.Dag.of(rows, hx.NodeSpec("twice", lambda rows: 2 * rows)), inputs={"path": str(file)})
    run.wait(20)
    file.write_text("abc")
    with pytest.warns(hx.StaleWarning, match="rows.txt changed"):
        eval(f"run.{read}")
    assert (run.state.version, run.resting) == (1, True)


def test_wait_goes_on_if_a_change_wakes_the_run_just_after_it_has_rested(lab, monkeypatch):
    run = lab.start(hx.Dag.of(load, total))
    wait_until, versions = hx.Run._wait_until, []

    def wait_and_wake(self, *arguments):
        if versions:
            run.resume()
        state = wait_until(self, *arguments)
        if not versions:  # as another thread would; the pause keeps the run from resting again at once
            lab.add_agent(hx.Agent("scout"))
            proposal = run.rerun("load", by="scout")
            run.pause()
            proposal.vote(lab.owner.id, "approve")
        versions.append(state.version)
        return state

    monkeypatch.setattr(hx.Run, "_wait_until", wait_and_wake)
    assert (run.wait(20)["total"], versions) == (6, [1, 2])
