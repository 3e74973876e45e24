"""An edit of a message that a case has read replaces its request once for each field, unless the field is ignored."""

import dataclasses
import json
from pathlib import Path

import pytest

import hexdag_lab as hx
from hexdag_lab.core.machine import events as ev
from hexdag_lab.core.machine.evolve import evolve
from hexdag_lab.core.machine.queues.commands import add_cases
from hexdag_lab.core.machine.step import Step
from hexdag_lab.core.runs.cases import NewCase
from hexdag_lab.lab.admin.storage_admin import audit
from hexdag_lab.runtime.publish.call_context import unread_messages
from hexdag_lab.serialization.values import encode
from hexdag_lab.views.screens import _card_pictures
from hexdag_lab.views.web.api import state_of
from tests.queues.groups.desks import add, message, open_desk, until_state
from tests.queues.walking import ME, PATIENCE, lines, refund, request_of, write
from tests.tools.desk import Kernel

pytestmark = pytest.mark.filterwarnings("ignore:queue desk has begun")


@dataclasses.dataclass
class Mail:
    ticket: str
    id: int
    text: str = ""
    amount: int = 900
    photo: str = "link 0"


def as_dict(*values, **fields):
    return dataclasses.asdict(Mail(*values, **fields))


def as_large_dict(*values, **fields):
    return as_dict(*values, **fields) | {"history": "and so on " * 1000}


any_form = pytest.mark.parametrize("form", [as_dict, as_large_dict, Mail])


@hx.node(each="mails")
def solve(mail, book):
    hx.context().receive()
    return refund(book, "A", 900)


def asking_desk(lab, book, form=as_dict, node=solve, **options):
    """The case A/1 has received A/2."""
    desk = open_desk(lab, book, node, **options)
    add(desk, form("A", 1), form("A", 2))
    until_state(desk, "A/1", "asking")
    return desk, request_of(desk, "A/1")


def card_of(lab):
    (card,) = state_of(lab, ME)["inbox"]
    return card


@any_form
@pytest.mark.parametrize("number", [1, 2], ids=["its own", "a received one"])
def test_an_edit_replaces_the_request_and_every_card_has_the_new_value(lab, book, form, number):
    desk, old = asking_desk(lab, book, form)
    add(desk, form("A", number, amount=4711))
    new = request_of(desk, "A/1")
    assert (old.other, desk.cases[f"A/{number}"].is_flagged) == (new.id, True)
    with pytest.raises(hx.AlreadyDecided, match=f"amount: 4,?711.*{new.id}"):
        old.vote(ME, "approve")
    for_models = map(str, unread_messages(desk.view, desk.state.proposals[new.id]))
    for text in (str(new), new.to_markdown(), _card_pictures(new, css_class="card")["text/html"], *for_models):
        assert f"A/{number} was edited · amount: 4711" in text.replace(",", "")
        assert "link 0" not in text.partition("was edited")[2]
    (edit,) = card_of(lab)["group"]["unread"]
    assert [field["name"] for field in edit["fields"]] == ["amount"]
    new.vote(ME, "approve")
    desk.wait(PATIENCE)
    assert lines(book) == ["refund A 900"]


def test_each_field_of_each_message_replaces_a_request_once(lab, book):
    desk, _ = asking_desk(lab, book)
    for number, fields, requests in [
        (2, {"amount": 90}, 2),
        (2, {"amount": 91}, 2),
        (2, {"amount": 92, "text": "Sorry"}, 3),
        (1, {"amount": 93}, 4),
        (2, {"amount": 900}, 4),
    ]:
        add(desk, as_dict("A", number, **fields))
        assert desk.state.tools.opened == requests
        assert f"A/{number} was edited · amount: {fields['amount']}" in str(request_of(desk, "A/1"))


def test_a_first_request_shows_an_earlier_edit_and_a_further_one_replaces_it(lab, book):
    desk = open_desk(lab, book, solve)
    add(desk, as_dict("A", 1))
    until_state(desk, "A/1", "listening")
    add(desk, as_dict("A", 1, amount=90), as_dict("A", 2))
    (call,) = desk.wait_for_inbox(PATIENCE)
    assert "amount: 90" in str(call)
    add(desk, as_dict("A", 1, amount=9))
    assert call.other


