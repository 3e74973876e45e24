"""Who has a seat in a run: agents that were added before it was attached, and invitations that were withdrawn."""

import pytest

import hexdag_lab as hx
from hexdag_lab.cli import main

PATIENCE = 30


def load():
    return [1, 2, 3]


def count(load):
    return len(load)


@pytest.fixture
def opened(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    return lambda **how: hx.Lab(pool="inline", owner="dana", **how)


def rested(lab, run_id="kept"):
    run = lab.start(hx.Dag.of(load), run_id=run_id)
    run.wait(PATIENCE)
    return run


@pytest.mark.parametrize("opens", ["attach", "open_run"])
def test_an_agent_that_was_added_before_is_a_member_of_a_resting_run(opened, opens):
    with opened() as lab:
        rested(lab)
    with opened() as lab:
        lab.add_agent(hx.Agent("scout", role="executor"))
        run = getattr(lab, opens)("kept")
        assert run.propose(run.dag.add_node(count), by="scout").state == "OPEN"


def test_an_agent_that_was_added_before_votes_in_a_run_that_is_continued(opened):
    with opened(policy=hx.Unanimous()) as lab:
        run = lab.start(hx.Dag.of(load, hx.question("sure", "Sure?")), run_id="kept")
    with opened() as lab:
        lab.add_agent(hx.Agent("critic", vote=lambda context: False))
        run = lab.attach("kept")
        assert run.propose(run.dag.add_node(count)).wait(PATIENCE) == "REJECTED"


def test_a_withdrawn_invitation_has_no_seat_in_any_run(opened):
    with opened() as lab:
        invitation = lab.invite("cursor", None)
        rested(lab, "closed")
    with opened() as lab:
        invitation, held = lab.invite("cursor", None), rested(lab, "held")
        assert "cursor" in held.agents
        invitation.withdraw()
        assert "cursor" not in {*lab.agents, *held.agents, *rested(lab, "later").agents, *lab.attach("closed").agents}
        lab.invite("cursor", None)
        assert "cursor" in held.agents


def test_no_vote_waits_for_an_agent_whose_invitation_was_withdrawn(opened):
    with opened(policy=hx.Unanimous()) as lab:
        lab.add_agent(hx.HumanAgent("marie"))
        invitation = lab.invite("cursor", None, role="orchestrator")
        run = rested(lab)
        its = run.propose(run.dag.add_node(hx.NodeSpec("other", count)), by="cursor")
        hers = run.propose(run.dag.add_node(count))
        hers.vote("marie", "approve")
        assert hers.tally.needs == ("cursor",)
        invitation.withdraw()
        assert (its.state, its.why) == ("WITHDRAWN", "dana withdrew the invitation of cursor")
        assert hers.terminal
        assert run.report("report.html").exists()
        with pytest.raises(hx.NotAllowed):
            run.rerun("load", by="cursor")
    assert main(["audit", "kept"]) == 0
