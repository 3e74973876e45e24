"""The rules for cells, labels and leaks, without running anything."""

import ast
import json

import numpy as np
import pytest

from extensions.judge.tests.plain_files.samples import CELLS, MODEL, NEIGHBOURS, notebook_text, script_text
from hexdag_lab.core.base.errors import Refused, SchemaError
from hexdag_lab.core.dag.cells import statements_of
from hexdag_lab.core.dag.changeset import Changeset
from hexdag_lab.core.dag.code.slicing import leading_to, read_by
from hexdag_lab.core.dag.regions import failing_place
from hexdag_lab.core.evidence.verdict_rule import rows_to_settle
from hexdag_lab.core.machine.studies.repeats import only_seeds
from hexdag_lab.judge.file_changes.experiments.fixed_code import after_fixed
from hexdag_lab.judge.file_changes.pulling.changed_cells import merged_cells, read_cells
from hexdag_lab.judge.plain_files.nodes import leak_in
from hexdag_lab.judge.plain_files.rows.labels import LabelPlace, TrueLabels, places_of, repeated_rows
from hexdag_lab.judge.plain_files.rows.tables import write_column
from hexdag_lab.judge.plain_files.running.execution.running import Leniency
from hexdag_lab.judge.plain_files.source.cells import PlainFile, cell_statements
from hexdag_lab.judge.plain_files.source.reading import file_request
from hexdag_lab.judge.plain_files.study.graph import graph
from hexdag_lab.lab.pull.documents import read_document

RNG = np.random.default_rng(0)
CLASSES, PRICES = RNG.integers(0, 3, 300), RNG.lognormal(size=300)


@pytest.mark.parametrize(
    ("text", "python"),
    [
        ("%%time\nx = 1", "x = 1"),
        ("%%bash\nls -l", "get_ipython().run_cell_magic('bash', '', 'ls -l\\n')"),
        ("%time x = f(1)", "x = f(1)"),
        ("if a:\n    !echo it's \\\n  here\nx = 1", 'if a:\n    get_ipython().system("echo it\'s    here")\nx = 1'),
        ("names = !ls data", "names = get_ipython().getoutput('ls data')"),
        ("%cd data\ndf.head?", "get_ipython().run_line_magic('cd', 'data')\npass"),
        ("x = (a\n% b)\ns = '''\n!no\n'''", "x = a % b\ns = '\\n!no\\n'"),
        ("    x = 1\n    y = 2", "x = 1\ny = 2"),
    ],
)
def test_magics_and_shell_lines_become_python_and_nothing_else_does(text, python):
    assert "\n".join(map(ast.unparse, statements_of(text))) == python


def test_a_syntax_error_keeps_its_line_below_magics():
    with pytest.raises(SyntaxError) as error:
        statements_of("%matplotlib inline\nx = 1\ny = = 2")
    assert error.value.lineno == 3


@pytest.mark.parametrize(
    ("text", "read"),
    [
        ("X = scale(X)\nm = fit(X)\nm.predict(T)", {"scale", "X", "fit", "T"}),
        ("def f(X, y):\n    return g(X, y, z)", {"g", "z"}),
        ("for X, y in loader:\n    out = net(X)\n    loss(out, y)", {"loader", "net", "loss"}),
        ("[y for y in ys]\nn += 1", {"ys", "n"}),
    ],
)
def test_cells_read_only_the_names_that_they_have_not_bound(text, read):
    assert read_by(statements_of(text)) == read


def test_the_slice_follows_changes_in_place_and_late_globals_but_no_replaced_value():
    text = "def f(): return rate\nrate = 1\nm = A()\nm = B()\nm.fit(X)\nprint(m)\nfor d in [T]: d['a'] = 1\nm(T, f())"
    assert leading_to(statements_of(text), 7) == {0, 1, 3, 4, 6, 7}


def test_a_cell_with_the_split_keeps_its_start_but_may_get_imports():
    fixed = statements_of("from a import split\nfrom b import Old\nX, T = split(rows)")
    free = after_fixed(statements_of("from a import split\nfrom c import New\nX, T = split( rows )\nNew(X)"), fixed)
    assert ast.unparse(free[-1]) == "New(X)"
    assert "split(" not in "".join(map(ast.unparse, free))
    for text in ("from a import split\nX, T = split(rows, 0.1)", "from z import split\nX, T = split(rows)", ""):
        with pytest.raises(SchemaError, match="down to the split"):
            after_fixed(statements_of(text), fixed)


def test_the_body_of_main_runs_like_a_plain_script():
    text = "def main():\n    a = 1\n    b = 2\n\ndef helper(): pass\n\nif __name__ == '__main__':\n    main()\n"
    assert [statement.first for statement in PlainFile("train.py", {1: text}).statements()] == [5, 2, 3]


