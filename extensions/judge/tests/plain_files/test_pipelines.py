"""Everything between the table and the score may change, and no leak comes of it."""

import pickle

import numpy as np
import pytest

import hexdag_lab as hx
from extensions.judge.tests.plain_files.evaluations import FOLDS, GIVEN, GROUPS, NO_TABLE, SIDES
from extensions.judge.tests.plain_files.pipelines import WITH_C, approve, edit, open_study, why_unchecked
from extensions.judge.tests.plain_files.visits import (
    FIT,
    MODEL,
    READ,
    SCORE,
    SPLIT,
    XY,
    prepare,
    user_score,
    visits,
    write_script,
)
from tests.depth import either
from tests.worker.sandbox.confined import MARKS

pytestmark = [pytest.mark.slow, *MARKS]


@pytest.fixture(scope="module")
def shared_lab():
    with hx.Lab(pool="inline", store="memory://", owner="dana") as lab:
        yield lab


STEPS = f"""from sklearn.linear_model import Ridge
from sklearn.model_selection import train_test_split

POWER = 1

def gap(truth, guess):
    return (abs(truth - guess) ** POWER).mean()

def train(X, y):
    {SPLIT}    {FIT}    return gap(y_test, model.predict(X_test))
"""


def test_a_constant_and_a_module_change_together_but_rows_split_and_metric_stay(shared_lab, tmp_path):
    (tmp_path / "steps.py").write_text(STEPS)
    table = visits()
    table["tax"] = (table.cost / 5).round(1)
    path = write_script(tmp_path, f"import steps\n{READ}{XY}score = steps.train(X, y)\n", table)
    study = open_study(shared_lab, path)
    assert (list(study.cells), study.files) == ([8, 11, 12], {"steps.py": STEPS})
    roles = {column.name: column.role for column in study.plan.columns}
    assert [roles[name] for name in ("a", "c", "tax", "cost")] == ["used", "unused", "hidden", "label"]
    assert "(450, 6)" in study.inspect("table.shape").text
    refused = {
        (XY, "df = df[df.a < 1]\n" + XY): "keep all rows",
        (XY, "df = df.sort_values('a')\n" + XY): "in their order",
        (XY, "import polars\npolars.read_csv('visits.csv')\n" + XY): "sandbox",
        ("random_state=0", "random_state=1"): "the split may not change",
        ("y_test", "truth"): "keep `gap(y_test, …)`",
        (".mean()", ".min()"): "gap() may not change",
        ("POWER = 1", "POWER = 2"): "gap is the metric",
        ("POWER = 1", "import no_such"): "steps.py, line 4: ModuleNotFoundError",
    }
    for change, said in refused.items():
        assert said in edit(study, *change).error
    assert "uses tax, which is hidden" in why_unchecked(study, "'b']", "'b', 'tax']")
    assert "test labels" in why_unchecked(study, XY, "df['a'] = df.groupby('patient').cost.transform('mean')\n" + XY)
    evidence = approve(study, *WITH_C, "    X_train, X_test,", "    X = X.assign(a=X.a**2)\n    X_train, X_test,")
    assert evidence.new_columns == ("c",)
    assert user_score(path) == pytest.approx(evidence.holdout_after)


def test_a_column_that_tells_the_label_can_be_allowed_and_what_is_stored_has_no_test_label(tmp_path):
    table = visits()
    table["tax"] = (table.cost / 5).round(1)
    path = write_script(tmp_path, READ + XY + SPLIT + MODEL, table)
    for allowed, same in (((), ["a"]), (("tax",), ["a", "tax"])):
        plan, _, _, inputs, _ = prepare(path, allow_columns=allowed)
        assert ("--allow-column tax" in plan.text("terminal")) == (not allowed)
        [read] = inputs["program"].starts[0].reads.values()
        stored, test = read.value.load(), inputs["test_rows"].fits[0].deal.scored
        assert [name for name in ("a", "tax", "cost") if (stored[name] == table[name])[test].mean() > 0.5] == same
        assert table.cost.to_numpy().tobytes() not in pickle.dumps([inputs[name] for name in ("program", "folds")])


