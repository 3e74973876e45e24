"""An approved tool changes its argument, is a method, and gets values that cannot be copied."""

import io
import threading

from books import WAIT, outcome

import hexdag_lab as hx


class Till:
    def __init__(self):
        self.paid = 0

    @hx.tool(approve=True, key=lambda order: order["id"])
    def refund(self, order, receipt, lock, amounts):
        with lock:
            self.paid += sum(amounts)
        order["state"] = "refunded"
        receipt.write("thanks")


@hx.tool(approve=True)
def close(order, *tags, name="desk", **more):
    order["tags"] = [*tags, name, *more]


@hx.node
def solve():
    till, order, receipt = Till(), {"id": 7}, io.StringIO()
    till.refund(order, receipt, threading.Lock(), iter([1, 2]))
    close(order, "late", name="ann", tool_name="x", tool_context="y")
    return till.paid, order, receipt.getvalue()


with hx.Lab(pool="inline", store="memory://", owner="dana") as lab:
    run = lab.start(hx.Dag.of(solve))
    while calls := run.wait_for_inbox(WAIT):
        calls[0].vote("dana", "approve")
    print(outcome(run, "solve"))
