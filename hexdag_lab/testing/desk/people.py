"""`DeskPeople`: the owner decides each call and question in the end, and edits the nodes that act.

What anybody says goes into the ledger as it is said, whatever the core makes of it.
"""

from __future__ import annotations

import json
from collections.abc import Iterable
from dataclasses import replace
from functools import partial
from random import Random

from hexdag_lab.core.dag.changeset import Changeset
from hexdag_lab.core.machine import events as ev
from hexdag_lab.core.machine import messages as ms
from hexdag_lab.core.machine.proposals.other_results import rerun_from_scratch, run_again
from hexdag_lab.core.machine.steps.other_scopes import SAME_CASES
from hexdag_lab.core.runs.question import HAS_FAILED, KEEP_IT, RUN_AGAIN, WAS_DONE, asks_for_repeat
from hexdag_lab.core.votes.ballot import Choice
from hexdag_lab.core.votes.policies.earned_trust import EarnedTrust
from hexdag_lab.core.votes.policies.people import OwnerDecides
from hexdag_lab.core.votes.policies.weights import Majority
from hexdag_lab.core.votes.policy import Deadline
from hexdag_lab.testing.actors import Home
from hexdag_lab.testing.crowd import CHOICES, OWNER

from .ledger import DeskLedger

POLICY = OwnerDecides() & Deadline(10, "accept")  #: most changes pass, so that nodes often start again
TOOL_POLICIES = (None, None, Majority() & Deadline(30, "accept"), EarnedTrust())
PEOPLE = (OWNER, "dan")
REVIEWERS = ("bea", "cal", "lia")
CHANGES = 8  #: edits, reruns and retries in a run
KILLS = 4  #: of workers


