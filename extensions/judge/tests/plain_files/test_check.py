"""`hx.check`: what its report has, and what it does about bad input."""

import json

import pytest

import hexdag_lab as hx
from extensions.judge.tests.plain_files.checked_cells import FEATURES, HONEST, REFITTED
from extensions.judge.tests.plain_files.samples import LOAD, MODEL, script_text, write_notebook, write_rows

pytestmark = [pytest.mark.slow, pytest.mark.process]

WITHOUT_SPLIT = [LOAD, FEATURES, "X_train, X_test, y_train, y_test = X, X, y, y", MODEL]


@pytest.fixture(autouse=True)
def _in_folder(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)


def test_it_gives_the_files_number_skips_our_own_calls_and_leaves_only_its_history(tmp_path):
    ours = "import hexdag_lab as hx\nreport = 'text'\nreport = hx.check()\np = report.propose()\nassert p.diff"
    file = write_notebook(tmp_path, [*HONEST, ours, "if report.problems:\n    hx.improve()"])
    before = sorted(tmp_path.rglob("*"))
    report = hx.check(file)
    assert (report.label, report.evidence) == ("label", None)
    assert report.interval[0] < report.value < report.interval[1]
    assert not [finding for finding in report.findings if finding.check == "failing_code" or finding.state == "failed"]
    assert report.propose() is None
    assert sorted(path for path in tmp_path.rglob("*") if ".hexdag" not in path.parts) == before


def test_a_fix_is_proposed_approved_and_pulled_and_then_the_finding_is_gone(tmp_path):
    file = write_notebook(tmp_path, REFITTED)
    with hx.Lab(pool="inline", store="memory://", owner="dana") as lab:
        report = hx.check(file, lab=lab)
        finding = report.problems[0]
        assert (finding.check, finding.cell, finding.line) == ("refitted_on_test", 4, 3)
        assert report.propose([]) is None
        with pytest.raises(TypeError, match=r"report\.problems"):
            report.propose("refitted_on_test")
        proposal = report.propose([finding])
        assert proposal == report.propose()
        proposal.vote("dana", "approve")
        proposal.wait()
        report.run.pull(file)
        assert "refitted_on_test" not in [finding.check for finding in hx.check(file, lab=lab).problems]


def test_the_mistake_of_a_loop_is_told_once(tmp_path):
    loop = """from sklearn.tree import DecisionTreeClassifier
from sklearn.preprocessing import StandardScaler
for depth in range(1, 51):
    model = DecisionTreeClassifier(max_depth=depth, random_state=0)
    model.fit(StandardScaler().fit_transform(X_train), y_train)
    print(accuracy_score(y_test, model.predict(StandardScaler().fit_transform(X_test))))"""
    checks = [finding.check for finding in hx.check(write_notebook(tmp_path, [*HONEST[:3], loop])).problems]
    assert checks.count("refitted_on_test") == 1
    assert len(checks) == len(set(checks))


def test_a_file_that_scores_nothing_gets_a_report(tmp_path):
    report = hx.check(write_notebook(tmp_path, [LOAD]))
    assert (report.label, report.value, report.interval) == (None, None, None)
    assert "not_run" in [finding.state for finding in report.findings]
    assert json.loads(json.dumps(report.to_dict(), allow_nan=False))["value"] is None


@pytest.mark.parametrize("cells", [HONEST, WITHOUT_SPLIT], ids=["fits a study", "does not"])
def test_score_chooses_the_score_and_one_that_matches_nothing_is_an_error(tmp_path, cells):
    file = write_notebook(tmp_path, cells)
    assert hx.check(file, score="recall_score").score.metric == "recall_score"
    with pytest.raises(hx.Refused, match="recall_score") as refused:
        hx.check(file, score="f1_score")
    assert refused.value.rule == "no-score"


def test_a_file_that_fails_above_a_further_score_is_refused(tmp_path):
    final = "final = Forest().fit(X_train, y_train)\nprint(final.score(X_test, y_test))"
    with pytest.raises(hx.Refused, match=r"cell \[6\].*NameError"):
        hx.check(write_notebook(tmp_path, [*HONEST, final]))


@pytest.mark.parametrize(
    "reader", ['pd.read_csv("/kaggle/input/rows.csv")', r'pd.read_csv(r"C:\data\Rows.csv")', 'np.loadtxt("rows.csv")']
)
def test_a_missing_path_names_the_file_of_that_name_in_the_project(tmp_path, reader):
    (tmp_path / "data").mkdir()
    write_rows(tmp_path / "data")
    (tmp_path / "model.py").write_text(script_text([LOAD.replace('pd.read_csv("rows.csv")', reader)]))
    with pytest.raises(hx.Refused) as refused:
        hx.check("model.py")
    assert "data/rows.csv" in refused.value.fix