def test_a_column_that_tells_the_label_with_another_is_a_possible_leak_until_the_user_hides_it(shared_lab, tmp_path):
    table = visits()
    table["balance"] = 100 * table.cost.std() * table.b - table.cost
    path = write_script(tmp_path, READ + XY + SPLIT + MODEL.replace("Ridge()", "Ridge(1e-9)"), table)
    study = open_study(shared_lab, path)
    evidence = study.propose(edit(study, "'b']", "'b', 'balance']")).evidence
    assert "Possible leak: over half of the error is gone with balance" in "".join(evidence.lines())
    with pytest.raises(hx.Refused, match="again=True"):
        open_study(shared_lab, path, hide_columns=["balance"])
    study = open_study(shared_lab, path, hide_columns=["balance"], again=True)
    assert "Hidden with the labels, as you asked: balance" in study.plan.notes
    repeated = study.experiment("e1").wait(60)
    assert repeated.gain < 0
    assert study.propose(repeated).evidence.verdict == "unchecked"


def test_only_an_unused_column_of_the_table_can_be_hidden(shared_lab, tmp_path):
    path = write_script(tmp_path, READ + XY + SPLIT + MODEL)
    for name, said in (("a", "your own code uses the column a"), ("C", "no column 'C' to hide; choose from")):
        with pytest.raises(hx.Refused, match=said):
            open_study(shared_lab, path, hide_columns=name)
    with pytest.raises(ValueError, match="both allowed and hidden"):
        open_study(shared_lab, path, hide_columns=["c"], allow_columns=["c"])


def test_an_experiment_that_changes_nothing_above_the_split_starts_there(shared_lab, tmp_path):
    slow = "import time\ndf['a'] = print('above') or time.sleep(0.2) or df.a\n"
    path = write_script(tmp_path, READ + slow + XY + SPLIT + MODEL)
    study = open_study(shared_lab, path)
    tree = ("Ridge()", "Tree(random_state=0)")
    below, above = edit(study, *tree), edit(study, *tree, "df.a", "df.a * 1")
    assert ("above" in below.output, "above" in above.output) == (False, True)
    assert below.score == above.score
    assert edit(study, FIT, "print(len(df))\n" + FIT).score == study.baseline.score


def test_a_forecast_may_use_the_lags_but_not_those_of_tomorrow(shared_lab, tmp_path):
    lags = "def lagged(df):\n    return df.assign(b=df.cost.shift(1)).dropna()\ndf = lagged(df)\n"
    path = write_script(tmp_path, f"{READ}{lags}train, test = df[:-240], df[-240:]\n{SIDES}{MODEL}")
    study = open_study(shared_lab, path)
    assert (study.plan.table, study.plan.doubts) == ("pd.read_csv('visits.csv')", ())
    assert "future" in why_unchecked(study, "train, test =", "df['a'] = df.b.shift(-1).fillna(0)\ntrain, test =")
    evidence = approve(study, *WITH_C, "train, test =", "df['a'] **= 2\ntrain, test =")
    assert "in this period" in str(evidence)
    assert user_score(path) == pytest.approx(evidence.holdout_after)


KINDS = {
    "ids": (READ + XY + GROUPS["ids"], "X, y"),
    "given": (GIVEN + SIDES + MODEL, "X_test, y_test"),
    "a loop": (READ + XY + FOLDS["a loop"], "X, y"),
    "no table": (NO_TABLE["a function"], "X, y"),
}


