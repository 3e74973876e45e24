"""Policies: pure functions from ballots, electorate and time to an opinion.

Each policy returns YES, NO, PENDING, or NONE (no opinion). They can be combined:

- `a & b` rejects if any says NO. Else it is pending if any is pending. Else it accepts. A single policy works like an
  `&` of one.
- `a | b` accepts if any says YES. Else it is pending if any is pending. Else it rejects.

A `Deadline` decides a vote that is still pending when it passes. A vote is decided as soon as no missing ballot could
change the result, except that it does not wait for a `Veto`. All weights and thresholds are exact fractions. Once
constructed, a policy never raises.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from dataclasses import field
from enum import StrEnum
from fractions import Fraction
from math import inf
from typing import Literal, NamedTuple

from hexdag_lab.core.base.codec import record

from .agent import Seat
from .ballot import Ballot, plain_word
from .trust import Earned


class Verdict(StrEnum):
    """The result of a policy."""

    YES = "yes"
    NO = "no"
    PENDING = "pending"
    NONE = "no opinion"


class Opinion(NamedTuple):
    """A policy's verdict on a vote.

    Attributes:
        verdict: Yes, no, pending, or no opinion.
        text: One sentence that explains it.
        needs: The voters whose ballots are missing.
        expired: Whether a deadline decided.
    """

    verdict: Verdict
    text: str
    needs: tuple[str, ...] = ()
    expired: bool = False


class _OpinionWithProgress(Opinion):
    """Keeps a further fact beside the tuple, which users' policies unpack and compare as four fields."""

    progress: str | None = None  #: None again after `_replace`, which may change the text

    def __repr__(self) -> str:
        return repr(Opinion(*self))


def with_progress(opinion: Opinion, progress: str) -> Opinion:
    """Return an opinion that knows what its text says besides who is missing."""
    marked = _OpinionWithProgress(*opinion)
    marked.progress = progress
    return marked


def progress_of(opinion: Opinion) -> str:
    """Return what an opinion says besides who is missing: "0.61 of 0.66". A user's own policy keeps its whole text."""
    if isinstance(opinion, _OpinionWithProgress) and opinion.progress is not None:
        return opinion.progress
    return opinion.text


def waiting_for(voters: tuple[str, ...], progress: str = "") -> Opinion:
    """Return the opinion of a vote that some voters can still decide: "0.61 of 0.66, needs lea or sam"."""
    text = ", ".join(filter(None, (progress, f"needs {' or '.join(voters)}")))
    return with_progress(Opinion(Verdict.PENDING, text, voters), progress)


@record
class Electorate:
    """The voters on one proposal and the facts that policies use, frozen when voting opens.

    Attributes:
        seats: All members who may cast a ballot, sorted by id.
        proposer: The proposer's name.
        owner: The name of the lab's owner.
        opened_at: When voting opened, in unix seconds.
        cost: The cost of the nodes that the proposal starts.
        additive: Whether it only adds nodes.
        touches: The nodes that it adds, removes, changes or rewires, sorted.
        earned: The learned weights of the seats, if the policy uses them.
        risky: Its nodes of high risk, unless a person proposed them. They need a person's vote under any policy.
        new_prompts: Those of them in which only prompts change. That alters what voters read, and not who decides.
        acting_tasks: Those of them that are tasks for an agent which can act without a vote.
        wakes: Whether an agent would wake a resting run with it. This also needs a person's vote.
        measured: Whether it comes from a study. It then needs a person's vote, and has no deadline.
        authors: The people who have written a part of it in a study, and whose vote is therefore not that one.
        fixes_file: Whether it is the fix of a file. That needs a person's vote too, and has no deadline.
        raises_cost: Whether it adds money to the budget. If no voter can answer, the lab's owner decides that.
        needs_person: Why agents may not decide this call of a tool or change of a queue; empty if they may.
        keeps_people: Whether the people whom a policy names stay needed when its agents drop out. Not before 0.10.
        credit_key: Under `EarnedTrust`, identifies the credit of these agents for this tool.
        is_trusted: Whether that credit was enough for their yes to decide.
        changes_queue: Whether it changes a queue. It then has no deadline.
        owner_confirms: Whether the owner has to approve it, although it is their own.
        funds_queue: Whether it raises the budget of a queue. It then has no deadline.
        needs_yes: Whether the lab or an agent asks for a higher budget. If no rule has an opinion, a person decides.
        rule_keepers: If it changes a queue's rules, the people of whom one has to approve, unless one has proposed it.
        rule_changes: How often the queue's rules had changed when these voters were chosen.
        counts_owners_no: Whether the no of an owner who is no member has weight. It had none up to release 0.9.
        repeated: The nodes whose side effects an agent's further input would repeat, or whose values, set by hand, it
            would drop. They need a person's vote.
        often_rerun: The nodes that the same agent has made run again three times in that way. They need one too.
        tool: The name of the tool, if the vote is on a call. Empty before 0.10.
        exposed: The nodes with `preview=False` whose results an agent's change gives to a model. They need a person.
        answer_number: If the vote is on an agent's answer to a task, 1 plus the number of those that were sent back.
        lacks_models: Whether models would have voted on that answer, but may not see its data. The owner decides then.
    """

    seats: tuple[Seat, ...]
    proposer: str
    owner: str
    opened_at: float
    cost: Fraction = Fraction(0)
    additive: bool = True
    touches: tuple[str, ...] = ()
    earned: Earned = Earned()
    risky: tuple[str, ...] = ()
    wakes: bool = False
    measured: bool = False
    authors: tuple[str, ...] = ()
    fixes_file: bool = False
    raises_cost: bool = False
    needs_person: str = ""
    credit_key: str = ""
    is_trusted: bool = False
    changes_queue: bool = False
    owner_confirms: bool = False
    funds_queue: bool = False
    needs_yes: bool = False
    new_prompts: tuple[str, ...] = ()
    rule_keepers: tuple[str, ...] = ()
    rule_changes: int = 0
    counts_owners_no: bool = field(default=False, kw_only=True)
    keeps_people: bool = False
    repeated: tuple[str, ...] = ()
    often_rerun: tuple[str, ...] = ()
    acting_tasks: tuple[str, ...] = field(default=(), kw_only=True)
    tool: str = field(default="", kw_only=True)
    exposed: tuple[str, ...] = field(default=(), kw_only=True)
    answer_number: int = field(default=0, kw_only=True)
    lacks_models: bool = field(default=False, kw_only=True)


