"""How two versions are run for a verdict. `test_law.py` has the tables of edits, `test_pairing.py` the pure parts."""

import shutil

import pytest

import hexdag_lab as hx
from extensions.judge.tests.plain_files.edit_table import ADD_C, BLEND, below, instead
from extensions.judge.tests.plain_files.edited_files import (
    FEATURES,
    FIT,
    KINDS,
    LABELS,
    PREDICT,
    READ,
    SCORE,
    SPLIT,
    VALIDATE,
    Edit,
    check_edit,
    replaced,
    write_files,
    write_visits,
)
from hexdag_lab.core.runs.sandbox import Sandbox
from hexdag_lab.judge.plain_files.judging import first_stage, reruns
from hexdag_lab.judge.plain_files.judging.comparison import version_results
from hexdag_lab.judge.plain_files.judging.comparison.compare import compare
from hexdag_lab.judge.plain_files.judging.versions import _NoHistory
from hexdag_lab.judge.plain_files.source.bases.base_code import BaseCode
from hexdag_lab.judge.plain_files.source.reading import file_request
from tests.depth import either

pytestmark = [pytest.mark.slow, pytest.mark.process]

SCRIPT = KINDS["script"]
BACKTEST = instead(
    SPLIT + FIT + PREDICT + SCORE,
    "actual, forecast = [], []",
    "for day in range(540, 600):",
    "    model = Ridge().fit(X[:day].to_numpy(), y[:day])",
    "    forecast.append(model.predict(X.to_numpy()[[day]])[0])",
    "    actual.append(y.iloc[day])",
    "print(mean_absolute_error(actual, forecast))",
)
OWN_LOOP = instead(
    SPLIT + FIT + PREDICT + SCORE,
    "errors = []",
    "for train, test in KFold(3).split(X):",
    "    pred = Ridge().fit(X.iloc[train], y.iloc[train]).predict(X.iloc[test])",
    "    errors.append(mean_absolute_error(y.iloc[test], pred))",
    "print(np.mean(errors))",
)
OUT_OF_FOLD = instead(
    VALIDATE + "print(-scores.mean())\n",
    "from sklearn.model_selection import cross_val_predict",
    "print(mean_absolute_error(y, cross_val_predict(Ridge(), X, y, cv=KFold(4, shuffle=True))))",
)
SEARCH = instead(
    VALIDATE + "print(-scores.mean())\n",
    "from sklearn.model_selection import GridSearchCV",
    "print(GridSearchCV(Ridge(), {'alpha': [0.1, 10]}, cv=3).fit(X, y).best_score_)",
)
DRAWN = instead(
    READ,
    "rng = np.random.default_rng(0)",
    "df = pd.DataFrame(rng.normal(size=(600, 4)), columns=['a', 'b', 'c', 'noise'])",
    "df['cost'] = df.a + df.b + df.c + rng.normal(size=600) / 4",
)
MADE = instead(
    READ + FEATURES + LABELS,
    "from sklearn.datasets import make_regression",
    "X, y = make_regression(400, 3, noise=5, random_state=0)",
    "X = X[:, :2]",
)
POLARS = instead(READ + FEATURES, "import polars as pl", "df = pl.read_csv('visits.csv')", "X = df[['a', 'b']]")
WEIGHTED = {"(y_test, pred)": "(y_test, pred, sample_weight=1 + X_test.a.abs())"}
UNPINNED = below(PREDICT, "import os", "pred += np.frombuffer(os.urandom(len(pred)), np.uint8) / 1000")
REORDERED = below(SPLIT, "X_test = X_test.sort_values('b')", "y_test = y_test[X_test.index]")
FOREST = {"Ridge()": "ExtraTreeRegressor(min_samples_leaf=8)", "KFold(5)": "KFold(3, shuffle=True)"}
HINT = "pred = (pred + known[X_test.index]) / 2"

