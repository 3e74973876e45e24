"""What is outdated in a followed notebook, what a cell refreshes, and what an undo brings back."""

import time
from importlib import import_module
from types import SimpleNamespace
from unittest.mock import Mock

import pytest

import hexdag_lab as hx
from hexdag_lab.lab.notebook.live_graph import live_graph_of
from hexdag_lab.lab.notebook.refresh import refresh
from hexdag_lab.views.model.node_panel import node_panel
from tests.lab.conftest import until

execute_module = import_module("hexdag_lab.worker.execute")

SCALED = "@hx.node\ndef scaled():\n    return 10 * RATE"
REPORT = "@hx.node\ndef report(scaled):\n    return scaled + 1"
CHART = "@hx.node\ndef chart(scaled):\n    return -scaled"
GATED = (
    "@hx.node\ndef gated(scaled):\n    while not os.path.exists('gate'):\n        time.sleep(0.005)\n    return scaled"
)


@pytest.fixture
def rated(notebook):
    notebook.open()
    notebook.cells("RATE = 2", SCALED, REPORT, CHART, "run.wait(20)")
    return notebook


def test_in_a_kernel_the_notice_is_replaced_when_the_results_are_fresh(rated, monkeypatch):
    output = Mock()
    monkeypatch.setattr("hexdag_lab.views.notebook.live_cells.in_kernel", lambda: True)
    monkeypatch.setattr("hexdag_lab.views.notebook.live_cells.DisplayHandle", lambda: output)
    rated.cell("RATE = 5")
    assert output.display.call_args.args[0]["text/plain"].startswith("outdated: scaled, chart, report (RATE changed)")
    assert not output.update.called
    rated.cell("run.run_stale()\nrun.wait(20)")
    until(lambda: output.update.called)
    assert output.update.call_args.args[0] == {"text/plain": "no longer outdated: scaled, chart, report"}
    assert node_panel(rated.get("run.view"), "scaled", {}, [])["follows_cell"]


def test_a_changed_constant_marks_all_below_and_says_so_once(rated):
    said = rated.cell("RATE = 5")
    assert "outdated: scaled, chart, report (RATE changed); run.run_stale() runs them again" in said
    assert "outdated:" not in rated.cell("run.status;").replace(", outdated:", "")
    assert rated.get("run.stale") == {"scaled": "RATE changed"}
    assert rated.get("run.nodes['report'].outdated") == rated.get("run.node(report).outdated")
    assert rated.get("run.nodes['report'].outdated") == "scaled is stale: RATE changed"
    assert rated.attempts() == {"scaled": 1, "report": 1, "chart": 1}


def test_advice_names_the_variable_that_the_notebook_has(rated):
    rated.cell("draft = run; del run")
    assert "; draft.run_stale() runs them again" in rated.cell("RATE = 5")
    assert ". draft.run_stale() reruns" in rated.read("draft.results()")[1]
    assert "runs them again" not in rated.cell("runs = [draft]; del draft")
    assert f". lab.attach({rated.get('runs[0].id')!r}).run_stale()" in rated.read("runs[0].results()")[1]


@pytest.mark.parametrize("read", ["run.wait(20)", "run.result('report')", "run.results()", "run.table()"])
def test_each_way_to_read_an_outdated_value_warns_with_cause_and_fix(rated, read):
    assert rated.read(read)[1] == ""
    rated.cell("RATE = 5")
    assert "outdated (scaled: RATE changed). run.run_stale() reruns" in rated.read(read)[1]


def test_a_warning_points_to_the_users_line_also_without_a_notebook():
    with hx.Lab(pool="inline", store="memory://") as lab:
        run = lab.start(hx.Dag.of(hx.NodeSpec("one", lambda: 1), hx.NodeSpec("two", lambda one: 2, effects=True)))
        run.wait(20), run.set_result("one", 5).wait(20)
        with pytest.warns(hx.StaleWarning, match=r"two is outdated \(its input one was set by") as warned:
            run.result("two")
    assert warned[0].filename == __file__


