"""The state of a run: an immutable value, the fold of its journal."""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import replace
from fractions import Fraction
from typing import NamedTuple

from hexdag_lab.core.base.frozen import FrozenDict
from hexdag_lab.core.base.persistent.heap import Heap
from hexdag_lab.core.base.persistent.overlay import LayeredMap
from hexdag_lab.core.base.speedups import last_answer, last_answer_to_all, wide
from hexdag_lab.core.dag.answer import CodeAnswer, text_digest
from hexdag_lab.core.dag.catalog import Listed
from hexdag_lab.core.dag.dag import Dag
from hexdag_lab.core.dag.node import NodeSpec
from hexdag_lab.core.dag.reloads import Reload
from hexdag_lab.core.dag.subgraphs import Subgraphs
from hexdag_lab.core.proposals.proposal import Proposal, ProposalState
from hexdag_lab.core.proposals.rules import QueueRules, ReplacedRules
from hexdag_lab.core.proposals.turn import Discussion
from hexdag_lab.core.runs.agent_calls import Usage
from hexdag_lab.core.runs.attempt import Spending
from hexdag_lab.core.runs.budget import Budget, BudgetDay
from hexdag_lab.core.runs.computation import TaskRules
from hexdag_lab.core.runs.dry_run import DryRun
from hexdag_lab.core.runs.files import Files
from hexdag_lab.core.runs.question import Question
from hexdag_lab.core.runs.rank import Ranks, ranked
from hexdag_lab.core.runs.region import Reach
from hexdag_lab.core.runs.run import RESTING, SETTLED, Claim, NodeRecord, NodeState, RunStatus, Trial
from hexdag_lab.core.runs.value import ValueRef
from hexdag_lab.core.votes.agent import Seat
from hexdag_lab.core.votes.policies import for_answers
from hexdag_lab.core.votes.policies.for_notes import policy_for_note
from hexdag_lab.core.votes.policies.people import deadline_of, opinion_of
from hexdag_lab.core.votes.policies.presets import policy_for_waiting_run
from hexdag_lab.core.votes.policies.presets import solo as _solo
from hexdag_lab.core.votes.policies.tool_vote import ToolVote
from hexdag_lab.core.votes.policy import Both, Electorate, Policy, Verdict
from hexdag_lab.core.votes.trust import Trust

from .case_tests.state import PastCaseTests
from .events import ResultsHidden
from .model_calls.ledger import CallLedger
from .proposals.tool_ledger import ToolLedger
from .queues.state import QueueState
from .steps.record import StepRecord
from .studies import state as study_state
from .trials.record import TrialRecord


class Version(NamedTuple):
    """One version of a run's graph.

    Attributes:
        number: Its number, from 1.
        dag: The graph.
        by: Who made it.
        reason: Why it was made.
        proposal: The id of the proposal that made it, if any.
        at: When it was made, in unix seconds.
        nodes: The outcomes of its nodes when the next version replaced it; empty for the latest version.
        remade: The first outcomes of nodes that ran again within this version, because their results were lost.
        scored: Whether the voters on its change are judged by the objective.
        from_cells: Whether it follows the cells of a person's notebook.
        reloads: Which code it has replaced with which. The first version of a fork has those of its original.
        subgraphs: The nodes of each named subgraph that it has, by name.
    """

    number: int
    dag: Dag
    by: str
    reason: str = ""
    proposal: str | None = None
    at: float = 0.0
    nodes: LayeredMap[NodeRecord] = LayeredMap({})
    inputs: FrozenDict[ValueRef] = FrozenDict()
    remade: LayeredMap[NodeRecord] = LayeredMap({})
    scored: bool = False
    from_cells: bool = False
    reloads: tuple[Reload, ...] = ()
    subgraphs: Subgraphs = FrozenDict()

    @property
    def digest(self) -> bytes:
        """The hash of its graph's content, 32 bytes."""
        return self.dag.digest

    def __repr__(self) -> str:
        shown = ("number", "dag", "by", "reason", "proposal")  # the results and inputs would fill many screens
        return f"Version({', '.join(f'{name}={getattr(self, name)!r}' for name in shown)})"


class Moving(NamedTuple):
    """A running node that is to move: where to (empty: anywhere), and by when at the latest (unix seconds)."""

    to: str
    due: float


