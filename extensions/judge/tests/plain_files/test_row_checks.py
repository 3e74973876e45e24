"""Small files against what the checks of rows and labels find in their first run: mistakes and honest look-alikes."""

from typing import NamedTuple

import numpy as np
import pytest

import hexdag_lab as hx
from extensions.judge.tests.plain_files.first_runs import first_run
from extensions.judge.tests.plain_files.visits import (
    FIT,
    HEAD,
    MODEL,
    READ,
    SCORE,
    SPLIT,
    XY,
    user_score,
    visits,
    write_script,
)
from hexdag_lab.core.evidence.finding import failed, not_run, passed
from hexdag_lab.core.runs.sandbox import Sandbox
from hexdag_lab.judge.plain_files.facts.merging import merge
from hexdag_lab.judge.plain_files.judging.first_stage import check_file
from hexdag_lab.judge.plain_files.source.reading import file_request

pytestmark = pytest.mark.process

CHECKS = ("held_out", "overlap", "label_in_features", "label_leak", "filtered_by_label", "related_rows")
HERE = "  # here\n"
TREE = MODEL.replace("Ridge()", "Tree(random_state=0)")
SIDES = "X_train, y_train, X_test, y_test = train[FEATURES], train['cost'], test[FEATURES], test['cost']\n"
CLASSIFY = "score = LogisticRegression().fit(X_train, y_train).score(X_test, y_test)\n"
FOLDS = "score = cross_val_score(Tree(random_state=0), X, y, cv=KFold(shuffle=True, random_state=0)).mean()\n"
KINDS = READ + "df['kind'] = np.where(df.b + df.c > 0, 'high', 'low')\n"
BY_KIND = "X, y = df[FEATURES], df['kind']\n" + SPLIT
POLARS = "import polars as pl\ndf = pl.read_csv('visits.csv')\n"
STEPS = """from sklearn.compose import make_column_transformer
from sklearn.feature_selection import SelectKBest, f_regression
from sklearn.pipeline import make_pipeline
from sklearn.preprocessing import OneHotEncoder, StandardScaler, TargetEncoder
"""
WIDE = STEPS + READ + "X, y = np.sin(np.outer(df.c, range(1, 40))), df.cost\nstep = SelectKBest(f_regression, k=5)\n"
OWN_SELECTOR = """class Top:
    def fit(self, X, y):
        self.columns_ = list(X.corrwith(y).abs().nlargest(5).index)
    def transform(self, X):
        return X[self.columns_]
X, step = pd.DataFrame(X).add_prefix('wave'), Top()
"""
SAMPLER = """class Sampler:
    def fit_resample(self, X, y):
        rows = np.r_[: len(X), np.flatnonzero(y > 2)]
        return X.iloc[rows], y.iloc[rows]
"""
NETWORK = """class Network:
    def fit(self, x, y, **options):
        self.weights = np.linalg.lstsq(x, y, rcond=None)[0]
    def predict(self, x):
        return np.asarray(x) @ self.weights
    def evaluate(self, x, y):
        return [float(np.linalg.norm(np.asarray(x) @ self.weights - y))]
model = Network()
"""
OLS = """class Results:
    def __init__(self, weights):
        self.weights = weights
    def predict(self, exog):
        return exog @ self.weights
class OLS:
    predict = None
    def __init__(self, endog, exog):
        self.endog, self.exog = endog, exog
    def fit(self):
        return Results(np.linalg.lstsq(self.exog, self.endog, rcond=None)[0])
"""
TORCH = """class Tensor(np.ndarray):
    requires_grad = True
    def detach(self):
        return self
    cpu = detach
    def backward(self):
        pass
    backward.__module__ = 'torch'
class Module:
    named_parameters, training = None, True
    forward = None
    def __init__(self, forward):
        self.forward = forward
    def __call__(self, *inputs):
        return np.asarray(self.forward(*inputs)).view(Tensor)
net, loss = Module(lambda rows: rows @ [0.1, 1]), Module(lambda guess, truth: 0.0)
def fit(X, y):
    for start in 3 * list(range(0, len(X), 64)):
        guess = net(X.values[start : start + 64])  # here
        loss(guess, y.values[start : start + 64]).backward()
    net.training = False
"""
TORCH_SCORE = "mean_absolute_error(y_test, net(X_test.values))\n"


