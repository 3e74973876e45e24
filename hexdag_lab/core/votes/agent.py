"""Seats: the members of a lab, with their roles and weights."""

from __future__ import annotations

from collections.abc import Iterable
from dataclasses import field
from enum import StrEnum
from fractions import Fraction
from math import isfinite
from typing import Any, Literal

from hexdag_lab.core.base.codec import enum, record
from hexdag_lab.core.base.limits import MOST_PROPOSALS, MOST_PROPOSED
from hexdag_lab.core.dag.options import exact
from hexdag_lab.core.runs.sandbox import Sandbox

from .ballot import Choice


@enum
class Role(StrEnum):
    """orchestrator: proposes and votes; executor: runs nodes, proposes, advises; observer: watches."""

    ORCHESTRATOR = "orchestrator"
    EXECUTOR = "executor"
    OBSERVER = "observer"


LAB = "hexdag_lab"  #: who has asked or decided, if no member did
EXECUTOR = "executor"  #: the lab's own agent, which proposes for nodes that do not name one
RoleName = Literal["orchestrator", "executor", "observer"]


@record
class Caps:
    """Limits on what one agent may propose in one run. None means no limit. By default, people have no limits.

    Args:
        proposals: The number of proposals.
        nodes: The number of nodes that one proposal may add or replace.
        depth: The number of proposals that may follow from each other. A proposal is one deeper than the proposal that
            it answers or undoes, or that added the node which made it.
        cost: The cost of the work that its proposals may start, by the nodes' own estimates.

    Raises:
        ValueError: If a limit is negative, or a count is not a whole number.

    Example:
        >>> hx.Agent("scout", caps=hx.Caps(proposals=20, cost=5))
    """

    proposals: int | None = MOST_PROPOSALS
    nodes: int | None = MOST_PROPOSED
    depth: int | None = 50
    cost: Any = field(default=None, repr=False)  # what was printed before there was this limit stays the same

    def __post_init__(self) -> None:
        if self.cost is not None:
            object.__setattr__(self, "cost", exact(self.cost, "caps: cost"))
        for name in ("proposals", "nodes", "depth"):
            value = getattr(self, name)
            if value is not None and (type(value) is not int or value < 0):
                raise ValueError(f"caps: {name} must be a whole number, 0 or more, or None, not {value!r}")


UNCAPPED = Caps(None, None, None)
FIRST_PLAN = "plan"  #: in `Seat.holds`: the whole graph waits for its first plan
CHECKS_PER_VOTE = 5  #: how often an agent that verifies may run code before it votes on an answer
CHECKING_SECONDS = 600.0  #: for such a vote
ANSWER_SECONDS = 120.0  #: the time that an agent has for one vote or event, by default
REMIND = 60.0  #: seconds before a deadline at which people get a reminder, by default
SILENCES = (Choice.ABSTAIN, Choice.REJECT)  #: what a missing vote may count as; only a policy can make it a yes


