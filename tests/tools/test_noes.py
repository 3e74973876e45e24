"""How far a no reaches: to the equal calls of other nodes, and up to a later note."""

import pytest

import hexdag_lab as hx
from hexdag_lab.core.machine.steps.noes import no_since_request
from hexdag_lab.runtime.publish.call_context import call_alerts
from tests.tools.desk import ME, PATIENCE, lines, open_gate, pass_gate, refund, request, requests, result, start, until


def notes():
    return hx.context().notes()


def is_rejected(outcome):
    return isinstance(outcome, hx.Rejected)


@hx.node
def work(book):
    first = is_rejected(refund(book, 99))
    return [first, is_rejected(refund(book, 99))] if notes() else [first]


def test_a_second_call_after_a_later_note_is_put_to_the_vote_again(any_lab, book):
    run = start(any_lab, work, book=book)
    request(any_lab).vote(ME, "reject", "check the order")
    assert result(run) == [True]
    run.steer("work", "The order is right")
    again = request(any_lab)
    assert run.state.proposals[again.id].call.earlier_no == "dana said no: check the order"
    (alert,) = call_alerts(run.view, run.state.proposals[again.id])
    assert alert["details"][1:] == ["A note has come since: dana wrote: The order is right"]
    again.vote(ME, "approve")
    assert (result(run), lines(book)) == ([True, False], ["99"])


def test_one_note_lifts_a_no_once_also_after_a_restart(restartable, book):
    @hx.node
    def work(book):
        outcomes = [is_rejected(refund(book, 99))]
        if notes():
            outcomes += [is_rejected(refund(book, 99)) for _ in range(3)]
            refund(book, 77)
        return outcomes

    run = start(restartable.lab, work, book=book)
    request(restartable.lab).vote(ME, "reject")
    result(run)
    run.steer("work", "Try again")
    second = request(restartable.lab)
    second.vote(ME, "reject")
    until(lambda: [call for call in restartable.lab.inbox() if call.id != second.id])
    run = restartable.restart(run)
    request(restartable.lab).vote(ME, "approve")
    assert (result(run), lines(book), run.state.tools.opened) == ([True] * 4, ["77"], 3)


def test_calls_that_are_only_replayed_after_a_note_keep_their_no(lab, book):
    @hx.node
    def work(book):
        return [notes(), is_rejected(refund(book, 99)), is_rejected(refund(book, 99))]

    run = start(lab, work, book=book)
    request(lab).vote(ME, "reject")
    result(run)
    run.steer("work", "Be formal")
    assert result(run) == [["Be formal"], True, True]


@pytest.mark.parametrize("note_is", ["older than the no", "not read yet"])
def test_only_a_later_note_that_was_read_lifts_a_no(lab, book, note_is):
    @hx.node
    def work(book):
        assert is_rejected(refund(book, 99))
        pass_gate(book)
        seen = notes() if note_is == "older than the no" else []
        return [is_rejected(refund(book, 99)), *(seen or notes())]

    run = start(lab, work, book=book)
    call = request(lab)
    if note_is == "older than the no":
        run.steer("work", "A")
    call.vote(ME, "reject")
    if note_is == "not read yet":
        run.steer("work", "A")
    open_gate(book)
    assert result(run) == [True, "A"]


@hx.node
def first(book):
    return is_rejected(refund(book, 99))


@hx.node
def second(book, first):
    return is_rejected(refund(book, 99))


@hx.node
def third(book, second):
    return is_rejected(refund(book, 99))


@pytest.fixture
def reviewed_lab(pool):
    with hx.Lab(pool=pool, store="memory://", owner=ME, tool_policy=hx.Majority()) as lab:
        yield lab


def add_reviewer(lab, book, *, says_to_first=True):
    """It approves the calls of other nodes than `first`, once the gate is open."""

    def vote(context):
        if context.run.state.proposals[context.proposal.id].node != "first":
            pass_gate(book)
            return True
        return says_to_first and "abstain"

    lab.add_agent(hx.Agent("reviewer", vote=vote))


def call_of(run, node):
    """Wait for a request of a node that only people decide."""

    def find():
        calls = (each for each in run.state.open_proposals() if each.node == node)
        return [each for each in calls if node == "first" or each.call.needs_person]

    return run.proposal(until(find)[0].id)


def test_only_people_decide_an_equal_call_of_another_node_until_one_of_them_says_yes(reviewed_lab, book):
    add_reviewer(reviewed_lab, book)
    open_gate(book)
    run = start(reviewed_lab, first, second, third, book=book)
    call_of(run, "first").vote(ME, "reject", "fraud")
    other = call_of(run, "second")
    vote = run.state.proposals[other.id]
    assert vote.call.earlier_no == "dana said no: fraud (in first)"
    assert [seat.id for seat in vote.electorate.seats] == [ME]
    other.vote(ME, "approve")
    assert run.wait(PATIENCE) == {"first": True, "second": False, "third": False}


def test_an_agents_no_does_not_reach_other_nodes(reviewed_lab, book):
    add_reviewer(reviewed_lab, book, says_to_first=False)
    open_gate(book)
    assert start(reviewed_lab, first, second, book=book).wait(PATIENCE) == {"first": True, "second": False}


def test_a_no_outlasts_its_node(lab, book):
    run = start(lab, first, book=book)
    request(lab).vote(ME, "reject", "fraud")
    run.wait(PATIENCE)
    run.propose(hx.Changeset.on(run.dag).remove_node("first", finished="keep"))
    run.propose(hx.Changeset.on(run.dag).add_node(hx.NodeSpec("mail", lambda book: str(refund(book, 99)))))
    calls = until(lambda: [each.call for each in run.state.open_proposals() if each.call])
    assert calls[0].earlier_no == "dana said no: fraud (in first)"


@hx.node
def beside(book):
    return is_rejected(refund(book, 99))


def test_agents_cannot_approve_an_equal_call_that_was_open_when_a_person_said_no(reviewed_lab, book):
    add_reviewer(reviewed_lab, book)
    run = start(reviewed_lab, first, beside, book=book)
    until(lambda: len(run.state.open) == 2)
    call_of(run, "first").vote(ME, "reject", "fraud")
    open_gate(book)
    call_of(run, "beside").vote(ME, "reject")
    assert (run.wait(PATIENCE), lines(book)) == ({"first": True, "beside": True}, [])


def test_a_card_that_was_open_shows_the_no_and_a_persons_yes_on_it_counts(lab, book):
    run = start(lab, first, beside, book=book)
    calls = {run.state.proposals[call.id].node: call for call in requests(lab, 2)}
    calls["first"].vote(ME, "reject", "fraud")
    assert no_since_request(run.state, run.state.proposals[calls["beside"].id]) == "dana said no: fraud (in first)"
    calls["beside"].vote(ME, "approve")
    assert run.wait(PATIENCE) == {"first": True, "beside": False}


def test_a_call_keeps_its_no_if_the_note_comes_before_its_node_has_got_that(restartable, book):
    @hx.node
    def work(book):
        return [notes(), is_rejected(refund(book, 99))]

    run = start(restartable.lab, work, book=book)
    call = request(restartable.lab)
    run.pause()
    run = restartable.restart(run)
    run.proposal(call.id).vote(ME, "reject")
    run.steer("work", "Be formal")
    run.resume()
    assert run.wait_for_inbox(PATIENCE) == []
    assert result(run) == [["Be formal"], True]