def here(line):
    return line.removesuffix("\n") + HERE


def twice(table):
    return table.iloc[[*range(300), *range(300)]]


def discrete(table):
    return table[["a", "b", "cost"]].round()


def by_patient(table):
    return table.assign(cost=table.cost + 5 * np.random.default_rng(1).normal(size=150)[table.patient])


def alike(table):
    """Three visits of each patient have the same features and cost, but another day."""
    first = table.groupby("patient").transform("first")
    return table.assign(a=first.a.round(1), b=first.b.round(1), cost=first.cost)


def wandering(table):
    return table.assign(cost=table.cost.sub(table.cost.mean()).cumsum())


class Mistake(NamedTuple):
    """A script whose line is marked, the same after its advice, and what is found."""

    text: str
    fixed: str
    check: str
    state: str = "failed"
    columns: tuple[str, ...] = ()
    table: object = None
    is_measured: bool = False  #: whether `honest_value` is the score of the fixed script


MISTAKES = {
    "no split": Mistake(
        READ + XY + here("model = Ridge().fit(X, y)") + "score = model.score(X, y)\n",
        READ + XY + SPLIT + MODEL,
        "held_out",
    ),
    "only the training rows": Mistake(
        READ + XY + SPLIT + FIT + here(SCORE.replace("_test", "_train")), READ + XY + SPLIT + MODEL, "held_out"
    ),
    "refitted on all rows, and scored": Mistake(
        READ + XY + SPLIT + MODEL + here("model.fit(X, y)") + SCORE,
        READ + XY + SPLIT + MODEL + "model.fit(X, y)\n",
        "held_out",
        is_measured=True,
    ),
    "a network on all rows": Mistake(
        NETWORK + READ + XY + SPLIT + here("model.fit(x=X.values, y=y.values)") + "model.evaluate(X_test, y_test)\n",
        NETWORK + READ + XY + SPLIT + "model.fit(x=X_train, y=y_train)\nmodel.evaluate(X_test, y_test)\n",
        "held_out",
    ),
    "a model that gets its rows when it is made": Mistake(
        OLS + READ + XY + SPLIT + here("model = OLS(y, X).fit()") + SCORE,
        OLS + READ + XY + SPLIT + "model = OLS(y_train, X_train).fit()\n" + SCORE,
        "held_out",
    ),
    "batches of all rows": Mistake(
        TORCH + READ + XY + SPLIT + "def main():\n    fit(X, y)\n    " + TORCH_SCORE + "main()\n",
        TORCH + READ + XY + SPLIT + "fit(X_train, y_train)\n" + TORCH_SCORE,
        "held_out",
    ),
    "two shuffles": Mistake(
        READ + "train = df.sample(frac=1).head(300)\n" + here("test = df.sample(frac=1).tail(200)") + SIDES + MODEL,
        READ + "train, test = train_test_split(df, random_state=0)\n" + SIDES + MODEL,
        "overlap",
    ),
    "two samples in Polars": Mistake(
        POLARS + "train = df.sample(400, seed=0)\n" + here("test = df.sample(200, seed=1)") + SIDES + MODEL,
        POLARS + "train, test = train_test_split(df, random_state=0)\n" + SIDES + MODEL,
        "overlap",
    ),
    "two samples with one precise column": Mistake(
        POLARS + "train = df.sample(400, seed=0)\n" + here("test = df.sample(200, seed=1)") + SIDES + MODEL,
        POLARS + "train, test = train_test_split(df, random_state=0)\n" + SIDES + MODEL,
        "overlap",
        table=lambda table: table[["a", "b", "cost"]].round({"b": 0}),
    ),
    "copies that a tree memorises": Mistake(
        READ + XY + here(SPLIT) + TREE, READ + "df = df.drop_duplicates()\n" + XY + SPLIT + TREE, "overlap", table=twice
    ),
    "copies in folds": Mistake(
        READ + XY + here(FOLDS), READ + "df = df.drop_duplicates()\n" + XY + FOLDS, "overlap", table=twice
    ),
    "copies that do not help": Mistake(
        READ + XY + here(SPLIT) + MODEL,
        READ + "df = df.drop_duplicates()\n" + XY + SPLIT + MODEL,
        "overlap",
        "warned",
        table=twice,
    ),
    "resampling": Mistake(
        SAMPLER + READ + XY + here("X, y = Sampler().fit_resample(X, y)") + SPLIT + TREE,
        SAMPLER + READ + XY + SPLIT + "X_train, y_train = Sampler().fit_resample(X_train, y_train)\n" + TREE,
        "overlap",
    ),
    "the label itself, scaled": Mistake(
        STEPS
        + READ
        + here("X, y = df[['a', 'b', 'cost']], df.cost")
        + "X = StandardScaler().fit_transform(X)\n"
        + SPLIT
        + MODEL,
        STEPS + READ + XY + "X = StandardScaler().fit_transform(X)\n" + SPLIT + MODEL,
        "label_in_features",
        columns=("cost",),
        is_measured=True,
    ),
    "a ratio with the label, in a function": Mistake(
        READ
        + "def add(df):\n"
        + here("    df['rate'] = df['cost'] / (5 + df.a)")
        + "add(df)\nFEATURES += ['rate']\n"
        + XY
        + SPLIT
        + MODEL,
        READ + XY + SPLIT + MODEL,
        "label_in_features",
        columns=("cost", "rate"),
        is_measured=True,
    ),
    "text labels and their code": Mistake(
        READ
        + "df['high'] = df.cost > 1\ny = df.high.map({True: 'yes', False: 'no'}).rename('kind')\n"
        + here("X = df[['a', 'high']]")
        + SPLIT
        + CLASSIFY,
        READ + "X, y = df[['a']], np.where(df.cost > 1, 'yes', 'no')\n" + SPLIT + CLASSIFY,
        "label_in_features",
        columns=("kind", "high"),
        is_measured=True,
    ),
    "the other dummies": Mistake(
        READ
        + "df = pd.get_dummies(df[['a']].assign(g=(df.patient % 3).astype(str)))\n"
        + here("X, y = df.iloc[:, :-1], df.iloc[:, -1]")
        + SPLIT
        + CLASSIFY,
        READ + "X, y = df[['a']], df.patient % 3 == 2\n" + SPLIT + CLASSIFY,
        "label_in_features",
        columns=("g_2", "g_0", "g_1"),
    ),
    "classes that are cut from a feature": Mistake(
        READ + "df['high'] = df.cost > 1\n" + here("X, y = df[['a', 'cost']], df.high") + SPLIT + CLASSIFY,
        READ + "X, y = df[['a']], df.cost > 1\n" + SPLIT + CLASSIFY,
        "label_in_features",
        columns=("high", "cost"),
    ),
    "one of several labels, in folds": Mistake(
        READ + here("X, y = df[['a', 'c']], df[['cost', 'c']]") + FOLDS,
        READ + "X, y = df[['a']], df[['cost', 'c']]\n" + FOLDS,
        "label_in_features",
        columns=("c",),
    ),
    "her own selector, which joins by the index and returns nothing": Mistake(
        WIDE + OWN_SELECTOR + here("step.fit(X, y)") + "X = step.transform(X)\n" + SPLIT + MODEL,
        WIDE
        + OWN_SELECTOR
        + SPLIT
        + "step.fit(X_train, y_train)\nX_train, X_test = step.transform(X_train), step.transform(X_test)\n"
        + MODEL,
        "label_leak",
        columns=("cost",),
        is_measured=True,
    ),
    "a selector": Mistake(
        WIDE + here("X = step.fit_transform(X, y)") + SPLIT + MODEL,
        WIDE + SPLIT + "X_train = step.fit_transform(X_train, y_train)\nX_test = step.transform(X_test)\n" + MODEL,
        "label_leak",
        columns=("cost",),
        is_measured=True,
    ),
    "an encoder above folds": Mistake(
        STEPS + READ + "X, y = df[['patient']], df.cost\n" + here("X = TargetEncoder().fit(X, y).transform(X)") + FOLDS,
        STEPS + READ + "cross_val_score(make_pipeline(TargetEncoder(), Ridge()), df[['patient']], df.cost)\n",
        "label_leak",
        columns=("cost",),
    ),
    "means by group": Mistake(
        READ + here("df['a'] = df.groupby('patient').cost.transform('mean')") + XY + SPLIT + MODEL,
        READ + "train, test = train_test_split(df, random_state=0)\nmeans = train.groupby('patient').cost.mean()\n"
        "train['a'] = train.patient.map(means)\ntest['a'] = test.patient.map(means).fillna(0)\n" + SIDES + MODEL,
        "label_leak",
        columns=("a", "cost"),
    ),
    "means by group, and a logarithm": Mistake(
        READ
        + here("df['a'] = df.groupby('patient').cost.transform('mean')")
        + "X, y = df[FEATURES], np.log(df.cost + 9)\n"
        + SPLIT
        + MODEL,
        READ + "X, y = df[FEATURES], np.log(df.cost + 9)\n" + SPLIT + MODEL,
        "label_leak",
        columns=("a", "cost"),
    ),
    "means by group of a table of which she keeps a part": Mistake(
        READ
        + here("df['a'] = df.groupby('patient').cost.transform('mean')")
        + "X, y = df[FEATURES][:500], df.cost[:500]\n"
        + SPLIT
        + MODEL,
        READ + "X, y = df[FEATURES][:500], df.cost[:500]\n" + SPLIT + MODEL,
        "label_leak",
        columns=("a", "cost"),
    ),
    "a rolling mean without a shift": Mistake(
        READ + here("df['a'] = df.cost.rolling(4).mean()") + "df = df.dropna()\n" + XY + SPLIT + MODEL,
        READ + "df['a'] = df.cost.rolling(4).mean().shift()\ndf = df.dropna()\n" + XY + SPLIT + MODEL,
        "label_in_features",
        columns=("cost", "a"),
    ),
    "outliers": Mistake(
        READ + here("df = df[df.cost < 5]") + XY + SPLIT + MODEL,
        READ + XY + SPLIT + "X_train, y_train = X_train[y_train < 5], y_train[y_train < 5]\n" + MODEL,
        "filtered_by_label",
        "warned",
        ("cost",),
    ),
    "outliers by a query, and a logarithm": Mistake(
        READ
        + "limit = 5\n"
        + here("df = df.query('cost < @limit')")
        + "X, y = df[FEATURES], np.log(df.cost + 9)\n"
        + SPLIT
        + MODEL,
        READ + XY + SPLIT + MODEL,
        "filtered_by_label",
        "warned",
        ("cost",),
    ),
    "outliers in Polars": Mistake(
        POLARS + here("df = df.filter(pl.col('cost') < 5)") + XY + FOLDS,
        POLARS + XY + FOLDS,
        "filtered_by_label",
        "warned",
        ("cost",),
    ),
    "rows that are unusual for their class": Mistake(
        KINDS + here("df = df.drop(df[(df.kind == 'low') & (df.b > 0.5)].index)") + BY_KIND + CLASSIFY,
        KINDS
        + BY_KIND
        + "keep = (y_train == 'high') | (X_train.b <= 0.5)\nX_train, y_train = X_train[keep], y_train[keep]\n"
        + CLASSIFY,
        "filtered_by_label",
        "warned",
        ("kind",),
    ),
    "patients on both sides": Mistake(
        READ + XY + here(SPLIT) + MODEL,
        READ
        + "train, test = (df.iloc[rows] for rows in next(GroupShuffleSplit().split(df, groups=df.patient)))\n"
        + SIDES
        + MODEL,
        "related_rows",
        "warned",
        ("patient",),
        by_patient,
    ),
    "a shuffled forecast": Mistake(
        READ + XY + here(SPLIT) + MODEL,
        READ + XY + SPLIT.replace("random_state=0", "shuffle=False") + MODEL,
        "related_rows",
        "warned",
        ("day",),
        wandering,
    ),
}

