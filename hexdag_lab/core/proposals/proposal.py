"""A proposal: a changeset that is voted on, and the table of its states."""

from __future__ import annotations

from dataclasses import field, replace
from enum import StrEnum
from fractions import Fraction
from typing import NamedTuple

from hexdag_lab.core.base.canon import hash_of
from hexdag_lab.core.base.codec import enum, record
from hexdag_lab.core.base.safe_text import safe_line
from hexdag_lab.core.base.wording import counted
from hexdag_lab.core.dag import regions
from hexdag_lab.core.dag.cells import CELLS
from hexdag_lab.core.dag.changeset import Changeset
from hexdag_lab.core.dag.conflict import Conflict
from hexdag_lab.core.evidence import evidence as evidence_records
from hexdag_lab.core.evidence import fix_summary
from hexdag_lab.core.evidence import proposed_parts as change_parts
from hexdag_lab.core.runs.budget import Budget
from hexdag_lab.core.runs.correction import Correction
from hexdag_lab.core.runs.experiment import Evaluation
from hexdag_lab.core.studies.terms import THE_STUDY, StudyExtension, StudyTerms
from hexdag_lab.core.votes.advice import Advice, Reviewer
from hexdag_lab.core.votes.agent import EXECUTOR
from hexdag_lab.core.votes.ballot import Ballot, Choice
from hexdag_lab.core.votes.policies.people import opinion_of
from hexdag_lab.core.votes.policy import Ballots, Electorate, Opinion, Policy, Verdict
from hexdag_lab.core.votes.signed import Proof
from hexdag_lab.core.votes.tally_weights import weights_in_vote

from .rules import NewRules
from .steer import Steer
from .subjects import AnswerSubject, BudgetIncrease, CallSubject, GraphChange, Steering, Subject
from .subjects import kind_of as kind_of
from .tool_call import ProposedCall
from .tool_changes import ApprovalChange

AS_IN = "as in "  #: begins the reason of a change that follows the cells of a notebook


@enum
class ProposalState(StrEnum):
    """The state of a proposal. The page *Architecture* has tables of the meanings and transitions."""

    DRAFT = "DRAFT"
    CHECKING = "CHECKING"
    OPEN = "OPEN"
    APPROVED = "APPROVED"
    APPLIED = "APPLIED"
    REJECTED = "REJECTED"
    EXPIRED = "EXPIRED"
    WITHDRAWN = "WITHDRAWN"
    CONFLICTED = "CONFLICTED"
    SUPERSEDED = "SUPERSEDED"


P = ProposalState

#: the allowed transitions; a state without any is terminal
TRANSITIONS: dict[ProposalState, frozenset[ProposalState]] = {
    P.DRAFT: frozenset({P.CHECKING, P.WITHDRAWN}),
    P.CHECKING: frozenset({P.OPEN, P.REJECTED, P.CONFLICTED, P.SUPERSEDED}),
    P.OPEN: frozenset({P.APPROVED, P.REJECTED, P.EXPIRED, P.WITHDRAWN, P.CONFLICTED, P.SUPERSEDED}),
    P.APPROVED: frozenset({P.APPLIED, P.OPEN, P.REJECTED, P.WITHDRAWN, P.CONFLICTED, P.SUPERSEDED}),
    P.APPLIED: frozenset(),
    P.REJECTED: frozenset(),
    P.EXPIRED: frozenset(),
    P.WITHDRAWN: frozenset(),
    P.CONFLICTED: frozenset(),
    P.SUPERSEDED: frozenset(),
}

#: one line for each state, for display
MEANING: dict[ProposalState, str] = {
    P.DRAFT: "being written",
    P.CHECKING: "its checks run",
    P.OPEN: "open to votes",
    P.APPROVED: "approved, and waiting to be applied",
    P.APPLIED: "applied: it is part of the graph",
    P.REJECTED: "rejected",
    P.EXPIRED: "nobody decided in time",
    P.WITHDRAWN: "withdrawn by its proposer",
    P.CONFLICTED: "the graph has changed, and the change no longer applies",
    P.SUPERSEDED: "nothing left to do: the graph has it already, or another proposal takes its place",
}

