"""What is recorded, in the past tense. The journal of a run is a list of these; its state is their fold.

Each has `seq` (1, 2, 3, ... within the run), `at` (unix seconds) and `kind`; those about a node have `node` and the
`version` of the graph at that time, else these are None.

A new field needs a default, so that old journals still fold. `UNHOOKED` lists the events that agents are not shown.
"""

from __future__ import annotations

from dataclasses import field
from fractions import Fraction

from hexdag_lab.core.base.codec import record
from hexdag_lab.core.base.frozen import FrozenDict
from hexdag_lab.core.dag.catalog import Listed
from hexdag_lab.core.dag.changeset import Changeset
from hexdag_lab.core.dag.conflict import Conflict
from hexdag_lab.core.dag.dag import Dag
from hexdag_lab.core.dag.notes import NodeNote
from hexdag_lab.core.dag.reloads import Reload
from hexdag_lab.core.dag.subgraphs import Subgraphs
from hexdag_lab.core.proposals.goal_check import DoneWhen
from hexdag_lab.core.proposals.proposal import Check, Effect, Judgement, Proposal
from hexdag_lab.core.runs.agent_calls import Call
from hexdag_lab.core.runs.budget import Budget
from hexdag_lab.core.runs.cases import QueueTerms
from hexdag_lab.core.runs.computation import RulesFile
from hexdag_lab.core.runs.dry_run import DryRun
from hexdag_lab.core.runs.files import Files
from hexdag_lab.core.runs.items import ItemReport
from hexdag_lab.core.runs.model_calls import DEFAULT_MODELS, Models
from hexdag_lab.core.runs.question import Ask
from hexdag_lab.core.runs.region import Reach
from hexdag_lab.core.runs.reuse import Made
from hexdag_lab.core.runs.run import Bookmark, Failure, Outcome, RunStatus, Tried
from hexdag_lab.core.runs.shards import ShardChange, ShardProgress
from hexdag_lab.core.runs.value import ValueRef
from hexdag_lab.core.runs.worker import WorkerState
from hexdag_lab.core.votes.advice import Advice
from hexdag_lab.core.votes.agent import Seat
from hexdag_lab.core.votes.ballot import Ballot
from hexdag_lab.core.votes.credit import ToolCredit
from hexdag_lab.core.votes.policy import Electorate, Policy
from hexdag_lab.core.votes.signed import Proof
from hexdag_lab.core.votes.trust import Trust

