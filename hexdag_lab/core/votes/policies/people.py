"""Policies that depend on the identity of a voter, not on weights: vetoes, owners, people."""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from fnmatch import fnmatchcase
from fractions import Fraction
from math import inf
from typing import TYPE_CHECKING, Any

from hexdag_lab.core.base.codec import record
from hexdag_lab.core.base.frozen import FrozenDict
from hexdag_lab.core.votes.agent import weight_of
from hexdag_lab.core.votes.ballot import OBJECTIONS, Choice
from hexdag_lab.core.votes.policy import (
    Ballots,
    Both,
    Deadline,
    Electorate,
    Opinion,
    Policy,
    Verdict,
    WrappingPolicy,
    joined,
    progress_of,
    rules_in,
    waiting_for,
    with_progress,
)

from .weights import ORCHESTRATORS, has_vote, with_silent_voters

OWNER = "owner"  #: means the lab's owner, wherever an agent can be named


@record
class Veto(Policy):
    """Rejects if the holder votes no.

    The vote does not wait for the holder, so a veto must come before the others have decided. To wait for a person, use
    `HumanApproval` or a `Quorum`.

    Args:
        holder: An agent, a role, or "owner" for the lab's owner.

    Example:
        >>> hx.Majority() & hx.Veto("owner")
    """

    holder: str

    def evaluate(self, ballots: Ballots, electorate: Electorate, now: float) -> Opinion:
        holder = electorate.owner if self.holder == OWNER else self.holder
        for seat in electorate.seats:
            ballot = ballots.get(seat.id) if seat.id != electorate.proposer else None
            if holder in (seat.id, seat.role) and ballot and ballot.choice == Choice.REJECT:
                return Opinion(Verdict.NO, f"vetoed by {seat.id}")
        return Opinion(Verdict.NONE, "")


@record
class OwnerDecides(Policy):
    """The lab's owner decides: their own proposals pass at once, and others need their approval."""

    def evaluate(self, ballots: Ballots, electorate: Electorate, now: float) -> Opinion:
        owner = electorate.owner
        if electorate.proposer == owner and not electorate.owner_confirms:
            return Opinion(Verdict.YES, f"{owner} is the owner")
        return first_answer(ballots, tuple(s.id for s in electorate.seats if s.id == owner))


@record
class HumanApproval(Policy):
    """Accepts if a person other than the proposer approves. The first person to vote yes or no decides.

    Args:
        above: Applies only to proposals that cost more than this. None applies to all.
        unless_additive: Whether proposals that only add nodes are exempt, unless they cost more than `above`.

    Example:
        >>> hx.Majority() & hx.HumanApproval(above=10)
    """

    above: Fraction | None = None
    unless_additive: bool = False

    if TYPE_CHECKING:  # arguments may have wider types than the fields

        def __init__(self, above: float | Fraction | None = ..., unless_additive: bool = ...) -> None: ...

    def __post_init__(self) -> None:
        if self.above is not None:
            object.__setattr__(self, "above", weight_of(self.above))

    def evaluate(self, ballots: Ballots, electorate: Electorate, now: float) -> Opinion:
        costly = self.above is None or electorate.cost > self.above
        if self.unless_additive and electorate.additive and (self.above is None or not costly):
            return Opinion(Verdict.YES, "only adds nodes")
        if not costly and not self.unless_additive:
            return Opinion(Verdict.NONE, "")
        return first_answer(ballots, tuple(s.id for s in electorate.seats if s.human and s.id != electorate.proposer))


@record
class PersonForRisk(WrappingPolicy):
    """Another policy which also needs the approval of a person: for operations of high risk, and where an agent would
    wake a resting run.

    The lab wraps a run's policy in it if the catalog has operations of high risk. No combination, preset or deadline
    can bypass it. If the policy rejects, or its deadline passes before a person has voted, the proposal is rejected."""

    policy: Policy

    def evaluate(self, ballots: Ballots, electorate: Electorate, now: float) -> Opinion:
        """The inner policy's opinion, combined with a person's answer if the proposal needs one."""
        opinion = self.policy.evaluate(ballots, electorate, now)
        if not _needs_person(electorate) or opinion.verdict is Verdict.NO:
            return opinion
        authors = (electorate.proposer, *electorate.authors)
        people = electorate.rule_keepers or tuple(s.id for s in electorate.seats if s.human and s.id not in authors)
        if electorate.owner in people and needs_owner(self.policy):  # nobody else's yes would do, so no other no does
            people = (electorate.owner,)
        person = first_answer(ballots, people)
        why = why_person(electorate)
        risk = f"{why}, {person.text}"
        if person.verdict is Verdict.YES:
            return joined(opinion.verdict, [opinion, person])
        if person.verdict is Verdict.PENDING and any(d.fired(electorate, now) for d in _deadlines(self.policy)):
            return Opinion(Verdict.NO, f"the deadline passed; {risk}", expired=True)
        repeats = _can_wait(electorate) and opinion.text == person.text
        pending = [opinion] if opinion.verdict is Verdict.PENDING and not repeats else []
        progress = ", ".join(filter(None, (why, progress_of(person))))
        return joined(person.verdict, [*pending, with_progress(person._replace(text=risk), progress)])


