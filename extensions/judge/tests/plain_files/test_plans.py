"""What the plain run finds in files with untidy habits, and what it refuses. Each test runs one in a new process."""

import pytest

from extensions.judge.tests.plain_files.samples import (
    CELLS,
    LOAD,
    MODEL,
    SPLIT,
    script_text,
    write_notebook,
    write_rows,
)
from hexdag_lab.core.base.errors import Refused
from hexdag_lab.core.runs.sandbox import Sandbox
from hexdag_lab.judge.plain_files.improve import file_request
from hexdag_lab.judge.plain_files.judging.first_stage import prepare_folds, run_file
from hexdag_lab.judge.plain_files.rows.scorers import LibraryScorer

pytestmark = [pytest.mark.slow, pytest.mark.process]

LOAD = LOAD.replace("df.head()", "from sklearn.linear_model import LogisticRegression, Ridge")
XY = 'X, y = df[["a", "b"]], df["label"]'
TWICE = "df = pd.concat([df, df[:100]])"  # no reader gives these rows


def prepared(path, score=None, cells=None):
    """The preparation also checks that the unchanged cells give the plain run's predictions."""
    return prepare_folds(run_file(file_request(path, score, cells), Sandbox()))


def test_labels_may_be_a_column_that_is_encoded_after_the_split_and_scored_in_a_module(tmp_path):
    (tmp_path / "tools.py").write_text(
        "from sklearn.metrics import f1_score\n\ndef report(p, y):\n    print(f1_score(p, y, average='macro'))\n"
    )
    cells = [
        LOAD + "\nimport tools\ndf['label'] = df['label'].map({0: 'out', 1: 'in'})",
        "train, test = train_test_split(df, random_state=1)\nfor part in [train, test]:\n    part['r'] = part.a**2",
        "truth = test.pop('label') == 'in'\nfeatures = ['a', 'b', 'r']",
        "class Model(LogisticRegression):\n    def fit(self, rows):\n"
        "        return super().fit(rows[features], rows.label == 'in')",
        "first = Model().fit(train)",
        "guess = first.predict(test[features])",
        "tools.report(guess, truth)",
    ]
    plan, texts, _, inputs, _ = prepared(write_notebook(tmp_path, cells))
    assert (plan.metric, plan.cell, plan.model.cells, plan.doubts) == ("f1_score", 7, (4, 5, 6, 7), ())
    assert list(texts) == [1, 2, 3, 4, 5, 6, 7]
    assert inputs["metrics"] == [LibraryScorer("f1_score", {"average": "macro"}, 1)]
    assert (len(inputs["fold_labels"].labels), len(inputs["true_labels"].labels)) == (300, 100)
    assert (inputs["test_rows"].fits[0].labels != inputs["true_labels"].labels).any()


def test_test_rows_that_are_split_again_stay_out_of_the_folds_and_the_files_stay(tmp_path):
    cells = [
        f"{LOAD}\nscratch = df.copy()\nscratch['a'] = scratch['no such column']\n{XY}",
        "X_train, rest, y_train, y_rest = train_test_split(X, y, test_size=0.4)\n"
        "X_test, X_val, y_test, y_val = train_test_split(rest, y_rest, test_size=0.5)",
        "y_test.to_csv('new.csv')\ny_test.to_csv('old.csv')\nback = pd.read_csv('old.csv')[['label']]",
        "model = Ridge().fit(X_train, y_train)\nmodel.score(X_val, y_val)",
        "model.score(X_test, back)",
    ]
    (tmp_path / "old.csv").write_text("hers")
    plan, texts, _, inputs, _ = prepared(write_notebook(tmp_path, cells))
    assert (plan.metric, plan.train_rows, plan.test_rows, plan.model.cells) == ("r2_score", 240, 80, (4, 5))
    assert list(texts) == [1, 2, 3, 4, 5]
    assert [other.cell for other in plan.others] == [4]
    assert "no random_state" in " ".join(str(plan).split())
    assert [finding.cell for finding in plan.findings if finding.check == "failing_code"] == [1]
    assert len(inputs["fold_labels"].labels) == 120
    assert (tmp_path / "old.csv").read_text() == "hers"
    assert not (tmp_path / "new.csv").exists()


