"""An answer that reads the clock runs again whenever its cell runs."""

import re
import time

import pytest

import hexdag_lab as hx
from hexdag_lab.core.dag.code.proposed_text.clock import reads_clock
from hexdag_lab.core.machine.answers import computation_of
from hexdag_lab.views.model.finding import finding_of
from tests.agents.llm.computing.kit import COMPUTES

from .asking_kit import PATIENCE, team  # noqa: F401

pytestmark = [*COMPUTES, pytest.mark.slow]
MOMENT = "%%ask first(sales)\nCompute <__import__('datetime').datetime.now().timestamp()>"
CONSTANT = "%%ask first(sales)\nCompute <min(sum(sales), __import__('datetime').date.today().year)>"
LARGE = "%%ask first(sales)\nCompute <list(range(100 * min(2000, __import__('datetime').date.today().year))) + sales>"
BELOW = "%%ask second(first)\nCompute <str(first)[:30]>"
LAST = "%%ask third(second)\nCompute <second + '!'>"


@pytest.fixture
def asked(notebook, team):  # noqa: F811
    """Return a function that runs all cells of a notebook with these questions, and returns the run."""

    def run_all(*questions, lab=""):
        notebook.cell(team.first_cell(lab) + "\nsales = [2, 3]", "lab")
        for question in questions:
            notebook.cell(question, name_of(question))
        notebook.get(f"{name_of(questions[-1])}.result({PATIENCE})")
        return notebook.get("first._run")

    return run_all


def name_of(question):
    return re.match(r"%%ask (\w+)", question)[1]


def attempts(run):
    return {name: record.started for name, record in run.state.nodes.items()}


def byline(run, node="first"):
    return "".join(finding_of(run.view, node)["byline"])


@pytest.mark.parametrize(
    ("code", "expected"),
    [
        ("pd.Timestamp.now()", True),
        ("date.today()", True),
        ("datetime.utcnow()", True),
        ("time.time()", True),
        ("from time import sleep, time", True),
        ("np.datetime64('today')", True),
        ("sql('''select 1 where due <\nCURRENT_DATE''')", True),
        ("sql(f'select {x}, current_timestamp')", True),
        ("sql(\"select date('now')\")", True),
        ("known = snow['nowhere'].dt.time", False),
        ("total = 1  # as of today", False),
        ("", False),
    ],
)
def test_the_text_of_the_code_tells_whether_it_reads_the_clock(code, expected):
    assert reads_clock(code) is expected


def test_its_cell_runs_it_again_without_a_model_and_so_do_the_answers_below(notebook, team, asked):  # noqa: F811
    run = asked(MOMENT, BELOW)
    before, calls, started = notebook.get("first.result()"), team.calls, time.time()

    notebook.cell(MOMENT, "first")

    assert float(notebook.get(f"second.result({PATIENCE})")) > started > before
    assert team.calls == calls
    ran_at = run.state.nodes["first"].files.ran_at
    assert ran_at > started
    assert time.strftime("ran on %Y-%m-%d at %H:%M:%S", time.localtime(ran_at)) in byline(run)
    assert "ran on" not in byline(run, "second")


def test_reading_it_or_running_another_cell_does_not_run_it(notebook, asked):
    run = asked(MOMENT, BELOW)
    notebook.cell(MOMENT, "first")
    moment = notebook.get(f"first.result({PATIENCE})")
    notebook.get(f"second.result({PATIENCE})")
    before = attempts(run)

    notebook.cells("first.result()", "lab.live().wait()")
    notebook.cell(BELOW, "second")

    assert notebook.get("second.result(), first.result()") == (str(moment), moment)
    assert attempts(run) == before


@pytest.mark.parametrize("question", [CONSTANT, LARGE], ids=["small", "large"])
def test_if_the_result_is_the_same_the_words_stay_fresh_and_nothing_below_runs(notebook, team, asked, question):  # noqa: F811
    run = asked(question, BELOW, LAST)
    before, calls, words = attempts(run), team.calls, notebook.get("first.explanation(), third.explanation()")

    notebook.cell(question, "first")

    assert notebook.get(f"third.explanation({PATIENCE}), first.explanation()")[::-1] == words
    assert attempts(run) == before | {"first": before["first"] + 1}
    assert (team.calls, run.outdated) == (calls, {})
    assert [byline(run, node) for node in before if "on the present data" not in byline(run, node)] == []


