"""What a change says about nodes that wait for a vote, and about actions that stay done."""

import hexdag_lab as hx
from hexdag_lab.cli.main import main
from hexdag_lab.views.model.card_model import standing
from tests.tools.desk import PATIENCE, lines, pay, refund, result, start

WARNING = "does not undo 1 call of refund in work"


def tickets(amounts=(10,)):
    return {f"T{amount}": amount for amount in amounts}


@hx.node(each="tickets")
def work(ticket, book):
    return refund(book, ticket)


def set_amounts(run, *amounts):
    change = run.set_params("tickets", {"amounts": amounts})
    run.wait_for_inbox(PATIENCE)
    return change


def test_a_node_that_waits_for_a_vote_counts_as_kept_unless_it_restarts(lab, book):
    result(run := start(lab, tickets, work, book=book))
    set_amounts(run, 10, 60)
    assert set_amounts(run, 10, 60, 70).effect.keep == 0
    assert run.propose(run.dag.add_node(hx.NodeSpec("other", lambda: 1))).effect.keep == 2


def test_a_revert_names_the_actions_since_its_version(lab, book):
    result(run := start(lab, tickets, work, book=book))
    assert set_amounts(run, 10, 20).effect.not_undone == ()
    revert = run.revert(to=1)
    assert revert.effect.not_undone == (("work", "refund", 1),)
    assert WARNING in str(revert.effect)
    assert WARNING in repr(revert)
    assert WARNING in standing(run.state, run.state.proposals[revert.id])
    assert lines(book) == ["10", "20"]


def test_so_does_a_revert_to_a_version_without_results(lab, book):
    def work(book, amount=60):
        return refund(book, amount)

    run = start(lab, work, book=book)
    run.wait_for_inbox(PATIENCE)
    run.set_params("work", {"amount": 20})
    result(run)
    assert run.revert(to=1).effect.not_undone == (("work", "refund", 1),)


def test_a_replay_leaves_nothing_to_undo(lab, book):
    def work(book, ending="."):
        return pay(book, 10) + ending

    result(run := start(lab, work, book=book))
    run.set_params("work", {"ending": "!"})
    result(run)
    assert run.revert(to=1).effect.not_undone == ()


def test_the_command_names_them_too(restartable, book, tmp_path, capsys):
    result(run := start(restartable.lab, tickets, work, book=book))
    set_amounts(run, 10, 20)
    main(["revert", run.id, "1", "--by", "dana", "--pool", "inline", "--store", f"sqlite:///{tmp_path}/lab.db"])
    assert WARNING in capsys.readouterr().out