@pytest.mark.parametrize("how", [REPORT, "report.result(20)"])
def test_a_cell_or_a_result_refreshes_what_is_above_and_leaves_other_branches(rated, how):
    rated.cells("RATE = 5", how)
    assert rated.get("run.result('report')") == 51
    assert rated.read("run.wait(20)['chart']") == (-20, rated.read("run.result('chart')")[1])
    assert rated.attempts() == {"scaled": 2, "report": 2, "chart": 1}


def test_a_cell_refreshes_what_is_below(rated):
    rated.cells("RATE = 5", SCALED)
    assert rated.get("run.wait(20)") == {"scaled": 50, "report": 51, "chart": -50}


@pytest.mark.slow
@pytest.mark.parametrize(
    ("edit", "undo"),
    [
        (["RATE = 5"], ["RATE = 2"]),
        (["RATE = 5", SCALED], ["RATE = 2"]),
        ([SCALED + " + 1"], [SCALED]),
        ([SCALED + " / 0"], [SCALED]),
        ([SCALED + " + 1", "run.status", REPORT + " + 1"], [REPORT, SCALED]),
    ],
    ids=["constant", "refreshed", "body", "failure", "two"],
)
def test_an_undo_brings_the_results_back_and_runs_nothing(rated, edit, undo):
    rated.cells(*edit, "try:\n    run.wait(20)\nexcept hx.RunFailed:\n    pass")
    before = rated.attempts()
    rated.cells(*undo)
    assert rated.get("run.wait(20)") == {"scaled": 20, "report": 21, "chart": -20}
    assert rated.attempts() == before


@pytest.mark.slow
def test_an_undo_makes_a_pruned_result_again_and_a_followed_run_is_not_deleted(notebook):
    text = "@hx.node(durable=True)\ndef text():\n    return '{}' * 100_000"
    notebook.open()
    notebook.cells(text.format("a"), "@hx.node\ndef first(text):\n    return text[0]", "run.wait(20)")
    notebook.cells(text.format("b"), "run.wait(20)")
    assert notebook.get("run.prune(keep=1)") == 100_002
    notebook.cells(text.format("a"))
    assert notebook.get("run.wait(20)") == {"text": "a" * 100_000, "first": "a"}
    assert notebook.attempts()["text"] == 3
    with pytest.raises(hx.Refused, match=r"follows run .*run.finish\(\) first"):
        notebook.get("lab.delete(run.id)")
    notebook.cells("run.finish()", "lab.delete(run.id)", "run = lab.live(run.id)")
    assert notebook.get("run.wait(20)['first']") == "a"


@pytest.mark.slow
def test_a_node_that_is_newer_than_an_undone_result_does_not_keep_its_value_silently(rated):
    rated.cells("RATE = 5", SCALED, "@hx.node\ndef late(scaled):\n    return scaled", "run.wait(20)", "RATE = 2")
    assert rated.get("run.result('report')") == 21
    assert "its input scaled is back at v2" in rated.read("run.result('late')")[1]
    assert rated.get("late.result(20)") == 20


def test_a_changed_file_starts_nothing_until_its_cell_runs(notebook, tmp_path):
    load = "@hx.node\ndef load():\n    return open('n.txt').read()"
    (tmp_path / "n.txt").write_text("all rows")
    notebook.open().cells(load, "@hx.node\ndef size(load):\n    return len(load)", "run.wait(20)")
    (tmp_path / "n.txt").write_text("cut")
    assert notebook.read("run.result('size')") == (8, notebook.read("run.result('size')")[1])
    assert "load: n.txt changed" in notebook.read("run.result('size')")[1]
    notebook.cell(load)
    assert notebook.get("run.wait(20)") == {"load": "cut", "size": 3}
    (tmp_path / "n.txt").write_text("all rows")
    assert notebook.get("size.result(20)") == 8
    assert notebook.attempts() == {"load": 2, "size": 2}