@pytest.mark.parametrize("kind", either(["a loop", "no table"], list(KINDS)))
def test_each_kind_of_split_reaches_a_pull_but_not_by_fitting_on_the_scored_rows(shared_lab, tmp_path, kind):
    text, scored = KINDS[kind]
    path = write_script(tmp_path, text, visits().drop(columns="day").assign(cost=lambda rows: rows.a**2 + rows.b))
    study = open_study(shared_lab, path)
    assert "test labels" in why_unchecked(study, "fit(X_train, y_train)", f"fit({scored})")
    evidence = approve(study, "Ridge()", "Tree(random_state=0)")
    path.write_text(path.read_text().replace("np.mean(errors)", "errors[-1]"))
    assert user_score(path) == pytest.approx(evidence.holdout_after)


def test_the_model_of_a_cross_validation_may_change_but_not_its_folds(shared_lab, tmp_path):
    path = write_script(tmp_path, READ + XY + GROUPS["a call"])
    study = open_study(shared_lab, path)
    assert "the split may not change" in edit(study, "GroupKFold(5)", "KFold(5)").error
    assert "other rows" in why_unchecked(study, *WITH_C, "df.patient", "df.index")
    evidence = approve(study, *WITH_C, "Ridge()", "Tree(random_state=0)")
    assert evidence.groups == 30
    path.write_text(path.read_text().replace(".mean()", "[-1]"))
    assert user_score(path) == pytest.approx(evidence.holdout_after)


BY_TIME = SPLIT.replace("random_state=0", "shuffle=False")
ENCODING = "df['a'] = df.groupby('patient').cost.transform('mean')\n"
LEAKS = {
    "an encoding": (ENCODING + XY + SPLIT, 10),
    "in a function": (f"def encode(df):\n    {ENCODING}    return df\ndf = encode(df)\n{XY}{SPLIT}", 11),
    "an imputation": ("df['high'] = df.cost > 1\ndf.loc[df.high & (df.c > 0), 'a'] = 9\n" + XY + SPLIT, 11),
    "a selection": (
        "from sklearn.feature_selection import SelectKBest, f_regression\ny = df.cost\n"
        "X = SelectKBest(f_regression, k=20).fit_transform(np.sin(np.outer(df.patient, range(1, 200))), y)\n" + SPLIT,
        12,
    ),
    "resampling": ("df = df.sample(900, replace=True, random_state=0)\n" + XY + SPLIT, 10),
    "a mean with today": (
        "df['b'] = df.cost.shift(1).fillna(0)\ndf['a'] = df.cost.rolling(3, min_periods=1).mean()\n" + XY + BY_TIME,
        11,
    ),
}


@pytest.mark.parametrize(("text", "line"), LEAKS.values(), ids=LEAKS)
def test_the_files_own_leak_is_named_and_the_study_starts_at_the_split(tmp_path, text, line):
    plan, _, _, inputs, _ = prepare(write_script(tmp_path, READ + text + MODEL), folds=1)
    [leak] = [finding for finding in plan.findings if finding.state == "failed"]
    assert (leak.file, leak.cell, leak.line) == (plan.file, None, line)
    check = "overlap" if "sample" in text else "label_in_features" if "rolling" in text else "label_leak"
    assert (leak.check, leak.honest_value is None) == (check, False)
    assert (plan.table, inputs["leaks"].own_leak) == ("", str(leak))


def test_a_leak_below_the_split_is_named_too_and_its_fix_works(tmp_path):
    def script(rows):
        encoding = f"means = {rows}.groupby('patient').cost.mean()\n"
        encoding += "train['a'] = test['a'] = patient.map(means).fillna(0)\n"
        split = "patient = df.patient\ntrain, test = train_test_split(df, random_state=0)\n"
        return write_script(tmp_path, READ + split + encoding + SIDES + MODEL)

    [doubt] = prepare(script("df"), folds=1).plan.doubts
    assert ", line 12)" in doubt
    assert doubt.endswith("Let that step use only the labels of the training rows.")
    with pytest.raises(hx.Refused, match=r"line 12 \(.* uses the test labels.*only the labels of the training rows"):
        prepare(script("test"), folds=1)
    assert prepare(script("train"), folds=1).plan.doubts == ()


