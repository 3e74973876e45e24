"""A result is stale if an input was removed, or was skipped and has run since. A trial needs the same inputs."""

from __future__ import annotations

import warnings
from dataclasses import replace
from pathlib import Path

import pytest

import hexdag_lab as hx
from hexdag_lab.core.base.frozen import FrozenDict


def graph_with_condition(switch: Path) -> hx.Dag:
    """`extra` runs only while the file says "on". `doubled` needs it, and the other nodes can do without."""
    switch.write_text("off")
    return hx.Dag.of(
        hx.NodeSpec("load", lambda: switch.read_text()),
        hx.NodeSpec("extra", lambda load: 5, when=lambda load: load == "on"),
        hx.NodeSpec("doubled", lambda extra: 2 * extra),
        hx.NodeSpec("report", lambda extra=0: extra),
        hx.NodeSpec("chart", lambda doubled=0: doubled),
        hx.NodeSpec("notice", lambda: "sent").after("extra"),
    )


def test_a_result_is_stale_after_its_input_is_removed_but_not_after_a_node_that_only_came_first(lab: hx.Lab) -> None:
    dag = hx.Dag.of(
        hx.NodeSpec("bonus", lambda: 5),
        hx.NodeSpec("total", lambda bonus=0: 100 + bonus),
        hx.NodeSpec("notice", lambda: "sent").after("bonus"),
    )
    run = lab.start(dag)
    run.wait(60)

    run.remove("bonus").wait(60)
    assert run.stale == {"total": "its input bonus was removed"}

    run.run_stale().wait(60)
    assert run.wait(60)["total"] == 100


def test_a_revert_of_a_removal_leaves_nothing_stale(lab: hx.Lab) -> None:
    run = lab.start(hx.Dag.of(hx.NodeSpec("bonus", lambda: 5), hx.NodeSpec("total", lambda bonus=0: 100 + bonus)))
    run.wait(60)
    run.remove("bonus").wait(60)

    run.revert(1).wait(60)

    assert (run.wait(60)["total"], run.stale) == (105, {})


def test_removing_a_skipped_node_makes_nothing_stale(lab: hx.Lab, tmp_path: Path) -> None:
    run = lab.start(graph_with_condition(tmp_path / "switch"))
    run.wait(60)

    run.remove("doubled").wait(60)

    assert run.stale == {}


@pytest.mark.parametrize(("switch", "expected"), [("on", (5, 10)), ("off", (0, 0))])
def test_a_result_follows_its_skipped_input_after_a_rerun(
    lab: hx.Lab, tmp_path: Path, switch: str, expected: tuple[int, int]
) -> None:
    run = lab.start(graph_with_condition(tmp_path / "switch"))
    run.wait(60)

    (tmp_path / "switch").write_text(switch)
    run.rerun("load").wait(60)
    results = run.wait(60)

    assert ((results["report"], results["chart"]), run.stale) == (expected, {})


def test_a_node_at_work_starts_again_if_its_skipped_input_gets_another_chance(lab: hx.Lab, tmp_path: Path) -> None:
    @hx.tool(approve=True)
    def pay(amount: int) -> int:
        return amount

    def paid(extra: int = 0) -> int:
        return pay(extra)

    run = lab.start(graph_with_condition(tmp_path / "switch").add_node(paid))
    run.wait_for_inbox(60)

    (tmp_path / "switch").write_text("on")
    rerun = run.rerun("load")
    rerun.wait(60)

    assert rerun.effect.restart == ("paid",)


@pytest.mark.parametrize(
    ("inputs", "is_kept"),
    [({"rate": 3}, False), ({"price": 3}, False), ({"colour": "red"}, True)],
    ids=["read by the node", "read above it", "read by another node"],
)
def test_a_trials_result_is_kept_unless_an_input_that_it_rests_on_has_changed(
    lab: hx.Lab, inputs: dict[str, object], is_kept: bool
) -> None:
    lab.add_agent(hx.Agent("scout"))
    dag = hx.Dag.of(hx.NodeSpec("base", lambda price: price), hx.NodeSpec("paint", lambda colour, rate: colour))
    run = lab.start(dag, inputs={"rate": 2, "price": 10, "colour": "blue"})
    run.wait(60)
    proposal = run.propose(run.dag.add_node(hx.NodeSpec("total", lambda base, rate: base * rate)), by="scout")
    proposal.try_out().wait(60)

    new_inputs = FrozenDict({name: run._connection.shipping.keep(value) for name, value in inputs.items()})
    run.propose(replace(hx.Changeset.on(run.dag), inputs=new_inputs)).wait(60)
    proposal.vote(lab.owner, "approve")
    with warnings.catch_warnings(action="ignore", category=hx.StaleWarning):
        run.wait(60)

    assert bool(run.view.state.nodes["total"].reuse.origin) is is_kept
