"""`SimPass`: the code of a simulated node or item, as a generator. It yields what it reports, and is sent the grant."""

from __future__ import annotations

import json
from collections import Counter
from collections.abc import Generator
from fractions import Fraction
from hashlib import sha256
from itertools import count
from random import Random
from typing import Any, NamedTuple

from hexdag_lab.core.runs.model_calls import CallGrant, CallIntent, CallReceipt
from hexdag_lab.core.runs.question import Ask
from hexdag_lab.core.runs.steps import StepEnd, StepGrant, StepIntent, StepOutcome, StepPlace
from hexdag_lab.core.runs.value import ValueRef
from hexdag_lab.testing.crowd import ANSWERS

from .ledger import DeskLedger, SimAction

PRICE = Fraction(3)  #: dollars for a model call
NEEDS_VOTE = ("refund", "rebook")
IDEMPOTENT = ("reserve", "rebook")
LINES = (
    "model",
    "model",
    "dated model",
    "look_up",
    "question",
    "question",
    "pay",
    "pay",
    "refund",
    "refund",
    "reserve",
    "rebook",
)

DeskReport = CallIntent | CallReceipt | StepIntent | StepEnd | StepPlace
DeskProgram = Generator[DeskReport | float, Any]
"""A number is the seconds that it works."""


class PassFailed(Exception):
    """The simulated code raises."""


class DeskLine(NamedTuple):
    """A step in the code. Without an `argument` it takes the model's latest draft."""

    name: str
    argument: str


def lines_of(node: str, code: str) -> list[DeskLine]:
    """All codes of a node differ in a line or two, as after an edit."""
    rng, edit = Random(node), Random(code)
    lines = [_draw_line(rng) for _ in range(rng.randrange(2, 6))]
    if edit.random() < 0.5:
        lines[edit.randrange(len(lines))] = _draw_line(edit)
    return lines


def _draw_line(rng: Random) -> DeskLine:
    return DeskLine(rng.choice(LINES), rng.choice(("", "", "a", "b")))


class SimPass:
    """One pass, which does what `worker.steps` does."""

    def __init__(self, ledger: DeskLedger, rng: Random, node: str, place: StepPlace, customer: str) -> None:
        ledger.passes += 1
        self._ledger, self._rng, self._number = ledger, rng, ledger.passes
        self._node, self._place, self._customer = node, place, customer
        self._ids = (f"s{self._number}.{number}" for number in count())
        self._drafts = ["none"]
        self._reached = set[str]()

    def run(self, lines: list[DeskLine]) -> DeskProgram:
        counts = Counter[tuple[str, str]]()
        scope, reruns = (self._node, self._place.item), self._ledger.reruns[self._node]
        for name, argument in lines:
            arguments = json.dumps({"text": argument or self._drafts[-1]})
            counts[name, arguments] += 1
            call = SimAction(scope, name, arguments, counts[name, arguments], self._customer, reruns)
            if name == "model":
                yield from self._call_model(f"{self._place.scope}/{call.key}")
            elif name == "dated model":  # it has a clock in its prompt
                yield from self._call_model(f"{self._number}/{call.key}")
            elif name == "question":
                yield from self._ask()
            elif name == "look_up":
                yield from self._look_up(call)
            else:
                yield from self._act(call)
            if self._rng.random() < 0.03:
                raise PassFailed

    def _call_model(self, key: str) -> DeskProgram:
        """Like a real model, it never says the same twice."""
        id_, place, drafts = next(self._ids), self._place, self._ledger.drafts
        grant: CallGrant = yield CallIntent(
            id_, "model", amount=PRICE, digest=key, item=place.item, item_failures=place.failures, place=place, step=key
        )
        drafts[id_] = id_ if grant.recorded is None else drafts[grant.recorded.id]
        self._drafts.append(drafts[id_])
        yield CallReceipt(id_, "model", price=PRICE, replayed=grant.kind == "replay", is_replayable=True)

    def _ask(self) -> DeskProgram:
        id_, place = next(self._ids), self._place
        self._ledger.drafts[id_] = self._drafts[-1]
        ask = Ask("Is the draft good?", ANSWERS, item=place.item)
        ends_attempt = not (place.scope or self._reached)
        name = f"{self._node}.draft.1"
        grant: StepGrant = yield StepIntent(id_, place, "question", name, ask=ask, ends_attempt=ends_attempt)
        assert grant.question is not None
        self._ledger.check_answer(grant.question.number, self._drafts)

    def _intent(self, call: SimAction) -> StepIntent:
        id_ = next(self._ids)
        self._ledger.actions[id_] = call
        self._reached.add(call.key)
        return StepIntent(
            id_,
            self._place,
            kind="read_only" if call.tool == "look_up" else "action",
            name=call.tool,
            key=call.key,
            digest=call.tool + call.arguments,
            arguments=call.arguments,
            inputs=call.customer,
            needs_vote=call.tool in NEEDS_VOTE,
            is_idempotent=call.tool in IDEMPOTENT,
        )

    def _look_up(self, call: SimAction) -> DeskProgram:
        intent = self._intent(call)
        grant: StepGrant = yield intent
        if grant.kind == "run":
            yield StepEnd(intent.id, StepOutcome("done", _kept(intent.id)))

    def _act(self, action: SimAction) -> DeskProgram:
        outcome = StepOutcome("unknown")
        while outcome.state == "unknown":
            intent = self._intent(action)
            grant: StepGrant = yield intent
            if grant.outcome is not None:
                outcome = grant.outcome
                self._check_replay(action, outcome)
                break
            yield self._rng.expovariate(2)  # its worker may die before the effect, or after it
            outcome = self._perform(action, intent, grant.call)
            yield self._rng.expovariate(1)
            yield StepEnd(intent.id, outcome)
        if outcome.state == "raised" and self._rng.random() < 0.5:
            raise PassFailed

    def _check_replay(self, action: SimAction, outcome: StepOutcome) -> None:
        if outcome.state == "raised":
            self._ledger.check_error(action)
        elif outcome.state != "rejected":
            data = outcome.value and outcome.value.inline
            self._ledger.check_replay(action, json.loads(data or b'""'))

    def _perform(self, action: SimAction, intent: StepIntent, call: str) -> StepOutcome:
        ledger = self._ledger
        if intent.needs_vote:
            ledger.check_approval(action, call, is_idempotent=intent.is_idempotent)
        if call == intent.id:
            ledger.check_on_record(action, self._reached, self._number)
        (fate,) = self._rng.choices(("done", "raised", "request lost", "response lost"), (16, 2, 1, 1))
        if fate == "raised":
            ledger.raised.add(action)
            return StepOutcome("raised", _kept("declined"), "ValueError")
        if fate != "request lost":
            ledger.book(action, call, self._number, is_idempotent=intent.is_idempotent)
        if fate == "done":
            return StepOutcome("done", _kept(call))
        return StepOutcome("unknown", error="TimeoutError")


def _kept(text: str) -> ValueRef:
    data = json.dumps(text).encode()
    return ValueRef("json", len(data), sha256(data).hexdigest(), data)
