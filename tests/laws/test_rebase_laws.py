"""A rebase keeps what a change meant, or conflicts: for pairs and triples of changes on one base, in every order."""

from __future__ import annotations

from collections import Counter
from contextlib import suppress
from itertools import permutations
from random import Random

import pytest

from hexdag_lab.core.base.errors import DagError
from hexdag_lab.core.dag.changeset import Changeset
from hexdag_lab.core.dag.dag import Dag
from hexdag_lab.core.machine.proposals import generated_names
from tests.core.machine.team import AGENTS, Team, generated, operation, with_params
from tests.depth import either

SEEDS = range(either(40, 3000))
BASE = Dag.of(
    operation("europe", "europe"),
    operation("asia", "asia"),
    operation("fit", "fit", params={"a": 0, "b": 0}, inputs={"source": "europe"}),
    operation("report", "report").after("fit"),
)


def with_edit(rng: Random, change: Changeset) -> Changeset:
    """One more edit, from so few that two proposers often choose the same one, or nearly."""
    dag = change.target
    node, other = rng.choice(sorted(dag)), rng.choice(sorted(dag))
    kind = rng.choice(("add",) * 5 + ("param",) * 3 + ("edge", "edge", "code", "cut", "remove"))
    if kind == "add":
        name = next(name for number in range(1, 9) if (name := f"total_{number}") not in dag)
        spec = operation("total", name, params={"a": rng.choice((0, 0, 0, 1))})
        change = change.add_node(spec.but(inputs={"source": node}) if rng.random() < 0.3 else spec.after(node))
        return change.add_edge(name, "report") if rng.random() < 0.5 else change
    if kind == "param":
        return with_params(change, rng.choice(("fit", "fit", node)), **{rng.choice("ab"): rng.choice((1, 2))})
    if kind == "code":
        return change.replace_node(node, dag.nodes[node].but(code=operation(node, node, rng.choice((2, 3))).code))
    if kind == "edge":
        return change.add_edge(node, other)
    return change.remove_edge(node, other) if kind == "cut" else change.remove_node(node)


def draw(rng: Random) -> Changeset:
    change = Changeset.on(BASE)
    edits = rng.choice((1, 1, 2, 3))
    while change.empty or edits > 0:
        with suppress(DagError):
            change = with_edit(rng, change)
            edits -= 1
    return generated(change) if rng.random() < 0.6 else change


def work(dag: Dag, name: str):
    """What a node computes: new nodes by their content, whatever they are called, and those of the base by name."""
    if name in BASE:
        return name
    spec = dag.nodes[name]
    inputs = sorted(((work(dag, wire.up), wire.param) for wire in dag.wires(name)), key=repr)
    return spec.code.digest, sorted(spec.params.items()), inputs


def inputs_of(dag: Dag, name: str) -> list:
    return [(work(dag, wire.up), wire.param) for wire in dag.wires(name)]


def lost_meaning(change: Changeset, dag: Dag) -> list[str]:
    """The parts of a change that a graph does not have as its proposer meant them."""
    meant = change.target
    new_work = Counter(repr(work(dag, name)) for name in dag if name not in BASE)
    missing_work = Counter(repr(work(meant, name)) for name in change.added) - new_work
    lost = [f"the new node {node}" for node in missing_work]
    if not change.intent.generated:
        lost += [f"the name {name}" for name in change.added if name not in dag or work(dag, name) != work(meant, name)]
    lost += [f"the removal of {name}" for name in change.removed if name in dag]
    for name in change.changed:
        before, after, now = BASE.nodes[name], meant.nodes[name], dag.nodes.get(name)
        params = {param: value for param, value in after.params.items() if before.params.get(param) != value}
        if now is None or now.code != after.code or not params.items() <= now.params.items():
            lost.append(f"the change of {name}")
    for (up, down), edge in change.edges.items():
        if down in BASE and edge.new is not None and (work(meant, up), edge.new.param) not in inputs_of(dag, down):
            lost.append(f"the edge {up} -> {down}")
        if edge.new is None and (up, down) in dag.edges:
            lost.append(f"the removal of {up} -> {down}")
    return lost


def outcomes(seed: int) -> Counter:
    """Applies the seed's changes in every order, as open proposals and as late ones, and checks the law."""
    rng = Random(seed)
    changes = {agent: draw(rng) for agent in AGENTS[: rng.choice((2, 2, 3))]}
    seen = Counter()
    for order in permutations(changes):
        lab = Team(BASE, slots=0)
        early = [agent for agent in changes if rng.random() < 0.6]
        for agent in (*early, *order):
            lab.propose(agent, changes[agent], agent)
            if agent in early:
                early.remove(agent)
            elif lab[agent].state == "OPEN":
                lab.approve(agent)
        for agent, change in changes.items():
            state = lab[agent].state
            assert state in ("APPLIED", "SUPERSEDED", "CONFLICTED"), (seed, order, agent, lab[agent].why)
            if state != "CONFLICTED":
                assert lost_meaning(change, lab.state.dag) == [], (seed, order, agent)
            elif change.intent.generated:
                assert lab[agent].conflict.keys[0] not in change.added or lab[agent].conflict.kind != "both-added"
            seen[state] += 1
            seen["renamed"] += any(first != name for first, name in lab[agent].changeset.intent.generated.items())
            seen["merged"] += lab[agent].base > 1
            seen["shared"] += state == "APPLIED" and len(lab[agent].changeset.added) < len(change.added)
    return seen


@pytest.mark.parametrize("seed", SEEDS)
def test_each_node_is_as_its_proposer_meant_or_the_change_conflicts(seed):
    outcomes(seed)


@pytest.mark.slow
def test_the_draws_reach_every_outcome():
    seen = sum(map(outcomes, range(150)), Counter())
    assert seen.keys() == {"APPLIED", "SUPERSEDED", "CONFLICTED", "renamed", "merged", "shared"}


@pytest.mark.slow
def test_a_lab_that_fuses_equal_nodes_with_other_inputs_is_found_out(monkeypatch):
    monkeypatch.setattr(generated_names, "_is_twin", lambda entry, other: entry.spec.digest == other.spec.digest)
    with pytest.raises(AssertionError):
        sum(map(outcomes, range(150)), Counter())