class AgentHold(NamedTuple):
    """The nodes below `node` wait for an agent. Without a node, all nodes wait for its first plan.

    event      the seq of the event or turn to answer;  proposals  those that it has made in answer
    since      unix seconds from which its `seconds` count;  is_paused  they do not, while the agent waits to be called
    question   if the agent has failed, the id of the question whether the nodes go on
    """

    agent: str
    node: str
    event: int
    since: float
    seconds: float
    proposals: tuple[str, ...] = ()
    is_paused: bool = False
    question: str = ""


class Ending(NamedTuple):
    """A run that only has clean-up left, and will then rest with this status; `by`: who ended it."""

    status: RunStatus
    by: str


class Rulebook(NamedTuple):
    """What a run knows of the team's rules. The module `rules` explains how they are used."""

    text: str = ""  #: as it was last read, with the lines that were written since
    path: str = ""  #: of the file; empty if there is none
    is_fork: bool = False  #: then the run writes nothing
    unwritten: tuple[tuple[str, str], ...] = ()  #: applied proposals with the lines that the file lacks, oldest first
    tasks: FrozenDict[TaskRules] = FrozenDict()  #: node -> the rules with which its agent's present task has begun
    #: the nodes whose answers their agents check, each with the record to which it returns; None if that is outdated
    checks: FrozenDict[NodeRecord | None] = FrozenDict()
    kept: FrozenDict[TaskRules] = FrozenDict()  #: `answer_key` -> the rules under which an agent has kept that answer
    #: `answer_key` -> the steps that have led to an answer, once a check has taken the place of their pass
    earlier_steps: FrozenDict[tuple[str, ...]] = FrozenDict()
    #: agent -> its first instructions that the run knows. They count for its answers of 0.11, which record none
    first_instructions: FrozenDict[str] = FrozenDict()

    def checked(self, node: str, answer: CodeAnswer) -> CodeAnswer:
        """Return a node's answer with the rules and instructions that it was last checked against."""
        kept = self.kept.get(answer_key(node, answer)) if self.kept else None
        return answer if kept is None else replace(answer, rules=kept.text, instructions=kept.instructions)


NO_RULES = Rulebook()


def answer_key(node: str, answer: CodeAnswer) -> str:
    """Identify an answer as its agent has given it. A decision gives it another option, but does not change this."""
    task = (node, answer.question, answer.notes, answer.rules, answer.instructions or "")
    return text_digest("\n".join([*task, answer.source_digest, answer.result_digest, answer.words]))


_PLANNING = ("plan", "message")  #: the turns in which an agent plans what a person has asked for
_EMPTY = Dag.of()
_NO_RANKS = ranked(_EMPTY)


class Lane(NamedTuple):
    """Nodes with a limit on how many run at once: those that wait, and those that were submitted. A node that has left
    the pool no longer counts as running."""

    waiting: Heap = None
    at_work: tuple[str, ...] = ()


