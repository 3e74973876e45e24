"""A follow-up works on the same data as the question that it builds on."""

from types import SimpleNamespace

import pytest
from IPython.core.error import UsageError

from hexdag_lab.core.dag.asked import is_same_question, with_inputs_named
from hexdag_lab.core.machine.answers import answers_above
from hexdag_lab.lab.notebook.questions import outdated_variables
from hexdag_lab.lab.notebook.taken_answers import take_answer
from hexdag_lab.views.notebook.ask_magic import complete
from tests.agents.llm.computing.kit import COMPUTES
from tests.lab.notebook.asking_kit import DOUBLE, TOTAL, team  # noqa: F401

pytestmark = [*COMPUTES, pytest.mark.slow]

RUN = "lab.open_run('work')"
SHARE = "%%ask share(sales, total)\nCompute <max(sales) / total>"
DOTS = SHARE.replace("sales, total", "total, ...")
NEW_DATA = ("sales = [10, 30]", TOTAL)
HUMAN = "lab.add_agent(hx.HumanAgent('marie'))\nrun = lab.live(policy=hx.HumanApproval())"


@pytest.fixture
def work(notebook, team):  # noqa: F811
    notebook.team = team
    notebook.cells(team.first_cell(), "sales = [1, 2, 3]")
    return notebook


def restart(notebook, *cells):
    notebook.close()
    notebook.restart()
    notebook.cells(notebook.team.first_cell(), *cells)


def test_three_dots_bring_the_value_of_an_answer_further_up_without_its_question_and_code(work):
    work.cells(TOTAL, DOUBLE, "%%ask both(double, ...)\nCompute <double + total>")
    assert work.get("both.result()") == 18
    above = answers_above(work.get(f"{RUN}.state"), "both")
    assert [answer.node for answer in above] == ["double"]


# -- new data above


@pytest.mark.parametrize(
    ("cell", "outdated"),
    [
        ("sales = [10, 30]", ("sales",)),
        ("sales[0] = 10", ("sales",)),
        ("sales.append(4)", ("sales",)),
        ("del sales", ("sales",)),
        ("%%time\nsales[0] = 10", ("sales",)),
        ("%time sales.append(4)", ("sales",)),
        ("doubles = [sales * 2 for sales in (1, 2)]", ()),
        ("first = sales[0]", ()),
        ("%time sorted(sales)", ()),
    ],
)
def test_a_question_knows_that_a_cell_has_changed_its_variable(work, cell, outdated):
    work.cells(TOTAL, DOTS, cell)
    assert [outdated_variables(work.shell.user_ns, name) for name in ("total", "share")] == [outdated, outdated]

    work.cells(*NEW_DATA)
    assert [outdated_variables(work.shell.user_ns, name) for name in ("total", "share")] == [(), ()]


def test_a_new_value_is_noticed_although_python_gives_it_the_id_of_the_old_one(work):
    work.cells("rate = float('1.5')", "%%ask twice(rate)\nCompute <rate * 2>", "twice.result()")
    work.cells("rate = float('2')\nrate = rate * 3")
    assert outdated_variables(work.shell.user_ns, "twice") == ("rate",)


@pytest.mark.parametrize("follow_up", [SHARE, DOTS])
def test_new_data_reaches_a_follow_up_that_took_the_old(work, follow_up):
    work.cells(TOTAL, follow_up, "share.result()", *NEW_DATA)
    assert (work.get("share.result()"), work.team.calls) == (0.75, 4)
    work.cells("sales = [1, 9]", TOTAL)
    assert (work.get("share.result()"), work.team.calls) == (0.9, 4)


def test_new_data_passes_through_nodes_and_questions_that_do_not_take_it(work):
    work.cells("run = lab.live()", TOTAL, DOUBLE, "@hx.node\ndef half(double):\n    return double / 2")
    work.cells(SHARE.replace("total", "half"), "share.result()", *NEW_DATA)
    assert work.get("share.result()") == 0.75


def test_other_data_and_questions_beside_it_stay_as_they_are(work):
    work.cells("same = sales", TOTAL, TOTAL.replace("total", "beside"))
    work.cells("%%ask renamed(same, total)\nCompute <max(same), total>", "sales = [4]", SHARE)
    work.cells("share.result(), renamed.result(), beside.result()", *NEW_DATA)
    assert work.get("share.result(), renamed.result(), beside.result()") == (0.1, (3, 40), 6)


def test_new_data_reaches_a_follow_up_whose_cell_has_not_run_since_a_restart(work):
    work.cells(TOTAL, SHARE, "share.result()")
    restart(work, *NEW_DATA)
    assert work.get(f"total.result(), {RUN}.wait()['share']") == (40, 0.75)
    work.cell(SHARE)
    assert (work.get("share.result()"), work.team.calls) == (0.75, 4)


