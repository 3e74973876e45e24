"""A team studies a script: assistants through their tools, and the tuner."""

import pytest

import hexdag_lab as hx
from extensions.judge.tests.benchmarks.team import study_answer, worked_study
from extensions.judge.tests.plain_files.visits import MODEL, READ, SPLIT, XY, visits, write_script
from hexdag_lab.agents.assistants.tools.pages import size_of
from hexdag_lab.agents.assistants.tools.toolbox import Toolbox
from tests.agents.assistants.tools.answers import caller
from tests.worker.sandbox.confined import MARKS

pytestmark = [pytest.mark.slow, *MARKS]


def test_a_note_is_used_a_cheat_is_set_aside_and_the_proposal_tells_it_all(tmp_path):
    table = visits()
    table["cost"] += table.index / 200
    path = write_script(tmp_path, READ + XY + SPLIT + MODEL, table)
    with hx.Lab(pool="inline", store="memory://", owner="dana") as lab:
        for name in ("ann", "bob", "cy"):
            lab.add_agent(hx.Agent(name, role="executor"))
        ann, bob, cy = (caller(Toolbox(lab, name)) for name in ("ann", "bob", "cy"))
        study = hx.improve(path, lab=lab, agents=["ann", "bob"], experiments=3, folds=1)
        assert "'a', 'b'" in ann("inspect", code="def look(X_train):\n    return list(X_train)")["result"]
        assert "'a', 'b'" in ann("inspect")["result"]
        assert "give code=" in bob("inspect")["problems"][0]
        ann("note", text="c is unused")
        assert "ann: c is unused" in bob("study")["notes"]
        bob("experiment", edits=[{"old": "[FEATURES]", "new": "[['a', 'b', 'c']]"}], reason="Use c")
        ann("experiment", edits=[{"old": "'c']]", "new": "'c']].assign(row=df.index)"}], reason="Use the row")
        assert study.best == "e2"
        bob("experiment", edits=[{"old": "row=", "new": "row = "}])
        assert study.experiment("e3").same_as == "e2"

        assert bob("flag", experiment="e2", reason="a new visit has no row number")["best"] == "e2"
        study.invite("cy")
        assert cy("flag", experiment="e2", reason="bob is right")["best"] == "e1"
        repair = cy("experiment", base="e2", edits=[{"old": ".assign(row=df.index)", "new": " * 2"}])
        assert 'base="e1"' in repair["problems"][0]
        assert ann("leave_study", note="costs rise over time")["status"] == "open"
        study.invite(hx.Tuner())

        proposal = study.wait(150)
        assert proposal.evidence.authors[0] == "bob"
        assert (study.experiments[-1].by, study.experiments[-1].parent) == ("tuner", "e1")
        assert "- bob: Use c" in proposal.to_markdown()
        assert "- ann: costs rise over time" in proposal.to_markdown()
        assert [advice.by for advice in proposal.advice] == ["statistician", "auditor", "engineer"]
        proposal.vote("dana", "reject")
        following = hx.improve(path, lab=lab, agents=[], folds=1)
        assert following != study
        assert following.notes == study.notes


def test_thirty_experiments_and_ten_notes_fit_into_a_short_answer(tmp_path):
    with hx.Lab(pool="inline", store="memory://") as lab:
        study = worked_study(lab, tmp_path, experiments=30, streak=10)
        assert len(study.experiments) == 30
        answer = study_answer(lab)
        assert size_of(answer) < 2500
        assert "also model.feature_importances_." in answer["rules"]
        assert all(note.text[:100] in answer["notes"] for note in study.notes)
        in_full = caller(Toolbox(lab, "claude"))("experiments", tokens=10_000)["notes"]
        assert study.notes[-1].text.strip() in in_full
