"""Small scripts that fit and score models of 600 visits, and what the checks of their first run find."""

import numpy as np

from extensions.judge.tests.plain_files.first_runs import first_run
from extensions.judge.tests.plain_files.visits import visits

HEAD = """import numpy as np, pandas as pd
from sklearn.ensemble import HistGradientBoostingClassifier
from sklearn.linear_model import LogisticRegression, Ridge, RidgeClassifier
from sklearn.metrics import *
from sklearn.model_selection import GridSearchCV, GroupShuffleSplit, cross_val_score, train_test_split
from sklearn.naive_bayes import GaussianNB
from sklearn.neighbors import KNeighborsClassifier
from sklearn.tree import DecisionTreeClassifier as Tree
df = pd.read_csv('visits.csv')
X = df[['a', 'b', 'c']]
"""
SPLIT = "X_train, X_test, y_train, y_test = train_test_split(X, y, random_state=0)\n"
AMOUNTS = f"y = df.cost\n{SPLIT}model = Ridge().fit(X_train, y_train)\n"
CLASS_ROWS = f"y = (df.cost > 1.5).astype(int).rename('high')\n{SPLIT}"
CLASSES = f"{CLASS_ROWS}model = LogisticRegression().fit(X_train, y_train)\n"
WORD_ROWS = f"y = df.band\n{SPLIT}"
WORDS = f"{WORD_ROWS}model = LogisticRegression().fit(X_train, y_train)\n"
HERE = "# here"  #: marks the line of a finding


def check_script(folder, text, table=None):
    """Return the `CheckOutcome` of a script."""
    table = visits() if table is None else table
    table["band"] = np.select([table.cost < 0, table.cost < 2], ["low", "middle"], "high")
    table.to_csv(folder / "visits.csv", index=False)
    (folder / "job.py").write_text(HEAD + text)
    return first_run(folder / "job.py")


def found_by(result, check):
    findings = [finding for finding in result.findings if finding.check == check]
    assert findings
    return findings


def marked_lines(text):
    return [number for number, line in enumerate((HEAD + text).splitlines(), 1) if line.endswith(HERE)]


def problem_lines(result, check):
    """The lines of a check's problems. It must have run."""
    findings = found_by(result, check)
    assert [finding.text for finding in findings if finding.state == "not_run"] == []
    return sorted(finding.line for finding in findings if finding.is_problem)
