"""Keys of a dict are added, reordered and renamed, and nothing is done twice."""

from books import WAIT, note, noted, outcome

import hexdag_lab as hx


@hx.tool
def pay(order):
    return note(f"paid {order}")


@hx.node
def tickets(orders="ab", prefix="T"):
    return {prefix + order: order for order in orders}


@hx.node(each="tickets")
def solve(ticket):
    return pay(ticket)


@hx.node(each="tickets")
def label(ticket):
    return ticket.upper()


with hx.Lab(pool="inline", store="memory://", owner="dana") as lab:
    run = lab.start(hx.Dag.of(tickets, solve))
    print(outcome(run, "solve"), noted())
    for orders in ("cba", "c", "abc"):
        run.set_params("tickets", {"orders": orders}).wait(WAIT)
        print(outcome(run, "solve"), noted())
    run.set_params("tickets", {"prefix": "ticket-"}).wait(WAIT)
    for question in run.wait_for_inbox(WAIT):  # 0.7 did not ask
        question.answer("dana", "same cases")
    print(outcome(run, "solve"), noted())

    run = lab.start(hx.Dag.of(tickets, label))
    run.wait(WAIT)
    run.set_params("tickets", {"prefix": "ticket-"}).wait(WAIT)
    print(outcome(run, "label"))
