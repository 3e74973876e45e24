"""`QueueWorld`: the simulated world with a queue, whose people add, retry and cancel cases, and test changes."""

from dataclasses import replace
from fractions import Fraction
from functools import cached_property, partial
from itertools import pairwise
from random import Random

from hexdag_lab.core.base.errors import Refused
from hexdag_lab.core.base.frozen import FrozenDict
from hexdag_lab.core.base.serial import loads
from hexdag_lab.core.dag.changeset import Changeset, Handling
from hexdag_lab.core.dag.dag import Dag
from hexdag_lab.core.dag.node import NodeSpec
from hexdag_lab.core.machine import events as ev
from hexdag_lab.core.machine import messages as ms
from hexdag_lab.core.machine.evolve import replayed
from hexdag_lab.core.machine.queues.archive import settled_cases
from hexdag_lab.core.proposals.rules import NewRules
from hexdag_lab.core.runs.budget import Budget
from hexdag_lab.core.runs.cases import NewCase, QueueTerms
from hexdag_lab.core.runs.ratings import Rating
from hexdag_lab.core.votes.ballot import Choice
from hexdag_lab.core.votes.policies.people import HumanApproval, OwnerDecides, Owners
from hexdag_lab.serialization.values import encode
from hexdag_lab.testing.actors import Actors
from hexdag_lab.testing.audit import differences
from hexdag_lab.testing.crowd import OWNER
from hexdag_lab.testing.desk.people import PEOPLE, TOOL_POLICIES, DeskPeople
from hexdag_lab.testing.world import RUN, World
from tests.simulation.queue_world.law import QueueLaw, require
from tests.simulation.queue_world.law_of_tests import LawOfTests
from tests.simulation.queue_world.pool import QueuePool

KEYS = [f"T{number}" for number in range(6)]
STAGES = ("triage", "solve", "reply")
CHANGES = 4
TESTED_CHANGES = 3
RULE_CHANGES = 3
BUSY_SECONDS = 100  #: in which people change things


def stage(ticket, rules=None): ...


def rules(): ...


def graph(codes, retries):
    """Return a chain of stages, which share one node. `codes` has the digest of each node's code."""
    specs = [NodeSpec("rules", rules, retries=20, backoff=0)]
    for source, name in pairwise(["tickets", *(name for name in STAGES if name in codes)]):
        specs.append(NodeSpec(name, stage, each=source, retries=retries))
    specs = [spec.but(code=replace(spec.code, digest=codes[spec.name])) for spec in specs]
    return Dag.of(*(spec.shipped(spec.code.digest.hex()) for spec in specs))  # so that a task says which code it has


def is_under_test(state, proposal):
    test = state.case_tests.of(proposal)
    return test is not None and test.is_running and proposal in state.open


