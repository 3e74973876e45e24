"""Rows that reach a model below its score: mistakes and their correct twins, many of them in each run."""

import pytest

from extensions.judge.tests.plain_files.first_runs import first_run
from extensions.judge.tests.plain_files.flats import flats
from extensions.judge.tests.plain_files.samples import notebook_text
from hexdag_lab.core.evidence.finding import first_mistake

pytestmark = pytest.mark.process

HEAD = """import pickle, numpy as np, pandas as pd
from sklearn.compose import make_column_transformer
from sklearn.decomposition import PCA
from sklearn.feature_extraction.text import TfidfVectorizer
from sklearn.impute import SimpleImputer
from sklearn.linear_model import Ridge
from sklearn.model_selection import train_test_split
from sklearn.pipeline import make_pipeline
from sklearn.preprocessing import *
from sklearn.tree import DecisionTreeRegressor
df = pd.read_csv('flats.csv')
N = ['area', 'age', 'income']
train, test = train_test_split(df, random_state=0)
print(Ridge().fit(train[N], train.rent).score(test[N], test.rent))"""
RAW = "model = Ridge().fit(train[N], train.rent)"
ARRAY = "model = Ridge().fit(train[N].to_numpy(), train.rent)"
SCALED = "scaler = StandardScaler()\nmodel = Ridge().fit(scaler.fit_transform(train[N]), train.rent)"
SPLIT = "A, B, a, b = train_test_split(X, df.rent, random_state=1)\nmodel = Ridge().fit(A, a)"
SCALED_FIRST = f"scaler = MinMaxScaler().fit(df[N].values)\nX = scaler.transform(df[N].values)\n{SPLIT}"
PARTLY = f"X = df[N].copy()\nscaler = StandardScaler()\nX[['income']] = scaler.fit_transform(X[['income']])\n{SPLIT}"
BY_HAND = f"mean, sd = df[N].mean().values, df[N].std().values\nX = (df[N].values - mean) / sd\n{SPLIT}"
LOGGED = f"X = df[N].copy()\nX['income'] = np.log1p(X.income)\n{SPLIT}"
BOTH = "X = train[N].assign(income=np.log(train.income))\nscaler = StandardScaler()\n"
BOTH += "model = Ridge().fit(scaler.fit_transform(X), train.rent)"
PIPELINE = "model = make_pipeline(StandardScaler(), Ridge()).fit(train[N], train.rent)"
BY_NAME = "steps = make_column_transformer((StandardScaler(), N))\n"
BY_NAME += "model = make_pipeline(steps, Ridge()).fit(train[N], train.rent)"
CODED = "X = df[['area', 'age', 'heating']].copy()\ncoder = LabelEncoder()\n"
CODED += f"X['heating'] = coder.fit_transform(X.heating)\n{SPLIT}"
DUMMIES = f"X = pd.get_dummies(df[['area', 'age', 'heating']], drop_first=True)\n{SPLIT}"
FILLED = "model = DecisionTreeRegressor(max_depth=2).fit(train[['area', 'floor']].fillna(2), train.rent)"
IMPUTED = "filler = SimpleImputer()\nmodel = Ridge().fit(filler.fit_transform(train[['area', 'floor']]), train.rent)"
REDUCED = "pca = PCA(2)\nmodel = Ridge().fit(pca.fit_transform(train[N]), train.rent)"
WORDS = "words = TfidfVectorizer(max_features=2)\nmodel = Ridge().fit(words.fit_transform(train.heating), train.rent)"

ROW = "[[80, 30, 52000]]"
FRAME = f"pd.DataFrame({ROW}, columns=N)"
FLAT = "flat = pd.DataFrame({'area': [80], 'age': [30], 'heating': ['oil']})\n"
NEW = "new = pd.read_csv('new.csv')\n"
HEATING = NEW + "new = new[['area', 'age', 'heating']].copy()\n"
LOADED = "loaded = pickle.loads(pickle.dumps(model))\n"
RIGHT_MAP = "{'coal': 0, 'gas': 1, 'oil': 2}"
WRONG_MAP = "{'oil': 0, 'gas': 1, 'coal': 2}"

