"""What the first fold decides: whether a candidate is hopeless, and whether code has repeated itself."""

from dataclasses import dataclass
from types import SimpleNamespace

import numpy as np
import pytest

import hexdag_lab as hx
from extensions.judge.tests.plain_files.samples import write_rows
from hexdag_lab.core.runs.early_stop import FirstFoldRule, StoppedAtFirstFold
from hexdag_lab.judge.built_in_agents.base import BuiltInExperiments
from hexdag_lab.judge.built_in_agents.time_budget import time_budget
from hexdag_lab.judge.plain_files.rows.scorers import LibraryScorer
from hexdag_lab.judge.plain_files.running.replay.inputs import FitsInput, LabelsInput, TableView
from hexdag_lab.judge.plain_files.study.first_fold import is_reproduced, stop_if_hopeless
from hexdag_lab.judge.plain_files.study.graph import score, search_score
from hexdag_lab.scores.comparison import noise_of
from hexdag_lab.worker.sandbox.confine import obstacle

ROWS = 480
ERROR = LibraryScorer("mean_absolute_error", {})


def noise(seed, scale=1.0):
    return np.random.default_rng(seed).normal(0, scale, ROWS)


def stop_of(predictions, *, scorer=ERROR, groups=None, is_ordered=False, seconds=1.0):
    """Race against errors of size 1, on the first of four equal folds, with ten seconds for all."""
    rows = np.arange(ROWS)
    fit = SimpleNamespace(deal=SimpleNamespace(train=rows, scored=rows), labels=3 * noise(0))
    folds = FitsInput([fit] * 4, [fit.labels + noise(1)] * 4, unhidden=fit)
    given = SimpleNamespace(scorer=scorer, table=TableView(None, rows, (), (), None, groups, is_ordered))
    try:
        stop_if_hopeless(given, folds, FirstFoldRule("race", None, 10.0), fit.labels + predictions, seconds)
    except StoppedAtFirstFold as stop:
        return stop.args
    return None


@pytest.mark.parametrize("scorer", [ERROR, LibraryScorer("r2_score", {})])
@pytest.mark.parametrize(
    "arrangement", [{}, {"groups": np.arange(ROWS) // 40}, {"groups": np.arange(ROWS) // 40, "is_ordered": True}]
)
def test_only_a_clear_loss_stops_a_candidate(scorer, arrangement):
    cause, difference, needed = stop_of(noise(2, 4.0), scorer=scorer, **arrangement)
    assert (cause, difference > 0, needed) == ("lost", scorer.best == "min", 4.0)
    assert stop_of(noise(2, 0.3), scorer=scorer, **arrangement) is None
    assert stop_of(noise(1), scorer=scorer, **arrangement) is None


@pytest.mark.slow
def test_a_candidate_that_is_as_good_is_seldom_stopped():
    assert sum(stop_of(np.random.default_rng(seed).permutation(noise(1))) is not None for seed in range(40)) <= 2


def test_a_fold_without_an_interval_stops_nothing():
    assert stop_of(noise(2, 4.0), groups=np.zeros(ROWS, int)) is None
    assert stop_of(np.full(ROWS, np.nan)) is None


def test_a_first_fold_that_is_too_slow_saves_the_others():
    cause, difference, needed = stop_of(noise(2, 0.3), seconds=4.0)
    assert (cause, difference < 0, needed) == ("time", True, 16.0)


@pytest.mark.parametrize(
    ("earlier", "again", "is_proof"),
    [
        (noise(1), noise(1), True),
        (noise(1), noise(1) + 1e-12, False),
        (np.arange(ROWS), np.arange(ROWS), False),
        (np.arange(ROWS) % 2.0, np.arange(ROWS) % 2.0, False),
    ],
)
def test_only_many_equal_numbers_prove_that_code_repeats_itself(earlier, again, is_proof):
    assert is_reproduced(earlier, again) is is_proof


def test_the_search_has_the_same_scores_and_about_the_same_noise_from_fewer_parts():
    truth = LabelsInput(noise(0), None, False)
    rough, full = (
        [node([noise(seed)], truth, [ERROR])[ERROR.name] for seed in (1, 2)] for node in (search_score, score)
    )
    assert rough == full
    assert (len(rough[0].parts), len(full[0].parts)) == (24, 200)
    assert noise_of(*rough) == pytest.approx(noise_of(*full), rel=0.35)


SCRIPT = """import pandas as pd
from sklearn.metrics import roc_auc_score
from sklearn.model_selection import train_test_split
from sklearn.neighbors import KNeighborsClassifier

df = pd.read_csv("rows.csv")
X_train, X_test, y_train, y_test = train_test_split(df[["a", "c"]], df["label"], random_state=0)
model = KNeighborsClassifier(60, weights="distance").fit(X_train, y_train)
print(roc_auc_score(y_test, model.predict_proba(X_test)[:, 1]))
"""


@dataclass(frozen=True)
class Columns(BuiltInExperiments):
    """Tries the two columns that matter, the original model with one more neighbour, and a fit that takes an hour."""

    name = "columns"
    title = "the picker of columns"

    def __call__(self, study):
        edits = [('"c"', '"b"'), ("(60", "(61"), ("model =", "__import__('time').sleep(3600)\nmodel =")][
            len(study.experiments) :
        ]
        assert time_budget(study).allowed == pytest.approx(time_budget(study).left / 3, rel=0.1)
        if not edits or study.state.queue:
            return None
        return {"cells": {key: text.replace(*edits[0]) for key, text in study.cells.items()}, "base": "baseline"}


@pytest.mark.slow
@pytest.mark.process
def test_a_study_stops_the_loser_and_proposes_the_winner(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    monkeypatch.setattr("hexdag_lab.core.machine.studies.pacing.MIN_SLOW_FOLD_SECONDS", 0.0)
    limits = iter([300.0, 300.0, 20.0])
    monkeypatch.setattr("hexdag_lab.core.machine.studies.pacing.allowed_seconds", lambda *_: next(limits))
    write_rows(tmp_path, 1600)
    (tmp_path / "train.py").write_text(SCRIPT)
    with hx.Lab(pool="inline", store="memory://", owner="dana") as lab:
        study = hx.improve("train.py", lab=lab, agents=[Columns().as_agent()], seconds=900, sandbox=not obstacle())
        evidence = study.wait(300).evidence
        winner, loser, sleeper = (experiment.record for experiment in study.experiments)
        assert study.errors == {}
    assert (loser.rival, loser.score) == ("e1", None)
    assert loser.early_stop.cause == "lost"
    assert loser.early_stop.estimate < winner.score - 0.05
    assert (sleeper.early_stop.cause, sleeper.early_stop.estimate) == ("time", None)
    assert sleeper.seconds < sleeper.time_limit  # the first fold has only its share
    assert (evidence.experiment, evidence.control, evidence.verdict) == ("e1", "faithful", "better")