def why_person(electorate: Electorate) -> str:
    """Return why a proposal needs a person under any policy; empty if it does not."""
    if not _needs_person(electorate):
        return ""
    if electorate.rule_keepers:
        return "it changes the rules"
    if electorate.fixes_file:
        return "it changes a file"
    if electorate.measured:
        return "it comes from a study"
    if electorate.exposed:
        return f"a model would get the hidden result of {', '.join(electorate.exposed)}"
    if electorate.risky:
        what = "an agent has changed a prompt" if electorate.risky == electorate.new_prompts else "high risk"
        if electorate.risky == electorate.acting_tasks:
            what = "a task for an agent that can act without a vote"
        return f"{', '.join(electorate.risky)}: {what}"
    if electorate.repeated:
        return f"{', '.join(electorate.repeated)} would run again, and has side effects or was set by hand"
    if electorate.often_rerun:
        return f"{electorate.proposer} has made {', '.join(electorate.often_rerun)} run again three times"
    return electorate.needs_person or "this run has finished; the change would restart it"


def opinion_of(policy: Policy, ballots: Ballots, electorate: Electorate, now: float) -> Opinion:
    """Return the policy's opinion on the ballots, amended by the rules that hold under every policy."""
    # Some proposals also need a person's yes, such as an agent's risky nodes. `why_person` lists them all.
    if _needs_person(electorate) and not isinstance(policy, PersonForRisk):
        policy = PersonForRisk(policy)
    # Some votes have no deadline, such as those on a study's finding or a queue's change. Their clock stands still.
    if _can_wait(electorate):
        now = electorate.opened_at

    # If the lab or an agent asks for more budget (`needs_yes`) and no rule has an opinion, people decide. Otherwise,
    # the request would pass unopposed. A `Deadline` must not count as a rule with an opinion, so the policy is asked
    # as of the time when the vote opened.
    if electorate.needs_yes and policy.evaluate(ballots, electorate, electorate.opened_at).verdict is Verdict.NONE:
        return _opinion_of_people(policy, ballots, electorate, now)
    # A vote on more money falls to the owner if no agent can answer, since agents pay for their votes from the budget.
    if electorate.raises_cost:
        return _opinion_on_money(policy, ballots, electorate, now)

    opinion = policy.evaluate(ballots, electorate, now)
    if opinion.verdict is Verdict.NO:  # a no is not always final for a queue's change or a study's proposal
        return _reconsider_no(opinion, policy, ballots, electorate, now)
    return opinion


def _reconsider_no(rejection: Opinion, policy: Policy, ballots: Ballots, electorate: Electorate, now: float) -> Opinion:
    """Return the policy's rejection, or another opinion in the three cases in which a no is not final."""
    # A queue's change goes to the owner if it has failed only because agents abstain or are absent.
    if _is_left_to_owner(policy, ballots, electorate, now):
        return PersonForRisk(OwnerDecides()).evaluate(ballots, electorate, now)
    # A request for changes does not end a study's proposal (`measured`), which stays open for the study's answer.
    if electorate.measured:
        others = {name: ballot for name, ballot in ballots.items() if ballot.choice is not Choice.REQUEST_CHANGES}
        return policy.evaluate(others, electorate, now)
    if _is_left_to_deadline(policy, ballots, electorate):
        everybody = {seat.id for seat in electorate.seats}
        return policy.evaluate(ballots, with_silent_voters(electorate, everybody), now)
    return rejection


def _is_left_to_deadline(policy: Policy, ballots: Ballots, electorate: Electorate) -> bool:
    """Whether a deadline may approve a proposal that fails only for want of voters, since some never vote."""
    if _can_wait(electorate) or electorate.tool or not any(seat.never_votes for seat in electorate.seats):
        return False
    if not any(isinstance(rule, Deadline) and rule.otherwise == "accept" for rule in rules_in(policy)):
        return False
    if electorate.owner in ballots and ballots[electorate.owner].choice in OBJECTIONS:
        return False
    return policy.evaluate({}, electorate, electorate.opened_at).verdict is Verdict.NO


