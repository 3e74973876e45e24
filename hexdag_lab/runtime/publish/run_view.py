"""`RunView`: a run at one moment, read-only, as people, agents and screens see it."""

from __future__ import annotations

from collections.abc import Callable, Mapping
from contextlib import suppress
from dataclasses import replace
from fractions import Fraction
from functools import cached_property, partial
from importlib import import_module
from itertools import chain
from numbers import Integral
from types import MappingProxyType
from typing import Any, NamedTuple

from hexdag_lab.core.base.errors import HexdagError, NotFinished, SchemaError, UnknownNode
from hexdag_lab.core.base.field_types import brief
from hexdag_lab.core.base.safe_text import safe_line
from hexdag_lab.core.base.secrets import masked_words
from hexdag_lab.core.base.wording import counted, natural
from hexdag_lab.core.dag import diff as dag_diff
from hexdag_lab.core.dag import shown_tasks
from hexdag_lab.core.dag.changeset import Changeset
from hexdag_lab.core.dag.code.display import text_diff
from hexdag_lab.core.dag.conflict import Conflict
from hexdag_lab.core.dag.dag import Dag
from hexdag_lab.core.dag.node import NodeSpec
from hexdag_lab.core.evidence import change_outcome
from hexdag_lab.core.evidence import evidence as evidence_records
from hexdag_lab.core.machine.explain import conversation as proposal_thread
from hexdag_lab.core.machine.explain import diffs, pass_cost, stage_progress
from hexdag_lab.core.machine.explain import title as proposal_title
from hexdag_lab.core.machine.explain.needed import tally_of
from hexdag_lab.core.machine.explain.outdated import outdated, why_outdated
from hexdag_lab.core.machine.explain.why import why
from hexdag_lab.core.machine.model_calls.ledger import CallEntry
from hexdag_lab.core.machine.proposals import apply_proposal, tool_voters
from hexdag_lab.core.machine.proposals.other_results import stale
from hexdag_lab.core.machine.queues import watches
from hexdag_lab.core.machine.queues.listing import is_listing, listed_count
from hexdag_lab.core.machine.queues.table import is_stage, queue_of
from hexdag_lab.core.machine.state import RunState, Version
from hexdag_lab.core.machine.steps import announced as announced_steps
from hexdag_lab.core.machine.steps import shown_data
from hexdag_lab.core.machine.studies import opening as study_opening
from hexdag_lab.core.proposals.goal_check import GoalCheck
from hexdag_lab.core.proposals.proposal import Check, Effect, Judgement, Proposal, ProposalState, Request, Tally
from hexdag_lab.core.proposals.tool_call import CALL_FAILED, CALL_NOT_RUN, EARLIER_NO, NEW_MESSAGE, caller_in
from hexdag_lab.core.runs.budget import Budget
from hexdag_lab.core.runs.items import Items
from hexdag_lab.core.runs.run import SETTLED, NodeRecord, NodeState, RunStatus, Tried
from hexdag_lab.core.runs.value import DATA_CODECS, ValueRef
from hexdag_lab.core.studies.terms import StudyTerms
from hexdag_lab.core.votes.advice import Advice
from hexdag_lab.core.votes.agent import Seat
from hexdag_lab.core.votes.credit import ToolCredit
from hexdag_lab.core.votes.policies.people import deadline_of
from hexdag_lab.scores.metrics import Metrics, numbers_from_json
from hexdag_lab.serialization import preview as previewing

from . import call_messages, item_list, item_values, past_cases
from . import cases as case_views
from . import proposed_answer as answer_views
from . import step_reader as step_reading
from .call_list import CallList
from .case_passes import was_stage
from .settings import defaults_of, flat, input_shown, inputs_of
from .step_list import RecordedStep, proposed_step

Read = Callable[[str, int, ValueRef], Any]
"""`read(node, fence, kept)`: the value of a result."""
Measured = Callable[[str], Metrics | None]
"""`measured(node)`: the metrics that a running node has reported so far."""


_NO_CALL_LIST = CallList()


def nothing(node: str) -> None:
    """Always None: the `Measured` callback for a view of the past."""


def _read_nothing(node: str, fence: int, ref: ValueRef) -> Any:
    raise HexdagError("this view of a proposal reads no values; use lab.proposal(id)")


def preview(read: Read, name: str, rec: NodeRecord | Tried) -> previewing.Preview:
    """The preview of a result. A pickle is never read for it."""
    if rec.state is not NodeState.SUCCEEDED or rec.result is None:
        return previewing.NONE
    try:
        if rec.preview is not None:
            return previewing.Preview(**numbers_from_json(read(name, rec.fence, rec.preview)))
        if is_listing(rec.result):
            text = counted(listed_count(rec.result), "case")
            return previewing.Preview("text", text, text)
        if rec.result.inline is not None and rec.result.codec in DATA_CODECS:
            return previewing.preview_of(read(name, rec.fence, rec.result))
    except (HexdagError, OSError, TypeError) as error:
        return previewing.Preview("none", f"its preview cannot be read: {error}")
    return previewing.NONE


