"""What an answer's function warns of, draws and writes, and what a try starts with."""

import io
import re

import pytest

import hexdag_lab as hx
from hexdag_lab.agents.llm.computing import prompts
from hexdag_lab.core.dag.code.proposed_text.answer_function import function_in
from hexdag_lab.views.model.finding import finding_line, finding_of, proposed_finding
from tests.agents.llm.computing.answered import answered, question
from tests.agents.llm.computing.kit import COMPUTES, TOTAL, add_analyst, add_reviewer, python, sales_of
from tests.agents.llm.computing.sandbox_kit import called, scratch_of
from tests.agents.llm.computing.talks import ask, images_in

pytestmark = COMPUTES
PLT = "import matplotlib.pyplot as plt\n"
#: warns only of a table with a zero
RATIO = "def answer(sales):\n    return float(np.int64(6) / np.int64(sales['units'].min()))\n"
DRAWS = "def answer(sales):\n    sales.plot.bar()\n    plt.show()\n    return len(sales)\n"
QUOTES = """import warnings
def answer(sales):
    warnings.warn(f"the largest is {sales['units'].max()}")
    sales.plot.bar()
    return 1
"""


def told(analyst):
    """All that the tries have told the model."""
    messages = analyst.asked[-1].body["messages"]
    return "\n".join(str(message["content"]) for message in messages if message["role"] == "tool")


def pictures_of(finding):
    return [part["picture"] for part in finding["result"] if part["kind"] == "picture"]


def report_of(run, folder):
    return re.sub(r"(?s)<(style|script).*?</\1>", "", run.report(folder / "report.html").read_text())


# -- warnings


@pytest.mark.parametrize(
    ("body", "warning"),
    [
        ("import numpy as np\nnp.log(0)", "RuntimeWarning: divide by zero encountered in log (at: np.log(0))"),
        ("import warnings\nfor _ in 'ab': warnings.warn('two\\nlines')", "UserWarning: two lines (at: for _ in"),
        ("import pandas as pd\npd.to_datetime(['13/01/2026'])", "UserWarning: Parsing dates in %d/%m/%Y format"),
        ("import logging\nlogging.warning('%d rows are dropped', 3)", "WARNING: 3 rows are dropped"),
        (f"{PLT}plt.title('$\\\\bad$')", "UserWarning: a figure cannot be drawn: ValueError"),
    ],
)
def test_a_warning_is_one_line(body, warning):
    [line] = called(body).warnings

    assert line.startswith(warning)


def test_prints_and_progress_bars_are_no_warnings():
    outcome = called(f"{PLT}import os, sys\nprint(1)\nprint('50%', file=sys.stderr)\nos.write(2, b'x\\n')\nplt.show()")

    assert (outcome.error, outcome.warnings) == ("", ())


def test_of_many_warnings_the_first_are_kept():
    lines = called("import warnings\nfor row in range(10_000): warnings.warn(f'row {row}')").warnings

    assert len(lines) == 9
    assert lines[-1].endswith("only the first 8 warnings are shown")


def test_a_warning_reaches_the_model_the_voter_and_the_screens(lab, serve, tmp_path):
    analyst, reviewer = add_analyst(lab, serve, python(RATIO), "Endless."), add_reviewer(lab, serve)
    run = ask(lab, sales=sales_of(0, 1))
    run.wait(120)
    finding = finding_of(run.view, "answer")

    texts = [told(analyst), reviewer.asked[0].prompt, report_of(run, tmp_path), str(run.conversation("answer"))]
    texts += [*finding["remarks"], *proposed_finding(run.view, finding["proposal"])["remarks"]]
    assert ["divide by zero" in text for text in texts] == [True] * 6
    assert finding_line(run.view, "answer")["mark"] == "its code warns"


@pytest.mark.parametrize("value", ["float('nan')", "{'mean': np.inf}", "plt.imshow(np.random.rand(300, 300))"])
def test_a_result_that_is_not_finite_or_is_a_large_picture_can_be_shown(lab, serve, value):
    run, _ = answered(lab, serve, code=f"def answer(sales):\n    return {value}\n")

    [part] = finding_of(run.view, "answer")["result"]
    assert part["kind"] != "remark"


def test_warnings_and_figures_are_those_of_the_present_data(serve, pool):
    with hx.Lab(pool=pool, store="memory://") as lab:
        run, _ = answered(lab, serve, code=RATIO.replace("    return", "    sales.plot.bar()\n    return"))
        with_zero = run.fork(inputs={"sales": sales_of(0, 1)})
        with_zero.wait(120)
        without = with_zero.fork(inputs={"sales": sales_of(5, 1)})
        without.wait(120)
        unchanged = with_zero.fork()
        unchanged.wait(120)
        findings = [finding_of(each.view, "answer") for each in (run, with_zero, without, unchanged)]

    assert ["divide by zero" in str(finding["remarks"]) for finding in findings] == [False, True, False, True]
    [first], [second], [third], [fourth] = map(pictures_of, findings)
    assert len({first, second, third}) == 3
    assert fourth == second


