"""Simulates a whole lab from a seed: controller, pool, agents, network and crashes, on one thread.

`World(seed).run()` simulates a run from start to end, and raises if it finds an error. It drives the core like the real
controller: drain the inbox, `apply` each message, `Dispatch`, journal in one commit, then perform the effects, which
may take a while.

It injects all faults that can occur. Messages arrive late, twice and out of order. Workers die, attempts fail, wait or
run twice. Agents make invalid proposals and vote too late. The controller is killed at any point of a step, and
continues from its journal. The same seed gives the same journal, byte for byte, in every process, so a seed is enough
to reproduce a failure.

With `studies=`, people also open studies, in which agents experiment, within the terms and outside of them.
With `tools=True`, nodes and items call models and tools, and wait for people: `desk.ledger` has the law for that.

Use it to test your own policy, `World(seed, policy=mine).run()`, or a change of the core. It does not model speed.
"""

from __future__ import annotations

from collections.abc import Callable
from functools import partial
from heapq import heappop, heappush
from math import ceil
from random import Random
from typing import Any

from hexdag_lab.core.base.errors import Refused
from hexdag_lab.core.base.serial import dumps, loads
from hexdag_lab.core.dag.dag import Dag
from hexdag_lab.core.machine import decide
from hexdag_lab.core.machine import effects as ef
from hexdag_lab.core.machine import messages as ms
from hexdag_lab.core.machine.events import AnyEvent, NodeKept, NodeSucceeded, StepEnded
from hexdag_lab.core.machine.evolve import replayed
from hexdag_lab.core.machine.invariants import violations
from hexdag_lab.core.machine.state import RunState
from hexdag_lab.core.runs.attempt import Task
from hexdag_lab.core.runs.question import Ask
from hexdag_lab.core.runs.reuse import Found, Made
from hexdag_lab.core.runs.value import ValueRef
from hexdag_lab.core.votes.policies.custom import named
from hexdag_lab.core.votes.policy import Policy

from . import crowd, study_actors
from .actors import Actors
from .audit import audit, differences
from .confined_pool import ConfinedPool
from .desk.people import POLICY, TOOL_POLICIES, DeskPeople
from .desk.pool import DeskPool, SimDesk
from .outcome import START, SeenTransitions, SimulatedRun, WorldBroken, in_words
from .simmap import audit_items, with_maps
from .simpool import SimLeases, SimPool, SimulationFailure
from .study_audit import StudyAudit

Apply = Callable[[RunState, Any], tuple[RunState, list[Any], list[ef.Effect]]]

RUN = "sim"  #: the id of the run
MAX_STEPS = 20_000  #: a simulation that has not ended by then has failed
MAX_SECONDS = 100_000.0  #: the same in simulated seconds
STEPS_FOR_TOOLS = 4  #: a node with tools needs about this many times the steps, and has to end between two crashes
#: what can change a run that rests
_WAKING = (*ms.COMMANDS, ms.ResultKept, ms.Lost, ms.ProposeFinding, ms.ReviseFinding, ms.CallsReported)


class _Command:
    """A command that a client repeats until there is an answer."""

    def __init__(self, make: Callable[[], Any], then: Callable[[Any], None] | None, run: str) -> None:
        self.make, self.then, self.run, self.answered = make, then, run, False


class _Batch:
    """The decisions of one step, for the run and its studies. They are journaled in one commit, or not at all."""

    def __init__(self, states: dict[str, RunState]) -> None:
        self.states = dict(states)
        self.events: list[tuple[str, AnyEvent]] = []
        self.effects: list[tuple[str, ef.Effect]] = []
        self.replies: list[tuple[_Command | None, Any]] = []
        self.sent: list[ef.Send] = []
        self.touched = {RUN: None}


def _signed(value: ValueRef) -> ValueRef:
    return value._replace(mac="signed")


