"""The input of the state machine: commands, which may be refused, and reports, which may be stale. All have `at`, unix
seconds.

`decide` must answer each of them in every state.
"""

from __future__ import annotations

from dataclasses import field
from fractions import Fraction
from typing import Any, Literal

from hexdag_lab.core.base.codec import record
from hexdag_lab.core.base.field_types import check_nested
from hexdag_lab.core.base.frozen import FrozenDict
from hexdag_lab.core.dag.catalog import Listed
from hexdag_lab.core.dag.changeset import Changeset
from hexdag_lab.core.dag.dag import Dag
from hexdag_lab.core.dag.notes import NodeNote
from hexdag_lab.core.dag.reloads import Reload
from hexdag_lab.core.dag.subgraphs import Subgraphs
from hexdag_lab.core.evidence import evidence as evidence_records
from hexdag_lab.core.evidence import fix_summary
from hexdag_lab.core.proposals.goal_check import DoneWhen, GoalCheck
from hexdag_lab.core.proposals.steer import Steer
from hexdag_lab.core.runs.agent_calls import Call
from hexdag_lab.core.runs.budget import Budget
from hexdag_lab.core.runs.cases import NewCase, QueueTerms
from hexdag_lab.core.runs.change_summary import ChangeSummary
from hexdag_lab.core.runs.computation import RulesFile
from hexdag_lab.core.runs.dry_run import DryRun
from hexdag_lab.core.runs.early_stop import FirstFoldResult
from hexdag_lab.core.runs.experiment import Evaluation, Fingerprint, RebuiltStep
from hexdag_lab.core.runs.files import Files, Stamp
from hexdag_lab.core.runs.model_calls import DEFAULT_MODELS, CallIntent, CallReport, Models
from hexdag_lab.core.runs.pacing import PaceReply
from hexdag_lab.core.runs.planners import Planners
from hexdag_lab.core.runs.question import Ask
from hexdag_lab.core.runs.ratings import CaseCheck, CheckFunction, Rating
from hexdag_lab.core.runs.region import Reach
from hexdag_lab.core.runs.reuse import Found
from hexdag_lab.core.runs.run import Bookmark, Failure, Outcome, Tried
from hexdag_lab.core.runs.sandbox import Denial, Measure
from hexdag_lab.core.runs.steps import StepIntent
from hexdag_lab.core.runs.value import ValueRef
from hexdag_lab.core.runs.worker import WorkerState
from hexdag_lab.core.studies import plan_parts
from hexdag_lab.core.studies.terms import RevisionRequest, StudyExtension, StudyTerms
from hexdag_lab.core.votes.agent import Seat
from hexdag_lab.core.votes.ballot import Choice
from hexdag_lab.core.votes.credit import ToolCredit
from hexdag_lab.core.votes.policy import Policy
from hexdag_lab.core.votes.signed import Proof
from hexdag_lab.core.votes.trust import Trust

from .case_tests.state import StoredRun
from .steps.record import FailedRunAction, InheritedNo, StepEntry
from .trials.record import TrialPlan

# -- commands


@record
class _Sent:
    """The field of every message: when it was sent, in unix seconds."""

    at: float


@record
class _Order(_Sent):
    """A command that starts with who gives it."""

    by: str


@record
class StartRun(_Sent):
    """Begin: the first message of every run. `done` are results that a fork takes over, `known` is what else it knows
    of them, `trust` is what earlier runs have taught, `operations` is what the lab's catalogue has."""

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
    inherited: tuple[StepEntry, ...] = ()
    failed_run_actions: tuple[FailedRunAction, ...] = field(default=(), kw_only=True)
    noes: tuple[InheritedNo, ...] = field(default=(), kw_only=True)
    goal: str = ""
    is_fork: bool = False
    dry_run: DryRun | None = None
    queue: QueueTerms | None = None
    reloads: tuple[Reload, ...] = field(default=(), kw_only=True)
    subgraphs: Subgraphs = field(default=FrozenDict(), kw_only=True)
    notes: FrozenDict[tuple[NodeNote, ...]] = field(default=FrozenDict(), kw_only=True)
    done_when: DoneWhen | None = field(default=None, kw_only=True)
    awaits_options: bool = field(default=False, kw_only=True)
    rules: RulesFile | None = field(default=None, kw_only=True)