Ballots = dict[str, Ballot]


class Policy:
    """Base of all policies. A policy is a frozen value: it is journaled with the run."""

    __slots__ = ()

    def evaluate(self, ballots: Ballots, electorate: Electorate, now: float) -> Opinion:
        """Decide on the ballots so far. This must be a pure function.

        Args:
            ballots: The ballot of each voter.
            electorate: The voters and the facts of the proposal.
            now: The time, in unix seconds.

        Returns:
            The verdict with its explanation.
        """
        raise NotImplementedError  # each policy has its own

    def deadline(self, electorate: Electorate, after: float = -inf) -> float | None:
        """Return the next time after `after` at which the opinion may change without a ballot, in unix seconds."""
        return None

    def weights(self, electorate: Electorate) -> Mapping[str, Fraction]:
        """Return the learned weight of each seat, if the policy `learns`. Others use the seat's own weight."""
        return {}

    def seals(self) -> bool:
        """Return whether those who have not voted yet see only who has voted, not how."""
        return False

    def learns(self) -> bool:
        """Return whether the policy uses weights learned from past votes."""
        return False

    def __and__(self, other: Policy) -> Policy:
        return Both((*_parts(self, Both), *_parts(other, Both)))

    def __or__(self, other: Policy) -> Policy:
        return Either((*_parts(self, Either), *_parts(other, Either)))


def _parts(policy: Policy, kind: type[Both] | type[Either]) -> tuple[Policy, ...]:
    return policy.parts if isinstance(policy, kind) else (policy,)


class WrappingPolicy(Policy):
    """Base of policies that add a rule to another one. Its deadline, weights and seal stay."""

    __slots__ = ()
    policy: Policy

    def deadline(self, electorate: Electorate, after: float = -inf) -> float | None:
        return self.policy.deadline(electorate, after)

    def weights(self, electorate: Electorate) -> Mapping[str, Fraction]:
        return self.policy.weights(electorate)

    def seals(self) -> bool:
        return self.policy.seals()

    def learns(self) -> bool:
        return self.policy.learns()


class _Combined(Policy):
    __slots__ = ()
    parts: tuple[Policy, ...]

    def seals(self) -> bool:
        return any(part.seals() for part in self.parts)

    def learns(self) -> bool:
        return any(part.learns() for part in self.parts)

    def weights(self, electorate: Electorate) -> Mapping[str, Fraction]:
        return next((part.weights(electorate) for part in self.parts if part.learns()), {})

    def _opinions(self, ballots: Ballots, electorate: Electorate, now: float) -> list[Opinion]:
        return [p.evaluate(ballots, electorate, now) for p in self.parts if not isinstance(p, Deadline)]

    def deadline(self, electorate: Electorate, after: float = -inf) -> float | None:
        return min((t for part in self.parts if (t := part.deadline(electorate, after)) is not None), default=None)

    def _settled(self, electorate: Electorate, now: float) -> Opinion | None:
        """The decision of the first deadline that has passed, for a pending vote."""
        fired = [p for p in self.parts if isinstance(p, Deadline) and p.fired(electorate, now)]
        return min(fired, key=lambda p: p.seconds).outcome() if fired else None


