"""A further built-in agent is one class and one entry in a list."""

from dataclasses import replace

import pytest

import hexdag_lab as hx
from hexdag_lab.cli.main import parser
from hexdag_lab.core.machine.explain.title import title_of
from hexdag_lab.core.machine.studies.requests import cannot_read
from hexdag_lab.core.runs.change_summary import DescribedChange
from hexdag_lab.judge.built_in_agents.base import BuiltInExperiments
from hexdag_lab.judge.built_in_agents.listing import BUILT_IN_AGENTS
from hexdag_lab.judge.cli.study_limits import is_short_search
from hexdag_lab.judge.plain_files.study.options import StudyOptions
from hexdag_lab.views.model.team import team_data
from tests.worker.sandbox.confined import MARKS

pytestmark = MARKS

SCRIPT = """\
from sklearn.datasets import make_regression
from sklearn.linear_model import Ridge
from sklearn.model_selection import train_test_split
X, y = make_regression(200, 3, noise=1, random_state=0)
X_train, X_test, y_train, y_test = train_test_split(X, y, random_state=0)
model = Ridge(alpha=9000).fit(X_train, y_train)
print(model.score(X_test, y_test))
"""
WARNING = "The loosener tries one alpha."


class Loosening(BuiltInExperiments):
    name = "loosener"
    title = "the loosener"

    def __call__(self, study):
        if any(experiment.by == study.agent for experiment in study.experiments):
            return None
        cells = {number: text.replace("9000", "1") for number, text in study.cells.items()}
        return {"cells": cells, "reason": "Try alpha=1", "summary": DescribedChange("Shrink less")}

    def warnings_for_file(self, plan, cells):
        yield WARNING


@pytest.fixture(autouse=True)
def _third_agent():
    BUILT_IN_AGENTS.append(Loosening)
    yield
    BUILT_IN_AGENTS.remove(Loosening)


def title_without_summaries(state, id_):
    """The title that a journal of 0.4 would give."""
    proposal = state.proposals[id_]
    steps = tuple(replace(step, summary=None) for step in proposal.evidence.steps)
    return title_of(state, replace(proposal, evidence=replace(proposal.evidence, steps=steps)))


def test_the_defaults_and_the_command_know_it(shell):
    assert [agent.id for agent in StudyOptions().team()] == ["features", "tuner", "loosener"]
    assert "loosener" in shell("improve", "--help")
    options = parser().parse_args(["improve", "ridge.py", "--with", "loosener"])
    options.agents = ["loosener"]
    assert is_short_search(options)


@pytest.mark.slow
def test_it_works_by_default_in_python(tmp_path, monkeypatch):
    for kind in BUILT_IN_AGENTS[:-1]:
        monkeypatch.setattr(kind, "is_default", False)
    (tmp_path / "ridge.py").write_text(SCRIPT)
    with hx.Lab(pool="inline", store="memory://", owner="dana") as lab:
        study = hx.improve(tmp_path / "ridge.py", lab=lab, folds=1)
        proposal = study.wait()
        assert proposal.title == "Shrink less"
        assert title_without_summaries(study.run.state, proposal.id) == "Tune Ridge in ridge.py"
        assert cannot_read(study.run.state, study.terms) == "loosener"
        assert team_data(study.feed.state, "dana", may_invite=True)["candidates"] == ["features", "tuner"]


@pytest.mark.slow
def test_the_command_runs_it_and_records_what_python_does(shell):
    script = shell.home / "ridge.py"
    script.write_text(SCRIPT)
    said = shell("improve", "ridge.py", "--with", "loosener", "--yes", "--pool", "inline", "--folds", "1")
    assert WARNING in said
    assert "Shrink less" in said
    shell("audit", "ridge")  # the summary is signed with its experiment
    with hx.Lab(pool="inline", store=f"sqlite:///{shell.home}/.hexdag/lab.db") as lab:
        plan = lab.open_run("ridge").studies[0].plan
    assert plan.request.is_short_search
    assert plan.request.arguments
    assert plan.request.code_digest
