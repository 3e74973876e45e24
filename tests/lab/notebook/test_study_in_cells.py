"""A study of a notebook's own graph, with its classes, modules and secrets."""

import sys

import pytest

CELLS = (
    'API_KEY = "sk-live-0123456789abcdef"\nSCALE = 2',
    "class Line:\n    def __init__(self, slope):\n        self.slope = slope",
    "def unused(x):\n    return SCALE * x",
    "@hx.node\ndef data():\n    return [1.0, 2.0] if API_KEY else []",
    "@hx.node\ndef model(data, slope: float = 1.0):\n    import shop.units\n    return Line(slope * shop.units.ONE)",
    "@hx.node\ndef loss(model, data):\n    return sum(abs(model.slope * x - 4 * x) for x in data)",
)


@pytest.fixture
def studied(notebook, tmp_path, monkeypatch):
    (tmp_path / "shop").mkdir()
    (tmp_path / "shop" / "__init__.py").write_text("")
    (tmp_path / "shop" / "units.py").write_text("ONE = 1\n")
    monkeypatch.syspath_prepend(tmp_path)
    notebook.live()
    notebook.cells(*CELLS, "study = run.improve(loss, may_change=[model])")
    yield notebook
    for name in ("shop", "shop.units"):
        sys.modules.pop(name, None)


@pytest.mark.slow
def test_an_approved_experiment_stays_in_the_notebook_and_across_a_restart(studied):
    studied.cell("def unused(x):\n    return 0")  # the study keeps the notebook as it was
    studied.cell("assert study.submit(params={'model': {'slope': 2}}).wait(30).score == 6")
    studied.cell("e = study.submit(code={'model': 'def model(data):\\n    return Line(unused(2))'}).wait(30)")
    studied.cell("def unused(x):\n    return SCALE * x")
    studied.cell("study.propose().vote('dana', 'approve')")
    assert studied.get("model.result().slope, loss.result(), run.stale") == (4, 0, {})
    assert studied.attempts()["model"] == 1
    studied.close()
    studied.restart()
    studied.live()
    studied.cells(*CELLS)
    assert studied.get("loss.result(), run.studies[0].best.id") == (0, "e2")


@pytest.mark.slow
def test_an_experiment_does_not_get_the_notebook_s_secret(studied):
    studied.cell("""
try:
    e = study.submit(code={'model': 'def model(data):\\n    print(API_KEY)\\n    return Line(1)'}).wait(30)
    said = e.output + str(e.error)
except hx.Refused as refused:
    said = str(refused)
""")
    assert studied.get("said")
    assert "sk-live" not in studied.get("said")
