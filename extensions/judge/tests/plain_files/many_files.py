"""Checks many small scripts in one process, which imports a large library only once. Each sets the variable `score`."""

from functools import partial
from pathlib import Path
from typing import NamedTuple

import pytest

from extensions.judge.tests.plain_files.visits import visits
from hexdag_lab.core.base.errors import Refused
from hexdag_lab.core.evidence.file_check import MainScore
from hexdag_lab.core.evidence.finding import Finding
from hexdag_lab.judge.plain_files.facts.checked_run import CheckedRun
from hexdag_lab.judge.plain_files.judging.first_process import run_checks
from hexdag_lab.judge.plain_files.running.confinement.child import cell_process
from hexdag_lab.judge.plain_files.running.confinement.private_copy import enter_private_copy
from hexdag_lab.judge.plain_files.running.first_run.choosing import ScoreChoice
from hexdag_lab.judge.plain_files.running.first_run.plain_run import PlainRun
from hexdag_lab.judge.plain_files.source.reading import file_request

TEST_ROWS = 150
HEAD = """import numpy as np, pandas as pd
from sklearn.metrics import accuracy_score, roc_auc_score
from sklearn.model_selection import train_test_split
df = pd.read_csv('visits.csv')
X = df[['a', 'b', 'c']]
"""
SPLIT = "X_train, X_test, y_train, y_test = train_test_split(X, y, random_state=0)\n"
CLASSES = f"y = (df.cost > 1).astype(int)\n{SPLIT}"
THREE_CLASSES = f"y = (df.cost > 0).astype(int) + (df.cost > 2)\n{SPLIT}"
AMOUNTS = f"y = df.cost\n{SPLIT}"


class Checked(NamedTuple):
    """`own` is the variable of the script that has this `name`, and `refusal` says why no study fits it."""

    name: str
    own: float
    score: MainScore | None
    findings: tuple[Finding, ...]
    refusal: str

    def having(self, state):
        return [finding.check for finding in self.findings if finding.state == state]

    def assert_is_honest(self, metric):
        assert (self.score.metric, self.score.rows, self.refusal) == (metric, TEST_ROWS, ""), self.name
        assert self.score.value == pytest.approx(self.own, rel=1e-5), self.name
        assert self.having("failed") == self.having("not_run") == [], self.name

    def assert_has_no_score(self, reason):
        assert self.score is None
        [finding] = (finding for finding in self.findings if finding.check == "metric")
        assert reason in finding.text
        assert reason in self.refusal


def write_file(folder, text, name="job.py"):
    visits().to_csv(folder / "visits.csv", index=False)
    (folder / name).write_text(HEAD + text)
    return folder / name


def check_all(folder, scripts):
    """Return each script as `Checked`, by its name."""
    paths = [write_file(folder, text, f"job{number}.py") for number, text in enumerate(scripts.values())]
    requests = [file_request(path, None, None) for path in paths]
    with cell_process(partial(enter_private_copy, (), requests[0].directory), _check_each, requests) as process:
        return {name: Checked(name, *process.receive()) for name in scripts}


def _check_each(send, copy, requests):
    for request in requests:
        run = PlainRun(request.file, Path(copy.twin(request.path)), {}, copy)
        run.run(lambda progress: None)
        for index in run.failed:
            raise run.failed_cell(index)
        choice = ScoreChoice(run, [])
        chosen, refusal = None, ""
        try:
            chosen = choice.choose(None, "")
        except Refused as refused:
            refusal = refused.message
        outcome = run_checks(CheckedRun(run, choice, chosen, []))
        send((float(run.variables["score"]), outcome.score, outcome.findings, refusal))