from .case_tests.events import CaseJobChanged as CaseJobChanged
from .case_tests.events import CaseTestCharged as CaseTestCharged
from .case_tests.events import CaseTested as CaseTested
from .case_tests.events import CaseTestEnded as CaseTestEnded
from .case_tests.events import CaseTestStarted as CaseTestStarted
from .discussion.events import GoalChecked as GoalChecked
from .discussion.events import GoalCheckReopened as GoalCheckReopened
from .discussion.events import TurnBegan as TurnBegan
from .discussion.events import TurnEnded as TurnEnded
from .event import Base as Base
from .event import Event as Event
from .model_calls.events import CallRefused as CallRefused
from .model_calls.events import CallsReserved as CallsReserved
from .model_calls.events import ModelCalled as ModelCalled
from .model_calls.events import ModelsSet as ModelsSet
from .model_calls.events import NodePaced as NodePaced
from .model_calls.events import SpendingAllowed as SpendingAllowed
from .model_calls.events import SpendingExpected as SpendingExpected
from .model_calls.events import SpendingHeld as SpendingHeld
from .model_calls.events import StudyCharged as StudyCharged
from .notes.events import NoteMissed as NoteMissed
from .notes.events import NotesRead as NotesRead
from .queues.events import CaseEnded as CaseEnded
from .queues.events import CaseListens as CaseListens
from .queues.events import CaseRated as CaseRated
from .queues.events import CaseReceived as CaseReceived
from .queues.events import CaseRetried as CaseRetried
from .queues.events import CasesAdded as CasesAdded
from .queues.events import CasesArchived as CasesArchived
from .queues.events import CasesChecked as CasesChecked
from .queues.events import CasesLeased as CasesLeased
from .queues.events import CasesMoved as CasesMoved
from .queues.events import ChangeWentWrong as ChangeWentWrong
from .queues.events import ChecksSet as ChecksSet
from .queues.events import DeadlinesPassed as DeadlinesPassed
from .queues.events import ListenerLeft as ListenerLeft
from .queues.events import LoadDue as LoadDue
from .queues.events import MessagesPassedOver as MessagesPassedOver
from .queues.events import OutcomeRecorded as OutcomeRecorded
from .queues.events import PollRequested as PollRequested
from .queues.events import PollStarted as PollStarted
from .queues.events import ProbeDue as ProbeDue
from .queues.events import QueueTermsSet as QueueTermsSet
from .queues.events import StageEnded as StageEnded
from .queues.events import WalkerChanged as WalkerChanged
from .steps.events import ActionAdopted as ActionAdopted
from .steps.events import ActionsInherited as ActionsInherited
from .steps.events import ActionsReleased as ActionsReleased
from .steps.events import CallSkipped as CallSkipped
from .steps.events import CasesMatched as CasesMatched
from .steps.events import ItemsReturned as ItemsReturned
from .steps.events import KeysRenamed as KeysRenamed
from .steps.events import MatchClosed as MatchClosed
from .steps.events import NodeParked as NodeParked
from .steps.events import NodeUnparked as NodeUnparked
from .steps.events import RequestReplaced as RequestReplaced
from .steps.events import SlotAwaited as SlotAwaited
from .steps.events import StepEnded as StepEnded
from .steps.events import StepReached as StepReached
from .steps.events import StepsDropped as StepsDropped
from .steps.events import StepsRepeated as StepsRepeated
from .steps.record import StepEntry
from .studies.events import ColumnDecided as ColumnDecided
from .studies.events import ControlEnded as ControlEnded
from .studies.events import EvaluationChanged as EvaluationChanged
from .studies.events import EvaluationPlaced as EvaluationPlaced
from .studies.events import EvaluationsDropped as EvaluationsDropped
from .studies.events import ExperimentChosen as ExperimentChosen
from .studies.events import ExperimentDiscarded as ExperimentDiscarded
from .studies.events import ExperimentEnded as ExperimentEnded
from .studies.events import ExperimenterCharged as ExperimenterCharged
from .studies.events import ExperimenterFailed as ExperimenterFailed
from .studies.events import ExperimenterFinished as ExperimenterFinished
from .studies.events import ExperimenterLeft as ExperimenterLeft
from .studies.events import ExperimenterPaused as ExperimenterPaused
from .studies.events import ExperimentFlagged as ExperimentFlagged
from .studies.events import ExperimentProposed as ExperimentProposed
from .studies.events import ExperimentSubmitted as ExperimentSubmitted
from .studies.events import ExperimentUnflagged as ExperimentUnflagged
from .studies.events import NoteWritten as NoteWritten
from .studies.events import StudyAttached as StudyAttached
from .studies.events import StudyEnded as StudyEnded
from .studies.events import StudyExtended as StudyExtended
from .studies.events import StudyOpened as StudyOpened
from .studies.events import StudySlept as StudySlept
from .studies.events import UsesCounted as UsesCounted
from .trials.record import TrialPlan


@record
class RunStarted(Event):
    """A run started. The event has everything that it starts with.

    Attributes:
        done: The finished results that a fork takes over.
        known: Their durations and previews, and whether they are stale or set by hand.
        fence: The number after which its attempts count, because a deleted run with the same id has used the others.
        defined_in: The path of the script, module or notebook that defines its graph; empty if it is not known.
        earlier_actions: The digests of the latest actions of earlier runs, each with its run.
        dry_run: None for a real run.
        queue: None unless the run is a queue.
        reloads: Those that a fork inherits. They apply to its `operations`.
        subgraphs: The named subgraphs that a fork inherits.
        done_when: The check of its goal.
    """

    run: str
    dag: Dag
    inputs: FrozenDict[ValueRef]
    policy: Policy
    seats: tuple[Seat, ...]
    owner: str
    by: str
    schedule: str = "ready"
    budget: Budget | Fraction | None = None
    done: FrozenDict[ValueRef] = FrozenDict()
    trust: Trust = Trust()
    operations: FrozenDict[Listed] = FrozenDict()
    known: FrozenDict[Outcome] = FrozenDict()
    fence: int = 0
    defined_in: str = ""
    models: Models = DEFAULT_MODELS
    tool_policy: Policy | None = None
    tool_credits: FrozenDict[ToolCredit] = FrozenDict()
    earlier_actions: FrozenDict[str] = FrozenDict()
    goal: str = ""
    dry_run: DryRun | None = None
    queue: QueueTerms | None = None
    reloads: tuple[Reload, ...] = field(default=(), kw_only=True)
    subgraphs: Subgraphs = field(default=FrozenDict(), kw_only=True)
    notes: FrozenDict[tuple[NodeNote, ...]] = field(default=FrozenDict(), kw_only=True)  # of a fork, by node

    rules: RulesFile | None = field(default=None, kw_only=True)
    is_fork: bool = field(default=False, kw_only=True)  # only recorded with `rules`
    done_when: DoneWhen | None = field(default=None, kw_only=True)
    awaits_options: bool = field(default=False, kw_only=True)  # a question has started it: see `OptionsSet`


