"""A run that follows the cells of a notebook, in an IPython shell of this process. Those that need a kernel, such as a
restart and a second notebook, are in `tests/notebooks/test_live.py`."""

import pytest

import hexdag_lab as hx
from hexdag_lab.lab.notebook import live_inputs

LOAD = "@hx.node\ndef load():\n    return [3, 1, 2]"
FIT = "@hx.node\ndef fit(load):\n    return sum(load)"
MORE = "@hx.node\ndef fit(load, other):\n    return sum(load) + other"
OTHER = "@hx.node\ndef other():\n    return 10"


@pytest.mark.slow
def test_one_that_takes_long_keeps_its_result_though_its_cell_gives_it_another_input(notebook):
    notebook.open("repeat=0")
    notebook.cell(LOAD), notebook.cell(OTHER), notebook.cell(FIT)
    assert notebook.get("run.wait(20)")["fit"] == 6
    notebook.cell(MORE)
    said = notebook.cell("results = run.wait(20)")
    assert "changed, but not rerun automatically: fit" in said
    assert "run.follow(repeat=60) makes that automatic" in said
    assert (notebook.get("results")["fit"], notebook.get("run.stale")) == (6, {"fit": "it was changed in v3"})
    notebook.cell("run.run_stale()")
    assert notebook.get("run.wait(20)")["fit"] == 16
    assert notebook.attempts() == {"load": 1, "other": 1, "fit": 2}


@pytest.mark.slow
def test_going_back_holds_until_a_cell_changes_and_says_how_to_take_the_cell(notebook):
    notebook.open()
    notebook.cell(LOAD), notebook.cell(FIT)
    assert notebook.get("run.wait(20)")["fit"] == 6
    notebook.cell(FIT.replace("sum", "max")), notebook.cell("@hx.node\ndef plot(fit):\n    return fit")
    assert notebook.get("run.wait(20)")["plot"] == 3
    said = notebook.cells("run.revert(to=2)", "results = run.wait(20)")
    assert notebook.get("results") == {"load": [3, 1, 2], "fit": 6}
    assert "fit uses the approved version, not the one in its cell" in said
    assert "run.reload(fit) switches to the cell" in said
    assert "plot was removed from the graph; run.propose(run.dag.add_node(plot)) brings it back" in said
    notebook.cell("run.reload(fit, rerun=True)"), notebook.cell("run.propose(run.dag.add_node(plot))")
    assert notebook.get("run.wait(20)")["plot"] == 3
    notebook.cell(FIT.replace("sum", "min"))
    assert notebook.get("run.wait(20)")["plot"] == 1


@pytest.mark.slow
def test_a_change_that_waits_for_votes_is_one_proposal_and_one_that_was_rejected_is_not_made_again(notebook):
    notebook.open(policy="hx.Unanimous()")
    notebook.cell("lab.add_agent(hx.HumanAgent('marie'))")
    notebook.cell(LOAD)
    for _ in range(3):
        assert notebook.get("[str(p.state) for p in run.proposals.values()]") == ["OPEN"]
    notebook.cell("p, = run.proposals.values(); p.vote('marie', 'reject', 'sort it first')")
    said = notebook.cell("run.wait(20)")
    assert "r/p1 is REJECTED, so the graph is unchanged" in said
    assert "marie says “sort it first”" in said
    assert notebook.get("len(run.proposals)") == 1
    notebook.cell("p.propose_again().vote('marie', 'approve')")
    assert notebook.get("run.wait(20)") == {"load": [3, 1, 2]}


def test_a_change_on_which_nobody_could_vote_is_proposed_again_with_its_cell(notebook):
    notebook.open(policy="'pair'")
    said = notebook.cells(LOAD, "run.wait(20)")
    assert "add a colleague with lab.add_agent(hx.HumanAgent(name)), and run the cell again" in said
    notebook.cell("lab.add_agent(hx.HumanAgent('marie'))")
    assert notebook.get("len(run.proposals)") == 1
    notebook.cells(LOAD, "_, p = run.proposals.values(); p.vote('marie', 'approve')")
    assert notebook.get("run.wait(20)") == {"load": [3, 1, 2]}