def _cell(value: Any) -> Any:
    """pandas fails on an int that is too large for a float."""
    return brief(value) if isinstance(value, int) and value.bit_length() > 1000 else value


def _is_int64(value: Any) -> bool:
    return value is None or (isinstance(value, Integral) and abs(int(value)) < 2**63)


class NodeView(NamedTuple):
    """A node in a run.

    Attributes:
        why: Why it is not progressing, if it is waiting.
        attempt: The number of its latest attempt, from 1.
        seconds: How long the last attempt took.
        code_hash: The hash of its code in the latest version, with which its next attempt runs.
        failure: Its error, in words.
        trace: The traceback of that error.
        kept: False if its result is only in the memory of workers.
        reused: Where its result was taken from, if it did not run.
        missed: With `cache=True`, why it had to run.
        ran_code_hash: The hash of the code of its latest attempt, which differs after a reload; empty before the first.
        stale: Why its result is older than its code, inputs or files.
        set_by: Who set its result by hand.
        files: The files and folders that its result depends on, relative to its working directory if they are below
            it.
        files_watched: False for a result of an earlier release, or of a worker on another machine.
        outdated: The cause, if it or a node above it is stale; otherwise empty.
        items: The progress of a map: `total`, `done` and `failed`. None for any other node.
        calls: Its calls of language models, in all attempts.
    """

    name: str
    state: NodeState
    why: str | None
    attempt: int
    version: int
    worker: str
    seconds: float
    code_hash: str
    failure: str = ""
    trace: str = ""
    kept: bool = True
    reused: str | None = None
    missed: str | None = None
    ran_code_hash: str = ""
    stale: str | None = None
    set_by: str | None = None
    files: tuple[str, ...] = ()
    files_watched: bool = True
    outdated: str = ""
    items: Items | None = None
    calls: CallList = _NO_CALL_LIST


