"""A simulated pool with walkers, which take cases through their stages as `worker.queues` does."""

from contextlib import suppress
from dataclasses import dataclass, replace
from functools import partial
from itertools import zip_longest

from hexdag_lab.core.base.frozen import FrozenDict
from hexdag_lab.core.machine import messages as ms
from hexdag_lab.core.runs.attempt_kind import AttemptKind
from hexdag_lab.core.runs.cases import CaseLeases, CaseRecord, StageEnd, StageResult, WalkerReport
from hexdag_lab.core.runs.model_calls import CallIntent, CallReceipt, CallReport
from hexdag_lab.core.runs.run import Failure
from hexdag_lab.core.runs.steps import Repeats, StepEnd, StepIntent, StepPlace, StepReport, Wake
from hexdag_lab.core.runs.worker import WorkerState
from hexdag_lab.testing.desk.pool import DeskPool
from hexdag_lab.testing.desk.program import DeskProgram, PassFailed, SimPass, lines_of
from hexdag_lab.testing.desk.reporter import REMIND_INTERVAL, SimReporter
from tests.simulation.queue_world.job import SimJob

AT_ONCE = 3
MAX_ASKING = 2  #: cases that wait in place on a walker


@dataclass
class Held:
    case: CaseRecord
    program: DeskProgram


class SimWalker(SimReporter):
    """`walk` makes the program of a case, and is given a function that takes the ends of its stages."""

    def __init__(self, home, attempt, numbers, on_end, walk):
        super().__init__(home, attempt, numbers, on_end)
        self._walk = walk
        self._held = {}
        self._left = set()  # the programs that take no further step
        self._ends = []
        self._repeated = {}  # by place, as `StepTracker.repeated`
        self._repeats = ()  # of the report that is under way
        self._known_asking = ()
        self._working = 0  # programs inside an action
        self._is_closing = self._is_over = self._has_news = False
        self._has_called_tool = True  # so a case waits for money in place

    def begin(self):
        self.start([])

    def _advance(self, program, given=None):
        if not self._is_alive():
            return
        try:
            wanted = program.throw(given) if isinstance(given, PassFailed) else program.send(given)
        except StopIteration:
            self._leave(program)
            return
        if isinstance(wanted, float):
            self._working += 1
            self._home.later(wanted, partial(self._go_on, program))
        elif program not in self._left or isinstance(wanted, StepEnd | CallReceipt):
            self._news[program] = wanted

    def _leave(self, program):
        self._left.add(program)
        self._has_news = True
        if (intent := self._parked.pop(program, None)) is not None:
            self._dropped.append(intent.id)

    def _follow_call(self, program, intent, grant):
        if program not in self._left or grant.kind not in ("wait", "refuse"):
            super()._follow_call(program, intent, grant)

    def _follow_step(self, program, intent, grant):
        if grant.kind == "stop":
            self._leave(program)
        elif grant.kind == "refuse":
            self._advance(program, PassFailed())
        else:
            super()._follow_step(program, intent, grant)

    def _follow(self, grants):
        for repeats, count in zip_longest(self._repeats, grants.repeats):
            self._repeated[repeats.place] = count
        super()._follow(grants)
        if not isinstance(grants.items, CaseLeases):
            self._wind_down()
            return
        for key in grants.items.gone:
            self._leave(self._held.pop(key).program)
        for case in grants.items.new:
            self._held[case.key] = Held(case, self._walk(case, self._ends.append))
            self._advance(self._held[case.key].program)

    def _wind_down(self):
        """Its running actions finish, and their outcomes are reported."""
        self._is_over = True
        while self._held:
            self._leave(self._held.popitem()[1].program)
        if not (self._working or self._news):
            self._end(self._suspended())
        self._has_news = False

    def _go_on(self, program):
        self._working -= 1
        super()._go_on(program)

    def _wake(self, wake):
        super()._wake(wake)
        self._has_news |= wake.has_resumed

    def _remind(self):
        """Now and then another run needs its worker, or a caller times out."""
        if not self._is_alive():
            return
        self._home.later(REMIND_INTERVAL, self._remind)
        fate = self._home.rng.random()
        self._is_closing |= fate < 0.1
        if fate > 0.95 and self._parked:
            program, intent = self._parked.popitem()
            self._dropped.append(intent.id)
            self._advance(program, PassFailed())
        self._wake(Wake(has_resumed=True))
        self._report(waiting=tuple(intent.id for intent in self._parked.values()))

    def _report(self, waiting=()):
        asking = tuple(key for key, held in self._held.items() if type(self._parked.get(held.program)) is StepIntent)
        has_news = self._has_news or self._news or self._ends or asking != self._known_asking
        if self._number is not None or not has_news:
            return
        left = [key for key, held in self._held.items() if held.program in self._left]
        of_cases = WalkerReport(
            held=FrozenDict({key: held.case.leases for key, held in self._held.items()}),
            ends=tuple(self._ends),
            asking=asking,
            returned=(*left, *(asking if self._is_closing else asking[:-MAX_ASKING])),
            at_once=AT_ONCE,
            is_closing=self._is_closing,
        )
        if self._is_over:
            of_cases = None
        self._sent, self._news = self._news, {}
        sent = self._sent_of
        steps = StepReport(sent(StepIntent), sent(StepEnd), tuple(self._dropped), waiting, sent(StepPlace))
        self._ends.clear()
        self._dropped.clear()
        self._number, self._known_asking, self._has_news = next(self._numbers), asking, False
        self._repeats = tuple(self._repeating(intent.place for intent in sent(CallIntent | StepIntent)))
        report = CallReport(sent(CallIntent), sent(CallReceipt), steps=steps, of_cases=of_cases, repeats=self._repeats)
        self._send(self._number, report)

    def _repeating(self, places):
        for place in places:
            count = self._repeated.get(place, 0)
            if place is not None and place.lease > 1 and place.scope == place.root and count is not None:
                yield Repeats(place, count)


