"""`p.try_out`: a person lets proposed nodes run once before the vote, and what they give is used if she approves."""

from __future__ import annotations

import time

import pytest

import hexdag_lab as hx
from hexdag_lab.core.votes.policies.weights import Unanimous
from tests.lab import gates
from tests.lab.conftest import until

RAN: list[str] = []


@pytest.fixture
def run(lab):
    """`load` has finished, and `held` waits at a gate, so the run goes on."""
    from tests.lab.conftest import held, load

    lab.add_agent(hx.Agent("critic"))
    made = lab.start(hx.Dag.of(load, held.after("load")), inputs={"load.path": "a.csv"})
    until(lambda: made.nodes["load"].state == "SUCCEEDED")
    yield made
    gates.open_gate("held")


def noted(load):
    from tests.lab.test_trials import RAN  # the list of this process, not a copy that is shipped

    RAN.append("noted")
    return load.upper()


def proposed(run, *specs, by="critic"):
    RAN.clear()
    change = hx.Changeset.on(run.dag)
    for spec in specs:
        change = change.add_node(spec)
    return run.propose(change, by=by)


@pytest.mark.slow
def test_its_result_is_shown_and_used_and_not_made_again(lab, run):
    p = proposed(run, hx.NodeSpec("more", noted), hx.NodeSpec("most", lambda more: f"{more}!"))
    assert p.trial is None
    p.try_out(by="dana")
    assert p.trial == {"more": "A.CSV", "most": "A.CSV!"}
    assert (p.trial.by, p.state, "more" in run.dag) == ("dana", "OPEN", False)
    assert p.trial.preview("more").data == "A.CSV"
    p.vote("dana", "approve")
    gates.open_gate("held")
    assert run.wait(20)["most"] == "A.CSV!"
    assert RAN == ["noted"]
    assert run.why("more") == "tried by dana before the vote"


def test_on_a_sample_it_is_only_a_look(lab, run):
    def first(load):
        return load[:1]

    p = proposed(run, hx.NodeSpec("more", noted, sample=first))
    p.try_out(by="dana")
    assert p.trial == {"more": "A"}
    assert p.trial.nodes["more"].sampled
    p.vote("dana", "approve")
    until(lambda: run.nodes["more"].state == "SUCCEEDED")
    assert run.result("more") == "A.CSV"
    assert RAN == ["noted", "noted"]

    p = proposed(run, hx.NodeSpec("whole", noted, sample=first))
    assert p.try_out(by="dana", sample=False).wait(20) == {"whole": "A.CSV"}


@pytest.mark.slow
def test_one_that_fails_or_runs_out_of_time_says_so_and_the_vote_goes_on(lab, run):
    def slow(load):
        time.sleep(30)

    def asks(load):
        return hx.context().question("Well?")

    broken = hx.NodeSpec("broken", lambda load: 1 / 0, retries=3)
    p = proposed(
        run,
        broken,
        hx.NodeSpec("slow", slow, timeout=0.05),
        hx.NodeSpec("asks", asks),
        hx.NodeSpec("after", lambda broken: 1),
    )
    with pytest.raises(hx.RunFailed, match="broken: ZeroDivisionError"):
        p.try_out(by="dana").wait(20)
    states = {name: (tried.state.value, tried.why) for name, tried in p.trial.nodes.items()}
    assert states["after"] == ("SKIPPED", "one of its inputs is missing")
    assert states["asks"] == ("FAILED", "it waits for people or agents, and a trial is one attempt")
    assert "TimeoutError: no result after 0.05 s" in states["slow"][1]
    assert p.state == "OPEN"
    p.vote("dana", "reject")


def test_only_a_person_whose_yes_would_be_enough_may_do_it(lab):
    for person in ("marie", "arun"):
        lab.add_agent(hx.HumanAgent(person))
    lab.add_agent(hx.Agent("critic"))
    run = lab.start(hx.Dag.of(hx.question("ok", "Go on?")), policy=Unanimous())
    p = run.propose(hx.Changeset.on(run.dag).add_node(hx.NodeSpec("more", lambda: 1)), by="critic")
    with pytest.raises(hx.NotAllowed, match="the vote of marie alone could not approve"):
        p.try_out(by="marie")
    with pytest.raises(hx.NotAllowed, match="only a person who is a member of this run"):
        p.try_out(by="critic")
    p.vote("arun", "approve")
    lab.add_agent(hx.HumanAgent("marie", role="observer"))
    with pytest.raises(hx.NotAllowed):
        p.try_out(by="marie")
    lab.add_agent(hx.HumanAgent("marie"))
    assert p.try_out(by="marie").wait(20) == {"more": 1}
    run.cancel()


def test_what_cannot_be_tried_says_why(lab, run):
    p = proposed(run, hx.NodeSpec("later", lambda held: held))
    with pytest.raises(hx.Refused, match="an input is not ready"):
        p.try_out(by="dana")
    with pytest.raises(hx.Refused, match="has changed since you looked at it"):
        p.try_out(by="dana", seen="0" * 64)
    p.vote("dana", "reject")
    with pytest.raises(hx.AlreadyDecided, match="only an open proposal"):
        p.try_out(by="dana")


def test_it_counts_on_the_budget(lab):
    lab.add_agent(hx.Agent("critic"))
    run = lab.start(hx.Dag.of(hx.question("ok", "Go on?")), budget=5)
    dear, fair = (
        run.propose(hx.Changeset.on(run.dag).add_node(hx.NodeSpec(name, lambda: 1, cost=cost)), by="critic")
        for name, cost in (("dear", 4), ("fair", 3))
    )
    dear.try_out(by="dana").wait(20)
    assert run.spent == 4
    with pytest.raises(hx.Refused, match=r"the trial needs 2\.00 more than the budget"):
        fair.try_out(by="dana")
    run.cancel()


def test_it_ends_with_the_vote(lab, run):
    def stuck(load):
        while True:
            time.sleep(0.01)

    p = proposed(run, hx.NodeSpec("stuck", stuck))
    p.try_out(by="dana")
    p.vote("dana", "reject")
    assert p.trial == {}
    assert p.trial.nodes["stuck"].state == "CANCELLED"