@record
class OptionsSet(Event):
    """The first `lab.live` has given its options to a run that a question had started."""

    by: str
    policy: Policy
    tool_policy: Policy | None = None
    schedule: str = "ready"
    budget: Budget | None = None
    goal: str = ""
    done_when: DoneWhen | None = None


@record
class RunAttached(Event):
    """Another controller continues the run.

    Attributes:
        again: The finished nodes whose results were lost with the old controller.
    """

    by: str
    again: tuple[str, ...] = ()
    absent: tuple[str, ...] = ()


@record
class RunPaused(Event):
    """The run was paused.

    Attributes:
        short: The missing part of the budget, if that is the reason.
        in_dollars: Whether the cost in it is money, because no node declares a cost.
    """

    by: str
    short: Budget | None = None
    in_dollars: bool = False


@record
class RunResumed(Event):
    """The run resumed after a pause."""

    by: str


@record
class ToolPolicySet(Event):
    """Another policy decides the calls of tools that are put to the vote from now on."""

    tool_policy: Policy
    by: str


@record
class RulesChanged(Event):
    """A run has the rules of an applied proposal from now on. `lost_say` has the people who decide less by them."""

    proposal: str
    lost_say: tuple[str, ...] = ()


@record
class VoteHandedOver(Event):
    """An open vote begins again under a queue's new rules, with their voters."""

    proposal: str
    electorate: Electorate


@record
class BudgetRenewed(Event):
    """A new day has begun for a daily budget.

    Attributes:
        budget: The limit from now on, without the increases for the day before.
        in_dollars: Whether the cost in it is money, because no node declares a cost.
    """

    budget: Budget
    in_dollars: bool = False


@record
class BudgetRaised(Event):
    """The run's budget was raised.

    Attributes:
        budget: The limit from now on.
    """

    budget: Budget
    proposal: str
    by: str


@record
class RunFinished(Event):
    """The run rests: every node is settled and no proposal open, or it was cancelled."""

    status: RunStatus
    by: str = ""


@record
class RunEnding(Event):
    """The run will end with this status. Everything is cancelled except its clean-up, which still runs."""

    status: RunStatus
    by: str


@record
class RunWoken(Event):
    """A resting run continues, because something has changed."""


@record
class RunClosed(Event):
    """A person has finished the run: it takes no further changes."""

    by: str


@record
class JournalRepaired(Event):
    """A person has repaired doubled rows of this journal.

    Attributes:
        copy: The blob with the damaged journal. Without one, this event only fills the place of a dropped row.
    """

    by: str
    copy: str = ""


@record
class ResultsPruned(Event):
    """A person has dropped the large results that only versions before the latest `keep` had.

    Attributes:
        results: Their digests.
        blobs: The blobs that the run no longer needs.
        is_data: Whether they are the inputs of a file's ended study instead.
        are_inputs: Whether they are inputs that only those versions had.
    """

    by: str
    keep: int
    results: tuple[str, ...]
    blobs: tuple[str, ...]
    is_data: bool = False
    are_inputs: bool = False


@record
class SeatTaken(Event):
    """An agent joined, or its settings changed.

    Attributes:
        past: Whether it first gets the events so far.
    """

    seat: Seat
    past: bool = False


@record
class SeatLeft(Event):
    """An agent lost its seat, because `by` withdrew its invitation."""

    agent: str
    by: str


@record
class PoolOffered(Event):
    """The pool reported its slots, its lookahead, and the capabilities of each worker. `adapts` is only for queues."""

    slots: int
    lookahead: int
    capabilities: tuple[frozenset[str], ...] | None = None
    regions: tuple[Reach, ...] = ()
    adapts: bool = False


@record
class WorkerChanged(Event):
    """A worker failed, was paused, took the place of another one, came back or left."""

    worker: str
    state: WorkerState
    why: str = ""


# -- results that are used again


@record
class ResultsSought(Event):
    """Results are about to be looked up by their action keys.

    Attributes:
        nodes: Each node with its key.
    """

    nodes: tuple[tuple[str, str], ...]


@record
class ResultsMissed(Event):
    """No results were found for nodes, each with a reason. An empty reason means that the lookup no longer matters."""

    why: FrozenDict[str]


@record
class _OfNode(Event):
    """An event about a node, in a version of the graph."""

    node: str
    version: int


@record
class NodeReused(_OfNode):
    """A node got a result without running: an earlier one of the same code and inputs, unless it is `stale`."""

    made: Made
    why: str
    files: Files | None = None
    output: ValueRef | None = None
    stale: str = ""