@pytest.mark.slow
@pytest.mark.parametrize("how", ["set by dana", "effects=True"])
def test_effects_and_values_set_by_hand_wait_for_a_person(rated, how):
    by_hand, effects = ["run.set_result('report', 21)"], REPORT.replace("node", "node(effects=True)")
    rated.cells(*by_hand if "set" in how else [effects, "run.status", "run.run_stale()"])
    rated.cell("run.wait(20)")
    before = rated.attempts()["report"]
    said = rated.cells("RATE = 5", SCALED, "run.status")
    assert f"not rerun automatically: report ({how}); run.run_stale() reruns it\n" in said
    assert rated.get("chart.result(20)") == -50
    value, warned = rated.read("report.result(20)")
    assert (value, "its input scaled ran again" in warned, rated.attempts()["report"]) == (21, True, before)
    rated.cell("run.run_stale()")
    assert rated.get("run.wait(20)")["report"] == 51


def test_a_condition_is_asked_again_when_its_constant_changes(notebook):
    notebook.open().cells("ON = False", "@hx.node(when=lambda: ON)\ndef extra():\n    return 1")
    assert notebook.get("run.wait(20)") == {}
    notebook.cell("ON = True")
    assert notebook.get("run.wait(20)") == {"extra": 1}


def test_a_result_waits_for_its_node_alone_and_raises_its_own_error(notebook):
    notebook.open()
    slow = "@hx.node\ndef slow():\n    import os, time\n    while not os.path.exists('gate'):\n        time.sleep(0.01)"
    notebook.cells("RATE = 2", slow, SCALED, "@hx.node\ndef bad(scaled):\n    return {}[scaled]")
    notebook.cell("@hx.node\ndef below(bad):\n    return bad")
    assert notebook.get("scaled.result(20), run.result('scaled')") == (20, 20)
    with pytest.raises(KeyError, match=r"^bad failed: 20$") as raised:
        notebook.get("bad.result(20)")
    assert isinstance(raised.value, hx.RunFailed)
    assert "return {}[scaled]" in str(raised.value.__cause__)
    with pytest.raises(hx.NotFinished, match="below has no result, because bad failed"):
        notebook.get("run.result('below')")
    with pytest.raises(TimeoutError):
        notebook.get("slow.result(0.01)")
    notebook.cell("open('gate', 'w').close()")


def gated_is(notebook, state):
    until(lambda: notebook.get("run").state.nodes["gated"].state == state)


@pytest.mark.slow
@pytest.mark.parametrize("edit", [["RATE = 5", SCALED], [SCALED.replace("10", "25")]], ids=["constant", "body"])
@pytest.mark.parametrize("ends", ["before the change is applied", "afterwards"])
def test_a_node_that_was_running_when_its_input_became_outdated_runs_again(rated, tmp_path, monkeypatch, edit, ends):
    def planned_slowly(*arguments, **options):
        planned = refresh(*arguments, **options)
        if planned.change.results and not (tmp_path / "gate").exists():
            (tmp_path / "gate").touch()
            gated_is(rated, "SUCCEEDED")
        return planned

    rated.cells("import os, time", GATED, "run.status")
    gated_is(rated, "RUNNING")
    if ends != "afterwards":
        monkeypatch.setattr("hexdag_lab.lab.notebook.refresh.refresh", planned_slowly)
    rated.cells(*edit, "run.status")
    (tmp_path / "gate").touch()
    rated.cell("results = run.wait(20)")
    assert (rated.get("results['gated']"), rated.attempts()["gated"]) == (50, 2)


def test_a_node_that_was_running_when_its_constant_changed_runs_again_after_its_cell(notebook, tmp_path):
    cell = GATED.replace("(scaled)", "()").replace("scaled", "RATE")
    notebook.open().cells("import os, time", "RATE = 2", cell, "run.status")
    gated_is(notebook, "RUNNING")
    notebook.cells("RATE = 5", cell, "run.status")
    (tmp_path / "gate").touch()
    notebook.cell("results = run.wait(20)")
    assert notebook.get("results") == {"gated": 5}


