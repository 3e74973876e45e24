"""A run in words: each event, the story of a node, and why a node does not move."""

from __future__ import annotations

from fractions import Fraction

import pytest

from hexdag_lab.core.base.frozen import FrozenDict
from hexdag_lab.core.dag.changeset import Changeset
from hexdag_lab.core.evidence.change_outcome import ChangeOutcome, Period
from hexdag_lab.core.machine import events as ev
from hexdag_lab.core.machine import messages as ms
from hexdag_lab.core.machine.case_tests.state import StoredRun
from hexdag_lab.core.machine.explain.story import sentence, story
from hexdag_lab.core.machine.explain.why import why
from hexdag_lab.core.proposals.goal_check import GoalCheck
from hexdag_lab.core.proposals.proposal import Effect, Judgement, Proposal
from hexdag_lab.core.runs.agent_calls import Call, CallOutcome
from hexdag_lab.core.runs.budget import Budget
from hexdag_lab.core.runs.case_runs import CaseRun
from hexdag_lab.core.runs.cases import NewCase, QueueTerms, StageResult
from hexdag_lab.core.runs.computation import RulesFile
from hexdag_lab.core.runs.experiment import Control, Evaluation, ExperimentRecord
from hexdag_lab.core.runs.items import ItemReport
from hexdag_lab.core.runs.model_calls import CallReceipt, CallSource, Models
from hexdag_lab.core.runs.question import Ask
from hexdag_lab.core.runs.reuse import Made
from hexdag_lab.core.runs.run import Failure, NodeState, RunStatus, Tried
from hexdag_lab.core.runs.sandbox import Measure
from hexdag_lab.core.runs.steps import StepIntent, StepOutcome, StepPlace
from hexdag_lab.core.runs.worker import WorkerState
from hexdag_lab.core.studies.plan_parts import HoldoutUses
from hexdag_lab.core.studies.terms import StudyExtension, StudyTerms
from hexdag_lab.core.votes.advice import Advice
from hexdag_lab.core.votes.agent import Role, Seat
from hexdag_lab.core.votes.ballot import Ballot, Choice
from hexdag_lab.core.votes.policies.people import HumanApproval, OwnerDecides
from hexdag_lab.core.votes.policies.weights import Majority
from hexdag_lab.core.votes.policy import Deadline, Electorate
from tests.core.machine.diary import Diary, graph, result, seats, spec, text

DAG = graph("load > fit")
CHANGE = Changeset.on(DAG).replace_node("load", spec("load", "2"), finished="rerun").add_node(spec("plot"))
FROM_V1 = "reused from v1: same code, same inputs"
MADE = Made("r", "fit", 1, 1.5, result("fit"))
RECEIPT = CallReceipt("c1", "gpt-4o", price=Fraction(1, 25))
REFUND = StepIntent("s1", StepPlace(), "action", "refund")
TERMS = StudyTerms("r~s1", "fit", "", "min", ("load",), Measure(1.0), 1, FrozenDict())

