"""A node between two attempts keeps its checkpoint only while its code, its parameters and its inputs stay the same."""

from dataclasses import replace

import pytest

from hexdag_lab.core.base.frozen import FrozenDict
from hexdag_lab.core.dag.dag import Dag
from hexdag_lab.core.machine import messages as ms
from hexdag_lab.core.runs.value import ValueRef
from hexdag_lab.core.votes.policies.people import OwnerDecides
from hexdag_lab.testing.world import World
from tests.core.machine.diary import Diary, seats, spec

CHECKPOINT = ValueRef("json", 1, "1" * 64, b"1")
OTHER_VALUE = ValueRef("json", 1, "2" * 64, b"2")


def fit(revision="1", **options):
    return spec("fit", revision, "clean", "rate", **options).after("clean")


def waiting_to_continue():
    """`fit` has saved its state and lost its worker, and its next attempt has not begun."""
    dag = Dag.of(spec("load"), spec("clean").after("load"), spec("other"), fit())
    lab = Diary(dag, OwnerDecides())
    people = tuple(replace(seat, human=True) for seat in seats())
    lab.start(slots=3, seats=people, inputs=FrozenDict({"rate": CHECKPOINT}))
    lab.runs("load", "other", "clean")
    lab.begins("fit")
    lab.send(ms.Checkpointed(lab.now, "fit", 1, 1, CHECKPOINT, "w1"))
    lab.loses("fit")
    assert lab.task("fit").saved == CHECKPOINT
    return lab


OUTDATING_CHANGES = {
    "its code": lambda change: change.replace_node("fit", fit("2")),
    "its parameters": lambda change: change.replace_node("fit", fit(params={"depth": 3})),
    "a new upstream": lambda change: change.add_edge("other", "fit"),
    "an input of the run": lambda change: replace(change, inputs=FrozenDict({"rate": OTHER_VALUE})),
    "its upstream runs again": lambda change: change.with_results({"clean": None}),
    "an earlier node is edited": lambda change: change.replace_node("load", spec("load", "2"), finished="rerun"),
}
HARMLESS_CHANGES = {
    "its retries": lambda change: change.replace_node("fit", fit(retries=3)),
    "a node below it": lambda change: change.add_node(spec("report").after("fit")),
    "another node runs again": lambda change: change.with_results({"other": None}),
}


@pytest.mark.parametrize("what", [*OUTDATING_CHANGES, *HARMLESS_CHANGES])
def test_a_change_drops_the_checkpoint_only_if_it_outdates_it(what):
    lab = waiting_to_continue()
    make_change = (OUTDATING_CHANGES | HARMLESS_CHANGES)[what]
    lab.propose("p1", make_change(lab.change()))
    assert lab.state.version == 2
    is_outdated = what in OUTDATING_CHANGES
    assert lab.state.nodes["fit"].saved == (None if is_outdated else CHECKPOINT)
    assert ("fit" in lab.state.proposals["p1"].effect.restart) is is_outdated


def test_a_simulated_node_does_not_continue_from_the_state_of_an_earlier_input():
    World(2, tools=True, maps=True, moves=2).run()