HONEST = {
    "a training score beside the test score, and a refit": (
        READ + XY + SPLIT + MODEL + "model.score(X_train, y_train)\nmodel.fit(X, y).score(X, y)\n",
        None,
    ),
    "few discrete values": (READ + XY + SPLIT + TREE, discrete),
    "few discrete values in two files": (
        "train, test = pd.read_csv('train.csv'), pd.read_csv('test.csv')\n" + SIDES + TREE,
        discrete,
    ),
    "rows that are alike in the columns that she keeps": (
        READ
        + "df = df[['a', 'b', 'cost']]\n"
        + XY
        + "X_train, y_train, X_test, y_test = X[:450], y[:450], X[450:], y[450:]\n"
        + TREE,
        lambda table: alike(table).drop(columns="patient"),
    ),
    "a model that is saved and loaded, and a blend": (
        READ + XY + SPLIT + FIT + "import pickle\nmodel = pickle.loads(pickle.dumps(model))\n"
        "mean_absolute_error(y_test, model.predict(X_test) + X_test.a**2)\n",
        None,
    ),
    "a random mask": (
        READ + "mask = np.random.rand(600) < 0.8\ntrain, test = df[mask], df[~mask]\n" + SIDES + MODEL,
        None,
    ),
    "a strong predictor": (READ + XY + SPLIT + MODEL, lambda table: table.assign(a=table.cost + table.c / 100)),
    "a pipeline that drops the label": (
        STEPS
        + READ
        + "X, y = df, df.cost\n"
        + SPLIT
        + MODEL.replace("Ridge()", "make_pipeline(make_column_transformer(('passthrough', FEATURES)), Ridge())"),
        None,
    ),
    "tomorrow's value from today's": (
        READ
        + "df['a'] = df['cost'] / 2\nX, y = df[FEATURES][:-1], df['cost'].shift(-1)[:-1]\n"
        + SPLIT.replace("random_state=0", "shuffle=False")
        + MODEL,
        None,
    ),
    "a scaler that gets labels, and a selector that she only looks at": (
        WIDE + "print(step.fit(X, y).scores_)\nX = StandardScaler().fit_transform(X, y)\n" + SPLIT + MODEL,
        None,
    ),
    "a selector on the training rows, which she then cross-validates": (
        WIDE
        + SPLIT
        + "X_train, X_test = step.fit_transform(X_train, y_train), step.transform(X_test)\n"
        + FOLDS.replace("score =", "validated =").replace(" X, y,", " X_train, y_train,")
        + "model = Tree(random_state=0).fit(X_train, y_train)\nscore = model.score(X_test, y_test)\n",
        None,
    ),
    "missing labels, and a filter by a feature": (
        READ + "df = df[df.cost.notna()]\ndf = df[df.a < 2]\ncheap = df[df.cost < 5]\n" + XY + SPLIT + MODEL,
        lambda table: table.assign(cost=table.cost.where(table.index % 9 > 0)),
    ),
    "classes, with filters by a feature, by a patient and by chance": (
        KINDS
        + "df = df[df.b < 1.5]\ndf = df[df.patient != 70]\ndf = df[np.random.default_rng(0).random(len(df)) < 0.9]\n"
        + BY_KIND
        + CLASSIFY,
        None,
    ),
    "sparse rows": (
        STEPS + READ + "X, y = OneHotEncoder().fit_transform(df[FEATURES].round()), df.cost > 1\n" + SPLIT + CLASSIFY,
        None,
    ),
    "an array that she overwrites, in a long loop": (
        READ
        + "X, y = df[FEATURES].to_numpy().copy(), df.cost.to_numpy()\n"
        + SPLIT
        + "model = Ridge()\nmodel.fit(X, y)\n"
        "for _ in range(70):\n    model.fit(X_train, y_train)\n    " + SCORE + "X_train[:150] = X_test\n",
        None,
    ),
    "out of fold, after a fit on all rows": (
        READ
        + XY
        + "model = Ridge().fit(X, y)\nmodel.predict(X)\nmean_absolute_error(y, cross_val_predict(model, X, y))\n",
        None,
    ),
}


