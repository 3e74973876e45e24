"""A small queue as its user sees it."""

from contextlib import suppress

import hexdag_lab as hx
from tests.tools.desk import refund


def graph(word="a", greeting="hi"):
    @hx.node(each="tickets")
    def solve(ticket):
        if ticket == "bad" and word == "a":
            raise ValueError("cannot read it")
        if isinstance(ticket, dict) and "book" in ticket:
            with suppress(hx.CallRejected):
                refund(ticket["book"], ticket["amount"])
        return {"word": word}

    @hx.node(each="solve")
    def reply(case, names=()):
        return f"{greeting} {case['word']}"

    return hx.Dag.of(solve, reply)
