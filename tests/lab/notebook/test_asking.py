"""A notebook of questions behaves like a notebook."""

import json

import pytest
from IPython.core.error import UsageError

import hexdag_lab as hx
from hexdag_lab.lab.lab import connection_of
from hexdag_lab.lab.notebook import live_graph
from hexdag_lab.views.model.finding import finding_of
from tests.agents.llm.computing.kit import COMPUTES
from tests.lab.notebook.asking_kit import DOUBLE, PATIENCE, TOTAL, team  # noqa: F401
from tests.notebook_files import notebook_text

pytestmark = [*COMPUTES, pytest.mark.slow]

RUN = "lab.open_run('work')"
LOAD = "@hx.node\ndef load():\n    return [10, 20]"


@pytest.fixture
def asking(notebook, team):  # noqa: F811
    """A notebook with a lab, an analyst and `sales`."""
    notebook.team = team
    notebook.cells(team.first_cell(), "sales = [1, 2, 3]")
    return notebook


def restart(notebook, *cells, **lab):
    notebook.close()
    notebook.restart()
    return notebook.cells(notebook.team.first_cell(**lab), *cells)


def history(notebook):
    """What shows that something has happened: the number of versions, the attempts, and the calls of models."""
    state = notebook.get(f"{RUN}.state")
    return state.version, {name: rec.fence for name, rec in state.nodes.items()}, notebook.team.calls


def wait_until(notebook, condition):
    connection_of(notebook.get("lab")).feed("work").wait(condition, PATIENCE)


# -- the cell


def test_the_cell_does_not_wait_and_leaves_a_node_that_the_next_question_can_name(asking):
    asking.team.analyst.close()
    asking.cells(TOTAL, DOUBLE)
    assert asking.get(f"sorted({RUN}.dag)") == ["double", "total"]
    asking.team.analyst.opened.set()
    assert asking.get("double.result(), total.result(), total.explanation()") == (12, 6, "It is sum(sales).")
    assert asking.get(f"{RUN}.result(total)") == 6


def test_the_agent_gets_only_the_names_in_brackets(asking):
    asking.cells("run = lab.live(inputs={'wages': 'confidential'})\nreturns = 'private'", TOTAL)
    assert asking.get("total.result()") == 6
    prompts = "\n".join(request.prompt for request in asking.team.server.asked)
    assert [word for word in ("wages", "confidential", "private") if word in prompts] == []


@pytest.mark.parametrize(
    "line", ["--agent second total(sales)", "total(sales) --agent second", "total(sales) --agent=second"]
)
def test_the_option_chooses_among_agents_that_compute(asking, line):
    asking.cells(asking.team.agent("second"), TOTAL.replace("total(sales)", line))
    assert asking.get(f"{RUN}.dag.nodes['total'].agent") == "second"


@pytest.mark.parametrize("name", ["results", "title", "task", "größe"])
def test_a_variable_can_have_any_name(asking, name):
    asking.cells(f"{name} = [4, 5]", TOTAL.replace("sales", name))
    assert asking.get("total.result()") == 9
    asking.cells(f"{name} = [4, 6]", TOTAL.replace("sales", name))
    assert (asking.get("total.result()"), asking.team.calls) == (10, 2)


@pytest.mark.parametrize("name", ["results", "title", "task"])
def test_a_question_can_have_any_name(asking, name):
    asking.cells(TOTAL.replace("total", name), DOUBLE.replace("total", name))
    assert asking.get("double.result()") == 12


# -- its variables


def test_each_question_keeps_the_value_that_it_took(asking):
    asking.team.analyst.close()
    asking.cells(TOTAL, "sales.append(10)", TOTAL.replace("total", "later"), "sales = None")
    asking.cell("run = lab.live(inputs={'sales': [100]})")
    asking.team.analyst.opened.set()
    assert asking.get("total.result(), later.result()") == (6, 16)


def test_equal_values_are_stored_once_although_their_pickles_differ(asking):
    asking.cells("word = 'north' * 2\nsales = [(word, 1.5)] + [(word, n) for n in range(50_000)]")
    asking.cells(TOTAL.replace("sum", "len"), "sales = [(''.join(word), n) for word, n in sales]")
    asking.cell(TOTAL.replace("total", "again").replace("sum", "len"))
    inputs = asking.get(f"{RUN}.state.inputs")
    assert inputs["total.sales"] == inputs["again.sales"]


