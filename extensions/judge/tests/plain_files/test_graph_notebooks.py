"""*Check this notebook* and *Improve this notebook* lead the owner of a living graph to `run.improve`."""

import re

import pytest

import hexdag_lab as hx
from extensions.judge.tests.plain_files.samples import write_notebook
from hexdag_lab.judge.plain_files.source.living_graph import refuse_pure_graph
from hexdag_lab.judge.plain_files.source.reading import file_request

LIVE = 'import hexdag_lab as hx\nlab = hx.Lab()\nweekly = lab.live("weekly")'
NODES = """\
@hx.node
def data():
    return [1.0, 2.0, 6.0]

@hx.node
def model(data, share=0.5):
    return share * sum(data) / len(data)

@hx.node
def error(model, data):
    return sum(abs(value - model) for value in data)

@hx.node
def plot(error):
    return str(error)
"""
ADVICE = 'weekly.improve("error", may_change=["model"])'


@pytest.mark.parametrize("verb", [hx.check, hx.improve])
def test_both_verbs_give_the_call_of_run_improve_with_the_files_names(verb, tmp_path):
    path = write_notebook(tmp_path, [LIVE, NODES, "error.result()"])
    with hx.Lab(pool="inline", store="memory://") as lab:
        with pytest.raises(hx.Refused) as refusal:
            verb(path, lab=lab)
        assert (refusal.value.rule, lab.runs()) == ("living-graph", [])
        assert "train_test_split" not in str(refusal.value)
        assert re.findall(r"`(\w+\.improve.*?)`", str(refusal.value)) == [ADVICE]


@pytest.mark.parametrize(
    ("cells", "advice"),
    [
        (["import hexdag_lab as hx", NODES, "weekly = hx.Lab().start(hx.Dag.of(data))\nweekly.wait()"], ADVICE),
        ([LIVE, "from steps import *"], 'weekly.improve("score", may_change=["model"])'),
        ([LIVE, "def helper():\n    return SVC().fit(X, y)", NODES], ADVICE),
        ([LIVE, NODES, "print(SVC().fit(X, y).score(X_test, y_test))"], None),
        ([LIVE, NODES, "def go():\n    return cross_val_score(SVC(), X, y)\ngo()"], None),
        (["import hexdag_lab as hx", NODES], None),
        (["import hexdag_lab as hx", "timer = Timer().start()"], None),
        (["stream = camera.live()"], None),
    ],
)
def test_a_file_is_refused_before_it_runs_only_if_it_cannot_have_a_score_of_its_own(cells, advice, tmp_path):
    request = file_request(write_notebook(tmp_path, cells), None, None)
    if advice is None:
        refuse_pure_graph(request)
    else:
        with pytest.raises(hx.Refused, match=re.escape(advice)):
            refuse_pure_graph(request)


@pytest.mark.slow
def test_a_graph_that_had_to_run_first_gets_the_same_advice(tmp_path):
    live = LIVE.replace("hx.Lab()", 'hx.Lab(pool="inline", store="memory://")')
    path = write_notebook(tmp_path, [live, NODES, "def plot_errors(): ...\nplot_errors()"])
    with hx.Lab(pool="inline", store="memory://") as lab, pytest.raises(hx.Refused, match=re.escape(ADVICE)):
        hx.improve(path, lab=lab, agents=[], sandbox=False)
