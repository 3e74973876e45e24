"""`run.code()` and `run.pull` give an answer as an ordinary function, which needs no agent."""

import runpy
import sys
from importlib import import_module
from pathlib import Path

import pytest

import hexdag_lab as hx

from .kit import COMPUTES, TOTAL, add_analyst, python, sales_of

pytestmark = [*COMPUTES, pytest.mark.slow, pytest.mark.filterwarnings("ignore:(answer|rows) is defined in")]
KEY = "sk-ant-api03-" + "a1B2c3D4" * 5
TWICE = """from math import floor as whole
K = 2

def scaled(units):
    return whole(units * K)

def twice(sales):
    return scaled(sales["units"].sum())
"""
THIRD = '''from math import ceil as whole
K = 3
UNIT = """in
all"""

def scaled(units):
    return whole(units / K)

def third(twice, sales, digits=0):
    return [scaled(twice), len(sales), UNIT]
'''
TASKS = """import hexdag_lab as hx

K = 100

dag = hx.Dag.of(
    hx.task("analyst", "Double the units.", name="twice"),
    hx.task("analyst", "Take a third.", name="third").after("twice", "sales"),
)
"""
ASKING_NODE = '''import hexdag_lab as hx
from pydantic import BaseModel


class Total(BaseModel):
    units: int


@hx.node(agent="analyst", params={"factor": 10})
def total(sales, factor) -> Total:
    """How many units?"""


@hx.node
def report(total):
    return total.units + 1


dag = hx.Dag.of(total, report)
'''


def results_without_agents(path):
    names = runpy.run_path(str(path))
    dag = names["dag"] if "dag" in names else hx.Dag.of(names["answer"])  # the file of a goal has no graph
    with hx.Lab(pool="inline", store="memory://") as lab:
        return dict(lab.start(dag, inputs={"sales": sales_of(2, 3)}).wait(120))


def leave(run, how, path):
    if how == "code":
        path.write_text(run.code())
    else:
        run.pull(path)
    return path.read_text()


@pytest.fixture(autouse=True)
def importable(tmp_path, monkeypatch):
    monkeypatch.syspath_prepend(tmp_path)
    yield
    sys.modules.pop("pipeline", None)


def start_file(lab, path, text):
    path.write_text(text)
    return lab.start(import_module(path.stem).dag, inputs={"sales": sales_of(2, 3)})


@pytest.mark.parametrize("how", ["code", "pull"])
def test_two_answers_with_the_same_names_give_the_same_numbers(lab, serve, tmp_path, how):
    add_analyst(lab, serve, python(TWICE), "Ten.", python(THIRD), "Four.")
    path = tmp_path / "pipeline.py"
    run = start_file(lab, path, TASKS)
    expected = dict(run.wait(120))

    text = leave(run, how, path)

    assert results_without_agents(path) == expected == {"twice": 10, "third": [4, 2, "in\nall"]}
    assert "# > Take a third.\n# Written by the agent analyst.\ndef third(" in text
    assert leave(run, how, path) == text


@pytest.mark.parametrize("how", ["code", "pull"])
def test_a_node_with_an_agent_keeps_its_parameters_and_its_return_type(lab, serve, tmp_path, how):
    code = "def total(sales, factor):\n    return {'units': int(sales['units'].sum()) * factor}\n"
    add_analyst(lab, serve, python(code), "Fifty.")
    path = tmp_path / "pipeline.py"
    run = start_file(lab, path, ASKING_NODE)
    assert run.wait(120)["report"] == 51

    text = leave(run, how, path)

    assert results_without_agents(path)["report"] == 51
    assert "# > How many units?" in text


def test_a_pull_replaces_the_answer_that_an_earlier_pull_has_written(lab, serve, tmp_path):
    add_analyst(lab, serve, python(TWICE), "Ten.", python(TWICE.replace("K = 2", "K = 4")), "Twenty.")
    path = tmp_path / "pipeline.py"
    task = 'twice = hx.task("analyst", "Double the units.", name="twice").after("sales")'
    run = start_file(lab, path, f"import hexdag_lab as hx\n\n{task}\ndag = hx.Dag.of(twice)\n")
    run.wait(120)
    run.pull(path)
    run.steer("twice", "Double them again")
    run.wait(120)

    run.pull(path)

    assert results_without_agents(path) == {"twice": 20}