@pytest.mark.slow
def test_a_value_that_a_person_has_set_stays_when_a_cell_above_it_changes(notebook):
    notebook.open()
    notebook.cell(LOAD), notebook.cell(FIT)
    notebook.cell("run.wait(20); run.set_result('fit', 100)")
    notebook.cell(LOAD.replace("3,", "9,"))
    assert notebook.read("run.wait(20)")[0] == {"load": [9, 1, 2], "fit": 100}
    assert notebook.get("run.stale") == {"fit": "its input load ran again"}
    notebook.cell(FIT.replace("sum", "max"))
    assert notebook.get("run.wait(20)")["fit"] == 9


@pytest.mark.slow
def test_the_cell_that_reloads_what_has_changed_can_be_run_in_a_notebook_that_follows(notebook):
    notebook.open()
    notebook.cell(LOAD), notebook.cell("@hx.node\ndef clean(load):\n    return load[7]")
    with pytest.raises(Exception, match="clean: IndexError"):
        notebook.cell("run.wait(20)")
    notebook.cell("@hx.node\ndef clean(load):\n    return sorted(load)\nrun.reload(clean)")
    assert notebook.get("run.wait(20)")["clean"] == [1, 2, 3]
    notebook.cell("run.reload(clean)")  # twice, as after *Run all*
    assert notebook.attempts() == {"load": 1, "clean": 2}


@pytest.mark.slow
def test_a_function_that_is_renamed_leaves_its_old_node_which_is_named(notebook):
    notebook.open()
    notebook.cell(LOAD)
    notebook.cell(FIT, cell_id="one")
    notebook.get("run.wait(20)")
    notebook.cell("%load_ext hexdag_lab")
    notebook.cell("%%node retries=2\ndef fitted(load): return max(load)", cell_id="one")
    said = notebook.cell("results = run.wait(20)")
    assert notebook.get("results") == {"load": [3, 1, 2], "fit": 6, "fitted": 3}
    assert "no cell defines fit; it stays in the graph" in said


@pytest.mark.slow
def test_a_global_list_that_grows_marks_results_and_runs_nothing(notebook):
    notebook.open()
    notebook.cell("seen = []\n@hx.node\ndef size():\n    return len(seen)")
    for count in range(3):
        assert notebook.read("run.wait(20)")[0] == {"size": 0}
        assert (notebook.attempts(), len(notebook.get("run.stale"))) == ({"size": 1}, min(count, 1))
        notebook.cell("seen.append(1)")


def test_nodes_that_were_defined_before_the_run_was_followed_belong_to_it(notebook):
    notebook.cell("factor = 1")
    notebook.cell(LOAD), notebook.cell(FIT.replace("sum(load)", "sum(load) * factor"))
    notebook.open()
    notebook.cell("@hx.node\ndef plot(fit):\n    return fit")
    assert "no cell defines" not in notebook.cell("results = run.wait(20)")
    assert notebook.get("results") == {"load": [3, 1, 2], "fit": 6, "plot": 6}
    notebook.cell("factor = 2")
    assert "fit" in notebook.get("run.stale")


def test_cells_in_any_order_give_one_graph_by_one_proposal(notebook):
    notebook.open()
    notebook.cell(FIT), notebook.cell(LOAD)
    assert notebook.get("run.wait(20)") == {"load": [3, 1, 2], "fit": 6}
    assert notebook.get("len(run.proposals)") == 1


@pytest.mark.slow
def test_a_changed_constant_marks_results_and_a_changed_function_runs_again(notebook):
    notebook.open()
    notebook.cell("factor = 2"), notebook.cell(LOAD), notebook.cell(FIT.replace("sum(load)", "sum(load) * factor"))
    assert notebook.get("run.wait(20)")["fit"] == 12
    notebook.cell("factor = 5")
    assert notebook.read("run.wait(20)['fit'], run.stale")[0] == (12, {"fit": "factor changed"})
    notebook.cell("run.run_stale()")
    assert notebook.get("run.wait(20)")["fit"] == 30
    notebook.cell(FIT)
    assert notebook.get("run.wait(20)")["fit"] == 6
    assert notebook.attempts() == {"load": 1, "fit": 3}


