"""A notebook in which `hx.improve()` is called, and its kernel's history."""

from __future__ import annotations

from pathlib import Path
from types import SimpleNamespace
from typing import Any

import pytest

from extensions.judge.tests.plain_files.samples import notebook_text
from hexdag_lab.judge.plain_files.source import cell_names, running_cell
from tests.worker.sandbox.confined import MARKS

SPLIT = """from sklearn.datasets import make_moons
from sklearn.model_selection import train_test_split
X_train, X_test, y_train, y_test = train_test_split(*make_moons(800, noise=0.2, random_state=0), random_state=0)"""
MODEL = "from sklearn.linear_model import LogisticRegression\nmodel = LogisticRegression().fit(X_train, y_train)"
SVC = "from sklearn.svm import SVC\nmodel = SVC().fit(X_train, y_train)"
CELLS = ["# Moons, by logistic regression", SPLIT, MODEL, "print(model.score(X_test, y_test))"]


def write(path: Path, cells: list[str]) -> Path:
    path.write_text(notebook_text(cells))
    return path


@pytest.fixture
def history(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> list[str]:
    """The cells that the kernel of `Untitled.ipynb` has run."""
    shell = SimpleNamespace(history_manager=SimpleNamespace(input_hist_raw=[""]))
    for module in (running_cell, cell_names):
        monkeypatch.setattr(module, "current_shell", lambda: shell)
    monkeypatch.setattr(running_cell, "notebook_name", lambda _: str(tmp_path / "Untitled.ipynb"))
    monkeypatch.chdir(tmp_path)
    return shell.history_manager.input_hist_raw


def slow(test: Any) -> Any:
    for mark in (pytest.mark.slow, pytest.mark.timeout(400), *MARKS):
        test = mark(test)
    return test
