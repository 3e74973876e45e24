"""`ProposalHandle`: a proposal as its proposer and its voters hold it."""

from __future__ import annotations

import asyncio
import os
import time
from collections.abc import Generator, Iterable, Mapping
from dataclasses import replace
from typing import Any, NamedTuple, TypedDict, Unpack

from hexdag_lab.agents import Agent, name_of
from hexdag_lab.core.base import screens
from hexdag_lab.core.base.errors import AlreadyDecided, HexdagError, NotAllowed, Refused
from hexdag_lab.core.base.safe_text import safe_line
from hexdag_lab.core.base.secrets import secrets_among
from hexdag_lab.core.base.titles import as_title
from hexdag_lab.core.base.wording import counted
from hexdag_lab.core.dag.changeset import Changeset
from hexdag_lab.core.dag.node import NodeRef
from hexdag_lab.core.dag.node import name_of as node_name
from hexdag_lab.core.evidence.evidence import Evidence
from hexdag_lab.core.evidence.fix_summary import FixSummary
from hexdag_lab.core.evidence.proposed_parts import ProposedPart
from hexdag_lab.core.machine import messages as ms
from hexdag_lab.core.machine.case_tests.results import test_of
from hexdag_lab.core.machine.explain.markdown import pull_request
from hexdag_lab.core.machine.explain.needed import needed_for
from hexdag_lab.core.machine.explain.title import title_of_edit
from hexdag_lab.core.machine.proposals.edits import may_edit
from hexdag_lab.core.machine.proposals.other_results import reverted, set_in_name_of, with_late_reruns
from hexdag_lab.core.machine.proposals.renewal import renewal_id
from hexdag_lab.core.machine.proposals.tool_voters import visible_to
from hexdag_lab.core.machine.queues.case_offer import DEFAULT_CASES, CasesOffer, offer_test
from hexdag_lab.core.machine.queues.watches import revert_target
from hexdag_lab.core.machine.state import RunState
from hexdag_lab.core.machine.studies.opening import evidence_now, prompts_of
from hexdag_lab.core.proposals.corrections import changed_arguments, secret_in_correction, typed_value
from hexdag_lab.core.proposals.proposal import Proposal, ProposalState, Request
from hexdag_lab.core.proposals.steer import Steer
from hexdag_lab.core.proposals.tool_call import only_by_its_node, takes_no_arguments
from hexdag_lab.core.runs.budget import Budget
from hexdag_lab.core.runs.value import ValueRef
from hexdag_lab.core.votes.ballot import Choice, ChoiceLike, ceiling, choice_of, which_counts
from hexdag_lab.runtime.publish.call_context import call_alerts, with_edits
from hexdag_lab.runtime.publish.case_so_far import case_so_far
from hexdag_lab.runtime.publish.feed import Feed
from hexdag_lab.runtime.publish.receipts import receipt
from hexdag_lab.runtime.publish.results_shown import Receipt
from hexdag_lab.runtime.publish.run_view import ProposalView, RunView
from hexdag_lab.runtime.publish.trial_actions import trial_change_lines
from hexdag_lab.worker.context import context as node_context

from . import rules_file
from .connection.connection import BallotSaved, Connection
from .file_check import checked_state
from .file_support import file_support
from .kernel import public_names
from .pull.preview import reviewed_diff
from .results import warn_user
from .run_index import unknown_id
from .source_change import stored_functions
from .tested_proposal import ProposalTest, check_cases
from .trial import TrialHandle
from .trial_plans import plan_for_proposal
from .waiting import awaited, needed, wait


class Voted(NamedTuple):
    """A remark on a ballot. If `waits` is true, the ballot is saved until the run continues."""

    text: str
    waits: bool = False

    def __str__(self) -> str:
        return self.text

    def __repr__(self) -> str:
        return self.text


class BallotOptions(TypedDict, total=False):
    """The keyword arguments of `ProposalHandle.vote`."""

    nodes: Iterable[NodeRef]
    seen: str
    most_lost: float | None
    most_cost: float | None
    in_bulk: bool
    arguments: Mapping[str, Any] | None
    for_all: bool