@record
class SetOptions(_Order):
    """Give options to a run that awaits them. Without `policy`, it keeps its own. The reply says if it takes them."""

    policy: Policy | None = None
    tool_policy: Policy | None = None
    schedule: str = "ready"
    budget: Budget | None = None
    goal: str = ""
    done_when: DoneWhen | None = None


@record
class RecordGoalCheck(_Sent):
    """The leader has called the run's `done_when`."""

    check: GoalCheck
    done_when: DoneWhen  # the function that was called; the run may have another one by now


@record
class ReopenGoalCheck(_Order):
    """Call the run's `done_when` once more, if it has failed."""


@record
class SetQueueTerms(_Order):
    """Give a queue other options."""

    terms: QueueTerms


@record
class AddCases(_Order):
    """Offer cases to a queue, as many as fit into a row of the journal. The answer lists the new keys.

    `group` is the field from which their groups were read."""

    cases: tuple[NewCase, ...]
    done: bool = False
    group: str = ""


@record
class RetryCases(_Order):
    """Move cases to the newest version; with None, all failed ones. The answer lists their keys."""

    keys: tuple[str, ...] | None = None


@record
class CancelCases(_Order):
    """End open or failed cases. The answer lists their keys."""

    keys: tuple[str, ...]


@record
class RateCase(_Order):
    """A person's opinion of a case. None removes the one that it has."""

    key: str
    rating: Rating | None
    via: str = ""
    proof: Proof | None = None


@record
class SetChecks(_Order):
    """Give a queue other test functions."""

    tests: tuple[CheckFunction, ...]


@record
class RecordChecks(_Sent):
    """The leader has called a test on the cases with these numbers."""

    test: CheckFunction
    checks: tuple[tuple[int, CaseCheck], ...]


@record
class ReportJudgeCalls(_Sent):
    """The model calls of a test in the leader's process. The answer has their `Grants`."""

    report: CallReport


@record
class Poll(_Order):
    """Run the source node of a queue again."""


@record
class TellAgent(_Order):
    """A person's message to an agent. The answer is the id of its turn."""

    agent: str
    text: str
    via: str = ""
    proof: Proof | None = None


@record
class StopNode(_Order):
    """End a node's attempt, and start no other before `AllowSpending` or a change of the node."""

    node: str


@record
class AllowSpending(_Order):
    """Let nodes go on that were stopped, or that ask before they spend."""

    nodes: tuple[str, ...]


@record
class ExpectSpending(_Order):
    """Let the nodes that cells add ask before they spend much, by their prices in other runs."""

    prices: FrozenDict[Fraction]


@record
class SetToolPolicy(_Order):
    """Let another policy decide the run's later calls of tools. The reply says whether it does."""

    tool_policy: Policy


@record
class SetModels(_Order):
    """Use other prices and settings for the run's further calls of models."""

    models: Models


@record
class SetRulesFile(_Order):
    """Give a run the team's rules as they are now."""

    file: RulesFile


@record
class NoteRuleWritten(_Order):
    """The line of an applied proposal is in the file with the rules."""

    proposal: str
    line: str


@record
class CheckAnswers(_Order):
    """Send the marked answers among some nodes to their agents."""

    nodes: tuple[str, ...]


@record
class HideResults(_Order):
    """Show the results of some nodes no longer. `is_by_lab`: because of `Lab(previews=False)`."""

    nodes: tuple[str, ...]
    is_by_lab: bool = False


@record
class ReserveCall(_Sent):
    """An agent is about to ask its model. The answer has the `kind` and the `why` of a `CallGrant`."""

    intent: CallIntent


@record
class Join(_Sent):
    """An agent joins, or its settings have changed. `past`: it first hears the events so far."""

    seat: Seat
    past: bool = False


@record
class Leave(_Sent):
    """An agent loses its seat, because `by` has withdrawn its invitation."""

    agent: str
    by: str


