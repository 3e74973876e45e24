"""Ideas as functions in a notebook's study: what they may use, and that the live run stays as it is."""

import json
from pathlib import Path

import pytest

import hexdag_lab as hx
from hexdag_lab.core.dag.node import SOURCE
from tests.lab.pull.conftest import notebook_of

pytestmark = pytest.mark.slow
CELLS = (
    "SCALE = 1\nUNSEEN = [5.0, 6.0]\ndef spare():\n    return 0",
    "@hx.node\ndef rows():\n    return [1.0, 2.0]",
    "@hx.node\ndef predict(rows, k=1):\n    return k * SCALE",
    "@hx.node\ndef error(predict):\n    return abs(predict - 9)",
    "@hx.node\ndef labels():\n    return UNSEEN",
    "@hx.node\ndef final(predict, labels):\n    return [abs(predict - y) for y in labels]",
    "run.wait(20)\nstudy = run.improve('error', best='min', may_change=['predict'], holdout='final', sandbox=False)",
    "def score(**code):\n    return study.submit(code=code, base='baseline').wait(30).score",
)
SCALED = "@hx.node\ndef scaled(rows):\n    return 4 * max(rows)\n"


@pytest.fixture
def studied(notebook):
    notebook.open().cells(*CELLS)
    return notebook


def test_an_idea_has_any_name_and_uses_what_she_has_defined_since(studied):
    studied.cell("from statistics import median\nimport xml.sax.saxutils")
    studied.cell("BONUS = 2\ndef helper(x):\n    return x + BONUS")
    studied.cell("def better(rows):\n    xml.sax.saxutils\n    return helper(median(rows)) * SCALE + spare()")
    assert studied.get("score(predict=better)") == 5.5
    assert "def helper(x):" in studied.get("study.best.dag.nodes['predict'].params")[SOURCE]
    studied.cell("BONUS = 3\ndef spare():\n    return 1")
    assert studied.get("score(predict=better)") == 3.5
    studied.cell("text = '```python\\n@hx.node\\ndef predict(rows):\\n    return helper(median([6]))\\n```'")
    assert studied.get("score(predict=text)") == 0
    studied.cell("def make(k):\n    def idea(rows):\n        return k\n    return idea")
    assert studied.get("score(predict=make(7))") == 2
    studied.cell("del helper, BONUS, median\nstudy.propose().vote('dana', 'approve')")
    assert studied.get("error.result()") == 0


def test_an_idea_that_cannot_be_an_experiment_says_why(studied):
    studied.cell("import functools, math, numpy\nTABLE = numpy.zeros((100, 100))\nLATER = UNSEEN\nTOKEN = 'abc'")
    studied.cell("def peek():\n    return labels()\nexec('def lost(rows):\\n    return 1')")
    studied.cell("def over(data):\n    def idea(rows):\n        return data[0]\n    return idea")
    studied.cell("SCALE = 2")
    for idea, words in {
        "lambda rows: 1": "lambda.*`def`",
        "lost": "source of lost is not available",
        "math.sqrt": "source of sqrt is not available",
        "functools.partial(peek)": "not partial.*params=",
        "over([1, 2])": r"closure over the data in data \(list\).*parameter",
    }.items():
        with pytest.raises(hx.Refused, match=words):
            studied.get(f"score(predict={idea})")
    for value, words in {
        "TABLE[0, 0]": "needs TABLE.*through its parameters",
        "len(TOKEN)": "needs TOKEN.*a secret",
        "SCALE": "SCALE has changed since the study opened",
        "predict(rows)": "calls predict, whose code it replaces",
        "UNSEEN[0]": "may not use UNSEEN",
        "LATER[0]": "may not use LATER",
        "peek()[0]": "may not use peek",
    }.items():
        studied.cell(f"def idea(rows):\n    return {value}")
        with pytest.raises(hx.Refused, match=words):
            studied.get("score(predict=idea)")
    for value in ("LATER[0]", "peek()[0]"):
        with pytest.raises(hx.Refused, match="may not use"):
            studied.get(f"score(predict='def predict(rows): return {value}')")
    assert studied.get("study.experiments") == []