def test_a_leak_leaves_the_verdict_unchecked_until_the_user_moves_it_below_the_split(shared_lab, tmp_path):
    study = open_study(shared_lab, write_script(tmp_path, READ + ENCODING + XY + SPLIT + MODEL))
    assert "line 10" in "".join(study.warnings)
    assert "Move that step below the split" in why_unchecked(study, "Ridge()", "Ridge(9)")
    moved = (
        "df['a'] = df.patient.map(y_train.groupby(df.patient).mean()).fillna(0)\nX_train['a'] = X_test['a'] = df.a\n"
    )
    assert prepare(write_script(tmp_path, READ + XY + SPLIT + moved + FIT + SCORE), folds=1).plan.doubts == ()


def test_code_above_a_database_that_the_user_fills_may_not_change_since_its_query_is_replayed(tmp_path):
    fill = "import sqlite3\ndf['a'] *= 2\ndf.to_sql('t', sqlite3.connect('new.db'))\n"
    query = "df = pd.read_sql('select * from t', sqlite3.connect('new.db'))\n"
    plan, texts, _, _, _ = prepare(write_script(tmp_path, READ + fill + query + XY + SPLIT + MODEL), folds=1)
    assert (plan.table[:11], list(texts)) == ("pd.read_sql", [8, 14, 16])


def test_a_read_whose_labels_cannot_be_hidden_is_not_replayed(tmp_path):
    arrow = "import pyarrow.csv\nraw = pyarrow.csv.read_csv('visits.csv')\n"
    [start] = prepare(write_script(tmp_path, arrow + READ + XY + SPLIT + MODEL), folds=1).inputs["program"].starts[:1]
    assert [read.text for read in start.reads.values()] == ["pd.read_csv('visits.csv')"]


def test_the_row_number_of_a_sorted_table_is_no_gain_but_codes_in_the_order_of_the_rows_do_no_harm(
    shared_lab, tmp_path
):
    study = open_study(shared_lab, write_script(tmp_path, READ + XY + SPLIT + MODEL, visits().sort_values("cost")))
    assert "row number" in why_unchecked(study, XY, "df['a'] = df.index\n" + XY)
    approve(study, "'b']", "'b', 'c', 'code']", XY, "df['code'] = pd.factorize(df.patient)[0] % 3\n" + XY)


def test_the_user_can_let_only_a_module_change(shared_lab, tmp_path):
    (tmp_path / "steps.py").write_text(STEPS)
    path = write_script(tmp_path, f"import steps\n{READ}{XY}score = steps.train(X, y)\n")
    study = open_study(shared_lab, path, may_change=["steps.py"])
    assert (study.cells, list(study.files)) == ({}, ["steps.py"])
    evidence = approve(study, "    X_train, X_test,", "    X = X.assign(a=X.a**2)\n    X_train, X_test,")
    assert (evidence.outdated, user_score(path)) == ("", pytest.approx(evidence.holdout_after))


def test_among_2000_columns_the_label_under_another_name_is_hidden(tmp_path):
    import pandas as pd

    noise = pd.DataFrame(np.random.default_rng(1).normal(size=(200, 2000)).round(2)).add_prefix("n")
    table = visits()[:200].assign(cents=lambda rows: 100 * rows.cost).join(noise)
    path = write_script(tmp_path, READ + XY + SPLIT + MODEL)
    table.to_csv(tmp_path / "visits.csv", index=False)
    columns = prepare(path, folds=1).plan.columns
    assert [column.name for column in columns if column.role != "unused"] == ["a", "b", "cost", "cents"]


