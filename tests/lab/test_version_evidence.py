"""`run.compare(1, 2).evidence` pairs the scores that two versions have stored."""

from __future__ import annotations

import json
import sys
import time
from pathlib import Path
from types import SimpleNamespace
from typing import Any

import numpy as np
import pytest

import hexdag_lab as hx
from hexdag_lab.agents.assistants.tools.toolbox import Toolbox
from hexdag_lab.lab import version_evidence
from hexdag_lab.lab.admin import disk
from hexdag_lab.lab.results import LAZY, read_result
from hexdag_lab.scores.comparison import compared
from hexdag_lab.views.session.lab_pages import LabPages
from hexdag_lab.views.session.user_session import UserSession

WAIT = 60


def hit_score(labels: Any, predictions: Any, scale: float = 1.0) -> float:
    return scale * float((labels == predictions).mean())


def other_score(labels: Any, predictions: Any) -> float:
    return hit_score(labels, predictions)


def scored(wrong: int = 20, start: int = 0, rows: int = 40, how: str = "", scale: float = 1.0) -> Any:
    """The rows from `start` on are predicted wrongly, `wrong` of them."""
    labels = (np.arange(rows) + (how == "labels")) % 2
    predictions = labels.copy()
    predictions[start : start + wrong] ^= 1
    if how == "fails":
        raise ValueError("no")
    if how == "plain":
        return hit_score(labels, predictions)
    metric = other_score if how == "metric" else hit_score
    keywords = {"scale": scale} if scale != 1 else {}
    groups = {"groups": np.arange(rows) // 2, "one group": np.zeros(rows)}.get(how)
    return hx.score(metric, labels, predictions, groups=groups, best="min" if how == "min" else "max", **keywords)


def in_dict(wrong: int = 20) -> dict[str, Any]:
    return {"test": {"hits": scored(wrong)}, "rows": 40}


def beside_a_model(wrong: int = 20) -> dict[str, Any]:
    return {"test": {"hits": scored(wrong)}, "model": SimpleNamespace(weights=bytes(LAZY))}


def versions(lab: hx.Lab, *params: dict[str, Any], fn: Any = scored, metric: Any = "value", **options: Any) -> hx.Run:
    """A run with the defaults, and a further version for each of `params`."""
    run = lab.start(hx.Dag.of(hx.node(metric=metric, **options)(fn).as_node("test")))
    run.wait(WAIT)
    for each in params:
        run.set_params("test", each).wait(WAIT)
        run.feed.wait(lambda state: state.resting, WAIT)
    return run


def evidence_of(run: hx.Run, old: int = 1, new: int = 2) -> hx.Evidence:
    evidence = run.compare(old, new).evidence
    assert evidence is not None
    return evidence


@pytest.mark.parametrize(
    ("params", "verdict", "why"),
    [
        ({"wrong": 2}, "better", ""),
        ({"wrong": 38}, "worse", ""),
        ({"wrong": 18, "start": 20}, "unclear", "may be chance"),
        ({"wrong": 15}, "unclear", "Only 5 of 40 rows differ"),
        ({"how": "the same"}, "unclear", "predict the same"),
        ({"rows": 30, "wrong": 0}, "unchecked", "v1 has scored 40 rows, and v2 30"),
        ({"how": "labels", "wrong": 0}, "unchecked", "other labels"),
        ({"how": "groups", "wrong": 0}, "unchecked", "groups"),
        ({"how": "metric", "wrong": 0}, "unchecked", "hit_score in v1, and other_score in v2"),
        ({"how": "min", "wrong": 0}, "unchecked", 'best="min" in v2'),
        ({"scale": 2.0}, "unchecked", "their metrics differ"),
        ({"how": "one group"}, "unchecked", "has no interval"),
        ({"how": "plain", "wrong": 0}, "unchecked", "in v2 has no hx.score"),
        ({"how": "fails"}, "unchecked", "no result in v2: it is FAILED"),
    ],
)
def test_each_change_gets_its_verdict(lab: hx.Lab, params: dict[str, Any], verdict: str, why: str) -> None:
    run = versions(lab, params)
    evidence = evidence_of(run)
    assert evidence.verdict == verdict
    assert why in evidence.why
    assert (evidence.interval is None) == (verdict == "unchecked")
    assert evidence_of(run, 2, 1).verdict == {"better": "worse", "worse": "better"}.get(verdict, verdict)


def test_without_scipy_two_versions_are_compared_without_a_verdict(
    lab: hx.Lab, monkeypatch: pytest.MonkeyPatch
) -> None:
    run = versions(lab, {"wrong": 2})
    monkeypatch.setitem(sys.modules, "scipy.special", None)
    evidence = evidence_of(run)
    assert evidence.verdict == "unchecked"
    assert "pip install scipy" in evidence.why


def test_it_has_the_interval_of_a_study_records_nothing_and_is_shown_everywhere(lab: hx.Lab) -> None:
    run = versions(lab, {"wrong": 2}, fn=in_dict, metric="test.hits")
    seq = run.seq
    comparison = run.compare(1, 2)
    evidence = evidence_of(run)
    assert (evidence.holdout_before, evidence.holdout_after, evidence.rows) == (0.5, 0.95, 40)
    assert evidence.interval == compared([scored(20)], [scored(2)], 0.95).interval
    assert [(one.check, one.state) for one in evidence.findings if one.state != "passed"] == [("label_leak", "not_run")]
    assert run.seq == seq
    assert len(comparison) == 6  # programs may unpack it
    assert str(comparison).endswith(str(evidence))
    assert json.loads(json.dumps(comparison.as_data()))["evidence"]["verdict"] == "better"
    assert LabPages(UserSession(lab, None)).compare(run, "v1", "v2")["evidence"]["verdict"] == "better"
    lab.add_agent(hx.Agent("claude"))
    assert "Verdict: better" in Toolbox(lab, "claude").compare(1, 2)["text"]


def test_without_a_score_as_the_objective_there_is_none(lab: hx.Lab) -> None:
    plain = versions(lab, {"how": "plain"}, {"how": "plain", "wrong": 2})
    assert plain.compare(2, 3).evidence is None
    assert "evidence" not in plain.compare(2, 3).as_data()
    unnamed = versions(lab, {"wrong": 2}, metric=None)
    assert unnamed.compare(1, 2).evidence is None
    assert plain.compare(unnamed).evidence is None


def test_each_further_version_halves_the_risk_but_a_return_does_not(lab: hx.Lab) -> None:
    run = versions(lab, {"wrong": 10}, {"wrong": 20}, {"wrong": 1, "rows": 30}, {"wrong": 2, "rows": 40})
    found = [evidence_of(run, *pair) for pair in ((1, 2), (2, 3), (1, 5), (5, 2))]
    assert [(one.holdout_uses, one.confidence) for one in found] == [(2, 0.95), (2, 0.95), (3, 0.975), (3, 0.975)]


def test_a_lucky_seed_is_unclear(lab: hx.Lab) -> None:
    def seeded(seed: int = 20) -> Any:
        return scored(seed)

    evidence = evidence_of(versions(lab, {"seed": 2}, fn=seeded))
    assert (evidence.verdict, "seed" in evidence.why) == ("unclear", True)


def test_a_sweep_counts_with_its_best_node_and_each_node_uses_the_rows(lab: hx.Lab) -> None:
    node = hx.node(metric="value")(scored)
    run = lab.start(hx.Dag.of(node.as_node("a", wrong=30), node.as_node("b", wrong=20)))
    run.wait(WAIT)
    run.set_params("a", {"wrong": 2}).wait(WAIT)
    run.wait(WAIT)
    evidence = evidence_of(run)
    assert (evidence.holdout_before, evidence.holdout_after, evidence.holdout_uses) == (0.5, 0.95, 3)


def test_a_version_that_has_not_finished_is_unchecked(lab: hx.Lab, tmp_path: Path) -> None:
    gate = tmp_path / "gate"

    def gated(wrong: int = 20) -> Any:
        while wrong == 10 and not gate.exists():
            time.sleep(0.005)
        return scored(wrong)

    run = versions(lab, fn=gated)
    run.set_params("test", {"wrong": 10}).wait(WAIT)
    assert "has not finished in v2" in evidence_of(run).why
    run.set_params("test", {"wrong": 2}).wait(WAIT)
    gate.touch()
    run.wait(WAIT)
    assert "run.revert(to=2)" in evidence_of(run).why
    assert evidence_of(run, 1, 3).verdict == "better"
    run.revert(to=2).wait(WAIT)
    run.wait(WAIT)
    assert evidence_of(run, 1, 4).holdout_after == 0.75


def test_an_outdated_score_or_one_set_by_hand_is_unchecked(lab: hx.Lab) -> None:
    run = versions(lab)
    better = hx.node(metric="value")(scored).as_node("test", wrong=2)
    run.propose(hx.Changeset.on(run.dag).replace_node("test", better, finished="stale")).wait(WAIT)
    assert "run.run_stale()" in evidence_of(run).why
    run.run_stale()
    run.wait(WAIT)
    assert evidence_of(run, 1, 3).verdict == "better"
    run.set_result("test", scored(0)).wait(WAIT)
    assert "set by hand" in evidence_of(run, 1, 4).why


def test_a_score_that_its_node_hides_reaches_no_screen(lab: hx.Lab) -> None:
    run = versions(lab, {"wrong": 2}, preview=False)
    assert evidence_of(run).verdict == "better"
    lab.add_agent(hx.Agent("claude"))
    comparison = run.compare(1, 2)
    page = LabPages(UserSession(lab, None)).compare(run, "v1", "v2")
    for shown in (comparison, comparison.as_data(), page, Toolbox(lab, "claude").compare(1, 2)):
        assert "0.95" not in str(shown)
        assert "better" not in str(shown)


@pytest.mark.dask
def test_results_that_are_only_in_the_memory_of_workers_are_not_mixed_up(dask: Any) -> None:
    node = hx.node(metric="test.hits", durable=False)(beside_a_model)
    with hx.Lab(pool=dask, store="memory://") as lab:
        run = lab.start(hx.Dag.of(node.as_node("a", wrong=30), node.as_node("b", wrong=20)))
        run.wait(WAIT)
        run.set_params("a", {"wrong": 2}).wait(WAIT)
        run.wait(WAIT)
        evidence = evidence_of(run)
        assert (evidence.verdict, evidence.holdout_before, evidence.holdout_after) == ("better", 0.5, 0.95)


@pytest.mark.slow
def test_large_results_are_read_once_after_a_restart_until_they_are_pruned(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    store = f"sqlite:///{tmp_path}/lab.db"
    with hx.Lab(pool="inline", store=store) as lab:
        run = versions(lab, {"wrong": 2}, fn=beside_a_model, metric="test.hits")
        evidence = evidence_of(run)
        assert evidence.verdict == "better"
    reads: list[Any] = []
    monkeypatch.setattr(version_evidence, "read_result", lambda *given: reads.append(given) or read_result(*given))
    monkeypatch.setattr(disk, "SETTLE", 0.0)
    with hx.Lab(pool="inline", store=store) as lab:
        run = lab.attach(run.id)
        assert evidence_of(run) == evidence_of(run) == evidence
        assert len(reads) == 2
        assert run.prune(keep=1)
        pruned = evidence_of(run)
        assert (pruned.verdict, pruned.holdout_before, "pruned" in pruned.why) == ("unchecked", 0.5, True)
        run.revert(to=1).wait(WAIT)
        run.wait(WAIT)
        assert evidence_of(run, 3, 2).verdict == "better"