TERMINAL = frozenset(state for state, following in TRANSITIONS.items() if not following)


@record
class Check:
    """A fact about a proposal that no vote can overrule.

    Attributes:
        rule: The name of the rule.
        ok: Whether the proposal meets it.
        message: What the check found.
        node: The node concerned, if any.
        fix: What to do if the rule is not met.
    """

    rule: str
    ok: bool
    message: str = ""
    node: str = ""
    fix: str = ""

    def __str__(self) -> str:
        mark = "ok" if self.ok else "no"
        return safe_line(f"{mark}  {self.message or self.rule}" + (f"; {self.fix}" if self.fix and not self.ok else ""))


ENVELOPE = 1.25  #: an approval covers up to this many times the work, cost (P90) and lost work that voters were shown
MORE_LOST = 60.0  #: seconds of additional lost work that an approval always covers


def covered(lost: float) -> float:
    """The seconds of lost work that an approval covers if voters were shown `lost` seconds."""
    return max(ENVELOPE * lost, lost + MORE_LOST)


@record
class Estimate:
    """The estimated impact of a proposal, from a Monte Carlo simulation. Pairs are P50 and P90.

    Attributes:
        later: How many seconds later the run ends; negative if sooner.
        cost: The additional cost of the run; negative if it costs less.
        work: The seconds of work of the nodes that the proposal starts.
        spend: The cost of these nodes.
        ends: The seconds from the estimate until the run ends, if the proposal is applied.
        usual: The assumption for code that has not run yet: log seconds, and the variances between and within kinds of
            nodes.
        known: Whether the code of all nodes that it starts has been measured a few times. If not, the estimate of the
            work is too uncertain to limit an approval, and only the cost does.
        untimed: How many of these nodes have code that has never finished in this run. Their time is only a guess.
    """

    later: tuple[float, float] = (0.0, 0.0)
    cost: tuple[float, float] = (0.0, 0.0)
    work: tuple[float, float] = (0.0, 0.0)
    spend: tuple[float, float] = (0.0, 0.0)
    ends: tuple[float, float] = (0.0, 0.0)
    usual: tuple[float, float, float] | None = None
    known: bool = True
    untimed: int = 0

    def objection(self, now: Estimate) -> str:
        """Explain why an approval of this estimate does not cover a later one.

        The new P50 may be up to `ENVELOPE` times the old P90, so that small changes do not cause another vote.

        Args:
            now: The later estimate.

        Returns:
            The reason; empty if the approval covers it.
        """
        likely_cost, approved_cost = now.spend[0], self.spend[1]  # each pair is (P50, P90)
        if likely_cost > ENVELOPE * approved_cost:
            return f"it is now likely to cost {likely_cost:.2f}, and {approved_cost:.2f} (P90) was voted on"
        # The work counts only if the approved estimate rested on measurements (`known`).
        likely_work, approved_work = now.work[0], self.work[1]
        if self.known and likely_work > ENVELOPE * approved_work:
            return f"it is now likely to take {likely_work:.1f} s of work, and {approved_work:.1f} (P90) was voted on"
        return ""


