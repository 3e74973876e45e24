"""Outside the sandbox, an agent's function gives the types that its answer had, and shows the same charts."""

import runpy

import pytest
from IPython.core.interactiveshell import InteractiveShell
from IPython.utils.capture import capture_output
from traitlets.config import Config

import hexdag_lab as hx
from hexdag_lab.lab.notebook.taken_answers import take_answer
from tests.agents.llm.computing.kit import COMPUTES, add_analyst, python, sales_of

FACTS = """import collections
from typing import NamedTuple
import polars as pl
from scipy import stats

class Fit(NamedTuple):
    slope: float

def facts(sales) -> Fit:
    import dataclasses
    return {
        "test": stats.pearsonr([1, 2, 4], sales["units"]),
        "lazy": pl.LazyFrame({"units": list(sales["units"])}),
        "fit": Fit(sales["units"].mean()),
        "span": dataclasses.make_dataclass("Span", ["low"])(sales["units"].min()),
        "counts": collections.Counter(sales["region"]),
        "types": sales.dtypes.to_dict(),
    }
"""
BELOW = """def below(facts: dict):
    return float(facts["test"]["pvalue"] + facts["lazy"]["units"][0] + facts["fit"]["slope"] + facts["span"]["low"])
"""
TASKS = """import hexdag_lab as hx

facts = hx.task("analyst", "Facts?", name="facts").after("sales")
below = hx.task("analyst", "Their sum?", name="below").after("facts")
dag = hx.Dag.of(facts, below)
"""


def types_in(value):
    if type(value) is dict:
        return {key: types_in(item) for key, item in value.items()}
    return type(value)


@pytest.mark.slow
@pytest.mark.filterwarnings("ignore:.* is defined in")
class TestAnswers:
    pytestmark = COMPUTES

    def test_taken_exported_and_pulled_code_gives_the_types_of_the_answer(self, lab, serve, tmp_path, monkeypatch):
        add_analyst(lab, serve, python(FACTS), "Facts.", python(BELOW), "A sum.")
        pulled, exported = tmp_path / "pulled_facts.py", tmp_path / "exported.py"
        pulled.write_text(TASKS)
        monkeypatch.syspath_prepend(tmp_path)
        inputs = {"sales": sales_of(2, 3, 7)}
        run = lab.start(__import__(pulled.stem).dag, inputs=inputs)
        answered = dict(run.wait(120))

        taken = dict(inputs)
        for name in ("facts", "below"):
            exec(take_answer(run.state, name, [], taken).cell, taken)
        exported.write_text(run.code())
        run.pull(pulled)
        from_files = [
            lab.start(runpy.run_path(str(path))["dag"], inputs=inputs).wait(120) for path in (exported, pulled)
        ]

        for results in (taken, *from_files):
            assert types_in(results["facts"]) == types_in(answered["facts"])
            assert results["below"] == answered["below"]
        assert "import plain_result" in pulled.read_text()
        assert "plain_result" not in take_answer(run.state, "below", [], taken).cell


@pytest.fixture
def shell():
    pytest.importorskip("matplotlib")
    InteractiveShell.clear_instance()
    yield InteractiveShell.instance(config=Config({"HistoryManager": {"enabled": False}}))
    InteractiveShell.clear_instance()


@pytest.mark.parametrize(
    ("body", "count"),
    [
        ("figure = plt.plot([1, 2])[0].figure; plt.close(figure); return {'chart': figure}", 1),
        ("plt.plot([1, 2]); plt.close(); return 3", 1),
        ("plt.plot([1, 2]); plt.show(); plt.plot([2, 1]); plt.show(); return 3", 2),
        ("plt.plot([1, 2]); plt.clf(); plt.plot([2, 1]); return 3", 2),
        ("axes = Figure().subplots(1, 2); return [*axes, axes]", 1),
        ("plt.figure(); return 3", 0),
        ("plt.plot([1, 2]); return plt.gcf()", 0),  # the cell's last line shows it
    ],
)
def test_a_cell_shows_each_chart_once(shell, body, count):
    import matplotlib.pyplot as plt

    imports = "import hexdag_lab as hx, matplotlib.pyplot as plt\nfrom matplotlib.figure import Figure\n"
    plt.close("all")
    with capture_output() as captured:
        shell.run_cell(f"{imports}@hx.plain_result\ndef chart():\n    {body}\nchart = chart()").raise_error()

    assert ["image/png" in output.data for output in captured.outputs] == [True] * count
    assert plt.get_fignums() == []


def test_a_node_with_the_decorator_runs_on_any_pool_and_is_known_by_its_code(pool, tmp_path):
    def node_that_returns(text):
        path = tmp_path / f"returns_{len(text)}.py"
        path.write_text(
            f"import collections, hexdag_lab as hx\n@hx.node\n@hx.plain_result\ndef counts():\n    return {text}\n"
        )
        return runpy.run_path(str(path))["counts"]

    counts = node_that_returns("collections.Counter('aab')")

    with hx.Lab(pool=pool, store="memory://") as lab:
        assert repr(lab.start(hx.Dag.of(counts)).wait(120)["counts"]) == "{'a': 2, 'b': 1}"
    assert counts.spec.digest != node_that_returns("None").spec.digest


def test_code_that_the_user_has_changed_may_return_anything():
    model = object()

    assert hx.plain_result(lambda: {"model": model})() == {"model": model}


def test_the_import_of_the_decorator_stands_below_one_from_the_future():
    from hexdag_lab.core.dag.code.display.exported_answers import _with_plain_result

    code = "from __future__ import annotations\n\n\ndef answer(sales):\n    return sales\n"
    namespace = {}
    exec(_with_plain_result(code, "answer"), namespace)
    assert namespace["answer"]((1, 2)) == (1, 2)