def test_a_copy_of_a_table_is_the_same_data_until_it_is_changed(asking):
    question = TOTAL.replace("sum(sales)", "int(sales.sum().sum())")
    asking.cell("import pandas as pd\nsales = pd.DataFrame({'north': [1, 2]})\nsales['south'] = [3, 4]")
    asking.cells(question, "total.result()")
    before = history(asking)
    asking.cells("sales = sales.copy()", question)
    assert (asking.get("total.result()"), history(asking)) == (10, before)
    asking.cells("sales.loc[1, 'south'] = 14", question)
    assert asking.get("total.result()") == 20


def test_the_function_has_its_parameters_in_the_order_of_the_brackets(asking):
    asking.cells("returns = 1", "%%ask drop(sales, returns)\nCompute <sum(sales) - returns>")
    assert asking.get("drop.result()") == 5
    assert "def drop(sales, returns):" in asking.get(f"{RUN}.source('drop')")


def test_the_code_of_a_run_with_questions_gives_the_same_numbers(asking):
    asking.cells(TOTAL, "sales = [5]", TOTAL.replace("total", "later"), DOUBLE, "double.result(), later.result()")
    module = {"__name__": "analysis"}
    exec(asking.get(f"{RUN}.code()"), module)
    results = asking.get("lab").start(module["dag"], inputs=module["inputs"]).wait(PATIENCE)
    assert (results, asking.team.calls) == ({"total": 6, "later": 5, "double": 12}, 6)


def test_a_fork_gives_a_new_value_to_each_question_that_took_the_variable(asking):
    asking.cells(TOTAL, "sales = [5]", TOTAL.replace("total", "later"), DOUBLE, "double.result(), later.result()")
    calls = asking.team.calls
    results = asking.get(f"{RUN}.fork(inputs={{'sales': [7, 1]}}).wait({PATIENCE})")
    assert (results, asking.team.calls) == ({"total": 8, "later": 8, "double": 16}, calls)


# -- that cell again


def test_the_same_cell_runs_nothing_also_after_a_restart(asking):
    asking.cells(TOTAL, DOUBLE, "double.result()")
    before = history(asking)
    asking.cells(TOTAL, asking.team.first_cell(), DOUBLE)
    assert (asking.get("double.result()"), history(asking)) == (12, before)
    printed = restart(asking, "sales = [1, 2, 3]", TOTAL, DOUBLE)
    assert (asking.get("double.result(), total.explanation()"), history(asking)) == ((12, "It is sum(sales)."), before)
    assert "no cell defines" not in printed


def test_after_a_restart_a_question_can_name_one_whose_cell_has_not_run(asking):
    asking.cells(TOTAL, DOUBLE, "double.result()")
    before = history(asking)
    restart(asking, DOUBLE)
    assert (asking.get("double.result()"), history(asking)) == (12, before)


def test_new_data_runs_the_code_here_and_below_however_long_that_takes(asking):
    asking.cells("run = lab.live().follow(repeat=0)", TOTAL, DOUBLE, "double.result()", "sales = [5, 5]", TOTAL)
    wait_until(asking, lambda state: state.resting)
    assert asking.get("run.results()") == {"total": 10, "double": 20}
    assert ("earlier data" in asking.get("total.explanation()"), asking.team.calls) == (True, 4)


def test_a_slow_node_below_a_question_is_only_marked(asking):
    asking.cells("run = lab.live().follow(repeat=0)", TOTAL, "@hx.node\ndef fit(total):\n    return -total")
    assert asking.get("fit.result()") == -6
    printed = asking.cells("sales = [5, 5]", TOTAL)
    assert asking.get("total.result()") == 10
    value, warning = asking.read("fit.result()")
    assert (value, "fit" in warning, "not rerun automatically: fit" in printed) == (-6, True, True)


@pytest.mark.parametrize("edit", [TOTAL.replace("sum", "max"), "%%ask total(sales, bonus)\nCompute <sum(sales)>"])
def test_with_a_new_text_or_other_names_the_agent_is_asked_and_sees_its_code(asking, edit):
    asking.cells("bonus = 1", TOTAL, "total.result()", edit)
    assert asking.get("total.result()") == (3 if "max" in edit else 6)
    assert (asking.team.calls, "return sum(sales)" in asking.team.server.asked[2].prompt) == (4, True)


def test_a_name_that_leaves_the_brackets_leaves_the_run(asking):
    asking.cells("bonus = 1", "%%ask total(sales, bonus)\nCompute <sum(sales)>", "total.result()", TOTAL)
    assert asking.get(f"total.result(), list({RUN}.state.inputs)") == (6, ["total.sales"])