def test_a_later_pull_renews_the_notes_below_a_decorator(lab, serve, tmp_path, recwarn):
    add_analyst(lab, serve, python(TOTAL), "Five.", python(TOTAL.replace("sum", "max")), "Three.")
    path = tmp_path / "pipeline.py"
    node = '@hx.node(agent="analyst")\ndef answer(sales):\n    """How many units?"""\n'
    run = start_file(lab, path, f"import hexdag_lab as hx\n\n{node}\ndag = hx.Dag.of(answer)\n")
    run.wait(120)
    first_text = leave(run, "pull", path)
    run.steer("answer", "Take the largest")
    run.wait(120)

    assert "# > Note: Take the largest\n# Written by the agent analyst.\ndef answer(" in leave(run, "pull", path)
    run.revert(2)
    run.wait(120)
    assert leave(run, "pull", path) == first_text
    assert not [warning for warning in recwarn if "your comment" in str(warning.message)]


@pytest.mark.parametrize("how", ["code", "pull"])
def test_any_question_stays_a_comment_without_its_key(lab, serve, tmp_path, how):
    add_analyst(lab, serve, python(TOTAL), "Five.")
    goal = f'How many """units"""?\\\nraise SystemExit\r%%\nUse {KEY}'
    run = lab.start(goal=goal, inputs={"sales": sales_of(2, 3), "unread": 1})
    run.wait(120)
    path = tmp_path / "pipeline.py"
    path.write_text("import hexdag_lab as hx\n")

    text = leave(run, how, path)

    assert results_without_agents(path) == {"answer": 5}
    assert KEY not in text
    assert "unread" not in text


@pytest.mark.parametrize("how", ["code", "pull"])
def test_leaving_the_lab_does_not_run_the_code(lab, serve, tmp_path, how):
    witness = tmp_path / "ran"
    code = f"""def touch():
    try:
        open({str(witness)!r}, "w").close()
    except OSError:
        pass

ZERO = touch() or 0

def answer(sales):
    return len(sales) + ZERO
"""
    add_analyst(lab, serve, python(code), "Two.")
    run = lab.start(goal="How many rows?", inputs={"sales": sales_of(2, 3)})
    run.wait(120)
    path = tmp_path / "pipeline.py"
    path.write_text("import hexdag_lab as hx\n")

    assert "ZERO = touch() or 0" in leave(run, how, path)
    assert not witness.exists()


def test_an_exported_answer_draws_its_figure(lab, serve, tmp_path):
    pytest.importorskip("matplotlib")
    code = """from matplotlib.figure import Figure

def answer(sales):
    figure = Figure()
    figure.subplots().bar(sales["region"], sales["units"])
    return figure
"""
    add_analyst(lab, serve, python(code), "South leads.")
    run = lab.start(goal="Draw the units", inputs={"sales": sales_of(2, 3)})
    run.wait(120)

    leave(run, "code", tmp_path / "chart.py")

    [axes] = results_without_agents(tmp_path / "chart.py")["answer"].axes
    assert [bar.get_height() for bar in axes.patches] == [2, 3]


def answer_goal(lab, serve, *later_answers, code=TOTAL):
    add_analyst(lab, serve, python(code), "Five.", *later_answers)
    run = lab.start(goal="How many units?", inputs={"sales": sales_of(2, 3)})
    run.wait(120)
    return run


@pytest.mark.parametrize(("text", "written"), [(None, "a.py"), ("", "a.py"), ("K = 1\n", "a_2.py")])
def test_a_refused_pull_of_a_goal_says_how_to_write_a_file(lab, serve, tmp_path, text, written):
    run = answer_goal(lab, serve, python("def thanks(answer):\n    return answer\n"), "Five.")
    run.tell("analyst", "Thanks")
    run.wait(120)
    fork = run.fork()
    fork.wait(120)
    if text is not None:
        (tmp_path / "a.py").write_text(text)

    with pytest.raises(hx.Refused) as refused:
        fork.pull(tmp_path / "a.py")
    eval(refused.value.fix.partition("a new one: ")[2], {"Path": Path, "lab": lab})

    assert results_without_agents(tmp_path / written) == {"answer": 5, "thanks": 5}


