"""A node goes on without an answer, and a recurring job acts in each run."""

import asyncio

from books import WAIT, note, noted

import hexdag_lab as hx


@hx.tool(approve=True)
async def refund(order):
    return note(f"paid {order}")


@hx.tool
def escalate(order):
    return note(f"escalated {order}")


@hx.node
async def solve():
    try:
        return await asyncio.wait_for(refund("a"), 0.2)
    except TimeoutError:
        return escalate("a")


with hx.Lab(pool="inline", store="memory://", owner="dana") as lab:
    for _ in range(2):
        run = lab.start(hx.Dag.of(solve))
        while True:
            try:
                print(run.wait(WAIT)["solve"], noted(), list(run.inbox()))
                break
            except hx.WouldBlock:
                continue