SENTENCES = [
    (
        ev.ChangeWentWrong(1, 0.0, "p1", 4, ChangeOutcome("p1", 4, "worse", Period(200, 3), Period(20, 14))),
        "v4 by p1 is worse: 14 of 20 cases went wrong, against 3 of 200 before",
    ),
    (
        ev.OutcomeRecorded(1, 0.0, "p1", 4, ChangeOutcome("p1", 4, "held", Period(200, 3), Period(98, 1))),
        "v4 by p1 has held: 1 of 98 cases went wrong, against 3 of 200 before",
    ),
    (ev.QueueTermsSet(1, 0.0, QueueTerms("tickets"), "ada"), "ada changed the options of the queue"),
    (ev.CasesAdded(1, 0.0, (NewCase("T1", result("T1"), ""),), "ada"), "ada added 1 case: T1"),
    (ev.CasesAdded(1, 0.0, (), "ada", ("T1",)), "T1 came again with another value, which is not handled"),
    (ev.WalkerChanged(1, 0.0, 1, 2, "lost", "w1"), "worker w1 was lost; its cases of v2 wait for another"),
    (ev.PollStarted(1, 0.0, "tickets", 1), "the queue polls tickets"),
    (ev.PollRequested(1, 0.0, "ada"), "ada asks for another poll"),
    (ev.ProbeDue(1, 0.0), "the queue may try one case, to see whether the outage is over"),
    (ev.CaseListens(1, 0.0, "T1", 0, "s1"), "case T1 waits for a message"),
    (ev.MessagesPassedOver(1, 0.0, "T1", 0, ("T2",), "code"), "case T1 passes over 1 message"),
    (ev.CaseReceived(1, 0.0, "T1", 0, "s1", "T2"), "case T1 received T2"),
    (ev.CaseReceived(1, 0.0, "T1", 0, "s1"), "case T1 goes on without a message"),
    (ev.RequestReplaced(1, 0.0, "solve", "t1", "t2"), "t2 replaces t1, because a new or edited message has come"),
    (ev.RulesChanged(1, 0.0, "p1"), "the rules of p1 hold from now on"),
    (ev.VoteHandedOver(1, 0.0, "t1", Electorate((), "ada", "ada", 0.0)), "t1 is voted on afresh, under the new rules"),
    (ev.ListenerLeft(1, 0.0, "T1", "s1"), ""),
    (ev.DeadlinesPassed(1, 0.0, 0.0), ""),
    (ev.LoadDue(1, 0.0, 2), "the workers may try again to load v2"),
    (ev.CaseTestStarted(1, 0.0, "p1", "dana", 1, None, (("T1", "bad", ""),), 5), "dana tests p1 on 1 past case"),
    (ev.CaseJobChanged(1, 0.0, "p1", "submitted"), ""),
    (ev.CaseTestCharged(1, 0.0, "p1"), ""),
    (ev.CaseTested(1, 0.0, "p1", "T1", "current", StoredRun(CaseRun())), ""),
    (ev.CaseTestEnded(1, 0.0, "p1"), "the test of p1 has ended"),
    (ev.CasesArchived(1, 0.0, ("T1",), result("page", "blob")), ""),
    (ev.CasesLeased(1, 0.0, ("T1",), 1, 2), ""),
    (ev.CasesMoved(1, 0.0, ("T1",), "asking"), ""),
    (ev.StageEnded(1, 0.0, "T1", "solve", 2, StageResult("absent")), ""),
    (ev.CaseEnded(1, 0.0, "T1", 2, "done"), "case T1 is done, on v2"),
    (ev.CaseEnded(1, 0.0, "T1", 2, "failed", "solve", Failure("OSError", "x")), "case T1 failed in solve: OSError: x"),
    (ev.CaseEnded(1, 0.0, "T1", 0, "cancelled", by="ada"), "case T1 was cancelled by ada"),
    (ev.CaseRated(1, 0.0, "T1", "ada", None), "ada removed the rating of case T1"),
    (ev.ChecksSet(1, 0.0, (), "ada"), "ada set the tests of the queue: none"),
    (ev.CasesChecked(1, 0.0, "polite", ()), ""),
    (ev.CaseRetried(1, 0.0, "T1", "ada"), "ada retries case T1"),
    (ev.RunStarted(1, 0.0, "r", DAG, FrozenDict(), Majority(), (), "ada", "ada"), "run r started by ada"),
    (ev.RunAttached(1, 0.0, "lab", ("fit",)), "another controller resumes the run"),
    (ev.RunPaused(1, 0.0, "ada"), "paused by ada"),
    (ev.HoldBegan(2, 0.0, "fit", 1, "scout", 1, 60.0), "the nodes below fit wait for scout"),
    (ev.HoldAnswered(3, 0.0, "fit", 1, "scout", 1, "p1"), "the nodes below fit wait for the decision on p1"),
    (ev.RulesFileRead(4, 0.0, RulesFile("Net."), "ada"), "ada gave the run the team's present rules"),
    (ev.RuleWritten(4, 0.0, "p1", "- Net.", "ada"), "ada wrote the line of p1 into the team's rules"),
    (ev.AnswerCheckBegan(4, 0.0, "fit", 1, "ada"), "ada has the answer of fit checked against the changed rules"),
    (ev.AnswerCheckEnded(4, 0.0, "fit", 1), "fit keeps its answer under the changed rules"),
    (ev.ResultsHidden(4, 0.0, ("fit",), "ada"), "ada hides the results of fit"),
    (ev.HoldFailed(4, 0.0, "fit", 1, "scout", 1, "q1"), "the nodes below fit wait for the answer to q1"),
    (ev.HoldRenewed(4, 0.0, "fit", 1, "scout", 1), "scout is asked again about fit"),
    (ev.HoldEnded(4, 0.0, "fit", 1, "scout", 1, "why"), "the nodes below fit no longer wait for scout: why"),
    (ev.HoldsPaused(5, 0.0, "scout"), "scout waits while other agents are called; its holds do not run out"),
    (ev.HoldsResumed(6, 0.0, "scout"), "scout is called, and the time of its holds begins again"),
    (ev.TurnBegan(1, 0.0, "hal", "repair", "fit"), "hal is asked for a repair of fit"),
    (ev.TurnBegan(1, 0.0, "hal", "message", by="ada", text="be\nbrief"), "ada tells hal: be brief"),
    (ev.TurnEnded(2, 0.0, "hal", 1, "proposed", proposed="p1"), "hal answers: p1"),
    (ev.TurnEnded(2, 0.0, "hal", 1, "failed", why="KeyError"), "hal gives no answer: KeyError"),
    (ev.TurnBegan(1, 0.0, "hal", "unmet"), "hal is asked for a repair, because the goal is not met"),
    (ev.GoalChecked(1, 0.0, GoalCheck(False, "no\nsource", 2)), "the goal is not met in v2: no source"),
    (ev.NotesRead(1, 0.0, "fit", 3), ""),
    (ev.NotesRead(1, 0.0, "fit", 3, next_step=4, first_read=(3,)), "the note of v3 for fit is read at step 4"),
    (ev.NotesRead(1, 0.0, "fit", 3, first_read=(2, 3)), "the notes of v2 and v3 for fit are read at step 1"),
    (
        ev.NoteMissed(1, 0.0, "fit", 3, "it had ended"),
        "fit starts again to read a note, because it had ended without it",
    ),
    (ev.CallsReserved(1, 0.0), ""),
    (ev.StepReached(1, 0.0, "fit", 1, REFUND, "running", approved_by=("ada",)), "fit runs refund, approved by ada"),
    (
        ev.StepEnded(1, 0.0, "fit", 1, "s1", "refund", StepOutcome("unknown", error="why")),
        "fit does not know whether refund was done: why",
    ),
    (ev.StepsDropped(1, 0.0, "fit", 1, ("s1",), "why"), "fit has withdrawn 1 step: why"),
    (
        ev.CallSkipped(1, 0.0, "fit", 1, "s1", StepPlace(), "mail", "k", "note", "why"),
        "fit does not run mail, because why",
    ),
    (ev.KeysRenamed(1, 0.0, "fit", 1, (), "ada"), "ada says that the new keys of fit are earlier items, renamed"),
    (
        ev.CasesMatched(1, 0.0, "fit", 1, (), (), "ada"),
        "ada says that fit has the same cases, so equal calls are replayed",
    ),
    (ev.ActionAdopted(1, 0.0, "fit", 1, None), ""),
    (ev.ItemsReturned(1, 0.0, "fit", 1, ()), ""),
    (ev.MatchClosed(1, 0.0, "fit", 1), ""),
    (ev.StepsRepeated(1, 0.0, "fit", None, 3), ""),
    (ev.ActionsReleased(1, 0.0, "fit", 1, ("old",), "ada"), "ada lets fit act, although it may repeat earlier work"),
    (ev.NodeParked(1, 0.0, "fit", 1), "fit waits in place"),
    (ev.NodeUnparked(1, 0.0, "fit", 1), "fit goes on"),
    (ev.SlotAwaited(1, 0.0, "fit", 1, 1, "why"), "fit waits for a free worker: why"),
    (ev.ActionsInherited(1, 0.0, ()), ""),
    (ev.ShardChanged(1, 0.0, "fit", 1, 1, "started", "w1"), "fit uses worker w1"),
    (ev.NodePaced(1, 0.0, "a", 1, None), "a is no longer paced"),
    (ev.StudyCharged(1, 0.0, "r~s1", Fraction(1)), ""),
    (ev.ModelCalled(1, 0.0, "fit", 1, CallSource("fit"), RECEIPT), ""),
    (
        ev.ModelCalled(1, 0.0, "fit", 1, CallSource("fit"), RECEIPT, is_lost=True),
        "fit has lost an answer of gpt-4o, which is charged $0.04",
    ),
    (ev.CallRefused(1, 0.0, "fit", 1, Fraction(1, 25)), "fit lacks the money for a call that may cost $0.04"),
    (
        ev.ToolPolicySet(1, 0.0, HumanApproval(), "ada"),
        f"ada changed who decides later calls of tools: {HumanApproval()}",
    ),
    (
        ev.OptionsSet(1, 0.0, "ada", HumanApproval()),
        f"ada gave the run its options, and the policy is {HumanApproval()}",
    ),
    (ev.ModelsSet(1, 0.0, Models(), "ada"), "ada changed the prices or settings for calls of models"),
    (ev.RunResumed(1, 0.0, "bob"), "bob resumed the run"),
    (ev.RunFinished(1, 0.0, RunStatus.SUCCEEDED), "the run ended: SUCCEEDED"),
    (ev.RunFinished(1, 0.0, RunStatus.CANCELLED, "ada"), "the run ended: CANCELLED, by ada"),
    (ev.RunEnding(1, 0.0, RunStatus.CANCELLED, "ada"), "ada ends the run: it is CANCELLED once it has cleaned up"),
    (ev.RunWoken(1, 0.0), "the run continues"),
    (ev.ResultsLost(1, 0.0, (("fit", 1),)), "fit lost with the workers that had the result"),
    (ev.FilesMarked(1, 0.0, FrozenDict({"load": "a.csv changed"})), "load: a.csv changed"),
    (ev.FilesMarked(1, 0.0, FrozenDict({"load": ""})), "load: its files are as they were"),
    (ev.ResultsPruned(1, 0.0, "ada", 3, ("a", "b"), ()), "ada pruned 2 large results of old versions"),
    (ev.JournalRepaired(1, 0.0, "ada", "c0de"), "ada repaired the journal"),
    (ev.JournalRepaired(1, 0.0, "ada"), ""),
    (ev.RunClosed(1, 0.0, "ada"), "ada finished the run: nothing changes any more"),
    (ev.SeatTaken(1, 0.0, Seat("dot", Role.OBSERVER)), "dot takes part as observer"),
    (ev.SeatLeft(1, 0.0, "dot", "dana"), "dana withdrew the invitation of dot"),
    (ev.PoolOffered(1, 0.0, 1, 4), "the pool offers 1 slot"),
    (ev.PoolOffered(1, 0.0, 0, 0), "the pool offers 0 slots"),
    (ev.AttemptsSubmitted(1, 0.0, (), 3), ""),
    (ev.AttemptsSubmitted(1, 0.0, (("load", 1),), 1), "load submitted"),
    (ev.AttemptsSubmitted(1, 0.0, tuple((f"n{i}", 1) for i in range(4)), 4), "4 nodes submitted"),
    (ev.AttemptsWithdrawn(1, 0.0, ("a", "b"), "upstream fit failed"), "a, b taken back: upstream fit failed"),
    (ev.NodeStarted(1, 0.0, "fit", 1, 1), "fit started"),
    (ev.NodeStarted(1, 0.0, "fit", 1, 1, "w2", "again"), "fit started on w2 (again)"),
    (
        ev.NodeRepeated(1, 0.0, "fit", 1, 1, "w2", "Dask lost its result with worker w1", 1),
        "fit runs again on w2, and keeps its result (Dask lost its result with worker w1)",
    ),
    (
        ev.WorkerChanged(1, 0.0, "w1", WorkerState.FAILED, "no heartbeat for 6 s"),
        "worker w1 failed: no heartbeat for 6 s",
    ),
    (ev.WorkerChanged(1, 0.0, "w1", WorkerState.PAUSED, "draining"), "worker w1 is paused: draining"),
    (ev.WorkerChanged(1, 0.0, "w2", WorkerState.IDLE, "again"), "worker w2 takes nodes: again"),
    (ev.WorkerChanged(1, 0.0, "w1", WorkerState.GONE), "worker w1 left"),
    (ev.NodeSucceeded(1, 0.0, "fit", 1, 1, 0.126, result("fit")), "fit succeeded in 0.13 s"),
    (
        ev.ResultHeld(1, 0.0, "fit", 1, 1, 0.1, result("fit")),
        "fit has a result, which waits for its upstreams' reports",
    ),
    (ev.NodePreviewed(1, 0.0, "fit", 1, "", None), "the preview of fit is ready"),
    (ev.NodeKept(1, 0.0, "fit", 1, result("fit", "blob")), "the result of fit is kept"),
    (ev.NodeRetrying(1, 0.0, "fit", 1, "worker w1 died"), "fit: worker w1 died"),
    (ev.RetryDue(1, 0.0, "fit", 1), "fit may be tried again"),
    (ev.NodeFailed(1, 0.0, "fit", 1, Failure("KeyError", "'x'")), "fit failed: KeyError: 'x'"),
    (ev.NodesBlocked(1, 0.0, "fit", 1, ("report",)), "report blocked: upstream fit failed"),
    (
        ev.ItemsReported(1, 0.0, "fit", 1, 2, 0, ItemReport(total=50, done=8)),
        "fit has 50 items, and keeps the results of 8",
    ),
    (ev.NodeCheckpointed(1, 0.0, "fit", 1, 2, 0), "fit has safe points: it can be moved"),
    (
        ev.NodeCheckpointed(1, 0.0, "fit", 1, 2, 7, result("fit")),
        "fit saved its state at safe point 7",
    ),
    (ev.NodeMoving(1, 0.0, "fit", 1, "w1", 10.0, "p1"), "fit will move to w1 at its next safe point"),
    (ev.NodeMoved(1, 0.0, "fit", 1, "w1", "at its safe point 7"), "fit resumes on w1: at its safe point 7"),
    (ev.NodeMoved(1, 0.0, "fit", 1, "", "p1 says so", True), "fit restarts on another worker: p1 says so"),
    (ev.NodeSuspended(1, 0.0, "fit", 1, "p1"), "fit waits for p1"),
    (ev.NodeResumed(1, 0.0, "fit", 1, "APPLIED"), "fit continues: the proposal is APPLIED"),
    (ev.NodeResumed(1, 0.0, "fit", 1, "ANSWERED"), "fit continues with the answer"),
    (ev.QuestionAsked(1, 0.0, "fit", 1, "r/fit.1", Ask("Which?", to=("ida", "bob"))), "fit asks ida, bob: Which?"),
    (ev.QuestionAnswered(1, 0.0, "fit", 1, "r/fit.1", '"price"', "ida"), 'ida on r/fit.1: "price"'),
    (
        ev.QuestionAnswered(1, 0.0, "fit", 1, "r/fit.1", None, "the deadline"),
        "the deadline on r/fit.1: the default counts",
    ),
    (ev.AnswerMissing(1, 0.0, "fit", 1, "r/fit.1", "hal", "it has none"), "hal has no answer to r/fit.1: it has none"),
    (ev.ProposalMade(1, 0.0, Proposal("p1", "ada", CHANGE, 1)), "ada proposes p1: +1 node, ~1 node"),
    (ev.BallotCast(1, 0.0, "p1", Ballot(Choice.APPROVE, "", "bob")), "bob on p1: approve"),
    (ev.TrialProgressed(1, 0.0, "p1", "a", 1), ""),
    (ev.ReadingAsked(1, 0.0, "r/reading-1", ev.TrialPlan(("a",))), ""),
    (ev.ReadingMoved(1, 0.0, "r/reading-1", "a", Tried(NodeState.SUCCEEDED, -1)), ""),
    (ev.SpendingHeld(1, 0.0, "a", 1, by="bob"), "bob stops a"),
    (ev.SpendingExpected(1, 0.0, FrozenDict({"a": Fraction(1)}), "bob"), ""),
    (ev.SpendingAllowed(1, 0.0, ("a",), "bob"), "bob lets a go on"),
    (ev.TrialStarted(1, 0.0, "p1", "bob", b"", True, ("a", "b")), "bob tries p1 out: a, b"),
    (ev.NodeTried(1, 0.0, "p1", "a", 1, Tried(NodeState.SUCCEEDED, -1)), "a worked in the trial of p1"),
    (
        ev.NodeTried(1, 0.0, "p1", "a", 1, Tried(NodeState.CANCELLED, -1, "so")),
        "a was cancelled in the trial of p1: so",
    ),
    (
        ev.BallotCast(1, 0.0, "p1", Ballot(Choice.REQUEST_CHANGES, "too big", "bob")),
        'bob on p1: request changes "too big"',
    ),
    (ev.ProposalOpened(1, 0.0, "p1", "", "ada"), "p1 opened"),
    (ev.ProposalApproved(1, 0.0, "p1", "1.00 of 0.66"), "p1 approved: 1.00 of 0.66"),
    (ev.ProposalExpired(1, 0.0, "p1", "the deadline passed: reject"), "p1 expired: the deadline passed: reject"),
    (
        ev.ProposalRevised(1, 0.0, "p1", CHANGE, Effect(), "part of it is there"),
        "p1 needs a new vote: part of it is there",
    ),
    (ev.VersionCommitted(1, 0.0, 2, CHANGE, "p1", "ada"), "v2 by ada: +1 node, ~1 node"),
    (
        ev.VersionCommitted(1, 0.0, 2, CHANGE, "p1", "ada", "", ("fit",), ("load",)),
        "v2 by ada: +1 node, ~1 node, restarts fit, re-runs load",
    ),
    (ev.RunPaused(1, 0.0, "hexdag_lab", Budget(cost=Fraction(3))), "paused by hexdag_lab: its budget lacks 3.00"),
    (ev.BudgetRenewed(1, 0.0, Budget(cost=20, per="day"), True), "a new day has renewed the budget of $20.00 a day"),
    (
        ev.BudgetRaised(1, 0.0, Budget(90.0, Fraction(13)), "run/budget-1", "ann"),
        "the budget is 13.00 and 90 s from now on",
    ),
    (
        ev.ProposalApproved(1, 0.0, "p1", "1.00 of 0.66", "ann", ("clean",)),
        "p1 approved: 1.00 of 0.66; it waits for clean",
    ),
    (ev.ProposalJudged(1, 0.0, "p1", Judgement(False, "ida", "it was slow")), "p1: ida calls it bad: it was slow"),
    (ev.GoalCheckReopened(1, 0.0, "ida"), "ida has the goal checked once more"),
    (ev.VoterAdded(1, 0.0, "p1", Seat("ida")), "ida joins the vote on p1"),
    (ev.VotersAskedAgain(1, 0.0, "p1", ("critic",), "ida"), "ida asks critic again to review p1"),
    (ev.ChangeReferred(1, 0.0, "p1", "it breaks 1 case"), "p1 goes to a person: it breaks 1 case"),
    (ev.CallReferred(1, 0.0, "t1", "a spot check", True), "t1 goes to a person: a spot check"),
    (ev.RequestAnswered(1, 0.0, "r/s1", "study r~s1 has reopened"), "r/s1: study r~s1 has reopened"),
    (ev.LeasesClaimed(1, 0.0, (("fit", "gpu"),)), "fit claimed a lease"),
    (ev.LeaseHeld(1, 0.0, "fit", 1), "fit holds its lease"),
    (ev.LeaseAwaited(1, 0.0, "fit", 1, "r2/fit"), "fit waits for its lease, which r2/fit holds"),
    (ev.ResultsSought(1, 0.0, (("fit", "ab12"),)), ""),
    (ev.ResultsMissed(1, 0.0, FrozenDict({"fit": "no cached result", "load": ""})), "fit: no cached result"),
    (ev.NodeReused(1, 0.0, "fit", 3, MADE, FROM_V1), f"fit {FROM_V1}"),
    (ev.HooksSeen(1, 0.0, "hal", 7), "hal looked at what happened"),
    (ev.HooksSeen(1, 0.0, "hal", 7, "TypeError"), "hal looked at what happened: TypeError"),
    (
        ev.AgentCalled(1, 0.0, "hal", Call("vote", "gpt-5", "ab12", CallOutcome.SLOW, "p1", seconds=3.04)),
        "hal asked gpt-5 (vote p1): slow, 3.0 s",
    ),
    (
        ev.NodeSkipped(1, 0.0, "fit", 1, 2, "its condition enough() says no"),
        "fit skipped: its condition enough() says no",
    ),
    (ev.NodesSkipped(1, 0.0, "fit", 1, ("a", "b")), "a, b skipped: they need fit, which has no result"),
    (ev.WaveCompleted(1, 0.0, 2, 3, 1), "wave 2 of 3 is done (1 node)"),
    (
        ev.AgentSuspended(1, 0.0, "hal", "it failed 3 times in a row, the last time: KeyError"),
        "hal is no longer called: it failed 3 times in a row, the last time: KeyError; add it again when that is fixed",
    ),
    (ev.StudyOpened(1, 0.0, TERMS, "p1", "ada"), "p1 of ada opens the study"),
    (ev.AdviceGiven(1, 0.0, "p1", Advice("bob", Choice.REJECT, "a leak", 0.5)), "bob advises on p1: reject"),
    (ev.StudySlept(1, 0.0, 30.0), "the machine slept for 30 s, which do not count"),
    (ev.ExperimenterCharged(1, 0.0, "claude", 5.0), "claude has spent or reserved $5.00"),
    (ev.StudyAttached(1, 0.0, "lab"), "another controller resumes the study"),
    (ev.ExperimentSubmitted(1, 0.0, ExperimentRecord("e2", "hal", CHANGE, "e1")), "hal submits e2, based on e1"),
    (ev.EvaluationPlaced(1, 0.0, "e1", "fit", "w0"), "e1 runs on worker w0"),
    (ev.EvaluationChanged(1, 0.0, Evaluation("ab12", "fit", NodeState.RUNNING)), "an evaluation of fit is RUNNING"),
    (ev.ExperimentEnded(1, 0.0, "e2", 0.25), "e2 scores 0.25"),
    (ev.ExperimentEnded(1, 0.0, "e2", None, "fit", Failure("KeyError", "'x'")), "e2 failed: KeyError: 'x'"),
    (ev.ExperimentEnded(1, 0.0, "look1"), "look1 has ended"),
    (ev.ExperimenterFailed(1, 0.0, "hal", "KeyError: 'x'"), "hal made no experiment: KeyError: 'x'"),
    (ev.ExperimenterFinished(1, 0.0, "hal"), "hal runs no more experiments"),
    (ev.ExperimenterPaused(1, 0.0, "hal", "it is down"), "hal is idle: it is down"),
    (ev.ColumnDecided(1, 0.0, "ada", "paid", False), "ada does not know paid when predicting"),
    (ev.UsesCounted(1, 0.0, HoldoutUses(count=3)), "the test rows have scored 3 versions of the file"),
    (ev.NoteWritten(1, 0.0, "ada", "trees overfit"), "ada notes: trees overfit"),
    (ev.ExperimentFlagged(1, 0.0, "e2", "ada", "a leak", True), "ada flags e2: a leak"),
    (ev.ExperimentUnflagged(1, 0.0, "e2", "ada", False, False), "ada unflags e2"),
    (ev.ProposalRenamed(1, 0.0, "p1", FrozenDict({"fit_1": "fit_2"})), "in p1, fit_1 is now fit_2"),
    (ev.ExperimenterLeft(1, 0.0, "ada"), "ada leaves the study"),
    (ev.ExperimentDiscarded(1, 0.0, "e2", "ada", "a leak"), "ada discards e2: a leak"),
    (ev.StudyExtended(1, 0.0, "r/p2", StudyExtension("r~s1", 5)), "r/p2 extends the study"),
    (ev.StudyEnded(1, 0.0, "ada stopped it", "ada"), "the study ends: ada stopped it"),
    (ev.ExperimentChosen(1, 0.0, "e2"), "e2 is chosen"),
    (ev.ExperimentProposed(1, 0.0, "e2", "r/s1"), "e2 is proposed as r/s1"),
    (ev.EvaluationsDropped(1, 0.0, ("ab12",)), "the results of the other experiments are deleted"),
    (
        ev.ControlEnded(1, 0.0, Control("random", ExperimentRecord("control", "ada", Changeset(b"")))),
        "the control shows that the code is random",
    ),
]


