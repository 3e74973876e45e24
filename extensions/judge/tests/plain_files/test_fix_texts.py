"""The user's code against its exact text after each automatic fix. Nothing runs."""

import ast

import pytest

from hexdag_lab.core.evidence.finding import failed
from hexdag_lab.judge.plain_files.facts.result import FixHint
from hexdag_lab.judge.plain_files.fixes.fixed_file import write_fixes
from hexdag_lab.judge.plain_files.running.tracing.hooks import CallSite
from hexdag_lab.judge.plain_files.source.cells import PlainFile

CELL = "\n---\n"
SPLIT = "A, B, a, b = split(X_res, y_res, stratify=y_res)"
RESAMPLE = ("resample_below_split", "fit_resample", "split")
PROBA = ("predict_proba", "auc", "predict")

#: The fixes, each with the ends of the names of its calls; the user's cells; and the fixed ones, or None.
CASES = {
    "the same scaler, after other bytes": (
        [("transform", "fit_transform#2", "fit_transform")],
        "A = sc.fit_transform(A)\né = 'ü'; B = sc.fit_transform( B, y_test )  # again",
        "A = sc.fit_transform(A)\né = 'ü'; B = sc.transform( B )  # again",
    ),
    "both fits in one statement": (
        [("transform", "fit_transform#2", "fit_transform")],
        "def f(A, B):\n    sc = Scaler()\n    return sc.fit_transform(A), sc.fit_transform(B)",
        "def f(A, B):\n    sc = Scaler()\n    return sc.fit_transform(A), sc.transform(B)",
    ),
    "a second scaler": (
        [("transform", "two.fit_transform", "one.fit_transform")],
        "one = Scaler()\ntwo = Scaler()\nA = one.fit_transform(A)\n---\n%%time\n%time B = two.fit_transform(B)",
        "one = Scaler()\nA = one.fit_transform(A)\n---\n%%time\n%time B = one.transform(B)",
    ),
    "a second scaler of the same name": (
        [("transform", "fit_transform#2", "fit_transform")],
        "sc = Scaler()\nA = sc.fit_transform(A)\n---\nsc = Scaler()\nB = sc.fit_transform(B)",
        "sc = Scaler()\nA = sc.fit_transform(A)\n---\nB = sc.transform(B)",
    ),
    "scalers without a name, in a function": (
        [("transform", "fit_transform#2", "fit_transform")],
        "def f(A, B):\n\tA = pp.MinMaxScaler().fit_transform(A)\n\treturn A, pp.MinMaxScaler().fit_transform(B)",
        "def f(A, B):\n\tscaler = pp.MinMaxScaler()\n\tA = scaler.fit_transform(A)\n\treturn A, scaler.transform(B)",
    ),
    "fit, and then transform": (
        [("transform", "fit#2", "fit", "transform#2")],
        "sc.fit(A)\nA = sc.transform(A)\nsc.fit(B)\nB = sc.transform(B)",
        "sc.fit(A)\nA = sc.transform(A)\nB = sc.transform(B)",
    ),
    "a chain": (
        [("transform", "fit#2", "fit", "transform#2")],
        "A = Scaler().fit(A).transform(A)\nB = Scaler().fit(B).transform(B)",
        "scaler = Scaler()\nA = scaler.fit(A).transform(A)\nB = scaler.transform(B)",
    ),
    "a scaler of another function": (
        [("transform", "two.fit_transform", "one.fit_transform")],
        "def f(A):\n    one = Scaler()\n    return one.fit_transform(A)\nB = two.fit_transform(B)",
        None,
    ),
    "resampling moves with its sampler and its comment": (
        [RESAMPLE],
        f"X = df\n\n# Balance\nsm = SMOTE()\nX_res, y_res = sm.fit_resample(X, y)\n\n{SPLIT}\nfit(A, a)\n",
        "X = df\n\nA, B, a, b = split(X, y, stratify=y)\n\n"
        "# Balance\nsm = SMOTE()\nA, a = sm.fit_resample(A, a)\nfit(A, a)\n",
    ),
    "resampling takes its comment from above the split": (
        [RESAMPLE],
        f"X = df\n# Balance\nX_res, y_res = sm.fit_resample(X, y)\n{SPLIT}\n",
        "X = df\nA, B, a, b = split(X, y, stratify=y)\n\n# Balance\nA, a = sm.fit_resample(A, a)\n",
    ),
    "a comment on the split stays above it": (
        [RESAMPLE],
        f"# Balance and split\nX_res, y_res = sm.fit_resample(X, y)\n{SPLIT}\n",
        "# Balance and split\nA, B, a, b = split(X, y, stratify=y)\nA, a = sm.fit_resample(A, a)\n",
    ),
    "resampling in place, with a seed for the split": (
        [RESAMPLE, ("random_state", "split")],
        "import x\nX, y = SMOTE().fit_resample(X, y)\n---\nA, B, a, b = split(X, y)",
        "import x\n---\nA, B, a, b = split(X, y, random_state=42)\nA, a = SMOTE().fit_resample(A, a)",
    ),
    "resampled rows that she uses later": (
        [RESAMPLE],
        f"X_res, y_res = sm.fit_resample(X, y)\n{SPLIT}\nplot(y_res)",
        "X_res, y_res = sm.fit_resample(X, y)\nA, B, a, b = split(X, y, stratify=y)\n"
        "A, a = sm.fit_resample(A, a)\nplot(y_res)",
    ),
    "resampled rows that she scales": (
        [RESAMPLE],
        f"X_res, y_res = sm.fit_resample(X, y)\nX_res = scale(X_res)\n{SPLIT}",
        f"X_res, y_res = X, y\nX_res = scale(X_res)\n{SPLIT}\nA, a = sm.fit_resample(A, a)",
    ),
    "resampling in a function of its own": (
        [RESAMPLE],
        f"def balance(X, y):\n    return sm.fit_resample(X, y)\n{SPLIT}",
        None,
    ),
    "swapped arguments in an f-string": (
        [("swap_arguments", "r2")],
        "print(f'{r2(model.predict(B),b):.2f}')",
        "print(f'{r2(b,model.predict(B)):.2f}')",
    ),
    "swapped keywords": ([("swap_arguments", "r2")], "r2(y_true=p, y_pred=b)", "r2(y_true=b, y_pred=p)"),
    "swapped, and classes": (
        [("swap_arguments", "auc"), PROBA],
        "auc(m.predict(B), b)",
        "auc(b, m.predict_proba(B)[:, 1])",
    ),
    "classes that another metric needs": (
        [PROBA],
        "y_pred_rf = m.predict(B)  # hers\nf1(b, y_pred_rf)\n---\nauc(b, y_pred_rf)",
        "y_pred_rf = m.predict(B)  # hers\ny_proba_rf = m.predict_proba(B)[:, 1]\n"
        "f1(b, y_pred_rf)\n---\nauc(b, y_proba_rf)",
    ),
    "many classes": (
        [("class_probabilities", "loss", "predict")],
        "p = m.predict(B)\nloss(b, p)",
        "p = m.predict_proba(B)\nloss(b, p)",
    ),
    "classes that a function gets": ([PROBA], "def show(p):\n    auc(b, p)\np = m.predict(B)\nshow(p)", None),
    "her seed, and her style": (
        [("random_state", "Forest", "Tree", "Boost", "Net")],
        "split(random_state=7)\nForest()\nTree(depth = 2)\nBoost(\r\n    depth=2,\r\n)\nNet((3), random_state=None)",
        "split(random_state=7)\nForest(random_state=7)\nTree(depth = 2, random_state = 7)\n"
        "Boost(\r\n    depth=2,\r\n    random_state=7,\r\n)\nNet((3), random_state=7)",
    ),
    "a seed that a variable gives": ([("random_state", "Forest")], "Forest(random_state=seed)", None),
}


def site_of(file, wanted):
    """`fit#2` is the second call of something that ends with `fit`."""
    name, _, number = wanted.partition("#")
    sites = [
        CallSite("", "", statement.filename, node.lineno, (node.end_lineno, node.end_col_offset), False)
        for statement in file.statements()
        for node in ast.walk(statement.node)
        if isinstance(node, ast.Call) and f".{ast.unparse(node.func)}".endswith(f".{name}")
    ]
    return sites[int(number or 1) - 1]


@pytest.mark.parametrize(("fixes", "hers", "expected"), CASES.values(), ids=CASES)
def test_a_fix_writes_what_the_user_would_have_written(fixes, hers, expected):
    file = PlainFile("model.ipynb", dict(enumerate(hers.split(CELL), 1)))
    hints = [FixHint(failed(kind, ""), kind, tuple(site_of(file, call) for call in calls)) for kind, *calls in fixes]

    fixed = write_fixes(file, {}, hints)

    texts = fixed and {**file.texts, **{number: change.new for number, change in fixed.cells.items()}}
    assert (texts and CELL.join(text.rstrip("\n") for text in texts.values())) == (expected and expected.rstrip("\n"))
