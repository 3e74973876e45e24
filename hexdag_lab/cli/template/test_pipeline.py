"""Tests of the graph and its agents. They run in this process and store nothing: `python -m pytest`."""

from __future__ import annotations

from pathlib import Path

from agents import AGENTS
from pipeline import dag

import hexdag_lab as hx


def test_the_summary_leaves_out_an_outlier(tmp_path: Path) -> None:
    file = tmp_path / "outlier.csv"
    file.write_text("value\n" + "41\n43\n" * 10 + "999\n")
    with hx.Lab(pool="inline", store="memory://") as lab:
        results = lab.start(dag, inputs={"path": str(file)}).wait(60)
    assert results["summary"] == {"count": 20, "mean": 42, "largest": 43}


def test_agents_add_a_look_at_the_tails_while_it_runs() -> None:
    with hx.Lab(pool="inline", store="memory://", policy=hx.Majority()) as lab:
        for agent in AGENTS:
            lab.add_agent(agent)
        run = lab.start(dag)
        results = run.wait(60)
        assert len(run.versions) == 2
    assert set(results["tails"]) == {"low", "high"}
