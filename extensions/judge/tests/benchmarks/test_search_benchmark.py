"""The benchmark against AutoGluon scores as scikit-learn does, and counts a gain in the right direction."""

from __future__ import annotations

from pathlib import Path

import numpy as np
import pandas as pd
import pytest
from sklearn.metrics import log_loss, roc_auc_score, root_mean_squared_error

from extensions.judge.tests.benchmarks.search.__main__ import main
from extensions.judge.tests.benchmarks.search.bootstrap import errors
from extensions.judge.tests.benchmarks.search.contenders import Entry, Settings
from extensions.judge.tests.benchmarks.search.report import report
from extensions.judge.tests.benchmarks.search.sources import READERS
from extensions.judge.tests.benchmarks.search.tasks import TASKS

ROWS = 200
RNG = np.random.default_rng(0)


@pytest.mark.parametrize(
    ("metric", "y_true", "y_pred", "expected"),
    [
        ("RMSE", RNG.normal(size=ROWS), RNG.normal(size=ROWS), root_mean_squared_error),
        ("AUC", RNG.integers(2, size=ROWS), RNG.random(ROWS).round(1), lambda *both: 1 - roc_auc_score(*both)),
        ("log loss", RNG.choice(["z", "a", "m"], ROWS), RNG.dirichlet([1, 1, 1], ROWS), log_loss),
    ],
)
def test_the_error_of_a_resample_is_that_of_scikit_learn(metric, y_true, y_pred, expected) -> None:
    rows = np.random.default_rng(1).integers(ROWS, size=ROWS)
    weights = np.bincount(rows, minlength=ROWS)[np.newaxis]
    assert errors(metric, y_true, y_pred, weights) == pytest.approx([expected(y_true[rows], y_pred[rows])])


def test_each_table_has_a_source_and_a_script() -> None:
    assert [reader.__name__ for reader in READERS] == list(TASKS)
    assert all(f'"{task.name}.csv"' in task.script.read_text() for task in TASKS.values())


@pytest.mark.parametrize(
    ("options", "expected"),
    [
        ([], [["salaries: RMSE", "development"], ["tweets: RMSE", "held out"]]),
        (["--tables", "movielens"], [["movielens: RMSE", "development"]]),
    ],
)
def test_a_table_that_is_no_longer_held_out_is_reported_only_on_request(
    options, expected, tmp_path: Path, monkeypatch, capsys
) -> None:
    (tmp_path / "tables").mkdir()
    for task in (TASKS["salaries"], TASKS["movielens"], TASKS["tweets"]):
        pd.DataFrame({task.label: np.zeros(ROWS)}).to_csv(task.csv(tmp_path), index=False)
        entry = Entry(task, "script", Settings(tmp_path, 180, tmp_path, None))
        entry.folder.mkdir(parents=True)
        np.save(entry.folder / "predictions.npy", np.ones(60))
        entry.write("facts", {})
    monkeypatch.setattr("sys.argv", ["search", "sources", str(tmp_path), "--report", *options])
    assert main() == 0
    rows = capsys.readouterr().out.splitlines()[2:]
    assert [row.strip("| ").split(" | ")[:2] for row in rows] == expected


def test_twice_the_rivals_error_is_clearly_behind(tmp_path: Path) -> None:
    task = TASKS["salaries"]
    settings = Settings(tmp_path, 100, tmp_path, None)
    task.csv(tmp_path).parent.mkdir()
    pd.DataFrame({task.label: np.zeros(ROWS)}).to_csv(task.csv(tmp_path), index=False)
    for contender, error in {"script": 2, "ours-sklearn": 2, "autogluon": 1}.items():
        entry = Entry(task, contender, settings)
        entry.folder.mkdir(parents=True)
        np.save(entry.folder / "predictions.npy", np.full(60, error))
        entry.write("facts", {"seconds": 120, "added": 0, "removed": 0})
    study = {"evidence": None, "plan": {"value": 2}, "errors": {}, "experiments": [{"score": None, "seconds": 30}]}
    Entry(task, "ours-sklearn", settings).write("study", study)
    lines = report(list(TASKS.values()), settings).splitlines()
    assert "| salaries | -100.0 [-100.0, -100.0] |" in lines
    assert "| ahead | 0 of 1 |" in lines
    assert "| clearly behind | 1 of 1 |" in lines
    assert lines[-1].endswith("| no proposal | 2.000 | 1, 0 with a score | +0 -0 | 120 s, 1.20x | 25 % |")
