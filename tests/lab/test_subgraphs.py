"""A named subgraph gets a prefix, so one graph can be added several times, and computes the same each time."""

from __future__ import annotations

import pickle
import runpy
from collections.abc import Callable
from pathlib import Path
from types import SimpleNamespace

import pytest

import hexdag_lab as hx
from hexdag_lab.core.base.codec import decode, encode

FLOW = """import hexdag_lab as hx


@hx.node
def region():
    return "north"


@hx.node
def load(region, rows=2):
    return [region] * rows


@hx.node
def count(load):
    return len(load)


@hx.node(each="load")
def size(row):
    return len(row)


@hx.node(outputs=("low", "high"))
def bounds(size):
    return {"high": max(size) + 3, "low": min(size)}


@hx.node
def span(low, high):
    return high - low


@hx.node
def head(load, count=1):
    return load[:count]


def total(**parts):
    return sorted(parts)


dag = hx.Dag.of(region, load, count)
"""

SUBGRAPHS: dict[str, tuple[Callable[[SimpleNamespace], list[object]], str, object]] = {
    "by name": (lambda flow: [flow.count], "count", 5),
    "a map": (lambda flow: [flow.size], "size", [5] * 5),
    "outputs": (lambda flow: [flow.size, flow.bounds, flow.span], "span", 3),
    "a default named like a node outside": (lambda flow: [flow.head], "head", ["north"]),
    "**": (lambda flow: [hx.NodeSpec("total", flow.total).after("load")], "total", ["asia_load"]),
}


@pytest.fixture
def file(tmp_path: Path) -> Path:
    path = tmp_path / "flow.py"
    path.write_text(FLOW)
    return path


@pytest.fixture
def flow(file: Path) -> SimpleNamespace:
    return SimpleNamespace(**runpy.run_path(str(file), run_name="__main__"))


def results_of(lab: hx.Lab, file: Path) -> dict[str, object]:
    return dict(lab.start(runpy.run_path(str(file), run_name="__main__")["dag"]).wait(30))


@pytest.mark.parametrize("case", SUBGRAPHS)
def test_it_keeps_its_wiring_in_the_run_in_its_code_and_after_a_pull(
    lab: hx.Lab, flow: SimpleNamespace, file: Path, case: str
) -> None:
    nodes, last, expected = SUBGRAPHS[case]
    sub = hx.Dag.of(flow.load.as_node("load", rows=5), *nodes(flow))
    run = lab.start(flow.dag)
    run.wait(30)
    run.propose(
        hx.Changeset.on(run.dag).add_subgraph("region", sub, name="asia").add_subgraph("region", sub, name="eu")
    )
    results = dict(run.wait(30))
    assert (results[f"asia_{last}"], results["count"]) == (expected, 2)
    assert set(results) == {*flow.dag, *(f"{name}_{node}" for name in ("asia", "eu") for node in sub)}

    exported = file.with_name("exported.py")
    exported.write_text(run.code())
    assert results_of(lab, exported) == results
    run.pull(file)
    assert results_of(lab, file) == results


def test_a_change_stores_which_nodes_belong_to_it(flow: SimpleNamespace) -> None:
    change = hx.Changeset.on(flow.dag).add_subgraph("region", hx.Dag.of(flow.load, flow.count), name="asia")
    assert change.subgraphs == {"asia": ("asia_count", "asia_load")}
    assert decode(encode(change)).subgraphs == change.subgraphs
    assert pickle.loads(pickle.dumps(decode(encode(change)))).subgraphs == change.subgraphs
    with pytest.raises(hx.SchemaError, match="must begin with its name"):
        decode(encode(change) | {"subgraphs": encode(change.subgraphs.updated({"asia": ("load",)}))})


@pytest.mark.parametrize("second", ["load", "region"])
def test_one_change_cannot_have_two_with_one_name(flow: SimpleNamespace, second: str) -> None:
    change = hx.Changeset.on(flow.dag).add_subgraph("region", hx.Dag.of(flow.load), name="asia")
    with pytest.raises(hx.DuplicateNode, match="another name"):
        change.add_subgraph("region", hx.Dag.of(getattr(flow, second)), name="asia")


@pytest.mark.parametrize("name", ["", "south east", "<b>", 7])
def test_its_name_must_be_able_to_begin_a_nodes_name(flow: SimpleNamespace, name: str) -> None:
    with pytest.raises(hx.InvalidName, match="subgraph"):
        flow.dag.merge_subgraph("region", hx.Dag.of(flow.load), name=name)


def asia(run: hx.Run, *nodes: object) -> hx.Changeset:
    return hx.Changeset.on(run.dag).add_subgraph("region", hx.Dag.of(*nodes), name="asia")


@pytest.mark.parametrize("at_once", [False, True])
def test_a_run_takes_no_second_one_with_the_same_name(lab: hx.Lab, flow: SimpleNamespace, at_once: bool) -> None:
    lab.add_agent(hx.Agent("scout"))
    run = lab.start(flow.dag)
    run.wait(30)
    other = asia(run, hx.NodeSpec("other", lambda: 1))
    second = run.propose(other, by="scout") if at_once else None
    run.propose(asia(run, flow.load))
    if second is None:
        second = run.propose(other)
    assert second.state == ("CONFLICTED" if at_once else "REJECTED")
    assert ("another subgraph has got that name" if at_once else "already has a subgraph 'asia'") in second.why


def test_each_version_knows_its_subgraphs_through_removals_reverts_and_forks(
    lab: hx.Lab, flow: SimpleNamespace
) -> None:
    scout = lab.add_agent(hx.Agent("scout"))
    run = lab.start(flow.dag)
    run.wait(30)
    scout.propose_subgraph("region", hx.Dag.of(flow.load, flow.count), name="asia").vote("dana", "approve")
    for change in (lambda: run.remove("asia_count"), lambda: run.revert(to=2), lambda: run.revert(to=1)):
        run.wait(30)
        assert change().state == "APPLIED"
    whole = {"asia": ("asia_count", "asia_load")}
    assert [version.subgraphs for version in run.versions] == [{}, whole, {"asia": ("asia_load",)}, whole, {}]
    assert run.fork(version=2).versions[0].subgraphs == whole


def test_a_node_proposes_one(pool: str) -> None:
    def plans() -> None:
        ctx = hx.context()
        sub = hx.Dag.of(hx.NodeSpec("load", lambda: 2), hx.NodeSpec("twice", lambda load: 2 * load))
        ctx.propose(hx.Changeset.on(ctx.dag).add_subgraph("plans", sub, name="asia"))

    with hx.Lab(pool=pool, store="memory://", owner="dana") as lab:
        run = lab.start(hx.Dag.of(plans))
        run.wait_for_inbox(30)[0].vote("dana", "approve")
        assert run.wait(30)["asia_twice"] == 4
        assert run.versions[-1].subgraphs == {"asia": ("asia_load", "asia_twice")}