@wide
class RunState(NamedTuple):
    """Everything that is known of a run. Times are unix seconds.

    Fields are pickled by position, so a new field goes last. That is why some features have several headings.
    """

    # -- The run and its members
    run: str = ""  #: the run's id
    status: RunStatus = RunStatus.RUNNING  #: whether the run is going on, is paused or has come to rest
    seq: int = 0  #: the number of the latest event
    at: float = 0.0  #: the time of the latest event
    owner: str = ""  #: the name of the lab's owner
    policy: Policy = _solo()  #: decides proposals; `policy_for` has the exceptions
    seats: FrozenDict[Seat] = FrozenDict()  #: member -> the role and rights of that person or agent
    schedule: str = "ready"  #: "ready" starts a node once its inputs are there; "waves" goes wave by wave

    # -- Budget and time
    budget: Budget | None = None  #: what the run may use
    day: BudgetDay | None = None  #: the current day, if the budget is renewed daily
    paid: Fraction = Fraction(0)  #: the money used
    begun: int = 0  #: the number of nodes that have begun
    ran: float = 0.0  #: the seconds used, up to `since`
    since: float | None = None  #: since when attempts are in the pool; None while there are none, or in a pause
    short: Budget | None = None  #: the part of the budget whose lack has paused the run
    measured: float = 0.0  #: when an event last told something new about how long nodes take, or how often they fail

    # -- The graph
    inputs: FrozenDict[ValueRef] = FrozenDict()  #: name -> a value that the run was started with
    versions: tuple[Version, ...] = ()  #: every version of the graph, the oldest first
    dag: Dag = _EMPTY  #: the graph of the latest version
    nodes: LayeredMap[NodeRecord] = LayeredMap({})  #: node -> its record, for the nodes of `dag`
    gone: LayeredMap[NodeRecord] = LayeredMap({})  #: node -> its record, for the nodes that were removed

    # -- Proposals
    proposals: LayeredMap[Proposal] = LayeredMap({})  #: id -> proposal, ended ones included
    open: tuple[str, ...] = ()  #: the ids of the proposals that have not ended, sorted
    approved: tuple[str, ...] = ()  #: the ids of the open proposals that wait to be applied

    # -- Scheduling
    frontier: Heap = None  #: the nodes that may be submitted; outdated entries are skipped when they come out
    lanes: FrozenDict[Lane] = FrozenDict()  #: name -> nodes of which only so many may run at once
    ranks: Ranks = _NO_RANKS  #: the length of the longest chain below each node
    wave: int = 0  #: with schedule="waves": how many waves are done
    outstanding: int = 0  #: the number of attempts in the pool
    left: int = 0  #: the number of nodes that are not settled yet
    dues: FrozenDict[float] = FrozenDict()  #: node -> the time of its next try
    #: node -> a result that came early
    held: FrozenDict[tuple[int, float, ValueRef, str, ValueRef | None, Files | None, ValueRef | None]] = FrozenDict()
    moves: FrozenDict[Moving] = FrozenDict()  #: node -> its destination, while the node is on its way to a safe point
    #: proposal -> the nodes that have waited for its decision; those that still wait are suspended
    waiters: FrozenDict[tuple[str, ...]] = FrozenDict()
    #: node -> the lease that it claims or holds, from before it is submitted until its attempt has ended
    claims: FrozenDict[Claim] = FrozenDict()

    # -- The pool
    slots: int = 0  #: how many attempts the workers can run at once
    lookahead: int = 0  #: how many more attempts may be submitted, so that a free worker need not wait for the leader
    capabilities: tuple[frozenset[str], ...] | None = None  #: what the workers offer; None if that is not known
    regions: tuple[Reach, ...] = ()  #: which regions answer, if the pool has regions

    # -- Agents and their votes
    hooks: FrozenDict[int] = FrozenDict()  #: agent -> the seq up to which its `on_event` has returned
    hookable: int = 0  #: the seq of the last event for which `on_event` is called
    counters: FrozenDict[int] = FrozenDict()  #: agent -> the counter of its last signature that was used
    trust: Trust = Trust()  #: what earlier runs had taught about voters when this run started
    tools: ToolLedger = ToolLedger()  #: the votes on calls of tools
    #: the prefix of ids that end in a number, as the ids of nodes' proposals do -> (number, id) of each proposal
    numbered: LayeredMap[tuple[tuple[int, str], ...]] = LayeredMap({})
    #: the lab's catalogue when the run started, or the one that a queue's new rules have brought
    operations: FrozenDict[Listed] = FrozenDict()
    calls: FrozenDict[Usage] = FrozenDict()  #: agent -> the totals of its calls of models
    failing: FrozenDict[int] = FrozenDict()  #: agent -> how often it has failed in a row
    suspended: FrozenDict[str] = FrozenDict()  #: agent -> why it is asked nothing more

    # -- Results
    finished: bool = False  #: somebody has declared that nothing will change any more
    lost: FrozenDict[int] = FrozenDict()  #: node -> the fence of a result that only workers had, which are now gone
    #: (node, fence, bytes) of each result that was replaced before it was stored; it will still be stored
    unstored: tuple[tuple[str, int, int], ...] = ()

    # -- Questions and trials
    questions: LayeredMap[Question] = LayeredMap({})  #: id -> what a node asks, and the answer
    #: proposal -> how its nodes did when they were tried before the vote; a trial without a proposal has its own id
    trials: FrozenDict[Trial] = FrozenDict()

    # -- The end of the run
    #: clean-up node -> a node above it that is not settled; empty if no such node is known
    cleanups: FrozenDict[str] = FrozenDict()
    ending: Ending | None = None  #: how the run will rest after its clean-up, and who has said so

    # -- More about the run
    study: study_state.StudyState | None = None  #: set if this is the unlisted run of a study
    fence: int = 0  #: the attempts of this run's nodes are numbered from above this fence
    produced: int = 0  #: the bytes of all results of its nodes
    defined_in: str = ""  #: the path of the script, module or notebook that defines the graph; empty if unknown

    # -- Agents inside nodes
    holds: tuple[AgentHold, ...] = ()  #: the agents that nodes wait for, the oldest hold first
    ledger: CallLedger = CallLedger()  #: the run's calls of language models
    steps: StepRecord = StepRecord()  #: what each scope has done, and what it waits for
    trial_records: FrozenDict[TrialRecord] = FrozenDict()  #: trial -> its plan, items and steps
    readings: tuple[str, ...] = ()  #: the trials with other options that are not over, oldest first

    #: the nodes whose results were hidden after their code was stored, until they get other code
    hidden: frozenset[str] = frozenset()
    hidings: tuple[ResultsHidden, ...] = ()  #: they also apply to views of the past

    # -- Goals and dry runs
    discussion: Discussion = Discussion()  #: the run's goal, and what agents were asked and have answered
    dry_run: DryRun | None = None  #: set if the run only lists its actions

    # -- Queues
    queue: QueueState | None = None  #: set if the run is a queue; it has the cases
    #: the open proposals that may have a deadline; a thousand calls of tools may wait without one
    timed: frozenset[str] = frozenset()
    case_tests: PastCaseTests = PastCaseTests()  #: the tests of proposals on past cases
    earlier_rules: tuple[ReplacedRules, ...] = ()  #: the rules that were replaced, the oldest first
    catalog: ValueRef | None = None  #: the code of `operations`, if new rules have brought them

    # -- Indexes of proposals
    #: the changes of the graph that were approved once and are not applied, the oldest first
    unapplied: tuple[str, ...] = ()
    arrivals: LayeredMap[int] = LayeredMap({})  #: proposal -> its place, from 1; calls of tools have none
    arrived: int = 0  #: the size of `arrivals`, since it takes long to count a `LayeredMap`

    # -- Questions in cells
    awaits_options: bool = False  #: whether a question has started the run, and no `lab.live` has taken it over
    rulebook: Rulebook = NO_RULES  #: the team's rules, and what follows from them

    @property
    def started(self) -> bool:
        return bool(self.versions)

    @property
    def resting(self) -> bool:
        """Whether nothing is left to do. It wakes when something changes, unless it is `finished`."""
        return self.status in RESTING

    @property
    def lacks_plan(self) -> bool:
        """Whether it has a goal, and no graph to reach it."""
        return bool(self.discussion.goal) and not len(self.dag)

    @property
    def has_analyst(self) -> bool:
        """Whether one of its agents computes, and may take tasks here."""
        return self.queue is None and self.study is None and any(seat.computes for seat in self.seats.values())

    @property
    def at_work(self) -> int:
        """The attempts in the pool, without those that only wait for people or money."""
        return self.outstanding - len(self.steps.parked)

    @property
    def over(self) -> bool:
        """The older name of `resting`."""
        return self.resting

    @property
    def version(self) -> int:
        return self.versions[-1].number if self.versions else 0

    @property
    def limited(self) -> bool:
        """Whether anything is left that its budget limits: all but clean-up."""
        cleaning = sum(self.nodes[name].state not in SETTLED for name in self.cleanups)
        return self.left > cleaning and self.ending is None

    def to_run(self) -> list[NodeSpec]:
        """The nodes that would run if the run continued elsewhere: unsettled ones, and those whose results only the
        workers have."""

        def is_there(rec: NodeRecord) -> bool:
            return rec.state in SETTLED and not rec.in_pool

        return [self.dag.nodes[name] for name, rec in self.nodes.items() if name in self.dag and not is_there(rec)]

    @property
    def tool_policy(self) -> Policy:
        """The policy that decides its next call of a tool."""
        return self.tools.vote.policy

    @property
    def open_changes(self) -> int:
        """The number of open proposals without calls of tools, which count towards no limit."""
        return sum(self.proposals[id_].call is None for id_ in self.open)

    def policy_for(self, proposal: Proposal) -> Policy:
        """Return the policy that decides a proposal, which is usually the run's own."""
        if proposal.is_answer:
            return for_answers.policy_for_answer(self.rules_under(proposal).policy, proposal.cast())
        if proposal.is_goal_note:
            return Both(())  # no rule objects
        change = proposal.changeset
        is_about_notes = change.notes and (change.noted or change.unnoted)  # a revert has `notes` too
        voters = proposal.electorate  # None until the vote opens
        if is_about_notes and voters is not None:
            return policy_for_note(self.rules_under(proposal).policy, voters, self.readers_of_note(proposal))
        if self.earlier_rules:  # a queue's policies or catalog were replaced, perhaps after this vote had opened
            return self._policy_after_new_rules(proposal)
        if voters is not None and self._needs_decision_on(proposal):
            return policy_for_waiting_run(self.policy, proposal.cast(), voters)
        is_tool_call = proposal.call is not None  # calls have a policy of their own, which `vote_on` looks up
        return self.tools.vote_on(proposal) if is_tool_call else self.policy

    def _needs_decision_on(self, proposal: Proposal) -> bool:
        """Whether an open proposal holds nodes, or is a plan, or a revision or an edit of one."""
        if proposal.terminal or not proposal.changes_graph:
            return False
        if any(proposal.id in hold.proposals and self.nodes_held_by(hold) for hold in self.holds):
            return True
        while earlier_id := proposal.in_reply_to or proposal.edits:
            proposal = self.proposals[earlier_id]
        return any(turn.proposed == proposal.id and turn.occasion in _PLANNING for turn in self.discussion.turns)

    def nodes_held_by(self, hold: AgentHold) -> list[str]:
        """The nodes that a hold covers, and that have yet to run. Clean-up is left out: it must not wait for days."""
        names = self.dag.below(hold.node) if hold.node in self.dag else frozenset()
        if not hold.node:  # the whole graph waits for a first plan
            names = frozenset(self.dag.entries)
        return [name for name in names if self.nodes[name].state not in SETTLED and name not in self.cleanups]

    def hides_result(self, name: str) -> bool:
        """Whether the journal says that a node's result is hidden. Otherwise only its code and its records tell."""
        return name in self.hidden or (name in self.dag and self.dag.nodes[name].hides_result)

    def readers_of_note(self, proposal: Proposal) -> list[Seat]:
        """Return the agents whose notes a proposal adds to or removes. They have no vote on what they are told."""
        names = (*proposal.changeset.noted, *proposal.changeset.unnoted)
        agents = (self.dag.nodes[name].agent for name in names if name in self.dag)
        return [self.seats[name] for name in agents if name and name in self.seats and not self.seats[name].human]

    def _policy_after_new_rules(self, proposal: Proposal) -> Policy:
        """Return a proposal's policy in a queue whose rules were replaced. It may still be that of earlier rules."""
        rules = self.rules_under(proposal)
        if proposal.call is None:  # it is no call of a tool
            return rules.policy
        # A call that was opened before the policy for tools changed keeps the policy of that time.
        return self.tools.earlier_votes.get(proposal.id) or ToolVote(rules.tool_policy)

    @property
    def rules(self) -> QueueRules:
        return QueueRules(self.policy, self.tool_policy, self.operations)

    def rules_under(self, proposal: Proposal) -> QueueRules:
        """The rules that a proposal is voted on under. A decided one keeps them, so that its tally stays true."""
        if proposal.electorate is None or proposal.electorate.rule_changes >= len(self.earlier_rules):
            return self.rules
        return self.earlier_rules[proposal.electorate.rule_changes].rules

    @property
    def policies(self) -> list[Policy]:
        """The present, earlier and proposed policies. A process has to load those of users' own classes."""
        proposed = filter(None, (self.proposals[id_].new_rules for id_ in self.open))
        rules = [self.rules, *(replaced.rules for replaced in self.earlier_rules), *map(self.rules.after, proposed)]
        return [policy for each in rules for policy in (each.policy, each.tool_policy)]

    @property
    def is_trying(self) -> bool:
        """Whether a trial without a proposal is under way, which keeps the run awake."""
        return any(id_ not in self.proposals for id_ in self.open_trials())

    def open_trials(self) -> list[str]:
        """The trials that are not over, without readings, which are no work of the run."""
        return [id_ for id_, trial in self.trials.items() if not trial.over and id_ not in self.readings]

    def open_answers(self) -> list[Proposal]:
        """The answers of agents that compute which are not decided yet."""
        proposals = (self.proposals[id_] for id_ in sorted(self.timed))  # `open` may have thousands of calls of tools
        return [proposal for proposal in proposals if proposal.is_answer]

    def open_proposals(self) -> Iterator[Proposal]:
        """Proposals that are not decided, the most urgent first."""
        found = [self.proposals[id_] for id_ in self.open]
        return iter(sorted(found, key=lambda p: (-p.priority, p.at, p.id)))

    def open_questions(self) -> Iterator[Question]:
        """Questions that a node waits for, the first first."""
        return iter(self._asked().questions)

    def _asked(self) -> _OpenQuestions:
        nodes = self.nodes if self.waiters else None
        return _open_questions(self.questions, self.steps.waits, self.open, self.waiters, nodes, self.holds)

    def is_suspended(self, proposal: Proposal) -> bool:
        """Whether no vote decides a proposal, because a person's edit of it is open, or is about to supersede it."""
        if proposal.terminal:
            return False
        return any(edit in self.open or self.has_prevailed(edit) for edit in proposal.edited_by)

    def has_prevailed(self, id_: str) -> bool:
        """Whether the graph has what a proposal wanted, or what the one that took its place wanted."""
        proposal = self.proposals[id_]
        if proposal.state is ProposalState.SUPERSEDED and proposal.other:
            return self.has_prevailed(proposal.other)
        return proposal.state in (ProposalState.APPLIED, ProposalState.SUPERSEDED)

    def undecided(self, hold: AgentHold) -> list[Proposal]:
        """The proposals whose decision a hold waits for."""
        return [self.proposals[id_] for id_ in hold.proposals if id_ in self.open]

    def is_under_review(self, hold: AgentHold) -> bool:
        """Whether a hold waits for the decision on a proposal, or for its revision."""
        return bool(self.undecided(hold)) or self.discussion.is_revising(hold.proposals)

    def has_seen(self, hold: AgentHold) -> bool:
        """Whether the agent of a hold has returned from its event."""
        if not hold.node:
            return self.discussion.open_turn(hold.event, hold.agent) is None
        return self.hooks.get(hold.agent, 0) >= hold.event

    def is_reading(self, hold: AgentHold) -> bool:
        """Whether the agent of a hold is still expected to return from its event."""
        return not (hold.question or self.has_seen(hold))

    def due_of(self, hold: AgentHold) -> float | None:
        """When the agent's time for a hold is up, in unix seconds; None while it is paused, or waits for a decision."""
        if not hold.node:  # its turn ends when the planner's time is up
            return None
        if hold.is_paused or hold.question or self.is_under_review(hold):
            return None
        return hold.since + hold.seconds

    def version_of(self, digest: bytes) -> Version | None:
        """The latest version with this content."""
        return next((v for v in reversed(self.versions) if v.digest == digest), None)

    def next_due(self, now: float = 0.0) -> float | None:
        """Return the earliest time at which something is due, such as a retry or a deadline; None if nothing is.

        A vote may have several deadlines, as under `Deadline(60) & Deadline(600)`. If the first one decides nothing, no
        event records that it is over, so it would be due again and again. `now` says up to which time the leader has
        handled the deadlines, and such a deadline is then skipped.
        """
        if self.resting:
            return None
        if self.study is not None:
            return None if self.study.ended else self.study.deadline
        times = list(self.dues.values())  # retries
        times += [move.due for move in self.moves.values()]  # moves of nodes to other workers
        times += self._asked().dues  # deadlines of open questions
        if self.queue is not None:
            times += self._queue_dues(self.queue)
        times += [due for due in map(self.due_of, self.holds) if due is not None]  # ends of agents' holds
        if self.day is not None:
            times.append(self.day.ends_at)  # the renewal of a daily budget
        if (budget_end := self._end_of_time_budget()) is not None:
            times.append(budget_end)
        times += self._vote_deadlines(now)
        return min(times, default=None)

    def _end_of_time_budget(self) -> float | None:
        """Return when the budget's seconds are used up; None if its clock stands still, or only clean-up is left."""
        if self.budget is None or self.budget.seconds is None or self.since is None or not self.limited:
            return None
        return self.since + self.budget.seconds - self.ran

    def _vote_deadlines(self, now: float) -> list[float]:
        """Return the next deadline of each vote that is under way. For `now`, see `next_due`."""
        times = []
        for id_ in self.timed:  # the open proposals that may have a deadline
            proposal = self.proposals[id_]
            # A proposal has an electorate once its vote opens. The vote is suspended while a person's edit is open.
            if proposal.state is ProposalState.OPEN and proposal.electorate and not self.is_suspended(proposal):
                times += self._deadline(proposal, proposal.electorate, now)
        return times

    def _queue_dues(self, queue: QueueState) -> list[float]:
        """Return the times at which something is due in a queue."""
        # Workers that could not load a version try again.
        times = [failure.due for failure in queue.unloadable.values()]
        if queue.outage is not None:  # while all cases fail, one case is tried from time to time
            times.append(queue.outage.due)
        may_poll = self.status is RunStatus.RUNNING
        if may_poll:
            times.append(queue.polls.due)
        # The first deadline of a case that waits for a message.
        times.append(queue.next_deadline(has_source=queue.terms.source in self.dag, may_poll=may_poll))
        return [due for due in times if due is not None]

    def _deadline(self, proposal: Proposal, electorate: Electorate, now: float) -> list[float]:
        """The next deadline of an open proposal; a deadline that has passed counts until it is handled."""
        policy = self.policy_for(proposal)
        first = deadline_of(policy, electorate)
        cast = proposal.cast()
        at = self.at
        # A tick that casts no default ballot and decides nothing has no event, so `self.at` stays behind.
        if all(seat.otherwise is None or seat.id in cast for seat in electorate.seats):
            at = max(at, now)
        if first is not None and first <= at:
            opinion = opinion_of(policy, cast, electorate, at)
            if opinion.verdict is Verdict.PENDING:
                first = deadline_of(policy, electorate, at)
        return [] if first is None else [first]

    def spent(self) -> Fraction:
        """What the run has been charged: its calls of models, and the `cost=` of its nodes."""
        return self.paid

    @property
    def paid_of_budget(self) -> Fraction:
        """What counts against `budget.cost`: all that it and its tests were charged, or today's part of that."""
        paid = self.paid
        if self.day is not None:
            paid = max(Fraction(0), paid - self.day.paid_before)  # a call that seemed lost may give money back
        return paid + self.tests_of_budget if self.case_tests.of_budget else paid

    @property
    def tests_of_budget(self) -> Fraction:
        """What a queue's tests have taken from its budget; under a daily budget, today."""
        if self.day is not None and self.day.ends_at != self.case_tests.day_ends_at:
            return Fraction(0)
        return self.case_tests.of_budget

    def spending(self, agent: str) -> Spending:
        """What an agent's calls of models have taken, and what the budget has left."""
        usage, most = self.calls.get(agent, Usage()), None if self.budget is None else self.budget.cost
        answers = [call.tokens[1] // max(1, call.requests) for call in usage.recent if call.tokens[1]]
        return Spending(
            run=self.run,
            started=self.versions[0].at,
            agent=agent,
            tokens=sum(usage.tokens),
            cost=usage.cost + usage.rehearsed,
            last_answer=answers[-1] if answers else 0,
            budget=None if most is None else most - self.paid_of_budget,
            models=self.ledger.models,
            has_own_units=declares_cost(self.dag),
            was_cut_off=usage.was_cut_off,
        )

    def used(self, at: float) -> Budget:
        """The time, money and nodes that it has used."""
        seconds = self.ran + (max(0.0, at - self.since) if self.since is not None else 0.0)
        return Budget(seconds, self.paid_of_budget, self.begun)


class _OpenQuestions(NamedTuple):
    questions: list[Question]
    dues: list[float]


@last_answer_to_all  # each new state is asked, and a thousand cases may wait
def _open_questions(
    questions: LayeredMap[Question],
    waits: FrozenDict[str],
    votes: tuple[str, ...],
    waiters: FrozenDict[tuple[str, ...]],
    nodes: LayeredMap[NodeRecord] | None,
    holds: tuple[AgentHold, ...],
) -> _OpenQuestions:
    """The unanswered questions that a step, a suspended node or a hold waits for, oldest first, and their deadlines."""
    ids = set(waits.values()).difference(votes)
    ids.update(hold.question for hold in holds if hold.question)
    for id_, names in waiters.items():
        assert nodes is not None
        records = filter(None, map(nodes.get, names))
        if any(rec.state is NodeState.SUSPENDED and rec.waits_for == id_ for rec in records):
            ids.add(id_)
    asked = filter(None, map(questions.get, ids))
    unanswered = sorted((question for question in asked if not question.by), key=lambda question: question.number)
    return _OpenQuestions(unanswered, [question.due for question in unanswered if question.due is not None])


@last_answer
def declares_cost(dag: Dag) -> bool:
    """Whether a node has a `cost=`, which may be in units of the user's own."""
    return any(entry.spec.cost for entry in dag.entries.values())
