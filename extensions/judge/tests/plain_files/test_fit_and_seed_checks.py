"""Mistakes with transformers and seeds, and their honest look-alikes, against what the first run alone shows."""

import json
from functools import partial

import numpy as np
import pandas as pd
import pytest

from extensions.judge.tests.plain_files.samples import notebook_text
from hexdag_lab.core.evidence.finding import Finding
from hexdag_lab.judge.plain_files.judging.first_process import run_first
from hexdag_lab.judge.plain_files.judging.version_runs.process import describe_first_run
from hexdag_lab.judge.plain_files.running.confinement.child import cell_process
from hexdag_lab.judge.plain_files.running.confinement.private_copy import enter_private_copy
from hexdag_lab.judge.plain_files.source.cells import PlainFile
from hexdag_lab.judge.plain_files.source.ignoring import is_silenced
from hexdag_lab.judge.plain_files.source.reading import file_request
from hexdag_lab.judge.plain_files.source.request import FileRequest

pytestmark = pytest.mark.process

HEAD = """import numpy as np, pandas as pd
from sklearn.feature_extraction.text import TfidfVectorizer
from sklearn.linear_model import Ridge, SGDRegressor
from sklearn.metrics import r2_score
from sklearn.model_selection import KFold, cross_val_score, train_test_split
from sklearn.preprocessing import *
df = pd.read_csv('rows.csv')
N = ['a', 'b']"""
SPLIT = "train, test = train_test_split(df, random_state=0)"
SCORE = "r2_score(test.y, Ridge().fit(A, train.y).predict(B))"
SIDES = "A, B = train[N], test[N]"
ENCODE = "A, B = train[N].copy(), test[N].copy()\ncoder = LabelEncoder()\nfor name in ['kind', 'town']:\n"
FAILED, FIXABLE, REMARK, SUSPECTED = "failed", "fixable", "remark", "suspected"


def first_result(folder, cells, saved=None, outdated=()):
    random = np.random.default_rng(0)
    table = pd.DataFrame(random.normal(size=(200, 3)), columns=["a", "b", "y"])
    table["y"] += table.a
    table["kind"] = random.choice(["x", "y"], 200)
    table["town"] = random.choice([f"town{number}" for number in range(40)], 200)
    table.to_csv(folder / "rows.csv", index=False)
    notebook = json.loads(notebook_text([HEAD, *cells]))
    notebook["cells"][-1]["outputs"] = [saved] if saved else []
    (folder / "model.ipynb").write_text(json.dumps(notebook))
    request = file_request(folder / "model.ipynb", None, None)
    request = request._replace(file=request.file._replace(outdated_outputs=outdated))
    enter = partial(enter_private_copy, (), request.directory)
    with cell_process(enter, run_first, request, False, describe_first_run, False, {}) as process:
        return process.receive()


def outcome(result, check):
    """What a check says beyond that it has passed, each with its cell and line."""
    findings = [finding for finding in result.findings if finding.check == check]
    assert findings
    kinds = {hint.finding: FIXABLE for hint in result.hints} | {one.pending: SUSPECTED for one in result.suspicions}
    told = (finding for finding in findings if not finding.is_routine)
    return [(kinds.get(one, one.state.replace("passed", REMARK)), one.cell, one.line) for one in told]