@record
class Seat:
    """An agent's membership in a run.

    weight        its trust as an exact fraction
    implicit      the lab's owner, added automatically: decides where the policy says "owner"; else only a no counts
    votes, hooks, answers  the SHA-256 of the stored code of its `vote`, `on_event` and `answer` functions; None if it
                  has none; "here" if the code could not be pickled, so that only the process that added it can call it
    key           the public part of its Ed25519 key (64 hexadecimal digits), which signs its ballots and proposals;
                  empty in older journals, without signatures
    caps          what it may propose; None: the default, see `limits`
    runs          the SHA-256 of its `run` function, which runs the nodes that are assigned to it; None: the nodes run
                  their own functions
    seconds       the timeout for one answer; None: the default
    catalogued    it may only add operations of the run's catalog, as language models have to
    desk          the process that calls its functions while it is alive; empty: the leader
    otherwise     the ballot that is cast for it if it has not voted at the deadline; None: no ballot
    remind        how many seconds before the deadline a person gets a reminder
    serial        the nodes that are assigned to it run one at a time
    experiments   the stored code of its `experiment` function, like `votes`
    only_if_named  that function costs money, so a study does not include the agent by default
    no_foreign_code  that function is this package's, and sends only code of its own making: a built-in agent
    holds         the events after which the nodes below their node wait for it, as patterns: "NodeSucceeded:fit_*"
    votes_by      identifies the models and the goal of its `vote` function, or its source, in any process
    goal          that of a language model, for people to read
    replies       the stored code of its `reply` function, like `votes`
    plans         that function is also asked at the start, and after a node has failed
    reads         the stages whose bad cases it may read, as patterns
    never_votes   nobody casts a ballot for it, not even by hand, so no vote by weight waits for it
    does          what it does, if it takes tasks in words
    acts_unasked  it has a tool that can act without a vote, so an agent's task for it needs a person
    conditional_tools  its actions whose `approve=` is a function. The card of a task for it names them
    runs_by       identifies its `run` function with its tools and settings, in any process
    tools         its tools as planners read of them, if it is a language model that takes tasks; else None
    """

    id: str
    role: Role = Role.ORCHESTRATOR
    weight: Fraction = Fraction(1)
    family: str = ""
    capabilities: frozenset[str] = frozenset()
    human: bool = False
    implicit: bool = False
    votes: str | None = None
    hooks: str | None = None
    key: str = ""
    caps: Caps | None = None
    runs: str | None = None
    seconds: float | None = None
    catalogued: bool = False
    desk: str = ""
    otherwise: Choice | None = None
    remind: float = REMIND
    answers: str | None = None
    serial: bool = False
    experiments: str | None = None
    only_if_named: bool = False
    no_foreign_code: bool = False
    holds: tuple[str, ...] = ()
    votes_by: str = field(default="", repr=False)
    goal: str = field(default="", repr=False)
    replies: str | None = field(default=None, repr=False)
    plans: bool = field(default=False, repr=False)
    reads: tuple[str, ...] = field(default=(), repr=False)
    never_votes: bool = field(default=False, repr=False, kw_only=True)
    does: str = field(default="", repr=False, kw_only=True)
    acts_unasked: bool = field(default=False, repr=False, kw_only=True)
    conditional_tools: tuple[str, ...] = field(default=(), repr=False, kw_only=True)
    runs_by: str = field(default="", repr=False, kw_only=True)
    computes: bool = field(default=False, repr=False, kw_only=True)  #: it answers with code, as with `python=True`
    verifies: bool = field(default=False, repr=False, kw_only=True)  #: it runs code when it votes on an answer
    sandbox: Sandbox | None = field(default=None, repr=False, kw_only=True)  #: for its code; None: it is turned off
    tools: tuple[str, ...] | None = field(default=None, repr=False, kw_only=True)
    #: those of an agent that computes, without keys. If they change, its answers are marked
    instructions: str | None = field(default=None, repr=False, kw_only=True)

    @property
    def is_built_in(self) -> bool:
        """Whether it is the lab's own executor, and not a member to whom the user has given that name."""
        return self.id == EXECUTOR and self == Seat(EXECUTOR, Role.EXECUTOR, key=self.key)

    @property
    def limits(self) -> Caps:
        """Its caps: those that were set, else the default, which is no limits for a person."""
        return self.caps or (UNCAPPED if self.human else Caps())


def event_patterns(events: Iterable[str]) -> tuple[str, ...]:
    """Patterns for "KIND:NODE", sorted. A kind alone stands for its events about any node."""
    return tuple(sorted(each if ":" in each else f"{each}:*" for each in events))


def key_of(text: Any, who: str) -> str:
    """A public key for a seat: 64 lower-case hexadecimal digits. Raises ValueError for anything else."""
    if not isinstance(text, str) or len(text) != 64 or not set(text.lower()) <= set("0123456789abcdef"):
        raise ValueError(f"{who}: a public key must be 64 hexadecimal digits, as printed by `hexdag-lab key FILE`")
    return text.lower()


def weight_of(trust: Any) -> Fraction:
    """Trust as an exact weight, denominator <= 10^6. Raises ValueError for NaN, infinite or negative trust."""
    if isinstance(trust, bool) or not isinstance(trust, int | float | Fraction) or not isfinite(trust) or trust < 0:
        raise ValueError(f"trust must be a finite number, 0 or more, not {trust!r}")
    return Fraction(trust).limit_denominator(10**6)


def how_to_join(owner: str, name: str) -> str:
    """Return the fix for somebody who is no member."""
    return f"{owner} can add a person with lab.add_agent(hx.HumanAgent({name!r}))"
