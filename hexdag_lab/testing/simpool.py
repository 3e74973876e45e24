"""The pool of the simulated world, whose workers fail, die, run attempts twice and report late.

It only does what `ports.Pool` allows:

- An attempt runs when its inputs exist. A chained one waits for the attempts of its upstreams in the pool.
- A running attempt that is recalled may run to its end.
- If a worker dies, its attempts are reported as `Lost`, or the pool repeats them.
- Maps and some other nodes have safe points, and wait at each for the answer whether to continue.

Nothing is computed. A result is a note of what it was made from, which `audit` checks at the end. The results of nodes
with `cache=True` are the same each time, so that re-runs can stop below them.
"""

from __future__ import annotations

import json
from collections.abc import Callable
from hashlib import sha256
from random import Random
from typing import Any, NamedTuple, Protocol

from hexdag_lab.core.dag.changeset import Changeset
from hexdag_lab.core.dag.dag import Dag
from hexdag_lab.core.dag.node import NodeSpec
from hexdag_lab.core.machine import effects as ef
from hexdag_lab.core.machine import messages as ms
from hexdag_lab.core.machine.state import RunState
from hexdag_lab.core.runs.attempt import Input, Task
from hexdag_lab.core.runs.model_calls import CallReport, Grants, MapReport
from hexdag_lab.core.runs.question import Ask
from hexdag_lab.core.runs.run import Claim, Failure
from hexdag_lab.core.runs.shards import ItemLease
from hexdag_lab.core.runs.value import ValueRef

from .simmap import SimMap, SimShard

STEPS = 3  #: of a node with safe points


class SimulationFailure(AssertionError):
    """The simulation has found an error."""


class PoolHome(Protocol):
    """The part of the simulated world that the pool uses."""

    rng: Random
    now: float
    moves: int
    pace: float
    notes: dict[Any, dict[str, Any]]
    sent: dict[tuple[str, int], int]

    def post(self, message: ms.Message) -> None: ...
    def tell(self, message: ms.Message) -> None: ...
    def later(self, seconds: float, action: Callable[[], None]) -> None: ...
    def node_proposes(self, task: Task, version: Dag) -> str: ...
    def node_asks(self, task: Task) -> Ask | None: ...


class Attempt:
    """One submitted task. `state`: waiting, running, done (its value is in the pool) or ended (without one)."""

    def __init__(self, task: Task, serial: int) -> None:
        self.task, self.serial = task, serial
        self.state, self.worker, self.run = "waiting", "", 0
        self.inputs: list[list[Any]] | None = None
        self.sha, self.forgotten, self.recalled = "", False, False
        self.steps, self.passed = 0, -1  # with safe points: completed steps, and the last safe point it has passed
        self.saved = task.saved
        self.map: SimMap | None = None

    @property
    def key(self) -> tuple[str, int]:
        return self.task.node, self.task.fence


def _in_pool(given: Input) -> bool:
    return given.kept is None or given.kept.where == "pool"


class SimWorker(NamedTuple):
    name: str
    has: frozenset[str]