@pytest.mark.parametrize("model", ["analyst", "reviewer"])
def test_data_that_comes_during_the_work_or_the_vote_is_what_the_result_is_for(asking, model):
    gate = getattr(asking.team, model)
    gate.close()
    asking.cells(asking.team.agent("reviewer"), TOTAL, DOUBLE)
    assert gate.reached.wait(PATIENCE)
    asking.cells("sales = [5, 5]", TOTAL)
    gate.opened.set()
    assert asking.get("total.result(), double.result()") == (10, 20)


@pytest.mark.parametrize("model", ["analyst", "reviewer"])
def test_a_text_that_comes_during_the_work_or_the_vote_is_what_the_result_is_for(asking, model):
    gate = getattr(asking.team, model)
    gate.close()
    asking.cells(asking.team.agent("reviewer"), TOTAL)
    assert gate.reached.wait(PATIENCE)
    asking.cell(TOTAL.replace("sum", "max"))
    gate.opened.set()
    assert asking.get("total.result()") == 3


def test_data_that_comes_while_the_code_runs_needs_no_further_cell(asking, monkeypatch):
    slow = "%%ask total(sales)\nCompute <__import__('time').sleep(sales[0]) or sum(sales)>"
    asking.cells("sales = [0]", slow, "total.result()", "sales = [2]", slow)
    wait_until(asking, lambda state: state.nodes["total"].state is hx.NodeState.RUNNING)
    monkeypatch.setattr(live_graph, "IDLE", 0.1)
    asking.cells("sales = [0, 7]", slow)
    run = asking.get(RUN)
    wait_until(asking, lambda state: state.resting and not state.nodes["total"].stale)
    assert run.result("total") == 7


@pytest.mark.parametrize("model", ["analyst", "reviewer"])
def test_a_question_goes_on_after_a_restart_during_the_work_or_the_vote(asking, model):
    gate = getattr(asking.team, model)
    gate.close()
    asking.cells(asking.team.agent("reviewer"), TOTAL)
    assert gate.reached.wait(PATIENCE)
    asking.close()
    gate.opened.set()
    restart(asking, "sales = [1, 2, 3]", TOTAL, agents=("analyst", "reviewer"))
    assert asking.get("total.result()") == 6
    assert asking.team.calls == 4  # only the call that was cut off is repeated


def test_a_note_stays_when_the_cell_runs_again(asking):
    asking.cells(TOTAL, "total.result()", f"{RUN}.steer(total, 'Be brief')", "total.result()")
    before = history(asking)
    asking.cells(TOTAL, "total.result()")
    assert (history(asking), before[2]) == (before, 4)


def test_a_follow_up_keeps_the_data_that_its_question_gives_up(asking):
    asking.cells(TOTAL, "total.result()", f"{RUN}.tell('analyst', 'Compute <min(sales)>')", f"{RUN}.wait({PATIENCE})")
    asking.cells("returns = [9]", TOTAL.replace("(sales)", "(returns)"))
    assert sorted(asking.get(f"{RUN}.wait({PATIENCE})").values()) == [1, 9]


def test_a_question_beyond_the_budget_is_asked_when_its_cell_runs_after_a_raise(asking):
    asking.cells("run = lab.live(budget=hx.Budget(nodes=1))", TOTAL, "total.result()")
    assert "run.raise_budget(nodes=1)" in asking.cell(DOUBLE)
    asking.cells("run.raise_budget(nodes=1)", DOUBLE)
    assert asking.get("double.result()") == 12


def test_an_edit_of_the_code_stays_when_the_cell_runs_again(asking):
    asking.cells(TOTAL, "total.result()", f"{RUN}.edit(code={{'total': 'def total(sales): return -sum(sales)'}})")
    asking.cells("sales = [4]", TOTAL)
    assert (asking.get("total.result()"), asking.team.calls) == (-4, 2)


def test_a_removed_question_comes_back_only_when_its_cell_runs(asking):
    asking.cells(TOTAL, "total.result()", f"{RUN}.remove(total)")
    with pytest.raises(hx.HexdagError):
        asking.get("total.result()")
    assert asking.get(f"list({RUN}.dag)") == []
    asking.cell(TOTAL)
    assert asking.get("total.result()") == 6


@pytest.mark.parametrize("edit", [TOTAL, "%%ask total(other)\nCompute <sum(other)>"], ids=["data", "names"])
def test_a_revert_stays_with_a_warning_until_the_cell_runs_again(asking, edit):
    asking.cells("run = lab.live()", TOTAL, "total.result()", "before = run.state.version", "sales = other = [10]")
    asking.cells(edit, "total.result()")
    assert "nothing fills" not in asking.cell("run.revert(before).wait()")
    value, warning = asking.read("total.result()")
    assert (value, "other data for it than its cell took" in warning) == (6, True)
    assert finding_of(asking.get("run.view"), "total")["remarks"][0].startswith("Stale: the run has other data")
    asking.cell(edit)
    assert asking.get("total.result()") == 10