# -- agents


@record
class HooksSeen(Event):
    """An agent's `on_event` has processed events.

    Attributes:
        broke: Whether the function itself failed, as opposed to a refusal of its proposal.
        overlaps: Whether that call ran at the same time as one whose failure has been counted.
        answered: Whether a model was asked, and has validly answered that it proposes nothing.
    """

    agent: str
    upto: int
    failure: str = ""
    broke: bool = False
    overlaps: bool = field(default=False, kw_only=True)
    answered: bool = field(default=False, kw_only=True)


@record
class AgentCalled(Event):
    """An agent has called a model, with or without success; this may come after the end of the run."""

    agent: str
    call: Call


@record
class AgentSuspended(Event):
    """An agent has failed several times in a row: it is not called until it is added again."""

    agent: str
    why: str


@record
class _OfHold(_OfNode):
    """An event about a hold of `agent`. `event` is the seq of the event about `node` that began it."""

    agent: str
    event: int


@record
class HoldBegan(_OfHold):
    """The nodes below a node wait for an agent, which has `seconds` to answer an event."""

    seconds: float


@record
class HoldAnswered(_OfHold):
    """The agent has made a proposal. The nodes wait until it is decided."""

    proposal: str


@record
class HoldFailed(_OfHold):
    """The agent has given no answer. The nodes wait until the owner has answered `question`."""

    question: str


@record
class HoldRenewed(_OfHold):
    """The agent is shown `event` again, under this event's seq, by which the hold is known from now on."""


@record
class HoldEnded(_OfHold):
    """The nodes below a node no longer wait for an agent. Only release 0.11 and earlier set `ran_out`."""

    why: str
    ran_out: bool = field(default=False, kw_only=True)


@record
class ResultsHidden(Event):
    """Some nodes have got `preview=False`, or `Lab(previews=False)` applies to them from now on (`is_by_lab`)."""

    nodes: tuple[str, ...]
    by: str
    is_by_lab: bool = False


@record
class HoldsPaused(Event):
    """An agent waits until fewer agents are being called, so the timers of its holds are paused."""

    agent: str


@record
class HoldsResumed(Event):
    """An agent is called after waiting, and has the whole time of its holds again."""

    agent: str


# -- The events about attempts: submitted, begun, ended, moved, waiting for a lock.


@record
class AttemptsSubmitted(Event):
    """Attempts are about to be submitted. This is journaled before the pool gets them.

    Attributes:
        nodes: The node and fence of each attempt.
        taken: The number of entries that left the frontier for them.
        from_lanes: The same for each lane.
    """

    nodes: tuple[tuple[str, int], ...]
    taken: int = 0
    from_lanes: FrozenDict[int] = FrozenDict()


@record
class AttemptsWithdrawn(Event):
    """Attempts were withdrawn. Their reports no longer count."""

    nodes: tuple[str, ...]
    why: str


@record
class NodeStarted(_OfNode):
    """An attempt started on a worker.

    Attributes:
        repeat: How often the pool has started this attempt before.
        why: The reason for the repetition.
        replays: Whether a node with `effects=True` gets its recorded answers. Up to release 0.6, it did not.
    """

    fence: int
    worker: str = ""
    why: str = ""
    repeat: int = 0
    replays: bool = False


@record
class NodeRepeated(_OfNode):
    """The pool ran an attempt whose result does not count.

    Attributes:
        in_vain: True if the attempt had failed or been withdrawn before the pool knew. False if the node already has a
            result, which stays.
    """

    fence: int
    worker: str
    why: str
    repeat: int
    in_vain: bool = False


@record
class _Result(_OfNode):
    """The result of an attempt."""

    fence: int
    seconds: float
    result: ValueRef
    worker: str = ""
    preview: ValueRef | None = None
    files: Files | None = None
    output: ValueRef | None = None


@record
class NodeSucceeded(_Result):
    """The result of the current attempt counts from now on."""


@record
class ResultHeld(_Result):
    """A result arrived before the reports of its upstreams. It counts once they have arrived."""


@record
class RulesFileRead(Event):
    """A lab has found other rules than the run had."""

    file: RulesFile
    by: str


@record
class RuleWritten(Event):
    """A lab has put the line of the proposal `source` into the file with the rules."""

    source: str
    line: str
    by: str


@record
class AnswerCheckBegan(Event):
    """A marked answer goes to its agent, with the lines of the rules that have changed."""

    node: str
    version: int
    by: str


@record
class AnswerCheckEnded(Event):
    """An agent has kept its marked answer. With a `failure`, it has given no answer, and the mark stays."""

    node: str
    version: int
    failure: Failure | None = None