class ProposalView:
    """A read-only snapshot of a proposal.

    Args:
        proposal: The proposal.
        state: The state of its run.
        viewer: The agent who looks at it, and may not see sealed ballots. None sees everything.
        read: Reads the values of its `messages`.
    """

    def __init__(
        self, proposal: Proposal, state: RunState, viewer: str | None = None, *, read: Read = _read_nothing
    ) -> None:
        self._moment, self._viewer = (tool_voters.visible_to(state, proposal, viewer), state), viewer
        self._read = read

    @property
    def _proposal(self) -> Proposal:
        return self._moment[0]

    @property
    def _state(self) -> RunState:
        return self._moment[1]

    @property
    def id(self) -> str:
        """Its id, such as "run-1/p2"."""
        return self._proposal.id

    @property
    def state(self) -> ProposalState:
        """Its state, such as OPEN, APPLIED or REJECTED."""
        return self._proposal.state

    @property
    def by(self) -> str:
        """The id of the agent that proposes it; "study" if people have written it in a study. See `proposer`."""
        return self._proposal.by

    @property
    def proposer(self) -> str:
        """The person, agent or node that its card names."""
        return self._proposal.proposer

    @property
    def speaker(self) -> str | None:
        """For a call of a tool, the name of the agent that asks, as in `ModelCall`; else None. It proves nothing."""
        call = self._proposal.call
        return None if call is None else call.speaker or None

    @property
    def title(self) -> str:
        """The title that its proposer gave, which nobody has checked, or else what it changes, in one line."""
        return proposal_title.title_of(self._state, self._proposal)

    @property
    def reason(self) -> str:
        """The reason in the proposer's words, which nobody has checked."""
        return masked_words(self._proposal.reason)

    @property
    def why(self) -> str:
        """Why it is in its state."""
        return self._proposal.why

    @property
    def base(self) -> int:
        """The number of the version that it was made on."""
        return self._proposal.base

    @property
    def changeset(self) -> Changeset:
        """The change: a `Changeset`, empty if it asks for a budget, a move or the end of the run."""
        return self._proposal.changeset

    @property
    def diff(self) -> str:
        """The unified diff of code, parameters and values against the version that it was made on. It never changes."""
        return diffs.proposal_diff(self._state, self._proposal).text

    @property
    def kind(self) -> str:
        """add_node, add_subgraph, replace_node, remove, rewire, composite, results, budget, move, cancel, study or
        tool_call."""
        return self._proposal.kind

    @property
    def summary(self) -> str:
        """The change in one line, such as "+1 node"."""
        return self._proposal.summary

    @property
    def raises(self) -> Budget | None:
        """The increase of the budget that it asks for, instead of a change of the graph."""
        return self._proposal.raises

    @property
    def step(self) -> RecordedStep | None:
        """The call of a tool that it asks for: node, item, name, arguments. None unless its kind is "tool_call"."""
        call = self._proposal.call
        if call is None:
            return None
        step = proposed_step(call)
        if call.injected and (waiting := shown_data.waiting_intent(self._state, self._proposal.id)) is not None:
            step = replace(step, changing=waiting.changing_fields)
        correction = self._proposal.correction
        if correction is None:
            return step
        arguments = step.arguments | correction.values
        return replace(step, arguments=arguments, proposed_arguments=step.arguments, corrected_by=correction.by)

    @property
    def messages(self) -> list[Any]:
        """For the call of a case, the values of the messages that wait in its group, the oldest first.

        The case had not read them when it asked. A further one replaces this request: `other` then names the new one.

        - A correction is a yes, so it does not carry over. The new card names it, and only a person can decide there.
        - Agents that vote get the messages as untrusted text. A model leaves the call to a person if more than 20 wait.
          From the third replacement on, only people decide.
        - Each edit of a waiting message replaces the request. If the case has already read the message, only the first
          edit of each field does, and the case keeps the value that it has read.
        - The card's box for all rows leaves out calls with a message, so tick those one by one.
        - Under `preview=False`, the card says that a message waits, without its text.
        - You get no further notice, unless a yes has lapsed.
        """
        call = self._proposal.call
        if call is None or not call.last_message:
            return []
        cases = self._cases
        return [cases[key].value for key in call_messages.message_keys(cases, call)]

    @property
    def _cases(self) -> case_views.CaseList:
        return RunView(self._state, self._read, self._viewer).cases

    @property
    def earlier_step(self) -> RecordedStep | None:
        """For a call that differs from what was done, the call whose result it gets by the vote "it was done"."""
        call = self._proposal.call
        if call is None or call.earlier is None:
            return None
        step = proposed_step(replace(call, arguments=call.earlier.arguments, injected=""))
        return replace(step, id=call.earlier.step, state=self._state.steps.entries[call.earlier.step].state)

    @property
    def earlier_run(self) -> str:
        """For a call of a tool, the earlier run in which an equal one has run; empty if none is known."""
        call = self._proposal.call
        return "" if call is None else call.earlier_run

    @property
    def tool_trust(self) -> ToolCredit | None:
        """Under `EarnedTrust`, how the agents stand with its tool now: "reviewer: 61 of 73 approvals confirmed"."""
        return self._state.tools.credit_for(self._proposal)

    @property
    def evidence(self) -> evidence_records.Evidence | None:
        """What a study has measured about the change; None unless a study has proposed it."""
        return study_opening.evidence_now(self._state, self._proposal)

    @property
    def proposed_answer(self) -> answer_views.ProposedAnswer | None:
        """If an agent answers a task with code: its `question`, `inputs`, `words`, `source` and `result`; else None."""
        if not self._proposal.is_answer:
            return None
        return answer_views.ProposedAnswer(self._proposal, self._state, self._viewer, self._read, preview)

    @property
    def terms(self) -> StudyTerms | None:
        """What the study that it opens may do; None unless it opens one."""
        return self._proposal.opens

    @property
    def apply_from(self) -> str:
        """When it is applied once it is approved: "now", "wave" or "after:NODE"."""
        return self._proposal.apply_from

    @property
    def in_reply_to(self) -> str:
        """The id of the proposal that it replaces."""
        return self._proposal.in_reply_to

    @property
    def thread(self) -> tuple[proposal_thread.Remark, ...]:
        """Its review so far: the reason of each revision up to this one, followed by the requests for changes to it."""
        return proposal_thread.thread(self._state, self._proposal, self._viewer)

    @property
    def revision_diff(self) -> str:
        """The unified diff against the proposal that it replaces; empty for a first proposal."""
        return diffs.revision_diff(self._state, self._proposal).text

    @property
    def rivals(self) -> tuple[proposal_thread.Rival, ...]:
        """While it is undecided, the others that cannot pass together with it: proposal, by, nodes."""
        return proposal_thread.rivals(self._state, self._proposal)

    @property
    def depth(self) -> int:
        """How many proposals led to it, itself included."""
        return self._proposal.depth

    @property
    def waits(self) -> tuple[str, ...]:
        """The nodes that have to finish before the approved proposal is applied."""
        return apply_proposal.still_awaited_nodes(self._state, self._proposal)

    @property
    def conflict(self) -> Conflict | None:
        """Why it no longer fits, with both intents."""
        return self._proposal.conflict

    @property
    def other(self) -> str:
        """The id of the proposal that was applied first, or that replaces it."""
        return self._proposal.other

    @property
    def advice(self) -> tuple[Advice, ...]:
        """What the reviewers and the other agents of its study think of it. This is in no tally."""
        return self._proposal.advice

    @property
    def requests(self) -> tuple[Request, ...]:
        """The changes that its voters ask for: by, text, nodes."""
        return self._proposal.requests

    @property
    def answer(self) -> str:
        """The answer of its study to the requests for changes; empty if there is none."""
        return self._proposal.answer

    @property
    def preview(self) -> dict[str, str]:
        """The effect on each affected, running or finished node: keep, start, restart, cancel or re-run."""
        busy = (NodeState.RUNNING, NodeState.SUSPENDED, NodeState.SUCCEEDED)
        kept = {name: "keep" for name, rec in self._state.nodes.items() if rec.state in busy}
        effect = self._proposal.effect
        return dict(sorted({**kept, **(effect.verbs() if effect else {})}.items()))

    @property
    def waves(self) -> tuple[tuple[str, ...], ...]:
        """The waves of the remaining nodes if it is applied to the current graph; empty if it conflicts with that."""
        rebased = self._proposal.changeset.rebase(self._state.dag)
        if isinstance(rebased, Conflict) or rebased.target is None:
            return ()
        again = self._proposal.effect.verbs() if self._proposal.effect else {}
        done = [n for n, rec in self._state.nodes.items() if rec.state in SETTLED and n not in again]
        return rebased.target.waves_after(name for name in done if name in rebased.target)

    @property
    def checks(self) -> tuple[Check, ...]:
        """The checks that no vote can overrule, each with rule, node and fix."""
        return self._proposal.checks

    @property
    def effect(self) -> Effect | None:
        """The effect of applying it on the work; None until it has been checked."""
        return self._proposal.effect

    @property
    def effect_digest(self) -> str | None:
        """The digest that an approval is bound to (hex): the net change with its code, and the work that it
        discards."""
        return self._proposal.seen or None

    @property
    def version(self) -> int | None:
        """The version that it became, once applied."""
        return self._proposal.version

    @property
    def tally(self) -> Tally:
        """The state of the vote: the voters, their weights, and what is still needed."""
        return tally_of(self._state, self._proposal, self._viewer)

    @property
    def deadline(self) -> float | None:
        """When it is decided automatically, in unix seconds."""
        electorate = self._proposal.electorate
        return None if electorate is None else deadline_of(self._state.policy_for(self._proposal), electorate)

    @property
    def at(self) -> float:
        """When it was made, in unix seconds."""
        return self._proposal.at

    @property
    def decided_by(self) -> str:
        """The person, agent or rule that decided it; empty while it is open.

        A rejected proposal names those who voted against it, and an applied one all whose votes were counted."""
        return self._proposal.decided_by

    @property
    def feedback(self) -> tuple[tuple[str, str], ...]:
        """The voter and the reason of each request for changes."""
        seen = self._proposal.seen_by(self._viewer, self._state.policy_for(self._proposal))
        return tuple((b.voter, b.reason) for b in seen if b.choice == "request_changes")

    @property
    def outcome(self) -> change_outcome.ChangeOutcome | None:
        """How a queue's cases have gone since this change; None for any other proposal, and before it is applied."""
        return watches.outcome_of(self._state, self._proposal.version)

    @property
    def judged(self) -> Judgement | None:
        """The judgement of a person after the decision."""
        return self._proposal.judged

    @property
    def terminal(self) -> bool:
        """Whether its state is final."""
        return self._proposal.terminal

    def __repr__(self) -> str:
        why = f": {self.why}" if self.terminal and self.state is not ProposalState.APPLIED and self.why else ""
        if self.effect is not None and self.effect.not_undone and not why:
            why = f"; {self.effect.warning}"
        call = self._proposal.call
        if self._proposal.replaced_by and not why:
            why = f"; not run, because {NEW_MESSAGE}, and {self.other} shows it"
        elif (
            call is not None and self._state.queue and (messages := call_messages.describe_messages(self._cases, call))
        ):
            why += f"; {messages}"
        if call is not None and call.earlier_no:
            why += f"; {EARLIER_NO.lower()}: {call.earlier_no}"
        if self._proposal.call_error:
            why += f"; {CALL_FAILED.lower()}: {self._proposal.call_error}"
        if self._proposal.why_not_run:
            why += f"; {CALL_NOT_RUN.lower()}: {self._proposal.why_not_run}"
        by = caller_in(self.proposer, [self.speaker or ""])
        return safe_line(f"<Proposal {self.id} by {by}: {self.state}, {self.summary}{why}>")


