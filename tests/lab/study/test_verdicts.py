"""Verdicts through a lab and its sandbox: random code, scores such as AUC, and what stands beside the score."""

import json
import os

import numpy as np
import pytest

import hexdag_lab as hx
from hexdag_lab.agents.assistants.tools import study_text
from hexdag_lab.lab.admin.storage_admin import audit
from tests.depth import first_or_all
from tests.lab.study.conftest import improved, slope
from tests.lab.study.started_nodes import started_since


def finished(lab, *nodes):
    run = lab.start(hx.Dag.of(*nodes))
    run.wait(60)
    return run


@pytest.mark.slow
def test_improve_prints_what_the_control_has_found(run, capsys):
    study = improved(run)
    control = study.control.wait(60)
    assert "Control: the unchanged code" in capsys.readouterr().out
    assert (control.id, control.score, control.output) == ("control", study.baseline.score, "making features\n")
    assert (control.gain, control.diff, control.changed, control.error) == (0, "", (), None)
    assert (study.experiments, study.warnings) == ([], [])
    assert study_text.overview(study)["control"] == "the unchanged code gives the run's results"


# -- random code


def unseeded(unused=0, bias=0.5):
    """Like a forest without a seed: each fit is a little off, in all rows alike."""
    return np.linspace(0, 1, 400) + bias + np.random.default_rng().normal(0, 0.01)


def truth():
    return np.linspace(0, 1, 400) + np.random.default_rng(0).normal(0, 0.05, 400)


def error(unseeded, truth):
    return abs(unseeded - truth)[::2]


def final(unseeded, truth):
    return abs(unseeded - truth)[1::2]


@pytest.mark.slow
def test_random_code_is_judged_by_fresh_fits_and_approval_follows_at_once(pool, tmp_path):
    store = f"sqlite:///{tmp_path}/lab.db"
    with hx.Lab(pool=pool, store=store, owner="dana") as lab:
        run = finished(lab, unseeded, truth, error, final)
        study = run.improve("error", may_change=["unseeded"], holdout="final", repeats=3)
        experiment = study.submit(params={"unseeded": {"bias": 0.0}}).wait(60)
        proposal = study.propose()
        evidence = proposal.evidence
        assert (evidence.verdict, evidence.repeats, evidence.control) == ("better", 3, "random")
        assert "the code is random, as unseeded differs" in study.warnings[0]
        assert "is luck" in study_text.overview(study)["control"]
        assert experiment.noise > 0
        seq = run.seq
        proposal.vote("dana", "approve")
        assert run.wait(60)["error"].mean() == pytest.approx(experiment.score)
        assert started_since(run, seq) == []
        assert [change.node for change in run.compare(1, 2).metrics] == ["error"]
    assert audit(store, run.id).findings == ()


@pytest.mark.slow
def test_random_code_is_found_out_although_its_scores_tie(lab):
    def coarse(unseeded):
        return round(unseeded.mean())

    study = finished(lab, unseeded, coarse).improve("coarse", best="min", may_change=["unseeded"], repeats=1)
    assert study.control.wait(60).score == study.baseline.score
    assert "the code is random" in study.warnings[-1]


# -- the sandbox changes the code

X = np.linspace(0, 3, 90)
SAME = """def polynomial():
    degree = int(os.environ.get("DECOY_DEGREE", "3"))
    return np.polyval(np.polyfit(X[::3], np.sin(X[::3]), degree), X)
"""


def polynomial():
    return np.polyval(np.polyfit(X[::3], np.sin(X[::3]), int(os.environ.get("DECOY_DEGREE", "3"))), X)


def polynomial_run(lab):
    labels = hx.NodeSpec("labels", lambda: np.sin(X))
    error = hx.NodeSpec("error", lambda polynomial, labels: abs(polynomial - labels)[1::3])
    final = hx.NodeSpec("final", lambda polynomial, labels: abs(polynomial - labels)[2::3])
    return finished(lab, polynomial, labels, error, final)


@pytest.mark.slow
@pytest.mark.parametrize(("owners", "default", "control"), [("1", "3", "changed"), ("3", "7", "faithful")])
def test_a_variable_that_the_sandbox_withholds_fakes_no_gain(lab, monkeypatch, owners, default, control):
    monkeypatch.setenv("DECOY_DEGREE", owners)
    run = polynomial_run(lab)
    study = run.improve("error", may_change=["polynomial"], holdout="final")
    assert study.submit(code={"polynomial": SAME.replace('"3"', repr(default))}).wait(60).gain > 0
    proposal = study.propose()
    assert (proposal.evidence.verdict, proposal.evidence.control) == ("unchecked", control)
    assert 'hx.Sandbox(env=["DECOY_DEGREE"])' in study.warnings[0]
    assert 'hx.Sandbox(env=["DECOY_DEGREE"])' in proposal.evidence.why
    proposal.vote("dana", "approve")
    assert run.wait(60)["error"].mean() == pytest.approx(study.baseline.score)
    assert proposal.receipt.after != proposal.evidence.after