@record
class FilesMarked(Event):
    """The files of these nodes' results have changed, and `why` says how. An empty reason: they are as they were."""

    why: FrozenDict[str]


@record
class NodeKept(_OfNode):
    """A result that was only in the memory of workers is now in a blob.

    Attributes:
        fence: The attempt that made it, if another result has replaced it meanwhile. Earlier versions still have it.
    """

    result: ValueRef
    fence: int = 0


@record
class NodePreviewed(_OfNode):
    """The preview of a result, which was reported without it, is ready.

    Attributes:
        replaces: The SHA-256 of the placeholder that the result was reported with.
        output: The cell's output, now with the result.
    """

    replaces: str
    preview: ValueRef | None
    output: ValueRef | None = None


@record
class ResultsLost(Event):
    """Results were lost, because they were only in the memory of workers that are gone.

    Attributes:
        nodes: The node and fence of each result.
    """

    nodes: tuple[tuple[str, int], ...]


@record
class NodeRetrying(_OfNode):
    """An attempt failed or was lost, or its result was lost, and the node is retried.

    Attributes:
        due: When it is retried; None for immediately.
        rescue: If true, it is not retried, and the return value of its `on_error` will replace its result.
        asks_again: Whether its models and people are asked again, as after `run.retry()`.
    """

    why: str
    due: float | None = None
    failure: Failure | None = None
    rescue: bool = False
    asks_again: bool = False


@record
class RetryDue(_OfNode):
    """The backoff of a node is over."""


@record
class NodeFailed(_OfNode):
    """The last attempt of a node failed. It is not retried."""

    failure: Failure
    seconds: float = 0.0


@record
class NodesBlocked(_OfNode):
    """Nodes will not run, because `node` failed."""

    nodes: tuple[str, ...]


@record
class NodeCheckpointed(_OfNode):
    """A running node reached a safe point.

    Attributes:
        number: The number of the safe point; 0 before the node begins.
        saved: The saved state; None if there is no new one.
    """

    fence: int
    number: int
    saved: ValueRef | None = None
    bookmark: Bookmark | None = None


@record
class ItemsReported(_OfNode):
    """A running map reached a safe point.

    Attributes:
        number: The number of the safe point, from 0.
        report: The items that have ended since the last one.
        allowed: How many items it may start now. They are charged here.
        shard: In a spread map, who has reported, and what that has got.
    """

    fence: int
    number: int
    report: ItemReport
    allowed: int = 0
    shard: ShardProgress | None = None


@record
class ShardChanged(_OfNode):
    """A task of a spread map was submitted, has started, waits, or has ended. The fence is its own."""

    fence: int
    change: ShardChange
    worker: str = ""
    why: str = ""


@record
class NodeMoving(_OfNode):
    """A running node will move at its next safe point.

    Attributes:
        due: When it moves at the latest, in unix seconds.
    """

    to: str
    due: float
    proposal: str = ""


@record
class NodeMoved(_OfNode):
    """A node moved to another worker, with the state that it saved last.

    Attributes:
        to: The worker; empty for any.
        why: Why the move was possible.
    """

    to: str
    why: str
    afresh: bool = False


@record
class NodeSkipped(_OfNode):
    """A node skipped itself, or its condition was false. It has no result, and its downstreams continue without."""

    fence: int
    why: str
    seconds: float = 0.0


@record
class NodesSkipped(_OfNode):
    """Nodes have no result because they need that of `node`, which was skipped, or failed and is optional."""

    nodes: tuple[str, ...]


@record
class NodeSuspended(_OfNode):
    """A node waits for a decision. Its attempt has ended; the node is called again with its saved state."""

    waits_for: str
    saved: ValueRef | None = None
    #: the version in the attempt's `ctx.dag`, which is older than that of its start if it has waited for a worker;
    #: 0: that of the node's last start
    sees: int = 0


@record
class NodeResumed(_OfNode):
    """A node got the decision that it waited for, such as "APPLIED" or "REJECTED"."""

    decision: str


@record
class WaveCompleted(Event):
    """With `schedule="waves"`, all nodes of a wave are settled. If a change reopens the wave, this happens again.

    Attributes:
        wave: Its number, from 1.
        waves: The number of waves.
    """

    wave: int
    waves: int
    nodes: int


# -- leases of critical sections


@record
class LeasesClaimed(Event):
    """Nodes are about to acquire leases before they run.

    Attributes:
        nodes: Each node with the name of its lease.
    """

    nodes: tuple[tuple[str, str], ...]


@record
class LeaseHeld(_OfNode):
    """The node holds the lease that it claimed."""