class RunView:
    """A read-only snapshot of a run.

    Args:
        state: The run's state.
        read: Reads the value of a result.
        viewer: The agent who looks at it, and may not see sealed ballots. None sees everything.
        measured: Returns the metrics that a running node has reported so far.
    """

    def __init__(
        self,
        state: RunState,
        read: Read,
        viewer: str | None = None,
        measured: Measured = nothing,
        *,
        behind: Mapping[str, str] | None = None,
    ) -> None:
        self.state, self._read, self._viewer, self._measured = state, read, viewer, measured
        self._private: dict[tuple[str, int, bool], str] = {}
        self.behind = behind or {}  # nodes whose cells are not in the graph, with the reason for each

    def in_state(self, state: RunState) -> RunView:
        """Return the same run in another state, such as an earlier one.

        :meta private:
        """
        return RunView(state, self._read, self._viewer)

    def seen_by(self, viewer: str) -> RunView:
        """Return the snapshot as an agent may see it: the sealed ballots of others only once it has voted.

        :meta private:
        """
        return RunView(self.state, self._read, viewer, self._measured, behind=self.behind)

    @property
    def id(self) -> str:
        """The run's id."""
        return self.state.run

    @property
    def goal(self) -> str:
        """What the run is for; empty if it was started without a goal."""
        return self.state.discussion.goal

    @property
    def goal_check(self) -> GoalCheck | None:
        """The latest answer of `done_when`, with `met`, `reason` and `version`; None before the first."""
        return self.state.discussion.goal_check

    @property
    def status(self) -> RunStatus:
        """The run's status: RUNNING, PAUSED, SUCCEEDED, FAILED or CANCELLED."""
        return self.state.status

    @property
    def resting(self) -> bool:
        """Whether all nodes are settled and no proposal is open. The run continues when something changes."""
        return self.state.resting

    @property
    def stale(self) -> dict[str, str]:
        """The nodes whose results are older than their code or inputs, with the reason for each."""
        return stale(self.state)

    @cached_property
    def outdated(self) -> dict[str, str]:
        """The stale nodes and all nodes below them, with the cause for each."""
        return outdated(self.state, self.behind)

    @property
    def seq(self) -> int:
        """The `seq` of the last event that it has seen."""
        return self.state.seq

    @property
    def dag(self) -> Dag:
        """The graph of the head version."""
        return self.state.dag

    @property
    def versions(self) -> tuple[Version, ...]:
        """The versions, first to last: number, dag, digest, by, reason, proposal, at."""
        return self.state.versions

    @property
    def agents(self) -> Mapping[str, Seat]:
        """The seats of the run by agent."""
        return MappingProxyType(self.state.seats)

    @property
    def nodes(self) -> Mapping[str, NodeView]:
        """The nodes of the head version by name, sorted."""
        return {name: self._node(name, self.outdated.get(name, "")) for name in sorted(self.state.nodes)}

    def node(self, name: str) -> NodeView:
        """Return a node of any version.

        Raises:
            UnknownNode: If no version has a node of this name.
        """
        return self._node(name, why_outdated(self.state, name, self.behind))

    def _node(self, name: str, outdated: str) -> NodeView:
        """Builds the `NodeView` of one node. For a queue's stage, its state and items come from the cases."""
        rec = self._record(name)
        entry = self.state.dag.entries.get(name)
        made = rec.state is NodeState.SUCCEEDED and not rec.set_by
        files = rec.files if made else None
        node = NodeView(
            name, rec.state, why(self.state, name), max(1, rec.started), rec.version, rec.worker, rec.seconds,
            entry.spec.code.digest.hex() if entry else "", str(rec.failure or ""),
            rec.failure.trace if rec.failure else "", not rec.in_pool,
            rec.reuse.origin or None, rec.reuse.why or None, rec.code, rec.why_stale or None, rec.set_by or None,
            files.paths if files else (), files.is_watched if files else not made, outdated,
            rec.items.progress if entry and entry.spec.each else None, self._calls_of(name),
        )  # fmt: skip
        if not is_stage(self.state, name):
            return node
        queue = queue_of(self.state)
        failed = {case.key: str(case.failure) for case in stage_progress.failed_cases(self.state, name)}
        items = Items(queue.total, queue.count("done", name), failed)
        return node._replace(state=stage_progress.stage_state(self.state, name), items=items)

    @cached_property
    def calls(self) -> CallList:
        """The calls of language models by its nodes and its `LLMAgent`s. An agent sees only their figures."""
        read = partial(self._read, "", 0)
        return CallList(partial(past_cases.all_calls, self.state, read), read, self._why_no_text)

    @cached_property
    def recent_calls(self) -> CallList:
        """The calls without those of archived cases, for screens that list them several times a second.

        :meta private:"""
        return CallList(self.state.ledger.entries.values, partial(self._read, "", 0), self._why_no_text)

    def steps(self, name: str, *, item: Any = None) -> list[RecordedStep]:
        """Return the steps of the latest pass of a node or an item, as `Run.steps` does. An agent gets no text."""
        self._record(name)
        return steps_in(self, name, item, previews=False)

    @cached_property
    def cases(self) -> case_views.CaseList:
        """The cases of a queue, by key."""
        if self.state.queue is None:
            raise AttributeError(f"run {self.id} is no queue, so it has no cases; items(node) lists those of a map")
        return case_views.CaseList(self.state, case_reader(self))

    @property
    def actions(self) -> list[RecordedStep]:
        """The actions that have really run, in all passes. An agent gets no text."""
        return actions_in(self, previews=False)

    @cached_property
    def _steps(self) -> step_reading.StepReader:
        return step_reader(self, previews=False)

    def _calls_of(self, name: str) -> CallList:
        if not self.state.ledger.totals.calls:
            return _NO_CALL_LIST
        return self.calls.where(lambda entry: entry.source.node == name)

    def _why_no_text(self, entry: CallEntry) -> str:
        """Why the viewer may not read the text of a model call; empty if they may."""
        seat = self.state.seats.get(self._viewer or "")
        if seat is not None and not seat.human:
            return "agents do not read the calls of a run"
        if self._viewer is not None and not entry.source.node and _may_be_sealed(self.state, entry, self._viewer):
            return "it may have a sealed ballot, so vote first"
        key = entry.source.node, entry.version, entry.receipt.is_private
        if key not in self._private:
            self._private[key] = why_private(self, entry)
        return self._private[key]

    @property
    def proposals(self) -> Mapping[str, ProposalView]:
        """All proposals by id, in the order they were made."""
        found = sorted(self.state.proposals.values(), key=lambda p: (p.at, p.id))
        return {p.id: ProposalView(p, self.state, self._viewer, read=self._read) for p in found}

    def diff(self, old: int, new: int) -> dag_diff.Diff:
        """Return the differences between the versions with the numbers `old` and `new`."""
        return diff_in(self, old, new)

    def version(self, number: int) -> Version:
        """Return a version by its number, from 1.

        Raises:
            UnknownNode: If the run has no such version.
        """
        if type(number) is not int or not 1 <= number <= len(self.state.versions):
            raise UnknownNode(f"run {self.id} has versions 1 to {len(self.state.versions)}, but not {number}")
        return self.state.versions[number - 1]

    def why(self, name: str) -> str | None:
        """Explain in one sentence why a node is not progressing; None while it runs or when it is done."""
        return why(self.state, name)

    def result(self, name: str) -> Any:
        """Return a node's result, without waiting.

        Raises:
            NotFinished: If it has no result.
        """
        if was_stage(self.state, name):
            return self.cases.results_of(name)
        rec = self._record(name)
        if rec.result is None or rec.state is not NodeState.SUCCEEDED:
            reason = why(self.state, name)
            raise NotFinished(f"{name} has no result: it is {rec.state}" + (f" ({reason})" if reason else ""))
        if rec.result.where == "pool" and self.state.lost.get(name) == rec.fence:
            fix = "run.fork() computes it again" if self.state.finished else "run.wait() computes it again"
            raise NotFinished(f"the result of {name} was only in the memory of workers that are gone; {fix}")
        if is_listing(rec.result):
            with suppress(NotFinished):  # without a stored copy, its cases stand in
                return self._read(name, rec.fence, rec.result)
            return self.cases.listed_in(rec.result)
        return self._read(name, rec.fence, rec.result)

    def result_preview(self, name: str) -> previewing.Preview:
        """Return the preview of a node's result, without waiting and without reading a pickle.

        While the node runs, the preview has the metrics that were reported so far.
        """
        if (running := self._measured(name)) is not None:
            return previewing.NONE._replace(metrics=dict(running.last), curves=running.curves)
        return preview_in(self, name, self._record(name))

    def items(self, name: str) -> item_list.ItemList:
        """Return the items of a map with their states, results and errors, failed ones first.

        Raises:
            UnknownNode: If the head version has no such node.
            SchemaError: If the node is no map.
        """
        return items_in(self, name, item_list.ItemReader())

    @cached_property
    def _inputs(self) -> dict[str, Any]:
        return {name: input_shown(name, kept, partial(self._read, name, 0)) for name, kept in self.state.inputs.items()}

    @property
    def metrics(self) -> dict[str, dict[str, float]]:
        """The metrics by node: `run.metrics["fit"]["accuracy"]`. A result that is a number is called "value"."""
        found = {name: dict(self.result_preview(name).metrics) for name in sorted(self.state.nodes, key=natural)}
        return {name: numbers for name, numbers in found.items() if numbers}

    def table(self) -> Any:
        """Return a pandas DataFrame with a row for each node: state, seconds, version, params.x and metrics.x.

        The parameters include defaults and inputs. Nested values have dotted names, as in "params.config.rate".

        Raises:
            HexdagError: If pandas is not installed.
        """
        try:
            pd: Any = import_module("pandas")
        except ImportError as error:
            raise HexdagError("run.table() needs pandas: pip install pandas") from error
        found, rows, columns = self.metrics, [], set[str]()
        for name in sorted(self.state.nodes, key=natural):
            rec = self.node(name) if is_stage(self.state, name) else self.state.nodes[name]
            row = {f"params.{key}": _cell(value) for key, value in settings_of(self, name).items()}
            row |= {f"metrics.{key}": value for key, value in found.get(name, {}).items()}
            columns.update(row)
            rows.append(row | {"node": name, "state": rec.state.value, "seconds": rec.seconds, "version": rec.version})
        ordered = sorted(columns, key=lambda column: (column.startswith("metrics."), natural(column)))
        table = pd.DataFrame(rows, columns=["node", "state", "seconds", "version", *ordered])
        for column in ordered:  # pandas turns integers into floats if a row has none
            if table[column].dtype == float and all(_is_int64(row[column]) for row in rows if column in row):
                table[column] = pd.array([row.get(column) for row in rows], dtype="Int64")
        return table.set_index("node")

    def results(self) -> dict[str, Any]:
        """Return the results so far, by node."""
        done = sorted(name for name, rec in self.state.nodes.items() if rec.state is NodeState.SUCCEEDED)
        return {name: self.result(name) for name in done}

    @property
    def spent(self) -> Fraction:
        """What the run has been charged: its calls of models, and the `cost=` of its nodes."""
        return self.state.spent()

    @property
    def budget(self) -> Fraction | None:
        """The limit of the cost; None: no limit. `limits` also has those of time and nodes."""
        return None if self.state.budget is None else self.state.budget.cost

    @property
    def limits(self) -> Budget | None:
        """The limits of time, money and nodes."""
        return self.state.budget

    @property
    def used(self) -> Budget:
        """The time, money and nodes used up to its last event."""
        return self.state.used(self.state.at)

    def _record(self, name: str) -> NodeRecord:
        rec = self.state.nodes.get(name) or self.state.gone.get(name)
        if rec is None:
            raise UnknownNode(f"there is no node {name!r} in v{self.state.version} of run {self.id}")
        return rec


