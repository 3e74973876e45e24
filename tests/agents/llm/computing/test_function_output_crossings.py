"""The warnings and figures of an answer's function stay with its result, wherever that is shown."""

import pytest

import hexdag_lab as hx
from hexdag_lab.views.model.finding import finding_of
from tests.cli.conftest import Shell
from tests.lab.notebook.asking_kit import team  # noqa: F401
from tests.notebooks.kernels import Kernel

from .answered import answered
from .kit import COMPUTES, add_analyst, python, sales_of
from .talks import ask

pytestmark = [*COMPUTES, pytest.mark.slow]
CODE = """import warnings
def answer(sales):
    warnings.warn(f"the largest is {sales['units'].max()}")
    sales.plot.bar()
    return 1
"""


def shown(run):
    """Return the warnings of its answer's finding, and the number of its pictures."""
    finding = finding_of(run.view, "answer")
    remarks = [remark.partition(" (at")[0] for remark in finding["remarks"] if "UserWarning" in remark]
    return [remark.rpartition(": ")[2] for remark in remarks], sum("picture" in part for part in finding["result"])


def test_they_outlive_gc_and_a_restart_and_a_terminal_shows_them(serve, tmp_path):
    store, shell = f"sqlite:///{tmp_path}/.hexdag/lab.db", Shell(tmp_path)
    with hx.Lab(pool="inline", store=store) as lab:
        run, _ = answered(lab, serve, code=CODE, run_id="march")
        april = run.fork(inputs={"sales": sales_of(7)})
        april.wait(120)
    shell("--store", store, "gc", "--older-than", "0")

    for run_id, largest in (("march", 3), (april.id, 7)):
        printed = shell("--store", store, "result", run_id, "answer")
        assert f"UserWarning: the largest is {largest}" in printed
        assert "1 picture" in printed


def test_they_go_with_a_result_that_is_set_by_hand_and_return_with_a_revert(lab, serve):
    run, _ = answered(lab, serve, code=CODE)
    version = run.view.state.version

    run.set_result("answer", 7).wait(120)
    run.wait(120)
    assert shown(run) == ([], 0)

    run.revert(to=version).wait(120)
    run.wait(120)
    assert shown(run) == (["the largest is 3"], 1)


def test_a_lab_without_previews_keeps_no_message_and_no_figure(serve):
    with hx.Lab(pool="inline", store="memory://", previews=False) as lab:
        add_analyst(lab, serve, python(CODE), "One.")
        run = ask(lab)
        run.wait(120)
        april = run.fork(inputs={"sales": sales_of(7)})
        april.wait(120)

        assert shown(run) == shown(april) == (["its message is hidden, because of preview=False"], 0)


@pytest.mark.kernel
def test_a_question_draws_with_the_settings_of_a_later_cell_and_warns_of_new_data(team, tmp_path):  # noqa: F811
    question = "%%ask chart(sales)\nCompute <float(sales.plot.bar().get_facecolor()[0] * np.log(sales.max()))>"
    kernel = Kernel(tmp_path, notebook="sales.ipynb")
    try:
        kernel.run(team.first_cell("workers=1", pool="dask"))
        kernel.run("import pandas as pd\nsales = pd.Series([1, 2])")
        kernel.run("%%ask total(sales)\nCompute <len(sales)>")
        kernel.run("total.result()")
        kernel.run("import matplotlib.pyplot as plt\nplt.rcParams['axes.facecolor'] = 'black'")
        kernel.run(question)
        assert kernel.run("print(chart.result())").text.endswith("0.0\n")
        kernel.run("plt.rcParams['axes.facecolor'] = 'red'\nsales = pd.Series([0, 0])")
        kernel.run(question)
        assert kernel.run("print(chart.result())").text.endswith("-inf\n")
        kernel.run("from hexdag_lab.views.model.finding import finding_of")
        text = kernel.run("print(finding_of(lab.live().view, 'chart'))").text
        assert ("divide by zero" in text, "data:image/png" in text) == (True, True)
        kernel.run("lab.close()")
    finally:
        kernel.close()