@record
class LeaseAwaited(_OfNode):
    """Another lab or node holds the lease."""

    holder: str


# -- The events about versions, proposals and ballots.


@record
class VersionCommitted(Event):
    """The graph changed. `restarted` and `rerun` nodes lose their work.

    Attributes:
        scored: Whether its voters are judged by the objective. Earlier releases never set it.
        refreshed: The nodes that the change asks to run again because of its own edits. They keep their recorded
            answers. Release 0.6 and earlier never set it.
        is_watched: Whether it is a queue's change that gets a verdict. Release 0.8 and earlier never set it.
        outdated: The nodes whose restored results are stale, because they have got other inputs during the vote.
        counts_groups: Whether that verdict counts the first case of each group. Release 0.9 and earlier never set it.
        unblocks: Whether a blocked node that is skipped from now on unblocks the nodes below it. Release 0.9 and
            earlier never set it.
        tracks_inputs: Whether a result becomes stale if its input is removed, or was skipped and runs after all.
            Release 0.10 and earlier never set it.
    """

    version: int
    changeset: Changeset
    proposal: str
    by: str
    reason: str = ""
    restarted: tuple[str, ...] = ()
    rerun: tuple[str, ...] = ()
    scored: bool = False
    refreshed: tuple[str, ...] = ()
    is_watched: bool = False
    outdated: tuple[str, ...] = field(default=(), kw_only=True)
    counts_groups: bool = field(default=False, kw_only=True)
    unblocks: bool = field(default=False, kw_only=True)
    tracks_inputs: bool = field(default=False, kw_only=True)


@record
class ProposalMade(Event):
    """A proposal was made.

    Attributes:
        proposal: The proposal with its checks, effect and electorate.
    """

    proposal: Proposal


@record
class _Moved(Event):
    proposal: str
    why: str = ""
    by: str = ""


@record
class ProposalOpened(_Moved):
    """The vote on a proposal began."""


@record
class ProposalApproved(_Moved):
    """A proposal was approved.

    Attributes:
        waits: The nodes that have to finish before it is applied.
        holds: The nodes that do not start until then. Release 0.9 and earlier never set it.
    """

    waits: tuple[str, ...] = ()
    holds: tuple[str, ...] = ()


@record
class ProposalApplied(_Moved):
    """A proposal became part of the graph, as a new version.

    Attributes:
        lost: The seconds of work that were discarded for it.
        effect: What it did to the work in progress, if nodes had moved on since the vote.
    """

    version: int = 0
    lost: float | None = None
    effect: Effect | None = None


@record
class ProposalRejected(_Moved):
    """A proposal was rejected by its checks or its voters.

    Attributes:
        why: The reason.
        broken: The check that has failed since the vote, if that is the reason.
        broken_cases: How many past cases of a queue its test had broken. Release 0.8 and earlier never set it.
    """

    broken: Check | None = None
    broken_cases: int = 0


@record
class ProposalExpired(_Moved):
    """The deadline passed while the vote was pending, which its policy counts as a no."""


@record
class ProposalWithdrawn(_Moved):
    """A proposal was withdrawn by its proposer."""


@record
class ProposalConflicted(_Moved):
    """A proposal no longer fits the graph.

    Attributes:
        conflict: Both intents.
        other: The proposal that was applied first.
        told: The two proposers.
    """

    conflict: Conflict | None = None
    other: str = ""
    told: tuple[str, ...] = ()


@record
class ProposalSuperseded(_Moved):
    """The graph already has a proposal's change, or another proposal replaces it.

    Attributes:
        other: The proposal that replaces it, if any.
    """

    other: str = ""


@record
class ProposalRevised(Event):
    """The effect of a proposal changed with the graph, so it needs a new vote.

    Attributes:
        why: What changed.
        asks: The voters who are asked again because their limits are exceeded; empty if all are.
        is_merged: Whether it now has another change's parameters or code, so that it is based on the latest version.
        keeps_effect: Whether only its approval is taken back, because a person has edited it.
        repeated: The new `Electorate.repeated`.
        often_rerun: The new `Electorate.often_rerun`.
        acting_tasks: Further `Electorate.acting_tasks`, since an agent may have got other tools.
        exposed: Further `Electorate.exposed`, since a model may have taken an agent's place.
    """

    proposal: str
    changeset: Changeset
    effect: Effect
    why: str
    asks: tuple[str, ...] = ()
    is_merged: bool = False
    keeps_effect: bool = False
    repeated: tuple[str, ...] = ()
    often_rerun: tuple[str, ...] = ()
    acting_tasks: tuple[str, ...] = field(default=(), kw_only=True)
    exposed: tuple[str, ...] = field(default=(), kw_only=True)