#: The training, the use, and words of the finding that name what is missing.
MISTAKES = {
    "a typed row": (SCALED, f"model.predict({ROW})", "skip the StandardScaler: `income` is 52,000"),
    "a reshaped tuple": (SCALED_FIRST, "model.predict(np.asarray((80, 30, 52000)).reshape(1, -1))", "MinMaxScaler"),
    "a scaled row that is not passed": (SCALED, f"scaler.transform({FRAME})\nmodel.predict({ROW})", "skip the"),
    "a loaded model": (SCALED, f"{LOADED}loaded.predict({ROW})", "skip the StandardScaler"),
    "a submission": (SCALED, f"{NEW}model.predict(new[N])", "skip the StandardScaler"),
    "one scaled column": (PARTLY, f"model.predict({FRAME})", "skip the StandardScaler: `income`"),
    "scaling by hand": (BY_HAND, f"model.predict({ROW})", "skip the scaling"),
    "a logarithm": (LOGGED, f"model.predict({FRAME})", "skip the logarithm: `income`"),
    "a logarithm above the scaler": (BOTH, f"model.predict(scaler.transform({FRAME}))", "skip the logarithm: `income`"),
    "a logarithm below dropna": (
        "full = df.dropna().reset_index(drop=True)\n"
        "model = Ridge().fit(full[N].assign(income=np.log(full.income)), full.rent)",
        f"model.predict({FRAME})",
        "skip the logarithm",
    ),
    "two steps": (BOTH, f"model.predict({ROW})", "skip the logarithm and the StandardScaler"),
    "a scaler fitted on the row": (SCALED, f"model.predict(scaler.fit_transform({FRAME}))", "fitted again on them"),
    "a new scaler for a table": (SCALED, f"{NEW}model.predict(StandardScaler().fit_transform(new[N]))", "fitted again"),
    "a scaler twice": (SCALED, f"model.predict(scaler.transform(scaler.transform({FRAME})))", "StandardScaler twice"),
    "a scaler of another model": (f"{SCALED}\n{ARRAY}", f"model.predict(scaler.transform({FRAME}))", "did not"),
    "a scaler before a pipeline": (f"{SCALED}\n{PIPELINE}", f"model.predict(scaler.transform({FRAME}))", "pipeline"),
    "typed values in another order": (
        RAW,
        "model.predict([[52000, 30, 80]])",
        "`area` is 52,000, which looks like a value of `income`",
    ),
    "the last step of a pipeline": (PIPELINE, f"model[-1].predict({ROW})", "skip the StandardScaler, because"),
    "that above the scaler": (SCALED, "model.predict(scaler.transform([[80, 52000, 30]]))", "another order"),
    "a frame in another order": (
        ARRAY,
        "model.predict(pd.DataFrame({'age': [50], 'area': [60], 'income': [52000]}))",
        "`age` stands where `area` belongs",
    ),
    "the values of a dict": (
        RAW,
        "flat = {'age': 50, 'area': 60, 'income': 52000}\nmodel.predict([list(flat.values())])",
        "`age` stands where `area` belongs",
    ),
    "a table in another order": (RAW, f"{NEW}model.predict(new[['age', 'area', 'income']].values)", "another order"),
    "an order that is refused": (RAW, f"{NEW}model.predict(new[N[::-1]])", "`income` stands where `area` belongs"),
    "a missing column": (RAW, f"{NEW}model.predict(new[N[:2]])", "lack `income`"),
    "a short row": (RAW, "model.predict([[80, 30]])", "have 2 columns, and the training rows have 3"),
    "a skipped reduction": (REDUCED, f"model.predict({ROW})", "skip the PCA"),
    "a text": (CODED, f"{FLAT}model.predict(flat)", "skip the encoding of `heating`"),
    "a second encoder": (
        CODED,
        f"{FLAT}flat['heating'] = LabelEncoder().fit_transform(flat.heating)\nmodel.predict(flat)",
        "LabelEncoder is fitted again",
    ),
    "another map": (
        CODED,
        f"{FLAT}flat['heating'] = flat.heating.map({WRONG_MAP})\nmodel.predict(flat)",
        '"oil" is 0, and 2 in the training rows',
    ),
    "another map for a table": (
        CODED,
        f"{HEATING}new['heating'] = new['heating'].map({WRONG_MAP})\nmodel.predict(new)",
        "other codes in `heating`",
    ),
    "dummies of one row": (DUMMIES, f"{FLAT}model.predict(pd.get_dummies(flat))", "lack `heating_gas`"),
    "dummies that drop the only category": (
        DUMMIES,
        f"{FLAT}model.predict(pd.get_dummies(flat, drop_first=True).reindex(columns=X.columns, fill_value=0))",
        '`heating_oil` is 0 for "oil"',
    ),
    "gaps that a tree takes": (FILLED, f"{NEW}model.predict(new[['area', 'floor']])", "skip the imputation of `floor`"),
    "gaps that are refused": (IMPUTED, f"{NEW}model.predict(new[['area', 'floor']].values)", "skip the imputation"),
    "a vocabulary of the new texts": (WORDS, "model.predict(words.fit_transform(['oil stove']))", "TfidfVectorizer"),
}
SUSPICIONS = {
    "a map that may be for the row": (CODED, f"codes = {WRONG_MAP}\nmodel.predict([[80, 30, codes['oil']]])", "codes"),
    "an imputer fitted again": (IMPUTED, f"{NEW}model.predict(filler.fit_transform(new[['area', 'floor']]))", "again"),
}
CORRECT = {
    "a scaled row": (SCALED, f"model.predict(scaler.transform({ROW}))"),
    "a scaled outlier": (SCALED, "model.predict(scaler.transform([[2000, 900, 9000000]]))"),
    "an outlier that is scaled by hand": (
        SCALED,
        "model.predict(([[2000, 30, 52000]] - scaler.mean_) / scaler.scale_)",
    ),
    "a row in scaled units": (SCALED, "model.predict([[0.5, -1.2, 3]])"),
    "a probe in scaled units": (SCALED, "model.predict([[5, 5, 5]])"),
    "a test row": (SCALED_FIRST, "model.predict(B[:1])"),
    "a grid for a plot": (SCALED_FIRST, "model.predict(np.mgrid[-1:2:9j, -1:2:9j, -1:2:9j].reshape(3, -1).T)"),
    "a loaded model and scaler": (
        SCALED,
        f"{LOADED}loaded.predict(pickle.loads(pickle.dumps(scaler)).transform({FRAME}))",
    ),
    "a loaded model of raw values": (f"{ARRAY}\n{LOADED}{SCALED}", f"loaded.predict({ROW})"),
    "a submission": (SCALED, f"{NEW}model.predict(scaler.transform(new[N]))"),
    "an equal scaler": (SCALED, f"model.predict(StandardScaler().fit(train[N]).transform({FRAME}))"),
    "a scaler that has seen all rows since": (SCALED, f"model.predict(scaler.fit(df[N]).transform({FRAME}))"),
    "one scaled column": (
        PARTLY,
        f"row = {FRAME}\nrow[['income']] = scaler.transform(row[['income']])\nmodel.predict(row)",
    ),
    "scaling by hand": (BY_HAND, f"model.predict(({ROW} - mean) / sd)"),
    "that, and a scaler for the row": (BY_HAND, f"model.predict(StandardScaler().fit(df[N]).transform({FRAME}))"),
    "the logarithm of an outlier": (LOGGED, "model.predict([[80, 30, np.log1p(9e9)]])"),
    "raw values for a pipeline": (PIPELINE, f"model.predict({FRAME})"),
    "raw values beside an unused scaler": (f"{SCALED}\n{RAW}", f"model.predict({ROW})"),
    "a pipeline, step by step": (PIPELINE, f"model[-1].predict(model[:-1].transform({FRAME}))"),
    "an extrapolation": (RAW, "model.predict([[5000, 30, 52000]])"),
    "a row of zeros": (RAW, "model.predict([[0, 0, 0]])"),
    "another order for a pipeline that takes names": (BY_NAME, f"{NEW}model.predict(new[N[::-1]])"),
    "more columns for it": (BY_NAME, f"{NEW}model.predict(new)"),
    "a dict that is put in order": (
        RAW,
        "flat = {'age': 50, 'area': 60, 'income': 52000}\nmodel.predict(pd.DataFrame([flat])[N].values)",
    ),
    "the same encoder": (CODED, f"{FLAT}flat['heating'] = coder.transform(flat.heating)\nmodel.predict(flat)"),
    "a second encoder with the same codes": (
        CODED,
        f"{HEATING}new['heating'] = LabelEncoder().fit_transform(new.heating)\nmodel.predict(new)",
    ),
    "the same map": (CODED, f"{FLAT}flat['heating'] = flat.heating.map({RIGHT_MAP})\nmodel.predict(flat)"),
    "a sorted table": (
        CODED,
        f"{HEATING}new['heating'] = new.heating.map({RIGHT_MAP})\nmodel.predict(new.sort_values('area'))",
    ),
    "what if it had coal": (CODED, f"{FLAT}flat['heating'] = 0\nmodel.predict(flat)"),
    "a variant of a dict": (
        CODED,
        "flat = {'area': 80, 'age': 30, 'heating': 'oil'}\nrow = pd.DataFrame([dict(flat, heating='gas')])\n"
        f"row['heating'] = row.heating.map({RIGHT_MAP})\nmodel.predict(row)",
    ),
    "dummies of one row": (
        DUMMIES,
        f"{FLAT}model.predict(pd.get_dummies(flat).reindex(columns=X.columns, fill_value=0))",
    ),
    "filled gaps": (FILLED, f"{NEW}model.predict(new[['area', 'floor']].fillna(2))"),
    "gaps as in training": (FILLED.replace(".fillna(2)", ""), f"{NEW}model.predict(new[['area', 'floor']])"),
    "a reduction": (REDUCED, f"model.predict(pca.transform({FRAME}))"),
    "the same vocabulary": (WORDS, "model.predict(words.transform(['oil stove']))"),
    "an error that is shown on purpose": (
        RAW,
        f"try:\n    model.predict([[80]])\nexcept ValueError:\n    model.predict({ROW})",
    ),
}
CASES_OF_A_RUN = 20  #: the check looks at the last 24 predictions of a file, and its last 10 errors


