"""Injected data has random ids and clocks under any names. A retry, a rerun and an edit repeat no action."""

import secrets
import time
from pathlib import Path
from typing import Annotated
from uuid import uuid4

from books import WAIT, note, noted, outcome

import hexdag_lab as hx


@hx.tool(read_only=True)
def policy(deps: Annotated[dict, "InjectedToolArg"]):
    return "paid"


@hx.tool
def refund(text, deps: Annotated[dict, "InjectedToolArg"]):
    return note(text)


def handle(order):
    deps = {"customer": "ann", "request": uuid4(), "job": f"j-{secrets.token_hex(4)}", "t0": time.time_ns()}
    receipt = refund(f"{policy(deps)} {order}", deps)
    if not Path(order).exists():
        Path(order).touch()
        raise OSError("the printer is busy")
    return receipt


def many(ending):
    return hx.NodeSpec("work", lambda order: handle(order) + ending, each="orders", retries=2, backoff=0)


def one(ending):
    return hx.NodeSpec("work", lambda orders: [handle(order) + ending for order in orders], retries=2, backoff=0)


with hx.Lab(pool="inline", store="memory://", owner="dana") as lab:
    for version, orders in ((many, ["a", "b"]), (one, ["c", "d"])):
        run = lab.start(hx.Dag.of(version("")), inputs={"orders": orders})
        print(outcome(run, "work"), noted())
        run.rerun("work").wait(WAIT)
        print(outcome(run, "work"), noted())
        run.reload(version("!"), rerun=True).wait(WAIT)
        print(outcome(run, "work"), noted())