def test_after_a_revert_of_its_text_the_advice_asks_the_question_again(asking):
    edit = TOTAL.replace("sum", "max")
    asking.cells("run = lab.live()", TOTAL, "total.result()", "before = run.state.version", edit, "total.result()")
    assert "edit that cell to ask it again" in asking.cell("run.revert(before).wait()")
    asking.cell(f"{edit}, please")
    assert asking.get("total.result()") == 3


def test_a_question_gives_its_result_although_its_variable_was_overwritten(asking):
    asking.cells(TOTAL, "question = total", "total = total.result()")
    assert asking.get("question.result()") == 6


def test_a_pull_into_the_notebook_leaves_its_questions_and_brings_the_other_changes(asking, tmp_path):
    cells = ["run = lab.live()", TOTAL, "@hx.node\ndef scaled(total, factor=1):\n    return total * factor"]
    file = tmp_path / "work.ipynb"
    file.write_text(notebook_text(cells))
    asking.cells(*cells, "scaled.result()", "run.set_params(scaled, {'factor': 5}).wait()", "run.unfollow()")
    asking.cell("run.pull('work.ipynb')")
    pulled = ["".join(cell["source"]) for cell in json.loads(file.read_text())["cells"]]
    assert pulled == [*cells[:2], cells[2].replace("=1", "=5")]
    asking.cell("run.set_params(total, {'task': 'Compute <1>'}).wait()")
    with pytest.warns(UserWarning, match="total is not pulled"):
        asking.get("run").pull("work.ipynb")


def test_a_question_whose_cell_is_deleted_stays_and_frees_its_name(asking):
    asking.cell(TOTAL, "first")
    asking.cell("total.result()")
    asking.shell.parent_header = {"metadata": {"deletedCells": ["first"]}}
    assert "no cell defines total" in asking.cell("pass")
    asking.cell(TOTAL, "second")
    assert (asking.get("total.result()"), asking.team.calls) == (6, 2)


def test_a_lab_that_is_opened_again_gets_the_later_questions(asking):
    asking.cells(asking.team.first_cell("store='memory://'"), TOTAL, "total.result()")
    asking.cells("first = lab.close", asking.team.first_cell("store='memory://'"), TOTAL.replace("total", "later"))
    assert asking.get(f"later.result(), list({RUN}.dag), total.result()") == (6, ["later"], 6)
    asking.cell("first()")
    hx.Lab(pool="inline").close()


# -- functions in the place of questions


def test_after_taking_the_code_a_later_question_runs_without_a_model(asking):
    asking.cells(TOTAL, DOUBLE, "double.result()")
    taken = "def total(sales):\n    return sum(sales)\n\ntotal = total(sales)"
    assert "no cell defines" not in asking.cells(taken, DOUBLE)
    assert asking.get("double.result(), double.explanation()") == (12, "It is 2 * total.")
    restart(asking, "sales = [4]", taken, DOUBLE)
    assert (asking.get("double.result()"), asking.team.calls) == (8, 4)


def test_a_figure_in_a_variable_reaches_the_code_as_a_picture(asking):
    pytest.importorskip("matplotlib")
    asking.cell("from matplotlib.figure import Figure\ndrop = {'chart': Figure()}")
    asking.cell("%%ask kind(drop)\nCompute <type(drop['chart']).__name__>")
    assert asking.get("kind.result()") == "Picture"


def test_a_node_in_the_place_of_a_question_does_not_get_its_values(asking):
    asking.cells("run = lab.live()", TOTAL, "total.result()", LOAD.replace("load", "sales"))
    asking.cell("@hx.node\ndef total(sales):\n    return max(sales)")
    assert asking.get("total.result()") == 20


# -- no live run yet


def test_until_the_notebook_calls_live_no_other_node_runs(asking):
    asking.cells(LOAD, TOTAL, "total.result()")
    assert asking.get(f"list({RUN}.dag)") == ["total"]
    about_load = TOTAL.replace("total", "loaded").replace("sales", "load")
    with pytest.raises(UsageError, match=r"only the questions until you call lab\.live\(\)"):
        asking.cell(about_load)
    with pytest.raises(hx.Refused, match=r"lab\.live\(\)"):
        asking.get("load.result()")
    asking.cells("run = lab.live()", about_load, "@hx.node\ndef both(total, loaded):\n    return total + loaded")
    assert asking.get("run.id, both.result()") == ("work", 36)