@record
class Effect:
    """What applying a proposal does to the work in progress. Names of nodes are sorted.

    Attributes:
        keep: The number of finished or running nodes that are not affected.
        start: The nodes that will run because of it.
        restart: The nodes that lose their work and start again.
        cancel: The nodes that lose their work and are cancelled.
        rerun: The nodes that lose their result and run again.
        losses: The attempts that are lost, as (node, fence).
        cost: The cost of the additional attempts, one for each node.
        seconds: The duration of the work that starts, P50.
        lost: The seconds of lost work as shown to voters, or the actual amount once it is applied.
        waves: The number of waves in the graph before and after.
        estimate: The impact on the run; None in older journals.
        asked: How often the voters had to vote again.
        not_undone: For a revert, the actions since the version that it goes back to, as (node, tool, count).
        reopened: The nodes that run again for a further input, or start again, without a `finished=` or `running=`.
    """

    keep: int = 0
    start: tuple[str, ...] = ()
    restart: tuple[str, ...] = ()
    cancel: tuple[str, ...] = ()
    rerun: tuple[str, ...] = ()
    losses: tuple[tuple[str, int], ...] = ()
    cost: Fraction = Fraction(0)
    seconds: float = 0.0
    lost: float = 0.0
    waves: tuple[int, int] | None = None
    estimate: Estimate | None = None
    asked: int = 0
    not_undone: tuple[tuple[str, str, int], ...] = ()
    reopened: tuple[str, ...] = field(default=(), kw_only=True)

    @property
    def warning(self) -> str:
        """Names the actions that a revert does not undo; empty if there are none.

        :meta private:
        """
        calls = [f"{counted(count, 'call')} of {tool} in {node}" for node, tool, count in self.not_undone]
        return safe_line(f"does not undo {', '.join(calls)}") if calls else ""

    def verbs(self) -> dict[str, str]:
        """Return "start", "restart", "cancel" or "re-run" for each affected node."""
        named = (("start", self.start), ("restart", self.restart), ("cancel", self.cancel), ("re-run", self.rerun))
        return {name: verb for verb, names in named for name in names}

    def __str__(self) -> str:
        parts = [f"keeps {self.keep}"]
        named = (("starts", self.start), ("restarts", self.restart), ("cancels", self.cancel), ("re-runs", self.rerun))
        parts += [f"{verb} {', '.join(names)}" for verb, names in named if names]
        if not (self.restart or self.cancel or self.rerun):
            parts.append("nothing cancelled")
        if self.not_undone:
            parts.append(self.warning)
        return " · ".join(parts)


class Tally(NamedTuple):
    """The state of a vote. Its `text` explains it, as in "0.41 of 0.66, needs marie or critic".

    Attributes:
        opinion: The policy's opinion so far.
        ballots: The ballots that were cast.
        weights: Each voter with its weight in this vote. An owner who is no member has some only with a no.
    """

    opinion: Opinion
    ballots: tuple[Ballot, ...]
    weights: tuple[tuple[str, Fraction], ...]

    @property
    def verdict(self) -> str:
        """The verdict so far: "yes", "no", "pending" or "no opinion"."""
        return self.opinion.verdict.value

    @property
    def text(self) -> str:
        """The result so far and the missing votes, in a sentence."""
        return self.opinion.text

    @property
    def needs(self) -> tuple[str, ...]:
        """The voters whose ballots could still decide it, sorted."""
        return self.opinion.needs

    def __str__(self) -> str:
        return safe_line(self.text)


def run_of(id_: str) -> str:
    """The run in the id of a proposal or a question, or "". The rest is a user's text, and may have slashes too."""
    run, slash, _ = id_.partition("/")
    return run if slash else ""


class Request(NamedTuple):
    """A voter's request for changes, and the nodes that it is about (none: the whole proposal)."""

    by: str
    text: str
    nodes: tuple[str, ...]


@record
class Judgement:
    """A person's verdict on a decided proposal: whether it was good, or would have been."""

    good: bool
    by: str
    reason: str = ""
    at: float = 0.0

    def __str__(self) -> str:
        said = f"{self.by} calls it {'good' if self.good else 'bad'}"
        return safe_line(said + (f": {self.reason}" if self.reason else ""))