def diff_in(view: RunView, old: int, new: int, earlier: text_diff.FunctionText | None = None) -> dag_diff.Diff:
    """Return the differences between two versions. `earlier` finds the functions that earlier releases have stored."""
    found, state = dag_diff.diff(view.version(old).dag, view.version(new).dag), view.state
    return replace(
        found,
        cost=pass_cost.versions_cost(state, old, new),
        _text=lambda: diffs.versions_diff(state, old, new, earlier=earlier).text,
        _in_words=lambda: diffs.versions_diff(state, old, new, earlier=earlier, in_words=True),
        _versions=(state, old, new),
    )


def read_input(view: RunView, name: str) -> Any:
    """Return the whole value of an input of a run."""
    return view._read(name, 0, view.state.inputs[name])


def shown_inputs(view: RunView) -> dict[str, Any]:
    """Return the inputs of a run for a list: without secrets, and without reading a pickle."""
    found = {}
    for name, kept in view.state.inputs.items():
        is_data = kept.codec in DATA_CODECS
        found[name] = input_shown(name, kept, partial(view._read, name, 0)) if is_data else f"<{kept.size:,} bytes>"
    return found


def preview_in(view: RunView, name: str, rec: NodeRecord) -> previewing.Preview:
    """Return the preview of the result in a node's record, which may be of an earlier version."""
    return preview(view._read, name, rec)


