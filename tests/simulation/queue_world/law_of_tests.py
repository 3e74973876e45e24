"""The law of `p.test()`: a test ends, pays each of its calls once, and leaves the real cases and their books alone."""

from fractions import Fraction

from hexdag_lab.core.machine import effects as ef
from hexdag_lab.core.machine import events as ev
from hexdag_lab.core.machine import messages as ms
from hexdag_lab.core.machine.case_tests.evolve_tests import CASE_TESTS
from hexdag_lab.core.machine.evolve import evolve
from hexdag_lab.core.runs.attempt_kind import AttemptKind
from tests.simulation.queue_world.law import require

MAX_SILENCE = 300  #: seconds without news of a running test; a message may take 90
OWN_FIELDS = (
    "seq",
    "at",
    "hookable",
    "case_tests",
    "proposals",
)  #: of the state; its end voids agents' votes


def is_of_test(message):
    if isinstance(message, ms.TryOut):
        return message.cases is not None
    return AttemptKind.of(getattr(message, "node", ""), getattr(message, "fence", 0)).is_test


def is_about_real_call(event, state):
    return isinstance(event, ev.ModelCalled) and event.is_lost and event.call.id in state.ledger.open


class LawOfTests:
    """`billed` has the ids of the model calls that tests have really sent."""

    def __init__(self, counts):
        self.billed = set()
        self._counts = counts
        self._charged = {}  # by the id of a call
        self._last_news = {}  # by the proposal of a running test: when

    def check_decision(self, state, message, events, effects):
        """Only its end reaches further, because that may decide its proposal."""
        if isinstance(message, ms.Attach) and any(test.job is not None for test in state.case_tests.recent):
            self._counts["failovers in a job"] += 1
        if not is_of_test(message):
            return
        for event in events:
            if is_about_real_call(event, state):  # any message may bring the lab to charge a call that was lost
                return
            require(type(event) in CASE_TESTS, f"a test moves the ledger: it causes {event.kind}")
            after = evolve(state, event)
            moved = [name for name in state._fields if getattr(state, name) is not getattr(after, name)]
            require(set(moved) <= set(OWN_FIELDS), f"a test moves the ledger: {event.kind} changes {moved}")
            if isinstance(event, ev.CaseTestEnded):
                return
            state = after
        for effect in effects:
            require(self._stays_in_test(effect), f"a test disturbs real cases: {effect}")

    def _stays_in_test(self, effect):
        match effect:
            case ef.Answer():
                return AttemptKind.of(effect.node, effect.fence).is_test
            case ef.Recall():
                return all(AttemptKind.of(*attempt).is_test for attempt in effect.attempts)
        return isinstance(effect, ef.Reply)

    def follow(self, event, state):
        self._note_news(event)
        match event:
            case ev.CaseTestCharged():
                for id_, cost in event.costs.items():
                    require(id_ not in self._charged, f"a test pays twice for {id_}")
                    self._charged[id_] = cost
            case ev.CaseTested():
                self._check_code(event, state)
            case ev.CaseJobChanged():
                self._counts[f"job {event.change}"] += 1
            case ev.CaseTestEnded():
                self._counts["tests stopped" if event.why else "tests completed"] += 1
        for test in state.case_tests.recent:
            require(test.paid <= test.limit, f"the test of {test.proposal} has passed its limit")

    def check_progress(self, now):
        """A vote or another change would end a test that hangs, and so hide it."""
        for proposal, at in self._last_news.items():
            require(now - at <= MAX_SILENCE, f"the test of {proposal} never ends")

    def _note_news(self, event):
        match event:
            case ev.CaseTestStarted():
                self._last_news[event.proposal] = event.at
            case ev.CaseJobChanged() | ev.CaseTested():
                self._last_news[event.test] = event.at
            case ev.CaseTestEnded():
                del self._last_news[event.proposal]

    def _check_code(self, event, state):
        """A run counts for the side whose code it had."""
        test = state.case_tests.latest(event.test)
        codes = {name: spec.blob for name, spec in state.versions[test.version - 1].dag.nodes.items()}
        if event.side == "proposed":
            codes |= {name: node.new and node.new.blob for name, node in test.change.nodes.items()}
        for name, code in event.stored.run.results.items():
            require(code == codes.get(name), f"{event.key} is tested with {name} of another version")

    def check_end(self, state):
        for test in state.case_tests.recent:
            require(not test.is_running and test.job is None, f"the test of {test.proposal} never ends")
        require(self.billed <= self._charged.keys(), f"no test pays for {sorted(self.billed - self._charged.keys())}")
        require(state.case_tests.paid == sum(self._charged.values(), Fraction(0)), "the tests have a wrong total")