@record
class ProposalRenamed(Event):
    """Generated names of an open proposal's nodes have changed. Its ballots stand, since the work is the same.

    Attributes:
        names: The new name for each old one.
    """

    proposal: str
    names: FrozenDict[str]


@record
class BallotCast(Event):
    """A voter has voted. The last ballot of each counts.

    Attributes:
        overlaps: For an absent agent, whether its call ran at the same time as one whose failure has been counted.
    """

    proposal: str
    ballot: Ballot
    overlaps: bool = field(default=False, repr=False, kw_only=True)


@record
class AdviceGiven(Event):
    """A reviewer, or an agent of a study with this signed ballot, has advised on the study's proposal."""

    proposal: str
    advice: Advice
    ballot: Ballot | None = None


@record
class VoterAdded(Event):
    """A person who joined the run after the vote on a proposal had begun is now among its voters."""

    proposal: str
    seat: Seat


@record
class VotersAskedAgain(Event):
    """These agents have missed their review of an answer, and are asked again. The deadline starts again too."""

    proposal: str
    agents: tuple[str, ...]
    by: str


@record
class CallReferred(Event):
    """A person decides the call of a tool, although agents that were trusted have approved it."""

    proposal: str
    why: str
    is_spot_check: bool = False


@record
class ChangeReferred(Event):
    """The change of a queue needs a person, because of its test. With an empty `why`, it no longer does."""

    proposal: str
    why: str


@record
class RequestAnswered(Event):
    """A study has reopened for the requests for changes to its proposal, cannot do so, or has found no revision."""

    proposal: str
    answer: str


@record
class ProposalJudged(Event):
    """A person has said how a decided proposal turned out; this may come after the end of the run."""

    proposal: str
    judged: Judgement


# -- The events about questions.


@record
class QuestionAsked(_OfNode):
    """A node asks people or agents for a value, and waits for it without a worker."""

    question: str
    ask: Ask


@record
class QuestionAnswered(_OfNode):
    """A question was answered. The first answer counts.

    Attributes:
        value: The answer as JSON; None if there was none in time, so that the default counts.
    """

    question: str
    value: str | None
    by: str
    via: str = ""
    proof: Proof | None = None


@record
class AnswerMissing(_OfNode):
    """An agent was asked and has no answer. Others may still have one."""

    question: str
    agent: str
    why: str


# -- The events about trials.


@record
class TrialStarted(Event):
    """A person let the nodes of a proposal run once before the vote.

    Attributes:
        sample: Whether nodes that have a sample run on it.
        plan: If it has its own change, `proposal` is the id of the trial.
    """

    proposal: str
    by: str
    change: bytes
    sample: bool
    nodes: tuple[str, ...]
    via: str = ""
    proof: Proof | None = None
    plan: TrialPlan | None = None


@record
class NodeTried(Event):
    """A proposed node started or ended in a trial."""

    proposal: str
    node: str
    version: int
    tried: Tried


@record
class ReadingAsked(Event):
    """Somebody wants to see what answers give with other options."""

    trial: str
    plan: TrialPlan


@record
class ReadingMoved(Event):
    """An answer has started or ended in a reading, or waits again."""

    trial: str
    node: str
    tried: Tried


@record
class TrialProgressed(Event):
    """A node in a trial has sent the report `number` of its `items`, or a tool call or a question has a new state."""

    trial: str
    node: str
    version: int
    items: ItemReport | None = None
    number: int = 0
    step: StepEntry | None = None