@pytest.mark.parametrize(("event", "words"), SENTENCES, ids=lambda value: type(value).__name__)
def test_each_event_in_words(event: ev.Event, words: str) -> None:
    assert sentence(event) == words


def test_every_kind_of_event_has_words_of_its_own() -> None:
    made = {type(event) for event, _ in SENTENCES}
    moved = {kind for kind in vars(ev).values() if isinstance(kind, type) and issubclass(kind, ev._Moved)}
    every = {kind for kind in vars(ev).values() if isinstance(kind, type) and issubclass(kind, ev.Event)}
    assert every - made - moved == {ev.Event, ev._OfNode, ev._OfHold, ev._Result}


def test_with_a_node_only_what_concerns_it() -> None:
    told = {type(event).__name__: sentence(event, "fit") for event, _ in SENTENCES if sentence(event, "fit")}
    assert "ProposalMade" not in told
    assert "NodesBlocked" not in told  # fit is the one that failed: that has a sentence already
    assert told["RunAttached"] == "another controller resumes the run; its result was not kept"
    assert sentence(ev.AttemptsSubmitted(1, 0.0, (("a", 1), ("fit", 2)), 2), "fit") == "fit submitted"
    assert sentence(ev.AttemptsWithdrawn(1, 0.0, ("a", "fit"), "so"), "fit") == "fit taken back: so"
    assert sentence(ev.NodesBlocked(1, 0.0, "load", 1, ("fit", "x")), "fit") == "fit, x blocked: upstream load failed"
    assert sentence(ev.VersionCommitted(1, 0.0, 2, CHANGE, "p1", "ada"), "fit") == ""
    assert "restarts fit" in sentence(ev.VersionCommitted(1, 0.0, 2, CHANGE, "p1", "ada", "", ("fit",)), "fit")