@pytest.mark.parametrize("head", ["@hx.node\ndef predict", "@hx.node(retries=2)\ndef better", "def predict"])
def test_an_idea_that_its_cell_submits_never_reaches_the_run(studied, head):
    version, name = studied.get("len(run.versions)"), head.split()[-1]
    said = studied.cell(f"{SCALED}{head}(scaled):\n    return scaled\nassert score(predict={name}) == 1")
    assert (said, studied.get("run.wait(20)['error'], len(run.versions)")) == ("", (8, version))
    said = studied.cell("study.propose().vote('dana', 'approve')")
    assert studied.get("run.wait(20)['error'], run.result('scaled')") == (1, 8)
    assert "def scaled(rows)" in said.partition("To take it, copy")[2]
    assert "assert score" not in said, "the offer is for the node's cell, and not for that of the idea"


@pytest.mark.parametrize("name", ["predict", "better"])
@pytest.mark.parametrize("has_joined", [False, True])
def test_an_idea_from_an_earlier_cell_is_taken_back_out_of_the_run(studied, name, has_joined):
    graph = studied.get("run.dag.digest")
    for value in ("0", "scaled"):
        studied.cell(f"{SCALED}@hx.node\ndef {name}(scaled):\n    return {value}", "idea")
        if has_joined:
            assert "scaled" in studied.get("run.wait(20)")
    said = studied.cell(f"assert score(predict={name}) == 1")
    assert ("is taken back" in said, "no cell defines" in said) == (has_joined, False)
    assert studied.get("run.wait(20)['error'], run.dag.digest") == (8, graph)
    studied.cell("p = study.propose()\nassert not p.evidence.outdated\np.vote('dana', 'approve')")
    assert studied.get("run.wait(20)['error']") == 1


def test_a_node_of_the_run_and_an_edit_of_its_own_cell_stay_in_the_run(notebook):
    notebook.open().cells(*CELLS[:2])
    notebook.cell(CELLS[2], "predict")
    notebook.cells("@hx.node(params={'k': 4})\ndef other(rows, k):\n    return k", *CELLS[3:])
    assert notebook.get("score(predict=other), run.wait(20)['other']") == (5, 4)
    notebook.cell("@hx.node\ndef predict(rows):\n    return 6", "predict")
    assert notebook.get("run.wait(20)['error'], score(predict=predict), run.wait(20)['error']") == (3, 3, 3)


def test_card_and_offer_bring_an_import_from_below_the_study_and_keep_one_that_an_idea_uses(notebook):
    first = "from math import floor\n@hx.node\ndef predict(rows):\n    return floor(rows[0])"
    ideas = "def low(rows):\n    return floor(0.5)\ndef better(rows):\n    return median([9])"
    submit = "study.submit(code={'predict': low}).wait(30)\nstudy.submit(code={'predict': better}).wait(30)"
    cells = [*CELLS[:2], first, *CELLS[3:7], "from statistics import median", ideas, submit]
    Path("work.ipynb").write_text(json.dumps(notebook_of(*cells)))
    notebook.open().cells(*cells, "p = study.propose()")
    assert " from math import floor\n+from statistics import median\n" in notebook.get("p.diff")
    said = notebook.cell("p.vote('dana', 'approve')")
    assert "from math import floor\nfrom statistics import median\n" in said.partition("To take it, copy")[2]


def test_a_second_study_says_how_to_get_back_to_the_one_whose_review_waits(studied):
    studied.cell("score(predict='def predict(rows): return 9')\np = study.propose()")
    improve = CELLS[6].splitlines()[-1]
    said = studied.cell(improve)
    assert "r/s1 of an earlier study still waits. To continue with that: study = run.studies[0]" in said
    studied.cell("p.vote('dana', 'reject')")
    assert "earlier study" not in studied.cell(improve)


def test_an_idea_that_was_taken_back_is_offered_and_pulled_whole(studied):
    idea = f"from statistics import median\n{SCALED}@hx.node\ndef predict(scaled):\n    return median([scaled])"
    submit = "study.submit(code={'scaled': scaled, 'predict': predict}, base='baseline').wait(30)"
    path = Path("copy.ipynb")
    path.write_text(json.dumps(notebook_of("import hexdag_lab as hx", *CELLS, idea, submit)))
    studied.cells(idea, "run.wait(20)", submit, "run.wait(20)")
    said = studied.cell("study.propose().vote('dana', 'approve')")
    for text in (said.partition("To take it, copy")[2], studied.get("run.pull('copy.ipynb')")):
        assert "def scaled(rows)" in text
        assert "from statistics import median" in text