REFITS = {
    "a second scaler, on views that she overwrites": (
        "A, B = train[N].to_numpy().copy(), test[N].to_numpy().copy()\n"
        "A[:, 1:] = StandardScaler().fit_transform(A[:, 1:])\nB[:, 1:] = StandardScaler().fit_transform(B[:, 1:])",
        [(FIXABLE, 3, 3)],
    ),
    "a vectorizer": (
        "words = TfidfVectorizer(max_features=9)\nA = words.fit_transform(train.town)\n"
        "B = words.fit(test.town).transform(test.town)",
        [(FIXABLE, 3, 3)],
    ),
    "a scaler before another step": (
        "scaler, terms = StandardScaler(), PolynomialFeatures()\n"
        "A = terms.fit_transform(scaler.fit_transform(train[N]))\n"
        "B = terms.fit_transform(scaler.fit_transform(test[N]))",
        [(FIXABLE, 3, 3)],
    ),
    "one encoder for each column and side in turn": (
        ENCODE + "    A[name] = coder.fit_transform(train[name])\n"
        "for name in ['kind', 'town']:\n    B[name] = coder.fit_transform(test[name])",
        [(FAILED, 3, 6)],
    ),
    "one function for both sides": (
        "def scale(rows):\n    return StandardScaler().fit_transform(rows[N])\nA, B = scale(train), scale(test)",
        [(FAILED, 3, 2)],
    ),
    "one encoder for several columns": (
        ENCODE + "    coder.fit(df[name])\n    A[name], B[name] = map(coder.transform, [train[name], test[name]])",
        [],
    ),
    "a refit that gives the same codes": (
        "A = OneHotEncoder().fit_transform(train[['kind']])\nB = OneHotEncoder().fit_transform(test[['kind']])",
        [(REMARK, 3, 2)],
    ),
    "a refit for a plot": (
        "scaler = StandardScaler()\nA, B = scaler.fit_transform(train[N]), scaler.transform(test[N])\n"
        "shown = StandardScaler().fit_transform(test[N])",
        [],
    ),
    "halves, and a scaler for each of two models": (
        "train, test = train_test_split(df, test_size=0.5, random_state=0)\nfor columns in (N, N[::-1]):\n"
        "    scaler = StandardScaler().fit(train[columns].values)\n"
        "    A, B = scaler.transform(train[columns].values), scaler.transform(test[columns].values)",
        [],
    ),
}


@pytest.mark.parametrize(("cell", "expected"), REFITS.values(), ids=REFITS)
def test_a_transformer_that_is_fitted_on_the_test_rows_is_found(tmp_path, cell, expected):
    assert outcome(first_result(tmp_path, [SPLIT, cell, SCORE]), "refitted_on_test") == expected


EARLY_FITS = {
    "a scaler": ("df[N] = StandardScaler().fit_transform(df[N])", [(SUSPECTED, 2, 1)]),
    "an encoder": ("df['a'] = LabelEncoder().fit_transform(df.town)", []),
    "a step that learns nothing": ("df[N] = Normalizer().fit_transform(df[N])", []),
    "a scaler for a plot": ("shown = StandardScaler().fit_transform(df[N])", []),
}


@pytest.mark.parametrize(("cell", "expected"), EARLY_FITS.values(), ids=EARLY_FITS)
def test_a_transformer_that_learns_from_all_rows_is_suspected(tmp_path, cell, expected):
    assert outcome(first_result(tmp_path, [cell, SPLIT, SIDES, SCORE]), "fitted_before_split") == expected


UNSEEDED = "train, test = train_test_split(df)"
SEEDS = {
    "a split": ([UNSEEDED, SIDES, SCORE], [(FIXABLE, 2, 1)]),
    "folds": (["folds = KFold(3, shuffle=True)", "cross_val_score(Ridge(), df[N], df.y, cv=folds)"], [(FIXABLE, 2, 1)]),
    "a model": ([SPLIT, SIDES, SCORE.replace("Ridge", "SGDRegressor")], [(SUSPECTED, 4, 1)]),
    "a sample": (["train = df.sample(150)\ntest = df.drop(train.index)", SIDES, SCORE], [(SUSPECTED, 2, 1)]),
    "a sampler": (
        [
            "class Sampler:\n    def __init__(self, random_state=None):\n        self.seed = random_state\n"
            "    def fit_resample(self, X, y):\n        rows = np.random.default_rng(self.seed).choice(len(X), 200)\n"
            "        return X.iloc[rows], y.iloc[rows]",
            f"{SPLIT}\nsampler = Sampler()\ntrain, _ = sampler.fit_resample(train, train.a)",
            SIDES,
            SCORE,
        ],
        [(SUSPECTED, 3, 2)],
    ),
    "a global seed": (["np.random.seed(1)", UNSEEDED, SIDES, SCORE.replace("Ridge", "SGDRegressor")], []),
    "a look at some rows": (["df.sample(5)", SPLIT, SIDES, SCORE], []),
}


