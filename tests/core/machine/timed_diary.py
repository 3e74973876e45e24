"""The diary of a study whose experiments take time."""

from dataclasses import replace

import pytest

from hexdag_lab.core.machine import messages as ms
from hexdag_lab.core.runs.early_stop import FirstFoldResult
from hexdag_lab.core.runs.run import Failure
from hexdag_lab.core.studies.subject import GraphSubject
from hexdag_lab.core.votes.agent import Role, Seat
from tests.core.machine.study_diary import StudyDiary
from tests.lab.study.script_graph import PLAN

TUNER = Seat("tuner", Role.EXECUTOR, experiments="here", no_foreign_code=True)
BOB = Seat("bob", Role.EXECUTOR, experiments="here")
LOST = FirstFoldResult("lost", 0.25, 8.0)


class TimedDiary(StudyDiary):
    """`model` takes `seconds`, and ends as the sandbox ends it."""

    def __init__(self, agents=("tuner",), **terms):
        terms = {"seconds": 90.0, **terms}
        super().__init__(lambda params: params.get("loss", 1.0), seats=(TUNER, BOB), agents=agents, **terms)

    def _report(self, task):
        head = self.now, task.node, task.fence
        seconds = task.params.get("seconds", 1.0)
        if seconds > task.timeout:
            return ms.Failed(*head, task.timeout + 0.01, Failure("TimeoutError", "it was stopped"))
        rule = task.confined.first_fold
        if rule is not None and rule.kind == "race" and task.params["loss"] > 1:
            return ms.Failed(*head, 2.0, Failure("StoppedAtFirstFold", ""), first_fold=LOST)
        return replace(super()._report(task), seconds=seconds)

    def at(self, now):
        self.now = now
        self.send(ms.Tick(now))
        return self


@pytest.fixture
def file_diary(monkeypatch):
    """The diary's graph stands for that of a file: `model` has the predictions."""
    subject = GraphSubject(("model",), "loss", "final", "lower")
    monkeypatch.setattr("hexdag_lab.core.studies.terms.StudyTerms.subject", subject)
    plan = replace(PLAN, folds=4, request=replace(PLAN.request, is_short_search=True))
    return lambda **terms: TimedDiary(plan=plan, counts_from_first_experiment=True, **terms)