@pytest.mark.parametrize(
    ("text", "error", "is_excused"),
    [
        ("grid = sns.FacetGrid(df, size=2)\nx = 1", TypeError(), True),
        ("df.hist(column='no')\nx = 1", KeyError(), True),
        ("df.pivot_table('no')", KeyError(), True),
        ("df.drop(columns='no', inplace=True)", KeyError(), False),
        ("df = df.drop(columns='no')", KeyError(), False),
        ("model.fit(X, y)", ValueError(), False),
        ("undefined()", NameError(), False),
        ("1 / 0", ZeroDivisionError(), False),
        ("import seaborn", ModuleNotFoundError(), False),
        ("print(input())", EOFError(), False),
    ],
)
def test_only_a_failing_plot_or_display_is_excused(text, error, is_excused):
    assert Leniency().excuses(cell_statements("a.ipynb", 1, text)[0], error, {}) is is_excused


@pytest.mark.parametrize(
    ("part", "labels"),
    [
        (CLASSES, np.array(["c", "a", "b"])[CLASSES]),
        (np.eye(3)[CLASSES], CLASSES),
        (np.log(PRICES), PRICES.astype(np.float32)),
        (CLASSES.tolist(), CLASSES > 1),
    ],
)
def test_labels_are_found_although_the_cells_have_encoded_them(part, labels):
    assert places_of([RNG.normal(size=(300, 4)), part], labels) == [LabelPlace(1, None)]
    assert places_of([RNG.normal(size=(300, 4)), part], RNG.permutation(labels)) == []


def test_each_column_with_the_labels_is_shuffled_and_nothing_else():
    import pandas as pd

    frame = pd.DataFrame({"id": range(300), "price": PRICES, "log": np.log(PRICES)}, index=RNG.permutation(300))
    assert places_of([frame], PRICES) == [LabelPlace(0, 1), LabelPlace(0, 2)]
    order = RNG.permutation(300)
    moved = frame.copy()
    write_column(moved, 1, PRICES[order])
    assert moved["price"].tolist() == PRICES[order].tolist()
    assert moved.drop(columns="price").equals(frame.drop(columns="price"))
    assert frame["price"].tolist() == PRICES.tolist()


def test_true_labels_are_found_in_tables_containers_and_objects():
    from types import SimpleNamespace

    import pandas as pd

    labels, features = TrueLabels([CLASSES[:100], CLASSES], "kind"), RNG.normal(size=(300, 2))
    raw = pd.DataFrame({"kind": RNG.integers(0, 3, 350)})
    holders = [CLASSES, np.c_[features, CLASSES], {"y": CLASSES[:100].tolist()}, RNG.permutation(CLASSES), raw]
    assert all(map(labels.are_in, [*holders, SimpleNamespace(dataset=SimpleNamespace(tensors=(features, CLASSES)))]))
    assert not any(map(labels.are_in, [features, CLASSES[100:], RNG.permutation(CLASSES[:100]), "kind", np]))


def fits(*predictions, loaded=()):
    return [{"predictions": [np.array(one)], "loaded": list(loaded)} for one in predictions]


def test_a_leak_is_a_dependence_on_the_labels_or_a_use_of_their_source():
    leaks = {"exposure": "", "sources": ["load_diabetes", "rows.csv"], "unchanged": "# see rows.csv"}
    same, cells = ([0.5, 1.0], [0.5, 1.0 + 1e-12], [0.5, 1.0]), {"6": "# see rows.csv"}
    assert leak_in(cells, fits(*same), leaks) == ""
    assert "order of the test labels" in leak_in(cells, fits([0, 1], [1, 1], [0, 1]), leaks)
    assert "order of the test labels" in leak_in(cells, fits([0, 1], [0, 1], [1, 1]), leaks)
    assert "load_diabetes" in leak_in({"6": "load_diabetes()"}, fits(*same), leaks)
    assert "rows.csv" in leak_in(cells, fits(*same, loaded=["rows.csv"]), leaks)
    assert leak_in(cells, fits(*same), leaks | {"exposure": "y has them"}) == "y has them"


@pytest.mark.parametrize(
    ("text", "is_only_seeds"),
    [
        (MODEL.replace("Regression()", "Regression(random_state=3)"), True),
        ("%%time\nnp.random.seed(1)  # lucky\n" + MODEL, True),
        ("S = 4\n" + MODEL.replace("Regression()", "Regression(random_state=S)"), True),
        ("k = 4\nprint(f'seed {k}')\n" + MODEL.replace("Regression()", "Regression(random_state=k)"), True),
        ("print(X_train.fill(0))\n" + MODEL, False),
        (MODEL.replace("Regression()", "Regression(C=3)"), False),
    ],
)
def test_the_rule_for_seeds_reads_cells(text, is_only_seeds):
    old, new = graph("a.ipynb", {6: MODEL}, {}), graph("a.ipynb", {6: text}, {})
    assert only_seeds(old, Changeset.between(old, new)) is is_only_seeds


