"""Where a run has an objective, voters earn trust only for changes that do not make it worse."""

from __future__ import annotations

import contextlib
from dataclasses import replace
from typing import Any

import numpy as np
import pytest

import hexdag_lab as hx
from hexdag_lab.core.base.codec import encode
from hexdag_lab.core.machine import events as ev
from hexdag_lab.core.machine.evolve import replayed
from hexdag_lab.core.machine.proposals.outcomes import lessons
from hexdag_lab.core.runs.value import ValueRef


@hx.node
def model(depth: float = 2) -> float:
    return depth


@hx.node(metric="error")
def score(model: float, form: str = "json") -> Any:
    if model == 0:
        raise ValueError("no model")
    error = float("nan") if model < 0 else 10.0 * model
    if form == "curves":  # the preview is too large for the journal
        for step in range(200):
            hx.context().metric("curve", {"a": step / 7, "b": step / 9}, step=step)
    return {"error": np.float32(error) if form == "numpy" else error}


def rested(lab: hx.Lab, *nodes: Any) -> hx.Run:
    lab.add_agent(hx.Agent("scout", role="executor"))
    lab.add_agent(hx.Agent("eager"))
    run = lab.start(hx.Dag.of(model, *nodes))
    run.wait(10)
    return run


def approve(run: hx.Run, p: hx.ProposalHandle) -> None:
    p.vote("eager", "approve")
    p.vote("dana", "approve")
    with contextlib.suppress(hx.RunFailed):
        run.wait(10)


def points(lab: hx.Lab) -> list[tuple[int, str]]:
    return [(point.sign, point.why) for point in lab.trust("eager").evidence]


@pytest.mark.parametrize(
    ("form", "depth", "point"),
    [
        ("json", 3, (-1, "approved, but error went from 20 to 30")),
        ("numpy", 3, (-1, "approved, but error went from 20 to 30")),
        ("curves", 3, (-1, "approved, but error went from 20 to 30")),
        ("json", 1, (1, "approved, and error went from 20 to 10")),
        ("json", 2 + 1e-12, (1, "approved, and error stayed at 20")),
        ("json", -1, (-1, "approved, but error went from 20 to nan")),
        ("json", 0, (-1, "approved, but error could no longer be computed")),
    ],
)
def test_a_change_was_good_only_if_the_objective_did_not_get_worse(
    lab: hx.Lab, form: str, depth: float, point: tuple[int, str]
) -> None:
    run = rested(lab, score.as_node("score", form=form))
    approve(run, run.set_params("model", {"depth": depth}, by="scout"))
    assert points(lab) == [point]
    if form == "curves":
        assert run.state.nodes["score"].preview.where == "blob"


def test_each_change_keeps_its_own_outcome_and_a_person_overrules_it(lab: hx.Lab) -> None:
    run = rested(lab, score)
    approve(run, worse := run.set_params("model", {"depth": 4}, by="scout"))
    approve(run, run.set_params("model", {"depth": 1}, by="scout"))
    assert [sign for sign, _ in points(lab)] == [-1, 1]
    worse.judge(True, reason="the old score was a leak")
    assert points(lab)[0] == (1, "approved, and dana calls it good: the old score was a leak")


def test_a_change_whose_score_is_stale_earns_nothing(lab: hx.Lab) -> None:
    run = rested(lab, score)
    approve(run, run.rewrite("model", "def model():\n    return 9\n", by="scout", rerun=False))
    assert points(lab) == []


def test_a_worse_candidate_does_no_harm_but_removing_the_best_does(lab: hx.Lab) -> None:
    @hx.node(metric="accuracy")
    def fit(hits: int) -> dict[str, float]:
        return {"accuracy": hits / 10}

    run = rested(lab, fit.as_node("best", hits=9))
    approve(run, run.propose(run.dag.add_node(fit.as_node("other", hits=5)), by="scout"))
    approve(run, run.remove("best", by="scout"))
    assert [sign for sign, _ in points(lab)] == [1, -1]
    assert points(lab)[1][1] == "approved, but accuracy went from 0.9 to 0.5"


def test_a_journal_of_an_earlier_release_gives_the_trust_that_it_gave(lab: hx.Lab) -> None:
    run = rested(lab, score)
    approve(run, run.set_params("model", {"depth": 3}, by="scout"))
    earlier = [replace(e, scored=False) if isinstance(e, ev.VersionCommitted) else e for e in run.events()]
    assert [lesson.good for lesson in lessons(replayed(run.events()))] == [False]
    assert [(lesson.good, lesson.why) for lesson in lessons(replayed(earlier))] == [(True, "its nodes completed")]


def test_a_stored_value_without_metrics_is_written_as_earlier_releases_did() -> None:
    assert encode(ValueRef("json", 9, "ab", where="blob")) == {"!": "Kept", "v": ["json", 9, "ab", None, "", "blob"]}