def _is_left_to_owner(policy: Policy, ballots: Ballots, electorate: Electorate, now: float) -> bool:
    """Whether the owner decides a queue's change for agents that abstain or are absent, as until it is tested."""
    # Agents that wait for the test must not end the proposal before anybody can start that test.
    others = [seat for seat in electorate.seats if seat.id != electorate.owner]
    if not (electorate.changes_queue and electorate.needs_person) or any(seat.human for seat in others):
        return False
    choices = {ballots[seat.id].choice for seat in others if seat.id in ballots} - {Choice.APPROVE}
    if not choices or not choices <= {Choice.ABSTAIN, Choice.ABSENT}:
        return False
    # The owner stands in only for those agents, and not for a second person that the policy asks for.
    decided = {name: ballot for name, ballot in ballots.items() if ballot.choice not in choices}
    return policy.evaluate(decided, electorate, now).verdict is not Verdict.NO


def _opinion_of_people(policy: Policy, ballots: Ballots, electorate: Electorate, now: float) -> Opinion:
    """Lets people alone decide, or a budget would raise itself. As for a tool call, a deadline can only reject."""
    people = tuple(seat.id for seat in electorate.seats if seat.human)
    # Under a quorum, several may have voted by now.
    against = tuple(name for name in people if name in ballots and ballots[name].choice in OBJECTIONS)
    opinion = first_answer(ballots, against or people)
    if opinion.verdict is not Verdict.PENDING:
        return opinion
    for rule in rules_in(policy):
        if isinstance(rule, Deadline) and rule.otherwise == "reject" and rule.fired(electorate, now):
            return rule.outcome()
    return opinion


def _opinion_on_money(policy: Policy, ballots: Ballots, electorate: Electorate, now: float) -> Opinion:
    """Models pay for their votes from the budget. Without the owner, an empty one could never be raised."""
    opinion = policy.evaluate(ballots, electorate, now)
    is_late = any(deadline.fired(electorate, now) for deadline in _deadlines(policy))
    if opinion.verdict is not Verdict.NO or is_late:
        return opinion
    others = [seat for seat in electorate.seats if seat.id != electorate.owner]
    choices = {ballots[seat.id].choice for seat in others if seat.id in ballots}
    if choices != {Choice.ABSENT} or any(seat.human for seat in others):
        return opinion
    if thinking := tuple(seat.id for seat in others if seat.votes is not None and seat.id not in ballots):
        return waiting_for(thinking)
    return OwnerDecides().evaluate(ballots, electorate, now)


def deadline_of(policy: Policy, electorate: Electorate, after: float = -inf) -> float | None:
    """The next deadline of a vote. The proposal of a study has none, nor has a fix: they wait for the morning."""
    return None if _can_wait(electorate) else policy.deadline(electorate, after)


def _needs_person(electorate: Electorate) -> bool:
    if electorate.rule_keepers or (electorate.changes_queue and electorate.needs_person):
        return True
    if electorate.repeated or electorate.often_rerun or electorate.exposed:
        return True
    return bool(electorate.wakes or electorate.risky or electorate.measured or electorate.fixes_file)


def _can_wait(electorate: Electorate) -> bool:
    return electorate.measured or electorate.fixes_file or electorate.changes_queue or electorate.funds_queue


def needs_owner(policy: Policy) -> bool:
    """Whether nothing passes without the approval of the lab's owner."""
    if isinstance(policy, Both):
        return any(map(needs_owner, policy.parts))
    return isinstance(policy, OwnerDecides)


def _deadlines(policy: Policy) -> list[Deadline]:
    """The deadlines in a policy, including those of combined ones."""
    if isinstance(policy, Deadline):
        return [policy]
    return [found for part in getattr(policy, "parts", ()) for found in _deadlines(part)]


def first_answer(ballots: Ballots, people: tuple[str, ...]) -> Opinion:
    """Lets the earliest answer among `people` decide. It is no if they all abstain, or if there are none."""
    if not people:
        return Opinion(Verdict.NO, "needs the vote of a person, but no person may vote on it")
    answers = [(b.at, name) for name in people if (b := ballots.get(name)) and b.choice in _ANSWERS]
    if answers:
        _, name = min(answers)
        choice = ballots[name].choice
        if choice == Choice.APPROVE:
            return Opinion(Verdict.YES, f"{name} approved")
        return Opinion(Verdict.NO, f"{name} said {choice.value.replace('_', ' ')}")
    out = tuple(name for name in people if name not in ballots)
    if not out:
        return Opinion(Verdict.NO, f"{' and '.join(people)} abstained")
    return waiting_for(out)


_ANSWERS = (Choice.APPROVE, Choice.REJECT, Choice.REQUEST_CHANGES)


