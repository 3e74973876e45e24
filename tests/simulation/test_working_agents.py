"""Worlds whose nodes work as an `LLMAgent` does, while notes come, workers die and the controller is killed.

Whatever a node has begun, the conversation behind its result has the outcome. No warning may stand in for that.
"""

from __future__ import annotations

import json
from collections import defaultdict
from dataclasses import replace
from functools import cache, partial
from random import Random

import pytest

from hexdag_lab.core.machine import events as ev
from hexdag_lab.core.machine import messages as ms
from hexdag_lab.core.machine.evolve import evolve
from hexdag_lab.core.machine.state import RunState
from hexdag_lab.core.machine.steps import kept_answers
from hexdag_lab.core.machine.steps.passes import short_digest
from hexdag_lab.core.runs.model_calls import CallIntent, CallReceipt
from hexdag_lab.core.runs.steps import StepEnd, StepIntent
from hexdag_lab.lab.notes import with_note
from hexdag_lab.testing.crowd import OWNER
from hexdag_lab.testing.desk.ledger import SimAction
from hexdag_lab.testing.desk.pool import DeskPool
from hexdag_lab.testing.desk.program import PRICE, PassFailed, SimPass
from hexdag_lab.testing.world import World
from tests.depth import either

SEEDS = range(either(4, 48))
NOTES = 12
ANSWERS_WITH_CALLS = 2
TOOLS = ("pay", "refund", "reserve")


class WorkingPass(SimPass):
    """The loop of `agents.llm.working`, with the calls of an answer one after the other.

    Attributes:
        begun: The actions that it has run, and that may have had their effect.
        known: Those of which its model has read an outcome.
    """

    def __init__(self, *args):
        super().__init__(*args)
        self.begun, self.known = set(), set()
        self._conversation = [self._node]
        self._looks, self._notes = 0, ()
        self._skipped = []

    def work(self):
        has_failed = False
        while True:
            has_new_note = yield from self._look()
            if has_failed and not has_new_note:
                raise PassFailed
            if self._conversation[-1] == "the result":
                break
            calls = yield from self._ask_model()
            has_failed = yield from self._make(calls)
        yield self._rng.expovariate(0.5)  # a note may come just now

    def _look(self):
        grant = yield StepIntent(next(self._ids), self._place, "look", "look", number=self._looks)
        new_notes, self._notes = grant.notes[len(self._notes) :], grant.notes
        self._looks += 1
        self._conversation += new_notes
        return bool(new_notes)

    def _ask_model(self):
        """It never says the same twice, but it does repeat a call that was not run."""
        id_, drafts, key = next(self._ids), self._ledger.drafts, short_digest(*self._conversation)
        grant = yield CallIntent(id_, "model", amount=PRICE, digest=key, place=self._place, step=key)
        draft = drafts[id_] = id_ if grant.recorded is None else drafts[grant.recorded.id]
        chance = Random(draft)
        is_done = len(self._drafts) > ANSWERS_WITH_CALLS + len(self._notes)
        calls = [(chance.choice(TOOLS), json.dumps({"text": f"{draft}/{n}"})) for n in range(chance.randint(1, 3))]
        if self._skipped and chance.random() < 0.5:
            calls[0] = self._skipped.pop()
        tools = () if is_done else tuple(tool for tool, _ in calls)
        yield CallReceipt(id_, "model", price=PRICE, replayed=grant.kind == "replay", is_replayable=True, tools=tools)
        self._drafts.append(draft)
        self._conversation += [draft] if tools else [draft, "the result"]
        return calls if tools else []

    def _make(self, calls):
        """Return whether an action has raised."""
        states = []
        for tool, arguments in calls:
            action = SimAction((self._node, None), tool, arguments, 1, "Ann", self._ledger.reruns[self._node])
            states.append((yield from self._call(action, states)))
            if states[-1] == "skipped":
                self._skipped.append((tool, arguments))
        self._conversation += states
        return "raised" in states

    def _call(self, action, earlier_states):
        while True:
            intent = self._intent(action)
            turn = "halted" if "raised" in earlier_states else ""
            if not intent.needs_vote and {"raised", "rejected"}.intersection(earlier_states):
                turn = "after_failure"
            grant = yield replace(intent, looks=self._looks, turn=turn)
            if grant.kind == "skip":
                return "skipped"
            if (outcome := grant.outcome) is not None:
                self._check_replay(action, outcome)
            else:
                yield self._rng.expovariate(2)
                outcome = self._perform(action, intent, grant.call)
                if outcome.state == "done":
                    self.begun.add(action)
                yield self._rng.expovariate(1)
                yield StepEnd(intent.id, outcome)
            if outcome.state != "unknown":
                self.known.add(action)
                return outcome.state