class QueuePool(DeskPool):
    def submit(self, tasks):
        super().submit(tuple(map(self._with_recordings, tasks)))

    def _with_recordings(self, task):
        """As the leader does. A simulated job needs only the keys."""
        test = self.home.state.case_tests.with_job(task.fence)
        return task if test is None else task._replace(recordings=test.job.keys)

    def look(self):
        """All tasks of a queue can share a worker."""
        if self.closed or not self.workers:
            return
        for attempt in list(self.attempts.values()):
            if attempt.state != "waiting":
                continue
            if names := [worker.name for worker in self.workers if worker.name not in attempt.task.avoids]:
                self._start(attempt, self.home.rng.choice(names))
            else:
                attempt.state = "ended"
                self.home.post(ms.Unbegun(self.home.now, *attempt.key))

    def kill_worker(self):
        before = set(self.workers)
        super().kill_worker()
        for dead in before.difference(self.workers):
            self.home.post(ms.WorkerSeen(self.home.now, dead.name, WorkerState.FAILED))

    def _keep(self, note, where="inline"):
        return super()._keep(note, "inline")

    def _pass(self, attempt, place):
        """A node that all cases share takes no steps."""
        yield 0.1

    def _start(self, attempt, worker):
        if attempt.task.kind is AttemptKind.NODE:
            super()._start(attempt, worker)
            return
        attempt.state, attempt.worker = "running", worker
        attempt.run += 1
        self.home.post(ms.Started(self.home.now, *attempt.key, worker, attempt.run - 1))
        arguments = (self.home, attempt, self._desk.numbers, partial(self._end_attempt, attempt))
        if attempt.task.is_in_test:
            reporter = SimJob(*arguments, self._keep)
        else:
            reporter = SimWalker(*arguments, partial(self._walk, attempt.task))
        self._desk.reporters[worker, *attempt.key] = reporter
        reporter.begin()

    def _end_attempt(self, attempt, message):
        attempt.state = "ended"
        self.home.post(message)

    def _walk(self, task, case, report):
        for stage in (each.task for each in task.stages if each.task.node not in case.results):
            end = StageEnd(case.key, case.leases, stage.node)
            try:
                note = yield from self._visit(stage, case)
            except PassFailed:
                report(replace(end, failure=Failure("ValueError", "its code has raised")))
                return
            report(replace(end, result=StageResult("own", self._keep(note))))

    def _visit(self, stage, case):
        """Return a note of what the result was made from."""
        lines = lines_of(f"{self._desk.seed}/{stage.node}", self._spec(stage).code.digest.hex())
        for place in self._places(stage, case):
            with suppress(PassFailed):
                yield from SimPass(self._desk.ledger, self.home.rng, stage.node, place, "Ann").run(lines)
                yield place
                return self._note_of(stage, case)
        raise PassFailed

    def _places(self, stage, case):
        """Yield the place of each try of a stage."""
        for failures in range(stage.each.retries + 1):
            number = next(self._desk.numbers)
            yield StepPlace(case.key, number, case.key, failures, False, case.digest, stage.node, case.leases)

    def _note_of(self, stage, case):
        return {"case": [case.key, case.digest, case.leases], "version": stage.version, "shared": self._inputs(stage)}