@record
class Proposal:
    """Something that is voted on: a change of the graph, or else what `raises`, `steers` or `call` holds.

    Times are unix seconds. Fields are stored by position, so a new field goes last. That is why some features have
    several headings.
    """

    # -- What is proposed
    id: str  #: unique within the run
    by: str  #: the proposer's seat; `proposer` has the name to show
    changeset: Changeset  #: the change of the graph
    base: int  #: the number of the version on which the proposal was made
    reason: str = ""  #: why the proposer wants the change
    priority: int = 0  #: the order in queue and inbox, higher first
    apply_from: str = "now"  #: when to apply the approved change: "now", "after:NODE" or "wave"
    at: float = 0.0  #: when the proposal was made

    # -- Checks and vote
    state: ProposalState = ProposalState.CHECKING  #: how far the proposal has come
    why: str = ""  #: the reason for that state
    checks: tuple[Check, ...] = ()  #: the results of the checks, as the voters saw them
    effect: Effect | None = None  #: what the change does to the work in progress
    electorate: Electorate | None = None  #: who votes; None until the vote opens
    ballots: tuple[Ballot, ...] = ()  #: the votes that count
    decided_at: float | None = None  #: when the proposal was decided
    decided_by: str = ""  #: who or what has decided
    version: int | None = None  #: the number of the version that the change became

    # -- Signature
    proof: Proof | None = None  #: the text that the proposer signed, if the seat has a key
    #: the signed changeset, if parts of it were already in the graph and are not voted on
    sent: Changeset | None = None

    # -- A request for more budget
    raises: Budget | None = None  #: an increase of the budget, instead of a change of the graph

    # -- Replies
    in_reply_to: str = ""  #: the earlier proposal that this one replaces, after its voters asked for changes
    depth: int = 1  #: the length of the chain of proposals that led to this one: 1 for a first proposal

    # -- Applying the change
    checked: int = 0  #: the number of the version on which the proposal was last checked
    approved: int = 0  #: the seq of the approval; 0 before
    waits: tuple[str, ...] = ()  #: the nodes that have to finish before the change is applied
    conflict: Conflict | None = None  #: why the change no longer fits
    other: str = ""  #: the proposal that was applied first, and caused the conflict

    # -- Hindsight
    judged: Judgement | None = None  #: a person's later verdict on the decided proposal

    # -- Steering the run
    #: a move of a node, the end of the run, the terms of a study or new rules, instead of a change of the graph
    steers: Steer | None = None

    # -- History
    idle_at: int = 0  #: the run's version, if the run had nothing left to do when the proposal was made; else 0
    first: Changeset | None = None  #: the changeset as it was first put to the vote, if it has been revised since
    renews: str = ""  #: the expired proposal of which this one is a copy

    # -- A study's finding
    evidence: evidence_records.Evidence | None = None  #: what the study has measured
    made: tuple[Evaluation, ...] = ()  #: the study's results, which are not signed before the proposal is applied

    # -- Origin. Both are empty if there is none, and None in the journals of releases that did not record them
    notebook: str | None = None  #: the name of the notebook whose cells the proposal follows
    node: str | None = None  #: the running node that made the proposal

    # -- A study's review
    chosen_by: str = ""  #: who has told the study to propose; empty if the study has ended by itself
    answer: str = ""  #: what the study does about requests for changes, in a sentence; empty until it has them
    advice: tuple[Advice, ...] = ()  #: what the study's reviewers and agents think of the proposal
    reviewing: tuple[Reviewer, ...] = ()  #: the reviewers that have not answered

    # -- What checks have found
    broken: Check | None = None  #: the check that has failed since the vote; `checks` stay as they were
    #: what the change does about the mistakes that `hx.check` has found in a file
    fix: fix_summary.FixSummary | None = None

    # -- More about the vote and the change
    voided: tuple[str, ...] = ()  #: the voter of each ballot that no longer counts, because a new vote was needed
    portable: bytes = b""  #: the digest by which a study recognises a node's change; empty up to release 0.5
    in_dollars: bool = False  #: whether the cost in `raises` is money, because no node of the run declared a cost

    # -- A call of a tool
    call: ProposedCall | None = None  #: the call, instead of a change of the graph

    # -- The test on a queue's past cases
    shown_cases: tuple[str, ...] = ()  #: the cases that the proposer could read; they stay out of the test's verdict
    tests_ended: int = 0  #: how often agents were asked to vote again, because the test had ended

    # -- Tools. The first two are empty in the journals of releases that did not record them
    approval_changes: tuple[ApprovalChange, ...] = ()  #: the tools whose `approve=` the change touches
    edited_actions: tuple[str, ...] = ()  #: the tools that act, and whose code the change edits
    #: the request that asks for the call again, with a message that came before the action began. An approved proposal
    #: stays APPLIED, but its yes has started nothing
    replaced_by: str = ""

    # -- A queue's verdicts
    broken_cases: int = 0  #: how many past cases broke in the test, when voters rejected the proposal
    back_to: int = 0  #: the version to go back to, if this is the revert that a verdict "worse" offers

    # -- Title and edits
    #: the heading in the proposer's words, or empty; `title_of` has one for every proposal
    title: str = field(default="", kw_only=True)
    edits: str = field(default="", kw_only=True)  #: somebody else's proposal, of which this one is a person's edit
    edited_by: tuple[str, ...] = field(default=(), kw_only=True)  #: the ids of such edits of this proposal

    # -- After the approval
    #: how the approved call has failed, unless a repeat has succeeded
    call_error: str = field(default="", kw_only=True)
    #: the nodes that do not start between the approval and the new version
    holds: tuple[str, ...] = field(default=(), kw_only=True)
    #: why the approved call was given up before it began
    why_not_run: str = field(default="", kw_only=True)
    is_answer: bool = field(default=False, kw_only=True)  #: its `node` gives itself a `CodeAnswer`, and nothing else
    is_goal_note: bool = field(default=False, kw_only=True)  #: the lab tells a task why the goal is not met
    asked_again: int = field(default=0, kw_only=True)  #: how often agents that had missed their review were asked again

    @property
    def answered_node(self) -> str:
        """The node that it gives an answer, if it `is_answer`."""
        assert self.is_answer
        assert self.node is not None
        return self.node

    @property
    def counts_for_caps(self) -> bool:
        """Whether it counts towards its agent's cap on proposals. A renewal and an answer were asked for."""
        return not (self.renews or self.is_answer)

    @property
    def touches_approve(self) -> bool:
        """Whether it changes a tool's `approve=`, or what that reads."""
        return bool(self.approval_changes)

    @property
    def increase(self) -> str:
        """By how much it raises the budget: "$3.00"; empty if it does not."""
        return "" if self.raises is None else self.raises.describe(in_dollars=self.in_dollars)

    @property
    def awaited_reviewers(self) -> dict[str, Reviewer]:
        """The reviewers whose advice can still inform the vote, by the id under which they are called."""
        if self.state is not ProposalState.OPEN:
            return {}
        return {reviewer.seat.id: reviewer for reviewer in self.reviewing if reviewer.seat is not None}

    @property
    def proposer(self) -> str:
        """The name to show. It differs from `by` for a fix, a node without an agent, and people's work in a study."""
        if self.by == EXECUTOR and self.fix is not None:
            return "check"
        if self.node and (self.by == EXECUTOR or self.call is not None):
            return self.node
        if self.by != THE_STUDY or self.evidence is None or not self.evidence.steps:
            return self.by
        return self.chosen_by or self.evidence.steps[-1].by

    @property
    def byline(self) -> str:
        """The proposer, with the node that has proposed in an agent's name: "scout (node search)"."""
        if self.node and self.node != self.proposer:
            return f"{self.proposer} (node {self.node})"
        return self.proposer

    @property
    def follows(self) -> str:
        """The name of the notebook whose cells it follows; empty if it comes from elsewhere."""
        if self.notebook is not None:
            return self.notebook
        if self.evidence is None and self.reason.startswith(AS_IN):  # all that an earlier release has recorded
            return self.reason.removeprefix(AS_IN)
        return ""

    def without_call_text(self) -> Proposal:
        """Return it for files and other hosts, which get no arguments of a tool."""
        if self.call is None:
            return self
        ballots = tuple(ballot.without_text() if ballot.arguments else ballot for ballot in self.ballots)
        return replace(self, call=self.call.without_text(), ballots=ballots)

    @property
    def correction(self) -> Correction | None:
        """What the approver of a call has changed in it."""
        ballot = next((ballot for ballot in self.ballots if ballot.arguments), None)
        if ballot is None or self.call is None:
            return None
        return Correction(ballot.arguments, ballot.voter, ballot.reason, self.call.tells_model)

    @property
    def decided_call(self) -> ProposedCall | None:
        """Its call, with the corrected arguments if it has any: only those were approved."""
        if self.call is None or (correction := self.correction) is None:
            return self.call
        return replace(self.call, arguments=correction.applied_to(self.call.arguments))

    @property
    def was_done(self) -> bool:
        """Whether a person has decided that its call gets the result of an earlier one."""
        return self.call is not None and self.state is ProposalState.SUPERSEDED and not self.replaced_by

    @property
    def changes_graph(self) -> bool:
        """Whether it becomes a version of the graph once it is applied."""
        return self.raises is None and self.steers is None and self.call is None

    @property
    def opens(self) -> StudyTerms | None:
        """The terms of the study that it opens, if it does."""
        return self.steers if isinstance(self.steers, StudyTerms) else None

    @property
    def extends(self) -> StudyExtension | None:
        """What it adds to the limits of a study, if it does."""
        return self.steers if isinstance(self.steers, StudyExtension) else None

    @property
    def new_rules(self) -> NewRules | None:
        """The rules that it gives to a queue, if it does."""
        return self.steers if isinstance(self.steers, NewRules) else None

    @property
    def subject(self) -> Subject:
        """What it asks for. The journal has a field for each kind."""
        if (call := self.decided_call) is not None:
            return CallSubject(call)
        if self.steers is not None:
            return Steering(self.steers)
        if self.raises is not None:
            return BudgetIncrease(self.increase)
        if self.is_answer:
            return AnswerSubject(self.answered_node)
        return GraphChange(self.changeset, self.fix)

    @property
    def kind(self) -> str:
        """Its kind: see `kind_of`, or "budget", "move", "cancel", "study", "rules" or "tool_call"."""
        return self.subject.kind

    @property
    def summary(self) -> str:
        """One line: "+3 nodes, +1 edge", "the budget raised by 3.00", "train moves to w1"."""
        return self.subject.summary

    @property
    def keeps_user_model(self) -> bool:
        """Whether its new model joins a comparison in the user's file, where the original stays."""
        return regions.tidying_in(self.changeset.new_specs.get(CELLS)).keeps_user_model

    @property
    def parts(self) -> list[change_parts.ProposedPart]:
        """What the user may leave out; nothing unless the study of a file has proposed it."""
        return change_parts.proposed_parts(self.id, self.evidence, keeps_user_model=self.keeps_user_model)

    @property
    def action(self) -> str:
        """A title with a verb and names: "add fit_10 … fit_15"."""
        return self.subject.action

    @property
    def seen(self) -> str:
        """The effect digest (hex) that ballots refer to; empty if there is no effect."""
        return "" if self.effect is None else effect_digest(self.changeset, self.effect).hex()

    @property
    def requests(self) -> tuple[Request, ...]:
        """The changes that its voters ask for."""
        asked = (b for b in self.ballots if b.choice == Choice.REQUEST_CHANGES)
        return tuple(Request(b.voter, b.reason, b.nodes) for b in asked)

    @property
    def terminal(self) -> bool:
        """Whether its state is final."""
        return self.state in TERMINAL

    @property
    def was_overtaken(self) -> bool:
        """Whether another change has ended its vote, by conflicting with it or by bringing the same work first."""
        is_needless = self.state is ProposalState.SUPERSEDED and not self.other
        has_ended = self.state is ProposalState.CONFLICTED or is_needless
        return self.changes_graph and has_ended and self.electorate is not None and not self.approved

    @property
    def ballots_of_people(self) -> tuple[Ballot, ...]:
        """The yes or no of each person who has cast one."""
        people = {seat.id for seat in self.electorate.seats if seat.human} if self.electorate else set()
        answers = (ballot for ballot in self.ballots if ballot.present and ballot.choice is not Choice.ABSTAIN)
        return tuple(ballot for ballot in answers if ballot.voter in people)

    def cast(self) -> Ballots:
        """The ballots by voter."""
        return {ballot.voter: ballot for ballot in self.ballots}

    def tally(self, policy: Policy, now: float, viewer: str | None = None) -> Tally:
        """The result of the vote at a time, as visible to `viewer`; None sees everything."""
        if self.electorate is None:
            return Tally(Opinion(Verdict.NO, self.why), (), ())
        at = now if self.decided_at is None else self.decided_at
        opinion = opinion_of(policy, self.cast(), self.electorate, at)
        if self.call is not None and self.state is ProposalState.SUPERSEDED:
            opinion = Opinion(Verdict.NO, self.why)
        ballots = self.seen_by(viewer, policy)  # the owner's weight would give a sealed no away
        weights = weights_in_vote(policy, {ballot.voter: ballot for ballot in ballots}, self.electorate)
        if viewer is not None and self.sealed_to(viewer, policy):
            text = f"{len(self.ballots)} of {len(self.electorate.seats)} have answered; sealed until you vote"
            opinion = Opinion(opinion.verdict, text, opinion.needs)
        return Tally(opinion, ballots, tuple(weights.items()))

    def sealed_to(self, viewer: str, policy: Policy) -> bool:
        """Whether the ballots of others are hidden from `viewer`: until `viewer` has voted, or the vote is decided."""
        ballot = self.cast().get(viewer)
        return policy.seals() and not self.terminal and (ballot is None or ballot.choice is Choice.ABSENT)

    def seen_by(self, viewer: str | None, policy: Policy) -> tuple[Ballot, ...]:
        """The ballots as visible to `viewer`; None sees everything."""
        if viewer is None:
            return self.ballots
        return tuple(self.shown_to(viewer, ballot, policy) for ballot in self.ballots)

    def shown_to(self, viewer: str, ballot: Ballot, policy: Policy) -> Ballot:
        """A ballot as visible to `viewer`. A request for changes is meant for the proposer, who reads it at once."""
        for_viewer = viewer == self.by and ballot.choice is Choice.REQUEST_CHANGES
        return ballot.sealed if policy.seals() and not for_viewer and self.sealed_to(viewer, policy) else ballot