@pytest.mark.parametrize(
    ("rows", "text", "said"),
    [
        (30, SPLIT + MODEL, "Only 8 test rows"),
        (600, GROUPS["a call"].replace("df.patient", "df.index"), "only one row"),
    ],
)
def test_few_rows_and_groups_of_one_get_a_warning(tmp_path, rows, text, said):
    plan = prepare(write_script(tmp_path, READ + XY + text, visits()[:rows]), folds=1).plan
    assert any(said in finding.text for finding in plan.findings if finding.state == "warned")


def test_a_tracker_hears_of_the_first_run_only(tmp_path, monkeypatch):
    (library := tmp_path / "site-packages").mkdir()
    (library / "mlflow.py").write_text("def log_metric(name, value):\n    open('visits.csv').close()\n")
    monkeypatch.syspath_prepend(library)
    tracked = f"for _ in 'a':\n    {FIT}    mlflow.log_metric('rows', len(X_train))\n    {SCORE}"
    text = f"import sys\nsys.path.append({str(library)!r})\nimport mlflow\n{READ}{XY}{SPLIT}{tracked}"
    assert prepare(write_script(tmp_path, text), folds=1).inputs["program"].program.excused == set()


def test_neither_the_level_of_the_test_groups_nor_their_place_in_the_table_is_a_gain(shared_lab, tmp_path):
    table = visits()
    table["cost"] += 5 * np.random.default_rng(1).normal(size=150)[table.patient]
    table = table.iloc[table.groupby("patient").cost.transform("mean").argsort()]
    study = open_study(shared_lab, write_script(tmp_path, READ + XY + GROUPS["a pair"], table))
    assert "test labels" in why_unchecked(study, FIT, FIT + "model.intercept_ = y_test.mean()\n")
    assert "row number" in why_unchecked(study, XY, "df['a'] = df.index\n" + XY)


def test_a_month_does_not_tell_a_later_label_but_a_late_date_and_a_duration_do(tmp_path):
    table = visits()
    table["visit_month"] = table.index // 10 % 12
    table["cost"] += 3 * table.visit_month
    table["paid_date"] = table.day.where(table.cost > 17)
    table["delivery_time"] = (table.cost * 10 + table.c * 9).round().astype(int)
    plan = prepare(write_script(tmp_path, READ + XY + BY_TIME + MODEL, table), folds=1).plan
    assert [column.name for column in plan.columns if column.role == "hidden"] == ["paid_date", "delivery_time"]


def test_an_id_that_tells_the_label_on_both_sides_gets_only_a_warning(tmp_path):
    table = visits()
    table["cost"] += 5 * np.random.default_rng(1).normal(size=150)[table.patient]
    findings = prepare(write_script(tmp_path, READ + XY + SPLIT + MODEL, table), folds=1).plan.findings
    [question] = [finding for finding in findings if finding.check == "related_rows"]
    assert (question.state, question.columns, question.weakens_evidence) == ("warned", ("patient",), False)


def test_what_fails_only_in_the_sandbox_is_not_blamed_on_the_change(shared_lab, tmp_path):
    later = f"import sqlite3\nsqlite3.connect('{tmp_path}/visits.db').execute('select count(*) from visits')\n"
    study = open_study(shared_lab, write_script(tmp_path, f"{READ}{XY}{SPLIT}{MODEL}\n# %%\n{later}"))
    evidence = str(approve(study, *WITH_C))
    assert "cannot run in the sandbox is not checked: OperationalError (job.py, line 17)" in evidence
    assert "With this change" not in evidence


def test_a_setting_that_ends_the_run_above_the_score_is_blamed_on_the_change(shared_lab, tmp_path):
    aside = "from sklearn.preprocessing import StandardScaler\nfirst = StandardScaler().fit_transform(X)[:, 0]\n"
    study = open_study(shared_lab, write_script(tmp_path, READ + XY + aside + SPLIT + MODEL))
    setting = "import sklearn\nsklearn.set_config(transform_output='pandas')\n"
    why = why_unchecked(study, *WITH_C, XY, setting + XY)
    assert "With this change, your file fails above its score: InvalidIndexError (job.py, line 14)" in why