def script(folder, text, table=None):
    return write_script(folder, text, None if table is None else table(visits()))


def our_findings(result):
    return [finding for finding in result.findings if finding.check in CHECKS]


def assert_all_pass(result):
    assert [(finding.check, finding.state) for finding in our_findings(result)] == [(name, "passed") for name in CHECKS]


@pytest.mark.slow
@pytest.mark.parametrize("mistake", MISTAKES.values(), ids=MISTAKES)
def test_a_mistake_is_found_at_its_line_and_is_gone_after_its_advice(tmp_path, mistake):
    result = first_run(script(tmp_path, mistake.text, mistake.table))
    [found] = [finding for finding in our_findings(result) if finding.is_problem]
    line = (HEAD + mistake.text).partition(HERE)[0].count("\n") + 1
    assert (found.check, found.state, found.line, found.columns) == (
        mistake.check,
        mistake.state,
        line,
        mistake.columns,
    )
    assert not [finding for finding in our_findings(result) if "crashed" in finding.text]

    fixed = first_run(script(tmp_path, mistake.fixed, mistake.table))
    assert_all_pass(fixed)
    if mistake.is_measured:
        assert found.honest_value == pytest.approx(fixed.score.value)


@pytest.mark.slow
@pytest.mark.parametrize(("text", "table"), HONEST.values(), ids=HONEST)
def test_an_honest_file_passes_each_check(tmp_path, text, table):
    assert_all_pass(first_run(script(tmp_path, text, table)))


