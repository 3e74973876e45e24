"""A framework injects a clock and a request id into a tool. A rerun repeats no action."""

import time
import uuid
from dataclasses import dataclass

from books import WAIT, note, noted, outcome

import hexdag_lab as hx


@dataclass
class RunContext:
    deps: dict


RunContext.__module__ = "pydantic_ai.tools"  # stands in for the framework's class


@hx.tool
def refund(ctx: RunContext, order):
    return note(f"paid {order}")


def handle(order):
    ctx = RunContext({"customer": "ann", "now": time.time(), "req_id": uuid.uuid4().hex})
    return refund(ctx, order)


@hx.node(each="orders")
def many(order):
    return handle(order)


@hx.node
def one(orders):
    return handle(orders)


with hx.Lab(pool="inline", store="memory://", owner="dana") as lab:
    for name, node, orders in (("many", many, {"T1": "a"}), ("many", many, ["b", "c"]), ("one", one, "d")):
        run = lab.start(hx.Dag.of(node), inputs={"orders": orders})
        print(outcome(run, name), noted())
        run.rerun(name).wait(WAIT)
        print(outcome(run, name), noted())