class ProposalOptions(TypedDict, total=False):
    """The optional fields of `messages.Propose`."""

    priority: int
    apply_from: str
    raises: Budget | None
    steers: Steer | None
    notebook: str
    fix: FixSummary | None
    back_to: int
    edits: str


class ProposalHandle(ProposalView):
    """A proposal of a run. Each attribute shows the proposal as it is now.

    Example:
        >>> p = run.set_params("fit", {"depth": 6}, by="scout")
        >>> print(p.effect)
        >>> p.vote("dana", "approve")
        >>> p.wait()  # or: await p
    """

    def __init__(self, connection: Connection, run_id: str, id_: str) -> None:
        self._connection, self._run_id, self._id = connection, run_id, id_
        self._pin = connection.feed(run_id).pin()  # keeps the run in memory
        self._viewer = connection.owner.id
        if id_ not in self._state.proposals:
            raise unknown_id("proposal", id_, run_id, self._state.proposals)

    @property
    def _state(self) -> RunState:
        return self._connection.feed(self._run_id).state

    def _read(self, node: str, fence: int, value: ValueRef) -> Any:
        """Load a node's stored value."""
        # The reader is not kept: the digest of a function that uses this handle would walk the whole lab.
        return self._connection.client.reader(self._run_id)(node, fence, value)

    @property
    def _proposal(self) -> Proposal:
        return self._state.proposals[self._id]

    @property
    def view(self) -> ProposalView:
        """A read-only snapshot of the proposal."""
        state = self._state
        return ProposalView(state.proposals[self._id], state, self._viewer, read=self._read)

    @property
    def run_state(self) -> RunState:
        """The current state of its run. A changed file outdates the evidence of a study, so files are checked for it.

        :meta private:"""
        proposal = self._proposal
        waits = proposal.evidence is not None and not proposal.terminal
        return checked_state(self._connection, self._run_id) if waits else self._state

    @property
    def why(self) -> str:
        """Why the proposal is in its state. While it is open and this region is cut off, the text says so."""
        view = self.view
        return view.why if view.terminal else self._connection.cut_off or view.why

    @property
    def diff(self) -> str:
        """The unified diff against the version that it was made on: of your file if it is known, else of the nodes."""
        state = self._state
        return reviewed_diff(state, state.proposals[self._id], earlier=stored_functions(self._connection.shipping)).text

    @property
    def evidence(self) -> Evidence | None:
        """What a study has measured about the change. While it is open, this compares the run's files with the disk."""
        evidence = evidence_now(self.run_state, self._proposal)
        if evidence is None or evidence.row_changes is None:
            return evidence
        from .scored_rows.of_studies import with_row_texts  # NumPy is slow to load

        return with_row_texts(self._connection, evidence)

    @property
    def parts(self) -> list[ProposedPart]:
        """What `Study.propose` can leave out: each feature of the finder, the model, and other agents' experiments.

        Only the proposal of a notebook's or script's study has parts."""
        return self._proposal.parts

    @property
    def priority(self) -> int:
        """The order in queue and inbox, higher first."""
        return int(self._proposal.priority)

    @property
    def receipt(self) -> Receipt | None:
        """The outcome of the change: its work and cost, and the run's objective before and after."""
        state = self._state
        proposal = state.proposals[self._id]
        if proposal.version is None or proposal.effect is None or proposal.version < 2:
            return None
        if proposal.version > len(state.versions):  # the event of its version has not arrived yet
            return None
        return receipt(RunView(state, self._connection.client.reader(self._run_id)), proposal.version)

    @property
    def trial(self) -> TrialHandle | None:
        """The results of a trial of its nodes before the vote; None if there was no trial."""
        return TrialHandle(self._connection, self._run_id, self._id) if self._id in self._state.trials else None

    def to_markdown(self) -> str:
        """Return it as the text of a pull request: title, verdict, checks, diff, and the votes with their reasons.

        HTML and Markdown in a reason, a name or the code are shown as text.
        """
        state = self.run_state
        proposal = state.proposals[self._id]
        earlier = stored_functions(self._connection.shipping)
        diff = reviewed_diff(state, proposal, earlier=earlier, prompts=prompts_of(state, proposal))
        lines = diff.text.removesuffix("\n").split("\n") if diff.text else []
        view = RunView(state, self._connection.client.reader(self._run_id), self._viewer)
        tried = list(trial_change_lines(view, self._id))
        visible_proposal = visible_to(state, proposal, self._viewer) if self._viewer else proposal
        alerts = call_alerts(view, visible_proposal)
        case = case_so_far(view, visible_proposal)
        text = pull_request(state, proposal, lines, diff.unseen, self._viewer, tried, alerts=alerts, case=case)
        return text.around(lines)

    def _repr_mimebundle_(self, **_: Any) -> dict[str, Any]:
        return screens.bundle(self, repr(self))

    def _ipython_display_(self) -> None:
        from IPython.display import publish_display_data

        try:
            screens.show(self, "outputs")
        except ImportError:
            publish_display_data({"text/plain": repr(self)})

    @property
    def followed(self) -> tuple[Feed, str]:
        """The feed of its run, and its id.

        :meta private:"""
        return self._connection.feed(self._run_id), self._id

    def try_out(
        self,
        by: Agent | str | None = None,
        *,
        items: int | Iterable[Any] | None = None,
        sample: bool = True,
        via: str = "notebook",
        seen: str = "",
    ) -> TrialHandle:
        """Run the proposed nodes once before the vote, on their real inputs. Read their code first.

        This is a signed approval of one execution, and its cost counts. If the proposal is applied, the results are
        used, unless an input has changed.

        Args:
            by: A person whose vote would be enough. Defaults to the lab's owner.
            items: Run its maps only on the first so many items, or on a list of positions or keys, and without
                `sample`. Such results are not used later, but the answers of models are replayed.
            sample: Whether nodes with `@hx.node(sample=fn)` run on the reduced inputs that `fn` returns. Such results
                are not used later.
            via: Where the request was made, for the audit.
            seen: The `effect_digest` that the person saw. If the proposal has changed since, nothing runs.

        Returns:
            The trial, which has only just started.

        Raises:
            NotAllowed: If that person's vote would not be enough.
            AlreadyDecided: If the proposal is not open.
            Refused: If the proposal has changed since `seen`, or cannot be tried.
        """
        who = name_of(by or self._connection.owner)
        plan = None if items is None else plan_for_proposal(self.changeset, items)
        seen = seen or self.effect_digest or ""
        self._command(ms.TryOut(time.time(), self._id, who, via, seen, sample and plan is None, plan=plan))
        return TrialHandle(self._connection, self._run_id, self._id)

    def estimate_test(
        self, cases: int = DEFAULT_CASES, *, budget: float | None = None, by: Agent | str | None = None
    ) -> CasesOffer:
        """Return the size and the price of `test`, whether the money is enough, and which tools really run."""
        state = self._state
        who = name_of(by or self._connection.owner)
        return offer_test(state, self._id, check_cases(state, cases), by=who, budget=Budget(cost=budget).cost)

    def test(
        self,
        cases: int = DEFAULT_CASES,
        *,
        budget: float | None = None,
        by: Agent | str | None = None,
        via: str = "notebook",
        seen: str = "",
    ) -> ProposalTest:
        """Run a queue's past cases dry, as proposed and as it is now, and compare the two. Read the code first.

        Model calls are paid. Tools without `@hx.tool` really run, and a warning names them. Calling this again keeps
        the results so far, and runs only the cases that are new, have a new rating, or were not checked.

        Args:
            cases: How many done cases to draw at random, besides all rated ones.
            budget: The most that it may cost, in dollars. If `by` can raise the queue's budget without a vote, this
                money comes on top of it. Otherwise, tests may use half of what is left of that budget.
            by: The queue's owner, or a person whose vote would be enough. Defaults to the lab's owner.
            via: Where the request was made, for the audit.
            seen: The `effect_digest` that the person saw. If the proposal has changed since, nothing runs.

        Returns:
            The test, which has only just started.

        Raises:
            NotAllowed: If `by` is no such person.
            AlreadyDecided: If the proposal is not open.
            Refused: If it is no change of a queue, or the queue has no done case.
        """
        warning = self.estimate_test(cases, budget=budget, by=by).warning
        if warning and not seen:  # a card has shown it, and it would land in an unrelated cell
            warn_user(warning, UserWarning)
        who = name_of(by or self._connection.owner)
        seen = seen or self.effect_digest or ""
        limit = Budget(cost=budget).cost
        self._command(ms.TryOut(time.time(), self._id, who, via, seen, cases=int(cases), budget=limit))
        return ProposalTest(self._connection, self._run_id, self._id, card=self)

    @property
    def last_test(self) -> ProposalTest | None:
        """Its latest test on past cases; None if nobody has started one."""
        if test_of(self._state, self._id) is None:
            return None
        return ProposalTest(self._connection, self._run_id, self._id, card=self)

    def vote(
        self,
        by: Agent | str,
        choice: ChoiceLike,
        reason: str = "",
        via: str = "notebook",
        *,
        nodes: Iterable[NodeRef] = (),
        seen: str = "",
        most_lost: float | None = None,
        most_cost: float | None = None,
        in_bulk: bool = False,
        arguments: Mapping[str, Any] | None = None,
        for_all: bool = False,
    ) -> Voted | None:
        """Cast a ballot. While the vote is open, the last ballot of each voter counts.

        Args:
            by: The voter.
            choice: "approve", "reject", "abstain" or "request_changes". True approves, and False rejects. A call that
                has an `earlier_step` also takes "it was done": it then gets that result, and does not run.
            reason: The voter's reason, which the proposer can read.
            via: Where the ballot was cast, for the audit.
            nodes: The nodes that a request for changes is about.
            seen: The `effect_digest` that the voter saw. If the effect has changed since, the ballot is refused.
            most_lost: For an approval, the maximum seconds of work that applying the change may discard.
            most_cost: For an approval, the maximum cost of the change. Above either limit, the voter is asked again.
            in_bulk: Whether the voter decides many proposals at once. Such a yes earns agents no trust.
            arguments: For the approval of a call, new values for some of its plain arguments. Only a person whose yes
                alone decides may give them, and only if a model has asked for the call, or its tool has `edited=`.
            for_all: With "it was done", also answer the node's other calls of that tool in which only prose differs:
                those that wait, and those that come before the run is next changed.

        Returns:
            None, or a remark: that this ballot replaces an earlier one, that it is saved until the lab has a leader,
            what a study does about a request for changes, or whom the proposal waits for if a person's ballot
            cannot decide it.

        Raises:
            NotAllowed: If `by` has no vote on this proposal.
            AlreadyDecided: If the proposal is not open.
            Refused: If the call cannot take these `arguments`. The vote stays open.

        Example:
            >>> p.vote("dana", "approve", "cheap enough")
            >>> call.vote("dana", "approve", arguments={"amount": 450})

        Notes:
            When you correct the call of a tool:

            - An argument cannot be changed if it has a masked secret, or a function in its annotation, such as an
              `AfterValidator`.
            - The vote signs the new values. The step has `arguments` as they ran and `proposed_arguments`, and the
              audit shows both.
            - A replay keeps the correction, and so do "run it again" and a harmless repeat, as of a PUT that got HTTP
              500.
            - If the call has had no effect (it got a 4xx or a 503, could not connect, or sent no write) and is tried
              again, a person is asked again, because the new try has the uncorrected values. So it is if a model
              repeats the call in other words.

            How long a vote on a call holds:

            - If an approved try may have acted, and a message or an edit has come since, you are first asked whether it
              was done, even if the tool is idempotent. The question shows the message. "Run it again" then needs a new
              vote, and keeps the idempotency key.
            - A rejected call that comes again in a loop, with `retries=` or after a restart gets the same no.
            - If it comes again after a retry, a rerun or a move, or its caller tries again after it has read a later
              message or note, it is put to the vote with that no on its card, even if the new code would not ask. A
              call that is only replayed after a note keeps its no.
            - If a no has led to an action, such as a mail that asks for a photo, a retry or a move replays both.

            When only people decide a call:

            - The agents' part of the policy drops out, and the rest stays. `Owners({"*": "checker"}) & Owners({"*":
              "lena"})` still needs Lena, also if the checker abstains. A quorum shrinks to the number of people who can
              vote, and one of them must say yes. If the policy has only agents, any person decides.
        """
        message = self._ballot(
            by,
            choice,
            reason,
            via,
            nodes=nodes,
            seen=seen,
            most_lost=most_lost,
            most_cost=most_cost,
            in_bulk=in_bulk,
            arguments=arguments,
            for_all=for_all,
        )
        old = self._proposal.cast().get(message.by)
        deciders = self._deciders_instead_of(message.by)
        try:
            answer = self._command(message)
        except AlreadyDecided as late:
            # A program that votes on all its proposals in turn cannot know that an earlier vote has ended this one.
            if self._proposal.was_overtaken:
                return self._remark_on_overtaken(message)
            view = RunView(self.run_state, self._connection.client.reader(self._run_id))
            raise with_edits(late, view, self._id, message.by) from None
        rules_file.write_lines(self._connection, self._run_id)
        evidence = self._proposal.evidence
        if message.choice is Choice.APPROVE and evidence is not None and evidence.new_columns:
            file_support().remember_approval(self._connection, self._state, self._id, message.by)
        if isinstance(answer, BallotSaved):
            return Voted(str(answer), waits=True)
        if evidence is not None and message.choice is Choice.REQUEST_CHANGES and self.answer:
            self._connection.read(evidence.study)  # a follower reads the two journals apart
            return Voted(safe_line(self.answer))
        if message.for_all:
            return Voted(self._what_is_covered())
        remarks = [which_counts(message.by, message.choice, old)] if old is not None and old.present else []
        if deciders and self.state is ProposalState.OPEN and (not remarks or evidence is not None):
            remarks.append(f"the vote is recorded, but does not decide: {self._id} waits for {deciders}")
        return Voted("; ".join(remarks)) if remarks else None

    def _remark_on_overtaken(self, ballot: ms.CastBallot) -> Voted:
        remark = safe_line(f"the vote does not count, because {self._id} is {self.state}: {self.why}")
        is_from_code = ballot.via == "notebook" and not ballot.seen  # a card and a terminal show the remark
        if is_from_code and ballot.choice is Choice.APPROVE and self.state is ProposalState.CONFLICTED:
            warn_user(remark, UserWarning)
        return Voted(remark)

    def _what_is_covered(self) -> str:
        """Say how many calls the answer "it was done" has settled, and how many are left."""
        state, call = self._state, self._proposal.call
        assert call is not None
        answer = self._proposal.other or self._id
        count = sum(
            proposal.was_done and answer in (proposal.id, proposal.other) for proposal in state.proposals.values()
        )
        text = f"kept what was done for {counted(count, 'call')} of {call.name}, and for reworded ones still to come"
        calls = filter(None, (proposal.call for proposal in state.open_proposals()))
        left = sum((other.node, other.name) == (call.node, call.name) for other in calls)
        return safe_line(f"{text}; {left:,} left to decide" if left else text)

    def _deciders_instead_of(self, voter: str) -> str:
        """Return whom the proposal waits for, if the voter is a person who is not among them."""
        state = self._state
        if voter not in state.seats or not state.seats[voter].human:
            return ""
        voters = needed_for(state, state.proposals[self._id], voter)
        return "" if voter in voters.names else voters.words()

    def renew(
        self,
        by: Agent | str,
        choice: ChoiceLike,
        reason: str = "",
        *,
        via: str = "notebook",
        **about: Unpack[BallotOptions],
    ) -> ProposalHandle | Voted:
        """Renew an expired proposal, and cast one ballot on it.

        The renewal has the same proposer and change, a new deadline, and this proposal's id followed by "r". Earlier
        ballots do not count for it.

        Args:
            by: The voter: a person other than the proposer.
            choice: "approve", "reject", "abstain" or "request_changes".
            reason: The voter's reason.
            via: Where the ballot was cast, for the audit.
            **about: The keyword arguments of `vote`.

        Returns:
            The renewal; or, if the lab has no leader, the remark that the ballot is saved until it has one.

        Raises:
            NotAllowed: If `by` may not vote on it.
            Refused: If the proposal has not expired, or no longer fits the run.

        Example:
            >>> p.renew("dana", "approve").wait()
        """
        new = renewal_id(self._id)
        answer = self._command(replace(self._ballot(by, choice, reason, via, **about), proposal=new, renews=self._id))
        if isinstance(answer, BallotSaved):
            return Voted(str(answer), waits=True)
        self._connection.feed(self._run_id).wait(lambda state: new in state.proposals, 30)
        return ProposalHandle(self._connection, self._run_id, new)

    def _ballot(
        self, by: Agent | str, choice: ChoiceLike, reason: str, via: str, **about: Unpack[BallotOptions]
    ) -> ms.CastBallot:
        if unknown := sorted(about.keys() - BallotOptions.__annotations__.keys()):
            raise TypeError(f"a ballot has no option {unknown[0]!r}; it has {', '.join(BallotOptions.__annotations__)}")
        if self._proposal.call is not None:
            _refuse_in_node(self._id)
        said = choice_of(choice)
        return ms.CastBallot(
            at=time.time(),
            proposal=self._id,
            by=name_of(by),
            choice=said,
            reason=reason or "",
            via=via,
            nodes=tuple(node_name(node) for node in about.get("nodes", ())),
            seen=about.get("seen", ""),
            most_lost=ceiling(about.get("most_lost"), "most_lost", said),
            most_cost=ceiling(about.get("most_cost"), "most_cost", said),
            in_bulk=bool(about.get("in_bulk")),
            arguments=self._encode_correction(about.get("arguments")),
            for_all=bool(about.get("for_all")),
        )

    def typed_arguments(self, texts: Mapping[str, str]) -> dict[str, Any]:
        """Return the `arguments=` of a vote from what a person has typed for each.

        :meta private:"""
        if (call := self._proposal.call) is None:
            raise takes_no_arguments(self._id)
        return {name: typed_value(call, name, text) for name, text in texts.items()}

    def _encode_correction(self, arguments: Mapping[str, Any] | None) -> str:
        if arguments is None:
            return ""
        if (call := self._proposal.call) is None:
            raise takes_no_arguments(self._id)
        changed = changed_arguments(call, arguments)
        if any(secret in changed for secret in secrets_among(os.environ)):  # the controller knows only their looks
            raise secret_in_correction("arguments")
        return changed

    def judge(self, good: bool, by: Agent | str | None = None, reason: str = "") -> None:
        """Record how the decided proposal turned out, or would have if it was rejected. Voters earn trust from this.

        Args:
            good: Whether the change was good.
            by: A person who did not propose it. Defaults to the lab's owner.
            reason: The reason for the judgement.

        Raises:
            NotAllowed: If `by` is not a person, or is the proposer.
            Refused: If the proposal is still open.
        """
        if not isinstance(good, bool):
            raise TypeError(f"good must be True or False, not {good!r}")
        self._command(ms.Judge(time.time(), self._id, name_of(by or self._connection.owner), good, reason))

    def propose_again(self, by: Agent | str | None = None, reason: str = "", *, title: str = "") -> ProposalHandle:
        """Propose the same change again, after it was rejected or has expired. A resting run wakes for it.

        Nodes that have finished without it would run again, unless they have side effects.

        Args:
            by: The proposer. Defaults to the lab's owner.
            reason: Defaults to the reason of this proposal.
            title: Defaults to the title of this proposal.

        Returns:
            The new proposal.

        Raises:
            Refused: If this proposal is still open, or was applied.
        """
        old = self._proposal
        if old.call is not None:
            raise only_by_its_node(self._id, "proposed again")
        if not old.terminal:
            text = f"{self._id} is {old.state}: it is not decided yet"
            raise Refused(text, rule="undecided", fix="vote on it, or withdraw it first")
        if old.state is ProposalState.APPLIED:
            raise Refused(f"{self._id} was applied", rule="applied", fix="run.rerun(node) runs a node again")
        who = name_of(by or self._connection.owner)
        change = set_in_name_of(old.changeset, who)
        change = with_late_reruns(self.run_state, change.with_intent(reruns_targets=False, interrupts_targets=False))
        return submit(
            self._connection,
            self._run_id,
            change,
            by=who,
            reason=reason or old.reason,
            title=title or old.title,
            raises=old.raises,
            steers=old.steers,
            priority=old.priority,
            apply_from=old.apply_from,
            notebook=old.follows if who == old.by else "",
        )

    def propose_edit(self, change: Changeset, by: str, reason: str) -> ProposalHandle:
        """Propose `change` in place of this proposal, which is suspended until that is decided.

        :meta private:"""
        old = self._proposal
        is_own = by == old.by and not old.terminal
        return submit(
            self._connection,
            self._run_id,
            self._connection.shipping.changeset(change),
            by=by,
            reason=reason,
            title=title_of_edit(old),
            priority=old.priority,
            apply_from=old.apply_from,
            in_reply_to=old.id if is_own else "",
            edits=old.id if not is_own and may_edit(self._state, old, by) else "",
        )

    def propose_revert(self, by: Agent | str | None = None, reason: str = "", *, title: str = "") -> ProposalHandle:
        """Propose to take back this change of a queue, whose `outcome` is "worse". The revert can be tested first.

        If the verdict also names the change before, this takes back both.

        Args:
            by: The proposer. Defaults to the lab's owner.
            reason: Defaults to the figures of the verdict.
            title: Defaults to "Back to v3", with the version that it goes back to.

        Returns:
            The revert. If one is open already, that one.

        Raises:
            Refused: If the change is not "worse", or the queue has a later version.
        """
        state = self._state
        outcome = self.outcome
        if outcome is None or outcome.verdict != "worse":
            text = f'{self._id} has no verdict "worse"'
            raise Refused(text, rule="not-worse", fix="revert(to=…) of its run goes back to any version")
        target = revert_target(state, outcome)
        if outcome.version != state.version:
            text = f"{self._id} has made v{outcome.version}, and the queue has moved on to v{state.version}"
            raise Refused(text, rule="moved-on", fix=f"its revert(to={target}) takes back the later changes too")
        for other in state.open_proposals():
            if (other.back_to, other.base) == (target, state.version):
                return ProposalHandle(self._connection, self._run_id, other.id)
        reason = reason or f"back to v{target}, since v{outcome.version} is {outcome}"
        title = title or f"Back to v{target}"
        change = reverted(state, target)
        return submit(self._connection, self._run_id, change, by=by, reason=reason, title=title, back_to=target)

    def ask_again(self, by: Agent | str | None = None) -> None:
        """Ask the agents again that have failed to review this answer, also if they are suspended. It does not wait.

        Args:
            by: Defaults to the lab's owner.

        Raises:
            Refused: If it is no answer, or no reviewer has failed.
            AlreadyDecided: If it is decided.
        """
        self._command(ms.AskAgain(time.time(), name_of(by or self._connection.owner), self._id))

    def withdraw(self, by: Agent | str | None = None, *, reason: str = "") -> None:
        """Withdraw the proposal.

        Args:
            by: Defaults to the proposer.
            reason: What its card then says.

        Raises:
            NotAllowed: If `by` may not withdraw it.
            AlreadyDecided: If it is decided.
        """
        try:
            self._command(ms.Withdraw(time.time(), self._id, name_of(by or self.by), reason))
        except AlreadyDecided:
            if not self._proposal.was_overtaken:
                raise

    def wait(self, timeout: float | None = None) -> ProposalState:
        """Wait until the proposal is decided. `await p` does the same.

        If somebody rejects it and the vote stays open, a line on the standard error says whose votes are missing.

        Args:
            timeout: The maximum number of seconds to wait.

        Returns:
            The final state.

        Raises:
            TimeoutError: After `timeout` seconds.
            WouldBlock: In a notebook, if only people's votes are missing. A waiting cell can keep you from voting.
        """
        feed = self._connection.feed(self._run_id)
        wait(feed, self._is_decided, timeout, self._awaited_people, proposal=self._id)
        rules_file.write_lines(self._connection, self._run_id)
        return self.state

    def wait_for_requests(self, timeout: float | None = None) -> tuple[Request, ...]:
        """Wait until a voter asks for changes, or the proposal is decided.

        Args:
            timeout: The maximum number of seconds to wait.

        Returns:
            The requests for changes so far; none if it was decided without any.

        Raises:
            TimeoutError: After `timeout` seconds.
            WouldBlock: In a notebook, if the wait cannot end until a person decides.

        Example:
            >>> if p.wait_for_requests():
            ...     p = run.set_params("fit", {"depth": 4}, by="scout", in_reply_to=p)
        """

        def reviewed(state: RunState) -> bool:
            return self._is_decided(state) or bool(state.proposals[self._id].requests)

        wait(self._connection.feed(self._run_id), reviewed, timeout, self._awaited_people, proposal=self._id)
        return self.requests

    def __await__(self) -> Generator[Any, None, ProposalState]:
        return self._awaited().__await__()

    async def _awaited(self) -> ProposalState:
        await awaited(self._connection.feed(self._run_id), self._is_decided, self._awaited_people, proposal=self._id)
        if self._state.rulebook.unwritten:
            await asyncio.to_thread(rules_file.write_lines, self._connection, self._run_id)
        return self.state

    def _awaited_people(self, state: RunState) -> str:
        return needed(state, state.proposals[self._id])

    def _is_decided(self, state: RunState) -> bool:
        proposal = state.proposals.get(self._id)
        return proposal is not None and proposal.terminal

    def _command(self, message: ms.Message) -> object:
        return self._connection.command(self._run_id, message)

    def __dir__(self) -> list[str]:
        return public_names(self)

    def __eq__(self, other: object) -> bool:
        return isinstance(other, ProposalHandle) and (self._connection, self._id) == (other._connection, other._id)

    def __hash__(self) -> int:
        return hash(self._id)


