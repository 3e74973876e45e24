"""Worlds in which the owner sends notes to nodes that act, under crashes, kills, retries and edits.

A note is read by the attempt whose result counts, or is reported as not read. No model call is paid twice because of
one. Each action that had begun when a note started its node again is known to the attempt whose result counts, or a
warning names it. The world's own ledger checks that no action runs twice.
"""

from __future__ import annotations

from collections import Counter, defaultdict
from functools import cache, partial
from random import Random

import pytest

from hexdag_lab.core.machine import events as ev
from hexdag_lab.core.machine import messages as ms
from hexdag_lab.core.machine.evolve import evolve
from hexdag_lab.core.machine.execution import attempts
from hexdag_lab.core.machine.explain import forgotten_actions
from hexdag_lab.core.machine.explain.notes import status_of_note
from hexdag_lab.core.machine.questions.questions import answered
from hexdag_lab.core.machine.state import RunState
from hexdag_lab.core.machine.steps import evolve_restarts, note_restarts
from hexdag_lab.core.runs.run import NodeRecord
from hexdag_lab.core.runs.steps import StepIntent
from hexdag_lab.lab.notes import with_note
from hexdag_lab.testing.crowd import OWNER
from hexdag_lab.testing.desk.pool import CUSTOMERS, DeskPool
from hexdag_lab.testing.desk.program import SimPass, lines_of
from hexdag_lab.testing.world import World
from tests.depth import either

#: In world 199, a note comes between two attempts of a map. In 287, a running map becomes an ordinary node.
SEEDS = [*range(either(6, 80)), 199, 287]
#: In world 74, a person says "it failed" of an action that was done for another customer, which no core can notice.
STOPPING_SEEDS = either([5, 8, 9, 29, 48], [seed for seed in range(80) if seed != 74])
NOTES = 12


class LookingPass(SimPass):
    """It looks before each model call and at its end, and its prompts have all that it has read.

    If it `stops`, a note tells it to take no further action."""

    def __init__(self, *args, stops):
        super().__init__(*args)
        self.stops = stops
        self.looks = []
        self.actions = {}  #: by their keys, the tools of those that it has begun, or whose outcomes it has got
        self.reached = set()  #: the keys of those, and of the actions that have raised
        self.failed = set()  #: the keys of those whose error is replayed, as after a person's "it failed"
        self.announced = set()  #: the keys of all that it has told the lab of, whatever it has heard back

    def _act(self, action):
        if not (self.stops and any(self.looks)):
            self.announced.add(action.key)
            yield from super()._act(action)

    def _perform(self, action, intent, call):
        outcome = super()._perform(action, intent, call)
        self._learn(action, outcome)
        return outcome

    def _check_replay(self, action, outcome):
        super()._check_replay(action, outcome)
        if outcome.state == "raised":
            self.failed.add(action.key)
        self._learn(action, outcome)

    def _learn(self, action, outcome):
        if outcome.state != "rejected":
            self.reached.add(action.key)
        if outcome.state in ("done", "unknown"):
            self.actions[action.key] = action.tool

    def look(self):
        grant = yield StepIntent(next(self._ids), self._place, "look", "look", number=len(self.looks))
        self.looks.append(grant.notes)

    def _call_model(self, key):
        yield from self.look()
        yield from super()._call_model(f"{key} {self.looks[-1]}")


class LookingPool(DeskPool):
    def _pass(self, attempt, place):
        node = attempt.task.node
        if Random(f"{self._desk.seed}/{node}/looks").random() < 0.2:
            yield from super()._pass(attempt, place)
            return
        customer = Random(str([sha for _, _, sha in attempt.inputs or ()])).choice(CUSTOMERS)
        code = LookingPass(self._desk.ledger, self.home.rng, node, place, customer, stops=self.home.stops)
        self.home.looks[node, attempt.task.fence, attempt.run - 1].append(code.looks)
        rec = self.home.state.nodes.get(node, NodeRecord())
        if rec.submitted and rec.fence == attempt.task.fence:  # or it is replaced, or computes a lost result again
            self.home.passes[node].append((attempt.task.fence, place.scope, code))
        yield from code.run(lines_of(f"{self._desk.seed}/{node}", self._spec(attempt.task).code.digest.hex()))
        yield from code.look()
        yield self.home.rng.expovariate(0.5)  # a note may come just now