@record
class Propose(_Sent):
    """Put a changeset to the vote. `id` is made by the proposer; the same id again is the same proposal.

    apply_from   "now", "after:NODE", or "wave": once the wave that is worked on when it is approved is done
    raises       ask for a larger budget instead; the changeset is empty then
    steers       ask that a node moves, the run ends, or a study opens, instead; the changeset is empty then
    in_reply_to  the proposal that this one takes the place of
    cause        the node or the proposal that moved its proposer, or `proposals.REST`
    notebook     the name of the notebook whose cells it follows;  node  the running node that proposes it
    fix          what it does about the mistakes that `check` has found in a file
    portable     of a node's change: the digest by which a study knows it again
    turn         the id of the turn that it answers
    back_to      the version that it goes back to, if it is the revert that a verdict "worse" offers
    answers      the seqs of the events that it answers, if its proposer got several in one call
    title        its heading in the proposer's words, as `as_title` returns it
    edits        the proposal of somebody else that it is a person's edit of
    """

    id: str
    changeset: Changeset
    by: str
    reason: str = ""
    priority: int = 0
    apply_from: str = "now"
    raises: Budget | None = None
    in_reply_to: str = ""
    cause: str = ""
    proof: Proof | None = None
    steers: Steer | None = None
    notebook: str = ""
    node: str = ""
    fix: fix_summary.FixSummary | None = None
    portable: bytes = b""
    turn: int = 0
    back_to: int = 0
    title: str = field(default="", kw_only=True)
    answers: tuple[int, ...] = field(default=(), kw_only=True)
    edits: str = field(default="", kw_only=True)
    tried: Tried | None = field(default=None, kw_only=True)  #: the result of the answer that a node proposes


@record
class CastBallot(_Sent):
    """Vote. `via` says how the voter was identified: "notebook", "token", "key", "rule".

    nodes   which ones a request for changes is about
    seen    the effect digest (hex) that the voter looked at; if it is another one by now, the ballot is refused
    most_lost, most_cost, in_bulk, arguments, for_all, checks, missed_pictures   as in `Ballot`
    renews  an expired proposal; `proposal` is the id of its renewal, which this ballot opens if nobody has yet
    """

    proposal: str
    by: str
    choice: Choice
    reason: str = ""
    via: str = ""
    nodes: tuple[str, ...] = ()
    seen: str = ""
    proof: Proof | None = None
    most_lost: float | None = None
    most_cost: float | None = None
    renews: str = ""
    in_bulk: bool = False
    arguments: str = ""
    for_all: bool = False
    checks: tuple[str, ...] = ()
    missed_pictures: bool = False


@record
class AnswerQuestion(_Sent):
    """Answer a question of a node. `value` is JSON; `seen`: the number of the question that was looked at."""

    question: str
    by: str
    value: str
    via: str = ""
    seen: int = 0
    proof: Proof | None = None


@record
class TryOut(_Sent):
    """Let the nodes of a proposal run once before the vote. `seen`: the effect digest that was looked at; `sample`: run
    on a sample those that have one. If the `plan` has its own change, `proposal` is a new id for the trial.

    With `cases`, it asks for a test on the rated cases of a queue and that many others, which may cost `budget`."""

    proposal: str
    by: str
    via: str = ""
    seen: str = ""
    sample: bool = True
    proof: Proof | None = None
    plan: TrialPlan | None = None
    cases: int | None = None
    budget: Fraction | None = None

    @property
    def own_change(self) -> Changeset | None:
        return None if self.plan is None else self.plan.changeset


@record
class Judge(_Sent):
    """Record how a decided proposal turned out, or would have. Voters earn their trust from this."""

    proposal: str
    by: str
    good: bool
    reason: str = ""


@record
class Prune(_Order):
    """Drop the large results that only versions before the latest `keep` have. The answer is the number of dropped
    results. One commit may not take them all, so repeat this until it is 0."""

    keep: int
    study_data: bool = False  #: whether its studies have ended, so that their copies of a file's data go too
    inputs: bool = False  #: whether the inputs of those versions go too