class SimPool:
    """The workers and attempts of one controller. A new controller after a crash gets a new pool."""

    def __init__(self, home: PoolHome, name: str, workers: int, lookahead: int) -> None:
        self.home, self.name, self.lookahead = home, name, lookahead
        self.hired = 0
        self.workers: list[SimWorker] = []
        self.attempts: dict[tuple[str, int], Attempt] = {}
        self.versions: dict[int, Dag] = {}
        self.closed = False
        for number in range(workers):
            self._hire(frozenset({"gpu"} if number % 2 == 0 else ()))

    # -- the methods of a pool

    def offer(self) -> ms.PoolChanged:
        able = tuple(worker.has for worker in self.workers)
        return ms.PoolChanged(self.home.now, len(self.workers), self.lookahead, able)

    def publish(self, version: int, change: Dag | Changeset) -> None:
        if isinstance(change, Dag):
            self.versions[version] = change
        elif version - 1 in self.versions:
            self.versions[version] = self.versions[version - 1].apply(change)
        else:
            raise SimulationFailure(
                f"workers are told how v{version} differs from v{version - 1}, which they never saw"
            )

    def submit(self, tasks: tuple[Task, ...]) -> None:
        for task in tasks:
            key = (task.node, task.fence)
            if key in self.home.sent:
                raise SimulationFailure(f"attempt {task.fence} of {task.node} is submitted twice: its intent was lost")
            if task.version not in self.versions:
                raise SimulationFailure(f"{task.node} is submitted for v{task.version}, which workers never saw")
            for given in task.inputs:
                if given.up and _in_pool(given) and (given.up, given.fence) not in self.attempts:
                    raise SimulationFailure(
                        f"{task.node} waits for {given.up}#{given.fence}, which the pool does not have"
                    )
            self.home.sent[key] = len(self.home.sent) + 1
            self.attempts[key] = Attempt(task, self.home.sent[key])
        for task in tasks:
            if any(self._gone(given.up, given.fence) for given in task.inputs if given.up and _in_pool(given)):
                self._lose(self.attempts[task.node, task.fence], "an input is not in the pool any more")
        self.look()

    def _gone(self, up: str, fence: int) -> bool:
        made = self.attempts[up, fence]
        return made.state == "ended" and bool(made.sha)

    def _lose(self, attempt: Attempt, why: str) -> None:
        attempt.state = "ended"
        self.home.post(ms.Lost(self.home.now, attempt.task.node, attempt.task.fence, why))

    def recall(self, keys: tuple[tuple[str, int], ...]) -> None:
        for key in keys:
            attempt = self.attempts.get(key)
            if attempt is None:
                continue
            attempt.recalled = True
            if attempt.state == "waiting" or (attempt.state == "running" and self.home.rng.random() < 0.7):
                attempt.state = "ended"
        self.look()

    def hold(self, keys: tuple[tuple[str, int], ...]) -> None:
        """Most queued attempts do not start."""
        for key in keys:
            attempt = self.attempts[key]
            if attempt.state == "waiting" and self.home.rng.random() < 0.8:
                attempt.state = "ended"
                self.home.post(ms.Unbegun(self.home.now, *key))

    def forget(self, keys: tuple[tuple[str, int], ...]) -> None:
        for key in keys:
            if key in self.attempts:
                self.attempts[key].forgotten = True

    def answer(self, said: ef.Answer) -> None:
        """Tell an attempt at a safe point whether to continue. Repeated answers are ignored."""
        attempt = self.attempts.get((said.node, said.fence))
        if attempt is None or attempt.state != "running":
            return
        if (said.worker, said.number) != (attempt.worker, attempt.passed + 1):
            return
        if isinstance(grants := said.content, Grants):
            attempt.passed, run = said.number, attempt.run
            allowed = grants.items
            assert isinstance(allowed, int | ItemLease)
            self.home.later(self.home.rng.uniform(0.1, 2), lambda: self._run_items(attempt, run, allowed))
        elif said.go_on:
            attempt.passed, run = said.number, attempt.run
            self.home.later(self.home.rng.uniform(0.1, 2), lambda: self._walk(attempt, run))
        else:
            attempt.state = "ended"
            self.look()

    def close(self) -> None:
        """The controller has crashed. Most running attempts end, but some workers notice it late."""
        self.closed = True
        for attempt in self.attempts.values():
            if attempt.state == "waiting" or (attempt.state == "running" and self.home.rng.random() < 0.6):
                attempt.state = "ended"

    def leftovers(self) -> list[str]:
        """Attempts that were not recalled and would wait for ever."""
        left = [a for a in self.attempts.values() if a.state == "waiting" and not a.sha]
        return [f"{a.task.node}#{a.task.fence}" for a in left]

    # -- the simulation

    def look(self) -> None:
        """Start all attempts that can run."""
        if self.closed:
            return
        busy = {a.worker for a in self.attempts.values() if a.state == "running"}
        waiting = [a for a in self.attempts.values() if a.state == "waiting" and self._inputs(a.task) is not None]
        for attempt in sorted(waiting, key=lambda a: (-a.task.priority, a.task.node)):
            there = [w for w in self.workers if w.name == attempt.task.worker] or self.workers
            free = [w for w in there if w.name not in busy and attempt.task.requires <= w.has]
            if free:
                worker = self.home.rng.choice(free).name
                busy.add(worker)
                self._start(attempt, worker)

    def _inputs(self, task: Task) -> list[list[Any]] | None:
        """[upstream, fence, hash] for each input of a task, or None if one is missing."""
        found = []
        for given in task.inputs:
            if not given.up:
                continue
            if given.kept is not None and not _in_pool(given):
                found.append([given.up, given.fence, given.kept.sha256])
                continue
            made = self.attempts.get((given.up, given.fence))
            if made is None or made.state != "done":
                return None
            found.append([given.up, given.fence, made.sha])
        return found

    def _try(self, attempt: Attempt) -> None:
        """The end of an attempt of a trial: its node is in no version."""
        if attempt.state != "running":
            return
        task, now, rng = attempt.task, self.home.now, self.home.rng
        attempt.state = "ended"
        if rng.random() < 0.2:
            self.home.post(ms.Failed(now, task.node, task.fence, 1.0, Failure("ValueError", "it does not work")))
        else:
            kept = self._keep({"node": task.node, "fence": task.fence, "inputs": attempt.inputs}, "inline")
            self.home.post(ms.Succeeded(now, task.node, task.fence, 1.0, kept, attempt.worker))
        self.look()

    def _start(self, attempt: Attempt, worker: str) -> None:
        attempt.state, attempt.worker = "running", worker
        attempt.run += 1
        attempt.inputs = self._inputs(attempt.task)
        task, run = attempt.task, attempt.run
        if not task.kind.is_real:
            self.home.later(self.home.rng.uniform(0.1, 6.0), lambda: self._try(attempt))
            return
        if self.home.rng.random() < 0.9:
            repeat, why = run - 1, "the pool ran it again" if run > 1 else ""
            self.home.post(ms.Started(self.home.now, task.node, task.fence, worker, repeat, why))
        if task.each is not None:
            if task.is_shard and self.home.rng.random() < 0.2:
                self.home.later(self.home.rng.uniform(1, 12), self.kill_worker)
            kind = SimShard if task.is_shard else SimMap
            attempt.map = kind(task, self.home.notes, lambda note: self._keep(note, "inline"))
            attempt.passed = -1
            self._ask(attempt, run, 0, None)
            return
        if self._walks(task):
            saved = self.home.notes[task.saved.sha256] if task.saved is not None else {}
            attempt.steps, attempt.passed = saved.get("steps", 0), -1
            self._ask(attempt, run, 0, None)
            return
        seconds = round(self.home.rng.uniform(0.1, 6.0) * self.home.pace, 3)
        self.home.later(seconds, lambda: self._finish(attempt, run, seconds))

    def _walks(self, task: Task) -> bool:
        """Whether a node has safe points. If `moves` is set, half of the codes do."""
        code = self.versions[task.version].nodes[task.node].code
        return self.home.moves > 0 and task.label != "ask" and code.digest[1] % 2 == 0

    def _walk(self, attempt: Attempt, run: int) -> None:
        """One step of a node with safe points, or its end."""
        if attempt.state != "running" or attempt.run != run:
            return
        if attempt.steps == STEPS:
            self._finish(attempt, run, 1.0)
            return
        attempt.steps += 1
        saved = attempt.saved = self._keep({**self._note(attempt), "steps": attempt.steps}, "inline")
        self._ask(attempt, run, attempt.passed + 1, saved)

    def _run_items(self, attempt: Attempt, run: int, allowed: int | ItemLease) -> None:
        """The next items of a map, or its end."""
        if attempt.state != "running" or attempt.run != run or attempt.map is None:
            return
        task = attempt.task
        if attempt.map.go_on(allowed, self.home.rng):
            self._ask(attempt, run, attempt.passed + 1, None)
        elif attempt.map.report.stops or (attempt.map.failed and not attempt.sha):
            attempt.state = "ended"
            if not attempt.map.report.stops:
                failure = Failure("ValueError", "an item failed")
                self.home.post(ms.Failed(self.home.now, task.node, task.fence, 1.0, failure, attempt.worker))
            self.look()
        else:
            self._finish(attempt, run, 1.0)

    def _ask(self, attempt: Attempt, run: int, number: int, saved: ValueRef | None) -> None:
        """Report a safe point repeatedly, until there is an answer or the controller has crashed."""
        if attempt.state == "running" and attempt.run == run and attempt.passed < number:
            task, now = attempt.task, self.home.now
            if attempt.map is None:
                self.home.post(ms.Checkpointed(now, task.node, task.fence, number, saved, attempt.worker))
            else:
                report = CallReport(of_map=MapReport(number, attempt.map.report, attempt.map.shard))
                self.home.post(ms.CallsReported(now, task.node, task.fence, number, report, attempt.worker))
            if not self.closed:
                self.home.later(2.0, lambda: self._ask(attempt, run, number, saved))

    def _finish(self, attempt: Attempt, run: int, seconds: float) -> None:
        if attempt.state != "running" or attempt.run != run:
            return
        task, now, rng = attempt.task, self.home.now, self.home.rng
        note = self._note(attempt)
        asks = task.label == "ask" and len(task.decisions or ()) < 2 and not attempt.sha
        if asks and rng.random() < 0.8:
            attempt.state = "ended"
            ask = self.home.node_asks(task)
            id_ = f"{task.node}.{len(task.decisions or ())}" if ask else ""
            proposal = id_ or self.home.node_proposes(task, self.versions[task.sees])
            saved = self._keep({**note, "saved": True}, "inline")
            self.home.post(ms.Suspended(now, task.node, task.fence, seconds, proposal, saved, ask))
        elif self._spec(task).when is not None and task.failure is None and rng.random() < 0.4 and not attempt.sha:
            attempt.state = "ended"
            self.home.post(ms.Skipped(now, task.node, task.fence, seconds, "its condition says no"))
        elif rng.random() < 0.12 and not attempt.sha:
            attempt.state = "ended"
            failure = Failure("ValueError", f"{task.node} did not work")
            self.home.post(ms.Failed(now, task.node, task.fence, seconds, failure, attempt.worker))
        else:
            attempt.state = "done"
            where = "pool" if rng.random() < 0.3 else "inline"
            self.home.notes[attempt.key] = note
            kept = self._keep(self._steady(task) or note, where)
            attempt.sha = kept.sha256
            self.home.post(ms.Succeeded(now, task.node, task.fence, seconds, kept, attempt.worker))
            if where == "pool" and rng.random() < 0.7:
                self.home.later(rng.uniform(0.5, 10), lambda: self._keep_later(attempt, kept))
        self.look()

    def _note(self, attempt: Attempt) -> dict[str, Any]:
        task = attempt.task
        spec = self._spec(task)
        return {
            "node": task.node, "fence": task.fence, "serial": attempt.serial, "version": task.version,
            "definition": spec.digest.hex(), "code": spec.code.digest.hex(),
            "inputs": attempt.inputs, "resumed": task.saved and task.saved.sha256,
        }  # fmt: skip

    def _spec(self, task: Task) -> NodeSpec:
        return self.versions[task.version].nodes[task.node]

    def _steady(self, task: Task) -> dict[str, Any]:
        """The result of a node with reusable results: one of two, whatever its inputs are."""
        spec = self._spec(task)
        return {"steady": spec.code.digest[0] % 2} if spec.cache else {}

    def _keep(self, note: dict[str, Any], where: str) -> ValueRef:
        data = json.dumps(note, sort_keys=True).encode()
        sha = sha256(data).hexdigest()
        self.home.notes[sha] = note
        return ValueRef("json", len(data), sha, data if where == "inline" else None, "", where)

    def _keep_later(self, attempt: Attempt, ref: ValueRef) -> None:
        if not self.closed and attempt.state == "done":
            blob = ref._replace(where="blob")
            self.home.post(ms.ResultKept(self.home.now, attempt.task.node, attempt.task.fence, blob))

    # -- workers

    def _hire(self, has: frozenset[str]) -> None:
        self.hired += 1
        self.workers.append(SimWorker(f"{self.name}{self.hired}", has))

    def kill_worker(self) -> None:
        """Kill a worker. Its attempts, and values that only it had, are lost or made again by the pool."""
        if self.closed or not self.workers:
            return
        rng = self.home.rng
        dead = rng.choice(self.workers)
        self.workers.remove(dead)
        for attempt in list(self.attempts.values()):
            if attempt.worker != dead.name:
                continue
            if attempt.recalled:
                attempt.state = "ended"
            elif (attempt.state == "running" and rng.random() < 0.6) or (
                attempt.state == "done" and not attempt.forgotten and rng.random() < 0.4
            ):
                self._lose(attempt, f"worker {dead.name} died")
            elif attempt.state == "running" or (attempt.state == "done" and not attempt.forgotten):
                attempt.state = "waiting"
        self._lose_those_without_input()
        self.home.tell(self.offer())
        self.home.later(rng.uniform(0.5, 8), lambda: self._replace_worker(dead.has))
        self.look()

    def _lose_those_without_input(self) -> None:
        for attempt in list(self.attempts.values()):
            wanted = [given for given in attempt.task.inputs if given.up and _in_pool(given)]
            if attempt.state == "waiting" and any(self._gone(given.up, given.fence) for given in wanted):
                self._lose(attempt, "an input was lost")

    def _replace_worker(self, has: frozenset[str]) -> None:
        if not self.closed:
            self._hire(has)
            self.home.tell(self.offer())
            self.look()


