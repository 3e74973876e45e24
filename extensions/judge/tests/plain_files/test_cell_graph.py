"""The user's cells as a graph: its edges, its waves, its titles and its line of text. Nothing runs here."""

import json

import pytest

from hexdag_lab.core.evidence.file_check import FileCheck, MainScore
from hexdag_lab.core.evidence.finding import Finding
from hexdag_lab.judge.plain_files.source.cells import PlainFile
from hexdag_lab.judge.plain_files.source.waves.graph import cell_graph
from hexdag_lab.judge.plain_files.source.waves.marks import MarkedCells, mark_cells
from hexdag_lab.judge.views.model.cell_waves import cell_waves_data


def notebook(*cells):
    return PlainFile("a.ipynb", dict(enumerate(cells, 1)))


def score_at(cell, line=1):
    return MainScore("AUC", 0.8, "max", "model", "y", 100, cell=cell, line=line)


def edges_of(file):
    return {(edge.source, edge.target): " ".join(edge.variables) for edge in cell_graph(file).edges if edge.variables}


EDGES = {
    "a fit changes its model": (["m = M()", "m.fit(1)", "m.predict(2)"], {(1, 2): "m", (2, 3): "m"}),
    "a new column changes its table": (["df = f()", "df['a'] = 1", "df.head()"], {(1, 2): "df", (2, 3): "df"}),
    "so does inplace": (["df = f()", "df.dropna(inplace=True)", "df"], {(1, 2): "df", (2, 3): "df"}),
    "a look changes nothing": (["df = f()", "df.head()", "df.tail()"], {(1, 2): "df", (1, 3): "df"}),
    "a name that is set again forgets its past": (["a = 1", "a = 2", "a"], {(2, 3): "a"}),
    "also within the reading cell": (["a = 1", "a = 2\nprint(a)"], {}),
    "and in a loop": (["p = 1", "for m in ms:\n    p = m", "p"], {(2, 3): "p"}),
    "but not under a condition": (["a = 1", "if c:\n    a = 2", "a"], {(1, 3): "a", (2, 3): "a"}),
    "a function reads globals where it is called": (
        ["k = 1", "def f():\n    return k", "k = 2", "f()"],
        {(2, 4): "f", (3, 4): "k"},
    ),
    "and its defaults where it is defined": (["k = 1", "def f(a=k):\n    return a"], {(1, 2): "k"}),
    "through a helper that is defined later": (
        ["def f():\n    return g()", "g = lambda: k", "k = 1", "f()"],
        {(1, 4): "f", (2, 4): "g", (3, 4): "k"},
    ),
    "a function may set a global": (["def f():\n    global a\n    a = 1", "f()", "a"], {(1, 2): "f", (2, 3): "a"}),
    "or fit its argument": (
        ["def train(one):\n    one.fit()", "m = M()", "train(m)", "m"],
        {(1, 3): "train", (2, 3): "m", (3, 4): "m"},
    ),
    "unless it copies it": (
        ["def add(t):\n    t = t.copy()\n    t['a'] = 1", "df = f()", "add(df)", "df"],
        {(1, 3): "add", (2, 3): "df", (2, 4): "df"},
    ),
    "a loop fits the models in a list": (
        ["m = M()\nms = [m]", "for one in ms:\n    one.fit()", "m"],
        {(1, 2): "ms", (1, 3): "m", (2, 3): "m"},
    ),
    "a library is not changed": (["import numpy as np", "np.append(1, 2)", "np.sort(3)"], {}),
    "magics run their code": (
        ["m = M()", "%%time\nm.fit()", "%time p = m.predict()", "p"],
        {(1, 2): "m", (2, 3): "m", (3, 4): "p"},
    ),
    "a query reads a variable": (["n = 1", "t.query('a > @n')"], {(1, 2): "n"}),
    "a file is handed on": (["t.to_csv('clean.csv')", "read_csv('clean.csv')"], {(1, 2): '"clean.csv"'}),
    "a cell that is not Python does nothing": (["a = 1", "a = (", "a"], {(1, 3): "a"}),
}


@pytest.mark.parametrize(("cells", "edges"), EDGES.values(), ids=EDGES)
def test_the_variables_are_the_edges(cells, edges):
    assert edges_of(notebook(*cells)) == edges


def test_a_cell_stands_one_wave_behind_the_latest_that_it_reads():
    file = notebook("import pandas as pd", "df = pd.f()", "df.head()", "X = df", "m = M()", "m.fit(X)", "a = (")
    assert cell_graph(file).waves == [[1, 5, 7], [2], [3, 4], [6]]


def test_our_calls_and_empty_cells_are_no_nodes():
    ours = ["import hexdag_lab as hx", "%load_ext hexdag_lab", "report = hx.check()", "print(report.value)"]
    file = notebook("a = 1", "", "# later", *ours, "hx.improve()\nb = a", "report = 2", "report")
    assert cell_graph(file).waves == [[1, 9], [8, 10]]


def test_only_what_the_score_depends_on_leads_to_it():
    file = notebook("df = f()", "df.head()", "note = 1", "m = fit(df)", "print(note)\nauc(m)", "save(m)")
    graph = cell_graph(file, score_at(5, line=2))
    assert [node.position for node in graph.nodes if node.leads_to_score] == [1, 4, 5]
    assert [node.position for node in graph.nodes if node.has_score] == [5]
    assert all(node.leads_to_score for node in cell_graph(file).nodes)


