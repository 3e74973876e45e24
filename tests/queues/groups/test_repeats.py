"""A conversation that starts again does not journal its finished steps again, and the rules of replay still hold."""

import json
from collections import Counter
from contextlib import contextmanager
from pathlib import Path

import pytest

import hexdag_lab as hx
from hexdag_lab.core.machine import events as ev
from hexdag_lab.core.machine.evolve import replayed
from hexdag_lab.core.machine.invariants import violations
from hexdag_lab.core.machine.queues import reports
from hexdag_lab.core.machine.steps import repeats
from tests.queues.groups.desks import add, message, open_desk, until_state
from tests.queues.walking import ME, PATIENCE, lines, mail, refund, request_of, write
from tests.tools.providers import Provider

pytestmark = [pytest.mark.slow, pytest.mark.filterwarnings("ignore::ResourceWarning")]
CASE = "A/0"


@hx.tool(read_only=True)
def look_up(book, text):
    write(book, f"look {text}")
    if text == "unknown":
        raise KeyError(text)
    return text.upper()


@hx.tool
def forward(book, text):
    return mail(book, "inner", text)


def ask_model(url, text):
    from openai import OpenAI

    with OpenAI(base_url=url, api_key="invented") as client:
        reply = client.chat.completions.create(model="gpt-4o-mini", messages=[{"role": "user", "content": text}])
    return reply.choices[0].message.content


@hx.node(each="mails")
def talk(incoming, book):
    """The file beside the book stands for unrecorded data, which can send a restart another way."""
    other_way = Path(f"{book}.way")
    way = other_way.read_text() if other_way.exists() else ""
    said = []
    while (text := incoming["text"]) != "bye":
        if url := incoming.get("url"):
            said.append(ask_model(url, text))
        try:
            if way != f"no look at {text}":
                said.append(look_up(book, text))
        except KeyError:
            said.append("not found")
        if amount := incoming.get("amount"):
            result = refund(book, text, amount)
            said.append("rejected" if "rejected" in result else result)
        elif text == "forward":
            said.append(forward(book, text))
        elif way == f"swap {text}":
            said.append(mail(book, "other", "new"))
        else:
            said.append(mail(book, "same", "thanks"))
        incoming = hx.context().receive()
    return said


@pytest.fixture
def restarted(tmp_path, book):
    @contextmanager
    def restarted(number=None, text="", **fields):
        with hx.Lab(pool="inline", store=f"sqlite:///{tmp_path}/lab.db", owner=ME) as lab:
            desk = open_desk(lab, book, talk)
            if number is not None:
                add(desk, message("A", number, text, **fields))
            desk.wait_for_inbox(PATIENCE)
            yield desk
            state = desk.state
            assert violations(state) == []
            assert replayed(list(desk.events())[: state.seq]).steps.entries == state.steps.entries

    return restarted


def converse(restarted, *texts, **fields):
    for number, text in enumerate(texts):
        with restarted(number, text, **fields):
            pass


def counts_of(desk):
    return Counter(type(event) for event in desk.events())


def shown(desk):
    return [(step.kind, step.name, step.depth) for step in desk.steps("talk", item=CASE)]


def test_each_step_is_journaled_once_and_readers_show_them_all(restarted, book):
    with Provider(lambda request: f"re: {json.loads(request)['messages'][0]['content']}") as provider:
        converse(restarted, "hi", "unknown", "forward", "hi", url=f"{provider.url}/v1")
        with restarted(4, "bye") as desk:
            said = desk.wait(PATIENCE)["talk"][CASE]
            counts, steps = counts_of(desk), shown(desk)
    assert said == [
        *("re: hi", "HI", "thanks"),
        *("re: unknown", "not found", "thanks"),
        *("re: forward", "FORWARD", "forward"),
        *("re: hi", "HI", "thanks"),
    ]
    assert (len(provider.asked), len(lines(book, "look")), len(lines(book, "mail"))) == (4, 4, 4)
    assert (counts[ev.ModelCalled], counts[ev.StepReached], counts[ev.StepsRepeated]) == (4, 13, 4)
    assert len(steps) == 17
    assert [name for _, name, depth in steps if depth] == ["mail"]


def test_a_yes_and_a_no_stand_through_restarts(restarted, book):
    converse(restarted, "hi")
    with restarted(1, "first", amount=500) as desk:
        request_of(desk, CASE).vote(ME, "reject")
        until_state(desk, CASE, "listening")
    with restarted(2, "second", amount=600):
        pass
    with restarted() as desk:
        request_of(desk, CASE).vote(ME, "approve")
        until_state(desk, CASE, "listening")
    with restarted(3, "bye") as desk:
        assert desk.wait(PATIENCE)["talk"][CASE] == ["HI", "thanks", "FIRST", "rejected", "SECOND", "paid 600"]
        assert counts_of(desk)[ev.ProposalOpened] == 2
        assert not any(event.replays for event in desk.events() if isinstance(event, ev.StepReached))
    assert lines(book, "refund") == ["refund second 600"]


@pytest.fixture(params=["repeats", "replays"])
def either_way(request, monkeypatch):
    """The same has to happen if each step is replayed and journaled."""
    if request.param == "replays":
        monkeypatch.setattr(reports, "answer_repeats", lambda step, report: repeats.Repeated({}, {}, ()))


def test_a_yes_does_not_stand_after_other_steps(restarted, book, either_way):
    converse(restarted, "hi")
    with restarted(1, "pay", amount=500) as desk:
        first = request_of(desk, CASE).id
    Path(f"{book}.way").write_text("no look at pay")
    with restarted() as desk:
        desk.proposals[first].vote(ME, "approve")
        desk.feed.wait(lambda state: any(each.id != first for each in state.open_proposals()), PATIENCE)
    assert (lines(book, "refund"), lines(book, "mail")) == ([], ["mail same thanks"])


def test_a_new_action_in_place_of_a_done_one_needs_a_person(restarted, book, either_way):
    converse(restarted, "one", "two")
    Path(f"{book}.way").write_text("swap two")
    with restarted(2, "bye") as desk:
        (request,) = desk.state.open_proposals()
        assert request.call.needs_person
    assert lines(book, "mail") == ["mail same thanks"] * 2


def test_a_report_that_arrives_twice_changes_nothing(restarted, book, monkeypatch):
    def twice(step, report):
        repeats.answer_repeats(step, report)
        return repeats.answer_repeats(step, report)

    monkeypatch.setattr(reports, "answer_repeats", twice)
    converse(restarted, "one", "two")
    with restarted(2, "bye") as desk:
        assert desk.wait(PATIENCE)["talk"][CASE] == ["ONE", "thanks", "TWO", "thanks"]
        assert (counts_of(desk)[ev.StepsRepeated], len(shown(desk))) == (2, 6)


def test_a_retry_after_restarts_repeats_no_action(restarted, book):
    converse(restarted, "one", "two")
    with restarted(2, "three") as desk:
        desk.retry(items=[CASE])
        add(desk, message("A", 3, "bye"))
        assert desk.wait(PATIENCE)["talk"][CASE] == ["ONE", "thanks", "TWO", "thanks", "THREE", "thanks"]
    assert (len(lines(book, "look")), len(lines(book, "mail"))) == (3, 3)