#: every kind of event; `isinstance` and `match` narrow it to one
AnyEvent = (
    RunStarted | RunAttached | RunPaused | RunResumed | BudgetRaised | RunFinished | RunEnding | RunWoken | RunClosed
    | BudgetRenewed
    | SeatTaken | SeatLeft | PoolOffered | WorkerChanged | ResultsSought | ResultsMissed | NodeReused | HooksSeen
    | AgentCalled | AgentSuspended | AttemptsSubmitted | AttemptsWithdrawn | LeaseAwaited | LeaseHeld | LeasesClaimed
    | NodeCheckpointed | NodeFailed | NodeKept | NodeMoved | NodeMoving | NodeRepeated | NodeResumed | NodeRetrying
    | NodesBlocked | NodeSkipped | NodesSkipped | NodeStarted | NodeSucceeded | NodeSuspended | ResultHeld | ResultsLost
    | ItemsReported | CallsReserved | ModelCalled | CallRefused | StudyCharged | ModelsSet | NodePaced
    | ActionAdopted | CasesMatched | ItemsReturned | KeysRenamed | MatchClosed
    | ActionsInherited | ActionsReleased | NodeParked | NodeUnparked | StepEnded | StepReached | StepsDropped
    | AdviceGiven | StudySlept | ExperimenterCharged | SlotAwaited | ShardChanged
    | RetryDue | WaveCompleted | BallotCast | ProposalApplied | ProposalApproved | ProposalConflicted | ProposalExpired
    | ProposalJudged | ProposalMade | ProposalOpened | ProposalRejected | ProposalRevised | ProposalRenamed
    | ProposalSuperseded
    | ProposalWithdrawn | VersionCommitted | AnswerMissing | QuestionAnswered | QuestionAsked | NodeTried | TrialStarted
    | FilesMarked | NodePreviewed | StudyOpened | StudyAttached | ExperimentSubmitted | EvaluationChanged
    | NoteWritten | ExperimentFlagged | ExperimentUnflagged | ExperimenterLeft | ColumnDecided | UsesCounted
    | ExperimentEnded | ExperimenterFailed | ExperimenterFinished | StudyEnded | ExperimentChosen | ExperimentProposed
    | EvaluationsDropped | ResultsPruned | ControlEnded | ExperimentDiscarded | ExperimenterPaused | StudyExtended
    | CaseJobChanged | CaseTestCharged | CaseTested | CaseTestEnded | CaseTestStarted
    | JournalRepaired | NoteMissed | NotesRead | CallSkipped
    | HoldFailed | HoldRenewed | ResultsHidden | RulesFileRead | RuleWritten | AnswerCheckBegan | AnswerCheckEnded
    | HoldBegan | HoldAnswered | HoldEnded | HoldsPaused | HoldsResumed | TurnBegan | TurnEnded | GoalChecked
    | GoalCheckReopened
    | SpendingAllowed | SpendingExpected | SpendingHeld | TrialProgressed | VoterAdded | VotersAskedAgain
    | CallReferred | ChangeReferred | RequestReplaced | RulesChanged | VoteHandedOver
    | ToolPolicySet | RequestAnswered | EvaluationPlaced | CaseRated | CasesChecked | ChecksSet
    | ChangeWentWrong | OutcomeRecorded | OptionsSet
    | CaseEnded | CaseRetried | CasesAdded | CasesArchived | CasesLeased | CasesMoved
    | LoadDue | PollRequested | PollStarted | ProbeDue | QueueTermsSet | StageEnded | WalkerChanged
    | ReadingAsked | ReadingMoved
    | CaseListens | CaseReceived | DeadlinesPassed | ListenerLeft | MessagesPassedOver | StepsRepeated
)  # fmt: skip

#: internal bookkeeping: agents' hooks are not called for these
UNHOOKED = (
    CaseJobChanged, CaseTestCharged, CaseTested, OutcomeRecorded, HoldFailed, HoldsPaused, HoldsResumed,
    ResultsHidden, ReadingAsked, ReadingMoved, RulesFileRead, RuleWritten, AnswerCheckBegan, AnswerCheckEnded,
    GoalChecked, GoalCheckReopened, JournalRepaired, NoteMissed, NotesRead, CallSkipped,
    ShardChanged, SpendingAllowed, SpendingExpected, SpendingHeld, TrialProgressed, TurnBegan, TurnEnded,
    ActionAdopted, CasesMatched, ItemsReturned, KeysRenamed, MatchClosed, CaseRated, CasesChecked, ChecksSet,
    ActionsInherited, ActionsReleased, NodeParked, NodeUnparked, SlotAwaited, StepEnded, StepReached, StepsDropped,
    ItemsReported, HoldBegan, HoldAnswered, HoldEnded, CallsReserved, ModelCalled, CallRefused, StudyCharged, ModelsSet,
    ProposalRenamed, OptionsSet, VotersAskedAgain,
    RequestReplaced, VoteHandedOver, NodePaced, ToolPolicySet, PollRequested, PollStarted, ProbeDue,
    CaseListens, CaseReceived, DeadlinesPassed, ListenerLeft, MessagesPassedOver, StepsRepeated,
    CaseRetried, CasesAdded, CasesArchived, CasesLeased, CasesMoved, LoadDue, QueueTermsSet, StageEnded, WalkerChanged,
    AttemptsSubmitted, AttemptsWithdrawn, HooksSeen, PoolOffered, SeatTaken, ResultHeld, NodeKept, ProposalJudged,
    ResultsSought, ResultsMissed, LeasesClaimed, LeaseHeld, LeaseAwaited, AgentCalled, WorkerChanged, NodeRepeated,
    NodeCheckpointed, ResultsLost, AnswerMissing, SeatLeft, FilesMarked, NodePreviewed, ResultsPruned, VoterAdded,
)  # fmt: skip
