"""The rules of a queue or a live run: who decides its changes and its calls, and which operations agents may add.

A live run's goal, its check, the budget and the allowed hosts are changed in the same way.
"""

from __future__ import annotations

from typing import NamedTuple

from hexdag_lab.core.base.codec import record
from hexdag_lab.core.base.frozen import FrozenDict
from hexdag_lab.core.base.wording import listed
from hexdag_lab.core.dag.catalog import Listed
from hexdag_lab.core.runs.budget import Budget
from hexdag_lab.core.runs.value import ValueRef
from hexdag_lab.core.votes.policy import Policy

from .goal_check import DoneWhen


@record
class NewRules:
    """What a proposal replaces. None leaves a rule as it is.

    `operations` is what the core knows of a catalog, and `catalog` has its code, for the agents that build from it.
    Approved raises are added to `budget`. `allow` has the hosts of a dry run."""

    policy: Policy | None = None
    tool_policy: Policy | None = None
    operations: FrozenDict[Listed] | None = None
    catalog: ValueRef | None = None
    goal: str | None = None
    budget: Budget | None = None
    allow: tuple[str, ...] | None = None
    done_when: DoneWhen | None = None

    @property
    def has_run_options(self) -> bool:
        return any(option is not None for option in (self.goal, self.done_when, self.budget, self.allow))

    def __str__(self) -> str:
        subjects = {
            "the goal": self.goal,
            "the check of the goal": self.done_when,
            "the budget": self.budget,
            "the allowed hosts": self.allow,
            "the catalog": self.operations,
            "who decides changes": self.policy,
            "who decides calls": self.tool_policy,
        }
        return f"change {listed([subject for subject, value in subjects.items() if value is not None])}"


class QueueRules(NamedTuple):
    """The rules that hold at one time."""

    policy: Policy
    tool_policy: Policy
    operations: FrozenDict[Listed]

    def after(self, new: NewRules) -> QueueRules:
        operations = self.operations if new.operations is None else new.operations
        return QueueRules(new.policy or self.policy, new.tool_policy or self.tool_policy, operations)


class ReplacedRules(NamedTuple):
    """Rules that a proposal has replaced `at` a time. `lost_say` has the people who decided more under them."""

    rules: QueueRules
    proposal: str
    at: float
    lost_say: tuple[str, ...]
