"""A first day: from an untidy notebook with a mistake to a better model that her other script still loads."""

from __future__ import annotations

import re
import subprocess
import sys
from pathlib import Path

import numpy as np
import pytest
from playwright.sync_api import expect

import hexdag_lab as hx
from extensions.judge.tests.browser.installed_jupyter import JARGON, PATIENCE, Notebook, screenshot, server  # noqa: F401
from extensions.judge.tests.plain_files.samples import notebook_text
from tests.browser.conftest import JupyterLab, Pages
from tests.runtime.kit import until

pytestmark = [pytest.mark.slow, pytest.mark.timeout(600)]

ROWS = 2000
IMPORTS = """import joblib
import pandas as pd
from sklearn.linear_model import LogisticRegression
from sklearn.model_selection import train_test_split
from sklearn.naive_bayes import GaussianNB
from sklearn.preprocessing import StandardScaler
from sklearn.tree import DecisionTreeClassifier"""
LOAD = 'df = pd.read_csv("customers.csv")\ndf.head(3)'
SPLIT = """df = df.drop(columns=["customer_id", "refund", "calls"])
X = df.drop(columns="left")
y = df["left"]
X_train, X_test, y_train, y_test = train_test_split(X, y, test_size=0.4, random_state=0)"""
SCALE = """scaler = StandardScaler()
X_train = scaler.fit_transform(X_train)
X_test = scaler.fit_transform(X_test)"""
COMPARE = """models = {
    "Logistic Regression": LogisticRegression(),
    "Naive Bayes": GaussianNB(),
    "Decision Tree": DecisionTreeClassifier(max_depth=2, random_state=0),
}
for name, model in models.items():
    model.fit(X_train, y_train)
    print(name, round(model.score(X_test, y_test), 3))"""
FINAL = """dtree = DecisionTreeClassifier(max_depth=2, random_state=0)
dtree.fit(X_train, y_train)
print("Decision tree accuracy:", round(dtree.score(X_test, y_test), 3))"""
SAVE = 'joblib.dump(dtree, "model.pkl")\njoblib.dump(scaler, "scaler.pkl");'
CELLS = ["# Who leaves?", IMPORTS, LOAD, SPLIT, SCALE, COMPARE, "# The decision tree wins", FINAL, SAVE]
PREDICT = """import joblib
import pandas as pd

model = joblib.load("model.pkl")
scaler = joblib.load("scaler.pkl")
customers = pd.DataFrame({"age": [45, 18], "spend": [50.0, 110.0], "visits": [40, 15], "orders": 40, "months": 40})
print(type(model).__name__, *model.predict(scaler.transform(customers)))
"""


def write_project(folder: Path) -> Path:
    """Customers leave if they are unusual, or have called often. `refund` is paid once they have left.

    With fewer rows or columns, boosting would not clearly beat a deeper tree, which stays best if it ends first.
    """
    import pandas as pd

    rng = np.random.default_rng(0)
    age, spend, visits, orders, months, calls = rng.normal(size=(6, ROWS))
    left = (age**2 + spend**2 + visits**2 + orders**2 + months**2 + calls * 0.7 > 4.4).astype(int)
    table = {"customer_id": range(ROWS), "age": (45 + 12 * age).round(), "spend": (50 + 20 * spend).round(2)}
    counts = {"visits": visits, "orders": orders, "months": months}
    table |= {name: (40 + 10 * values).round() for name, values in counts.items()}
    table |= {"calls": (6 + 2 * calls).round(), "refund": left * rng.integers(5, 50, ROWS), "left": left}
    folder.mkdir(exist_ok=True)
    pd.DataFrame(table).to_csv(folder / "customers.csv", index=False)
    (folder / "predict.py").write_text(PREDICT)
    path = folder / "churn.ipynb"
    path.write_text(notebook_text(CELLS, "python3").replace('"language": "python3"', '"language": "python"'))
    return path


def test_she_takes_the_fix_answers_no_approves_and_her_other_script_works(
    server: JupyterLab,  # noqa: F811
    pages: Pages,
    tmp_path: Path,
) -> None:
    book = Notebook(server, pages, write_project(tmp_path))
    page, view = book.page, book.view
    approve = book.button("Approve and update my cells")
    page.get_by_role("button", name="Improve this notebook").click()
    book.button("Fix it").click()
    approve.click()
    view.locator(".tried").wait_for()
    view.locator(".tried .is-best", has_text="in place of a decision tree").wait_for()
    book.button("Review the best now").click()

    question = view.get_by_role("group", name="Column refund")
    question.get_by_role("button", name="Allow it").click()
    question.get_by_role("button", name="Allowed").wait_for()
    question.get_by_role("button", name="No").click()
    question.get_by_role("button", name="No", pressed=True).wait_for()
    screenshot(page, "first day 1 review")
    for text in ("is loaded by predict.py", "the heading “The decision tree wins”"):
        expect(view).to_contain_text(text)
    assert not JARGON.search(view.inner_text())
    test_score = view.locator(".evidence .change strong").inner_text()
    approve.click()
    until(lambda: book.saved_text(8) != SAVE, 60)

    book.restart("Restart Kernel and Run All Cells…")
    printed = page.locator(".jp-OutputArea pre", has_text=re.compile(r"accuracy: 0"))
    assert float(printed.inner_text().split()[-1]) == pytest.approx(float(test_score), abs=0.005)
    expect(view).to_contain_text("History (3 versions)", timeout=PATIENCE)
    screenshot(page, "first day 2 run all")
    server.end_kernels()

    imports, load, split, scale, compare, _, final, save = map(book.saved_text, range(1, 9))
    assert (load, split, compare) == (LOAD, SPLIT, COMPARE)
    assert scale == SCALE.replace("fit_transform(X_test)", "transform(X_test)")
    assert not re.search(r"dtree|decision ?tree|import", final + save, re.IGNORECASE)
    predicted = subprocess.run([sys.executable, "predict.py"], cwd=tmp_path, capture_output=True, text=True, check=True)
    kind, *classes = predicted.stdout.split()
    assert (kind in imports, kind in final, classes) == (True, True, ["0", "1"])
    with hx.Lab(store=f"sqlite:///{tmp_path}/.hexdag/lab.db", leader=False) as lab:
        assert hx.history(book.path, lab=lab).answers == {"refund": False}