def findings_of(folder, cases):
    """The findings of each case, which gets a cell of a notebook."""
    flats(300, seed=0).to_csv(folder / "flats.csv", index=False)
    flats(60, seed=1).drop(columns="rent").to_csv(folder / "new.csv", index=False)
    found = {}
    names = list(cases)
    for start in range(0, len(names), CASES_OF_A_RUN):
        some = names[start : start + CASES_OF_A_RUN]
        (folder / "rent.ipynb").write_text(notebook_text([HEAD, *("\n".join(cases[name][:2]) for name in some)]))
        findings = [one for one in first_run(folder / "rent.ipynb").findings if one.check == "used_as_trained"]
        for cell, name in enumerate(some, 2):
            found[name] = [finding for finding in findings if finding.cell in (cell, None)]
    return found


def test_a_mistake_is_named_at_its_prediction_and_fails_only_with_proof(tmp_path):
    of_mistakes = findings_of(tmp_path, MISTAKES | SUSPICIONS)
    wrong = {}
    for name, (training, use, words) in (MISTAKES | SUSPICIONS).items():
        expected = "failed" if name in MISTAKES else "warned", f"{training}\n{use}".count("\n") + 1, True
        if [(one.state, one.line, words in one.text) for one in of_mistakes[name]] != [expected]:
            wrong[name] = [(one.state, str(one)) for one in of_mistakes[name]]
    assert wrong == {}
    findings = [finding for found in of_mistakes.values() for finding in found]
    assert not any(finding.weakens_evidence for finding in findings)
    assert first_mistake(findings) == ""


def test_correct_code_passes(tmp_path):
    of_correct_code = findings_of(tmp_path, CORRECT)
    told = {name: [str(one) for one in found if not one.is_routine] for name, found in of_correct_code.items()}
    assert {name: texts for name, texts in told.items() if texts} == {}
    assert all(of_correct_code.values())