def test_the_story_of_a_node() -> None:
    lab = Diary(graph("load > fit > report", fit={"retries": 1, "backoff": 0}), OwnerDecides())
    lab.start(slots=1)
    lab.runs("load")
    lab.begins("fit")
    lab.fails("fit", "busy")
    lab.runs("fit")
    lab.propose("p1", lab.change().replace_node("load", spec("load", "2"), finished="rerun"))
    lab.runs("load")
    lab.begins("fit", "w2")
    assert "\n".join(story(lab.events, "fit")) == text("""
           1  run r started by ada
           6  fit submitted
           7  fit started on w1
           8  fit: attempt 1 of 2 failed: ValueError: busy
           9  fit submitted
          10  fit started on w1
          11  fit succeeded in 1.50 s
          18  v2 by ada: ~1 node, re-runs fit, load
          22  fit submitted
          23  fit started on w2
    """)
    assert story(lab.events, "nobody") == []


# -- why a node does not move


def reasons(lab: Diary) -> dict[str, str | None]:
    return {name: why(lab.state, name) for name in sorted(lab.state.nodes)}


def test_waiting_for_upstreams_and_for_workers() -> None:
    lab = Diary("load > fit, load > a1, load > a2, load > a3, load > a4, load > a5")
    lab.send(ms.StartRun(0.0, "r", lab.dag, FrozenDict(), lab.policy, seats(), "ada", "ada"))
    assert why(lab.state, "load") == "there are no workers yet"
    assert why(lab.state, "fit") == "waits for load"
    lab.pool(1)
    lab.runs("load")
    assert why(lab.state, "load") is None
    assert why(lab.state, "fit") == "waits for a free worker"
    many = Diary("a1 > z, a2 > z, a3 > z, a4 > z, a5 > z, a6 > z")
    many.start(slots=9)
    assert why(many.state, "z") == "waits for a1, a2, a3, a4, a5, …"
    many.runs("a2")
    assert why(many.state, "z") == "waits for a1, a3, a4, a5, a6"