@pytest.mark.slow
@pytest.mark.parametrize(
    ("feature", "state"),
    [
        ("df['a'] = df.groupby('patient').shift(1)['cost']", "passed"),
        ("previous = df.shift(1)\ndf['a'] = previous.cost + df.c", "passed"),
        ("df = df.assign(lag=df.cost.shift(1))\ndf['a'] = df['cost'] + df.c", "failed"),
    ],
)
def test_the_label_of_a_shifted_table_is_a_lag(tmp_path, feature, state):
    result = first_run(script(tmp_path, f"{READ}{feature}\ndf = df.dropna()\n{XY}{SPLIT}{MODEL}"))
    assert [finding.state for finding in result.findings if finding.check == "label_in_features"] == [state]


@pytest.mark.slow
@pytest.mark.parametrize(
    ("tables", "state"),
    [
        ("X, y = df[FEATURES].shift(1)[1:], df['cost'][1:]", "passed"),
        ("X = df[FEATURES].shift(1)\nX = X.dropna()\ny = df['cost'][1:]", "passed"),
        ("df = df.shift(1).dropna()\nX, y = df[FEATURES], df['cost']", "failed"),
    ],
)
def test_features_that_are_all_shifted_may_be_made_of_the_label(tmp_path, tables, state):
    result = first_run(script(tmp_path, f"{READ}df['a'] = df.cost / 2 + df.c\n{tables}\n{SPLIT}{MODEL}"))
    assert [finding.state for finding in result.findings if finding.check == "label_in_features"] == [state]


