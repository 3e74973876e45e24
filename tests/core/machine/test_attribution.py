"""Where a version comes from and who decided it are recorded facts, not the wording of a reason or an id."""

from __future__ import annotations

from dataclasses import replace
from typing import Any

import pytest

from hexdag_lab.core.base.serial import dumps, loads
from hexdag_lab.core.machine import events as ev
from hexdag_lab.core.machine.evolve import replayed
from hexdag_lab.core.machine.proposals.apply_proposal import deciders
from hexdag_lab.core.proposals.proposal import run_of
from hexdag_lab.core.votes.agent import Seat
from hexdag_lab.core.votes.policies.weights import Majority
from tests.core.machine.diary import Diary, spec

SEATS = (Seat("ann", human=True), Seat("bob"), Seat("cy"), Seat("dan"))


def voted(*choices: str, by: str = "ann", **options: Any) -> Diary:
    """A run in which the three other members have voted on p1, in the order of their names."""
    lab = Diary("load > fit", Majority(), seats=SEATS, owner="ann", by="ann")
    lab.start()
    lab.propose("p1", lab.change().add_node(spec("more")), by=by, **options)
    for voter, choice in zip([seat.id for seat in SEATS if seat.id != by], choices, strict=False):
        lab.vote("p1", voter, choice, "because")
    return lab


@pytest.mark.parametrize(
    ("options", "from_cells"),
    [
        ({"reason": "as in the paper"}, False),
        ({"reason": "as in work.ipynb"}, False),
        ({"reason": "any words", "notebook": "work.ipynb"}, True),
        ({"notebook": "work.ipynb", "by": "bob"}, False),
    ],
)
def test_a_version_is_from_cells_only_if_a_persons_notebook_has_said_so(options: Any, from_cells: bool) -> None:
    lab = voted("approve", "approve", **options)
    lab.crash()
    assert [version.from_cells for version in lab.state.versions] == [False, from_cells]


@pytest.mark.parametrize(("reason", "from_cells"), [("as in work.ipynb", True), ("deeper", False)])
def test_in_the_journal_of_an_earlier_release_the_reason_still_tells(reason: str, from_cells: bool) -> None:
    def as_released(event: Any) -> Any:
        if isinstance(event, ev.ProposalMade):
            event = replace(event, proposal=replace(event.proposal, notebook=None, node=None))
        return loads(dumps(event))

    state = replayed(map(as_released, voted("approve", "approve", reason=reason).events))
    assert state.versions[1].from_cells is from_cells


@pytest.mark.parametrize(
    ("choices", "names"),
    [
        (("approve", "reject", "reject"), "cy, dan"),
        (("reject", "approve", "request_changes"), "bob, dan"),
        (("abstain", "reject", "reject"), "cy, dan"),
    ],
)
def test_rejected_by_names_only_those_who_voted_against(choices: tuple[str, ...], names: str) -> None:
    proposal = voted(*choices).state.proposals["p1"]
    assert (proposal.state, proposal.decided_by, deciders(proposal)) == ("REJECTED", names, names)


def test_an_approver_whom_an_earlier_release_has_recorded_is_not_named_either() -> None:
    proposal = voted("approve", "reject", "reject").state.proposals["p1"]
    assert deciders(replace(proposal, decided_by="bob, cy, dan")) == "cy, dan"
    assert deciders(replace(proposal, decided_by="checks")) == "checks"


def test_applied_by_names_only_those_who_approved() -> None:
    lab = voted("reject", "approve", "approve")
    assert "is APPLIED by cy, dan:" in str(lab.vote("p1", "cy", "reject"))


@pytest.mark.parametrize(("id_", "run"), [("r/p1", "r"), ("r/plan-data/a.csv", "r"), ("p1", "")])
def test_the_run_of_an_id_ends_at_its_first_slash(id_: str, run: str) -> None:
    assert run_of(id_) == run
