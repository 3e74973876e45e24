"""The pool of a simulated study, whose attempts fail, get lost, report late, and end although they were recalled.

Nothing is computed. A result is a note of what it was made from, and a score follows from that note. In some studies
the code is random, so that no two notes are equal, and in some the sandbox changes it.
"""

from __future__ import annotations

import json
from collections.abc import Callable, Iterable
from hashlib import sha256
from random import Random
from statistics import mean
from typing import Any, Protocol

from hexdag_lab.core.dag.dag import Dag
from hexdag_lab.core.machine import messages as ms
from hexdag_lab.core.machine.execution.attempts import NOTHING
from hexdag_lab.core.runs.attempt import Task
from hexdag_lab.core.runs.run import Failure
from hexdag_lab.core.runs.sandbox import Measure, ScoreComparison
from hexdag_lab.core.runs.value import ValueRef

from .simpool import SimulationFailure

ROWS = 10  #: of the sequence that an objective or a holdout gives
BASELINE_SCORE = 0.5
TEMPERS = ("faithful", "faithful", "random", "changed")


class ConfinedHome(Protocol):
    """The part of the simulated world that the pool uses."""

    now: float
    notes: dict[Any, dict[str, Any]]

    def later(self, seconds: float, action: Callable[[], None]) -> None: ...


class ConfinedPool:
    """The attempts of one study, under all its controllers.

    Attributes:
        temper: What its control has to find, if it does not fail.
        tasks: All that were submitted, by fence.
        discarded: The digests of the results that were deleted, and not made again.
    """

    def __init__(self, world: ConfinedHome, rng: Random, report: Callable[[ms.Message], None], baseline: Dag) -> None:
        self._world, self._rng, self._report, self._baseline = world, rng, report, baseline
        self.temper = rng.choice(TEMPERS)
        self._slots = rng.randrange(1, 4)
        self._waiting: list[int] = []
        self._running: list[int] = []
        self.tasks: dict[int, Task] = {}
        self.discarded: set[str] = set()
        self._rows: dict[str, int] = {}

    def offer(self) -> ms.PoolChanged:
        return ms.PoolChanged(self._world.now, self._slots, 0, (frozenset(),) * self._slots)

    def submit(self, tasks: Iterable[Task]) -> None:
        for task in tasks:
            if task.fence in self.tasks:
                raise SimulationFailure(f"attempt {task.fence} of {task.node} is submitted twice: its intent was lost")
            if any(given.kept is not None and given.kept.sha256 in self.discarded for given in task.inputs):
                raise SimulationFailure(f"{task.node} takes a result that was deleted")
            self.tasks[task.fence] = task
            self._waiting.append(task.fence)
        self._start()

    def recall(self, fences: Iterable[int]) -> None:
        """Drop attempts. Some that are running end all the same."""
        gone = {fence for fence in fences if fence in self._waiting or self._rng.random() < 0.6}
        self._waiting = [fence for fence in self._waiting if fence not in gone]
        self._running = [fence for fence in self._running if fence not in gone]
        self._start()

    def crashed(self) -> None:
        """The controller has crashed, and some workers notice it late."""
        self.recall([*self._waiting, *self._running])

    def kill_worker(self) -> None:
        """Lose a running attempt."""
        if self._running:
            task = self.tasks[self._running.pop(self._rng.randrange(len(self._running)))]
            self._report(ms.Lost(self._world.now, task.node, task.fence, "its worker died"))
            self._start()

    def _start(self) -> None:
        while self._waiting and len(self._running) < self._slots:
            self._run(self.tasks[self._waiting.pop(0)], round(self._rng.uniform(0.1, 4.0), 3))

    def _run(self, task: Task, seconds: float) -> None:
        def end() -> None:
            if task.fence in self._running:
                self._running.remove(task.fence)
                self._report(self._outcome(task, seconds))
                self._start()

        self._running.append(task.fence)
        self._world.later(seconds, end)

    def _outcome(self, task: Task, seconds: float) -> ms.Message:
        now, luck = self._world.now, self._rng.random()
        if luck < 0.05:
            return ms.Lost(now, task.node, task.fence, "its worker died")
        if task.confined is not None and task.confined.compare is not None:
            return ms.Succeeded(now, task.node, task.fence, 0.0, NOTHING, measure=self._change(task.confined.compare))
        if self._is_unchanged(task) and self._rng.random() < 0.8:  # most controls succeed
            luck = 1.0
        if luck < 0.12:
            kind = self._rng.choice(("ValueError", "Timeout", "OSError"))
            return ms.Failed(now, task.node, task.fence, seconds, Failure(kind, f"{task.node} did not work"))
        if luck < 0.13:
            return ms.Skipped(now, task.node, task.fence, seconds, "its condition says no")
        result = self._keep(task)
        return ms.Succeeded(now, task.node, task.fence, seconds, result, measure=self._measure(task, result))

    def _keep(self, task: Task) -> ValueRef:
        inputs = sorted([given.up, given.kept.sha256] for given in task.inputs if given.up and given.kept is not None)
        note: dict[str, Any] = {"study": task.run, "node": task.node, "code": task.code, "inputs": inputs}
        note["params"] = dict(task.params)
        note |= {"unchanged": self._is_unchanged(task), "draw": task.fence if self.temper == "random" else 0}
        data = json.dumps(note, sort_keys=True).encode()
        digest = sha256(data).hexdigest()
        self._world.notes[digest] = note
        self.discarded.discard(digest)
        return ValueRef("pickle", len(data), digest, where="blob")

    def _is_unchanged(self, task: Task) -> bool:
        """Return whether a task has the baseline's code, on results of the run or of such tasks."""
        spec = self._baseline.nodes.get(task.node)
        if spec is None or (task.code, task.params) != (spec.blob or "", spec.data):
            return False
        notes = (self._world.notes.get(given.kept.sha256, {}) for given in task.inputs if given.kept is not None)
        return all(note["unchanged"] for note in notes if note.get("study") == task.run)

    def _measure(self, task: Task, result: ValueRef) -> Measure | None:
        if task.confined is None or task.confined.metric is None:
            return None
        rows = ROWS - (not self._is_unchanged(task) and self._rng.random() < 0.05)
        rows = self._rows.setdefault(result.sha256, rows)  # code that drops a row only at times would be random
        return Measure(self.score_of(result.sha256), rows, values=result if task.confined.paired else None)

    def _change(self, comparison: ScoreComparison) -> Measure:
        before = mean(self.score_of(values.sha256) for values in comparison.before)
        after = mean(self.score_of(values.sha256) for values in comparison.after)
        return Measure(after - before, interval=(after - before - 0.1, after - before + 0.1), differing=ROWS)

    def score_of(self, digest: str) -> float:
        """Return the score of a result, from 0 to 1."""
        if self.temper == "faithful" and self._world.notes[digest]["unchanged"]:
            return BASELINE_SCORE
        return int(digest[:4], 16) / 0x10000