def test_a_key_in_a_warning_is_masked(lab, serve, tmp_path):
    key = "sk-proj-" + "Ab3dEf9hIj" * 4
    code = f"import warnings\ndef answer(sales):\n    warnings.warn('with ' + {key[::-1]!r}[::-1])\n    return 1\n"
    run, analyst = answered(lab, serve, code=code)

    assert "UserWarning: with &lt;hidden&gt;" in report_of(run, tmp_path)
    assert key not in told(analyst) + str(run.view.state.nodes["answer"].output)


def test_a_hidden_answer_keeps_no_figure_and_only_the_category_of_a_warning(lab, serve):
    run, _ = answered(lab, serve, code=QUOTES, nodes=[question(preview=False)])
    april = run.fork(inputs={"sales": sales_of(777)})
    april.wait(120)

    for each in (run, april):
        assert "UserWarning: its message is hidden" in str(finding_of(each.view, "answer")["remarks"])
        assert not re.search(rb"largest|image", each.view.state.nodes["answer"].output.inline)


# -- figures


@pytest.mark.parametrize(
    ("body", "count"),
    [
        ("plt.plot([1])", 1),
        ("plt.plot([1]); plt.show(); plt.plot([2]); plt.show()", 2),
        ("plt.plot([1]); plt.savefig('chart.png'); plt.close('all')", 1),
        ("for y in (1, 2, 3): plt.plot([y]); plt.savefig('chart.png'); plt.clf()", 3),
        ("plt.Figure().add_subplot()", 1),
        ("plt.figure()", 0),
        ("plt.plot([1]); figure = plt.gcf(); plt.show(); return {'chart': figure}", 0),
        ("plt.plot([1]); plt.figure(); return plt.gca()", 1),
        ("import hexdag_lab as hx\nreturn hx.Picture.from_figure(plt.gca())", 0),
        ("import io\nplt.plot([1]); plt.savefig(io.BytesIO())", 1),
    ],
)
def test_each_figure_that_is_not_returned_is_kept_once(body, count):
    outcome = called(PLT + body)

    assert (outcome.error, outcome.warnings, len(outcome.plots)) == ("", (), count)


@pytest.mark.slow
def test_of_many_figures_the_first_are_kept():
    outcome = called(f"{PLT}for y in range(25): plt.figure(figsize=(1, 1)).text(0, 0, y); plt.close()")

    assert len(outcome.plots) == 20
    assert outcome.warnings == ("UserWarning: only the first 20 figures are shown",)


def test_a_large_figure_is_kept():
    [plot] = called(f"{PLT}import numpy as np\nplt.figure().figimage(np.random.rand(900, 900, 3), resize=True)").plots

    assert len(plot.png) > 2_000_000


def test_a_figure_is_shown_with_the_answer_and_is_no_part_of_its_result(lab, serve, tmp_path):
    analyst, reviewer = add_analyst(lab, serve, python(DRAWS), "Three."), add_reviewer(lab, serve)
    run = ask(lab)

    assert run.wait(120)["answer"] == 3
    assert (images_in(analyst.asked[-1]), images_in(reviewer.asked[0])) == (1, 1)
    finding = finding_of(run.view, "answer")
    [picture] = pictures_of(finding)
    assert pictures_of(proposed_finding(run.view, finding["proposal"])) == [picture]
    assert picture in report_of(run, tmp_path)


def test_a_function_that_only_draws_has_its_figure_for_an_answer(lab, serve):
    run, analyst = answered(lab, serve, code="def answer(sales):\n    sales.plot.bar()\n")
    april = run.fork(inputs={"sales": sales_of(9)})

    assert april.wait(120) == {"answer": None}
    assert prompts.RETURNS_NONE not in told(analyst)
    finding = finding_of(april.view, "answer")
    assert [part["kind"] for part in finding["result"]] == ["picture"]
    assert finding["stale_words"]["change"] != "The result is the same."


def test_the_plots_of_a_try_are_not_those_of_the_answer(lab, serve):
    reviewer = add_reviewer(lab, serve)
    run, analyst = answered(lab, serve, code=f"sales.plot.bar()\n{TOTAL}")

    assert (images_in(analyst.asked[-1]), images_in(reviewer.asked[0])) == (1, 0)
    assert prompts.PLOTS_OF_TRY.format(name="answer") in told(analyst)
    assert pictures_of(finding_of(run.view, "answer")) == []