class NotedWorld(World):
    def __init__(self, seed, *, stops):
        self.stops = stops  #: whether notes go to nodes that have acted, and stop their further actions
        self.looks = defaultdict(list)  #: what each pass has got, by its node, fence and repeat
        self.passes = defaultdict(list)  #: by node, the fence, the scope and the code of each pass, in order
        super().__init__(seed, tools=True, maps=seed % 4 == 3, pace=2.0)
        self.chance = Random(f"{seed}/notes")
        for number in range(NOTES):
            self.later(self.chance.uniform(2, 300), partial(self._steer, f"note{number}"))

    def _new_pool(self):
        self.life += 1
        return LookingPool(self, f"w{self.life}.", self.rng.randrange(1, 5), self.rng.choice((0, 8, 16)), self.desk)

    def _steer(self, id_):
        nodes = self.state.nodes
        names = sorted(name for name in nodes if nodes[name].is_under_way)
        if self.stops:
            names = sorted(self.state.steps.actors.keys() & nodes.keys())
        elif not names:
            names = sorted(nodes)
        if names:
            change = with_note(self.state.dag, self.chance.choice(names), id_)
            self.ask(lambda: ms.Propose(self.now, id_, change, OWNER, id_))


def with_states(events):
    state = RunState()
    for event in events:
        state = evolve(state, event)
        yield event, state


def check_results(world):
    """What the journal says of each note is what the worker has seen, and a node that looks has seen all."""
    for event, state in with_states(world.events):
        if not isinstance(event, ev.NodeSucceeded):
            continue
        rec = state.nodes[event.node]
        if rec.rescue is not None:  # `on_error` has made the result
            continue
        passes = world.looks[event.node, rec.fence, rec.repeats]
        for note in rec.notes.given:
            has_read = [bool(looks) and note.text in looks[-1] for looks in passes]
            if state.dag.nodes[event.node].each is not None:
                assert all(note.text in seen for looks in passes for seen in looks), f"an item lacks {note}"
            elif passes:
                assert all(has_read), f"the result of {event.node} lacks {note}"
                assert status_of_note(rec, note).startswith("read at step"), f"{note} was read"
            else:
                assert status_of_note(rec, note) == "not read", f"{note} was not read"


def check_bills(world):
    """An answer is paid for again only after a failed attempt that is retried, or another change than a note."""
    answered, keys, failed = defaultdict(set), {}, set()
    for event, state in with_states(world.events):
        if isinstance(event, ev.VersionCommitted) and not event.changeset.noted:
            answered.clear()
        elif isinstance(event, ev.VersionCommitted):  # a failed node below the noted one is retried
            for node in set(event.rerun).difference(event.changeset.noted).intersection(failed):
                answered[node].clear()
        elif isinstance(event, ev.NodeFailed):
            failed.add(event.node)
        elif isinstance(event, ev.NodeStarted):
            failed.discard(event.node)
        elif isinstance(event, ev.NodeRetrying) and event.failure is not None:
            answered[event.node].clear()
        elif isinstance(event, ev.ModelCalled) and not event.call.error and event.call.id in keys:
            fence, step = keys[event.call.id]
            if (
                event.node in state.nodes
                and state.nodes[event.node].fence == fence
                and state.nodes[event.node].submitted
            ):
                answered[event.node].add(step)
        elif isinstance(event, ev.CallsReserved):
            for call in event.reservations:
                node = call.source.node
                if call.place is not None and not call.place.scope and call.source.kind.is_real:
                    keys[call.id] = call.source.fence, call.step
                    assert call.replays or call.step not in answered[node], f"{node} pays twice for {call.step}"