SCRIPTS = {
    "paragraphs": (
        "import a\n\nimport b\n\nx = a.f()\ny = x\n\n# Fit\nm = y\n\nprint(m)\nprint(x)\n",
        [[1], [5], [9], [11]],
    ),
    "statements, if it has no paragraphs": ("import a\nimport b\nx = a.f()\ny = x\nz = x\n", [[1], [3], [4, 5]]),
    "marked cells": ("x = 1\n\nw = 2\n# %% Fit\ny = x\n\nz = y\n# %%\nprint(z)\n", [[1], [5], [9]]),
    "the body of main": ("def main():\n    x = 1\n\n    y = x\n\n    print(y)\n\nmain()\n", [[2], [4], [6]]),
    "none, if it is not Python": ("x = (\n", []),
}


@pytest.mark.parametrize(("text", "waves"), SCRIPTS.values(), ids=SCRIPTS)
def test_the_blocks_of_a_script_are_known_by_their_first_lines(text, waves):
    assert cell_graph(PlainFile("a.py", {1: text})).waves == waves


TITLES = {
    "import pandas as pd\nimport numpy": "imports",
    "import warnings\nwarnings.filterwarnings('ignore')\n%matplotlib inline": "imports",
    "from a import Forest\nmodel = Forest()": "model = Forest()",
    "# ---- 2. Clean the table ----\ndf = f()": "Clean the table",
    "# df = old()\ndf = f()": "df = f()",
    "@cache\ndef load(path):\n    pass": "def load",
    "df.columns\nscores = []\nfor model in models:\n    scores.append(1)": "for model in models:",
    "a, b = train_test_split(df)": "train_test_split(df)",
    "!pip install a": "!pip install a",
    "this is (not Python": "this is (not Python",
    "api_key = 'sk-123456789'": 'api_key = "<hidden>"',
}


@pytest.mark.parametrize(("text", "title"), TITLES.items())
def test_a_cell_is_titled_by_the_comment_or_its_first_telling_line(text, title):
    assert cell_graph(notebook(text)).nodes[0].title == title


def test_the_heading_titles_the_next_cell_also_in_an_earlier_version(tmp_path):
    cells = ["# Churn", "df = f()", "## 1. **Model**\nWe fit it.", "import a", "m = a.fit(df)", "m"]
    kinds = ["markdown", "code", "markdown", "code", "code", "code"]
    path = tmp_path / "a.ipynb"
    path.write_text(json.dumps({"cells": [{"cell_type": k, "source": c} for k, c in zip(kinds, cells, strict=True)]}))

    def titles(texts):
        return [node.title for node in mark_cells(path, texts).graph.nodes]

    assert titles({n: cells[n - 1] for n in (2, 4, 5, 6)}) == ["df = f()", "imports", "Model", "m"]
    assert titles({2: "df = f()", 3: "m = a.fit(df)"}) == ["df = f()", "Model"]
    assert titles({2: "df = f()", 5: "m = older(df)"}) == ["df = f()", "Model"]


def test_the_line_of_text_has_the_way_to_the_score_with_its_marks(tmp_path):
    cells = ["import pandas as pd", "df = pd.read_csv('a')", "df.head()", "# ratios\ndf['r'] = 1"]
    cells += ["a, b = train_test_split(df)", "final = fit(a)", "auc(final, b)"]
    findings = (
        Finding("overlap", "failed", "…", file="a.ipynb", cell=5),
        Finding("x", "failed", "…", file="m.py", line=2),
    )
    prompts = tuple((position, position + 10) for position in range(1, 8))
    check = FileCheck(score_at(7), findings)
    marked = mark_cells(tmp_path / "a.ipynb", dict(enumerate(cells, 1)), prompts, check, changed=[4])
    assert marked.line() == "[12] load ─ [14] ratios* ─ [15] split ✕ ─ [16] final ─ [17] AUC"
    assert marked.line(width=58) == "[12] load ─ [14] ratios* ─ [15] split ✕ ─ … ─ [17] AUC"


def test_the_line_of_sixty_cells_fits_a_terminal():
    graph = cell_graph(notebook("v0 = 1", *(f"v{n + 1} = v{n}" for n in range(59))), score_at(60))
    line = MarkedCells("a.ipynb", graph, changed=[30], metric="AUC").line(width=80)
    assert len(line) <= 80
    assert "cell 30 v29*" in line
    assert line.endswith("cell 60 AUC")


def test_the_picture_fills_in_the_order_in_which_the_cells_run():
    marked = MarkedCells("a.ipynb", cell_graph(notebook("a = 1", "hx.check()", "b = a", "c = 2")))

    def progress(running):
        return [node["progress"] for node in cell_waves_data(marked, running)["nodes"]]

    assert progress(0) == ["waiting", "waiting", "waiting"]
    assert progress(2) == ["done", "waiting", "waiting"]
    assert progress(3) == ["done", "running", "waiting"]
    assert progress(None) == ["done", "done", "done"]
