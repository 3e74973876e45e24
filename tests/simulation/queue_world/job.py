"""The simulated job of a test, which does what `worker.queues.dry_job` does: it asks the lab for nothing but money."""

from random import Random

from hexdag_lab.core.base.frozen import FrozenDict
from hexdag_lab.core.machine import messages as ms
from hexdag_lab.core.machine.case_tests.state import StoredRun
from hexdag_lab.core.runs.case_runs import CaseRun
from hexdag_lab.core.runs.model_calls import FREE, CallIntent, CallReceipt
from hexdag_lab.core.runs.run import Failure
from hexdag_lab.testing.desk.program import PRICE, lines_of
from hexdag_lab.testing.desk.reporter import SimReporter
from tests.simulation.queue_world.law import require

MODEL_LINES = ("model", "dated model")
HARMLESS_LINES = ("look_up", "question")


class SimJob(SimReporter):
    """`keep` stores a note of what a result was made from."""

    def __init__(self, home, attempt, numbers, on_end, keep):
        super().__init__(home, attempt, numbers, self._tell_end)
        self._task, self._keep, self._end_attempt = attempt.task, keep, on_end

    def begin(self):
        if self._task.stages:
            self.start([self._run_case(key) for key in self._task.recordings])
        else:
            self.start([self._run_shared_node()])

    def _tell_end(self, end):
        self._home.later(0.5, self._post_end)  # so it only sometimes overtakes the last results

    def _post_end(self):
        home, task = self._home, self._task
        if not self._is_wanted:
            return
        if home.rng.random() < 0.02:
            self._end_attempt(ms.Failed(home.now, *self._attempt.key, 1.0, Failure("ImportError", "it does not load")))
        elif task.stages:
            self._end_attempt(self._suspended())
        else:
            result = self._keep({"code": task.code, "is_of_test": True})
            self._end_attempt(ms.Succeeded(home.now, *self._attempt.key, 1.0, result, self._worker))

    def _remind(self):
        """A job waits for nobody, so only its first report is due."""
        self._report()

    def _follow_call(self, program, intent, grant):
        if grant.kind == "refuse":
            self._advance(program, grant)
        else:
            super()._follow_call(program, intent, grant)

    def _run_shared_node(self):
        yield from self._call_model()

    def _run_case(self, key):
        stages = [stage.task for stage in self._task.stages]
        codes = {stage.node: stage.code for stage in stages}
        for stage in stages:
            codes |= {given.up: self._home.notes[given.kept.sha256]["code"] for given in stage.inputs}
        paid, why_not = FREE, ""
        for stage in stages:
            for line in lines_of(f"{self._home.seed}/{stage.node}", stage.code):
                if line.name in MODEL_LINES and self._home.rng.random() < 0.3:  # the others are replayed
                    why_not = why_not or (yield from self._call_model())
                    paid += FREE if why_not else PRICE
                elif line.name not in (*MODEL_LINES, *HARMLESS_LINES):
                    require(stage.dry_run is not None, f"a test acts: it calls {line.name} for {key}")
            yield self._home.rng.expovariate(3)
        outcome = "not_checked" if why_not else self._draw_outcome(key, codes)
        run = CaseRun(outcome, why_not, results=FrozenDict(codes), paid=paid)
        self._home.post(ms.CaseRunEnded(self._home.now, *self._attempt.key, key, StoredRun(run)))

    def _draw_outcome(self, key, codes):
        """Mostly it depends on the code alone, so that some cases need all their runs."""
        rng = self._home.rng if self._home.rng.random() < 0.1 else Random(f"{key}/{codes}")
        return "failed" if rng.random() < 0.25 else "done"

    def _call_model(self):
        """Return why the call was refused; empty if it was sent."""
        id_ = f"t{next(self._numbers)}"
        grant = yield CallIntent(id_, "model", amount=2 * PRICE)
        if grant.kind == "refuse":
            return grant.why
        self._home.test_law.billed.add(id_)
        yield self._home.rng.expovariate(2)
        yield CallReceipt(id_, "model", price=PRICE)
        return ""
