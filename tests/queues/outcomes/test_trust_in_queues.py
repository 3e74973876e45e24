"""What the verdicts of a queue teach about its voters."""

from dataclasses import replace

import pytest

import hexdag_lab as hx
from hexdag_lab.core.evidence.change_outcome import Period
from hexdag_lab.core.machine import events as ev
from hexdag_lab.core.machine.evolve import replayed
from hexdag_lab.core.machine.proposals.outcomes import lessons
from hexdag_lab.core.machine.queues.watches import outcome_of
from hexdag_lab.core.votes.trust import VoterRecord
from hexdag_lab.views.model import tables
from tests.queues.outcomes.desks import CRASHES, FINE, WatchedDesk
from tests.queues.walking import ME, PATIENCE

pytestmark = pytest.mark.slow

GOOD, BAD, NOTHING = ([1], [-1]), ([-1], [1]), ([], [])


@pytest.fixture
def desk(lab):
    lab.add_agent(hx.Agent("stamp"))
    lab.add_agent(hx.Agent("critic"))
    made = WatchedDesk(lab)
    made.handle(*[FINE] * 40)
    return made


def points(lab):
    return tuple([point.sign for point in lab.trust(name).evidence] for name in ("stamp", "critic"))


def test_worse_and_its_revert_are_one_lesson(desk, lab):
    change = desk.change()
    assert points(lab) == NOTHING
    desk.handle(*[CRASHES, FINE] * 5)
    assert points(lab) == BAD
    desk.apply(change.propose_revert())
    assert points(lab) == BAD
    assert lab.trust("critic").record == VoterRecord(bad=1, warned=1)
    page = tables.agents(desk.queue.state, lab.standings(["critic"]))
    assert "warned of 1 of 1 bad change, opposed 0 of 0 good ones" in str(page)


def test_held_is_good_until_a_revert(desk, lab):
    desk.change()
    desk.handle(*[FINE] * 100)
    assert points(lab) == GOOD
    assert desk.queue.revert(to=1).wait(PATIENCE) == "APPLIED"
    assert points(lab) == BAD


def test_held_teaches_nothing_if_the_change_touches_approve(desk, lab):
    change = desk.change(limit=5000)
    desk.handle(*[FINE] * 100)
    assert (change.outcome.verdict, points(lab)) == ("held", NOTHING)


@pytest.mark.parametrize(("rated_after", "taught"), [(10, NOTHING), (100, GOOD)])
def test_held_teaches_nothing_if_a_case_is_rated_bad_by_then(desk, lab, rated_after, taught):
    change = desk.change()
    desk.queue.rate(desk.handle(*[FINE] * rated_after)[0], "bad")
    desk.handle(*[FINE] * 90)
    assert (change.outcome.verdict, points(lab)) == ("held", taught)


def test_unclear_changes_and_a_shared_verdict_teach_nothing(desk, lab):
    for _ in range(7):
        change = desk.change()
    desk.handle(*[CRASHES, FINE] * 5)
    assert (change.outcome.verdict, points(lab)) == ("worse", NOTHING)
    desk.apply(change.propose_revert())
    assert points(lab) == ([-1, -1], [1, 1])


@pytest.mark.parametrize(("breaks", "taught"), [([1], BAD), ([], NOTHING)])
def test_a_rejected_change_is_bad_if_its_test_broke_cases(desk, lab, breaks, taught):
    desk.queue.rate(desk.handle({"amount": 1, "crashes_in": breaks})[0], "good")
    change = desk.propose()
    assert len(change.test(cases=1).broken) == len(breaks)
    change.vote("stamp", "approve")
    change.vote("critic", "reject")
    change.vote(ME, "reject")
    assert (change.wait(PATIENCE), points(lab)) == ("REJECTED", taught)


def test_a_judgement_overrules_the_verdict(desk, lab):
    lab.add_agent(hx.HumanAgent("lea"))
    change = desk.change()
    desk.handle(*[CRASHES, FINE] * 5)
    lab.judge(change.id, True, by="lea")
    assert points(lab) == GOOD


def test_the_changes_of_an_earlier_release_get_no_verdict_and_keep_their_lessons(desk):
    for _ in range(6):
        desk.change()
    desk.handle(*[CRASHES, FINE] * 5)
    events = [event for event in desk.queue.events() if not isinstance(event, ev.ChangeWentWrong | ev.OutcomeRecorded)]
    state = replayed(replace(e, is_watched=False) if isinstance(e, ev.VersionCommitted) else e for e in events)
    desk.change()
    state = replayed((event for event in desk.queue.events() if event.seq > state.seq), state)
    assert outcome_of(state, 8).before == Period(50, 5)
    assert [outcome_of(state, version) for version in range(1, 8)] == [None] * 7
    assert [(lesson.good, lesson.why) for lesson in lessons(state)] == [(True, "it has lasted")]


def test_a_reviewer_who_reads_the_tests_earns_weight_and_a_rubber_stamp_none(lab):
    def reads_the_test(context):
        return "abstain" if context.test is None else not context.test.broken

    lab.add_agent(hx.Agent("reader", vote=reads_the_test))
    lab.add_agent(hx.Agent("rubber", vote=lambda context: True))
    desk = WatchedDesk(lab)
    invoice = {"amount": 1, "crashes_in": [5, 10]}
    desk.handle(*[invoice] * 40)
    for edition in range(1, 11):
        change = desk.queue.set_params("solve", {"edition": edition})
        is_bad = bool(change.test(cases=2).broken)
        desk.queue.feed.wait(lambda state, id_=change.id: len(state.proposals[id_].ballots) == 2, PATIENCE)
        change.vote(ME, not is_bad)
        desk.handle(*[invoice] * (0 if is_bad else 100))
    assert lab.trust("reader").record == VoterRecord(good=8, bad=2, warned=2)
    assert lab.trust("rubber").record == VoterRecord(good=8, bad=2)

    # The reader abstains on an untested change. Without `balanced`, the rubber stamp then passes it alone.
    verdicts = {}
    for name, policy in {"plain": hx.LogOdds(), "balanced": hx.LogOdds(balanced=True)}.items():
        other = lab.start(hx.Dag.of(hx.NodeSpec("rows", lambda: 1)), run_id=name, policy=policy)
        change = other.propose(other.dag.add_node(hx.NodeSpec("more", lambda: 2)), by=ME)
        verdicts[name] = change.wait(PATIENCE)
    assert verdicts == {"plain": "APPLIED", "balanced": "REJECTED"}
    weights = dict(change.tally.weights)
    assert (weights["reader"] > 0.3, weights["rubber"]) == (True, 0)