@record
class Withdraw(_Sent):
    """Take a proposal back."""

    proposal: str
    by: str
    reason: str = ""


@record
class AskAgain(_Order):
    """Ask the agents again that have failed to review an answer."""

    proposal: str


@record
class Pause(_Order):
    """Start nothing more."""


@record
class Resume(_Order):
    """Resume after a pause."""


@record
class Finish(_Order):
    """Let nothing change any more in a run that rests."""


@record
class Want(_Order):
    """A person wants the results of these nodes: lost ones are computed again."""

    nodes: tuple[str, ...]


@record
class MarkFiles(_Sent):
    """The files of some results were compared with the disk. `marks` has the node, its fence and version at that time,
    and how its files have changed; empty if they have not."""

    marks: tuple[tuple[str, int, int, str], ...]


@record
class Attach(_Order):
    """A controller takes over a run whose controller has ended: everything in the old pool is lost.

    `absent`: agents whose functions cannot be loaded in this process. `seats`: those of the agents that were added
    to the lab. They join in the same step, or the run would first go on with the stored agents."""

    absent: tuple[str, ...] = ()
    seats: tuple[Seat, ...] = ()


@record
class SubmitExperiment(_Order):
    """Try a change of a study's baseline. `parent`: the experiment that it was made from; `look`: a new node whose
    preview is wanted instead of a score; `authors`: who has written it in an earlier study."""

    change: Changeset
    parent: str
    reason: str = ""
    look: str = ""
    proof: Proof | None = None
    summary: ChangeSummary | None = None
    authors: tuple[str, ...] = ()


@record
class EndStudy(_Order):
    """Stop a study. `propose`: "best" or the id of an experiment; with `if_better`, only if it beats the baseline.

    `is_correction`: it takes the place of a proposal that was withdrawn.
    `rebuilt`: the steps of a smaller proposal. They are measured on top of `propose`, and the last is proposed."""

    propose: str = ""
    if_better: bool = False
    why: str = ""
    is_correction: bool = False
    rebuilt: tuple[RebuiltStep, ...] = ()


@record
class StopExperiment(_Order):
    """Stop a running experiment."""

    experiment: str


@record
class DiscardExperiment(_Order):
    """Strike out an experiment, and with it all that are built on it."""

    experiment: str
    reason: str = ""


@record
class DecideColumn(_Order):
    """Say whether a column is known when the model predicts. `experiments` were measured to bring it in."""

    column: str
    is_known: bool
    experiments: tuple[str, ...] = ()


@record
class CountUses(_Sent):
    """Tell a study how often the history of its file has used the test rows by now, apart from its own proposals."""

    uses: plan_parts.HoldoutUses


@record
class WriteNote(_Order):
    """Tell the other members of a study something."""

    text: str


@record
class FlagExperiment(_Order):
    """Object to an experiment."""

    experiment: str
    reason: str


@record
class UnflagExperiment(_Order):
    """Take back one's flag. The owner overrules all flags."""

    experiment: str


@record
class LeaveStudy(_Order):
    """End one's own work in a study."""


@record
class ExperimenterIdle(_Sent):
    """An agent cannot make an experiment for now."""

    agent: str
    why: str


@record
class ExperimenterAbsent(_Sent):
    """An agent's `experiment` function has failed."""

    agent: str
    why: str


@record
class ExperimenterDone(_Sent):
    """An agent will make no more experiments, and leaves the study to the others. `why`: the limit that stopped it."""

    agent: str
    why: str = ""


# -- between a run and its study; no other process can send these


@record
class StartStudy(_Sent):
    """Begin a study, whose proposal `opening` was approved. `run` has its baseline."""

    run: StartRun
    terms: StudyTerms
    opening: str
    planners: Planners | None = None


@record
class ExtendStudy(_Sent):
    """Raise the limits of a study, because its run has applied this proposal. `seats`: the run's members now."""

    proposal: str
    extension: StudyExtension
    seats: tuple[Seat, ...] = ()


