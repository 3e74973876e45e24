"""The actions on a simulated run by clients, people, agents and hooks, including invalid and forbidden ones."""

from __future__ import annotations

import json
from collections.abc import Callable
from dataclasses import replace
from fractions import Fraction
from functools import partial
from random import Random
from typing import Any, Protocol

from hexdag_lab.core.base.frozen import FrozenDict
from hexdag_lab.core.dag.changeset import Changeset
from hexdag_lab.core.dag.dag import Dag
from hexdag_lab.core.machine import messages as ms
from hexdag_lab.core.machine.proposals.holding import ASK_AGAIN, CANCEL, GO_ON
from hexdag_lab.core.machine.state import AgentHold, RunState
from hexdag_lab.core.proposals.steer import End, Move
from hexdag_lab.core.runs.attempt import Task
from hexdag_lab.core.runs.budget import Budget
from hexdag_lab.core.runs.question import Ask
from hexdag_lab.core.runs.run import RunStatus
from hexdag_lab.core.votes.agent import Seat
from hexdag_lab.core.votes.ballot import Choice
from hexdag_lab.core.votes.policy import Policy

from . import crowd
from .outcome import SeenTransitions
from .simpool import SimPool


class Home(Protocol):
    """The part of the simulated world that actors use."""

    seed: int
    rng: Random
    more: Random
    now: float
    dag: Dag
    policy: Policy
    tool_policy: Policy | None
    seats: tuple[Seat, ...]
    names: list[str]
    busy: bool
    judged: int
    moves: int
    second_thoughts: int
    seen: SeenTransitions
    pool: SimPool
    life: int

    @property
    def state(self) -> RunState: ...
    def post(self, message: ms.Message) -> None: ...
    def tell(self, message: ms.Message) -> None: ...
    def ask(self, make: Callable[[], Any], then: Callable[[Any], None] | None = None) -> None: ...
    def later(self, seconds: float, action: Callable[[], None]) -> None: ...