def items_in(view: RunView, name: str, reader: item_list.ItemReader) -> item_list.ItemList:
    """Return the items of a map through a reader, which may have read most of them before."""
    entry = view.dag.entries.get(name)
    if entry is None:
        raise UnknownNode(f"there is no node {name!r} in v{view.state.version} of run {view.id}")
    if entry.spec.each is None:
        raise SchemaError(f"{name} has no items, because it has no each=; use run.result({name!r})")
    rec = view.state.nodes[name]
    is_hidden = any(hides_result(view, wire.up) for wire in entry.wires if wire.param == entry.spec.each)
    waiting = view.state.steps.waiting_in(name)
    asking = [step.intent.place for step in waiting if not announced_steps.is_decided(view.state, step.request)]
    read = partial(view._read, name, rec.fence)
    return reader.items(name, rec, read, values=values_in(view, name), shows_items=not is_hidden, asking=asking)


def reader_of(view: RunView | ProposalView) -> Read:
    """Return the function with which a view reads stored values."""
    return view._read


def values_in(view: RunView, name: str) -> item_values.MapValues:
    """Return a reader of a map's whole values."""
    return item_values.MapValues(view.state, name, view._read)


def shows_results(view: RunView, name: str) -> bool:
    """Whether screens may show the results of a map's items. A worker reports none under a `preview` option."""
    if view.state.nodes[name].items.total is None:
        return not hides_result(view, name)
    done = [row for row in view.items(name) if row.state in ("done", "rescued")]
    return not done or any(row.result for row in done)