class QueueActors(Actors):
    def begin(self):
        home, rng = self.home, self._rng
        start = ms.StartRun(home.now, RUN, home.dag, FrozenDict(), home.policy, home.seats, OWNER, OWNER)
        budget = Budget(cost=rng.choice((5, 20))) if home.seed % 3 == 0 else None
        start = replace(start, budget=budget, tool_policy=home.tool_policy, queue=self._draw_terms())
        home.ask(lambda: start, lambda _: home.tell(home.pool.offer()))
        for act in [self._add] * 3 + [self._retry, self._cancel_case, self._pause, self._set_terms]:
            home.later(rng.uniform(1, BUSY_SECONDS), act)
        if home.seed % 4 == 1:
            for number in range(RULE_CHANGES):
                home.later(self._rules_rng.uniform(1, BUSY_SECONDS), partial(self._change_rules, f"rules{number}"))

    @cached_property
    def _rules_rng(self):
        return Random(f"{self.home.seed}/rules")

    def _change_rules(self, id_):
        """The ledger counts the yes of a reviewer only in a world that begins with a `tool_policy`."""
        home = self.home
        if not home.state.started:
            return
        policies = [OwnerDecides(), HumanApproval(), Owners({"*": PEOPLE})]
        policies += filter(None, TOOL_POLICIES) if home.tool_policy else []
        rules = NewRules(self._rules_rng.choice((None, OwnerDecides())), self._rules_rng.choice(policies))
        change = Changeset.on(home.state.dag)
        home.ask(
            lambda: ms.Propose(home.now, id_, change, OWNER, "a holiday", steers=rules),
            lambda _: home.post(ms.CastBallot(home.now, id_, OWNER, Choice.APPROVE, via="notebook")),
        )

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
        """Test a proposal or ask again, with or without the right to do so, and sometimes with too little money."""
        rng, home = self._asking, self.home
        if proposal not in home.state.proposals or not home.state.proposals[proposal].changes_graph:
            return
        by, budget = rng.choice((OWNER, OWNER, OWNER, "dan", "bea")), rng.choice((None, None, 10, 100))
        asked = ms.TryOut(0.0, proposal, by, "notebook", cases=rng.randrange(5), budget=budget and Fraction(budget))
        home.ask(lambda: replace(asked, at=home.now))

    def _vote(self, proposal, by):
        """Voters wait for the end of a test, unless `QueuePeople` disturbs it."""
        if not is_under_test(self.home.state, proposal):
            super()._vote(proposal, by)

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
        for number in range(TESTED_CHANGES):
            self._home.later(self._rng.uniform(20, 3 * BUSY_SECONDS), partial(self._test_change, f"idea{number}"))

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
            elif isinstance(event, ev.CaseJobChanged) and event.change == "started" and rng.random() < 0.15:
                home.later(rng.random(), partial(self._disturb_test, event))

    def _test_change(self, id_):
        """Few cases are done early on. A bad rating brings in others, while the real ones still run."""
        self._rate("bad")
        self._change(id_, then=self._test)

    def _rate(self, value):
        home = self._home
        for key in self._rng.sample(KEYS, 2):
            home.post(ms.RateCase(home.now, OWNER, key, Rating(value)))

    def _test(self, id_):
        home = self._home
        home.ask(lambda: ms.TryOut(home.now, id_, OWNER, "notebook", cases=len(KEYS)))
        self._decide_later(id_)

    def _decide(self, request):
        if is_under_test(self._home.state, request):
            self._decide_later(request)
        else:
            super()._decide(request)

    def _disturb_test(self, event):
        home, rng = self._home, self._rng
        match rng.choice(("kill", "kill", "failover", "rate", "change", "vote")):
            case "kill":
                home.pool.kill_worker()
            case "failover":
                home.fail_over()
            case "rate":
                self._rate(rng.choice(("good", "bad")))
                self._test(event.test)
            case "vote":
                super()._decide(event.test)
            case "change":
                self._change(f"other{event.seq}")

    def _change(self, id_, then=None):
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
        if name == "rules":  # `replace_node` would read the function again, and lose the drawn digest
            change = replace(change, handling=FrozenDict({name: Handling("restart", "rerun")}))
        then = then or self._decide
        home.ask(lambda: ms.Propose(home.now, id_, change, OWNER, "it is better"), lambda _: then(id_))


class QueueWorld(World):
    def __init__(self, seed, **options):
        size = len(NodeSpec("rules", rules).code.digest)
        codes = {name: Random(f"{seed}/{name}").randbytes(size) for name in ("rules", *STAGES[:2])}
        super().__init__(seed, dag=graph(codes, seed % 2), tools=True, **options)
        self.law, self.test_law = QueueLaw(self.notes), LawOfTests(self.seen.counts)
        self.actors, self.desk_people = QueueActors(self), QueuePeople(self, self.desk.ledger)

    def _new_pool(self):
        self.life += 1
        return QueuePool(self, f"w{self.life}.", self.rng.randrange(1, 4), 0, self.desk)

    def fail_over(self):
        self._crash()

    def _decide(self, batch, run, message, command=None):
        state, events, effects = batch.states[run], len(batch.events), len(batch.effects)
        super()._decide(batch, run, message, command)
        events = [event for _, event in batch.events[events:]]
        effects = [effect for _, effect in batch.effects[effects:]]
        self.test_law.check_decision(state, message, events, effects)

    def _next(self):
        super()._next()
        self.test_law.check_progress(self.now)

    def _commit(self, batch):
        super()._commit(batch)
        for _, event in batch.events:
            self.law.follow(event, self.state)
            self.test_law.follow(event, self.state)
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
        self.test_law.check_end(self.state)
        wrong = differences(replayed(map(loads, self.journal)), self.state)
        require(not wrong, f"the journal gives another state: {wrong}")
