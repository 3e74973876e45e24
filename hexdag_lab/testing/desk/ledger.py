"""`DeskLedger`: what has really happened, and what people have said. It knows nothing of the core's record.

It raises `SimulationFailure` if an action runs again without a person, runs unapproved, or is skipped in silence.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Collection
from typing import NamedTuple

from hexdag_lab.testing.simpool import SimulationFailure

LedgerScope = tuple[str, int | None]  #: a node, and its item


class SimAction(NamedTuple):
    """A call of a tool.

    Attributes:
        number: Counts equal ones in a pass.
        customer: It is no argument, but comes with the inputs.
        reruns: How often a person has had the node run again with its actions.
    """

    scope: LedgerScope
    tool: str
    arguments: str
    number: int
    customer: str
    reruns: int

    @property
    def key(self) -> str:
        return f"{self.tool}{self.arguments}#{self.number}"

    def __str__(self) -> str:
        return f"{self.key} of {self.scope} for {self.customer}"


class Permits:
    """What people have allowed. Each request allows one use, however many have said yes to it."""

    def __init__(self) -> None:
        self._given = defaultdict[SimAction, set[str]](set)
        self._used = defaultdict[SimAction, int](int)

    def __contains__(self, action: SimAction) -> bool:
        return bool(self._given[action])

    def give(self, action: SimAction, request: str) -> None:
        self._given[action].add(request)

    def use(self, action: SimAction) -> bool:
        self._used[action] += 1
        return self._used[action] <= len(self._given[action])


class DeskLedger:
    """The books of the system that the tools change.

    Attributes:
        passes: How many have begun, in all scopes.
        actions: By the id of a step, what it calls.
        drafts: By the id of a model call, its answer; and by that of a question, the draft that it is about.
        openers: By the id of a proposal or the number of a question, the step that people were asked about.
        same_cases: The nodes whose work, people have said, was done in another place.
    """

    def __init__(self) -> None:
        self.passes = 0
        self.reruns = defaultdict[str, int](int)
        self.actions: dict[str, SimAction] = {}
        self.drafts: dict[str, str] = {}
        self.openers: dict[str | int, str] = {}
        self.approvals, self.repeats = Permits(), Permits()
        self.declared_done, self.raised = set[SimAction](), set[SimAction]()
        self.same_cases = set[str]()
        self._receipts: dict[str, SimAction] = {}  # by idempotency key
        self._done = defaultdict[LedgerScope, dict[SimAction, int]](dict)  # with the pass that did it
        self._approved = set[tuple[SimAction, str]]()
        self._reviewed = defaultdict[LedgerScope, int](int)

    def note_review(self, scope: LedgerScope) -> None:
        """A person has let a scope go on, knowing that it has acted before."""
        self._reviewed[scope] = self.passes

    def check_approval(self, action: SimAction, call: str, *, is_idempotent: bool) -> None:
        if (action, call) in self._approved and (is_idempotent or action in self.repeats):
            return
        approved = (old for old in self.actions.values() if old in self.approvals)
        was_approved_elsewhere = any(self._has_moved(old, action) for old in approved)
        if was_approved_elsewhere and self.actions[call] != action and (is_idempotent or action in self.repeats):
            return
        if not self.approvals.use(action):
            raise SimulationFailure(f"{action} runs unapproved")
        self._approved.add((action, call))

    def check_on_record(self, action: SimAction, reached: Collection[str], pass_: int) -> None:
        """A new action may be an earlier one in other words."""
        for earlier, done_in in self._done[action.scope].items():
            is_left_out = earlier.reruns == action.reruns and earlier.key not in reached
            if is_left_out and self._reviewed[action.scope] < done_in < pass_:
                raise SimulationFailure(f"{action} runs in place of {earlier.key} without a person")

    def book(self, action: SimAction, call: str, pass_: int, *, is_idempotent: bool) -> None:
        """An action takes effect. Its idempotency key is its receipt."""
        if is_idempotent and call in self._receipts:
            self.check_replay(action, call)
            return
        if action in self._done[action.scope] and not self.repeats.use(action):
            raise SimulationFailure(f"{action} runs again without a person")
        self._done[action.scope][action] = pass_
        self._receipts[call] = action

    def check_replay(self, action: SimAction, receipt: str) -> None:
        done = set(self.declared_done)
        if receipt in self._receipts:
            done.add(self._receipts[receipt])
        if action not in done and not any(self._has_moved(earlier, action) for earlier in done):
            raise SimulationFailure(f"{action} is skipped in silence")

    def _has_moved(self, earlier: SimAction, action: SimAction) -> bool:
        is_equal = (earlier.tool, earlier.arguments) == (action.tool, action.arguments)
        return is_equal and earlier.scope != action.scope and action.scope[0] in self.same_cases

    def check_error(self, action: SimAction) -> None:
        if action not in self.raised:
            raise SimulationFailure(f"{action} is skipped in silence, with an error that it never raised")

    def check_answer(self, question: int, drafts: Collection[str]) -> None:
        draft = self.drafts[self.openers[question]]
        if draft not in drafts:
            raise SimulationFailure(f"an answer about the draft {draft} counts for another one")
