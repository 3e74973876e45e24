"""After a note, a node's replays are not journaled one by one. Nothing else changes."""

import pytest

import hexdag_lab as hx
from tests.tools.desk import (
    ME,
    chat,
    lines,
    look_up,
    note,
    open_gate,
    pass_gate,
    pay,
    refund,
    request,
    result,
    start,
    until,
)

pytestmark = pytest.mark.filterwarnings("error:.*has ended without")


def notes():
    return hx.context().notes()


@hx.node
def work(book, url):
    """It takes three steps for each note, and then looks for another."""
    turns = []
    while len(seen := notes()) > len(turns):
        text = seen[len(turns)]
        turns.append([text, chat(url, text), look_up(book, text), (refund if text == "ask" else pay)(book, 60)])
    return turns


def send(run, *texts):
    """Send notes in turn, and return how many events each has made."""
    counts = []
    for text in texts:
        result(run)
        before = run.state.seq
        run.steer("work", text)
        result(run)
        counts.append(run.state.seq - before)
    return counts


def turns(*texts):
    return [[text, f"draft {number}", number, f"receipt {number}"] for number, text in enumerate(texts, 1)]


def test_each_note_makes_as_many_events_as_the_one_before(any_lab, book, model):
    run = start(any_lab, work, book=book, url=model.url)
    counts = send(run, *"ABCDEF")
    assert max(counts[3:]) <= counts[2] + 2  # a warning of a worker is an event too
    assert result(run) == turns(*"ABCDEF")
    assert (len(model.asked), len(lines(book)), run.state.nodes["work"].calls.calls) == (6, 6, 6)
    assert [line for line in run.story("work") if "not read" in line] == []


def test_a_restart_during_a_vote_repeats_nothing_and_keeps_the_request(restartable, book, model):
    run = start(restartable.lab, work, book=book, url=model.url)
    send(run, *"ABC")
    run.steer("work", "ask")
    call = request(restartable.lab)
    run = restartable.restart(run)
    run.proposal(call.id).vote(ME, "approve")
    send(run, "D")
    assert result(run) == turns(*"ABC", "ask", "D")


def test_a_node_that_looks_only_before_its_steps_still_has_them_on_record(lab, book, model):
    @hx.node
    def work(book, url):
        return [notes(), chat(url, "plan"), pay(book, 1)]

    run = start(lab, work, book=book, url=model.url)
    send(run, *"AB")
    assert (result(run), run.state.nodes["work"].calls.calls) == ([["A", "B"], "draft 1", "receipt 1"], 1)


def test_a_note_that_comes_during_the_repeats_is_read_after_them(lab, book):
    @hx.node
    def work(book):
        seen = [notes(), pay(book, 1), notes(), pay(book, 2)]
        note(f"{book}.passes", "")
        if len(lines(f"{book}.passes")) == 2:
            pass_gate(book)
        return [*seen, notes(), notes()]

    run = start(lab, work, book=book)
    result(run)
    run.steer("work", "A")
    until(lambda: len(lines(f"{book}.passes")) == 2)
    run.steer("work", "B")
    open_gate(book)
    assert result(run) == [[], "receipt 1", [], "receipt 2", [], ["A", "B"]]
    assert [event.count for event in run.events() if event.kind == "StepsRepeated"] == [2]