@pytest.mark.slow
def test_a_step_with_the_test_labels_that_cannot_be_fitted_again_does_not_pass(tmp_path):
    once = OWN_SELECTOR.replace("        self.columns_ =", "        FITS.pop()\n        self.columns_ =")
    text = f"{WIDE}FITS = [1]\n{once}step.fit(X, y)\nX = step.transform(X)\n{SPLIT}{MODEL}"
    [found] = [finding for finding in first_run(script(tmp_path, text)).findings if finding.check == "label_leak"]
    assert found.state == "not_run"
    assert "`step.fit(X, y)` gets the test labels" in found.text


def test_without_a_score_no_check_claims_to_have_passed(tmp_path):
    findings = our_findings(first_run(script(tmp_path, READ + XY + SPLIT + FIT)))
    assert [(finding.check, finding.state, bool(finding.fix)) for finding in findings] == [
        (name, "not_run", True) for name in CHECKS
    ]


@pytest.mark.slow
def test_a_formula_without_a_model_is_checked_as_far_as_its_split_tells(tmp_path):
    text = READ + XY + SPLIT + "mean_absolute_error(y_test, X_test.b)\n"
    states = {finding.check: finding.state for finding in our_findings(first_run(script(tmp_path, text, twice)))}
    assert (states["held_out"], states["label_in_features"], states["overlap"]) == ("not_run", "not_run", "warned")


