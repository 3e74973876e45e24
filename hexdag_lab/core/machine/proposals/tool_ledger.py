"""`ToolLedger`: the part of a run's state that is about votes on tools, and how those votes move the agents' credit."""

from __future__ import annotations

from dataclasses import replace
from typing import NamedTuple

from hexdag_lab.core.base.frozen import FrozenDict
from hexdag_lab.core.proposals.proposal import Proposal, ProposalState
from hexdag_lab.core.votes.ballot import Choice
from hexdag_lab.core.votes.credit import CONFIRMED, MAX_OVERRULED_CALLS, OVERRULED, ToolCredit, with_reviews
from hexdag_lab.core.votes.policies.earned_trust import opinion_of_reviewers, reviewers_among
from hexdag_lab.core.votes.policies.people import OwnerDecides
from hexdag_lab.core.votes.policies.tool_vote import ToolVote
from hexdag_lab.core.votes.policy import Verdict


class CreditAccount(NamedTuple):
    """A credit, and the calls that may still move it.

    Reviews count in the order in which their calls were opened. Else a person who does the easy ones first would earn
    the agents a trust that the hard ones refute.

    Attributes:
        counted: The credit before the first of the `waiting` calls.
        waiting: The proposals that lack a decision or the agents' vote, oldest first.
        queued: For each of them, the reviews of the calls between it and the next one.
    """

    counted: ToolCredit
    waiting: tuple[str, ...] = ()
    queued: tuple[str, ...] = ()

    @property
    def current(self) -> ToolCredit:
        """The credit with queued overrulings counted early, or one undecided call would keep bad reviewers trusted."""
        return with_reviews(self.counted, "".join(self.queued).replace(CONFIRMED, ""))

    @property
    def final(self) -> ToolCredit:
        """The credit if the missing votes never come."""
        return with_reviews(self.counted, "".join(self.queued))

    def with_call(self, id_: str) -> CreditAccount:
        return CreditAccount(self.counted, (*self.waiting, id_), (*self.queued, ""))

    def with_review(self, id_: str, review: str, at: float) -> CreditAccount:
        """Take a call off the waiting ones. `review` is empty if it moves no credit."""
        counted = replace(self.counted, at=at)
        if review == OVERRULED:
            calls = (*counted.overruled_calls, id_)[-MAX_OVERRULED_CALLS:]
            counted = replace(counted, overruled_calls=calls, overruled_at=at)
        position = self.waiting.index(id_)
        waiting = self.waiting[:position] + self.waiting[position + 1 :]
        queued = list(self.queued)
        reviews = review + queued.pop(position)
        if position:
            queued[position - 1] += reviews
        else:
            counted = with_reviews(counted, reviews)
        return CreditAccount(counted, waiting, tuple(queued))


