"""Retries and deadlines while somebody sets the clock."""

from __future__ import annotations

import time
from pathlib import Path

import pytest

import hexdag_lab as hx
from tests.runtime.kit import open_gate, pass_gate, until


def fails_once() -> int:
    if hx.context().attempt == 1:
        raise RuntimeError("not yet")
    return hx.context().attempt


@pytest.mark.slow
@pytest.mark.parametrize("again", [False, True], ids=["same-leader", "next-leader"])
def test_a_clock_that_was_set_back_holds_up_no_retry_and_no_deadline(
    monkeypatch: pytest.MonkeyPatch, tmp_path: Path, again: bool
) -> None:
    right, off = time.time, [3600.0]
    monkeypatch.setattr(time, "time", lambda: right() + off[0])
    policy = hx.HumanApproval() & hx.Deadline(seconds=0.3, otherwise="reject")
    gate = tmp_path / "gate"
    graph = hx.Dag.of(
        hx.NodeSpec("held", pass_gate, params={"gate": str(gate)}),
        hx.NodeSpec("late", fails_once, retries=1, backoff=0.3).after("held"),
    )
    lab = hx.Lab(pool="inline", store=f"sqlite:///{tmp_path}/lab.db", owner="dana")
    run = lab.start(graph, policy=policy)
    until(lambda: run.nodes["held"].state == "RUNNING")
    off[0] = 0.0
    if again:
        lab.close()
        lab = hx.Lab(pool="inline", store=f"sqlite:///{tmp_path}/lab.db", owner="dana")
        run = lab.attach(run.id)
    with lab:
        lab.add_agent(hx.Agent("scout", role="executor"))
        p = run.propose(hx.Changeset.on(run.dag).add_node(hx.NodeSpec("more", lambda: 1)), by="scout")
        assert p.wait(10) == "EXPIRED"
        open_gate(gate)
        assert run.wait(10)["late"] == 2
