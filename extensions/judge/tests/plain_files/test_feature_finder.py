"""The default agents together, from the file to the pull."""

import pytest

import hexdag_lab as hx
from extensions.judge.tests.plain_files.visits import MODEL, READ, SPLIT, XY, user_score, write_script
from hexdag_lab.judge.built_in_agents.feature_finder import agent
from tests.worker.sandbox.confined import MARKS

pytestmark = [pytest.mark.slow, *MARKS]


def test_the_tuner_begins_and_then_builds_on_the_features(lab, tmp_path, monkeypatch):
    def after_the_tuners_result(study, search, next_trial=agent._next_trial):
        study.experiments[0].wait(150)
        return next_trial(study, search)

    # So the tuner looks for its turn while the finder's experiment runs, as it does with a slow model.
    monkeypatch.setattr(agent, "_next_trial", after_the_tuners_result)
    monkeypatch.setattr("hexdag_lab.lab.study.experimenters.POLL_INTERVAL", 0.01)
    path = write_script(tmp_path, READ + XY + SPLIT + MODEL)
    study = hx.improve(path, lab=lab, experiments=3)
    proposal = study.wait(150)
    assert [experiment.by for experiment in study.experiments] == ["tuner", "features", "tuner"], study.errors
    assert study.experiments[2].parent == "e2"
    assert (proposal.evidence.verdict, list(proposal.evidence.new_columns)) == ("better", ["c"])
    assert "add " in proposal.title.lower()
    assert "- features: Add " in proposal.to_markdown()
    assert "in validation" in proposal.to_markdown()
    proposal.vote("dana", "approve")
    study.run.wait(60)
    study.run.pull(path)
    assert user_score(path) == pytest.approx(proposal.evidence.holdout_after)


def test_the_lines_go_into_the_module_that_prepares_both_of_the_data_files(lab, tmp_path):
    (tmp_path / "steps.py").write_text("def prepare(rows):\n    return rows[['a', 'b']], rows['cost']\n")
    reads = [f"X_{side}, y_{side} = prepare(pd.read_csv('{side}.csv'))\n" for side in ("train", "test")]
    path = write_script(tmp_path, "".join(["from steps import prepare\n", *reads, MODEL]))
    study = hx.improve(path, lab=lab, agents=[hx.FeatureFinder()])
    study.feed.wait(lambda state: state.study.tried or state.study.paused, 120)
    assert study.errors == {}
    experiment = study.experiment("e1").wait(60)
    study.stop()
    assert "    rows['a_squared'] = rows['a'] ** 2\n" in experiment.files["steps.py"]
    assert experiment.score < study.baseline.score / 2


def test_it_says_once_why_it_cannot_write(lab, tmp_path):
    path = write_script(tmp_path, READ + XY + SPLIT + MODEL + "print(model.predict([[1, 2]]))\n")
    study = hx.improve(path, lab=lab, agents=[hx.FeatureFinder()])
    assert study.wait(120) is None
    assert (study.state.looks, study.experiments) == (1, [])
    assert "`model.predict([[1, 2]])` below the score would lack the new columns" in study.notes[0].text