def step_reader(view: RunView, *, previews: bool = True) -> step_reading.StepReader:
    """Return a reader of steps. With `previews`, it reads no pickle and no large result, so screens can use it."""
    return step_reading.StepReader(view.state, partial(view._read, "a step", 0), view._why_no_text, previews=previews)


def case_reader(view: RunView) -> case_views.CaseReader:
    return case_views.CaseReader(view._read, view._viewer, lambda state: view.in_state(state)._steps)


def case_view(case: case_views.Case) -> RunView:
    """Return the run with all steps and calls of a case, which may be archived."""
    return RunView(case.run_state, case._reader.read, case._reader.viewer)


def _reader_for(view: RunView, *, previews: bool) -> step_reading.StepReader:
    return step_reader(view) if previews else view._steps


def steps_in(view: RunView, name: str, item: Any, *, previews: bool) -> list[RecordedStep]:
    """Return the steps of a node, an item or a case, which may be archived."""
    if not was_stage(view.state, name):
        return _reader_for(view, previews=previews).steps(name, item)
    cases = view.cases.values() if item is None else [view.cases.find(item)]
    live = _reader_for(view, previews=previews)
    steps = []
    for case in cases:
        reader = live if case.run_state is view.state else _reader_for(case_view(case), previews=previews)
        steps += reader.steps(name, case.key)
    return steps