class Actors:
    """All actors. They use the world's random numbers, so that the seed determines their actions."""

    def __init__(self, home: Home) -> None:
        self.home, self._rng, self._more = home, home.rng, home.more
        self._thoughts = Random(f"{home.seed}/thoughts")
        self._asking = Random(f"{home.seed}/questions")
        self._holding = Random(f"{home.seed}/holds")
        self._asked: set[int] = set()
        self._known: set[str] = set()
        self._hooking: set[str] = set()
        self._resuming = False

    def begin(self) -> None:
        """Start the run, and schedule the actions that do not depend on its progress."""
        rng, home, owner = self._rng, self.home, crowd.OWNER
        schedule = rng.choice(("ready", "ready", "waves"))
        start = ms.StartRun(
            home.now, "sim", home.dag, FrozenDict(), home.policy, home.seats, owner, owner, schedule,
            crowd.budget(self._more, home.dag) if home.busy else None, tool_policy=home.tool_policy,
        )  # fmt: skip
        self.home.ask(lambda: start, lambda _: self.home.tell(self.home.pool.offer()))
        voices = (crowd.OWNER, "bea", "cal", "dan", "eve", "eve", "hal", "fay", "zoe")
        for number in range(rng.randrange(12)):
            by = rng.choice(voices)
            self.home.later(rng.uniform(0.5, 40), partial(self._propose, f"p{number}", by))
        for _ in range(rng.randrange(4)):
            self.home.later(rng.uniform(2, 50), lambda: self.home.pool.kill_worker())
        if rng.random() < 0.3:
            self.home.later(rng.uniform(1, 15), lambda: self.join(Seat("lia", votes="here")))
        if rng.random() < 0.2:
            self.home.later(rng.uniform(1, 20), lambda: self._steer(ms.Pause, crowd.OWNER))
        if rng.random() < 0.1:
            self.home.later(rng.uniform(5, 60), lambda: self._cancel(crowd.OWNER))
        if rng.random() < 0.2:
            self.home.later(rng.uniform(1, 30), lambda: self._cancel(rng.choice(("fay", "zoe", "eve"))))
        for _ in range(self.home.judged):
            self.home.later(rng.uniform(5, 60), self._judge)
        for _ in range(self.home.moves):
            self.home.later(self._more.uniform(1, 40), self._migrate)
        for _ in range(self.home.second_thoughts):
            self.home.later(self._thoughts.uniform(5, 200), self._think_again)

    def _think_again(self) -> None:
        """Somebody wants other results, or is done with the run, whether that makes sense or not."""
        rng, state = self._thoughts, self.home.state
        if not state.versions:
            return
        id_, by = f"again{self.home.seen.counts['actions']}", rng.choice((crowd.OWNER, crowd.OWNER, "bea", "eve"))
        if rng.random() < 0.03:
            self.home.ask(lambda: ms.Finish(self.home.now, by))
        elif (change := crowd.other_results(rng, state)) is not None:
            if any(outcome is not None and outcome.by and not outcome.version for outcome in change.results.values()):
                by = crowd.OWNER  # nobody else may set a result in that name
            self.home.ask(lambda: ms.Propose(self.home.now, id_, change, by, "on second thoughts"))

    def _steer(self, kind: type, by: str) -> None:
        self.home.ask(lambda: kind(self.home.now, by))

    def _cancel(self, by: str) -> None:
        """Propose to end the run, with or without the right to do so."""
        id_, versions = f"end{self.home.seen.counts['actions']}", self.home.state.versions
        if versions:
            empty = Changeset(versions[-1].digest)
            self.home.ask(lambda: ms.Propose(self.home.now, id_, empty, by, "it is no use", steers=End()))

    def _migrate(self) -> None:
        """Propose to move a node to some worker, whether that is possible or not."""
        rng, versions = self._more, self.home.state.versions
        if versions:
            id_, empty = f"move{self.home.seen.counts['actions']}", Changeset(versions[-1].digest)
            to = rng.choice(("", *(worker.name for worker in self.home.pool.workers)))
            busy = [name for name, rec in self.home.state.nodes.items() if rec.submitted]
            move = Move(rng.choice(busy or self.home.names), to, rng.choice((0.5, 5.0)), rng.random() < 0.3)
            by = rng.choice((crowd.OWNER, crowd.OWNER, "bea", "eve", "fay"))
            self.home.ask(lambda: ms.Propose(self.home.now, id_, empty, by, "it is needed elsewhere", steers=move))

    def _judge(self) -> None:
        """Judge some proposal, decided or not, with or without the right to do so."""
        proposal = self._rng.choice(sorted(self.home.state.proposals) or ["p0"])
        by, good = self._rng.choice((crowd.OWNER, crowd.OWNER, "dan", "bea", "zoe")), self._rng.random() < 0.5
        self.home.ask(lambda: ms.Judge(self.home.now, proposal, by, good))

    def _resume(self) -> None:
        self._resuming = False
        if self.home.state.status is RunStatus.PAUSED:
            self._steer(ms.Resume, "bea")

    def _raise_budget(self) -> None:
        """Propose to raise the budget of a run that has paused because of it, perhaps by too little."""
        state = self.home.state
        if state.budget is None or state.resting:
            return
        if sum(p.raises is not None for p in state.proposals.values()) > 9:
            self._cancel(crowd.OWNER)  # so that the simulation ends
            return
        id_ = f"raise{self.home.seen.counts['actions']}"
        limits = (state.budget.seconds, state.budget.cost, state.budget.nodes)
        more = [None if limit is None else self._more.randrange(1, 60) for limit in limits]
        raises = Budget(more[0], None if more[1] is None else Fraction(more[1]), more[2])
        by, empty = self._more.choice((crowd.OWNER, "bea", "eve")), Changeset(state.dag.digest)
        self.home.ask(lambda: ms.Propose(self.home.now, id_, empty, by, "it is worth it", raises=raises))

    def join(self, seat: Seat) -> None:
        """Add an agent to the run."""
        self.home.ask(lambda: ms.Join(self.home.now, seat))

    def _propose(self, id_: str, by: str) -> None:
        rng, versions = self._rng, self.home.state.versions
        if not versions:
            return
        base = rng.choice(versions[-3:]).dag if rng.random() < 0.4 else versions[-1].dag
        if rng.random() < 0.05:
            base = base.add_node(crowd.spec(rng, "elsewhere")) if "elsewhere" not in base else base
        change = crowd.change(rng, base, self.home.names)
        if change is None:
            return
        self._submit_proposal(id_, change, by)
        if rng.random() < 0.1:
            withdrawer = rng.choice((by, crowd.OWNER, "bea"))
            self.home.later(
                rng.uniform(0.1, 20), lambda: self.home.ask(lambda: ms.Withdraw(self.home.now, id_, withdrawer))
            )

    def _submit_proposal(self, id_: str, change: Changeset, by: str) -> None:
        rng, state, priority = self._more, self.home.state, self._rng.randrange(-5, 200)
        moment = crowd.moment(rng, self.home.names) if self.home.busy else "now"
        mine = sorted(p.id for p in state.proposals.values() if p.by == by and not p.terminal)
        old = rng.choice(mine) if mine and self.home.busy and rng.random() < 0.3 else ""
        old = old if old != id_ else ""
        cause = rng.choice(self.home.names) if rng.random() < 0.3 else ""
        self.home.ask(
            lambda: ms.Propose(
                self.home.now, id_, change, by, "because", priority, moment, in_reply_to=old, cause=cause
            )
        )  # fmt: skip

    def node_proposes(self, task: Task, version: Dag) -> str:
        """Propose a change for a running node, which then waits for it. A repeated call gives the same id."""
        id_ = f"{task.node}.{len(task.decisions or ())}"
        change = crowd.change(self._rng, version, self.home.names)
        if change is not None:
            self.home.post(ms.Propose(self.home.now, id_, change, "eve", "I found something"))
        return id_

    def node_asks(self, task: Task) -> Ask | None:
        """What a running node asks people or agents, in place of a proposal; None in most cases."""
        return crowd.question(self._asking) if self._asking.random() < 0.4 else None

    def asked_answer(self, question: str, agent: str) -> None:
        """Ask an agent for an answer: it answers, has none, or is never heard of."""
        kind, now = self._asking.random(), self.home.now
        if kind < 0.3:
            absent = ms.AnswererAbsent(now, question, agent, "it crashed")
            self.home.later(self._asking.uniform(0.2, 20), lambda: self.home.post(absent))
        elif kind < 0.6:
            self.home.later(self._asking.uniform(0.2, 20), partial(self._answer, question, agent))

    def _try_out(self, proposal: str) -> None:
        """Try a proposal out, with or without the right to do so."""
        by = self._asking.choice((crowd.OWNER, crowd.OWNER, "dan", "bea"))
        self.home.ask(lambda: ms.TryOut(self.home.now, proposal, by, "notebook"))

    def _answer(self, question: str, by: str) -> None:
        """Answer a question, with or without the right to do so, and sometimes with what does not fit."""
        value = self._asking.choice(('"yes"', '"yes"', '"no"', '"perhaps"', "3"))
        self.home.ask(lambda: ms.AnswerQuestion(self.home.now, question, by, value, "notebook"))

    def _decide_hold(self, question: str) -> None:
        """Say as the owner what becomes of the nodes that a failed agent holds."""
        (option,) = self._holding.choices((ASK_AGAIN, GO_ON, CANCEL), (10, 10, 1))
        self.home.ask(lambda: ms.AnswerQuestion(self.home.now, question, crowd.OWNER, json.dumps(option), "notebook"))

    def asked(self, proposal: str, agent: str) -> None:
        """Ask an agent for its vote: it votes, fails, or does not answer."""
        kind = self._rng.random()
        delay = self._rng.choice((self._rng.uniform(0.2, 3), self._rng.uniform(3, 25)))
        if kind < 0.85:
            self.home.later(delay, lambda: self._vote(proposal, agent))
        elif kind < 0.95:
            self.home.later(delay, lambda: self.home.post(ms.VoterAbsent(self.home.now, proposal, agent, "it crashed")))

    def _vote(self, proposal: str, by: str) -> None:
        choice = self._rng.choice(crowd.CHOICES)
        most = self._asking.choice((None, None, None, 0.0, 5.0)) if choice is Choice.APPROVE else None
        said = ms.CastBallot(0.0, proposal, by, choice, "I think so", "notebook", most_lost=most)
        self.home.ask(lambda: replace(said, at=self.home.now))

    def look(self) -> None:
        """Schedule the reactions of people and hooks to a new state."""
        rng, state = self._rng, self.home.state
        if state.status is RunStatus.PAUSED and not self._resuming:
            self._resuming = True
            if state.short is not None and self._more.random() < 0.7:
                self.home.later(self._more.uniform(1, 20), self._raise_budget)
            self.home.later(rng.uniform(5, 30), self._resume)
        for id_ in state.open:
            if id_ in self._known:
                continue
            self._known.add(id_)
            for _ in range(self._asking.choice((0, 1, 3))):
                self.home.later(self._asking.uniform(0.2, 20), partial(self._try_out, id_))
            for person in (crowd.OWNER, "dan"):
                for _ in range(rng.choice((0, 1, 1, 1, 2))):
                    self.home.later(rng.uniform(0.5, 60), partial(self._vote, id_, person))
            if rng.random() < 0.3:
                other = rng.choice(("fay", "zoe", "lia", state.proposals[id_].by))
                self.home.later(rng.uniform(0.5, 30), partial(self._vote, id_, other))
        for question in state.open_questions():
            if question.number not in self._asked:
                self._asked.add(question.number)
                if question.ask.watcher:
                    self.home.later(self._holding.uniform(0.5, 90), partial(self._decide_hold, question.id))
                for person in self._asking.choices((crowd.OWNER, "dan", "zoe", "fay"), (4, 3, 1, 1), k=2):
                    self.home.later(self._asking.uniform(0.5, 90), partial(self._answer, question.id, person))
        for agent, upto in state.hooks.items():
            if upto < state.hookable and agent not in self._hooking and not state.resting:
                self._hooking.add(agent)
                self.home.later(rng.uniform(0.1, 2), partial(self._hooked, agent, state.hookable, self.home.life))

    def _hooked(self, agent: str, upto: int, life: int) -> None:
        if life != self.home.life:
            return
        self._hooking.discard(agent)
        if self._rng.random() < 0.01:
            self._propose(f"h{upto}", agent)
        holds = [hold for hold in self.home.state.holds if hold.agent == agent and hold.event <= upto]
        if holds and self._answer_hold(holds[0], upto):
            return
        self.home.post(ms.HooksReturned(self.home.now, agent, upto))

    def _answer_hold(self, hold: AgentHold, upto: int) -> bool:
        """An agent that holds nodes may propose something, be slow, fail or be removed. Returns whether it does."""
        rng, home, agent = self._holding, self.home, hold.agent
        returned = partial(ms.HooksReturned, agent=agent, upto=upto)
        kind = rng.random()
        if kind < 0.3 and not hold.proposals and (change := crowd.change(rng, home.state.dag, home.names)):
            moment = crowd.moment(rng, home.names)
            message = partial(ms.Propose, id=f"held{hold.event}", changeset=change, by=agent, cause=hold.node)
            home.ask(lambda: message(at=home.now, apply_from=moment), lambda _: home.post(returned(at=home.now)))
        elif kind < 0.4:
            home.later(2 * hold.seconds, lambda: home.post(returned(at=home.now)))
        elif kind < 0.5:
            home.post(returned(at=home.now, failure="it crashed", broke=True))
        elif kind < 0.52:
            home.ask(lambda: ms.Leave(at=home.now, agent=agent, by=crowd.OWNER))
        else:
            return False
        return True

    def crashed(self) -> None:
        """After a crash of the controller, hooks have to see their events again."""
        self._hooking = set()
