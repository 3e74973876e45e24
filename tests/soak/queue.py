"""People who work at a queue, and its law: each accepted case ends, and acts as a run of it alone would."""

from __future__ import annotations

import subprocess
import sys
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from functools import partial
from pathlib import Path
from typing import Any

import hexdag_lab as hx
from hexdag_lab.lab.lab import connection_of

from . import desk
from .people import Acknowledged, Team

MAX_OPEN = 30  #: cases, beyond which people add none
OPEN = ("waiting", "running", "asking", "listening")
ADD = """
import sys
import hexdag_lab as hx
store, queue, ticket = sys.argv[1:]
with hx.Lab(store=store, leader=False, owner="dana") as lab:
    lab.open_run(queue).add({ticket: int(ticket)})
"""


def solve(ticket: int, witness: str, edition: int) -> dict[str, int]:
    is_refunded = desk.solve(ticket, witness)
    if ticket % 5 == 0 and f"bug {ticket}" not in desk.read_book(Path(witness)):
        desk.note(witness, "bug", ticket)
        raise ValueError("a bug after the actions")
    return {"ticket": ticket, "is_refunded": is_refunded, "solve": edition}


def close(outcome: dict[str, int], edition: int) -> dict[str, int]:
    return {**outcome, "close": edition}


def graph(witness: Path, edition: int) -> hx.Dag:
    first = hx.NodeSpec("solve", solve, params={"witness": str(witness), "edition": edition}, each="tickets")
    return hx.Dag.of(first, hx.NodeSpec("close", close, params={"edition": edition}, each="solve"))


def keys_in(queue: hx.Queue, *states: str) -> list[str]:
    return [key for key, case in queue.cases.items() if case.state in states]


class QueueTeam(Team):
    def _graph(self, witness: Path, edition: int) -> hx.Dag:
        return graph(witness, edition)

    def _begun(self, witness: Path, policy: Any) -> hx.Queue:
        if self.run_id in {row.id for row in self.lab.runs()}:  # made, and the answer was lost
            return self.lab.queue(self.run_id)
        return self.lab.queue(self.run_id, graph(witness, 0), policy=policy)

    def _settled(self, run: hx.Queue, witness: Path) -> bool | None:
        self._decide_all(run, witness)
        run.retry()
        return None if keys_in(run, *OPEN, "failed") else True

    def _checked(self, run: hx.Queue, witness: Path, known: set[Acknowledged]) -> bool:
        super()._checked(run, witness, known)
        self.log.tried(run.cancel)
        return True

    def _acts(self, run: hx.Queue, witness: Path) -> Iterator[Callable[[], set[Acknowledged]]]:
        kinds = [self._adds, self._decides, self._answers] * 4
        kinds += [self._retries, self._cancels, self._edits, self._reverts, self._floods]
        while True:
            yield partial(self.draw.choice(kinds), run, witness)

    def _adds(self, run: hx.Queue, witness: Path) -> set[Acknowledged]:
        """Like an export of a helpdesk, each batch repeats some of the last one."""
        if len(keys_in(run, *OPEN)) < MAX_OPEN:
            known = len(run.cases)
            tickets = range(max(0, known - 2), known + 3)
            run.add({ticket: ticket for ticket in tickets})
            for ticket in tickets:
                desk.note(witness, "accepted", ticket)
        return set()

    def _floods(self, run: hx.Queue, witness: Path) -> set[Acknowledged]:
        """Like webhooks, tickets arrive at once: in threads of this process, and in another."""
        if len(keys_in(run, *OPEN)) >= MAX_OPEN:
            return set()
        known = len(run.cases)
        *tickets, last = range(known, known + 5)

        def add(ticket: int) -> None:
            run.add({ticket: ticket})
            desk.note(witness, "accepted", ticket)

        command = [sys.executable, "-c", ADD, connection_of(self.lab).address, run.id, str(last)]
        with ThreadPoolExecutor(len(tickets)) as threads:
            for ticket in tickets:
                threads.submit(self.log.tried, partial(add, ticket))
            if subprocess.run(command, capture_output=True, check=False).returncode == 0:
                desk.note(witness, "accepted", last)
        return set()

    def _retries(self, run: hx.Queue, _: Path) -> set[Acknowledged]:
        run.retry()
        return set()

    def _cancels(self, run: hx.Queue, witness: Path) -> set[Acknowledged]:
        if keys := keys_in(run, *OPEN):
            key = self.draw.choice(keys)
            desk.note(witness, "cancel", int(key))
            run.cancel(items=[key])
        return set()

    def _edits(self, run: hx.Queue, witness: Path) -> set[Acknowledged]:
        change = hx.Changeset.between(run.dag, self._graph(witness, run.seq))
        return self._noted(run.propose(change, by=self._person(), reason="a new edition"))


def wrong_cases(queue: hx.Queue, witness: Path) -> Iterator[str]:
    book, cases = set(desk.read_book(witness)), queue.cases
    accepted = {line.split()[1] for line in book if line.startswith("accepted")}
    for key in sorted(accepted - set(cases)):
        yield f"case {key} is lost"
    for key, case in cases.items():
        if case.state == "done" and case.group is None:
            yield from _wrong_result(queue, case, book)
        elif case.state != "done" and f"cancel {key}" not in book:
            yield f"case {key} is {case.state}"
    calls = [proposal for proposal in queue.state.open_proposals() if proposal.call is not None]
    for request in (*calls, *queue.state.open_questions()):
        yield f"all cases have ended, and {request.id} is open"


def _wrong_result(queue: hx.Queue, case: Any, book: set[str]) -> Iterator[str]:
    result = case.results["close"]
    if f"greet {case.key}" not in book or (result["is_refunded"] and f"refund {case.key}" not in book):
        yield f"an action of case {case.key} was skipped in silence"
    edition = queue.versions[case.version - 1].dag.nodes["close"].params["edition"]
    stages = ("close",) if case.row.retries else ("solve", "close")  # a retry keeps the stages that have acted
    if str(result["ticket"]) != case.key or any(result[stage] != edition for stage in stages):
        yield f"case {case.key} began on edition {edition}, and has the result {result}"