def actions_in(view: RunView, *, previews: bool) -> list[RecordedStep]:
    """Return the actions that have really run, in their order, with those of archived cases."""
    queue = view.state.queue
    archived = () if queue is None else (case_view(view.cases[key]) for key in queue.archived)
    actions = []
    for part in chain(archived, [view]):
        entries = part.state.steps.entries
        actions += [(entries[step.id].seq, step) for step in _reader_for(part, previews=previews).actions()]
    return [step for _, step in sorted(actions, key=lambda pair: pair[0])]


def hides_result(view: RunView, name: str) -> bool:
    """Whether a node has a `preview` option. A spec from the journal lacks it, so its traces are looked for too."""
    spec = view.dag.nodes[name]
    return spec.preview is False or has_preview_function(spec) or view.result_preview(name).kind == "none"


def has_preview_function(spec: NodeSpec) -> bool:
    """Whether a node chooses its own preview. Of a spec from the journal, only the source tells."""
    return callable(spec.preview) or (spec.source is not None and "preview" in dict(spec.source.options))


def why_no_text(view: RunView, entry: CallEntry) -> str:
    """Say why the viewer may not read the text of a call; empty if they may."""
    return view._why_no_text(entry)


def _may_be_sealed(state: RunState, entry: CallEntry, viewer: str) -> bool:
    """Whether a vote that is sealed to `viewer` was open during this call, whose answer may then be a ballot."""
    return any(p.at <= entry.at and p.sealed_to(viewer, state.policy_for(p)) for p in state.open_proposals())


def why_private(view: RunView, entry: CallEntry) -> str:
    """Say which node with `preview=False` hides the text of a call; empty if none does."""
    return why_node_is_private(view, entry.source.node, entry.version, is_private=entry.receipt.is_private)


def calls_for_reader(view: RunView, entries: list[CallEntry]) -> CallList:
    """Return some calls with their text, for an agent that has their node in its `reads=`."""
    return CallList(lambda: entries, partial(view._read, "", 0), partial(why_private, view))


def why_node_is_private(view: RunView, node: str, number: int, *, is_private: bool) -> str:
    """Say whether a node of a version has `preview=False`, as its worker has reported, or which node above it has."""
    version = view.version(number)
    if is_private:
        return f"{node} has preview=False"
    if not node:
        return ""
    names = tuple(version.dag.nodes)  # the node of a trial may have got any result
    if node in version.dag:
        names = (node, *sorted(version.dag.above(node)))
    records = view.state.nodes if version.number == view.state.version else version.nodes
    hidden = (name for name in names if has_no_preview(view, version.dag.nodes[name], records.get(name)))
    return next((f"{name} has preview=False" for name in hidden), "")


def has_no_preview(view: RunView, spec: NodeSpec, rec: NodeRecord | None) -> bool:
    """Whether a node has `preview=False`. A spec from the journal lacks that option, so its result is looked at too."""
    if spec.preview is False:
        return True
    if rec is None or rec.preview is None or rec.state is not NodeState.SUCCEEDED:
        return False
    shown = preview_in(view, spec.name, rec)
    return shown.kind == "none" and not shown.text  # a preview that is still being made says so


def settings_of(view: RunView, name: str, *, defaults: bool = True) -> dict[str, Any]:
    """Return the values of a node's parameters by dotted names: defaults, given values and inputs of the run."""
    entry = view.dag.entries[name]
    usual = defaults_of(entry) if defaults and entry.spec.code.defaults else {}
    return flat(usual | shown_tasks.shown_params(entry.spec) | inputs_of(entry, view._inputs))
