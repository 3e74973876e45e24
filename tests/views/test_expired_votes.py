"""The card that offers to renew an expired proposal."""

from dataclasses import replace

import hexdag_lab as hx
from hexdag_lab.core.machine.proposals.renewal import renewal
from hexdag_lab.core.proposals.proposal import ProposalState
from hexdag_lab.views.model.decision import expired


@hx.node
def fit(depth: int = 1):
    return depth


def test_it_shows_the_votes_from_before_the_deadline():
    with hx.Lab(pool="inline", store="memory://", owner="dana") as lab:
        lab.add_agent(hx.Agent("scout", role="executor"))
        lab.add_agent(hx.Agent("critic"))
        run = lab.start(hx.Dag.of(fit), policy=hx.OwnerDecides())
        run.wait(10)
        proposal = run.set_params("fit", {"depth": 2}, by="scout")
        proposal.vote("critic", "reject", "too deep")
        state = proposal.run_state
    old = replace(state.proposals[proposal.id], state=ProposalState.EXPIRED)
    state = state._replace(proposals=state.proposals.set(old.id, old), open=())
    card = expired(state, renewal(state, old.id, state.at), "dana")
    assert [(ballot["voter"], ballot["choice"]) for ballot in card["ballots"]] == [("critic", "reject")]