@record
class ProposeFinding(_Sent):
    """Put an experiment to the vote, with its evidence and its results."""

    id: str
    changeset: Changeset
    by: str
    evidence: evidence_records.Evidence
    made: tuple[Evaluation, ...] = ()
    chosen_by: str = ""


@record
class ReviseFinding(_Sent):
    """People ask for changes to a study's proposal. `seats`: the run's members now."""

    requests: tuple[RevisionRequest, ...]
    seats: tuple[Seat, ...] = ()


@record
class AnswerRequest(_Sent):
    """A study says what it does about the requests for changes to its proposal."""

    proposal: str
    answer: str


@record
class FindingDecided(_Sent):
    """A study's proposal was applied, or else rejected."""

    proposal: str
    applied: bool


@record
class CatchUpStudy(_Sent):
    """The controller has loaded one of a run's studies, which may have missed messages of the run."""

    study: str


# -- reports


@record
class PoolChanged(_Sent):
    """The capacity of the pool: slots, lookahead, the capabilities of workers and, if it has regions, which of them
    answer. `adapts` says that its cluster starts workers on demand."""

    slots: int
    lookahead: int = 0
    capabilities: tuple[frozenset[str], ...] | None = None
    regions: tuple[Reach, ...] = ()
    adapts: bool = False


@record
class LoginGiven(_Sent):
    """The run's workers can now connect to a database's server."""

    address: str


@record
class _OfAttempt(_Sent):
    """A report on one attempt of a node, which its fence identifies."""

    node: str
    fence: int


@record
class Started(_OfAttempt):
    """An attempt begins. `repeat`: how often the pool has already run this attempt on its own; `why` it did."""

    worker: str = ""
    repeat: int = 0
    why: str = ""
    is_remote: bool = False  #: whether the worker is not one of the lab's own


@record
class Succeeded(_OfAttempt):
    seconds: float
    result: ValueRef
    worker: str = ""
    preview: ValueRef | None = None
    sampled: bool = False
    files: Files | None = None
    output: ValueRef | None = None
    measure: Measure | None = None
    denied: tuple[Denial, ...] = ()
    wrote: tuple[str, ...] = ()
    fingerprint: Fingerprint | None = None
    used_dry_run: bool = False
    cases: tuple[tuple[NewCase, ...], ...] = ()  #: of a queue's source, in batches that fit into a row


@record
class CaseRunEnded(_OfAttempt):
    """The job of a test has run one of its cases."""

    key: str
    stored: StoredRun


@record
class Failed(_OfAttempt):
    seconds: float
    failure: Failure
    worker: str = ""
    denied: tuple[Denial, ...] = ()
    first_fold: FirstFoldResult | None = None


@record
class Skipped(_OfAttempt):
    """An attempt ended immediately, because the node's condition was false. `why` is a sentence."""

    seconds: float
    why: str


@record
class Lost(_OfAttempt):
    """An attempt ended without an answer: its worker died, or the pool forgot it. Of an attempt that has succeeded:
    its result is not in the pool any more."""

    why: str


@record
class Unbegun(_OfAttempt):
    """An attempt that was held did not begin, and will not; or it did not begin again, on another worker."""

    why: str = "the run was paused before it began"


@record
class SlotKept(_OfAttempt):
    """An attempt cannot begin, because one that waits keeps the slot. `why` is empty when that is over."""

    why: str


@record
class WorkerSeen(_Sent):
    """The state of a worker has changed, other than by starting or ending a node; `why` is the reason."""

    worker: str
    state: WorkerState
    why: str = ""


@record
class Suspended(_OfAttempt):
    """An attempt ended to wait for a proposal, or for an answer to its question `asks`; the id is that of either.

    `saved`: the state that the node gets back when it is called again.
    `lacks_money`: why a call of a model was refused, if that is what it waits for.
    `lacks_login`: the address of a database's server, if it waits for a connection to that.
    `step`: its question as a step.  `gave_up`: why it has stopped to wait in place."""

    seconds: float
    proposal: str
    saved: ValueRef | None = None
    asks: Ask | None = None
    lacks_money: str = ""
    step: StepIntent | None = None
    gave_up: str = ""
    lacks_login: str = ""
    keeps_answer: bool = False  #: it waits for nothing: its agent has checked a marked answer, which stands


