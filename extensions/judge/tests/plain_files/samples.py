"""Small notebooks with the habits of real ones."""

from pathlib import Path

import numpy as np

from tests.notebook_files import notebook_text

LOAD = """%matplotlib inline
!pip install nothing-at-all
import numpy as np
import pandas as pd
from sklearn.metrics import accuracy_score, recall_score
from sklearn.model_selection import train_test_split

df = pd.read_csv("rows.csv")
df.head()"""
CLEAN = """for frame in [df]:
    frame.drop(columns="id", inplace=True)
df.plot(kind="no such kind")
X, y = df.drop(columns="label"), df["label"]"""
SPLIT = """X_train, X_test, y_train, y_test = train_test_split(X, y, test_size=0.4, random_state=0)
y_test.to_csv("labels.csv")"""
SCALE = """from sklearn.preprocessing import StandardScaler
scaler = StandardScaler().fit(X_train)
X_train, X_test = scaler.transform(X_train), scaler.transform(X_test)"""
MODEL = """from sklearn.linear_model import LogisticRegression
model = LogisticRegression()
model.fit(X_train, y_train)
print("accuracy", accuracy_score(y_test, model.predict(X_test)))
print(recall_score(y_test, model.predict(X_test)))"""
LATER = "print(model.coef_)"
CELLS = ["# A circle", LOAD, CLEAN, SPLIT, SCALE, MODEL, LATER]  #: the model is in cell 6
NEIGHBOURS = MODEL.replace("linear_model", "neighbors").replace("LogisticRegression", "KNeighborsClassifier")


def write_rows(folder: Path, count: int = 400, seed: int = 0) -> None:
    """The label is 1 inside a circle, which a linear model cannot learn."""
    rng = np.random.default_rng(seed)
    X = rng.normal(size=(count, 3))
    labels = (X[:, 0] - 0.3) ** 2 + X[:, 1] ** 2 + rng.normal(0, 0.4, count) < 1.4
    rows = (f"{n},{a:.4f},{b:.4f},{c:.4f},{int(y)}\n" for n, ((a, b, c), y) in enumerate(zip(X, labels, strict=True)))
    (folder / "rows.csv").write_text("id,a,b,c,label\n" + "".join(rows))


def write_notebook(folder: Path, cells: list[str] = CELLS, name: str = "circle.ipynb") -> Path:
    write_rows(folder)
    (folder / name).write_text(notebook_text(cells))
    return folder / name


def script_text(cells: list[str] = CELLS, separator: str = "\n\n") -> str:
    lines = (line for line in separator.join(cells).splitlines() if line[:1] not in ("%", "!"))
    return "\n".join(lines) + "\n"