class ToolLedger(NamedTuple):
    """The votes of a run on calls of tools.

    Attributes:
        opened: How many there have been.
        accounts: Under `EarnedTrust`, by `Electorate.credit_key`. They begin with the credits of earlier runs.
        earlier_votes: By proposal, the rules of the calls that were opened before `vote` was set.
        done_for_all: By `_answer_key`, the proposal on which a person has said "it was done" for all calls.
    """

    vote: ToolVote = ToolVote(OwnerDecides())
    opened: int = 0
    accounts: FrozenDict[CreditAccount] = FrozenDict()
    earlier_votes: FrozenDict[ToolVote] = FrozenDict()
    done_for_all: FrozenDict[str] = FrozenDict()

    def answer_for_all(self, version: int, node: str, tool: str) -> str:
        """Return the proposal whose "it was done" covers a node's reworded calls of a tool; empty if none does."""
        return self.done_for_all.get(_answer_key(version, node, tool), "")

    def with_answer_for_all(self, version: int, proposal: Proposal) -> ToolLedger:
        assert proposal.call is not None
        key = _answer_key(version, proposal.call.node, proposal.call.name)
        return self._replace(done_for_all=self.done_for_all.updated({key: proposal.id}))

    def vote_on(self, proposal: Proposal) -> ToolVote:
        """A call keeps the rules under which it was opened, so that no advice turns into a decision."""
        return self.earlier_votes.get(proposal.id, self.vote)

    def handed_over(self, old: Proposal, new: Proposal, at: float) -> ToolLedger:
        """Return the ledger after an open call has got other voters. It moves no credit of its earlier ones."""
        earlier_votes = FrozenDict({id_: vote for id_, vote in self.earlier_votes.items() if id_ != old.id})
        ledger = self._replace(earlier_votes=earlier_votes)
        account = self.accounts.get(_credit_key(old))
        if account is not None and old.id in account.waiting:
            ledger = ledger._with_account(_credit_key(old), account.with_review(old.id, "", at))
        return ledger.with_call(new)._replace(opened=self.opened)

    def credit_for(self, proposal: Proposal) -> ToolCredit | None:
        """Return how the agents that vote on a call stand now; None if they earn nothing by it."""
        account = self.accounts.get(_credit_key(proposal))
        return None if account is None else account.current

    def awaited_reviewers(self, proposal: Proposal) -> tuple[str, ...]:
        """Return the agents whose ballots can still move their credit, even if a person has been quicker."""
        account = self.accounts.get(_credit_key(proposal))
        if account is None or proposal.electorate is None or proposal.id not in account.waiting:
            return ()
        cast = proposal.cast()
        return tuple(seat.id for seat in reviewers_among(proposal.electorate.seats) if seat.id not in cast)

    def with_call(self, proposal: Proposal) -> ToolLedger:
        """Return the ledger after a call has been put to the vote."""
        assert proposal.call is not None
        assert proposal.electorate is not None
        ledger = self._replace(opened=self.opened + 1)
        key = _credit_key(proposal)
        policy = self.vote.earned_trust
        if not key or policy is None:
            return ledger
        reviewers = tuple(seat.id for seat in reviewers_among(proposal.electorate.seats))
        account = self.accounts.get(key) or CreditAccount(ToolCredit(proposal.call.name, reviewers, policy.risk))
        return ledger._with_account(key, account.with_call(proposal.id))

    def with_votes(self, proposal: Proposal, at: float) -> ToolLedger:
        """Return the ledger after a ballot on a call, or its decision."""
        key = _credit_key(proposal)
        account = self.accounts.get(key)
        if account is None or proposal.id not in account.waiting:
            return self
        review = _review_of(proposal)
        if review is None:
            return self
        if _ran_unasked(proposal):
            account = account._replace(counted=replace(account.counted, saved=account.counted.saved + 1))
        return self._with_account(key, account.with_review(proposal.id, review, at))

    def with_mistake(self, proposal: Proposal, at: float) -> ToolLedger:
        """Return the ledger after a person has judged a call to be bad. That overrules agents who decided it alone."""
        key = _credit_key(proposal)
        account = self.accounts.get(key)
        if account is None or not _ran_unasked(proposal) or proposal.id in account.counted.overruled_calls:
            return self
        return self._with_account(key, account.with_call(proposal.id).with_review(proposal.id, OVERRULED, at))

    def _with_account(self, key: str, account: CreditAccount) -> ToolLedger:
        return self._replace(accounts=self.accounts.updated({key: account}))


def accounts_of(credits_by_key: FrozenDict[ToolCredit]) -> FrozenDict[CreditAccount]:
    return FrozenDict({key: CreditAccount(credit) for key, credit in credits_by_key.items()})


def _answer_key(version: int, node: str, tool: str) -> str:
    """The answer outlasts a crash, but not the next change: that may be meant to send other words."""
    return f"{version} {node} {tool}"


def _credit_key(proposal: Proposal) -> str:
    return "" if proposal.electorate is None else proposal.electorate.credit_key


def _review_of(proposal: Proposal) -> str | None:
    """Return whether a person has confirmed or overruled the agents' yes; empty if neither, None if not known yet."""
    assert proposal.electorate is not None
    verdict = opinion_of_reviewers(proposal.cast(), proposal.electorate).verdict
    if verdict is Verdict.NO or proposal.replaced_by:  # the new request is reviewed in its place
        return ""
    if not proposal.terminal:
        return None
    ballots = proposal.ballots_of_people
    if any(ballot.overrules for ballot in ballots):
        review = OVERRULED
    elif any(ballot.choice is Choice.APPROVE and not ballot.in_bulk for ballot in ballots):
        review = CONFIRMED
    else:
        return ""
    return review if verdict is Verdict.YES else None


def _ran_unasked(proposal: Proposal) -> bool:
    return proposal.state is ProposalState.APPLIED and not proposal.ballots_of_people