def effect_digest(changeset: Changeset, effect: Effect) -> bytes:
    """The digest that an approval refers to. It covers the net change with its code, and the work that is lost.

    It also changes each time that voters are asked again, so that old ballots do not count for the new vote."""
    return hash_of((changeset.digest, effect.losses, *([effect.asked] if effect.asked else [])))


def objection(approved: tuple[Changeset, Effect], current: tuple[Changeset, Effect]) -> str:
    """Return why the approval of one (change, effect) does not cover the current one; empty if it does.

    An approval covers the same change, as long as its work, cost and lost work stay within `ENVELOPE` times what the
    voters saw. It does not matter which attempts are lost, because on a busy run they differ after every vote.
    """
    approved_change, approved_effect = approved
    current_change, current_effect = current
    if approved_change.digest != current_change.digest:  # the rebase has dropped a part
        return "part of it is in the graph already"
    return _why_too_large(approved_effect, current_effect)


def _why_too_large(before: Effect, after: Effect) -> str:
    """Why more is lost, or likely to be spent, than an approval covers."""
    if after.lost > covered(before.lost):
        return f"it now throws away {after.lost:.0f} s of work, and {before.lost:.0f} s was voted on"
    if before.estimate is None or after.estimate is None:
        return ""
    return before.estimate.objection(after.estimate)