@pytest.mark.parametrize(("cells", "expected"), SEEDS.values(), ids=SEEDS)
def test_a_missing_seed_is_found_at_its_line(tmp_path, cells, expected):
    assert outcome(first_result(tmp_path, cells), "repeatable") == expected


def printed(text):
    return {"output_type": "stream", "name": "stdout", "text": [text]}


SHOWN = {"output_type": "execute_result", "data": {"text/plain": ["0.9"]}, "metadata": {}, "execution_count": 1}
PRINT = f"print(f'R2: {{{SCORE}:.1%}}')"
OUTPUTS = {
    "a printed score": (SPLIT, PRINT, printed("R2: 90.0%\n"), [("warned", 4, 1)]),
    "a displayed score": (SPLIT, SCORE, SHOWN, [("warned", 4, 1)]),
    "another line": (SPLIT, PRINT, printed("seconds: 90.0\n"), []),
    "a value that she converts": (SPLIT, f"1000 * {SCORE}", SHOWN, []),
    "a run without a seed": (UNSEEDED, SCORE, SHOWN, [(FIXABLE, 2, 1)]),
}


@pytest.mark.parametrize(("split", "cell", "saved", "expected"), OUTPUTS.values(), ids=OUTPUTS)
def test_a_saved_output_that_a_clean_run_contradicts_is_warned_of(tmp_path, split, cell, saved, expected):
    assert outcome(first_result(tmp_path, [split, SIDES, cell], saved), "repeatable") == expected


@pytest.mark.parametrize(("saved", "shown"), [("-1234567890.25", "-1234567890.25"), ("1.23456789e-05", "1.234567e-05")])
def test_a_saved_score_keeps_its_size_and_its_sign(tmp_path, saved, shown):
    result = first_result(tmp_path, [SPLIT, SIDES, SCORE], {**SHOWN, "data": {"text/plain": [saved]}})
    [finding] = [finding for finding in result.findings if finding.check == "repeatable"]
    assert f" {shown}, " in finding.text


def test_a_saved_score_may_differ_in_its_fourth_digit(tmp_path):
    value = first_result(tmp_path, [SPLIT, SIDES, SCORE]).score.value
    third_digit = 10 ** (np.floor(np.log10(abs(value))) - 2)
    for difference, expected in ((0.9, []), (3, [("warned", 4, 1)])):
        saved = {**SHOWN, "data": {"text/plain": [f"{value + difference * third_digit:.8f}"]}}
        assert outcome(first_result(tmp_path, [SPLIT, SIDES, SCORE], saved), "repeatable") == expected


def test_a_saved_output_that_the_screen_has_replaced_is_not_compared(tmp_path):
    assert outcome(first_result(tmp_path, [SPLIT, SIDES, SCORE], SHOWN, outdated=(4,)), "repeatable") == []


def test_a_saved_output_may_be_rounded(tmp_path):
    value = first_result(tmp_path, [SPLIT, SIDES, PRINT]).score.value
    assert outcome(first_result(tmp_path, [SPLIT, SIDES, PRINT], printed(f"R2: {value:.1%}")), "repeatable") == []


@pytest.mark.parametrize(
    ("text", "expected"),
    [
        ("f()  # hexdag: ignore[overlap]", True),
        ("f()  # hers  #hexdag:ignore[repeatable, overlap]", True),
        ("f(\n    1,\n)  # hexdag: ignore[overlap]", True),
        ("f()  # hexdag: ignore[repeatable]", False),
        ("f()\ng()  # hexdag: ignore[overlap]", False),
    ],
)
def test_a_comment_silences_its_checks_on_its_line_in_cells_and_modules(tmp_path, text, expected):
    (tmp_path / "steps.py").write_text(text)
    request = FileRequest(PlainFile("a.ipynb", {3: text}), str(tmp_path / "a.ipynb"), str(tmp_path))
    assert is_silenced(Finding("overlap", "failed", "", file="a.ipynb", cell=3, line=1), request) == expected
    assert is_silenced(Finding("overlap", "failed", "", file="steps.py", line=1), request) == expected