def test_a_node_that_moves_or_is_done_gives_no_reason() -> None:
    lab = Diary("load > fit")
    lab.start(slots=2)
    lab.begins("load")
    assert reasons(lab) == {"load": None, "fit": "waits for load"}


def test_failed_blocked_and_cancelled() -> None:
    lab = Diary("load > fit > report, slow")
    lab.start(slots=2)
    lab.begins("load")
    lab.fails("load", "no file")
    lab.cancel("ada")
    assert reasons(lab) == {
        "load": "ValueError: no file",
        "fit": "upstream load failed",
        "report": "upstream load failed",
        "slow": "cancelled by ada",
    }


def test_a_retry_says_when() -> None:
    lab = Diary(graph("fit", fit={"retries": 1, "backoff": 30}))
    lab.start()
    lab.begins("fit")
    lab.fails("fit", "busy")
    assert why(lab.state, "fit") == "attempt 1 of 2 failed: ValueError: busy; next try in 30 s"


def test_a_suspended_node_says_what_the_proposal_needs() -> None:
    lab = Diary("fit", Majority() & Deadline(60))
    lab.start()
    lab.begins("fit")
    lab.propose("p1", lab.change().add_node(spec("more")), by="eve")
    lab.suspends("fit", "p1")
    assert (
        why(lab.state, "fit")
        == "waits for proposal p1 (open to votes: 0.00 of more than 0.50, needs 2 of ada, bob and cy)"
    )


def test_paused_incapable_and_gone() -> None:
    lab = Diary(graph("load, fit, other", fit={"requires": {"gpu", "big"}}), OwnerDecides())
    lab.start()
    lab.pool(1, 0, set())
    lab.runs("load")
    assert why(lab.state, "fit") == 'no worker has "big" or "gpu"'
    lab.propose("p1", lab.change().remove_node("fit"))
    assert why(lab.state, "fit") == "removed by ada"
    assert why(lab.state, "nobody") == "there is no node 'nobody' in v2"
    lab.pool(0)
    lab.loses("other")
    lab.send(ms.Pause(0.0, "ada"))
    assert why(lab.state, "other") == "the run is paused"