class NewVote(NamedTuple):
    """A second vote on an approved proposal: its reason, and who is asked. Empty `voters` means everybody."""

    why: str
    voters: tuple[str, ...] = ()


def vote_on_larger_effect(proposal: Proposal, change: Changeset, effect: Effect) -> NewVote | None:
    """Return a new vote if the present change and effect exceed what was approved; None if the approval covers them.

    Each yes covers what its voter was shown, with a margin, or else the limits that the voter has put on the ballot.
    """
    voted_effect = proposal.effect
    assert voted_effect is not None
    # Given this effect, `objection` finds no lost work and no cost, and so checks only that the change is the same.
    effect_without_costs = replace(effect, lost=0.0, estimate=None)
    # A study's proposal (it has `evidence`) has no deadline, and the run goes on meanwhile. So higher costs are no
    # reason for a new vote, as long as each affected node has the fate that the voters saw, such as "restart".
    if proposal.evidence is not None and effect.verbs().items() <= voted_effect.verbs().items():
        effect = effect_without_costs

    approvals = [ballot for ballot in proposal.ballots if ballot.choice is Choice.APPROVE and ballot.present]
    has_own_limits = any(ballot.most_lost is not None or ballot.most_cost is not None for ballot in approvals)
    if not has_own_limits:
        why = objection((proposal.changeset, voted_effect), (change, effect))
        return NewVote(why) if why else None
    # Everybody votes again if the change itself differs. Lost work and cost are then compared voter by voter.
    if why := objection((proposal.changeset, voted_effect), (change, effect_without_costs)):
        return NewVote(why)
    return _vote_beyond_own_limits(approvals, voted_effect, effect)


