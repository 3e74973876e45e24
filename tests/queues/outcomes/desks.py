"""A desk whose cases say how they go, so that a test can lay out the periods before and after a change."""

from __future__ import annotations

from contextlib import suppress

import hexdag_lab as hx
from hexdag_lab.core.machine import invariants
from tests.queues.walking import ME, PATIENCE

FINE = {"amount": 1}
LARGE = {"amount": 500}
CRASHES = {"amount": 1, "crashes": True}
RUDE = {"amount": 1, "answer": "rude"}


def make_dag(edition=0, *, limit=100):
    @hx.tool(approve=lambda amount: amount > limit)
    def pay(amount: int) -> str:
        return "paid"

    @hx.node(each="invoices", params={"edition": edition})
    def solve(invoice, edition):
        if invoice.get("crashes") or edition in invoice.get("crashes_in", ()):
            raise KeyError("order of ann@example.com")
        if invoice.get("listens"):
            hx.context().receive()
        if invoice["amount"] > 1:
            with suppress(hx.CallRejected):
                pay(invoice["amount"])
        return invoice.get("answer", "polite")

    return hx.Dag.of(solve)


def polite(solve):
    return solve == "polite"


class WatchedDesk:
    def __init__(self, lab: hx.Lab, **options):
        self.lab = lab
        self.options = options
        self._queue = None

    @property
    def queue(self) -> hx.Queue:
        if self._queue is None:
            self._queue = self.lab.queue("ap", make_dag(), **self.options)
        return self._queue

    def handle(self, *invoices) -> list[str]:
        """Add cases, and wait until each has ended and is tested, or asks."""
        first = len(self.queue.cases)
        cases = {f"T{number}": invoice for number, invoice in enumerate(invoices, first)}
        self.queue.add(cases)
        self.settle()
        return list(cases)

    def settle(self) -> None:
        def is_settled(state):
            queue = state.queue
            is_tested = all(column.tested >= queue.count("done") for column in queue.tests)
            return is_tested and not (queue.ready or queue.count("running"))

        self.queue.feed.wait(is_settled, PATIENCE)
        assert invariants.violations(self.queue.state) == []

    def propose(self, reason="", by=ME, **edits):
        dag = make_dag(self.queue.state.version, **edits)
        change = self.queue.propose(hx.Changeset.between(self.queue.dag, dag), by=by, reason=reason)
        for voter, choice in (("stamp", "approve"), ("critic", "reject")):
            if voter in self.queue.agents:
                change.vote(voter, choice)
        return change

    def change(self, reason="", **edits):
        return self.apply(self.propose(reason, **edits))

    def apply(self, change):
        change.vote(ME, "approve")
        assert change.wait(PATIENCE) == "APPLIED"
        return change

    def decide_calls(self, choice: str) -> None:
        for call in self.queue.wait_for_inbox(PATIENCE):
            call.vote(ME, choice)
        self.settle()

    def verdicts(self) -> list[tuple[int, str]]:
        """Those of the journal."""
        events = [event for event in self.queue.events() if event.kind in ("ChangeWentWrong", "OutcomeRecorded")]
        return [(event.version, event.outcome.verdict) for event in events]
