"""What is recorded, in the past tense. The journal of a run is a list of these; its state is their fold.

Each has `seq` (1, 2, 3, ... within the run), `at` (unix seconds) and `kind`; those about a node have `node` and the
`version` of the graph at that time, else these are None.
"""

from __future__ import annotations

from fractions import Fraction

from ..base.codec import record
from ..base.frozen import FrozenDict
from ..dag.catalog import Listed
from ..dag.dag import Dag
from ..runs.files import Files
from ..runs.region import Reach
from ..runs.reuse import Made
from ..runs.run import Outcome, RunStatus
from ..runs.value import Kept
from ..runs.worker import WorkerState
from ..votes.agent import Seat
from ..votes.budget import Budget
from ..votes.calls import Call
from ..votes.policy import Policy
from ..votes.trust import Trust
from .event import Base as Base
from .event import Event as Event
from .execution.events import AttemptsSubmitted as AttemptsSubmitted
from .execution.events import AttemptsWithdrawn as AttemptsWithdrawn
from .execution.events import FilesMarked as FilesMarked
from .execution.events import LeaseAwaited as LeaseAwaited
from .execution.events import LeaseHeld as LeaseHeld
from .execution.events import LeasesClaimed as LeasesClaimed
from .execution.events import NodeCheckpointed as NodeCheckpointed
from .execution.events import NodeFailed as NodeFailed
from .execution.events import NodeKept as NodeKept
from .execution.events import NodeMoved as NodeMoved
from .execution.events import NodeMoving as NodeMoving
from .execution.events import NodePreviewed as NodePreviewed
from .execution.events import NodeRepeated as NodeRepeated
from .execution.events import NodeResumed as NodeResumed
from .execution.events import NodeRetrying as NodeRetrying
from .execution.events import NodesBlocked as NodesBlocked
from .execution.events import NodeSkipped as NodeSkipped
from .execution.events import NodesSkipped as NodesSkipped
from .execution.events import NodeStarted as NodeStarted
from .execution.events import NodeSucceeded as NodeSucceeded
from .execution.events import NodeSuspended as NodeSuspended
from .execution.events import ResultHeld as ResultHeld
from .execution.events import ResultsLost as ResultsLost
from .execution.events import RetryDue as RetryDue
from .execution.events import WaveCompleted as WaveCompleted
from .proposals.events import BallotCast as BallotCast
from .proposals.events import ProposalApplied as ProposalApplied
from .proposals.events import ProposalApproved as ProposalApproved
from .proposals.events import ProposalConflicted as ProposalConflicted
from .proposals.events import ProposalExpired as ProposalExpired
from .proposals.events import ProposalJudged as ProposalJudged
from .proposals.events import ProposalMade as ProposalMade
from .proposals.events import ProposalOpened as ProposalOpened
from .proposals.events import ProposalRejected as ProposalRejected
from .proposals.events import ProposalRevised as ProposalRevised
from .proposals.events import ProposalSuperseded as ProposalSuperseded
from .proposals.events import ProposalWithdrawn as ProposalWithdrawn
from .proposals.events import VersionCommitted as VersionCommitted
from .proposals.events import _Moved as _Moved
from .questions.events import AnswerMissing as AnswerMissing
from .questions.events import QuestionAnswered as QuestionAnswered
from .questions.events import QuestionAsked as QuestionAsked
from .studies.events import ControlEnded as ControlEnded
from .studies.events import EvaluationChanged as EvaluationChanged
from .studies.events import EvaluationsDropped as EvaluationsDropped
from .studies.events import ExperimentChosen as ExperimentChosen
from .studies.events import ExperimentDiscarded as ExperimentDiscarded
from .studies.events import ExperimentEnded as ExperimentEnded
from .studies.events import ExperimenterFailed as ExperimenterFailed
from .studies.events import ExperimenterFinished as ExperimenterFinished
from .studies.events import ExperimenterPaused as ExperimenterPaused
from .studies.events import ExperimentProposed as ExperimentProposed
from .studies.events import ExperimentSubmitted as ExperimentSubmitted
from .studies.events import StudyAttached as StudyAttached
from .studies.events import StudyEnded as StudyEnded
from .studies.events import StudyExtended as StudyExtended
from .studies.events import StudyOpened as StudyOpened
from .trials.events import NodeTried as NodeTried
from .trials.events import TrialStarted as TrialStarted