def _vote_beyond_own_limits(approvals: list[Ballot], voted_effect: Effect, effect: Effect) -> NewVote | None:
    """Return a new vote for the voters whose yes does not cover `effect`; None if every yes covers it."""
    reasons = {ballot.voter: why for ballot in approvals if (why := _why_not_covered(ballot, voted_effect, effect))}
    if not reasons:
        return None
    first_reason = next(iter(reasons.values()))
    is_everybody = len(reasons) == len(approvals)
    return NewVote(first_reason, () if is_everybody else tuple(reasons))


def _why_not_covered(ballot: Ballot, before: Effect, now: Effect) -> str:
    """Why a yes does not cover an effect; empty if it does."""
    if ballot.most_lost is not None and now.lost > ballot.most_lost:
        lost = f"{now.lost:.0f}" if now.lost >= 10 else f"{now.lost:.1f}"
        return f"it now throws away {lost} s of work, and {ballot.voter} accepts {ballot.most_lost:g} s at most"
    cost = max(float(now.cost), now.estimate.spend[0] if now.estimate else 0.0)
    if ballot.most_cost is not None and cost > ballot.most_cost:
        return f"it is now likely to cost {cost:.2f}, and {ballot.voter} accepts {ballot.most_cost:g} at most"
    # A voter's own limit replaces the usual margin, so the figure that it limits is left out of the usual comparison.
    if ballot.most_lost is not None:
        now = replace(now, lost=0.0)
    if ballot.most_cost is not None and now.estimate is not None:
        now = replace(now, estimate=replace(now.estimate, spend=(0.0, 0.0)))
    return _why_too_large(before, now)


def made_by(by: str, proposal: Proposal | None) -> str:
    """The name to show for a version that is recorded as made by `by`: that of the node, if one has proposed it."""
    return proposal.proposer if proposal is not None and proposal.node else by