@pytest.mark.slow
def test_overlap_is_worth_the_score_of_the_rows_that_are_no_copies(tmp_path):
    text = READ + "train, test = df[:400], df[300:]\n" + SIDES + TREE
    [found] = [finding for finding in first_run(script(tmp_path, text)).findings if finding.state == "failed"]
    assert found.honest_value == pytest.approx(user_score(script(tmp_path, text.replace("300:", "400:"))))


@pytest.mark.slow
def test_resampling_gets_a_hint_with_its_call_and_the_split(tmp_path):
    hints = first_run(script(tmp_path, MISTAKES["resampling"].text)).hints
    [hint] = [hint for hint in hints if hint.kind == "resample_below_split"]
    assert [site.line for site in hint.sites] == [hint.finding.line, hint.finding.line + 1]


@pytest.mark.slow
def test_a_mistake_in_another_score_leaves_the_main_one_sound(tmp_path):
    side_score = "cross_val_score(Ridge(), df[['a', 'cost']], y)\n"
    result = first_run(script(tmp_path, READ + XY + side_score + SPLIT + MODEL))
    [found] = [finding for finding in result.findings if finding.state == "failed"]
    assert (found.check, found.weakens_evidence) == ("label_in_features", False)


@pytest.mark.slow
def test_a_refusal_names_the_mistake_that_causes_it(tmp_path):
    request = file_request(script(tmp_path, MISTAKES["two shuffles"].text), None, None)
    with check_file(request, Sandbox()) as checked, pytest.raises(hx.Refused, match="overlap"):
        checked.planned()


def test_the_runs_with_hidden_labels_tell_no_mistake_twice():
    twin = failed("label_in_features", "Rate is made of cost").about("cost", "rate")
    leak = failed("label_leak", "A step uses the test labels")
    clean = passed("label_leak", "No selector")
    assert merge([twin, clean], [leak]) == [twin, clean]
    assert merge([clean], [leak]) == [leak]
    assert merge([leak], [not_run("label_leak", "No table")]) == [leak]
    assert [finding.state for finding in merge([clean], [not_run("label_leak", "No table")])] == ["not_run"]


@pytest.mark.slow
@pytest.mark.parametrize("features", ["df[FEATURES]", "df[FEATURES].to_numpy()"])
def test_a_step_that_is_fitted_anew_on_the_test_rows_does_not_let_copies_pass(tmp_path, features):
    copies = f"df = pd.concat([df, df[:300]])\nX, y = {features}, df.cost.to_numpy()\n"
    refit = "X_train, X_test = StandardScaler().fit_transform(X_train), StandardScaler().fit_transform(X_test)\n"
    result = first_run(script(tmp_path, STEPS + READ + copies + SPLIT + refit + TREE))
    (finding,) = (one for one in result.findings if one.check == "overlap")
    assert finding.is_problem