def test_an_unclear_verdict_says_how_many_rows_would_settle_it():
    assert "About 1,600 test rows" in rows_to_settle(200, 0.02, (-0.02, 0.06), is_gain=True)
    assert "alike" in rows_to_settle(200, 0.0, (-0.04, 0.04), is_gain=False)


def test_an_error_names_the_last_line_of_user_code():
    trace = '  File "cell 6", line 3, in <module>\n  File "cell 2", line 9, in f\n  File "/lib/base.py", line 1, in fit'
    assert failing_place("a.ipynb", trace) == "cell 2, line 9"
    assert failing_place("a.py", '  File "a.py", line 40, in <module>') == "line 40"


def merged(path, data, history):
    path.write_bytes(data)
    return merged_cells(read_document(path), history)[0]


def test_a_pull_changes_the_cell_wherever_it_has_moved_and_clears_only_its_output(tmp_path):
    before = notebook_text(["# New", *CELLS])
    after = merged(tmp_path / "a.ipynb", before.encode(), {6: [MODEL, NEIGHBOURS]}).decode()
    wanted = json.loads(before)
    wanted["cells"][6] |= {"source": NEIGHBOURS.splitlines(keepends=True), "outputs": [], "execution_count": None}
    assert after == json.dumps(wanted, indent=1) + "\n"
    assert merged(tmp_path / "a.ipynb", after.encode(), {6: [MODEL, NEIGHBOURS]}).decode() == after


@pytest.mark.parametrize("new", [NEIGHBOURS, f"{MODEL}\nprint(1)", MODEL.partition("\n")[2]])
def test_a_pull_keeps_the_encoding_and_the_line_ends_of_a_script(tmp_path, new):
    def saved(text):
        return text.replace("\n", "\r\n").encode("utf-8-sig")

    history, after = {20: [MODEL + "\n", new + "\n"]}, saved(script_text().replace(MODEL, new))
    assert merged(tmp_path / "a.py", saved(script_text()), history) == after
    assert merged(tmp_path / "a.py", after, history) == after


@pytest.mark.parametrize(("name", "text"), [("a.ipynb", notebook_text(CELLS)), ("a.py", script_text())])
def test_a_cell_that_the_user_has_edited_is_a_conflict(tmp_path, name, text):
    with pytest.raises(Refused, match="was edited") as refused:
        merged(tmp_path / name, text.replace("Regression()", "Regression(C=2)").encode(), {6: [MODEL, NEIGHBOURS]})
    assert refused.value.rule == "pull-conflict"


@pytest.mark.parametrize(
    ("name", "text", "said"),
    [
        ("a.ipynb", notebook_text(CELLS)[:200], "is not a notebook"),
        ("a.ipynb", "[]", "is not a notebook"),
        ("a.ipynb", notebook_text(CELLS, "R"), "is a notebook in R"),
        ("a.ipynb", notebook_text(CELLS).replace('"code"', '"Code"'), "cell 2 .* unknown type 'Code'"),
        ("a.csv", "a,b", "neither a notebook nor"),
        ("a.py", None, "there is no file"),
    ],
)
def test_a_file_that_is_no_python_is_refused(tmp_path, name, text, said):
    if text is not None:
        (tmp_path / name).write_text(text)
    with pytest.raises(Refused, match=said):
        read_cells(tmp_path / name)


def test_the_score_and_the_cells_can_be_spelled_in_several_ways(tmp_path):
    (path := tmp_path / "a.ipynb").write_text(notebook_text(CELLS))
    assert file_request(path, "6:f1_score", "5-6")[3:6] == (6, "f1_score", (5, 6))
    assert file_request(path, 6, range(5, 7))[3:6] == (6, "", (5, 6))
    assert file_request(path, "f1_score", 6)[3:6] == (None, "f1_score", (6, 6))
    for score, cells in (("6:7", None), (-1, None), (None, "6-5"), (None, "last"), (None, [])):
        with pytest.raises(ValueError, match="must be"):
            file_request(path, score, cells)


def test_rows_with_a_missing_value_are_duplicates_only_if_the_rest_is_equal():
    train, test = np.array([[1, np.nan], [2, 5]]), np.array([[1, np.nan], [3, np.nan], [np.nan, 1], [2, 5]])
    assert len(repeated_rows([np.concatenate([train, test])], np.arange(2), np.arange(2, 6))) == 2