def test_an_edit_of_a_case_that_is_over_replaces_nothing(lab, book):
    desk, call = asking_desk(lab, book)
    call.vote(ME, "approve")
    until_state(desk, "A/1", "done")
    add(desk, as_dict("A", 3), as_dict("A", 4))
    (call,) = desk.wait_for_inbox(PATIENCE)
    add(desk, as_dict("A", 1, amount=1), as_dict("A", 2, amount=1))
    assert (call.state, "edited" in str(call)) == ("OPEN", False)


def test_a_value_without_fields_counts_as_one_and_a_removed_field_is_named(lab, book):
    desk, _ = asking_desk(lab, book)
    add(desk, {"ticket": "A", "id": 2, "text": "", "amount": 900})
    assert "photo: (removed)" in str(request_of(desk, "A/1"))
    step = Step(desk.state, desk.state.at)
    add_cases(step, [NewCase("A/2", encode("withdrawn"), "other", group="A")], ME)
    assert [edit.edited for edit in step.events[0].edits] == [("",)]


@hx.node(each="mails", preview=False)
def solve_privately(mail, book):
    hx.context().receive()
    return refund(book, "A", 900)


def test_a_private_edit_is_not_quoted(lab, book):
    desk, old = asking_desk(lab, book, node=solve_privately)
    add(desk, as_dict("A", 2, "my diagnosis"))
    with pytest.raises(hx.AlreadyDecided, match="edited, and hidden by preview=False"):
        old.vote(ME, "approve")
    assert "diagnosis" not in f"{request_of(desk, 'A/1')} {json.dumps(state_of(lab, ME))}"


def test_a_secret_in_an_edit_is_masked(lab, book):
    desk, old = asking_desk(lab, book)
    add(desk, as_dict("A", 2) | {"api_key": "sk-abcdefghijklmnopqrstuvwxyz123456"})
    with pytest.raises(hx.AlreadyDecided, match="api_key") as late:
        old.vote(ME, "approve")
    assert "abcdefghijklmnop" not in f"{late.value} {request_of(desk, 'A/1')} {card_of(lab)['group']}"


def test_an_archived_message_can_still_be_edited(lab, book):
    desk, _ = asking_desk(lab, book)
    state = desk.state
    state = evolve(state, ev.CasesArchived(seq=state.seq + 1, at=state.at, keys=("A/2",), page=encode("a page")))
    step = Step(state, state.at)
    add_cases(step, [NewCase("A/2", encode(as_dict("A", 2, amount=90)), "other", group="A")], ME)
    assert list(step.state.queue.archived["A/2"].edited) == ["amount"]


# -- a field that changes at every poll


@hx.node
def mails(book):
    """Each poll signs the links again."""
    polls = Path(f"{book}.polls")
    with polls.open("a") as file:
        file.write(".")
    link = f"link {polls.stat().st_size}"
    return {f"A/{number}": as_dict("A", number, photo=link) for number in range(1, len(lines(f"{book}.mails")) + 1)}


def polled_desk(lab, book, count, **options):
    Path(f"{book}.mails").write_text("mail\n" * count)
    desk = open_desk(lab, book, mails, solve, **options)
    until_state(desk, "A/1", "asking")
    return desk


def poll(desk):
    ended = desk.state.queue.polls.ended
    desk.poll()
    desk.feed.wait(lambda state: state.queue.polls.ended > ended, PATIENCE)


def test_a_read_message_that_is_edited_at_every_poll_can_be_approved(lab, book):
    desk = polled_desk(lab, book, 2)
    poll(desk)
    call = request_of(desk, "A/1")
    for number in range(3, 7):
        poll(desk)
        assert f"photo: link {number}" in str(call)
    call.vote(ME, "approve")
    desk.wait(PATIENCE)
    assert (desk.state.tools.opened, lines(book)) == (2, ["refund A 900"])


def test_a_waiting_message_that_is_edited_at_every_poll_names_the_way_out(lab, book):
    desk = polled_desk(lab, book, 3)
    poll(desk)
    old = request_of(desk, "A/1")
    poll(desk)
    with pytest.raises(hx.AlreadyDecided, match=r"A/3 was edited · photo: link 3.*ignore="):
        old.vote(ME, "approve")
    lab.queue("desk", ignore=["photo"])
    call = request_of(desk, "A/1")
    poll(desk)
    call.vote(ME, "approve")
    until_state(desk, "A/1", "done")
    assert lines(book) == ["refund A 900"]


