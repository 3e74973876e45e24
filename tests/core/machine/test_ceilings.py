"""A yes with a ceiling: it holds as long as no more is lost or spent, and only its voter is asked again."""

from __future__ import annotations

import pytest

import hexdag_lab as hx
from hexdag_lab.core.votes.policies.weights import Unanimous
from tests.core.machine.diary import Diary, spec
from tests.lab import gates


def restart(after: float = 10, **more) -> Diary:
    """`fit` runs since 0; after some seconds ada proposes to restart it, and all others have to agree."""
    lab = Diary("load > fit", Unanimous())
    lab.start(slots=2)
    lab.runs("load")
    lab.begins("fit")
    lab.now = after
    lab.propose("p", lab.change().replace_node("fit", spec("fit", "2", **more), running="restart"))
    return lab


def proposal(lab):
    return lab.state.proposals["p"]


@pytest.mark.parametrize(("ceiling", "state"), [(300.0, "APPLIED"), (199.0, "OPEN"), (None, "OPEN")])
def test_it_takes_the_place_of_what_the_voter_was_shown(ceiling, state):
    lab = restart()
    lab.vote("p", "bob", most_lost=ceiling)
    lab.now = 200
    lab.vote("p", "cy", most_lost=1000.0)
    assert proposal(lab).state == state


def test_only_she_is_asked_again_whose_ceiling_is_exceeded():
    lab = restart()
    seen = proposal(lab).seen
    lab.vote("p", "bob", most_lost=20.0)
    lab.now = 50
    lab.vote("p", "cy")
    assert proposal(lab).state == "OPEN"
    assert proposal(lab).why == "it now throws away 50 s of work, and bob accepts 20 s at most"
    assert list(proposal(lab).cast()) == ["cy"]
    assert proposal(lab).seen != seen
    lab.vote("p", "bob")
    assert proposal(lab).state == "APPLIED"


def test_a_ceiling_on_the_cost():
    lab = restart(cost=7)
    lab.vote("p", "bob", most_cost=5.0)
    lab.vote("p", "cy", most_cost=10.0)
    assert proposal(lab).why == "it is now likely to cost 7.00, and bob accepts 5 at most"
    lab.vote("p", "bob", most_cost=7.0)
    assert proposal(lab).state == "APPLIED"


def test_a_person_gives_it_with_her_vote_and_it_is_signed():
    from tests.lab.conftest import held, load

    with hx.Lab(pool="inline", store="memory://", owner="dana") as lab:
        lab.add_agent(hx.Agent("critic"))
        run = lab.start(hx.Dag.of(load, held.after("load")))
        gates.reached("held")
        change = hx.Changeset.on(run.dag).replace_node("held", hx.NodeSpec("held", lambda load: 1), running="restart")
        p = run.propose(change, by="critic")
        first = p.effect_digest
        p.vote("dana", "approve", most_lost=0)
        assert p.state == "OPEN"
        assert p.effect_digest != first
        for wrong in (-1, "much", True):
            with pytest.raises(ValueError, match="most_lost must be a number, 0 or more"):
                p.vote("dana", "approve", most_lost=wrong)
        with pytest.raises(ValueError, match="only applies to an approval"):
            p.vote("dana", "reject", most_lost=3)
        p.vote("dana", "approve", most_lost=3600, most_cost=1)
        assert p.state == "APPLIED"
        gates.reset()