@pytest.mark.slow
def test_the_advised_sandbox_makes_the_control_faithful(lab, monkeypatch):
    monkeypatch.setenv("DECOY_DEGREE", "1")
    sandbox = hx.Sandbox(env=["DECOY_DEGREE"])
    study = polynomial_run(lab).improve("error", may_change=["polynomial"], holdout="final", sandbox=sandbox)
    assert (study.control.wait(60).score, study.warnings) == (pytest.approx(study.baseline.score), [])


@pytest.mark.slow
def test_a_control_that_runs_into_the_timeout_says_so_and_the_study_goes_on(lab):
    owner = os.getpid()

    def guess(quick=False):
        while not quick and os.getpid() != owner:
            pass
        return 1.0 - quick

    run = finished(lab, guess, hx.NodeSpec("loss", lambda guess: guess))
    study = run.improve("loss", may_change=["guess"], timeout=0.5)
    assert "TimeoutError" in study.control.wait(60).error
    assert "a timeout= that the baseline fits in" in study.warnings[-1]
    assert study.open


# -- scores


def auc_score(labels, risk):
    if labels.all() or not labels.any():
        raise ValueError("only one class")
    return (risk[labels][:, None] > risk[~labels]).mean()


@hx.node(outputs=("x", "y"))
def sample():
    rng = np.random.default_rng(0)
    x = rng.normal(size=(1200, 2))
    return x, rng.random(1200) < 1 / (1 + np.exp(3 - x[:, 0] - 1.5 * x[:, 1]))


def risk(x, second=0.0, shift=3.0):
    return 1 / (1 + np.exp(shift - x[:, 0] - second * x[:, 1]))


def validate(risk, y):
    return {"auc": hx.score(auc_score, y[::2], risk[::2]), "recall": (risk[::2] > 0.1)[y[::2]].mean(), "rows": 600}


