"""Who opens a study, on what, and what its card says."""

from types import SimpleNamespace

import pytest

import hexdag_lab as hx
from tests.lab.study.conftest import DAG, improved, slope


@pytest.mark.slow
def test_the_card_says_who_may_run_what(study):
    said = "\n".join(study.opening.terms.lines())
    assert "claude may run code in place of features and predict without a vote, to lower mean of loss" in said
    assert "100 experiments, 8 h in all, 10 min for each" in said
    assert "will see the rows" in said
    assert 'controller="process"' in said
    assert study.isolated


@pytest.mark.slow
def test_while_its_vote_waits_a_study_is_not_open(lab):
    lab.add_agent(hx.HumanAgent("marie"))
    run = lab.start(DAG, policy=hx.HumanApproval())
    run.wait(30)
    study = improved(run)
    assert (study.open, study.experiments, study.opening.kind) == (False, [], "study")
    with pytest.raises(hx.Refused, match="has not started, because its terms are OPEN"):
        study.submit(**slope(2.0))
    study.opening.vote("marie", "approve")
    assert study.open
    assert study.submit(**slope(3.0)).wait(30).score == 0
    assert run.wait(30)


def test_an_opening_is_rejected_if_the_baseline_has_changed_since_the_vote_began(lab):
    lab.add_agent(hx.HumanAgent("marie"))
    run = lab.start(DAG, policy=hx.HumanApproval())
    run.wait(30)
    study = improved(run)
    run.set_params("predict", {"slope": 2.0}).vote("marie", "approve")
    study.opening.vote("marie", "approve")
    assert "predict was changed" in study.status
    assert (study.open, run.studies) == (False, [])


def test_only_a_person_opens_a_study(run):
    with pytest.raises(hx.NotAllowed, match="only a person"):
        improved(run, by="claude")


@pytest.mark.parametrize(
    ("objective", "terms", "said"),
    [
        ("lss", {}, "no node 'lss'"),
        ("loss.rmse", {}, "gives no score"),
        ("report", {}, "gives no score"),
        ("loss", {"may_change": ["loss"]}, "may not change its objective"),
        ("loss", {"may_change": ["report"]}, "does not depend on report"),
        ("loss", {"may_change": []}, "names no node"),
        ("loss", {"holdout": "predict"}, "may not change its holdout"),
        ("loss", {"holdout": "valid"}, "cannot be the holdout"),
        ("loss", {"holdout": "held_out"}, "depends on no node"),
    ],
)
def test_nodes_that_do_not_fit_are_refused(run, objective, terms, said):
    with pytest.raises(hx.Refused, match=said):
        run.improve(objective, **{"may_change": ["predict"], **terms})
    assert run.proposals == {}


@pytest.mark.parametrize(
    "terms", [{"experiments": 0}, {"seconds": -1}, {"timeout": "1h"}, {"best": "low"}, {"holdout": ".rows"}]
)
def test_limits_are_checked(run, terms):
    with pytest.raises(ValueError, match=next(iter(terms))):
        improved(run, **terms)


def test_a_stale_or_failed_baseline_is_refused(run):
    other_rows = hx.NodeSpec("rows", lambda: [1.0] * 60)
    run.propose(hx.Changeset.on(run.dag).replace_node("rows", other_rows, finished="keep")).wait(30)
    with pytest.raises(hx.Refused, match=r" is outdated.*run_stale"):
        improved(run)
    run.set_params("valid", {"rows_count": 99}).wait(30)
    run.run_stale()
    with pytest.raises(hx.RunFailed):
        run.wait(30)
    with pytest.raises(hx.Refused, match="loss is FAILED"):
        improved(run)


def test_a_node_with_effects_is_neither_changed_nor_run(lab):
    run = lab.start(DAG.replace_node("predict", DAG.nodes["predict"].but(effects=True)))
    run.wait(30)
    for node, verb in (("predict", "change"), ("features", "run")):
        with pytest.raises(hx.Refused, match=f"may not {verb} predict, which has effects"):
            run.improve("loss", may_change=[node])


@pytest.mark.slow
def test_without_a_sandbox_every_card_says_so(run, monkeypatch):
    monkeypatch.setattr(
        "hexdag_lab.runtime.pools.inline.confine", SimpleNamespace(obstacle=lambda: "this kernel has no Landlock")
    )
    with pytest.raises(hx.Refused, match=r"no Landlock.*sandbox=False"):
        improved(run, agents=["claude"])
    study = improved(run, agents=["claude"], sandbox=False)
    study.submit(**slope(3.0)).wait(30)
    assert "No sandbox" in "".join(study.terms.lines())
    assert "No sandbox" in str(study.propose().evidence)


@pytest.mark.slow
def test_where_nothing_can_confine_the_owners_study_runs_unconfined_and_says_so(run, monkeypatch, capsys):
    obstacle = "this kernel has no Landlock; use another, or pass sandbox=False"
    monkeypatch.setattr("hexdag_lab.runtime.pools.inline.confine", SimpleNamespace(obstacle=lambda: obstacle))
    with pytest.raises(hx.Refused, match="claude may send any code") as refused:
        improved(run, agents=["claude"])
    assert str(refused.value).count("sandbox=False") == 1
    study = improved(run)
    assert "No sandbox, because this kernel has no Landlock." in capsys.readouterr().out
    assert (study.terms.sandbox, study.submit(**slope(3.0)).wait(30).score) == (None, 0)
    with pytest.raises(hx.NotAllowed):
        study.submit(**slope(2.0), by="claude")


@pytest.mark.slow
def test_an_agent_that_has_left_makes_no_more_experiments(tmp_path):
    with hx.Lab(pool="inline", store=f"sqlite:///{tmp_path}/lab.db") as lab:
        invitation = lab.invite("claude", None)
        run = lab.start(DAG)
        run.wait(30)
        study = improved(run)
        assert study.terms.agents == ("claude",)
        study.submit(**slope(2.0), by="claude")
        invitation.withdraw()
        with pytest.raises(hx.NotAllowed, match="no longer"):
            study.submit(**slope(3.0), by="claude")