def test_one_cell_may_have_it_all_and_a_name_with_the_true_labels_and_duplicates_are_named(tmp_path):
    text = f"{LOAD}\n{TWICE}\n{XY}\nkept = np.sort(y)\n{SPLIT}\nprint(kept.mean())\n{MODEL}"
    plan, texts, _, _, _ = prepared(write_notebook(tmp_path, [text]))
    assert texts == {1: text}
    assert plan.context.fixed.splitlines()[-1].startswith("X_train, X_test, y_train, y_test =")
    assert ["true test labels in kept," in plan.doubts[0], "duplicates" in plan.doubts[1]] == [True, True]


def test_a_script_with_cells_changes_whole_cells_and_the_user_can_choose_others(tmp_path):
    write_rows(tmp_path)
    text = script_text(CELLS, "\n\n# %%\n")
    (path := tmp_path / "circle.py").write_text(text)
    line = text.splitlines().index(MODEL.splitlines()[0]) + 1
    assert prepared(path).texts[line] == MODEL + "\n"
    plan, texts, _, _, _ = prepared(path, f"{line + 4}:recall", f"{line}-{line + 1}")
    assert (plan.metric, texts) == ("recall_score", {line: "".join(MODEL.splitlines(keepends=True)[:2])})


FIT = "model = LogisticRegression().fit(X_train, y_train)"


def test_a_package_on_pythonpath_is_no_user_module(tmp_path, monkeypatch):
    (tmp_path / "target/boost-1.dist-info").mkdir(parents=True)
    (tmp_path / "target/boost-1.dist-info/RECORD").write_text("boost.py,,\n")
    for name in ("boost", "hers"):
        (tmp_path / f"target/{name}.py").write_text("")
    monkeypatch.setenv("PYTHONPATH", str(tmp_path / "target"))
    monkeypatch.syspath_prepend(tmp_path / "target")
    inputs = prepared(write_notebook(tmp_path, [LOAD, "import boost, hers", XY, SPLIT, MODEL])).inputs
    assert list(inputs["program"].program.modules) == ["hers"]


def test_an_unused_import_and_the_steps_to_a_plot_may_fail_and_recall_gets_a_note(tmp_path):
    heatmap = "table = df.corr(no_such=1)\nnames = table.index\ntop = df[names]"
    score = "recall_score(y_test, model.predict(X_test))"
    cells = [LOAD, "import not_installed as ni", heatmap, XY, SPLIT, FIT, score]
    plan = prepared(write_notebook(tmp_path, cells)).plan
    assert [finding.cell for finding in plan.findings if finding.check == "failing_code"] == [2, 3]
    assert "f1_score weighs both errors" in " ".join(str(plan).split())


@pytest.mark.parametrize(
    ("cells", "said"),
    [
        (
            [XY, "LogisticRegression().fit(X, y).score(X, y)"],
            r"no score of held-out rows was found.*cell \[3\] calls",
        ),
        ([XY, SPLIT, f"{FIT}\nmodel.predict(X_test)"], r"in cell \[3\], but no score of the test labels.*add a"),
        (["df = df.drop(columns='no')", XY, SPLIT, MODEL], r"cell \[2\] of circle.ipynb fails: KeyError"),
        (["print('so far')\nratio = 1 / 0", XY, SPLIT, MODEL], r"cell \[2\] .* fails: ZeroDivisionError.*\n.*\nso far"),
        (["name = input()"], r"cell \[2\] of circle.ipynb asks for input"),
        (["more = pd.read_csv('no.csv')"], r"cell \[2\] .*no\.csv.*put the file there"),
        (["from not_installed import *"], r"cell \[2\] .*install not_installed"),
        (["import not_installed\nnot_installed.clean(df)", XY, SPLIT, MODEL], r"cell \[2\] .*install not_installed"),
        (
            ["other = df.copy()", "ids = other['no']", "df = df[ids]", XY, SPLIT, MODEL],
            r"cell \[3\] .* fails: KeyError",
        ),
        ([XY, SPLIT.replace("0.4", "1"), MODEL], r"cell \[4\] of circle.ipynb scores only one test row.*test_size"),
        (["import os\nos._exit(3)"], r"ended with code 3 in cell \[2\]"),
        (
            [TWICE, XY + "\nsteps = (n for n in [1, 2])", SPLIT, f"next(steps)\n{MODEL}"],
            r"cell \[5\] uses steps, which cannot be",
        ),
        ([XY, SPLIT, MODEL.replace("X_train, y_train", "X_test, y_test")], r"fitted on the 160 test rows.*cell \[4\]"),
    ],
)
def test_a_file_that_does_not_fit_is_refused_with_the_cell_and_the_fix(tmp_path, cells, said):
    with pytest.raises(Refused, match=said):
        prepared(write_notebook(tmp_path, [LOAD, *cells]))