class DeskPeople:
    def __init__(self, home: Home, ledger: DeskLedger) -> None:
        self._home, self._ledger, self._rng = home, ledger, Random(f"{home.seed}/desk")
        self._action_reruns: dict[str | None, str] = {}  # the node, by the id of the proposal
        self._shared_repeats: dict[str, str] = {}  # by node, the question that has allowed all its calls to run again

    def begin(self) -> None:
        home = self._home
        for number in range(CHANGES):
            home.later(self._rng.uniform(10, 400), partial(self._change, f"desk{number}"))
        for _ in range(KILLS):
            home.later(self._rng.uniform(5, 200), lambda: home.pool.kill_worker())

    def _change(self, id_: str) -> None:
        rng, state = self._rng, self._home.state
        if not state.nodes:
            return
        name = rng.choice(sorted(state.nodes))
        match rng.choice(("edit", "edit", "rerun", "rerun below", "rerun actions", "retry", "retry")):
            case "edit":
                spec = state.dag.nodes[name]
                edited = spec.but(code=replace(spec.code, digest=rng.randbytes(len(spec.code.digest))))
                change = Changeset.on(state.dag).replace_node(name, edited, running="restart", finished="rerun")
            case "rerun":
                change = rerun_from_scratch(state, name)
            case "rerun actions":
                change = rerun_from_scratch(state, name, actions=True)
                self._action_reruns[id_] = name
            case "rerun below":
                change = run_again(state, [name], finished=True)
            case _:
                change = run_again(state, state.nodes, finished=False)
        self._home.ask(lambda: ms.Propose(self._home.now, id_, change, OWNER, "once more"))

    def look(self, events: Iterable[ev.AnyEvent]) -> None:
        """Find the new requests among some events, and the reruns that have begun."""
        numbers: dict[str, int] = {}
        for event in events:
            if isinstance(event, ev.QuestionAsked):
                numbers[event.question] = event.seq
                if RUN_AGAIN in event.ask.options and not event.ask.step:  # whether a note may repeat effects
                    self._decide_later(event.question)
            elif isinstance(event, ev.VersionCommitted):
                self._note_version(event)
            elif isinstance(event, ev.StepReached) and event.state == "waiting":
                request = numbers.get(event.request, event.request)
                if request not in self._ledger.openers:
                    self._ledger.openers[request] = event.step.id
                    self._decide_later(event.request)
                    self._note_shared_repeat(event)
            elif isinstance(event, ev.StepReached):
                self._note_shared_answer(event)

    def _note_version(self, event: ev.VersionCommitted) -> None:
        if event.proposal in self._action_reruns:
            self._ledger.reruns[self._action_reruns[event.proposal]] += 1
        for node in (*event.restarted, *event.rerun):  # an answer for all calls ends with the next change
            self._shared_repeats.pop(node, None)

    def _decide_later(self, request: str) -> None:
        self._home.later(self._rng.uniform(1, 30), partial(self._decide, request))

    def _decide(self, request: str) -> None:
        home, rng = self._home, self._rng
        question = home.state.questions.get(request)
        if request in home.state.open:
            home.post(ms.CastBallot(home.now, request, rng.choice(PEOPLE), rng.choice(CHOICES), via="notebook"))
        elif question is not None and question in home.state.open_questions():
            value = json.dumps(rng.choice(question.ask.options))
            home.post(ms.AnswerQuestion(home.now, request, OWNER, value, "notebook", question.number))
        else:
            return
        self._decide_later(request)

    def overhear(self, message: ms.Message) -> None:
        if isinstance(message, ms.CastBallot) and message.choice is Choice.APPROVE:
            self._note_yes(message)
        elif isinstance(message, ms.AnswerQuestion) and message.by in PEOPLE:
            self._note_answer(message)

    def _note_yes(self, ballot: ms.CastBallot) -> None:
        ledger = self._ledger
        voters = PEOPLE if self._home.tool_policy is None else PEOPLE + REVIEWERS
        if ballot.proposal not in ledger.openers or ballot.by not in voters:
            return
        card = self._home.state.proposals[ballot.proposal].call
        assert card is not None
        action = ledger.actions[ledger.openers[ballot.proposal]]
        shown = action._replace(scope=(card.node, card.item), tool=card.name, arguments=card.arguments)
        ledger.approvals.give(shown, ballot.proposal)
        if card.done_before and ballot.by in PEOPLE:
            ledger.note_review(shown.scope)

    def _note_answer(self, answer: ms.AnswerQuestion) -> None:
        question = self._home.state.questions[answer.question]
        if answer.value == json.dumps(SAME_CASES):
            self._ledger.same_cases.add(question.node)
        elif question.ask.step:
            self._apply_answer(answer.question, answer.value, question.ask.step)
        if question.ask.covers_all and asks_for_repeat(answer.value):
            self._shared_repeats[question.node] = question.id

    def _note_shared_answer(self, event: ev.StepReached) -> None:
        """A question may have said that its answer holds for all such calls of its node."""
        question = self._home.state.questions.get(event.request)
        if question is not None and question.ask.covers_all and question.by in PEOPLE and question.node == event.node:
            self._apply_answer(question.id, question.value, event.step.id)

    def _note_shared_repeat(self, event: ev.StepReached) -> None:
        """A call that needs a vote names its proposal, and not the question whose "run it again" holds for it."""
        question = self._shared_repeats.get(event.node)
        if question is not None and event.request in self._home.state.proposals:
            self._ledger.repeats.give(self._ledger.actions[event.step.id], question)

    def _apply_answer(self, question: str, value: str | None, step: str) -> None:
        ledger = self._ledger
        action = ledger.actions[step]
        if value in (json.dumps(WAS_DONE), json.dumps(KEEP_IT)):
            ledger.declared_done.add(action)
        elif asks_for_repeat(value) or value == json.dumps(HAS_FAILED):  # what has failed may be tried again
            ledger.repeats.give(action, question)
            ledger.note_review(action.scope)
        if value == json.dumps(HAS_FAILED):
            ledger.raised.add(action)