@pytest.mark.slow
def test_what_cannot_be_is_said_and_the_graph_stays(notebook):
    notebook.open()
    notebook.cell(LOAD), notebook.cell(FIT)
    assert notebook.get("run.wait(20)")["fit"] == 6
    said = notebook.cell("@hx.node\ndef plot(cleaned):\n    return 1\nrun.status")
    assert "plot waits: nothing fills its parameter 'cleaned'" in said
    said = notebook.cell("@hx.node\ndef load(fit):\n    return fit\nrun.status")
    assert "the graph is unchanged: these edges form a cycle" in said
    assert "load: its cell is not in the graph: these edges form a cycle" in notebook.read("run.result('fit')")[1]
    notebook.cell(LOAD)
    with pytest.raises(ZeroDivisionError):
        notebook.cell("@hx.node\ndef late(load):\n    return 1\n1 / 0")
    assert notebook.get("run.wait(20)") == {"load": [3, 1, 2], "fit": 6, "late": 1}


@pytest.mark.slow
def test_a_default_is_part_of_its_function_and_a_new_node_fills_it(notebook):
    notebook.open()
    for depth in (2, 5):
        notebook.cell(f"@hx.node\ndef fit(depth={depth}):\n    return depth * 100")
        assert notebook.get("run.wait(20)") == {"fit": depth * 100}
    notebook.cell("@hx.node\ndef depth():\n    return 7")
    assert notebook.get("run.wait(20)")["fit"] == 700, "as Dag.of would wire it"


@pytest.mark.slow
def test_a_cell_that_waits_for_a_vote_says_so_and_its_old_value_warns(notebook):
    notebook.open(policy="hx.Unanimous()")
    notebook.cells("lab.add_agent(hx.HumanAgent('marie'))", LOAD, FIT, "lab.inbox(); run.status")
    notebook.cell("lab.inbox()[0].vote('marie', 'approve')")
    assert notebook.get("fit.result(20)") == 6
    assert "r/p2 waits for a vote of marie" in notebook.cell(FIT.replace("sum", "max") + "\nrun.status")
    value, warned = notebook.read("fit.result(20)")
    assert (value, "r/p2 waits for a vote of marie" in warned) == (6, True)
    notebook.cell(FIT)
    assert (notebook.get("fit.result(20)"), notebook.get("run.proposal('r/p2').state")) == (6, "WITHDRAWN")


@pytest.mark.slow
def test_a_deleted_cell_is_named_once_with_how_to_remove_its_node(notebook):
    notebook.open()
    notebook.cell(LOAD, "one"), notebook.cell(FIT, "two"), notebook.cell("run.wait(20);")
    notebook.shell.parent_header = {"metadata": {"deletedCells": ["two"]}}
    assert "no cell defines fit; it stays in the graph, and run.remove('fit') removes it" in notebook.cell("1;")
    assert notebook.cell("run.wait(20);") == ""
    notebook.cell("run.remove('fit')")
    assert notebook.get("run.wait(20)") == {"load": [3, 1, 2]}


@pytest.mark.slow
def test_run_all_after_a_restart_only_misses_the_nodes_that_the_saved_notebook_lacks(notebook, tmp_path):
    notebook.live(), notebook.cells(LOAD, FIT, OTHER, "run.wait(20)"), notebook.close()
    (tmp_path / "work.ipynb").write_text(LOAD + FIT)
    notebook.restart()
    said = notebook.live() + notebook.cells(LOAD, "load.result(20);", FIT, "run.wait(20);")
    assert [line.partition(";")[0] for line in said.splitlines() if "no cell" in line] == ["no cell defines other"]
    assert notebook.attempts() == {"load": 1, "fit": 1, "other": 1}


@pytest.mark.slow
def test_changed_inputs_replace_those_of_the_last_session_and_can_be_undone(notebook):
    for year in (2024, 2025, 2024):
        notebook.close(), notebook.restart(), notebook.live(f"inputs={{'year': {year}}}")
        notebook.cell("@hx.node\ndef report(year):\n    return f'report of {year}'")
        assert notebook.get("run.wait(20)") == {"report": f"report of {year}"}
    assert notebook.attempts() == {"report": 2}
    notebook.live("inputs={'year': 2026}")
    assert notebook.get("run.wait(20)") == {"report": "report of 2026"}