def test_an_action_below_is_neither_repeated_nor_marked_if_the_result_is_the_same(notebook, asked):
    run = asked(CONSTANT)
    notebook.cells("@hx.node(effects=True)\ndef mail(first):\n    return first", "run = lab.live()", "run.wait()")

    notebook.cell(CONSTANT, "first")
    notebook.cell(f"run.wait({PATIENCE})")

    assert (attempts(run), run.outdated) == ({"first": 2, "mail": 1}, {})


@pytest.mark.parametrize("rows", [30, 100_000])
def test_rows_in_another_order_are_the_same_result(notebook, asked, rows):
    table = f"__import__('pandas').DataFrame({{'units': range({rows})}})"
    shuffled = f"%%ask first(sales)\nCompute <{table}.sample(frac=1).assign(year=__import__('time').gmtime().tm_year)>"
    run = asked(shuffled, BELOW)

    for _ in range(2):
        notebook.cell(shuffled, "first")
        notebook.get(f"second.result({PATIENCE})")

    assert (attempts(run), run.outdated) == ({"first": 3, "second": 1}, {})


@pytest.mark.parametrize("above", ["first", "second"])
@pytest.mark.parametrize(("question", "count"), [(CONSTANT, 1), (MOMENT, 2)], ids=["same", "other"])
def test_a_failed_node_below_starts_again_only_for_another_result(notebook, asked, question, count, above):
    run = asked(question, BELOW)
    notebook.cells(f"@hx.node\ndef mail({above}):\n    raise ValueError('no server')", "run = lab.live()")
    with pytest.raises(hx.RunFailed):
        notebook.get(f"run.wait({PATIENCE})")

    notebook.cell(question, "first")
    with pytest.raises(hx.RunFailed):
        notebook.get(f"run.wait({PATIENCE})")

    assert attempts(run) == {"first": 2, "second": count, "mail": count}


def test_after_a_restart_it_alone_runs(notebook, team, asked):  # noqa: F811
    before = attempts(asked(CONSTANT, BELOW, LAST))
    calls = team.calls
    notebook.close()
    notebook.restart()

    run = asked(CONSTANT, BELOW, LAST)

    assert attempts(run) == before | {"first": before["first"] + 1}
    assert (team.calls, run.outdated) == (calls, {})


def test_earlier_data_does_not_bring_back_the_result_of_an_earlier_time(notebook, asked):
    asked(MOMENT)
    for sales in ("[4]", "[2, 3]"):
        started = time.time()
        notebook.cell(f"sales = {sales}")
        notebook.cell(MOMENT, "first")

        assert notebook.get(f"first.result({PATIENCE})") > started


def test_a_revert_brings_back_the_time_with_the_result(notebook, asked):
    run = asked(MOMENT)
    version, ran_at = run.state.version, run.state.nodes["first"].files.ran_at
    notebook.cell(MOMENT, "first")
    notebook.get(f"first.result({PATIENCE})")

    run.revert(version).wait(PATIENCE)

    assert run.state.nodes["first"].files.ran_at == ran_at > notebook.get("first.result()")


def test_the_prompt_has_the_date_on_which_the_task_began_until_another_begins(notebook, team):  # noqa: F811
    notebook.cell(team.first_cell("policy='pair', owner='dana'"))
    run = notebook.get("lab.start(goal='Compute <sum(sales)>', inputs={'sales': [2, 3]})")
    [answer] = run.wait_for_inbox(PATIENCE)
    began = run.state.versions[0].at
    assert time.strftime("Today is %Y-%m-%d", time.localtime(began)) in team.server.asked[0].prompt

    answer.vote("dana", "approve")
    run.wait(PATIENCE)
    team.analyst.close()
    for note in ("Once more.", "And briefly."):
        run.steer("answer", note).wait(PATIENCE)

    assert computation_of(run.state, "answer").asked_at == run.state.versions[2].at > began
    assert run.state.version == 4
