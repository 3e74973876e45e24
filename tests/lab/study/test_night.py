"""Stop, discard, extend and idle, through a lab. Their rules are tested in tests/core/machine/test_night.py."""

import pytest

import hexdag_lab as hx
from hexdag_lab.lab.admin.storage_admin import audit
from hexdag_lab.lab.study.study import NOTHING_BETTER
from hexdag_lab.runtime.notices.notices import notices
from hexdag_lab.views.render import terminal
from tests.lab.conftest import until
from tests.lab.study.conftest import DAG, improved, slope

pytestmark = pytest.mark.slow

TRAINS = "def predict(features):\n    print('loss 5.0', flush=True)\n    while True:\n        pass\n"


def climbing(study):
    return slope(1.5 + len(study.experiments) / 2)


def test_a_running_experiment_shows_its_output_and_can_be_stopped(study):
    e = study.submit(code={"predict": TRAINS})
    until(lambda: "loss 5.0" in e.output)
    e.stop()
    assert (e.state, e.error, e.output) == ("FAILED", "Stopped: dana stopped it", "loss 5.0\n")
    assert study.submit(**slope(3.0)).wait(30).score == 0


def test_discarding_what_is_proposed_withdraws_the_proposal(study):
    honest, leak = study.submit(**slope(2.0)).wait(30), study.submit(**slope(3.0)).wait(30)
    first = study.propose()
    leak.discard(reason="a leak")
    assert (first.state, leak.state, leak.discarded, honest.discarded) == ("WITHDRAWN", "SUCCEEDED", "a leak", None)
    assert study.propose().evidence.experiment == honest == study.simplest


def test_an_extension_wakes_the_agents_and_the_next_proposal_replaces_the_open_one(run):
    study = improved(run, agents=[hx.Agent("up", "executor", experiment=climbing)], experiments=1)
    first = study.wait(30)
    with pytest.raises(ValueError, match="has used all its 1 experiment,"):
        study.extend(seconds=60)
    with pytest.raises(hx.NotAllowed, match="only a person may extend"):
        study.extend(experiments=1, by="claude")
    extension = study.extend(experiments=1)
    assert (extension.state, extension.kind, study.terms.experiments) == ("APPLIED", "study", 2)
    second = study.wait(30)
    assert (first.state, second.evidence.experiment, second.evidence.looks) == ("SUPERSEDED", "e2", 2)
    second.vote("dana", "approve")
    run.wait(30)
    with pytest.raises(hx.Refused, match="has left the study's baseline"):
        study.extend(experiments=1)


def test_an_extension_without_a_gain_is_not_said_to_be_stopped(study):
    study.submit(**slope(3.0)).wait(30)
    first = study.propose()
    study.extend(experiments=1)
    assert study.propose().id == first.id
    assert (study.open, study.state.ended) == (False, NOTHING_BETTER)


def test_an_extension_waits_for_the_policy_also_over_a_restart(tmp_path):
    store = f"sqlite:///{tmp_path}/lab.db"
    with hx.Lab(pool="inline", store=store, owner="dana", policy=hx.Unanimous()) as lab:
        lab.add_agent(hx.HumanAgent("marie"))
        run = lab.start(DAG, run_id="fit")
        run.wait(30)
        study = improved(run)
        study.opening.vote("marie", "approve")
        study.stop()
        study.wait(30)
        extension = study.extend(experiments=5).id
        assert not study.open
        card = terminal.study_lines(run.state, run.state.proposals[extension])
        assert any(line.plain.startswith("Limits: 105 experiments") for line in card)
    with hx.Lab(pool="inline", store=store, owner="dana") as lab:
        run = lab.attach("fit")
        run.proposal(extension).vote("marie", "approve")
        assert run.studies[0].submit(**slope(3.0)).wait(30).score == 0
        assert run.studies[0].propose().evidence.after == 0
    assert not audit(store, "fit").findings


def test_a_study_whose_agent_has_no_idea_says_so_by_notice(run):
    study = improved(run, agents=[hx.Agent("blank", "executor", experiment=lambda study: None)])
    until(lambda: study.idle)
    (notice,) = notices(study.feed.state, 0.0, since=0.0)
    assert (notice.body["type"], notice.body["reason"]) == ("warning", "blank: it has no more ideas")