@record
class Both(_Combined):
    """`a & b`."""

    parts: tuple[Policy, ...]

    def evaluate(self, ballots: Ballots, electorate: Electorate, now: float) -> Opinion:
        """The first no wins. Otherwise waits for pending policies, and then says yes unless a needed yes is missing."""
        opinions = self._opinions(ballots, electorate, now)
        if against := [o for o in opinions if o.verdict is Verdict.NO]:
            return against[0]
        if pending := [o for o in opinions if o.verdict is Verdict.PENDING]:
            return self._settled(electorate, now) or joined(Verdict.PENDING, pending)
        if in_favour := [o for o in opinions if o.verdict is Verdict.YES]:
            return joined(Verdict.YES, in_favour)
        if electorate.needs_yes:
            return Opinion(Verdict.NONE, "")
        return Opinion(Verdict.YES, "no objections")


@record
class Either(_Combined):
    """`a | b`."""

    parts: tuple[Policy, ...]

    def evaluate(self, ballots: Ballots, electorate: Electorate, now: float) -> Opinion:
        opinions = self._opinions(ballots, electorate, now)
        for wanted in (Verdict.YES, Verdict.PENDING, Verdict.NO):
            if found := [o for o in opinions if o.verdict is wanted]:
                settled = self._settled(electorate, now) if wanted is Verdict.PENDING else None
                return settled or joined(wanted, found, " or ")
        if electorate.needs_yes:
            return Opinion(Verdict.NONE, "")
        return Opinion(Verdict.NO, "no approval")


def joined(verdict: Verdict, opinions: list[Opinion], word: str = "; ") -> Opinion:
    """Merge opinions with the same verdict."""
    needs = tuple(sorted({name for o in opinions for name in o.needs}))
    text = _each_once([o.text for o in opinions], word)
    progress = _each_once([progress_of(o) for o in opinions], word)
    return with_progress(Opinion(verdict, text, needs, any(o.expired for o in opinions)), progress)


def _each_once(texts: list[str], word: str) -> str:
    """Join texts without repeating a clause. Those of nested policies have been joined before."""
    clauses = [clause for text in texts for clause in text.split(word) if clause]
    return word.join(dict.fromkeys(clauses))


@record
class Deadline(Policy):
    """Decides a vote that is still pending after some time.

    Args:
        seconds: The time from the opening of the vote.
        otherwise: The decision at the deadline. "accept" means the same as "approve".

    Raises:
        ValueError: If `seconds` is not above 0, or `otherwise` has any other value.

    Example:
        >>> hx.HumanApproval() & hx.Deadline(3600, otherwise="reject")
    """

    seconds: float
    otherwise: Literal["reject", "approve", "accept"] = "reject"
    # Set by the named policies: see `policy_for_waiting_run`. Those that earlier releases have stored lack it, and
    # it is not compared, so that they are still recognised as "solo" or "pair".
    waits_for_people: bool = field(default=False, kw_only=True, compare=False, repr=False)

    def __post_init__(self) -> None:
        word = plain_word(self.otherwise)
        word = "accept" if word == "approve" else word
        if not 0 < self.seconds < inf or word not in ("reject", "accept"):
            raise ValueError('a deadline needs seconds above 0, and otherwise="reject" or "approve"')
        object.__setattr__(self, "otherwise", word)

    def fired(self, electorate: Electorate, now: float) -> bool:
        """Whether it has passed at `now`, in unix seconds."""
        return now >= electorate.opened_at + self.seconds

    def outcome(self) -> Opinion:
        """Its decision for a pending vote."""
        verdict = Verdict.YES if self.otherwise == "accept" else Verdict.NO
        return Opinion(verdict, f"the deadline passed: {self.otherwise}", expired=True)

    def evaluate(self, ballots: Ballots, electorate: Electorate, now: float) -> Opinion:
        return self.outcome() if self.fired(electorate, now) else Opinion(Verdict.NONE, "")

    def deadline(self, electorate: Electorate, after: float = -inf) -> float | None:
        at = electorate.opened_at + self.seconds
        return at if at > after else None


def rules_in(policy: Policy) -> Iterator[Policy]:
    """Return the simple policies inside a combined or wrapped one."""
    if isinstance(policy, WrappingPolicy):
        yield from rules_in(policy.policy)
    elif isinstance(policy, _Combined):
        for part in policy.parts:
            yield from rules_in(part)
    else:
        yield policy