@pytest.mark.parametrize("options", [{"pool": "inline"}, pytest.param({}, marks=[pytest.mark.dask, pytest.mark.slow])])
def test_a_figure_has_the_programs_settings(serve, options):
    import matplotlib as mpl
    from PIL import Image

    with mpl.rc_context({"axes.facecolor": "#aa0055"}), hx.Lab(**options, store="memory://") as lab:
        run, _ = answered(lab, serve, code=DRAWS)
        [figure] = run.proposal(finding_of(run.view, "answer")["proposal"]).proposed_answer.figures

    colours = Image.open(io.BytesIO(figure.png)).convert("RGB").getcolors(2**24)
    assert (170, 0, 85) in {colour for _, colour in colours}


# -- None, and files


def test_the_model_is_told_once_of_a_function_that_only_prints(lab, serve):
    code = "def answer(sales):\n    print(len(sales))\n"
    analyst = add_analyst(lab, serve, python(code), python(code), "Three.")

    assert ask(lab).wait(120) == {"answer": None}
    assert told(analyst).count(prompts.RETURNS_NONE) == 1


def test_on_new_data_none_is_a_result(lab, serve):
    code = "def answer(sales):\n    return next((int(units) for units in sales['units'] if units > 2), None)\n"
    run, analyst = answered(lab, serve, "There is none.", code=code)
    april = run.fork(inputs={"sales": sales_of(1)})
    assert april.wait(120) == {"answer": None}

    april.steer("answer", "Explain the present result")

    assert april.wait(120) == {"answer": None}
    assert april.explanation("answer") == "There is none."
    assert prompts.RETURNS_NONE not in analyst.asked[-1].prompt


@pytest.mark.parametrize(
    "code",
    [
        "def answer(sales):\n    sales.to_csv('clean.out')\n    return len(sales)\n",
        "import polars as pl\ndef answer(sales):\n    pl.DataFrame([1]).write_csv('clean.out')\n    return 1\n",
        f"sales.to_csv('clean.out')\n{TOTAL}",
        "import tempfile\ndef answer(sales):\n    return sales.to_csv(tempfile.gettempdir() + '/clean.out')\n",
    ],
)
def test_the_model_is_told_once_that_a_file_is_not_kept(lab, serve, code):
    analyst = add_analyst(lab, serve, python(code), python(code), "Done.")
    ask(lab).wait(120)

    assert told(analyst).count(prompts.LOSES_FILES) == told(analyst).count("clean.out") == 1


def test_no_file_is_lost_by_drawing_or_without_a_sandbox(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)

    assert called(f"{PLT}plt.plot([1])").lost_files == ()
    assert called("open('kept.txt', 'w').close()", sandbox=None).lost_files == ()
    assert (tmp_path / "kept.txt").exists()


# -- a try


def test_a_try_starts_with_pd_np_and_plt_unless_an_input_has_that_name():
    outcome = scratch_of({"np": 5}).run_cell("pd.__name__, np, plt.__name__")

    assert outcome.printed == "('pandas', 5, 'matplotlib.pyplot')\n"


@pytest.mark.parametrize(
    ("code", "imports"),
    [
        ("def answer(sales):\n    return pd.isna(np.nan)", ["import numpy as np", "import pandas as pd"]),
        ("plt.plot([1])\ndef answer(sales):\n    return 1  # no pd", []),
        ("def answer(sales: pd.DataFrame):\n    return 1", ["import pandas as pd"]),
        ("import polars as pd\ndef answer(sales):\n    return pd", ["import polars as pd"]),
        ("def answer(sales):\n    import pandas as pd\n    return pd", []),
        ("def answer(sales):\n    pd = 0.1\n    return pd", []),
        ("def answer(sales):\n    return ols('y ~ np.log(x)', sales)", ["import numpy as np"]),
        ("plt.style.use('ggplot')\ndef answer(sales):\n    return plt.gca()", ["import matplotlib.pyplot as plt"]),
        (
            "from __future__ import annotations\ndef answer(sales):\n    return np.e",
            ["from __future__ import annotations", "import numpy as np"],
        ),
    ],
)
def test_an_answer_gets_the_imports_that_it_uses(code, imports):
    assert re.findall(r"(?m)^(?:import|from) .*", function_in(code, "answer")) == imports


@pytest.mark.parametrize(
    ("later", "is_told"),
    [("print(clean)", True), ("def answer(sales):\n    return math.pi", True), ("print(other)", False)],
)
def test_a_name_of_an_earlier_try_is_explained(lab, serve, later, is_told):
    analyst = add_analyst(lab, serve, python("import math\nclean = 1"), python(later), python(TOTAL), "Six.")
    ask(lab).wait(120)

    assert ("is from an earlier try" in told(analyst)) == is_told


def test_a_printed_polars_table_is_whole():
    import polars as pl

    texts = [f"{'a long address ' * 4}{row}" for row in range(15)]
    table = pl.DataFrame({f"m{column}": range(1000 + 15 * column, 1015 + 15 * column) for column in range(12)})
    table = table.with_columns(address=pl.Series(texts))

    printed = scratch_of({"table": table}).run_cell("table").printed

    assert all(str(value) in printed for row in table.rows() for value in row)
    assert len(printed) < 4000