@pytest.mark.filterwarnings("error::UserWarning")
def test_the_first_live_gives_the_run_its_options_also_during_a_question(asking):
    live = (
        "run = lab.live(policy=hx.HumanApproval(), tool_policy=hx.HumanApproval(), budget=hx.Budget(seconds=900), "
        "schedule='waves', goal='Count', done_when=lambda total: total == 6)"
    )
    asking.team.analyst.close()
    asking.cell(TOTAL)
    assert asking.team.analyst.reached.wait(PATIENCE)
    asking.cell(live)
    state = asking.get("run.state")
    assert (state.policy, state.tool_policy) == (hx.HumanApproval(), hx.HumanApproval())
    assert (state.budget.seconds, state.schedule, state.discussion.goal) == (900, "waves", "Count")
    asking.team.analyst.opened.set()
    wait_until(asking, lambda state: state.open)
    asking.cell(f"lab.inbox()[0].vote(lab.owner, 'approve')\nrun.wait({PATIENCE})")
    assert asking.get("total.result(), run.goal_check.met") == (6, True)
    before = history(asking)
    restart(asking, "sales = [1, 2, 3]", TOTAL, live)
    assert history(asking) == before


def test_only_the_first_live_can_choose_the_policy_without_a_vote(asking):
    asking.cells(TOTAL, "total.result()", "lab.live(policy=hx.HumanApproval())")
    restart(asking, "sales = [1, 2, 3]", TOTAL)
    with pytest.warns(UserWarning, match="keeps its earlier policy="):
        asking.cell("run = lab.live(policy='solo')")
    assert asking.get("run.state.policy") == hx.HumanApproval()


def test_without_a_planner_a_new_goal_is_answered_again(asking):
    for expression, expected in (("sum(sales)", 6), ("max(sales)", 3)):
        asking.cell(f"run = lab.live(goal='Compute <{expression}>', inputs={{'sales': sales}})")
        assert asking.get(f"run.wait({PATIENCE})") == {"answer": expected}


def test_a_policy_that_comes_during_a_vote_decides_it(asking):
    asking.team.reviewer.close()
    asking.cells(asking.team.agent("reviewer"), TOTAL)
    assert asking.team.reviewer.reached.wait(PATIENCE)
    asking.cell("run = lab.live(policy=hx.HumanApproval())")
    asking.team.reviewer.opened.set()
    wait_until(asking, lambda state: any(proposal.ballots for proposal in state.open_proposals()))
    asking.cell("lab.inbox()[0].vote(lab.owner, 'approve')")
    assert asking.get("total.result()") == 6


def test_a_goal_that_comes_after_a_question_is_planned(asking):
    asking.cells(TOTAL, "total.result()", "turns = []")
    asking.cell("lab.add_agent(hx.Agent('planner', plans=True, reply=lambda turn, context: turns.append(1) or 'No.'))")
    asking.cells("run = lab.live(goal='Explain March')", f"run.wait({PATIENCE})")
    assert asking.get("turns") == [1]


def test_live_with_another_name_warns_that_the_questions_stay_behind(asking):
    asking.cell(TOTAL)
    with pytest.warns(UserWarning, match="stay behind in run work"):
        asking.cell("run = lab.live('other')")
    assert asking.get("total.result(), list(run.dag)") == (6, [])
    with pytest.raises(UsageError, match="total is not in run other"):
        asking.cell(DOUBLE)
    asking.cells(TOTAL, DOUBLE)
    assert asking.get("double.result(), sorted(run.dag)") == (12, ["double", "total"])


# -- votes


def test_under_another_policy_a_question_waits_for_its_vote(asking):
    asking.cells("lab.add_agent(hx.HumanAgent('marie'))\nrun = lab.live(policy=hx.HumanApproval())", TOTAL, DOUBLE)
    assert asking.get("list(run.dag), len(lab.inbox())") == ([], 1)
    asking.cell("lab.inbox()[0].vote('marie', 'approve')")
    assert asking.get("sorted(run.dag)") == ["double", "total"]


def test_no_model_votes_on_a_question_about_a_hidden_node(asking):
    asking.cells(asking.team.agent("reviewer"), "run = lab.live()", LOAD.replace("node", "node(preview=False)"))
    asking.cell(TOTAL.replace("sales", "load"))
    wait_until(asking, lambda state: state.open)
    asking.cell("lab.inbox()[0].vote(lab.owner, 'approve')")
    assert (asking.get("total.result()"), asking.team.reviewer.reached.is_set()) == (30, False)
