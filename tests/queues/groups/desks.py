"""A desk with groups, whose cases are mails about tickets."""

from __future__ import annotations

import hexdag_lab as hx
from tests.queues.walking import PATIENCE


def message(ticket, number, text="", **fields):
    return {"ticket": ticket, "id": number, "text": text, **fields}


def add(desk: hx.Queue, *messages):
    return desk.add(messages, key=("ticket", "id"))


def open_desk(lab: hx.Lab, book: str, *nodes, **options) -> hx.Queue:
    needs_book = any("book" in node.spec.code.names() for node in nodes)
    inputs = {"book": book} if needs_book else {}
    return lab.queue("desk", hx.Dag.of(*nodes), inputs=inputs, **{"group": "ticket", **options})


def until_state(desk: hx.Queue, key: str, wanted: str) -> None:
    def is_reached(state):
        case = state.queue.case(key)
        return case is not None and case.state == wanted

    desk.feed.wait(is_reached, PATIENCE)