def test_an_ignored_field_of_a_poll_is_no_news(lab, book):
    desk = polled_desk(lab, book, 3, ignore=["photo"])
    poll(desk)
    poll(desk)
    assert (desk.state.tools.opened, desk.state.queue.changed) == (1, 0)
    assert request_of(desk, "A/1").messages == [as_dict("A", 3, photo="link 3")]


@any_form
@pytest.mark.filterwarnings("error")
def test_adding_ignore_is_no_edit_and_other_fields_still_count(lab, book, form):
    desk, _ = asking_desk(lab, book, form)
    add(desk, form("A", 3))
    call = request_of(desk, "A/1")
    open_desk(lab, book, solve, ignore=["photo"])
    open_desk(lab, book, solve)
    for photo in ("link 0", "link 1"):
        add(desk, *(form("A", number, photo=photo) for number in (1, 2, 3)))
    assert (call.state, desk.state.queue.changed, desk.state.version) == ("OPEN", 0, 1)
    assert call.messages == [form("A", 3, photo="link 1")]
    with pytest.warns(UserWarning, match="A/2"):
        add(desk, form("A", 2, amount=90, photo="link 2"))
    assert desk.state.proposals[call.other].call.edited_fields == (("A/2", "amount"),)


@any_form
def test_a_queue_without_groups_flags_no_ignored_field_until_ignore_is_emptied(lab, form):
    desk = lab.queue("desk", hx.Dag.of(hx.NodeSpec("note", lambda mail: 1, each="mails")))
    add(desk, form("A", 1))
    desk.wait(PATIENCE)
    for ignore, is_flagged in [("photo", False), ([], True)]:
        lab.queue("desk", ignore=ignore)
        add(desk, form("A", 1, photo="link 1"))
        assert desk.cases["A/1"].is_flagged == is_flagged


@pytest.mark.parametrize("ignore", [5, True, "", [""], ["photo", 5], [["photo"]], {"photo": 1}, b"photo", ["ticket"]])
def test_a_bad_ignore_is_refused_and_makes_no_queue(lab, book, ignore):
    with pytest.raises(ValueError, match="ignore"):
        open_desk(lab, book, solve, ignore=ignore)
    assert not lab.runs()


@pytest.mark.slow
def test_an_edit_and_ignore_outlast_a_restart(tmp_path, book):
    kernel = Kernel(tmp_path, owner=ME)
    desk, _ = asking_desk(kernel.lab, book, as_large_dict, ignore=["photo"])
    add(desk, as_large_dict("A", 2, amount=90))
    desk = kernel.restart(desk)
    with kernel.lab:
        add(desk, as_large_dict("A", 2, amount=91, photo="link 1"), message("B", 1))
        (call,) = desk.wait_for_inbox(PATIENCE)
        assert (call.id, "amount: 91" in str(call)) == ("desk/t2", True)
        call.vote(ME, "approve")
        until_state(desk, "A/1", "done")
    assert audit(f"sqlite:///{tmp_path}/lab.db", "desk").findings == ()


def test_a_second_edit_makes_a_yes_lapse_while_the_queue_is_paused(lab, book):
    desk, _ = asking_desk(lab, book)
    add(desk, as_dict("A", 2, text="a typo"))
    desk.pause()
    approved = request_of(desk, "A/1")
    approved.vote(ME, "approve")
    add(desk, as_dict("A", 2, text="do not refund"))
    desk.resume()
    (again,) = desk.wait_for_inbox(PATIENCE)
    assert (again != approved, "do not refund" in str(again), lines(book)) == (True, True, [])


@hx.tool(approve=True, idempotent=True)
def pay_slowly(book):
    write(book, "tried")
    raise ConnectionRefusedError


def test_a_second_edit_makes_a_yes_lapse_before_a_retry(lab, book):
    @hx.node(each="mails")
    def solve(mail, book):
        hx.context().receive()
        return pay_slowly(book)

    desk, _ = asking_desk(lab, book, node=solve)
    add(desk, as_dict("A", 2, text="a typo"))
    request_of(desk, "A/1").vote(ME, "approve")
    until_state(desk, "A/1", "failed")
    add(desk, as_dict("A", 2, text="do not refund"))
    desk.retry()
    (again,) = desk.wait_for_inbox(PATIENCE)
    assert ("do not refund" in str(again), lines(book)) == (True, ["tried"])
