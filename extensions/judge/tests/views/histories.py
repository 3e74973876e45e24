"""Histories for the tests of screens. They are recorded without running the file."""

from __future__ import annotations

from pathlib import Path

import hexdag_lab as hx
from extensions.judge.tests.plain_files.samples import notebook_text
from hexdag_lab.core.evidence.evidence import Evidence
from hexdag_lab.core.evidence.file_check import BaseComparison, FileCheck, MainScore
from hexdag_lab.core.evidence.finding import Finding
from hexdag_lab.judge.file_changes.histories import open_history
from hexdag_lab.judge.file_changes.history.history import FileHistory
from hexdag_lab.judge.file_changes.history.reading import read_code

LOAD = """import pandas as pd
from sklearn.model_selection import train_test_split
from sklearn.tree import DecisionTreeClassifier

df = pd.read_csv("rows.csv")
X_train, X_test, y_train, y_test = train_test_split(df[["a", "b"]], df["label"], random_state=0)"""
SCORE = "print(model.score(X_test, y_test))"
LEAK = Finding("overlap", "failed", "The test rows are training rows too", file="circle.ipynb", cell=3, line=1)
OTHER_ROWS = "The test rows are others now"


def cells(depth: int) -> list[str]:
    """A notebook whose third cell has the model."""
    return ["# A circle", LOAD, f"model = DecisionTreeClassifier(max_depth={depth}).fit(X_train, y_train)", SCORE]


def record(
    lab: hx.Lab,
    path: Path,
    depth: int,
    value: float | None,
    verdict: str = "",
    *,
    why: str = "",
    rows: str = "rows",
    metric: str = "accuracy_score",
    findings: tuple[Finding, ...] = (),
    title: str = "",
) -> FileHistory:
    """Write and record a version, with a check if it has a `value`."""
    path.write_text(notebook_text(cells(depth)))
    history = open_history(lab, path)
    before = history[-1].value if history else None
    version = history.record(read_code(path), title=title)
    if value is None:
        return history
    comparison = None
    if verdict:
        gain = value - (before or 0)
        figures = {"holdout_before": before, "holdout_after": value, "interval": (gain - 0.02, gain + 0.02)}
        evidence = Evidence("", "", metric, "max", 0, 0, 0, verdict=verdict, why=why, subject="file", **figures)
        comparison = BaseComparison(f"v{version.number - 1}", evidence, version.number - 1)
    score = MainScore(metric, value, "max", "model", "label", 100, cell=4, line=1)
    history.record_check(version.number, FileCheck(score, findings, comparison=comparison, test_rows=rows), {})
    return history


def record_week(lab: hx.Lab, path: Path) -> FileHistory:
    """Record a gain, a leak, a loss, and two versions on other test rows."""
    record(lab, path, 1, 0.70)
    record(lab, path, 2, 0.80, "better")
    record(lab, path, 3, 0.99, "unchecked", findings=(LEAK,))
    record(lab, path, 4, 0.74, "worse")
    record(lab, path, 5, 0.86, "unchecked", why=OTHER_ROWS, rows="new rows")
    return record(lab, path, 6, 0.87, "unclear", rows="new rows")