Closing = Literal["", "stop", "new_key", "new_agent", "shrink"]
"""Why an attempt should end: its leader or worker stops, it has an old key or agent, or its cluster could shrink."""


@record
class CallsReported(_OfAttempt):
    """A running attempt announces steps and items, reports those that have ended, and waits for the answer.

    number  counts these reports
    fit     in a study, the name of the fresh fit that the attempt belongs to
    room    in a study, all that the run's budget leaves for its calls;  run_holds_money  whether that may yet grow
    pace    what the leader has to say about rate limits;  closing  what it or the worker has to say about its end
    """

    number: int
    report: CallReport
    worker: str = ""
    fit: str = ""
    room: Fraction | None = None
    run_holds_money: bool = False
    pace: PaceReply | None = None
    closing: Closing = ""


@record
class AskRoom(_Sent):
    """A study asks its run for the `room` of a report."""

    study: str
    asked: CallsReported


@record
class ChargeStudy(_Sent):
    """A study tells its run what its calls have cost so far, and what those under way may cost."""

    study: str
    paid: Fraction
    held: Fraction
    is_estimate: bool = False  #: whether `paid` is an upper bound


@record
class Checkpointed(_OfAttempt):
    """A running attempt is at a safe point, and waits there to be told whether to continue.

    number  counts its safe points: 0 before its function is called, to say that it will have some
    saved   what it wants back if it resumes elsewhere; None: nothing new
    bookmark  the answers and proposals that `saved` accounts for; None if the node has none
    """

    number: int
    saved: ValueRef | None = None
    worker: str = ""
    bookmark: Bookmark | None = None


@record
class PreviewMade(_Sent):
    """A slow preview is ready, with the cell's complete output. `replaces`: the SHA-256 of its placeholder."""

    node: str
    replaces: str
    preview: ValueRef | None
    output: ValueRef | None = None


@record
class ResultKept(_OfAttempt):
    """A result that was only in workers' memory is now kept."""

    result: ValueRef


@record
class LookedUp(_Sent):
    """The outcome of looking up results."""

    found: tuple[Found, ...]


@record
class _OfClaim(_Sent):
    """A report on a node's claim to a lease."""

    node: str
    claim: int


@record
class LeaseTaken(_OfClaim):
    """A node's lease is held for it; `claim` is the seq of the event that claimed it."""


@record
class LeaseBusy(_OfClaim):
    """Another lab or node holds the lease that a node claims: `holder`, in words."""

    holder: str


@record
class LeaseLost(_OfClaim):
    """A lease that a node held was interrupted, and another node may have had it."""


@record
class VoterAbsent(_Sent):
    """An agent was asked to vote and failed, or was too slow. `overlaps`: see `HooksReturned`."""

    proposal: str
    agent: str
    why: str
    overlaps: bool = field(default=False, kw_only=True)
    needed_money: Fraction | None = field(default=None, kw_only=True)  #: if the run's budget was too small for its call


@record
class AnswererAbsent(_Sent):
    """An agent was asked a question and has no answer."""

    question: str
    agent: str
    why: str


@record
class Replied(_Sent):
    """An agent has ended its turn without a proposal: with words, with nothing, or with a failure."""

    agent: str
    turn: int
    text: str = ""
    failure: str = ""


@record
class HooksReturned(_Sent):
    """An agent's `on_event` has seen all events up to a seq. `broke`: the function itself failed, as opposed to a
    refusal of its proposal. `overlaps`: at the same time as a call whose failure has been counted."""

    agent: str
    upto: int
    failure: str = ""
    broke: bool = False
    overlaps: bool = field(default=False, kw_only=True)
    timed_out: bool = field(default=False, kw_only=True)  #: unused; an inbox of release 0.11 may still have it
    answered: bool = field(default=False, kw_only=True)  # as in `HooksSeen`


@record
class AgentQueued(_Sent):
    """An agent that holds nodes waits until fewer agents are being called, or its call begins."""

    agent: str
    is_waiting: bool


