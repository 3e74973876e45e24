"""People who work at a queue with groups, and its law: each message starts a case or is received, once and in order."""

from __future__ import annotations

import itertools
from collections import defaultdict
from collections.abc import Callable, Iterator
from functools import partial
from pathlib import Path
from typing import Any

import hexdag_lab as hx
from hexdag_lab.core.machine import events as ev
from hexdag_lab.core.machine.evolve import evolve
from hexdag_lab.core.machine.invariants import violations
from hexdag_lab.core.machine.queues.groups import messages_of
from hexdag_lab.core.machine.state import RunState

from . import desk
from .people import Acknowledged
from .queue import MAX_OPEN, OPEN, QueueTeam, keys_in

GROUPS = 4
SECONDS = 2  #: that a case listens


def talk(message: dict[str, int] | None, witness: str, edition: int) -> list[int]:
    """Return the tickets that it has handled. A silence ends it, so only a retry of the case can forget one."""
    ctx, tickets = hx.context(), []
    for turn in itertools.count():
        if message is None:
            break
        ticket = message["ticket"]
        desk.note(witness, f"reads {ctx.item} {turn}", ticket)
        desk.greet(witness, ticket)
        if ticket % 3 == 0:
            desk.refund(witness, ticket)
        if ticket % 11 == 0 and f"bug {ticket}" not in desk.read_book(Path(witness)):
            desk.note(witness, "bug", ticket)
            raise ValueError("a bug after the actions")
        tickets.append(ticket)
        message = None if ticket % 5 == 0 else ctx.receive(SECONDS)
    return tickets


class GroupTeam(QueueTeam):
    def _graph(self, witness: Path, edition: int) -> hx.Dag:
        params = {"witness": str(witness), "edition": edition}
        return hx.Dag.of(hx.NodeSpec("talk", talk, params=params, each="tickets"))

    def _begun(self, witness: Path, policy: Any) -> hx.Queue:
        if self.run_id in {row.id for row in self.lab.runs()}:  # made, and the answer was lost
            return self.lab.queue(self.run_id)
        return self.lab.queue(self.run_id, self._graph(witness, 0), policy=policy, group="customer")

    def _acts(self, run: hx.Queue, witness: Path) -> Iterator[Callable[[], set[Acknowledged]]]:
        kinds = [self._adds] * 2 + [self._decides, self._answers] * 4
        kinds += [self._retries, self._moves, self._cancels, self._edits, self._reverts]
        while True:
            yield partial(self.draw.choice(kinds), run, witness)

    def _adds(self, run: hx.Queue, witness: Path) -> set[Acknowledged]:
        if len(keys_in(run, *OPEN)) < MAX_OPEN:
            known = len(run.cases)
            tickets = range(max(0, known - 1), known + 2)
            run.add({ticket: {"ticket": ticket, "customer": ticket % GROUPS} for ticket in tickets})
            for ticket in tickets:
                desk.note(witness, "accepted", ticket)
        return set()

    def _moves(self, run: hx.Queue, _: Path) -> set[Acknowledged]:
        if keys := keys_in(run, "listening", "cancelled"):
            run.retry(items=[self.draw.choice(keys[-3:])])
        return set()


def wrong_messages(queue: hx.Queue, witness: Path) -> Iterator[str]:
    book, cases = desk.read_book(witness), queue.cases
    read: dict[tuple[str, str], str] = {}
    readers = defaultdict[str, set[str]](set)
    for _, key, turn, ticket in (line.split() for line in book if line.startswith("reads")):
        readers[ticket].add(f"{key} in turn {turn}")
        if read.setdefault((key, turn), ticket) != ticket:
            yield f"a replay of case {key} has read {ticket} in place of {read[key, turn]}"
    for ticket, those in readers.items():
        if len(those) > 1:
            yield f"message {ticket} was read by {sorted(those)}"
    for key, case in cases.items():
        handler = cases[case.received_by or key]
        if case.state == handler.state == "done" and int(key) not in handler.results["talk"]:
            yield f"message {key} is done, and case {handler.key} has not handled it"
        if case.state == handler.state == "done" and f"greet {key}" not in book:
            yield f"the action for message {key} was skipped in silence"
    yield from _wrong_order(queue)


def _wrong_order(queue: hx.Queue) -> Iterator[str]:
    """Only the journal knows which messages were there when a case began, received one or acted."""
    state, started = RunState(), set[str]()
    for event in queue.events():
        lines = {} if state.queue is None else state.queue.lines
        if isinstance(event, ev.CaseReceived):
            line = lines[state.queue.cases[event.key].group]
            if (*line, "")[:2] != (event.key, event.message):
                yield f"case {event.key} has got {event.message or 'a silence'} from the line {line}"
        elif isinstance(event, ev.StepReached) and event.state == "running" and event.request in state.proposals:
            shown = {message.key for message in messages_of(state.queue, state.proposals[event.request].call)}
            hidden = set(lines[state.queue.cases[event.step.place.item].group][1:]) - shown
            if hidden and event.request not in started:
                yield f"{event.request} has not shown the messages {sorted(hidden)}"
            started.add(event.request)
        state = evolve(state, event)
        if isinstance(event, ev.CasesLeased):
            yield from (f"case {key} runs out of turn" for key in event.keys if state.queue.cases[key].is_behind)
    yield from violations(state)