def test_a_revert_takes_new_data_back_from_both_until_the_cell_runs_again(work):
    work.cells("run = lab.live()", TOTAL, SHARE, "share.result()", "before = run.state.version", *NEW_DATA)
    work.cells("share.result()", "run.revert(before).wait()")
    assert work.read("total.result(), share.result()")[0] == (6, 0.5)
    work.cell(TOTAL)
    assert work.get("total.result(), share.result()") == (40, 0.75)


def test_new_data_reaches_a_follow_up_that_waits_for_its_vote(work):
    work.cells(HUMAN, TOTAL, SHARE, *NEW_DATA, "lab.inbox()[0].vote('marie', 'approve')")
    inputs = work.get("run.state.inputs")
    assert inputs["share.sales"] == inputs["total.sales"]


# -- three dots


def test_three_dots_give_the_data_that_the_question_took_and_not_the_present_variable(work):
    work.cells(TOTAL, "sales = None", DOTS)
    assert work.get("share.result()") == 0.5
    restart(work, DOTS)
    assert (work.get("share.result()"), work.team.calls) == (0.5, 4)


def test_three_dots_give_the_questions_above_too_and_a_name_in_the_brackets_wins(work):
    work.cells(TOTAL, DOTS, "sales = [7]", "%%ask all_three(share, sales, ...)\nCompute <share, sales, total>")
    assert work.get("all_three.result()") == (0.5, [7], 6)


def test_three_dots_give_an_input_of_the_run_that_a_task_takes(work):
    task = "total = hx.task('analyst', 'Compute <sum(sales)>', name='total').after('sales')"
    work.cells("run = lab.live(inputs={'sales': [1, 3]})", task, DOTS)
    assert work.get("share.result()") == 0.75


@pytest.mark.parametrize(
    ("brackets", "error"),
    [
        ("...", "name an earlier question"),
        ("sales, ...", "name an earlier question"),
        ("total, ..., ...", "named twice"),
        ("total, later, ...", "different data as sales"),
    ],
)
def test_three_dots_without_one_meaning_are_refused(work, brackets, error):
    work.cells(TOTAL, "sales = [5]", TOTAL.replace("total", "later"))
    with pytest.raises(UsageError, match=error):
        work.cell(f"%%ask share({brackets})\nCompute <1>")


@pytest.mark.parametrize("is_rewritten", [True, False])
def test_a_follow_up_with_dots_keeps_its_answer_when_the_code_above_is_taken(work, is_rewritten):
    work.cells(TOTAL, DOTS, "share.result()")
    taken = take_answer(work.get(f"{RUN}.state"), "total", [DOTS], work.shell.user_ns)
    assert taken.other_cells == [DOTS.replace("...", "sales")]
    work.cells("sales = [10, 30]", taken.cell, taken.other_cells[0] if is_rewritten else DOTS)
    assert (work.get("share.result()"), work.team.calls) == (0.75, 4)


def test_the_taken_code_of_a_follow_up_with_dots_gets_all_its_inputs(work):
    work.cells(TOTAL, DOTS, "share.result()")
    work.cell(take_answer(work.get(f"{RUN}.state"), "share", [TOTAL], work.shell.user_ns).cell)
    assert work.get("share") == 0.5


@pytest.mark.parametrize(
    ("before", "after"),
    [("lost, ...", "lost, events"), ("events, ..., lost", "events, lost"), ("lost, won, ...", "lost, won, events, ...")]
    + [(same, same) for same in ("lost", "won, ...")],
)
def test_taking_a_questions_code_spells_out_only_its_own_inputs(before, after):
    cell = "%%ask split({}) --agent b\nAnd (lost, ...)?"
    assert with_inputs_named(cell.format(before), "lost", ["events"], {"lost", "won"}) == cell.format(after)


@pytest.mark.parametrize(
    ("cell", "is_same"),
    [
        ("%%ask share(total, sales)\nCompute <total, sales>", True),
        ("%%ask share(total, other)\nCompute <total, sales>", False),
        ("%%ask share(sales)\nCompute <total, sales>", False),
        ("%%ask share(total, sales)\nSomething else", False),
    ],
)
def test_a_cell_whose_dots_were_spelled_out_can_still_be_taken(work, cell, is_same):
    source = "%%ask share(total, ...)\nCompute <total, sales>"
    work.cells(TOTAL, source)
    assert is_same_question(cell, source, work.get("lab.live()").dag.nodes["share"].input_order) is is_same


def test_tab_offers_three_dots_after_a_question(work):
    work.cell(TOTAL)
    lines = ["%%ask share(total, ", "%%ask share(sales, ", "%%ask share(total, ..., "]
    offers = [complete(work.shell, SimpleNamespace(text_until_cursor=line, symbol="")) for line in lines]
    assert ["..." in names for names in offers] == [True, False, False]
