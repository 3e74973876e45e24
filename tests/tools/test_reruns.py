"""`run.rerun` of some items, and of actions."""

import pytest

import hexdag_lab as hx
from hexdag_lab.agents.assistants.tools.toolbox import Toolbox
from hexdag_lab.cli.main import main
from hexdag_lab.core.base.serial import dumps, loads
from tests.tools.desk import ME, chat, error_of, lines, note, pay, refund, request, result, start, until


def amounts(values=(1, 2, 3)):
    return values


@hx.node(each="amounts", concurrency=1)
def work(amount, book, url=""):
    return url and chat(url, "plan"), pay(book, amount)


@pytest.mark.parametrize(("values", "key"), [([1, 2, 3], 1), ({"a": 1, "b": 2, "c": 3}, "b")])
def test_only_the_named_items_run_again(any_lab, book, model, values, key):
    expected = result(run := start(any_lab, work, amounts=values, book=book, url=model.url))
    run.rerun(work, items=[key])
    expected[key] = "draft 4", "receipt 2"
    assert result(run) == expected
    run.rerun(work, items=[key], actions=True)
    expected[key] = "draft 5", "receipt 4"
    assert result(run) == expected
    run.rerun(work)
    assert result(run)[key] == ("draft 7", "receipt 4")
    assert lines(book) == ["1", "2", "3", "2"]


def test_repeated_actions_get_new_keys_and_votes_and_those_below_are_replayed(lab, book):
    @hx.tool(approve=True)
    def charge():
        return hx.context().idempotency_key

    def first():
        return charge() and "charged"

    def below(first, book):
        return refund(book, 1)

    run = start(lab, first, below, book=book)
    request(lab).vote(ME, "approve")
    result(run, "below")
    run.rerun(first, actions=True)
    request(lab).vote(ME, "approve")
    assert result(run, "below") == "receipt 1"
    assert len({action.result for action in run.actions if action.name == "charge"}) == 2


def test_an_agent_cannot_repeat_actions_without_a_person(book):
    @hx.node(each="amounts")
    def waiting(amount):
        return hx.context().question("Finish?")  # a change to a run that rests needs a person anyway

    with hx.Lab(pool="inline", store="memory://", owner=ME, policy=hx.HumanApproval(above=2)) as lab:
        lab.add_agent(hx.Agent("clerk"))
        run = start(lab, work, waiting, amounts=[1], book=book)
        question = request(lab)
        for actions, state in ((False, "APPLIED"), (True, "OPEN")):
            until(lambda: run.nodes["work"].state == "SUCCEEDED")
            proposal = run.rerun(work, by="clerk", actions=actions)
            assert proposal.state == state
        proposal.vote(ME, "approve")
        question.answer(ME, "yes")
        result(run)
    assert lines(book) == ["1", "1"]


def test_a_rerun_finds_its_item_although_the_list_has_changed(lab, book):
    result(run := start(lab, amounts, work.as_node("work").but(effects=True), book=book))  # so that it stays
    run.set_result(amounts, [3, 1, 2])
    run.rerun(work, items=[0], actions=True)
    result(run)
    assert lines(book) == ["1", "2", "3", "1"]


def test_other_items_keep_their_failures(lab, book):
    @hx.node(each="amounts", concurrency=1)
    def work(amount, book):
        note(book, amount)
        return 1 / amount

    error_of(run := start(lab, work, amounts=[0, 1], book=book))
    run.rerun(work, items=[1])
    error_of(run)
    assert lines(book) == ["0", "1", "1"]


def test_a_vote_covers_the_items_and_the_actions(lab, book):
    result(run := start(lab, amounts, work, book=book))
    lab.add_agent(hx.Agent("claude"))
    for how in ({}, {"items": [0]}, {"items": [1]}, {"items": [1], "actions": True}):
        Toolbox(lab, "claude").rerun("work", "again", run.id, **how)
        (proposal,) = lab.inbox()
        assert loads(dumps(proposal.changeset)) == proposal.changeset
        proposal.withdraw("claude")
    assert len({each.changeset.digest for each in run.proposals.values()}) == 4
    assert "work[1] with its actions" in proposal.title


def test_wrong_items_are_refused(lab, book):
    result(run := start(lab, amounts, work, book=book))
    for node, items in ((work, [3]), (work, [-1]), (work, []), (work, 1), (work, "1"), (amounts, [0])):
        with pytest.raises(hx.SchemaError, match="items"):
            run.rerun(node, items=items)
    with pytest.raises(TypeError, match="True or False"):
        run.rerun(work, actions="no")
    assert not run.proposals


def test_the_command_reruns_an_item_with_its_actions(restartable, book, tmp_path):
    result(run := start(restartable.lab, amounts, work, book=book))
    restartable.lab.close()
    where = ["--store", f"sqlite:///{tmp_path}/lab.db", "--pool", "inline", "--by", ME]
    assert main(["rerun", run.id, "work", "--items", "2", "--actions", *where]) == 0
    assert lines(book) == ["1", "2", "3", "3"]


def test_one_item_needs_the_budget_for_one(lab):
    @hx.node(each="amounts", cost=1)
    def work(amount):
        return amount

    result(run := start(lab, amounts, work, budget=4))
    assert run.rerun(work, items=[0]).effect.cost == 1
    assert (result(run), run.spent) == ([1, 2, 3], 4)