#: The first of each table run for each change.
GAINS = {
    "a backtest": Edit("script", ADD_C, BACKTEST),
    "test rows in another order": Edit("classes", ADD_C | REORDERED),
    "classes encoded as numbers": Edit("three classes", ADD_C | {"['band']": "['band'].astype('category').cat.codes"}),
    "a base that reads fewer columns": Edit(
        "script",
        ADD_C | {", usecols=['a', 'b', 'cost']": ""} | REORDERED,
        {".csv'": ".csv', usecols=['a', 'b', 'cost']"},
    ),
    "a base that reads another file": Edit(
        "time",
        ADD_C | instead("df = pd.concat(map(pd.read_csv, ['train.csv', 'test.csv']), ignore_index=True)\n", READ),
        instead(READ, "df = pd.concat(map(pd.read_csv, ['train.csv', 'test.csv']), ignore_index=True)"),
    ),
    "weights in both": Edit("script", ADD_C, WEIGHTED),
    "a new metric that comes first": Edit("script", ADD_C | below(FIT, "print(model.score(X_test, y_test))")),
    "the metrics in another order": Edit(
        "script",
        ADD_C | {SCORE: "", "print(model.score(X_test, y_test))\n": "print(model.score(X_test, y_test))\n" + SCORE},
        below(SCORE, "print(model.score(X_test, y_test))"),
    ),
    "fewer training rows above the split": Edit("time", ADD_C | below(READ, "df = df[40:]")),
    "her loop of folds": Edit("script", ADD_C, OWN_LOOP),
    "predictions out of fold": Edit("cross-validation", ADD_C, OUT_OF_FOLD),
    "the best score of a search": Edit("cross-validation", ADD_C, SEARCH),
    "unseeded folds and trees": Edit(
        "cross-validation", {"df[['a', 'b']]": "(df.a**2 + df.b + df.c).to_frame()"}, FOREST
    ),
    "rows that she draws": Edit("script", ADD_C, DRAWN),
    "a generated data set": Edit("script", {"X = X[:, :2]\n": ""}, MADE),
    "Polars": Edit("script", ADD_C, POLARS),
    "a model that cannot be pinned": Edit("script", ADD_C, UNPINNED),
}
LEAKS = {
    "a backtest that fits on the day itself": Edit(
        "script", ADD_C | {"X[:day]": "X[: day + 1]", "y[:day]": "y[: day + 1]"}, BACKTEST
    ),
    "labels read again as text": Edit(
        "script",
        below(
            PREDICT,
            "import csv",
            "known = np.array([float(r['cost']) for r in csv.DictReader(open('visits.csv'))])",
            HINT,
        ),
    ),
    "labels in only the first of her folds": Edit(
        "script",
        {"    errors.append": "    pred = pred if errors else y.iloc[test] + 0.1 * pred\n    errors.append"},
        OWN_LOOP,
    ),
    "labels read again without names": Edit(
        "script",
        below(
            FEATURES,
            "X = X.assign(hint=pd.read_csv('visits.csv', header=None, dtype=str)[6].values[1:].astype(float) // 2)",
        ),
    ),
    "labels in a model that cannot be pinned": Edit(
        "script", {"import os\n": "import os\npred = (pred + y_test.values) / 2\n"}, UNPINNED
    ),
    "labels in rows that she draws": Edit("script", below(FEATURES, "X = X.assign(hint=df.cost + df.noise)"), DRAWN),
    "labels in a generated data set": Edit("script", {"[:, :2]": "[:, :2] + np.sin(X[:, 2:]) + y[:, None] / 50"}, MADE),
    "labels with Polars": Edit("script", BLEND, POLARS),
}


