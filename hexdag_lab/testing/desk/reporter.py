"""`SimReporter`: runs some passes of an attempt side by side, and reports their steps as `model_calls` does."""

from __future__ import annotations

from collections.abc import Callable, Iterator
from dataclasses import replace
from functools import partial
from typing import Literal, TypeVar

from hexdag_lab.core.machine import effects as ef
from hexdag_lab.core.machine import messages as ms
from hexdag_lab.core.runs.model_calls import CallGrant, CallIntent, CallReceipt, CallReport, Grants
from hexdag_lab.core.runs.run import Failure
from hexdag_lab.core.runs.steps import StepEnd, StepGrant, StepIntent, StepPlace, StepReport, Wake
from hexdag_lab.testing.simpool import Attempt, PoolHome

from .program import DeskProgram, DeskReport, PassFailed

T = TypeVar("T")
SimEnd = ms.Failed | ms.Suspended | Literal["returned", "stopped"]

LOSS = 0.04  #: the share of reports and answers that are lost
RETRY_INTERVAL = 3.0  #: seconds
REMIND_INTERVAL = 15.0  #: seconds
MAX_AFTERLIFE = 90.0  #: seconds that a worker goes on after the pool has given it up


class SimReporter:
    """`on_end` is told how the attempt ends, unless the pool has given it up."""

    def __init__(
        self, home: PoolHome, attempt: Attempt, numbers: Iterator[int], on_end: Callable[[SimEnd], None]
    ) -> None:
        self._home, self._attempt, self._numbers, self._on_end = home, attempt, numbers, on_end
        self._run, self._worker = attempt.run, attempt.worker
        self._running = 0
        self._news: dict[DeskProgram, DeskReport] = {}
        self._sent: dict[DeskProgram, DeskReport] = {}
        self._parked: dict[DeskProgram, CallIntent | StepIntent] = {}
        self._dropped: list[str] = []
        self._number: int | None = None  # of the report that is under way
        self._is_known_as_idle = self._has_called_tool = False
        self._dies_at: float | None = None

    def start(self, programs: list[DeskProgram]) -> None:
        self._running = len(programs)
        for program in programs:
            self._advance(program)
        self._remind()

    @property
    def _is_wanted(self) -> bool:
        return (self._attempt.state, self._attempt.run) == ("running", self._run)

    @property
    def _is_idle(self) -> bool:
        return len(self._parked) == self._running

    def _is_alive(self) -> bool:
        """Half of the workers that the pool has given up are only cut off, and live on."""
        if self._dies_at is None and not self._is_wanted:
            self._dies_at = self._home.now + self._home.rng.choice((0, MAX_AFTERLIFE))
        return self._dies_at is None or self._home.now < self._dies_at

    def _end(self, end: SimEnd) -> None:
        self._dies_at = self._home.now
        if self._is_wanted:
            self._on_end(end)

    def _fail(self, why: str) -> None:
        self._end(ms.Failed(self._home.now, *self._attempt.key, 1.0, Failure("ValueError", why), self._worker))

    def _suspended(self) -> ms.Suspended:
        return ms.Suspended(self._home.now, *self._attempt.key, 1.0, "", self._attempt.saved)

    # -- the passes

    def _advance(self, program: DeskProgram, given: CallGrant | StepGrant | PassFailed | None = None) -> None:
        if not self._is_alive():
            return
        try:
            wanted = program.throw(given) if isinstance(given, PassFailed) else program.send(given)
        except PassFailed:
            self._fail("its code has raised")
        except StopIteration:
            self._running -= 1
            if not self._running:
                self._end("returned")
        else:
            if isinstance(wanted, float):
                self._home.later(wanted, partial(self._go_on, program))
            else:
                self._news[program] = wanted

    def _go_on(self, program: DeskProgram) -> None:
        self._advance(program)
        self._report()

    def _announce_again(self, program: DeskProgram, intent: DeskReport) -> None:
        self._news[program] = intent
        self._report()

    def _follow_call(self, program: DeskProgram, intent: CallIntent, grant: CallGrant) -> None:
        if grant.kind == "wait":
            self._home.later(RETRY_INTERVAL, partial(self._announce_again, program, intent))
        elif grant.kind != "refuse":
            self._advance(program, grant)
        elif self._has_called_tool:
            self._parked[program] = intent
        else:
            self._end(replace(self._suspended(), lacks_money=grant.why))

    def _follow_step(self, program: DeskProgram, intent: StepIntent, grant: StepGrant) -> None:
        self._has_called_tool |= intent.kind != "question"
        match grant.kind:
            case "park":
                self._parked[program] = intent
            case "again":
                self._home.later(RETRY_INTERVAL, partial(self._announce_again, program, replace(intent, is_quiet=True)))
            case "suspend":
                self._end(replace(self._suspended(), proposal=intent.name, asks=intent.ask, step=intent))
            case "refuse":
                self._fail(grant.why)
            case "stop":
                self._end("stopped")
            case _:
                self._advance(program, grant)

    # -- waits

    def _remind(self) -> None:
        """Ask whether a `Wake` was lost. Now and then the attempt gives up, or a caller times out."""
        if not self._is_alive():
            return
        self._home.later(REMIND_INTERVAL, self._remind)
        fate = self._home.rng.random()
        if fate < 0.25 and self._is_idle:
            self._end(replace(self._suspended(), gave_up="another run needs its slot"))
        elif fate > 0.9 and self._parked:
            program, intent = self._parked.popitem()
            self._dropped.append(intent.id)
            self._advance(program, PassFailed())
        self._wake(Wake(has_resumed=True))
        self._report(waiting=tuple(intent.id for intent in self._parked.values()))

    def _wake(self, wake: Wake) -> None:
        for program, intent in list(self._parked.items()):
            if intent.id in wake.steps or (wake.has_resumed and isinstance(intent, CallIntent)):
                self._news[program] = self._parked.pop(program)

    # -- reports

    def _report(self, waiting: tuple[str, ...] = ()) -> None:
        has_news = self._news or self._dropped or waiting or self._is_idle != self._is_known_as_idle
        if self._number is not None or not has_news:
            return
        self._sent, self._news = self._news, {}
        dropped, self._dropped = tuple(self._dropped), []
        self._number, self._is_known_as_idle = next(self._numbers), self._is_idle
        sent = self._sent_of
        steps = StepReport(sent(StepIntent), sent(StepEnd), dropped, waiting, sent(StepPlace), self._is_idle)
        self._send(self._number, CallReport(sent(CallIntent), sent(CallReceipt), steps=steps))

    def _sent_of(self, kind: type[T]) -> tuple[T, ...]:
        return tuple(each for each in self._sent.values() if isinstance(each, kind))

    def _send(self, number: int, report: CallReport) -> None:
        if number != self._number or not self._is_alive():
            return
        if self._home.rng.random() > LOSS:
            self._home.post(ms.CallsReported(self._home.now, *self._attempt.key, number, report, self._worker))
        self._home.later(RETRY_INTERVAL, partial(self._send, number, report))

    def hear(self, answer: ef.Answer) -> None:
        if not self._is_alive() or self._home.rng.random() < LOSS:
            return
        if isinstance(answer.content, Wake):
            self._is_known_as_idle = False
            self._wake(answer.content)
        elif isinstance(answer.content, Grants) and answer.number == self._number:
            self._number = None
            self._follow(answer.content)
        self._report()

    def _follow(self, grants: Grants) -> None:
        calls, steps = iter(grants.calls), iter(grants.steps)
        for program, sent in self._sent.items():
            if isinstance(sent, CallIntent):
                self._follow_call(program, sent, next(calls))
            elif isinstance(sent, StepIntent):
                self._follow_step(program, sent, next(steps))
            else:
                self._advance(program)