def held_out_auc(risk, y, size=1):
    return hx.score(auc_score, y[1::2], risk[1::2], groups=None if size == 1 else np.arange(600) // size)


def held_out_loss(risk, y):
    return -np.log(np.where(y, risk, 1 - risk))[1::2]


def auc_study(lab, holdout, **terms):
    run = finished(lab, sample, risk, validate, holdout)
    return run.improve("validate.auc", may_change=["risk"], holdout=holdout, **terms)


@pytest.mark.slow
def test_a_study_on_auc_has_a_verdict_and_shows_what_else_has_changed(lab):
    study = auc_study(lab, hx.NodeSpec("final", held_out_auc, params={"size": 6}))
    experiment = study.submit(params={"risk": {"second": 1.5, "shift": 7.0}}).wait(60)
    assert experiment.gain > 3 * experiment.noise > 0
    assert experiment.metrics.keys() == {"recall", "rows"}
    assert list(study.table().loc["e1", ["noise", "recall"]]) == [experiment.noise, experiment.metrics["recall"]]
    assert study_text.summary(study, experiment).keys() >= {"noise", "metrics", "seconds"}

    evidence = study.propose().evidence
    assert (evidence.verdict, evidence.objective, evidence.holdout_best) == ("better", "validate.auc", "max")
    assert evidence.metrics["recall"] == (study.baseline.metrics["recall"], experiment.metrics["recall"])
    assert (evidence.much_worse, study.warnings) == (("recall",), [])
    assert "600 rows in 100 groups" in str(evidence)
    assert "Much worse: recall went from" in str(evidence)
    assert json.loads(json.dumps(evidence.to_dict()))["metrics"]["rows"] == [600, 600]


@pytest.mark.slow
@pytest.mark.parametrize(("best", "verdict"), [(None, "worse"), ("max", "unchecked")])
def test_a_loss_that_rises_is_not_better_under_an_auc_objective(lab, best, verdict):
    study = auc_study(lab, held_out_loss, best=best)
    assert study.submit(params={"risk": {"second": 1.5, "shift": 0.0}}).wait(60).gain > 0
    evidence = study.propose().evidence
    assert evidence.holdout_after > evidence.holdout_before
    assert evidence.verdict == verdict
    assert ('@hx.node(best="min")' in evidence.why + "".join(study.warnings)) is (verdict == "unchecked")


@pytest.mark.slow
def test_one_group_gives_no_interval_and_says_so_at_once(lab):
    study = auc_study(lab, hx.NodeSpec("final", held_out_auc, params={"size": 600}))
    assert "score rows of several groups" in study.warnings[0]
    study.submit(params={"risk": {"second": 1.5}}).wait(60)
    evidence = study.propose().evidence
    assert (evidence.verdict, evidence.why) == ("unchecked", study.warnings[0])


@pytest.mark.slow
@pytest.mark.parametrize(
    ("body", "words"),
    first_or_all([("x[:-50, 0]", "575"), ("np.full(1200, np.nan)", "NaN"), ("np.full(1200, 'a')", "auc_score raised")]),
)
def test_predictions_that_cannot_be_scored_end_only_their_experiment(lab, body, words):
    def validate(risk, y):
        return {"auc": hx.score(weighted_score, y[::2], risk[::2])}

    def weighted_score(labels, risk):
        return auc_score(labels, risk * 1.0)

    study = finished(lab, sample, risk, validate).improve("validate.auc", may_change=["risk"])
    error = study.submit(code={"risk": f"def risk(x):\n    return {body}\n"}).wait(60).error
    assert words.replace("auc", "weighted") in error
    assert study.submit(params={"risk": {"second": 1.0}}).wait(60).gain > 0


@pytest.mark.slow
def test_resamples_of_one_test_set_are_said_to_count_as_independent_rows(lab):
    def resampled(risk, y):
        picks = np.random.default_rng(0).integers(600, size=(50, 600))
        return {"auc": [auc_score(y[1::2][rows], risk[1::2][rows]) for rows in picks]}

    study = auc_study(lab, resampled)
    study.submit(params={"risk": {"second": 1.5}}).wait(60)
    assert "counts the holdout's 50 values as independent rows" in str(study.propose().evidence)


@pytest.mark.slow
@pytest.mark.parametrize(
    ("rows", "fixed", "verdict"), first_or_all([(1000, 4, "unclear"), (2, 2, "unclear"), (1000, 9, "better")])
)
def test_a_few_rows_that_fall_one_way_are_not_better(lab, rows, fixed, verdict):
    labels = hx.NodeSpec("labels", lambda: [int(row < 50) for row in range(rows)])
    guess = hx.NodeSpec("guess", lambda ones=0: [1] * ones + [0] * (rows - ones))
    error = hx.NodeSpec("error", lambda guess: -sum(guess))
    final = hx.NodeSpec("final", lambda guess, labels: [a != b for a, b in zip(guess, labels, strict=True)])
    study = finished(lab, labels, guess, error, final).improve("error", may_change=["guess"], holdout="final")
    assert study.submit(params={"guess": {"ones": fixed}}).wait(60).noise is None
    assert study.propose().evidence.verdict == verdict


@pytest.mark.slow
def test_the_noise_of_a_gain_is_its_paired_standard_error(run, study):
    first = study.submit(**slope(2.0)).wait(60)
    second = study.submit(**slope(2.5)).wait(60)
    rows = np.arange(30) % 7 + 1
    expected = [np.std(share * rows, ddof=1) / 30**0.5 for share in (1.0, 0.5)]
    assert [first.noise, second.noise] == pytest.approx(expected)


@pytest.mark.slow
def test_a_score_of_1e19_gets_a_sentence_and_the_study_goes_on(run, study):
    assert "scale the score down" in study.submit(**slope(1e18)).wait(60).error
    assert study.submit(**slope(3.0)).wait(60).score == 0
    study.stop()
    run.set_params("predict", {"slope": 1e18}).wait(60)
    run.wait(60)
    with pytest.raises(hx.Refused, match=r"loss gives no score.*scale the score down"):
        improved(run)


@pytest.mark.parametrize("repeats", [0, -1, 2.5, "5", True, 1000])
def test_repeats_is_a_small_whole_number(run, repeats):
    with pytest.raises(ValueError, match="repeats must be a whole number from 1 to 100, such as 5"):
        improved(run, repeats=repeats)
    assert run.studies == []


@pytest.mark.slow
@pytest.mark.parametrize(("spread", "verdict"), first_or_all([(0.0, "unclear"), (0.1, "better")]))
def test_five_folds_get_the_t_interval_unless_all_differ_by_the_same(lab, spread, verdict):
    run = finished(
        lab,
        hx.NodeSpec("labels", lambda: [spread * fold for fold in (0, 1, 2, 1, 0)]),
        hx.NodeSpec("predict", lambda level=4.1: level),
        hx.NodeSpec("valid", lambda predict: abs(predict - 0.1)),
        hx.NodeSpec("folds", lambda predict, labels: [(predict - label) ** 2 for label in labels]),
    )
    study = run.improve("valid", best="min", may_change=["predict"], holdout="folds", sandbox=False)
    study.submit(params={"predict": {"level": 0.3}}).wait(60)
    evidence = study.propose().evidence
    assert (evidence.verdict, "by the same amount" in evidence.why) == (verdict, verdict == "unclear")
