"""A script is left while calls wait, and runs again. With an argument, it does only that half."""

import sys

from books import WAIT, note, noted, outcome

import hexdag_lab as hx


@hx.tool
def greet(name):
    return note(f"greeted {name}")


@hx.tool(approve=lambda amount: amount > 50)
def refund(name, amount):
    return note(f"paid {name} {amount}")


@hx.node(each="tickets")
def solve(ticket):
    greet(ticket["name"])
    return refund(**ticket)


tickets = {17: {"name": "ann", "amount": 5}, "T2": {"name": "bo", "amount": 90}, "T3": {"name": "cy", "amount": 70}}
for half in sys.argv[1:] or ("leave", "resume"):
    with hx.Lab(pool="inline", owner="dana") as lab:
        run = lab.start(hx.Dag.of(solve), {"tickets": tickets}, "desk") if half == "leave" else lab.attach("desk")
        calls = run.wait_for_inbox(WAIT)
        print(sorted(call.step.item for call in calls), noted())
        if half == "resume":
            for call in calls:
                call.vote("dana", "approve")
            print(outcome(run, "solve"), noted())
