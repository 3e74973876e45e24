"""What becomes of a ballot: which one counts, how it may be written, and what happens to it while nobody leads."""

import asyncio
from contextlib import suppress
from dataclasses import dataclass
from threading import Thread

import pytest

import hexdag_lab as hx
from hexdag_lab.core.votes.policy import Opinion, Verdict
from hexdag_lab.lab.lab import connection_of
from hexdag_lab.runtime import follower
from tests.lab import gates
from tests.lab.conftest import held, load, report, until
from tests.views.screens import Screen


def extra(load):
    return load * 2


def asked(run, by="critic", **how):
    return run.propose(hx.Changeset.on(run.dag).add_node(extra), by=by, **how)


# -- which ballot counts


def test_while_a_vote_is_open_the_last_ballot_counts_and_its_voter_is_told(lab, slow_dag):
    lab.add_agent(hx.HumanAgent("ann", trust=0.2))
    lab.add_agent(hx.HumanAgent("bob", trust=0.5))
    p = asked(lab.start(slow_dag, policy=hx.Supermajority(2 / 3)), by=lab.owner)
    said = [p.vote("ann", choice) for choice in ("approve", "approve", "reject")]
    assert said[0] is None, "it counts"
    assert str(said[1]) == "ann has already voted approve; it counts once"
    assert str(said[2]) == "ann: reject replaces the earlier approve"
    assert [(b.voter, str(b.choice)) for b in p.tally.ballots] == [("ann", "reject")]


@pytest.mark.parametrize("said", ["Approve", "approve\n", "APPROVE", " **Approve.** ", hx.Ballot("Approve", "cheap")])
def test_an_agent_may_pass_on_what_a_model_has_said(lab, slow_dag, said):
    lab.add_agent(hx.Agent("critic", role="executor"))
    lab.add_agent(hx.Agent("model", vote=lambda context: said))
    p = asked(lab.start(slow_dag, policy=hx.Unanimous(voters={"orchestrator"}) & hx.Deadline(60)))
    with suppress(hx.AlreadyDecided):  # the agent may be quicker
        p.vote(lab.owner, "approve")
    assert p.wait(20) == "APPLIED"


# -- policies of one's own


@dataclass(frozen=True)
class Named(hx.Policy):
    """Who has a name that begins like that may decide."""

    start: str

    def evaluate(self, ballots, electorate, now):
        yes = [name for name, ballot in ballots.items() if name.startswith(self.start) and ballot.choice == "approve"]
        return Opinion(Verdict.YES if yes else Verdict.PENDING, f"{', '.join(yes) or 'nobody'} of {self.start}…")


class Broken(hx.Policy):
    def evaluate(self, ballots, electorate, now):
        return 1 / len(ballots)


def test_a_policy_of_ones_own_decides_alone_and_with_others(lab, slow_dag):
    lab.add_agent(hx.HumanAgent("ann"))
    for policy in (Named("a"), Named("a") & hx.Deadline(600), hx.Delegate(Named("a") | hx.Veto("bob"))):
        p = asked(lab.start(slow_dag, policy=policy), by=lab.owner)
        assert (p.state, str(p.tally)) == ("OPEN", "nobody of a…")
        p.vote("ann", "approve")
        assert (p.state, str(p.tally)) == ("APPLIED", "ann of a…")


def test_an_error_in_a_policy_decides_nothing_and_is_said(lab, slow_dag):
    p = asked(lab.start(slow_dag, policy=Broken()), by=lab.owner)
    assert (p.state, str(p.tally)) == ("OPEN", "Broken failed: ZeroDivisionError: division by zero")


def test_another_process_counts_by_the_same_policy(labs, slow_dag):
    first, second = labs
    first.add_agent(hx.HumanAgent("ann"))
    run = second.attach(first.start(slow_dag, policy=Named("a")).id)
    p = asked(run, by="dana")
    assert str(p.tally) == "nobody of a…"
    p.vote("ann", "approve")
    assert p.state == "APPLIED"


# -- while nobody leads


@pytest.fixture
def orphan(url):
    """The id of a run whose lab was closed while `held` ran, with an open proposal."""
    with hx.Lab(pool="inline", store=url, owner="dana", policy=hx.Supermajority(1)) as lab:
        lab.add_agent(hx.HumanAgent("ann"))
        lab.add_agent(hx.Agent("critic", role="executor"))
        run = lab.start(hx.Dag.of(load, held.after("load")), run_id="ledger")
        gates.reached("held")
        until(lambda: run.nodes["held"].state == "RUNNING")
        proposal = asked(run).id
        gates.open_gate("held")
        return proposal


def test_votes_are_kept_while_nobody_leads_and_count_when_somebody_goes_on(url, orphan):
    with hx.Lab(store=url, owner="dana", leader=False) as lab:
        (p,) = lab.inbox()
        assert (p.id, p.state, lab.led) == (orphan, "OPEN", False)
        for voter in ("ann", "dana"):
            said = lab.vote(p.id, voter, "approve")
            assert said.waits
            assert "this vote is saved, and counts if the run continues within 60 minutes" in str(said)
        with pytest.raises(hx.NotAllowed):  # what every leader would say is said at once
            p.vote("mallory", "approve")
    with hx.Lab(pool="inline", store=url, owner="dana") as lab:
        run = lab.attach("ledger")
        assert run.proposal(orphan).state == "APPLIED"
        assert run.wait(20)["extra"] == "data.csvdata.csv"