@record
class RunStarted(Event):
    """A run started. The event has everything that it starts with.

    Attributes:
        done: The finished results that a fork takes over.
        known: Their durations and previews, and whether they are stale or set by hand.
        fence: The number after which its attempts count, because a deleted run with the same id has used the others.
    """

    run: str
    dag: Dag
    inputs: FrozenDict[Kept]
    policy: Policy
    seats: tuple[Seat, ...]
    owner: str
    by: str
    schedule: str = "ready"
    budget: Budget | Fraction | None = None
    done: FrozenDict[Kept] = FrozenDict()
    trust: Trust = Trust()
    operations: FrozenDict[Listed] = FrozenDict()
    known: FrozenDict[Outcome] = FrozenDict()
    fence: int = 0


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
    """

    by: str
    short: Budget | None = None


@record
class RunResumed(Event):
    """The run resumed after a pause."""

    by: str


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
class ResultsPruned(Event):
    """A person has dropped the large results that only versions before the latest `keep` had.

    Attributes:
        results: Their digests.
        blobs: The blobs that the run no longer needs.
    """

    by: str
    keep: int
    results: tuple[str, ...]
    blobs: tuple[str, ...]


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
    """The pool reported its slots, its lookahead, and the capabilities of each worker."""

    slots: int
    lookahead: int
    capabilities: tuple[frozenset[str], ...] | None = None
    regions: tuple[Reach, ...] = ()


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
class NodeReused(Event):
    """A node got a result without running: an earlier one of the same code and inputs."""

    node: str
    version: int
    made: Made
    why: str
    files: Files | None = None
    output: Kept | None = None


# -- agents


@record
class HooksSeen(Event):
    """An agent's `on_event` has processed events.

    Attributes:
        broke: Whether the function itself failed, as opposed to a refusal of its proposal.
    """

    agent: str
    upto: int
    failure: str = ""
    broke: bool = False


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


#: every kind of event; `isinstance` and `match` narrow it to one
AnyEvent = (
    RunStarted | RunAttached | RunPaused | RunResumed | BudgetRaised | RunFinished | RunEnding | RunWoken | RunClosed
    | SeatTaken | SeatLeft | PoolOffered | WorkerChanged | ResultsSought | ResultsMissed | NodeReused | HooksSeen
    | AgentCalled | AgentSuspended | AttemptsSubmitted | AttemptsWithdrawn | LeaseAwaited | LeaseHeld | LeasesClaimed
    | NodeCheckpointed | NodeFailed | NodeKept | NodeMoved | NodeMoving | NodeRepeated | NodeResumed | NodeRetrying
    | NodesBlocked | NodeSkipped | NodesSkipped | NodeStarted | NodeSucceeded | NodeSuspended | ResultHeld | ResultsLost
    | RetryDue | WaveCompleted | BallotCast | ProposalApplied | ProposalApproved | ProposalConflicted | ProposalExpired
    | ProposalJudged | ProposalMade | ProposalOpened | ProposalRejected | ProposalRevised | ProposalSuperseded
    | ProposalWithdrawn | VersionCommitted | AnswerMissing | QuestionAnswered | QuestionAsked | NodeTried | TrialStarted
    | FilesMarked | NodePreviewed | StudyOpened | StudyAttached | ExperimentSubmitted | EvaluationChanged
    | ExperimentEnded | ExperimenterFailed | ExperimenterFinished | StudyEnded | ExperimentChosen | ExperimentProposed
    | EvaluationsDropped | ResultsPruned | ControlEnded | ExperimentDiscarded | ExperimenterPaused | StudyExtended
)  # fmt: skip

#: internal bookkeeping: agents' hooks are not called for these
UNHOOKED = (
    AttemptsSubmitted, AttemptsWithdrawn, HooksSeen, PoolOffered, SeatTaken, ResultHeld, NodeKept, ProposalJudged,
    ResultsSought, ResultsMissed, LeasesClaimed, LeaseHeld, LeaseAwaited, AgentCalled, WorkerChanged, NodeRepeated,
    NodeCheckpointed, ResultsLost, AnswerMissing, SeatLeft, FilesMarked, NodePreviewed, ResultsPruned,
)  # fmt: skip