@record
class ChargeExperimenter(_Sent):
    """Record the most that an assistant may have spent in a study so far."""

    agent: str
    total: float


@record
class Reviewed(_Sent):
    """The function of a study's reviewer has answered, or has failed."""

    proposal: str
    agent: str
    choice: Choice
    reason: str


@record
class Called(_Sent):
    """An agent has put a question to a model."""

    agent: str
    call: Call


@record
class ArchiveCases(_Sent):
    """The leader has stored some ended cases as they were after event `seq`. The answer is whether that counts."""

    keys: tuple[str, ...]
    page: ValueRef
    seq: int


@record
class Slept(_Sent):
    """The leader of a study has just stood still for some seconds, as on a sleeping laptop."""

    seconds: float


@record
class Tick(_Sent):
    """Time has passed."""


@record
class Dispatch(_Sent):
    """All messages of a step are decided: submit nodes that can run, end the run if everything is done."""


Message = (
    StartRun | Join | Propose | CastBallot | AnswerQuestion | TryOut | Judge | Withdraw | Pause | Resume | Finish | Want
    | Attach | Leave | MarkFiles | SubmitExperiment | EndStudy | ExperimenterAbsent | StartStudy | ProposeFinding
    | WriteNote | FlagExperiment | UnflagExperiment | LeaveStudy | DecideColumn | CountUses
    | ExperimenterDone | Prune | StopExperiment | DiscardExperiment | ExperimenterIdle | ExtendStudy
    | ReviseFinding | AnswerRequest | FindingDecided | CatchUpStudy
    | PoolChanged | WorkerSeen | Started | Succeeded | Failed | Skipped | Lost | Unbegun | Suspended | Checkpointed
    | SlotKept | TellAgent | Replied | RateCase | SetChecks | RecordChecks | ReportJudgeCalls | CaseRunEnded
    | StopNode | AllowSpending | ExpectSpending | SetModels | ReserveCall | CallsReported | AskRoom | ChargeStudy
    | ResultKept | PreviewMade | LookedUp | LeaseTaken | LeaseBusy | LeaseLost
    | VoterAbsent | AnswererAbsent | HooksReturned | ChargeExperimenter | Reviewed | Called | Slept | Tick | Dispatch
    | LoginGiven | RecordGoalCheck | ReopenGoalCheck | SetOptions | AskAgain
    | HideResults | SetRulesFile | NoteRuleWritten | CheckAnswers
    | AgentQueued | SetToolPolicy | SetQueueTerms | AddCases | RetryCases | CancelCases | Poll | ArchiveCases
)  # fmt: skip

check_nested(Ask, Bookmark, Call, Failure, Files, Fingerprint, ValueRef, Measure, Proof, RulesFile, Stamp)

#: reports of processes that call agents, which may be another process than the leader
ANSWERS: tuple[Any, ...] = (VoterAbsent, AnswererAbsent, HooksReturned, Reviewed, Called, Replied, AgentQueued)
#: what people send: it can wait until a process leads
DECISIONS: tuple[Any, ...] = (CastBallot, AnswerQuestion)
COMMANDS: tuple[Any, ...] = (
    HideResults, SetRulesFile, NoteRuleWritten, CheckAnswers, ReopenGoalCheck,
    ChargeExperimenter, SetModels, ReserveCall, StopNode, AllowSpending, ExpectSpending, TellAgent, RateCase, SetChecks,
    StartRun, Join, Propose, CastBallot, AnswerQuestion, TryOut, Judge, Withdraw, Pause, Resume, Finish, Want, Attach,
    Leave, MarkFiles, SubmitExperiment, EndStudy, ExperimenterAbsent, ExperimenterDone, StopExperiment,
    DiscardExperiment, ExperimenterIdle, WriteNote, FlagExperiment, UnflagExperiment, LeaveStudy, DecideColumn,
    CountUses, SetToolPolicy, SetQueueTerms, AddCases, RetryCases, CancelCases, Poll, SetOptions, AskAgain,
)  # fmt: skip
