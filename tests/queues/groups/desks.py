"""A desk with groups, whose cases are mails about tickets."""

from __future__ import annotations

from datetime import timedelta

import hexdag_lab as hx
from tests.queues.walking import PATIENCE, mail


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


def text_of(reply):
    return None if reply is None else reply["text"]


@hx.node(each="mails")
def ask(first, book):
    ctx = hx.context()
    mail(book, ctx.item, "which order?")
    reply = ctx.receive(first.get("seconds"))
    return mail(book, ctx.item, f"got {text_of(reply)}")


@hx.node(each="mails", name="ask")
async def ask_async(first, book):
    ctx = hx.context()
    mail(book, ctx.item, "which order?")
    return mail(book, ctx.item, f"got {text_of(ctx.receive(timedelta(days=3)))}")


@hx.node(each="mails")
def chat(first):
    texts = []
    while (text := text_of(hx.context().receive())) != "bye":
        texts.append(text)
    return texts