@pytest.mark.parametrize("waiting", ["run.wait(20)", "await run"])
def test_it_also_runs_again_if_it_ends_while_a_cell_waits(notebook, tmp_path, monkeypatch, waiting):
    def rests(state):
        (tmp_path / "gate").touch()
        return state.resting

    cell = GATED.replace("(scaled)", "()").replace("scaled", "RATE")
    notebook.open().cells("import os, time", "RATE = 2", cell, "run.status")
    gated_is(notebook, "RUNNING")
    notebook.cells("RATE = 5", cell, "run.status")
    monkeypatch.setattr("hexdag_lab.lab.run._rests", rests)
    notebook.cell(f"results = {waiting}")
    assert notebook.get("results") == {"gated": 5}


def test_the_imports_of_a_new_worker_do_not_count_as_work_to_repeat(notebook, monkeypatch):
    clock, load = [0.0], execute_module.load

    def slow_load(*arguments):
        clock[0] += 100
        return load(*arguments)

    monkeypatch.setattr(execute_module, "load", slow_load)
    monkeypatch.setattr(execute_module, "time", SimpleNamespace(time=time.time, perf_counter=lambda: clock[0]))
    notebook.open().cells("RATE = 2", SCALED, "run.wait(20)", "RATE = 5")
    assert notebook.get("scaled.result(20)") == 50


def test_a_removal_that_is_rejected_shows_why(rated):
    shown = rated.get("repr(run.remove('scaled'))")
    assert "REJECTED" in shown
    assert "nothing fills" in shown


def test_running_the_cell_of_a_failed_node_tries_again(notebook, tmp_path):
    load = "@hx.node\ndef load():\n    return open('n.txt').read()"
    notebook.open().cell(load)
    with pytest.raises(FileNotFoundError):
        notebook.get("load.result(20)")
    (tmp_path / "n.txt").write_text("rows")
    notebook.cell(load)
    assert notebook.get("run.wait(20)") == {"load": "rows"}


@pytest.mark.slow
@pytest.mark.parametrize("by_after", [False, True])
def test_an_upstream_that_a_cell_no_longer_names_is_no_input_any_more(notebook, by_after):
    def total(ups):
        plain = "@hx.node\ndef total(**parts):\n    return sum(parts.values())"
        return f"{plain}\nwired = total.after({ups})" if by_after else plain.replace("node", f"node(deps={ups})")

    notebook.live()
    notebook.cells("@hx.node\ndef a():\n    return 1", "@hx.node\ndef b():\n    return 10")
    for ups, expected in ((["a", "b"], 11), (["a"], 1), (["a", "b"], 11), ([], 0)):
        notebook.cell(total(ups), "total")
        assert notebook.get("total.result(20)") == expected


@pytest.mark.slow
def test_an_edge_that_was_added_by_a_proposal_stays(notebook):
    notebook.live()
    total = "@hx.node(deps=['a'])\ndef total(**parts):\n    return sorted(parts)"
    notebook.cells(*(f"@hx.node\ndef {name}():\n    return 1" for name in "ab"), total, "run.wait(20)")
    change = "hx.Changeset.on(run.dag).replace_node('total', total.after('b'), finished='rerun')"
    notebook.cell(f"run.propose({change}).wait(20)")
    assert notebook.get("total.result(20)") == ["a", "b"]
    notebook.cell(total.replace("deps=['a']", ""))
    assert notebook.get("total.result(20)") == ["b"]


def test_a_cell_with_a_syntax_error_still_defines_its_node(notebook):
    notebook.live()
    notebook.cell("@hx.node\ndef load():\n    return 1", "load")
    assert notebook.get("load.result(20)") == 1
    assert notebook.shell.run_cell("@hx.node\ndef load(:\n    return 2", cell_id="load").error_before_exec
    assert list(live_graph_of(notebook.get("lab._connection"), "r").defined) == ["load"]


def test_a_helper_of_the_notebook_may_be_cached(notebook):
    notebook.live()
    notebook.cell("import functools\n@functools.cache\ndef fib(n):\n    return n if n < 2 else fib(n - 1) + fib(n - 2)")
    notebook.cell("@hx.node\ndef large():\n    return fib(60)")
    assert notebook.get("large.result(20)") == 1548008755920
    notebook.cell("@functools.cache\ndef fib(n):\n    return n")
    assert notebook.get("large.result(20)") == 60
