"""An owner who is no member is told so only while the majority still needs others."""

import pytest

import hexdag_lab as hx
from hexdag_lab.core.machine.explain.needed import describe_weightless_owner


def load():
    return 1


@pytest.mark.parametrize("has_voted", [False, True])
def test_the_warning_goes_once_the_owners_yes_is_all_that_is_missing(has_voted):
    with hx.Lab("inline", "memory://", owner="dana", policy=hx.Majority() & hx.OwnerDecides()) as lab:
        lab.add_agent(hx.HumanAgent("marie"))
        lab.add_agent(hx.Agent("scout", role="executor"))
        run = lab.start(hx.Dag.of(load))
        run.wait(30)
        proposal = run.propose(hx.Changeset.on(run.dag).add_node(hx.NodeSpec("more", lambda: 2)), by="scout")
        if has_voted:
            proposal.vote("marie", "approve")

        warning = describe_weightless_owner(run.state, run.state.proposals[proposal.id])

        assert (proposal.state, "is no member" in warning) == ("OPEN", not has_voted)
