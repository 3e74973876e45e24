"""While the owner's cancel waits for a vote, inboxes list it first, and the cards of calls mention it."""

import pytest
from rich.console import Console

import hexdag_lab as hx
from hexdag_lab.cli.main import main
from hexdag_lab.views.render.proposal import card_pictures
from hexdag_lab.views.render.terminal_calls import calls_card
from hexdag_lab.views.session.lab_pages import LabPages
from hexdag_lab.views.session.user_session import Identity, UserSession
from tests.tools.desk import ME, PATIENCE, lines, refund, start, until


def work(book):
    return refund(book, 90)


@pytest.fixture
def lab_options(tmp_path):
    return {"owner": ME, "policy": hx.Majority(), "store": f"sqlite:///{tmp_path}/lab.db"}


@pytest.fixture
def lab_agents():
    return [hx.HumanAgent("marie")]


@pytest.fixture
def run(lab, book):
    started = start(lab, work, book=book)
    started.wait_for_inbox(PATIENCE)
    return started


def cards_of(run, call):
    proposal = run.state.proposals[call.id]
    console = Console(width=200)
    with console.capture() as printed:
        console.print(calls_card(run.state, [proposal], 200, "marie"))
    return [call.to_markdown(), printed.get(), card_pictures(run.state, proposal, css_class="card")["text/html"]]


@pytest.mark.parametrize("viewer", [ME, "marie"])
def test_the_owners_cancel_comes_first_in_every_inbox(lab, lab_options, run, screen_of, capsys, viewer):
    (call,) = run.inbox()
    urgent = run.propose(run.dag.add_node(hx.NodeSpec("more", lambda: 1)), priority=100)
    cancel = run.cancel()
    assert [each.id for each in lab.inbox()] == [each.id for each in run.inbox()] == [cancel.id, urgent.id, call.id]
    screen = screen_of(viewer, run=run.id, page="Run")
    assert next(iter(until(screen.cards))) == cancel.id
    cards = LabPages(UserSession(lab, Identity(viewer, "token"))).decide(lab.runs())["cards"]
    assert [card["id"] for card in cards if card["comes_first"]] == [cancel.id]

    main(["inbox", "--store", lab_options["store"], "--of", viewer])
    printed = capsys.readouterr().out
    assert printed.index(f"vote {cancel.id}") < min(printed.index(urgent.id), printed.index(call.id))


def test_the_cards_of_a_call_mention_the_cancel_only_while_it_is_open(run):
    (call,) = run.inbox()
    cancel = run.cancel()
    assert all(cancel.id in card for card in cards_of(run, call))
    cancel.vote("marie", "reject")
    assert not any(cancel.id in card for card in cards_of(run, call))


def test_a_call_that_is_approved_meanwhile_runs(run, book):
    (call,) = run.inbox()
    run.cancel()
    call.vote("marie", "approve")
    assert until(lambda: lines(book)) == ["90"]


def test_the_cancel_of_another_member_has_its_usual_place(lab, run):
    lab.add_agent(hx.HumanAgent("sam"))
    (call,) = run.inbox()
    cancel = run.cancel(by="marie")
    assert [each.id for each in run.inbox()] == [call.id, cancel.id]
    assert not any(cancel.id in card for card in cards_of(run, call))
