"""`DeskPool`: a simulated pool whose nodes and items take steps before they end."""

from __future__ import annotations

from collections.abc import Callable
from contextlib import suppress
from functools import partial
from itertools import count
from random import Random

from hexdag_lab.core.machine import effects as ef
from hexdag_lab.core.machine import messages as ms
from hexdag_lab.core.runs.shards import ItemLease
from hexdag_lab.core.runs.steps import StepPlace, Wake
from hexdag_lab.testing.simpool import Attempt, PoolHome, SimPool

from .ledger import DeskLedger
from .program import DeskProgram, PassFailed, SimPass, lines_of
from .reporter import SimEnd, SimReporter

ACTING_ITEMS = 4  #: of a map; the others take no steps
FIRST_NUMBER = 10**6  #: of the reports of steps; lower ones are safe points
CUSTOMERS = ("Ann", "Bob")


class SimDesk:
    """What outlasts a controller: the ledger, and the workers that live on."""

    def __init__(self, seed: int) -> None:
        self.seed, self.ledger, self.numbers = seed, DeskLedger(), count(FIRST_NUMBER)
        self.reporters: dict[tuple[str, str, int], SimReporter] = {}


class DeskPool(SimPool):
    def __init__(self, home: PoolHome, name: str, workers: int, lookahead: int, desk: SimDesk) -> None:
        super().__init__(home, name, workers, lookahead)
        self._desk = desk

    def answer(self, said: ef.Answer) -> None:
        reporter = self._desk.reporters.get((said.worker, said.node, said.fence))
        is_wake = isinstance(said.content, Wake)
        if reporter is not None and (is_wake or said.number >= FIRST_NUMBER):
            reporter.hear(said)
        elif not is_wake:  # as on a real worker, a wake before the first step answers no safe point
            super().answer(said)

    def _start(self, attempt: Attempt, worker: str) -> None:
        super()._start(attempt, worker)
        if attempt.task.kind.is_real:  # it takes the same way as the steps, which do not overtake it
            self.home.tell(ms.Started(self.home.now, *attempt.key, worker, attempt.run - 1))

    def _finish(self, attempt: Attempt, run: int, seconds: float) -> None:
        takes_steps = attempt.map is None and attempt.task.failure is None and attempt.task.label != "ask"
        programs = [self._pass(attempt, StepPlace())] if takes_steps else []
        self._take_steps(attempt, run, programs, partial(super()._finish, attempt, run, seconds))

    def _run_items(self, attempt: Attempt, run: int, allowed: int | ItemLease) -> None:
        assert attempt.map is not None
        programs = [self._item(attempt, item) for item in attempt.map.next_items(allowed) if item < ACTING_ITEMS]
        self._take_steps(attempt, run, programs, partial(super()._run_items, attempt, run, allowed))

    def _take_steps(self, attempt: Attempt, run: int, programs: list[DeskProgram], then: Callable[[], None]) -> None:
        def end(how: SimEnd) -> None:
            if how == "returned":
                then()
                return
            attempt.state = "ended"
            if how != "stopped":
                self.home.post(how)
            self._lose_those_without_input()
            self.look()

        if not programs or (attempt.state, attempt.run) != ("running", run):
            then()
            return
        reporter = SimReporter(self.home, attempt, self._desk.numbers, end)
        self._desk.reporters[attempt.worker, *attempt.key] = reporter
        reporter.start(programs)

    def _pass(self, attempt: Attempt, place: StepPlace) -> DeskProgram:
        node = attempt.task.node
        customer = Random(str([sha for _, _, sha in attempt.inputs or ()])).choice(CUSTOMERS)
        lines = lines_of(f"{self._desk.seed}/{node}", self._spec(attempt.task).code.digest.hex())
        yield from SimPass(self._desk.ledger, self.home.rng, node, place, customer).run(lines)

    def _item(self, attempt: Attempt, item: int) -> DeskProgram:
        """An item is retried within its attempt."""
        for failures in range(self._spec(attempt.task).retries + 1):
            place = StepPlace(f"item {item}", next(self._desk.numbers), item, failures)
            with suppress(PassFailed):
                yield from self._pass(attempt, place)
                yield place
                return
        raise PassFailed