# -- The leases for `exclusive` nodes in a simulated world: granted late, contended, and sometimes lost.

STRANGER = "another lab"
MAX_LOST = 3  #: leases that are lost while one controller runs


class SimLeases:
    """The leases in a simulated store. Another lab holds some of them for a while."""

    def __init__(self, rng: Random) -> None:
        self._rng = rng
        self._holders: dict[str, tuple[str, int]] = {}
        self._lost = 0
        self._told: dict[tuple[str, int], str] = {}

    def look(self, state: RunState, now: float) -> list[Any]:
        """Release unused leases and grant free ones. Returns the messages for the controller."""
        claims = {(node, claim.seq): claim for node, claim in state.claims.items()}
        gone = {name for name, key in self._holders.items() if key not in claims and key[0] != STRANGER}
        self._holders = {name: key for name, key in self._holders.items() if name not in gone}
        return [said for key, claim in sorted(claims.items()) for said in self._answers(key, claim, now)]

    def _answers(self, key: tuple[str, int], claim: Claim, now: float) -> list[Any]:
        node, seq = key
        if self._holders.get(claim.name) == key:
            if claim.held and self._lost < MAX_LOST and self._rng.random() < 0.02:
                self._lost += 1
                self._holders[claim.name] = (STRANGER, 0)
                return [ms.LeaseLost(now, node, seq)]
            return []
        if claim.name not in self._holders and self._rng.random() < 0.1:
            self._holders[claim.name] = (STRANGER, 0)
        elif self._holders.get(claim.name) == (STRANGER, 0) and self._rng.random() < 0.5:
            del self._holders[claim.name]
        if claim.name not in self._holders and not claim.held:
            self._holders[claim.name] = key
            return [ms.LeaseTaken(now, node, seq)]
        holder = self._holders.get(claim.name, ("", 0))[0]
        if claim.held or self._told.get(key) == holder:
            return []
        self._told[key] = holder
        return [ms.LeaseBusy(now, node, seq, holder)]
