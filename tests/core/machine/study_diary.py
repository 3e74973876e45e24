"""Drives a study's core message by message, with a pool whose results a test chooses. Not a test."""

from collections import Counter
from dataclasses import replace
from itertools import count

from hexdag_lab.core.base.frozen import FrozenDict
from hexdag_lab.core.dag.changeset import Changeset
from hexdag_lab.core.machine import decide
from hexdag_lab.core.machine import effects as ef
from hexdag_lab.core.machine import messages as ms
from hexdag_lab.core.machine.invariants import violations
from hexdag_lab.core.machine.state import RunState
from hexdag_lab.core.machine.studies.progress import NEVER
from hexdag_lab.core.runs.experiment import Fingerprint
from hexdag_lab.core.runs.run import Failure, NodeState, Outcome
from hexdag_lab.core.runs.sandbox import Measure, Sandbox
from hexdag_lab.core.runs.value import ValueRef
from hexdag_lab.core.studies.terms import Basis, StudyTerms
from hexdag_lab.core.votes.agent import Role, Seat
from hexdag_lab.core.votes.policies.weights import Majority
from tests.core.machine.diary import _fold, graph, result

DAG = graph("rows > model > loss, labels > loss, model > final, held_out > final")
ROWS = 100


def fingerprint(value):
    return Fingerprint("", float(value))


def kept(node, value):
    return ValueRef("plain", 1, f"{node}={value!r}", where="blob")


def value_of(stored):
    return float(stored.sha256.partition("=")[2])


class StudyDiary:
    """A study of `model`, which gives a number. That is the score of both judges, and it was 1 in the run.

    `model(params)` returns the number, a `Failure`, or the number and some denials.
    """

    def __init__(self, model, dag=DAG, holdout_name="final", differing=ROWS, seats=(), **terms):
        self.model, self.differing = model, differing
        self.state, self.events, self.tasks, self.findings, self.compared = RunState(), [], [], [], []
        self.calls, self.now, self.replies = Counter(), 0.0, []
        done = {name: result(name) for name in ("rows", "labels", "held_out")}
        done |= {name: kept(name, 1.0) for name in ("model", "loss")}
        basis = {name: Basis("", fingerprint=fingerprint(1) if name == "model" else None) for name in done}
        self.terms = replace(
            StudyTerms(
                "run~s1",
                "loss",
                "",
                "min",
                ("model",),
                Measure(1.0, ROWS, values=kept("loss", 1.0)),
                1,
                FrozenDict({**basis, holdout_name: Basis("", attempt=NEVER)}),
                holdout=holdout_name,
                sandbox=Sandbox(),
            ),
            **terms,
        )
        owner = Seat("dana", Role.ORCHESTRATOR, human=True)
        known = FrozenDict({name: Outcome(NodeState.SUCCEEDED) for name in done})
        run = ms.StartRun(
            0.0, "run~s1", dag, FrozenDict(), policy=Majority(), seats=(owner, *seats), owner="dana", by="dana"
        )
        self.send(ms.StartStudy(0.0, replace(run, done=FrozenDict(done), known=known), self.terms, "p1"))

    @property
    def study(self):
        return self.state.study

    def send(self, message):
        for one in (message, ms.Dispatch(self.now)):
            self.state, events, effects = decide.apply(self.state, one)
            self.replies += [effect.value for effect in effects if isinstance(effect, ef.Reply)]
            self.events += events
            self.tasks += [task for effect in effects if isinstance(effect, ef.Submit) for task in effect.tasks]
            self.findings += [effect.message for effect in effects if isinstance(effect, ef.Send)]
        assert violations(self.state) == []

    def work(self, most=None):
        """Let the pool finish its attempts, or some of them."""
        for _ in count() if most is None else range(most):
            if not self.tasks:
                break
            self.send(self._report(self.tasks.pop(0)))
        return self

    def submit(self, by="dana", base="baseline", **params):
        dag = self.state.dag
        change = Changeset.between(dag, dag.replace_node("model", dag.nodes["model"].but(params=params)))
        self.send(ms.SubmitExperiment(self.now, by, change, base))
        return self

    def choose(self, experiment="e1"):
        self.send(ms.EndStudy(self.now, "dana", propose=experiment))
        return self

    def evidence(self, experiment="e1"):
        return self.choose(experiment).work().findings[-1].evidence

    def crash(self):
        """Continue from the journal alone, without the attempts in the pool."""
        self.state, self.tasks = _fold(RunState(), self.events), []
        self.send(ms.Attach(self.now, "dana"))

    def _report(self, task):
        head = (self.now, task.node, task.fence, 1.0)
        if (comparison := task.confined.compare) is not None:
            self.compared.append(comparison)
            before, after = (sum(map(value_of, side)) / len(side) for side in comparison[:2])
            interval = (after - before - 0.1, after - before + 0.1)
            return ms.Succeeded(*head, result("null"), measure=Measure(0, interval=interval, differing=self.differing))
        if task.node != "model":
            value = next(value_of(given.kept) for given in task.inputs if given.up == "model")
            stored = kept(task.node, value)
            return ms.Succeeded(*head, stored, measure=Measure(value, ROWS, values=stored))
        self.calls["changed" if task.params else "unchanged"] += 1
        outcome = self.model(dict(task.params))
        if isinstance(outcome, Failure):
            return ms.Failed(*head, outcome)
        value, *denied = outcome if isinstance(outcome, tuple) else (outcome,)
        return ms.Succeeded(*head, kept("model", value), fingerprint=fingerprint(value), denied=tuple(denied))