@pytest.mark.slow
def test_an_input_that_is_changed_in_place_marks_results_like_a_constant(notebook):
    notebook.cell("given = {'numbers': [1]}\nnumbers = given['numbers']"), notebook.live("inputs=given")
    notebook.cells("@hx.node\ndef total(numbers):\n    return sum(numbers)", "run.wait(20)")
    assert "outdated: total" in notebook.cell("numbers.append(2)")
    value, warned = notebook.read("run.wait(20)")
    assert (value, "numbers" in warned, notebook.attempts()) == ({"total": 1}, True, {"total": 1})
    assert notebook.get("total.result(20)") == 3
    notebook.cell("numbers.pop()")
    assert (notebook.get("run.wait(20)"), notebook.attempts()) == ({"total": 1}, {"total": 2})
    notebook.cell("given['numbers'] = [5]")
    assert notebook.get("total.result(20)") == 5
    assert "the input numbers has changed: cannot store" in notebook.cell("given['numbers'].append(x for x in ())")


@pytest.mark.slow
def test_a_large_input_is_only_compared_after_a_cell_that_names_it(notebook, monkeypatch):
    monkeypatch.setattr(live_inputs, "LARGE", 0)
    notebook.cell("rows = [1]\ndef grow():\n    rows.append(1)"), notebook.live("inputs={'data': rows}")
    notebook.cells("@hx.node\ndef total(data):\n    return sum(data)", "run.wait(20)")
    hashed, digest = [], live_inputs.value_digest
    monkeypatch.setattr(live_inputs, "value_digest", lambda value: hashed.append(value) or digest(value))
    notebook.cells("1 + 1", "total.result(20)")
    assert hashed == []
    for count, cell in enumerate(["rows.append(1)", "grow()", "run.wait(20); rows += [1]"], 2):
        notebook.cell(cell)
        assert notebook.get("total.result(20)") == count


@pytest.mark.slow
@pytest.mark.parametrize("saved", ["all", "load", "unknown"])
def test_run_all_offers_to_copy_a_proposed_node_only_if_the_saved_notebook_lacks_it(notebook, tmp_path, saved):
    text = "def most(load):\n    return max(load)"
    notebook.live(), notebook.cells(LOAD, "run.wait(20)")
    said = notebook.cells(f"run.rewrite('most', {text!r}).wait(20)", "run.wait(20)")
    assert said.count("most is in the run, and no cell defines it. To keep it here, copy this") == 1
    notebook.close(), notebook.restart()
    if saved != "unknown":
        (tmp_path / "work.ipynb").write_text(LOAD + text * (saved == "all"))
    said = notebook.live() + notebook.cells(LOAD, "load.result(20);", f"@hx.node\n{text}", "run.wait(20);")
    assert said.count("no cell defines") == (saved == "load")


@pytest.mark.slow
def test_only_a_person_changes_the_inputs_of_a_run(notebook):
    notebook.live("inputs={'year': 2024}")
    notebook.cells(
        "import dataclasses", "lab.add_agent(hx.Agent('scout'))", "kept = {'year': lab._connection.shipping.keep(1)}"
    )
    with pytest.raises(hx.NotAllowed, match="only a person can change the input year"):
        notebook.cell("run.propose(dataclasses.replace(hx.Changeset.on(run.dag), inputs=kept), by='scout')")


def test_a_run_that_follows_no_longer_stays_as_it_is(notebook):
    notebook.open()
    notebook.cells(LOAD, "run.wait(20)", "run.unfollow()", FIT)
    assert notebook.get("run.wait(20)") == {"load": [3, 1, 2]}
    with pytest.raises(hx.Refused, match=r"fit.result\(\) needs a run that follows the notebook"):
        notebook.get("fit.result()")


def test_a_node_that_cannot_be_sent_says_why_after_each_edit_and_for_its_result(notebook):
    notebook.open().cell("rows = (row for row in [1])")
    cell = "@hx.node\ndef handle():\n    return {}"
    for body in ("next(rows)", "next(rows) + 1"):
        said = notebook.cells(cell.format(body), "run.wait(20)")
        assert "cannot be sent" in said.partition("handle has not run")[2]
    assert "cannot be sent" not in notebook.cell("run.wait(20)")
    with pytest.raises(KeyError, match=r"handle has not run: .*cannot be sent"):
        notebook.get("run.wait(20)['handle']")

    assert "cannot be sent" not in notebook.cells(cell.format(1), "run.wait(20)")
    assert notebook.get("run.wait(20)") == {"handle": 1}