def test_a_pull_into_exported_code_adds_a_follow_up_that_reads_only_an_input(lab, serve, tmp_path):
    run = answer_goal(lab, serve, python("def the_most(sales):\n    return int(sales['units'].max())\n"), "Three.")
    path = tmp_path / "pipeline.py"
    leave(run, "code", path)
    run.tell("analyst", "The most?")
    run.wait(120)

    text = leave(run, "pull", path)

    assert results_without_agents(path) == {"answer": 5, "the_most": 3}
    assert leave(run, "pull", path) == text


@pytest.mark.parametrize("how", ["code", "pull"])
def test_a_pulled_edit_replaces_the_line_about_the_author(lab, serve, tmp_path, how):
    run = answer_goal(lab, serve)
    path = tmp_path / "pipeline.py"
    path.write_text("import hexdag_lab as hx\n")
    leave(run, how, path)
    run.edit(code={"answer": TOTAL.replace("sum", "max")})
    run.wait(120)

    text = leave(run, "pull", path)

    comments = [line for line in text.splitlines() if line.startswith("#")]
    assert comments == ["# > How many units?", "# Written by the agent analyst, and edited since."]
    assert results_without_agents(path) == {"answer": 3}


@pytest.mark.parametrize("how", ["code", "pull"])
def test_answers_with_equal_imports_are_not_enclosed(lab, serve, tmp_path, how):
    rows = "import pandas as pd\nimport math\n\ndef rows(sales):\n    return math.floor(len(pd.DataFrame(sales)))\n"
    first = "import pandas as pd\n\ndef answer(sales):\n    return int(pd.Series(sales['units']).sum())\n"
    run = answer_goal(lab, serve, python(rows), "Two.", code=first)
    run.tell("analyst", "Rows?")
    run.wait(120)
    path = tmp_path / "pipeline.py"
    path.write_text("import hexdag_lab as hx\n")

    assert leave(run, how, path).count("def rows(") == 1


@pytest.mark.parametrize("how", ["code", "pull"])
@pytest.mark.parametrize("figure", ["sales.plot().figure", "sales.hist()"])
def test_a_node_below_still_gets_a_picture(lab, serve, tmp_path, how, figure):
    pytest.importorskip("matplotlib")
    add_analyst(lab, serve, python(f"def chart(sales):\n    return {{'bars': {figure}, 'rows': 2}}\n"), "South leads.")
    path = tmp_path / "pipeline.py"
    below = "@hx.node\ndef start(chart):\n    return chart['bars'].png[1:4], chart['rows']\n"
    graph = 'dag = hx.Dag.of(hx.task("analyst", "Draw the units.", name="chart"), start)\n'
    run = start_file(lab, path, f"import hexdag_lab as hx\n\n{below}\n{graph}")
    expected = run.wait(120)["start"]

    leave(run, how, path)

    assert results_without_agents(path)["start"] == expected == (b"PNG", 2)


@pytest.mark.parametrize("how", ["code", "pull"])
def test_inputs_whose_names_are_no_identifiers_reach_the_function(lab, serve, tmp_path, how):
    add_analyst(lab, serve, python("def answer(my_table, task):\n    return len(my_table) + task\n"), "Twelve.")
    inputs = {"my table": sales_of(2, 3), "task": 10}
    run = lab.start(goal="How many?", inputs=inputs)
    run.wait(120)
    path = tmp_path / "pipeline.py"
    path.write_text("import hexdag_lab as hx\n")

    leave(run, how, path)

    names = runpy.run_path(str(path))
    dag = names["dag"] if how == "code" else hx.Dag.of(names["answer_node"])
    assert lab.start(dag, inputs=inputs).wait(120)["answer"] == 12