def _refuse_in_node(proposal: str) -> None:
    """Refuse a vote from inside a node, which could use the lab to sign in the name of any of its members."""
    try:
        node = node_context().node
    except HexdagError:
        return
    text = f"the node {node} may not vote on {proposal}, which is a call of a tool"
    raise NotAllowed(text, rule="own-proposal", fix="vote from outside the run, or add an agent and a tool_policy=")


def submit(
    connection: Connection,
    run_id: str,
    changeset: Changeset,
    *,
    by: Agent | str | None,
    reason: str,
    title: str = "",
    in_reply_to: ProposalHandle | str = "",
    **options: Unpack[ProposalOptions],
) -> ProposalHandle:
    """Send a changeset whose code is already stored to the leader, and return the handle of the new proposal.

    The sender chooses the id. If another process takes the same id first, the proposal is sent again with the next.
    """
    proposer, feed = name_of(by or connection.owner), connection.feed(run_id)
    earlier_id = in_reply_to.id if isinstance(in_reply_to, ProposalHandle) else in_reply_to
    title = as_title(title)
    connection.surroundings.update(run_id)  # the new nodes are to run with this process's current settings
    while True:
        state = feed.state
        # Votes on calls of tools are proposals too, but they have their own numbers: t1, t2, and not p1, p2.
        last_number = len(state.proposals) - state.tools.opened
        with connection.proposal_ids.reserve(run_id, state.proposals, last_number) as id_:
            message = ms.Propose(
                time.time(), id_, changeset, proposer, reason, in_reply_to=earlier_id, title=title, **options
            )
            was_id_free = _try_to_propose(connection, run_id, message)
            # Keep the id reserved until this process sees its proposal, whether that is ours or the other process's.
            feed.wait(lambda state: id_ in state.proposals, timeout=30)
        if was_id_free:
            rules_file.write_lines(connection, run_id)
            return ProposalHandle(connection, run_id, id_)


def _try_to_propose(connection: Connection, run_id: str, message: ms.Propose) -> bool:
    """Send a proposal, and return True; False if another proposal has its id. Other refusals are raised."""
    try:
        connection.command(run_id, message)
    except Refused as refused:
        if refused.rule != "id-taken":
            raise
        return False
    return True