class WorkingPool(DeskPool):
    def _pass(self, attempt, place):
        code = WorkingPass(self._desk.ledger, self.home.rng, attempt.task.node, place, "Ann")
        self.home.passes[attempt.task.node].append((attempt.task.fence, attempt.run - 1, code))
        return code.work()


class WorkingWorld(World):
    def __init__(self, seed):
        self.passes = defaultdict(list)  #: by node, the fence, the repeat and the code of each
        super().__init__(seed, tools=True, pace=2.0)
        self.chance = Random(f"{seed}/notes")
        for number in range(NOTES):
            self.later(self.chance.uniform(2, 300), partial(self._steer, f"note{number}"))

    def _new_pool(self):
        self.life += 1
        return WorkingPool(self, f"w{self.life}.", self.rng.randrange(1, 5), self.rng.choice((0, 8, 16)), self.desk)

    def _steer(self, id_):
        nodes = self.state.nodes
        if names := sorted(name for name in nodes if nodes[name].is_under_way) or sorted(nodes):
            change = with_note(self.state.dag, self.chance.choice(names), id_)
            self.ask(lambda: ms.Propose(self.now, id_, change, OWNER, id_))


def check_nothing_is_forgotten(world):
    """After an edit, a rerun or new inputs, the model is asked afresh, and may leave actions out."""
    state, first_fences = RunState(), defaultdict(int)
    for event in world.events:
        before, state = state, evolve(state, event)
        if isinstance(event, ev.NodeSucceeded) and before.nodes[event.node].rescue is None:
            rec = state.nodes[event.node]
            passes = [each for each in world.passes[event.node] if first_fences[event.node] <= each[0] <= rec.fence]
            begun = {action for _, _, code in passes for action in code.begun}
            begun -= world.desk.ledger.raised  # a person may say that one has failed
            for fence, repeat, code in passes:
                if (fence, repeat) == (rec.fence, rec.repeats):
                    assert begun <= code.known, f"{event.node} forgets {sorted(map(str, begun - code.known))}"
        elif isinstance(event, ev.VersionCommitted):
            noted = set(event.changeset.noted)
            for node in {*event.restarted, *event.rerun, *event.changeset.touches}.intersection(before.nodes):
                if node not in noted or before.nodes[node].why_stale:
                    first_fences[node] = before.nodes[node].fence + 1


def simulate(seed):
    world = WorkingWorld(seed)
    world.run()
    check_nothing_is_forgotten(world)
    return world


outcome = cache(simulate)


@pytest.mark.parametrize("seed", SEEDS)
def test_the_result_that_counts_knows_of_each_action_and_none_runs_twice(seed):
    assert outcome(seed).state.resting


@pytest.mark.slow
def test_calls_are_skipped_for_each_cause():
    events = [event for seed in range(10) for event in outcome(seed).events]
    assert {event.cause for event in events if isinstance(event, ev.CallSkipped)} == {"note", "failure", "halt"}


@pytest.mark.slow
def test_a_core_that_takes_an_answer_back_is_found_out(monkeypatch):
    monkeypatch.setattr(kept_answers, "keeps_answer", lambda state, node: False)
    monkeypatch.setattr(kept_answers, "keeps_answer_at_restart", lambda state, node: False)
    with pytest.raises(AssertionError, match="forgets"):
        [simulate(seed) for seed in range(20)]