@record
class Owners(Policy):
    """Requires the approval of a node's owner for each proposal that adds, removes, changes or rewires it.

    The proposer counts as approving. If no node of a proposal has an owner, the policy has no opinion. A person then
    decides the lab's or an agent's request for a higher budget, and anything else passes. As a `tool_policy`, it gives
    the calls of a node to that node's owners. But if a key is exactly the name of the tool, only its owners decide.

    Args:
        of: The owner of each node name or pattern; "owner" is the lab's owner. With several owners, one must approve.
            If several patterns match a node, each needs an approval.
        more: The number of other voters who must approve as well.

    Raises:
        ValueError: If `more` is not a whole number, 0 or more.

    Example:
        >>> hx.Owners({"gpu_*": "marie", "report": ["dana", "li"]})
        >>> hx.Owners({"grant": "security", "disable": "hr", "*": "owner"})  # as a tool_policy
    """

    of: Mapping[str, Any] = FrozenDict()
    more: int = 0

    def __post_init__(self) -> None:
        object.__setattr__(self, "of", FrozenDict({pattern: _names(who, pattern) for pattern, who in _items(self.of)}))
        if type(self.more) is not int or self.more < 0:
            raise ValueError(f"more must be a number of voters, 0 or more, not {self.more!r}")

    def evaluate(self, ballots: Ballots, electorate: Electorate, now: float) -> Opinion:
        owned = self._owned(electorate)
        opinions = [_owner_of(node, who, ballots, electorate) for node, who in owned.items()]
        opinions += self._further(frozenset(name for who in owned.values() for name in who), ballots, electorate)
        if against := [o for o in opinions if o.verdict is Verdict.NO]:
            return against[0]
        if pending := [o for o in opinions if o.verdict is Verdict.PENDING]:
            return joined(Verdict.PENDING, pending)
        return joined(Verdict.YES, opinions) if opinions else Opinion(Verdict.NONE, "")

    def asks(self, agent: str, node: str, owner: str, tool: str = "") -> bool:
        """Return whether an agent's ballot can count on a proposal that touches only this node, or on its call.

        :meta private:
        """
        names = {name for who in self._owners_of(node, tool) for name in who}
        return bool(self.more) or agent in names or (agent == owner and OWNER in names)

    def _owners_of(self, node: str, tool: str) -> list[tuple[str, ...]]:
        """Each group of which one must approve. A key that is also the calling node's name keeps meaning the node."""
        if tool and tool != node and tool in self.of:
            return [self.of[tool]]
        return [who for pattern, who in self.of.items() if fnmatchcase(node, pattern)]

    def _owned(self, electorate: Electorate) -> dict[str, tuple[str, ...]]:
        """Changed node -> the owners of whom one must approve, once for each distinct group of owners."""
        found: dict[tuple[str, ...], str] = {}
        for node in electorate.touches:
            for who in self._owners_of(node, electorate.tool):
                names = tuple(electorate.owner if name == OWNER else name for name in who)
                found.setdefault(names, node)
        return {f"{node} of {' or '.join(who)}": who for who, node in found.items()}

    def _further(self, owners: frozenset[str], ballots: Ballots, electorate: Electorate) -> list[Opinion]:
        """The opinion on the `more` approvals that are needed besides the owners'; an empty list if none are."""
        if not self.more:
            return []
        others = [s.id for s in electorate.seats if s.id not in owners and has_vote(s, electorate, ORCHESTRATORS)]
        yes = [name for name in others if name in ballots and ballots[name].choice == Choice.APPROVE]
        out = tuple(name for name in others if name not in ballots)
        if len(yes) >= self.more:
            return [Opinion(Verdict.YES, f"{' and '.join(yes)} approved")]
        text = f"{len(yes)} of {self.more} further"
        if len(yes) + len(out) < self.more:
            return [Opinion(Verdict.NO, f"{text}, cannot be reached any more")]
        return [waiting_for(out, text)]


def _owner_of(what: str, who: tuple[str, ...], ballots: Ballots, electorate: Electorate) -> Opinion:
    """The opinion of the owners of a node on a proposal that changes it."""
    if electorate.proposer in who:
        return Opinion(Verdict.YES, f"{electorate.proposer} owns {what.partition(' of ')[0]}")
    here = tuple(seat.id for seat in electorate.seats if seat.id in who)
    if not here:
        return Opinion(Verdict.NO, f"it changes {what}, who is not a member of this run")
    return first_answer(ballots, here)


def _items(of: object) -> Iterable[tuple[str, object]]:
    if not isinstance(of, Mapping):
        raise TypeError(f"Owners takes {{node or pattern: agent or agents}}, not {type(of).__name__}")
    return of.items()


def _names(who: object, pattern: str) -> tuple[str, ...]:
    several = who if isinstance(who, Iterable) and not isinstance(who, str) else [who]
    names = {getattr(name, "id", name) for name in several}
    if not names or not all(isinstance(name, str) and name for name in names):
        raise ValueError(f"{pattern!r} needs the name of one or several owners, not {who!r}")
    return tuple(sorted(map(str, names)))