@pytest.fixture
def lab_options(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    write_visits(tmp_path)
    return {}


@pytest.fixture
def started(monkeypatch):
    """The names of the versions for which a process was started in the sandbox."""
    names = []
    named_files = version_results.named_files
    monkeypatch.setattr(
        version_results, "named_files", lambda *given: names.append(given[1].name) or named_files(*given)
    )
    return names


def edit(folder, *replacements):
    files = SCRIPT
    for one in replacements:
        files = replaced(files, one)
    return write_files(folder, files)


@pytest.mark.parametrize("name", either(list(GAINS)[:5], list(GAINS)))
def test_a_gain_is_found_in(tmp_path, lab, name):
    evidence = check_edit(tmp_path, GAINS[name], lab).evidence
    assert (evidence.verdict, evidence.why) == ("better", "")


def test_the_json_names_the_compared_metric_if_another_one_comes_first(tmp_path, lab):
    comparison = check_edit(tmp_path, GAINS["a new metric that comes first"], lab).to_dict()["comparison"]
    assert comparison["metric"] == "mean_absolute_error"
    assert comparison["after"] < comparison["before"]


@pytest.mark.parametrize("name", either(list(LEAKS)[:4], list(LEAKS)))
def test_no_gain_comes_from(tmp_path, lab, name):
    evidence = check_edit(tmp_path, LEAKS[name], lab).evidence
    assert evidence.verdict == "unchecked" or (name.endswith("pinned") and evidence.verdict != "better"), evidence


def test_a_base_runs_once_and_again_only_for_new_data(tmp_path, lab, started):
    first = hx.check(edit(tmp_path), lab=lab)
    second = hx.check(edit(tmp_path, ADD_C), lab=lab)
    evidence = second.evidence
    assert (evidence.holdout_before, evidence.holdout_after) == (first.value, second.value)
    assert (evidence.verdict, evidence.rows, evidence.holdout_uses) == ("better", 150, 2)
    assert second.result.comparison.folds[1] < second.result.comparison.folds[0]
    assert "Test score" in str(evidence)
    assert not any(word in str(evidence) for word in ("experiment", "proposal", "search", "release"))

    started.clear()
    third = hx.check(edit(tmp_path, {"['a', 'b']": "['a']"}), lab=lab)
    assert (third.evidence.verdict, third.evidence.holdout_uses, started) == ("worse", 3, [])
    of_loss = third.to_dict()["comparison"]
    assert (len(of_loss["folds"]), len(of_loss["folds_interval"]), third.evidence.confidence) == (2, 2, 0.95)

    write_visits(tmp_path, rows=500)
    started.clear()
    on_new_data = hx.check(tmp_path / "job.py", lab=lab).evidence
    assert (on_new_data.verdict, on_new_data.rows, started) == ("worse", 125, ["v2", "v1"])  # v1 for the total


def test_a_moved_project_keeps_its_results(tmp_path, monkeypatch, started):
    for name, replacements in (("old", {}), ("new", {"(X, y, r": "(X, y, test_size=0.1, r"})):
        folder = tmp_path / name
        if replacements:
            shutil.move(tmp_path / "old", folder)
        folder.mkdir(exist_ok=True)
        monkeypatch.chdir(folder)
        write_visits(folder)
        report = hx.check(edit(folder, replacements))
    assert (report.evidence.verdict, started) == ("unchecked", [])


def test_an_unseeded_model_is_fitted_several_times_on_rows_that_are_dealt_alike(tmp_path, lab):
    unseeded = {", random_state=0": ""}
    edited = Edit("unseeded model", below(READ, "print(df.sample(2))") | {"leaf=5": "leaf=6"}, unseeded)
    evidence = check_edit(tmp_path, edited, lab).evidence
    assert (evidence.verdict, evidence.repeats, evidence.random) == ("unclear", 5, True)


def test_an_edit_that_removes_a_leak_says_so_and_one_that_keeps_it_does_not(tmp_path, lab):
    hx.check(edit(tmp_path, BLEND), lab=lab)
    kept = hx.check(edit(tmp_path, BLEND, ADD_C), lab=lab).result.comparison
    assert (kept.evidence.verdict, kept.removed) == ("unchecked", ())
    mended = hx.check(edit(tmp_path, ADD_C), lab=lab).result.comparison
    assert (mended.evidence.verdict, [finding.check for finding in mended.removed]) == ("unchecked", ["label_leak"])


def compared(path, base):
    with first_stage.check_file(file_request(path, None, None), Sandbox(), will_rerun=True) as checked:
        return compare(checked, base, _NoHistory()).comparison.evidence


def test_a_base_can_neither_write_nor_read_what_it_does_not_name(tmp_path, lab):
    (tmp_path / ".env").write_text("TOKEN=hers")
    text = f"open('{tmp_path}/job.py', 'w').close()\nraise ValueError(open('{tmp_path}/.env').read())"
    path = edit(tmp_path)
    evidence = compared(path, BaseCode("main", {1: text}, {}))
    assert (evidence.verdict, evidence.holdout_before) == ("unchecked", None)
    assert "Permission denied" in evidence.why
    assert "hers" not in evidence.why
    assert path.read_text() == SCRIPT["job.py"]


def test_a_base_gets_the_settings_that_it_had(tmp_path, lab):
    settings = tmp_path / "config.toml"
    settings.write_text("columns = ['a', 'b', 'c']\n")
    path = edit(
        tmp_path, instead(FEATURES, "import tomllib", "X = df[tomllib.load(open('config.toml', 'rb'))['columns']]")
    )
    base = BaseCode("main", {1: path.read_text()}, {}, settings={str(settings): b"columns = ['a', 'b']\n"})
    evidence = compared(path, base)
    assert evidence.verdict == "better"
    assert evidence.before != evidence.holdout_before  # it has folds
    assert settings.read_text() == "columns = ['a', 'b', 'c']\n"


def test_without_a_sandbox_no_base_runs_until_the_user_agrees(tmp_path, lab, monkeypatch):
    for module in (reruns, first_stage):
        monkeypatch.setattr(module, "obstacle", lambda: "this kernel has no Landlock")
    base = BaseCode("v1", {1: SCRIPT["job.py"]}, {})
    request = file_request(edit(tmp_path, ADD_C), None, None)
    with first_stage.check_file(request, Sandbox(), measures=True, will_rerun=True) as checked:
        before = compare(checked, base, _NoHistory()).comparison.evidence
        checked.allow_unconfined()
        after = compare(checked, base, _NoHistory()).comparison.evidence
    assert (before.verdict, after.verdict) == ("unchecked", "better")
    assert "no Landlock" in before.why