def left_out_actions(world):
    """Yield a state with a node's first outcome since a note, and the tool of each action that it lacks.

    Only the simulated workers say what was begun and what is known. An edit or a rerun may leave actions out too."""
    first_fences, noted_fences = defaultdict(int), {}
    for event, state in with_states(world.events):
        if isinstance(event, ev.NoteMissed):
            noted_fences[event.node] = state.nodes[event.node].fence
        elif isinstance(event, ev.VersionCommitted) and event.changeset.noted:
            noted_fences |= {node: state.nodes[node].fence for node in (*event.restarted, *event.rerun)}
        elif isinstance(event, ev.VersionCommitted):
            for node in {*event.restarted, *event.rerun, *event.changeset.touches}.intersection(state.nodes):
                first_fences[node] = state.nodes[node].fence + 1
                noted_fences.pop(node, None)
        elif isinstance(event, ev.NodeSucceeded | ev.NodeFailed) and event.node in noted_fences:
            passes = world.passes[event.node]
            last_fence, end_fence = noted_fences.pop(event.node), state.nodes[event.node].fence
            known = {}
            for scope, code in ((scope, code) for fence, scope, code in passes if last_fence < fence <= end_fence):
                # A retry may fail before it has replayed everything, and that is not the fault of the note.
                # It may also fail, or lose its worker, between announcing an action and hearing of its replay.
                earlier = known.get(scope, set()) | code.announced if isinstance(event, ev.NodeFailed) else set()
                known[scope] = earlier | code.reached
            for fence, scope, code in passes:
                if first_fences[event.node] <= fence <= last_fence and scope in known:
                    failed = (other.failed for when, at, other in passes if at == scope and fence < when <= end_fence)
                    lacking = set(code.actions).difference(known[scope], *failed)
                    yield from ((state, event.node, code.actions[key]) for key in lacking)
            first_fences[event.node] = end_fence


def check_actions(world):
    for state, node, tool in left_out_actions(world):
        warnings = forgotten_actions.action_warnings(state)
        assert any(f"{node} has ended" in text and tool in text for text in warnings), f"{node} forgets {tool}"


def check_effects(world):
    """After a note, a node that has had its effects starts only once a person has said so."""
    before = RunState()
    for event, state in with_states(world.events):
        if isinstance(event, ev.NodeStarted) and (restarts := before.steps.note_restarts.get(event.node)):
            answers = [question.value for question in answered(before, event.node)]
            assert not restarts.repeat_due or '"run it again"' in answers, f"{event.node} repeats its effects"
        before = state


def simulate(seed, *, stops=False):
    world = NotedWorld(seed, stops=stops)
    world.run()
    check_results(world)
    check_bills(world)
    check_actions(world)
    check_effects(world)
    return world


outcome = cache(simulate)


@pytest.mark.parametrize("seed", SEEDS)
def test_a_note_is_read_by_the_result_that_counts_and_nothing_is_done_or_paid_twice(seed):
    assert outcome(seed).state.resting


@pytest.mark.parametrize("seed", STOPPING_SEEDS)
def test_an_action_that_a_note_cuts_out_is_named_by_a_warning(seed):
    assert outcome(seed, stops=True).state.resting


@pytest.mark.slow
def test_a_core_that_forgets_such_actions_is_found_out(monkeypatch):
    monkeypatch.setattr(note_restarts, "actions_at_stake", lambda state, node: ())
    with pytest.raises(AssertionError, match="forgets"):
        [simulate(seed, stops=True) for seed in range(100)]


@pytest.mark.slow
@pytest.mark.timeout(400)  # twenty worlds, unless this process has them already
def test_notes_come_too_late_in_each_way():
    events = [event for seed in range(20) for event in outcome(seed).events]
    reasons = Counter(event.why for event in events if isinstance(event, ev.NoteMissed))
    assert {"it had ended", "it had failed", "it was waiting for a person"} <= set(reasons)
    assert any(isinstance(event, ev.VersionCommitted) and event.changeset.noted and event.rerun for event in events)


FAULTS = {
    "a result is taken without its note": (attempts, "has_missed_note", lambda state, node: False, "lacks"),
    "a note counts as a retry": (evolve_restarts, "_without_last_failure", lambda state, node: state, "pays twice"),
}


@pytest.mark.slow
@pytest.mark.parametrize("fault", FAULTS)
def test_a_core_that_breaks_a_law_is_found_out(monkeypatch, fault):
    *patch, error = FAULTS[fault]
    monkeypatch.setattr(*patch)
    stops = error == "pays twice"  # these worlds send notes to failed nodes more often
    with pytest.raises(AssertionError, match=error):
        [simulate(seed, stops=stops) for seed in range(30, 70)]
