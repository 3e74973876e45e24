"""`QueueWorld`: the simulated world with a queue, whose people add, retry and cancel cases, and change its graph."""

from dataclasses import replace
from functools import partial
from itertools import pairwise
from random import Random

from hexdag_lab.core.base.errors import Refused
from hexdag_lab.core.base.frozen import FrozenDict
from hexdag_lab.core.base.serial import loads
from hexdag_lab.core.dag.changeset import Changeset
from hexdag_lab.core.dag.dag import Dag
from hexdag_lab.core.dag.node import NodeSpec
from hexdag_lab.core.machine import events as ev
from hexdag_lab.core.machine import messages as ms
from hexdag_lab.core.machine.evolve import replayed
from hexdag_lab.core.machine.queues.archive import settled_cases
from hexdag_lab.core.runs.budget import Budget
from hexdag_lab.core.runs.cases import NewCase, QueueTerms
from hexdag_lab.core.votes.ballot import Choice
from hexdag_lab.serialization.values import encode
from hexdag_lab.testing.actors import Actors
from hexdag_lab.testing.audit import differences
from hexdag_lab.testing.crowd import OWNER
from hexdag_lab.testing.desk.people import DeskPeople
from hexdag_lab.testing.world import RUN, World
from tests.simulation.queue_world.law import QueueLaw, require
from tests.simulation.queue_world.pool import QueuePool

KEYS = [f"T{number}" for number in range(6)]
STAGES = ("triage", "solve", "reply")
CHANGES = 4
BUSY_SECONDS = 100  #: in which people change things


def stage(ticket, rules=None): ...


def rules(): ...


def graph(codes, retries):
    """Return a chain of stages, which share one node. `codes` has the digest of each node's code."""
    specs = [NodeSpec("rules", rules, retries=20, backoff=0)]
    for source, name in pairwise(["tickets", *(name for name in STAGES if name in codes)]):
        specs.append(NodeSpec(name, stage, each=source, retries=retries))
    return Dag.of(*(spec.but(code=replace(spec.code, digest=codes[spec.name])) for spec in specs))


class QueueActors(Actors):
    def begin(self):
        home, rng = self.home, self._rng
        start = ms.StartRun(home.now, RUN, home.dag, FrozenDict(), home.policy, home.seats, OWNER, OWNER)
        budget = Budget(cost=20) if home.seed % 3 == 0 else None
        start = replace(start, budget=budget, tool_policy=home.tool_policy, queue=self._draw_terms())
        home.ask(lambda: start, lambda _: home.tell(home.pool.offer()))
        for act in [self._add] * 3 + [self._retry, self._cancel_case, self._pause, self._set_terms]:
            home.later(rng.uniform(1, BUSY_SECONDS), act)

    def _draw_terms(self):
        return QueueTerms("tickets", concurrency=self._rng.choice((None, None, 1, 2, 4)))

    def _order(self, kind, *arguments, then=None):
        self.home.ask(lambda: kind(self.home.now, OWNER, *arguments), then)

    def _add(self):
        value, keys = self._rng.choice("ab"), self._rng.sample(KEYS, 3)
        cases = tuple(NewCase(key, encode(value), value) for key in keys)
        self._order(ms.AddCases, cases, then=partial(self._note_accepted, keys))

    def _note_accepted(self, keys, answer):
        if not isinstance(answer, Refused):
            self.home.law.accepted.update(keys)

    def _retry(self):
        self._order(ms.RetryCases)

    def _cancel_case(self):
        queue = self.home.state.queue
        unfinished = [key for key, case in queue.cases.items() if case.state != "done"] if queue else []
        self._order(ms.CancelCases, (self._rng.choice(sorted(unfinished) or KEYS),))

    def _pause(self):
        self._order(ms.Pause)

    def _set_terms(self):
        self._order(ms.SetQueueTerms, self._draw_terms())

    def _try_out(self, proposal):
        """A simulated trial does not note its code, which the law needs."""

    def _propose(self, id_, by):
        """A random graph is rarely one that a queue can run."""

    def _raise_budget(self):
        """The queue asks for money by itself."""
        for proposal in self.home.state.open_proposals():
            if proposal.raises is not None:
                self.home.post(ms.CastBallot(self.home.now, proposal.id, OWNER, Choice.APPROVE, via="notebook"))


class QueuePeople(DeskPeople):
    def begin(self):
        for number in range(CHANGES):
            self._home.later(self._rng.uniform(1, BUSY_SECONDS), partial(self._change, f"desk{number}"))

    def look(self, events):
        """Faults and second thoughts come at the worst moments: while a step runs, and right after a failure."""
        super().look(events)
        home, rng = self._home, self._rng
        for event in events:
            if isinstance(event, ev.StepReached) and rng.random() < 0.08:
                cancel = partial(home.post, ms.CancelCases(home.now, OWNER, (event.step.place.item,)))
                for fault in rng.sample([cancel, home.pool.kill_worker, home.pool.kill_worker], 2):
                    home.later(rng.random(), fault)
            elif isinstance(event, ev.CaseEnded) and event.state == "failed" and rng.random() < 0.7:
                self._change(f"fix{event.seq}")
                home.later(rng.uniform(0, 3), partial(home.post, ms.RetryCases(home.now, OWNER, (event.key,))))

    def _change(self, id_):
        """Edit a node, remove a stage, or bring one back."""
        home, rng = self._home, self._rng
        if not home.state.started:
            return
        codes = {name: spec.code.digest for name, spec in home.state.dag.nodes.items()}
        name = rng.choice(("rules", *STAGES))
        codes[name] = rng.randbytes(len(codes["rules"]))
        if name in ("triage", "reply") and rng.random() < 0.4:
            del codes[name]
        dag = graph(codes, home.seed % 2)
        change = Changeset.between(home.state.dag, dag)
        if name == "rules":
            change = Changeset.on(home.state.dag).replace_node(
                name, dag.nodes[name], running="restart", finished="rerun"
            )
        home.ask(lambda: ms.Propose(home.now, id_, change, OWNER, "it is better"), lambda _: self._decide(id_))


class QueueWorld(World):
    def __init__(self, seed, **options):
        size = len(NodeSpec("rules", rules).code.digest)
        codes = {name: Random(f"{seed}/{name}").randbytes(size) for name in ("rules", *STAGES[:2])}
        super().__init__(seed, dag=graph(codes, seed % 2), tools=True, **options)
        self.law = QueueLaw(self.notes)
        self.actors, self.desk_people = QueueActors(self), QueuePeople(self, self.desk.ledger)

    def _new_pool(self):
        self.life += 1
        return QueuePool(self, f"w{self.life}.", self.rng.randrange(1, 4), 0, self.desk)

    def _commit(self, batch):
        super()._commit(batch)
        for _, event in batch.events:
            self.law.follow(event, self.state)
            if isinstance(event, ev.CaseEnded):
                self.later(self.more.expovariate(1), self._archive)
        if batch.events:
            self.law.check_requests(self.state)

    def _wake(self, seconds):
        """Like a real leader, it pauses between ticks. A deadline that decides nothing stays due."""
        super()._wake(seconds if self.inbox else max(seconds, 0.2))

    def _archive(self):
        """Far sooner than a real leader, so that late reports and votes meet archived cases."""
        if keys := sorted(case.key for case in settled_cases(self.state, self.state.queue.cases.values())):
            self.post(ms.ArchiveCases(self.now, tuple(keys), encode(keys), self.state.seq))

    def _check_end(self):
        self.law.check_end(self.state)
        wrong = differences(replayed(map(loads, self.journal)), self.state)
        require(not wrong, f"the journal gives another state: {wrong}")