def test_a_run_of_before_can_be_looked_at_and_voted_on_by_who_leads_and_only_attaching_goes_on(url, orphan):
    with hx.Lab(pool="inline", store=url, owner="dana") as lab:
        run = lab.open_run("ledger")
        assert (run.status, run.result("load"), connection_of(lab).held.active()) == ("RUNNING", "data.csv", ())
        seq = run.seq
        assert [p.id for p in lab.inbox()] == [orphan]
        assert lab.vote(orphan, "ann", "approve").waits
        assert (run.seq, [row.led for row in lab.runs()]) == (seq, [False]), "to look at it changes nothing"
        assert run.proposal(orphan).state == "OPEN"
        lab.attach("ledger")
        assert (run.proposal(orphan).state, run.proposal(orphan).decided_by) == ("APPLIED", "ann")
        assert run.wait(20)["extra"] == "data.csvdata.csv"


def test_the_page_of_a_run_says_that_nobody_leads_it_and_that_a_vote_is_kept(url, orphan):
    with hx.Lab(store=url, owner="dana", leader=False) as lab:
        screen = Screen(lab, run="ledger", page="Run")
        until(lambda: "Run ledger has no leader, so its nodes do not run." in screen.parts.get("notice", ""))
        assert "this vote is saved" in screen.act("vote", proposal=orphan, choice="approve")
        screen.bench.stop()


@pytest.fixture
def leaving(labs, slow_dag, monkeypatch):
    """A run's open proposal as another process has it, and a list: what is in it happens after a vote was cast there,
    and before its leader hears of it."""
    monkeypatch.setattr(follower, "TIMEOUT", 1e9)  # nobody waits that long
    first, second = labs
    first.add_agent(hx.Agent("critic", role="executor"))
    run, events = first.start(slow_dag), []
    p = asked(second.attach(run.id))

    async def sent(*message):
        for event in events:
            await asyncio.to_thread(event, run)
        return await follower_sent(*message)

    follower_sent = follower.sent
    monkeypatch.setattr(follower, "sent", sent)
    yield p, events
    gates.open_gate("held")


@pytest.mark.slow
def test_a_vote_whose_leader_leaves_is_kept_and_its_voter_does_not_wait(labs, leaving):
    p, events = leaving
    events.append(lambda _: labs[0].close())
    assert "this vote is saved" in str(p.vote("dana", "approve"))


@pytest.mark.slow
def test_a_vote_whose_leader_leaves_after_a_decision_is_told_of_that(labs, leaving):
    p, events = leaving
    events += [lambda run: run.proposal(p.id).vote("dana", "reject"), lambda _: labs[0].close()]
    with pytest.raises(hx.AlreadyDecided, match="REJECTED by dana"):
        p.vote("dana", "approve")


def test_who_waits_for_an_answer_while_the_lab_is_closed_is_told(labs, leaving):
    p, events = leaving
    events += [lambda _: labs[0].close(), lambda _: Thread(target=labs[1].close).start()]
    with pytest.raises(hx.HexdagError, match="the lab is closed"):
        p.vote("dana", "approve")


# -- what nodes say, elsewhere


def talk(load):
    from tests.lab import gates

    gates.pass_through("talk")
    for epoch in range(3):
        print("loss", epoch)
    hx.context().progress(0.5, "half of it")
    return load


def test_observers_hear_notes_where_another_process_leads(labs):
    first, second = labs
    run = second.attach(first.start(hx.Dag.of(load, hx.node(talk))).id)
    notes = []
    run.observe(notes.append, notes=True)
    gates.reached("talk")
    gates.open_gate("talk")
    run.wait(20)
    until(lambda: [note for note in notes if getattr(note, "kind", "") == "RunFinished"])
    heard = [(note.node, note.stream, note.text, note.fraction) for note in notes if isinstance(note, hx.Note)]
    assert heard == [*(("talk", "stdout", f"loss {n}", None) for n in range(3)), ("talk", "", "half of it", 0.5)]


# -- drafts


def test_a_draft_that_was_applied_can_be_changed_and_submitted_again(lab, slow_dag):
    run = lab.start(slow_dag)
    draft = lab.draft("next", of=run)
    for node in (report.after("fit", "held"), report.as_node("report", fit="x").after("held")):
        draft.replace_node("report", node) if "report" in draft.dag else draft.add_node(node)
        assert draft.submit().state == "APPLIED"
        assert run.dag.nodes["report"].digest == draft.dag.nodes["report"].digest
    run.propose(hx.Changeset.on(run.dag).add_node(extra))
    draft.remove_node("report")
    p = draft.submit()
    assert (p.state, p.changeset.removed) == ("APPLIED", ("report",)), "and what others did to the run stays"
    assert "extra" in run.dag