class World:
    """One simulated run. The defaults of all other arguments depend only on the seed.

    Args:
        seed: The seed of the random numbers.
        dag: The graph.
        policy: The policy. It needs a deadline, because people may never answer.
        crashes: The probability that the controller crashes in a step.
        apply: The core under test.
        effects_first: Whether to perform effects before the journal is written, a fault that the simulation must
            detect.
        judged: How often a proposal is judged.
        moves: How often a move of a node is proposed. If above 0, half of the nodes have safe points.
        maps: Whether about half of the graph's nodes are maps.
        spreads: Whether these run on several workers.
        pace: A factor for the duration of nodes, which is a few seconds.
        second_thoughts: How often other results are proposed: a node runs again, gets a value, or the run is reverted.
        studies: How many studies people try to open. They need the nodes of `study_actors.pipeline`, which is then the
            default graph.
        holds: Whether an agent holds the nodes below those that end, until it has looked at them.
        tools: Whether nodes and items call models and tools, and ask questions.
    """

    def __init__(
        self,
        seed: int,
        *,
        dag: Dag | None = None,
        policy: Policy | None = None,
        crashes: float | None = None,
        apply: Apply = decide.apply,
        effects_first: bool = False,
        judged: int = 0,
        moves: int = 0,
        maps: bool = False,
        spreads: bool = False,
        pace: float = 1.0,
        second_thoughts: int | None = None,
        studies: int = 0,
        holds: bool = False,
        tools: bool = False,
    ) -> None:
        self.seed, self.rng, self.now = seed, Random(seed), START
        self.more = Random(f"{seed}/more")
        self.busy = maps or tools or seed % 5 == 3  # it also has a budget, delayed proposals, and replies to them
        rng = self.rng
        self.apply = partial(decide.apply, sign=_signed) if apply is decide.apply else apply
        self.effects_first, self.judged, self.moves = effects_first, judged, moves
        self.pace, self.studies = pace, studies
        dag = study_actors.pipeline() if studies and dag is None else dag
        self.second_thoughts = seed % 4 if second_thoughts is None else second_thoughts
        self.crashes = rng.choice((0.0, 0.02, 0.05, 0.1)) if crashes is None else crashes
        if tools and crashes is None:
            self.crashes /= STEPS_FOR_TOOLS
        self.desk = SimDesk(seed) if tools else None
        self.desk_people = None if self.desk is None else DeskPeople(self, self.desk.ledger)
        self.tool_policy: Policy | None = rng.choice(TOOL_POLICIES) if tools else None
        self.dag = crowd.graph(rng, rng.randrange(3, 6 if tools else 14)) if dag is None else dag
        if maps:
            self.dag = with_maps(self.dag, Random(f"{seed}/maps"), spreads=spreads)
        if tools and policy is None:
            policy = POLICY
        self.policy = named(
            crowd.policy(rng) if policy is None else policy, lambda own: f"sim {type(own).__qualname__}"
        )
        self.names = sorted(self.dag)
        self.seats = crowd.seats(rng, holds=holds)
        self.states, self.journal, self.events = {RUN: RunState()}, list[bytes](), list[AnyEvent]()
        self.journals = {RUN: self.journal}
        self.confined: dict[str, ConfinedPool] = {}
        self.inbox: list[tuple[str, ms.Message, _Command | None]] = []
        self.agenda: list[tuple[float, int, Callable[[], None]]] = []
        self.planned = 0
        self.notes: dict[Any, dict[str, Any]] = {}
        self.index: dict[str, Made] = {}
        self.sent: dict[tuple[str, int], int] = {}
        self.seen = SeenTransitions()
        self.life = 0
        self.waking = False
        self.pool = self._new_pool()
        self.leases, self.looking = SimLeases(self.more), False
        self.slow, self.effects_until = Random(f"{seed}/effects"), 0.0
        self.actors, self.study_actors = Actors(self), study_actors.StudyActors(self)

    @property
    def state(self) -> RunState:
        """The state of the run."""
        return self.states[RUN]

    def run(self) -> SimulatedRun:
        """Simulate to the end. Raises `WorldBroken` if there is an error."""
        try:
            self.actors.begin()
            self.study_actors.begin(self.studies)
            if self.desk_people is not None:
                self.desk_people.begin()
            while self.agenda:
                self._next()
            self._check_end()
        except Exception as error:  # add the seed to any error
            what = str(error) if isinstance(error, SimulationFailure) else f"{type(error).__name__}: {error}"
            raise WorldBroken(self.seed, [what], in_words(self.events)) from error
        seen, seconds = self.seen, self.now - START
        moves = (frozenset(seen.nodes), frozenset(seen.proposals), frozenset(seen.runs))
        return SimulatedRun(self.seed, tuple(self.journal), self.state, seconds, seen.counts, *moves)

    # -- time and the network

    def later(self, seconds: float, action: Callable[[], None]) -> None:
        """Schedule an action."""
        self.planned += 1
        heappush(self.agenda, (ceil((self.now + seconds) * 1000) / 1000, self.planned, action))

    def post(self, message: ms.Message, command: _Command | None = None, *, run: str = RUN) -> None:
        """Send the controller a message: usually soon, sometimes late, sometimes twice."""
        if self.desk_people is not None:
            self.desk_people.overhear(message)
        copies = 2 if self.rng.random() < 0.08 else 1
        for _ in range(copies):
            late = self.rng.random() < 0.05
            delay = self.rng.uniform(3, 90) if late else self.rng.expovariate(5)
            self.later(delay, lambda: self._deliver(run, message, command))

    def tell(self, message: ms.Message) -> None:
        """Send the controller a message that is never late, lost or out of order."""
        self._deliver(RUN, message, None)

    def ask(self, make: Callable[[], Any], then: Callable[[Any], None] | None = None, *, run: str = RUN) -> None:
        """Send a command, and repeat it every 30 s until there is an answer, which `then` gets."""
        self._send(_Command(make, then, run))

    def _send(self, command: _Command) -> None:
        if not command.answered:
            self.post(command.make(), command, run=command.run)
            self.later(30, lambda: self._send(command))

    def _deliver(self, run: str, message: ms.Message, command: _Command | None) -> None:
        self.inbox.append((run, message, command))
        self._wake(self.rng.choice((0, 0, 0.05, 0.3)))

    def _wake(self, seconds: float) -> None:
        if not self.waking:
            self.waking = True
            self.later(seconds, self._step)

    def _next(self) -> None:
        at, _, action = heappop(self.agenda)
        self.now = max(self.now, at)
        self.seen.counts["actions"] += 1
        if self.seen.counts["actions"] > MAX_STEPS or self.now > MAX_SECONDS:
            raise SimulationFailure("the run does not come to its end")
        action()

    # -- the controller

    def _step(self) -> None:
        """One step of the controller, which may crash in it."""
        self.waking = False
        self.seen.counts["steps"] += 1
        rng = self.rng
        dies = rng.choice(("before", "between", "during")) if rng.random() < self.crashes else ""
        batch = self._decided()
        effects = batch.effects
        if self.effects_first:
            self._perform(effects)
        if dies == "before" or (dies == "between" and self.effects_first):
            return self._crash()
        self._commit(batch)
        if dies == "during":
            effects = effects[: rng.randrange(len(effects) + 1)]
        if not self.effects_first and dies != "between":
            self._begin(effects)
        if dies:
            return self._crash()
        self._after(batch.replies)
        return None

    def _decided(self) -> _Batch:
        """Decide the messages of the inbox, and those that the run and its studies send each other."""
        items, self.inbox, batch = self.inbox, [], _Batch(self.states)
        for run, state in self.states.items():
            if (due := state.next_due()) is not None and due <= self.now:
                items.append((run, ms.Tick(self.now), None))
        for run, message, command in items:
            self._decide(batch, run, message, command)
        while batch.sent or batch.touched:
            while batch.sent:
                self._decide(batch, *batch.sent.pop(0))
            for run in list(batch.touched):
                self._decide(batch, run, ms.Dispatch(self.now))
            batch.touched.clear()
        return batch

    def _decide(self, batch: _Batch, run: str, message: ms.Message, command: _Command | None = None) -> None:
        self.seen.counts["messages"] += 1
        state = batch.states.get(run, RunState())
        after, made, asked = self.apply(state, message)
        if run == RUN:
            self.seen.note(state, made)
        else:
            self.seen.counts.update(event.kind for event in made)
        answers = [effect.value for effect in asked if isinstance(effect, ef.Reply)]
        if len(answers) != isinstance(message, (*ms.COMMANDS, ms.ArchiveCases)):
            raise SimulationFailure(f"{type(message).__name__} got {len(answers)} answers")
        if after is not state and (wrong := violations(after)):
            raise SimulationFailure("; ".join(wrong))
        is_late_outcome = all(isinstance(event, StepEnded) for event in made)
        # A call's reviewer earns or loses trust even if a person was quicker, so its failure is recorded too.
        is_late_review = isinstance(message, ms.VoterAbsent) and after.resting
        if state.resting and not (is_late_outcome or is_late_review or isinstance(message, _WAKING)):
            raise SimulationFailure(f"the run rested, and nobody asked for anything, yet there is {made[0].kind}")
        batch.states[run], batch.touched[run] = after, None
        batch.replies += [(command, answer) for answer in answers]
        batch.events += [(run, event) for event in made]
        batch.sent += [effect for effect in asked if isinstance(effect, ef.Send)]
        batch.effects += [(run, effect) for effect in asked if not isinstance(effect, ef.Reply | ef.Send)]
        if run == RUN and state.resting and not after.resting:
            # A resting run ignores the pool's offers, so the real controller repeats the latest one when the run wakes.
            self._decide(batch, run, self.pool.offer())

    def _commit(self, batch: _Batch) -> None:
        self.states = batch.states
        for run, event in batch.events:
            if run not in self.journals:
                self.journals[run] = []
                rng, report = Random(f"{self.seed}/{run}"), partial(self.post, run=run)
                self.confined[run] = ConfinedPool(self, rng, report, self.states[run].dag)
                self.inbox.append((run, self.confined[run].offer(), None))
            self.journals[run].append(dumps(event))
        events = [event for run, event in batch.events if run == RUN]
        self.events += events
        if self.desk_people is not None:
            self.desk_people.look(events)
        self._write_index([effect for _, effect in batch.effects])

    def _begin(self, effects: list[tuple[str, ef.Effect]]) -> None:
        """Perform effects beside the controller: in order, but sometimes a while after they were decided."""
        life, slow = self.life, self.seed % 5 == 2 and self.slow.random() < 0.1  # in every fifth seed
        self.effects_until = max(self.now, self.effects_until) + (self.slow.uniform(0.1, 10) if slow else 0)
        if self.effects_until <= self.now:
            self._perform(effects)
        elif effects:
            self.later(self.effects_until - self.now, lambda: self._perform(effects) if life == self.life else None)

    def _perform(self, effects: list[tuple[str, ef.Effect]]) -> None:
        for run, effect in effects:
            match effect:
                case _ if run != RUN:
                    self._perform_for_study(self.confined[run], effect)
                case ef.Submit():
                    self.pool.submit(effect.tasks)
                case ef.Recall():
                    self.pool.recall(effect.attempts)
                case ef.Hold():
                    self.pool.hold(effect.attempts)
                case ef.Answer():
                    self.pool.answer(effect)
                case ef.Forget():
                    self.pool.forget(effect.attempts)
                case ef.Publish():
                    self.pool.publish(effect.version, effect.change)
                case ef.LookUp():
                    found = [Found(node, key, self.index.get(key)) for node, key in effect.sought]
                    self.post(ms.LookedUp(self.now, tuple(found)))
                case ef.AskVote():
                    self.actors.asked(effect.proposal, effect.agent)
                case ef.AskAnswer():
                    self.actors.asked_answer(effect.question, effect.agent)

    def _perform_for_study(self, pool: ConfinedPool, effect: ef.Effect) -> None:
        match effect:
            case ef.Submit():
                pool.submit(effect.tasks)
            case ef.Recall():
                pool.recall(fence for _, fence in effect.attempts)
            case ef.Discard():
                pool.discarded.update(effect.blobs)
            case ef.Forget():
                pass
            case _:
                raise SimulationFailure(f"a study asks for {type(effect).__name__}")

    def _write_index(self, effects: list[ef.Effect]) -> None:
        """Add the results that were just committed to the cache."""
        for effect in effects:
            if isinstance(effect, ef.Index):
                event = self.events[effect.seq - 1]
                assert isinstance(event, NodeSucceeded | NodeKept)
                made = Made("sim", effect.node, effect.version, effect.seconds, event.result, effect.preview)
                self.index[effect.key] = made

    def _after(self, replies: list[tuple[Any, Any]]) -> None:
        for command, answer in replies:
            if isinstance(answer, Refused):
                self.seen.counts[f"refused: {answer.rule}"] += 1
            if command is not None and not command.answered:
                command.answered = True
                if command.then is not None:
                    command.then(answer)
        self.actors.look()
        self.study_actors.look()
        self._look_at_leases()
        dues = [due for state in self.states.values() if (due := state.next_due()) is not None]
        if dues:
            self.later(max(0.0, min(dues) - self.now) + 0.001, lambda: self._wake(0))
        if self.inbox:
            self._wake(0.05)

    def _crash(self) -> None:
        """The controller crashes. Another one continues from the journal, with a new pool."""
        self.seen.counts["crashes"] += 1
        self.effects_until = self.now
        self.pool.close()
        self.inbox = [item for item in self.inbox if self.rng.random() < 0.5]
        states = {run: replayed(map(loads, journal)) for run, journal in self.journals.items()}
        if wrong := [text for run in self.states for text in differences(states[run], self.states[run])]:
            raise SimulationFailure("the journal gives another state: " + "; ".join(wrong))
        self.states, state = states, states[RUN]
        self.pool, self.leases = self._new_pool(), SimLeases(self.more)
        self.actors.crashed()
        self._perform([(RUN, effect) for effect in decide.recover(state)])
        absent = ("hal",) if self.rng.random() < 0.2 else ()
        if state.started:
            self.inbox.insert(0, (RUN, ms.Attach(self.now, "lab", absent), None))
            if absent:
                self.later(20, lambda: self.actors.join(self.seats[-1]))
        self.inbox.append((RUN, self.pool.offer(), None))
        for run, pool in self.confined.items():
            pool.crashed()
            self.inbox[:0] = [(run, ms.Attach(self.now, "lab"), None), (run, pool.offer(), None)]
        self._wake(self.rng.uniform(0.1, 3))

    def _new_pool(self) -> SimPool:
        self.life += 1
        name, workers, lookahead = f"w{self.life}.", self.rng.randrange(1, 5), self.rng.choice((0, 8, 16))
        if self.desk is None:
            return SimPool(self, name, workers, lookahead)
        return DeskPool(self, name, workers, lookahead, self.desk)

    # -- others

    def node_proposes(self, task: Task, version: Dag) -> str:
        """Let a running node propose something. Returns the id of the proposal."""
        return self.actors.node_proposes(task, version)

    def node_asks(self, task: Task) -> Ask | None:
        """Let a running node ask something, sometimes; None: it proposes."""
        return self.actors.node_asks(task)

    def _look_at_leases(self) -> None:
        """Update the leases. While nodes wait for one, this is repeated."""
        for message in self.leases.look(self.state, self.now):
            (self.tell if isinstance(message, ms.LeaseLost) else self.post)(message)
        if self.state.claims and not self.state.resting and not self.looking:
            self.looking = True
            self.later(self.more.uniform(1, 5), self._look_again)

    def _look_again(self) -> None:
        self.looking = False
        self._look_at_leases()

    # -- the end

    def _check_end(self) -> None:
        state = self.state
        if not state.resting:
            raise SimulationFailure(f"nothing happens any more, and the run is {state.status}")
        if left := self.pool.leftovers():
            raise SimulationFailure(f"the run is over, and these wait in the pool: {', '.join(left)}")
        wrong = [*differences(replayed(map(loads, self.journal)), state), *audit(self.events, self.notes, self.sent)]
        wrong += audit_items(self.events, self.notes)
        for run, pool in self.confined.items():
            events = [loads(row) for row in self.journals[run]]
            wrong += differences(replayed(events), self.states[run])
            wrong += StudyAudit(state, self.states[run], pool, self.notes).errors(events, self.events)
        if wrong:
            raise SimulationFailure("; ".join(wrong))
