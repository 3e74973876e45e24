"""A new key reaches the next call, whatever the cases of the queue are waiting for."""

from __future__ import annotations

import os

import pytest

import hexdag_lab as hx
from tests.queues.walking import ME, PATIENCE, lines, open_desk, request_of, states, wait_for_line, write

pytestmark = [pytest.mark.dask, pytest.mark.slow]

OLD, NEW = "invented-key-of-week-one", "invented-key-of-week-two"


@hx.tool(approve=lambda kind: kind == "asks")
def call_shop(book: str, kind: str) -> None:
    write(book, f"call {kind} {os.environ['SHOP_API_KEY']}")


@hx.tool
def slow_payment(book: str) -> None:
    write(book, "pays")
    wait_for_line(book, "go on")


@hx.node(each="tickets")
def solve(ticket: dict, book: str) -> None:
    kind = ticket["kind"]
    write(book, f"start {kind}")
    if kind == "listens":
        hx.context().receive()
    if kind == "works":
        wait_for_line(book, "go on")
    if kind == "acts":
        slow_payment(book)
    call_shop(book, kind)


def add(desk, *kinds):
    desk.add({kind: {"kind": kind} for kind in kinds})


def test_cases_that_ask_listen_or_work_go_on_with_a_new_key(tmp_path, monkeypatch):
    book = str(tmp_path / "book")
    monkeypatch.setenv("SHOP_API_KEY", OLD)
    with hx.Lab(workers=1, store="memory://", owner=ME) as lab:
        desk = open_desk(lab, book, solve, group="kind")
        add(desk, "asks", "listens")
        desk.feed.wait(lambda state: state.queue.count("asking") and state.queue.count("listening"), PATIENCE)
        asked = request_of(desk, "asks")
        add(desk, "works", "acts")
        wait_for_line(book, "start works")
        wait_for_line(book, "pays")

        monkeypatch.setenv("SHOP_API_KEY", NEW)
        desk = open_desk(lab, book, solve)
        add(desk, "new")
        write(book, "go on")
        asked.vote(ME, "approve")
        desk.add({"reply": {"kind": "listens"}})
        desk.wait(PATIENCE)

        assert set(states(desk).values()) == {"done"}
        assert list(desk.proposals) == [asked.id]
    assert sorted(lines(book, "call")) == [f"call {kind} {NEW}" for kind in ("acts", "asks", "listens", "new", "works")]
    assert lines(book, "pays") == ["pays"]


def test_a_case_waits_in_place_if_no_key_has_changed(tmp_path, monkeypatch):
    book = str(tmp_path / "book")
    monkeypatch.setenv("SHOP_API_KEY", OLD)
    with hx.Lab(pool="inline", store="memory://", owner=ME) as lab:
        desk = open_desk(lab, book, solve)
        add(desk, "asks")
        (asked,) = desk.wait_for_inbox(PATIENCE)
        monkeypatch.setenv("JPY_SESSION_NAME", "another.ipynb")
        desk = open_desk(lab, book, solve)
        asked.vote(ME, "approve")
        desk.wait(PATIENCE)
    assert lines(book, "start") == ["start asks"]
